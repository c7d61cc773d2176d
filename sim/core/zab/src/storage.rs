//! Durable storage: the log, snapshots and epoch files (ZooKeeper's `FileTxnSnapLog`,
//! `SyncRequestProcessor` and `PurgeTxnLog`).
//!
//! [`Storage`] is a state machine nested in the peer. It emits [`Effect::Disk`] operations and
//! turns their completions into [`Event`]s.
//!
//! # Guarantees
//!
//! - An event is reported only after its change is durable. After a crash at any point,
//!   [`Storage::recover`] finds a prefix of the history that includes everything reported (see
//!   [`recovery`]).
//! - **SNAP** replaces the whole database with a leader's snapshot, which starts a new *generation*
//!   of files. It commits atomically when that snapshot is renamed into place. From then on all
//!   files of the old generation are obsolete, even if not yet deleted. Differs from ZooKeeper
//!   (ZOOKEEPER-2832, ZOOKEEPER-3642).
//! - **TRUNC** removes the end of the history. Storage first checks that the truncation is
//!   possible. It then deletes the snapshots past the truncation point, deletes later log segments
//!   from the newest down, and truncates the last segment. After each step the disk holds a prefix
//!   of the same history. Differs from ZooKeeper, which can keep those snapshots (ZOOKEEPER-4837,
//!   ZOOKEEPER-1549).
//! - A local snapshot is renamed into place only after every transaction that it may reflect is
//!   durable in the log. Purging deletes a snapshot first, and only then the log segments that the
//!   snapshot needed.
//! - A disk error is fatal ([`Event::Fatal`]), because a later fsync cannot recover data that an
//!   earlier one lost.

mod format;
mod reader;
mod recovery;
mod script;
mod waiters;
mod writer;

use crate::api::FatalReason;
use crate::api::membership::{Configuration, Membership};
use crate::bugs::{BreakableRules, rejects_gaps};
use crate::log::{self, SegmentSpec};
use crate::{
    Config, DiskData, DiskError, DiskOp, Effect, Epoch, FileName, InjectedBugs, Note, Payload,
    Ticket, Txn, Zxid,
};
use reader::{Next, Reader};
use recovery::{RecoveredState, Recovery, Step};
use script::{Action, Tickets};
use std::collections::VecDeque;
use std::sync::Arc;
use waiters::Waiters;
use writer::Writer;
use zabsim_collections::{SortedMap, SortedSet};

pub(crate) use recovery::Configs;
pub use recovery::{Offline, recover_offline};

/// A result that storage reports to the peer.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Event {
    /// The result of [`Storage::recover`].
    Recovered {
        /// The last zxid in the history.
        last: Zxid,
        /// The zxid of the oldest snapshot, below which the log cannot be truncated.
        floor: Zxid,
        accepted: Epoch,
        current: Epoch,
        /// Whether the `initialized` marker is missing, so that the server must not vote.
        blank: bool,
        /// The number of bytes truncated from a torn tail.
        torn_bytes: u64,
        /// The zxid of the snapshot to restore.
        snapshot: Zxid,
        /// The snapshot's chunks. Empty for the initial state.
        chunks: Vec<Payload>,
        /// The configurations found on disk.
        configs: Configs,
        /// All logged transactions after the snapshot, committed or not.
        replay: Vec<Arc<Txn>>,
    },
    /// The log is durable up to `zxid`.
    Logged { zxid: Zxid },
    /// acceptedEpoch is durable.
    AcceptedEpoch(Epoch),
    /// currentEpoch is durable.
    CurrentEpoch(Epoch),
    /// The `initialized` marker is durable, so the server may vote.
    Initialized,
    /// The log is durably truncated to `to`.
    Truncated { to: Zxid },
    /// A snapshot from the leader is durable and has replaced the database.
    SnapshotInstalled { zxid: Zxid },
    /// A local snapshot is durable.
    SnapshotTaken { zxid: Zxid },
    /// The result of [`Storage::read_log_from`].
    ///
    /// `token` is the value that the request passed. `txns` holds all logged transactions after the
    /// requested zxid, in order. It is `None` if the log does not reach back far enough, exceeds
    /// the size limit or cannot be read. `start` is the zxid that precedes `txns`: the requested
    /// zxid if the log contains it, or else the highest zxid below the requested one.
    LogRead {
        token: u64,
        start: Zxid,
        txns: Option<Vec<Arc<Txn>>>,
    },
    /// The server must stop.
    Fatal { reason: FatalReason },
}

