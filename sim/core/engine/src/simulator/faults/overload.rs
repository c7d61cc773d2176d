//! The queue of an overloaded server, which handles the frames of its clients one at a time.
//!
//! As in ZooKeeper, pings and handshakes wait behind the requests of other clients. Above
//! `outstanding_max` queued frames, the server stops reading from each connection that has one, so a
//! busy client cannot delay the others without bound. A request that was read is still executed after
//! its client has disconnected, and the unread ones are lost. Unlike in ZooKeeper, the handshake of
//! a reconnection waits too.
//!
//! Source: ZooKeeper 3.9 `ZooKeeperServer.shouldThrottle`, `ServerCnxn.incrOutstandingAndCheckThrottle`.

use super::{FaultContext, Order, Undo};
use crate::environment::event_queue::Event;
use crate::environment::network::{Arrival, Item, LinkKind};
use crate::simulator::Injector;
use crate::simulator::faults::Faults;
use crate::spec::Target;
use std::collections::VecDeque;
use zabsim_client::reply_len;
use zabsim_collections::SortedMap;
use zabsim_types::text::rounded_duration;
use zabsim_types::{ClientFrame, Op, ServerFrame, Time};

/// The capacity that one fault leaves to a server.
struct Limit {
    injection: u32,
    since: Time,
    request_us: u64,
    /// 0 if the size of a frame does not matter.
    bytes_per_s: u64,
}

/// The state of one overloaded server.
#[derive(Default)]
pub(super) struct Overload {
    limits: Vec<Limit>,
    /// The incarnation of the process that has received the frames.
    incarnation: u32,
    queue: Backlog,
    /// The time at which the first frame of the queue is handled, or `None` if it is empty.
    due: Option<Time>,
    /// The time that the server has yet to spend on sending responses, in microseconds.
    sending_us: u64,
}

/// The frames that a server has not handled.
#[derive(Default)]
struct Backlog {
    /// The frames that it has read, and the closes that follow them.
    read: VecDeque<Arrival>,
    /// The number of items in `read` of each link that has any.
    counts: SortedMap<u32, u32>,
    /// The frames of each throttled link.
    unread: SortedMap<u32, VecDeque<Arrival>>,
}

impl Backlog {
    fn push(&mut self, arrival: Arrival) {
        *self.counts.entry(arrival.link).or_default() += 1;
        self.read.push_back(arrival);
    }

    fn pop(&mut self) -> Option<Arrival> {
        let arrival = self.read.pop_front()?;
        let count = self.counts.remove(&arrival.link).unwrap_or(1) - 1;
        self.counts
            .extend((count > 0).then_some((arrival.link, count)));
        Some(arrival)
    }

    /// Reads from the links that are not throttled, starting with the least busy.
    fn read_more(&mut self, outstanding_max: usize) {
        let count = |counts: &SortedMap<u32, u32>, link| counts.get(&link).copied().unwrap_or(0);
        while let Some(link) =
            (self.unread.keys().copied()).min_by_key(|it| count(&self.counts, *it))
            && (self.read.len() < outstanding_max || count(&self.counts, link) == 0)
            && let Some(mut frames) = self.unread.remove(&link)
        {
            frames.pop_front().into_iter().for_each(|it| self.push(it));
            self.unread
                .extend((!frames.is_empty()).then_some((link, frames)));
        }
    }
}

impl Overload {
    /// Returns the time that this many requests and bytes take, in microseconds.
    fn service_us(&self, requests: u64, bytes: usize) -> u64 {
        let times = self.limits.iter().map(|it| {
            let transfer_us = (bytes as u64 * 1_000_000).checked_div(it.bytes_per_s);
            requests * it.request_us + transfer_us.unwrap_or(0)
        });
        times.max().unwrap_or(0)
    }
}

/// Returns the size of the data that a request writes, in bytes.
fn written_bytes(op: &Op) -> usize {
    match op {
        Op::Create { data, .. } | Op::SetData { data, .. } => {
            data.as_ref().map_or(0, |it| it.len())
        }
        Op::Multi { ops } => ops.iter().map(written_bytes).sum(),
        _ => 0,
    }
}

impl Faults {
    /// Whether [`Injector::queue_if_overloaded`] can keep an arrival.
    #[inline]
    pub(in crate::simulator) fn has_overload(&self) -> bool {
        !self.overloads.is_empty()
    }

    /// Removes the state of a server that has neither a limit nor a queue.
    fn forget_overload(&mut self, server: usize) -> Option<()> {
        let state = self.overloads.get(&server)?;
        (state.limits.is_empty() && state.queue.read.is_empty()).then_some(())?;
        self.overloads.remove(&server).map(drop)
    }

