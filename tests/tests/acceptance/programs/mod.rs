//! Tests unmodified programs in the simulator through the `zabsim` command. See `examples/` for
//! programs in other languages.
//!
//! `zabsim run` exits with 0 for a pass, 1 for a violation, 2 for invalid input, 3 for a stuck run,
//! 5 if a program failed, and 6 if the result is undecided.

mod accepted;
mod aimed;
mod claims;
mod client;
mod cloud;
mod cluster;
mod commands;
mod connections;
mod data_loss;
mod debug;
mod deployments;
mod disks;
mod divergence;
mod downtime;
mod early_end;
mod explanations;
mod hints;
mod host_files;
mod init;
mod limitations;
mod long_output;
mod operators;
mod power_loss;
mod properties;
mod protocol;
mod recovery;
mod sanitizers;
mod server_hosts;
mod settings;
mod supervisor;
mod tcp;
mod threads;
mod untested;

use std::fs;
use std::path::Path;
use std::process::Command;
use zabsim_tests::{Ran, zabsim};

/// Begins a scenario whose program exits or misbehaves only to probe the simulator.
const LENIENT: &str = "strict = false\n";

/// Converts a path to a command-line argument.
fn path_str(path: &Path) -> &str {
    path.to_str().expect("a UTF-8 path")
}

/// Returns the command line that runs the ignored test `programs::NAME` as a program.
fn test_command(name: &str) -> Vec<String> {
    let executable = std::env::current_exe().expect("the test executable has a path");
    let test = format!("programs::{name}");
    let words = [
        path_str(&executable),
        &test,
        "--exact",
        "--ignored",
        "--nocapture",
    ];
    words.map(String::from).into()
}

/// Writes a 10-second scenario with the TOML in `programs` to `dir`, and runs it. Appends
/// `arguments` to the command line of `zabsim run`.
fn run(dir: &Path, programs: &str, arguments: &[&str]) -> Ran {
    let file = dir.join("programs.toml");
    let scenario = format!("name = \"programs\"\nduration = \"10s\"\n{programs}");
    fs::write(&file, scenario).expect("the directory is writable");
    zabsim([&["run", path_str(&file)], arguments].concat())
}

/// Returns the lines that the programs printed in a run with `-v`, each after its time in whole
/// seconds.
fn printed(ran: &Ran) -> Vec<String> {
    let lines = ran.out.lines().filter_map(|line| {
        let (start, text) = line.split_once("prints: ")?;
        let (seconds, _) = start.trim_start().split_once('.')?;
        Some(format!("{seconds} {text}"))
    });
    lines.collect()
}

/// Runs a scenario like [`run`], asserts that it passes, and returns the lines of [`printed`].
fn output_of(programs: &str) -> Vec<String> {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let ran = run(temp.path(), programs, &["-v"]);
    assert_eq!(ran.code, 0, "{ran:?}");
    printed(&ran)
}

#[test]
fn unmodified_programs_are_checked_and_reproduce() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let program = std::env::current_exe().expect("this program has a path");
    // Start the program through a script, as most services are started. A child process writes the
    // script. Otherwise a concurrent test could fork while this process has the script open, and
    // executing the script would fail with ETXTBSY.
    let start = temp.path().join("start");
    let lines = "#!/usr/bin/env sh\necho $NAME runs on $(uname -n)\nexec \"$@\"\n";
    let written = Command::new("sh")
        .args(["-c", "printf %s \"$2\" >$1 && chmod +x $1", "sh"])
        .args([path_str(&start), lines])
        .status();
    assert!(written.expect("sh starts").success());
    let programs = format!(
        "[[program]]\nname = \"maker\"\ncopies = 2\nrun = [{:?}, {:?}, \"programs::client::program\", \"--exact\", \"--ignored\", \"--nocapture\", \"--test-threads=1\"]\nenvironment = {{ NAME = \"{{name}}\", SERVERS = \"{{servers}}\" }}\n",
        path_str(&start),
        path_str(&program)
    );
    let dir = temp.path().join("saved");
    let ran = run(
        temp.path(),
        &programs,
        &["--out", path_str(&dir), "--trace"],
    );
    assert_eq!((ran.code, ran.err.as_str()), (0, ""), "{}", ran.out);
    for line in [
        "maker-2 runs on maker-2",
        "maker-1 is well",
        "maker-2 has found it",
        "1 without a response",
    ] {
        assert!(ran.out.contains(line), "{line}: {}", ran.out);
    }
    let saved = path_str(&dir);
    let again = zabsim(["replay", saved]);
    assert_eq!((again.code, again.err.as_str()), (0, ""), "{again:?}");
    // These commands need only the saved run, and do not start the programs.
    let explained = zabsim(["explain", saved]);
    assert_eq!((explained.code, explained.err.as_str()), (0, ""));
    assert_eq!(zabsim(["report", saved]).code, 0);
    let chart = zabsim(["report", saved, "--format", "chrome"]);
    assert_eq!(chart.code, 0);
    let chart = fs::read_to_string(dir.join("trace.json")).expect("the output exists");
    assert!(chart.contains("program maker-2") && chart.contains("has found it"));
}

