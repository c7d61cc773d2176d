//! At least once: an element leaves a work queue only after it has been processed.
//!
//! The client that deletes an element must first have reported that it processed the element. A
//! client that crashes, gives up or loses its session leaves the element to others. The
//! `k-exclusion` check verifies that no two clients process an element concurrently.
//!
//! Source: kazoo's `LockingQueue`; Gray and Reuter, "Transaction Processing" (1993), on queued
//! requests.

use super::elements::{ChangeKind, each_change};
use crate::checks::replay::history::RecipeRecord;
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_collections::{Lookup, LookupSet};
use zabsim_types::{ProcessId, RecipeStep, Zxid, diagnosis};

pub(crate) const CHECK: Check = Check {
    name: "at-least-once",
    about: "An element is removed from its queue only after it has been processed.",
    run,
};

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let replay = evidence.completed_replay()?;
    let history = &evidence.history;
    // The `ItemDone` steps, by queue and element.
    let mut done_steps: Lookup<(u32, Zxid), Vec<&RecipeRecord>> = Lookup::new();
    let mut queues: LookupSet<u32> = LookupSet::new();
    for record in &history.recipes {
        if let RecipeStep::ItemDone { item } = record.step {
            done_steps
                .entry((record.object, item))
                .or_default()
                .push(record);
            queues.insert(record.object);
        }
    }
    let mut finding = evidence.finding();
    each_change(evidence, replay, &queues, |change| {
        let ChangeKind::Deleted(Some(call)) = change.what else {
            return;
        };
        finding.examined += 1;
        let mut steps = done_steps
            .get(&(change.queue, change.item))
            .into_iter()
            .flatten();
        if !steps.any(|step| step.client == call.client && step.at < call.invoked) {
            finding.fail_with_events(history.time(call.invoked), &[call.invoked], || {
                let client = history.clients()[call.client as usize].0;
                let path = change.path;
                diagnosis!(
                    RemovedBeforeDone,
                    "client {client} removed {path} before it finished processing the element"
                )
                .about((ProcessId(client), path))
            });
        }
    });
    Ok(finding.with_detail(format!("elements removed from {} queues", queues.len())))
}

#[cfg(test)]
mod tests {
    use crate::checks::testing::{TestEnsemble, create, delete, report};
    use zabsim_types::RecipeStep;

    const NAME: &str = "at-least-once";

    #[test]
    fn only_the_client_that_processed_an_element_may_remove_it() {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, create("/queue"));
        let first = ensemble.execute(1, create("/queue/a"));
        ensemble.execute(1, create("/queue/b"));
        ensemble.step(2, "/queue", RecipeStep::ItemDone { item: first });
        let mut other = ensemble.clone();
        ensemble.execute(2, delete("/queue/a"));
        let legal = report(&ensemble.clone().finish(), NAME);
        assert!(legal.ok() && legal.examined == 1, "{}", legal.detail);
        ensemble.execute(2, delete("/queue/b"));
        let early = report(&ensemble.finish(), NAME).detail;
        assert!(
            early.contains("removed /queue/b before it finished"),
            "{early}"
        );
        other.execute(1, delete("/queue/a"));
        assert!(
            !report(&other.finish(), NAME).ok(),
            "another client processed the element"
        );
    }
}
