//! Emulates POSIX timers, interval timers and `timerfd` in virtual time.

use super::Format::{self, Timespec, Timeval};
use crate::preload::calls::signal::bit;
use crate::preload::kernel::signal::SignalInfo;
use crate::preload::kernel::timers::{Schedule, SignalTimer, TimerFd};
use crate::preload::prelude::*;
use crate::preload::sys::plain::plain;

plain! {
    /// The start of `struct sigevent`.
    #[repr(C)]
    #[derive(Clone, Copy)]
    struct Notification {
        value: u64,
        signal: i32,
        method: i32,
        thread: Pid,
        padding: i32,
    }
}

impl Task {
    /// Advances a schedule past the current time, and returns the number of expirations.
    fn expire(&self, schedule: &mut Schedule) -> u64 {
        let Some(next) = schedule.next.filter(|_| self.has_passed(schedule.next)) else {
            return 0;
        };
        let count = 1
            + (self.read_clock(next.clock) - next.at)
                .checked_div(schedule.interval)
                .unwrap_or(0);
        let at = next
            .at
            .saturating_add(count.saturating_mul(schedule.interval));
        schedule.next = (schedule.interval > 0).then_some(Deadline { at, ..next });
        count
    }

    /// Reads the `itimerspec` or `itimerval` at address `at`. `flags` may contain `TIMER_ABSTIME`.
    fn read_schedule(
        &self,
        format: Format,
        at: usize,
        clock: Clock,
        flags: usize,
    ) -> SysResult<Schedule> {
        let (interval, first) = (format.read(at)?, format.read(at + 16)?);
        let next = (first > 0).then(|| self.deadline(clock, first, flags & TIMER_ABSTIME != 0));
        Ok(Schedule { next, interval })
    }

    /// Writes a schedule's interval and remaining time to address `to`, unless the address is null.
    fn write_schedule(&self, format: Format, to: usize, mut schedule: Schedule) -> SysResult {
        self.expire(&mut schedule);
        let remaining = schedule
            .next
            .map_or(0, |next| self.remaining(next).max(format as u64));
        user::write_optional(
            to,
            [format.encode(schedule.interval), format.encode(remaining)],
        )
    }

    /// Whether a timer of process `pid` may send its signal. A periodic POSIX timer does not fire
    /// again while its previous signal is pending.
    fn can_fire(&self, pid: Pid, timer: &SignalTimer) -> bool {
        let is_pending = || {
            let mut targets = self
                .threads_of(pid)
                .filter(|(tid, _)| timer.thread.is_none_or(|target| target == *tid));
            targets
                .next()
                .is_some_and(|(tid, _)| self.pending_signals(tid) & bit(timer.info.signal) != 0)
        };
        timer.info.signal != 0
            && (timer.schedule.interval == 0 || timer.info.code != SI_TIMER || !is_pending())
    }

    /// Returns the virtual time of the next expiration of any timer, or `u64::MAX` if there is
    /// none.
    pub fn next_timer(&self) -> u64 {
        let mut next = u64::MAX;
        for ((pid, _), timer) in &self.timers {
            if self.can_fire(*pid, timer) {
                next = next.min(self.virtual_time_of(timer.schedule.next));
            }
        }
        for id in &self.scheduler.timer_files {
            if let Some(Kind::Timer(timer)) = self.files.get(id).map(|file| &file.kind)
                && !self.has_passed(timer.schedule.next)
            {
                next = next.min(self.virtual_time_of(timer.schedule.next));
            }
        }
        next
    }

    /// Sends the signals of all expired timers.
    pub fn fire_timers(&mut self) {
        self.scheduler.has_cpu_timers = false;
        if self.timers.is_empty() {
            return;
        }
        for ((pid, id), mut timer) in self.timers.clone() {
            if self.has_passed(timer.schedule.next) && self.can_fire(pid, &timer) {
                timer.overruns = (self.expire(&mut timer.schedule) - 1) as u32;
                self.timers.insert((pid, id), timer);
                self.send_signal(pid, timer.thread, timer.info);
            }
            self.scheduler.has_cpu_timers |= timer.schedule.next.is_some()
                && !matches!(timer.clock, Clock::Wall | Clock::Monotonic);
        }
    }

    /// Adds the expirations that timer `id` missed while its signal was pending to its overrun
    /// count, and returns that count.
    pub fn collect_overruns(&mut self, id: i32) -> u32 {
        let Ok(mut timer) = self.posix_timer(id) else {
            return 0;
        };
        timer.overruns = (u64::from(timer.overruns) + self.expire(&mut timer.schedule))
            .min(i32::MAX as u64) as u32;
        self.store_timer(id, timer);
        timer.overruns
    }

