//! Suspects work that is too rare for the short control run.
//!
//! Only the long control run shows that such work recurs. That run is expensive, so it needs evidence:
//! a request that keeps failing or is overdue, or a thread that has failed, ended or blocked.

use super::comparison::Comparison;
use super::control::Control;
use super::observation::{Attempt, Observation};
use super::steady_state::SteadyState;
use super::steady_state::{JITTER_US, tolerance_us};
use super::suspicion::{Suspicion, patience_us};
use super::threads::thread_property;
use std::collections::BTreeMap;
use std::collections::BTreeSet;
use zabsim_engine::spec::Blocker;
use zabsim_engine::spec::{HintLevel, InferredProperty, Signal};
use zabsim_types::Time;

/// The shortest interval of work that is too rare to be steady, in microseconds.
const RARE_US: u64 = 24_000_000;

impl Observation {
    pub(super) fn add_attempt(&mut self, subject: &str, host: usize, at: Time, has_missed: bool) {
        let latest = self.attempts.entry((subject.into(), host)).or_default();
        latest.at = at;
        latest.misses = if has_missed { latest.misses + 1 } else { 0 };
    }

    /// Returns the subjects of the requests that some host has sent after the startup, and that no
    /// host's latest attempt has missed.
    pub(super) fn successes(&self) -> BTreeSet<String> {
        let (start, _) = self.window_until(self.end);
        let late = self.attempted(|latest| latest.at >= start);
        &late - &self.attempted(|latest| latest.misses > 0)
    }

    /// Returns the interval of each request that recurs in this fault-free run, but too rarely to be
    /// steady, in microseconds.
    pub(super) fn rare_intervals(&self) -> BTreeMap<String, u64> {
        let requests = self
            .series
            .iter()
            .filter(|((signal, _), _)| *signal == Signal::Requests);
        let intervals = requests.filter_map(|((_, subject), series)| {
            let times = series.within((Time::ZERO, self.end)).at_least(1, 0);
            let gaps = times.windows(2).map(|pair| pair[1].0.since(pair[0].1));
            let gap_us = gaps.max().filter(|gap_us| *gap_us >= RARE_US)?;
            (self.end.since(times.last()?.1) <= gap_us + JITTER_US)
                .then(|| (subject.clone(), gap_us))
        });
        intervals.collect()
    }

    /// Whether no request with `subject` has succeeded for much longer than its usual `interval_us`.
    /// A program's timers begin again when it starts.
    fn is_overdue(&self, subject: &str, interval_us: u64) -> bool {
        let series = self.series.get(&(Signal::Requests, subject.into()));
        let requests = series
            .iter()
            .flat_map(|series| &series.sightings)
            .map(|request| request.period.1);
        let starts = self
            .hosts
            .iter()
            .flat_map(|host| host.starts.last().copied());
        let last = requests.chain(starts).max().unwrap_or(self.origin);
        self.end.since(last) > tolerance_us(interval_us)
    }

    /// Returns the subjects with which some host's latest attempt is wanted.
    fn attempted(&self, is_wanted: impl Fn(&Attempt) -> bool) -> BTreeSet<String> {
        let wanted = self.attempts.iter().filter(|(_, latest)| is_wanted(latest));
        wanted.map(|((subject, _), _)| subject.clone()).collect()
    }
}

impl Comparison<'_> {
    /// Suspects the requests that succeed in the short `control` run, and that are overdue or keep
    /// failing on some host. The `known` properties have been checked already.
    pub(super) fn suspect_failing_work(
        &self,
        control: &SteadyState,
        known: &[InferredProperty],
    ) -> Result<Option<Suspicion>, Blocker> {
        let mut subjects = &self.seen.attempted(|latest| latest.misses > 1) & &control.successes;
        let intervals = control.rare_intervals.iter();
        let overdue =
            intervals.filter(|(subject, interval_us)| self.seen.is_overdue(subject, **interval_us));
        subjects.extend(overdue.map(|(subject, _)| subject.clone()));
        // A property that counts fewer hosts than make the request cannot show that one of them fails.
        for property in &control.properties {
            let copies = self.seen.copies_of(&property.programs).count();
            if is_request(property) && property.count as usize >= copies {
                subjects.remove(&property.subject);
            }
        }
        if subjects.is_empty() {
            return Ok(None);
        }
        let mut suspects = self.rare_properties(self.long_control()?.properties, known);
        suspects.retain(|rare| is_request(rare) && subjects.contains(&rare.subject));
        Ok(self.rare_suspicion(suspects))
    }

    /// Suspects the programs that lack some of the threads of the short `control` run, or that have
    /// had an uncaught exception. The `known` properties have been checked already.
    pub(super) fn suspect_work_of_threads(
        &self,
        control: &SteadyState,
        known: &[InferredProperty],
    ) -> Result<Option<Suspicion>, Blocker> {
        let seen = &self.seen;
        let mut programs = seen.programs_with_damaged_threads(&control.threads);
        programs.retain(|name| !self.required(vec![thread_property(name, "", 1)]).is_empty());
        if programs.is_empty() {
            return Ok(None);
        }
        let long = self.long_control()?;
        let lacking = seen.programs_with_lost_threads(&long.threads);
        let mut suspects = self.rare_properties(long.properties, known);
        suspects.extend(self.required(seen.failed_threads(&long.threads)));
        suspects.retain(|suspect| {
            // If all threads are there, work that has recurred since an exception has survived it.
            let is_doubtful = |name: &String| {
                let exception = seen.threads.exceptions.get(name);
                lacking.contains(name)
                    || exception
                        .is_some_and(|at| !seen.has_held_after(suspect, seen.healed.max(*at)))
            };
            (suspect.programs.iter()).any(|name| programs.contains(name) && is_doubtful(name))
        });
        Ok(self.rare_suspicion(suspects).map(|mut suspicion| {
            suspicion.threads = Some(long.threads);
            suspicion
        }))
    }

    fn long_control(&self) -> Result<SteadyState, Blocker> {
        Control::new(&self.executor, patience_us(HintLevel::Error)).steady_state()
    }

    /// Returns those of the `lasting` properties that can fail a run, and that require more than the
    /// `known` ones.
    fn rare_properties(
        &self,
        lasting: Vec<InferredProperty>,
        known: &[InferredProperty],
    ) -> Vec<InferredProperty> {
        let mut properties = self.required(lasting);
        properties.retain(|rare| {
            let covers =
                |other: &InferredProperty| other.name() == rare.name() && other.count >= rare.count;
            rare.level == HintLevel::Error
                && rare.signal != Signal::Completion
                && !known.iter().any(covers)
        });
        properties
    }

    fn rare_suspicion(&self, suspects: Vec<InferredProperty>) -> Option<Suspicion> {
        let mut suspicion = Suspicion::new(suspects, self.seen.end)?;
        suspicion.is_rare = true;
        Some(suspicion)
    }
}

fn is_request(property: &InferredProperty) -> bool {
    property.signal == Signal::Requests
}
