//! Crash recovery: determines a server's history, whether it may vote, and which files need cleanup
//! (`FileTxnSnapLog.restore`, `QuorumPeer.loadDataBase`).
//!
//! [`Recovery::next`] runs the algorithm from the start, and returns early whenever it needs a file
//! that has not been read yet. A booting server and the checks on a crashed disk
//! ([`recover_offline`]) therefore run the same code.
//!
//! # Rules
//!
//! - The database is the newest **generation** that has a snapshot. Each snapshot from a leader
//!   (SNAP) starts a new generation of files. Files of older generations are ignored, so a SNAP
//!   takes effect atomically when its snapshot is renamed into place. Differs from ZooKeeper
//!   (ZOOKEEPER-2832).
//! - The history is the newest valid snapshot and all later records, committed or not. If the
//!   newest snapshot is damaged, recovery uses an older one, provided that the log covers all
//!   transactions between the two snapshots.
//! - The chain from the snapshot through the log segments must have no gap. Differs from ZooKeeper:
//!   a segment is named after the previous segment's last zxid plus one, so a missing segment is
//!   detected.
//! - The last transaction may have a higher epoch than currentEpoch, which results from a crash
//!   between writing the history and the epoch. Differs from ZooKeeper, which refuses to start
//!   (ZOOKEEPER-1653).
//! - An acceptedEpoch below currentEpoch or below the last transaction's epoch means that a promise
//!   was lost, and recovery fails.
//! - Configurations come from the snapshot and then the log. The configuration file records which
//!   of them is known to be committed.
//! - A short or misdirected read looks like a torn tail but is not damage. Recovery therefore needs
//!   two identical reads before it treats a file as damaged. The last segment always needs two,
//!   because no other file records where it ends.

use super::format::{self, Snapshot};
use super::script::Action;
use crate::api::membership::{Configuration, Membership};
use crate::bugs::BreakableRules;
use crate::log::{self, Segment, SegmentSpec};
use crate::{Epoch, FileName, InjectedBugs, Payload, Txn, Zxid};
use std::collections::BTreeMap;
use std::sync::Arc;
use zabsim_collections::{SortedMap, SortedSet};

/// The next step of a recovery.
pub(super) enum Step {
    /// Read this file and pass it to [`Recovery::feed`].
    Read(FileName),
    /// Recovery is complete.
    Done(Box<RecoveredState>),
}

/// The state recovered from a disk. [`Offline`] documents the fields that both types have.
#[derive(Clone, Hash, Debug)]
pub(super) struct RecoveredState {
    pub(super) generation: u32,
    /// The zxids of the snapshots that remain after cleanup.
    pub(super) snapshots: SortedSet<Zxid>,
    /// The log segments that remain after cleanup, each identified by the zxid in its name.
    pub(super) segments: SortedSet<Zxid>,
    pub(super) snapshot: Zxid,
    pub(super) chunks: Vec<Payload>,
    pub(super) configs: Configs,
    pub(super) txns: Vec<Arc<Txn>>,
    pub(super) last: Zxid,
    pub(super) accepted: Epoch,
    pub(super) current: Epoch,
    pub(super) blank: bool,
    pub(super) torn_bytes: u64,
    /// The coverage marks that recovery reached.
    pub(super) marks: Vec<&'static str>,
    /// The cleanup to perform before the disk is used.
    pub(super) cleanup: Vec<Action>,
}

/// The configurations stored on a disk.
#[derive(Clone, PartialEq, Eq, Debug, Default, Hash)]
pub(crate) struct Configs {
    /// The snapshot's membership. `None` means the initial configuration.
    pub(crate) snapshot: Option<Membership>,
    /// The reconfigurations in the log after the snapshot, in order.
    pub(crate) logged: Vec<Arc<Configuration>>,
    /// The content of the configuration file, or `None` if there is no such file.
    pub(crate) active: Option<Arc<Configuration>>,
}

impl Configs {
    /// Returns the membership that these configurations produce in an ensemble that started as
    /// `initial`.
    pub(crate) fn membership(&self, initial: &Membership) -> Membership {
        let mut membership = self.snapshot.as_ref().unwrap_or(initial).clone();
        for config in &self.logged {
            membership.propose(config.clone());
        }
        if let Some(active) = &self.active {
            membership.activate(active);
        }
        membership
    }
}

