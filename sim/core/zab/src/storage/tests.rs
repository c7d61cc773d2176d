//! The harness for the storage tests. It provides an in-memory disk with several models of how a
//! crash loses unsynced data.

mod crash;
mod recovery;
mod rules;

use super::*;
use crate::{PeerId, QuorumConfig};
use std::collections::BTreeMap;

/// A complete history, as encoded log records from the first one on. The snapshots in the crash
/// tests store a history, and recovery must return one.
pub(super) type History = Vec<Payload>;

pub(super) fn config() -> Config {
    Config {
        id: PeerId(1),
        quorum: QuorumConfig::majority([PeerId(1)]),
        tick_us: 500_000,
        init_limit: 10,
        sync_limit: 5,
        finalize_wait_us: 200_000,
        notify_us: (200_000, 60_000_000),
        commit_log_count: 500,
        disk_diff_bytes_max: 100_000,
        snap_count: 1000,
        counter_max: u32::MAX,
        snap_retain: 2,
        bugs: InjectedBugs::NONE,
    }
}

/// A model of which unsynced bytes a crash loses.
#[derive(Clone, Copy, Debug)]
pub(super) enum Loss {
    /// All unsynced bytes are lost.
    All,
    /// No bytes are lost.
    Nothing,
    /// Keeps everything before each file's last append, and this many bytes of that append.
    TornAt(usize),
    /// Keeps or zeroes each 16-byte sector at random, with this seed.
    Sectors(u64),
}

#[derive(Clone, Debug, Default)]
struct File {
    bytes: Vec<u8>,
    /// The number of durable bytes.
    durable: usize,
    /// The byte offset at which the last append began.
    last_append: usize,
}

/// A disk that performs operations immediately and in order.
#[derive(Clone, Debug, Default)]
pub(super) struct Disk {
    files: BTreeMap<FileName, File>,
    /// Makes the next read of this file return this many bytes too few.
    pub(super) misread: Option<(FileName, usize)>,
}

impl Disk {
    pub(super) fn formatted() -> Disk {
        Disk::with(format_files())
    }

    /// Returns a disk on which `files` are durable.
    pub(super) fn with(files: impl IntoIterator<Item = (FileName, Payload)>) -> Disk {
        let mut disk = Disk::default();
        for (file, bytes) in files {
            disk.put(file, &bytes);
        }
        disk
    }

    /// Creates or replaces a file with durable content.
    pub(super) fn put(&mut self, file: FileName, bytes: &[u8]) {
        let (bytes, durable) = (bytes.to_vec(), bytes.len());
        let last_append = durable;
        self.files.insert(
            file,
            File {
                bytes,
                durable,
                last_append,
            },
        );
    }

    /// Returns a file's content, so that a test can corrupt it.
    pub(super) fn bytes(&mut self, file: FileName) -> &mut Vec<u8> {
        &mut self
            .files
            .get_mut(&file)
            .unwrap_or_else(|| panic!("no {file}"))
            .bytes
    }

    pub(super) fn remove(&mut self, file: FileName) {
        self.files
            .remove(&file)
            .unwrap_or_else(|| panic!("no {file}"));
    }

    pub(super) fn names(&self) -> Vec<String> {
        self.files.keys().map(FileName::to_string).collect()
    }

    pub(super) fn newest_segment(&self) -> Option<FileName> {
        let segment = |file: &&FileName| matches!(file, FileName::Log { .. });
        self.files.keys().rfind(segment).copied()
    }

    /// Returns the content of every file, including bytes that are not synced.
    pub(super) fn contents(&self) -> BTreeMap<FileName, Payload> {
        let files = self.files.iter();
        files
            .map(|(file, content)| (*file, content.bytes.as_slice().into()))
            .collect()
    }

