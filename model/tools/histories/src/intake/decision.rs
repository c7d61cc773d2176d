//! Runs the linearizability search on a translated history. The history consists of independent
//! parts, usually one for each key, and is linearizable if every part is.
//!
//! The search is monomorphized here for each model, so callers that explain a violation need no
//! generics.

use super::calls::Calls;
use super::locks::{BoundLock, LockParts};
use super::object::Object;
use super::parts::{Bound, Part};
use crate::linear::models::Bank;
use crate::linear::{
    self, Budget, Call, Core, Effort, History, Limit, Outcome, Refutation, Spec, Start,
    check_alternatives, check_parts, find_core,
};

/// The result of the search.
pub enum Decision {
    /// The history is linearizable.
    Legal {
        /// The number of independent parts that were checked.
        parts: usize,
    },
    /// The history is not linearizable.
    Illegal(Refuted),
    /// The search reached its effort or memory limit.
    Unknown {
        /// The key or element that is undecided.
        part: String,
        /// The number of that part's events that the search could linearize.
        reached: u32,
        /// The total number of events in that part.
        of: u32,
        /// The limit that was reached.
        limit: Limit,
    },
}

/// A part of a history that is not linearizable.
pub struct Refuted {
    /// The model of the part.
    pub object: Object,
    /// The key or element. Empty if the history has a single object.
    pub name: String,
    /// For each call of the part, its index in the whole history.
    pub places: Vec<u32>,
    /// The number of search steps available for explaining the violation.
    pub effort: Effort,
    /// The part's calls and specification.
    pub contradiction: Box<dyn Contradiction>,
}

/// A non-linearizable history whose model type has been erased.
pub trait Contradiction {
    /// The interval of the call with index `at`, and whether its outcome is known.
    fn call(&self, at: u32) -> Call<()>;

    /// Finds a small set of calls that is not linearizable by itself. See [`linear::core`].
    fn core(&mut self, effort: Effort) -> Core;

    /// Replaces `core` with a counterexample made from `calls`, a set that the caller expects to
    /// conflict. Returns `core` unchanged if `calls` are linearizable. See
    /// [`linear::replace_core`].
    fn replace_core(&mut self, core: Core, calls: &[u32], effort: Effort) -> Core;
}

/// Implements [`Contradiction`] for a concrete model.
struct RefutedHistory<S: Spec> {
    spec: S,
    history: History<S::Action>,
    refutation: Refutation,
    start: Start,
}

impl<S: Spec> Contradiction for RefutedHistory<S> {
    fn call(&self, at: u32) -> Call<()> {
        self.history.calls()[at as usize].clone().map(drop)
    }

    fn core(&mut self, effort: Effort) -> Core {
        let (history, refutation) = (&self.history, &self.refutation);
        find_core(&mut self.spec, history, refutation, effort, self.start)
    }

    fn replace_core(&mut self, core: Core, calls: &[u32], effort: Effort) -> Core {
        linear::replace_core(&mut self.spec, &self.history, core, calls, effort)
    }
}

/// The maximum number of search steps for explaining a violation. The limit is low because the
/// verdict is already known, and the user is waiting for it.
const EXPLANATION_EFFORT_MAX: u64 = 20_000_000;

/// Checks a history. At least three quarters of `effort` go to the verdict, and the rest is
/// reserved for explaining a violation.
pub fn decide(calls: &Calls, bound: Bound, effort: Effort) -> Decision {
    match bound {
        // A key-value history without appends is checked as registers. Report it under the model
        // that its operation names indicate.
        Bound::Registers(parts) => decide_parts(parts, effort, register_model(calls)),
        Bound::Texts(parts) => decide_parts(parts, effort, Object::Kv),
        Bound::Sets(parts) => decide_parts(parts, effort, Object::Set),
        Bound::Counter(parts) => decide_parts(parts, effort, Object::Counter),
        Bound::Queue(parts) => decide_parts(parts, effort, Object::Queue),
        Bound::Drained(parts) => decide_parts(parts, effort, Object::Queue),
        Bound::Mutex(parts) => decide_parts(parts, effort, Object::Mutex),
        Bound::Fenced(parts) => decide_parts(parts, effort, Object::Mutex),
        Bound::OwnerlessMutex(parts) => decide_parts(parts, effort, Object::OwnerlessMutex),
        Bound::OwnerlessFenced(parts) => decide_parts(parts, effort, Object::OwnerlessMutex),
        Bound::Bags(parts) => decide_parts(parts, effort, Object::UnorderedQueue),
        Bound::Transactions(parts) => decide_parts(parts, effort, Object::MultiRegister),
        Bound::Banks(banks) => decide_banks(banks, effort),
        Bound::Etcd(parts) => decide_parts(parts, effort, Object::Etcd),
    }
}

