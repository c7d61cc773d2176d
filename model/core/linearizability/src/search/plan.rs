//! Indexes that are computed from a history before the linearizability search.
//!
//! A call *needs* a value if it is legal only while the object holds that value, as a read does. A
//! call is *unplaced* until the search adds it to the linearization, and *uncertain* if its outcome
//! is unknown. A call is *successful* if its outcome is known, and *unbounded* if it never
//! completes. The per-value tables are empty unless the object's state is a single value.

use super::super::history::{Call, History, NEVER, Position};
use super::super::spec::{NONE, Spec, Value};
use zabsim_collections::CompactSort;

/// Precomputed indexes, and counters that the search maintains.
pub(super) struct Plan {
    /// The number of slots, which is the maximum number of concurrent calls that have a completion.
    pub slots: usize,
    /// For each call that has a completion, the slot (bit index) that it occupies while in flight.
    pub slot: Vec<u32>,
    /// For each value, the earliest completion of a successful call that writes or needs the value.
    pub due: Vec<Position>,
    /// For each value, the last invocation of a successful call that needs the value, directly or
    /// through a chain of compare-and-sets.
    pub visible_until: Vec<Position>,
    /// For each value, the last invocation of a successful call that needs the value directly.
    pub need_until: Vec<Position>,
    /// For each value, the number of unplaced successful calls that need it.
    pub needs_left: Vec<u32>,
    /// For each value, the number of unplaced calls that write it.
    pub writers_left: Vec<u32>,
    /// For each value, the number of unplaced uncertain calls that need it.
    pub uncertain_needs_left: Vec<u32>,
    /// The writes that never complete, sorted by value and invocation.
    pub unbounded_writers: Vec<u32>,
    /// For each value, the offset of its first write in `unbounded_writers`.
    pub unbounded_writer_offsets: Vec<u32>,
    /// The calls that never complete and may take effect at any time, except those in
    /// `unobserved_writes`.
    pub unbounded: Vec<u32>,
    /// Unconditional writes that never complete, and whose values no call needs or requires to be
    /// absent. These writes are interchangeable.
    pub unobserved_writes: Vec<u32>,
    /// Whether any call has an unknown outcome.
    pub has_unknown: bool,
    /// The number of successful calls that require the object not to hold some value, as a failed
    /// compare-and-set does.
    pub mismatch_calls: u32,
}

impl Plan {
    pub fn new<S: Spec>(spec: &S, history: &History<S::Action>) -> Plan {
        let values = spec.values();
        let calls = history.calls();
        let (slots, slot) = assign_slots(history);
        let mut plan = Plan {
            slots,
            slot,
            due: vec![NEVER; values],
            visible_until: vec![0; values],
            need_until: vec![0; values],
            needs_left: vec![0; values],
            writers_left: vec![0; values],
            uncertain_needs_left: vec![0; values],
            unbounded_writers: Vec::new(),
            unbounded_writer_offsets: Vec::new(),
            unbounded: Vec::new(),
            unobserved_writes: Vec::new(),
            has_unknown: false,
            mismatch_calls: 0,
        };
        for (at, call) in calls.iter().enumerate() {
            if values > 0 {
                plan.count_call(spec, call);
            }
            plan.has_unknown |= !call.known;
            if call.ret == NEVER {
                plan.unbounded.push(at as u32);
            }
        }
        plan.visible_until = plan.need_until.clone();
        // Propagate the bounds along chains of compare-and-sets. The chains run forward in time, so
        // one backward pass finds nearly all of them. Missing a chain only weakens a heuristic.
        for call in calls.iter().rev().filter(|call| call.known) {
            let (from, to) = (spec.needs(&call.action), spec.makes(&call.action));
            if from != NONE && to != NONE {
                let (from, to) = (from as usize, to as usize);
                plan.due[from] = plan.due[from].min(plan.due[to]);
                plan.visible_until[from] = plan.visible_until[from].max(plan.visible_until[to]);
            }
        }
        if values > 0 && !plan.unbounded.is_empty() {
            let makes = |at: &u32| spec.makes(&calls[*at as usize].action);
            plan.unbounded_writers = plan.unbounded.clone();
            plan.unbounded_writers.retain(|at| makes(at) != NONE);
            plan.unbounded_writers.compact_sort_by_key(makes);
            let starts = 0..=values as Value;
            let start = |value| {
                plan.unbounded_writers
                    .partition_point(|at| makes(at) < value)
            };
            plan.unbounded_writer_offsets = starts.map(|value| start(value) as u32).collect();
            let mut is_unobserved: Vec<bool> = (0..values)
                .map(|value| plan.needs_left[value] == 0 && plan.uncertain_needs_left[value] == 0)
                .collect();
            for call in calls.iter().filter(|call| call.known) {
                let shuns = spec.shuns(&call.action);
                if shuns != NONE {
                    is_unobserved[shuns as usize] = false;
                }
            }
            (plan.unobserved_writes, plan.unbounded) = plan.unbounded.iter().partition(|at| {
                let written = makes(at);
                spec.needs(&calls[**at as usize].action) == NONE
                    && written != NONE
                    && is_unobserved[written as usize]
            });
        }
        plan
    }

    /// The entry for `value` in `needs_left` if `known` is set, and otherwise in
    /// `uncertain_needs_left`.
    pub fn needs_counter(&mut self, known: bool, value: Value) -> &mut u32 {
        let left = match known {
            true => &mut self.needs_left,
            false => &mut self.uncertain_needs_left,
        };
        &mut left[value as usize]
    }

    /// Adds `call` to the per-value counters and bounds.
    fn count_call<S: Spec>(&mut self, spec: &S, call: &Call<S::Action>) {
        let (needs, makes) = (spec.needs(&call.action), spec.makes(&call.action));
        if makes != NONE {
            self.writers_left[makes as usize] += 1;
        }
        if needs != NONE {
            *self.needs_counter(call.known, needs) += 1;
        }
        if !call.known {
            return;
        }
        for value in [needs, makes] {
            if value != NONE {
                let due = &mut self.due[value as usize];
                *due = (*due).min(call.ret);
            }
        }
        if needs != NONE {
            let until = &mut self.need_until[needs as usize];
            *until = (*until).max(call.call);
        }
        if spec.shuns(&call.action) != NONE {
            self.mismatch_calls += 1;
        }
    }
}

/// Assigns a slot to each call that has a completion, so that concurrent calls have different
/// slots. Returns the number of slots and the slot of each call.
fn assign_slots<A>(history: &History<A>) -> (usize, Vec<u32>) {
    let mut slot = vec![0; history.len()];
    let (mut free, mut slots) = (Vec::new(), 0);
    for event in history.events() {
        let at = (event >> 1) as usize;
        if history.calls()[at].ret == NEVER {
            continue;
        }
        if event & 1 == 1 {
            free.push(slot[at]);
        } else {
            slot[at] = free.pop().unwrap_or_else(|| {
                slots += 1;
                slots - 1
            });
        }
    }
    (slots as usize, slot)
}
