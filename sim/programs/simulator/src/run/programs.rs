//! The phases of a run with unmodified programs: startup, faults, and a fault-free period in which
//! the programs must recover. The programs' requests, output and exit status are recorded as timed
//! inputs, so a saved run can be replayed without the programs.

use super::late_jobs;
use crate::evaluation::checks::holders::{expectations, recovery_us};
use crate::hosts::{HostResources, Hosts, Preloads};
use crate::run::certain_failure::FailureWatch;
use crate::run::execute::{ExternalClients, simulate_live};
use crate::run::live::Live;
use crate::run::options::RunOptions;
use crate::spec::programs::{ProgramSpec, validate_programs};
use std::collections::BTreeSet;
use zabsim_engine::environment::external::{ExternalInput, ExternalSettings};
use zabsim_engine::environment::host_event::HostEvent;
use zabsim_engine::environment::program::Program;
use zabsim_engine::run::RunOutcome;
use zabsim_engine::simulator::{Simulator, TURN_US_MAX};
use zabsim_engine::spec::{FaultSelection, Plan, RequiredHolder, TIMEOUT_US_MAX};
use zabsim_machine::supervisor::{Input, Supervisor};
use zabsim_types::HistoryEvent;
use zabsim_types::{HistoryKind, ProgramId, SessionChange, Time, Zxid};

/// The latest virtual time at which programs start, in microseconds. They normally start as soon as
/// all servers serve, as if the ensemble had been running for a long time.
const PROGRAM_START_US_MAX: u64 = 10_000_000;

/// The same if the servers are pods, which may start one after another.
const POD_START_US_MAX: u64 = 180_000_000;

/// The time that programs get after the expiry of a session that the last fault abandoned, in
/// microseconds.
const TAKEOVER_US: u64 = 10_000_000;

/// The longest step between two events, in microseconds, so that a failed run ends in time.
const IDLE_STEP_US: u64 = 1_000_000;

/// Returns whether the run should continue.
type MayContinue<'a> = &'a mut dyn FnMut(&Live<'_>) -> bool;

/// The unmodified programs of a run.
pub struct ProgramRun<'a> {
    /// The programs.
    pub programs: Vec<ProgramSpec>,
    /// The resources that must have a holder after the faults end. The programs keep running for
    /// long enough that this can be checked.
    pub held: &'a [RequiredHolder],
    /// The random faults that the run chooses itself, if any.
    pub aimed: Option<FaultSelection>,
    /// Whether the run ends soon after a failure. The caller must then check the programs'
    /// properties.
    pub may_end_early: bool,
}

