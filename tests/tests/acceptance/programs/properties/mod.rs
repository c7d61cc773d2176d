//! Tests application properties: the requirements that a scenario places on its programs. Each run
//! is also replayed, explained and reported.

mod assertions;
mod claims;
mod expectations;
mod histories;
mod scenario;
mod support;
