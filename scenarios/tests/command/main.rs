//! Tests of the `zabsim` command. Only this package's tests can start the binary.

mod bugs;
mod campaign;
mod datadirs;
mod limits;
mod reports;
mod rewording;
