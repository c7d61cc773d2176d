//! Renders a campaign's failures as text.

use crate::location::{WEAK_EVIDENCE, code_line};
use crate::reproduce::typed;
use crate::violation::format_message;
use crate::visible;
use std::fmt::Write;
use zabsim_types::campaign::Failure;
use zabsim_types::insights::{CauseEvidence, FailureCause, Insights};
use zabsim_types::summary::Summary;
use zabsim_types::{counted, grouped};

/// The number of triggers that an entry names.
const TRIGGERS_MAX: usize = 3;

/// Appends the entries. With the campaign's `dir`, each names the command that explains it.
pub(super) fn render(summary: &Summary, insights: &Insights, dir: Option<&str>, out: &mut String) {
    match summary.failures.len() {
        0 => line!(out, "\nNo failures."),
        1 => line!(out, "\nOne failure:"),
        n => line!(out, "\n{n} distinct failures:"),
    }
    if let Some(new) = summary
        .new_failures
        .as_ref()
        .filter(|_| !summary.failures.is_empty())
    {
        match new.len() {
            0 if summary.failures.len() == 1 => line!(out, "It is not new."),
            0 => line!(out, "None of them is new."),
            all if all == summary.failures.len() => line!(out, "New since the earlier campaigns."),
            some => line!(out, "New since the earlier campaigns: {some}, marked NEW."),
        }
    }
    for (index, failure) in summary.failures.iter().enumerate() {
        let new = summary.new_failures.as_ref();
        // Mark a failure as new only if some others are not. If all are new, the heading of the
        // list already says so.
        let is_new = new.is_some_and(|new| {
            new.len() < summary.failures.len() && new.contains(&failure.fingerprint)
        });
        render_failure(index + 1, is_new, (failure, insights), (summary, dir), out);
        for other in insights.unlisted_failures(summary, failure) {
            line!(out, "   With      {}", visible(&other.message));
            if let Some(behavior) = other.behavior.as_ref().filter(|found| !found.is_weak) {
                line!(out, "             {}", visible(&behavior.text));
            }
            line!(out, "             {}", typed(&other.run.reproduce));
        }
    }
}

/// The note printed under a failure with a coarse fingerprint. Such a fingerprint comes from an
/// older version of zabsim, and may group unrelated failures. See [`Failure::is_coarse`].
const COARSE_NOTE: &str =
    "Coarse fingerprint from an older version: these runs may have failed in different ways.";

/// Appends one failure's description and the commands that reproduce it. The heading starts with
/// `number`, followed by `NEW:` if `is_new` is set. If the campaign has several commits, each
/// command also shows its run's.
fn render_failure(
    number: usize,
    is_new: bool,
    (failure, insights): (&Failure, &Insights),
    (summary, dir): (&Summary, Option<&str>),
    out: &mut String,
) {
    let cause = insights.cause_of(failure);
    let new_marker = if is_new { "NEW: " } else { "" };
    let mut runs = match failure.runs {
        1 => "one run".to_string(),
        n => format!("{} runs", grouped(n)),
    };
    let suspected = cause.and_then(|cause| insights.suspected.get(&cause.behavior.as_ref()?.text));
    runs.extend(suspected.map(|count| format!(", and suspected in {} more", grouped(*count))));
    let (check, verdict) = (&failure.check, &failure.verdict);
    let heading = format!(
        "{check} ({verdict}), in {runs}; bug {}",
        summary.bug_id(failure)
    );
    match cause.and_then(FailureCause::title) {
        Some(title) => line!(
            out,
            "\n{number}. {new_marker}{}\n   {heading}",
            visible(&title)
        ),
        None => line!(out, "\n{number}. {new_marker}{heading}"),
    }
    for text in failure.message.lines() {
        line!(out, "   {}", format_message(text));
    }
    if failure.is_coarse() {
        line!(out, "   {COARSE_NOTE}");
    }
    let code = cause.and_then(|cause| code_line(cause.location.as_ref()?));
    for (label, text) in code
        .map(|text| ("Code", text))
        .into_iter()
        .chain(cause.into_iter().flat_map(tags))
    {
        line!(out, "   {label:<9} {}", visible(&text));
    }
    if let Some((dir, saved)) = dir.zip(failure.saved.as_ref()).filter(|_| cause.is_some()) {
        line!(out, "   Explain   zabsim explain {dir}/{saved}");
    }
    for (index, run) in failure.seeds.iter().enumerate() {
        let label = if index == 0 { "Reproduce" } else { "Also     " };
        let commit_note = match summary.commit.contains(',') {
            true => format!("   # at commit {}", run.commit),
            false => String::new(),
        };
        line!(out, "   {label} {}{commit_note}", typed(&run.reproduce));
    }
    if let Some(minimal) = &failure.minimal {
        let caveat = match failure.is_minimal {
            true => "",
            false => "; may not be minimal",
        };
        line!(
            out,
            "   Shrunk    {minimal}, in the campaign directory{caveat}"
        );
    }
    if let Some(saved) = &failure.saved {
        line!(out, "   Saved     {saved}, in the campaign directory");
    }
    if let Some(entries) = cause.and_then(accept_entries) {
        line!(
            out,
            "   Accept    if this bug is harmless, add to the scenario:"
        );
        for text in entries.lines() {
            line!(out, "             {text}");
        }
    }
}

/// Returns the `[[accept]]` entries for a bug, if there are any.
pub(super) fn accept_entries(cause: &FailureCause) -> Option<String> {
    let entries = cause.acceptance.iter().chain(&cause.further_acceptances);
    entries
        .map(|entry| entry.to_toml())
        .reduce(|all, entry| all + &entry)
}

/// Returns what is known about a bug apart from its code, each fact with its label.
pub(super) fn tags(cause: &FailureCause) -> Vec<(&'static str, String)> {
    let (behavior, mut tags) = (cause.behavior.as_ref(), Vec::new());
    let list = |names: &std::collections::BTreeSet<String>| {
        Vec::from_iter(names.iter().map(String::as_str)).join(", ")
    };
    tags.extend(behavior.and_then(|behavior| Some(("Remedy", behavior.remedy.clone()?))));
    tags.extend(
        behavior
            .filter(|behavior| behavior.is_weak)
            .map(|_| ("Note", WEAK_EVIDENCE.into())),
    );
    tags.extend(
        behavior
            .filter(|behavior| !behavior.claims.is_empty())
            .map(|behavior| ("Claims", list(&behavior.claims))),
    );
    tags.extend((cause.properties.len() > 1).then(|| ("Violates", list(&cause.properties))));
    // An earlier release stored only one trigger, which all runs had.
    let only = cause.circumstance.clone().map(|text| (text, cause.runs));
    let triggers = cause
        .triggers
        .iter()
        .chain(only.iter().filter(|_| cause.triggers.is_empty()));
    tags.extend(
        triggers
            .take(TRIGGERS_MAX)
            .enumerate()
            .map(|(index, (text, runs))| {
                let passing = match cause.evidence {
                    CauseEvidence::Statistics {
                        passed_with,
                        passed,
                    } if index == 0 => {
                        format!(
                            "; also in {} of {} passing runs",
                            grouped(passed_with),
                            grouped(passed)
                        )
                    }
                    _ => String::new(),
                };
                (
                    if index == 0 { "Trigger" } else { "" },
                    format!("{text} ({}{passing})", counted(*runs, "run")),
                )
            }),
    );
    tags
}
