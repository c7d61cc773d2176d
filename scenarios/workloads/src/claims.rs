//! Executes the claims that a scenario attaches to its explicit operations. A claim is a client's
//! assumption that it holds a resource. With claims, a scenario can model an application's own lock
//! or election.
//!
//! - A claim begins when its operation succeeds. With `when_first`, the client first follows
//!   ZooKeeper's lock recipe: it lists the sequential nodes and waits until its predecessor is
//!   gone. The recipe checks apply to such a claim too.
//! - A claim ends when a releasing operation is issued, after a duration, or on a session event.
//! - The `one-holder` check verifies the claims. `claim_checks.rs` in the runner verifies
//!   `as_holder_of`.

use super::ANY_VERSION;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use zabsim_client::{
    Claim, Client, ClientError, Either, Outcome, SessionState, Watched, join_all, select,
};
use zabsim_simulator::ScriptedOpWatch;
use zabsim_simulator::spec::Plan;
use zabsim_types::{ErrorCode, Op, RecipeEvent, RecipeStep, Reply, Time, ZPath, Zxid, parent_of};

/// The scenario keys that attach claims to one explicit operation.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ClaimKeys {
    /// The claim that begins when the operation succeeds, if any.
    pub claims: Option<Claimed>,
    /// The resource that the client releases when it issues the operation, if any.
    pub releases: Option<String>,
    /// The resource that the client assumes it holds when it issues the operation, if any.
    pub as_holder_of: Option<String>,
}

/// A claim that begins with an explicit operation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Claimed {
    /// The name of the resource, which can be any string.
    pub what: String,
    /// Whether the claim begins only when the created node has the lowest sequence number. This is
    /// the scenario key `when_first`.
    pub in_turn: bool,
    /// The duration of the claim in microseconds, or `None` for no limit.
    pub for_us: Option<u64>,
    /// The session event that ends the claim early.
    pub until: Until,
}

/// The session event that ends a claim.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Until {
    /// No event. The client keeps its claim regardless of its connection and session.
    #[default]
    Released,
    /// The client notices that its connection is lost.
    Disconnected,
    /// The client notices that its session has ended.
    Expired,
}

impl Until {
    /// The values of `until` in scenario files. The default has no keyword.
    pub const WORDS: [(&'static str, Until); 2] = [
        ("disconnected", Until::Disconnected),
        ("expired", Until::Expired),
    ];

    /// Waits until this event happens to `client`. Never completes for `Released`.
    async fn wait_for(self, client: &Client) {
        let ended: fn(SessionState) -> bool = match self {
            Until::Released => return std::future::pending().await,
            Until::Disconnected => |state| !state.is_connected(),
            Until::Expired => SessionState::is_over,
        };
        client.until(ended).await;
    }
}

/// The open claims of all scripted clients, and the clients that are queued for a claim. This state
/// outlives the client programs, so that unreleased claims last until the end of the run.
#[derive(Clone, Default)]
pub struct ScriptedClaims(Arc<Mutex<ClaimTable>>);

/// The state that all clones of a [`ScriptedClaims`] share.
#[derive(Default)]
struct ClaimTable {
    open: BTreeMap<ClaimId, OpenClaim>,
    /// The waiting clients, by the index of their operation.
    waiting: BTreeMap<usize, Waiting>,
}

/// Identifies an open claim. A client has at most one per resource.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ClaimId {
    client_number: u32,
    resource: String,
}

/// A claim that has begun and not yet ended.
struct OpenClaim {
    /// The index of the operation that began the claim.
    begun_by: usize,
    /// Ends the claim when it is dropped.
    _guard: Claim,
}

/// A client that is waiting for its predecessor's node to be deleted.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Waiting {
    /// The 1-based client number.
    pub client: u32,
    /// The client's own node.
    pub own: ZPath,
    /// The preceding node.
    pub before: ZPath,
    /// When the client started to wait for that node.
    pub since: Time,
}

impl ScriptedClaims {
    fn lock(&self) -> MutexGuard<'_, ClaimTable> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the clients that are currently waiting.
    pub fn waiting(&self) -> Vec<Waiting> {
        self.lock().waiting.values().cloned().collect()
    }

