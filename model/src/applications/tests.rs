//! Tests the checks of applications on existing nodes, and the limits of their exemptions.

use super::testing::initial_tree::{violation_on_tree, zxid_of};
use super::testing::{TestEnsemble, create, delete, list, report, set};
use zabsim_types::discovery::READY;
use zabsim_types::{RecipeStep, Zxid};

fn violation(
    check: &str,
    nodes: &[(&str, &str)],
    steps: impl FnOnce(&mut TestEnsemble),
) -> Option<String> {
    violation_on_tree(super::CHECKS, check, nodes, steps)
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
fn a_client_may_call_a_removed_instance_for_one_session_timeout() {
    // Sessions last 4,000 ms, and recording the call takes 1 ms.
    for (pause_ms, is_legal) in [(3_997, true), (4_000, false)] {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, create("/instance"));
        ensemble.execute(1, set("/instance", READY));
        ensemble.execute(1, delete("/instance"));
        ensemble.pause(pause_ms);
        ensemble.step(2, "/instance", RecipeStep::Called);
        assert_eq!(report(&ensemble.finish(), "live-traffic").ok(), is_legal);
    }
}