    /// Performs `op` and returns its ticket and any data read. Returns `None` for an append.
    fn perform(&mut self, op: DiskOp) -> Option<(Ticket, Option<DiskData>)> {
        let (ticket, data) = match op {
            DiskOp::Append { file, bytes } => {
                let content = self.files.entry(file).or_default();
                content.last_append = content.bytes.len();
                content.bytes.extend_from_slice(&bytes);
                return None;
            }
            DiskOp::Sync { file, ticket } => {
                let content = self.files.get_mut(&file).expect("the file to sync exists");
                content.durable = content.bytes.len();
                (ticket, None)
            }
            DiskOp::Replace {
                file,
                bytes,
                ticket,
            } => {
                self.put(file, &bytes);
                (ticket, None)
            }
            DiskOp::Rename { from, to, ticket } => {
                let content = self.files.remove(&from).expect("the file to rename exists");
                assert_eq!(
                    content.durable,
                    content.bytes.len(),
                    "{from} must be synced before it is renamed"
                );
                self.files.insert(to, content);
                (ticket, None)
            }
            DiskOp::Truncate { file, len, ticket } => {
                let content = self.files.get_mut(&file).expect("the file exists");
                assert!(len as usize <= content.bytes.len());
                content.bytes.truncate(len as usize);
                content.durable = content.bytes.len();
                (ticket, None)
            }
            DiskOp::Delete { file, ticket } => {
                self.files
                    .remove(&file)
                    .unwrap_or_else(|| panic!("no {file} to delete"));
                (ticket, None)
            }
            DiskOp::List { ticket } => {
                let files = self.files.keys().copied().collect();
                (ticket, Some(DiskData::Files(files)))
            }
            DiskOp::Read { file, ticket } => {
                let bytes = self.files.get(&file).map(|content| &content.bytes[..]);
                let short = self.misread.take_if(|(which, _)| *which == file);
                let cut = short.map_or(0, |(_, short)| short);
                let bytes = bytes.map(|bytes| bytes[..bytes.len().saturating_sub(cut)].into());
                (ticket, Some(DiskData::Bytes(bytes)))
            }
        };
        Some((ticket, data))
    }

    /// Returns the disk as a crash would leave it.
    pub(super) fn crashed(&self, loss: Loss) -> Disk {
        let mut disk = self.clone();
        for content in disk.files.values_mut() {
            match loss {
                Loss::All => content.bytes.truncate(content.durable),
                Loss::Nothing => {}
                Loss::TornAt(kept) => {
                    let len = (content.last_append + kept).max(content.durable);
                    content.bytes.truncate(len);
                }
                Loss::Sectors(seed) => lose_sectors(content, seed),
            }
            content.durable = content.bytes.len();
        }
        let keeps_empty_files = !matches!(loss, Loss::Sectors(seed) if seed & 1 == 1);
        disk.files
            .retain(|_, content| keeps_empty_files || !content.bytes.is_empty());
        disk.misread = None;
        disk
    }
}

/// Zeroes a random subset of the file's unsynced 16-byte sectors.
fn lose_sectors(content: &mut File, mut seed: u64) {
    let mut kept = content.durable;
    let mut at = content.durable;
    while at < content.bytes.len() {
        let end = (at / 16 * 16 + 16).min(content.bytes.len());
        // Advance a linear congruential generator. Its top bit decides whether the sector is lost.
        seed = seed
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        if seed >> 63 == 1 {
            content.bytes[at..end].fill(0);
        } else {
            kept = end;
        }
        at = end;
    }
    // The file's new length may or may not survive.
    if seed >> 62 & 1 == 1 {
        content.bytes.truncate(kept);
    }
}

/// A `Storage` with its disk and its queue of pending operations.
pub(super) struct Machine {
    pub(super) storage: Storage,
    pub(super) disk: Disk,
    pub(super) queue: VecDeque<DiskOp>,
    /// The coverage marks that the storage has reported.
    pub(super) marks: Vec<&'static str>,
}

impl Machine {
    /// Returns a machine with `disk` that has not run recovery yet.
    pub(super) fn on(disk: Disk) -> Machine {
        Machine {
            storage: Storage::new(&config()),
            disk,
            queue: VecDeque::new(),
            marks: Vec::new(),
        }
    }

    /// Returns a machine that has recovered from a formatted disk.
    pub(super) fn new() -> Machine {
        let mut machine = Machine::on(Disk::formatted());
        assert!(matches!(machine.recover()[..], [Event::Recovered { .. }]));
        machine
    }

    /// Calls the storage and queues the disk operations that it requests.
    pub(super) fn call(&mut self, call: impl FnOnce(&mut Storage, &mut Vec<Effect>)) {
        let mut out = Vec::new();
        call(&mut self.storage, &mut out);
        self.queue_effects(out);
    }

    fn queue_effects(&mut self, out: Vec<Effect>) {
        for effect in out {
            match effect {
                Effect::Disk(op) => self.queue.push_back(op),
                Effect::Note(Note::Mark(mark)) => self.marks.push(mark),
                other => panic!("unexpected effect {other:?}"),
            }
        }
    }

    /// Performs the next disk operation and reports its completion to the storage.
    pub(super) fn step(&mut self) -> Vec<Event> {
        let op = self.queue.pop_front().expect("an operation is queued");
        let mut out = Vec::new();
        let events = match self.disk.perform(op) {
            None => Vec::new(),
            Some((ticket, None)) => self.storage.on_disk_done(ticket, &mut out),
            Some((ticket, Some(data))) => self.storage.on_read_done(ticket, data, &mut out),
        };
        self.queue_effects(out);
        events
    }

