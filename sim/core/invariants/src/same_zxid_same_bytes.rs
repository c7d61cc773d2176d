//! **Same zxid, same bytes**: a zxid always denotes the same transaction, byte for byte, on every
//! server.
//!
//! The check compares a 64-bit hash of the record, and its predecessor, at every proposal, log
//! append and read from disk.
//!
//! Source: ZAB, DSN'11 §IV (a zxid identifies a transaction); ZooKeeper TLA+ specification,
//! `TxnEqual`; ZOOKEEPER-335.

use super::CheckId::SameZxidSameBytes as ID;
use super::check_log::{CheckLog, ZabFacts};
use super::decode::Record;
use super::known_transactions::KnownTxn;
use zabsim_types::{ServerId, diagnosis};

pub(super) const NAME: &str = "same-zxid-same-bytes";
pub(super) const ABOUT: &str = "a zxid identifies the same bytes on every server.";

/// Compares `record` with `known_txn`, the first record seen with its zxid. `None` means that the
/// zxid is implausibly far beyond all others.
#[inline]
pub(super) fn on_record(
    check_log: &mut CheckLog,
    server: ServerId,
    record: &Record,
    known_txn: Option<&KnownTxn>,
) {
    let same = known_txn.is_some_and(|f| f.hash == record.hash && f.prev == record.prev);
    check_log.require(ID, same, || match known_txn {
        Some(known_txn) => diagnosis!(
            RecordDiffers,
            "{server} holds {} after {} with record hash {:016x}; {} had it first, after {} with \
             hash {:016x}",
            record.zxid,
            record.prev,
            record.hash,
            known_txn.seen_at,
            known_txn.prev,
            known_txn.hash
        )
        .about((server, known_txn.seen_at))
        .about_zxids([record.zxid, record.prev, known_txn.prev]),
        None => diagnosis!(
            ZxidOutOfRange,
            "{server} holds {}, which is far beyond all other zxids of its epoch",
            record.zxid
        )
        .about(server)
        .about_zxids([record.zxid]),
    });
}
