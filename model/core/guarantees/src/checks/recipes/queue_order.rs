//! Queue order: each element is taken at most once, lowest rank first and then oldest first. The
//! *rank* is an optional priority in the element's name.
//!
//! A client that reports taking an element must have deleted it, and no other client may report the
//! same element. The client must not skip an element that it has seen. An element counts as seen if
//! it is older than the taken element, or was in the client's listing of the queue. The check does
//! not require that an element is processed, because a client may crash after taking it.
//!
//! A client identifies an element by its creation zxid. Elements that share that zxid, because one
//! multi or a tree file created them, are not checked.
//!
//! Source: Herlihy and Wing, "Linearizability" (TOPLAS 1990), with the order given by the log;
//! ZooKeeper's queue recipe.

use super::elements::{ChangeKind, each_change};
use crate::checks::replay::Replay;
use crate::checks::{Check, Evidence, Finding, Skipped};
use std::collections::BTreeSet;
use zabsim_collections::{Lookup, LookupSet};
use zabsim_types::cause::Diagnosis;
use zabsim_types::{ProcessId, RecipeStep, Zxid, diagnosis};

pub(crate) const CHECK: Check = Check {
    name: "queue-order",
    about: "Elements are dequeued in order, each at most once, by the client that deleted its \
            node.",
    run,
};

/// The deletion of an element.
struct Deletion {
    /// The index of the client that deleted the element, if known.
    deleter: Option<u32>,
    /// The creation zxid of an element that the client had seen and should have taken first, if
    /// any.
    skipped_element: Option<Zxid>,
}

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let history = &evidence.history;
    let taken = || {
        let records = history.recipes.iter();
        records.filter_map(|record| match record.step {
            RecipeStep::ItemTaken { item, seen } => Some((record, item, seen)),
            _ => None,
        })
    };
    let queues: LookupSet<u32> = taken().map(|(record, ..)| record.object).collect();
    let mut finding = evidence.finding();
    let seen = taken().map(|(record, item, seen)| ((record.client, record.object, item), seen));
    let replay = evidence.completed_replay()?;
    let deletions = collect_deletions(evidence, replay, &queues, &seen.collect());
    // The number of elements, by queue index and creation zxid.
    let mut created: Lookup<(u32, Zxid), u32> = Lookup::new();
    each_change(evidence, replay, &queues, |change| {
        let count = created.entry((change.queue, change.item)).or_default();
        *count += u32::from(matches!(change.what, ChangeKind::Created));
    });
    // The index of the client that reported taking each element, by queue index and creation zxid.
    let mut takers: Lookup<(u32, Zxid), u32> = Lookup::new();
    for (record, item, _) in taken() {
        if matches!(created.get(&(record.object, item)), Some(2..)) {
            continue;
        }
        finding.examined += 1;
        let queue = history.objects[record.object as usize];
        let client = |index: u32| history.clients()[index as usize].0;
        let claim = format_args!(
            "client {} dequeued {item} from {queue}",
            client(record.client)
        );
        let mut fail = |reason: Diagnosis| {
            finding.fail_with_events(history.time(record.at), &[record.at], || {
                reason
                    .map_message(|reason| format!("{claim}, {reason}"))
                    .about_first((ProcessId(client(record.client)), item, queue))
            });
        };
        if let Some(other) = takers.insert((record.object, item), record.client) {
            fail(
                diagnosis!(TakenTwice, "and so did client {}", client(other))
                    .about(ProcessId(client(other))),
            );
            continue;
        }
        match deletions.get(&(record.object, item)) {
            None => fail(diagnosis!(TakenButNotDeleted, "but did not delete it")),
            Some(Deletion { deleter, .. }) if *deleter != Some(record.client) => {
                fail(diagnosis!(
                    DeletedByOtherClient,
                    "but another client deleted it"
                ));
            }
            Some(Deletion {
                skipped_element: Some(other),
                ..
            }) => fail(
                diagnosis!(TakenOutOfOrder, "but {other} was ahead of it in the queue")
                    .about(other),
            ),
            Some(_) => {}
        }
    }
    Ok(finding.with_detail(format!("elements dequeued from {} queues", queues.len())))
}

