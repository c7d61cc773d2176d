//! The random choices that the setting `varied_clients` adds to the workloads.
//!
//! The client's API documents several ways to issue a request and to react to a failure. Without
//! the setting, each workload uses one of them. With the setting, a client is called *varied*: it
//! chooses among all of those ways at random, and every check must still pass. Nothing here uses a
//! random number while the setting is off, so other runs keep their trace hashes.

use super::Actor;
use std::time::Duration;
use zabsim_client::Sleep;

/// The range of a short timeout, in microseconds. It spans a few round trips, so that it cancels a
/// recipe or a request at any of its steps.
const SHORT_TIMEOUT_US: (u64, u64) = (0, 40_000);

impl Actor {
    /// Whether to use an alternative behavior this time. True with a probability of `per_mille` in
    /// 1,000. Always false without `varied_clients`.
    pub(super) fn varies(&mut self, per_mille: u32) -> bool {
        self.is_varied && self.stream.per_mille(per_mille)
    }

    /// Returns how long to wait before canceling an operation. This is `usual`, except that a
    /// varied client picks a timeout in `SHORT_TIMEOUT_US` one time in four.
    pub(super) fn timeout(&mut self, usual: Duration) -> Duration {
        match self.varies(250) {
            true => Duration::from_micros(self.stream.range(SHORT_TIMEOUT_US)),
            false => usual,
        }
    }

    /// Starts a timer that lasts for [`Actor::timeout`].
    pub(super) fn deadline(&mut self, usual: Duration) -> Sleep {
        let timeout = self.timeout(usual);
        self.client.sleep(timeout)
    }
}
