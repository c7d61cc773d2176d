//! Exhaustive exploration of the `zab` state machine for three servers (`zabsim explore`).
//!
//! [`explore`] runs three [`zab::Peer`]s through every order of the model's steps within
//! [`Bounds`], and reports each effect to the simulator's own invariants
//! ([`zabsim_invariants::Checks`]). The result is [`Verdict::Complete`] only if the search has
//! exhausted the bounded space. A violation comes with a [`Counterexample`], which can be saved and
//! replayed. The search is deterministic.
//!
//! # The model
//!
//! A step delivers one message, completes one disk operation, proposes a transaction, crashes a
//! server, ends a link, times out a leader or runs an election. The model only restricts what a
//! driver of `zab` may do and forges no input, so every counterexample is a real execution. A
//! complete search makes no statement about what the model omits:
//!
//! - **Elections** run `zab`'s real election as one step, for any two looking servers or for one
//!   that joins the other two. Omitted: three looking servers in one election, other orders of
//!   notifications, and elections that only one side finishes.
//! - **Links** are FIFO. Each end notices a failure separately, after any prefix of its messages.
//!   Omitted: delayed or failed connects, and reconnecting without an election.
//! - **Timers** fire only for a leader without links. A link failure replaces every other timeout.
//!   Omitted: pings, and a leader that times out with an open link.
//! - **Disks** complete writes, and a leader's reads, one at a time and in order. Omitted:
//!   reordering between files, slow reads in a recovery, errors, wipes and corruption.
//! - **Crashes** happen between steps, and lose or keep all unsynced appends. The server restarts
//!   in the same step, and may then stay idle indefinitely. Omitted: torn writes, and crashes
//!   within a step or a boot.
//! - **The application** applies transactions immediately, unless [`Bounds::slow_apply`] is set.
//!   Omitted: fuzzy and slow snapshots, `sync`, forwarded requests and the ZooKeeper service.
//! - **The ensemble** has three voters. Omitted: observers, weights, reconfiguration, zxid rollover
//!   and DIFFs from disk.
//!
//! Only safety is checked. A panic in `zab` is also a violation.
//!
//! # Reductions
//!
//! - **State hashing** (`hashing`). A state consists of the servers, the messages in flight, the
//!   remaining budget and the state of the checks. Only its 128-bit hash is stored.
//!   The hash omits fields that are never read again.
//! - **Partial-order reduction** (`reduction`). After the last fault, a follower with a message to
//!   receive goes first. This skips states, but no violation and no final state.
//!
//! There is no symmetry reduction, because server IDs break ties in elections.
//!
//! # Why not `stateright`
//!
//! `stateright` offers symmetry reduction, which does not apply here, but no partial-order
//! reduction. It requires states that threads can share, whereas this crate's speed comes from
//! single-threaded caches. It would replace only the depth-first search in `search`, which is a
//! small part of this crate.

mod bounds;
mod counterexample;
mod describe;
mod election;
mod hashing;
mod lazy_monitor;
mod model;
mod monitor;
mod node;
mod reduction;
mod report;
mod search;
mod step;
#[cfg(test)]
mod tests;

pub use bounds::Bounds;
pub use counterexample::{Counterexample, Replay};
pub use monitor::Violation;
pub use report::{Report, Verdict};
pub use search::{Options, explore};
