//! Reads a real server's transaction log files, for two purposes. One is to find holes in a log.
//! The other is to find transactions that appear in no packet, because a standalone server or a
//! leader without followers logged them.
//!
//! The formats follow `FileTxnLog` and `FileSnap` in ZooKeeper 3.9.

use super::log::to_committed;
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use zabsim_collections::{CompactSort, Lookup};
use zabsim_model::CommittedTxn;
use zabsim_types::Zxid;
use zabsim_wire::Txn;

/// Length of a log file's header (magic number, version, database ID), in bytes.
const HEADER_BYTES: u64 = 16;
/// The last byte of each log record.
const RECORD_END: u8 = b'B';
/// The last bytes of each snapshot: the length-prefixed root path.
const SNAPSHOT_END: [u8; 5] = *b"\0\0\0\x01/";

/// An incremental reader of one server's transaction logs.
#[derive(Clone, Debug)]
pub(crate) struct LogFiles {
    directory: PathBuf,
    /// The path of each file, and the offset up to which it has been read.
    read: Lookup<String, (PathBuf, u64)>,
}

impl LogFiles {
    /// Creates a reader for the server whose working directory is `directory`.
    pub(crate) fn new(directory: &Path) -> LogFiles {
        LogFiles {
            directory: directory.into(),
            read: Lookup::new(),
        }
    }

    /// Returns the unread transactions of the file `name` up to the offset `end`. The file may be
    /// longer, because the server can run ahead of the simulator's virtual time.
    pub(crate) fn read_up_to(&mut self, name: &str, end: u64) -> io::Result<Vec<CommittedTxn>> {
        if !name.starts_with("log.") {
            return Ok(Vec::new());
        }
        let (path, from) = self.read.entry(name.to_string()).or_insert_with(|| {
            let found = data_files(&self.directory)
                .into_iter()
                .find(|it| it.ends_with(name));
            (found.unwrap_or_default(), HEADER_BYTES)
        });
        let mut file = File::open(path)?;
        file.seek(SeekFrom::Start(*from))?;
        let mut bytes = Vec::new();
        file.take(end.saturating_sub(*from))
            .read_to_end(&mut bytes)?;
        let (mut rest, mut txns) = (&bytes[..], Vec::new());
        while let Some((txn, remaining)) = parse_record(rest) {
            txns.push(to_committed(txn));
            rest = remaining;
        }
        *from += (bytes.len() - rest.len()) as u64;
        Ok(txns)
    }

    /// Returns the unread transactions of all files, in zxid order.
    pub(crate) fn read_remaining(&mut self) -> io::Result<Vec<CommittedTxn>> {
        let mut txns = Vec::new();
        for name in data_files(&self.directory)
            .iter()
            .filter_map(|it| it.file_name())
        {
            txns.extend(self.read_up_to(&name.to_string_lossy(), u64::MAX)?);
        }
        txns.compact_sort_by_key(|txn| txn.zxid);
        Ok(txns)
    }

    /// Returns the holes in the server's log: the `committed` zxids that are missing between its
    /// latest snapshot and its last logged transaction. The server would start without them and
    /// never request them.
    pub(crate) fn holes(mut self, committed: impl Iterator<Item = Zxid>) -> io::Result<Vec<Zxid>> {
        let mut committed = committed.peekable();
        if committed.peek().is_none() {
            return Ok(Vec::new());
        }
        let logged: Vec<Zxid> = self.read_remaining()?.iter().map(|txn| txn.zxid).collect();
        let files = data_files(&self.directory).into_iter();
        let snapshots = files.filter_map(|file| snapshot_zxid(&file));
        let (snapshot, last) = (snapshots.max(), logged.last().copied());
        let expected = committed.filter(|zxid| snapshot < Some(*zxid) && Some(*zxid) < last);
        Ok(expected
            .filter(|zxid| logged.binary_search(zxid).is_err())
            .collect())
    }
}

/// Returns the logs and snapshots below `directory`. An image chooses where they are.
fn data_files(directory: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        match entry.file_type() {
            Ok(kind) if kind.is_dir() => files.extend(data_files(&entry.path())),
            Ok(kind) if kind.is_file() && directory.ends_with("version-2") => {
                files.push(entry.path())
            }
            _ => {}
        }
    }
    files.compact_sort();
    files
}

