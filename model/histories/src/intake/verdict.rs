//! The verdict on a history that was read, in words.

use super::bind::{Bound, Object, Part};
use super::calls::Calls;
use super::keys::CallInput;
use super::words::{self, Told};
use crate::linear::models::Bank;
use crate::linear::refute::Certificate;
use crate::linear::{
    self, Core, Effort, History, Limit, Others, Outcome, Prefix, Refutation, Spec, check_parts,
    told_by,
};
use zabsim_collections::CompactSort;

/// Whether a history is linearizable.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Verdict {
    /// It is; so many parts were decided, each for itself.
    Legal {
        /// How many.
        parts: usize,
    },
    /// It is not.
    Illegal(Counterexample),
    /// There was no answer within the effort and the memory that it may take.
    Unknown {
        /// Which part was left open.
        part: String,
        /// How many of its events an order was found for.
        reached: u32,
        /// Of how many.
        of: u32,
        /// What ended the search.
        limit: Limit,
    },
}

/// What proves that a history has no order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Counterexample {
    /// The key or element that it is about; empty: the object is one.
    pub part: String,
    /// The calls that contradict each other, by their place among all calls.
    pub calls: Vec<u32>,
    /// Those that a person looks at: where there are many, the ones that the reason speaks of, or the last.
    pub shown: Vec<u32>,
    /// Others that the reason speaks of.
    pub named: Vec<u32>,
    /// Whether the reason is in the words of the object, so that nothing else is needed to see what is wrong.
    pub is_plain: bool,
    /// Whether none of them can be left out.
    pub is_minimal: bool,
    /// Why they do, in a sentence.
    pub reason: String,
    /// What that follows from, a sentence each, where it takes several.
    pub steps: Vec<String>,
    /// The beginning of the part that has an order. Its calls too are told by their place among all calls.
    pub prefix: Prefix,
}

/// What it may take to say why, at most: a person waits for it who knows already that something is wrong.
const EXPLAINING_MAX: u64 = 20_000_000;
/// Which part of that is spent at first: mostly a sentence is found by then that needs no more.
const AT_FIRST: u64 = 20;
/// And what is spent at first for each call at least, since every attempt looks at all of them.
const A_CALL: u64 = 64;

/// Decides a history. The effort is for all of it: three quarters for the verdict, and at most one quarter to say why, if there is
/// something to say.
pub fn decide(calls: &Calls, bound: Bound, effort: Effort) -> Verdict {
    match bound {
        // Registers and stores alike: a store's operations have other names.
        Bound::Registers(parts) => decide_parts(calls, parts, effort, registers_of(calls)),
        Bound::Texts(parts) => decide_parts(calls, parts, effort, Object::Kv),
        Bound::Sets(parts) => decide_parts(calls, parts, effort, Object::Set),
        Bound::Counter(parts) => decide_parts(calls, parts, effort, Object::Counter),
        Bound::Queue(parts) => decide_parts(calls, parts, effort, Object::Queue),
        Bound::Drained(parts) => decide_parts(calls, parts, effort, Object::Queue),
        Bound::Mutex(parts) => decide_parts(calls, parts, effort, Object::Mutex),
        Bound::Fenced(parts) => decide_parts(calls, parts, effort, Object::Mutex),
        Bound::OwnerlessMutex(parts) => decide_parts(calls, parts, effort, Object::OwnerlessMutex),
        Bound::OwnerlessFenced(parts) => decide_parts(calls, parts, effort, Object::OwnerlessMutex),
        Bound::Bags(parts) => decide_parts(calls, parts, effort, Object::UnorderedQueue),
        Bound::Transactions(parts) => decide_parts(calls, parts, effort, Object::MultiRegister),
        Bound::Banks(banks) => decide_banks(calls, banks, effort),
        Bound::Etcd(parts) => decide_parts(calls, parts, effort, Object::Etcd),
    }
}

