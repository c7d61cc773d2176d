//! TCP-like connections, also called *links*. Delivery is FIFO and lossless until the connection
//! breaks, and the two ends may learn of the break at different times.

use super::{Net, Node};
use crate::environment::event_queue::{Event, Queue};
use crate::spec::streams;
use std::collections::VecDeque;
use zabsim_collections::CompactSort;
use zabsim_random::Stream;
use zabsim_types::{ClientFrame, ServerFrame, Time};

/// A packet on a connection.
#[derive(Debug)]
pub enum Item {
    /// The initiator requests a connection.
    Syn,
    /// The other end accepted the connection.
    Accepted,
    /// The other end refused the connection.
    Refused,
    /// A ZAB message between built-in servers.
    Zab(zab::Message),
    /// A frame from a client to a server.
    ToServer(Box<ClientFrame>),
    /// A frame from a server to a client.
    ToClient(Box<ServerFrame>),
    /// The other end closed or reset the connection.
    Broken,
}

/// The purpose of a connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LinkKind {
    /// From a learner to its leader.
    Zab,
    /// From a simulated client to a server.
    Client,
    /// A second connection that the `client-duplicate` fault opens for a session. No session state
    /// machine reads its client end.
    Duplicate,
    /// From an external client, or from a test's raw connection, to a server.
    External,
}

/// The state of one end of a connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum EndState {
    /// The initiator is waiting for the response, or the acceptor for the first packet.
    Opening,
    Open,
    Closed,
}

/// One end of a connection.
#[derive(Debug)]
struct End {
    node: Node,
    state: EndState,
}

/// The traffic in one direction of a connection.
#[derive(Debug, Default)]
struct Direction {
    /// In-flight items with their arrival times.
    items: VecDeque<(Time, Item)>,
    /// The latest arrival time so far. Later items never arrive earlier.
    last_due: Time,
    /// Whether the event queue has an event for the first item.
    scheduled: bool,
    /// The time at which the sender finishes transmitting, under a bandwidth limit.
    transmit_end: Time,
}

/// The index in `Link::ends` of the process that opened the connection.
const INITIATOR: usize = 0;
/// The index in `Link::ends` of the process that accepts the connection.
const ACCEPTOR: usize = 1;

/// A connection. `directions[i]` carries the items that `ends[i]` sends.
#[derive(Debug)]
struct Link {
    kind: LinkKind,
    ends: [End; 2],
    directions: [Direction; 2],
    /// Whether the connection was reset at only one end. Packets from the other end are then
    /// dropped without a reset in response.
    is_half_open: bool,
    /// Whether the accepting process ended with unread input.
    has_unread: bool,
}

impl Link {
    /// Returns the index in `ends` of the end that belongs to `node`.
    #[inline]
    fn end_of(&self, node: Node) -> usize {
        match self.ends[INITIATOR].node == node {
            true => INITIATOR,
            false => ACCEPTOR,
        }
    }
}

/// A delivered item, for the simulator to handle.
#[derive(Debug)]
pub struct Arrival {
    /// The connection on which the item arrived.
    pub link: u32,
    /// The kind of that connection.
    pub(crate) kind: LinkKind,
    /// The sender.
    pub from: Node,
    /// The receiver.
    pub to: Node,
    /// The delivered item.
    pub item: Item,
}

/// How a process's crash or exit appears to its peers on the network.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Termination {
    /// The machine survives and resets the connections. In-flight data may be lost.
    Process,
    /// The machine survives and closes the connections after delivering all data.
    Flushed,
    /// The machine crashes together with the process, so peers are not notified.
    Machine,
}

/// All connections of a run, indexed by link number.
#[derive(Debug)]
pub(super) struct Connections {
    links: Vec<Link>,
    /// For each process, the connections that are not closed at its end, oldest first.
    live: Vec<Vec<u32>>,
    /// Decides how many in-flight items a broken connection loses.
    pub(super) tail_stream: Stream,
    /// The connect timeout, in microseconds.
    timeout_us: u64,
}

impl Connections {
    pub(super) fn new(seed: u64, servers: u32, timeout_us: u64) -> Connections {
        let mut live = Vec::new();
        live.resize_with(servers as usize, Vec::new);
        Connections {
            links: Vec::new(),
            live,
            tail_stream: Stream::new(seed, streams::LOST_TAIL, 0),
            timeout_us,
        }
    }