/// The action to take when a disk operation completes.
#[derive(Clone, Hash, Debug)]
enum Waiter {
    /// Report an fsync of the log.
    Log,
    /// Report that this acceptedEpoch is durable.
    Accepted(Epoch),
    /// Report that this currentEpoch is durable.
    Current(Epoch),
    /// Report that the `initialized` marker is durable.
    Marker,
    /// Report nothing. This waiter exists so that the next election waits until the configuration
    /// file is written.
    Configuration,
    /// Rename the local snapshot into place once the log is durable too.
    SnapshotSynced,
    /// Report the local snapshot with this zxid, and start purging.
    SnapshotRenamed(Zxid),
    /// Delete the next obsolete file.
    Purge,
    /// Continue the running job.
    Job,
    /// Continue the log reader with this number.
    Reader(u64),
    /// Report an event that needs no I/O but must be delivered asynchronously.
    Deferred(Box<Event>),
    /// Ignore the completion.
    Ignored,
}

/// An operation that needs exclusive access to the disk.
#[derive(Clone, Hash, Debug)]
enum Job {
    /// Loads the state from disk.
    Recover,
    /// Removes all transactions after `to`.
    Truncate { to: Zxid },
    /// Replaces the database with a leader's snapshot.
    Install {
        zxid: Zxid,
        chunks: Vec<Payload>,
        membership: Membership,
    },
}

/// The state of the running job.
#[derive(Clone, Hash, Debug)]
enum JobState {
    /// Recovery is listing the data directory.
    Listing,
    /// Recovery is reading `file`.
    Recovering {
        recovery: Box<Recovery>,
        file: FileName,
    },
    /// A truncation is reading the segment that `spec` describes, to find the end of record `to`.
    /// One bad read is retried.
    FindingOffset {
        to: Zxid,
        spec: SegmentSpec,
        is_retry: bool,
    },
    /// The job is performing the disk operations in `script`, and reports `then` when they are
    /// durable.
    RunningScript {
        script: VecDeque<Action>,
        then: JobResult,
    },
}

/// The result to report when a job's script finishes.
#[derive(Clone, Hash, Debug)]
enum JobResult {
    Recovered(Box<RecoveredState>),
    Truncated { to: Zxid },
    Installed { zxid: Zxid },
}

/// A local snapshot that is being written while the log keeps growing.
#[derive(Clone, Hash, Debug)]
struct PendingSnapshot {
    zxid: Zxid,
    /// The number of application chunks written so far.
    chunk_count: u32,
    /// The ticket of the snapshot's fsync. `None` until the last chunk is written.
    fsync_ticket: Option<Ticket>,
    /// Whether the snapshot's fsync has completed.
    synced: bool,
    /// The last transaction that the snapshot may reflect. It can be later than `zxid`, because the
    /// application keeps applying transactions while it serializes its state.
    last_reflected: Zxid,
}

