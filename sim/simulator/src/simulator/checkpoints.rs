//! A cache of checkpoints. If runs share a beginning, only the first one executes real processes
//! for that part.
//!
//! A *checkpoint* holds a run's frozen processes and files at its last *branch point*, which is a
//! time at which the run changes its seed. It also holds *tapes*, which record the simulator's
//! requests to each host and the responses.
//!
//! A later run with the same seeds up to that point *tries* the checkpoint: the hosts respond from
//! the tapes, and verify that they receive the recorded requests. After any difference, that
//! *execution* is discarded and the run is executed again. The cache therefore never changes a
//! result.

use crate::simulator::{CheckpointUse, HostsCheckpoint};
use crate::spec::{Branching, Plan};
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The name and the branching of a plan. Only plans with the same key can share a checkpoint.
type Key = (String, Branching);

/// Keeps the most recently used checkpoints, with their frozen processes. Clones share the cache,
/// and only one of them may execute a run at a time.
#[derive(Clone)]
pub struct Checkpoints(Arc<Mutex<Cache>>);

/// The checkpoints, and the progress of the run that is using them.
#[derive(Default)]
struct Cache {
    capacity: usize,
    /// Whether checkpoints are taken at the end of the warm-up instead of the last branch point.
    is_for_warm_ups: bool,
    /// The checkpoints, the most recently used first.
    entries: VecDeque<(Key, Arc<HostsCheckpoint>)>,
    /// The keys for which taking a checkpoint has failed, so that it is not attempted again.
    refused: Vec<Key>,
    /// Why the latest attempt to take a checkpoint failed. [`Checkpoints::take_refusal`] clears it.
    refusal: Option<String>,
    /// The key of the current run.
    key: Key,
    /// The number of entries that the current run has already tried or skipped.
    tried: usize,
    /// Whether the current execution must be discarded.
    must_discard: bool,
    /// Whether the current execution has continued from a checkpoint.
    was_used: bool,
    /// The number of runs that have continued from an existing checkpoint.
    hits: u64,
}

impl Checkpoints {
    /// Creates a cache of at most `capacity` checkpoints, and at least one. Each takes about as
    /// much memory as the processes and files of its run.
    pub fn new(capacity: usize) -> Checkpoints {
        Checkpoints(Arc::new(Mutex::new(Cache {
            capacity: capacity.max(1),
            ..Cache::default()
        })))
    }

    /// Like [`Checkpoints::new`], but each checkpoint is taken at the end of a warm-up. Runs with
    /// different branch points can then share it.
    pub fn for_warm_ups(capacity: usize) -> Checkpoints {
        let cache = Checkpoints::new(capacity);
        cache.lock().is_for_warm_ups = true;
        cache
    }

    /// Whether [`Checkpoints::for_warm_ups`] created the cache.
    pub(crate) fn is_for_warm_ups(&self) -> bool {
        self.lock().is_for_warm_ups
    }

    /// Calls `run`, which must execute one simulation with this cache. Calls it again if the
    /// simulation turns out not to match the checkpoint that it tried.
    pub(crate) fn until_matched<T>(&self, mut run: impl FnMut() -> T) -> T {
        self.lock().tried = 0;
        loop {
            let result = run();
            if !std::mem::take(&mut self.lock().must_discard) {
                return result;
            }
        }
    }

    /// Returns the number of runs that have continued from an earlier run's checkpoint.
    pub fn hits(&self) -> u64 {
        self.lock().hits
    }

    /// Whether the latest run has continued from a checkpoint, which may have been its own.
    pub fn was_used(&self) -> bool {
        self.lock().was_used
    }

    /// Returns why a checkpoint could not be taken, if that has happened since the last call. Runs
    /// are then correct but slower.
    pub fn take_refusal(&self) -> Option<String> {
        self.lock().refusal.take()
    }

    fn lock(&self) -> MutexGuard<'_, Cache> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Decides how an execution of `plan` with `branching` uses the cache.
    pub(crate) fn begin(&self, plan: &Plan, branching: &Branching) -> CheckpointUse {
        let cache = &mut *self.lock();
        let mut shared = branching.clone();
        if cache.is_for_warm_ups {
            shared.points.clear();
        }
        (cache.key, cache.was_used) = ((plan.name.clone(), shared), false);
        if cache.key.1.is_empty() || cache.refused.contains(&cache.key) {
            return CheckpointUse::None;
        }
        while let Some((key, checkpoint)) = cache.entries.get(cache.tried) {
            cache.tried += 1;
            if *key == cache.key {
                // Discard the execution unless it reaches the checkpoint and calls `record_hit`.
                cache.must_discard = true;
                return CheckpointUse::Restore(Arc::clone(checkpoint));
            }
        }
        // If the cache is full, evict a checkpoint now, so that this run's processes do not take
        // memory in addition to a full cache.
        cache.entries.truncate(cache.capacity - 1);
        CheckpointUse::Take
    }

    /// Records that the execution continues from the checkpoint that it tried.
    pub(crate) fn record_hit(&self) {
        let cache = &mut *self.lock();
        // Move that checkpoint to the front, as the most recently used.
        cache.entries.make_contiguous()[..cache.tried].rotate_right(1);
        (cache.must_discard, cache.was_used) = (false, true);
        cache.hits += 1;
    }

    /// Stores the checkpoint that the execution has taken. After an error, the run is executed
    /// again without one.
    pub(crate) fn store(&self, taken: Result<HostsCheckpoint, String>) {
        let cache = &mut *self.lock();
        cache.was_used = taken.is_ok();
        match taken {
            Ok(taken) => (cache.entries).push_front((cache.key.clone(), Arc::new(taken))),
            Err(reason) => {
                cache.refused.push(cache.key.clone());
                (cache.refusal, cache.must_discard) = (Some(reason), true);
            }
        }
    }
}
