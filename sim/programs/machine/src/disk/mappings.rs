//! Finds the stores that processes make through shared mappings, which no system call reports.
//!
//! A copy of each mapped file shows its contents when they were last collected, and a difference
//! from the real file is a store. This needs the real files as of the simulator's time, so a host
//! that has mapped a file does not run ahead.

use super::cache::page_of;
use super::copy_of;
use super::files::{Files, path_of};
use rustix::fs::{SeekFrom, seek};
use std::collections::BTreeMap;
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::Arc;
use zabsim_collections::Lookup;
use zabsim_programs::files::{ALL_FILES, PAGE_BYTES, WHOLE_FILE};
use zabsim_types::Time;

const PAGE: usize = PAGE_BYTES as usize;
/// The number of bytes that one read compares.
const CHUNK_BYTES: u64 = 64 * PAGE_BYTES;

/// A change within one page of a mapped file.
pub(super) struct Store {
    pub(super) file: u64,
    /// The offsets of the first changed byte, and of the byte after the last.
    pub(super) range: (u64, u64),
    /// The previous contents of the range.
    pub(super) old: Vec<u8>,
}

/// The copy of a mapped file.
#[derive(Clone)]
struct Snapshot {
    file: u64,
    /// The path at which the file was last found, or `None` if it no longer has a name.
    path: Option<PathBuf>,
    /// The pages by offset. A missing page is all zeros.
    pages: BTreeMap<u64, Arc<[u8; PAGE]>>,
}

/// The files that the host's current processes have mapped for writing.
#[derive(Clone, Default)]
pub(super) struct Mappings {
    /// In the order of mapping, which unlike that of inode numbers is the same in every run.
    snapshots: Vec<Snapshot>,
    /// The time before which all stores have been collected.
    collected_at: Time,
}

impl Snapshot {
    /// Updates the pages in `range` from the real file, and returns their changes. A file that
    /// cannot be read has none, so its stores survive every crash.
    fn update(&mut self, files: &Files, range: (u64, u64)) -> Vec<Store> {
        let mut stores = Vec::new();
        let Some(real) = files.open_inode(self.file, &mut self.path) else {
            return stores;
        };
        let (mut at, mut chunk) = (page_of(range.0), Vec::new());
        while let Some((start, length)) = next_data(&real, at, range.1) {
            chunk.resize(length as usize, 0);
            let Ok(read @ 1..) = real.read_at(&mut chunk, start) else {
                break;
            };
            for (offset, new) in (start..).step_by(PAGE).zip(chunk[..read].chunks(PAGE)) {
                stores.extend(self.update_page(offset, new));
            }
            at = start + length;
        }
        stores
    }

    /// Sets the first bytes of the page at `offset` to `new`, and returns the change, if any.
    fn update_page(&mut self, offset: u64, new: &[u8]) -> Option<Store> {
        let page: &[u8; PAGE] = self.pages.get(&offset).map_or(&[0; PAGE], |page| page);
        let old = &page[..new.len()];
        if old == new {
            return None;
        }
        let differs = |index: &usize| old[*index] != new[*index];
        let start = (0..new.len()).find(differs)?;
        let end = (0..new.len()).rfind(differs)? + 1;
        let store = Store {
            file: self.file,
            range: (offset + start as u64, offset + end as u64),
            old: old[start..end].to_vec(),
        };
        let mut updated = *page;
        updated[..new.len()].copy_from_slice(new);
        self.pages.insert(offset, Arc::new(updated));
        Some(store)
    }
}

/// Returns the offset and length of the next whole pages at or after `at` that may have data and
/// start before `end`. Skipping holes matters, because a database may map gigabytes of them.
fn next_data(file: &File, at: u64, end: u64) -> Option<(u64, u64)> {
    let start = page_of(seek(file, SeekFrom::Data(at)).ok()?);
    let length = end.checked_sub(start).filter(|length| *length > 0)?;
    Some((start, length.min(CHUNK_BYTES).next_multiple_of(PAGE_BYTES)))
}

