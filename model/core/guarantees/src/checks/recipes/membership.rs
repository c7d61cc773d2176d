//! Membership: a client that has joined a group has a node in it, and one that has left does not.
//!
//! A client reports joining and leaving with a *token*, which must be the zxid that created an
//! ephemeral node of the client's session. When the client reports that it has left, that node must
//! be gone in the newest state that any client has seen. The `sessions` check verifies that the
//! node is deleted when its session ends.
//!
//! Source: group membership in ZooKeeper's recipes; Curator's `GroupMember`.

use crate::checks::replay::contenders::Contender;
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_collections::Lookup;
use zabsim_types::{RecipeStep, Zxid, diagnosis};

pub(crate) const CHECK: Check = Check {
    name: "membership",
    about: "A client that has joined a group has a member node, and one that has left does not.",
    run,
};

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let replay = evidence.completed_replay()?;
    let history = &evidence.history;
    let mut finding = evidence.finding();
    let nodes = replay.contenders.iter();
    let nodes: Lookup<(u32, Zxid), &Contender> = nodes
        .map(|node| ((node.object, node.created), node))
        .collect();
    for (record, newest_seen) in history.records() {
        let (token, has_left) = match record.step {
            RecipeStep::MemberJoined { token } => (token, false),
            RecipeStep::MemberLeft { token } => (token, true),
            _ => continue,
        };
        finding.examined += 1;
        let event = &history.events[record.at as usize];
        let reason = match nodes.get(&(record.object, token)) {
            None => Some(diagnosis!(
                TokenWithoutNode,
                "but that transaction did not create a member node"
            )),
            Some(node) if node.owner != event.session => Some(
                diagnosis!(
                    NodeOfOtherSession,
                    "but the node belongs to session {}, not to the client's session {}",
                    node.owner,
                    event.session
                )
                .about((node.owner, event.session)),
            ),
            Some(node) if has_left && node.deleted.is_none_or(|deleted| deleted > newest_seen) => {
                Some(diagnosis!(NodeNotDeleted, "but {} still exists", node.path).about(&node.path))
            }
            Some(_) => None,
        };
        if let Some(reason) = reason {
            let author_position = replay.author(history, token).map(|call| call.invoked);
            let about: Vec<_> = author_position.into_iter().chain([record.at]).collect();
            finding.fail_with_events(event.time, &about, || {
                let (client, group) = (event.process.0, history.objects[record.object as usize]);
                let verb = if has_left { "has left" } else { "has joined" };
                reason
                    .map_message(|reason| {
                        format!("client {client} {verb} {group} with token {token}, {reason}")
                    })
                    .about_first((event.process, group, token))
                    .with("step", if has_left { "leave" } else { "join" })
            });
        }
    }
    Ok(finding.with_detail("group joins and departures".into()))
}

#[cfg(test)]
mod tests {
    use crate::checks::testing::{TestEnsemble, create, delete, ephemeral, list, report};
    use zabsim_types::{RecipeStep, Zxid};

    /// Returns whether the check passes, and the report's detail.
    fn run_check(ensemble: &TestEnsemble) -> (bool, String) {
        let report = report(&ensemble.clone().finish(), "membership");
        (report.ok(), report.detail)
    }

    #[test]
    fn a_member_may_report_leaving_only_after_its_node_is_deleted() {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, create("/group"));
        let token = ensemble.execute(1, ephemeral("/group/ann"));
        ensemble.step(1, "/group", RecipeStep::MemberJoined { token });
        assert!(run_check(&ensemble).0);
        let mut early = ensemble.clone();
        early.step(1, "/group", RecipeStep::MemberLeft { token });
        assert!(run_check(&early).1.contains("/group/ann still exists"));
        ensemble.execute(1, delete("/group/ann"));
        ensemble.execute(2, list("/group"));
        ensemble.step(1, "/group", RecipeStep::MemberLeft { token });
        assert!(run_check(&ensemble).0, "{}", run_check(&ensemble).1);
    }

    #[test]
    fn a_member_needs_a_node_of_its_own_session() {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, create("/group"));
        let token = ensemble.execute(1, ephemeral("/group/ann"));
        let mut other = ensemble.clone();
        other.step(2, "/group", RecipeStep::MemberJoined { token });
        assert!(run_check(&other).1.contains("not to the client's session"));
        ensemble.step(1, "/group", RecipeStep::MemberJoined { token: Zxid(9) });
        assert!(
            run_check(&ensemble)
                .1
                .contains("but that transaction did not create a member node")
        );
    }
}
