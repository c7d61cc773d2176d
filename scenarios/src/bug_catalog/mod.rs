//! The measurements of the injectable bugs.
//!
//! [`results`] stores how many seeds each bug takes to detect and by which check, and [`table`]
//! renders them. [`home_scenarios`] names the scenario in which to search for each bug, and
//! [`scripts`] has a scenario that exposes it.
//!
//! - **Hunts** (`campaign/src/hunt.rs`) execute ordinary campaign runs of `swarm`, or of the
//!   scenario for the bug's recipe or application. A violated check, a stuck run and a crash count
//!   as detections. A run that the watchdog killed does not.
//! - **Scripts** are detecting runs, shrunk with the bug injected. Random choices that the failure
//!   depends on are made explicit ([`remove_seed_dependence`]). Of the seeds 1 to 20, all must pass
//!   without the bug. With the bug, 15 must reach its injection point and fail the recorded check.
//! - **Gaps in the log.** Unlike ZooKeeper's, zabsim's transactions name their predecessor, so a
//!   server detects a gap and stops. With the bugs that leave gaps (`LEAVING_GAPS` in
//!   `sim/zab/src/bugs.rs`), servers ignore gaps as real ones do. The measurement is then how soon
//!   the checks detect the damage.

pub(crate) mod home_scenarios;
pub(crate) mod make_script;
mod remove_seed_dependence;
pub(crate) mod results;
pub(crate) mod scripts;
pub(crate) mod table;
