//! The catalog of coverage marks, used by `zabsim list` and by scenario expectations. A
//! *coverage mark* names a rarely executed code path, so that a report can show which ones a run
//! reached.

use crate::record::coverage::HISTORY_MARKS;
use zabsim_collections::CompactSort;

/// The coverage marks of the server and the simulator, as (name, description). ZAB's own are in
/// [`zab::MARKS`].
const SIMULATOR_MARKS: &[(&str, &str)] = &[
    (
        "client-out-of-turn",
        "A client sent a frame that its connection's state does not allow.",
    ),
    (
        "damage-refused",
        "Disk damage was skipped because no protocol could have tolerated it.",
    ),
    ("auth-refused", "A server rejected a client's credentials."),
    (
        "frame-too-long",
        "A client's request exceeded the frame size limit.",
    ),
    (
        "delete-container-refused",
        "A server disconnected a client that sent `deleteContainer`.",
    ),
    (
        "reading-stopped",
        "A server with too many pending requests stopped reading from a client.",
    ),
    (
        "too-many-connections",
        "A server at its connection limit closed a new connection.",
    ),
    ("swept", "A leader found containers or TTL nodes to remove."),
    (
        "ephemeral-of-unknown-session",
        "A new leader closed an unknown session that still owned ephemeral nodes.",
    ),
    ("fatal", "A server stopped because of a fatal error."),
    ("local-session", "A server created a local session."),
    ("local-session-closed", "A client closed a local session."),
    ("local-session-expired", "A server expired a local session."),
    (
        "local-session-upgraded",
        "A local session was upgraded because it created an ephemeral node.",
    ),
    (
        "moved-while-upgrading",
        "A session moved to another server while its upgrade was in flight.",
    ),
    (
        "read-only-knows-nothing",
        "A server without a leader did not enter read-only mode because it did not know how much \
         of its log was committed.",
    ),
    (
        "read-only-left",
        "A client moved from a read-only server to one that accepts writes.",
    ),
    (
        "read-only-refused",
        "A read-only server rejected a client that did not allow read-only mode.",
    ),
    (
        "read-only-serves",
        "A server without a leader entered read-only mode.",
    ),
    (
        "refused-from-future",
        "A server rejected a client that had seen a later zxid than its own.",
    ),
    ("restore-failed", "A snapshot could not be decoded."),
    ("session-expired", "A leader expired a session."),
    (
        "session-moved",
        "A request arrived through a server that no longer owned its session.",
    ),
    (
        "snapshot-installed",
        "A server replaced its database with a snapshot from the leader.",
    ),
    ("snapshot-taken", "A running server completed a snapshot."),
    (
        "sync-diff",
        "A learner received its missing transactions in a DIFF.",
    ),
    (
        "sync-diff-from-disk",
        "A DIFF was read from the log on disk.",
    ),
    ("sync-empty-diff", "A learner was already up to date."),
    ("sync-snap", "A learner received a full snapshot."),
    (
        "sync-trunc",
        "A learner truncated transactions that the leader did not have.",
    ),
    (
        "sync-trunc-diff",
        "A learner truncated its log and then received a DIFF.",
    ),
    (
        "upgrade-refused",
        "A session upgrade was rejected because the client had been notified of the session's \
         expiry.",
    ),
];

/// Returns the name and description of every coverage mark, sorted by name.
pub fn marks() -> Vec<(&'static str, &'static str)> {
    let mut marks: Vec<_> = zab::MARKS
        .iter()
        .chain(SIMULATOR_MARKS)
        .chain(HISTORY_MARKS)
        .copied()
        .collect();
    marks.compact_sort();
    marks
}

#[cfg(test)]
mod tests {
    use super::*;

    /// There should be a mark for each synchronization mode, epoch rule, election branch, recovery
    /// path and recipe edge case.
    #[test]
    fn there_are_enough_coverage_marks() {
        assert!(marks().len() >= 60, "{}", marks().len());
    }
}