/// Like [`decide`], for a reentrant mutex or a semaphore. A refuted part has [`Object::Mutex`] as
/// its object.
pub fn decide_lock(bound: BoundLock, effort: Effort) -> Decision {
    match bound.parts {
        LockParts::Reentrant(parts) => decide_parts(parts, effort, Object::Mutex),
        LockParts::Semaphore(parts) => decide_parts(parts, effort, Object::Mutex),
    }
}

/// Checks each bank. The initial balances may be unknown, so a bank passes if its history is
/// linearizable from at least one candidate set of balances.
fn decide_banks(banks: Vec<Vec<Part<Bank>>>, effort: Effort) -> Decision {
    let count = banks.len();
    let explanation_effort = explanation_effort(effort);
    let mut budget = Budget::new(Effort(effort.0 - explanation_effort.0));
    for (checked, mut candidates) in banks.into_iter().enumerate() {
        let alternatives = candidates.iter().map(|part| (&part.spec, &part.history));
        let alternatives: Vec<_> = alternatives.collect();
        let share = budget.left() / (count - checked) as u64;
        let (at, outcome) =
            budget.with_sub_budget(share, |budget| check_alternatives(&alternatives, budget));
        let part = candidates.swap_remove(at);
        if let Some(failure) = failure(part, outcome, explanation_effort, Object::Bank) {
            return failure;
        }
    }
    Decision::Legal { parts: count }
}

/// The share of `effort` that is reserved for an explanation.
fn explanation_effort(effort: Effort) -> Effort {
    Effort((effort.0 / 4).min(EXPLANATION_EFFORT_MAX))
}

/// Infers the original model from the operation names, for a history that was checked as registers.
fn register_model(calls: &Calls) -> Object {
    let inferred = calls.calls.iter().find_map(|call| match call.f.as_str() {
        "get" | "put" => Some(Object::Kv),
        "cas" => Some(Object::Cas),
        _ => None,
    });
    inferred.unwrap_or(Object::Register)
}

/// Checks all `parts`, and reports one that is not linearizable or is undecided, if there is any.
/// `object` is the model to name in the result.
fn decide_parts<S: Spec + 'static>(
    parts: Vec<Part<S>>,
    effort: Effort,
    object: Object,
) -> Decision {
    let count = parts.len();
    let mut labels = Vec::new();
    let mut objects: Vec<(S, History<S::Action>)> = Vec::new();
    for part in parts {
        labels.push((part.name, part.places));
        objects.push((part.spec, part.history));
    }
    let explanation_effort = explanation_effort(effort);
    let verdict_effort = Effort(effort.0 - explanation_effort.0);
    let Some((at, outcome)) = check_parts(&mut objects, verdict_effort) else {
        return Decision::Legal { parts: count };
    };
    let (name, places) = labels.swap_remove(at);
    let (spec, history) = objects.swap_remove(at);
    let part = Part {
        name,
        spec,
        history,
        places,
    };
    failure(part, outcome, explanation_effort, object).unwrap_or(Decision::Legal { parts: count })
}

/// The decision that reports the `outcome` of checking `part`, or `None` if the part is
/// linearizable. `object` is the model to name in the result.
fn failure<S: Spec + 'static>(
    part: Part<S>,
    outcome: Outcome,
    explanation_effort: Effort,
    object: Object,
) -> Option<Decision> {
    let Part {
        name,
        spec,
        history,
        places,
    } = part;
    Some(match outcome {
        Outcome::Legal(_) => return None,
        Outcome::Unknown { reached, of, limit } => Decision::Unknown {
            part: name,
            reached,
            of,
            limit,
        },
        Outcome::Illegal(refutation) => Decision::Illegal(Refuted {
            object,
            name,
            places,
            effort: explanation_effort,
            contradiction: Box::new(RefutedHistory {
                spec,
                history,
                refutation,
                start: match object {
                    Object::MultiRegister => Start::Analysis,
                    _ => Start::Search,
                },
            }),
        }),
    })
}

/// Whether the search finds a linearization of each part within `effort`. Supports counters, FIFO
/// queues and banks, and returns false for other models.
pub fn is_legal(bound: Bound, effort: Effort) -> bool {
    /// Whether the search finds a linearization of every part.
    fn all<S: Spec>(parts: Vec<Part<S>>, effort: Effort) -> bool {
        let parts = parts.into_iter().map(|part| (part.spec, part.history));
        check_parts(&mut parts.collect::<Vec<_>>(), effort).is_none()
    }
    match bound {
        Bound::Counter(parts) => all(parts, effort),
        Bound::Queue(parts) => all(parts, effort),
        Bound::Drained(parts) => all(parts, effort),
        Bound::Banks(banks) => {
            let mut banks = banks.into_iter();
            banks.all(|candidates| {
                candidates
                    .into_iter()
                    .any(|candidate| all(vec![candidate], effort))
            })
        }
        _ => false,
    }
}
