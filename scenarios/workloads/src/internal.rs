//! Items that are public only for zabsim's other crates. Any release can change them.

pub use crate::client_programs::{allowed, scripted_programs, with_operator};
