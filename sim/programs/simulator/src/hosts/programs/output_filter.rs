//! Selects the lines of a program's output that a run records.
//!
//! The beginning of the output is recorded in full. After that, every line is still matched, but
//! only the lines that can change a verdict are recorded, and the last lines before each exit. The
//! checks after the run therefore give the same result as they would for the whole output, within
//! the precision of [`SAMPLES_PER_INTERVAL`], and so does a replay.

use crate::spec::Expectation;
use crate::spec::programs::{ProgramSpec, regex};
use regex::Regex;
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::mem::take;
use zabsim_engine::spec::lines::{plain_line, without_escapes};
use zabsim_properties::{DISTINCT_MAX, VIEW, sanitizers};
use zabsim_types::{Time, normalized};

/// The amount of one copy's output that is recorded in full.
const BEGINNING: Amount = Amount {
    lines: 100_000,
    bytes: 8 << 20,
};

/// The amount that may be recorded in total, including the beginning.
const RECORDED_MAX: Amount = Amount {
    lines: 600_000,
    bytes: 72 << 20,
};

/// The number of last lines that are recorded of stdout, and separately of stderr.
const LAST_LINES: usize = 200;
/// The size to which the buffer of the last lines is trimmed, in bytes.
const LAST_BYTES: usize = 32 << 10;

/// The start of the lines that a host writes for the pytest or JUnit process, which reads them from
/// the saved run.
const FRONT_END_PREFIX: &str = "zabsim: ";

/// A pattern that must recur is recorded at most this many times per interval. A gap can therefore
/// appear longer than it was, by at most this fraction of the interval.
const SAMPLES_PER_INTERVAL: u64 = 1_000;

/// A number of lines with their total length.
#[derive(Clone, Copy, Default)]
struct Amount {
    lines: u64,
    bytes: u64,
}

impl Amount {
    fn is_below(self, limit: Amount) -> bool {
        self.lines < limit.lines && self.bytes < limit.bytes
    }
}

/// The matches of a pattern that a check needs.
#[derive(Clone)]
enum Needed {
    /// Only the first one.
    First,
    /// The first of each form, as far as the check lists them. This holds the forms so far.
    Distinct(BTreeSet<String>),
    /// One in each period of `period_us` microseconds. `next` is the earliest time of the next one.
    Samples { period_us: u64, next: Time },
    /// Each one whose view differs from the previous view, which this holds.
    Changes(Option<String>),
    /// All of them.
    All,
}

/// The state of one copy's output.
#[derive(Clone, Default)]
pub(crate) struct OutputFilter {
    /// The patterns of the expectations about this output.
    rules: Vec<(Regex, Needed)>,
    /// The patterns on which the simulator itself acts, such as those of claims.
    triggers: Vec<Regex>,
    /// Whether pytest or JUnit runs the program, and reads its lines with `FRONT_END_PREFIX`.
    has_front_end: bool,
    recorded: Amount,
    /// Selects the lines of a sanitizer's first reports.
    report: sanitizers::Selector,
    /// The number of lines that have been omitted since the last call of `take_omitted`.
    omitted: u64,
    /// The last omitted lines of stdout and the log files, and those of stderr.
    last_lines: [Vec<u8>; 2],
}

impl OutputFilter {
    /// Creates the filter for a copy of `program`, which is one of `all`.
    pub(crate) fn new(program: &ProgramSpec, all: &[ProgramSpec], ready: Option<&Regex>) -> Self {
        let mut rules = Vec::new();
        for owner in all {
            let is_own = owner.name == program.name;
            for expectation in &owner.host.expectations {
                rules.extend(needs(expectation, is_own, &program.name));
            }
        }
        let claims = program.claims.iter();
        let claims = claims.flat_map(|claim| std::iter::once(&claim.from).chain(&claim.until));
        let triggers = claims.map(|it| regex(it)).chain(ready.cloned());
        OutputFilter {
            rules,
            triggers: triggers.collect(),
            has_front_end: (0..program.claims.len()).any(|rule| program.host.claim(rule).framework),
            ..OutputFilter::default()
        }
    }

    /// Whether the output is so long that lines are omitted.
    fn is_selective(&self) -> bool {
        !self.recorded.is_below(BEGINNING)
    }

    /// Whether the lines that the checks need exceed the limit.
    pub(crate) fn is_exhausted(&self) -> bool {
        !self.recorded.is_below(RECORDED_MAX)
    }

    /// Returns whether to record `line`, which has no line terminator. `has_effect` is whether the
    /// simulator acts on the line.
    pub(crate) fn admits(
        &mut self,
        now: Time,
        is_error: bool,
        line: &str,
        has_effect: bool,
    ) -> bool {
        let plain = &*plain_line(line);
        let is_for_front_end = self.has_front_end && plain.contains(FRONT_END_PREFIX);
        if is_for_front_end && !has_effect {
            // The front end takes the lines that follow for a traceback.
            self.last_lines[usize::from(is_error)].clear();
        }
        let mut is_needed =
            self.report.keeps(plain) || has_effect || is_for_front_end || !self.is_selective();
        // The last lines are recorded late, which must not mislead a check.
        let mut may_be_late = !sanitizers::starts_report(plain);
        self.rules.retain_mut(|(pattern, needed)| {
            if !pattern.is_match(plain) {
                return true;
            }
            may_be_late = false;
            is_needed |= needed.takes(now, pattern, plain);
            !matches!(needed, Needed::First)
        });
        if is_needed {
            self.recorded.lines += 1;
            self.recorded.bytes += line.len() as u64;
        } else if may_be_late {
            self.omit(is_error, &format!("{line}\n"));
        } else {
            self.omitted += 1;
        }
        is_needed
    }

