//! Measures campaign scalability on `standard`: runs per second with one worker and with one per
//! core, the speedup, and the peak memory of all processes together.

use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use zabsim_types::summary::Summary;

const PROGRAM: &str = env!("CARGO_BIN_EXE_zabsim");
/// The duration of each campaign, enough for a few hundred runs.
const DURATION: &str = "15s";

fn main() {
    // Under `cargo test --benches`, only verify that this builds.
    if !std::env::args().any(|argument| argument == "--bench") {
        return;
    }
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let (serial_rate, _) = measure_campaign(1);
    let (parallel_rate, kib) = measure_campaign(cores);
    println!("campaign of `standard`, {DURATION} each");
    println!("  1 worker             {serial_rate:.1} runs/s");
    println!(
        "  {cores} workers            {parallel_rate:.1} runs/s, {:.1} per core",
        parallel_rate / cores as f64
    );
    println!(
        "  speedup              {:.2} times one worker",
        parallel_rate / serial_rate
    );
    println!(
        "  peak memory          {} MiB, all processes together",
        kib / 1_024
    );
}

/// Runs a campaign with `jobs` workers. Returns its runs per second and its peak memory in KiB.
fn measure_campaign(jobs: usize) -> (f64, u64) {
    let temp_dir = tempfile::tempdir().expect("a temporary directory");
    let out = temp_dir.path().join("campaign");
    let jobs = jobs.to_string();
    let mut child = Command::new(PROGRAM)
        .args([
            "campaign", "standard", "--for", DURATION, "--jobs", &jobs, "--out",
        ])
        .arg(&out)
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .expect("the program starts");
    let kib = peak_kib(&mut child);
    let text = std::fs::read_to_string(out.join("summary.json")).expect("a summary");
    let summary: Summary = serde_json::from_str(&text).expect("a valid summary");
    assert!(summary.failures.is_empty(), "{:?}", summary.failures);
    let seconds = summary.wall_ms as f64 / 1_000.0;
    (summary.runs as f64 / seconds, kib)
}

/// Samples the resident memory of the process and its children until it exits, and returns the peak
/// in KiB.
fn peak_kib(child: &mut Child) -> u64 {
    let mut peak = 0;
    while child
        .try_wait()
        .expect("the child process exists")
        .is_none()
    {
        let supervisor = Path::new("/proc").join(child.id().to_string());
        let threads = std::fs::read_dir(supervisor.join("task"))
            .into_iter()
            .flatten()
            .flatten();
        let children = threads
            .filter_map(|thread| std::fs::read_to_string(thread.path().join("children")).ok());
        let children = children.collect::<String>();
        let workers = children
            .split_whitespace()
            .map(|id| Path::new("/proc").join(id));
        let all = workers
            .chain([supervisor])
            .map(|process| resident_kib(&process));
        peak = peak.max(all.sum());
        std::thread::sleep(Duration::from_millis(200));
    }
    peak
}

fn resident_kib(process: &Path) -> u64 {
    let status = std::fs::read_to_string(process.join("status")).unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let number = line.and_then(|line| line.split_whitespace().next());
    number.and_then(|number| number.parse().ok()).unwrap_or(0)
}
