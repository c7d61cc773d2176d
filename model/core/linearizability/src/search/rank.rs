//! Chooses which operations the linearizability search tries next, and in what order.
//!
//! At a completion event, the search must *place* an in-flight operation, which means appending it
//! to the linearization. The methods here put the candidates into `Search::ranked`, and omit those
//! that cannot succeed. An operation is *uncertain* if its outcome is unknown. The parameter
//! `in_flight_updates` is always the result of `collect_in_flight_updates`.
//!
//! An operation *needs* a value if it is legal only while that value is *visible*, which means that
//! the object holds it. Each candidate gets a priority *class* from 0 to 3, and lower classes are
//! tried first. Class 3 is for the uncertain operations that are tried after all others have
//! failed.

use super::super::history::{Call, NEVER, Position};
use super::super::spec::{NONE, Spec, Value};
use super::mask::Mask;
use super::{EXPIRE, NO_CALL, Search};

impl<S: Spec, M: Mask> Search<'_, S, M> {
    /// Ranks the operations that can be placed now. The *completing call* is the call that
    /// completes at the current event. Operations that must precede it get class 0. The completing
    /// call and the writes of its value get class 1, and the rest get class 2.
    pub(super) fn rank(&mut self) {
        let event = self.events[self.event as usize];
        let due = event >> 1;
        let call = &self.calls[due as usize];
        if !call.known {
            self.ranked.push((1, 0, EXPIRE));
        } else if self.needs_lost_value(call) {
            return;
        }
        let mut in_flight_updates = std::mem::take(&mut self.in_flight_updates);
        self.collect_in_flight_updates(&mut in_flight_updates);
        let needs = self.spec.needs(&call.action);
        let blocked = call.known && needs != NONE && needs != self.spec.sight(self.state);
        let goal = match call.known {
            true if blocked => needs,
            true => self.spec.makes(&call.action),
            false => NONE,
        };
        for (index, at) in in_flight_updates.iter().enumerate() {
            let other = &self.calls[*at as usize];
            // Of two identical operations, try only the one that completes first. Any linearization
            // can be rearranged so that this operation precedes the other.
            let mut earlier = in_flight_updates[..index].iter();
            if earlier.any(|twin| self.calls[*twin as usize].action == other.action) {
                continue;
            }
            if let Some(after) = self.spec.step(self.state, &other.action, true)
                && !self.is_dead_end(other, after, &in_flight_updates)
            {
                let rank = self.rank_of(*at, due, goal);
                self.ranked.push((rank.0, rank.1, *at));
            }
        }
        if blocked && self.plan.has_unknown {
            for writer in self.unbounded_writers(needs) {
                self.rank_if_available(self.plan.unbounded_writers[writer], 1, &in_flight_updates);
            }
            for slot in 0..self.open.len() {
                let at = self.open[slot];
                if at != NO_CALL && self.spec.makes(&self.calls[at as usize].action) == needs {
                    self.rank_if_available(at, 1, &in_flight_updates);
                }
            }
        }
        self.in_flight_updates = in_flight_updates;
    }

    /// Collects the unplaced, successful in-flight updates, ordered by completion.
    pub(super) fn collect_in_flight_updates(&self, in_flight_updates: &mut Vec<u32>) {
        in_flight_updates.clear();
        for (slot, at) in self.open.iter().enumerate() {
            if *at != NO_CALL
                && !self.placed.has(slot as u32)
                && self.calls[*at as usize].known
                && !self.spec.is_pure(&self.calls[*at as usize].action, true)
            {
                // Use insertion sort, because there are few updates and a library sort would be
                // monomorphized for each specification.
                let ret = |at: &u32| self.calls[*at as usize].ret;
                let index = in_flight_updates.partition_point(|other| ret(other) < ret(at));
                in_flight_updates.insert(index, *at);
            }
        }
    }

    /// Whether the call needs a value that is not visible and can no longer be written.
    pub(super) fn needs_lost_value(&self, call: &Call<S::Action>) -> bool {
        let needs = self.spec.needs(&call.action);
        needs != NONE
            && self.spec.sight(self.state) != needs
            && self.plan.writers_left[needs as usize] == 0
    }

    /// Whether placing `call` now would make another call impossible. `after` is the state that
    /// `call` would lead to.
    pub(super) fn is_dead_end(
        &self,
        call: &Call<S::Action>,
        after: S::State,
        in_flight_updates: &[u32],
    ) -> bool {
        let plan = &self.plan;
        if plan.needs_left.is_empty() {
            return self.violates_spec_order(call);
        }
        let (before, after) = (self.spec.sight(self.state), self.spec.sight(after));
        if before != after && before != NONE {
            let own = u32::from(call.known && self.spec.needs(&call.action) == before);
            if plan.needs_left[before as usize] > own && plan.writers_left[before as usize] == 0 {
                return true;
            }
        }
        if after == NONE || before == after {
            return false;
        }
        // If no other call can write the new value, it must stay visible until its last reader is
        // invoked. An update that completes before then would overwrite the value.
        let until = plan.need_until[after as usize];
        let writers = plan.writers_left[after as usize];
        let own = u32::from(self.spec.makes(&call.action) == after);
        if until < self.event || writers > own {
            return false;
        }
        let is_other_call = |at: &&u32| !std::ptr::eq(&self.calls[**at as usize], call);
        (in_flight_updates.iter().find(is_other_call))
            .is_some_and(|other| self.calls[*other as usize].ret < until)
    }

    /// Whether the specification forbids placing `call` now. Either a required predecessor is
    /// unplaced, or `call` is uncertain and would make a successful call impossible.
    fn violates_spec_order(&self, call: &Call<S::Action>) -> bool {
        if self.event < self.spec.opens(&call.action) {
            return true;
        }
        if !call.known && self.spec.is_futile(self.state, &call.action) {
            return true;
        }
        self.open.iter().enumerate().any(|(slot, at)| {
            *at != NO_CALL && !self.placed.has(slot as u32) && {
                let other = &self.calls[*at as usize];
                other.known && self.spec.comes_before(&other.action, &call.action)
            }
        })
    }

    /// The priority class and tie-breaker of call `at`. Lower ranks are tried first. `due` is the
    /// call that completes at the current event, and `goal` is the value that `due` needs or
    /// writes.
    pub(super) fn rank_of(&self, at: u32, due: u32, goal: Value) -> (u8, Position) {
        let call = &self.calls[at as usize];
        if at == due {
            // The completing call normally has class 1. Use the specification's rank only if its
            // tie-breaker is `NEVER`. No later call then depends on this call, so it is best placed
            // last.
            let rank = self.spec.rank(&call.action);
            return rank.filter(|(_, by)| *by == NEVER).unwrap_or((1, 0));
        }
        if let Some(rank) = self.spec.rank(&call.action) {
            return rank;
        }
        let makes = self.spec.makes(&call.action);
        if makes == NONE || goal == NONE {
            return (2, call.ret);
        }
        let plan = &self.plan;
        let makes = makes as usize;
        if makes == goal as usize {
            (1, 1 + call.ret)
        } else if plan.due[makes] < plan.visible_until[goal as usize]
            && plan.visible_until[makes] <= self.event
        {
            (0, plan.due[makes])
        } else {
            (2, call.ret)
        }
    }

    /// Ranks the uncertain operations that an in-flight call needs, directly or through other
    /// uncertain operations. If the object's state is not a single value, ranks all uncertain
    /// operations.
    pub(super) fn rank_unknown(&mut self) {
        let mut in_flight_updates = std::mem::take(&mut self.in_flight_updates);
        self.collect_in_flight_updates(&mut in_flight_updates);
        self.ranked.clear();
        if self.plan.needs_left.is_empty() {
            self.rank_all_unknown(&in_flight_updates);
        } else {
            self.rank_wanted_unknown(&in_flight_updates);
        }
        self.in_flight_updates = in_flight_updates;
    }

    /// Ranks the uncertain writes of the values that in-flight calls need.
    pub(super) fn rank_wanted_unknown(&mut self, in_flight_updates: &[u32]) {
        let mut goals = std::mem::take(&mut self.goals);
        goals.clear();
        let visible = self.spec.sight(self.state);
        let mut needs_other_value = false;
        for slot in 0..self.open.len() {
            let at = self.open[slot];
            if at == NO_CALL || self.placed.has(slot as u32) || !self.calls[at as usize].known {
                continue;
            }
            let action = &self.calls[at as usize].action;
            let needs = self.spec.needs(action);
            if needs != NONE && needs != visible && !goals.contains(&needs) {
                goals.push(needs);
            }
            needs_other_value |= self.spec.shuns(action) == visible && visible != NONE;
        }
        let event = self.events[self.event as usize];
        let completing = &self.calls[(event >> 1) as usize];
        if !completing.known {
            goals.push(self.spec.makes(&completing.action));
        }
        if needs_other_value {
            // An in-flight call requires any value but the current one, so every write is a
            // candidate.
            self.rank_all_unknown(in_flight_updates);
        } else {
            let mut next = 0;
            while next < goals.len() {
                let goal = goals[next];
                next += 1;
                for writer in self.unbounded_writers(goal) {
                    self.rank_or_add_goal(
                        self.plan.unbounded_writers[writer],
                        &mut goals,
                        in_flight_updates,
                    );
                }
                for slot in 0..self.open.len() {
                    let at = self.open[slot];
                    if at != NO_CALL && self.spec.makes(&self.calls[at as usize].action) == goal {
                        self.rank_or_add_goal(at, &mut goals, in_flight_updates);
                    }
                }
            }
        }
        self.goals = goals;
    }

    /// Ranks the uncertain write `at`, whose value is in `goals`. If the write is a compare-and-set
    /// that needs another value first, adds that value to `goals` instead.
    fn rank_or_add_goal(&mut self, at: u32, goals: &mut Vec<Value>, in_flight_updates: &[u32]) {
        self.scanned += 1;
        let needs = self.spec.needs(&self.calls[at as usize].action);
        if needs == NONE || needs == self.spec.sight(self.state) {
            self.rank_if_available(at, 3, in_flight_updates);
        } else if self.is_available(at) && !goals.contains(&needs) {
            goals.push(needs);
        }
    }

    /// Ranks every available uncertain operation, but only one of the interchangeable writes.
    fn rank_all_unknown(&mut self, in_flight_updates: &[u32]) {
        // `unbounded` is in invocation order, so stop at the first call that has not been invoked.
        for next in 0..self.plan.unbounded.len() {
            let at = self.plan.unbounded[next];
            if self.calls[at as usize].call >= self.event {
                break;
            }
            self.rank_if_available(at, 3, in_flight_updates);
        }
        let unobserved_writes = self.plan.unobserved_writes.iter().copied();
        let first = unobserved_writes
            .inspect(|_| self.scanned += 1)
            .find(|at| !self.used[*at as usize]);
        if let Some(at) = first {
            self.rank_if_available(at, 3, in_flight_updates);
        }
        for slot in 0..self.open.len() {
            if self.open[slot] != NO_CALL {
                self.rank_if_available(self.open[slot], 3, in_flight_updates);
            }
        }
    }

    /// The index range in `plan.unbounded_writers` of the calls that write `value`.
    fn unbounded_writers(&self, value: Value) -> std::ops::Range<usize> {
        match self.plan.unbounded_writer_offsets.as_slice() {
            _ if value == NONE => 0..0,
            [] => 0..0,
            from => from[value as usize] as usize..from[value as usize + 1] as usize,
        }
    }

    /// Whether call `at` has an unknown outcome, is in flight and has not been placed.
    pub(super) fn is_available(&self, at: u32) -> bool {
        let call = &self.calls[at as usize];
        !call.known && call.call < self.event && call.ret >= self.event && !self.used[at as usize]
    }

    /// Ranks the uncertain call `at` in priority class `class`, if the call can be placed now.
    /// Skips the call if an identical one with the same or an earlier deadline is already ranked.
    pub(super) fn rank_if_available(&mut self, at: u32, class: u8, in_flight_updates: &[u32]) {
        self.scanned += 1;
        if !self.is_available(at) {
            return;
        }
        let call = &self.calls[at as usize];
        self.scanned += self.ranked.len() as u64;
        let twin = self.ranked.iter().any(|(_, _, twin)| {
            *twin != EXPIRE && {
                let twin = &self.calls[*twin as usize];
                !twin.known && twin.action == call.action && twin.ret <= call.ret
            }
        });
        if !twin
            && let Some(after) = self.spec.step(self.state, &call.action, false)
            && !self.is_dead_end(call, after, in_flight_updates)
        {
            self.ranked.push((class, call.call, at));
        }
    }
}
