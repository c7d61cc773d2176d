//! A model of one server's transaction log, built from its disk operations. It tracks each record's
//! position and durability.
//!
//! A history consists of a *base*, the zxid that a snapshot covers, and the later entries in append
//! order. A lookup first computes the position from the zxid's counter, which works if the log has
//! no gaps. Otherwise it uses binary search.

use zab::{FileName, Zxid};

/// A transaction in a log.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct Entry {
    /// The transaction's zxid.
    pub(super) zxid: Zxid,
    /// Hash of its record.
    pub(super) hash: u64,
    /// The offset of the record's end in its segment.
    pub(super) end: u64,
    /// The index of the record's segment.
    pub(super) segment: u32,
}

/// A log file.
#[derive(Clone, Hash, Debug)]
struct Segment {
    file: FileName,
    /// The number of bytes appended, durable or not.
    len: u64,
    /// The number of bytes known to be durable.
    synced: u64,
}

/// A server's log: a snapshot base and the entries after it.
#[derive(Clone, Default, Hash, Debug)]
pub(super) struct History {
    /// The last zxid that is stored only in a snapshot.
    base: Zxid,
    /// The number of times that a SNAP has replaced the database.
    generation: u32,
    entries: Vec<Entry>,
    /// The number of leading entries that are durable.
    durable: usize,
    /// The number of leading entries already compared with the committed sequence.
    verified: usize,
    segments: Vec<Segment>,
}

impl History {
    /// The number of times that a SNAP has replaced the database.
    pub(super) fn generation(&self) -> u32 {
        self.generation
    }

    pub(super) fn entries(&self) -> &[Entry] {
        &self.entries
    }

    /// The last transaction, durable or not.
    #[inline]
    pub(super) fn tail(&self) -> Zxid {
        self.entries.last().map_or(self.base, |e| e.zxid)
    }

    /// The last zxid of the durable prefix.
    #[inline]
    pub(super) fn durable_tail(&self) -> Zxid {
        self.before(self.durable)
    }

    /// The zxid of the entry before `index`, or the base if `index` is 0.
    #[inline]
    pub(super) fn before(&self, index: usize) -> Zxid {
        match index {
            0 => self.base,
            _ => self.entries[index - 1].zxid,
        }
    }

    /// The index of `zxid` among the entries, if present.
    #[inline]
    pub(super) fn position(&self, zxid: Zxid) -> Option<usize> {
        let last = self.entries.last()?;
        if last.zxid.epoch() == zxid.epoch() && last.zxid >= zxid {
            let back = (last.zxid.0 - zxid.0) as usize;
            if let Some(guess) = (self.entries.len() - 1).checked_sub(back)
                && self.entries[guess].zxid == zxid
            {
                return Some(guess);
            }
        }
        self.entries.binary_search_by_key(&zxid, |e| e.zxid).ok()
    }

    /// The last zxid that is stored only in a snapshot.
    #[inline]
    pub(super) fn base(&self) -> Zxid {
        self.base
    }

    /// Whether an entry has this zxid and record hash, durable or not.
    #[inline]
    pub(super) fn holds(&self, zxid: Zxid, hash: u64) -> bool {
        self.position(zxid)
            .is_some_and(|at| self.entries[at].hash == hash)
    }

    /// Whether a durable entry has this zxid and record hash.
    #[inline]
    pub(super) fn holds_durably(&self, zxid: Zxid, hash: u64) -> bool {
        self.position(zxid)
            .is_some_and(|at| at < self.durable && self.entries[at].hash == hash)
    }

    /// Marks the next unverified entry as verified and returns its index. Returns `None` if there
    /// is no such entry up to `until`.
    #[inline]
    pub(super) fn next_unverified(&mut self, until: Zxid) -> Option<usize> {
        let at = self.verified;
        if self.entries.get(at)?.zxid > until {
            return None;
        }
        self.verified += 1;
        Some(at)
    }

    /// Records an append of `bytes` bytes. Each item of `txns` is a zxid, a record hash and the
    /// record's end offset within the append.
    pub(super) fn append(
        &mut self,
        file: FileName,
        bytes: u64,
        txns: impl IntoIterator<Item = (Zxid, u64, u64)>,
    ) {
        let segment = self.find_or_add_segment(file);
        let start = self.segments[segment].len;
        self.segments[segment].len += bytes;
        self.entries
            .extend(txns.into_iter().map(|(zxid, hash, end)| Entry {
                zxid,
                hash,
                end: start + end,
                segment: segment as u32,
            }));
    }

