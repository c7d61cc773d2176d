//! Seeds an MT19937 generator from an array, as Python's `random` does (Matsumoto and Nishimura,
//! 2002).

/// The number of words in the state, and in the key that Python takes from `getrandom`.
pub const WORDS: usize = 624;

/// Returns the state for a `key` of [`WORDS`] little-endian words.
pub fn seeded(key: &[u8]) -> Vec<u32> {
    let scramble = |word: u32, factor: u32| (word ^ word >> 30).wrapping_mul(factor);
    let mut state = vec![19_650_218];
    for index in 1..WORDS {
        state.push(scramble(state[index - 1], 1_812_433_253).wrapping_add(index as u32));
    }
    let mut key = (0..).zip(key.as_chunks().0);
    for index in (1..WORDS).cycle().take(2 * WORDS - 1) {
        let (factor, addend) = match key.next() {
            Some((position, word)) => (1_664_525, u32::from_le_bytes(*word).wrapping_add(position)),
            None => (1_566_083_941, (index as u32).wrapping_neg()),
        };
        state[index] = (state[index] ^ scramble(state[index - 1], factor)).wrapping_add(addend);
        if index == WORDS - 1 {
            state[0] = state[index];
        }
    }
    state[0] = 1 << 31;
    state
}
