//! Derives claims from a program's output. A *claim* is the program's statement that it holds a
//! resource, such as a lock or leadership. The scenario's rules give the patterns of the lines that
//! start and end each claim. A *polled* rule reads the result of a command that runs periodically,
//! instead of the program's output.

use crate::spec::programs::{ClaimSpec, WHAT, regex};
use crate::spec::{ClaimOptions, HostOptions};
use regex::Regex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use zabsim_engine::environment::external::ProgramEvent;
use zabsim_engine::environment::host_event::{ClaimChange, HostEvent};
use zabsim_engine::spec::Lapse;
use zabsim_engine::spec::lines::plain_line;
use zabsim_programs::END_OF_PROBE;
use zabsim_properties::TOKEN;
use zabsim_types::UNLIMITED_GRACE_US;

/// Extracts claims from the output lines of one program.
#[derive(Default)]
pub(crate) struct ClaimReader {
    rules: Vec<Rule>,
}

/// A compiled [`ClaimSpec`], with the resources that the program currently holds under it.
struct Rule {
    /// The rule's index in the program's claims.
    index: usize,
    /// The claimed resource, or `None` if the patterns capture its name.
    what: Option<Arc<str>>,
    /// Matches the lines that start a claim.
    from: Regex,
    /// Matches the lines that release a claim. With `None`, no line does.
    until: Option<Regex>,
    /// The condition that ends a claim without a release, if any.
    lapse: Option<Lapse>,
    /// Time allowed for the program to notice that it lost a claim. `None` means the default.
    grace_us: Option<u64>,
    options: ClaimOptions,
    /// Whether the resource may have several holders at a time. If so, the check `holders` applies
    /// instead of `one-holder`.
    may_overlap: bool,
    /// The number of unreleased acquisitions of each resource. For a polled claim, it is the number
    /// of matches in the current poll.
    held: BTreeMap<Arc<str>, u32>,
}

impl ClaimReader {
    /// Compiles a program's claim rules. `overlapping` lists the resources that may have several
    /// holders at a time, according to the rules of any program. A `None` entry comes from a rule
    /// whose patterns capture the resource's name, so that entry stands for every resource.
    pub(crate) fn new(
        specs: &[ClaimSpec],
        host: &HostOptions,
        overlapping: &BTreeSet<Option<&str>>,
    ) -> ClaimReader {
        let rules = specs.iter().enumerate().map(|(index, spec)| Rule {
            index,
            what: spec.what.as_deref().map(Into::into),
            from: regex(&spec.from),
            until: spec.until.as_deref().map(regex),
            lapse: spec.lapse,
            grace_us: spec.grace_us,
            options: host.claim(index).clone(),
            may_overlap: match spec.what.as_deref() {
                None => !overlapping.is_empty(),
                what => overlapping.contains(&what) || overlapping.contains(&None),
            },
            held: BTreeMap::new(),
        });
        ClaimReader {
            rules: rules.collect(),
        }
    }

    /// Drops all held claims because the program has ended, and returns their [`ClaimChange`]s.
    pub(crate) fn release_all(&mut self) -> Vec<ProgramEvent> {
        let mut events = Vec::new();
        for rule in &mut self.rules {
            let held = std::mem::take(&mut rule.held);
            events.extend(
                held.keys()
                    .filter_map(|what| rule.change_event(what, false, None)),
            );
        }
        events
    }

    /// Returns the events for the claims that an output line starts or releases.
    pub(crate) fn read(&mut self, line: &str) -> Vec<ProgramEvent> {
        self.apply(line, |rule| rule.options.poll.is_none())
    }

    /// Whether an output line matches the `from` pattern of a claim.
    pub(crate) fn starts_claim(&self, line: &str) -> bool {
        let mut printed = self.rules.iter().filter(|rule| rule.options.poll.is_none());
        printed.any(|rule| rule.from.is_match(&plain_line(line)))
    }

