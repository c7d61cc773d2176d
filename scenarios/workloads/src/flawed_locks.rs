//! Broken lock recipes from published articles. Each is implemented as described there, and works
//! as long as nothing fails. See `zabsim_client::recipes::lock` for a correct lock.
//!
//! Clients record each acquisition and release in the history, so the check that verifies the
//! correct recipes applies to these too.

use super::{ANY_VERSION, Actor, SessionOver, unless_session_over};
use std::time::Duration;
use zabsim_client::{Client, ClientError, select};
use zabsim_types::{CreateMode, ErrorCode, RecipeEvent, RecipeStep, ZPath, Zxid};

/// A broken lock design from a published article.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Article {
    /// Creating the node acquires the lock, and deleting it releases the lock. The node does not
    /// identify its owner. If the response to a client's create was lost, that client can therefore
    /// mistake another client's node for its own.
    SharedNode,
    /// Changing the node's version from 0 to 1 acquires the lock, and recreating the node releases
    /// it. A retry after a lost response can release another client's lock. The version also stays
    /// at 1 if the holder crashes or never learns that it succeeded.
    VersionOne,
    /// A persistent node identifies the owner, so the lock stays if the holder crashes. A retry
    /// after a lost response can also delete another client's node.
    PersistentNode,
    /// An ephemeral node identifies the owner, but is deleted by path. A client whose session has
    /// expired releases the next holder's lock.
    DeletedByPath,
}

impl Article {
    /// Returns the workload's name in scenario files.
    pub const fn name(self) -> &'static str {
        match self {
            Article::SharedNode => "article-lock-shared-node",
            Article::VersionOne => "article-lock-version-one",
            Article::PersistentNode => "article-lock-persistent-node",
            Article::DeletedByPath => "article-lock-deleted-by-path",
        }
    }

    /// Returns a one-line description.
    pub const fn about(self) -> &'static str {
        match self {
            Article::SharedNode => {
                "a flawed lock: one shared node that does not identify its owner"
            }
            Article::VersionOne => "a flawed lock: acquired by setting a node's version to 1",
            Article::PersistentNode => "a flawed lock: a persistent node that outlives its holder",
            Article::DeletedByPath => {
                "a flawed lock: released by deleting a path, regardless of the current owner"
            }
        }
    }
}

/// How long a waiting client waits for its watch before it tries again.
const WAIT_TIMEOUT: Duration = Duration::from_millis(500);

/// The polling interval of the lock that uses no watch.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Repeatedly acquires the lock, holds it for a while and releases it.
pub(super) async fn run(actor: &mut Actor, article: Article) -> Result<(), SessionOver> {
    let outcome = actor.client.ensure_path("/articles").await;
    unless_session_over(outcome)?;
    while !actor.stopping.is_set() {
        let path = actor.random_path("/articles/lock-");
        let report = |step| {
            let object = path.clone();
            actor.client.record(RecipeEvent { object, step });
        };
        report(RecipeStep::ShareWanted);
        let locked = lock(&actor.client, article, &path).await;
        let token = match locked {
            Ok(token) => token,
            Err(_) => return Err(SessionOver),
        };
        let max_holders = Some(1);
        report(RecipeStep::ShareHeld {
            token,
            most: max_holders,
        });
        let hold = actor.stream.range(actor.workload.hold_us);
        actor.client.sleep(Duration::from_micros(hold)).await;
        report(RecipeStep::ShareEnded { token });
        unlock(&actor.client, article, &path).await;
        actor.think().await;
    }
    Ok(())
}

/// Returns the owner name that the client writes into the node.
fn owner_name(client: &Client) -> String {
    format!("session {}", client.session())
}

/// Waits for the lock and returns the zxid that acquired it. Fails if the session ends.
async fn lock(client: &Client, article: Article, path: &ZPath) -> Result<Zxid, ClientError> {
    let mode = match article {
        Article::SharedNode | Article::DeletedByPath => CreateMode::Ephemeral,
        Article::PersistentNode => CreateMode::Persistent,
        Article::VersionOne => return lock_by_version(client, path).await,
    };
    let name = owner_name(client);
    // Whether a request with a lost response may have created the node.
    let mut in_doubt = false;
    loop {
        match client.create_stat(path.clone(), &name, mode).await {
            Ok((_, stat)) => return Ok(stat.czxid),
            Err(ClientError::ConnectionLoss { sent }) => in_doubt |= sent,
            Err(ClientError::Service(ErrorCode::NodeExists)) => {
                match client.get_data_watch(path.clone()).await {
                    Ok(((data, stat), changed)) => {
                        let is_own = match article {
                            Article::SharedNode => in_doubt,
                            _ => data.as_deref() == Some(name.as_bytes()),
                        };
                        if is_own {
                            return Ok(stat.czxid);
                        }
                        select(changed, client.sleep(WAIT_TIMEOUT)).await;
                    }
                    Err(error) if error.ends_session() => return Err(error),
                    Err(_) => {}
                }
            }
            Err(error) if error.ends_session() => return Err(error),
            Err(_) => client.sleep(WAIT_TIMEOUT).await,
        }
    }
}

/// Acquires an [`Article::VersionOne`] lock and returns the zxid that acquired it.
async fn lock_by_version(client: &Client, path: &ZPath) -> Result<Zxid, ClientError> {
    loop {
        match client.set_data(path.clone(), "locked", 0).await {
            Ok(stat) => return Ok(stat.mzxid),
            Err(ClientError::Service(ErrorCode::NoNode)) => {
                let created = client.create(path.clone(), "free", CreateMode::Persistent);
                if let Err(error) = created.await
                    && error.ends_session()
                {
                    return Err(error);
                }
            }
            Err(error) if error.ends_session() => return Err(error),
            Err(_) => client.sleep(POLL_INTERVAL).await,
        }
    }
}

/// Deletes the node, retrying after connection loss and in a new session if necessary.
async fn unlock(client: &Client, article: Article, path: &ZPath) {
    loop {
        match client.delete(path.clone(), ANY_VERSION).await {
            Err(ClientError::ConnectionLoss { .. }) => {}
            Err(error) if error.ends_session() => {
                client.open().await;
            }
            _ => break,
        }
    }
    if article == Article::VersionOne {
        // If this fails, the next client creates the node.
        let created = client.create(path.clone(), "free", CreateMode::Persistent);
        let _: Result<ZPath, ClientError> = created.await;
    }
}
