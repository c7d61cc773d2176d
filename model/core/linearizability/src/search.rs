//! The search for a linearization: just-in-time linearization with memoization.
//!
//! The algorithm is Lowe's ("Testing for Linearizability", 2017), based on Wing and Gong's. The
//! search walks the events (invocations and completions) in order. To *place* an operation is to
//! append it to the linearization. The search postpones placing an operation until it reaches the
//! operation's completion. That completion is a *branch*, because the search may choose to place
//! other in-flight operations first. A *configuration* consists of the current event, the set of
//! placed in-flight operations and the object's state. A configuration that failed is never entered
//! again.
//!
//! An operation *needs* a value if it is legal only while the object holds that value, as a read
//! does. The value that the object holds is *visible*. These rules keep the search nearly linear:
//!
//! 1. A legal read-only operation is placed immediately, without branching. A write of the current
//!    value does not count as read-only, because that write may be needed later.
//! 2. The operation that completes first is tried first. Of two identical operations, only the
//!    first to complete is tried.
//! 3. A value is not overwritten if an unplaced operation needs it and no write can restore it.
//!    Likewise, the only write of a value is postponed if another write must take effect before
//!    that value's last reader.
//! 4. If a value must stay visible until a later call, its write is placed after the in-flight
//!    writes that complete before that call.
//! 5. *Uncertain* operations, whose outcome is unknown, are tried only if they can make an
//!    in-flight operation legal. They are tried last, unless the completing operation needs their
//!    value. Uncertain writes of values that no operation needs are interchangeable, so only the
//!    first is tried.
//! 6. A configuration is skipped if it has already failed with a subset of the uncertain operations
//!    that are placed now.
//! 7. Uncertain operations are resolved in advance where other results determine them (`settle`),
//!    and the specification may fix the order of pairs ([`Spec::comes_before`]).
//!
//! Rule 4 and the ordering in rule 2 are heuristics. The other rules prune without losing a
//! linearization, so the verdict is exact, whether the history is linearizable or not.

mod mask;
mod memory;
mod plan;
mod rank;
mod settle;

use super::budget::Budget;
use super::history::{Call, History, NEVER, Position};
use super::spec::{NONE, Spec, Value};
use super::{Outcome, Refutation};
use mask::Mask;
use memory::{FailureCache, NO_PATH, Path};
use plan::Plan;
use settle::Settled;

/// Searches for a linearization, and deducts the steps used from `budget`.
pub fn search<S: Spec>(spec: &mut S, history: &History<S::Action>, budget: &mut Budget) -> Outcome {
    match Settled::of(spec, history) {
        Some(settled) => settled.to_original(search_all(spec, &settled.history, budget)),
        None => search_all(spec, history, budget),
    }
}

/// Searches a history whose uncertain operations have been resolved as far as possible.
fn search_all<S: Spec>(spec: &mut S, history: &History<S::Action>, budget: &mut Budget) -> Outcome {
    if let Err(call) = spec.foresee(history.calls()) {
        // No search ran, so no prefix is known to be linearizable.
        return Outcome::Illegal(Refutation::Exhausted { reached: 0, call });
    }
    if let Some(outcome) = spec.specialized_search(history, budget) {
        return outcome;
    }
    let plan = Plan::new(spec, history);
    // The bit set of placed operations has one bit per concurrent operation, and nearly always fits
    // in a `u64`. The search is monomorphized for each bit set type and specification.
    match plan.slots {
        0..=64 => Search::<S, u64>::new(spec, history, plan, 0).run(budget),
        _ => {
            let empty_mask = vec![0; plan.slots.div_ceil(64)].into_boxed_slice();
            Search::<S, Box<[u64]>>::new(spec, history, plan, empty_mask).run(budget)
        }
    }
}
/// Stands for a missing call where a call index is expected.
const NO_CALL: u32 = u32::MAX;

/// A branch on the backtracking stack. `event`, `path`, `state` and `placed` save the `Search`
/// fields of the same names.
struct Frame<T, M> {
    event: Position,
    /// The length of `Search::trail` when the branch was entered.
    trail: u32,
    /// The index in `Search::candidates` at which this branch's candidates start.
    candidates: u32,
    path: Path,
    state: T,
    placed: M,
    /// Whether the operations with unknown outcome have already been added to the candidates.
    has_offered_unknown: bool,
}

