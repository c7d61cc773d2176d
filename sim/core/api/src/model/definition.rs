//! The trait of a sequential model, and its translation for the search.

use super::quick_order;
use super::search::{Decision, Numbered, Recorded, decide_numbered};
use std::fmt::Debug;
use zabsim_collections::Lookup;

/// The number of calls up to which the complete search is cheap for any model.
const SHORT_HISTORY_MAX: usize = 100;

/// A sequential object. The type itself is the object's state.
pub trait Model: Clone + PartialEq + Debug + 'static {
    /// An operation with its arguments. A failure prints it.
    type Op: PartialEq + Debug;
    /// The result of an operation. A failure prints it.
    type Output: Clone + PartialEq + Debug;

    /// Performs `op`, and returns the result that the real object must have. It must be
    /// deterministic, and must not panic, because the search tries operations in any state.
    fn apply(&mut self, op: &Self::Op) -> Self::Output;

    /// Whether `op` never changes the state. Such a hint makes the search faster.
    fn is_read(op: &Self::Op) -> bool {
        let _ = op;
        false
    }

    /// Checks `calls`, starting from this state. The supplied models have faster searches.
    #[doc(hidden)]
    fn decide(&self, calls: &[Recorded<Self::Op, Self::Output>]) -> Decision {
        decide_by_applying(self, calls)
    }
}

/// Checks `calls` with nothing but [`Model::apply`] and [`Model::is_read`].
pub(super) fn decide_by_applying<M: Model>(
    initial: &M,
    calls: &[Recorded<M::Op, M::Output>],
) -> Decision {
    // A short history gets the complete search, which also verifies `is_read`.
    if calls.len() > SHORT_HISTORY_MAX && quick_order::exists(initial, M::apply, calls) {
        return Decision::Legal;
    }
    // Equal calls share a number, because the search then tries only one of their orders.
    let (mut distinct, mut numbered) = (Interner::default(), Vec::new());
    let mut firsts = Vec::new();
    for call in calls {
        let number = distinct.number((&call.op, call.output()));
        firsts.extend((number as usize == firsts.len()).then_some(call));
        numbered.push(call.with_action(number));
    }
    let mut model = Applied {
        states: Interner::default(),
        calls: firsts,
        steps: Lookup::new(),
    };
    model.states.number(initial.clone());
    decide_numbered(&mut model, numbered)
}

/// Numbers the distinct values from 0.
///
/// The values need not implement `Hash`, so their `Debug` output takes its place. That output only
/// selects the values to compare.
struct Interner<T> {
    values: Vec<T>,
    by_text: Lookup<String, Vec<u32>>,
    /// An estimate of the memory in bytes.
    bytes: usize,
}

impl<T> Default for Interner<T> {
    fn default() -> Self {
        Interner {
            values: Vec::new(),
            by_text: Lookup::new(),
            bytes: 0,
        }
    }
}

impl<T: PartialEq + Debug> Interner<T> {
    /// Returns the number of `value`. Equal values that print differently get different numbers.
    fn number(&mut self, value: T) -> u32 {
        /// The approximate memory of a value for each byte of its text, and for its table entries.
        const BYTES: (usize, usize) = (4, 200);
        let text = format!("{value:?}");
        let bytes = BYTES.0 * text.len() + BYTES.1;
        let similar = self.by_text.entry(text).or_default();
        if let Some(number) = similar
            .iter()
            .find(|number| self.values[**number as usize] == value)
        {
            return *number;
        }
        similar.push(self.values.len() as u32);
        self.values.push(value);
        self.bytes += bytes;
        self.values.len() as u32 - 1
    }
}

/// The states that the search has reached.
struct Applied<'a, M: Model> {
    states: Interner<M>,
    /// The distinct calls.
    calls: Vec<&'a Recorded<M::Op, M::Output>>,
    /// The effect of each call in each state, as far as it has been computed.
    steps: Lookup<(u32, u32), Step>,
}

#[derive(Clone, Copy)]
struct Step {
    next: u32,
    /// Whether the model returned the recorded result.
    is_expected: bool,
}

impl<M: Model> Numbered for Applied<'_, M> {
    fn step(&mut self, state: u32, call: u32, is_known: bool) -> Option<u32> {
        let step = *self.steps.entry((state, call)).or_insert_with(|| {
            let (call, before) = (
                self.calls[call as usize],
                &self.states.values[state as usize],
            );
            let mut after = before.clone();
            let is_expected = Some(&after.apply(&call.op)) == call.output();
            let is_unchanged = after == *before;
            assert!(
                is_unchanged || !M::is_read(&call.op),
                "`is_read` is true for {:?}, which changes the state",
                call.op
            );
            let next = if is_unchanged {
                state
            } else {
                self.states.number(after)
            };
            Step { next, is_expected }
        });
        let is_useful = if is_known {
            step.is_expected
        } else {
            step.next != state
        };
        is_useful.then_some(step.next)
    }

    fn is_read(&self, call: u32) -> bool {
        M::is_read(&self.calls[call as usize].op)
    }

    fn bytes(&self) -> usize {
        self.states.bytes + self.steps.len() * size_of::<((u32, u32), Step)>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_linearizability::Position;

    /// A register whose operation is the value to write, or `None` to read.
    #[derive(Clone, PartialEq, Debug)]
    struct Cell(u64);

    impl Model for Cell {
        type Op = Option<u64>;
        type Output = Option<u64>;

        fn apply(&mut self, op: &Option<u64>) -> Option<u64> {
            self.0 = op.unwrap_or(self.0);
            op.is_none().then_some(self.0)
        }
    }

    #[test]
    fn the_quick_order_accepts_only_what_the_complete_search_accepts() {
        let (mut accepted, mut rejected) = (0, 0);
        for seed in 0..400 {
            let mut stream = zabsim_random::Stream::new(seed, "test", 0);
            let calls = Vec::from_iter((0..8).map(|index: Position| {
                let mut below = |bound: u64| stream.next_u64() % bound;
                let (op, is_known, seen) =
                    ((below(2) == 0).then(|| below(3)), below(5) > 0, below(3));
                let end = 100 * (index + below(3) as Position) + 1 + index;
                Recorded {
                    op,
                    invoked: 100 * index,
                    completed: is_known.then_some((end, op.is_none().then_some(seen))),
                }
            }));
            let is_legal = matches!(decide_by_applying(&Cell(0), &calls), Decision::Legal);
            let is_found = quick_order::exists(&Cell(0), Cell::apply, &calls);
            assert!(is_legal || !is_found, "seed {seed}");
            (accepted, rejected) = (
                accepted + u32::from(is_found),
                rejected + u32::from(!is_legal),
            );
        }
        assert!(accepted > 40 && rejected > 40, "{accepted} {rejected}");
    }
}
