//! Tests faults on the hosts that run real servers. Shell scripts stand in for the servers.

use super::cluster::fault;
use super::{path_str, run};
use std::fs;

/// Runs `script` as three servers under `faults`. Returns the last word of each line that s1 and s2
/// printed, separated by `|`.
fn printed(script: &str, faults: &str) -> [String; 2] {
    let temp = tempfile::tempdir().unwrap();
    let saved = temp.path().join("saved");
    let scenario = format!(
        "servers = 3\nclients = 0\n[server]\nzab = false\nrun = ['bash', '-c', {script:?}]\n{faults}"
    );
    let ran = run(temp.path(), &scenario, &["--out", path_str(&saved)]);
    assert_eq!(ran.err, "");
    ["s1.log", "s2.log"].map(|file| {
        let log = fs::read_to_string(saved.join(file)).unwrap();
        let words = log.lines().filter_map(|line| line.rsplit(' ').next());
        words.collect::<Vec<_>>().join("|")
    })
}

#[test]
fn a_rolling_restart_sends_sigterm_and_kills_a_stubborn_server() {
    let script =
        "trap 'echo term; [ $HOSTNAME = s1 ] && exit; sleep 9; echo alive; sleep 2; echo late' TERM
echo up; sleep 999 & wait";
    assert_eq!(
        printed(script, &fault("1s", "rolling_restart = '1s'", None)),
        ["up|term|up", "up|term|alive|up"]
    );
}

#[test]
fn a_power_loss_drops_the_unsynced_data_of_an_already_killed_server() {
    let script =
        "cat data/log 2>&-; echo synced >data/log; sync; echo cached >>data/log; sleep 999";
    let faults = fault("1s", "crash = 's1', unsynced = 'kept'", Some("3s"))
        + &fault("2s", "crash = 'all', unsynced = 'lost'", Some("1s"));
    assert_eq!(printed(script, &faults), ["synced", "synced"]);
}
