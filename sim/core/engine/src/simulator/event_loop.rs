//! The event loop. It advances virtual time, and passes each event to its subsystem.

use super::Inspector;
use super::Simulator;
use crate::environment::event_queue::Event;
use crate::environment::network::{Arrival, Item, Node};
use crate::faults::Ends;
use zabsim_types::Time;

impl Inspector<'_> {
    /// Whether `arrival` opens a connection from a host that has all its allowed connections to
    /// that server. The simulator applies this limit, because built-in clients share one address.
    fn exceeds_host_limit(&self, arrival: &Arrival) -> bool {
        #[derive(PartialEq)]
        enum Host {
            Machine(usize),
            BuiltInClient(Node),
            /// The real machine, on which all external clients run.
            Outside,
        }
        let host_of = |node: Node| {
            let client = &self.clients[(node as usize).checked_sub(self.servers.len())?];
            Some(match client.owner() {
                Some(index) => {
                    Host::Machine(self.clients.programs()[index].machine.unwrap_or(index))
                }
                None if client.external.is_some() => Host::Outside,
                None => Host::BuiltInClient(node),
            })
        };
        let (Item::Syn, Some(host)) = (&arrival.item, host_of(arrival.from)) else {
            return false;
        };
        let links = self.net.live_at(arrival.to).iter();
        let hosts = links.filter_map(|link| host_of(self.net.initiator(*link)));
        hosts.filter(|other| *other == host).count()
            > self.plan.ensemble.host_connections_max as usize
    }
}

impl Simulator {
    /// Handles the events due at or before `until`, stopping early if the run halts or its history
    /// is full.
    pub(crate) fn run_until(&mut self, until: Time) {
        if self.stops.is_some() && self.run_to_stops(until) {
            return;
        }
        while self.handle_next(until) {
            if self.control.is_halted() || self.recorder.is_history_full(&self.faults) {
                return;
            }
        }
        self.pass_branch_points(until);
        self.now = self.now.max(until);
    }

    /// Handles the events due at or before `until`, stopping early if the run halts or hits a size
    /// limit.
    pub fn run_with_external(&mut self, until: Time) {
        if self.stops.is_some() && self.run_to_stops(until) {
            return;
        }
        while self.handle_next(until) {
            if self.control.is_halted()
                || self.clients.is_record_full()
                || self.recorder.is_history_full(&self.faults)
            {
                return;
            }
            self.recorder
                .drop_unrecorded_data(&mut self.servers, &mut self.clients);
        }
        self.pass_branch_points(until);
        self.now = self.now.max(until);
    }

    /// Handles the next event due at or before `until`. Returns `false` if there is none.
    pub fn handle_next(&mut self, until: Time) -> bool {
        let Some((at, event)) = self.queue.pop(until) else {
            return false;
        };
        assert!(at >= self.now, "virtual time must not go backward");
        self.pass_branch_points(at);
        match at > self.now {
            true => self.control.begin_instant(),
            false => self.control.count_simultaneous(at, &event),
        }
        self.now = at;
        self.clients.begin_event();
        self.handle(event);
        self.observer().count_history();
        true
    }

    /// Whether the run accepts no more external input.
    pub fn is_over(&self) -> bool {
        self.control.is_halted()
            || self.clients.is_record_full()
            || self.recorder.is_history_full(&self.faults)
    }

