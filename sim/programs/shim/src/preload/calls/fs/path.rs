//! Translates between *visible* paths, which the program sees, and *native* paths on the real
//! machine.
//!
//! The translation is lexical and needs no mount namespace. Linux still resolves symbolic links, so
//! their targets are translated when they are created and read. A host with copy-on-write files
//! (`root`) has its own translation.

use crate::preload::kernel::Kernel;
use crate::preload::kernel::fs::inodes::Area;
use crate::preload::kernel::io::terminal::TerminalEnd;
use crate::preload::prelude::*;
use crate::preload::sys::fs::{self, OwnedFd, Stat};
use crate::protocol::Mount;

/// Like `AT_SYMLINK_NOFOLLOW`, even before a trailing slash, for the calls that change a directory.
pub const ENTRY: usize = AT_SYMLINK_NOFOLLOW | 1 << 30;

/// Where a file is stored. Unlike [`Area`], it is determined after following symbolic links.
#[derive(Clone, Copy, PartialEq)]
pub enum Storage {
    /// The host's own directory and its copies of the machine's files, which a crash rolls back.
    Disk,
    /// One of the host's private temporary directories, such as its `/tmp`.
    Temporary,
    /// The volume with this index in the mount table.
    Volume(usize),
    /// Any other directory of the real machine.
    Machine,
}

/// A file that the shim generates.
pub enum Node {
    /// A read-only file with these contents.
    Contents(Vec<u8>),
    /// The `comm` file of this thread, which holds its name.
    ThreadName(Pid),
    /// The names and file types of a directory's entries.
    Directory(Vec<(String, u32)>),
    /// A symbolic link with this visible target. Following the link uses the path's native form.
    Link(Vec<u8>),
    /// A link to an open emulated file.
    Emulated(FileId),
    /// `/dev/random` or `/dev/urandom`.
    Random,
    Terminal(TerminalEnd),
}

/// A resolved path argument, in its visible and native forms.
pub struct Path {
    /// The normalized absolute path that the program sees.
    pub visible: Vec<u8>,
    /// The directory descriptor to pass to native `*at` calls, or `AT_FDCWD`.
    pub directory: i32,
    /// The path to pass to native `*at` calls, with a terminating zero byte.
    native: Vec<u8>,
    pub area: Area,
    /// The generated file at this path, or `None` for a native file.
    pub node: Option<Node>,
    /// The absolute path as the program spelled it, and the flags of the lookup, if the translation
    /// was lexical. Symbolic links may then lead to another area.
    pub(super) spelling: Option<(Vec<u8>, usize)>,
}

impl Path {
    pub(super) fn new(visible: Vec<u8>, native: &[u8], area: Area) -> Self {
        Self {
            visible,
            directory: AT_FDCWD,
            native: fs::nul_terminated(native),
            area,
            node: None,
            spelling: None,
        }
    }

    /// Returns the native path as a C string.
    pub fn pointer(&self) -> *const u8 {
        self.native.as_ptr()
    }

    /// Returns the native path without its terminating zero byte.
    pub fn native(&self) -> &[u8] {
        &self.native[..self.native.len() - 1]
    }

    /// Makes native calls use another file. The visible path stays the same.
    pub fn redirect(&mut self, native: &[u8]) {
        (self.directory, self.native) = (AT_FDCWD, fs::nul_terminated(native));
    }

    /// Returns a native path that does not depend on `directory`, for calls without an `*at` form.
    pub fn standalone(&self) -> Vec<u8> {
        match self.directory {
            AT_FDCWD => self.native().to_vec(),
            fd => [&fs::descriptor_path(fd)[..], b"/", self.native()].concat(),
        }
    }

    /// Whether the path has a component `__pycache__`.
    pub fn is_in_python_cache(&self) -> bool {
        self.visible
            .split(|byte| *byte == b'/')
            .any(|name| name == b"__pycache__")
    }

