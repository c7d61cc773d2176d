//! Chooses the changes that survive a power loss, and undoes the rest.
//!
//! On ext4 and XFS:
//!
//! - A prefix of the journal survives.
//! - Each sector of an existing block keeps any of its versions.
//! - A new block is written whole, and before the journal refers to it. Appended data therefore
//!   survives as a prefix, and only if the earlier changes to metadata do.
//! - ext4 logs the size of an append to an existing block without waiting for the data, so the rest
//!   of that block can be zeros.
//! - A truncation zeroes the rest of its last page, which can reach the disk before the new size.
//!
//! POSIX orders only changes to metadata that depend on each other, and no writes.

use super::cache::{Append, CachedFile, Page, page_of};
use super::files::{open_for_writing, path_of, restore_bytes, undo_contents};
use super::journal::{Entry, Journal};
use super::mappings::Mappings;
use super::{Disk, Sync};
use crate::writeback::EXT4_COMMIT_US;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::{fmt, io};
use zabsim_collections::{CompactSort, Lookup, LookupSet};
use zabsim_programs::files::{ALL_FILES, FileEvent, PAGE_BYTES, SECTOR_BYTES, WHOLE_FILE};
use zabsim_random::Stream;
use zabsim_types::Time;
use zabsim_types::machine::{FileSystem, Unsynced};

const SECTORS: usize = (PAGE_BYTES / SECTOR_BYTES) as usize;

/// The maximum number of files that the description of a power loss names.
const DAMAGE_LISTED_MAX: usize = 4;

/// The numbers of unsynced writes and changes to metadata that a crash lost, tore and kept.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Loss {
    /// The changes that were undone completely.
    pub lost: usize,
    /// The writes that survived in part.
    pub torn: usize,
    /// The changes that survived completely.
    pub kept: usize,
    /// The damage to each file, as in `emptied /data/log`.
    pub damage: BTreeSet<String>,
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all = self.lost + self.torn + self.kept;
        if all == 0 {
            return write!(f, "nothing was unsynced");
        }
        let Loss { lost, torn, .. } = self;
        write!(f, "of {all} unsynced changes, {lost} lost and {torn} torn")?;
        for damage in self.damage.iter().take(DAMAGE_LISTED_MAX) {
            write!(f, "; {damage}")?;
        }
        match self.damage.len().saturating_sub(DAMAGE_LISTED_MAX) {
            0 => Ok(()),
            more => write!(f, "; and {more} more"),
        }
    }
}

/// The part of a file's dirty data that had reached the disk.
#[derive(Clone, Copy)]
enum Written {
    /// The writes before the one with this sequence number, and its part below this offset.
    Prefix(u64, u64),
    /// A random version of each page.
    Pages,
    /// A random version of each sector.
    Sectors,
}

const NOTHING: Written = Written::Prefix(0, 0);
const EVERYTHING: Written = Written::Prefix(u64::MAX, 0);

/// The progress of the journal and the syncs when the power failed.
struct Progress {
    now: Time,
    /// The sequence number before which a commit has covered all changes.
    committed: u64,
    /// The syncs in progress, by thread.
    syncs: Lookup<i32, Sync>,
}

/// Chooses the effect of a power loss on one file.
struct PowerLoss<'a> {
    file_system: FileSystem,
    stream: &'a mut Stream,
    /// The sequence number of the journal's first lost entry, or `u64::MAX` if there is no such
    /// entry or the file system has no journal.
    first_lost: u64,
    /// The sequence number and time before which a commit has covered all changes, or `None` if
    /// the size of an append cannot survive without its data.
    committed: Option<(u64, Time)>,
    /// Whether the page in which a lost truncation ends has reached the disk.
    has_truncated_page: bool,
}

