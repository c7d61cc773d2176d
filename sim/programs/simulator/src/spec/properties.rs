//! Validates the properties that a scenario or test declares for a program: its expectations, its
//! history model, and its claims to hold a resource.

use super::host_options::{HostOptions, ProgramKind};
use super::patterns::PatternBudget;
use zabsim_properties::history::Model;
use zabsim_properties::{ClaimOptions, Expectation, TOKEN};
use zabsim_types::text::quoted;
use zabsim_types::{Error, error};

/// Maximum number of expectations, of log files, and of deliberate exits of one program.
const ENTRIES_MAX: usize = 100;

/// The allowed deadlines and poll intervals, in microseconds.
const INTERVALS_US: std::ops::RangeInclusive<u64> = 10_000..=3_600_000_000;

/// The scenario key of an invalid setting, and the problem.
type Problem = (&'static str, Error);

/// Validates a program's expectations, log files and history model. Also rejects `ready` and
/// `after` for a program of the kind `check`. Charges each pattern to `budget`.
pub(super) fn validate_host(host: &HostOptions, budget: &mut PatternBudget) -> Result<(), Problem> {
    for (key, count) in [
        ("expect", host.expectations.len()),
        ("logs", host.logs.len()),
        ("deliberate_exits", host.deliberate_exits.len()),
    ] {
        if count > ENTRIES_MAX {
            return Err((
                key,
                error!("`{key}` exceeds the limit of {ENTRIES_MAX} entries"),
            ));
        }
    }
    if let Some(log) = host
        .logs
        .iter()
        .find(|log| log.is_empty() || log.contains('*') || log.contains("../"))
    {
        let hint = "name one file, without wildcards or `..`";
        return Err((
            "logs",
            error!("invalid log file {}", quoted(log)).hint(hint),
        ));
    }
    if host.kind == Some(ProgramKind::Check) && (host.ready.is_some() || !host.after.is_empty()) {
        return Err((
            "kind",
            error!("a check starts last").hint("remove `ready` and `after`"),
        ));
    }
    if host.health_retries > 0 && host.health_interval_us().is_none() {
        let message =
            error!("`health_retries` requires a health check").hint("set `ready` to a command");
        return Err(("ready", message));
    }
    for exit in &host.deliberate_exits {
        exit.validate(budget)
            .map_err(|problem| ("deliberate_exits", problem))?;
    }
    if let Some(history) = &host.history {
        Model::new(history).map_err(|fault| ("history", fault.what))?;
    }
    let mut expectations = (1..).zip(&host.expectations);
    expectations.try_for_each(|(number, expectation)| {
        validate_expectation(expectation, budget)
            .map_err(|problem| ("expect", problem.within(format!("expectation {number}"))))
    })
}

/// Validates an expectation's patterns, node path and deadline.
fn validate_expectation(
    expectation: &Expectation,
    budget: &mut PatternBudget,
) -> Result<(), Error> {
    for (pattern, group) in expectation.patterns() {
        validate_pattern(pattern, group, budget)?;
    }
    if let Some(path) = expectation.path() {
        zabsim_types::validate(path).map_err(|error| error.to_string())?;
        if path
            .replace("{name}", "")
            .replace("{host.index}", "")
            .contains('{')
        {
            let hint = "a path accepts only {name} and {host.index}";
            return Err(error!("unknown placeholder in {}", quoted(path)).hint(hint));
        }
    }
    match expectation.deadline_us() {
        Some(us) if !INTERVALS_US.contains(&us) => {
            Err("`within` and `every` must be between 10ms and 1h".into())
        }
        _ => Ok(()),
    }
}

/// Charges `pattern` to the budget, and checks that it is valid and has the capture group `group`,
/// if one is required.
fn validate_pattern(
    pattern: &str,
    group: Option<&str>,
    budget: &mut PatternBudget,
) -> Result<(), Error> {
    let groups = budget.admit(pattern).map_err(|error| error.to_string())?;
    match group.filter(|group| !groups.iter().any(|known| known == group)) {
        Some(group) => Err(error!(
            "the pattern {} does not capture the {group}",
            quoted(pattern)
        )
        .hint(format!("add a group such as (?<{group}>.+)"))),
        None => Ok(()),
    }
}

/// Validates the options of a claim that starts with the pattern `from`. `has_until` is whether the
/// claim has a pattern that releases it.
pub(super) fn validate_claim(
    options: &ClaimOptions,
    from: &str,
    has_until: bool,
    budget: &mut PatternBudget,
) -> Result<(), Error> {
    if options.fencing {
        validate_pattern(from, Some(TOKEN), budget)?;
    }
    let problem = match &options.poll {
        Some(poll) if poll.command().is_empty() => "`poll` names no command",
        Some(poll) if !INTERVALS_US.contains(&poll.every_us) => {
            "`every` must be between 10ms and 1h"
        }
        Some(_) if has_until || options.reentrant => {
            "a polled claim ends when a result does not match\nhint: remove `until` and `reentrant`"
        }
        _ if options.holders == Some(0) => "`holders` must be at least 1",
        _ if options.reentrant && !has_until => "`reentrant` requires `until`",
        _ if options.fencing && (options.shared || options.holders > Some(1)) => {
            "concurrent holders report their tokens in any order\nhint: use `fencing` only for an \
             exclusive claim"
        }
        _ => return Ok(()),
    };
    Err(problem.into())
}