/// The parsed result of one read of a file.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum ReadResult {
    /// An epoch file or the `initialized` marker.
    Small(Result<Epoch, String>),
    Configuration(Result<Arc<Configuration>, String>),
    Snapshot(Result<Snapshot, String>),
    /// A segment that has a successor.
    InnerSegment(Result<Segment, String>),
    /// The last segment.
    LastSegment(Result<Segment, String>),
}

impl ReadResult {
    /// Whether this result can be accepted without a second read, because no faulty read could have
    /// produced it.
    fn is_certain(&self) -> bool {
        match self {
            ReadResult::Small(read) => read.is_ok(),
            ReadResult::Configuration(read) => read.is_ok(),
            ReadResult::Snapshot(read) => read.is_ok(),
            ReadResult::InnerSegment(read) => read.is_ok(),
            ReadResult::LastSegment(_) => false,
        }
    }

    /// Returns an error result for the same kind of file as `like`.
    fn failed(like: &ReadResult, reason: String) -> ReadResult {
        match like {
            ReadResult::Small(_) => ReadResult::Small(Err(reason)),
            ReadResult::Configuration(_) => ReadResult::Configuration(Err(reason)),
            ReadResult::Snapshot(_) => ReadResult::Snapshot(Err(reason)),
            ReadResult::InnerSegment(_) => ReadResult::InnerSegment(Err(reason)),
            ReadResult::LastSegment(_) => ReadResult::LastSegment(Err(reason)),
        }
    }
}

/// The maximum number of times that recovery reads one file. If all the results differ, the file
/// counts as damaged.
const READS_MAX: usize = 4;

/// The state of a recovery in progress.
#[derive(Clone, Hash, Debug)]
pub(super) struct Recovery {
    /// The files in the data directory.
    files: SortedSet<FileName>,
    /// Whether reads are reliable, as they are for files in memory.
    reads_are_reliable: bool,
    /// The epoch files and the `initialized` marker that have been read so far.
    small_files: SortedMap<FileName, Result<Epoch, String>>,
    /// The parsed configuration file or its error. `None` until the file has been read.
    configuration: Option<Result<Arc<Configuration>, String>>,
    /// The snapshots read so far, by zxid. An error describes the damage.
    snapshots: SortedMap<Zxid, Result<Snapshot, String>>,
    /// The segments read so far, by the zxid in their name. An error describes the damage.
    segments: SortedMap<Zxid, Result<Segment, String>>,
    /// How to scan each needed segment. Filled in once the snapshot is chosen.
    segment_specs: SortedMap<Zxid, SegmentSpec>,
    /// The results so far for the file being read.
    read_results: Vec<ReadResult>,
    /// Whether two reads of one file have returned different results.
    saw_differing_reads: bool,
    bugs: InjectedBugs,
}

/// The snapshot that recovery starts from.
struct ChosenSnapshot<'a> {
    zxid: Zxid,
    snapshot: &'a Snapshot,
    /// The zxid of the newest snapshot file. It is higher than `zxid` if that file is damaged.
    newest: Zxid,
}

/// Why `try_recover` returned early.
enum Interruption {
    /// Recovery needs the content of this file.
    Read(FileName),
    /// The disk is unusable, for this reason.
    UnusableDisk(String),
}

impl From<String> for Interruption {
    fn from(reason: String) -> Interruption {
        Interruption::UnusableDisk(reason)
    }
}

impl Recovery {
    pub(super) fn new(
        files: impl IntoIterator<Item = FileName>,
        reads_are_reliable: bool,
        bugs: InjectedBugs,
    ) -> Recovery {
        Recovery {
            files: files.into_iter().collect(),
            reads_are_reliable,
            small_files: SortedMap::new(),
            configuration: None,
            snapshots: SortedMap::new(),
            segments: SortedMap::new(),
            segment_specs: SortedMap::new(),
            read_results: Vec::new(),
            saw_differing_reads: false,
            bugs,
        }
    }

    /// Proceeds as far as the files read so far allow. An error means that the disk is unusable.
    pub(super) fn next(&mut self) -> Result<Step, String> {
        match self.try_recover() {
            Ok(state) => Ok(Step::Done(Box::new(state))),
            Err(Interruption::Read(file)) => Ok(Step::Read(file)),
            Err(Interruption::UnusableDisk(reason)) => Err(reason),
        }
    }

