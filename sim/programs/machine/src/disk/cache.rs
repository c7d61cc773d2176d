//! The dirty pages of one file. The real file has their latest contents. Each write to a page is
//! kept with the bytes that it replaced, so undoing the later writes gives any earlier *version* of
//! a sector.

use std::collections::BTreeMap;
use zabsim_programs::files::{PAGE_BYTES, Ranges};
use zabsim_types::Time;

/// When a write occurred.
#[derive(Clone, Copy)]
pub(super) struct Write {
    pub(super) sequence: u64,
    pub(super) at: Time,
    /// The time by which background writeback has made the write durable.
    pub(super) due: Time,
}

/// The part of a write that is in one page.
#[derive(Clone)]
pub(super) struct Version {
    pub(super) write: Write,
    /// The offsets in the file of the first byte, and of the byte after the last.
    pub(super) range: (u64, u64),
    /// The replaced bytes. Trailing zeros may be omitted.
    pub(super) old: Vec<u8>,
}

/// A page that differs from the disk.
#[derive(Clone, Default)]
pub(super) struct Page {
    /// The writes that are not durable, oldest first. There is at least one.
    pub(super) versions: Vec<Version>,
    /// The sequence number of the first write for which the page has no block, or `None` if it has
    /// one. Any earlier versions belong to a block that a truncation has freed. The journal records
    /// a new block only after its data is on the disk, so the first write of a page cannot tear.
    pub(super) new_from: Option<u64>,
    /// Whether writing the page has failed. Linux then marks the page clean, so it reaches the disk
    /// only if it is written again.
    pub(super) has_failed: bool,
}

impl Page {
    /// Whether the page's latest contents need a new block.
    pub(super) fn is_new(&self) -> bool {
        self.new_from.is_some()
    }
}

/// A write that has made the file longer. The new size is not durable.
#[derive(Clone, Copy)]
pub(super) struct Append {
    pub(super) sequence: u64,
    pub(super) from: u64,
    pub(super) to: u64,
}

/// The state of a file in the page cache.
#[derive(Clone, Default)]
pub(super) struct CachedFile {
    /// The dirty pages, by offset.
    pub(super) pages: BTreeMap<u64, Page>,
    /// The appends, oldest first.
    pub(super) appends: Vec<Append>,
    /// The offset below which appended pages may be missing although the size includes them.
    /// Writeback goes in order of offset, unless the program starts it for a later range.
    pub(super) unordered_below: u64,
    /// Whether writeback has started since the file's size last changed.
    pub(super) is_in_writeback: bool,
    /// The pages that have never been written.
    holes: Ranges,
}

/// Returns the offset of the page that contains `offset`.
pub(super) fn page_of(offset: u64) -> u64 {
    offset - offset % PAGE_BYTES
}

/// Returns the offsets at which the pages that overlap `range` can start.
fn page_starts((start, end): (u64, u64)) -> std::ops::Range<u64> {
    page_of(start)..end.max(page_of(start))
}

impl CachedFile {
    /// Whether there is nothing to remember about the file.
    pub(super) fn is_empty(&self) -> bool {
        let is_clean = self.pages.is_empty() && self.appends.is_empty();
        is_clean && self.holes.is_empty() && !self.is_in_writeback
    }

    /// Records that the file has grown from one size to another, without data.
    pub(super) fn add_hole(&mut self, from: u64, to: u64) {
        let [start, end] = [from, to].map(|size| size.next_multiple_of(PAGE_BYTES));
        self.holes.insert((start, end));
    }

    /// Records a write to `range`, when the file had `size` bytes. `old` is the previous contents
    /// of the range.
    pub(super) fn write(&mut self, write: Write, range: (u64, u64), size: u64, old: &[u8]) {
        if range.1 > size {
            self.add_hole(size, range.1);
            self.appends.push(Append {
                sequence: write.sequence,
                from: size,
                to: range.1,
            });
        }
        for start in page_starts(range).step_by(PAGE_BYTES as usize) {
            let part = (start.max(range.0), range.1.min(start + PAGE_BYTES));
            let index = |offset: u64| old.len().min((offset - range.0) as usize);
            let page = self.pages.entry(start).or_default();
            if self.holes.length_from(start) > 0 {
                page.new_from.get_or_insert(write.sequence);
            }
            page.has_failed = false;
            page.versions.push(Version {
                write,
                range: part,
                old: old[index(part.0)..index(part.1)].to_vec(),
            });
        }
        let end = range.1.next_multiple_of(PAGE_BYTES);
        self.holes.remove((page_of(range.0), end));
    }

    /// Records that the pages in `range` are sent to the disk now, and are durable by `due`.
    pub(super) fn start_writeback(&mut self, range: (u64, u64), due: Time) {
        self.is_in_writeback = true;
        for (_, page) in self.pages.range_mut(page_starts(range)) {
            self.unordered_below = self.unordered_below.max(page_of(range.0));
            if let Some(last) = page.versions.last_mut() {
                last.write.due = last.write.due.min(due);
            }
        }
    }

