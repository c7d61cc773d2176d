//! File formats of snapshots, epoch files, the configuration file and the `initialized` marker
//! (ZooKeeper's `FileSnap`, `acceptedEpoch`, `currentEpoch` and `initialize`).
//!
//! Integers are little-endian. Every part has a CRC-32, which detects short, misdirected and
//! corrupt reads. In a snapshot, the checksum also covers the snapshot's zxid and generation. Two
//! snapshots of one database have similar layouts, so a chunk at the same offset of another
//! snapshot would otherwise pass as valid.
//!
//! A *generation* counts the times that a leader's snapshot has replaced the database.
//!
//! | Item | Layout, with sizes in bytes |
//! | --- | --- |
//! | epoch file, marker | magic, checksum, file kind, epoch (16) |
//! | configuration file | magic, checksum, file kind, 0 (16), configuration |
//! | snapshot header | magic, checksum, version, generation, zxid (24) |
//! | snapshot chunk | length, checksum (8), data |
//! | snapshot trailer | magic, checksum, number of application chunks, flags (16) |
//!
//! A snapshot is a header, one chunk with the membership, the application's chunks and a trailer.
//! An empty membership chunk means the initial configuration.

use crate::api::membership::{Configuration, Membership};
use crate::log::{u32_at, u64_at, verify_checksum, write_checksum};
use crate::{Epoch, FileName, Payload, Zxid};
use std::sync::Arc;

const SMALL_FILE_MAGIC: u32 = u32::from_le_bytes(*b"ZEPO");
const SNAPSHOT_MAGIC: u32 = u32::from_le_bytes(*b"ZSNP");
const TRAILER_MAGIC: u32 = u32::from_le_bytes(*b"ZEND");
const VERSION: u32 = 1;
/// The size of an epoch file or the marker, and of the configuration file's header, in bytes.
const SMALL_LEN: usize = 16;
const SNAPSHOT_HEADER_LEN: usize = 24;
const CHUNK_HEADER_LEN: usize = 8;
const TRAILER_LEN: usize = 16;
/// The trailer flag which states that the log contained the transaction with the snapshot's zxid
/// when the snapshot was taken. Neither truncation nor purging removes that record, so a missing
/// log means data loss.
const HAS_LOG: u32 = 1;

/// Identifies a snapshot. The checksums of its chunks and its trailer include this key.
#[derive(Clone, Copy)]
pub(super) struct SnapshotKey {
    pub(super) generation: u32,
    pub(super) zxid: Zxid,
}

impl SnapshotKey {
    pub(super) fn new(generation: u32, zxid: Zxid) -> SnapshotKey {
        SnapshotKey { generation, zxid }
    }
}

/// Returns the tag that identifies a metadata file, so that a misdirected read is detected.
fn kind_of(file: FileName) -> u32 {
    match file {
        FileName::AcceptedEpoch => 1,
        FileName::CurrentEpoch => 2,
        FileName::Initialized => 3,
        FileName::Configuration => 4,
        _ => unreachable!("{file} is not a metadata file"),
    }
}

/// Encodes the configuration file.
pub(super) fn configuration_file(config: &Configuration) -> Payload {
    let mut bytes = small_file(FileName::Configuration, Epoch(0)).to_vec();
    config.encode(&mut bytes);
    write_checksum(&mut bytes);
    bytes.into()
}

/// Decodes the configuration file.
pub(super) fn parse_configuration(bytes: &[u8]) -> Result<Arc<Configuration>, String> {
    let file = FileName::Configuration;
    if bytes.len() < SMALL_LEN {
        let len = bytes.len();
        return Err(format!(
            "{file}: found {len} bytes, expected a configuration"
        ));
    }
    verify_metadata_file(file, bytes)?;
    match Configuration::decode(&bytes[SMALL_LEN..]) {
        Some((config, [])) => Ok(Arc::new(config)),
        _ => Err(format!(
            "{file}, offset {SMALL_LEN}: found no configuration, expected one"
        )),
    }
}

