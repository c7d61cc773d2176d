//! Records the cause of a violation in a run's report, and reads it back.

use crate::cause::Cause;
use crate::cause::Code;
use crate::fingerprint::phase_at;
use crate::presentation::Presentation;
use crate::run::{CheckId, CheckReport, RunReport, Verdict};

/// Separates a check's detail from the displayed cause that follows it.
pub(crate) const SEPARATOR: &str = "; cause: ";

impl Cause {
    /// Whether a violation of `check` with this cause is an application's. Hints and inferred
    /// properties have their own codes.
    #[doc(hidden)]
    pub fn is_applications(&self, check: &CheckId) -> bool {
        check.is_applications() || [Code::Misuse, Code::NotRecovered].contains(&self.code)
    }
}

impl CheckReport {
    /// The detail for display, followed by the cause without its [`Presentation`].
    pub fn display_detail(&self) -> String {
        let Some(cause) = self.cause.clone() else {
            return self.detail.clone();
        };
        let cause = cause.with_presentation(|shown| *shown = Presentation::default());
        format!("{}{SEPARATOR}{cause}", self.detail)
    }
}

impl RunReport {
    /// The cause of the run's violation. Returns `None` if there is no violation, or if the report
    /// was stored before violations had codes.
    pub fn cause(&self) -> Option<Cause> {
        let violation = self.violation.as_ref()?;
        let checks = self.checks.iter();
        let mut violated = checks.filter(|check| check.name == violation.check);
        violated.find_map(|check| check.cause.clone())
    }

    /// Records the cause of the run's violation, and adds the violated check to the list of checks
    /// if it is missing. Does nothing if there is no violation.
    pub fn set_cause(&mut self, mut cause: Cause) {
        let Some(violation) = &self.violation else {
            return;
        };
        let phase = phase_at(&self.timeline, violation.at_ms);
        cause.phase = Some(phase);
        let mut checks = self.checks.iter_mut();
        match checks.find(|check| check.name == violation.check) {
            Some(check) => check.cause = Some(cause),
            None => self.checks.push(CheckReport {
                name: violation.check.clone(),
                ok: self.verdict == Verdict::Undecided,
                examined: 0,
                detail: violation.message.clone(),
                cause: Some(cause),
            }),
        }
    }
}