/// Lets `run/recovery` observe a run, and change its end.
pub(crate) struct Monitor {
    /// The time at which the faults end, if that is earlier than planned.
    pub(super) heals_at: Option<Time>,
    /// Whether the check commands run, and the programs must meet their goals.
    pub(super) is_complete: bool,
    /// Whether late jobs get more time. A control run has a fixed length.
    pub(super) waits_for_jobs: bool,
    /// Whether the run has no recovery period, and must not change a file outside its hosts.
    pub(super) is_rehearsal: bool,
    /// The classes with which the JVMs start.
    pub(super) preloads: Preloads,
    /// The copies that stay down if they keep failing to start.
    pub(super) unstartable: BTreeSet<usize>,
    /// Is called after the recovery period, and may continue the run.
    pub(super) after_recovery: Box<dyn FnOnce(&mut Live<'_>) + Send>,
}

/// Like [`run`](crate::run), but also runs unmodified programs.
///
/// # Panics
/// Panics under the same conditions as [`run`](crate::run), or if [`validate_programs`] fails.
pub(crate) fn run_with_programs(
    plan: &Plan,
    seed: u64,
    clients: Vec<Program>,
    options: RunOptions,
    ProgramRun {
        programs,
        held,
        aimed,
        may_end_early,
    }: ProgramRun<'_>,
    monitor: Option<Monitor>,
) -> RunOutcome {
    if let Err(error) = validate_programs(&programs) {
        panic!("{error}");
    }
    let settings = ExternalSettings {
        link_us: plan.environment.client_link_us,
        session_timeout_ms: None,
        clock_start_us: Some(plan.start_date_us()),
        first_configuration: None,
        record_bytes_max: zabsim_engine::spec::limits::RECORD_MIB_MAX << 20,
    };
    let recovery_us = recovery_us(&programs, held);
    let may_end_early = may_end_early && options.context.fails_at_every_violation();
    let is_extra = monitor.as_ref().is_some_and(|monitor| !monitor.is_complete);
    let on_progress = (options.context.extra_runs.on_progress.clone()).filter(|_| is_extra);
    let drive = move |simulator: &mut Simulator, resources| {
        let watch = FailureWatch::new(&programs, seed).filter(|_| may_end_early);
        let mut live = Live::new(simulator);
        live.on_progress = on_progress;
        run_phases(
            &mut live,
            programs,
            resources,
            aimed,
            recovery_us,
            (watch, may_end_early),
            monitor,
        )
    };
    let external = ExternalClients {
        settings,
        has_programs: true,
    };
    simulate_live(plan, seed, clients, options, external, drive)
}

/// Drives the programs through startup, faults, recovery and the final checks. An event that
/// concerns the whole run is recorded under the first program.
fn run_phases(
    live: &mut Live<'_>,
    programs: Vec<ProgramSpec>,
    resources: HostResources,
    aimed: Option<FaultSelection>,
    recovery_us: u64,
    (mut watch, may_end_early): (Option<FailureWatch>, bool),
    monitor: Option<Monitor>,
) {
    let is_complete = monitor.as_ref().is_none_or(|it| it.is_complete);
    declare(live, &programs);
    if live.simulator.control.limitation().is_some() {
        return;
    }
    if aimed.is_some() {
        let event = HostEvent::AimsFaults.into();
        live.input(Time::ZERO, ExternalInput::Program(ProgramId(1), event));
    }
    if monitor.is_some() {
        let event = HostEvent::Infers.into();
        live.input(Time::ZERO, ExternalInput::Program(ProgramId(1), event));
    }
    if !live.simulator.recorder.redaction.mask().is_empty() {
        let event = HostEvent::MasksSecrets.into();
        live.input(Time::ZERO, ExternalInput::Program(ProgramId(1), event));
    }
    let examines_tree = live.ensemble().servers() > 0
        && !live.ensemble().is_opaque()
        && expectations(&programs).any(|expectation| expectation.path().is_some());
    let waits_for_jobs = monitor
        .as_ref()
        .is_some_and(|monitor| monitor.waits_for_jobs)
        && !programs.iter().any(|program| program.host.has_former_rules);
    let all_start_late = programs.iter().all(ProgramSpec::starts_late);
    // Without a monitor, the run may replay one of a release that had no images of programs.
    let images = monitor.as_ref().map(|it| &it.preloads);
    if let Err(reason) = live.hosts().add_programs(programs, images, resources) {
        let failed = HostEvent::Limitation(format!("it {reason}")).into();
        live.input(live.now(), ExternalInput::Program(ProgramId(1), failed));
        return;
    }
    if monitor.as_ref().is_some_and(|it| it.is_rehearsal)
        && let Some(hosts) = Hosts::of_mut(&mut live.simulator.hosts)
    {
        hosts.protect_outside_files();
    }
    if let Some(monitor) = &monitor {
        live.hosts().set_unstartable(monitor.unstartable.clone());
    }
    if let Some(selection) = aimed {
        live.hosts().start_aiming(selection);
    }
    let duration_us = live.simulator.plan.safety_us;
    if live.ensemble().servers() > 0 {
        let limit_us = match live.ensemble().has_pods() {
            true => POD_START_US_MAX,
            false => PROGRAM_START_US_MAX.min(duration_us),
        };
        advance_while(live, Time(limit_us), |live| !live.all_serve());
    }
    live.hosts().supervise(Input::Begin);
    // A warm-up waits until the programs are ready, but checks and added pods start later. If there
    // are no other programs, report readiness now.
    if all_start_late && live.simulator.faults.origin().is_none() {
        let ready = HostEvent::AllReady.into();
        live.input(live.now(), ExternalInput::Program(ProgramId(1), ready));
    }
    // This wait needs no deadline, because each program has a start timeout.
    advance_while(live, Time(u64::MAX), |live| {
        live.simulator.faults.origin().is_none() && live.supervisor().has_live_units()
    });
    let mut is_cut_short = false;
    let mut may_continue = |live: &Live<'_>| {
        is_cut_short = is_cut_short
            || watch
                .as_mut()
                .is_some_and(|it| it.should_end(&live.simulator.inspector()));
        !is_cut_short && !live.is_over()
    };

