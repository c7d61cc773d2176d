//! Tests `skip_acl` and `auth_providers` in the built-in servers, the checks and `zabsim conform`.

use serde_json::json;
use std::fs;
use zabsim_tests::{Ran, zabsim};

const SASL: &str = "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider";

/// Runs a scenario with these keys, and then checks its saved history, with and without its log.
fn run(zoo_cfg: &str, keys: &str) -> Ran {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let [config, scenario, out] = ["zoo.cfg", "acl.toml", "out"].map(|it| dir.path().join(it));
    fs::write(&config, format!("tickTime=500\n{zoo_cfg}")).expect("the directory is writable");
    let text = format!("name = 'acl'\nzoo_cfg = {config:?}\nservers = 3\nduration = '9s'\n{keys}");
    fs::write(&scenario, text).expect("the directory is writable");
    let ran = zabsim(["run".into(), scenario, "--out".into(), out.clone()]);
    let history = out.join("history.jsonl");
    let history = history.to_str().expect("a UTF-8 path");
    for flags in [&[][..], &["--without-log"]] {
        let checked = zabsim([&["check", history], flags].concat());
        assert_eq!(checked.code, 0, "{ran:?}\n{checked:?}");
    }
    ran
}

/// Returns one `[[op]]` of client 1 for each request and expected outcome.
fn ops(steps: &[(&str, &str)]) -> String {
    let steps = (1..).zip(steps);
    let tables = steps.map(|(at, (request, outcome))| {
        format!("[[op]]\nclient = 1\nat = '{at}s'\ndo = {{ {request} }}\nexpect = '{outcome}'\n")
    });
    tables.collect()
}

#[test]
fn skip_acl_passes_permission_checks_but_still_validates_acls() {
    for (zoo_cfg, guarded) in [("skipACL=yes", "ok"), ("skipACL=no", "NoAuth")] {
        let keys = ops(&[
            ("create = '/a', acl = ['digest:me:hash:a']", "ok"),
            ("get = '/a'", guarded),
            ("set = '/a', data = 'new'", guarded),
            ("create = '/a/b'", guarded),
            ("set = '/zookeeper/config', data = ''", guarded),
            ("create = '/c', acl = ['digest:me:a']", "InvalidACL"),
            ("create = '/c', acl = ['auth::a']", "InvalidACL"),
        ]);
        let ran = run(zoo_cfg, &keys);
        assert_eq!((ran.code, &*ran.err), (0, ""), "{ran:?}");
    }
}

#[test]
fn an_acl_needs_the_provider_of_its_scheme() {
    for (zoo_cfg, key, sasl, x509) in [
        ("", "", "ok", "ok"),
        (SASL, "", "ok", "InvalidACL"),
        (SASL, "auth_providers = 'x509'", "InvalidACL", "ok"),
        ("", "auth_providers = 'none'", "InvalidACL", "InvalidACL"),
    ] {
        let ops = ops(&[
            ("create = '/a', acl = ['sasl:me:r']", sasl),
            ("create = '/b', acl = ['x509:CN=me:r']", x509),
        ]);
        let ran = run(zoo_cfg, &format!("{key}\n{ops}"));
        assert_eq!((ran.code, &*ran.err), (0, ""), "{ran:?}");
    }
}

/// `mixed` covers the watch events and password hashes of nodes with ACLs.
#[test]
fn the_servers_and_the_model_agree_under_random_operations() {
    for key in ["skip_acl = true", "auth_providers = 'none'"] {
        let ran = run(
            "",
            &format!("{key}\n[[workload]]\nkind = 'mixed'\nthink = ['0ms', '20ms']"),
        );
        assert_eq!(ran.code, 0, "{ran:?}");
    }
}

#[test]
fn a_conformance_case_has_only_the_providers_of_its_configuration() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let file = dir.path().join("cases.jsonl");
    let rejected = json!({ "err": -114, "name": "InvalidACL", "zxid": 2 });
    for (lines, acl, code) in [
        (vec![], ["sasl", "me"], 0),
        (vec![], ["x509", "CN=me"], 0),
        (vec![SASL], ["x509", "CN=me"], 0),
        (vec![SASL], ["sasl", "me"], 1),
    ] {
        let case = json!({ "id": "acl", "title": "", "config": { "cfg": lines }, "steps": [
            { "c": "A", "op": "connect", "args": {}, "reply": {
                "protocolVersion": 0, "timeout": 4000, "sessionId": "S:A", "passwdLen": 16,
                "passwdZero": false, "readOnly": false,
            }},
            { "c": "A", "op": "create", "reply": rejected,
              "args": { "path": "/a", "data": "", "acl": [[31, acl[0], acl[1]]] }},
        ]});
        fs::write(&file, case.to_string()).expect("the directory is writable");
        for target in ["model", "ensemble"] {
            let ran = zabsim(["conform".into(), file.clone(), "--on".into(), target.into()]);
            assert_eq!(ran.code, code, "{case} on {target}: {ran:?}");
        }
    }
}
