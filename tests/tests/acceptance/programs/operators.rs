//! Tests the faults that imitate an operator: deleted nodes, a new ensemble, a reconfiguration and
//! an upgrade.
//!
//! `tests/regressions/test_operators.py` also tests them with real servers and random faults.

use super::cluster::{fault, shell};
use super::{output_of, run};

/// Creates `/n1` with a child after 1 s, and `/n2` after 4 s. Asserts that the root has the
/// children `kept` after `fault`, and other children without it.
fn assert_keeps(fault: &str, kept: &[&str]) {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let children = [kept, &["zookeeper"]].concat();
    let scenario = format!(
        "servers = 1\nclients = 2\nop = [
            {{ client = 1, at = '1s', do.create = '/n1' }},
            {{ client = 1, at = '1s', do.create = '/n1/child' }},
            {{ client = 1, at = '4s', do.create = '/n2' }},
            {{ client = 2, at = '9s', do.children = '/', expect.children = {children:?} }},
        ]\n"
    );
    for (faults, code) in [(fault, 0), ("", 1)] {
        let ran = run(temp.path(), &format!("{scenario}{faults}"), &[]);
        assert_eq!(ran.code, code, "{ran:?}");
    }
}

#[test]
fn delete_node_removes_the_oldest_match_with_its_descendants() {
    assert_keeps(&fault("6s", "delete_node = '/*'", None), &["n2"]);
}

#[test]
fn restore_loses_the_nodes_that_were_created_after_the_backup() {
    assert_keeps(&fault("3s", "restore = true", Some("3s")), &["n1"]);
}

#[test]
fn rebuild_loses_every_node() {
    assert_keeps(&fault("5s", "rebuild = true", Some("1s")), &[]);
}

#[test]
fn reconfig_removes_a_server_until_the_fault_ends() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let removal = fault("2s", "reconfig = 's1'", Some("4s"));
    let ran = run(temp.path(), &format!("clients = 1\n{removal}"), &["-v"]);
    let members = ran.out.lines().filter_map(|line| {
        let (_, configuration) = line.split_once("activates the configuration")?;
        Some(configuration.split_once(" of ")?.1)
    });
    assert_eq!(Vec::from_iter(members), ["s2 s3", "s1 s2 s3"], "{ran:?}");
}

#[test]
fn an_upgrade_and_a_rollback_change_one_copy_at_a_time() {
    let keys = "copies = 2
        ready = { line = '.' }
        environment.VERSION = 'old'
        copy.2.environment.VERSION = 'own'
        upgrade.environment.VERSION = 'new'";
    let app = shell("app", keys, "sleep 1; echo $VERSION; sleep 999 & wait");
    let faults = fault("2s", "upgrade = 'app'", None) + &fault("6s", "rollback = 'app'", None);
    assert_eq!(
        output_of(&format!("servers = 0\n{app}{faults}")),
        ["1 old", "1 own", "4 new", "5 new", "8 old", "9 own"]
    );
}
