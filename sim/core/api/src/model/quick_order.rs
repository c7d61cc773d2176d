//! Looks for a linearization with one mutable state.
//!
//! The complete search keeps a copy of every state, so it is quadratic for an object that grows. This
//! one backtracks only over the latest calls, which is enough for most legal histories. It proves
//! nothing if it fails.

use super::search::Recorded;
use std::collections::{BTreeSet, VecDeque};
use zabsim_linearizability::Position;

/// The number of calls between two copies of the state, and the number of copies that are kept.
const STRIDE: usize = 32;
const COPIES_MAX: usize = 4;

/// The average number of attempts for each call, after which the search gives up.
const ATTEMPTS_PER_CALL: usize = 30;

/// The maximum number of consecutive calls with an unknown outcome in an order.
const OPEN_IN_A_ROW_MAX: usize = 2;

/// A partial order of calls.
struct Order<'a, M, Op, Output> {
    /// Performs an operation on a state.
    apply: fn(&mut M, &Op) -> Output,
    calls: &'a [Recorded<Op, Output>],
    /// The index of each placed call, and its rank among the candidates for its place.
    placed: Vec<(usize, usize)>,
    /// The indexes of the other calls: those with a result, also by its position, and those without.
    known: BTreeSet<usize>,
    due: BTreeSet<(Position, usize)>,
    open: BTreeSet<usize>,
    /// Recent states, each with the number of calls that precede it.
    copies: VecDeque<(usize, M)>,
}

/// Whether an order was found that explains all results of `calls`.
pub(super) fn exists<M: Clone, Op, Output: PartialEq>(
    initial: &M,
    apply: fn(&mut M, &Op) -> Output,
    calls: &[Recorded<Op, Output>],
) -> bool {
    let mut order = Order {
        apply,
        calls,
        placed: Vec::new(),
        known: BTreeSet::new(),
        due: BTreeSet::new(),
        open: BTreeSet::new(),
        copies: [(0, initial.clone())].into(),
    };
    (0..calls.len()).for_each(|index| order.set_placed(index, false));
    let (mut state, mut rank) = (initial.clone(), 0);
    for _ in 0..ATTEMPTS_PER_CALL * calls.len() {
        if order.known.is_empty() {
            break;
        }
        if let Some(index) = order.candidate(rank) {
            let output = apply(&mut state, &calls[index].op);
            if calls[index]
                .output()
                .is_none_or(|recorded| *recorded == output)
            {
                order.push((index, std::mem::take(&mut rank)), &state);
                continue;
            }
        } else if let Some((index, earlier)) = order.placed.pop() {
            order.set_placed(index, false);
            rank = earlier;
        } else {
            return false;
        }
        rank += 1;
        let Some(restored) = order.state() else {
            return false;
        };
        state = restored;
    }
    order.known.is_empty()
}

impl<M: Clone, Op, Output> Order<'_, M, Op, Output> {
    /// Returns the call of this rank among those that can come next. Calls with a result come first.
    fn candidate(&self, rank: usize) -> Option<usize> {
        let (due, _) = self.due.first()?;
        let invoked = self.calls.partition_point(|call| call.invoked < *due);
        let is_open = |(index, _): &&(usize, usize)| self.calls[*index].completed.is_none();
        let may_be_open = self.placed.iter().rev().take_while(is_open).count() < OPEN_IN_A_ROW_MAX;
        let open = self.open.range(..invoked).rev().take_while(|_| may_be_open);
        self.known.range(..invoked).chain(open).nth(rank).copied()
    }

    fn set_placed(&mut self, index: usize, is_placed: bool) {
        match (&self.calls[index].completed, is_placed) {
            (Some((at, _)), true) => {
                _ = (self.known.remove(&index), self.due.remove(&(*at, index)))
            }
            (Some((at, _)), false) => _ = (self.known.insert(index), self.due.insert((*at, index))),
            (None, true) => _ = self.open.remove(&index),
            (None, false) => _ = self.open.insert(index),
        }
    }

    /// Appends a call with its rank. `state` is the state after it.
    fn push(&mut self, (index, rank): (usize, usize), state: &M) {
        self.set_placed(index, true);
        self.placed.push((index, rank));
        if self.placed.len().is_multiple_of(STRIDE) {
            self.copies.push_back((self.placed.len(), state.clone()));
            self.copies
                .drain(..self.copies.len().saturating_sub(COPIES_MAX));
        }
    }

    /// Returns the state after the placed calls, or `None` if no copy is that old.
    fn state(&mut self) -> Option<M> {
        self.copies.retain(|(count, _)| *count <= self.placed.len());
        let (count, mut state) = self.copies.back()?.clone();
        for (index, _) in &self.placed[count..] {
            (self.apply)(&mut state, &self.calls[*index].op);
        }
        Some(state)
    }
}
