//! Tests that a scenario with an invalid expectation, claim or history setting is rejected before
//! it runs.

use super::support::{run, shell};

#[test]
fn invalid_properties_name_the_problem() {
    let temp = tempfile::tempdir().unwrap();
    let many = format!("expect = [{}]", "{ prints = 'a' },".repeat(101));
    for (keys, message) in [
        ("expect = { print = 'a' }", "exactly one of these keys"),
        (
            "expect = { prints = 'a', within = '1s' }",
            "unknown key `within`",
        ),
        ("expect = { prints = '(' }", "expectation 1"),
        (
            "expect = { prints = 'a', every = '0s' }",
            "between 10ms and 1h",
        ),
        ("expect = { znode = 'a' }", "must begin with '/'"),
        ("expect = { znode = '/{nmae}' }", "unknown placeholder"),
        (
            "expect = { view = 'a', data_of = '/a' }",
            "does not capture the view",
        ),
        (&many, "limit of 100"),
        ("history = { model = 'regster' }", "unknown model"),
        ("history = { model = 'semaphore' }", "requires `permits`"),
        (
            "history = { model = 'set', initial = '1' }",
            "`initial` does not apply",
        ),
        ("logs = ['*.log']", "without wildcards"),
        (
            "kind = 'check'\nready = { port = 1 }",
            "a check starts last",
        ),
        (
            "claims = { what = 'a', from = 'b', fencing = true }",
            "does not capture the token",
        ),
        (
            "claims = { what = 'a', from = 'b', poll = { run = [] } }",
            "names no command",
        ),
        (
            "claims = { what = 'a', from = 'b', poll = { run = ['/no/such'] } }",
            "/no/such",
        ),
    ] {
        let ran = run(temp.path(), &shell("app", keys, "true"), &[]);
        assert!(
            ran.code == 2 && ran.err.contains(message),
            "{keys}: {ran:?}"
        );
    }
}
