//! Describes the downtime of a run.

use std::cmp::Reverse;
use zabsim_types::downtime::{Downtime, Gaps, Subject};
use zabsim_types::text::rounded_duration;
use zabsim_types::{Time, counted};

/// The maximum number of claims and services that are listed individually.
const LISTED_MAX: usize = 5;

/// Returns one line for each subject that was ever unavailable, and one for the expired sessions.
pub(crate) fn lines(downtime: &Downtime) -> Vec<String> {
    let subjects = downtime.subjects().filter(|(_, gaps)| gaps.longest_ms > 0);
    let (ensemble, mut others): (Vec<_>, Vec<_>) =
        subjects.partition(|(subject, _)| *subject == Subject::Ensemble);
    let mut lines = Vec::from_iter(ensemble.iter().map(describe));
    if downtime.expired_sessions > 0 {
        let sessions = counted(downtime.expired_sessions, "session");
        lines.push(format!("{sessions} expired"));
    }
    others.sort_by_key(|(_, gaps)| Reverse(gaps.longest_ms));
    lines.extend(others.iter().take(LISTED_MAX).map(describe));
    if others.len() > LISTED_MAX {
        lines.push(format!("and {} more", others.len() - LISTED_MAX));
    }
    lines
}

fn describe((subject, gaps): &(Subject<'_>, &Gaps)) -> String {
    let [longest, total] = [gaps.longest_ms, gaps.total_ms].map(|ms| rounded_duration(ms * 1_000));
    let since = Time::from_ms(gaps.since_ms);
    let mut text = format!("{subject} for {longest} from {since}");
    if gaps.lasts_to_end {
        text += " to the end of the run";
    }
    if total != longest {
        text += &format!(", and for {total} in total");
    }
    text
}
