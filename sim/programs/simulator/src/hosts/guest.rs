//! The real processes of a host (a simulated machine). They advance in *steps*, each of which
//! covers a span of virtual time.
//!
//! Every exchange with the processes passes through the host's [`Tape`]. A run that will continue
//! from a checkpoint plays recorded responses from the tape, so it needs no process until then.

use super::directory::RunDirectory;
use super::start_cache::StartImages;
use super::start_image::{prepare, without_pause};
use super::step_report::StepReport;
use super::tape::{HashedAsText, Tape};
use super::text_volume::TextVolume;
use std::io;
use std::mem::take;
use std::sync::Arc;
use zabsim_programs::{
    Boot, Checkpoint, Control, Copies, Error, Event, Input, Launch, Options, Program, Snapshot,
};

/// The maximum size of the text on a tape, in bytes. A host that prints more gets no checkpoint.
const TAPE_TEXT_BYTES_MAX: u64 = 64 << 20;

/// A host that records more than this after a checkpoint gets no further one.
const RECENT_BYTES_MAX: u64 = 64 << 20;

/// The times of a step in nanoseconds, and the origins of the clocks that the processes see.
#[derive(Clone, Copy, Hash)]
pub(super) struct StepTimes {
    pub(super) from_ns: u64,
    pub(super) until_ns: u64,
    pub(super) wall_offset_ns: u64,
    pub(super) boot: Boot,
}

/// The processes that a host's command has started. A restart replaces them.
#[derive(Default)]
pub(crate) struct Guest {
    pub(crate) tape: Tape,
    /// The size of the text that the tape has recorded, in bytes.
    taped_bytes: u64,
    /// The approximate size of everything that the tape has recorded since the latest checkpoint.
    pub(super) recent_bytes: u64,
    /// Whether the run has continued from a checkpoint.
    has_checkpoint: bool,
    /// The running processes. `None` if there are none, or while the tape is playing.
    program: Option<Program>,
    /// The settings of a command that has been started but has not run a step. A checkpoint starts
    /// such a command again instead of freezing it.
    unstarted: Option<Box<(Launch, Options)>>,
    /// The report of a process that started paused, up to that pause. It becomes part of the report
    /// of the first step.
    before_pause: Option<StepReport>,
    /// The control messages for the next step.
    controls: Vec<Control>,
    /// The control messages that the next start of the command receives first.
    pub(super) startup_controls: Vec<Control>,
    /// Whether a step has begun, and its report has not been received.
    is_stepping: bool,
    /// A step's report that arrived before the call to [`Guest::wait`], for example because a
    /// checkpoint had to finish the step.
    early_report: Option<Result<StepReport, zabsim_types::Error>>,
    /// The start images and the run's directory, or `None` in a cold run.
    pub(super) image_cache: Option<(StartImages, Arc<RunDirectory>)>,
}

/// A [`Guest`] in a checkpoint.
pub(super) enum FrozenGuest {
    /// There are no processes.
    Stopped,
    /// The command has not run a step, so each branch starts it again with these settings.
    Unstarted(Box<(Launch, Options)>),
    /// The frozen processes, which each branch forks.
    Running(Box<Checkpoint>),
}

impl Guest {
    /// Starts the command. If `options` make it pause, it first runs alone, as `start_image.rs`
    /// describes.
    pub(super) fn start(
        &mut self,
        launch: Launch,
        options: &Options,
        start_date_us: u64,
    ) -> Result<(), Error> {
        self.kill();
        self.controls = take(&mut self.startup_controls);
        let normal = without_pause(options);
        let mut error = None;
        let started = self
            .tape
            .exchange(HashedAsText((&launch, &normal, start_date_us)), || {
                let paused = prepare(&launch, options, start_date_us).and_then(|start| {
                    match (start, &self.image_cache) {
                        (Some(start), Some((images, directory))) => images.start(&start, directory),
                        (Some(start), None) => Ok(start.run_alone()?.0),
                        (None, _) => Ok(None),
                    }
                });
                let started = paused.and_then(|paused| match paused {
                    Some((program, report)) => Ok((program, Some(report))),
                    None => Ok((Program::start_with(&launch, &normal)?, None)),
                });
                let (program, report) = started.map_err(|failure| error = Some(failure))?;
                self.program = Some(program);
                Ok(report)
            });
        match (started, error) {
            (_, Some(error)) => return Err(error),
            (Some(Ok(None)), _) => self.unstarted = Some(Box::new((launch, normal))),
            (Some(Ok(report)), _) => {
                self.before_pause = report;
                // The part before the pause is the same for every seed and address.
                let Launch {
                    seed,
                    address,
                    names,
                    ..
                } = launch;
                let own = [
                    Control::Reseed { seed, switches: 0 },
                    Control::Address { address },
                    Control::Names { names },
                    Control::MachineId {
                        id: options.machine_id,
                    },
                ];
                self.controls.splice(..0, own);
            }
            // The tape cannot hold the error, so a start that failed cannot be played back.
            (Some(Err(())) | None, _) => self.tape = Tape::Diverged,
        }
        Ok(())
    }

    /// Kills the processes. Keeps the tape and the start images.
    pub(super) fn kill(&mut self) {
        *self = Guest {
            tape: take(&mut self.tape),
            taped_bytes: self.taped_bytes,
            recent_bytes: self.recent_bytes,
            has_checkpoint: self.has_checkpoint,
            image_cache: self.image_cache.take(),
            startup_controls: take(&mut self.startup_controls),
            ..Guest::default()
        };
    }

