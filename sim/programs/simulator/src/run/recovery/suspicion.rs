//! Compares a run with the inferred properties, and finds those that may be lost for good.

use super::observation::Observation;
use super::series::{Period, Series, Sighting, covered_us, union};
use super::steady_state::{JITTER_US, tolerance_us};
use super::threads::ThreadGroup;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use zabsim_engine::run::RunOutcome;
use zabsim_engine::spec::{HintLevel, InferredProperty, Loss, Omission, Signal};
use zabsim_types::Time;
use zabsim_types::run::Verdict;

/// The fault-free time in which a healthy client usually reconnects, in microseconds.
const RECONNECT_US: u64 = 3_000_000;

/// How long a run continues before a loss fails it, in microseconds. That is four times the longest
/// backoff in common use, which is Kubernetes' five minutes.
const FAILURE_PATIENCE_US: u64 = 1_200_000_000;

/// How long a run continues before a loss gives a warning, in microseconds. That exceeds the longest
/// backoff, so finite work is required only if it has at least this much time left.
pub(super) const WARNING_PATIENCE_US: u64 = 360_000_000;

/// The longest time from an exit to the restart that it causes, in microseconds.
const RESTART_US_MAX: u64 = 30_000_000;

/// How long after a suspicion a program may still recover by exiting, in microseconds.
const DELIBERATE_EXIT_US: u64 = 90_000_000;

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
    /// Whether the continuation first kills a holder of the properties for good.
    pub(super) is_takeover: bool,
    /// Whether the properties come from the long control run.
    pub(super) is_rare: bool,
    /// The threads of the long control run, if the suspicion rests on the loss of one of them.
    pub(super) threads: Option<Vec<ThreadGroup>>,
}

impl Suspicion {
    /// Suspects `properties` that do not hold at the time `at`. Returns `None` if there are none.
    pub(super) fn new(properties: Vec<InferredProperty>, at: Time) -> Option<Suspicion> {
        (!properties.is_empty()).then_some(Suspicion {
            properties,
            at,
            skips_faults: false,
            jobs: None,
            is_takeover: false,
            is_rare: false,
            threads: None,
        })
    }

    /// Whether the kill of a takeover has made the run `continued` fail another check.
    pub(super) fn is_broken_by(&self, continued: &RunOutcome) -> bool {
        self.is_takeover && continued.report.verdict != Verdict::Pass
    }

    /// Whether the long control run has shown that `program` does not finish soon.
    pub(super) fn has_ruled_out_job(&self, program: &String) -> bool {
        self.jobs
            .as_ref()
            .is_some_and(|jobs| !jobs.contains(program))
    }

    /// Returns those of `lasting` that require a suspected program to finish. Its work was steady in
    /// the short control run, but has ended in the long one.
    pub(super) fn completions(&self, lasting: &[InferredProperty]) -> Vec<InferredProperty> {
        let has_stalled = |job: &String| {
            let mut suspects = self.properties.iter();
            suspects.any(|it| it.signal != Signal::Completion && it.programs.contains(job))
        };
        // A job that is killed for good cannot finish.
        let jobs =
            (lasting.iter()).filter(|job| job.signal == Signal::Completion && !self.is_takeover);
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
    /// shown them, and that `jobs` finish. Returns the names of the dropped suspects.
    pub(super) fn restrict_to(
        &mut self,
        lasting: &[InferredProperty],
        jobs: Vec<String>,
    ) -> Vec<(String, Omission)> {
        self.jobs = Some(jobs);
        let completions = self.completions(lasting);
        let (mut dropped, needed_until) = (Vec::new(), self.at.plus(WARNING_PATIENCE_US));
        self.properties.retain_mut(|suspect| {
            let other = match lasting.iter().find(|it| it.name() == suspect.name()) {
                Some(other) if other.until.is_none_or(|end| end >= needed_until) => other,
                None if suspect.signal == Signal::Thread => return true,
                other => {
                    let omission = other.map_or(Omission::NotLasting, |_| Omission::Finite);
                    dropped.push((suspect.name(), omission));
                    return false;
                }
            };
            // The number of copies cannot be compared with a number of nodes or claims.
            let is_comparable = suspect.shares.len() == other.shares.len()
                && (!suspect.is_by_copy() || suspect.programs == other.programs);
            (suspect.count, suspect.shares) = match is_comparable {
                true => (suspect.count.min(other.count), other.shares.clone()),
                false => (1, Vec::new()),
            };
            suspect.needs_node &= other.needs_node;
            suspect.until = other.until;
            suspect.gap_us = suspect.gap_us.max(other.gap_us);
            suspect.spread_us = suspect.spread_us.max(other.spread_us);
            suspect.level = other.level;
            true
        });
        self.properties.extend(completions);
        if !self.properties.is_empty() && !self.is_takeover {
            // A program may also exit during the continuation.
            self.properties.retain(|it| it.signal != Signal::Process);
            let running = lasting.iter().filter(|it| it.signal == Signal::Process);
            self.properties.extend(running.cloned());
        }
        dropped
    }
}

impl Observation {
    /// Returns the sightings that count for `property`.
    pub(super) fn series_of(&self, property: &InferredProperty) -> Series {
        let all = self
            .series
            .get(&(property.signal, property.subject.clone()));
        let counts = |sighting: &&Sighting| {
            let program = &self.hosts[sighting.host].program;
            !(property.needs_node && sighting.has_missed)
                // The end of finite work can release a standby, which shows no recovery.
                && (property.until).is_none_or(|end| sighting.period.0.plus(JITTER_US) < end)
                && (!property.is_by_copy() || property.programs.contains(program))
        };
        let sightings = all.into_iter().flat_map(|series| &series.sightings);
        let series = Series {
            sightings: sightings.filter(counts).copied().collect(),
        };
        match property.is_by_copy() {
            true => series.by_host(),
            false => series,
        }
    }

