//! Emulates futexes, including shared, robust and priority-inheritance (PI) futexes. Waiters wake
//! in FIFO order.

use super::time::Format::Timespec;
use crate::preload::kernel::memory::Location;
use crate::preload::prelude::*;

/// The value of a contended `pthread_mutex_t`'s futex in glibc.
pub const CONTENDED_MUTEX: u32 = 2;
/// The bit set that matches every waiter.
const ANY_WAITER: u32 = FUTEX_BITSET_MATCH_ANY;

impl Task {
    /// Implements `futex(2)`. The arguments are `uaddr`, `futex_op`, `val`, `timeout`, `uaddr2` and
    /// `val3`. The requeue operations and `FUTEX_WAKE_OP` use `timeout` as a number of waiters.
    pub fn futex(
        &mut self,
        [at, operation, value, timeout, second, third]: [usize; 6],
    ) -> SysResult {
        let (operation, value, third) = (operation as u32, value as u32, third as u32);
        if !at.is_multiple_of(4) {
            return Err(EINVAL);
        }
        let shared = operation & FUTEX_PRIVATE_FLAG == 0;
        let futex = self.locate_memory(at, shared);
        let command = operation & !(FUTEX_PRIVATE_FLAG | FUTEX_CLOCK_REALTIME);
        let deadline = |task: &Self| {
            let is_wall = operation & FUTEX_CLOCK_REALTIME != 0 || command == FUTEX_LOCK_PI;
            let clock = if is_wall {
                Clock::Wall
            } else {
                Clock::Monotonic
            };
            match timeout {
                0 => Ok(None),
                _ => Timespec
                    .read(timeout)
                    .map(|time| Some(task.deadline(clock, time, command != FUTEX_WAIT))),
            }
        };
        match command {
            FUTEX_WAIT_BITSET | FUTEX_WAKE_BITSET if third == 0 => Err(EINVAL),
            FUTEX_WAIT | FUTEX_WAIT_BITSET => {
                let deadline = deadline(self)?;
                if user::read::<u32>(at)? != value {
                    return Err(EAGAIN);
                }
                if deadline.is_none() && command == FUTEX_WAIT && value == CONTENDED_MUTEX {
                    self.check_lock_order(at);
                }
                let bits = if command == FUTEX_WAIT {
                    ANY_WAITER
                } else {
                    third
                };
                match self.block(Wait::Futex(futex, bits), deadline) {
                    Woken::Event => {
                        self.on_futex_woken();
                        Ok(0)
                    }
                    Woken::Timeout => Err(ETIMEDOUT),
                    Woken::Signal if deadline.is_some() => Err(EINTR),
                    Woken::Signal => Err(RESTART),
                }
            }
            FUTEX_WAKE => Ok(self.wake_and_hand_over(futex, value, ANY_WAITER)),
            FUTEX_WAKE_BITSET => Ok(self.wake_and_hand_over(futex, value, third)),
            FUTEX_CMP_REQUEUE if user::read::<u32>(at)? != third => Err(EAGAIN),
            FUTEX_REQUEUE | FUTEX_CMP_REQUEUE => {
                let mut count = self.wake_futex(futex, value, ANY_WAITER);
                let target = self.locate_memory(second, shared);
                for tid in self
                    .futex_waiters(futex, ANY_WAITER)
                    .into_iter()
                    .take(timeout)
                {
                    if let Some(Wait::Futex(location, _)) =
                        self.threads.get_mut(&tid).map(|thread| &mut thread.wait)
                    {
                        *location = target;
                        count += 1;
                    }
                }
                Ok(count)
            }
            FUTEX_WAKE_OP => {
                let limit = if modify_and_compare(second, third)? {
                    timeout as u32
                } else {
                    0
                };
                Ok(self.wake_futex(futex, value, ANY_WAITER)
                    + self.wake_futex(self.locate_memory(second, shared), limit, ANY_WAITER))
            }
            FUTEX_TRYLOCK_PI => self.try_lock_pi(at, futex),
            FUTEX_LOCK_PI | FUTEX_LOCK_PI2 => self.lock_pi(at, futex, deadline(self)?),
            FUTEX_UNLOCK_PI if user::read::<u32>(at)? & FUTEX_TID_MASK != self.tid as u32 => {
                Err(EPERM)
            }
            FUTEX_UNLOCK_PI => self.hand_over_pi(at, futex, 0),
            _ => self.unsupported(&format!("futex operation {command}"), ENOSYS),
        }
    }

