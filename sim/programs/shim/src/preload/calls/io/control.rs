//! Implements `fcntl`, `ioctl` and file locks. Locks are the kernel's own, so they also exclude
//! other simulated hosts that share a file.

use crate::preload::kernel::fs::inodes::Area;
use crate::preload::kernel::io::pipe::DEFAULT_CAPACITY;
use crate::preload::prelude::*;
use crate::preload::sys::fs::OwnedFd;

/// The status flags that `F_SETFL` can change.
const SETTABLE_FLAGS: usize = O_APPEND | O_NONBLOCK | O_DIRECT | O_NOATIME;
/// The offset of `l_pid` in `struct flock`.
const LOCK_PID_OFFSET: usize = 24;

impl Task {
    pub fn fcntl(&mut self, fd: i32, command: usize, argument: usize) -> SysResult {
        let id = self.file_id(fd)?;
        let file = self.file(id)?;
        match (command, &file.kind) {
            (F_DUPFD | F_DUPFD_CLOEXEC, _) => {
                self.retain(id);
                self.install(OwnedFd::new(native!(fcntl, fd, command, argument)), id)
            }
            (F_GETFD | F_SETFD, _) => native!(fcntl, fd, command, argument),
            (F_GETFL, _) => Ok(file.flags),
            (F_SETFL, _) if argument & FASYNC != 0 => {
                self.warn_of_ignored("signal-driven I/O");
                self.fcntl(fd, command, argument & !FASYNC)
            }
            (F_SETFL, kind) => {
                if let Kind::Native(_) = kind {
                    native!(fcntl, fd, F_SETFL, argument & (O_APPEND | O_NONBLOCK))?;
                }
                file.flags = file.flags & !SETTABLE_FLAGS | argument & SETTABLE_FLAGS;
                Ok(0)
            }
            (F_GETPIPE_SZ, Kind::Pipe(end)) => Ok(end.pipe.borrow().capacity),
            (F_SETPIPE_SZ, Kind::Pipe(end)) => end.pipe.borrow_mut().resize(argument),
            (F_GETPIPE_SZ | F_SETPIPE_SZ, Kind::Console(_)) => Ok(DEFAULT_CAPACITY),
            (F_SETOWN | F_GETOWN | F_SETSIG | F_GETSIG, _) => Ok(0),
            (F_ADD_SEALS | F_GET_SEALS, Kind::Native(_)) => native!(fcntl, fd, command, argument),
            (F_SETLK | F_OFD_SETLK, Kind::Native(_)) => self.try_lock(fd, command, argument),
            (F_SETLKW, Kind::Native(_)) => {
                self.wait_for_lock(|task| task.try_lock(fd, F_SETLK, argument))
            }
            (F_OFD_SETLKW, Kind::Native(_)) => {
                self.wait_for_lock(|task| task.try_lock(fd, F_OFD_SETLK, argument))
            }
            (F_GETLK | F_OFD_GETLK, Kind::Native(_)) => self.find_lock(fd, command, argument),
            (F_NOTIFY | F_SETLEASE, _) => {
                self.unsupported("fcntl with F_NOTIFY or F_SETLEASE", EINVAL)
            }
            _ => Err(EINVAL),
        }
    }

    /// Implements `F_SETLK` and `F_OFD_SETLK`.
    fn try_lock(&mut self, fd: i32, command: usize, lock: usize) -> SysResult {
        native!(fcntl, fd, command, lock)?;
        self.report_lock(fd, usize::from(user::read::<u16>(lock)?) != F_UNLCK)
    }

    /// Reports a change of a lock that may coordinate hosts, because a fault can be aimed at it.
    fn report_lock(&mut self, fd: i32, is_acquired: bool) -> SysResult {
        let file = self.native_file(fd, EINVAL)?;
        if file.area == Area::Shared || self.is_in_volume(&file.path) {
            let path = file.path;
            self.queue_event(Event::Locked { path, is_acquired });
        }
        Ok(0)
    }

    /// Implements `F_GETLK` and `F_OFD_GETLK`. Replaces the native process ID of the lock's owner
    /// with the simulated one.
    fn find_lock(&self, fd: i32, command: usize, lock: usize) -> SysResult {
        native!(fcntl, fd, command, lock)?;
        let native_id: i32 = user::read(lock + LOCK_PID_OFFSET)?;
        if usize::from(user::read::<u16>(lock)?) == F_UNLCK || native_id <= 0 {
            return Ok(0);
        }
        let owners = self.select_processes(|_, process| process.native_id == native_id);
        user::write(lock + LOCK_PID_OFFSET, owners.last().copied().unwrap_or(0))
    }

    pub fn flock(&mut self, fd: i32, operation: usize) -> SysResult {
        let attempt = |task: &mut Self| {
            task.try_flock(fd, operation)?;
            task.report_lock(fd, operation & LOCK_UN == 0)
        };
        if operation & LOCK_NB != 0 {
            attempt(self)
        } else {
            self.wait_for_lock(attempt)
        }
    }

    /// Retries `attempt` every millisecond until it acquires a native lock. Polling is necessary
    /// because the holder may be on another simulated host that shares the file.
    fn wait_for_lock(&mut self, attempt: impl Fn(&mut Self) -> SysResult) -> SysResult {
        loop {
            match attempt(self) {
                Err(EAGAIN | EACCES) => {}
                result => return result,
            }
            if self.block(Wait::Sleep, Some(self.after(MILLISECOND))) == Woken::Signal {
                return Err(RESTART);
            }
        }
    }

    pub fn ioctl(&mut self, fd: i32, request: usize, argument: usize) -> SysResult {
        let id = self.file_id(fd)?;
        let file = self.file(id)?;
        match (request, &file.kind) {
            (FIOCLEX, _) => native!(fcntl, fd, F_SETFD, FD_CLOEXEC),
            (FIONCLEX, _) => native!(fcntl, fd, F_SETFD, 0),
            (FIONBIO | FIOASYNC, _) => {
                let flag = if request == FIONBIO {
                    O_NONBLOCK
                } else {
                    FASYNC
                };
                let flags = if user::read::<i32>(argument)? != 0 {
                    file.flags | flag
                } else {
                    file.flags & !flag
                };
                self.fcntl(fd, F_SETFL, flags)
            }
            (FIONREAD, Kind::Native(_)) => native!(ioctl, fd, request, argument),
            (FIONREAD, Kind::Pipe(end)) => {
                user::write(argument, end.pipe.borrow().bytes.len() as i32)
            }
            (FIONREAD, Kind::Inotify(inotify)) => user::write(argument, inotify.available() as i32),
            (_, Kind::Socket(_)) => self.socket_ioctl(id, request, argument),
            (_, Kind::Terminal(end)) => {
                let end = end.clone();
                self.terminal_ioctl(&end, request, argument)
            }
            _ => Err(ENOTTY),
        }
    }
}
