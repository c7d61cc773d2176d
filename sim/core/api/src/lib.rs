//! A simulated ZooKeeper ensemble for `cargo test`.
//!
//! A test runs your async code as processes, in virtual time, once for each seed. zabsim injects
//! faults, and checks every operation against ZooKeeper's guarantees. A failure reproduces from its
//! seed.
//!
//! ```
//! # use zabsim_core as zabsim;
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
//!
//! The [`testing`] module has more examples, and covers seeds and madsim.
//!
//! This crate is the core of the `zabsim` crate, and builds in a fraction of its time. Add it under
//! that name, so that a test's source is the same with either:
//!
//! ```toml
//! [dev-dependencies]
//! zabsim = { package = "zabsim-core", path = "../zabsim/sim/core/api" }
//! ```
//!
//! Use `zabsim` itself to test unmodified programs, or to serve a real client library.

#[doc(hidden)]
pub mod harness;
pub mod model;
#[cfg(feature = "proptest")]
pub mod strategy;
pub mod testing;

pub use testing::{Setup, Sim, check, ensemble, simulate};
pub use zabsim_client::{Error, Result};
pub use zabsim_engine::directed::process::ProcessHandle;
pub use zabsim_engine::directed::rng::SimRng;
pub use zabsim_engine::faults::PROFILES;
pub use zabsim_engine::run::RunOutcome;
pub use zabsim_server::Rules;

pub use zabsim_client::recipes;

/// The version of `rand` whose traits [`SimRng`] implements.
pub use rand;

/// The asynchronous ZooKeeper client that [`Sim::connect`] returns.
pub mod client {
    pub use zabsim_client::{
        Call, Claim, Client, ClientError, Either, IntoPath, Loss, Multi, MultiRead, Notice,
        Notices, Outcome, Reconfig, SessionState, Sleep, UntilState, Watch, WatchStream, Watched,
        join, join_all, select, select_all,
    };
    pub use zabsim_engine::directed::raw_connection::RawConnection;
}

/// The values in ZooKeeper's API, and the result of a run.
pub mod types {
    pub use zabsim_types::{
        Acl, AclEntry, AddWatchMode, ClientFrame, ConnectReply, ConnectRequest, CreateMode, Data,
        ErrorCode, Id, NamedWatches, Op, OpKind, OpResult, Perms, ProcessId, Reply, ServerFrame,
        ServerId, SessionChange, SessionId, Stat, SyncMode, Time, WatchEvent, WatchKind,
        WatcherType, Xid, ZPath, Zxid,
    };

    /// The result of a run, as found in [`RunOutcome::report`](crate::RunOutcome::report).
    pub mod run {
        pub use zabsim_types::cause::Cause;
        pub use zabsim_types::run::{
            CheckId, CheckKind, CheckReport, ClientOps, Decided, FaultRecord, Reached,
            RefusalRecord, RunReport, TimelineEntry, Topic, Verdict, Violation,
        };
        pub use zabsim_types::timeline::{
            ConnectionEnd, HoldEnd, HoldKind, Preemption, PreemptionScript, TimelineEvent,
        };
    }
}

/// The faults that [`Sim::fault`] can inject.
pub mod plan {
    pub use zabsim_engine::spec::{Action, HostTarget, ProgramFault, Target, Unsynced};
}