    /// Iterates over the servers whose capacity a fault limits.
    pub(super) fn overloaded_servers(&self) -> impl Iterator<Item = usize> {
        let overloads = self.overloads.iter();
        overloads
            .filter(|(_, overload)| !overload.limits.is_empty())
            .map(|(server, _)| *server)
    }
}

impl Injector<'_> {
    pub(super) fn overload(
        &mut self,
        context: FaultContext,
        target: &Target,
        (request_us, bytes_per_s): (u64, u64),
    ) -> Option<String> {
        let servers = self.resolve(context, target);
        for &server in &servers {
            (self.faults.overloads.entry(server).or_default().limits).push(Limit {
                injection: context.injection as u32,
                since: self.now,
                request_us,
                bytes_per_s,
            });
            self.faults.undo_later(context, Undo::EndOverload(server));
        }
        let overloads = self.describe_hosts(context, &servers, "overloads")?;
        Some(format!(
            "{overloads}, with {} per request",
            rounded_duration(request_us)
        ))
    }

    /// Queues an arrival at an overloaded server. Returns it if it must be delivered now.
    pub(in crate::simulator) fn queue_if_overloaded(
        &mut self,
        arrival: Arrival,
    ) -> Option<Arrival> {
        if let Item::ToClient(frame) = &arrival.item
            && let ServerFrame::Reply { result, .. } = &**frame
            && let Some(state) = self.faults.overloads.get_mut(&(arrival.from as usize))
        {
            state.sending_us += state.service_us(0, reply_len(result));
        }
        let server = arrival.to as usize;
        let is_client = arrival.kind != LinkKind::Zab;
        let Some(queue) = self.backlog(server).filter(|_| is_client) else {
            return Some(arrival);
        };
        match arrival.item {
            Item::ToServer(_) => queue
                .unread
                .entry(arrival.link)
                .or_default()
                .push_back(arrival),
            Item::Broken if queue.counts.contains_key(&arrival.link) => {
                queue.unread.remove(&arrival.link);
                queue.push(arrival);
            }
            _ => return Some(arrival),
        }
        self.schedule_service(server);
        None
    }

    /// Returns the frames of an overloaded server. Those of a process that has crashed are lost.
    fn backlog(&mut self, server: usize) -> Option<&mut Backlog> {
        let state = self.faults.overloads.get_mut(&server)?;
        let incarnation = self.servers[server].incarnation;
        if std::mem::replace(&mut state.incarnation, incarnation) != incarnation {
            (state.queue, state.due, state.sending_us) = Default::default();
        }
        Some(&mut state.queue)
    }

    /// Reads more frames, and starts to handle the next one unless the server is busy.
    fn schedule_service(&mut self, server: usize) -> Option<()> {
        let state = self.faults.overloads.get_mut(&server)?;
        (state.queue).read_more(self.plan.ensemble.rules.outstanding_max as usize);
        let next = state.queue.read.front().filter(|_| state.due.is_none())?;
        let service_us = match &next.item {
            Item::ToServer(frame) => match &**frame {
                ClientFrame::Request { op, .. } => state.service_us(1, written_bytes(op)),
                _ => state.service_us(1, 0),
            },
            _ => 0,
        };
        let due = (self.now).plus(service_us + std::mem::take(&mut state.sending_us));
        state.due = Some(due);
        self.queue.push(
            due,
            Event::ServeRequest {
                server: server as u8,
            },
        );
        self.checks
            .check_work(self.now, self.plan, self.servers, server, due, true);
        Some(())
    }

    /// Delivers the first frame of the server's queue, if its service time has passed.
    pub(in crate::simulator) fn serve_request(&mut self, server: usize) -> Option<()> {
        self.backlog(server)?;
        let state = self.faults.overloads.get_mut(&server)?;
        state.due.take_if(|due| *due <= self.now)?;
        self.orders.push(Order::Serve(state.queue.pop()?));
        Some(())
    }

    /// Starts to handle the next frame, after the server has received one.
    pub(super) fn continue_service(&mut self, server: usize) -> Option<()> {
        self.backlog(server)?;
        // Without a limit, the rest of the queue follows immediately.
        self.schedule_service(server)
            .or_else(|| self.faults.forget_overload(server))
    }

    pub(super) fn end_overload(&mut self, injection: u32, server: usize) {
        self.backlog(server);
        let Some(state) = self.faults.overloads.get_mut(&server) else {
            return;
        };
        for limit in state.limits.extract_if(.., |it| it.injection == injection) {
            let own = (limit.since, self.now);
            let others = self.faults.periods.spans(self.now).into_iter();
            let ends = others.filter(|it| *it != own).map(|it| it.1);
            (self.faults.pure_overloads).push((ends.fold(limit.since, Time::max), self.now));
        }
        if state.limits.is_empty() {
            (state.due, state.sending_us) = (None, 0);
            self.schedule_service(server)
                .or_else(|| self.faults.forget_overload(server));
        }
    }
}
