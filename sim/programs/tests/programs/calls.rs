//! Each program in `calls/` prints the results of system calls. The results on the shim must match
//! those recorded on Linux.

use crate::harness::{compiled, text};
use std::os::unix::process::ExitStatusExt;
use std::process::Command;
use zabsim_programs::{End, Launch, Program};

/// Returns the lines of output and the exit status, sorted because the order of threads may vary.
fn lines(written: &str, end: &str) -> Vec<String> {
    let mut lines: Vec<String> = written.lines().chain([end]).map(Into::into).collect();
    lines.sort();
    lines
}

fn recording_path(name: &str) -> String {
    format!("{}/tests/calls/{name}.txt", env!("CARGO_MANIFEST_DIR"))
}

/// The ways to link a test program, each as a suffix for [`compiled`] and a number of seeds to run.
type Linkages = [(&'static str, usize)];

const GLIBC: &Linkages = &[("", 8), (".static", 2), (".static-pie", 2)];
const MUSL: &Linkages = &[(".musl", 2), (".musl-static", 2)];

/// Runs the program `name` under the shim with each linkage and seed, and compares its output with
/// the results recorded on Linux.
fn assert_matches_linux(name: &str, linkages: &Linkages) {
    let expected = std::fs::read_to_string(recording_path(name)).expect("the recording exists");
    let linkages = linkages
        .iter()
        .flat_map(|(suffix, seeds)| std::iter::repeat_n(suffix, *seeds));
    for (seed, linkage) in (0..).zip(linkages) {
        let program = compiled(&format!("{name}{linkage}"));
        let directory = tempfile::tempdir().expect("a temporary directory can be created");
        let launch = Launch {
            seed,
            switches: [0, 50][seed as usize % 2],
            ..Launch::new([program], directory.path())
        };
        let step = Program::start(&launch)
            .expect("the program starts")
            .step(0, u64::MAX, &[])
            .expect("the step succeeds");
        let end = match step.end {
            Some(End::Exited(code)) => format!("exited {code}"),
            Some(End::Killed(signal)) => format!("killed {signal}"),
            other => format!("{other:?}"),
        };
        assert_eq!(
            lines(&text(&step.outputs, 1), &end).join("\n"),
            expected.trim_end(),
            "{name}{linkage} with seed {seed}"
        );
    }
}

/// Runs the program `name` without the shim, and saves its results as the expected ones. The
/// programs synchronize by sleeping, so use an idle machine.
fn record_native(name: &str) {
    let directory = tempfile::tempdir().expect("a temporary directory can be created");
    let output = Command::new(compiled(name))
        .current_dir(&directory)
        .output()
        .expect("the program runs");
    let end = match output.status.signal() {
        Some(signal) => format!("killed {signal}"),
        None => format!("exited {}", output.status.code().unwrap_or_default()),
    };
    let lines = lines(&String::from_utf8_lossy(&output.stdout), &end).join("\n") + "\n";
    std::fs::write(recording_path(name), lines).expect("the file is writable");
}

/// Compares the programs that work with musl against their recordings. The other programs depend on
/// glibc's signal numbers, structures or `makecontext`.
#[test]
#[ignore = "needs musl-gcc"]
fn musl() {
    for name in "pipes sockets epoll events threads processes files timers ipc watches".split(' ') {
        assert_matches_linux(name, MUSL);
    }
}

/// Defines a test for each named program. Also defines the ignored test `record`, which updates the
/// recordings by running the programs natively.
macro_rules! programs {
    ($($name:ident)*) => {
        $(#[test]
        fn $name() {
            assert_matches_linux(stringify!($name), GLIBC);
        })*

        #[test]
        #[ignore = "overwrites the recorded native results"]
        fn record() {
            $(record_native(stringify!($name));)*
        }
    };
}
programs!(pipes sockets epoll events threads signals processes files timers ipc messages watches jobs names);