    /// Returns the native metadata.
    pub fn stat(&self, flags: usize) -> SysResult<Stat> {
        let mut stat = Stat::default();
        native!(
            newfstatat,
            self.directory,
            self.pointer(),
            &raw mut stat,
            flags & AT_SYMLINK_NOFOLLOW
        )?;
        Ok(stat)
    }

    pub fn open(&self, flags: usize, mode: usize) -> SysResult<OwnedFd> {
        OwnedFd::new(native!(openat, self.directory, self.pointer(), flags, mode))
    }

    /// Opens the directory that contains this path, with `O_PATH`.
    pub(super) fn open_parent(&self) -> SysResult<OwnedFd> {
        let mut directory = self.standalone();
        while directory.len() > 1 && directory.ends_with(b"/") {
            directory.pop();
        }
        directory.truncate(directory.len() - file_name(&directory).len());
        directory.push(b'.');
        fs::open(&directory, O_PATH)
    }
}

pub fn file_name(path: &[u8]) -> &[u8] {
    path.rsplit(|byte| *byte == b'/').next().unwrap_or_default()
}

pub fn parent(path: &[u8]) -> &[u8] {
    &path[..(path.len() - file_name(path).len()).max(2) - 1]
}

/// If `path` is `directory` or is inside it, returns the rest of `path`, which is empty or starts
/// with a slash.
pub fn strip_directory<'a>(path: &'a [u8], directory: &[u8]) -> Option<&'a [u8]> {
    let length = directory.len();
    let at_boundary = path.len() == length || (path.len() > length && path[length] == b'/');
    if at_boundary {
        path.strip_prefix(directory)
    } else {
        None
    }
}

/// Appends `relative` to an absolute path, and removes `.`, `..` and redundant slashes.
pub fn join(base: &[u8], relative: &[u8]) -> Vec<u8> {
    let mut path = Vec::with_capacity(base.len() + relative.len() + 1);
    path.extend_from_slice(base);
    for component in relative.split(|byte| *byte == b'/') {
        match component {
            b"" | b"." => {}
            b".." => path.truncate(parent(&path).len()),
            name => {
                if path.len() > 1 {
                    path.push(b'/');
                }
                path.extend_from_slice(name);
            }
        }
    }
    path
}

impl Kernel {
    /// Returns the most specific mount that contains a visible path.
    pub(super) fn mount_of(&self, visible: &[u8]) -> Option<&Mount> {
        self.setup
            .mounts
            .iter()
            .find(|mount| strip_directory(visible, &mount.visible).is_some())
    }

    /// Classifies an open native file.
    pub(super) fn storage_of_open(&self, file: &OwnedFd) -> SysResult<Storage> {
        fs::read_link(AT_FDCWD, &fs::descriptor_path(file.0)).map(|path| self.storage_of(&path))
    }

    /// Whether a symbolic link may lead `path` out of the host's own directories. A dangling link
    /// counts, because a write would create its target.
    pub(super) fn is_linked_outside(&self, path: &Path) -> bool {
        if path.spelling.is_none() || !matches!(path.area, Area::Private | Area::Temporary) {
            return false;
        }
        let file = match path.open(O_PATH, 0) {
            Err(_) if path.stat(AT_SYMLINK_NOFOLLOW).is_ok() => return true,
            file => file.or_else(|_| path.open_parent()),
        };
        file.and_then(|it| self.storage_of_open(&it)) == Ok(Storage::Machine)
    }

    /// Classifies a native path that contains no symbolic links.
    pub fn storage_of(&self, native: &[u8]) -> Storage {
        if self.is_copy(native) {
            return Storage::Disk;
        }
        // The host's own directory is the only private one that is also visible at its native path.
        let is_own = |mount: &Mount| mount.visible == mount.native;
        let innermost = self
            .setup
            .mounts
            .iter()
            .enumerate()
            .filter(|(_, mount)| mount.private && strip_directory(native, &mount.native).is_some())
            .max_by_key(|(_, mount)| {
                // The private volumes of an image are inside that directory.
                (
                    is_own(mount) && self.image().is_some(),
                    mount.native.len(),
                    is_own(mount),
                )
            });
        match innermost {
            Some((_, mount)) if mount.volatile => Storage::Temporary,
            Some((_, mount)) if is_own(mount) => Storage::Disk,
            Some((index, _)) => Storage::Volume(index),
            None => Storage::Machine,
        }
    }

