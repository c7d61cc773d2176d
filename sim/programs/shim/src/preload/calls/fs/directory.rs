//! Lists directories. Entries are sorted by name, because the native order depends on the disk.

use super::inodes::inode_number;
use super::path::{Node, join};
use crate::preload::kernel::Kernel;
use crate::preload::kernel::fs::inodes::{Area, Identity};
use crate::preload::kernel::fs::open::{Entry, Listing};
use crate::preload::kernel::random::Random;
use crate::preload::prelude::*;
use crate::preload::sys::fs;

/// The offset of the name in `struct linux_dirent64`.
const NAME_OFFSET: usize = 19;

/// The directories that test tools create in a project. A fresh checkout lacks them.
const TOOL_DIRECTORIES: [&[u8]; 3] = [b"__pycache__", b".pytest_cache", b".zabsim"];

impl Kernel {
    /// Returns the read state of the directory that is open as `fd`.
    fn listing(&mut self, fd: i32) -> SysResult<&mut Listing> {
        match &mut self.descriptor(fd)?.kind {
            Kind::Native(file) => Ok(&mut file.listing),
            _ => Err(ENOTDIR),
        }
    }
}

/// Reads all entries of an open directory from Linux, and sorts them by name.
fn native_entries(fd: i32) -> SysResult<Vec<Entry>> {
    native!(lseek, fd, 0, SEEK_SET)?;
    let (mut buffer, mut entries) = (vec![0u8; 1 << 15], Vec::new());
    let start = buffer.as_mut_ptr() as usize;
    while let length @ 1.. = native!(getdents64, fd, start, buffer.len())? {
        let mut at = start;
        while at < start + length {
            let [low, high, kind] = user::read(at + 16)?;
            entries.push(Entry {
                name: user::string(at + NAME_OFFSET)?,
                inode: user::read(at)?,
                kind,
            });
            at += usize::from(u16::from_le_bytes([low, high]));
        }
    }
    entries.sort_unstable_by(|a, b| a.name.cmp(&b.name));
    Ok(entries)
}

/// Lists the file at a native path, or the files of the tree there, in a fixed order. Symbolic
/// links are not followed, and unreadable directories are skipped.
pub fn files_below(native: &[u8]) -> Vec<(Vec<u8>, fs::Stat)> {
    let (mut pending, mut files) = (vec![native.to_vec()], Vec::new());
    while let Some(path) = pending.pop() {
        match fs::stat_at(AT_FDCWD, &path, AT_SYMLINK_NOFOLLOW) {
            Ok(stat) if stat.is(S_IFDIR) => {
                let entries = fs::open(&path, O_RDONLY).and_then(|fd| native_entries(fd.0));
                for Entry { name, .. } in entries.unwrap_or_default() {
                    if !matches!(&name[..], b"." | b"..") {
                        pending.push(join(&path, &name));
                    }
                }
            }
            Ok(stat) => files.push((path, stat)),
            Err(_) => {}
        }
    }
    files
}

/// Whether `entry` of the directory `parent` is a directory in which zabsim has saved runs.
fn is_saved_run(parent: i32, entry: &Entry) -> bool {
    let has =
        |file: &&str| fs::stat_at(parent, &[&entry.name, file.as_bytes()].concat(), 0).is_ok();
    u32::from(entry.kind) << 12 != S_IFREG
        && !matches!(&entry.name[..], b"." | b"..")
        && (has(&"/campaign.jsonl")
            || ["/run.json", "/history.jsonl", "/scenario.toml"]
                .iter()
                .all(has))
}

/// Hides saved runs and caches, because saving a run must not change its replay. Python lists the
/// directory of its script, and each additional name changes the addresses of the objects that
/// Python allocates later.
fn hide_tool_files(fd: i32, area: Area, entries: &mut Vec<Entry>) {
    if area.is_users() {
        entries.retain(|entry| !TOOL_DIRECTORIES.contains(&&entry.name[..]));
        entries.retain(|entry| !is_saved_run(fd, entry));
    }
}

/// Returns the names in an open native directory of `area`, and whether each is a symbolic link.
pub(super) fn visible_names(fd: i32, area: Area) -> SysResult<Vec<(Vec<u8>, bool)>> {
    let mut entries = native_entries(fd)?;
    hide_tool_files(fd, area, &mut entries);
    entries.retain(|entry| !matches!(&entry.name[..], b"." | b".."));
    let is_link = |it: &Entry| it.may_be_link() && fs::read_link(fd, &it.name).is_ok();
    Ok(entries
        .iter()
        .map(|it| (it.name.clone(), is_link(it)))
        .collect())
}

