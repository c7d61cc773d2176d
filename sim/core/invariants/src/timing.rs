//! The settings from which the timed progress checks derive their bounds. All durations are in
//! microseconds.

/// The timeouts of an ensemble and its built-in clients, and the latencies without faults.
#[derive(Clone, Copy, Debug)]
pub struct Timing {
    /// The number of servers, including observers and those that join later.
    pub servers: u8,
    /// The length of a tick.
    pub tick_us: u64,
    /// The time limit for connecting and synchronizing, in ticks.
    pub init_limit: u32,
    /// How long a leader or learner may be silent, in ticks.
    pub sync_limit: u32,
    /// How long an election waits for a better vote after reaching a quorum.
    pub finalize_wait_us: u64,
    /// The initial and the maximum interval for resending a vote.
    pub notify_us: (u64, u64),
    /// The maximum one-way latency between two servers.
    pub link_us: u64,
    /// The maximum latency of an fsync or a pipeline stage.
    pub work_us: u64,
    /// The maximum drift of a server's clock, in parts per million.
    pub drift_ppm: u32,
    /// A client's delay between two connection attempts.
    pub reconnect_us: u64,
}

impl Timing {
    /// Whether elections and synchronizations fit into their timeouts. Otherwise they may fail any
    /// number of times without a fault. A server joins in ten one-way trips, for which the bounds
    /// allow half a tick, and a vote must make a round trip during the finalize wait.
    pub(super) fn allows_progress(&self) -> bool {
        20 * self.link_us.max(self.work_us) <= self.tick_us
            && 2 * self.link_us <= self.finalize_wait_us
            && self.init_limit >= ATTEMPT_TICKS
            && self.sync_limit >= 2
    }

    /// The virtual time in which the slowest clock advances by `local_us`. No clock runs at less
    /// than half speed.
    pub(super) fn on_slowest_clock(&self, local_us: u64) -> u64 {
        let drift_ppm = u128::from(self.drift_ppm.min(500_000));
        (u128::from(local_us) * 1_000_000 / (1_000_000 - drift_ppm)) as u64
    }

    pub(super) fn ticks(&self, ticks: u32) -> u64 {
        u64::from(ticks) * self.tick_us
    }

    /// The longest time until a server resends its vote, if it has looked for a leader for
    /// `looking_us`. The interval doubles, so it exceeds the sum of the earlier ones by the first.
    /// A clock runs at double speed at most.
    pub(super) fn backoff_us(&self, looking_us: u64) -> u64 {
        let (first_us, max_us) = self.notify_us;
        (2 * looking_us).min(max_us) + first_us
    }

    /// The duration of a successful attempt to find a leader and synchronize with it.
    pub(super) fn attempt_us(&self) -> u64 {
        self.ticks(ATTEMPT_TICKS)
    }

    /// The duration of an attempt that fails. A leader notices its timeout within a tick, and its
    /// learners then retry their connections for two ticks.
    pub(super) fn failed_attempt_us(&self) -> u64 {
        self.ticks(self.init_limit.max(self.sync_limit) + 3) + self.attempt_us()
    }
}

/// A successful attempt takes half a tick of messages, half a tick of work on the learner and on
/// the leader, and half a tick for one refused connection. One more tick is slack.
const ATTEMPT_TICKS: u32 = 3;
