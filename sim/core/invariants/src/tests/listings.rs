//! Tests the `listings` check: the nodes, ephemerals and watches that a server reports at the end
//! of a run.

use super::ephemerals::{commit_txn, create_ephemeral};
use super::*;
use zabsim_server::Monitor;

/// A listing with the initial nodes and these ephemerals of session 7.
pub(super) fn listing(ephemerals: &[&str]) -> Monitor {
    let built_in = ["/", "/zookeeper", "/zookeeper/config", "/zookeeper/quota"];
    let paths = built_in.iter().chain(ephemerals);
    let owned = ephemerals.iter().map(|path| (*path).into()).collect();
    Monitor {
        paths: paths.map(|path| (*path).into()).collect(),
        ephemerals: vec![(SessionId(7), owned)],
        digest: Some(0),
        ..Monitor::default()
    }
}

/// `/e` is committed, and applied by s1 and s2.
fn with_an_ephemeral() -> TestEnsemble {
    let mut ensemble = TestEnsemble::serving();
    let create_session = TxnBody::CreateSession { timeout_ms: 1 };
    commit_txn(&mut ensemble, z(1, 3), 7, create_session);
    commit_txn(&mut ensemble, z(1, 4), 7, create_ephemeral("/e", 7));
    ensemble
}

#[test]
fn the_listing_of_a_lagging_server_is_not_checked() {
    let mut ensemble = with_an_ephemeral();
    ensemble.checks.at_listing(S1, || listing(&["/e"]));
    ensemble.checks.at_listing(S3, || listing(&[]));
    ensemble.assert_no_violation();
}

#[test]
fn detects_extra_and_missing_entries() {
    let without_owner = Monitor {
        ephemerals: Vec::new(),
        ..listing(&["/e"])
    };
    for (listed, fragment) in [
        (listing(&[]), "s1 does not list the node /e"),
        (listing(&["/e", "/f"]), "s1 lists the node /f"),
        (
            without_owner,
            "does not list the ephemeral node /e of session",
        ),
    ] {
        let mut ensemble = with_an_ephemeral();
        ensemble.checks.at_listing(S1, || listed);
        ensemble.assert_violates("listings", fragment);
    }
}

#[test]
fn detects_a_watch_of_a_closed_connection() {
    let watched = || Monitor {
        watches: vec![(clients::CONN, vec!["/e".into()])],
        ..listing(&["/e"])
    };
    let mut ensemble = with_an_ephemeral();
    clients::attach(&mut ensemble, S1, 7);
    ensemble.checks.at_listing(S1, watched);
    ensemble.assert_no_violation();
    ensemble.observe(S1, Observed::Client(&ClientEvent::Gone(clients::CONN)));
    ensemble.checks.at_listing(S1, watched);
    ensemble.assert_violates("listings", "s1 keeps a watch on /e");
}
