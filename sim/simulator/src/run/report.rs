//! Decides the verdict of a finished run and builds its report.

use super::history_checks::{check_history, check_options};
use super::log_search::SearchOutcome;
use super::{
    RunOutcome, Trace, log_search, lost_ensembles, machine, start_date_hint, violation_of,
};
use crate::environment::panics;
use crate::environment::real_time;
use crate::record::claims;
use crate::record::client_timeline;
use crate::record::coverage::history_marks;
use crate::record::hints;
use crate::record::violation_writes;
use crate::simulator::{Ending, Simulator};
use crate::spec::Date;
use std::panic::AssertUnwindSafe;
use std::time::{Duration, Instant};
use zabsim_invariants::internal::check_reports;
use zabsim_model::internal::all_overlaps;
use zabsim_types::Time;
use zabsim_types::cause::Cause;
use zabsim_types::diagnosis;
use zabsim_types::internal::facts::facts_of;
use zabsim_types::internal::run::{
    CheckReport, RUN_SCHEMA, Reached, RunReport, TimelineEntry, Topic, Verdict,
};
use zabsim_types::recording::ProgramLane;
use zabsim_types::timeline::TimelineEvent;

/// Performs the end-of-run checks and builds the report. `started` is the real time at which the
/// run began.
pub(super) fn conclude(mut simulator: Simulator, ending: Ending, started: Instant) -> RunOutcome {
    let starting_tree = simulator.initial_tree().cloned();
    let server_logs = simulator.take_server_logs();
    simulator.finish_hosts();
    simulator.capture_landmarks();
    simulator.capture_fault_coverage();
    let checks_started = real_time::now();
    let options = check_options(&simulator, &ending);
    // Skip the final checks after a panic, because the servers' state is unreliable, and after
    // recording has stopped, because the history is incomplete. The checks' earlier results remain
    // valid.
    let (mut ending, mut violation, mut checks) = (ending, None, Vec::new());
    let (mut history_time, mut log, mut cited_events) = (Duration::ZERO, None, Vec::new());
    let limit = simulator.history_limit_violation();
    let mut undecided = limit.map(|limit| (limit, Cause::new("history-limit")));
    if matches!(ending, Ending::Panicked(_)) || !simulator.recorder.is_recording() {
        checks = check_reports(simulator.checks.invariants());
    } else {
        let check_result = panics::caught(AssertUnwindSafe(|| {
            simulator
                .servers
                .backend()
                .check_final_state(&mut simulator);
            violation = simulator
                .checks
                .invariants()
                .violation()
                .zip(simulator.checks.invariants().cause());
            checks = check_reports(simulator.checks.invariants());
            lost_ensembles::add_invariant_counts(&simulator.servers.log().lost, &mut checks);
            // Make room for the history checks.
            simulator.servers.release();
            simulator.checks.reset(&simulator.plan);
            // Skip the history checks if a test used raw connections. Their requests are not in the
            // history, so the committed log would contain unexplained transactions.
            let history_started = real_time::now();
            let found = match !simulator.clients.have_raw_connections() {
                true if simulator.plan.ensemble.is_opaque() => {
                    let mut found = None;
                    match log_search::search(&simulator, &options, &mut checks) {
                        SearchOutcome::Explained(witness) => log = Some(witness),
                        SearchOutcome::Violated(proven) => found = Some(proven),
                        SearchOutcome::Undecided(candidate) => undecided = Some(candidate),
                    }
                    found
                }
                true => check_history(
                    &mut simulator,
                    &options,
                    &mut checks,
                    &mut log,
                    &mut cited_events,
                ),
                false => None,
            };
            history_time = history_started.elapsed();
            violation = violation.take().or(found);
            // A violation in the clients' history takes precedence over one that the backend found.
            let backend_finding = simulator
                .servers
                .backend()
                .report_checks(&simulator, &mut checks);
            violation = violation.take().or(backend_finding);
        }));
        if let Err(message) = check_result {
            ending = Ending::Panicked(
                diagnosis!("check-panicked", "a check panicked: {message}").with_error(&message),
            );
        }
    }
    let checks_time =
        checks_started.elapsed() + Duration::from_nanos(simulator.checks.elapsed_ns());
    checks.push(liveness_report(&simulator, &ending));
    let at_ms = simulator.now.as_ms();
    let problem = machine::diagnose();
    let is_disturbed = problem.is_some();
    let limitation = problem.or_else(|| simulator.control.limitation().cloned());
    let limitation = limitation
        .map(|diagnosis| violation_of(zabsim_types::internal::run::LIMITATION, at_ms, diagnosis));
    let (verdict, found) = match (violation, ending) {
        _ if is_disturbed => (Verdict::Undecided, limitation),
        (_, Ending::Panicked(diagnosis)) => (
            Verdict::Crashed,
            Some(violation_of("panic", at_ms, diagnosis)),
        ),
        (Some(violation), _) => (Verdict::Fail, Some(violation)),
        (None, _) if limitation.is_some() => (Verdict::Undecided, limitation),
        (None, Ending::Stuck(diagnosis)) => (
            Verdict::Stuck,
            Some(violation_of("liveness", at_ms, diagnosis)),
        ),
        (None, Ending::Finished { .. } | Ending::LivenessWaived(_)) => {
            match simulator.first_program_failure() {
                Some((verdict, violation)) => (verdict, Some(violation)),
                None if undecided.is_some() => (Verdict::Undecided, undecided),
                None => (Verdict::Pass, None),
            }
        }
        (None, Ending::Violated) => unreachable!("the run was stopped by a violation"),
    };
    let (violation, cause) = found.unzip();
    let mut program_failures = simulator.program_failures();
    if verdict == Verdict::Fail && simulator.clients.accept_external() {
        program_failures.extend(all_overlaps(simulator.recorder.history(), &options.unaware));
    }
    let untriggered = simulator.untriggered();
    let (events, virtual_ms) = (simulator.recorder.trace().events(), simulator.now.as_ms());
    let mut records = simulator.recorder.take_records();
    records.reached.extend(history_marks(&records.history));
    let crashed_clients = simulator.clients.iter().filter(|client| !client.alive);
    let crashed_clients = crashed_clients.map(|client| client.id).collect();
    let mut timeline = std::mem::take(&mut records.timeline);
    let programs = simulator.program_lanes();
    if let (Verdict::Fail, Some(violation), Some(cause)) = (verdict, &violation, &cause) {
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
            &records.history,
            &facts_of(cause).zxids,
            |client| {
                let owns_client = |program: &&ProgramLane| program.clients.contains(&client);
                let program = programs.iter().find(owns_client);
                program.map_or_else(|| format!("c{}", client.0), |program| program.name.clone())
            },
        ));
    }
    timeline.extend(simulator.peer_connection_entries());
    timeline.extend(claims::lines(&records.history, &options.unaware));
    let timeline = client_timeline::merge(timeline, &records.history, &crashed_clients, &programs);
    // A program counts once, however many sessions it opens over its restarts.
    let reconnects = programs
        .iter()
        .map(|item| item.clients.len().saturating_sub(1));
    let distinct_clients = simulator.clients.len() - reconnects.sum::<usize>();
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
            &cited_events,
        );
        recording.programs.clone_from(&programs);
        recording
    });
    let inputs = simulator.clients.finish_inputs();
    // External clients and a test's clients are not in the plan.
    let clients = match inputs.is_some() || simulator.has_test_driver() {
        true => distinct_clients as u32,
        false => simulator.plan.clients,
    };
    let (plan, seed) = (simulator.plan.clone(), simulator.branches.run_seed);
    let redaction = std::mem::take(&mut simulator.recorder.redaction);
    let (hash, lines) = simulator.finish();
    let wall = started.elapsed();
    let seed = format!("{seed:#018x}");
    let mut report = RunReport {
        schema: RUN_SCHEMA,
        version: env!("CARGO_PKG_VERSION").to_string(),
        reproduce: format!("cargo run --release -- run {} --seed {seed}", plan.name),
        scenario: plan.name,
        about: plan.about,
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
        history_share: (history_time.as_secs_f64() / wall.as_secs_f64()).min(1.0),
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
        checks,
        violation,
        inputs: inputs.as_ref().map(|inputs| inputs.inputs.len() as u64),
        scenario_toml: String::new(),
        about_parts: None,
        noteworthy_checks: Vec::new(),
        inferred_cause: None,
    };
    if let Some(cause) = cause {
        report.set_cause(cause);
        report.set_failures(program_failures);
    }
    if let (Some(log), Some(inputs)) = (&log, &inputs) {
        let nodes = (starting_tree.as_deref(), log);
        hints::add_to_report(&mut report, &records.history, nodes, inputs, &programs);
    }
    let start = plan.start_date.unwrap_or(Date::DEFAULT);
    start_date_hint::add_to_report(&mut report, start, inputs.as_ref(), &server_logs);
    RunOutcome {
        report,
        history: records.history,
        options,
        log,
        trace: lines.map(|lines| Trace { lines }),
        recording,
        inputs,
        server_logs,
        captured: Default::default(),
        starting_tree,
        redaction,
    }
}

/// Returns the IDs of the bugs in catalog order.
fn bug_ids(bugs: zab::InjectedBugs) -> Vec<String> {
    bugs.members().map(|bug| bug.to_string()).collect()
}

/// Reports the liveness phase as a check. The examined items are the leader and every surviving
/// client.
fn liveness_report(simulator: &Simulator, ending: &Ending) -> CheckReport {
    let clients = simulator
        .clients
        .iter()
        .filter(|client| client.alive)
        .count() as u64;
    let (ok, examined, detail) = match ending {
        Ending::Finished { all_returned: true } => {
            (true, clients + 1, "all clients finished".to_string())
        }
        Ending::Finished {
            all_returned: false,
        } => {
            let detail =
                "every client received a response; some programs are still running".to_string();
            (true, clients + 1, detail)
        }
        Ending::Stuck(diagnosis) => (false, clients + 1, diagnosis.message.clone()),
        Ending::LivenessWaived(reason) => (true, 0, format!("not checked: {reason}")),
        Ending::Violated | Ending::Panicked(_) => {
            (true, 0, "not checked: the run ended early".to_string())
        }
    };
    CheckReport {
        name: "liveness".to_string(),
        ok,
        examined,
        detail,
        cause: None,
    }
}
