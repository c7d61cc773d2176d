//! A host: a machine with a clock, a crash-consistent disk and a tree of real processes.
//!
//! The processes advance in steps. A step starts at a virtual time and may continue up to a
//! horizon before which no input can arrive, so a host can be ahead of the simulator. Its effects
//! are buffered until the simulator catches up, and a crash rolls them back. Starting a step
//! and collecting it are separate, so that hosts compute in parallel.

use super::activity::record_step;
use super::disk::{Disk, Loss};
use super::exit::program_end;
use super::shared_files::SharedFiles;
use crate::environment::clock::Clock;
use crate::environment::external::{ProgramEnd, WALL_CLOCK_START_US};
use crate::environment::host_event::HostOrder;
use crate::plan::Unsynced;
use crate::plan::limits::Capture;
use std::collections::VecDeque;
use std::io;
use zabsim_collections::CompactSort;
use zabsim_programs::{Control, Error, Event, Input, Launch, Options, Output, Program, WINDOW};
use zabsim_types::Time;

/// The length of a step before a process first uses the network, in microseconds.
const OFFLINE_STEP_US: u64 = 100_000;

/// The ratio of an fsync's extra delay to a write's extra delay on a slow disk.
const WRITE_DELAY_DIVISOR: u64 = 10;

/// Something that a host's processes did.
pub(crate) enum Effect {
    Output(Output),
    Event(Event),
    Exit(ProgramEnd),
    /// The processes ended because zabsim cannot simulate them further, for this reason.
    Limitation(String),
}

/// A simulated machine. Its disk, clock and active faults outlast its processes.
pub(crate) struct Host {
    /// The settings for the next start.
    pub(crate) launch: Launch,
    pub(crate) options: Options,
    pub(crate) disk: Disk,
    /// Whether other hosts see its files. Such hosts never compute concurrently.
    pub(crate) shares_files: bool,
    pub(crate) outside_files: SharedFiles,
    /// The monotonic clock.
    clock: Clock,
    /// The wall clock minus the monotonic clock, in microseconds.
    wall_offset_us: u64,
    /// The active slow-disk faults, as (injection ID, range of the extra delay in microseconds).
    slowdowns: Vec<(u32, (u64, u64))>,
    /// The injection IDs of the active disk-full faults.
    full: Vec<u32>,
    /// Whether an fsync error is pending. It outlasts the processes.
    pub(crate) fails_next_sync: bool,
    /// The number of active pause faults.
    pauses: u32,
    /// The number of times that a command was started.
    starts: u64,
    process: Option<Process>,
    /// The effects that the simulator has not reached yet, in order.
    effects: VecDeque<(Time, Effect)>,
}

/// The state that ends with the host's processes.
struct Process {
    program: Program,
    capture: Capture,
    /// The start time of a step that has not been collected.
    stepping: Option<Time>,
    /// The monotonic clock reading at which a thread wakes up, in microseconds.
    wake_us: Option<u64>,
    /// The inputs for the next step.
    inputs: Vec<Input>,
    /// Whether a pending input can unblock a thread.
    is_interrupted: bool,
    /// The send window that pending inputs reopen, in bytes.
    reopened: usize,
    /// Whether the processes have used the network or received a control message.
    is_online: bool,
    /// The fixed limit that most recently made a system call fail, if any.
    reached_limit: Option<String>,
}

impl Host {
    pub(crate) fn new(launch: Launch, options: Options, disk: Disk) -> Host {
        Host {
            launch,
            options,
            disk,
            shares_files: false,
            outside_files: SharedFiles::default(),
            clock: Clock::new(0, 0),
            wall_offset_us: WALL_CLOCK_START_US,
            slowdowns: Vec::new(),
            full: Vec::new(),
            fails_next_sync: false,
            pauses: 0,
            starts: 0,
            process: None,
            effects: VecDeque::new(),
        }
    }

    /// Starts the command, whose first instruction runs at `at`. Each start has its own seed.
    pub(crate) fn start(&mut self, at: Time, capture: Capture) -> Result<(), Error> {
        let mut launch = self.launch.clone();
        launch.seed = launch.seed.wrapping_add(self.starts);
        self.starts += 1;
        self.options.report_reads = true;
        self.options.report_actions = capture.keeps_host_activity;
        self.process = Some(Process {
            program: Program::start_with(&launch, &self.options)?,
            capture,
            stepping: None,
            wake_us: Some(self.clock.read(at)),
            inputs: Vec::new(),
            is_interrupted: false,
            reopened: 0,
            is_online: false,
            reached_limit: None,
        });
        self.update_disk(self.fails_next_sync);
        if self.is_independent() {
            self.begin_step(at, at);
        }
        Ok(())
    }