/// Each bank is right if it is with one of the ways in which it may have begun.
fn decide_banks(calls: &Calls, banks: Vec<Vec<Part<Bank>>>, effort: Effort) -> Verdict {
    let count = banks.len();
    let effort = Effort(effort.0 / banks.iter().map(Vec::len).sum::<usize>().max(1) as u64);
    let deciding = Effort(effort.0 - explaining(effort).0);
    for mut ways in banks {
        // What explains the most is the nearest; only that one is worth a reason. One that is unknown may be right.
        let mut nearest = None;
        for (at, way) in ways.iter().enumerate() {
            let mut bank = [(way.spec.clone(), way.history.clone())];
            let explained = match check_parts(&mut bank, deciding) {
                None | Some((_, Outcome::Legal(_))) => {
                    nearest = None;
                    break;
                }
                Some((_, Outcome::Unknown { reached, .. })) => (true, reached),
                Some((_, Outcome::Illegal(Refutation::Exhausted { reached, .. }))) => {
                    (false, reached)
                }
                Some((_, Outcome::Illegal(Refutation::Certificate(_)))) => (false, 0),
            };
            nearest = nearest.max(Some((explained, at)));
        }
        if let Some((_, at)) = nearest {
            return decide_parts(calls, vec![ways.swap_remove(at)], effort, Object::Bank);
        }
    }
    Verdict::Legal { parts: count }
}

/// What may be spent of an effort to say why.
fn explaining(effort: Effort) -> Effort {
    Effort((effort.0 / 4).min(EXPLAINING_MAX))
}

/// Which object the calls of registers are in the words of.
fn registers_of(calls: &Calls) -> Object {
    let has = |f: &str| calls.calls.iter().any(|call| call.f == f);
    if has("get") || has("put") {
        Object::Kv
    } else if has("cas") {
        Object::Cas
    } else {
        Object::Register
    }
}

fn decide_parts<S: Spec>(
    calls: &Calls,
    parts: Vec<Part<S>>,
    effort: Effort,
    object: Object,
) -> Verdict {
    let count = parts.len();
    let mut labels = Vec::new();
    let mut objects: Vec<(S, History<S::Action>)> = Vec::new();
    for part in parts {
        labels.push((part.name, part.places));
        objects.push((part.spec, part.history));
    }
    let explaining = explaining(effort);
    let deciding = Effort(effort.0 - explaining.0);
    let Some((at, outcome)) = check_parts(&mut objects, deciding) else {
        return Verdict::Legal { parts: count };
    };
    let (name, places) = labels.swap_remove(at);
    let (spec, history) = objects.swap_remove(at);
    match outcome {
        Outcome::Legal(_) => Verdict::Legal { parts: count },
        Outcome::Unknown { reached, of, limit } => Verdict::Unknown {
            part: name,
            reached,
            of,
            limit,
        },
        Outcome::Illegal(refutation) => {
            let part = Part {
                name,
                spec,
                history,
                places,
            };
            Verdict::Illegal(explain(calls, object, part, &refutation, explaining))
        }
    }
}

/// Says why a part has no order.
fn explain<S: Spec>(
    calls: &Calls,
    object: Object,
    part: Part<S>,
    refutation: &Refutation,
    effort: Effort,
) -> Counterexample {
    let Part {
        name,
        mut spec,
        history,
        places,
    } = part;
    let place = |at: u32| places[at as usize];
    let say = |at: u32| calls.calls[place(at) as usize].to_string();
    let is_over =
        |one: u32, two: u32| history.calls()[one as usize].ret < history.calls()[two as usize].call;
    let placed = |core: &Core| {
        let mut placed: Vec<u32> = core.calls.iter().copied().map(place).collect();
        // A drain is one call, however much of what it took is part of it.
        placed.dedup();
        placed
    };
    let first = Effort(
        (effort.0 / AT_FIRST)
            .max(A_CALL * history.len() as u64)
            .min(effort.0),
    );
    let mut core = linear::core(&mut spec, &history, refutation, first);
    let mut contradicting = placed(&core);
    let mut told = words::sentence(calls, object, &contradicting);
    if !core.is_minimal && told.as_ref().is_none_or(|told| told.instead.is_empty()) {
        core = linear::core(&mut spec, &history, refutation, effort);
        contradicting = placed(&core);
        told = words::sentence(calls, object, &contradicting);
    }
    let mut told = told.unwrap_or_else(|| Told {
        is_plain: false,
        ..reason(&core, is_over, say).into()
    });
    if !told.instead.is_empty() {
        let others = places_of(calls, &told.instead);
        let is_known = |at: &u32| history.calls()[*at as usize].known;
        let is_one = |at: &u32| others.contains(&place(*at)) && is_known(at);
        let others: Vec<u32> = (0..places.len() as u32).filter(is_one).collect();
        core = told_by(&mut spec, &history, core, &others, effort);
        contradicting = placed(&core);
        told.named.append(&mut told.instead);
    }
    let is_beside = |call: &CallInput<'_>| {
        let mut all = contradicting.iter();
        all.all(|at| calls.calls[*at as usize].call != call.call)
    };
    told.named.retain(is_beside);
    Counterexample {
        part: name,
        shown: shown(calls, &contradicting, &told),
        named: places_of(calls, &told.named),
        is_plain: told.is_plain,
        reason: told.reason,
        steps: told.steps,
        calls: contradicting,
        is_minimal: core.is_minimal,
        prefix: core.prefix.told(place),
    }
}