impl Task {
    /// Reports to the simulator that the program listed a directory of the real machine, because
    /// the run then depends on the names in that directory.
    fn report_listing(&mut self, directory: &Identity, entries: &[Entry]) {
        if self.setup.report_reads && self.image().is_none() && directory.area.is_outside() {
            let digest = entries.iter().fold(0, |digest, entry| {
                Random::mix(digest, inode_number(&entry.name, 0))
            });
            let path = directory.path.clone();
            self.queue_event_once(Event::Listed { path, digest });
        }
    }

    /// Returns the entries of a directory as the program sees them.
    fn list(&mut self, fd: i32, directory: &Identity) -> SysResult<Vec<Entry>> {
        let node = match directory.area {
            Area::System => self.resolve(AT_FDCWD, &directory.path)?.node,
            _ => None,
        };
        let mut entries = match node {
            Some(Node::Directory(names)) => {
                let all = [".", ".."]
                    .map(|name| (name.to_owned(), S_IFDIR))
                    .into_iter()
                    .chain(names);
                all.map(|(name, mode)| Entry {
                    name: name.into(),
                    inode: 0,
                    kind: (mode >> 12) as u8,
                })
                .collect()
            }
            _ => native_entries(fd)?,
        };
        hide_tool_files(fd, directory.area, &mut entries);
        if self.has_copies() {
            for entry in entries.iter_mut().filter(|it| it.may_be_link()) {
                if let Some(stat) = super::root::stat_of_stub(fd, &entry.name) {
                    (entry.inode, entry.kind) = (0, (stat.mode >> 12) as u8);
                }
            }
        }
        self.report_listing(directory, &entries);
        for entry in &mut entries {
            let key = self.fs.aliases.key((directory.key.0, entry.inode));
            entry.inode = match self.fs.inodes.get(&key) {
                Some(inode) => inode.number,
                None => inode_number(&join(&directory.path, &entry.name), 0),
            };
        }
        Ok(entries)
    }

    pub fn getdents64(&mut self, fd: i32, to: usize, capacity: usize) -> SysResult {
        let directory = self.native_file(fd, ENOTDIR)?;
        if directory.file_type != S_IFDIR {
            return Err(ENOTDIR);
        }
        if self.listing(fd)?.position == 0 || self.listing(fd)?.entries.is_empty() {
            self.listing(fd)?.entries = self.list(fd, &directory)?;
        }
        let (listing, mut done) = (self.listing(fd)?, 0);
        while let Some(entry) = listing.entries.get(listing.position) {
            let size = (NAME_OFFSET + entry.name.len() + 1).next_multiple_of(8);
            if done + size > capacity {
                return if done == 0 { Err(EINVAL) } else { Ok(done) };
            }
            listing.position += 1;
            user::write(to + done + size - 8, 0u64)?;
            user::write(
                to + done,
                [
                    entry.inode,
                    listing.position as u64,
                    size as u64 | u64::from(entry.kind) << 16,
                ],
            )?;
            user::write_slice(to + done + NAME_OFFSET, &entry.name)?;
            done += size;
        }
        Ok(done)
    }

    pub fn lseek(&mut self, fd: i32, offset: usize, whence: usize) -> SysResult {
        match &mut self.descriptor(fd)?.kind {
            Kind::Native(file) if file.identity.file_type == S_IFDIR => {
                let base = if whence == SEEK_CUR {
                    file.listing.position
                } else {
                    0
                };
                file.listing.position = base.checked_add_signed(offset as isize).ok_or(EINVAL)?;
                Ok(file.listing.position)
            }
            // Report no holes, because their places depend on the machine's file system.
            Kind::Native(file)
                if file.identity.file_type == S_IFREG
                    && matches!(whence, SEEK_DATA | SEEK_HOLE) =>
            {
                let size = fs::fstat(fd)?.size as usize;
                match whence {
                    _ if offset >= size => Err(ENXIO),
                    SEEK_DATA => native!(lseek, fd, offset, SEEK_SET),
                    _ => native!(lseek, fd, size, SEEK_SET),
                }
            }
            Kind::Native(_) => native!(lseek, fd, offset, whence),
            Kind::Random => Ok(0),
            _ => Err(ESPIPE),
        }
    }
}