    /// Like [`read`](Self::read), but for a line of the poll results of the rule `index`. The end
    /// of a poll releases every resource that the poll did not match.
    pub(crate) fn read_polled(&mut self, index: usize, line: &str) -> Vec<ProgramEvent> {
        let Some(rule) = self.rules.get_mut(index).filter(|_| !line.is_empty()) else {
            return Vec::new();
        };
        if line != END_OF_PROBE {
            return self.apply(line, |rule| rule.index == index);
        }
        let unmatched = rule
            .held
            .iter_mut()
            .filter_map(|(what, matches)| (std::mem::take(matches) == 0).then(|| what.clone()));
        let ended: Vec<_> = unmatched.collect();
        self.release(index, ended)
    }

    /// Matches a line against the selected rules, and returns the resulting events.
    fn apply(&mut self, line: &str, is_selected: impl Fn(&Rule) -> bool) -> Vec<ProgramEvent> {
        let mut events = Vec::new();
        if self.rules.is_empty() {
            return events;
        }
        let plain = plain_line(line);
        // Try the raw line too, because a pattern that spells out escape sequences cannot match the
        // plain one.
        let forms = [&*plain, line];
        let forms = &forms[..if forms[0] == line { 1 } else { 2 }];
        for index in 0..self.rules.len() {
            let rule = &mut self.rules[index];
            if is_selected(rule) {
                events.extend(match rule.ended_by(forms) {
                    Some(ended) => self.release(index, ended),
                    None => rule.acquire(forms).unwrap_or_default(),
                });
            }
        }
        events
    }

    /// Releases the `ended` resources of the rule `index`, and returns the resulting events.
    fn release(&mut self, index: usize, ended: Vec<Arc<str>>) -> Vec<ProgramEvent> {
        let mut events = Vec::new();
        for what in ended {
            self.rules[index].held.remove(&what);
            events.extend(self.rules[index].change_event(&what, false, None));
            // Do not report a release if another rule still holds the resource, as after a
            // downgrade from a write lock to a read lock.
            if !self
                .rules
                .iter()
                .any(|rule| rule.may_overlap && rule.held.contains_key(&what))
            {
                events.push(ProgramEvent::Releases(what));
            }
        }
        events
    }
}

/// In these methods, `forms` holds the variants of one line: first without ANSI escape sequences,
/// then the raw line if it differs.
impl Rule {
    /// Returns the resources that the line releases, or `None` if it does not match `until`.
    fn ended_by(&mut self, forms: &[&str]) -> Option<Vec<Arc<str>>> {
        let until = self.until.as_ref()?;
        let found = forms.iter().find_map(|line| until.captures(line))?;
        let Some(what) = found
            .name(WHAT)
            .map(|what| what.as_str())
            .or(self.what.as_deref())
        else {
            // A release that names no resource ends all claims of this rule.
            return Some(self.held.keys().cloned().collect());
        };
        Some(match self.held.get_mut(what) {
            None => Vec::new(),
            Some(depth) if self.options.reentrant && *depth > 1 => {
                *depth -= 1;
                Vec::new()
            }
            Some(_) => vec![what.into()],
        })
    }

    /// Starts or renews a claim and returns the resulting events. Returns `None` if the line does
    /// not match `from` or names no resource.
    fn acquire(&mut self, forms: &[&str]) -> Option<Vec<ProgramEvent>> {
        let (line, found) = forms
            .iter()
            .find_map(|line| Some((*line, self.from.captures(line)?)))?;
        let group = |name| found.name(name).map(|text| text.as_str());
        let what = self.what.clone().or_else(|| group(WHAT).map(Into::into))?;
        *self.held.entry(what.clone()).or_default() += 1;
        let mut events = Vec::from_iter(self.change_event(&what, true, group(TOKEN)));
        let before = &line[..found.get(0)?.start()];
        let own_grace_us = stated_grace_us(before).filter(|_| self.options.framework);
        events.push(ProgramEvent::Claims {
            what,
            line: line.into(),
            grace_us: self
                .may_overlap
                .then_some(UNLIMITED_GRACE_US)
                .or(own_grace_us)
                .or(self.grace_us),
            lapse: self.lapse,
        });
        Some(events)
    }

