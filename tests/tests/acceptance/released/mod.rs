//! Tests that the data of earlier releases opens, and that the programs in the manual of commit
//! 7133495e keep working. The files in `tests/data/released` come from commit 2759423, and those in
//! `tests/data/released-COMMIT` from later releases. Never change these files.

mod samples;
mod saved;
mod saved_0efd9edc;
mod saved_4983420;
