//! Identifies the bug that stopped some work. The rules come in the order of causes: a lost thread
//! explains a lost session, and that explains a lost node.

use super::departures::names;
use super::examination::Reply;
use super::exceptions::Exception;
use super::{Examination, Kind, former};
use std::collections::BTreeMap;
use zabsim_engine::spec::{Departure, DepartureKind};
use zabsim_model::holders::terms;
use zabsim_types::behavior::{Behavior, Step};
use zabsim_types::run::Finding;
use zabsim_types::{HistoryKind, SessionChange, Time};

/// The time before the last progress in which an exception may have ended it, in microseconds.
const EXCEPTION_US: u64 = 2_000_000;

/// The time after a start in which a request is no sign of work, in microseconds.
const STARTUP_US: u64 = 2_000_000;

/// The hosts that may have stopped some work, and the state that they lack.
struct Suspects {
    hosts: Vec<usize>,
    /// The time of the last progress.
    onset: Time,
    /// The behavior that the requests for a node or a watch show.
    lost_state: Option<Behavior>,
}

impl Examination<'_> {
    pub(super) fn stall(&self, finding: &Finding, kind: Kind) -> Option<Behavior> {
        let Suspects {
            hosts,
            onset,
            lost_state,
        } = self.suspects(finding, kind);
        let (end, hosts) = (self.index.end, &hosts);
        let paths = finding.diagnosis.cause.presentation().paths;
        let watched = paths.first().filter(|_| kind == Kind::LostWatch);
        let departure = |kind| {
            hosts
                .iter()
                .find_map(|host| self.departure(*host, kind, finding.at))
        };
        let exception = |host: &usize| {
            let from = Time(onset.0.saturating_sub(EXCEPTION_US));
            self.unhandled_exception(*host, finding.at, (from, end))
        };
        // No thread can react to a change of which its host was never told.
        let skipped_change = |host: &usize| self.skipped_change(*host, watched?);
        (hosts.iter().find_map(skipped_change))
            .or_else(|| hosts.iter().find_map(exception))
            .or_else(|| self.orphan(hosts, onset))
            // Without the thread of its client, every request blocks.
            .or_else(|| {
                departure(DepartureKind::Blocked)
                    .filter(|_| departure(DepartureKind::LibraryThreadEnded).is_none())
            })
            .or_else(|| departure(DepartureKind::ThreadEnded))
            .or_else(|| departure(DepartureKind::LibraryThreadEnded))
            .or_else(|| hosts.iter().find_map(|host| self.lost_session(*host)))
            .or(lost_state)
            .or_else(|| departure(DepartureKind::KeepsFailing))
            .or_else(|| departure(DepartureKind::LostWatch))
            .or_else(|| departure(DepartureKind::OnlyThreadStoppedPolling))
            .or_else(|| departure(DepartureKind::StoppedPolling))
            .or_else(|| departure(DepartureKind::Waits))
            .or_else(|| departure(DepartureKind::KeepsPrinting))
            .or_else(|| {
                let host = *hosts.first()?;
                let mut behavior = self.first_disturbance(host, onset, finding.at);
                if let Some(path) = watched {
                    // A request for any other node would be a coincidence.
                    behavior.site = self.last_request_below(host, path, finding.at);
                }
                Some(behavior)
            })
    }

    fn suspects(&self, finding: &Finding, kind: Kind) -> Suspects {
        let cause = &finding.diagnosis.cause;
        let mut hosts = self.named_hosts(finding);
        let mut onset = cause.progress_at.unwrap_or(Time::ZERO);
        let path = cause.presentation().paths.into_iter().next();
        let lost_state = match kind {
            Kind::Vacancy => self.vacancy(finding, &mut hosts, &mut onset),
            Kind::LostNode => {
                if hosts.is_empty() {
                    hosts.extend(0..self.hosts.len());
                }
                let find = |path: String| {
                    hosts
                        .iter()
                        .find_map(|host| self.lost_node(*host, &path, &[]))
                };
                path.and_then(find)
            }
            Kind::LostWatch => {
                let shape = cause
                    .fields
                    .get("path")
                    .filter(|path| path.ends_with('*'))
                    .cloned();
                let find =
                    |path: String| hosts.iter().find_map(|host| self.lost_watch(*host, &path));
                shape.or(path).and_then(find)
            }
            // The submitter of a pending item has done its part.
            Kind::LostItem => {
                let submitters = hosts.len().min(1);
                hosts.rotate_left(submitters);
                None
            }
            _ => None,
        };
        Suspects {
            hosts,
            onset,
            lost_state,
        }
    }

    /// Narrows `hosts` to those that keep a claim from having a holder, and sets the `onset`.
    fn vacancy(
        &self,
        finding: &Finding,
        hosts: &mut Vec<usize>,
        onset: &mut Time,
    ) -> Option<Behavior> {
        let what = self.vacant_claim(finding)?;
        let all = terms(self.activity.history, &what);
        let claimed = Vec::from_iter(
            all.iter()
                .filter_map(|term| Some((term.from, self.host_named(&term.who)?))),
        );
        let ends = all.iter().filter_map(|term| term.until);
        *onset = ends
            .filter(|until| *until <= finding.at)
            .max()
            .unwrap_or(*onset);
        let has_claimed = |host: &usize| {
            claimed
                .iter()
                .any(|(_, holder)| self.program(*holder) == self.program(*host))
        };
        let others = Vec::from_iter(
            (0..self.hosts.len()).filter(|host| has_claimed(host) && !hosts.contains(host)),
        );
        hosts.extend(others);
        let (lock, name) = (self.lock_of(&what)?, [what.rsplit(' ').next()?]);
        let names = if self.claim_label(&what).1 {
            &name[..]
        } else {
            &[]
        };
        match self.blocker(lock, &claimed, names) {
            Some((host, behavior)) => {
                *hosts = vec![host];
                behavior
            }
            // Contenders without a queue create a node only if they expect to win.
            None if !lock.is_queue => None,
            None => hosts
                .iter()
                .find_map(|host| self.lost_node(*host, lock.path, names)),
        }
    }

    /// Returns the claim that `finding` names. For a shape, returns the one that has been vacant for
    /// longest.
    fn vacant_claim(&self, finding: &Finding) -> Option<String> {
        let named = self.claim_of(finding)?;
        let fixed = Vec::from_iter(
            named
                .split(['*', ' ', '/'])
                .filter(|part| !part.is_empty() && !part.contains('{')),
        );
        let mut last = BTreeMap::new();
        for event in self.activity.history {
            if let HistoryKind::Claim(claim) = &event.kind
                && fixed.iter().all(|part| claim.what.contains(part))
                && event.time < self.index.end
            {
                last.insert(&*claim.what, (claim.held, event.time));
            }
        }
        let longest = last
            .iter()
            .min_by_key(|(_, state)| **state)
            .map(|(what, _)| what.to_string());
        longest
            .filter(|_| !last.contains_key(&*named))
            .or(Some(named))
    }

    /// Describes a departure of the process that `host` has run since the time `at`.
    fn departure(&self, host: usize, kind: DepartureKind, at: Time) -> Option<Behavior> {
        let name = &self.hosts[host].name;
        let Departure { subject, site, .. } = (self.departures.iter())
            .find(|found| found.kind == kind && found.site.host == *name)?;
        (self.start_of_process(host, self.index.end) <= at
            || kind > DepartureKind::LibraryThreadEnded)
            .then_some(())?;
        let is_of_thread = |exception: &Exception| {
            let entries = site
                .stacks()
                .iter()
                .filter_map(|stack| stack.own_frames().next_back());
            let mut functions = entries.map(|entry| &entry.function);
            exception.is_unhandled
                && functions.any(|entry| {
                    exception
                        .stack
                        .frames
                        .iter()
                        .any(|frame| frame.function == *entry)
                })
        };
        let predicate = match kind {
            DepartureKind::Blocked => "is blocked in",
            DepartureKind::ThreadEnded | DepartureKind::LibraryThreadEnded => {
                let mut exceptions = self
                    .exceptions(host, self.index.end, self.index.end)
                    .into_iter();
                if let Some(exception) = exceptions.rfind(is_of_thread) {
                    return Some(self.failure_with(exception));
                }
                "lost its thread"
            }
            DepartureKind::KeepsFailing => "keeps getting",
            DepartureKind::OnlyThreadStoppedPolling | DepartureKind::StoppedPolling => {
                "stopped polling, and waits forever in"
            }
            DepartureKind::LostWatch => return self.lost_watch(host, subject),
            DepartureKind::Waits => "waits forever in",
            DepartureKind::KeepsPrinting => "stopped working, and keeps printing",
        };
        let former_text = (!site.stacks().is_empty()).then(|| {
            let stacks = Vec::from_iter(site.stacks().iter().map(former::stack));
            let names = names(
                stacks.iter(),
                matches!(site.step, Step::Ended(_)),
                former::name,
            );
            format!("{} {predicate} {names}", self.program(host))
        });
        Some(Behavior {
            former_text,
            // A correct consumer waits too, if its producer has stopped.
            is_weak: kind >= DepartureKind::StoppedPolling,
            site: Some(site.clone()),
            ..Behavior::new(format!("{} {predicate} {subject}", self.program(host)))
        })
    }

    /// Describes a stall only by the first thing that `host` has met since its last progress.
    fn first_disturbance(&self, host: usize, onset: Time, at: Time) -> Behavior {
        // Work that has never begun has its deadline as its onset.
        let own = self
            .activity
            .calls
            .iter()
            .filter(|call| self.owner(call.session) == Some(host));
        let successes = own
            .filter(|call| Reply::of(call) == Reply::Success)
            .map(|call| call.at);
        let onset = onset.min(successes.max().unwrap_or(onset));
        let mut changes = self
            .session_changes(host)
            .filter(|(time, ..)| (onset..self.index.end).contains(time));
        let reconnection = changes.find_map(|(_, _, change)| match change {
            SessionChange::Connected { reattached, .. } => Some(*reattached),
            _ => None,
        });
        let start = self.start_of_process(host, at);
        let when = match reconnection {
            _ if start.plus(STARTUP_US) > onset
                && Some(&start) != self.hosts[host].starts.first() =>
            {
                " after a restart"
            }
            _ if onset == Time::ZERO => "",
            Some(true) => " after it had lost its connection",
            Some(false) => " in its new session",
            None => "",
        };
        Behavior {
            is_weak: true,
            site: self
                .last_step(host, onset.max(Time(1)))
                .or_else(|| self.last_step(host, at)),
            ..Behavior::new(format!(
                "{} did not continue its work{when}",
                self.program(host)
            ))
        }
    }
}
