//! Tests the checks on scripted claims. A *claim* records a client's assumption that it holds a
//! resource.

use zabsim_format::format::Scenario;
use zabsim_format::library;
use zabsim_runner::run::run_scenario;
use zabsim_types::run::{RunReport, Verdict};

/// Runs a 20-second scenario with the additional TOML in `rest`.
fn run(rest: &str) -> RunReport {
    run_toml(&format!(
        "name = \"own\"\nduration = \"20s\"\nsession_timeout = \"3s\"\n{rest}"
    ))
}

/// Runs a scenario with seed 1, after asserting that it survives a TOML round trip.
fn run_toml(text: &str) -> RunReport {
    let scenario = Scenario::parse("own", text).unwrap_or_else(|error| panic!("{error}"));
    let again = Scenario::parse("again", &scenario.to_toml());
    assert_eq!(
        again.as_ref(),
        Ok(&scenario),
        "the scenario survives a TOML round trip"
    );
    run_scenario(&scenario, "own", 1, false).report
}

/// Returns the verdict, the violated check and its message.
fn violation(report: &RunReport) -> (Verdict, &str, &str) {
    let found = report.violation.as_ref().expect("the run has a violation");
    (report.verdict, &found.check, &found.message)
}

/// Formats an `[[op]]` in which `client` executes `what` at second `at_s`, with the additional keys
/// in `rest`.
fn op(client: u32, at_s: u32, what: &str, rest: &str) -> String {
    format!("[[op]]\nclient = {client}\nat = \"{at_s}s\"\ndo = {{ {what} }}\n{rest}\n")
}

/// The action of an `[[op]]` that creates the node for which the clients compete.
const CREATE_EPHEMERAL: &str = "create = \"/office\", mode = \"ephemeral\"";
/// A fault that disconnects client 1 from 2 s to 10 s, which is longer than its session timeout.
const CUT_CLIENT_1: &str = "[[fault]]\nat = \"2s\"\ndo = { client_cut = [1] }\nfor = \"8s\"\n";

#[test]
fn an_operation_begins_and_ends_a_claim() {
    // By default, client 1 keeps its claim while it is disconnected.
    let until = |until: &str| {
        let claims = format!("claims = {{ what = \"office\"{until} }}");
        run(&[
            CUT_CLIENT_1.to_string(),
            op(1, 1, CREATE_EPHEMERAL, &claims),
            op(2, 8, CREATE_EPHEMERAL, "claims = \"office\""),
        ]
        .concat())
    };
    let report = until("");
    let (verdict, check, message) = violation(&report);
    assert_eq!((verdict, check), (Verdict::Fail, "one-holder"));
    let both = "client 1 and client 2 both hold \"office\" from 8.0";
    assert!(message.starts_with(both), "{message}");
    for ended in [", until = \"disconnected\"", ", for = \"5s\""] {
        let report = until(ended);
        assert_eq!(report.verdict, Verdict::Pass, "{:?}", report.violation);
    }
    // A client that releases its claim before deleting its node does not overlap with the next
    // holder.
    let report = run(&[
        op(1, 1, CREATE_EPHEMERAL, "claims = \"office\""),
        op(1, 3, "delete = \"/office\"", "releases = \"office\""),
        op(2, 4, CREATE_EPHEMERAL, "claims = \"office\""),
    ]
    .concat());
    assert_eq!(report.verdict, Verdict::Pass, "{:?}", report.violation);
    let check = report
        .checks
        .iter()
        .find(|check| check.name == "one-holder");
    assert_eq!(check.map(|check| check.examined), Some(2));
}

/// The leader's clock jumps and expires a session early. The client learns of the expiry half a
/// second later.
#[test]
fn a_client_is_not_blamed_for_an_early_session_end() {
    let report = run_toml(
        r#"
            name = "early"
            duration = "12s"
            clients = 2
            session_timeout = "2s"
            tick = "500ms"
            op = [
                { client = 1, at = "1s", do = { create = "/office", mode = "ephemeral" }, claims = { what = "office", until = "disconnected" } },
                { client = 2, at = "5400ms", do = { create = "/office", mode = "ephemeral" }, claims = "office", expect = "ok" },
            ]
            fault = [
                { at = "4900ms", do = { client_delay = [1], extra = ["500ms", "500ms"] }, for = "2s" },
                { at = "5s", do = { clock_jump = "leader", by = "1500ms" } },
            ]
            "#,
    );
    assert_eq!(report.verdict, Verdict::Pass, "{:?}", report.violation);
    assert!(report.unmet.is_empty(), "{:?}", report.unmet);
    let check = report
        .checks
        .iter()
        .find(|check| check.name == "one-holder");
    assert_eq!(check.map(|check| check.examined), Some(2));
}

