//! Checks a run whose committed log is unknown, because its servers do not use ZAB. The check
//! searches for a log that explains the clients' history, in the same way as for a history that is
//! imported from a file.

use zabsim_engine::simulator::Inspector;
use zabsim_model::znode::{self, Settings};
use zabsim_model::{CommittedLog, Options, Start, write_history};
use zabsim_types::run::{CheckReport, Class, Finding, Verdict, Violation};

/// Searches for a log and appends each check's result to `checks`.
pub(super) fn search(
    run: &Inspector<'_>,
    options: &Options,
    checks: &mut Vec<CheckReport>,
) -> Result<CommittedLog, Box<Finding>> {
    let mut file = Vec::new();
    let access = run.plan.ensemble.access_control();
    let start = Start { tree: None, access };
    write_history(start, &mut file, options, run.recorder.history(), None)
        .expect("writing to memory cannot fail");
    let settings = Settings {
        options: Some(options.clone()),
        ..Settings::default()
    };
    let search_result = znode::check(&file[..], &settings, &mut |_| {})
        .expect("a history that zabsim wrote is valid");
    for report in &search_result.reports {
        let mut check = CheckReport::from(report.clone());
        match search_result.verdict_of(report) {
            Verdict::Undecided => (check.ok, check.examined) = (true, 0),
            verdict => check.ok = verdict == Verdict::Pass,
        }
        checks.push(check);
    }
    let cause = search_result.cause().cloned().unwrap_or_default();
    let proven = search_result.conflict.map(|conflict| {
        let named = search_result
            .reports
            .iter()
            .find(|one| one.name == conflict.check);
        let found = named.and_then(|report| report.violation.as_ref());
        Violation {
            at_ms: found.map_or(run.now.as_ms(), |violation| violation.at_ms),
            check: conflict.check.into(),
            message: conflict.sentence,
        }
    });
    match (proven, search_result.doubt) {
        (Some(violation), _) => Err(Finding::of(Class::Safety, violation, cause).into()),
        (None, Some(doubt)) => Err(Finding::of(Class::Incomplete, doubt, cause).into()),
        (None, None) => Ok(search_result.filled.witness),
    }
}
