//! A reentrant, revocable [`lock`](super::lock).
//!
//! # Guarantees
//!
//! - All guarantees of a plain lock, including fencing tokens.
//! - **The holder reacquires the lock immediately,** with the same token. The lock is released when
//!   the last [`Held`] is dropped. If the lock was lost with its session, the next acquisition
//!   queues again.
//! - **Revocation is cooperative.** A request only resolves [`Held::revocation_requested`], and the
//!   holder decides when to release. The requester waits in the queue like any other contender.
//!
//! Clones of a [`ReentrantLock`] count as the same holder. Create a separate `ReentrantLock` for
//! each client or task that must exclude the others.
//!
//! ```
//! # zabsim::simulate([1], |sim| async move {
//! # let example = async {
//! use zabsim_client::{join, recipes::reentrant::ReentrantLock};
//!
//! let client = sim.connect().await;
//! let slow = ReentrantLock::new(&client, "/press");
//! let urgent = ReentrantLock::new(&client, "/press");
//! let outer = slow.acquire().await?;
//! let inner = slow.acquire().await?;
//! assert_eq!(outer.token(), inner.token());
//! drop(inner);
//!
//! let give_back = async {
//!     outer.revocation_requested().await?;
//!     drop(outer);
//!     Ok::<(), zabsim_client::ClientError>(())
//! };
//! let (given, taken) = join(give_back, urgent.acquire_revoking()).await;
//! given?;
//! assert!(taken?.is_certain());
//! # Ok::<(), zabsim_client::ClientError>(())
//! # };
//! # example.await.expect("the example succeeds");
//! # Ok(())
//! # });
//! ```

use super::lock::{Guard, Lock};
use super::logged_call::{logged, unspecified};
use super::retry::wait_for_read_write;
use super::wait_queue::first_contender;
use crate::IntoPath;
use crate::bugs::BreakableRules;
use crate::port::{HoldKind, child_path};
use crate::{Client, ClientError, Either, Watched};
use std::future::poll_fn;
use std::ops::Deref;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::task::{Poll, Waker};
use zabsim_types::ErrorCode;
use zabsim_types::api_log::Method;

/// A handle to the reentrant lock at a path. Clones count as the same holder.
#[derive(Clone)]
pub struct ReentrantLock {
    client: Client,
    lock: Lock,
    state: Arc<Mutex<SharedState>>,
    /// Identifies this handle and its clones in the API log.
    log_id: u64,
}

/// The state shared by the clones of a lock.
#[derive(Default)]
struct SharedState {
    /// The guard of the underlying lock, which stays alive while any `Held` exists.
    guard: Weak<Guard>,
    /// Whether one clone is acquiring the lock on behalf of all.
    is_acquiring: bool,
    /// The tasks that wait for the acquiring clone.
    waiting: Vec<Waker>,
}

/// The right to acquire the lock on behalf of all clones. Dropping it wakes the other clones, one
/// of which takes over if the acquisition failed.
struct Acquirer<'a>(&'a ReentrantLock);

impl Drop for Acquirer<'_> {
    fn drop(&mut self) {
        let mut state = self.0.lock_state();
        state.is_acquiring = false;
        state.waiting.drain(..).for_each(Waker::wake);
    }
}

impl ReentrantLock {
    /// Returns a handle to the lock at `path`.
    pub fn new(client: &Client, path: impl IntoPath) -> ReentrantLock {
        ReentrantLock {
            client: client.clone(),
            lock: Lock::new(client, path),
            state: Arc::default(),
            log_id: client.port().lock().next_untraced_id(),
        }
    }

    /// Waits for the lock, unless this handle or a clone already holds it. Fails like
    /// [`Lock::acquire`].
    pub async fn acquire(&self) -> Result<Held, ClientError> {
        let (method, path) = (Method::AcquireReentrant(self.log_id), self.lock.path());
        logged(
            &self.client,
            method,
            path,
            unspecified,
            self.share_or_queue(),
        )
        .await
    }

    async fn share_or_queue(&self) -> Result<Held, ClientError> {
        let guard = match self.held_or_acquirer().await {
            Either::First(guard) => guard,
            Either::Second(_acquirer) => self.share_guard(self.lock.acquire().await?),
        };
        let client = self.client.clone();
        Ok(Held { client, guard })
    }

