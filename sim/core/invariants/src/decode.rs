//! Decodes the bytes of individual disk operations: the records in a log append, and the epoch in
//! an epoch file.
//!
//! Recovery of a whole disk is left to [`zab::recover_offline`]. Records are compared by an
//! independent hash of all their bytes, not by the checksum stored in them.

use xxhash_rust::xxh3::xxh3_64;
use zab::{Epoch, Txn, Zxid};

/// A transaction found in the bytes of a log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Record {
    pub(super) zxid: Zxid,
    /// The zxid of the preceding transaction.
    pub(super) prev: Zxid,
    /// The hash of the whole record.
    pub(super) hash: u64,
    /// The offset of the record's end in the decoded bytes.
    pub(super) end: u64,
}

impl Record {
    /// The record of a transaction that a leader proposes.
    pub(super) fn of(txn: &Txn) -> Record {
        Record {
            zxid: txn.zxid,
            prev: txn.prev,
            hash: xxh3_64(&txn.record),
            end: txn.record.len() as u64,
        }
    }
}

// Magic numbers and lengths from `zab`'s modules `log` and `storage::format`. All integers are
// little-endian.
const SEGMENT_MAGIC: &[u8] = b"ZLOG";
const MARK_MAGIC: &[u8] = b"ZMRK";
const RECORD_MAGIC: &[u8] = b"ZREC";
const RECONFIGURATION_MAGIC: &[u8] = b"ZCFG";
const SEGMENT_LEN: usize = 24;
const MARK_LEN: usize = 24;
const RECORD_HEADER_LEN: usize = 28;

/// Appends the transactions in the complete frames of `bytes` to `into`. Returns the offset at
/// which the complete frames end. A *frame* is a log file's header, a record, or a mark that states
/// how much of the file is durable.
pub(super) fn read_records(bytes: &[u8], into: &mut Vec<Record>) -> usize {
    let mut at = 0;
    while let Some(frame) = bytes.get(at..).filter(|rest| rest.len() >= 4) {
        let len = match &frame[..4] {
            SEGMENT_MAGIC => SEGMENT_LEN,
            MARK_MAGIC => MARK_LEN,
            // A record's header has the zxid at offset 8, the preceding zxid at 16 and the
            // payload's length at 24.
            RECORD_MAGIC | RECONFIGURATION_MAGIC if frame.len() >= RECORD_HEADER_LEN => {
                RECORD_HEADER_LEN + u64_at(frame, 24, 4) as usize
            }
            _ => break,
        };
        let Some(frame) = frame.get(..len) else {
            break;
        };
        let zxid = match &frame[..4] {
            RECORD_MAGIC | RECONFIGURATION_MAGIC => Some(Zxid(u64_at(frame, 8, 8))),
            _ => None,
        };
        // Stop at a header that was torn at a sector boundary. Such a header ends in zeros, so it
        // looks like an empty transaction of epoch 0.
        if zxid.is_some_and(|zxid| zxid.epoch() == Epoch(0)) {
            break;
        }
        at += len;
        if let Some(zxid) = zxid {
            into.push(Record {
                zxid,
                prev: Zxid(u64_at(frame, 16, 8)),
                hash: xxh3_64(frame),
                end: at as u64,
            });
        }
    }
    at
}

/// Reads a little-endian integer of `len` bytes at offset `at`.
fn u64_at(bytes: &[u8], at: usize, len: usize) -> u64 {
    let mut word = [0; 8];
    word[..len].copy_from_slice(&bytes[at..at + len]);
    u64::from_le_bytes(word)
}

const EPOCH_MAGIC: &[u8] = b"ZEPO";
const EPOCH_LEN: usize = 16;

/// Decodes an acceptedEpoch or currentEpoch file. Returns `None` if it is malformed.
pub(super) fn read_epoch(bytes: &[u8]) -> Option<Epoch> {
    if bytes.len() != EPOCH_LEN || !bytes.starts_with(EPOCH_MAGIC) {
        return None;
    }
    // The epoch follows the magic number, the checksum and the file kind.
    Some(Epoch(u64_at(bytes, 12, 4) as u32))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_torn_header_is_not_a_transaction() {
        let whole = Txn::new(Zxid::new(Epoch(1), 7), Zxid(0), b"payload");
        let mut bytes = whole.record.to_vec();
        // The sector ends within the zxid; the next one was never written.
        bytes.extend_from_slice(&whole.record[..10]);
        bytes.extend_from_slice(&[0; 60]);
        let mut found = Vec::new();
        assert_eq!(read_records(&bytes, &mut found), whole.record.len());
        assert_eq!(found.len(), 1);
    }
}
