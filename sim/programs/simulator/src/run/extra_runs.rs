//! Remembers the results of the *extra runs* of a test: control runs, rehearsals and confirmations
//! of leaks. Each has a fixed seed, so its result depends only on its definition.

use std::any::Any;
use std::collections::VecDeque;
use std::fmt::Debug;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The number of results that a cache keeps.
const REMEMBERED_MAX: usize = 192;

/// A function that is called whenever an extra run or a continuation advances.
pub type Listener = Arc<dyn Fn() + Send + Sync>;

/// A result, which is locked while it is computed.
type Slot<T> = Mutex<Option<T>>;

/// The slots, the most recently used first. Each has the hash of its definition.
type Slots = VecDeque<(u128, Arc<dyn Any + Send + Sync>)>;

/// The cache of a set of runs. Clones share the results.
#[derive(Clone, Default)]
pub struct ExtraRuns {
    slots: Arc<Mutex<Slots>>,
    /// An existing file through which processes share their control runs. They must all be the
    /// same build, and see the same programs.
    pub shared_file: Option<PathBuf>,
    /// Is called after each virtual second of a control run or a continuation, and while waiting
    /// for another process's. They can take much longer than the run that needs them, so a
    /// supervisor restarts its timer.
    pub on_progress: Option<Listener>,
}

// Public types contain the cache. A panic leaves a result unset, and the listener has no state here.
impl UnwindSafe for ExtraRuns {}
impl RefUnwindSafe for ExtraRuns {}

impl Debug for ExtraRuns {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ExtraRuns").finish_non_exhaustive()
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl ExtraRuns {
    /// Returns the key of the run with this definition. It is valid only in one build.
    pub fn key(definition: &dyn Debug) -> u128 {
        xxhash_rust::xxh3::xxh3_128(format!("{definition:?}").as_bytes())
    }

    /// Calls `access` with the result of type `T` for `key`, which is `None` until it is set.
    /// Another thread that needs the same result waits.
    pub fn with_result<T: Send + 'static, R>(
        &self,
        key: u128,
        access: impl FnOnce(&mut Option<T>) -> R,
    ) -> R {
        let slot = {
            let mut slots = lock(&self.slots);
            let known =
                (slots.iter()).position(|(other, slot)| *other == key && slot.is::<Slot<T>>());
            let entry = known.and_then(|index| slots.remove(index));
            let (_, slot) = entry.unwrap_or_else(|| (key, Arc::new(Slot::<T>::default())));
            slots.truncate(REMEMBERED_MAX - 1);
            slots.push_front((key, Arc::clone(&slot)));
            slot
        };
        access(&mut lock(
            slot.downcast_ref()
                .expect("the slot was chosen by its type"),
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clones_share_the_latest_results_of_each_type() {
        let cache = ExtraRuns::default();
        let get = |key, new: u8| {
            cache
                .clone()
                .with_result(key, |slot| *slot.get_or_insert(new))
        };
        assert_eq!([get(0, 1), get(0, 2)], [1, 1]);
        assert!(cache.with_result(0, |slot: &mut Option<bool>| slot.is_none()));
        assert!(ExtraRuns::default().with_result(0, |slot: &mut Option<u8>| slot.is_none()));
        (1..=REMEMBERED_MAX as u128).for_each(|key| _ = get(key, 3));
        assert_eq!([get(2, 4), get(0, 4)], [3, 4]);
    }
}
