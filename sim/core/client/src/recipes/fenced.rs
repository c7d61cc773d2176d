//! A resource outside ZooKeeper that is protected by fencing tokens.
//!
//! The resource remembers the highest token that it has seen and rejects lower ones. A lock alone
//! cannot make side effects exclusive: a holder that is paused past its session timeout resumes and
//! assumes that it still holds the lock (CURATOR-537).

use crate::Client;
use crate::IntoPath;
use crate::bugs::BreakableRules;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use zabsim_types::{RecipeStep, ZPath, Zxid};

/// The error for a write whose fencing token is lower than one already seen.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct StaleToken {
    /// The rejected token.
    pub token: Zxid,
    /// The highest token that the resource has seen.
    pub newest: Zxid,
}

impl fmt::Display for StaleToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let StaleToken { token, newest } = self;
        write!(
            f,
            "stale fencing token {token}: the resource has already seen {newest}"
        )
    }
}

impl std::error::Error for StaleToken {}

/// A resource that checks fencing tokens. Clones refer to the same resource, and all clients in a
/// run may share it.
///
/// ```
/// use zabsim_client::{Port, recipes::fenced::FencedResource};
/// use zabsim_types::Zxid;
///
/// let (slow, quick) = (Port::new(1).client(), Port::new(2).client());
/// let resource = FencedResource::new("/locks/ledger");
/// assert!(resource.write(&slow, Zxid::new(1, 4)).is_ok());
/// assert!(resource.write(&quick, Zxid::new(1, 9)).is_ok());
/// assert!(resource.write(&slow, Zxid::new(1, 4)).is_err());
/// assert_eq!(resource.writes(), 2);
/// ```
#[derive(Clone, Debug)]
pub struct FencedResource {
    /// The path of the lock or election that guards the resource.
    object: ZPath,
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    /// The highest token accepted so far.
    newest: Zxid,
    /// The number of accepted writes.
    writes: u64,
    /// The number of rejected writes.
    refused: u64,
}

impl FencedResource {
    /// Returns a resource guarded by the lock or election at path `object`.
    pub fn new(object: impl IntoPath) -> FencedResource {
        FencedResource {
            object: object.into_path(),
            state: Arc::default(),
        }
    }

    /// Attempts a write with `token`, and records the attempt and its result in `client`'s history.
    pub fn write(&self, client: &Client, token: Zxid) -> Result<(), StaleToken> {
        let accepts_stale = !client.bugs().refuses_stale_tokens();
        let result = self.check_token(token, accepts_stale);
        client.record_step(
            &self.object,
            RecipeStep::FencedWrite {
                token,
                accepted: result.is_ok(),
            },
        );
        result
    }

    /// Accepts or rejects a write with `token`. Only an injected bug sets `accepts_stale`.
    fn check_token(&self, token: Zxid, accepts_stale: bool) -> Result<(), StaleToken> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        if token < state.newest && !accepts_stale {
            state.refused += 1;
            let newest = state.newest;
            return Err(StaleToken { token, newest });
        }
        state.newest = token;
        state.writes += 1;
        Ok(())
    }

    /// Returns the highest token seen.
    pub fn newest(&self) -> Zxid {
        self.state
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .newest
    }

    /// Returns the number of accepted writes.
    pub fn writes(&self) -> u64 {
        self.state
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .writes
    }

    /// Returns the number of rejected writes.
    pub fn refused(&self) -> u64 {
        self.state
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .refused
    }
}
