//! Writes a shrunk scenario as TOML with leading comments that describe the failure, and reads
//! those comments back.

use super::{Shrunk, State};
use crate::run::display_seed;
use crate::run::fingerprint::EnsemblePhase;
use crate::verify::situation_comment;
use zabsim_format::format::{Expect, Scenario};
use zabsim_reports::{in_words, visible};
use zabsim_simulator::spec::{Action, Fault};
use zabsim_store::header::{BEHAVIOR_REMARK, CAUSE_REMARK, remark};

/// The prefix of the comment that marks a scenario as minimal.
pub(super) const MINIMAL: &str = "1-minimal: ";

/// The prefix of the comment that marks a search as in progress or interrupted.
pub(super) const UNFINISHED: &str = "Not minimal: ";

/// Formats `text` as a one-line TOML comment, replacing characters that a comment cannot contain.
pub fn comment(text: &str) -> String {
    format!("# {}\n", visible(&text.replace(['\n', '\r'], " ")))
}

/// Renders the scenario file. The scenario expects the verdict `pass`, so that the file serves as a
/// regression test once the bug is fixed.
pub fn text(shrunk: &Shrunk) -> String {
    let mut out = String::new();
    let mut remark = |text: String| out.push_str(&comment(&text));
    let (violation, origin) = (&shrunk.violation, &shrunk.origin);
    let (check, phase) = (&violation.check, shrunk.fingerprint.phase);
    let headline = match phase {
        _ if shrunk.fingerprint.ignores_phase() => format!(
            "Reproduces a violation of {check}, {} ms into the run",
            violation.at_ms
        ),
        EnsemblePhase::Unknown => format!("Reproduces a run that ended without a report ({check})"),
        _ => format!(
            "Reproduces a violation of {check}, {} ms into the run ({})",
            violation.at_ms,
            phase.word()
        ),
    };
    remark(format!(
        "{headline}: {}.",
        shorten_message(&in_words(violation))
    ));
    remark(format!("Fingerprint {}.", shrunk.fingerprint.id()));
    remark(format!("{CAUSE_REMARK}{}.", shrunk.fingerprint.shape));
    if let Some(bug) = &shrunk.bug {
        remark(format!("{BEHAVIOR_REMARK}{bug}."));
    }
    remark(format!(
        "Shrunk from {}, seed {} ({}), in {} runs, to {}.",
        origin.named,
        display_seed(origin.seed),
        origin.size,
        shrunk.runs,
        sizes(&shrunk.scenario)
    ));
    remark(match shrunk.state {
        State::Minimal => format!(
            "{MINIMAL}after removing any one fault, client, server or operation, or halving any \
             duration of at least 2 ms (except the tick), none of {} seeds reproduces the \
             failure{}.",
            super::SEEDS,
            match (shrunk.scenario.workloads.is_empty(), phase) {
                (true, _) => "",
                (false, EnsemblePhase::Unknown) if !shrunk.fingerprint.ignores_phase() =>
                    "; the workload remains because the run left no history",
                (false, _) => "; neither does replacing the workload with explicit operations",
            }
        ),
        State::Spent => "May not be minimal: `zabsim shrink` continues the search.".into(),
        State::UnderWay => format!("{UNFINISHED}the search is in progress or was interrupted."),
    });
    out += &situation_comment(&shrunk.situation);
    let mut scenario = shrunk.scenario.clone();
    scenario.plan.name = name(shrunk);
    scenario.plan.about = about_text(shrunk);
    let is_listed = zabsim_simulator::checks()
        .iter()
        .any(|(name, _)| check == name);
    scenario.expect = Expect {
        examine: is_listed.then(|| check.to_string()).into_iter().collect(),
        ..scenario.expect
    };
    out.push_str(&scenario.to_toml());
    out
}

/// Returns the fingerprint named in the leading comments, if any.
pub fn header_fingerprint(text: &str) -> Option<&str> {
    remark(text, "Fingerprint ")
}

/// The maximum length of the violation message in a comment. Longer messages, such as a list of all
/// waiting clients, are cut to their first clause.
const MESSAGE_CHARS_MAX: usize = 200;

fn shorten_message(message: &str) -> String {
    match message.split_once(';') {
        _ if message.chars().count() <= MESSAGE_CHARS_MAX => message.to_string(),
        Some((clause, _)) if clause.chars().count() <= MESSAGE_CHARS_MAX => clause.to_string(),
        _ => message
            .chars()
            .take(MESSAGE_CHARS_MAX)
            .chain(['…'])
            .collect(),
    }
}

/// Returns the default name of a shrunk scenario: the check and a prefix of the fingerprint.
pub fn name(shrunk: &Shrunk) -> String {
    format!(
        "{}-{}",
        shrunk.violation.check.replace(':', "-"),
        &shrunk.fingerprint.id()[..8]
    )
}

/// Returns the `about` key of the shrunk scenario, which is its one-sentence description.
fn about_text(shrunk: &Shrunk) -> String {
    format!(
        "A shrunk scenario that violates {}.",
        shrunk.fingerprint.check
    )
}

/// Describes the size of a scenario, as in `3 servers, 1 client, 2 operations, 1 fault, 500 ms`.
pub fn sizes(scenario: &Scenario) -> String {
    let plan = &scenario.plan;
    let count = |number: usize, noun: &str| match number {
        1 => format!("1 {noun}"),
        more => format!("{more} {noun}s"),
    };
    let mut parts = vec![count(plan.ensemble.servers() as usize, "server")];
    let copies = scenario.programs.iter().map(|program| program.copies);
    match copies.sum::<u32>() {
        0 => {}
        copies => parts.push(count(copies as usize, "program")),
    }
    parts.push(count(plan.clients as usize, "client"));
    if !scenario.workloads.is_empty() {
        parts.push(count(scenario.workloads.len(), "workload"));
    }
    parts.push(count(plan.ops.len() + scenario.holds.len(), "operation"));
    // The original run does not list its random preemptions, so they would look like added faults.
    let is_preemption = |it: &&Fault| matches!(it.action, Action::Preempt { .. });
    let preemptions = plan.faults.iter().filter(is_preemption).count();
    parts.push(count(plan.faults.len() - preemptions, "fault"));
    if preemptions > 0 {
        parts.push(count(preemptions, "preemption"));
    }
    parts.push(format!("{} ms", plan.safety_us.div_ceil(1_000)));
    parts.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_comment_is_one_valid_toml_line() {
        let line = comment("s1 is \u{1b}[31mred\u{1b}[0m,\nand\r\ttabbed\u{7f}");
        assert_eq!(line.lines().count(), 1);
        toml::from_str::<toml::Table>(&line).expect("a comment");
    }
}
