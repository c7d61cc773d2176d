//! Fault targets that select hosts, the simulated machines on which the copies of unmodified
//! programs and the built-in clients run.

use super::fields::Field;
use super::{Action, EventPattern, Target, Trigger};
use std::fmt;
use zabsim_types::ServerId;

/// A set of hosts, resolved when a fault fires. Convert it into a [`Target`] to use it in a fault.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum HostTarget {
    /// All copies of the named program, or a single copy if the name is a copy's, such as `db-1`.
    Program(String),
    /// One random copy of the program with this name.
    AnyCopy(String),
    /// The programs and built-in clients that currently claim to hold this resource, such as a lock
    /// or leadership.
    Holder(String),
    /// All programs.
    Programs,
    /// All ZooKeeper servers, and no program.
    Servers,
    /// The built-in client with this number, from 1.
    Client(u32),
}

impl HostTarget {
    /// Returns the number in the name that timelines print for a client, such as `c1`.
    #[doc(hidden)]
    pub fn client_number(name: &str) -> Option<u32> {
        let digits = name
            .strip_prefix('c')
            .filter(|digits| !digits.starts_with(['0', '+']));
        digits?.parse().ok()
    }

    /// Returns the target for an entry of `programs` in [`Action::Program`], which is a name or
    /// `holder:CLAIM`.
    #[doc(hidden)]
    pub fn of_entry(entry: &str) -> HostTarget {
        let holder =
            HostTarget::parse(entry).filter(|hosts| matches!(hosts, HostTarget::Holder(_)));
        holder.unwrap_or_else(|| HostTarget::Program(entry.into()))
    }

    /// Parses the form that `Display` writes, such as `holder:primary`.
    pub fn parse(text: &str) -> Option<HostTarget> {
        Some(match text.split_once(':') {
            Some(("program", name)) => HostTarget::Program(name.into()),
            Some(("any", name)) => HostTarget::AnyCopy(name.into()),
            Some(("holder", what)) => HostTarget::Holder(what.into()),
            None if let Some(number) = HostTarget::client_number(text) => {
                HostTarget::Client(number)
            }
            None if text == "programs" => HostTarget::Programs,
            None if text == "servers" => HostTarget::Servers,
            _ => return None,
        })
    }
}

impl fmt::Display for HostTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            HostTarget::Program(name) => write!(f, "program:{name}"),
            HostTarget::AnyCopy(name) => write!(f, "any:{name}"),
            HostTarget::Holder(what) => write!(f, "holder:{what}"),
            HostTarget::Programs => f.write_str("programs"),
            HostTarget::Servers => f.write_str("servers"),
            HostTarget::Client(number) => write!(f, "c{number}"),
        }
    }
}

impl From<HostTarget> for Target {
    fn from(hosts: HostTarget) -> Target {
        Target::Hosts(hosts)
    }
}

impl Target {
    /// Returns the hosts that this target selects, or `None` for any other kind of target.
    pub fn as_hosts(&self) -> Option<&HostTarget> {
        match self {
            Target::Hosts(hosts) => Some(hosts),
            _ => None,
        }
    }

    /// Whether the target selects programs and no server.
    pub fn is_programs(&self) -> bool {
        let is_programs = |member: &Target| {
            !matches!(
                member.as_hosts(),
                None | Some(HostTarget::Servers | HostTarget::Client(_))
            )
        };
        self.members().into_iter().all(is_programs)
    }

    /// Returns the members of a list, with nested lists flattened, or else the target itself.
    pub fn members(&self) -> Vec<&Target> {
        match self {
            Target::Several(members) => members.iter().flat_map(Target::members).collect(),
            single => vec![single],
        }
    }
}

impl Trigger {
    /// Returns the `server` filter of a trigger that waits for a disk operation or a site.
    pub fn program_filter_mut(&mut self) -> Option<&mut Target> {
        match self {
            Trigger::On {
                event: EventPattern::Disk { at, .. } | EventPattern::Site { at, .. },
                ..
            } => at.as_mut(),
            _ => None,
        }
    }

    /// Whether the trigger waits for an event of a program. A disk operation is one if its filter
    /// selects programs, or if there are no servers.
    pub fn waits_for_programs(&self, has_servers: bool) -> bool {
        let Trigger::On { event, .. } = self else {
            return false;
        };
        let EventPattern::Disk { at, .. } = event else {
            return matches!(event, EventPattern::Site { .. });
        };
        let mut members = at.iter().flat_map(Target::members);
        !has_servers || members.any(Target::is_programs)
    }
}

