//! Renders the catalog of injectable bugs as plain text, or as the Markdown table in
//! `docs/reference/bugs.md`.

use super::home_scenarios;
use super::results::{Measurement, Results};
use std::fmt::Write;
use zabsim_bugs::{Bug, Component, Kind};
use zabsim_format::library::GENERATOR;
use zabsim_types::{Error, error};

/// The marker line before the table in a Markdown file.
pub(crate) const BEGIN: &str =
    "<!-- From here to the end mark: `zabsim bugs --into docs/reference/bugs.md` -->";
/// The prefix and suffix that identify a begin marker, whichever file it names.
const BEGIN_AFFIXES: (&str, &str) = (
    "<!-- From here to the end mark: `zabsim bugs --into ",
    "-->",
);
/// The marker line after the table.
pub(crate) const END: &str = "<!-- End of what `zabsim bugs` wrote -->";

/// The number of seeds within which a detection counts as quick.
const QUICK_SEEDS: u64 = 1_000;

/// A section of the table.
struct Group {
    /// The origin of the section's bugs.
    kind: Kind,
    /// The component that the section is limited to, or `None` for all.
    room: Option<Component>,
    title: &'static str,
}

const GROUPS: [Group; 4] = [
    Group {
        kind: Kind::Documented,
        room: None,
        title: "documented bugs",
    },
    Group {
        kind: Kind::Feared,
        room: None,
        title: "invented bugs in the server, client and locks",
    },
    Group {
        kind: Kind::Slip,
        room: Some(Component::Recipe),
        title: "recipe bugs",
    },
    Group {
        kind: Kind::Slip,
        room: Some(Component::Application),
        title: "application bugs",
    },
];

impl Group {
    /// Returns the bugs of this section with their measurements.
    fn bugs(&self, results: &Results) -> Vec<(Bug, Measurement)> {
        let is_in_group = |bug: &&Bug| {
            let entry = bug.entry();
            entry.kind == self.kind && self.room.is_none_or(|room| entry.room == room)
        };
        let bugs = Bug::ALL.iter().filter(is_in_group);
        bugs.map(|bug| (*bug, results.of(*bug))).collect()
    }
}

/// Returns the bug's component or, if the bug is hunted in a scenario other than `swarm`, that
/// scenario's name.
fn component(bug: Bug) -> &'static str {
    match home_scenarios::name(bug) {
        GENERATOR => bug.entry().room.name(),
        home => home,
    }
}

/// Summarizes in one line how many of `bugs` are detected.
fn summary_line(kind: &str, bugs: &[(Bug, Measurement)]) -> String {
    let caught = bugs
        .iter()
        .filter(|(_, measurement)| measurement.caught)
        .count();
    let quick = |measurement: &Measurement| {
        measurement
            .seeds_median
            .is_some_and(|median| median <= QUICK_SEEDS)
    };
    let quick = bugs
        .iter()
        .filter(|(_, measurement)| quick(measurement))
        .count();
    let measured = bugs
        .iter()
        .filter(|(_, measurement)| measurement.seeds > 0)
        .count();
    let scripts = bugs
        .iter()
        .filter(|(_, measurement)| measurement.scenario.is_some());
    let unmeasured = match bugs.len() - measured {
        0 => String::new(),
        n => format!(", {n} not measured"),
    };
    format!(
        "{caught} of {} {kind} are detected{unmeasured}; {quick} within {QUICK_SEEDS} seeds. {} \
         have a script.",
        bugs.len(),
        scripts.count()
    )
}

/// Formats the median number of seeds to detection, or the number of seeds tried without detection.
fn format_seeds(measurement: &Measurement) -> String {
    match (measurement.seeds_median, measurement.seeds) {
        (Some(median), _) => median.to_string(),
        (None, 0) => "not measured".to_string(),
        (None, seeds) => format!("missed in {seeds}"),
    }
}

/// Renders the catalog as plain text.
pub(crate) fn text(results: &Results) -> String {
    let mut out = String::new();
    for group in GROUPS {
        let bugs = group.bugs(results);
        push_line(&mut out, &summary_line(group.title, &bugs));
        for (bug, measurement) in &bugs {
            let entry = bug.entry();
            push_line(
                &mut out,
                &format!("\n{}  {}: {}", entry.id, entry.alias, entry.title),
            );
            push_line(&mut out, &format!("  in        {}", component(*bug)));
            if !entry.affected.is_empty() {
                push_line(&mut out, &format!("  affected  {}", entry.affected));
            }
            push_line(&mut out, &format!("  breaks    {}", entry.breaks));
            let check = match measurement.detected_by() {
                Some(check) => format!("  check {check}"),
                None => String::new(),
            };
            push_line(
                &mut out,
                &format!("  seeds     {}{check}", format_seeds(measurement)),
            );
            if let Some(scenario) = &measurement.scenario {
                push_line(&mut out, &format!("  script    {scenario}"));
            }
        }
        out.push('\n');
    }
    out
}

