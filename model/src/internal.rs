//! Items that are public only for zabsim's other crates. Any release can change them.

pub use crate::checks::diagnose_run;
pub use crate::znode::conflict::{Reference, SentenceParts};
pub use crate::znode::verdict::sentence_parts;
