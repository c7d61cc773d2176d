//! Finds the code of a failed run's bug, and saves it with the run.
//!
//! An exception or a blocked thread brings its own stack. For a request or a line, the run is executed
//! again up to that step, so that no other run pays for stacks.

mod sources;

use super::host_files::dump_stacks;
use super::run::{Finished, RunSettings, run_as};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::sync::mpsc;
use zabsim_format::internal::format::Scenario;
use zabsim_format::internal::library::read_bounded;
use zabsim_simulator::internal::debugger::{Debugger, HeldLine, StoppedRun};
use zabsim_simulator::internal::recovery::Basis;
use zabsim_simulator::internal::{Printed, RunContext, parse_seed, read_stacks};
use zabsim_support::atomic_file::replace;
use zabsim_types::internal::behavior::{Location, Site, Step};
use zabsim_types::internal::stack::{Origin, Stack};
use zabsim_types::visible::visible_json;
use zabsim_types::{HistoryEvent, HistoryKind};

/// The maximum size of the file.
const BYTES_MAX: u64 = 4 << 20;

/// The maximum number of other threads that are shown with a line.
const WAITING_THREADS_MAX: usize = 2;

/// The parts of the names of the client libraries' functions for an operation, in lowercase. Other
/// operations appear under their own names.
const FUNCTIONS: [(&str, &[&str]); 4] = [
    ("getData", &["get"]),
    ("getChildren", &["children"]),
    ("setData", &["set"]),
    ("multi", &["multi", "commit", "transaction"]),
];

/// Reads the location of the run that is saved in `dir`, if it has one.
pub fn read(dir: &Path) -> Option<Location> {
    let text = read_bounded(&dir.join(Location::FILE), BYTES_MAX, "location").ok()?;
    serde_json::from_str(&text).ok()
}

/// Writes the location of a run's bug to `dir`, or removes that of an earlier run. The run's hosts
/// must have been dropped, so that another execution gets the same directory.
pub(super) fn save(finished: &Finished, dir: &Path) -> Result<(), String> {
    let file = dir.join(Location::FILE);
    let Some(location) = locate(finished) else {
        _ = fs::remove_file(file);
        return Ok(());
    };
    let json = serde_json::to_string(&location).map_err(|error| error.to_string())?;
    replace(&file, &visible_json(&json))
}

fn locate(finished: &Finished) -> Option<Location> {
    let site = finished.report.behavior.as_ref()?.site.as_ref()?;
    let (_, secrets) = finished.generated.resolve().ok()?;
    let mut stacks = site.stacks().to_vec();
    if stacks.is_empty() && !is_ambiguous(&finished.history, site) {
        let dump = dump_at(finished, site).unwrap_or_default();
        let threads = read_stacks(secrets.apply(&dump).lines());
        stacks.extend(thread_of(&site.step, &threads));
        if matches!(site.step, Step::Line { .. }) && !stacks.is_empty() {
            stacks.extend(waiting_in_libraries(&threads));
        }
    }
    let scenario_file = finished.report.scenario_file.as_ref().map(Path::new);
    sources::add(&mut stacks, scenario_file.and_then(Path::parent), &secrets);
    Some(Location {
        step: site.describe(),
        stacks,
    })
}

/// Whether the request at `site` overlaps one of the same kind for another path. A stack shows no
/// path, so it could be that of the other request.
fn is_ambiguous(history: &[HistoryEvent], site: &Site) -> bool {
    let Step::Request { operation, .. } = &site.step else {
        return false;
    };
    let mut pending = BTreeMap::new();
    for event in history.iter().take_while(|event| event.time <= site.at) {
        match &event.kind {
            HistoryKind::Invoke { id, request } if request.kind().name() == operation => {
                pending.insert(*id, (event, request.path()));
            }
            HistoryKind::Ok { id, .. }
            | HistoryKind::Fail { id, .. }
            | HistoryKind::Info { id, .. } => {
                pending.remove(id);
            }
            _ => {}
        }
    }
    let mut own = pending.values().filter(|(event, _)| event.time == site.at);
    own.any(|(event, path)| {
        let mut others = pending.values();
        others.any(|(other, other_path)| other.process == event.process && other_path != path)
    })
}

