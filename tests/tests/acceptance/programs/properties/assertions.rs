//! Tests the assertions that programs make with an Antithesis SDK. Shell scripts write the records
//! that an SDK would write.
//!
//! An expected `Ok(count)` means that the check passes after examining `count` items. `Err(code)`
//! means that it fails with this violation code.

use super::support::{assert_check, fault, run_without_servers, shell};

/// Returns a shell command that writes `record` as an SDK does.
fn write_record(record: &str) -> String {
    format!("echo '{record}' >>$ANTITHESIS_SDK_LOCAL_OUTPUT; ")
}

/// The event that an assertion record reports.
enum Event {
    /// The program declared the assertion, but has not reached it.
    Declared,
    /// The program reached the assertion, and the condition was true.
    Held,
    /// The program reached the assertion, and the condition was false.
    Failed,
}

/// An assertion function of the SDK.
enum Kind {
    Always,
    AlwaysOrUnreachable,
    Sometimes,
    Reachable,
    Unreachable,
}

/// Returns a shell command that writes an assertion record in the Antithesis SDK's format.
fn assertion(kind: Kind, message: &str, event: Event) -> String {
    let (assert_type, must_hit) = match kind {
        Kind::Always => ("always", true),
        Kind::AlwaysOrUnreachable => ("always", false),
        Kind::Sometimes => ("sometimes", true),
        Kind::Reachable => ("reachability", true),
        Kind::Unreachable => ("reachability", false),
    };
    let hit = !matches!(event, Event::Declared);
    let condition = matches!(event, Event::Held);
    let record = serde_json::json!({ "antithesis_assert": {
        "assert_type": assert_type, "message": message, "id": message,
        "must_hit": must_hit, "hit": hit, "condition": condition,
        "location": { "file": "bank.py", "begin_line": 7 }, "details": { "balance": -5 },
    }});
    write_record(&record.to_string())
}

#[test]
fn only_always_and_unreachable_assertions_can_fail_a_run() {
    let failed = Err("assertion-failed");
    // This assertion describes how a Go program was built, so zabsim ignores it.
    let go_build_check = "Go application under test compiled with CGO enabled";
    for (script, expected) in [
        (
            assertion(Kind::Always, go_build_check, Event::Failed),
            Ok(0),
        ),
        (assertion(Kind::Always, "m", Event::Held), Ok(1)),
        (assertion(Kind::Always, "m", Event::Declared), Ok(0)),
        (
            assertion(Kind::AlwaysOrUnreachable, "m", Event::Failed),
            failed,
        ),
        (
            assertion(Kind::Always, "m", Event::Failed).replace("-5", "NaN"),
            failed,
        ),
        (assertion(Kind::Sometimes, "m", Event::Failed), Ok(1)),
        (assertion(Kind::Reachable, "m", Event::Held), Ok(1)),
        (assertion(Kind::Unreachable, "m", Event::Declared), Ok(0)),
        (assertion(Kind::Unreachable, "m", Event::Failed), failed),
        (write_record(r#"{"custom": {"a": 1}}"#), Ok(0)),
        (
            write_record(r#"{"antithesis_assert": {}}"#),
            Err("unreadable"),
        ),
        (write_record(&"[".repeat(50_000)), Err("unreadable")),
    ] {
        let outcome = run_without_servers(&shell("app", "", &script));
        assert_check(&outcome, "assertions", expected);
        assert_eq!(
            outcome.stdout.contains("no program evaluated"),
            expected == Ok(0)
        );
    }
}

#[test]
fn a_failure_survives_a_full_disk_and_explains_the_exit_that_follows() {
    let script = format!(
        "sleep 2; {} exit 3",
        assertion(Kind::Always, "solvent", Event::Failed)
    );
    let outcome = run_without_servers(
        &(shell("app", "", &script) + &fault("1s", "disk_full = 'app'", Some("5s"))),
    );
    assert_eq!(
        outcome.report.violation.unwrap().message,
        r#"app failed the assertion always "solvent" at bank.py:7; details: {"balance":-5}"#
    );
}

#[test]
fn setup_complete_starts_the_dependent_programs() {
    let script = format!(
        "sleep 3; {}",
        write_record(r#"{"antithesis_setup": {"status": "complete"}}"#)
    );
    let programs = shell("app", "ready = { sdk = true }", &script)
        + &shell("user", "after = ['app']", "date +%S");
    assert_eq!(run_without_servers(&programs).printed("user"), "03");
}

#[test]
fn an_unterminated_record_is_read_and_a_truncated_one_is_allowed_only_after_a_crash() {
    let unterminated = assertion(Kind::Always, "m", Event::Failed).replace("echo", "echo -n");
    let truncated = unterminated.replace("}'", "'");
    let crash = fault("2s", "crash = 'app'", Some("1s"));
    for (write, faults, expected) in [
        (&unterminated, "", Err("assertion-failed")),
        (&unterminated, &crash, Err("assertion-failed")),
        (&truncated, "", Err("unreadable")),
        (&truncated, &crash, Ok(0)),
    ] {
        let script = format!("[ -e ran ] && exit; : >ran; sync; {write} sleep 99");
        assert_check(
            &run_without_servers(&(shell("app", "", &script) + faults)),
            "assertions",
            expected,
        );
    }
}
