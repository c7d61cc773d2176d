//! Tests what clients observe at the limits of an ensemble, in complete runs.

use zabsim_format::format::Scenario;
use zabsim_runner::run::run_scenario;

/// Asserts that the scenario meets its expectations with several seeds.
fn assert_meets_expectations(text: &str) {
    let scenario = Scenario::parse("limits", text).unwrap_or_else(|error| panic!("{error}"));
    for seed in 1..=5 {
        let report = run_scenario(&scenario, "limits", seed, false).report;
        assert!(report.as_expected(), "seed {seed}: {:?}", report.unmet);
    }
}

/// Each child's name fits into a frame, but a `getChildren` reply with both names does not.
#[test]
fn an_oversized_reply_closes_the_connection_but_keeps_the_session() {
    let (a, b) = ("a".repeat(600), "b".repeat(600));
    assert_meets_expectations(&format!(
        r#"
name = "reply-too-long"
clients = 1
duration = "5s"
frame_bytes_max = 1000
op = [
    {{ client = 1, at = "1s", do = {{ create = "/{a}", mode = "ephemeral" }}, expect = "ok" }},
    {{ client = 1, at = "1500ms", do = {{ children = "/" }}, expect = "ok" }},
    {{ client = 1, at = "2s", do = {{ create = "/{b}" }}, expect = "ok" }},
    {{ client = 1, at = "2500ms", do = {{ children = "/" }}, expect = "unknown" }},
    {{ client = 1, at = "4s", do = {{ get = "/{a}" }}, expect = "ok" }},
]
"#
    ));
}

/// In a sweep, the leader deletes empty container nodes. Here the sweep follows a reconfiguration.
/// s1 and s2 are a quorum of the old configuration, but the new configuration needs s3. The sweep
/// must therefore wait while s3 is paused, from 3 to 6 s.
#[test]
fn a_sweep_after_a_reconfiguration_waits_for_the_joining_server() {
    assert_meets_expectations(
        r#"
name = "sweep-behind-a-reconfiguration"
servers = 2
joiners = 1
clients = 2
duration = "8s"
sync_limit = 10
sweep_interval = "1s"
super_digest = "super:D/InIHSb7yEEbrWz8b9l71RjZJU="
op = [
    { client = 1, at = "1s", do = { add_auth = "digest", auth = "super:test" } },
    { client = 1, at = "1s", do = { create = "/c", mode = "container" }, expect = "ok" },
    { client = 1, at = "1s", do = { create = "/c/x" }, expect = "ok" },
    { client = 1, at = "3s", do = { delete = "/c/x" }, expect = "ok" },
    { client = 1, at = "3s", do = { reconfig = { joining = "server.3=s3:2888:3888:participant;2181", leaving = "1" } }, expect = "ok" },
    { client = 2, at = "5500ms", do = { get = "/c" }, expect = "ok" },
    { client = 2, at = "7s", do = { get = "/c" }, expect = "NoNode" },
]
fault = [
    { at = "2s", do = { client_move = [1, 2], to = "s2" } },
    { when = { note = "configuration-pending" }, do = { pause = "s3" }, for = "3s" },
]
[expect]
reach = ["swept"]
"#,
    );
}
