//! **Disk-only recovery**: a restart from a server's files yields the history that its disk
//! operations made durable. Nothing durable is missing, nothing truncated returns, and memory is
//! never ahead of the disk.
//!
//! The *tail* is the last zxid of a log. A snapshot from the leader (SNAP) replaces all earlier log
//! and snapshot files, and starts a new *generation* of them.
//!
//! The check runs `zab`'s full recovery at every crash and at the end, and rebuilds the tree after
//! every snapshot. At role changes it reads only new bytes. It also recovers a sample of the states
//! that a crash between two disk operations could leave. The rules are:
//!
//! - Recovery succeeds, unless the disk was damaged.
//! - The recovered tail is the durable tail. A crash may also keep unsynced appends, or interrupt a
//!   truncation or snapshot change after any of its operations.
//! - Every record has the bytes that were appended.
//! - The log continues from every retained snapshot, including the oldest, which is the fallback if
//!   newer ones are corrupt.
//! - The snapshot and the log must yield the latest configuration without the configuration file,
//!   because a server writes that file later.
//! - No snapshot is beyond the tail. A server breaks this rule if it truncates below a snapshot
//!   (ZOOKEEPER-4837) or takes a snapshot of uncommitted state (ZOOKEEPER-1558).
//! - The log reaches the last transaction that a fuzzy snapshot partly contains. A snapshot from a
//!   leader is exempt if that transaction is committed.
//! - A server in an election has applied exactly its durable log. No server applies transactions
//!   beyond its durable log, except for a received snapshot that is not yet installed on disk.
//!
//! After flipped bits or corrupt reads, recovery may fail and its result is not checked. A wiped
//! disk must be read as blank.
//!
//! Source: ZOOKEEPER-2845, 3642, 2832, 1489, 1264.

use super::CheckId::DiskOnlyRecovery as ID;
use super::check_log::{CheckLog, ZabFacts};
use super::decode::{self, Record};
use super::history::History;
use super::observed_ensemble::{ObservedEnsemble, Server};
use super::same_zxid_same_digest;
use std::collections::BTreeMap;
use zab::{FileName, Payload, Phase, Zxid};
use zabsim_collections::Lookup;
use zabsim_types::{ServerId, diagnosis};

pub(super) const NAME: &str = "disk-only-recovery";
pub(super) const ABOUT: &str =
    "a restart would recover exactly the durable history, and memory is never ahead of it.";

/// The contents of a server's files, by name.
pub type Files = BTreeMap<FileName, Payload>;

/// The state that lets the check read each log byte only once between crashes.
#[derive(Clone, Default)]
pub(super) struct DiskOnlyRecovery {
    /// The number of bytes already compared in each log file, indexed by server ID.
    checked_len: Vec<Lookup<FileName, u64>>,
    /// A reused buffer for decoded records.
    scratch: Vec<Record>,
}

impl DiskOnlyRecovery {
    /// Checks the files that a crashed server will find, and reloads its disk model from them.
    pub(super) fn at_crash(
        &mut self,
        ensemble: &mut ObservedEnsemble,
        check_log: &mut CheckLog,
        id: ServerId,
        files: &Files,
    ) {
        self.reset_progress(id);
        let server = ensemble.server(id);
        let offline = zab::recover_offline(files);
        let read = match &offline {
            Ok(offline) => {
                check_tail_after_crash(check_log, server, server.tail_range_at_crash, offline.last);
                self.read_history(
                    ensemble,
                    check_log,
                    id,
                    files,
                    offline.snapshot,
                    Some(offline.last),
                )
            }
            Err(reason) => {
                check_log.require(ID, server.may_misread(), || {
                    diagnosis!(
                        RecoveryFailed,
                        "{id} could not restart from its disk, which is undamaged: {reason}"
                    )
                    .about(id)
                    .with_error(reason)
                });
                self.read_history(ensemble, check_log, id, files, Zxid::ZERO, None)
            }
        };
        let epochs = offline.ok().map(|o| (o.accepted, o.current));
        ensemble.server_mut(id).disk.reload(files, read, epochs);
        let server = ensemble.server(id);
        if !server.may_misread() {
            // The history was just built from these bytes, so they need no comparison.
            for (name, synced) in server.disk.history.segments() {
                self.checked_len[id.0 as usize].insert(name, synced);
            }
        }
        check_no_snapshot_beyond_tail(check_log, server);
        check_oldest_snapshot(check_log, server, files);
    }

