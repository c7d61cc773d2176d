//! [proptest](https://docs.rs/proptest) strategies for faults and ensembles. This module needs the
//! feature `proptest`.
//!
//! Mix [`faults`] into your own operations, and proptest shrinks both together:
//!
//! ```
//! # use zabsim_core as zabsim;
//! use proptest::prelude::*;
//! use zabsim::strategy::{self, Fault};
//!
//! #[derive(Clone, Debug)]
//! enum Step {
//!     Read,
//!     Inject(Fault),
//! }
//!
//! let step = prop_oneof![Just(Step::Read), strategy::faults().prop_map(Step::Inject)];
//! let steps = prop::collection::vec(step, 1..5);
//! strategy::check(1..=3, strategy::ensembles(), steps, |sim, steps| async move {
//!     let client = sim.connect().await;
//!     for step in steps {
//!         match step {
//!             Step::Read => assert_ne!(client.exists("/").await, Ok(None)),
//!             Step::Inject(fault) => fault.inject(&sim).await,
//!         }
//!     }
//!     Ok(())
//! });
//! ```

use crate::testing::{Setup, Sim, ensemble, property};
use proptest::prelude::{Just, Strategy, prop_oneof};
use proptest::sample::select;
use std::time::Duration;
use zabsim_engine::directed::extension::{inject_action, inject_numbered};
use zabsim_engine::spec::{Action, ProgramFault, Target, Unsynced};

/// The longest generated fault in milliseconds. It outlasts every generated session timeout.
const FAULT_MS_MAX: u64 = 12_000;

/// The longest generated delay of a message in milliseconds.
const DELAY_MS_MAX: u64 = 4_000;

/// The number of clients among which generated faults choose.
const CLIENTS: usize = 6;

/// Runs `test` once for each seed, with a setup and an input that the seed generates.
///
/// Use [`ensembles`] for `setups`, or `Just(zabsim::ensemble(3))`. After a failure, proptest
/// shrinks both, and zabsim reports and saves only the result. The seed reproduces it, so
/// proptest's regressions file is not needed. A search stops at its first failure.
///
/// # Panics
/// In the same cases as [`simulate`](crate::simulate).
#[track_caller]
pub fn check<I, F, Fut>(
    seeds: impl IntoIterator<Item = u64>,
    setups: impl Strategy<Value = Setup>,
    inputs: I,
    test: F,
) where
    I: Strategy<Value: Clone + Sync>,
    F: Fn(Sim, I::Value) -> Fut + Sync,
    Fut: Future<Output = crate::Result> + 'static,
{
    property::check(&mut seeds.into_iter(), (setups, inputs), &|sim, input| {
        Box::pin(test(sim, input))
    });
}

/// Generates ensembles with 1, 3 or 5 voters, up to one observer, and session timeouts from 2 to
/// 10 s. They shrink to `ensemble(3)`.
pub fn ensembles() -> impl Strategy<Value = Setup> {
    let parts = (select(&[3, 5, 1][..]), 0..=1_u8, select(&[5, 2, 10][..]));
    parts.prop_map(|(voters, observers, timeout_s)| {
        ensemble(voters)
            .observers(observers)
            .session_timeout(Duration::from_secs(timeout_s))
    })
}

/// Generates faults of clients and servers. They shrink to shorter and milder ones.
pub fn faults() -> impl Strategy<Value = Fault> {
    let of_client = || (0..CLIENTS, 1..=FAULT_MS_MAX);
    let of_server = || {
        (
            prop_oneof![Just(Server::Leader), Just(Server::Follower)],
            1..=FAULT_MS_MAX,
        )
    };
    prop_oneof![
        2 => (0..CLIENTS).prop_map(|client| Fault::Disconnect { client }),
        4 => (of_client(), 1..=DELAY_MS_MAX).prop_map(|((client, ms), by_ms)| Fault::Delay { client, by_ms, ms }),
        2 => of_client().prop_map(|(client, ms)| Fault::Cut { client, ms }),
        2 => of_client().prop_map(|(client, ms)| Fault::Pause { client, ms }),
        1 => (0..CLIENTS).prop_map(|client| Fault::Expire { client }),
        1 => of_client().prop_map(|(client, ms)| Fault::Crash { client, ms }),
        1 => of_server().prop_map(|(server, ms)| Fault::PauseServer { server, ms }),
        1 => of_server().prop_map(|(server, ms)| Fault::IsolateServer { server, ms }),
        2 => of_server().prop_map(|(server, ms)| Fault::CrashServer { server, ms }),
    ]
}

/// A fault that fits any test.
///
/// `client` counts the test's [processes](Sim::process) from 0, or its clients if it has no
/// processes, and wraps around. `ms` is the duration in milliseconds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the type's documentation covers the fields")]
pub enum Fault {
    /// Breaks a client's connection.
    Disconnect { client: usize },
    /// Delays each message by `by_ms`. A client may then give up on a request that takes effect.
    Delay { client: usize, by_ms: u64, ms: u64 },
    /// Partitions a client from the servers.
    Cut { client: usize, ms: u64 },
    /// Pauses a client.
    Pause { client: usize, ms: u64 },
    /// Expires a client's session.
    Expire { client: usize },
    /// Crashes and restarts a process. A plain client cannot restart, so it is only disconnected.
    Crash { client: usize, ms: u64 },
    /// Pauses a server.
    PauseServer { server: Server, ms: u64 },
    /// Partitions a server from the others.
    IsolateServer { server: Server, ms: u64 },
    /// Crashes and restarts a server.
    CrashServer { server: Server, ms: u64 },
}

/// A server, by its role at the time of a fault.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Server {
    /// The leader.
    Leader,
    /// A random other server.
    Follower,
}

impl Fault {
    /// Starts the fault and returns immediately, so that the next operation meets it. Does nothing
    /// if the fault has no target, such as the leader during an election.
    pub async fn inject(self, sim: &Sim) {
        let on_client =
            |client, fault, ms| inject_numbered(sim, client, fault, Duration::from_millis(ms));
        let on_server = |action, ms| inject_action(sim, action, Duration::from_millis(ms));
        match self {
            Fault::Disconnect { client } => on_client(client, ProgramFault::Reset, 0).await,
            Fault::Delay { client, by_ms, ms } => {
                let by_us = by_ms.saturating_mul(1_000);
                on_client(
                    client,
                    ProgramFault::Delay {
                        extra_us: (by_us, by_us),
                    },
                    ms,
                )
                .await;
            }
            Fault::Cut { client, ms } => on_client(client, ProgramFault::Cut, ms).await,
            Fault::Pause { client, ms } => on_client(client, ProgramFault::Pause, ms).await,
            Fault::Expire { client } => on_client(client, ProgramFault::Expire, 0).await,
            Fault::Crash { client, ms } => on_client(client, ProgramFault::Crash, ms).await,
            Fault::PauseServer { server, ms } => {
                on_server(
                    Action::Pause {
                        target: server.target(),
                    },
                    ms,
                )
                .await
            }
            Fault::IsolateServer { server, ms } => {
                let groups = vec![vec![server.target()], vec![Target::Rest]];
                on_server(Action::Partition { groups }, ms).await;
            }
            Fault::CrashServer { server, ms } => {
                let action = Action::Crash {
                    target: server.target(),
                    after_effects: 0,
                    unsynced: Unsynced::Drawn,
                };
                on_server(action, ms).await;
            }
        }
    }
}

impl Server {
    fn target(self) -> Target {
        match self {
            Server::Leader => Target::Leader,
            Server::Follower => Target::AnyFollower,
        }
    }
}