/// Verifies a metadata file's magic number, kind and checksum.
fn verify_metadata_file(file: FileName, bytes: &[u8]) -> Result<(), String> {
    let verify = || {
        if u32_at(bytes, 0) != SMALL_FILE_MAGIC || u32_at(bytes, 8) != kind_of(file) {
            return Err("another file's content".to_string());
        }
        verify_checksum(bytes)
    };
    verify().map_err(|found| format!("{file}, offset 0: found {found}"))
}

/// Encodes an epoch file or, with epoch 0, the `initialized` marker.
pub(super) fn small_file(file: FileName, epoch: Epoch) -> Payload {
    let mut bytes = Vec::with_capacity(SMALL_LEN);
    bytes.extend_from_slice(&SMALL_FILE_MAGIC.to_le_bytes());
    bytes.extend_from_slice(&[0; 4]);
    bytes.extend_from_slice(&kind_of(file).to_le_bytes());
    bytes.extend_from_slice(&epoch.0.to_le_bytes());
    write_checksum(&mut bytes);
    bytes.into()
}

/// Decodes an epoch file or the `initialized` marker.
pub(super) fn parse_small_file(file: FileName, bytes: &[u8]) -> Result<Epoch, String> {
    if bytes.len() != SMALL_LEN {
        let len = bytes.len();
        return Err(format!("{file}: found {len} bytes, expected {SMALL_LEN}"));
    }
    verify_metadata_file(file, bytes)?;
    Ok(Epoch(u32_at(bytes, 12)))
}

/// Encodes a snapshot's header and membership chunk. `None` means the initial configuration.
pub(super) fn snapshot_header(
    generation: u32,
    zxid: Zxid,
    membership: Option<&Membership>,
) -> Payload {
    let mut bytes = Vec::with_capacity(SNAPSHOT_HEADER_LEN);
    bytes.extend_from_slice(&SNAPSHOT_MAGIC.to_le_bytes());
    bytes.extend_from_slice(&[0; 4]);
    bytes.extend_from_slice(&VERSION.to_le_bytes());
    bytes.extend_from_slice(&generation.to_le_bytes());
    bytes.extend_from_slice(&zxid.0.to_le_bytes());
    write_checksum(&mut bytes);
    let mut chunk = Vec::new();
    if let Some(membership) = membership {
        membership.encode(&mut chunk);
    }
    bytes.extend_from_slice(&chunk_header(SnapshotKey::new(generation, zxid), &chunk));
    bytes.extend_from_slice(&chunk);
    bytes.into()
}

/// Returns the checksum of `part`, salted with the snapshot's generation and zxid.
fn checksum(snapshot: SnapshotKey, part: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&snapshot.generation.to_le_bytes());
    hasher.update(&snapshot.zxid.0.to_le_bytes());
    hasher.update(part);
    hasher.finalize()
}

/// Verifies that `found` is the checksum of `part` in the given snapshot.
fn verify_salted_checksum(snapshot: SnapshotKey, found: u32, part: &[u8]) -> Result<(), String> {
    let sum = checksum(snapshot, part);
    if found == sum {
        return Ok(());
    }
    Err(format!("found checksum {found:08x}, expected {sum:08x}"))
}

/// Encodes the length and checksum that precede a chunk.
pub(super) fn chunk_header(snapshot: SnapshotKey, chunk: &[u8]) -> Payload {
    let len = u32::try_from(chunk.len()).expect("a chunk is smaller than 4 GiB");
    let mut bytes = [0; CHUNK_HEADER_LEN];
    bytes[..4].copy_from_slice(&len.to_le_bytes());
    bytes[4..].copy_from_slice(&checksum(snapshot, chunk).to_le_bytes());
    bytes.as_slice().into()
}

/// Encodes a snapshot's trailer. `chunk_count` excludes the membership chunk, and `has_log` sets
/// the flag `HAS_LOG`.
pub(super) fn snapshot_trailer(snapshot: SnapshotKey, chunk_count: u32, has_log: bool) -> Payload {
    let mut bytes = Vec::with_capacity(TRAILER_LEN);
    bytes.extend_from_slice(&TRAILER_MAGIC.to_le_bytes());
    bytes.extend_from_slice(&[0; 4]);
    bytes.extend_from_slice(&chunk_count.to_le_bytes());
    bytes.extend_from_slice(&(if has_log { HAS_LOG } else { 0 }).to_le_bytes());
    let sum = checksum(snapshot, &bytes[8..]);
    bytes[4..8].copy_from_slice(&sum.to_le_bytes());
    bytes.into()
}