/// Executes a run again, and returns the stacks of the host at `site`. Returns `None` if the execution
/// differs from the run.
fn dump_at(finished: &Finished, site: &Site) -> Option<String> {
    let (report, inputs) = (&finished.report, finished.inputs.as_ref()?);
    let scenario = Scenario::parse_saved(&report.scenario, &report.scenario_toml).ok()?;
    // A held thread omits the inputs that follow its line.
    let earlier = inputs.inputs.partition_point(|(at, _)| *at < site.at);
    let last = inputs.inputs[..earlier].last().cloned();
    let ((sender, receiver), host) = (mpsc::channel(), site.host.clone());
    let on_stop = move |run: &mut dyn StoppedRun| {
        if run.inputs().get(earlier.wrapping_sub(1)) == last.as_ref() {
            _ = sender.send(dump_stacks(run, Some(&host)));
        }
        None
    };
    let mut debugger = Debugger::new(site.at, Box::new(on_stop));
    if let Step::Line { earlier, .. } = site.step {
        debugger.held_line = Some(HeldLine {
            host: site.host.clone(),
            at: site.at,
            earlier,
        });
    }
    let settings = RunSettings {
        context: RunContext::default().debugging(debugger),
        basis: Basis::of_saved(inputs),
        ..RunSettings::default()
    };
    run_as(
        &scenario,
        &report.scenario,
        parse_seed(&report.seed).ok()?,
        settings,
    );
    receiver.try_recv().ok()
}

/// Returns the stack of the thread that performs `step`. No thread waits for an asynchronous request.
fn thread_of(step: &Step, threads: &[Printed]) -> Option<Stack> {
    let rank = |thread: &Printed| {
        let location = thread.stack.location()?;
        let Step::Request { operation, .. } = step else {
            return thread.is_writing.then_some((location.origin, 0));
        };
        let own = operation.to_lowercase();
        let known = FUNCTIONS.iter().find(|(name, _)| name == operation);
        let parts = known.map_or(vec![&*own], |(_, parts)| parts.to_vec());
        let mut calls = thread
            .stack
            .frames
            .iter()
            .take_while(|frame| frame.origin != Origin::Application);
        let depth = calls.position(|frame| {
            let name = frame
                .function
                .rsplit(['.', ':'])
                .next()
                .unwrap_or_default()
                .to_lowercase();
            // kazoo waits for the result of any request in a function named `get`.
            let is_future = frame.file.ends_with("utils.py");
            // Curator's builders are named like operations, but only ZooKeeper's client sends one.
            let is_wrapper = frame.function.starts_with("org.apache.curator.");
            frame.origin == Origin::Library
                && !is_future
                && !is_wrapper
                && parts.iter().any(|part| name.contains(part))
        });
        Some((location.origin, depth?))
    };
    let ranked = threads
        .iter()
        .filter_map(|thread| Some((rank(thread)?, &thread.stack)));
    Some(ranked.min_by_key(|(rank, _)| *rank)?.1.clone())
}

/// Returns the stacks of the threads that wait without a timeout in a library that the application
/// has called. A line about a hanging call comes from another thread than that call.
fn waiting_in_libraries(threads: &[Printed]) -> Vec<Stack> {
    let is_in_library = |stack: &&Stack| {
        let origins = stack.frames.iter().map(|frame| frame.origin);
        let mut origins = origins.filter(|origin| *origin != Origin::Runtime);
        origins.next() == Some(Origin::Library)
            && origins.any(|origin| origin == Origin::Application)
    };
    let waiting = threads.iter().filter(|thread| thread.is_waiting);
    let stacks = BTreeSet::from_iter(waiting.map(|thread| &thread.stack).filter(is_in_library));
    stacks
        .into_iter()
        .take(WAITING_THREADS_MAX)
        .cloned()
        .collect()
}
