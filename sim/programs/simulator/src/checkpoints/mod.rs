//! A cache of checkpoints. If runs share a beginning, only the first one executes real processes
//! for that part.
//!
//! A *checkpoint* holds a run's frozen processes and files. It also holds *tapes*, which record the
//! simulator's requests to each host and the responses. A run takes one *required* checkpoint, at
//! the end of its warm-up or at its last branch point. It takes *optional* ones in any part that
//! other runs are likely to repeat, so the checkpoints form a tree.
//!
//! A later run *tries* all checkpoints that have its seeds: the hosts respond from the tapes, and
//! verify that they receive the recorded requests. If the run passes a checkpoint but reaches no
//! later one, that *execution* is discarded, and the next one restores the checkpoint. The cache
//! therefore never changes a result.

mod cache;
mod execution;
mod key;

pub(crate) use execution::Execution;

use super::hosts::{CheckpointUse, StartImages, checkpoint_budget_bytes};
use cache::{Cache, Matched, Progress, State};
use execution::lock;
use std::sync::{Arc, Mutex};
use zabsim_engine::simulator::Position;
use zabsim_engine::spec::{Branching, Plan};

/// An optional checkpoint must save this multiple of its cost, which bounds the wasted time.
const GAIN_MIN: u32 = 8;

/// Keeps the most recently used checkpoints, with their frozen processes. Clones share the cache,
/// and only one of them may execute a run at a time.
#[derive(Clone)]
pub struct Checkpoints(Arc<Mutex<Cache>>);

impl Checkpoints {
    /// Creates a cache of at most `capacity` checkpoints, and at least one. Each takes about as
    /// much memory as the processes and files of its run.
    pub fn new(capacity: usize) -> Checkpoints {
        Checkpoints::with_budget(capacity, 0, GAIN_MIN)
    }

    /// Like [`Checkpoints::new`], but each checkpoint is taken at the end of a warm-up. Runs with
    /// different branch points can then share it.
    pub fn for_warm_ups(capacity: usize) -> Checkpoints {
        // A tree in which no optional checkpoint fits or is worth taking.
        Checkpoints::with_budget(capacity, 1, u32::MAX)
    }

    /// Like [`Checkpoints::new`], but also keeps optional checkpoints in a share of the machine's
    /// memory.
    #[doc(hidden)]
    pub fn tree(capacity: usize) -> Checkpoints {
        Checkpoints::with_budget(capacity, checkpoint_budget_bytes(), GAIN_MIN)
    }

    /// Like [`Checkpoints::tree`]. With a `gain_min` of 0, the cache does not depend on real time.
    #[doc(hidden)]
    pub fn with_budget(capacity: usize, budget_bytes: u64, gain_min: u32) -> Checkpoints {
        let cache = Cache {
            capacity: capacity.max(1),
            budget_bytes,
            gain_min,
            ..Cache::default()
        };
        Checkpoints(Arc::new(Mutex::new(cache)))
    }

    /// Raises the capacity to at least `capacity`.
    #[doc(hidden)]
    pub fn reserve(&self, capacity: usize) {
        let cache = &mut *lock(&self.0);
        cache.capacity = cache.capacity.max(capacity);
    }

    /// Calls `run`, which must execute one simulation with this cache. Calls it again if the
    /// simulation turns out not to match the checkpoints that it tried.
    pub(crate) fn until_matched<T>(&self, mut run: impl FnMut() -> T) -> T {
        lock(&self.0).run = Progress::default();
        loop {
            let result = run();
            let cache = &mut *lock(&self.0);
            if cache.run.state != State::WithoutProcesses {
                cache.hits += u64::from(matches!(cache.run.state, State::Resumed(_)));
                cache.run.matched = Matched::Unknown;
                return result;
            }
            cache.run.state = State::Cold;
        }
    }

    /// Like [`Checkpoints::until_matched`], for a simulation that only supports the current run.
    pub(crate) fn aside<T>(&self, run: impl FnMut() -> T) -> T {
        let (current, hits) = {
            let cache = &mut *lock(&self.0);
            (std::mem::take(&mut cache.run), cache.hits)
        };
        let result = self.until_matched(run);
        let cache = &mut *lock(&self.0);
        (cache.run, cache.hits) = (current, hits);
        result
    }

    pub(crate) fn start_images(&self) -> StartImages {
        lock(&self.0).start_images.clone()
    }

    /// Drops all checkpoints and start images.
    pub(crate) fn clear(&self) {
        let cache = &mut *lock(&self.0);
        cache.entries.clear();
        cache.start_images.clear();
        cache.run.matched = Matched::Nothing;
    }

    /// Returns the number of runs that have continued from an earlier run's checkpoint.
    pub fn hits(&self) -> u64 {
        lock(&self.0).hits
    }

    /// Whether the latest run has continued from a checkpoint, which may have been its own.
    pub fn was_used(&self) -> bool {
        matches!(
            lock(&self.0).run.state,
            State::Checkpointed | State::Resumed(_)
        )
    }

    /// Returns the time from which the latest run executed real processes, in microseconds since
    /// its faults began.
    #[doc(hidden)]
    pub fn resumed_at_us(&self) -> u64 {
        match lock(&self.0).run.state {
            State::Resumed(Position::At(us)) => us,
            _ => 0,
        }
    }

    /// Returns why a checkpoint could not be taken, if that has happened since the last call. Runs
    /// are then correct but slower.
    pub fn take_refusal(&self) -> Option<String> {
        lock(&self.0).refusal.take()
    }

    /// Begins an execution of `plan` with `branching` and `seed`. Also returns how its hosts begin.
    pub(crate) fn begin(
        &self,
        plan: &Plan,
        branching: &Branching,
        seed: u64,
    ) -> (Execution, CheckpointUse) {
        Execution::begin(&self.0, plan, branching, seed)
    }
}
