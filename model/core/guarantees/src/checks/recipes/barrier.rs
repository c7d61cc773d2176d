//! Double barrier: no client enters before enough clients have arrived, and no client leaves before
//! all clients of its round have finished.
//!
//! A client arrives by creating an ephemeral node. It may enter only if the required number of
//! nodes existed at a single zxid. That zxid must be between the creation of the client's node and
//! the newest zxid that its session has seen. A *round* is one use of the barrier, and nodes left
//! over from earlier rounds do not count. A client reports its round when it enters. If it
//! reports nothing, for example because it crashed, its node's round comes from the barrier's data.
//!
//! A client may leave only if every client in its round has finished. A client finishes when it
//! reports that it is done. A client whose session has ended also counts as finished, once the
//! leaving client has seen a state that includes the end of that session.
//!
//! Source: the double barrier in ZooKeeper's recipes; Jordan, "A special purpose architecture for
//! finite element analysis" (ICPP 1978), which named the barrier; CURATOR-233 and Curator #1290.

use super::claims::{Hold, Recipe, collect_holds, session_close_zxids};
use crate::checks::replay::Replay;
use crate::checks::replay::contenders::Contender;
use crate::checks::replay::node_lifetimes::lifetimes_of;
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_collections::Lookup;
use zabsim_types::{Data, HistoryKind, ProcessId, RecipeEvent, RecipeStep, Zxid, diagnosis};

pub(crate) const CHECK: Check = Check {
    name: "barrier",
    about: "No client enters a barrier before enough have arrived, or leaves before all have \
            finished.",
    run,
};

/// A client that entered a barrier.
struct Entry<'a> {
    /// The period from entering the barrier to finishing the work.
    hold: Hold<'a>,
    /// The number of participants that the barrier requires.
    size: u32,
    /// The use of the barrier in which the client took part.
    round: u32,
}

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let replay = evidence.completed_replay()?;
    let entries = collect_holds(evidence, Recipe::Barrier).into_iter();
    let entries: Vec<Entry<'_>> = entries
        .filter_map(|hold| barrier_entry(evidence, hold))
        .collect();
    let mut finding = evidence.finding();
    if entries.is_empty() {
        return Ok(finding.with_detail("barrier entries".into()));
    }
    // The round of each node, by the node's creation zxid.
    let mut rounds: Lookup<Zxid, u32> = Lookup::new();
    // The nodes of each barrier, by the barrier's object index.
    let mut nodes: Lookup<u32, Vec<&Contender>> = Lookup::new();
    for entry in &entries {
        rounds.insert(entry.hold.token, entry.round);
        nodes.entry(entry.hold.object_index).or_default();
    }
    for node in &replay.contenders {
        if let Some(nodes) = nodes.get_mut(&node.object) {
            nodes.push(node);
        }
    }
    let listed = listed_rounds(evidence, replay, &nodes);
    let round_of = |node: &Contender| {
        let path: &str = &node.path;
        rounds.get(&node.created).or(listed.get(path)).copied()
    };
    for entry in &entries {
        finding.examined += 1;
        let (hold, size) = (&entry.hold, entry.size);
        let arrived = max_concurrent_nodes(entry, &nodes[&hold.object_index], &round_of);
        if arrived < size as usize {
            finding.fail_with_events(hold.time, &[hold.claimed_at as u32], || {
                let (client, object) = (hold.process.0, hold.object);
                diagnosis!(
                    EnteredEarly,
                    "client {client} entered the barrier {object}, which requires {size} \
                     participants, but at most {arrived} had arrived"
                )
                .about((ProcessId(client), object))
            });
        }
    }
    let session_closes = session_close_zxids(replay);
    for exit in collect_holds(evidence, Recipe::BarrierExit) {
        finding.examined += 1;
        let same_barrier = |entry: &&Entry<'_>| entry.hold.object_index == exit.object_index;
        let same_round = |entry: &&Entry<'_>| {
            entry.round == rounds.get(&exit.token).copied().unwrap_or_default()
        };
        let is_unfinished = |entry: &&Entry<'_>| {
            let closed_at = session_closes.get(&entry.hold.session);
            entry.hold.is_unreleased_at(exit.claimed_at)
                && closed_at.is_none_or(|closed_at| *closed_at > exit.newest_seen)
        };
        let mut others = entries
            .iter()
            .filter(same_barrier)
            .filter(same_round)
            .filter(is_unfinished);
        if let Some(other) = others.next() {
            finding.fail_with_events(exit.time, &[exit.claimed_at as u32], || {
                let (client, object) = (exit.process.0, exit.object);
                let other = other.hold.process.0;
                diagnosis!(
                    LeftEarly,
                    "client {client} left the barrier {object} before client {other} had finished"
                )
                .about((ProcessId(client), object, ProcessId(other)))
            });
        }
    }
    Ok(finding.with_detail("barrier entries and exits".into()))
}