    /// Consumes a file's content, or `None` if it is missing. Recovery may request the file again.
    pub(super) fn feed(&mut self, file: FileName, bytes: Option<&[u8]>) {
        let read_result = self.parse(file, bytes);
        self.saw_differing_reads |= self
            .read_results
            .last()
            .is_some_and(|last| *last != read_result);
        let is_certain = self.reads_are_reliable || read_result.is_certain();
        if is_certain || self.read_results.contains(&read_result) {
            return self.accept(file, read_result);
        }
        self.read_results.push(read_result);
        if self.read_results.len() == READS_MAX {
            let reason = format!("{file}: found something else at each of {READS_MAX} readings");
            self.accept(file, ReadResult::failed(&self.read_results[0], reason));
        }
    }

    fn parse(&self, file: FileName, bytes: Option<&[u8]>) -> ReadResult {
        let missing_file_error =
            || format!("{file}: found no file, expected one, for it was listed");
        let bytes = bytes.ok_or_else(missing_file_error);
        match file {
            FileName::AcceptedEpoch | FileName::CurrentEpoch | FileName::Initialized => {
                ReadResult::Small(bytes.and_then(|bytes| format::parse_small_file(file, bytes)))
            }
            FileName::Configuration => {
                ReadResult::Configuration(bytes.and_then(format::parse_configuration))
            }
            FileName::Snapshot { generation, zxid } => ReadResult::Snapshot(
                bytes.and_then(|bytes| format::parse_snapshot(generation, zxid, bytes)),
            ),
            FileName::Log { first, .. } => {
                let spec = self.segment_specs[&first];
                let read = bytes.and_then(|bytes| log::scan(bytes, &spec));
                match spec.successor {
                    Some(_) => ReadResult::InnerSegment(read),
                    None => ReadResult::LastSegment(read),
                }
            }
            FileName::SnapshotPart { .. } => unreachable!("an unfinished snapshot is not read"),
        }
    }

    /// Stores `read_result` as the final result for `file`.
    fn accept(&mut self, file: FileName, read_result: ReadResult) {
        self.read_results.clear();
        match (file, read_result) {
            (FileName::Snapshot { zxid, .. }, ReadResult::Snapshot(read)) => {
                self.snapshots.insert(zxid, read);
            }
            (
                FileName::Log { first, .. },
                ReadResult::InnerSegment(read) | ReadResult::LastSegment(read),
            ) => {
                self.segments.insert(first, read);
            }
            (_, ReadResult::Configuration(read)) => self.configuration = Some(read),
            (file, ReadResult::Small(read)) => {
                self.small_files.insert(file, read);
            }
            (file, read_result) => {
                unreachable!("expected a result for the file type of {file}, found {read_result:?}")
            }
        }
    }

    /// Runs recovery from the start on the files read so far.
    fn try_recover(&mut self) -> Result<RecoveredState, Interruption> {
        let has_marker = self.small_file(FileName::Initialized)?.is_some();
        let accepted = self.small_file(FileName::AcceptedEpoch)?;
        let current = self.small_file(FileName::CurrentEpoch)?;
        let active = self.configuration()?;
        let mut state = match self.generation(has_marker)? {
            Some(generation) => self.load_database(generation)?,
            None => empty_database(),
        };
        state.blank = !has_marker;
        state.configs.active = active;
        state.configs.logged = state
            .txns
            .iter()
            .filter_map(|txn| txn.configuration())
            .collect();
        let tail = state.last.epoch();
        let epoch = |file: FileName, epoch: Option<Epoch>| match epoch {
            Some(epoch) => Ok(epoch),
            None if has_marker => Err(format!(
                "{file}: found no file, expected one, for the disk is marked as initialized: a \
                 promise is lost"
            )),
            None => Ok(tail),
        };
        state.current = epoch(FileName::CurrentEpoch, current)?;
        state.accepted = match accepted {
            // A blank server crashed before it first wrote acceptedEpoch.
            None if !has_marker => state.current.max(tail),
            accepted => epoch(FileName::AcceptedEpoch, accepted)?,
        };
        if !self.bugs.reads_epochs_from_files() {
            let log = state.txns.last().map_or(Epoch(0), |txn| txn.zxid.epoch());
            (state.accepted, state.current) = (log, log);
        } else if !self.bugs.stores_accepted_epoch() {
            state.accepted = state.accepted.max(state.current).max(tail);
        }
        if !self.bugs.replays_whole_log()
            && let Some(txn) = state.txns.pop()
        {
            state.last = txn.prev;
        }
        self.check_epochs(&mut state)?;
        self.plan_cleanup(&mut state);
        Ok(state)
    }

