//! Stores checkpoints, and evicts the least recently used.

use super::key::Key;
use crate::hosts::{HostsCheckpoint, StartImages};
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;
use zabsim_engine::simulator::Position;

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
    pub(super) start_images: StartImages,
    pub(super) run: Progress,
}

/// The state that the executions of the current run share.
#[derive(Default)]
pub(super) struct Progress {
    pub(super) matched: Matched,
    /// Whether an earlier run had the same seeds.
    pub(super) is_repeated: bool,
    /// The state of the current execution.
    pub(super) state: State,
}

/// The result of comparing a run with the checkpoints.
#[derive(Default)]
pub(super) enum Matched {
    /// No execution has compared them yet.
    #[default]
    Unknown,
    Nothing,
    /// This is the latest checkpoint that has matched.
    UpTo(Arc<Entry>),
}

/// Where the processes of an execution come from.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum State {
    /// They have run from the start.
    #[default]
    Cold,
    /// There are none, because the hosts play tapes or could not be frozen. An execution that ends
    /// in this state is discarded.
    WithoutProcesses,
    /// They have run from the start, and continue from a checkpoint that the execution took.
    Checkpointed,
    /// They continue from the existing checkpoint at this position.
    Resumed(Position),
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
            .filter(|it| it.position == Position::WarmUpEnd)
            .count();
        let (mut free, mut bytes, mut optional) =
            ([capacity, capacity.saturating_sub(warm_ups)], 0, 0);
        self.entries.retain(|entry| {
            let free = &mut free[usize::from(entry.position != Position::WarmUpEnd)];
            if *free > 0 {
                *free -= 1;
                return true;
            }
            // Seeds move on to other warm-ups, and do not return.
            entry.position != Position::WarmUpEnd && {
                (bytes, optional) = (bytes + entry.hosts.memory_bytes(), optional + 1);
                bytes < self.budget_bytes && optional <= OPTIONAL_MAX
            }
        });
    }
}
