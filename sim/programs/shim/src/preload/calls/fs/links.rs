//! Resolves symbolic links that could bypass isolation. If only Linux followed a link to a path
//! such as `/dev/urandom`, the program would reach the real file instead of the one that the shim
//! generates.

use super::path::{Path, join, parent};
use crate::preload::prelude::*;
use crate::preload::sys::fs::{self, Stat};

/// Linux's limit on the length of a chain of links.
pub(super) const MAX_LINKS: usize = 40;

/// The file that a path refers to after symbolic links are followed.
pub enum Target {
    /// A native file with this metadata, or the error of looking it up.
    Native(SysResult<Stat>),
    /// A generated file, such as `/dev/stdout`, that the path links to.
    Generated(Path),
}

impl Task {
    /// Finds the file that `path` refers to, and detects links to generated files. `flags` may
    /// contain `AT_SYMLINK_NOFOLLOW`.
    pub(super) fn look_up(&mut self, path: &Path, flags: usize) -> SysResult<Target> {
        if flags & AT_SYMLINK_NOFOLLOW != 0
            || path.node.is_some()
            || self.has_copies()
            || path.native().starts_with(b"/proc/")
        {
            return Ok(Target::Native(path.stat(flags)));
        }
        match path.stat(AT_SYMLINK_NOFOLLOW) {
            Ok(stat) if stat.is(S_IFLNK) => {}
            result => return Ok(Target::Native(result)),
        }
        let mut visible = path.visible.clone();
        for _ in 0..MAX_LINKS {
            let Ok(mut target) = fs::read_link(AT_FDCWD, &self.native_path(&visible)) else {
                break;
            };
            if !target.starts_with(b"/") {
                target = join(parent(&self.resolved_path(&visible)), &target);
            }
            let next = self.resolve(AT_FDCWD, &self.visible_path(&target))?;
            if next.node.is_some() {
                return Ok(Target::Generated(next));
            }
            visible = next.visible;
        }
        Ok(Target::Native(path.stat(0)))
    }

    /// Returns the native path, without symbolic links, of the file that `path` opened as `fd`.
    pub(super) fn real_path(&self, path: &Path, fd: i32) -> Vec<u8> {
        let is_resolved = self.has_copies() && path.node.is_none();
        let found = (!is_resolved).then(|| fs::read_link(AT_FDCWD, &fs::descriptor_path(fd)).ok());
        found.flatten().unwrap_or_else(|| path.native().to_vec())
    }
}
