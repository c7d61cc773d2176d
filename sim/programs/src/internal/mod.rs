//! The interface for zabsim's other crates. Any release can change it.

pub mod machine_problem;
