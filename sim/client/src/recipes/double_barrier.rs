//! A double barrier: nobody goes on before enough are there, and whoever leaves waits once more, until all are through.
//!
//! # What it guarantees
//!
//! - **Nobody goes in alone.** All who wait are let in by one transaction, which takes effect only if each of them is there, and they are
//!   as many as was asked for, or more. Whoever is woken looks whether it is one of them (Curator's #1290).
//! - **Nobody leaves before all are through** that were let in with it (CURATOR-233), or have died.
//! - **It can be used again and again.** Who is still behind it does not count among those who wait, and who comes too late is not waited
//!   for: it waits for the next ones.
//! - **Who gives up does not count**: its node goes with it (CURATOR-80, CURATOR-318).
//!
//! # What it does not
//!
//! Keep those together who were let in: one may die, or lose its session, a moment later. The others wait for it no longer.
//!
//! ```
//! # zabsim::check([1], |sim| async move {
//! # let example = async {
//! use zabsim_client::{join, recipes::double_barrier::DistributedDoubleBarrier};
//!
//! let client = sim.connect().await;
//! let start = DistributedDoubleBarrier::new(&client, "/race", 2);
//! let (one, other) = join(start.enter(), start.enter()).await;
//! // Both are there: they run.
//! let (one, other) = join(one?.leave(), other?.leave()).await;
//! // Both have arrived.
//! one.and(other)?;
//! # Ok::<(), zabsim_client::ClientError>(())
//! # };
//! # example.await.expect("nothing goes wrong");
//! # });
//! ```

use super::after_lost_reply::past_read_only;
use super::presence::Presence;
use crate::bugs::BreakableRules;
use crate::port::child;
use crate::{Client, ClientError, Multi, Watch, Watched, select};
use std::collections::BTreeMap;
use std::fmt::Write;
use std::sync::Arc;
use zabsim_collections::CompactCollect;
use zabsim_types::{Data, ErrorCode, RecipeStep, ZPath};

/// A barrier, named by a path. Cheap to make, and may be used again and again.
#[derive(Clone)]
pub struct DistributedDoubleBarrier {
    client: Client,
    path: ZPath,
    size: u32,
}

/// Who is behind the barrier: what its node holds, a line for each. Those who wait are its other children.
#[derive(Default)]
struct Inside {
    /// By their names, the round in which they were let in.
    rounds: BTreeMap<Arc<str>, u32>,
    /// The last round.
    round: u32,
    version: i32,
}

impl DistributedDoubleBarrier {
    /// The barrier at `path`, for this client, behind which at least `size` go on together.
    pub fn new(client: &Client, path: impl Into<ZPath>, size: u32) -> DistributedDoubleBarrier {
        DistributedDoubleBarrier {
            client: client.clone(),
            path: path.into(),
            size: size.max(1),
        }
    }

    /// Waits until enough are there, through lost connections. Dropped, it gives up. Fails with [`ClientError::SessionExpired`] if the
    /// session ends first.
    pub async fn enter(&self) -> Result<Entered, ClientError> {
        self.client.note(&self.path, RecipeStep::BarrierReached);
        let own = Presence::appear(&self.client, &self.path, "", None).await?;
        let mut woken = false;
        loop {
            let Some((inside, changed)) = self.inside().await? else {
                continue;
            };
            if own.is_over() {
                return Err(ClientError::SessionExpired);
            }
            let round = inside.rounds.get(own.name()).copied();
            let next = inside.round.wrapping_add(1);
            if let Some(round) = round.or(woken.then_some(next)) {
                return Ok(self.entered(own, &inside, round));
            }
            if self.let_in(&inside).await? {
                continue;
            }
            if !self.client.bugs().counts_again_when_woken() {
                // As Curator: whatever the session tells wakes it.
                select(changed, self.client.notices().next()).await;
                woken = true;
            } else if let Watched::SessionEnded = changed.await {
                return Err(ClientError::SessionExpired);
            }
        }
    }

