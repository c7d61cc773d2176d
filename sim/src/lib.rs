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
//!
//! This crate also re-exports simulator internals, because earlier releases exposed them. Those
//! paths keep working, but are hidden from this documentation.

#[cfg(feature = "proptest")]
pub mod strategy;
pub mod testing;

pub use testing::served::{Served, serve, serve_with};
pub use testing::{Programs, Setup, Sim, check, ensemble, programs, simulate};
pub use zabsim_simulator::internal::{
    ProcessHandle, SimRng, TestError as Error, TestResult as Result,
};
pub use zabsim_simulator::{PROFILES, Rules, RunOutcome};

pub use zabsim_client::recipes;
pub use zabsim_core::model;

/// The version of `rand` whose traits [`SimRng`] implements.
pub use zabsim_core::rand;

// Each of the following modules exports its documented items by name. A hidden glob import also
// keeps the paths of earlier releases working. The named exports take precedence over it.

/// The asynchronous ZooKeeper client that [`Sim::connect`] returns.
pub mod client {
    pub use zabsim_client::{
        Call, Claim, Client, ClientError, Either, Loss, Multi, MultiRead, Notice, Notices, Outcome,
        Reconfig, SessionState, Sleep, UntilState, Watch, WatchStream, Watched, join, join_all,
        select, select_all,
    };
    pub use zabsim_simulator::RawConnection;

    #[doc(hidden)]
    pub use zabsim_client::*;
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
            CheckReport, ClientOps, FaultRecord, Reached, RefusalRecord, RunReport, TimelineEntry,
            Topic, Verdict, Violation,
        };
        pub use zabsim_types::timeline::{
            ConnectionEnd, HoldEnd, HoldKind, Preemption, PreemptionScript, TimelineEvent,
        };

        #[doc(hidden)]
        pub use zabsim_types::run::*;
    }

    #[doc(hidden)]
    pub use zabsim_types::*;
}

/// The faults that [`Sim::fault`] can inject, and the settings of hosts.
pub mod plan {
    pub use zabsim_simulator::plan::{
        Action, ClaimOptions, DeliberateExit, Expectation, FileSource, FileSystem, Hint, HintLevel,
        HistorySpec, HostOptions, HostTarget, Poll, PollSource, ProgramFault, ProgramKind,
        Readiness, Requirement, RestartPolicy, SecuritySettings, Target, Unsynced, ViewedPart,
    };

    #[doc(hidden)]
    pub use zabsim_simulator::plan::*;
}

#[doc(hidden)]
pub use zabsim_simulator::{
    BoxFuture, COPIES_MAX, ClaimSpec, ConnId, ConnectionId, DISK_OPS, ExternalInput,
    ExternalOutput, ExternalSettings, FAULT_KINDS, Invalid, LAST_READS, Lapse, Live, MESSAGES,
    Monitor, NOTES, Part, PlanEntry, Program, ProgramContext, ProgramEnd, ProgramEvent,
    ProgramOrder, ProgramSpec, RANDOM_PREFIX, RawConnection, RawConnection as Wire, RecordedInputs,
    RequiredHolder, RunOptions, Runtime, SERVERS_MAX, ScriptedOpWatch, ServerView, Stopping,
    Stream, Trace, TraceLine, Unclaimed, WHAT, check_required_holders, checks, find_servers,
    generate_faults, generate_program_faults, marks, parse_seed, parse_seeds, put_in_order,
    recording_of_saved_run, run, run_live, run_recorded, run_with_programs, seed_text,
    unchecked_lock, validate, validate_entries,
};

// Former names, kept for compatibility.
#[doc(hidden)]
pub use self::{
    RequiredHolder as HeldInCalm, check_required_holders as hold_to_claims,
    generate_faults as draw_faults, generate_program_faults as draw_program_faults,
    recording_of_saved_run as picture_of_saved, unchecked_lock as unjudged_lock,
};
