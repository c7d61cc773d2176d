//! Skips the part of a start that is the same every time.
//!
//! Such a host first runs *alone*: outside the simulation, without input, from time 0 and with a
//! fixed seed. It pauses once its JVMs have loaded their classes, or before Python first depends on
//! its start (see the shim's `images` module). A ZooKeeper server pauses before it accesses its
//! data. The simulator treats all of that work as happening at the moment of the start.
//!
//! The paused host is a function of its settings and of the files that it can have read. A *start
//! image* is a checkpoint of it, which is valid while those stay the same. A run without a cache
//! also runs the host alone, so an image never changes a result.
//!
//! Programs get images instead of class archives. The JVM parses an archived class again if the
//! agent instruments it, and cannot archive a directory of classes. An entrypoint script must run
//! in every start, so its JVM starts first, as a hidden *standby* that takes over the matching
//! `execve`. Without a warm-up, a *rehearsal* supplies the classes (`run/preloading.rs`). A command
//! that can recur gets a fork of its standby. A health check starts its own standby, because its
//! host may never restart.

use super::identity::REBOOT_UPTIME_NS;
use super::step_report::{StepReport, changes_file};
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::File;
use std::io::Read;
use std::net::Ipv4Addr;
use std::os::unix::ffi::OsStringExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use xxhash_rust::xxh3::{xxh3_64, xxh3_128};
use zabsim_programs::{
    Boot, Checkpoint, End, Error, Event, Launch, Options, Program, Snapshot, Step, find_command,
};

/// The maximum time for which a process runs alone, in nanoseconds of virtual time.
const RUN_WITHOUT_INPUT_NS_MAX: u64 = 1_000_000_000;

/// A program's address until it continues, so that a new address needs no new image.
const PLACEHOLDER_ADDRESS: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 1);

/// The length up to which Linux reads a script's `#!` line.
const SHEBANG_BYTES: u64 = 256;

/// A paused host, and its activity before the pause.
pub(super) type Started = (Program, StepReport);

/// The inode number and the change time of a file, or `None` if it is missing.
type Stamp = Option<(u64, i64, i64)>;

/// The result of running a host alone.
pub(super) struct StartImage {
    /// The native paths that the host has looked up inside the run's directory.
    lookups: Vec<PathBuf>,
    /// The files there that it can have read.
    files: Snapshot,
    /// The paths that it has looked up elsewhere.
    stamps: Vec<(PathBuf, Stamp)>,
    /// `None` if the command must start normally.
    paused: Option<(Checkpoint, StepReport)>,
}

/// A command with the settings under which it runs alone.
pub(super) struct Start {
    pub(super) launch: Launch,
    options: Options,
    start_date_us: u64,
}

/// Whether the host starts only a Python interpreter, possibly through a script's `#!` line.
fn runs_only_python(launch: &Launch, options: &Options) -> bool {
    let name = launch.command.first().map_or("", String::as_str);
    let is_python = |it: &str| {
        it.rsplit('/')
            .next()
            .is_some_and(|it| it.starts_with("python"))
    };
    let first_line = || {
        let (_, path) = launch.environment.iter().rfind(|it| it.0 == "PATH")?;
        let file = File::open(find_command(name, path, &launch.folder).ok()?).ok()?;
        let mut head = Vec::new();
        file.take(SHEBANG_BYTES).read_to_end(&mut head).ok()?;
        let text = String::from_utf8_lossy(head.strip_prefix(b"#!")?);
        text.lines().next().map(String::from)
    };
    // An executable in the host's own directory can change without a reported lookup.
    options.probes.is_empty()
        && options.kubelet.is_none()
        && options.standbys.is_empty()
        && !Path::new(name).starts_with(&launch.folder)
        && match options.image().is_none().then(first_line).flatten() {
            Some(line) => line.split_whitespace().any(is_python),
            None => is_python(name),
        }
}

/// Returns `options` without those that make a host pause.
pub(super) fn without_pause(options: &Options) -> Options {
    let mut normal = options.clone();
    (normal.preloaded_classes, normal.standbys) = Default::default();
    normal.pauses_python = false;
    normal
}

/// Prepares a host for running alone. Returns `None` if it must start normally instead.
pub(super) fn prepare(
    launch: &Launch,
    options: &Options,
    start_date_us: u64,
) -> Result<Option<Start>, Error> {
    let is_server = options.pause_before.is_some();
    let pauses_python = options.pauses_python && runs_only_python(launch, options);
    if !is_server && !pauses_python && options.standbys.is_empty() {
        return Ok(None);
    }
    // A start creates the missing parts of a root, which an image would not repeat. It also reports
    // a missing executable. The program's code does not run before the first step.
    if options.root.is_some() || !options.standbys.is_empty() {
        Program::start_with(launch, &without_pause(options))?;
    }
    let mut start = Start {
        launch: launch.clone(),
        options: options.clone(),
        start_date_us,
    };
    (start.launch.seed, start.options.pauses_python) = (0, pauses_python);
    if !is_server {
        (start.launch.address, start.launch.names) = (PLACEHOLDER_ADDRESS, Vec::new());
        start.options.machine_id = (xxh3_64(launch.host.as_bytes()), 0);
    }
    Ok(Some(start))
}