impl Mappings {
    pub(super) fn collected_at(&self) -> Time {
        self.collected_at
    }

    pub(super) fn set_collected_at(&mut self, now: Time) {
        self.collected_at = now;
    }

    fn snapshot(&mut self, file: u64) -> Option<&mut Snapshot> {
        self.snapshots.iter_mut().find(|it| it.file == file)
    }

    /// Starts to watch the file at `path`, which has had no store yet.
    pub(super) fn add(&mut self, files: &Files, now: Time, file: u64, path: &[u8]) {
        if self.snapshots.is_empty() {
            self.collected_at = now;
        }
        let mut snapshot = Snapshot {
            file,
            path: Some(path_of(path).into()),
            pages: BTreeMap::new(),
        };
        snapshot.update(files, WHOLE_FILE);
        self.remove(file);
        self.snapshots.push(snapshot);
    }

    pub(super) fn remove(&mut self, file: u64) {
        self.snapshots.retain(|it| it.file != file);
    }

    /// Returns the stores since the last collection to a range of `file`, or to [`ALL_FILES`].
    pub(super) fn collect(&mut self, files: &Files, file: u64, range: (u64, u64)) -> Vec<Store> {
        let snapshots = self.snapshots.iter_mut();
        let selected = snapshots.filter(|it| file == ALL_FILES || it.file == file);
        selected.flat_map(|it| it.update(files, range)).collect()
    }

    /// Handles a write to `range` of a file that had `size` bytes. Its pages may also have earlier
    /// stores, so returns the range of those pages with their contents before both. Returns `None`
    /// if the file is not mapped.
    pub(super) fn write(
        &mut self,
        files: &Files,
        file: u64,
        range: (u64, u64),
        size: u64,
    ) -> Option<((u64, u64), Vec<u8>)> {
        let snapshot = self.snapshot(file)?;
        let end = range.1.next_multiple_of(PAGE_BYTES).min(size.max(range.1));
        let (range, mut old) = ((page_of(range.0), end), Vec::new());
        for (offset, page) in snapshot.pages.range(range.0..range.1) {
            old.resize((offset - range.0) as usize, 0);
            old.extend_from_slice(&page[..]);
        }
        snapshot.update(files, range);
        Some((range, old))
    }

    /// Handles a truncation that has removed the bytes `old` from `range`, and returns the stores
    /// that preceded it.
    pub(super) fn truncate(
        &mut self,
        files: &Files,
        file: u64,
        (size, old_size): (u64, u64),
        old: &[u8],
    ) -> Vec<Store> {
        let Some(snapshot) = self.snapshot(file) else {
            return Vec::new();
        };
        // The real file no longer has the removed pages, so rebuild them.
        let (mut stores, mut removed) = (Vec::new(), vec![0; size as usize % PAGE]);
        let real = files.open_inode(file, &mut snapshot.path);
        if real.is_none_or(|real| real.read_exact_at(&mut removed, page_of(size)).is_err()) {
            let last = snapshot.pages.get(&page_of(size));
            removed.copy_from_slice(&last.map_or(&[0; PAGE], |it| it)[..size as usize % PAGE]);
        }
        removed.extend_from_slice(old);
        removed.resize((old_size - page_of(size)) as usize, 0);
        for (offset, page) in (page_of(size)..).step_by(PAGE).zip(removed.chunks(PAGE)) {
            stores.extend(snapshot.update_page(offset, page));
        }
        snapshot.pages.split_off(&size);
        if let Some(last) = snapshot.pages.get_mut(&page_of(size)) {
            Arc::make_mut(last)[size as usize % PAGE..].fill(0);
        }
        stores
    }

    /// Makes the copies refer to the files that restoring a checkpoint has created.
    pub(super) fn renumber_inodes(&mut self, copies: &Lookup<u64, u64>) {
        for snapshot in &mut self.snapshots {
            snapshot.file = copy_of(snapshot.file, copies);
        }
    }
}
