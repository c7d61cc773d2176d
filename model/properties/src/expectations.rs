//! Checks the expectations of a program against its output.

use crate::evaluation::{Evaluation, excerpt};
use crate::observed::{Line, Observed};
use crate::spec::{Expectation, ITEM};
use crate::znodes;
use regex::Regex;
use std::collections::BTreeMap;
use zabsim_types::text::duration;
use zabsim_types::{Time, diagnosis};

/// Checks one expectation of `program`. `compile` compiles its patterns.
pub fn check(
    run: &Observed<'_>,
    program: &str,
    expectation: &Expectation,
    compile: fn(&str) -> Regex,
) -> Evaluation {
    match (expectation, run.healed) {
        (Expectation::NeverPrints(pattern), _) => never_prints(run, program, &compile(pattern)),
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
            let submitted = items(run, program, &compile(submitted));
            let processed = items(
                run,
                processed_by.as_deref().unwrap_or(program),
                &compile(processed),
            );
            all_processed(run, &submitted, &processed, *exactly_once, *within_us)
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
            let times = match_times(run, program, &compile(pattern), *each);
            match every_us {
                Some(every_us) => recurs(run, &times, pattern, *every_us),
                None => prints(run, &times, pattern),
            }
        }
        (
            Expectation::Znode {
                path,
                children,
                within_us,
            },
            Some(healed),
        ) => znodes::exists(run, program, path, *children, healed.plus(*within_us)),
        (
            Expectation::View {
                pattern,
                path,
                of,
                within_us,
            },
            _,
        ) => znodes::views(run, program, &compile(pattern), (path, *of), *within_us),
    }
}

fn never_prints(run: &Observed<'_>, program: &str, pattern: &Regex) -> Evaluation {
    let shown = excerpt(pattern.as_str());
    let first = run
        .output_of(program)
        .find(|line| pattern.is_match(&line.text));
    let failure = first.map(|line| {
        let (who, text) = (&run.author(line).name, excerpt(&line.text));
        let found = diagnosis!(
            "forbidden-line",
            "{who} printed {text}, which matches {shown}"
        );
        (line.at, found.with("pattern", pattern))
    });
    Evaluation::new(
        run.output_of(program).count(),
        format!("lines compared with {shown}"),
    )
    .failing(failure)
}

/// The times of the matching lines, by the name of the copy or program that must print them.
type MatchTimes<'a> = BTreeMap<&'a str, Vec<Time>>;

fn match_times<'a>(
    run: &'a Observed<'_>,
    program: &'a str,
    pattern: &Regex,
    each: bool,
) -> MatchTimes<'a> {
    let owner = |index: usize| {
        if each {
            &*run.instances[index].name
        } else {
            program
        }
    };
    let mut times: MatchTimes<'a> = run
        .copies_of(program)
        .map(|(index, _)| (owner(index), Vec::new()))
        .collect();
    for line in run
        .output_of(program)
        .filter(|line| pattern.is_match(&line.text))
    {
        times.entry(owner(line.instance)).or_default().push(line.at);
    }
    times
}

fn prints(run: &Observed<'_>, times: &MatchTimes<'_>, pattern: &str) -> Evaluation {
    let shown = excerpt(pattern);
    let failure = times
        .iter()
        .find(|(_, times)| times.is_empty())
        .map(|(who, _)| {
            let found = diagnosis!(
                "missing-line",
                "{who} never printed a line that matches {shown}"
            );
            (run.end, found.with("pattern", pattern))
        });
    Evaluation::new(
        times.values().map(Vec::len).sum(),
        format!("lines that match {shown}"),
    )
    .failing(failure)
}

fn recurs(run: &Observed<'_>, times: &MatchTimes<'_>, pattern: &str, every_us: u64) -> Evaluation {
    let (mut examined, mut gaps) = (0, Vec::new());
    for &(from, until) in run
        .fault_free
        .iter()
        .filter(|(from, until)| until.since(*from) >= every_us)
    {
        for (who, times) in times {
            let mut last = from;
            for at in &times[times.partition_point(|at| *at <= from)..] {
                if *at > until.min(last.plus(every_us)) {
                    break;
                }
                (last, examined) = (*at, examined + 1);
            }
            if last.plus(every_us) <= until {
                gaps.push((
                    last,
                    *who,
                    times.first().is_some_and(|first| *first <= last),
                ));
            }
        }
    }
    let shown = excerpt(pattern);
    let failure = gaps.into_iter().min().map(|(last, who, has_printed)| {
        let due = last.plus(every_us);
        let found = diagnosis!(
            "no-progress",
            "{who} printed no line that matches {shown} from {last} to {due}, although no fault \
             was active"
        );
        // Without this field, shrinking could turn a stall into a program that never started.
        let printed = if has_printed { "before" } else { "never" };
        (due, found.with("pattern", pattern).with("printed", printed))
    });
    let detail = format!(
        "lines that match {shown} in fault-free periods of at least {}",
        duration(every_us)
    );
    Evaluation::new(examined, detail).failing(failure)
}

/// The lines that mention each item.
type Items<'a> = BTreeMap<&'a str, Vec<&'a Line>>;

fn items<'a>(run: &'a Observed<'_>, program: &'a str, pattern: &Regex) -> Items<'a> {
    let mut items = Items::new();
    for line in run.output_of(program) {
        if let Some(item) = pattern
            .captures(&line.text)
            .and_then(|found| found.name(ITEM))
        {
            items.entry(item.as_str()).or_default().push(line);
        }
    }
    items
}

fn all_processed(
    run: &Observed<'_>,
    submitted: &Items<'_>,
    processed: &Items<'_>,
    exactly_once: bool,
    within_us: u64,
) -> Evaluation {
    let by = |line: &Line| format!("by {} at {}", run.author(line).name, line.at);
    let repeated = processed
        .iter()
        .filter(|(_, lines)| exactly_once && lines.len() > 1);
    let repeated = repeated
        .min_by_key(|(_, lines)| lines[1].at)
        .map(|(item, lines)| {
            let (item, first, second) = (excerpt(item), by(lines[0]), by(lines[1]));
            (
                lines[1].at,
                diagnosis!(
                    "processed-twice",
                    "item {item} was processed {first}, and again {second}"
                ),
            )
        });
    let (done, mut lost): (Vec<_>, Vec<_>) = submitted
        .iter()
        .partition(|(item, _)| processed.contains_key(*item));
    let is_final = run.have_all_exited();
    lost.retain(|(_, lines)| {
        run.healed.is_some() && (is_final || lines[0].at.plus(within_us) <= run.end)
    });
    let examined = done.len() + lost.len();
    let first_lost = lost
        .iter()
        .min_by_key(|(_, lines)| lines[0].at)
        .map(|(item, lines)| {
            let found = diagnosis!(
                "never-processed",
                "item {} was submitted {} and never processed ({} of {examined} items)",
                excerpt(item),
                by(lines[0]),
                lost.len()
            );
            (run.end, found)
        });
    let detail = format!(
        "submitted items; {} more were pending",
        submitted.len() - examined
    );
    Evaluation::new(examined, detail).failing(repeated.into_iter().chain(first_lost))
}