    /// Whether `property` was observed to hold after the time `at`, or its work has moved.
    pub(super) fn has_held_after(&self, property: &InferredProperty, at: Time) -> bool {
        let last = self.periods_of(property).last().map(|period| period.1);
        last > Some(at.plus(property.spread_us)) || self.has_moved(property)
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
            last < Some(self.end)
                && self.deadline(property, last) < self.end
                && !self.has_moved(property)
        };
        Suspicion::new(
            properties.iter().filter(is_overdue).cloned().collect(),
            self.end,
        )
    }

    /// Returns the earliest damage that outlasted its fault, and that ended only after a later fault
    /// had restarted a program or replaced a session.
    pub(super) fn hidden_suspicion(&self, properties: &[InferredProperty]) -> Option<Suspicion> {
        let faults = union(self.faults.clone());
        let mut hidden = Vec::new();
        let can_fail = |it: &&InferredProperty| {
            it.level == HintLevel::Error
                && !matches!(
                    it.signal,
                    Signal::Completion | Signal::Output | Signal::Process
                )
        };
        for property in properties.iter().filter(can_fail) {
            // Copies that wait for each other need a whole round before all have worked again.
            let round_us = if property.is_by_copy() {
                property.spread_us
            } else {
                0
            };
            let tolerance_us = tolerance_us(property.gap_us) + round_us;
            let mut lost = self.origin;
            for (restored, until) in self.periods_of(property) {
                let hides = |next: &Time| {
                    let quiet_us = next.since(lost) - covered_us(&faults, (lost, *next));
                    next.since(lost) >= self.expiry_us + property.gap_us
                        && quiet_us >= RECONNECT_US.max(tolerance_us)
                        && self.may_have_repaired(property, *next, restored)
                };
                let later = faults.iter().map(|it| it.0);
                let next = later.filter(|it| lost < *it && *it < restored).rfind(hides);
                hidden.extend(next.map(|next| (next, property)));
                lost = until.max(lost);
            }
        }
        let next = hidden.iter().map(|it| it.0).min()?;
        let properties = hidden.iter().filter(|it| it.0 == next);
        let properties = properties.map(|it| it.1.clone()).collect();
        Some(Suspicion {
            skips_faults: true,
            ..Suspicion::new(properties, Time(next.0 - 1))?
        })
    }

