//! The recipes' own scenarios judge: the locks of articles do not keep what they promise, and mistakes that two recipes share are caught
//! in both. (Every mistake is caught in its own scenario: `scenarios/src/bug_catalog/homes.rs`.)

use zab::{Bug, InjectedBugs};
use zabsim_scenarios::library::find;
use zabsim_scenarios::runner::run_scenario;
use zabsim_tests::spread;
use zabsim_types::run::Verdict;

const THREADS: usize = 2;

/// Within so many seeds, from the first on.
const SEEDS: u64 = 20;

/// A configuration is a view of one node, and has the view's mistakes.
#[test]
fn a_configuration_that_is_not_followed_well_is_found() {
    let slips = [
        (Bug::NotReadAgain, "settings-global-sessions"),
        (Bug::ViewBeginsAnywhere, "settings"),
    ];
    for (bug, name) in slips {
        let mut scenario = find(name).expect("in the library");
        scenario.plan.bugs = InjectedBugs::of(&[bug]);
        let caught = (1..=SEEDS).any(|seed| {
            let report = run_scenario(&scenario, name, seed, false).report;
            report
                .violation
                .is_some_and(|found| found.check == "convergence")
        });
        assert!(caught, "{name} does not show {bug} in {SEEDS} seeds");
    }
}

/// Each is held by two clients at once, whose sessions live; and one that is not ephemeral is never free again. In nearly every run.
#[test]
fn the_locks_of_articles_do_not_work() {
    let articles = [
        ("shared-node", Verdict::Fail, "k-exclusion"),
        ("deleted-by-path", Verdict::Fail, "k-exclusion"),
        ("version-one", Verdict::Fail, "k-exclusion"),
        ("persistent-node", Verdict::Fail, "k-exclusion"),
        ("holder-dies", Verdict::Stuck, "liveness"),
    ];
    let wrong = spread(&articles, THREADS, |(name, verdict, check)| {
        let name = format!("article-lock-{name}");
        let scenario = find(&name).expect("in the library");
        let shown = (1..=10).filter(|seed| {
            let report = run_scenario(&scenario, &name, *seed, false).report;
            report.verdict == *verdict && report.violation.is_some_and(|why| why.check == *check)
        });
        let shown = shown.count();
        (shown < 7).then(|| format!("{name}: only {shown} of 10 seeds show it"))
    });
    let wrong: Vec<String> = wrong.into_iter().flatten().collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