/// One server's durable state and its in-flight disk operations.
#[derive(Clone, Hash, Debug)]
pub(crate) struct Storage {
    /// The maximum size of a DIFF read from the log, in bytes. Zero disables such reads.
    disk_diff_bytes_max: u64,
    /// The number of snapshots that purging keeps.
    snap_retain: usize,
    tickets: Tickets,
    /// The action to take when each in-flight disk operation completes.
    waiters: Waiters<Waiter>,
    /// Whether a fatal error has occurred. All later completions are ignored.
    stopped: bool,
    /// The durable acceptedEpoch.
    accepted: Epoch,
    /// The durable currentEpoch.
    current: Epoch,
    /// Whether the currentEpoch file is known to exist.
    has_current_file: bool,
    /// Whether the disk lacks a durable `initialized` marker.
    blank: bool,
    /// The number of times that a SNAP has replaced the database.
    generation: u32,
    /// The zxids of this generation's complete snapshots.
    snapshots: SortedSet<Zxid>,
    writer: Writer,
    pending_snapshot: Option<PendingSnapshot>,
    /// Pending deletions of purged snapshots and segments, in order.
    purge_queue: VecDeque<Action>,
    /// The jobs that have not started yet, in order.
    jobs: VecDeque<Job>,
    /// The state of the running job, or `None` if no job is running.
    running_job: Option<JobState>,
    /// The log reads in progress, numbered by `readers_begun`.
    readers: SortedMap<u64, Reader>,
    /// The number of log reads started so far, which is also the last key used in `readers`.
    readers_begun: u64,
    bugs: InjectedBugs,
    /// The segment that was open during a truncation, and the number of bytes that the truncation
    /// removed. Always `None` unless the bug ZOOKEEPER-1489 is injected.
    stale_handle: Option<(FileName, u64)>,
}

impl Storage {
    /// Returns storage in an unknown state. Call [`recover`](Storage::recover) first.
    pub(crate) fn new(config: &Config) -> Storage {
        Storage {
            disk_diff_bytes_max: config.disk_diff_bytes_max,
            snap_retain: config.snap_retain.max(1),
            tickets: Tickets::default(),
            waiters: Waiters::new(),
            stopped: false,
            accepted: Epoch(0),
            current: Epoch(0),
            has_current_file: false,
            blank: true,
            generation: 0,
            snapshots: SortedSet::new(),
            writer: Writer::default(),
            pending_snapshot: None,
            purge_queue: VecDeque::new(),
            jobs: VecDeque::new(),
            running_job: None,
            readers: SortedMap::new(),
            readers_begun: 0,
            bugs: config.bugs,
            stale_handle: None,
        }
    }

    /// Starts loading the state from disk: at boot, after a truncation, or when memory no longer
    /// matches the disk.
    pub(crate) fn recover(&mut self, out: &mut Vec<Effect>) {
        self.queue_job(Job::Recover, out);
    }

    /// Appends a transaction to the log. It is not durable until [`Event::Logged`].
    ///
    /// # Panics
    ///
    /// Panics if `txn` does not follow [`last`](Storage::last), or during a recovery, truncation or
    /// snapshot installation.
    pub(crate) fn append(&mut self, txn: Arc<Txn>, out: &mut Vec<Effect>) {
        assert!(
            self.has_no_job(),
            "{} must not be appended during a recovery, truncation or SNAP",
            txn.zxid
        );
        self.writer.accepts_gaps = !rejects_gaps(self.bugs);
        self.writer.append(txn, out);
    }

    /// Requests an fsync of all appended transactions. At most one fsync is in flight.
    pub(crate) fn sync(&mut self, out: &mut Vec<Effect>) {
        let ticket = self.writer.sync(&mut self.tickets, out);
        self.register_waiter(ticket, Waiter::Log);
    }

    /// Restarts the numbering of tickets, unless a disk operation is in flight.
    pub(crate) fn restart_tickets(&mut self) {
        if !self.waiters.any(|_| true) {
            self.tickets = Tickets::default();
        }
    }

    /// Returns the last appended zxid.
    pub(crate) fn last(&self) -> Zxid {
        self.writer.last()
    }

    /// Returns the last durable zxid.
    pub(crate) fn durable(&self) -> Zxid {
        self.writer.durable()
    }

