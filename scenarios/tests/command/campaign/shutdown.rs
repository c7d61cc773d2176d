//! Tests how campaigns end (killed, stopped or timed out), and that they survive failing workers.

use super::*;

/// After repeated kills and resumes, every seed has run once and the summary equals that of an
/// uninterrupted campaign.
#[test]
fn a_killed_and_resumed_campaign_equals_an_uninterrupted_one() {
    let test_dir = TestDir::new();
    let campaign = "campaign small.toml --seeds 1..120 --recheck 10% --jobs 2";
    test_dir.assert_exit(0, &format!("{campaign} --out whole"));
    let journal = test_dir.path("killed").join("campaign.jsonl");
    let mut random = Stream::new(1, "when a test kills", 0);
    for kill in 0..10 {
        let before = lines(&journal);
        // The first kill is immediate, possibly before the journal exists. Later ones wait for some
        // progress.
        let more = if kill == 0 {
            0
        } else {
            random.range((1, 12)) as usize
        };
        // `--resume` fails if the campaign never started.
        let resume = match test_dir.path("killed").join("campaign.lock").exists() {
            true => "--resume",
            false => "",
        };
        let mut child = test_dir.start(&format!("{campaign} --out killed {resume}"));
        wait_until(|| {
            let ended = child.try_wait().expect("the child process exists");
            lines(&journal) >= before + more || ended.is_some()
        });
        child.kill().expect("the child process exists");
        let output = child.wait_with_output().expect("the process exits");
        assert_eq!(output.status.code(), None, "it was killed: {output:?}");
    }
    test_dir.assert_exit(0, "campaign --out killed --resume");
    let seeds = test_dir.seeds("killed");
    let distinct: BTreeSet<&String> = seeds.iter().collect();
    assert_eq!(seeds.len(), 120, "no seed twice");
    assert_eq!(
        distinct,
        (1..=120)
            .map(seed_text)
            .collect::<Vec<_>>()
            .iter()
            .collect()
    );
    let (killed, whole) = (test_dir.summary("killed"), test_dir.summary("whole"));
    assert!(whole.rechecked > 0);
    assert_eq!(without_times(killed), without_times(whole));
}

/// A run is reported as stuck after a million events at the same virtual time. A slow machine needs
/// a while to process them, so this test does not shorten the watchdog limit.
#[test]
fn a_run_whose_virtual_time_never_advances_is_stuck() {
    let test_dir = TestDir::new();
    test_dir.assert_exit(
        3,
        "campaign small.toml --seeds 1..2 --out night --no-shrink --plant zero-delay@2",
    );
    let summary = test_dir.summary("night");
    let [failure] = &summary.failures[..] else {
        panic!("expected exactly one failure: {:?}", summary.failures);
    };
    let observed = (failure.verdict.as_str(), failure.check.as_str());
    assert_eq!(observed, ("stuck", "liveness"));
}

/// A failure is reported with its seed, and the campaign continues.
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "--memory requires Linux")]
fn hangs_panics_and_aborts_are_reported_and_the_campaign_continues() {
    let test_dir = TestDir::new();
    // Each entry has a kind of failure for `--plant`, and the verdict and check that it must cause.
    // `spin` is a busy loop, `chatter` prints endlessly, and `eat` exhausts the memory.
    let injected = [
        ("spin", "hung", "watchdog"),
        ("chatter", "hung", "watchdog"),
        ("panic", "crashed", "panic"),
        ("abort", "crashed", "process"),
        ("overflow", "crashed", "process"),
        ("eat", "undecided", "process"),
    ];
    let mut campaign =
        "campaign small.toml --seeds 1..20 --out night --watchdog 8s --memory 512 --no-shrink"
            .to_string();
    for (at, (kind, _, _)) in injected.iter().enumerate() {
        campaign.push_str(&format!(" --plant {kind}@{}", at + 3));
    }
    test_dir.assert_exit(5, &campaign);
    let summary = test_dir.summary("night");
    assert_eq!(summary.runs, 20);
    assert_eq!(summary.verdicts["pass"], 14);
    // The two hanging runs share a fingerprint.
    assert_eq!(
        summary.failures.len(),
        injected.len() - 1,
        "{:?}",
        summary.failures
    );
    for (at, (kind, verdict, check)) in injected.iter().enumerate() {
        let seed = seed_text(at as u64 + 3);
        let mut failures = summary.failures.iter();
        let failure = failures.find(|failure| failure.seeds.iter().any(|run| run.seed == seed));
        let failure = failure.unwrap_or_else(|| panic!("{kind}: not found"));
        assert_eq!(
            (failure.verdict.as_str(), failure.check.as_str()),
            (*verdict, *check)
        );
        assert_eq!(failure.fingerprint.len(), 16);
        assert!(failure.seeds.iter().any(|run| {
            run.reproduce
                .ends_with(&format!("small.toml --seed {seed}"))
        }));
    }
    // Every failure is saved, with a report if the run produced one and otherwise with its scenario
    // and reason.
    for failure in &summary.failures {
        let saved = test_dir
            .path("night")
            .join(failure.saved.as_ref().expect("the run was saved"));
        let details = match failure.check.as_str() {
            "panic" => "run.json",
            _ => "why.txt",
        };
        for name in ["scenario.toml", details] {
            assert!(saved.join(name).is_file(), "{}: {name}", failure.check);
        }
    }
    let hung = summary.failures.iter().find(|f| f.verdict == "hung");
    let hung = hung
        .and_then(|f| f.saved.as_ref())
        .expect("the run was saved");
    test_dir.assert_rejected(&format!("replay night/{hung}"), "has no report");
    let text =
        fs::read_to_string(test_dir.path("night/summary.txt")).expect("the file is readable");
    for word in [
        "5 distinct failures",
        "stack overflow",
        "did not finish within 8s",
    ] {
        assert!(text.contains(word), "{word}: {text}");
    }
    let junit = fs::read_to_string(test_dir.path("night/junit.xml")).expect("a JUnit report");
    assert!(junit.contains("tests=\"5\""), "{junit}");
}

