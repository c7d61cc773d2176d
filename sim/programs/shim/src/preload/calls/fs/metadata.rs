//! Implements the calls that read and change file metadata, such as `stat`, `chmod` and
//! `utimensat`. The program sees virtual inode numbers, timestamps and owners, which are the same
//! in every run.

use super::container::Use;
use super::inodes::{BLOCK_SIZE, DEVICE, inode_number};
use super::links::Target;
use super::path::{Node, Path};
use crate::preload::kernel::credentials::UNCHANGED;
use crate::preload::kernel::fs::inodes::{Area, Inode};
use crate::preload::kernel::io::terminal::TerminalEnd;
use crate::preload::prelude::*;
use crate::preload::sys::arch;
use crate::preload::sys::fs::{self, Stat};
use crate::protocol::FileEvent;

/// The size that every file system appears to have.
const DISK_BYTES: u64 = 100 << 30;
/// Linux's device number for `/dev/urandom`.
const RANDOM_DEVICE: u64 = 0x109;
/// Linux's device number for `/dev/ptmx`.
const MASTER_DEVICE: u64 = 0x502;
/// Linux's device number for `/dev/pts/0`.
const FIRST_SLAVE_DEVICE: u64 = 0x8800;

/// The resolution of the times passed to `utime`, `utimes` and `utimensat`.
pub enum TimeFormat {
    Seconds,
    Microseconds,
    Nanoseconds,
}

/// `struct statx`.
#[repr(C)]
#[derive(Default)]
struct Statx {
    mask: u32,
    block_size: u32,
    attributes: u64,
    links: u32,
    owner: [u32; 2],
    mode: u32,
    inode: u64,
    size: u64,
    blocks: u64,
    attributes_mask: u64,
    times: [[i64; 2]; 4],
    devices: [[u32; 2]; 2],
    unused: [u64; 14],
}

/// Writes `stat` to address `to` as a `struct statx`.
pub fn write_statx(to: usize, stat: &Stat) -> SysResult {
    let Stat {
        owner,
        mode,
        inode,
        size,
        blocks,
        ..
    } = *stat;
    let statx = Statx {
        mask: STATX_BASIC_STATS as u32,
        block_size: stat.block_size as u32,
        links: stat.links as u32,
        owner,
        mode,
        inode,
        size,
        blocks,
        times: [stat.accessed, [0; 2], stat.changed, stat.modified],
        devices: [stat.special_device, stat.device]
            .map(|device| [(device >> 8) as u32, device as u32 & 0xff]),
        ..Statx::default()
    };
    user::write(to, statx)
}

impl Task {
    /// Returns the metadata of a file that has no native counterpart. For a character device,
    /// `inode` also serves as the device number.
    fn generated_stat(&self, mode: u32, inode: u64) -> Stat {
        Stat {
            device: DEVICE,
            inode,
            mode,
            links: 1,
            owner: self.owner(),
            special_device: if mode & S_IFMT == S_IFCHR { inode } else { 0 },
            block_size: BLOCK_SIZE,
            accessed: self.initial_time(),
            modified: self.initial_time(),
            changed: self.initial_time(),
            ..Stat::default()
        }
    }

    fn terminal_stat(&self, end: &TerminalEnd) -> Stat {
        let device = if end.is_master {
            MASTER_DEVICE
        } else {
            FIRST_SLAVE_DEVICE + u64::from(end.number())
        };
        self.generated_stat(S_IFCHR | 0o620, device)
    }

    /// Returns the metadata of an open file that the shim emulates, such as a pipe or socket.
    fn emulated_stat(&self, id: FileId) -> Stat {
        match &self.files[&id].kind {
            Kind::Socket(_) => self.generated_stat(S_IFSOCK | 0o777, id),
            Kind::Pipe(end) => self.generated_stat(S_IFIFO | 0o600, end.pipe.borrow().inode),
            Kind::Console(_) => self.generated_stat(S_IFIFO | 0o600, id),
            Kind::Random => self.generated_stat(S_IFCHR | 0o666, RANDOM_DEVICE),
            Kind::Terminal(end) => self.terminal_stat(end),
            _ => self.generated_stat(0o600, id),
        }
    }

