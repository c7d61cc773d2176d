//! Routes events to the *timed* progress checks, which bound a wait in virtual time. They run only
//! after [`Checks::expect_progress`].

use super::health::{Conditions, Health, Sample};
use super::timely_reconnect::{Search, TimelyReconnect};
use super::timing::Timing;
use super::{Checks, Observed, failure_detection, timely_election, timely_join};
use zab::Note;
use zabsim_types::{ProcessId, ServerId, Time};

/// An event that only the timed checks need.
#[derive(Clone, Copy)]
pub enum ProgressEvent<'a> {
    /// The first server receives a message or vote from the second.
    Hears(ServerId, ServerId),
    /// A fault changes the server's clock.
    ClockChanges(ServerId),
    /// The server starts disk or pipeline work that may delay an election or a synchronization,
    /// and that ends at the given time.
    Works(ServerId, Time),
    /// A built-in client searches for a server.
    Client(ProcessId, Search),
    /// The checks should look for overdue waits.
    Sample(Conditions<'a>),
}

/// The state of the timed checks.
#[derive(Clone)]
pub(super) struct Progress {
    timing: Timing,
    health: Health,
    reconnect: TimelyReconnect,
}

impl Checks {
    /// Enables the timed checks. Call this before the first observation.
    #[doc(hidden)]
    pub fn expect_progress(&mut self, timing: Timing) {
        self.progress = Some(Box::new(Progress {
            timing,
            health: Health::new(timing.servers),
            reconnect: TimelyReconnect::default(),
        }));
    }

    /// Whether a violation should end the run. An overdue wait leaves the servers consistent, so the
    /// run continues, and its timeline shows what ended the wait.
    #[doc(hidden)]
    #[inline]
    pub fn must_halt(&self) -> bool {
        self.check_log.must_halt
    }

    /// Passes an event at virtual time `now` to the timed checks.
    #[doc(hidden)]
    #[inline]
    pub fn observe_progress(&mut self, now: Time, event: ProgressEvent<'_>) {
        let Some(progress) = self.progress.as_deref_mut() else {
            return;
        };
        let (timing, health) = (&progress.timing, &mut progress.health);
        match event {
            ProgressEvent::Hears(server, from) => health.on_heard(server, from, now),
            ProgressEvent::ClockChanges(server) => health.impair(server, now),
            ProgressEvent::Works(server, until) => health.on_work(timing, server, now, until),
            ProgressEvent::Client(client, step) => {
                self.check_log.set_time(now);
                (progress.reconnect).on_search(&mut self.check_log, timing, (client, step), now);
            }
            ProgressEvent::Sample(conditions) => self.check_waits(now, conditions),
        }
    }

    /// Updates the health of `server`. Call this before the model of the ensemble changes.
    #[inline]
    pub(super) fn track_health(&mut self, now: Time, server: ServerId, observed: &Observed<'_>) {
        let Some(Progress { health, .. }) = self.progress.as_deref_mut() else {
            return;
        };
        match observed {
            Observed::Role(role) => health.on_role(&self.ensemble, server, Some(role), now),
            Observed::Crashed => health.on_role(&self.ensemble, server, None, now),
            Observed::Booted
            | Observed::Paused(_)
            | Observed::Zab(Note::ConfigurationPending(_) | Note::ConfigurationActive(_)) => {
                health.impair(server, now);
            }
            _ => {}
        }
    }

    fn check_waits(&mut self, now: Time, conditions: Conditions<'_>) {
        let Some(progress) = self.progress.as_deref_mut() else {
            return;
        };
        let (ensemble, check_log) = (&self.ensemble, &mut self.check_log);
        check_log.set_time(now);
        progress.reconnect.on_sample(check_log, now);
        progress.health.on_sample(ensemble, conditions.intact, now);
        let sample = &Sample {
            now,
            timing: &progress.timing,
            ensemble,
            health: &progress.health,
            conditions,
        };
        for server in sample.servers() {
            match sample.serves_under(server) {
                Some(leader) => failure_detection::on_sample(sample, check_log, server, leader),
                None if sample.timing.allows_progress() => {
                    timely_election::on_sample(sample, check_log, server);
                    let leads = |it: &ServerId| sample.serves_under(*it) == Some(*it);
                    for leader in sample.servers().filter(leads) {
                        timely_join::on_sample(sample, check_log, server, leader);
                    }
                }
                None => {}
            }
        }
    }
}
