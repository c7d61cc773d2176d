//! Checks a program's declared expectations against its output and ZooKeeper's tree.
//!
//! A scenario can run several instances of a program, which are called *copies*.

use crate::evaluation::{EXCERPT_CHARS_MAX, Evaluation, excerpt, line_field};
use crate::observed::{Line, Observed};
use crate::spec::{Expectation, ITEM};
use crate::znodes;
use regex::Regex;
use std::collections::BTreeMap;
use zabsim_types::text::{duration, short};
use zabsim_types::timeline::deadline_after;
use zabsim_types::{Time, diagnosis};

/// Checks one expectation of `program`. `compile` turns the expectation's patterns into regular
/// expressions.
pub fn check(
    run: &Observed<'_>,
    program: &str,
    expectation: &Expectation,
    compile: fn(&str) -> Regex,
) -> Evaluation {
    match (expectation, run.healed) {
        (Expectation::NeverPrints(pattern), _) => {
            check_never_printed(run, program, &compile(pattern))
        }
        (
            Expectation::Items {
                submitted,
                processed,
                processed_by,
                exactly_once,
                within_us,
            },
            _,
        ) => {
            let submitted = lines_by_item(run, program, &compile(submitted));
            let processor = processed_by.as_deref().unwrap_or(program);
            let processed = lines_by_item(run, processor, &compile(processed));
            check_processed(
                run,
                &submitted,
                (processor, &processed),
                *exactly_once,
                *within_us,
            )
        }
        (_, None) => Evaluation::new(0, "not checked: the run had already failed or ended early"),
        (
            Expectation::Prints {
                pattern,
                each,
                every_us,
            },
            _,
        ) => {
            let printers = required_printers(run, program, &compile(pattern), *each);
            let once = check_printed(run, &printers, pattern);
            let Some(every_us) = every_us else {
                return once;
            };
            let mut recurring = check_recurring(run, &printers, pattern, *every_us);
            if recurring.failures.is_empty() {
                (recurring.failures, recurring.repeats) = (once.failures, once.repeats);
            }
            recurring
        }
        (
            Expectation::Znode {
                path,
                children,
                within_us,
            },
            Some(healed),
        ) => znodes::check_exists(run, program, (path, *children), healed, *within_us),
        (
            Expectation::View {
                pattern,
                path,
                of,
                within_us,
            },
            _,
        ) => znodes::check_views(run, program, &compile(pattern), (path, *of), *within_us),
    }
}

fn check_never_printed(run: &Observed<'_>, program: &str, pattern: &Regex) -> Evaluation {
    let quoted_pattern = excerpt(pattern.as_str());
    let lines = run.output_of(program).filter(|line| line.matches(pattern));
    let failures = lines.map(|line| {
        let (who, text) = (&run.author(line).name, excerpt(&line.text));
        let found = diagnosis!(
            ForbiddenLine,
            "{who} printed {text}, which matches {quoted_pattern}"
        )
        .about_host(who);
        // One pattern, such as `ERROR`, can match the messages of several bugs.
        let found = found.with("line", line_field(&line.text));
        (line.at, found.with("pattern", pattern))
    });
    Evaluation::new(
        run.output_of(program).count(),
        format!("lines compared with {quoted_pattern}"),
    )
    .failing_once_each(failures)
}

/// A program, or one of its copies, that must print a matching line.
struct Printer<'a> {
    name: &'a str,
    /// The times at which the printer printed a matching line, in ascending order.
    times: Vec<Time>,
    /// When the printer exited, or `None` if it ran until the end.
    exited_at: Option<Time>,
    /// Whether the printer is allowed to exit. If so, it need not print after its exit.
    may_exit: bool,
}

/// Returns the printers that must print `pattern`: each copy of `program` if `each` is set, and
/// always the program as a whole, which comes last.
fn required_printers<'a>(
    run: &'a Observed<'_>,
    program: &'a str,
    pattern: &Regex,
    each: bool,
) -> Vec<Printer<'a>> {
    let lines: Vec<&Line> = run
        .output_of(program)
        .filter(|line| line.matches(pattern))
        .collect();
    let copies = run
        .copies_of(program)
        .filter(|_| each)
        .map(|(index, copy)| {
            let own_lines = lines.iter().filter(|line| line.instance == index);
            Printer {
                name: &copy.name,
                times: own_lines.map(|line| line.at).collect(),
                exited_at: copy.exited_at,
                may_exit: true,
            }
        });
    let last_exit = run
        .copies_of(program)
        .try_fold(Time::ZERO, |last, (_, copy)| {
            Some(last.max(copy.exited_at?))
        });
    let whole_program = Printer {
        name: program,
        times: lines.iter().map(|line| line.at).collect(),
        exited_at: last_exit,
        may_exit: run.jobs.contains(program),
    };
    copies.chain([whole_program]).collect()
}

