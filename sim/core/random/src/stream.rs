//! Random streams, and their sampling methods.
//!
//! A stream is keyed by `(seed, purpose, index)`. Each link, disk, client and fault has its own
//! stream, so removing one fault does not change any other random choice. This allows a failing run
//! to be shrunk.
//!
//! The generator is ChaCha8, seeded with the XXH3 hash of the key. Sampling is implemented here
//! because a library's distributions can change between versions, which would change the run of
//! every seed.
//!
//! At a *branch point*, the run changes its seed, so every stream must change. The clients' futures
//! own some streams, and the simulator cannot reach those. Each stream therefore checks a
//! thread-local counter before it generates a number, and rekeys itself if the seed has changed.

use rand::rngs::ChaCha8Rng;
use rand::{Rng, SeedableRng};
use std::cell::Cell;
use xxhash_rust::xxh3::xxh3_128_with_seed;

/// The replacement of a stream after a branch point. The index is the old stream's next number.
/// Changing this name changes runs.
const BRANCH: &str = "branch";

thread_local! {
    /// The number of times that this thread's run has changed its seed.
    static GENERATION: Cell<u32> = const { Cell::new(0) };
    /// The seed after the latest change.
    static BRANCH_SEED: Cell<u64> = const { Cell::new(0) };
}

/// Makes the later numbers of every stream on this thread depend on `seed`. That includes streams
/// that do not exist yet.
pub fn reseed_streams(seed: u64) {
    GENERATION.set(GENERATION.get() + 1);
    BRANCH_SEED.set(seed);
}

/// Returns a stream with the same future numbers as `stream`, for a checkpoint.
pub fn duplicate_stream(stream: &Stream) -> Stream {
    Stream {
        rng: ChaCha8Rng::deserialize_state(&stream.rng.serialize_state()),
        generation: stream.generation,
    }
}

/// A named stream of random numbers. It is not `Clone`, because a copy would repeat its numbers.
#[derive(Debug)]
pub struct Stream {
    rng: ChaCha8Rng,
    /// The value of `GENERATION` for which `rng` is keyed.
    generation: u32,
}

impl Stream {
    /// Creates the stream keyed by `(seed, purpose, index)`.
    pub fn new(seed: u64, purpose: &'static str, index: u64) -> Stream {
        let mut key = [0u8; 32];
        for (half, salt) in key.as_chunks_mut::<16>().0.iter_mut().zip([0u64, 1]) {
            let mut name = Vec::with_capacity(purpose.len() + 24);
            name.extend_from_slice(&seed.to_le_bytes());
            name.extend_from_slice(&index.to_le_bytes());
            name.extend_from_slice(&(purpose.len() as u64).to_le_bytes());
            name.extend_from_slice(purpose.as_bytes());
            half.copy_from_slice(&xxh3_128_with_seed(&name, salt).to_le_bytes());
        }
        Stream {
            rng: ChaCha8Rng::from_seed(key),
            generation: 0,
        }
    }

    /// Keys the stream with the seed of the run's current branch.
    #[cold]
    fn follow_branch(&mut self) {
        let index = self.rng.next_u64();
        *self = Stream::new(BRANCH_SEED.get(), BRANCH, index);
        self.generation = GENERATION.get();
    }

    /// Returns 64 random bits.
    #[inline]
    pub fn next_u64(&mut self) -> u64 {
        if self.generation != GENERATION.get() {
            self.follow_branch();
        }
        self.rng.next_u64()
    }

    /// Samples uniformly from `0..n`.
    ///
    /// # Panics
    /// Panics if `n` is zero.
    #[inline]
    pub fn below(&mut self, n: u64) -> u64 {
        assert!(n > 0, "the upper bound must be positive");
        // Lemire, "Fast Random Integer Generation in an Interval" (2019). The result is the high
        // half of the product, and the low half identifies the few samples to reject for bias.
        let mut product = u128::from(self.next_u64()) * u128::from(n);
        if (product as u64) < n {
            let threshold = n.wrapping_neg() % n;
            while (product as u64) < threshold {
                product = u128::from(self.next_u64()) * u128::from(n);
            }
        }
        (product >> 64) as u64
    }

