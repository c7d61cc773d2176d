//! Names of the random streams that scenario generation and the example applications use. Each
//! stream is derived from the run's seed and its name, so **changing a name changes every run that
//! uses the stream.**
//!
//! `swarm` is the scenario in which the seed determines everything.
//!
//! See `sim/core/engine/src/spec/streams.rs` for the simulator's streams.

/// Servers, timeouts and limits of a `swarm` scenario.
pub const SWARM_ENSEMBLE: &str = "swarm ensemble";
/// Delays, clocks and disks of a `swarm` scenario.
pub const SWARM_CLIMATE: &str = "swarm climate";
/// Duration, number of clients and session timeout of a `swarm` scenario.
pub const SWARM_RUN: &str = "swarm run";
/// Workloads of a `swarm` scenario.
pub const SWARM_WORKLOADS: &str = "swarm workloads";
/// Whether a `swarm` scenario starts from a situation, and from which. A situation is a
/// hand-written starting point.
pub const SWARM_SITUATION: &str = "swarm situation";
/// Which clients of a `swarm` scenario are read-only.
pub const SWARM_READERS: &str = "swarm readers";
/// Explicit operations of a `swarm` scenario.
pub const SWARM_OPERATIONS: &str = "swarm operations";
/// Recipes and applications that a `swarm` scenario adds to its workloads.
pub const SWARM_RECIPES: &str = "swarm recipes";
/// Options of the built-in clients of a `swarm` scenario.
pub const SWARM_CLIENTS: &str = "swarm clients";
/// Sessions that a `swarm` scenario expires while they are in use.
pub const SWARM_EXPIRIES: &str = "swarm expiries";
/// Whether a `swarm` scenario is focused on one workload.
pub const SWARM_FAMILY: &str = "swarm family";
/// The settings, workload and faults of a focused `swarm` scenario.
pub const SWARM_FOCUSED: &str = "swarm focused";
/// The operations and the changed faults of a bursty `swarm` scenario.
pub const SWARM_BURSTY: &str = "swarm bursty";
/// Choice of a corpus entry, and its mutations. A corpus entry is a saved scenario that reached new
/// coverage.
pub const CORPUS: &str = "corpus";
/// The strategy and the starting state of each run of a search. Kept for compatibility.
pub const SEARCH_PLANNER: &str = "search planner";
/// How a run of a search differs from the run that it is derived from.
pub const SEARCH_DERIVATION: &str = "search derivation";
/// Which runs of a campaign are executed twice.
pub const CAMPAIGN_RECHECK: &str = "campaign recheck";
/// Variants of a scenario that exposes an injected bug. They are generated while searching for a
/// variant that exposes the bug with most seeds.
pub const DRAFTS_OF_SCRIPTS: &str = "drafts of scripts";

/// One workload of a client. The stream index is the workload's index in the scenario.
pub const WORKLOAD: &str = "workload";
/// A client's reactions to disconnections, with `varied_clients`.
pub const VARIATIONS: &str = "variations";
/// The application `airflow`.
pub const AIRFLOW: &str = "airflow";
/// The application `discovery`.
pub const DISCOVERY: &str = "discovery";
/// The application `elasticsearch`.
pub const ELASTICSEARCH: &str = "elasticsearch";
/// A primary shard of the application `elasticsearch`.
pub const PRIMARY: &str = "primary";
