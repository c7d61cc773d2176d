//! The interface for zabsim's other crates. Any release can change it.

pub use zabsim_shim::protocol::internal::{
    AGENT_CLASS, Container, Invocation, Kubelet, LIVENESS, PodProbe, READINESS, STARTUP, Standby,
};

/// Problems of the real machine.
pub mod machine_problem {
    pub use crate::machine_problem::*;
}