    /// Returns the threads that wait on `futex` for any of `bits`, longest waiting first.
    fn futex_waiters(&self, futex: Location, bits: u32) -> Vec<Pid> {
        let mut waiters = Vec::new();
        for (tid, thread) in &self.threads {
            if let Wait::Futex(location, wanted) = thread.wait
                && location.1 == futex.1
                && location.0 == futex.0
                && wanted & bits != 0
            {
                waiters.push(*tid);
            }
        }
        waiters.sort_unstable_by_key(|tid| self.threads[tid].wait_serial);
        waiters
    }

    /// Wakes at most `limit` threads that wait for any of `bits`. Returns the number woken.
    fn wake_futex(&mut self, futex: Location, limit: u32, bits: u32) -> usize {
        self.wake_waiters(futex, limit, bits).len()
    }

    /// Like [`Task::wake_futex`], but returns the threads.
    fn wake_waiters(&mut self, futex: Location, limit: u32, bits: u32) -> Vec<Pid> {
        let mut waiters = self.futex_waiters(futex, bits);
        waiters.truncate(limit as usize);
        for tid in &waiters {
            if let Some(thread) = self.threads.get_mut(tid) {
                thread.wake(Woken::Event);
            }
        }
        waiters
    }

    /// Like [`Task::wake_futex`], but lets another thread run first if the caller was just
    /// preempted, or if it wakes a JIT compiler.
    fn wake_and_hand_over(&mut self, futex: Location, limit: u32, bits: u32) -> usize {
        let woken = self.wake_waiters(futex, limit, bits);
        if woken.is_empty() || self.scheduler.frozen {
            return woken.len();
        }
        if woken.iter().any(|tid| self.may_be_compiler(*tid)) {
            self.reschedule();
        } else if std::mem::take(&mut self.thread().yields_on_wake) {
            self.yield_now();
        }
        woken.len()
    }

    /// Acquires the PI futex at address `at` if it is free. If another thread owns it, sets
    /// `FUTEX_WAITERS` and fails with `EAGAIN`.
    fn try_lock_pi(&self, at: usize, futex: Location) -> SysResult {
        let word: u32 = user::read(at)?;
        match (word & FUTEX_TID_MASK) as Pid {
            0 => {
                let waiters = if self.futex_waiters(futex, ANY_WAITER).is_empty() {
                    0
                } else {
                    FUTEX_WAITERS
                };
                user::write(at, word & FUTEX_OWNER_DIED | waiters | self.tid as u32)
            }
            owner if owner == self.tid => Err(EDEADLK),
            owner if !self.threads.contains_key(&owner) => Err(ESRCH),
            _ => user::write(at, word | FUTEX_WAITERS).and(Err(EAGAIN)),
        }
    }

    /// Acquires the PI futex at address `at`, waiting until `deadline` if necessary.
    fn lock_pi(&mut self, at: usize, futex: Location, deadline: Option<Deadline>) -> SysResult {
        match self.try_lock_pi(at, futex) {
            Err(EAGAIN) => {}
            result => return result,
        }
        let owner = || user::read::<u32>(at).map(|word| (word & FUTEX_TID_MASK) as Pid);
        self.thread().pi_owner = Some(owner()?);
        let woken = self.block(Wait::Futex(futex, ANY_WAITER), deadline);
        let awaited = self.thread().pi_owner.take();
        match woken {
            Woken::Timeout => Err(ETIMEDOUT),
            Woken::Event if owner()? == self.tid => Ok(0),
            // The owner has exited, and its robust list did not release the futex.
            Woken::Event if Some(owner()?) == awaited => {
                user::write(at, FUTEX_OWNER_DIED | FUTEX_WAITERS | self.tid as u32)
            }
            Woken::Event | Woken::Signal => Err(ALWAYS_RESTART),
        }
    }

