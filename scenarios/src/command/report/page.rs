//! Assembles the HTML report of one saved run.

use crate::command::saved_run::excerpt::window_note;
use crate::command::saved_run::{SavedRun, describe_writes, recording_of, violated_guarantee};
use zabsim_campaign::MINIMAL;
use zabsim_format::format::Scenario;
use zabsim_reports::{RunPage, facts, run_page_with_warnings, trim_to_window};
use zabsim_runner::location;
use zabsim_runner::run::Finished;
use zabsim_runner::run::checklist::Checklist;
use zabsim_simulator::spec::limits::StepWindow;
use zabsim_store::read_bounded;
use zabsim_types::redaction::Redactor;
use zabsim_types::{Error, Time};

/// Renders the HTML report. `finished` and `window` come from [`SavedRun::recorded`]. `window` is
/// the period that was recorded in detail, or `None` for the whole run.
pub(super) fn page(
    saved: &SavedRun,
    mut finished: Finished,
    window: Option<StepWindow>,
) -> Result<String, Error> {
    // A campaign stores the minimal scenario in the directory of the failing run.
    let minimal = saved.file.with_file_name(MINIMAL);
    let minimal = match minimal.exists() {
        true => Some(without_credentials(read_bounded(
            &minimal,
            SCRIPT_BYTES_MAX,
            "script",
        )?)),
        false => None,
    };
    finished.report.scenario_toml = without_credentials(finished.report.scenario_toml);
    let writes = describe_writes(&finished);
    let untested = Checklist::of(&saved.scenario).conclude_run(&finished);
    trim(&mut finished, window);
    let location = saved.file.parent().and_then(location::read);
    let page = RunPage {
        location: location.as_ref(),
        report: &finished.report,
        picture: recording_of(&finished)?,
        promise: violated_guarantee(&finished.report),
        writes: &writes,
        minimal: minimal.as_deref(),
    };
    let notice = window.map(|window| format!("{}.", window_note(window, page.report)));
    let window = window.map_or(Time::ZERO..=Time(u64::MAX), |it| it.from..=it.until);
    let html = run_page_with_warnings(&page, &window, notice.as_deref(), &untested.messages());
    html.map_err(Error::from)
}

/// Masks the credentials that are written in a scenario, for display. Reads no variable or file.
pub(super) fn without_credentials(toml: String) -> String {
    let mask = Scenario::parse_saved("", &toml).map(|scenario| scenario.stored_credentials());
    let masked = mask.unwrap_or_default().apply(&toml);
    Redactor::default().text(&masked).into_owned()
}

/// Frees the history, the log, and the part of the recording that is outside `window`.
pub(super) fn trim(finished: &mut Finished, window: Option<StepWindow>) {
    (finished.history, finished.log) = (Vec::new(), None);
    if let (Some(recording), Some(window)) = (&mut finished.recording, window) {
        let zxids = facts(&finished.report).zxids;
        trim_to_window(recording, &(window.from..=window.until), &zxids);
    }
}

/// The maximum size of a minimal scenario that a report includes.
const SCRIPT_BYTES_MAX: u64 = 1 << 20;
