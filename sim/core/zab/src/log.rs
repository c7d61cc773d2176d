//! The transaction log's file format (ZooKeeper's `FileTxnLog`), and the rules that distinguish a
//! torn tail from corruption.
//!
//! The log is split into files called *segments*. A segment is a header followed by *frames*, which
//! are records or durability marks. Integers are little-endian and checksums are CRC-32. Sizes are
//! in parentheses, in bytes. A *generation* counts the times that a leader's snapshot has replaced
//! the database.
//!
//! | Item | Layout |
//! | --- | --- |
//! | header | magic, checksum, version, generation, first zxid (24) |
//! | record | magic, checksum, zxid, previous zxid, payload length (28), payload |
//! | reconfiguration | a record whose payload starts with a length (4) and a configuration |
//! | durability mark | magic, checksum, the mark's own offset, durable length (24) |
//!
//! A **record** is identical on all servers and names the preceding zxid, so gaps are detectable.
//! Differs from ZooKeeper, which does not notice a missing segment in the middle of the log. A
//! reconfiguration has its own magic number.
//!
//! A **durability mark** is local to one server. It states how many bytes of the file had been
//! fsynced when the mark was written.
//!
//! # Failure model
//!
//! A crash may lose *any subset* of the unsynced writes. It can therefore leave a bad record that
//! is followed by good ones. Such a *torn tail* was never acknowledged, so recovery truncates the
//! log at the bad record. But if a later mark declares the bad bytes durable, the disk has
//! corrupted data that this server promised to keep, and the server must not vote with what
//! remains. A segment that has a successor is entirely durable, because the successor is created
//! only after the segment's last fsync.
//!
//! Corruption of the last fsynced batch looks like a torn tail, because no mark covers it yet.

use crate::api::membership::Configuration;
use crate::{FileName, Txn, Zxid};
use crc32fast::Hasher;
use std::sync::{Arc, LazyLock};

const SEGMENT_MAGIC: u32 = u32::from_le_bytes(*b"ZLOG");
const RECORD_MAGIC: u32 = u32::from_le_bytes(*b"ZREC");
const RECONFIG_MAGIC: u32 = u32::from_le_bytes(*b"ZCFG");
const MARK_MAGIC: u32 = u32::from_le_bytes(*b"ZMRK");
const VERSION: u32 = 1;

/// The size of a segment header in bytes.
pub(crate) const SEGMENT_HEADER_LEN: usize = 24;
const RECORD_HEADER_LEN: usize = 28;
/// The size of a mark in bytes.
pub(crate) const MARK_LEN: usize = 24;

impl Txn {
    /// Encodes transaction `zxid`, which follows `prev` in the log.
    ///
    /// # Panics
    ///
    /// Panics if `zxid` is not greater than `prev`, or if the payload is 4 GiB or larger.
    pub fn new(zxid: Zxid, prev: Zxid, payload: &[u8]) -> Txn {
        Txn::encode(RECORD_MAGIC, zxid, prev, &[payload])
    }

    /// Encodes a reconfiguration that follows `prev` in the log. Its zxid is `config`'s version.
    pub fn reconfigure(prev: Zxid, config: &Configuration, payload: &[u8]) -> Txn {
        let mut body = Vec::new();
        config.encode(&mut body);
        let len = u32::try_from(body.len()).expect("a configuration has less than 4 GiB");
        Txn::encode(
            RECONFIG_MAGIC,
            config.version(),
            prev,
            &[&len.to_le_bytes(), &body, payload],
        )
    }

    /// Builds a record whose payload is the concatenation of `parts`.
    fn encode(magic: u32, zxid: Zxid, prev: Zxid, parts: &[&[u8]]) -> Txn {
        assert!(
            zxid > prev,
            "{zxid} must be greater than its predecessor {prev}"
        );
        let len: usize = parts.iter().map(|part| part.len()).sum();
        let mut record = Vec::with_capacity(RECORD_HEADER_LEN + len);
        let len = u32::try_from(len).expect("a transaction has less than 4 GiB");
        record.extend_from_slice(&magic.to_le_bytes());
        record.extend_from_slice(&[0; 4]);
        record.extend_from_slice(&zxid.0.to_le_bytes());
        record.extend_from_slice(&prev.0.to_le_bytes());
        record.extend_from_slice(&len.to_le_bytes());
        for part in parts {
            record.extend_from_slice(part);
        }
        write_checksum(&mut record);
        Txn {
            zxid,
            prev,
            record: record.into(),
        }
    }

