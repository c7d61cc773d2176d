//! Rollout of releases. One elected process publishes each release in a znode, and every process
//! installs it.

use super::{POLL_INTERVAL, ProcessPart, unless_session_over, write_metrics};
use crate::SessionOver;
use crate::applications::bugs::BreakableRules;
use std::fmt;
use std::time::Duration;
use zabsim_client::recipes::election::Election;
use zabsim_client::recipes::tree_cache::TreeCache;
use zabsim_types::{CreateMode, RecipeEvent, RecipeStep, Stat, SyncMode, Time, Zxid};

const RELEASE_PATH: &str = "/discovery/release";

/// The maximum number of instances in a release.
const INSTANCE_COUNT_MAX: u64 = 4;

/// How long a stopping process waits for the last release to be installed.
const LAST_INSTALL_TIMEOUT: Duration = Duration::from_secs(10);

/// The content of the release node.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
struct Release {
    number: u32,
    /// The number of processes that run the service.
    instance_count: u32,
    /// A feature flag that sends each call to a second instance too, to mask a slow one (Dean and
    /// Barroso, "The Tail at Scale", CACM 2013).
    is_hedged: bool,
    /// Whether this is the final release.
    is_last: bool,
}

impl Release {
    fn parse(data: &[u8]) -> Option<Release> {
        let text = std::str::from_utf8(data).ok()?.strip_prefix("release ")?;
        let is_last = text.ends_with(LAST_SUFFIX);
        let text = text.trim_end_matches(LAST_SUFFIX);
        let is_hedged = text.ends_with(HEDGED_SUFFIX);
        let text = text.trim_end_matches(HEDGED_SUFFIX);
        let (number, instance_count) = text.split_once(" on ")?;
        Some(Release {
            number: number.parse().ok()?,
            instance_count: instance_count.parse().ok()?,
            is_hedged,
            is_last,
        })
    }
}

/// The text in the release node that marks a release as hedged.
const HEDGED_SUFFIX: &str = " with hedged calls";
/// The text in the release node that marks the final release.
const LAST_SUFFIX: &str = ", the last";

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hedged = if self.is_hedged { HEDGED_SUFFIX } else { "" };
        let last = if self.is_last { LAST_SUFFIX } else { "" };
        let (number, instance_count) = (self.number, self.instance_count);
        write!(f, "release {number} on {instance_count}{hedged}{last}")
    }
}

/// Reads the current release. If the read fails, tries to create the node and returns `None`.
async fn read_release(part: &ProcessPart) -> Result<Option<(Release, Stat)>, SessionOver> {
    let read = part.client.get_data(RELEASE_PATH).await;
    if let Some((data, stat)) = unless_session_over(read)? {
        let release = Release::parse(data.as_deref().unwrap_or_default());
        return Ok(Some((release.unwrap_or_default(), stat)));
    }
    unless_session_over(part.client.ensure_path("/discovery").await)?;
    let (first, mode) = (Release::default().to_string(), CreateMode::Persistent);
    unless_session_over(part.client.create(RELEASE_PATH, first, mode).await)?;
    Ok(None)
}

/// Enters the election and publishes releases while this process is the leader. Each write is
/// conditional on the version read, so a deposed leader that has not noticed yet does no harm.
pub(super) async fn publish_releases(part: &mut ProcessPart) -> Result<(), SessionOver> {
    let name = part.process_number.to_string();
    let election = Election::new(&part.client, "/discovery/controller", name);
    loop {
        let Some(leadership) = unless_session_over(election.campaign().await)? else {
            part.think().await;
            continue;
        };
        while !leadership.is_over() {
            if leadership.is_certain()
                && let Some((current, stat)) = read_release(part).await?
                && !current.is_last
            {
                let release = Release {
                    number: current.number + 1,
                    instance_count: 1 + part.stream.below(INSTANCE_COUNT_MAX) as u32,
                    is_hedged: !current.is_hedged,
                    is_last: part.stopping.is_set(),
                };
                let set = part
                    .client
                    .set_data(RELEASE_PATH, release.to_string(), stat.version);
                unless_session_over(set.await)?;
            }
            part.work().await;
        }
    }
}

/// Installs each new release. If several are published during an installation, it may skip all but
/// the latest.
pub(super) async fn install_releases(part: &mut ProcessPart) -> Result<(), SessionOver> {
    let mut view = TreeCache::new(&part.client, RELEASE_PATH, 0);
    loop {
        if unless_session_over(view.changed().await)?.is_none() {
            part.think().await;
            continue;
        }
        let Some(node) = view.get(RELEASE_PATH) else {
            continue;
        };
        let release = Release::parse(node.data.as_deref().unwrap_or_default()).unwrap_or_default();
        let change = node.stat.mzxid;
        // Skip a release that is already installed. The view reports it again in each new session.
        if change <= part.process_state().installed_zxid {
            continue;
        }
        part.work().await;
        {
            let mut state = part.process_state();
            state.installed_zxid = change;
            state.instance_count = release.instance_count;
            state.is_hedged = release.is_hedged;
            state.metrics.set_release(release.number);
        }
        part.client.record(RecipeEvent {
            object: RELEASE_PATH.into(),
            step: RecipeStep::Installed { change },
        });
        if !part.bugs.installs_each_release() {
            // The injected bug refreshes the view here. A release that was published during the
            // installation then counts as seen, and is never installed.
            unless_session_over(view.refresh().await)?;
        }
    }
}

/// Waits for the stop signal, and then for the last release to be published. Gives the installer up
/// to [`LAST_INSTALL_TIMEOUT`] to install that release, and writes the final metrics.
pub(super) async fn wait_for_last_release(part: &mut ProcessPart) -> Result<(), SessionOver> {
    while !part.stopping.is_set() {
        part.client.sleep(POLL_INTERVAL).await;
    }
    let last_zxid: Zxid = loop {
        let synced = part.client.sync(RELEASE_PATH, SyncMode::Quorum).await;
        if unless_session_over(synced)?.is_some()
            && let Some((release, stat)) = read_release(part).await?
            && release.is_last
        {
            break stat.mzxid;
        }
        part.client.sleep(POLL_INTERVAL).await;
    };
    let deadline = part.client.now().plus(Time::micros(LAST_INSTALL_TIMEOUT));
    while part.process_state().installed_zxid < last_zxid && part.client.now() < deadline {
        part.client.sleep(POLL_INTERVAL).await;
    }
    unless_session_over(write_metrics(part).await)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::Release;

    #[test]
    fn a_formatted_release_parses_to_the_same_value() {
        for (is_hedged, is_last) in [(false, false), (true, false), (false, true), (true, true)] {
            let release = Release {
                number: 12,
                instance_count: 3,
                is_hedged,
                is_last,
            };
            assert_eq!(
                Release::parse(release.to_string().as_bytes()),
                Some(release)
            );
        }
        assert_eq!(Release::parse(b"release x on 3"), None);
    }
}