    /// Checks a server's durable files after a phase change.
    pub(super) fn at_role_change(
        &mut self,
        ensemble: &ObservedEnsemble,
        check_log: &mut CheckLog,
        id: ServerId,
        files: &Files,
    ) {
        let server = ensemble.server(id);
        if server.may_misread() {
            return;
        }
        if server.phase() == Some(Phase::Election) {
            let tail = server.disk.history.durable_tail();
            check_log.require(ID, server.applied == tail, || {
                diagnosis!(
                    TreeDiffersFromDisk,
                    "{id} starts an election with a tree at {}; a restart would recover {tail}",
                    server.applied
                )
                .about(id)
                .about_zxids([server.applied, tail])
                .lacking(id, server.applied, tail)
            });
        }
        self.check_new_bytes(ensemble, check_log, id, files);
        check_no_snapshot_beyond_tail(check_log, server);
        check_oldest_snapshot(check_log, server, files);
    }

    /// Checks a server's files at the end of the run, including the tree that they rebuild. The
    /// check at a crash does not rebuild the tree, because the real restart reports its digests.
    pub(super) fn at_end(
        &mut self,
        ensemble: &mut ObservedEnsemble,
        check_log: &mut CheckLog,
        id: ServerId,
        files: &Files,
    ) {
        let server = ensemble.server(id);
        if server.may_misread() {
            return;
        }
        self.check_new_bytes(ensemble, check_log, id, files);
        check_oldest_snapshot(check_log, server, files);
        let offline = match zab::recover_offline(files) {
            Ok(offline) => offline,
            Err(reason) => {
                check_log.violate(ID, || {
                    diagnosis!(
                        RecoveryFailed,
                        "{id} could not restart from its disk, which is undamaged: {reason}"
                    )
                    .about(id)
                    .with_error(reason)
                });
                return;
            }
        };
        // `files` contains only durable data, so recovery must end at the durable tail unless a
        // pending operation can still change that tail.
        let tail = server.disk.history.durable_tail();
        let (low, high) = server.disk.tail_range_after_crash();
        let has_pending_change = low < tail || high > server.disk.history.tail();
        let last = offline.last;
        check_log.require(
            ID,
            last == tail || has_pending_change && low <= last && last <= high,
            || {
                diagnosis!(
                    RecoveredTailDiffers,
                    "{id} would restart with a history that ends with {last}; its log is durable \
                     up to {tail}"
                )
                .about(id)
                .about_zxids([last, tail])
                .lacking(id, last, tail)
            },
        );
        check_rebuilt_tree(ensemble, check_log, id, &offline);
    }

    /// Checks that a newly written fuzzy snapshot and the log rebuild a correct tree. Most
    /// snapshots are never loaded by a restart, so no other check would read them.
    pub(super) fn at_snapshot(
        &mut self,
        ensemble: &mut ObservedEnsemble,
        check_log: &mut CheckLog,
        id: ServerId,
        files: &Files,
    ) {
        let server = ensemble.server(id);
        // The snapshot is usable only once the durable log has caught up with the tree.
        let is_usable = server.applied <= server.disk.history.durable_tail();
        if is_usable
            && !server.may_misread()
            && let Ok(offline) = zab::recover_offline(files)
        {
            check_rebuilt_tree(ensemble, check_log, id, &offline);
        }
    }

    /// Discards the comparison progress of a server whose log was truncated or replaced.
    pub(super) fn reset_progress(&mut self, id: ServerId) {
        let at = id.0 as usize;
        if at >= self.checked_len.len() {
            self.checked_len.resize_with(at + 1, Lookup::new);
        }
        self.checked_len[at].clear();
    }

