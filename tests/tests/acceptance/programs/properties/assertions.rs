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

/// Returns a shell command that writes an assertion record in the Antithesis SDK's format.
/// `must_hit`, `hit` and `condition` set the record's fields of the same names.
fn assertion(kind: &str, message: &str, [must_hit, hit, condition]: [bool; 3]) -> String {
    let record = serde_json::json!({ "antithesis_assert": {
        "assert_type": kind, "message": message, "id": message,
        "must_hit": must_hit, "hit": hit, "condition": condition,
        "location": { "file": "bank.py", "begin_line": 7 }, "details": { "balance": -5 },
    }});
    write_record(&record.to_string())
}

#[test]
fn only_a_false_always_or_a_reached_unreachable_fails() {
    let failed = Err("assertion-failed");
    // This assertion describes how a Go program was built, so zabsim ignores it.
    let go_build_check = "Go application under test compiled with CGO enabled";
    for (script, expected) in [
        (
            assertion("always", go_build_check, [true, true, false]),
            Ok(0),
        ),
        (assertion("always", "m", [true, true, true]), Ok(1)),
        (assertion("always", "m", [true, false, false]), Ok(0)),
        (assertion("always", "m", [false, true, false]), failed),
        (
            assertion("always", "m", [true, true, false]).replace("-5", "NaN"),
            failed,
        ),
        (assertion("sometimes", "m", [true, true, false]), Ok(1)),
        (assertion("reachability", "m", [true, true, true]), Ok(1)),
        (assertion("reachability", "m", [false, false, false]), Ok(0)),
        (assertion("reachability", "m", [false, true, false]), failed),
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
            outcome.text.contains("no program evaluated"),
            expected == Ok(0)
        );
    }
}

#[test]
fn a_failure_survives_a_full_disk_and_explains_the_exit_that_follows() {
    let script = format!(
        "sleep 2; {} exit 3",
        assertion("always", "solvent", [true, true, false])
    );
    let outcome =
        run_without_servers(&(shell("app", "", &script) + &fault("1s", "disk_full = 'app'", "5s")));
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
    let whole = assertion("always", "m", [true, true, false]).replace("echo", "echo -n");
    let cut = whole.replace("}'", "'");
    let crash = fault("2s", "crash = 'app'", "1s");
    for (write, faults, expected) in [
        (&whole, "", Err("assertion-failed")),
        (&whole, &crash, Err("assertion-failed")),
        (&cut, "", Err("unreadable")),
        (&cut, &crash, Ok(0)),
    ] {
        let script = format!("[ -e ran ] && exit; : >ran; {write} sleep 99");
        assert_check(
            &run_without_servers(&(shell("app", "", &script) + faults)),
            "assertions",
            expected,
        );
    }
}
