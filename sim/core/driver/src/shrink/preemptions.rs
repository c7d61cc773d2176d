//! Replaces a run's random preemptions with `preempt` faults, which the shrinker can remove one by
//! one.

use super::Shrinker;
use crate::edit::without_faults;
use crate::subject::Subject;
use std::ops::Range;
use zabsim_engine::spec::{Action, Fault, HostTarget, Target, Trigger};
use zabsim_types::timeline::Preemption;
use zabsim_types::{RANDOM_PREFIX, ServerId, Time};

/// Returns the scenario with a fault for each of `preemptions`, and without random ones. Each
/// preemption comes with the name of its host.
pub(super) fn with_listed<S: Subject>(scenario: &S, preemptions: &[(String, Preemption)]) -> S {
    let mut out = scenario.clone();
    out.plan_mut().has_random_preemptions = false;
    for (number, (host, preemption)) in (1..).zip(preemptions) {
        let Some(script) = &preemption.random else {
            continue;
        };
        let mut servers = (1..=scenario.plan().ensemble.servers()).map(|id| ServerId(id as u8));
        let server = servers.find(|id| id.to_string() == *host);
        out.plan_mut().faults.push(Fault {
            label: format!("{RANDOM_PREFIX}preempt-{number}"),
            // A host that runs ahead can be preempted just after the faults have ended.
            trigger: Trigger::At(Time(
                script
                    .at_us
                    .min(scenario.plan().safety_us.saturating_sub(1)),
            )),
            action: Action::Preempt {
                target: server.map_or(HostTarget::Program(host.clone()).into(), Target::Server),
                by_us: preemption.duration_us,
                site: Some(preemption.site.as_str().into()),
                thread: script.thread.as_deref().map(Into::into),
                skip: script.skip,
                is_optional: false,
            },
            lasts_us: None,
            generated: true,
            aim: None,
        });
    }
    out
}

/// Returns the number of `preempt` faults at the end of the scenario's list.
pub(super) fn count<S: Subject>(scenario: &S) -> usize {
    let last_first = scenario.plan().faults.iter().rev();
    last_first
        .take_while(|it| matches!(it.action, Action::Preempt { .. }))
        .count()
}

/// Returns the scenario without a range of the faults that [`count`] counts.
pub(super) fn without<S: Subject>(scenario: &S, range: Range<usize>) -> S {
    let first = scenario.plan().faults.len() - count(scenario);
    without_faults(scenario, first + range.start..first + range.end)
}

impl<S: Subject> Shrinker<'_, S> {
    /// Finds the last listed preemption that the failure needs, and tries to keep only that one. As
    /// with aimed faults, removing the late ones leaves the beginning of the run unchanged.
    pub(super) fn remove_late_preemptions(&mut self) {
        let (mut min, mut all) = (1, count(&self.best.scenario));
        while min < all {
            let kept = (min + all) / 2;
            match self.accept_first(vec![without(&self.best.scenario, kept..all)], 1) {
                true => all = kept,
                false => min = kept + 1,
            }
        }
        let only_last = without(&self.best.scenario, 0..all.saturating_sub(1));
        self.accept_first(vec![only_last], 1);
    }
}