    /// Compares the log bytes added since the last call with the appended records.
    fn check_new_bytes(
        &mut self,
        ensemble: &ObservedEnsemble,
        check_log: &mut CheckLog,
        id: ServerId,
        files: &Files,
    ) {
        let disk = &ensemble.server(id).disk;
        let history = &disk.history;
        let at = id.0 as usize;
        if at >= self.checked_len.len() {
            self.reset_progress(id);
        }
        for (name, synced) in history.segments() {
            if disk.is_truncating(name) {
                continue;
            }
            let from = self.checked_len[at].get(&name).copied().unwrap_or(0);
            let on_disk = files.get(&name).map_or(&[][..], |bytes| bytes);
            check_log.require(ID, on_disk.len() as u64 >= synced, || {
                diagnosis!(
                    SyncedBytesMissing,
                    "{id}'s {name} has {} durable bytes; {synced} were synced",
                    on_disk.len()
                )
                .about(id)
            });
            let Some(new) = on_disk.get(from as usize..synced as usize) else {
                continue;
            };
            self.scratch.clear();
            decode::read_records(new, &mut self.scratch);
            for record in &self.scratch {
                let same = ensemble.holds(history, record.zxid, record.hash);
                check_log.require(ID, same, || {
                    diagnosis!(
                        RecordBytesDiffer,
                        "{id}'s {name} has a record {} that was \
                         truncated or differs from the appended one",
                        record.zxid
                    )
                    .about(id)
                    .about_zxids([record.zxid])
                });
            }
            self.checked_len[at].insert(name, synced);
        }
    }

    /// Builds the history in `files` from `snapshot` and the records up to `last`. If `last` is
    /// `None`, reads up to the first unknown record.
    fn read_history(
        &mut self,
        ensemble: &ObservedEnsemble,
        check_log: &mut CheckLog,
        id: ServerId,
        files: &Files,
        snapshot: Zxid,
        last: Option<Zxid>,
    ) -> History {
        let generation = (files.keys())
            .filter_map(|name| match name {
                FileName::Snapshot { generation, .. } => Some(*generation),
                _ => None,
            })
            .max();
        let generation = generation.unwrap_or(0);
        let damaged = ensemble.server(id).may_misread();
        let mut history: Option<History> = None;
        for (name, bytes) in files {
            match name {
                FileName::Log { generation: g, .. } if *g == generation => {}
                _ => continue,
            }
            self.scratch.clear();
            decode::read_records(bytes, &mut self.scratch);
            let known = |r: &Record| {
                ensemble
                    .transactions
                    .get(r.zxid)
                    .is_some_and(|known_txn| known_txn.hash == r.hash)
            };
            let record_count = self.scratch.len();
            let valid_count = (self.scratch.iter())
                .take_while(|r| last.map_or_else(|| known(r), |last| r.zxid <= last))
                .count();
            self.scratch.truncate(valid_count);
            if damaged {
                // Recovery never reads the records up to its starting snapshot, so it can succeed
                // even if they are corrupt. Keep only the intact records after the snapshot.
                self.scratch.retain(|r| r.zxid > snapshot && known(r));
            }
            let kept_all = self.scratch.len() == record_count;
            for record in &self.scratch {
                check_log.require(ID, known(record), || {
                    diagnosis!(
                        RecordNeverAppended,
                        "{id}'s {name} has a record {} that was never appended",
                        record.zxid
                    )
                    .about(id)
                    .about_zxids([record.zxid])
                });
            }
            let history = history.get_or_insert_with(|| {
                let first = self.scratch.first().filter(|_| !damaged);
                let base = first.map_or(snapshot, |r| r.prev);
                History::from_snapshot(base, generation)
            });
            let end = match kept_all {
                true => bytes.len() as u64,
                false => self.scratch.last().map_or(0, |r| r.end),
            };
            history.append(
                *name,
                end,
                self.scratch.iter().map(|r| (r.zxid, r.hash, r.end)),
            );
        }
        history.unwrap_or_else(|| History::from_snapshot(snapshot, generation))
    }
}

