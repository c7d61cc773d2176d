//! The ZooKeeper client of simulations and of production: a sans-IO session, an async API that works on any executor,
//! and coordination [`recipes`].
//!
//! The crate has three layers:
//!
//! 1. [`Session`] takes one [`Input`] and returns a list of [`Effect`]s. It implements the session
//!    protocol: connecting, reattaching to another server, FIFO pipelining, pings, watch
//!    re-registration, connection loss and expiry.
//! 2. [`Port`] and [`Client`] are the two ends of a mailbox between a driver, which is the
//!    simulator or `zabsim-tokio`, and a program. The program calls the `async` methods of `Client`. The driver takes
//!    [`Command`]s from the `Port` and delivers their outcomes, which wakes the program. Neither
//!    end sleeps, spawns tasks or reads a clock.
//! 3. The recipes, such as locks and queues, are ordinary programs that use a [`Client`].
//!
//! # The driver's loop
//!
//! ```text
//! program ─poll─▶ Client ══ Port ─take_commands─▶ driver ─step─▶ Session ─effects─▶ driver
//!    ▲                       ▲                                                        │
//!    └──────── wakes ────────┴──────────── complete, event, changed, fire ◀───────────┘
//! ```
//!
//! The driver must perform effects in order, deliver all results of a step before it polls the
//! program, and take commands after every poll *and* after every batch of deliveries. [`Effect`]
//! and [`Port`] have the details.

mod api;
mod api_log;
mod bugs;
mod claim;
mod client;
mod combine;
mod error;
mod failure;
mod frame_len;
mod log_attachment;
mod multi;
mod path;
mod port;
pub mod recipes;
mod session;
mod watches;

pub use api_log::SharedLog;
pub use frame_len::reply_len;
pub use log_attachment::attach_log;

pub use api::*;
pub use claim::Claim;
pub use client::{Call, Client, Discarded, Notices, Sleep, UntilState, Watch, WatchStream};
pub use combine::{Either, join, join_all, select, select_all};
pub use error::{ClientError, ContactLost};
pub use failure::{Error, Result};
pub use multi::{Multi, MultiRead, Reconfig};
pub use path::IntoPath;
pub use port::{
    Activity, Locks, Notice, Place, Port, ReadyList, SessionState, SharedClock, Sharing, WallClock,
    Watched,
};
pub use recipes::loss::Loss;
pub use session::Session;
