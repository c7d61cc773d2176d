//! Mutual exclusion: two clients never hold one lock in the same state of the service, and a holder
//! does not delete its node while it still uses the lock.
//!
//! A paused or partitioned client may assume that it holds a lock that has passed to another
//! client. No lock service can prevent that assumption, and fencing tokens make it harmless. Mutual
//! exclusion is therefore defined on the service's states rather than in real time. A *claim* is a
//! client's report that it holds the lock, and must follow these rules:
//!
//! - A claim's token is the zxid that created the claimant's ephemeral child of the lock node, in
//!   the claimant's session.
//! - In the newest state that the session has seen, that child exists and no older one does.
//! - A claim ends when the client is notified of a disconnect. It may resume if the session
//!   reattaches.
//! - Different sessions never claim the same token.
//! - If two claims overlap in real time, the older node must have been deleted because its
//!   *session* ended. An explicit delete means that the holder released the lock while still using
//!   it.
//!
//! Source: ZooKeeper's lock recipe and Curator's tech note on session loss; CURATOR-498,
//! ZOOKEEPER-2931; Burrows, "The Chubby lock service" (OSDI'06).

use super::claims::{ContenderIndex, Hold, Recipe, collect_holds, verify_claim};
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_collections::Lookup;
use zabsim_types::diagnosis;

pub(crate) const CHECK: Check = Check {
    name: "mutual-exclusion",
    about: "Only the first contender claims a lock, and a holder stops using the lock before \
            releasing it.",
    run,
};

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let replay = evidence.completed_replay()?;
    let holds = collect_holds(evidence, Recipe::Lock);
    let contenders = ContenderIndex::new(&evidence.history, replay);
    let mut finding = evidence.finding();
    let mut by_object: Lookup<&str, Vec<&Hold<'_>>> = Lookup::new();
    for hold in &holds {
        verify_claim(hold, &contenders, Recipe::Lock, &mut finding);
        by_object.entry(hold.object).or_default().push(hold);
    }
    let mut overlaps = 0;
    for (_, claims) in by_object.in_order() {
        check_tokens_unshared(claims, &contenders, &mut finding);
        overlaps += check_overlaps(claims, &contenders, Recipe::Lock, &mut finding);
    }
    Ok(finding.with_detail(format!(
        "claims on {} locks; {overlaps} overlapped a claim whose session had ended",
        by_object.len()
    )))
}

