//! Builds the initial servers from a plan, and sets their starting tree and clocks.

use super::Servers;
use crate::environment::clock::Clock;
use crate::environment::disk::Disk;
use crate::environment::external::ExternalSettings;
use crate::environment::server_process::{NO_ROLE, STAGES, ServerProcess, Software, StageSlot};
use crate::environment::software::{BuiltInSoftware, PreloadedSoftware};
use crate::environment::starting_tree::StartingTree;
use crate::simulator::checks::StepChecks;
use crate::spec::{Plan, streams};
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use zab::QuorumConfig;
use zabsim_guarantees::InitialTree;
use zabsim_guarantees::checks::Pieces;
use zabsim_random::Stream;
use zabsim_types::ServerId;

impl Servers {
    /// Makes built-in servers with blank disks start from `start`, or from an empty tree.
    pub(super) fn set_starting_tree(&mut self, start: Option<StartingTree>) {
        self.software = match &start {
            Some(start) => Box::new(PreloadedSoftware(start.state.clone())),
            None => Box::new(BuiltInSoftware),
        };
        self.starting_tree = start;
    }

    /// Makes the servers start from `start`. Call this before any server starts.
    pub(crate) fn start_from(&mut self, plan: &Plan, checks: &mut StepChecks, start: StartingTree) {
        self.set_starting_tree(Some(start));
        let clock_start_us = self.clock_start_us(plan);
        for server in &mut self.processes {
            server
                .clock
                .start_at(clock_start_us, planned_start_us(plan));
        }
        self.expect_starting_tree(checks);
    }

    /// Makes newly created step checks and a new committed log expect the starting tree, if there
    /// is one.
    pub(in crate::simulator) fn expect_starting_tree(&mut self, checks: &mut StepChecks) {
        if let Some(start) = &self.starting_tree {
            checks.start_from(start);
            self.log.add_open(start.tree().sessions().keys().copied());
        }
    }

    /// The tree that the servers started from, or `None` for an empty database.
    pub fn initial_tree(&self) -> Option<&Arc<InitialTree>> {
        self.starting_tree.as_ref().map(StartingTree::tree)
    }

    /// Returns an incremental checker for a history that begins when the servers first start.
    pub fn new_pieces(&self, plan: &Plan) -> Pieces {
        self.pieces_from(plan, self.starting_tree.as_ref())
    }

    /// Like [`Self::new_pieces`], for an ensemble that started from `start`.
    pub(crate) fn pieces_from(&self, plan: &Plan, start: Option<&StartingTree>) -> Pieces {
        let pieces = Pieces::starting_from(start.map(|it| it.tree().clone()));
        pieces.with_access(plan.ensemble.access_control())
    }

    /// Returns the servers' default clock reading at time zero, in microseconds. It is not earlier
    /// than the last change to the starting tree, so that TTL nodes expire and timestamps keep
    /// increasing.
    pub(in crate::simulator) fn clock_start_us(&self, plan: &Plan) -> u64 {
        let modified_us = self.starting_tree.as_ref().map(|start| start.modified_us);
        modified_us.unwrap_or(0).max(planned_start_us(plan))
    }

    /// Applies the session timeouts and the clock that external clients expect.
    pub(in crate::simulator) fn configure_servers(
        &mut self,
        plan: &Plan,
        checks: &mut StepChecks,
        settings: &ExternalSettings,
    ) {
        let default_start_us = self.clock_start_us(plan);
        if let Some(timeout_range_ms) = settings.session_timeout_ms {
            checks.set_session_timeouts(timeout_range_ms);
        }
        for server in &mut self.processes {
            if let Some(timeout_range_ms) = settings.session_timeout_ms {
                server.config.session_timeout_ms = timeout_range_ms;
            }
            if let Some(start_us) = settings.clock_start_us {
                server.clock.start_at(start_us, default_start_us);
            }
        }
    }
}

/// Returns the servers' clock reading at time zero without a starting tree, in microseconds.
fn planned_start_us(plan: &Plan) -> u64 {
    plan.start_date.map_or(CLOCK_START_US, |date| date.0)
}

