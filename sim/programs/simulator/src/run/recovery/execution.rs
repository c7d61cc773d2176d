//! Executes a run's programs again: without faults, or for longer.

use super::observation::Observation;
use super::suspicion::{Suspicion, patience_us};
use crate::hosts::{Hosts, Preloads};
use crate::run::context::RunContext;
use crate::run::live::Live;
use crate::run::options::RunOptions;
use crate::run::programs::{Monitor, ProgramRun, advance_while, run_with_programs};
use crate::spec::programs::ProgramSpec;
use std::any::Any;
use std::collections::BTreeSet;
use std::fmt::Debug;
use std::sync::mpsc;
use zabsim_engine::environment::program::Program;
use zabsim_engine::run::RunOutcome;
use zabsim_engine::spec::Unsynced;
use zabsim_engine::spec::limits::Capture;
use zabsim_engine::spec::{Continuation, FaultSelection, Plan, RequiredHolder, Signal, WarmUp};
use zabsim_machine::supervisor::Input;
use zabsim_types::Time;

/// The time before the second observation of a continued run, in microseconds. Each observation reads
/// the whole history, so the later intervals double.
const FIRST_INTERVAL_US: u64 = 4_000_000;

/// The time at which a rehearsal ends.
const REHEARSAL_END: Time = Time::from_ms(15_000);

/// The programs of the built-in clients, and a value that must outlive their run.
type ClientPrograms = (Vec<Program>, Box<dyn Any>);

/// A way to create a run's built-in clients again.
#[derive(Clone, Copy)]
pub struct Clients<'a> {
    /// Creates them for a plan.
    pub create: &'a dyn Fn(&Plan) -> ClientPrograms,
    /// The data, other than the plan, on which they and the starting tree depend.
    pub definition: &'a dyn Debug,
}

impl Clients<'_> {
    /// For a run without built-in clients.
    pub const NONE: Clients<'static> = Clients {
        create: &|_| (Vec::new(), Box::new(())),
        definition: &(),
    };
}

/// How an execution differs from the ordinary run.
#[derive(Clone)]
pub(super) enum Schedule {
    /// It does not. The copies in `unstartable` stay down if they keep failing to start.
    Ordinary { unstartable: BTreeSet<usize> },
    /// It has no faults, and continues for `extension_us` after the recovery period.
    Control { extension_us: u64 },
    /// It continues until the suspected properties hold, but for at most `limit_us`.
    Continuation { suspicion: Suspicion, limit_us: u64 },
    /// It repeats a saved continuation.
    Replay(Continuation),
}

impl Schedule {
    /// Returns a monitor that follows the schedule, and the receiver of its last observation.
    pub(super) fn monitor(self, preloads: Preloads) -> (Monitor, mpsc::Receiver<Observation>) {
        let (sender, receiver) = mpsc::channel();
        let monitor = Monitor {
            heals_at: match &self {
                Schedule::Continuation { suspicion: it, .. } => it.skips_faults.then_some(it.at),
                Schedule::Replay(it) => it.skips_faults_from,
                _ => None,
            },
            is_rehearsal: false,
            waits_for_jobs: match &self {
                Schedule::Control { .. } => false,
                Schedule::Continuation { suspicion, .. } => !suspicion.is_takeover,
                Schedule::Replay(saved) => saved.killed.is_none(),
                Schedule::Ordinary { .. } => true,
            },
            is_complete: matches!(self, Schedule::Ordinary { .. }),
            preloads,
            unstartable: match &self {
                Schedule::Ordinary { unstartable } => unstartable.clone(),
                _ => BTreeSet::new(),
            },
            after_recovery: Box::new(move |live| {
                let needs_goroutines = match &self {
                    Schedule::Ordinary { .. } => live.simulator.faults.has_any_fired(),
                    Schedule::Control { .. } => true,
                    Schedule::Continuation { suspicion, .. } => suspicion.threads.is_some(),
                    Schedule::Replay(_) => false,
                };
                let mut seen = self.follow(live);
                let hosts = Hosts::of_mut(&mut live.simulator.hosts).filter(|_| needs_goroutines);
                seen.threads.go_receiver = hosts.map(Hosts::request_go_stacks);
                _ = sender.send(seen);
            }),
        };
        (monitor, receiver)
    }

    /// Continues a run whose recovery period has ended.
    fn follow(self, live: &mut Live<'_>) -> Observation {
        let observe_at = |live: &mut Live<'_>, at| {
            advance_while(live, at, |_| true);
            Observation::of(live.simulator)
        };
        let (suspicion, limit_us) = match self {
            Schedule::Ordinary { .. } => return observe_at(live, live.now()),
            Schedule::Control { extension_us } => {
                return observe_at(live, live.now().plus(extension_us));
            }
            Schedule::Replay(saved) => {
                let killed = saved.killed.map(|copy| kill(live, copy));
                return Observation {
                    killed,
                    ..observe_at(live, saved.end)
                };
            }
            Schedule::Continuation {
                suspicion,
                limit_us,
            } => (suspicion, limit_us),
        };
        let (start, mut waited_us) = (live.now(), 0);
        let holder = suspicion
            .is_takeover
            .then(|| observe_at(live, start).latest_holder(&suspicion.properties[0]));
        let killed = holder.flatten().map(|copy| kill(live, copy));
        loop {
            let seen = Observation {
                killed,
                ..observe_at(live, start.plus(waited_us))
            };
            let losses = seen.losses(&suspicion);
            // A program that has exited does not come back.
            let pending = losses
                .iter()
                .filter(|it| it.property.signal != Signal::Process);
            let patience = pending.map(|it| patience_us(it.property.level));
            let limit_us = patience.max().unwrap_or(0).min(limit_us);
            if waited_us >= limit_us || live.is_over() {
                return seen;
            }
            waited_us = (2 * waited_us).clamp(FIRST_INTERVAL_US.min(limit_us), limit_us);
        }
    }
}

