//! A simulated file: its durable bytes, its unsynced appends, and the effect of a crash on them.

use std::ops::Range;
use zab::{FileName, Payload};
use zabsim_random::Stream;

/// The unit of atomic disk writes, in bytes.
pub(crate) const SECTOR: usize = 512;

/// The contents of a file on disk and in the page cache.
#[derive(Clone, Debug, Default)]
pub(super) struct File {
    /// Synced bytes. They survive any crash, and change only through truncation or an injected bit
    /// flip.
    durable: Vec<u8>,
    /// Whether the directory entry is durable. A file that was never synced can vanish in a crash.
    linked: bool,
    /// Appends since the last sync, in order, each with its disk-wide sequence number.
    unsynced: Vec<(u64, Payload)>,
    /// Whether an fsync has failed since the last successful one. The kernel then drops the dirty
    /// pages, so they can be lost even if only the process crashes.
    has_failed_sync: bool,
    /// Offsets in `durable` of the bytes that have a flipped bit.
    corrupt_offsets: Vec<usize>,
}

/// The effect of a crash on the unsynced bytes of one file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum CrashEffect {
    /// All unsynced bytes are lost.
    Lost,
    /// All unsynced bytes survive.
    Kept,
    /// The last append is torn at a sector boundary, and earlier appends survive.
    LastTorn,
    /// A random length survives, with a random subset of its sectors.
    Random,
}

/// The data that one file lost in a crash.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct FileLoss {
    /// The affected file.
    pub(crate) file: FileName,
    /// Number of unsynced bytes at the time of the crash.
    pub(crate) unsynced: usize,
    /// Number of unsynced bytes within the file's length after the crash.
    pub(crate) surviving_len: usize,
    /// Number of bytes within `surviving_len` that read as zeros, because the file's length reached
    /// the disk but their sectors did not.
    pub(crate) zeroed: usize,
    /// Whether the file is gone because its directory entry was not durable.
    pub(crate) vanished: bool,
}

impl FileLoss {
    /// Whether the file has zeroed sectors or ends in the middle of the unsynced data.
    pub(crate) fn is_torn(&self) -> bool {
        self.zeroed > 0 || (self.surviving_len > 0 && self.surviving_len < self.unsynced)
    }

    /// Returns the number of bytes lost.
    pub(crate) fn lost(&self) -> usize {
        self.unsynced - self.surviving_len + self.zeroed
    }
}

impl File {
    /// Creates a file whose contents and directory entry are durable.
    pub(super) fn durable_from(bytes: &[u8]) -> File {
        File {
            durable: bytes.to_vec(),
            linked: true,
            ..File::default()
        }
    }

    /// Whether the file's directory entry is durable.
    pub(super) fn is_linked(&self) -> bool {
        self.linked
    }

    pub(super) fn durable(&self) -> &[u8] {
        &self.durable
    }

    pub(super) fn unsynced_len(&self) -> usize {
        self.unsynced.iter().map(|(_, bytes)| bytes.len()).sum()
    }

    /// Returns the sequence number of the last unsynced append, if any.
    pub(super) fn last_unsynced_append(&self) -> Option<u64> {
        self.unsynced.last().map(|&(number, _)| number)
    }

    /// Returns the contents that a process reads, including unsynced bytes in the page cache.
    pub(super) fn content(&self) -> Vec<u8> {
        let mut content = Vec::with_capacity(self.durable.len() + self.unsynced_len());
        content.extend_from_slice(&self.durable);
        for (_, bytes) in &self.unsynced {
            content.extend_from_slice(bytes);
        }
        content
    }

    /// Appends to the page cache. `number` is the append's disk-wide sequence number.
    pub(super) fn append(&mut self, number: u64, bytes: Payload) {
        if !bytes.is_empty() {
            self.unsynced.push((number, bytes));
        }
    }

    /// Makes the file durable and returns whether that changed anything.
    pub(super) fn sync(&mut self) -> bool {
        let changed = !self.linked || !self.unsynced.is_empty();
        for (_, bytes) in self.unsynced.drain(..) {
            self.durable.extend_from_slice(&bytes);
        }
        self.linked = true;
        self.has_failed_sync = false;
        changed
    }

    /// Makes the directory entry durable.
    pub(super) fn link(&mut self) {
        self.linked = true;
    }

    /// Records a failed fsync, after which the unsynced pages are no longer marked dirty.
    pub(super) fn sync_failed(&mut self) {
        self.has_failed_sync = true;
    }

    /// Syncs the file and then shortens it to `len` bytes.
    pub(super) fn truncate(&mut self, len: usize) {
        self.sync();
        assert!(
            len <= self.durable.len(),
            "cannot truncate a file of {} bytes to {len}",
            self.durable.len()
        );
        self.durable.truncate(len);
        self.corrupt_offsets.retain(|&offset| offset < len);
    }

    /// Flips one bit of a durable byte.
    pub(super) fn flip_bit(&mut self, offset: usize, bit: u8) {
        self.durable[offset] ^= 1 << bit;
        self.corrupt_offsets.push(offset);
    }

