//! Claims: a program's declaration that it holds a resource exclusively.
//!
//! The `one-holder` check verifies that no two claims on a resource overlap in virtual time. Use
//! claims to test your own lock or election. The recipes in this crate need no claims, because
//! dedicated checks cover them.

use crate::{Activity, Client, Command, Port, Sharing};
use std::panic::Location;
use std::sync::Arc;
use std::time::Duration;
use zabsim_types::{ClaimEnd, SessionId, Time};

/// A program's claim to hold a resource. Dropping it ends the claim, unless a later call has
/// renewed the claim.
#[must_use = "the claim ends when this value is dropped"]
pub struct Claim {
    /// `None` in production, where nothing checks a claim.
    _open: Option<OpenClaim>,
}

struct OpenClaim {
    port: Port,
    /// The name of the claimed resource.
    what: Arc<str>,
    /// Distinguishes this value from the client's other claims on the resource.
    number: u64,
}

impl Client {
    /// Declares that this program holds `what` from now on. Call it before acting as the holder,
    /// and drop the result afterward.
    #[track_caller]
    pub fn claim(&self, what: &str) -> Claim {
        self.claim_until(what, ClaimEnd::ByWord, Sharing::Exclusive)
    }

    /// Like [`Client::claim`], for a reader. The claim may overlap other shared claims, but no
    /// exclusive one.
    #[track_caller]
    pub fn claim_shared(&self, what: &str) -> Claim {
        self.claim_until(what, ClaimEnd::ByWord, Sharing::Shared)
    }

    /// Like [`Client::claim`], for one permit of a resource that allows this number of `holders`.
    #[track_caller]
    pub fn claim_one_of(&self, what: &str, holders: u32) -> Claim {
        self.claim_until(what, ClaimEnd::ByWord, Sharing::Counted(holders))
    }

    /// Like [`Client::claim`], but the claim is a lease that ends after `lease` unless renewed by
    /// another call.
    #[track_caller]
    pub fn claim_for(&self, what: &str, lease: Duration) -> Claim {
        self.claim_until(
            what,
            ClaimEnd::After(Time::micros(lease)),
            Sharing::Exclusive,
        )
    }

    /// Like [`Client::claim`], but the claim also ends with the current session. Use it when an
    /// ephemeral node alone confers ownership.
    #[track_caller]
    pub fn claim_in_session(&self, what: &str) -> Claim {
        match self.session() {
            SessionId::NONE => self.claim(what),
            session => self.claim_until(what, ClaimEnd::WithSession(session), Sharing::Exclusive),
        }
    }

    /// Starts a claim on `what` that lasts until it is dropped, or until `end` at the latest.
    #[track_caller]
    fn claim_until(&self, what: &str, end: ClaimEnd, sharing: Sharing) -> Claim {
        let mut inner = self.port().lock();
        if inner.is_in_production() {
            return Claim { _open: None };
        }
        let what = Arc::<str>::from(what);
        inner.note_place(Activity::Claims);
        let number = inner.next_untraced_id();
        inner.latest_claims.insert(what.clone(), number);
        inner
            .claim_places
            .insert(what.clone(), (Location::caller(), sharing));
        inner.queue_command(Command::Claim {
            what: what.clone(),
            end: Some(end),
        });
        let port = self.port().clone();
        Claim {
            _open: Some(OpenClaim { port, what, number }),
        }
    }
}

impl Port {
    /// Returns the line of code that has most recently claimed `what`, and that claim's sharing.
    #[doc(hidden)]
    pub fn place_of_claim(&self, what: &Arc<str>) -> Option<(&'static Location<'static>, Sharing)> {
        self.lock().claim_places.get(what).copied()
    }
}

impl Drop for OpenClaim {
    fn drop(&mut self) {
        let (mut inner, what) = (self.port.lock(), self.what.clone());
        if inner.latest_claims.get(&what) == Some(&self.number) {
            inner.latest_claims.remove(&what);
            inner.queue_command(Command::Claim { what, end: None });
        }
    }
}
