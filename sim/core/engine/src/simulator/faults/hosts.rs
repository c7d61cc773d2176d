//! Applies process, disk, clock and network faults to the hosts of unmodified programs. A *host* is
//! a simulated machine. Host indexes number the servers first, then the programs.
//!
//! Targets and descriptions depend only on recorded inputs, never on the hosts themselves, so a
//! fault has the same outcome in a replay without the programs.

use super::targets::client_of_host;
use super::{FaultContext, Order, Undo};
use crate::environment::event_queue::Event;
use crate::environment::host_event::{HostOrder, Impairment, NetworkOrder};
use crate::environment::network::Net;
use crate::environment::network::Node;
use crate::simulator::Injector;
use crate::simulator::clients::Clients;
use crate::simulator::clients::ProgramChange;
use crate::simulator::faults::Faults;
use crate::simulator::servers::Servers;
use crate::spec::{Action, HostTarget, Target, Unsynced};
use std::collections::BTreeSet;
use zabsim_types::ProgramId;
use zabsim_types::text::duration;

/// A fault on one direction between a program and a server.
#[derive(Clone, Copy, Debug)]
pub(super) struct PathFault {
    /// The number of the fault injection that caused this.
    injection: u32,
    server: Node,
    /// Whether the fault affects what the program sends, as opposed to what it receives.
    is_outbound: bool,
    impairment: Impairment,
}

impl PathFault {
    /// Returns the affected path of one of the program's clients.
    fn path(self, client: Node) -> (Node, Node) {
        if self.is_outbound {
            (client, self.server)
        } else {
            (self.server, client)
        }
    }
}

impl Clients {
    /// Returns the host whose machine `host` runs on, which is usually `host` itself.
    pub(super) fn machine_of(&self, servers: &Servers, host: usize) -> usize {
        let shared = || {
            self.programs()
                .get(host.checked_sub(servers.len())?)?
                .machine
        };
        shared().map_or(host, |program| servers.len() + program)
    }
}

impl Faults {
    /// Applies a program's active network faults to its new client.
    pub(in crate::simulator) fn impair_new_client(
        &mut self,
        net: &mut Net,
        servers: &Servers,
        program: ProgramId,
        client: usize,
    ) {
        let paths = self.program_paths.get(&(program.0 as usize - 1));
        for fault in paths.cloned().unwrap_or_default() {
            self.impair_client(net, servers, client, fault);
        }
    }

    /// Applies a fault on a program's path to one of the program's clients.
    fn impair_client(&mut self, net: &mut Net, servers: &Servers, client: usize, fault: PathFault) {
        let (from, to) = fault.path(servers.client_node(client));
        match fault.impairment {
            Impairment::Block | Impairment::Stall => net.block(from, to),
            Impairment::Delay(extra_us) => net.delay(fault.injection, from, to, extra_us),
            Impairment::Bandwidth(bytes_per_s) => net.limit(fault.injection, from, to, bytes_per_s),
            // The program's own socket fails, before its client connects.
            Impairment::Reject { .. } => {}
        }
    }
}

