//! A seeded random number generator (SplitMix64).

/// A stream of random numbers. Each purpose has its own stream, so that using one stream does not
/// change the others.
pub struct Random(u64);

/// The increment of SplitMix64, which is 2^64 divided by the golden ratio.
const GOLDEN_RATIO: u64 = 0x9e37_79b9_7f4a_7c15;

impl Random {
    /// Creates a stream. `purpose` distinguishes the streams that share a seed.
    pub fn new(seed: u64, purpose: u64) -> Self {
        Self((seed ^ purpose.wrapping_mul(GOLDEN_RATIO)).wrapping_add(GOLDEN_RATIO))
    }

    /// Hashes two numbers.
    pub fn mix(seed: u64, value: u64) -> u64 {
        Self::new(seed, value).next()
    }

    /// Returns the argument of [`Self::advanced_by`] that leads from `earlier` to this state.
    pub fn distance_from(&self, earlier: &Self) -> u64 {
        self.0.wrapping_sub(earlier.0)
    }

    pub fn advanced_by(self, distance: u64) -> Self {
        Self(self.0.wrapping_add(distance))
    }

    pub fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(GOLDEN_RATIO);
        let x = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let x = (x ^ (x >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        x ^ (x >> 31)
    }

    /// Samples an inclusive range.
    pub fn between(&mut self, (min, max): (u64, u64)) -> u64 {
        min + ((u128::from(self.next()) * (u128::from(max.saturating_sub(min)) + 1)) >> 64) as u64
    }

    /// Generates bytes. The stream advances by one number regardless of `length`.
    pub fn bytes(&mut self, length: usize) -> Vec<u8> {
        // Take the bytes from a derived stream. Its `purpose`, 3, is arbitrary.
        let mut source = Self::new(self.next(), 3);
        let mut bytes = Vec::with_capacity(length.next_multiple_of(8));
        while bytes.len() < length {
            bytes.extend_from_slice(&source.next().to_le_bytes());
        }
        bytes.truncate(length);
        bytes
    }
}
