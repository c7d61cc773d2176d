//! Claims. A claim records that a client or program assumes that it holds a resource, so that
//! checks can verify mutual exclusion. `zabsim serve`, scenarios, tests and programs all use
//! claims.
//!
//! - A [`ClaimEvent`] names the resource, such as `leader`, and the holder, and starts or ends the
//!   claim. A simulated client is named like `client 3`. Other holders choose their names.
//! - A claim comes from a call (`client.claim("leader")`), a scenario (`claim` in `[[hold]]`,
//!   `claims` in `[[op]]`), a control command (`zabsim control claim leader app-1`) or a program's
//!   output.
//! - A claim ends on release, when its lease expires, or when the end of its session is committed
//!   ([`ClaimEnd`]). A crash of the holder also ends the claim. Repeating an active claim renews
//!   it.
//! - The check `one-holder` reports claims that overlap in virtual time.
//! - An overlap is shown, but is not a violation, while a holder is paused and for 100 ms afterward
//!   (set by `grace`). All holders get the same grace period when an operator ends a session.
//! - The built-in recipes, such as locks, record steps instead of claims. The checks of those steps
//!   are stricter, because they use the zxids that a holder has seen.

use crate::{SessionId, Time};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The start, renewal or release of a claim.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ClaimEvent {
    /// The name of the resource.
    pub what: Arc<str>,
    /// The name of the holder.
    pub who: Arc<str>,
    /// True to start or renew the claim, false to release it.
    pub held: bool,
    /// The lease duration in microseconds, or `None` if the claim does not expire.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lasts_us: Option<u64>,
    /// The holder's grace period after a pause in microseconds, or `None` for [`GRACE_US`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grace_us: Option<u64>,
    /// The output line that made the claim, if it came from a program.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub line: Option<Arc<str>>,
}

/// The default grace period: how long a holder may take after a pause to notice that it has lost
/// the resource, in microseconds.
pub const GRACE_US: u64 = 100_000;

/// The value of `grace_us` that exempts a claim from the check `one-holder`. It is used for claims
/// that allow several holders, and for claims that zabsim detects by polling the holder. The check
/// `holders` verifies those claims, with their real grace period.
pub const UNLIMITED_GRACE_US: u64 = u64::MAX;

/// When a claim ends if its holder does not release it first.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ClaimEnd {
    /// Only on an explicit release.
    #[default]
    ByWord,
    /// After a lease of this many microseconds.
    After(u64),
    /// When this session ends.
    WithSession(SessionId),
}

/// A period in which a holder could not observe events, such as a pause.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Unaware {
    /// The holder's name, or `None` for all holders.
    pub who: Option<Arc<str>>,
    /// The start of the period.
    pub from: Time,
    /// The end of the period.
    pub until: Time,
}
