//! The catalog of injectable bugs: how quickly each bug is detected, and a scenario that exposes
//! it.
//!
//! For each bug, [`results`] stores the number of seeds needed to detect it and the check that
//! failed. [`table`] renders the results. [`home_scenarios`] names the scenario in which to search
//! for each bug, and [`scripts`] has a small scenario that exposes the bug.
//!
//! - A **hunt** (`campaign/src/hunt.rs`) measures how quickly a bug is detected. It injects the bug
//!   and runs many seeds of one scenario. That scenario is usually `swarm`, which is generated
//!   entirely from its seed. A bug in a recipe or application has its own scenario. A violated
//!   check, a stuck run and a crash count as detections. A run that the watchdog killed does not.
//! - A **script** is a run that detected the bug, shrunk to a small scenario. Random choices that
//!   the failure depends on are made explicit ([`remove_seed_dependence`]). Of the seeds 1 to 20,
//!   all must pass without the bug. With the bug, at least 15 must reach the code that the bug
//!   changes and fail the recorded check.
//! - **Gaps in the log.** In zabsim, unlike in ZooKeeper, each transaction names its predecessor. A
//!   server therefore normally detects a gap in its log and stops. If a bug that leaves gaps is
//!   injected (`LEAVING_GAPS` in `sim/core/zab/src/bugs.rs`), servers ignore gaps as real servers do.
//!   The hunt then measures how soon the checks detect the damage.

pub(crate) mod home_scenarios;
pub(crate) mod make_script;
mod remove_seed_dependence;
pub(crate) mod results;
pub(crate) mod scripts;
pub(crate) mod table;
