//! Monotone hashing: a key moves only to a member that joined, or from one that left.
//!
//! Each client routes keys by its own view of the group, and only to members in that view. If a key
//! is routed to member A under one view and to member B under another, the two views must not both
//! contain A and B. Clients with equal views therefore agree, and a membership change moves as few
//! keys as possible.
//!
//! Source: Karger et al., "Consistent hashing and random trees" (STOC'97), monotonicity.

use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_collections::{Lookup, SortedSet};
use zabsim_types::cause::Diagnosis;
use zabsim_types::{ProcessId, RecipeStep, Zxid, diagnosis, parent_of};

pub(crate) const CHECK: Check = Check {
    name: "monotone-hashing",
    about: "A key moves only to a member that has joined, or away from one that has left.",
    run,
};

/// The separator before the member's name in the path of the member's node.
const MEMBER_SEPARATOR: &str = "-member-";

/// The member to which a client routed a key, and the members in its view at the time.
#[derive(PartialEq, Eq)]
struct Route<'a> {
    member: &'a str,
    members: SortedSet<&'a str>,
}

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let history = &evidence.history;
    let mut finding = evidence.finding();
    // The members' nodes, by client and view.
    let mut views: Lookup<(u32, u64), SortedSet<&str>> = Lookup::new();
    // The distinct routes so far, by group path and key.
    let mut routes: Lookup<(&str, u64), Vec<Route<'_>>> = Lookup::new();
    for record in &history.recipes {
        let path = history.objects[record.object as usize];
        let Some((_, member)) = path.split_once(MEMBER_SEPARATOR) else {
            continue;
        };
        match record.step {
            RecipeStep::ViewShown { view, version } => {
                let nodes = views.entry((record.client, view)).or_default();
                match version {
                    Zxid::ZERO => nodes.remove(path),
                    _ => nodes.insert(path),
                };
            }
            RecipeStep::KeyRouted { view, key } => {
                finding.examined += 1;
                let nodes = views.entry((record.client, view)).or_default().iter();
                let members = nodes.filter_map(|path| Some(path.split_once(MEMBER_SEPARATOR)?.1));
                let route = Route {
                    member,
                    members: members.collect(),
                };
                let group = parent_of(path).unwrap_or_default();
                let same_key = routes.entry((group, key)).or_default();
                let differs = |other: &&Route<'_>| {
                    other.member != member
                        && other.members.contains(member)
                        && route.members.contains(other.member)
                };
                let client = history.clients()[record.client as usize].0;
                let mut fail = |reason: Diagnosis| {
                    finding.fail_with_events(history.time(record.at), &[record.at], || {
                        reason.map_message(|reason| {
                            format!(
                                "client {client} routed key {key} of {group} to {member}, {reason}"
                            )
                        }).about((ProcessId(client), group))
                    });
                };
                if !route.members.contains(member) {
                    fail(diagnosis!(
                        RoutedToUnknownMember,
                        "which is not in its view of the group"
                    ));
                }
                if let Some(other) = same_key.iter().find(differs) {
                    let other = other.member;
                    fail(diagnosis!(
                        KeyMovedNeedlessly,
                        "but it was also routed to {other}, and both views contained both members"
                    ));
                }
                if !same_key.contains(&route) {
                    same_key.push(route);
                }
            }
            _ => {}
        }
    }
    Ok(finding.with_detail(format!("routing decisions for {} keys", routes.len())))
}

#[cfg(test)]
mod tests {
    use crate::checks::testing::{TestEnsemble, report};
    use zabsim_types::{RecipeStep, Zxid};

    const NAME: &str = "monotone-hashing";

    fn record_view(ensemble: &mut TestEnsemble, client: u32, members: &[&str], version: Zxid) {
        for member in members {
            let path = format!("/group/{client}-member-{member}");
            ensemble.step(client, &path, RecipeStep::ViewShown { view: 1, version });
        }
    }

    fn record_route(ensemble: &mut TestEnsemble, client: u32, member: &str) {
        let path = format!("/group/{client}-member-{member}");
        ensemble.step(client, &path, RecipeStep::KeyRouted { view: 1, key: 7 });
    }

    #[test]
    fn a_key_moves_only_with_a_membership_change() {
        let mut ensemble = TestEnsemble::new(2, 1);
        record_view(&mut ensemble, 1, &["ann", "bob", "eve"], Zxid(5));
        record_view(&mut ensemble, 2, &["ann", "eve"], Zxid(5));
        record_route(&mut ensemble, 1, "bob");
        record_route(&mut ensemble, 2, "eve");
        let moved = report(&ensemble.clone().finish(), NAME);
        assert!(moved.ok() && moved.examined == 2, "{}", moved.detail);
        // Client 1 stops seeing bob and picks a different member than client 2.
        record_view(&mut ensemble, 1, &["bob"], Zxid::ZERO);
        record_route(&mut ensemble, 1, "ann");
        let misrouted = report(&ensemble.clone().finish(), NAME).detail;
        assert!(
            misrouted.contains("but it was also routed to eve"),
            "{misrouted}"
        );
        record_route(&mut ensemble, 1, "bob");
        let deleted = report(&ensemble.finish(), NAME).detail;
        assert!(deleted.contains("(2 violations)"), "{deleted}");
    }
}