    /// Waits until no other clone is acquiring the lock. Returns the shared guard if the lock is
    /// held, and otherwise the right to acquire it.
    async fn held_or_acquirer(&self) -> Either<Arc<Guard>, Acquirer<'_>> {
        poll_fn(|cx| {
            if let Some(guard) = self.current_guard()
                && self.client.bugs().shares_reentrant_hold()
            {
                return Poll::Ready(Either::First(guard));
            }
            let mut state = self.lock_state();
            if state.is_acquiring {
                state.waiting.push(cx.waker().clone());
                return Poll::Pending;
            }
            state.is_acquiring = true;
            Poll::Ready(Either::Second(Acquirer(self)))
        })
        .await
    }

    /// Like [`ReentrantLock::acquire`], but first asks the current holder to release the lock.
    pub async fn acquire_revoking(&self) -> Result<Held, ClientError> {
        if self.current_guard().is_none() {
            self.request_revocation().await?;
        }
        // This injected bug takes the lock without waiting for the holder to release it.
        if !self.client.bugs().waits_after_revocation() {
            let _taken = self.share_guard(self.lock.acquire_unchecked().await?);
            return self.acquire().await;
        }
        self.acquire().await
    }

    /// Returns the shared guard, or `None` if the lock is not held or its session has ended.
    fn current_guard(&self) -> Option<Arc<Guard>> {
        let guard = self.lock_state().guard.upgrade();
        guard.filter(|guard| !guard.is_over())
    }

    /// Makes the guard of a newly acquired lock available to all clones.
    fn share_guard(&self, guard: Guard) -> Arc<Guard> {
        let guard = Arc::new(guard);
        self.lock_state().guard = Arc::downgrade(&guard);
        guard
    }

    fn lock_state(&self) -> MutexGuard<'_, SharedState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Asks the current holder, if any, to release the lock. The request is a write to the holder's
    /// node.
    async fn request_revocation(&self) -> Result<(), ClientError> {
        let path = self.lock.path();
        loop {
            let result = match self.client.get_children(path.clone()).await {
                Err(ClientError::Service(ErrorCode::NoNode)) => return Ok(()),
                Ok(names) => match first_contender(&names, HoldKind::Lock) {
                    Some(holder) => {
                        let result =
                            self.client
                                .set_data(child_path(path, holder), "asked back", -1);
                        result.await.map(drop)
                    }
                    None => Ok(()),
                },
                Err(error) => Err(error),
            };
            match result {
                Ok(()) => return Ok(()),
                // The holder may have released the lock, so list the queue again and ask the new
                // holder.
                Err(
                    ClientError::Service(ErrorCode::NoNode) | ClientError::ConnectionLoss { .. },
                ) => {}
                Err(ClientError::Service(ErrorCode::NotReadOnly)) => {
                    wait_for_read_write(&self.client).await;
                }
                Err(error) => return Err(error),
            }
        }
    }
}

/// One acquisition of a [`ReentrantLock`]. The lock is released when the last one is dropped.
pub struct Held {
    client: Client,
    guard: Arc<Guard>,
}

impl Held {
    /// Resolves when another contender asks this holder to release the lock.
    pub async fn revocation_requested(&self) -> Result<(), ClientError> {
        loop {
            match self.client.get_data_watch(self.node().clone()).await {
                // The holder's node has no data until a contender writes a request to it.
                Ok(((Some(_), _), _)) => return Ok(()),
                Ok((_, changed)) => {
                    if let Watched::SessionEnded = changed.await {
                        return Err(ClientError::SessionExpired);
                    }
                }
                Err(ClientError::ConnectionLoss { .. }) => {}
                Err(error) => return Err(error),
            }
        }
    }
}

impl Deref for Held {
    type Target = Guard;

    fn deref(&self) -> &Guard {
        &self.guard
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        let mut port = self.client.port().lock();
        // This injected bug deletes the lock's node while other acquisitions still exist. Normally
        // the node is deleted when the shared guard is dropped.
        if !port.bugs.last_release_frees_lock() && Arc::strong_count(&self.guard) > 1 {
            let (path, guid) = (self.guard.node().clone(), port.next_guid());
            port.discard("/".into(), guid, Some(path), false);
        }
    }
}
