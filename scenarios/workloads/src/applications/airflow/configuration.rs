//! A host's view of the configuration. The view outlives sessions, because a new session may attach
//! to a lagging server and read an older value than the host has already seen.

use super::{CONFIG, HOSTS, Host, unless_session_over};
use crate::SessionOver;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use zabsim_client::recipes::group::Group;
use zabsim_client::select;
use zabsim_types::{CreateMode, Data, RecipeEvent, RecipeStep, Stat, SyncMode, Zxid};

/// The newest configuration that a host has seen. Clones share their state.
#[derive(Clone, Debug, Default)]
pub(crate) struct Configuration(Arc<Mutex<Snapshot>>);

/// One version of the configuration. All fields are zero until the host has read one.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Snapshot {
    /// The transaction that wrote the configuration.
    pub change: Zxid,
    /// The version of the configuration node.
    pub version: i32,
    /// The number of tasks that a host may process concurrently.
    pub workers: u32,
}

impl Configuration {
    /// Returns the newest configuration that the host has seen.
    pub(super) fn known(&self) -> Snapshot {
        *self.lock()
    }

    fn lock(&self) -> MutexGuard<'_, Snapshot> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// How long a host waits for a watch notification before it reads the configuration again.
const WAIT_TIMEOUT: Duration = Duration::from_secs(2);

/// Registers the host in the group of hosts, and then watches the configuration node and adopts
/// each new value.
pub(super) async fn follow(host: &mut Host) -> Result<(), SessionOver> {
    let name = host.process.to_string();
    // The host is a member until this value is dropped.
    let membership = Group::new(&host.client, HOSTS).join(&name, "").await;
    let _membership = unless_session_over(membership)?;
    loop {
        match unless_session_over(host.client.get_data_watch(CONFIG).await)? {
            Some(((data, stat), notification)) => {
                adopt(host, &data, &stat);
                select(notification, host.client.sleep(WAIT_TIMEOUT)).await;
            }
            None => {
                let created = host.client.create(CONFIG, "1", CreateMode::Persistent);
                unless_session_over(created.await)?;
                host.think().await;
            }
        }
    }
}

/// Adopts the configuration that was read if it is newer than the known one.
fn adopt(host: &Host, data: &Data, stat: &Stat) {
    let mut known = host.configuration.lock();
    if stat.mzxid > known.change {
        let text = String::from_utf8_lossy(data.as_deref().unwrap_or_default());
        *known = Snapshot {
            change: stat.mzxid,
            version: stat.version,
            workers: text.parse().unwrap_or(1),
        };
        host.client.record(RecipeEvent {
            object: CONFIG.into(),
            step: RecipeStep::Follows { change: stat.mzxid },
        });
    }
}

/// Updates the host's configuration to at least the transaction `min_zxid`. Returns false if that
/// failed.
pub(super) async fn catch_up(host: &Host, min_zxid: Zxid) -> Result<bool, SessionOver> {
    if host.configuration.known().change < min_zxid
        && unless_session_over(host.client.sync(CONFIG, SyncMode::Quorum).await)?.is_some()
        && let Some((data, stat)) = unless_session_over(host.client.get_data(CONFIG).await)?
    {
        adopt(host, &data, &stat);
    }
    Ok(host.configuration.known().change >= min_zxid)
}

/// Sets the number of workers per host, which is higher if there are few hosts. The write is
/// unconditional, because a concurrent writer has equally recent information.
pub(super) async fn tune(host: &Host) -> Result<(), SessionOver> {
    let mut hosts = Group::new(&host.client, HOSTS).members();
    if unless_session_over(hosts.refresh().await)?.is_none() {
        return Ok(());
    }
    let workers = match hosts.names().count() {
        4.. => "1",
        _ => "2",
    };
    unless_session_over(host.client.set_data(CONFIG, workers, -1).await)?;
    Ok(())
}
