//! Reads the open files, locks and mappings of frozen processes from `/proc`, and recreates them
//! for a branch. The parent module defines branches.
//!
//! A path is *covered* if it is below the directory of the checkpoint's [`Snapshot`].

use super::channel::Channel;
use super::contents::Contents;
use super::snapshot::{Copies, Snapshot, key, timestamps};
use super::unsupported;
use crate::procfs;
use rustix::fs::{Mode, OFlags, SealFlags, SeekFrom};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fs::{self, File, Metadata};
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use zabsim_shim::protocol::{FrozenProcess, InodeKey, LockCall, Restore};

/// Identifies a file without a name: whether it is on the snapshot's file system rather than in
/// memory, and its inode number. The device number is unusable, because `stat` and `/proc/PID/maps`
/// disagree about it on overlay file systems.
type NamelessId = (bool, u64);

/// The location of a branch's version of a file.
#[derive(Clone, Debug)]
enum Source {
    /// A restored file, or a link in `/proc` to a file that all branches only read.
    Path(PathBuf),
    /// The branch's copy of a file without a name.
    Nameless(NamelessId),
    /// The restored open file description with this ID.
    Description(u64),
}

/// A removed file, a `memfd` or anonymous shared memory.
#[derive(Debug, Default)]
struct Nameless {
    contents: Contents,
    /// The mapped parts that have been copied to `contents`, as (offset, length).
    copied: Vec<(u64, u64)>,
    /// The original's metadata. `None` if the file is only mapped, because no system call can then
    /// read its metadata.
    metadata: Option<Metadata>,
    /// The seals of a `memfd`.
    seals: Option<SealFlags>,
}

/// An open file description, which several descriptors and processes may share.
#[derive(Debug)]
struct Description {
    source: Source,
    flags: OFlags,
    position: u64,
    /// Whether it holds a lock that `flock` has taken.
    is_flocked: bool,
}

/// The resources that the processes of a program share.
#[derive(Debug, Default)]
pub struct Resources {
    /// The open file descriptions, by the shim's ID.
    descriptions: BTreeMap<u64, Description>,
    nameless: BTreeMap<NamelessId, Nameless>,
    /// The System V shared memory segments, each with its *ticket*: the ID under which the shim
    /// stores the segment's file.
    segments: Vec<(u64, Source)>,
}

/// The resources of one process.
#[derive(Debug)]
pub struct ProcessResources {
    /// The working directory.
    directory: Source,
    /// The instruction that restores each descriptor, with the ID of its description.
    descriptors: Vec<(Restore, u64)>,
    /// The instruction that restores each mapping, with the mapped file.
    mappings: Vec<(Restore, Source)>,
    /// The instruction that takes each file lock again.
    locks: Vec<Restore>,
}

impl Resources {
    /// Returns the memory that the copies of the nameless files take.
    pub fn stored_bytes(&self) -> usize {
        self.nameless
            .values()
            .map(|it| it.contents.stored_bytes())
            .sum()
    }

    /// Records the System V segment that `file` backs.
    pub fn add_segment(&mut self, ticket: u64, file: &File, files: &Snapshot) -> io::Result<()> {
        let source = self.source_of(&link_to(file), files)?;
        self.segments.extend(source.map(|source| (ticket, source)));
        Ok(())
    }

    /// Records the resources that the frozen `processes` share, and returns the private resources
    /// of each process.
    pub fn inspect(
        &mut self,
        processes: &[FrozenProcess],
        files: &Snapshot,
    ) -> io::Result<Vec<ProcessResources>> {
        // Inspect the descriptors of all processes before any mappings. A descriptor gives access
        // to a whole file, while a mapping may cover only a part.
        let all = processes
            .iter()
            .map(|it| self.inspect_descriptors(it, files));
        let mut all = all.collect::<io::Result<Vec<_>>>()?;
        for (process, resources) in processes.iter().zip(&mut all) {
            resources.mappings = self.inspect_mappings(process.native_thread, files)?;
        }
        Ok(all)
    }

    /// Records the open file descriptions of `process`. Returns its own resources, still without
    /// mappings. Fails if it writes to or locks a file outside the snapshot.
    fn inspect_descriptors(
        &mut self,
        process: &FrozenProcess,
        files: &Snapshot,
    ) -> io::Result<ProcessResources> {
        let id = process.native_thread;
        let directory = PathBuf::from(format!("/proc/{id}/cwd"));
        let source = self.source_of(&directory, files)?;
        let mut resources = ProcessResources {
            directory: source.unwrap_or(Source::Path(directory)),
            descriptors: Vec::new(),
            mappings: Vec::new(),
            locks: Vec::new(),
        };
        for &(fd, description) in &process.descriptors {
            let link = PathBuf::from(format!("/proc/{id}/fd/{fd}"));
            let info = procfs::descriptor(id, fd)?;
            let writes = info.flags.intersects(OFlags::WRONLY | OFlags::RDWR);
            let source = match self.source_of(&link, files)? {
                Some(source) => source,
                None if (writes && fs::metadata(&link)?.is_file()) || !info.locks.is_empty() => {
                    return Err(outside(&link.read_link()?));
                }
                None => Source::Path(link),
            };
            self.descriptions.entry(description).or_insert(Description {
                source,
                flags: info.flags,
                position: info.position,
                is_flocked: info.locks.iter().any(is_flock),
            });
            let close_on_exec = info.flags.contains(OFlags::CLOEXEC);
            let restore = Restore::Descriptor { fd, close_on_exec };
            resources.descriptors.push((restore, description));
            resources.locks.extend(info.locks);
        }
        Ok(resources)
    }

