//! *Taps*: files whose writes zabsim captures as output streams, like stdout. They carry a
//! program's assertion SDK output, its history of operations, the results of its polled claims, and
//! its logs. A *polled claim* runs a command periodically to find out whether the program holds a
//! resource, such as a lock. By default, all tapped files except the logs are in the host's
//! `/dev/shm`, where no disk fault affects them.

use super::placeholders::Placeholders;
use crate::simulator::hosts::host::Host;
use crate::simulator::hosts::launch::{HOST_DIRECTORY, command, set};
use crate::spec::HostOptions;
use std::env;
use std::path::{Path, PathBuf};
use zabsim_programs::FIRST_TAPPED_STREAM;

/// The environment variable that names the file to which an Antithesis SDK writes.
const SDK_VARIABLE: &str = "ANTITHESIS_SDK_LOCAL_OUTPUT";
/// The environment variable that names the file to which a program writes its history.
const HISTORY_VARIABLE: &str = "ZABSIM_HISTORY";

/// The line that follows the result of each poll: an ASCII record separator.
pub(super) const END_OF_POLL: &str = "\x1e";

/// The contents of a tapped file other than a log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Tap {
    /// The output of an assertion SDK.
    Assertions,
    /// The program's history of operations.
    History,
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
            index => (index - 2 < options.claims.len()).then_some(Tap::Poll(index - 2)),
        }
    }
}

/// Returns the stream number and the path of each log file.
pub(crate) fn log_streams(options: &HostOptions) -> impl Iterator<Item = (u32, &String)> {
    let streams = (FIRST_TAPPED_STREAM..).filter(|stream| Tap::of(*stream, options).is_none());
    streams.zip(&options.logs)
}

/// Returns the path that receives the poll results of the claim with this index.
fn poll_file(claim: usize) -> String {
    format!("/dev/shm/zabsim-poll-{claim}")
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
    files.extend((0..options.claims.len()).map(poll_file));
    files.extend(options.logs.iter().map(|log| placeholders.expand(log)));
    let absolute = |file| PathBuf::from_iter(Path::new(HOST_DIRECTORY).join(file).components());
    host.options.tapped_files = files.iter().map(absolute).collect();
}

/// Wraps the host's command in a shell script that first starts a background polling loop for each
/// polled claim. The loops are not children of the program, and they pause and end with the host.
pub(crate) fn add_pollers(host: &mut Host, options: &HostOptions, placeholders: &Placeholders<'_>) {
    // The shell starts the executables, so a replay must name them as the saved run did.
    let relocate = |argv: &mut [String]| {
        if let Some(path) = argv.first_mut() {
            let saved = host.options.relocation.saved_path(path.as_bytes());
            *path = String::from_utf8_lossy(&saved).into_owned();
        }
    };
    let mut script = String::new();
    for (index, claim) in options.claims.iter().enumerate() {
        let Some(poll) = &claim.poll else { continue };
        let argv: Vec<_> = poll
            .command()
            .iter()
            .map(|word| placeholders.expand_lists(word))
            .collect();
        let mut argv = command(
            &argv,
            &placeholders.values,
            &env::current_dir().unwrap_or_default(),
        );
        relocate(&mut argv);
        let argv: Vec<_> = argv
            .iter()
            .map(|word| format!("'{}'", word.replace('\'', r"'\''")))
            .collect();
        script += &format!(
            "(while :; do result=$({} 2>/dev/null) || result=; \
             printf '%s\\n{END_OF_POLL}\\n' \"$result\" >{}; command -p sleep {}; done &)\n",
            argv.join(" "),
            poll_file(index),
            poll.every_us as f64 / 1e6
        );
    }
    if script.is_empty() {
        return;
    }
    relocate(&mut host.launch.command);
    script += "exec \"$0\" \"$@\"";
    let mut wrapper = vec!["/bin/sh".to_string(), "-c".into(), script];
    // dash drops variables with names such as `node.name`, so `env` sets them again.
    let is_dropped = |name: &str| name.contains(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    let dropped = host
        .launch
        .environment
        .iter()
        .filter(|(name, _)| is_dropped(name));
    let assignments: Vec<_> = dropped
        .map(|(name, value)| format!("{name}={value}"))
        .collect();
    if !assignments.is_empty() {
        wrapper.push("/usr/bin/env".into());
        wrapper.extend(assignments);
    }
    host.launch.command.splice(..0, wrapper);
}