impl Injector<'_> {
    /// Resolves `target` to host indexes, which number the servers first and then the programs.
    pub(super) fn resolve_hosts(&mut self, context: FaultContext, target: &Target) -> Vec<usize> {
        let mut hosts = self.resolve(context, target);
        let programs = self.resolve_programs(context, target, &BTreeSet::new());
        hosts.extend(programs.iter().map(|program| self.servers.len() + program));
        hosts
    }

    /// Returns the indexes of the programs that `target` selects.
    ///
    /// The targets `all` and `rest` include programs only if the fault also has a `HostTarget`, if
    /// it needs real processes, or if there are no servers. These two targets, and the choice of a
    /// random copy, skip the programs in `taken`.
    pub(super) fn resolve_programs(
        &mut self,
        context: FaultContext,
        target: &Target,
        taken: &BTreeSet<usize>,
    ) -> BTreeSet<usize> {
        let mut selected = BTreeSet::new();
        if self.clients.programs().is_empty() {
            return selected;
        }
        let action = &self.plan.faults[context.fault].action;
        let includes_programs = self.servers.is_empty()
            || context.ends.program.is_some()
            || action.needs_processes()
            || !action.host_targets().is_empty();
        for member in target.members() {
            let hosts = member.as_hosts();
            let matches =
                self.clients.programs().iter().enumerate().filter(
                    |(index, program)| match &hosts {
                        Some(HostTarget::Program(name)) => program.matches_name(name),
                        Some(HostTarget::AnyCopy(name)) => {
                            program.matches_name(name) && program.is_up() && !taken.contains(index)
                        }
                        Some(HostTarget::Holder(what)) => {
                            self.clients.holds_claim(self.now, program.name(), what)
                        }
                        Some(HostTarget::Programs) => true,
                        Some(HostTarget::Servers | HostTarget::Client(_)) => false,
                        None if *member == Target::Sender => context.ends.program == Some(*index),
                        None => {
                            includes_programs
                                && matches!(member, Target::All | Target::Rest)
                                && !taken.contains(index)
                        }
                    },
                );
            let mut matches: Vec<usize> = matches.map(|(index, _)| index).collect();
            if matches!(hosts, Some(HostTarget::AnyCopy(_))) && !matches.is_empty() {
                matches = vec![
                    matches[self
                        .faults
                        .nemesis
                        .sample_index(context.fault, matches.len())],
                ];
            }
            selected.extend(matches);
        }
        if !self.plan.faults[context.fault].action.affects_one_process() {
            let machine = |index: usize| {
                self.clients
                    .machine_of(self.servers, self.servers.len() + index)
            };
            let machines = BTreeSet::from_iter(selected.iter().copied().map(machine));
            selected.extend(
                (0..self.clients.programs().len())
                    .filter(|program| machines.contains(&machine(*program))),
            );
        }
        selected
    }

    /// Applies a process, disk or clock fault to the programs that it selects. Returns a
    /// description, or `None` if it selects no program.
    pub(super) fn inject_into_hosts(
        &mut self,
        context: FaultContext,
        action: &Action,
    ) -> Option<String> {
        let mut programs =
            self.resolve_programs(context, action.machine_target()?, &BTreeSet::new());
        // A test's process has neither a disk nor a wall clock.
        let affects_tasks = matches!(
            action,
            Action::Crash { .. } | Action::Pause { .. } | Action::Restart { .. }
        );
        programs.retain(|_| affects_tasks || !self.clients.has_test_processes());
        // Only a pause or a kill needs a running process. The other faults affect the machine,
        // which keeps its disk and clock while it is down.
        let needs_process = matches!(
            action,
            Action::Pause { .. }
                | Action::Crash {
                    unsynced: Unsynced::Kept,
                    ..
                }
        );
        // A rollout also reaches the pods that are restarting, and those that it adds.
        let is_rollout = matches!(action, Action::Rollout { .. });
        programs.retain(|&index| {
            let program = &self.clients.programs()[index];
            let is_reached = program.is_up() || program.is_crashed() && !needs_process;
            !program.is_protected && (is_reached || is_rollout)
        });
        let mut in_order = Vec::from_iter(programs.iter().copied());
        if is_rollout {
            in_order.reverse();
        }
        for program in in_order {
            self.inject_into_host(context, program, action);
        }
        programs.first()?;
        let hosts: Vec<usize> = programs
            .iter()
            .map(|program| self.servers.len() + program)
            .collect();
        let names = self.target_hosts(context, &hosts);
        Some(match action {
            Action::Crash {
                unsynced: Unsynced::Kept,
                ..
            } => format!("kills {names}"),
            Action::Crash { .. } => format!("crashes {names}"),
            Action::Restart { .. } => format!("restarts {names}"),
            Action::Upgrade { .. } => format!("upgrades {names}"),
            Action::Rollback { .. } => format!("rolls back {names}"),
            Action::Rollout { .. } => format!("rolls out {names}"),
            Action::Evict { .. } => format!("evicts {names}"),
            Action::Pause { .. } => format!("pauses {names}"),
            Action::NewAddress { .. } => format!("changes the address of {names}"),
            Action::Wipe { .. } => format!("wipes the disk of {names}"),
            Action::BitRot { .. } => format!("corrupts the disk of {names} before its next start"),
            Action::BadRead { .. } => format!("corrupts one disk read of {names}"),
            Action::SlowDisk { .. } => format!("slows the disk of {names}"),
            Action::DiskFull { .. } => format!("fills the disk of {names}"),
            Action::ClockJump { by_us, .. } => format!(
                "sets the wall clock of {names} ahead by {}",
                duration(*by_us)
            ),
            Action::ClockDrift { ppm, .. } => {
                format!("makes the clock of {names} drift by {ppm} ppm")
            }
            _ => format!("fails the next fsync of {names}"),
        })
    }

    /// Applies a process, disk or clock fault to one program, and registers how to undo it.
    fn inject_into_host(&mut self, context: FaultContext, program: usize, action: &Action) {
        let injection = context.injection as u32;
        let order = match *action {
            Action::Crash { unsynced, .. } => return self.crash_host(context, program, unsynced),
            Action::Pause { .. } => return self.pause_program(context, program),
            Action::NewAddress { .. } => {
                self.crash_host(context, program, Unsynced::Kept);
                HostOrder::NewAddress
            }
            Action::Wipe { .. } => {
                self.crash_host(context, program, Unsynced::Lost);
                HostOrder::Wipe
            }
            Action::Restart { .. } if self.clients.programs()[program].is_crashed() => {
                return self
                    .orders
                    .push(Order::Program(program, ProgramChange::Start));
            }
            Action::Restart { .. }
            | Action::Upgrade { .. }
            | Action::Rollback { .. }
            | Action::Rollout { .. }
            | Action::Evict { .. } => HostOrder::Restart {
                injection,
                upgrades: (self
                    .faults
                    .applies_upgrade(self.plan, context.fault)
                    .then_some(true))
                .or(action.upgrades()),
                is_eviction: matches!(action, Action::Evict { .. }),
            },
            Action::SlowDisk { extra_us, .. } => HostOrder::SlowDisk {
                injection,
                extra_us,
            },
            Action::BitRot { .. } => HostOrder::BitRot {
                fault: context.fault,
            },
            Action::BadRead { .. } => HostOrder::BadRead,
            Action::DiskFull { .. } => HostOrder::FillDisk { injection },
            Action::ClockDrift { ppm, .. } => HostOrder::Drift { injection, ppm },
            Action::ClockJump { by_us, .. } => HostOrder::MoveClock(by_us as i64),
            Action::FsyncError { .. } | Action::DiskErrorOnce { .. } => HostOrder::FailNextSync,
            _ => unreachable!("{action:?} has no machine target"),
        };
        self.orders
            .push(Order::Program(program, ProgramChange::Order(order)));
        if matches!(
            order,
            HostOrder::SlowDisk { .. } | HostOrder::FillDisk { .. } | HostOrder::Drift { .. }
        ) {
            let undo = ProgramChange::Order(HostOrder::Restore { injection });
            self.faults
                .undo_later(context, Undo::Program(program, undo));
        }
    }

    /// Crashes a host. If the fault has no duration, the downtime is sampled from the servers'
    /// restart delay.
    fn crash_host(&mut self, context: FaultContext, program: usize, unsynced: Unsynced) {
        self.crash_program(context, program, unsynced);
        if self.plan.faults[context.fault].lasts_us.is_none() {
            let (min_us, max_us) = self.plan.environment.restart_us;
            let extra_us = self
                .faults
                .nemesis
                .sample_index(context.fault, (max_us - min_us) as usize + 1);
            let event = Event::EndFault {
                injection: context.injection as u32,
            };
            let end = self.now.plus(min_us + extra_us as u64);
            self.orders.push(Order::Schedule(end, event));
        }
    }

    /// Applies a network fault to `paths` until the fault ends. Returns the
    /// [built-in paths](Self::built_in_paths), to which the caller must apply it in `self.net`.
    pub(super) fn impair(
        &mut self,
        context: FaultContext,
        paths: &[(Node, Node)],
        impairment: Impairment,
    ) -> Vec<(Node, Node)> {
        if !paths.is_empty() {
            self.faults.undo_later(context, Undo::RestoreHostPaths);
        }
        self.impair_hosts(context.injection as u32, paths, impairment);
        self.built_in_paths(paths)
    }

    /// Returns those `paths` that connect a server to another server or to a built-in client, with
    /// their ends as nodes of `self.net`.
    pub(super) fn built_in_paths(&self, paths: &[(Node, Node)]) -> Vec<(Node, Node)> {
        let servers = self.servers.len() as Node;
        let node = |host: Node| match client_of_host(host as usize) {
            Some(client) => Some(self.servers.client_node(client)),
            None => (host < servers).then_some(host),
        };
        let with_server = paths.iter().filter(|(from, to)| *from.min(to) < servers);
        with_server
            .filter_map(|(from, to)| node(*from).zip(node(*to)))
            .collect()
    }

    /// Applies a network fault to `paths` in the hosts' network. For a path between a program and a
    /// server, also applies the fault to the program's ZooKeeper clients, whose frames travel
    /// through `self.net`.
    pub(super) fn impair_hosts(
        &mut self,
        injection: u32,
        paths: &[(Node, Node)],
        impairment: Impairment,
    ) {
        let servers = self.servers.len() as Node;
        for &(from, to) in paths {
            if client_of_host(from.max(to) as usize).is_some()
                || from != to
                    && self.clients.machine_of(self.servers, from as usize)
                        == self.clients.machine_of(self.servers, to as usize)
            {
                continue;
            }
            self.order_paths(NetworkOrder::Impair {
                injection,
                path: (from as usize, to as usize),
                impairment,
            });
            let (server, other) = (from.min(to), from.max(to));
            if server < servers && other >= servers {
                let (program, is_outbound) = ((other - servers) as usize, to == server);
                let fault = PathFault {
                    injection,
                    server,
                    is_outbound,
                    impairment,
                };
                self.faults
                    .program_paths
                    .entry(program)
                    .or_default()
                    .push(fault);
                for client in self.clients.clients_of(program) {
                    self.faults
                        .impair_client(self.net, self.servers, client, fault);
                }
            }
        }
    }

    /// Applies a network fault to the hosts, and returns the number of connections that it has reset.
    pub fn order_network(&mut self, order: NetworkOrder<'_>) -> usize {
        let Some(hosts) = self.hosts.as_mut() else {
            return 0;
        };
        let Some(resets) = hosts.order_network(self.now, order, self.servers) else {
            return 0;
        };
        hosts.schedule_changed(self.queue, self.now, self.clients.have_pending_output());
        resets
    }

    /// Like [`Self::order_network`], and also for the paths between a test's processes.
    fn order_paths(&mut self, order: NetworkOrder<'static>) {
        if self.clients.has_test_processes() {
            self.orders.push(Order::Nodes(order));
        }
        self.order_network(order);
    }

    /// Ends the effects of `impair_hosts`. The caller must clear the delays and bandwidth limits in
    /// `self.net`.
    pub(super) fn restore_hosts(&mut self, injection: u32) {
        self.order_paths(NetworkOrder::Restore { injection });
        for program in 0..self.clients.programs().len() {
            let Some(paths) = self.faults.program_paths.get_mut(&program) else {
                continue;
            };
            let ended = paths.extract_if(.., |fault| fault.injection == injection);
            let blocks: Vec<_> = ended.filter(|fault| fault.impairment.blocks()).collect();
            for fault in blocks {
                for client in self.clients.clients_of(program) {
                    let (from, to) = fault.path(self.servers.client_node(client));
                    self.net.unblock(self.queue, self.now, from, to);
                }
            }
        }
    }

    /// Resets the connections between two hosts and returns how many were reset. Always returns 1
    /// if either host runs a program. The count appears in the fault's description, which must be
    /// the same in a replay, and a replay does not know a program's connections.
    pub(super) fn reset_pair(&mut self, host: usize, peer: usize, half_open: bool) -> usize {
        if client_of_host(host.max(peer)).is_some() {
            let path = self.built_in_paths(&[(host as Node, peer as Node)]).pop();
            return path.map_or(0, |(a, b)| {
                self.net.reset(self.queue, self.now, a, b, half_open)
            });
        }
        if host != peer
            && self.clients.machine_of(self.servers, host)
                == self.clients.machine_of(self.servers, peer)
        {
            return 0;
        }
        let (servers, host_resets) = (
            self.servers.len(),
            self.order_network(NetworkOrder::Reset {
                host,
                peer,
                half_open,
            }),
        );
        let nodes = |host: usize| match host.checked_sub(servers) {
            None => vec![host as Node],
            Some(program) => self
                .clients
                .clients_of(program)
                .into_iter()
                .map(|client| self.servers.client_node(client))
                .collect(),
        };
        let (near, far, mut built_in) = (nodes(host), nodes(peer), 0);
        for &a in &near {
            for &b in &far {
                built_in += self.net.reset(self.queue, self.now, a, b, half_open);
            }
        }
        if host.max(peer) < servers {
            host_resets + built_in
        } else {
            1
        }
    }
}
