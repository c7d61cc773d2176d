//! Tests that the checks account for an *initial tree*: the nodes and sessions that exist before
//! the history starts. Each test has a legal history and a similar one that must fail.

use super::diagnose_from;
use super::testing::{TestEnsemble, create, delete, ephemeral, list, set};
use crate::reference::{InitialNode, InitialTree};
use std::collections::BTreeMap;
use zabsim_types::discovery::READY;
use zabsim_types::{Acl, GATE_CLOSED, RecipeStep, SessionId, Stat, Zxid};

/// The session that owns the initial tree's ephemeral nodes, which are those named `ephemeral`.
const OWNER: SessionId = SessionId(0x77);

/// The zxid that created the initial node with this index.
fn zxid_of(index: usize) -> Zxid {
    Zxid::new(1, index as u32 + 1)
}

/// Starts one client on a tree with these paths and data, and runs `steps`. Returns the code of the
/// violation of `check`, or `None` if the check passes.
fn violation(
    check: &str,
    nodes: &[(&str, &str)],
    steps: impl FnOnce(&mut TestEnsemble),
) -> Option<String> {
    let nodes = nodes.iter().enumerate().map(|(index, &(path, data))| {
        let stat = Stat {
            czxid: zxid_of(index),
            mzxid: zxid_of(index),
            pzxid: zxid_of(index),
            ephemeral_owner: match path.ends_with("/ephemeral") {
                true => OWNER,
                false => SessionId::NONE,
            },
            ..Stat::default()
        };
        InitialNode::new(path.into(), Some(data.as_bytes().into()), Acl::OPEN, &stat)
    });
    let sessions = BTreeMap::from([(OWNER, 4_000)]);
    let tree = InitialTree::new(Zxid::ZERO, sessions, nodes.collect()).expect("the tree is valid");
    let mut ensemble = TestEnsemble::starting_from(&tree, 1);
    steps(&mut ensemble);
    let mut run = ensemble.finish();
    run.options.quiet_end = true;
    let all = diagnose_from(Some(&tree), &run.history, Some(&run.witness), &run.options);
    let found = all.into_iter().find(|one| one.report.name == check);
    let found = found.expect("the check exists");
    assert!(found.report.examined > 0, "{}", found.report.detail);
    found.cause.map(|cause| cause.code.to_string())
}

#[test]
fn a_counter_starts_at_its_initial_value() {
    let add_one = |result: &str| {
        violation("no-lost-update", &[("/count", "41")], |ensemble| {
            ensemble.step(1, "/count", RecipeStep::AddWanted { by: 1 });
            ensemble.execute(1, set("/count", result));
        })
    };
    assert_eq!(add_one("42"), None);
    assert_eq!(add_one("1").as_deref(), Some("wrong-increment"));
}

#[test]
fn a_gate_starts_in_its_initial_state() {
    let find = |closed: bool| {
        violation("gate", &[("/gate", GATE_CLOSED)], |ensemble| {
            ensemble.step(1, "/gate", RecipeStep::GateReached { visit: 1 });
            ensemble.execute(1, list("/gate"));
            ensemble.step(1, "/gate", RecipeStep::GateFound { visit: 1, closed });
        })
    };
    assert_eq!(find(true), None);
    assert_eq!(find(false).as_deref(), Some("stale-gate-state"));
}

#[test]
fn a_view_caches_the_initial_nodes() {
    let cache = |leaf_version: Zxid| {
        let nodes = [("/tree", ""), ("/tree/leaf", "")];
        violation("convergence", &nodes, |ensemble| {
            ensemble.step(1, "/tree", RecipeStep::ViewBegun { view: 1, levels: 1 });
            ensemble.execute(1, list("/tree"));
            ensemble.step(1, "/tree", RecipeStep::ViewAsked { view: 1 });
            for (path, version) in [("/tree", zxid_of(0)), ("/tree/leaf", leaf_version)] {
                ensemble.step(1, path, RecipeStep::ViewShown { view: 1, version });
            }
            ensemble.step(1, "/tree", RecipeStep::ViewFresh { view: 1 });
        })
    };
    assert_eq!(cache(zxid_of(1)), None);
    assert_eq!(cache(Zxid::ZERO).as_deref(), Some("view-lacks-node"));
    let unrelated = cache(zxid_of(2));
    assert_eq!(unrelated.as_deref(), Some("view-of-unrelated-transaction"));
}