    /// Registers a new process, which has no connections yet.
    pub(super) fn add_process(&mut self) {
        self.live.push(Vec::new());
    }
}

impl Net {
    /// Starts a connection attempt and returns its link number. The result arrives as an `Accepted`
    /// or `Refused` item. If neither arrives in time, `connect_timeout` reports the failure.
    pub fn connect(
        &mut self,
        queue: &mut Queue,
        now: Time,
        kind: LinkKind,
        from: Node,
        to: Node,
    ) -> u32 {
        let link = self.connections.links.len() as u32;
        let end = |node| End {
            node,
            state: EndState::Opening,
        };
        self.connections.links.push(Link {
            kind,
            ends: [end(from), end(to)],
            directions: Default::default(),
            is_half_open: false,
            has_unread: false,
        });
        self.connections.live[from as usize].push(link);
        self.enqueue(queue, now, link, INITIATOR, Item::Syn);
        queue.push(
            now.plus(self.connections.timeout_us),
            Event::ConnectTimeout { link },
        );
        link
    }

    /// Makes an attempt that has just started fail without reaching its peer.
    pub(crate) fn refuse(&mut self, queue: &mut Queue, now: Time, link: u32) {
        let connection = &mut self.connections.links[link as usize];
        connection.directions[INITIATOR].items.clear();
        self.enqueue(queue, now, link, ACCEPTOR, Item::Refused);
    }

    /// Returns the time after which a connection attempt fails, in microseconds.
    pub fn connect_timeout_us(&self) -> u64 {
        self.connections.timeout_us
    }

    /// Handles a connect timeout. Returns the `Refused` item to deliver to the initiator, or `None`
    /// if the attempt has already finished.
    pub(crate) fn connect_timeout(&mut self, link: u32) -> Option<Arrival> {
        let connection = &mut self.connections.links[link as usize];
        if connection.ends[INITIATOR].state != EndState::Opening {
            return None;
        }
        let refusal = Arrival {
            link,
            kind: connection.kind,
            from: connection.ends[ACCEPTOR].node,
            to: connection.ends[INITIATOR].node,
            item: Item::Refused,
        };
        self.close_end(link, INITIATOR);
        Some(refusal)
    }

    /// Sends an item from `node`'s end. The item is silently dropped unless that end is open.
    #[inline]
    pub fn send(&mut self, queue: &mut Queue, now: Time, link: u32, node: Node, item: Item) {
        let connection = &self.connections.links[link as usize];
        let end = connection.end_of(node);
        if connection.ends[end].state == EndState::Open {
            self.enqueue(queue, now, link, end, item);
        }
    }

    /// Closes `node`'s end. A random suffix of the in-flight items is lost, and the peer sees the
    /// break after the rest.
    pub(crate) fn close(&mut self, queue: &mut Queue, now: Time, link: u32, node: Node) {
        let connection = &self.connections.links[link as usize];
        let end = connection.end_of(node);
        if connection.ends[end].state == EndState::Closed {
            return;
        }
        self.close_end(link, end);
        self.lose_tail(link, end);
        self.enqueue(queue, now, link, end, Item::Broken);
    }

    /// Closes `node`'s end gracefully, so that all items already sent still arrive.
    pub fn close_gracefully(&mut self, queue: &mut Queue, now: Time, link: u32, node: Node) {
        let connection = &self.connections.links[link as usize];
        let end = connection.end_of(node);
        if connection.ends[end].state != EndState::Closed {
            self.close_end(link, end);
            self.enqueue(queue, now, link, end, Item::Broken);
        }
    }

    /// Records that the accepting process ends with unread input, unless it has closed the link.
    pub fn mark_unread(&mut self, link: u32) {
        let link = &mut self.connections.links[link as usize];
        link.has_unread |= link.ends[ACCEPTOR].state == EndState::Open;
    }

    /// Whether the initiator sees the end of the link as a reset instead of an EOF.
    pub(crate) fn ends_with_reset(&self, link: u32) -> bool {
        self.connections.links[link as usize].has_unread
    }

    /// Closes all connections of a process that crashed or exited.
    pub(crate) fn terminate(
        &mut self,
        queue: &mut Queue,
        now: Time,
        node: Node,
        termination: Termination,
    ) {
        for link in self.connections.live[node as usize].clone() {
            match termination {
                Termination::Process => self.close(queue, now, link, node),
                Termination::Flushed => self.close_gracefully(queue, now, link, node),
                Termination::Machine => {
                    let end = self.connections.links[link as usize].end_of(node);
                    self.close_end(link, end);
                    self.lose_tail(link, end);
                }
            }
        }
    }

