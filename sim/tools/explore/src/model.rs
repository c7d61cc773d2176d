//! The transition system: the state of the whole ensemble, and the result of each [`Step`].
//!
//! [`Model::step`] is a pure function of a state and a step. The same server state occurs in many
//! ensemble states, so the model caches the outcomes of events and of checks.

use crate::bounds::Bounds;
use crate::election::elect;
use crate::hashing::{Cache, Shared};
use crate::lazy_monitor::{Accepted, LazyMonitor, Observed};
use crate::monitor::{Monitor, Observation, Violation};
use crate::node::{Event, Node, Outcome};
use crate::step::{SERVERS, Step, index, others};
use std::rc::Rc;
use zab::{InjectedBugs, Message};

/// A message in flight.
#[derive(Clone, Hash)]
struct Envelope {
    to: u8,
    from: u8,
    message: Shared<Message>,
}

/// The number of proposals and faults that the bounds still allow.
#[derive(Clone, Copy, Hash)]
struct Budget {
    transactions: u8,
    crashes: u8,
    link_failures: u8,
}

/// Everything that determines the future of an execution, including the verdicts of the checks.
#[derive(Clone, Hash)]
pub(crate) struct State {
    nodes: [Shared<Node>; 3],
    /// The messages in flight to open link ends, sorted by recipient and sender, then oldest first.
    in_flight: Vec<Envelope>,
    budget: Budget,
    monitor: Rc<LazyMonitor>,
}

impl State {
    pub(crate) fn node(&self, server: u8) -> &Node {
        &self.nodes[index(server)]
    }

    /// Returns the message that `server` receives next from the server `from`, if any.
    pub(crate) fn next_message(&self, server: u8, from: u8) -> Option<&Shared<Message>> {
        Some(&self.in_flight[self.position_of_next(server, from)?].message)
    }

    fn position_of_next(&self, server: u8, from: u8) -> Option<usize> {
        (self.in_flight.iter()).position(|it| (it.to, it.from) == (server, from))
    }

    /// Whether the bounds allow another crash or link failure.
    pub(crate) fn allows_faults(&self) -> bool {
        self.budget.crashes > 0 || self.budget.link_failures > 0
    }

    /// Whether two servers have a link that is open at both ends.
    pub(crate) fn is_link_intact(&self, a: u8, b: u8) -> bool {
        let link = self.node(a).links[index(b)];
        link.is_some() && link == self.node(b).links[index(a)]
    }

    /// Replaces a server's state, discards the messages to the link ends that it has closed, and
    /// sends its messages.
    fn record(&mut self, outcome: &Outcome) {
        let server = outcome.node.id();
        let before = std::mem::replace(&mut self.nodes[index(server)], outcome.node.clone());
        let is_same_link = |peer| before.links[index(peer)] == outcome.node.links[index(peer)];
        (self.in_flight).retain(|it| it.to != server || is_same_link(it.from));
        for observation in outcome.observations.iter() {
            if let &Observation::Sent {
                to,
                link,
                ref message,
            } = observation
                && self.node(to).links[index(server)] == Some(link)
            {
                let at = (self.in_flight).partition_point(|it| (it.to, it.from) <= (to, server));
                let (from, message) = (server, message.clone());
                self.in_flight.insert(at, Envelope { to, from, message });
            }
        }
    }
}

/// A step that was taken.
pub(crate) struct Transition {
    /// The outcomes of the servers' events, in order. Empty if a server panicked.
    pub(crate) outcomes: Vec<Rc<Outcome>>,
    /// The next state, or the violation that ends the execution.
    pub(crate) next: Result<State, Violation>,
}

/// Computes transitions for one choice of bounds and injected bugs.
pub(crate) struct Model {
    bounds: Bounds,
    bugs: InjectedBugs,
    outcomes: Cache<Rc<Outcome>>,
    accepted: Accepted,
}

impl Model {
    /// Returns a model that caches up to `cache_capacity` outcomes, and 64 times as many verdicts
    /// of the checks, which are smaller.
    pub(crate) fn new(bounds: Bounds, bugs: InjectedBugs, cache_capacity: usize) -> Model {
        Model {
            bounds,
            bugs,
            outcomes: Cache::new(cache_capacity),
            accepted: Accepted::new(64 * cache_capacity),
        }
    }

    /// Returns the state in which all servers have booted and are looking for a leader.
    pub(crate) fn initial(&mut self) -> Result<State, Violation> {
        let Bounds {
            transactions,
            crashes,
            link_failures,
            ..
        } = self.bounds;
        let state = State {
            nodes: SERVERS.map(|id| Shared::new(Node::new(id, &self.bounds, self.bugs))),
            in_flight: Vec::new(),
            budget: Budget {
                transactions,
                crashes,
                link_failures,
            },
            monitor: LazyMonitor::new(Box::new(Monitor::new(self.bugs))),
        };
        let boots = (state.nodes.iter()).map(|node| self.handle(node, &Event::Boot));
        let outcomes = boots.collect::<Result<Vec<_>, _>>()?;
        self.advance(state, &outcomes)
    }

