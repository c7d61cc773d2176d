//! Dumps the thread stacks of a run's hosts, and saves those of a failed run.

use super::index::{Index, KeptFile};
use super::{DIRECTORY, create_private_directory};
use std::path::{Path, PathBuf};
use zabsim_simulator::debugger::{HostState, StoppedRun};
use zabsim_simulator::spec::limits::HostDirectories;
use zabsim_support::atomic_file::replace;
use zabsim_types::run::{CheckKind, RunReport};
use zabsim_types::visible::{expand_tabs, shown};
use zabsim_types::{Error, Time, error};

/// The file name in [`DIRECTORY`]. No hostname contains an underscore, so this name cannot collide
/// with a host's directory.
pub const STACKS_FILE: &str = "_stacks.txt";

/// The size beyond which the file is truncated.
const BYTES_MAX: usize = 8 << 20;

/// Returns the default time at which to stop a run for inspection. It is one millisecond before the
/// violation, or before the end of the run if there is no violation.
pub fn default_stop(report: &RunReport) -> Time {
    let violation = report.violation.as_ref();
    let at_ms = violation.map_or(report.virtual_ms, |violation| violation.at_ms);
    Time::from_ms(at_ms.min(report.virtual_ms).saturating_sub(1))
}

/// Returns the stacks of the host named `only`, or of all hosts for `None`. This kills their
/// processes, so the caller must abandon the run.
pub fn dump_stacks(run: &mut dyn StoppedRun, only: Option<&str>) -> String {
    let mut sections = Vec::new();
    for (name, state) in run.hosts() {
        if only.is_some_and(|only| only != name) {
            continue;
        }
        sections.push(section(&name, run.now(), state, host_stacks(run, &name)));
    }
    sections.join("\n")
}

/// Renders the heading and the stacks of one host.
fn section(name: &str, at: Time, state: HostState, stacks: Option<String>) -> String {
    let stacks = stacks.unwrap_or_default();
    let remark = match (state, stacks.is_empty()) {
        (HostState::Paused, false) => " (paused)",
        (_, false) => "",
        (HostState::Exiting, true) => ": no stacks, because its program is exiting",
        (_, true) => ": not running",
    };
    // Java and Go indent their stacks with tabs, which zabsim would otherwise print as symbols.
    expand_tabs(&format!("=== {name} at {at}{remark}\n{stacks}"))
}

/// Returns the stacks of one host, or `None` if it has no processes.
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
fn host_stacks(run: &mut dyn StoppedRun, name: &str) -> Option<String> {
    zabsim_simulator::debugger::programs::stacks(run.program(name)?).ok()
}

/// Returns `None`, because this platform cannot run hosts.
#[cfg(not(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu")))]
fn host_stacks(_: &mut dyn StoppedRun, _: &str) -> Option<String> {
    None
}

/// Whether a run has a violation that its programs or servers may have caused.
pub(crate) fn needs_stacks(report: &RunReport) -> bool {
    report.violation.is_some() && !report.violates(CheckKind::Limitation)
}

/// Adds the stacks at the end of a failed run to its directory `dir`. Call [`save`](super::save)
/// first. Returns the file, or `None` if no process was running.
///
/// # Errors
/// Fails if the file cannot be written. The saved run stays valid.
pub fn save_stacks(
    dir: &Path,
    report: &RunReport,
    hosts: Option<HostDirectories>,
) -> Result<Option<PathBuf>, Error> {
    let hosts = hosts
        .filter(|_| needs_stacks(report))
        .map_or(Vec::new(), |it| it.take_stacks());
    if hosts.iter().all(|it| it.text.is_none()) {
        return Ok(None);
    }
    let sections = hosts.into_iter().map(|host| {
        let state = if host.is_paused {
            HostState::Paused
        } else {
            HostState::Running
        };
        section(&host.name, host.at, state, host.text)
    });
    let note = "These stacks are from the end of the run. `zabsim debug` shows those before the \
                violation.";
    add_file(
        dir,
        &format!("{note}\n\n{}", Vec::from_iter(sections).join("\n")),
    )
    .map(Some)
}

/// Writes [`STACKS_FILE`] to the run that is saved in `dir`, and lists it in the index. Creates the hosts'
/// directory if they had no files.
pub(crate) fn add_file(dir: &Path, stacks: &str) -> Result<PathBuf, Error> {
    let (target, mut text) = (&dir.join(DIRECTORY), shown(stacks).to_string());
    if text.len() > BYTES_MAX {
        let end = (0..=BYTES_MAX).rfind(|end| text.is_char_boundary(*end));
        text.replace_range(end.unwrap_or(0).., "\n(truncated)\n");
    }
    let mut index = match Index::read(target) {
        Some(index) => index,
        None => {
            create_private_directory(target).map_err(|error| {
                let name = target.display();
                error!("cannot keep the stacks in {name}: {error}")
                    .hint("save the run to another directory")
            })?;
            Index::new(Vec::new(), Vec::new())
        }
    };
    index.files.push(KeptFile {
        path: STACKS_FILE.to_string(),
        bytes: text.len() as u64,
        skipped_bytes: 0,
    });
    index.files.sort_by(|a, b| a.path.cmp(&b.path));
    index.write(target)?;
    let file = target.join(STACKS_FILE);
    replace(&file, &text).map(|()| file)
}
