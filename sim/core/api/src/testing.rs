//! Runs a test against a simulated ZooKeeper ensemble.
//!
//! [`simulate`] runs a test once for each seed. The test is ordinary async code that uses a [`Sim`]
//! to start [processes](Sim::process), connect clients and inject faults. [`check`] does the same
//! for a body that returns nothing. When the test returns, zabsim ends all faults, waits for the
//! in-flight requests, and verifies the clients' histories against a reference model. ZAB's
//! invariants are checked at every step.
//!
//! Time is virtual, so [`Sim::sleep`] takes only as long as simulating the events in that period.
//!
//! # Seeds
//!
//! A failure prints its seed and the command that reproduces it. Environment variables override the
//! seeds in the code:
//!
//! | Variable | Effect |
//! | --- | --- |
//! | `ZABSIM_SEED=7` | Run only that seed |
//! | `ZABSIM_SEEDS=1..100000` | Search that range |
//! | `ZABSIM_FOR=8h` | Search for that much wall-clock time |
//! | `ZABSIM_VERIFY=7` | Run variations of that seed's saved failure; select only its test |
//!
//! Seeds run on all CPUs. A search continues after a failure, and groups similar failures. With
//! `ZABSIM_FOR`, a test with random faults is guided like a campaign, unless its seeds have an end.
//! The command of a guided failure also sets `ZABSIM_BRANCH`.
//!
//! A failure under random faults is shrunk, and printed as a [script](Setup::script). Without these
//! variables, a test first runs the failures that `zabsim adopt` has stored in its package.
//!
//! # madsim
//!
//! With `RUSTFLAGS="--cfg madsim"`, tests run on [madsim](https://docs.rs/madsim) and can use
//! `madsim::time`, `madsim::rand` and `madsim::task`. zabsim seeds madsim from the run and advances
//! its clock with virtual time. Each process is a node of `madsim::net`. A timer can fire up to one
//! millisecond late. Code that does not use madsim behaves the same with and without the flag.
//! Add `--cfg tokio_unstable` to make `tokio::select!` follow the seed.
//!
//! # A lock
//!
//! The lock still has only one holder after the ensemble's leader crashes.
//!
//! ```
//! # use zabsim_core as zabsim;
//! use std::time::Duration;
//! use zabsim::recipes::lock::Lock;
//!
//! zabsim::simulate(1..=3, |sim| async move {
//!     let (one, two) = (sim.connect().await, sim.connect().await);
//!     let held = Lock::new(&one, "/locks/ledger").acquire().await.expect("the lock is free");
//!
//!     let waiting = sim.spawn(async move { Lock::new(&two, "/locks/ledger").acquire().await });
//!     sim.crash_leader().await;
//!     sim.sleep(Duration::from_secs(1)).await;
//!     assert!(!waiting.is_done(), "the lock has two holders");
//!
//!     let first = held.token();
//!     held.release().await.expect("a quorum remains");
//!     let next = waiting.await.expect("the lock was released");
//!     assert!(next.token() > first, "fencing tokens grow");
//!     next.release().await.expect("the lock is held");
//!     Ok(())
//! });
//! ```
//!
//! # An election
//!
//! The elected client is partitioned until its session expires. Another client takes over, with a
//! higher term.
//!
//! ```
//! # use zabsim_core as zabsim;
//! use std::time::Duration;
//! use zabsim::recipes::election::Election;
//!
//! zabsim::simulate([1, 2], |sim| async move {
//!     let (one, two) = (sim.connect().await, sim.connect().await);
//!     let old = Election::new(&one, "/leader", "a").campaign().await.expect("there is no rival");
//!     let rival = sim.spawn(async move { Election::new(&two, "/leader", "b").campaign().await });
//!
//!     sim.cut_client(&one, Duration::from_secs(20)).await;
//!     let new = rival.await.expect("the rival takes over");
//!     assert!(new.term() > old.term());
//!     assert!(!old.is_certain(), "the old leader must stop acting");
//!     Ok(())
//! });
//! ```
//!
//! # A configuration watch
//!
//! A watch fires for a change that follows a network partition.
//!
//! ```
//! # use zabsim_core as zabsim;
//! use std::time::Duration;
//! use zabsim::types::CreateMode;
//!
//! zabsim::ensemble(5).simulate(1..=2, |sim| async move {
//!     let (admin, app) = (sim.connect().await, sim.connect().await);
//!     admin.create("/config", "v1", CreateMode::Persistent).await.expect("create succeeds");
//!     app.sync("/config", Default::default()).await.expect("reaches the leader");
//!
//!     let ((data, _), changed) = app.get_data_watch("/config").await.expect("the read succeeds");
//!     assert_eq!(data.as_deref(), Some(&b"v1"[..]));
//!
//!     sim.partition(&[&[1, 2], &[3, 4, 5]]).await;
//!     sim.sleep(Duration::from_secs(3)).await;
//!     sim.heal().await;
//!     admin.until(|state| state.is_connected()).await;
//!     admin.set_data("/config", "v2", -1).await.expect("a quorum is back");
//!
//!     changed.await;
//!     let (data, _) = app.get_data("/config").await.expect("the read succeeds");
//!     assert_eq!(data.as_deref(), Some(&b"v2"[..]), "the read follows the event");
//!     Ok(())
//! });
//! ```