#[test]
fn a_server_with_a_new_address_is_reachable_by_name_but_not_at_the_old_address() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    // The second copy is down while the server moves.
    let programs = r#"
        [[program]]
        name = "caller"
        copies = 2
        run = ["bash", "-c", """
            try() { if (: </dev/tcp/$1/2181) 2>/dev/null; then echo yes; else echo no; fi; }
            before=$(try 10.0.0.2); sleep 6
            echo {name} before $before, old $(try 10.0.0.2), name $(try s2), other $(try 10.0.0.1)"""]

        [[fault]]
        at = "2s"
        do = { client_crash = "caller-2" }
        for = "3s"

        [[fault]]
        at = "3s"
        do = { new_address = "s2" }
        for = "1s"
    "#;
    let dir = temp.path().join("saved");
    let ran = run(temp.path(), programs, &["-v", "--out", path_str(&dir)]);
    assert_eq!((ran.code, ran.err.as_str()), (0, ""), "{}", ran.out);
    for line in [
        "changes the address of s2",
        "caller-1 before yes, old no, name yes, other yes",
        "caller-2 before no, old no, name yes, other yes",
    ] {
        assert!(ran.out.contains(line), "{line}: {}", ran.out);
    }
    for command in ["replay", "explain"] {
        let again = zabsim([command, path_str(&dir)]);
        assert_eq!((again.code, again.err.as_str()), (0, ""), "{again:?}");
    }
}

#[test]
fn a_supervisor_does_not_hide_a_program_that_never_works() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let recovers = "test -e once && sleep 99; : >once; sleep 12; exit 1";
    for (script, restart, code) in [
        ("exit 1", "120s", 5),
        ("sleep 7; exit 1", "100ms", 5),
        (recovers, "1s", 0),
    ] {
        let programs = format!(
            "strict = false\n[[program]]\nname = 'worker'\nrun = ['sh', '-c', '{script}']\nrestart = '{restart}'\n"
        );
        let ran = run(temp.path(), &programs, &["--json"]);
        let is_printed = ran.out.contains("it never connected to a server");
        assert_eq!(
            (ran.code, is_printed),
            (code, code == 5),
            "{script}: {ran:?}"
        );
    }
}

#[test]
fn a_missing_program_is_neither_a_divergence_nor_a_failure() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let [program, scenario, saved, campaign_dir] =
        ["true", "programs.toml", "saved", "night"].map(|name| temp.path().join(name));
    std::os::unix::fs::symlink("/bin/true", &program).expect("the directory is writable");
    let programs = format!(
        "[[program]]\nname = \"worker\"\nrun = [{:?}]\n",
        path_str(&program)
    );
    assert_eq!(
        run(temp.path(), &programs, &["--out", path_str(&saved)]).code,
        0
    );
    fs::remove_file(program).expect("the link exists");
    for ran in [
        zabsim(["replay", path_str(&saved)]),
        zabsim([
            "campaign",
            path_str(&scenario),
            "--seeds",
            "1..2",
            "--out",
            path_str(&campaign_dir),
        ]),
    ] {
        assert!(
            ran.code == 2 && ran.err.contains("no such file; install or build it"),
            "{ran:?}"
        );
    }
}

