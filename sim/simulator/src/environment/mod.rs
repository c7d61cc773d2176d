//! The simulated environment: network, disks, clocks, and server and client processes. These
//! components fail only when a fault is injected.

pub(crate) mod client_process;
pub(crate) mod clock;
pub(crate) mod disk;
pub(crate) mod end_reason;
pub(crate) mod event_queue;
pub(crate) mod executor;
pub(crate) mod external;
pub(crate) mod host_event;
pub(crate) mod membership;
pub(crate) mod network;
pub(crate) mod program;
pub mod real_time;
pub(crate) mod release;
pub(crate) mod scripted_ops;
pub(crate) mod server_process;
pub(crate) mod server_status;
pub(crate) mod setup_error;
pub(crate) mod software;
pub(crate) mod starting_tree;
pub(crate) mod wire_connection;

pub use zabsim_invariants::panics;