#[test]
fn a_queue_starts_with_its_initial_elements() {
    let nodes = [("/queue", ""), ("/queue/a", ""), ("/queue/b", "")];
    let take = |index: usize| {
        violation("queue-order", &nodes, |ensemble| {
            ensemble.execute(1, delete(nodes[index].0));
            let item = zxid_of(index);
            ensemble.step(1, "/queue", RecipeStep::ItemTaken { item, seen: item });
        })
    };
    assert_eq!(take(1), None);
    assert_eq!(take(2).as_deref(), Some("taken-out-of-order"));
}

#[test]
fn an_initial_instance_may_be_called_if_it_is_ready() {
    let call = |data: &str| {
        violation("live-traffic", &[("/instance", data)], |ensemble| {
            ensemble.execute(1, list("/instance"));
            ensemble.step(1, "/instance", RecipeStep::Called);
        })
    };
    assert_eq!(call(READY), None);
    assert_eq!(call("stopping").as_deref(), Some("called-unready-node"));
}

#[test]
fn an_initial_contender_keeps_its_place() {
    let nodes = [("/lock", ""), ("/lock/ephemeral", "")];
    let contend = |check: &str, is_first: bool, acquires: bool| {
        violation(check, &nodes, |ensemble| {
            ensemble.step(1, "/lock", RecipeStep::LockWanted);
            let token = ensemble.execute(1, ephemeral("/lock/own"));
            if is_first {
                ensemble.execute(1, delete("/lock/ephemeral"));
            }
            ensemble.execute(1, list("/lock"));
            if acquires {
                ensemble.step(1, "/lock", RecipeStep::LockAcquired { token });
            }
        })
    };
    assert_eq!(contend("no-lost-wakeup", false, false), None);
    let unwoken = contend("no-lost-wakeup", true, false);
    assert_eq!(unwoken.as_deref(), Some("first-waiter-not-woken"));
    assert_eq!(contend("mutual-exclusion", true, true), None);
    assert!(contend("mutual-exclusion", false, true).is_some());
}

#[test]
fn the_owner_of_an_initial_contender_must_be_woken_if_it_resumes_its_session() {
    let nodes = [("/lock", ""), ("/lock/ephemeral", "")];
    let wait = |resumes: bool| {
        violation("no-lost-wakeup", &nodes, |ensemble| {
            if resumes {
                ensemble.resume_session(1, OWNER);
            }
            ensemble.step(1, "/lock", RecipeStep::LockWanted);
        })
    };
    assert_eq!(wait(false), None);
    assert_eq!(wait(true).as_deref(), Some("first-waiter-not-woken"));
}

#[test]
fn a_pipeline_resumes_from_its_initial_checkpoint() {
    let nodes = [
        ("/beam", ""),
        ("/beam/source", ""),
        ("/beam/source/a", "5 at 10 ms"),
        ("/beam/source/b", "7 at 90 ms"),
        ("/beam/window-0", "5 of 1"),
        ("/beam/checkpoint", "up to 1 in windows of 100 ms"),
    ];
    let resume = |result: &str| {
        violation("exactly-once", &nodes, |ensemble| {
            ensemble.execute(1, set("/beam/window-0", result));
            ensemble.execute(1, set("/beam/checkpoint", "up to 2 in windows of 100 ms"));
        })
    };
    assert_eq!(resume("12 of 2"), None);
    assert_eq!(resume("7 of 1").as_deref(), Some("wrong-window-result"));
}