    /// Returns the running processes, or `None` if there are none.
    pub(super) fn program(&mut self) -> Option<&mut Program> {
        self.program.as_mut()
    }

    /// Examines the processes after their current step. `read` must not change them.
    pub(super) fn inspect<T: Clone + Send + Sync + 'static>(
        &mut self,
        what: &str,
        read: impl FnOnce(&mut Program) -> Option<T>,
    ) -> Option<T> {
        self.finish_step();
        self.tape.exchange(what, || read(self.program.as_mut()?))?
    }

    /// Takes the processes out of the simulation, after their current step.
    pub(super) fn take_program(&mut self) -> Option<Program> {
        self.finish_step();
        self.program.take()
    }

    /// Queues a control message for the next step.
    pub(super) fn control(&mut self, control: Control) {
        self.controls.push(control);
    }

    /// Begins a step, and returns without waiting for it.
    pub(super) fn resume(&mut self, times: StepTimes, inputs: &[Input]) {
        if let Some(report) = &mut self.before_pause {
            report.move_to(times.from_ns);
        }
        if let Some(ended) = self.before_pause.take_if(|it| it.step.end.is_some()) {
            self.early_report = Some(Ok(ended));
            return;
        }
        let controls = take(&mut self.controls);
        (self.is_stepping, self.unstarted) = (true, None);
        self.tape.exchange((times, &controls, inputs), || {
            let Some(program) = &mut self.program else {
                return;
            };
            controls.iter().for_each(|it| program.control(it.clone()));
            program.set_wall_clock(times.wall_offset_ns);
            program.set_boot(times.boot);
            // Ignore the error, because `wait` detects that the program has ended.
            let _ = program.resume(times.from_ns, times.until_ns, inputs);
        });
    }

    /// Waits for the step that [`Guest::resume`] began. An error means that zabsim cannot simulate
    /// the processes further.
    pub(super) fn wait(&mut self) -> Result<StepReport, zabsim_types::Error> {
        self.early_report.take().unwrap_or_else(|| self.receive())
    }

    /// Waits for the current step's report, or takes it from the tape. Prepends the report in
    /// `before_pause`, if there is one.
    fn receive(&mut self) -> Result<StepReport, zabsim_types::Error> {
        self.is_stepping = false;
        let report = self
            .tape
            .exchange("wait", || -> Result<_, zabsim_types::Error> {
                let program = self.program.as_mut().ok_or(Error::Over.to_string())?;
                Ok(StepReport {
                    step: program.wait().map_err(|error| error.to_string())?,
                    events: program.take_events(),
                    actions: program.take_actions(),
                })
            });
        let mut report = report.ok_or("the run differs from its checkpoint")??;
        if let Tape::Recording(_) = self.tape {
            self.taped_bytes += TextVolume::of(&report.step).memory();
            self.recent_bytes += report.memory_bytes();
            if self.taped_bytes > TAPE_TEXT_BYTES_MAX
                || self.has_checkpoint && self.recent_bytes > RECENT_BYTES_MAX
            {
                self.tape = Tape::Off;
            }
        }
        if let Some(earlier) = self.before_pause.take() {
            report.step.outputs.splice(..0, earlier.step.outputs);
            report.events.splice(..0, earlier.events);
            report.actions.splice(..0, earlier.actions);
        }
        Ok(report)
    }

    /// Lets the current step finish, if there is one, and keeps its report for [`Guest::wait`].
    pub(super) fn finish_step(&mut self) {
        if self.is_stepping {
            self.early_report = Some(self.receive());
        }
    }

    /// Moves the processes into a checkpoint. Call [`Guest::finish_step`] first.
    pub(super) fn freeze(&mut self, files: &Snapshot) -> io::Result<FrozenGuest> {
        let has_ended = |report: &Result<StepReport, zabsim_types::Error>| match report {
            Ok(report) => report.step.end.is_some(),
            Err(_) => true,
        };
        Ok(match (self.program.take(), &self.unstarted) {
            (_, Some(settings)) => FrozenGuest::Unstarted(settings.clone()),
            (Some(program), _) if !self.early_report.as_ref().is_some_and(has_ended) => {
                FrozenGuest::Running(Box::new(program.into_checkpoint(files)?))
            }
            _ => FrozenGuest::Stopped,
        })
    }

    /// Continues with a new copy of the processes in `frozen`.
    pub(super) fn thaw(&mut self, frozen: &FrozenGuest, copies: &mut Copies) -> io::Result<()> {
        (self.recent_bytes, self.has_checkpoint) = (0, true);
        self.program = match frozen {
            FrozenGuest::Stopped => None,
            FrozenGuest::Unstarted(settings) => {
                let started = Program::start_with(&settings.0, &settings.1);
                Some(started.map_err(io::Error::other)?)
            }
            FrozenGuest::Running(checkpoint) => Some(checkpoint.branch(copies)?),
        };
        Ok(())
    }

    /// Iterates over the events that the processes have reported, but that [`Guest::wait`] has not
    /// returned yet.
    pub(super) fn reported_events(&mut self) -> impl Iterator<Item = &mut Event> {
        let early = self.early_report.as_mut().and_then(|it| it.as_mut().ok());
        let reports = early.into_iter().chain(&mut self.before_pause);
        reports.flat_map(|report| report.events.iter_mut().map(|(_, event)| event))
    }

    /// Returns the report of a finished step that [`Guest::wait`] has not returned yet.
    pub(super) fn early_report(&mut self) -> Option<&mut StepReport> {
        self.early_report.as_mut()?.as_mut().ok()
    }
}
