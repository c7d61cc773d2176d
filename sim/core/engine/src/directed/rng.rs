//! The random numbers of a test's own code.

use super::sim::Sim;
use crate::spec::streams;
use std::convert::Infallible;
use xxhash_rust::xxh3::xxh3_64;
use zabsim_random::Stream;

/// A random number generator for the `rand` crate, from [`Sim::rng`].
#[derive(Debug)]
pub struct SimRng(Stream);

impl Sim {
    /// Returns a new random number generator that the seed determines.
    ///
    /// Each process has its own sequence of generators, so its numbers do not depend on what other
    /// processes do. A process that restarts gets new numbers.
    pub fn rng(&self) -> SimRng {
        let name = self.channel.current_name().unwrap_or_default();
        let index = xxh3_64(name.as_bytes()).wrapping_add(self.channel.next_stream());
        SimRng(Stream::new(self.seed(), streams::TEST_CODE, index))
    }
}

impl rand::TryRng for SimRng {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        Ok(self.0.next_u64() as u32)
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        Ok(self.0.next_u64())
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        for chunk in bytes.chunks_mut(8) {
            chunk.copy_from_slice(&self.0.next_u64().to_le_bytes()[..chunk.len()]);
        }
        Ok(())
    }
}
