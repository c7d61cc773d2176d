//! Crashes a process without running its destructors.
//!
//! madsim drops the tasks of a node that it kills. Managed tasks give up their futures first. The
//! futures of unmanaged tasks are out of reach, so their node stays paused until the end of the run,
//! and a new node takes over its name and address.
//!
//! madsim closes a connection only when its end is dropped. If processes have exchanged messages, a
//! crash that must close connections therefore drops the tasks.

use super::network::Network;
use super::{Madsim, lock};
use crate::environment::executor::{BoxFuture, Executor};
use madsim::runtime::NodeHandle;

/// What crashed processes have left.
#[derive(Default)]
pub(super) struct Remains {
    pub(super) futures: Vec<BoxFuture>,
    pub(super) nodes: Vec<NodeHandle>,
}

impl Madsim {
    /// Implements [`Executor::freeze`].
    pub(super) fn crash(&mut self, process: u32, closes_connections: bool) {
        if closes_connections && self.network.as_ref().is_some_and(Network::has_traffic) {
            return self.kill(process);
        }
        let before = self.remains.futures.len();
        let own = self.tasks.iter().filter(|task| task.process == process);
        (self.remains.futures).extend(own.filter_map(|task| lock(&task.permit).program.take()));
        // If the test has killed the node itself, no task is left.
        let has_tasks = self.remains.futures.len() > before && self.has_unmanaged_tasks;
        let name = self
            .network
            .as_ref()
            .and_then(|network| network.name_of(process));
        let (true, Some(name), Some(old)) = (has_tasks, name, self.nodes.get(&process).cloned())
        else {
            return self.kill(process);
        };
        self.set_paused(process, false);
        self.runtime.handle().pause(old.id());
        self.nodes.remove(&process);
        self.canaries.remove(&process);
        let new = self.create_node(&name).id();
        self.with_node(process, |network, old| network.replace(process, old, new));
        if let Ok(mut named) = self.named.lock() {
            named.insert(process, new);
        }
        self.remains.nodes.push(old);
    }
}
