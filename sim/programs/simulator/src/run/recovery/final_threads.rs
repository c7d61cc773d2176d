//! The threads that a run's programs have when it is observed.

use crate::hosts::{GoStacks, Thread};
use std::cell::OnceCell;
use std::collections::BTreeMap;
use zabsim_types::Time;

/// The threads at the end of a run.
#[derive(Default)]
pub(super) struct Threads {
    /// The native threads of each host, or `None` if it is not running.
    pub(super) native: Vec<Option<Vec<Thread>>>,
    /// The host and the kind of each thread of a running program that an exception has ended, and
    /// that no later thread may have replaced.
    pub(super) failed: Vec<(usize, String)>,
    /// The time of the latest uncaught exception of each running program, by its name.
    pub(super) exceptions: BTreeMap<String, Time>,
    /// Receives the stacks of the Go programs, if they were requested.
    pub(super) go_receiver: Option<GoStacks>,
    go_stacks: OnceCell<BTreeMap<usize, String>>,
}

impl Threads {
    /// Returns the stacks of each Go program, by its host.
    pub(super) fn go_stacks(&self) -> &BTreeMap<usize, String> {
        let received = || {
            self.go_receiver
                .iter()
                .flat_map(GoStacks::try_iter)
                .collect()
        };
        self.go_stacks.get_or_init(received)
    }
}
