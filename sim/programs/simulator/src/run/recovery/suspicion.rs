//! Compares a run with the inferred properties, and finds those that may be lost for good.

use super::observation::Observation;
use super::series::{Period, Series, covered_us, union};
use super::steady_state::{JITTER_US, tolerance_us};
use std::cmp::Reverse;
use zabsim_engine::internal::spec::{HintLevel, InferredProperty, Loss, Signal};
use zabsim_types::Time;

/// The fault-free time in which a healthy client usually reconnects, in microseconds.
const RECONNECT_US: u64 = 3_000_000;

/// How long a run continues before a loss fails it, in microseconds. That is four times the longest
/// backoff in common use, which is Kubernetes' five minutes.
const FAILURE_PATIENCE_US: u64 = 1_200_000_000;

/// How long a run continues before a loss gives a warning, in microseconds.
const WARNING_PATIENCE_US: u64 = 360_000_000;

/// Returns how long a run waits for a property with this level, in microseconds.
pub(super) fn patience_us(level: HintLevel) -> u64 {
    match level {
        HintLevel::Error => FAILURE_PATIENCE_US,
        _ => WARNING_PATIENCE_US,
    }
}

/// Properties that a longer execution of the run must show again.
#[derive(Clone, Debug)]
pub(super) struct Suspicion {
    pub(super) properties: Vec<InferredProperty>,
    /// A time at which the properties do not hold.
    pub(super) at: Time,
    /// Whether the faults must end at that time, because a later one may have repaired the damage.
    pub(super) skips_faults: bool,
    /// The programs that finish without faults, or `None` until the long control run has shown that.
    jobs: Option<Vec<String>>,
}

impl Suspicion {
    /// Returns those of `lasting` that require a suspected program to finish. Its work was steady in
    /// the short control run, but has ended in the long one.
    pub(super) fn completions(&self, lasting: &[InferredProperty]) -> Vec<InferredProperty> {
        let has_stalled = |job: &String| {
            let mut suspects = self.properties.iter();
            suspects.any(|it| it.signal != Signal::Completion && it.programs.contains(job))
        };
        let jobs = lasting.iter().filter(|it| it.signal == Signal::Completion);
        jobs.filter(|it| has_stalled(&it.subject))
            .cloned()
            .collect()
    }

    /// Returns how long a continuation waits for the properties, in microseconds.
    pub(super) fn patience_us(&self) -> u64 {
        let patience = self.properties.iter().map(|it| patience_us(it.level));
        patience.max().unwrap_or(0)
    }

    /// Requires no more than the properties `lasting`, at their levels. The long control run has
    /// shown them, and that `jobs` finish.
    pub(super) fn restrict_to(&mut self, lasting: &[InferredProperty], jobs: Vec<String>) {
        self.jobs = Some(jobs);
        let completions = self.completions(lasting);
        self.properties.retain_mut(|suspect| {
            let Some(other) = lasting.iter().find(|it| it.name() == suspect.name()) else {
                return false;
            };
            suspect.count = suspect.count.min(other.count);
            suspect.gap_us = suspect.gap_us.max(other.gap_us);
            suspect.spread_us = suspect.spread_us.max(other.spread_us);
            suspect.level = other.level;
            true
        });
        self.properties.extend(completions);
        if !self.properties.is_empty() {
            // A program may also exit during the continuation.
            self.properties.retain(|it| it.signal != Signal::Process);
            let running = lasting.iter().filter(|it| it.signal == Signal::Process);
            self.properties.extend(running.cloned());
        }
    }
}

impl Observation {
    fn series_of(&self, property: &InferredProperty) -> &Series {
        static EMPTY: Series = Series {
            sightings: Vec::new(),
        };
        let key = (property.signal, property.subject.clone());
        self.series.get(&key).unwrap_or(&EMPTY)
    }

    /// Returns the disjoint periods in which `property` held, in order.
    fn periods_of(&self, property: &InferredProperty) -> Vec<Period> {
        (self.series_of(property)).at_least(property.count, property.spread_us)
    }

    /// Returns the time by which `property` would hold again without faults, if it last held at `last`.
    fn deadline(&self, property: &InferredProperty, last: Option<Time>) -> Time {
        let (last, gap_us) = (last.unwrap_or(self.origin), property.gap_us);
        match property.signal {
            Signal::Completion => last.plus(gap_us),
            // Twice a long gap would outlast the recovery period.
            _ if last < self.healed => last
                .plus(tolerance_us(gap_us))
                .min(self.healed.plus(gap_us + JITTER_US)),
            _ => last.plus(tolerance_us(gap_us)),
        }
    }

