//! The local clock of a process: virtual time with an offset, drift and forward jumps. The clock is
//! monotonic and uses only integer arithmetic.

use zabsim_types::Time;

const MILLION: u64 = 1_000_000;

/// A clock that read `local` at `virtual_time` and has drifted by `ppm` parts per million
/// since. Times are in microseconds.
#[derive(Clone, Debug)]
pub struct Clock {
    virtual_time: u64,
    local: u64,
    ppm: i32,
    /// The drift without faults, in parts per million.
    base_ppm: i32,
    /// Drifts caused by faults, as (ID of the fault injection, ppm). The newest drift applies.
    drifts: Vec<(u32, i32)>,
}

impl Clock {
    /// Creates a clock that reads `offset_us` at the start of the run.
    pub fn new(offset_us: u64, ppm: i32) -> Clock {
        Clock {
            virtual_time: 0,
            local: offset_us,
            ppm: clamp_drift(ppm),
            base_ppm: clamp_drift(ppm),
            drifts: Vec::new(),
        }
    }

    /// Shifts the clock so that the run starts at `start_us` instead of `old_start_us`. The clock
    /// keeps its own offset from that start. Call this only at the start of the run.
    pub(crate) fn start_at(&mut self, start_us: u64, old_start_us: u64) {
        self.local = (self.local + start_us).saturating_sub(old_start_us);
    }

    /// Returns the clock's reading at virtual time `now`, in microseconds.
    #[inline]
    pub fn read(&self, now: Time) -> u64 {
        self.local + scaled(now.0 - self.virtual_time, self.rate(), MILLION)
    }

    /// Returns the earliest virtual time, not before `now`, at which the clock reads at least
    /// `local`.
    pub fn time_of_reading(&self, local: u64, now: Time) -> Time {
        let ahead = local.saturating_sub(self.local);
        let rate = self.rate();
        // Round up, so that a timer never fires before its deadline on the local clock.
        let elapsed = match ahead.checked_mul(MILLION) {
            Some(product) => product.div_ceil(rate),
            None => (u128::from(ahead) * u128::from(MILLION)).div_ceil(u128::from(rate)) as u64,
        };
        Time((self.virtual_time + elapsed).max(now.0))
    }

    /// Moves the clock forward by `by_us` microseconds.
    pub(crate) fn jump(&mut self, now: Time, by_us: u64) {
        self.local = self.read(now) + by_us;
        self.virtual_time = now.0;
    }

    /// Sets the drift to `ppm` until the fault injection with the ID `injection` ends, or until a
    /// newer drift overrides this one.
    pub fn drift(&mut self, now: Time, injection: u32, ppm: i32) {
        self.drifts.push((injection, clamp_drift(ppm)));
        self.change_rate(now);
    }

    /// Removes the drift caused by `injection`.
    pub fn clear_drift(&mut self, now: Time, injection: u32) {
        self.drifts.retain(|(by, _)| *by != injection);
        self.change_rate(now);
    }

    /// Switches to the newest drift from `now` on, without changing the current reading.
    fn change_rate(&mut self, now: Time) {
        self.local = self.read(now);
        self.virtual_time = now.0;
        self.ppm = self.drifts.last().map_or(self.base_ppm, |(_, ppm)| *ppm);
    }

    /// Whether a fault currently sets the drift.
    pub(crate) fn drifts(&self) -> bool {
        !self.drifts.is_empty()
    }

    /// Returns the number of local microseconds per second of virtual time.
    fn rate(&self) -> u64 {
        (MILLION as i64 + i64::from(self.ppm)) as u64
    }
}

/// Limits a drift to the plausible range, from half speed to double speed.
fn clamp_drift(ppm: i32) -> i32 {
    ppm.clamp(-(MILLION as i32) / 2, MILLION as i32)
}

/// Returns `value * numerator / denominator` without overflowing in the product.
fn scaled(value: u64, numerator: u64, denominator: u64) -> u64 {
    // Typical times fit in 64 bits, and 128-bit division is ten times slower.
    match value.checked_mul(numerator) {
        Some(product) => product / denominator,
        None => (u128::from(value) * u128::from(numerator) / u128::from(denominator)) as u64,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_clock_is_monotonic_under_drift_and_jumps() {
        let mut clock = Clock::new(500, 100);
        assert_eq!(clock.read(Time(0)), 500);
        assert_eq!(clock.read(Time(10_000_000)), 10_001_500);
        clock.jump(Time(10_000_000), 2_000_000);
        assert_eq!(clock.read(Time(10_000_000)), 12_001_500);
        clock.drift(Time(10_000_000), 1, -200);
        assert_eq!(clock.read(Time(20_000_000)), 21_999_500);
    }

    #[test]
    fn clearing_drifts_in_any_order_restores_the_base_rate() {
        for first_to_end in [1, 2] {
            let mut clock = Clock::new(0, 100);
            clock.drift(Time(0), 1, 1_000);
            clock.drift(Time(0), 2, 2_000);
            clock.clear_drift(Time(0), first_to_end);
            let lasting = 3 - first_to_end;
            assert_eq!(
                clock.read(Time(MILLION)),
                MILLION + u64::from(lasting) * 1_000
            );
            clock.clear_drift(Time(MILLION), lasting);
            let before = clock.read(Time(MILLION));
            assert_eq!(clock.read(Time(2 * MILLION)) - before, MILLION + 100);
            assert!(!clock.drifts());
        }
    }

    #[test]
    fn a_timer_fires_exactly_at_its_local_deadline() {
        for ppm in [-500_000, -333, -1, 0, 1, 77, 1_000_000] {
            let clock = Clock::new(123, ppm);
            for local in [124, 1_000, 999_999, 123_456_789] {
                let at = clock.time_of_reading(local, Time(0));
                assert!(clock.read(at) >= local, "{ppm} {local}");
                assert!(clock.read(Time(at.0 - 1)) < local, "{ppm} {local}");
            }
            assert_eq!(
                clock.time_of_reading(5, Time(40)),
                Time(40),
                "a past deadline is due now"
            );
        }
    }
}
