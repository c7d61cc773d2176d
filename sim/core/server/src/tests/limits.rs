//! Tests of the limits on connections and pending requests.

use super::*;

#[test]
fn a_connection_over_the_limit_is_closed_without_a_reply() {
    let mut e = Ensemble::with_config(1, |config| config.rules.connections_max = 1);
    let a = e.connect(1, 0);
    let late = e.open(2, 0, new_session_request());
    e.settle();
    assert!(e.closed.contains(&late) && e.received(late).is_empty());
    assert!(e.notes.contains(&Note::Mark("too-many-connections")));
    e.ok(&a, create("/a", CreateMode::Persistent));
}

/// A throttled server resumes reading, and replies to everything in order.
#[test]
fn too_many_pending_requests_throttle_the_connection() {
    let mut e = Ensemble::with_config(2, |config| config.rules.outstanding_max = 2);
    let a = e.connect(1, 1);
    for path in ["/a", "/b", "/c", "/d", "/e", "/f"] {
        e.submit(a.conn, create(path, CreateMode::Persistent));
    }
    e.submit(a.conn, exists("/f", false));
    assert!(e.notes.contains(&Note::Mark("reading-stopped")));
    e.settle();
    let received = e.received(a.conn);
    let prefixes: Vec<&str> = received.iter().map(|line| &line[..7]).collect();
    let mut expected = vec!["created"; 6];
    expected.push("exists ");
    assert_eq!(prefixes, expected, "{received:?}");
    e.assert_digests_agree();
}
