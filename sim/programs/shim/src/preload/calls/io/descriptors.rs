//! Manages each process's descriptor table, which maps descriptor numbers to open files.
//!
//! The table mirrors Linux's own: every descriptor has a native descriptor with the same number,
//! even if the shim emulates the file. Linux therefore allocates the numbers and stores the
//! close-on-exec flags.

use crate::preload::kernel::Kernel;
use crate::preload::kernel::file::File;
use crate::preload::prelude::*;
use crate::preload::sys::fs::OwnedFd;

impl Kernel {
    /// Returns the ID of the open file that `fd` refers to in the running process.
    pub fn file_id(&self, fd: i32) -> SysResult<FileId> {
        self.processes[&self.pid]
            .descriptors
            .get(&fd)
            .copied()
            .ok_or(EBADF)
    }

    /// Returns the open file that `fd` refers to in the running process.
    pub fn descriptor(&mut self, fd: i32) -> SysResult<&mut File> {
        self.file(self.file_id(fd)?)
    }

    /// Like [`Self::descriptor`], but only for reading.
    pub fn descriptor_ref(&self, fd: i32) -> SysResult<&File> {
        self.files.get(&self.file_id(fd)?).ok_or(EBADF)
    }

    /// Whether `fd` refers to the stdout or stderr that the simulator captures.
    pub fn is_console(&mut self, fd: i32) -> bool {
        matches!(
            self.descriptor(fd),
            Ok(File {
                kind: Kind::Console(_),
                ..
            })
        )
    }

    /// Returns the lowest descriptor number that the process may not use.
    pub fn descriptor_limit(&mut self) -> i32 {
        self.process().attributes.limits[RLIMIT_NOFILE][0].min(reserved::FIRST as u64) as i32
    }
}

impl Task {
    /// Maps a new native descriptor to `file`, and returns its number. Takes over one reference to
    /// `file` from the caller, even on failure.
    pub fn install(&mut self, native: SysResult<OwnedFd>, file: FileId) -> SysResult {
        match native {
            Ok(fd) if fd.0 < self.descriptor_limit() => {
                self.process().descriptors.insert(fd.0, file);
                Ok(fd.into_raw() as usize)
            }
            failed => {
                self.release(file);
                failed.and(Err(EMFILE))
            }
        }
    }

    /// Creates a descriptor for an emulated file, and returns its number. Takes over one reference
    /// to `file` from the caller, even on failure.
    pub fn install_emulated(&mut self, file: FileId, flags: usize) -> SysResult {
        let command = if flags & O_CLOEXEC != 0 {
            F_DUPFD_CLOEXEC
        } else {
            F_DUPFD
        };
        self.install(
            OwnedFd::new(native!(fcntl, reserved::PLACEHOLDER, command)),
            file,
        )
    }

    /// Creates descriptors for both files or neither, and writes their numbers to address `to`.
    pub fn install_pair(&mut self, files: [FileId; 2], flags: usize, to: usize) -> SysResult {
        let fds = files.map(|file| self.install_emulated(file, flags).map(|fd| fd as i32));
        fds[0]
            .and_then(|first| user::write(to, [first, fds[1]?]))
            .inspect_err(|_| {
                for fd in fds.into_iter().flatten() {
                    let _ = self.close(fd);
                }
            })
    }

    /// Creates an emulated file and returns a descriptor for it.
    pub fn open_emulated(&mut self, kind: Kind, flags: usize) -> SysResult {
        let file = self.create_file(kind, flags);
        self.install_emulated(file, flags)
    }

    /// Opens a file that has no path and accepts only `O_CLOEXEC` and `O_NONBLOCK`.
    pub fn open_anonymous(&mut self, kind: Kind, flags: usize) -> SysResult {
        check_flags(flags)?;
        self.open_emulated(kind, flags | O_RDWR)
    }

    /// Removes a descriptor that Linux has already closed or replaced.
    pub fn forget_descriptor(&mut self, fd: i32) {
        if let Some(file) = self.process().descriptors.remove(&fd) {
            self.release(file);
        }
    }

    pub fn close(&mut self, fd: i32) -> SysResult {
        let file = self.process().descriptors.remove(&fd).ok_or(EBADF)?;
        let result = native!(close, fd);
        self.release(file);
        result
    }

    pub fn close_range(&mut self, first: u32, last: u32, flags: usize) -> SysResult {
        // `CLOSE_RANGE_CLOEXEC`, which `linux-raw-sys` does not define.
        const ONLY_ON_EXEC: usize = 4;
        if first > last {
            return Err(EINVAL);
        }
        let open = self.process().descriptors.clone().into_keys();
        for fd in open.filter(|fd| (first..=last).contains(&(*fd as u32))) {
            if flags & ONLY_ON_EXEC != 0 {
                native!(fcntl, fd, F_SETFD, FD_CLOEXEC)?;
            } else {
                self.close(fd)?;
            }
        }
        Ok(0)
    }

    pub fn dup3(&mut self, from: i32, to: i32, flags: usize) -> SysResult {
        let file = self.file_id(from)?;
        if to >= self.descriptor_limit() {
            return Err(EBADF);
        }
        let fd = OwnedFd::new(native!(dup3, from, to, flags))?;
        self.forget_descriptor(to);
        self.retain(file);
        self.install(Ok(fd), file)
    }
}

/// Fails with `EINVAL` for any flag except `O_CLOEXEC` and `O_NONBLOCK`.
pub fn check_flags(flags: usize) -> SysResult<()> {
    if flags as u32 as usize & !(O_CLOEXEC | O_NONBLOCK) == 0 {
        Ok(())
    } else {
        Err(EINVAL)
    }
}
