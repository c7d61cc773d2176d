//! Builds the report of a finished run.

use super::extension::{Extension, ONE_HOLDER, RunFacts};
use super::history_checks::check_options;
use super::outcome::{RunOutcome, Trace};
use super::verdict::FinalChecks;
use crate::environment::real_time;
use crate::record::claims;
use crate::record::client_timeline;
use crate::record::coverage::history_marks;
use crate::record::downtime;
use crate::record::violation_writes;
use crate::simulator::violation_of;
use crate::simulator::{Ending, Simulator};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use zabsim_guarantees::Options;
use zabsim_guarantees::internal::all_overlaps;
use zabsim_types::cause::Cause;
use zabsim_types::internal::facts::facts_of;
use zabsim_types::internal::run::{
    RUN_SCHEMA, Reached, RunReport, TimelineEntry, Topic, Verdict, Violation,
};
use zabsim_types::recording::ProgramLane;
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{HistoryEvent, Time};

/// Performs the end-of-run checks and builds the report. `started` is the real time at which the
/// run began.
pub(super) fn conclude(
    mut simulator: Simulator,
    mut ending: Ending,
    extension: Option<&dyn Extension>,
    started: Instant,
) -> RunOutcome {
    let starting_tree = simulator.initial_tree().cloned();
    let server_logs = extension.map_or_else(BTreeMap::new, |extension| {
        extension.stop_hosts(&mut simulator)
    });
    simulator.capture_landmarks();
    simulator.capture_process_opportunities();
    let checks_started = real_time::now();
    let options = check_options(&simulator, &ending);
    let checks = FinalChecks::run(&mut simulator, &options, &mut ending, extension);
    let checks_time =
        checks_started.elapsed() + Duration::from_nanos(simulator.checks.elapsed_ns());
    let (verdict, found) = checks.verdict(&simulator, ending, extension);
    let (violation, cause) = found.unzip();
    let mut program_failures = simulator.program_failures();
    let mut findings = simulator.program_findings();
    findings.extend(
        checks
            .undecided(&simulator)
            .map(|it| (Verdict::Undecided, it)),
    );
    if verdict == Verdict::Fail && simulator.clients.accept_external() {
        for (at, found) in all_overlaps(simulator.recorder.history(), &options.unaware) {
            program_failures.push((ONE_HOLDER.into(), found.clone()));
            findings.push((Verdict::Fail, violation_of(ONE_HOLDER, at.as_ms(), found)));
        }
    }
    let orders = simulator.clients.take_past_orders();
    let untriggered = simulator.untriggered();
    let overloads = std::mem::take(&mut simulator.faults.pure_overloads);
    let (events, virtual_ms) = (simulator.recorder.trace().events(), simulator.now.as_ms());
    let mut records = simulator.recorder.take_records();
    records.reached.extend(history_marks(&records.history));
    let programs = simulator.program_lanes();
    let mut timeline = std::mem::take(&mut records.timeline);
    if let (Verdict::Fail, Some(violation), Some(cause)) = (verdict, &violation, &cause) {
        add_violation(&mut timeline, violation, cause, &records.history, &programs);
    }
    let timeline = add_clients(timeline, &simulator, &records.history, &options, &programs);
    let recording = simulator.recorder.take_diagram().map(|recorder| {
        let lanes = (
            simulator.servers.len() as u8,
            simulator.clients.len() as u32,
        );
        let violation = violation.clone();
        let mut recording = recorder.finish(
            simulator.now,
            lanes,
            &records.history,
            violation,
            &checks.cited_events,
        );
        recording.programs.clone_from(&programs);
        recording
    });
    let inputs = simulator.clients.finish_inputs();
    // External clients and a test's clients are not in the plan.
    let clients = match inputs.is_some() || simulator.has_test_driver() {
        true => distinct_clients(&simulator, &programs),
        false => simulator.plan.clients,
    };
    let (plan, seed) = (simulator.plan.clone(), simulator.branches.run_seed);
    let redaction = std::mem::take(&mut simulator.recorder.redaction);
    let capture = simulator.recorder.trace().capture.clone();
    let test = simulator.take_test_record();
    let (hash, lines) = simulator.finish();
    let wall = started.elapsed();
    let seed = format!("{seed:#018x}");
    let mut report = RunReport {
        schema: RUN_SCHEMA,
        version: env!("CARGO_PKG_VERSION").to_string(),
        reproduce: format!("cargo run --release -- run {} --seed {seed}", plan.name),
        scenario: plan.name.clone(),
        about: plan.about.clone(),
        seed,
        injected_bugs: bug_ids(plan.bugs),
        reached_bugs: bug_ids(zab::reached_bugs()),
        as_expected: verdict == Verdict::Pass,
        unmet: Vec::new(),
        verdict,
        trace_hash: format!("{hash:016x}"),
        events,
        virtual_ms,
        wall_ms: wall.as_nanos() as f64 / 1e6,
        checks_share: (checks_time.as_secs_f64() / wall.as_secs_f64()).min(1.0),
        history_share: (checks.history_time.as_secs_f64() / wall.as_secs_f64()).min(1.0),
        servers: plan.ensemble.servers(),
        clients,
        client_ops: records.ops,
        elections: records.elections,
        faults: records.faults,
        refused: records.refused,
        untriggered,
        reached: records
            .reached
            .into_iter()
            .map(|(mark, count)| Reached {
                mark: mark.to_string(),
                count,
            })
            .collect(),
        timeline,
        checks: checks.reports,
        violation,
        inputs: inputs.as_ref().map(|inputs| inputs.inputs.len() as u64),
        scenario_toml: String::new(),
        about_parts: None,
        noteworthy_checks: Vec::new(),
        downtime: Default::default(),
        circumstances: Default::default(),
        accepted: Vec::new(),
        scenario_file: None,
        inferred_cause: None,
    };
    if let Some(cause) = cause {
        report.set_cause(cause);
        report.set_failures(program_failures);
    }
    report.downtime.ensemble = downtime::of_ensemble(&report, &records.pauses);
    let teardown = inputs.as_ref().map(|inputs| inputs.end);
    report.downtime.expired_sessions =
        downtime::expired_sessions(&records.history, checks.log.as_ref(), teardown);
    let mut outcome = RunOutcome {
        report,
        history: records.history,
        options,
        log: checks.log,
        trace: lines.map(|lines| Trace { lines }),
        recording,
        inputs,
        server_logs,
        captured: Default::default(),
        starting_tree,
        evaluation: None,
        test,
        redaction,
    };
    if let Some(extension) = extension {
        let facts = RunFacts {
            plan: &plan,
            lanes: &programs,
            orders: &orders,
            overloads: &overloads,
            findings,
            capture: &capture,
        };
        extension.evaluate(&mut outcome, facts);
    }
    outcome
}

