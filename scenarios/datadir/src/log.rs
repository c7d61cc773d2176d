//! Parses transaction log files.
//!
//! A log contains a header, records, and zeros that the server preallocated. A record consists of
//! an Adler-32 checksum in eight bytes, a four-byte length, the transaction and the byte `B`.

use crate::jute::{self, FileFields};
use crate::{Damage, Txn};

/// The first bytes of a transaction log.
pub(crate) const MAGIC: [u8; 4] = *b"ZKLG";

/// The size of a record's checksum and length, in bytes.
pub(crate) const PREFIX_BYTES: usize = 12;

/// The byte that ends every record.
const RECORD_END: u8 = b'B';

/// An iterator over the transactions in a log, each with the offset of its record.
///
/// After a damaged record, it yields one error and resumes at the next intact record. A real server
/// stops there instead.
pub struct Records<'a> {
    bytes: &'a [u8],
    /// The offset of the next record, or 0 before the header has been read.
    at: usize,
    /// The offset after the last nonzero byte.
    end: usize,
    /// The number of bytes that searches for an intact record may still checksum. The limit keeps
    /// the time linear in the size of the file.
    budget: usize,
}

impl<'a> Records<'a> {
    /// Starts at the beginning of a log file.
    pub fn new(bytes: &'a [u8]) -> Records<'a> {
        const BLOCK: [u8; 4096] = [0; 4096];
        let mut used = bytes;
        while let Some(rest) = used.strip_suffix(&BLOCK) {
            used = rest;
        }
        let last = used.iter().rposition(|byte| *byte != 0);
        Records {
            bytes,
            at: 0,
            end: last.map_or(0, |last| last + 1),
            // Searches may checksum up to four times the size of the file.
            budget: bytes.len().saturating_mul(4),
        }
    }

    /// Moves past the damaged record at `at`, to the next record with a valid checksum.
    fn skip_damage(&mut self) {
        self.at += 1;
        while self.at < self.end {
            if let Ok((checksum, body)) = split_record(&self.bytes[self.at..]) {
                if !self.charge(body.len()) {
                    break;
                }
                if checksum == adler2::adler32_slice(body) {
                    return;
                }
            }
            self.at += 1;
        }
        self.at = self.at.max(self.end);
    }

    /// Deducts `bytes` from the budget, and returns whether it sufficed.
    fn charge(&mut self, bytes: usize) -> bool {
        self.budget = self.budget.saturating_sub(bytes);
        self.budget > 0
    }
}

impl Iterator for Records<'_> {
    type Item = Result<(u64, Txn), Damage>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.at == 0 {
            let mut reader = jute::reader(self.bytes, 0);
            if let Err(damage) = reader.header(MAGIC, "transaction log") {
                self.skip_damage();
                return Some(Err(damage));
            }
            self.at = reader.at;
        }
        let at = self.at;
        if at >= self.end {
            return None;
        }
        Some(match read_record(&self.bytes[at..]) {
            Ok((txn, length)) => {
                self.at += length;
                Ok((at as u64, txn))
            }
            Err(reason) => {
                let checked = split_record(&self.bytes[at..]).map_or(0, |(_, body)| body.len());
                self.charge(checked);
                // A crash during a write leaves a record that ends in the preallocated zeros.
                let is_torn = declared_size(&self.bytes[at..]) > self.end - at;
                self.skip_damage();
                match is_torn && self.at >= self.end {
                    true => Err(Damage::new(at, "truncated last record")),
                    false => Err(Damage::new(at, reason)),
                }
            }
        })
    }
}

/// The size that the record at the start of `bytes` claims to have, in bytes.
pub(crate) fn declared_size(bytes: &[u8]) -> usize {
    let length = bytes.get(8..).and_then(<[u8]>::first_chunk);
    let length = length.map_or(0, |length| u32::from_be_bytes(*length) as usize);
    length.saturating_add(PREFIX_BYTES + 1)
}

/// Returns the checksum and the transaction's bytes of the record at the start of `bytes`.
fn split_record(bytes: &[u8]) -> Result<(u32, &[u8]), &'static str> {
    let end = declared_size(bytes);
    let record = bytes.get(..end).ok_or("record with an invalid length")?;
    let checksum = record.first_chunk().map(|it| u64::from_be_bytes(*it));
    let checksum = checksum.and_then(|checksum| u32::try_from(checksum).ok());
    match (checksum, &record[PREFIX_BYTES..]) {
        (_, [_]) => Err("zeros in place of a record"),
        (None, _) => Err("record with an invalid checksum"),
        (Some(checksum), [body @ .., RECORD_END]) => Ok((checksum, body)),
        _ => Err("record without an end marker"),
    }
}

/// Decodes the record at the start of `bytes`, and also returns its size in bytes.
pub(crate) fn read_record(bytes: &[u8]) -> Result<(Txn, usize), String> {
    let (checksum, body) = split_record(bytes)?;
    if checksum != adler2::adler32_slice(body) {
        return Err("checksum mismatch in the record".to_owned());
    }
    let txn = Txn::read(&mut jute::reader(body, 0));
    let txn = txn.map_err(|damage| format!("{} in the record", damage.reason))?;
    Ok((txn, PREFIX_BYTES + body.len() + 1))
}