    if let Some(begin) = live.simulator.faults.origin() {
        let limit = monitor.as_ref().and_then(|it| it.heals_at);
        run_faults(live, (begin, limit), &mut may_continue);
    }
    // A check command would only fail because of a crash loop, and hide that cause.
    let mut has_skipped_checks = false;
    let mut skips_checks = |supervisor: &Supervisor| {
        has_skipped_checks =
            may_end_early && supervisor.has_crash_loop() && supervisor.has_running_checks();
        has_skipped_checks
    };
    if may_continue(live) {
        let conditions = (&mut may_continue as _, &mut skips_checks as _);
        run_recovery(
            live,
            (recovery_us, waits_for_jobs),
            examines_tree,
            monitor,
            conditions,
        );
    }
    is_cut_short |= has_skipped_checks;
    if is_cut_short {
        let event = HostEvent::EndedEarly.into();
        live.input(live.now(), ExternalInput::Program(ProgramId(1), event));
    }
    live.hosts().finish_programs(is_cut_short || !is_complete);
    live.simulator
        .branches
        .end_checkpoints(&live.simulator.faults);
    // Handle the events that are still due at the current time, because a replay handles them too.
    live.advance(live.now());
}

/// Advances to the end of the faults that began at `begin`. An aimed fault or a rollout can
/// postpone that end, but not beyond `limit`.
fn run_faults(
    live: &mut Live<'_>,
    (begin, limit): (Time, Option<Time>),
    may_continue: MayContinue<'_>,
) {
    let limit = limit.unwrap_or(Time(u64::MAX));
    let end = |live: &Live<'_>| limit.min(begin.plus(live.simulator.plan.safety_us));
    live.advance(live.now());
    while may_continue(live) && live.now() < end(live) {
        let next = live
            .hosts()
            .aim_timed_fault()
            .into_iter()
            .fold(end(live), Time::min);
        live.advance(live.now());
        advance_while(live, next, |live| may_continue(live));
    }
    while let turns @ 1.. = live.pending_turns() {
        let is_waiting = |live: &Live<'_>| live.pending_turns() == turns;
        let deadline = limit.min(live.now().plus(TURN_US_MAX));
        advance_while(live, deadline, |it| is_waiting(it) && may_continue(it));
        if is_waiting(live) {
            break;
        }
    }
}

/// Ends the faults, lets the programs recover for at least `recovery_us`, and runs the check
/// commands. With `examines_tree`, records the time of each commit. Returns `None` if the run ends
/// early.
fn run_recovery(
    live: &mut Live<'_>,
    (recovery_us, waits_for_jobs): (u64, bool),
    examines_tree: bool,
    mut monitor: Option<Monitor>,
    (may_continue, skips_checks): (MayContinue<'_>, &mut dyn FnMut(&Supervisor) -> bool),
) -> Option<()> {
    live.heal();
    if let Some(monitor) = monitor.take_if(|it| it.is_rehearsal) {
        (monitor.after_recovery)(live);
        return None;
    }
    live.hosts().supervise(Input::EndFaults);
    let session_us = longest_session_us(live.simulator.recorder.history());
    if session_us > 0 {
        let end = live.now().plus(session_us + TAKEOVER_US);
        live.hosts().supervise(Input::ExcuseFailuresUntil(end));
    }
    let recovery_us = recovery_us.max(session_us + TAKEOVER_US);
    let mut recorded = None;
    let mut continue_while = |live: &mut Live<'_>, end, condition: fn(&Supervisor) -> bool| {
        advance_while(live, end, |live| {
            if examines_tree {
                record_commit(live, &mut recorded);
            }
            condition(live.supervisor()) && may_continue(live)
        });
        may_continue(live).then_some(())
    };
    continue_while(
        live,
        live.now().plus(recovery_us),
        Supervisor::has_live_units,
    )?;
    while waits_for_jobs && late_jobs::deserve_more_time(live, recovery_us) {
        let has_jobs = |supervisor: &Supervisor| supervisor.unfinished_jobs().next().is_some();
        continue_while(live, live.now().plus(recovery_us), has_jobs)?;
    }
    // Keep running until each service that failed recently has either stayed up for long enough
    // (its probation) or turned out to be in a crash loop.
    while let Some(end) = live.supervisor().probation_end(live.now()) {
        continue_while(live, end, Supervisor::has_live_units)?;
    }
    live.hosts().supervise(Input::EndRecovery);
    let deadline = live.supervisor().overdue_deadline(live.now());
    continue_while(live, deadline, Supervisor::has_restarting_services)?;
    if let Some(monitor) = monitor {
        (monitor.after_recovery)(live);
        monitor.is_complete.then_some(())?;
    }
    (!skips_checks(live.supervisor())).then_some(())?;
    live.hosts().supervise(Input::StopWorkloads);
    // Each workload has a stop timeout.
    continue_while(live, Time(u64::MAX), Supervisor::has_stopping_workloads)?;
    live.hosts().supervise(Input::StartChecks);
    let deadline = live.supervisor().check_deadline(live.now());
    continue_while(live, deadline, Supervisor::has_running_checks)
}

