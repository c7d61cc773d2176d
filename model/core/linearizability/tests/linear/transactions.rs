//! Tests the polynomial checks of transactions against an exact search that shares no code with
//! them. The histories come from a correct store, and then some reads are made wrong.

use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeSet;
use std::rc::Rc;
use zabsim_linearizability::models::Registers;
use zabsim_linearizability::models::registers::{Access, Lists, NOTHING};
use zabsim_linearizability::{Call, Effort, History, NEVER, Outcome, Spec, check};

/// The contents of a register: the written value or `NOTHING`, and the elements appended since.
type Contents = (u32, Vec<u32>);

/// One step of a transaction. The first field is the register.
#[derive(Clone, Debug)]
enum Step {
    Read(usize, Contents),
    Write(usize, u32),
    Append(usize, u32),
}

/// Runs `steps` on `store`. Returns whether all reads match, and stores their actual results.
fn execute(store: &mut [Contents], steps: &mut [Step]) -> bool {
    let mut is_match = true;
    for step in steps {
        match step {
            Step::Read(at, seen) => {
                is_match &= std::mem::replace(seen, store[*at].clone()) == store[*at];
            }
            Step::Write(at, value) => store[*at] = (*value, Vec::new()),
            Step::Append(at, element) => store[*at].1.push(*element),
        }
    }
    is_match
}

/// Whether the calls in the bit set `left` have a linearization that starts from `store`.
fn is_legal(
    calls: &[Call<Vec<Step>>],
    left: u32,
    store: &[Contents],
    tried: &mut BTreeSet<(u32, Vec<Contents>)>,
) -> bool {
    let remaining = || (0..calls.len()).filter(move |at| left >> at & 1 == 1);
    let known = remaining().filter(|at| calls[*at].known);
    let Some(due) = known.map(|at| calls[at].ret).min() else {
        return true;
    };
    tried.insert((left, store.to_vec()))
        && remaining().filter(|at| calls[*at].call < due).any(|at| {
            let mut store = store.to_vec();
            let is_match = execute(&mut store, &mut calls[at].action.clone());
            let rest = remaining().filter(|it| *it != at && calls[*it].ret > calls[at].call);
            let rest = rest.map(|it| 1 << it).sum();
            (is_match || !calls[at].known) && is_legal(calls, rest, &store, tried)
        })
}

/// Generates the initial contents and a history of `count` transactions, with `errors` reads that
/// return the contents of another time. About `width` transactions are concurrent.
fn generate(
    rng: &mut ChaCha8Rng,
    (count, width, errors): (u32, u32, usize),
) -> (Vec<Contents>, Vec<Call<Vec<Step>>>) {
    let registers = rng.random_range(1..=3);
    // The percentage of each register's updates that are appends.
    let appends =
        Vec::from_iter((0..registers).map(|_| [0, 0, 100, 100, 50][rng.random_range(0..5)]));
    let initial = [
        (NOTHING, vec![]),
        (NOTHING, vec![]),
        (1, vec![]),
        (NOTHING, vec![1]),
    ];
    let initial = Vec::from_iter((0..registers).map(|_| initial[rng.random_range(0..4)].clone()));
    let values = [3, 10_000, 10_000][rng.random_range(0..3)];
    let (mut store, mut versions, mut calls) = (initial.clone(), vec![initial.clone()], Vec::new());
    for index in 0..count {
        let mut steps = Vec::from_iter((0..rng.random_range(1..=4)).map(|_| {
            let (at, value) = (rng.random_range(0..registers), rng.random_range(1..=values));
            match (rng.random_bool(0.5), rng.random_range(0..100) < appends[at]) {
                (true, _) => Step::Read(at, (NOTHING, Vec::new())),
                (false, true) => Step::Append(at, value),
                (false, false) => Step::Write(at, value),
            }
        }));
        let known = rng.random_bool(0.85);
        if known || rng.random_bool(0.5) {
            execute(&mut store, &mut steps);
            versions.push(store.clone());
        }
        // The transaction takes effect at time `index + width`. The remainder keeps positions apart.
        let call = (index + rng.random_range(0..=width)) * 2 * count + index;
        let ret = (index + width + rng.random_range(0..=width)) * 2 * count + count + index;
        let ret = if known || rng.random_bool(0.3) {
            ret
        } else {
            NEVER
        };
        calls.push(Call {
            call,
            ret,
            known,
            action: steps,
        });
    }
    for _ in 0..errors {
        let steps = &mut calls[rng.random_range(0..count as usize)].action;
        let version = &versions[rng.random_range(0..versions.len())];
        let only = rng.random_range(0..=registers);
        for step in steps {
            if let Step::Read(at, seen) = step
                && (only == registers || only == *at)
            {
                *seen = version[*at].clone();
                if rng.random_bool(0.1) {
                    seen.1.reverse();
                }
            }
        }
    }
    (initial, calls)
}

fn translate(
    initial: &[Contents],
    calls: &[Call<Vec<Step>>],
) -> (Registers, History<Rc<[Access]>>) {
    let mut lists = Lists::new(1 << 20);
    let mut number = |(value, elements): &Contents| {
        (elements.iter()).fold(*value, |list, element| lists.with(list, *element))
    };
    let contents = Vec::from_iter((0..).zip(initial.iter().map(&mut number)));
    let mut access = |step: &Step| match step {
        Step::Read(at, seen) => Access::Read(*at as u32, number(seen)),
        Step::Write(at, value) => Access::Write(*at as u32, *value),
        Step::Append(at, element) => Access::Append(*at as u32, *element),
    };
    let history = History::new(calls.to_vec());
    let history = history.map(|steps| steps.iter().map(&mut access).collect());
    (Registers::new(initial.len(), contents, lists), history)
}

#[test]
fn the_polynomial_checks_are_sound_and_refute_nearly_all_illegal_histories() {
    let (mut illegal, mut refuted) = (0, 0);
    let seeds = u64::from(super::config().cases);
    for seed in 0..seeds {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let shape = (
            rng.random_range(2..=9),
            rng.random_range(0..=5),
            rng.random_range(0..=3),
        );
        let (initial, calls) = generate(rng, shape);
        let legal = is_legal(
            &calls,
            (1 << calls.len()) - 1,
            &initial,
            &mut BTreeSet::new(),
        );
        let (mut spec, history) = translate(&initial, &calls);
        let is_refuted = spec.foresee(history.calls()).is_err();
        assert!(!(legal && is_refuted), "seed {seed}: {initial:?} {calls:?}");
        let outcome = check(&mut spec, &history, Effort::default());
        assert_eq!(matches!(outcome, Outcome::Legal(_)), legal, "seed {seed}");
        illegal += u64::from(!legal);
        refuted += u64::from(is_refuted);
    }
    assert!(illegal * 5 > seeds, "only {illegal} histories are illegal");
    assert!(refuted * 100 >= illegal * 95, "{refuted} of {illegal}");
}

#[test]
fn the_polynomial_checks_accept_long_and_wide_histories_of_a_correct_store() {
    for seed in 0..60 {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let (initial, calls) = generate(rng, (300, [2, 20, 300][seed as usize % 3], 0));
        let (mut spec, history) = translate(&initial, &calls);
        assert_eq!(spec.foresee(history.calls()), Ok(()), "seed {seed}");
    }
}
