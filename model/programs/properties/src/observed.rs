//! The observations of a run that application properties are checked against.
//!
//! A scenario runs one or more *copies* of each program, and a copy may restart. A line is *cut* if
//! a crash or the end of the run may have interrupted it.

use regex::Regex;
use std::collections::BTreeSet;
use zabsim_model::{CommittedLog, InitialTree};
use zabsim_types::{Time, Zxid};

/// At the end of a run, a line without a newline counts as complete if it has been unchanged for
/// this many microseconds.
pub const LINE_IDLE_US: u64 = 1_000_000;

/// Sample characters that might have followed a cut line. A pattern matches a cut line only if it
/// still matches with each of these characters appended.
const CONTINUATIONS: [char; 4] = ['0', 'a', ' ', '\0'];

/// The observations of one run. Each list of events is in the order of virtual time.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Observed<'a> {
    /// The copies of all programs.
    pub instances: Vec<Instance>,
    /// The names of the programs that are meant to finish, as opposed to running until they are
    /// stopped.
    pub jobs: BTreeSet<String>,
    /// The names of the check commands, which read the final state once.
    pub checks: BTreeSet<String>,
    /// The Unix time at virtual time zero, in microseconds.
    pub wall_clock_start_us: u64,
    /// The lines of stdout, stderr and log files, without ANSI escape sequences.
    pub output: Vec<Line>,
    /// The lines that assertion SDKs wrote.
    pub assertions: Vec<Line>,
    /// The writes to application histories: lines with their newlines, or parts of lines.
    pub operations: Vec<Line>,
    /// The periods after startup in which no fault was active.
    pub fault_free: Vec<(Time, Time)>,
    /// The start and the duration in microseconds of each preemption of a program's thread.
    pub preemptions: Vec<(Time, u64)>,
    /// When all faults ended. `None` if the run failed or ended early, in which case liveness
    /// cannot be checked.
    pub healed: Option<Time>,
    /// When the programs were stopped.
    pub end: Time,
    /// ZooKeeper's committed transactions, if they are known.
    pub log: Option<&'a CommittedLog>,
    /// The tree that precedes `log`, or `None` if the servers started empty.
    pub starting_tree: Option<&'a InitialTree>,
    /// The last committed zxid over time. The first entry is for the time when the faults ended,
    /// and each later entry is a change.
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
    /// The number of times that the copy has started.
    pub starts: u32,
    /// The time of its first start, or `None` if it never started.
    pub first_start: Option<Time>,
    /// The time of its last start, or `None` if it is not running.
    pub running_since: Option<Time>,
    /// When the copy exited, or `None` if it is running or will start.
    pub exited_at: Option<Time>,
    /// The copy's processes that a fault or a failure ended. The copy's first process has the
    /// number 1, and each restart adds one.
    pub interrupted_starts: BTreeSet<u32>,
    /// Whether the copy writes a history and a fault changed its clock.
    pub has_clock_fault: bool,
    /// If the copy writes a history, how far its wall clock is ahead of virtual time, in
    /// microseconds.
    pub clock_offset_us: u64,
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
    /// The virtual time of the write.
    pub(crate) at: Time,
    /// The author's index in [`Observed::instances`].
    pub(crate) instance: usize,
    /// The author's [`Instance::starts`] at the time of the write, which identifies the process.
    pub(crate) start: u32,
    pub(crate) text: String,
    /// Whether `text` may be only the beginning of the line that the program meant to write.
    pub(crate) is_cut: bool,
}

impl Line {
    /// Sets whether a crash or the end of the run may have cut the line short.
    #[must_use]
    pub fn cut_if(self, is_cut: bool) -> Line {
        Line { is_cut, ..self }
    }

    /// Whether the line matches. For a cut line, the match must not depend on the missing part.
    pub(crate) fn matches(&self, pattern: &Regex) -> bool {
        pattern.is_match(&self.text) && self.continuations().all(|text| pattern.is_match(&text))
    }

    /// Returns the text of a capture group. `None` if there is no match, or the group may be cut.
    pub(crate) fn capture(&self, pattern: &Regex, group: &str) -> Option<&str> {
        let find = |text: &str| Some(pattern.captures(text)?.name(group)?.range());
        let range = find(&self.text)?;
        let is_complete = self
            .continuations()
            .all(|text| find(&text).as_ref() == Some(&range));
        is_complete.then(|| &self.text[range])
    }

    /// The text with each of `CONTINUATIONS` appended. Yields nothing unless the line is cut.
    fn continuations(&self) -> impl Iterator<Item = String> {
        let endings = CONTINUATIONS.iter().filter(|_| self.is_cut);
        endings.map(|ending| format!("{}{ending}", self.text))
    }
}

impl Observed<'_> {
    /// Creates a line that the current process of copy number `instance` wrote at time `at`.
    pub fn line(&self, at: Time, instance: usize, text: String) -> Line {
        Line {
            at,
            instance,
            start: self.instances[instance].starts,
            text,
            is_cut: false,
        }
    }

    /// Returns the copy that wrote `line`.
    pub fn author(&self, line: &Line) -> &Instance {
        &self.instances[line.instance]
    }

    /// Whether the process that made `last_write` may have been stopped before it finished writing.
    pub(crate) fn was_stopped_after(&self, last_write: &Line) -> bool {
        let copy = self.author(last_write);
        let is_running = copy.running_since.is_some() && copy.starts == last_write.start;
        copy.interrupted_starts.contains(&last_write.start)
            || is_running && self.end < last_write.at.plus(LINE_IDLE_US)
    }

    pub(crate) fn output_of(&self, program: &str) -> impl Iterator<Item = &Line> {
        self.output
            .iter()
            .filter(move |line| self.author(line).program == program)
    }

    /// The copies of `program`, each with its index in `instances`.
    pub(crate) fn copies_of(&self, program: &str) -> impl Iterator<Item = (usize, &Instance)> {
        self.instances
            .iter()
            .enumerate()
            .filter(move |(_, copy)| copy.program == program)
    }

    /// Whether every copy has exited, so that a longer run would show nothing more.
    pub(crate) fn have_all_exited(&self) -> bool {
        self.instances.iter().all(|copy| copy.exited_at.is_some())
    }
}
