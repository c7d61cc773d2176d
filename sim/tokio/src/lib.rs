//! A ZooKeeper client for production, on tokio.
//!
//! [`connect`] returns the same [`Client`](client::Client) that a process gets in a zabsim test, so
//! the code that you test is the code that you ship. This crate adds only sockets and clocks to the
//! session and the [`recipes`] that the simulation runs.
//!
//! ```no_run
//! use zabsim_tokio::recipes::lock::Lock;
//!
//! async fn work() -> zabsim_tokio::Result {
//!     let client = zabsim_tokio::connect("zk1:2181,zk2:2181,zk3:2181/app").await?;
//!     let guard = Lock::new(&client, "/lock").acquire().await?;
//!     println!("holding the lock with the fencing token {}", guard.token());
//!     guard.release().await?;
//!     Ok(client.close().await?)
//! }
//! ```
//!
//! The client reconnects by itself. After its session has expired, requests fail until you call
//! [`Client::open`](client::Client::open). Dropping the last client, with its guards and watches,
//! closes the session within a second. [`Connector`] has the settings.

mod address;
mod chroot;
mod clock;
mod connector;
mod driver;
mod link;
mod protocol;

pub use connector::{ConnectError, Connector, connect};
#[doc(hidden)]
pub use driver::Observer;
#[cfg(feature = "tls")]
pub use tokio_rustls::rustls;
pub use zabsim_client::{Error, Result, recipes};

/// The asynchronous client that [`connect`] returns.
pub mod client {
    pub use zabsim_client::{
        Call, Claim, Client, ClientError, Either, IntoPath, Loss, Multi, MultiRead, Notice,
        Notices, Outcome, Reconfig, SessionState, Sleep, UntilState, Watch, WatchStream, Watched,
        join, join_all, select, select_all,
    };
}

/// The values in ZooKeeper's API.
pub mod types {
    pub use zabsim_types::{
        Acl, AclEntry, AddWatchMode, CreateMode, Data, ErrorCode, Id, Op, OpKind, OpResult, Perms,
        Reply, ServerId, SessionChange, SessionId, Stat, SyncMode, Time, WatchEvent, WatchKind,
        WatcherType, ZPath, Zxid,
    };
}