impl Action {
    /// Returns the host targets in all of the action's fields.
    pub fn host_targets(&self) -> Vec<HostTarget> {
        Vec::from_iter(self.targets().iter().filter_map(Target::as_hosts).cloned())
    }

    /// Like [`Self::host_targets`], and also returns the entries of an [`Action::Program`].
    #[doc(hidden)]
    pub fn named_hosts(&self) -> Vec<HostTarget> {
        match self {
            Action::Program { programs, .. } => {
                Vec::from_iter(programs.iter().map(|entry| HostTarget::of_entry(entry)))
            }
            action => action.host_targets(),
        }
    }

    /// Whether the action affects the built-in clients among its [hosts](Self::named_hosts). They
    /// have connections and can stop, but have no disk, clock or address of their own.
    #[doc(hidden)]
    pub fn applies_to_clients(&self) -> bool {
        use Action::*;
        match self {
            Program { fault, .. } => fault.on_clients(Vec::new()).is_some(),
            Crash { .. }
            | Pause { .. }
            | Partition { .. }
            | OneWay { .. }
            | Flap { .. }
            | Reset { .. }
            | Delay { .. }
            | Stall { .. }
            | Bandwidth { .. } => true,
            _ => false,
        }
    }

    /// Returns the servers that the action names by their IDs.
    pub(crate) fn servers(&self) -> Vec<ServerId> {
        Vec::from_iter(
            self.targets()
                .into_iter()
                .filter_map(|target| match target {
                    Target::Server(id) => Some(id),
                    _ => None,
                }),
        )
    }

    /// Returns the targets in all of the action's fields, with lists flattened.
    fn targets(&self) -> Vec<Target> {
        let mut found = Vec::new();
        let mut add = |target: &Target| found.extend(target.members().into_iter().cloned());
        for keyed in self.clone().fields() {
            match keyed.field {
                Field::Servers(target)
                | Field::OtherEnd(target)
                | Field::MaybeServers(Some(target)) => add(target),
                Field::Groups(groups) => groups.iter().flatten().for_each(&mut add),
                _ => {}
            }
        }
        found
    }

    /// Whether the action is meaningless without ZooKeeper servers, whatever its targets are.
    pub(crate) fn needs_servers(&self) -> bool {
        match self {
            Action::Program { fault, .. } => !fault.affects_machine(),
            Action::RollingRestart { .. }
            | Action::SlowStage { .. }
            | Action::DeleteNode { .. }
            | Action::Rebuild
            | Action::Restore
            | Action::ClientMove { .. } => true,
            _ => false,
        }
    }

    /// Returns `Some(true)` for an upgrade, and `Some(false)` for a rollback.
    pub fn upgrades(&self) -> Option<bool> {
        match self {
            Action::Upgrade { .. } => Some(true),
            Action::Rollback { .. } => Some(false),
            _ => None,
        }
    }

    /// Whether the action spares the other programs on the machines of its targets.
    pub(crate) fn affects_one_process(&self) -> bool {
        use Action::{Crash, Pause, Preempt, Restart};
        let kills = matches!(
            self,
            Crash {
                unsynced: super::Unsynced::Kept,
                ..
            }
        );
        kills
            || self.upgrades().is_some()
            || matches!(self, Action::Rollout { .. } | Action::Evict { .. })
            || matches!(
                self,
                Action::FailSend { .. } | Action::ExpireCertificate { .. }
            )
            || matches!(self, Restart { .. } | Pause { .. } | Preempt { .. })
    }

    /// Whether the action affects only programs and real servers.
    pub(crate) fn needs_processes(&self) -> bool {
        matches!(
            self,
            Action::Dns { .. }
                | Action::DnsMissing { .. }
                | Action::DropIdle { .. }
                | Action::Preempt { .. }
                | Action::Reject { .. }
                | Action::FailSend { .. }
                | Action::ExpireCertificate { .. }
        )
    }

    /// Returns the target of a process, disk or clock fault that applies to programs as well as
    /// servers. Returns `None` for any other action.
    pub fn machine_target(&self) -> Option<&Target> {
        match self {
            Action::Crash { target, .. }
            | Action::Restart { target }
            | Action::Upgrade { target }
            | Action::Rollback { target }
            | Action::Rollout { target }
            | Action::Evict { target }
            | Action::Pause { target }
            | Action::NewAddress { target }
            | Action::SlowDisk { target, .. }
            | Action::FsyncError { target }
            | Action::DiskErrorOnce { target }
            | Action::DiskFull { target }
            | Action::Wipe { target }
            | Action::BitRot { target, .. }
            | Action::BadRead { target }
            | Action::ClockJump { target, .. }
            | Action::ClockDrift { target, .. } => Some(target),
            _ => None,
        }
    }
}
