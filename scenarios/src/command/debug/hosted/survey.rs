//! The *survey*, the first of the two executions of `zabsim debug`. It verifies that the saved run
//! reproduces. It also observes the run, without changing it, at the *stop*: the virtual time that
//! the user wants to examine.

use crate::command::saved_run::{Rerun, SavedRun};
use std::sync::mpsc;
use zabsim_runner::host_files::default_stop;
use zabsim_simulator::RunContext;
use zabsim_simulator::debugger::programs::{Inspector, Process};
use zabsim_simulator::debugger::{Debugger, HostState, StoppedRun};
use zabsim_types::{Error, Time, error};

/// The maximum time by which [`survey`] moves the default stop back, in microseconds. It exceeds
/// the longest time by which a host can run ahead of virtual time.
const LOOKBACK_US: u64 = 250_000;

/// The point at which the second execution stops.
pub(super) struct Stop {
    pub(super) at: Time,
    /// The hash of the events up to that time.
    pub(super) trace_hash: u64,
    /// The processes of the selected host. Empty if listing them could have changed the run.
    pub(super) processes: Vec<Process>,
}

/// The result of the first execution.
pub(super) enum Survey {
    /// The run reproduces and reaches this stop.
    Reproduced(Stop),
    /// The run differs from the saved one, as this text describes.
    Diverged(String),
}

/// Executes the whole run, and describes the stop at the time `at`. `None` selects the default
/// stop. Fails if the run ends before the stop.
///
/// Programs run ahead of virtual time, so a failing program's processes end before virtual time
/// reaches its exit. The default stop therefore moves back from [`default_stop`] to the last time
/// at which `host` was not exiting. If `host` is `None`, no host may be exiting.
pub(super) fn survey(
    saved: &SavedRun,
    at: Option<Time>,
    host: Option<&str>,
) -> Result<Survey, Error> {
    // The candidates for the stop are `first`, `last` and the time of each event between them. The
    // latest acceptable candidate becomes the stop.
    let last = at.unwrap_or_else(|| default_stop(&saved.report));
    let first = at.unwrap_or(Time(last.0.saturating_sub(LOOKBACK_US)));
    let (sender, stops) = mpsc::channel();
    let (host, mut stop_at) = (host.map(String::from), first);
    let on_stop = move |run: &mut dyn StoppedRun| {
        if stop_at <= last {
            let mut hosts = run.hosts();
            hosts.retain(|(name, _)| host.as_ref().is_none_or(|host| host == name));
            let is_in = |wanted| hosts.iter().any(|(_, state)| *state == wanted);
            if stop_at == first || !is_in(HostState::Exiting) {
                let running = host.as_ref().filter(|_| is_in(HostState::Running));
                let is_listed = stop_at == first || stop_at == last;
                let _ = sender.send(observe(run, stop_at, running.filter(|_| is_listed)));
            }
        }
        // After the last candidate, let the run finish without further stops.
        stop_at = match run.next_event_at() {
            _ if stop_at >= last => Time(u64::MAX),
            next => next.map_or(last, |next| next.clamp(stop_at.plus(1), last)),
        };
        Some(stop_at)
    };
    let debugger = Debugger::new(first, Box::new(on_stop));
    if let Rerun::Diverged { reason, .. } =
        saved.rerun(saved.with_programs(RunContext::default().debugging(debugger)))
    {
        return Ok(Survey::Diverged(reason));
    }
    // Only some stops list the processes, so keep the most recent list.
    let latest = stops.try_iter().reduce(|earlier, mut stop| {
        if stop.processes.is_empty() {
            stop.processes = earlier.processes;
        }
        stop
    });
    let hint = "choose an earlier time with --at";
    (latest.map(Survey::Reproduced))
        .ok_or_else(|| error!("the run ends before it passes {last}").hint(hint))
}

/// Describes the current stop, with the processes of `host` if one is given.
fn observe(run: &mut dyn StoppedRun, at: Time, host: Option<&String>) -> Stop {
    let trace_hash = run.trace_hash();
    let program = host.and_then(|host| run.program(host));
    let processes = program.and_then(|program| Inspector(program).processes().ok());
    Stop {
        at,
        trace_hash,
        processes: processes.unwrap_or_default(),
    }
}
