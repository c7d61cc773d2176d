//! Tests the optimized checkers against brute force on small random histories.

mod banks;
mod cores;
mod limits;
mod orders;
mod parts;
mod transactions;

use proptest::prelude::*;
use zabsim_linearizability::models::registers::{Access, Lists, NOTHING};
use zabsim_linearizability::models::*;
use zabsim_linearizability::*;

/// Decides linearizability by brute force: whether some order of the effective calls respects both
/// real time and the object's specification (Herlihy and Wing, "Linearizability", 1990, section 2).
fn brute_force<S: Spec>(spec: &mut S, history: &History<S::Action>) -> bool {
    /// Whether the calls with the indexes `left` can be linearized, starting from `state`.
    fn can_linearize<S: Spec>(
        spec: &mut S,
        calls: &[Call<S::Action>],
        state: S::State,
        left: &[usize],
    ) -> bool {
        if left.iter().all(|at| !calls[*at].known) {
            return true;
        }
        // The next call must be invoked before any remaining call returned. Only calls with a known
        // outcome count here, because the others may be omitted from the order.
        let first_return = left.iter().filter(|at| calls[**at].known);
        let first_return = first_return
            .map(|at| calls[*at].ret)
            .min()
            .expect("a call with a known outcome remains");
        for next in 0..left.len() {
            let at = left[next];
            if calls[at].call > first_return {
                continue;
            }
            // Placing this call drops each call with an unknown outcome whose deadline has already
            // passed.
            if let Some(after) = spec.step(state, &calls[at].action, calls[at].known) {
                let now = calls[at].call;
                let mut rest: Vec<usize> = left.to_vec();
                rest.remove(next);
                rest.retain(|other| calls[*other].known || calls[*other].ret > now);
                if can_linearize(spec, calls, after, &rest) {
                    return true;
                }
            }
        }
        false
    }
    // A model may merge the values that no call observes. `foresee` recomputes the observed values,
    // which may still be those of an earlier history.
    let _ = spec.foresee(history.calls());
    let state = spec.initial();
    let left: Vec<usize> = (0..history.len()).collect();
    can_linearize(spec, history.calls(), state, &left)
}

/// A generated operation: its action, its duration in events, and its outcome (0 is unknown, 1 is
/// unknown with a deadline, and 2 is known).
type Generated<A> = (A, u8, u8);

/// Schedules generated operations on a few sequential clients.
fn schedule<A>(samples: Vec<Generated<A>>, clients: usize) -> History<A> {
    let mut free_at = vec![0u32; clients];
    let mut calls = Vec::new();
    for (index, (action, length, outcome_code)) in samples.into_iter().enumerate() {
        let client = index % clients;
        // Add the operation's index in the low six bits, so that all positions are distinct.
        let call = free_at[client] * 64 + 2 * index as u32;
        let end = free_at[client] + 1 + u32::from(length);
        let ret = end * 64 + 2 * index as u32 + 1;
        free_at[client] = end;
        let (known, ret) = match outcome_code {
            0 => (false, NEVER),
            1 => (false, ret),
            _ => (true, ret),
        };
        calls.push(Call {
            call,
            ret,
            known,
            action,
        });
    }
    History::new(calls)
}

/// Checks that the optimized checkers agree with brute force, and that their linearizations replay.
/// Returns whether the history is linearizable.
fn check_against_brute_force<S: Spec>(
    spec: &mut S,
    history: &History<S::Action>,
) -> Result<bool, TestCaseError>
where
    S::Action: std::fmt::Debug,
{
    let legal = brute_force(spec, history);
    if let Some(certificate) = refute::refute(spec, history) {
        prop_assert!(!legal, "{certificate:?} refutes a legal history");
        let support = certificate.support(spec, history);
        let alone = cores::relax_except(spec, history, &support, Others::AtAnyTime);
        prop_assert!(
            !brute_force(spec, &alone),
            "{certificate:?} with {support:?}"
        );
        cores::verify_core(spec, history, &Refutation::Certificate(certificate))?;
    }
    match search::search(spec, history, &mut Budget::new(Effort::default())) {
        Outcome::Legal(order) => {
            prop_assert!(legal, "the search found an order: {order:?}");
            prop_assert_eq!(order::replay_order(spec, history, &order), Ok(()));
        }
        Outcome::Illegal(refutation) => {
            prop_assert!(!legal, "the search rejected the history: {refutation:?}");
            cores::verify_core(spec, history, &refutation)?;
        }
        Outcome::Unknown { .. } => prop_assert!(false, "undecided"),
    }
    Ok(legal)
}

