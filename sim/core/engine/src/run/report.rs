//! Builds the report of a finished run.

use super::extension::{Extension, RunFacts};
use super::final_checks::FinalChecks;
use super::history_checks::check_options;
use super::outcome::{RunOutcome, Trace};
use super::overlaps::holder_at_fault;
use crate::environment::real_time;
use crate::record::coverage::history_marks;
use crate::record::{claims, client_timeline, downtime, violation_writes};
use crate::simulator::Inspector;
use crate::simulator::{Ending, Simulator};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use zabsim_guarantees::Options;
use zabsim_types::HistoryEvent;
use zabsim_types::facts::facts_of;
use zabsim_types::recording::ProgramLane;
use zabsim_types::release::Release;
use zabsim_types::run::{Finding, RUN_SCHEMA, Reached, RunReport, TimelineEntry, Verdict};

/// Performs the end-of-run checks and builds the report. `started` is the real time at which the
/// run began.
pub(super) fn conclude(
    mut simulator: Simulator,
    mut ending: Ending,
    extension: Option<&dyn Extension>,
    started: Instant,
) -> RunOutcome {
    let starting_tree = simulator.servers.initial_tree().cloned();
    let server_logs = extension.map_or_else(BTreeMap::new, |extension| {
        extension.stop_hosts(&mut simulator)
    });
    simulator.observer().capture_landmarks();
    simulator
        .clients
        .capture_process_opportunities(&simulator.recorder);
    let checks_started = real_time::now();
    let applications = extension.map_or(&[][..], Extension::application_checks);
    let options = check_options(&simulator.inspector(), &ending, applications);
    let mut checks = FinalChecks::run(&mut simulator, &options, &mut ending, extension);
    let checks_time =
        checks_started.elapsed() + Duration::from_nanos(simulator.checks.elapsed_ns());
    let findings = checks.take_findings(&simulator, &options, ending, extension);
    let decisive = Finding::decisive(&findings);
    let orders = simulator.clients.take_past_orders();
    let untriggered = simulator.faults.untriggered(&simulator.plan);
    let overloads = std::mem::take(&mut simulator.faults.pure_overloads);
    let (events, virtual_ms) = (simulator.recorder.trace().events(), simulator.now.as_ms());
    let mut records = simulator.recorder.take_records();
    records.reached.extend(history_marks(&records.history));
    let programs = simulator.clients.program_lanes();
    let mut timeline = std::mem::take(&mut records.timeline);
    if let Some(finding) = decisive.filter(|finding| finding.verdict == Verdict::Fail) {
        timeline.extend(named_writes(finding, &records.history, &programs));
    }
    let timeline = add_clients(
        timeline,
        &simulator.inspector(),
        &records.history,
        &options,
        &programs,
    );
    let recording = simulator.recorder.take_diagram().map(|recorder| {
        let lanes = (
            simulator.servers.len() as u8,
            simulator.clients.len() as u32,
        );
        let violation = decisive.map(|finding| finding.violation());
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
    let clients = match inputs.is_some() || simulator.clients.has_test_driver() {
        true => distinct_clients(&simulator.inspector(), &programs),
        false => simulator.plan.clients,
    };
    let (plan, seed) = (simulator.plan.clone(), simulator.branches.run_seed);
    let redaction = std::mem::take(&mut simulator.recorder.redaction);
    let capture = simulator.recorder.trace().capture.clone();
    let (test, is_test) = (
        simulator.clients.take_test_record(&simulator.faults),
        simulator.clients.has_test_driver(),
    );
    let (hash, lines) = simulator.finish();
    let wall = started.elapsed();
    let mut report = RunReport::default();
    report.schema = RUN_SCHEMA;
    report.version = env!("CARGO_PKG_VERSION").to_string();
    report.latest_zookeeper = Some(Release::LATEST);
    report.seed = format!("{seed:#018x}");
    report.reproduce = format!(
        "cargo run --release -- run {} --seed {}",
        plan.name, report.seed
    );
    (report.scenario, report.about) = (plan.name.clone(), plan.about.clone());
    report.injected_bugs = bug_ids(plan.bugs);
    report.reached_bugs = bug_ids(zab::reached_bugs());
    report.trace_hash = format!("{hash:016x}");
    (report.events, report.virtual_ms) = (events, virtual_ms);
    report.wall_ms = wall.as_nanos() as f64 / 1e6;
    report.checks_share = (checks_time.as_secs_f64() / wall.as_secs_f64()).min(1.0);
    report.history_share = (checks.history_time.as_secs_f64() / wall.as_secs_f64()).min(1.0);
    (report.servers, report.clients) = (plan.ensemble.servers(), clients);
    report.client_ops = records.ops;
    report.elections = records.elections;
    report.faults = records.faults;
    report.refused = records.refused;
    report.untriggered = untriggered;
    report.reached = Vec::from_iter(records.reached.into_iter().map(|(mark, count)| Reached {
        mark: mark.to_string(),
        count,
    }));
    report.timeline = timeline;
    report.checks = checks.reports;
    report.inputs = inputs.as_ref().map(|inputs| inputs.inputs.len() as u64);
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
        captured: capture.update(std::mem::take),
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
        };
        extension.evaluate(&mut outcome, facts);
    } else {
        outcome.decide(findings, Verdict::Pass);
    }
    if is_test {
        outcome.report.behavior = holder_at_fault(&outcome).map(|(_, behavior)| behavior);
    }
    outcome
}

/// Returns timeline entries for the writes that a violation names.
fn named_writes(
    finding: &Finding,
    history: &[HistoryEvent],
    programs: &[ProgramLane],
) -> Vec<TimelineEntry> {
    let zxids = &facts_of(&finding.diagnosis.cause).zxids;
    violation_writes::lines(history, zxids, |client| {
        let owns_client = |program: &&ProgramLane| program.clients.contains(&client);
        let program = programs.iter().find(owns_client);
        program.map_or_else(|| format!("c{}", client.0), |program| program.name.clone())
    })
}

/// Merges the connections, claims and operations of the clients and programs into the timeline.
fn add_clients(
    mut timeline: Vec<TimelineEntry>,
    run: &Inspector<'_>,
    history: &[HistoryEvent],
    options: &Options,
    programs: &[ProgramLane],
) -> Vec<TimelineEntry> {
    let crashed = run.clients.iter().filter(|client| !client.alive);
    let crashed = crashed.map(|client| client.id).collect();
    timeline.extend(run.clients.peer_connection_entries(run.now));
    timeline.extend(claims::lines(history, &options.unaware));
    client_timeline::merge(timeline, history, &crashed, programs)
}

/// Counts the clients. A program counts once, however many sessions it opens over its restarts.
fn distinct_clients(run: &Inspector<'_>, programs: &[ProgramLane]) -> u32 {
    let reconnects = programs.iter().map(|it| it.clients.len().saturating_sub(1));
    (run.clients.len() - reconnects.sum::<usize>()) as u32
}

/// Returns the IDs of the bugs in catalog order.
fn bug_ids(bugs: zab::InjectedBugs) -> Vec<String> {
    bugs.members().map(|bug| bug.to_string()).collect()
}
