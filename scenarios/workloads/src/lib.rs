//! The built-in client workloads.
//!
//! Each workload is a loop of ordinary client code, and a client may run several concurrently in
//! one session. When the session ends, all of its loops end, and they restart in a new session. A
//! workload takes all randomness from its client's stream and uses its own subtree, so different
//! workloads do not interfere.
//!
//! # Applications
//!
//! `airflow` and the other applications are complete systems built on ZooKeeper. Their processes
//! are clients, and their effects happen in external resources. `zabsim-types` defines their node
//! formats (`workflow`, `routing`, `pipeline`, `discovery`), so that checks can read the trees
//! without depending on this crate.
//!
//! - The simulator sends a *stop signal* when the workloads should finish. After it, no new work is
//!   requested. An application ends when all requested work is done, using further sessions if
//!   necessary. The checks then compare the work requested in the tree with the work done.
//! - Each effect is recorded in the history (`TookEffect`, `Stored`, `Called`) together with the
//!   fenced write that permits it. Database contents are read back and checked like any other view.
//! - A program's output files ([`Left`]) are saved with its run.

mod applications;
mod cache_listener;
mod caches;
mod claims;
mod client_programs;
mod coordination;
mod data;
mod flawed_locks;
mod holds;
mod invalid_reconfigs;
mod mixed;
mod overlapping_requests;
mod reconfiguration;
mod reconnects;
mod varied;

pub use client_programs::{allowed, scripted_programs, with_operator};

pub use claims::{ClaimKeys, Claimed, ScriptedClaims, Until, Waiting, creates_sequential_node};
pub use flawed_locks::Article;
pub use holds::{Hold, HoldRecord, Recipe, Spans};
pub use mixed::MIXED;

use caches::Caches;
use holds::HoldSlots;
use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use zab::InjectedBugs;
use zabsim_client::recipes::fenced::FencedResource;
use zabsim_client::{Client, ClientError, join_all, select};
use zabsim_simulator::{ProgramContext, Release, Stopping, Stream};
use zabsim_support::streams;
use zabsim_types::{OpKind, SyncMode, Time, ZPath};

/// The configuration of one `[[workload]]`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Workload {
    /// The kind of workload.
    pub kind: WorkloadKind,
    /// The number of nodes, locks or elections that the workload uses.
    pub keys: u32,
    /// The 1-based numbers of the clients that run the workload. Empty means all clients.
    pub clients: Vec<u32>,
    /// The range of the pause between two steps, in microseconds.
    pub think_us: (u64, u64),
    /// Whether the pause is measured between the starts of steps, so that a delayed client catches
    /// up. Such an open loop does not reduce its load when the service is slow (Schroeder, Wierman
    /// and Harchol-Balter, "Open Versus Closed", NSDI 2006).
    pub is_open: bool,
    /// The minimum and maximum time for which a lock or leadership is held, in microseconds.
    pub hold_us: (u64, u64),
    /// The kind of `sync` before a read that must be fresh.
    pub sync: SyncMode,
    /// The operations that `mixed` may issue. Empty means all of them.
    pub ops: Vec<OpKind>,
}

impl Workload {
    /// Returns a workload of this kind with the default settings.
    pub fn of(kind: WorkloadKind) -> Workload {
        Workload {
            kind,
            keys: 4,
            clients: Vec::new(),
            think_us: (0, 100_000),
            is_open: false,
            hold_us: (1_000, 50_000),
            sync: SyncMode::Quorum,
            ops: Vec::new(),
        }
    }
}

