//! Scripted holds (`[[hold]]`). At a given time, a client requests a lock or enters an election.
//! The client keeps the lock or leadership for a set duration, and writes to an external resource
//! with its fencing token at the start and at the end. To minimize a failing scenario, the shrinker
//! converts the `lock` and `election` workloads to holds.
//!
//! A hold can also be a plain *claim*, which sends no request. The client only records that it
//! holds the resource, regardless of its session. Together with explicit operations, this lets a
//! scenario model an application's own lock.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use zabsim_client::recipes::election::Election;
use zabsim_client::recipes::fenced::FencedResource;
use zabsim_client::recipes::lock::Lock;
use zabsim_client::{Client, ClientError, Either, SessionState, join_all, select};
use zabsim_types::{ErrorCode, Time, Zxid};

/// One scripted use of a lock, an election or a claim.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Hold {
    /// The 1-based client number.
    pub client: u32,
    /// When the client requests the hold, in microseconds of virtual time.
    pub at_us: u64,
    /// The kind of hold.
    pub recipe: Recipe,
    /// The path of the lock or election, or the name of the claimed resource.
    pub path: String,
    /// How long the client keeps the lock, leadership or claim once granted, in microseconds.
    pub for_us: u64,
}

/// The kind of a hold.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Recipe {
    /// The lock recipe.
    Lock,
    /// The leader election recipe.
    Election,
    /// A claim that involves no request to ZooKeeper.
    Claim,
}

impl Recipe {
    /// All kinds of hold.
    pub const ALL: [Recipe; 3] = [Recipe::Lock, Recipe::Election, Recipe::Claim];

    /// Returns the key of this kind in scenario files.
    pub const fn word(self) -> &'static str {
        match self {
            Recipe::Lock => "lock",
            Recipe::Election => "election",
            Recipe::Claim => "claim",
        }
    }
}

/// A client's pending holds. A slot becomes `None` when its hold starts.
pub(super) type HoldSlots = Vec<Option<ScriptedHold>>;

/// A hold with the state that its client needs to execute it.
pub(super) struct ScriptedHold {
    pub(super) hold: Hold,
    /// The external resource that the client writes to.
    pub(super) resource: FencedResource,
    pub(super) record: HoldRecord,
}

/// The record of one hold: a shared handle to its [`Spans`], which grow during the run.
#[derive(Clone, Default)]
pub struct HoldRecord(Arc<Mutex<Spans>>);

/// The periods in which the client held the lock, leadership or claim.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Spans {
    /// The start, end and fencing token of each period. The end is `None` if the period is still
    /// open.
    pub held: Vec<(Time, Option<Time>, Zxid)>,
    /// Whether the client was still the holder when the hold's duration ended.
    pub is_complete: bool,
}

impl HoldRecord {
    fn lock(&self) -> MutexGuard<'_, Spans> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the periods recorded so far.
    pub fn spans(&self) -> Spans {
        self.lock().clone()
    }

    /// Opens a period in which the client is the holder.
    fn begin_period(&self, now: Time, token: Zxid) {
        self.lock().held.push((now, None, token));
    }

    /// Closes the open period, if any. `is_complete` is true if the client was still the holder
    /// when the hold's duration ended.
    fn end_period(&self, now: Time, is_complete: bool) {
        let mut spans = self.lock();
        if let Some((_, until @ None, _)) = spans.held.last_mut() {
            *until = Some(now);
            spans.is_complete = is_complete;
        }
    }
}

/// Waits for the hold's start time and then executes the hold. A brief disconnection does not end
/// the hold, because the client is the holder again once it reconnects. If the session ends, the
/// hold goes back into `slot` with its remaining duration, for the next session.
pub(super) async fn run(client: &Client, client_number: u32, slot: &mut Option<ScriptedHold>) {
    let Some(ScriptedHold { hold, .. }) = slot else {
        return;
    };
    let wait_us = hold.at_us.saturating_sub(client.now().0);
    let over = client.until(|state| state.is_over());
    let waited = select(client.sleep(Duration::from_micros(wait_us)), over).await;
    if let (Either::First(()), Some(mut scripted)) = (waited, slot.take()) {
        // The outcome needs no reporting here, because the recipes record their steps in the
        // history.
        let outcome = match scripted.hold.recipe {
            Recipe::Lock => run_lock_hold(client, &mut scripted).await,
            Recipe::Election => run_election_hold(client, client_number, &mut scripted).await,
            Recipe::Claim => unreachable!("claims run independently of sessions"),
        };
        scripted.record.end_period(client.now(), false);
        if outcome.is_err_and(|error| error.ends_session()) && scripted.hold.for_us > 0 {
            *slot = Some(scripted);
        }
    }
}