    /// Returns the application's part of the record.
    #[inline]
    pub fn payload(&self) -> &[u8] {
        let body = &self.record[RECORD_HEADER_LEN..];
        if self.is_reconfiguration() {
            &body[4 + u32_at(body, 0) as usize..]
        } else {
            body
        }
    }

    /// Whether this transaction is a reconfiguration.
    pub fn is_reconfiguration(&self) -> bool {
        u32_at(&self.record, 0) == RECONFIG_MAGIC
    }

    /// Returns the new configuration, or `None` if this transaction is not a reconfiguration.
    pub fn configuration(&self) -> Option<Arc<Configuration>> {
        if !self.is_reconfiguration() {
            return None;
        }
        let (config, _) = Configuration::decode(&self.record[RECORD_HEADER_LEN + 4..])
            .expect("validated when the record was created or read");
        Some(Arc::new(config))
    }
}

/// Whether `zxid` may directly follow `prev`: it is the next in the same epoch or the first of a
/// later epoch. ZooKeeper 3.9.4 also rejects gaps within an epoch. A gap at the end of an epoch
/// passes this test, and is detected by comparing each record's `prev` with the zxid of the record
/// before it.
pub(crate) fn follows(prev: Zxid, zxid: Zxid) -> bool {
    if zxid.epoch() == prev.epoch() {
        zxid.counter() == prev.counter().wrapping_add(1) && zxid.counter() != 0
    } else {
        zxid.epoch() > prev.epoch() && zxid.counter() == 1
    }
}

/// Returns the zxid that names a new segment after the transaction `tail`. A segment is named after
/// the lowest zxid that it may contain, so its name also identifies the transaction before it.
pub(crate) const fn first_after(tail: Zxid) -> Zxid {
    Zxid(tail.0 + 1)
}

/// Appends a segment header to `bytes`.
pub(crate) fn put_segment_header(bytes: &mut Vec<u8>, generation: u32, first: Zxid) {
    let from = bytes.len();
    bytes.extend_from_slice(&SEGMENT_MAGIC.to_le_bytes());
    bytes.extend_from_slice(&[0; 4]);
    bytes.extend_from_slice(&VERSION.to_le_bytes());
    bytes.extend_from_slice(&generation.to_le_bytes());
    bytes.extend_from_slice(&first.0.to_le_bytes());
    write_checksum(&mut bytes[from..]);
}

/// Appends a mark, to be stored at file `offset`, declaring the first `durable` bytes durable.
pub(crate) fn put_durability_mark(bytes: &mut Vec<u8>, offset: u64, durable: u64) {
    let from = bytes.len();
    bytes.extend_from_slice(&MARK_MAGIC.to_le_bytes());
    bytes.extend_from_slice(&[0; 4]);
    bytes.extend_from_slice(&offset.to_le_bytes());
    bytes.extend_from_slice(&durable.to_le_bytes());
    write_checksum(&mut bytes[from..]);
}

fn checksum(bytes: &[u8]) -> u32 {
    // Creating a hasher detects the CPU's features, which takes a third of the time for a record.
    static EMPTY: LazyLock<Hasher> = LazyLock::new(Hasher::new);
    let mut hasher = EMPTY.clone();
    hasher.update(bytes);
    hasher.finalize()
}

/// Stores the checksum of `bytes[8..]` in `bytes[4..8]`.
pub(crate) fn write_checksum(bytes: &mut [u8]) {
    let sum = checksum(&bytes[8..]);
    bytes[4..8].copy_from_slice(&sum.to_le_bytes());
}

/// Verifies the checksum written by [`write_checksum`]. The error describes the mismatch.
pub(crate) fn verify_checksum(bytes: &[u8]) -> Result<(), String> {
    let (found, sum) = (u32_at(bytes, 4), checksum(&bytes[8..]));
    if found == sum {
        return Ok(());
    }
    Err(format!("checksum {found:08x}, expected {sum:08x}"))
}

pub(crate) fn u32_at(bytes: &[u8], at: usize) -> u32 {
    u32::from_le_bytes(
        bytes[at..at + 4]
            .try_into()
            .expect("the slice has four bytes"),
    )
}

pub(crate) fn u64_at(bytes: &[u8], at: usize) -> u64 {
    u64::from_le_bytes(
        bytes[at..at + 8]
            .try_into()
            .expect("the slice has eight bytes"),
    )
}

/// A frame with a valid checksum.
enum Frame<'a> {
    Mark,
    Record {
        zxid: Zxid,
        prev: Zxid,
        record: &'a [u8],
    },
}

