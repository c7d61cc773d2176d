//! Finds the code of a failed run's bug, and saves it with the run.
//!
//! An exception or a blocked thread brings its own stack. For a request, a line or a holder, the run
//! is executed again up to that step, so that no other run pays for stacks.

mod faults;
mod lines;
mod requests;

use super::host_files::{self, dump_stacks};
use super::run::{Finished, RunSettings, run_as};
use super::sources::Sources;
use std::path::Path;
use std::sync::mpsc;
use zabsim_driver::outputs::{self, Kind};
use zabsim_format::format::Scenario;
use zabsim_simulator::debugger::{Debugger, HeldStep, Hold, StoppedRun};
use zabsim_simulator::recovery::Basis;
use zabsim_simulator::{
    CopyEvent, ExternalInput, HostEvent, HostView, Printed, ProgramEvent, ProgramSpec,
    RecordedInputs, RunContext, parse_seed, read_stacks,
};
use zabsim_store::read_bounded;
use zabsim_types::behavior::{Location, Site, Step};
use zabsim_types::stack::Stack;
use zabsim_types::visible::visible_json;
use zabsim_types::{Error, Time};

/// The maximum size of the file.
const BYTES_MAX: u64 = 4 << 20;

/// The state of an execution that was stopped at a site.
struct Dump {
    /// The threads of the site's host.
    threads: Vec<Printed>,
    /// The inputs with the site's time.
    inputs: Vec<(Time, ExternalInput)>,
}

/// Reads the location of the run that is saved in `dir`, if it has one.
pub fn read(dir: &Path) -> Option<Location> {
    let text = read_bounded(&dir.join(Location::FILE), BYTES_MAX, "location").ok()?;
    serde_json::from_str(&text).ok()
}

/// Writes the location of a run's bug to `dir`, or removes that of an earlier run. The run's hosts
/// must have been dropped, so that another execution gets the same directory.
pub(super) fn save(finished: &Finished, dir: &Path) -> Result<(), Error> {
    let file = dir.join(Location::FILE);
    let Some(location) = locate(finished, dir) else {
        outputs::remove(&file, Kind::Part);
        return Ok(());
    };
    let json = serde_json::to_string(&location).map_err(|error| error.to_string())?;
    outputs::write(&file, Kind::Part, visible_json(&json))
}

fn locate(finished: &Finished, dir: &Path) -> Option<Location> {
    let site = finished.report.behavior.as_ref()?.site.as_ref()?;
    let (resolved, _) = finished.generated.resolve().ok()?;
    let (step, mut stacks) = match stacks_at(finished, site) {
        Ok((site, stacks)) => (site.describe(), stacks),
        Err(reason) => (
            format!("{} (no stack, because {reason})", site.describe()),
            Vec::new(),
        ),
    };
    let scenario_file = finished.report.scenario_file.as_ref().map(Path::new);
    let sources = Sources {
        view: HostView::of(&resolved.programs, &site.host, is_upgraded(finished, site)),
        saved: Some(dir.join(host_files::DIRECTORY).join(&site.host)),
        scenario_dir: scenario_file.and_then(Path::parent),
    };
    sources.add_to(&mut stacks, &finished.redaction);
    let place = |stacks: &[Stack]| Some(stacks.first()?.location()?.name());
    let interrupted =
        faults::interrupted(finished, site).filter(|other| place(&other.stacks) != place(&stacks));
    let interrupted = interrupted.map(|mut other| {
        sources.add_to(&mut other.stacks, &finished.redaction);
        Box::new(other)
    });
    Some(Location {
        step,
        stacks,
        interrupted,
    })
}

/// Iterates over the events of the host of `site` up to its time, the latest first.
fn events_before<'a>(finished: &'a Finished, site: &Site) -> impl Iterator<Item = CopyEvent<'a>> {
    let programs = finished.generated.programs.iter();
    let copy = programs
        .flat_map(ProgramSpec::names)
        .position(|name| name == site.host);
    let (events, at) = (
        finished.inputs.iter().flat_map(RecordedInputs::events),
        site.at,
    );
    events
        .filter(move |recorded| Some(recorded.copy) == copy && recorded.at <= at)
        .rev()
}

/// Whether the host of `site` ran with its `upgrade` settings at that time.
fn is_upgraded(finished: &Finished, site: &Site) -> bool {
    let latest = events_before(finished, site)
        .find(|recorded| matches!(recorded.event, ProgramEvent::Host(HostEvent::Upgraded(_))));
    latest.is_some_and(|recorded| *recorded.event == HostEvent::Upgraded(true).into())
}

