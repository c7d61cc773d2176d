//! Entry points for `zabsim_model::znode`, which reconstructs the log of a history that has none.

use super::replay::Replay;
use super::{Diagnosed, Evidence, Options, Report, all, diagnose_run};
use crate::committed_log::CommittedLog;
use crate::reference::start::Start;
use zabsim_types::access::AccessControl;
use zabsim_types::api_log::ApiLog;
use zabsim_types::{HistoryEvent, HistoryKind, SessionId, Time};

/// Like [`diagnose_all`](super::diagnose_all), for servers that started as `start` describes.
pub fn diagnose(
    start: Start<'_>,
    history: &[HistoryEvent],
    witness: Option<&CommittedLog>,
    options: &Options,
) -> Vec<Diagnosed> {
    diagnose_run(start, history, &ApiLog::default(), witness, options)
}

/// Whether the check `name` accepts a history and log, given `sessions` that were created before
/// the log starts. An unknown check or malformed history counts as accepted.
pub fn accepts(
    name: &str,
    history: &[HistoryEvent],
    witness: &CommittedLog,
    options: &Options,
    sessions: &[SessionId],
    access: AccessControl,
) -> bool {
    let check = all(options.applications).find(|check| check.name == name);
    let mut tree = Replay::tree_with(&options.settings, sessions);
    tree.access = access;
    let evidence = Evidence::from_tree(history, Some(witness), options, Some(tree), Time::ZERO);
    match (check, evidence) {
        (Some(check), Ok(evidence)) => check.examine(&evidence).first.is_none(),
        _ => true,
    }
}

/// Whether any watch event carries the zxid of its change, as events do since ZooKeeper 3.9.
pub fn name_changes(events: &[HistoryEvent]) -> bool {
    let event_zxid = |event: &HistoryEvent| match event.kind {
        HistoryKind::Watch { zxid, .. } => Some(zxid),
        _ => None,
    };
    let mut notifications = events.iter().filter_map(event_zxid);
    notifications.any(|zxid| zxid.is_some())
}

/// Whether a server of a run with `options` may be ZooKeeper 3.4.
pub fn allows_release_3_4(options: &Options) -> bool {
    options.allows_release_3_4()
}

/// Wraps a report that has no cause.
pub fn without_cause(report: Report) -> Diagnosed {
    Diagnosed {
        report,
        cause: None,
    }
}
