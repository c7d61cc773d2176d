//! Tests that the search respects its effort and memory limits, and that neither causes a wrong
//! verdict.

use super::*;
use std::cell::Cell;
use std::rc::Rc;

/// A counter model that counts the calls to its `step` method.
#[derive(Clone, Default)]
struct CountingModel(Rc<Cell<u64>>);

impl Spec for CountingModel {
    type State = i64;
    type Action = CounterAction;

    fn initial(&mut self) -> i64 {
        Counter.initial()
    }

    fn step(&mut self, state: i64, action: &CounterAction, known: bool) -> Option<i64> {
        self.0.set(self.0.get() + 1);
        Counter.step(state, action, known)
    }

    fn is_pure(&self, action: &CounterAction, known: bool) -> bool {
        Counter.is_pure(action, known)
    }
}

/// Concurrent additions whose subsets all have distinct sums, and a read of an impossible sum.
/// Rejecting this history requires trying every subset.
fn exponential_history(additions: u32) -> History<CounterAction> {
    let mut calls: Vec<_> = (0..additions)
        .map(|at| {
            let ret = additions + 2 + at;
            call(at, ret, CounterAction::Add(2 << (at % 60)))
        })
        .collect();
    let read = CounterAction::Read(1);
    calls.push(call(additions, additions + 1, read));
    History::new(calls)
}

/// Enough concurrent additions that `exponential_history` exceeds every limit in these tests.
const ADDITIONS: u32 = 24;

#[test]
fn the_memory_limit_is_enforced_and_reported() {
    let history = exponential_history(ADDITIONS);
    for bytes in [10_000, 100_000, 1_000_000] {
        let mut budget = Budget::with_memory(Effort::default(), bytes);
        let outcome = search::search(&mut Counter, &history, &mut budget);
        // The search reaches the read, which returns first.
        let unknown = Outcome::Unknown {
            reached: ADDITIONS + 1,
            of: 2 * ADDITIONS + 2,
            limit: Limit::Memory,
        };
        assert_eq!(outcome, unknown);
        // The search caches each failed configuration in about 40 bytes, so the memory limit also
        // bounds the number of steps. This assertion uses a generous bound.
        let steps = Effort::default().0 - budget.left();
        assert!(steps < bytes as u64 * u64::from(ADDITIONS), "{steps}");
    }
    // A smaller history fits in memory and is decided.
    let mut budget = Budget::with_memory(Effort::default(), 1_000_000);
    let outcome = search::search(&mut Counter, &exponential_history(10), &mut budget);
    assert!(matches!(outcome, Outcome::Illegal(_)), "{outcome:?}");
}

/// The client counts are chosen so that the bit set of in-flight operations takes one machine word,
/// two words, and more than two.
#[test]
fn the_search_handles_many_concurrent_operations() {
    for clients in [40, 100, 200] {
        let shape = generate::Shape {
            operations: 2_000,
            clients,
            keys: 1,
            unknown_ppm: 10_000,
            domain: None,
            seed: 1,
        };
        let (mut generated, values) = generate::generate(&shape);
        let history = |generated: &[generate::Generated]| {
            History::new(generated.iter().map(|done| done.call.clone()).collect())
        };
        let register = &mut Register { values };
        let legal = history(&generated);
        let outcome = check(register, &legal, Effort::default());
        assert!(matches!(outcome, Outcome::Legal(_)), "{clients}");
        generate::make_stale(&mut generated);
        let outcome = check(register, &history(&generated), Effort::default());
        assert!(matches!(outcome, Outcome::Illegal(_)), "{clients}");
    }
}