/// Returns the zxid in the name of a snapshot, up to which the snapshot is complete. Returns `None`
/// if the file is not a finished snapshot. A compressed snapshot is assumed to be finished.
fn snapshot_zxid(file: &Path) -> Option<Zxid> {
    let rest = file.file_name()?.to_str()?.strip_prefix("snapshot.")?;
    let number = match rest.split_once('.') {
        Some((number, _compression)) => number,
        None => (read_last_bytes(file).ok()? == SNAPSHOT_END).then_some(rest)?,
    };
    u64::from_str_radix(number, 16).ok().map(Zxid)
}

/// Reads the last bytes of a file, where a finished snapshot has `SNAPSHOT_END`.
fn read_last_bytes(file: &Path) -> io::Result<[u8; 5]> {
    let (mut file, mut end) = (File::open(file)?, SNAPSHOT_END);
    file.seek(SeekFrom::End(-(end.len() as i64)))?;
    file.read_exact(&mut end)?;
    Ok(end)
}

/// Parses the first record and returns it with the remaining bytes. Returns `None` for an
/// incomplete record and for the zero padding after the last one.
fn parse_record(bytes: &[u8]) -> Option<(Txn, &[u8])> {
    let (_checksum, rest) = bytes.split_first_chunk::<8>()?;
    let (length, rest) = rest.split_first_chunk()?;
    let (txn, rest) = rest.split_at_checked(u32::from_be_bytes(*length) as usize)?;
    Some((Txn::read(txn).ok()?, rest.strip_prefix(&[RECORD_END])?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hosts::directory::RunDirectory;

    /// Encodes a log record that closes a session. The transaction consists of the session ID,
    /// cxid, zxid, time and type (-11). The checksum is zero, because the reader ignores it.
    fn encoded_record(zxid: u64) -> Vec<u8> {
        let head = [
            7u64.to_be_bytes().as_slice(),
            &[0; 4],
            &zxid.to_be_bytes(),
            &[0; 8],
        ]
        .concat();
        let txn = [head.as_slice(), &(-11i32).to_be_bytes()].concat();
        let length = (txn.len() as u32).to_be_bytes();
        [&[0; 8][..], &length, &txn, &[RECORD_END]].concat()
    }

    #[test]
    fn each_complete_synced_record_is_read_once() {
        let directory = RunDirectory::take().unwrap();
        let mut log = LogFiles::new(&directory.path().join("version-2"));
        let zxids = |txns: io::Result<Vec<CommittedTxn>>| {
            Vec::from_iter(txns.unwrap().iter().map(|txn| txn.zxid.0))
        };
        assert_eq!(zxids(log.read_remaining()), [0; 0]);
        fs::create_dir_all(&log.directory).unwrap();
        let torn = &encoded_record(3)[..40];
        let bytes = [
            &[1; 16][..],
            &encoded_record(1),
            &encoded_record(2),
            torn,
            &[0; 100],
        ]
        .concat();
        fs::write(log.directory.join("log.1"), &bytes).unwrap();
        fs::write(log.directory.join("snapshot.0"), &bytes).unwrap();
        assert_eq!(zxids(log.read_up_to("log.1", HEADER_BYTES + 60)), [1]);
        assert_eq!(zxids(log.read_remaining()), [2]);
        assert_eq!(zxids(log.read_remaining()), [0; 0]);
    }

    #[test]
    fn a_hole_is_a_commit_that_is_in_neither_log_nor_snapshot() {
        let directory = RunDirectory::take().unwrap();
        let files = || LogFiles::new(&directory.path().join("version-2"));
        let holes = || files().holes((1..=9).map(Zxid)).unwrap();
        let write = |name: &str, bytes: &[u8]| fs::write(files().directory.join(name), bytes);
        assert_eq!(holes(), []);
        fs::create_dir_all(files().directory).unwrap();
        let bytes = [
            &[1; 16][..],
            &encoded_record(1),
            &encoded_record(4),
            &encoded_record(6),
        ]
        .concat();
        write("log.1", &bytes).unwrap();
        assert_eq!(holes(), [2, 3, 5].map(Zxid));
        write("snapshot.3.gz", b"").unwrap();
        write("snapshot.6", b"torn").unwrap();
        assert_eq!(holes(), [Zxid(5)]);
        write("snapshot.6", &SNAPSHOT_END).unwrap();
        assert_eq!(holes(), []);
    }
}
