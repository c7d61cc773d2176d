//! Collects the file reads and actions of a host. They help to explain why a replay differs from
//! the saved run. A *host* is the simulated machine of a program or real server. An *action* is an
//! effect of the host's processes on the console, the network or the disk.
//!
//! The file reads come from the *shim*, the library that intercepts the program's system calls.
//! Collecting must not change the run, so the shim reports the reads whether or not they are
//! collected. These reports never become simulator events.

use super::loaded_classes::LoadedClasses;
use super::shared_files::SharedFiles;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;
use zabsim_engine::spec::limits::{Capture, HOST_ACTIONS_MAX, HostAction};
use zabsim_programs::{Action, Event};
use zabsim_types::Time;

/// The first new code site of a step becomes a landmark, and so does one in this many of the
/// others. A JVM reaches too many sites to report them all.
const SITES_PER_LANDMARK: u64 = 32;

/// Records the `events` and `actions` of a step in `capture`, and returns the events that the
/// simulator must act on, with their times. `time` converts the program's clock, in nanoseconds, to
/// virtual time. Also passes the events to `shared_files`, and updates the numbers of threads and
/// descriptors in `resources`, and the loaded `classes`.
pub(super) fn record_step(
    capture: &Capture,
    host: &str,
    (mut events, actions): (Vec<(u64, Event)>, Vec<Action>),
    (shared_files, resources, classes): (&mut SharedFiles, &mut (u32, u32), &mut LoadedClasses),
    time: impl Fn(u64) -> Time,
) -> Vec<(u64, Event)> {
    for (at_ns, event) in &events {
        shared_files.observe(event);
        match event {
            Event::Reached { sites } => capture.update(|it| {
                for (position, site) in sites.iter().enumerate() {
                    let is_sampled = position == 0 || site.is_multiple_of(SITES_PER_LANDMARK);
                    if it.code_coverage.insert(*site)
                        && is_sampled
                        && capture.landmarks_from_us.is_some()
                    {
                        it.reached_code.push((time(*at_ns), host.into(), *site));
                    }
                }
            }),
            Event::UnknownName { name } => {
                capture.update(|it| _ = it.unknown_names.insert(name.clone()))
            }
            Event::ClassLoaded { name, bytes } => classes.add(name, *bytes),
            Event::File { event } => classes.observe(event),
            Event::LoadsClasses { invocation } => classes.select(invocation),
            &Event::Resources {
                threads,
                descriptors,
            } => *resources = (threads, descriptors),
            _ => {}
        }
    }
    capture.update_activity(|activity| {
        for (_, event) in &events {
            match event {
                Event::Read { path } => {
                    activity
                        .files
                        .insert(PathBuf::from(OsStr::from_bytes(path)));
                }
                Event::WroteShared { path } | Event::WroteOutside { path } => {
                    activity.written.insert(OsStr::from_bytes(path).into());
                }
                Event::Listed { path, digest } => {
                    let path = String::from_utf8_lossy(path).into_owned();
                    activity.listings.entry(path).or_insert(*digest);
                }
                _ => {}
            }
        }
        let room = HOST_ACTIONS_MAX - activity.actions.len();
        let actions = actions.into_iter().take(room);
        activity.actions.extend(actions.map(|action| {
            HostAction::new(
                time(action.time).0,
                host.to_string(),
                action.call.map(String::from),
                action.description,
            )
        }));
    });
    events.retain(|(_, event)| {
        !matches!(
            event,
            Event::Read { .. }
                | Event::Listed { .. }
                | Event::WroteShared { .. }
                | Event::Reached { .. }
                | Event::UnknownName { .. }
                | Event::LoadsClasses { .. }
                | Event::ClassLoaded { .. }
                | Event::Resources { .. }
        )
    });
    events
}
