//! Tests the analysis on built-in runs in which the decisive moment is known.

use super::branches::branched;
use super::*;
use crate::run::run_scenario;
use crate::shrink::Threads;
use zabsim_types::run::Topic;

/// A scenario with an injected bug that loses the last log record at a restart. The scenario fails
/// only if a server crashes.
const RESTART: &str = include_str!("../../../../tests/data/restart.toml");

/// A seed whose random faults include a crash. Few seeds have one.
const SEED: u64 = 7;

/// Parses [`RESTART`], followed by the additional TOML in `tables`.
fn restart(tables: &str) -> Scenario {
    let text = format!("{RESTART}\n{tables}");
    Scenario::parse("test", &text).unwrap_or_else(|error| panic!("{error}"))
}

/// Analyzes `run` as a run of `scenario` with [`SEED`], using `jobs` threads.
fn analyze_run(scenario: &Scenario, run: &Finished, jobs: usize) -> Result<Analysis, NotAnalyzed> {
    let request = Request {
        scenario,
        seed: SEED,
        run,
        budget: 100,
        runner: &Threads(jobs, Default::default()),
    };
    analyze(&request, &mut |_| {})
}

#[test]
fn the_rise_contains_the_crash_that_the_bug_needs() {
    for tables in ["", "[warm_up]\nduration = '2s'"] {
        let scenario = restart(tables);
        let run = run_scenario(&scenario, "test", SEED, false);
        let analysis = analyze_run(&scenario, &run, 2).expect("the run fails");
        assert_eq!(analysis.curve.trend, Trend::Rises);
        let [rise] = analysis.curve.rises[..] else {
            panic!("expected one rise: {:?}", analysis.curve);
        };
        let mut timeline = run.report.timeline.iter();
        let crash = timeline.find(|it| it.topic == Topic::Death);
        assert!(analysis.is_within(&rise, crash.expect("a server crashes").at));
        assert_eq!(rise.to.at_ms - rise.from.at_ms, 1);

        let text = analysis.example.scenario.to_toml();
        let example = Scenario::parse("branch", &text).expect("the example is valid");
        let seed = example.seed.expect("the example has a seed");
        let branch = run_scenario(&example, "branch", seed, false).report;
        assert_eq!(branch.fingerprint(), run.report.fingerprint());
        assert_ne!(branch.trace_hash, run.report.trace_hash);
    }
}

#[test]
fn the_result_does_not_depend_on_the_number_of_jobs() {
    let scenario = restart("");
    let run = run_scenario(&scenario, "test", SEED, false);
    let result = |jobs: usize| {
        let analysis = analyze_run(&scenario, &run, jobs).expect("the run fails");
        (analysis.curve, analysis.example.scenario.seed)
    };
    assert_eq!(result(1), result(3));
}

#[test]
fn a_scripted_failure_is_likely_from_the_start() {
    // `generate` replaces the random faults by an explicit list that includes the crash. A run that
    // is saved from a corpus has such a list too.
    let scenario = restart("").generate(SEED);
    let run = run_scenario(&scenario, "test", SEED, false);
    let analysis = analyze_run(&scenario, &run, 2).expect("the run fails");
    assert_eq!(analysis.curve.trend, Trend::LikelyFromStart);
    assert!(!analysis.has_random_faults && analysis.example.fails);
}

#[test]
fn a_run_that_passes_or_does_not_reproduce_is_refused() {
    let (failing, mut passing) = (restart(""), restart(""));
    passing.random = None;
    let refusal = |saved: &Scenario| {
        let run = run_scenario(saved, "test", SEED, false);
        analyze_run(&passing, &run, 1).err()
    };
    assert_eq!(refusal(&passing), Some(NotAnalyzed::Passes));
    assert!(matches!(
        refusal(&failing),
        Some(NotAnalyzed::NotReproduced(_))
    ));
}

#[test]
fn a_branch_keeps_the_earlier_branch_points_and_the_warm_up() {
    let scenario = restart(
        "[warm_up]\n\
         [[branch]]\nat = '10us'\nparent_seed = 300\n\
         [[branch]]\nat = '20us'\nparent_seed = 400",
    );
    let points = |at_us: u64| -> Vec<(u64, u64)> {
        let branching = branched(&scenario, SEED, at_us).plan.branching;
        assert_eq!(branching.warm_up.and_then(|it| it.seed), Some(1));
        let points = branching.points.iter();
        points.map(|it| (it.at_us, it.parent_seed)).collect()
    };
    assert_eq!(points(5), [(5, 300)]);
    assert_eq!(points(10), [(10, 300)]);
    assert_eq!(points(11), [(10, 300), (11, 400)]);
    assert_eq!(points(21), [(10, 300), (20, 400), (21, SEED)]);
}

#[test]
fn a_random_fault_is_scheduled_with_the_first_fault_of_its_chain() {
    let scenario = restart(
        "[[fault]]\nlabel = 'random-a'\ngenerated = true\nat = '1s'\ndo = { pause = 's1' }\nfor = '1ms'\n\
         [[fault]]\nlabel = 'random-b'\ngenerated = true\nafter = 'random-a'\ndelay = '1s'\n\
         do = { pause = 's2' }\nfor = '1ms'\n\
         [[fault]]\nlabel = 'scripted'\nat = '2500ms'\ndo = { pause = 's3' }\nfor = '1ms'",
    );
    let run = run_scenario(&scenario, "test", SEED, false);
    let faults = fired_faults(
        &run.generated.plan,
        std::iter::empty(),
        &run.report.timeline,
        Time::ZERO,
        true,
    );
    let times = faults.iter().take(3);
    let times: Vec<_> = times
        .map(|it| (it.scheduled.map(Time::as_ms), it.entry.at.as_ms()))
        .collect();
    assert_eq!(
        times,
        [(Some(1_000), 1_000), (Some(1_000), 2_000), (None, 2_500)]
    );
}
