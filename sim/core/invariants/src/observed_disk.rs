//! The checks' model of one server's disk. An operation takes effect only when its completion is
//! observed, so the model shows what is durable independently of the server's own reports.

use super::decode;
use super::history::History;
use std::collections::{BTreeMap, VecDeque};
use zab::{DiskOp, Epoch, FileName, Payload, Ticket, Zxid};
use zabsim_collections::SortedSet;

/// A disk operation that is awaiting completion.
#[derive(Clone, Hash, Debug)]
enum Pending {
    /// An fsync, which makes the first `len` bytes of `file` durable.
    Synced { file: FileName, len: u64 },
    /// A write of acceptedEpoch. `None` means that the bytes are malformed.
    Accepted(Option<Epoch>),
    /// A write of currentEpoch. `None` means that the bytes are malformed.
    Current(Option<Epoch>),
    /// A write of the file that marks the disk as able to vote.
    Initialized,
    /// A rename, such as the one that completes a snapshot.
    Renamed { to: FileName },
    /// A truncation of `file` to `len` bytes.
    Truncated { file: FileName, len: u64 },
    /// A deletion of `file`.
    Deleted { file: FileName },
    /// A write of a file that the model does not track.
    Other,
}

impl Pending {
    /// Whether this operation renames, truncates or deletes a file.
    fn changes_history(&self) -> bool {
        matches!(
            self,
            Pending::Renamed { .. } | Pending::Truncated { .. } | Pending::Deleted { .. }
        )
    }
}

/// The change to the disk model that a completed operation causes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum DiskChange {
    /// More of the log is durable.
    Log,
    /// acceptedEpoch changed from `before`.
    Accepted { before: Option<Epoch> },
    /// currentEpoch changed from `before`.
    Current { before: Option<Epoch> },
    /// A file was truncated or deleted.
    Removed,
    /// A snapshot from a leader replaced the history.
    Installed,
    /// Nothing that needs a check.
    Nothing,
}

/// A model of a server's disk, built from its operations.
#[derive(Clone, Hash, Debug)]
pub(super) struct Disk {
    pub(super) history: History,
    /// The generation and zxid of each complete snapshot. The *generation* is the number of times
    /// that a snapshot from a leader had replaced the database.
    pub(super) snapshots: SortedSet<(u32, Zxid)>,
    /// The durable acceptedEpoch, or `None` if there is no valid file.
    pub(super) accepted: Option<Epoch>,
    /// The durable currentEpoch, or `None` if there is no valid file.
    pub(super) current: Option<Epoch>,
    /// Whether the currentEpoch file exists.
    has_current_file: bool,
    /// Whether the disk is durably marked as able to vote. If not, the server counts toward no
    /// quorum.
    pub(super) is_initialized: bool,
    /// The operations that were issued and have not completed, oldest first.
    pending: VecDeque<(Ticket, Pending)>,
}

impl Disk {
    /// Returns the freshly formatted disk of an initial member, with this acceptedEpoch and an
    /// empty snapshot.
    pub(super) fn new(accepted: Epoch) -> Disk {
        Disk {
            history: History::default(),
            snapshots: SortedSet::from_iter([(0, Zxid::ZERO)]),
            accepted: Some(accepted),
            current: Some(Epoch(0)),
            has_current_file: true,
            is_initialized: true,
            pending: VecDeque::new(),
        }
    }

    /// The disk of a server outside the initial configuration. Its missing epoch files read as
    /// zero.
    pub(super) fn blank() -> Disk {
        Disk {
            snapshots: SortedSet::new(),
            has_current_file: false,
            is_initialized: false,
            ..Disk::new(Epoch(0))
        }
    }

    /// Whether a pending truncation, deletion or snapshot installation affects this log file, which
    /// may then hold either its old or its new contents.
    pub(super) fn is_truncating(&self, log: FileName) -> bool {
        self.pending.iter().any(|(_, p)| match p {
            Pending::Truncated { file, .. } | Pending::Deleted { file } => *file == log,
            Pending::Renamed {
                to: FileName::Snapshot { generation, .. },
            } => *generation > self.history.generation(),
            _ => false,
        })
    }

    /// The lowest and highest log tail that a crash could leave, given that any prefix of the
    /// pending operations may complete.
    pub(super) fn tail_range_after_crash(&self) -> (Zxid, Zxid) {
        let (mut low, mut high) = (self.history.durable_tail(), self.history.tail());
        if self.pending.iter().any(|(_, p)| p.changes_history()) {
            let mut after = self.clone();
            while let Some(&(ticket, _)) = after.pending.front() {
                after.complete(ticket);
                low = low.min(after.history.durable_tail());
                high = high.max(after.history.tail());
            }
        }
        (low, high)
    }