    /// Returns the mappings that a branch must replace, in the process of the native thread `id`.
    /// Fails if the process has a writable shared mapping of a file outside the snapshot.
    fn inspect_mappings(
        &mut self,
        id: i32,
        files: &Snapshot,
    ) -> io::Result<Vec<(Restore, Source)>> {
        let mut mappings = Vec::new();
        for mapping in procfs::mappings(id)? {
            let is_covered = files.covers(&mapping.path);
            let source = match files.path_of(mapping.inode).filter(|_| is_covered) {
                // A private mapping shows later writes to its file until the process changes the
                // mapped pages. An unchanged private mapping is therefore replaced too.
                Some(path) if mapping.is_shared || !mapping.has_own_pages => {
                    self.mapped_source(path)?
                }
                _ if !mapping.is_shared => continue,
                _ if mapping.is_deleted() => {
                    let nameless_id = (is_covered, mapping.inode);
                    let file = self.nameless.entry(nameless_id).or_default();
                    let part = (mapping.offset, mapping.range.end - mapping.range.start);
                    if file.metadata.is_none() && !file.copied.contains(&part) {
                        let memory = File::open(format!("/proc/{id}/mem"))?;
                        file.contents
                            .add(&memory, mapping.range.clone(), mapping.offset)?;
                        file.copied.push(part);
                    }
                    Source::Nameless(nameless_id)
                }
                _ if mapping.is_writable() => return Err(outside(&mapping.path)),
                _ => continue,
            };
            mappings.push((mapping.instruction(), source));
        }
        Ok(mappings)
    }

    /// Returns how a branch maps the snapshot's file at `path`. A mapping keeps its open file
    /// description alive, and so keeps an `flock` on it after the last descriptor is closed. The
    /// branch therefore maps the description that holds the file's lock, if there is one.
    fn mapped_source(&self, path: &Path) -> io::Result<Source> {
        let is_of_file = |it: &Description| matches!(&it.source, Source::Path(own) if own == path);
        let mut descriptions = self.descriptions.iter().filter(|(_, it)| is_of_file(it));
        if let Some((id, description)) = descriptions.find(|(_, it)| it.is_flocked) {
            return Ok(match description.flags.contains(OFlags::WRONLY) {
                true => Source::Path(path.to_owned()),
                false => Source::Description(*id),
            });
        }
        match File::open(path)?.try_lock() {
            Err(fs::TryLockError::WouldBlock) => Err(unsupported(format!(
                "a process maps {}, which is locked through a closed descriptor or by another host",
                path.display()
            ))),
            _ => Ok(Source::Path(path.to_owned())),
        }
    }

    /// Returns where a branch finds its own copy of the file behind a `link` in `/proc`. Returns
    /// `None` for a file of the real machine.
    fn source_of(&mut self, link: &Path, files: &Snapshot) -> io::Result<Option<Source>> {
        let (metadata, is_covered) = (fs::metadata(link)?, files.covers(&link.read_link()?));
        if let Some(path) = files.path_of(metadata.ino()).filter(|_| is_covered) {
            return Ok(Some(Source::Path(path.to_owned())));
        }
        if metadata.nlink() > 0 || !metadata.is_file() {
            return Ok(None);
        }
        let id = (is_covered, metadata.ino());
        if let Entry::Vacant(entry) = self.nameless.entry(id) {
            let file = File::open(link)?;
            entry.insert(Nameless {
                contents: Contents::read(&file)?,
                copied: Vec::new(),
                metadata: Some(metadata),
                seals: rustix::fs::fcntl_get_seals(&file).ok(),
            });
        }
        Ok(Some(Source::Nameless(id)))
    }

    /// Creates the files of one branch. For each open, deleted file on the snapshot's file system,
    /// records the inodes of the original and its copy in `copies`.
    pub fn reopen(&self, copies: &mut Copies) -> io::Result<BranchFiles<'_>> {
        let mut files = BranchFiles {
            segments: &self.segments,
            nameless: BTreeMap::new(),
            descriptions: BTreeMap::new(),
            moves: copies.moves.clone(),
        };
        for (&(is_covered, inode), original) in &self.nameless {
            let copy = original.copy(is_covered.then_some(&copies.root))?;
            if let Some(metadata) = &original.metadata {
                let moved = (key(metadata), key(&copy.metadata()?));
                files.moves.push(moved);
                copies.moves.extend(is_covered.then_some(moved));
            }
            files.nameless.insert((is_covered, inode), copy);
        }
        for (id, description) in &self.descriptions {
            let file = files.open(&description.source, description.flags)?;
            if description.position > 0 {
                rustix::fs::seek(&file, SeekFrom::Start(description.position))?;
            }
            files.descriptions.insert(*id, file);
        }
        Ok(files)
    }
}