/// Everything that is needed to execute a run again.
pub(super) struct Executor<'a> {
    pub(super) plan: &'a Plan,
    pub(super) programs: Vec<ProgramSpec>,
    pub(super) held: &'a [RequiredHolder],
    pub(super) aimed: Option<FaultSelection>,
    /// Whether the ordinary run ends soon after a failure.
    pub(super) may_end_early: bool,
    pub(super) options: RunOptions,
    pub(super) clients: Clients<'a>,
    /// The classes with which the JVMs start, except in a control run.
    pub(super) preloads: Preloads,
}

impl Executor<'_> {
    /// Returns the data, other than the plan, on which a fault-free run depends.
    pub(super) fn definition(&self) -> impl Debug {
        let context = &self.options.context;
        let tree = context.starting_tree.as_ref().map(|it| it.tree());
        let tree = tree.map(|it| (it.zxid(), it.nodes().len()));
        (
            &self.programs,
            self.clients.definition,
            tree,
            context.secrets.is_some(),
            &context.accepted,
        )
    }

    /// Returns the part of the plan that all seeds share.
    pub(super) fn plan_without_random_faults(&self) -> Plan {
        let mut plan = self.plan.clone();
        plan.faults.retain(|fault| !fault.generated);
        // A campaign adds a warm-up if faults wait for programs, but omits it for some seeds.
        let has_startup = (self.programs.iter()).any(|program| program.host.delays_faults());
        plan.branching.warm_up = (plan.branching.warm_up).or(has_startup.then(WarmUp::default));
        if let Some(warm_up) = &mut plan.branching.warm_up {
            warm_up.seed = Some(0);
        }
        plan.branching.points.clear();
        plan
    }

    /// Returns the outcome, and the last observation unless the run ended before it.
    pub(super) fn execute(
        &self,
        plan: &Plan,
        seed: u64,
        schedule: Schedule,
    ) -> (RunOutcome, Option<Observation>) {
        let is_control = matches!(schedule, Schedule::Control { .. });
        self.execute_monitored(plan, seed, is_control, || {
            let preloads = (!is_control).then(|| self.preloads.clone());
            schedule.clone().monitor(preloads.unwrap_or_default())
        })
    }

    /// Executes the beginning of a control run, and returns the classes that its JVMs load. That can
    /// precede the ordinary run, so it ends before it changes a file outside a host.
    pub(super) fn rehearse(&self, plan: &Plan, seed: u64) -> (RunOutcome, Option<Preloads>) {
        self.execute_monitored(plan, seed, true, || {
            let (sender, receiver) = mpsc::channel();
            let monitor = Monitor {
                heals_at: Some(REHEARSAL_END),
                is_rehearsal: true,
                waits_for_jobs: false,
                is_complete: false,
                preloads: Preloads::default(),
                unstartable: BTreeSet::new(),
                after_recovery: Box::new(move |live| {
                    if let Some(hosts) = Hosts::of_mut(&mut live.simulator.hosts) {
                        _ = sender.send(hosts.take_preloads());
                    }
                }),
            };
            (monitor, receiver)
        })
    }

    /// Returns the outcome, and the value that the monitor has sent, if any.
    pub(super) fn execute_monitored<T>(
        &self,
        plan: &Plan,
        seed: u64,
        is_control: bool,
        new_monitor: impl Fn() -> (Monitor, mpsc::Receiver<T>),
    ) -> (RunOutcome, Option<T>) {
        let execute = |checkpoints| {
            let mut options = self.options.for_another_execution();
            options.context.checkpoints = checkpoints;
            if is_control {
                (options.keep_trace, options.record) = (false, false);
                options.context.capture = Capture::default();
            }
            let (monitor, result) = new_monitor();
            let run = ProgramRun {
                programs: self.programs.clone(),
                held: if is_control { &[] } else { self.held },
                aimed: self.aimed.clone().filter(|_| !is_control),
                may_end_early: self.may_end_early && monitor.is_complete,
            };
            let (clients, _guard) = (self.clients.create)(plan);
            let outcome = run_with_programs(plan, seed, clients, options, run, Some(monitor));
            (outcome, result.try_recv().ok())
        };
        // Only the warm-up of the run itself is worth a place in the cache.
        let RunContext { checkpoints, .. } = &self.options.context;
        let shares_start = plan.branching.warm_up == self.plan.branching.warm_up;
        match checkpoints
            .as_ref()
            .filter(|it| shares_start && it.was_used())
        {
            Some(it) => it.aside(|| execute(Some(it.clone()))),
            None => execute(None),
        }
    }
}

/// Kills the copy with this index for good, and returns the time with it.
fn kill(live: &mut Live<'_>, copy: usize) -> (Time, usize) {
    live.hosts().supervise(Input::Crash(copy, Unsynced::Kept));
    (live.now(), copy)
}
