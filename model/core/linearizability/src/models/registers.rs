//! Sequential specification of transactions over several registers, which checks strict
//! serializability.
//!
//! A transaction is a list of reads, writes and list appends that runs atomically. It is legal if
//! every read matches the state. Sources: Knossos's `multi-register`; Jepsen's `rw-register` and
//! `list-append`; Papadimitriou, "The serializability of concurrent database updates", JACM 1979.

mod dependencies;
mod footprints;
mod precedence;

use crate::trie::{Arrays, EMPTY, Name};
use crate::{Call, Spec};
use hashbrown::{HashMap, HashSet};
use rustc_hash::FxBuildHasher;
use std::rc::Rc;

/// The value of a register that is unset.
pub const NOTHING: u32 = EMPTY;

/// A placeholder for every written value that no read observes. Such values are interchangeable,
/// and merging them reduces the number of states.
const UNOBSERVED: u32 = EMPTY - 1;

/// Numbered registers that hold interned values.
#[derive(Clone, Debug)]
pub struct Registers {
    /// The arena of states. Each state is an array that holds the value of each register.
    contents: Arrays,
    /// The state before the first transaction.
    initial: Name,
    lists: Lists,
    /// The pairs of register and value that reads observed, including all prefixes of observed
    /// lists. `None` until [`Spec::foresee`] has analyzed the history.
    observed: Option<HashSet<(u32, u32), FxBuildHasher>>,
    /// The pairs of an append-only register and a list of which a read observed an extension.
    extended: HashSet<(u32, u32), FxBuildHasher>,
}

/// Assigns a number to each list of values. A list is stored as its prefix (the list without the
/// last element) and its last element.
#[derive(Clone, Debug)]
pub struct Lists {
    /// Maps a prefix and a last element to the list's number.
    names: HashMap<(u32, u32), u32, FxBuildHasher>,
    /// The prefix and last element of each list, indexed by its number minus `first_number`.
    parts: Vec<(u32, u32)>,
    /// The number of the first list.
    first_number: u32,
}

/// One step of a transaction. The first field is the register, and the second is the value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Access {
    /// A read returned this value.
    Read(u32, u32),
    /// This value was written.
    Write(u32, u32),
    /// This element was appended.
    Append(u32, u32),
}

impl Lists {
    /// Creates an interner that numbers lists from `next`, which must exceed the number of every
    /// value that is not a list.
    pub fn new(next: u32) -> Lists {
        Lists {
            names: HashMap::with_hasher(FxBuildHasher),
            parts: Vec::new(),
            first_number: next,
        }
    }

    /// Interns `list` with `element` appended.
    pub fn with(&mut self, list: u32, element: u32) -> u32 {
        let next = self.first_number + self.parts.len() as u32;
        let name = *self.names.entry((list, element)).or_insert(next);
        if name == next {
            self.parts.push((list, element));
        }
        name
    }

    /// The list without its last element, and that element. `None` if `list` is not a list.
    fn split_last(&self, list: u32) -> Option<(u32, u32)> {
        let at = list.checked_sub(self.first_number)?;
        self.parts.get(at as usize).copied()
    }
}

impl Registers {
    /// Creates a model with the given number of registers. `initial` yields a pair of register and
    /// value for each register that is initially set.
    pub fn new(
        registers: usize,
        initial: impl IntoIterator<Item = (u32, u32)>,
        lists: Lists,
    ) -> Registers {
        let mut contents = Arrays::new(registers);
        let none = contents.empty();
        let initial = initial.into_iter();
        let initial = initial.fold(none, |name, (at, value)| contents.with(name, at, value));
        Registers {
            contents,
            initial,
            lists,
            observed: None,
            extended: HashSet::with_hasher(FxBuildHasher),
        }
    }

    /// Returns `value`, or `UNOBSERVED` if no read observes that value in register `at`.
    fn value_or_unobserved(&self, at: u32, value: u32) -> u32 {
        match &self.observed {
            Some(observed) if !observed.contains(&(at, value)) => UNOBSERVED,
            _ => value,
        }
    }
}

impl Spec for Registers {
    type State = Name;
    /// A transaction.
    type Action = Rc<[Access]>;

    fn initial(&mut self) -> Name {
        self.initial
    }

    fn step(&mut self, before: Name, action: &Rc<[Access]>, known: bool) -> Option<Name> {
        let mut state = before;
        for access in action.iter() {
            match *access {
                // The reads of a transaction with unknown outcome have no results to check.
                Access::Read(at, value) => {
                    if known && self.contents.get(state, at) != value {
                        return None;
                    }
                }
                Access::Write(at, value) => {
                    state = self
                        .contents
                        .with(state, at, self.value_or_unobserved(at, value));
                }
                Access::Append(at, element) => {
                    let prefix = self.contents.get(state, at);
                    let list = self.lists.with(prefix, element);
                    let list = self.value_or_unobserved(at, list);
                    // A list never shrinks, so the read of the extension would become impossible.
                    if list == UNOBSERVED && self.extended.contains(&(at, prefix)) {
                        return None;
                    }
                    state = self.contents.with(state, at, list);
                }
            }
        }
        (known || state != before).then_some(state)
    }

    fn is_pure(&self, action: &Rc<[Access]>, _known: bool) -> bool {
        (action.iter()).all(|access| matches!(access, Access::Read(..)))
    }

    fn foresee(&mut self, calls: &[Call<Rc<[Access]>>]) -> Result<(), u32> {
        let mut observed = HashSet::with_hasher(FxBuildHasher);
        let accesses = calls.iter().flat_map(|call| call.action.iter());
        let overwritten: HashSet<u32, FxBuildHasher> = accesses
            .filter_map(|access| match access {
                Access::Write(at, _) => Some(*at),
                _ => None,
            })
            .collect();
        self.extended.clear();
        let known = calls.iter().filter(|call| call.known);
        for access in known.flat_map(|call| call.action.iter()) {
            if let Access::Read(at, value) = *access {
                let mut held = Some(value);
                // Stop at a list that is already in `observed`, because its prefixes were added
                // with it.
                while let Some(value) = held.filter(|value| observed.insert((at, *value))) {
                    held = self.lists.split_last(value).map(|(prefix, _)| prefix);
                    let prefix = held.filter(|_| !overwritten.contains(&at));
                    self.extended.extend(prefix.map(|prefix| (at, prefix)));
                }
            }
        }
        self.observed = Some(observed);
        let initial = |at| self.contents.get(self.initial, at);
        dependencies::check(calls, &mut self.lists, initial)
    }

    fn bytes(&self) -> usize {
        // Each interned list takes roughly 24 bytes.
        self.contents.bytes() + self.lists.names.capacity() * 24
    }
}
