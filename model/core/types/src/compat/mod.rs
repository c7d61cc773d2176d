//! The released types that the engine has replaced with its own. They convert to and from the
//! engine's types, and no other module of this crate uses them.

mod check_report;
mod recording;
pub mod run;
mod timeline_entry;
