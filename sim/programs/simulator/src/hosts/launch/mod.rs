//! Builds hosts and the commands that they run. A *host* is the simulated machine of a program or
//! real server.

mod container;
pub(crate) mod environment;
pub(crate) mod files;
pub(crate) mod image;
pub(crate) mod image_cache;
mod placeholders;
pub(crate) mod pod;
mod resolve;

pub(crate) use placeholders::{escape_unknown, expand, relocate};
pub(crate) use resolve::resolve;

use super::host::{Host, SIGTERM};
use super::identity::Identity;
use super::name_server;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};
use zabsim_engine::spec::process::signal_number;
use zabsim_engine::spec::{
    Action, DEFAULT_NAMESPACE, FileSystem, IpVersions, Plan, Platform, ProcessSettings, Relocation,
};
use zabsim_machine::{Disk, Files, Stream};
use zabsim_programs::{DiskSetup, IpFamily, Launch, Options};
use zabsim_types::{Error, error};

/// The path at which every host sees its own directory.
pub(crate) const HOST_DIRECTORY: &str = "/host";

/// The only environment variable whose value depends on the seed.
pub(crate) const HASH_SEED: &str = "PYTHONHASHSEED";

/// Returns the shortest time from any sender to a host, in microseconds.
pub(crate) fn min_latency_us(plan: &Plan) -> u64 {
    plan.environment
        .link_us
        .0
        .min(plan.environment.client_link_us.0)
        .max(1)
}

/// Creates the host `name`, with an empty directory below `root` and no command yet. `crash_stream`
/// decides which unsynced changes survive a crash. `machine` is the host whose identity it shares.
/// It usually equals `name`.
pub(super) fn new_host(
    plan: &Plan,
    seed: u64,
    root: &Path,
    [name, machine]: [&str; 2],
    crash_stream: Stream,
    file_system: FileSystem,
) -> io::Result<Host> {
    // `kept` preserves removed and replaced files, so that a crash can restore them. `scratch`
    // holds the temporary files of the host, and `changes` its copies of the machine's files.
    let changes = root.join(super::directory::changes_name(name));
    let (directory, kept) = (root.join(name), root.join(format!("{name}.kept")));
    let scratch = root.join(super::directory::scratch_name(name));
    zabsim_machine::create_for_host(&directory)?;
    [&kept, &scratch].into_iter().try_for_each(fs::create_dir)?;
    let (min_us, max_us) = plan.environment.fsync_us;
    let launch = Launch {
        host: name.to_string(),
        answer_after_ns: min_latency_us(plan) * 1_000,
        disk: Some(DiskSetup {
            kept: kept.display().to_string(),
            sync: (min_us * 1_000, max_us * 1_000),
        }),
        ..Launch::new(Vec::<String>::new(), &directory)
    };
    let identity = Identity::new(seed, machine, plan.environment.clock_offset_us_max);
    let mut options = Options::default();
    options.instruments = plan.has_random_preemptions
        || (plan.faults.iter()).any(|fault| matches!(fault.action, Action::Preempt { .. }));
    options.hostname = (machine != name).then(|| machine.to_string());
    options.machine_id = identity.machine_id;
    options.name_server = (plan.deployment.has_dns()).then_some(*name_server::ADDRESS.ip());
    options.has_embedded_dns = plan.deployment.platform == Platform::Docker;
    options.namespace = (plan.deployment.has_pods()).then(|| DEFAULT_NAMESPACE.into());
    options.initial_time_s = plan.start_date.map(|date| date.0 / 1_000_000);
    options.ip_family = match plan.deployment.ip_family {
        IpVersions::V4 => IpFamily::Ipv4,
        IpVersions::V6 => IpFamily::Ipv6,
        IpVersions::Dual => IpFamily::Dual,
    };
    options.visible_directory = Some(HOST_DIRECTORY.into());
    options.scratch_directory = Some(scratch.clone());
    options.changes_directory = Some(changes.clone());
    options.protects_machine = true;
    options.project_directory = Some(plan.relocation.here()).filter(|here| here.is_absolute());
    (options.shared_directories).extend(plan.relocation.results.clone());
    options.relocation = shim_relocation(&plan.relocation);
    let files = Files {
        directory,
        changes,
        preserved: kept,
        scratch,
    };
    let mut host = Host::new(
        launch,
        options,
        Disk::new(files, file_system, crash_stream),
        identity,
        plan.start_date_us(),
    );
    host.disk_history = file_system as u64;
    Ok(host)
}

