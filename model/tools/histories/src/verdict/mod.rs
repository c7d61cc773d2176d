//! Decides whether a history is linearizable, and explains the violation if it is not.
//!
//! The search splits a history into independent *parts*, such as the keys of a map or the elements
//! of a set. For a part that is not linearizable, it finds a *core*: a small set of calls that
//! conflict.

mod explain;

use crate::intake::CallInput;
use crate::intake::bind::Bound;
use crate::intake::calls::Calls;
use crate::intake::decision::{self, Contradiction, Decision, Refuted};
use crate::intake::locks::{BoundLock, CountingLock};
use crate::linear::refute::Certificate;
use crate::linear::{Core, Effort, Limit, Others, Position, Prefix};
use explain::Explanation;
use zabsim_collections::{CompactSort, LookupSet};

/// Whether a history is linearizable.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Verdict {
    /// The history is linearizable.
    Legal {
        /// The number of independent parts that were checked.
        parts: usize,
    },
    /// The history is not linearizable.
    Illegal(Counterexample),
    /// The search reached its effort or memory limit.
    Unknown {
        /// The name of the key or element that is undecided.
        part: String,
        /// The number of that part's events that the search could linearize.
        reached: u32,
        /// The total number of events in that part.
        of: u32,
        /// The limit that was reached.
        limit: Limit,
    },
}

/// Evidence that a history is not linearizable. Calls are identified by their index in the history.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Counterexample {
    /// The name of the key or element with the violation. Empty if the history has a single object.
    pub part: String,
    /// The calls that cannot be linearized together.
    pub calls: Vec<u32>,
    /// The calls to display: all of `calls`, or a selection if there are many.
    pub shown: Vec<u32>,
    /// Other calls that the reason mentions.
    pub named: Vec<u32>,
    /// Whether the reason comes from a pattern for this kind of object. If not, the reason is
    /// generic and needs further context.
    pub is_plain: bool,
    /// Whether every one of `calls` is needed for the violation.
    pub is_minimal: bool,
    /// A one-sentence explanation.
    pub reason: String,
    /// The steps that lead to the reason. Empty if it needs none.
    pub steps: Vec<String>,
    /// The longest linearizable prefix that was found.
    pub prefix: Prefix,
}

/// The first attempt to find a small counterexample gets the effort divided by this number. That
/// share is usually enough.
const FIRST_ATTEMPT_DIVISOR: u64 = 20;
/// The minimum effort per call for the first attempt, because each search visits all calls.
const FIRST_ATTEMPT_EFFORT_PER_CALL: u64 = 64;

/// Checks whether `calls` are linearizable. `bound` holds the same calls, translated into
/// operations of the object's model. At least three quarters of `effort` go to the verdict, and the
/// rest is reserved for explaining a violation.
pub fn decide(calls: &Calls, bound: Bound, effort: Effort) -> Verdict {
    verdict_of(calls, decision::decide(calls, bound, effort), None)
}

/// Like [`decide`], for a reentrant mutex or a semaphore.
pub fn decide_lock(calls: &Calls, bound: BoundLock, effort: Effort) -> Verdict {
    let lock = Some(bound.model());
    verdict_of(calls, decision::decide_lock(bound, effort), lock)
}

/// Adds an explanation to the result of the search. `lock` is the model of a reentrant mutex or
/// semaphore, or `None` for other objects.
fn verdict_of(calls: &Calls, decision: Decision, lock: Option<CountingLock>) -> Verdict {
    match decision {
        Decision::Legal { parts } => Verdict::Legal { parts },
        Decision::Illegal(part) => Verdict::Illegal(explain(calls, part, lock)),
        Decision::Unknown {
            part,
            reached,
            of,
            limit,
        } => Verdict::Unknown {
            part,
            reached,
            of,
            limit,
        },
    }
}

