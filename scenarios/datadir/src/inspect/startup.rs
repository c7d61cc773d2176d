//! Reports the reasons why a server would refuse to start from its directory, other than damaged
//! snapshots and logs.
//!
//! Sources: `FileTxnSnapLog` (its constructor and `restore`), `FileTxnLog.FileTxnIterator`,
//! `Util.getZxidFromName`, `QuorumPeer.loadDataBase`, `QuorumPeerConfig.setupMyId` and
//! `BinaryInputArchive.checkLength` in ZooKeeper 3.4.14 to 3.9.5.

use super::scan::Server;
use super::{FindingKind, Findings};
use crate::directory::{DataFile, VERSION_DIRECTORY, children};
use crate::log::Records;
use crate::{Error, compression, snapshot};
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
use zabsim_types::Zxid;

/// Checks the directory of `server`, and adds its ID and epochs to its summary. `home` is the
/// directory with the snapshots or, if there are none, with the logs.
pub(super) fn check(
    server: &mut Server<'_>,
    home: &Path,
    findings: &mut Findings,
) -> Result<(), Error> {
    let mut startup = Startup {
        server,
        home,
        findings,
    };
    startup.check_snapshots_and_logs()?;
    startup.check_separation()?;
    startup.check_record_sizes();
    startup.check_epochs();
    startup.check_id();
    Ok(())
}

/// The checks of one server's directory.
struct Startup<'s, 'a> {
    server: &'s mut Server<'a>,
    home: &'s Path,
    findings: &'s mut Findings,
}

impl Startup<'_, '_> {
    /// Adds a finding about `file`, or about the whole directory if `file` is `None`.
    fn report(&mut self, kind: FindingKind, is_problem: bool, file: Option<&Path>, text: &str) {
        let name = self.server.name();
        self.findings.add(kind, name, |finding| {
            finding.is_problem = is_problem;
            finding.file = file.map(|file| file.display().to_string());
            finding.message = format!("{}: {text}", finding.file.as_deref().unwrap_or(name));
        });
    }

    /// Reports `reason`, for which the server does not start.
    fn refuse(&mut self, kind: FindingKind, file: Option<&Path>, reason: &str) {
        let text = format!("{reason}, so the server refuses to start");
        self.report(kind, true, file, &text);
    }

    /// The directory that holds the logs. `None` if there are no logs.
    fn log_directory(&self) -> Option<PathBuf> {
        Some(self.server.directory.logs.first()?.path.parent()?.into())
    }

    /// Checks that the server finds a snapshot, and can read all files that it takes for logs.
    fn check_snapshots_and_logs(&mut self) -> Result<(), Error> {
        let directory = self.server.directory;
        let mut loaded = self.server.snapshots.last().copied();
        for file in renamed(self.home, "snapshot", &directory.snapshots)? {
            let is_intact = |bytes: Vec<u8>| {
                compression::check_name(&file.path, &bytes).is_ok()
                    && snapshot::parse(&bytes, &mut |_| Ok(())).is_ok()
            };
            if Some(file.zxid) > loaded && file.path.is_file() && file.read().is_ok_and(is_intact) {
                loaded = Some(file.zxid);
            }
        }
        let Some(logs) = self.log_directory() else {
            // A server that has never joined an ensemble has logged nothing.
            let is_new = first_line(&self.home.join("currentEpoch")).is_some_and(|it| it == "0");
            if !(is_new && loaded == Some(Zxid::ZERO)) {
                let text = "no transaction log found, so gaps cannot be detected; pass a directory \
                            that contains dataDir and dataLogDir";
                self.report(FindingKind::Incomplete, true, None, text);
            }
            return Ok(());
        };
        if loaded.is_none() {
            let is_data_dir = self.home.join("currentEpoch").exists() || self.id_file().is_some();
            // A dataLogDir has only logs, and is complete together with its dataDir.
            let is_problem = is_data_dir || !directory.snapshots.is_empty();
            let text = match is_problem {
                true => {
                    "there are transaction logs but no intact snapshot, so ZooKeeper 3.5 or \
                         later refuses to start; only an upgrade from 3.4 may set \
                         zookeeper.snapshot.trust.empty=true"
                }
                false => {
                    "no snapshot found; if this is a dataLogDir, pass a directory that also \
                          contains dataDir; from such a dataDir, ZooKeeper 3.5 or later refuses \
                          to start"
                }
            };
            self.report(FindingKind::Incomplete, is_problem, None, text);
        }
        // The server reads from the last log that starts at or before its snapshot.
        let renamed = renamed(&logs, "log", &directory.logs)?;
        let starts = directory.logs.iter().chain(&renamed).map(|file| file.zxid);
        let first = starts.filter(|zxid| Some(*zxid) <= loaded).max();
        for file in renamed.iter().filter(|file| Some(file.zxid) >= first) {
            let is_intact = |bytes: Vec<u8>| Records::new(&bytes).all(|record| record.is_ok());
            if !(file.path.is_file() && file.read().is_ok_and(is_intact)) {
                let reason = "this is not an intact transaction log but has the name of one";
                self.refuse(FindingKind::CannotStart, Some(&file.path), reason);
            }
        }
        Ok(())
    }

