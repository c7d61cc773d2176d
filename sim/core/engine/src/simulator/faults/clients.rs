//! Client faults: crashes, pauses, moves, network faults, session expiry and duplicate connections.
//! Each handler returns a description of its effect, or `None` if it had no target.

use super::targets::format_range;
use super::{FaultContext, FaultOutcome, Order, Undo};
use crate::environment::event_queue::Event;
use crate::environment::network::{LinkKind, Node};
use crate::simulator::Injector;
use crate::simulator::clients::ClientOrder;
use crate::simulator::clients::Clients;
use crate::simulator::faults::Faults;
use crate::spec::{Action, ProgramFault, Target, Unsynced, streams};
use xxhash_rust::xxh3::xxh3_64;
use zabsim_random::Stream;
use zabsim_types::recording::Lane;
use zabsim_types::{ServerId, SessionId};

/// A fault on the paths between a client and the servers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Disruption {
    /// No traffic passes.
    Cut,
    /// Traffic is delayed by a random amount from this range, in microseconds.
    Delayed((u64, u64)),
    /// The client gets no responses. An external client can connect, but its frames are held.
    Stalled,
}

impl Faults {
    /// Stops applying an injection to external clients that connect later.
    pub(super) fn stop_disrupting_new_clients(&mut self, injection: usize) {
        let new_clients = &mut self.new_client_faults;
        new_clients.retain(|(by, _)| *by != injection);
    }

    /// Describes the effects of faults that remain on external clients.
    pub(super) fn remaining_client_effects(&self, clients: &Clients) -> Vec<String> {
        let clients = clients.iter();
        let stalls = clients.filter(|client| {
            let external = client.external.as_deref();
            external.is_some_and(|external| external.stalls > 0)
        });
        let mut remaining: Vec<String> = stalls
            .map(|client| format!("requests from {} are held", client.name()))
            .collect();
        if !self.new_client_faults.is_empty() {
            remaining.push("a fault applies to future clients".to_string());
        }
        remaining
    }
}