#[test]
fn a_remark_explains_that_only_programs_restart() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let crash = "clients = 2\n[[fault]]\nat = \"2s\"\ndo = { client_crash = [1] }\n";
    assert_eq!(run(temp.path(), crash, &[]).err, "");
    let ran = run(temp.path(), &format!("{crash}for = \"1s\"\n"), &[]);
    assert!(
        ran.code == 0 && ran.err.contains("`for` has no effect"),
        "{ran:?}"
    );
}

#[test]
fn a_failed_program_determines_the_verdict() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    for (command_line, code, reason) in [
        (
            "\"sh\", \"-c\", \"exit 3\"",
            5,
            "worker failed with exit code 3",
        ),
        (
            "\"sh\", \"-c\", \"kill -SEGV $$\"",
            5,
            "worker was killed by signal 11",
        ),
        (
            "\"sh\", \"-c\", \"while :; do :; done\"",
            3,
            "exceeded the CPU watchdog",
        ),
        ("\"yes\"", 6, "exceeded the output limit"),
    ] {
        let programs =
            format!("[[program]]\nname = 'worker'\nrun = [{command_line}]\nwatchdog = '2s'\n");
        let ran = run(temp.path(), &programs, &[]);
        assert_eq!(ran.code, code, "{command_line}: {}", ran.out);
        assert!(ran.out.contains(reason), "{command_line}: {}", ran.out);
    }
}

#[test]
fn a_program_that_never_blocks_is_stuck() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    // One script spins on system calls, and the other on spawning processes.
    for script in ["while :; do test -e x; done", "while :; do /bin/true; done"] {
        let programs = format!(
            "[[program]]\nname = 'worker'\nrun = ['sh', '-c', '{script}']\nwatchdog = '2s'\n"
        );
        let ran = run(temp.path(), &programs, &[]);
        assert_eq!(ran.code, 3, "{script}: {}", ran.out);
        assert!(
            ran.out.contains("worker never blocks: its thread "),
            "{script}: {}",
            ran.out
        );
    }
}

#[test]
fn runs_leave_nothing_behind() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let this = std::env::current_exe().expect("this program has a path");
    let ran = Command::new(this)
        .args(["--exact", "programs::many_runs", "--ignored", "--nocapture"])
        .env("TMPDIR", temp.path())
        .output()
        .expect("the process starts");
    assert!(
        ran.status.success(),
        "{}",
        String::from_utf8_lossy(&[ran.stdout, ran.stderr].concat())
    );
    let left = fs::read_dir(temp.path()).expect("the directory is readable");
    assert_eq!(left.count(), 0, "the runs remove their directories");
}

/// The resources that this process holds.
struct Usage {
    open_files: usize,
    /// The IDs of the child processes, separated by spaces.
    children: String,
    resident_kb: u32,
}

/// Executes many runs in an otherwise idle process, and asserts that they leak no file descriptors,
/// child processes or memory. `ZABSIM_TEST_RUNS` sets the number of runs.
#[test]
#[ignore = "the test above starts it"]
#[allow(
    clippy::disallowed_methods,
    reason = "the environment sets the number of runs"
)]
fn many_runs() {
    let runs: u32 =
        std::env::var("ZABSIM_TEST_RUNS").map_or(100, |runs| runs.parse().expect("a number"));
    let temp = tempfile::tempdir().expect("a temporary directory");
    // One program leaves a child process behind, and the other ignores SIGTERM.
    let programs = "[[program]]\nname = \"leaver\"\nrun = [\"sh\", \"-c\", \"sleep 99 & sleep 1; echo done\"]\n\
        [[program]]\nname = \"stayer\"\nrun = [\"sh\", \"-c\", \"trap : TERM; while :; do sleep 9; done\"]\n";
    let run_and_measure = |first_seed: u32, last_seed: u32| {
        let ran = run(
            temp.path(),
            programs,
            &["--seeds", &format!("{first_seed}..{last_seed}")],
        );
        assert_eq!((ran.code, ran.err.as_str()), (0, ""), "{}", ran.out);
        let count = |what: &str| {
            fs::read_dir(format!("/proc/self/{what}"))
                .expect("there is a /proc")
                .count()
        };
        let threads = fs::read_dir("/proc/self/task")
            .expect("there is a /proc")
            .flatten();
        let children =
            threads.filter_map(|thread| fs::read_to_string(thread.path().join("children")).ok());
        let children: String = children.collect();
        let status = fs::read_to_string("/proc/self/status").expect("there is a /proc");
        let memory = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
        let kilobytes = memory.and_then(|line| line.split_whitespace().next()?.parse::<u32>().ok());
        Usage {
            open_files: count("fd"),
            children,
            resident_kb: kilobytes.expect("the status includes VmRSS"),
        }
    };
    let warm_up_runs = (runs / 10).max(1);
    let before = run_and_measure(1, warm_up_runs);
    let after = run_and_measure(warm_up_runs + 1, runs);
    println!(
        "{warm_up_runs} runs: {} files, {} kB; {runs} runs: {} files, {} kB",
        before.open_files, before.resident_kb, after.open_files, after.resident_kb
    );
    assert_eq!(after.open_files, before.open_files);
    assert_eq!(after.children, before.children);
    assert!(
        after.resident_kb < before.resident_kb + 16_384,
        "memory grows from {} to {} kB",
        before.resident_kb,
        after.resident_kb
    );
}