    /// Samples uniformly from `min..=max`. Consumes no randomness if the bounds are equal.
    ///
    /// # Panics
    /// Panics if `min` is greater than `max`.
    #[inline]
    pub fn range(&mut self, (min, max): (u64, u64)) -> u64 {
        assert!(min <= max, "the range {min} to {max} is empty");
        if min == max {
            return min;
        }
        match (max - min).checked_add(1) {
            Some(width) => min + self.below(width),
            None => self.next_u64(),
        }
    }

    /// Returns `true` with probability `p` / 1,000.
    #[inline]
    pub fn per_mille(&mut self, p: u32) -> bool {
        self.below(1000) < u64::from(p)
    }

    /// Picks an element uniformly.
    ///
    /// # Panics
    /// Panics if `from` is empty.
    pub fn pick<'a, T>(&mut self, from: &'a [T]) -> &'a T {
        &from[self.below(from.len() as u64) as usize]
    }

    /// Samples a value from `(weight, value)` pairs, with a probability proportional to its weight.
    ///
    /// # Panics
    /// Panics if no weight is positive.
    pub fn pick_weighted<T: Copy>(&mut self, choices: &[(u64, T)]) -> T {
        let mut point = self.below(choices.iter().map(|(weight, _)| weight).sum());
        for (weight, value) in choices {
            if point < *weight {
                return *value;
            }
            point -= weight;
        }
        panic!("no choice has a positive weight")
    }

    /// Shuffles `items` uniformly (Fisher-Yates).
    pub fn shuffle<T>(&mut self, items: &mut [T]) {
        for last in (1..items.len()).rev() {
            items.swap(last, self.below(last as u64 + 1) as usize);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Pins exact values, because a library update that changed them would change every seed's run.
    #[test]
    fn a_named_stream_has_stable_output() {
        let mut stream = Stream::new(7, "link latency", 3);
        let first: Vec<u64> = (0..3).map(|_| stream.next_u64()).collect();
        assert_eq!(
            first,
            [14008019576642145512, 7617666349279882618, 65159718363183790]
        );
        let below: Vec<u64> = (0..5).map(|_| stream.below(10)).collect();
        assert_eq!(below, [6, 2, 2, 6, 3]);
    }

    #[test]
    fn seed_purpose_and_index_each_change_the_stream() {
        let first = |seed, purpose, index| Stream::new(seed, purpose, index).next_u64();
        let names = [
            first(1, "disk", 1),
            first(2, "disk", 1),
            first(1, "clock", 1),
            first(1, "disk", 2),
            first(1, "", 1),
        ];
        for (i, a) in names.iter().enumerate() {
            assert!(!names[..i].contains(a));
        }
    }

    #[test]
    fn samples_are_in_range_and_roughly_uniform() {
        let mut stream = Stream::new(1, "test", 0);
        let mut seen = [0u32; 7];
        for _ in 0..7_000 {
            seen[stream.range((3, 9)) as usize - 3] += 1;
        }
        assert!(
            seen.iter().all(|&times| (800..1200).contains(&times)),
            "{seen:?}"
        );
        assert_eq!(stream.range((5, 5)), 5);
        stream.range((0, u64::MAX));
        let heads = (0..10_000).filter(|_| stream.per_mille(250)).count();
        assert!((2_300..2_700).contains(&heads), "{heads}");
        let mut order: Vec<u32> = (0..50).collect();
        stream.shuffle(&mut order);
        assert_ne!(order, (0..50).collect::<Vec<_>>());
        order.sort_unstable();
        assert_eq!(order, (0..50).collect::<Vec<_>>());
    }
}
