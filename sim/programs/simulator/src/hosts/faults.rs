//! Applies faults to the hosts and their network. A host without real processes ignores them.

use super::Hosts;
use zabsim_engine::environment::event_queue::Queue;
use zabsim_engine::environment::host_event::{CloudFault, HostOrder, NetworkOrder};
use zabsim_engine::environment::server_process::ServerProcess;
use zabsim_engine::spec::{Action, Plan};
use zabsim_machine::HostId;
use zabsim_programs::ScriptedPreemption;
use zabsim_types::Time;

impl Hosts {
    /// Applies a pause, a clock fault or a disk fault.
    pub(crate) fn order_host(
        &mut self,
        queue: &mut Queue,
        now: Time,
        host: HostId,
        order: HostOrder,
    ) {
        if self.has_machine(host) {
            self.machine(host).apply(now, order);
            self.schedule(queue, now, host);
        }
    }

    /// Applies a network fault. Returns the number of connections that it has reset, or `None` if
    /// it concerns no packet, so that the hosts need no scheduling.
    pub(crate) fn order_network(
        &mut self,
        now: Time,
        order: NetworkOrder<'_>,
        servers: &[ServerProcess],
    ) -> Option<usize> {
        let network = &mut self.network;
        match order {
            NetworkOrder::Impair {
                injection,
                path,
                impairment,
            } => network.impair(injection, path, impairment),
            NetworkOrder::DisturbDatagrams {
                injection,
                lost,
                duplicated,
            } => network.disturb_datagrams(injection, lost, duplicated),
            NetworkOrder::Cloud {
                injection,
                hosts,
                fault,
            } => {
                let CloudFault::DropIdle { idle_us, resets } = fault else {
                    let records = self.records(servers);
                    self.name_server.inject(injection, hosts, fault, records);
                    return None;
                };
                for &host in hosts {
                    network.drop_idle_connections(now, injection, host, idle_us, resets);
                }
            }
            NetworkOrder::Restore { injection } => {
                self.name_server.restore(injection);
                network.restore(now, injection);
            }
            NetworkOrder::Reset {
                host,
                peer,
                half_open,
            } => {
                return self
                    .has_machine(host)
                    .then(|| self.network.reset(now, host, peer, half_open));
            }
            NetworkOrder::Move(host) => {
                self.move_host(host, servers);
                return None;
            }
            NetworkOrder::Power(server, has_power) => network.set_power(now, server, has_power),
            NetworkOrder::ClearBlackholes => network.clear_blackholes(now),
        }
        Some(0)
    }

    /// Records that all faults have ended, and cancels the pending fsync and send errors.
    pub(super) fn heal(&mut self) {
        self.are_healed = true;
        for machine in self.machines_mut() {
            machine.cancel_sync_error();
            machine.fail_next_send(false);
        }
    }

    /// Limits the total duration of each host's random preemptions in a second. 0 turns them off.
    pub(crate) fn set_preemption_budget(&mut self, budget_ns: u64) {
        self.machines_mut()
            .for_each(|it| it.set_preemption_budget(budget_ns));
    }

    /// Passes the `preempt` fault with this index in the plan to a host.
    pub(crate) fn script_preemption(&mut self, plan: &Plan, host: HostId, fault: usize) {
        if let Action::Preempt {
            by_us,
            site,
            thread,
            skip,
            ..
        } = &plan.faults[fault].action
            && self.has_machine(host)
        {
            let script = ScriptedPreemption {
                id: fault as u32,
                site: site.as_deref().map(String::from),
                thread: thread.as_deref().map(String::from),
                skip: *skip,
                duration_ns: by_us.saturating_mul(1_000),
            };
            self.machine(host).script_preemption(script);
        }
    }

    /// Ends the preemptions of all hosts. Returns each `preempt` fault that never stopped a thread.
    pub(crate) fn end_preemptions(
        &mut self,
        queue: &mut Queue,
        now: Time,
        plan: &Plan,
    ) -> Vec<(HostId, usize)> {
        let mut faults = plan.faults.iter();
        let has_scripted = faults.any(|fault| matches!(fault.action, Action::Preempt { .. }));
        let mut missed = Vec::new();
        for host in 0..self.machines.len() {
            if self.has_machine(host) {
                let ids = self.machine(host).end_preemptions(has_scripted);
                missed.extend(ids.into_iter().map(|id| (host, id as usize)));
                self.schedule(queue, now, host);
            }
        }
        missed
    }
}
