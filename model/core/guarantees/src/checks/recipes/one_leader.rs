//! One leader per term: each term has one leader, whose candidate node was the oldest.
//!
//! A paused or partitioned client may assume that it still leads. Like `mutual-exclusion`, this
//! check therefore examines the service's states rather than real time:
//!
//! - A term is the zxid that created the leader's candidate node, and has one leader.
//! - In the newest state that the leader's session has seen, that node exists and no older
//!   candidate does.
//! - Leadership ends when the client is notified of a disconnect. It may resume if the session
//!   reattaches.
//! - Two leaderships overlap in real time only if the older leader's session has ended.
//! - A client's terms never decrease. A paused client may still announce an older term after
//!   another client announced a newer one. Using the term as a fencing token makes that harmless.
//!
//! Source: ZooKeeper's leader election recipe; Curator `LeaderLatch`; "at most one leader per term"
//! as in Raft (Ongaro 2014) and Chubby's lease epochs.

use super::claims::{ContenderIndex, Hold, Recipe, collect_holds, verify_claim};
use super::mutual_exclusion::check_overlaps;
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_collections::Lookup;
use zabsim_types::diagnosis;

pub(crate) const CHECK: Check = Check {
    name: "one-leader-per-term",
    about: "Each term has one leader, which is the first candidate, and a client's terms increase.",
    run,
};

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let replay = evidence.completed_replay()?;
    let contenders = ContenderIndex::new(&evidence.history, replay);
    let mut finding = evidence.finding();
    // The leader of each election and term.
    let mut leaders = Lookup::new();
    // The last term of each election and client.
    let mut last_terms = Lookup::new();
    // The highest term of each election so far. `late_claims` counts the claims on a lower term.
    let mut highest_terms = Lookup::new();
    let mut late_claims = 0;
    let holds = collect_holds(evidence, Recipe::Election);
    let mut by_object: Lookup<&str, Vec<&Hold<'_>>> = Lookup::new();
    for hold in &holds {
        by_object.entry(hold.object).or_default().push(hold);
        verify_claim(hold, &contenders, Recipe::Election, &mut finding);
        let (object, term) = (hold.object, hold.token);
        let leader = *leaders.entry((object, term)).or_insert(hold.process);
        if leader != hold.process {
            let about = contenders.evidence_positions(hold, Recipe::Election, &[term]);
            finding.fail_with_events(hold.time, &about, || {
                diagnosis!(
                    TwoLeadersInTerm,
                    "term {term} of {object} is led by clients {} and {}",
                    leader.0,
                    hold.process.0
                )
                .about((term, object, leader, hold.process))
            });
        }
        // An equal term is legal, because a session may resume leading after a disconnect.
        let previous = last_terms.insert((object, hold.process), term);
        if let Some(previous) = previous.filter(|previous| *previous > term) {
            let about = contenders.evidence_positions(hold, Recipe::Election, &[previous, term]);
            finding.fail_with_events(hold.time, &about, || {
                diagnosis!(
                    TermDecreased,
                    "client {} leads {object} in term {term} after leading in term {previous}",
                    hold.process.0
                )
                .about((hold.process, object, term, previous))
            });
        }
        let highest = highest_terms.entry(object).or_insert(term);
        late_claims += u64::from(term < *highest);
        *highest = term.max(*highest);
    }
    for (_, claims) in by_object.in_order() {
        check_overlaps(claims, &contenders, Recipe::Election, &mut finding);
    }
    Ok(finding.with_detail(format!(
        "claims on {} terms, {late_claims} announced after a newer term began",
        leaders.len()
    )))
}

#[cfg(test)]
mod tests {
    use crate::checks::testing::{TestEnsemble, create, ephemeral_sequential, list, report};
    use zabsim_types::{RecipeStep, Zxid};

    const NAME: &str = "one-leader-per-term";

    fn elected(term: Zxid) -> RecipeStep {
        RecipeStep::LeaderElected { term }
    }

    /// Lets two clients enter an election. Returns the ensemble and the zxids of their nodes.
    fn two_contenders() -> (TestEnsemble, Zxid, Zxid) {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, create("/vote"));
        let first = ensemble.execute(1, ephemeral_sequential("/vote/x-"));
        let second = ensemble.execute(2, ephemeral_sequential("/vote/x-"));
        ensemble.execute(1, list("/vote"));
        (ensemble, first, second)
    }

    #[test]
    fn a_term_has_one_leader() {
        let (mut ensemble, first, _) = two_contenders();
        ensemble.step(1, "/vote", elected(first));
        assert!(report(&ensemble.clone().finish(), NAME).ok());
        ensemble.step(2, "/vote", elected(first));
        assert!(!report(&ensemble.finish(), NAME).ok());
    }

    #[test]
    fn only_the_first_candidate_leads() {
        let (mut ensemble, _, second) = two_contenders();
        ensemble.execute(2, list("/vote"));
        ensemble.step(2, "/vote", elected(second));
        assert!(
            report(&ensemble.finish(), NAME)
                .detail
                .contains("leads /vote")
        );
    }

    /// Client 1 wins, is paused, and announces its term only after client 2 has become leader.
    #[test]
    fn a_paused_client_may_announce_late() {
        let (mut ensemble, first, second) = two_contenders();
        ensemble.disconnect(1);
        ensemble.expire(1);
        ensemble.execute(2, list("/vote"));
        ensemble.step(2, "/vote", elected(second));
        let mut run = ensemble.finish();
        let mut late = run.history.last().expect("the history has a step").clone();
        late.process = zabsim_types::ProcessId(1);
        late.session = run.session_of(1);
        late.kind = zabsim_types::HistoryKind::Recipe(zabsim_types::RecipeEvent {
            object: "/vote".into(),
            step: elected(first),
        });
        run.history.push(late);
        let report = report(&run, NAME);
        assert!(report.ok(), "{}", report.detail);
        assert!(report.detail.contains("1 announced after"));
    }
}
