//! Requires that another copy takes over a role whose holder stays down.
//!
//! Every ordinary fault ends, so the old holder can hide a standby that never takes over. Some seeds
//! therefore get a continuation that has no other fault, and that kills a holder for good.
//!
//! A *role* is a claim or an ephemeral node that has more contenders than holders without faults.
//! A copy contends for a claim that its program makes, and for a node that it has tried to create.

use super::execution::Executor;
use super::observation::Observation;
use super::steady_state::SteadyState;
use super::suspicion::Suspicion;
use crate::spec::programs::ProgramSpec;
use std::collections::{BTreeMap, BTreeSet};
use zabsim_engine::spec::hints::HintLevel;
use zabsim_engine::spec::{InferredProperty, Signal};
use zabsim_types::Time;

/// Returns a suspicion for each role among the `required` properties of `control`. `origin` is the
/// time at which the run's faults ended.
pub(super) fn suspicions(
    executor: &Executor<'_>,
    control: &SteadyState,
    required: Vec<InferredProperty>,
    origin: Time,
) -> Vec<Suspicion> {
    let mut roles = Vec::<InferredProperty>::new();
    for property in required {
        let contenders = match property.signal {
            Signal::Holder => claimants(&executor.programs, &property),
            Signal::Ephemeral => control
                .contenders
                .get(&property.subject)
                .copied()
                .unwrap_or(0),
            _ => 0,
        };
        // Claims come first, and a program's node usually only implements its claim.
        let is_claimed = |role: &InferredProperty| {
            role.signal < property.signal && role.programs == property.programs
        };
        if !roles.iter().any(is_claimed)
            && contenders > property.count as usize
            && property.level == HintLevel::Error
            && may_kill(executor, &property)
        {
            roles.push(property);
        }
    }
    let suspicions = roles.into_iter().filter_map(|role| {
        let mut suspicion = Suspicion::new(vec![role], origin)?;
        (suspicion.skips_faults, suspicion.is_takeover) = (true, true);
        Some(suspicion)
    });
    suspicions.collect()
}

/// Counts the copies of the programs that have held the claim, or that declare it by name.
fn claimants(programs: &[ProgramSpec], claim: &InferredProperty) -> usize {
    let claimants = programs.iter().filter(|program| {
        let mut rules = program.claims.iter();
        claim.programs.contains(&program.name)
            || rules.any(|rule| rule.what.as_ref() == Some(&claim.subject))
    });
    claimants.map(|program| program.copies as usize).sum()
}

/// Whether the test's random faults may kill each holder of `role`.
fn may_kill(executor: &Executor<'_>, role: &InferredProperty) -> bool {
    let mut holders = executor
        .programs
        .iter()
        .filter(|program| role.programs.contains(&program.name));
    executor.aimed.as_ref().is_some_and(|selection| {
        holders.all(|program| {
            !program.host.protected
                && program
                    .names()
                    .iter()
                    .all(|copy| selection.allows_kill(copy, &program.name))
        })
    })
}

impl Observation {
    /// Counts the hosts that own or want the ephemeral nodes of each subject with rivals.
    pub(super) fn contenders(&self) -> BTreeMap<String, usize> {
        let counts = self.rivals.iter().filter_map(|(subject, rivals)| {
            let owners = self
                .series
                .get(&(Signal::Ephemeral, subject.clone()))?
                .hosts();
            Some((subject.clone(), BTreeSet::union(&owners, rivals).count()))
        });
        counts.collect()
    }

    /// Returns the host that has shown `role` last.
    pub(super) fn latest_holder(&self, role: &InferredProperty) -> Option<usize> {
        let sightings = self.series_of(role).sightings.into_iter();
        Some(sightings.max_by_key(|sighting| sighting.period.1)?.host)
    }
}