    /// Whether the durable bytes contain a flipped bit.
    pub(super) fn is_corrupt(&self) -> bool {
        !self.corrupt_offsets.is_empty()
    }

    /// Applies a machine crash. Unsynced bytes that survive become durable, and durable bytes are
    /// unchanged.
    pub(super) fn crash(
        &mut self,
        name: FileName,
        effect: CrashEffect,
        stream: &mut Stream,
    ) -> FileLoss {
        let effect = match effect {
            CrashEffect::Kept | CrashEffect::LastTorn if self.has_failed_sync => {
                CrashEffect::Random
            }
            effect => effect,
        };
        let appends: Vec<usize> = self.unsynced.iter().map(|(_, b)| b.len()).collect();
        let start = self.durable.len();
        let mut tail = Vec::with_capacity(appends.iter().sum());
        for (_, bytes) in self.unsynced.drain(..) {
            tail.extend_from_slice(&bytes);
        }
        let unsynced = tail.len();
        let survival = sample_survival(effect, start, &appends, stream);
        tail.truncate(survival.surviving_len);
        let zeroed = survival.zeros.iter().map(Range::len).sum();
        for zeros in survival.zeros {
            tail[zeros].fill(0);
        }
        self.durable.extend_from_slice(&tail);
        self.has_failed_sync = false;

        // A new file that lost all its data usually vanishes, but can also remain as an empty file.
        let vanished = !self.linked
            && tail.is_empty()
            && match effect {
                CrashEffect::Lost => true,
                CrashEffect::Random => stream.per_mille(700),
                CrashEffect::Kept | CrashEffect::LastTorn => false,
            };
        self.linked = !vanished;
        FileLoss {
            file: name,
            unsynced,
            surviving_len: survival.surviving_len,
            zeroed,
            vanished,
        }
    }
}

/// The unsynced bytes that survive a crash. Offsets are relative to the first unsynced byte.
struct Survival {
    /// Number of unsynced bytes within the file's new length.
    surviving_len: usize,
    /// The ranges within that length that read as zeros.
    zeros: Vec<Range<usize>>,
}

impl Survival {
    /// The first `surviving_len` unsynced bytes survive intact, and the rest are lost.
    fn prefix(surviving_len: usize) -> Survival {
        Survival {
            surviving_len,
            zeros: Vec::new(),
        }
    }
}

/// Decides which bytes survive, given the lengths of the `appends` after `start` durable bytes.
fn sample_survival(
    effect: CrashEffect,
    start: usize,
    appends: &[usize],
    stream: &mut Stream,
) -> Survival {
    let total: usize = appends.iter().sum();
    if total == 0 {
        return Survival::prefix(0);
    }
    match effect {
        CrashEffect::Lost => Survival::prefix(0),
        CrashEffect::Kept => Survival::prefix(total),
        CrashEffect::LastTorn => {
            let last = appends[appends.len() - 1];
            tear_append(start, total - last, last, stream)
        }
        // Picks one of five equally likely results: nothing survives, everything survives, a prefix
        // of whole appends survives, one append is torn, or arbitrary sectors are lost.
        CrashEffect::Random => match stream.below(5) {
            0 => Survival::prefix(0),
            1 => Survival::prefix(total),
            2 => {
                let kept = stream.below(appends.len() as u64 + 1) as usize;
                Survival::prefix(appends[..kept].iter().sum())
            }
            3 => {
                let whole = stream.below(appends.len() as u64) as usize;
                let before = appends[..whole].iter().sum();
                tear_append(start, before, appends[whole], stream)
            }
            _ => random_sectors(start, total, stream),
        },
    }
}

/// Keeps the first `before` unsynced bytes and tears the next append, of `len` bytes, at a sector
/// boundary. If that append is within one sector, the file's new length reaches the disk but the
/// data does not. `start` is the number of durable bytes.
fn tear_append(start: usize, before: usize, len: usize, stream: &mut Stream) -> Survival {
    let begin = start + before;
    let first_boundary = begin / SECTOR + 1;
    let last_boundary = (begin + len - 1) / SECTOR;
    if first_boundary > last_boundary {
        return Survival {
            surviving_len: before + len,
            zeros: std::iter::once(before..before + len).collect(),
        };
    }
    let boundary = stream.range((first_boundary as u64, last_boundary as u64)) as usize;
    Survival::prefix(boundary * SECTOR - start)
}

/// Keeps a random length of the `total` unsynced bytes that follow `start` durable bytes, and a
/// random subset of the sectors within that length. The two are independent because file systems
/// write metadata separately from data. A lost sector retains its durable bytes, so only its
/// unsynced part reads as zeros.
fn random_sectors(start: usize, total: usize, stream: &mut Stream) -> Survival {
    let surviving_len = 1 + stream.below(total as u64) as usize;
    let end = start + surviving_len;
    let zeros = (start / SECTOR..=(end - 1) / SECTOR)
        .filter(|_| stream.per_mille(500))
        .map(|sector| (sector * SECTOR).max(start)..((sector + 1) * SECTOR).min(end))
        .map(|lost| lost.start - start..lost.end - start)
        .collect();
    Survival {
        surviving_len,
        zeros,
    }
}
