//! Tests programs that were built with a sanitizer, and the reports of such tools.

use super::cluster::{Outcome, shell};
use super::long_output::FLOOD;
use std::process::Command;

/// A program that commits the bug that its argument names, and then runs for a while.
const SOURCE: &str = r#"
#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>
static int shared;
static void *count(void *unused) { shared++; return unused; }
int main(int argc, char **argv) {
    char bug = argv[1][0], *memory = malloc(8);
    pthread_t thread;
    pthread_create(&thread, 0, count, 0);
    if (bug == 'r') count(0);
    pthread_join(thread, 0);
    if (bug == 'u' && memory[1]) shared = 1;
    free(memory);
    if (bug == 'f') shared = memory[1];
    if (bug == 'o') shared = 2147483647 + argc;
    sleep(bug == 'n' ? 1 : 999);
}
"#;

/// Builds [`SOURCE`] with `command`, and runs it once for each of `bugs`.
fn run_built<const N: usize>(command: &str, bugs: [&str; N]) -> [Outcome; N] {
    let temp = tempfile::tempdir().unwrap();
    let (source, program) = (temp.path().join("app.c"), temp.path().join("app"));
    std::fs::write(&source, SOURCE).unwrap();
    let mut words = command.split(' ');
    let mut compiler = Command::new(words.next().unwrap());
    compiler.args(words).args(["-g", "-pthread"]);
    let built = compiler.arg(&source).arg("-o").arg(&program).status();
    assert!(built.expect("the compiler is installed").success());
    bugs.map(|bug| {
        let app = format!("[[program]]\nname = 'app'\nrun = [{program:?}, '{bug}']\n");
        Outcome::of(&format!("servers = 0\n{app}"))
    })
}

#[track_caller]
fn assert_reports(outcome: &Outcome, message: &str) {
    let Outcome { code, stdout, .. } = outcome;
    assert!(*code == 1 && stdout.contains(message), "{stdout}");
    assert_eq!(
        outcome.report.violation.as_ref().unwrap().check,
        "sanitizers"
    );
}

/// Asserts that a build with `command` passes without a bug, and reports `bug` with `message`.
#[track_caller]
fn assert_finds(command: &str, bug: &str, message: &str) {
    let [correct, flawed] = run_built(command, ["none", bug]);
    assert_eq!(correct.code, 0, "{command}: {}", correct.stdout);
    assert_reports(&flawed, message);
}

/// Tests the sanitizers that both compilers have.
fn assert_common_sanitizers_work(compiler: &str) {
    for (sanitizer, bug, message) in [
        ("address", "free", "heap-use-after-free"),
        ("thread", "race", "data race"),
        ("undefined", "overflow", "signed integer overflow"),
    ] {
        assert_finds(&format!("{compiler} -fsanitize={sanitizer}"), bug, message);
    }
}

#[test]
fn a_sanitizer_build_runs_and_its_report_fails_the_run() {
    assert_common_sanitizers_work("gcc");
    let command = "gcc -fsanitize=address -static-libasan";
    assert_finds(command, "free", "heap-use-after-free in main");
}

#[test]
#[ignore = "needs Clang; the nightly script runs it"]
fn the_sanitizers_of_clang_work() {
    assert_common_sanitizers_work("clang");
    assert_finds(
        "clang -fsanitize=memory",
        "uninitialized",
        "use-of-uninitialized-value",
    );
}

#[test]
fn a_sanitizer_that_cannot_work_is_a_limitation() {
    let [Outcome { code, stdout, .. }] = run_built("gcc -fsanitize=leak", ["none"]);
    assert!(
        code == 6 && stdout.contains("its LeakSanitizer"),
        "{stdout}"
    );
}

/// A command that prints the start of a report of Go's race detector.
const RACE: &str = r"printf '=====\nWARNING: DATA RACE\nRead at 0x1:\n  main.tick()\n' | cat >&2";

#[test]
fn a_race_fails_the_run_despite_restarts_and_much_output() {
    for (keys, script) in [
        ("kind = 'service'", format!("{RACE}; sleep 999")),
        ("restart = '9s'", format!("{RACE}; exit 66")),
        ("", format!("{FLOOD}; {RACE}; seq 999 >&2")),
    ] {
        let outcome = Outcome::of(&format!("servers = 0\n{}", shell("app", keys, &script)));
        assert_reports(&outcome, "in app: data race in main.tick");
    }
}

#[test]
fn the_output_of_a_real_server_is_examined_too() {
    let broken_tool = "echo '==1==LeakSanitizer has encountered a fatal error.'; exit 1";
    for (script, code, message) in [
        (RACE, 1, "in s1: data race in main.tick"),
        (broken_tool, 6, "s1: its LeakSanitizer"),
    ] {
        let script = format!("{script}; sleep 999");
        let server = format!("[server]\nzab = false\nrun = ['bash', '-c', {script:?}]\n");
        let temp = tempfile::tempdir().unwrap();
        let ran = super::run(
            temp.path(),
            &format!("servers = 1\nclients = 0\n{server}"),
            &[],
        );
        assert!(ran.code == code && ran.out.contains(message), "{ran:?}");
    }
}
