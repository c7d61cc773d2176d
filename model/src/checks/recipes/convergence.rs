//! Convergence: a client's cached view of a subtree never reverts to an older version, and is up to
//! date when it reports itself fresh. A version is the zxid of a change to a node.
//!
//! - Each version that a view shows for a node is a transaction that changed that node, and is
//!   newer than the versions shown before.
//! - A client asks its view to refresh, and the view later reports itself fresh. The view must then
//!   reflect the newest state that any client had seen at the time of the request. It must show no
//!   version that had been replaced or deleted in that state, and must omit no node that has
//!   existed continuously since.
//! - A configuration setting that a client reads from a view has the version that the view shows.
//!
//! Source: Terry et al., "Session guarantees for weakly consistent replicated data" (PDIS'94),
//! monotonic reads; Shapiro et al., "Conflict-free replicated data types" (SSS'11), eventual
//! delivery.

use crate::checks::replay::node_lifetimes::{NodeChanges, lifetimes_of};
use crate::checks::{Check, Evidence, Finding};
use std::collections::BTreeMap;
use zabsim_collections::Lookup;
use zabsim_types::cause::Diagnosis;
use zabsim_types::diagnosis;
use zabsim_types::{RecipeStep, Zxid};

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
    /// The version shown for each path, or zero for a node that is no longer shown.
    shown: Lookup<&'a str, Zxid>,
    /// The newest version ever shown for each path.
    newest: Lookup<&'a str, Zxid>,
    /// The newest zxid that any client had seen when a refresh was last requested.
    refresh_zxid: Zxid,
}

fn run(evidence: &Evidence<'_>) -> Finding {
    let replay = match evidence.completed_replay() {
        Ok(replay) => replay,
        Err(reason) => return Finding::skipped(&reason),
    };
    let history = &evidence.history;
    let mut finding = evidence.finding();
    // The views, by client index and view number.
    let mut views: Lookup<(u32, u64), View<'_>> = Lookup::new();
    let mut changes_by_path = None;
    for (record, newest_seen) in history.records() {
        let object = history.objects[record.object as usize];
        let client = || history.clients()[record.client as usize].0;
        match record.step {
            RecipeStep::ViewBegun { view, levels } => {
                let begun = View {
                    root: object,
                    levels,
                    shown: Lookup::new(),
                    newest: Lookup::new(),
                    refresh_zxid: Zxid::ZERO,
                };
                views.insert((record.client, view), begun);
            }
            RecipeStep::ViewShown { view, version } => {
                let Some(view) = views.get_mut(&(record.client, view)) else {
                    continue;
                };
                finding.examined += 1;
                view.shown.insert(object, version);
                let newest = view.newest.entry(object).or_default();
                if version <= *newest && version != Zxid::ZERO {
                    let newest = *newest;
                    finding.fail_with_events(history.time(record.at), &[record.at], || {
                        diagnosis!(
                            "view-went-back",
                            "client {} cached version {version} of {object} after caching version \
                             {newest}",
                            client()
                        )
                    });
                }
                *newest = version.max(*newest);
                let changes_by_path = changes_by_path.get_or_insert_with(|| lifetimes_of(replay));
                let changes = changes_by_path.get(object).map_or(&[][..], Vec::as_slice);
                let created = changes.binary_search_by_key(&version, |(at, _)| *at);
                if version != Zxid::ZERO && created.is_err() {
                    finding.fail_with_events(history.time(record.at), &[record.at], || {
                        diagnosis!(
                            "view-of-unrelated-transaction",
                            "client {} cached version {version} of {object}, but that transaction \
                             did not modify the node",
                            client()
                        )
                    });
                }
            }
            RecipeStep::SettingRead { view, version } => {
                let Some(view) = views.get(&(record.client, view)) else {
                    continue;
                };
                finding.examined += 1;
                let shown = view.shown.get(object).copied().unwrap_or_default();
                if shown != version {
                    finding.fail_with_events(history.time(record.at), &[record.at], || {
                        diagnosis!(
                            "used-older-version",
                            "client {} used version {version} of {object}, but its view has \
                             version {shown}",
                            client()
                        )
                    });
                }
            }
            RecipeStep::ViewAsked { view } => {
                if let Some(view) = views.get_mut(&(record.client, view)) {
                    view.refresh_zxid = newest_seen;
                }
            }
            RecipeStep::ViewFresh { view } => {
                let Some(view) = views.get(&(record.client, view)) else {
                    continue;
                };
                finding.examined += 1;
                let changes_by_path = changes_by_path.get_or_insert_with(|| lifetimes_of(replay));
                if let Some(reason) = find_stale_node(view, changes_by_path, newest_seen) {
                    let (root, refresh_zxid) = (view.root, view.refresh_zxid);
                    finding.fail_with_events(history.time(record.at), &[record.at], || {
                        reason.map_message(|reason| {
                            format!(
                                "client {} reported that its view of {root} is current as of \
                                 {refresh_zxid}, {reason}",
                                client()
                            )
                        })
                    });
                }
            }
            _ => {}
        }
    }
    finding.with_detail(format!(
        "node updates and freshness reports in {} views",
        views.len()
    ))
}

