//! The state of preemptions and of the agents. `preload/preemption/mod.rs` defines the terms.

pub mod instrumentation;
pub mod sites;

use super::ids::Pid;
use crate::protocol::ScriptedPreemption;
use sites::Sites;
use std::mem::take;

/// The preemptions of a host.
#[derive(Default)]
pub struct Preemptions {
    pub sites: Sites,
    /// The seed's current choices, or `None` if there are no random preemptions.
    pub selection: Option<Selection>,
    /// The scripted preemptions that have not happened yet.
    pub scripted: Vec<ScriptedPreemption>,
    /// Changes whenever the processes must look for sites again.
    pub round: u64,
    /// Whether a thread was preempted when that was last checked.
    pub has_stopped_thread: bool,
    /// The process that has reported a deadlock, if any.
    pub deadlocked: Option<Pid>,
}

impl Preemptions {
    /// Whether a preemption can happen now.
    pub fn are_active(&self) -> bool {
        self.selection.is_some() || !self.scripted.is_empty()
    }

    /// Takes the IDs of the sites that threads have reached for the first time.
    pub fn take_reached(&mut self) -> Vec<u64> {
        take(&mut self.sites.newly_reached)
    }
}

/// The seed's choices for the current period.
pub struct Selection {
    /// The time at which random preemptions began.
    pub origin_ns: u64,
    /// The time since `origin_ns` at which the current selection was due, or `None` if there is
    /// none yet.
    pub selected_ns: Option<u64>,
    /// The hash from which the current choices derive.
    pub key: u64,
    /// The total delay that each period may have.
    pub budget_ns: u64,
    /// The total delay and the number of the preemptions in this period.
    pub spent: (u64, u64),
}