    /// Dispatches an event to its handler, and then runs the programs that it woke.
    fn handle(&mut self, event: Event) {
        match event {
            Event::LinkArrival { link, direction } => self.link_due(link, direction),
            Event::ConnectTimeout { link } => {
                if let Some(refusal) = self.net.connect_timeout(link) {
                    self.deliver_arrival(refusal);
                }
            }
            Event::DatagramArrival { slot } => {
                if let Some(datagram) = self.net.take_datagram(slot) {
                    self.deliver_vote(datagram);
                }
            }
            Event::ServerTimer {
                server,
                timer,
                generation,
            } => self.server_timer(usize::from(server), timer, generation),
            Event::RunStage {
                server,
                stage,
                incarnation,
            } => self.stage_due(usize::from(server), stage, incarnation),
            Event::DiskCompletion {
                server,
                incarnation,
            } => self.disk_operation_due(usize::from(server), incarnation),
            Event::RestartServer {
                server,
                incarnation,
            } => self.restart_due(usize::from(server), incarnation),
            Event::ServeRequest { server } => {
                _ = self.inject(|injector| injector.serve_request(usize::from(server)))
            }
            // A replay has no events for the hosts of programs. Return early for those events, so
            // that the code after this `match` runs equally often in the original run and in a
            // replay.
            Event::DeliverToPrograms => {
                let driver = self.host_driver().expect("only hosts queue this event");
                return driver.deliver_to_programs(self);
            }
            Event::AdvanceHost { host } => {
                let driver = self.host_driver().expect("only hosts queue this event");
                if !driver.advance_host(self, host as usize) {
                    return;
                }
            }
            Event::ClientTimer { client, generation } => {
                self.client_timer(client as usize, generation);
            }
            Event::WakeClient { client, sleep_id } => {
                self.client_context().wake_client(client as usize, sleep_id)
            }
            Event::ReopenSession { client } => self.reopen_session(client as usize),
            Event::WakeTest { request_id } => self.clients.wake_test(self.now, request_id),
            Event::PollProcesses => self.poll_processes(),
            Event::UpdateProcess { index } => self.update_process(index as usize),
            Event::ScriptedOp { op } => self.scripted_op_due(op as usize),
            Event::FireFault { fault } => self.fire_fault(fault as usize, Ends::default()),
            Event::EndFault { injection } => {
                self.inject(|injector| injector.undo(injection as usize))
            }
            Event::ContinueFault { injection } => {
                self.inject(|injector| injector.continue_injection(injection as usize))
            }
            Event::CloseDuplicate { link } => {
                self.client_context().close_duplicate(link);
                self.inject(|injector| injector.forget_duplicate(link));
            }
            Event::EndWarmUp => self.end_warm_up(),
        }
        self.client_context().end_claims_with_sessions();
        self.clients
            .begin_early_expiry_spans(self.now, &self.plan, &self.servers);
        self.clients
            .complete_leader_requests(self.now, &self.servers);
        self.run_programs();
        self.server_context().record_server_states();
        self.checker().check_waits();
        self.server_context().schedule_hosts();
    }

    /// Delivers the next item in one direction of a link.
    fn link_due(&mut self, link: u32, direction: u8) {
        let (servers, clients, hosts) = (&self.servers, &self.clients, self.hosts.as_deref());
        let alive = |node: Node| match servers.get(node as usize) {
            Some(server) => {
                server.is_up() && hosts.is_none_or(|it| it.accepts_client(node as usize, link))
            }
            None => clients[node as usize - servers.len()].alive,
        };
        let arrival = self
            .net
            .arrive(&mut self.queue, self.now, link, direction, alive);
        let arrival = match self.faults.has_overload() {
            true => arrival
                .and_then(|arrival| self.inject(|injector| injector.queue_if_overloaded(arrival))),
            false => arrival,
        };
        if let Some(arrival) = arrival {
            self.deliver_arrival(arrival);
        }
    }

    /// Passes an item that has arrived to the server or client that receives it.
    #[inline]
    fn deliver_arrival(&mut self, arrival: Arrival) {
        match arrival.to < self.servers.len() as u32 {
            true if self.plan.ensemble.host_connections_max > 0
                && self.inspector().exceeds_host_limit(&arrival) =>
            {
                self.recorder.count_mark("too-many-connections");
                (self.net).close_gracefully(&mut self.queue, self.now, arrival.link, arrival.to);
            }
            true => self.servers.backend().deliver(self, arrival),
            false => self.arrive_at_client(arrival),
        }
    }
}
