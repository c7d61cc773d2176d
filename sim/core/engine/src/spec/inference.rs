//! The properties that zabsim infers from a fault-free run, and the result of checking them.
//!
//! These types are part of a run's recorded inputs. `run/recovery` computes them.

use super::HintLevel;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use zabsim_types::Time;
use zabsim_types::behavior::Site;
use zabsim_types::run::Violation;
use zabsim_types::{cause::Cause, run::Verdict};

/// A kind of evidence that a system works.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Signal {
    /// Claims have holders.
    Holder,
    /// Ephemeral nodes exist, and their sessions are connected.
    Ephemeral,
    /// Copies of a program are connected to ZooKeeper.
    Session,
    /// Hosts watch a node.
    Watch,
    /// Hosts listen on a TCP port.
    Port,
    /// Requests succeed regularly.
    Requests,
    /// A thread that lasts without faults has not ended with an uncaught exception.
    Thread,
    /// Copies of a program have exited with code 0.
    Completion,
    /// A line is printed regularly.
    Output,
    /// Copies of a program have not exited.
    Process,
}

impl Signal {
    /// Every signal. If several are lost, the first is the most telling.
    pub const ALL: [Signal; 10] = [
        Signal::Holder,
        Signal::Ephemeral,
        Signal::Session,
        Signal::Watch,
        Signal::Port,
        Signal::Requests,
        Signal::Thread,
        Signal::Completion,
        Signal::Output,
        Signal::Process,
    ];

    /// The name of the signal's check, which is also its key in a program's `hints`.
    pub const fn name(self) -> &'static str {
        match self {
            Signal::Holder => "lost-holder",
            Signal::Ephemeral => "lost-ephemeral",
            Signal::Session => "lost-session",
            Signal::Watch => "lost-watch",
            Signal::Port => "lost-port",
            Signal::Requests => "stalled-requests",
            Signal::Thread => "lost-thread",
            Signal::Completion => "unfinished-job",
            Signal::Output => "stalled-output",
            Signal::Process => "early-exit",
        }
    }

    /// Returns the signal of a name such as `lost-port` or `lost-port:8080`, if it has one.
    pub fn of(name: &str) -> Option<Signal> {
        let kind = name.split_once(':').map_or(name, |(kind, _)| kind);
        Signal::ALL.into_iter().find(|it| it.name() == kind)
    }
}

/// Something that holds without faults, and so must hold again after them.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct InferredProperty {
    /// The kind of evidence.
    pub signal: Signal,
    /// The claim, path, port, program, request or line. A `*` or `#` replaces each varying part.
    pub subject: String,
    /// The number of claims, nodes or hosts that show the signal concurrently.
    pub count: u32,
    /// The longest time for which fewer showed it, in microseconds. For [`Signal::Completion`], that
    /// is the time until the programs finished.
    pub gap_us: u64,
    /// How long a host counts after each of its requests, in microseconds.
    pub spread_us: u64,
    /// The programs that showed the signal.
    pub programs: Vec<String>,
    /// The consequence of losing the signal.
    pub level: HintLevel,
    /// Each copy's part, if every copy of the programs showed the signal, and otherwise empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub shares: Vec<CopyShare>,
    /// Whether the requests found their node, so that one that fails is no progress.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub needs_node: bool,
    /// The time at which the signal ends without faults, or `None` if it lasts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Time>,
}

/// The part that one copy has in work that every copy does.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct CopyShare {
    /// The mean time between two of its requests or lines, in microseconds.
    pub interval_us: u64,
    /// The kinds of claims and ephemeral nodes of which it has none or all.
    pub exceptional_roles: BTreeSet<ExceptionalRole>,
}

/// An uneven part of one kind of claims or ephemeral nodes, which the value names.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ExceptionalRole {
    /// The copy has none, although there are enough for all copies.
    NoneOf(String),
    /// The copy has all of several.
    AllOf(String),
}

impl InferredProperty {
    /// Whether `count` is the number of copies, each of which must show the signal.
    pub fn is_by_copy(&self) -> bool {
        !self.shares.is_empty()
    }

    /// Returns the name under which reports list the property, and `hints` sets its level.
    pub fn name(&self) -> String {
        format!("{}:{}", self.signal.name(), self.subject)
    }
}