#[test]
fn concurrent_claims_of_programs_are_detected() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let claims = "claims = { what = \"office\", from = '^I am master now$', until = '^(lost|gave up) mastership$' }\n";
    let master = |name: &str, script: &str| {
        format!("[[program]]\nname = \"{name}\"\nrun = [\"sh\", \"-c\", \"{script}\"]\n{claims}")
    };
    let one = master(
        "one",
        "sleep 1; echo I am master now; sleep 3; echo lost mastership",
    );
    let two = master("two", "sleep 3; echo I am master now >&2; sleep 9");
    let dir = temp.path().join("saved");
    let ran = run(temp.path(), &(one + &two), &["--out", path_str(&dir)]);
    assert_eq!(ran.code, 1, "{}", ran.out);
    for part in [
        "one and two both hold \"office\" from ",
        "one since ",
        "s by \"I am master now\", two since ",
    ] {
        assert!(ran.out.contains(part), "{part}: {}", ran.out);
    }
    // The saved run includes the claims.
    let again = zabsim(["replay", path_str(&dir)]);
    assert_eq!((again.code, again.err.as_str()), (0, ""), "{again:?}");

    // A program's claims end when it exits.
    let one = master("one", "sleep 1; echo I am master now");
    let ran = run(temp.path(), &(one + &two), &[]);
    assert_eq!(ran.code, 0, "{}", ran.out);
}

#[test]
fn programs_run_through_the_fault_free_period() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let claims =
        "claims = { what = \"office\", from = '^leads$', until = '^led$', within = \"20s\" }\n";
    let run = |script: &str| {
        let programs = format!(
            "[[program]]\nname = \"worker\"\nrun = [\"sh\", \"-c\", \"{script}\"]\n{claims}"
        );
        run(temp.path(), &programs, &["-v"])
    };
    let ran = run("sleep 20; echo leads; while :; do sleep 9; done");
    assert_eq!(ran.code, 0, "it may run forever: {}", ran.out);
    assert!(ran.out.contains("prints: leads"), "{}", ran.out);
    let ran = run("echo leads; sleep 2; echo led; while :; do sleep 9; done");
    assert_eq!(ran.code, 1, "{}", ran.out);
    assert!(
        ran.out.contains(
            "no client holds \"office\" from 10.000s to 30.000s, although no fault has been active"
        ),
        "{}",
        ran.out
    );
}

