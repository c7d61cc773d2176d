//! Preemptions, deadlocks and long computations in C, Java and Python.

use super::cluster::{Outcome, fault, python, shell};
use super::{path_str, run};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use tempfile::TempDir;
use zabsim_format::format::Scenario;
use zabsim_runner::run::run_scenario;
use zabsim_tests::{Ran, zabsim};

/// A program of `tests/data/threads`, compiled into a temporary directory.
struct Sample {
    directory: TempDir,
    /// The command, as the elements of a TOML list.
    command: String,
}

fn source(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("data/threads/{name}"))
}

impl Sample {
    fn build(file: &str) -> Sample {
        let (directory, source) = (tempfile::tempdir().unwrap(), source(file));
        let (out, source) = (path_str(directory.path()), path_str(&source));
        let executable = format!("{out}/threads");
        let (build, command) = match file {
            "threads.c" => (
                vec!["cc", "-O1", "-g", "-pthread", "-o", &executable, source],
                format!("'{executable}'"),
            ),
            "Threads.java" => (
                vec!["javac", "-g", "-d", out, source],
                format!("'java', '-cp', '{out}', 'Threads'"),
            ),
            _ => (vec!["true"], format!("'python3', '-BS', '{source}'")),
        };
        let status = Command::new(build[0]).args(&build[1..]).status();
        assert!(status.unwrap().success());
        Sample { directory, command }
    }

    /// Returns a scenario that runs one case as a job. `keys` is additional TOML.
    fn scenario(&self, case: &str, keys: &str) -> String {
        let run = format!("run = [{}, '{case}']", self.command);
        format!("servers = 0\n[[program]]\nname = 'app'\n{run}\nkind = 'job'\n{keys}\n")
    }

    fn run(&self, scenario: &str, arguments: &[&str]) -> Ran {
        run(self.directory.path(), scenario, arguments)
    }

    /// Returns the first of 30 seeds with which `scenario` fails.
    fn failing_seed(&self, scenario: &str) -> Option<String> {
        let mut seeds = (1..=30).map(|seed| seed.to_string());
        seeds.find(|seed| self.run(scenario, &["--seed", seed]).code != 0)
    }
}

/// Returns `file:line` for the line of a sample that has the comment `mark`.
fn line_of(file: &str, mark: &str) -> String {
    let text = fs::read_to_string(source(file)).unwrap();
    let index = text.lines().position(|line| line.ends_with(mark));
    format!("{file}:{}", index.unwrap() + 1)
}

/// Checks the way from a default scenario to the line of a lost update.
fn finds_shrinks_and_explains_a_race(file: &str) {
    let sample = Sample::build(file);
    let (scenario, line) = (sample.scenario("lost-update", ""), line_of(file, "window"));
    let seed = sample.failing_seed(&scenario).expect("a seed finds it");
    let off = sample.run(
        &format!("preemptions = false\n{scenario}"),
        &["--seed", &seed],
    );
    assert_eq!(off.code, 0, "{}", off.out);

    let paths = ["saved", "shrunk.toml", "again"].map(|it| sample.directory.path().join(it));
    let [saved, shrunk, again] = paths.each_ref().map(|path| path_str(path));
    assert_eq!(
        sample
            .run(&scenario, &["--seed", &seed, "--out", saved])
            .code,
        5
    );
    let replayed = zabsim(["replay", saved]);
    assert_eq!(replayed.code, 0, "{replayed:?}");
    let ran = zabsim(["shrink", saved, "--out", shrunk, "--budget", "24"]);
    let text = fs::read_to_string(shrunk).unwrap_or_else(|_| panic!("{ran:?}"));
    assert_eq!(text.matches("preempt = ").count(), 1, "{text}");
    assert!(
        !text.contains("site = \"threads/"),
        "the site depends on a directory: {text}"
    );
    assert_eq!(zabsim(["run", shrunk, "--out", again]).code, 5);
    let explained = zabsim(["explain", again]).out;
    assert!(
        explained.contains("Preempted threads:") && explained.contains(&line),
        "{explained}"
    );

    let action = format!("preempt = 'app', site = '{line}', by = '5ms'");
    let scripted = sample.run(&(scenario + &fault("0s", &action, None)), &[]);
    assert_eq!(scripted.code, 5, "{}", scripted.out);
}

#[test]
fn a_race_in_c_is_found_shrunk_and_explained() {
    finds_shrinks_and_explains_a_race("threads.c");
}

#[test]
fn a_race_in_java_is_found_shrunk_and_explained() {
    finds_shrinks_and_explains_a_race("Threads.java");
}

#[test]
fn a_race_in_python_is_found_shrunk_and_explained() {
    finds_shrinks_and_explains_a_race("threads.py");
}

