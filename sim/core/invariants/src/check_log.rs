//! Collects the results of the checks.
//!
//! The first violation determines the run's verdict. Later ones may be consequences, so they are
//! only counted. Each check formats just its first message, because a broken run can violate an
//! invariant thousands of times.

use super::{CHECKS, CheckId, STEP_CHECKS};
use zabsim_types::cause::{Cause, Diagnosis};
use zabsim_types::run::{CheckReport, Violation};
use zabsim_types::{ServerId, Time, Zxid};

/// Returns `set` or `none` for an epoch in a violation's cause. The cause omits the epoch's number,
/// which varies between runs of the same bug.
pub(super) const fn presence(epoch: Option<zab::Epoch>) -> &'static str {
    match epoch {
        Some(_) => "set",
        None => "none",
    }
}

/// Adapts the methods of [`Diagnosis`] to ZAB's zxids.
pub(super) trait ZabFacts {
    /// Adds the zxids that the message names, in the order of the message.
    fn about_zxids(self, zxids: impl IntoIterator<Item = zab::Zxid>) -> Diagnosis;

    /// Records that the log or tree of `server` ends with `last`, but should have `required`.
    fn lacking(self, server: ServerId, last: zab::Zxid, required: zab::Zxid) -> Diagnosis;
}

impl ZabFacts for Diagnosis {
    fn about_zxids(self, zxids: impl IntoIterator<Item = zab::Zxid>) -> Diagnosis {
        let zxids = zxids.into_iter();
        zxids.fold(self, |found, zxid| found.about(Zxid(zxid.0)))
    }

    fn lacking(self, server: ServerId, last: zab::Zxid, required: zab::Zxid) -> Diagnosis {
        self.about_missing_write(server, Zxid(last.0), Zxid(required.0))
    }
}

/// The results of one check.
#[derive(Clone, Default)]
struct CheckResult {
    /// The number of times that the check was evaluated.
    examined: u64,
    violations: u64,
    /// The message of the check's first violation, or empty if there is none.
    first: String,
}

/// The results of all checks in one run.
#[derive(Clone)]
pub(super) struct CheckLog {
    /// The virtual time that new violations are stamped with.
    now: Time,
    results: [CheckResult; CHECKS],
    /// The run's first violation of any check.
    first: Option<(Violation, Cause)>,
    /// Whether a check other than the timed ones is violated.
    pub(super) must_halt: bool,
}

impl CheckLog {
    pub(super) fn new() -> CheckLog {
        CheckLog {
            now: Time::ZERO,
            results: std::array::from_fn(|_| CheckResult::default()),
            first: None,
            must_halt: false,
        }
    }

    /// Sets the virtual time for subsequent violations.
    #[inline]
    pub(super) fn set_time(&mut self, now: Time) {
        self.now = now;
    }

    /// Counts one evaluation of `check`.
    #[inline]
    pub(super) fn count_evaluation(&mut self, check: CheckId) {
        self.results[check as usize].examined += 1;
    }

    /// Counts one evaluation of `check`. If `holds` is false, records the violation that
    /// `diagnosis` describes.
    #[inline]
    pub(super) fn require(
        &mut self,
        check: CheckId,
        holds: bool,
        diagnosis: impl FnOnce() -> Diagnosis,
    ) {
        self.count_evaluation(check);
        if !holds {
            self.violate(check, diagnosis);
        }
    }

    /// Records a violation of `check`.
    #[cold]
    pub(super) fn violate(&mut self, check: CheckId, diagnosis: impl FnOnce() -> Diagnosis) {
        use CheckId::{FailureDetection, TimelyElection, TimelyJoin, TimelyReconnect};
        let is_timed = matches!(
            check,
            FailureDetection | TimelyElection | TimelyJoin | TimelyReconnect
        );
        self.must_halt |= !is_timed;
        let result = &mut self.results[check as usize];
        result.violations += 1;
        if result.violations == 1 {
            self.record_first_violation(check, diagnosis());
        }
    }

    fn record_first_violation(&mut self, check: CheckId, diagnosis: Diagnosis) {
        let Diagnosis { cause, message, .. } = diagnosis;
        #[cfg(test)]
        zabsim_types::facts::assert_facts_match(&cause, &message);
        self.results[check as usize].first.clone_from(&message);
        if self.first.is_none() {
            let violation = Violation {
                check: STEP_CHECKS[check as usize].0.into(),
                at_ms: self.now.as_ms(),
                message,
            };
            self.first = Some((violation, cause));
        }
    }

    /// The first violation.
    pub(super) fn violation(&self) -> Option<&Violation> {
        self.first.as_ref().map(|(violation, _)| violation)
    }

    /// The cause of the first violation.
    pub(super) fn cause(&self) -> Option<&Cause> {
        self.first.as_ref().map(|(_, cause)| cause)
    }

    /// Each check's verdict, in the order of [`STEP_CHECKS`].
    pub(super) fn reports(&self) -> Vec<CheckReport> {
        STEP_CHECKS
            .iter()
            .zip(&self.results)
            .map(|((name, about), result)| CheckReport {
                name: (*name).into(),
                ok: result.violations == 0,
                examined: result.examined,
                detail: match result.violations {
                    0 => (*about).to_owned(),
                    1 => result.first.clone(),
                    count => format!("{} (and {} more)", result.first, count - 1),
                },
                cause: None,
            })
            .collect()
    }
}