/// Checks that every printer printed a matching line at least once.
fn check_printed(run: &Observed<'_>, printers: &[Printer<'_>], pattern: &str) -> Evaluation {
    let quoted_pattern = excerpt(pattern);
    let silent = printers.iter().filter(|printer| printer.times.is_empty());
    let failures = silent.map(|Printer { name, .. }| {
        let found = diagnosis!(
            MissingLine,
            "{name} never printed a line that matches {quoted_pattern}"
        )
        .about_host(name);
        (run.end, found.with("pattern", pattern))
    });
    let examined = printers.last().map_or(0, |program| program.times.len());
    Evaluation::new(examined, format!("lines that match {quoted_pattern}")).failing_first(failures)
}

impl Printer<'_> {
    /// Returns the times of the matching lines from `from` to `until`, inclusive.
    fn times_in(&self, (from, until): (Time, Time)) -> impl Iterator<Item = Time> {
        let first = self.times.partition_point(|at| *at < from);
        self.times[first..]
            .iter()
            .copied()
            .take_while(move |at| *at <= until)
    }

    /// Finds the first gap of `every_us` microseconds without a matching line between `from` and
    /// `until`. Returns the gap's start, or `None` if there is no gap. The time of `preemptions`
    /// does not count.
    fn first_gap(
        &self,
        (from, until): (Time, Time),
        every_us: u64,
        preemptions: &[(Time, u64)],
    ) -> Option<Time> {
        let is_late = |last: Time, at: Time| {
            let due = last.plus(every_us);
            at > due && at > deadline_after(preemptions, last, due)
        };
        let allowed_exit = self.exited_at.filter(|_| self.may_exit);
        let until = allowed_exit.map_or(until, |exit| exit.min(until));
        let mut last = from;
        for at in self.times_in((from, until)) {
            if is_late(last, at) {
                break;
            }
            last = at;
        }
        is_late(last, until.plus(1)).then_some(last)
    }
}

/// Checks that, while no fault is active, every printer prints a matching line at least once every
/// `every_us` microseconds.
fn check_recurring(
    run: &Observed<'_>,
    printers: &[Printer<'_>],
    pattern: &str,
    every_us: u64,
) -> Evaluation {
    let (mut examined, mut gaps) = (0, Vec::new());
    let periods = run.fault_free.iter().copied();
    for period in periods.filter(|(from, until)| until.since(*from) >= every_us) {
        examined += printers
            .last()
            .map_or(0, |program| program.times_in(period).count());
        for printer in printers {
            gaps.extend(
                printer
                    .first_gap(period, every_us, &run.preemptions)
                    .map(|start| (start, printer)),
            );
        }
    }
    // The run stops early once all programs have exited. A program that must keep printing would
    // have printed nothing in the remaining time, so count the end of the run as the start of a
    // gap.
    if run.have_all_exited() {
        let required = printers.iter().filter(|printer| !printer.may_exit);
        gaps.extend(required.map(|printer| (run.end, printer)));
    }
    let quoted_pattern = excerpt(pattern);
    gaps.sort_by_key(|(start, _)| *start);
    let failures = gaps.into_iter().map(|(start, printer)| {
        let due = start.plus(every_us);
        let reason = match printer.exited_at.is_some_and(|exit| exit < due) {
            true => "because it exited; if it is meant to finish, set `kind = \"job\"`",
            false => "although no fault was active",
        };
        let previous = printer.times.iter().rfind(|at| **at <= start);
        let earlier = previous.filter(|at| **at < start);
        let earlier = earlier.map_or(String::new(), |at| format!("; the last one was at {at}"));
        let mut found = diagnosis!(
            NoProgress,
            "{} printed no line that matches {quoted_pattern} from {start} to {due}, \
             {reason}{earlier}",
            printer.name
        )
        .about_host(printer.name);
        found.cause.progress_at = previous.copied();
        // `printed` becomes part of the failure's fingerprint. Without it, shrinking could turn a
        // stall into a program that never started.
        let printed = if previous.is_some() {
            "before"
        } else {
            "never"
        };
        (
            due.min(run.end),
            found.with("pattern", pattern).with("printed", printed),
        )
    });
    let detail = format!(
        "lines that match {quoted_pattern} in fault-free periods of at least {}",
        duration(every_us)
    );
    Evaluation::new(examined, detail).failing_first(failures)
}

/// The number of the oldest lost items that are reported.
const LOST_MAX: usize = 2_000;

/// The lines that mention each item.
type Items<'a> = BTreeMap<&'a str, Vec<&'a Line>>;

/// Groups the lines of `program` that match `pattern` by the text of the capture group `item`.
fn lines_by_item<'a>(run: &'a Observed<'_>, program: &'a str, pattern: &Regex) -> Items<'a> {
    let mut items = Items::new();
    for line in run.output_of(program) {
        if let Some(item) = line.capture(pattern, ITEM) {
            items.entry(item).or_default().push(line);
        }
    }
    items
}

