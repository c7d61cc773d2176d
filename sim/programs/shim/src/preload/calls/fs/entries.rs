//! Creates, removes and renames directory entries. Linux performs each change. The shim then
//! updates the virtual timestamps, notifies `inotify` watchers, and reports changes on the
//! simulated disk to the simulator.

use super::inodes::Identity;
use super::path::{Path, Storage, file_name, join, parent, strip_directory};
use crate::preload::prelude::*;
use crate::preload::sys::fs;

impl Task {
    /// Returns the identity and link count of an entry, without following a symbolic link. Also
    /// assigns the file's virtual inode number now, because the number is derived from the path and
    /// must survive a rename.
    fn entry(self, path: &Path) -> SysResult<(Identity, u64)> {
        let stat = path.stat(AT_SYMLINK_NOFOLLOW)?;
        Ok((
            Identity::new(path, &stat),
            self.virtualize(stat, &path.visible, path.area).links,
        ))
    }

    /// Returns the native path of an entry, without symbolic links in its directory.
    pub(super) fn resolved_path(self, visible: &[u8]) -> Vec<u8> {
        let native = self.native_path(visible);
        fs::open(parent(&native), O_PATH)
            .and_then(|directory| fs::read_link(AT_FDCWD, &fs::descriptor_path(directory.0)))
            .map(|directory| join(&directory, file_name(&native)))
            .unwrap_or(native)
    }

    /// Updates the modification time of the directory that contains `entry`, and sends the
    /// `inotify` `event` to the directory's watchers. `cookie` pairs the two events of a rename.
    fn directory_changed(self, entry: &Identity, event: u32, cookie: u32) {
        if let Ok(directory) = self.parent_of(&entry.path) {
            self.mark_modified(&directory, None);
            self.notify_directory(&directory, entry, event, cookie);
        }
    }

    /// Announces a new entry to `inotify` watchers and, for a file on the disk, to the simulator.
    pub(super) fn entry_added(self, entry: &Identity) {
        self.directory_changed(entry, IN_CREATE, 0);
        if entry.file_type != S_IFDIR && self.is_on_disk(entry) {
            self.queue_output(Output::Made {
                path: self.resolved_path(&entry.path),
            });
        }
    }

    /// Creates an entry with the native `operation`, gives it a virtual inode, and reports it.
    fn create(self, path: &Path, operation: impl FnOnce() -> SysResult) -> SysResult {
        if self.stat(path, AT_SYMLINK_NOFOLLOW).is_ok() {
            return Err(EEXIST);
        }
        self.modify(path, operation)?;
        let (entry, _) = self.entry(path)?;
        self.mark_created(&entry, None);
        self.entry_added(&entry);
        Ok(0)
    }

    pub fn mkdir(self, path: &Path, mode: usize) -> SysResult {
        self.create(path, || {
            native!(mkdirat, path.directory, path.pointer(), mode)
        })
    }

    pub fn mknod(self, path: &Path, mode: u32) -> SysResult {
        if matches!(mode & S_IFMT, S_IFCHR | S_IFBLK) {
            return self.unsupported("mknod of a device", EPERM);
        }
        self.create(path, || {
            native!(mknodat, path.directory, path.pointer(), mode)
        })
    }

    pub fn symlink(self, target: usize, path: &Path) -> SysResult {
        let target = fs::nul_terminated(&self.native_path(&user::string(target)?));
        self.create(path, || {
            native!(symlinkat, target.as_ptr(), path.directory, path.pointer())
        })
    }

    pub fn hard_link(self, from: &Path, to: &Path, flags: usize) -> SysResult {
        let flags = if flags & AT_EMPTY_PATH != 0 {
            AT_SYMLINK_FOLLOW
        } else {
            flags
        };
        let crossing = self.check_crossing(from, to, flags)?;
        self.modify(to, || {
            native!(
                linkat,
                from.directory,
                from.pointer(),
                to.directory,
                to.pointer(),
                flags
            )
        })?;
        if crossing.contains(&Storage::Temporary) && crossing.contains(&Storage::Disk) {
            self.track_on_disk(&self.resolved_path(&to.visible));
        }
        self.entry_added(&self.entry(to)?.0);
        Ok(0)
    }

    pub fn unlink(self, path: &Path, flags: usize) -> SysResult {
        let (entry, links) = self.entry(path)?;
        let kept = self.remove_preserving(path, &entry, || {
            self.modify(path, || {
                native!(unlinkat, path.directory, path.pointer(), flags)
            })
        })?;
        self.notify_unlinked(&entry, links);
        self.directory_changed(&entry, IN_DELETE, 0);
        if entry.file_type != S_IFDIR && self.is_on_disk(&entry) {
            self.queue_output(Output::Removed {
                path: self.resolved_path(&entry.path),
                kept,
            });
        }
        Ok(0)
    }

    pub fn rename(mut self, from: &Path, to: &Path, flags: usize) -> SysResult {
        if flags & !RENAME_NOREPLACE != 0 {
            return self.unsupported("renameat2 with RENAME_EXCHANGE or RENAME_WHITEOUT", EINVAL);
        }
        let (old, _) = self.entry(from)?;
        let crossing = self.check_crossing(from, to, 0)?;
        let new = Identity {
            path: to.visible.clone(),
            area: to.area,
            ..old.clone()
        };
        let native = || {
            native!(
                renameat2,
                from.directory,
                from.pointer(),
                to.directory,
                to.pointer(),
                flags
            )
        };
        let rename = move || self.modify(from, || self.modify(to, native));
        let kept = match self.entry(to) {
            Ok((replaced, _)) if replaced.key == old.key => return rename(),
            Ok((replaced, links)) => self
                .remove_preserving(to, &replaced, rename)
                .inspect(|_| self.notify_unlinked(&replaced, links))?,
            Err(_) => rename().and(Ok(0))?,
        };
        self.update_open_paths(from, to);
        let cookie = self.next_serial() as u32;
        self.directory_changed(&old, IN_MOVED_FROM, cookie);
        self.directory_changed(&new, IN_MOVED_TO, cookie);
        self.notify_inode(new.key, IN_MOVE_SELF, 0, b"");
        if self.is_on_disk(&old) || self.is_on_disk(&new) || crossing.contains(&Storage::Disk) {
            let (from, to) = (self.resolved_path(&old.path), self.resolved_path(&new.path));
            if crossing == [Storage::Temporary, Storage::Disk] {
                self.track_on_disk(&to);
            }
            match crossing {
                [Storage::Disk, Storage::Temporary] => self.report_moved_off_disk(&from, &to),
                _ => self.queue_output(Output::Moved { from, to, kept }),
            }
        }
        Ok(0)
    }

    /// Updates the paths of open files and working directories after a rename.
    fn update_open_paths(mut self, from: &Path, to: &Path) {
        let moved =
            |path: &[u8]| Some([&to.visible, strip_directory(path, &from.visible)?].concat());
        for file in self.files.values_mut() {
            if let Kind::Native(file) = &mut file.kind
                && let Some(path) = moved(&file.identity.path)
            {
                (file.identity.path, file.identity.area) = (path, to.area);
            }
        }
        for process in self.processes.values_mut() {
            if let Some(path) = moved(&process.attributes.directory) {
                process.attributes.directory = path;
            }
        }
    }
}
