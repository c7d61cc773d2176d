//! The HTML report of a checked history, as a single file without scripts or network requests. It
//! shows each client's operations as bars, and highlights and explains the conflicting ones.

use crate::html_head::head;
use crate::visible;
use maud::{DOCTYPE, Html, html};
use std::collections::BTreeSet;
use zabsim_types::Time;
use zabsim_types::presentation::ShownOperation;

/// The inputs of a history's HTML report.
#[derive(Clone, Debug)]
pub struct HistoryPage<'a> {
    /// The file's name.
    pub name: &'a str,
    /// A description of how the history file was interpreted.
    pub understood: &'a str,
    /// The category of the verdict, which determines its color.
    pub tone: Tone,
    /// The verdict in a few words.
    pub verdict: &'a str,
    /// A sentence that explains the verdict. It may be empty.
    pub reason: &'a str,
    /// The steps of the reasoning, one sentence each.
    pub steps: &'a [String],
    /// Additional paragraphs, shown below the diagram.
    pub remarks: &'a [String],
    /// The operations in the diagram, in order of invocation.
    pub bars: &'a [Bar],
    /// The number of operations omitted from the diagram.
    pub hidden: usize,
}

/// The category of a verdict.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Tone {
    /// The history is consistent.
    Good,
    /// The history violates a guarantee.
    Bad,
    /// The check was inconclusive.
    Doubt,
}

/// One operation in the diagram.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Bar {
    /// The name of the client that invoked the operation.
    pub client: String,
    /// The request and its result.
    pub text: String,
    /// The operation's location in the file, such as `line 7`.
    pub place: String,
    /// The invocation time. Only the relative order of times matters.
    pub call: u64,
    /// The completion time, or `None` if the outcome is unknown.
    pub end: Option<u64>,
    /// Whether the operation is part of the contradiction.
    pub is_marked: bool,
    /// Whether the explanation mentions the operation as context for the contradiction.
    pub is_named: bool,
}

/// Renders the report as HTML.
pub fn history_page(page: &HistoryPage<'_>) -> String {
    let tone = match page.tone {
        Tone::Good => "good",
        Tone::Bad => "bad",
        Tone::Doubt => "doubt",
    };
    let markup = html! {
        (DOCTYPE)
        html lang="en" {
            (head(&html! { (visible(page.verdict)) " – " (visible(page.name)) }, include_str!("page.css")))
            body {
                main {
                    header {
                        p.name.theirs { (visible(page.name)) }
                        h1 class=(tone) { (visible(page.verdict)) }
                        @if !page.reason.is_empty() {
                            p.reason.theirs { (visible(page.reason)) (if page.steps.is_empty() { "." } else { ":" }) }
                        }
                        @if !page.steps.is_empty() {
                            ul.steps { @for step in page.steps { li.theirs { (visible(step)) } } }
                        }
                    }
                    (conflict_list(page.bars))
                    (diagrams(page.bars, page.hidden))
                    @for remark in page.remarks { p.theirs { (visible(remark)) } }
                    p.understood.soft.theirs { (visible(page.understood.trim_end())) }
                }
            }
        }
    };
    markup.into_string()
}

/// Renders the diagram of an application's history, for embedding in the report of a run. Returns
/// the HTML and its style sheet, or `None` if there are no operations.
pub(crate) fn embedded_diagram(operations: &[ShownOperation]) -> Option<(String, &'static str)> {
    const STYLE: &str = concat!(
        "#history { padding: .5rem 1rem 0;\n",
        include_str!("page.css"),
        "}"
    );
    // Divide each microsecond into two slots per operation, for its start and its end. Operations
    // with the same time then appear in the order of their invocation.
    let slots = 2 * operations.len() as u64;
    let position = |at: Time, slot: u64| at.0.saturating_mul(slots).saturating_add(slot);
    let bar = |(index, operation): (u64, &ShownOperation)| Bar {
        client: operation.client.clone(),
        text: operation.text.clone(),
        place: format!("{}, at {}", operation.place, operation.from),
        call: position(operation.from, 2 * index),
        end: operation.until.map(|until| position(until, 2 * index + 1)),
        is_marked: operation.conflicts,
        is_named: !operation.conflicts,
    };
    let bars: Vec<Bar> = (0..).zip(operations).map(bar).collect();
    let markup = html! { section id="history" { (conflict_list(&bars)) (diagrams(&bars, 0)) } };
    (!bars.is_empty()).then(|| (markup.into_string(), STYLE))
}

/// Lists the conflicting operations, numbered as in the diagram.
fn conflict_list(bars: &[Bar]) -> Html {
    html! {
        @if bars.iter().any(|bar| bar.is_marked) {
            ol.marked {
                @for bar in bars.iter().filter(|bar| bar.is_marked) {
                    li.theirs {
                        b { (visible(&bar.client)) } ": " (visible(&bar.text)) " "
                        span.soft { "(" (visible(&bar.place)) ")" }
                    }
                }
            }
        }
    }
}