/// The loss of an inferred property that an `[[accept]]` entry covers.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct AcceptedLoss {
    /// The name of the property.
    pub property: String,
    /// The index of the entry.
    pub entry: usize,
    /// The violation that the run would have reported. `None` if it only follows from another loss.
    pub violation: Option<Violation>,
    /// The text of the behavior that led to the loss, unless the evidence is weak.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub behavior: Option<String>,
}

/// An inferred property that did not hold again.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Loss {
    /// The property.
    pub property: InferredProperty,
    /// The last time at which it held, or `None` if it never did.
    pub since: Option<Time>,
    /// A time by which a healthy system would have restored it.
    pub due: Time,
    /// The hosts that no longer show the signal, the most likely culprit first.
    pub hosts: Vec<String>,
    /// The number of claims, nodes or hosts that still show it.
    pub remaining: u32,
    /// How long the run continued after its faults, in microseconds.
    pub waited_us: u64,
}

/// Why a property that was not lost was not observed to hold after the faults either.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Omission {
    /// The run ended before the property was due.
    NotDue,
    /// The run could not be continued.
    NotContinued,
    /// The long control run does not show it.
    NotLasting,
    /// The long control run shows that the work ends too soon to require it.
    Finite,
    /// A clock jump may have ended finite work early.
    ClockJump,
    /// A program has exited with code 0.
    Exit,
}

/// A longer execution of a run, which tells a slow recovery from a missing one.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Continuation {
    /// The time from which no fault starts, or `None` if all of them do.
    pub skips_faults_from: Option<Time>,
    /// The time at which the programs were stopped.
    pub end: Time,
    /// The index of the copy that is killed for good after the recovery period, so that another
    /// must take over its role.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub killed: Option<usize>,
}

/// A problem that kept a run from being compared with a fault-free one.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Blocker {
    /// The verdict of a control run that has failed, or else undecided.
    pub verdict: Verdict,
    /// Identifies the problem independently of its wording.
    pub cause: Cause,
    /// The problem and its remedy.
    pub message: String,
}

/// The inferred properties of a run, and the result of checking them.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Inference {
    /// The properties that were checked.
    pub properties: Vec<InferredProperty>,
    /// The properties that did not hold again, the most telling first.
    pub losses: Vec<Loss>,
    /// The losses that the scenario accepts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub accepted: Vec<AcceptedLoss>,
    /// The other properties that were not observed to hold, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub unchecked: BTreeMap<String, Omission>,
    /// The problem that kept the properties from being checked, if the scenario allows it.
    pub obstacle: Option<String>,
    /// Such a problem that the scenario does not allow. It becomes the run's finding.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub blocker: Option<Blocker>,
    /// Set if the recorded run is a continuation of the run that its seed describes.
    pub continuation: Option<Continuation>,
    /// The final states that no fault-free run has. `None` unless some work has stopped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub departures: Option<Vec<Departure>>,
    /// Whether no full continuation has confirmed the losses, because they show a confirmed bug. Such a
    /// run is never saved.
    #[serde(skip)]
    pub is_suspected: bool,
}

impl Inference {
    /// Whether the losses fail the run.
    pub fn has_failed(&self) -> bool {
        self.continuation.is_some() || self.is_suspected
    }
}

/// Something that a host does at the end of a run, and never without faults.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Departure {
    /// The behavior of the host.
    pub kind: DepartureKind,
    /// The functions, the error, the path or the line, without anything that varies between runs.
    pub subject: String,
    /// The evidence.
    pub site: Site,
}

/// The kinds of [`Departure`], the most telling first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DepartureKind {
    /// Threads wait for a lock or a result.
    Blocked,
    /// A thread of the application is missing.
    ThreadEnded,
    /// A thread of a library is missing.
    LibraryThreadEnded,
    /// A request gets the same error repeatedly.
    KeepsFailing,
    /// The watch on a path is missing.
    LostWatch,
    /// Like [`Self::StoppedPolling`], but the application has no other thread that could be the cause.
    OnlyThreadStoppedPolling,
    /// Threads that sleep between their steps without faults wait for an event or a queue.
    StoppedPolling,
    /// Other threads wait for an event or a queue.
    Waits,
    /// A line is printed repeatedly.
    KeepsPrinting,
}
