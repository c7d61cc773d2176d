//! Measures the programs' load on the servers, from which an overload gets its service time.

use zabsim_random::Stream;

/// The number of bytes that take as long as one request.
pub(super) const BYTES_PER_REQUEST: u64 = 5_000;

/// The number of requests in one second from which a slow server builds a queue.
const BURST_MIN: u64 = 100;

/// The service times among which an overload chooses, in microseconds.
const REQUEST_US: [u64; 3] = [2_000, 8_000, 20_000];

/// The requests of all programs in each second of the run.
#[derive(Default)]
pub(super) struct Load(Vec<u64>);

impl Load {
    /// Counts a response of this size, and returns whether it is part of a burst.
    pub(super) fn add(&mut self, now_us: u64, bytes: usize) -> bool {
        let second = (now_us / 1_000_000) as usize;
        self.0.resize(self.0.len().max(second + 1), 0);
        self.0[second] += 1 + bytes as u64 / BYTES_PER_REQUEST;
        self.0[second] >= BURST_MIN
    }

    /// Samples a service time in microseconds. The mean load takes at most half of a server's time,
    /// so that a queue drains unless the programs send more than usual. `now_us` counts from the start
    /// of the faults.
    pub(super) fn sample_request_us(&self, now_us: u64, stream: &mut Stream) -> u64 {
        let seconds = self.0.iter().skip_while(|it| **it == 0).count() as u64;
        // The programs have run at least since the faults began, and may have been idle.
        let seconds = seconds.max(now_us / 1_000_000);
        let limit_us = 500_000 * seconds / self.0.iter().sum::<u64>().max(1);
        limit_us.clamp(1, *stream.pick(&REQUEST_US))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_periodic_burst_does_not_saturate_the_server() {
        let mut load = Load::default();
        for second in [0, 3, 6] {
            (0..400).for_each(|_| _ = load.add(second * 1_000_000, 0));
        }
        for seed in 0..20 {
            let request_us = load.sample_request_us(8_000_000, &mut Stream::new(seed, "load", 0));
            assert!(
                (1_000..=3_000_000 / 800).contains(&request_us),
                "{request_us}"
            );
        }
    }
}