    /// Saves a timer of the running process, and fires it if it has already expired.
    fn store_timer(&mut self, id: i32, timer: SignalTimer) {
        let key = (self.pid, id);
        self.timers.insert(key, timer);
        self.scheduler.next_tick = self
            .scheduler
            .next_tick
            .min(self.virtual_time_of(timer.schedule.next));
        self.fire_timers();
    }

    /// Returns a copy of the running process's POSIX timer `id`, or `EINVAL` if there is none.
    fn posix_timer(&self, id: i32) -> SysResult<SignalTimer> {
        self.timers
            .get(&(self.pid, id))
            .copied()
            .filter(|_| id >= 0)
            .ok_or(EINVAL)
    }

    pub fn timer_create(&mut self, clock: usize, notification: usize, to: usize) -> SysResult {
        let clock = self.clock(clock)?;
        let limit = self.process().attributes.limits[RLIMIT_SIGPENDING][0] as i32;
        let id = (0..limit)
            .find(|id| self.posix_timer(*id).is_err())
            .ok_or(EAGAIN)?;
        let (signal, value, thread) = match user::read_optional::<Notification>(notification)? {
            None => (SIGALRM, id as u64, None),
            Some(event) => match (event.method, event.signal) {
                (SIGEV_NONE, _) => (0, 0, None),
                (SIGEV_SIGNAL | SIGEV_THREAD, 1..=64) => (event.signal, event.value, None),
                (SIGEV_THREAD_ID, 1..=64)
                    if self
                        .threads_of(self.pid)
                        .any(|(tid, _)| tid == event.thread) =>
                {
                    (event.signal, event.value, Some(event.thread))
                }
                _ => return Err(EINVAL),
            },
        };
        user::write(to, id)?;
        let info = SignalInfo::new(signal, SI_TIMER).with([id as u32, 0], value);
        self.store_timer(
            id,
            SignalTimer {
                clock,
                schedule: Schedule::default(),
                info,
                thread,
                overruns: 0,
            },
        );
        Ok(0)
    }

    pub fn timer_settime(&mut self, id: i32, flags: usize, new: usize, old: usize) -> SysResult {
        let timer = self.posix_timer(id)?;
        let schedule = self.read_schedule(Timespec, new, timer.clock, flags)?;
        self.store_timer(
            id,
            SignalTimer {
                schedule,
                overruns: 0,
                ..timer
            },
        );
        self.write_schedule(Timespec, old, timer.schedule)
    }

    pub fn timer_gettime(&self, id: i32, to: usize) -> SysResult {
        self.write_schedule(Timespec, to, self.posix_timer(id)?.schedule)
    }

    pub fn timer_getoverrun(&self, id: i32) -> SysResult {
        Ok(self.posix_timer(id)?.overruns as usize)
    }

    pub fn timer_delete(&mut self, id: i32) -> SysResult {
        self.posix_timer(id)?;
        let key = (self.pid, id);
        self.timers.remove(&key);
        Ok(0)
    }

    /// Returns the interval or CPU-limit timer that sends `signal`. It is disarmed if it was never
    /// set.
    fn built_in_timer(&self, pid: Pid, signal: i32) -> SignalTimer {
        self.timers
            .get(&(pid, -signal))
            .copied()
            .unwrap_or(SignalTimer {
                clock: if signal == SIGALRM {
                    Clock::Monotonic
                } else {
                    Clock::ProcessCpu(pid)
                },
                schedule: Schedule::default(),
                info: SignalInfo::new(signal, SI_KERNEL),
                thread: None,
                overruns: 0,
            })
    }

    /// Implements `setitimer`, or `getitimer` if `new` is null.
    pub fn itimer(&mut self, which: usize, new: usize, old: usize) -> SysResult {
        let signal = *[SIGALRM, SIGVTALRM, SIGPROF].get(which).ok_or(EINVAL)?;
        let timer = self.built_in_timer(self.pid, signal);
        if new != 0 {
            let schedule = self.read_schedule(Timeval, new, timer.clock, 0)?;
            self.store_timer(-signal, SignalTimer { schedule, ..timer });
        }
        self.write_schedule(Timeval, old, timer.schedule)
    }

    pub fn alarm(&mut self, seconds: u32) -> SysResult {
        let timer = self.built_in_timer(self.pid, SIGALRM);
        let next = (seconds > 0).then(|| self.after(u64::from(seconds) * SECOND));
        self.store_timer(
            -SIGALRM,
            SignalTimer {
                schedule: Schedule { next, interval: 0 },
                ..timer
            },
        );
        Ok(timer.schedule.next.map_or(0, |next| {
            ((self.remaining(next) + SECOND / 2) / SECOND).max(1)
        }) as usize)
    }