    /// Returns the zxid of the oldest snapshot, which is the lower bound for
    /// [`truncate`](Storage::truncate).
    pub(crate) fn floor(&self) -> Zxid {
        if !self.bugs.trunc_deletes_later_snapshots() {
            return Zxid::ZERO;
        }
        self.snapshots.first().copied().unwrap_or(Zxid::ZERO)
    }

    /// Whether the whole log is durable and no write that could affect a vote is in flight.
    pub(crate) fn is_idle(&self) -> bool {
        let affects_vote = |waiter: &Waiter| {
            matches!(
                waiter,
                Waiter::Accepted(_) | Waiter::Current(_) | Waiter::Marker | Waiter::Configuration
            )
        };
        self.writer.is_idle() && self.has_no_job() && !self.waiters.any(affects_vote)
    }

    /// Returns the durable acceptedEpoch.
    pub(crate) fn accepted(&self) -> Epoch {
        self.accepted
    }

    /// Returns the durable currentEpoch.
    pub(crate) fn current(&self) -> Epoch {
        self.current
    }

    /// Whether the disk lacks a durable `initialized` marker, so that the server must not vote.
    pub(crate) fn is_blank(&self) -> bool {
        self.blank && self.bugs.blank_disk_has_no_vote()
    }

    /// Writes acceptedEpoch, the promise to follow no leader of an earlier epoch.
    pub(crate) fn set_accepted_epoch(&mut self, epoch: Epoch, out: &mut Vec<Effect>) {
        assert!(
            epoch >= self.accepted,
            "acceptedEpoch must not decrease to {epoch}"
        );
        if !self.bugs.stores_accepted_epoch() {
            self.accepted = epoch;
            return self.report_deferred(Event::AcceptedEpoch(epoch), out);
        }
        self.write_small_file(FileName::AcceptedEpoch, epoch, Waiter::Accepted(epoch), out);
    }

    /// Whether `epoch` is the currentEpoch and is durable. Comparing the epochs is not enough,
    /// because a blank server that has no currentEpoch file derives the value from its log. That
    /// value may equal `epoch` before the file is written.
    pub(crate) fn is_current_durable(&self, epoch: Epoch) -> bool {
        self.current == epoch && self.has_current_file
    }

    /// Writes currentEpoch. The epoch's initial history must already be durable (ZOOKEEPER-4643).
    pub(crate) fn set_current_epoch(&mut self, epoch: Epoch, out: &mut Vec<Effect>) {
        assert!(
            epoch >= self.current,
            "currentEpoch must not decrease to {epoch}"
        );
        assert!(
            epoch <= self.accepted,
            "currentEpoch {epoch} was never accepted"
        );
        if !self.bugs.stores_accepted_epoch() {
            self.write_small_file(FileName::AcceptedEpoch, epoch, Waiter::Ignored, out);
        }
        self.write_small_file(FileName::CurrentEpoch, epoch, Waiter::Current(epoch), out);
    }

    /// Writes the `initialized` marker, which allows the server to vote.
    pub(crate) fn set_initialized(&mut self, out: &mut Vec<Effect>) {
        self.write_small_file(FileName::Initialized, Epoch(0), Waiter::Marker, out);
    }

    /// Writes the configuration that is known to be committed.
    pub(crate) fn set_configuration(&mut self, config: &Configuration, out: &mut Vec<Effect>) {
        let bytes = format::configuration_file(config);
        self.replace_file(FileName::Configuration, bytes, Waiter::Configuration, out);
    }

    /// Atomically replaces an epoch file or the `initialized` marker.
    fn write_small_file(
        &mut self,
        file: FileName,
        epoch: Epoch,
        waiter: Waiter,
        out: &mut Vec<Effect>,
    ) {
        self.replace_file(file, format::small_file(file, epoch), waiter, out);
    }

    fn replace_file(
        &mut self,
        file: FileName,
        bytes: Payload,
        waiter: Waiter,
        out: &mut Vec<Effect>,
    ) {
        let ticket = self.tickets.next();
        out.push(Effect::Disk(DiskOp::Replace {
            file,
            bytes,
            ticket,
        }));
        self.waiters.insert(ticket, waiter);
    }