/// Defines [`WorkloadKind`], its lookup methods and `Actor::run_session` from a table with one row
/// per workload.
macro_rules! workloads {
    ($($kind:ident $name:literal $(below $root:literal)? => $run:path, $about:literal;)+) => {
        /// The kinds of workload.
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub enum WorkloadKind {
            $(#[doc = concat!("`", $name, "`: ", $about, ".")] $kind,)+
            /// A deliberately broken lock recipe.
            Article(Article),
        }

        impl WorkloadKind {
            /// All kinds of workload.
            pub const ALL: &[WorkloadKind] = &[
                $(WorkloadKind::$kind,)+
                WorkloadKind::Article(Article::SharedNode),
                WorkloadKind::Article(Article::VersionOne),
                WorkloadKind::Article(Article::PersistentNode),
                WorkloadKind::Article(Article::DeletedByPath),
            ];

            /// Returns the workload's name in scenario files.
            pub const fn name(self) -> &'static str {
                match self {
                    $(WorkloadKind::$kind => $name,)+
                    WorkloadKind::Article(article) => article.name(),
                }
            }

            /// Returns a one-line description.
            pub const fn about(self) -> &'static str {
                match self {
                    $(WorkloadKind::$kind => $about,)+
                    WorkloadKind::Article(article) => article.about(),
                }
            }

            /// Returns the root path of a recipe or application, or `None` for a workload of plain
            /// operations.
            pub const fn root(self) -> Option<&'static str> {
                match self {
                    $($(WorkloadKind::$kind => Some($root),)?)+
                    WorkloadKind::Article(_) => Some("/articles"),
                    _ => None,
                }
            }
        }

        impl Actor {
            async fn run_session(&mut self) -> Result<(), SessionOver> {
                match self.workload.kind {
                    $(WorkloadKind::$kind => $run(self).await,)+
                    WorkloadKind::Article(article) => flawed_locks::run(self, article).await,
                }
            }
        }
    };
}

// Each row has the variant, the name, the optional root path, the function that runs one session,
// and the description.
workloads! {
    Registers "registers" => data::registers,
        "reads, writes and compare-and-set on a few shared nodes; half of the reads follow a sync";
    Mixed "mixed" => mixed::mixed,
        "all operations: every node type, ACLs, one-time and persistent watches, multi, \
         multi_read, sync, authentication and pipelining";
    Lock "lock" below "/locks" => coordination::lock,
        "exclusive locks, with writes to a resource that rejects stale fencing tokens";
    Election "election" below "/elections" => coordination::election,
        "leader elections in which each winner leads for a while and resigns";
    Config "config" => data::config,
        "configuration nodes, written by a third of the clients and watched by the rest";
    Sessions "sessions" => coordination::sessions,
        "sessions that create ephemeral nodes, then close or expire";
    Members "members" => reconfiguration::members,
        "incremental and bulk reconfigurations of members, roles and groups by an operator \
         (`super:test`)";
    ReadWrite "read-write-lock" below "/read-write" => coordination::read_write,
        "read-write locks, with fenced writes";
    Semaphore "semaphore" below "/semaphores" => coordination::semaphore,
        "semaphores with two permits, acquired with or without waiting";
    Queue "queue" below "/queues" => data::queue,
        "shared FIFO queues";
    LockingQueue "locking-queue" below "/locking-queues" => data::locking_queue,
        "queues whose elements are locked, processed, and then removed or returned";
    Counter "counter" below "/counters" => data::counter,
        "shared counters, updated by addition and compare-and-set";
    Barrier "barrier" below "/barriers" => coordination::barrier,
        "double barriers for groups of three clients";
    Gate "gate" below "/gates" => coordination::gate,
        "simple barriers that some clients close while others wait to pass";
    Settings "settings" below "/settings" => caches::settings,
        "configuration nodes that some clients write and others cache across sessions";
    Mirror "mirror" below "/mirrored" => caches::mirror,
        "a subtree that some clients change and others cache across sessions";
    Group "group" below "/groups" => caches::group,
        "group membership, with keys assigned to the members by consistent hashing";
    PriorityQueue "priority-queue" below "/priority-queues" => data::priority_queue,
        "shared priority queues";
    Numbers "numbers" below "/numbers" => data::numbers,
        "unique IDs, allocated in small blocks";
    Commitment "commitment" below "/transactions" => data::commitment,
        "atomic commitment with three voters and abort on timeout";
    Reentrant "reentrant-lock" below "/reentrant" => coordination::reentrant,
        "reentrant locks that other clients can ask the holder to release";
    MultiLock "multi-lock" below "/multi-locks" => coordination::multi_lock,
        "sets of two or three locks, listed in any order";
    Directories "directories" => overlapping_requests::directories,
        "directories that clients concurrently create, fill, watch, empty and delete";
    Pipelined "pipelined" => overlapping_requests::pipelined,
        "pipelined reads and writes on a few shared nodes";
    Airflow "airflow" below "/airflow" => applications::airflow::airflow,
        "a workflow scheduler: an elected host plans runs, and all hosts execute dependent tasks";
    Elasticsearch "elasticsearch" below "/elasticsearch" => applications::elasticsearch::elasticsearch,
        "a search cluster: a master assigns shards, and primaries index documents";
    Beam "beam" below "/beam" => applications::beam::beam,
        "data pipelines: clients produce elements, and workers aggregate them in time windows";
    Discovery "discovery" below "/discovery" => applications::discovery::discovery,
        "service discovery: instances register and receive calls while a controller rolls out \
         releases";
    Superset "superset" below "/superset" => applications::superset::superset,
        "SQL access: each process mirrors the tree in database tables that users read and write";
}

