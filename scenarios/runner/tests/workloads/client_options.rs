//! Tests of two scenario settings. `wire` passes the built-in clients' frames through the codec of
//! ZooKeeper's wire protocol. `varied_clients` makes workloads use all the documented ways to call
//! the client.

use zabsim_format::format::Scenario;
use zabsim_runner::run::run_scenario;
use zabsim_types::run::{RunReport, Verdict};
use zabsim_types::{HistoryKind, Op};

/// Workloads with watches, quorum syncs and a failover.
const FAILOVER: &str = r#"
duration = "6s"
[[workload]]
kind = "lock"
keys = 1
[[workload]]
kind = "registers"
[[fault]]
at = "3s"
do = { crash = "leader" }
"#;

/// Parses a scenario that consists of the top-level TOML keys in `settings`, followed by `body`.
fn scenario(settings: &str, body: &str) -> Scenario {
    let text = format!("name = \"options\"\n{settings}\n{body}");
    Scenario::parse("options", &text).expect("the scenario is valid")
}

/// Runs `scenario(settings, body)` with seed 1.
fn report(settings: &str, body: &str) -> RunReport {
    run_scenario(&scenario(settings, body), "options", 1, false).report
}

#[test]
fn frames_that_pass_through_the_codec_arrive_unchanged() {
    let (plain, encoded) = (report("", FAILOVER), report("wire = true", FAILOVER));
    assert_eq!(encoded.verdict, Verdict::Pass);
    assert_eq!(encoded.trace_hash, plain.trace_hash);
}

/// The codec gives the reply to a standalone `check` the zxid -1, as a real server does. The trace
/// hash therefore changes if the client receives the decoded reply.
#[test]
fn a_client_receives_what_the_codec_decoded() {
    let check = "[[op]]\nclient = 1\nat = \"2s\"\ndo = { check = \"/\" }";
    let (plain, encoded) = (report("", check), report("wire = true", check));
    assert_eq!(encoded.verdict, Verdict::Pass);
    assert_ne!(encoded.trace_hash, plain.trace_hash);
}

#[test]
fn a_request_that_the_protocol_cannot_express_is_reported() {
    let op = "[[op]]\nclient = 1\nat = \"2s\"\ndo = { multi = [{ exists = \"/\" }] }";
    assert_eq!(report("", op).verdict, Verdict::Pass);
    let violation = report("wire = true", op).violation.expect("the run halts");
    let expected = "Exists cannot be part of a multi";
    assert!(violation.message.contains(expected), "{violation:?}");
}

#[test]
fn only_varied_clients_send_edge_cases() {
    let mixed = "duration = \"8s\"\n[[workload]]\nkind = \"mixed\"\nthink = \"5ms\"";
    for (settings, expected) in [("", false), ("varied_clients = true\nwire = true", true)] {
        let run = run_scenario(&scenario(settings, mixed), "options", 1, false);
        assert_eq!(run.report.verdict, Verdict::Pass, "{settings}");
        let deletes_container = run.history.iter().any(|event| match &event.kind {
            HistoryKind::Invoke { request, .. } => matches!(request, Op::DeleteContainer { .. }),
            _ => false,
        });
        assert_eq!(deletes_container, expected, "{settings}");
    }
}
