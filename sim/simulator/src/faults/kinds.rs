//! The kinds of faults, as reports count them and `zabsim list` shows them. A kind is finer than an [`Action`]: a crash that
//! tears the log is another thing than one that does not.

use crate::plan::{Action, EventPattern, Fault, Target, Trigger, Unsynced};

/// Every kind of fault, with one sentence.
pub const FAULT_KINDS: &[(&str, &str)] = Action::KINDS;

impl Action {
    /// Its kind, by what it does: one of [`FAULT_KINDS`]. [`Fault::kind`] also looks at when.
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
            Action::ClientMove { clients, .. } if clients.len() != 1 => "reconnect-storm",
            // As the same fault of clients is counted.
            Action::Program { .. } => {
                let name = self.key().replace('_', "-");
                let found = FAULT_KINDS.iter().find(|(kind, _)| *kind == name);
                found.expect("each key of programs' faults names a kind").0
            }
            action => action.row().kinds[0].0,
        }
    }
}

impl Fault {
    /// Its kind: one of [`FAULT_KINDS`].
    pub fn kind(&self) -> &'static str {
        match (&self.trigger, self.action.kind()) {
            (
                Trigger::On {
                    event: EventPattern::Disk { op, .. },
                    ..
                },
                kind,
            ) if kind.starts_with("crash") && (op == "read" || op == "list") => "crash-in-recovery",
            (Trigger::On { .. }, "crash") => "crash-at-effect",
            (_, kind) => kind,
        }
    }
}

/// Whether a server is named in two groups.
fn has_bridge(groups: &[Vec<Target>]) -> bool {
    groups.iter().enumerate().any(|(i, group)| {
        let others = || groups[i + 1..].iter().flatten();
        group
            .iter()
            .any(|target| *target != Target::Rest && others().any(|other| other == target))
    })
}
