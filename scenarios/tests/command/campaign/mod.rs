//! End-to-end tests of campaigns, which run a scenario with many seeds. The tests use the real
//! binary, worker processes and files. In their commands, `--plant KIND@SEED` forces a failure of
//! that kind in the run with that seed.

mod corpora;
mod guided;
mod invalid_input;
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
mod programs;
mod results;
mod search;
mod shrinking;
mod shutdown;
#[cfg(unix)]
mod unattended;
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
mod verdicts;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use zabsim_simulator::{Stream, seed_text};
use zabsim_types::summary::Summary;

const PROGRAM: &str = env!("CARGO_BIN_EXE_zabsim");

/// A scenario whose runs take a few milliseconds.
const SMALL: &str = "\
name = \"small\"
servers = 3
clients = 2
duration = \"2s\"

[random]
profile = \"standard\"

[[workload]]
kind = \"registers\"
think = [\"50ms\", \"200ms\"]
";

/// A scenario that wipes four of five disks under load, so that every run fails.
const LOSS: &str = "\
name = \"loss\"
servers = 5
clients = 3
duration = \"12s\"

[random]
profile = \"standard\"

[[workload]]
kind = \"mixed\"

[[fault]]
at = \"6s\"
do = { wipe = [\"s1\", \"s2\", \"s3\", \"s4\"] }

[expect]
data_loss = true
";

/// A temporary directory that contains `SMALL` as `small.toml` and `LOSS` as `loss.toml`.
struct TestDir {
    temp_dir: tempfile::TempDir,
}

impl TestDir {
    fn new() -> TestDir {
        let temp_dir = tempfile::tempdir().expect("a temporary directory");
        fs::write(temp_dir.path().join("small.toml"), SMALL).expect("the file is writable");
        fs::write(temp_dir.path().join("loss.toml"), LOSS).expect("the file is writable");
        TestDir { temp_dir }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.temp_dir.path().join(name)
    }

    /// Starts `zabsim` with these arguments in the test's directory.
    fn start(&self, arguments: &str) -> Child {
        self.start_with(Command::new(PROGRAM), arguments)
    }

    /// Like [`Self::start`], for a `command` that executes `zabsim`.
    fn start_with(&self, mut command: Command, arguments: &str) -> Child {
        #[cfg(unix)]
        stop_ignoring_signals();
        command
            .current_dir(self.temp_dir.path())
            .args(arguments.split_whitespace())
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        command.spawn().expect("the program starts")
    }

    fn run(&self, arguments: &str) -> Output {
        self.start(arguments)
            .wait_with_output()
            .expect("the process exits")
    }

    /// Runs the command and asserts its exit code.
    fn assert_exit(&self, code: i32, arguments: &str) -> Output {
        let output = self.run(arguments);
        assert_eq!(output.status.code(), Some(code), "{arguments}: {output:?}");
        output
    }

    /// Asserts that the command exits with 2 and that its error contains `reason`.
    fn assert_rejected(&self, arguments: &str, reason: &str) {
        let output = self.assert_exit(2, arguments);
        let printed_text = String::from_utf8_lossy(&output.stderr).to_string();
        assert!(printed_text.contains(reason), "{arguments}: {printed_text}");
    }

    /// Reads the `summary.json` of the campaign directory `dir`.
    fn summary(&self, dir: &str) -> Summary {
        let text = fs::read_to_string(self.path(dir).join("summary.json")).expect("a summary");
        serde_json::from_str(&text).expect("a valid summary")
    }

    /// Returns the seeds of the runs in the journal of the campaign directory `dir`, in order.
    fn seeds(&self, dir: &str) -> Vec<String> {
        let text = fs::read_to_string(self.path(dir).join("campaign.jsonl")).expect("a journal");
        let lines = text.lines().skip(1);
        let runs = lines.map(|line| {
            let value: serde_json::Value =
                serde_json::from_str(line).expect("the text is valid JSON");
            let seed = value["run"]["seed"].as_str();
            seed.expect("a run").to_string()
        });
        runs.collect()
    }
}

/// Lets the tests signal zabsim even under `nohup` or in a background job. A child inherits an
/// ignored signal, but not a handler.
#[cfg(unix)]
fn stop_ignoring_signals() {
    use signal_hook::consts::{SIGHUP, SIGINT};
    static ONCE: std::sync::Once = std::sync::Once::new();
    ONCE.call_once(|| {
        for signal in [SIGHUP, SIGINT] {
            let always = std::sync::Arc::new(true.into());
            signal_hook::flag::register_conditional_default(signal, always).expect("a handler");
        }
    });
}

/// Clears the wall-clock measurements, so that two summaries can be compared.
fn without_times(mut summary: Summary) -> Summary {
    summary.wall_ms = 0;
    summary.slowest.clear();
    summary
}

/// Counts the complete lines of a file. A missing file has none.
fn lines(path: &Path) -> usize {
    let bytes = fs::read(path).unwrap_or_default();
    bytes.iter().filter(|byte| **byte == b'\n').count()
}

/// Polls `done` until it returns true, and panics after a few minutes.
fn wait_until(mut done: impl FnMut() -> bool) {
    for _ in 0..200_000 {
        if done() {
            return;
        }
        std::thread::sleep(std::time::Duration::from_millis(1));
    }
    panic!("timed out waiting for the condition");
}

/// Returns the IDs of the processes that the process `of` has started.
#[cfg(target_os = "linux")]
fn children(of: &Child) -> Vec<rustix::process::Pid> {
    let threads = fs::read_dir(format!("/proc/{}/task", of.id()));
    let threads = threads.into_iter().flatten().flatten();
    let children = threads
        .map(|thread| fs::read_to_string(thread.path().join("children")).unwrap_or_default());
    let children: String = children.collect();
    let ids = children
        .split_whitespace()
        .map(|id| id.parse().expect("a number"));
    ids.filter_map(rustix::process::Pid::from_raw).collect()
}