/// The state of one search. `M` is the type of the bit set of placed in-flight operations.
struct Search<'a, S: Spec, M> {
    spec: &'a mut S,
    calls: &'a [Call<S::Action>],
    /// The events in order. Each is twice the call's index, plus one for a completion.
    events: &'a [u32],
    /// Precomputed indexes, and counters of the unplaced calls.
    plan: Plan,
    /// The position of the next event to process.
    event: Position,
    /// The object's state after the placed calls.
    state: S::State,
    /// The in-flight call in each slot, or [`NO_CALL`] if the slot is free. A call occupies one
    /// slot from its invocation to its completion.
    open: Vec<u32>,
    /// The slots whose call has been placed.
    placed: M,
    /// The placed calls, in order.
    trail: Vec<u32>,
    /// The backtracking stack, with one frame for each open branch.
    frames: Vec<Frame<S::State, M>>,
    /// The remaining candidates of all frames, best last.
    candidates: Vec<u32>,
    /// For each call with unknown outcome, whether it has been placed.
    used: Vec<bool>,
    /// The cache of failed configurations.
    failures: FailureCache<S::State, M>,
    /// Identifies the sequence of placed operations that have no completion event. `failures`
    /// stores this sequence with each failure.
    path: Path,
    /// The number of candidates tried.
    steps: u64,
    /// The number of operations and cache nodes that were examined.
    scanned: u64,
    /// The position of the furthest event that the search has reached.
    reached: Position,
    /// Scratch buffer of candidates, each as its priority class, tie-breaker and call index.
    ranked: Vec<(u8, Position, u32)>,
    /// Scratch buffer of the values that in-flight calls need.
    goals: Vec<Value>,
    /// Scratch buffer of the indexes of in-flight updates.
    in_flight_updates: Vec<u32>,
}

/// The reason why `advance` stopped.
enum Next {
    /// All events have been processed.
    Done,
    /// An operation must be placed, or an uncertain one has reached its deadline.
    Branch,
}

/// A pseudo call index for the choice to let an uncertain operation pass its deadline without
/// taking effect.
const EXPIRE: u32 = u32::MAX;

impl<'a, S: Spec, M: Mask> Search<'a, S, M> {
    /// Creates a search at the first event. `empty_mask` is an empty bit set of the required size.
    fn new(spec: &'a mut S, history: &'a History<S::Action>, plan: Plan, empty_mask: M) -> Self {
        let state = spec.initial();
        Search {
            calls: history.calls(),
            events: history.events(),
            event: 0,
            state,
            open: vec![NO_CALL; plan.slots],
            placed: empty_mask,
            trail: Vec::with_capacity(history.len()),
            frames: Vec::new(),
            candidates: Vec::new(),
            used: if plan.has_unknown {
                vec![false; history.len()]
            } else {
                Vec::new()
            },
            failures: FailureCache::default(),
            path: NO_PATH,
            steps: 0,
            scanned: 0,
            reached: 0,
            ranked: Vec::new(),
            goals: Vec::new(),
            in_flight_updates: Vec::new(),
            spec,
            plan,
        }
    }

    /// Runs the search, and deducts its cost from `budget`.
    fn run(mut self, budget: &mut Budget) -> Outcome {
        let outcome = self.decide(budget);
        budget.spend(self.cost());
        outcome
    }

    /// The steps used so far. Scanning an operation costs an eighth of placing one.
    fn cost(&self) -> u64 {
        self.steps + self.scanned / 8
    }

