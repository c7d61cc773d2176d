//! A simulated ZooKeeper ensemble for `cargo test`.
//!
//! A test runs your async code as processes, in virtual time, once for each seed. zabsim injects
//! faults, and checks every operation against ZooKeeper's guarantees. A failure reproduces from its
//! seed.
//!
//! ```
//! use std::time::Duration;
//! use zabsim::client::{Client, select};
//! use zabsim::recipes::lock::Lock;
//!
//! async fn worker(client: Client) -> zabsim::Result {
//!     loop {
//!         let guard = Lock::new(&client, "/lock").acquire().await?;
//!         let claim = client.claim("ledger"); // The run fails if two claims overlap.
//!         select(client.sleep(Duration::from_secs(1)), guard.lost()).await;
//!         drop(claim);
//!         guard.release().await?;
//!     }
//! }
//!
//! let setup = zabsim::ensemble(3).faults("standard", Duration::from_secs(20));
//! setup.simulate(1..=3, |sim| async move {
//!     sim.process("worker-1", worker);
//!     sim.process("worker-2", worker);
//!     Ok(())
//! });
//! ```
//!
//! | To test | Start with |
//! | --- | --- |
//! | Async code that uses zabsim's [`client`] and [`recipes`] | [`ensemble`] and [`Sim::process`] |
//! | Your own object, against a sequential model | [`model`] |
//! | Unmodified programs in any language (x86-64 Linux only) | [`programs()`] |
//! | A real client library, in real time | [`serve`] |
//!
//! The [`testing`] module has more examples, and covers seeds and madsim.
//!
//! If you use neither [`programs()`] nor [`serve`], the crate `zabsim-core` runs the same tests and
//! builds much faster.

#[cfg(feature = "proptest")]
pub mod strategy;
pub mod testing;

pub use testing::served::{Served, serve, serve_with};
pub use testing::{Programs, Setup, Sim, check, ensemble, programs, simulate};
pub use zabsim_core::{
    Error, PROFILES, ProcessHandle, Result, Rules, RunOutcome, SimRng, client, model, rand,
    recipes, types,
};

/// The faults that [`Sim::fault`] can inject, and the settings of hosts.
pub mod plan {
    pub use zabsim_core::plan::*;
    pub use zabsim_simulator::spec::{
        ClaimOptions, DeliberateExit, Expectation, FileSource, FileSystem, Hint, HintLevel,
        HistorySpec, HostOptions, Poll, PollSource, ProgramKind, Readiness, Requirement,
        RestartPolicy, SecuritySettings, ViewedPart,
    };
}
