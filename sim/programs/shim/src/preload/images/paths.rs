//! Decides which paths a start may use before its pause.

use crate::preload::calls::fs::path::{Node, Path, file_name};
use crate::preload::kernel::fs::inodes::Area;
use crate::preload::kernel::startup::{Found, Lookup};
use crate::preload::prelude::*;

/// The starts of the names of the files that a starting JVM looks for, but has no use for.
const PROBED_FILES: [&[u8]; 2] = [b".hotspot", b".java_pid"];

/// Summarizes the result of a lookup.
pub(super) fn found(path: &SysResult<Path>, lookup: &Lookup) -> Found {
    let Ok(path) = path else {
        return Found::Nothing;
    };
    match path.stat(lookup.flags) {
        _ if path.node.is_some() => Found::Generated,
        Ok(it) if it.is(S_IFDIR) && !lookup.is_opened => Found::Directory(path.visible.clone()),
        Ok(it) => Found::File(path.native().to_vec(), it.modified),
        Err(_) => Found::Nothing,
    }
}

impl Task {
    /// Resolves a path argument before the pause. If a later start could get another result, Python
    /// pauses first, and a standby exits.
    pub fn resolve_for_image(
        &mut self,
        directory: i32,
        name: &[u8],
        flags: usize,
    ) -> SysResult<Path> {
        let call = self.link.call.map(|it| it as usize);
        let is_opened = matches!(call, Some(nr::open | nr::openat | nr::execve));
        if self.is_standby()
            && PROBED_FILES
                .iter()
                .any(|it| file_name(name).starts_with(it))
        {
            return Err(ENOENT);
        }
        let path = self.resolve_with(directory, name, flags);
        if path.as_ref().is_ok_and(|it| self.is_missing_user_site(it)) {
            return path;
        }
        let is_stable = (directory == AT_FDCWD || name.starts_with(b"/"))
            && !path.as_ref().is_ok_and(|it| self.can_change(it, is_opened));
        if !self.is_standby() {
            if !is_stable || !self.may_python_use(&path) {
                self.pause_python();
                return self.resolve_with(directory, name, flags);
            }
        } else if !is_stable {
            self.abandon_standby();
        }
        let lookup = Lookup {
            name: name.to_vec(),
            flags,
            is_opened,
        };
        let found = found(&path, &lookup);
        if let Ok(it) = &path {
            if it.area == Area::System {
                return path;
            }
            let is_in_image = self.image().is_some() && it.area == Area::Machine;
            if it.area.is_outside() && !is_in_image && !matches!(found, Found::Directory(_)) {
                let native = self.native_path(&it.visible);
                self.report_lookup(&native);
            }
        }
        if let Some(standby) = &mut self.startup.loading {
            standby.lookups.insert(lookup, found);
        }
        path
    }

    /// Whether the use of `path` can have another result in a later start, without a reported
    /// lookup showing that.
    fn can_change(&self, path: &Path, is_opened: bool) -> bool {
        match path.area {
            Area::Private if self.has_copies() && path.node.is_none() => {
                path.stat(0).is_ok_and(|it| is_opened || !it.is(S_IFDIR))
            }
            Area::Private => is_opened || path.visible != self.fs.home,
            // A runtime examines each parent of its search path.
            Area::Temporary => {
                is_opened || (self.setup.mounts.iter()).all(|it| it.visible != path.visible)
            }
            _ => matches!(path.node, Some(Node::Random)) || path.visible == b"/etc/hosts",
        }
    }

    /// Reports that the state at the pause depends on the entry at a native path.
    pub fn report_lookup(&mut self, native: &[u8]) {
        if self.awaits_image() && !self.startup.loading.iter().any(|it| it.is_late) {
            self.queue_event_once(Event::LookedUp {
                path: native.to_vec(),
            });
        }
    }
}
