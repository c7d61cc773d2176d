//! The state of the step checks, and the measurement of their cost, which never affects the run.

use crate::environment::membership::non_members;
use crate::environment::real_time;
use crate::environment::server_process::StateMachine;
use crate::environment::starting_tree::StartingTree;
use crate::record::committed_log::Log;
use crate::simulator::clients::RECONNECT_US;
use crate::simulator::servers::{FINALIZE_WAIT_US, notify_us};
use crate::spec::{Plan, quorum_config};
use zabsim_invariants::{Checks, Facts, Files, Observed, ProgressEvent, ServiceFacts, Timing};
use zabsim_server::ConnId;
use zabsim_types::{ServerId, Time};

/// One observation in this many is timed.
const SAMPLE_INTERVAL: u64 = 64;

/// Upper limit for one timing sample, in nanoseconds. A longer sample means that the thread was
/// preempted, and the estimate would multiply that delay by `SAMPLE_INTERVAL`.
const SAMPLE_NS_MAX: u64 = 50_000;

/// The checks of the protocol's invariants, which run after each event.
pub struct StepChecks {
    pub(super) invariants: Checks,
    /// The servers' settings, which outlast a reset of the checks.
    service: ServiceFacts,
    /// The time of the last disturbance, such as a fault, restart or role change.
    pub(super) disturbed_at: Time,
    /// The earliest time at which to look for overdue waits again.
    pub(super) next_sample_at: Time,
    /// Whether the step checks run. They need to observe every step of every server, so they are
    /// off for real servers and after recording has stopped.
    is_enabled: bool,
    /// Number of observations passed to the step checks.
    pub(super) observations: u64,
    /// The cost of the crash states that were checked, in bytes.
    pub(super) crash_state_bytes: u64,
    /// The real time that the step checks spent on the observations that were timed, in
    /// nanoseconds. Only a sample of the observations is timed.
    sampled_checks_ns: u64,
    /// The real time spent on checking disk contents.
    disk_checks_ns: u64,
}

impl StepChecks {
    pub(in crate::simulator) fn new(plan: &Plan) -> StepChecks {
        let service = service_facts(plan);
        StepChecks {
            invariants: new_checks(plan).with_service(service),
            service,
            disturbed_at: Time::ZERO,
            next_sample_at: Time::ZERO,
            is_enabled: true,
            observations: 0,
            crash_state_bytes: 0,
            sampled_checks_ns: 0,
            disk_checks_ns: 0,
        }
    }

    pub(crate) fn invariants(&self) -> &Checks {
        &self.invariants
    }

    /// Gives `log` the transactions that the checks have decoded since the last call.
    pub(in crate::simulator) fn pass_decoded(&mut self, log: &mut Log) {
        for (txn, decoded) in self.invariants.decoded() {
            log.cache_decoded(&txn, decoded);
        }
    }

    /// Forgets all observations, and frees their memory.
    pub(crate) fn reset(&mut self, plan: &Plan) {
        self.invariants = new_checks(plan).with_service(self.service);
    }

    /// Expects the servers to grant session timeouts in this range instead of the plan's.
    pub(in crate::simulator) fn set_session_timeouts(&mut self, range_ms: (u32, u32)) {
        self.service.session_timeouts_ms = Some(range_ms);
        self.invariants = self.invariants.clone().with_service(self.service);
    }

    /// Ignores all later observations.
    pub fn disable(&mut self) {
        self.is_enabled = false;
    }

    /// Expects the servers to start from this tree. Call it before the first observation.
    pub(in crate::simulator) fn start_from(&mut self, start: &StartingTree) {
        let paths = start.tree().nodes().iter().map(|node| node.path.clone());
        self.invariants.start_from(start.state.clone(), paths);
    }

    /// Records a *disturbance*, an event after which servers may legitimately change roles: the
    /// start or end of a fault, a crash, start or pause, or a change of role or configuration.
    pub(in crate::simulator) fn record_disturbance(&mut self, now: Time) {
        self.disturbed_at = now;
    }

    /// Reports that `server` is about to process a new client connection.
    pub(super) fn on_connection(&mut self, server: ServerId, conn: ConnId) {
        if self.is_enabled {
            self.invariants.opens(server, conn);
        }
    }

