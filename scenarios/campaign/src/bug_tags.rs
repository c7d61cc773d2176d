//! Collects what varies between the runs of one bug: its triggers, properties, claims and durations.
//!
//! The result does not depend on the order of the runs, so shards and their merge agree.

use super::record::FailureRecord;
use std::collections::{BTreeMap, BTreeSet};
use zabsim_types::acceptance::fields_of;
use zabsim_types::behavior::Behavior;
use zabsim_types::cause::Cause;
use zabsim_types::circumstances::{Acceptance, circumstance_hash};
use zabsim_types::insights::{CauseEvidence, FailureCause, Member};

/// The number of triggers that an entry lists.
const TRIGGERS_MAX: usize = 5;

/// The number of names of claims that an entry lists.
const CLAIMS_MAX: usize = 12;

/// The number of passing runs, and of those with each circumstance.
#[derive(Clone, Debug, Default)]
pub(super) struct PassingRuns {
    runs: u64,
    /// By [`circumstance_hash`].
    with: BTreeMap<u32, u64>,
}

impl PassingRuns {
    /// Adds a run with the circumstances that have these hashes.
    pub(super) fn add(&mut self, hashes: &BTreeSet<u32>) {
        self.runs += 1;
        for hash in hashes {
            *self.with.entry(*hash).or_default() += 1;
        }
    }
}

/// All occurrences of each behavior, by its text. They include those after another failure of a run.
#[derive(Debug, Default)]
pub(super) struct Extents(BTreeMap<String, Extent>);

#[derive(Debug)]
struct Extent {
    /// One occurrence, with the longest duration of all.
    longest: Behavior,
    /// The circumstances that all occurrences have.
    shared: BTreeSet<String>,
}

impl Extents {
    pub(super) fn add(&mut self, failure: &FailureRecord) {
        let first =
            (failure.behavior.iter()).map(|behavior| (behavior, &*failure.circumstances.texts));
        // A record has no other circumstances of those.
        let others = failure.other_behaviors.values();
        let others = others.map(|behavior| (behavior, behavior.trigger.as_slice()));
        for (behavior, circumstances) in first.chain(others) {
            let extent = self
                .0
                .entry(behavior.text.clone())
                .or_insert_with(|| Extent {
                    longest: behavior.clone(),
                    shared: circumstances.iter().cloned().collect(),
                });
            extent.longest.add_duration(behavior);
            (extent.shared)
                .retain(|text| !behavior.has_other_triggers && circumstances.contains(text));
        }
    }

    /// Returns an occurrence of a behavior with the longest duration of all, and with `trigger`.
    pub(super) fn widen(&self, behavior: &Behavior, trigger: Option<&String>) -> Behavior {
        let Extent { longest, shared } = &self.0[&behavior.text];
        Behavior {
            duration_us: longest.duration_us,
            may_last_longer: longest.may_last_longer,
            trigger: trigger.cloned(),
            has_other_triggers: trigger.is_some_and(|trigger| !shared.contains(trigger)),
            ..behavior.clone()
        }
    }
}

/// The tags of one bug.
#[derive(Debug, Default)]
pub(super) struct Tags {
    /// The number of runs with each trigger.
    triggers: BTreeMap<String, u64>,
    /// The violated properties, each with whether its work has stopped.
    properties: BTreeSet<(String, bool)>,
    claims: BTreeSet<String>,
    members: BTreeSet<Member>,
}

impl Tags {
    pub(super) fn add(&mut self, failure: &FailureRecord) {
        let (behavior, texts) = (failure.behavior.as_ref(), &failure.circumstances.texts);
        let trigger = match behavior {
            Some(behavior) => behavior.trigger.as_deref(),
            None => failure.circumstance(),
        };
        if let Some(trigger) = trigger {
            *self.triggers.entry(trigger.into()).or_default() += 1;
        }
        if let Some(behavior) = behavior {
            self.properties.insert((
                failure.check.to_string(),
                behavior.is_stall && !behavior.is_weak,
            ));
            self.claims.extend(behavior.claims.iter().cloned());
        }
        self.members.insert(Member {
            symptom: failure.released_symptom(),
            circumstances: texts.iter().map(|text| circumstance_hash(text)).collect(),
        });
    }

    /// Completes the description of a bug. `first` is the failure of its first run, and
    /// `passing` has the other runs of its scenarios.
    pub(super) fn describe(
        &self,
        first: &FailureRecord,
        passing: &[&PassingRuns],
        extents: &Extents,
    ) -> FailureCause {
        let mut triggers = Vec::from_iter(
            self.triggers
                .iter()
                .map(|(text, runs)| (text.clone(), *runs)),
        );
        triggers.sort_by_key(|(_, runs)| std::cmp::Reverse(*runs));
        triggers.truncate(TRIGGERS_MAX);
        let circumstance = triggers.first().map(|(text, _)| text.clone());
        let behavior = first.behavior.as_ref().map(|behavior| Behavior {
            claims: self.claims.iter().take(CLAIMS_MAX).cloned().collect(),
            ..extents.widen(behavior, circumstance.as_ref())
        });
        // One entry covers all work that the bug stops.
        let first_stall = self.properties.iter().find(|(_, is_stall)| *is_stall);
        let properties = self
            .properties
            .iter()
            .filter(|property| !property.1 || Some(*property) == first_stall);
        let mut entries = properties
            .filter_map(|(check, _)| Some(Acceptance::suggested(check, behavior.as_ref()?)));
        let passed = passing.iter().map(|runs| runs.runs).sum();
        let evidence = circumstance
            .as_deref()
            .map(circumstance_hash)
            .filter(|_| passed > 0);
        let evidence = evidence.map(|hash| CauseEvidence::Statistics {
            passed_with: passing.iter().filter_map(|runs| runs.with.get(&hash)).sum(),
            passed,
        });
        // Without a behavior, only the violation's fields and the circumstance can name the runs.
        let by_fields = || {
            Some(Acceptance {
                violation: fields_of(&Cause::parse(&first.shape)?),
                behavior: None,
                when: circumstance.clone(),
                ..Acceptance::suggested(&first.check, &Behavior::default())
            })
        };
        let seen = self.members.iter().flat_map(|member| &member.circumstances);
        FailureCause {
            acceptance: entries.next().or_else(by_fields),
            seen: seen.copied().collect(),
            circumstance,
            evidence: evidence.unwrap_or_default(),
            further_acceptances: entries.collect(),
            properties: self
                .properties
                .iter()
                .map(|(check, _)| check.clone())
                .collect(),
            members: self.members.iter().cloned().collect(),
            triggers,
            behavior,
            ..FailureCause::default()
        }
    }
}