/// The height of one client's row, in pixels.
const LANE_HEIGHT: usize = 46;
/// The space above the first row, in pixels.
const TOP_MARGIN: usize = 30;
/// The approximate width of a character, in pixels.
const CHAR_WIDTH: usize = 8;

/// The dimensions of a diagram for one screen size, in pixels.
struct Layout {
    /// The CSS class that shows the diagram only at this screen size.
    class: &'static str,
    /// The width of the column of client names.
    names_width: usize,
    /// The total width available without scrolling.
    width: usize,
    /// The minimum distance between two consecutive bar endpoints.
    gap_min: usize,
    /// The label width that a bar must always have room for, even if the diagram then needs
    /// scrolling.
    label_width_min: usize,
}

/// The desktop layout and the phone layout.
const LAYOUTS: [Layout; 2] = [
    Layout {
        class: "wide",
        names_width: 110,
        width: 1_110,
        gap_min: 18,
        label_width_min: 130,
    },
    // On a phone, most bars show only their number.
    Layout {
        class: "narrow",
        names_width: 76,
        width: 326,
        gap_min: 9,
        label_width_min: 20,
    },
];

/// Renders the diagram once per screen size. `hidden` is the number of omitted operations.
fn diagrams(bars: &[Bar], hidden: usize) -> Html {
    html! {
        @if !bars.is_empty() {
            figure {
                @for layout in &LAYOUTS { div.scroll.(layout.class) { (diagram(bars, layout)) } }
                figcaption.soft {
                    "Each bar spans an operation from invocation to response. The diagram \
                     shows order, not duration."
                    @if bars.iter().any(|bar| bar.end.is_none()) {
                        " A bar without an end has an unknown outcome, and may have taken \
                         effect at any time after its invocation."
                    }
                    @if bars.iter().any(|bar| bar.is_named && !bar.is_marked) {
                        " The explanation also refers to the blue bars."
                    }
                    @if hidden == 1 { " One other operation is left out." }
                    @if hidden > 1 { " " (hidden) " other operations are left out." }
                }
            }
        }
    }
}

/// Returns a bar's label. A conflicting operation starts with its number in the list. Other
/// operations in the explanation start with their location in the file.
fn label(bar: &Bar, number: usize) -> String {
    match (bar.is_marked, bar.is_named) {
        (true, _) => visible(&format!("{number}  {}", bar.text)),
        (false, true) => visible(&format!("{}: {}", bar.place, bar.text)),
        (false, false) => visible(&bar.text),
    }
}

/// The x coordinates of all endpoints. Spacing depends on order and label width, not on duration.
struct Scale {
    /// The distinct invocation and completion times, sorted.
    endpoints: Vec<u64>,
    /// The x coordinate of each entry of `endpoints`, in pixels.
    positions: Vec<usize>,
    total_width: usize,
}

impl Scale {
    /// Returns the scale with the widest labels that needs no scrolling. If every scale needs
    /// scrolling, limits the labels to `layout.label_width_min`.
    fn new(bars: &[Bar], layout: &Layout) -> Scale {
        let widths = (layout.label_width_min..layout.width).step_by(40).rev();
        let mut scales =
            widths.map(|label_width_max| Scale::with_labels(bars, layout, label_width_max));
        scales
            .find(|scale| scale.total_width <= layout.width)
            .unwrap_or_else(|| Scale::with_labels(bars, layout, layout.label_width_min))
    }

    /// Spaces the endpoints so that each bar fits its label, up to `label_width_max` pixels.
    fn with_labels(bars: &[Bar], layout: &Layout, label_width_max: usize) -> Scale {
        let endpoints: BTreeSet<u64> = (bars.iter())
            .flat_map(|bar| [Some(bar.call), bar.end])
            .flatten()
            .collect();
        let endpoints: Vec<u64> = endpoints.into_iter().collect();
        let endpoint_index = |at: u64| endpoints.partition_point(|end| *end < at);
        let mut positions: Vec<usize> = Vec::with_capacity(endpoints.len());
        let label_width =
            |bar: &Bar| (label(bar, 1).chars().count() * CHAR_WIDTH + 8).min(label_width_max);
        // The smallest x coordinate for `end` that leaves room for the label of every bar that ends
        // there.
        let x_min = |positions: &[usize], end: Option<u64>| {
            let ending = bars.iter().filter(|bar| bar.end == end);
            let right = ending.map(|bar| {
                positions.get(endpoint_index(bar.call)).unwrap_or(&0) + label_width(bar)
            });
            right.max().unwrap_or(0)
        };
        for end in &endpoints {
            let next = positions.last().map_or(0, |last| last + layout.gap_min);
            positions.push(next.max(x_min(&positions, Some(*end))));
        }
        let after_last = positions.last().map_or(0, |last| last + layout.gap_min);
        let natural_width = after_last.max(x_min(&positions, None)).max(1);
        // Stretch a short diagram to the available width, but at most by a factor of two.
        let stretched_width =
            (layout.width - layout.names_width).clamp(natural_width, 2 * natural_width);
        Scale {
            positions: (positions.into_iter())
                .map(|x| layout.names_width + x * stretched_width / natural_width)
                .collect(),
            total_width: layout.names_width + stretched_width,
            endpoints,
        }
    }

