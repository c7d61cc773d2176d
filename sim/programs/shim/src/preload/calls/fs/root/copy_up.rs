//! Copies a lower file into the upper directory before its first change. The program cannot
//! observe a copy, so it takes no virtual time and a crash never undoes it.
#![allow(non_upper_case_globals, reason = "system calls keep their Linux names")]

use super::super::directory::visible_names;
use super::super::inodes::stamp;
use super::super::path::{Node, Path, file_name, join, parent};
use super::walk::Place;
use crate::preload::prelude::*;
use crate::preload::sys::fs::{self, OwnedFd, nul_terminated};
use crate::protocol::STUB_PREFIX;

/// Runs `action` while the real user may write to the file at a native path.
fn with_write_access<T>(native: &[u8], action: impl FnOnce() -> T) -> T {
    let stat = fs::stat_at(AT_FDCWD, native, AT_SYMLINK_NOFOLLOW);
    let Some(mode) = stat.ok().map(|it| it.mode).filter(|it| it & 0o200 == 0) else {
        return action();
    };
    let path = nul_terminated(native);
    let _ = native!(chmod, path.as_ptr(), mode | 0o200);
    let result = action();
    let _ = native!(chmod, path.as_ptr(), mode);
    result
}

/// Removes the file or link at a native path, and lets `create` replace it. Keeps the stamp of its
/// directory.
pub(super) fn replace_entry(native: &[u8], create: impl FnOnce() -> SysResult) -> SysResult {
    let before = fs::stat_at(AT_FDCWD, parent(native), 0)?;
    let (path, directory) = (nul_terminated(native), nul_terminated(parent(native)));
    with_write_access(parent(native), || {
        let _ = native!(unlink, path.as_ptr());
        create()
    })?;
    let times = [before.accessed, before.modified];
    native!(utimensat, AT_FDCWD, directory.as_ptr(), times.as_ptr())
}

fn create_link(target: &[u8], native: &[u8]) -> SysResult {
    let (target, path) = (nul_terminated(target), nul_terminated(native));
    native!(symlink, target.as_ptr(), path.as_ptr())
}

pub(super) fn create_stub(lower: &[u8], native: &[u8]) -> SysResult {
    create_link(&[STUB_PREFIX.as_bytes(), lower].concat(), native)
}

impl Task {
    /// Creates a copy of `lower` at the native path `to`. A directory's entries become stubs.
    pub(super) fn copy_to(mut self, lower: &Place, to: &[u8]) -> SysResult {
        let native = fs::stat_at(AT_FDCWD, &lower.native, AT_SYMLINK_NOFOLLOW)?;
        let path = nul_terminated(to);
        let owner = self.lower_owner(lower);
        self.inode(native.key(), &lower.visible).owner = owner;
        let stat = self.virtualize(native, &lower.visible, lower.area);
        if native.is(S_IFLNK) {
            create_link(&fs::read_link(AT_FDCWD, &lower.native)?, to)?;
        } else {
            let source = fs::open(&lower.native, O_RDONLY)?;
            if native.is(S_IFDIR) {
                native!(mkdir, path.as_ptr(), 0o700)?;
                native!(chmod, path.as_ptr(), 0o700)?;
                for (name, is_link) in visible_names(source.0, lower.area)? {
                    let entry = Place {
                        visible: join(&lower.visible, &name),
                        native: join(&lower.native, &name),
                        area: lower.area,
                    };
                    match is_link {
                        true => self.copy_to(&entry, &join(to, &name))?,
                        false => create_stub(&entry.native, &join(to, &name))?,
                    };
                }
            } else {
                let flags = O_WRONLY | O_CREAT | O_EXCL;
                let copy = OwnedFd::new(native!(open, path.as_ptr(), flags, 0o600))?;
                while native!(sendfile, copy.0, source.0, 0, 1usize << 30)? > 0 {}
            }
            native!(chmod, path.as_ptr(), native.mode)?;
        }
        let times = stamp(stat.owner, stat.modified);
        native!(
            utimensat,
            AT_FDCWD,
            path.as_ptr(),
            times.as_ptr(),
            AT_SYMLINK_NOFOLLOW
        )?;
        let (key, copy) = (
            native.key(),
            fs::stat_at(AT_FDCWD, to, AT_SYMLINK_NOFOLLOW)?,
        );
        // The lower file gets the copy's key, which may have belonged to a removed file.
        self.fs.inodes.remove(&copy.key());
        self.fs
            .adopt_copies(&[((native.device, native.inode), (copy.device, copy.inode))]);
        self.fs.root.copied.insert(key);
        if self.link.started && self.setup.disk.is_some() && !native.is(S_IFLNK) {
            self.report_created(key);
        }
        Ok(0)
    }

