//! Detects claim patterns that never match. A *claim pattern* matches the output lines in which a
//! program reports that it holds a resource. With a typo in the pattern, every run would pass
//! without checking mutual exclusion.

use crate::spec::programs::{ClaimSpec, regex};
use regex::Regex;
use std::collections::{BTreeMap, BTreeSet};
use zabsim_types::text::quoted;
use zabsim_types::{HistoryEvent, HistoryKind};

/// The claim patterns that have not matched in any run so far. Each entry is a pattern and its
/// resource, which is `None` if the pattern can claim any resource.
#[derive(Debug)]
pub struct Unclaimed(Vec<(Regex, Option<String>)>);

impl Unclaimed {
    /// Starts with every pattern unmatched.
    ///
    /// # Panics
    /// Panics if a pattern is not a valid regular expression.
    pub fn new<'a>(specs: impl IntoIterator<Item = &'a ClaimSpec>) -> Unclaimed {
        let rule = |spec: &ClaimSpec| (regex(&spec.from), spec.what.clone());
        Unclaimed(specs.into_iter().map(rule).collect())
    }

    /// Marks the patterns that made a claim in `history` as matched.
    ///
    /// If a resource has several claimants, a claim that is made and released at the same instant
    /// does not count. A program that buffers its output produces such claims, because it prints
    /// each claim together with its release. They cannot reveal an overlap between holders.
    pub fn see(&mut self, history: &[HistoryEvent]) {
        if self.0.is_empty() {
            return;
        }
        let claims = history.iter().filter_map(|event| match &event.kind {
            HistoryKind::Claim(claim) => Some((event, claim)),
            _ => None,
        });
        let mut claimants: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        for (_, claim) in claims.clone() {
            claimants.entry(&claim.what).or_default().insert(&claim.who);
        }
        let mut next_release = BTreeMap::new();
        for (event, claim) in claims.rev() {
            let key = (&claim.who, &claim.what);
            if !claim.held {
                next_release.insert(key, event.time);
            } else if let Some(line) = &claim.line
                && (next_release.get(&key) != Some(&event.time)
                    || claimants[&claim.what].len() == 1)
            {
                self.0.retain(|(pattern, what)| {
                    what.as_deref().is_some_and(|what| *what != *claim.what)
                        || !pattern.is_match(line)
                });
            }
        }
    }

    /// Whether the pattern of `spec` is still unmatched.
    pub(crate) fn contains(&self, spec: &ClaimSpec) -> bool {
        let mut rules = self.0.iter();
        rules.any(|(pattern, what)| pattern.as_str() == spec.from && *what == spec.what)
    }

    /// Returns a message about the first unmatched pattern, or `None` if all have matched.
    pub fn complaint(&self) -> Option<String> {
        let pattern = quoted(self.0.first()?.0.as_str());
        Some(format!(
            "no claim was held through the pattern {pattern}, so mutual exclusion was not checked: \
             compare the pattern with the program's output, and flush the output after each line"
        ))
    }
}
