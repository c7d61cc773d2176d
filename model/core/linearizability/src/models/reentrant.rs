//! Sequential specification of a reentrant mutex, with optional fencing tokens.
//!
//! The holder may acquire the lock again, and the lock is free once every acquisition has been
//! released. Acquiring a free lock must return a token greater than all earlier ones. A nested
//! acquisition may repeat the current token.
//!
//! Sources: `java.util.concurrent.locks.ReentrantLock`, Curator's `InterProcessMutex` and
//! Hazelcast's `FencedLock`.

use crate::Spec;

/// A reentrant mutex that is initially free.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
#[non_exhaustive]
pub struct ReentrantMutex;

/// An operation on a [`ReentrantMutex`]. The first field of each variant identifies the client.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum ReentrantAction {
    /// The client acquired the lock, and received this fencing token if there is one.
    Acquire(u32, Option<i64>),
    /// The client released one of its acquisitions.
    Release(u32),
}

/// The state of a [`ReentrantMutex`].
#[derive(Clone, Copy, PartialEq, Eq, Hash, Default, Debug)]
pub struct ReentrantState {
    /// `None` if the lock is free.
    holder: Option<u32>,
    /// The number of acquisitions that the holder has not released.
    hold_count: u32,
    /// The greatest token returned so far.
    token: Option<i64>,
}

impl Spec for ReentrantMutex {
    type State = ReentrantState;
    type Action = ReentrantAction;

    fn initial(&mut self) -> ReentrantState {
        ReentrantState::default()
    }

    fn step(
        &mut self,
        state: ReentrantState,
        action: &ReentrantAction,
        known: bool,
    ) -> Option<ReentrantState> {
        match *action {
            ReentrantAction::Acquire(client, token) => {
                let token = token.filter(|_| known);
                let is_legal = match state.holder {
                    None => token.is_none() || token > state.token,
                    Some(holder) => holder == client && (token.is_none() || token >= state.token),
                };
                is_legal.then(|| ReentrantState {
                    holder: Some(client),
                    hold_count: state.hold_count + 1,
                    token: token.or(state.token),
                })
            }
            ReentrantAction::Release(client) => {
                (state.holder == Some(client)).then(|| ReentrantState {
                    holder: state.holder.filter(|_| state.hold_count > 1),
                    hold_count: state.hold_count - 1,
                    token: state.token,
                })
            }
        }
    }

    fn is_pure(&self, _action: &ReentrantAction, _known: bool) -> bool {
        false
    }
}