/// Parses the frame at offset `at` and returns it with the offset of the next one. The error
/// describes what was found instead.
fn frame_at(bytes: &[u8], at: usize) -> Result<(Frame<'_>, usize), String> {
    let rest = &bytes[at..];
    if rest.len() < 4 {
        return Err(format!("{} bytes of a frame", rest.len()));
    }
    match u32_at(rest, 0) {
        MARK_MAGIC => mark_at(bytes, at).map(|_| (Frame::Mark, at + MARK_LEN)),
        RECORD_MAGIC | RECONFIG_MAGIC => {
            let record = parse_record(rest)?;
            check_configuration(record)?;
            let frame = Frame::Record {
                zxid: Zxid(u64_at(record, 8)),
                prev: Zxid(u64_at(record, 16)),
                record,
            };
            Ok((frame, at + record.len()))
        }
        other => Err(format!("{other:08x} where a frame begins")),
    }
}

/// Returns the record at the start of `rest`, after verifying its length and checksum.
fn parse_record(rest: &[u8]) -> Result<&[u8], String> {
    if rest.len() < RECORD_HEADER_LEN {
        return Err(format!("{} bytes of a record's header", rest.len()));
    }
    let len = RECORD_HEADER_LEN + u32_at(rest, 24) as usize;
    if rest.len() < len {
        return Err(format!("{} of {len} bytes of a record", rest.len()));
    }
    verify_checksum(&rest[..len]).map(|()| &rest[..len])
}

/// Checks that a reconfiguration record contains a configuration whose version is its zxid.
fn check_configuration(record: &[u8]) -> Result<(), String> {
    if u32_at(record, 0) != RECONFIG_MAGIC {
        return Ok(());
    }
    let body = record.get(RECORD_HEADER_LEN + 4..).unwrap_or_default();
    match Configuration::decode(body) {
        Some((config, rest))
            if config.version().0 == u64_at(record, 8)
                && body.len() - rest.len() == u32_at(record, RECORD_HEADER_LEN) as usize =>
        {
            Ok(())
        }
        _ => Err("a reconfiguration that holds no configuration".into()),
    }
}

/// Parses the mark at offset `at` and returns the length that it declares durable. A mark contains
/// its own offset, so that a mark copied into a payload is not mistaken for a real one.
fn mark_at(bytes: &[u8], at: usize) -> Result<u64, String> {
    let Some(mark) = bytes.get(at..at + MARK_LEN) else {
        return Err(format!("{} bytes of a mark", bytes.len() - at));
    };
    verify_checksum(mark)?;
    if u64_at(mark, 8) != at as u64 {
        return Err(format!("a mark of offset {}", u64_at(mark, 8)));
    }
    Ok(u64_at(mark, 16))
}

/// Returns the greatest length that any mark at or after offset `from` declares durable.
fn durable_by_marks(bytes: &[u8], from: usize) -> u64 {
    let magic = MARK_MAGIC.to_le_bytes();
    let marks = (from..bytes.len().saturating_sub(MARK_LEN - 1))
        .filter(|at| bytes[*at..].starts_with(&magic))
        .filter_map(|at| mark_at(bytes, at).ok());
    marks.max().unwrap_or(0)
}

/// The contents of a scanned segment.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Segment {
    /// The records after [`SegmentSpec::after`], in order and without gaps.
    pub(crate) txns: Vec<Arc<Txn>>,
    /// The segment's last zxid. For an empty segment, the zxid that precedes it.
    pub(crate) tail: Zxid,
    /// The length of the valid prefix in bytes, or 0 if the header is invalid.
    pub(crate) len: u64,
    /// The length of the torn tail in bytes. It was never acknowledged and must be truncated.
    pub(crate) torn_bytes: u64,
}

/// Identifies the segment to scan and what is expected of it.
#[derive(Clone, Copy, Hash, Debug)]
pub(crate) struct SegmentSpec {
    /// The generation in the segment's name.
    pub(crate) generation: u32,
    /// The zxid in the segment's name.
    pub(crate) first: Zxid,
    /// Only records after this zxid are returned. Earlier ones are still verified.
    pub(crate) after: Zxid,
    /// The zxid in the next segment's name, which determines where this segment must end. `None`
    /// for the last segment, the only one that may have a torn tail.
    pub(crate) successor: Option<Zxid>,
}

impl SegmentSpec {
    pub(crate) fn file(&self) -> FileName {
        FileName::Log {
            generation: self.generation,
            first: self.first,
        }
    }
}