impl Injector<'_> {
    /// Makes a scripted fault on `"any"` select the clients of a test that has no processes. The
    /// script was read before the test showed which of the two it has.
    pub(super) fn retarget_to_test_clients(&mut self, fault: usize) {
        if let Action::Program {
            programs,
            fault: kind,
        } = &self.plan.faults[fault].action
            && self.plan.has_test_clients
            && programs.is_empty()
            && self.clients.programs().is_empty()
            && !self.clients.is_empty()
            && let Some(action) = kind.on_clients(Vec::new())
        {
            self.faults.nemesis.set_action(fault, action.clone());
            self.plan.faults[fault].action = action;
        }
    }

    /// Applies a fault of processes to the built-in clients among its hosts. Returns `None` if there
    /// are none.
    pub(super) fn inject_into_clients(
        &mut self,
        context: FaultContext,
        action: &Action,
    ) -> Option<FaultOutcome> {
        self.resolve_clients(context, &action.named_hosts())
            .first()?;
        let fault = match action {
            Action::Crash { .. } => &ProgramFault::Crash,
            Action::Pause { .. } => &ProgramFault::Pause,
            Action::Program { fault, .. } => fault,
            _ => return None,
        };
        self.dispatch_action(context, &fault.on_clients(Vec::new())?)
    }

    /// Crashes the target clients permanently. A test's process restarts when the fault ends.
    pub(super) fn kill_clients(&mut self, context: FaultContext) -> Option<String> {
        let clients = self.pick_clients(context);
        self.apply_to_clients(context, &clients, "kills", |injector, client| {
            let process = &injector.clients[client];
            let order = match (process.test_process, &process.external) {
                (Some(index), _) => return injector.crash_program(context, index, Unsynced::Kept),
                // The simulator cannot kill an external process, so it resets the connection.
                (None, Some(_)) => ClientOrder::Reset,
                (None, None) => ClientOrder::Crash,
            };
            injector.orders.push(Order::Client(client, order));
        })
    }

    pub(super) fn pause_clients(&mut self, context: FaultContext) -> Option<String> {
        let clients = self.pick_clients(context);
        self.apply_to_clients(context, &clients, "pauses", |injector, client| {
            if let Some(index) = injector.clients[client].test_process {
                return injector.pause_program(context, index);
            }
            if injector.clients[client].external.is_some() {
                // The simulator cannot pause an external process, so it cuts the client off. The
                // servers cannot tell the difference.
                return injector.disrupt_client(context.injection, client, Disruption::Cut);
            }
            injector
                .orders
                .push(Order::Client(client, ClientOrder::Pause));
            injector
                .faults
                .undo_later(context, Undo::Client(client, ClientOrder::Resume));
        })
    }

    /// Makes the target clients reconnect to `to`, or to their next server if `to` is `None`. An
    /// external client chooses its own server, so its connection is only reset.
    pub(super) fn move_clients(
        &mut self,
        context: FaultContext,
        to: Option<&Target>,
    ) -> Option<String> {
        let clients = self.pick_clients(context);
        let to = match to {
            None => None,
            Some(target) => Some(*self.resolve(context, target).first()?),
        };
        let to = to.map(|server| self.servers[server].id);
        let moved = self.apply_to_clients(context, &clients, "moves", |injector, client| {
            if injector.clients[client].external.is_some() {
                return injector
                    .orders
                    .push(Order::Client(client, ClientOrder::Reset));
            }
            injector
                .orders
                .push(Order::Client(client, ClientOrder::Move(to)));
        });
        let moved = moved?;
        self.faults.add_targets(context, to.map(Lane::Server));
        Some(match to {
            Some(id) => format!("{moved} to {id}"),
            None => format!("{moved} to the next server"),
        })
    }

    /// Applies a network fault to clients. A fault on all clients also affects external clients
    /// that connect while it is active.
    pub(super) fn disrupt_clients(
        &mut self,
        context: FaultContext,
        disruption: Disruption,
    ) -> Option<String> {
        let targets_all = match &self.plan.faults[context.fault].action {
            Action::ClientCut { clients }
            | Action::ClientDelay { clients, .. }
            | Action::ClientStall { clients } => clients.is_empty(),
            _ => false,
        };
        let clients = self.pick_clients_for_network_fault(context);
        for client in &clients {
            self.disrupt_client(context.injection, *client, disruption);
        }
        let mut targets =
            Vec::from_iter((!clients.is_empty()).then(|| self.target_clients(context, &clients)));
        if targets_all && self.clients.accept_external() {
            self.faults
                .new_client_faults
                .push((context.injection, disruption));
            self.faults
                .undo_later(context, Undo::StopDisruptingNewClients);
            targets.push("future clients".to_string());
        }
        let targets = targets.join(" and ");
        (!targets.is_empty()).then(|| match disruption {
            Disruption::Cut => format!("cuts off {targets}"),
            Disruption::Delayed(extra_us) => {
                format!("delays {targets} by {}", format_range(extra_us))
            }
            Disruption::Stalled => format!("holds requests from {targets}"),
        })
    }

    /// Applies a network fault to one client. A client's index can be reused for a later session,
    /// so repeated calls for the same injection and index have no effect.
    fn disrupt_client(&mut self, injection: usize, client: usize, disruption: Disruption) {
        let disrupted = &mut self.faults.injections[injection].disrupted;
        if disrupted.contains(&client) {
            return;
        }
        disrupted.push(client);
        if disruption == Disruption::Stalled && self.clients[client].external.is_some() {
            self.orders.push(Order::Client(client, ClientOrder::Stall));
            self.faults.injections[injection]
                .undo
                .push(Undo::Client(client, ClientOrder::Unstall));
            return;
        }
        let node = self.servers.client_node(client);
        for server in 0..self.servers.len() as Node {
            for (from, to) in [(node, server), (server, node)] {
                let undo = match disruption {
                    Disruption::Cut => {
                        self.net.block(from, to);
                        Undo::Unblock(from, to)
                    }
                    Disruption::Delayed(extra_us) => {
                        self.net.delay(injection as u32, from, to, extra_us);
                        continue;
                    }
                    Disruption::Stalled => {
                        self.net.stall(from, to);
                        Undo::Unstall(from, to)
                    }
                };
                self.faults.injections[injection].undo.push(undo);
            }
        }
        if let Disruption::Delayed(_) = disruption {
            self.faults.injections[injection]
                .undo
                .push(Undo::ClearDelays);
        }
    }

    /// Applies to a new external client every active fault that targets all clients.
    pub(in crate::simulator) fn disrupt_new_client(&mut self, client: usize) {
        for (injection, disruption) in self.faults.new_client_faults.clone() {
            self.disrupt_client(injection, client, disruption);
        }
    }

    /// Expires the sessions of the target clients. Returns `None` if there is no leader or no
    /// target has a session, so that the fault is retried.
    pub(super) fn expire_clients(&mut self, context: FaultContext) -> Option<String> {
        self.servers
            .has_leader_if_observable(self.plan)
            .then_some(())?;
        let mut clients = self.pick_clients(context);
        clients.retain(|client| self.clients[*client].session_id() != SessionId::NONE);
        self.apply_to_clients(
            context,
            &clients,
            "expires the session of",
            |injector, client| {
                let expire = Order::Client(client, ClientOrder::Expire);
                injector.orders.extend([Order::ExpectEarlyExpiries, expire]);
            },
        )
    }

    /// Opens a second connection for the session of each target client.
    pub(super) fn duplicate_clients(&mut self, context: FaultContext) -> Option<String> {
        let clients = self.pick_clients(context);
        self.apply_to_clients(
            context,
            &clients,
            "duplicates the connection of",
            |injector, client| {
                injector.open_duplicate(context, client);
            },
        )
    }

    /// Opens a second connection for a client's session to another server, and schedules its close.
    fn open_duplicate(&mut self, context: FaultContext, client: usize) {
        let attached = self.clients[client].session.attached_to();
        let others: Vec<ServerId> = self
            .servers
            .iter()
            .map(|server| server.id)
            .filter(|id| Some(*id) != attached)
            .collect();
        let (Some(_), false) = (attached, others.is_empty()) else {
            return;
        };
        let name = xxh3_64(self.plan.faults[context.fault].label.as_bytes());
        let mut stream = Stream::new(self.seed, streams::DUPLICATE_CONNECTION, name);
        let to = Node::from(stream.pick(&others).0) - 1;
        let node = self.servers.client_node(client);
        let link = self
            .net
            .connect(self.queue, self.now, LinkKind::Duplicate, node, to);
        // The connection stays open for 50 ms to 2 s.
        let lasts = stream.range((50_000, 2_000_000));
        self.queue
            .push(self.now.plus(lasts), Event::CloseDuplicate { link });
        self.faults.undo_later(context, Undo::CloseDuplicate(link));
    }

    /// Ends the fault that opened the second connection `link`, which has closed at its scheduled
    /// time, unless that fault has another active effect. Some invariant checks apply
    /// only while no fault is active, so the fault must not outlast its effects.
    pub(in crate::simulator) fn forget_duplicate(&mut self, link: u32) {
        let closes_link = |undo: &Undo| matches!(undo, Undo::CloseDuplicate(l) if *l == link);
        let mut injections = self.faults.injections.iter();
        let Some(index) = injections.position(|it| it.undo.iter().any(closes_link)) else {
            return;
        };
        let remaining = &mut self.faults.injections[index].undo;
        remaining.retain(|undo| !closes_link(undo));
        if remaining.is_empty() {
            self.undo(index);
        }
    }
}
