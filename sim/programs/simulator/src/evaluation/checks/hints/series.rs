//! An amount that changes over a run, such as the number of a process's threads.

use zabsim_types::Time;

/// The changes of an amount, in time order. The amount is 0 before the first change.
#[derive(Clone, Default)]
pub(super) struct Series(Vec<Change>);

/// A time, and the amount from then on.
type Change = (Time, u64);

impl Series {
    /// Changes the amount. `at` must not precede an earlier change.
    pub(super) fn set(&mut self, at: Time, value: u64) {
        self.0.push((at, value));
    }

    /// Like [`set`](Self::set), but adds to the amount.
    pub(super) fn add(&mut self, at: Time, amount: u64) {
        if amount > 0 {
            self.set(at, self.last() + amount);
        }
    }

    /// Returns the amount after all changes.
    pub(super) fn last(&self) -> u64 {
        self.0.last().map_or(0, |it| it.1)
    }

    /// Returns the amount without the changes at `at` and later.
    pub(super) fn before(&self, at: Time) -> u64 {
        self.split(at).0.last().map_or(0, |it| it.1)
    }

    /// Like [`before`](Self::before), but includes the first change at `at`. A count of threads
    /// that is taken at a handshake precedes the program's reaction to it.
    pub(super) fn at(&self, at: Time) -> u64 {
        let first = self.split(at).1.first().filter(|it| it.0 == at);
        first.map_or_else(|| self.before(at), |it| it.1)
    }

    /// Returns the lowest amount in a period. Short-lived threads or connections do not affect it.
    pub(super) fn lowest(&self, from: Time, until: Time) -> u64 {
        let changes = self.split(from).1.iter().take_while(|it| it.0 < until);
        changes.map(|it| it.1).fold(self.before(from), u64::min)
    }

    /// Iterates over the times at which the amount was higher than ever before.
    pub(super) fn peaks(&self) -> impl Iterator<Item = Time> {
        let mut highest = 0;
        self.0.iter().filter_map(move |&(at, value)| {
            let is_peak = value > highest;
            highest = highest.max(value);
            is_peak.then_some(at)
        })
    }

    fn split(&self, at: Time) -> (&[Change], &[Change]) {
        self.0.split_at(self.0.partition_point(|it| it.0 < at))
    }
}
