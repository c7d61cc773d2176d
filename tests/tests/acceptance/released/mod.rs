//! Compatibility tests. `tests/data/released/` has files that were written for commit 2759423 or
//! saved by it, and those files never change. If one of these tests fails, add an alias for the old
//! name or format.

mod names;
mod readme;
mod saved;
mod saved_4983420;
