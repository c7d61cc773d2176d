//! Replaces inode numbers, timestamps and owners with virtual ones that are the same in every run.
//!
//! A table holds the virtual metadata while the simulated host runs. The modification time and
//! owner of the host's own files must also survive a restart, so they are *stamped* on the native
//! file: the native `mtime` is set to the virtual one, and the native `atime` encodes the owner and
//! a checksum of the `mtime`. The `atime` is in the future, so reads do not update it. If the
//! simulator writes to the file, the checksum no longer matches and only the owner applies.
//!
//! Files of the real machine keep their real `mtime`, because Python and the JVM use it to validate
//! caches.

use super::path::{Path, parent};
use crate::preload::calls::time::Format::Timespec;
use crate::preload::kernel::Kernel;
use crate::preload::kernel::fs::inodes::{Area, Identity, Inode};
use crate::preload::kernel::random::Random;
use crate::preload::prelude::*;
use crate::preload::sys::fs::{self, InodeKey, Stat};
use crate::protocol::EPOCH_NS;

/// The device number of every file outside a container's mounts: major 8, minor 1, which is `/dev/sda1`.
pub const DEVICE: u64 = 0x801;
/// The block size that every file reports, in bytes.
pub const BLOCK_SIZE: u64 = 4096;
/// The seconds of a stamp's `atime` for root. The user ID and half of the group ID are added. The
/// result is at most early in 2038, which every file system can store.
const STAMP_SECONDS: i64 = (1 << 31) - (1 << 24);

impl Identity {
    /// Whether `memfd_create` created the file.
    pub fn is_memfd(&self) -> bool {
        self.area == Area::Temporary && self.path.starts_with(b"/memfd:")
    }
}

/// Derives an inode number from a path, so that the number does not depend on the order of lookups.
/// `generation` distinguishes files that have the same path at different times.
pub fn inode_number(path: &[u8], generation: u64) -> u64 {
    let (words, rest) = path.as_chunks();
    let tail = rest
        .iter()
        .fold(0, |tail, byte| tail << 8 | u64::from(*byte));
    let hash = words.iter().fold(generation, |hash, word| {
        Random::mix(hash, u64::from_le_bytes(*word))
    });
    Random::mix(hash, tail) >> 12
}

/// Returns the native `atime` and `mtime` that store a file's owner and modification time. Only the
/// low 16 bits of each ID fit.
pub fn stamp([user, group]: [u32; 2], modified: [i64; 2]) -> [[i64; 2]; 2] {
    let checksum = Random::mix(modified[0] as u64, modified[1] as u64) % (SECOND >> 8);
    let owner = i64::from(user << 16 | group & 0xffff);
    [
        [
            STAMP_SECONDS + (owner >> 8),
            (checksum as i64) << 8 | owner & 0xff,
        ],
        modified,
    ]
}

/// Returns the owner in a file's stamp, if it has one.
fn stamped_owner(stat: &Stat) -> Option<[u32; 2]> {
    let high = stat.accessed[0]
        .checked_sub(STAMP_SECONDS)?
        .checked_mul(1 << 8)?;
    let owner = u32::try_from(high | stat.accessed[1] & 0xff).ok()?;
    Some([owner >> 16, owner & 0xffff])
}

pub fn is_stamped(stat: &Stat) -> bool {
    stamped_owner(stat).is_some()
}

impl Kernel {
    /// Identifies the file at `path` from its native metadata.
    pub fn identify(&self, path: &Path, stat: &Stat) -> Identity {
        Identity {
            key: self.fs.key(stat),
            path: path.visible.clone(),
            area: path.area,
            file_type: stat.mode & S_IFMT,
        }
    }
    /// Returns the virtual inode of a file. On first use, derives its number from `path`.
    pub fn inode(&mut self, key: InodeKey, path: &[u8]) -> &mut Inode {
        self.fs.inodes.entry(key).or_insert_with(|| Inode {
            number: inode_number(path, 0),
            ..Inode::default()
        })
    }

    /// Returns the owner of the host's files that have no stamp. An image usually changes its user
    /// after the start, so such files belong to whichever user accesses them.
    fn default_owner(&self) -> [u32; 2] {
        self.image()
            .map_or_else(|| self.initial_owner(), |_| self.owner())
    }

    /// Returns the current wall clock as a file timestamp: seconds and nanoseconds.
    pub fn file_time(&self) -> [i64; 2] {
        Timespec.encode(self.read_clock(Clock::Wall))
    }
}

