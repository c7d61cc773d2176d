//! Skips the part of a restart that is the same every time.
//!
//! A *warm-up* is a fault-free beginning that many runs share. A JVM that starts after the warm-up
//! first runs *alone*: outside the simulation, without input, from time 0 and with a fixed seed. It
//! loads the classes that the warm-up has used. A program then pauses before its main class, and a
//! ZooKeeper server before it accesses its data. The simulator treats all of that work as happening
//! at the moment of the restart.
//!
//! The paused process is a function of its settings and of the files that it can have read. A
//! *restart image* is a checkpoint of that process. It is valid while the settings and files stay
//! the same.

use super::identity::REBOOT_UPTIME_NS;
use super::step_report::StepReport;
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::net::Ipv4Addr;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use zabsim_programs::{Boot, Checkpoint, Error, Event, Launch, Options, Program, Snapshot, Step};

/// The maximum time for which a process runs alone, in nanoseconds of virtual time.
const RUN_WITHOUT_INPUT_NS_MAX: u64 = 1_000_000_000;

/// A program's address until it continues, so that a new address needs no new image.
const PLACEHOLDER_ADDRESS: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 1);

/// Holds a host's latest restart image, with its command and settings in their `Debug` format. The
/// image is `None` if that command cannot pause. The branches of a checkpoint share the slot.
#[derive(Clone, Default)]
pub(super) struct ImageSlot(Arc<Mutex<(String, Option<RestartImage>)>>);

/// A checkpoint of a paused process.
struct RestartImage {
    /// The files that the process can have read.
    files: Snapshot,
    process: Checkpoint,
    /// The process's activity before it paused.
    report: StepReport,
}

/// Starts a process and runs it until it pauses. Also returns its report up to that pause. Returns
/// `None` if the process must start normally instead. Uses the image in `slot` if it is valid, and
/// otherwise tries to replace it. `slot` is `None` in a run without a checkpoint.
pub(super) fn start_paused(
    launch: &Launch,
    options: &Options,
    start_date_us: u64,
    slot: Option<&ImageSlot>,
) -> Result<Option<(Program, StepReport)>, Error> {
    let mut launch = Launch {
        seed: 0,
        ..launch.clone()
    };
    match options.pause_before {
        Some(_) => {}
        None if options.preloaded_classes.is_empty() => return Ok(None),
        None => (launch.address, launch.names) = (PLACEHOLDER_ADDRESS, Vec::new()),
    }
    let run = || {
        // A server may have changed its files, so it continues even if it has not paused.
        let is_usable =
            |(_, report): &(_, _)| options.pause_before.is_some() || is_reusable(report);
        Ok(Some(run_without_input(&launch, options, start_date_us)?).filter(is_usable))
    };
    // Without a root, an image does not record which files the host has copied since.
    let has_copies = options.root.is_none()
        && options
            .changes_directory
            .as_ref()
            .is_some_and(|it| it.exists());
    let Some(ImageSlot(slot)) = slot.filter(|_| !has_copies) else {
        return run();
    };
    let mut slot = slot.lock().unwrap_or_else(PoisonError::into_inner);
    let settings = format!("{launch:?} {options:?}");
    if slot.0 == settings {
        let started = slot
            .1
            .as_ref()
            .and_then(|image| image.branch(&readable_files(&launch, options, &image.report).ok()?));
        if started.is_some() || slot.1.is_none() {
            return Ok(started);
        }
    }
    let (program, report) = match run()? {
        Some(started) if is_reusable(&started.1) => started,
        Some(started) => return Ok(Some(started)),
        None => {
            *slot = (settings, None);
            return Ok(None);
        }
    };
    let Ok(files) = readable_files(&launch, options, &report) else {
        return Ok(Some((program, report)));
    };
    let Ok(process) = program.into_checkpoint(&files) else {
        return run();
    };
    let image = RestartImage {
        files,
        process,
        report,
    };
    let started = image.branch(&image.files);
    *slot = (settings, Some(image));
    started.map_or_else(run, |started| Ok(Some(started)))
}

impl RestartImage {
    /// Forks the paused process, and returns it with its report. Returns `None` if the `current`
    /// files differ from the image's, or if the fork fails.
    fn branch(&self, current: &Snapshot) -> Option<(Program, StepReport)> {
        let mut copies = self.files.copies_in(current)?;
        Some((self.process.branch(&mut copies).ok()?, self.report.clone()))
    }
}

/// Takes a snapshot of the files that a process can read before it pauses. For a program, that is
/// only its directory and the entries that `report` names. A server also has the files outside its
/// data, and its temporary directories.
fn readable_files(
    launch: &Launch,
    options: &Options,
    report: &StepReport,
) -> std::io::Result<Snapshot> {
    let looked_up = report.events.iter().filter_map(|(_, event)| match event {
        Event::LookedUp { path } => Some(Path::new(OsStr::from_bytes(path)).ancestors()),
        _ => None,
    });
    let looked_up = BTreeSet::from_iter(looked_up.flatten());
    let (directory, scratch) = (&launch.folder, options.scratch_directory.as_deref());
    let visible = options.visible_directory.as_ref().unwrap_or(directory);
    let data = options.pause_before.as_ref();
    let data = data.and_then(|path| Some(directory.join(path.strip_prefix(visible).ok()?)));
    let is_included = |path: &Path| {
        let Some(data) = &data else {
            return path == directory || looked_up.contains(path);
        };
        let is_data = path.starts_with(data);
        let is_temporary_directory = Some(path) == scratch || path.parent() == scratch;
        (path.starts_with(directory) && !is_data) || is_temporary_directory
    };
    Snapshot::take_part(directory.parent().unwrap_or(directory), is_included)
}

/// Runs a new process without input until it pauses, ends or runs out of time.
fn run_without_input(
    launch: &Launch,
    options: &Options,
    start_date_us: u64,
) -> Result<(Program, StepReport), Error> {
    let mut program = Program::start_with(launch, options)?;
    program.set_wall_clock(start_date_us * 1_000);
    // Stay below every host's uptime, so that the monotonic clock later jumps forward. The JVM
    // derives the order of its immutable collections from that clock, so vary it between hosts.
    program.set_boot(Boot {
        uptime_ns: REBOOT_UPTIME_NS.0
            - 2 * RUN_WITHOUT_INPUT_NS_MAX
            - options.machine_id.0 % RUN_WITHOUT_INPUT_NS_MAX,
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

/// Whether the process has paused without changing a file, which an image would not repeat.
fn is_reusable(report: &StepReport) -> bool {
    use Event::{File, WroteOutside, WroteShared};
    let mut events = report.events.iter();
    is_paused(report)
        && !events
            .any(|(_, it)| matches!(it, File { .. } | WroteOutside { .. } | WroteShared { .. }))
}
