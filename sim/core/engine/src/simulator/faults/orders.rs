//! Performs what a fault does to the servers and the clients.
//!
//! An [`Injector`] can only read them, so it returns *orders*. The simulator performs each order to
//! completion before the next. An order can trigger another fault, whose orders then come first.

use super::Order;
use super::{FaultOutcome, Injector};
use crate::environment::event_queue::Event;
use crate::environment::external::Injected;
use crate::environment::host_event::{HostOrder, NetworkOrder};
use crate::faults::{Ends, RETRY_US};
use crate::simulator::Simulator;
use crate::spec::{Action, ProgramFault, Unsynced};

impl Simulator {
    /// Calls `handler`, and then performs the orders that it has given.
    #[inline]
    pub fn inject<T>(&mut self, handler: impl FnOnce(&mut Injector<'_>) -> T) -> T {
        let mut injector = Injector {
            plan: &mut self.plan,
            seed: self.seed,
            now: self.now,
            faults: &mut self.faults,
            queue: &mut self.queue,
            net: &mut self.net,
            hosts: &mut self.hosts,
            checks: &mut self.checks,
            recorder: &mut self.recorder,
            servers: &self.servers,
            clients: &self.clients,
            orders: Vec::new(),
        };
        let result = handler(&mut injector);
        let orders = injector.orders;
        self.perform_orders(orders);
        result
    }

    fn perform_orders(&mut self, orders: Vec<Order>) {
        for order in orders {
            match order {
                Order::Server(server, order) => self.order_server(server, order),
                Order::Client(client, order) => self.order_client(client, order),
                Order::Program(index, change) => {
                    if let Some(order) = self.client_context().change_program(index, change) {
                        self.order_program(index, order);
                    }
                }
                Order::Nodes(order) => self.clients.order_nodes(&self.servers, &order),
                Order::Crash {
                    fault,
                    server,
                    after_effects,
                    unsynced,
                } => self.crash_one(fault, server, after_effects, unsynced),
                Order::Move(server) => {
                    self.inject(|injector| injector.order_network(NetworkOrder::Move(server)));
                    let moved = HostOrder::ServerMoved(self.servers[server].id);
                    (0..self.clients.programs().len())
                        .for_each(|index| self.order_program(index, moved));
                }
                Order::Serve(arrival) => {
                    let server = arrival.to as usize;
                    self.servers.backend().deliver(self, arrival);
                    self.inject(|injector| injector.continue_service(server));
                }
                Order::ReplaceEnsemble(replacement) => {
                    for server in 0..self.servers.len() {
                        let downtime_us =
                            self.servers
                                .downtime_us(&self.plan, server, replacement.downtime_us);
                        self.crash_server(server, Unsynced::Kept, Some(downtime_us));
                    }
                    self.faults.begin_outage(self.now);
                    self.form_new_ensemble(replacement.backup);
                }
                Order::StopNextServers(injection, state) => {
                    self.inject(|injector| injector.stop_next_servers(injection, state));
                }
                Order::AdoptPods => {
                    if self.servers.iter().any(|server| server.stays_broken) {
                        self.servers.adopt_existing_pods(&self.plan);
                    }
                }
                Order::FailDeployment(found) => self.server_context().report_pod_violation(*found),
                Order::StartOperator(program) => {
                    let client = self.client_context().new_client();
                    self.faults.add_client();
                    self.start_program(client, program);
                }
                Order::ExpectEarlyExpiries => self.clients.begin_early_expiry_window(self.now),
                Order::CloseDuplicate(link) => self.client_context().close_duplicate(link),
                Order::Schedule(at, event) => self.queue.push(at, event),
                Order::ScheduleOp(at, op) => self.clients.schedule_op(&mut self.queue, at, op),
                Order::Fire(fault, ends) => self.fire_fault(fault, ends),
                Order::End(injection) => self.inject(|injector| injector.undo(injection)),
                Order::Revert(injection, undo) => {
                    self.inject(|injector| injector.undo_part(injection, undo))
                }
                Order::Recover => {
                    self.clients.heal_nodes();
                    if let Some(hosts) = &mut self.hosts {
                        hosts.end_preemptions(&mut self.queue, self.now, &self.plan);
                    }
                    self.update_random_preemptions();
                    for server in 0..self.servers.len() {
                        if !self.servers[server].is_up() {
                            self.servers
                                .start_server_at(self.now, &mut self.queue, server, 0);
                        }
                    }
                }
            }
        }
    }

    /// Fires the fault at this index in the plan, or schedules a retry if it has no target. `ends`
    /// has the sender and receiver of the triggering event.
    pub(crate) fn fire_fault(&mut self, fault: usize, ends: Ends) {
        if self.faults.are_healed() {
            return;
        }
        if self.apply_fault(fault, ends).is_some() {
            self.faults.has_planned_fired = true;
        } else {
            self.faults
                .awaiting_target_since
                .entry(fault)
                .or_insert(self.now);
            let fault = fault as u32;
            self.queue
                .push(self.now.plus(RETRY_US), Event::FireFault { fault });
        }
    }

    /// Injects a fault that is not in the plan. Returns `None` if it had no target.
    pub(in crate::simulator) fn inject_unplanned(
        &mut self,
        label: String,
        action: Action,
        lasts_us: Option<u64>,
    ) -> Option<Injected> {
        let fault = self.inject(|injector| injector.add_unplanned(label, action, lasts_us));
        let injected = self.apply_fault(fault, Ends::default());
        if injected.is_none() {
            self.faults.nemesis.give_up(fault, self.now);
            self.inject(|injector| injector.log_refusal(fault, "no target matches"));
        }
        injected
    }

    /// Performs a fault's action on programs, servers and clients. Returns `None` if it had no
    /// target.
    fn apply_fault(&mut self, fault: usize, ends: Ends) -> Option<Injected> {
        let context = self.inject(|injector| injector.begin_injection(fault, ends));
        let action = self.plan.faults[fault].action.clone();
        let insert_at = self.recorder.records().timeline.len();
        let on_hosts = self.inject(|injector| injector.inject_into_hosts(context, &action));
        let on_clients = self.inject(|injector| injector.inject_into_clients(context, &action));
        let refusal = self.servers.backend().refuse_action(&self.clients, &action);
        let others = match (refusal, &action) {
            (Some(reason), _) => Some(FaultOutcome::refused(reason.into())),
            // The outcome of these actions depends on that of their orders.
            (
                None,
                Action::Wipe { target }
                | Action::BitRot { target, .. }
                | Action::BadRead { target },
            ) => {
                let servers = self
                    .inject(|injector| injector.resolve(context, target))
                    .into_iter();
                let outcomes = servers.map(|server| self.request_damage(fault, server));
                outcomes.reduce(FaultOutcome::join)
            }
            (None, Action::Program { programs, fault }) => {
                let mut programs =
                    self.inject(|injector| injector.select_programs(context, programs, fault));
                programs.retain(|index| match fault {
                    ProgramFault::Expire => self.expire_program(*index),
                    _ => {
                        self.inject(|injector| injector.inject_into_program(context, *index, fault))
                    }
                });
                self.inject(|injector| injector.describe_program_fault(context, &programs, fault))
            }
            (None, _) => self.inject(|injector| injector.dispatch_action(context, &action)),
        };
        let outcomes = others
            .into_iter()
            .chain(on_hosts.map(FaultOutcome::applied))
            .chain(on_clients);
        let Some(outcome) = outcomes.reduce(FaultOutcome::join) else {
            self.faults.injections.pop();
            return None;
        };
        Some(self.inject(|injector| injector.finish_injection(context, outcome, insert_at)))
    }
}