mod assertions;
pub(crate) mod branch;
pub(crate) mod call;
mod closure;
mod command;
mod cores;
mod determinism;
mod events;
mod evidence;
mod exercise;
mod location;
pub(crate) mod logging;
#[cfg(feature = "proptest")]
pub(crate) mod property;
mod regressions;
mod reporter;
mod requests;
pub(crate) mod session;
mod sharing;
mod shrinking;
mod store;
mod verify;

pub use zabsim_engine::directed::sim::Sim;
pub use zabsim_engine::directed::task::Task;

use closure::Closure;
use session::{Session, or_fail, scripted};
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;
use zabsim_driver::Variables;
use zabsim_driver::cargo::{Case, Code, Script, TestPrograms};
use zabsim_engine::directed::LocalBody;
use zabsim_engine::spec::{Plan, RequiredHolder};
use zabsim_engine::verification::Variation;
use zabsim_server::Rules;
use zabsim_types::Time;

/// Runs `test` on a three-server ensemble, once for each seed.
///
/// See [`testing`](crate::testing) for examples, and [`ensemble`] to add random faults.
///
/// zabsim calls `test` on the run's own thread, so its future may hold an `Rc`. It calls `test`
/// twice for the first seed, to check that the seed determines the run, and again to record, shrink
/// or confirm a failure.
///
/// # Panics
/// If the test panics or returns an error, a check fails, a run stops making progress, a seed does
/// not reproduce, the runs leave a part of the test unexercised, or `seeds` is empty.
#[track_caller]
pub fn simulate<F, Fut>(seeds: impl IntoIterator<Item = u64>, test: F)
where
    F: Fn(Sim) -> Fut + Sync,
    Fut: Future<Output = crate::Result> + 'static,
{
    ensemble(3).simulate(seeds, test);
}

/// Like [`simulate`], for a body that returns nothing.
///
/// # Panics
/// If the test panics, a check fails, the run stops making progress, or `seeds` is empty.
#[track_caller]
pub fn check<F, Fut>(seeds: impl IntoIterator<Item = u64>, test: F)
where
    F: Fn(Sim) -> Fut + Sync,
    Fut: Future<Output = ()> + 'static,
{
    ensemble(3).check(seeds, test);
}

/// Starts configuring an ensemble with the given number of voting servers.
pub fn ensemble(voters: u8) -> Setup {
    Setup {
        plan: Plan::for_test(voters),
        // The `calm` profile has no random faults.
        profile: "calm".to_string(),
        script: None,
        held: Vec::new(),
        is_sequential: false,
    }
}

