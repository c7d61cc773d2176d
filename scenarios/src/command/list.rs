//! `zabsim list`: prints the available scenarios, workloads, faults, checks and bugs.

use super::Output;
use zabsim_bugs::Bug;
use zabsim_format::format::{OUTCOMES, TARGETS, json_schema, spelling};
use zabsim_format::library::LIBRARY;
use zabsim_simulator::{DISK_OPS, FAULT_KINDS, MESSAGES, NOTES, PROFILES};
use zabsim_types::Error;
use zabsim_workloads::WorkloadKind;

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Print only this list. `format` prints an example scenario with every key, and `schema` the
    /// JSON Schema of scenarios
    #[arg(value_parser = [
        "scenarios", "workloads", "faults", "targets", "triggers", "operations", "profiles", "checks", "marks", "bugs", "format", "schema"
    ])]
    what: Option<String>,
}

/// A list item: its name, a one-sentence description and, if it differs from the name, its TOML
/// syntax.
pub(super) struct Entry {
    pub(super) name: String,
    pub(super) about: String,
    syntax: Option<&'static str>,
}

fn entry(name: impl Into<String>, about: impl Into<String>) -> Entry {
    Entry {
        name: name.into(),
        about: about.into(),
        syntax: None,
    }
}

/// Converts pairs of a name and a description to entries.
fn entries<'a>(pairs: impl IntoIterator<Item = &'a (&'static str, &'static str)>) -> Vec<Entry> {
    let pairs = pairs.into_iter();
    pairs.map(|(name, about)| entry(*name, *about)).collect()
}

pub(super) fn list(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    let wanted = arguments.what.as_deref();
    if wanted == Some("format") {
        output.print(spelling::EVERY_KEY);
        return Ok(0);
    }
    if wanted == Some("schema") {
        output.print_json(&json_schema().to_string());
        return Ok(0);
    }
    let mut out = String::new();
    for (title, entries) in lists()? {
        if wanted.is_none_or(|wanted| wanted == title) {
            write_list(title, &entries, &mut out);
        }
    }
    if wanted.is_none() {
        out.push_str("`zabsim list format` prints an example scenario with every key.\n");
    }
    output.print(&out);
    Ok(0)
}

/// Returns the title and the entries of every list, in display order.
pub(super) fn lists() -> Result<Vec<(&'static str, Vec<Entry>)>, Error> {
    let mut scenarios = Vec::new();
    for one in LIBRARY {
        let scenario = zabsim_format::library::parse(one).map_err(|error| error.to_string())?;
        scenarios.push(entry(one.name, scenario.plan.about));
    }
    let workloads = WorkloadKind::ALL
        .iter()
        .map(|kind| entry(kind.name(), kind.about()));
    let mut faults = entries(FAULT_KINDS);
    for fault in &mut faults {
        let syntax = spelling::FAULTS
            .iter()
            .find(|(kind, _)| *kind == fault.name);
        fault.syntax = syntax.map(|(_, lines)| *lines);
    }
    let targets = TARGETS
        .iter()
        .map(|(name, about)| entry(format!("\"{name}\""), *about));
    let mut triggers = entries(spelling::TRIGGERS);
    for (what, names) in [
        ("send, receive", MESSAGES),
        ("disk", DISK_OPS),
        ("note", NOTES),
    ] {
        triggers.push(entry(format!("{what}:"), names.join(", ")));
    }
    let mut operations = entries(spelling::OPERATIONS);
    for (word, about) in OUTCOMES {
        operations.push(entry(format!("expect = \"{word}\""), *about));
    }
    operations.extend(entries(spelling::BESIDE_OPERATIONS));
    Ok(vec![
        ("scenarios", scenarios),
        ("workloads", workloads.collect()),
        ("faults", faults),
        ("targets", targets.collect()),
        ("triggers", triggers),
        ("operations", operations),
        ("profiles", entries(PROFILES)),
        ("checks", entries(&zabsim_simulator::checks())),
        ("marks", entries(&zabsim_simulator::marks())),
        ("bugs", Bug::ALL.iter().map(|bug| bug_entry(*bug)).collect()),
    ])
}

/// Describes a bug that `run --bug` can inject.
fn bug_entry(bug: Bug) -> Entry {
    let known = bug.entry();
    let affected = match known.affected {
        "" => "no reported release",
        releases => releases,
    };
    entry(
        known.id,
        format!("{}: {} ({affected})", known.alias, known.title),
    )
}

/// Maximum width of the name column. Longer names overflow it.
const NAME_MAX: usize = 60;

fn write_list(title: &str, entries: &[Entry], out: &mut String) {
    let lengths = entries.iter().map(|entry| entry.name.len());
    let width = lengths.filter(|length| *length <= NAME_MAX).max();
    let width = width.unwrap_or(0);
    out.push_str(&format!("{title}\n"));
    for Entry {
        name,
        about,
        syntax,
    } in entries
    {
        out.push_str(&format!("  {name:<width$}  {about}\n"));
        for line in syntax.iter().flat_map(|lines| lines.lines()) {
            out.push_str(&format!("  {:<width$}    {line}\n", ""));
        }
    }
    out.push('\n');
}