    /// Returns the properties that are overdue at the end of the run, if there are any.
    pub(super) fn final_suspicion(&self, properties: &[InferredProperty]) -> Option<Suspicion> {
        let is_overdue = |property: &&InferredProperty| {
            let last = self.periods_of(property).last().map(|it| it.1);
            last < Some(self.end) && self.deadline(property, last) < self.end
        };
        let properties = Vec::from_iter(properties.iter().filter(is_overdue).cloned());
        (!properties.is_empty()).then_some(Suspicion {
            properties,
            at: self.end,
            skips_faults: false,
            jobs: None,
        })
    }

    /// Returns the earliest damage that outlasted its fault, and that ended only after a later fault
    /// had restarted a program or replaced a session.
    pub(super) fn hidden_suspicion(&self, properties: &[InferredProperty]) -> Option<Suspicion> {
        let faults = union(self.faults.clone());
        let mut hidden = Vec::new();
        let can_fail = |it: &&InferredProperty| {
            it.level == HintLevel::Error && it.signal != Signal::Completion
        };
        for property in properties.iter().filter(can_fail) {
            let tolerance_us = tolerance_us(property.gap_us);
            let mut lost = self.origin;
            for (restored, until) in self.periods_of(property) {
                let hides = |next: &Time| {
                    let quiet_us = next.since(lost) - covered_us(&faults, (lost, *next));
                    next.since(lost) >= self.expiry_us + property.gap_us
                        && quiet_us >= RECONNECT_US.max(tolerance_us)
                        && self
                            .starts
                            .iter()
                            .any(|it| (next..=&restored).contains(&it))
                };
                let later = faults.iter().map(|it| it.0);
                let next = later.filter(|it| lost < *it && *it < restored).rfind(hides);
                hidden.extend(next.map(|next| (next, property)));
                lost = until.max(lost);
            }
        }
        let next = hidden.iter().map(|it| it.0).min()?;
        let properties = hidden.iter().filter(|it| it.0 == next);
        Some(Suspicion {
            properties: properties.map(|it| it.1.clone()).collect(),
            at: Time(next.0 - 1),
            skips_faults: true,
            jobs: None,
        })
    }

    /// Returns the suspected properties that have not held since the time of the suspicion.
    pub(super) fn losses(&self, suspicion: &Suspicion) -> Vec<Loss> {
        let faults = union(self.faults.clone());
        let losses = suspicion.properties.iter().filter_map(|property| {
            let since = self.periods_of(property).last().map(|it| it.1);
            // A program meets its bug when it reconnects, so the faults at the deadline must be
            // over. That includes each one that begins before the program has had time to recover.
            let deadline = since.map_or(self.healed, |_| self.deadline(property, since));
            let due = faults
                .iter()
                .fold(deadline, |due, (start, end)| match *start <= due {
                    true => due.max(end.plus(RECONNECT_US)),
                    false => due,
                });
            let is_lost = match property.signal {
                Signal::Process => since < Some(self.end),
                _ => {
                    since <= Some(suspicion.at.plus(property.spread_us))
                        && !self.is_excused(property, suspicion)
                }
            };
            is_lost.then(|| Loss {
                due: due.min(self.end),
                property: property.clone(),
                since: since.map(|it| Time(it.0.saturating_sub(property.spread_us))),
                hosts: self.culprits(property),
                remaining: (self.series_of(property)).count_at(self.end, property.spread_us),
                waited_us: self.end.since(self.healed),
            })
        });
        losses.collect()
    }

    /// Whether a program that has exited with code 0, which a scenario allows, explains the loss of
    /// `property`. The activity of other programs may depend on it, but their state does not.
    fn is_excused(&self, property: &InferredProperty, suspicion: &Suspicion) -> bool {
        use Signal::{Ephemeral, Holder, Port, Session};
        let is_state = matches!(property.signal, Holder | Ephemeral | Session | Port);
        let exits = self.series.keys().filter(|it| it.0 == Signal::Completion);
        exits.map(|it| &it.1).any(|program| {
            let is_early = suspicion
                .jobs
                .as_ref()
                .is_some_and(|it| !it.contains(program));
            is_early && (!is_state || property.programs.contains(program))
        })
    }

    /// Returns the hosts that have stopped showing a signal, the latest first. Those that never
    /// showed it come last.
    fn culprits(&self, property: &InferredProperty) -> Vec<String> {
        let mut last = vec![None; self.hosts.len()];
        for sighting in &self.series_of(property).sightings {
            last[sighting.host] = last[sighting.host].max(Some(sighting.period.1));
        }
        let recent_us =
            property.spread_us + tolerance_us(property.gap_us).min(self.end.since(self.healed) / 2);
        let mut hosts = Vec::from_iter(self.hosts.iter().zip(last).filter(|(host, last)| {
            property.programs.contains(&host.program)
                && last.is_none_or(|it| it.plus(recent_us) < self.end)
        }));
        hosts.sort_by_key(|(_, last)| Reverse(*last));
        hosts
            .into_iter()
            .map(|(host, _)| host.name.clone())
            .collect()
    }
}