    /// Classifies a visible path by the mount table alone.
    pub(super) fn lexical_area(&self, visible: &[u8]) -> Area {
        match self.mount_of(visible) {
            Some(Mount { volatile: true, .. }) => Area::Temporary,
            Some(Mount { private: true, .. }) => Area::Private,
            Some(mount) if mount.reports_writes && self.setup.changes.is_some() => Area::Protected,
            Some(_) => Area::Shared,
            None if strip_directory(visible, b"/proc")
                .or(strip_directory(visible, b"/sys"))
                .or(strip_directory(visible, b"/dev"))
                .is_some() =>
            {
                Area::System
            }
            None => Area::Machine,
        }
    }

    pub(super) fn create_temporary_directories(&self) {
        for mount in self.setup.mounts.iter().filter(|mount| mount.volatile) {
            let path = fs::nul_terminated(&mount.native);
            // Set the mode with `chmod`, because `mkdir` is subject to the program's umask.
            let _ =
                native!(mkdir, path.as_ptr()).and_then(|_| native!(chmod, path.as_ptr(), 0o1777));
        }
    }

    /// Translates a visible path by the mount table alone. Creates the host's temporary directories
    /// when the first path inside them is translated, because many programs never need them.
    pub(super) fn lexical_path(&self, visible: &[u8]) -> Vec<u8> {
        match self.mount_of(visible) {
            Some(mount) if mount.private => {
                if mount.volatile && !self.fs.has_temporary_directories.replace(true) {
                    self.create_temporary_directories();
                }
                [&mount.native, &visible[mount.visible.len()..]].concat()
            }
            _ => (self.setup.relocation.current_path(visible)).unwrap_or_else(|| visible.to_vec()),
        }
    }

    /// Translates a native path to the one that the program sees.
    pub fn visible_path(&self, native: &[u8]) -> Vec<u8> {
        if let Some(visible) = self.protected_original(native) {
            return visible;
        }
        let layers = self
            .setup
            .root
            .iter()
            .map(|it| &it.upper)
            .chain(self.image().map(|it| &it.lower));
        let binds = self.setup.root.iter().flat_map(|it| &it.binds);
        let in_root = layers
            .map(|it| (&[][..], it))
            .chain(binds.map(|(visible, it)| (&visible[..], it)));
        let moved = self
            .setup
            .mounts
            .iter()
            .filter(|mount| mount.visible != mount.native);
        let matches = in_root
            .chain(moved.map(|mount| (&mount.visible[..], &mount.native)))
            .filter_map(|(visible, directory)| {
                Some([visible, strip_directory(native, directory)?])
            });
        matches.min_by_key(|[_, rest]| rest.len()).map_or_else(
            || self.setup.relocation.saved_path(native),
            |parts| parts.concat(),
        )
    }
}

impl Task {
    /// Classifies a visible path, without following symbolic links.
    pub fn area_of(&mut self, visible: &[u8]) -> Area {
        if self.has_copies() {
            return self
                .locate(visible, false)
                .map_or(Area::System, |it| it.area);
        }
        self.lexical_area(visible)
    }

    /// Translates a visible path to a native one.
    pub fn native_path(&mut self, visible: &[u8]) -> Vec<u8> {
        if self.has_copies() {
            return self
                .locate(visible, false)
                .map_or(Vec::new(), |it| it.native);
        }
        self.lexical_path(visible)
    }