    /// Resets all connections between two processes and returns how many were reset. If `half_open`
    /// is set, only `a` is notified.
    pub(crate) fn reset(
        &mut self,
        queue: &mut Queue,
        now: Time,
        a: Node,
        b: Node,
        half_open: bool,
    ) -> usize {
        let mut broken = 0;
        for link in self.connections.live[a as usize].clone() {
            let connection = &self.connections.links[link as usize];
            let other = 1 - connection.end_of(a);
            if connection.ends[other].node != b
                || connection.ends[1 - other].state != EndState::Open
            {
                continue;
            }
            broken += 1;
            self.paths.between(a, b).impair(now);
            // The reset originates in the network, so each end sees it as a close by the other.
            let notified_ends: &[usize] = if half_open {
                &[1 - other]
            } else {
                &[1 - other, other]
            };
            for &end in notified_ends {
                self.lose_tail(link, 1 - end);
                self.enqueue(queue, now, link, 1 - end, Item::Broken);
            }
            self.connections.links[link as usize].is_half_open = half_open;
        }
        broken
    }

    /// Queues an item in one direction of a link.
    fn enqueue(&mut self, queue: &mut Queue, now: Time, link: u32, direction: usize, item: Item) {
        let connection = &self.connections.links[link as usize];
        let (from, to) = (
            connection.ends[direction].node,
            connection.ends[1 - direction].node,
        );
        let path = self.paths.index(from, to);
        let latency = self.paths.latency(path);
        let path_state = self.paths.get(path);
        let (open, slowest) = (path_state.is_open(), path_state.bytes_per_s());
        let traffic = &mut self.connections.links[link as usize].directions[direction];
        let mut departure = now;
        if let Some(bytes_per_s) = slowest {
            let transmit_us = wire_bytes(&item) * 1_000_000 / bytes_per_s.max(1);
            departure = traffic.transmit_end.max(now).plus(transmit_us);
            traffic.transmit_end = departure;
        }
        let due = departure.plus(latency).max(traffic.last_due);
        traffic.last_due = due;
        path_state.carry(due);
        traffic.items.push_back((due, item));
        if !traffic.scheduled && open {
            traffic.scheduled = true;
            queue.push(
                due,
                Event::LinkArrival {
                    link,
                    direction: direction as u8,
                },
            );
        }
    }

    /// Delivers the first item in one direction of a link. Returns `None` if there is nothing for
    /// the simulator to handle. An item that reaches a closed end causes a reset, if `alive`
    /// returns true for the receiver.
    pub(crate) fn arrive(
        &mut self,
        queue: &mut Queue,
        now: Time,
        link: u32,
        direction: u8,
        alive: impl Fn(Node) -> bool,
    ) -> Option<Arrival> {
        let direction = usize::from(direction);
        let connection = &mut self.connections.links[link as usize];
        let (from, to) = (
            connection.ends[direction].node,
            connection.ends[1 - direction].node,
        );
        let kind = connection.kind;
        let path = self.paths.index(from, to);
        let open = self.paths.get(path).is_open();
        let connection = &mut self.connections.links[link as usize];
        let traffic = &mut connection.directions[direction];
        traffic.scheduled = false;
        if !open {
            return None;
        }
        // The item for which this event was scheduled may have been lost. The item that is now
        // first may not be due yet.
        let (due, _) = traffic.items.front()?;
        if *due > now {
            traffic.scheduled = true;
            let event = Event::LinkArrival {
                link,
                direction: direction as u8,
            };
            queue.push(*due, event);
            return None;
        }
        let (_, item) = traffic.items.pop_front()?;
        if let Some((due, _)) = traffic.items.front() {
            traffic.scheduled = true;
            queue.push(
                (*due).max(now),
                Event::LinkArrival {
                    link,
                    direction: direction as u8,
                },
            );
        }
        let receiver = 1 - direction;
        let item = match (item, connection.ends[receiver].state, receiver) {
            // A connecting initiator cannot distinguish a reset from a refusal.
            (Item::Broken, EndState::Opening, INITIATOR) => Item::Refused,
            // The initiator gave up and its SYN was lost, so this end never saw the connection.
            (Item::Broken, EndState::Opening, _) => {
                connection.ends[receiver].state = EndState::Closed;
                return None;
            }
            (item, ..) => item,
        };
        match (&item, connection.ends[receiver].state) {
            (_, EndState::Closed) => {
                let is_reset_in_flight = matches!(
                    connection.directions[receiver].items.back(),
                    Some((_, Item::Broken))
                );
                let sends_reset = !matches!(item, Item::Broken | Item::Refused)
                    && connection.ends[direction].state != EndState::Closed
                    && !connection.is_half_open
                    && !is_reset_in_flight
                    && alive(to);
                if sends_reset {
                    self.lose_tail(link, receiver);
                    self.enqueue(queue, now, link, receiver, Item::Broken);
                }
                return None;
            }
            (Item::Syn, _) => {
                if !alive(to) {
                    self.enqueue(queue, now, link, receiver, Item::Refused);
                    return None;
                }
                connection.ends[receiver].state = EndState::Open;
                self.connections.live[to as usize].push(link);
                self.enqueue(queue, now, link, receiver, Item::Accepted);
            }
            (Item::Accepted, _) => connection.ends[receiver].state = EndState::Open,
            (Item::Refused | Item::Broken, _) => self.close_end(link, receiver),
            _ => {}
        }
        Some(Arrival {
            link,
            kind,
            from,
            to,
            item,
        })
    }

