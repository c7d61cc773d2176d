//! Resolves operations with unknown outcome from the results of others, before the search.
//!
//! An *observer* is a call whose result shows the effect of another operation. If only one
//! operation could have caused that effect, that operation took effect before the observer
//! completed. An operation whose effect is never observed can be dropped ([`Spec::settle`]). Each
//! resolved operation halves the number of subsets that the search may have to try.

use super::super::history::{Call, History, NEVER, Position};
use super::super::spec::{InferredOutcome, Spec};
use super::super::{Outcome, Refutation};
use zabsim_collections::CompactSort;

/// A history in which some unknown outcomes have been resolved, with a mapping back to the original
/// history.
pub(super) struct Settled<'a, A> {
    pub history: History<A>,
    original: &'a History<A>,
    /// For each call, its original index and the observer that resolved it, if any.
    origins: Vec<(u32, Option<u32>)>,
    /// For each event, its position in the original history. An invocation or completion that was
    /// moved maps to the original event that it now precedes.
    events: Vec<Position>,
}

/// A call that stays in the history.
struct Kept {
    /// The call's index in the original history.
    at: u32,
    /// The call that observed this call's effect. `None` if the outcome was not resolved.
    by: Option<u32>,
    /// The invocation and the completion, each as an original position and a tie-breaker.
    ends: [(Position, u32); 2],
}

impl<'a, A: Clone + PartialEq> Settled<'a, A> {
    /// Resolves as many unknown outcomes as possible. `None` if no operation can be resolved.
    pub fn of<S: Spec<Action = A>>(spec: &S, original: &'a History<A>) -> Option<Settled<'a, A>> {
        let calls = original.calls();
        if calls.iter().all(|call| call.known) {
            return None;
        }
        let ret = |at: u32| calls[at as usize].ret;
        let mut resolutions = spec.settle(calls);
        // Ignore a resolution whose observer completed before the operation was invoked. That is a
        // violation, which the search will report.
        resolutions.retain(|(at, inferred)| match inferred {
            InferredOutcome::Nothing => true,
            InferredOutcome::Seen { by, .. } => calls[*at as usize].call < ret(*by),
        });
        if resolutions.is_empty() {
            return None;
        }
        let mut inferred: Vec<Option<InferredOutcome>> = vec![None; calls.len()];
        for (at, resolution) in resolutions {
            inferred[at as usize] = Some(resolution);
        }
        // The tie-breaker of events that keep their position. It is the maximum, so an event that
        // is moved to the same position sorts first.
        const ORIGINAL: u32 = u32::MAX;
        let mut kept: Vec<Kept> = Vec::new();
        let mut sort_keys: Vec<(Position, u32)> = Vec::new();
        for (at, call) in (0u32..).zip(calls) {
            let own = [(call.call, ORIGINAL), (call.ret, ORIGINAL)];
            let (by, ends) = match inferred[at as usize] {
                Some(InferredOutcome::Nothing) => continue,
                // Delay the invocation only if the call has no deadline, because a deadline could
                // precede the delayed invocation.
                Some(InferredOutcome::Seen { by, from }) if call.ret == NEVER => {
                    let call = match from > call.call {
                        true => (from, at),
                        false => own[0],
                    };
                    (Some(by), [call, (ret(by), at)])
                }
                Some(InferredOutcome::Seen { by, .. }) if ret(by) < call.ret => {
                    (Some(by), [own[0], (ret(by), at)])
                }
                Some(InferredOutcome::Seen { by, .. }) => (Some(by), own),
                None => (None, own),
            };
            sort_keys.extend(ends.into_iter().filter(|end| end.0 != NEVER));
            kept.push(Kept { at, by, ends });
        }
        sort_keys.sort_unstable();
        // `History` requires invocation order.
        kept.compact_sort_by_key(|kept| kept.ends[0]);
        let new_position = |key: (Position, u32)| match key.0 {
            NEVER => NEVER,
            _ => sort_keys.partition_point(|other| *other < key) as Position,
        };
        let settled = kept.iter().map(|Kept { at, by, ends }| {
            let call = calls[*at as usize].clone();
            let [begin, end] = ends.map(new_position);
            Call {
                call: begin,
                ret: end,
                known: call.known || by.is_some(),
                action: call.action,
            }
        });
        Some(Settled {
            history: History::new(settled.collect()),
            original,
            origins: kept.iter().map(|kept| (kept.at, kept.by)).collect(),
            events: sort_keys.into_iter().map(|(event, _)| event).collect(),
        })
    }

    /// Maps an outcome back to the original history.
    pub fn to_original(&self, outcome: Outcome) -> Outcome {
        let event = |at: Position| {
            let event = self.events.get(at as usize).copied();
            event.unwrap_or(self.original.span())
        };
        match outcome {
            Outcome::Legal(order) => {
                let original_index = |at: u32| self.origins[at as usize].0;
                Outcome::Legal(order.into_iter().map(original_index).collect())
            }
            Outcome::Illegal(Refutation::Exhausted { reached, call }) => {
                let (at, by) = self.origins[call as usize];
                Outcome::Illegal(Refutation::Exhausted {
                    reached: event(reached),
                    call: by.unwrap_or(at),
                })
            }
            Outcome::Unknown { reached, limit, .. } => Outcome::Unknown {
                reached: event(reached),
                of: self.original.span(),
                limit,
            },
            Outcome::Illegal(Refutation::Certificate(_)) => {
                unreachable!("the search never returns a certificate")
            }
        }
    }
}