    /// Performs disk operations until none is queued, and returns the resulting events.
    pub(super) fn drain(&mut self) -> Vec<Event> {
        let mut events = Vec::new();
        while !self.queue.is_empty() {
            events.extend(self.step());
        }
        events
    }

    pub(super) fn recover(&mut self) -> Vec<Event> {
        self.call(|storage, out| storage.recover(out));
        self.drain()
    }

    /// Appends `count` consecutive transactions of `epoch`.
    pub(super) fn append(&mut self, epoch: u32, count: u32) {
        for _ in 0..count {
            let prev = self.storage.last();
            let counter = if prev.epoch() == Epoch(epoch) {
                prev.counter() + 1
            } else {
                1
            };
            let zxid = Zxid::new(Epoch(epoch), counter);
            let payload = format!("{epoch}-{counter}");
            let txn = Arc::new(Txn::new(zxid, prev, payload.as_bytes()));
            self.call(|storage, out| storage.append(txn, out));
        }
    }

    pub(super) fn sync(&mut self) -> Vec<Event> {
        self.call(|storage, out| storage.sync(out));
        self.drain()
    }

    /// Writes both epoch files, so that recovery accepts transactions of `epoch`.
    pub(super) fn accept_epoch(&mut self, epoch: u32) {
        self.call(|storage, out| storage.set_accepted_epoch(Epoch(epoch), out));
        assert_eq!(self.drain(), [Event::AcceptedEpoch(Epoch(epoch))]);
        self.call(|storage, out| storage.set_current_epoch(Epoch(epoch), out));
        assert_eq!(self.drain(), [Event::CurrentEpoch(Epoch(epoch))]);
    }

    pub(super) fn truncate(&mut self, to: Zxid) -> Vec<Event> {
        self.call(|storage, out| storage.truncate(to, out));
        self.drain()
    }

    /// Takes a snapshot that consists of one chunk.
    pub(super) fn snapshot(&mut self, zxid: Zxid, chunk: &[u8]) -> Vec<Event> {
        self.call(|storage, out| storage.begin_snapshot(zxid, &initial_membership(), out));
        let chunk = chunk.into();
        self.call(|storage, out| storage.snapshot_chunk(chunk, true, out));
        self.drain()
    }

    /// Installs a leader's snapshot, and returns the resulting events.
    pub(super) fn install(&mut self, zxid: Zxid, chunks: &[&[u8]]) -> Vec<Event> {
        let chunks = chunks.iter().map(|chunk| (*chunk).into()).collect();
        self.call(|storage, out| storage.install_snapshot(zxid, chunks, initial_membership(), out));
        self.drain()
    }

    /// Crashes with the loss of all unsynced bytes, then recovers. Returns the new machine and its
    /// events.
    pub(super) fn restart(self) -> (Machine, Vec<Event>) {
        let mut next = Machine::on(self.disk.crashed(Loss::All));
        let events = next.recover();
        (next, events)
    }
}

/// Returns the initial membership of all storage tests.
pub(super) fn initial_membership() -> Membership {
    Membership::initial(crate::QuorumConfig::majority([crate::PeerId(1)]))
}

pub(super) fn zxid(epoch: u32, counter: u32) -> Zxid {
    Zxid::new(Epoch(epoch), counter)
}

/// Returns the name of the log segment whose lowest possible zxid is ⟨`epoch`,`counter`⟩.
pub(super) fn segment(generation: u32, epoch: u32, counter: u32) -> FileName {
    let first = zxid(epoch, counter);
    FileName::Log { generation, first }
}

/// Returns the name of the snapshot at ⟨`epoch`,`counter`⟩.
pub(super) fn snapshot(generation: u32, epoch: u32, counter: u32) -> FileName {
    let zxid = zxid(epoch, counter);
    FileName::Snapshot { generation, zxid }
}

/// Returns the last zxid from `events`, which must be a single `Recovered`.
pub(super) fn recovered_zxid(events: &[Event]) -> Zxid {
    match events {
        [Event::Recovered { last, .. }] => *last,
        other => panic!("expected a recovery, found {other:?}"),
    }
}

/// Returns the message from `events`, which must be a single `Fatal`.
pub(super) fn fatal_message(events: &[Event]) -> &str {
    match events {
        [Event::Fatal { reason }] => reason,
        other => panic!("expected a refusal, found {other:?}"),
    }
}
