//! Tests the scenario keys that decide what a program can reach and what it observes on its host.

use super::cluster::{fault, shell};
use super::{output_of, path_str, run};
use std::fs;

/// Returns whether a program can connect to each of `addresses`, which have the form `HOST/PORT`.
/// `keys` is additional TOML for a scenario with one server.
fn reachable(keys: &str, addresses: &[&str]) -> Vec<bool> {
    let script = format!(
        "sleep 2; for at in {}; do (: </dev/tcp/$at) 2>&- && echo open || echo closed; done",
        addresses.join(" ")
    );
    let app = shell("app", "", &script);
    let lines = output_of(&format!("servers = 1\n{keys}\n{app}"));
    lines.iter().map(|line| line.ends_with("open")).collect()
}

#[test]
fn client_ports_replace_the_default_port() {
    let found = reachable("client_ports = [3000]", &["s1/2181", "s1/3000"]);
    assert_eq!(found, [false, true]);
}

#[test]
fn two_hosts_must_share_a_network() {
    for (back, is_reachable) in [("['servers']", false), ("['servers', 'app']", true)] {
        let keys = format!("networks = {{ front = ['app'], back = {back} }}");
        assert_eq!(reachable(&keys, &["s1/2181"]), [is_reachable]);
    }
}

#[test]
fn a_published_port_is_on_localhost() {
    let keys = "published_ports.8080 = { host = 's1', port = 2181 }";
    let found = reachable(keys, &["127.0.0.1/8080", "127.0.0.1/2181"]);
    assert_eq!(found, [true, false]);
}

#[test]
fn a_kubernetes_service_forwards_only_its_own_ports() {
    let keys = "platform = 'kubernetes'
        [[service]]
        name = 'api'
        address = '10.96.0.1'
        hosts = ['s1']
        ports = [{ port = 80, target = 2181 }]";
    let found = reachable(keys, &["api/80", "api/2181", "s1/80"]);
    assert_eq!(found, [true, false, false]);
}

#[test]
fn the_wall_clock_begins_at_the_start_date() {
    let app = shell("app", "", "sleep 1; date -u +%FT%R");
    let scenario = format!("servers = 0\nstart_date = '2031-03-01T12:00:00Z'\n{app}");
    assert_eq!(output_of(&scenario), ["1 2031-03-01T12:00"]);
}

#[test]
fn a_program_can_share_the_host_of_another() {
    let programs = shell("app", "", "sleep 9") + &shell("side", "host = 'app'", "echo $HOSTNAME");
    assert_eq!(output_of(&format!("servers = 0\n{programs}")), ["0 app"]);
}

#[test]
fn a_program_changes_only_copies_of_the_files_of_this_machine() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let file = temp.path().join("file");
    fs::write(&file, "old").expect("the directory is writable");
    let script = format!("echo new >{0}; cat {0}", path_str(&file));
    let app = shell("app", "", &script);
    assert_eq!(output_of(&format!("servers = 0\n{app}")), ["0 new"]);
    assert_eq!(fs::read_to_string(file).expect("the file exists"), "old");
}

#[test]
fn a_graceful_stop_sends_the_stop_signal() {
    let script = "trap 'echo USR1; exit' USR1; trap 'echo TERM; exit' TERM; sleep 999 & wait";
    let app = shell("app", "stop_signal = 'SIGUSR1'", script);
    let restart = fault("2s", "restart = 'app'", None);
    let scenario = format!("servers = 0\n{app}{restart}");
    assert_eq!(output_of(&scenario), ["2 USR1"]);
}

#[test]
fn a_strict_scenario_allows_only_deliberate_exits() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let script = "echo up; test -e once || { : >once; sleep 1; exit 3; }; sleep 999 & wait";
    // A strict scenario also needs a property and a fault.
    let pause = fault("5s", "pause = 'app'", Some("1s"));
    for (deliberate, code) in [(3, 0), (4, 5)] {
        let keys = format!(
            "restart = '1s'\nexpect = [{{ prints = 'up' }}]\n\
             deliberate_exits = [{{ code = {deliberate} }}]"
        );
        let app = shell("app", &keys, script);
        let scenario = format!("servers = 0\nstrict = true\n{app}{pause}");
        let ran = run(temp.path(), &scenario, &[]);
        assert_eq!(ran.code, code, "{ran:?}");
    }
}
