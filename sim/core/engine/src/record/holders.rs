//! Finds the claims of a test's processes that have lost their holder for good.
//!
//! One run cannot tell a stuck lock from finished work, such as a claim on an item that has been
//! processed. A vacancy is therefore only a suspicion, and counts only if a *control run* without
//! faults does not have it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use zabsim_types::cause::without_copy_number;
use zabsim_types::{HistoryEvent, HistoryKind, ProcessId, Time};

/// The end of a claim that has not been released.
const NEVER: Time = Time(u64::MAX);

/// The history of one claimed resource.
#[derive(Clone, Debug)]
pub(crate) struct Resource {
    /// The programs whose copies have held it.
    programs: BTreeSet<String>,
    pub(crate) last_holder: Arc<str>,
    /// The start of the last claim.
    pub(crate) claimed_at: Time,
    /// The end of the last claim of each holder.
    held_until: BTreeMap<Arc<str>, Time>,
    /// The longest time between two claims, in microseconds.
    vacancy_us_max: u64,
}

impl Resource {
    /// Returns the time from which the resource has no holder.
    pub(crate) fn vacant_since(&self) -> Time {
        self.held_until.values().copied().max().unwrap_or_default()
    }

    /// Whether the process `name` is a copy of a program that has held the resource.
    pub(crate) fn is_wanted_by(&self, name: &str) -> bool {
        self.programs.contains(without_copy_number(name))
    }
}

/// The claims of a run's processes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Holders {
    resources: BTreeMap<Arc<str>, Resource>,
    /// The names of the processes that have not finished.
    running: Vec<String>,
    /// Whether one of them waits for ZooKeeper, as a standby does that has never been the holder.
    pub(crate) has_waiter: bool,
    /// The time from which each resource must be held again.
    since: Time,
}

impl Holders {
    /// Reads the claims of the named holders in `history`.
    pub(crate) fn of(history: &[HistoryEvent], running: Vec<String>, since: Time) -> Holders {
        let mut resources = BTreeMap::<Arc<str>, Resource>::new();
        for event in history.iter().filter(|event| event.process == ProcessId(0)) {
            let HistoryKind::Claim(claim) = &event.kind else {
                continue;
            };
            let resource = resources.entry(claim.what.clone()).or_insert(Resource {
                programs: BTreeSet::new(),
                last_holder: claim.who.clone(),
                claimed_at: event.time,
                held_until: BTreeMap::from([(claim.who.clone(), event.time)]),
                vacancy_us_max: 0,
            });
            let vacancy_us = event.time.since(resource.vacant_since());
            let until = resource.held_until.entry(claim.who.clone()).or_default();
            if claim.held {
                *until = claim.lasts_us.map_or(NEVER, |us| event.time.plus(us));
                resource.vacancy_us_max = resource.vacancy_us_max.max(vacancy_us);
                resource
                    .programs
                    .insert(without_copy_number(&claim.who).into());
                (resource.last_holder, resource.claimed_at) = (claim.who.clone(), event.time);
            } else {
                *until = event.time.min(*until);
            }
        }
        Holders {
            resources,
            running,
            has_waiter: false,
            since,
        }
    }

    /// Returns the number of resources.
    pub(crate) fn count(&self) -> usize {
        self.resources.len()
    }

    fn is_held_again(&self, resource: &Resource) -> bool {
        resource.vacant_since() >= self.since
    }

    /// Whether a copy of a program that has held `resource` is running.
    pub(crate) fn is_wanted(&self, resource: &Resource) -> bool {
        self.running.iter().any(|name| resource.is_wanted_by(name))
    }

    /// Iterates over the resources that have not been held again, although a process that could
    /// hold them is running.
    pub(crate) fn vacant(&self) -> impl Iterator<Item = (&str, &Resource)> {
        let resources = self
            .resources
            .iter()
            .map(|(what, resource)| (&**what, resource));
        resources.filter(|(_, resource)| {
            !self.is_held_again(resource) && (self.has_waiter || self.is_wanted(resource))
        })
    }

    /// Whether a resource has outlived all copies of the programs that have held it.
    pub(crate) fn has_abandoned(&self) -> bool {
        self.resources
            .values()
            .any(|resource| !self.is_wanted(resource))
    }

    /// Whether the programs that have held `resource` hold or have held another one again.
    pub(crate) fn has_other_claims(&self, resource: &Resource) -> bool {
        let mut others = self.resources.values();
        others.any(|other| {
            self.is_held_again(other) && !other.programs.is_disjoint(&resource.programs)
        })
    }