/// Checks that a running server could restart from `files`, which a power loss could leave now.
pub(super) fn at_crash_state(
    ensemble: &mut ObservedEnsemble,
    check_log: &mut CheckLog,
    id: ServerId,
    files: &Files,
) {
    let server = ensemble.server(id);
    if server.may_misread() {
        return;
    }
    match zab::recover_offline(files) {
        Ok(offline) => {
            let range = server.disk.tail_range_after_crash();
            check_tail_after_crash(check_log, server, range, offline.last);
            check_rebuilt_tree(ensemble, check_log, id, &offline);
        }
        Err(reason) => check_log.violate(ID, || {
            diagnosis!(
                RecoveryFailed,
                "{id} could not restart if it lost power now: {reason}"
            )
            .about(id)
            .with_error(reason)
        }),
    }
}

/// Checks that a restart would rebuild the right tree and configuration for its last zxid.
fn check_rebuilt_tree(
    ensemble: &mut ObservedEnsemble,
    check_log: &mut CheckLog,
    id: ServerId,
    offline: &zab::Offline,
) {
    if let (Some(last), _) = ensemble.transactions.configs_at(offline.last) {
        let (recovered, last) = (offline.last_reconfiguration(), last.version());
        check_log.require(ID, recovered >= last, || {
            diagnosis!(
                StaleConfiguration,
                "{id}'s snapshot and log specify the configuration {recovered}, but their \
                 history has {last}"
            )
            .about(id)
            .about_zxids([recovered, last])
        });
    }
    if awaits_end_of_received_snapshot(ensemble, id, offline) {
        return;
    }
    let txns = offline.txns.iter().map(|txn| (txn.zxid, txn.payload()));
    let config = ensemble.first_configuration();
    let initial = ensemble.initial_state.as_deref();
    match zabsim_server::digest_from(initial, ensemble.injected, config, &offline.chunks, txns) {
        Ok((zxid, digest)) => {
            same_zxid_same_digest::on_applied(ensemble, check_log, id, zxid, digest)
        }
        Err(reason) => check_log.violate(ID, || {
            diagnosis!(
                TreeRebuildFailed,
                "{id} could not rebuild its tree from its disk, which is undamaged: {reason}"
            )
            .about(id)
            .with_error(reason)
        }),
    }
}

/// Whether recovery starts from a leader's snapshot that partly contains committed transactions
/// beyond the log. No tree can be rebuilt from such a disk.
///
/// A leader keeps committing while it sends a snapshot, and those commits follow NEWLEADER. The
/// learner can install the snapshot and lose its link before it logs them. That is safe: a server
/// that lacks a committed transaction cannot lead, and its next leader sends the transaction before
/// the server can serve.
fn awaits_end_of_received_snapshot(
    ensemble: &ObservedEnsemble,
    id: ServerId,
    offline: &zab::Offline,
) -> bool {
    let received = &ensemble.server(id).received_snapshots;
    received.contains(&offline.snapshot)
        && zabsim_server::snapshot_end(&offline.chunks)
            .is_some_and(|end| end > offline.last && ensemble.transactions.is_committed(end))
}

/// Checks that the recovered tail `last` is within the range that the crash could leave.
fn check_tail_after_crash(
    check_log: &mut CheckLog,
    server: &Server,
    (durable, issued): (Zxid, Zxid),
    last: Zxid,
) {
    if server.may_misread() {
        return;
    }
    check_log.require(ID, durable <= last && last <= issued, || {
        diagnosis!(
            TailAfterCrashOutOfRange,
            "{} would restart with a history that ends with {last}; its log was durable up to \
             {durable} and written up to {issued}",
            server.id
        )
        .about(server.id)
        .about_zxids([last, durable, issued])
        .lacking(server.id, last, durable)
    });
}

