//! Connects the named processes of a test to madsim's network.
//!
//! The servers are not in that network, so one node stands for them. madsim does not reveal whether
//! a path is clogged. Each process therefore has a *probe*, a connection to that node: madsim
//! counts a message on it only if the path is open.

use crate::environment::executor::{BoxFuture, NodeStatus};
use madsim::net::{Endpoint, NetSim, Sender};
use madsim::task::NodeId;
use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::ops::Range;
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Waker};
use std::time::Duration;

/// The name of the node that stands for the servers.
pub(super) const ENSEMBLE: &str = "zookeeper";

const ENSEMBLE_ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 78, 0, 1);
const TEST_ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 78, 0, 2);

/// The first of the addresses that replaced nodes get.
const REPLACED_ADDRESSES: Ipv4Addr = Ipv4Addr::new(240, 0, 0, 0);

/// The address to which both ends of a probe bind.
const PROBE_SOCKET: (Ipv4Addr, u16) = (Ipv4Addr::UNSPECIFIED, u16::MAX);

/// The number of lost messages after which a path counts as clogged, and not as merely lossy.
const ATTEMPTS: u32 = 64;

/// The time between two attempts to connect a probe.
const RETRY: Duration = Duration::from_millis(1);

/// The probe of one process.
struct Probe {
    /// The name of the process.
    name: String,
    address: IpAddr,
    /// The end at the process, or `None` until it has connected.
    outbound: Option<Sender>,
    /// The end at the servers, or `None` until they have accepted the connection.
    inbound: Option<Sender>,
    /// The number of failed attempts to connect.
    refusals: u32,
}

/// The probes by process number, shared with the tasks that connect them.
#[derive(Clone, Default)]
struct Probes(Arc<Mutex<BTreeMap<u32, Probe>>>);

impl Probes {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<u32, Probe>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn update(&self, process: u32, change: impl FnOnce(&mut Probe)) {
        self.lock().get_mut(&process).map(change);
    }
}

/// madsim's network, with a probe for each named process.
pub(super) struct Network {
    net: Arc<NetSim>,
    ensemble: NodeId,
    probes: Probes,
    /// The number of messages that [`Network::probe`] has sent.
    probe_messages: u64,
    /// The paths that are clogged, as sender and receiver.
    blocked: BTreeSet<(NodeId, NodeId)>,
    /// The number of nodes that others have replaced.
    replaced_count: u32,
    /// The latency that applies again after the active delay, or `None` without one.
    usual_latency: Option<Range<Duration>>,
}

impl Network {
    /// Gives addresses to the nodes of the test's body and of the servers.
    pub(super) fn new(net: Arc<NetSim>, test: NodeId, ensemble: NodeId) -> Network {
        net.set_ip(test, TEST_ADDRESS.into());
        net.set_ip(ensemble, ENSEMBLE_ADDRESS.into());
        Network {
            net,
            ensemble,
            probes: Probes::default(),
            probe_messages: 0,
            blocked: BTreeSet::new(),
            replaced_count: 0,
            usual_latency: None,
        }
    }

    /// Gives the node of a process its address and its DNS name.
    pub(super) fn add(&mut self, process: u32, node: NodeId, name: &str, address: Ipv4Addr) {
        self.net.set_ip(node, address.into());
        self.net.add_dns_record(name, address.into());
        let probe = Probe {
            name: name.into(),
            address: address.into(),
            outbound: None,
            inbound: None,
            refusals: 0,
        };
        self.probes.lock().insert(process, probe);
    }

    pub(super) fn name_of(&self, process: u32) -> Option<String> {
        Some(self.probes.lock().get(&process)?.name.clone())
    }

    /// Moves the address and the blocked paths of `process` from the node `old` to the node `new`.
    pub(super) fn replace(&mut self, process: u32, old: NodeId, new: NodeId) {
        self.replaced_count += 1;
        let unused = Ipv4Addr::from_bits(REPLACED_ADDRESSES.to_bits() + self.replaced_count);
        self.net.set_ip(old, unused.into());
        self.probes.update(process, |probe| {
            self.net.set_ip(new, probe.address);
            self.probe_messages += u64::from(probe.outbound.take().is_some());
            (probe.inbound, probe.refusals) = (None, 0);
        });
        let moved = |node: NodeId| if node == old { new } else { node };
        for (from, to) in std::mem::take(&mut self.blocked) {
            self.set_blocked(moved(from), moved(to), true);
        }
    }

