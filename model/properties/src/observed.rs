//! What a run's programs did, as far as properties depend on it.

use zabsim_model::CommittedLog;
use zabsim_types::{Time, Zxid};

/// The observations of one run. Each list of events is in the order of virtual time.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Observed<'a> {
    /// The copies of all programs.
    pub instances: Vec<Instance>,
    /// The lines of stdout, stderr and log files, without ANSI escape sequences.
    pub output: Vec<Line>,
    /// The lines that assertion SDKs wrote.
    pub assertions: Vec<Line>,
    /// The lines of application histories.
    pub operations: Vec<Line>,
    /// The periods after startup in which no fault was active.
    pub fault_free: Vec<(Time, Time)>,
    /// When all faults ended. `None` if the run was cut short, so that liveness cannot be checked.
    pub healed: Option<Time>,
    /// When the programs were stopped.
    pub end: Time,
    /// ZooKeeper's committed transactions, if they are known.
    pub log: Option<&'a CommittedLog>,
    /// The last committed zxid when the faults ended, and at each later change.
    pub commits: Vec<(Time, Zxid)>,
}

/// One copy of a program.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Instance {
    /// The copy's name, such as `worker-2`.
    pub name: String,
    /// The name of its program.
    pub program: String,
    /// The number of times that it has started.
    pub starts: u32,
    /// The time of its last start, or `None` if it is not running.
    pub running_since: Option<Time>,
    /// Whether it has exited and will not restart.
    pub has_exited: bool,
}

impl Instance {
    /// Creates a copy that has not started.
    pub fn new(name: String, program: String) -> Instance {
        Instance {
            name,
            program,
            ..Instance::default()
        }
    }
}

/// A line that a program wrote.
#[derive(Clone, Debug)]
pub struct Line {
    pub(crate) at: Time,
    pub(crate) instance: usize,
    /// The value of [`Instance::starts`] when it was written.
    pub(crate) start: u32,
    pub(crate) text: String,
}

impl Observed<'_> {
    /// Attributes `text` to the current process of the copy with the index `instance`.
    pub fn line(&self, at: Time, instance: usize, text: String) -> Line {
        Line {
            at,
            instance,
            start: self.instances[instance].starts,
            text,
        }
    }

    /// Returns the copy that wrote `line`.
    pub fn author(&self, line: &Line) -> &Instance {
        &self.instances[line.instance]
    }

    pub(crate) fn output_of(&self, program: &str) -> impl Iterator<Item = &Line> {
        self.output
            .iter()
            .filter(move |line| self.author(line).program == program)
    }

    pub(crate) fn copies_of(&self, program: &str) -> impl Iterator<Item = (usize, &Instance)> {
        self.instances
            .iter()
            .enumerate()
            .filter(move |(_, copy)| copy.program == program)
    }

    /// Whether no program could have done anything more in a longer run.
    pub(crate) fn have_all_exited(&self) -> bool {
        self.instances.iter().all(|copy| copy.has_exited)
    }
}
