//! The released [`CheckReport`], which stores a violation's cause as a suffix of its detail.

use crate::cause::Cause;
use crate::engine::released::Released;
use crate::report as engine;
use crate::report_cause::SEPARATOR;
use serde::{Deserialize, Serialize};

/// A check's verdict.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(from = "engine::CheckReport", into = "engine::CheckReport")]
pub struct CheckReport {
    /// The check's name.
    pub name: String,
    /// Whether the check found no violation.
    pub ok: bool,
    /// The number of items that the check examined. A pass with 0 proves nothing.
    pub examined: u64,
    /// Describes the violation or, if the check passed, the items that `examined` counts. If this
    /// check reported the run's violation, the cause is appended: see
    /// [`CheckReport::text_and_cause`].
    pub detail: String,
}

impl CheckReport {
    /// Splits the detail into its text and the cause. The cause is `None` unless this check
    /// reported the run's violation.
    pub fn text_and_cause(&self) -> (&str, Option<Cause>) {
        let (text, mut cause) = self.split_detail();
        if let Some(cause) = &mut cause {
            // Callers of the released API find the presentation in the context.
            cause.context = cause.stored_context();
        }
        (text, cause)
    }

    fn split_detail(&self) -> (&str, Option<Cause>) {
        let split = self.detail.rfind('[').and_then(|at| {
            let (text, cause) = self.detail.split_at(at);
            Some((text.strip_suffix(SEPARATOR)?, Some(Cause::parse(cause)?)))
        });
        split.unwrap_or((&self.detail, None))
    }

    /// The detail for display, without the presentation of its cause.
    pub fn display_detail(&self) -> String {
        self.to_engine().display_detail()
    }
}

impl Released for CheckReport {
    type Engine = engine::CheckReport;

    fn to_engine(&self) -> engine::CheckReport {
        let (detail, cause) = self.split_detail();
        engine::CheckReport {
            name: self.name.clone().into(),
            ok: self.ok,
            examined: self.examined,
            detail: detail.to_owned(),
            cause,
        }
    }

    fn from_engine(check: &engine::CheckReport) -> CheckReport {
        CheckReport {
            name: check.name.to_string(),
            ok: check.ok,
            examined: check.examined,
            detail: match &check.cause {
                Some(cause) => format!("{}{SEPARATOR}{cause}", check.detail),
                None => check.detail.clone(),
            },
        }
    }
}

impl From<CheckReport> for engine::CheckReport {
    fn from(check: CheckReport) -> engine::CheckReport {
        check.to_engine()
    }
}

impl From<engine::CheckReport> for CheckReport {
    fn from(check: engine::CheckReport) -> CheckReport {
        CheckReport::from_engine(&check)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cause::Diagnosis;
    use crate::diagnosis;

    #[test]
    fn the_released_cause_has_its_presentation_in_the_context() {
        let check = CheckReport::from(engine::CheckReport {
            name: "one-holder".into(),
            ok: false,
            examined: 1,
            detail: String::new(),
            cause: Some(diagnosis!("overlap", "").about_host("app-1").cause),
        });
        let cause = check.text_and_cause().1.expect("a cause");
        assert_eq!(cause.context["report-host-0"], "app-1");
        assert_eq!(cause.presentation().hosts, ["app-1"]);
        let cause = cause.with_presentation(|shown| shown.hosts.clear());
        assert_eq!(cause.to_string(), "[overlap]");
    }

    #[test]
    fn any_value_survives_in_the_detail_of_a_check() {
        for value in [
            "",
            "cache",
            "a \"b\" | c=\"d\"]",
            "%22 %25 [x]",
            "; cause: [x]\né",
        ] {
            let found = diagnosis!("overlap", "holds {value}").with("claim", value);
            let Diagnosis { cause, message } = found.with_context("late", value);
            let check = CheckReport::from(engine::CheckReport {
                name: "one-holder".into(),
                ok: false,
                examined: 1,
                detail: message.clone(),
                cause: Some(cause.clone()),
            });
            assert_eq!(check.text_and_cause(), (&*message, Some(cause)));
        }
    }
}
