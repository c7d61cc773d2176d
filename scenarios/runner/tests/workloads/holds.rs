//! Tests `[[hold]]` tables, in which a client holds a lock, a leadership or a claim for a given
//! time.

use zabsim_format::format::Scenario;
use zabsim_runner::run::run_scenario;
use zabsim_types::run::Verdict;

/// Returns a scenario in which client 2 takes over while client 1 is disconnected. `claim_duration`
/// is how long client 1 keeps its claim.
fn takeover_scenario(claim_duration: &str) -> Scenario {
    let text = format!(
        r#"
name = "deposed"
clients = 2
duration = "20s"
session_timeout = "3s"

[[op]]
client = 1
at = "1s"
do = {{ create = "/leader", data = "one", mode = "ephemeral" }}
expect = "ok"

[[hold]]
client = 1
at = "1s"
claim = "office"
for = "{claim_duration}"

[[fault]]
at = "2s"
do = {{ client_cut = [1] }}
for = "8s"

[[op]]
client = 2
at = "8s"
do = {{ create = "/leader", data = "two", mode = "ephemeral" }}
expect = "ok"

[[hold]]
client = 2
at = "8s"
claim = "office"
for = "5s"

# In a new session.
[[op]]
client = 1
at = "14s"
do = {{ get = "/leader" }}
expect = "ok"
"#
    );
    let scenario = Scenario::parse("deposed", &text).expect("the input is valid");
    let again = Scenario::parse("again", &scenario.to_toml());
    assert_eq!(
        again.as_ref(),
        Ok(&scenario),
        "the scenario survives a TOML round trip"
    );
    scenario
}

#[test]
fn scripted_claims_are_checked() {
    let report = run_scenario(&takeover_scenario("12s"), "deposed", 1, false).report;
    assert_eq!(report.verdict, Verdict::Fail);
    let violation = report.violation.expect("the claims overlap");
    assert_eq!(violation.check, "one-holder");
    assert!(
        violation
            .message
            .contains("from 8.000s to 13.000s: client 1 since 1.000s"),
        "{}",
        violation.message
    );
    let report = run_scenario(&takeover_scenario("6s"), "deposed", 1, false).report;
    assert_eq!(report.verdict, Verdict::Pass, "{:?}", report.violation);
    assert!(report.unmet.is_empty(), "{:?}", report.unmet);
}

/// Runs a scenario in which client 1 leads an election for 15 s, starting at 3 s. `fault` is the
/// TOML of a fault at 8 s, and `expect` is the hold's expected outcome.
fn run_election(fault: &str, expect: &str) -> zabsim_types::run::RunReport {
    let text = format!(
        r#"
name = "elected"
clients = 2
duration = "30s"
session_timeout = "6s"

[[hold]]
client = 1
at = "3s"
election = "/leader"
for = "15s"
expect = "{expect}"

[[fault]]
at = "8s"
{fault}
"#
    );
    let scenario = Scenario::parse("elected", &text).expect("the input is valid");
    run_scenario(&scenario, "elected", 1, false).report
}

#[test]
fn a_hold_keeps_its_term_while_its_session_survives() {
    let moved = "do = { client_move = [1] }";
    let report = run_election(moved, "held");
    assert!(report.as_expected(), "{:?}", report.unmet);
    let report = run_election(moved, "never");
    let unmet = report.unmet.join("; ");
    let found = "hold-1 (client 1, election /leader, for 15s) ended as held (from 3.0";
    assert!(
        unmet.starts_with(found) && unmet.ends_with("expected never"),
        "{unmet}"
    );
    // The session expires, and the client is reelected in a new term.
    let cut = "do = { client_cut = [1] }\nfor = \"8s\"";
    let report = run_election(cut, "interrupted");
    assert!(report.as_expected(), "{:?}", report.unmet);
}
