//! Builds a reduced recording from a saved run's report and client history. A *recording* is the
//! data for a run's diagram. The result has no steps, messages or disk operations, and only the
//! role changes that the timeline mentions.

use super::Recorder;
use zabsim_collections::CompactSort;
use zabsim_types::recording::{Lane, Life, Liveness, Recording, RoleChange};
use zabsim_types::run::{RunReport, Topic};
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{HistoryEvent, ProcessId, ServerId, Time};

/// The name of the file, next to `run.json`, that stores the recording of a test's run. The
/// recording is saved because only the test itself could reproduce the run.
pub const PICTURE: &str = "picture.json";

/// Builds a recording of a saved run without executing it, for builds that cannot reproduce the
/// run.
pub fn recording_of_saved_run(report: &RunReport, history: &[HistoryEvent]) -> Recording {
    let mut recorder = Recorder::default();
    for fault in &report.faults {
        let at = Time::from_ms(fault.at_ms);
        recorder.fault_injected(
            at,
            &fault.kind,
            &fault.kind,
            &fault.what,
            lanes_in(&fault.what),
        );
    }
    recorder.recording.lives = infer_liveness(report);
    recorder.recording.roles = infer_roles(report);
    // The report counts a program as one client, but the diagram has a row for each of its
    // sessions.
    let clients = history.iter().map(|event| event.process.0);
    let lanes = (report.servers as u8, clients.fold(report.clients, u32::max));
    let end = Time::from_ms(report.virtual_ms);
    let violation = report.violation.clone();
    recorder.finish(end, lanes, history, violation, &[])
}

/// Returns the servers and clients in a stored fault's description, as in `crashes s1 s3`. A report
/// has no other record of a fault's targets.
fn lanes_in(description: &str) -> Vec<Lane> {
    let names = description.split(|c: char| !c.is_ascii_alphanumeric());
    names
        .filter_map(|name| match name.split_at_checked(1)? {
            ("s", id) => Some(Lane::Server(ServerId(id.parse().ok()?))),
            ("c", id) => Some(Lane::Client(ProcessId(id.parse().ok()?))),
            _ => None,
        })
        .collect()
}

/// Infers the servers' uptime. A server is down from a crash until its next timeline entry.
fn infer_liveness(report: &RunReport) -> Vec<Life> {
    let servers = (1..=report.servers as u8).map(|id| Lane::Server(ServerId(id)));
    let mut lives = Vec::new();
    for lane in servers {
        let (name, mut up) = (lane.to_string(), true);
        lives.push(Life {
            at: Time::ZERO,
            lane,
            state: Liveness::Up,
        });
        for line in report.timeline.iter().filter(|line| line.who == name) {
            let is_up = line.topic != Topic::Death;
            if is_up != up {
                up = is_up;
                let state = if up { Liveness::Up } else { Liveness::Down };
                let at = line.at;
                lives.push(Life { at, lane, state });
            }
        }
    }
    lives.compact_sort_by_key(|life| life.at);
    lives
}

/// Infers the servers' role changes from the timeline.
fn infer_roles(report: &RunReport) -> Vec<RoleChange> {
    let mut roles: Vec<RoleChange> = Vec::new();
    for line in &report.timeline {
        let server = line.who.strip_prefix('s').and_then(|id| id.parse().ok());
        let Some(server) = server.map(ServerId) else {
            continue;
        };
        let event = line.event();
        let (state, phase, leader) = match line.topic {
            Topic::Leader => ("leading", "broadcast", Some(server)),
            Topic::Role => match event {
                TimelineEvent::Elected => ("leading", "discovery", Some(server)),
                TimelineEvent::Following { leader } => ("following", "broadcast", Some(leader)),
                TimelineEvent::Observing { leader } => ("observing", "broadcast", Some(leader)),
                _ => ("looking", "election", None),
            },
            Topic::Death => ("looking", "stopped", None),
            _ => continue,
        };
        let before = roles.iter().rev().find(|role| Some(role.server) == leader);
        roles.push(RoleChange {
            at: line.at,
            server,
            state: state.into(),
            phase: phase.into(),
            epoch: match event {
                TimelineEvent::LeaderEstablished { epoch } => epoch,
                _ => before.map_or(0, |role| role.epoch),
            },
            leader,
            established: line.topic == Topic::Leader,
        });
    }
    roles
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::{RunOptions, run};
    use crate::spec::Plan;

    /// The inferred leaders match those in the run's own recording.
    #[test]
    fn a_saved_timeline_identifies_the_leaders() {
        let options = RunOptions {
            record: true,
            ..RunOptions::default()
        };
        let mut plan = Plan::of(3, 0);
        plan.safety_us = 20_000_000;
        plan.faults = crate::faults::generate_faults(4, "standard", &plan);
        let outcome = run(&plan, 4, Vec::new(), options);
        let recorded = outcome.recording.expect("recording was enabled");
        let rebuilt = recording_of_saved_run(&outcome.report, &outcome.history);
        let leaders = |recording: &Recording| -> Vec<(Time, ServerId, u32)> {
            let mut leaders: Vec<_> = (recording.roles.iter())
                .filter(|role| role.established)
                .map(|role| (role.at, role.server, role.epoch))
                .collect();
            // The recording repeats a leader's entry at each phase change.
            leaders.dedup_by_key(|(_, server, epoch)| (*server, *epoch));
            leaders
        };
        assert!(!leaders(&rebuilt).is_empty());
        assert_eq!(leaders(&rebuilt), leaders(&recorded));
    }
}