    /// Kills the processes and rolls back what they did ahead of the simulator. The machine
    /// crashes too, unless unsynced writes are kept.
    pub(crate) fn stop(&mut self, unsynced: Unsynced) -> io::Result<Loss> {
        // Only reported changes can be rolled back.
        self.collect_step();
        self.process = None;
        let ahead = self
            .effects
            .drain(..)
            .filter_map(|(_, effect)| match effect {
                Effect::Output(output) => Some(output),
                Effect::Event(_) | Effect::Exit(_) | Effect::Limitation(_) => None,
            });
        self.disk.roll_back(ahead.collect())?;
        self.disk.crash(unsynced)
    }

    /// Applies a pause, a clock fault or a disk fault. These outlast the processes.
    pub(crate) fn apply(&mut self, now: Time, order: HostOrder) {
        match order {
            HostOrder::Pause => self.pauses += 1,
            HostOrder::Resume => self.pauses = self.pauses.saturating_sub(1),
            HostOrder::MoveClock(by_us) => {
                self.wall_offset_us = self.wall_offset_us.saturating_add_signed(by_us);
                // A thread may be waiting for an absolute time.
                self.interrupt();
            }
            HostOrder::Drift { injection, ppm } => self.clock.drift(now, injection, ppm),
            HostOrder::SlowDisk {
                injection,
                extra_us,
            } => self.slowdowns.push((injection, extra_us)),
            HostOrder::FillDisk { injection } => self.full.push(injection),
            HostOrder::Restore { injection } => {
                self.clock.clear_drift(now, injection);
                self.slowdowns.retain(|(by, _)| *by != injection);
                self.full.retain(|by| *by != injection);
            }
            HostOrder::FailNextSync => self.fails_next_sync = true,
            _ => unreachable!("{order:?} is the supervisor's job"),
        }
        self.update_disk(order == HostOrder::FailNextSync);
    }

    /// Sets the wall clock, in microseconds since the Unix epoch.
    pub(crate) fn set_wall_clock(&mut self, now: Time, wall_us: u64) {
        self.wall_offset_us = wall_us.saturating_sub(self.clock.read(now));
    }

    /// Passes the active disk faults to the running processes.
    fn update_disk(&mut self, fails_next_sync: bool) {
        let Some(process) = &mut self.process else {
            return;
        };
        let extra = self.slowdowns.iter().map(|(_, extra_us)| extra_us);
        let (min_ns, max_ns) = extra.fold((0, 0), |sum, us| {
            (sum.0 + us.0 * 1_000, sum.1 + us.1 * 1_000)
        });
        process.inputs.push(Input::Disk {
            extra_least: min_ns,
            extra_most: max_ns,
            fails_next: fails_next_sync.into(),
            is_full: (!self.full.is_empty()).into(),
        });
        process.program.control(Control::WriteDelay {
            min_ns: min_ns / WRITE_DELAY_DIVISOR,
            max_ns: max_ns / WRITE_DELAY_DIVISOR,
        });
    }

    /// Queues an input for the next step. Without a process, it is dropped.
    pub(crate) fn deliver(&mut self, input: Input) {
        let Some(process) = &mut self.process else {
            return;
        };
        process.is_interrupted |= match input {
            // A writer blocks only on a full window, so small updates need no step of their own.
            Input::Taken { bytes, .. } => {
                process.reopened += bytes as usize;
                process.reopened >= WINDOW / 4
            }
            Input::Names { .. } => false,
            _ => true,
        };
        process.inputs.push(input);
    }

    /// Queues a signal, a datagram or a socket error for the next step.
    pub(crate) fn control(&mut self, control: Control) {
        if let Some(process) = &mut self.process {
            process.is_online = true;
            process.program.control(control);
        }
        self.interrupt();
    }

    /// Makes the host runnable immediately.
    fn interrupt(&mut self) {
        if let Some(process) = &mut self.process {
            process.is_interrupted = true;
        }
    }

    /// Returns the time of the next effect or step, or `None` if the host waits for input.
    pub(crate) fn next_at(&self, now: Time) -> Option<Time> {
        let effect = self.effects.front().map(|(at, _)| *at);
        let stepping = self.process.as_ref().and_then(|process| process.stepping);
        let next = effect
            .into_iter()
            .chain(stepping)
            .chain(self.runnable_at(now))
            .min();
        next.filter(|_| self.pauses == 0)
    }