    pub fn stat(&mut self, path: &Path, flags: usize) -> SysResult<Stat> {
        let generated = |mode| self.generated_stat(mode, inode_number(&path.visible, 0));
        Ok(match &path.node {
            Some(Node::Link(_) | Node::Emulated(_)) if flags & AT_SYMLINK_NOFOLLOW != 0 => {
                generated(S_IFLNK | 0o777)
            }
            Some(Node::Contents(bytes)) => {
                // Derive the modification time from the contents, because resolvers cache
                // `/etc/hosts` until that time changes.
                let modified = [
                    self.initial_time()[0],
                    (inode_number(bytes, 0) % SECOND) as i64,
                ];
                let is_editable = self.may_edit_generated(&path.visible);
                Stat {
                    size: bytes.len() as u64,
                    modified,
                    ..generated(S_IFREG | if is_editable { 0o644 } else { 0o444 })
                }
            }
            Some(Node::ThreadName(_)) => generated(S_IFREG | 0o644),
            Some(Node::Directory(entries)) => Stat {
                links: entries.len() as u64 + 2,
                ..generated(S_IFDIR | 0o555)
            },
            Some(Node::Emulated(id)) => self.emulated_stat(*id),
            Some(Node::Random) => self.generated_stat(S_IFCHR | 0o666, RANDOM_DEVICE),
            Some(Node::Terminal(end)) => self.terminal_stat(end),
            Some(Node::Link(target)) if target.starts_with(b"/") => {
                let stat = path.stat(0)?;
                let area = self.area_of(target);
                self.virtualize(stat, target, area)
            }
            Some(Node::Link(_)) => generated(S_IFDIR | 0o555),
            // Python's attempt to write a cache must fail in the same way in every checkout.
            None if path.area.is_users() && path.visible.ends_with(b"/__pycache__") => {
                return Err(ENOENT);
            }
            None => {
                let mut stat = match self.look_up(path, flags)? {
                    Target::Native(stat) => stat?,
                    Target::Generated(target) => return self.stat(&target, 0),
                };
                if stat.is(S_IFLNK) {
                    stat.size = self.link_target(path)?.len() as u64;
                }
                self.virtualize(stat, &path.visible, path.area)
            }
        })
    }

    pub fn fstat(&mut self, fd: i32) -> SysResult<Stat> {
        let id = self.file_id(fd)?;
        match &self.files[&id].kind {
            Kind::Native(file) => match file.generated_stat.as_deref() {
                Some(stat) => Ok(*stat),
                None => Ok(self.virtualize(
                    fs::fstat(fd)?,
                    &file.identity.path.clone(),
                    file.identity.area,
                )),
            },
            _ => Ok(self.emulated_stat(id)),
        }
    }

    pub fn stat_at(&mut self, directory: i32, name: usize, flags: usize) -> SysResult<Stat> {
        if flags & AT_EMPTY_PATH != 0 && directory != AT_FDCWD && user::read::<u8>(name)? == 0 {
            return self.fstat(directory);
        }
        let path = self.path_at(directory, name, flags)?;
        self.stat(&path, flags)
    }

    pub fn statfs(&mut self, path: &Path, to: usize) -> SysResult {
        self.stat(path, 0)?;
        let kind = match path.area {
            Area::System if path.visible.starts_with(b"/proc") => PROC_SUPER_MAGIC,
            Area::System if path.visible.starts_with(b"/sys/fs/cgroup") => CGROUP2_SUPER_MAGIC,
            Area::System | Area::Temporary => TMPFS_MAGIC,
            _ => EXT4_SUPER_MAGIC,
        };
        /// `ST_VALID`, which marks the `f_flags` field as supported.
        const FLAGS_ARE_VALID: u64 = 0x20;
        let blocks = DISK_BYTES / BLOCK_SIZE;
        let free = if self.fs.disk.is_full && kind == EXT4_SUPER_MAGIC {
            0
        } else {
            blocks / 4 * 3
        };
        let (inodes, free_inodes) = (blocks, blocks / 2);
        user::write(
            to,
            [
                kind as u64,
                BLOCK_SIZE,
                blocks,
                free,
                free,
                inodes,
                free_inodes,
                DEVICE,
                NAME_MAX as u64,
                BLOCK_SIZE,
                FLAGS_ARE_VALID,
                0,
                0,
                0,
                0,
            ],
        )
    }

