//! Saves the thread stacks of a failed run's hosts, as they were just before the violation.
//!
//! Most checks find a violation only after the run has ended, and dumping stacks disturbs a
//! process. The stacks therefore come from a second execution that stops just before the violation.
//! The saved run is not affected, and a passing run is not executed again.

use super::index::{Index, KeptFile};
use super::{DIRECTORY, create_private_directory};
use crate::internal::run::Finished;
use std::path::{Path, PathBuf};
use std::sync::mpsc;
use zabsim_simulator::internal::RunContext;
use zabsim_simulator::internal::debugging::{Debugger, HostState, StoppedRun};
use zabsim_support::atomic_file::replace;
use zabsim_types::Time;
use zabsim_types::internal::run::{LIMITATION, RunReport};
use zabsim_types::visible::{expand_tabs, shown};

/// The file name in [`DIRECTORY`]. No hostname contains an underscore, so this name cannot collide
/// with a host's directory.
const FILE: &str = "_stacks.txt";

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
        let stacks = host_stacks(run, &name).filter(|stacks| !stacks.is_empty());
        let remark = match (state, &stacks) {
            (HostState::Paused, Some(_)) => " (paused)",
            (_, Some(_)) => "",
            (HostState::Exiting, None) => ": no stacks, because its program is exiting",
            (_, None) => ": not running",
        };
        let (now, stacks) = (run.now(), stacks.unwrap_or_default());
        sections.push(format!("=== {name} at {now}{remark}\n{stacks}"));
    }
    // Java and Go indent their stacks with tabs, which zabsim would otherwise print as symbols.
    expand_tabs(&sections.join("\n"))
}

/// Returns the stacks of one host, or `None` if it has no processes.
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
fn host_stacks(run: &mut dyn StoppedRun, name: &str) -> Option<String> {
    zabsim_simulator::internal::debugging::programs::stacks(run.program(name)?).ok()
}

/// Returns `None`, because this platform cannot run hosts.
#[cfg(not(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu")))]
fn host_stacks(_: &mut dyn StoppedRun, _: &str) -> Option<String> {
    None
}

/// Adds the stacks to the run that is saved in `dir`, if it had a violation and real processes.
/// `run_again` must execute the same run as `finished`. Call [`save`](super::save) first.
///
/// Returns the file, or `None` if no process was running or the second execution ended early.
///
/// # Errors
/// Fails if the file cannot be written. The saved run stays valid.
pub fn save_stacks(
    dir: &Path,
    finished: &Finished,
    run_again: impl FnOnce(RunContext),
) -> Result<Option<PathBuf>, String> {
    let has_hosts = finished.generated.has_processes();
    let violation = finished.report.violation.as_ref();
    if !has_hosts || violation.is_none_or(|violation| violation.check == LIMITATION) {
        return Ok(None);
    }
    let (sender, receiver) = mpsc::channel();
    let on_stop = move |run: &mut dyn StoppedRun| {
        let is_up = |state| !matches!(state, HostState::Down | HostState::Exiting);
        if run.hosts().into_iter().any(|(_, state)| is_up(state)) {
            let _ = sender.send((run.inputs().to_vec(), dump_stacks(run, None)));
        }
        None
    };
    let debugger = Debugger::new(default_stop(&finished.report), Box::new(on_stop));
    run_again(RunContext::default().debugging(debugger));
    let Ok((inputs, stacks)) = receiver.try_recv() else {
        return Ok(None);
    };
    let mut text = shown(&stacks).to_string();
    if text.len() > BYTES_MAX {
        let end = (0..=BYTES_MAX).rfind(|end| text.is_char_boundary(*end));
        text.replace_range(end.unwrap_or(0).., "\n(truncated)\n");
    }
    if (finished.inputs.as_ref()).is_some_and(|saved| !saved.inputs.starts_with(&inputs)) {
        let warning = "warning: these stacks are from a second execution, which differed from the \
                       saved run\n\n";
        text.insert_str(0, warning);
    }
    add_file(&dir.join(DIRECTORY), &text).map(Some)
}

/// Writes [`FILE`] to the directory `target` and lists it in the index. Creates the directory if
/// the hosts had no files.
fn add_file(target: &Path, text: &str) -> Result<PathBuf, String> {
    let mut index = match Index::read(target) {
        Some(index) => index,
        None => {
            create_private_directory(target).map_err(|error| {
                let name = target.display();
                format!(
                    "cannot keep the stacks in {name}: {error}\n\
                     hint: save the run to another directory"
                )
            })?;
            Index::new(Vec::new(), Vec::new())
        }
    };
    index.files.push(KeptFile {
        path: FILE.to_string(),
        bytes: text.len() as u64,
        skipped_bytes: 0,
    });
    index.files.sort_by(|a, b| a.path.cmp(&b.path));
    index.write(target)?;
    let file = target.join(FILE);
    replace(&file, text).map(|()| file)
}
