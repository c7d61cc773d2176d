//! Tests of whole ZAB ensembles, with scripted and with random schedules.

mod common;
mod random;
mod transcripts;