    /// Marks the `INITIATOR` or `ACCEPTOR` end as closed, without notifying the peer.
    fn close_end(&mut self, link: u32, end: usize) {
        let connection = &mut self.connections.links[link as usize];
        connection.ends[end].state = EndState::Closed;
        // Items in flight to this end stay queued, because their arrival can cause a reset.
        let node = connection.ends[end].node;
        if let Some(at) = self.connections.live[node as usize]
            .iter()
            .position(|l| *l == link)
        {
            self.connections.live[node as usize].remove(at);
        }
    }

    /// Drops a random suffix of the in-flight items of a broken connection: none, some or all.
    fn lose_tail(&mut self, link: u32, direction: usize) {
        let traffic = &mut self.connections.links[link as usize].directions[direction];
        if traffic.items.is_empty() {
            return;
        }
        let kept = self
            .connections
            .tail_stream
            .below(traffic.items.len() as u64 + 1) as usize;
        traffic.items.truncate(kept);
    }

    /// Transfers the initiator's end of an established connection to the client `node`.
    pub(crate) fn hand_over(&mut self, link: u32, node: Node) {
        let end = &mut self.connections.links[link as usize].ends[INITIATOR];
        let former = std::mem::replace(&mut end.node, node);
        let live = &mut self.connections.live;
        live[former as usize].retain(|other| *other != link);
        live[node as usize].push(link);
    }

    /// Returns the process that opened a connection.
    pub(crate) fn initiator(&self, link: u32) -> Node {
        self.connections.links[link as usize].ends[INITIATOR].node
    }

    /// Returns `node`'s peer on a connection.
    #[inline]
    pub fn other_end(&self, link: u32, node: Node) -> Node {
        let ends = &self.connections.links[link as usize].ends;
        match ends[INITIATOR].node == node {
            true => ends[ACCEPTOR].node,
            false => ends[INITIATOR].node,
        }
    }

    /// Returns the time of the next arrival at the initiator, or `None` if none is scheduled.
    pub fn next_at_initiator(&self, link: u32) -> Option<Time> {
        let traffic = &self.connections.links[link as usize].directions[ACCEPTOR];
        let (due, _) = traffic.items.front().filter(|_| traffic.scheduled)?;
        Some(*due)
    }

    /// Returns the time of the next arrival on any of `node`'s connections, or `None` if none is
    /// scheduled.
    pub fn next_arrival(&self, node: Node) -> Option<Time> {
        let links = self.connections.live[node as usize].iter();
        let next = links.filter_map(|link| {
            let connection = &self.connections.links[*link as usize];
            let towards = 1 - connection.end_of(node);
            let traffic = &connection.directions[towards];
            traffic.items.front().filter(|_| traffic.scheduled)
        });
        next.map(|(due, _)| *due).min()
    }

    /// Returns the connections that are not closed at `node`'s end.
    pub(crate) fn live_at(&self, node: Node) -> &[u32] {
        &self.connections.live[node as usize]
    }

