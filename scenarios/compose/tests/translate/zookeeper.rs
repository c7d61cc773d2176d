//! Tests the recognition and configuration of ZooKeeper services.

use super::*;

#[test]
fn only_servers_are_recognized() {
    for (keys, servers) in [
        ("image: 'zookeeper:3.9'", 1),
        ("image: quay.io/debezium/zookeeper", 1),
        ("image: coordinator", 1),
        ("image: kafka, command: bin/zookeeper-server-start.sh a", 1),
        ("image: a, environment: [ZK_MYID=1]", 1),
        ("image: a, x-zabsim: {zookeeper: true}", 1),
        ("image: zookeeper, x-zabsim: {zookeeper: false}", 0),
        ("image: zookeeper, command: zkCli.sh", 0),
        ("image: zookeeper-exporter, environment: [ZOO_MY_ID=1]", 0),
    ] {
        check(
            &format!("services: {{zk: {{{keys}}}}}"),
            &[],
            &format!("servers = {servers}"),
        );
    }
}

#[test]
fn voters_come_first_and_other_ensembles_are_programs() {
    let compose = "
x-all: &all
  ZOO_SERVERS: server.1=za:1:2:observer;2181 server.5=zb:3:4;2182 server.3=zc:5:6;2183
  JVMFLAGS: -Djute.maxbuffer=0x1000 -Dzookeeper.skipACL=yes
services:
  za: {image: 'zookeeper:3.8', environment: {<<: *all, ZOO_MY_ID: 1}}
  zb: {image: 'zookeeper:3.9', environment: {<<: *all, ZOO_MY_ID: 5}, x-zabsim: {cpus: 4}}
  zc: {image: 'zookeeper:3.9', environment: {<<: *all, ZOO_MY_ID: 3}}
  other: {image: zookeeper, depends_on: {za: {condition: service_healthy}}}";
    let result = check(
        compose,
        &[],
        "
        servers = 2
        observers = 1
        sync_limit = 2
        frame_bytes_max = 4096
        skip_acl = true
        client_ports = [2183, 2182, 2181]
        names = { zc = 's1', zb = 's2', za = 's3' }
        program = [{ name = 'other', after = 'absent' }]
        [server]
        cpus = 4
        quorum_ports = [5, 3, 1]
        copy.2 = { hostname = 'zb', image = 'absent' }
        copy.3.image = 'zookeeper:3.8'",
    );
    assert!(result.warnings[0].contains("run as programs: other"));
}

#[test]
fn member_lists_can_be_positional() {
    for (image, prefix, list) in [
        ("cp-zookeeper", "ZOOKEEPER", "za:1:2;zb:3:4"),
        ("bitnami/zookeeper", "ZOO", "za:1:2,zb:3:4::2"),
    ] {
        let [za, zb] = [1, 2].map(|id| {
            format!(
                "image: {image}, environment: [{prefix}_SERVER_ID={id}, '{prefix}_SERVERS={list}']"
            )
        });
        check(
            &format!("services: {{zb: {{{zb}}}, za: {{{za}}}}}"),
            &[],
            "server.quorum_ports = [1, 3]",
        );
    }
}

#[test]
fn a_mounted_file_configures_the_built_in_servers() {
    let compose = "
x-zabsim: {zookeeper: built-in}
services:
  zk: {image: 'zookeeper:3.9', build: ., volumes: ['./c:/conf'], environment: [ZOO_TICK_TIME=1]}";
    check(
        compose,
        &[(
            "c/zoo.cfg",
            "tickTime = 4000\r\n#tickTime=1\nclientPort=99\ngroup.1=1",
        )],
        "
        tick = '4000ms'
        session_timeout = '8000ms'
        client_ports = [99]
        groups = [['s1']]
        server = 'absent'
        workload = [{ kind = 'mixed' }]",
    );
}

#[test]
fn numbers_have_the_radix_that_zookeeper_gives_them() {
    let compose = "
services:
  zk: {image: zookeeper, environment: [ZOO_CFG_EXTRA=snapCount=010 initLimit=010 syncLimit=0XA]}";
    check(
        compose,
        &[],
        "snap_count = 8\ninit_limit = 10\nsync_limit = 10",
    );
}

