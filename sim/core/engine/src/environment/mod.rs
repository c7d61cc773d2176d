//! The simulated environment: network, disks, clocks, and server and client processes. These
//! components fail only when a fault is injected.

pub mod client_process;
pub mod clock;
pub(crate) mod disk;
pub mod end_reason;
pub mod event_queue;
pub mod executor;
pub mod external;
pub mod host_event;
pub(crate) mod membership;
pub mod network;
pub mod program;
pub mod protocol;
pub mod real_time;
pub mod scripted_ops;
pub mod server_process;
pub mod server_status;
pub(crate) mod software;
pub mod starting_tree;

pub use zabsim_invariants::panics;