    /// Returns when the next step can start. Returns `None` if there is no process, a step is in
    /// progress, or all threads wait for input.
    fn runnable_at(&self, now: Time) -> Option<Time> {
        let process = self
            .process
            .as_ref()
            .filter(|process| process.stepping.is_none())?;
        match process.is_interrupted {
            true => Some(now),
            false => process
                .wake_us
                .map(|us| self.clock.time_of_reading(us, now)),
        }
    }

    pub(crate) fn is_runnable(&self, now: Time) -> bool {
        self.pauses == 0 && self.runnable_at(now) == Some(now)
    }

    /// Whether no other host can affect this one, so that it can take long steps.
    fn is_independent(&self) -> bool {
        let is_offline = self
            .process
            .as_ref()
            .is_some_and(|process| !process.is_online);
        is_offline && !self.shares_files && self.pauses == 0
    }

    /// Starts a step at `at`. The caller guarantees that no input arrives before `horizon`.
    pub(crate) fn begin_step(&mut self, at: Time, horizon: Time) {
        let horizon = if self.is_independent() {
            at.plus(OFFLINE_STEP_US)
        } else {
            horizon
        };
        let Some(process) = &mut self.process else {
            return;
        };
        let from_us = self.clock.read(at);
        let until_us = self.clock.read(horizon).max(from_us + 1);
        process
            .program
            .set_calendar(self.wall_offset_us.saturating_mul(1_000));
        // If the process has ended, collecting the step reports that.
        let _ = process
            .program
            .resume(from_us * 1_000, until_us * 1_000, &process.inputs);
        process.inputs.clear();
        (process.stepping, process.is_interrupted, process.reopened) = (Some(at), false, 0);
        if self.shares_files {
            self.collect_step();
        }
    }

    /// Takes the next effect that is due at `now`, waiting for the current step if necessary.
    pub(crate) fn next_effect(&mut self, now: Time) -> Option<Effect> {
        if self.pauses > 0 {
            return None;
        }
        let stepping = self.process.as_ref().and_then(|process| process.stepping);
        if stepping.is_some_and(|at| at <= now)
            && let Some(busy_at) = self.collect_step()
            && self.is_independent()
        {
            // Keep a booting process computing while the simulator attends to other hosts.
            self.begin_step(busy_at.max(now), now);
        }
        self.effects.front().filter(|(at, _)| *at <= now)?;
        self.effects.pop_front().map(|(_, effect)| effect)
    }

    /// Waits for the current step and buffers its effects. If the step ended at its horizon while
    /// a thread was running, returns that time.
    fn collect_step(&mut self) -> Option<Time> {
        let process = self.process.as_mut()?;
        let start = process.stepping.take()?;
        // Round up, so that no effect appears early.
        let time = |ns: u64| self.clock.time_of_reading(ns.div_ceil(1_000), start);
        let (at, end) = match process.program.wait() {
            Err(error) => (start, Err(error.to_string())),
            Ok(step) => {
                let (name, program) = (&self.launch.host, &mut process.program);
                let events = record_step(
                    &process.capture,
                    name,
                    program,
                    &mut self.outside_files,
                    time,
                )
                .into_iter();
                let mut effects: Vec<_> = events
                    .map(|(ns, event)| (ns, Effect::Event(event)))
                    .collect();
                effects.extend(
                    step.outputs
                        .into_iter()
                        .map(|(ns, output)| (ns, Effect::Output(output))),
                );
                effects.compact_sort_by_key(|(ns, _)| *ns);
                for (_, effect) in &effects {
                    if let Effect::Event(Event::LimitReached { limit }) = effect {
                        process.reached_limit = Some(limit.clone());
                    }
                }
                process.is_online |= effects.iter().any(|(_, effect)| uses_network(effect));
                self.effects
                    .extend(effects.into_iter().map(|(ns, effect)| (time(ns), effect)));
                process.wake_us = step.wake.map(|ns| ns.div_ceil(1_000));
                match step.end {
                    Some(end) => (
                        time(step.now),
                        program_end(end, process.reached_limit.take()),
                    ),
                    None => return step.wake.filter(|ns| *ns <= step.now).map(time),
                }
            }
        };
        self.effects
            .push_back((at, end.map_or_else(Effect::Limitation, Effect::Exit)));
        self.process = None;
        None
    }
}

fn uses_network(effect: &Effect) -> bool {
    matches!(
        effect,
        Effect::Output(Output::Connect { .. } | Output::Listen { .. })
            | Effect::Event(Event::Datagram { .. })
    )
}
