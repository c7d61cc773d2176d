//! Tests of the reference model and the history readers on recorded data.

mod cases_as_histories;
mod conformance;
mod guarantees;
mod intake;
mod json_round_trip;