    /// Starts a TRUNC, which removes everything after `to`. `to` must be in the log or be the zxid
    /// of the snapshot that the log starts from.
    pub(crate) fn truncate(&mut self, to: Zxid, out: &mut Vec<Effect>) {
        self.queue_job(Job::Truncate { to }, out);
    }

    /// Starts a SNAP, which replaces the whole database with the leader's snapshot. `zxid` must
    /// identify a transaction, not an epoch boundary.
    pub(crate) fn install_snapshot(
        &mut self,
        zxid: Zxid,
        chunks: Vec<Payload>,
        membership: Membership,
        out: &mut Vec<Effect>,
    ) {
        let job = Job::Install {
            zxid,
            chunks,
            membership,
        };
        self.queue_job(job, out);
    }

    /// Starts writing a local snapshot. Every applied transaction must be committed, because a
    /// snapshot cannot be truncated.
    pub(crate) fn begin_snapshot(
        &mut self,
        zxid: Zxid,
        membership: &Membership,
        out: &mut Vec<Effect>,
    ) {
        assert!(
            self.pending_snapshot.is_none(),
            "only one local snapshot may be in progress"
        );
        assert!(
            self.has_no_job(),
            "a snapshot must not start during a recovery, truncation or SNAP"
        );
        assert!(
            zxid <= self.last(),
            "a snapshot's zxid must not exceed the last appended zxid"
        );
        let bytes = format::snapshot_header(self.generation, zxid, Some(membership));
        self.pending_snapshot = Some(PendingSnapshot {
            zxid,
            chunk_count: 0,
            fsync_ticket: None,
            synced: false,
            last_reflected: zxid,
        });
        let file = self.partial_snapshot_file(zxid);
        out.push(Effect::Disk(DiskOp::Append { file, bytes }));
    }

    /// Appends a chunk to the local snapshot. Ignores chunks that arrive after it was abandoned.
    pub(crate) fn snapshot_chunk(&mut self, bytes: Payload, last: bool, out: &mut Vec<Effect>) {
        let last_reflected = self.last();
        let oldest_segment = self.writer.segments.first().copied();
        let Some(pending_snapshot) = self
            .pending_snapshot
            .as_mut()
            .filter(|pending_snapshot| pending_snapshot.fsync_ticket.is_none())
        else {
            return;
        };
        pending_snapshot.chunk_count += 1;
        let snapshot = format::SnapshotKey::new(self.generation, pending_snapshot.zxid);
        let mut pieces = vec![format::chunk_header(snapshot, &bytes), bytes];
        if last {
            pending_snapshot.last_reflected = last_reflected;
            let has_log = oldest_segment.is_some_and(|first| first <= pending_snapshot.zxid);
            pieces.push(format::snapshot_trailer(
                snapshot,
                pending_snapshot.chunk_count,
                has_log,
            ));
        }
        let file = FileName::SnapshotPart {
            generation: self.generation,
            zxid: pending_snapshot.zxid,
        };
        let append = |bytes| Effect::Disk(DiskOp::Append { file, bytes });
        out.extend(pieces.into_iter().map(append));
        if last {
            let ticket = self.tickets.next();
            pending_snapshot.fsync_ticket = Some(ticket);
            out.push(Effect::Disk(DiskOp::Sync { file, ticket }));
            self.waiters.insert(ticket, Waiter::SnapshotSynced);
        }
    }

    /// Deletes the unfinished local snapshot. Has no effect once its rename has started.
    pub(crate) fn abandon_snapshot(&mut self, out: &mut Vec<Effect>) {
        let Some(pending_snapshot) = self.pending_snapshot.take() else {
            return;
        };
        if let Some(ticket) = pending_snapshot
            .fsync_ticket
            .filter(|_| !pending_snapshot.synced)
        {
            self.waiters.insert(ticket, Waiter::Ignored);
        }
        let (file, ticket) = (
            self.partial_snapshot_file(pending_snapshot.zxid),
            self.tickets.next(),
        );
        out.push(Effect::Disk(DiskOp::Delete { file, ticket }));
        self.waiters.insert(ticket, Waiter::Ignored);
    }

