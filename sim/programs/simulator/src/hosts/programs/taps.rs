//! *Taps*: files whose writes zabsim captures as output streams, like stdout. They carry a
//! program's assertion SDK output, its history of operations, the results of its polled claims, and
//! its logs. A *polled claim* runs a command periodically to find out whether the program holds a
//! resource, such as a lock. By default, all tapped files except the logs are in the host's
//! `/dev/shm`, where no disk fault affects them.

use super::launch::host_command;
use super::placeholders::Placeholders;
use crate::hosts::host::Host;
use crate::hosts::launch::{HOST_DIRECTORY, set};
use crate::spec::{HostOptions, Readiness};
use std::path::{Path, PathBuf};
use zabsim_engine::spec::ProcessSettings;
use zabsim_programs::{FIRST_TAPPED_STREAM, Probe};

/// The environment variable that names the file to which an Antithesis SDK writes.
const SDK_VARIABLE: &str = "ANTITHESIS_SDK_LOCAL_OUTPUT";
/// The environment variable that names the file to which a program writes its history.
const HISTORY_VARIABLE: &str = "ZABSIM_HISTORY";

/// The positions of the health check and of the first poll among the tapped streams.
const HEALTH: usize = 2;
const FIRST_POLL: usize = 3;

/// The contents of a tapped file other than a log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Tap {
    /// The output of an assertion SDK.
    Assertions,
    /// The program's history of operations.
    History,
    /// The results of the health check.
    Health,
    /// The poll results of the claim with this index.
    Poll(usize),
}

impl Tap {
    /// Returns the tap of an output stream. Tapped streams are numbered in the order of the files
    /// in [`tap_files`]. Returns `None` for stdout, stderr and logs.
    pub(crate) fn of(stream: u32, options: &HostOptions) -> Option<Tap> {
        match stream.checked_sub(FIRST_TAPPED_STREAM)? as usize {
            0 => Some(Tap::Assertions),
            1 => Some(Tap::History),
            HEALTH => Some(Tap::Health),
            index => {
                (index - FIRST_POLL < options.claims.len()).then_some(Tap::Poll(index - FIRST_POLL))
            }
        }
    }
}

/// Returns the stream number and the path of each log file.
pub(crate) fn log_streams(options: &HostOptions) -> impl Iterator<Item = (u32, &String)> {
    let streams = (FIRST_TAPPED_STREAM..).filter(|stream| Tap::of(*stream, options).is_none());
    streams.zip(&options.logs)
}

/// Selects the files to observe, and passes the paths of the SDK and history files in environment
/// variables. If the scenario sets one of those variables itself, zabsim observes that file
/// instead.
pub(crate) fn tap_files(host: &mut Host, options: &HostOptions, placeholders: &Placeholders<'_>) {
    let mut files = Vec::new();
    for (name, default, is_wanted) in [
        (SDK_VARIABLE, "/dev/shm/zabsim-assertions", true),
        (
            HISTORY_VARIABLE,
            "/dev/shm/zabsim-history",
            options.history.is_some(),
        ),
    ] {
        let known = host
            .launch
            .environment
            .iter()
            .find(|(known, _)| known == name);
        let file = known.map_or(default, |(_, file)| file).to_string();
        if is_wanted {
            set(&mut host.launch, name.to_string(), file.clone());
        }
        files.push(file);
    }
    // Probes report their results directly.
    files.resize(FIRST_POLL + options.claims.len(), "/dev/null".into());
    let first_log = FIRST_TAPPED_STREAM + files.len() as u32;
    host.options.first_log_stream = (!options.has_former_rules).then_some(first_log);
    host.options.yields_busy_waits = !options.has_former_rules;
    files.extend(options.logs.iter().map(|log| placeholders.expand(log)));
    let directory = host.options.image().map_or(HOST_DIRECTORY.into(), |it| {
        String::from_utf8_lossy(&it.directory)
    });
    let absolute = |file| PathBuf::from_iter(Path::new(&*directory).join(file).components());
    host.options.tapped_files = files.iter().map(absolute).collect();
}

/// Makes the host run its polls and its health check alongside the program.
pub(crate) fn add_probes(
    host: &mut Host,
    options: &HostOptions,
    settings: &ProcessSettings,
    placeholders: &Placeholders<'_>,
) {
    let polls = options
        .claims
        .iter()
        .enumerate()
        .filter_map(|(index, claim)| {
            let poll = claim.poll.as_ref()?;
            Some((FIRST_POLL + index, poll.command(), poll.every_us, None))
        });
    let health_check = match &options.ready {
        Some(Readiness::Command {
            run,
            every_us,
            timeout_us,
        }) => Some((HEALTH, run.clone(), *every_us, Some(timeout_us * 1_000))),
        _ => None,
    };
    host.options.health_interval_ns = options.health_interval_us().map(|us| us * 1_000);
    for (tap, argv, every_us, timeout_ns) in polls.chain(health_check) {
        let argv = host_command(settings, &argv, placeholders);
        let mut command = Vec::from_iter(argv.into_iter().map(String::into_bytes));
        // A replay must name the executable as the saved run did.
        if let Some(path) = command.first_mut() {
            *path = host.options.relocation.saved_path(path);
        }
        let (stream, every_ns) = (FIRST_TAPPED_STREAM + tap as u32, every_us * 1_000);
        host.options.probes.push(Probe {
            command,
            stream,
            every_ns,
            timeout_ns,
        });
    }
}