    /// Copies up the file at a visible path without links, and its parents. Returns its place.
    pub(super) fn copy_up(mut self, visible: &[u8]) -> SysResult<Place> {
        let lower = self.locate(visible, false)?;
        if !self.is_lower(lower.area) {
            return Ok(lower);
        }
        let stat = fs::stat_at(AT_FDCWD, &lower.native, AT_SYMLINK_NOFOLLOW)?;
        let upper = self.upper_entry(visible)?;
        match stat.mode & S_IFMT {
            // A link was copied with its directory.
            S_IFLNK => return Ok(upper),
            S_IFREG | S_IFDIR => drop(fs::open(&lower.native, O_RDONLY)?),
            _ => return Err(EROFS),
        }
        let copied = replace_entry(&upper.native, || self.copy_to(&lower, &upper.native));
        if let (Err(Errno(error)), true) = (copied, self.link.started) {
            let path = String::from_utf8_lossy(visible);
            self.fail(&format!(
                "the shim cannot copy {path} for writing (errno {error})"
            ));
        }
        self.fs.root.directories.clear();
        copied.and(Ok(upper))
    }

    /// Copies up the directory of a visible path, and returns the place of the path's entry there.
    pub(super) fn upper_entry(self, visible: &[u8]) -> SysResult<Place> {
        let directory = self.copy_up(parent(visible))?;
        Ok(Place {
            visible: visible.to_vec(),
            native: join(&directory.native, file_name(visible)),
            area: directory.area,
        })
    }

    /// Returns a path through which the existing file at `path` can be changed.
    pub fn changeable(self, path: Path) -> SysResult<Path> {
        match &path.node {
            None if self.is_lower(path.area) => self.path_of(self.copy_up(&path.visible)?),
            Some(Node::Link(target)) if self.is_lower(self.area_of(target)) => {
                self.path_of(self.copy_up(target)?)
            }
            _ => Ok(path),
        }
    }

    /// Returns a path through which the entry at `path` can be removed, replaced or created.
    pub fn replaceable(self, path: Path) -> SysResult<Path> {
        let is_mount = self
            .setup
            .mounts
            .iter()
            .any(|it| it.private && it.visible == path.visible);
        if self.setup.root.is_some() && (is_mount || path.visible == b"/") {
            return Err(EBUSY);
        }
        if !self.is_lower(path.area) || path.node.is_some() {
            return Ok(path);
        }
        match path.stat(AT_SYMLINK_NOFOLLOW) {
            Ok(stat) if stat.is(S_IFDIR) => self.changeable(path),
            Ok(_) | Err(ENOENT) => self.path_of(self.upper_entry(&path.visible)?),
            Err(error) => Err(error),
        }
    }

    /// Returns a path through which a new entry can be created at `path`.
    pub fn creatable(self, path: Path) -> SysResult<Path> {
        match self.is_lower(path.area) {
            true if path.stat(AT_SYMLINK_NOFOLLOW).is_ok() => Err(EEXIST),
            true => self.replaceable(path),
            false => Ok(path),
        }
    }

    /// Performs a native change to `path`. Permissions do not restrict the root user of an image,
    /// even if they restrict the real user.
    pub fn with_privileges<T>(
        mut self,
        path: &Path,
        change: impl Fn() -> SysResult<T>,
    ) -> SysResult<T> {
        match change() {
            Err(EACCES) if self.image().is_some() && self.credentials().can(CAP_DAC_OVERRIDE) => {
                with_write_access(parent(path.native()), || {
                    change().or_else(|_| with_write_access(path.native(), &change))
                })
            }
            result => result,
        }
    }

    /// If the first argument of a call is a descriptor of a lower file, points it at the file's
    /// copy. Also makes that copy if the call would otherwise affect other hosts.
    pub fn follow_copy(mut self, call: usize, [fd, command, ..]: [usize; 6]) -> SysResult<()> {
        use nr::{fcntl, flock, fremovexattr, fsetxattr};
        let file = match self.descriptor(fd as i32).map(|it| &it.kind) {
            Ok(Kind::Native(file)) if Task.is_lower(file.identity.area) => &file.identity,
            _ => return Ok(()),
        };
        let locks = matches!(command, F_SETLK | F_SETLKW | F_OFD_SETLK | F_OFD_SETLKW);
        if matches!(call, flock | fsetxattr | fremovexattr) || call == fcntl && locks {
            Task.copy_up(&file.path)?;
        }
        if Task.fs.root.copied.contains(&file.key)
            && fs::fstat(fd as i32)?.key() != file.key
            && let Ok(copy) = fs::open(
                &Task.native_path(&file.path),
                O_RDONLY | O_NOFOLLOW | O_NONBLOCK,
            )
            && fs::fstat(copy.0)?.key() == file.key
        {
            let _ =
                native!(lseek, fd, 0, SEEK_CUR).and_then(|at| native!(lseek, copy.0, at, SEEK_SET));
            native!(dup3, copy.0, fd, native!(fcntl, fd, F_GETFD)? * O_CLOEXEC)?;
        }
        Ok(())
    }
}
