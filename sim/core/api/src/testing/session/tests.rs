use super::*;
use crate::testing::closure::Closure;
use crate::testing::{Setup, SetupInternals, Sim, ensemble};
use std::panic::AssertUnwindSafe;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::time::Duration;
use zabsim_driver::cargo::{Record, Request, SCRIPT_FILE, Task};
use zabsim_engine::environment::panics;

const SECOND: Duration = Duration::from_secs(1);

fn failure(test: impl FnOnce()) -> String {
    panics::caught(AssertUnwindSafe(test)).expect_err("the test fails")
}

fn between<'a>(text: &'a str, start: &str, end: &str) -> &'a str {
    let found = text.split_once(start).and_then(|it| it.1.split_once(end));
    found.unwrap_or_else(|| panic!("no {start} in {text}")).0
}

fn disturbed() -> Setup {
    ensemble(3).faults("standard", 12 * SECOND)
}

async fn expect_no_failover(sim: Sim) {
    let first = sim.leader().await;
    sim.sleep(12 * SECOND).await;
    assert!(sim.leader().await == first, "a failover");
}

#[test]
fn a_printed_script_reproduces_the_failure_and_is_reused() {
    let runs = AtomicU32::new(0);
    let test = |sim| {
        runs.fetch_add(1, Relaxed);
        expect_no_failover(sim)
    };
    let message = failure(|| disturbed().check(1..=100, test));
    let script = between(&message, "r#\"", "\"#");
    assert!(
        (1..=3).contains(&script.matches("do = ").count()),
        "{script}"
    );

    // A later failure, as under proptest, is run, repeated, recorded, tried with the same
    // script, and traced.
    runs.store(0, Relaxed);
    let seed = between(&message, "seed ", ":").parse().expect("a seed");
    assert!(failure(|| disturbed().check([seed], test)).contains(script));
    assert_eq!(runs.load(Relaxed) as usize, 4 + super::FAILURE_REPETITIONS);

    let saved = Path::new(between(&message, "zabsim explain ", "\n"));
    let record = store::read_record(&saved.join(SCRIPT_FILE)).expect("a record");
    assert_eq!(
        (record.test.call, &record.test.failed_calls[..]),
        (1, &[0][..])
    );
    let closure = Closure::new(&[], "standard");
    let code: Code<'_> = &|run| closure.prepare(run, Box::new(|sim| Box::pin(test(sim))));
    let case = disturbed()
        .case(None)
        .with_script(&record.script)
        .expect("it fits");
    let ask = |task| {
        Request::new(task, &record)
            .perform(&case, code, 1)
            .expect("a response")
    };
    assert_eq!(
        ask(Task::Run)["trace_hash"],
        disturbed().outcome(seed, test).report.trace_hash
    );
    assert_eq!(ask(Task::Verify)["verdict"], "fail");

    let pasted = failure(|| disturbed().script(script).check([], test));
    assert!(
        pasted.contains("a failover") && !pasted.contains("shrunk"),
        "{pasted}"
    );
}

#[test]
fn a_search_reports_each_distinct_failure_once() {
    let test = |sim: Sim| async move {
        sim.connect().await;
        assert!(sim.now().0.is_multiple_of(2), "odd");
        panic!("even");
    };
    let search = Variables {
        seeds: Some(1..=24),
        ..Variables::default()
    };
    let message = failure(|| ensemble(1).check_with(search, [], test));
    assert!(
        message.starts_with("2 distinct failures in 24 runs:\nseed 1: "),
        "{message}"
    );
    assert_eq!(message.matches(" runs)\n").count(), 2, "{message}");
}

#[test]
fn a_guided_run_reproduces_from_its_record() {
    let (test, closure) = (disturbed().case(None), Closure::new(&[], "standard"));
    let code: Code<'_> =
        &|run| closure.prepare(run, Box::new(|sim| Box::pin(expect_no_failover(sim))));
    let options = Options {
        threads: 1,
        keeps_going: true,
        saves_failures: true,
        is_strict: false,
    };
    let (call, mut derived) = (call::begin(Location::caller()), 0);
    let result = Runs::new(&test, code, Some(1)).execute(
        &Selection::chosen(1..=24),
        options,
        &mut |event| match event {
            Event::Failure(result, _) => assert_eq!(
                result.failure().map(|it| it.reason),
                Some(Reason::Violation)
            ),
            Event::Run(_, run) => {
                derived += u32::from(run.choice.is_some());
                let text = Record::new(&call, run.case.script(), None).to_string();
                let again = ensemble(3)
                    .script(&text)
                    .outcome(run.case.seed, expect_no_failover);
                assert_eq!(
                    again.report.trace_hash, run.outcome.report.trace_hash,
                    "{text}"
                );
            }
        },
    );
    assert!(result.is_ok() && derived > 0);
}

#[test]
#[should_panic(expected = "unknown fault profile `standrd`; expected one of calm, standard")]
fn an_unknown_profile_is_rejected_at_its_call() {
    let _ = crate::ensemble(3).faults("standrd", std::time::Duration::ZERO);
}

#[test]
fn an_invalid_script_is_rejected() {
    for (script, problem) in [
        ("\nseed 1", "line 2: "),
        ("sed = 1", "unknown key `sed`"),
        ("seed = 1\nseed = 2", "duplicate key"),
        (&format!("fault = {}", "[".repeat(100_000)), "recursion"),
        ("duration = '99999999999999999h'", "at most a year"),
        ("[[fault]]\nat = '1s'", "lacks the key `do`"),
        ("fault = [{ at = '1s', do = { crush = 's1' } }]", "crush"),
        ("fault = [{ at = '1s', do = { crash = 's4' } }]", "s4"),
        (
            "fault = [{ at = '1s', do = { crash = 'leeder' } }]",
            "leeder",
        ),
    ] {
        let message = failure(|| ensemble(3).script(script).check([1], |_| async {}));
        assert!(
            message.starts_with("invalid script") && message.contains(problem),
            "{message}"
        );
    }
}

#[test]
fn a_claim_has_a_grace_period_and_a_deadline() {
    // The first holder releases 1 s after its pause. The lock is vacant for the last 5 s.
    let test = |sim: Sim| async move {
        let (one, two) = (sim.connect().await, sim.connect().await);
        let first = one.claim("lock");
        sim.pause_client(&one, 2 * SECOND).await;
        sim.sleep(SECOND).await;
        let second = two.claim("lock");
        sim.sleep(2 * SECOND).await;
        drop((first, second));
        sim.sleep(5 * SECOND).await;
    };
    let patient = || ensemble(1).grace("lock", 2 * SECOND);
    patient().held("lock", SECOND * 11 / 2).check([1], test);
    for (setup, expected) in [
        (ensemble(1).grace("other", 2 * SECOND), "one-holder"),
        (patient().held("lock", 4 * SECOND), "no-holder"),
        (patient().held("lock", 60 * SECOND), "was not checked"),
    ] {
        let message = failure(|| setup.check([1], test));
        assert!(message.contains(expected), "{message}");
    }
}
