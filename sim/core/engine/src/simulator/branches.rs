//! Runs the warm-up, and changes the seed at branch points. `spec/branching.rs` defines both.
//!
//! A branch point is not a queued event, because an additional event would change how far the
//! hosts' processes run ahead. Since it adds no event, a branch point that keeps the seed leaves
//! the run unchanged.

use super::Simulator;
use super::host_interface::HostSet;
use crate::environment::event_queue::Event;
use crate::environment::program::Program;
use crate::simulator::control::Control;
use crate::simulator::faults::Faults;
use crate::spec::seed::short_seed;
use crate::spec::{BranchPoint, Branching};
use std::collections::VecDeque;
use std::mem::take;
use zabsim_random::reseed_streams;
use zabsim_types::Time;
use zabsim_types::run::Topic;

/// A time that no run reaches.
const NEVER: Time = Time(u64::MAX);

/// A place in a run. Earlier places compare as less.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Position {
    /// The end of the warm-up.
    WarmUpEnd,
    /// After the events at this time, in microseconds since the faults began, and before a branch
    /// point there.
    At(u64),
}

impl Position {
    /// Returns the time since the faults began, or `None` for the end of the warm-up.
    pub fn at_us(self) -> Option<u64> {
        match self {
            Position::WarmUpEnd => None,
            Position::At(us) => Some(us),
        }
    }
}

/// Takes and restores checkpoints of the hosts during one execution of a run.
pub trait CheckpointVisitor {
    /// Returns the time of the next position to visit after the warm-up, if there is one.
    fn next_us(&self) -> Option<u64>;

    /// Restores or takes a checkpoint at `position`, if that is useful. Returns `false` if the
    /// execution must be discarded.
    fn visit(&mut self, position: Position, hosts: &mut dyn HostSet) -> bool;
}

/// The progress of a run through its warm-up and branch points.
pub struct Branches {
    /// The seed of the current part of the run.
    pub(super) seed: u64,
    /// The seed of the last part, which identifies the run.
    pub run_seed: u64,
    /// The length of the warm-up in microseconds, or `None` if there is none or it has ended.
    warm_up_us: Option<u64>,
    /// Whether the run has unmodified programs, which start during the warm-up.
    pub(super) has_programs: bool,
    /// The built-in clients' async programs, while they wait for the end of the warm-up.
    waiting: Vec<Program>,
    /// The branch points that have not been passed.
    points: VecDeque<BranchPoint>,
    /// The time of the next branch point or possible checkpoint. It is [`NEVER`] if there is none,
    /// or if the faults have not begun yet.
    next_at: Time,
    /// The execution's use of checkpoints, if any.
    checkpoints: Option<Box<dyn CheckpointVisitor>>,
}

impl Branches {
    /// Creates the state at the start of the run with `run_seed`. The warm-up's seed must be set.
    pub(crate) fn new(branching: &Branching, run_seed: u64, has_programs: bool) -> Branches {
        let warm_up = branching.warm_up;
        Branches {
            seed: (warm_up.and_then(|it| it.seed)).unwrap_or(branching.first_seed(run_seed)),
            run_seed,
            warm_up_us: warm_up.map(|it| it.delay_us(has_programs)),
            has_programs,
            waiting: Vec::new(),
            points: branching.points.iter().copied().collect(),
            next_at: NEVER,
            checkpoints: None,
        }
    }

    /// Returns the seed with which the run starts. It determines the values that a run samples only
    /// once, such as clock offsets.
    pub(crate) fn first_seed(&self) -> u64 {
        self.seed
    }

    /// Whether the run has a warm-up that has not ended.
    pub fn is_warming_up(&self) -> bool {
        self.warm_up_us.is_some()
    }

    /// Returns the time of the next possible checkpoint, in microseconds since the faults began.
    fn next_checkpoint_us(&self) -> Option<u64> {
        self.checkpoints.as_ref()?.next_us()
    }

    /// Returns the earlier of that time and the next branch point's.
    fn next_us(&self) -> Option<u64> {
        let point_us = self.points.front().map(|it| it.at_us);
        point_us.into_iter().chain(self.next_checkpoint_us()).min()
    }

    /// Returns the time at which the clients start, which is the end of the warm-up in a run
    /// without programs. The result is valid only until the warm-up ends.
    pub fn clients_start(&self) -> Time {
        let warm_up_us = self.warm_up_us;
        Time(warm_up_us.filter(|_| !self.has_programs).unwrap_or(0))
    }

    /// Updates `Branches::next_at`.
    fn schedule_branch_point(&mut self, faults: &Faults) {
        let next = faults.origin().zip(self.next_us());
        self.next_at = next.map_or(NEVER, |(origin, us)| origin.plus(us));
    }