/// A step that takes a file back to its state on the disk.
enum Undo<'a> {
    /// Restores the earlier contents of a range.
    Bytes((u64, u64), &'a [u8]),
    Resize(&'a FileEvent),
}

impl Disk {
    /// Handles the end of the host's processes at `now`. Unless `unsynced` is `Kept`, the machine
    /// also loses power, which undoes some unsynced changes and removes all temporary files.
    pub fn crash(&mut self, now: Time, unsynced: Unsynced) -> io::Result<Loss> {
        self.collect_stores(ALL_FILES, WHOLE_FILE);
        self.mappings = Mappings::default();
        let syncs = std::mem::take(&mut self.syncs);
        self.write_back(now);
        let mut writes = Lookup::new();
        for (inode, file) in self.cache.in_any_order() {
            let sequences = file.versions().map(|version| version.write.sequence);
            writes.insert(*inode, sequences.collect::<BTreeSet<_>>().len());
        }
        if unsynced == Unsynced::Kept {
            let writes: usize = writes.in_any_order().map(|(_, count)| count).sum();
            let kept = writes + self.journal.entries().len();
            return Ok(Loss {
                kept,
                ..Loss::default()
            });
        }
        let before = self.files.index()?;
        let mut entries: Vec<Entry> = self.journal.entries().iter().cloned().collect();
        entries.retain(|entry| match entry.change {
            FileEvent::Resized { file, .. } => before.contains_key(&file),
            _ => self.files.has_paths_of(&entry.change),
        });
        let (kept, lost) = self.split_journal(entries, unsynced);
        let changes = |entries: &[Entry]| entries.chunk_by(|a, b| a.sequence == b.sequence).count();
        let mut loss = Loss {
            lost: changes(&lost),
            torn: 0,
            kept: changes(&kept),
            damage: BTreeSet::new(),
        };
        let progress = Progress {
            now,
            committed: (kept.last().map_or(0, |it| it.sequence)).max(self.journal.committed()),
            syncs,
        };
        self.journal = Journal::default();
        kept.into_iter().for_each(|it| self.apply_committed(it));
        let mut unnamed = LookupSet::new();
        for entry in lost.iter().rev() {
            self.files.undo_name_or_mode(&entry.change)?;
            let (damage, path) = match &entry.change {
                FileEvent::Linked { file, path, .. } => {
                    unnamed.insert(*file);
                    ("removed", path)
                }
                FileEvent::Renamed { to, .. } => ("undid the rename to", to),
                FileEvent::Unlinked { path, .. } => ("restored", path),
                _ => continue,
            };
            let name = self.files.name_of(path_of(path));
            loss.damage.insert(format!("{damage} {name}"));
        }
        let mut named = self.files.index()?;
        named.retain(|_, path| self.files.contains(path));
        let undone = self.undo_contents(&progress, unsynced, &lost, &named)?;
        (loss.lost, loss.torn) = (loss.lost + undone.lost, undone.torn);
        for (inode, count) in writes.in_any_order() {
            if named.contains_key(inode) {
                loss.kept += count;
            } else if unnamed.contains(inode) {
                loss.lost += count;
            }
        }
        loss.kept -= undone.lost + undone.torn;
        loss.damage.extend(undone.damage);
        self.cache.clear();
        self.files.remove_temporary_files()?;
        Ok(loss)
    }

    /// Splits the journal's entries into those that survive and those that are lost.
    fn split_journal(
        &mut self,
        entries: Vec<Entry>,
        unsynced: Unsynced,
    ) -> (Vec<Entry>, Vec<Entry>) {
        let stream = &mut self.stream.0;
        let first_lost = match unsynced {
            Unsynced::Lost => 0,
            Unsynced::Drawn if !entries.is_empty() => match stream.below(4) {
                0 => 0,
                1 => u64::MAX,
                _ if self.file_system == FileSystem::Posix => {
                    return split_unordered(entries, stream);
                }
                _ => stream.pick(&entries).sequence,
            },
            _ => u64::MAX,
        };
        (entries.into_iter()).partition(|entry| entry.sequence < first_lost)
    }

    /// Undoes the lost writes and changes of size in the `named` files, and counts the lost and
    /// torn writes.
    fn undo_contents(
        &mut self,
        progress: &Progress,
        unsynced: Unsynced,
        lost: &[Entry],
        named: &Lookup<u64, PathBuf>,
    ) -> io::Result<Loss> {
        let mut resizes: Lookup<u64, Vec<&Entry>> = Lookup::new();
        for entry in lost {
            if let FileEvent::Resized { file, .. } = entry.change {
                self.cache.entry(file).or_default();
                resizes.entry(file).or_default().push(entry);
            }
        }
        let files = self.cache.in_any_order().filter_map(|(inode, file)| {
            let resizes = resizes.get(inode).map_or(&[][..], Vec::as_slice);
            let writes = file.versions().map(|version| version.write.sequence);
            let last = writes.chain(resizes.iter().map(|it| it.sequence)).max()?;
            Some((last, *inode, named.get(inode)?, file, resizes))
        });
        // Inode numbers differ between runs, so they must not decide the order of the choices.
        let mut files: Vec<_> = files.collect();
        files.compact_sort_by_key(|(last, ..)| *last);
        let torn = tear_last_write(files.iter().map(|(.., file, _)| *file));
        let is_ordered = self.file_system != FileSystem::Posix;
        let stream = &mut self.stream.0;
        let periodic_commit = Time(progress.now.0.saturating_sub(stream.below(EXT4_COMMIT_US)));
        let mut loss = Loss::default();
        for (_, inode, path, file, resizes) in files {
            // A sync in progress may have committed the journal. It writes its own file first.
            let others =
                (progress.syncs.in_any_order()).filter(|(_, sync)| sync.scope.file != inode);
            let committed =
                others.fold(progress.committed, |all, (_, it)| all.max(it.scope.before));
            let is_random = unsynced == Unsynced::Drawn;
            let is_writing = !progress.syncs.is_empty() || file.is_in_writeback;
            let mut power_loss = PowerLoss {
                file_system: self.file_system,
                first_lost: (lost.first().filter(|_| is_ordered))
                    .map_or(u64::MAX, |it| it.sequence),
                committed: (is_random && self.file_system == FileSystem::Ext4)
                    .then_some((committed, periodic_commit)),
                has_truncated_page: is_random && is_ordered && is_writing && stream.below(2) == 0,
                stream,
            };
            let written = match unsynced {
                Unsynced::Lost => NOTHING,
                Unsynced::Torn | Unsynced::Kept => torn,
                Unsynced::Drawn => power_loss.sample_written(file),
            };
            let undone = loss.lost + loss.torn;
            power_loss.undo_file(path, file, resizes, written, &mut loss)?;
            if loss.lost + loss.torn > undone || !resizes.is_empty() {
                let is_empty = path.metadata().is_ok_and(|it| it.len() == 0);
                let damage = if is_empty { "emptied" } else { "damaged" };
                let name = self.files.name_of(path);
                loss.damage.insert(format!("{damage} {name}"));
            }
        }
        Ok(loss)
    }
}

/// Loses random entries, and every later entry that involves a file or path of a lost one.
fn split_unordered(entries: Vec<Entry>, stream: &mut Stream) -> (Vec<Entry>, Vec<Entry>) {
    let (mut kept, mut lost) = (Vec::<Entry>::new(), Vec::new());
    let (mut lost_inodes, mut lost_paths) = (LookupSet::new(), BTreeSet::<PathBuf>::new());
    for entry in entries {
        let is_related = |path: &Path| {
            let next = lost_paths.range(path.to_path_buf()..).next();
            next.is_some_and(|it| it.starts_with(path))
                || path.ancestors().any(|it| lost_paths.contains(it))
        };
        let is_dependent = entry.names().any(is_related)
            || (entry.changed_inode()).is_some_and(|file| lost_inodes.contains(&file));
        let continues_kept = kept.last().is_some_and(|it| it.sequence == entry.sequence);
        if continues_kept || !is_dependent && stream.below(2) == 0 {
            kept.push(entry);
            continue;
        }
        if let Some(file) = entry.changed_inode() {
            lost_inodes.insert(file);
        }
        lost_paths.extend(entry.names().map(PathBuf::from));
        lost.push(entry);
    }
    (kept, lost)
}

/// Returns the outcome in which everything is written but the second half of the last write.
fn tear_last_write<'a>(files: impl Iterator<Item = &'a CachedFile> + Clone) -> Written {
    let versions = files.flat_map(CachedFile::versions);
    let Some(last) = versions.clone().map(|it| it.write.sequence).max() else {
        return EVERYTHING;
    };
    let parts = versions.filter(|it| it.write.sequence == last);
    let (start, end) = parts.fold((u64::MAX, 0), |all, it| (all.0.min(it.range.0), it.range.1));
    let middle = start + (end - start).div_ceil(2);
    Written::Prefix(last, middle.next_multiple_of(SECTOR_BYTES))
}

