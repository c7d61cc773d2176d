//! Stores checkpoints, and evicts the least recently used.

use super::key::{Key, Position};
use crate::simulator::hosts::HostsCheckpoint;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

/// A checkpoint and the beginning that leads to it.
pub(super) struct Entry {
    pub(super) key: Key,
    pub(super) position: Position,
    pub(super) hosts: Arc<HostsCheckpoint>,
    /// The real time that it took to freeze and restore the hosts.
    pub(super) cost: Duration,
}

/// The checkpoints, and the progress of the run that is using them.
#[derive(Default)]
pub(super) struct Cache {
    /// The number of checkpoints that are kept regardless of their size. Warm-ups have priority.
    pub(super) capacity: usize,
    /// The memory for further checkpoints. With 0, runs take no optional ones.
    pub(super) budget_bytes: u64,
    /// An optional checkpoint must save this multiple of its cost.
    pub(super) gain_min: u32,
    /// The checkpoints, the most recently used first.
    pub(super) entries: VecDeque<Arc<Entry>>,
    /// The keys of the latest runs, the most recent first.
    pub(super) recent: VecDeque<Key>,
    /// The beginnings for which taking a checkpoint has failed, so that it is not attempted again.
    pub(super) refused: Vec<Key>,
    /// Why the latest attempt to take a required checkpoint failed.
    pub(super) refusal: Option<String>,
    /// The number of runs that have continued from an existing checkpoint.
    pub(super) hits: u64,
    pub(super) run: Progress,
}

/// The state that the executions of the current run share.
#[derive(Default)]
pub(super) struct Progress {
    /// The latest checkpoint that has matched the run. The outer `None` means that no execution has
    /// compared them yet.
    pub(super) matched: Option<Option<Arc<Entry>>>,
    /// Whether an earlier run had the same seeds.
    pub(super) is_repeated: bool,
    /// Whether the current execution must be discarded.
    pub(super) must_discard: bool,
    /// The position of the existing checkpoint from which the current execution continues.
    pub(super) resumed_at: Option<Position>,
    /// Whether the current execution has continued from a checkpoint, which may be its own.
    pub(super) was_used: bool,
}

impl Cache {
    /// Makes the checkpoints of one run the most recently used, and stores those that are new. An
    /// earlier one serves more runs and shares its memory with later ones, so it is evicted last.
    pub(super) fn refresh(&mut self, path: &[Arc<Entry>]) {
        for entry in path.iter().rev() {
            self.entries.retain(|it| !Arc::ptr_eq(it, entry));
            self.entries.push_front(Arc::clone(entry));
        }
        self.evict(self.capacity);
    }

    /// Keeps `capacity` checkpoints, and as many others as fit in the budget.
    pub(super) fn evict(&mut self, capacity: usize) {
        const OPTIONAL_MAX: usize = 64;
        let warm_ups = self
            .entries
            .iter()
            .filter(|it| it.position.is_none())
            .count();
        let (mut free, mut bytes, mut optional) =
            ([capacity, capacity.saturating_sub(warm_ups)], 0, 0);
        self.entries.retain(|entry| {
            let free = &mut free[usize::from(entry.position.is_some())];
            if *free > 0 {
                *free -= 1;
                return true;
            }
            // Seeds move on to other warm-ups, and do not return.
            entry.position.is_some() && {
                (bytes, optional) = (bytes + entry.hosts.memory_bytes(), optional + 1);
                bytes < self.budget_bytes && optional <= OPTIONAL_MAX
            }
        });
    }
}
