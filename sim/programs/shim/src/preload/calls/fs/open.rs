//! Opens files. A path leads to a *native* file, which Linux implements, to a *generated* file,
//! whose contents the shim computes, or to an *emulated* file such as a pipe or terminal.

use super::container::Use;
use super::links::Target;
use super::path::{Node, Path, Storage, join, parent};
use crate::preload::kernel::fs::inodes::{Area, Identity};
use crate::preload::kernel::fs::open::{Listing, NativeFile};
use crate::preload::kernel::io::pipe::PipeEnd;
use crate::preload::prelude::*;
use crate::preload::sys::fs::{self, OwnedFd, Stat};

/// The flags that never reach Linux, because the shim emulates or ignores them.
const EMULATED_FLAGS: usize = O_SYNC | O_DIRECT | O_NOATIME | O_TRUNC | FASYNC;

/// Returns the flags with which to resolve the path of an `open` with these `flags`.
pub fn lookup_flags(flags: usize) -> usize {
    let is_exclusive = flags & (O_CREAT | O_EXCL) == O_CREAT | O_EXCL;
    if is_exclusive || flags & O_NOFOLLOW != 0 {
        AT_SYMLINK_NOFOLLOW
    } else {
        0
    }
}

impl Task {
    /// Identifies the native file that is open as `fd`. Fails with `error` if the file is emulated.
    pub fn native_file(&self, fd: i32, error: Errno) -> SysResult<Identity> {
        match &self.descriptor_ref(fd)?.kind {
            Kind::Native(file) => Ok(file.identity.clone()),
            _ => Err(error),
        }
    }

    /// Adds the native descriptor `fd` to the process's descriptor table, and returns its number.
    fn install_native(
        &mut self,
        fd: OwnedFd,
        identity: Identity,
        generated_stat: Option<Box<Stat>>,
        flags: usize,
        is_on_disk: bool,
    ) -> SysResult {
        let is_off_disk = identity.file_type == S_IFREG
            && flags & O_ACCMODE != O_RDONLY
            && self.setup.has_simulator
            && !is_on_disk;
        let file = NativeFile {
            identity,
            listing: Listing::default(),
            generated_stat,
            named_thread: None,
            has_sync_error: false,
            is_off_disk,
            lock: 0,
        };
        let id = self.create_file(Kind::Native(file), flags | O_LARGEFILE);
        self.install(Ok(fd), id)
    }

    /// Implements `open`, `openat` and `creat` for a resolved path.
    pub fn open_path(&mut self, mut path: Path, flags: usize, mode: usize) -> SysResult {
        let flags = flags as u32 as usize;
        let backing = match &path.node {
            None => return self.open_native(path, flags, mode),
            Some(Node::Link(target)) if !target.starts_with(b"/") => {
                let target = join(parent(&path.visible), target);
                let target = self.resolve(AT_FDCWD, &target)?;
                return self.open_path(target, flags, mode);
            }
            Some(Node::Link(target)) => {
                (path.area, path.visible) = (self.area_of(target), target.clone());
                return self.open_native(path, flags, mode);
            }
            Some(Node::Directory(_)) => path.open(flags, 0)?,
            Some(_) if flags & O_DIRECTORY != 0 => return Err(ENOTDIR),
            Some(Node::Contents(_)) if flags & O_ACCMODE != O_RDONLY => {
                if !self.may_edit_generated(&path.visible) {
                    return Err(EACCES);
                }
                let copy = self.edit_generated(&path)?;
                return self.open_native(copy, flags, mode);
            }
            Some(Node::Contents(bytes)) => fs::memory_file(bytes)?,
            Some(Node::ThreadName(tid)) => fs::memory_file(&self.comm(*tid))?,
            Some(Node::Random) => return self.open_emulated(Kind::Random, flags),
            Some(Node::Terminal(end)) => return self.open_terminal(end.clone(), flags),
            Some(Node::Emulated(id)) => return self.reopen(*id, flags),
        };
        native!(fcntl, backing.0, F_SETFD, flags & O_CLOEXEC != 0)?;
        let stat = self.stat(&path, 0)?;
        let identity = Identity {
            area: Area::System,
            key: (0, stat.inode),
            ..self.identify(&path, &stat)
        };
        let fd = self.install_native(backing, identity, Some(Box::new(stat)), flags, false)?;
        if let Some(Node::ThreadName(tid)) = path.node
            && let Kind::Native(file) = &mut self.descriptor(fd as i32)?.kind
        {
            file.named_thread = Some(tid);
        }
        Ok(fd)
    }

    /// Opens an emulated file through `/proc/self/fd`.
    fn reopen(&mut self, id: FileId, flags: usize) -> SysResult {
        match &self.files[&id].kind {
            Kind::Pipe(end) => {
                self.open_emulated(Kind::Pipe(PipeEnd::new(&end.pipe, flags)), flags)
            }
            _ => {
                self.retain(id);
                self.install_emulated(id, flags)
            }
        }
    }