/// All parts, all rounds and shrinking share one budget.
#[test]
fn all_phases_share_one_budget() {
    let effort = 3_000;
    // Each step evaluates every in-flight call.
    let allowed = 2 * effort * u64::from(ADDITIONS + 1);

    let evaluations = CountingModel::default();
    let mut parts: Vec<_> = (0..100)
        .map(|_| (evaluations.clone(), exponential_history(ADDITIONS)))
        .collect();
    let outcome = check_parts(&mut parts, Effort(effort));
    let unknown = matches!(
        outcome,
        Some((
            0,
            Outcome::Unknown {
                limit: Limit::Effort,
                ..
            }
        ))
    );
    assert!(unknown, "{outcome:?}");
    assert!(
        evaluations.0.get() <= allowed,
        "{} of {allowed}",
        evaluations.0.get()
    );

    let mut evaluations = CountingModel::default();
    let history = exponential_history(12);
    let Outcome::Illegal(refutation) = check(&mut evaluations, &history, Effort::default()) else {
        panic!("no sum is odd");
    };
    evaluations.0.set(0);
    let found = core(&mut evaluations, &history, &refutation, Effort(effort));
    assert!(
        evaluations.0.get() <= allowed,
        "{} of {allowed}",
        evaluations.0.get()
    );
    // The budget runs out early, so the core is not minimal and its prefix has no completed call.
    assert!(!found.is_minimal && found.prefix.returned == 0, "{found:?}");
}

/// A hard part does not hide an obvious violation in another part.
#[test]
fn a_hard_part_does_not_hide_a_violation() {
    // A part that the first round leaves undecided does not count as linearizable.
    let outcome = check_parts(&mut [(Counter, exponential_history(12))], Effort::default());
    assert!(
        matches!(outcome, Some((0, Outcome::Illegal(_)))),
        "{outcome:?}"
    );
    let mut parts = vec![
        (Counter, exponential_history(ADDITIONS)),
        (Counter, exponential_history(3)),
    ];
    let outcome = check_parts(&mut parts, Effort(100_000));
    assert!(
        matches!(outcome, Some((1, Outcome::Illegal(_)))),
        "{outcome:?}"
    );
}

/// Checks that a search stopped by a limit is sound: the prefix that it reports must be
/// linearizable.
fn check_with_limits<S: Spec>(
    spec: &mut S,
    history: &History<S::Action>,
    effort: u64,
    bytes: usize,
) -> Result<(), TestCaseError>
where
    S::Action: std::fmt::Debug,
{
    let mut budget = Budget::with_memory(Effort(effort), bytes);
    match search::search(spec, history, &mut budget) {
        Outcome::Legal(order) => {
            prop_assert_eq!(order::replay_order(spec, history, &order), Ok(()));
        }
        Outcome::Illegal(why) => prop_assert!(!brute_force(spec, history), "{why:?}"),
        Outcome::Unknown { reached, of, limit } => {
            prop_assert_eq!(of, history.span());
            prop_assert!(reached < of);
            prop_assert!(limit == Limit::Memory || budget.left() == 0);
            // The calls that returned before `reached` must be linearizable. Calls that were in
            // flight at `reached` get an unknown outcome.
            let calls = history.calls().iter().filter(|call| call.call < reached);
            let calls = calls.map(|call| Call {
                known: call.known && call.ret < reached,
                ret: if call.ret < reached || !call.known {
                    call.ret
                } else {
                    NEVER
                },
                ..call.clone()
            });
            prop_assert!(
                brute_force(spec, &History::new(calls.collect())),
                "not up to {reached}"
            );
        }
    }
    Ok(())
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn a_small_budget_gives_no_wrong_register_verdict(actions in operations(register_action(3)), clients in 2usize..5, effort in 0u64..12, bytes in 0usize..2_000) {
        check_with_limits(&mut Register { values: 3 }, &schedule(actions, clients), effort, bytes)?;
    }

    #[test]
    fn a_small_budget_gives_no_wrong_counter_verdict(actions in operations(prop_oneof![
        3 => (-1i64..3).prop_map(CounterAction::Add),
        1 => (1i64..3, 0i64..5).prop_map(|(more, sum)| CounterAction::AddAndGet(more, sum)),
        3 => (0i64..4).prop_map(CounterAction::Read),
    ]), clients in 2usize..5, effort in 0u64..12, bytes in 0usize..2_000) {
        check_with_limits(&mut Counter, &schedule(actions, clients), effort, bytes)?;
    }
}