    /// Returns the task of the servers' node.
    pub(super) fn accept_probes(&self) -> BoxFuture {
        let probes = self.probes.clone();
        Box::pin(async move {
            let endpoint = Endpoint::bind(SocketAddr::from(PROBE_SOCKET)).await;
            let endpoint = endpoint.expect("the node has no other socket");
            while let Ok((sender, _, peer)) = endpoint.accept1().await {
                let mut probes = probes.lock();
                if let Some(probe) = probes.values_mut().find(|probe| probe.address == peer.ip()) {
                    probe.inbound = Some(sender);
                }
            }
        })
    }

    /// Returns the task that connects the probe of `process`, or `None` if it is connected. The
    /// connection survives restarts.
    pub(super) fn connect_probe(&self, process: u32) -> Option<BoxFuture> {
        let probes = self.probes.clone();
        probes
            .lock()
            .get(&process)?
            .outbound
            .is_none()
            .then_some(())?;
        Some(Box::pin(async move {
            let endpoint = Endpoint::bind(SocketAddr::from(PROBE_SOCKET)).await;
            let endpoint = endpoint.expect("port 65535 of a process is reserved for zabsim");
            loop {
                match endpoint
                    .connect1((ENSEMBLE_ADDRESS, PROBE_SOCKET.1).into())
                    .await
                {
                    Ok((sender, _)) => {
                        return probes.update(process, |probe| probe.outbound = Some(sender));
                    }
                    Err(_) => probes.update(process, |probe| probe.refusals += 1),
                }
                madsim::time::sleep(RETRY).await;
            }
        }))
    }

    /// Tests both paths between a process and the servers.
    pub(super) fn probe(&mut self, process: u32) -> NodeStatus {
        let probes = self.probes.lock();
        let (probe, before) = (&probes[&process], self.net.stat().msg_count);
        let is_clogged = |sender: &Option<Sender>| match sender {
            Some(sender) => !(0..ATTEMPTS).any(|_| is_delivered(&self.net, sender)),
            None => probe.outbound.is_none() && probe.refusals >= ATTEMPTS,
        };
        let status = NodeStatus {
            is_killed: false,
            cannot_send: is_clogged(&probe.outbound),
            cannot_receive: is_clogged(&probe.inbound),
        };
        self.probe_messages += self.net.stat().msg_count - before;
        status
    }

    /// Opens the paths of `node` that the test has clogged, except those to single processes.
    pub(super) fn unclog(&mut self, node: NodeId) {
        self.net.unclog_node(node);
        self.set_blocked(node, self.ensemble, false);
        self.set_blocked(self.ensemble, node, false);
    }

    pub(super) fn set_blocked(&mut self, from: NodeId, to: NodeId, is_blocked: bool) {
        if is_blocked {
            self.blocked.insert((from, to));
            self.net.clog_link(from, to);
        } else {
            self.blocked.remove(&(from, to));
            self.net.unclog_link(from, to);
        }
    }

    /// Implements [`Nodes::set_delay`](crate::environment::executor::Nodes::set_delay).
    pub(super) fn set_delay(&mut self, extra_us: Option<(u64, u64)>) {
        self.net.update_config(|config| {
            let usual = self
                .usual_latency
                .take()
                .unwrap_or(config.send_latency.clone());
            let (min_us, max_us) = extra_us.unwrap_or_default();
            config.send_latency = usual.start + Duration::from_micros(min_us)
                ..usual.end + Duration::from_micros(max_us);
            self.usual_latency = extra_us.map(|_| usual);
        });
    }

    /// Whether any message has been sent, apart from those of the probes.
    pub(super) fn has_traffic(&self) -> bool {
        let probes = self.probes.lock();
        let connections = probes.values().filter(|probe| probe.outbound.is_some());
        self.net.stat().msg_count > self.probe_messages + connections.count() as u64
    }
}

/// Sends an empty message, and returns whether it passed the network. The receiver has been
/// dropped, so the send completes immediately and stores nothing.
fn is_delivered(net: &NetSim, sender: &Sender) -> bool {
    let before = net.stat().msg_count;
    let _ = pin!(sender.send(Box::new(()))).poll(&mut Context::from_waker(Waker::noop()));
    net.stat().msg_count > before
}