    /// Whether one claim on `resource` has lasted through the whole period in which it must be held.
    fn is_held_throughout(&self, resource: &Resource) -> bool {
        resource.vacant_since() == NEVER && resource.claimed_at <= self.since
    }

    /// Counts the resources that the programs of `resource` hold at the end. Faults can change which
    /// slots or terms those are.
    fn count_lasting(&self, resource: &Resource) -> usize {
        let own = self
            .resources
            .values()
            .filter(|other| !other.programs.is_disjoint(&resource.programs));
        own.filter(|other| other.vacant_since() == NEVER).count()
    }

    /// Whether a vacant `resource`, which has waited `waited_us` for a holder, differs from its
    /// namesake `what` in the `control` run.
    pub(crate) fn differs_from(
        &self,
        control: &Holders,
        (what, resource): (&str, &Resource),
        waited_us: u64,
    ) -> bool {
        let Some(expected) = control.resources.get(what) else {
            return false;
        };
        if expected.vacancy_us_max > waited_us / 2 {
            return false;
        }
        if control.is_wanted(expected) {
            let is_replaced = control.is_held_throughout(expected)
                && self.count_lasting(expected) >= control.count_lasting(expected);
            return control.is_held_again(expected) && !is_replaced;
        }
        // The work is finite. A process that restarted may repeat it, so any claim is progress.
        self.is_wanted(resource) && !self.has_other_claims(resource)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_types::{ClaimEvent, SessionId};

    /// Describes a run from its claims, each with its resource, its start and its end in seconds.
    fn run(claims: &[(&str, u64, u64)], is_running: bool) -> Holders {
        let event = |what: &str, at_s: u64, held| HistoryEvent {
            time: Time::from_ms(at_s * 1_000),
            process: ProcessId(0),
            session: SessionId::NONE,
            kind: HistoryKind::Claim(ClaimEvent {
                what: what.into(),
                who: "worker-1".into(),
                held,
                lasts_us: None,
                grace_us: None,
                line: None,
            }),
        };
        let events = (claims.iter())
            .flat_map(|(what, from, until)| [event(what, *from, true), event(what, *until, false)])
            .filter(|event| event.time < Time::from_ms(999_000));
        let name = if is_running { "worker-2" } else { "monitor" };
        Holders::of(
            &Vec::from_iter(events),
            vec![name.into()],
            Time::from_ms(100_000),
        )
    }

    fn is_lost(faulty: &Holders, control: &Holders) -> bool {
        (faulty.vacant()).any(|vacant| faulty.differs_from(control, vacant, 60_000_000))
    }

    #[test]
    fn a_vacancy_counts_only_if_the_control_run_lacks_it() {
        let stuck = run(&[("lock", 1, 5)], true);
        for (control, expected) in [
            (run(&[("lock", 1, 90), ("lock", 95, 101)], true), true),
            (run(&[("lock", 1, 20)], false), true),
            (run(&[("lock", 1, 20)], true), false),
            (run(&[("lock", 1, 2), ("lock", 99, 101)], true), false),
            (run(&[("other", 1, 101)], true), false),
        ] {
            assert_eq!(is_lost(&stuck, &control), expected, "{control:?}");
        }
    }

    #[test]
    fn another_slot_can_replace_a_vacant_one_whatever_its_name() {
        let control = run(&[("slot 0", 1, 999), ("slot 1", 1, 999)], true);
        let faulty = |other, until| {
            run(
                &[("slot 0", 1, 5), ("slot 1", 1, 999), (other, 6, until)],
                true,
            )
        };
        for name in ["slot 2", "spare"] {
            assert!(!is_lost(&faulty(name, 999), &control));
            assert!(is_lost(&faulty(name, 101), &control));
        }
    }

    #[test]
    fn a_waiter_must_take_over_a_lasting_claim() {
        let mut faulty = run(&[("lock", 1, 5)], false);
        let control = run(&[("lock", 1, 101)], true);
        assert!(!is_lost(&faulty, &control));
        faulty.has_waiter = true;
        assert!(is_lost(&faulty, &control));
        assert!(!is_lost(&faulty, &run(&[("lock", 1, 5)], false)));
    }

    #[test]
    fn finite_work_may_end_or_continue() {
        let control = run(&[("job 1", 1, 2), ("job 2", 2, 3)], false);
        assert!(is_lost(&run(&[("job 1", 1, 2)], true), &control));
        assert!(!is_lost(&run(&[("job 1", 1, 2)], false), &control));
        assert!(!is_lost(
            &run(&[("job 1", 1, 2), ("job 2", 99, 101)], true),
            &control
        ));
    }
}