    /// Starts reading the transactions after `after` for a DIFF. The result is an
    /// [`Event::LogRead`] with the same `token`.
    pub(crate) fn read_log_from(&mut self, after: Zxid, token: u64, out: &mut Vec<Effect>) {
        let event_for = |start, txns| Event::LogRead { token, start, txns };
        if after == self.last() {
            return self.report_deferred(event_for(after, Some(Vec::new())), out);
        }
        if after > self.last() || self.disk_diff_bytes_max == 0 || !self.has_no_job() {
            return self.report_deferred(event_for(after, None), out);
        }
        let max = self.disk_diff_bytes_max;
        let segments = &self.writer.segments;
        let mut reader = Reader::new(token, after, max, self.generation, segments);
        match reader.first() {
            Next::Read(file) => {
                self.readers_begun += 1;
                self.readers.insert(self.readers_begun, reader);
                self.read(file, Waiter::Reader(self.readers_begun), out);
            }
            Next::Done(_) => self.report_deferred(event_for(after, None), out),
        }
    }

    /// Handles the completion of a write operation.
    pub(crate) fn on_disk_done(&mut self, ticket: Ticket, out: &mut Vec<Effect>) -> Vec<Event> {
        if self.stopped {
            return Vec::new();
        }
        let waiter = self.waiters.done(ticket);
        let mut events = Vec::with_capacity(1);
        match waiter {
            Waiter::Log => {
                let (zxid, next) = self.writer.on_synced(ticket, &mut self.tickets, out);
                self.register_waiter(next, Waiter::Log);
                events.push(Event::Logged { zxid });
                self.rename_snapshot(out);
            }
            Waiter::Accepted(epoch) => {
                self.accepted = self.accepted.max(epoch);
                events.push(Event::AcceptedEpoch(epoch));
            }
            Waiter::Current(epoch) => {
                self.current = self.current.max(epoch);
                self.has_current_file = true;
                events.push(Event::CurrentEpoch(epoch));
            }
            Waiter::Marker => {
                self.blank = false;
                events.push(Event::Initialized);
            }
            Waiter::SnapshotSynced => {
                let pending_snapshot = self
                    .pending_snapshot
                    .as_mut()
                    .expect("an abandoned snapshot has no waiter");
                pending_snapshot.synced = true;
                self.rename_snapshot(out);
            }
            Waiter::SnapshotRenamed(zxid) => {
                self.on_snapshot_taken(zxid, out);
                events.push(Event::SnapshotTaken { zxid });
            }
            Waiter::Purge => self.continue_purge(out),
            Waiter::Job => self.run_script(out, &mut events),
            Waiter::Ignored | Waiter::Configuration => {}
            Waiter::Reader(_) | Waiter::Deferred(_) => {
                panic!("expected the ticket of a write, but {ticket:?} belongs to a read")
            }
        }
        self.start_next_job(out, &mut events);
        events
    }

    /// Handles the completion of a read or a directory listing.
    pub(crate) fn on_read_done(
        &mut self,
        ticket: Ticket,
        data: DiskData,
        out: &mut Vec<Effect>,
    ) -> Vec<Event> {
        if self.stopped {
            return Vec::new();
        }
        let waiter = self.waiters.done(ticket);
        let mut events = Vec::new();
        match waiter {
            Waiter::Deferred(event) => {
                self.stopped = matches!(*event, Event::Fatal { .. });
                events.push(*event);
            }
            Waiter::Reader(number) => self.on_log_read(number, &data, out, &mut events),
            Waiter::Job => self.on_job_read(data, out, &mut events),
            other => panic!("expected the ticket of a read, but {ticket:?} belongs to {other:?}"),
        }
        self.start_next_job(out, &mut events);
        events
    }

