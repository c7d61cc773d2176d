//! Explains violations of mutexes: two holders, an invalid release, or a non-increasing fencing
//! token.
//!
//! The *core* is the set of conflicting calls that the linearizability search found. Each
//! explanation returns `None` if its pattern does not match.

use super::{Explanation, PATTERN_SEARCH_CALLS_MAX, Violation, caller, is_before, times};
use crate::intake::CallInput;
use crate::intake::calls::CallOutcome;
use crate::linear::Position;
use zabsim_collections::CompactSort;

/// Every pair of calls, with the one that is earlier in the list first.
fn pairs_of<'c, 'a>(
    calls: &'c [CallInput<'a>],
) -> impl Iterator<Item = (CallInput<'a>, CallInput<'a>)> + 'c {
    let after = calls.iter().enumerate();
    after.flat_map(|(at, first)| calls[at + 1..].iter().map(|second| (*first, *second)))
}

impl<'a> Violation<'a> {
    /// The successful calls of the operation `f` in the core, in completion order.
    fn successes_in_core(&self, f: &'static str) -> Vec<CallInput<'a>> {
        let is_match = |call: &&CallInput<'a>| call.f == f && call.fate == CallOutcome::Ok;
        self.core.iter().filter(is_match).copied().collect()
    }

    /// Explains a violation of a mutex that only its holder may release.
    pub(super) fn explain_mutex(&self) -> Option<Explanation<'a>> {
        let of_process = |f: &'static str, process: i64| {
            self.all()
                .filter(move |call| call.f == f && call.process == process)
        };
        let released = self.successes_in_core("release");
        for release in &released {
            if of_process("acquire", release.process).all(|acquire| acquire.call > release.ret) {
                return Some(self.release_by_non_holder(release));
            }
        }
        let mut pairs = released.iter().zip(released.iter().skip(1));
        let double_release = pairs.find(|(first, second)| {
            let is_between = |by: CallInput<'_>| by.ret > first.call && by.call < second.ret;
            first.process == second.process && !of_process("acquire", first.process).any(is_between)
        });
        if let Some((release, _)) = double_release {
            let caller = caller(release);
            return Some(
                format!("{caller} released the lock twice without acquiring it in between").into(),
            );
        }
        if let Some(explanation) = self.non_increasing_token() {
            return Some(explanation);
        }
        let acquired = self.successes_in_core("acquire");
        // The first process certainly still held the lock only if it invoked no release between the
        // completions of the two acquires.
        let is_still_held = |(first, second): &(CallInput<'a>, CallInput<'a>)| {
            let mut releases = of_process("release", first.process);
            releases.all(|release| release.call < first.ret || release.call > second.ret)
        };
        let (first, second) = pairs_of(&acquired).find(is_still_held)?;
        let released =
            of_process("release", first.process).find(|release| release.call > first.ret);
        let failed_release = self.group.iter().map(|(_, call)| *call).find(|call| {
            call.f == "release"
                && call.process == first.process
                && call.fate == CallOutcome::Refused
                && call.call > first.ret
        });
        let cause = match (released, failed_release) {
            _ if first.process == second.process => {
                format!("{} acquired it twice", caller(&first))
            }
            (None, None) => format!("{} never released it", caller(&first)),
            (None, Some(_)) => format!("the release of {} failed", caller(&first)),
            (Some(_), _) => format!(
                "{} released it only after {} had acquired it",
                caller(&first),
                caller(&second)
            ),
        };
        let holders = if first.process == second.process {
            "a held lock was acquired"
        } else {
            "two processes hold the lock"
        };
        let late_release = released.filter(|release| release.call > second.ret);
        let calls: Vec<CallInput<'a>> = [first, second].into_iter().chain(late_release).collect();
        Some(self.explanation_for(format!("{holders}: {cause}"), &calls))
    }

    /// Explains a release by a process that had not acquired the lock.
    fn release_by_non_holder(&self, release: &CallInput<'a>) -> Explanation<'a> {
        let by = caller(release);
        let is_released = |acquire: &CallInput<'a>| {
            let mut releases = self.all().filter(|other| other.f == "release");
            releases.any(|other| {
                other.process == acquire.process
                    && other.call > acquire.ret
                    && other.call < release.ret
            })
        };
        let acquired = self.all().filter(|call| {
            call.f == "acquire" && call.fate == CallOutcome::Ok && is_before(call, release)
        });
        let holder = acquired
            .filter(|acquire| !is_released(acquire))
            .max_by_key(|call| call.ret);
        match holder {
            Some(holder) => Explanation {
                cited_calls: vec![holder],
                ..format!("{by} released the lock, but {} held it", caller(&holder)).into()
            },
            None => format!("{by} released the lock without having acquired it").into(),
        }
    }

    /// Finds a fencing token that does not exceed an earlier one, preferably in the core.
    fn non_increasing_token(&self) -> Option<Explanation<'a>> {
        let token = |call: &CallInput<'_>| call.token();
        let is_not_increasing = |(first, second): &(CallInput<'a>, CallInput<'a>)| {
            is_before(first, second) && token(second).is_some() && token(second) <= token(first)
        };
        let succeeded = self.succeeded().filter(|call| call.f == "acquire");
        let mut all: Vec<CallInput<'a>> = succeeded.take(PATTERN_SEARCH_CALLS_MAX).collect();
        all.compact_sort_by_key(|call| call.ret);
        let (first, second) = (pairs_of(&self.successes_in_core("acquire"))
            .find(is_not_increasing))
        .or_else(|| pairs_of(&all).find(is_not_increasing))?;
        let reason = format!(
            "{} received fencing token {}, but {} had already received {}",
            caller(&second),
            token(&second)?,
            caller(&first),
            token(&first)?
        );
        Some(self.explanation_for(reason, &[first, second]))
    }

    /// Explains a violation of a mutex that any process may release. Acquisitions and releases must
    /// then alternate.
    pub(super) fn explain_ownerless_mutex(&self) -> Option<Explanation<'a>> {
        if let Some(explanation) = self.non_increasing_token() {
            return Some(explanation);
        }
        let (acquired, released) = (
            self.successes_in_core("acquire"),
            self.successes_in_core("release"),
        );
        let end = |calls: &[CallInput<'a>]| calls.iter().map(|call| call.ret).max();
        if let Some(end) = end(&released) {
            let before = self.calls_between("acquire", 0, end).len();
            if before < released.len() {
                return Some(match (&released[..], before) {
                    ([release], _) => format!(
                        "{} released the lock before any process acquired it",
                        caller(release)
                    )
                    .into(),
                    (_, 0) => "the lock was released before any process acquired it".into(),
                    (all, _) => format!(
                        "the lock was released {} but acquired at most {}",
                        times(all.len()),
                        times(before)
                    )
                    .into(),
                });
            }
        }
        // Look for too many acquires between releases, and then for the reverse.
        let directions = [
            (&acquired, "acquired", "release", "released"),
            (&released, "released", "acquire", "acquired"),
        ];
        for (all, verb, opposite, opposite_verb) in directions {
            let begin = all.iter().map(|call| call.call).min();
            let (Some(begin), Some(end)) = (begin, end(all)) else {
                continue;
            };
            let between = self.calls_between(opposite, begin, end);
            if between.len() + 1 >= all.len() {
                continue;
            }
            if let ([first, second], []) = (&all[..], &between[..]) {
                let by = match first.process == second.process {
                    true => format!("both times by {}", caller(first)),
                    false => format!("by {} and by {}", caller(first), caller(second)),
                };
                return Some(
                    format!(
                        "the lock was {verb} twice, {by}, without being {opposite_verb} in between"
                    )
                    .into(),
                );
            }
            let counts = format!(
                "{verb} {} but {opposite_verb} at most {} in between",
                times(all.len()),
                times(between.len())
            );
            return Some(match last_unmatched_pair(all, &between) {
                Some([first, second]) if all.len() > 3 => {
                    let both = match (verb, first.process == second.process) {
                        ("acquired", true) => format!("{} holds the lock twice", caller(&first)),
                        ("acquired", false) => {
                            format!(
                                "{} and {} both hold the lock",
                                caller(&first),
                                caller(&second)
                            )
                        }
                        (_, true) => format!("{} released a free lock", caller(&first)),
                        (_, false) => format!(
                            "{} and {} both released the lock, but only one could have held it",
                            caller(&first),
                            caller(&second)
                        ),
                    };
                    Explanation {
                        displayed_calls: vec![first, second],
                        ..format!("{both}: it was {counts}").into()
                    }
                }
                _ => format!("the lock was {counts}").into(),
            });
        }
        None
    }

    /// The calls of operation `f` that may have taken effect between two positions.
    fn calls_between(&self, f: &'static str, begin: Position, end: Position) -> Vec<CallInput<'a>> {
        let all = self.all();
        all.filter(|call| call.f == f && call.ret > begin && call.call < end)
            .collect()
    }
}

/// Picks the two acquires to display: those that complete after the last release starts. `all`
/// holds the acquires, and `between` holds the releases in the same period. Applies only if the
/// acquires outnumber the releases by two.
///
/// Returns `None` if there are not exactly two such acquires, or if the last release overlaps
/// another release. Also works with the roles of acquires and releases swapped.
fn last_unmatched_pair<'a>(
    all: &[CallInput<'a>],
    between: &[CallInput<'a>],
) -> Option<[CallInput<'a>; 2]> {
    let last = *between.iter().max_by_key(|call| call.call)?;
    let is_last = |other: &CallInput<'_>| other.call == last.call || is_before(other, &last);
    let after = all.iter().filter(|call| call.ret > last.call);
    match after.copied().collect::<Vec<CallInput<'a>>>()[..] {
        [first, second] if all.len() == between.len() + 2 && between.iter().all(is_last) => {
            Some([first, second])
        }
        _ => None,
    }
}
