//! Tests application properties. Each run is also replayed, explained and reported.

mod assertions;
mod claims;
mod expectations;
mod histories;
mod scenario;
mod support;
