//! Tests the faults and the security settings of the connections from programs to the servers.

use super::client::Client;
use super::cluster::{fault, shell};
use super::{output_of, path_str, run, test_command};
use std::net::TcpStream;
use std::path::Path;
use std::time::Duration;
use std::{fs, thread};
use tempfile::TempDir;
use zabsim_security::Relay;
use zabsim_tests::zabsim;
use zabsim_types::Op;

/// The prefix that distinguishes a program's own lines from those of the test harness.
const RESULT: &str = "observed: ";

/// Returns a scenario with one server, whose program `app` runs the ignored test `name` of this
/// file. `keys` is additional TOML.
fn scenario(name: &str, keys: &str) -> String {
    let mut command = test_command(&format!("connections::{name}"));
    command.push("--quiet".into());
    format!("servers = 1\n[[program]]\nname = 'app'\nrun = {command:?}\n{keys}\n")
}

/// Like [`output_of`], but returns only the lines with the prefix [`RESULT`], and removes it.
fn results_of(scenario: &str) -> Vec<String> {
    let lines = output_of(scenario);
    let results = lines.iter().filter(|line| line.contains(RESULT));
    results.map(|line| line.replace(RESULT, "")).collect()
}

/// Opens a session, waits 2 s, and then sends ten requests, one at a time.
#[test]
#[ignore = "other tests start it as a program"]
fn read_ten_times() {
    let mut client = Client::connect("s1:2181");
    thread::sleep(Duration::from_secs(2));
    for _ in 0..10 {
        let read = Op::Exists {
            path: "/".into(),
            watch: false,
        };
        client.execute(read).expect("the root exists");
    }
    println!("{RESULT}done");
}

/// Opens a session, and prints whether the server closes a second connection.
#[test]
#[ignore = "other tests start it as a program"]
fn connect_twice() {
    let _first = Client::connect("s1:2181");
    let is_closed = std::panic::catch_unwind(|| Client::connect("s1:2181")).is_err();
    println!("{RESULT}closed: {is_closed}");
}

#[test]
fn the_connection_limit_applies_to_each_host() {
    for (limit, is_closed) in [(1, true), (2, false)] {
        let programs = scenario("connect_twice", "copies = 2");
        let results = results_of(&format!("host_connections_max = {limit}\n{programs}"));
        let ends = results
            .iter()
            .filter(|line| line.ends_with(&format!("closed: {is_closed}")));
        assert_eq!(ends.count(), 2, "{limit}: {results:?}");
    }
}

/// Connects with TLS three times, 3 s apart, and prints the result of each handshake.
#[test]
#[ignore = "other tests start it as a program"]
fn connect_with_tls() {
    let tls = Relay::load(Path::new("certs")).expect("the scenario copies the certificates");
    for _ in 0..3 {
        let socket = TcpStream::connect("s1:2181").expect("the server accepts");
        match tls.connect(socket, "s1:2181") {
            Ok(_) => println!("{RESULT}accepted"),
            Err(error) => println!("{RESULT}{error}"),
        }
        thread::sleep(Duration::from_secs(3));
    }
}

/// Returns a directory with the certificates of the servers and of `app`.
fn certificates() -> TempDir {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let ran = zabsim(["certs", path_str(temp.path()), "--client", "app"]);
    assert_eq!(ran.code, 0, "{ran:?}");
    temp
}

#[test]
fn an_overloaded_server_queues_the_requests_of_all_its_clients() {
    let overload = fault("1s", "overload = 'all', per_request = '100ms'", None);
    let alone = scenario("read_ten_times", "") + &overload;
    assert_eq!(results_of(&alone), ["3 done"]);
    let together = scenario("read_ten_times", "copies = 2") + &overload;
    assert_eq!(results_of(&together), ["4 done", "4 done"]);
}

#[test]
fn a_delay_slows_each_message_and_a_stall_holds_requests_until_it_ends() {
    let delay = "client_delay = 'app', extra = ['50ms', '50ms']";
    for (faults, expected) in [
        (String::new(), "2 done"),
        (fault("1s", delay, None), "3 done"),
        (fault("1s", "client_stall = 'app'", Some("3s")), "4 done"),
    ] {
        let scenario = scenario("read_ten_times", "") + &faults;
        assert_eq!(results_of(&scenario), [expected], "{faults}");
    }
}

#[test]
fn an_expired_certificate_is_rejected_until_it_is_renewed() {
    let temp = certificates();
    let directory = path_str(temp.path());
    let keys = format!("tls = {directory:?}\nfiles.certs.copy = {directory:?}");
    let expiry = fault("2s", "expire_certificate = 'app'", Some("3s"));
    assert_eq!(
        results_of(&(scenario("connect_with_tls", &keys) + &expiry)),
        [
            "0 accepted",
            "3 TLS with s1:2181 failed: received fatal alert: CertificateExpired",
            "6 accepted"
        ]
    );
}

#[test]
fn the_servers_reject_a_program_without_the_required_security() {
    let temp = certificates();
    let jaas = temp.path().join("jaas.conf");
    let accounts = r#"Server {
        org.apache.zookeeper.server.auth.DigestLoginModule required user_app="example";
    };"#;
    fs::write(&jaas, accounts).expect("the directory is writable");
    let [tls, jaas] = [temp.path(), &jaas].map(path_str);
    for (require, code) in [("[]", 0), ("['tls']", 5), ("['sasl']", 5)] {
        let keys = format!("tls = {tls:?}\njaas = {jaas:?}\nrequire = {require}");
        let ran = run(temp.path(), &scenario("read_ten_times", &keys), &[]);
        assert_eq!(ran.code, code, "{require}: {ran:?}");
    }
}

#[test]
fn reject_refuses_new_connections_until_it_ends() {
    let script = "for _ in 1 2 3; do
        (: </dev/tcp/s1/2181) 2>&- && echo open || echo refused; sleep 2
    done";
    let app = shell("app", "", script);
    let reject = fault("1s", "reject = { from = 'app', to = 's1' }", Some("2s"));
    assert_eq!(
        output_of(&format!("servers = 1\n{app}{reject}")),
        ["0 open", "2 refused", "4 open"]
    );
}

#[test]
fn fail_send_fails_only_the_next_send() {
    let script = "trap '' PIPE; for _ in 1 2 3; do
        exec 3<>/dev/tcp/s1/2181; sleep 2; printf x >&3 2>&- && echo sent || echo failed
    done";
    let app = shell("app", "", script);
    let failure = fault("3s", "fail_send = 'app'", None);
    assert_eq!(
        output_of(&format!("servers = 1\n{app}{failure}")),
        ["2 sent", "4 failed", "6 sent"]
    );
}