/// The configuration of an ensemble for a test. Create one with [`ensemble`].
#[derive(Clone, Debug)]
pub struct Setup {
    /// The settings of the ensemble and the run, and the scripted faults.
    plan: Plan,
    /// The name of the profile of random faults.
    profile: String,
    /// The faults that replace the random ones, if any.
    script: Option<Script>,
    /// The resources that must have a holder when there are no faults.
    held: Vec<RequiredHolder>,
    is_sequential: bool,
}

impl Setup {
    /// Sets the number of observers. The default is 0.
    pub fn observers(mut self, observers: u8) -> Setup {
        self.plan.ensemble.observers = observers;
        self
    }

    /// Sets `tickTime`, which determines heartbeats, server timeouts and the allowed range of
    /// session timeouts. The default is 500 ms.
    pub fn tick(mut self, tick: Duration) -> Setup {
        self.plan.ensemble.tick_ms = millis(tick);
        self
    }

    /// Sets how often the leader removes empty containers and expired TTL nodes. The default is one
    /// minute.
    pub fn sweep_interval(mut self, interval: Duration) -> Setup {
        self.plan.ensemble.sweep_interval_ms = millis(interval);
        self
    }

    /// Sets the server options that affect responses, such as limits and ACL enforcement. The
    /// defaults are ZooKeeper's.
    pub fn rules(mut self, rules: Rules) -> Setup {
        self.plan.ensemble.rules = rules;
        self
    }