/// Where calls stand among all.
fn places_of(calls: &Calls, of: &[CallInput<'_>]) -> Vec<u32> {
    let is_one = |at: &u32| {
        of.iter()
            .any(|one| one.call == calls.calls[*at as usize].call)
    };
    match of {
        [] => Vec::new(),
        _ => (0..calls.calls.len() as u32).filter(is_one).collect(),
    }
}

/// What is shown of the calls that contradict each other.
fn shown(calls: &Calls, contradicting: &[u32], told: &Told<'_>) -> Vec<u32> {
    // More of them nobody reads; the last belong to every contradiction that is complete there.
    const MANY: usize = 12;
    const LAST: usize = 6;
    let call = |at: &u32| &calls.calls[*at as usize];
    if !told.shown.is_empty() {
        return places_of(calls, &told.shown);
    }
    let mut shown = contradicting.to_vec();
    if shown.len() > MANY {
        shown.compact_sort_by_key(|at| call(at).ret);
        shown.drain(..shown.len() - LAST);
        shown.sort_unstable();
    }
    shown
}

/// Why a core has no order. Each sentence is true of the whole history too, and says no more than that all other operations may have
/// happened or not.
fn reason(core: &Core, is_over: impl Fn(u32, u32) -> bool, say: impl Fn(u32) -> String) -> String {
    let Some(certificate) = &core.certificate else {
        let when = match core.others {
            Others::AtAnyTime => "",
            Others::InTheirTime => " while they were under way",
        };
        let calls = &core.calls;
        return match calls[..] {
            [one] => format!(
                "[{}] could not happen, whatever the others did{when}",
                say(one)
            ),
            [one, two] if is_over(one, two) => format!(
                "[{}] cannot have come after [{}], which was over before it began",
                say(two),
                say(one)
            ),
            [one, two] => format!(
                "neither [{}] nor [{}] can have come before the other",
                say(one),
                say(two)
            ),
            _ => format!(
                "no order of these {} explains what they observed, whatever the others did{when}",
                calls.len()
            ),
        };
    };
    match *certificate {
        Certificate::NeverMade { observer } => {
            format!("[{}] observed what nobody ever wrote", say(observer))
        }
        Certificate::FromTheFuture { observer, maker } => format!(
            "[{}] observed what was written by [{}] at the earliest, which was called only after it had returned",
            say(observer),
            say(maker)
        ),
        Certificate::Stale {
            maker,
            change,
            observer,
        } => {
            let (maker, after) = match maker {
                Some(maker) => (
                    format!("what [{}] wrote, and nobody after it", say(maker)),
                    "after that ",
                ),
                None => (
                    "what was there at first, and nobody wrote again".to_owned(),
                    "",
                ),
            };
            format!(
                "a stale observation: [{}] observed {maker}; but {after}[{}] was called, which wrote something else and returned \
                 before the observer was called",
                say(observer),
                say(change)
            )
        }
        Certificate::Overtaken { other, observer } => format!(
            "[{}] observed what was there at first and what nobody wrote again, although [{}], which saw or wrote \
             something else, had returned before it was called",
            say(observer),
            say(other)
        ),
        Certificate::Interleaved {
            before_one,
            after_one,
            before_two,
            after_two,
        } => format!(
            "two values, each written once, and neither can come before the other: [{}] returned before [{}] was called, and \
             [{}] before [{}]",
            say(before_one),
            say(after_one),
            say(before_two),
            say(after_two)
        ),
    }
}
