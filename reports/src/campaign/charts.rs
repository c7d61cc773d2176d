//! Inline SVG charts for a campaign's HTML report. Exact values appear as labels or tooltips.

use maud::{Html, html};
use zabsim_types::campaign::Spread;
use zabsim_types::grouped;

/// The unit of a chart's values.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Unit {
    /// Milliseconds of virtual time.
    Ms,
    /// Operations per second.
    PerSecond,
}

impl Unit {
    /// Formats a value in this unit. Durations keep the two digits that tell bin edges apart.
    pub(super) fn format(self, number: u64) -> String {
        match self {
            Unit::PerSecond => grouped(number),
            Unit::Ms => match number {
                0..1_000 => format!("{number} ms"),
                1_000..10_000 if !number.is_multiple_of(1_000) => {
                    format!("{}.{} s", number / 1_000, number % 1_000 / 100)
                }
                1_000..120_000 => format!("{} s", number / 1_000),
                _ => format!("{} min", number / 60_000),
            },
        }
    }
}

/// The histogram's bin edges within each power of ten. A [`Spread`] rounds its values to two
/// significant digits. The edges also have two, so that rounding never moves a value to another
/// bin.
const EDGES_PER_DECADE: [u64; 6] = [10, 15, 20, 30, 50, 70];

/// Returns the edges of the bins that cover `first..=last`.
fn bin_edges(first: u64, last: u64) -> Vec<u64> {
    let mut edges = vec![0, 1, 2, 3, 5, 7];
    let mut magnitude = 1;
    while edges.last().is_some_and(|edge| *edge <= last) {
        edges.extend(EDGES_PER_DECADE.map(|step| step * magnitude));
        magnitude *= 10;
    }
    let from = edges.partition_point(|edge| *edge <= first) - 1;
    let to = edges.partition_point(|edge| *edge <= last);
    edges.drain(from..=to).collect()
}

/// The width of a histogram, in SVG units.
const WIDTH: f64 = 420.0;
/// The height of a histogram without its labels, in SVG units.
const HEIGHT: f64 = 110.0;

/// Renders a histogram with a marker at the median.
pub(super) fn histogram(spread: &Spread, unit: Unit) -> Html {
    let (Some((first, _)), Some((last, _))) =
        (spread.0.first_key_value(), spread.0.last_key_value())
    else {
        return html! { p.soft { "No measurements." } };
    };
    let edges = bin_edges(*first, *last);
    let counts: Vec<u64> = edges
        .windows(2)
        .map(|pair| spread.0.range(pair[0]..pair[1]).map(|(_, n)| n).sum())
        .collect();
    let max_count = counts.iter().copied().max().unwrap_or(1).max(1) as f64;
    let bar_width = WIDTH / counts.len() as f64;
    let median = spread.percentile(50).unwrap_or(0);
    let median_bin = edges.partition_point(|edge| *edge <= median) as f64 - 0.5;
    // Show at most eight labels, so that they do not overlap.
    let label_interval = edges.len().div_ceil(8);
    html! {
        svg viewBox=(format!("0 -16 {WIDTH} {}", HEIGHT + 36.0)) role="img" aria-label=(describe(spread, unit)) {
            @for (index, (count, pair)) in counts.iter().zip(edges.windows(2)).enumerate() {
                @let bar_height = (*count as f64 / max_count * HEIGHT).max(if *count > 0 { 1.5 } else { 0.0 });
                rect.bar x=(coordinate(index as f64 * bar_width + 1.0)) y=(coordinate(HEIGHT - bar_height)) width=(coordinate((bar_width - 2.0).max(1.0)))
                    height=(coordinate(bar_height)) rx="1.5" {
                    title { (unit.format(pair[0])) " to " (unit.format(pair[1])) ": " (grouped(*count)) }
                }
            }
            line.axis x1="0" x2=(WIDTH) y1=(HEIGHT + 0.5) y2=(HEIGHT + 0.5) {}
            line.middle x1=(coordinate(median_bin * bar_width)) x2=(coordinate(median_bin * bar_width)) y1="0" y2=(HEIGHT) {}
            text x=(coordinate((median_bin * bar_width).clamp(45.0, WIDTH - 45.0))) y="-5" text-anchor="middle" { "median " (unit.format(median)) }
            @for (index, edge) in edges.iter().enumerate().step_by(label_interval) {
                text x=(coordinate(index as f64 * bar_width)) y=(HEIGHT + 15.0) text-anchor="middle" { (unit.format(*edge)) }
            }
        }
    }
}

/// Describes a distribution for tooltips and screen readers.
fn describe(spread: &Spread, unit: Unit) -> String {
    let at = |percent| unit.format(spread.percentile(percent).unwrap_or(0));
    let count = grouped(spread.count());
    format!(
        "{count} samples; median {}; p90 {}; max {}",
        at(50),
        at(90),
        at(100)
    )
}

