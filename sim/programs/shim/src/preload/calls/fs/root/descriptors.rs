//! Keeps the descriptors of lower files consistent with the files' copies. The process that causes
//! a copy reopens its descriptors immediately, and any other process at its next call.

use super::super::path::{Storage, strip_directory};
use crate::preload::kernel::Kernel;
use crate::preload::kernel::fs::inodes::{Area, Identity};
use crate::preload::kernel::fs::open::NativeFile;
use crate::preload::prelude::*;
use crate::preload::sys::fs::{self, InodeKey};

impl Kernel {
    /// Iterates over the open descriptions of the file with this key.
    fn descriptions(&mut self, key: InodeKey) -> impl Iterator<Item = (FileId, &mut NativeFile)> {
        self.files
            .iter_mut()
            .filter_map(move |(id, file)| match &mut file.kind {
                Kind::Native(native) if native.identity.key == key => Some((*id, native)),
                _ => None,
            })
    }
}

impl Task {
    pub(super) fn is_open(&mut self, key: InodeKey) -> bool {
        self.descriptions(key).next().is_some()
    }

    /// Call this after an entry has been removed or replaced. Its path may then name another file.
    pub fn forget_entry(&mut self, entry: &Identity) {
        self.fs.root.directories.clear();
        if self.has_copies() {
            let is_directory = entry.file_type == S_IFDIR;
            let lower = [Area::Machine, Area::Shared, Area::Protected];
            let lower = lower.map(|area| self.is_lower(area).then_some(area));
            for (_, NativeFile { identity, .. }) in self.descriptions(entry.key) {
                if identity.path == entry.path
                    && (is_directory || lower.contains(&Some(identity.area)))
                {
                    identity.path.extend(b" (deleted)");
                }
            }
        }
    }

    /// Points all of the running process's descriptors at the copies of their files.
    pub(super) fn follow_copies(&mut self) {
        for fd in Vec::from_iter(self.process().descriptors.keys().copied()) {
            let _ = self.follow_copy(nr::fstat, [fd as usize; 6]);
        }
    }

    /// If the first argument of a call is a descriptor of a lower file, points it at the file's
    /// copy. Also makes that copy if the call would otherwise affect other hosts.
    pub fn follow_copy(&mut self, call: usize, [fd, command, ..]: [usize; 6]) -> SysResult<()> {
        let file = match self.descriptor_ref(fd as i32).map(|it| &it.kind) {
            Ok(Kind::Native(file)) if self.is_lower(file.identity.area) => &file.identity,
            _ => return Ok(()),
        };
        // Without an image, a descriptor that can take a write lock already refers to a copy.
        let locks = self.image().is_some()
            && call == nr::fcntl
            && matches!(command, F_SETLK | F_SETLKW | F_OFD_SETLK | F_OFD_SETLKW);
        if !locks && !self.fs.root.copied.contains(&file.key) {
            return Ok(());
        }
        let file = file.clone();
        if locks {
            self.copy_up(&file.path)?;
        }
        if self.fs.root.copied.contains(&file.key)
            && self.fs.key(&fs::fstat(fd as i32)?) != file.key
            // The file may have been opened through a link, before the host had copies.
            && let Ok(place) = self.locate(&file.path, true)
            && let Ok(copy) = fs::open(&place.native, O_RDONLY | O_NOFOLLOW | O_NONBLOCK)
            && self.fs.key(&fs::fstat(copy.0)?) == file.key
        {
            let _ =
                native!(lseek, fd, 0, SEEK_CUR).and_then(|at| native!(lseek, copy.0, at, SEEK_SET));
            native!(dup3, copy.0, fd, native!(fcntl, fd, F_GETFD)? * O_CLOEXEC)?;
        }
        Ok(())
    }

    /// Whether the program sees a file of a volume at `path`.
    pub fn is_in_volume(&self, path: &[u8]) -> bool {
        self.setup.mounts.iter().any(|it| {
            strip_directory(path, &it.visible).is_some()
                && matches!(self.storage_of(&it.native), Storage::Volume(_))
        })
    }

    /// Whether `fd` refers to one of the host's copies of the machine's files.
    fn is_open_copy(&self, fd: i32) -> bool {
        let native = || fs::read_link(AT_FDCWD, &fs::descriptor_path(fd));
        self.has_copies() && native().is_ok_and(|path| self.is_copy(&path))
    }

    /// Attempts `flock` without blocking. Linux cannot hold the lock of a lower file, because the
    /// file may be shared with other runs, and may be copied later.
    pub fn try_flock(&mut self, fd: i32, operation: usize) -> SysResult {
        let (id, file) = (self.file_id(fd)?, self.native_file(fd, EINVAL)?);
        let is_emulated = match self.image() {
            Some(_) => !self.is_in_volume(&file.path),
            None => self.is_lower(file.area) || self.is_open_copy(fd),
        };
        if !is_emulated {
            if self.is_lower(file.area) {
                self.copy_up(&file.path)?;
            }
            return native!(flock, fd, operation | LOCK_NB);
        }
        let wanted = match operation & !LOCK_NB {
            LOCK_UN => 0,
            mode @ (LOCK_SH | LOCK_EX) => mode,
            _ => return Err(EINVAL),
        };
        let conflicts = |held| held != 0 && wanted != 0 && (held | wanted) != LOCK_SH;
        let is_refused = self
            .descriptions(file.key)
            .any(|(other, it)| other != id && conflicts(it.lock));
        if let Kind::Native(own) = &mut self.file(id)?.kind {
            own.lock = if is_refused { 0 } else { wanted };
        }
        if is_refused { Err(EAGAIN) } else { Ok(0) }
    }
}