    /// Who is behind the barrier, and what tells when others are; `None` if the connection was lost.
    async fn inside(&self) -> Result<Option<(Inside, Watch)>, ClientError> {
        match self.client.get_data_watch(self.path.clone()).await {
            Ok(((data, stat), changed)) => {
                let mut inside = parse(&data);
                inside.version = stat.version;
                Ok(Some((inside, changed)))
            }
            Err(ClientError::ConnectionLoss { .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Lets in all who wait, if they are enough. False: they are not. Whoever comes later sees all who are there now, so that the last
    /// one opens, and nobody else needs to be told of each.
    async fn let_in(&self, inside: &Inside) -> Result<bool, ClientError> {
        let names = match self.client.get_children(self.path.clone()).await {
            Ok(names) => names,
            Err(ClientError::ConnectionLoss { .. }) => return Ok(true),
            Err(error) => return Err(error),
        };
        let all_wait = !self.client.bugs().counts_only_those_outside();
        let waits = |name: &&Arc<str>| all_wait || !inside.rounds.contains_key(&**name);
        let waiting = names.iter().filter(waits);
        if waiting.clone().count() < self.size as usize {
            return Ok(false);
        }
        let round = inside.round.wrapping_add(1);
        let mut all = Multi::new();
        let mut text = round.to_string();
        for name in &names {
            let round = inside.rounds.get(name).copied().unwrap_or(round);
            // Writing to a string does not fail.
            let _ = write!(text, "\n{round} {name}");
        }
        for name in waiting {
            all = all.check(child(&self.path, name), -1);
        }
        let all = all.set_data(self.path.clone(), text, inside.version);
        match self.client.multi(all).await {
            // One has gone, or another let them in: there is something new to see.
            Ok(_) | Err(ClientError::MultiFailed { .. } | ClientError::ConnectionLoss { .. }) => {}
            Err(ClientError::Service(ErrorCode::NotReadOnly)) => {
                past_read_only(&self.client).await;
            }
            Err(error) => return Err(error),
        }
        Ok(true)
    }

    fn entered(&self, own: Presence, inside: &Inside, round: u32) -> Entered {
        let with = inside
            .rounds
            .iter()
            .filter(|(name, of)| **of == round && ***name != *own.name());
        let others = with.map(|(name, _)| child(&self.path, name)).collect();
        self.client.note(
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

/// What a barrier's node holds: the last round, then a line for each who is behind it.
fn parse(data: &Data) -> Inside {
    let text = std::str::from_utf8(data.as_deref().unwrap_or_default()).unwrap_or_default();
    let mut lines = text.lines();
    let round = lines.next().and_then(|round| round.parse().ok());
    let entry = |line: &str| {
        let (round, name) = line.split_once(' ')?;
        Some((name.into(), round.parse().ok()?))
    };
    Inside {
        round: round.unwrap_or_default(),
        rounds: lines.filter_map(entry).compact_collect(),
        version: 0,
    }
}

/// One who has gone on behind the barrier. Dropped, it is through, and waits for nobody.
pub struct Entered {
    barrier: DistributedDoubleBarrier,
    /// Who was let in with it.
    others: Vec<ZPath>,
    /// Until it is through.
    own: Option<Presence>,
}

impl Entered {
    /// Is through, and waits until all others are that were let in with it, or have died.
    pub async fn leave(mut self) -> Result<(), ClientError> {
        let Some(own) = self.done() else {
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
                        if !self.barrier.client.bugs().leaves_with_all() {
                            self.barrier
                                .client
                                .note(&self.barrier.path, RecipeStep::BarrierLeft { token });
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
            .note(&self.barrier.path, RecipeStep::BarrierLeft { token });
        Ok(())
    }

    /// Says that it is through; once.
    fn done(&mut self) -> Option<Presence> {
        let own = self.own.take()?;
        let token = own.token();
        self.barrier
            .client
            .note(&self.barrier.path, RecipeStep::BarrierDone { token });
        Some(own)
    }
}

impl Drop for Entered {
    fn drop(&mut self) {
        self.done();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_barriers_node_tells_who_is_behind_it() {
        let inside = parse(&Some(b"7\n6 ann\n7 bob".as_slice().into()));
        assert_eq!(inside.round, 7);
        assert_eq!(inside.rounds.get("ann"), Some(&6));
        assert_eq!(inside.rounds.get("bob"), Some(&7));
        assert_eq!(parse(&None).round, 0);
    }
}