/// The deletion of each element of `queues`, keyed by queue index and creation zxid. `seen` maps
/// (client, queue, element) to the zxid at which the client chose the element.
fn collect_deletions<'a>(
    evidence: &'a Evidence<'a>,
    replay: &'a Replay<'a>,
    queues: &LookupSet<u32>,
    seen: &Lookup<(u32, u32, Zxid), Zxid>,
) -> Lookup<(u32, Zxid), Deletion> {
    let mut deletions = Lookup::new();
    // Each queue's elements, in the order in which they must be taken.
    let mut waiting: Lookup<u32, BTreeSet<(u32, Zxid)>> = Lookup::new();
    each_change(evidence, replay, queues, |change| {
        let (queue, item) = (change.queue, change.item);
        let waiting = waiting.entry(queue).or_default();
        let sort_key = (rank(change.path), item);
        let ChangeKind::Deleted(deleter) = change.what else {
            waiting.insert(sort_key);
            return;
        };
        waiting.remove(&sort_key);
        let seen = deleter.and_then(|call| seen.get(&(call.client, queue, item)));
        let seen = seen.copied().unwrap_or_default();
        let mut elements_ahead = waiting.range(..sort_key).map(|(_, other)| *other);
        let skipped_element = elements_ahead.find(|other| *other < item || *other <= seen);
        let deleter = deleter.map(|call| call.client);
        deletions.insert(
            (queue, item),
            Deletion {
                deleter,
                skipped_element,
            },
        );
    });
    deletions
}

/// The number after `-rank-` in an element's path, or 0 if there is none.
fn rank(path: &str) -> u32 {
    let rest = path.split_once("-rank-").map_or("", |(_, rest)| rest);
    let rank = rest.split('-').next().unwrap_or_default();
    rank.parse().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use crate::checks::testing::{TestEnsemble, create, delete, report};
    use zabsim_types::{RecipeStep, Zxid};

    const NAME: &str = "queue-order";

    /// Returns an ensemble with two clients and a queue of two elements, and the elements' zxids.
    fn queue() -> (TestEnsemble, Zxid, Zxid) {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, create("/queue"));
        let first = ensemble.execute(1, create("/queue/a"));
        let second = ensemble.execute(2, create("/queue/b"));
        (ensemble, first, second)
    }

    fn record_take(ensemble: &mut TestEnsemble, client: u32, item: Zxid) {
        record_take_as_of(ensemble, client, item, item);
    }

    /// Records that `client` took `item` after listing the queue at zxid `seen`.
    fn record_take_as_of(ensemble: &mut TestEnsemble, client: u32, item: Zxid, seen: Zxid) {
        ensemble.step(client, "/queue", RecipeStep::ItemTaken { item, seen });
    }

    fn detail(ensemble: TestEnsemble) -> String {
        report(&ensemble.finish(), NAME).detail
    }

    #[test]
    fn elements_are_taken_oldest_first_and_only_once() {
        let (mut ensemble, first, second) = queue();
        ensemble.execute(2, delete("/queue/a"));
        record_take(&mut ensemble, 2, first);
        ensemble.execute(1, delete("/queue/b"));
        record_take(&mut ensemble, 1, second);
        let legal = report(&ensemble.clone().finish(), NAME);
        assert!(legal.ok() && legal.examined == 2, "{}", legal.detail);
        record_take(&mut ensemble, 1, first);
        assert!(detail(ensemble).contains("and so did client 2"));
    }

    #[test]
    fn skipping_an_older_element_is_found() {
        let (mut ensemble, _, second) = queue();
        ensemble.execute(1, delete("/queue/b"));
        record_take(&mut ensemble, 1, second);
        assert!(detail(ensemble).contains("was ahead of it in the queue"));
    }

    /// An element with a lower rank arrives later. Only a client that has seen it must take it
    /// first.
    #[test]
    fn a_lower_rank_must_be_taken_first_once_seen() {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, create("/queue"));
        let late = ensemble.execute(1, create("/queue/a-rank-10-item-0"));
        let lesser = ensemble.execute(1, create("/queue/b-rank-9-item-1"));
        ensemble.execute(2, delete("/queue/a-rank-10-item-0"));
        for (seen, ok) in [(late, true), (lesser, false)] {
            let mut ensemble = ensemble.clone();
            record_take_as_of(&mut ensemble, 2, late, seen);
            assert_eq!(report(&ensemble.finish(), NAME).ok(), ok);
        }
    }

    #[test]
    fn taking_an_element_requires_deleting_it() {
        let (mut ensemble, first, _) = queue();
        record_take(&mut ensemble, 1, first);
        assert!(detail(ensemble.clone()).contains("did not delete it"));
        ensemble.execute(2, delete("/queue/a"));
        assert!(detail(ensemble).contains("another client deleted it"));
    }
}
