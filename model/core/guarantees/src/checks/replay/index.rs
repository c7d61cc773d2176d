//! Fast maps from client and call IDs to their indexes in a history.

use zabsim_collections::Lookup;
use zabsim_types::{CallId, ProcessId};

/// Assigns each client an index, in order of first appearance.
#[derive(Debug, Default)]
pub(crate) struct Clients {
    /// The clients, in index order.
    pub processes: Vec<ProcessId>,
    /// For each process ID below `DENSE_ID_LIMIT`, the client's index plus one, or 0 if it is
    /// absent.
    dense: Vec<u32>,
    /// The index of each client whose process ID is too large for `dense`.
    others: Lookup<u32, u32>,
}

impl Clients {
    /// Process IDs below this limit index a vector. Larger IDs use a hash map.
    const DENSE_ID_LIMIT: usize = 4_096;

    /// Returns the index of `process`, and assigns the next index if the process is new.
    pub fn index_or_insert(&mut self, process: ProcessId) -> u32 {
        let number = process.0 as usize;
        let next = self.processes.len() as u32;
        let index = if number < Clients::DENSE_ID_LIMIT {
            if self.dense.len() <= number {
                self.dense.resize(number + 1, 0);
            }
            if self.dense[number] == 0 {
                self.dense[number] = next + 1;
            }
            self.dense[number] - 1
        } else {
            *self.others.entry(process.0).or_insert(next)
        };
        if index == next {
            self.processes.push(process);
        }
        index
    }

    /// The index of `process`. Panics if the process was never inserted.
    pub fn index_of(&self, process: ProcessId) -> usize {
        match self.dense.get(process.0 as usize) {
            Some(entry) if *entry > 0 => *entry as usize - 1,
            _ => self.others[&process.0] as usize,
        }
    }
}

/// Maps call IDs to indexes in the history's list of calls.
///
/// An ID holds a per-client counter in its low [`ById::COUNTER_BITS`] bits and the client's number
/// in the remaining bits. Most IDs can therefore index one dense list per client. Sparse IDs fall
/// back to a hash map.
#[derive(Debug)]
pub(crate) struct ById {
    /// `dense[client][counter]` is the call's index plus one, or 0 if there is no such call.
    dense: Vec<Vec<u32>>,
    /// The index of each call whose ID does not fit in `dense`.
    others: Lookup<u64, u32>,
    /// The maximum total size of the dense lists.
    max_entries: usize,
    /// The current total size of the dense lists.
    entries: usize,
}

impl ById {
    /// The number of bits in a call ID's counter.
    const COUNTER_BITS: u32 = 40;

    /// Returns an empty map whose dense lists are limited in proportion to the number of `events`.
    pub fn for_history(events: usize) -> ById {
        ById {
            dense: Vec::new(),
            others: Lookup::default(),
            max_entries: 4 * events + 4_096,
            entries: 0,
        }
    }

    /// Splits `id` into the client's number and the counter.
    fn split_id(id: CallId) -> (usize, usize) {
        let count = id.0 & ((1 << ById::COUNTER_BITS) - 1);
        ((id.0 >> ById::COUNTER_BITS) as usize, count as usize)
    }

    /// The index of the call with this ID, if any.
    pub fn get(&self, id: CallId) -> Option<u32> {
        let (client, counter) = ById::split_id(id);
        match self.dense.get(client).and_then(|list| list.get(counter)) {
            Some(entry) if *entry > 0 => Some(entry - 1),
            _ if self.others.is_empty() => None,
            _ => self.others.get(&id.0).copied(),
        }
    }

    /// Inserts a call. Returns false if its ID is already present.
    pub fn insert(&mut self, id: CallId, index: u32) -> bool {
        if self.get(id).is_some() {
            return false;
        }
        let (client, counter) = ById::split_id(id);
        let new_lists = (client + 1).saturating_sub(self.dense.len());
        let length = self.dense.get(client).map_or(0, Vec::len);
        let new_entries = new_lists + (counter + 1).saturating_sub(length);
        if self.entries + new_entries > self.max_entries {
            self.others.insert(id.0, index);
            return true;
        }
        self.entries += new_entries;
        if new_lists > 0 {
            self.dense.resize_with(client + 1, Vec::new);
        }
        let list = &mut self.dense[client];
        if list.len() <= counter {
            list.resize(counter + 1, 0);
        }
        list[counter] = index + 1;
        true
    }
}
