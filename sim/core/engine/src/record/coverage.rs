//! Coverage marks for sessions and recipes. A *coverage mark* names a rare situation, so that a
//! report can show which ones a run reached. The marks here are visible only in the client history,
//! so they are counted after the run.

use zabsim_collections::SortedMap;
use zabsim_types::{ErrorCode, HistoryEvent, HistoryKind, RecipeStep, SessionChange};

/// The name and one-sentence description of each mark.
pub(crate) const HISTORY_MARKS: &[(&str, &str)] = &[
    (
        "client-closed",
        "A client closed its session and received the response.",
    ),
    (
        "client-expired",
        "A server notified a client that its session had expired.",
    ),
    (
        "client-reattached",
        "A client resumed its session on a new connection.",
    ),
    (
        "client-watches-set",
        "A client restored its watches on a new connection.",
    ),
    (
        "conflict-version",
        "An operation failed because of a version mismatch.",
    ),
    (
        "election-won",
        "A candidate in the election recipe became the leader.",
    ),
    (
        "election-yielded",
        "A leader in the election recipe resigned or lost leadership.",
    ),
    (
        "fence-refused",
        "A fenced resource rejected a write with a stale fencing token.",
    ),
    (
        "lock-acquired",
        "A contender in the lock recipe acquired the lock.",
    ),
    (
        "lock-lost",
        "A holder in the lock recipe learned that it may have lost the lock.",
    ),
    (
        "outcome-never-left",
        "An operation failed before the client sent it.",
    ),
    (
        "outcome-unknown",
        "An operation was sent, but its outcome is unknown.",
    ),
];

/// Counts how often a history reached each mark.
pub(crate) fn history_marks(history: &[HistoryEvent]) -> SortedMap<&'static str, u64> {
    let mut reached = SortedMap::new();
    for event in history {
        if let Some(mark) = mark_of(&event.kind) {
            assert!(
                HISTORY_MARKS.iter().any(|(name, _)| *name == mark),
                "{mark}"
            );
            *reached.entry(mark).or_default() += 1;
        }
    }
    reached
}

/// Returns the mark that a history event reaches, if any.
fn mark_of(kind: &HistoryKind) -> Option<&'static str> {
    let mark = match kind {
        HistoryKind::Fail {
            error: ErrorCode::BadVersion,
            ..
        } => "conflict-version",
        HistoryKind::Info { sent: true, .. } => "outcome-unknown",
        HistoryKind::Info { sent: false, .. } => "outcome-never-left",
        HistoryKind::Session { change } => match change {
            SessionChange::Connected {
                reattached: true, ..
            } => "client-reattached",
            SessionChange::WatchesSet { .. } => "client-watches-set",
            SessionChange::Expired => "client-expired",
            SessionChange::Closed => "client-closed",
            _ => return None,
        },
        HistoryKind::Recipe(event) => match event.step {
            RecipeStep::LockAcquired { .. } => "lock-acquired",
            RecipeStep::LockLost { .. } => "lock-lost",
            RecipeStep::FencedWrite {
                accepted: false, ..
            } => "fence-refused",
            RecipeStep::LeaderElected { .. } => "election-won",
            RecipeStep::LeaderResigned { .. } => "election-yielded",
            _ => return None,
        },
        _ => return None,
    };
    Some(mark)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn similar_events_get_distinct_marks() {
        let kinds = [
            HistoryKind::Session {
                change: SessionChange::Expired,
            },
            HistoryKind::Session {
                change: SessionChange::Disconnected,
            },
            HistoryKind::Session {
                change: SessionChange::Closed,
            },
        ];
        let marks: Vec<_> = kinds.iter().map(mark_of).collect();
        assert_eq!(marks, [Some("client-expired"), None, Some("client-closed")]);
    }
}
