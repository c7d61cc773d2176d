//! Interns large states, so that the search can copy and compare them as integers.

use std::hash::Hash;
use std::rc::Rc;
use zabsim_collections::Lookup;

/// The distinct states that the search has reached, numbered from 0.
#[derive(Clone, Debug)]
pub(super) struct States<T> {
    /// The states, indexed by their number.
    all: Vec<Rc<T>>,
    ids: Lookup<Rc<T>, u32>,
    /// The approximate memory use of all states, in bytes.
    bytes: usize,
}

impl<T: Eq + Hash> States<T> {
    /// Creates an empty interner.
    pub fn new() -> States<T> {
        States {
            all: Vec::new(),
            ids: Lookup::new(),
            bytes: 0,
        }
    }

    /// Returns the number of `state`, storing the state if it is new. `bytes` is its approximate
    /// heap size.
    pub fn intern(&mut self, state: T, bytes: usize) -> u32 {
        if let Some(id) = self.ids.get(&state) {
            return *id;
        }
        let (id, state) = (self.all.len() as u32, Rc::new(state));
        self.all.push(state.clone());
        self.ids.insert(state, id);
        // The overhead of the reference counts, the vector slot and the hash table slot.
        const OVERHEAD_BYTES: usize = 64;
        self.bytes += bytes + OVERHEAD_BYTES;
        id
    }

    /// The state with this number.
    pub fn get(&self, id: u32) -> &Rc<T> {
        &self.all[id as usize]
    }

    /// The approximate memory use in bytes.
    pub fn bytes(&self) -> usize {
        self.bytes
    }
}