    /// Whether all ZAB connections of `server` are open at both ends and have nothing in flight.
    pub(crate) fn are_zab_links_idle(&self, server: Node) -> bool {
        let links = self.live_at(server).iter();
        let links = links.map(|link| &self.connections.links[*link as usize]);
        links.filter(|link| link.kind == LinkKind::Zab).all(|link| {
            !link.is_half_open
                && link.ends.iter().all(|end| end.state == EndState::Open)
                && link
                    .directions
                    .iter()
                    .all(|traffic| traffic.items.is_empty())
        })
    }

    /// Whether `server` has sent a watch notification that has yet to reach a built-in client.
    pub(crate) fn has_notification_in_flight(&self, server: Node) -> bool {
        let is_notification = |(_, item): &(Time, Item)| match item {
            Item::ToClient(frame) => matches!(**frame, ServerFrame::Event { .. }),
            _ => false,
        };
        self.live_at(server).iter().any(|link| {
            let link = &self.connections.links[*link as usize];
            let to_client = &link.directions[ACCEPTOR];
            link.kind == LinkKind::Client
                && link.ends[INITIATOR].state == EndState::Open
                && to_client.items.iter().any(is_notification)
        })
    }

    /// Whether the accepting end of an established connection can no longer send on it.
    pub(crate) fn is_broken(&self, link: u32) -> bool {
        let link = &self.connections.links[link as usize];
        let mut items = link.directions[ACCEPTOR].items.iter();
        link.is_half_open
            || link.ends[ACCEPTOR].state != EndState::Open
            || items.any(|(_, item)| matches!(item, Item::Broken))
    }

    /// Whether a reset or a close is on its way to `node`'s end of a connection.
    pub(crate) fn is_breaking(&self, link: u32, node: Node) -> bool {
        let link = &self.connections.links[link as usize];
        let last = link.directions[1 - link.end_of(node)].items.back();
        matches!(last, Some((_, Item::Broken)))
    }

    /// Loses the items that would reach `node`'s end before the break that is on its way.
    pub(crate) fn lose_until_break(&mut self, link: u32, node: Node) {
        let link = &mut self.connections.links[link as usize];
        let items = &mut link.directions[1 - link.end_of(node)].items;
        items.retain(|(_, item)| matches!(item, Item::Broken));
    }

    /// Whether the connection is open at `node`'s end.
    pub(crate) fn is_open(&self, link: u32, node: Node) -> bool {
        let connection = &self.connections.links[link as usize];
        let end = connection.end_of(node);
        connection.ends[end].state == EndState::Open
    }

    /// Resumes delivery of the items that were held on a path that has reopened.
    pub(super) fn resume_connections(
        &mut self,
        queue: &mut Queue,
        now: Time,
        from: Node,
        to: Node,
    ) {
        let path = self.paths.index(from, to);
        // Consider only connections that are live at either process, because one that is closed at
        // both ends has nothing to deliver.
        let mut links = self.connections.live[from as usize].clone();
        links.extend_from_slice(&self.connections.live[to as usize]);
        links.compact_sort();
        links.dedup();
        for link in links {
            let connection = &self.connections.links[link as usize];
            let Some(direction) = (0..2)
                .find(|&d| connection.ends[d].node == from && connection.ends[1 - d].node == to)
            else {
                continue;
            };
            let traffic = &connection.directions[direction];
            if traffic.scheduled || traffic.items.is_empty() {
                continue;
            }
            let due = now.plus(self.paths.latency(path));
            self.paths.get(path).carry(due);
            let traffic = &mut self.connections.links[link as usize].directions[direction];
            traffic.last_due = traffic.last_due.max(due);
            traffic.scheduled = true;
            queue.push(
                due,
                Event::LinkArrival {
                    link,
                    direction: direction as u8,
                },
            );
        }
    }
}

/// Returns the approximate size of an item on the wire, in bytes.
fn wire_bytes(item: &Item) -> u64 {
    /// The combined size of the IP and TCP headers.
    const HEADER: usize = 40;
    let payload = match item {
        Item::Zab(zab::Message::Proposal(txn) | zab::Message::Inform(txn)) => txn.record.len(),
        Item::Zab(
            zab::Message::SnapChunk { bytes, .. }
            | zab::Message::Request(bytes)
            | zab::Message::App(bytes),
        ) => bytes.len(),
        // Client frames are not encoded in the simulation, so assume a typical size.
        Item::ToServer(_) | Item::ToClient(_) => 60,
        _ => 0,
    };
    (HEADER + payload) as u64
}
