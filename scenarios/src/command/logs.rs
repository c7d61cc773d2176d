//! `zabsim logs`: prints what the programs and real servers of a saved run wrote, in virtual time.

use super::Output;
use super::saved_run::{Execution, SavedRun};
use std::path::{Path, PathBuf};
use zabsim_format::internal::library::read_bounded;
use zabsim_simulator::internal::{
    ExternalInput, HostEvent, ProgramEvent, ProgramSpec, readable_line,
};
use zabsim_support::internal::require_contained;
use zabsim_types::Time;
use zabsim_types::internal::run::Topic;
use zabsim_types::text::quoted;
use zabsim_types::timeline::TimelineEvent;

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
    /// Empty for an event that does not belong to one host.
    host: &'a str,
    /// `|` for stdout and log files, `!` for stderr, and `*` for an event.
    mark: char,
    text: String,
}

pub(super) fn logs(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, String> {
    let saved = SavedRun::read(&arguments.run, Execution::FORBIDDEN)?;
    let ensemble = &saved.scenario.plan.ensemble;
    let real_count = ensemble
        .real_servers
        .as_ref()
        .map_or(0, |_| saved.report.servers);
    let servers = Vec::from_iter((1..=real_count).map(|id| format!("s{id}")));
    let copies = copy_names(&saved);
    let hosts = select_hosts(
        &arguments.hosts,
        &saved.scenario.programs,
        [&copies[..], &servers].concat(),
    )?;
    let mut lines = events(&saved, |event| {
        !matches!(event, TimelineEvent::ProgramFailed { .. })
    });
    lines.extend(program_lines(&saved, &copies));
    for server in servers.iter().filter(|it| hosts.contains(it)) {
        match server_lines(saved.file.parent().unwrap_or(Path::new("")), server) {
            Ok(more) => lines.extend(more),
            Err(reason) => output.warning(&reason),
        }
    }
    // An exit follows the lines with the same time, and a start precedes them.
    lines.extend(events(&saved, |event| {
        matches!(event, TimelineEvent::ProgramFailed { .. })
    }));
    lines.retain(|line| line.host.is_empty() || hosts.iter().any(|it| it == line.host));
    lines.sort_by_key(|line| line.at);
    let width = hosts
        .iter()
        .map(|it| it.chars().count())
        .max()
        .unwrap_or(0)
        .min(40);
    for chunk in lines.chunks(1_000) {
        let text = chunk.iter().map(
            |Line {
                 at,
                 host,
                 mark,
                 text,
             }| {
                let text = readable_line(text).replace('\n', " ");
                format!("{:>9}  {host:<width$} {mark} {text}\n", at.to_string())
            },
        );
        if !output.print(&text.collect::<String>()) {
            break;
        }
    }
    Ok(0)
}

/// Returns the names of the copies of all programs, in the order of their IDs. A run that a test
/// saved has them only in its inputs.
fn copy_names(saved: &SavedRun) -> Vec<String> {
    let mut names = Vec::new();
    for (_, input) in saved.inputs.iter().flat_map(|it| &it.inputs) {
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

/// Returns those of `all` hosts that the `wanted` names select.
fn select_hosts(
    wanted: &[String],
    programs: &[ProgramSpec],
    all: Vec<String>,
) -> Result<Vec<String>, String> {
    if all.is_empty() {
        return Err(
            "this run has no programs or real servers, so it has no logs\n\
                    hint: see its events with `zabsim report`"
                .into(),
        );
    }
    let mut hosts = Vec::new();
    for name in wanted {
        match programs.iter().find(|program| program.name == *name) {
            Some(program) => hosts.extend(program.names()),
            None if all.contains(name) => hosts.push(name.clone()),
            None => {
                return Err(format!(
                    "this run has no logs of {}\nhint: use {}",
                    quoted(name),
                    all.join(", ")
                ));
            }
        }
    }
    Ok(if wanted.is_empty() { all } else { hosts })
}

/// Returns the faults, starts, failures and violation that `is_wanted` selects.
fn events(saved: &SavedRun, is_wanted: impl Fn(&TimelineEvent) -> bool) -> Vec<Line<'_>> {
    let lines = saved.report.timeline.iter().filter_map(|entry| {
        let (host, text) = match Some(entry.event()).filter(&is_wanted)? {
            TimelineEvent::ProgramStarted | TimelineEvent::ProgramFailed { .. } => {
                (&*entry.who, entry.text())
            }
            TimelineEvent::FaultInjected { .. } | TimelineEvent::FaultEnded { .. } => {
                ("", entry.text())
            }
            _ if entry.topic == Topic::Violation => ("", entry.text()),
            _ => return None,
        };
        Some(Line {
            at: entry.at,
            host,
            mark: '*',
            text,
        })
    });
    lines.collect()
}

/// Returns the programs' whole lines, which the timeline shortens.
fn program_lines<'a>(saved: &'a SavedRun, copies: &'a [String]) -> impl Iterator<Item = Line<'a>> {
    saved
        .inputs
        .iter()
        .flat_map(|it| &it.inputs)
        .filter_map(|(at, input)| {
            let (host, mark, text) = match input {
                ExternalInput::Note(text) => ("", '*', text),
                ExternalInput::Program(id, event) => {
                    let host = copies.get((id.0 as usize).checked_sub(1)?)?.as_str();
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
                host,
                mark,
                text: text.clone(),
            })
        })
}

/// Reads the log of a real server, whose lines start with a time such as `1.250s`.
fn server_lines<'a>(dir: &Path, host: &'a str) -> Result<Vec<Line<'a>>, String> {
    let name = format!("{host}.log");
    require_contained(dir, &[&name])?;
    let log = read_bounded(&dir.join(&name), LOG_BYTES_MAX, "log")
        .map_err(|reason| format!("{name}: {reason}"))?;
    let mut at = Time::ZERO;
    let lines = log.lines().map(|mut text| {
        if let Some((time, rest)) = text.split_once("s ")
            && let Ok(ms) = time.replacen('.', "", 1).parse::<u32>()
        {
            (at, text) = (Time::from_ms(ms.into()), rest);
        }
        Line {
            at,
            host,
            mark: '|',
            text: text.into(),
        }
    });
    Ok(lines.collect())
}
