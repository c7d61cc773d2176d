//! Atomic commitment: a transaction has one outcome, and commits only if every participant voted
//! yes.
//!
//! All clients learn the same outcome. No client learns of a commit before every participant has
//! voted yes. A unanimous vote does not guarantee a commit, because a client may abort the
//! transaction.
//!
//! Source: Bernstein, Hadzilacos and Goodman, "Concurrency control and recovery in database
//! systems" (1987), AC1 to AC3.

use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_collections::{Lookup, SortedSet};
use zabsim_types::cause::Diagnosis;
use zabsim_types::{ProcessId, RecipeStep, diagnosis, parent_of};

pub(crate) const CHECK: Check = Check {
    name: "atomic-commitment",
    about: "A transaction has one outcome, and is committed only if every participant voted for it.",
    run,
};

/// The outcome of a transaction, as one client learned it.
#[derive(Clone, Copy)]
struct ReportedOutcome {
    committed: bool,
    /// The index of the client.
    client: u32,
}

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let history = &evidence.history;
    let mut finding = evidence.finding();
    // The paths of the yes votes, by the transaction's path.
    let mut yes_votes: Lookup<&str, SortedSet<&str>> = Lookup::new();
    // The first reported outcome, by the transaction's path.
    let mut outcomes: Lookup<&str, ReportedOutcome> = Lookup::new();
    for record in &history.recipes {
        let path = history.objects[record.object as usize];
        match record.step {
            RecipeStep::VoteCast { yes: true } => {
                let transaction = parent_of(path).unwrap_or_default();
                yes_votes.entry(transaction).or_default().insert(path);
            }
            RecipeStep::OutcomeLearned {
                committed,
                of: participants,
            } => {
                finding.examined += 1;
                let client = |index: u32| history.clients()[index as usize].0;
                let outcome_name = |committed| if committed { "committed" } else { "aborted" };
                let mut fail = |reason: Diagnosis| {
                    finding.fail_with_events(history.time(record.at), &[record.at], || {
                        reason
                            .map_message(|reason| {
                                format!(
                                    "client {} learned that {path} was {}, {reason}",
                                    client(record.client),
                                    outcome_name(committed)
                                )
                            })
                            .about_first((ProcessId(client(record.client)), path))
                            .with("outcome", if committed { "committed" } else { "aborted" })
                    });
                };
                let first = *outcomes.entry(path).or_insert(ReportedOutcome {
                    committed,
                    client: record.client,
                });
                if first.committed != committed {
                    fail(
                        diagnosis!(
                            OutcomesDiffer,
                            "but client {} learned that it was {}",
                            client(first.client),
                            outcome_name(first.committed)
                        )
                        .about(ProcessId(client(first.client))),
                    );
                }
                let yes_count = yes_votes.get(path).map_or(0, SortedSet::len);
                if committed && yes_count < participants as usize {
                    fail(diagnosis!(
                        CommittedWithoutAllVotes,
                        "but only {yes_count} of {participants} participants had voted to commit"
                    ));
                }
            }
            _ => {}
        }
    }
    Ok(finding.with_detail(format!(
        "observed outcomes of {} transactions",
        outcomes.len()
    )))
}

#[cfg(test)]
mod tests {
    use crate::checks::testing::{TestEnsemble, report};
    use zabsim_types::RecipeStep;

    const NAME: &str = "atomic-commitment";

    fn record_yes_vote(ensemble: &mut TestEnsemble, client: u32) {
        let path = format!("/sale/{client}");
        ensemble.step(client, &path, RecipeStep::VoteCast { yes: true });
    }

    fn record_outcome(ensemble: &mut TestEnsemble, client: u32, committed: bool) {
        ensemble.step(
            client,
            "/sale",
            RecipeStep::OutcomeLearned { committed, of: 2 },
        );
    }

    #[test]
    fn a_commit_needs_all_votes_and_outcomes_must_agree() {
        let mut ensemble = TestEnsemble::new(2, 1);
        record_yes_vote(&mut ensemble, 1);
        let mut early = ensemble.clone();
        record_outcome(&mut early, 1, true);
        assert!(
            report(&early.finish(), NAME)
                .detail
                .contains("1 of 2 participants had voted")
        );
        record_yes_vote(&mut ensemble, 2);
        record_outcome(&mut ensemble, 1, true);
        record_outcome(&mut ensemble, 2, true);
        let legal = report(&ensemble.clone().finish(), NAME);
        assert!(legal.ok() && legal.examined == 2, "{}", legal.detail);
        record_outcome(&mut ensemble, 2, false);
        assert!(
            report(&ensemble.finish(), NAME)
                .detail
                .contains("but client 1 learned that it was committed")
        );
    }
}