/// Returns the longest session timeout that a server has granted, in microseconds.
fn longest_session_us(history: &[HistoryEvent]) -> u64 {
    let history = history.iter();
    let timeouts_ms = history.filter_map(|event| match event.kind {
        HistoryKind::Session {
            change: SessionChange::Connected { timeout_ms, .. },
        } => Some(u64::from(timeout_ms)),
        _ => None,
    });
    TIMEOUT_US_MAX.min(timeouts_ms.max().unwrap_or(0) * 1_000)
}

/// Records the last committed zxid if it differs from `recorded`. Expectations about ZooKeeper's
/// tree need these inputs to determine the time of each commit.
fn record_commit(live: &mut Live<'_>, recorded: &mut Option<Zxid>) {
    let last = live.simulator.servers.log().committed_so_far().txns.last();
    let zxid = last.map_or(Zxid::ZERO, |txn| txn.zxid);
    if recorded.replace(zxid) != Some(zxid) {
        let event = HostEvent::Committed(zxid).into();
        live.input(live.now(), ExternalInput::Program(ProgramId(1), event));
    }
}

/// Records an input at time zero that declares each copy of a program, and another with its hint
/// levels if it has any.
fn declare(live: &mut Live<'_>, programs: &[ProgramSpec]) {
    let declarations = programs.iter().flat_map(|program| {
        let host = &program.host;
        program
            .names()
            .into_iter()
            .map(move |name| HostEvent::Declared {
                name,
                program: program.name.clone(),
                protected: host.protected,
                delays_faults: host.delays_faults(),
            })
    });
    for (id, event) in (1..).map(ProgramId).zip(declarations) {
        live.input(Time::ZERO, ExternalInput::Program(id, event.into()));
    }
    for (id, machine) in (1..).map(ProgramId).zip(ProgramSpec::machines(programs)) {
        if id.0 as usize != machine + 1 {
            let event = HostEvent::SharesMachine(machine as u32);
            live.input(Time::ZERO, ExternalInput::Program(id, event.into()));
        }
    }
    let levels = programs
        .iter()
        .flat_map(|program| vec![program.host.hints.clone(); program.copies as usize]);
    for (id, levels) in (1..).map(ProgramId).zip(levels) {
        if !levels.is_empty() {
            let event = HostEvent::HintLevels(levels);
            live.input(Time::ZERO, ExternalInput::Program(id, event.into()));
        }
    }
}

/// Advances to one event time after another while `condition` holds, but not beyond `end`.
pub(super) fn advance_while(
    live: &mut Live<'_>,
    end: Time,
    mut condition: impl FnMut(&mut Live<'_>) -> bool,
) {
    while !live.is_over() && condition(live) && live.now() < end {
        let start = live.now();
        let limit = end.min(start.plus(IDLE_STEP_US));
        live.advance(live.next_at().map_or(end, |next| next.min(limit)));
        if start.as_ms() / 1_000 < live.now().as_ms() / 1_000 {
            live.on_progress.iter().for_each(|listener| listener());
        }
    }
}
