//! The released types that a test's code uses, and that the engine has replaced with its own.
//! `zabsim-simulator` has the other released types.
//!
//! Each keeps its released shape and behavior, and converts to the engine's type on the way in and
//! out. The engine never uses this module.

pub mod action;
pub mod ambient;
pub mod fields;
mod hints;
pub mod inputs;
pub mod outcome;
mod sim;
pub mod target;