    /// Handles a failed disk operation by stopping the server. A partial write is harmless, because
    /// it was never reported as durable.
    pub(crate) fn on_disk_failed(
        &mut self,
        file: Option<FileName>,
        error: DiskError,
        _out: &mut Vec<Effect>,
    ) -> Vec<Event> {
        if self.stopped {
            return Vec::new();
        }
        let log = matches!(file, Some(FileName::Log { .. }));
        if log && !self.bugs.stops_on_log_error() {
            return Vec::new();
        }
        let place = file.map_or_else(|| "the directory".to_string(), |file| file.to_string());
        let what = match error {
            DiskError::Io => "input/output error; what was not yet durable may be lost",
            DiskError::Full => "no space left",
        };
        let what = format!("the disk failed at {place}: {what}");
        vec![self.fatal(FatalReason::DiskFailed(what))]
    }

    /// Stops the storage and returns the event that reports `reason`.
    fn fatal(&mut self, reason: FatalReason) -> Event {
        self.stopped = true;
        Event::Fatal { reason }
    }

    /// Registers `waiter` for `ticket`. Does nothing if `ticket` is `None`, which means that no
    /// operation was started.
    fn register_waiter(&mut self, ticket: Option<Ticket>, waiter: Waiter) {
        if let Some(ticket) = ticket {
            self.waiters.insert(ticket, waiter);
        }
    }

    fn read(&mut self, file: FileName, waiter: Waiter, out: &mut Vec<Effect>) {
        let ticket = self.tickets.next();
        out.push(Effect::Disk(DiskOp::Read { file, ticket }));
        self.waiters.insert(ticket, waiter);
    }

    /// Reports `event` in a later step. Storage returns events only when a disk operation
    /// completes, so this requests a directory listing and ignores its contents.
    fn report_deferred(&mut self, event: Event, out: &mut Vec<Effect>) {
        self.list_directory(Waiter::Deferred(Box::new(event)), out);
    }

    fn list_directory(&mut self, waiter: Waiter, out: &mut Vec<Effect>) {
        let ticket = self.tickets.next();
        out.push(Effect::Disk(DiskOp::List { ticket }));
        self.waiters.insert(ticket, waiter);
    }

    fn partial_snapshot_file(&self, zxid: Zxid) -> FileName {
        FileName::SnapshotPart {
            generation: self.generation,
            zxid,
        }
    }

    /// Whether no job is running or queued.
    fn has_no_job(&self) -> bool {
        self.running_job.is_none() && self.jobs.is_empty()
    }
}

/// Whether an injected bug keeps snapshots that are past a truncation point.
fn snapshots_survive_trunc(bugs: InjectedBugs) -> bool {
    !bugs.trunc_deletes_later_snapshots() || !bugs.snapshots_only_while_serving()
}

/// Returns the files of a server in a new ensemble: an empty snapshot, epochs of zero, and the
/// `initialized` marker.
pub fn format_files() -> Vec<(FileName, Payload)> {
    format_files_after(Epoch(0))
}

/// Like [`format_files`], but with acceptedEpoch set to `accepted`, as if all elections up to that
/// epoch had failed.
pub fn format_files_after(accepted: Epoch) -> Vec<(FileName, Payload)> {
    let epoch_file = |file| (file, format::small_file(file, Epoch(0)));
    let snapshot = FileName::Snapshot {
        generation: 0,
        zxid: Zxid::ZERO,
    };
    vec![
        (
            FileName::AcceptedEpoch,
            format::small_file(FileName::AcceptedEpoch, accepted),
        ),
        epoch_file(FileName::CurrentEpoch),
        epoch_file(FileName::Initialized),
        (snapshot, format::empty_snapshot()),
    ]
}

mod jobs;
mod snapshots;

#[cfg(test)]
mod tests;
