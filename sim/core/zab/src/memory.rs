//! An in-memory disk for tests, examples and state-space explorers.
//!
//! It performs each [`Effect::Disk`](crate::Effect::Disk) immediately. It tracks which bytes are
//! durable, so that [`MemoryDisk::crash`] can drop the rest.

use crate::{DiskData, DiskOp, FileName, Input, Payload, format_files};
use std::collections::BTreeMap;
use zabsim_collections::SortedMap;

/// One server's data directory, held in memory.
#[derive(Clone, Default, Hash, Debug)]
pub struct MemoryDisk {
    files: SortedMap<FileName, MemoryFile>,
}

#[derive(Clone, Default, Hash, Debug)]
struct MemoryFile {
    bytes: Vec<u8>,
    /// The number of bytes that survive a crash. `None` if the file was never synced.
    durable: Option<usize>,
}

impl MemoryDisk {
    /// Returns an empty disk, as after a wipe. Its server cannot vote until a leader has
    /// synchronized it.
    pub fn blank() -> MemoryDisk {
        MemoryDisk::default()
    }

    /// Returns a disk formatted for a member of a new ensemble.
    pub fn formatted() -> MemoryDisk {
        let mut disk = MemoryDisk::default();
        for (name, bytes) in format_files() {
            disk.replace(name, &bytes);
        }
        disk
    }

    /// Sets the content of `file`, and makes it durable.
    fn replace(&mut self, file: FileName, bytes: &[u8]) {
        let file = self.files.entry(file).or_default();
        file.bytes = bytes.to_vec();
        file.durable = Some(bytes.len());
    }

    /// Performs `op` and returns its completion for the peer. Returns `None` for an append, which
    /// has no completion.
    pub fn perform(&mut self, op: DiskOp) -> Option<Input> {
        let done = |ticket| Some(Input::DiskDone { ticket });
        match op {
            DiskOp::Append { file, bytes } => {
                self.files
                    .entry(file)
                    .or_default()
                    .bytes
                    .extend_from_slice(&bytes);
                None
            }
            DiskOp::Sync { file, ticket } => {
                let file = self.files.entry(file).or_default();
                file.durable = Some(file.bytes.len());
                done(ticket)
            }
            DiskOp::Replace {
                file,
                bytes,
                ticket,
            } => {
                self.replace(file, &bytes);
                done(ticket)
            }
            DiskOp::Rename { from, to, ticket } => {
                if let Some(file) = self.files.remove(&from) {
                    self.files.insert(to, file);
                }
                done(ticket)
            }
            DiskOp::Truncate { file, len, ticket } => {
                if let Some(file) = self.files.get_mut(&file) {
                    file.bytes
                        .truncate(usize::try_from(len).unwrap_or(usize::MAX));
                    file.durable = Some(file.bytes.len());
                }
                done(ticket)
            }
            DiskOp::Delete { file, ticket } => {
                self.files.remove(&file);
                done(ticket)
            }
            DiskOp::List { ticket } => {
                let data = DiskData::Files(self.files.keys().copied().collect());
                Some(Input::ReadDone { ticket, data })
            }
            DiskOp::Read { file, ticket } => {
                let bytes = self.files.get(&file);
                let data = DiskData::Bytes(bytes.map(|file| file.bytes.as_slice().into()));
                Some(Input::ReadDone { ticket, data })
            }
        }
    }

    /// Simulates a crash. For each file with unsynced bytes, calls `kept` with the number of those
    /// bytes. `kept` returns how many of them survive, counted from the first. A file that was
    /// never synced disappears if none of its bytes survive.
    pub fn crash(&mut self, mut kept: impl FnMut(usize) -> usize) {
        self.files.retain(|_, file| {
            let durable = file.durable.unwrap_or(0);
            let volatile = file.bytes.len() - durable;
            let surviving_bytes = if volatile == 0 {
                0
            } else {
                kept(volatile).min(volatile)
            };
            file.bytes.truncate(durable + surviving_bytes);
            let exists = file.durable.is_some() || surviving_bytes > 0;
            file.durable = Some(file.bytes.len());
            exists
        });
    }

    /// Whether any file has bytes that a crash could lose.
    pub fn has_unsynced_bytes(&self) -> bool {
        (self.files.values()).any(|file| file.bytes.len() > file.durable.unwrap_or(0))
    }

    /// Returns the files as they would be after a crash that loses all unsynced data.
    pub fn durable_files(&self) -> BTreeMap<FileName, Payload> {
        self.files
            .iter()
            .filter_map(|(name, file)| Some((*name, Payload::from(&file.bytes[..file.durable?]))))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Ticket, Zxid};

    #[test]
    fn crash_loses_unsynced_bytes() {
        let file = FileName::Log {
            generation: 0,
            first: Zxid(1),
        };
        let append = |bytes: &[u8]| DiskOp::Append {
            file,
            bytes: bytes.into(),
        };
        let ticket = Ticket(1);
        let mut disk = MemoryDisk::blank();
        assert_eq!(disk.perform(append(b"kept")), None);
        let done = disk.perform(DiskOp::Sync { file, ticket });
        assert_eq!(done, Some(Input::DiskDone { ticket }));
        disk.perform(append(b"lost"));
        assert_eq!(disk.durable_files()[&file].as_ref(), b"kept");
        disk.crash(|volatile| volatile / 2);
        let read = disk.perform(DiskOp::Read { file, ticket });
        let data = DiskData::Bytes(Some(b"keptlo"[..].into()));
        assert_eq!(read, Some(Input::ReadDone { ticket, data }));
    }

    #[test]
    fn a_file_that_was_never_synced_vanishes() {
        let file = FileName::SnapshotPart {
            generation: 0,
            zxid: Zxid(1),
        };
        let mut disk = MemoryDisk::blank();
        disk.perform(DiskOp::Append {
            file,
            bytes: b"gone"[..].into(),
        });
        assert!(disk.durable_files().is_empty());
        disk.crash(|_| 0);
        assert!(disk.files.is_empty());
    }
}
