//! Renders the table of a campaign's declared and inferred properties.

use super::promises::promise;
use crate::visible;
use maud::{Html, html};
use zabsim_types::circumstances::describe_use;
use zabsim_types::grouped;
use zabsim_types::insights::{Insights, PropertyCounts, PropertyStatus};
use zabsim_types::run::{CheckId, CheckKind};
use zabsim_types::text::short;

/// The headings of the columns that follow the name and the result.
const COUNTS: [&str; 4] = ["passed", "failed", "accepted", "undecided"];

/// The maximum number of rows that the text has for properties that held.
const HELD_ROWS_MAX: usize = 12;

/// The maximum number of promises in one line of the brief text.
const PROMISES_MAX: usize = 4;

/// The number of rows that the HTML report shows without a click.
const OPEN_ROWS_MAX: usize = 5;

/// The maximum width of a name in the text, in characters.
const NAME_CHARS_MAX: usize = 44;

struct Row<'a> {
    name: &'a str,
    status: PropertyStatus,
    counts: [String; 4],
    /// Why it was not checked, the change since the earlier campaign, or an empty string.
    remark: String,
}

fn word(status: &PropertyStatus) -> &'static str {
    match status {
        PropertyStatus::Held => "passed",
        PropertyStatus::Failed => "FAILED",
        PropertyStatus::Accepted => "accepted",
        PropertyStatus::Warned | PropertyStatus::Unchecked(_) | PropertyStatus::NotExercised => {
            "undecided"
        }
    }
}

/// Returns the rows, the failed properties first and those that held last.
fn rows(insights: &Insights) -> Vec<Row<'_>> {
    let earlier = &insights.earlier_properties;
    let mut rows = Vec::from_iter(insights.properties.iter().map(|(name, it)| {
        Row {
            name,
            status: it.status(),
            counts: [
                it.held,
                it.failed,
                it.accepted,
                it.warned + it.not_exercised,
            ]
            .map(grouped),
            remark: match (it.status(), earlier.get(name)) {
                (PropertyStatus::Unchecked(reason), _) => visible(&reason),
                (PropertyStatus::Warned, _) => "see the warning".into(),
                (PropertyStatus::NotExercised, _) => "it examined nothing".into(),
                _ if earlier.is_empty() => String::new(),
                (_, None) => "new".into(),
                (_, Some(before)) => describe_change(before, it),
            },
        }
    }));
    rows.sort_by_key(|row| row.status.clone());
    rows
}

fn describe_change(before: &PropertyCounts, now: &PropertyCounts) -> String {
    let runs = before.all().iter().sum::<u64>();
    match before.status() {
        PropertyStatus::Failed => format!("failed in {} of {runs} before", before.failed),
        status if word(&status) == word(&now.status()) => String::new(),
        status => format!("{} before", word(&status)),
    }
}

/// Returns the table and the uses of the `[[accept]]` entries, or an empty string without programs.
pub(super) fn text(insights: &Insights) -> String {
    let mut rows = rows(insights);
    let held = rows.iter().filter(|it| it.status == PropertyStatus::Held);
    let omitted = held.count().saturating_sub(HELD_ROWS_MAX);
    rows.truncate(rows.len() - omitted);
    let name = |row: &Row<'_>| short(visible(row.name).replace('\n', " "), NAME_CHARS_MAX);
    let Some(width) = rows.iter().map(|it| name(it).chars().count().max(8)).max() else {
        return String::new();
    };
    let line = |name: &str, result: &str, counts: [&str; 4], remark: &str| {
        let [held, failed, accepted, undecided] = counts;
        let counts = format!("{held:>6} {failed:>6} {accepted:>8} {undecided:>9}");
        format!("{name:<width$}  {result:<9} {counts}  {remark}")
            .trim_end()
            .to_owned()
            + "\n"
    };
    let mut text = format!("\n{}", line("Property", "result", COUNTS, "promise"));
    for row in &rows {
        let counts = row.counts.each_ref().map(String::as_str);
        let notes = [
            visible(&promise(row.name)).replace('\n', " "),
            row.remark.clone(),
        ];
        text += &line(
            &name(row),
            word(&row.status),
            counts,
            notes.join("; ").trim_end_matches("; "),
        );
    }
    if omitted > 0 {
        text += &format!("and {omitted} more that passed; `zabsim report` lists all\n");
    }
    text + &accepted_lines(insights)
}

fn accepted_lines(insights: &Insights) -> String {
    let uses = insights.accepted.iter();
    String::from_iter(
        uses.map(|(label, runs)| format!("Accepted   {}\n", visible(&describe_use(label, *runs)))),
    )
}

/// Returns one line of promises for each result other than a failure, and the uses of the entries.
pub(super) fn brief_text(insights: &Insights) -> String {
    let mut rows = rows(insights);
    // Inferred properties have no kind of their own, and come last.
    rows.sort_by_key(|row| CheckId::from(row.name).kind == CheckKind::Other);
    let label = |row: &Row<'_>| match row.status {
        PropertyStatus::Held => "Passed",
        PropertyStatus::Warned | PropertyStatus::Unchecked(_) | PropertyStatus::NotExercised => {
            "Undecided"
        }
        PropertyStatus::Failed | PropertyStatus::Accepted => "",
    };
    let lines = ["Passed", "Undecided"].into_iter().filter_map(|wanted| {
        let all = Vec::from_iter(rows.iter().filter(|row| label(row) == wanted));
        let listed = all.iter().take(PROMISES_MAX).map(|row| {
            short(
                visible(&promise(row.name)).replace('\n', " "),
                NAME_CHARS_MAX,
            )
        });
        let more =
            (all.len() > PROMISES_MAX).then(|| format!("and {} more", all.len() - PROMISES_MAX));
        (!all.is_empty()).then(|| {
            format!(
                "{wanted:<10} {}\n",
                Vec::from_iter(listed.chain(more)).join("; ")
            )
        })
    });
    String::from_iter(lines) + &accepted_lines(insights)
}

/// Renders the same as HTML. Only the first rows are open.
pub(super) fn section(insights: &Insights) -> Html {
    let rows = rows(insights);
    let (open, rest) = rows.split_at(rows.len().min(OPEN_ROWS_MAX));
    html! {
        @if !open.is_empty() { (table(open)) }
        @if !rest.is_empty() {
            details { summary { (rest.len()) " more properties" } (table(rest)) }
        }
        @for (label, runs) in &insights.accepted {
            p.soft.theirs { "Accepted " (visible(&describe_use(label, *runs))) }
        }
    }
}

fn table(rows: &[Row<'_>]) -> Html {
    html! {
        div.wide { table.properties {
            thead { tr {
                th { "property" } th { "result" } @for heading in COUNTS { th.number { (heading) } } th {}
            } }
            tbody { @for row in rows { tr {
                td.theirs { (visible(&promise(row.name))) " " small.soft { (visible(row.name)) } }
                td.failed[row.status == PropertyStatus::Failed] { (word(&row.status)) }
                @for count in &row.counts { td.number { (count) } }
                td { (row.remark) }
            } } }
        } }
    }
}
