//! Tests that the data of earlier releases opens, and that the programs in the manual of commit
//! 7133495e keep working. The files in `tests/data/released` come from commit 2759423, and those in
//! `tests/data/released-COMMIT` from later releases. Never change these files.

mod samples;
mod saved;
mod saved_0efd9edc;
mod saved_4983420;

/// Defines one module for each test file that the manual of 7133495e shows.
macro_rules! frozen_tests {
    ($($name:ident)+) => {
        $(mod $name {
            include!(concat!(
                "../../../data/released-7133495e/manual/",
                stringify!($name),
                ".rs"
            ));
        })+
    };
}

frozen_tests!(lease lock readme_lock steps tickets);
