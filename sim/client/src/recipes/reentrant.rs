//! A [`lock`](super::lock) that who holds it may take again, and that others may ask to have back.
//!
//! # What it guarantees
//!
//! - All that a lock does, fencing tokens included.
//! - **Who holds it takes it again at once**, under the same token, and gives it back with the last of its [`Held`]s. A hold that ended
//!   with its session is none: then the lock is taken anew.
//! - **Who is asked is told**, by a watch, and nothing else: [`Held::revocation_requested`] resolves, and the holder gives it back when it likes.
//!   Who asked waits in the line like everybody.
//!
//! Whoever shares a [`ReentrantLock`] holds it together: each client, or part of one that is to be kept from the others, makes its own.
//!
//! ```
//! # zabsim::check([1], |sim| async move {
//! # let example = async {
//! use zabsim_client::{join, recipes::reentrant::ReentrantLock};
//!
//! let client = sim.connect().await;
//! let (slow, hasty) = (ReentrantLock::new(&client, "/press"), ReentrantLock::new(&client, "/press"));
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
//! let (given, taken) = join(give_back, hasty.acquire_revoking()).await;
//! given?;
//! assert!(taken?.is_certain());
//! # Ok::<(), zabsim_client::ClientError>(())
//! # };
//! # example.await.expect("nothing goes wrong");
//! # });
//! ```

use super::after_lost_reply::past_read_only;
use super::contender::first_of;
use super::lock::{Guard, Lock};
use crate::bugs::BreakableRules;
use crate::port::{Contest, child};
use crate::{Client, ClientError, Either, Watched};
use std::future::poll_fn;
use std::ops::Deref;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::task::{Poll, Waker};
use zabsim_types::{ErrorCode, ZPath};

/// A lock that may be taken again, named by a path. Clones hold it together.
#[derive(Clone)]
pub struct ReentrantLock {
    client: Client,
    lock: Lock,
    hold: Arc<Mutex<Hold>>,
}

/// What those who share a lock know of it.
#[derive(Default)]
struct Hold {
    guard: Weak<Guard>,
    /// Whether one of them stands in the line for all.
    is_asked_for: bool,
    /// Who waits for what comes of that.
    waiting: Vec<Waker>,
}

/// Stands in the line for all who share the lock; if nothing came of it, another of them does.
struct Turn<'a>(&'a ReentrantLock);

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        let mut hold = self.0.hold();
        hold.is_asked_for = false;
        hold.waiting.drain(..).for_each(Waker::wake);
    }
}

impl ReentrantLock {
    /// The lock at `path`, for this client.
    pub fn new(client: &Client, path: impl Into<ZPath>) -> ReentrantLock {
        ReentrantLock {
            client: client.clone(),
            lock: Lock::new(client, path),
            hold: Arc::default(),
        }
    }

    /// Waits for the lock, unless it is held here already. Fails as [`Lock::acquire`] does.
    pub async fn acquire(&self) -> Result<Held, ClientError> {
        let guard = match self.held_or_turn().await {
            Either::First(guard) => guard,
            Either::Second(_turn) => self.keep(self.lock.acquire().await?),
        };
        let client = self.client.clone();
        Ok(Held { client, guard })
    }

    /// The hold that there is, or else the turn to ask for it, as soon as nobody else is about that.
    async fn held_or_turn(&self) -> Either<Arc<Guard>, Turn<'_>> {
        poll_fn(|cx| {
            if let Some(guard) = self.held() {
                return Poll::Ready(Either::First(guard));
            }
            let mut hold = self.hold();
            if hold.is_asked_for {
                hold.waiting.push(cx.waker().clone());
                return Poll::Pending;
            }
            hold.is_asked_for = true;
            Poll::Ready(Either::Second(Turn(self)))
        })
        .await
    }

    /// The same, and asks whoever else holds it now to give it back.
    pub async fn acquire_revoking(&self) -> Result<Held, ClientError> {
        if self.held().is_none() {
            self.ask_back().await?;
        }
        if !self.client.bugs().waits_after_revocation() {
            let _taken = self.keep(self.lock.acquire_unasked().await?);
            return self.acquire().await;
        }
        self.acquire().await
    }

    /// The hold that there is.
    fn held(&self) -> Option<Arc<Guard>> {
        let guard = self.hold().guard.upgrade();
        guard.filter(|guard| !guard.is_over())
    }

    fn keep(&self, guard: Guard) -> Arc<Guard> {
        let guard = Arc::new(guard);
        self.hold().guard = Arc::downgrade(&guard);
        guard
    }

    fn hold(&self) -> MutexGuard<'_, Hold> {
        self.hold.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn ask_back(&self) -> Result<(), ClientError> {
        let path = self.lock.path();
        loop {
            let asked = match self.client.get_children(path.clone()).await {
                Err(ClientError::Service(ErrorCode::NoNode)) => return Ok(()),
                Ok(names) => match first_of(&names, Contest::Lock) {
                    Some(holder) => {
                        let asked = self.client.set_data(child(path, holder), "asked back", -1);
                        asked.await.map(drop)
                    }
                    None => Ok(()),
                },
                Err(error) => Err(error),
            };
            match asked {
                Ok(()) => return Ok(()),
                // It has given it back by itself, and the next one may have it.
                Err(
                    ClientError::Service(ErrorCode::NoNode) | ClientError::ConnectionLoss { .. },
                ) => {}
                Err(ClientError::Service(ErrorCode::NotReadOnly)) => {
                    past_read_only(&self.client).await;
                }
                Err(error) => return Err(error),
            }
        }
    }
}

/// A lock that is held. It is given back when the last of a client's is dropped.
pub struct Held {
    client: Client,
    guard: Arc<Guard>,
}

impl Held {
    /// Resolves when somebody asks to have it back.
    pub async fn revocation_requested(&self) -> Result<(), ClientError> {
        loop {
            match self.client.get_data_watch(self.node().clone()).await {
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
        if !port.bugs.last_release_frees_lock() && Arc::strong_count(&self.guard) > 1 {
            let (path, guid) = (self.guard.node().clone(), port.guid());
            port.discard("/".into(), guid, Some(path), false);
        }
    }
}

/// Names of the first release.
#[doc(hidden)]
impl ReentrantLock {
    pub async fn demand(&self) -> Result<Held, ClientError> {
        self.acquire_revoking().await
    }
}

/// Names of the first release.
#[doc(hidden)]
impl Held {
    pub async fn asked_back(&self) -> Result<(), ClientError> {
        self.revocation_requested().await
    }
}
