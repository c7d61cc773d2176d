//! The cache of a worker's start images (`start_image.rs`).

use super::directory::RunDirectory;
use super::start_image::StartImage;
use std::collections::{BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use zabsim_programs::checkpoint_budget;

/// The maximum number of entries, in addition to each host's latest one.
const OLDER_ENTRIES_MAX: usize = 128;

/// Those entries get the memory budget of the checkpoints, divided by this number.
const BUDGET_DIVISOR: u64 = 4;

/// The result of running one command alone.
pub(super) struct Entry {
    pub(super) host: String,
    /// The hash of the command and its settings.
    pub(super) settings: u128,
    pub(super) image: StartImage,
    /// The directory whose paths the processes remember. It is removed after they are killed.
    pub(super) directory: Arc<RunDirectory>,
}

/// The most recently used images. Clones share them.
#[derive(Clone)]
pub(crate) struct StartImages {
    entries: Arc<Mutex<VecDeque<Entry>>>,
    budget_bytes: u64,
}

impl Default for StartImages {
    fn default() -> Self {
        StartImages {
            entries: Arc::default(),
            budget_bytes: checkpoint_budget::memory_bytes() / BUDGET_DIVISOR,
        }
    }
}

impl StartImages {
    fn lock(&self) -> MutexGuard<'_, VecDeque<Entry>> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn clear(&self) {
        self.lock().clear();
    }

    /// Empties and returns the directory in which a run can use the images, if there is one.
    pub(super) fn reuse_directory(&self) -> Option<Arc<RunDirectory>> {
        let mut entries = self.lock();
        entries.retain(|it| it.directory.path().exists());
        entries.front()?.directory.reuse().ok()
    }

    /// Removes the entry with these settings.
    pub(super) fn take(&self, settings: u128) -> Option<Entry> {
        let mut entries = self.lock();
        let index = entries.iter().position(|it| it.settings == settings)?;
        entries.remove(index)
    }

    /// Adds `entry` as the most recently used one.
    pub(super) fn insert(&self, entry: Entry) {
        let mut entries = self.lock();
        entries.push_front(entry);
        let (mut hosts, mut count, mut bytes) = (BTreeSet::new(), 0, 0);
        entries.retain(|it| {
            hosts.insert(it.host.clone()) || {
                (count, bytes) = (count + 1, bytes + it.image.memory_bytes());
                count <= OLDER_ENTRIES_MAX && bytes <= self.budget_bytes
            }
        });
    }

    /// Drops the oldest images until this process has enough descriptors for another one. Returns
    /// `false` if that does not suffice.
    pub(super) fn make_room(&self) -> bool {
        while !checkpoint_budget::has_spare_descriptors() {
            if self.lock().pop_back().is_none() {
                return false;
            }
        }
        true
    }
}
