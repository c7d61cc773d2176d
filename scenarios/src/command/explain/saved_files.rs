//! Adds the evidence in a saved run's other files to its explanation: the shrunk scenario, and the
//! hosts' log files.

use std::path::Path;
use zabsim_campaign::MINIMAL;
use zabsim_driver::syntax;
use zabsim_format::format::{BYTES_MAX, Scenario};
use zabsim_runner::host_files;
use zabsim_store::read_bounded;
use zabsim_types::redaction::Redactor;
use zabsim_types::stack_traces::names_error;
use zabsim_types::text::{duration, short};

/// The maximum numbers of log files, and of the lines that are quoted from each.
const FILES_MAX: usize = 4;
const LINES_MAX: usize = 3;

/// The maximum length of a quoted line, in characters.
const LINE_CHARS_MAX: usize = 240;

/// Lists the faults of the shrunk scenario in `dir`. Returns `None` if there is none.
pub(super) fn needed_faults(dir: &Path) -> Option<String> {
    let file = Some(dir.join(MINIMAL)).filter(|it| !it.is_symlink())?;
    let text = read_bounded(&file, BYTES_MAX, "scenario").ok()?;
    let faults = Scenario::parse_saved(MINIMAL, &text).ok()?.plan.faults;
    let lines = faults.iter().map(|fault| {
        let mut trigger = String::new();
        syntax::trigger::write(&fault.trigger, "notification", &mut trigger);
        let lasts = fault.lasts_us.map(|us| format!(", for {}", duration(us)));
        let (action, trigger) = (
            syntax::action::write(&fault.action),
            trigger.trim().replace('\n', ", "),
        );
        format!("  {action}, {trigger}{}\n", lasts.unwrap_or_default())
    });
    Some(match String::from_iter(lines) {
        none if none.is_empty() => "The shrunk scenario fails without faults.\n".into(),
        lines => format!("The shrunk scenario fails with only these faults:\n{lines}"),
    })
}

/// Quotes the last errors in the log files of the saved run in `dir`, starting with those of `hosts`.
/// Only names the files of a run that `has_secrets`, because their values are unknown here.
pub(super) fn logged_errors(dir: &Path, hosts: &[String], has_secrets: bool) -> String {
    let mut logs = host_files::log_files(dir);
    logs.sort_by_key(|it| !hosts.contains(&it.host));
    let quotes = logs.iter().filter_map(|log| {
        let text = log.read()?;
        let mut redactor = Redactor::default();
        redactor.learn(text.as_bytes());
        let mut errors = Vec::from_iter(
            text.lines()
                .rev()
                .filter(|it| names_error(it))
                .take(LINES_MAX),
        );
        errors.reverse();
        let lines = errors.iter().map(|it| {
            format!(
                "  {}\n",
                short(redactor.text(it.trim()).into(), LINE_CHARS_MAX)
            )
        });
        let lines = Some(String::from_iter(lines)).filter(|it| !it.is_empty())?;
        let (name, host) = (&log.name, &log.host);
        Some(match has_secrets {
            true => format!("\nThe file {name} of {host} has errors, which may contain secrets.\n"),
            false => format!("\nThe last errors in {name} of {host}:\n{lines}"),
        })
    });
    String::from_iter(quotes.take(FILES_MAX))
}
