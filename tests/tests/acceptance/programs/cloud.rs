//! Names, addresses and their faults in a cloud deployment, and the identity of each host.

use super::cluster::{Outcome, fault, python, shell};
use super::{path_str, run};
use std::collections::BTreeSet;
use std::fs;
use zabsim_tests::zabsim;

const CLOUD: &str = "servers = 0\nplatform = 'cloud'\n";
const KUBERNETES: &str = "servers = 0\nplatform = 'kubernetes'\n";

/// Returns the program `web`, which echoes what it receives on port 80.
fn web() -> String {
    let script = "s = create_server(('', 80))
while True:
    c = s.accept()[0]
    try:
        while data := c.recv(9): c.send(data)
    except OSError: pass";
    python("web", "ready = { port = 80 }", script)
}

/// Returns the program `caller`, which prints the addresses of `name` at each of `seconds`. It also
/// prints the duration of a slow lookup.
fn resolver(name: &str, seconds: &str) -> String {
    let script = format!(
        "begin = time.monotonic()
for at in [{seconds}]:
    time.sleep(max(0, begin + at - time.monotonic())); start = time.monotonic()
    try: found = sorted(it[4][0] for it in getaddrinfo('{name}', 80, type=SOCK_STREAM))
    except gaierror as error: found = [{{EAI_AGAIN: 'timeout', EAI_NONAME: 'unknown'}}[error.errno]]
    took = round(time.monotonic() - start)
    print(*found, *[f'after {{took}}s'][:took])"
    );
    python("caller", "", &script)
}

#[test]
fn only_a_reboot_changes_the_boot_id_and_resets_the_monotonic_clock() {
    let script =
        "echo $(cat /etc/machine-id /proc/sys/kernel/random/boot_id /proc/uptime); sleep 99";
    let outcome = Outcome::passing(&format!(
        "servers = 0\n{}{}{}",
        shell("app", "copies = 2", script),
        fault("2s", "crash = 'app-1', unsynced = 'kept'", Some("1s")),
        fault("5s", "crash = 'app-1'", Some("1s")),
    ));
    let printed = outcome.printed("app-1") + "|" + &outcome.printed("app-2");
    let starts = printed.split('|').map(|line| {
        let words = Vec::from_iter(line.split(' '));
        (words[0], words[1], words[2].parse::<f64>().unwrap())
    });
    let [first, restarted, rebooted, other] = Vec::from_iter(starts)[..] else {
        panic!("expected four starts: {printed}");
    };
    assert_eq!((restarted.0, restarted.1), (first.0, first.1));
    assert_eq!((restarted.2 - first.2).round(), 3.0);
    assert_eq!(rebooted.0, first.0);
    assert!(rebooted.1 != first.1 && rebooted.2 < 61.0, "{printed}");
    assert!(other.0 != first.0 && other.1 != first.1, "{printed}");
    assert!((other.2 - first.2).abs() > 1.0, "{printed}");
}

#[test]
fn clock_offset_bounds_the_wall_clocks_of_programs() {
    for (offset, limit, distinct) in [("0s", 0, 1), ("100h", 360_000, 3)] {
        let app = shell("app", "copies = 3", "echo $(($(date +%s) - 1767225600))");
        let scenario = format!("servers = 0\n[environment]\nclock_offset = '{offset}'\n{app}");
        let printed = Outcome::passing(&scenario).printed("app");
        let offsets = BTreeSet::from_iter(printed.split('|').map(|it| it.parse::<u32>().unwrap()));
        assert_eq!(offsets.len(), distinct, "{printed}");
        assert!(offsets.last() <= Some(&limit), "{printed}");
    }
}

#[test]
fn clock_offsets_do_not_reorder_a_history() {
    let client = |name, delay, f, value| {
        let script = format!(
            "sleep {delay}; start=$(date +%s%3N); sleep 0.1
echo {{:process 0 :f :{f} :value {value} :start $start :end $(date +%s%3N)}} >>$ZABSIM_HISTORY"
        );
        shell(name, "history = { model = 'register' }", &script)
    };
    // Each host has each role, so the order of the offsets does not matter.
    for [writer, reader] in [["one", "two"], ["two", "one"]] {
        for (read, code) in [("1", 0), ("nil", 1)] {
            let outcome = Outcome::of(&format!(
                "servers = 0\n[environment]\nclock_offset = '100h'\n{}{}",
                client(writer, 0, "write", "1"),
                client(reader, 1, "read", read)
            ));
            assert_eq!(outcome.code, code, "{}", outcome.stdout);
        }
    }
}

