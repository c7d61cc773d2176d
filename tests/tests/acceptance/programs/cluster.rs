//! Tests the network between the simulated hosts of programs, the hosts' disks, and the faults of
//! both.

use super::{path_str, run};
use std::fs;
use zabsim_tests::zabsim;
use zabsim_types::run::RunReport;

/// The result of running a scenario.
pub(super) struct Outcome {
    /// The exit code of `zabsim run`.
    pub(super) code: i32,
    /// The stdout of `zabsim run -v`.
    pub(super) stdout: String,
    /// The contents of the saved `run.json`.
    pub(super) report: RunReport,
}

impl Outcome {
    /// Runs `scenario`, and asserts that the saved run can be replayed, explained and reported.
    pub(super) fn of(scenario: &str) -> Outcome {
        let temp = tempfile::tempdir().unwrap();
        let saved = temp.path().join("saved");
        let ran = run(temp.path(), scenario, &["-v", "--out", path_str(&saved)]);
        assert_eq!(ran.err, "");
        for command in ["replay", "explain", "report"] {
            let again = zabsim([command, path_str(&saved)]);
            assert_eq!(
                (again.code, &*again.err),
                (0, ""),
                "{command}: {}",
                again.out
            );
        }
        let report = serde_json::from_slice(&fs::read(saved.join("run.json")).unwrap()).unwrap();
        Outcome {
            code: ran.code.into(),
            stdout: ran.out,
            report,
        }
    }

    /// Like [`Outcome::of`], but also asserts exit code 0.
    pub(super) fn passing(scenario: &str) -> Outcome {
        let outcome = Outcome::of(scenario);
        assert_eq!(outcome.code, 0, "{}", outcome.stdout);
        outcome
    }

    /// Returns what the hosts whose names start with `host` printed, with `|` between lines.
    pub(super) fn printed(&self, host: &str) -> String {
        let entries = self
            .report
            .timeline
            .iter()
            .filter(|entry| entry.who.starts_with(host));
        entries
            .filter_map(|entry| entry.text().strip_prefix("prints: ").map(String::from))
            .collect::<Vec<_>>()
            .join("|")
    }
}

/// Returns a `[[program]]` table that runs `script` in bash. `keys` is additional TOML.
pub(super) fn shell(name: &str, keys: &str, script: &str) -> String {
    format!("[[program]]\nname = '{name}'\nrun = ['bash', '-c', '''{script}''']\n{keys}\n")
}

/// Returns a `[[program]]` table that runs `script` in Python. `keys` is additional TOML.
pub(super) fn python(name: &str, keys: &str, script: &str) -> String {
    let script = format!("import os, time\nfrom socket import *\n{script}\n");
    format!("[[program]]\nname = '{name}'\nrun = ['python3', '-BSc', '''{script}''']\n{keys}\n")
}

/// Returns a `[[fault]]` table. `duration` is the value of its optional key `for`.
pub(super) fn fault(at: &str, action: &str, duration: Option<&str>) -> String {
    let duration = match duration {
        Some(duration) => format!("for = '{duration}'"),
        None => String::new(),
    };
    format!("[[fault]]\nat = '{at}'\ndo = {{ {action} }}\n{duration}\n")
}

/// Returns the program `web`, which listens on port 80 with the socket `s` and then runs `script`.
fn web(script: &str) -> String {
    python(
        "web",
        "ready = { port = 80 }",
        &format!("s = create_server(('', 80))\n{script}"),
    )
}

/// Returns the program `caller`, which runs `script` once `web` is ready.
fn caller(script: &str) -> String {
    python("caller", "after = ['web']", script)
}