    /// Stores the claim that operation `op` began. Replaces the client's earlier claim on
    /// `resource`, if any.
    fn begin(&self, client_number: u32, resource: &str, op: usize, claim: Claim) {
        let id = ClaimId {
            client_number,
            resource: resource.to_string(),
        };
        let claim = OpenClaim {
            begun_by: op,
            _guard: claim,
        };
        // Dropping a claim locks the client's port, so drop the replaced claim only after releasing
        // this mutex.
        let replaced = {
            let mut table = self.lock();
            table.open.insert(id, claim)
        };
        drop(replaced);
    }

    /// Ends the client's claim on `resource`. If `begun_by` is the index of an operation, ends the
    /// claim only if that operation began it.
    fn end(&self, client_number: u32, resource: &str, begun_by: Option<usize>) {
        let id = ClaimId {
            client_number,
            resource: resource.to_string(),
        };
        let ended = {
            let mut table = self.lock();
            let should_end = table
                .open
                .get(&id)
                .is_some_and(|claim| begun_by.is_none_or(|op| op == claim.begun_by));
            should_end.then(|| table.open.remove(&id))
        };
        drop(ended);
    }
}

/// An explicit operation with its claim keys and a handle for observing it.
pub(super) struct ClaimingOp {
    /// The index of the operation in the plan.
    pub(super) op: usize,
    pub(super) keys: ClaimKeys,
    /// Reports when the operation is issued, and its outcome.
    pub(super) watch: ScriptedOpWatch,
}

/// Whether these keys begin or release a claim, which the client program must do during the run.
/// `as_holder_of` needs no action, because it is checked after the run.
fn begins_or_ends_claim(keys: &ClaimKeys) -> bool {
    keys.claims.is_some() || keys.releases.is_some()
}

/// Begins and ends a client's scripted claims. Meanwhile, opens a new session whenever the current
/// one expires.
pub(super) async fn run_claims(
    client: &Client,
    client_number: u32,
    claiming_ops: Vec<ClaimingOp>,
    state: ScriptedClaims,
) {
    let tasks = claiming_ops.into_iter().map(|claiming_op| {
        let state = state.clone();
        Box::pin(async move { run_claim(client, client_number, claiming_op, &state).await })
    });
    select(
        join_all(tasks),
        Box::pin(super::holds::keep_session_open(client)),
    )
    .await;
}

/// Applies the `releases` and `claims` keys of one operation as it is issued and completes.
async fn run_claim(
    client: &Client,
    client_number: u32,
    claiming_op: ClaimingOp,
    state: &ScriptedClaims,
) {
    let ClaimingOp { op, keys, watch } = claiming_op;
    if let Some(what) = &keys.releases
        && watch.asked().await
    {
        state.end(client_number, what, None);
    }
    let Some(claimed) = &keys.claims else {
        return;
    };
    let Some(Outcome::Replied {
        zxid,
        result: Ok(reply),
        ..
    }) = watch.outcome().await
    else {
        return;
    };
    match (&reply, claimed.in_turn) {
        (Reply::MultiFailed { .. }, _) => {}
        (Reply::Created { path, .. }, true) => {
            let queued = QueuedClaim {
                client,
                client_number,
                op,
                own_path: path,
                token: zxid,
                claimed,
                state,
            };
            // Ignore the error. If the session ends, ZooKeeper deletes the client's node, so the
            // client has nothing to clean up.
            let _: Result<(), ClientError> = queued.acquire_and_hold(&watch).await;
        }
        _ => {
            let claim = match claimed.for_us {
                Some(us) => client.claim_for(&claimed.what, Duration::from_micros(us)),
                None => client.claim(&claimed.what),
            };
            state.begin(client_number, &claimed.what, op, claim);
            let lost = claimed.until.wait_for(client);
            if let Either::First(()) = select(lost, watch.script_ends()).await {
                state.end(client_number, &claimed.what, Some(op));
            }
        }
    }
}

/// A sequential node in a lock queue, and the claim that begins when it is first.
struct QueuedClaim<'a> {
    client: &'a Client,
    client_number: u32,
    /// The index of the operation that created the node.
    op: usize,
    own_path: &'a ZPath,
    /// The fencing token, which is the zxid that created the node.
    token: Zxid,
    claimed: &'a Claimed,
    state: &'a ScriptedClaims,
}