    /// The main loop: advances, branches and backtracks until there is a verdict or a limit is
    /// exceeded.
    fn decide(&mut self, budget: &Budget) -> Outcome {
        loop {
            let next = self.advance();
            self.reached = self.reached.max(self.event);
            let entered = match next {
                Next::Done => return Outcome::Legal(std::mem::take(&mut self.trail)),
                Next::Branch => self.enter_branch(),
            };
            if !entered && !self.backtrack() {
                return Outcome::Illegal(Refutation::Exhausted {
                    reached: self.reached,
                    call: self.events[self.reached as usize] >> 1,
                });
            }
            let bytes = self.failures.bytes() + self.spec.bytes();
            if let Some(limit) = budget.exceeded_limit(self.cost(), bytes) {
                return Outcome::Unknown {
                    reached: self.reached,
                    of: self.events.len() as u32,
                    limit,
                };
            }
        }
    }

    /// Advances to the next event that requires a choice.
    fn advance(&mut self) -> Next {
        while let Some(event) = self.events.get(self.event as usize) {
            let at = event >> 1;
            let call = &self.calls[at as usize];
            let slot = self.plan.slot[at as usize];
            if call.ret == NEVER {
                // A call without a deadline needs no slot and stays available.
            } else if event & 1 == 0 {
                self.open[slot as usize] = at;
                if call.known && self.spec.is_pure(&call.action, true) {
                    self.place_if_legal(at);
                }
            } else if self.placed.has(slot) {
                self.placed.clear(slot);
                self.open[slot as usize] = NO_CALL;
            } else if call.known || self.may_matter(call) {
                return Next::Branch;
            } else {
                self.expire_current();
                continue;
            }
            self.event += 1;
        }
        Next::Done
    }

    /// Lets the current uncertain operation expire without taking effect.
    fn expire_current(&mut self) {
        let at = self.events[self.event as usize] >> 1;
        self.open[self.plan.slot[at as usize] as usize] = NO_CALL;
        let makes = self.spec.makes(&self.calls[at as usize].action);
        if makes != NONE {
            self.plan.writers_left[makes as usize] -= 1;
        }
        self.event += 1;
    }

    /// Whether an uncertain operation's effect could still be needed.
    fn may_matter(&self, call: &Call<S::Action>) -> bool {
        if self.spec.is_pure(&call.action, false) {
            return false;
        }
        let makes = self.spec.makes(&call.action);
        if self.plan.needs_left.is_empty() || makes == NONE {
            return true;
        }
        // Even if no successful call needs this value, the write can matter in two ways. An
        // uncertain compare-and-set may replace the value with a needed one. The value may also
        // explain why a compare-and-set failed.
        self.plan.mismatch_calls > 0
            || self.plan.needs_left[makes as usize] > 0
            || self.plan.uncertain_needs_left[makes as usize] > 0
    }

    /// Places a read-only operation if it is legal now.
    fn place_if_legal(&mut self, at: u32) {
        let action = &self.calls[at as usize].action;
        if self.spec.step(self.state, action, true).is_some() {
            self.mark_placed(at);
        }
    }

    /// Records that call `at` is placed.
    fn mark_placed(&mut self, at: u32) {
        let call = &self.calls[at as usize];
        self.trail.push(at);
        if call.ret != NEVER {
            self.placed.set(self.plan.slot[at as usize]);
        } else {
            self.path = self.failures.extend_path(self.path, at);
        }
        if !call.known {
            self.used[at as usize] = true;
        }
        if !self.plan.needs_left.is_empty() {
            let (needs, makes) = (self.spec.needs(&call.action), self.spec.makes(&call.action));
            if needs != NONE {
                *self.plan.needs_counter(call.known, needs) -= 1;
            }
            if makes != NONE {
                self.plan.writers_left[makes as usize] -= 1;
            }
        }
    }

    /// Undoes the last placement.
    fn unmark_last(&mut self) {
        let at = self.trail.pop().expect("a call was linearized");
        let call = &self.calls[at as usize];
        if !call.known {
            self.used[at as usize] = false;
        }
        if !self.plan.needs_left.is_empty() {
            let (needs, makes) = (self.spec.needs(&call.action), self.spec.makes(&call.action));
            if needs != NONE {
                *self.plan.needs_counter(call.known, needs) += 1;
            }
            if makes != NONE {
                self.plan.writers_left[makes as usize] += 1;
            }
        }
    }

