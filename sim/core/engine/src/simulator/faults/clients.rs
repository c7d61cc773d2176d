//! Client faults: crashes, pauses, moves, network faults, session expiry and duplicate connections.
//! Each handler returns a description of its effect, or `None` if it had no target.

use super::targets::format_range;
use super::{FaultContext, Undo};
use crate::environment::event_queue::Event;
use crate::environment::network::{Item, LinkKind, Node};
use crate::simulator::Simulator;
use crate::spec::{Action, Target, Unsynced, streams};
use xxhash_rust::xxh3::xxh3_64;
use zabsim_client::Input;
use zabsim_random::Stream;
use zabsim_types::recording::Lane;
use zabsim_types::{ClientFrame, ConnectRequest, ServerId, SessionId};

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

impl Simulator {
    /// Makes a scripted fault on `"any"` select the clients of a test that has no processes. The
    /// script was read before the test showed which of the two it has.
    pub(super) fn retarget_to_test_clients(&mut self, fault: usize) {
        if let Action::Program {
            programs,
            fault: kind,
        } = &self.plan.faults[fault].action
            && self.plan.has_test_clients
            && programs.is_empty()
            && self.programs().is_empty()
            && !self.clients.is_empty()
            && let Some(action) = kind.on_clients(Vec::new())
        {
            self.faults.nemesis.set_action(fault, action.clone());
            self.plan.faults[fault].action = action;
        }
    }

    /// Crashes the target clients permanently. A test's process restarts when the fault ends.
    pub(super) fn kill_clients(&mut self, context: FaultContext) -> Option<String> {
        let clients = self.pick_clients(context);
        self.apply_to_clients(context, &clients, "kills", |simulator, client| {
            match simulator.clients[client].external {
                // The simulator cannot kill an external process, so it resets the connection.
                Some(_) => simulator.break_external(client),
                None => match simulator.clients[client].test_process {
                    Some(index) => simulator.crash_program(context, index, Unsynced::Kept),
                    None => simulator.crash_client(client),
                },
            }
        })
    }

    pub(super) fn pause_clients(&mut self, context: FaultContext) -> Option<String> {
        let clients = self.pick_clients(context);
        self.apply_to_clients(context, &clients, "pauses", |simulator, client| {
            if simulator.clients[client].external.is_some() {
                // The simulator cannot pause an external process, so it cuts the client off. The
                // servers cannot tell the difference.
                return simulator.disrupt_client(context.injection, client, Disruption::Cut);
            }
            if let Some(index) = simulator.clients[client].test_process {
                return simulator.pause_program(context, index);
            }
            simulator.pause_client(client);
            simulator.undo_later(context, Undo::ResumeClient(client));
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
        let moved = self.apply_to_clients(context, &clients, "moves", |simulator, client| {
            if simulator.clients[client].external.is_some() {
                return simulator.break_external(client);
            }
            simulator.client_input(client, None, Input::Move { to });
        });
        let moved = moved?;
        self.add_targets(context, to.map(Lane::Server));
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
            self.undo_later(context, Undo::StopDisruptingNewClients);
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
            self.stall_client(client);
            self.faults.injections[injection]
                .undo
                .push(Undo::UnstallClient(client));
            return;
        }
        let node = self.client_node(client);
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

    /// Stops applying an injection to external clients that connect later.
    pub(super) fn stop_disrupting_new_clients(&mut self, injection: usize) {
        let new_clients = &mut self.faults.new_client_faults;
        new_clients.retain(|(by, _)| *by != injection);
    }

    /// Describes the effects of faults that remain on external clients.
    pub(super) fn remaining_client_effects(&self) -> Vec<String> {
        let clients = self.clients.iter();
        let stalls = clients.filter(|client| {
            let external = client.external.as_deref();
            external.is_some_and(|external| external.stalls > 0)
        });
        let mut remaining: Vec<String> = stalls
            .map(|client| format!("requests from {} are held", client.name()))
            .collect();
        if !self.faults.new_client_faults.is_empty() {
            remaining.push("a fault applies to future clients".to_string());
        }
        remaining
    }

    /// Expires the sessions of the target clients. Returns `None` if there is no leader or no
    /// target has a session, so that the fault is retried.
    pub(super) fn expire_clients(&mut self, context: FaultContext) -> Option<String> {
        self.has_leader_if_observable().then_some(())?;
        let mut clients = self.pick_clients(context);
        clients.retain(|client| self.clients[*client].session_id() != SessionId::NONE);
        self.apply_to_clients(
            context,
            &clients,
            "expires the session of",
            |simulator, client| {
                simulator.begin_early_expiry_window();
                simulator.expire_session_now(simulator.clients[client].session_id());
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
            |simulator, client| {
                simulator.open_duplicate(context, client);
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
        let node = self.client_node(client);
        let link = self
            .net
            .connect(&mut self.queue, self.now, LinkKind::Duplicate, node, to);
        // The connection stays open for 50 ms to 2 s.
        let lasts = stream.range((50_000, 2_000_000));
        self.queue
            .push(self.now.plus(lasts), Event::CloseDuplicate { link });
        self.undo_later(context, Undo::CloseDuplicate(link));
    }

    /// Resumes the client's session on the second connection `link`, as a client would if it
    /// assumed that its first connection had failed.
    pub(in crate::simulator) fn attach_duplicate(&mut self, client: usize, link: u32) {
        let session = &self.clients[client].session;
        let request = ConnectRequest {
            last_zxid_seen: session.last_zxid_seen(),
            timeout_ms: session.timeout_ms(),
            session: session.id(),
            password: session.password(),
            read_only: false,
        };
        if request.session == SessionId::NONE {
            return;
        }
        let item = Item::ToServer(Box::new(ClientFrame::Connect(request)));
        let node = self.client_node(client);
        self.net.send(&mut self.queue, self.now, link, node, item);
    }

    /// Closes the second connection `link` at its scheduled time. Also ends the fault that opened
    /// the connection, unless that fault has another active effect. Some invariant checks apply
    /// only while no fault is active, so the fault must not outlast its effects.
    pub(in crate::simulator) fn expire_duplicate(&mut self, link: u32) {
        self.close_duplicate(link);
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

    /// Closes the client's end of the second connection `link`, unless it is already closed.
    pub(in crate::simulator) fn close_duplicate(&mut self, link: u32) {
        let node = self.net.initiator(link);
        self.net.close(&mut self.queue, self.now, link, node);
    }
}