/// Generates up to eight operations, a fifth of which have an unknown outcome.
fn operations<A: std::fmt::Debug + Clone>(
    action: impl Strategy<Value = A>,
) -> impl Strategy<Value = Vec<Generated<A>>> {
    let outcome_code = prop_oneof![1 => Just(0u8), 1 => Just(1u8), 8 => Just(2u8)];
    proptest::collection::vec((action, 0u8..4, outcome_code), 1..9)
}

fn register_action(values: u32) -> impl Strategy<Value = RegisterAction> {
    let value = 0..values;
    prop_oneof![
        4 => value.clone().prop_map(RegisterAction::Read),
        4 => value.clone().prop_map(RegisterAction::Write),
        2 => (value.clone(), value.clone()).prop_map(|(from, to)| RegisterAction::Swap(from, to)),
        1 => value.prop_map(RegisterAction::Refuse),
    ]
}

/// Gives every enqueue a distinct element.
fn with_distinct_elements(actions: Vec<Generated<QueueAction>>) -> Vec<Generated<QueueAction>> {
    let mut next = 0;
    let mut make_distinct = |action| match action {
        QueueAction::Enqueue(_) => {
            next += 1;
            QueueAction::Enqueue(next - 1)
        }
        other => other,
    };
    (actions.into_iter())
        .map(|(action, length, outcome_code)| (make_distinct(action), length, outcome_code))
        .collect()
}

/// Replaces the element of some dequeues that have an unknown outcome with the wildcard `ANY`.
fn with_wildcard_dequeues(mut actions: Vec<Generated<QueueAction>>) -> Vec<Generated<QueueAction>> {
    for (action, length, outcome_code) in &mut actions {
        if *outcome_code < 2 && *length < 2 && matches!(action, QueueAction::Dequeue(_)) {
            *action = QueueAction::Dequeue(ANY);
        }
    }
    actions
}

/// A call whose outcome is known.
fn call<A>(call: u32, ret: u32, action: A) -> Call<A> {
    Call {
        call,
        ret,
        known: true,
        action,
    }
}

