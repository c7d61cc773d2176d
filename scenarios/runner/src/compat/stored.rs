//! Derives causes and fingerprints for failures that earlier releases stored.

pub use crate::engine::stored::{PROGRAM, cause, fingerprint_of_message, legacy_header_describes};

use crate::engine::stored as engine;
use zabsim_types::fingerprint::Fingerprint;
use zabsim_types::internal::released::Released;
use zabsim_types::run::RunReport;

/// The current fingerprint of a saved run of any version. Returns `None` if the run did not fail,
/// or if its report is not enough to compute the fingerprint.
pub fn fingerprint_of_report(report: &RunReport) -> Option<Fingerprint> {
    engine::fingerprint_of_report(&report.to_engine())
}

/// Whether a run of this build fails in the same way as a saved run. If the saved run's fingerprint
/// cannot be recomputed, only the checks are compared.
pub fn has_same_failure(saved: &RunReport, now: &RunReport) -> bool {
    engine::has_same_failure(&saved.to_engine(), &now.to_engine())
}
