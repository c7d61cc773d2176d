//! Items that are public only for zabsim's other crates. Any release can change them.

pub use crate::engine::{Family, corpus, derive, edit, format, library, situations};
