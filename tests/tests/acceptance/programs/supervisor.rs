//! Tests the provisioning, start order and supervision of programs.
//!
//! `zabsim run` exits with 0 for a pass, 1 for a violation, 2 for invalid input, 3 for a stuck run,
//! 5 if a program failed, and 6 if the result is undecided.

use super::LENIENT;
use super::cluster::{Outcome, fault, python, shell};
use super::run;
use std::collections::BTreeSet;
use std::fs;
use std::time::Duration;
use zabsim_simulator::spec::{Action, FileSource, HostTarget, ProgramFault, Unsynced};
use zabsim_types::run::Verdict;

#[test]
fn files_and_templates_are_placed_on_each_host() {
    let temp = tempfile::tempdir().unwrap();
    let (directory, template) = (temp.path(), temp.path().join("in"));
    fs::write(&template, "{host.address}\n").unwrap();
    let outcome = Outcome::passing(&format!(
        r##"[[program]]
        name = "node"
        copies = 2
        run = ["{{host.directory}}/bin/start"]
        files."bin/start" = "#!/bin/sh\necho {{hosts:node:70}} $(cat conf raw/in)"
        files.conf = {{ template = {template:?} }}
        files.raw = {{ copy = {directory:?} }}"##
    ));
    assert_eq!(
        outcome.printed("node-2"),
        "node-1:70,node-2:70 10.0.1.2 {host.address}"
    );
}

#[test]
fn programs_start_in_order_and_faults_wait_for_them() {
    let scenario = [
        shell(
            "app",
            "after = ['migrate']\nkind = 'service'",
            "echo app; sleep 999",
        ),
        shell(
            "migrate",
            "after = ['store']\nkind = 'job'",
            "sleep 5; echo migrated",
        ),
        shell(
            "store",
            "copies = 2\nready = { line = '^up' }",
            "sleep {host.index}0; echo up; sleep 999",
        ),
        fault("0s", "mark = true", None),
        fault("9s", "pause = 'leader'", None),
    ];
    let outcome = Outcome::passing(&scenario.concat());
    assert_eq!(outcome.printed(""), "up|up|migrated|app");
    assert_eq!(outcome.report.faults[0].at_ms / 1_000, 20 + 5 + 9);
}

#[test]
fn a_host_has_its_own_user_memory_and_directories() {
    let script = "echo {name} >>/dev/shm/zabsim-names; sleep 1
echo $(id -u) $PWD $(cat /dev/shm/zabsim-names) $(grep MemTotal /proc/meminfo)";
    let outcome = Outcome::passing(
        &(shell("plain", "", script) + &shell("small", "user = 0\nmemory_mib = 512", script)),
    );
    assert_eq!(
        outcome.printed("plain"),
        "1000 /host plain MemTotal: 4194304 kB"
    );
    assert_eq!(
        outcome.printed("small"),
        "0 /host small MemTotal: 524288 kB"
    );
}

#[test]
fn copies_start_in_different_milliseconds() {
    let nodes = ["node-a", "node-b"].map(|name| shell(name, "copies = 4", "date +%s%3N"));
    let printed = Outcome::passing(&nodes.concat()).printed("node");
    assert_eq!(
        printed.split('|').collect::<BTreeSet<_>>().len(),
        8,
        "{printed}"
    );
}

#[test]
fn unmet_requirements_fail_the_run() {
    for (keys, script, code, message) in [
        (
            "ready = { port = 80 }",
            "sleep 999",
            3,
            "never became ready",
        ),
        ("ready = { port = 80 }", "true", 3, "never became ready"),
        ("setup = ['sh', '-c', 'exit 7']", "true", 5, "code 7"),
        ("kind = 'service'", "sleep 1", 5, "is not running"),
        ("kind = 'job'", "sleep 999", 3, "has not finished"),
    ] {
        let outcome = Outcome::of(&shell("node", keys, script));
        let found = outcome.report.violation.expect(keys).message;
        assert!(
            outcome.code == code && found.contains(message),
            "{keys}: {found}"
        );
    }
}

