//! Big states with small names, so that the search can copy and compare them: equal states have one name.

use std::hash::Hash;
use std::rc::Rc;
use zabsim_collections::Lookup;

/// All states of a kind that were met.
#[derive(Clone, Debug)]
pub(super) struct States<T> {
    all: Vec<Rc<T>>,
    names: Lookup<Rc<T>, u32>,
    bytes: usize,
}

impl<T: Eq + Hash> States<T> {
    /// None yet.
    pub fn new() -> States<T> {
        States {
            all: Vec::new(),
            names: Lookup::new(),
            bytes: 0,
        }
    }

    /// The name of a state that takes about so many bytes.
    pub fn name(&mut self, state: T, bytes: usize) -> u32 {
        if let Some(name) = self.names.get(&state) {
            return *name;
        }
        let (name, state) = (self.all.len() as u32, Rc::new(state));
        self.all.push(state.clone());
        self.names.insert(state, name);
        // Its counters, its place in the list, and its place in a table that has an eighth more of them.
        const MORE: usize = 64;
        self.bytes += bytes + MORE;
        name
    }

    /// A state by its name.
    pub fn get(&self, name: u32) -> &Rc<T> {
        &self.all[name as usize]
    }

    /// How many bytes they take.
    pub fn bytes(&self) -> usize {
        self.bytes
    }
}