    /// Returns the epoch stored in `file`, or `None` if the file does not exist.
    fn small_file(&self, file: FileName) -> Result<Option<Epoch>, Interruption> {
        if !self.files.contains(&file) {
            return Ok(None);
        }
        match self.small_files.get(&file) {
            None => Err(Interruption::Read(file)),
            Some(read) => Ok(Some(read.clone()?)),
        }
    }

    /// Returns the content of the configuration file, or `None` if the file does not exist.
    fn configuration(&self) -> Result<Option<Arc<Configuration>>, Interruption> {
        if !self.files.contains(&FileName::Configuration) {
            return Ok(None);
        }
        match &self.configuration {
            None => Err(Interruption::Read(FileName::Configuration)),
            Some(read) => Ok(Some(read.clone()?)),
        }
    }

    /// Returns the database's generation, or `None` if the disk has no database.
    fn generation(&self, has_marker: bool) -> Result<Option<u32>, Interruption> {
        let generation_of = |file: &FileName| match file {
            FileName::Snapshot { generation, .. } => Some(*generation),
            _ => None,
        };
        let newest = self.files.iter().filter_map(generation_of).max();
        for file in &self.files {
            match (file, newest) {
                (FileName::Log { .. }, None) => {
                    return Err(Interruption::UnusableDisk(format!(
                        "{file}: found a log, but no snapshot: the state that it begins from is missing"
                    )));
                }
                (FileName::Log { generation, .. }, Some(newest)) if *generation > newest => {
                    return Err(Interruption::UnusableDisk(format!(
                        "{file}: found no snapshot of its generation, the newest is of {newest}"
                    )));
                }
                _ => {}
            }
        }
        if newest.is_none() && has_marker {
            return Err(Interruption::UnusableDisk(
                "found no snapshot, but the disk is marked as initialized: the database is missing"
                    .into(),
            ));
        }
        Ok(newest)
    }

    /// Loads the newest valid snapshot of `generation` and the log after it.
    fn load_database(&mut self, generation: u32) -> Result<RecoveredState, Interruption> {
        let ChosenSnapshot {
            zxid,
            snapshot,
            newest,
        } = self.choose_snapshot(generation)?;
        let snapshot = snapshot.clone();
        let names = self.choose_segments(generation, zxid)?;
        let mut state = RecoveredState {
            generation,
            snapshots: self.snapshots_of(generation).collect(),
            segments: self.segments_of(generation).collect(),
            snapshot: zxid,
            chunks: snapshot.chunks,
            configs: Configs {
                snapshot: snapshot.membership,
                ..Configs::default()
            },
            last: zxid,
            ..empty_database()
        };
        state.cleanup.clear();
        if zxid < newest {
            state.marks.push("recovery-older-snapshot");
        }
        self.concatenate_segments(generation, &names, &mut state)?;
        let log_problem = if snapshot.has_log && names.is_empty() {
            Some("no log")
        } else if state.last < newest {
            Some("a log that ends before it")
        } else {
            None
        };
        if super::snapshots_survive_trunc(self.bugs) {
            state.last = state.last.max(zxid);
        } else if let Some(what) = log_problem {
            let file = FileName::Snapshot {
                generation,
                zxid: newest,
            };
            let last = state.last;
            return Err(Interruption::UnusableDisk(format!(
                "{file}: found {what} (at {last}), expected the log beside which it was taken"
            )));
        }
        Ok(state)
    }

    /// Returns the zxids of the snapshots of generation `wanted`, in ascending order.
    fn snapshots_of(&self, wanted: u32) -> impl DoubleEndedIterator<Item = Zxid> {
        let name = move |file: &FileName| match file {
            FileName::Snapshot { generation, zxid } if *generation == wanted => Some(*zxid),
            _ => None,
        };
        self.files.iter().filter_map(name)
    }

    /// Returns the zxids that name the segments of generation `wanted`, in ascending order.
    fn segments_of(&self, wanted: u32) -> impl DoubleEndedIterator<Item = Zxid> {
        let name = move |file: &FileName| match file {
            FileName::Log { generation, first } if *generation == wanted => Some(*first),
            _ => None,
        };
        self.files.iter().filter_map(name)
    }