/// Finds a small counterexample in a part that is not linearizable, and explains it.
fn explain(calls: &Calls, part: Refuted, lock: Option<CountingLock>) -> Counterexample {
    let Refuted {
        object,
        name,
        places: call_of_action,
        effort,
        mut contradiction,
    } = part;
    let history_index = |at: u32| call_of_action[at as usize];
    let describe = |at: u32| calls.calls[history_index(at) as usize].to_string();
    let core_indexes = |core: &Core| {
        let mut core_indexes: Vec<u32> = core.calls.iter().copied().map(history_index).collect();
        // The search splits a queue's drain into several actions that all map to one call, so
        // remove the duplicates.
        core_indexes.dedup();
        core_indexes
    };
    // Look for a core cheaply first. Keep that core if it is minimal, or if the explanation
    // supplies a replacement. Otherwise retry with the full effort.
    let first_effort = Effort(
        (effort.0 / FIRST_ATTEMPT_DIVISOR)
            .max(FIRST_ATTEMPT_EFFORT_PER_CALL * call_of_action.len() as u64)
            .min(effort.0),
    );
    let mut core = contradiction.core(first_effort);
    let mut contradicting = core_indexes(&core);
    let mut explanation = explain::for_model(calls, object, lock, &contradicting);
    if !core.is_minimal
        && explanation
            .as_ref()
            .is_none_or(|explanation| explanation.replacement_core.is_empty())
    {
        core = contradiction.core(effort);
        contradicting = core_indexes(&core);
        explanation = explain::for_model(calls, object, lock, &contradicting);
    }
    let precedes = |one: u32, two: u32| contradiction.call(one).ret < contradiction.call(two).call;
    let mut explanation = explanation.unwrap_or_else(|| Explanation {
        matched_pattern: false,
        ..generic_reason(&core, precedes, describe).into()
    });
    // If the explanation is about other calls than the core, make those calls the counterexample.
    // `replace_core` keeps the current core if they do not conflict by themselves.
    if !explanation.replacement_core.is_empty() {
        let replacement = LookupSet::from_iter(indexes_of(calls, &explanation.replacement_core));
        let is_known = |at: &u32| contradiction.call(*at).known;
        let is_selected = |at: &u32| replacement.contains(&history_index(*at)) && is_known(at);
        let actions: Vec<u32> = (0..call_of_action.len() as u32)
            .filter(is_selected)
            .collect();
        core = contradiction.replace_core(core, &actions, effort);
        contradicting = core_indexes(&core);
        explanation
            .cited_calls
            .append(&mut explanation.replacement_core);
    }
    let invocations = contradicting
        .iter()
        .map(|at| calls.calls[*at as usize].call);
    let invocations: LookupSet<Position> = invocations.collect();
    explanation
        .cited_calls
        .retain(|call| !invocations.contains(&call.call));
    Counterexample {
        part: name,
        shown: calls_to_show(calls, &contradicting, &explanation),
        named: indexes_of(calls, &explanation.cited_calls),
        is_plain: explanation.matched_pattern,
        reason: explanation.reason,
        steps: explanation.steps,
        calls: contradicting,
        is_minimal: core.is_minimal,
        prefix: prefix_in_calls(core.prefix, &call_of_action, &*contradiction),
    }
}

/// Converts a prefix of a part's actions into a prefix of the history's calls. `call_of_action`
/// holds the history index of each action's call.
///
/// The search splits a queue's drain into one action per element. The drain counts as one call, and
/// belongs to the prefix only if all its actions do.
fn prefix_in_calls(prefix: Prefix, call_of_action: &[u32], actions: &dyn Contradiction) -> Prefix {
    let mut prefix = prefix.told(|action| call_of_action[action as usize]);
    let has_split_call = call_of_action.windows(2).any(|pair| pair[0] == pair[1]);
    if !has_split_call {
        return prefix;
    }
    let mut completed_actions: Vec<u32> = (0..call_of_action.len() as u32)
        .filter(|action| actions.call(*action).known)
        .collect();
    completed_actions.compact_sort_by_key(|action| actions.call(*action).ret);
    let mut completed_calls: Vec<u32> = completed_actions[..prefix.returned]
        .iter()
        .map(|action| call_of_action[*action as usize])
        .collect();
    // The actions of one call complete consecutively, so `dedup` leaves each call once.
    completed_calls.dedup();
    prefix.order.dedup();
    if completed_calls.last() == Some(&prefix.next) {
        // The prefix ends in the middle of a drain.
        completed_calls.pop();
        if prefix.order.last() == Some(&prefix.next) {
            prefix.order.pop();
        }
    }
    Prefix {
        returned: completed_calls.len(),
        last: completed_calls.last().copied(),
        ..prefix
    }
}

