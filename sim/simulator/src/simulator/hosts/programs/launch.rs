//! Builds the host for one copy of a program. A *host* is a simulated machine. Also builds the
//! command and environment each time that the program starts.

use super::files::{placed_executable, volume_directory};
use super::placeholders::Placeholders;
use crate::simulator::hosts::host::Host;
use crate::simulator::hosts::launch::{
    HOST_DIRECTORY, command, new_host, set, set_cpu_limits, set_environment,
};
use crate::spec::programs::ProgramSpec;
use crate::spec::random::Stream;
use crate::spec::{Action, HostOptions, Plan, ProgramKind, streams};
use std::path::Path;
use std::{env, io};
use zabsim_programs::Launch;

/// The user ID under which a program runs by default. It is not root, because some programs refuse
/// to run as root.
const DEFAULT_USER: u32 = 1_000;

/// Creates the host `name`, with its directory below `root`. `number` is the zero-based index of
/// this copy among the copies of all programs.
pub(crate) fn program_host(
    plan: &Plan,
    seed: u64,
    root: &Path,
    (name, number): (&str, u64),
    options: &HostOptions,
) -> io::Result<Host> {
    let crash_stream = Stream::new(seed, streams::PROGRAM_DISK, number);
    let mut host = new_host(
        plan,
        seed,
        root,
        name,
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
    set_cpu_limits(launch, plan, options.cpus, options.watchdog_us);
    // Always use ten digits. The length of the environment affects memory addresses, and it should
    // not vary with the seed.
    let hash_seed = 1_000_000_000 + stream.below(3_000_000_000);
    set(launch, "PYTHONHASHSEED".to_string(), hash_seed.to_string());
    for volume in &options.volumes {
        let real = volume_directory(&launch.folder, volume);
        host.options
            .volumes
            .push((Path::new(HOST_DIRECTORY).join(volume), real));
    }
    host.options.user = Some(options.user.unwrap_or(DEFAULT_USER));
    if options.protected || options.kind == Some(ProgramKind::Check) {
        host.exempt_from_preemptions();
    }
    host.options.unbuffered_text = true;
    host.shares_files = !options.volumes.is_empty();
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

/// Sets the command and the environment for the next start.
pub(crate) fn configure(
    launch: &mut Launch,
    spec: &ProgramSpec,
    argv: &[String],
    placeholders: &Placeholders<'_>,
) {
    let here = env::current_dir().unwrap_or_default();
    let mut argv: Vec<String> = argv
        .iter()
        .map(|word| placeholders.expand_lists(word))
        .collect();
    if let Some(executable) = argv.first_mut()
        && let Some(placed) = placed_executable(executable, &spec.host)
    {
        *executable = format!("{HOST_DIRECTORY}/{}", placed.display());
    }
    launch.command = command(&argv, &placeholders.values, &here);
    // zabsim opens the executable from outside the simulation, so translate the path inside the
    // simulated host to the real path.
    if let Some(executable) = launch.command.first_mut()
        && let Ok(own) = Path::new(executable).strip_prefix(HOST_DIRECTORY)
    {
        *executable = launch.folder.join(own).display().to_string();
    }
    let mut variables = spec.environment.clone();
    for (_, value) in &mut variables {
        *value = placeholders.expand_lists(value);
    }
    set_environment(launch, &variables, &placeholders.values);
}
