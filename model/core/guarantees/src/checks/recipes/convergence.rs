//! Convergence: a client's cache never reverts to an older state, and is current when it claims to
//! be.
//!
//! A *view* is one client's cache of a subtree. A *version* of a node is the zxid of a transaction
//! that changed the node. The check enforces these rules:
//!
//! - Each version that a view caches belongs to a transaction that changed that node.
//! - Each version is newer than the one that the view cached before.
//! - A view drops a node only if the node was deleted after the cached version. It then caches no
//!   version from before that deletion.
//! - A configuration setting that a client reads from a view has the cached version.
//! - A view that reports itself fresh is at least as new as its *refresh point*.
//!
//! The refresh point is the newest zxid that any client had seen when the view was last asked to
//! refresh. If nodes existed before the log's first transaction, the refresh point is at least
//! their newest version. A fresh view must not cache a version that was already replaced or deleted
//! at the refresh point. The view must also contain every node that has existed continuously since
//! then.
//!
//! Source: Terry et al., "Session guarantees for weakly consistent replicated data" (PDIS'94),
//! monotonic reads; Shapiro et al., "Conflict-free replicated data types" (SSS'11), eventual
//! delivery.

use crate::checks::replay::node_lifetimes::{Change, NodeChanges, lifetimes_of};
use crate::checks::{Check, Evidence, Finding, Skipped};
use std::collections::BTreeMap;
use zabsim_collections::Lookup;
use zabsim_types::cause::Diagnosis;
use zabsim_types::{ProcessId, RecipeStep, Zxid, diagnosis};

pub(crate) const CHECK: Check = Check {
    name: "convergence",
    about: "A cached view never reverts to an older state, and is up to date when it reports that \
            it is.",
    run,
};

/// The state of a view at the current position in the history.
struct View<'a> {
    /// The path of the subtree that the view caches.
    root: &'a str,
    /// The number of levels below `root` that the view covers.
    levels: u32,
    /// The cached version of each path. As in `RecipeStep::ViewShown`, zero means that the view
    /// has dropped the node.
    cached: Lookup<&'a str, Zxid>,
    /// The newest version ever cached for each path.
    newest_cached: Lookup<&'a str, Zxid>,
    /// The zxid that a fresh view must include, or zero if no refresh has been requested.
    refresh_point: Zxid,
}

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let replay = evidence.completed_replay()?;
    let history = &evidence.history;
    let mut finding = evidence.finding();
    // The views, by client index and view number.
    let mut views: Lookup<(u32, u64), View<'_>> = Lookup::new();
    let mut changes_by_path = None;
    for (record, newest_seen) in history.records() {
        let path = history.objects[record.object as usize];
        let client = || history.clients()[record.client as usize].0;
        match record.step {
            RecipeStep::ViewBegun { view, levels } => {
                let empty_view = View {
                    root: path,
                    levels,
                    cached: Lookup::new(),
                    newest_cached: Lookup::new(),
                    refresh_point: Zxid::ZERO,
                };
                views.insert((record.client, view), empty_view);
            }
            RecipeStep::ViewShown { view, version } => {
                let Some(view) = views.get_mut(&(record.client, view)) else {
                    continue;
                };
                finding.examined += 1;
                let previous = view.cached.insert(path, version).unwrap_or_default();
                let newest = view.newest_cached.entry(path).or_default();
                if version <= *newest && version != Zxid::ZERO {
                    let newest = *newest;
                    finding.fail_with_events(history.time(record.at), &[record.at], || {
                        diagnosis!(
                            ViewWentBack,
                            "client {} cached version {version} of {path} after caching version \
                             {newest}",
                            client()
                        )
                        .about((
                            ProcessId(client()),
                            version,
                            path,
                            newest,
                        ))
                    });
                }
                *newest = version.max(*newest);
                let changes_by_path = changes_by_path.get_or_insert_with(|| lifetimes_of(replay));
                let changes = changes_by_path.get(path).map_or(&[][..], Vec::as_slice);
                if version == Zxid::ZERO && previous != Zxid::ZERO {
                    match first_deletion_from(changes, previous) {
                        // A multi can delete a node and create it again at one zxid.
                        Some(deletion) => *newest = Zxid(deletion.0 - 1).max(*newest),
                        None => {
                            finding.fail_with_events(history.time(record.at), &[record.at], || {
                                diagnosis!(
                                    ViewDroppedLiveNode,
                                    "client {} dropped version {previous} of {path} from its view, \
                                 but the node was never deleted",
                                    client()
                                )
                                .about((
                                    ProcessId(client()),
                                    previous,
                                    path,
                                ))
                            })
                        }
                    }
                }
                let change_index = changes.binary_search_by_key(&version, |change| change.zxid);
                if version != Zxid::ZERO && change_index.is_err() {
                    finding.fail_with_events(history.time(record.at), &[record.at], || {
                        diagnosis!(
                            ViewOfUnrelatedTransaction,
                            "client {} cached version {version} of {path}, but that transaction \
                             did not modify the node",
                            client()
                        )
                        .about((ProcessId(client()), version, path))
                    });
                }
            }
            RecipeStep::SettingRead { view, version } => {
                let Some(view) = views.get(&(record.client, view)) else {
                    continue;
                };
                finding.examined += 1;
                let cached = view.cached.get(path).copied().unwrap_or_default();
                if cached != version {
                    finding.fail_with_events(history.time(record.at), &[record.at], || {
                        diagnosis!(
                            UsedOlderVersion,
                            "client {} used version {version} of {path}, but its view has \
                             version {cached}",
                            client()
                        )
                        .about((
                            ProcessId(client()),
                            version,
                            path,
                            cached,
                        ))
                    });
                }
            }
            RecipeStep::ViewAsked { view } => {
                if let Some(view) = views.get_mut(&(record.client, view)) {
                    view.refresh_point = newest_seen.max(replay.starting.newest_zxid);
                }
            }
            RecipeStep::ViewFresh { view } => {
                let Some(view) = views.get(&(record.client, view)) else {
                    continue;
                };
                finding.examined += 1;
                let changes_by_path = changes_by_path.get_or_insert_with(|| lifetimes_of(replay));
                if let Some(reason) = find_stale_node(view, changes_by_path, newest_seen) {
                    let (root, refresh_point) = (view.root, view.refresh_point);
                    finding.fail_with_events(history.time(record.at), &[record.at], || {
                        reason
                            .map_message(|reason| {
                                format!(
                                    "client {} reported that its view of {root} is current as of \
                                 {refresh_point}, {reason}",
                                    client()
                                )
                            })
                            .about_first((ProcessId(client()), root, refresh_point))
                    });
                }
            }
            _ => {}
        }
    }
    Ok(finding.with_detail(format!(
        "node updates and freshness reports in {} views",
        views.len()
    )))
}

