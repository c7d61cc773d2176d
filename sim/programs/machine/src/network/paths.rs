//! The directed paths between hosts, with their latencies and faults. A path is created on first
//! use, so the cost does not grow with the square of the number of hosts.

use super::HostId;
use zabsim_collections::Lookup;
use zabsim_random::Stream;
use zabsim_types::Time;
use zabsim_types::machine::Impairment;

/// Latency and loss on a path between hosts. The index identifies both ends.
/// Changing this name changes runs.
const HOST_PATH: &str = "host path";

/// The byte at which a connection breaks. Changing this name changes runs.
const WRITE_SPLIT: &str = "write split";

/// The bytes that headers add to a packet.
const HEADER_BYTES: u64 = 40;

/// The sender and the receiver of a path.
type Ends = (HostId, HostId);

/// The state of the path from one host to another.
struct Path {
    /// The random stream for the path's latencies and losses.
    stream: Stream,
    /// Under a bandwidth limit, the time at which all earlier packets have been transmitted.
    busy_until: Time,
}

/// All paths of the network.
pub(super) struct Paths {
    seed: u64,
    /// The minimum and maximum one-way latency without faults.
    latency_us: (u64, u64),
    /// The paths that have been created so far.
    used: Lookup<Ends, Path>,
    /// The active faults per path, as (injection ID, impairment). The ID identifies a fault when it
    /// ends.
    faults: Lookup<Ends, Vec<(u32, Impairment)>>,
}

impl Paths {
    pub(super) fn new(seed: u64, latency_us: (u64, u64)) -> Paths {
        Paths {
            seed,
            latency_us,
            used: Lookup::new(),
            faults: Lookup::new(),
        }
    }

    /// Returns the stream that decides at which byte a connection breaks at `now`.
    pub(super) fn split_stream(&self, now: Time, connection: u64) -> Stream {
        Stream::new(self.seed, WRITE_SPLIT, now.0.rotate_left(32) ^ connection)
    }

    /// Adds a fault to a path, until `restore` is called with the same `injection` ID.
    pub(super) fn impair(&mut self, injection: u32, ends: Ends, impairment: Impairment) {
        self.faults
            .entry(ends)
            .or_default()
            .push((injection, impairment));
    }

    /// Removes the fault with this injection ID from all paths.
    pub(super) fn restore(&mut self, injection: u32) {
        for faults in self.faults.values_in_any_order() {
            faults.retain(|(by, _)| *by != injection);
        }
        self.faults.retain(|_, faults| !faults.is_empty());
    }

    /// Whether the fault with this injection ID stalls the path.
    pub(super) fn is_stalled_by(&self, injection: u32, ends: Ends) -> bool {
        let faults = self.faults.get(&ends);
        faults.is_some_and(|faults| faults.contains(&(injection, Impairment::Stall)))
    }

    /// Whether no fault blocks the path.
    pub(super) fn is_open(&self, ends: Ends) -> bool {
        let mut faults = self.faults.get(&ends).into_iter().flatten();
        faults.all(|(_, impairment)| !impairment.blocks())
    }

    /// If a fault rejects connections on the path, returns whether it reports an unreachable host.
    pub(super) fn rejection(&self, ends: Ends) -> Option<bool> {
        let mut faults = self.faults.get(&ends)?.iter();
        faults.find_map(|(_, impairment)| match impairment {
            Impairment::Reject { is_unreachable } => Some(*is_unreachable),
            _ => None,
        })
    }

    /// Returns the lowest bandwidth limit of the path in bytes per second, or `None` if it has none.
    pub(super) fn bandwidth(&self, ends: Ends) -> Option<u64> {
        let faults = self.faults.get(&ends).into_iter().flatten();
        let limits = faults.filter_map(|(_, impairment)| match impairment {
            Impairment::Bandwidth(bytes_per_s) => Some(*bytes_per_s),
            _ => None,
        });
        limits.min()
    }

    /// Returns the longest round-trip time between `ends`, in microseconds.
    pub(super) fn round_trip_us(&self, (from, to): Ends) -> u64 {
        let faults = [(from, to), (to, from)].map(|ends| self.faults.get(&ends));
        let delays_us = faults
            .into_iter()
            .flatten()
            .flatten()
            .map(|(_, impairment)| match impairment {
                Impairment::Delay((_, max_us)) => *max_us,
                _ => 0,
            });
        2 * self.latency_us.1 + delays_us.sum::<u64>()
    }

    /// Returns the path between `ends`, creating it on first use.
    fn path(&mut self, ends: Ends) -> &mut Path {
        let index = (ends.0 as u64) << 32 | ends.1 as u64;
        self.used.entry(ends).or_insert_with(|| Path {
            stream: Stream::new(self.seed, HOST_PATH, index),
            busy_until: Time::ZERO,
        })
    }

    pub(super) fn stream(&mut self, ends: Ends) -> &mut Stream {
        &mut self.path(ends).stream
    }

    /// Samples the arrival time of a packet that is sent at `now` with `bytes` of payload. All
    /// connections on a path share its bandwidth.
    pub(super) fn arrival(&mut self, now: Time, ends: Ends, bytes: usize) -> Time {
        let (faults, base_us) = (self.faults.get(&ends).cloned(), self.latency_us);
        let path = self.path(ends);
        let (mut latency_us, mut sending_us) = (path.stream.range(base_us).max(1), 0);
        for (_, impairment) in faults.unwrap_or_default() {
            match impairment {
                Impairment::Delay(extra_us) => latency_us += path.stream.range(extra_us),
                Impairment::Bandwidth(bytes_per_s) => {
                    let us = ((bytes as u64 + HEADER_BYTES) * 1_000_000).div_ceil(bytes_per_s);
                    sending_us = sending_us.max(us);
                }
                Impairment::Block | Impairment::Stall | Impairment::Reject { .. } => {}
            }
        }
        path.busy_until = match sending_us {
            0 => now,
            us => path.busy_until.max(now).plus(us),
        };
        path.busy_until.plus(latency_us)
    }
}
