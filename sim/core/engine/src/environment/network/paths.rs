//! Directed paths between processes, each with its latency and its active faults.

use super::{Datagram, Node};
use crate::spec::{Environment, streams};
use zabsim_random::Stream;
use zabsim_types::Time;

/// The path from one process to another.
#[derive(Debug, Default)]
pub(super) struct Path {
    /// The random stream for latencies. It is created on first use.
    stream: Option<Box<Stream>>,
    /// The latency range in microseconds, or `None` to use the environment's.
    latency_us: Option<(u64, u64)>,
    /// Number of active faults that block the path.
    pub(super) blocked: u16,
    /// Number of active faults that stall the path. A stall holds traffic as a block does.
    pub(super) stalled: u16,
    /// Extra latencies, as (ID of the fault injection, range in microseconds).
    pub(super) delays: Vec<(u32, (u64, u64))>,
    /// Bandwidth limits, as (ID of the fault injection, bytes per second).
    pub(super) limits: Vec<(u32, u64)>,
    /// The newest election message that could not be delivered.
    pub(super) waiting: Option<Datagram>,
    /// The last time at which a fault affects the traffic so far.
    impaired_until: Time,
}

impl Path {
    /// Whether the path is neither blocked nor stalled.
    pub(super) fn is_open(&self) -> bool {
        self.blocked == 0 && self.stalled == 0
    }

    /// Records that a fault affects the path's traffic until `until`.
    pub(super) fn impair(&mut self, until: Time) {
        self.impaired_until = self.impaired_until.max(until);
    }

    /// Records an item that arrives at `due`, as an impairment if a fault slows the path.
    #[inline]
    pub(super) fn carry(&mut self, due: Time) {
        if !self.delays.is_empty() || !self.limits.is_empty() {
            self.impair(due);
        }
    }

    /// Returns the lowest bandwidth limit in bytes per second, or `None` if there is none.
    pub(super) fn bytes_per_s(&self) -> Option<u64> {
        self.limits.iter().map(|(_, limit)| *limit).min()
    }
}

/// All paths of the network.
#[derive(Debug)]
pub(super) struct Paths {
    seed: u64,
    /// The number of servers. Nodes below this number are servers, and the others are clients.
    servers: u32,
    /// The default latency ranges.
    environment: Environment,
    /// The paths between servers, followed by each client's paths to and from every server.
    paths: Vec<Path>,
}

impl Paths {
    pub(super) fn new(seed: u64, servers: u32, environment: &Environment) -> Paths {
        let mut paths = Vec::new();
        paths.resize_with((servers * servers) as usize, Path::default);
        Paths {
            seed,
            servers,
            environment: environment.clone(),
            paths,
        }
    }

    pub(super) fn add_client(&mut self) {
        let more = self.paths.len() + 2 * self.servers as usize;
        self.paths.resize_with(more, Path::default);
    }

    /// Returns the index of the path from one process to another.
    #[inline]
    pub(super) fn index(&self, from: Node, to: Node) -> usize {
        let servers = self.servers;
        let index = match (from < servers, to < servers) {
            (true, true) => from * servers + to,
            (false, true) => servers * servers + ((from - servers) * servers + to) * 2,
            (true, false) => servers * servers + ((to - servers) * servers + from) * 2 + 1,
            (false, false) => unreachable!("clients do not talk to each other"),
        };
        index as usize
    }

    /// Samples the latency of an item that is sent now, in microseconds.
    pub(super) fn latency(&mut self, path: usize) -> u64 {
        let range_us = if path < (self.servers * self.servers) as usize {
            self.environment.link_us
        } else {
            self.environment.client_link_us
        };
        let path_state = &mut self.paths[path];
        let range_us = path_state.latency_us.unwrap_or(range_us);
        if range_us.0 == range_us.1 && path_state.delays.is_empty() {
            return range_us.0; // Avoids allocating streams for thousands of clients.
        }
        let seed = self.seed;
        let stream = path_state
            .stream
            .get_or_insert_with(|| Box::new(Stream::new(seed, streams::LINK_LATENCY, path as u64)));
        let mut latency = stream.range(range_us);
        for (_, extra) in &path_state.delays {
            latency += stream.range(*extra);
        }
        latency
    }

    /// Overrides the latency range in both directions between `client` and every server.
    pub(super) fn set_latency(&mut self, client: Node, latency_us: (u64, u64)) {
        for server in 0..self.servers {
            self.between(client, server).latency_us = Some(latency_us);
            self.between(server, client).latency_us = Some(latency_us);
        }
    }

    /// Returns the path at an index.
    #[inline]
    pub(super) fn get(&mut self, path: usize) -> &mut Path {
        &mut self.paths[path]
    }

    /// Whether the path from one process to another is neither blocked nor stalled.
    pub(super) fn is_open(&self, from: Node, to: Node) -> bool {
        self.paths[self.index(from, to)].is_open()
    }

    /// Returns the end of the last impairment of a path, or `None` if the path is closed.
    pub(super) fn clear_since(&self, from: Node, to: Node) -> Option<Time> {
        let path = &self.paths[self.index(from, to)];
        path.is_open().then_some(path.impaired_until)
    }

    /// Records that a path between servers has reopened at `now`. Its held traffic has yet to
    /// arrive.
    pub(super) fn reopen(&mut self, now: Time, from: Node, to: Node) {
        let arrived = now.plus(self.environment.link_us.1);
        self.between(from, to).impair(arrived);
    }

    /// Returns the path from one process to another.
    pub(super) fn between(&mut self, from: Node, to: Node) -> &mut Path {
        let path = self.index(from, to);
        &mut self.paths[path]
    }

    /// Removes the delays and bandwidth limits of `injection`.
    pub(super) fn clear_delays(&mut self, injection: u32) {
        for path in &mut self.paths {
            path.delays.retain(|(by, _)| *by != injection);
            path.limits.retain(|(by, _)| *by != injection);
        }
    }

    /// Describes the effects of faults that remain on any path.
    pub(super) fn remaining_fault_effects(&self) -> Vec<String> {
        let mut remaining = Vec::new();
        for (index, path) in self.paths.iter().enumerate() {
            if !path.is_open() || !path.delays.is_empty() || !path.limits.is_empty() {
                remaining.push(format!("path {index} has an active fault"));
            }
            if path.is_open() && path.waiting.is_some() {
                remaining.push(format!("path {index} holds an election message back"));
            }
        }
        remaining
    }
}
