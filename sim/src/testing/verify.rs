//! Verifies the fix of a test's saved failure, as `zabsim verify` does for a scenario.

use super::reporter::{Reporter, TEST_FILE};
use super::search::Job;
use super::seeds::VERIFY_VARIABLE;
use std::error::Error;
use std::fs::{self, File};
use std::panic::resume_unwind;
use std::path::Path;
use zabsim_model::znode;
use zabsim_simulator::internal::spec::{Aim, Plan};
use zabsim_simulator::internal::verification::{
    DEFAULT_RUNS, ObservedRun, Original, Variation, Verifier, situation_of_failure,
};
use zabsim_simulator::internal::{ProgramSpec, RecordedInputs, RunOutcome, short_seed};
use zabsim_types::HistoryEvent;
use zabsim_types::internal::run::{RunReport, Verdict};
use zabsim_types::visible::shown;

/// A failed run that the test has saved.
pub(super) struct SavedFailure {
    seed: u64,
    /// The index of the failed call in its test.
    call: u32,
    report: RunReport,
    history: Vec<HistoryEvent>,
    aims: Vec<Aim>,
    /// The value of `ZABSIM_BRANCH` for a derived run.
    pub(super) branch: Option<String>,
}

impl SavedFailure {
    /// Loads the failure of `seed`.
    ///
    /// # Panics
    /// If the failure is missing or unreadable.
    #[track_caller]
    pub(super) fn load(reporter: &Reporter, seed: u64) -> SavedFailure {
        let Some(directory) = reporter.run_directory(seed) else {
            panic!("{VERIFY_VARIABLE}: only tests in Cargo's target directory save their failures");
        };
        match SavedFailure::read(&directory, seed) {
            Ok(saved) => saved,
            Err(error) => panic!(
                "{VERIFY_VARIABLE}: cannot read the failure in {}: {error}\n\
                 hint: run this test without the fix and with ZABSIM_SEED={}, which saves it",
                directory.display(),
                short_seed(seed)
            ),
        }
    }

    fn read(directory: &Path, seed: u64) -> Result<Self, Box<dyn Error>> {
        let report = serde_json::from_slice(&fs::read(directory.join("run.json"))?)?;
        let history = znode::read(File::open(directory.join("history.jsonl"))?, &mut |_| {});
        let history = history.map_err(|it| it.to_string())?.events;
        let test: serde_json::Value =
            serde_json::from_slice(&fs::read(directory.join(TEST_FILE))?)?;
        if test["schema"] != 1 {
            return Err(format!("{TEST_FILE} has an unknown schema").into());
        }
        Ok(SavedFailure {
            seed,
            call: serde_json::from_value(test["call"].clone())?,
            report,
            history,
            aims: serde_json::from_value(test["aims"].clone())?,
            branch: test["branch"].as_str().map(String::from),
        })
    }

    fn verifier(&self, mut plan: Plan, programs: &[ProgramSpec]) -> Verifier {
        self.aims.iter().for_each(|aim| aim.add_to(&mut plan));
        let run = ObservedRun {
            plan: &plan,
            aims: Vec::new(),
            programs,
            report: &self.report,
            history: &self.history,
        };
        if let Some(label) = run.missing_fault() {
            panic!(
                "{VERIFY_VARIABLE}: the test no longer has the fault {label:?}\nhint: restore its faults"
            );
        }
        let situation = situation_of_failure(&run);
        let original = Original {
            run: Variation {
                plan,
                seed: self.seed,
                aimed: None,
            },
            programs: programs.into(),
            keeps_scripted_faults: true,
            may_stretch: true,
        };
        Verifier {
            original,
            cause: self.report.cause(),
            situation,
        }
    }