impl QueuedClaim<'_> {
    /// Waits until the node is first, holds the claim and then deletes the node.
    async fn acquire_and_hold(&self, watch: &ScriptedOpWatch) -> Result<(), ClientError> {
        let (client, what) = (self.client, &*self.claimed.what);
        let object: ZPath = parent_of(self.own_path).unwrap_or("/").into();
        let record_step = |step| {
            let object = object.clone();
            client.record(RecipeEvent { object, step });
        };
        record_step(RecipeStep::ShareWanted);
        let waited = self.wait_until_first(&object).await;
        self.state.lock().waiting.remove(&self.op);
        waited?;
        let token = self.token;
        let max_holders = Some(1);
        record_step(RecipeStep::ShareHeld {
            token,
            most: max_holders,
        });
        self.state
            .begin(self.client_number, what, self.op, client.claim(what));
        let lost = self.claimed.until.wait_for(client);
        let duration_over = async {
            match self.claimed.for_us {
                Some(us) => client.sleep(Duration::from_micros(us)).await,
                None => std::future::pending().await,
            }
        };
        select(select(lost, duration_over), watch.script_ends()).await;
        self.state.end(self.client_number, what, Some(self.op));
        record_step(RecipeStep::ShareEnded { token });
        loop {
            match client.delete(self.own_path.clone(), ANY_VERSION).await {
                Err(ClientError::ConnectionLoss { .. }) => {}
                outcome => return outcome,
            }
        }
    }

    /// Waits until no child of `lock_path` has a lower sequence number than this node.
    async fn wait_until_first(&self, lock_path: &ZPath) -> Result<(), ClientError> {
        loop {
            let names = match self.client.get_children(lock_path.clone()).await {
                Err(ClientError::ConnectionLoss { .. }) => continue,
                names => names?,
            };
            let own_sequence = sequence_number(self.own_path);
            let others = names
                .iter()
                .filter_map(|name| Some((sequence_number(name)?, name)));
            let before = others
                .filter(|(sequence, _)| Some(*sequence) < own_sequence)
                .max();
            let Some((_, before)) = before else {
                return Ok(());
            };
            let before: ZPath = format!("{}/{before}", lock_path.trim_end_matches('/')).into();
            self.record_waiting_for(&before);
            match self.client.get_data_watch(before).await {
                Ok((_, gone)) => {
                    if let Watched::SessionEnded = gone.await {
                        return Err(ClientError::SessionExpired);
                    }
                }
                Err(ClientError::Service(ErrorCode::NoNode))
                | Err(ClientError::ConnectionLoss { .. }) => {}
                Err(error) => return Err(error),
            }
        }
    }

    fn record_waiting_for(&self, before: &ZPath) {
        let waiting = Waiting {
            client: self.client_number,
            own: self.own_path.clone(),
            before: before.clone(),
            since: self.client.now(),
        };
        self.state.lock().waiting.insert(self.op, waiting);
    }
}

/// Returns the sequence number in a node's name, or `None` if the node is not sequential.
fn sequence_number(name: &str) -> Option<u32> {
    // ZooKeeper appends the sequence number as ten digits.
    let digits = name.get(name.len().checked_sub(10)?..)?;
    digits.parse().ok()
}

/// Whether `op` creates a sequential node, as [`Claimed::in_turn`] requires.
pub fn creates_sequential_node(op: &Op) -> bool {
    matches!(op, Op::Create { mode, .. } if mode.is_sequential())
}

/// Returns the operations of `client` that begin or release a claim, by index.
pub(super) fn claiming_ops_of_client<'a>(
    plan: &'a Plan,
    op_claims: &'a BTreeMap<usize, ClaimKeys>,
    client: u32,
) -> impl Iterator<Item = (usize, ClaimKeys)> + 'a {
    let own = op_claims.iter().filter(move |(op, keys)| {
        let client_of = |op: &usize| plan.ops.get(*op).map(|op| op.client);
        client_of(op) == Some(client) && begins_or_ends_claim(keys)
    });
    own.map(|(op, keys)| (*op, keys.clone()))
}