    /// Transfers the PI futex at address `at` to its longest-waiting thread, or frees the futex if
    /// no thread waits. `flags` are added to the futex word.
    fn hand_over_pi(&mut self, at: usize, futex: Location, flags: u32) -> SysResult {
        let waiters = self.futex_waiters(futex, ANY_WAITER);
        let next = waiters.first().copied();
        for tid in &waiters {
            if let Some(Some(owner)) = self.threads.get_mut(tid).map(|thread| &mut thread.pi_owner)
            {
                *owner = waiters[0];
            }
        }
        self.wake_futex(futex, 1, ANY_WAITER);
        user::write(at, next.map_or(0, |tid| tid as u32 | FUTEX_WAITERS) | flags)
    }

    /// Releases the robust mutexes of the exiting thread `tid`, which must belong to the running
    /// process. Also wakes the thread that is waiting to join `tid`.
    pub fn release_futexes(&mut self, tid: Pid) {
        let (list, clear_tid) = (self.threads[&tid].robust_list, self.threads[&tid].clear_tid);
        if let Ok(Some([first, offset, pending])) = user::read_optional::<[usize; 3]>(list) {
            // The lowest bit of an entry marks a priority-inheritance futex.
            let entries = std::iter::successors(Some(first), |entry| user::read(entry & !1).ok());
            let entries = entries
                .take_while(|entry| entry & !1 != list)
                .take(ROBUST_LIST_LIMIT);
            for entry in entries.chain([pending]).filter(|entry| *entry != 0) {
                let _ = self.abandon_mutex((entry & !1).wrapping_add(offset), tid, entry & 1 != 0);
            }
        }
        // Linux transfers a contended PI futex to a waiter even if the futex is on no robust list.
        // musl relies on this behavior.
        for thread in self.threads.values_mut() {
            if thread.pi_owner == Some(tid) {
                thread.wake(Woken::Event);
            }
        }
        if clear_tid != 0 && user::write(clear_tid, 0u32).is_ok() {
            self.wake_futex(self.locate_memory(clear_tid, true), 1, ANY_WAITER);
        }
    }

    /// If `owner` holds the robust mutex at `at`, sets `FUTEX_OWNER_DIED` and wakes one waiter.
    fn abandon_mutex(&mut self, at: usize, owner: Pid, is_pi: bool) -> SysResult {
        let (word, futex) = (user::read::<u32>(at)?, self.locate_memory(at, true));
        if word & FUTEX_TID_MASK != owner as u32 {
            return Ok(0);
        }
        if is_pi {
            return self.hand_over_pi(at, futex, FUTEX_OWNER_DIED);
        }
        self.wake_futex(futex, 1, ANY_WAITER);
        user::write(at, word & FUTEX_WAITERS | FUTEX_OWNER_DIED)
    }
}

/// Applies the operation of `FUTEX_WAKE_OP`, and returns whether the old value meets its condition.
fn modify_and_compare(at: usize, code: u32) -> SysResult<bool> {
    // From its highest bit down, `code` holds the operation (4 bits), the comparison (4), the
    // operand (12) and the value to compare with (12).
    let (mut operand, expected) = ((code << 8) as i32 >> 20, (code << 20) as i32 >> 20);
    if code >> 28 & FUTEX_OP_OPARG_SHIFT != 0 {
        operand = 1 << (operand & 31);
    }
    let old: i32 = user::read(at)?;
    let new = match code >> 28 & 7 {
        FUTEX_OP_SET => operand,
        FUTEX_OP_ADD => old.wrapping_add(operand),
        FUTEX_OP_OR => old | operand,
        FUTEX_OP_ANDN => old & !operand,
        FUTEX_OP_XOR => old ^ operand,
        _ => return Err(ENOSYS),
    };
    user::write(at, new)?;
    Ok(match code >> 24 & 15 {
        FUTEX_OP_CMP_EQ => old == expected,
        FUTEX_OP_CMP_NE => old != expected,
        FUTEX_OP_CMP_LT => old < expected,
        FUTEX_OP_CMP_LE => old <= expected,
        FUTEX_OP_CMP_GT => old > expected,
        FUTEX_OP_CMP_GE => old >= expected,
        _ => return Err(ENOSYS),
    })
}
