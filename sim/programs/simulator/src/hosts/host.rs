//! A host: a simulated machine with a clock, a crash-consistent disk and a tree of real processes.
//!
//! The processes advance in steps. A *step* runs them from a given virtual time up to the
//! *horizon*, which is the earliest time at which an input could reach the host. A host can
//! therefore be ahead of the simulator's virtual time. The host buffers each [`Effect`] until the
//! simulator reaches the time of that effect. A crash rolls back the effects that are still
//! buffered.
//!
//! To *collect* a step is to wait for its result. Starting and collecting are separate operations,
//! so that several hosts can run their steps in parallel.

mod debugging;
mod disk;
mod preemptions;

use super::activity::record_step;
use super::exit::{Limitations, program_end};
use super::guest::{Guest, StepTimes};
use super::identity::Identity;
use super::loaded_classes::LoadedClasses;
use super::shared_files::SharedFiles;
use super::step_report::StepReport;
use super::text_volume::{TextRate, TextVolume};
use super::unread::Unread;
use crate::debugger::{HeldStep, Hold};
use std::collections::VecDeque;
use std::io;
use std::path::{Path, PathBuf};
use zabsim_collections::CompactSort;
use zabsim_engine::environment::clock::Clock;
use zabsim_engine::environment::external::ProgramEnd;
use zabsim_engine::environment::host_event::{HostEvent, HostOrder};
use zabsim_engine::spec::Unsynced;
use zabsim_engine::spec::limits::Capture;
use zabsim_machine::{Disk, Loss};
use zabsim_programs::files::FileEvent;
use zabsim_programs::{
    Control, End, Error, Event, Input, Launch, Options, Output, WINDOW, machine_problem,
};
use zabsim_types::Time;

/// The length of a step while no other host can affect this host, in microseconds. See
/// [`Host::is_independent`].
const INDEPENDENT_STEP_US: u64 = 100_000;

/// After a step with more text than this, in bytes, the host's due effects are performed before
/// another step is collected.
const BACKLOG_BYTES: u64 = 4 << 20;

/// A slow-disk fault specifies the extra delay of an fsync. The extra delay of a write is that
/// delay divided by this number.
const WRITE_DELAY_DIVISOR: u64 = 10;

pub(super) const SIGTERM: i32 = 15;

/// The environment and the hostname of a host before the scenario's settings apply.
type Defaults = (Vec<(String, String)>, Option<String>);

/// An action of a host's processes that the simulator must handle.
pub(crate) enum Effect {
    /// A TCP operation or printed text.
    Output(Output),
    /// An action that [`Output`] does not cover, such as a file change, or a diagnostic.
    Event(Event),
    /// The program exited, was killed or hung.
    Exit(ProgramEnd),
    /// The processes ended because zabsim cannot simulate them further. The string is the reason.
    Limitation(String),
}

/// A simulated machine. Its disk, clock and active faults outlast its processes.
pub(crate) struct Host {
    /// The command, environment and limits that the next call to [`Host::start`] uses.
    pub(crate) launch: Launch,
    /// The isolation settings that the next call to [`Host::start`] uses.
    pub(crate) options: Options,
    /// `None` until the first start.
    pub(super) defaults: Option<Defaults>,
    /// Whether the latest start used the `upgrade` settings.
    pub(super) is_upgraded: bool,
    /// Whether the next start uses the `upgrade` settings.
    pub(super) wants_upgrade: bool,
    /// The signal that begins a graceful stop.
    pub(super) stop_signal: i32,
    /// The digest of the host's image, and a file by which a replay finds the image's checkout.
    pub(super) image: Option<(String, Option<PathBuf>)>,
    pub(crate) pod: PodProgress,
    pub(crate) disk: Disk,
    /// A digest of what has happened to `disk`, which is not updated while a tape is playing.
    pub(super) disk_history: u64,
    pub(super) guest: Guest,
    /// Whether this host shares files with other hosts. Hosts that share files run their steps one
    /// at a time, so that their file accesses have a deterministic order.
    pub(crate) shares_files: bool,
    /// Whether a file operation can trigger a fault that a rollback cannot apply afterward. The
    /// processes then never run ahead.
    pub(crate) has_disk_triggers: bool,
    /// Whether the scenario sets the memory limit in `launch`, which otherwise is zabsim's default.
    pub(crate) has_chosen_memory: bool,
    /// The paths outside the host's directories that its processes have read or written.
    pub(crate) outside_files: SharedFiles,
    /// The numbers of threads and descriptors after the latest step.
    pub(super) resources: (u32, u32),
    /// The classes that JVMs have loaded since the latest start.
    pub(super) classes: LoadedClasses,
    pub(super) identity: Identity,
    /// The clock that times the steps. It drifts with the host's clocks, but never jumps.
    clock: Clock,
    /// The wall clock minus `clock`, in microseconds.
    wall_offset_us: u64,
    /// The run's starting date, in microseconds since the Unix epoch.
    start_date_us: u64,
    /// The active slow-disk faults, as (injection ID, range of the extra fsync delay in
    /// microseconds). An injection ID identifies one firing of a fault.
    slow_disk_faults: Vec<(u32, (u64, u64))>,
    /// The injection IDs of the active disk-full faults.
    disk_full_faults: Vec<u32>,
    /// Whether the next fsync must fail. The flag stays set across restarts until an fsync fails
    /// or the faults end.
    pub(super) fails_next_sync: bool,
    /// Whether the processes were told to fail a send, which they may not have done yet.
    may_fail_send: bool,
    /// Whether a read after the next start must return wrong data. The flag stays set until one
    /// has.
    has_bad_read: bool,
    preemptions: preemptions::Preemptions,
    /// The line or request at which a debugger stops a thread, if any.
    pub(super) hold: Option<Hold>,
    /// The number of active pause faults.
    pause_count: u32,
    /// The number of times that a command was started.
    start_count: u64,
    /// The running processes, or `None` if they have not started or have ended.
    processes: Option<ProcessTree>,
    /// The buffered effects with their virtual times, oldest first.
    effects: VecDeque<(Time, Effect)>,
    unread: Unread,
}

