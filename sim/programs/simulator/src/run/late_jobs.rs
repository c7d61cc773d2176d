//! Gives the jobs that are unfinished at the end of the recovery period more time.
//!
//! A fault may have made a job start again, so it gets as long as it would have had without faults.
//! After that, it continues only while it prints or writes to ZooKeeper.

use super::live::Live;
use zabsim_engine::environment::external::{ExternalInput, ProgramEvent};
use zabsim_types::{HistoryKind, Time};

/// How long progress can keep a job running, in microseconds. A loop of retries looks the same.
const PROGRESS_US_MAX: u64 = 360_000_000;

/// Whether a run that gives its programs `recovery_us` to recover should continue for that long.
pub(super) fn deserve_more_time(live: &Live<'_>, recovery_us: u64) -> bool {
    let (simulator, now) = (&*live.simulator, live.now());
    let lost_us = match simulator.faults.has_any_fired() {
        true => simulator.plan.safety_us + recovery_us,
        false => 0,
    };
    let due = simulator.faults.healed_at().plus(recovery_us + lost_us);
    let jobs = Vec::from_iter(live.supervisor().unfinished_jobs());
    let is_recent = |at: Time| now.since(at) < recovery_us;
    let has_printed = || {
        let inputs = simulator.clients.inputs().iter().rev();
        inputs.take_while(|(at, _)| is_recent(*at)).any(|(_, input)| {
            matches!(input, ExternalInput::Program(id, ProgramEvent::Prints(_) | ProgramEvent::PrintsError(_))
                if jobs.contains(&(id.0 as usize - 1)))
        })
    };
    let has_written =
        || {
            let (lanes, history) = (
                simulator.clients.program_lanes(),
                simulator.recorder.history(),
            );
            history.iter().rev().take_while(|event| is_recent(event.time)).any(|event| {
            matches!(&event.kind, HistoryKind::Invoke { request, .. } if request.is_update())
                && jobs.iter().any(|job| lanes[*job].clients.contains(&event.process))
        })
        };
    !jobs.is_empty()
        && (now < due || now < due.plus(PROGRESS_US_MAX) && (has_printed() || has_written()))
}
