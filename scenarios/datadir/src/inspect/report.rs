//! The result of an inspection. Its JSON form is stable.

use crate::Txn;
use serde::{Serialize, Serializer};
use std::fmt;
use zabsim_types::Zxid;

/// A zxid or session ID in hexadecimal, as in ZooKeeper's logs. In JSON it is a string, because
/// many parsers lose the precision of 64-bit numbers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[non_exhaustive]
pub struct Hex(pub u64);

impl From<Zxid> for Hex {
    fn from(zxid: Zxid) -> Hex {
        Hex(zxid.0)
    }
}

impl fmt::Display for Hex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:#x}", self.0)
    }
}

impl Serialize for Hex {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// A summary of each server's directory, and the problems found in the directories.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Report {
    /// The version of the JSON form.
    pub schema: u32,
    /// One summary per directory, in the order given.
    pub servers: Vec<ServerSummary>,
    /// The problems, followed by the harmless findings.
    pub findings: Vec<Finding>,
    /// The number of findings that are not listed, because a server has too many of one kind.
    pub findings_omitted: u64,
    /// The transactions that affect the subject, in zxid order. `None` without a subject.
    pub history: Option<Vec<Transaction>>,
}

/// The contents of one server's directory.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct ServerSummary {
    /// The path that the user gave, which identifies the server in the report.
    pub name: String,
    /// The number in `myid`, or `None` if the file is missing or invalid.
    pub id: Option<u64>,
    /// The number in `currentEpoch`, or `None` if the file is missing or invalid.
    pub current_epoch: Option<u64>,
    /// The number in `acceptedEpoch`, or `None` if the file is missing or invalid.
    pub accepted_epoch: Option<u64>,
    /// The highest zxid of an intact transaction or snapshot.
    pub last_zxid: Hex,
    /// The snapshots, oldest first.
    pub snapshots: Vec<SnapshotSummary>,
    /// The logs, oldest first.
    pub logs: Vec<LogSummary>,
    /// The logged part of each epoch, oldest first.
    pub epochs: Vec<LogSummary>,
}

/// The contents of a snapshot.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct SnapshotSummary {
    /// The file's name.
    pub name: String,
    /// The last transaction that the snapshot is certain to contain.
    pub zxid: Hex,
    /// The number of nodes, or `None` if the file is damaged.
    pub nodes: Option<u64>,
    /// The number of sessions, or `None` if the file is damaged.
    pub sessions: Option<u64>,
}

/// The intact transactions of a log file or of an epoch.
#[derive(Clone, Debug, Default, Serialize)]
#[non_exhaustive]
pub struct LogSummary {
    /// The file's name, or the epoch's number.
    pub name: String,
    /// The number of transactions.
    pub transactions: u64,
    /// The first zxid, or `None` if there is no transaction.
    pub first_zxid: Option<Hex>,
    /// The last zxid, or `None` if there is no transaction.
    pub last_zxid: Option<Hex>,
    /// The first transaction's time, in milliseconds since the Unix epoch.
    pub first_time_ms: Option<i64>,
    /// The last transaction's time, in milliseconds since the Unix epoch.
    pub last_time_ms: Option<i64>,
}

impl LogSummary {
    pub(super) fn new(name: String) -> LogSummary {
        LogSummary {
            name,
            ..LogSummary::default()
        }
    }

    pub(super) fn add(&mut self, txn: &Txn) {
        self.transactions += 1;
        self.first_zxid.get_or_insert(txn.zxid.into());
        self.first_time_ms.get_or_insert(txn.time_ms);
        (self.last_zxid, self.last_time_ms) = (Some(txn.zxid.into()), Some(txn.time_ms));
    }
}

/// The kinds of findings.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum FindingKind {
    /// A file is truncated or corrupt.
    Damaged,
    /// A log skips transactions, and no snapshot replaces them.
    Gap,
    /// Servers logged different transactions under one zxid.
    Divergent,
    /// A log repeats a zxid or goes back to an earlier one.
    OutOfOrder,
    /// The epoch files contradict each other or the log.
    Epoch,
    /// Servers with the same last zxid would restart with different trees.
    TreesDiffer,
    /// The directory lacks logs, which hides gaps, or snapshots, which a server needs to start.
    Incomplete,
    /// A log skips transactions that a snapshot contains. This is harmless.
    CoveredGap,
    /// A log has transactions that a later epoch dropped. This is harmless.
    Uncommitted,
    /// The server refuses to start, for a reason that has no other kind.
    CannotStart,
}

/// One problem or remark.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Finding {
    /// The kind of problem or remark.
    pub kind: FindingKind,
    /// Whether the finding indicates damage or data loss.
    pub is_problem: bool,
    /// The [name](ServerSummary::name) of the affected server.
    pub server: String,
    /// A description for people.
    pub message: String,
    /// The affected file, if there is a single one.
    pub file: Option<String>,
    /// The offset in `file`, in bytes. For a gap, this is the offset of the first record after the
    /// gap.
    pub offset: Option<u64>,
    /// The first affected zxid, if known.
    pub first_zxid: Option<Hex>,
    /// The last affected zxid, if known.
    pub last_zxid: Option<Hex>,
    /// The first few affected transactions that some server has.
    pub transactions: Vec<Transaction>,
}

impl Finding {
    pub(super) fn new(kind: FindingKind, server: &str) -> Finding {
        Finding {
            kind,
            is_problem: !matches!(kind, FindingKind::CoveredGap | FindingKind::Uncommitted),
            server: server.to_owned(),
            message: String::new(),
            file: None,
            offset: None,
            first_zxid: None,
            last_zxid: None,
            transactions: Vec::new(),
        }
    }
}

/// A transaction, and the servers that logged it.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Transaction {
    /// The transaction's ID.
    pub zxid: Hex,
    /// The leader's wall clock, in milliseconds since the Unix epoch.
    pub time_ms: i64,
    /// The session that caused the transaction.
    pub session: Hex,
    /// A description of the effect, without the data.
    pub change: String,
    /// The [names](ServerSummary::name) of the servers.
    pub servers: Vec<String>,
}

impl Transaction {
    pub(super) fn new(txn: &Txn, servers: Vec<String>) -> Transaction {
        Transaction {
            zxid: txn.zxid.into(),
            time_ms: txn.time_ms,
            session: Hex(txn.session.0 as u64),
            change: txn.change.to_string(),
            servers,
        }
    }
}
