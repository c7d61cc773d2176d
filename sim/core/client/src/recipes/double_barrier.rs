//! A double barrier: clients enter together once enough have arrived, and leave together once all
//! have finished.
//!
//! # Guarantees
//!
//! - **No client enters early.** One multi admits all waiting clients, and succeeds only if all
//!   their nodes exist and there are at least `size` of them. A woken client checks that it was
//!   admitted (Curator #1290).
//! - **No client leaves early.** A client waits until every client of its round has finished or
//!   crashed (CURATOR-233). A *round* is a group of clients that were admitted together.
//! - **The barrier is reusable.** Clients that are still inside do not count as waiting. A late
//!   client waits for the next round and does not delay the current one.
//! - **A client that gives up does not count,** because its node is deleted (CURATOR-80,
//!   CURATOR-318).
//!
//! # Limitations
//!
//! A client may crash or lose its session right after it is admitted. The others then stop waiting
//! for it.
//!
//! # Example
//!
//! ```
//! # zabsim::simulate([1], |sim| async move {
//! # let example = async {
//! use zabsim_client::{join, recipes::double_barrier::DistributedDoubleBarrier};
//!
//! let client = sim.connect().await;
//! let start = DistributedDoubleBarrier::new(&client, "/race", 2);
//! let (one, other) = join(start.enter(), start.enter()).await;
//! // Both clients have entered and can do their work.
//! let (one, other) = join(one?.leave(), other?.leave()).await;
//! // Both clients have finished.
//! one.and(other)?;
//! # Ok::<(), zabsim_client::ClientError>(())
//! # };
//! # example.await.expect("the example succeeds");
//! # Ok(())
//! # });
//! ```

use super::ephemeral_node::EphemeralNode;
use super::retry::wait_for_read_write;
use crate::IntoPath;
use crate::bugs::BreakableRules;
use crate::port::child_path;
use crate::{Client, ClientError, Multi, Watch, Watched, select};
use std::fmt::Write;
use std::sync::Arc;
use zabsim_collections::{CompactCollect, SortedMap};
use zabsim_types::{Data, ErrorCode, RecipeStep, ZPath};

/// A handle to the double barrier at a path. It is cheap to create and reusable.
#[derive(Clone)]
pub struct DistributedDoubleBarrier {
    client: Client,
    path: ZPath,
    /// The minimum number of clients that enter together.
    size: u32,
}

/// The admitted clients, as stored in the barrier's node. A child of that node that is not listed
/// here belongs to a waiting client.
#[derive(Default)]
struct Admitted {
    /// The round in which each client was admitted, by node name.
    rounds: SortedMap<Arc<str>, u32>,
    /// The latest round.
    round: u32,
    /// The version of the barrier's node when it was read.
    version: i32,
}

impl DistributedDoubleBarrier {
    /// Returns a handle to the barrier at `path`, which admits at least `size` clients at a time.
    pub fn new(client: &Client, path: impl IntoPath, size: u32) -> DistributedDoubleBarrier {
        DistributedDoubleBarrier {
            client: client.clone(),
            path: path.into_path(),
            size: size.max(1),
        }
    }

    /// Waits until enough clients have arrived, retrying after connection loss. Dropping the future
    /// gives up. Fails with [`ClientError::SessionExpired`] if the session ends first.
    pub async fn enter(&self) -> Result<Entered, ClientError> {
        self.client
            .record_step(&self.path, RecipeStep::BarrierReached);
        let own = EphemeralNode::create_under(&self.client, &self.path, "", None).await?;
        // Only an injected bug sets this flag, which lets the client enter without being admitted.
        let mut woken = false;
        loop {
            let Some((admitted, changed)) = self.read_admitted().await? else {
                continue;
            };
            if own.is_over() {
                return Err(ClientError::SessionExpired);
            }
            let round = admitted.rounds.get(own.name()).copied();
            let next = admitted.round.wrapping_add(1);
            if let Some(round) = round.or(woken.then_some(next)) {
                return Ok(self.record_entry(own, &admitted, round));
            }
            if self.admit_waiting(&admitted).await? {
                continue;
            }
            if !self.client.bugs().rechecks_when_woken() {
                // This injected bug imitates Curator, where any session event counts as a wakeup.
                select(changed, self.client.notices().next()).await;
                woken = true;
            } else if let Watched::SessionEnded = changed.await {
                return Err(ClientError::SessionExpired);
            }
        }
    }