#[test]
fn servers_get_only_private_volumes() {
    let compose = "
volumes: {log: }
services:
  zk: {image: zookeeper, tmpfs: /t, volumes: ['log:/l', {type: tmpfs, target: /u}]}
  backup: {image: a, volumes: ['log:/b']}";
    let expected = "server.copy.1.volumes = ['/l', '/u', '/t']
        program = [{ volumes = ['/b'] }]";
    let warnings = check(compose, &[], expected).warnings;
    assert_eq!(warnings.len(), 3);
    assert!(warnings.iter().all(|it| it.contains("a private volume")));
}

#[test]
fn only_responses_are_checked_if_the_log_is_hidden() {
    for (keys, zab) in [
        ("environment: [ZOO_CFG_EXTRA=forceSync=no]", "false"),
        ("environment: [JVMFLAGS=-Dzookeeper.forceSync=no]", "false"),
        ("environment: [ZOO_CFG_EXTRA=sslQuorum=true]", "false"),
        ("environment: [ZOO_TLS_QUORUM_ENABLE=true]", "false"),
        ("volumes: ['./c:/conf']", "false"),
        ("environment: [ZOO_CFG_EXTRA=forceSync=yes]", "'absent'"),
    ] {
        let result = check(
            &format!("services: {{zk: {{image: zookeeper, {keys}}}}}"),
            &[("c/zoo.cfg", "portUnification=true")],
            &format!("server.zab = {zab}"),
        );
        assert_eq!(
            result.warnings.concat().contains("only its responses"),
            zab == "false"
        );
    }
}

#[test]
fn the_default_workload_suits_older_real_servers() {
    let expected = "workload = [{ think = ['100ms', '900ms'] }]";
    let toml = check("services: {zk: {image: zookeeper}}", &[], expected).toml;
    let has = |op: &str| toml.contains(&format!("{op:?}"));
    assert!(has("multi") && !has("check") && !has("add_watch"));
}

/// Translates the services `a` and `b`, whose commands do not suggest a server, after a trial has
/// found one in each. Both list `members` voters. `b` has the volume `volume` and the ID `id`.
fn translate_running(members: u32, volume: &str, id: u32) -> Result<Translation, Error> {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("compose.yaml");
    let compose = format!(
        "volumes: {{one: {{}}, two: {{}}}}
services:
  a: {{image: box, command: run, volumes: ['one:/data']}}
  b: {{image: box, command: run, volumes: ['{volume}:/data']}}"
    );
    std::fs::write(&file, compose).unwrap();
    let hosts = (1..=members).zip('a'..);
    let lines =
        String::from_iter(hosts.map(|(id, host)| format!("server.{id}={host}:2888:3888\n")));
    let server = |id: u32| {
        let files = [
            ("/zoo.cfg".into(), format!("dataDir=/data/zk\n{lines}")),
            ("/data/zk/myid".into(), id.to_string()),
        ];
        let words = [
            "java",
            "org.apache.zookeeper.server.quorum.QuorumPeerMain",
            "/zoo.cfg",
        ];
        zabsim_compose::RunningServer::of(words.into_iter(), &files).unwrap()
    };
    let options = zabsim_compose::Options {
        next: &[],
        namespace: None,
        servers: &[("a".into(), server(1)), ("b".into(), server(id))].into(),
        key_suffix: "",
        is_credential: |_| false,
    };
    zabsim_compose::translate_with_references(&[file], &Machine, options)
}

#[test]
fn running_servers_are_recognized_with_their_missing_voters() {
    for (members, missing) in [(2, "'absent'"), (5, "3")] {
        let found = translate_running(members, "two", 2).unwrap().toml;
        let wanted = format!("servers = 2\nserver.missing_voters = {missing}");
        let [table, wanted] = [&found, &wanted].map(|text| Value::Table(text.parse().unwrap()));
        assert!(contains(Some(&table), &wanted), "{found}");
    }
}

#[test]
fn servers_that_share_an_id_or_a_directory_are_named() {
    for (volume, id, problem) in [("two", 1, "myid, 1"), ("one", 2, "data directory")] {
        let message = translate_running(2, volume, id).unwrap_err().to_string();
        let expected = format!("`a` and `b` have the same {problem}");
        assert!(message.contains(&expected), "{message}");
    }
}