/// The state of one start of the host's command, which is discarded when its processes end.
struct ProcessTree {
    /// Selects whether the processes' file reads and actions are recorded.
    capture: Capture,
    /// The start time of the current step, or `None` if every step has been collected.
    step_started_at: Option<Time>,
    /// The reading of `Host::clock` at which the next thread wakes up, in microseconds. `None` if
    /// all threads wait for input without a timeout.
    wake_us: Option<u64>,
    /// The inputs for the next step.
    inputs: Vec<Input>,
    /// Whether the next step must start without waiting for `wake_us`, because an input, a control
    /// message or a clock jump may have unblocked a thread.
    needs_step: bool,
    /// The TCP send window space that the queued `inputs` free, summed over all connections.
    freed_window_bytes: usize,
    /// Whether the processes have used the network or received a control message.
    has_communicated: bool,
    /// Whether the processes have mapped a file for writing. Their stores cannot be rolled back, so
    /// they must not run ahead.
    maps_files: bool,
    /// The limitations of zabsim that have made the processes' system calls fail.
    limitations: Limitations,
    text_rate: TextRate,
    /// Whether the text of the last step exceeded `BACKLOG_BYTES`.
    has_backlog: bool,
}

/// The progress of a host through the containers of its pod.
#[derive(Default)]
pub(crate) struct PodProgress {
    /// The number of init containers that have succeeded since the pod was created.
    pub(crate) initialized: usize,
    /// Whether the latest start was that of an init container.
    pub(crate) is_initializing: bool,
    /// Whether the pod has been replaced since the latest start.
    pub(crate) is_replaced: bool,
    /// Whether the next start gets a new writable layer. It does not after a setup command.
    pub(crate) needs_new_layer: bool,
}

impl Host {
    pub(crate) fn new(
        launch: Launch,
        options: Options,
        disk: Disk,
        identity: Identity,
        start_date_us: u64,
    ) -> Host {
        Host {
            launch,
            options,
            disk,
            defaults: None,
            is_upgraded: false,
            wants_upgrade: false,
            stop_signal: SIGTERM,
            image: None,
            pod: PodProgress::default(),
            disk_history: 0,
            guest: Guest::default(),
            shares_files: false,
            has_disk_triggers: false,
            has_chosen_memory: false,
            resources: (0, 0),
            classes: LoadedClasses::default(),
            outside_files: SharedFiles::default(),
            clock: Clock::new(0, 0),
            wall_offset_us: start_date_us + identity.clock_offset_us,
            start_date_us,
            identity,
            slow_disk_faults: Vec::new(),
            disk_full_faults: Vec::new(),
            fails_next_sync: false,
            may_fail_send: false,
            has_bad_read: false,
            preemptions: Default::default(),
            hold: None,
            pause_count: 0,
            start_count: 0,
            processes: None,
            effects: VecDeque::new(),
            unread: Unread::default(),
        }
    }

