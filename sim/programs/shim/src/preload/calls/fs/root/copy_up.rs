//! Copies a lower file into the upper directory before its first change. The program cannot
//! observe a copy, so it takes no virtual time and a crash never undoes it.

use super::super::directory::visible_names;
use super::super::inodes::stamp;
use super::super::path::{Path, file_name, join, parent};
use crate::preload::kernel::fs::root::Place;
use crate::preload::prelude::*;
use crate::preload::sys::fs::{self, OwnedFd, nul_terminated};
use crate::protocol::STUB_PREFIX;

/// Runs `action` while the real user may read and write the file at a native path.
fn with_access<T>(native: &[u8], action: impl FnOnce() -> T) -> T {
    let stat = fs::stat_at(AT_FDCWD, native, AT_SYMLINK_NOFOLLOW);
    let Some(mode) = stat.ok().map(|it| it.mode).filter(|it| it & 0o600 != 0o600) else {
        return action();
    };
    let path = nul_terminated(native);
    let _ = native!(chmod, path.as_ptr(), mode | 0o600);
    let result = action();
    let _ = native!(chmod, path.as_ptr(), mode);
    result
}

/// Removes the file or link at a native path, and lets `create` replace it. Keeps the stamp of its
/// directory.
pub(super) fn replace_entry(native: &[u8], create: impl FnOnce() -> SysResult) -> SysResult {
    let before = fs::stat_at(AT_FDCWD, parent(native), 0)?;
    let (path, directory) = (nul_terminated(native), nul_terminated(parent(native)));
    with_access(parent(native), || {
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
    /// Creates a copy of `lower` at the native path `to`. A directory's entries become stubs,
    /// unless the copy `is_deep`.
    pub(super) fn copy_to(&mut self, lower: &Place, to: &[u8], is_deep: bool) -> SysResult {
        let native = fs::stat_at(AT_FDCWD, &lower.native, AT_SYMLINK_NOFOLLOW)?;
        let path = nul_terminated(to);
        let owner = self.lower_owner(lower);
        let key = self.fs.key(&native);
        self.inode(key, &lower.visible).owner = owner;
        let stat = self.virtualize(native, &lower.visible, lower.area);
        if native.is(S_IFLNK) {
            create_link(&fs::read_link(AT_FDCWD, &lower.native)?, to)?;
        } else {
            let source = fs::open(&lower.native, O_RDONLY)?;
            if native.is(S_IFDIR) {
                // An empty volume exists already.
                let _ = native!(mkdir, path.as_ptr(), 0o700);
                native!(chmod, path.as_ptr(), 0o700)?;
                for (name, is_link) in visible_names(source.0, lower.area)? {
                    let entry = Place {
                        visible: join(&lower.visible, &name),
                        native: join(&lower.native, &name),
                        area: lower.area,
                    };
                    match is_link || is_deep {
                        true => self.copy_to(&entry, &join(to, &name), is_deep)?,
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
            self.fs.key(&native),
            fs::stat_at(AT_FDCWD, to, AT_SYMLINK_NOFOLLOW)?,
        );
        // The lower file gets the copy's key, which may have belonged to a removed file.
        let stale = self.fs.key(&copy);
        self.fs.inodes.remove(&stale);
        self.fs
            .adopt_copies(&[((native.device, native.inode), (copy.device, copy.inode))]);
        self.fs.root.copied.insert(key);
        if self.link.started && self.setup.disk.is_some() && !native.is(S_IFLNK) {
            self.report_created(key);
        }
        Ok(0)
    }

    /// Copies up the file at a visible path without links, and its parents. Returns its place.
    pub(super) fn copy_up(&mut self, visible: &[u8]) -> SysResult<Place> {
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
        let copied = replace_entry(&upper.native, || self.copy_to(&lower, &upper.native, false));
        if let (Err(Errno(error)), true) = (copied, self.link.started) {
            let path = String::from_utf8_lossy(visible);
            self.fail(&format!(
                "the shim cannot copy {path} for writing (errno {error})"
            ));
        }
        self.fs.root.directories.clear();
        self.follow_copies();
        copied.and(Ok(upper))
    }

    /// Copies up the directory of a visible path, and returns the place of the path's entry there.
    pub(super) fn upper_entry(&mut self, visible: &[u8]) -> SysResult<Place> {
        if let Some(place) = self.mounted_at(visible) {
            return match self.is_lower(place.area) {
                true => self.detach(&place),
                false => Ok(place),
            };
        }
        let directory = self.copy_up(parent(visible))?;
        Ok(Place {
            visible: visible.to_vec(),
            native: join(&directory.native, file_name(visible)),
            area: directory.area,
        })
    }

    /// Natively accesses `path`. Permissions do not restrict the root user of an image,
    /// even if they restrict the real user.
    pub fn with_privileges<T>(
        &mut self,
        path: &Path,
        access: impl Fn(&mut Self) -> SysResult<T>,
    ) -> SysResult<T> {
        match access(self) {
            // Lower files belong to the real machine, so their modes must never change.
            result if self.is_lower(path.area) => result,
            Err(EACCES) if self.image().is_some() && self.credentials().can(CAP_DAC_OVERRIDE) => {
                with_access(parent(path.native()), || {
                    access(self).or_else(|_| with_access(path.native(), || access(self)))
                })
            }
            result => result,
        }
    }
}