#[test]
fn python_is_not_preempted_where_the_gil_makes_an_update_atomic() {
    let sample = Sample::build("threads.py");
    let ran = sample.run(
        &sample.scenario("atomic", ""),
        &["--seeds", "1..12", "--json"],
    );
    assert_eq!(ran.code, 0, "{}", ran.out);
    assert!(ran.out.contains("at threads/threads.py:"), "{}", ran.out);
}

#[test]
fn code_coverage_identifies_the_reached_sites_across_runs() {
    let sample = Sample::build("Threads.java");
    let coverage = |case, seed| {
        let text = format!(
            "name = 'app'\nduration = '1s'\n{}",
            sample.scenario(case, "")
        );
        let scenario = Scenario::parse("app.toml", &text).unwrap();
        run_scenario(&scenario, "app", seed, false)
            .captured
            .code_coverage
    };
    let (update, other) = (coverage("lost-update", 1), coverage("bytecode", 1));
    assert_eq!(coverage("lost-update", 2), update);
    assert!(!update.is_empty() && update.is_disjoint(&other) && other.len() > update.len());
}

#[test]
fn a_deadlock_names_its_threads_and_locks() {
    let cases = [
        (
            "threads.c",
            "deadlock",
            "thread 2 waits for `second`, which thread 1 holds",
        ),
        ("Threads.java", "deadlock", "for java.lang.String@"),
        (
            "Threads.java",
            "deadlock",
            "thread other waits in Threads.lambda$",
        ),
        ("Threads.java", "deadlock", "ReentrantLock$NonfairSync@"),
        (
            "threads.py",
            "deadlock",
            "thread Thread-1 waits for the lock at 0x",
        ),
    ];
    for cases in cases.chunk_by(|a, b| a.0 == b.0) {
        let sample = Sample::build(cases[0].0);
        let ran = sample.run(&sample.scenario(cases[0].1, ""), &[]);
        assert!(
            ran.code == 3 && ran.out.contains("app has been deadlocked since "),
            "{}",
            ran.out
        );
        for (_, _, text) in cases {
            assert!(ran.out.contains(text), "{text}: {}", ran.out);
        }
    }
}

#[test]
fn a_java_deadlock_is_found_despite_a_polling_thread_or_protection() {
    let sample = Sample::build("Threads.java");
    for (case, keys) in [("bystander", ""), ("deadlock", "protected = true")] {
        let ran = sample.run(&sample.scenario(case, keys), &[]);
        assert!(ran.out.contains("has been deadlocked"), "{}", ran.out);
    }
}

#[test]
fn a_deadlock_ends_with_its_process() {
    let sample = Sample::build("threads.c");
    let script = format!("timeout -s KILL 2 {} deadlock; sleep 999", sample.command);
    Outcome::passing(&format!(
        "servers = 0\n{}",
        shell("app", "kind = 'service'", &script)
    ));
}

#[test]
fn a_cycle_that_the_program_ends_is_not_a_deadlock() {
    let sample = Sample::build("Threads.java");
    let ran = sample.run(&sample.scenario("interrupt", ""), &[]);
    assert!(
        ran.code == 5 && !ran.out.contains("deadlock"),
        "{}",
        ran.out
    );
}

#[test]
fn a_thread_may_spin_on_a_lock_whose_holder_is_preempted() {
    let sample = Sample::build("threads.c");
    let action = format!(
        "preempt = 'app', site = '{}', by = '2s'",
        line_of("threads.c", "release")
    );
    let scenario = sample.scenario("spin", "watchdog = '2s'") + &fault("0s", &action, None);
    let outcome = Outcome::passing(&scenario);
    assert!(
        outcome.stdout.contains("is preempted for 2.0 s"),
        "{}",
        outcome.stdout
    );
    assert!(!outcome.stdout.contains("watchdog"), "{}", outcome.stdout);
}

#[test]
fn a_python_thread_keeps_its_own_profiler() {
    let sample = Sample::build("threads.py");
    let ran = sample.run(&sample.scenario("profile", ""), &["--seed", "2"]);
    assert_eq!(ran.code, 0, "{}", ran.out);
}

#[test]
fn a_service_may_wait_for_a_signal_with_all_its_threads() {
    let script = "from threading import *
Thread(target=Event().wait).start(); Event().wait()";
    Outcome::passing(&format!(
        "servers = 0\n{}",
        python("app", "kind = 'service'", script)
    ));
}

#[test]
fn java_finishes_long_computations_and_spin_loops_without_the_watchdog() {
    let sample = Sample::build("Threads.java");
    for case in ["initialize", "spin", "spin-on-other-class", "bytecode"] {
        let ran = sample.run(&sample.scenario(case, "watchdog = '2s'"), &[]);
        assert!(
            ran.code == 0 && !ran.out.contains("prints") && !ran.out.contains("watchdog"),
            "{case}: {}",
            ran.out
        );
    }
}