/// The history indexes of the `selected` calls.
fn indexes_of(calls: &Calls, selected: &[CallInput<'_>]) -> Vec<u32> {
    let invocations: LookupSet<Position> = selected.iter().map(|one| one.call).collect();
    let is_selected = |at: &u32| invocations.contains(&calls.calls[*at as usize].call);
    match selected {
        [] => Vec::new(),
        _ => (0..calls.calls.len() as u32).filter(is_selected).collect(),
    }
}

/// Selects the calls to display from `contradicting`, unless `explanation` has its own selection.
fn calls_to_show(calls: &Calls, contradicting: &[u32], explanation: &Explanation<'_>) -> Vec<u32> {
    // For a long counterexample, show only the last calls, where the violation becomes apparent.
    const SHOWN_IN_FULL_MAX: usize = 12;
    /// The number of calls to display from a counterexample that is too long to show in full.
    const TAIL_LENGTH: usize = 6;
    let call = |at: &u32| &calls.calls[*at as usize];
    if !explanation.displayed_calls.is_empty() {
        return indexes_of(calls, &explanation.displayed_calls);
    }
    let mut shown = contradicting.to_vec();
    if shown.len() > SHOWN_IN_FULL_MAX {
        shown.compact_sort_by_key(|at| call(at).ret);
        shown.drain(..shown.len() - TAIL_LENGTH);
        shown.sort_unstable();
    }
    shown
}

/// Explains `core` without knowledge of the object's kind. The explanation holds for the whole
/// history, whether or not the operations outside the core took effect. `precedes` is the real-time
/// order of two calls, and `describe` formats a call.
fn generic_reason(
    core: &Core,
    precedes: impl Fn(u32, u32) -> bool,
    describe: impl Fn(u32) -> String,
) -> String {
    let Some(certificate) = &core.certificate else {
        let when = match core.others {
            Others::AtAnyTime => "",
            Others::InTheirTime => " while they were in flight",
        };
        let calls = &core.calls;
        return match calls[..] {
            [one] => format!(
                "[{}] is impossible, regardless of what the other operations did{when}",
                describe(one)
            ),
            [one, two] if precedes(one, two) => format!(
                "[{}] cannot follow [{}], which completed before it was invoked",
                describe(two),
                describe(one)
            ),
            [one, two] => format!(
                "neither [{}] nor [{}] can be ordered before the other",
                describe(one),
                describe(two)
            ),
            _ => format!(
                "no order of these {} operations explains their results, regardless of what the others did{when}",
                calls.len()
            ),
        };
    };
    match *certificate {
        Certificate::NeverMade { observer } => {
            format!(
                "[{}] observed a value that was never written",
                describe(observer)
            )
        }
        Certificate::FromTheFuture { observer, maker } => format!(
            "[{}] observed a value first written by [{}], which was invoked after it returned",
            describe(observer),
            describe(maker)
        ),
        Certificate::Stale {
            maker,
            change,
            observer,
        } => {
            let (maker, after) = match maker {
                Some(maker) => (
                    format!("the value last written by [{}]", describe(maker)),
                    "afterward ",
                ),
                None => (
                    "the initial value, which was never rewritten".to_owned(),
                    "",
                ),
            };
            format!(
                "stale read: [{}] observed {maker}, but {after}[{}] wrote another value and completed before the read was invoked",
                describe(observer),
                describe(change)
            )
        }
        Certificate::Overtaken { other, observer } => format!(
            "stale read: [{}] observed the initial value, which was never rewritten, but [{}] had already read or written another value",
            describe(observer),
            describe(other)
        ),
        Certificate::Interleaved {
            before_one,
            after_one,
            before_two,
            after_two,
        } => format!(
            "two values were each written once, and neither can precede the other: [{}] returned before [{}] was invoked, and [{}] before [{}]",
            describe(before_one),
            describe(after_one),
            describe(before_two),
            describe(after_two)
        ),
    }
}