    /// Whether the fault at the time `fault` may have restored `property` at the time `restored`, by
    /// restarting a host that had stopped showing it or by replacing that host's session.
    fn may_have_repaired(&self, property: &InferredProperty, fault: Time, restored: Time) -> bool {
        let before = |us: u64| (Time(fault.0.saturating_sub(us)), fault);
        let starts = |(from, until): Period| {
            let starts = self.starts.iter();
            starts.filter_map(move |(at, host)| (from..=until).contains(at).then_some(*host))
        };
        let working = match property.is_by_copy() {
            true => (self.series_of(property).within(before(property.spread_us))).hosts(),
            false => BTreeSet::new(),
        };
        // A fault that interrupts a recovery repairs nothing.
        let recovering = BTreeSet::from_iter(starts(before(RECONNECT_US)));
        starts((fault, restored))
            .any(|host| !working.contains(&host) && !recovering.contains(&host))
    }

    /// Returns the suspected properties that have not held since the time of the suspicion.
    pub(super) fn losses(&self, suspicion: &Suspicion) -> Vec<Loss> {
        let faults = union(self.faults.clone());
        let losses = suspicion.properties.iter().filter_map(|property| {
            let series = self.series_of(property);
            let at = self.start_of_recovery(suspicion.at);
            let end = self.late_exit(property, at);
            let mut periods = series.at_least(property.count, property.spread_us);
            periods.retain(|period| end.is_none_or(|end| period.0 < end));
            let since = periods.last().map(|period| period.1);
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
                    since <= Some(at.plus(property.spread_us))
                        && (end.is_some()
                            || !self.has_moved(property)
                                && self.excuse(property, suspicion).is_none())
                }
            };
            is_lost.then(|| Loss {
                due: due.min(self.end),
                property: property.clone(),
                since: since.map(|it| Time(it.0.saturating_sub(property.spread_us))),
                hosts: (self.culprits(property, &series).iter())
                    .map(|host| self.hosts[*host].name.clone())
                    .collect(),
                remaining: series.count_at(self.end, property.spread_us),
                waited_us: end
                    .unwrap_or(self.end)
                    .since(self.killed.map_or(self.healed, |(at, _)| at)),
            })
        });
        losses.collect()
    }

    /// Returns the time by which a killed holder's role has ended, or else `otherwise`.
    pub(super) fn start_of_recovery(&self, otherwise: Time) -> Time {
        self.killed
            .map_or(otherwise, |(at, _)| at.plus(RECONNECT_US))
    }

    /// Returns the time at which a copy that had stopped showing `property` exits by itself, if that
    /// is long after the time `at` and restores the property. The copy was stuck until then.
    pub(super) fn late_exit(&self, property: &InferredProperty, at: Time) -> Option<Time> {
        (property.until.is_none() && property.signal < Signal::Completion).then_some(())?;
        let due = at.max(self.healed).plus(DELIBERATE_EXIT_US);
        self.exits.last().filter(|exit| exit.0 > due)?;
        let mut periods = self.periods_of(property).into_iter();
        let (restored, _) = periods.find(|period| period.1 > at.plus(property.spread_us))?;
        let delay_us = self.expiry_us + tolerance_us(property.gap_us) + RESTART_US_MAX;
        let series = self.series_of(property);
        let exits = self.copies_of(&property.programs).filter_map(|host| {
            let (exit, _) = self
                .exits
                .iter()
                .find(|exit| exit.1 == host && exit.0 > at)?;
            let has_worked = series.within((due, *exit)).hosts().contains(&host);
            (*exit > due && (*exit..=exit.plus(delay_us)).contains(&restored) && !has_worked)
                .then_some(*exit)
        });
        exits.min()
    }

    /// Returns the hosts that have stopped showing `property`, whose sightings are `series`. The
    /// latest to stop is first, and those that never showed it are last.
    pub(super) fn culprits(&self, property: &InferredProperty, series: &Series) -> Vec<usize> {
        let mut hosts = Vec::from_iter(self.copies_of(&property.programs));
        if property.signal == Signal::Thread {
            hosts.retain(|host| self.has_failed_thread(*host));
            return hosts;
        }
        let mut last = vec![None; self.hosts.len()];
        for sighting in &series.sightings {
            last[sighting.host] = last[sighting.host].max(Some(sighting.period.1));
        }
        let recent_us =
            property.spread_us + tolerance_us(property.gap_us).min(self.end.since(self.healed) / 2);
        hosts.retain(|host| self.killed.is_none_or(|(_, killed)| killed != *host));
        hosts.retain(|host| last[*host].is_none_or(|at| at.plus(recent_us) < self.end));
        hosts.sort_by_key(|host| Reverse(last[*host]));
        hosts
    }
}
