//! `zabsim compare`: runs a scenario on both simulated and real servers.
//!
//! A seed injects the same faults on both sides, but the timing differs, so the histories diverge
//! from the first response. The command therefore compares only how the runs end and which kinds of
//! events clients observe.

use super::Output;
use super::scenario_setup::{remarks, select_servers};
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fmt::Write;
use zabsim_format::format::Scenario;
use zabsim_reports::{reason, typed};
use zabsim_runner::run::{Finished, RunSettings, display_seed, run_as};
use zabsim_simulator::parse_seeds;
use zabsim_types::run::RunReport;
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{Error, HistoryEvent, HistoryKind, Reply, SessionChange, Time, error};

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Run this library scenario (`zabsim list scenarios`) or TOML file
    name: OsString,
    /// Compare with these real servers, given as an unpacked ZooKeeper release directory, a version
    /// or a class path [default: the scenario's `[server]`]
    #[arg(long, value_name = "PATH")]
    zookeeper: Option<String>,
    /// Run this inclusive range of seeds
    #[arg(long, value_name = "FIRST..LAST", default_value = "1..1")]
    seeds: String,
    /// Search up to this number of extra seeds on the faster simulated servers for behavior that
    /// only the real servers showed
    #[arg(long, value_name = "N", default_value_t = 200)]
    extra_seeds: u64,
}

pub(super) fn compare(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    let name = arguments.name.to_string_lossy();
    let mut real = super::survey::load(&arguments.name, output)?;
    let seeds = parse_seeds(&arguments.seeds)?;
    select_servers(&mut real, arguments.zookeeper.as_deref())?;
    // Drop the expectations about coverage marks and internal checks. Real servers report neither,
    // so these expectations would make every comparison differ.
    real.expect.reach.clear();
    real.expect.examine.clear();
    let mut simulated = real.clone();
    if simulated.plan.ensemble.real_servers.take().is_none() {
        return Err(error!("{name} has no real servers to compare with")
            .hint("pass --zookeeper PATH, or add a [server] table to the scenario"));
    }
    for warning in &real.warnings.0 {
        output.warning(warning);
    }
    for remark in remarks(&real) {
        output.note(&remark);
    }
    let extra_runs = zabsim_simulator::ExtraRuns::default();
    let run = |scenario: &Scenario, seed, seen: &mut Observations| {
        let mut settings = RunSettings::default();
        settings.context.extra_runs = extra_runs.clone();
        let finished = run_as(scenario, &name, seed, settings);
        seen.add(seed, before_final_reads(&finished));
        finished.report
    };
    let mut sides = Sides::default();
    let mut first_difference = None;
    let mut commands = BTreeMap::new();
    for seed in seeds.clone() {
        let on_simulated = run(&simulated, seed, &mut sides.simulated);
        let on_real = run(&real, seed, &mut sides.real);
        if let Some(problem) = zabsim_simulator::machine::take_problem() {
            return Err(error!(
                "a problem of this machine stopped the run: {problem}"
            ));
        }
        if !same_outcome(&on_simulated, &on_real) {
            first_difference.get_or_insert(seed);
        }
        commands.insert(seed, on_real.reproduce.clone());
        let seed = display_seed(seed);
        let (on_simulated, on_real) = (describe_outcome(&on_simulated), describe_outcome(&on_real));
        output.print(&format!(
            "seed {seed}  simulated: {on_simulated}; real: {on_real}\n"
        ));
    }
    for more in 1..=arguments.extra_seeds {
        if sides.seed_of_real_only_behavior().is_none() {
            break;
        }
        run(&simulated, seeds.end().wrapping_add(more), &mut sides.extra);
    }
    output.print(&sides.table());
    let Some(seed) = first_difference.or(sides.seed_of_real_only_behavior()) else {
        output.print(
            "\n\
             The verdicts match, and the simulated servers showed every behavior of the real \
             ones.\n",
        );
        return Ok(0);
    };
    output.print(&format!(
        "\nThe servers behave differently. Next: {} --out saved\n",
        typed(&commands[&seed])
    ));
    Ok(1)
}