    /// Returns the event that tells the checks `holders` and `fencing-tokens` whether `what` is now
    /// `held`. Returns `None` if neither check applies to this rule.
    fn change_event(&self, what: &str, held: bool, token: Option<&str>) -> Option<ProgramEvent> {
        (self.may_overlap || self.options.fencing).then(|| {
            let token = token.filter(|_| self.options.fencing).map(String::from);
            HostEvent::Claim(ClaimChange {
                rule: self.index,
                what: what.into(),
                held,
                token,
            })
            .into()
        })
    }
}

/// Reads the grace period that a test framework prints `before` a claim, as in `[grace 1200ms] `.
fn stated_grace_us(before: &str) -> Option<u64> {
    let (_, ms) = before.strip_suffix("ms] ")?.rsplit_once("[grace ")?;
    Some(u64::from(ms.parse::<u32>().ok()?) * 1000)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the resources that `lines` claim (`+`) and release (`-`) under one rule. `what` is
    /// the rule's resource, and `from` and `until` are its patterns.
    fn read(what: Option<&str>, from: &str, until: Option<&str>, lines: &[&str]) -> String {
        let specs = [ClaimSpec {
            what: what.map(String::from),
            from: from.to_string(),
            until: until.map(String::from),
            lapse: None,
            grace_us: None,
            within_us: None,
        }];
        let mut reader = ClaimReader::new(&specs, &HostOptions::default(), &BTreeSet::new());
        let events = lines.iter().flat_map(|line| reader.read(line));
        let changes = events.map(|event| match event {
            ProgramEvent::Claims { what, .. } => format!("+{what}"),
            ProgramEvent::Releases(what) => format!("-{what}"),
            other => panic!("expected a claim: {other:?}"),
        });
        changes.collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn matching_output_lines_begin_and_end_a_claim() {
        let lines = [
            "I am master now",
            "working",
            "lost mastership",
            "lost mastership",
        ];
        let until = Some("^(lost|gave up) mastership$");
        assert_eq!(
            read(Some("office"), "^I am master now$", until, &lines),
            "+office -office"
        );
        // Without `until`, the simulator ends the claim when the program ends.
        assert_eq!(
            read(Some("office"), "^I am master", None, &lines),
            "+office"
        );
        // A releasing line may also match `from`.
        let lines = ["master", "no longer master"];
        assert_eq!(
            read(Some("office"), "master", Some("no longer"), &lines),
            "+office -office"
        );
    }

    #[test]
    fn escape_sequences_are_ignored_unless_the_pattern_has_them() {
        for line in [
            "\x1b[32mown a\x1b[0m",
            "\x1b[1;38;5;208mown\x1b[m \x1b[38:2::1:2:3ma\x1b[K",
            "own a\x1b(B\x1b[m\x0f",
            "\x1b]0;title\x07own \x1b]8;;file:///a\x1b\\a\x1b]8;;\x1b\\",
            "own a\r\x1b[0m",
        ] {
            let lines = [line, "\x1b[31mdrop a\x1b[0m"];
            let found = read(
                None,
                "^own (?<what>.+)$",
                Some("^drop (?<what>.+)$"),
                &lines,
            );
            assert_eq!(found, "+a -a", "{line:?}");
        }
        let lines = ["\x1b[31mleader", "\x1b[32mleader"];
        assert_eq!(read(Some("a"), r"^\x1b\[32mleader", None, &lines), "+a");
    }

    #[test]
    fn a_capture_group_names_the_resource() {
        let lines = [
            "own shard 1",
            "own shard 2",
            "drop shard 1",
            "drop shard 7",
            "session lost",
        ];
        let until = Some("^drop (?<what>.+)$|^session lost$");
        assert_eq!(
            read(None, "^own (?<what>.+)$", until, &lines),
            "+shard 1 +shard 2 -shard 1 -shard 2"
        );
    }
}
