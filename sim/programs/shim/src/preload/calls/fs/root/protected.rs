//! Keeps a host without an image from changing the machine's files.
//!
//! The files of a *protected* tree are lower files. Such trees are the project's directory, the
//! entries of the real `/tmp` that the host can see, and `/` with all other files. Without
//! `Setup::protects_machine`, only the entries of `/tmp` are protected.
//!
//! Paths are translated lexically until the first change to a protected file, so a program that
//! only reads pays nothing. That change *detaches* its tree, whose top is then an entry of
//! `Setup::changes`. A marker records the detachment, because the program can remove that entry.

use super::super::inodes::is_stamped;
use super::super::path::{Node, Path, Storage, join, parent, strip_directory};
use super::copy_up::create_stub;
use crate::preload::kernel::Kernel;
use crate::preload::kernel::fs::inodes::Area;
use crate::preload::kernel::fs::root::Place;
use crate::preload::prelude::*;
use crate::preload::sys::fs::{self, OwnedFd};
use crate::protocol::Mount;

/// The subdirectory of `Setup::changes` whose empty directories are markers.
const MARKERS: &[u8] = b"detached";
/// The marker that exists once the user has been told about the copies.
const REPORTED: &[u8] = b"reported";

/// Returns the name in `Setup::changes` of the tree at a visible path. Trees can be nested, so the
/// name has a `%` for each slash.
fn tree_name(visible: &[u8]) -> Vec<u8> {
    if visible == b"/" {
        return b"root".to_vec();
    }
    let escaped = visible.iter().flat_map(|byte| match byte {
        b'/' => b"%",
        b'%' => &b"%%"[..],
        byte => std::slice::from_ref(byte),
    });
    escaped.copied().collect()
}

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
    /// Iterates over the visible paths at which the translation changes, other than `/`.
    fn mount_points(&self) -> impl Iterator<Item = &[u8]> {
        let mounts = self.setup.mounts.iter().map(|mount| &mount.visible[..]);
        mounts.chain(self.setup.relocation.moves.iter().map(|(old, _)| &old[..]))
    }

    /// Returns the visible path of a native one in a detached tree, or `None` for any other.
    pub fn protected_original(&self, native: &[u8]) -> Option<Vec<u8>> {
        let inside = strip_directory(native, self.setup.changes.as_ref()?)?.strip_prefix(b"/")?;
        let mut trees = self.mount_points().chain([&b"/"[..]]);
        trees.find_map(|tree| Some(join(tree, strip_directory(inside, &tree_name(tree))?)))
    }

    /// Returns the native path of an entry of `Setup::changes`.
    fn in_changes(&self, name: &[u8]) -> Vec<u8> {
        join(self.setup.changes.as_deref().unwrap_or_default(), name)
    }

    fn marker(&self, name: &[u8]) -> Vec<u8> {
        join(&self.in_changes(MARKERS), name)
    }

    /// Returns the visible path of an open file of the machine, without symbolic links. Returns
    /// `None` if the file is the host's own, or has no name.
    fn machine_path_of(&self, file: &[u8]) -> Option<Vec<u8>> {
        let file: OwnedFd = fs::open(file, O_PATH).ok()?;
        let native = fs::read_link(AT_FDCWD, &fs::descriptor_path(file.0)).ok()?;
        let stat = fs::fstat(file.0).ok()?;
        let is_named = native.starts_with(b"/") && stat.links > 0;
        (is_named && !is_stamped(&stat) && self.storage_of(&native) == Storage::Machine)
            .then(|| self.visible_path(&native))
    }
}

