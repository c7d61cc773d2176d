//! k-exclusion: a resource never has more holders than its limit in any state of the service.
//!
//! A *claim* is a client's report that it holds the resource. Each claim specifies the maximum
//! number of concurrent holders: a semaphore's permits, one for a lock or writer, or unlimited for
//! a reader. An overlap in real time is not in itself a violation, because a paused or partitioned
//! client cannot know that it has lost the resource (see the `mutual-exclusion` check).
//!
//! A claim becomes active at the newest zxid that its session has seen. It stays active until the
//! program releases it or the session ends. The number of active claims must never exceed the
//! strictest limit among them. The check ignores how clients coordinate, so it also applies to
//! custom locks.
//!
//! Source: Fischer, Lynch, Burns and Borodin, "Resource allocation with immunity to limited process
//! failure" (FOCS'79); Courtois, Heymans and Parnas, "Concurrent control with readers and writers"
//! (CACM 1971); kazoo #213.

use super::claims::{Hold, Recipe, collect_holds, deletion_zxid, session_close_zxids};
use crate::checks::replay::history::At;
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_collections::{CompactSort, Lookup, SortedMap};
use zabsim_types::{HistoryKind, RecipeEvent, RecipeStep, Zxid, diagnosis};

pub(crate) const CHECK: Check = Check {
    name: "k-exclusion",
    about: "The number of concurrent holders with live sessions never exceeds any holder's limit.",
    run,
};

/// A claim that its program has not released.
struct Claim<'a> {
    /// The claim's client, token and period.
    hold: &'a Hold<'a>,
    /// The maximum number of concurrent holders that the claim allows, or `None` for no limit.
    limit: Option<u32>,
    /// The zxid that closed the claim's session, if any.
    session_closed: Option<Zxid>,
}

impl Claim<'_> {
    /// Whether the claim is active in the state at zxid `state`.
    fn is_active_at(&self, state: Zxid) -> bool {
        self.hold.newest_seen <= state
            && self
                .session_closed
                .is_none_or(|session_closed| state < session_closed)
    }
}

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let replay = evidence.replay.as_ref().ok_or(Skipped::NoCommittedLog)?;
    let holds = collect_holds(evidence, Recipe::Share);
    let session_closes = match holds.is_empty() {
        true => Lookup::new(),
        false => session_close_zxids(replay),
    };
    let mut finding = evidence.finding();
    let mut by_object: SortedMap<u32, Vec<Claim<'_>>> = SortedMap::new();
    for hold in &holds {
        finding.examined += 1;
        let open = by_object.entry(hold.object_index).or_default();
        // A repeated claim counts once.
        let is_repetition =
            |other: &Hold<'_>| (other.process, other.token) == (hold.process, hold.token);
        open.retain(|other| {
            other.hold.is_unreleased_at(hold.claimed_at) && !is_repetition(other.hold)
        });
        open.push(Claim {
            hold,
            limit: holder_limit(evidence, hold),
            session_closed: session_closes.get(&hold.session).copied(),
        });
        if let Some((state, holders, limit)) = find_excess_holders(open) {
            // Cite the claims, and the requests that deleted a claimant's node.
            let claims = holders.iter().map(|claim| claim.hold);
            let deleted = claims
                .clone()
                .filter_map(|hold| deletion_zxid(replay.witness, hold.token, state));
            let deleters = deleted.filter_map(|zxid| replay.author(&evidence.history, zxid));
            let mut cited_events: Vec<At> = deleters.map(|call| call.invoked).collect();
            cited_events.extend(claims.map(|hold| hold.claimed_at as At));
            cited_events.compact_sort();
            finding.fail_with_events(hold.time, &cited_events, || {
                let holder_ids = Vec::from_iter(holders.iter().map(|claim| claim.hold.process));
                let mut names = Vec::from_iter(holder_ids.iter().map(|id| format!("c{}", id.0)));
                let last = names.pop().unwrap_or_default();
                let (clients, sessions) = match &names[..] {
                    [] => (format!("{last} holds"), "its session is"),
                    [other] => (format!("{other} and {last} hold"), "both sessions are"),
                    _ => (
                        format!("{} and {last} hold", names.join(", ")),
                        "all their sessions are",
                    ),
                };
                let limit_note = match limit {
                    1 => String::new(),
                    _ => format!(" (the limit is {limit})"),
                };
                let summary = format!(
                    "{clients} {} concurrently{limit_note}, and {sessions} alive",
                    hold.object
                );
                diagnosis!(TooManyHolders, "{summary} at {state}")
                    .about((holder_ids, hold.object, state))
                    .with_presentation(|shown| shown.summary = Some(summary))
            });
        }
    }
    Ok(finding.with_detail(format!("claims on {} resources", by_object.len())))
}