/// Renders the catalog as Markdown. `path_to_root` is the relative path from the page to the
/// repository root, such as `../`, and prefixes the links to scripts.
pub(crate) fn markdown(results: &Results, path_to_root: &str) -> String {
    let mut out = String::new();
    for group in GROUPS {
        let bugs = group.bugs(results);
        push_line(&mut out, &format!("{}\n", summary_line(group.title, &bugs)));
        let reported = group.kind == Kind::Documented;
        let (head, line) = match reported {
            true => ("affected | ", " --- |"),
            false => ("", ""),
        };
        push_line(
            &mut out,
            &format!("| bug | component | behavior | {head}breaks | seeds | detected by |"),
        );
        push_line(
            &mut out,
            &format!("| --- | --- | --- |{line} --- | --- | --- |"),
        );
        for (bug, measurement) in &bugs {
            let entry = bug.entry();
            // Show the alias unless the ID refers to an issue tracker.
            let name = if reported { entry.id } else { entry.alias };
            let name = match &measurement.scenario {
                Some(scenario) if scenario.starts_with('/') => format!("[{name}]({scenario})"),
                Some(scenario) => format!("[{name}]({path_to_root}{scenario})"),
                None => name.to_string(),
            };
            let affected = match reported {
                true => format!("{} | ", entry.affected),
                false => String::new(),
            };
            let check = measurement.detected_by().unwrap_or_default();
            push_line(
                &mut out,
                &format!(
                    "| {name} | {} | {} | {affected}{} | {} | {check} |",
                    component(*bug),
                    entry.title,
                    entry.breaks,
                    format_seeds(measurement)
                ),
            );
        }
        out.push('\n');
    }
    out
}

fn push_line(out: &mut String, line: &str) {
    writeln!(out, "{line}").expect("writing to a String cannot fail");
}

/// Returns `page` with the text between its markers replaced by the table. `path_to_root` is as for
/// [`markdown`].
pub(crate) fn put_into(page: &str, results: &Results, path_to_root: &str) -> Result<String, Error> {
    let missing = |mark: &str| {
        error!("missing marker line `{mark}`")
            .hint("the table is written between a begin marker and an end marker; add both")
    };
    let begin = page.find(BEGIN_AFFIXES.0).ok_or_else(|| missing(BEGIN))?;
    let length = page[begin..].find(BEGIN_AFFIXES.1);
    let length = length.ok_or_else(|| missing(BEGIN))? + BEGIN_AFFIXES.1.len();
    let (before, rest) = page.split_at(begin + length);
    let end = rest.find(END).ok_or_else(|| missing(END))?;
    Ok(format!(
        "{before}\n\n{}{}",
        markdown(results, path_to_root),
        &rest[end..]
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_shows_the_measurements() {
        let mut results = Results::default();
        let measurement = Measurement {
            caught: true,
            seeds_median: Some(7),
            check: Some("total-order".to_string()),
            scenario: Some("scenarios/bugs/zab-commit-order.toml".to_string()),
            seeds: 900,
            ..Measurement::unmeasured(Bug::CommitWithoutPredecessor)
        };
        results.put(Bug::CommitWithoutPredecessor, measurement);
        let measurement = Measurement {
            seeds: 900,
            ..Measurement::unmeasured(Bug::VoteById)
        };
        results.put(Bug::VoteById, measurement);
        let page = markdown(&results, "");
        assert!(
            page.contains(
                "| [zab#commit-order](scenarios/bugs/zab-commit-order.toml) | broadcast | a \
                 transaction is committed before its predecessor | none: a rule \
                 in ZooKeeper's source | total order, legal messages | 7 | total-order |"
            ),
            "{page}"
        );
        assert!(
            page.contains(
                "| vote-by-id-first | election | votes are ordered by server ID before history | \
                 liveness | missed in 900 |  |"
            ),
            "{page}"
        );
        assert!(page.contains(
            "| vote-ignores-zxid | election | the vote order ignores zxids | liveness | \
             not measured |  |"
        ));
        assert!(
            page.contains(
                "1 of 53 documented bugs are detected, 52 not measured; 1 within 1000 seeds. 1 \
                 have a script."
            ),
            "{page}"
        );
        for bug in Bug::ALL {
            assert!(text(&results).contains(&format!(
                "\n{}  {}",
                bug.entry().id,
                bug.entry().alias
            )));
        }
    }

    #[test]
    fn the_table_replaces_only_the_marked_region() {
        let results = Results::default();
        let page = format!("a\n{BEGIN}\nobsolete\n{END}\nb\n");
        let once = put_into(&page, &results, "").expect("the page has both markers");
        assert!(once.starts_with(&format!("a\n{BEGIN}\n\n0 of ")), "{once}");
        assert!(once.ends_with(&format!("|\n\n{END}\nb\n")), "{once}");
        assert!(!once.contains("obsolete"));
        assert_eq!(put_into(&once, &results, ""), Ok(once.clone()));
        let error = put_into("no marks", &results, "").expect_err("the page has no markers");
        assert!(error.to_string().contains("<!-- From here"), "{error}");
        // Older pages have a marker that names the README.
        let page = page.replace("docs/reference/bugs.md", "README.md");
        let again = put_into(&page, &results, "").expect("the page has both markers");
        assert_eq!(again, once.replace("docs/reference/bugs.md", "README.md"));
    }
}