/// The zxid of the first deletion among `changes` that is at or after `version`, if any.
fn first_deletion_from(changes: &[Change<'_>], version: Zxid) -> Option<Zxid> {
    let later = &changes[changes.partition_point(|change| change.zxid < version)..];
    let deletion = later.iter().find(|change| change.data.is_none());
    deletion.map(|change| change.zxid)
}

/// Returns a violation if the view is older than its refresh point. `newest_seen` is the newest
/// zxid that any client has seen so far.
fn find_stale_node(
    view: &View<'_>,
    changes_by_path: &BTreeMap<&str, NodeChanges<'_>>,
    newest_seen: Zxid,
) -> Option<Diagnosis> {
    let with_prefix = changes_by_path
        .range(view.root..)
        .take_while(|(path, _)| path.starts_with(view.root));
    for (path, changes) in with_prefix.filter(|(path, _)| is_covered_by_view(view, path)) {
        let cached = view.cached.get(path).copied().unwrap_or_default();
        let applied_count = changes.partition_point(|change| change.zxid <= view.refresh_point);
        let (before_refresh, after_refresh) = changes.split_at(applied_count);
        let at_refresh = before_refresh.last().copied().unwrap_or_default();
        let required_version = at_refresh.zxid;
        if cached != Zxid::ZERO && cached < required_version {
            return Some(match at_refresh.data {
                Some(_) => diagnosis!(
                    ViewHasStaleNode,
                    "but the view has version {cached} of {path}, which transaction \
                         {required_version} had modified"
                )
                .about((cached, path, required_version)),
                None => diagnosis!(
                    ViewHasDeletedNode,
                    "but the view contains {path}, which transaction {required_version} had \
                     deleted"
                )
                .about((path, required_version)),
            });
        }
        let mut seen_since = after_refresh
            .iter()
            .take_while(|change| change.zxid <= newest_seen);
        if cached == Zxid::ZERO
            && at_refresh.data.is_some()
            && seen_since.all(|change| change.data.is_some())
        {
            return Some(
                diagnosis!(
                    ViewLacksNode,
                    "but the view lacks {path}, which existed at version {required_version}"
                )
                .about((path, required_version)),
            );
        }
    }
    None
}

/// Whether `path` is the view's root, or is at most `view.levels` levels below it.
fn is_covered_by_view(view: &View<'_>, path: &str) -> bool {
    let Some(below) = path.strip_prefix(view.root) else {
        return false;
    };
    let names = below.split('/').filter(|name| !name.is_empty());
    (below.is_empty() || below.starts_with('/') || view.root == "/")
        && names.count() <= view.levels as usize
}

#[cfg(test)]
mod tests {
    use crate::checks::testing::{TestEnsemble, create, delete, ephemeral, list, report, set};
    use zabsim_types::{RecipeStep, Zxid};

    const NAME: &str = "convergence";

    fn record_cached_version(ensemble: &mut TestEnsemble, path: &str, version: Zxid) {
        ensemble.step(2, path, RecipeStep::ViewShown { view: 1, version });
    }

    /// Lets client 2 report its view as fresh. Returns the violation's detail, or `None` if the
    /// check passes.
    fn violation_if_fresh(ensemble: &TestEnsemble) -> Option<String> {
        let mut ensemble = ensemble.clone();
        ensemble.step(2, "/tree", RecipeStep::ViewFresh { view: 1 });
        let report = report(&ensemble.finish(), NAME);
        (!report.ok()).then_some(report.detail)
    }

    #[track_caller]
    fn assert_stale(ensemble: &TestEnsemble, expected: &str) {
        let detail = violation_if_fresh(ensemble).expect("the view is stale");
        assert!(detail.contains(expected), "{detail}");
    }

    /// Client 1 creates `/tree` and `/tree/leaf`, and client 2 starts a view that is one level
    /// deep. Returns the ensemble and the zxids of the two creates.
    fn ensemble_with_view() -> (TestEnsemble, Zxid, Zxid) {
        let mut ensemble = TestEnsemble::new(2, 1);
        let tree = ensemble.execute(1, create("/tree"));
        let leaf = ensemble.execute(1, create("/tree/leaf"));
        ensemble.execute(1, create("/trees"));
        ensemble.step(2, "/tree", RecipeStep::ViewBegun { view: 1, levels: 1 });
        record_cached_version(&mut ensemble, "/tree", tree);
        (ensemble, tree, leaf)
    }

    #[test]
    fn a_view_that_lacks_a_node_or_a_change_is_stale() {
        let (mut ensemble, _, leaf) = ensemble_with_view();
        ensemble.step(2, "/tree", RecipeStep::ViewAsked { view: 1 });
        assert_stale(&ensemble, "lacks /tree/leaf");
        record_cached_version(&mut ensemble, "/tree/leaf", leaf);
        assert_eq!(violation_if_fresh(&ensemble), None);
        let changed = ensemble.execute(1, set("/tree/leaf", "green"));
        assert_eq!(
            violation_if_fresh(&ensemble),
            None,
            "the refresh was requested earlier"
        );
        ensemble.step(2, "/tree", RecipeStep::ViewAsked { view: 1 });
        assert_stale(&ensemble, "had modified");
        record_cached_version(&mut ensemble, "/tree/leaf", changed);
        assert_eq!(violation_if_fresh(&ensemble), None);
        ensemble.execute(1, create("/tree/leaf/vein"));
        ensemble.step(2, "/tree", RecipeStep::ViewAsked { view: 1 });
        assert_eq!(
            violation_if_fresh(&ensemble),
            None,
            "the node is deeper than the view"
        );
    }

    #[test]
    fn a_view_that_keeps_a_deleted_node_is_stale() {
        let (mut ensemble, _, leaf) = ensemble_with_view();
        let bud = ensemble.execute(1, ephemeral("/tree/bud"));
        record_cached_version(&mut ensemble, "/tree/leaf", leaf);
        record_cached_version(&mut ensemble, "/tree/bud", bud);
        ensemble.execute(2, delete("/tree/leaf"));
        ensemble.step(2, "/tree", RecipeStep::ViewAsked { view: 1 });
        assert_stale(&ensemble, "/tree/leaf, which");
        record_cached_version(&mut ensemble, "/tree/leaf", Zxid::ZERO);
        assert_eq!(violation_if_fresh(&ensemble), None);
        ensemble.disconnect(1);
        ensemble.expire(1);
        ensemble.execute(2, list("/tree"));
        ensemble.step(2, "/tree", RecipeStep::ViewAsked { view: 1 });
        assert_stale(&ensemble, "/tree/bud, which");
    }

    #[test]
    fn caching_the_version_of_another_node_is_a_violation() {
        let (mut ensemble, tree, _) = ensemble_with_view();
        record_cached_version(&mut ensemble, "/tree/leaf", tree);
        let detail = report(&ensemble.finish(), NAME).detail;
        assert!(detail.contains("did not modify the node"), "{detail}");
    }

    #[test]
    fn caching_an_older_version_is_a_violation() {
        let (mut ensemble, _, leaf) = ensemble_with_view();
        let changed = ensemble.execute(1, set("/tree/leaf", "green"));
        record_cached_version(&mut ensemble, "/tree/leaf", changed);
        assert!(report(&ensemble.clone().finish(), NAME).ok());
        record_cached_version(&mut ensemble, "/tree/leaf", leaf);
        let detail = report(&ensemble.finish(), NAME).detail;
        assert!(detail.contains("after caching version"), "{detail}");
    }
}