/// Returns a violation if the view is older than `view.refresh_zxid`. `newest_seen` is the newest
/// zxid that any client has seen so far.
fn find_stale_node(
    view: &View<'_>,
    changes_by_path: &BTreeMap<&str, NodeChanges<'_>>,
    newest_seen: Zxid,
) -> Option<Diagnosis> {
    let from = changes_by_path.range(view.root..);
    let with_prefix = from.take_while(|(path, _)| path.starts_with(view.root));
    for (path, changes) in with_prefix.filter(|(path, _)| is_covered_by_view(view, path)) {
        let shown = view.shown.get(path).copied().unwrap_or_default();
        let known = changes.partition_point(|(at, _)| *at <= view.refresh_zxid);
        let state_at_request = known.checked_sub(1).map(|last| changes[last]);
        let (changed, data_at_request) = state_at_request.unwrap_or_default();
        if shown != Zxid::ZERO && shown < changed {
            return Some(match data_at_request {
                Some(_) => {
                    diagnosis!(
                        "view-has-stale-node",
                        "but the view has version {shown} of {path}, which transaction {changed} \
                         had modified"
                    )
                }
                None => diagnosis!(
                    "view-has-deleted-node",
                    "but the view contains {path}, which transaction {changed} had deleted"
                ),
            });
        }
        let mut later = changes[known..]
            .iter()
            .take_while(|(at, _)| *at <= newest_seen);
        if shown == Zxid::ZERO
            && data_at_request.is_some()
            && later.all(|(_, node_data)| node_data.is_some())
        {
            return Some(diagnosis!(
                "view-lacks-node",
                "but the view lacks {path}, which existed at version {changed}"
            ));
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

    /// Lets client 2 report its view as fresh. Returns whether the check passes, and the report's
    /// detail.
    fn check_freshness(ensemble: &TestEnsemble) -> (bool, String) {
        let mut ensemble = ensemble.clone();
        ensemble.step(2, "/tree", RecipeStep::ViewFresh { view: 1 });
        let report = report(&ensemble.finish(), NAME);
        (report.ok(), report.detail)
    }

    /// Client 1 creates `/tree` and `/tree/leaf`, and client 2 starts a view that is one level
    /// deep. Returns the ensemble and the zxids of the two creates.
    fn tree() -> (TestEnsemble, Zxid, Zxid) {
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
        let (mut ensemble, _, leaf) = tree();
        ensemble.step(2, "/tree", RecipeStep::ViewAsked { view: 1 });
        assert!(check_freshness(&ensemble).1.contains("lacks /tree/leaf"));
        record_cached_version(&mut ensemble, "/tree/leaf", leaf);
        assert!(
            check_freshness(&ensemble).0,
            "{}",
            check_freshness(&ensemble).1
        );
        let changed = ensemble.execute(1, set("/tree/leaf", "green"));
        assert!(
            check_freshness(&ensemble).0,
            "the refresh was requested earlier"
        );
        ensemble.step(2, "/tree", RecipeStep::ViewAsked { view: 1 });
        assert!(check_freshness(&ensemble).1.contains("had modified"));
        record_cached_version(&mut ensemble, "/tree/leaf", changed);
        assert!(check_freshness(&ensemble).0);
        ensemble.execute(1, create("/tree/leaf/vein"));
        ensemble.step(2, "/tree", RecipeStep::ViewAsked { view: 1 });
        assert!(
            check_freshness(&ensemble).0,
            "the node is deeper than the view"
        );
    }

    #[test]
    fn a_view_that_keeps_a_deleted_node_is_stale() {
        let (mut ensemble, _, leaf) = tree();
        let bud = ensemble.execute(1, ephemeral("/tree/bud"));
        record_cached_version(&mut ensemble, "/tree/leaf", leaf);
        record_cached_version(&mut ensemble, "/tree/bud", bud);
        ensemble.execute(2, delete("/tree/leaf"));
        ensemble.step(2, "/tree", RecipeStep::ViewAsked { view: 1 });
        assert!(check_freshness(&ensemble).1.contains("/tree/leaf, which"));
        record_cached_version(&mut ensemble, "/tree/leaf", Zxid::ZERO);
        assert!(check_freshness(&ensemble).0);
        ensemble.disconnect(1);
        ensemble.expire(1);
        ensemble.execute(2, list("/tree"));
        ensemble.step(2, "/tree", RecipeStep::ViewAsked { view: 1 });
        assert!(check_freshness(&ensemble).1.contains("/tree/bud, which"));
    }

    #[test]
    fn a_view_of_a_nonexistent_version_is_found() {
        let (mut ensemble, tree, _) = tree();
        record_cached_version(&mut ensemble, "/tree/leaf", tree);
        let made_up = report(&ensemble.finish(), NAME).detail;
        assert!(made_up.contains("did not modify the node"), "{made_up}");
    }

    #[test]
    fn a_view_that_goes_back_is_found() {
        let (mut ensemble, _, leaf) = tree();
        let changed = ensemble.execute(1, set("/tree/leaf", "green"));
        record_cached_version(&mut ensemble, "/tree/leaf", changed);
        assert!(report(&ensemble.clone().finish(), NAME).ok());
        record_cached_version(&mut ensemble, "/tree/leaf", leaf);
        let back = report(&ensemble.finish(), NAME).detail;
        assert!(back.contains("after caching version"), "{back}");
    }
}