/// Checks that there is no gap between the oldest snapshot and the first log segment. A segment's
/// file name holds the last zxid before the segment, plus one.
fn check_oldest_snapshot(check_log: &mut CheckLog, server: &Server, files: &Files) {
    let current_generation = server.disk.history.generation();
    let oldest = files.keys().find_map(|name| match name {
        FileName::Snapshot { generation, zxid } if *generation == current_generation => Some(*zxid),
        _ => None,
    });
    let log_start = files.keys().find_map(|name| match name {
        FileName::Log { generation, first } if *generation == current_generation => Some(*first),
        _ => None,
    });
    let (Some(oldest), Some(log_start)) = (oldest, log_start) else {
        return;
    };
    let is_contiguous = log_start <= Zxid(oldest.0 + 1);
    check_log.require(ID, is_contiguous || server.may_misread(), || {
        diagnosis!(
            GapAfterOldestSnapshot,
            "{} keeps a snapshot of {oldest}, but its log starts at {log_start}, so it cannot \
             recover if the newer snapshots are corrupt",
            server.id
        )
        .about(server.id)
        .about_zxids([oldest, log_start])
    });
}

/// Checks that no snapshot of the current generation is newer than the end of the log.
fn check_no_snapshot_beyond_tail(check_log: &mut CheckLog, server: &Server) {
    let history = &server.disk.history;
    let beyond = (server.disk.snapshots.iter())
        .rfind(|(g, z)| *g == history.generation() && *z > history.tail());
    check_log.require(ID, beyond.is_none() || server.may_misread(), || {
        let (_, zxid) = beyond.copied().unwrap_or_default();
        diagnosis!(
            SnapshotBeyondLog,
            "{} keeps a snapshot of {zxid} while its log ends with {}, so a restart would restore \
             truncated transactions",
            server.id,
            history.tail()
        )
        .about(server.id)
        .about_zxids([zxid, history.tail()])
        .lacking(server.id, history.tail(), zxid)
    });
}

/// Checks that the tail that `server` reports after recovery matches its disk.
pub(super) fn on_recovered(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    server: ServerId,
    last: Zxid,
) {
    let s = ensemble.server(server);
    let tail = s.disk.history.tail();
    check_log.require(ID, last == tail || s.may_misread(), || {
        diagnosis!(
            RecoveredWrongTail,
            "{server} has recovered a history that ends with {last}; its log on disk ends with \
             {tail}"
        )
        .about(server)
        .about_zxids([last, tail])
        .lacking(server, last, tail)
    });
}

/// Checks that a truncation that `server` reports as durable has reached its disk.
pub(super) fn on_truncated(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    server: ServerId,
    to: Zxid,
) {
    let s = ensemble.server(server);
    let tail = s.disk.history.tail();
    check_log.require(ID, tail == to, || {
        diagnosis!(
            TruncationNotOnDisk,
            "{server} treats its log as truncated to {to}; its log on disk ends with {tail}"
        )
        .about(server)
        .about_zxids([to, tail])
    });
    check_no_snapshot_beyond_tail(check_log, s);
}

/// Checks that a tree that reached `zxid`, by a transaction or snapshot, is not ahead of the disk.
#[inline]
pub(super) fn on_applied(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    server: ServerId,
    zxid: Zxid,
) {
    let s = ensemble.server(server);
    let tail = s.disk.history.durable_tail();
    let in_memory = s.snap_in_memory.is_some_and(|snap| zxid <= snap);
    check_log.require(ID, zxid <= tail || in_memory, || {
        diagnosis!(
            AppliedBeforeDurable,
            "{server} applies {zxid}, but its log is durable only up to {tail}{}",
            match s.snap_in_memory {
                Some(snap) => format!(", and the snapshot that it received ends at {snap}"),
                None => String::new(),
            }
        )
        .about(server)
        .about_zxids([zxid, tail].into_iter().chain(s.snap_in_memory))
        .lacking(server, tail, zxid)
    });
}
