//! Items that are public only for zabsim's other crates. Any release can change them.

pub use crate::checks::{all_overlaps, diagnose_run, first_overlap};
pub use crate::conformance::configuration::recorded_configuration;
pub use crate::reference::acl::is_known_scheme;
pub use crate::reference::start::Start;
pub use crate::znode::conflict::{Reference, SentenceParts};
pub use crate::znode::read::native_format::write_history;
pub use crate::znode::verdict::sentence_parts;