    /// Returns `lines` as text if only the patterns can make one of them matter. Such lines may be
    /// passed to [`omit_unmatched`](Self::omit_unmatched), which is much faster than `admits`.
    pub(crate) fn as_ordinary<'a>(&self, lines: &'a [u8]) -> Option<&'a str> {
        let is_in_report = self.report.is_open();
        let text = (self.is_selective() && !is_in_report).then(|| str::from_utf8(lines).ok())??;
        let is_plain = matches!(without_escapes(text), Cow::Borrowed(_))
            && (text.is_ascii() || !text.contains('\u{feff}'));
        let is_special = sanitizers::may_be_mentioned(text)
            || self.has_front_end && text.contains(FRONT_END_PREFIX);
        (is_plain && !is_special).then_some(text)
    }

    /// Omits the complete `lines` up to the first that matches a pattern, and returns the rest.
    pub(crate) fn omit_unmatched<'a>(&mut self, is_error: bool, lines: &'a str) -> &'a str {
        let patterns = (self.rules.iter().map(|(pattern, _)| pattern)).chain(&self.triggers);
        let is_unmatched = |line: &&str| {
            let line = line.trim_end_matches(['\n', '\r']);
            !patterns.clone().any(|pattern| pattern.is_match(line))
        };
        let length = match patterns.clone().next() {
            None => lines.len(),
            Some(_) => (lines.split_inclusive('\n').take_while(is_unmatched))
                .map(str::len)
                .sum(),
        };
        let (unmatched, rest) = lines.split_at(length);
        self.omit(is_error, unmatched);
        rest
    }

    /// Counts complete `lines` as omitted, and keeps them as the last lines so far.
    fn omit(&mut self, is_error: bool, lines: &str) {
        self.omitted += memchr::memchr_iter(b'\n', lines.as_bytes()).count() as u64;
        let last = &mut self.last_lines[usize::from(is_error)];
        last.extend_from_slice(lines.as_bytes());
        if last.len() > 2 * LAST_BYTES {
            let excess = last.len() - LAST_BYTES;
            let end = memchr::memchr(b'\n', &last[excess..]);
            last.drain(..end.map_or(last.len(), |end| excess + end + 1));
        }
    }

    /// Ends the output of one start of the program. Returns the number of lines that stay omitted,
    /// and the last lines to record, each with whether it is from stderr.
    pub(crate) fn take_omitted(&mut self) -> (u64, Vec<(bool, String)>) {
        for (_, needed) in &mut self.rules {
            if let Needed::Changes(previous) = needed {
                *previous = None;
            }
        }
        let mut last = Vec::new();
        for (is_error, bytes) in [false, true].into_iter().zip(take(&mut self.last_lines)) {
            let text = String::from_utf8_lossy(&bytes);
            let lines = Vec::from_iter(text.lines().rev().take(LAST_LINES));
            last.extend(lines.iter().rev().map(|line| (is_error, line.to_string())));
        }
        (take(&mut self.omitted) - last.len() as u64, last)
    }
}

/// The patterns of `expectation` that apply to the output of `program`. `is_own` is whether that
/// program declares the expectation.
fn needs(expectation: &Expectation, is_own: bool, program: &str) -> Vec<(Regex, Needed)> {
    let needed = || match expectation {
        Expectation::NeverPrints(_) => Needed::Distinct(BTreeSet::new()),
        Expectation::Prints { every_us: None, .. } => Needed::First,
        Expectation::Prints {
            every_us: Some(every_us),
            ..
        } => Needed::Samples {
            period_us: (every_us / SAMPLES_PER_INTERVAL).max(1),
            next: Time::ZERO,
        },
        Expectation::View { .. } => Needed::Changes(None),
        _ => Needed::All,
    };
    let patterns = match expectation {
        Expectation::Items {
            submitted,
            processed,
            processed_by: Some(processor),
            ..
        } => vec![
            (submitted.as_str(), is_own),
            (processed.as_str(), processor == program),
        ],
        _ => Vec::from_iter(expectation.patterns().iter().map(|(it, _)| (*it, is_own))),
    };
    let applicable = patterns.into_iter().filter(|(_, applies)| *applies);
    applicable.map(|(it, _)| (regex(it), needed())).collect()
}

impl Needed {
    /// Returns whether the check needs `line`, which matches `pattern`.
    fn takes(&mut self, now: Time, pattern: &Regex, line: &str) -> bool {
        match self {
            Needed::First | Needed::All => true,
            Needed::Distinct(forms) => {
                forms.len() <= DISTINCT_MAX && forms.insert(normalized(line))
            }
            Needed::Samples { next, .. } if now < *next => false,
            Needed::Samples { period_us, next } => {
                *next = now.plus(*period_us);
                true
            }
            Needed::Changes(previous) => {
                let view = pattern.captures(line).and_then(|found| found.name(VIEW));
                let view = view.map(|view| view.as_str().to_owned());
                std::mem::replace(previous, view) != *previous
            }
        }
    }
}