    /// Starts the command, whose first instruction runs at `at`. Each start has its own seed.
    pub(crate) fn start(&mut self, now: Time, at: Time, capture: Capture) -> Result<(), Error> {
        let mut launch = self.launch.clone();
        launch.seed = launch.seed.wrapping_add(self.start_count);
        self.start_count += 1;
        self.classes = LoadedClasses::default();
        (self.options.report_reads, self.options.report_file_events) = (true, true);
        self.options.report_actions = capture.keeps_host_activity;
        self.options.reports_listeners = capture.keeps_listeners;
        if let Some((id, file)) = &self.image {
            capture.update_activity(|it| {
                it.images.insert((launch.host.clone(), id.clone()));
                it.files
                    .extend(file.clone().filter(|_| capture.keeps_host_activity));
            });
        }
        self.identity.power_on(self.clock.read(at) * 1_000);
        self.guest
            .start(launch, &self.options, self.start_date_us)?;
        self.processes = Some(ProcessTree {
            capture,
            step_started_at: None,
            wake_us: Some(self.clock.read(at)),
            inputs: Vec::new(),
            needs_step: false,
            freed_window_bytes: 0,
            has_communicated: false,
            maps_files: false,
            limitations: Limitations::new(self.has_chosen_memory),
            text_rate: TextRate::default(),
            has_backlog: false,
        });
        self.send_disk_faults(self.fails_next_sync);
        self.send_preemptions();
        if self.has_bad_read {
            let sample = || self.disk.reads_before_bad();
            let skipped = self.guest.tape.exchange("bad read", sample).unwrap_or(0);
            self.guest.control(Control::BadRead { skipped });
        }
        if self.is_independent() {
            self.begin_step_early(now, at);
        }
        Ok(())
    }

    /// Returns the connections that the kernel resets because the processes end at `now`.
    pub(super) fn take_unread_connections(&mut self, now: Time) -> Vec<u32> {
        self.collect_step();
        std::mem::take(&mut self.unread).into_connections(now)
    }

    /// Kills the processes and rolls back their buffered effects. Unless `unsynced` is `Kept`, the
    /// machine crashes too. Returns how many unsynced changes were lost, torn and kept.
    pub(crate) fn stop(&mut self, now: Time, unsynced: Unsynced) -> io::Result<Loss> {
        // Collect the current step first, because the disk can roll back only the file changes that
        // the processes have reported.
        self.collect_step();
        self.processes = None;
        self.guest.kill();
        if unsynced != Unsynced::Kept {
            self.identity.power_off();
        }
        let buffered = self.effects.drain(..).filter_map(|(_, it)| match it {
            Effect::Event(Event::File { event }) => Some(event),
            _ => None,
        });
        let ahead: Vec<FileEvent> = buffered.collect();
        let loss = self
            .guest
            .tape
            .exchange((now.0, unsynced as u8, ahead.len()), || {
                let rolled_back = self.disk.roll_back(&ahead);
                let crashed = rolled_back.and_then(|()| self.disk.crash(now, unsynced));
                crashed.map_err(|error| error.to_string())
            });
        loss.unwrap_or(Ok(Loss::default()))
            .map_err(io::Error::other)
    }

