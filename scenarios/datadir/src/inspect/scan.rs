//! Reads one server's files, and reports what is wrong with them regardless of other servers.

use super::history::History;
use super::{FindingKind, Findings, Hex, LogSummary, ServerSummary, SnapshotSummary, Transaction};
use crate::directory::DataFile;
use crate::log::{self, Records};
use crate::{Change, Damage, Directory, Error, Txn, compression, snapshot};
use std::collections::BTreeMap;
use std::fs::File;
use std::hash::{Hash, Hasher};
use std::io::{Read, Seek, SeekFrom};
use std::path::Path;
use xxhash_rust::xxh3::xxh3_64;
use zabsim_collections::LookupSet;
use zabsim_types::{Zxid, parent_of};

/// The default of `jute.maxbuffer`, which limits the size of a request, in bytes.
const REQUEST_BYTES_MAX: usize = 0xf_ffff;
/// The size of the largest record that ZooKeeper 3.6 or later reads by default, in bytes.
const RECORD_BYTES_MAX: usize = 2 * REQUEST_BYTES_MAX;

/// The location and content hash of a logged transaction.
#[derive(Clone, Copy)]
pub(super) struct Entry {
    pub zxid: Zxid,
    /// A hash of the transaction's header and effect.
    pub hash: u64,
    /// The index of the file in [`Directory::logs`].
    pub log: usize,
    /// The offset of the record in that file.
    pub offset: u64,
}

/// One server's files after they have been read.
pub(super) struct Server<'a> {
    pub directory: &'a Directory,
    pub summary: ServerSummary,
    /// The intact transactions, sorted by zxid. If the logs repeat a zxid, only its last entry is
    /// kept.
    pub entries: Vec<Entry>,
    /// The zxids of the intact snapshots, in order.
    pub snapshots: Vec<Zxid>,
    /// The records that exceed the default limit, each as the index of its log and its size in
    /// bytes.
    pub large_records: Vec<(usize, usize)>,
    /// Whether a node or transaction has more data than a request can carry by default.
    pub has_large_data: bool,
}

impl Server<'_> {
    pub fn name(&self) -> &str {
        &self.summary.name
    }

    /// The entry with this zxid, or `None` if the server did not log it.
    pub fn entry(&self, zxid: Zxid) -> Option<&Entry> {
        let found = self.entries.binary_search_by_key(&zxid, |entry| entry.zxid);
        found.ok().map(|index| &self.entries[index])
    }

    /// The path of the file that holds `entry`.
    pub fn file(&self, entry: &Entry) -> &Path {
        &self.directory.logs[entry.log].path
    }

    /// Describes `entry`, and names those of `servers` that logged the same transaction. Returns
    /// `None` if the file has changed since it was scanned.
    pub fn describe(&self, entry: &Entry, servers: &[Server<'_>]) -> Option<Transaction> {
        let mut file = File::open(self.file(entry)).ok()?;
        file.seek(SeekFrom::Start(entry.offset)).ok()?;
        let mut record = vec![0; log::PREFIX_BYTES];
        file.read_exact(&mut record).ok()?;
        let rest = log::declared_size(&record) - record.len();
        file.take(rest as u64).read_to_end(&mut record).ok()?;
        let (txn, _) = log::read_record(&record).ok()?;
        let has_it = |server: &&Server<'_>| {
            let other = server.entry(entry.zxid);
            other.is_some_and(|other| other.hash == entry.hash)
        };
        let holders = servers.iter().filter(has_it);
        let names = holders.map(|server| server.name().to_owned()).collect();
        Some(Transaction::new(&txn, names))
    }
}

