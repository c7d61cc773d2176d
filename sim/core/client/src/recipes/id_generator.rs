//! A generator of unique IDs.
//!
//! # Guarantees
//!
//! - **No ID is issued twice,** even if replies are lost. IDs are allocated in blocks from an
//!   [`atomic_long`](super::atomic_long). A block is not used if the outcome of its allocation is
//!   unknown.
//! - **The IDs of one [`IdGenerator`] increase.** With a block size of 1, IDs also increase across
//!   all generators.
//!
//! The sequence has gaps where a block was skipped, or where a client stopped before using all of
//! its block.
//!
//! ```
//! # zabsim::simulate([1], |sim| async move {
//! # let example = async {
//! use zabsim_client::recipes::id_generator::IdGenerator;
//!
//! let client = sim.connect().await;
//! let mut orders = IdGenerator::new(&client, "/numbers/orders", 100);
//! let mut others = IdGenerator::new(&client, "/numbers/orders", 100);
//! assert_eq!((orders.next().await?, others.next().await?), (0, 100));
//! assert_eq!(format!("order-{}", orders.next().await?), "order-1");
//! # Ok::<(), zabsim_client::ClientError>(())
//! # };
//! # example.await.expect("the example succeeds");
//! # Ok(())
//! # });
//! ```

use super::atomic_long::DistributedAtomicLong;
use super::logged_call::logged;
use crate::IntoPath;
use crate::bugs::BreakableRules;
use crate::{Client, ClientError};
use std::ops::Range;
use zabsim_types::api_log::{CallResult, Method};
use zabsim_types::{RecipeStep, ZPath};

/// A generator of unique IDs, backed by the counter at a path.
pub struct IdGenerator {
    client: Client,
    path: ZPath,
    counter: DistributedAtomicLong,
    block_size: i64,
    /// The unused IDs of the current block.
    unused: Range<i64>,
    /// Distinguishes this generator from the client's other generators in the history.
    id: u64,
}

impl IdGenerator {
    /// Returns a generator for the counter at `path` that allocates `block` IDs at a time. A
    /// `block` of 0 counts as 1.
    pub fn new(client: &Client, path: impl IntoPath, block: u32) -> IdGenerator {
        let path = path.into_path();
        IdGenerator {
            client: client.clone(),
            counter: DistributedAtomicLong::new(client, path.clone()),
            path,
            block_size: i64::from(block.max(1)),
            unused: 0..0,
            id: client.port().lock().next_id(),
        }
    }

    /// Returns the next ID. Fails if the session ends first, and can be called again in a new
    /// session.
    pub async fn next(&mut self) -> Result<i64, ClientError> {
        let meaning = |result: &Result<i64, ClientError>| match result {
            Ok(number) => CallResult::Id(*number),
            Err(_) => CallResult::Unspecified,
        };
        let (client, path) = (self.client.clone(), self.path.clone());
        let method = Method::NextId(self.block_size);
        logged(&client, method, &path, meaning, self.take_from_block()).await
    }

    /// Takes the next ID of the current block, after allocating a block if necessary.
    async fn take_from_block(&mut self) -> Result<i64, ClientError> {
        let bugs = self.client.bugs();
        let size = self.block_size + i64::from(!bugs.allocates_one_block());
        let number = loop {
            if let Some(number) = self.unused.next() {
                break number;
            }
            let end = match self.counter.add(size).await {
                Err(ClientError::ConnectionLoss { .. }) if !bugs.skips_lost_block() => {
                    self.counter.get().await?
                }
                // The block may or may not have been allocated, so skip it.
                Err(ClientError::ConnectionLoss { .. }) => continue,
                end => end?,
            };
            self.unused = match bugs.keeps_blocks_apart() {
                true => end - size..end,
                false => end - size..end + 1,
            };
        };
        self.client.record_step(
            &self.path,
            RecipeStep::NumberDrawn {
                source: self.id,
                number,
            },
        );
        Ok(number)
    }
}
