//! Turns a run that detected an injected bug into a *script*: a small scenario that detects the bug
//! with most seeds.
//!
//! A shrunk scenario may fail only with its own seed, so shrinking has two passes. The first pass
//! preserves the failure's fingerprint, as usual. The second preserves *robustness*: at least 17 of
//! the seeds 1 to 20 must fail the check. The second pass starts from the last robust scenario that
//! the first pass produced. If there was none, [`remove_seed_dependence`] derives one.

use super::remove_seed_dependence;
use super::scripts::{self, MUST_FAIL, SEEDS, with_bugs};
use zab::InjectedBugs;
use zabsim_bugs::Bug;
use zabsim_format::format::{Expect, Scenario};
use zabsim_runner::run::display_seed;
use zabsim_runner::run::fingerprint::Fingerprint;
use zabsim_runner::shrink::{self, Attempt, FailingRun, NotShrunk, Request, Runner, State, sizes};
use zabsim_types::{Error, error};

/// A run that exposes a bug.
#[derive(Clone, Debug)]
pub(crate) struct ExposingRun {
    /// The scenario, without the bug.
    pub(crate) scenario: Scenario,
    /// The scenario's name or path.
    pub(crate) named: String,
    /// The seed with which the scenario fails.
    pub(crate) seed: u64,
}

/// A generated bug script.
#[derive(Clone, Debug)]
pub(crate) struct Script {
    /// The TOML text, with leading comments.
    pub(crate) text: String,
    /// How many of the seeds 1 to 20 fail with the bug.
    pub(crate) failing_seeds: u64,
    /// A description of the script's size.
    pub(crate) size: String,
}

/// The approximate number of intermediate scenarios that are tested for robustness.
const SAMPLES: usize = 12;

/// How many of the 20 seeds must fail for a scenario to count as robust. This exceeds [`MUST_FAIL`]
/// to leave a margin for later changes to the simulator.
const ROBUST_MIN: u64 = 17;

/// Derives a script that fails `check` from a run that exposes `bug`. `budget` limits the runs of
/// the first shrinking pass and the attempts of the second.
pub(crate) fn script(
    bug: Bug,
    check: &str,
    exposing: &ExposingRun,
    budget: u64,
    runner: &dyn Runner,
) -> Result<Script, Error> {
    let scenario = with_bugs(&exposing.scenario, InjectedBugs::from_bugs(&[bug]));
    let requires_bug = RequiresBug(runner);
    let request = Request {
        scenario: &scenario,
        named: &exposing.named,
        seed: exposing.seed,
        budget,
        runner: &requires_bug,
    };
    let from = format!("{}, seed {}", exposing.named, display_seed(exposing.seed));
    let not_shrunk = |reason: NotShrunk| error!("{from}: {reason}");
    let mut steps = vec![Scenario {
        seed: Some(exposing.seed),
        ..scenario.clone()
    }];
    let shrunk = shrink::shrink(&request, &mut |better| {
        steps.push(better.scenario.clone());
        true
    });
    let shrunk = shrunk.map_err(not_shrunk)?;
    if shrunk.violation.check != check {
        return Err(error!(
            "{from}: the run fails a different check, {}",
            shrunk.violation.check
        ));
    }
    let robust = RobustRunner {
        runner: &requires_bug,
        check,
    };
    let found =
        last_robust(&steps, &robust).map(|(at, scenario)| (at + 1 == steps.len(), scenario));
    let (is_minimal, mut best) = found
        .or_else(|| {
            Some((
                false,
                first_robust_draft(&steps, &shrunk.fingerprint, &robust)?,
            ))
        })
        .ok_or_else(|| error!("{from}: no shrunk scenario fails with most seeds"))?;
    // Run the second pass, unless the first pass ended with a minimal scenario that is also robust.
    if !is_minimal || shrunk.state != State::Minimal {
        let seed = best.seed.unwrap_or(shrunk.seed);
        let request = Request {
            scenario: &best,
            seed,
            runner: &robust,
            ..request
        };
        let again = shrink::shrink(&request, &mut |_| true);
        best = again.map_err(not_shrunk)?.scenario;
    }
    let fails = robust.count_failing_seeds(&best);
    let script = for_storage(bug, &best);
    let failing_without_bug = failing_without_bug(&script, runner);
    if fails < MUST_FAIL || !failing_without_bug.is_empty() {
        return Err(error!(
            "{from}: {fails} seeds fail with the bug, and these fail without it: \
             {failing_without_bug:?}"
        ));
    }
    let size = sizes(&script);
    let comments = format!(
        "# Exposes {bug} ({}). With the bug injected, {fails} of the seeds 1 to 20 fail {check}. \
         Without it, all pass.\n\
         # Shrunk from {from} ({}) to {size}.\n",
        bug.entry().alias,
        shrunk.origin.size,
    );
    Ok(Script {
        text: comments + &script.to_toml(),
        failing_seeds: fails,
        size,
    })
}

/// Prepares a scenario for storage: no injected bug, no seed and default expectations.
fn for_storage(bug: Bug, best: &Scenario) -> Scenario {
    let mut script = with_bugs(best, InjectedBugs::NONE);
    script.plan.name = scripts::name(bug);
    script.plan.about = format!("{}: {}.", bug.entry().alias, bug.entry().title);
    script.seed = None;
    script.expect = Expect {
        outcomes: vec![Vec::new(); script.plan.ops.len()],
        ..Expect::default()
    };
    script
}

