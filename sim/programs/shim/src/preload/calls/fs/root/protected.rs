//! Keeps a host without a root from changing the machine's temporary directories.
//!
//! The host sees the entries of the real `/tmp` that its command, its environment or a symbolic
//! link names. Each is a *protected* mount, whose files are lower files. Paths are translated
//! lexically until the first change to one, so a program that only reads them runs as it would
//! elsewhere.
//!
//! That change *detaches* the mount. Below `Setup::changes`, the mount's entry is then in `root`,
//! at its visible path. A marker records the detachment, because the program can remove the entry.

use super::super::path::{Path, join, parent, strip_directory};
use super::copy_up::create_stub;
use crate::preload::kernel::Kernel;
use crate::preload::kernel::fs::inodes::Area;
use crate::preload::kernel::fs::root::Place;
use crate::preload::prelude::*;
use crate::preload::sys::fs;
use crate::protocol::Mount;

/// The subdirectory of `Setup::changes` with the entries of the detached mounts.
const ENTRIES: &[u8] = b"/root";
/// The subdirectory of `Setup::changes` with an empty directory for each detached mount.
const MARKERS: &[u8] = b"/detached";

/// Creates a native directory and its parents, regardless of the program's umask.
fn create_directories(native: &[u8]) -> SysResult {
    if fs::exists(native) {
        return Ok(0);
    }
    create_directories(parent(native))?;
    let path = fs::nul_terminated(native);
    native!(mkdir, path.as_ptr())?;
    native!(chmod, path.as_ptr(), 0o700)
}

impl Kernel {
    /// Returns the visible path of a native one in a detached mount, or `None` for any other.
    pub fn protected_original<'a>(&self, native: &'a [u8]) -> Option<&'a [u8]> {
        strip_directory(
            strip_directory(native, self.setup.changes.as_ref()?)?,
            ENTRIES,
        )
    }

    /// Returns the native path for a mount in [`ENTRIES`] or [`MARKERS`].
    fn below_changes(&self, subdirectory: &[u8], visible: &[u8]) -> Vec<u8> {
        [
            self.setup.changes.as_deref().unwrap_or_default(),
            subdirectory,
            visible,
        ]
        .concat()
    }
}

impl Task {
    /// Follows the links of a `path` that is about to change. Returns the resolved path if a
    /// protected mount is involved, and otherwise `path`.
    pub(super) fn detect_protected(&mut self, path: Path) -> Path {
        if self.setup.root.is_some() || self.setup.changes.is_none() || path.node.is_some() {
            return path;
        }
        let is_protected = |it: &Path| it.area == Area::Protected;
        // Linux follows a link to `/tmp` itself into the real directory, so the shim must take
        // over.
        let enters_tmp = |it: &Path| it.area == Area::Temporary && path.area.is_outside();
        let resolved = match &path.spelling {
            Some((name, flags)) => (self.resolve_in_root(b"/", name, *flags).ok()).filter(|it| {
                is_protected(it)
                    || is_protected(&path)
                    || enters_tmp(it) && self.start_copying().is_ok()
            }),
            // A descriptor may have been opened through a link.
            None if path.native().starts_with(b"/proc/") => self
                .resolve_in_root(b"/", &path.visible, 0)
                .ok()
                .filter(is_protected),
            None => None,
        };
        resolved.unwrap_or(path)
    }

    /// Implements `mounted_at` for a host without a root. A moved directory counts as a mount.
    pub(super) fn mounted_without_root(&self, visible: &[u8]) -> Option<Place> {
        let mounts = self.setup.mounts.iter().map(|it| &it.visible);
        let moved = self.setup.relocation.moves.iter().map(|(old, _)| old);
        mounts.chain(moved).find(|it| *it == visible)?;
        let (native, area) = match self.lexical_area(visible) {
            Area::Protected
                if self.has_copies() && fs::exists(&self.below_changes(MARKERS, visible)) =>
            {
                (self.below_changes(ENTRIES, visible), Area::Private)
            }
            area => (self.lexical_path(visible), area),
        };
        Some(Place {
            visible: visible.to_vec(),
            native,
            area,
        })
    }

    /// Makes the shim resolve all later paths itself, also after a restart.
    fn start_copying(&mut self) -> SysResult {
        self.fs.root.has_copies = true.into();
        self.fs.root.directories.clear();
        create_directories(&self.below_changes(ENTRIES, b""))
    }

    /// Replaces a protected mount with a stub, and returns the stub's place.
    pub(super) fn detach(&mut self, mount: &Place) -> SysResult<Place> {
        let native = self.below_changes(ENTRIES, &mount.visible);
        create_directories(parent(&native))?;
        if !fs::exists(&native) {
            create_stub(&mount.native, &native)?;
        }
        create_directories(&self.below_changes(MARKERS, &mount.visible))?;
        self.start_copying()?;
        let message = format!(
            "changed a private copy of {}; write to {{here}} to keep files, or to `volumes` to \
             share them",
            String::from_utf8_lossy(&mount.visible)
        );
        self.queue_event_once(Event::Warning { message });
        Ok(Place {
            visible: mount.visible.clone(),
            native,
            area: Area::Private,
        })
    }

    /// Returns the path at which the program sees the `target` of `link`. Without a root, targets
    /// are native paths, so one can lead into the real `/tmp`. That entry then becomes a mount.
    pub(super) fn visible_target(&mut self, link: &Place, target: Vec<u8>) -> Vec<u8> {
        if self.setup.root.is_some() {
            return target;
        }
        let base = if target.starts_with(b"/") {
            b"/"
        } else {
            parent(&link.native)
        };
        let native = join(base, &target);
        if let Some(private) = self.mount_of(&native).filter(|it| it.volatile)
            && let Some(name) = native[private.visible.len()..]
                .split(|it| *it == b'/')
                .nth(1)
            && let entry = join(&private.visible, name)
            && fs::exists(&entry)
        {
            let mount = Mount {
                visible: entry.clone(),
                native: entry,
                private: false,
                volatile: false,
                reports_writes: true,
            };
            self.setup.mounts.insert(0, mount);
        }
        self.visible_path(&target)
    }
}