impl Task {
    /// Follows the links of a `path` that is about to change. Returns the resolved path if a
    /// protected tree is involved, and otherwise `path`.
    pub(super) fn detect_protected(&mut self, mut path: Path) -> Path {
        let is_generated = !matches!(path.node, None | Some(Node::Link(_)));
        if self.setup.root.is_some() || self.setup.changes.is_none() || is_generated {
            return path;
        }
        if path.node.is_some() || path.spelling.is_none() {
            return self.behind_descriptor(&path).unwrap_or(path);
        }
        let (mut name, flags) = path.spelling.clone().unwrap_or_default();
        // The link through which a directory was opened may no longer exist.
        if path.directory != AT_FDCWD
            && let Some(base) = self.machine_path_of(&fs::descriptor_path(path.directory))
        {
            name = [&base[..], b"/", path.native()].concat();
        }
        let Ok(resolved) = self.resolve_in_root(b"/", &name, flags) else {
            if self.setup.protects_machine && self.is_linked_outside(&path) {
                path.area = Area::Machine;
            }
            return path;
        };
        // Linux follows a link to `/tmp` itself into the real directory, so the shim must take over.
        let enters_tmp = resolved.area == Area::Temporary
            && resolved.visible != path.visible
            && (path.area.is_outside()
                || self.setup.protects_machine && self.is_linked_outside(&path));
        if enters_tmp && self.start_copying().is_ok()
            || self.is_lower(resolved.area)
            || self.is_lower(path.area)
        {
            return resolved;
        }
        path
    }

    /// If `path` reaches a protected file through `/proc`, returns the file's own path. The name
    /// under which the program opened the file may have had links.
    fn behind_descriptor(&mut self, path: &Path) -> Option<Path> {
        if path.node.is_none() && !path.native().starts_with(b"/proc/") {
            return None;
        }
        let visible = self.machine_path_of(path.native())?;
        let file = self.resolve_in_root(b"/", &visible, 0).ok()?;
        (self.is_lower(file.area) || self.is_copy(file.native())).then_some(file)
    }

    /// Implements `mounted_at` for a host without an image. A moved directory counts as a mount,
    /// and so does `/`.
    pub(super) fn mounted_without_root(&mut self, visible: &[u8]) -> Option<Place> {
        let is_mounted = visible == b"/" || self.mount_points().any(|point| point == visible);
        is_mounted.then(|| self.top_of_tree(visible))
    }

    /// Returns the place of a mount point. It is a copy or a stub if its tree has been detached.
    pub(super) fn top_of_tree(&mut self, visible: &[u8]) -> Place {
        let (native, area) = match self.lexical_area(visible) {
            area if self.is_lower(area) && self.is_detached(visible) => {
                (self.in_changes(&tree_name(visible)), Area::Private)
            }
            area => (self.lexical_path(visible), area),
        };
        Place {
            visible: visible.to_vec(),
            native,
            area,
        }
    }

    fn is_detached(&mut self, tree: &[u8]) -> bool {
        self.has_copies() && {
            let marker = self.marker(&tree_name(tree));
            self.report_lookup(&marker);
            fs::exists(&marker)
        }
    }

    /// Makes the shim resolve all later paths itself, also after a restart.
    fn start_copying(&mut self) -> SysResult {
        self.fs.root.has_copies = true.into();
        self.fs.root.directories.clear();
        create_directories(&self.in_changes(MARKERS))
    }

    /// Replaces a protected tree with a stub, and returns the stub's place.
    pub(super) fn detach(&mut self, tree: &Place) -> SysResult<Place> {
        self.start_copying()?;
        let name = tree_name(&tree.visible);
        let native = self.in_changes(&name);
        if !fs::exists(&native) {
            create_stub(&tree.native, &native)?;
        }
        create_directories(&self.marker(&name))?;
        if !self.setup.protects_machine {
            let message = format!(
                "changed a private copy of {}; write to {{here}} to keep files, or to `volumes` to \
                 share them",
                String::from_utf8_lossy(&tree.visible)
            );
            self.queue_event_once(Event::Warning { message });
        }
        Ok(Place {
            visible: tree.visible.clone(),
            native,
            area: Area::Private,
        })
    }

    /// Call this after a change to `path`. Names the first real file that the host has changed in a
    /// copy, because its user may expect the change to last.
    pub fn report_private_change(&mut self, path: &Path) {
        if !self.setup.protects_machine || !self.is_copy(path.native()) {
            return;
        }
        let marker = self.marker(REPORTED);
        if !fs::exists(&marker) && create_directories(&marker).is_ok() {
            let message = format!(
                "changed a private copy of {}, which a saved run keeps; share files through `volumes`",
                String::from_utf8_lossy(&path.visible)
            );
            self.queue_event(Event::Warning { message });
        }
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
        if let Some(private) = self.mount_of(&native).filter(|mount| mount.volatile)
            && let Some(name) = native[private.visible.len()..]
                .split(|byte| *byte == b'/')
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
