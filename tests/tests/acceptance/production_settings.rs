//! Tests runs with the settings of production `zoo.cfg` files.

use std::fs;
use zabsim_format::format::{Scenario, parse_zoo_cfg};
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

#[test]
fn each_built_in_client_has_its_own_connection_limit() {
    let ran = run(
        "maxClientCnxns=1",
        "clients = 9\n[[workload]]\nkind = 'lock'",
    );
    assert_eq!((ran.code, &*ran.err), (0, ""), "{ran:?}");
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
fn limits_that_no_run_can_reach_are_accepted() {
    let ran = run(
        "jute.maxbuffer=2147483647\nautopurge.snapRetainCount=5000",
        "",
    );
    assert_eq!(ran.code, 0, "{ran:?}");
}

#[test]
fn a_key_that_does_not_apply_is_named() {
    let ran = run(
        "forceSync=no\nskipACL=YES\nINITLIMIT=5\nclientPort=2181",
        "",
    );
    assert_eq!(ran.code, 0, "{ran:?}");
    let named = "ignores INITLIMIT (line 8), forceSync (line 6), skipACL (line 7)\n";
    assert!(
        ran.err.starts_with("warning: ") && ran.err.contains(named),
        "{ran:?}"
    );
    let ran = run("zookeeper.skipACL=yes\njute.maxbuffer=2000000", "");
    let named = "jute.maxbuffer (line 7), zookeeper.skipACL (line 6), which ZooKeeper ignores";
    assert!(ran.err.contains(named), "{ran:?}");
    assert_eq!(run("forceSync=yes\nadmin.enableServer=false", "").err, "");
}

#[test]
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
fn a_program_gets_a_session_timeout_above_twenty_ticks() {
    // The handshake requests 90,000 ms (0x15f90), which is at offset 8 of the reply.
    let keys = r#"
        [[program]]
        name = "client"
        kind = "job"
        run = ["bash", "-c", """
            exec 3<>/dev/tcp/s1/2181
            zeros() { head -c $1 /dev/zero; }
            { zeros 3; printf ,; zeros 13; printf '\\1_\\220'
              zeros 11; printf '\\20'; zeros 16; } >&3
            [ $(head -c 12 <&3 | tail -c 4 | od -An -tu4 --endian=big) = 90000 ]"""]
    "#;
    let ran = run("maxSessionTimeout=120000", keys);
    assert_eq!(ran.code, 0, "{ran:?}");
    assert_eq!(run("", keys).code, 5);
}

#[test]
fn random_faults_aim_at_the_granted_session_timeout() {
    let faults = |keys: &str| {
        let text = format!("name = 'bounds'\n{keys}\n[random]\nprofile = 'standard'");
        let scenario = Scenario::parse("bounds", &text).expect("a valid scenario");
        Vec::from_iter((1..=20).map(|seed| scenario.generate(seed).plan.faults))
    };
    let granted = faults("session_timeout = '8s'");
    assert_ne!(faults("session_timeout = '2s'"), granted);
    assert_eq!(
        faults("session_timeout = '2s'\nmin_session_timeout = '8s'"),
        granted
    );
    assert_eq!(
        faults("session_timeout = '9s'\nmax_session_timeout = '8s'"),
        granted
    );
    assert_ne!(
        faults("session_timeout = '10s'"),
        faults("session_timeout = '60s'")
    );
}

#[test]
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
fn the_checks_follow_the_skip_acl_property_of_real_servers() {
    for (server, is_skipped) in [
        ("run = ['java']", false),
        (
            "zookeeper = '3.9.3'\nconfiguration = { skipACL = 'yes' }",
            true,
        ),
        ("run = ['java', '-Dzookeeper.skipACL=yes']", true),
        (
            "run = ['java']\nenvironment = { JVMFLAGS = '-ea -Dzookeeper.skipACL=yes' }",
            true,
        ),
        (
            "run = ['java', '-Dzookeeper.skipACL=yes']\nconfiguration = { skipACL = 'YES' }",
            false,
        ),
    ] {
        let scenario = Scenario::parse("real", &format!("name = 'real'\n[server]\n{server}"));
        let access = scenario.expect(server).plan.ensemble.access_control();
        assert_eq!(access.skip_acl, is_skipped, "{server}");
    }
}

#[test]
fn each_spelling_of_a_setting_means_the_same_as_in_zookeeper() {
    let parse = |lines: &str| parse_zoo_cfg(&format!("{SERVERS}{lines}"));
    for (variant, plain) in [
        ("init\\\n  Limit\x0c\\u0037", "initLimit=7"),
        ("dataLogDir=logs\\ \ninitLimit=7", "initLimit=7"),
        ("initLimit=010", "initLimit=10"),
        ("snapCount=010", "snapCount=8"),
        ("snapCount=0X10", "snapCount=16"),
        ("commitLogCount=100", "commitLogCount=500"),
        ("skipACL=YES", "skipACL=no"),
        ("skipACL=no\nzookeeper.skipACL=yes", "skipACL=no"),
        ("server.4=[::1]\\:1\\:2", "server.4=d:1:2:participant;2181"),
        ("server.4=d:1:2:OBSERVER|e:1:2", "server.4=d:1:2:observer"),
    ] {
        assert_eq!(parse(variant), Ok(parse(plain).expect(plain)), "{variant}");
    }
    for invalid in [
        "server.4=d:1:2:observer # backup",
        "localSessionsEnabled=yes",
    ] {
        let error = parse(invalid).expect_err(invalid);
        assert!(error.message.starts_with("line 6: invalid"), "{error}");
    }
}

#[test]
fn a_zoo_cfg_that_names_a_provider_has_no_others() {
    let sasl = "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider";
    for (lines, providers) in [
        (String::new(), "auto"),
        (sasl.to_string(), "sasl"),
        (format!("{sasl}\nsecureClientPort=2281"), "sasl,x509"),
        ("authProvider.own=com.example.Provider".to_string(), "none"),
    ] {
        let ensemble = parse_zoo_cfg(&format!("{SERVERS}{lines}")).expect("a valid file");
        assert_eq!(ensemble.auth_providers, providers);
    }
}