    /// Whether the server may report `epoch` as its currentEpoch. Without that file, each recovery
    /// derives the value from the log's tail, even if the server did not crash.
    pub(super) fn allows_current(&self, epoch: Epoch) -> bool {
        self.current == Some(epoch)
            || !self.has_current_file && epoch <= self.history.durable_tail().epoch()
    }

    /// Whether a write of acceptedEpoch is pending.
    pub(super) fn is_writing_accepted_epoch(&self) -> bool {
        (self.pending.iter()).any(|(_, p)| matches!(p, Pending::Accepted(_)))
    }

    /// Discards the operations that were in flight at a crash.
    pub(super) fn discard_pending(&mut self) {
        self.pending.clear();
    }

    /// Records an operation as pending. Ignores appends, listings and reads.
    pub(super) fn issue(&mut self, op: &DiskOp) {
        let (ticket, pending) = match op {
            DiskOp::Append { .. } | DiskOp::List { .. } | DiskOp::Read { .. } => return,
            DiskOp::Sync { file, ticket } => {
                let len = self.history.len_of(*file);
                (*ticket, Pending::Synced { file: *file, len })
            }
            DiskOp::Replace {
                file,
                bytes,
                ticket,
            } => {
                let pending = match file {
                    FileName::AcceptedEpoch => Pending::Accepted(decode::read_epoch(bytes)),
                    FileName::CurrentEpoch => Pending::Current(decode::read_epoch(bytes)),
                    FileName::Initialized => Pending::Initialized,
                    _ => Pending::Other,
                };
                (*ticket, pending)
            }
            DiskOp::Rename { to, ticket, .. } => (*ticket, Pending::Renamed { to: *to }),
            DiskOp::Truncate { file, len, ticket } => (
                *ticket,
                Pending::Truncated {
                    file: *file,
                    len: *len,
                },
            ),
            DiskOp::Delete { file, ticket } => (*ticket, Pending::Deleted { file: *file }),
        };
        self.pending.push_back((ticket, pending));
    }

    /// Resets the model to the files that a restart will find. `epochs` holds the recovered
    /// acceptedEpoch and currentEpoch, or `None` if recovery fails.
    pub(super) fn reload(
        &mut self,
        files: &BTreeMap<FileName, Payload>,
        history: History,
        epochs: Option<(Epoch, Epoch)>,
    ) {
        self.history.reload(history);
        self.pending.clear();
        self.has_current_file = files.contains_key(&FileName::CurrentEpoch);
        self.is_initialized = files.contains_key(&FileName::Initialized);
        self.snapshots = (files.keys())
            .filter_map(|name| match name {
                FileName::Snapshot { generation, zxid } => Some((*generation, *zxid)),
                _ => None,
            })
            .collect();
        if let Some((accepted, current)) = epochs {
            self.accepted = Some(accepted);
            self.current = Some(current);
        }
    }

    /// Applies the pending operation with this ticket, and returns what it changed.
    pub(super) fn complete(&mut self, ticket: Ticket) -> DiskChange {
        let Some(at) = self.pending.iter().position(|(t, _)| *t == ticket) else {
            return DiskChange::Nothing;
        };
        match self.pending.remove(at).map(|(_, p)| p) {
            Some(Pending::Synced { file, len }) => {
                self.history.on_synced(file, len);
                DiskChange::Log
            }
            Some(Pending::Accepted(epoch)) => DiskChange::Accepted {
                before: std::mem::replace(&mut self.accepted, epoch),
            },
            Some(Pending::Current(epoch)) => {
                self.has_current_file = true;
                DiskChange::Current {
                    before: std::mem::replace(&mut self.current, epoch),
                }
            }
            Some(Pending::Initialized) => {
                self.is_initialized = true;
                DiskChange::Nothing
            }
            Some(Pending::Renamed {
                to: FileName::Snapshot { generation, zxid },
            }) => {
                self.snapshots.insert((generation, zxid));
                if generation > self.history.generation() {
                    self.history.on_snapshot_installed(generation, zxid);
                    return DiskChange::Installed;
                }
                DiskChange::Nothing
            }
            Some(Pending::Truncated { file, len }) => {
                self.history.on_truncated(file, len);
                DiskChange::Removed
            }
            Some(Pending::Deleted { file }) => {
                if let FileName::Snapshot { generation, zxid } = file {
                    self.snapshots.remove(&(generation, zxid));
                }
                self.history.on_deleted(file);
                DiskChange::Removed
            }
            Some(Pending::Renamed { .. } | Pending::Other) | None => DiskChange::Nothing,
        }
    }
}
