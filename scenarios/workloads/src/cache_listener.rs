//! A common interface for the recipes that cache part of the tree and watch it for changes.

use super::{SessionOver, unless_session_over};
use std::pin::pin;
use std::time::Duration;
use zabsim_client::recipes::group::Members;
use zabsim_client::recipes::node_cache::NodeCache;
use zabsim_client::recipes::tree_cache::TreeCache;
use zabsim_client::{Client, ClientError, Either, select};

/// A cache that can wait for a change or refresh itself.
pub(super) trait Cache: Send {
    /// Waits for the next change and applies it to the cache.
    fn changed(&mut self) -> impl Future<Output = Result<(), ClientError>> + Send;
    /// Brings the cache up to date without waiting for a change.
    fn refresh(&mut self) -> impl Future<Output = Result<(), ClientError>> + Send;
}

/// Implements [`Cache`] for each listed type. A row names the type, its method that waits for a
/// change, and its method that refreshes it.
macro_rules! impl_cache {
    ($($cache:ident: $changed:ident, $refresh:ident;)+) => {
        $(impl Cache for $cache {
            async fn changed(&mut self) -> Result<(), ClientError> {
                self.$changed().await.map(drop)
            }

            async fn refresh(&mut self) -> Result<(), ClientError> {
                self.$refresh().await.map(drop)
            }
        })+
    };
}

impl_cache! {
    NodeCache: next, refresh;
    TreeCache: changed, refresh;
    Members: changed, refresh;
}

/// Sleeps for `pause`, applying changes to `cache` in the meantime.
pub(super) async fn listen(
    client: &Client,
    cache: &mut impl Cache,
    pause: Duration,
) -> Result<(), SessionOver> {
    let mut end = pin!(client.sleep(pause));
    while let Either::First(change) = select(cache.changed(), &mut end).await {
        if unless_session_over(change)?.is_none() {
            end.await;
            break;
        }
    }
    Ok(())
}
