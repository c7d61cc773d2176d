//! A semaphore: so many permits, each for one at a time.
//!
//! # What it guarantees
//!
//! - **No more permits than there are**, as far as the service is concerned: at none of its states do more clients hold one. What a
//!   client may believe that was paused is said at [`lock`](super::lock).
//! - **Whoever stops waiting stands in nobody's way**, and a permit that was given out without the client hearing of it comes back
//!   (CURATOR-315, CURATOR-462): a permit's node is a contender's like any other.
//! - **In order, and no herd.** Who wants a permit takes a lock first, and waits for a free one under it: only this one is woken when
//!   a permit comes back. Whoever takes one without the lock can count the same free permit as another (kazoo #213); here the place
//!   in the line decides, and the lock is there for the herd alone.
//!
//! All clients must name the same number. Tokens say who came first, and are no use as fencing tokens: the holders are several.
//!
//! ```
//! # zabsim::check([1], |sim| async move {
//! # let example = async {
//! use zabsim_client::recipes::semaphore::Semaphore;
//!
//! let client = sim.connect().await;
//! let downloads = Semaphore::new(&client, "/downloads", 2);
//! let (one, other) = (downloads.acquire().await?, downloads.acquire().await?);
//! assert!(downloads.try_acquire().await?.is_none());
//!
//! one.release().await?;
//! assert!(downloads.try_acquire().await?.is_some());
//! other.release().await?;
//! # Ok::<(), zabsim_client::ClientError>(())
//! # };
//! # example.await.expect("nothing goes wrong");
//! # });
//! ```

use super::contender::Contender;
use super::lock::{Guard, Lock};
use crate::bugs::BreakableRules;
use crate::port::{Contest, child};
use crate::{Client, ClientError};
use zabsim_types::ZPath;

/// A semaphore, named by a path. Cheap to make, and may be used again and again.
#[derive(Clone)]
pub struct Semaphore {
    client: Client,
    /// The permits that are taken.
    permits: ZPath,
    /// Whose turn it is to wait for one.
    turn: Lock,
    most: u32,
}

impl Semaphore {
    /// The semaphore at `path` with so many permits, one at least.
    pub fn new(client: &Client, path: impl Into<ZPath>, permits: u32) -> Semaphore {
        let path = path.into();
        Semaphore {
            client: client.clone(),
            permits: child(&path, "permits"),
            turn: Lock::new(client, child(&path, "turn")),
            most: permits.max(1),
        }
    }

    /// Waits for a permit, through lost connections. Fails with [`ClientError::SessionExpired`] if the session ends first.
    pub async fn acquire(&self) -> Result<Guard, ClientError> {
        let _turn = self.turn.acquire().await?;
        let holder = self.enter().await?.first().await?;
        Ok(Guard { holder })
    }

    /// Takes a permit if one is free that nobody waits for.
    pub async fn try_acquire(&self) -> Result<Option<Guard>, ClientError> {
        if !self.client.bugs().tries_permit_in_line() {
            return self.count_and_take().await;
        }
        // Without a turn: who does not wait is woken by nobody, and the place in the line decides.
        let holder = self.enter().await?.first_now().await?;
        Ok(holder.map(|holder| Guard { holder }))
    }

    /// As kazoo did: what was counted may be taken by the time it is.
    async fn count_and_take(&self) -> Result<Option<Guard>, ClientError> {
        let taken = self.client.get_children(self.permits.clone()).await;
        if taken.is_ok_and(|taken| taken.len() >= self.most as usize) {
            return Ok(None);
        }
        let holder = self.enter().await?.unasked().await?;
        Ok(Some(Guard { holder }))
    }

    async fn enter(&self) -> Result<Contender, ClientError> {
        let contest = Contest::Permit { most: self.most };
        Contender::enter(&self.client, &self.permits, contest, None).await
    }
}
