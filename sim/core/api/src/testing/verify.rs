//! Verifies the fix of a test's saved failure, as `zabsim verify` does for a scenario.

use super::branch;
use super::reporter::{Address, Reporter};
use super::store::{TEST_FILE, read_record};
use std::error::Error;
use std::fs;
use std::path::Path;
use zabsim_driver::cargo::{self, Case, Code, Effort, SCRIPT_FILE};
use zabsim_driver::{Subject, VERIFY_VARIABLE};
use zabsim_engine::spec::Aim;
use zabsim_engine::spec::seed::short_seed;
use zabsim_engine::verification::{DEFAULT_RUNS, ObservedRun, Rate, situation_of_failure};
use zabsim_guarantees::history_file;
use zabsim_types::run::{RunReport, Verdict};
use zabsim_types::visible::shown;
use zabsim_types::{HistoryEvent, error};

/// A failed run that the test has saved.
struct SavedFailure {
    /// The index of the failed call in its test.
    call: u32,
    report: RunReport,
    history: Vec<HistoryEvent>,
    aims: Vec<Aim>,
    /// Whether the aims replaced the generated faults.
    has_replaced_faults: bool,
    /// The value of `ZABSIM_BRANCH` for a derived run.
    branch: Option<String>,
}

impl SavedFailure {
    fn read(directory: &Path) -> Result<Self, Box<dyn Error>> {
        let report = serde_json::from_slice(&fs::read(directory.join("run.json"))?)?;
        let history =
            history_file::read_events(&fs::read_to_string(directory.join("history.jsonl"))?)?;
        let test: serde_json::Value =
            serde_json::from_slice(&fs::read(directory.join(TEST_FILE))?)?;
        if test["schema"] != 1 {
            return Err(format!("{TEST_FILE} has an unknown schema").into());
        }
        Ok(SavedFailure {
            call: serde_json::from_value(test["call"].clone())?,
            report,
            history,
            aims: serde_json::from_value(test["aims"].clone())?,
            has_replaced_faults: test["replaced_faults"] == true,
            branch: test["branch"].as_str().map(String::from),
        })
    }
}

/// The most seeds before a failure that count for its rate. A rarer bug needs more runs than a
/// verification has.
const PASSES_MAX: usize = 250;