    /// Checks an event of `server`, and returns whether a violation ends the run.
    #[inline]
    pub(super) fn observe(&mut self, now: Time, server: ServerId, observed: &Observed<'_>) -> bool {
        if !self.is_enabled {
            return false;
        }
        self.observations += 1;
        if self.observations.is_multiple_of(SAMPLE_INTERVAL) {
            let start = real_time::now();
            self.invariants.observe(now, server, observed);
            self.sampled_checks_ns += (start.elapsed().as_nanos() as u64).min(SAMPLE_NS_MAX);
        } else {
            self.invariants.observe(now, server, observed);
        }
        self.invariants.must_halt()
    }

    /// Passes an event to the timed checks, whose violations do not end the run.
    #[inline]
    pub(super) fn observe_progress(&mut self, now: Time, event: ProgressEvent<'_>) {
        if self.is_enabled {
            self.invariants.observe_progress(now, event);
        }
    }

    /// Runs a check of a disk's contents, and returns whether a violation ends the run.
    pub(super) fn timed(&mut self, check: impl FnOnce(&mut Checks)) -> bool {
        if !self.is_enabled {
            return false;
        }
        let start = real_time::now();
        check(&mut self.invariants);
        self.disk_checks_ns += start.elapsed().as_nanos() as u64;
        self.invariants.must_halt()
    }

    /// Checks the durable files of all servers at the end of the run.
    pub(in crate::simulator) fn check_final_disks<'a>(
        &mut self,
        now: Time,
        disks: impl Iterator<Item = (ServerId, &'a Files)>,
    ) {
        self.invariants.at_end(now, disks);
    }

    /// Checks the monitoring data of a running server at the end of the run.
    pub(in crate::simulator) fn check_final_listing(
        &mut self,
        server: ServerId,
        machine: &dyn StateMachine,
    ) {
        self.invariants.at_listing(server, || machine.monitor());
    }

    /// Estimates the real time spent in step checks, in nanoseconds.
    pub(crate) fn elapsed_ns(&self) -> u64 {
        self.sampled_checks_ns * SAMPLE_INTERVAL + self.disk_checks_ns
    }
}

fn service_facts(plan: &Plan) -> ServiceFacts {
    let mut service = ServiceFacts::default();
    service.sweep_interval_ms = plan.ensemble.sweep_interval_ms;
    service.unused_container_ms = plan.ensemble.rules.unused_container_age_ms();
    service.local_sessions = plan.ensemble.local_sessions;
    service.upgrade_local_sessions = plan.ensemble.upgrade_local_sessions;
    service.connections_max = plan.ensemble.rules.connections_max;
    service.session_timeouts_ms = Some(plan.ensemble.session_timeouts_ms());
    service
}

fn timing(plan: &Plan) -> Timing {
    let (ensemble, environment) = (&plan.ensemble, &plan.environment);
    let tick_us = u64::from(ensemble.tick_ms) * 1_000;
    Timing {
        servers: ensemble.servers() as u8,
        tick_us,
        init_limit: ensemble.init_limit,
        sync_limit: ensemble.sync_limit,
        finalize_wait_us: FINALIZE_WAIT_US,
        notify_us: notify_us(tick_us),
        link_us: environment.link_us.1,
        work_us: environment.fsync_us.1.max(environment.stage_us.1),
        drift_ppm: environment.clock_drift_ppm_max,
        reconnect_us: RECONNECT_US,
    }
}

/// Creates the step checks in their initial state.
fn new_checks(plan: &Plan) -> Checks {
    let quorum = quorum_config(plan);
    let mut checks = Checks::new(Facts {
        joiners: non_members(&quorum, plan.ensemble.servers() as u8).collect(),
        first_configuration: plan.ensemble.rules.first_configuration.clone(),
        accepted: zab::Epoch(plan.ensemble.first_epoch - 1),
        injected: plan.bugs,
        outstanding_max: plan.ensemble.rules.outstanding_max,
        tick_us: u64::from(plan.ensemble.tick_ms) * 1_000,
        quorum,
    });
    if plan.ensemble.real_servers.is_none() && plan.ensemble.servers() > 0 {
        checks.expect_progress(timing(plan));
    }
    checks
}