/// The maximum backoff for resending election notifications, in ticks. `FastLeaderElection` starts
/// at 200 ms and stops at 60 s, which is 30 of ZooKeeper's usual 2 s ticks.
pub(crate) const NOTIFY_TICKS_MAX: u64 = 30;

/// ZooKeeper's `finalizeWait`, in microseconds.
pub(in crate::simulator) const FINALIZE_WAIT_US: u64 = 200_000;

/// Returns the initial and the maximum backoff for election notifications, in microseconds.
pub(in crate::simulator) const fn notify_us(tick_us: u64) -> (u64, u64) {
    (200_000, NOTIFY_TICKS_MAX * tick_us)
}

/// Creates a server that has not started yet. A server outside `quorum` gets a blank disk.
pub(in crate::simulator) fn new_server(
    plan: &Plan,
    seed: u64,
    id: ServerId,
    quorum: &QuorumConfig,
    software: &dyn Software,
) -> ServerProcess {
    let ensemble = &plan.ensemble;
    let index = u64::from(id.0);
    let tick_us = u64::from(ensemble.tick_ms) * 1_000;
    let snap_count = u64::from(ensemble.snap_count.max(2));
    let snap_count =
        Stream::new(seed, streams::SNAP_COUNT, index).range((snap_count / 2 + 1, snap_count));
    let config = zabsim_server::Config {
        zab: zab::Config {
            id: zab::PeerId(id.0),
            quorum: quorum.clone(),
            tick_us,
            init_limit: ensemble.init_limit,
            sync_limit: ensemble.sync_limit,
            finalize_wait_us: FINALIZE_WAIT_US,
            notify_us: notify_us(tick_us),
            commit_log_count: ensemble.commit_log_count as usize,
            disk_diff_bytes_max: ensemble.disk_diff_bytes_max,
            snap_count: snap_count as u32,
            counter_max: ensemble.counter_max,
            snap_retain: ensemble.snap_retain as usize,
            bugs: plan.bugs,
        },
        session_timeout_ms: ensemble.session_timeouts_ms(),
        apply_batch: 100,
        snapshot_chunk_nodes: ensemble.snapshot_chunk_nodes as usize,
        password_salt: Stream::new(seed, streams::PASSWORDS, 0).next_u64(),
        sweep_interval_ms: ensemble.sweep_interval_ms,
        rules: ensemble.rules.clone(),
        local_sessions: ensemble.local_sessions,
        upgrade_local_sessions: ensemble.upgrade_local_sessions,
        read_only_mode: ensemble.read_only_mode,
    };
    let mut clock_stream = Stream::new(seed, streams::CLOCK, index);
    let offset_us = clock_stream.range((0, plan.environment.clock_offset_us_max));
    let drift = u64::from(plan.environment.clock_drift_ppm_max);
    let ppm = clock_stream.range((0, 2 * drift)) as i64 - drift as i64;
    ServerProcess {
        id,
        config,
        state_machine: None,
        incarnation: 0,
        clock: Clock::new(planned_start_us(plan) + offset_us, ppm as i32),
        disk: Disk::new(
            match quorum.members().any(|member| member.0 == id.0) {
                true => software.files(zab::Epoch(ensemble.first_epoch - 1)),
                false => Vec::new(),
            },
            Stream::new(seed, streams::DISK, index),
        ),
        timers: Default::default(),
        stages: STAGES.map(|(_, name)| StageSlot {
            stream: Stream::new(seed, name, index),
            delays: Vec::new(),
        }),
        pause_count: 0,
        remaining_effects: VecDeque::new(),
        inbox: VecDeque::new(),
        crash: None,
        role: NO_ROLE,
        established: None,
        synchronizing: BTreeSet::new(),
        fatal: None,
        damaged: false,
        stays_broken: (plan.ensemble.real_servers.as_ref())
            .is_some_and(|it| it.pod_change(id) == Some(&crate::spec::PodChange::Adds)),
        applied: zabsim_types::Zxid::ZERO,
        failed_starts: 0,
        start_at: None,
        restart_stream: Stream::new(seed, streams::RESTART, index),
    }
}

/// The servers' clock reading at the start of a run, in microseconds. It is nonzero to expose code
/// that treats zero as "never".
pub const CLOCK_START_US: u64 = 1_000_000_000;
