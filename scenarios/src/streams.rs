//! Names of the random streams that draw scenarios and that applications use. **Changing one changes every run.**
//!
//! See `sim/simulator/src/plan/streams.rs` for those of the simulator.

/// Servers, timeouts and limits of a `swarm` scenario.
pub(crate) const SWARM_ENSEMBLE: &str = "swarm ensemble";
/// Its delays, clocks and disks.
pub(crate) const SWARM_CLIMATE: &str = "swarm climate";
/// Its length, number of clients and session timeout.
pub(crate) const SWARM_RUN: &str = "swarm run";
/// Its workloads.
pub(crate) const SWARM_WORKLOADS: &str = "swarm workloads";
/// Whether it begins with a situation, and with which.
pub(crate) const SWARM_SITUATION: &str = "swarm situation";
/// Its clients that read behind a `sync`.
pub(crate) const SWARM_READERS: &str = "swarm readers";
/// Its explicit operations.
pub(crate) const SWARM_OPERATIONS: &str = "swarm operations";
/// Choice of a corpus entry, and the changes to it.
pub(crate) const CORPUS: &str = "corpus";
/// Which runs of a campaign are made twice.
pub(crate) const CAMPAIGN_RECHECK: &str = "campaign recheck";
/// Variants of a script that must not depend on the seed.
pub(crate) const DRAFTS_OF_SCRIPTS: &str = "drafts of scripts";

/// One workload of a client; the index is its place in the scenario.
pub(crate) const WORKLOAD: &str = "workload";
/// The application `airflow`.
pub(crate) const AIRFLOW: &str = "airflow";
/// The application `discovery`.
pub(crate) const DISCOVERY: &str = "discovery";
/// The application `elasticsearch`.
pub(crate) const ELASTICSEARCH: &str = "elasticsearch";
/// A primary shard of it.
pub(crate) const PRIMARY: &str = "primary";