impl WorkloadKind {
    /// The kinds that the `swarm` scenario samples first; some seeds add other kinds. That scenario
    /// is generated entirely from its seed, so changing this list changes the run of every seed.
    pub const DRAWN: &[WorkloadKind] = &[
        WorkloadKind::Registers,
        WorkloadKind::Mixed,
        WorkloadKind::Lock,
        WorkloadKind::Election,
        WorkloadKind::Config,
        WorkloadKind::Sessions,
        WorkloadKind::Members,
    ];

    /// Whether the workload finishes its remaining work after the stop signal, using further
    /// sessions if necessary.
    const fn drains_after_stop(self) -> bool {
        matches!(
            self,
            WorkloadKind::Gate
                | WorkloadKind::Airflow
                | WorkloadKind::Elasticsearch
                | WorkloadKind::Beam
                | WorkloadKind::Discovery
                | WorkloadKind::Superset
        )
    }
}

/// The output files of client programs, by name. Clones share their state.
#[derive(Clone, Default)]
pub struct Left(Arc<Mutex<BTreeMap<String, Vec<u8>>>>);

impl Left {
    /// Removes and returns the files written so far.
    pub fn take(&self) -> BTreeMap<String, Vec<u8>> {
        std::mem::take(&mut self.lock())
    }