/// Encodes the complete snapshot of an empty database, for formatting a disk.
pub(super) fn empty_snapshot() -> Payload {
    let header = snapshot_header(0, Zxid::ZERO, None);
    [
        &header[..],
        &snapshot_trailer(SnapshotKey::new(0, Zxid::ZERO), 0, false)[..],
    ]
    .concat()
    .into()
}

/// A decoded snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Snapshot {
    /// The membership as of the snapshot. `None` means the initial configuration.
    pub(super) membership: Option<Membership>,
    /// The application's chunks, in order.
    pub(super) chunks: Vec<Payload>,
    /// Whether a log segment must contain the transaction with the snapshot's zxid.
    pub(super) has_log: bool,
}

/// Decodes a snapshot. An error names the file, the offset, and what was found and expected.
pub(super) fn parse_snapshot(
    generation: u32,
    zxid: Zxid,
    bytes: &[u8],
) -> Result<Snapshot, String> {
    let file = FileName::Snapshot { generation, zxid };
    let at_offset = |at: usize, what: String| format!("{file}, offset {at}: {what}");
    if bytes.len() < SNAPSHOT_HEADER_LEN + TRAILER_LEN {
        let found = bytes.len();
        return Err(at_offset(
            0,
            format!("found {found} bytes, expected a snapshot"),
        ));
    }
    let header = &bytes[..SNAPSHOT_HEADER_LEN];
    verify_checksum(header).map_err(|found| at_offset(0, format!("found {found}")))?;
    let found = (
        u32_at(header, 0),
        u32_at(header, 8),
        u32_at(header, 12),
        u64_at(header, 16),
    );
    if found != (SNAPSHOT_MAGIC, VERSION, generation, zxid.0) {
        return Err(at_offset(0, "found another file's header".into()));
    }
    let end = bytes.len() - TRAILER_LEN;
    let trailer = &bytes[end..];
    let snapshot = SnapshotKey::new(generation, zxid);
    verify_salted_checksum(snapshot, u32_at(trailer, 4), &trailer[8..])
        .map_err(|what| at_offset(end, what))?;
    if u32_at(trailer, 0) != TRAILER_MAGIC {
        return Err(at_offset(end, "found no trailer, expected one".into()));
    }
    let pieces = parse_chunks(snapshot, &bytes[..end]);
    let mut chunks = pieces.map_err(|(at, what)| at_offset(at, what))?;
    let at = SNAPSHOT_HEADER_LEN;
    if chunks.is_empty() {
        return Err(at_offset(
            at,
            "found no configurations, expected some".into(),
        ));
    }
    let membership = match &chunks.remove(0)[..] {
        [] => None,
        chunk => Some(
            Membership::decode(chunk)
                .ok_or_else(|| at_offset(at, "found no configurations, expected some".into()))?,
        ),
    };
    let (found, expected) = (chunks.len(), u32_at(trailer, 8));
    if found != expected as usize {
        return Err(at_offset(
            end,
            format!("found {found} pieces, expected {expected}"),
        ));
    }
    Ok(Snapshot {
        membership,
        chunks,
        has_log: u32_at(trailer, 12) & HAS_LOG != 0,
    })
}