    /// Returns the sequence number before which a sync of `range` must commit the journal because
    /// of the dirty pages. Allocating blocks is a new change to metadata, and so is extending the
    /// file. Any write has also changed the modification time.
    pub(super) fn needs_commit(&self, range: (u64, u64), is_data_only: bool) -> u64 {
        let pages = self.pages.range(page_starts(range)).map(|(_, page)| page);
        let needed = pages.map(|page| match page.versions.last() {
            _ if page.is_new() => u64::MAX,
            Some(last) if !is_data_only => last.write.sequence + 1,
            _ => 0,
        });
        let appends = self.appends.iter().filter(|append| append.from < range.1);
        (needed
            .chain(appends.map(|append| append.sequence + 1))
            .max())
        .unwrap_or(0)
    }

    /// Makes each page in `range` durable, up to its last write that `is_covered`. The durable size
    /// grows to include those pages.
    pub(super) fn make_durable(&mut self, range: (u64, u64), is_covered: impl Fn(&Write) -> bool) {
        let (mut clean, mut last_page) = (Vec::new(), None);
        for (&start, page) in self.pages.range_mut(page_starts(range)) {
            let last = page.versions.iter().rposition(|it| is_covered(&it.write));
            let Some(last) = last.filter(|_| !page.has_failed) else {
                continue;
            };
            let sequence = page.versions[last].write.sequence;
            last_page = Some((start + PAGE_BYTES, sequence));
            page.versions.drain(..=last);
            page.new_from.take_if(|first| *first <= sequence);
            if page.versions.is_empty() {
                clean.push(start);
            }
        }
        for start in clean {
            self.pages.remove(&start);
        }
        if let Some((end, sequence)) = last_page {
            self.appends.retain_mut(|append| {
                if append.sequence <= sequence {
                    append.from = append.from.max(end);
                }
                append.from < append.to
            });
        }
        if self.appends.is_empty() {
            self.unordered_below = 0;
        }
    }

    /// Makes the appended data and the new pages durable, as of the change `before`. Overwritten
    /// pages stay dirty.
    pub(super) fn allocate_blocks(&mut self, before: u64) {
        let is_earlier = |write: &Write| write.sequence < before;
        let end = self.durable_size(before).unwrap_or(u64::MAX);
        let pages = self.pages.range(..page_of(end));
        let new = pages.filter_map(|(start, page)| page.is_new().then_some(*start));
        for start in Vec::from_iter(new) {
            self.make_durable((start, start + PAGE_BYTES), is_earlier);
        }
        self.make_durable((end, u64::MAX), is_earlier);
    }

    /// Marks the pages in `range` as failed, unless a write since `before` has dirtied them again.
    pub(super) fn fail(&mut self, range: (u64, u64), before: u64) {
        for (_, page) in self.pages.range_mut(page_starts(range)) {
            page.has_failed |= page.versions.iter().all(|it| it.write.sequence < before);
        }
    }

    /// Returns the size on the disk if an append before the change `before` is not durable.
    pub(super) fn durable_size(&self, before: u64) -> Option<u64> {
        let first = self.appends.first().filter(|it| it.sequence < before);
        first.map(|append| append.from)
    }

    /// Records that the change `sequence`, which set the file's size, is durable. A crash can no
    /// longer bring back an earlier size, or earlier data beyond `size`.
    pub(super) fn commit_size(&mut self, sequence: u64, size: u64) {
        self.appends.retain(|append| append.sequence > sequence);
        // Writeback that preceded the change does not reorder later appends.
        let is_later = |page: &Page| page.versions.iter().any(|it| it.write.sequence > sequence);
        if !self
            .pages
            .range(self.unordered_below..)
            .any(|(_, page)| is_later(page))
        {
            self.unordered_below = self.unordered_below.min(page_of(size));
        }
        for (start, mut page) in self.pages.split_off(&page_of(size)) {
            page.versions.retain_mut(|version| {
                if version.write.sequence < sequence {
                    version.range.1 = version.range.1.min(size);
                }
                version.range.0 < version.range.1
            });
            if !page.versions.is_empty() {
                self.pages.insert(start, page);
            }
        }
    }

    /// Iterates over the versions of all pages, in order of offset.
    pub(super) fn versions(&self) -> impl Iterator<Item = &Version> + Clone {
        self.pages.values().flat_map(|page| &page.versions)
    }

    /// Returns the end offset of the last dirty write before the change `before`, if there is one.
    pub(super) fn end_of_last_write(&self, before: u64) -> Option<u64> {
        let earlier = self.versions().filter(|it| it.write.sequence < before);
        let last = earlier.max_by_key(|it| it.write.sequence)?;
        Some(last.range.1)
    }
}
