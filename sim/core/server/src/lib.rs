//! The ZooKeeper service on top of `zab`: the leader's request pipeline, the data tree, sessions
//! and watches. Like `zab`, this crate does no I/O. It does not depend on the reference model, so a
//! bug in one cannot hide in the other.
//!
//! # The driver's duties
//!
//! A [`Server`] is one process, consisting of a [`zab::Peer`] and the service. Its *driver*,
//! usually the simulator, passes one [`Input`] to [`Server::step`] and performs the resulting
//! [`Effect`]s in order. The driver also has the duties listed in `zab`'s crate documentation,
//! except for applying transactions, which the server does itself.
//!
//! A request passes through [`Stage`]s that are separate threads in ZooKeeper. A stage that has
//! work emits [`Effect::Schedule`]. After any delay, the driver responds with [`Input::Run`], and
//! the stage processes its queue. Stages may run in any order.
//!
//! ```text
//! writes:     connection queue ─► leader queue ─[Prepare]─► zab ─► apply queue ─[Apply]─► tree
//! reads:      connection queue ─[Apply]─► reply (also pings and setWatches)
//! snapshots:  tree ─[Snapshot]─► chunks
//! ```
//!
//! Applying a write also fires watches and sends the reply.
//!
//! # Guarantees to clients
//!
//! These hold regardless of delays:
//!
//! - A connection's replies arrive in request order, and their zxids never decrease.
//! - A watch event arrives before any reply that reflects the change that triggered the event.
//! - A write that got no reply is either visible to the session's first read after it reattaches,
//!   or never takes effect.
//!
//! A server serves clients only while its peer is in the broadcast phase *and* it has applied
//! everything delivered before that phase. Otherwise it closes each new connection immediately. The
//! exception is read-only mode, in which a server without a leader serves reads to clients that opt
//! in.
//!
//! # Where decisions are made
//!
//! The leader decides everything about an update in `prepare`: ACL checks (with the identities of
//! the originating connection), versions, names, limits and quota counts. A transaction records the
//! outcome, so applying it involves no decisions. The server that responds to a read checks that
//! read itself.
//!
//! # Source layout
//!
//! Each module uses only those below it in this table.
//!
//! | Module | Contents |
//! | --- | --- |
//! | `server.rs` | One process: steps the peer and the service |
//! | `service` | Connections, replies, watches, local sessions and read-only mode |
//! | `prepare` | The leader's decisions: ACLs, quotas, versions, names, session expiry, members |
//! | `database` | The data tree, snapshots and recovery from disk |
//! | `encoding` | Binary encodings of requests and transactions |
//! | `auth.rs`, `api.rs`, `bugs.rs` | Authentication; inputs, effects and settings; injected bugs |
//!
//! # Example
//!
//! A single server accepts a session.
//!
//! ```
//! use std::collections::VecDeque;
//! use zabsim_server::{Config, ConnId, Effect, Input, Rules, Server};
//! use zabsim_types::{ClientFrame, ConnectRequest, ServerFrame, SessionId, Zxid};
//!
//! # let peer = zab::PeerId(1);
//! # let config = Config {
//! #     zab: zab::Config {
//! #         id: peer,
//! #         quorum: zab::QuorumConfig::majority([peer]),
//! #         tick_us: 500_000, init_limit: 10, sync_limit: 5, finalize_wait_us: 200_000,
//! #         notify_us: (200_000, 60_000_000), commit_log_count: 500, disk_diff_bytes_max: 0,
//! #         snap_count: 1_000, counter_max: u32::MAX, snap_retain: 3,
//! #         bugs: zab::InjectedBugs::NONE,
//! #     },
//! #     session_timeout_ms: (1_000, 10_000), apply_batch: 100, snapshot_chunk_nodes: 100,
//! #     password_salt: 0, sweep_interval_ms: 60_000, rules: Rules::default(),
//! #     local_sessions: false, upgrade_local_sessions: true, read_only_mode: false,
//! # };
//! let mut disk = zab::MemoryDisk::formatted();
//! let mut server = Server::new(config);
//! let (mut now, conn, mut asked, mut frames) = (0, ConnId(1), false, Vec::new());
//! let mut inputs = VecDeque::from([Input::Zab(zab::Input::Boot)]);
//! let mut timers = Vec::new();
//! while frames.is_empty() {
//!     if server.is_serving() && !std::mem::replace(&mut asked, true) {
//!         let connect = ConnectRequest {
//!             last_zxid_seen: Zxid::ZERO,
//!             timeout_ms: 4_000,
//!             session: SessionId::NONE,
//!             password: [0; 16],
//!             read_only: false,
//!         };
//!         inputs.push_back(Input::ClientOpened { conn });
//!         let frame = Box::new(ClientFrame::Connect(connect));
//!         inputs.push_back(Input::ClientFrame { conn, frame });
//!     }
//!     let input = inputs.pop_front().unwrap_or_else(|| {
//!         // Nothing to do: advance the clock to the next timer.
//!         timers.sort();
//!         let (at, timer) = timers.remove(0);
//!         now = at;
//!         Input::Timer(timer)
//!     });
//!     let mut effects = Vec::new();
//!     server.step(zab::Time(now), input, &mut effects);
//!     for effect in effects {
//!         match effect {
//!             Effect::Zab(zab::Effect::Disk(op)) => {
//!                 inputs.extend(disk.perform(op).map(Input::Zab));
//!             }
//!             Effect::SetTimer { timer, at } => timers.push((at.0, timer)),
//!             Effect::Schedule(stage) => inputs.push_back(Input::Run(stage)),
//!             Effect::Frame { frame, .. } => frames.push(*frame),
//!             _ => {}
//!         }
//!     }
//! }
//! assert!(matches!(&frames[..], [ServerFrame::Connected(reply)] if reply.timeout_ms == 4_000));
//! ```

mod api;
mod auth;
mod bugs;
mod database;
mod encoding;
mod prepare;
mod server;
mod service;

#[cfg(test)]
mod tests;

pub use api::*;
pub use auth::CLIENT_ADDRESS;
pub use database::initial_state::InitialState;
pub use database::recovery::{digest_from, digest_of, snapshot_end};
pub use encoding::codec::DecodeError;
pub use encoding::request::{describe, live_sessions};
pub use encoding::txn::{Owner, SessionStep, Txn, TxnBody, session_step};
pub use prepare::reconfig::{Change, first_configuration};
pub use server::Server;
pub use server::monitor::{Monitor, NodeState, Serves};