#[test]
fn fail_fast_stops_at_the_first_failure() {
    let test_dir = TestDir::new();
    let campaign = "campaign small.toml --seeds 1.. --for 1h --jobs 1 --fail-fast --plant panic@5";
    test_dir.assert_exit(5, &format!("{campaign} --out fast"));
    assert_eq!(test_dir.summary("fast").runs, 5);
}

/// A stopped campaign finishes its in-flight runs, reports them and can be resumed.
#[cfg(unix)]
#[test]
fn an_interrupted_campaign_writes_its_report() {
    use rustix::process::{Pid, Signal, kill_process};
    let test_dir = TestDir::new();
    for (signal, resume) in [(Signal::TERM, ""), (Signal::INT, "--resume")] {
        let child = test_dir.start(&format!(
            "campaign small.toml --for 1h --out stopped {resume}"
        ));
        let journal = test_dir.path("stopped").join("campaign.jsonl");
        let before = lines(&journal);
        wait_until(|| lines(&journal) >= before + 4);
        kill_process(Pid::from_child(&child), signal).expect("the child process exists");
        let output = child.wait_with_output().expect("the process exits");
        assert_eq!(output.status.code(), Some(6), "{output:?}");
        let printed_text = String::from_utf8_lossy(&output.stdout).to_string();
        assert!(
            printed_text.contains("interrupted by a signal"),
            "{printed_text}"
        );
        let (summary, seeds) = (test_dir.summary("stopped"), test_dir.seeds("stopped"));
        assert_eq!(summary.runs as usize, seeds.len());
        // In-flight runs finish, so the seeds have no gaps.
        let last = seeds.len() as u64;
        assert_eq!(summary.scenarios[0].last, seed_text(last));
    }
}

/// `timeout` sends its signal to all processes, and may repeat it. That counts as a single stop
/// request, which neither fails the in-flight runs nor truncates the report. Earlier failures are
/// saved.
#[cfg(target_os = "linux")]
#[test]
fn a_signal_to_all_processes_stops_cleanly_and_saves_failures() {
    use rustix::process::{Pid, Signal, kill_process};
    let test_dir = TestDir::new();
    for (n, signal) in [Signal::TERM, Signal::INT, Signal::HUP]
        .into_iter()
        .enumerate()
    {
        let child = test_dir.start(&format!(
            "campaign small.toml --for 1h --out group-{n} --jobs 3 --plant panic@2"
        ));
        let journal = test_dir.path(&format!("group-{n}")).join("campaign.jsonl");
        // Wait for the injected failure to be journaled, because its run may take longer than the
        // concurrent runs.
        let has_failed = || {
            let text = std::fs::read_to_string(&journal).unwrap_or_default();
            text.contains("\"check\":\"panic\"")
        };
        wait_until(|| has_failed() && lines(&journal) >= 6 && children(&child).len() == 3);
        let mut all = children(&child);
        all.push(Pid::from_child(&child));
        for process in &all {
            kill_process(*process, signal).expect("the process is alive");
        }
        // Signal again during shutdown. The workers may have exited by now.
        let mut rounds = 0;
        wait_until(|| {
            for process in &all {
                let _ = kill_process(*process, signal);
            }
            rounds += 1;
            rounds == 20
        });
        let output = child.wait_with_output().expect("the process exits");
        assert_eq!(output.status.code(), Some(5), "{output:?}");
        let summary = test_dir.summary(&format!("group-{n}"));
        let [failure] = &summary.failures[..] else {
            panic!("expected only the injected failure: {:?}", summary.failures);
        };
        assert_eq!((failure.check.as_str(), failure.runs), ("panic", 1));
        let saved = failure.saved.as_ref().expect("the run was saved");
        assert!(
            test_dir
                .path(&format!("group-{n}"))
                .join(saved)
                .join("run.json")
                .is_file()
        );
    }
}