#[test]
fn names_resolve_alike_with_and_without_dns() {
    let names = "[names]\n'all.example.com' = ['db', 's2']\n'%n.db.svc' = 'db'\n";
    let script = "for name in 'all.example.com', 'DB-2.db.svc', 's1', 'db.svc':
    try: print(*sorted(it[4][0] for it in getaddrinfo(name, 80, type=SOCK_STREAM)))
    except gaierror as error: print(error.errno == EAI_NONAME)
print(gethostbyaddr(getaddrinfo('db-1.db.svc', 80)[0][4][0])[0])";
    let programs = shell("db", "copies = 2", "sleep 99") + &python("app", "after = ['db']", script);
    for (family, expected) in [
        ("ipv4", "10.0.0.2 10.0.1.1 10.0.1.2|10.0.1.2|10.0.0.1"),
        (
            "ipv6",
            "fd00::a00:101 fd00::a00:102 fd00::a00:2|fd00::a00:102|fd00::a00:1",
        ),
        (
            "dual",
            "10.0.0.2 10.0.1.1 10.0.1.2 fd00::a00:101 fd00::a00:102 fd00::a00:2|\
             10.0.1.2 fd00::a00:102|10.0.0.1 fd00::a00:1",
        ),
    ] {
        for platform in ["bare-metal", "cloud"] {
            let settings = format!("platform = '{platform}'\nip_family = '{family}'\n");
            let printed = Outcome::passing(&format!("{settings}{names}{programs}")).printed("app");
            assert_eq!(printed, format!("{expected}|True|db-1"), "{settings}");
        }
    }
}

#[test]
fn dns_faults_affect_lookups_until_they_end() {
    let programs = shell("web", "", "sleep 99") + &resolver("web", "2, 9");
    let (old, new) = ("10.0.1.1", "10.1.1.1");
    for (action, during) in [
        ("dns = 'caller', mode = 'stale'", old),
        ("dns = 'web', mode = 'unreachable'", new),
        (
            "dns = 'all', mode = 'slow', extra = '3s'",
            "10.1.1.1 after 3s",
        ),
        ("dns_missing = 'web'", "unknown"),
        // The resolver tries twice, and waits 5 seconds each time.
        ("dns = 'caller', mode = 'unreachable'", "timeout after 10s"),
        ("partition = [['caller'], ['rest']]", "timeout after 10s"),
        ("partition = [['web'], ['rest']]", new),
        ("partition = [['caller'], ['web']]", new),
    ] {
        let faults =
            fault("500ms", action, Some("8s")) + &fault("1s", "new_address = 'web'", Some("10ms"));
        let outcome = Outcome::passing(&format!("{CLOUD}{programs}{faults}"));
        assert_eq!(
            outcome.printed("caller"),
            format!("{during}|{new}"),
            "{action}"
        );
    }
}

#[test]
fn a_pod_has_no_name_while_it_is_down_and_a_new_address_after_a_restart() {
    let programs = shell("web", "", "sleep 99") + &resolver("web", "1, 3, 5");
    for (platform, action, duration, expected) in [
        (CLOUD, "crash = 'web'", Some("2s"), "10.0.1.1|10.0.1.1"),
        (KUBERNETES, "crash = 'web'", Some("2s"), "unknown|10.1.1.1"),
        (
            KUBERNETES,
            "crash = 'web', unsynced = 'kept'",
            Some("2s"),
            "unknown|10.0.1.1",
        ),
        (KUBERNETES, "restart = 'web'", None, "10.1.1.1|10.1.1.1"),
    ] {
        let scenario = format!("{platform}{programs}{}", fault("2s", action, duration));
        let printed = Outcome::passing(&scenario).printed("caller");
        assert_eq!(printed, format!("10.0.1.1|{expected}"), "{scenario}");
    }
    let crash = fault("2s", "crash = 's2'", Some("2s"));
    let outcome = Outcome::passing(&format!(
        "platform = 'kubernetes'\n{}{crash}",
        resolver("s2", "1, 3, 5")
    ));
    assert_eq!(outcome.printed("caller"), "10.0.0.2|unknown|10.1.0.2");
}