/// Parses a segment and measures its torn tail. Any other damage is an error that names the file,
/// the offset, and what was found and expected.
pub(crate) fn scan(bytes: &[u8], spec: &SegmentSpec) -> Result<Segment, String> {
    let mut segment = Segment {
        txns: Vec::new(),
        tail: Zxid(spec.first.0.saturating_sub(1)),
        len: 0,
        torn_bytes: 0,
    };
    if let Err(found) = check_segment_header(bytes, spec) {
        return classify_bad_frame(segment, bytes, 0, spec, &found);
    }
    let mut at = SEGMENT_HEADER_LEN;
    while at < bytes.len() {
        match frame_at(bytes, at) {
            Ok((frame, next)) => {
                if let Frame::Record { zxid, prev, record } = frame {
                    push_record(&mut segment, zxid, prev, record, at, spec)?;
                }
                at = next;
            }
            Err(found) => return classify_bad_frame(segment, bytes, at, spec, &found),
        }
    }
    segment.len = at as u64;
    match spec.successor {
        Some(next) if first_after(segment.tail) != next => Err(format!(
            "{}: found it to end at {}, expected it to end right before {next}, where the next segment begins: \
             something is missing",
            spec.file(),
            segment.tail
        )),
        _ => Ok(segment),
    }
}

/// Extends `segment` with the record at offset `at`. Fails if the record leaves a gap.
fn push_record(
    segment: &mut Segment,
    zxid: Zxid,
    prev: Zxid,
    record: &[u8],
    at: usize,
    spec: &SegmentSpec,
) -> Result<(), String> {
    let tail = segment.tail;
    if prev != tail || !follows(prev, zxid) {
        return Err(format!(
            "{}, offset {at}: found {zxid} after {prev}, expected the successor of {tail}: a \
             transaction is missing",
            spec.file()
        ));
    }
    segment.tail = zxid;
    if zxid > spec.after {
        segment.txns.push(Arc::new(Txn {
            zxid,
            prev,
            record: record.into(),
        }));
    }
    Ok(())
}

/// Checks that the header is intact and matches `spec`. The error describes what was found.
fn check_segment_header(bytes: &[u8], spec: &SegmentSpec) -> Result<(), String> {
    if bytes.len() < SEGMENT_HEADER_LEN {
        return Err(format!("{} bytes of a segment's header", bytes.len()));
    }
    let header = &bytes[..SEGMENT_HEADER_LEN];
    if u32_at(header, 0) != SEGMENT_MAGIC {
        return Err(format!("{:08x} where a segment begins", u32_at(header, 0)));
    }
    verify_checksum(header)?;
    let found = (
        u32_at(header, 8),
        u32_at(header, 12),
        Zxid(u64_at(header, 16)),
    );
    if found != (VERSION, spec.generation, spec.first) {
        let (version, generation, first) = found;
        return Err(format!(
            "the header of version {version}, generation {generation}, first {first}"
        ));
    }
    Ok(())
}

/// Classifies a bad frame at offset `at` as a torn tail (`Ok`) or as corruption (`Err`). `found`
/// describes the frame for the error message.
fn classify_bad_frame(
    mut segment: Segment,
    bytes: &[u8],
    at: usize,
    spec: &SegmentSpec,
    found: &str,
) -> Result<Segment, String> {
    let file = spec.file();
    if spec.successor.is_some() {
        return Err(format!(
            "{file}, offset {at}: found {found}, expected a frame: a later segment says that all \
             {} bytes were durable",
            bytes.len()
        ));
    }
    let durable = durable_by_marks(bytes, at);
    if durable > at as u64 {
        return Err(format!(
            "{file}, offset {at}: found {found}, expected a frame: a later mark says that \
             {durable} bytes were durable"
        ));
    }
    segment.len = at as u64;
    segment.torn_bytes = (bytes.len() - at) as u64;
    Ok(segment)
}

/// Returns the offset just past record `zxid`, or an error if the segment does not contain it.
pub(crate) fn end_of(bytes: &[u8], spec: &SegmentSpec, zxid: Zxid) -> Result<u64, String> {
    check_segment_header(bytes, spec)
        .map_err(|found| format!("{}, offset 0: found {found}", spec.file()))?;
    let mut at = SEGMENT_HEADER_LEN;
    while at < bytes.len() {
        let (frame, next) = frame_at(bytes, at)
            .map_err(|found| format!("{}, offset {at}: found {found}", spec.file()))?;
        match frame {
            Frame::Record { zxid: here, .. } if here == zxid => return Ok(next as u64),
            Frame::Record { zxid: here, .. } if here > zxid => break,
            _ => at = next,
        }
    }
    Err(format!("{}: {zxid} is not in it", spec.file()))
}

#[cfg(test)]
mod tests;
