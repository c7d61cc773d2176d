//! Reports a campaign's progress, as a progress bar on a terminal or as periodic log lines, and
//! each distinct failure as soon as it is found.

use super::totals::Totals;
use indicatif::{ProgressBar, ProgressStyle};
use std::io::{IsTerminal, Write};
use std::time::{Duration, Instant};
use zabsim_support::clock;

/// The interval between log lines.
const LINE_EVERY: Duration = Duration::from_secs(10);
/// The interval between updates of the progress bar.
const BAR_EVERY: Duration = Duration::from_millis(250);

/// The limits of a campaign. Progress is measured against the limit that the campaign is expected
/// to reach first.
#[derive(Clone, Copy, Debug)]
pub(super) struct Goal {
    /// The total number of runs.
    pub(super) runs: u64,
    /// The time limit in milliseconds, if any.
    pub(super) for_ms: Option<u64>,
    /// The number of runs that start even after that limit.
    pub(super) runs_min: u64,
}

/// How far the campaign had progressed when this process resumed it. The reported rate excludes
/// that work. Both fields are zero for a new campaign.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ResumePoint {
    pub(super) runs: u64,
    pub(super) elapsed_ms: u64,
}

/// The first run with a distinct failure.
#[derive(Clone, Debug)]
pub struct NewFailure {
    /// The failed check and its message.
    pub summary: String,
    /// The command that reproduces the run.
    pub command: String,
}

/// A rate-limited progress reporter.
pub(super) struct Progress<'a> {
    goal: Goal,
    /// The progress bar, or `None` if stderr is not a terminal and progress goes to `log` instead.
    bar: Option<ProgressBar>,
    log: &'a mut dyn Write,
    reported_at: Instant,
    resume_point: ResumePoint,
    /// Whether the campaign has said that it continues after its time limit.
    is_overtime: bool,
}

impl<'a> Progress<'a> {
    /// Creates a reporter. It writes to `log` only if stderr is not a terminal.
    pub(super) fn new(
        goal: Goal,
        resume_point: ResumePoint,
        log: &'a mut dyn Write,
    ) -> Progress<'a> {
        let bar = std::io::stderr().is_terminal().then(|| {
            let style = ProgressStyle::with_template("{bar:20} {percent:>3} %  {wide_msg}");
            let bar = ProgressBar::new(PROGRESS_MAX);
            bar.set_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()));
            bar
        });
        Progress {
            goal,
            bar,
            log,
            reported_at: clock::now(),
            resume_point,
            is_overtime: false,
        }
    }

    /// Reports the current progress, unless the last report is too recent.
    pub(super) fn report(&mut self, totals: &Totals, elapsed_ms: u64) {
        let interval = if self.bar.is_some() {
            BAR_EVERY
        } else {
            LINE_EVERY
        };
        if self.reported_at.elapsed() < interval {
            return;
        }
        self.reported_at = clock::now();
        let rate = self.rate_milli(totals.runs(), elapsed_ms);
        let (position, left_ms) = estimate(self.goal, totals.runs(), elapsed_ms, rate);
        let line = status_line(totals, rate, left_ms);
        match &self.bar {
            Some(bar) => {
                bar.set_message(line);
                bar.set_position(position);
            }
            None => {
                let _ = writeln!(self.log, "{}% {line}", position * 100 / PROGRESS_MAX);
            }
        }
    }

    /// Prints a failure above the progress bar, without a rate limit.
    pub(super) fn announce(&mut self, NewFailure { summary, command }: &NewFailure) {
        let summary = summary.replace('\n', "\n           ");
        self.print(&format!("Found      {summary}\nReproduce  {command}"));
    }

    /// Explains once why the campaign continues after its time limit.
    pub(super) fn announce_overtime(&mut self) {
        if !std::mem::replace(&mut self.is_overtime, true) {
            self.print(
                "Waiting    past the time limit for the last runs, at most until --watchdog",
            );
        }
    }

    fn print(&mut self, text: &str) {
        let mut print = || _ = writeln!(self.log, "{text}").and_then(|()| self.log.flush());
        match &self.bar {
            Some(bar) => bar.suspend(print),
            None => print(),
        }
    }

    /// Returns the rate since the start or resume, in runs per 1,000 seconds.
    fn rate_milli(&self, runs: u64, elapsed_ms: u64) -> u64 {
        let before = self.resume_point;
        let ms = elapsed_ms.saturating_sub(before.elapsed_ms).max(1);
        runs.saturating_sub(before.runs).saturating_mul(1_000_000) / ms
    }

    /// Clears the progress bar.
    pub(super) fn finish(self) {
        if let Some(bar) = self.bar {
            bar.finish_and_clear();
        }
    }
}

