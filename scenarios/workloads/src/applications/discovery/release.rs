//! Rollout of releases. One elected process publishes each release in a znode, and every process
//! installs it.

use super::{POLL_INTERVAL, Process, publish, unless_session_over};
use crate::SessionOver;
use crate::applications::bugs::BreakableRules;
use std::fmt;
use std::time::Duration;
use zabsim_client::recipes::election::Election;
use zabsim_client::recipes::view::View;
use zabsim_types::{CreateMode, RecipeEvent, RecipeStep, Stat, SyncMode, Zxid};

const RELEASE: &str = "/discovery/release";

/// The maximum number of instances in a release.
const INSTANCES_MAX: u64 = 4;

/// How long a stopping process waits for the last release to be installed.
const WAIT_TIMEOUT: Duration = Duration::from_secs(10);

/// The content of the release node.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
struct Release {
    number: u32,
    /// The number of processes that run the service.
    instances: u32,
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
        let (number, instances) = text.split_once(" on ")?;
        Some(Release {
            number: number.parse().ok()?,
            instances: instances.parse().ok()?,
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
        let (number, instances) = (self.number, self.instances);
        write!(f, "release {number} on {instances}{hedged}{last}")
    }
}

/// Reads the current release. If the read fails, tries to create the node and returns `None`.
async fn read(process: &Process) -> Result<Option<(Release, Stat)>, SessionOver> {
    let read = process.client.get_data(RELEASE).await;
    if let Some((data, stat)) = unless_session_over(read)? {
        let release = Release::parse(data.as_deref().unwrap_or_default());
        return Ok(Some((release.unwrap_or_default(), stat)));
    }
    unless_session_over(process.client.ensure_path("/discovery").await)?;
    let (first, mode) = (Release::default().to_string(), CreateMode::Persistent);
    unless_session_over(process.client.create(RELEASE, first, mode).await)?;
    Ok(None)
}

/// Enters the election and publishes releases while this process is the leader. Each write is
/// conditional on the version read, so a deposed leader that has not noticed yet does no harm.
pub(super) async fn publish_releases(process: &mut Process) -> Result<(), SessionOver> {
    let name = process.number.to_string();
    let election = Election::new(&process.client, "/discovery/controller", name);
    loop {
        let Some(leadership) = unless_session_over(election.campaign().await)? else {
            process.think().await;
            continue;
        };
        while !leadership.is_over() {
            if leadership.is_certain()
                && let Some((before, stat)) = read(process).await?
                && !before.is_last
            {
                let release = Release {
                    number: before.number + 1,
                    instances: 1 + process.stream.below(INSTANCES_MAX) as u32,
                    is_hedged: !before.is_hedged,
                    is_last: process.stopping.is_set(),
                };
                let set = process
                    .client
                    .set_data(RELEASE, release.to_string(), stat.version);
                unless_session_over(set.await)?;
            }
            process.work().await;
        }
    }
}

/// Installs each new release. If several are published during an installation, it may skip all but
/// the latest.
pub(super) async fn install(process: &mut Process) -> Result<(), SessionOver> {
    let mut view = View::new(&process.client, RELEASE, 0);
    loop {
        if unless_session_over(view.changed().await)?.is_none() {
            process.think().await;
            continue;
        }
        let Some(node) = view.get(RELEASE) else {
            continue;
        };
        let release = Release::parse(node.data.as_deref().unwrap_or_default()).unwrap_or_default();
        let change = node.stat.mzxid;
        // Skip a release that is already installed. The view reports it again in each new session.
        if change <= process.state().installed {
            continue;
        }
        process.work().await;
        {
            let mut state = process.state();
            (state.installed, state.instances) = (change, release.instances);
            state.is_hedged = release.is_hedged;
            state.metrics.set_release(release.number);
        }
        process.client.record(RecipeEvent {
            object: RELEASE.into(),
            step: RecipeStep::Installed { change },
        });
        if !process.bugs.installs_each_release() {
            // The bug marks the current release as seen without installing it.
            unless_session_over(view.refresh().await)?;
        }
    }
}

/// Waits for the stop signal and the final release, and then up to [`WAIT_TIMEOUT`] for its
/// installation.
pub(super) async fn wait_for_last_release(process: &mut Process) -> Result<(), SessionOver> {
    while !process.stopping.is_set() {
        process.client.sleep(POLL_INTERVAL).await;
    }
    let last: Zxid = loop {
        let synced = process.client.sync(RELEASE, SyncMode::Quorum).await;
        if unless_session_over(synced)?.is_some()
            && let Some((release, stat)) = read(process).await?
            && release.is_last
        {
            break stat.mzxid;
        }
        process.client.sleep(POLL_INTERVAL).await;
    };
    let until = process.client.now().plus(WAIT_TIMEOUT.as_micros() as u64);
    while process.state().installed < last && process.client.now() < until {
        process.client.sleep(POLL_INTERVAL).await;
    }
    unless_session_over(publish(process).await)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::Release;

    #[test]
    fn a_release_round_trips() {
        for (is_hedged, is_last) in [(false, false), (true, false), (false, true), (true, true)] {
            let release = Release {
                number: 12,
                instances: 3,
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
