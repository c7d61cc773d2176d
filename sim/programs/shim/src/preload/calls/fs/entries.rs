//! Creates, removes and renames directory entries. Linux performs each change. The shim then
//! updates the virtual timestamps, notifies `inotify` watchers, and reports changes on the
//! simulated disk to the simulator.

use super::path::{Path, Storage, file_name, join, parent, strip_directory};
use crate::preload::kernel::fs::inodes::{Area, Identity};
use crate::preload::prelude::*;
use crate::preload::sys::fs::{self, Stat};
use crate::protocol::FileEvent;

impl Task {
    /// Returns the identity and metadata of an entry, without following a symbolic link. Also
    /// assigns the file's virtual inode number now, because the number is derived from the path and
    /// must survive a rename.
    fn entry(&mut self, path: &Path) -> SysResult<(Identity, Stat)> {
        let stat = path.stat(AT_SYMLINK_NOFOLLOW)?;
        Ok((
            self.identify(path, &stat),
            self.virtualize(stat, &path.visible, path.area),
        ))
    }

    /// Returns the native path of an entry, without symbolic links in its directory.
    pub(super) fn resolved_path(&mut self, visible: &[u8]) -> Vec<u8> {
        if self.has_copies() {
            if let Some(mount) = self
                .mounted_at(visible)
                .filter(|it| self.is_copy(&it.native))
            {
                return mount.native;
            }
            return join(&self.native_path(parent(visible)), file_name(visible));
        }
        let native = self.native_path(visible);
        fs::open(parent(&native), O_PATH)
            .and_then(|directory| fs::read_link(AT_FDCWD, &fs::descriptor_path(directory.0)))
            .map(|directory| join(&directory, file_name(&native)))
            .unwrap_or(native)
    }

    /// Updates the modification time of the directory that contains `entry`, and sends the
    /// `inotify` `event` to the directory's watchers. `cookie` pairs the two events of a rename.
    fn directory_changed(&mut self, entry: &Identity, event: u32, cookie: u32) {
        if let Ok(directory) = self.parent_of(&entry.path) {
            self.mark_modified(&directory, None);
            self.notify_directory(&directory, entry, event, cookie);
        }
    }

    /// Announces a new entry to `inotify` watchers and, for a file on the disk, to the simulator.
    pub(super) fn entry_added(&mut self, entry: &Identity) {
        self.directory_changed(entry, IN_CREATE, 0);
        if self.is_on_disk(entry) {
            let path = self.resolved_path(&entry.path);
            self.report_metadata(FileEvent::Linked {
                file: self.native_inode(entry.key),
                path,
                is_directory: entry.file_type == S_IFDIR,
            });
        }
    }

    /// Reports a change that the journal records, which takes time.
    pub(super) fn report_metadata(&mut self, change: FileEvent) {
        self.report(change);
        self.take_metadata_time();
    }

    /// Creates an entry with the native `operation`, gives it a virtual inode, and reports it.
    fn create(&mut self, path: &Path, operation: impl Fn(&mut Self) -> SysResult) -> SysResult {
        if self.stat(path, AT_SYMLINK_NOFOLLOW).is_ok() {
            return Err(EEXIST);
        }
        self.modify(path, operation)?;
        let (entry, _) = self.entry(path)?;
        self.mark_created(&entry, None);
        self.entry_added(&entry);
        Ok(0)
    }

    pub fn mkdir(&mut self, path: &Path, mode: usize) -> SysResult {
        // A directory needs a block, unlike an empty file.
        self.create(path, |task| {
            match task.fs.disk.is_full && path.area == Area::Private {
                true => Err(ENOSPC),
                false => native!(mkdirat, path.directory, path.pointer(), mode),
            }
        })
    }

    pub fn mknod(&mut self, path: &Path, mode: u32) -> SysResult {
        if matches!(mode & S_IFMT, S_IFCHR | S_IFBLK) {
            return self.unsupported("mknod of a device", EPERM);
        }
        self.create(path, |_| {
            native!(mknodat, path.directory, path.pointer(), mode)
        })
    }

