//! Emulates System V semaphore sets, including `SEM_UNDO`.

use crate::preload::kernel::ipc::Semaphore;
use crate::preload::kernel::ipc::table::{IPC_NOWAIT, IPC_RMID, IPC_SET, IPC_STAT};
use crate::preload::prelude::*;
use crate::preload::sys::plain::plain;
use std::collections::BTreeMap;

// From `linux/sem.h`.
const SEM_UNDO: u16 = 0x1000;
const GETPID: usize = 11;
const GETVAL: usize = 12;
const GETALL: usize = 13;
const SETVAL: usize = 16;
const SETALL: usize = 17;
/// The maximum value of a semaphore (`SEMVMX`).
const MAX_VALUE: i32 = 32767;
/// The maximum number of semaphores in a set (`SEMMSL`).
const MAX_SET_SIZE: usize = 32000;
/// The maximum number of operations in one `semop` call (`SEMOPM`).
const MAX_OPERATIONS: usize = 500;

plain! {
    /// `struct sembuf`.
    #[repr(C)]
    #[derive(Clone, Copy)]
    struct Operation {
        index: u16,
        change: i16,
        flags: u16,
    }
}

impl Task {
    pub fn semget(&mut self, key: i32, count: usize, flags: usize) -> SysResult {
        let owner = self.owner();
        let create = || {
            (1..=MAX_SET_SIZE)
                .contains(&count)
                .then(|| vec![Semaphore::default(); count])
                .ok_or(EINVAL)
        };
        self.ipc
            .semaphores
            .open(key, flags, owner, |set| count <= set.len(), create)
    }

    pub fn semop(
        &mut self,
        id: i32,
        at: usize,
        count: usize,
        deadline: Option<Deadline>,
    ) -> SysResult {
        let operations = match count {
            0 => return Err(EINVAL),
            1..=MAX_OPERATIONS => user::read_slice(at, count)?,
            _ => return Err(E2BIG),
        };
        self.ipc.semaphores.get(id)?;
        self.wait_for_ipc(deadline, |task| task.try_semop(id, &operations))
    }

    /// Applies all operations or none. Returns `None` if the caller must wait.
    fn try_semop(&mut self, id: i32, operations: &[Operation]) -> SysResult<Option<usize>> {
        let (pid, now) = (self.pid, self.read_clock(Clock::Wall) / SECOND);
        let object = self.ipc.semaphores.get(id).or(Err(EIDRM))?;
        let mut set = object.value.clone();
        for operation in operations {
            let semaphore = set.get_mut(usize::from(operation.index)).ok_or(EFBIG)?;
            let change = i32::from(operation.change);
            (semaphore.value, semaphore.last_pid) = (semaphore.value + change, pid);
            if semaphore.value < 0 || (change == 0 && semaphore.value != 0) {
                return if usize::from(operation.flags) & IPC_NOWAIT != 0 {
                    Err(EAGAIN)
                } else {
                    Ok(None)
                };
            }
            if semaphore.value > MAX_VALUE {
                return Err(ERANGE);
            }
            if operation.flags & SEM_UNDO != 0 {
                *semaphore.undo.entry(pid).or_default() -= change;
            }
        }
        (object.value, object.used) = (set, now);
        Ok(Some(0))
    }

    /// Reverts the `SEM_UNDO` operations of the exiting process.
    pub fn undo_semaphores(&mut self) {
        let pid = self.pid;
        for semaphore in self
            .ipc
            .semaphores
            .objects
            .values_mut()
            .flat_map(|object| &mut object.value)
        {
            semaphore.value =
                (semaphore.value + semaphore.undo.remove(&pid).unwrap_or(0)).clamp(0, MAX_VALUE);
        }
        self.wake_all(Wait::Ipc);
    }

    pub fn semctl(&mut self, id: i32, index: usize, command: usize, argument: usize) -> SysResult {
        let last_pid = self.pid;
        let with_value = |value| {
            (0..=MAX_VALUE)
                .contains(&value)
                .then(|| Semaphore {
                    value,
                    last_pid,
                    undo: BTreeMap::new(),
                })
                .ok_or(ERANGE)
        };
        let object = self.ipc.semaphores.get(id)?;
        let set = &mut object.value;
        match command {
            IPC_STAT => {
                // The fields of `struct semid_ds`: the time of the last `semop`, three words that
                // stay 0, and the number of semaphores.
                return object.stat(argument, &[object.used, 0, 0, 0, object.value.len() as u64]);
            }
            IPC_SET => return object.set(argument),
            GETVAL => return Ok(set.get(index).ok_or(EINVAL)?.value as usize),
            GETPID => return Ok(set.get(index).ok_or(EINVAL)?.last_pid as usize),
            GETALL => {
                let values: Vec<u16> = set.iter().map(|semaphore| semaphore.value as u16).collect();
                user::write_slice(argument, &values)?;
            }
            SETVAL => *set.get_mut(index).ok_or(EINVAL)? = with_value(argument as i32)?,
            SETALL => {
                *set = user::read_slice::<u16>(argument, set.len())?
                    .into_iter()
                    .map(|value| with_value(value.into()))
                    .collect::<SysResult<_>>()?
            }
            IPC_RMID => drop(self.ipc.semaphores.objects.remove(&id)),
            _ => return self.unsupported(&format!("semctl command {command}"), EINVAL),
        }
        self.wake_all(Wait::Ipc);
        Ok(0)
    }
}
