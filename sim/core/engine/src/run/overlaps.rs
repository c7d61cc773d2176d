//! Identifies the bug that gave a claim to two of a test's own clients.
//!
//! The check already excuses a holder that could not know of its loss. The holder at fault is
//! therefore the one whose ephemeral node is gone, or else the newer one.

use super::outcome::RunOutcome;
use zabsim_guarantees::{CommittedTxn, TxnKind};
use zabsim_types::behavior::Behavior;
use zabsim_types::facts::facts_of;
use zabsim_types::run::CheckKind;
use zabsim_types::symptom::without_numbers;
use zabsim_types::{HistoryEvent, HistoryKind, ProcessId, Time, Zxid};

/// Returns the latest claim of the holder at fault, and its behavior. Returns `None` if the run's
/// violation is no overlap of two clients.
pub fn holder_at_fault(outcome: &RunOutcome) -> Option<(&HistoryEvent, Behavior)> {
    let (violation, cause) = (outcome.report.violation.as_ref()?, outcome.report.cause()?);
    let facts = facts_of(&cause);
    let (CheckKind::OneHolder, [older, newer], Some(what)) =
        (violation.check.kind, &facts.hosts[..], facts.claims.first())
    else {
        return None;
    };
    let (history, at) = (&outcome.history, Time::from_ms(violation.at_ms).plus(999));
    let claim_of = |who: &str| {
        let found = history.iter().rfind(|event| {
            matches!(&event.kind, HistoryKind::Claim(claim)
                if claim.held && *claim.what == **what && *claim.who == *who && event.time <= at)
        });
        found.filter(|event| event.process != ProcessId(0))
    };
    let claims = [claim_of(older)?, claim_of(newer)?];
    let label = format!("the claim '{}'", without_numbers(what, '*'));
    let log = outcome.log.as_ref().map_or(&[][..], |log| &log.txns);
    let log = &log[..log.partition_point(|txn| txn.zxid <= zxid_at(history, at))];
    let stale = claims.into_iter().find_map(|claim| {
        let removal = removal_of_node(log, claim, zxid_at(history, claim.time))?;
        let (when, remedy) = match removal.what {
            TxnKind::CloseSession => (
                "its session had ended",
                "end the claim at a disconnection, because a client learns of an expiry only when \
                 it reconnects",
            ),
            _ if removal.session == claim.session => (
                "it had deleted its node",
                "end the claim before you release the lock",
            ),
            _ => (
                "another session had deleted its node",
                "delete only a node that your own session owns",
            ),
        };
        let behavior = Behavior {
            remedy: Some(remedy.into()),
            ..Behavior::new(format!("a client kept {label} after {when}"))
        };
        Some((claim, behavior))
    });
    stale.or_else(|| {
        let after = failed_request(history, claims[1]).map(|text| format!(", after {text}"));
        let behavior = Behavior {
            is_weak: after.is_none(),
            ..Behavior::new(format!(
                "a client took {label} while another held it{}",
                after.unwrap_or_default()
            ))
        };
        Some((claims[1], behavior))
    })
}

/// Returns the latest transaction that any client had seen by the time `at`.
pub fn zxid_at(history: &[HistoryEvent], at: Time) -> Zxid {
    let events = history.iter().take_while(|event| event.time <= at);
    let zxids = events.filter_map(|event| match event.kind {
        HistoryKind::Ok { zxid, .. } | HistoryKind::Fail { zxid, .. } => Some(zxid),
        HistoryKind::Watch { zxid, .. } => zxid,
        _ => None,
    });
    zxids.max().unwrap_or(Zxid::ZERO)
}

/// Returns the transaction that has removed the last ephemeral node that the session of `claim` had
/// created up to `claimed`, unless the holder had itself deleted that node before its claim.
fn removal_of_node<'a>(
    log: &'a [CommittedTxn],
    claim: &HistoryEvent,
    claimed: Zxid,
) -> Option<&'a CommittedTxn> {
    let is_own = |txn: &CommittedTxn| txn.session == claim.session;
    let (position, path) = log.iter().enumerate().rev().find_map(|(position, txn)| {
        let mut parts = txn.parts().iter();
        let path = parts.find_map(|part| match part {
            TxnKind::Create {
                path,
                ephemeral: true,
                ..
            } => Some(path),
            _ => None,
        });
        (is_own(txn) && txn.zxid <= claimed).then_some((position, path?))
    })?;
    let removal = log[position..].iter().find(|txn| {
        txn.parts().iter().any(|part| match part {
            TxnKind::Delete { path: other } => other == path && txn.zxid > log[position].zxid,
            TxnKind::CloseSession => is_own(txn),
            _ => false,
        })
    })?;
    let is_earlier_term = is_own(removal) && removal.what.is_of_client() && removal.zxid <= claimed;
    (!is_earlier_term).then_some(removal)
}

/// Describes the last request of a holder before its `claim`, if that request has failed.
fn failed_request(history: &[HistoryEvent], claim: &HistoryEvent) -> Option<String> {
    let mut own = (history.iter().rev())
        .filter(|event| event.process == claim.process && event.time <= claim.time);
    let (call, result) = own.find_map(|event| match &event.kind {
        HistoryKind::Ok { id, .. } => Some((id, None)),
        HistoryKind::Fail { id, error, .. } => Some((id, Some(error.name()))),
        HistoryKind::Info { id, .. } => Some((id, Some("no reply"))),
        _ => None,
    })?;
    own.find_map(|event| match &event.kind {
        HistoryKind::Invoke { id, request } if id == call => {
            Some(format!("{} got {}", request.kind().name(), result?))
        }
        _ => None,
    })
}
