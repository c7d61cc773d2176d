//! Atomic commitment by two-phase commit, with ZooKeeper in place of a coordinator.
//!
//! # Guarantees
//!
//! - **Agreement.** The outcome is stored in the transaction's node and is written only once.
//! - **A commit needs every participant's yes vote.** The multi that writes the outcome also checks
//!   the votes.
//! - **No blocking.** In classic two-phase commit, a coordinator's crash blocks the participants
//!   that voted yes. Here any participant that sees all votes writes the outcome. A participant
//!   that has waited too long may call [`abort`](TwoPhaseCommit::abort), which takes effect only if
//!   there is no outcome yet.
//!
//! A participant that votes yes must be able to do its part even after a crash. It can learn the
//! outcome after restarting, because the nodes remain until a client deletes them.
//!
//! Sources: Gray, "Notes on data base operating systems" (1978); Gray and Lamport, "Consensus on
//! transaction commit" (TODS 2006).
//!
//! ```
//! # zabsim::simulate([1], |sim| async move {
//! # let example = async {
//! use zabsim_client::recipes::two_phase_commit::TwoPhaseCommit;
//!
//! let client = sim.connect().await;
//! let trip = TwoPhaseCommit::new(&client, "/trips/42", ["flight", "hotel"]);
//! trip.begin().await?;
//! trip.vote("flight", true).await?;
//! trip.vote("hotel", true).await?;
//! assert!(trip.outcome().await?);
//!
//! let trip = TwoPhaseCommit::new(&client, "/trips/43", ["flight", "hotel"]);
//! trip.begin().await?;
//! trip.vote("flight", true).await?;
//! trip.vote("hotel", false).await?;
//! assert!(!trip.outcome().await?);
//! # Ok::<(), zabsim_client::ClientError>(())
//! # };
//! # example.await.expect("the example succeeds");
//! # Ok(())
//! # });
//! ```

use super::logged_call::{logged, unspecified};
use super::retry::{ensure_path, wait_for_read_write};
use crate::IntoPath;
use crate::bugs::BreakableRules;
use crate::port::child_path;
use crate::{Client, ClientError, Multi, Watch, Watched, select_all};
use std::sync::Arc;
use zabsim_types::api_log::Method;
use zabsim_types::{CreateMode, ErrorCode, RecipeStep, ZPath, parent_of};

/// A handle to the transaction at a path. All clients must specify the same participants.
#[derive(Clone)]
pub struct TwoPhaseCommit {
    client: Client,
    path: ZPath,
    /// The path of each participant's vote node.
    participants: Arc<[ZPath]>,
}

/// The data of an undecided transaction's node, at version 0. The only write to the node replaces
/// this with `COMMITTED` or `ABORTED`.
const OPEN: &[u8] = b"open";
const COMMITTED: &[u8] = b"committed";
const ABORTED: &[u8] = b"aborted";

