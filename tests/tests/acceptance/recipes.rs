//! Tests that the recipe scenarios detect the broken locks from published articles, and bugs that
//! affect two recipes. A *recipe* is a client-side algorithm, such as a lock or a cache.
//! `scenarios/src/bug_catalog/home_scenarios.rs` tests each bug in its own scenario.

use zab::{Bug, InjectedBugs};
use zabsim_format::library::find;
use zabsim_runner::run::run_scenario;
use zabsim_tests::spread;
use zabsim_types::run::Verdict;

const THREADS: usize = 2;

/// The number of seeds, starting at 1, within which a bug must be detected.
const SEEDS: u64 = 20;

/// `NodeCache` is a `TreeCache` of one node, so the tree cache's bugs affect it too.
#[test]
fn tree_cache_bugs_are_detected_through_the_node_cache() {
    let cases = [
        (Bug::NotReadAgain, "settings-global-sessions"),
        (Bug::ViewBeginsAnywhere, "settings"),
    ];
    for (bug, name) in cases {
        let mut scenario = find(name).expect("the scenario is in the library");
        scenario.plan.bugs = InjectedBugs::from_bugs(&[bug]);
        let caught = (1..=SEEDS).any(|seed| {
            let report = run_scenario(&scenario, name, seed, false).report;
            report
                .violation
                .is_some_and(|found| found.check == "convergence")
        });
        assert!(caught, "{name} does not show {bug} in {SEEDS} seeds");
    }
}

/// In nearly every run, two clients with live sessions hold the lock concurrently, or a persistent
/// lock is never released.
#[test]
fn broken_locks_from_articles_are_detected() {
    let articles = [
        ("shared-node", Verdict::Fail, "k-exclusion"),
        ("deleted-by-path", Verdict::Fail, "k-exclusion"),
        ("version-one", Verdict::Fail, "k-exclusion"),
        ("persistent-node", Verdict::Fail, "k-exclusion"),
        ("holder-dies", Verdict::Stuck, "liveness"),
    ];
    let problems = spread(&articles, THREADS, |(name, verdict, check)| {
        let name = format!("article-lock-{name}");
        let scenario = find(&name).expect("the scenario is in the library");
        let detections = (1..=10).filter(|seed| {
            let report = run_scenario(&scenario, &name, *seed, false).report;
            report.verdict == *verdict
                && report
                    .violation
                    .is_some_and(|violation| violation.check == *check)
        });
        let detections = detections.count();
        (detections < 7).then(|| format!("{name}: only {detections} of 10 seeds show it"))
    });
    let problems: Vec<String> = problems.into_iter().flatten().collect();
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}
