//! Converts between the simulator's time and the time of a program whose clock drifts.

const MILLION: i128 = 1_000_000;

/// A linear mapping between the simulator's *global* time and the program's *local* time. Both are
/// in nanoseconds, and `u64::MAX` means "never".
#[derive(Clone, Debug, Default)]
pub struct Clock {
    /// The simulator's time at the last change of rate, in nanoseconds.
    global_origin: u64,
    /// The program's time at the last change of rate, in nanoseconds.
    local_origin: u64,
    /// The parts per million that the program's clock gains. Negative for a slow clock.
    drift_ppm: i32,
}

impl Clock {
    /// Changes the rate at the simulator's time `now`, without a jump.
    pub fn set_drift(&mut self, now: u64, drift_ppm: i32) {
        *self = Self {
            global_origin: now,
            local_origin: self.local(now),
            drift_ppm,
        };
    }

    /// Returns the program's nanoseconds per million of the simulator's.
    fn rate(&self) -> i128 {
        (MILLION + i128::from(self.drift_ppm)).max(1)
    }

    /// Converts a duration on the simulator's clock to the program's.
    pub fn local_duration(&self, duration: u64) -> u64 {
        saturate(i128::from(duration) * self.rate() / MILLION)
    }

    /// Converts the simulator's time to the program's.
    pub fn local(&self, global: u64) -> u64 {
        if global == u64::MAX {
            return global;
        }
        let elapsed = global.saturating_sub(self.global_origin);
        self.local_origin
            .saturating_add(self.local_duration(elapsed))
    }

    /// Converts the program's time to the simulator's. Rounds up, so that a program resumed at the
    /// result has reached `local`.
    pub fn global(&self, local: u64) -> u64 {
        if local == u64::MAX {
            return local;
        }
        let elapsed = i128::from(local.saturating_sub(self.local_origin));
        let elapsed = (elapsed * MILLION + self.rate() - 1) / self.rate();
        self.global_origin.saturating_add(saturate(elapsed))
    }
}

fn saturate(time: i128) -> u64 {
    u64::try_from(time).unwrap_or(u64::MAX)
}