impl Task {
    /// Replaces the parts of native metadata that would differ between runs.
    pub fn virtualize(&mut self, mut native: Stat, path: &[u8], area: Area) -> Stat {
        let (default_owner, is_image) = (self.default_owner(), self.image().is_some());
        // The inodes of `/proc` are unstable, so they must not enter the table.
        let inode = if area == Area::System && path.starts_with(b"/proc") {
            Inode {
                number: inode_number(path, 0),
                ..Inode::default()
            }
        } else {
            let key = self.fs.key(&native);
            let mut inode = self.inode(key, path);
            if let Some(owner) = stamped_owner(&native) {
                if stamp(owner, native.modified)[0] == native.accessed {
                    inode.modified = Some(native.modified);
                }
                let widen = |id| {
                    default_owner
                        .into_iter()
                        .find(|it| it & 0xffff == id)
                        .unwrap_or(id)
                };
                inode.owner.get_or_insert(owner.map(widen));
            } else if is_image && area == Area::Machine && inode.owner.is_none() {
                let owner = self
                    .locate(path, false)
                    .ok()
                    .and_then(|it| self.lower_owner(&it));
                inode = self.inode(key, path);
                inode.owner = owner;
            }
            *inode
        };
        let keeps_native_mtime =
            (area == Area::Machine || area.is_users() && !is_image) && !native.is(S_IFDIR);
        let modified = inode.modified.unwrap_or(if keeps_native_mtime {
            self.saved_time(path).unwrap_or(native.modified)
        } else {
            self.initial_time()
        });
        let is_real_users = native.owner[0] == self.fs.native_owner[0];
        if let Some(owner) = self.setup.relocation.owner
            && is_real_users
            && self.moved_directory(path).is_some()
        {
            native.owner = owner.into();
        }
        let is_own = match area {
            // A project's files must look the same to every user who runs its scenario.
            Area::Shared | Area::Protected => true,
            Area::Private | Area::Temporary => is_real_users,
            Area::Machine | Area::System => is_real_users && native.owner[0] != 0,
        };
        let (size, links) = if native.is(S_IFDIR) {
            (BLOCK_SIZE, native.links.min(1))
        } else if area == Area::Private || self.is_lower(area) && is_stamped(&native) {
            let preserved = self.preserved_links(self.fs.key(&native));
            (native.size, native.links.saturating_sub(preserved))
        } else if is_image && area == Area::Machine {
            // The cache shares a file between images by a hard link.
            (native.size, native.links.min(1))
        } else {
            (native.size, native.links)
        };
        Stat {
            device: self.device_of(path),
            inode: inode.number,
            owner: inode
                .owner
                .unwrap_or(if is_own { default_owner } else { native.owner }),
            size,
            links,
            block_size: BLOCK_SIZE,
            blocks: size.next_multiple_of(BLOCK_SIZE) / 512,
            accessed: inode.accessed.unwrap_or(modified),
            modified,
            changed: inode.changed.unwrap_or(modified),
            ..native
        }
    }

    /// Returns the timestamp, as seconds and nanoseconds, of files that exist before the run and
    /// have no meaningful time of their own.
    pub fn initial_time(&self) -> [i64; 2] {
        [
            self.setup.initial_time_s.unwrap_or(EPOCH_NS / SECOND) as i64,
            0,
        ]
    }

    /// Sets a file's change time and applies `change` to its virtual inode. Then stamps the native
    /// file if it belongs to the host, using `fd` if the file is open.
    pub fn update_inode(
        &mut self,
        file: &Identity,
        fd: Option<i32>,
        change: impl FnOnce(&mut Inode),
    ) {
        let initial_time = self.initial_time();
        let (now, default_owner) = (self.file_time(), self.default_owner());
        let inode = self.inode(file.key, &file.path);
        inode.changed = Some(now);
        change(inode);
        if !matches!(file.area, Area::Private | Area::Temporary) {
            return;
        }
        let times = stamp(
            inode.owner.unwrap_or(default_owner),
            inode.modified.unwrap_or(initial_time),
        );
        let _ = match fd {
            Some(fd) => native!(utimensat, fd, 0, times.as_ptr()),
            None => {
                let path = fs::nul_terminated(&self.native_path(&file.path));
                let flags = if file.file_type == S_IFLNK {
                    AT_SYMLINK_NOFOLLOW
                } else {
                    0
                };
                native!(utimensat, AT_FDCWD, path.as_ptr(), times.as_ptr(), flags)
            }
        };
    }

    /// Sets a file's modification and change times to the current time.
    pub fn mark_modified(&mut self, file: &Identity, fd: Option<i32>) {
        self.update_inode(file, fd, |inode| inode.modified = inode.changed);
    }

    /// Gives a new file a fresh virtual inode, even if Linux has reused a native inode number.
    pub fn mark_created(&mut self, file: &Identity, fd: Option<i32>) {
        self.fs.files_created += 1;
        let now = Some(self.file_time());
        let number = inode_number(&file.path, Random::mix(self.now, self.fs.files_created));
        let new = Inode {
            number,
            accessed: now,
            modified: now,
            changed: now,
            owner: Some(self.owner_of_new(&file.path)),
            ..Inode::default()
        };
        self.update_inode(file, fd, |inode| *inode = new);
        if self.is_on_disk(file) {
            self.report_created(file.key);
        }
    }

    /// Identifies the directory that contains the visible `path`.
    pub fn parent_of(&mut self, path: &[u8]) -> SysResult<Identity> {
        let (path, area) = (parent(path), self.area_of(parent(path)));
        let stat = fs::stat_at(AT_FDCWD, &self.native_path(path), 0)?;
        // Load the directory's stamp into the inode table, before the caller's change replaces the
        // stamp.
        self.virtualize(stat, path, area);
        Ok(Identity {
            key: self.fs.key(&stat),
            path: path.to_vec(),
            area,
            file_type: S_IFDIR,
        })
    }
}