    /// Implements `access`. Write access to a native file is checked against its virtual owner and
    /// the simulated user. Otherwise, root would get a different run than other users, because Java
    /// opens a JAR file differently if it is writable. Read and execute access are checked for the
    /// real user, because that user's private files must stay usable.
    pub fn access(&mut self, path: &Path, mode: usize, flags: usize) -> SysResult {
        if matches!(path.node, None | Some(Node::Link(_)))
            && (flags & AT_SYMLINK_NOFOLLOW == 0 || !path.stat(flags)?.is(S_IFLNK))
        {
            let access = native!(faccessat, path.directory, path.pointer(), mode & !W_OK);
            if access == Err(EACCES)
                && mode & X_OK != 0
                && (self.image().is_some() || !self.area_of(&path.visible).is_outside())
            {
                fs::abort_if_executable_is_noexec(path.open(O_PATH, 0));
            }
            access?;
            if mode & R_OK != 0 {
                self.authorize(path, Use::Read)?;
            }
            if mode & W_OK == 0 {
                return Ok(0);
            }
            if self.setup.container.is_some() {
                return self.authorize(path, Use::Write).and(Ok(0));
            }
            let stat = self.stat(path, flags)?;
            let may_write = self.credentials().may_access(stat.owner, stat.mode, W_OK);
            return if may_write { Ok(0) } else { Err(EACCES) };
        }
        let granted = self.stat(path, flags)?.mode as usize >> 6;
        if mode & !granted == 0 {
            Ok(0)
        } else {
            Err(EACCES)
        }
    }

    /// Returns the target of a symbolic link as the program sees it.
    fn link_target(&self, path: &Path) -> SysResult<Vec<u8>> {
        let id = match &path.node {
            None if self.setup.root.is_some() => return fs::read_link(AT_FDCWD, path.native()),
            None => return Ok(self.visible_path(&fs::read_link(path.directory, path.native())?)),
            Some(Node::Link(target)) => return Ok(target.clone()),
            Some(Node::Emulated(id)) => *id,
            Some(_) => return Err(EINVAL),
        };
        let target = match &self.files[&id].kind {
            Kind::Socket(_) => format!("socket:[{id}]"),
            Kind::Pipe(_) | Kind::Console(_) => format!("pipe:[{}]", self.emulated_stat(id).inode),
            Kind::Terminal(end) if end.is_master => "/dev/ptmx".into(),
            Kind::Terminal(end) => format!("/dev/pts/{}", end.number()),
            Kind::Random => "/dev/urandom".into(),
            _ => format!("anon_inode:[{id}]"),
        };
        Ok(target.into())
    }

    pub fn readlink(&self, path: &Path, to: usize, capacity: usize) -> SysResult {
        user::write_truncated(to, capacity, &self.link_target(path)?)
    }

    /// Applies `change` to the file's virtual inode, and notifies its `inotify` watchers. Does
    /// nothing for a file that has no native counterpart.
    fn change_metadata(
        &mut self,
        path: &Path,
        flags: usize,
        change: impl FnOnce(&mut Inode),
    ) -> SysResult {
        if matches!(path.node, None | Some(Node::Link(_))) {
            let file = self.identify(path, &path.stat(flags)?);
            self.update_inode(&file, None, change);
            self.notify(&file, IN_ATTRIB);
        }
        Ok(0)
    }

