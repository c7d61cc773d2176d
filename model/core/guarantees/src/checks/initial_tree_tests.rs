//! Tests that the checks account for an *initial tree*: the nodes and sessions that exist before
//! the history starts. Each test has a legal history and a similar one that must fail.

use super::testing::initial_tree::{OWNER, violation_on_tree, zxid_of};
use super::testing::{TestEnsemble, delete, ephemeral, list, set};
use zabsim_types::{GATE_CLOSED, RecipeStep, Zxid};

/// Returns the code of the violation of `check` after `steps` on a tree with `nodes`, if any.
fn violation(
    check: &str,
    nodes: &[(&str, &str)],
    steps: impl FnOnce(&mut TestEnsemble),
) -> Option<String> {
    violation_on_tree(&[], check, nodes, steps)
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
