//! Configures the history checks, which verify the clients' operations against a reference model of
//! ZooKeeper, and applies them to a run's history or to a segment of it.

use super::lost_ensembles;
use crate::record::committed_log::Log;
use crate::simulator::Ending;
use crate::simulator::Inspector;
use crate::spec::Plan;
use zabsim_collections::CompactSort;
use zabsim_guarantees::checks::{Check, Pieces};
use zabsim_guarantees::{
    CommittedLog, Options, Settings, Staleness, Start, diagnose_run, name_changes,
};
use zabsim_types::api_log::ApiLog;
use zabsim_types::release::Release;
use zabsim_types::run::{CheckReport, Class, Finding};
use zabsim_types::{Id, Time, diagnosis};

/// Returns the maximum staleness of a response in the absence of faults, in microseconds.
///
/// A server serves for at most syncLimit ticks after it last received a message from its leader. A
/// leader serves one tick longer, because it checks its quorum once per tick. The bound adds
/// network, disk and pipeline latencies, two ticks of slack, and clock drift.
fn staleness_bound_us(plan: &Plan) -> u64 {
    let tick_us = u64::from(plan.ensemble.tick_ms) * 1_000;
    let environment = &plan.environment;
    let latencies = [
        environment.link_us,
        environment.client_link_us,
        environment.fsync_us,
        environment.read_us,
        environment.stage_us,
    ];
    let latency_us: u64 = latencies.iter().map(|(_, max)| max).sum();
    let bound_us = (u64::from(plan.ensemble.sync_limit) + 3) * tick_us + 4 * latency_us;
    bound_us + bound_us * u64::from(environment.clock_drift_ppm_max) / 1_000_000
}

/// Converts the servers' settings to those of the reference model.
fn model_settings(run: &Inspector<'_>) -> Settings {
    let plan = run.plan;
    let zabsim_server::Rules {
        release,
        extended_types,
        enforce_quota,
        first_configuration,
        super_digest,
        guard_delete_container,
        frame_bytes_max,
        first_sequence,
        first_version,
        unused_container_ms,
        connections_max: _,
        outstanding_max: _,
    } = plan.ensemble.rules.clone();
    // Real servers cannot be configured with initial sequence and version numbers.
    let (first_sequence, first_version) = match plan.ensemble.real_servers {
        Some(_) => (0, 1),
        None => (first_sequence, first_version),
    };
    // A real ensemble publishes its members even if reconfiguration is disabled.
    let is_real_ensemble = plan.ensemble.real_servers.is_some() && plan.ensemble.servers() > 1;
    let fixed_members = is_real_ensemble.then(|| plan.first_members().into());
    let defaults = Settings::of_releases(match (&plan.ensemble.real_servers, run.hosts) {
        (Some(_), Some(hosts)) => Release::candidates(hosts.server_releases().iter().copied()),
        (Some(_), None) => Release::candidates([None]),
        (None, _) => vec![release],
    });
    Settings {
        releases: defaults.releases,
        extended_types,
        enforce_quota,
        reconfig_enabled: first_configuration.is_some(),
        first_configuration: first_configuration.or(fixed_members),
        super_digest,
        guard_delete_container,
        max_frame: frame_bytes_max,
        first_sequence,
        first_version,
        unused_container_ms: unused_container_ms.unwrap_or(defaults.unused_container_ms),
        local_sessions: plan.ensemble.local_sessions,
        upgrade_local_sessions: plan.ensemble.upgrade_local_sessions,
    }
}