    /// Sets the session timeout that clients request. The default is 5 s.
    pub fn session_timeout(mut self, timeout: Duration) -> Setup {
        self.plan.session_timeout_ms = millis(timeout);
        self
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
    pub fn faults(mut self, profile: &str, during: Duration) -> Setup {
        let known = Vec::from_iter(crate::PROFILES.iter().map(|(name, _)| *name));
        assert!(
            known.contains(&profile),
            "unknown fault profile `{profile}`; expected one of {}",
            known.join(", ")
        );
        self.profile = profile.to_string();
        self.plan.safety_us = Time::micros(during);
        self
    }

    /// Replaces the random faults with those of `script`, as a failure prints it.
    ///
    /// A script has the keys `seed`, `duration`, `fault`, `branch` and `preemptions` of a scenario
    /// file. Its seed runs before the test's own seeds.
    ///
    /// ```
    /// # use zabsim_core as zabsim;
    /// zabsim::ensemble(3)
    ///     .script(r#"fault = [{ at = "2s", do = { crash = "leader" }, for = "5s" }]"#)
    ///     .simulate([1], |sim| async move {
    ///         let first = sim.leader().await;
    ///         sim.sleep(std::time::Duration::from_secs(4)).await;
    ///         assert_ne!(sim.leader().await, first);
    ///         Ok(())
    ///     });
    /// ```
    ///
    /// # Panics
    /// If the script is invalid.
    #[track_caller]
    pub fn script(mut self, script: &str) -> Setup {
        let hint = "hint: `zabsim list faults` shows the syntax";
        self.script = Some(or_fail(
            Script::parse(script).map_err(|it| format!("invalid script: {it}\n{hint}")),
        ));
        self
    }

    /// Sets the time in which a process or a client must release its claim on `what`
    /// after a pause. The default is 100 ms.
    pub fn grace(mut self, what: &str, grace: Duration) -> Setup {
        self.plan
            .claim_grace_us
            .push((what.into(), Time::micros(grace)));
        self
    }

    /// Fails a run in which no client claims `what` for the time `within`, although no fault is
    /// active and the test has not returned.
    pub fn held(mut self, what: &str, within: Duration) -> Setup {
        self.held.push(RequiredHolder {
            what: what.into(),
            within_us: Time::micros(within),
        });
        self
    }

    /// Runs one seed at a time, in order. Use it if the runs share state, such as a `static`.
    pub fn sequential(mut self) -> Setup {
        self.is_sequential = true;
        self
    }

    /// Runs `test` once for each seed.
    ///
    /// # Panics
    /// In the same cases as [`simulate`].
    #[track_caller]
    pub fn simulate<F, Fut>(self, seeds: impl IntoIterator<Item = u64>, test: F)
    where
        F: Fn(Sim) -> Fut + Sync,
        Fut: Future<Output = crate::Result> + 'static,
    {
        self.simulate_with(or_fail(Variables::read()), seeds, test);
    }

    #[track_caller]
    fn simulate_with<F, Fut>(
        &self,
        variables: Variables,
        seeds: impl IntoIterator<Item = u64>,
        test: F,
    ) where
        F: Fn(Sim) -> Fut + Sync,
        Fut: Future<Output = crate::Result> + 'static,
    {
        let closure = Closure::new(&self.held, &self.profile);
        let create = |sim| -> LocalBody { Box::pin(test(sim)) };
        let code: Code<'_> = &|run| closure.prepare_local(run, &create);
        self.run_closure(variables, &mut seeds.into_iter(), (&closure, code));
    }

    /// Like [`simulate`](Self::simulate), for a body that returns nothing.
    ///
    /// # Panics
    /// In the same cases as [`check`].
    #[track_caller]
    pub fn check<F, Fut>(self, seeds: impl IntoIterator<Item = u64>, test: F)
    where
        F: Fn(Sim) -> Fut + Sync,
        Fut: Future<Output = ()> + 'static,
    {
        self.check_with(or_fail(Variables::read()), seeds, test);
    }

    #[track_caller]
    fn check_with<F, Fut>(
        &self,
        variables: Variables,
        seeds: impl IntoIterator<Item = u64>,
        test: F,
    ) where
        F: Fn(Sim) -> Fut + Sync,
        Fut: Future<Output = ()> + 'static,
    {
        self.simulate_with(variables, seeds, |sim| {
            let body = test(sim);
            async move {
                body.await;
                Ok(())
            }
        });
    }

    fn session<'a>(&'a self, code: Code<'a>, variables: Variables) -> Session<'a> {
        Session {
            test: self.case(None),
            script: self.script.as_ref(),
            code,
            is_strict: false,
            is_sequential: self.is_sequential,
            variables,
        }
    }

    #[track_caller]
    fn run_closure(
        &self,
        variables: Variables,
        seeds: &mut dyn Iterator<Item = u64>,
        (closure, code): (&Closure<'_>, Code<'_>),
    ) {
        let code: Code<'_> = &|run| code(run);
        let session = self.session(code, variables);
        session.run(seeds, &[]);
        if session.variables.seed.is_none() {
            or_fail(closure.require_checked());
        }
    }

    /// Runs `test` with one seed, and returns the outcome instead of panicking on a failure.
    pub fn outcome<F, Fut>(&self, seed: u64, test: F) -> crate::RunOutcome
    where
        F: FnOnce(Sim) -> Fut,
        Fut: Future<Output = ()> + Send + 'static,
    {
        let (closure, run) = (
            Closure::new(&self.held, &self.profile),
            self.run_of(seed, None),
        );
        closure.prepare(run, Box::new(|sim| Box::pin(test(sim))))(None, false)
    }
}

/// The parts of a [`Setup`] from which the `zabsim` crate builds a test of unmodified programs.
#[doc(hidden)]
pub trait SetupInternals {
    /// Returns the settings of the ensemble and the run, and the scripted faults.
    fn plan(&self) -> &Plan;

    /// Returns the same plan for editing.
    fn plan_mut(&mut self) -> &mut Plan;

    /// Returns the faults that replace the random ones, if any.
    fn parsed_script(&self) -> Option<&Script>;

    /// Whether the test asks for one run at a time.
    fn is_sequential(&self) -> bool;

    /// Returns the resources that must have a holder when there are no faults.
    fn required_holders(&self) -> &[RequiredHolder];

    /// Returns the test without its script. `programs` is `None` if its code is a closure.
    fn case(&self, programs: Option<Arc<dyn TestPrograms>>) -> Case;

