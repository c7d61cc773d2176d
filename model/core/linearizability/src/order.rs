//! Verifies a proposed linearization by replaying it.
//!
//! An order is a linearization if it contains every call with known outcome exactly once, respects
//! real time, and produces every observed result (Herlihy and Wing, TOPLAS 1990, section 2). To
//! check real time, the replay compares each call's completion with the latest invocation among the
//! calls ordered before it. A replay therefore takes O(n log n) at most.
//!
//! Success proves linearizability. Failure rejects only this order. [`check`](super::check)
//! verifies every order that the search finds.

use super::history::{History, NEVER, Position};
use super::spec::Spec;

/// The reason why an order is not a linearization.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OrderError {
    /// A call with known outcome is missing, or a call appears twice.
    Turns {
        /// The index of the call.
        call: u32,
    },
    /// A call's result differs from the specification's.
    Answer {
        /// The index of the call.
        call: u32,
    },
    /// The order violates real time.
    RealTime {
        /// The call that completed first.
        earlier: u32,
        /// A call that was invoked after `earlier` completed, but is ordered before `earlier`.
        later: u32,
    },
}

/// Verifies the order given by `turns`, which holds a sequence number for each call, or `None` for
/// a call that had no effect. Among calls with the same number, updates precede read-only calls.
/// Any remaining tie is broken by invocation order.
pub fn replay<S: Spec>(
    spec: &mut S,
    history: &History<S::Action>,
    turns: &[Option<u64>],
) -> Result<(), OrderError> {
    let calls = history.calls();
    let mut order: Vec<(u64, bool, u32)> = Vec::with_capacity(calls.len());
    for (at, call) in calls.iter().enumerate() {
        match turns[at] {
            Some(turn) => order.push((turn, spec.is_pure(&call.action, call.known), at as u32)),
            None if call.known => return Err(OrderError::Turns { call: at as u32 }),
            None => {}
        }
    }
    if !order.is_sorted() {
        order.sort_unstable();
    }
    replay_calls(spec, history, order.into_iter().map(|(.., at)| at))
}

/// Replays an order given as the indexes of the calls that took effect.
pub fn replay_order<S: Spec>(
    spec: &mut S,
    history: &History<S::Action>,
    order: &[u32],
) -> Result<(), OrderError> {
    let mut placed = vec![false; history.len()];
    for at in order {
        if std::mem::replace(&mut placed[*at as usize], true) {
            return Err(OrderError::Turns { call: *at });
        }
    }
    let mut calls = history.calls().iter().zip(placed);
    if let Some(missing) = calls.position(|(call, placed)| call.known && !placed) {
        return Err(OrderError::Turns {
            call: missing as u32,
        });
    }
    replay_calls(spec, history, order.iter().copied())
}

/// Applies the calls in `order`, checking real time and each result.
fn replay_calls<S: Spec>(
    spec: &mut S,
    history: &History<S::Action>,
    order: impl Iterator<Item = u32>,
) -> Result<(), OrderError> {
    let calls = history.calls();
    let mut state = spec.initial();
    // The last-invoked call among those replayed so far.
    let (mut last_invoked, mut last_invoked_at): (u32, Position) = (0, 0);
    for at in order {
        let call = &calls[at as usize];
        if call.ret != NEVER && call.ret < last_invoked_at {
            return Err(OrderError::RealTime {
                earlier: at,
                later: last_invoked,
            });
        }
        if call.call > last_invoked_at {
            (last_invoked, last_invoked_at) = (at, call.call);
        }
        match spec.step(state, &call.action, call.known) {
            Some(after) => state = after,
            // A call with unknown outcome cannot have a wrong result. `step` also returns `None` if
            // such a call changes nothing.
            None if !call.known => {}
            None => return Err(OrderError::Answer { call: at }),
        }
    }
    Ok(())
}