    /// Takes `step`. Returns `None` if the step is not possible in `state` or exceeds the bounds.
    pub(crate) fn step(&mut self, state: &State, step: Step) -> Option<Transition> {
        if !self.is_enabled(state, step) {
            return None;
        }
        let mut next = state.clone();
        Some(match self.run(&mut next, step).transpose()? {
            Ok(outcomes) => Transition {
                next: self.advance(next, &outcomes),
                outcomes,
            },
            Err(panic) => Transition {
                next: Err(panic),
                outcomes: Vec::new(),
            },
        })
    }

    /// Returns what `server` would do in response to `event`, or `None` if it would panic.
    pub(crate) fn preview(
        &mut self,
        state: &State,
        server: u8,
        event: &Event,
    ) -> Option<Rc<Outcome>> {
        self.handle(&state.nodes[index(server)], event).ok()
    }

    /// Whether the precondition of `step` holds. An election or a timeout can still have no result.
    fn is_enabled(&self, state: &State, step: Step) -> bool {
        let budget = state.budget;
        let may_elect = |server| {
            let node = state.node(server);
            node.is_looking() && node.elections < self.bounds.elections
        };
        match step {
            Step::Receive { server, from } => state.next_message(server, from).is_some(),
            Step::Disk { server } => !state.node(server).disk_queue.is_empty(),
            Step::Apply { server } => !state.node(server).apply_queue.is_empty(),
            Step::Propose { server } => {
                budget.transactions > 0 && state.node(server).peer.proposals_left() > 0
            }
            Step::Elect { server, with } => may_elect(server) && may_elect(with),
            Step::Join { server } => {
                let has_leader = |other| state.node(other).peer.role().leader.is_some();
                may_elect(server) && others(server).all(has_leader)
            }
            Step::Disconnect { server, from } => {
                state.node(server).links[index(from)].is_some()
                    && (budget.link_failures > 0 || !state.is_link_intact(server, from))
            }
            Step::Timeout { server } => {
                state.node(server).is_leading() && state.node(server).links == [None; 3]
            }
            Step::Crash {
                server,
                keeps_unsynced,
            } => {
                budget.crashes > 0 && (!keeps_unsynced || state.node(server).has_unsynced_appends())
            }
        }
    }

    /// Removes from `state` the message or budget that an enabled `step` consumes, and returns what
    /// the servers do. Returns `None` if an election leaves a server looking, or if a leader keeps
    /// leading after its timeout.
    fn run(
        &mut self,
        state: &mut State,
        step: Step,
    ) -> Result<Option<Vec<Rc<Outcome>>>, Violation> {
        let (server, event) = match step {
            Step::Elect { server, with } => {
                return elect(&state.nodes, &[server, with], |node, it| {
                    self.handle(node, it)
                });
            }
            Step::Join { .. } => {
                return elect(&state.nodes, &SERVERS, |node, it| self.handle(node, it));
            }
            Step::Receive { server, from } => {
                let at = state.position_of_next(server, from);
                let Envelope { message, .. } = state.in_flight.remove(at.expect("it is enabled"));
                (server, Event::Message { from, message })
            }
            Step::Disk { server } => (server, Event::Disk),
            Step::Apply { server } => (server, Event::Apply),
            Step::Propose { server } => {
                state.budget.transactions -= 1;
                let number = self.bounds.transactions - state.budget.transactions;
                (server, Event::Propose { number })
            }
            Step::Disconnect { server, from } => {
                state.budget.link_failures -= u8::from(state.is_link_intact(server, from));
                (server, Event::LinkBroken { peer: from })
            }
            Step::Timeout { server } => (server, Event::Timeout),
            Step::Crash {
                server,
                keeps_unsynced,
            } => {
                state.budget.crashes -= 1;
                (server, Event::Crash { keeps_unsynced })
            }
        };
        let outcome = self.handle(&state.nodes[index(server)], &event)?;
        // Discard a timeout that the leader ignores. Each timeout advances the clock, so repeating
        // it would create an unbounded number of states.
        let is_ignored = matches!(event, Event::Timeout) && outcome.node.is_leading();
        Ok((!is_ignored).then(|| vec![outcome]))
    }

    fn handle(&mut self, node: &Shared<Node>, event: &Event) -> Result<Rc<Outcome>, Violation> {
        (self.outcomes).get_or_compute(&(node, event), || node.handle(event).map(Rc::new))
    }

    /// Applies `outcomes` to `state`, and checks what the servers did.
    fn advance(&mut self, mut state: State, outcomes: &[Rc<Outcome>]) -> Result<State, Violation> {
        outcomes.iter().for_each(|outcome| state.record(outcome));
        let is_open = SERVERS.map(|server| state.node(server).links.map(|link| link.is_some()));
        let batches = (outcomes.iter())
            .map(|outcome| (outcome.node.id(), outcome.observations.clone()))
            .collect();
        let observed = Observed { batches, is_open };
        state.monitor = self.accepted.check(&state.monitor, observed)?;
        Ok(state)
    }
}
