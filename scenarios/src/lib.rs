//! What to run: the scenario format, the library of scenarios, the workloads, and the commands of `zabsim`.
//!
//! Each folder uses those below it:
//!
//! | folder | contents |
//! | --- | --- |
//! | [`command`] | the commands of `zabsim`, a file for each |
//! | [`conform`], `load` | cases and workloads at simulated and at real servers |
//! | `serve` | an ensemble behind sockets, for clients from outside |
//! | `bug_catalog` | what is known of the bugs that can be injected, and the scripts that show them |
//! | [`campaign`] | many seeds, made by worker processes, and their summary |
//! | [`shrink`] | the least scenario that fails in the same way |
//! | [`run`] | one scenario, one seed: from the plan to the verdict |
//! | [`scenario`] | the format of scenario files, their library, random scenarios, the corpus |
//! | [`workload`] | what clients do: recipes, mixed requests, whole applications |
//! | [`support`], `streams.rs` | files, threads, clocks, suggestions; the names of random streams |

mod bug_catalog;
pub mod campaign;
pub mod command;
pub mod conform;
mod load;
pub mod run;
pub mod scenario;
mod serve;
pub mod shrink;
mod streams;
pub mod support;
pub mod workload;

// By these names they were published first.
#[doc(hidden)]
pub use run as runner;
#[doc(hidden)]
pub use run::fingerprint;
#[doc(hidden)]
pub use scenario::{corpus, format, library, situations};
#[doc(hidden)]
pub use support::parallel as spread;
