//! Samples the sizes of a bursty scenario's data and load. Most runs stay within small limits, which
//! makes them cheap. Each limit is exceeded in a few runs, independently of the others.

use zabsim_simulator::Stream;

/// The names of nodes. Some are prefixes of others, sort on either side of `/`, differ only in
/// letter case, or look like the names that servers generate.
const NAMES: [&str; 12] = [
    "a",
    "a",
    "ab",
    "a.b",
    "a0",
    "A",
    "b",
    "a b",
    "é",
    "...",
    "zookeeper2",
    "a0000000001",
];

/// The sizes of values in bytes, around the limits of short length fields.
const VALUE_BYTES: [(u64, usize); 6] = [(8, 0), (40, 1), (8, 7), (2, 128), (2, 256), (1, 4_097)];

/// The sizes in some runs, with which a few unsynced records span several disk sectors.
const LARGE_VALUE_BYTES: [(u64, usize); 3] = [(1, 1), (2, 400), (1, 1_100)];

/// The probability, per 1,000, that a run exceeds one particular limit.
const EXCESS_PER_MILLE: u32 = 60;

/// The limits of one run.
pub(super) struct Shape {
    pub(super) names: Vec<String>,
    /// The maximum number of components of a path.
    pub(super) depth_max: usize,
    /// The additional probability, per 1,000, that a request continues from the latest path.
    pub(super) descent_per_mille: u32,
    /// The maximum number of operations in a `multi`.
    pub(super) multi_max: u64,
    /// The sizes of values in bytes, with their weights.
    value_bytes: &'static [(u64, usize)],
    /// The remaining number of values that exceed a 16-bit length.
    huge_values: u32,
    /// The length of one burst that has not happened yet, and that can exceed a server's queue.
    long_burst: Option<u64>,
}

impl Shape {
    pub(super) fn sample(stream: &mut Stream) -> Shape {
        let [
            is_long,
            is_wide,
            is_deep,
            has_long_multi,
            is_huge,
            has_long_burst,
        ] = [(); 6].map(|()| stream.per_mille(EXCESS_PER_MILLE));
        let count = stream.range((2, 4));
        let mut names = Vec::from_iter((0..count).map(|_| stream.pick(&NAMES).to_string()));
        names.extend(is_long.then(|| "n".repeat(300)));
        names.extend((0..100).filter(|_| is_wide).map(|it| format!("w{it}")));
        Shape {
            names,
            depth_max: if is_deep { 64 } else { 5 },
            descent_per_mille: if is_deep { 900 } else { 0 },
            multi_max: if has_long_multi { 40 } else { 5 },
            value_bytes: match stream.per_mille(250) {
                true => &LARGE_VALUE_BYTES,
                false => &VALUE_BYTES,
            },
            huge_values: if is_huge { 3 } else { 0 },
            long_burst: has_long_burst.then(|| *stream.pick(&[150, 400, 1_200])),
        }
    }

    /// Samples the number of requests in the next burst.
    pub(super) fn sample_burst(&mut self, stream: &mut Stream) -> u64 {
        let long = self.long_burst.take_if(|_| stream.per_mille(400));
        long.unwrap_or_else(|| stream.range((1, 30)))
    }

    pub(super) fn sample_value(&mut self, stream: &mut Stream) -> Vec<u8> {
        let is_huge = self.huge_values > 0 && stream.per_mille(100);
        self.huge_values -= u32::from(is_huge);
        let bytes = match is_huge {
            true => 66_000,
            false => stream.pick_weighted(self.value_bytes),
        };
        vec![*stream.pick(b"xy"); bytes]
    }
}
