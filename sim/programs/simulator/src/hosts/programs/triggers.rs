//! Delays the faults that a program's file operations have triggered by their `after_effects`.

use super::Instance;
use zabsim_engine::spec::{Action, Plan};

impl Instance {
    /// Records that the fault with this index in the plan was triggered.
    pub(crate) fn trigger(&mut self, plan: &Plan, fault: usize) {
        let after_effects = match plan.faults[fault].action {
            Action::Crash { after_effects, .. } => after_effects,
            _ => 0,
        };
        self.triggered.push((fault, after_effects));
    }

    /// Counts a file operation or a send toward the `after_effects` of the host's triggered faults.
    pub(crate) fn count_effect(&mut self) {
        for (_, remaining) in &mut self.triggered {
            *remaining = remaining.saturating_sub(1);
        }
    }

    /// Takes the triggered faults that wait for no more effects, by index in the plan.
    pub(crate) fn take_due_faults(&mut self) -> Vec<usize> {
        let due = self.triggered.extract_if(.., |(_, left)| *left == 0);
        due.map(|(fault, _)| fault).collect()
    }
}
