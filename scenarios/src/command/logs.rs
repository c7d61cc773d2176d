//! `zabsim logs`: prints what the programs and real servers of a saved run wrote, in virtual time.

use super::Output;
use super::saved_run::{Execution, SavedRun};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use zabsim_simulator::spec::{HostTarget, Target};
use zabsim_simulator::{ExternalInput, HostEvent, ProgramEvent, ProgramSpec, readable_line};
use zabsim_store::read_bounded;
use zabsim_support::require_contained;
use zabsim_types::run::Topic;
use zabsim_types::text::quoted;
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{Error, ProgramId, Time, error};

/// The maximum size of a real server's log, in bytes.
const LOG_BYTES_MAX: u64 = 64 << 20;

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Read this saved run (run.json or its directory)
    run: PathBuf,
    /// Print only the lines of these programs, copies or real servers [default: all]
    #[arg(value_name = "HOST")]
    hosts: Vec<String>,
}

/// A line that a host printed, or an event of the run.
struct Line<'a> {
    at: Time,
    /// The index of its recorded input, which orders the lines with the same time.
    position: usize,
    /// Empty for an event that does not belong to one host.
    host: &'a str,
    /// `|` for stdout and log files, `!` for stderr, and `*` for an event.
    mark: char,
    text: String,
}

pub(super) fn logs(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    let saved = SavedRun::read(&arguments.run, Execution::FORBIDDEN)?;
    let ensemble = &saved.scenario.plan.ensemble;
    let real_count = ensemble
        .real_servers
        .as_ref()
        .map_or(0, |_| saved.report.servers);
    let servers = Vec::from_iter((1..=real_count).map(|id| format!("s{id}")));
    let copies = copy_names(&saved);
    let wanted = arguments.hosts.iter().flat_map(|it| own_names(&saved, it));
    let hosts = select_hosts(
        &Vec::from_iter(wanted),
        &saved.scenario.programs,
        [&copies[..], &servers].concat(),
    )?;
    let mut lines = events(&saved, &copies);
    lines.extend(program_lines(&saved, &copies));
    for server in servers.iter().filter(|it| hosts.contains(it)) {
        match server_lines(saved.file.parent().unwrap_or(Path::new("")), server) {
            Ok(more) => lines.extend(more),
            Err(reason) => output.warning(&reason.to_string()),
        }
    }
    lines.retain(|line| line.host.is_empty() || hosts.iter().any(|it| it == line.host));
    lines.sort_by_key(|line| (line.at, line.position));
    let width = hosts
        .iter()
        .map(|it| it.chars().count())
        .max()
        .unwrap_or(0)
        .min(40);
    for chunk in lines.chunks(1_000) {
        let text = chunk.iter().map(|line| {
            let (at, host, mark) = (line.at.to_string(), line.host, line.mark);
            let text = readable_line(&line.text).replace('\n', " ");
            format!("{at:>9}  {host:<width$} {mark} {text}\n")
        });
        output.print(&text.collect::<String>());
    }
    Ok(0)
}

/// Returns the names of the copies of all programs, in the order of their IDs. A run that a test
/// saved has them only in its inputs.
fn copy_names(saved: &SavedRun) -> Vec<String> {
    let mut names = Vec::new();
    for (_, (_, input)) in inputs(saved) {
        if let ExternalInput::Program(
            id,
            ProgramEvent::Starts(name) | ProgramEvent::Host(HostEvent::Declared { name, .. }),
        ) = input
            && id.0 as usize > names.len()
        {
            names.push(name.clone());
        }
    }
    names
}

/// Returns the programs and servers that the additional name `name` stands for, such as that of a
/// Compose service. Returns any other name unchanged.
fn own_names(saved: &SavedRun, name: &str) -> Vec<String> {
    let is_program = saved.scenario.programs.iter().any(|it| it.name == name);
    let named = saved.scenario.plan.deployment.names.get(name);
    let members = named
        .filter(|_| !is_program)
        .into_iter()
        .flat_map(Target::members);
    let names = Vec::from_iter(members.filter_map(|member| match member {
        Target::Server(id) => Some(id.to_string()),
        Target::Hosts(HostTarget::Program(name)) => Some(name.clone()),
        _ => None,
    }));
    if names.is_empty() {
        vec![name.into()]
    } else {
        names
    }
}