/// Adds the size and round from the `BarrierEntered` step that started `hold`. Returns `None` if
/// another kind of step started it.
fn barrier_entry<'a>(evidence: &Evidence<'a>, hold: Hold<'a>) -> Option<Entry<'a>> {
    match &evidence.history.events[hold.claimed_at].kind {
        HistoryKind::Recipe(RecipeEvent {
            step: RecipeStep::BarrierEntered { size, round, .. },
            ..
        }) => Some(Entry {
            hold,
            size: *size,
            round: *round,
        }),
        _ => None,
    }
}

/// The highest round that a barrier's data ever lists for each child, by the child's path. The
/// keys of `nodes` are the barriers' object indexes.
fn listed_rounds(
    evidence: &Evidence<'_>,
    replay: &Replay<'_>,
    nodes: &Lookup<u32, Vec<&Contender>>,
) -> Lookup<String, u32> {
    let mut rounds: Lookup<String, u32> = Lookup::new();
    let changes_by_path = lifetimes_of(replay);
    for (object, _) in nodes.in_order() {
        let barrier = evidence.history.objects[*object as usize];
        let changes = changes_by_path.get(barrier).map_or(&[][..], Vec::as_slice);
        for data in changes.iter().filter_map(|change| change.data) {
            for (round, name) in admitted_children(data) {
                let path = format!("{}/{name}", barrier.trim_end_matches('/'));
                let highest = rounds.entry(path).or_default();
                *highest = round.max(*highest);
            }
        }
    }
    rounds
}

/// The round and name of each admitted child in a barrier's `data`. The data has the latest round
/// on its first line, and then one `ROUND NAME` line for each child. Malformed lines are skipped.
fn admitted_children(data: &Data) -> impl Iterator<Item = (u32, &str)> {
    let text = std::str::from_utf8(data.as_deref().unwrap_or_default()).unwrap_or_default();
    text.lines().skip(1).filter_map(|line| {
        let (round, name) = line.split_once(' ')?;
        Some((round.parse::<u32>().ok()?, name))
    })
}