    /// Takes or restores a checkpoint if that is useful at `position`. A failure halts this
    /// execution, and the cache then executes the run again.
    fn visit_checkpoint(
        &mut self,
        control: &mut Control,
        hosts: &mut Option<Box<dyn HostSet>>,
        position: Position,
    ) {
        let execution = self.checkpoints.take().filter(|_| !control.is_halted());
        let (Some(hosts), Some(mut execution)) = (hosts, execution) else {
            return;
        };

        if execution.visit(position, &mut **hosts) {
            self.checkpoints = Some(execution);
        } else {
            control.halt_at_limitation("the hosts", "they cannot continue from a checkpoint");
        }
    }

    /// Makes the run take and restore checkpoints. Call it before anything starts.
    pub fn use_checkpoints(&mut self, faults: &Faults, visitor: Box<dyn CheckpointVisitor>) {
        self.checkpoints = Some(visitor);
        self.schedule_branch_point(faults);
    }

    /// Takes no further checkpoint, because the programs have ended.
    pub fn end_checkpoints(&mut self, faults: &Faults) {
        self.checkpoints = None;
        self.schedule_branch_point(faults);
    }
}

impl Simulator {
    /// Schedules the run's warm-up and its first branch point. Call it before anything starts.
    pub(crate) fn set_branches(&mut self, branches: Branches) {
        self.branches = branches;
        self.branches.schedule_branch_point(&self.faults);
        let Some(warm_up_us) = self.branches.warm_up_us else {
            return;
        };
        self.postpone_faults();
        if !self.branches.has_programs {
            self.clients.unschedule_ops(&mut self.queue);
            self.queue.push(Time(warm_up_us), Event::EndWarmUp);
        }
    }

    /// Starts the clients' `programs`, or the warm-up that precedes them.
    pub(super) fn start_clients(&mut self, programs: Vec<Program>) {
        if self.branches.warm_up_us.is_some() && !self.branches.has_programs {
            self.branches.waiting = programs;
            if let Some(driver) = self.host_driver() {
                driver.start_warm_up_clients(self, self.branches.clients_start());
            }
            return;
        }
        for (client, program) in programs.into_iter().enumerate() {
            self.start_program(client, program);
        }
    }

    /// Unschedules the faults until [`Self::begin_faults`]. Call it before the first event.
    pub(super) fn postpone_faults(&mut self) {
        self.faults.postpone(&mut self.queue);
        self.update_random_preemptions();
        self.branches.schedule_branch_point(&self.faults);
    }

    /// Starts the warm-up's timer or the faults, now that every program has become ready.
    pub(super) fn on_programs_ready(&mut self) {
        match self.branches.warm_up_us {
            Some(warm_up_us) => self.queue.push(self.now.plus(warm_up_us), Event::EndWarmUp),
            None => self.begin_faults(),
        }
    }

    /// Schedules the faults and branch points, whose times count from now.
    fn begin_faults(&mut self) {
        self.faults.begin(&mut self.queue, self.now);
        self.update_random_preemptions();
        self.branches.schedule_branch_point(&self.faults);
    }

    /// Ends the warm-up, and starts everything that has waited for it.
    pub(super) fn end_warm_up(&mut self) {
        self.branches.warm_up_us = None;
        self.recorder
            .log_text(self.now, Topic::Phase, "", "the warm-up ends".to_string());
        if let Some(hosts) = &mut self.hosts {
            hosts.end_warm_up(&self.plan);
        }
        self.branches
            .visit_checkpoint(&mut self.control, &mut self.hosts, Position::WarmUpEnd);
        self.branch();
        self.begin_faults();
        if self.branches.has_programs {
            return;
        }
        self.client_context().schedule_timed_ops();
        self.client_context().recreate_clients();
        let programs = take(&mut self.branches.waiting);
        self.start_clients(programs);
    }

    /// Passes the branch points before `time`. Call it before virtual time advances to `time`.
    #[inline]
    pub(super) fn pass_branch_points(&mut self, time: Time) {
        while time > self.branches.next_at {
            self.pass_branch_point();
        }
    }

    /// Visits the next possible checkpoint, or else advances virtual time to the next branch point
    /// and changes the seed there.
    #[cold]
    fn pass_branch_point(&mut self) {
        if let Some(us) = self.branches.next_checkpoint_us()
            && self.branches.next_us() == Some(us)
        {
            self.branches
                .visit_checkpoint(&mut self.control, &mut self.hosts, Position::At(us));
            return self.branches.schedule_branch_point(&self.faults);
        }
        self.now = self.now.max(self.branches.next_at);
        self.branches.points.pop_front();
        self.branches.schedule_branch_point(&self.faults);
        let parent_seed = self.branches.seed;
        self.branch();
        if self.branches.seed != parent_seed {
            let text = format!("the run branches from seed {}", short_seed(parent_seed));
            self.recorder.log_text(self.now, Topic::Phase, "", text);
        }
    }

    /// Continues with the next seed.
    fn branch(&mut self) {
        let seed =
            (self.branches.points.front()).map_or(self.branches.run_seed, |it| it.parent_seed);
        if seed != std::mem::replace(&mut self.branches.seed, seed) {
            reseed_streams(seed);
            if let Some(hosts) = &mut self.hosts {
                hosts.reseed(seed);
            }
            self.update_random_preemptions();
        }
    }
}