    pub fn chmod(&mut self, path: &Path, mode: usize, flags: usize) -> SysResult {
        if self.stat(path, flags)?.is(S_IFLNK) {
            return Err(EOPNOTSUPP);
        }
        self.authorize(path, Use::ChangeMode)?;
        if !matches!(path.node, Some(Node::Emulated(_) | Node::Terminal(_))) {
            let before = path.stat(0)?;
            self.modify(path, |_| {
                native!(fchmodat, path.directory, path.pointer(), mode)
            })?;
            let old = before.mode & !S_IFMT;
            if old != mode as u32 & !S_IFMT && self.is_on_disk(&self.identify(path, &before)) {
                let path = self.resolved_path(&path.visible);
                self.report_metadata(FileEvent::ModeChanged {
                    file: before.inode,
                    path,
                    old,
                });
            }
        }
        self.change_metadata(path, 0, |_| {})
    }

    /// Changes the virtual owner that the program sees. The native owner stays the same.
    pub fn chown(&mut self, path: Path, owner: [u32; 2], flags: usize) -> SysResult {
        let old = self.stat(&path, flags)?.owner;
        self.authorize(&path, Use::ChangeMetadata)?;
        let new = [0, 1].map(|i| {
            if owner[i] == UNCHANGED {
                old[i]
            } else {
                owner[i]
            }
        });
        let credentials = self.credentials();
        let [uid, gid] = credentials.owner();
        let joins_own_group =
            [old[0], new[0]] == [uid; 2] && (new[1] == gid || credentials.groups.contains(&new[1]));
        if new != old && !joins_own_group && !credentials.can(CAP_CHOWN) {
            return Err(EPERM);
        }
        // Entrypoints often confirm the owner of a large tree, which needs no copy.
        let path = if new == old {
            path
        } else {
            self.changeable(path)?
        };
        self.change_metadata(&path, flags, |inode| inode.owner = Some(new))
    }

    /// Implements the `utime` family. `at` is the address of the new access and modification times,
    /// or null to use the current time.
    pub fn set_times(
        &mut self,
        path: &Path,
        format: TimeFormat,
        at: usize,
        flags: usize,
    ) -> SysResult {
        let requested: [[i64; 2]; 2] = match format {
            _ if at == 0 => [[0, UTIME_NOW as i64]; 2],
            TimeFormat::Seconds => user::read::<[i64; 2]>(at)?.map(|seconds| [seconds, 0]),
            TimeFormat::Microseconds => user::read::<[[i64; 2]; 2]>(at)?
                .map(|[seconds, fraction]| [seconds, fraction.saturating_mul(1000)]),
            TimeFormat::Nanoseconds => user::read(at)?,
        };
        let old = self.stat(path, flags)?;
        if path.area != Area::System {
            self.modify(path, |_| {
                native!(
                    utimensat,
                    path.directory,
                    path.pointer(),
                    requested.as_ptr(),
                    flags & AT_SYMLINK_NOFOLLOW
                )
            })?;
        }
        let resolve = |time: [i64; 2], old| match time[1] as usize {
            UTIME_NOW => Some(self.file_time()),
            UTIME_OMIT => Some(old),
            _ => Some(time),
        };
        let times = (
            resolve(requested[0], old.accessed),
            resolve(requested[1], old.modified),
        );
        self.change_metadata(path, flags, |inode| {
            (inode.accessed, inode.modified) = times
        })
    }

    /// Passes an extended-attribute call to Linux, with the native path as its first argument.
    /// `modifies` is true for the calls that set or remove an attribute.
    pub fn xattr(
        &mut self,
        call: usize,
        path: &Path,
        mut arguments: [usize; 6],
        modifies: bool,
    ) -> SysResult {
        let native = fs::nul_terminated(&path.standalone());
        arguments[0] = native.as_ptr() as usize;
        match path.node {
            None | Some(Node::Link(_)) if modifies => {
                self.modify(path, |_| arch::syscall(call, arguments))
            }
            None | Some(Node::Link(_)) => arch::syscall(call, arguments),
            _ => Err(EOPNOTSUPP),
        }
    }
}