    /// Reads and watches the list of admitted clients. Returns `None` after a connection loss.
    async fn read_admitted(&self) -> Result<Option<(Admitted, Watch)>, ClientError> {
        match self.client.get_data_watch(self.path.clone()).await {
            Ok(((data, stat), changed)) => {
                let mut admitted = parse(&data);
                admitted.version = stat.version;
                Ok(Some((admitted, changed)))
            }
            Err(ClientError::ConnectionLoss { .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Tries to admit all waiting clients. Returns false if there are too few, and true if the
    /// caller should read again.
    ///
    /// Each arriving client lists the nodes of all earlier arrivals. The last client to arrive
    /// therefore sees enough of them to open the barrier, and the others need not watch the
    /// children.
    async fn admit_waiting(&self, admitted: &Admitted) -> Result<bool, ClientError> {
        let names = match self.client.get_children(self.path.clone()).await {
            Ok(names) => names,
            Err(ClientError::ConnectionLoss { .. }) => return Ok(true),
            Err(error) => return Err(error),
        };
        let counts_admitted_clients = !self.client.bugs().counts_only_waiting_clients();
        let is_waiting =
            |name: &&Arc<str>| counts_admitted_clients || !admitted.rounds.contains_key(&**name);
        let waiting = names.iter().filter(is_waiting);
        if waiting.clone().count() < self.size as usize {
            return Ok(false);
        }
        let round = admitted.round.wrapping_add(1);
        let mut multi = Multi::new();
        let mut text = round.to_string();
        for name in &names {
            let round = admitted.rounds.get(name).copied().unwrap_or(round);
            // Writing to a `String` cannot fail.
            let _ = write!(text, "\n{round} {name}");
        }
        for name in waiting {
            multi = multi.check(child_path(&self.path, name), -1);
        }
        let multi = multi.set_data(self.path.clone(), text, admitted.version);
        match self.client.multi(multi).await {
            // The multi fails if a waiting client left, or if another client already started the
            // round. Read again in all cases.
            Ok(_) | Err(ClientError::MultiFailed { .. } | ClientError::ConnectionLoss { .. }) => {}
            Err(ClientError::Service(ErrorCode::NotReadOnly)) => {
                wait_for_read_write(&self.client).await;
            }
            Err(error) => return Err(error),
        }
        Ok(true)
    }

    /// Records in the history that the client with node `own` entered in `round`, and returns its
    /// handle.
    fn record_entry(&self, own: EphemeralNode, admitted: &Admitted, round: u32) -> Entered {
        let same_round = admitted
            .rounds
            .iter()
            .filter(|(name, their_round)| **their_round == round && ***name != *own.name());
        let others = same_round
            .map(|(name, _)| child_path(&self.path, name))
            .collect();
        self.client.record_step(
            &self.path,
            RecipeStep::BarrierEntered {
                token: own.token(),
                size: self.size,
                round,
            },
        );
        Entered {
            barrier: self.clone(),
            others,
            own: Some(own),
        }
    }
}

/// Parses the barrier's node: the latest round, then one line for each admitted client.
fn parse(data: &Data) -> Admitted {
    let text = std::str::from_utf8(data.as_deref().unwrap_or_default()).unwrap_or_default();
    let mut lines = text.lines();
    let round = lines.next().and_then(|round| round.parse().ok());
    let entry = |line: &str| {
        let (round, name) = line.split_once(' ')?;
        Some((name.into(), round.parse().ok()?))
    };
    Admitted {
        round: round.unwrap_or_default(),
        rounds: lines.filter_map(entry).compact_collect(),
        version: 0,
    }
}

/// A client's presence inside the barrier. Dropping it finishes without waiting for the others.
pub struct Entered {
    barrier: DistributedDoubleBarrier,
    /// The nodes of the other clients in this round.
    others: Vec<ZPath>,
    /// This client's node, or `None` once it has finished.
    own: Option<EphemeralNode>,
}

impl Entered {
    /// Finishes, and waits until every other client of this round has finished or crashed.
    pub async fn leave(mut self) -> Result<(), ClientError> {
        let Some(own) = self.finish() else {
            return Ok(());
        };
        let token = own.token();
        own.leave().await?;
        let (client, others) = (&self.barrier.client, std::mem::take(&mut self.others));
        for other in others {
            loop {
                match client.get_data_watch(other.clone()).await {
                    Ok((_, changed)) => {
                        if let Watched::SessionEnded = changed.await {
                            return Err(ClientError::SessionExpired);
                        }
                        if !self.barrier.client.bugs().waits_for_all_to_leave() {
                            self.barrier
                                .client
                                .record_step(&self.barrier.path, RecipeStep::BarrierLeft { token });
                            return Ok(());
                        }
                    }
                    Err(ClientError::Service(ErrorCode::NoNode)) => break,
                    Err(ClientError::ConnectionLoss { .. }) => {}
                    Err(error) => return Err(error),
                }
            }
        }
        self.barrier
            .client
            .record_step(&self.barrier.path, RecipeStep::BarrierLeft { token });
        Ok(())
    }

    /// Records that this client has finished and returns its node. Later calls return `None`.
    fn finish(&mut self) -> Option<EphemeralNode> {
        let own = self.own.take()?;
        let token = own.token();
        self.barrier
            .client
            .record_step(&self.barrier.path, RecipeStep::BarrierDone { token });
        Some(own)
    }
}

impl Drop for Entered {
    fn drop(&mut self) {
        self.finish();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_barrier_node_lists_each_client_with_its_round() {
        let admitted = parse(&Some(b"7\n6 ann\n7 bob".as_slice().into()));
        assert_eq!(admitted.round, 7);
        assert_eq!(admitted.rounds.get("ann"), Some(&6));
        assert_eq!(admitted.rounds.get("bob"), Some(&7));
        assert_eq!(parse(&None).round, 0);
    }
}
