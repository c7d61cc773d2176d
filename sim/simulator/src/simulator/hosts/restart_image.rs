//! Skips the part of a restart that is the same every time.
//!
//! A *warm-up* is a fault-free beginning that many runs share. A server that restarts after the
//! warm-up first runs *alone*: outside the simulation, without input, from time 0 and with a fixed
//! seed. It pauses when it is about to access its data. The simulator treats all of that work as
//! happening at the moment of the restart. The process only sees its clock jump, as after a pause
//! fault.
//!
//! The paused process is a function of its settings and of its files other than the data. A
//! *restart image* is a checkpoint of that process. It is valid while the settings and files stay
//! the same.

use super::identity::REBOOT_UPTIME_NS;
use super::step_report::StepReport;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use zabsim_programs::{
    Boot, Checkpoint, Error, Event, Launch, Options, Output, Program, Snapshot, Step,
};

/// The maximum time for which a process runs alone, in nanoseconds of virtual time.
const RUN_WITHOUT_INPUT_NS_MAX: u64 = 1_000_000_000;

/// Holds a host's latest restart image. The branches of a checkpoint share it.
#[derive(Clone, Default)]
pub(super) struct ImageSlot(Arc<Mutex<Option<RestartImage>>>);

/// A checkpoint of a process that is about to access its data.
struct RestartImage {
    /// The command and its settings, in their `Debug` format.
    settings: String,
    /// The host's files, other than its data, when the process started.
    files: Snapshot,
    process: Checkpoint,
    /// The process's activity before it paused.
    report: StepReport,
}

/// Starts a process and runs it until it pauses before `options.pause_before`. Also returns its
/// report up to that pause. Uses the image in `slot` if it is valid, and otherwise tries to replace
/// it. `slot` is `None` in a run without a checkpoint, which keeps no images.
pub(super) fn start_paused(
    launch: &Launch,
    options: &Options,
    slot: Option<&ImageSlot>,
) -> Result<(Program, StepReport), Error> {
    let Some(ImageSlot(slot)) = slot else {
        return run_without_input(launch, options);
    };
    let mut slot = slot.lock().unwrap_or_else(PoisonError::into_inner);
    let settings = format!("{launch:?} {options:?}");
    let Ok(files) = files_except_data(launch, options) else {
        return run_without_input(launch, options);
    };
    let image = slot.as_ref().filter(|image| image.settings == settings);
    if let Some(started) = image.and_then(|image| image.branch(&files)) {
        return Ok(started);
    }
    let (program, report) = run_without_input(launch, options)?;
    if !is_paused(&report) || report.step.outputs.iter().any(|(_, it)| changes_files(it)) {
        return Ok((program, report));
    }
    *slot = program
        .into_checkpoint(&files)
        .ok()
        .map(|process| RestartImage {
            settings,
            files,
            process,
            report,
        });
    match slot.as_ref().and_then(|image| image.branch(&image.files)) {
        Some(started) => Ok(started),
        None => run_without_input(launch, options),
    }
}

impl RestartImage {
    /// Forks the paused process, and returns it with its report. Returns `None` if the `current`
    /// files differ from the image's, or if the fork fails.
    fn branch(&self, current: &Snapshot) -> Option<(Program, StepReport)> {
        let mut copies = self.files.copies_in(current)?;
        Some((self.process.branch(&mut copies).ok()?, self.report.clone()))
    }
}

/// Takes a snapshot of the host's files other than its data. The snapshot includes the temporary
/// directories, but not their contents.
fn files_except_data(launch: &Launch, options: &Options) -> std::io::Result<Snapshot> {
    let (directory, scratch) = (&launch.folder, options.scratch_directory.as_deref());
    let visible = options.visible_directory.as_ref().unwrap_or(directory);
    let data = options.pause_before.as_ref();
    let data = data.and_then(|path| Some(directory.join(path.strip_prefix(visible).ok()?)));
    let is_included = |path: &Path| {
        let is_data = data.as_ref().is_some_and(|data| path.starts_with(data));
        let is_temporary_directory = Some(path) == scratch || path.parent() == scratch;
        (path.starts_with(directory) && !is_data) || is_temporary_directory
    };
    Snapshot::take_part(directory.parent().unwrap_or(directory), is_included)
}

/// Runs a new process without input until it pauses, ends or runs out of time.
fn run_without_input(launch: &Launch, options: &Options) -> Result<(Program, StepReport), Error> {
    let mut program = Program::start_with(launch, options)?;
    // Stay below every host's uptime, so that the monotonic clock later jumps forward.
    program.set_boot(Boot {
        uptime_ns: REBOOT_UPTIME_NS.0 - 2 * RUN_WITHOUT_INPUT_NS_MAX,
        ..Boot::default()
    });
    let mut report = StepReport {
        step: Step {
            outputs: Vec::new(),
            now: 0,
            wake: Some(0),
            end: None,
        },
        events: Vec::new(),
        actions: Vec::new(),
    };
    while let Some(now) = report
        .step
        .wake
        .filter(|now| *now < RUN_WITHOUT_INPUT_NS_MAX)
        && !is_paused(&report)
    {
        let mut step = program.step(now, RUN_WITHOUT_INPUT_NS_MAX, &[])?;
        step.outputs.splice(..0, report.step.outputs.drain(..));
        report.step = step;
        report.events.extend(program.take_events());
        report.actions.extend(program.take_actions());
    }
    Ok((program, report))
}

fn is_paused(report: &StepReport) -> bool {
    let mut events = report.events.iter();
    events.any(|(_, event)| matches!(event, Event::Paused {}))
}

fn changes_files(output: &Output) -> bool {
    use Output::{Made, Moved, Removed, Synced, Wrote};
    matches!(
        output,
        Wrote { .. } | Made { .. } | Moved { .. } | Removed { .. } | Synced { .. }
    )
}
