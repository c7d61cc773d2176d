//! Runs `zab`'s election among a group of servers as a single step.
//!
//! The looking members resend their votes. Notifications within the group arrive in order, and all
//! others are lost. Then each member's `finalizeWait` timer fires, and each new follower connects
//! to its leader. `zab` relies on elections only for liveness, so the model varies who takes part
//! and when, but not the order of notifications.

use crate::hashing::Shared;
use crate::monitor::Violation;
use crate::node::{Event, Node, Outcome, new_link};
use crate::step::index;
use std::collections::VecDeque;
use std::rc::Rc;

/// Runs an election among the servers in `group`. `handle` must compute the outcome of an event.
///
/// Returns the outcomes in order, or `None` if a member is still looking afterward. The model then
/// discards the attempt, as if all of its notifications had been lost.
pub(crate) fn elect(
    nodes: &[Shared<Node>; 3],
    group: &[u8],
    mut handle: impl FnMut(&Shared<Node>, &Event) -> Result<Rc<Outcome>, Violation>,
) -> Result<Option<Vec<Rc<Outcome>>>, Violation> {
    let mut looking = group.to_vec();
    looking.retain(|server| nodes[index(*server)].is_looking());
    let (mut nodes, mut outcomes) = (nodes.clone(), Vec::new());
    let mut run = |nodes: &mut [Shared<Node>; 3], server: u8, event: Event| {
        let outcome = handle(&nodes[index(server)], &event)?;
        nodes[index(server)] = outcome.node.clone();
        outcomes.push(Rc::clone(&outcome));
        Ok::<_, Violation>(outcome)
    };

    let timers = looking.iter().map(|server| (*server, Event::ElectionTimer));
    let mut events: VecDeque<(u8, Event)> = timers.collect();
    while let Some((from, event)) = events.pop_front() {
        for (to, notification) in &run(&mut nodes, from, event)?.notifications {
            if group.contains(to) {
                let notification = notification.clone();
                events.push_back((*to, Event::Notification { from, notification }));
            }
        }
    }
    for &server in &looking {
        run(&mut nodes, server, Event::ElectionTimer)?;
    }
    for &server in &looking {
        let Some(leader) = nodes[index(server)].peer.role().leader else {
            return Ok(None);
        };
        if leader.0 != server {
            let link = new_link(&nodes[index(server)], leader.0);
            for (end, peer, outgoing) in [(leader.0, server, false), (server, leader.0, true)] {
                run(
                    &mut nodes,
                    end,
                    Event::LinkOpened {
                        link,
                        peer,
                        outgoing,
                    },
                )?;
            }
        }
    }
    Ok(Some(outcomes))
}