    /// The length of a file in bytes, including unsynced appends.
    pub(super) fn len_of(&self, file: FileName) -> u64 {
        self.segments
            .iter()
            .rev()
            .find(|s| s.file == file)
            .map_or(0, |s| s.len)
    }

    /// The log files and how many bytes of each are known to be durable.
    pub(super) fn segments(&self) -> impl Iterator<Item = (FileName, u64)> {
        self.segments
            .iter()
            .filter(|s| s.len > 0)
            .map(|s| (s.file, s.synced))
    }

    /// Records that the first `len` bytes of a file are durable.
    pub(super) fn on_synced(&mut self, file: FileName, len: u64) {
        let Some(segment) = self.segments.iter_mut().rev().find(|s| s.file == file) else {
            return;
        };
        segment.synced = segment.synced.max(len.min(segment.len));
        while let Some(entry) = self.entries.get(self.durable)
            && entry.end <= self.segments[entry.segment as usize].synced
        {
            self.durable += 1;
        }
    }

    /// Records a durable truncation of a file to `len` bytes.
    pub(super) fn on_truncated(&mut self, file: FileName, len: u64) {
        let Some(at) = self.segments.iter().rposition(|s| s.file == file) else {
            return;
        };
        let segment = &mut self.segments[at];
        segment.len = segment.len.min(len);
        segment.synced = segment.synced.min(len);
        self.retain(|e| e.segment as usize != at || e.end <= len);
    }

    /// Records the durable deletion of a file.
    pub(super) fn on_deleted(&mut self, file: FileName) {
        let Some(at) = self.segments.iter().rposition(|s| s.file == file) else {
            return;
        };
        // If a purge deleted the oldest file, a snapshot covers its entries, so the base advances.
        // If a truncation deleted the newest file, the base stays. A wrong purge makes the base too
        // high, and the `disk-only-recovery` check then reports the missing transactions.
        let in_segment = |e: &Entry| e.segment as usize == at;
        let leading = self.entries.iter().take_while(|e| in_segment(e)).count();
        if leading > 0 && leading < self.entries.len() {
            self.base = self.entries[leading - 1].zxid;
        }
        self.segments[at].len = 0;
        self.segments[at].synced = 0;
        self.retain(|e| e.segment as usize != at);
    }

    /// Records that a snapshot from the leader replaced all older generations.
    pub(super) fn on_snapshot_installed(&mut self, generation: u32, zxid: Zxid) {
        *self = History {
            base: zxid,
            generation,
            ..History::default()
        };
    }

    /// Drops unsynced data after a crash. `reload` restores the unsynced data that reached the
    /// disk.
    pub(super) fn drop_unsynced(&mut self) {
        self.entries.truncate(self.durable);
        self.verified = self.verified.min(self.durable);
        for segment in &mut self.segments {
            segment.len = segment.synced;
        }
    }

    /// Replaces the history with what a restart reads. An unchanged prefix stays verified.
    pub(super) fn reload(&mut self, mut recovered: History) {
        let same = if recovered.base == self.base {
            let both = recovered.entries.iter().zip(&self.entries);
            both.take_while(|(a, b)| a.zxid == b.zxid && a.hash == b.hash)
                .count()
        } else {
            0
        };
        recovered.verified = self.verified.min(same);
        recovered.durable = recovered.entries.len();
        for segment in &mut recovered.segments {
            segment.synced = segment.len;
        }
        *self = recovered;
    }

    /// Starts a history from a snapshot on disk. Add its entries with [`append`](Self::append).
    pub(super) fn from_snapshot(base: Zxid, generation: u32) -> History {
        History {
            base,
            generation,
            ..History::default()
        }
    }

    fn find_or_add_segment(&mut self, file: FileName) -> usize {
        match self.segments.iter().rposition(|s| s.file == file) {
            Some(at) => at,
            None => {
                self.segments.push(Segment {
                    file,
                    len: 0,
                    synced: 0,
                });
                self.segments.len() - 1
            }
        }
    }

    /// Keeps the entries for which `keep` is true, and adjusts the durable and verified counts.
    fn retain(&mut self, keep: impl Fn(&Entry) -> bool) {
        let removed_before = |end: usize| self.entries[..end].iter().filter(|e| !keep(e)).count();
        let durable = self.durable - removed_before(self.durable);
        // Entries after a removed one have a new predecessor and must be verified again.
        let first_removed = self.entries.iter().position(|e| !keep(e));
        let verified = match first_removed {
            // A purge removes entries from the front, which does not affect the rest.
            Some(0) => self.verified - removed_before(self.verified),
            Some(at) => self.verified.min(at),
            None => self.verified,
        };
        self.entries.retain(keep);
        self.durable = durable;
        self.verified = verified;
    }
}
