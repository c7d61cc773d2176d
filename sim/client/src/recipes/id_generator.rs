//! IdGenerator that are nobody else's: for names, for ids.
//!
//! # What it guarantees
//!
//! - **No number is given out twice**, whatever answers are lost. IdGenerator are drawn in blocks from a [`atomic_long`](super::atomic_long); a block
//!   of which it is not known whether it was drawn is nobody's.
//! - **The numbers of one [`IdGenerator`] grow**, and with blocks of one those of all do: who draws later has a greater one.
//!
//! IdGenerator are left out where a block was lost, or its client has gone.
//!
//! ```
//! # zabsim::check([1], |sim| async move {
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
//! # example.await.expect("nothing goes wrong");
//! # });
//! ```

use super::atomic_long::DistributedAtomicLong;
use crate::bugs::BreakableRules;
use crate::{Client, ClientError};
use std::ops::Range;
use zabsim_types::{RecipeStep, ZPath};

/// A source of numbers, named by a path.
pub struct IdGenerator {
    client: Client,
    path: ZPath,
    counter: DistributedAtomicLong,
    block: i64,
    /// What is left of the block.
    left: Range<i64>,
    /// Tells it from others of the same client, in the history.
    name: u64,
}

impl IdGenerator {
    /// The numbers at `path`, for this client, which draws so many at once.
    pub fn new(client: &Client, path: impl Into<ZPath>, block: u32) -> IdGenerator {
        let path = path.into();
        IdGenerator {
            client: client.clone(),
            counter: DistributedAtomicLong::new(client, path.clone()),
            path,
            block: i64::from(block.max(1)),
            left: 0..0,
            name: client.port().lock().name(),
        }
    }

    /// The next number. Fails if the session ends before there is one, and goes on in the next session.
    pub async fn next(&mut self) -> Result<i64, ClientError> {
        let bugs = self.client.bugs();
        let number = loop {
            if let Some(number) = self.left.next() {
                break number;
            }
            let end = match self.counter.add(self.block).await {
                Err(ClientError::ConnectionLoss { .. }) if !bugs.gives_up_lost_block() => {
                    self.counter.get().await?
                }
                // Perhaps it was drawn: nobody has it.
                Err(ClientError::ConnectionLoss { .. }) => continue,
                end => end?,
            };
            self.left = match bugs.keeps_blocks_apart() {
                true => end - self.block..end,
                false => end - self.block..end + 1,
            };
        };
        self.client.note(
            &self.path,
            RecipeStep::NumberDrawn {
                source: self.name,
                number,
            },
        );
        Ok(number)
    }
}