/// Killing the supervisor leaves no process behind, not even a hung worker.
#[cfg(target_os = "linux")]
#[test]
fn a_worker_does_not_outlive_its_supervisor() {
    let test_dir = TestDir::new();
    let mut child =
        test_dir.start("campaign small.toml --seeds 1..2 --jobs 1 --out w --plant spin@1");
    wait_until(|| !children(&child).is_empty());
    let worker = children(&child)[0].as_raw_nonzero();
    child.kill().expect("the child process exists");
    child.wait().expect("the process exits");
    let stat = format!("/proc/{worker}/stat");
    // The worker is gone, or is a zombie that its new parent has not reaped.
    wait_until(|| match fs::read_to_string(&stat) {
        Ok(stat) => stat
            .rsplit(')')
            .next()
            .is_some_and(|rest| rest.trim().starts_with('Z')),
        Err(_) => true,
    });
}

/// A kill while a run is being saved leaves its files incomplete. A resumed campaign saves the run
/// again.
#[test]
fn a_partly_saved_failure_is_saved_again_on_resume() {
    let test_dir = TestDir::new();
    test_dir.assert_exit(3, "campaign loss.toml --seeds 1..2 --no-shrink --out night");
    let saved = test_dir.summary("night").failures[0].saved.clone();
    let saved = test_dir
        .path("night")
        .join(saved.expect("the run was saved"));
    fs::remove_file(saved.join("scenario.toml")).expect("the file exists");
    fs::write(saved.join(".scenario.toml.part"), "name = ").expect("the file is writable");
    test_dir.assert_exit(3, "campaign --resume --no-shrink --out night");
    test_dir.assert_exit(0, &format!("replay {}", saved.display()));
    assert!(saved.join("scenario.toml").is_file());
}

/// If the binary is replaced during a campaign, a replacement worker still runs the original
/// binary.
#[cfg(target_os = "linux")]
#[test]
fn a_campaign_survives_the_replacement_of_its_binary() {
    use rustix::process::{Signal, kill_process};
    let test_dir = TestDir::new();
    let copy = test_dir.path("copy");
    // Copy in a child process. Otherwise a concurrent test could fork while the file is open for
    // writing, and executing it would fail with ETXTBSY.
    let copied = Command::new("cp").arg(PROGRAM).arg(&copy).status();
    assert!(copied.expect("cp starts").success());
    let mut command = Command::new(&copy);
    command
        .current_dir(test_dir.temp_dir.path())
        .args("campaign small.toml --seeds 1..400 --jobs 1 --out night".split(' '))
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let child = command.spawn().expect("the program starts");
    let journal = test_dir.path("night").join("campaign.jsonl");
    wait_until(|| lines(&journal) >= 3 && children(&child).len() == 1);
    fs::remove_file(&copy).expect("the file exists");
    for worker in children(&child) {
        kill_process(worker, Signal::KILL).expect("the process is alive");
    }
    let output = child.wait_with_output().expect("the process exits");
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    assert_eq!(test_dir.summary("night").runs, 400);
}

#[test]
fn the_summary_marks_an_incomplete_campaign() {
    let test_dir = TestDir::new();
    test_dir.assert_exit(
        3,
        "campaign loss.toml --seeds 1..40 --jobs 1 --fail-fast --no-shrink --out night",
    );
    let reason = "stopped at the first failure (--fail-fast)";
    assert_eq!(test_dir.summary("night").cut_short.as_deref(), Some(reason));
    let text =
        fs::read_to_string(test_dir.path("night/summary.txt")).expect("the file is readable");
    assert!(text.contains(&format!("Incomplete: {reason}")), "{text}");
}