    fn put(&self, name: String, file: Vec<u8>) {
        self.lock().insert(name, file);
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Vec<u8>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Handles through which the caller can observe the client programs and evaluate expectations.
#[derive(Clone, Default)]
pub struct Script {
    /// The programs' output files.
    pub left: Left,
    /// The record of each hold, in the order of the holds.
    pub holds: Vec<HoldRecord>,
    /// The claims that scripted clients make.
    pub beliefs: ScriptedClaims,
}

/// The parts of the plan that every client's workloads need.
#[derive(Clone, Copy)]
struct ClientSettings {
    /// The number of servers, including those that are not members.
    servers: u32,
    bugs: InjectedBugs,
    /// Whether the scenario sets `varied_clients`.
    is_varied: bool,
}

/// The resources outside ZooKeeper that a workload acts on, shared by all of its clients.
#[derive(Clone, Default)]
struct ExternalResources {
    /// One fenced resource per lock or election.
    fenced: Vec<FencedResource>,
    /// The resource in which `airflow` tasks take effect.
    warehouse: applications::airflow::Warehouse,
    /// The document store of `elasticsearch`.
    store: applications::elasticsearch::Store,
    output_files: Left,
}

impl ExternalResources {
    /// Creates the resources of `workload`. `resource` returns the shared fenced resource for the
    /// path of a lock or election.
    fn of(
        workload: &Workload,
        resource: &mut impl FnMut(String) -> FencedResource,
    ) -> ExternalResources {
        let object = match workload.kind {
            WorkloadKind::Lock => "/locks/l",
            WorkloadKind::Election => "/elections/e",
            WorkloadKind::ReadWrite => "/read-write/l",
            _ => return ExternalResources::default(),
        };
        let keys = 0..workload.keys;
        ExternalResources {
            fenced: keys.map(|key| resource(format!("{object}{key}"))).collect(),
            ..ExternalResources::default()
        }
    }
}

/// The state of one workload as run by one client. It outlives the client's sessions.
struct Actor {
    client: Client,
    /// The source of all of this actor's random choices.
    stream: Stream,
    /// The stop signal, which is set when the workload should finish.
    stopping: Stopping,
    workload: Workload,
    external_resources: ExternalResources,
    /// The `airflow` configuration that this client has seen, across sessions.
    configuration: applications::airflow::Configuration,
    /// The injected bugs.
    bugs: InjectedBugs,
    /// Interned paths, by numeric suffix and prefix. A path without a suffix has `None`. The suffix
    /// comes first because it is cheaper to compare.
    paths: BTreeMap<(Option<u32>, &'static str), ZPath>,
    /// The caches that outlive a session.
    caches: Caches,
    /// A counter that makes each value that this actor writes unique.
    unique_counter: u64,
    /// The number of the `commitment` workload's current transaction.
    transaction_number: u64,
    /// When the next step is scheduled to start.
    next_step_at: Time,
    /// The 1-based client number.
    client_number: u32,
    /// The number of servers, including those that are not members.
    servers: u32,
    /// Whether the scenario sets `varied_clients`.
    is_varied: bool,
    /// The oldest release of the real servers, or `None` if they are built in or unknown.
    release: Option<Release>,
    /// Whether the workload has finished after the stop signal.
    is_done: bool,
}

/// The expected version that makes a write unconditional.
const ANY_VERSION: i32 = -1;

/// The minimum pause of an open-loop client that is catching up, in microseconds.
const CATCH_UP_PAUSE_US: u64 = 1_000;

/// The error that reports that the session has ended. The workload's loop returns it, and restarts
/// in the next session.
struct SessionOver;

impl Actor {
    /// Runs the workload for one session, unless it has finished.
    async fn run(&mut self) {
        if !self.is_done {
            let outcome = self.run_session().await;
            self.is_done = outcome.is_ok() && self.stopping.is_set();
        }
    }

    /// Sleeps until the next step is due. See [`Workload::think_us`] and [`Workload::is_open`].
    async fn think(&mut self) {
        let micros = self.stream.range(self.workload.think_us);
        let now = self.client.now();
        let since = if self.workload.is_open {
            self.next_step_at
        } else {
            now
        };
        self.next_step_at = since.plus(micros);
        // Pause briefly even when catching up.
        let pause = self
            .next_step_at
            .since(now)
            .max(CATCH_UP_PAUSE_US.min(micros));
        self.client.sleep(Duration::from_micros(pause)).await;
    }

    fn random_key(&mut self) -> u32 {
        self.stream.below(u64::from(self.workload.keys)) as u32
    }

    /// Returns `path` interned, so that repeated uses share one allocation.
    fn path(&mut self, path: &'static str) -> ZPath {
        let interned = self.paths.entry((None, path));
        interned.or_insert_with(|| path.into()).clone()
    }

    /// Returns the interned path made of `prefix` and `key`.
    fn numbered_path(&mut self, prefix: &'static str, key: u32) -> ZPath {
        let interned = self.paths.entry((Some(key), prefix));
        interned
            .or_insert_with(|| format!("{prefix}{key}").into())
            .clone()
    }

    /// Returns the path made of `prefix` and a random key.
    fn random_path(&mut self, prefix: &'static str) -> ZPath {
        let key = self.random_key();
        self.numbered_path(prefix, key)
    }

    /// Returns a new value, made of the client number and `unique_counter`.
    fn unique_value(&mut self) -> String {
        self.unique_counter += 1;
        format!("{}.{}", self.client_number, self.unique_counter)
    }
}

/// Maps a recoverable error, such as a rejection or connection loss, to `None`. Fails only if the
/// session has ended.
fn unless_session_over<T>(outcome: Result<T, ClientError>) -> Result<Option<T>, SessionOver> {
    match outcome {
        Ok(value) => Ok(Some(value)),
        Err(error) if error.ends_session() => Err(SessionOver),
        Err(_) => Ok(None),
    }
}

/// Boxes a future, so that futures of different types can be joined in one list.
fn boxed<'a>(
    future: impl Future<Output = ()> + Send + 'a,
) -> Pin<Box<dyn Future<Output = ()> + Send + 'a>> {
    Box::pin(future)
}

/// Boxes one concurrent part of an application, and discards its error. The only possible error is
/// the end of the session, which the application's other parts detect too.
fn boxed_part<'a>(
    part: impl Future<Output = Result<(), SessionOver>> + Send + 'a,
) -> Pin<Box<dyn Future<Output = ()> + Send + 'a>> {
    boxed(async move {
        let _: Result<(), SessionOver> = part.await;
    })
}

