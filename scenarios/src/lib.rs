//! The `zabsim` command: argument parsing and output for each subcommand.
//!
//! The work is done by the crates in the directories next to `src`. This crate has two modules, and
//! the first depends on the second:
//!
//! | directory | contents |
//! | --- | --- |
//! | [`command`] | one file for each subcommand |
//! | `bug_catalog` | measurements of the injected bugs, and the scripts that expose them |

mod bug_catalog;
pub mod command;