/// The highest number of barrier nodes that existed at the same time, including the entering
/// client's node. `round_of` returns a node's round, or `None` if it has no known round.
///
/// Considers the states from the client's arrival to the last zxid that the client saw. The count
/// grows only when a node is created, so it suffices to examine the states at those creations.
fn max_concurrent_nodes(
    entry: &Entry<'_>,
    nodes: &[&Contender],
    round_of: &dyn Fn(&Contender) -> Option<u32>,
) -> usize {
    let (token, newest_seen) = (entry.hold.token, entry.hold.newest_seen);
    let counts_for_round = |node: &&&Contender| {
        let round = round_of(node);
        round.is_none_or(|round| round >= entry.round)
    };
    let count_at = |state: Zxid| {
        let exists = |node: &&&Contender| {
            node.created <= state && node.deleted.is_none_or(|deleted| state < deleted)
        };
        let existing = nodes.iter().filter(exists);
        let has_own_node = existing.clone().any(|node| node.created == token);
        if has_own_node {
            existing.filter(counts_for_round).count()
        } else {
            0
        }
    };
    let arrivals = nodes.iter().map(|node| node.created);
    let arrivals = arrivals.filter(|created| (token..=newest_seen).contains(created));
    arrivals.map(count_at).max().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use crate::checks::testing::{TestEnsemble, create, delete, ephemeral, list, report};
    use zabsim_types::{RecipeStep, Zxid};

    const NAME: &str = "barrier";

    /// The step of entering a barrier for two participants.
    fn entered(token: Zxid, round: u32) -> RecipeStep {
        let size = 2;
        RecipeStep::BarrierEntered { token, size, round }
    }

    /// Lets three clients arrive at a barrier. Returns the ensemble and the zxids of their nodes.
    fn three_participants() -> (TestEnsemble, [Zxid; 3]) {
        let mut ensemble = TestEnsemble::new(3, 1);
        ensemble.execute(1, create("/start"));
        let tokens = [1, 2, 3]
            .map(|client| ensemble.execute(client, ephemeral(&format!("/start/{client}"))));
        ensemble.execute(1, list("/start"));
        (ensemble, tokens)
    }

    fn detail(ensemble: &TestEnsemble) -> String {
        report(&ensemble.clone().finish(), NAME).detail
    }

    #[test]
    fn two_clients_enter_and_leave_together() {
        let (mut ensemble, [one, two, _]) = three_participants();
        ensemble.step(1, "/start", entered(one, 1));
        ensemble.step(2, "/start", entered(two, 1));
        ensemble.step(1, "/start", RecipeStep::BarrierDone { token: one });
        let mut early = ensemble.clone();
        early.step(1, "/start", RecipeStep::BarrierLeft { token: one });
        assert!(
            detail(&early).contains("before client 2 had finished"),
            "{}",
            detail(&early)
        );
        ensemble.step(2, "/start", RecipeStep::BarrierDone { token: two });
        ensemble.step(1, "/start", RecipeStep::BarrierLeft { token: one });
        let legal = report(&ensemble.finish(), NAME);
        assert!(legal.ok() && legal.examined == 3, "{}", legal.detail);
    }

    #[test]
    fn a_failed_read_shows_that_a_session_has_ended() {
        let (mut ensemble, [one, two, _]) = three_participants();
        ensemble.step(1, "/start", entered(one, 1));
        ensemble.step(2, "/start", entered(two, 1));
        ensemble.step(1, "/start", RecipeStep::BarrierDone { token: one });
        ensemble.disconnect(2);
        ensemble.expire(2);
        let mut unaware = ensemble.clone();
        unaware.step(1, "/start", RecipeStep::BarrierLeft { token: one });
        assert!(detail(&unaware).contains("before client 2 had finished"));
        ensemble.execute(1, list("/start/2"));
        ensemble.step(1, "/start", RecipeStep::BarrierLeft { token: one });
        let legal = report(&ensemble.finish(), NAME);
        assert!(legal.ok(), "{}", legal.detail);
    }

    #[test]
    fn clients_of_an_earlier_round_do_not_count() {
        let (mut ensemble, [one, two, three]) = three_participants();
        ensemble.step(1, "/start", entered(one, 1));
        ensemble.step(2, "/start", entered(two, 1));
        ensemble.execute(3, list("/start"));
        ensemble.step(3, "/start", entered(three, 2));
        assert!(
            detail(&ensemble).contains("but at most 1 had arrived"),
            "{}",
            detail(&ensemble)
        );
    }

    #[test]
    fn departed_clients_do_not_count_and_crashed_ones_are_not_awaited() {
        let mut ensemble = TestEnsemble::new(3, 1);
        ensemble.execute(1, create("/start"));
        ensemble.execute(1, ephemeral("/start/1"));
        ensemble.execute(1, delete("/start/1"));
        let two = ensemble.execute(2, ephemeral("/start/2"));
        let mut alone = ensemble.clone();
        alone.step(2, "/start", entered(two, 1));
        assert!(detail(&alone).contains("but at most 1 had arrived"));
        let three = ensemble.execute(3, ephemeral("/start/3"));
        ensemble.execute(2, list("/start"));
        ensemble.step(2, "/start", entered(two, 1));
        ensemble.step(3, "/start", entered(three, 1));
        ensemble.disconnect(3);
        ensemble.expire(3);
        ensemble.execute(2, list("/start"));
        ensemble.step(2, "/start", RecipeStep::BarrierDone { token: two });
        ensemble.step(2, "/start", RecipeStep::BarrierLeft { token: two });
        assert!(
            report(&ensemble.clone().finish(), NAME).ok(),
            "{}",
            detail(&ensemble)
        );
    }
}
