//! The TOML syntax of faults and of `[[accept]]` entries, which scenario files and the scripts of
//! Cargo tests share.

pub mod accept;
pub mod action;
pub mod fault;
pub mod field;
pub mod reader;
mod suggest;
pub mod target;
pub mod trigger;

pub use suggest::did_you_mean;
