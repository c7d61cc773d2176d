//! Atomic commitment: all do their part of a transaction, or nobody does (two-phase commit).
//!
//! # What it guarantees
//!
//! - **One outcome, for everybody.** It is what the transaction's node says, and that is written once.
//! - **Committed only if every participant voted yes**: the votes are checked by the same transaction of the service that writes the
//!   outcome.
//! - **Nobody blocks.** Where a coordinator decides, its death leaves those who voted yes waiting. Here whoever sees all votes writes the
//!   outcome, and who has waited for too long may [`abort`](TwoPhaseCommit::abort): that is one more try to write it, and whatever it says
//!   by then counts.
//!
//! A participant that votes yes has made sure that it can do its part, whatever happens to it, and does it when it knows of the commit:
//! perhaps in its next life, for the votes and the outcome stay until somebody removes them.
//!
//! Source: Gray, "Notes on data base operating systems" (1978); Gray and Lamport, "Consensus on transaction commit" (TODS 2006).
//!
//! ```
//! # zabsim::check([1], |sim| async move {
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
//! # example.await.expect("nothing goes wrong");
//! # });
//! ```

use super::after_lost_reply::{ensure_path, past_read_only};
use crate::bugs::BreakableRules;
use crate::port::child;
use crate::{Client, ClientError, Multi, Watch, Watched, select_all};
use std::sync::Arc;
use zabsim_types::{CreateMode, ErrorCode, RecipeStep, ZPath, parent_of};

/// A transaction, named by a path, with its participants. All name the same ones.
#[derive(Clone)]
pub struct TwoPhaseCommit {
    client: Client,
    path: ZPath,
    participants: Arc<[ZPath]>,
}

/// What a transaction's node says: the first is its version 0, and each other its version 1.
const OPEN: &[u8] = b"open";
const COMMITTED: &[u8] = b"committed";
const ABORTED: &[u8] = b"aborted";

impl TwoPhaseCommit {
    /// The transaction at `path` of those participants, for this client.
    pub fn new<'a>(
        client: &Client,
        path: impl Into<ZPath>,
        participants: impl IntoIterator<Item = &'a str>,
    ) -> TwoPhaseCommit {
        let path = path.into();
        let participants = participants.into_iter().map(|name| child(&path, name));
        TwoPhaseCommit {
            client: client.clone(),
            participants: participants.collect(),
            path,
        }
    }

    /// Begins it, unless somebody has.
    pub async fn begin(&self) -> Result<(), ClientError> {
        loop {
            let mode = CreateMode::Persistent;
            let mut all = Multi::new().create(self.path.clone(), OPEN, mode);
            for participant in &*self.participants {
                all = all.create(participant.clone(), "", mode);
            }
            match self.client.multi(all).await {
                Ok(_) => return Ok(()),
                Err(ClientError::MultiFailed { errors }) => match errors.first() {
                    Some(ErrorCode::NodeExists) => return Ok(()),
                    Some(ErrorCode::NoNode) => {
                        let above = parent_of(&self.path).unwrap_or("/");
                        ensure_path(&self.client, above).await?;
                    }
                    _ => return Err(ClientError::MultiFailed { errors }),
                },
                Err(error) => self.past(error).await?,
            }
        }
    }

    /// Votes for that participant, which votes once: a no ends the transaction, the last yes commits it.
    pub async fn vote(&self, participant: &str, yes: bool) -> Result<(), ClientError> {
        let participant = child(&self.path, participant);
        self.client.note(&participant, RecipeStep::VoteCast { yes });
        if !yes {
            return self.abort().await;
        }
        loop {
            match self.client.set_data(participant.clone(), "yes", 0).await {
                // It had voted, and lost the answer.
                Ok(_) | Err(ClientError::Service(ErrorCode::BadVersion)) => break,
                Err(error) => self.past(error).await?,
            }
        }
        self.commit().await
    }

    /// Commits it if all have voted yes, and it is not over.
    async fn commit(&self) -> Result<(), ClientError> {
        let mut all = Multi::new();
        if self.client.bugs().commits_with_all_votes() {
            for participant in &*self.participants {
                all = all.check(participant.clone(), 1);
            }
        }
        self.write(all, COMMITTED).await
    }

    /// Ends it without effect, unless it is over.
    pub async fn abort(&self) -> Result<(), ClientError> {
        self.write(Multi::new(), ABORTED).await
    }

    /// Writes the outcome, unless there is one, or one of the `conditions` does not hold.
    async fn write(&self, conditions: Multi, outcome: &[u8]) -> Result<(), ClientError> {
        let all = conditions.set_data(self.path.clone(), outcome, 0);
        loop {
            match self.client.multi(all.clone()).await {
                Ok(_) | Err(ClientError::MultiFailed { .. }) => return Ok(()),
                Err(error) => self.past(error).await?,
            }
        }
    }

    /// Waits for the outcome: whether it was committed. Where all votes are there, and who cast the last is not there any more to do it,
    /// this commits.
    pub async fn outcome(&self) -> Result<bool, ClientError> {
        loop {
            let (said, changed) = self.look(&self.path).await?;
            if said != OPEN {
                return Ok(self.learned(said == COMMITTED));
            }
            let mut changes = vec![changed];
            for participant in &*self.participants {
                let (said, changed) = self.look(participant).await?;
                if said.is_empty() {
                    changes.push(changed);
                }
            }
            if changes.len() == 1 {
                self.commit().await?;
            } else if let Watched::SessionEnded = select_all(changes).await {
                return Err(ClientError::SessionExpired);
            }
        }
    }

    /// Ends it without effect, unless it is over, and returns what became of it.
    pub async fn give_up(&self) -> Result<bool, ClientError> {
        if !self.client.bugs().aborts_through_service() {
            return Ok(self.learned(false));
        }
        self.abort().await?;
        self.outcome().await
    }

    /// What a node says, and what tells when it says something else.
    async fn look(&self, path: &ZPath) -> Result<(Vec<u8>, Watch), ClientError> {
        loop {
            match self.client.get_data_watch(path.clone()).await {
                Ok(((data, _), changed)) => {
                    return Ok((data.as_deref().unwrap_or_default().to_vec(), changed));
                }
                Err(error) => self.past(error).await?,
            }
        }
    }

    fn learned(&self, committed: bool) -> bool {
        let of = self.participants.len() as u32;
        self.client
            .note(&self.path, RecipeStep::OutcomeLearned { committed, of });
        committed
    }

    /// Returns if the same may be asked again.
    async fn past(&self, error: ClientError) -> Result<(), ClientError> {
        match error {
            ClientError::ConnectionLoss { .. } => Ok(()),
            ClientError::Service(ErrorCode::NotReadOnly) => {
                past_read_only(&self.client).await;
                Ok(())
            }
            error => Err(error),
        }
    }
}