/// Runs a client's workloads and holds. With `varied_clients`, the client also reacts to its
/// disconnections (see `reconnects.rs`).
async fn run_client(
    mut context: ProgramContext,
    client_workloads: Vec<(Workload, ExternalResources)>,
    settings: ClientSettings,
    holds: HoldSlots,
) {
    let ClientSettings {
        servers,
        bugs,
        is_varied,
    } = settings;
    let actors: Vec<Actor> = client_workloads
        .into_iter()
        .enumerate()
        .map(|(index, (workload, external))| Actor {
            client: context.client.clone(),
            stream: Stream::new(context.stream.next_u64(), streams::WORKLOAD, index as u64),
            stopping: context.stopping_flag(),
            workload,
            external_resources: external,
            configuration: applications::airflow::Configuration::default(),
            bugs,
            paths: BTreeMap::new(),
            caches: Caches::default(),
            unique_counter: 0,
            transaction_number: 0,
            next_step_at: context.client.now(),
            client_number: context.process.0,
            servers,
            is_varied,
            release: context.server_release(),
            is_done: false,
        })
        .collect();
    if !is_varied || actors.is_empty() {
        return run_sessions(context, actors, holds).await;
    }
    let stream = Stream::new(context.stream.next_u64(), streams::VARIATIONS, 0);
    let (client, stopping) = (context.client.clone(), context.stopping_flag());
    let reactions = reconnects::react(client, stream, servers, stopping);
    select(reactions, run_sessions(context, actors, holds)).await;
}

/// Runs `actors` and `holds` concurrently, opening a new session whenever one ends.
async fn run_sessions(context: ProgramContext, mut actors: Vec<Actor>, mut holds: HoldSlots) {
    // Each iteration is one session. After the stop signal, open further sessions only for
    // workloads that must finish their remaining work.
    let has_work_left = |actor: &Actor| actor.workload.kind.drains_after_stop() && !actor.is_done;
    while !context.stopping() || actors.iter().any(has_work_left) {
        context.client.open().await;
        holds.retain(Option::is_some);
        if actors.is_empty() && holds.is_empty() {
            return;
        }
        let (client, client_number) = (&context.client, context.process.0);
        let loops = actors.iter_mut().map(|actor| boxed(actor.run()));
        let hold_runs = holds.iter_mut();
        let hold_runs = hold_runs.map(|hold| boxed(holds::run(client, client_number, hold)));
        join_all(loops.chain(hold_runs)).await;
        // Keep the session open, because explicit operations may follow the holds.
        if actors.is_empty() && holds.iter().all(Option::is_none) {
            return;
        }
    }
    // Ignore the error, which occurs if the session has already ended.
    let _ = context.client.close().await;
}
