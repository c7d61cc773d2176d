//! The cache of a worker's start images (`start_image.rs`).

use super::directory::RunDirectory;
use super::start_image::{Start, StartImage, Started, is_reusable};
use std::collections::{BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use zabsim_programs::{Error, checkpoint_budget};

/// The maximum number of entries, in addition to each host's latest one.
const OLDER_ENTRIES_MAX: usize = 128;

/// Those entries get the memory budget of the checkpoints, divided by this number.
const BUDGET_DIVISOR: u64 = 4;

/// The result of running one command alone.
struct Entry {
    host: String,
    /// The hash of the command and its settings.
    settings: u128,
    image: StartImage,
    /// The directory whose paths the processes remember. It is removed after they are killed.
    directory: Arc<RunDirectory>,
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

    /// Returns the host that [`Start::run_alone`] would. Uses its image if that is valid, and
    /// otherwise tries to replace it. `directory` is that of the run.
    pub(super) fn start(
        &self,
        start: &Start,
        directory: &Arc<RunDirectory>,
    ) -> Result<Option<Started>, Error> {
        let without_image = || Ok(start.run_alone()?.0);
        let settings = start.key();
        let repeat = |image: StartImage| {
            let started = image.repeat(start)?;
            self.insert(Entry {
                host: start.launch.host.clone(),
                settings,
                image,
                directory: Arc::clone(directory),
            });
            Some(started)
        };
        if let Some(started) = self.take(settings).and_then(|it| repeat(it.image)) {
            return Ok(started);
        }
        let (started, lookups) = start.run_alone()?;
        if !(started.iter().all(|it| is_reusable(&it.1)) && self.make_room()) {
            return Ok(started);
        }
        let image = start.freeze(started, lookups);
        image.and_then(repeat).map_or_else(without_image, Ok)
    }

    /// Removes the entry with these settings.
    fn take(&self, settings: u128) -> Option<Entry> {
        let mut entries = self.lock();
        let index = entries.iter().position(|it| it.settings == settings)?;
        entries.remove(index)
    }

    /// Adds `entry` as the most recently used one.
    fn insert(&self, entry: Entry) {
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
    fn make_room(&self) -> bool {
        while !checkpoint_budget::has_spare_descriptors() {
            if self.lock().pop_back().is_none() {
                return false;
            }
        }
        true
    }
}
