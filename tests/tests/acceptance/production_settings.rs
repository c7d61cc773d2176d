//! Tests runs with the settings of production `zoo.cfg` files.

use std::fs;
use zabsim_tests::{Ran, zabsim};

const SERVERS: &str =
    "tickTime=2000\ndataDir=data\nserver.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2\n";

/// Runs a scenario with these keys, and a `zoo.cfg` with three servers and these settings.
fn run(settings: &str, keys: &str) -> Ran {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let [config, scenario] = ["zoo.cfg", "production.toml"].map(|name| dir.path().join(name));
    fs::write(&config, format!("{SERVERS}{settings}\n")).expect("the directory is writable");
    let text = format!("name = \"production\"\nduration = \"20s\"\nzoo_cfg = {config:?}\n{keys}");
    fs::write(&scenario, text).expect("the directory is writable");
    zabsim(["run".into(), scenario])
}

#[test]
fn a_follower_may_wait_for_a_long_init_limit() {
    let faults = r#"
        [[fault]]
        at = "2s"
        do = { crash = "follower" }
        for = "1s"

        [[fault]]
        when = { receive = "FOLLOWERINFO", not_before = "2s" }
        do = { crash = "receiver", unsynced = "lost" }
        expect = "triggered"
    "#;
    for limit in [400, 12_000] {
        let ran = run(&format!("initLimit={limit}\nsyncLimit=10"), faults);
        assert_eq!(ran.code, 0, "{limit}: {ran:?}");
    }
}

/// The session of a client that is cut off for 15 s ends only if its timeout is shorter.
#[test]
fn the_session_timeout_bounds_apply() {
    for (settings, requested, survives) in [
        ("", "5s", false),
        ("minSessionTimeout=30000", "5s", true),
        ("maxSessionTimeout=-1", "30s", true),
        ("maxSessionTimeout=5000", "30s", false),
    ] {
        let keys = format!(
            r#"
            session_timeout = "{requested}"
            clients = 2

            [[op]]
            client = 1
            at = "1s"
            do = {{ create = "/a", mode = "ephemeral" }}
            expect = "ok"

            [[op]]
            client = 2
            at = "16s"
            do = {{ get = "/a" }}
            expect = "ok"

            [[fault]]
            at = "3s"
            do = {{ client_cut = [1] }}
            for = "15s"
            "#
        );
        let ran = run(settings, &keys);
        assert_eq!(ran.code, u8::from(!survives), "{settings}: {ran:?}");
        assert_eq!(ran.out.contains("NoNode"), !survives, "{settings}: {ran:?}");
    }
    let ran = run("minSessionTimeout=50000", "");
    assert!(
        ran.code == 2 && ran.err.contains("exceeds the maximum"),
        "{ran:?}"
    );
}

#[test]
fn a_key_that_does_not_apply_is_named() {
    let ran = run(
        "forceSync=no\nskipACL=yes\nINITLIMIT=5\nclientPort=2181",
        "",
    );
    assert_eq!(ran.code, 0, "{ran:?}");
    let named = "ignores INITLIMIT (line 8), forceSync (line 6), skipACL (line 7)\n";
    assert!(
        ran.err.starts_with("warning: ") && ran.err.contains(named),
        "{ran:?}"
    );
    assert_eq!(run("forceSync=yes\nadmin.enableServer=false", "").err, "");
}
