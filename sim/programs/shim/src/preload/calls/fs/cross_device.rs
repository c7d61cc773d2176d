//! Renames and hard links between the simulated disk and the host's temporary directories.
//!
//! Changes to temporary files are not reported to the simulator, because a power loss removes those
//! files anyway. When a temporary file is renamed or linked onto the disk, the data appended since
//! its last fsync is reported as one unsynced write. Once a file has been on the disk, writes
//! through all its names are reported.

use super::directory::files_below;
use super::path::{Path, Storage, file_name};
use crate::preload::kernel::fs::inodes::{Area, Identity};
use crate::preload::prelude::*;
use crate::preload::sys::fs;
use crate::protocol::FileEvent;

impl Task {
    /// Returns where the source and the destination of a rename or link are stored. Fails with
    /// `EXDEV` if the operation crosses the boundary of a mounted volume. `flags` may contain
    /// `AT_SYMLINK_FOLLOW`.
    pub(super) fn check_crossing(
        &self,
        from: &Path,
        to: &Path,
        flags: usize,
    ) -> SysResult<[Storage; 2]> {
        if self.crosses_mounts([from, to]) {
            return Err(EXDEV);
        }
        if self.setup.disk.is_none() {
            return Ok([Storage::Machine; 2]);
        }
        // Let Linux resolve both paths, because symbolic links can lead to another mount.
        let no_follow = if flags & AT_SYMLINK_FOLLOW == 0 {
            O_NOFOLLOW
        } else {
            0
        };
        let source = self.storage_of_open(&from.open(O_PATH | no_follow, 0)?)?;
        let target = self.storage_of_open(&to.open_parent()?)?;
        let has_volume =
            matches!(source, Storage::Volume(_)) || matches!(target, Storage::Volume(_));
        // A program may always move its results out of the simulation.
        if has_volume && source != target && target != Storage::Machine {
            return Err(EXDEV);
        }
        Ok([source, target])
    }

    /// Starts tracking the file or tree at the `native` path, and reports its unsynced data. `is_new`
    /// is set if the files come from a temporary directory.
    ///
    /// Call this before reporting the new name. The simulator undoes changes in reverse order after
    /// a crash, so it then removes the name first and leaves the temporary file's contents intact.
    pub(super) fn track_on_disk(&mut self, native: &[u8], is_new: bool) {
        for (path, stat) in files_below(native) {
            let visible = self.visible_path(&path);
            let key = self.fs.key(&stat);
            let inode = self.inode(key, &visible);
            let unsynced_from = inode.unsynced_from.take();
            let is_mapped = std::mem::take(&mut inode.is_mapped);
            if !std::mem::replace(&mut inode.is_tracked, true) && is_new {
                self.report_created(self.fs.key(&stat));
            }
            if let Some(at) = unsynced_from.filter(|at| *at < stat.size) {
                self.report(FileEvent::Wrote {
                    file: stat.inode,
                    name: file_name(&path).to_vec(),
                    at,
                    length: stat.size - at,
                    size: at,
                    old: Vec::new(),
                });
            }
            if is_mapped && is_new {
                self.add_mapped_file(self.fs.key(&stat), path);
                self.report_writable_mapping(self.fs.key(&stat));
            }
        }
    }

    /// Reports a rename from the disk into a temporary directory as a removal of each moved file.
    /// The simulator can then restore the files after a crash, even if their temporary names are
    /// gone. Both paths are native.
    pub(super) fn report_moved_off_disk(&mut self, from: &[u8], to: &[u8]) {
        self.track_on_disk(to, false);
        for (path, stat) in files_below(to) {
            let kept = self
                .preserve(AT_FDCWD, &path, self.fs.key(&stat))
                .map_or(0, |(number, _)| number);
            self.report_metadata(FileEvent::Unlinked {
                file: stat.inode,
                directory_mode: None,
                kept,
                path: [from, &path[to.len()..]].concat(),
            });
        }
    }

    /// Records the offset at which a temporary file's unsynced data starts. Call this before a
    /// change that leaves at most the first `kept_bytes` of the file intact. Does nothing for other
    /// files.
    pub(super) fn mark_unsynced(
        &mut self,
        fd: i32,
        file: &Identity,
        kept_bytes: u64,
    ) -> SysResult<()> {
        if file.area == Area::Temporary {
            let start = &mut self.inode(file.key, &file.path).unsynced_from;
            let synced_bytes = match *start {
                Some(offset) => offset,
                None => fs::fstat(fd)?.size,
            };
            *start = Some(synced_bytes.min(kept_bytes));
        }
        Ok(())
    }
}