/// A logarithmic time scale that starts at 1 ms and is shared by several charts.
#[derive(Clone, Copy, Debug)]
pub(super) struct Scale {
    /// The duration at the right end of the scale.
    longest_ms: u64,
}

/// The width of a percentile band's chart, in SVG units.
const BAND_WIDTH: f64 = 300.0;

impl Scale {
    /// Returns a scale that covers all of `spreads`.
    pub(super) fn covering<'a>(spreads: impl Iterator<Item = &'a Spread>) -> Scale {
        let longest = spreads.filter_map(|spread| spread.percentile(100)).max();
        Scale {
            longest_ms: longest.unwrap_or(0).max(10),
        }
    }

    /// Returns the x coordinate of a duration.
    fn position(self, ms: u64) -> f64 {
        let share = (ms.max(1) as f64).ln() / (self.longest_ms as f64).ln();
        4.0 + share * (BAND_WIDTH - 8.0)
    }

    /// Renders the axis labels, one per power of ten.
    pub(super) fn axis(self) -> Html {
        let ticks = (0..=6).map(|power| 10_u64.pow(power));
        html! {
            svg viewBox=(format!("0 0 {BAND_WIDTH} 14")) aria-hidden="true" {
                @for ms in ticks.filter(|ms| *ms <= self.longest_ms) {
                    text x=(coordinate(self.position(ms).min(BAND_WIDTH - 24.0))) y="11" text-anchor=(if ms == 1 { "start" } else { "middle" }) {
                        (Unit::Ms.format(ms))
                    }
                }
            }
        }
    }

    /// Renders the median and the band from the 10th to the 90th percentile.
    pub(super) fn percentile_band(self, spread: &Spread) -> Html {
        let at = |percent| coordinate(self.position(spread.percentile(percent).unwrap_or(0)));
        html! {
            svg viewBox=(format!("0 0 {BAND_WIDTH} 16")) role="img" aria-label=(describe(spread, Unit::Ms)) {
                title { (describe(spread, Unit::Ms)) }
                line.axis x1="0" x2=(BAND_WIDTH) y1="8" y2="8" {}
                line.reach x1=(at(10)) x2=(at(90)) y1="8" y2="8" {}
                circle.median cx=(at(50)) cy="8" r="4" {}
            }
        }
    }
}

/// Renders a sparkline across campaigns, with a dot on the last value. Skips missing values.
pub(super) fn trend(values: &[Option<f64>]) -> Html {
    let (width, height) = (110.0, 28.0);
    let known = values.iter().flatten();
    let max_value = known.clone().copied().fold(f64::MIN, f64::max);
    let min_value = known.copied().fold(f64::MAX, f64::min);
    let position = |(at, value): (usize, &Option<f64>)| {
        let x = 4.0 + at as f64 / (values.len() - 1).max(1) as f64 * (width - 8.0);
        let share = ((*value)? - min_value) / (max_value - min_value).max(f64::EPSILON);
        let y = match max_value > min_value {
            true => height - 4.0 - share * (height - 8.0),
            false => height / 2.0,
        };
        Some((coordinate(x), coordinate(y)))
    };
    let positions: Vec<_> = values.iter().enumerate().filter_map(position).collect();
    let line: Vec<String> = positions.iter().map(|(x, y)| format!("{x},{y}")).collect();
    html! {
        svg.line viewBox=(format!("0 0 {width} {height}")) aria-hidden="true" {
            polyline.trend points=(line.join(" ")) {}
            @if let Some((x, y)) = positions.last() { circle.median cx=(x) cy=(y) r="3" {} }
        }
    }
}

/// Formats an SVG coordinate with one decimal.
fn coordinate(value: f64) -> String {
    format!("{value:.1}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bin_edges_cover_the_whole_range() {
        for (first, last, edges) in [
            (0, 0, &[0, 1][..]),
            (4, 9, &[3, 5, 7, 10]),
            (10, 31, &[10, 15, 20, 30, 50]),
            (7_000, 10_000, &[7_000, 10_000, 15_000]),
        ] {
            assert_eq!(bin_edges(first, last), edges, "{first} to {last}");
        }
    }

    #[test]
    fn durations_are_rounded_down_to_a_readable_unit() {
        let labels = [7, 999, 1_000, 1_250, 59_000, 180_000].map(|ms| Unit::Ms.format(ms));
        assert_eq!(labels, ["7 ms", "999 ms", "1 s", "1.2 s", "59 s", "3 min"]);
    }

    #[test]
    fn a_histogram_counts_every_sample() {
        let mut spread = Spread::default();
        [120, 130, 180, 2_000].iter().for_each(|ms| spread.add(*ms));
        let svg = histogram(&spread, Unit::Ms).into_string();
        for bar in [
            "100 ms to 150 ms: 2",
            "150 ms to 200 ms: 1",
            "2 s to 3 s: 1",
            "median 130 ms",
        ] {
            assert!(svg.contains(bar), "{bar}: {svg}");
        }
    }
}