impl PowerLoss<'_> {
    fn is_ordered(&self) -> bool {
        self.file_system != FileSystem::Posix
    }

    /// Samples how far a file's writeback had come. With many writes, independent choices alone
    /// would almost never give the simple outcomes, which are the common ones.
    fn sample_written(&mut self, file: &CachedFile) -> Written {
        let versions: Vec<_> = file.versions().collect();
        match self.stream.below(8) {
            _ if versions.is_empty() => NOTHING,
            0 | 1 => NOTHING,
            2 => EVERYTHING,
            3 | 4 => {
                let version = self.stream.pick(&versions);
                let offset = self.stream.range(version.range);
                let offset = offset.next_multiple_of(SECTOR_BYTES);
                Written::Prefix(version.write.sequence, offset)
            }
            5 | 6 => Written::Pages,
            _ => Written::Sectors,
        }
    }

    /// Chooses the last of `appends` of which a part survives, and the size that it leaves.
    fn choose_append(
        &mut self,
        file: &CachedFile,
        appends: &[Append],
        written: Written,
    ) -> Option<(Append, u64)> {
        let (append, limit) = match written {
            Written::Prefix(sequence, offset) => {
                let survives = |it: &&Append| (it.sequence, it.from) < (sequence, offset);
                let append = *appends.iter().rfind(survives)?;
                let is_torn = append.sequence == sequence;
                (append, if is_torn { offset } else { append.to })
            }
            Written::Pages | Written::Sectors => {
                let append = *appends.get(self.stream.below(appends.len() as u64 + 1) as usize)?;
                let inside = self.stream.range((append.from + 1, append.to));
                (append, *self.stream.pick(&[inside, append.to]))
            }
        };
        if !self.is_ordered() {
            return Some((append, limit.next_multiple_of(SECTOR_BYTES).min(append.to)));
        }
        // The size grows with each page that is written, so it cannot end in a hole.
        let mut pages = file.pages.range(page_of(append.from)..append.to);
        let last = pages.find(|(start, page)| {
            **start + PAGE_BYTES >= limit && page.versions[0].write.sequence < self.first_lost
        });
        let end = last.map_or(append.to, |(start, _)| start + PAGE_BYTES);
        Some((append, end.min(append.to)))
    }

    /// Samples the size that ext4 has logged for appends to the file's last block, or returns
    /// `None` if it has logged none. `size` is the durable size.
    fn size_without_data(&mut self, file: &CachedFile, size: u64, before: u64) -> Option<u64> {
        let (sequence, at) = self.committed?;
        let page = file.pages.get(&page_of(size)).filter(|it| !it.is_new())?;
        let logged = page.versions.iter().filter(|it| {
            it.write.sequence < before && (it.write.sequence < sequence || it.write.at < at)
        });
        let end = logged.map(|it| it.range.1).max()?;
        (self.stream.below(2) == 0).then_some(end)
    }

    /// Chooses how many versions of each sector of the page at `start` had reached the disk.
    fn choose_versions(&mut self, start: u64, page: &Page, written: Written) -> [usize; SECTORS] {
        let is_atomic = self.is_ordered() && page.is_new();
        let mut sample = || self.stream.below(page.versions.len() as u64 + 1) as usize;
        match written {
            Written::Prefix(sequence, offset) => std::array::from_fn(|sector| {
                let at = start
                    + if is_atomic {
                        0
                    } else {
                        sector as u64 * SECTOR_BYTES
                    };
                (page.versions).partition_point(|it| (it.write.sequence, at) < (sequence, offset))
            }),
            Written::Sectors if !is_atomic => std::array::from_fn(|_| sample()),
            Written::Pages | Written::Sectors => [sample(); SECTORS],
        }
    }

    /// Takes the file at `path` back to its state on the disk, and adds its lost and torn writes to
    /// `loss`. `resizes` are its lost changes of size, oldest first.
    fn undo_file(
        &mut self,
        path: &Path,
        file: &CachedFile,
        resizes: &[&Entry],
        written: Written,
        loss: &mut Loss,
    ) -> io::Result<()> {
        // A write after a lost change of size, and beyond the smaller size, has no block.
        let (resized, resized_from) = match resizes.first().map(|it| (it.sequence, &it.change)) {
            Some((sequence, FileEvent::Resized { from, .. })) => (sequence, Some(*from)),
            _ => (u64::MAX, None),
        };
        let truncations = resizes.iter().filter_map(|entry| match entry.change {
            FileEvent::Resized { from, to, .. } if to < from => Some((to, entry.sequence)),
            _ => None,
        });
        // The last page of a truncation can reach the disk only if it has a block.
        let is_writable = |page: &Page| !page.is_new() && !page.has_failed;
        let has_truncated_page = self.has_truncated_page
            && (truncations.clone())
                .all(|(to, _)| file.pages.get(&page_of(to)).is_none_or(is_writable));
        let unit = if has_truncated_page { PAGE_BYTES } else { 1 };
        let smallest = truncations
            .clone()
            .min()
            .map_or(u64::MAX, |(to, _)| to.next_multiple_of(unit));
        let before = resized.min(self.first_lost);
        let appends = &file.appends[..file.appends.partition_point(|it| it.sequence < before)];
        let durable_size = file.durable_size(resized).or(resized_from);
        let appended = self.choose_append(file, appends, written);
        let logged = durable_size.and_then(|size| self.size_without_data(file, size, before));
        let size = durable_size.max(appended.map(|(_, size)| size)).max(logged);
        let end = size.unwrap_or(u64::MAX);

        let resizes = resizes.iter().rev();
        let mut undos: Vec<_> = resizes
            .map(|it| (it.sequence, Undo::Resize(&it.change)))
            .collect();
        // For each write, whether a part of it is lost and whether a part survives.
        let mut outcomes: BTreeMap<u64, (bool, bool)> = BTreeMap::new();
        for (&start, page) in &file.pages {
            let earlier = |than: u64| page.versions.partition_point(|it| it.write.sequence < than);
            let most = match page.new_from {
                _ if page.has_failed => 0,
                // The page may have got its block in time, so later writes need no commit.
                Some(first) if earlier(first) < earlier(before) => earlier(resized),
                Some(first) => earlier(before.max(first.min(resized))),
                None if start + PAGE_BYTES > smallest => earlier(resized),
                None => usize::MAX,
            };
            let appended_from = durable_size.map_or(0, page_of);
            let mut least = match appended {
                Some((append, size))
                    if self.is_ordered() && (appended_from..size).contains(&start) =>
                {
                    // The size follows the last page that is written.
                    match start + PAGE_BYTES >= size {
                        true => earlier(append.sequence + 1).max(1),
                        false if start < file.unordered_below => 0,
                        false => earlier(append.sequence + 1),
                    }
                }
                _ => 0,
            };
            for (to, sequence) in truncations.clone().filter(|_| has_truncated_page) {
                if (start + 1..start + PAGE_BYTES).contains(&to) {
                    least = least.max(earlier(sequence));
                }
            }
            let surviving = self.choose_versions(start, page, written);
            for (index, version) in page.versions.iter().enumerate() {
                let (is_lost, survives) = outcomes.entry(version.write.sequence).or_default();
                *is_lost |= version.range.1 > end;
                for (sector, count) in (start..).step_by(SECTOR_BYTES as usize).zip(surviving) {
                    let from = sector.max(version.range.0);
                    let to = (sector + SECTOR_BYTES).min(version.range.1).min(end);
                    if from >= to {
                        continue;
                    }
                    if index < count.max(least).min(most) {
                        *survives = true;
                        continue;
                    }
                    *is_lost = true;
                    let old = version.old.get((from - version.range.0) as usize..);
                    let old = old.unwrap_or_default();
                    match undos.last_mut() {
                        Some((sequence, Undo::Bytes(range, _)))
                            if (*sequence, range.1) == (version.write.sequence, from)
                                && from > start =>
                        {
                            range.1 = to;
                        }
                        _ => undos.push((version.write.sequence, Undo::Bytes((from, to), old))),
                    }
                }
            }
        }
        loss.lost += outcomes.values().filter(|it| **it == (true, false)).count();
        loss.torn += outcomes.values().filter(|it| **it == (true, true)).count();
        apply(path, undos, size, has_truncated_page)
    }
}