/// Returns those of `all` hosts that the `wanted` names select.
fn select_hosts(
    wanted: &[String],
    programs: &[ProgramSpec],
    all: Vec<String>,
) -> Result<Vec<String>, Error> {
    if all.is_empty() {
        return Err(
            error!("this run has no programs or real servers, so it has no logs")
                .hint("see its events with `zabsim report`"),
        );
    }
    let mut hosts = Vec::new();
    for name in wanted {
        match programs.iter().find(|program| program.name == *name) {
            Some(program) => hosts.extend(program.names()),
            None if all.contains(name) => hosts.push(name.clone()),
            None => {
                return Err(error!("this run has no logs of {}", quoted(name))
                    .hint(format!("use {}", all.join(", "))));
            }
        }
    }
    Ok(if wanted.is_empty() { all } else { hosts })
}

/// Returns the faults, starts, failures and violation.
fn events<'a>(saved: &'a SavedRun, copies: &[String]) -> Vec<Line<'a>> {
    let (mut starts, mut ends) = (BTreeMap::new(), BTreeMap::new());
    for (position, (at, input)) in inputs(saved) {
        if let ExternalInput::Program(id, event) = input {
            let key = (*at, copy_name(copies, *id));
            match event {
                ProgramEvent::Starts(_) => starts.insert(key, position),
                ProgramEvent::Stops(_) | ProgramEvent::Ends(_) => ends.insert(key, position),
                _ => None,
            };
        }
    }
    let lines = saved.report.timeline.iter().filter_map(|entry| {
        let (host, key) = (&*entry.who, (entry.at, Some(&*entry.who)));
        let (host, position) = match entry.event() {
            TimelineEvent::ProgramStarted => (host, *starts.get(&key).unwrap_or(&0)),
            TimelineEvent::ProgramFailed { .. } => (host, *ends.get(&key).unwrap_or(&usize::MAX)),
            TimelineEvent::FaultInjected { .. } | TimelineEvent::FaultEnded { .. } => ("", 0),
            _ if entry.topic == Topic::Violation => ("", usize::MAX),
            _ => return None,
        };
        Some(Line {
            at: entry.at,
            position,
            host,
            mark: '*',
            text: entry.text(),
        })
    });
    lines.collect()
}

/// Returns the recorded inputs with their indexes.
fn inputs(saved: &SavedRun) -> impl Iterator<Item = (usize, &(Time, ExternalInput))> {
    saved.inputs.iter().flat_map(|it| &it.inputs).enumerate()
}

fn copy_name(copies: &[String], id: ProgramId) -> Option<&str> {
    Some(copies.get((id.0 as usize).checked_sub(1)?)?)
}

/// Returns the programs' whole lines, which the timeline shortens.
fn program_lines<'a>(saved: &'a SavedRun, copies: &'a [String]) -> impl Iterator<Item = Line<'a>> {
    inputs(saved).filter_map(|(position, (at, input))| {
        let (host, mark, text) = match input {
            ExternalInput::Note(text) => ("", '*', text),
            ExternalInput::Program(id, event) => {
                let host = copy_name(copies, *id)?;
                match event {
                    ProgramEvent::Prints(text)
                    | ProgramEvent::Host(HostEvent::UnfinishedLine { text, .. }) => {
                        (host, '|', text)
                    }
                    ProgramEvent::PrintsError(text) => (host, '!', text),
                    _ => return None,
                }
            }
            _ => return None,
        };
        Some(Line {
            at: *at,
            position,
            host,
            mark,
            text: text.clone(),
        })
    })
}

/// Reads the log of a real server, whose lines start with a time such as `1.250s`.
fn server_lines<'a>(dir: &Path, host: &'a str) -> Result<Vec<Line<'a>>, Error> {
    let name = format!("{host}.log");
    require_contained(dir, &[&name])?;
    let log = read_bounded(&dir.join(&name), LOG_BYTES_MAX, "log")
        .map_err(|reason| reason.within(&name))?;
    let mut at = Time::ZERO;
    let lines = log.lines().map(|mut text| {
        if let Some((time, rest)) = text.split_once("s ")
            && let Ok(ms) = time.replacen('.', "", 1).parse::<u32>()
        {
            (at, text) = (Time::from_ms(ms.into()), rest);
        }
        Line {
            at,
            position: usize::MAX,
            host,
            mark: '|',
            text: text.into(),
        }
    });
    Ok(lines.collect())
}