/// Runs variations of the failure that `test` saved for `seed`. Fails unless it is fixed.
/// `declared` has the test's own seeds.
pub(super) fn verify(
    reporter: &Reporter,
    (seed, declared): (u64, &mut dyn Iterator<Item = u64>),
    test: &Case,
    code: Code<'_>,
    threads: usize,
) -> Result<(), zabsim_types::Error> {
    let (address, call) = (reporter.address(seed, None), &reporter.test);
    let Some(directory) = &address.directory else {
        return Err(error!(
            "{VERIFY_VARIABLE}: only tests in Cargo's target directory save their failures"
        ));
    };
    let saved = SavedFailure::read(directory).map_err(|error| {
        error!(
            "{VERIFY_VARIABLE}: cannot read the failure in {}: {error}",
            directory.display()
        )
        .hint(format!(
            "run this test without the fix and with ZABSIM_SEED={}, which saves it",
            short_seed(seed)
        ))
    })?;
    // After a fix, proptest makes other calls, so each input at the same location is verified.
    let is_selected = match read_record(&directory.join(SCRIPT_FILE)) {
        Ok(record) if !record.test.failed_calls.is_empty() => record.test.location == call.location,
        _ => saved.call == call.call,
    };
    if !is_selected {
        reporter.warn("skipped a simulation, because another one of this test failed");
        return Ok(());
    }
    let case = match &saved.branch {
        Some(text) => &branch::follow(test, call, text, directory)
            .map_err(|error| error!("invalid saved branch: {error}"))?,
        None => test,
    };
    let case = case
        .generate(seed)
        .without_replaced(saved.has_replaced_faults)
        .with_aims(&Vec::from_iter(&saved.aims));
    let run = ObservedRun {
        plan: &case.variation().plan,
        aims: Vec::new(),
        programs: case.programs(),
        report: &saved.report,
        history: &saved.history,
    };
    if let Some(label) = run.missing_fault() {
        return Err(
            error!("{VERIFY_VARIABLE}: the test no longer has the fault {label:?}")
                .hint("restore its faults"),
        );
    }
    // A test reports the first of its seeds that fails.
    let passes = declared.take(PASSES_MAX).position(|other| other == seed);
    let passes = passes.filter(|_| saved.branch.is_none());
    let effort = Effort {
        rate: passes.map(|passes| Rate {
            failed: 1,
            runs: passes as u64 + 1,
        }),
        runs: DEFAULT_RUNS.get(),
        threads,
        may_stretch: true,
    };
    let result = cargo::verify(
        &case,
        (saved.report.cause(), saved.report.bug().map(String::from)),
        situation_of_failure(&run),
        code,
        effort,
    );
    let mut summary = shown(&result.summary()).to_string();
    if let Some(failed) = result.failures.first() {
        if failed.is_stretched {
            summary += "Note       this variation may have longer faults\n";
        }
        let address = Address {
            command: reporter.verify_command(seed),
            directory: Some(directory.join("variation")),
            ..address
        };
        let (case, outcome) = &failed.details;
        return Err(error!(
            "{summary}a variation with {}",
            reporter.failure(case, outcome, address, None).message()
        ));
    }
    if result.verdict() != Verdict::Pass {
        return Err(error!("{}", summary.trim_end())
            .hint("if the fix removed that situation, test the new code with ZABSIM_FOR=10m"));
    }
    reporter.warn(&format!(
        "seed {}\n{}",
        short_seed(seed),
        summary.trim_end()
    ));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::{Sim, ensemble};
    use std::panic::AssertUnwindSafe;
    use std::time::Duration;
    use zabsim_driver::Variables;
    use zabsim_engine::environment::panics;
    use zabsim_types::CreateMode;

    #[derive(Clone, Copy, PartialEq)]
    enum Version {
        Flawed,
        Fixed,
        NeverExpires,
    }

    /// The holder of a lock is partitioned, while another client waits for the lock.
    async fn lose_the_session(sim: Sim, version: Version) {
        let (one, two) = (sim.connect().await, sim.connect().await);
        let created = one.create("/lock", "", CreateMode::Ephemeral).await;
        created.expect("the lock is free");
        let mut claim = Some(one.claim("lock"));
        if version == Version::NeverExpires {
            return;
        }
        sim.cut_client(&one, Duration::from_secs(10)).await;
        one.until(|state| !state.is_connected()).await;
        claim.take_if(|_| version == Version::Fixed);
        while two
            .create("/lock", "", CreateMode::Ephemeral)
            .await
            .is_err()
        {
            sim.sleep(Duration::from_secs(1)).await;
        }
        let _claim = two.claim("lock");
        sim.sleep(Duration::from_secs(1)).await;
    }

    fn verifying(verify: Option<u64>) -> Variables {
        Variables {
            verify,
            ..Variables::default()
        }
    }

    /// Runs `test` as a new execution of the current test. Returns its panic message, if any.
    #[expect(
        clippy::disallowed_methods,
        reason = "the thread's name identifies the test"
    )]
    fn execute(test: impl FnOnce() + Send + 'static) -> String {
        let name = std::thread::current().name().map(String::from);
        let thread = std::thread::Builder::new().name(name.expect("a test has a name"));
        let thread = thread.spawn(|| panics::caught(AssertUnwindSafe(test)).err());
        let result = thread.expect("the thread starts").join();
        result
            .expect("the panic was caught")
            .unwrap_or("the test passed".into())
    }

    #[test]
    fn a_fix_must_pass_in_the_situation_of_the_failure() {
        for (verified, version, expected) in [
            (None, Version::Flawed, "ZABSIM_VERIFY=1 cargo test"),
            (Some(1), Version::Flawed, "NOT FIXED"),
            (Some(1), Version::NeverExpires, "Never met  the fault test-"),
            (Some(2), Version::Fixed, "cannot read the failure"),
            (Some(1), Version::Fixed, "the test passed"),
        ] {
            let message = execute(move || {
                let seeds = || verifying(verified);
                // This call never fails, so it has nothing to verify.
                ensemble(1).check_with(seeds(), [1], |_| async {});
                ensemble(3).check_with(seeds(), [1], |sim| lose_the_session(sim, version));
            });
            assert!(message.contains(expected), "{expected}: {message}");
        }
    }

    #[test]
    fn a_fix_must_also_pass_with_other_faults() {
        let run = |seeds, passes: u64| {
            execute(move || {
                let runs = std::sync::Arc::new(std::sync::atomic::AtomicU64::new(0));
                let during = Duration::from_secs(1);
                let test = ensemble(1).faults("standard", during);
                test.check_with(seeds, [1], |sim| {
                    let run = runs.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
                    async move {
                        sim.sleep(during).await;
                        assert!(run < passes);
                    }
                });
            })
        };
        run(verifying(None), 0);
        // The variations come first, and all pass.
        let message = run(verifying(Some(1)), super::DEFAULT_RUNS.get() * 3 / 2);
        assert!(message.contains("recurs with a new seed"), "{message}");
    }

    #[test]
    fn a_bug_of_a_late_seed_needs_more_runs() {
        let run = |seeds, fails: fn(u64) -> bool| {
            execute(move || {
                let runs = std::sync::atomic::AtomicU64::new(0);
                let test = ensemble(1).faults("standard", Duration::from_secs(1));
                test.sequential().check_with(seeds, 1..=30, |sim| {
                    let run = runs.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
                    async move {
                        sim.sleep(Duration::from_secs(1)).await;
                        assert!(!fails(run));
                    }
                });
            })
        };
        assert!(run(verifying(None), |run| run >= 29).contains("ZABSIM_VERIFY=30"));
        // The default effort ends before that run.
        let message = run(verifying(Some(30)), |run| {
            run >= 4 * super::DEFAULT_RUNS.get()
        });
        assert!(message.contains("recurs with a new seed"), "{message}");
    }

    #[test]
    fn a_failure_that_a_release_saved_is_read() {
        for (sample, aims) in [
            ("4fdc47ab/cargo-test", 1),
            ("e232a93b/cargo-test", 0),
            ("e232a93b/cargo-aimed", 8),
            ("e232a93b/cargo-derived", 0),
            ("7133495e/cargo-test", 3),
            ("7133495e/cargo-aimed", 2),
        ] {
            let directory = std::path::Path::new(env!("CARGO_MANIFEST_DIR"))
                .join(format!("../../../tests/data/released-{sample}"));
            let saved = super::SavedFailure::read(&directory).expect("the sample is valid");
            let text = std::fs::read_to_string(directory.join(super::TEST_FILE)).expect("a sample");
            let stored: serde_json::Value = text.parse().expect("valid JSON");
            assert_eq!(serde_json::json!(saved.aims), stored["aims"]);
            assert_eq!(serde_json::json!(saved.branch), stored["branch"]);
            assert_eq!(saved.has_replaced_faults, sample == "7133495e/cargo-test");
            assert_eq!((saved.call, saved.aims.len()), (0, aims), "{sample}");
        }
    }

    #[test]
    fn removing_the_faults_is_no_fix() {
        let run = |seeds, profile: &'static str| {
            execute(move || {
                let during = Duration::from_secs(30);
                ensemble(3)
                    .faults(profile, during)
                    .check_with(seeds, [1], |sim| async move {
                        sim.sleep(during).await;
                        assert_eq!(profile, "calm");
                    });
            })
        };
        run(verifying(None), "standard");
        let message = run(verifying(Some(1)), "calm");
        assert!(message.contains("no longer has the fault"), "{message}");
    }
}