#[test]
fn tcp_has_backpressure_and_half_close() {
    let web = web("c, peer = s.accept(); time.sleep(3)
c.sendall(f'{len(c.makefile(\"rb\").read())} from {peer[0]}'.encode())");
    let caller = caller(
        "c = create_connection(('web', 80)); start = time.time()
c.sendall(bytes(5_000_000)); c.shutdown(SHUT_WR)
print(round(time.time() - start), c.makefile().read())",
    );
    let outcome = Outcome::passing(&format!("servers = 0\n{web}{caller}"));
    assert_eq!(outcome.printed("caller"), "3 5000000 from 10.0.1.2");
}

#[test]
fn payloads_are_part_of_the_trace_hash() {
    let [first, second] = ["a", "b"].map(|byte| {
        let caller = caller(&format!("create_connection(('web', 80)).send(b'{byte}')"));
        Outcome::passing(&(web("time.sleep(1)") + &caller))
            .report
            .trace_hash
    });
    assert_ne!(first, second);
}

#[test]
fn partitions_separate_any_mix_of_programs_and_servers() {
    let programs = web("time.sleep(9)")
        + &caller(
            "def probe(host, port):
    try: create_connection((host, port), 0.3); return host
    except OSError: return '-'
for _ in range(2):
    time.sleep(2); print(probe('web', 80), probe('s1', 2181), probe('s2', 2181))",
        );
    // `reached` lists the hosts that `caller` can reach during the fault, with `-` for a failure.
    for (action, reached) in [
        ("partition = [['caller'], ['web']]", "- s1 s2"),
        ("partition = [['caller'], ['servers']]", "web - -"),
        ("partition = [['caller', 's1'], ['rest']]", "- s1 -"),
        ("partition = [['s1'], ['rest']]", "web s1 s2"),
        ("one_way = { from = 'web', to = 'all' }", "- s1 s2"),
        (
            "delay = { between = 'caller', and = ['web', 's2'], extra = '200ms' }",
            "- s1 -",
        ),
        (
            "flap = { between = 'caller', down = '9s', up = '1s' }",
            "- - -",
        ),
        ("client_cut = 'all'", "web - -"),
        ("new_address = 'web'", "- s1 s2"),
    ] {
        let outcome = Outcome::passing(&format!(
            "{programs}{}",
            fault("1s", action, Some("2500ms"))
        ));
        assert_eq!(
            outcome.printed("caller"),
            format!("{reached}|web s1 s2"),
            "{action}"
        );
    }
}

#[test]
fn a_peer_sees_how_a_connection_broke() {
    let programs = web("c = s.accept(); time.sleep(99)")
        + &caller(
            "c = create_connection(('web', 80)); start = time.time()
c.setsockopt(SOL_SOCKET, SO_KEEPALIVE, 1)
for option, value in (TCP_KEEPIDLE, 3), (TCP_KEEPINTVL, 1), (TCP_KEEPCNT, 2):
    c.setsockopt(IPPROTO_TCP, option, value)
try: result = c.recv(1)
except OSError as error: result = type(error).__name__
print(round(time.time() - start), result)",
        );
    // `caller` prints how many seconds its `recv` blocked, and the result of the `recv`.
    for (action, duration, seen) in [
        ("crash = 'web', unsynced = 'kept'", Some("8s"), "1 b''"),
        (
            "reset = { between = 'web' }",
            None,
            "1 ConnectionResetError",
        ),
        ("pause = 'web'", Some("8s"), ""),
        ("crash = 'web'", Some("8s"), "5 TimeoutError"),
        ("crash = 'web'", Some("1s"), "3 ConnectionResetError"),
    ] {
        let outcome = Outcome::passing(&format!(
            "servers = 0\n{programs}{}",
            fault("1s", action, duration)
        ));
        assert_eq!(outcome.printed("caller"), seen, "{action} for {duration:?}");
    }
}

#[test]
fn udp_is_delivered_dropped_and_duplicated() {
    let echo = python(
        "web",
        "ready = { line = 'bound' }",
        "s = socket(type=SOCK_DGRAM); s.bind(('', 53)); print('bound')
while True: s.sendto(*s.recvfrom(99))",
    );
    let caller = caller(
        "s = socket(type=SOCK_DGRAM); s.settimeout(2)
for _ in range(3):
    s.sendto(b'x', ('web', 53)); replies = 0
    try:
        while s.recv(99): replies += 1
    except OSError: print(replies)",
    );
    let lose = fault(
        "1s",
        "datagram_loss = { lost_per_mille = 1000 }",
        Some("2s"),
    );
    let repeat = fault(
        "3s",
        "datagram_loss = { repeated_per_mille = 1000 }",
        Some("2s"),
    );
    let outcome = Outcome::passing(&format!("servers = 0\n{echo}{caller}{lose}{repeat}"));
    assert_eq!(outcome.printed("caller"), "1|0|4");
}

#[test]
fn a_datagram_to_a_closed_port_is_refused() {
    let caller = caller(
        "s = socket(type=SOCK_DGRAM); s.settimeout(2); s.connect(('web', 53)); s.send(b'x')
try: s.recv(99)
except OSError as error: print(type(error).__name__)",
    );
    let outcome = Outcome::passing(&format!("servers = 0\n{}{caller}", web("time.sleep(999)")));
    assert_eq!(outcome.printed("caller"), "ConnectionRefusedError");
}

#[test]
fn only_a_power_loss_drops_unsynced_writes() {
    let keys =
        "setup = ['sh', '-c', 'echo new >log; echo setup >>shared/log']\nvolumes = ['shared']";
    let script = "echo $(cat log shared/*); echo synced >>log; sync log
echo cached >>log; echo shared >shared/more; sleep 99";
    for (action, after_restart) in [
        (
            "crash = 'store', unsynced = 'kept'",
            "new synced cached setup shared",
        ),
        (
            "crash = 'store', unsynced = 'lost'",
            "new synced setup shared",
        ),
        ("wipe = 'store'", "new setup setup shared"),
    ] {
        let outcome =
            Outcome::passing(&(shell("store", keys, script) + &fault("1s", action, None)));
        assert_eq!(
            outcome.printed("store"),
            format!("new setup|{after_restart}"),
            "{action}"
        );
    }
}

#[test]
fn disk_and_clock_faults_reach_programs() {
    let store = python(
        "store",
        "",
        "file = os.open('log', os.O_CREAT | os.O_WRONLY)
for _ in range(2):
    time.sleep(3); start = time.monotonic()
    try: os.write(file, b'x'); os.fsync(file); print(round(time.monotonic() - start, 1))
    except OSError as error: print(error.errno)
print(time.gmtime().tm_hour)",
    );
    // The program prints each write's duration or errno (28 is ENOSPC, 5 is EIO), and then the
    // hour. `ends_s` is the virtual time in seconds at which the program ends.
    for (action, duration, printed, ends_s) in [
        (
            "slow_disk = 'store', extra = '1s'",
            Some("4s"),
            "1.1|0.0|0",
            7,
        ),
        ("disk_full = 'store'", Some("4s"), "28|0.0|0", 6),
        ("fsync_error = 'store'", None, "5|0.0|0", 6),
        ("clock_jump = 'all', by = '1h'", None, "0.0|0.0|1", 6),
        (
            "clock_drift = 'store', ppm = -500000",
            Some("4s"),
            "0.0|0.0|0",
            8,
        ),
    ] {
        let outcome = Outcome::passing(&format!(
            "servers = 0\n{store}{}",
            fault("1s", action, duration)
        ));
        let last = outcome
            .report
            .timeline
            .iter()
            .rfind(|entry| entry.who == "store")
            .unwrap();
        assert_eq!(
            (&*outcome.printed("store"), last.at.as_ms() / 1_000),
            (printed, ends_s),
            "{action}"
        );
    }
}

#[test]
fn targets_select_holders_and_spare_protected_hosts() {
    let keys = "copies = 3\nclaims = { what = 'primary', from = '^2$' }";
    let programs = shell("leader", keys, "echo {host.index}; sleep 99")
        + &shell("store", "protected = true", "sleep 99");
    for (target, paused) in [
        ("'holder:primary'", "pauses leader-2"),
        ("'program:leader'", "pauses leader-1 leader-2 leader-3"),
        ("'programs'", "pauses leader-1 leader-2 leader-3"),
        ("['s1', 'leader-3']", "pauses s1; pauses leader-3"),
        ("'all'", "pauses s1 s2 s3"),
    ] {
        let outcome = Outcome::passing(&format!(
            "{programs}{}",
            fault("2s", &format!("pause = {target}"), Some("1s"))
        ));
        assert_eq!(outcome.report.faults[0].what, paused);
    }
}

#[test]
fn a_port_that_always_refuses_causes_a_warning() {
    let script = "for port in 80 81 80 81; do (: </dev/tcp/web/$port) 2>&-; sleep 2; done";
    let web = python(
        "web",
        "",
        "time.sleep(1); s = create_server(('', 80)); time.sleep(99)",
    );
    let stdout = Outcome::passing(&(web + &shell("caller", "", script))).stdout;
    assert!(
        stdout.contains("caller: every connection to web:81 was refused (2 in all)"),
        "{stdout}"
    );
    assert!(!stdout.contains("web:80 was refused"), "{stdout}");
}

#[test]
fn a_port_that_is_open_at_another_time_causes_no_warning() {
    let script = "time.sleep(1); s = create_server(('', 80)); time.sleep(99)";
    let caller = shell("caller", "", "(: </dev/tcp/web/80) 2>&-; sleep 2");
    let stdout = Outcome::passing(&(python("web", "", script) + &caller)).stdout;
    assert!(!stdout.contains("was refused"), "{stdout}");
}

#[test]
fn a_clamped_session_timeout_causes_a_warning() {
    for (timeout_ms, is_clamped) in [(60_000, true), (10_000, false)] {
        // The script sends a raw connect request with this session timeout.
        let script = format!(
            "import struct; c = create_connection(('s1', 2181))
c.send(struct.pack('>iiqiqi17x', 45, 0, 0, {timeout_ms}, 0, 16)); c.recv(99)"
        );
        let stdout = Outcome::passing(&python("caller", "", &script)).stdout;
        assert_eq!(
            stdout.contains("was clamped to 10s"),
            is_clamped,
            "{stdout}"
        );
    }
}

#[test]
fn a_random_failure_shrinks_to_one_power_loss() {
    let temp = tempfile::tempdir().unwrap();
    // The script has a bug: it syncs the `done` marker but not the data.
    let script = "if [ -e done ]; then [ -s data ] || exit 1; else echo x >data; : >done; sync done; fi; sleep 99";
    let file = temp.path().join("marker.toml");
    let store = shell("store", "copies = 3", script);
    fs::write(
        &file,
        format!("name = 'marker'\nservers = 0\n[random]\nprofile = 'swarm'\n{store}"),
    )
    .unwrap();
    let mut runs = (1..=20).map(|seed: u32| (seed.to_string(), temp.path().join(seed.to_string())));
    let failed = runs.find(|(seed, saved)| {
        zabsim([
            "run",
            path_str(&file),
            "--seed",
            seed,
            "--out",
            path_str(saved),
        ])
        .code
            == 5
    });
    let (_, saved) = failed.expect("a seed loses the data");
    let shrunk = zabsim(["shrink", path_str(&saved)]);
    assert_eq!(shrunk.code, 0, "{shrunk:?}");
    let minimal = fs::read_to_string(saved.join("minimal.toml")).unwrap();
    assert_eq!(minimal.matches("[[fault]]").count(), 1, "{minimal}");
    assert!(
        minimal.contains("crash = \"store\"") && !minimal.contains("copies"),
        "{minimal}"
    );
}

#[test]
fn a_sender_blocked_on_the_window_notices_a_reboot() {
    let caller = caller(
        "try: create_connection(('web', 80)).sendall(bytes(5_000_000))
except ConnectionError: print('broken')",
    );
    let scenario =
        web("c = s.accept(); time.sleep(99)") + &caller + &fault("1s", "crash = 'web'", Some("1s"));
    assert_eq!(Outcome::passing(&scenario).printed("caller"), "broken");
}

#[test]
fn a_power_loss_restores_removed_directories_and_spares_volumes() {
    let keys = "files = { 'cur/f' = 'old', 'new/f' = 'new' }\nvolumes = ['shared']";
    let script = "cat cur/f new/f shared/f; echo; mv cur old; mv new cur; rm -r old
printf kept >shared/f; sleep 99";
    let crash = fault("1s", "crash = 'store', unsynced = 'lost'", None);
    assert_eq!(
        Outcome::passing(&(shell("store", keys, script) + &crash)).printed("store"),
        "oldnew|oldnewkept"
    );
}