/// Reads all files in `directory`, and adds their problems to `findings`. If `history` is given,
/// also passes it every node and transaction.
pub(super) fn scan<'a>(
    directory: &'a Directory,
    findings: &mut Findings,
    history: Option<&mut History<'_>>,
) -> Result<Server<'a>, Error> {
    let mut server = Server {
        directory,
        summary: ServerSummary {
            name: directory.path.display().to_string(),
            id: None,
            current_epoch: None,
            accepted_epoch: None,
            last_zxid: Hex(0),
            snapshots: Vec::new(),
            logs: Vec::new(),
            epochs: Vec::new(),
        },
        entries: Vec::new(),
        snapshots: Vec::new(),
        large_records: Vec::new(),
        has_large_data: false,
    };
    let mut history = history;
    scan_snapshots(&mut server, findings, history.as_deref_mut())?;
    scan_logs(&mut server, findings, history)?;
    let logged = server.entries.last().map(|entry| entry.zxid);
    let last = logged.max(server.snapshots.last().copied());
    server.summary.last_zxid = last.unwrap_or_default().into();
    Ok(server)
}

/// Adds each snapshot to `server`, and reports the damaged ones.
fn scan_snapshots(
    server: &mut Server<'_>,
    findings: &mut Findings,
    mut history: Option<&mut History<'_>>,
) -> Result<(), Error> {
    for file in &server.directory.snapshots {
        let (bytes, mut nodes) = (file.read()?, 0);
        // The hashes of the paths so far.
        let mut paths = LookupSet::new();
        let mut sessions = snapshot::parse(&bytes, &mut |stored| {
            let (path, data) = (&stored.node.path, &stored.node.data);
            if parent_of(path).is_some_and(|it| !paths.contains(&xxh3_64(it.as_bytes()))) {
                return Err(format!("node {path:?} without a parent"));
            }
            paths.insert(xxh3_64(path.as_bytes()));
            server.has_large_data |= data.as_ref().is_some_and(|it| it.len() > REQUEST_BYTES_MAX);
            nodes += 1;
            if let Some(history) = &mut history {
                history.on_snapshot_node(&stored.node);
            }
            Ok(())
        });
        // A file that the user passed alone may have any name.
        if server.directory.home.is_some() {
            sessions =
                sessions.and_then(|it| compression::check_name(&file.path, &bytes).map(|()| it));
        }
        match &sessions {
            Ok(_) => server.snapshots.push(file.zxid),
            Err(damage) => report_damage(findings, server.name(), file, damage),
        }
        server.summary.snapshots.push(SnapshotSummary {
            name: file_name(file),
            zxid: file.zxid.into(),
            nodes: sessions.is_ok().then_some(nodes),
            sessions: sessions.ok().map(|sessions| sessions.len() as u64),
        });
    }
    Ok(())
}

/// Adds each logged transaction to `server`, and reports damaged records and zxids that are out of
/// order.
fn scan_logs(
    server: &mut Server<'_>,
    findings: &mut Findings,
    mut history: Option<&mut History<'_>>,
) -> Result<(), Error> {
    let mut epochs = BTreeMap::new();
    for (log, file) in server.directory.logs.iter().enumerate() {
        let mut summary = LogSummary::new(file_name(file));
        let bytes = file.read()?;
        for record in Records::new(&bytes) {
            let (offset, txn) = match record {
                Ok(record) => record,
                Err(damage) => {
                    report_damage(findings, server.name(), file, &damage);
                    continue;
                }
            };
            let (zxid, hash) = (txn.zxid, content_hash(&txn));
            if let Some(before) = server.entries.last().filter(|before| before.zxid >= zxid) {
                findings.add(FindingKind::OutOfOrder, server.name(), |finding| {
                    let (path, before, zxid) = (file.path.display(), before.zxid.0, zxid.0);
                    finding.message =
                        format!("{path}: zxid {zxid:#x} follows {before:#x} at offset {offset}");
                    (finding.file, finding.offset) = (Some(path.to_string()), Some(offset));
                    (finding.first_zxid, finding.last_zxid) = (Some(Hex(zxid)), Some(Hex(before)));
                });
            }
            let size = log::declared_size(&bytes[offset as usize..]) - log::PREFIX_BYTES - 1;
            if size > RECORD_BYTES_MAX {
                server.large_records.push((log, size));
            }
            server.has_large_data |= data_bytes(&txn.change) > REQUEST_BYTES_MAX;
            summary.add(&txn);
            let epoch = epochs.entry(zxid.epoch());
            let epoch = epoch.or_insert_with(|| LogSummary::new(zxid.epoch().to_string()));
            epoch.add(&txn);
            if let Some(history) = &mut history {
                history.on_txn(server.name(), &txn, hash);
            }
            server.entries.push(Entry {
                zxid,
                hash,
                log,
                offset,
            });
        }
        server.summary.logs.push(summary);
    }
    server.summary.epochs = epochs.into_values().collect();
    // The sort is stable and `dedup_by_key` keeps the first entry, so reversing keeps the last one
    // logged for each zxid.
    server.entries.reverse();
    server.entries.sort_by_key(|entry| entry.zxid);
    server.entries.dedup_by_key(|entry| entry.zxid);
    Ok(())
}

