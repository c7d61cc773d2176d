//! Tests the limits that a scenario sets on downtime and on expired sessions.

use super::cluster::{fault, shell};
use super::run;

#[test]
fn a_service_may_be_down_only_as_long_as_its_limit() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let keys = "kind = 'service'\nready = { line = 'up' }";
    let app = shell("app", keys, "echo up; sleep 999 & wait");
    let crash = fault("2s", "crash = 'app', unsynced = 'kept'", Some("3s"));
    for (limit, code) in [("2s", 1), ("4s", 0)] {
        let scenario = format!("servers = 0\nexpect.downtime.app = '{limit}'\n{app}{crash}");
        let ran = run(temp.path(), &scenario, &[]);
        let is_reported = ran.out.contains("but `downtime` allows");
        assert_eq!((ran.code, is_reported), (code, code == 1), "{ran:?}");
    }
}

#[test]
fn no_more_sessions_may_expire_than_the_limit() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let clients = "servers = 1\nclients = 2\nworkload = [{ kind = 'registers', think = '1s' }]";
    let expiry = fault("2s", "client_expire = [1, 2]", None);
    for (limit, code) in [(1, 1), (2, 0)] {
        let scenario = format!("{clients}\nexpect.expired_sessions = {limit}\n{expiry}");
        let ran = run(temp.path(), &scenario, &[]);
        let is_reported = ran.out.contains("but `expired_sessions` allows");
        assert_eq!((ran.code, is_reported), (code, code == 1), "{ran:?}");
    }
}