    /// Checks that a separate `dataLogDir` has no snapshots, and its `dataDir` no logs.
    fn check_separation(&mut self) -> Result<(), Error> {
        let Some(logs) = self.log_directory() else {
            return Ok(());
        };
        if logs != self.home {
            let rules = [
                (self.home, "log", "dataDir"),
                (&*logs, "snapshot", "dataLogDir"),
            ];
            for (directory, prefix, role) in rules {
                if let Some(file) = named(directory, prefix)?.first() {
                    let reason = format!("a separate {role} must not contain {prefix}.* files");
                    self.refuse(FindingKind::CannotStart, Some(file), &reason);
                }
            }
            return Ok(());
        }
        // A subdirectory that has only logs is a dataLogDir. One with snapshots is a backup.
        for child in children(&self.server.directory.path)? {
            let other = child.join(VERSION_DIRECTORY);
            let has = |prefix| named(&other, prefix).is_ok_and(|files| !files.is_empty());
            if other != logs && has("log") && !has("snapshot") {
                let reason = format!(
                    "dataDir must not contain logs if {} is dataLogDir",
                    child.display()
                );
                self.refuse(FindingKind::CannotStart, Some(&logs), &reason);
            }
        }
        Ok(())
    }

    /// Checks that the server can read the records that it replays.
    fn check_record_sizes(&mut self) {
        let (directory, loaded) = (self.server.directory, self.server.snapshots.last());
        let later = (directory.logs).partition_point(|log| Some(&log.zxid) <= loaded);
        let replayed = self.server.large_records.iter();
        let replayed = replayed.filter(|(log, _)| log + 1 >= later);
        let Some(&(log, bytes)) = replayed.max_by_key(|(_, bytes)| *bytes) else {
            return;
        };
        let text = format!(
            "a record has {bytes} bytes, so the server refuses to start with the default \
             jute.maxbuffer"
        );
        // A server that accepted large data already has a higher limit.
        let (is_problem, file) = (!self.server.has_large_data, &directory.logs[log].path);
        self.report(FindingKind::CannotStart, is_problem, Some(file), &text);
    }

    /// Parses a file as the server does, which tolerates no spaces. Reports an invalid file.
    /// Returns `None` if the file is missing or invalid.
    fn number(&mut self, file: &Path) -> Option<i64> {
        let line = first_line(file)?;
        let number = line.parse().ok();
        if number.is_none() {
            self.findings
                .add(FindingKind::Damaged, self.server.name(), |finding| {
                    finding.message = format!(
                        "{}: {line:?} at offset 0 is not a number, so the server refuses to start",
                        file.display()
                    );
                    (finding.file, finding.offset) = (Some(file.display().to_string()), Some(0));
                });
        }
        number
    }

