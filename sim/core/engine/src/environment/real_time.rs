//! The simulator's only access to real time. It measures how long a run and its checks take, and
//! never affects the run.

use std::time::Instant;

/// Returns the current real time.
#[expect(
    clippy::disallowed_methods,
    reason = "elapsed wall time does not affect the run"
)]
pub fn now() -> Instant {
    Instant::now()
}