/// Selects the settings of the host's next start among its `versions`, and returns them. If they
/// differ from those of its previous start, replaces its files. `expand` replaces placeholders.
pub(crate) fn select_version<'a>(
    host: &mut Host,
    versions: &'a [ProcessSettings],
    expand: &dyn Fn(&str) -> String,
) -> io::Result<&'a ProcessSettings> {
    host.wants_upgrade &= versions.len() > 1;
    let [old, new] = [host.is_upgraded, host.wants_upgrade].map(|it| &versions[usize::from(it)]);
    if std::mem::replace(&mut host.is_upgraded, host.wants_upgrade) != host.wants_upgrade {
        host.options.preloaded_classes.clear();
        host.options.standbys.clear();
        if new.image.is_some() {
            host.flush_disk("upgrade");
            image::replace(&host.launch.folder, [old, new])?;
        } else if old.files != new.files {
            host.flush_disk("upgrade");
            files::replace(&host.launch.folder, [old, new], expand)?;
        }
    }
    let defaults = || {
        (
            host.launch.environment.clone(),
            host.options.hostname.clone(),
        )
    };
    let (environment, hostname) = host.defaults.get_or_insert_with(defaults).clone();
    host.launch.environment = environment;
    host.options.hostname = new.hostname.as_deref().map(expand).or(hostname);
    host.stop_signal = new
        .stop_signal
        .as_deref()
        .and_then(signal_number)
        .unwrap_or(SIGTERM);
    if new.image.is_some() {
        let current = pod::next_container(host, new)?;
        image::configure(host, current, expand)?;
        container::configure(host, current);
        pod::configure(host, new, expand);
    } else if let Some(user) = &new.user {
        host.options.user = user.parse().ok();
    }
    Ok(new)
}

/// Applies a scenario's `cpus` and `watchdog` keys, or their defaults.
pub(crate) fn set_cpu_limits(
    host: &mut Host,
    plan: &Plan,
    cpus: Option<u32>,
    watchdog_us: Option<u64>,
) {
    const WATCHDOG_US_MIN: u64 = 30_000_000;
    // A spinning thread uses about as much real CPU time as virtual time.
    const SPIN_US_MAX: u64 = 2_000_000;
    host.options.spin_limit_ns = Some(watchdog_us.unwrap_or(SPIN_US_MAX).saturating_mul(1_000));
    let launch = &mut host.launch;
    // Grow in large steps, because runs share a checkpoint only if their limits are equal.
    let default_us = WATCHDOG_US_MIN * plan.safety_us.div_ceil(WATCHDOG_US_MIN).next_power_of_two();
    let limit = Duration::from_micros(watchdog_us.unwrap_or(default_us));
    (launch.limits.silence, launch.limits.busy) = (limit, limit);
    launch.processors = cpus.unwrap_or(launch.processors);
}

/// Sets an environment variable, replacing any previous value.
pub(crate) fn set(launch: &mut Launch, name: String, value: String) {
    launch.environment.retain(|(known, _)| *known != name);
    launch.environment.push((name, value));
}

/// Sets the variables that the process inherits from the user's shell, and then the `explicit`
/// variables from the scenario, with their placeholders expanded.
pub(crate) fn set_environment(
    launch: &mut Launch,
    explicit: &[(String, String)],
    placeholders: &[(&str, String)],
) {
    for (name, value) in environment::inherited(explicit) {
        set(launch, name.clone(), value.clone());
    }
    for (name, value) in explicit {
        set(launch, name.clone(), expand(value, placeholders));
    }
}

/// Checks that `texts` use only these `placeholders`. `owner` names the process in the error.
pub(crate) fn check_placeholders(
    owner: &str,
    texts: &[String],
    placeholders: &[(&str, String)],
) -> Result<(), Error> {
    let Some(found) = texts
        .iter()
        .find_map(|text| placeholders::find_unknown(text, placeholders))
    else {
        return Ok(());
    };
    let known: Vec<&str> = placeholders
        .iter()
        .map(|(placeholder, _)| *placeholder)
        .collect();
    Err(
        error!("unknown placeholder {found} for {owner}").hint(format!(
            "use one of {}, or write {{lbrace}} for a literal {{",
            known.join(", ")
        )),
    )
}

/// Expands the placeholders in a command. A relative program path is resolved against `here`, where
/// zabsim was started, because the program's own working directory is empty.
pub(crate) fn command(
    argv: &[String],
    placeholders: &[(&str, String)],
    here: &Path,
) -> Vec<String> {
    let mut argv: Vec<String> = argv.iter().map(|word| expand(word, placeholders)).collect();
    if let Some(program) = argv.first_mut()
        && program.contains('/')
    {
        *program = here.join(&*program).display().to_string();
    }
    argv
}

/// Converts the relocation for the shim.
pub(crate) fn shim_relocation(relocation: &Relocation) -> zabsim_programs::Relocation {
    fn bytes(path: &Path) -> Vec<u8> {
        path.as_os_str().as_encoded_bytes().to_vec()
    }
    /// Sorts by bytes, because paths are ordered by their components.
    fn table<T: Copy>(map: &BTreeMap<PathBuf, T>) -> Vec<(Vec<u8>, T)> {
        let entries = map.iter().map(|(path, value)| (bytes(path), *value));
        Vec::from_iter(BTreeMap::from_iter(entries))
    }
    zabsim_programs::Relocation {
        moves: Vec::from_iter(
            relocation
                .moves
                .iter()
                .map(|(old, new)| (bytes(old), bytes(new))),
        ),
        owner: relocation.owner,
        modified_ns: table(&relocation.modified_ns),
        checkout: relocation.checkout.as_deref().map(bytes),
        bytecode: table(&relocation.bytecode),
        bytecode_file: bytes(&relocation.bytecode_file),
    }
}