/// Reports each token that more than one session claimed. All `claims` are for one lock.
fn check_tokens_unshared(
    claims: &[&Hold<'_>],
    contenders: &ContenderIndex<'_>,
    finding: &mut Finding,
) {
    let mut owners = Lookup::new();
    for hold in claims {
        let owner = *owners.entry(hold.token).or_insert(hold.session);
        if owner != hold.session {
            let about = contenders.evidence_positions(hold, Recipe::Lock, &[hold.token]);
            finding.fail_with_events(hold.time, &about, || {
                let (object, token) = (hold.object, hold.token);
                diagnosis!(
                    TokenShared,
                    "{object} was claimed with token {token} by sessions {owner} and {}",
                    hold.session
                )
                .about((object, token, owner, hold.session))
            });
        }
    }
}

/// Reports the illegal overlaps among the `claims` for one lock or election, and returns the number
/// of legal overlaps. `claims` must be sorted by start.
pub(super) fn check_overlaps(
    claims: &[&Hold<'_>],
    contenders: &ContenderIndex<'_>,
    recipe: Recipe,
    finding: &mut Finding,
) -> u64 {
    let mut open: Vec<&Hold<'_>> = Vec::new();
    let mut legal = 0;
    for hold in claims {
        open.retain(|other| other.is_unreleased_at(hold.claimed_at));
        for other in open.iter().filter(|other| other.token != hold.token) {
            let (older, newer) = if other.token < hold.token {
                (*other, *hold)
            } else {
                (*hold, *other)
            };
            match contenders.by_token(older.object_index, older.token) {
                Some(node) if node.deleted.is_some() && !node.deleted_by_session_end => {
                    let deleted = node.deleted.unwrap_or_default();
                    let relevant_zxids = [older.token, newer.token, deleted];
                    let about = contenders.evidence_positions(hold, recipe, &relevant_zxids);
                    finding.fail_with_events(hold.time, &about, || {
                        diagnosis!(
                            NodeDeletedWhileHeld,
                            "clients {} and {} both hold {}: {} was deleted at {} while its \
                             holder was still active",
                            older.process.0,
                            newer.process.0,
                            hold.object,
                            node.path,
                            deleted
                        )
                        .about((
                            older.process,
                            newer.process,
                            hold.object,
                            &node.path,
                            deleted,
                        ))
                    });
                }
                // Either the older claim's session ended, which is legal, or its node still exists.
                // In the second case, `verify_claim` has already reported the newer claim.
                _ => legal += 1,
            }
        }
        open.push(hold);
    }
    legal
}

#[cfg(test)]
mod tests {
    use crate::checks::testing::{
        Run, TestEnsemble, create, delete, ephemeral_sequential, list, report,
    };
    use zabsim_types::{RecipeStep, Zxid};

    const NAME: &str = "mutual-exclusion";

    fn acquired(token: Zxid) -> RecipeStep {
        RecipeStep::LockAcquired { token }
    }

    /// Lets two clients contend, and client 1 acquire the lock. Returns the ensemble and both
    /// tokens.
    fn two_contenders() -> (TestEnsemble, Zxid, Zxid) {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, create("/lock"));
        let first = ensemble.execute(1, ephemeral_sequential("/lock/x-"));
        let second = ensemble.execute(2, ephemeral_sequential("/lock/x-"));
        ensemble.execute(1, list("/lock"));
        ensemble.step(1, "/lock", acquired(first));
        (ensemble, first, second)
    }

    fn detail(run: &Run) -> String {
        report(run, NAME).detail
    }

    #[test]
    fn consecutive_holders_are_legal() {
        let (mut ensemble, first, second) = two_contenders();
        ensemble.step(1, "/lock", RecipeStep::LockReleased { token: first });
        ensemble.execute(1, delete("/lock/x-0000000000"));
        ensemble.execute(2, list("/lock"));
        ensemble.step(2, "/lock", acquired(second));
        let report = report(&ensemble.finish(), NAME);
        assert!(report.ok() && report.examined == 2, "{}", report.detail);
    }

    #[test]
    fn claiming_out_of_turn_is_found() {
        let (mut ensemble, _, second) = two_contenders();
        ensemble.execute(2, list("/lock"));
        ensemble.step(2, "/lock", acquired(second));
        assert!(detail(&ensemble.finish()).contains("was ahead of it"));
    }

    #[test]
    fn overlap_with_an_expired_holder_is_legal() {
        let (mut ensemble, _, second) = two_contenders();
        ensemble.disconnect(1);
        ensemble.expire(1);
        ensemble.execute(2, list("/lock"));
        ensemble.step(2, "/lock", acquired(second));
        let report = report(&ensemble.finish(), NAME);
        assert!(report.ok(), "{}", report.detail);
        assert!(report.detail.contains("1 overlapped"));
    }

    /// After a disconnect, the session may have expired and another client may hold the lock.
    #[test]
    fn keeping_a_claim_after_a_disconnect_is_found() {
        for (keeps_claim, ok) in [(false, true), (true, false)] {
            let (mut ensemble, first, _) = two_contenders();
            ensemble.disconnect(1);
            if keeps_claim {
                ensemble.execute(2, list("/lock"));
            }
            ensemble.step(1, "/lock", RecipeStep::LockLost { token: first });
            let mut run = ensemble.finish();
            if !keeps_claim {
                // The client releases the lock at the time of the notification.
                let [.., notification, lost] = &mut run.history[..] else {
                    unreachable!("the history has at least two events")
                };
                lost.time = notification.time;
            }
            let report = report(&run, NAME);
            assert_eq!(report.ok(), ok, "{}", report.detail);
            assert_eq!(
                report.detail.contains("notified of a connection loss"),
                keeps_claim
            );
        }
    }

    #[test]
    fn deleting_the_node_while_holding_the_lock_is_found() {
        let (mut ensemble, first, second) = two_contenders();
        ensemble.execute(1, delete("/lock/x-0000000000"));
        ensemble.execute(2, list("/lock"));
        ensemble.step(2, "/lock", acquired(second));
        ensemble.step(1, "/lock", RecipeStep::LockReleased { token: first });
        assert!(detail(&ensemble.finish()).contains("while its holder was still active"));
    }

    #[test]
    fn a_claim_needs_a_node_of_its_own_session() {
        let (mut ensemble, first, _) = two_contenders();
        ensemble.step(2, "/lock", acquired(first));
        let run = ensemble.clone().finish();
        assert!(detail(&run).contains("not to the client's session"));
        ensemble.step(2, "/lock", acquired(Zxid(1)));
        assert!(
            report(&ensemble.finish(), NAME)
                .detail
                .contains("violations")
        );
    }

    #[test]
    fn a_claim_after_deleting_its_node_is_found() {
        let (mut ensemble, first, _) = two_contenders();
        ensemble.step(1, "/lock", RecipeStep::LockReleased { token: first });
        ensemble.execute(1, delete("/lock/x-0000000000"));
        ensemble.step(1, "/lock", acquired(first));
        assert!(detail(&ensemble.finish()).contains("was already deleted"));
    }
}