/// Makes each claim at its time, independently of sessions.
pub(super) async fn claim_all(client: &Client, claim_holds: Vec<ScriptedHold>) {
    let claims = claim_holds.into_iter().map(|scripted| {
        let ScriptedHold { hold, record, .. } = scripted;
        Box::pin(async move {
            sleep_until(client, Time(hold.at_us)).await;
            let claim = client.claim(&hold.path);
            // A claim has no fencing token.
            record.begin_period(client.now(), Zxid::ZERO);
            client.sleep(Duration::from_micros(hold.for_us)).await;
            drop(claim);
            record.end_period(client.now(), true);
        })
    });
    select(join_all(claims), Box::pin(keep_session_open(client))).await;
}

/// Keeps a session open forever by replacing each one that expires or fails to authenticate.
pub(super) async fn keep_session_open(client: &Client) {
    loop {
        client.open().await;
        let is_lost = |state| matches!(state, SessionState::Expired | SessionState::AuthFailed);
        client.until(is_lost).await;
    }
}

/// Acquires the lock, keeps it for the hold's duration and releases it.
async fn run_lock_hold(client: &Client, scripted: &mut ScriptedHold) -> Result<(), ClientError> {
    let (resource, path) = (scripted.resource.clone(), scripted.hold.path.as_str());
    let guard = Lock::new(client, path).acquire().await?;
    let token = guard.token();
    let write = || resource.write(client, token);
    let is_certain = || guard.is_certain();
    hold_for_duration(client, scripted, token, write, is_certain, || guard.lost()).await?;
    guard.release().await
}

/// Wins the election, leads for the hold's duration and resigns.
async fn run_election_hold(
    client: &Client,
    client_number: u32,
    scripted: &mut ScriptedHold,
) -> Result<(), ClientError> {
    let (resource, path) = (scripted.resource.clone(), scripted.hold.path.as_str());
    let election = Election::new(client, path, format!("candidate {client_number}"));
    let leadership = election.campaign().await?;
    let token = leadership.term();
    let write = || resource.write(client, token);
    let is_certain = || leadership.is_certain();
    hold_for_duration(client, scripted, token, write, is_certain, || {
        leadership.lost()
    })
    .await?;
    leadership.resign().await
}

/// Keeps a granted hold for its duration. Calls `write` at the start, after each reconnection and
/// at the end. Fails if the session ends first.
///
/// `is_certain` reports whether the client is still sure that it is the holder. `lost` completes
/// when the client stops being sure.
async fn hold_for_duration<W, L: Future>(
    client: &Client,
    scripted: &mut ScriptedHold,
    token: Zxid,
    write: impl Fn() -> W,
    is_certain: impl Fn() -> bool,
    lost: impl Fn() -> L,
) -> Result<(), ClientError> {
    let until = client.now().plus(scripted.hold.for_us);
    loop {
        scripted.record.begin_period(client.now(), token);
        // Rejection is the expected result for a stale token, and the history records it.
        let _ = write();
        select(lost(), sleep_until(client, until)).await;
        let is_over = client.now() >= until;
        scripted
            .record
            .end_period(client.now(), is_over && is_certain());
        if !wait_until_regained(client, &mut scripted.hold, until, &is_certain).await? {
            break;
        }
    }
    if is_certain() {
        let _ = write();
    }
    Ok(())
}

fn sleep_until(client: &Client, until: Time) -> impl Future<Output = ()> {
    client.sleep(Duration::from_micros(until.since(client.now())))
}

/// Waits until the client is certain again that it is the holder. Returns false if `until` passes
/// first, and fails if the session ends first. Sets `hold.for_us` to the remaining duration.
async fn wait_until_regained(
    client: &Client,
    hold: &mut Hold,
    until: Time,
    is_certain: impl Fn() -> bool,
) -> Result<bool, ClientError> {
    loop {
        hold.for_us = until.since(client.now());
        if hold.for_us == 0 {
            return Ok(false);
        }
        if client.state().is_over() {
            return Err(ClientError::Service(ErrorCode::SessionExpired));
        }
        if is_certain() {
            return Ok(true);
        }
        let change = client.until(|state| state.is_connected() || state.is_over());
        select(change, sleep_until(client, until)).await;
    }
}