/// Returns the last robust scenario among a sample of `steps`, with its index. `steps` holds the
/// successive results of shrinking.
fn last_robust(steps: &[Scenario], robust: &RobustRunner<'_>) -> Option<(usize, Scenario)> {
    let stride = steps.len().div_ceil(SAMPLES).max(1);
    let indices = (1..steps.len()).rev().step_by(stride).chain([0]);
    let found = indices
        .map(|at| (at, &steps[at]))
        .find(|(_, scenario)| robust.is_robust(scenario));
    found.map(|(at, scenario)| (at, scenario.clone()))
}

/// Returns the first robust draft of the last scenario in `steps`. A *draft* is a copy whose random
/// choices [`remove_seed_dependence`] has fixed. If no draft is robust, tries the drafts of the
/// scenario in the middle of `steps`.
fn first_robust_draft(
    steps: &[Scenario],
    target: &Fingerprint,
    robust: &RobustRunner<'_>,
) -> Option<Scenario> {
    let indices = [steps.len() - 1, steps.len() / 2];
    indices.into_iter().find_map(|at| {
        let seed = *SEEDS.start();
        let drafts = remove_seed_dependence::drafts(&steps[at]);
        let found = shrink::first_failing(&drafts, seed, target, robust)?;
        Some(Scenario {
            seed: Some(seed),
            ..found.clone()
        })
    })
}

/// Returns the seeds with which the script fails even without the bug.
fn failing_without_bug(script: &Scenario, runner: &dyn Runner) -> Vec<u64> {
    let passes = |seed: &u64| runner.attempt(0, script, *seed, None) == Attempt::Otherwise(None);
    SEEDS.filter(|seed| !passes(seed)).collect()
}

/// A runner that counts a failure only if the failure disappears without the injected bug. This is
/// needed because shrinking can turn a buggy application's requests into explicit operations, which
/// then fail even without the bug.
struct RequiresBug<'a>(&'a dyn Runner);

impl Runner for RequiresBug<'_> {
    fn count(&self) -> usize {
        self.0.count()
    }

    fn attempt(
        &self,
        worker: usize,
        candidate: &Scenario,
        seed: u64,
        target: Option<&Fingerprint>,
    ) -> Attempt {
        let attempt = self.0.attempt(worker, candidate, seed, target);
        let without_bug = || {
            self.0.attempt(
                worker,
                &with_bugs(candidate, InjectedBugs::NONE),
                seed,
                target,
            )
        };
        let has_explicit_ops = !candidate.plan.ops.is_empty();
        match &attempt {
            Attempt::Shows(_) if has_explicit_ops && matches!(without_bug(), Attempt::Shows(_)) => {
                Attempt::Otherwise(None)
            }
            _ => attempt,
        }
    }

    fn is_over(&self) -> bool {
        self.0.is_over()
    }
}

/// A runner that counts a failure only if most seeds fail the same check.
struct RobustRunner<'a> {
    runner: &'a dyn Runner,
    /// The name of the check that must fail.
    check: &'a str,
}

impl RobustRunner<'_> {
    /// Whether the run with `seed` fails the check, using the worker with this index.
    fn fails(&self, worker: usize, scenario: &Scenario, seed: u64) -> bool {
        let attempt = self.runner.attempt(worker, scenario, seed, None);
        matches!(attempt, Attempt::Shows(failure) if failure.violation.check == self.check)
    }

    fn count_failing_seeds(&self, scenario: &Scenario) -> u64 {
        SEEDS.filter(|seed| self.fails(0, scenario, *seed)).count() as u64
    }

    fn is_robust(&self, scenario: &Scenario) -> bool {
        self.is_robust_on(0, scenario)
    }

    /// Whether at least `ROBUST_MIN` seeds fail the check, using the worker with this index.
    fn is_robust_on(&self, worker: usize, scenario: &Scenario) -> bool {
        let allowed_passes = SEEDS.count() as u64 - ROBUST_MIN;
        let mut passing = SEEDS.filter(|seed| !self.fails(worker, scenario, *seed));
        passing.nth(allowed_passes as usize).is_none()
    }
}

impl Runner for RobustRunner<'_> {
    fn count(&self) -> usize {
        self.runner.count()
    }

    fn attempt(
        &self,
        worker: usize,
        candidate: &Scenario,
        seed: u64,
        target: Option<&Fingerprint>,
    ) -> Attempt {
        let attempt = self.runner.attempt(worker, candidate, seed, None);
        let Attempt::Shows(failure) = attempt else {
            return attempt;
        };
        if failure.violation.check != self.check || !self.is_robust_on(worker, candidate) {
            return Attempt::Otherwise(None);
        }
        // Any failure of the check is acceptable, so report it with the fingerprint that the
        // shrinker is looking for.
        let fingerprint = target
            .cloned()
            .unwrap_or_else(|| failure.fingerprint.clone());
        Attempt::Shows(Box::new(FailingRun {
            is_suspected: false,
            preemptions: Vec::new(),
            aims: Vec::new(),
            fingerprint,
            ..*failure
        }))
    }

    fn is_over(&self) -> bool {
        self.runner.is_over()
    }
}
