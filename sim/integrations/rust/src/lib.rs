//! Runs a service that uses the `zookeeper-client` crate as a process of a zabsim test.
//!
//! The published client runs unchanged, and speaks ZooKeeper's wire protocol to the simulated
//! servers. Its sessions are in the history, all checks apply, and faults aim at its requests. The
//! guide `docs/guides/zookeeper-client.md` has the setup.
//!
//! ```no_run
//! # use zabsim_core as zabsim;
//! # mod service { pub async fn run(_: &str) -> std::io::Result<()> { Ok(()) } }
//! zabsim::simulate(1..=20, |sim| async move {
//!     zabsim_bridge::claim_between(&sim, "leader", "became leader", "stepped down");
//!     for name in ["app-1", "app-2"] {
//!         zabsim_bridge::process(&sim, name, || service::run(zabsim_bridge::SERVERS));
//!     }
//!     Ok(())
//! });
//! ```

mod claims;
mod setup;

pub use claims::{claim, claim_between};

use std::cell::Cell;
use zabsim_core::harness::process::process_without_session;
use zabsim_core::{Error, ProcessHandle, Sim};

/// The connection string of a three-server ensemble. The servers are named `s1`, `s2` and so on.
pub const SERVERS: &str = "s1:2181,s2:2181,s3:2181";

/// Starts a process that calls `main`, like [`Sim::process`]. It has no session until it connects.
///
/// If `main` returns an error after a fault, the process restarts after 1 s, as under a supervisor.
/// An error before any fault fails the test, and so do errors that continue after the faults.
///
/// # Panics
/// If `name` is invalid, or the test has a version of `zookeeper-client` that is not supported.
#[track_caller]
pub fn process<F, Fut, E>(sim: &Sim, name: impl Into<String>, main: F) -> ProcessHandle
where
    F: Fn() -> Fut + 'static,
    Fut: Future<Output = Result<(), E>> + 'static,
    E: Into<Error>,
{
    prepare_thread(sim);
    process_without_session(sim, name.into(), move |_| {
        let main = main();
        async { main.await.map_err(|error| error.into().into_transient()) }
    })
}

/// Connects the client's task spawner and random numbers to the run, which has its own thread.
#[track_caller]
fn prepare_thread(sim: &Sim) {
    thread_local! {
        static IS_PREPARED: Cell<bool> = const { Cell::new(false) };
    }
    if !IS_PREPARED.replace(true) {
        setup::require_supported_client();
        std::mem::forget(spawns_core::enter(&Spawner));
        fastrand::seed(sim.seed());
    }
}

/// Runs the client's background tasks in the process that spawns them.
struct Spawner;

impl spawns_core::Spawn for Spawner {
    fn spawn(&self, task: spawns_core::Task) {
        Sim::current().spawn(Box::into_pin(task.future));
    }
}