    /// Resolves the path argument at address `at`, relative to the descriptor `directory`. `flags`
    /// may contain `AT_EMPTY_PATH`, `AT_SYMLINK_NOFOLLOW` and [`ENTRY`].
    pub fn path_at(&mut self, directory: i32, at: usize, flags: usize) -> SysResult<Path> {
        let name =
            user::string(at).map_err(|error| if error == E2BIG { ENAMETOOLONG } else { error })?;
        match (name.is_empty() && flags & AT_EMPTY_PATH != 0, directory) {
            (true, AT_FDCWD) => self.resolve(directory, b"."),
            (true, _) => self.descriptor_path(directory),
            (false, _) => {
                let mut path = match self.awaits_image() {
                    true => self.resolve_for_image(directory, &name, flags)?,
                    false => self.resolve_with(directory, &name, flags)?,
                };
                self.pause_before(&path);
                self.supply_bytecode(&mut path);
                Ok(path)
            }
        }
    }

    /// Pauses the program if `path` is `Setup::pause_before` or below it. This happens only once.
    fn pause_before(&mut self, path: &Path) {
        let is_reached = |it: &mut String| strip_directory(&path.visible, it.as_bytes()).is_some();
        if self.setup.pause_before.take_if(is_reached).is_some() {
            self.queue_event(Event::Paused {});
            self.end_step(self.now);
        }
    }

    /// Returns a path to an open file, even if the file has been removed.
    pub fn descriptor_path(&self, fd: i32) -> SysResult<Path> {
        let id = self.file_id(fd)?;
        let (visible, area, node) = match &self.files[&id].kind {
            Kind::Native(file) => (file.identity.path.clone(), file.identity.area, None),
            _ => (b"/dev/fd".to_vec(), Area::System, Some(Node::Emulated(id))),
        };
        Ok(Path {
            visible,
            directory: AT_FDCWD,
            native: fs::nul_terminated(&fs::descriptor_path(fd)),
            area,
            node,
            spelling: None,
        })
    }

    /// Resolves `name` relative to the descriptor `directory`, which may be `AT_FDCWD`.
    pub fn resolve(&mut self, directory: i32, name: &[u8]) -> SysResult<Path> {
        self.resolve_with(directory, name, 0)
    }

    /// Like [`Task::resolve`]. `flags` may contain `AT_SYMLINK_NOFOLLOW`.
    pub fn resolve_with(&mut self, directory: i32, name: &[u8], flags: usize) -> SysResult<Path> {
        let followed = self.follow_process_link(name);
        let name = followed.as_deref().unwrap_or(name);
        let is_absolute = *name.first().ok_or(ENOENT)? == b'/';
        let base = match directory {
            _ if is_absolute => b"/".to_vec(),
            AT_FDCWD => self.process().attributes.directory.clone(),
            fd => {
                Some(self.native_file(fd, ENOTDIR)?)
                    .filter(|it| it.file_type == S_IFDIR)
                    .ok_or(ENOTDIR)?
                    .path
            }
        };
        if self.has_copies() {
            return self.resolve_in_root(&base, name, flags);
        }
        let visible = join(&base, name);
        let area = self.area_of(&visible);
        // Pass `name` on unchanged if it stays within one mount, so that Linux resolves `..`.
        let root = |path| {
            self.mount_of(path)
                .filter(|mount| mount.visible != mount.native)
                .map(|mount| &mount.visible)
                .or_else(|| self.moved_directory(path))
        };
        let is_normalized = is_absolute && name.len() == visible.len();
        let leaves_mount = || {
            root(&base).is_some_and(|root| {
                let parent_steps = name
                    .split(|byte| *byte == b'/')
                    .take_while(|part| *part == b"..")
                    .count();
                strip_directory(&join(&base, &b"../".repeat(parent_steps)), root).is_none()
            })
        };
        let (directory, mut native) =
            if is_normalized || (is_absolute && root(name) == root(&visible)) {
                (AT_FDCWD, self.native_path(name))
            } else if !is_absolute
                && area != Area::System
                && root(&base) == root(&visible)
                && !leaves_mount()
            {
                (directory, name.to_vec())
            } else {
                (AT_FDCWD, self.native_path(&visible))
            };
        native.push(0);
        let mut path = Path {
            visible,
            directory,
            native,
            area,
            node: None,
            spelling: Some(([&base[..], b"/", name].concat(), flags)),
        };
        if area == Area::System || path.visible.starts_with(b"/etc/") {
            path.node = self.generated_node(&mut path)?;
        } else if area.is_outside() {
            self.supply_saved_file(&mut path)?;
        }
        Ok(path)
    }

