//! The `zabsim` command: argument parsing and output for each subcommand.
//!
//! The work is done by the crates in the directories next to `src`. This crate re-exports them
//! under their released paths. This crate has two modules of its own, and the first depends on the
//! second:
//!
//! | directory | contents |
//! | --- | --- |
//! | [`command`] | one file for each subcommand |
//! | `bug_catalog` | measurements of the injected bugs, and the scripts that expose them |

mod bug_catalog;
pub mod command;

pub use zabsim_campaign as campaign;
pub use zabsim_conformance as conform;
pub use zabsim_format as scenario;
pub use zabsim_runner::{run, shrink};
pub use zabsim_support as support;
pub use zabsim_workloads as workload;

// Paths of the first release.
#[doc(hidden)]
pub use run as runner;
#[doc(hidden)]
pub use run::fingerprint;
#[doc(hidden)]
pub use scenario::{corpus, format, library, situations};
#[doc(hidden)]
pub use support::parallel as spread;
