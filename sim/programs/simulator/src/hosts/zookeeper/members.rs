//! Ensemble membership in real servers' configuration files and proposals.
//!
//! A reconfigurable ensemble stores its members in a dynamic file next to `zoo.cfg` and rewrites
//! both files. A server starts only if its dynamic file lists it. A non-member is therefore listed
//! as an observer in its own file, as ZooKeeper's manual recommends.

use crate::hosts::launch::HOST_DIRECTORY;
use std::path::Path;
use std::{fs, io};
use zab::Configuration;
use zabsim_engine::spec::{CLIENT_PORT, FIRST_REAL_VERSION};
use zabsim_model::{CommittedTxn, TxnKind};
use zabsim_server::Change;
use zabsim_types::CONFIG_NODE;

/// The port on which a leader accepts learners. It is open only while the server leads.
pub(crate) const QUORUM_PORT: u16 = 2888;
/// The port for leader election.
const ELECTION_PORT: u16 = 3888;

/// The `zoo.cfg` key that names the dynamic configuration file.
pub(super) const FILE_KEY: &str = "dynamicConfigFile";
/// The name of a non-member's dynamic file. ZooKeeper takes a configuration's version from the file
/// name. This name contains no version, so any member's configuration is newer.
const JOINER_FILE: &str = "zoo.cfg.joining";

/// Returns the name of the initial dynamic file. ZooKeeper takes the configuration's version from
/// this name.
pub(super) fn first_file() -> String {
    format!("zoo.cfg.dynamic.{FIRST_REAL_VERSION:x}")
}

/// Iterates over the lines of a configuration, except the version line.
pub(super) fn lines(configuration: &str) -> impl Iterator<Item = &str> {
    let lines = configuration.lines();
    lines.filter(|line| !line.starts_with("version="))
}

/// Adds the server `host` as an observer to the dynamic file in its `directory`, if that file
/// exists and does not list the server.
pub(crate) fn add_own_entry(directory: &Path, host: &str) -> io::Result<()> {
    let path = directory.join("zoo.cfg");
    // Ignore read errors. If a crash damaged the files, the server itself should detect that.
    let settings = fs::read_to_string(&path).unwrap_or_default();
    let key = format!("{FILE_KEY}=");
    let Some(file) = settings.lines().find_map(|line| line.strip_prefix(&key)) else {
        return Ok(());
    };
    // After a reconfiguration, the path is absolute and starts with `HOST_DIRECTORY`.
    let relative = Path::new(file)
        .strip_prefix(HOST_DIRECTORY)
        .unwrap_or(Path::new(file));
    let members = fs::read_to_string(directory.join(relative)).unwrap_or_default();
    let own = format!("server.{}=", host.trim_start_matches('s'));
    if members.is_empty() || members.lines().any(|line| line.starts_with(&own)) {
        return Ok(());
    }
    let own = format!("{own}{host}:{QUORUM_PORT}:{ELECTION_PORT}:observer;{CLIENT_PORT}");
    let members: Vec<&str> = lines(&members).chain([own.as_str(), ""]).collect();
    fs::write(directory.join(JOINER_FILE), members.join("\n"))?;
    let settings = settings.replace(&format!("{key}{file}"), &format!("{key}{JOINER_FILE}"));
    fs::write(path, settings)
}

/// Returns the configuration that a transaction proposes, or `None` if it is not a reconfiguration.
pub(crate) fn configuration_of(txn: &CommittedTxn) -> Option<Configuration> {
    let TxnKind::SetData { path, data } = &txn.what else {
        return None;
    };
    let text = std::str::from_utf8(data.as_deref().filter(|_| &**path == CONFIG_NODE)?).ok()?;
    // The data of a reconfiguration ends with a version line that holds the transaction's own zxid.
    // The data of an ordinary write to the node does not.
    let members = text.strip_suffix(&format!("\nversion={:x}", txn.zxid.0))?;
    // Parse the members with the built-in server's code, as a reconfiguration that replaces an
    // empty configuration of any version (-1).
    let change = Change {
        joining: None,
        leaving: None,
        new_members: Some(members),
        from_config: -1,
    };
    let (_, quorum) = change.make("", txn.zxid, Ok(())).ok()?;
    Some(Configuration::new(zab::Zxid(txn.zxid.0), quorum))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hosts::directory::RunDirectory;
    use zabsim_types::{SessionId, Xid, Zxid};

    const MEMBERS: &str = "server.1=s1:2888:3888:participant\nserver.2=s2:2888:3888:participant\n";

    #[test]
    fn a_joiner_configures_itself_as_an_observer() {
        let directory = RunDirectory::take().unwrap();
        let read = |name: &str| fs::read_to_string(directory.path().join(name)).unwrap();
        let settings = |file: &str| format!("tickTime=500\n{FILE_KEY}={file}\n");
        fs::write(directory.path().join("zoo.cfg"), settings(&first_file())).unwrap();
        fs::write(directory.path().join(first_file()), MEMBERS).unwrap();
        add_own_entry(directory.path(), "s2").unwrap();
        assert_eq!(read("zoo.cfg"), settings(&first_file()));
        let absolute = settings(&format!("{HOST_DIRECTORY}/{}", first_file()));
        fs::write(directory.path().join("zoo.cfg"), absolute).unwrap();
        for _ in 0..2 {
            add_own_entry(directory.path(), "s12").unwrap();
            assert_eq!(read("zoo.cfg"), settings(JOINER_FILE));
            let own = "server.12=s12:2888:3888:observer;2181\n";
            assert_eq!(read(JOINER_FILE), format!("{MEMBERS}{own}"));
        }
    }

    #[test]
    fn only_a_reconfiguration_changes_members() {
        let voters = |path: &str, rest: &str| {
            let text = format!("{MEMBERS}{rest}");
            let txn = CommittedTxn {
                zxid: Zxid(0x1_0000_0007),
                session: SessionId(1),
                cxid: Xid(1),
                time_ms: 0,
                what: TxnKind::SetData {
                    path: path.into(),
                    data: Some(text.as_bytes().into()),
                },
            };
            configuration_of(&txn).map(|found| found.quorum().voters.len())
        };
        assert_eq!(voters(CONFIG_NODE, "version=100000007"), Some(2));
        let in_groups = "group.1=1:2\nweight.1=1\nweight.2=0\nversion=100000007";
        assert_eq!(voters(CONFIG_NODE, in_groups), Some(2));
        assert_eq!(voters(CONFIG_NODE, "version=100000006"), None);
        assert_eq!(voters("/copy", "version=100000007"), None);
    }
}
