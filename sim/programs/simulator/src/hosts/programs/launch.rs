//! Builds the host for one copy of a program. A *host* is a simulated machine. Also builds the
//! command and environment each time that the program starts.

use super::placeholders::{HOST_ADDRESS, Placeholders};
use crate::hosts::Hosts;
use crate::hosts::host::Host;
use crate::hosts::launch::{
    HASH_SEED, HOST_DIRECTORY, command, files, new_host, set, set_cpu_limits, set_environment,
};
use crate::spec::{HostOptions, ProgramKind};
use std::path::{Path, PathBuf};
use std::{env, io};
use zabsim_engine::spec::{Action, Plan, ProcessSettings, streams};
use zabsim_machine::Stream;
use zabsim_programs::Launch;
use zabsim_types::seed_cycles;

/// The user ID under which a program runs by default. It is not root, because some programs refuse
/// to run as root.
const DEFAULT_USER: u32 = 1_000;

/// Creates a host below `root`, with `names` as for [`new_host`]. `number` is the zero-based index
/// of this copy among the copies of all programs.
pub(crate) fn program_host(
    plan: &Plan,
    seed: u64,
    root: &Path,
    (names, number): ([&str; 2], u64),
    options: &HostOptions,
) -> io::Result<Host> {
    let crash_stream = Stream::new(seed, streams::PROGRAM_DISK, number);
    let mut host = new_host(
        plan,
        seed,
        root,
        names,
        crash_stream,
        options.selected_file_system(),
    )?;
    let (launch, mut stream) = (
        &mut host.launch,
        Stream::new(seed, streams::PROGRAM, number),
    );
    launch.seed = stream.next_u64();
    // The host limits the rate of the output instead.
    launch.limits.output_bytes = u64::MAX;
    if let Some(mib) = options.memory_mib {
        launch.limits.memory_bytes = u64::from(mib) << 20;
        host.has_chosen_memory = true;
    }
    set_cpu_limits(&mut host, plan, options.cpus, options.watchdog_us);
    let launch = &mut host.launch;
    sample_hash_seed(launch, &mut stream);
    host.options.protects_machine = options.copy_on_write;
    host.options.user = Some(DEFAULT_USER);
    if options.protected || options.kind == Some(ProgramKind::Check) {
        host.exempt_from_preemptions();
    }
    host.options.unbuffered_text = true;
    // A crash rolls back what ran ahead, and a random fault may as well be late.
    host.has_disk_triggers = plan.faults.iter().any(|fault| {
        fault
            .trigger
            .waits_for_programs(plan.ensemble.servers() > 0)
            && !fault.generated
            && !matches!(fault.action, Action::Crash { .. })
    });
    Ok(host)
}

fn sample_hash_seed(launch: &mut Launch, stream: &mut Stream) {
    // Always use ten digits. The length of the environment affects memory addresses, and it should
    // not vary with the seed.
    let hash_seed = 1_000_000_000 + stream.below(3_000_000_000);
    set(launch, HASH_SEED.into(), hash_seed.to_string());
}

impl Hosts {
    /// Lets Python programs start from images. With the run's `seed`, also limits the number of
    /// hash seeds, because each needs its own image.
    pub(crate) fn use_python_images(&mut self, seed: Option<u64>) {
        for (number, host) in (0..).zip(self.program_hosts()) {
            let machine = self.machine(host);
            machine.options.pauses_python = true;
            if let Some(seed) = seed {
                let shared = seed_cycles::hash_seed(seed);
                let mut stream = Stream::new(shared, streams::PROGRAM, number);
                // The first number is the host's own seed.
                stream.next_u64();
                sample_hash_seed(&mut machine.launch, &mut stream);
            }
        }
    }
}

/// Fills the empty directory of a host without an image. Returns the paths of the files' sources.
pub(crate) fn provision(
    host: &mut Host,
    settings: &ProcessSettings,
    placeholders: &Placeholders<'_>,
) -> io::Result<Vec<PathBuf>> {
    let (root, volumes) = (&host.launch.folder, &settings.volumes);
    files::create_volumes(root, volumes)?;
    let paths = |it: &String| {
        (
            Path::new(HOST_DIRECTORY).join(it),
            files::volume_directory(root, it),
        )
    };
    host.options.volumes = volumes.iter().map(paths).collect();
    host.shares_files = !volumes.is_empty();
    let place = |file| files::place(root, file, &|it| placeholders.expand(it)).transpose();
    settings.files.iter().filter_map(place).collect()
}

/// Renders the files in `root` again whose templates contain the host's address, as an init
/// container would after a move. Skips a file that the program has put behind a link.
pub(crate) fn update_address(
    root: &Path,
    settings: &ProcessSettings,
    placeholders: &Placeholders<'_>,
) -> io::Result<()> {
    let expand = &|text: &str| placeholders.expand(text);
    for file @ (path, source) in &settings.files {
        let template = files::template(source, expand)?.unwrap_or_default();
        if template.contains(HOST_ADDRESS) && files::create_parents(root, path).is_ok() {
            files::place(root, file, expand)?;
        }
    }
    Ok(())
}

/// Expands a command that runs on a host, and makes the path of its executable absolute unless it
/// is in an image.
pub(super) fn host_command(
    settings: &ProcessSettings,
    argv: &[String],
    placeholders: &Placeholders<'_>,
) -> Vec<String> {
    if settings.image.is_some() {
        return argv.iter().map(|word| placeholders.expand(word)).collect();
    }
    let mut argv = Vec::from_iter(argv.iter().map(|word| placeholders.expand_lists(word)));
    if let Some(executable) = argv.first_mut()
        && let Some(placed) = files::placed_executable(executable, settings)
    {
        *executable = format!("{HOST_DIRECTORY}/{}", placed.display());
    }
    command(
        &argv,
        &placeholders.values,
        &env::current_dir().unwrap_or_default(),
    )
}

/// Sets the command and the environment for the next start. `setup` replaces the command.
pub(crate) fn configure(
    launch: &mut Launch,
    settings: &ProcessSettings,
    setup: Option<&[String]>,
    placeholders: &Placeholders<'_>,
) {
    let command = host_command(settings, setup.unwrap_or(settings.command()), placeholders);
    if settings.image.is_some() {
        if setup.is_some() {
            launch.command = command;
        }
        return;
    }
    launch.command = command;
    // zabsim opens the executable from outside the simulation, so translate the path inside the
    // simulated host to the real path.
    if let Some(executable) = launch.command.first_mut()
        && let Ok(own) = Path::new(executable).strip_prefix(HOST_DIRECTORY)
    {
        *executable = launch.folder.join(own).display().to_string();
    }
    let mut variables = settings.environment.clone();
    for (_, value) in &mut variables {
        *value = placeholders.expand_lists(value);
    }
    set_environment(launch, &variables, &placeholders.values);
}
