//! TCP between hosts behaves as it does on Linux.

use super::LENIENT;
use super::cluster::{Outcome, fault, python};
use super::{path_str, run};
use std::collections::BTreeSet;
use std::fs;
use std::process::Command;
use zabsim_types::run::RunReport;

/// The directory of the socket probes.
const SOCKETS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/data/sockets");

/// The results of the probes on Linux. A probe has several lines if its result depends on the
/// network.
const LINUX: &str = include_str!("../../../data/sockets/linux.txt");

#[test]
#[ignore = "needs network namespaces and iproute2"]
fn the_recorded_socket_probes_match_linux() {
    let ran = Command::new("unshare")
        .args(["--map-root-user", "--net", "python3", "probes.py", "native"])
        .current_dir(SOCKETS)
        .output()
        .expect("unshare starts");
    assert!(ran.status.success(), "{ran:?}");
    assert_eq!(String::from_utf8_lossy(&ran.stdout), LINUX);
}

#[test]
fn socket_probes_have_the_same_results_as_on_linux() {
    let temp = tempfile::tempdir().unwrap();
    let scenario = fs::read_to_string(format!("{SOCKETS}/probes.toml")).unwrap();
    let file = temp.path().join("probes.toml");
    fs::write(&file, scenario.replace("{here}", SOCKETS)).unwrap();
    let mut results = BTreeSet::new();
    for seed in 1..=10 {
        let seed = seed.to_string();
        let ran = zabsim_tests::zabsim(["run", path_str(&file), "--seed", &seed, "--json"]);
        assert_eq!(ran.code, 0, "{ran:?}");
        let report: RunReport = serde_json::from_str(&ran.out).unwrap();
        let entries = report.timeline.iter().filter(|entry| entry.who == "client");
        let lines =
            entries.filter_map(|entry| entry.text().strip_prefix("prints: ").map(String::from));
        results.extend(lines);
    }
    assert_eq!(results, LINUX.lines().map(String::from).collect());
}

#[test]
fn time_wait_outlasts_a_process_but_not_a_reboot() {
    let server = python(
        "server",
        "ready = { port = 80 }",
        "s = socket()
try: s.bind(('', 80))
except OSError as error: print(error.strerror, flush=True); s.bind(('', 81))
s.listen(); print(s.getsockname()[1], flush=True)
while True: c = s.accept()",
    );
    let client = python(
        "client",
        "after = ['server']",
        "create_connection(('server', 80)).recv(1)",
    );
    let kill = fault("1s", "crash = 'server', unsynced = 'kept'", Some("1s"));
    let reboot = fault("4s", "crash = 'server', unsynced = 'lost'", Some("1s"));
    let outcome = Outcome::passing(&format!(
        "{LENIENT}servers = 0\n{server}{client}{kill}{reboot}"
    ));
    assert_eq!(outcome.printed("server"), "80|Address already in use|81|80");
}

#[test]
fn the_end_of_all_faults_ends_the_backoff() {
    let temp = tempfile::tempdir().unwrap();
    let echo = python(
        "echo",
        "ready = { port = 80 }",
        "c = create_server(('', 80)).accept()[0]\nwhile c.send(c.recv(1)): pass",
    );
    let client = python(
        "client",
        "after = ['echo']\nexpect = [{ prints = 'echoed', every = '1s' }]",
        "c = create_connection(('echo', 80))
while True: c.send(b'x'); c.recv(1); print('echoed', flush=True); time.sleep(0.25)",
    );
    // The retransmissions would be 1.4 s after the first partition, and 3 s after the second.
    let cut = "partition = [['echo'], ['client']]";
    let faults = fault("500ms", cut, Some("2s")) + &fault("6s", cut, None);
    let ran = run(
        temp.path(),
        &format!("servers = 0\n{echo}{client}{faults}"),
        &[],
    );
    assert_eq!(ran.code, 0, "{ran:?}");
}

/// Returns a program that prints the outcome of each call to `attempt` in `script`.
fn zookeeper_client(script: &str) -> String {
    let attempt = "def attempt(call):
    begin = time.time()
    try: result = call()
    except OSError as error: result = error.strerror or 'no response'
    print(result, round(time.time() - begin), flush=True)
def connect(timeout=None): return create_connection(('s1', 2181), timeout)";
    python(
        "caller",
        "ready = { line = 'up' }",
        &format!("{attempt}\nprint('up', flush=True)\n{script}"),
    )
}

