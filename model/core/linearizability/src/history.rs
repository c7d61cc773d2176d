//! The input of the search: calls with real-time intervals.

use zabsim_collections::CompactSort;

/// An index into the sequence of all invocations and completions.
pub type Position = u32;

/// The completion position of a call that never returned.
pub const NEVER: Position = Position::MAX;

/// One operation of a client.
#[derive(Clone, PartialEq, Debug)]
pub struct Call<A> {
    /// The position of the invocation.
    pub call: Position,
    /// The position of the completion. If the outcome is unknown, this is the deadline for taking
    /// effect, usually [`NEVER`].
    pub ret: Position,
    /// Whether the outcome is known. If not, the call may take effect within its interval or not at
    /// all.
    pub known: bool,
    /// The operation and its observed result.
    pub action: A,
}

impl<A> Call<A> {
    /// Converts the action, keeping the interval.
    pub fn map<B>(self, action: impl FnOnce(A) -> B) -> Call<B> {
        Call {
            call: self.call,
            ret: self.ret,
            known: self.known,
            action: action(self.action),
        }
    }
}

/// Calls in invocation order, with the sequence of their events (invocations and completions).
#[derive(Clone, Debug, Default)]
pub struct History<A> {
    calls: Vec<Call<A>>,
    /// The events in order. Each is twice the call's index, plus one for a completion.
    events: Vec<u32>,
}

impl<A> History<A> {
    /// Builds a history and renumbers its events from 0. Positions other than [`NEVER`] must be
    /// distinct.
    ///
    /// # Panics
    /// If a call returns before its invocation, or has a known outcome but never returns.
    pub fn new(mut calls: Vec<Call<A>>) -> History<A> {
        for call in &calls {
            assert!(
                call.call < call.ret,
                "a call must return after its invocation"
            );
            assert!(
                !call.known || call.ret != NEVER,
                "a call that never returned must have an unknown outcome"
            );
        }
        if !calls.is_sorted_by_key(|call| call.call) {
            calls.compact_sort_by_key(|call| call.call);
        }
        let events = sorted_events(&calls);
        for (position, event) in events.iter().enumerate() {
            let call = &mut calls[(event >> 1) as usize];
            match event & 1 {
                0 => call.call = position as Position,
                _ => call.ret = position as Position,
            }
        }
        History { calls, events }
    }

    /// The calls in invocation order.
    pub fn calls(&self) -> &[Call<A>] {
        &self.calls
    }

    /// The number of calls.
    pub fn len(&self) -> usize {
        self.calls.len()
    }

    /// Whether the history has no calls.
    pub fn is_empty(&self) -> bool {
        self.calls.is_empty()
    }

    /// The number of events: invocations, and completions other than [`NEVER`].
    pub fn span(&self) -> Position {
        self.events.len() as Position
    }

    /// Converts every action, keeping the intervals.
    pub fn map<B>(self, mut action: impl FnMut(A) -> B) -> History<B> {
        let calls = self.calls.into_iter().map(|call| call.map(&mut action));
        History {
            calls: calls.collect(),
            events: self.events,
        }
    }

    /// The events in order. Each is twice the call's index, plus one for a completion.
    pub(crate) fn events(&self) -> &[u32] {
        &self.events
    }
}

/// Returns the events of `calls` in position order, encoded as in `History::events`. Uses a
/// counting sort if the positions are dense.
fn sorted_events<A>(calls: &[Call<A>]) -> Vec<u32> {
    /// Marks a position that has no event.
    const EMPTY: u32 = u32::MAX;
    let last = calls.iter().flat_map(|call| [call.call, call.ret]);
    let last = last.filter(|position| *position != NEVER).max();
    let Some(last) = last else { return Vec::new() };
    if last as usize <= 8 * calls.len() {
        let mut places = vec![EMPTY; last as usize + 1];
        for (at, call) in calls.iter().enumerate() {
            let mut put = |position: Position, event: u32| {
                if position != NEVER {
                    let place = &mut places[position as usize];
                    assert!(*place == EMPTY, "two events at position {position}");
                    *place = event;
                }
            };
            put(call.call, (at as u32) << 1);
            put(call.ret, (at as u32) << 1 | 1);
        }
        places.retain(|event| *event != EMPTY);
        return places;
    }
    let mut events: Vec<(Position, u32)> = Vec::with_capacity(2 * calls.len());
    for (at, call) in calls.iter().enumerate() {
        events.push((call.call, (at as u32) << 1));
        if call.ret != NEVER {
            events.push((call.ret, (at as u32) << 1 | 1));
        }
    }
    events.sort_unstable();
    let distinct = events.windows(2).all(|pair| pair[0].0 != pair[1].0);
    assert!(distinct, "event positions must be unique");
    events.into_iter().map(|(_, event)| event).collect()
}