/// The progress value of a finished campaign.
const PROGRESS_MAX: u64 = 1_000;

/// Returns the progress out of [`PROGRESS_MAX`] and the estimated remaining milliseconds.
/// `rate_milli` is in runs per 1,000 seconds.
fn estimate(goal: Goal, runs: u64, elapsed_ms: u64, rate_milli: u64) -> (u64, u64) {
    let ms_until =
        |total: u64| total.saturating_sub(runs).saturating_mul(1_000_000) / rate_milli.max(1);
    let by_runs_ms = ms_until(goal.runs);
    let by_time_ms = goal.for_ms.map(|limit_ms| {
        limit_ms
            .saturating_sub(elapsed_ms)
            .max(ms_until(goal.runs_min))
    });
    let left_ms = by_time_ms.map_or(by_runs_ms, |by_time| by_time.min(by_runs_ms));
    let all_ms = u128::from(left_ms) + u128::from(elapsed_ms);
    let position = u128::from(elapsed_ms) * u128::from(PROGRESS_MAX) / all_ms.max(1);
    (position as u64, left_ms)
}

fn status_line(totals: &Totals, rate_milli: u64, left_ms: u64) -> String {
    // Without a run there is no rate from which to estimate the remaining time.
    if totals.runs() == 0 {
        return "waiting for the first run to finish".to_string();
    }
    let failures = match totals.failures() {
        0 => "no failures".to_string(),
        1 => "1 failure".to_string(),
        n => format!("{n} distinct failures"),
    };
    let runs = totals.runs();
    let (rate_milli, unit) = if rate_milli < 1_000 {
        (rate_milli * 60, "min")
    } else {
        (rate_milli, "s")
    };
    let left_s = left_ms.div_ceil(1_000);
    format!(
        "{runs} run{} ({}.{}/{unit}), {} left; {}; {failures}",
        if runs == 1 { "" } else { "s" },
        rate_milli / 1_000,
        rate_milli % 1_000 / 100,
        match left_s {
            0..120 => format!("{left_s} s"),
            120..7_200 => format!("{} min", left_s / 60),
            _ => format!("{} h", left_s / 3_600),
        },
        totals.verdicts(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_estimate_includes_the_runs_that_outlast_the_limit() {
        let goal = Goal {
            runs: u64::MAX,
            for_ms: Some(60_000),
            runs_min: 11,
        };
        assert_eq!(estimate(goal, 1, 40_000, 25).1, 400_000);
        assert_eq!(estimate(goal, 40, 40_000, 1_000).1, 20_000);
    }

    #[test]
    fn progress_uses_the_limit_that_comes_first() {
        let (runs, rate) = (1_000, 10_000);
        let goal = |for_ms| Goal {
            runs,
            for_ms,
            runs_min: 0,
        };
        // 900 runs are left, at 10 a second.
        assert_eq!(estimate(goal(None), 100, 10_000, rate), (100, 90_000));
        assert_eq!(
            estimate(goal(Some(40_000)), 100, 10_000, rate),
            (250, 30_000)
        );
        assert_eq!(
            estimate(goal(Some(400_000)), 100, 10_000, rate),
            (100, 90_000)
        );
        assert_eq!(estimate(goal(None), 1_000, 10_000, rate), (PROGRESS_MAX, 0));
        // An unbounded campaign without runs must not divide by zero or overflow.
        let endless = Goal {
            runs: u64::MAX,
            for_ms: None,
            runs_min: 0,
        };
        assert_eq!(estimate(endless, 0, 0, 0).0, 0);
    }

    #[test]
    fn log_lines_are_rate_limited() {
        let mut log = Vec::new();
        let goal = Goal {
            runs: 10,
            for_ms: None,
            runs_min: 0,
        };
        let mut progress = Progress {
            bar: None,
            ..Progress::new(goal, ResumePoint::default(), &mut log)
        };
        progress.report(&Totals::default(), 10);
        progress.reported_at -= LINE_EVERY;
        progress.report(&Totals::default(), 10_000);
        progress.report(&Totals::default(), 10_001);
        let log = String::from_utf8(log).expect("valid UTF-8");
        assert_eq!(log.lines().count(), 1, "{log}");
        assert!(
            log.ends_with(" waiting for the first run to finish\n"),
            "{log}"
        );
    }
}