    /// Enters a branch at the current event and places its best candidate. Returns false if there
    /// is no candidate, or the configuration has already failed.
    fn enter_branch(&mut self) -> bool {
        if self.has_already_failed() {
            return false;
        }
        self.frames.push(Frame {
            event: self.event,
            trail: self.trail.len() as u32,
            candidates: self.candidates.len() as u32,
            path: self.path,
            state: self.state,
            placed: self.placed.clone(),
            has_offered_unknown: false,
        });
        self.ranked.clear();
        self.rank();
        if self.offer_ranked() || self.offer_unknown() {
            self.place_next();
            return true;
        }
        self.frames.pop();
        false
    }

    /// Pushes the ranked operations as the top frame's candidates. Returns false if there are none.
    fn offer_ranked(&mut self) -> bool {
        self.ranked.sort_unstable();
        self.candidates
            .extend(self.ranked.iter().rev().map(|(.., at)| *at));
        !self.ranked.is_empty()
    }

    /// Adds the uncertain operations to the top frame's candidates, after its other candidates have
    /// failed. Returns false if there are none to add.
    fn offer_unknown(&mut self) -> bool {
        let frame = self
            .frames
            .last_mut()
            .expect("the search stack is not empty");
        if std::mem::replace(&mut frame.has_offered_unknown, true) || !self.plan.has_unknown {
            return false;
        }
        // `rank_unknown` may repeat uncertain operations that `rank` has already offered. Repeating
        // them is cheap, because their failures are cached.
        self.rank_unknown();
        self.offer_ranked()
    }

    /// Places the top frame's best remaining candidate.
    fn place_next(&mut self) {
        let at = self
            .candidates
            .pop()
            .expect("the frame has a candidate left");
        self.steps += 1;
        if at == EXPIRE {
            self.expire_current();
            return;
        }
        let call = &self.calls[at as usize];
        self.state = (self.spec.step(self.state, &call.action, call.known))
            .expect("a candidate was legal when it was ranked, in the same state");
        self.mark_placed(at);
        for slot in 0..self.open.len() {
            let at = self.open[slot];
            if at != NO_CALL
                && !self.placed.has(slot as u32)
                && self.calls[at as usize].known
                && self.spec.is_pure(&self.calls[at as usize].action, true)
            {
                self.place_if_legal(at);
            }
        }
    }

    /// Backtracks to the next untried candidate. Returns false if the search is exhausted.
    fn backtrack(&mut self) -> bool {
        loop {
            let Some(frame) = self.frames.last() else {
                return false;
            };
            let (event, trail, candidates) = (frame.event, frame.trail, frame.candidates);
            self.state = frame.state;
            self.placed = frame.placed.clone();
            self.path = frame.path;
            self.rewind(event);
            while self.trail.len() as u32 > trail {
                self.unmark_last();
            }
            if self.candidates.len() as u32 > candidates || self.offer_unknown() {
                self.place_next();
                return true;
            }
            let frame = self.frames.pop().expect("the entry exists");
            let configuration = (frame.event, frame.state, frame.placed);
            self.failures.record_failure(configuration, frame.path);
        }
    }

    /// Moves back to event `to`, restoring the slots.
    fn rewind(&mut self, to: Position) {
        while self.event > to {
            self.event -= 1;
            let event = self.events[self.event as usize];
            let at = event >> 1;
            let call = &self.calls[at as usize];
            if call.ret == NEVER {
                continue;
            }
            let returns = event & 1 == 1;
            let holder = if returns { at } else { NO_CALL };
            self.open[self.plan.slot[at as usize] as usize] = holder;
            if returns && !call.known && !self.used[at as usize] {
                // The uncertain call had expired unplaced, so count it as a possible writer again.
                let makes = self.spec.makes(&call.action);
                if makes != NONE {
                    self.plan.writers_left[makes as usize] += 1;
                }
            }
        }
    }

    /// Whether this configuration has already failed with the same or fewer uncertain operations
    /// used.
    fn has_already_failed(&mut self) -> bool {
        if self.failures.is_empty() {
            return false;
        }
        let configuration = (self.event, self.state, self.placed.clone());
        let (failed, scanned) = self.failures.failed(&configuration, self.path, &self.used);
        self.scanned += scanned;
        failed
    }
}
