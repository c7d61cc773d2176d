//! The external system in which tasks take effect. It provides three guarantees:
//!
//! - For each task, it rejects a fencing token older than one that it has seen.
//! - It reports whether a task has taken effect.
//! - Effects are permanent.
//!
//! A worker that takes over a task must first present its token, which fences off the previous
//! worker. The new worker must then check whether the task has taken effect, and only then execute
//! the task. In any other order, the previous worker could apply the effect between the check and
//! the execution.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use zabsim_client::Client;
use zabsim_client::recipes::fenced::{FencedResource, StaleToken};
use zabsim_types::{RecipeEvent, RecipeStep, ZPath, Zxid};

/// The warehouse shared by all hosts. Clones share their state.
#[derive(Clone, Debug, Default)]
pub(crate) struct Warehouse(Arc<Mutex<BTreeMap<ZPath, TaskState>>>);

#[derive(Debug)]
struct TaskState {
    /// Rejects the fencing tokens of superseded attempts.
    fence: FencedResource,
    /// Whether the task has taken effect.
    is_effective: bool,
}

impl Warehouse {
    /// Starts an attempt at a task and fences off older attempts. Returns whether the task has
    /// already taken effect.
    pub(super) fn begin(
        &self,
        client: &Client,
        task: &ZPath,
        token: Zxid,
    ) -> Result<bool, StaleToken> {
        let mut records = self.lock();
        let record = records.entry(task.clone()).or_insert_with(|| TaskState {
            fence: FencedResource::new(task.clone()),
            is_effective: false,
        });
        record.fence.write(client, token)?;
        Ok(record.is_effective)
    }

    /// Applies the task's effect, unless `token` is stale.
    pub(super) fn finish(
        &self,
        client: &Client,
        task: &ZPath,
        token: Zxid,
    ) -> Result<(), StaleToken> {
        let mut records = self.lock();
        if let Some(record) = records.get_mut(task) {
            record.fence.write(client, token)?;
            record.is_effective = true;
            client.record(RecipeEvent {
                object: task.clone(),
                step: RecipeStep::TookEffect { token },
            });
        }
        Ok(())
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<ZPath, TaskState>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