impl StartImage {
    pub(super) fn memory_bytes(&self) -> u64 {
        self.paused.as_ref().map_or(0, |it| it.0.memory_bytes())
    }

    /// Repeats the result of [`Start::run_alone`]. Returns `None` if the files have changed, or if
    /// the fork fails.
    pub(super) fn repeat(&self, start: &Start) -> Option<Option<Started>> {
        let mut stamps = self.stamps.iter();
        stamps
            .all(|(path, old)| stamp(path) == *old)
            .then_some(())?;
        let mut copies = self
            .files
            .copies_in(&start.readable_files(&self.lookups)?)?;
        Some(match &self.paused {
            Some((host, report)) => Some((host.branch(&mut copies).ok()?, report.clone())),
            None => None,
        })
    }
}

fn stamp(path: &Path) -> Stamp {
    let found = path.metadata().ok()?;
    Some((found.ino(), found.ctime(), found.ctime_nsec()))
}

impl Start {
    /// Returns the hash of the command and its settings.
    pub(super) fn key(&self) -> u128 {
        let Start {
            launch, options, ..
        } = self;
        // A host without copies of the machine's files does not look for any.
        let has_copies = options
            .changes_directory
            .as_deref()
            .is_some_and(Path::exists);
        xxh3_128(format!("{:?}", (launch, options, self.start_date_us, has_copies)).as_bytes())
    }

    /// Turns the results of [`Self::run_alone`] into an image. Returns `None` if that fails.
    pub(super) fn freeze(
        &self,
        started: Option<Started>,
        lookups: Vec<PathBuf>,
    ) -> Option<StartImage> {
        let directory = self.launch.folder.parent()?;
        let (lookups, outside): (Vec<_>, _) = lookups
            .into_iter()
            .partition(|it| it.starts_with(directory));
        let files = self.readable_files(&lookups)?;
        let paused = match started {
            Some((host, report)) => Some((host.into_checkpoint(&files).ok()?, report)),
            None => None,
        };
        Some(StartImage {
            lookups,
            files,
            stamps: outside.iter().map(|it| (it.clone(), stamp(it))).collect(),
            paused,
        })
    }

    /// Takes a snapshot of the files that the host can read before it pauses. For a program, that
    /// is only its directory and its `lookups`. A server also has the files outside its data, and
    /// its temporary directories.
    fn readable_files(&self, lookups: &[PathBuf]) -> Option<Snapshot> {
        let Start {
            launch, options, ..
        } = self;
        let looked_up = BTreeSet::from_iter(lookups.iter().flat_map(|it| it.ancestors()));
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
        Snapshot::take_part(directory.parent().unwrap_or(directory), is_included).ok()
    }

    /// Runs the host without input until it pauses, ends or runs out of time. Returns it unless it
    /// must start normally, and the native paths that it has looked up.
    pub(super) fn run_alone(&self) -> Result<(Option<Started>, Vec<PathBuf>), Error> {
        let is_server = self.options.pause_before.is_some();
        let mut program = Program::start_with(&self.launch, &self.options)?;
        program.set_wall_clock(self.start_date_us * 1_000);
        // Stay below every host's uptime, so that the monotonic clock later jumps forward. The JVM
        // derives the order of its immutable collections from that clock, so vary it between hosts.
        program.set_boot(Boot {
            uptime_ns: REBOOT_UPTIME_NS.0
                - 2 * RUN_WITHOUT_INPUT_NS_MAX
                - self.options.machine_id.0 % RUN_WITHOUT_INPUT_NS_MAX,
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
        let mut lookups = Vec::new();
        while let Some(now) = (report.step.wake).filter(|now| *now < RUN_WITHOUT_INPUT_NS_MAX)
            && !is_paused(&report)
        {
            let mut step = program.step(now, RUN_WITHOUT_INPUT_NS_MAX, &[])?;
            step.outputs.splice(..0, report.step.outputs.drain(..));
            report.step = step;
            for event in program.take_events() {
                match event {
                    (_, Event::LookedUp { path }) => lookups.push(OsString::from_vec(path).into()),
                    event => report.events.push(event),
                }
            }
            report.actions.extend(program.take_actions());
        }
        // A server may have changed its files, so it continues even if it has not paused. Python
        // would only hang again.
        let hangs = self.options.pauses_python && matches!(report.step.end, Some(End::Hung { .. }));
        let is_usable = is_server || hangs || is_reusable(&report);
        Ok((is_usable.then_some((program, report)), lookups))
    }
}

fn is_paused(report: &StepReport) -> bool {
    let mut events = report.events.iter();
    events.any(|(_, event)| matches!(event, Event::Paused {}))
}

/// Whether the process has paused without changing a file, which an image would not repeat.
pub(super) fn is_reusable(report: &StepReport) -> bool {
    is_paused(report) && !report.events.iter().any(|(_, event)| changes_file(event))
}
