//! The settings and the record of *aimed faults*, which a run chooses from what its programs do.
//! `faults/aimed` has the design.

use super::outline::ProgramOutline;
use serde::{Deserialize, Serialize};
use zabsim_types::ServerId;

/// The name with which a [`FaultSelection`] refers to all ZooKeeper servers.
pub const ALL_SERVERS: &str = "servers";

/// Restricts and steers the aimed faults. The default allows all but the destructive ones.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct FaultSelection {
    /// Selects among the names in `AIMED_KINDS`.
    pub kinds: NameFilter,
    /// Selects among programs, their copies, single servers and [`ALL_SERVERS`].
    pub targets: NameFilter,
    /// The maximum number of hosts that are faulty or still restarting. `None` means no limit.
    pub failures_max: Option<u32>,
    /// The faults that take precedence over random choices. The restrictions apply to them too.
    pub goals: Vec<FaultGoal>,
    /// Whether the kinds include an operator's destructive actions.
    pub is_destructive: bool,
}

impl FaultSelection {
    /// Whether the restrictions allow a random fault to kill the `copy` of `program`.
    pub fn allows_kill(&self, copy: &str, program: &str) -> bool {
        self.kinds.allows(&["kill"]) && self.targets.allows(&[copy, program])
    }

    /// Whether the scenario asks for this destructive kind, by its name or with all the others.
    pub(crate) fn allows_destructive(&self, kind: &str) -> bool {
        self.is_destructive || self.kinds.included.iter().any(|it| it == kind)
    }
}

/// A kind of fault to inject once, when a program reaches a site. The seed chooses its details.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FaultGoal {
    /// The earliest time, in microseconds since the faults began.
    pub after_us: u64,
    /// A program, or one of its copies.
    pub target: String,
    /// The name of a site, or `ANY_TIME`.
    pub site: String,
    /// A name in `AIMED_KINDS`.
    pub kind: String,
}

/// A list of names to include, and a list to exclude.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct NameFilter {
    /// The only allowed names. Empty means all.
    pub included: Vec<String>,
    /// The names that are not allowed, even if they are included.
    pub excluded: Vec<String>,
}

impl NameFilter {
    /// Whether the filter allows an item that has all of these `names`.
    pub(crate) fn allows(&self, names: &[&str]) -> bool {
        let is_in = |list: &[String]| list.iter().any(|name| names.contains(&name.as_str()));
        (self.included.is_empty() || is_in(&self.included)) && !is_in(&self.excluded)
    }
}

/// The profile whose faults are all aimed, if the run has programs or processes.
pub const AIMED_PROFILE: &str = "standard";

/// Whether the random faults of `profile` are aimed at `programs`, instead of being generated
/// before the run.
pub fn aims_faults(profile: &str, programs: &[ProgramOutline]) -> bool {
    profile == AIMED_PROFILE && !programs.is_empty()
}

/// One choice of an aimed fault. Saved runs store it, so its fields must keep their meaning. Times
/// are in microseconds since the faults began.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Aim {
    /// The number that makes the fault's label unique.
    pub(crate) number: u32,
    /// A name in `AIMED_KINDS`.
    pub(crate) kind: String,
    /// The time of the fault, or with a `site`, the time from which its occurrences count.
    pub(crate) at_us: u64,
    /// The event at which the fault fires. `None` for a timed fault.
    pub(crate) site: Option<SiteOccurrence>,
    /// The copy of a program that the fault is meant to disturb.
    pub(crate) host: String,
    /// A resource that only `host` claims, if the fault selects the host by that role.
    pub(crate) holds: Option<String>,
    /// The other copies that the fault involves.
    pub(crate) peers: Vec<String>,
    /// The servers that the fault involves.
    pub(crate) servers: Vec<ServerId>,
    /// The duration. Instantaneous kinds ignore it.
    pub(crate) lasts_us: u64,
    /// A random number, from which the kind derives its other parameters. For an overload, it is the
    /// service time in microseconds.
    pub(crate) variant: u32,
    /// The labels that an ending ends, or the path that an operator deletes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) subjects: Vec<String>,
    /// The time until which the period of faults must last.
    pub(crate) period_us: u64,
}

/// One occurrence of a site on a host.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct SiteOccurrence {
    pub(crate) name: String,
    /// The number of the occurrence, starting at 1.
    pub(crate) nth: u32,
    /// The label of the fault after which occurrences count, if any.
    pub(crate) after: Option<String>,
}
