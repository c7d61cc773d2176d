//! Wraps the `Setup` of `zabsim-core`, so that this crate can add [`Setup::programs`].

use super::Sim;
use crate::Rules;
use std::fmt;
use std::time::Duration;

/// Starts configuring an ensemble with the given number of voting servers.
pub fn ensemble(voters: u8) -> Setup {
    Setup(zabsim_core::ensemble(voters))
}

/// The configuration of an ensemble for a test. Create one with [`ensemble`].
#[derive(Clone)]
pub struct Setup(pub(crate) zabsim_core::Setup);

impl fmt::Debug for Setup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Setup {
    /// Sets the number of observers. The default is 0.
    pub fn observers(self, observers: u8) -> Setup {
        Setup(self.0.observers(observers))
    }

    /// Sets `tickTime`, which determines heartbeats, server timeouts and the allowed range of
    /// session timeouts. The default is 500 ms.
    pub fn tick(self, tick: Duration) -> Setup {
        Setup(self.0.tick(tick))
    }

    /// Sets how often the leader removes empty containers and expired TTL nodes. The default is one
    /// minute.
    pub fn sweep_interval(self, interval: Duration) -> Setup {
        Setup(self.0.sweep_interval(interval))
    }

    /// Sets the server options that affect responses, such as limits and ACL enforcement. The
    /// defaults are ZooKeeper's.
    pub fn rules(self, rules: Rules) -> Setup {
        Setup(self.0.rules(rules))
    }

    /// Sets the session timeout that clients request. The default is 5 s.
    pub fn session_timeout(self, timeout: Duration) -> Setup {
        Setup(self.0.session_timeout(timeout))
    }

    /// Injects random faults for the given virtual duration, in addition to the test's own.
    ///
    /// `profile` is one of [`PROFILES`](crate::PROFILES). By default there are no random faults.
    /// `standard` aims its faults at the requests and claims of the test's
    /// [processes](Sim::process), and at their servers. `swarm` adds many more server faults.
    ///
    /// # Panics
    /// If the profile is unknown.
    #[track_caller]
    pub fn faults(self, profile: &str, during: Duration) -> Setup {
        Setup(self.0.faults(profile, during))
    }

    /// Replaces the random faults with those of `script`, as a failure prints it.
    ///
    /// A script has the keys `seed`, `duration`, `fault`, `branch` and `preemptions` of a scenario
    /// file. Its seed runs before the test's own seeds.
    ///
    /// # Panics
    /// If the script is invalid.
    #[track_caller]
    pub fn script(self, script: &str) -> Setup {
        Setup(self.0.script(script))
    }

    /// Sets the time in which a process or a client must release its claim on `what`
    /// after a pause. The default is 100 ms. Programs have [`Programs::grace`](crate::Programs::grace).
    pub fn grace(self, what: &str, grace: Duration) -> Setup {
        Setup(self.0.grace(what, grace))
    }

    /// Runs one seed at a time, in order. Use it if the runs share state, such as a `static`.
    pub fn sequential(self) -> Setup {
        Setup(self.0.sequential())
    }

    /// Fails a run in which no client claims `what` for the time `within`, although no fault is
    /// active and the test has not returned.
    pub fn held(self, what: &str, within: Duration) -> Setup {
        Setup(self.0.held(what, within))
    }

    /// Runs `test` once for each seed.
    ///
    /// # Panics
    /// In the same cases as [`simulate`](crate::simulate).
    #[track_caller]
    pub fn simulate<F, Fut>(self, seeds: impl IntoIterator<Item = u64>, test: F)
    where
        F: Fn(Sim) -> Fut + Sync,
        Fut: Future<Output = crate::Result> + 'static,
    {
        self.0.simulate(seeds, test)
    }

    /// Like [`simulate`](Self::simulate), for a body that returns nothing.
    ///
    /// # Panics
    /// In the same cases as [`check`](crate::check).
    #[track_caller]
    pub fn check<F, Fut>(self, seeds: impl IntoIterator<Item = u64>, test: F)
    where
        F: Fn(Sim) -> Fut + Sync,
        Fut: Future<Output = ()> + 'static,
    {
        self.0.check(seeds, test)
    }

    /// Runs `test` with one seed, and returns the outcome instead of panicking on a failure.
    pub fn outcome<F, Fut>(&self, seed: u64, test: F) -> crate::RunOutcome
    where
        F: FnOnce(Sim) -> Fut,
        Fut: Future<Output = ()> + Send + 'static,
    {
        self.0.outcome(seed, test)
    }
}