    /// Returns the test's run with `seed`.
    fn run_of(&self, seed: u64, programs: Option<Arc<dyn TestPrograms>>) -> Variation {
        or_fail(scripted(&self.case(programs), self.parsed_script()))
            .generate(seed)
            .variation()
    }
}

#[doc(hidden)]
impl SetupInternals for Setup {
    fn plan(&self) -> &Plan {
        &self.plan
    }

    fn plan_mut(&mut self) -> &mut Plan {
        &mut self.plan
    }

    fn parsed_script(&self) -> Option<&Script> {
        self.script.as_ref()
    }

    fn is_sequential(&self) -> bool {
        self.is_sequential
    }

    fn required_holders(&self) -> &[RequiredHolder] {
        &self.held
    }

    fn case(&self, programs: Option<Arc<dyn TestPrograms>>) -> Case {
        Case::of_test(self.plan.clone(), &self.profile, programs, &self.held)
    }
}

/// Converts to whole milliseconds, saturating at `u32::MAX`.
fn millis(span: Duration) -> u32 {
    u32::try_from(span.as_millis()).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::{Client, ClientError};
    use crate::plan::Action;
    use crate::recipes::lock::Lock;
    use std::panic::AssertUnwindSafe;
    use zabsim_engine::environment::panics;
    use zabsim_types::run::Verdict;
    use zabsim_types::{Acl, CreateMode, Op, Perms};

    fn panic_message(act: impl FnOnce()) -> String {
        panics::caught(AssertUnwindSafe(act)).expect_err("the test panics")
    }

    #[test]
    fn a_failure_names_the_seed_and_the_command() {
        let message = panic_message(|| {
            check([42], |sim| async move {
                let client = sim.connect().await;
                client
                    .create("/a", "x", CreateMode::Persistent)
                    .await
                    .expect("create succeeds");
                let (data, _) = client.get_data("/a").await.expect("the read succeeds");
                assert_eq!(data.as_deref(), Some(&b"y"[..]), "the data");
            });
        });
        assert!(message.contains("seed 42"), "{message}");
        assert!(message.contains("the data"), "{message}");
        assert!(message.contains("ZABSIM_SEED=42 cargo test"), "{message}");
        assert!(message.contains("a_failure_names_the_seed"), "{message}");
        let saved = message
            .lines()
            .find_map(|line| line.split_once("zabsim explain "));
        let (_, saved_path) = saved.expect("the message names the saved run");
        let file = std::path::Path::new(saved_path).join("run.json");
        let run = std::fs::read_to_string(&file).expect("run.json was saved");
        assert!(run.contains("ZABSIM_SEED=42 cargo test"), "{run}");
    }

    /// If an empty list of seeds were accepted, a reversed range or an empty filter would make any
    /// test pass.
    #[test]
    fn a_test_without_seeds_fails() {
        let none: Vec<u64> = Vec::new();
        let message = panic_message(|| check(none, |_| async { unreachable!("there is no seed") }));
        assert!(message.contains("no seeds"), "{message}");
    }

    #[test]
    fn a_stuck_test_reports_what_each_server_waits_for() {
        let message = panic_message(|| {
            check([1], |sim| async move {
                sim.leader().await;
                sim.crash(1).await;
                sim.crash(2).await;
                sim.connect().await;
            });
        });
        assert!(message.contains("stuck"), "{message}");
        assert!(
            message.contains("s1 is down; s2 is down; s3 waits for"),
            "{message}"
        );
    }

    #[test]
    fn a_stuck_test_names_the_waiter_and_the_holder() {
        let message = panic_message(|| {
            check([1], |sim| async move {
                let (one, two) = (sim.connect().await, sim.connect().await);
                let held = Lock::new(&one, "/ledger").acquire().await;
                let _held = held.expect("the lock is free");
                let _ = Lock::new(&two, "/ledger").acquire().await;
            });
        });
        let reason = message
            .lines()
            .nth(1)
            .expect("the second line has the reason");
        assert!(
            reason.contains("; c2 has waited for the lock /ledger since "),
            "{message}"
        );
        assert!(reason.ends_with(" and has not released it"), "{message}");
        assert!(!reason.contains("s1"), "{message}");
    }

    /// After `close`, the client sends no heartbeats. Its session expires even though it could have
    /// reconnected in time.
    #[test]
    fn a_session_ends_although_its_close_was_lost() {
        check(1..=3, |sim| async move {
            let (one, two) = (sim.connect().await, sim.connect().await);
            let created = one.create("/one", "", CreateMode::Ephemeral).await;
            created.expect("create succeeds");
            // Longer than the client's read timeout, but shorter than its session timeout.
            sim.cut_client(&one, Duration::from_secs(4)).await;
            let closed = one.close().await;
            assert_eq!(closed, Err(ClientError::ConnectionLoss { sent: true }));
            assert!(
                two.exists("/one")
                    .await
                    .expect("the read succeeds")
                    .is_some()
            );
            one.open().await;
            assert_eq!(two.exists("/one").await.expect("the read succeeds"), None);
        });
    }

    #[test]
    fn a_panic_in_a_spawned_task_fails_the_test() {
        let message = panic_message(|| {
            check([1], |sim| async move {
                let task = sim.spawn(async { panic!("from the task") });
                let () = task.await;
            });
        });
        assert!(message.contains("from the task"), "{message}");
    }

    /// Uses a naive lock: the client that creates the node holds the lock, and keeps acting after
    /// its session expires.
    #[test]
    fn a_client_that_acts_after_its_session_expired_is_caught() {
        let elect = |releases_on_disconnect: bool| {
            ensemble(3).outcome(7, move |sim| async move {
                let (one, two) = (sim.connect().await, sim.connect().await);
                let acquire = |client: Client| async move {
                    let mode = CreateMode::Ephemeral;
                    while client.create("/office", "", mode).await.is_err() {
                        client.sleep(Duration::from_millis(100)).await;
                    }
                };
                acquire(one.clone()).await;
                let mut first = Some(one.claim("office"));
                sim.cut_client(&one, Duration::from_secs(20)).await;
                if releases_on_disconnect {
                    one.until(|state| !state.is_connected()).await;
                    first = None;
                }
                acquire(two.clone()).await;
                let second = two.claim("office");
                sim.sleep(Duration::from_secs(1)).await;
                drop((first, second));
            })
        };
        let violation = elect(false).report.violation.expect("the claims overlap");
        assert_eq!(violation.check, "one-holder");
        let message = violation.message;
        assert!(
            message.starts_with("client 1 and client 2 both hold \"office\""),
            "{message}"
        );
        let fixed = elect(true).report;
        assert_eq!(fixed.verdict, Verdict::Pass, "{:?}", fixed.violation);
        let mut timeline = fixed.timeline.iter();
        assert!(
            timeline.any(|line| line.who == "c2" && line.text() == "claims \"office\" for 1.0 s")
        );
    }

    #[test]
    fn a_lease_outlasts_the_value_that_its_renewal_replaces() {
        let outcome = ensemble(3).outcome(7, |sim| async move {
            let (one, two) = (sim.connect().await, sim.connect().await);
            let lease = Duration::from_secs(2);
            let first = one.claim_for("office", lease);
            sim.sleep(Duration::from_secs(1)).await;
            let _renewed = one.claim_for("office", lease);
            drop(first);
            sim.sleep(Duration::from_millis(1_500)).await;
            let _second = two.claim("office");
            sim.sleep(Duration::from_secs(1)).await;
        });
        let violation = outcome.report.violation.expect("the claims overlap");
        assert_eq!(violation.check, "one-holder");
    }

    /// A paused client cannot know that it has lost its resource. The run therefore passes although
    /// two claims overlap, and the timeline reports the overlap as excused.
    #[test]
    fn a_paused_holder_is_excused() {
        let outcome = ensemble(3).outcome(7, |sim| async move {
            let (one, two) = (sim.connect().await, sim.connect().await);
            let first = one.claim("office");
            let pause = Action::ClientPause { clients: vec![1] };
            sim.fault(pause, Some(Duration::from_secs(10))).await;
            sim.sleep(Duration::from_secs(9)).await;
            let second = two.claim("office");
            one.until(|state| !state.is_connected()).await;
            drop(first);
            drop(second);
        });
        let report = outcome.report;
        assert_eq!(report.verdict, Verdict::Pass, "{:?}", report.violation);
        let mut timeline = report.timeline.iter();
        assert!(
            timeline.any(|line| line.text().contains("excused")),
            "{:?}",
            report.timeline
        );
    }

    #[test]
    fn a_fault_without_named_clients_selects_among_the_clients_of_the_test() {
        check(1..=3, |sim| async move {
            let lasts = Some(Duration::from_millis(100));
            let _first = sim.connect().await;
            let _raw = sim.raw_connection(1).await;
            let _third = sim.connect().await;
            let cut = sim
                .fault(Action::ClientCut { clients: vec![] }, lasts)
                .await;
            let cut = cut.expect("the cut has targets");
            assert!(cut.contains("cuts off c1 c3"), "{cut}");
            let pause = sim
                .fault(Action::ClientPause { clients: vec![] }, lasts)
                .await;
            let pause = pause.expect("the pause has a target");
            assert_ne!(pause.contains("c1"), pause.contains("c3"), "{pause}");
        });
    }

    #[test]
    fn clients_can_be_paused_and_killed_and_lose_their_sessions() {
        check(1..=3, |sim| async move {
            let (one, two) = (sim.connect().await, sim.connect().await);
            for (client, path) in [(&one, "/one"), (&two, "/two")] {
                let created = client.create(path, "", CreateMode::Ephemeral).await;
                created.expect("create succeeds");
            }
            let began = sim.now();
            sim.pause_client(&one, Duration::from_secs(2)).await;
            one.exists("/two")
                .await
                .expect("the read completes after the pause");
            assert!(sim.now().since(began) >= 2_000_000);

            sim.expire_session(&one).await;
            one.until(|state| state == crate::client::SessionState::Expired)
                .await;
            assert_eq!(two.exists("/one").await.expect("the read succeeds"), None);

            sim.crash_client(&two).await;
            sim.sleep(Duration::from_secs(10)).await;
            let three = sim.connect().await;
            assert_eq!(three.exists("/two").await.expect("the read succeeds"), None);
        });
    }

    /// The run passes only if the history checks know each client's IP address.
    #[test]
    fn an_acl_can_name_an_ip_address() {
        check([1], |sim| async move {
            let client = sim.connect().await;
            let created = client.submit(Op::Create {
                path: "/mine".into(),
                data: None,
                mode: CreateMode::Persistent,
                with_stat: false,
                acl: Acl::one(Perms::ALL, "ip", "127.0.0.1"),
            });
            created.await;
            client
                .set_data("/mine", "x", -1)
                .await
                .expect("setData succeeds");
            client.get_data("/mine").await.expect("the read succeeds");
        });
    }

    #[test]
    fn servers_can_be_crashed_paused_partitioned_and_restarted() {
        ensemble(5).observers(1).check(1..=3, |sim| async move {
            let client = sim.connect().await;
            let leader = sim.crash_leader().await;
            assert!(sim.leader().await != leader);
            sim.restart(leader.0).await;
            sim.pause(leader.0, Duration::from_secs(2)).await;
            let began = sim.now();
            sim.sleep(Duration::from_secs(3)).await;
            assert_eq!(sim.now().since(began), 3_000_000);
            sim.partition(&[&[1], &[2, 3, 4, 5]]).await;
            sim.sleep(Duration::from_secs(4)).await;
            sim.heal().await;
            client.until(|state| state.is_connected()).await;
            client
                .create("/a", "x", CreateMode::Persistent)
                .await
                .expect("create succeeds");
        });
    }
}
