//! The triggers that wait for a file operation or a site of an unmodified program.

use super::{FaultIndex, Nemesis};
use crate::spec::{EventPattern, Target, Trigger};
use zabsim_types::Time;

impl Nemesis {
    /// Returns the armed faults whose pattern `matches` accepts, each with its filter for programs.
    pub(crate) fn program_triggers(
        &self,
        now: Time,
        matches: impl Fn(&EventPattern) -> bool,
    ) -> Vec<(FaultIndex, Option<Target>)> {
        let armed = self.armed_for_programs.iter();
        let matching = armed.filter_map(|&index| match &self.faults[index].fault.trigger {
            Trigger::On {
                event: event @ (EventPattern::Disk { at, .. } | EventPattern::Site { at, .. }),
                not_before,
                ..
            } if now >= *not_before && matches(event) => Some((index, at.clone())),
            _ => None,
        });
        matching.collect()
    }

    /// Counts an event that matches the fault's trigger, and returns whether the fault fires.
    pub(crate) fn count_trigger(&mut self, index: FaultIndex) -> bool {
        let entry = &mut self.faults[index];
        entry.seen += 1;
        let fires = matches!(entry.fault.trigger, Trigger::On { nth, .. } if nth == entry.seen);
        self.armed_for_programs.retain(|it| !fires || *it != index);
        fires
    }
}
