//! Loads and inspects data directories that real servers wrote (`tests/data/datadirs`).

use serde_json::{Value, json};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use zabsim_datadir::{Directory, recover};
use zabsim_format::format::parse_zoo_cfg;

/// Returns the path of the sample data directory `name`.
fn sample(name: &str) -> PathBuf {
    let samples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/data/datadirs");
    samples.join(name)
}

/// Runs the `zabsim` binary. Returns the exit code, and stdout followed by stderr.
fn zabsim(arguments: &[&dyn AsRef<std::ffi::OsStr>]) -> (i32, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_zabsim"));
    let ran = command.args(arguments).output().expect("zabsim starts");
    let text = String::from_utf8([ran.stdout, ran.stderr].concat()).expect("valid UTF-8");
    (ran.status.code().expect("zabsim exits"), text)
}

/// Copies the files in a sample's `version-2` directory to a temporary directory.
fn copy_of(name: &str) -> tempfile::TempDir {
    let copy = tempfile::tempdir().expect("a temporary directory");
    for file in fs::read_dir(sample(name).join("version-2")).expect("the sample exists") {
        let file = file.expect("the sample is readable");
        fs::copy(file.path(), copy.path().join(file.file_name())).expect("the copy succeeds");
    }
    copy
}

#[test]
fn a_recovered_tree_equals_what_the_real_server_reported() {
    for name in ["3.4.14-plain", "3.8.0-plain", "3.9.5-gz", "3.9.5-snappy"] {
        let directory = Directory::open(&sample(name)).expect("the sample exists");
        let tree = recover(&directory).expect("the sample is intact").tree;
        let expected = fs::read(sample(name).join("expected.json")).expect("the sample exists");
        let expected: Value = serde_json::from_slice(&expected).expect("valid JSON");
        let count = expected.as_object().map(|nodes| nodes.len());
        assert_eq!(count, Some(tree.nodes().len()), "{name}");
        for node in tree.nodes() {
            let (expected, stat) = (&expected[&*node.path], &expected[&*node.path]["stat"]);
            let hex = |data: &[u8]| String::from_iter(data.iter().map(|it| format!("{it:02x}")));
            assert_eq!(json!(node.data.as_deref().map(hex)), expected["data"]);
            let acl = node.acl.entries().iter();
            let acl = Vec::from_iter(acl.map(|it| json!([it.perms.0, it.id.scheme, it.id.id])));
            assert_eq!(json!(acl), expected["acl"], "{name} {}", node.path);
            let children = stat["numChildren"].as_i64().expect("a number");
            let found = json!({
                "czxid": node.czxid, "mzxid": node.mzxid, "pzxid": node.pzxid,
                "ctime": node.ctime, "mtime": node.mtime,
                "version": node.version, "aversion": node.aversion,
                "cversion": 2 * i64::from(node.next_sequence) - children,
                "ephemeralOwner": node.owner, "numChildren": children,
                "dataLength": node.data.as_ref().map_or(0, |data| data.len()),
            });
            assert_eq!(&found, stat, "{name} {}", node.path);
        }
    }
}

#[test]
fn a_run_starts_from_the_tree_and_replays_without_the_directory() {
    let (data, work) = (copy_of("3.8.0-plain"), tempfile::tempdir().unwrap());
    let (file, out) = (work.path().join("tree.toml"), work.path().join("run"));
    let scenario = format!(
        "name = 'tree'\ntree = '{}'\nduration = '50s'\n[random]\nprofile = 'none'\n\
         [[op]]\nclient = 1\nat = '2s'\ndo = {{ delete = '/null' }}\nexpect = 'ok'\n\
         [[op]]\nclient = 1\nat = '3s'\ndo = {{ exists = '/held' }}\nexpect = 'ok'\n\
         [[op]]\nclient = 1\nat = '49s'\ndo = {{ create = '/held' }}\nexpect = 'ok'\n\
         [[fault]]\nat = '1s'\ndo = {{ crash = 's1' }}\n",
        data.path().display()
    );
    fs::write(&file, scenario).unwrap();
    let (code, text) = zabsim(&[&"run", &file, &"--out", &out]);
    assert_eq!(code, 0, "{text}");
    drop(data);
    for command in ["replay", "explain", "check"] {
        let (code, text) = zabsim(&[&command, &out]);
        assert_eq!(code, 0, "{command}: {text}");
    }
}

#[test]
fn inspect_pinpoints_the_gap_of_zookeeper_4882() {
    let [s1, s2, s3] = ["s1", "s2", "s3"].map(|name| sample("zookeeper-4882").join(name));
    assert_eq!(zabsim(&[&"inspect", &s1, &s2]).0, 0);
    let (code, text) = zabsim(&[&"inspect", &s1, &s2, &s3, &"--json"]);
    let report: Value = serde_json::from_str(&text).expect("valid JSON");
    let gap = &report["findings"][0];
    assert_eq!((code, &gap["kind"]), (1, &json!("gap")), "{text}");
    assert_eq!(gap["server"], json!(s3));
    assert_eq!(gap["last_zxid"], "0x100000003");
    assert!(gap["transactions"].to_string().contains("create /lost"));
}

#[test]
fn inspect_finds_divergence_and_lists_the_history_of_a_znode() {
    let (one, other) = (sample("3.8.0-plain"), sample("3.9.5-gz"));
    let (code, text) = zabsim(&[&"inspect", &one, &other]);
    assert!(code == 1 && text.contains("transactions differ"), "{text}");
    let (code, text) = zabsim(&[&"inspect", &sample("3.4.14-plain"), &"--znode", &"/gone"]);
    assert!(code == 0 && text.contains("History: 2 logged"), "{text}");
    assert!(text.contains("closeSession, deleting /gone"), "{text}");
}

#[test]
fn a_corrupt_record_is_reported_with_its_offset() {
    let data = copy_of("3.8.0-plain");
    let log = data.path().join("log.1");
    let mut bytes = fs::read(&log).unwrap();
    // Flip a bit in the first record, which follows the log's 16-byte header.
    bytes[40] ^= 1;
    fs::write(&log, bytes).unwrap();
    for arguments in [&["inspect"][..], &["serve", "--port", "0", "--tree"]] {
        let mut all: Vec<&dyn AsRef<std::ffi::OsStr>> = Vec::new();
        arguments.iter().for_each(|argument| all.push(argument));
        all.push(&log);
        let (code, text) = zabsim(&all);
        assert!(code != 0, "{text}");
        assert!(
            text.contains("mismatch in the record at offset 16"),
            "{text}"
        );
    }
}

#[test]
fn other_commands_point_to_inspect() {
    let data = sample("3.8.0-plain");
    for path in [data.join("version-2/log.1"), data] {
        for command in ["run", "check"] {
            let (code, text) = zabsim(&[&command, &path]);
            assert!(code == 2 && text.contains("zabsim inspect"), "{text}");
        }
    }
}

#[test]
fn a_zoo_cfg_supplies_the_servers_and_settings() {
    let text =
        "# a\r\ntickTime = 2000\r\nsyncLimit:2\nserver.7=a:1:2\nserver.9=b:1:2:observer;2181\n";
    let found = parse_zoo_cfg(text).expect("the configuration is valid");
    assert_eq!((found.voters, found.observers), (1, 1));
    assert_eq!((found.tick_ms, found.sync_limit), (2_000, 2));
    let error = parse_zoo_cfg(&format!("{text}server.4=\n")).expect_err("the address is empty");
    assert!(
        error.message.starts_with("line 6: invalid server"),
        "{error}"
    );
}