    /// Runs variations of the failure, whose seed has this `plan`, and prints the verdict.
    ///
    /// # Panics
    /// Unless the failure is fixed.
    #[track_caller]
    pub(super) fn verify<'a>(
        &self,
        reporter: &Reporter,
        plan: Plan,
        programs: &[ProgramSpec],
        mut prepare_job: impl FnMut(Variation) -> Job<'a>,
    ) {
        if reporter.call != self.call {
            return reporter.warn("skipped a simulation, because another one of this test failed");
        }
        let verifier = self.verifier(plan, programs);
        let threads = std::thread::available_parallelism().map_or(1, |cores| cores.get());
        let result = verifier.verify(DEFAULT_RUNS.get(), &mut |_, batch| {
            let outcomes = batch
                .chunks(threads)
                .flat_map(|chunk| run_concurrently(chunk.iter().cloned().map(&mut prepare_job)));
            let evaluate = |(variation, outcome): (&Variation, RunOutcome)| {
                let outcome = std::rc::Rc::new(outcome);
                let aims = outcome.inputs.iter().flat_map(RecordedInputs::aims);
                let run = ObservedRun {
                    plan: &variation.plan,
                    aims: aims.map(|(_, aim)| aim).collect(),
                    programs,
                    report: &outcome.report,
                    history: &outcome.history,
                };
                verifier.evaluate(&run, || outcome.clone())
            };
            batch.iter().zip(outcomes).map(evaluate).collect()
        });
        let summary = result.summary();
        let summary = shown(&summary);
        if let Some(failed) = result.failures.first() {
            let note = if failed.is_stretched {
                "Note       this variation may have longer faults\n"
            } else {
                ""
            };
            panic!(
                "{summary}{note}{}",
                reporter.failed_variation(&failed.details, self.seed)
            );
        }
        assert!(
            result.verdict() == Verdict::Pass,
            "{summary}hint: if the fix removed that situation, test the new code with ZABSIM_FOR=10m"
        );
        reporter.warn(&format!(
            "seed {}\n{}",
            short_seed(self.seed),
            summary.trim_end()
        ));
    }
}

fn run_concurrently<'a>(jobs: impl Iterator<Item = Job<'a>>) -> Vec<RunOutcome> {
    std::thread::scope(|scope| {
        let threads = Vec::from_iter(jobs.map(|job| scope.spawn(job)));
        let results = threads.into_iter().map(|thread| thread.join());
        results
            .map(|it| it.unwrap_or_else(|panic| resume_unwind(panic)))
            .collect()
    })
}

#[cfg(test)]
mod tests {
    use super::super::seeds::Seeds;
    use super::super::{Sim, ensemble};
    use std::panic::AssertUnwindSafe;
    use std::time::Duration;
    use zabsim_simulator::panics;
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
                let seeds = || verified.map_or(Seeds::List(vec![1]), Seeds::Verify);
                // This call never fails, so it has nothing to verify.
                ensemble(1).run_seeds(seeds(), |_| async {});
                ensemble(3).run_seeds(seeds(), |sim| lose_the_session(sim, version));
            });
            assert!(message.contains(expected), "{expected}: {message}");
        }
    }

    #[test]
    fn a_failure_that_a_release_saved_is_read() {
        let directory = std::path::Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("../tests/data/released-4fdc47ab/cargo-test");
        let saved = super::SavedFailure::read(&directory, 1).expect("the sample is valid");
        let text = std::fs::read_to_string(directory.join(super::TEST_FILE)).expect("a sample");
        let stored: serde_json::Value = text.parse().expect("valid JSON");
        assert_eq!(serde_json::json!(saved.aims), stored["aims"]);
        assert_eq!((saved.call, saved.aims.len(), saved.branch), (0, 1, None));
    }

    #[test]
    fn removing_the_faults_is_no_fix() {
        let run = |seeds, profile: &'static str| {
            execute(move || {
                let during = Duration::from_secs(30);
                ensemble(3)
                    .faults(profile, during)
                    .run_seeds(seeds, |sim| async move {
                        sim.sleep(during).await;
                        assert_eq!(profile, "calm");
                    });
            })
        };
        run(Seeds::List(vec![1]), "standard");
        let message = run(Seeds::Verify(1), "calm");
        assert!(message.contains("no longer has the fault"), "{message}");
    }

    #[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
    #[test]
    fn variations_of_programs_have_the_aimed_faults() {
        let run = |seeds, on_restart: &str| {
            let script =
                format!("test -e pid && {on_restart}; while :; do echo >pid; sleep 5; done");
            let programs = crate::programs().faults("standard", Duration::from_secs(20));
            execute(move || {
                programs
                    .start("app", 1, ["sh", "-c", &script])
                    .run_seeds(seeds)
            })
        };
        let message = run(Seeds::List((1..=100).collect()), "exit 1");
        let (_, command) = message.split_once("ZABSIM_VERIFY=").expect("a command");
        let seed = command
            .split(' ')
            .next()
            .and_then(|it| it.parse().ok())
            .expect("a seed");
        let message = run(Seeds::Verify(seed), "exit 1");
        assert!(message.contains("NOT FIXED"), "{message}");
        assert_eq!(run(Seeds::Verify(seed), "rm pid"), "the test passed");
    }
}
