//! Sequential specification of a counting semaphore.
//!
//! An acquisition is legal if enough permits are free. A release is legal if the client holds that
//! many permits. To model a semaphore whose permits any client may release, give all clients the
//! same number.
//!
//! Sources: Dijkstra, "Cooperating Sequential Processes", 1965; Curator's
//! `InterProcessSemaphoreV2`.

use crate::Spec;
use crate::trie::{Arrays, Name};

/// A semaphore whose permits are all initially free.
#[derive(Clone, Debug)]
pub struct Semaphore {
    permits: u32,
    /// The arena of arrays that hold each client's number of permits. Each number is stored minus
    /// one, wrapping, so that an unset entry means zero.
    held: Arrays,
}

/// An operation on a [`Semaphore`]: the client, and the number of permits.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum SemaphoreAction {
    /// The client acquired the permits.
    Acquire(u32, u32),
    /// The client released the permits.
    Release(u32, u32),
}

impl Semaphore {
    /// Creates a semaphore with `permits` permits, for clients numbered below `clients`.
    pub fn new(permits: u32, clients: usize) -> Semaphore {
        Semaphore {
            permits,
            held: Arrays::new(clients),
        }
    }
}

impl Spec for Semaphore {
    /// The number of free permits, and the permits that each client holds.
    type State = (u32, Name);
    type Action = SemaphoreAction;

    fn initial(&mut self) -> (u32, Name) {
        (self.permits, self.held.empty())
    }

    fn step(
        &mut self,
        (free, held): (u32, Name),
        action: &SemaphoreAction,
        _known: bool,
    ) -> Option<(u32, Name)> {
        let (SemaphoreAction::Acquire(client, count) | SemaphoreAction::Release(client, count)) =
            *action;
        let before = self.held.get(held, client).wrapping_add(1);
        let (free, after) = match action {
            SemaphoreAction::Acquire(..) => (free.checked_sub(count)?, before + count),
            SemaphoreAction::Release(..) => {
                let after = before.checked_sub(count)?;
                (free + count, after)
            }
        };
        Some((free, self.held.with(held, client, after.wrapping_sub(1))))
    }

    fn is_pure(&self, _action: &SemaphoreAction, _known: bool) -> bool {
        false
    }

    fn bytes(&self) -> usize {
        self.held.bytes()
    }
}