    /// Chooses the newest valid snapshot of `generation`. Fails if all its snapshots are damaged.
    fn choose_snapshot(&self, generation: u32) -> Result<ChosenSnapshot<'_>, Interruption> {
        let newest = self.snapshots_of(generation).next_back();
        let newest = newest.expect("the generation was chosen for having a snapshot");
        for zxid in self.snapshots_of(generation).rev() {
            match self.snapshots.get(&zxid) {
                None => return Err(Interruption::Read(FileName::Snapshot { generation, zxid })),
                Some(Ok(snapshot)) => {
                    return Ok(ChosenSnapshot {
                        zxid,
                        snapshot,
                        newest,
                    });
                }
                Some(Err(_)) => {}
            }
        }
        let reason = self.snapshots[&newest]
            .as_ref()
            .expect_err("every snapshot is invalid");
        Err(Interruption::UnusableDisk(format!(
            "{reason}; and there is no good older snapshot"
        )))
    }

    /// Returns the segments that may contain transactions after `snapshot`, and records how to scan
    /// each of them.
    fn choose_segments(
        &mut self,
        generation: u32,
        snapshot: Zxid,
    ) -> Result<Vec<Zxid>, Interruption> {
        let names: Vec<Zxid> = self.segments_of(generation).collect();
        let start = names.partition_point(|first| *first <= log::first_after(snapshot));
        if let (0, Some(first)) = (start, names.first()) {
            let file = FileName::Log {
                generation,
                first: *first,
            };
            return Err(Interruption::UnusableDisk(format!(
                "{file}: found the oldest segment to begin at {first}, expected one that goes on from snapshot {snapshot}: \
                 a segment is missing"
            )));
        }
        let needed = names[start.saturating_sub(1)..].to_vec();
        for (index, first) in needed.iter().enumerate() {
            let spec = SegmentSpec {
                generation,
                first: *first,
                after: snapshot,
                successor: needed.get(index + 1).copied(),
            };
            self.segment_specs.insert(*first, spec);
        }
        Ok(needed)
    }

    /// Adds the transactions of the segments in `names` to `state`, and schedules the cleanup of
    /// torn tails.
    fn concatenate_segments(
        &self,
        generation: u32,
        names: &[Zxid],
        state: &mut RecoveredState,
    ) -> Result<(), Interruption> {
        for name in names {
            if !self.segments.contains_key(name) {
                let first = *name;
                return Err(Interruption::Read(FileName::Log { generation, first }));
            }
        }
        for name in names {
            let file = FileName::Log {
                generation,
                first: *name,
            };
            let segment = self.segments[name].as_ref().map_err(Clone::clone)?;
            state.last = segment.tail;
            state.txns.extend(segment.txns.iter().cloned());
            state.torn_bytes += segment.torn_bytes;
            if segment.len <= log::SEGMENT_HEADER_LEN as u64 {
                // Delete an empty segment, because the next segment will have the same name. A
                // segment's name is the zxid of the preceding transaction plus one.
                state.segments.remove(name);
                state.cleanup.push(Action::Delete(file));
            } else if segment.torn_bytes > 0 {
                state.cleanup.push(Action::Truncate(file, segment.len));
            }
        }
        Ok(())
    }

    /// Fails if acceptedEpoch is below currentEpoch or below the last transaction's epoch.
    fn check_epochs(&self, state: &mut RecoveredState) -> Result<(), Interruption> {
        let (tail, current, accepted) = (state.last.epoch(), state.current, state.accepted);
        if !self.bugs.reads_epochs_from_files() {
            return Ok(());
        }
        if tail > current && !self.bugs.boots_with_tail_above_epoch() {
            return Err(Interruption::UnusableDisk(format!(
                "currentEpoch: found {current}, expected at least {tail}, the epoch of the log's \
                 tail"
            )));
        }
        if accepted < current {
            return Err(Interruption::UnusableDisk(format!(
                "acceptedEpoch: found {accepted}, expected at least currentEpoch, which is \
                 {current}: a promise is lost"
            )));
        }
        if accepted < tail {
            return Err(Interruption::UnusableDisk(format!(
                "acceptedEpoch: found {accepted}, expected at least {tail}, the epoch of the \
                 log's tail: a promise is lost"
            )));
        }
        if tail > current {
            state.marks.push("recovery-history-ahead-of-epoch");
        }
        Ok(())
    }

    /// Schedules the deletion of obsolete generations and of damaged or unfinished snapshots.
    fn plan_cleanup(&self, state: &mut RecoveredState) {
        for file in &self.files {
            let obsolete = match *file {
                FileName::Log { generation, .. } => generation != state.generation,
                FileName::Snapshot { generation, zxid } => {
                    generation != state.generation
                        || self.snapshots.get(&zxid).is_some_and(Result::is_err)
                }
                FileName::SnapshotPart { .. } => true,
                FileName::AcceptedEpoch
                | FileName::CurrentEpoch
                | FileName::Configuration
                | FileName::Initialized => false,
            };
            if obsolete {
                state.cleanup.push(Action::Delete(*file));
            }
            if let FileName::Log { generation, .. } = *file
                && obsolete
                && generation < state.generation
                && !state.marks.contains(&"recovery-dead-generation")
            {
                state.marks.push("recovery-dead-generation");
            }
        }
        state
            .snapshots
            .retain(|zxid| !self.snapshots.get(zxid).is_some_and(Result::is_err));
        if state.torn_bytes > 0 {
            state.marks.push("recovery-torn-tail");
        }
        if self.saw_differing_reads {
            state.marks.push("recovery-read-again");
        }
    }
}