impl Nameless {
    /// Creates a nameless copy on the file system of `directory`, so that the program can later
    /// link the copy there. If `directory` is `None`, creates the copy in memory.
    fn copy(&self, directory: Option<&PathBuf>) -> io::Result<File> {
        let flags = OFlags::TMPFILE | OFlags::RDWR | OFlags::CLOEXEC;
        let copy = match directory.map(|path| rustix::fs::open(path, flags, Mode::RWXU)) {
            Some(Ok(file)) => {
                let file = File::from(file);
                self.contents.write_to(&file)?;
                file
            }
            // Some file systems lack `O_TMPFILE`.
            Some(Err(_)) | None => self.contents.to_memory_file()?,
        };
        if let Some(metadata) = &self.metadata {
            copy.set_permissions(metadata.permissions())?;
            rustix::fs::futimens(&copy, &timestamps(metadata))?;
        }
        if let Some(seals) = self.seals.filter(|_| directory.is_none()) {
            rustix::fs::fcntl_add_seals(&copy, seals)?;
        }
        Ok(copy)
    }
}

/// The files of a branch, while its processes are being restored.
pub struct BranchFiles<'a> {
    /// The System V segments, each with its ticket.
    segments: &'a [(u64, Source)],
    /// The branch's copy of each file without a name.
    nameless: BTreeMap<NamelessId, File>,
    /// The reopened file descriptions, by the shim's ID.
    descriptions: BTreeMap<u64, OwnedFd>,
    /// The device and inode numbers of each original and of its copy.
    moves: Vec<(InodeKey, InodeKey)>,
}

impl BranchFiles<'_> {
    /// Opens the branch's version of a file. A [`Source::Description`] is duplicated instead, and
    /// keeps its own flags.
    fn open(&self, source: &Source, flags: OFlags) -> io::Result<OwnedFd> {
        let path = match source {
            Source::Path(path) => path,
            Source::Nameless(id) => &link_to(&self.nameless[id]),
            Source::Description(id) => return self.descriptions[id].try_clone(),
        };
        // A link in `/proc` must be followed, and already leads to the file itself.
        let flags = match path.starts_with("/proc") {
            true => flags - OFlags::NOFOLLOW,
            false => flags,
        };
        let flags = (flags - OFlags::TMPFILE) | OFlags::CLOEXEC;
        rustix::fs::open(path, flags, Mode::empty()).map_err(|error| {
            let error = io::Error::from(error);
            let message = format!("cannot open {}: {error}", path.display());
            io::Error::new(error.kind(), message)
        })
    }

    /// Restores the System V segments, and tells the shim which copy replaces each original file.
    /// All processes share this state, so call this method for only one process.
    pub fn restore_shared(&self, link: &Channel<'_>) -> io::Result<()> {
        for (ticket, source) in self.segments {
            link.send(&Restore::Segment {})?;
            link.send_file(*ticket, &self.open(source, OFlags::RDWR)?)?;
        }
        let moves = self.moves.clone();
        link.send(&Restore::Inodes { moves })
    }

    /// Restores the resources of the process that is listening on `link`.
    pub fn restore_process(
        &self,
        process: &ProcessResources,
        link: &Channel<'_>,
    ) -> io::Result<()> {
        link.send(&Restore::Directory {})?;
        link.send_file(0, &self.open(&process.directory, OFlags::PATH)?)?;
        for (instruction, description) in &process.descriptors {
            link.send(instruction)?;
            link.send_file(0, &self.descriptions[description])?;
        }
        for (instruction, source) in &process.mappings {
            // Prefer write access, because the program may make a mapping writable later.
            let file = self.open(source, OFlags::RDWR);
            let file = file.or_else(|_| self.open(source, OFlags::RDONLY))?;
            link.send(instruction)?;
            link.send_file(0, &file)?;
        }
        process.locks.iter().try_for_each(|lock| link.send(lock))
    }
}

/// Whether `lock` is an instruction to call `flock`.
fn is_flock(lock: &Restore) -> bool {
    matches!(
        lock,
        Restore::Lock {
            call: LockCall::Flock {},
            ..
        }
    )
}

/// Returns the path through which this process can open `file` again.
fn link_to(file: &File) -> PathBuf {
    format!("/proc/self/fd/{}", file.as_raw_fd()).into()
}

/// Returns the error for a file of the real machine whose state branches would share.
fn outside(path: &Path) -> io::Error {
    let path = path.display();
    unsupported(format!(
        "a process writes to or locks {path}, outside the host's directories"
    ))
}