/// Runs 5,000 cases per model in place of proptest's default of 256. `.ci/nightly` runs more with
/// `PROPTEST_CASES`.
fn config() -> ProptestConfig {
    let default = ProptestConfig::default();
    let cases = if default.cases == 256 {
        5_000
    } else {
        default.cases
    };
    ProptestConfig { cases, ..default }
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn registers_of_few_values_match_brute_force(actions in operations(register_action(3)), clients in 2usize..5) {
        check_against_brute_force(&mut Register { values: 3 }, &schedule(actions, clients))?;
    }

    #[test]
    fn registers_of_different_values_match_brute_force(actions in operations(register_action(6)), clients in 2usize..5) {
        // Give each write a distinct value, because the proofs of interleaved values apply only to
        // values with a single writer.
        let mut next = 0;
        let actions = actions.into_iter().map(|(action, length, outcome_code)| {
            next += 1;
            let action = match action {
                RegisterAction::Write(_) => RegisterAction::Write(next),
                RegisterAction::Swap(from, _) => RegisterAction::Swap(from, next),
                other => other,
            };
            (action, length, outcome_code)
        }).collect();
        check_against_brute_force(&mut Register { values: 12 }, &schedule(actions, clients))?;
    }

    #[test]
    fn counters_match_brute_force(actions in operations(prop_oneof![
        3 => (-1i64..3).prop_map(CounterAction::Add),
        1 => (1i64..3, 0i64..5).prop_map(|(more, sum)| CounterAction::AddAndGet(more, sum)),
        3 => (0i64..4).prop_map(CounterAction::Read),
    ]), clients in 2usize..5) {
        check_against_brute_force(&mut Counter, &schedule(actions, clients))?;
    }

    #[test]
    fn mutexes_match_brute_force(actions in operations(prop_oneof![
        4 => (1u32..4).prop_map(MutexAction::Acquire),
        4 => (1u32..4).prop_map(MutexAction::Release),
        1 => Just(MutexAction::Refused),
    ]), clients in 2usize..5) {
        check_against_brute_force(&mut Mutex { clients: 4 }, &schedule(actions, clients))?;
    }

    #[test]
    fn fenced_mutexes_match_brute_force(actions in operations(prop_oneof![
        4 => (1u32..4, 0i64..4).prop_map(|(client, token)| FencedAction::Acquire(client, token)),
        4 => (1u32..4).prop_map(FencedAction::Release),
        1 => Just(FencedAction::Refused),
    ]), clients in 2usize..5) {
        check_against_brute_force(&mut Fenced, &schedule(actions, clients))?;
    }

    #[test]
    fn reentrant_mutexes_match_brute_force(actions in operations(prop_oneof![
        5 => (0u32..2, proptest::option::weighted(0.3, 0i64..3)).prop_map(|(client, token)| ReentrantAction::Acquire(client, token)),
        4 => (0u32..2).prop_map(ReentrantAction::Release),
    ]), clients in 2usize..5) {
        check_against_brute_force(&mut ReentrantMutex::default(), &schedule(actions, clients))?;
    }

    #[test]
    fn semaphores_match_brute_force(actions in operations(prop_oneof![
        5 => (0u32..3, 1u32..3).prop_map(|(client, count)| SemaphoreAction::Acquire(client, count)),
        4 => (0u32..3, 1u32..3).prop_map(|(client, count)| SemaphoreAction::Release(client, count)),
    ]), permits in 1u32..6, clients in 2usize..5) {
        check_against_brute_force(&mut Semaphore::new(permits, 3), &schedule(actions, clients))?;
    }

    #[test]
    fn sets_match_brute_force(actions in operations(prop_oneof![
        3 => (0u32..3, proptest::option::of(any::<bool>())).prop_map(|(element, new)| SetAction::Add(element, new)),
        2 => (0u32..3, proptest::option::of(any::<bool>())).prop_map(|(element, is_present)| SetAction::Remove(element, is_present)),
        2 => (0u32..3, any::<bool>()).prop_map(|(element, is_present)| SetAction::Contains(element, is_present)),
        2 => (0u32..8).prop_map(SetAction::Read),
    ]), clients in 2usize..5) {
        let mut set = Set::new(3);
        let names: Vec<u32> = (0..8u32).map(|bits| set.content((0..3).filter(|element| bits >> element & 1 == 1))).collect();
        let actions = actions.into_iter().map(|(action, length, outcome_code)| match action {
            SetAction::Read(bits) => (SetAction::Read(names[bits as usize]), length, outcome_code),
            other => (other, length, outcome_code),
        }).collect();
        check_against_brute_force(&mut set, &schedule(actions, clients))?;
    }

    #[test]
    fn queues_match_brute_force(actions in operations(prop_oneof![
        4 => (0u32..3).prop_map(QueueAction::Enqueue),
        4 => (0u32..3).prop_map(QueueAction::Dequeue),
        1 => Just(QueueAction::Empty),
    ]), clients in 2usize..5) {
        check_against_brute_force(&mut Queue::new(10), &schedule(with_wildcard_dequeues(actions), clients))?;
    }

    #[test]
    fn queues_of_different_elements_match_brute_force(actions in operations(prop_oneof![
        5 => Just(QueueAction::Enqueue(0)),
        5 => (0u32..5).prop_map(QueueAction::Dequeue),
        1 => Just(QueueAction::Empty),
    ]), clients in 2usize..5) {
        check_against_brute_force(&mut Queue::new(10), &schedule(with_distinct_elements(with_wildcard_dequeues(actions)), clients))?;
    }

    #[test]
    fn queues_with_drains_match_brute_force(actions in operations(prop_oneof![
        4 => Just(QueueAction::Enqueue(0)),
        2 => (0u32..5).prop_map(QueueAction::Dequeue),
        1 => Just(QueueAction::Empty),
    ]), taken in proptest::collection::vec((0u32..2, 0u32..3, 0u32..5), 0..4), clients in 2usize..5) {
        let mut actions: Vec<Generated<DrainAction>> = (with_distinct_elements(with_wildcard_dequeues(actions)).into_iter())
            .map(|(action, length, outcome_code)| (DrainAction::Queue(action), length, outcome_code))
            .collect();
        for (at, (drain, place, element)) in taken.into_iter().enumerate() {
            let at = (2 * at + 1).min(actions.len());
            actions.insert(at, (DrainAction::Taken { drain, place, element }, 2, 2));
        }
        actions.truncate(9);
        check_against_brute_force(&mut Drained::new(10, 2), &schedule(actions, clients))?;
    }

    #[test]
    fn banks_match_brute_force(actions in operations(prop_oneof![
        3 => (0u32..3, 0u32..3, 1i64..3).prop_map(|(from, to, amount)| BankAction::Transfer { from, to, amount }),
        2 => (1i64..6, 1i64..6, 0i64..2).prop_map(|(one, two, lost)| BankAction::Read([(0, one), (1, two), (2, 9 - lost - one - two)].into())),
        1 => (0u32..3, 1i64..6).prop_map(|(account, balance)| BankAction::Read([(account, balance)].into())),
    ]), clients in 2usize..5) {
        check_against_brute_force(&mut Bank::new(vec![3, 3, 3]), &schedule(actions, clients))?;
    }

    #[test]
    fn sets_of_different_elements_match_brute_force(actions in operations(prop_oneof![
        6 => proptest::option::weighted(0.2, any::<bool>()).prop_map(|new| SetAction::Add(0, new)),
        1 => (0u32..5, proptest::option::of(any::<bool>())).prop_map(|(element, is_present)| SetAction::Remove(element, is_present)),
        2 => (0u32..5, any::<bool>()).prop_map(|(element, is_present)| SetAction::Contains(element, is_present)),
        3 => (0u32..32).prop_map(SetAction::Read),
    ]), clients in 2usize..5) {
        let mut set = Set::new(9);
        let names: Vec<u32> = (0..32u32).map(|bits| set.content((0..5).filter(|element| bits >> element & 1 == 1))).collect();
        let mut next = 0;
        let actions = actions.into_iter().map(|(action, length, outcome_code)| {
            let action = match action {
                SetAction::Add(_, new) => {
                    next += 1;
                    SetAction::Add(next - 1, new)
                }
                // Most reads return the contents so far.
                SetAction::Read(bits) if bits % 4 > 0 => SetAction::Read(names[(bits | 24) as usize & ((1 << next.min(5)) - 1)]),
                SetAction::Read(bits) => SetAction::Read(names[bits as usize]),
                other => other,
            };
            (action, length, outcome_code)
        }).collect();
        check_against_brute_force(&mut set, &schedule(actions, clients))?;
    }

    #[test]
    fn texts_match_brute_force(actions in operations(prop_oneof![
        3 => (1u32..4).prop_map(TextAction::Append),
        1 => (0u32..4).prop_map(TextAction::Put),
        4 => (0u32..8).prop_map(TextAction::Get),
    ]), clients in 2usize..5) {
        let strings: Vec<Box<str>> = ["", "a", "b", "ab", "ba", "aab", "bab", "abab"].map(Box::from).to_vec();
        let history = schedule(actions, clients);
        let mut text = Text::new(strings, history.calls().iter().map(|call| &call.action));
        check_against_brute_force(&mut text, &history)?;
    }

    #[test]
    fn unordered_queues_match_brute_force(actions in operations(prop_oneof![
        4 => (0u32..3).prop_map(BagAction::Put),
        4 => (0u32..3).prop_map(BagAction::Take),
        2 => Just(BagAction::Empty),
    ]), clients in 2usize..5) {
        check_against_brute_force(&mut Bag::new(3), &schedule(actions, clients))?;
    }

    #[test]
    fn transactions_match_brute_force(actions in operations(proptest::collection::vec(prop_oneof![
        5 => (0u32..2, 0usize..7).prop_map(|(register, value)| Access::Read(register, value as u32)),
        2 => (0u32..2, 1u32..3).prop_map(|(register, value)| Access::Write(register, value)),
        4 => (0u32..2, 1u32..3).prop_map(|(register, element)| Access::Append(register, element)),
    ], 1..4)), clients in 2usize..5) {
        let mut lists = Lists::new(100);
        let (one, two) = (lists.with(NOTHING, 1), lists.with(NOTHING, 2));
        let values = [NOTHING, 1, 2, one, two, lists.with(one, 2), lists.with(one, 1)];
        let actions = actions.into_iter().map(|(accesses, length, outcome_code)| {
            let accesses = accesses.into_iter().map(|access| match access {
                Access::Read(register, value) => Access::Read(register, values[value as usize]),
                other => other,
            });
            (accesses.collect::<std::rc::Rc<[Access]>>(), length, outcome_code)
        }).collect();
        check_against_brute_force(&mut Registers::new(2, [(1, 2)], lists), &schedule(actions, clients))?;
    }
}
