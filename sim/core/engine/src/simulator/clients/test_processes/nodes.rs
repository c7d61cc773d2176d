//! Keeps the faults of the simulator and of madsim consistent, because a test's process is also a
//! madsim node. A fault that the test injects through madsim becomes an ordinary fault of the run.

use crate::environment::executor::NodeStatus;
use crate::environment::host_event::{Impairment, NetworkOrder};
use crate::environment::network::Termination;
use crate::simulator::Simulator;
use crate::simulator::clients::Clients;
use crate::simulator::clients::test_requests::executor_process;
use crate::simulator::servers::Servers;
use crate::spec::{Action, HostTarget, ProgramFault, Target};

/// The labels of the active faults that follow the state of a node.
#[derive(Default)]
pub(super) struct NodeFaults {
    kill: Option<String>,
    pause: Option<String>,
    outbound: Option<String>,
    inbound: Option<String>,
}

/// A path between two processes that a fault has blocked.
#[derive(Clone, Copy)]
pub(super) struct BlockedPath {
    injection: u32,
    /// The indexes of the sender and the receiver.
    ends: (usize, usize),
}

impl Clients {
    fn node_status(&mut self, index: usize) -> NodeStatus {
        let nodes = self.executor.nodes();
        nodes.map_or_else(Default::default, |nodes| {
            nodes.status(executor_process(index))
        })
    }

    /// Returns the fault that cuts one direction between a process and the servers.
    fn one_way(&self, index: usize, is_outbound: bool) -> Action {
        let process = Target::from(HostTarget::Program(
            self.programs()[index].name().to_string(),
        ));
        let (from, to) = match is_outbound {
            true => (process, HostTarget::Servers.into()),
            false => (HostTarget::Servers.into(), process),
        };
        Action::OneWay { from, to }
    }

    /// Reconnects the nodes. Call it after all faults have been undone.
    pub(in crate::simulator) fn heal_nodes(&mut self) {
        for index in 0..self.test_processes.all.len() {
            self.process(index).node_faults = NodeFaults::default();
            if let Some(nodes) = self.executor.nodes() {
                nodes.unclog(executor_process(index));
            }
        }
    }

    /// Applies the start or the end of a delay between processes. madsim has one latency for all
    /// paths, so the longest delay applies to each.
    fn delay_nodes(&mut self, servers: usize, order: &NetworkOrder<'_>) {
        let delays = &mut self.test_processes.delays;
        let has_changed = match *order {
            NetworkOrder::Impair {
                injection,
                path: (from, to),
                impairment: Impairment::Delay(extra_us),
            } if from.min(to) >= servers => delays.insert(injection, extra_us).is_none(),
            NetworkOrder::Restore { injection } => delays.remove(&injection).is_some(),
            _ => false,
        };
        if let Some(nodes) = self.executor.nodes().filter(|_| has_changed) {
            nodes.set_delay(delays.values().max().copied());
        }
    }

    /// Applies the start or the end of a partition or a delay to the paths between processes.
    /// madsim cannot reset a connection.
    pub(in crate::simulator) fn order_nodes(
        &mut self,
        servers: &Servers,
        order: &NetworkOrder<'_>,
    ) {
        self.delay_nodes(servers.len(), order);
        let (servers, blocked) = (servers.len(), &mut self.test_processes.blocked);
        let changed = match *order {
            NetworkOrder::Impair {
                injection,
                path: (from, to),
                impairment,
            } if impairment.blocks() && from.min(to) >= servers => {
                let ends = (from - servers, to - servers);
                blocked.push(BlockedPath { injection, ends });
                vec![ends]
            }
            NetworkOrder::Restore { injection } => {
                let ended = blocked.extract_if(.., |path| path.injection == injection);
                ended.map(|path| path.ends).collect()
            }
            _ => return,
        };
        let Some(nodes) = self.executor.nodes() else {
            return;
        };
        for (from, to) in changed {
            let is_blocked = blocked.iter().any(|path| path.ends == (from, to));
            nodes.set_blocked(executor_process(from), executor_process(to), is_blocked);
        }
    }
}

impl Simulator {
    /// Crashes a process whose tasks madsim has dropped. It stays down as long as its node does.
    pub(super) fn follow_killed_node(&mut self, index: usize) {
        let is_killed = self.clients.node_status(index).is_killed;
        let crash = Action::Program {
            programs: vec![self.clients.programs()[index].name().to_string()],
            fault: ProgramFault::Crash,
        };
        // The shortest crash stands for a node that the test has already restarted.
        self.inject_for_test(crash, (!is_killed).then_some(1));
        self.clients.process(index).node_faults.kill =
            is_killed.then(|| self.clients.latest_test_label());
        // A control run skips the fault, but cannot bring the tasks back.
        self.crash_process(index, Termination::Process);
        self.update_process(index);
    }

    /// Starts and ends the faults that follow the state of the nodes.
    pub(super) fn follow_nodes(&mut self) {
        let Some(paused) = self.clients.executor.nodes().map(|nodes| nodes.paused()) else {
            return;
        };
        for index in 0..self.clients.programs().len() {
            let status = self.clients.node_status(index);
            let mut faults = std::mem::take(&mut self.clients.process(index).node_faults);
            if let Some(label) = faults.kill.take_if(|_| !status.is_killed) {
                self.end_node_fault(label);
            }
            let is_paused = paused.contains(&executor_process(index));
            if let Some(label) = faults.pause.take_if(|_| !is_paused) {
                self.end_node_fault(label);
            } else if is_paused && faults.pause.is_none() {
                let programs = vec![self.clients.programs()[index].name().to_string()];
                self.inject_for_test(
                    Action::Program {
                        programs,
                        fault: ProgramFault::Pause,
                    },
                    None,
                );
                faults.pause = Some(self.clients.latest_test_label());
            }
            for (label, is_clogged, is_outbound) in [
                (&mut faults.outbound, status.cannot_send, true),
                (&mut faults.inbound, status.cannot_receive, false),
            ] {
                if let Some(label) = label.take_if(|_| !is_clogged) {
                    self.end_node_fault(label);
                } else if is_clogged && label.is_none() {
                    self.inject_for_test(self.clients.one_way(index, is_outbound), None);
                    *label = Some(self.clients.latest_test_label());
                }
            }
            self.clients.process(index).node_faults = faults;
        }
    }

    fn end_node_fault(&mut self, label: String) {
        let label = Some(label.into());
        self.inject_for_test(Action::End { label }, None);
    }
}