#[test]
fn the_watchdog_names_its_key_and_shows_the_stack_of_the_language() {
    for (file, frame, seed) in [
        ("Threads.java", "Threads.hang(", "1"),
        ("Threads.java", "Threads.hang(", "2"),
        ("Threads.java", "Threads.hang(", "3"),
        ("threads.py", "hang (threads/", "1"),
    ] {
        let sample = Sample::build(file);
        let ran = sample.run(
            &sample.scenario("hang", "watchdog = '500ms'"),
            &["--seed", seed],
        );
        let expected = format!(
            "makes no system calls, in {frame}{}",
            line_of(file, "endless")
        );
        assert!(ran.code == 3 && ran.out.contains(&expected), "{}", ran.out);
        assert!(ran.out.contains("raise `watchdog`"), "{}", ran.out);
    }
}

#[test]
fn a_fault_stops_one_thread_until_the_heal_at_most() {
    let sample = Sample::build("threads.c");
    let stop = |keys: &str| {
        let action = format!("preempt = 'app', {keys}");
        Outcome::passing(&(sample.scenario("tick", "") + &fault("500ms", &action, None)))
    };
    let stopped = stop("thread = 'a-rather-long-thread-name', by = '3s'");
    assert_eq!(stopped.printed("app"), "main 2|other 5");
    assert!(
        stopped
            .stdout
            .contains("preempted for 3.0 s in thread a-rather-long-t, ")
    );
    let healed = stop("thread = 'a-rather-long-thread-name', by = '1h'");
    assert_eq!(healed.printed("app"), "main 2|other 11");
    let missed = stop("site = 'threads.c:9999', by = '3s'");
    assert!(
        missed.stdout.contains("fault-1 stopped no thread"),
        "{}",
        missed.stdout
    );
}

#[test]
fn a_preemption_does_not_count_toward_a_deadline() {
    let scenario = |sleep: &str| {
        let script = format!("while True: print('tick'); time.sleep({sleep})");
        let program = python(
            "app",
            "expect = [{ prints = 'tick', every = '1s' }]",
            &script,
        );
        format!(
            "servers = 0\n{program}{}",
            fault(
                "0s",
                "preempt = 'app', site = 'after clock_nanosleep()', by = '90ms'",
                None
            )
        )
    };
    let outcome = Outcome::passing(&scenario("0.95"));
    assert!(
        outcome.stdout.contains("is preempted for 90 ms"),
        "{}",
        outcome.stdout
    );
    assert_eq!(Outcome::of(&scenario("1.05")).code, 1);
}

#[test]
fn a_preemption_does_not_count_toward_a_grace_period() {
    // The old holder is paused until 3 s, and then needs `delay` to notice its successor.
    let scenario = |delay: &str| {
        let claims = "claims = { what = 'lock', from = 'take', until = 'give' }";
        let old = format!("print('take'); time.sleep(2); time.sleep({delay}); print('give')");
        [
            "servers = 0\n".to_string(),
            python("old", claims, &old),
            python("new", claims, "time.sleep(2); print('take'); time.sleep(5)"),
            fault("1s", "pause = 'old'", Some("2s")),
            fault("500ms", "preempt = 'old', by = '80ms'", None),
        ]
        .concat()
    };
    let outcome = Outcome::passing(&(super::LENIENT.to_owned() + &scenario("0.05")));
    assert!(
        outcome.stdout.contains("is preempted for 80 ms"),
        "{}",
        outcome.stdout
    );
    assert_eq!(Outcome::of(&scenario("0.15")).code, 1);
}

#[test]
fn a_scenario_sets_the_number_of_cpus() {
    let programs = shell("two", "", "nproc") + &shell("many", "cpus = 12", "nproc");
    let outcome = Outcome::passing(&format!("servers = 0\n{programs}"));
    assert_eq!(
        [outcome.printed("two"), outcome.printed("many")],
        ["2", "12"]
    );
}

/// A preemption between the two halves of a `vfork` could leave no thread running.
#[test]
fn a_child_of_vfork_is_not_preempted_before_it_exists() {
    let script = "import subprocess\ntime.sleep(0.2)\nsubprocess.run('true')";
    let action = "preempt = 'app', site = 'after vfork()', by = '500ms'";
    let scenario = format!(
        "servers = 0\n{}{}",
        python("app", "", script),
        fault("0s", action, None)
    );
    let stdout = Outcome::passing(&scenario).stdout;
    assert!(stdout.contains("stopped no thread"), "{stdout}");
}