#[test]
fn restart_policies_select_exits() {
    for (policy, restarted) in [
        ("failure", "2|3"),
        ("success", "1"),
        ("signal", "3"),
        ("always", "1|2|3"),
    ] {
        let script =
            "if [ -e ran ]; then sleep {host.index}; echo {host.index}; sleep 99; fi; : >ran
case {host.index} in 1) exit 0;; 2) exit 1;; 3) kill -9 $$;; esac";
        let keys = format!("copies = 3\nrestart = '1s'\nrestart_on = '{policy}'");
        assert_eq!(
            Outcome::of(&shell("node", &keys, script)).printed("node"),
            restarted,
            "{policy}"
        );
    }
}

#[test]
fn a_rolling_restart_waits_for_each_copy_and_kills_a_stubborn_one() {
    let script = "trap 'echo term {host.index}; [ {host.index} = 1 ] || exit' TERM
sleep {host.index}; echo up {host.index}; while :; do sleep 99 & wait; done";
    let node = shell(
        "node",
        "copies = 2\nready = { line = '^up' }\nstop_timeout = '2s'",
        script,
    );
    let outcome = Outcome::passing(&(node + &fault("1s", "restart = 'node'", None)));
    assert_eq!(outcome.printed("node"), "up 1|up 2|term 1|up 1|term 2|up 2");
}

/// Returns a `[[program]]` table with two copies that take `startup_s` seconds to become ready, and
/// print a line when they stop.
fn slow_starters(name: &str, startup_s: u32) -> String {
    let script = format!(
        "trap 'echo term {{name}}; exit' TERM; sleep {startup_s}; echo up >&2; sleep 99 & wait"
    );
    shell(name, "copies = 2\nready = { line = '^up' }", &script)
}

#[test]
fn rolling_restarts_do_not_wait_for_each_other() {
    let scenario = [
        slow_starters("db", 5),
        slow_starters("web", 1),
        fault("1s", "restart = 'db'", None),
        fault("2s", "restart = 'web'", None),
    ];
    assert_eq!(
        Outcome::passing(&scenario.concat()).printed(""),
        "term db-1|term web-1|term web-2|term db-2"
    );
}

#[test]
fn a_loopback_port_shows_readiness() {
    for address in ["('127.0.0.1', 80)", "('::1', 80), family=AF_INET6"] {
        let script = format!("time.sleep(3); s = create_server({address}); time.sleep(999)");
        let scenario = python("node", "ready = { port = 80 }", &script)
            + &fault("0s", "pause = 'node'", Some("1s"));
        assert_eq!(
            Outcome::passing(&scenario).report.faults[0].at_ms / 1_000,
            3
        );
    }
}

#[test]
fn a_relative_command_can_be_one_of_the_files() {
    let outcome = Outcome::passing(
        r##"[[program]]
        name = "node"
        setup = ["bin/install"]
        run = ["./start.sh"]
        files."bin/install" = "#!/bin/sh\necho installed"
        files."start.sh" = "#!/bin/sh\necho $0""##,
    );
    assert_eq!(outcome.printed("node"), "installed|/host/start.sh");
}

#[test]
fn invalid_settings_are_refused_before_the_run() {
    let temp = tempfile::tempdir().unwrap();
    for (keys, message) in [
        ("after = ['node']", "forms a cycle"),
        ("after = ['other']", "unknown program \"other\""),
        ("files = { '../x' = '' }", "invalid path"),
        ("volumes = ['/x']", "invalid path"),
        (
            "files = { x = { template = 'missing' } }",
            "cannot read \"missing\"",
        ),
        (
            "files = { x = '{hosts:other}' }",
            "unknown program in {hosts:other}",
        ),
        ("setup = ['no-such-command']", "not found"),
        ("ready = {}", "either `port` or `line`"),
        ("restart_on = 'always'", "requires a restart delay"),
        (&fault("1s", "crash = 'nod'", None), "did you mean"),
        (
            &fault("1s", "crash = 'holder:x'", None),
            "no program claims",
        ),
        (
            &fault(
                "1s",
                "slow_stage = 'node', stage = 'apply', extra = '1s'",
                None,
            ),
            "does not apply to programs",
        ),
        (
            &format!("protected = true\n{}", fault("1s", "wipe = 'node'", None)),
            "is protected",
        ),
    ] {
        let ran = run(temp.path(), &shell("node", keys, "true"), &[]);
        assert!(
            ran.code == 2 && ran.err.contains(message),
            "{keys}: {ran:?}"
        );
    }
}

