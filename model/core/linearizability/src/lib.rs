//! A linearizability checker for any sequential specification.
//!
//! A history is linearizable if some order of its calls respects real time and produces every
//! observed result (Herlihy and Wing, "Linearizability: A Correctness Condition for Concurrent
//! Objects", TOPLAS 1990, section 2). The order contains all calls with known outcome. A call with
//! unknown outcome may take effect between its invocation and its deadline, or never. A call with
//! unknown outcome is also called *uncertain*.
//!
//! The problem is NP-complete (Gibbons and Korach, "Testing Shared Memories", 1997), but pruning
//! makes the search nearly linear on typical histories. Given a [`Spec`] and a [`History`],
//! [`check`] returns one of:
//!
//! - [`Outcome::Legal`], with an order that a separate replay has verified ([`order`]).
//! - [`Outcome::Illegal`], proved by a small certificate ([`refute`](mod@refute)) or an exhaustive
//!   [`search`](mod@search). [`core`](fn@core) then finds a small counterexample.
//! - [`Outcome::Unknown`], if the search reached its effort or memory limit.
//!
//! [`check_parts`] checks independent parts, such as the keys of a store, separately (Herlihy and
//! Wing, theorem 1; Horn and Kroening, "Faster Linearizability Checking via P-Compositionality",
//! 2015).

mod alternatives;
mod budget;
// Test support, which is public for tests and benchmarks in other crates.
#[doc(hidden)]
pub mod generate;
mod history;
pub mod models;
pub mod order;
pub mod refute;
pub mod search;
mod shrink;
mod spec;
mod states;
mod trie;

pub use budget::{Budget, Effort, Limit, MEMORY_MAX};
pub use history::{Call, History, NEVER, Position};
pub use shrink::{Core, Others, Prefix, core, replace_core};
pub use spec::{InferredOutcome, NONE, Spec, Value};

pub use alternatives::check_alternatives;
pub use shrink::{Start, find_core};

/// The result of checking a history.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// The history is linearizable. Holds the indexes of the calls that took effect, in order.
    Legal(Vec<u32>),
    /// The history is not linearizable.
    Illegal(Refutation),
    /// The search reached its effort or memory limit.
    Unknown {
        /// The position of the furthest event (invocation or completion) that the search reached.
        reached: u32,
        /// The total number of events.
        of: u32,
        /// The limit that was reached.
        limit: Limit,
    },
}

/// The proof that a history is not linearizable.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Refutation {
    /// A few operations that conflict regardless of all others.
    Certificate(refute::Certificate),
    /// The search tried every order, and none could be extended past the completion of `call`.
    Exhausted {
        /// The position of the furthest event (invocation or completion) that the search reached.
        reached: u32,
        /// The index of the call that could not be linearized.
        call: u32,
    },
}

/// Checks a history. Looks for a certificate (a short proof of a violation) first, and then
/// searches for a linearization.
pub fn check<S: Spec>(spec: &mut S, history: &History<S::Action>, effort: Effort) -> Outcome {
    check_within(spec, history, &mut Budget::new(effort))
}

/// Like [`check`], with a shared budget.
fn check_within<S: Spec>(
    spec: &mut S,
    history: &History<S::Action>,
    budget: &mut Budget,
) -> Outcome {
    if let Some(certificate) = refute::refute(spec, history) {
        return Outcome::Illegal(Refutation::Certificate(certificate));
    }
    search_and_verify(spec, history, budget)
}

/// Searches for a linearization and verifies it by replay.
fn search_and_verify<S: Spec>(
    spec: &mut S,
    history: &History<S::Action>,
    budget: &mut Budget,
) -> Outcome {
    let outcome = search::search(spec, history, budget);
    if let Outcome::Legal(order) = &outcome {
        let replayed = order::replay_order(spec, history, order);
        assert_eq!(
            replayed,
            Ok(()),
            "the search returned an invalid linearization"
        );
    }
    outcome
}

/// Checks independent parts within a total of `effort` steps. The steps are granted in rounds, so
/// that a hard part cannot hide an obvious violation in another part.
///
/// Returns the index and outcome of the first illegal part, or else of an undecided part. Returns
/// `None` if all parts are linearizable.
pub fn check_parts<S: Spec>(
    parts: &mut [(S, History<S::Action>)],
    effort: Effort,
) -> Option<(usize, Outcome)> {
    check_parts_within(parts, &mut Budget::new(effort))
}

/// Like [`check_parts`], with a shared budget.
fn check_parts_within<S: Spec>(
    parts: &mut [(S, History<S::Action>)],
    budget: &mut Budget,
) -> Option<(usize, Outcome)> {
    for (at, (spec, history)) in parts.iter_mut().enumerate() {
        if let Some(certificate) = refute::refute(spec, history) {
            return Some((at, Outcome::Illegal(Refutation::Certificate(certificate))));
        }
    }
    let operations = parts.iter().map(|(_, history)| history.len() as u64);
    let longest = operations.max().unwrap_or(0);
    check_in_rounds(parts.len(), longest, budget, &mut |at, budget| {
        let (spec, history) = &mut parts[at];
        search_and_verify(spec, history, budget)
    })
}

/// Retries the undecided parts with a growing budget until all are decided or one is illegal.
/// `longest` is the number of calls in the longest part, and `search_and_verify` checks the part
/// with the given index. The result is as for `check_parts`.
fn check_in_rounds(
    parts: usize,
    longest: u64,
    budget: &mut Budget,
    search_and_verify: &mut dyn FnMut(usize, &mut Budget) -> Outcome,
) -> Option<(usize, Outcome)> {
    const FIRST_ROUND_STEPS_PER_CALL: u64 = 4;
    const ROUND_GROWTH_FACTOR: u64 = 8;
    let mut round_steps = FIRST_ROUND_STEPS_PER_CALL * longest + 1_000;
    let mut undecided: Vec<usize> = (0..parts).collect();
    // The first part that reached the memory limit. More steps would not help it.
    let mut out_of_memory = None;
    while !undecided.is_empty() {
        let mut still_undecided = Vec::new();
        let mut unknown = None;
        for at in undecided {
            let outcome =
                budget.with_sub_budget(round_steps, |budget| search_and_verify(at, budget));
            match outcome {
                Outcome::Legal(_) => {}
                Outcome::Illegal(_) => return Some((at, outcome)),
                Outcome::Unknown {
                    limit: Limit::Memory,
                    ..
                } => {
                    out_of_memory.get_or_insert((at, outcome));
                }
                Outcome::Unknown {
                    limit: Limit::Effort,
                    ..
                } => {
                    still_undecided.push(at);
                    unknown.get_or_insert((at, outcome));
                }
            }
        }
        if budget.left() == 0 && unknown.is_some() {
            return unknown;
        }
        undecided = still_undecided;
        round_steps = round_steps.saturating_mul(ROUND_GROWTH_FACTOR);
    }
    out_of_memory
}
