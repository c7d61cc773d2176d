//! Tests counted, shared, reentrant, fenced and polled claims. A program makes a claim by printing
//! a line that shows that it holds a resource. `docs/guides/properties.md` defines the kinds.
//!
//! An expected `Ok(count)` means that the check passes after examining `count` items. `Err(code)`
//! means that it fails with this violation code.

use super::support::{assert_check, fault, run_without_servers, shell};
use crate::programs::LENIENT;

/// Returns a `[[program]]` table whose copies claim `lock` by printing `in` and an optional fencing
/// token. `options` contains additional keys of the claim.
fn holder(name: &str, copies: u32, options: &str, script: &str) -> String {
    let claim = format!("what = 'lock', from = '^in ?(?<token>.*)', {options}");
    shell(
        name,
        &format!("copies = {copies}\nclaims = {{ {claim} }}"),
        script,
    )
}

#[test]
fn holders_are_counted_unless_paused_or_expired() {
    let pool = |options| holder("app", 3, options, "sleep {host.index}; echo in; sleep 3");
    assert_check(&run_without_servers(&pool("holders = 3")), "holders", Ok(3));
    assert_check(
        &run_without_servers(&pool("holders = 2")),
        "holders",
        Err("too-many-holders"),
    );
    assert_check(
        &run_without_servers(&pool("holders = 2, for = '1500ms'")),
        "holders",
        Ok(3),
    );
    // Without the pause, the control run has too many holders.
    let paused =
        LENIENT.to_owned() + &pool("holders = 2") + &fault("1500ms", "pause = 'app-1'", Some("3s"));
    assert_check(&run_without_servers(&paused), "holders", Ok(3));
}

#[test]
fn readers_exclude_only_writers() {
    let readers = holder(
        "reader",
        2,
        "shared = true, until = 'out'",
        "echo in; sleep 2; echo out; sleep 9",
    );
    for (copies, delay, expected) in [
        (1, 3, Ok(3)),
        (1, 1, Err("shared-and-exclusive")),
        (2, 3, Err("too-many-holders")),
    ] {
        let writers = holder(
            "writer",
            copies,
            "until = 'out'",
            &format!("sleep {delay}; echo in; sleep 1"),
        );
        assert_check(
            &run_without_servers(&(writers + &readers)),
            "holders",
            expected,
        );
    }
}

#[test]
fn a_downgraded_lock_is_still_shared() {
    let claims = "claims = [{ what = 'lock', from = 'write', until = 'done' },
                            { what = 'lock', from = 'read', shared = true }]";
    let first = shell(
        "first",
        claims,
        "echo write; sleep 1; echo read; sleep 1; echo done; sleep 5",
    );
    for (mode, expected) in [("read", Ok(3)), ("write", Err("shared-and-exclusive"))] {
        let second = shell("second", claims, &format!("sleep 3; echo {mode}; sleep 1"));
        assert_check(
            &run_without_servers(&(second + &first)),
            "holders",
            expected,
        );
    }
}

#[test]
fn a_reentrant_claim_needs_every_release() {
    for (last, expected) in [("out", Ok(2)), ("", Err("overlapping-claims"))] {
        let script = format!(
            "sleep {{host.index}}; echo in; echo in; sleep 0.1; echo out; echo {last}; sleep 5"
        );
        assert_check(
            &run_without_servers(&holder(
                "app",
                2,
                "until = 'out', reentrant = true",
                &script,
            )),
            "one-holder",
            expected,
        );
    }
}

#[test]
fn fencing_tokens_must_increase() {
    for (token, expected) in [
        ("$((8 + {host.index}))", Ok(2)),
        ("$((8 - {host.index}))", Err("token-not-increasing")),
        ("7", Err("token-not-increasing")),
        ("x", Err("invalid-token")),
    ] {
        let script = format!("sleep {{host.index}}; echo in {token}; sleep 0.1");
        assert_check(
            &run_without_servers(&holder("app", 2, "fencing = true", &script)),
            "fencing-tokens",
            expected,
        );
    }
}

#[test]
fn polling_leaves_the_environment_intact() {
    let program = holder("app", 1, "poll = { run = ['true'] }", "printenv node.name");
    let outcome = run_without_servers(&(program + "environment = { 'node.name' = 'a' }"));
    assert_eq!(outcome.printed("app"), "a");
}

/// A poll reports a change only after a delay. The new holder's poll may therefore report its claim
/// before the old holder's poll reports the release.
#[test]
fn a_polled_handover_is_not_an_overlap() {
    for (seconds, expected) in [("3.9", Ok(2)), ("8", Err("too-many-holders"))] {
        let script = format!(
            "sleep $((4 * {{host.index}})).5; echo in >role; sleep {seconds}; rm role; sleep 2"
        );
        assert_check(
            &run_without_servers(&holder(
                "app",
                2,
                "poll = { run = ['cat', 'role'] }",
                &script,
            )),
            "holders",
            expected,
        );
    }
}

#[test]
fn a_claim_without_a_newline_causes_a_warning() {
    let outcome = run_without_servers(&holder("app", 2, "holders = 1", "printf in; sleep 2"));
    assert!(
        outcome.stdout.contains("its line has no newline"),
        "{}",
        outcome.stdout
    );
}