    pub fn symlink(&mut self, target: usize, path: &Path) -> SysResult {
        let target = user::string(target)?;
        let target = fs::nul_terminated(&match self.setup.root {
            Some(_) => target,
            None => self.lexical_path(&target),
        });
        self.create(path, |_| {
            native!(symlinkat, target.as_ptr(), path.directory, path.pointer())
        })
    }

    pub fn hard_link(&mut self, from: &Path, to: &Path, flags: usize) -> SysResult {
        let flags = if flags & AT_EMPTY_PATH != 0 {
            AT_SYMLINK_FOLLOW
        } else {
            flags
        };
        let crossing = self.check_crossing(from, to, flags)?;
        self.modify(to, |_| {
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
            let is_new = crossing[0] == Storage::Temporary;
            let native = self.resolved_path(&to.visible);
            self.track_on_disk(&native, is_new);
        }
        let entry = self.entry(to)?.0;
        self.entry_added(&entry);
        Ok(0)
    }

    pub fn unlink(&mut self, path: &Path, flags: usize) -> SysResult {
        let (entry, stat) = self.entry(path)?;
        let kept = self.remove_preserving(path, &entry, |task| {
            task.modify(path, |_| {
                native!(unlinkat, path.directory, path.pointer(), flags)
            })
        })?;
        self.forget_entry(&entry);
        self.notify_unlinked(&entry, stat.links);
        self.directory_changed(&entry, IN_DELETE, 0);
        if self.is_on_disk(&entry) {
            let path = self.resolved_path(&entry.path);
            self.report_metadata(FileEvent::Unlinked {
                file: self.native_inode(entry.key),
                path,
                kept,
                directory_mode: stat.is(S_IFDIR).then_some(stat.mode & !S_IFMT),
            });
        }
        Ok(0)
    }

    pub fn rename(&mut self, paths: [Path; 2], flags: usize) -> SysResult {
        let [from, to] = &self.renamable(paths)?;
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
        let rename = |task: &mut Self| task.modify(from, |task| task.modify(to, |_| native()));
        let replaced = self.entry(to);
        let replaces = replaced.is_ok();
        let kept = match replaced {
            Ok((replaced, _)) if replaced.key == old.key => return rename(self),
            Ok((replaced, stat)) => {
                self.remove_preserving(to, &replaced, rename).inspect(|_| {
                    self.forget_entry(&replaced);
                    self.notify_unlinked(&replaced, stat.links)
                })?
            }
            Err(_) => rename(self).and(Ok(0))?,
        };
        self.fs.root.directories.clear();
        self.update_open_paths(from, to);
        let cookie = self.next_serial() as u32;
        self.directory_changed(&old, IN_MOVED_FROM, cookie);
        self.directory_changed(&new, IN_MOVED_TO, cookie);
        self.notify_inode(new.key, IN_MOVE_SELF, 0, b"");
        if self.is_on_disk(&old) || self.is_on_disk(&new) || crossing.contains(&Storage::Disk) {
            let (from, to) = (self.resolved_path(&old.path), self.resolved_path(&new.path));
            if crossing == [Storage::Temporary, Storage::Disk] {
                self.track_on_disk(&to, true);
            }
            match crossing {
                [Storage::Disk, Storage::Temporary] => self.report_moved_off_disk(&from, &to),
                _ => self.report_metadata(FileEvent::Renamed {
                    file: self.native_inode(old.key),
                    from,
                    to,
                    replaces,
                    kept,
                }),
            }
        }
        Ok(0)
    }

    /// Updates the paths of open files and working directories after a rename.
    fn update_open_paths(&mut self, from: &Path, to: &Path) {
        let moved =
            |path: &[u8]| Some([&to.visible, strip_directory(path, &from.visible)?].concat());
        let kernel = &mut **self;
        for file in kernel.files.values_mut() {
            if let Kind::Native(file) = &mut file.kind
                && let Some(path) = moved(&file.identity.path)
            {
                file.identity.path = path;
                if !file.identity.area.is_lower(&kernel.setup) {
                    file.identity.area = to.area;
                }
            }
        }
        for process in self.processes.values_mut() {
            if let Some(path) = moved(&process.attributes.directory) {
                process.attributes.directory = path;
            }
        }
    }
}