#[test]
fn a_late_write_of_a_former_holder_fails_the_run() {
    let write = |version: &str, expect: &str| {
        let rest = format!("as_holder_of = \"office\"\nexpect = \"{expect}\"");
        run(&[
            op(3, 1, "create = \"/plan\"", ""),
            op(
                1,
                1,
                CREATE_EPHEMERAL,
                "claims = { what = \"office\", for = \"1s\" }",
            ),
            op(1, 3, "delete = \"/office\"", ""),
            op(
                2,
                4,
                CREATE_EPHEMERAL,
                "claims = { what = \"office\", for = \"2s\" }",
            ),
            op(
                2,
                5,
                "set = \"/plan\", data = \"two's\"",
                "as_holder_of = \"office\"",
            ),
            // No client holds the resource at this point, but client 2 held it after client 1 did.
            op(
                1,
                9,
                &format!("set = \"/plan\", data = \"one's\"{version}"),
                &rest,
            ),
        ]
        .concat())
    };
    let report = write("", "ok");
    let (verdict, check, message) = violation(&report);
    assert_eq!((verdict, check), (Verdict::Fail, "one-holder"));
    assert!(
        message.contains("as the holder of \"office\", but client 2 had taken over at 4.0"),
        "{message}"
    );
    // A write that the service rejects does no harm.
    let report = write(", version = 0", "BadVersion");
    assert_eq!(report.verdict, Verdict::Pass, "{:?}", report.violation);
    assert!(report.unmet.is_empty(), "{:?}", report.unmet);
}

/// A claim that begins when the client's node has the lowest sequence number, and lasts 3 s.
const CLAIM_WHEN_FIRST: &str = "claims = { what = \"ledger\", in_turn = true, for = \"3s\" }";
const CREATE_LOCK_NODE: &str = "create = \"/lock/n-\", mode = \"ephemeral_sequential\"";

#[test]
fn a_scripted_lock_passes_between_clients_in_order() {
    let report = run(&[
        op(1, 1, "create = \"/lock\"", ""),
        op(1, 2, CREATE_LOCK_NODE, CLAIM_WHEN_FIRST),
        op(2, 3, CREATE_LOCK_NODE, CLAIM_WHEN_FIRST),
        op(3, 4, CREATE_LOCK_NODE, CLAIM_WHEN_FIRST),
        op(1, 15, "children = \"/lock\"", "expect = { children = [] }"),
        "[expect]\n\
         examine = [\"one-holder\", \"k-exclusion\"]\n\
         held = { what = \"ledger\", within = \"9s\" }\n"
            .to_string(),
    ]
    .concat());
    assert_eq!(report.verdict, Verdict::Pass, "{:?}", report.violation);
    assert!(report.unmet.is_empty(), "{:?}", report.unmet);
    let check = report
        .checks
        .iter()
        .find(|check| check.name == "one-holder");
    assert_eq!(check.map(|check| check.examined), Some(3));
}

/// The violation explains that the client is waiting behind its own lock node.
#[test]
fn a_client_waiting_for_its_own_lock_node_is_diagnosed() {
    let scenario = library::find("lock-waits-for-itself").expect("a library scenario");
    for seed in 1..=5 {
        let report = run_scenario(&scenario, "lock", seed, false).report;
        assert!(report.as_expected(), "seed {seed}: {:?}", report.unmet);
        let (_, check, message) = violation(&report);
        assert_eq!(check, "liveness");
        let reason = "c1 has waited since 10.";
        assert!(message.starts_with(reason), "{message}");
        let node = "its own node /lock/n-0000000000 to be deleted; it requested that node at \
            3.000s and lost the response, so it also created /lock/n-0000000001";
        assert!(message.contains(node), "{message}");
    }
}

#[test]
fn a_resource_without_a_holder_makes_the_run_stuck() {
    let scenario = library::find("election-node-reaped").expect("a library scenario");
    let report = run_scenario(&scenario, "election", 1, false).report;
    assert!(report.as_expected(), "{:?}", report.unmet);
    let (verdict, check, message) = violation(&report);
    assert_eq!((verdict, check), (Verdict::Stuck, "liveness"));
    assert!(
        message.starts_with("no client holds \"leader\" from 15.")
            && message.contains("client 1 held it last"),
        "{message}"
    );
}