#[test]
fn files_follow_a_new_address_and_a_warning_names_the_former_one() {
    let keys = "files = { conf = '{host.address}', kept = 'a' }";
    let web = shell(
        "web",
        keys,
        "echo $(cat conf) $(cat kept); printf b >>kept; sleep 99",
    );
    let script = "time.sleep(3); s = socket(); s.settimeout(1); s.connect_ex(('10.0.1.1', 80))";
    let (caller, restart) = (
        python("caller", "", script),
        fault("1s", "restart = 'web'", None),
    );
    let outcome = Outcome::passing(&format!("{KUBERNETES}{web}{caller}{restart}"));
    assert_eq!(outcome.printed("web"), "10.0.1.1 a|10.1.1.1 ab");
    let stdout = &outcome.stdout;
    assert!(stdout.contains("a former address of web"), "{stdout}");
}

#[test]
fn a_middlebox_drops_an_idle_connection_unless_it_has_keepalive() {
    let keepalive =
        "c.setsockopt(SOL_SOCKET, SO_KEEPALIVE, 1); c.setsockopt(IPPROTO_TCP, TCP_KEEPIDLE, 1)";
    for (options, resets, expected) in [
        ("", false, "TimeoutError"),
        ("", true, "ConnectionResetError"),
        (keepalive, false, "b'x'"),
    ] {
        let script = format!(
            "c = create_connection(('web', 80), 2)\n{options}\ntime.sleep(6)
try: c.send(b'x'); print(c.recv(9))
except OSError as error: print(type(error).__name__)"
        );
        let outcome = Outcome::passing(&format!(
            "servers = 0\n{}{}{}",
            web(),
            python("caller", "after = ['web']", &script),
            fault(
                "1s",
                &format!("drop_idle = 'caller', idle = '3s', resets = {resets}"),
                None
            )
        ));
        assert_eq!(outcome.printed("caller"), expected, "{options} {resets}");
    }
}

#[test]
fn random_faults_on_kubernetes_find_a_client_that_resolves_a_name_once() {
    find_a_stale_address("1..3");
}

#[test]
#[ignore = "slow: the nightly step `sweeps` runs it"]
fn sweep_of_clients_that_resolve_a_name_again() {
    find_a_stale_address("1..12");
}

fn find_a_stale_address(passing_seeds: &str) {
    let temp = tempfile::tempdir().unwrap();
    let saved = temp.path().join("saved");
    // The client must reach `web` after the faults have ended.
    let scenario = |platform: &str, destination: &str| {
        let script = format!(
            "first = gethostbyname('web'); time.sleep(15)
create_connection(({destination}, 80), 5)"
        );
        let caller = python("caller", "after = ['web']\nprotected = true", &script);
        format!("{platform}[random]\nprofile = 'swarm'\n{}{caller}", web())
    };
    let seeds = ["--seeds", passing_seeds];
    for passing in [scenario(CLOUD, "first"), scenario(KUBERNETES, "'web'")] {
        let ran = run(temp.path(), &passing, &seeds);
        assert_eq!(ran.code, 0, "{ran:?}");
    }
    let flawed = scenario(KUBERNETES, "first");
    let fails = |seed: u32| {
        _ = fs::remove_dir_all(&saved);
        let arguments = ["--seed", &seed.to_string(), "--out", path_str(&saved)];
        run(temp.path(), &flawed, &arguments).code == 5
    };
    assert!((1..=12).any(fails));
    assert_eq!(zabsim(["shrink", path_str(&saved)]).code, 0);
    let minimal = fs::read_to_string(saved.join("minimal.toml")).unwrap();
    assert_eq!(minimal.matches("[[fault]]").count(), 1, "{minimal}");
}

#[test]
fn invalid_names_and_dns_faults_are_rejected_with_a_hint() {
    let temp = tempfile::tempdir().unwrap();
    let dns = |fields| fault("1s", &format!("dns = 'all', {fields}"), None);
    for (lines, message) in [
        ("[names]\nzk.example.com = 's1'".into(), "hint: quote it"),
        ("[names]\n'a..b' = 's1'".into(), "it is not a DNS name"),
        ("[names]\n'10.0.0.9' = 's1'".into(), "it is an address"),
        ("[names]\ns2 = 's1'".into(), "a host already has this name"),
        (
            "[names]\nzk = ['s1', 's4']".into(),
            "\"s4\" is not a fixed host",
        ),
        (
            "[names]\nzk = 'leader'".into(),
            "\"leader\" is not a fixed host",
        ),
        (dns("mode = 'stale'"), "hint: set platform"),
        (
            format!("platform = 'cloud'\n{}", dns("mode = 'slow'")),
            "needs `extra`",
        ),
    ] {
        let ran = run(temp.path(), &lines, &[]);
        assert!(
            ran.code == 2 && ran.err.contains(message),
            "{lines}: {ran:?}"
        );
    }
}