    /// Arms the timers that enforce `RLIMIT_CPU`.
    pub fn apply_cpu_limit(&mut self, pid: Pid) {
        let limits = self.processes[&pid].attributes.limits[RLIMIT_CPU];
        for (signal, seconds) in [SIGXCPU, SIGKILL].into_iter().zip(limits) {
            self.timers.remove(&(pid, -signal));
            if let Some(at) = seconds.checked_mul(SECOND) {
                let mut timer = self.built_in_timer(pid, signal);
                timer.schedule = Schedule {
                    next: Some(Deadline {
                        clock: timer.clock,
                        at,
                    }),
                    interval: SECOND,
                };
                self.timers.insert((pid, -signal), timer);
                self.scheduler.has_cpu_timers = true;
            }
        }
    }

    pub fn timerfd_create(&mut self, clock: usize, flags: usize) -> SysResult {
        let clock @ (Clock::Wall | Clock::Monotonic) = self.clock(clock)? else {
            return Err(EINVAL);
        };
        let timer = TimerFd {
            clock,
            schedule: Schedule::default(),
            epoch: None,
            generation: 0,
        };
        let fd = self.open_anonymous(Kind::Timer(timer), flags)?;
        let id = self.file_id(fd as i32)?;
        let kernel = &mut **self;
        kernel
            .scheduler
            .timer_files
            .retain(|id| kernel.files.contains_key(id));
        kernel.scheduler.timer_files.push(id);
        Ok(fd)
    }

    /// Returns a copy of the state of file `id`, or `EINVAL` if the file is not a `timerfd`.
    fn timerfd(&mut self, id: FileId) -> SysResult<TimerFd> {
        match self.file(id)?.kind {
            Kind::Timer(timer) => Ok(timer),
            _ => Err(EINVAL),
        }
    }

    /// Saves the state of a `timerfd`, and makes the scheduler check it at its next expiration.
    fn store_timerfd(&mut self, id: FileId, timer: TimerFd) -> SysResult<()> {
        self.scheduler.next_tick = self
            .scheduler
            .next_tick
            .min(self.virtual_time_of(timer.schedule.next));
        self.file(id)?.kind = Kind::Timer(TimerFd {
            generation: timer.generation + 1,
            ..timer
        });
        Ok(())
    }

    pub fn timerfd_settime(
        &mut self,
        id: FileId,
        flags: usize,
        new: usize,
        old: usize,
    ) -> SysResult {
        /// The combination of flags with which a jump of the wall clock cancels the timer.
        const CANCELABLE: usize = TFD_TIMER_ABSTIME | TFD_TIMER_CANCEL_ON_SET;
        if flags & !CANCELABLE != 0 {
            return Err(EINVAL);
        }
        let timer = self.timerfd(id)?;
        let schedule = self.read_schedule(Timespec, new, timer.clock, flags)?;
        let epoch =
            (flags == CANCELABLE && timer.clock == Clock::Wall).then_some(self.epoch.wall_ns);
        self.store_timerfd(
            id,
            TimerFd {
                schedule,
                epoch,
                ..timer
            },
        )?;
        self.write_schedule(Timespec, old, timer.schedule)
    }

    pub fn timerfd_gettime(&mut self, id: FileId, to: usize) -> SysResult {
        let timer = self.timerfd(id)?;
        self.write_schedule(Timespec, to, timer.schedule)
    }

    pub fn timerfd_is_ready(&self, timer: &TimerFd) -> bool {
        self.has_passed(timer.schedule.next)
            || timer.epoch.is_some_and(|epoch| epoch != self.epoch.wall_ns)
    }

    /// Consumes the expirations of a `timerfd`, and returns their number as 8 bytes. Fails with
    /// `ECANCELED` if a jump of the wall clock has canceled the timer.
    pub fn read_timerfd(&mut self, id: FileId) -> SysResult<Vec<u8>> {
        let mut timer = self.timerfd(id)?;
        let count = self.expire(&mut timer.schedule);
        let epoch = timer.epoch.and(Some(self.epoch.wall_ns));
        self.store_timerfd(id, TimerFd { epoch, ..timer })?;
        match count {
            _ if epoch != timer.epoch => Err(ECANCELED),
            0 => Err(EAGAIN),
            _ => Ok(count.to_ne_bytes().to_vec()),
        }
    }
}