/// The size of the data that a client sent for `change`, in bytes.
fn data_bytes(change: &Change) -> usize {
    match change {
        Change::Create { data, .. } | Change::SetData { data, .. } => {
            data.as_ref().map_or(0, |data| data.len())
        }
        Change::Multi(parts) => parts.iter().map(data_bytes).sum(),
        _ => 0,
    }
}

/// Hashes the decoded transaction instead of its bytes, because some servers append a tree digest
/// to each record and others do not.
///
/// A failed multi counts only with its error. A server that applies one relabels the valid parts as
/// errors, and later sends that form in a DIFF, so the logs of correct servers can differ in those
/// parts. A relabeled part decodes with a positive code, unlike a real error.
fn content_hash(txn: &Txn) -> u64 {
    let mut hasher = xxhash_rust::xxh3::Xxh3Default::new();
    let is_failure = |part: &&Change| matches!(part, Change::Error(..0));
    let effect = match &txn.change {
        Change::Multi(parts) => parts.iter().find(is_failure).unwrap_or(&txn.change),
        change => change,
    };
    (txn.session, txn.cxid, txn.zxid, txn.time_ms, effect).hash(&mut hasher);
    hasher.finish()
}

fn file_name(file: &DataFile) -> String {
    let name = file.path.file_name().unwrap_or_default();
    name.to_string_lossy().into_owned()
}

fn report_damage(findings: &mut Findings, server: &str, file: &DataFile, damage: &Damage) {
    findings.add(FindingKind::Damaged, server, |finding| {
        let path = file.path.display();
        finding.message = format!("{path}: {damage}");
        (finding.file, finding.offset) = (Some(path.to_string()), Some(damage.offset));
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_types::{ErrorCode, SessionId};

    fn hash_of_multi(parts: &[Change]) -> u64 {
        content_hash(&Txn {
            session: SessionId(7),
            cxid: 1,
            zxid: Zxid(1),
            time_ms: 1,
            change: Change::Multi(parts.to_vec()),
        })
    }

    #[test]
    fn a_failed_multi_is_the_same_after_a_server_has_relabeled_its_parts() {
        let delete = |path: &str| Change::Delete(path.into());
        let error = |error: ErrorCode| Change::Error(error.code());
        let logged = hash_of_multi(&[delete("/a"), error(ErrorCode::NoNode)]);
        let relabeled = Change::Error("/a".len() as i32);
        let resent = hash_of_multi(&[relabeled, error(ErrorCode::NoNode)]);
        assert_eq!(logged, resent);
        let other_error = hash_of_multi(&[delete("/a"), error(ErrorCode::BadVersion)]);
        assert_ne!(logged, other_error);
        let successful = |path| hash_of_multi(&[delete("/a"), delete(path)]);
        assert_ne!(successful("/b"), successful("/c"));
    }
}
