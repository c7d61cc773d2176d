//! The part of the dispatch table for the calls that operate on a path. Resolving a path can pause
//! the program or copy files, so it is complete before the handler starts.
#![allow(non_upper_case_globals, reason = "system calls keep their Linux names")]

use super::fs::container::Use;
use super::fs::metadata::TimeFormat;
use super::fs::open::lookup_flags;
use super::fs::path::ENTRY;
use crate::abi::nr::*;
use crate::preload::prelude::*;

const NOFOLLOW: usize = AT_SYMLINK_NOFOLLOW;

/// How a call specifies a file.
pub enum PathArgument {
    /// The arguments of [`Task::path_at`].
    Name {
        directory: i32,
        at: usize,
        flags: usize,
    },
    Descriptor(i32),
}

/// Returns the first path among the arguments `a`, or `None` if this module does not handle `call`.
pub fn first_path(call: usize, a: &[usize; 6]) -> Option<PathArgument> {
    let fd = a[0] as i32;
    let (directory, at, flags) = match call {
        fchdir | fstatfs | fchmod | fchown => return Some(PathArgument::Descriptor(fd)),
        utimensat if a[1] == 0 => return Some(PathArgument::Descriptor(fd)),

        open => (AT_FDCWD, a[0], lookup_flags(a[1])),
        creat | chdir | stat | statfs | access | chmod | chown | utime | utimes | getxattr
        | listxattr | setxattr | removexattr | truncate => (AT_FDCWD, a[0], 0),
        lstat | readlink | lchown | lgetxattr | llistxattr | lsetxattr | lremovexattr | link => {
            (AT_FDCWD, a[0], NOFOLLOW)
        }
        mkdir | mknod | unlink | rmdir | rename => (AT_FDCWD, a[0], ENTRY),
        symlink => (AT_FDCWD, a[1], ENTRY),
        inotify_add_watch if a[2] as u32 & IN_DONT_FOLLOW != 0 => (AT_FDCWD, a[1], NOFOLLOW),
        inotify_add_watch => (AT_FDCWD, a[1], 0),

        openat => (fd, a[1], lookup_flags(a[2])),
        faccessat | fchmodat | futimesat => (fd, a[1], 0),
        faccessat2 | fchmodat2 | utimensat => (fd, a[1], a[3]),
        linkat if a[4] & AT_SYMLINK_FOLLOW == 0 => (fd, a[1], a[4] | NOFOLLOW),
        linkat | fchownat => (fd, a[1], a[4]),
        readlinkat => (fd, a[1], NOFOLLOW),
        mkdirat | mknodat | unlinkat | renameat | renameat2 => (fd, a[1], ENTRY),
        symlinkat => (a[1] as i32, a[2], ENTRY),
        _ => return None,
    };
    Some(PathArgument::Name {
        directory,
        at,
        flags,
    })
}

impl Task {
    /// Handles a call for which [`first_path`] has returned `first`.
    pub(super) fn path_call(
        &mut self,
        call: usize,
        a: [usize; 6],
        first: PathArgument,
    ) -> SysResult {
        let path = match first {
            PathArgument::Name {
                directory,
                at,
                flags,
            } => self.path_at(directory, at, flags)?,
            PathArgument::Descriptor(fd) => self.descriptor_path(fd)?,
        };
        // Prepare a path in a copy-on-write root for the change.
        let path = match call {
            chmod | fchmod | fchmodat | fchmodat2 | utime | utimes | futimesat | utimensat
            | setxattr | removexattr | lsetxattr | lremovexattr => {
                self.authorize(&path, Use::ChangeMetadata)?;
                self.changeable(path)?
            }
            truncate => {
                self.authorize(&path, Use::Write)?;
                self.changeable(path)?
            }
            link | linkat => self.changeable(path)?,
            mkdir | mkdirat | mknod | mknodat | symlink | symlinkat => self.creatable(path)?,
            unlink | unlinkat | rmdir => self.removable(path)?,
            _ => path,
        };
        let second = |task: &mut Self| match call {
            link | rename => task.path_at(AT_FDCWD, a[1], ENTRY),
            _ => task.path_at(a[2] as i32, a[3], ENTRY),
        };
        let owner = |i: usize| [a[i] as u32, a[i + 1] as u32];
        match call {
            open => self.open_path(path, a[1], a[2]),
            openat => self.open_path(path, a[2], a[3]),
            creat => self.open_path(path, O_CREAT | O_WRONLY | O_TRUNC, a[1]),
            chdir | fchdir => self.chdir(&path),
            truncate => self.truncate(path, a[1]),
            inotify_add_watch => self.inotify_add_watch(a[0] as i32, &path, a[2] as u32),

            stat => user::write(a[1], self.stat(&path, 0)?),
            lstat => user::write(a[1], self.stat(&path, NOFOLLOW)?),
            statfs | fstatfs => self.statfs(&path, a[1]),
            access => self.access(&path, a[1], 0),
            faccessat => self.access(&path, a[2], 0),
            faccessat2 => self.access(&path, a[2], a[3]),
            readlink => self.readlink(&path, a[1], a[2]),
            readlinkat => self.readlink(&path, a[2], a[3]),
            chmod | fchmod => self.chmod(&path, a[1], 0),
            fchmodat => self.chmod(&path, a[2], 0),
            fchmodat2 => self.chmod(&path, a[2], a[3]),
            chown | fchown => self.chown(path, owner(1), 0),
            lchown => self.chown(path, owner(1), NOFOLLOW),
            fchownat => self.chown(path, owner(2), a[4]),
            utime => self.set_times(&path, TimeFormat::Seconds, a[1], 0),
            utimes => self.set_times(&path, TimeFormat::Microseconds, a[1], 0),
            futimesat => self.set_times(&path, TimeFormat::Microseconds, a[2], 0),
            utimensat if a[1] == 0 => self.set_times(&path, TimeFormat::Nanoseconds, a[2], 0),
            utimensat => self.set_times(&path, TimeFormat::Nanoseconds, a[2], a[3]),
            getxattr | listxattr | lgetxattr | llistxattr => self.xattr(call, &path, a, false),
            setxattr | removexattr | lsetxattr | lremovexattr => self.xattr(call, &path, a, true),

            mkdir => self.mkdir(&path, a[1]),
            mkdirat => self.mkdir(&path, a[2]),
            mknod => self.mknod(&path, a[1] as u32),
            mknodat => self.mknod(&path, a[2] as u32),
            symlink | symlinkat => self.symlink(a[0], &path),
            link | linkat => {
                let to = second(self).and_then(|it| self.creatable(it))?;
                self.hard_link(&path, &to, if call == linkat { a[4] } else { 0 })
            }
            unlink => self.unlink(&path, 0),
            rmdir => self.unlink(&path, AT_REMOVEDIR),
            unlinkat => self.unlink(&path, a[2]),
            rename | renameat | renameat2 => {
                let to = second(self)?;
                self.rename([path, to], if call == renameat2 { a[4] } else { 0 })
            }
            _ => Err(ENOSYS),
        }
    }
}
