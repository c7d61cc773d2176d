//! Tests the verification of a proposed order (a witness) against the definition of a
//! linearization.

use super::*;
use zabsim_linearizability::order::{OrderError, replay, replay_order};

/// Whether an order is a linearization (Herlihy and Wing, section 2). If call A returned before
/// call B was invoked, A must precede B. Every result must also be correct at its position.
fn is_linearization<S: Spec>(spec: &mut S, history: &History<S::Action>, order: &[u32]) -> bool {
    let calls = history.calls();
    let known = (0..calls.len() as u32).filter(|at| calls[*at as usize].known);
    let times = |at: u32| order.iter().filter(|other| **other == at).count();
    let each_once =
        known.clone().all(|at| times(at) == 1) && order.iter().all(|at| times(*at) == 1);
    let keeps_real_time = order.iter().enumerate().all(|(turn, later)| {
        let before = order[..turn].iter();
        before
            .map(|earlier| &calls[*earlier as usize])
            .all(|earlier| calls[*later as usize].ret > earlier.call)
    });
    let mut state = spec.initial();
    let results_match = order.iter().all(|at| {
        let call = &calls[*at as usize];
        match spec.step(state, &call.action, call.known) {
            Some(after) => {
                state = after;
                true
            }
            None => !call.known,
        }
    });
    each_once && keeps_real_time && results_match
}

/// Whether any order that `turns` allows is a linearization. Calls are sorted by their turn, which
/// is a sequence number. Within a turn, updates come first in invocation order, followed by the
/// other calls in any order.
fn allows_linearization<S: Spec>(
    spec: &mut S,
    history: &History<S::Action>,
    turns: &[Option<u64>],
) -> bool {
    let calls = history.calls();
    let mut order: Vec<u32> = (0..calls.len() as u32)
        .filter(|at| turns[*at as usize].is_some())
        .collect();
    let is_pure = |spec: &S, at: u32| {
        let call = &calls[at as usize];
        spec.is_pure(&call.action, call.known)
    };
    order.sort_by_key(|at| (turns[*at as usize], is_pure(spec, *at), *at));
    /// Whether some permutation of `order[from..]` that `may_swap` allows gives a linearization.
    fn permute<S: Spec>(
        spec: &mut S,
        history: &History<S::Action>,
        order: &mut Vec<u32>,
        from: usize,
        may_swap: &dyn Fn(&S, u32, u32) -> bool,
    ) -> bool {
        if from == order.len() {
            return is_linearization(spec, history, order);
        }
        for to in from..order.len() {
            if to > from && !may_swap(spec, order[from], order[to]) {
                break;
            }
            order[from..=to].rotate_right(1);
            let is_right = permute(spec, history, order, from + 1, may_swap);
            order[from..=to].rotate_left(1);
            if is_right {
                return true;
            }
        }
        false
    }
    let may_swap = |spec: &S, one: u32, other: u32| {
        turns[one as usize] == turns[other as usize] && is_pure(spec, one) && is_pure(spec, other)
    };
    permute(spec, history, &mut order, 0, &may_swap)
}

/// Whether `rejection`, the reason given for rejecting `order`, is true.
fn is_real_violation<S: Spec>(
    spec: &mut S,
    history: &History<S::Action>,
    order: &[u32],
    rejection: OrderError,
) -> bool {
    let calls = history.calls();
    let turn = |at: u32| order.iter().position(|other| *other == at);
    match rejection {
        OrderError::Turns { call } => order.iter().filter(|at| **at == call).count() != 1,
        OrderError::RealTime { earlier, later } => {
            calls[earlier as usize].ret < calls[later as usize].call && turn(earlier) > turn(later)
        }
        OrderError::Answer { call } => {
            let until = turn(call).expect("the call was linearized");
            let upto = &order[..=until];
            let mut state = spec.initial();
            upto.iter().enumerate().all(|(turn, at)| {
                let call = &calls[*at as usize];
                match spec.step(state, &call.action, call.known) {
                    Some(after) => state = after,
                    None if call.known => return turn == until,
                    None => {}
                }
                turn < until
            })
        }
    }
}

/// Builds an order from `samples`, and checks that `replay` and `replay_order` accept it exactly if
/// it is a linearization.
fn check_replay<S: Spec>(
    spec: &mut S,
    history: &History<S::Action>,
    samples: &[u8],
) -> Result<(), TestCaseError> {
    // A turn is a call's sequence number in the proposed order. Some calls get none. Most turns
    // follow the order of invocation closely, so that many orders are valid.
    let turns: Vec<Option<u64>> = (history.calls().iter().zip(samples))
        .map(|(call, samples)| match samples {
            0 => None,
            1..=12 => Some(u64::from(call.call) / 2),
            samples => Some(u64::from(call.call + u32::from(*samples) - 12) / 2),
        })
        .collect();
    let verdict = replay(spec, history, &turns);
    let is_right = allows_linearization(spec, history, &turns);
    prop_assert_eq!(verdict.is_ok(), is_right, "{:?} of {:?}", verdict, turns);

    let mut order: Vec<u32> = (0..history.len() as u32)
        .filter(|at| turns[*at as usize].is_some())
        .collect();
    order.sort_by_key(|at| turns[*at as usize]);
    // Occasionally include a call twice.
    if let (Some(first), Some(0)) = (order.first(), samples.last()) {
        order.push(*first);
    }
    let verdict = replay_order(spec, history, &order);
    prop_assert_eq!(verdict.is_ok(), is_linearization(spec, history, &order));
    if let Err(rejection) = verdict {
        prop_assert!(
            is_real_violation(spec, history, &order, rejection),
            "{:?} of {:?}",
            rejection,
            order
        );
    }
    Ok(())
}

/// Generates one random number for each call, from which `check_replay` derives the call's turn.
fn turn_samples() -> impl Strategy<Value = Vec<u8>> {
    proptest::collection::vec(0u8..20, 8)
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn replay_accepts_only_legal_register_orders(actions in operations(register_action(2)), clients in 2usize..5, turns in turn_samples()) {
        check_replay(&mut Register { values: 2 }, &schedule(actions, clients), &turns)?;
    }

    #[test]
    fn replay_accepts_only_legal_counter_orders(actions in operations(prop_oneof![
        2 => (-1i64..2).prop_map(CounterAction::Add),
        3 => (-1i64..2).prop_map(CounterAction::Read),
    ]), clients in 2usize..5, turns in turn_samples()) {
        check_replay(&mut Counter, &schedule(actions, clients), &turns)?;
    }
}
