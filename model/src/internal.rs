//! Items that are public only for zabsim's other crates. Any release can change them.

pub use crate::conformance::configuration::recorded_configuration;
pub use crate::mutate::rng::Rng;
pub use crate::znode::conflict::{Reference, SentenceParts};
pub use crate::znode::verdict::sentence_parts;
pub use zabsim_guarantees::internal::history_file::write_history;
pub use zabsim_guarantees::internal::{
    Start, all_overlaps, diagnose_run, first_overlap, is_known_scheme,
};

/// The check options that the format and metadata of a recorded history imply.
pub fn options_for(recording: &crate::znode::Recording) -> crate::Options {
    crate::znode::options_for(recording)
}
