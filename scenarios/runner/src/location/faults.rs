//! Finds the code that a fault has interrupted. An exception often shows only the code that has
//! noticed the damage, such as the reader of a torn file.

use super::requests::requests;
use super::{dump_at, events_before, lines, stacks_at};
use crate::run::Finished;
use zabsim_simulator::debugger::HeldStep;
use zabsim_simulator::spec::{EventPattern, Trigger};
use zabsim_simulator::{HostEvent, Printed, ProgramEnd, ProgramEvent, file_of_site};
use zabsim_types::behavior::{Location, Site, Step};
use zabsim_types::stack::{Origin, Stack};

/// The signal with which a fault ends a program.
const SIGKILL: i32 = 9;

/// The starts of the functions in which Go and the JVM change files. They mark no held thread.
const FILE_FUNCTIONS: [&str; 8] = [
    "os.(*File).",
    "os.OpenFile",
    "os.Re",
    "java.io.FileOutputStream.",
    "java.io.RandomAccessFile.",
    "java.io.FileDescriptor.sync",
    "sun.nio.ch.FileChannelImpl.",
    "sun.nio.fs.",
];

/// Returns the request or the file operation at which a fault of the host of `site` last fired.
/// Returns `None` if another fault has killed the host since, or if `site` already shows what the
/// host did wrong.
pub(super) fn interrupted(finished: &Finished, site: &Site) -> Option<Location> {
    if !matches!(site.step, Step::Exception(_) | Step::Line { .. }) {
        return None;
    }
    let (at, name) = events_before(finished, site).find_map(|recorded| match recorded.event {
        ProgramEvent::Host(HostEvent::Aimed(aim)) => Some((recorded.at, aim.site_name()?)),
        ProgramEvent::Host(HostEvent::Triggered(label)) => {
            Some((recorded.at, scripted_site(finished, label)?))
        }
        _ => None,
    })?;
    let mut later = events_before(finished, site).take_while(|recorded| recorded.at > at);
    if later.any(|recorded| {
        matches!(
            recorded.event,
            ProgramEvent::Stops(ProgramEnd::Killed(SIGKILL))
        )
    }) {
        return None;
    }
    let stacks = match file_of_site(name) {
        Some(file) => {
            let dump = dump_at(finished, &site.host, at, Some(HeldStep::File(file.into())))?;
            vec![changing_thread(&dump.threads)?]
        }
        None => {
            let mut sent = requests(&finished.inputs.as_ref()?.inputs, at);
            let op = sent.find(|op| name.split(' ').next() == Some(op.kind().name()))?;
            let step = Step::Request {
                operation: op.kind().name().into(),
                path: op.path().map_or_else(String::new, ToString::to_string),
            };
            let host = site.host.clone();
            stacks_at(finished, &Site { host, at, step }).ok()?.1
        }
    };
    Some(Location {
        step: format!(
            "a fault interrupted {} at {at}, at {}",
            site.host,
            finished.redaction.redactor.text(name)
        ),
        stacks,
        interrupted: None,
    })
}

/// Returns the name of the site at which the scripted fault `label` fires, if it has one.
fn scripted_site<'a>(finished: &'a Finished, label: &str) -> Option<&'a str> {
    let mut faults = finished.generated.plan.faults.iter();
    match &faults.find(|fault| fault.label == label)?.trigger {
        Trigger::On {
            event: EventPattern::Site { site, .. },
            ..
        } => Some(site),
        _ => None,
    }
}

/// Returns the stack of the held thread, or else of the only one that is changing a file.
fn changing_thread(threads: &[Printed]) -> Option<Stack> {
    let is_changing = |thread: &&Printed| {
        let frames = thread.stack.frames.iter();
        let mut calls = frames.take_while(|frame| frame.origin == Origin::Runtime);
        calls.any(|frame| {
            FILE_FUNCTIONS
                .iter()
                .any(|start| frame.function.starts_with(start))
        })
    };
    let mut changing = threads.iter().filter(is_changing);
    let only = || changing.next().filter(|_| changing.next().is_none());
    Some(lines::writer(threads).or_else(only)?.stack.clone())
}
