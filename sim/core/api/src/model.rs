//! Checks that your own object is linearizable: that its concurrent calls behave like the calls of
//! a sequential [`Model`], in some order that respects real time.
//!
//! Wrap each operation in [`History::call`]. zabsim checks the history when the run has ended.
//!
//! ```
//! # use zabsim_core as zabsim;
//! use zabsim::model::{History, Model};
//! use zabsim::types::CreateMode;
//!
//! /// Hands out consecutive numbers.
//! #[derive(Clone, PartialEq, Debug)]
//! struct Tickets(u64);
//!
//! impl Model for Tickets {
//!     type Op = ();
//!     type Output = u64;
//!
//!     fn apply(&mut self, _: &()) -> u64 {
//!         self.0 += 1;
//!         self.0 - 1
//!     }
//! }
//!
//! zabsim::simulate(1..=3, |sim| async move {
//!     let (client, history) = (sim.connect().await, History::new("tickets", Tickets(0)));
//!     client.ensure_path("/tickets").await?;
//!     for _ in 0..3 {
//!         let take = async {
//!             let path = client.create("/tickets/", "", CreateMode::PersistentSequential).await?;
//!             Ok(path["/tickets/".len()..].parse()?)
//!         };
//!         history.call((), take).await?;
//!     }
//!     Ok(())
//! });
//! ```
//!
//! [`Register`], [`Counter`], [`Queue`] and [`Lock`] are ready-made models.

mod definition;
mod history;
mod objects;
mod quick_order;
mod search;

pub use definition::Model;
pub use history::History;
pub use objects::{
    Counter, CounterOp, Lock, LockOp, Queue, QueueOp, Register, RegisterOp, Response,
};