/// Returns the history up to the final reads. Only runs on real servers end by reading each
/// server's state, so those reads must not be compared.
fn before_final_reads(run: &Finished) -> &[HistoryEvent] {
    let mut lines = run.report.timeline.iter();
    let begin = lines.find(|line| matches!(line.event(), TimelineEvent::FinalReads { .. }));
    let is_before = |event: &HistoryEvent| begin.is_none_or(|line| event.time < line.at);
    &run.history[..run.history.partition_point(is_before)]
}

/// Whether two runs have the same verdict, the same violated check and the same number of unmet
/// expectations.
fn same_outcome(one: &RunReport, other: &RunReport) -> bool {
    let violated = |report: &RunReport| report.violation.as_ref().map(|one| one.check.clone());
    let end = |report: &RunReport| (report.verdict, violated(report), report.unmet.len());
    end(one) == end(other)
}

fn describe_outcome(report: &RunReport) -> String {
    match report.as_expected() {
        true => report.verdict.word().to_string(),
        false if report.violation.is_none() => format!("not as expected ({})", reason(report)),
        false => format!("{} ({})", report.verdict.word(), reason(report)),
    }
}

/// The events that clients observed, keyed by a description of their kind.
#[derive(Default)]
struct Observations(BTreeMap<String, Occurrences>);

/// How often one kind of event occurred.
struct Occurrences {
    count: u64,
    first: Occurrence,
}

/// The run in which a client observed an event, and when.
#[derive(Clone, Copy)]
struct Occurrence {
    seed: u64,
    time: Time,
    client: u32,
}

impl Observations {
    /// Counts the events in the history of the run with `seed`.
    fn add(&mut self, seed: u64, history: &[HistoryEvent]) {
        let mut requests = BTreeMap::new();
        for event in history {
            let mut response =
                |id, response: String| Some(format!("{:?}: {response}", requests.remove(id)?));
            let kind = match &event.kind {
                HistoryKind::Invoke { id, request } => {
                    requests.insert(*id, request.kind());
                    None
                }
                HistoryKind::Ok { id, result, .. } => response(id, describe_reply(result)),
                HistoryKind::Fail { id, error, .. } => response(id, error.name().to_string()),
                // Omit the request type, because it is random which request loses its response.
                HistoryKind::Info { error, .. } => Some(format!("no response: {}", error.name())),
                HistoryKind::Watch { event, .. } => Some(format!("notification: {:?}", event.kind)),
                HistoryKind::Session { change } => {
                    describe_session_change(change).map(|is| format!("session: {is}"))
                }
                HistoryKind::Recipe(_) | HistoryKind::Claim(_) => None,
            };
            if let Some(kind) = kind {
                let first = Occurrence {
                    seed,
                    time: event.time,
                    client: event.process.0,
                };
                self.0
                    .entry(kind)
                    .or_insert(Occurrences { count: 0, first })
                    .count += 1;
            }
        }
    }

    fn count(&self, kind: &str) -> u64 {
        self.0.get(kind).map_or(0, |seen| seen.count)
    }
}

/// Names a reply for the comparison: `ok`, or the error that caused a multi to fail.
fn describe_reply(reply: &Reply) -> String {
    let Reply::MultiFailed { errors } = reply else {
        return "ok".to_string();
    };
    // The operations before the failed one report error code 0.
    let cause = errors.iter().find(|error| error.code() != 0);
    cause.map_or("failed", |error| error.name()).to_string()
}

/// Names a session event for the comparison. Returns `None` for watch registrations, which are not
/// compared.
fn describe_session_change(change: &SessionChange) -> Option<&'static str> {
    Some(match change {
        SessionChange::Connected {
            read_only: true, ..
        } => "connected read-only",
        SessionChange::Connected {
            reattached: true, ..
        } => "reconnected",
        SessionChange::Connected { .. } => "connected",
        SessionChange::Disconnected => "disconnected",
        SessionChange::Expired => "expired",
        SessionChange::AuthFailed => "authentication failed",
        SessionChange::Closed => "closed",
        SessionChange::WatchesSet { .. } | SessionChange::WatchesNamed(_) => return None,
    })
}