#[test]
fn shards_move_relative_to_the_initial_table() {
    let nodes = [("/routing", "nodes 1 2; shards 1 2 1 2")];
    let rebalance = |table: &str| {
        violation("fair-share", &nodes, |ensemble| {
            ensemble.execute(1, set("/routing", table));
        })
    };
    assert_eq!(rebalance("nodes 1 2 3; shards 1 2 3 2"), None);
    let swapped = rebalance("nodes 1 2 3; shards 2 1 3 2");
    assert_eq!(swapped.as_deref(), Some("shard-moved-needlessly"));
}

#[test]
fn a_run_is_planned_with_the_initial_configuration() {
    let plan = |used: Zxid| {
        violation("configuration-forward", &[("/config", "")], |ensemble| {
            let change = zxid_of(0);
            ensemble.step(1, "/config", RecipeStep::Follows { change });
            ensemble.execute(1, create("/etl"));
            ensemble.execute(1, set("/etl", "at *: a"));
            ensemble.execute(1, create("/etl/0"));
            ensemble.execute(1, set("/etl/0", &used.0.to_string()));
        })
    };
    assert_eq!(plan(zxid_of(0)), None);
    let stale = plan(Zxid::ZERO);
    assert_eq!(stale.as_deref(), Some("planned-with-older-configuration"));
}

#[test]
fn an_initial_barrier_node_counts_only_until_its_round() {
    let enter = |initial: &str, written: Option<&str>| {
        let nodes = [("/start", initial), ("/start/ephemeral", "")];
        violation("barrier", &nodes, |ensemble| {
            if let Some(data) = written {
                ensemble.execute(1, set("/start", data));
            }
            let token = ensemble.execute(1, ephemeral("/start/own"));
            ensemble.execute(1, list("/start"));
            let (size, round) = (2, 2);
            let entered = RecipeStep::BarrierEntered { token, size, round };
            ensemble.step(1, "/start", entered);
        })
    };
    assert_eq!(enter("1\n1 departed", None), None);
    assert_eq!(enter("1", Some("2\n2 ephemeral")), None);
    let admitted = "1\n1 ephemeral";
    assert_eq!(enter(admitted, None).as_deref(), Some("entered-early"));
    assert_eq!(enter("", Some(admitted)).as_deref(), Some("entered-early"));
}

#[test]
fn an_initial_ephemeral_node_ends_with_its_owner() {
    const GATE: &str = "/ephemeral";
    let find_open = |is_replaced: bool| {
        violation("gate", &[(GATE, GATE_CLOSED)], |ensemble| {
            if is_replaced {
                ensemble.execute(1, delete(GATE));
                ensemble.execute(1, ephemeral(GATE));
                ensemble.execute(1, set(GATE, GATE_CLOSED));
            }
            ensemble.step(1, GATE, RecipeStep::GateReached { visit: 1 });
            ensemble.expire_session(OWNER);
            ensemble.execute(1, list("/"));
            let (visit, closed) = (1, false);
            ensemble.step(1, GATE, RecipeStep::GateFound { visit, closed });
        })
    };
    assert_eq!(find_open(false), None);
    assert_eq!(find_open(true).as_deref(), Some("stale-gate-state"));
}

#[test]
fn a_refresh_before_the_first_response_requires_the_initial_nodes() {
    let refresh = |caches_root: bool| {
        violation("convergence", &[("/tree", "")], |ensemble| {
            ensemble.step(1, "/tree", RecipeStep::ViewBegun { view: 1, levels: 1 });
            ensemble.step(1, "/tree", RecipeStep::ViewAsked { view: 1 });
            ensemble.execute(1, list("/tree"));
            if caches_root {
                let version = zxid_of(0);
                ensemble.step(1, "/tree", RecipeStep::ViewShown { view: 1, version });
            }
            ensemble.step(1, "/tree", RecipeStep::ViewFresh { view: 1 });
        })
    };
    assert_eq!(refresh(true), None);
    assert_eq!(refresh(false).as_deref(), Some("view-lacks-node"));
}