    /// Checks the epoch files against each other and the last zxid.
    fn check_epochs(&mut self) {
        let [current, accepted] =
            ["currentEpoch", "acceptedEpoch"].map(|name| self.number(&self.home.join(name)));
        let summary = &mut self.server.summary;
        summary.current_epoch = current.and_then(|epoch| epoch.try_into().ok());
        summary.accepted_epoch = accepted.and_then(|epoch| epoch.try_into().ok());
        let (last, logged) = (summary.last_zxid, (summary.last_zxid.0 >> 32) as i64);
        // The epoch of the last zxid replaces a missing file.
        let mut current = current.unwrap_or(logged);
        if current < logged {
            let stale = format!("currentEpoch {current} is older than the last zxid {last}");
            // These files show that the server crashed while it changed its epoch.
            let temporary = self.home.join("currentEpoch.tmp");
            let remedy = if temporary.exists() {
                let Some(epoch) = self.number(&temporary) else {
                    return;
                };
                current = epoch;
                "recent versions of ZooKeeper recover from currentEpoch.tmp"
            } else if self.home.join("updatingEpoch").exists() {
                current = logged;
                "ZooKeeper 3.4 recovers because updatingEpoch exists"
            } else {
                return self.refuse(FindingKind::Epoch, None, &stale);
            };
            let text = format!("{stale}, but {remedy}");
            self.report(FindingKind::Epoch, false, None, &text);
        }
        let reason = match accepted {
            _ if accepted.unwrap_or(logged) >= current => return,
            Some(accepted) => {
                format!("acceptedEpoch {accepted} is older than currentEpoch {current}")
            }
            None => format!(
                "there is no valid acceptedEpoch, and the last zxid {last} is older than \
                 currentEpoch {current}"
            ),
        };
        self.refuse(FindingKind::Epoch, None, &reason);
    }

    /// The path of `myid`, or `None` if there is no such file.
    fn id_file(&self) -> Option<PathBuf> {
        let places = [self.home.parent(), Some(self.home)];
        let mut files = places.into_iter().flatten().map(|it| it.join("myid"));
        files.find(|file| file.is_file())
    }

    /// Checks that a member of an ensemble has an ID. Only such servers have epoch files.
    fn check_id(&mut self) {
        let is_member = self.server.summary.current_epoch.is_some();
        let Some(file) = self.id_file() else {
            // A copy of `version-2` alone cannot contain the file.
            if is_member && self.home != self.server.directory.path {
                // Backups omit the file, and containers write it when they start.
                let text = "no myid file found; a member of an ensemble needs one to start";
                self.report(FindingKind::Incomplete, false, None, text);
            }
            return;
        };
        let id = self.number(&file);
        self.server.summary.id = id.and_then(|id| id.try_into().ok());
        if is_member && id == Some(-1) {
            self.refuse(FindingKind::CannotStart, Some(&file), "-1 means no ID");
        }
    }
}

/// The start of the first line of a regular file. `None` if the file cannot be read.
fn first_line(file: &Path) -> Option<String> {
    let mut bytes = Vec::new();
    let opened = File::open(Some(file).filter(|file| file.is_file())?).ok()?;
    opened.take(64).read_to_end(&mut bytes).ok()?;
    let text = String::from_utf8_lossy(&bytes);
    text.split(['\n', '\r']).next().map(str::to_owned)
}

/// The entries of `directory` whose names start with `prefix` and a dot.
fn named(directory: &Path, prefix: &str) -> Result<Vec<PathBuf>, Error> {
    let mut paths = children(directory)?;
    paths.retain(|path| after_prefix(path, prefix).is_some());
    Ok(paths)
}

/// The part of a file's name after `prefix` and a dot.
fn after_prefix<'p>(path: &'p Path, prefix: &str) -> Option<&'p str> {
    let name = path.file_name()?.to_str()?;
    name.strip_prefix(prefix)?.strip_prefix('.')
}

/// The entries of `directory`, other than `known`, that a server takes for snapshots or logs. The
/// server ignores everything after the zxid, so it also reads a file such as `log.1f.bak`.
fn renamed(directory: &Path, prefix: &str, known: &[DataFile]) -> Result<Vec<DataFile>, Error> {
    let files = named(directory, prefix)?.into_iter().filter_map(|path| {
        let digits = after_prefix(&path, prefix)?.split('.').next()?;
        let zxid = Zxid(i64::from_str_radix(digits, 16).ok()?.try_into().ok()?);
        Some(DataFile { zxid, path })
    });
    let is_unknown = |file: &DataFile| known.binary_search(file).is_err();
    Ok(files.filter(is_unknown).collect())
}

#[cfg(test)]
mod tests;
