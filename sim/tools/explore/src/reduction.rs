//! Partial-order reduction with persistent sets (Godefroid, "Partial-Order Methods for the
//! Verification of Concurrent Systems", 1996).
//!
//! In some states, the search takes only the steps of one follower, and postpones those of the
//! other servers. It does so if all of the following hold:
//!
//! 1. The follower has a message to receive, and its link cannot end ([`is_link_permanent`]). Other
//!    servers can then only append to its queue, so they neither enable nor disable its steps.
//! 2. Each of its steps commutes with the other servers' steps ([`commutes`]). If the checks accept
//!    such a step now, they also accept it later, because they read only the follower's own state,
//!    what its leader has already sent, and the leader's log and commits, which only grow.
//! 3. No other server's check or election can detect that the follower received the message
//!    ([`is_invisible`]).
//!
//! To see that no violation is lost, take any execution from such a state to a violation. If the
//! follower acts in that execution, conditions 1 and 2 allow moving the follower's first step to
//! the front. Otherwise, condition 3 allows inserting the receipt of the message at the front.
//! Either way a violation remains reachable, as does every final state. No step is postponed
//! forever, because the follower's queue drains.
//!
//! Conditions 2 and 3 depend on what [`zabsim_invariants`] reads. Review them when a check starts
//! to read more of another server's state.

use crate::model::{Model, State};
use crate::monitor::Observation;
use crate::node::{Event, Outcome};
use crate::step::{SERVERS, others};
use zab::{Message, Note, Phase};

/// Returns a follower whose steps are the only ones that the search needs to take in `state`, or
/// `None` if the search must take every server's steps.
pub(crate) fn goes_first(model: &mut Model, state: &State) -> Option<u8> {
    if state.allows_faults() {
        return None;
    }
    SERVERS
        .into_iter()
        .find(|server| may_go_first(model, state, *server).is_some())
}

/// Returns `Some` if `follower` meets the three conditions.
fn may_go_first(model: &mut Model, state: &State, follower: u8) -> Option<()> {
    let node = state.node(follower);
    let leader = node.peer.role().leader?.0;
    let message = state.next_message(follower, leader)?;
    is_link_permanent(state, follower, leader).then_some(())?;
    let receive = Event::Message {
        from: leader,
        message: message.clone(),
    };
    let received = model.preview(state, follower, &receive)?;
    is_invisible(message, &received).then_some(())?;
    let disk = (!node.disk_queue.is_empty()).then_some(Event::Disk);
    let apply = (!node.apply_queue.is_empty()).then_some(Event::Apply);
    for event in disk.iter().chain(&apply) {
        commutes(&*model.preview(state, follower, event)?).then_some(())?;
    }
    Some(())
}

/// Whether `leader` will never close its link to `follower`. Assumes that the bounds allow no more
/// faults, and that a message from `leader` to `follower` is in flight.
///
/// In this model, a leader with such a link ends its role only if a server with a higher
/// acceptedEpoch connects. This function checks that the third server's acceptedEpoch is not
/// higher. Only another leader could raise that epoch, and the third server cannot elect a leader
/// alone. A leader also drops a follower in response to ACKEPOCH, but no message to that follower
/// is in flight then.
fn is_link_permanent(state: &State, follower: u8, leader: u8) -> bool {
    let epoch = state.node(leader).peer.role().epoch;
    let is_harmless = |third| {
        let node = state.node(third);
        let is_settled = node.is_looking() || state.is_link_intact(third, leader);
        is_settled && node.peer.accepted_epoch() <= epoch
    };
    state.is_link_intact(follower, leader)
        && others(follower).filter(|it| *it != leader).all(is_harmless)
}

/// Whether a follower's step with this `outcome` can be swapped with any step of another server
/// without changing the result. A step that ends a role does not commute. Nor does a step that
/// removes data from the disk, because the check of that step reads the other servers' disks.
fn commutes(outcome: &Outcome) -> bool {
    outcome
        .observations
        .iter()
        .all(|observation| match observation {
            Observation::DiskDone { removes, .. } => !removes,
            Observation::Role(role, _) => {
                matches!(role.phase, Phase::Synchronization | Phase::Broadcast)
            }
            Observation::Booted | Observation::Crashed(_) | Observation::Fatal(_) => false,
            Observation::Note(_)
            | Observation::Sent { .. }
            | Observation::DiskIssued(_)
            | Observation::Applied { .. }
            | Observation::Restored(_) => true,
        })
}

/// Whether receiving `message` with this `outcome` changes nothing that other servers' steps
/// depend on. Their checks read only what a follower has made durable and what it has sent. Their
/// elections read its vote, which UPTODATE changes.
fn is_invisible(message: &Message, outcome: &Outcome) -> bool {
    let is_private = |observation: &Observation| {
        matches!(
            observation,
            Observation::DiskIssued(_)
                | Observation::Note(Note::Committed { .. })
                | Observation::Applied { .. }
                | Observation::Restored(_)
        )
    };
    *message != Message::UpToDate && outcome.observations.iter().all(is_private)
}