    /// Opens or creates a native file, and reports the access to the simulator.
    fn open_native(&mut self, path: Path, flags: usize, mode: usize) -> SysResult {
        // Disable the JVM's performance counters. They cost CPU time, and their file names are not
        // unique.
        if path.visible.starts_with(b"/tmp/hsperfdata_") {
            return Err(EACCES);
        }
        if flags & O_CREAT != 0
            && self.has_copies()
            && let Some(entry) = path.native().strip_suffix(b"/")
        {
            return fs::stat_at(AT_FDCWD, &[parent(entry), b"/"].concat(), 0).and(Err(EISDIR));
        }
        let is_unnamed = flags & O_TMPFILE == O_TMPFILE;
        let is_exclusive = flags & O_CREAT != 0 && flags & O_EXCL != 0;
        let found = match self.look_up(&path, lookup_flags(flags))? {
            Target::Native(found) => found,
            Target::Generated(target) => return self.open_path(target, flags, mode),
        };
        let existing = match found {
            Ok(_) if is_exclusive => return Err(EEXIST),
            Err(error) if flags & O_CREAT == 0 => return Err(error),
            result => result.ok().filter(|_| !is_unnamed),
        };
        if let Some(stat) = existing
            && stat.is(S_IFIFO)
            && flags & (O_PATH | O_DIRECTORY) == 0
        {
            let key = self.fs.key(&stat);
            let number = self.inode(key, &path.visible).number;
            return self.open_fifo(key, number, flags);
        }
        let writes = flags & O_ACCMODE != O_RDONLY;
        if flags & O_PATH == 0 && existing.is_some_and(|it| it.is(S_IFREG) || !writes) {
            self.authorize(&path, if writes { Use::Write } else { Use::Read })?;
        }
        let reads = flags & O_ACCMODE != O_WRONLY && flags & O_TRUNC == 0;
        if reads && writes && existing.is_some() && self.is_lower(path.area) {
            // The copy starts with the contents of the real file.
            self.report_read(&path.visible);
        }
        let path = &match existing {
            None if !is_unnamed => self.creatable(path)?,
            Some(stat) if !writes || !stat.is(S_IFREG) => path,
            _ => self.changeable(path)?,
        };
        let open = |_: &mut Self| path.open(flags & !EMULATED_FLAGS | O_NOCTTY, mode);
        let fd = if existing.is_none_or(|stat| writes && stat.is(S_IFREG)) {
            self.modify(path, open)?
        } else {
            self.with_privileges(path, open)?
        };
        let existing = match existing {
            // The file may be a copy now.
            Some(_) if writes && self.has_copies() => Some(fs::fstat(fd.0)?),
            same => same,
        };
        let mut identity = self.identify(path, &existing.map_or_else(|| fs::fstat(fd.0), Ok)?);
        match existing {
            None if is_unnamed => {
                // On the host's disk, `linkat` can later give the file a name, so its writes must
                // be tracked. Elsewhere, treat the file as temporary.
                if identity.area != Area::Private {
                    identity.area = Area::Temporary;
                }
                identity.path.extend(b"/(deleted)");
                self.mark_created(&identity, Some(fd.0));
            }
            None => {
                self.mark_created(&identity, Some(fd.0));
                self.entry_added(&identity);
            }
            // Load the virtual owner and time from the native timestamps before a write changes
            // them.
            Some(stat) if writes => drop(self.virtualize(stat, &path.visible, path.area)),
            Some(_) => {}
        }
        let mut is_on_disk = false;
        if identity.file_type == S_IFREG && flags & O_PATH == 0 {
            let is_own =
                matches!(path.area, Area::Private | Area::Temporary) && path.node.is_none();
            let mut outside = None;
            if is_own || writes {
                let native = self.real_path(path, fd.0);
                let storage = self.storage_of(&native);
                is_on_disk = storage == Storage::Disk;
                // A symbolic link may have led out of the host's directories.
                let has_left = is_own && storage == Storage::Machine && !self.has_copies();
                outside = has_left.then(|| self.visible_path(&native));
            }
            if writes {
                self.find_linked_tap(path);
            }
            if reads && !self.was_modified(identity.key) {
                self.report_read(outside.as_ref().unwrap_or(&path.visible));
            }
            if let Some(outside) = outside.filter(|_| writes || existing.is_none()) {
                self.report_outside_write(outside);
            }
        }
        self.notify(&identity, IN_OPEN);
        if writes && flags & O_TRUNC != 0 && existing.is_some_and(|stat| stat.is(S_IFREG)) {
            self.resize(fd.0, &identity, 0)?;
        }
        self.install_native(fd, identity, None, flags, is_on_disk)
    }

    /// Whether the file has a virtual modification time, which means that the program has changed
    /// it.
    pub(super) fn was_modified(&self, key: fs::InodeKey) -> bool {
        self.fs
            .inodes
            .get(&key)
            .is_some_and(|inode| inode.modified.is_some())
    }

    pub fn memfd_create(&mut self, name: usize, flags: usize) -> SysResult {
        let fd = OwnedFd::new(native!(memfd_create, name, flags))?;
        let path = [b"/memfd:", &user::string(name)?[..], b" (deleted)"].concat();
        let identity = Identity {
            key: self.fs.key(&fs::fstat(fd.0)?),
            path,
            area: Area::Temporary,
            file_type: S_IFREG,
        };
        self.mark_created(&identity, Some(fd.0));
        self.install_native(fd, identity, None, O_RDWR, false)
    }
}
