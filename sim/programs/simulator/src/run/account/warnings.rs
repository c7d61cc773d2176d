//! The warnings that only a run of programs has.

use crate::evaluation::index::activity::path_shape;
use crate::spec::programs::{ProgramSpec, declares_claims};
use zabsim_engine::account::{Warning, warnings_of};
use zabsim_engine::environment::external::RecordedInputs;
use zabsim_engine::record::unchecked_locks::unchecked_lock;
use zabsim_types::HistoryEvent;
use zabsim_types::run::{RunReport, Verdict};

/// Like [`warnings_of`], for a run of unmodified programs. Adds the notes that otherwise only
/// the report of a single run shows: skipped faults, and a lock without claims.
pub fn warnings_of_programs(
    programs: &[ProgramSpec],
    report: &RunReport,
    history: &[HistoryEvent],
    inputs: Option<&RecordedInputs>,
) -> Vec<Warning> {
    let mut warnings = warnings_of(report, inputs);
    let refused = report.refused.iter();
    for refused in refused.filter(|it| !it.generated) {
        let message = format!("{} was skipped: {}", refused.fault, refused.reason);
        warnings.push(Warning::of_host(message));
    }
    if report.verdict == Verdict::Pass
        && !declares_claims(programs)
        && let Some(node) = unchecked_lock(report, history)
    {
        let message = format!(
            "clients compete for {node}, but mutual exclusion was not checked\n\
             hint: add a claim (docs/concepts/claims.md)"
        );
        let group = format!("unchecked-lock {}", path_shape(&node));
        warnings.push(Warning::of_group(group, message));
    }
    warnings
}