/// The limit in the `ShareHeld` step that started `hold`, or `None` for no limit.
fn holder_limit(evidence: &Evidence<'_>, hold: &Hold<'_>) -> Option<u32> {
    match &evidence.history.events[hold.claimed_at].kind {
        HistoryKind::Recipe(RecipeEvent {
            step: RecipeStep::ShareHeld { most: limit, .. },
            ..
        }) => *limit,
        _ => None,
    }
}

/// Finds a state in which the last claim in `open` is active and the active claims exceed a limit.
/// Returns that state, the active claims and the limit. The number of active claims grows only when
/// a claim becomes active, so it suffices to examine the state in which each claim becomes active.
fn find_excess_holders<'c, 'a>(open: &'c [Claim<'a>]) -> Option<(Zxid, Vec<&'c Claim<'a>>, u32)> {
    let newest = open.last()?;
    let states = open.iter().map(|claim| claim.hold.newest_seen);
    states
        .filter(|state| newest.is_active_at(*state))
        .find_map(|state| {
            let active: Vec<&Claim<'_>> =
                open.iter().filter(|one| one.is_active_at(state)).collect();
            let limit = active.iter().filter_map(|one| one.limit).min()?;
            (active.len() > limit as usize).then_some((state, active, limit))
        })
}

#[cfg(test)]
mod tests {
    use crate::checks::testing::{TestEnsemble, create, ephemeral_sequential, list, report};
    use zabsim_types::{RecipeStep, Zxid};

    const NAME: &str = "k-exclusion";

    fn held(token: Zxid, most: Option<u32>) -> RecipeStep {
        RecipeStep::ShareHeld { token, most }
    }

    /// Lets three clients each create a node. Returns the ensemble and the clients' tokens.
    fn three_contenders() -> (TestEnsemble, [Zxid; 3]) {
        let mut ensemble = TestEnsemble::new(3, 1);
        ensemble.execute(1, create("/hall"));
        let tokens = [1, 2, 3].map(|client| {
            let token = ensemble.execute(client, ephemeral_sequential("/hall/x-"));
            ensemble.execute(client, list("/hall"));
            token
        });
        (ensemble, tokens)
    }

    #[test]
    fn a_repeated_claim_counts_and_ends_once() {
        let (mut ensemble, [one, two, _]) = three_contenders();
        ensemble.step(1, "/hall", held(one, None));
        ensemble.step(1, "/hall", held(one, Some(1)));
        assert!(report(&ensemble.clone().finish(), NAME).ok());
        ensemble.step(1, "/hall", RecipeStep::ShareEnded { token: one });
        ensemble.step(2, "/hall", held(two, Some(1)));
        let next = report(&ensemble.clone().finish(), NAME);
        assert!(next.ok(), "{}", next.detail);
        ensemble.step(1, "/hall", held(one, Some(1)));
        assert!(!report(&ensemble.finish(), NAME).ok());
    }

    #[test]
    fn holders_are_limited_to_the_permits() {
        let (mut ensemble, [one, two, three]) = three_contenders();
        ensemble.step(1, "/hall", held(one, Some(2)));
        ensemble.step(2, "/hall", held(two, Some(2)));
        ensemble.step(3, "/other", held(three, Some(1)));
        let legal = report(&ensemble.clone().finish(), NAME);
        assert!(legal.ok() && legal.examined == 3, "{}", legal.detail);
        let mut after = ensemble.clone();
        after.step(1, "/hall", RecipeStep::ShareEnded { token: one });
        after.step(3, "/hall", held(three, Some(2)));
        assert!(report(&after.finish(), NAME).ok());
        ensemble.step(3, "/hall", held(three, Some(2)));
        let crowded = report(&ensemble.finish(), NAME).detail;
        assert!(
            crowded.contains("c1, c2 and c3 hold /hall concurrently (the limit is 2)"),
            "{crowded}"
        );
    }

    #[test]
    fn readers_share_and_a_writer_excludes() {
        let (mut ensemble, [one, two, three]) = three_contenders();
        ensemble.step(1, "/hall", held(one, None));
        ensemble.step(2, "/hall", held(two, None));
        assert!(report(&ensemble.clone().finish(), NAME).ok());
        ensemble.step(3, "/hall", held(three, Some(1)));
        assert!(!report(&ensemble.finish(), NAME).ok());
    }

    /// Client 1 does not know that its session has ended. Another client that has seen the close
    /// may take over.
    #[test]
    fn a_hold_ends_with_its_session_even_if_its_holder_is_unaware() {
        let (mut ensemble, [one, two, _]) = three_contenders();
        ensemble.step(1, "/hall", held(one, Some(1)));
        let mut early = ensemble.clone();
        early.step(2, "/hall", held(two, Some(1)));
        assert!(!report(&early.finish(), NAME).ok(), "the session was alive");
        ensemble.disconnect(1);
        ensemble.expire(1);
        ensemble.execute(2, list("/hall"));
        ensemble.step(2, "/hall", held(two, Some(1)));
        let report = report(&ensemble.finish(), NAME);
        assert!(report.ok(), "{}", report.detail);
    }
}
