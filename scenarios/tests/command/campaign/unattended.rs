//! Tests what an unattended search reports, and that it survives its surroundings. A planted `spin`
//! never finishes, so the tests need no timing.

use super::*;
use rustix::process::{Pid, Signal, kill_process};
use std::io::{BufRead, BufReader};

/// Starts `zabsim` as a parent does that ignores these signals.
fn start_ignoring(test_dir: &TestDir, signals: &str, arguments: &str) -> Child {
    let mut command = Command::new("sh");
    let script = format!("trap '' {signals}; exec \"$0\" \"$@\"");
    command.args(["-c", &script, PROGRAM]);
    test_dir.start_with(command, arguments)
}

fn stderr(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[test]
fn a_new_failure_is_printed_once_before_the_next_run_finishes() {
    let test_dir = TestDir::new();
    let mut child = test_dir.start(
        "campaign small.toml --seeds 1..5 --jobs 1 --out night \
         --plant panic@2 --plant panic@3 --plant abort@4 --plant spin@5",
    );
    let log = BufReader::new(child.stderr.take().expect("a pipe")).lines();
    let log = log
        .map(|line| line.expect("a line"))
        .filter(|line| !line.contains("% "));
    let mut printed = Vec::new();
    for line in log {
        let is_last = line.ends_with("--seed 4");
        printed.push(line);
        if is_last {
            break;
        }
    }
    let runs = test_dir.seeds("night").len();
    child.kill().expect("the child process exists");
    child.wait().expect("the process exits");
    assert_eq!((runs, printed.len()), (4, 4), "{printed:?}");
    assert!(printed[0].starts_with("Found      panic: "), "{printed:?}");
    assert_eq!(printed[1], "Reproduce  zabsim run small.toml --seed 2");
}

#[test]
fn the_printed_command_reproduces_a_derived_run() {
    let test_dir = TestDir::new();
    let search = "search small.toml --bug ZOOKEEPER-2355 --runs 3000 --jobs 1 --fail-fast";
    let log = stderr(&test_dir.assert_exit(1, &format!("{search} --no-shrink")));
    let command = log
        .lines()
        .find_map(|line| line.strip_prefix("Reproduce  zabsim "));
    let command = command.expect(&log);
    assert!(command.contains("/derived/"), "{command}");
    test_dir.assert_exit(1, command);
}

#[test]
fn a_range_prints_the_command_of_a_new_failure_before_the_next_seed() {
    let output = TestDir::new().assert_exit(3, "run loss.toml --seeds 1..2");
    let text = String::from_utf8_lossy(&output.stdout);
    let second_line = text.lines().nth(1);
    assert_eq!(
        second_line,
        Some("  reproduce: zabsim run loss.toml --seed 1")
    );
}

#[test]
fn an_ignored_signal_stays_ignored() {
    let test_dir = TestDir::new();
    let campaign = "campaign small.toml --seeds 1..100 --jobs 1 --out night";
    let child = start_ignoring(&test_dir, "HUP INT", campaign);
    wait_until(|| lines(&test_dir.path("night/campaign.jsonl")) > 1);
    for signal in [Signal::HUP, Signal::INT] {
        kill_process(Pid::from_child(&child), signal).expect("the child process exists");
    }
    let output = child.wait_with_output().expect("the process exits");
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    assert_eq!(test_dir.summary("night").runs, 100);
}

/// The adapters stop `test` by closing its stdin, and the Python package stops `serve` with SIGINT.
#[test]
fn an_adapter_can_stop_its_command_in_spite_of_ignored_signals() {
    let test_dir = TestDir::new();
    let test = "test small.toml --events 1 --seeds 1..100000000 --out runs";
    let output = start_ignoring(&test_dir, "TERM", test).wait_with_output();
    assert_eq!(output.expect("the process exits").status.code(), Some(6));

    let mut command = Command::new("sh");
    let script = "trap '' INT; exec \"$0\" serve --port 0 --json --until-stdin-closes";
    command.args(["-c", script, PROGRAM]);
    command.current_dir(&test_dir.temp_dir);
    let spawned = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
    let mut child = spawned.expect("the program starts");
    let _open_stdin = child.stdin.take();
    let mut output = BufReader::new(child.stdout.take().expect("a pipe")).lines();
    assert!(output.next().is_some(), "the ensemble is ready");
    kill_process(Pid::from_child(&child), Signal::INT).expect("the child process exists");
    assert_eq!(output.count(), 1, "the report follows");
    assert!(child.wait().expect("the process exits").success());
}

/// The pipe is closed from the start. In each failing command, the first seed passes.
#[test]
fn a_closed_pipe_changes_no_exit_code_and_no_file() {
    let test_dir = TestDir::new();
    let read = |value| format!(r#"{{"process":0,"f":"read","value":{value},"start":3,"end":4}}"#);
    for (name, value) in [("good.jsonl", 1), ("bad.jsonl", 2)] {
        let write = r#"{"process":0,"f":"write","value":1,"start":1,"end":2}"#;
        let history = format!("{write}\n{}\n", read(value));
        fs::write(test_dir.path(name), history).expect("the file is writable");
    }
    let late = "run small.toml --bug ZOOKEEPER-4643 --seeds 2..4";
    for (arguments, code) in [
        ("check good.jsonl".into(), 0),
        ("check good.jsonl bad.jsonl".into(), 1),
        ("check good.jsonl missing.jsonl".into(), 2),
        ("check bad.jsonl --html check.html".into(), 1),
        ("run loss.toml --out saved".into(), 3),
        ("shrink saved --budget 3".into(), 0),
        ("report saved --max-events 99".into(), 0),
        ("certs keys".into(), 0),
        ("run small.toml --seeds 1..3 --json".into(), 0),
        (format!("{late} --json"), 1),
        (format!("{late} --json"), 1),
        (
            "campaign small.toml --seeds 1..3 --no-shrink --plant panic@3".into(),
            5,
        ),
    ] {
        let (_, pipe) = std::io::pipe().expect("a pipe");
        let mut command = Command::new(PROGRAM);
        command
            .current_dir(&test_dir.temp_dir)
            .args(arguments.split(' '));
        command
            .stderr(pipe.try_clone().expect("a descriptor"))
            .stdout(pipe);
        let status = command.status().expect("the program starts");
        assert_eq!(status.code(), Some(code), "{arguments}");
    }
    for file in [
        "check.html",
        "saved/minimal.toml",
        "saved/report.html",
        "keys/server.pem",
        "campaigns/001/junit.xml",
    ] {
        assert!(test_dir.path(file).exists(), "{file}");
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "--memory requires Linux")]
fn the_memory_limit_leaves_a_run_undecided() {
    let test_dir = TestDir::new();
    let campaign = "campaign small.toml --seeds 1..2 --memory 512 --no-shrink --out night";
    test_dir.assert_exit(6, &format!("{campaign} --plant eat@1"));
    let message = &test_dir.summary("night").failures[0].message;
    assert!(message.contains("512 MiB for each worker\nhint: raise --memory"));
}

#[test]
#[cfg(target_os = "linux")]
fn the_default_memory_limit_has_room_for_the_other_limits() {
    let test_dir = TestDir::new();
    for (history_mib, expected_mib) in [("1024", 8_192_u64), ("4096", 14_336)] {
        let mut command = Command::new(PROGRAM);
        command.env("ZABSIM_HISTORY_LIMIT_MIB", history_mib);
        let campaign = format!("campaign small.toml --jobs 1 --plant spin@2 --out {history_mib}");
        let mut child = test_dir.start_with(command, &campaign);
        wait_until(|| lines(&test_dir.path(history_mib).join("campaign.jsonl")) > 1);
        let worker = children(&child)[0].as_raw_nonzero();
        let limits = fs::read_to_string(format!("/proc/{worker}/limits")).expect("a process");
        child.kill().expect("the child process exists");
        child.wait().expect("the process exits");
        assert!(
            limits.contains(&format!(" {} ", expected_mib << 20)),
            "{limits}"
        );
    }
}

#[test]
fn a_run_that_outlasts_the_time_limit_gets_a_verdict() {
    let test_dir = TestDir::new();
    let campaign = "campaign small.toml --seeds 1..2 --for 2s --jobs 2 --no-shrink --out night";
    let output = test_dir.assert_exit(6, &format!("{campaign} --plant spin@1 --watchdog 7s"));
    assert_eq!(stderr(&output).matches("past the time limit").count(), 1);
    assert_eq!(test_dir.summary("night").verdicts["hung"], 1);
    let junit = fs::read_to_string(test_dir.path("night/junit.xml")).expect("a JUnit file");
    assert!(junit.contains("hung"), "{junit}");
}
