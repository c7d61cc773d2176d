//! ZAB, ZooKeeper's atomic broadcast protocol, as a sans-IO state machine.
//!
//! The crate implements fast leader election, discovery, synchronization, broadcast, the
//! transaction log, snapshots and dynamic reconfiguration. Transactions are opaque bytes. The crate
//! uses no clocks, sockets or randomness.
//!
//! # The driver's duties
//!
//! The *driver* is the caller that provides a peer's network, disk, timers and application. It
//! passes one [`Input`] at a time to [`Peer::step`], and receives a list of [`Effect`]s. It must:
//!
//! 1. Perform the effects **in order**. It may crash the process between any two effects.
//! 2. Keep each link (a connection between a leader and a follower or observer) FIFO and lossless
//!    until it breaks, and eventually report the break to both ends.
//! 3. Perform a peer's disk operations in order. [`Input::DiskDone`] means that the operation *and
//!    all earlier operations on the same file* are durable.
//! 4. Pass every [`Effect::Deliver`] to the application in order, and report [`Input::Applied`]
//!    once the transaction is applied.
//! 5. Send election notifications as datagrams, which may be lost, duplicated or reordered.
//!
//! [`Effect::Restore`] cancels all earlier deliveries, so the driver must not report `Applied` for
//! them. A peer ignores inputs that it does not expect. If a message is illegal in the current
//! phase, the peer closes the link and emits a [`Note`].
//!
//! # Durability guarantees
//!
//! A peer sends a message that promises durability only after the disk has confirmed the write.
//!
//! | Message | Durable before it is sent |
//! | --- | --- |
//! | `LeaderInfo(e)` | the leader's acceptedEpoch = e |
//! | `AckEpoch(e)` | the learner's acceptedEpoch = e |
//! | the leader's own ACK of `NewLeader(e)` | its history, and its currentEpoch = e |
//! | `AckNewLeader(e)` | the history up to the synchronization point, then currentEpoch = e |
//! | `Ack(z)` | the log up to z |
//! | `Commit(z)` | the logs of a quorum up to z |
//!
//! # Example
//!
//! A minimal driver for three peers. Messages arrive immediately and in order, disk operations
//! complete immediately, and nothing fails.
//!
//! ```
//! use std::collections::{BTreeMap, VecDeque};
//! use zab::{
//!     Config, Effect, Input, LinkId, MemoryDisk, Peer, PeerId, Phase, QuorumConfig, Time, Zxid,
//! };
//!
//! let quorum = QuorumConfig::majority([1, 2, 3].map(PeerId));
//! let mut peers: BTreeMap<PeerId, (Peer, MemoryDisk)> = quorum
//!     .members()
//!     .map(|id| (id, (Peer::new(Config::new(id, quorum.clone())), MemoryDisk::formatted())))
//!     .collect();
//! let mut inputs: VecDeque<(PeerId, Input)> = peers.keys().map(|id| (*id, Input::Boot)).collect();
//! let (mut timers, mut links, mut now) = (BTreeMap::new(), Vec::new(), Time(0));
//! let (mut proposed, mut delivered) = (false, Vec::new());
//!
//! while delivered.len() < 3 {
//!     let (id, input) = inputs.pop_front().unwrap_or_else(|| {
//!         let earliest = timers.iter().min_by_key(|(_, at)| **at);
//!         let (&(id, timer), &at) = earliest.expect("a timer is always set");
//!         timers.remove(&(id, timer));
//!         now = at;
//!         (id, Input::Timer(timer))
//!     });
//!     let (peer, disk) = peers.get_mut(&id).expect("the peer exists");
//!     let mut effects = Vec::new();
//!     peer.step(now, input, &mut effects);
//!     for effect in effects {
//!         match effect {
//!             Effect::Notify { to, notification } => {
//!                 inputs.push_back((to, Input::Notification { from: id, notification }));
//!             }
//!             Effect::Connect { peer } => {
//!                 links.push([id, peer]);
//!                 let link = LinkId(links.len() as u64 - 1);
//!                 inputs.push_back((id, Input::LinkOpened { link, peer, outgoing: true }));
//!                 inputs.push_back((peer, Input::LinkOpened { link, peer: id, outgoing: false }));
//!             }
//!             Effect::Send { link, message } => {
//!                 let [a, b] = links[link.0 as usize];
//!                 let to = if a == id { b } else { a };
//!                 inputs.push_back((to, Input::Message { link, message }));
//!             }
//!             Effect::CloseLink { link } => {
//!                 let [a, b] = links[link.0 as usize];
//!                 inputs.push_back((if a == id { b } else { a }, Input::LinkBroken { link }));
//!             }
//!             Effect::Disk(op) => inputs.extend(disk.perform(op).map(|done| (id, done))),
//!             Effect::SetTimer { timer, at } => drop(timers.insert((id, timer), at)),
//!             Effect::Deliver { txn, .. } => {
//!                 assert_eq!(txn.payload(), b"hello");
//!                 delivered.push(id);
//!                 inputs.push_back((id, Input::Applied { zxid: txn.zxid }));
//!             }
//!             Effect::RoleChanged(role)
//!                 if role.phase == Phase::Broadcast && role.leader == Some(id) && !proposed =>
//!             {
//!                 proposed = true;
//!                 let (zxid, payload) = (Zxid::new(role.epoch, 1), b"hello"[..].into());
//!                 inputs.push_back((id, Input::Propose { zxid, payload }));
//!             }
//!             _ => {} // barriers, snapshots, requests, notes
//!         }
//!     }
//! }
//! ```
//!
//! # Sources
//!
//! - Junqueira, Reed, Serafini, "Zab: High-performance broadcast for primary-backup systems" (DSN
//!   2011).
//! - Apache ZooKeeper 3.9 (`Leader`, `Learner`, `LearnerHandler`, `FastLeaderElection`,
//!   `FileTxnLog`) and its TLA+ specification.
//!
//! Where ZooKeeper's own behavior is unsafe, this crate deviates on purpose. Those places are
//! marked "Differs from ZooKeeper".

mod api;
mod bugs;
mod core;
mod election;
mod handler;
mod history;
mod leader;
mod learner;
mod log;
mod marks;
mod memory;
mod peer;
mod storage;
mod sync_decision;

pub use api::membership::{Configuration, Membership};
pub use api::quorum::{PeerSet, QuorumConfig, QuorumRule};
pub use api::*;
pub use marks::MARKS;
pub use memory::MemoryDisk;
pub use peer::Peer;
pub use storage::{Offline, format_files, format_files_after, recover_offline};
#[doc(hidden)]
pub use zabsim_bugs::breakable_rules;
pub use zabsim_bugs::{Bug, InjectedBugs, reached_bugs};