impl TwoPhaseCommit {
    /// Returns a handle to the transaction at `path` with the given participants.
    pub fn new<'a>(
        client: &Client,
        path: impl IntoPath,
        participants: impl IntoIterator<Item = &'a str>,
    ) -> TwoPhaseCommit {
        let path = path.into_path();
        let participants = participants.into_iter().map(|name| child_path(&path, name));
        TwoPhaseCommit {
            client: client.clone(),
            participants: participants.collect(),
            path,
        }
    }

    /// Creates the transaction, unless it already exists.
    pub async fn begin(&self) -> Result<(), ClientError> {
        loop {
            let mode = CreateMode::Persistent;
            let mut multi = Multi::new().create(self.path.clone(), OPEN, mode);
            for participant in &*self.participants {
                multi = multi.create(participant.clone(), "", mode);
            }
            match self.client.multi(multi).await {
                Ok(_) => return Ok(()),
                Err(ClientError::MultiFailed { errors }) => match errors.first() {
                    Some(ErrorCode::NodeExists) => return Ok(()),
                    Some(ErrorCode::NoNode) => {
                        let parent = parent_of(&self.path).unwrap_or("/");
                        ensure_path(&self.client, parent).await?;
                    }
                    _ => return Err(ClientError::MultiFailed { errors }),
                },
                Err(error) => self.wait_to_retry(error).await?,
            }
        }
    }

    /// Casts `participant`'s only vote. A "no" vote aborts the transaction, and the last "yes" vote
    /// commits it.
    pub async fn vote(&self, participant: &str, yes: bool) -> Result<(), ClientError> {
        let participant = child_path(&self.path, participant);
        self.client
            .record_step(&participant, RecipeStep::VoteCast { yes });
        if !yes {
            return self.abort().await;
        }
        loop {
            match self.client.set_data(participant.clone(), "yes", 0).await {
                // `BadVersion` means that an earlier attempt succeeded but its reply was lost.
                Ok(_) | Err(ClientError::Service(ErrorCode::BadVersion)) => break,
                Err(error) => self.wait_to_retry(error).await?,
            }
        }
        self.commit().await
    }

    /// Commits the transaction if it is undecided and all participants have voted yes.
    async fn commit(&self) -> Result<(), ClientError> {
        let mut multi = Multi::new();
        if self.client.bugs().commits_with_all_votes() {
            for participant in &*self.participants {
                // A yes vote raises the version of the participant's node from 0 to 1.
                multi = multi.check(participant.clone(), 1);
            }
        }
        self.write_outcome(multi, COMMITTED).await
    }

    /// Aborts the transaction, unless it is already decided.
    pub async fn abort(&self) -> Result<(), ClientError> {
        self.write_outcome(Multi::new(), ABORTED).await
    }

    /// Writes the outcome if the transaction is undecided and all `conditions` hold.
    async fn write_outcome(&self, conditions: Multi, outcome: &[u8]) -> Result<(), ClientError> {
        let multi = conditions.set_data(self.path.clone(), outcome, 0);
        loop {
            match self.client.multi(multi.clone()).await {
                Ok(_) => return Ok(()),
                // The transaction is already decided, or a vote is missing.
                Err(ClientError::MultiFailed { errors })
                    if errors.contains(&ErrorCode::BadVersion) =>
                {
                    return Ok(());
                }
                Err(error) => self.wait_to_retry(error).await?,
            }
        }
    }

    /// Waits for the outcome and returns whether the transaction committed. If all votes are yes
    /// but the last voter crashed before committing, this call commits.
    pub async fn outcome(&self) -> Result<bool, ClientError> {
        let method = Method::AwaitOutcome(self.participants.clone());
        let wait = self.await_outcome();
        logged(&self.client, method, &self.path, unspecified, wait).await
    }

    async fn await_outcome(&self) -> Result<bool, ClientError> {
        loop {
            let (state, changed) = self.read_and_watch(&self.path).await?;
            if state != OPEN {
                return Ok(self.record_outcome(state == COMMITTED));
            }
            let mut changes = vec![changed];
            for participant in &*self.participants {
                let (state, changed) = self.read_and_watch(participant).await?;
                if state.is_empty() {
                    changes.push(changed);
                }
            }
            // `changes` has one watch on the transaction and one per missing vote, so a length of 1
            // means that all participants have voted.
            if changes.len() == 1 && self.client.bugs().waiter_commits() {
                self.commit().await?;
            } else if let Watched::SessionEnded = select_all(changes).await {
                return Err(ClientError::SessionExpired);
            }
        }
    }

    /// Aborts the transaction unless it is already decided, and returns whether it committed.
    pub async fn give_up(&self) -> Result<bool, ClientError> {
        if !self.client.bugs().aborts_through_service() {
            return Ok(self.record_outcome(false));
        }
        self.abort().await?;
        self.outcome().await
    }

    /// Reads and watches a node, retrying as needed.
    async fn read_and_watch(&self, path: &ZPath) -> Result<(Vec<u8>, Watch), ClientError> {
        loop {
            match self.client.get_data_watch(path.clone()).await {
                Ok(((data, _), changed)) => {
                    return Ok((data.as_deref().unwrap_or_default().to_vec(), changed));
                }
                Err(error) => self.wait_to_retry(error).await?,
            }
        }
    }

    /// Records in the history that this client has learned the outcome, and returns `committed`.
    fn record_outcome(&self, committed: bool) -> bool {
        let of = self.participants.len() as u32;
        self.client
            .record_step(&self.path, RecipeStep::OutcomeLearned { committed, of });
        committed
    }

    /// Returns `Ok` once the failed request may be retried, or `error` if it is not retryable.
    async fn wait_to_retry(&self, error: ClientError) -> Result<(), ClientError> {
        match error {
            ClientError::ConnectionLoss { .. } => Ok(()),
            ClientError::Service(ErrorCode::NotReadOnly) => {
                wait_for_read_write(&self.client).await;
                Ok(())
            }
            error => Err(error),
        }
    }
}
