//! Prepares the paths of the calls that change files. Each method returns its path unchanged unless
//! it leads to a lower file.

use super::super::inodes::is_stamped;
use super::super::path::{Node, Path, parent};
use crate::preload::kernel::fs::inodes::Area;
use crate::preload::kernel::fs::root::Place;
use crate::preload::prelude::*;
use crate::preload::sys::fs;

/// Splits a native path before the `/` or `/.` with which the program ended it.
fn split_ending(path: &Path) -> (&[u8], &[u8]) {
    let mut endings = ["/", "/."].into_iter();
    let ending = endings.find(|it| path.native().ends_with(it.as_bytes()));
    path.native()
        .split_at(path.native().len() - ending.map_or(0, str::len))
}

impl Task {
    fn is_in_root(&self, path: &Path) -> bool {
        (self.has_copies() || self.is_lower(path.area))
            && path.node.is_none()
            && path.area != Area::System
    }

    /// Returns the path of `place`, with the ending of `original`.
    fn moved_to(&mut self, original: &Path, mut place: Place) -> SysResult<Path> {
        place.native.extend(split_ending(original).1);
        self.path_of(place)
    }

    /// Returns a path through which the existing file at `path` can be changed.
    pub fn changeable(&mut self, path: Path) -> SysResult<Path> {
        let path = self.detect_protected(path);
        if let Some(Node::Link(target)) = &path.node
            && let area = self.area_of(target)
            && self.is_lower(area)
        {
            let copy = self.copy_up(target)?;
            return self.path_of(copy);
        }
        if !self.is_in_root(&path) {
            return Ok(path);
        }
        let is_descriptor = path.native().starts_with(b"/proc/");
        let stat = path.stat(if is_descriptor {
            0
        } else {
            AT_SYMLINK_NOFOLLOW
        })?;
        match self.is_lower(path.area) {
            false => Ok(path),
            // The descriptor already refers to a copy, which may have been removed.
            true if is_descriptor
                && is_stamped(&stat)
                && self.fs.root.copied.contains(&self.fs.key(&stat)) =>
            {
                Ok(Path::new(
                    path.visible.clone(),
                    path.native(),
                    Area::Private,
                ))
            }
            true => {
                let copy = self.copy_up(&path.visible)?;
                self.moved_to(&path, copy)
            }
        }
    }

    /// Returns a path through which the entry at `path` can be removed or replaced.
    pub fn replaceable(&mut self, path: Path) -> SysResult<Path> {
        let path = self.detect_protected(path);
        let (entry, ending) = split_ending(&path);
        // Linux refuses to change `.` and `..`.
        if !self.is_in_root(&path) || ending.len() > 1 {
            return self.changeable(path);
        }
        // An entry of the real `/tmp` is no mount point for the program.
        let mut mounts = self
            .setup
            .mounts
            .iter()
            .filter(|it| it.private && !self.is_copy(&it.native));
        if path.visible == b"/" || mounts.any(|it| it.visible == path.visible) {
            return Err(EBUSY);
        }
        let found = fs::stat_at(AT_FDCWD, entry, AT_SYMLINK_NOFOLLOW);
        if found.is_ok() {
            self.authorize_entry(&path)?;
        }
        match found {
            Ok(stat) if !stat.is(S_IFDIR) && !ending.is_empty() => Err(ENOTDIR),
            _ if !self.is_lower(path.area) => Ok(path),
            Ok(stat) if stat.is(S_IFDIR) || self.is_open(self.fs.key(&stat)) => {
                self.changeable(path)
            }
            Ok(_) | Err(ENOENT) => {
                let upper = self.upper_entry(&path.visible)?;
                self.moved_to(&path, upper)
            }
            Err(error) => Err(error),
        }
    }

    /// Like [`Task::replaceable`], but a missing entry does not start the copying.
    pub fn removable(&mut self, path: Path) -> SysResult<Path> {
        if self.is_lower(path.area) && path.node.is_none() && !self.has_copies() {
            path.stat(AT_SYMLINK_NOFOLLOW)?;
        }
        self.replaceable(path)
    }

    /// Returns a path through which a new entry can be created at `path`.
    pub fn creatable(&mut self, path: Path) -> SysResult<Path> {
        let path = self.detect_protected(path);
        if !self.is_in_root(&path) {
            return Ok(path);
        }
        let found = fs::stat_at(AT_FDCWD, split_ending(&path).0, AT_SYMLINK_NOFOLLOW);
        if found.is_err() {
            self.authorize_entry(&path)?;
        }
        match found {
            Ok(_) => Err(EEXIST),
            Err(ENOENT) if self.adds_machine_bytecode(&path) => Err(EROFS),
            Err(ENOENT) if self.is_lower(path.area) => {
                let upper = self.upper_entry(&path.visible)?;
                self.moved_to(&path, upper)
            }
            Err(ENOENT) => Ok(path),
            Err(error) => Err(error),
        }
    }

    /// Returns the paths through which the first of `paths` can be renamed to the second.
    pub fn renamable(&mut self, paths: [Path; 2]) -> SysResult<[Path; 2]> {
        let paths = paths.map(|path| self.detect_protected(path));
        let in_root = || {
            paths
                .iter()
                .filter(|it| self.is_in_root(it))
                .map(split_ending)
        };
        for (entry, _) in in_root() {
            fs::stat_at(AT_FDCWD, &[parent(entry), b"/"].concat(), 0)?;
        }
        if in_root().any(|(_, ending)| ending.len() > 1) {
            return Err(EBUSY);
        }
        let [from, to] = paths;
        if from.stat(AT_SYMLINK_NOFOLLOW).is_ok() {
            self.authorize_entry(&to)?;
        }
        let from = match split_ending(&from).1 {
            b"" => self.changeable(from).and_then(|it| self.replaceable(it))?,
            _ => self.replaceable(from).and_then(|it| self.changeable(it))?,
        };
        let to = self.replaceable(to)?;
        // A copied directory has stubs, which mean nothing on the real machine.
        if self.is_copy(from.native())
            && to.area.is_outside()
            && from.stat(AT_SYMLINK_NOFOLLOW)?.is(S_IFDIR)
        {
            return Err(EXDEV);
        }
        Ok([from, to])
    }
}