/// Returns the state of a disk without a database. Its cleanup writes an empty snapshot, so that a
/// log never exists without a snapshot. The cleanup does not write the `initialized` marker, so the
/// server may not vote.
fn empty_database() -> RecoveredState {
    let base = FileName::Snapshot {
        generation: 0,
        zxid: Zxid::ZERO,
    };
    RecoveredState {
        generation: 0,
        snapshots: SortedSet::from_iter([Zxid::ZERO]),
        segments: SortedSet::new(),
        snapshot: Zxid::ZERO,
        chunks: Vec::new(),
        configs: Configs::default(),
        txns: Vec::new(),
        last: Zxid::ZERO,
        accepted: Epoch(0),
        current: Epoch(0),
        blank: true,
        torn_bytes: 0,
        marks: Vec::new(),
        cleanup: vec![Action::Write(base, format::empty_snapshot())],
    }
}

/// The state that [`recover_offline`] found on a disk.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Offline {
    /// The number of times that a SNAP has replaced the database.
    pub generation: u32,
    /// The zxid of the snapshot that recovery starts from.
    pub snapshot: Zxid,
    /// The snapshot's chunks. Empty for the initial state.
    pub chunks: Vec<Payload>,
    /// The logged transactions after the snapshot, in order.
    pub txns: Vec<Arc<Txn>>,
    /// The last zxid of `txns`, or the snapshot's zxid if `txns` is empty.
    pub last: Zxid,
    configs: Configs,
    /// The recovered acceptedEpoch.
    pub accepted: Epoch,
    /// The recovered currentEpoch.
    pub current: Epoch,
    /// Whether the `initialized` marker is missing, so that the server must not vote.
    pub blank: bool,
    /// The number of bytes that recovery would truncate from a torn tail.
    pub torn_bytes: u64,
}

impl Offline {
    /// Returns the membership after a restart, for an ensemble that started as `first`.
    pub fn membership(&self, first: &Membership) -> Membership {
        self.configs.membership(first)
    }

    /// Returns the version of the latest configuration in the snapshot and the log, committed or
    /// not. Returns zero if they contain no reconfiguration.
    pub fn last_reconfiguration(&self) -> Zxid {
        let of_snapshot = self.configs.snapshot.iter();
        let all = of_snapshot.flat_map(Membership::configurations);
        let versions = all
            .chain(&self.configs.logged)
            .map(|config| config.version());
        versions.max().unwrap_or(Zxid::ZERO)
    }
}

/// Runs a server's recovery code on `files` without changing them. An error is the reason why the
/// server would refuse to start.
///
/// ```
/// let disk = zab::format_files().into_iter().collect();
/// let found = zab::recover_offline(&disk).unwrap();
/// assert_eq!((found.last, found.blank), (zab::Zxid::ZERO, false));
/// assert!(zab::recover_offline(&Default::default()).unwrap().blank);
/// ```
pub fn recover_offline(files: &BTreeMap<FileName, Payload>) -> Result<Offline, String> {
    let mut recovery = Recovery::new(files.keys().copied(), true, InjectedBugs::NONE);
    loop {
        match recovery.next()? {
            Step::Read(file) => recovery.feed(file, files.get(&file).map(|bytes| &bytes[..])),
            Step::Done(state) => {
                return Ok(Offline {
                    generation: state.generation,
                    snapshot: state.snapshot,
                    chunks: state.chunks,
                    txns: state.txns,
                    last: state.last,
                    configs: state.configs,
                    accepted: state.accepted,
                    current: state.current,
                    blank: state.blank,
                    torn_bytes: state.torn_bytes,
                });
            }
        }
    }
}