/// Adds a violation, and the writes that it names, to the timeline.
fn add_violation(
    timeline: &mut Vec<TimelineEntry>,
    violation: &Violation,
    cause: &Cause,
    history: &[HistoryEvent],
    programs: &[ProgramLane],
) {
    // The violation's time has only millisecond precision. Use the end of that millisecond, so
    // that the entry follows the events that caused it.
    let at = Time::from_ms(violation.at_ms).plus(999);
    let event = TimelineEvent::Violated {
        check: violation.check.clone(),
    };
    timeline.push(TimelineEntry::new(
        at,
        String::new(),
        Topic::Violation,
        &event,
    ));
    timeline.extend(violation_writes::lines(
        history,
        &facts_of(cause).zxids,
        |client| {
            let owns_client = |program: &&ProgramLane| program.clients.contains(&client);
            let program = programs.iter().find(owns_client);
            program.map_or_else(|| format!("c{}", client.0), |program| program.name.clone())
        },
    ));
}

/// Merges the connections, claims and operations of the clients and programs into the timeline.
fn add_clients(
    mut timeline: Vec<TimelineEntry>,
    simulator: &Simulator,
    history: &[HistoryEvent],
    options: &Options,
    programs: &[ProgramLane],
) -> Vec<TimelineEntry> {
    let crashed = simulator.clients.iter().filter(|client| !client.alive);
    let crashed = crashed.map(|client| client.id).collect();
    timeline.extend(simulator.peer_connection_entries());
    timeline.extend(claims::lines(history, &options.unaware));
    client_timeline::merge(timeline, history, &crashed, programs)
}

/// Counts the clients. A program counts once, however many sessions it opens over its restarts.
fn distinct_clients(simulator: &Simulator, programs: &[ProgramLane]) -> u32 {
    let reconnects = programs.iter().map(|it| it.clients.len().saturating_sub(1));
    (simulator.clients.len() - reconnects.sum::<usize>()) as u32
}

/// Returns the IDs of the bugs in catalog order.
fn bug_ids(bugs: zab::InjectedBugs) -> Vec<String> {
    bugs.members().map(|bug| bug.to_string()).collect()
}
