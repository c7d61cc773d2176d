//! Runs a test against a simulated ZooKeeper ensemble.
//!
//! [`simulate`] runs a test once for each seed. The test is ordinary async code that uses a [`Sim`]
//! to start [processes](Sim::process), connect clients and inject faults. [`check`] does the same
//! for a body that returns nothing. When the test returns, zabsim ends all faults, waits for the
//! in-flight requests, and verifies the clients' histories against a reference model. ZAB's
//! invariants are checked at every step.
//!
//! Time is virtual, so [`Sim::sleep`] takes only as long as simulating the events in that period.
//!
//! # Seeds
//!
//! A failure prints its seed and the command that reproduces it. Environment variables override the
//! seeds in the code:
//!
//! | Variable | Effect |
//! | --- | --- |
//! | `ZABSIM_SEED=7` | Run only that seed |
//! | `ZABSIM_SEEDS=1..100000` | Search that range |
//! | `ZABSIM_FOR=8h` | Search for that much wall-clock time |
//! | `ZABSIM_VERIFY=7` | Run variations of that seed's saved failure; select only its test |
//!
//! A search uses all CPUs, continues after a failure, and groups similar failures. With
//! `ZABSIM_FOR`, a test with random faults is guided like a campaign, unless its seeds have an end.
//! The command of a guided failure also sets `ZABSIM_BRANCH`.
//!
//! A failure under random faults is shrunk, and printed as a [script](Setup::script). Without these
//! variables, a test first runs the failures that `zabsim adopt` has stored in its package.
//!
//! [`zabsim_core::testing`] describes tests on madsim, and has examples of a lock, an election and
//! a watch. They work the same with this crate.

mod child_process;
mod programs;
pub(crate) mod served;
mod setup;

pub use child_process::{Held, Process};
pub use programs::{Programs, programs};
pub use setup::{Setup, ensemble};
pub use zabsim_core::testing::{Sim, Task, check, simulate};