/// Applies `undos` to the file at `path`, newest first, and then sets its size, if one is given. If
/// `has_truncated_page` is set, undoing a truncation leaves the page in which it ends as it is.
fn apply(
    path: &Path,
    mut undos: Vec<(u64, Undo<'_>)>,
    size: Option<u64>,
    has_truncated_page: bool,
) -> io::Result<()> {
    let file = open_for_writing(path)?;
    undos.compact_sort_by_key(|(sequence, _)| Reverse(*sequence));
    for (_, undo) in undos {
        match undo {
            Undo::Bytes(range, old) => restore_bytes(&file, range, old)?,
            Undo::Resize(
                change @ &FileEvent::Resized {
                    from,
                    to,
                    is_last: true,
                    ..
                },
            ) if has_truncated_page && to < from => {
                let mut rest = vec![0; (from.min(to.next_multiple_of(PAGE_BYTES)) - to) as usize];
                // The part beyond the end of the file stays zero.
                let _length = file.read_at(&mut rest, to)?;
                undo_contents(&file, change)?;
                file.write_all_at(&rest, to)?;
            }
            Undo::Resize(change) => undo_contents(&file, change)?,
        }
    }
    match size {
        Some(size) if size != file.metadata()?.len() => file.set_len(size),
        _ => Ok(()),
    }
}