/// Returns the stacks of `site`, or of the site that stands in for it. Fails with the reason why there
/// are none.
fn stacks_at<'a>(
    finished: &Finished,
    site: &'a Site,
) -> Result<(&'a Site, Vec<Stack>), &'static str> {
    let dump = |held: Option<HeldStep>| {
        let dump = dump_at(finished, &site.host, site.at, held)
            .ok_or("the run differed when it was executed again")?;
        let has_code = (dump.threads.iter()).any(|thread| thread.stack.location().is_some());
        has_code
            .then_some(dump)
            .ok_or("no thread shows the program's code")
    };
    let stacks = match &site.step {
        Step::Line { text, earlier } => {
            lines::stacks(text, &dump(Some(HeldStep::Line(*earlier)))?.threads)
                .ok_or("no thread of the program was writing that line")?
        }
        Step::Request { operation, path } => {
            let request = requests::Request::find(finished, site.at, operation, path);
            let request = request.ok_or("the run has no recorded requests")?;
            let stack = request.stack(&dump(Some(HeldStep::Request(request.earlier())))?);
            vec![stack.ok_or("the request was asynchronous, or overlapped a similar one")?]
        }
        Step::Holding(claim) => {
            let at_claim = stacks_at(finished, claim);
            let claiming = at_claim.iter().find_map(|(_, stacks)| stacks.first());
            let holding = claiming.and_then(|stack| same_thread(stack, &dump(None).ok()?.threads));
            match holding {
                Some(stack) => vec![stack],
                None => return at_claim,
            }
        }
        Step::Exception(_) | Step::Blocked(_) | Step::Ended(_) => site.stacks().to_vec(),
    };
    Ok((site, stacks))
}

/// Returns the stack of the thread that had the `earlier` stack: the one that shares most of its
/// outermost calls. Returns `None` if that thread has left the program's code, as after a callback.
fn same_thread(earlier: &Stack, threads: &[Printed]) -> Option<Stack> {
    let shared = |stack: &&Stack| {
        let pairs = earlier.own_frames().rev().zip(stack.own_frames().rev());
        pairs
            .take_while(|(one, other)| one.function == other.function)
            .count()
    };
    let stacks = threads.iter().map(|thread| &thread.stack);
    let stacks = stacks.filter(|stack| stack.error.is_none() && shared(stack) > 0);
    stacks.max_by_key(shared).cloned()
}

/// Returns the times of the inputs between the start of a run and `until`. Unlike their contents,
/// masking does not change them.
fn outline(inputs: &[(Time, ExternalInput)], until: Time) -> Vec<Time> {
    let times = inputs
        .iter()
        .map(|(at, _)| *at)
        .skip_while(|at| *at == Time::ZERO);
    times.take_while(|at| *at < until).collect()
}

/// Executes a run again up to the time `at`, when `held` stops a thread of `host`. Returns `None`
/// if the execution differs from the run.
fn dump_at(finished: &Finished, host: &str, at: Time, held: Option<HeldStep>) -> Option<Dump> {
    let (report, inputs) = (&finished.report, finished.inputs.as_ref()?);
    let scenario = Scenario::parse_saved(&report.scenario, &report.scenario_toml).ok()?;
    // A held thread omits its later inputs.
    let expected = outline(&inputs.inputs, at);
    let hold = held.map(|step| Hold {
        host: host.into(),
        at,
        step,
    });
    let ((sender, receiver), host) = (mpsc::channel(), host.to_owned());
    let on_stop = move |run: &mut dyn StoppedRun| {
        if outline(run.inputs(), at) == expected {
            let earlier = run.inputs().partition_point(|(time, _)| *time < at);
            let inputs = run.inputs()[earlier..].to_vec();
            _ = sender.send((inputs, dump_stacks(run, Some(&host))));
        }
        None
    };
    let mut debugger = Debugger::new(at, Box::new(on_stop));
    debugger.hold = hold;
    let mut context = RunContext::default().debugging(debugger);
    context.extra_runs = finished.extra_runs.clone();
    let settings = RunSettings {
        context,
        basis: Basis::of_saved(inputs),
        ..RunSettings::default()
    };
    run_as(
        &scenario,
        &report.scenario,
        parse_seed(&report.seed).ok()?,
        settings,
    );
    let (inputs, text) = receiver.try_recv().ok()?;
    let text = finished.redaction.mask().apply(&text);
    Some(Dump {
        threads: read_stacks(finished.redaction.redactor.text(&text).lines()),
        inputs,
    })
}
