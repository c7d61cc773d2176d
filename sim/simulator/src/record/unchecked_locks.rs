//! Detects locks that a run used but whose holders were not checked.

use zabsim_collections::Lookup;
use zabsim_types::internal::run::{RunReport, checks_holders};
use zabsim_types::{
    CallId, CreateMode, ErrorCode, HistoryEvent, HistoryKind, Op, ProcessId, ZPath, parent_of,
};

/// Returns the path of what looks like a contended lock, if the run checked no lock holders. Such a
/// run would pass even if two clients held that lock. Returns `None` if there is no contended path,
/// or if a check examined any holder.
pub fn unchecked_lock(report: &RunReport, history: &[HistoryEvent]) -> Option<String> {
    let checks = report.checks.iter();
    match checks_holders(checks.map(|check| (&*check.name, check.examined))) {
        true => None,
        false => find_contended_path(history),
    }
}

/// Finds an ephemeral node whose creation failed with `NodeExists`, or a parent under which several
/// clients created sequential ephemeral nodes.
fn find_contended_path(history: &[HistoryEvent]) -> Option<String> {
    let mut pending: Lookup<(ProcessId, CallId), &ZPath> = Lookup::new();
    let mut queues: Lookup<&str, ProcessId> = Lookup::new();
    history.iter().find_map(|event| match &event.kind {
        HistoryKind::Invoke {
            id,
            request: Op::Create { mode, path, .. },
        } => match mode {
            CreateMode::Ephemeral => {
                pending.insert((event.process, *id), path);
                None
            }
            CreateMode::EphemeralSequential => {
                let queue = parent_of(path)?;
                let first = queues.entry(queue).or_insert(event.process);
                (*first != event.process).then(|| queue.to_string())
            }
            _ => None,
        },
        HistoryKind::Fail {
            id,
            error: ErrorCode::NodeExists,
            ..
        } => pending.get(&(event.process, *id)).map(ToString::to_string),
        _ => None,
    })
}
