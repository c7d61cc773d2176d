//! Reports on a saved run. Its events come from simulating it again, or from its saved
//! recording.

use super::page::{page, trim};
use super::{Arguments, Format, sqlite_export};
use crate::command::saved_run::{Reopened, SavedRun, excerpt, recording_of};
use std::fs;
use std::path::Path;
use zabsim_reports::{chrome_trace, render_failover, shiviz};
use zabsim_types::{Error, Time, error};

/// Writes the report to `file`. Returns a remark if the run could not be reproduced or the report
/// covers only part of it.
pub(super) fn write(
    saved: &SavedRun,
    arguments: &Arguments,
    file: &Path,
) -> Result<Option<String>, Error> {
    let format = arguments.format;
    let (events_max, focus) = match format {
        Format::Sqlite => (excerpt::TABLE_EVENTS, None),
        Format::Svg => (
            excerpt::VIEWER_EVENTS,
            excerpt::first_failover(&saved.report),
        ),
        _ => (excerpt::VIEWER_EVENTS, None),
    };
    let events_max = arguments.max_events.map_or(events_max, usize::from);
    let focus = arguments.around.map(Time).or(focus);
    let focus = focus.unwrap_or_else(|| excerpt::focus(&saved.report));
    let (
        Reopened {
            mut finished,
            remark,
        },
        window,
    ) = saved.recorded(events_max, focus);
    let partial = window.map(|window| excerpt::window_note(window, &finished.report));
    let text = match format {
        Format::Html => page(saved, finished, window)?,
        Format::Sqlite => {
            return sqlite_export::export_run(&finished, window, file).map(|()| remark.or(partial));
        }
        Format::Chrome => {
            trim(&mut finished, window);
            chrome_trace(recording_of(&finished)?)?
        }
        Format::Shiviz => {
            match &remark {
                Some(reason) if recording_of(&finished)?.steps.is_empty() => {
                    return Err(error!("cannot export to ShiViz, which needs the messages between servers: {reason}").hint("use --format html, or the build that saved the run"));
                }
                _ => shiviz(recording_of(&finished)?),
            }
        }
        Format::Svg => render_failover(recording_of(&finished)?, arguments.phase)?,
    };
    fs::write(file, text).map_err(|error| error.to_string())?;
    Ok(remark.or(partial))
}
