//! Describes a step and the servers' reactions in one line, for display only.

use crate::model::{State, Transition};
use crate::monitor::Observation;
use crate::step::Step;
use zab::{DiskOp, Message, Note, PeerState, Phase, Role};

/// Describes a `step` that was taken in `state`.
pub(crate) fn describe(state: &State, step: Step, transition: &Transition) -> String {
    let mut reactions = Vec::new();
    for outcome in &transition.outcomes {
        let server = outcome.node.id();
        for reaction in outcome.observations.iter().filter_map(reaction) {
            reactions.push(match step.actor() {
                Some(_) => reaction,
                None => format!("s{server} {reaction}"),
            });
        }
    }
    match reactions.is_empty() {
        true => cause(state, step),
        false => format!("{}: {}", cause(state, step), reactions.join(", ")),
    }
}

fn cause(state: &State, step: Step) -> String {
    match step {
        Step::Receive { server, from } => {
            let message = state.next_message(server, from).map(|it| packet(it));
            format!(
                "s{server} receives {} from s{from}",
                message.unwrap_or_default()
            )
        }
        Step::Disk { server } => {
            let op = state.node(server).disk_queue.front().map(operation);
            format!("s{server} finishes {}", op.unwrap_or_default())
        }
        Step::Apply { server } => format!("s{server} runs its application"),
        Step::Propose { server } => format!("s{server} receives a write"),
        Step::Elect { server, with } => format!("s{server} and s{with} hold an election"),
        Step::Join { server } => format!("s{server} finds the leader"),
        Step::Disconnect { server, from } if state.is_link_intact(server, from) => {
            format!("s{server} notices that its link to s{from} has failed")
        }
        Step::Disconnect { server, from } => {
            format!("s{server} notices that s{from} has disconnected")
        }
        Step::Timeout { server } => format!("s{server} times out without followers"),
        Step::Crash {
            server,
            keeps_unsynced: true,
        } => format!("s{server} crashes, keeps its unsynced writes and restarts"),
        Step::Crash { server, .. } => format!("s{server} loses power and restarts"),
    }
}

/// Describes what a server did. Returns `None` for a detail that a reader does not need.
fn reaction(observation: &Observation) -> Option<String> {
    Some(match observation {
        Observation::Sent { to, message, .. } => format!("sends {} to s{to}", packet(message)),
        Observation::DiskIssued(op @ (DiskOp::Replace { .. } | DiskOp::Truncate { .. })) => {
            format!("starts {}", operation(op))
        }
        Observation::Applied { zxid, .. } => format!("applies {zxid}"),
        Observation::Role(role, _) => return new_role(role),
        Observation::Note(Note::Proposed { txn }) => format!("proposes {}", txn.zxid),
        Observation::Note(Note::Committed { zxid }) if zxid.0 > 0 => format!("commits {zxid}"),
        Observation::Note(Note::Recovered { last, .. }) => format!("recovers up to {last}"),
        Observation::Note(Note::SteppedDown { .. }) => "ends its role".to_owned(),
        Observation::Fatal(_) => "stops".to_owned(),
        _ => return None,
    })
}

fn new_role(role: &Role) -> Option<String> {
    match (role.state, role.phase) {
        (PeerState::Following, Phase::Discovery) => Some(format!("follows {}", role.leader?)),
        (_, Phase::Broadcast) => Some(format!("serves in epoch {}", role.epoch)),
        _ => None,
    }
}

/// Returns a message's packet type with its epoch or zxid, if it has one.
fn packet(message: &Message) -> String {
    let name = message.name();
    match message {
        Message::LeaderInfo { epoch }
        | Message::NewLeader { epoch }
        | Message::AckNewLeader { epoch } => format!("{name}({epoch})"),
        Message::AckEpoch { last: zxid, .. }
        | Message::Diff { to: zxid }
        | Message::Trunc { to: zxid }
        | Message::Snap { zxid, .. }
        | Message::Commit { zxid }
        | Message::Ack { zxid } => format!("{name} {zxid}"),
        Message::Proposal(txn) => format!("{name} {}", txn.zxid),
        _ => name.to_owned(),
    }
}

fn operation(op: &DiskOp) -> String {
    match op {
        DiskOp::Append { file, .. } => format!("appending to {file}"),
        DiskOp::Sync { file, .. } => format!("the fsync of {file}"),
        DiskOp::Replace { file, .. } => format!("writing {file}"),
        DiskOp::Rename { to, .. } => format!("the rename to {to}"),
        DiskOp::Truncate { file, .. } => format!("truncating {file}"),
        DiskOp::Delete { file, .. } => format!("deleting {file}"),
        DiskOp::List { .. } => "listing its files".to_owned(),
        DiskOp::Read { file, .. } => format!("reading {file}"),
    }
}