/// The clients' observations on each side of the comparison: simulated servers and real servers.
#[derive(Default)]
struct Sides {
    simulated: Observations,
    real: Observations,
    /// Observations on the simulated servers with the extra seeds of `--extra-seeds`.
    extra: Observations,
}

impl Sides {
    /// Returns a seed in which the real servers showed behavior that the simulated ones never did.
    fn seed_of_real_only_behavior(&self) -> Option<u64> {
        let mut all = self.real.0.iter();
        let only = all.find(|(kind, _)| self.simulated.count(kind) + self.extra.count(kind) == 0);
        only.map(|(_, seen)| seen.first.seed)
    }

    /// Renders the kinds of events that occurred on only one side, in the seeds that both sides
    /// ran.
    fn table(&self) -> String {
        let kinds: BTreeSet<&String> = self.simulated.0.keys().chain(self.real.0.keys()).collect();
        let mut rows = String::new();
        let mut shared = 0;
        for kind in kinds {
            let (side, seen, remark) = match (self.simulated.0.get(kind), self.real.0.get(kind)) {
                (Some(seen), None) => ("simulated", seen, String::new()),
                (None, Some(seen)) => {
                    let extra = self
                        .extra
                        .0
                        .get(kind)
                        .map(|seen| display_seed(seen.first.seed));
                    let remark = extra.map(|seed| format!("; also simulated, in seed {seed}"));
                    (
                        "real",
                        seen,
                        remark.unwrap_or("; NEVER on simulated servers".to_string()),
                    )
                }
                _ => {
                    shared += 1;
                    continue;
                }
            };
            let Occurrence { seed, time, client } = seen.first;
            let (seed, count) = (display_seed(seed), seen.count);
            let _ = writeln!(
                rows,
                "  {side:<9}  {count:>5}×  {kind:<36}  first in seed {seed}, at {time}, by \
                 c{client}{remark}"
            );
        }
        let rest = if rows.is_empty() {
            "."
        } else {
            ". On one side only:"
        };
        format!("\nKinds of client events on both sides: {shared}{rest}\n{rows}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_types::{CallId, ErrorCode, Op, ProcessId, SessionId, Xid, Zxid};

    /// Returns the observations of a client whose requests fail with `errors`.
    fn observations_of_errors(seed: u64, errors: &[ErrorCode]) -> Observations {
        let (id, request) = (CallId(1), Op::WhoAmI);
        let kinds = errors.iter().flat_map(|error| {
            let response = HistoryKind::answered(id, (Xid(1), 1, Zxid::ZERO), Err(*error));
            let request = request.clone();
            [HistoryKind::Invoke { id, request }, response]
        });
        let event = |kind| HistoryEvent {
            time: Time(1_500_000),
            process: ProcessId(2),
            session: SessionId(1),
            kind,
        };
        let mut seen = Observations::default();
        seen.add(seed, &kinds.map(event).collect::<Vec<_>>());
        seen
    }

    #[test]
    fn real_only_behavior_is_a_difference_unless_an_extra_seed_reproduces_it() {
        use ErrorCode::{NoAuth, NoNode, SystemError};
        let mut sides = Sides {
            simulated: observations_of_errors(3, &[NoNode, NoAuth]),
            real: observations_of_errors(3, &[NoNode, SystemError, SystemError]),
            extra: Observations::default(),
        };
        assert_eq!(sides.seed_of_real_only_behavior(), Some(3));
        let normalized = |sides: &Sides| Vec::from_iter(sides.table().split_whitespace()).join(" ");
        let table = normalized(&sides);
        for part in [
            "on both sides: 1. On one side only:",
            "simulated 1× WhoAmI: NoAuth first in seed 3",
            "real 2× WhoAmI: SystemError first in seed 3, at 1.500s, by c2; NEVER",
        ] {
            assert!(table.contains(part), "{part}: {table}");
        }
        sides.extra = observations_of_errors(9, &[SystemError]);
        assert_eq!(sides.seed_of_real_only_behavior(), None);
        assert!(normalized(&sides).contains("also simulated, in seed 9"));
    }
}
