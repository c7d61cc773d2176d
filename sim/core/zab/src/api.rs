//! The types that a [`Peer`](crate::Peer) exchanges with its driver, the code that provides the
//! peer's network, disk, timers and application.

mod config;
mod disk;
mod ids;
pub(crate) mod membership;
mod message;
mod note;
pub(crate) mod quorum;
mod reason;
mod step;

pub use config::{Config, ReconfigureRefusal};
pub use disk::{DiskData, DiskError, DiskOp, FileName};
pub use ids::{Epoch, LinkId, Payload, PeerId, SnapshotId, SyncId, Ticket, Time, Txn, Zxid};
pub use message::{Message, Notification, PeerState, Phase, Vote};
pub use note::{Note, SyncKind, SyncSource};
pub use reason::{FatalReason, IllegalMessage, StepDownReason};
pub use step::{Delivery, Effect, Input, Role, Timer};