/// Checks that every submitted item was processed, and only once if `exactly_once` is set. An item
/// submitted in the last `within_us` of the run may still be pending, and so may one that a check
/// command started too early to see.
fn check_processed(
    run: &Observed<'_>,
    submitted: &Items<'_>,
    (processor, processed): (&str, &Items<'_>),
    exactly_once: bool,
    within_us: u64,
) -> Evaluation {
    let author_and_time = |line: &Line| format!("by {} at {}", run.author(line).name, line.at);
    let repeated = processed.iter().filter(|_| exactly_once);
    let mut repeated = Vec::from_iter(
        repeated.flat_map(|(item, lines)| lines.windows(2).map(move |it| (item, it))),
    );
    repeated.sort_by_key(|(_, lines)| lines[1].at);
    let repeated = repeated.into_iter().map(|(item, lines)| {
        let name = short(item.to_string(), EXCERPT_CHARS_MAX);
        let (item, first, second) = (
            excerpt(item),
            author_and_time(lines[0]),
            author_and_time(lines[1]),
        );
        (
            lines[1].at,
            diagnosis!(
                ProcessedTwice,
                "item {item} was processed {first}, and again {second}"
            )
            .about_host(&run.author(lines[0]).name)
            .about_host(&run.author(lines[1]).name)
            .with_item(name),
        )
    });
    let (done, mut lost): (Vec<_>, Vec<_>) = submitted
        .iter()
        .partition(|(item, _)| processed.contains_key(*item));
    let is_final = run.have_all_exited();
    let starts = run.copies_of(processor).filter_map(|it| it.1.first_start);
    let read_at = starts.min().filter(|_| run.checks.contains(processor));
    lost.retain(|(_, lines)| {
        run.healed.is_some()
            && (is_final || lines[0].at.plus(within_us) <= run.end)
            && read_at.is_none_or(|it| lines[0].at <= it)
    });
    let examined = done.len() + lost.len();
    lost.sort_by_key(|(_, lines)| lines[0].at);
    // Each loss needs its own explanation. The newest may follow the fault that explains the others.
    let reported = lost
        .iter()
        .take(LOST_MAX)
        .chain(lost.iter().skip(LOST_MAX).last());
    let first_lost = reported.map(|(item, lines)| {
        let found = diagnosis!(
            NeverProcessed,
            "item {} was submitted {} and never processed ({} of {examined} items)",
            excerpt(item),
            author_and_time(lines[0]),
            lost.len()
        )
        .about_host(&run.author(lines[0]).name)
        .with_progress(lines[0].at)
        .with_item(short(item.to_string(), EXCERPT_CHARS_MAX));
        let others = run
            .copies_of(processor)
            .filter(|it| it.0 != lines[0].instance);
        (
            run.end,
            others.fold(found, |found, it| found.about_host(&it.1.name)),
        )
    });
    let detail = format!(
        "submitted items; {} more were pending",
        submitted.len() - examined
    );
    Evaluation::new(examined, detail)
        .failing_first(repeated)
        .failing_first(first_lost)
}