    /// Returns the x coordinate of the time `at`, which must be one of `endpoints`.
    fn x(&self, at: u64) -> usize {
        self.positions[self.endpoints.partition_point(|end| *end < at)]
    }
}

/// Renders one lane per client, with time running from left to right.
fn diagram(bars: &[Bar], layout: &Layout) -> Html {
    let left = layout.names_width;
    let scale = Scale::new(bars, layout);
    let mut clients: Vec<&str> = Vec::new();
    for bar in bars {
        if !clients.contains(&bar.client.as_str()) {
            clients.push(&bar.client);
        }
    }
    let total_width = scale.total_width;
    let total_height = TOP_MARGIN + clients.len() * LANE_HEIGHT + 10;
    let mut number = 0;
    let rendered = bars.iter().map(|bar| {
        let lane = clients.iter().position(|client| *client == bar.client).unwrap_or(0);
        let from = scale.x(bar.call);
        let to = bar.end.map_or(total_width, |end| scale.x(end));
        let y = TOP_MARGIN + lane * LANE_HEIGHT + 8;
        number += usize::from(bar.is_marked);
        let label = label(bar, number);
        let chars_max = (to.max(from + 6) - from - 6) / CHAR_WIDTH;
        // A conflicting operation needs only its number, because the list has its full text.
        let fitted_label: String = match (label.chars().count() > chars_max, bar.is_marked) {
            (false, _) => label,
            (true, true) if chars_max < 10 => number.to_string(),
            (true, false) if chars_max < 3 => String::new(),
            (true, _) => label.chars().take(chars_max - 1).chain(['…']).collect(),
        };
        let class = match (bar.is_marked, bar.end) {
            (true, _) => "marked",
            (false, _) if bar.is_named && bar.end.is_none() => "named open",
            (false, _) if bar.is_named => "named",
            (false, None) => "open",
            (false, Some(_)) => "other",
        };
        html! {
            g class=(class) {
                title { (visible(&bar.client)) ": " (visible(&bar.text)) " (" (visible(&bar.place)) ")" }
                rect x=(from) y=(y) width=((to - from).max(6)) height="26" rx="4" {}
                text x=(from + 4) y=(y + 18) { (fitted_label) }
            }
        }
    });
    // Paint the conflicting operations last, so that other bars do not cover their labels.
    let (marked, others): (Vec<_>, Vec<_>) = rendered.zip(bars).partition(|(_, bar)| bar.is_marked);
    html! {
                svg width=(total_width) height=(total_height) viewBox=(format!("0 0 {total_width} {total_height}")) role="img"
                    aria-label="The operations of each client, from invocation to response" {
                    text.axis x=(left) y="16" { "time →" }
                    @for (at, client) in clients.iter().enumerate() {
                        @let y = TOP_MARGIN + at * LANE_HEIGHT + 21;
                        line x1=(left) x2=(total_width) y1=(y) y2=(y) {}
                        text.client x="0" y=(y + 5) { (visible(client)) }
                    }
                    @for (rendered, _) in others.iter().chain(&marked) { (rendered) }
                }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bar(client: &str, text: &str, call: u64, end: Option<u64>, is_marked: bool) -> Bar {
        Bar {
            client: client.to_owned(),
            text: text.to_owned(),
            place: format!("line {call}"),
            call,
            end,
            is_marked,
            is_named: false,
        }
    }

    #[test]
    fn a_label_that_fits_is_not_truncated() {
        let text = "write 0123456789 0123456789 0123456789 0123";
        let bars = [
            bar("process 0", text, 1, Some(2), true),
            bar("process 1", text, 3, Some(4), true),
        ];
        let rendered = diagram(&bars, &LAYOUTS[0]).into_string();
        for label in [format!("1  {text}"), format!("2  {text}")] {
            assert!(rendered.contains(&label), "{rendered}");
        }
    }

    #[test]
    fn a_contradiction_is_numbered_and_escaped() {
        let mut bars = [
            bar("process 0", "write 1", 1, Some(2), true),
            bar("process 2", "write <b>9</b>\u{1b}[31m", 3, None, false),
            bar("process 1", "read → nil", 4, Some(5), true),
        ];
        bars[1].is_named = true;
        let page = HistoryPage {
            name: "a</title><script>.edn",
            understood: "",
            tone: Tone::Bad,
            verdict: "Not linearizable",
            reason: "process 1 read nil",
            steps: &[],
            remarks: &[],
            bars: &bars,
            hidden: 7,
        };
        let page = history_page(&page);
        assert!(!page.contains("<script") && !page.contains("<b>9") && !page.contains('\u{1b}'));
        for part in [
            "1  write 1",
            "2  read → nil",
            "7 other operations",
            "without an end",
            "class=\"named open\"",
            "line 3: write",
            "The explanation also refers to the blue bars",
        ] {
            assert!(page.contains(part), "{part} is not in {page}");
        }
    }
}
