//! A host's view of the configuration. The view outlives sessions, because a new session may attach
//! to a lagging server and read an older value than the host has already seen.

use super::{CONFIG, HOSTS, HostPart, unless_session_over};
use crate::{ANY_VERSION, SessionOver};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use zabsim_client::recipes::group::GroupMembership;
use zabsim_client::select;
use zabsim_types::{CreateMode, Data, RecipeEvent, RecipeStep, Stat, SyncMode, Zxid};

/// The newest configuration that a host has seen. Clones share their state.
#[derive(Clone, Debug, Default)]
pub(crate) struct Configuration(Arc<Mutex<Option<Snapshot>>>);

/// One version of the configuration.
#[derive(Clone, Copy, Debug)]
pub(super) struct Snapshot {
    /// The transaction that wrote the configuration.
    pub zxid: Zxid,
    /// The version of the configuration node.
    pub version: i32,
    /// The number of tasks that a host may process concurrently.
    pub worker_count: u32,
}

impl Configuration {
    /// Returns the newest configuration that the host has seen, or `None` if it has seen none.
    pub(super) fn newest(&self) -> Option<Snapshot> {
        *self.lock()
    }

    /// Returns the zxid up to which the host has seen changes to the configuration.
    fn seen_up_to(&self) -> Zxid {
        self.newest().map_or(Zxid::ZERO, |snapshot| snapshot.zxid)
    }

    fn lock(&self) -> MutexGuard<'_, Option<Snapshot>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// How long a host waits for a watch notification before it reads the configuration again.
const WAIT_TIMEOUT: Duration = Duration::from_secs(2);

/// Registers the host in the group of hosts, and then watches the configuration node and adopts
/// each new value.
pub(super) async fn follow(part: &mut HostPart) -> Result<(), SessionOver> {
    let name = part.host_number.to_string();
    // The host is a member until this value is dropped.
    let membership = GroupMembership::new(&part.client, HOSTS)
        .join(&name, "")
        .await;
    let _membership = unless_session_over(membership)?;
    loop {
        match unless_session_over(part.client.get_data_watch(CONFIG).await)? {
            Some(((data, stat), notification)) => {
                adopt_if_newer(part, &data, &stat);
                select(notification, part.client.sleep(WAIT_TIMEOUT)).await;
            }
            None => {
                let created = part.client.create(CONFIG, "1", CreateMode::Persistent);
                unless_session_over(created.await)?;
                part.think().await;
            }
        }
    }
}

/// Adopts the configuration that was read if it is newer than the known one.
fn adopt_if_newer(part: &HostPart, data: &Data, stat: &Stat) {
    if stat.mzxid > part.configuration.seen_up_to() {
        let text = String::from_utf8_lossy(data.as_deref().unwrap_or_default());
        *part.configuration.lock() = Some(Snapshot {
            zxid: stat.mzxid,
            version: stat.version,
            worker_count: text.parse().unwrap_or(1),
        });
        part.client.record(RecipeEvent {
            object: CONFIG.into(),
            step: RecipeStep::Follows { change: stat.mzxid },
        });
    }
}

/// Updates the host's configuration to at least the transaction `min_zxid`. Returns false if that
/// failed.
pub(super) async fn catch_up(part: &HostPart, min_zxid: Zxid) -> Result<bool, SessionOver> {
    if part.configuration.seen_up_to() < min_zxid
        && unless_session_over(part.client.sync(CONFIG, SyncMode::Quorum).await)?.is_some()
        && let Some((data, stat)) = unless_session_over(part.client.get_data(CONFIG).await)?
    {
        adopt_if_newer(part, &data, &stat);
    }
    Ok(part.configuration.seen_up_to() >= min_zxid)
}

/// Sets the number of workers per host, which is higher if there are few hosts. The write is
/// unconditional, because a concurrent writer has equally recent information.
pub(super) async fn tune(part: &HostPart) -> Result<(), SessionOver> {
    let mut hosts = GroupMembership::new(&part.client, HOSTS).members();
    if unless_session_over(hosts.refresh().await)?.is_none() {
        return Ok(());
    }
    let workers = match hosts.names().count() {
        4.. => "1",
        _ => "2",
    };
    unless_session_over(part.client.set_data(CONFIG, workers, ANY_VERSION).await)?;
    Ok(())
}