/// Decodes the chunks after the header. An error holds the byte offset and the problem.
fn parse_chunks(snapshot: SnapshotKey, bytes: &[u8]) -> Result<Vec<Payload>, (usize, String)> {
    let mut chunks = Vec::new();
    let mut at = SNAPSHOT_HEADER_LEN;
    while at < bytes.len() {
        if bytes.len() - at < CHUNK_HEADER_LEN {
            return Err((at, format!("found {} bytes of a piece", bytes.len() - at)));
        }
        let from = at + CHUNK_HEADER_LEN;
        let len = u32_at(bytes, at) as usize;
        if bytes.len() - from < len {
            let found = bytes.len() - from;
            return Err((at, format!("found {found} of {len} bytes of a piece")));
        }
        let chunk = &bytes[from..from + len];
        verify_salted_checksum(snapshot, u32_at(bytes, at + 4), chunk)
            .map_err(|what| (at, what))?;
        chunks.push(chunk.into());
        at = from + len;
    }
    Ok(chunks)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn membership() -> Membership {
        Membership::initial(crate::QuorumConfig::majority([crate::PeerId(1)]))
    }

    fn snapshot(pieces: &[&[u8]]) -> Vec<u8> {
        snapshot_of(Zxid(7), pieces)
    }

    fn snapshot_of(zxid: Zxid, pieces: &[&[u8]]) -> Vec<u8> {
        let mut bytes = snapshot_header(2, zxid, Some(&membership())).to_vec();
        for chunk in pieces {
            bytes.extend_from_slice(&chunk_header(SnapshotKey::new(2, zxid), chunk));
            bytes.extend_from_slice(chunk);
        }
        bytes.extend_from_slice(&snapshot_trailer(
            SnapshotKey::new(2, zxid),
            pieces.len() as u32,
            true,
        ));
        bytes
    }

    /// Regression test for seed 79173 of `swarm`: a misdirected read returned a sector from the
    /// same offset of the previous snapshot, whose chunks had valid checksums too.
    #[test]
    fn chunk_of_another_snapshot_is_rejected() {
        let bytes = snapshot(&[b"new", b"new"]);
        let older = snapshot_of(Zxid(6), &[b"old", b"old"]);
        assert_eq!(bytes.len(), older.len());
        for from in SNAPSHOT_HEADER_LEN..bytes.len() {
            let misread = [&bytes[..from], &older[from..]].concat();
            assert!(misread == bytes || parse_snapshot(2, Zxid(7), &misread).is_err());
        }
    }

    #[test]
    fn snapshot_round_trips() {
        let read = parse_snapshot(2, Zxid(7), &snapshot(&[b"one", b"", b"three"])).unwrap();
        let chunks: Vec<&[u8]> = read.chunks.iter().map(|chunk| &chunk[..]).collect();
        assert_eq!(
            (chunks, read.has_log),
            (vec![&b"one"[..], b"", b"three"], true)
        );
        assert_eq!(read.membership, Some(membership()));
        assert!(
            !parse_snapshot(0, Zxid::ZERO, &empty_snapshot())
                .unwrap()
                .has_log
        );
    }

    #[test]
    fn corrupt_or_truncated_snapshot_is_rejected() {
        let bytes = snapshot(&[b"one", b"", b"three"]);
        for at in 0..bytes.len() {
            let mut corrupted = bytes.clone();
            corrupted[at] ^= 1;
            let error = parse_snapshot(2, Zxid(7), &corrupted).unwrap_err();
            assert!(error.starts_with("snapshot.2.7, offset "), "{error}");
            assert!(
                parse_snapshot(2, Zxid(7), &bytes[..at]).is_err(),
                "cut at {at}"
            );
        }
        assert!(parse_snapshot(3, Zxid(7), &bytes).is_err(), "misdirected");
    }

    #[test]
    fn corrupt_or_truncated_epoch_file_is_rejected() {
        let bytes = small_file(FileName::AcceptedEpoch, Epoch(9));
        assert_eq!(
            parse_small_file(FileName::AcceptedEpoch, &bytes),
            Ok(Epoch(9))
        );
        assert!(
            parse_small_file(FileName::CurrentEpoch, &bytes).is_err(),
            "misdirected"
        );
        for at in 0..bytes.len() {
            let mut corrupted = bytes.to_vec();
            corrupted[at] ^= 1;
            assert!(parse_small_file(FileName::AcceptedEpoch, &corrupted).is_err());
            assert!(parse_small_file(FileName::AcceptedEpoch, &bytes[..at]).is_err());
        }
    }

    #[test]
    fn corrupt_or_truncated_configuration_is_rejected() {
        let config = membership().active().clone();
        let bytes = configuration_file(&config);
        assert_eq!(parse_configuration(&bytes), Ok(config));
        for at in 0..bytes.len() {
            let mut corrupted = bytes.to_vec();
            corrupted[at] ^= 1;
            assert!(parse_configuration(&corrupted).is_err(), "byte {at}");
            assert!(parse_configuration(&bytes[..at]).is_err(), "cut at {at}");
        }
    }
}
