//! Tests that `--tree` creates the initial nodes, and that the command `reset` restores them.
//! Users' test fixtures rely on `reset` to isolate their tests.

use super::*;
use crate::serve::served::serve_tree_in_steps;
use crate::serve::tree::{self, Nodes};
use zabsim_types::{FRAME_BYTES_MAX, Perms, Reply};

fn parse_tree(text: &str, frame_bytes_max: usize) -> Nodes {
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(file.path(), text).expect("the file is writable");
    tree::read(file.path(), frame_bytes_max).expect("the tree is valid")
}

fn reset(served: &Served) {
    let response = send_and_wait(served, "reset");
    assert!(response["done"].is_string(), "{response}");
}

fn get(path: &str) -> Op {
    Op::GetData {
        path: path.into(),
        watch: false,
    }
}

/// Returns one line for each node at or below `path`, with its path, data, ACL and versions. Zxids
/// and timestamps are omitted, because a reset does not restore them.
fn describe(client: &mut TestClient<'_>, path: &str) -> Vec<String> {
    let Ok(Reply::Data { data, stat }) = client.call(get(path)) else {
        panic!("{path} cannot be read");
    };
    let Ok(Reply::Acl { acl, .. }) = client.call(Op::GetAcl { path: path.into() }) else {
        panic!("{path} has no ACL");
    };
    let list = Op::GetChildren {
        path: path.into(),
        watch: false,
        with_stat: false,
    };
    let Ok(Reply::Children { names, .. }) = client.call(list) else {
        panic!("{path} cannot be listed");
    };
    let versions = (stat.version, stat.aversion, stat.cversion);
    let mut lines = vec![format!("{path} {data:?} {acl:?} {versions:?}")];
    for name in names.iter() {
        lines.extend(describe(
            client,
            &format!("{}/{name}", path.trim_end_matches('/')),
        ));
    }
    lines
}

/// Changes every property of the tree. Returns the replies to two sequential creates, whose paths
/// reveal the sequence counters.
fn change_everything(client: &mut TestClient<'_>) -> [Reply; 2] {
    let mut call = |op: Op| {
        client
            .call(op.clone())
            .unwrap_or_else(|error| panic!("{op:?}: {error}"))
    };
    let names = ["/n-", "/app/n-"].map(|path| call(create(path, CreateMode::PersistentSequential)));
    for path in ["/", "/zookeeper", "/app/changed"] {
        call(set(path, 0));
    }
    for path in ["/app/deleted", "/replaced/child", "/replaced"] {
        call(Op::Delete {
            path: path.into(),
            version: 0,
        });
    }
    call(create("/replaced", CreateMode::Container));
    for path in ["/replaced/child", "/zookeeper/quota/app"] {
        call(create(path, CreateMode::Persistent));
    }
    call(Op::Create {
        path: "/zookeeper/quota/app/zookeeper_limits".into(),
        data: Some(b"count=9,bytes=-1".as_slice().into()),
        mode: CreateMode::Persistent,
        with_stat: false,
        acl: Acl::OPEN,
    });
    for path in ["/app/changed", "/zookeeper/quota", "/"] {
        let acl = Acl::one(Perms::ALL, "digest", "app:hash");
        call(Op::SetAcl {
            path: path.into(),
            acl,
            version: 0,
        });
    }
    names
}

#[test]
fn every_test_starts_with_the_same_tree() {
    let tree = "'/' = 'root'\n\
        '/app/changed' = 'a'\n\
        '/app/deleted' = 'b'\n\
        '/app/kept' = 'c'\n\
        '/replaced/child' = 'd'\n\
        '/zookeeper/quota/replaced/zookeeper_limits' = 'count=5,bytes=-1'\n\
        '/zookeeper/quota/replaced/zookeeper_stats' = 'count=0,bytes=0'";
    // Snapshot often, so that a restarted server replays the reset's transactions on top of a
    // snapshot.
    let change = |plan: &mut Plan| plan.ensemble.snap_count = 10;
    let run = serve_tree_in_steps(parse_tree(tree, FRAME_BYTES_MAX), change, 1, |served| {
        let mut seen = Vec::new();
        for _ in 0..3 {
            let verdict = run_test(served, "test", || {
                let mut client = TestClient::new(served);
                seen.push((describe(&mut client, "/"), change_everything(&mut client)));
            });
            assert_eq!(verdict, expected("pass", "", false));
            reset(served);
            assert_done(served, "crash = \"all\"\nfor = \"10ms\"");
            assert!(send_and_wait(served, "wait calm")["done"].is_string());
        }
        assert_eq!(seen[0].0.len(), 13, "{:?}", seen[0].0);
        assert_eq!(seen[1], seen[0]);
        assert_eq!(seen[2], seen[0]);
    });
    let report = run.expect("the ensemble starts").1.report;
    assert_eq!(report.verdict.word(), "pass", "{:?}", report.violation);
}

#[test]
fn a_raised_frame_limit_applies_to_the_tree_and_to_clients() {
    let tree = parse_tree(&format!("'/big' = '{}'", "x".repeat(1_500_000)), 2_000_000);
    let change = |plan: &mut Plan| plan.ensemble.rules.frame_bytes_max = 2_000_000;
    let run = serve_tree_in_steps(tree, change, 1, |served| {
        let mut client = TestClient::new(served);
        let data = Some(vec![7; 1_600_000].into());
        // The request is larger than the socket's buffer.
        client
            .socket
            .set_nonblocking(false)
            .expect("the socket mode can be set");
        client.send_request(Op::SetData {
            path: "/big".into(),
            data,
            version: 0,
        });
        client
            .socket
            .set_nonblocking(true)
            .expect("the socket mode can be set");
        assert!(matches!(
            client.receive(),
            ServerFrame::Reply { result: Ok(_), .. }
        ));
    });
    run.expect("the ensemble starts");
}

/// Loads a tree in which `/a` has `count` children, adds another child, and asserts that a reset
/// restores the initial children.
fn assert_loads_and_survives_reset(count: i32) {
    let lines: String = (0..count)
        .map(|n| format!("'/a/n{n}' = 'd{n}'\n"))
        .collect();
    let run = serve_tree_in_steps(
        parse_tree(&lines, FRAME_BYTES_MAX),
        |_| {},
        1,
        |served| {
            TestClient::new(served)
                .call(create("/a/extra", CreateMode::Persistent))
                .expect("the node is created");
            reset(served);
            match TestClient::new(served).call(exists("/a")) {
                Ok(Reply::Exists { stat }) => {
                    assert_eq!((stat.num_children, stat.cversion), (count, count))
                }
                other => panic!("{other:?}"),
            }
        },
    );
    let report = run.expect("the ensemble starts").1.report;
    assert_eq!(report.verdict.word(), "pass", "{:?}", report.violation);
}

#[test]
fn a_large_tree_loads() {
    assert_loads_and_survives_reset(70_000);
}

#[test]
#[ignore = "needs several GB: cargo test --release -p zabsim-live -- --ignored one_million"]
fn a_tree_of_one_million_nodes_loads() {
    assert_loads_and_survives_reset(1_000_000);
}