/// Returns the facts about the run that the history checks need.
pub(super) fn check_options(
    run: &Inspector<'_>,
    ending: &Ending,
    applications: &'static [Check],
) -> Options {
    let ensemble = &run.plan.ensemble;
    let mut options = Options {
        // A real leader responds to its own clients' syncs from its applied tree, which can lag
        // a follower's tree. The checks allow this lag only for an ensemble of real servers.
        leader_may_lag: ensemble.real_servers.is_some() && ensemble.servers() > 1,
        // If the servers do not use ZAB, zabsim cannot tell whether every response and watch
        // event has been delivered.
        quiet_end: !ensemble.is_opaque()
            && *ending == Ending::Finished { all_returned: true }
            && !run.may_owe_events(),
        staleness: Some(Staleness {
            bound_ms: staleness_bound_us(run.plan).div_ceil(1_000),
            unrest: run.faults.disrupted_periods(run.now, run.clients),
        }),
        settings: model_settings(run),
        identities: vec![Id::new("ip", zabsim_server::CLIENT_ADDRESS)],
        unaware: run.clients.unaware(run.now, run.recorder),
        own_writes_first: run.plan.ensemble.real_servers.is_none(),
        events_name_changes: run
            .plan
            .ensemble
            .real_servers
            .as_ref()
            .is_none_or(|servers| {
                !servers.mixes_versions() && name_changes(run.recorder.history())
            }),
        applications,
        ..Options::default()
    };
    for (client, address) in run.clients.client_addresses() {
        options.set_client_address(client, address);
    }
    options
}

/// Checks the history of a run in progress from `since` onward. `pieces` holds the state that the
/// checks reached in earlier calls. The returned flag is true if a self-contained segment of the
/// history ends here, so that later calls can skip it.
pub fn check_segment(
    run: &Inspector<'_>,
    pieces: &mut Pieces,
    since: Time,
    applications: &'static [Check],
) -> (Vec<zabsim_guarantees::checks::Report>, bool) {
    // Requests may still be in flight, so pass an ending for which the checks do not expect
    // everything to have been delivered.
    let options = check_options(run, &Ending::Violated, applications);
    if !run.servers.log().lost.is_empty() {
        let (history, log) = (run.recorder.history(), run.servers.log());
        let all = lost_ensembles::check(
            run,
            history,
            &log.lost,
            log.committed_so_far(),
            &options,
            since,
        );
        return (all.into_iter().map(|item| item.report).collect(), false);
    }
    let ends_segment = run.is_quiescent();
    let (history, log) = (run.recorder.history(), run.servers.log().committed_so_far());
    pieces.check(history, log, &options, since, ends_segment)
}

/// Takes the run's API log.
fn api_log(run: &Inspector<'_>) -> ApiLog {
    let built_in = (run.clients.iter()).filter(|client| client.external.is_none());
    ApiLog {
        clients: built_in.map(|client| client.id).collect(),
        records: run.recorder.api_log().close(),
    }
}

/// Checks the history against the committed log and the reference model, and returns the violations,
/// the earliest first. Appends each check's result to `checks` and stores the committed log in `log`.
/// `cited_events` receives the indexes of the history events that the violation involves.
pub(super) fn check_history(
    run: &Inspector<'_>,
    mut committed: Log,
    options: &Options,
    checks: &mut Vec<CheckReport>,
    log: &mut Option<CommittedLog>,
    cited_events: &mut Vec<u32>,
) -> Vec<Finding> {
    let lost = std::mem::take(&mut committed.lost);
    let witness = match committed.into_committed_log() {
        Ok(witness) => witness,
        Err(reason) => {
            let found = diagnosis!(
                UnreadableTransaction,
                "cannot decode a committed transaction: {reason}"
            );
            let found = found.with_error(reason);
            let finding = Finding::new("committed-log", Class::Safety, run.now, found);
            return vec![finding];
        }
    };
    let witness = log.insert(witness);
    let all = match lost.is_empty() {
        true => {
            let tree = run.servers.initial_tree().map(|tree| &**tree);
            let access = run.plan.ensemble.access_control();
            diagnose_run(
                Start { tree, access },
                run.recorder.history(),
                &api_log(run),
                Some(witness),
                options,
            )
        }
        false => lost_ensembles::check(
            run,
            run.recorder.history(),
            &lost,
            witness,
            options,
            Time::ZERO,
        ),
    };
    let violated = all
        .iter()
        .filter_map(|item| Some((item, item.report.violation.as_ref()?)));
    let mut violated = Vec::from_iter(violated);
    violated.compact_sort_by_key(|(_, violation)| violation.at_ms);
    if let Some((first, _)) = violated.first() {
        cited_events.clone_from(&first.report.about);
    }
    let found = Vec::from_iter(violated.into_iter().map(|(item, violation)| {
        let cause = item.cause.clone().unwrap_or_default();
        Finding::of(Class::Safety, violation.clone(), cause)
    }));
    checks.extend(all.into_iter().map(|item| CheckReport::from(item.report)));
    found
}