#[test]
fn faults_affect_programs() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let fault = |action: &str, duration: &str| {
        format!("[[fault]]\nat = \"3500ms\"\ndo = {{ {action} }}\nfor = \"{duration}\"\n")
    };
    // The program counts its starts in its directory and prints its clock every second.
    let worker = "[[program]]\nname = \"worker\"\nrun = [\"sh\", \"-c\", \"echo >> starts; wc -l < starts; for i in 1 2 3 4 5 6 7; do sleep 1; date +%T; done\"]\n";
    // Runs the program under `faults`, and returns its output lines joined by spaces.
    let output_under = |faults: &str| {
        let dir = temp.path().join("saved");
        let ran = run(
            temp.path(),
            &format!("{worker}{faults}"),
            &["-v", "--out", path_str(&dir)],
        );
        assert_eq!((ran.code, ran.err.as_str()), (0, ""), "{}", ran.out);
        let again = zabsim(["replay", path_str(&dir)]);
        assert_eq!((again.code, again.err.as_str()), (0, ""), "{again:?}");
        fs::remove_dir_all(&dir).expect("the output exists");
        let lines = ran.out.lines();
        let printed = lines.filter_map(|line| line.split_once("prints: "));
        let printed = printed.map(|(_, line)| line.trim_start_matches("00:00:").to_string());
        printed.collect::<Vec<_>>().join(" ")
    };
    let fault_free = output_under("");
    assert_eq!(fault_free.split(' ').count(), 8, "{fault_free}");
    let paused = output_under(&fault("client_pause = \"worker\"", "2500ms"));
    assert_ne!(paused, fault_free);
    assert_eq!(paused.split(' ').count(), 8, "{paused}");
    let killed = output_under(&fault("client_crash = \"worker\"", "2s"));
    let starts = killed.split(' ').filter(|word| word.len() == 1);
    assert_eq!(starts.collect::<Vec<_>>(), ["1", "2"], "{killed}");
    // `"any"` targets programs if the scenario has some.
    for (fault_of_any, expected) in [
        ("client_pause = \"any\"", "pauses worker"),
        ("client_cut = \"any\"", "cuts off worker"),
    ] {
        let ran = run(
            temp.path(),
            &format!("{worker}{}", fault(fault_of_any, "1s")),
            &["-v"],
        );
        assert!(ran.out.contains(expected), "{}", ran.out);
    }
    let jumped = output_under(&fault("client_clock_jump = \"worker\", by = \"1h\"", "2s"));
    assert_eq!(jumped.matches("01:00:").count(), 2, "{jumped}");
}

#[test]
fn a_supervisor_restarts_a_failed_program() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let programs = "[[program]]\nname = \"worker\"\nrun = [\"sh\", \"-c\", \"sleep 1; echo >> starts; test $(wc -l < starts) = 3\"]\nrestart = \"2s\"\ndeliberate_exits = [{ code = 1 }]\n";
    let ran = run(temp.path(), programs, &["-v"]);
    assert_eq!(ran.code, 0, "{}", ran.out);
    let restart_message = "failed with exit code 1 and will restart";
    assert_eq!(ran.out.matches(restart_message).count(), 2, "{}", ran.out);
    assert!(ran.out.contains("has finished"), "{}", ran.out);
}

#[test]
fn a_failure_is_explained_with_the_programs_last_output() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let programs = "[[program]]\nname = \"worker\"\nrun = [\"sh\", \"-c\", \"echo no configuration >&2; exit 3\"]\n";
    let dir = temp.path().join("saved");
    let ran = run(temp.path(), programs, &["--out", path_str(&dir)]);
    assert!(ran.out.contains("CRASHED: a program failed"), "{}", ran.out);
    let explained = zabsim(["explain", path_str(&dir)]).out;
    assert!(
        explained.contains("s, worker failed with exit code 3: no configuration."),
        "{explained}"
    );
    assert!(
        explained.contains("stderr: no configuration"),
        "{explained}"
    );
}

#[test]
fn proc_shows_which_signals_a_program_catches() {
    let mask = "0x$(sed -n s/^SigCgt:.//p /proc/$$/status)";
    for (handler, expected) in [("true", " 4"), ("\"\"", " 0"), ("-", " 0")] {
        let script = format!("trap {handler} QUIT; echo $(({mask} & 4))");
        let lines = output_of(&cluster::shell("app", "", &script));
        assert!(lines[0].ends_with(expected), "{handler}: {lines:?}");
    }
}

#[test]
fn the_links_in_proc_lead_to_the_files_of_the_host() {
    let script = "echo a >/proc/$$/root/tmp/a; echo b >/proc/self/cwd/b; echo $(cat /tmp/a b)";
    let program = cluster::shell("app", "", script);
    assert!(output_of(&program)[0].ends_with(" a b"));
}

#[test]
fn a_program_can_name_a_thread_through_proc() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let script = "printf worker >/proc/self/task/$$/comm && [ $(cat /proc/$$/comm) = worker ]";
    let program = format!("[[program]]\nname = 'app'\nrun = ['sh', '-c', '{script}']");
    let ran = run(temp.path(), &program, &[]);
    assert_eq!(ran.code, 0, "{ran:?}");
}