    /// Returns what `read` finds in the host's directory, or the default value after an error. All
    /// reads must use this method, because the files do not exist while the host plays back a
    /// checkpoint's recorded responses (see `tape.rs`). `what` names the read in that recording.
    pub(crate) fn read_files<T: Clone + Default + Send + Sync + 'static>(
        &mut self,
        what: &str,
        read: impl FnOnce(&Path) -> io::Result<T>,
    ) -> T {
        let read = || read(&self.launch.folder).unwrap_or_default();
        self.guest.tape.exchange(what, read).unwrap_or_default()
    }

    /// Changes the seed of both the running processes and later ones.
    pub(crate) fn reseed(&mut self, seed: u64) {
        self.launch.seed = seed;
        if self.processes.is_some() {
            self.guest.control(Control::Reseed { seed, switches: 0 });
        }
    }

    /// Starts or ends a pause, a clock fault or a disk fault. These faults stay active when the
    /// processes restart. Panics on an order that stops or starts the processes, because the caller
    /// must handle those.
    pub(crate) fn apply(&mut self, now: Time, order: HostOrder) {
        match order {
            HostOrder::Pause => self.pause_count += 1,
            HostOrder::Resume => self.pause_count = self.pause_count.saturating_sub(1),
            HostOrder::MoveClock(by_us) => {
                self.wall_offset_us = self.wall_offset_us.saturating_add_signed(by_us);
                // Run a step, because the jump may have passed the deadline of a thread that waits
                // for a wall-clock time.
                self.request_step();
            }
            HostOrder::Drift { injection, ppm } => self.clock.drift(now, injection, ppm),
            HostOrder::SlowDisk {
                injection,
                extra_us,
            } => self.slow_disk_faults.push((injection, extra_us)),
            HostOrder::FillDisk { injection } => self.disk_full_faults.push(injection),
            HostOrder::Restore { injection } => {
                self.clock.clear_drift(now, injection);
                self.slow_disk_faults.retain(|(id, _)| *id != injection);
                self.disk_full_faults.retain(|id| *id != injection);
            }
            HostOrder::SelectVersion { is_upgraded } => self.wants_upgrade = is_upgraded,
            HostOrder::BadRead => self.has_bad_read = true,
            HostOrder::FailNextSync => self.fails_next_sync = true,
            HostOrder::FailNextSend => return self.fail_next_send(true),
            _ => unreachable!("expected a pause, clock or disk order, got {order:?}"),
        }
        self.send_disk_faults(order == HostOrder::FailNextSync);
    }

    /// Sets the wall clock, in microseconds since the Unix epoch.
    pub(crate) fn set_wall_clock(&mut self, now: Time, wall_us: u64) {
        self.wall_offset_us = wall_us.saturating_sub(self.clock.read(now));
    }

    /// Cancels a pending fsync error.
    pub(super) fn cancel_sync_error(&mut self) {
        if std::mem::take(&mut self.fails_next_sync)
            && let Some(processes) = &mut self.processes
        {
            // Processes that have slept since the fault have not received it yet.
            for input in &mut processes.inputs {
                if let Input::Disk { fails_next, .. } = input {
                    *fails_next = 0;
                }
            }
            self.guest.control(Control::CancelSyncError {});
        }
    }

    /// Makes the next send to another host fail, or cancels that.
    pub(super) fn fail_next_send(&mut self, is_wanted: bool) {
        if std::mem::replace(&mut self.may_fail_send, is_wanted) || is_wanted {
            self.send_to_processes(Control::FailNextSend { is_wanted });
        }
    }

    /// Passes the active disk faults to the running processes. If `fails_next_sync` is set, also
    /// makes their next fsync fail.
    fn send_disk_faults(&mut self, fails_next_sync: bool) {
        let Some(processes) = &mut self.processes else {
            return;
        };
        let extra = self.slow_disk_faults.iter().map(|(_, extra_us)| extra_us);
        let (min_ns, max_ns) = extra.fold((0, 0), |sum, us| {
            (sum.0 + us.0 * 1_000, sum.1 + us.1 * 1_000)
        });
        processes.inputs.push(Input::Disk {
            extra_least: min_ns,
            extra_most: max_ns,
            fails_next: fails_next_sync.into(),
            is_full: (!self.disk_full_faults.is_empty()).into(),
        });
        self.guest.control(Control::WriteDelay {
            min_ns: min_ns / WRITE_DELAY_DIVISOR,
            max_ns: max_ns / WRITE_DELAY_DIVISOR,
        });
    }

    /// Queues an input for the next step. Drops the input if no process is running.
    pub(crate) fn deliver(&mut self, input: Input) {
        match input {
            Input::Incoming { connection, .. } | Input::Received { connection, .. } => {
                self.unread.arrive(connection)
            }
            Input::Reset { connection } => self.unread.drain(connection, Time::ZERO),
            _ => {}
        }
        let Some(processes) = &mut self.processes else {
            return;
        };
        processes.needs_step |= match input {
            // The peer has read data, which frees space in the send window. A writer blocks only
            // when the window is full, so request a step only once a quarter of the window has been
            // freed.
            Input::Taken { bytes, .. } => {
                processes.freed_window_bytes += bytes as usize;
                processes.freed_window_bytes >= WINDOW / 4
            }
            Input::Names { .. } => false,
            _ => true,
        };
        processes.inputs.push(input);
    }

    /// Queues a signal, a datagram or a socket error for the next step.
    pub(crate) fn control(&mut self, control: Control) {
        if let Control::Ipv6Incoming { connection, .. } = control {
            self.unread.arrive(connection);
        }
        if let Some(processes) = &mut self.processes {
            processes.has_communicated = true;
            self.guest.control(control);
        }
        self.request_step();
    }

    /// Sends the signal that begins a graceful stop, and returns the event that reports it.
    pub(super) fn terminate(&mut self) -> HostEvent {
        self.control(Control::Signal {
            signal: self.stop_signal,
        });
        match self.stop_signal {
            SIGTERM => HostEvent::Terminating,
            signal => HostEvent::Stopping(signal),
        }
    }

    /// Makes the host runnable immediately.
    fn request_step(&mut self) {
        if let Some(processes) = &mut self.processes {
            processes.needs_step = true;
        }
    }

    /// Returns the time of the next effect or step, or `None` if the host is paused or has nothing
    /// scheduled.
    pub(crate) fn next_at(&self, now: Time) -> Option<Time> {
        let effect = self.effects.front().map(|(at, _)| *at);
        let step_started_at = self
            .processes
            .as_ref()
            .and_then(|processes| processes.step_started_at);
        let next = effect
            .into_iter()
            .chain(step_started_at)
            .chain(self.runnable_at(now))
            .min();
        next.filter(|_| self.pause_count == 0)
    }

    /// Returns when the next step can start. Returns `None` if there is no process, a step is in
    /// progress, or all threads wait for input.
    fn runnable_at(&self, now: Time) -> Option<Time> {
        let processes = self
            .processes
            .as_ref()
            .filter(|processes| processes.step_started_at.is_none())?;
        match processes.needs_step {
            true => Some(now),
            false => processes
                .wake_us
                .map(|us| self.clock.time_of_reading(us, now)),
        }
    }

    /// Whether a step can start at `now`.
    pub(crate) fn is_runnable(&self, now: Time) -> bool {
        self.pause_count == 0 && self.runnable_at(now) == Some(now)
    }

    /// Whether the processes may run ahead of virtual time. They may not if they map files or if a
    /// fault waits for their disk operations.
    fn may_run_ahead(&self) -> bool {
        !self.has_disk_triggers && self.processes.as_ref().is_some_and(|it| !it.maps_files)
    }

    /// Whether the host can ignore the horizon and take long steps. This is the case while it may
    /// run ahead, its processes have not communicated, it shares no files, and it is not paused.
    fn is_independent(&self) -> bool {
        self.may_run_ahead()
            && self
                .processes
                .as_ref()
                .is_some_and(|it| !it.has_communicated)
            && !self.shares_files
            && self.pause_count == 0
    }

    /// Starts the step at `at` of an independent host, although the simulator is still at `now`.
    fn begin_step_early(&mut self, now: Time, at: Time) {
        self.record_early_step(now, at);
        self.begin_step(at, at);
    }

    /// Starts a step at `at`. The caller guarantees that no input arrives before `horizon`.
    pub(crate) fn begin_step(&mut self, at: Time, horizon: Time) {
        let horizon = match self.may_run_ahead() {
            true if self.is_independent() => at.plus(INDEPENDENT_STEP_US),
            true => horizon,
            false => at,
        };
        let Some(processes) = &mut self.processes else {
            return;
        };
        if processes.maps_files && !self.guest.tape.is_playing() {
            self.disk.begin_step(at);
        }
        let from_us = self.clock.read(at);
        let until_us = self.clock.read(horizon).max(from_us + 1);
        let times = StepTimes {
            from_ns: from_us * 1_000,
            until_ns: until_us * 1_000,
            wall_offset_ns: self.wall_offset_us.saturating_mul(1_000),
            boot: self.identity.boot,
        };
        if let Some(hold) = self.hold.as_ref().filter(|hold| at <= hold.at) {
            // The time of an output is rounded up, and a fault can change the clock before then.
            let from_ns = (self.clock.read(hold.at) * 1_000).saturating_sub(999);
            self.guest.control(match &hold.step {
                HeldStep::Line(skipped) | HeldStep::Request(skipped) => Control::Hold {
                    from_ns,
                    skipped: *skipped,
                    is_request: matches!(hold.step, HeldStep::Request(_)),
                },
                // A change that has waited for the simulator takes effect in the next microsecond.
                HeldStep::File(name) => Control::HoldAtFile {
                    from_ns: from_ns.saturating_sub(1_000),
                    name: name.clone().into_bytes(),
                },
            });
        }
        self.guest.resume(times, &processes.inputs);
        processes.inputs.clear();
        self.unread.begin_step(at);
        processes.step_started_at = Some(at);
        processes.needs_step = false;
        processes.freed_window_bytes = 0;
        if self.shares_files {
            self.collect_step();
        }
    }

    /// Takes the next effect that is due at `now`, waiting for the current step if necessary.
    pub(crate) fn next_effect(&mut self, now: Time) -> Option<Effect> {
        if self.pause_count > 0 {
            return None;
        }
        let has_due_effect = self.effects.front().is_some_and(|(at, _)| *at <= now);
        let step_started_at = (self.processes.as_ref())
            .filter(|processes| !(processes.has_backlog && has_due_effect))
            .and_then(|processes| processes.step_started_at);
        if step_started_at.is_some_and(|at| at <= now)
            && let Some(resume_at) = self.collect_step()
            && self.is_independent()
        {
            // The program is still busy starting up. Begin its next step now, so that it runs while
            // the simulator handles other hosts.
            self.begin_step_early(now, resume_at.max(now));
        }
        self.effects.front().filter(|(at, _)| *at <= now)?;
        self.effects.pop_front().map(|(_, effect)| effect)
    }

    /// Waits for the current step and buffers its effects. If the step ended at its horizon while a
    /// thread was running, returns the time at which that thread continues. Otherwise returns
    /// `None`.
    fn collect_step(&mut self) -> Option<Time> {
        let processes = self.processes.as_mut()?;
        let start = processes.step_started_at.take()?;
        // Round up, so that no effect appears early.
        let to_virtual_time = |ns: u64| self.clock.time_of_reading(ns.div_ceil(1_000), start);
        let (at, end) = match self.guest.wait() {
            Err(error) => (start, Err(error)),
            Ok(StepReport {
                mut step,
                events,
                actions,
            }) => {
                let text = TextVolume::of(&step);
                processes.has_backlog = text.memory() > BACKLOG_BYTES;
                if processes.text_rate.is_exceeded_by(step.now, text) {
                    step.end.get_or_insert(End::Flooded);
                }
                let events = record_step(
                    &processes.capture,
                    &self.launch.host,
                    (events, actions),
                    (
                        &mut self.outside_files,
                        &mut self.resources,
                        &mut self.classes,
                    ),
                    to_virtual_time,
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
                effects.compact_sort_by_key(|(ns, effect)| (*ns, effect.rank()));
                // A read is not an effect, so it must not cause an event in the simulator.
                effects.retain(|(ns, effect)| {
                    if let Effect::Event(Event::Drained { connection })
                    | Effect::Output(Output::Close { connection }) = effect
                    {
                        self.unread.drain(*connection, to_virtual_time(*ns));
                    }
                    !matches!(effect, Effect::Event(Event::Drained { .. }))
                });
                for (ns, effect) in &effects {
                    if let Effect::Event(event) = effect {
                        processes.limitations.observe(*ns, event);
                        processes.maps_files |= matches!(
                            event,
                            Event::File {
                                event: FileEvent::Mapped { .. }
                            }
                        );
                    }
                }
                effects.retain(|(_, it)| !matches!(it, Effect::Event(Event::Suspected { .. })));
                processes.has_communicated |=
                    effects.iter().any(|(_, effect)| uses_network(effect));
                self.effects.extend(
                    effects
                        .into_iter()
                        .map(|(ns, effect)| (to_virtual_time(ns), effect)),
                );
                processes.wake_us = step.wake.map(|ns| ns.div_ceil(1_000));
                // The reason of a hang has no source lines, because it is part of the trace.
                if let Some(End::Hung { stack, .. } | End::Busy { stack, .. }) = &step.end {
                    let event = Event::Crashed {
                        stack: stack.clone(),
                    };
                    self.effects
                        .push_back((to_virtual_time(step.now), Effect::Event(event)));
                }
                match step.end {
                    Some(end) => (
                        to_virtual_time(step.now),
                        program_end(end, step.now, &processes.limitations),
                    ),
                    None => return step.wake.filter(|ns| *ns <= step.now).map(to_virtual_time),
                }
            }
        };
        // A full disk can also cause a short write or SIGBUS, which the shim passes on.
        machine_problem::check_space(&self.launch.folder, machine_problem::FREE_BYTES_MIN);
        self.effects.push_back((
            at,
            end.map_or_else(|error| Effect::Limitation(error.to_string()), Effect::Exit),
        ));
        self.processes = None;
        self.guest.kill();
        None
    }
}

/// Whether the effect opens a connection, listens on a port or sends a datagram.
fn uses_network(effect: &Effect) -> bool {
    matches!(
        effect,
        Effect::Output(Output::Connect { .. } | Output::Listen { .. })
            | Effect::Event(Event::Datagram { .. })
    )
}