    /// Records the process's working directory as a visible path. Call this after a native `chdir`.
    pub fn update_directory(&mut self) -> SysResult {
        let mut native = [0u8; PATH_MAX];
        let length = native!(getcwd, native.as_mut_ptr(), PATH_MAX)?;
        self.process().attributes.directory = self.visible_path(&native[..length - 1]);
        Ok(0)
    }

    pub fn chdir(&mut self, path: &Path) -> SysResult {
        let native = fs::nul_terminated(&path.standalone());
        native!(chdir, native.as_ptr())?;
        if self.has_copies()
            || path.visible.starts_with(b"/proc")
            || self.update_directory().is_err()
        {
            self.process().attributes.directory = path.visible.clone();
        }
        Ok(0)
    }

    pub fn getcwd(&mut self, to: usize, capacity: usize) -> SysResult {
        if !self.has_copies() && !self.process().attributes.directory.starts_with(b"/proc") {
            self.update_directory()?;
        }
        let path = fs::nul_terminated(&self.process().attributes.directory);
        if path.len() > capacity {
            Err(ERANGE)
        } else {
            user::write_slice(to, &path)
        }
    }

    /// Reports a read to the simulator if the file is outside the host's own directories, because
    /// the run then depends on that file.
    pub fn report_read(&mut self, visible: &[u8]) {
        if self.setup.report_reads && self.area_of(visible).is_outside() {
            let path = match self.image() {
                None => visible.to_vec(),
                // The image is identified as a whole, so only the files that are bound count.
                Some(_) => match self.locate(visible, true) {
                    Ok(it)
                        if it.area == Area::Shared
                            && self.storage_of(&it.native) == Storage::Machine =>
                    {
                        it.native
                    }
                    _ => return,
                },
            };
            self.queue_event_once(Event::Read { path });
        }
    }

    /// Performs a native `operation` that modifies `path`, and reports a change outside the host's
    /// own directories. Fails if `path` is a generated or system file, or is in a Python bytecode
    /// cache of the real machine.
    pub fn modify<T>(
        &mut self,
        path: &Path,
        operation: impl Fn(&mut Self) -> SysResult<T>,
    ) -> SysResult<T> {
        // Python must not write its bytecode cache, because a cache written by one run would change
        // the next run.
        match (&path.node, path.area) {
            (Some(Node::Link(_)), _) if path.native().starts_with(b"/proc/") => {}
            (Some(_), _) => return Err(EACCES),
            (_, Area::System)
                if !path.visible.starts_with(b"/dev/shm/")
                    && !path.visible.starts_with(b"/proc/self/fd/") =>
            {
                return Err(EACCES);
            }
            (_, area) if self.is_lower(area) || area.is_outside() && path.is_in_python_cache() => {
                return Err(EROFS);
            }
            _ => {}
        }
        let is_outside = matches!(path.area, Area::Machine | Area::Shared);
        if self.setup.protects_outside_files && (is_outside || self.is_linked_outside(path)) {
            self.fail("it would change a file outside its host");
        }
        let result = self.with_privileges(path, operation)?;
        if is_outside {
            self.report_outside_write(path.visible.clone());
        }
        self.report_private_change(path);
        Ok(result)
    }

    /// Reports that the program changed a file outside the host's own directories.
    pub(super) fn report_outside_write(&mut self, path: Vec<u8>) {
        if self
            .mount_of(&path)
            .is_none_or(|mount| mount.reports_writes)
        {
            self.queue_event_once(Event::WroteOutside { path });
        } else if self.setup.report_reads {
            self.queue_event_once(Event::WroteShared { path });
        }
    }
}