#[test]
fn a_built_in_server_responds_only_if_it_is_reachable() {
    let caller = zookeeper_client("time.sleep(1); attempt(lambda: bool(connect(7.5)))");
    let partition = "partition = [['s1'], ['s2', 's3', 'caller']]";
    for (action, duration, expected) in [
        (partition, "9s", "no response 8"),
        (partition, "4s", "True 7"),
        ("one_way = { from = 's1', to = 'caller' }", "2s", "True 3"),
        ("crash = 's1', unsynced = 'lost'", "9s", "no response 8"),
        (
            "crash = 's1', unsynced = 'kept'",
            "9s",
            "Connection refused 0",
        ),
    ] {
        let outcome = Outcome::passing(&(caller.clone() + &fault("500ms", action, Some(duration))));
        assert_eq!(
            outcome.printed("caller"),
            format!("up|{expected}"),
            "{action}"
        );
    }
}

#[test]
fn a_connection_to_a_built_in_server_has_keepalive_and_half_close() {
    let caller = zookeeper_client(
        "c = connect(); c.setsockopt(SOL_SOCKET, SO_KEEPALIVE, 1)
for name in TCP_KEEPIDLE, TCP_KEEPINTVL, TCP_KEEPCNT: c.setsockopt(IPPROTO_TCP, name, 2)
word = connect(); time.sleep(0.75); word.send(b'isro'); word.shutdown(SHUT_WR)
attempt(word.makefile().read)
attempt(lambda: c.recv(1))",
    );
    let pause = fault("500ms", "pause = 's1'", Some("400ms"));
    for (action, duration, expected) in [
        ("client_cut = 'caller'", "8s", "Connection timed out 5"),
        (
            "crash = 's1', unsynced = 'lost'",
            "2s",
            "Connection reset by peer 3",
        ),
    ] {
        let later = fault("1s", action, Some(duration));
        let outcome = Outcome::passing(&format!("{LENIENT}{caller}{pause}{later}"));
        assert_eq!(outcome.printed("caller"), format!("up|rw 0|{expected}"));
    }
}

#[test]
fn a_built_in_server_closes_a_half_closed_connection_only_if_it_can_respond() {
    let caller = zookeeper_client(
        "c = connect(); time.sleep(1); c.shutdown(SHUT_WR); attempt(lambda: c.recv(1))",
    );
    let cut = fault(
        "500ms",
        "one_way = { from = 's1', to = 'caller' }",
        Some("3500ms"),
    );
    let outcome = Outcome::passing(&(caller + &cut));
    assert_eq!(outcome.printed("caller"), "up|b'' 3");
}

/// Returns the output of a client that runs `script` on its connection `c` to a server, which runs
/// `server` on its own `c`.
fn client_output(server: &str, script: &str, faults: &str) -> String {
    let accept = format!("c = create_server(('', 80)).accept()[0]\n{server}\ntime.sleep(99)");
    let server = python("server", "ready = { port = 80 }", &accept);
    let connect = format!("c = create_connection(('server', 80))\n{script}");
    let client = python("client", "after = ['server']", &connect);
    Outcome::passing(&format!("servers = 0\n{server}{client}{faults}")).printed("client")
}

#[test]
fn data_that_the_peer_has_read_does_not_close_its_window() {
    let server = "c.recv(60000, MSG_WAITALL); c.send(b'a'); time.sleep(5)
c.recv(110000, MSG_WAITALL); c.send(b'b')";
    let client = "c.setsockopt(IPPROTO_TCP, TCP_USER_TIMEOUT, 2000)
for size in 60000, 110000: c.sendall(bytes(size)); print(c.recv(1))";
    assert_eq!(client_output(server, client, ""), "b'a'|b'b'");
}

#[test]
fn a_closed_socket_responds_to_keepalive_probes_for_a_while() {
    let client =
        "c.setsockopt(SOL_SOCKET, SO_KEEPALIVE, 1); c.setsockopt(IPPROTO_TCP, TCP_KEEPIDLE, 2)
time.sleep(8); print(c.getsockopt(SOL_SOCKET, SO_ERROR))";
    assert_eq!(client_output("c.close()", client, ""), "0");
}

#[test]
fn a_stall_ends_without_backoff_unlike_a_partition() {
    let client = "start = time.time(); time.sleep(1); c.send(b'x'); c.recv(1)
print(int(time.time() - start + 0.1))";
    for (action, expected) in [
        ("stall = { between = 'client', and = 'server' }", "5"),
        ("partition = [['client'], ['server']]", "7"),
    ] {
        let fault = fault("500ms", action, Some("4500ms"));
        assert_eq!(client_output("c.send(c.recv(1))", client, &fault), expected);
    }
}
