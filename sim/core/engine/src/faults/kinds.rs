//! Fault kinds, which are the categories in reports and in `zabsim list`. A kind is more specific
//! than an [`Action`]. For example, a crash that tears the log is a kind of its own.

use crate::spec::{Action, DNS_MODES, EventPattern, Fault, Target, Trigger, Unsynced};

/// The names of all fault kinds, each with a one-sentence description.
pub const FAULT_KINDS: &[(&str, &str)] = Action::KINDS;

impl Action {
    /// Returns the action's kind, one of [`FAULT_KINDS`]. [`Fault::kind`] also considers the
    /// trigger.
    pub fn kind(&self) -> &'static str {
        match self {
            Action::Crash {
                target: Target::Majority | Target::All,
                ..
            } => "crash-quorum",
            Action::Crash {
                unsynced: Unsynced::Lost,
                ..
            } => "crash-lost-tail",
            Action::Crash {
                unsynced: Unsynced::Kept,
                ..
            } => "crash-kept-tail",
            Action::Crash {
                unsynced: Unsynced::Torn,
                ..
            } => "crash-torn-tail",
            Action::Crash {
                after_effects: 1.., ..
            } => "crash-at-effect",
            Action::Partition { groups } if has_bridge(groups) => "bridge",
            Action::Reset {
                half_open: true, ..
            } => "half-open",
            Action::Dns { mode, .. } => {
                let position = DNS_MODES.iter().position(|known| known == mode);
                self.row().kinds[position.unwrap_or(0)].0
            }
            Action::ClientMove { clients, .. } if clients.len() != 1 => "reconnect-storm",
            // The kind of a program fault is its scenario key in kebab case.
            Action::Program { .. } => {
                let name = self.key().replace('_', "-");
                let found = FAULT_KINDS.iter().find(|(kind, _)| *kind == name);
                found.expect("every program fault has a kind").0
            }
            action => action.row().kinds[0].0,
        }
    }
}

impl Fault {
    /// Returns the fault's kind, one of [`FAULT_KINDS`].
    pub fn kind(&self) -> &'static str {
        let is_crash = matches!(self.action, Action::Crash { .. });
        match (&self.trigger, self.action.kind()) {
            (
                Trigger::On {
                    event: EventPattern::Disk { op, .. },
                    ..
                },
                _,
            ) if is_crash && (op == "read" || op == "list") => "crash-in-recovery",
            (Trigger::On { .. }, "crash") => "crash-at-effect",
            (_, kind) => kind,
        }
    }
}

/// Whether a target appears in two groups of a partition, and so bridges them.
fn has_bridge(groups: &[Vec<Target>]) -> bool {
    groups.iter().enumerate().any(|(i, group)| {
        let others = || groups[i + 1..].iter().flatten();
        group
            .iter()
            .any(|target| *target != Target::Rest && others().any(|other| other == target))
    })
}
