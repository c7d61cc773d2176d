//! An operator that reconfigures the ensemble under load. It adds, removes and replaces servers,
//! changes their roles or replaces the whole membership. It does not avoid removing the leader.
//!
//! At least two voters remain, and usually three, because smaller ensembles become unavailable as
//! soon as one server is down.

use super::invalid_reconfigs::invalid_reconfig;
use super::{Actor, SessionOver, unless_session_over};
use zabsim_client::Reconfig;
use zabsim_types::Data;

/// The credentials of the super user, who may reconfigure the ensemble.
pub(super) const OPERATOR: &str = "super:test";

/// Issues random reconfigurations as the super user until the stop signal.
pub(super) async fn members(actor: &mut Actor) -> Result<(), SessionOver> {
    let outcome = actor.client.add_auth("digest", OPERATOR).await;
    unless_session_over(outcome)?;
    while !actor.stopping.is_set() {
        actor.think().await;
        let outcome = actor.client.get_config().await;
        if let Some((data, stat)) = unless_session_over(outcome)? {
            let mut change = match actor.stream.per_mille(200)
                || !Membership::parse(&data).uses_majority_quorums
            {
                true => bulk_reconfig(actor),
                false => incremental_reconfig(actor, &Membership::parse(&data)),
            };
            if actor.varies(400) {
                change = invalid_reconfig(actor);
            }
            if actor.stream.per_mille(300) {
                change = change.from_config(stat.mzxid.0 as i64);
            }
            let outcome = actor.client.reconfig(change).await;
            unless_session_over(outcome)?;
        }
    }
    Ok(())
}

/// The current configuration, as parsed from `/zookeeper/config`.
struct Membership {
    voters: Vec<u32>,
    observers: Vec<u32>,
    /// Whether quorums are simple majorities, as opposed to hierarchical groups.
    uses_majority_quorums: bool,
}

impl Membership {
    fn parse(data: &Data) -> Membership {
        let text = String::from_utf8_lossy(data.as_deref().unwrap_or_default());
        let mut current = Membership {
            voters: Vec::new(),
            observers: Vec::new(),
            uses_majority_quorums: !text.contains("group."),
        };
        for line in text.lines() {
            let member = line.strip_prefix("server.");
            if let Some((id, address)) = member.and_then(|member| member.split_once('='))
                && let Ok(id) = id.parse()
            {
                match address.contains(":observer") {
                    true => current.observers.push(id),
                    false => current.voters.push(id),
                }
            }
        }
        current
    }
}

/// The role of a member of the ensemble.
#[derive(Clone, Copy)]
enum Role {
    Voter,
    Observer,
}

/// Formats the configuration line of server `id`.
fn server_line(id: u32, role: Role) -> String {
    let role = match role {
        Role::Voter => "participant",
        Role::Observer => "observer",
    };
    format!("server.{id}=s{id}:2888:3888:{role};2181")
}

/// Returns a random incremental reconfiguration.
fn incremental_reconfig(actor: &mut Actor, current: &Membership) -> Reconfig {
    let members = || current.voters.iter().chain(&current.observers);
    let non_members: Vec<u32> = (1..=actor.servers)
        .filter(|id| !members().any(|member| member == id))
        .collect();
    let members: Vec<u32> = members().copied().collect();
    let stream = &mut actor.stream;
    let new_role = match stream.per_mille(750) {
        true => Role::Voter,
        false => Role::Observer,
    };
    let change = Reconfig::new();
    // Whether a voter can be removed or demoted.
    let has_spare_voter =
        current.voters.len() > 3 || current.voters.len() == 3 && stream.per_mille(200);
    let pick_one = |stream: &mut zabsim_simulator::Stream, ids: &[u32]| {
        (!ids.is_empty()).then(|| *stream.pick(ids))
    };
    let (voter, observer) = (
        pick_one(stream, &current.voters),
        pick_one(stream, &current.observers),
    );
    let (non_member, member) = (pick_one(stream, &non_members), pick_one(stream, &members));
    match (stream.below(6), non_member, voter, observer) {
        (0 | 1, Some(non_member), _, _) => change.join(&server_line(non_member, new_role)),
        (2, Some(non_member), Some(voter), _) => change
            .leave(&voter.to_string())
            .join(&server_line(non_member, Role::Voter)),
        (3, _, _, Some(observer)) => change.join(&server_line(observer, Role::Voter)),
        (4, _, Some(voter), _) if has_spare_voter => {
            change.join(&server_line(voter, Role::Observer))
        }
        (_, _, Some(voter), _) if has_spare_voter => change.leave(&voter.to_string()),
        (5, _, _, Some(observer)) => change.leave(&observer.to_string()),
        // Fall back to a change with no effect on the membership: re-add a member, or remove a
        // non-member (server 127).
        _ => match member {
            Some(member) if stream.per_mille(500) && observer != Some(member) => {
                change.join(&server_line(member, Role::Voter))
            }
            _ => change.leave("127"),
        },
    }
}

/// Returns a random bulk reconfiguration that ignores the current members, sometimes with groups
/// and weights.
fn bulk_reconfig(actor: &mut Actor) -> Reconfig {
    let mut servers: Vec<u32> = (1..=actor.servers).collect();
    let stream = &mut actor.stream;
    stream.shuffle(&mut servers);
    let max_count = servers.len() as u64;
    let voter_count = stream.range((max_count.min(3), max_count)) as usize;
    let (voters, rest) = servers.split_at(voter_count);
    let mut change = Reconfig::new();
    for id in voters {
        change = change.member(&server_line(*id, Role::Voter));
    }
    for id in rest {
        if stream.per_mille(300) {
            change = change.member(&server_line(*id, Role::Observer));
        }
    }
    if voters.len() > 2 && stream.per_mille(300) {
        let size = 1 + stream.below(3) as usize;
        for (number, group) in (1..).zip(voters.chunks(size)) {
            let ids: Vec<String> = group.iter().map(u32::to_string).collect();
            change = change.member(&format!("group.{number}={}", ids.join(":")));
        }
        for id in voters {
            if stream.per_mille(200) {
                change = change.member(&format!("weight.{id}={}", stream.below(3)));
            }
        }
    }
    change
}