#[test]
fn the_rust_api_configures_hosts() {
    let second = Duration::from_secs(1);
    let target = HostTarget::Program("store".into()).into();
    let outcome = zabsim::programs()
        .without_zookeeper()
        .faults("calm", 5 * second)
        .start(
            "store",
            1,
            [
                "sh",
                "-c",
                "cat id >>shared/log; echo x >>id; echo up; sleep 99",
            ],
        )
        .file("id", FileSource::Text("{name}\n".into()))
        .volume("shared")
        .ready_on_line("^up$")
        .service()
        .start("audit", 1, ["sh", "-c", "sleep 4; echo $(cat shared/log)"])
        .volume("shared")
        .after("store")
        .job()
        .fault(
            second,
            Action::Crash {
                target,
                after_effects: 0,
                unsynced: Unsynced::Lost,
            },
            Some(second),
        )
        .outcome(1);
    assert_eq!(outcome.report.violation, None);
    assert!(
        outcome
            .report
            .timeline
            .iter()
            .any(|entry| entry.text() == "prints: store store")
    );
}

#[test]
fn a_fault_that_names_a_program_affects_all_its_copies() {
    let second = Duration::from_secs(1);
    let pause = Action::Program {
        programs: vec!["store".into()],
        fault: ProgramFault::Pause,
    };
    let outcome = zabsim::programs()
        .faults("calm", 3 * second)
        .start("store", 2, ["sleep", "99"])
        .fault(second, pause, Some(second))
        .outcome(1);
    let timeline = outcome.report.timeline;
    let is_paused = timeline
        .iter()
        .any(|entry| entry.text().contains("pauses "));
    assert!(is_paused, "{timeline:?}");
}

#[test]
fn a_service_may_be_restarting_at_the_end_but_not_in_a_crash_loop() {
    for (delay, script, code) in [
        ("60s", "true", 0),
        ("60s", "sleep 3; false", 5),
        ("60s", "[ -e f ] && sleep 999; : >f; false", 0),
        ("100ms", ": </dev/tcp/s1/2181; sleep 7; false", 5),
    ] {
        let keys = format!("kind = 'service'\nrestart = '{delay}'\nrestart_on = 'always'");
        let outcome = Outcome::of(&format!("{LENIENT}{}", shell("node", &keys, script)));
        assert_eq!(outcome.code, code, "{}", outcome.stdout);
    }
}

#[test]
fn faults_that_must_wait_are_not_dropped_silently() {
    let node = shell(
        "node",
        "restart = '3s'",
        "[ -e f ] || { : >f; exit 1; }; sync f || echo failed",
    );
    let outcome = Outcome::passing(
        &(LENIENT.to_owned() + &node + &fault("2s", "fsync_error = 'node'", None)),
    );
    assert_eq!(outcome.printed("node"), "failed");

    let node = shell(
        "node",
        "copies = 2\nready = { line = 'up' }",
        "sleep 5; echo up; sleep 99",
    );
    let stdout =
        Outcome::passing(&(LENIENT.to_owned() + &node + &fault("9s", "restart = 'node'", None)))
            .stdout;
    assert!(stdout.contains("node-2: not restarted"), "{stdout}");
}

#[test]
fn a_service_must_listen_on_its_ready_port_at_the_end() {
    let listen = "s = create_server(('', 80)); time.sleep(2)";
    for (afterward, code) in [("", 5), (listen, 0)] {
        let script = format!("{listen}; s.close(); time.sleep(2)\n{afterward}\ntime.sleep(999)");
        let node = python("node", "kind = 'service'\nready = { port = 80 }", &script);
        let outcome = Outcome::of(&format!("servers = 0\n{node}"));
        assert_eq!(outcome.code, code, "{}", outcome.stdout);
    }
}

#[test]
fn a_failure_immediately_after_an_unsupported_call_is_undecided() {
    for call in [
        "socket(AF_INET, SOCK_RAW, 1)",
        "socket(AF_NETLINK, SOCK_RAW, 9)",
        "socket(type=SOCK_DGRAM).sendto(b'x', ('239.1.1.1', 7))",
    ] {
        for (delay_s, verdict) in [(0, Verdict::Undecided), (2, Verdict::Crashed)] {
            let script = format!("try: {call}\nexcept OSError: time.sleep({delay_s}); os._exit(1)");
            let outcome = Outcome::of(&format!("servers = 0\n{}", python("node", "", &script)));
            assert_eq!(outcome.report.verdict, verdict, "{}", outcome.stdout);
        }
    }
}
