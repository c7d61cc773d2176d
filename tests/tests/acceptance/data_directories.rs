//! Tests `zabsim inspect` and the `tree` and `zoo_cfg` keys on files that real servers wrote.
//!
//! `cargo xtask datadirs --save` produced the directories. Each has an `expected.json` with the
//! nodes that the server reported after it restarted from those files.

use serde_json::{Value, json};
use std::fs;
use std::path::{Path, PathBuf};
use tempfile::TempDir;
use zabsim_datadir::{Directory, Error, recover};
use zabsim_format::format::Scenario;
use zabsim_model::{InitialNode, InitialTree};

use zabsim_tests::{Ran, zabsim};
use zabsim_types::parent_of;

/// The intact sample directories. Each is named after the ZooKeeper version that wrote it and the
/// compression of its snapshots.
const INTACT_SAMPLES: [&str; 4] = ["3.4.14-plain", "3.8.0-plain", "3.9.5-gz", "3.9.5-snappy"];

const ZOO_CFG: &str = "# A production ensemble\ntickTime=500\ninitLimit = 7\nsyncLimit: 3\n\
    dataDir=/var/lib/zookeeper\nsnapCount=1234\nserver.11=a:2888:3888\nserver.12=b:2888:3888\n\
    server.13=c:2888:3888;2181\nserver.14=d:2888:3888:observer\n";

/// Returns the path of the sample directory `name`.
fn sample_dir(name: &str) -> PathBuf {
    let all = Path::new(env!("CARGO_MANIFEST_DIR")).join("data/datadirs");
    all.join(name)
}

fn path_str(path: &Path) -> &str {
    path.to_str().expect("a UTF-8 path")
}

/// Recovers the tree that a server would load from `directory`.
fn load(directory: &Path) -> Result<InitialTree, Error> {
    Ok(recover(&Directory::open(directory)?)?.tree)
}

/// Copies a server's snapshots and logs, so that a test can damage them.
fn copy_of(name: &str) -> TempDir {
    let copy = tempfile::tempdir().expect("a temporary directory");
    for file in fs::read_dir(sample_dir(name).join("version-2")).expect("the data exists") {
        let file = file.expect("a readable entry");
        fs::copy(file.path(), copy.path().join(file.file_name())).expect("a writable directory");
    }
    copy
}

fn edit(file: &Path, change: impl FnOnce(&mut Vec<u8>)) {
    let mut bytes = fs::read(file).expect("the file exists");
    change(&mut bytes);
    fs::write(file, bytes).expect("a writable file");
}

fn inspect(directories: &[&Path], options: &[&str]) -> Ran {
    let directories: Vec<&str> = directories.iter().map(|path| path_str(path)).collect();
    zabsim([&["inspect"], &directories[..], options].concat())
}

/// Describes `node` in the format of `expected.json`.
fn describe(tree: &InitialTree, node: &InitialNode) -> Value {
    let parent = |path: &str| parent_of(path).unwrap_or("/").to_owned();
    let is_child = |it: &&InitialNode| &*it.path != "/" && parent(&it.path) == *node.path;
    let children = tree.nodes().iter().filter(is_child).count() as i32;
    let hex = |data: &[u8]| -> String { data.iter().map(|byte| format!("{byte:02x}")).collect() };
    let acl = node.acl.entries().iter();
    let acl = acl.map(|entry| json!([entry.perms.0, &*entry.id.scheme, &*entry.id.id]));
    json!({
        "acl": acl.collect::<Vec<_>>(),
        "data": node.data.as_deref().map(hex),
        "stat": {
            "czxid": node.czxid.0,
            "mzxid": node.mzxid.0,
            "pzxid": node.pzxid.0,
            "ctime": node.ctime,
            "mtime": node.mtime,
            "version": node.version,
            "cversion": 2 * node.next_sequence - children,
            "aversion": node.aversion,
            "ephemeralOwner": node.owner.0,
            "dataLength": node.data.as_ref().map_or(0, |data| data.len()),
            "numChildren": children,
        },
    })
}

#[test]
fn a_loaded_tree_equals_the_one_that_the_real_server_reported() {
    for name in INTACT_SAMPLES {
        let expected = fs::read(sample_dir(name).join("expected.json")).expect("the file exists");
        let expected: Value = serde_json::from_slice(&expected).expect("valid JSON");
        let expected = expected.as_object().expect("an object of nodes");
        let tree = load(&sample_dir(name)).expect(name);
        assert_eq!(tree.nodes().len(), expected.len(), "{name}");
        // Skip /zookeeper. Its expected stat counts the configuration node as a child, but `load`
        // omits that node.
        for node in tree.nodes().iter().filter(|it| &*it.path != "/zookeeper") {
            let path = &*node.path;
            assert_eq!(describe(&tree, node), expected[path], "{name} {path}");
        }
    }
}

#[test]
fn intact_directories_have_no_problems() {
    for name in INTACT_SAMPLES {
        let ran = inspect(&[&sample_dir(name)], &[]);
        assert_eq!(ran.code, 0, "{name}: {ran:?}");
        assert!(ran.out.ends_with("No problems found.\n"), "{}", ran.out);
    }
}

#[test]
fn the_gap_of_zookeeper_4882_is_found_only_by_comparing_servers() {
    let [s1, s2, s3] = ["s1", "s2", "s3"].map(|server| sample_dir("zookeeper-4882").join(server));
    assert_eq!(inspect(&[&s1, &s2], &[]).code, 0);
    assert_eq!(inspect(&[&s3], &[]).code, 0);
    let ran = inspect(&[&s1, &s2, &s3], &[]);
    assert_eq!(ran.code, 1, "{ran:?}");
    let problem = ran.out.lines().find(|line| line.starts_with("problem: "));
    let problem = problem.expect("a problem is reported");
    assert!(problem.contains("s3/version-2/log."), "{problem}");
    assert!(problem.contains("lacks zxid 0x100000003"), "{problem}");
}

#[test]
fn the_history_of_a_znode_lists_its_creation_and_each_update() {
    let ran = inspect(
        &[&sample_dir("3.8.0-plain")],
        &["--znode", "/app", "--json"],
    );
    let report: Value = serde_json::from_str(&ran.out).expect("valid JSON");
    assert_eq!(report["history"].as_array().map(Vec::len), Some(1 + 7));
}

#[test]
fn every_truncation_of_a_snapshot_is_an_error_with_an_offset() {
    for (name, snapshot) in [
        ("3.4.14-plain", "snapshot.32"),
        ("3.9.5-gz", "snapshot.23.gz"),
        ("3.9.5-snappy", "snapshot.39.snappy"),
    ] {
        let copy = copy_of(name);
        let file = copy.path().join(snapshot);
        let whole = fs::read(&file).expect("the snapshot exists");
        for length in (0..whole.len()).step_by(7) {
            fs::write(&file, &whole[..length]).expect("a writable file");
            let error = load(copy.path()).expect_err(&format!("{name}, {length} bytes"));
            let message = error.to_string();
            assert!(message.contains(snapshot), "{message}");
            assert!(message.contains(" at offset "), "{message}");
        }
    }
}

#[test]
fn a_flipped_bit_in_a_snapshot_is_an_error() {
    let copy = copy_of("3.8.0-plain");
    let file = copy.path().join("snapshot.21");
    let length = fs::read(&file).expect("the snapshot exists").len();
    for at in (0..length).step_by(5) {
        edit(&file, |bytes| bytes[at] ^= 4);
        let loaded = load(copy.path());
        assert!(matches!(loaded, Err(Error::Snapshot { .. })), "byte {at}");
        edit(&file, |bytes| bytes[at] ^= 4);
    }
}

#[test]
fn a_damaged_log_record_is_reported_at_its_offset() {
    let flip: fn(&mut Vec<u8>) = |bytes| bytes[40] ^= 1;
    let truncate: fn(&mut Vec<u8>) = |bytes| bytes.truncate(40);
    for (damage, reason) in [(flip, "checksum mismatch"), (truncate, "truncated")] {
        let copy = copy_of("3.8.0-plain");
        edit(&copy.path().join("log.23"), damage);
        let error = load(copy.path()).expect_err(reason).to_string();
        let ran = inspect(&[copy.path()], &[]);
        assert_eq!(ran.code, 1, "{ran:?}");
        for message in [error, ran.out] {
            assert!(message.contains(reason), "{message}");
            // The first record follows the 16-byte header.
            assert!(message.contains("at offset 16"), "{message}");
        }
    }
}

#[test]
fn a_missing_log_is_reported_as_a_gap() {
    let copy = copy_of("3.8.0-plain");
    fs::remove_file(copy.path().join("log.13")).expect("the log exists");
    let ran = inspect(&[copy.path()], &[]);
    assert_eq!(ran.code, 1, "{ran:?}");
    // A snapshot contains the missing log's transactions up to 0x21, so the gap starts at 0x22.
    assert!(ran.out.contains("lacks zxid 0x22;"), "{}", ran.out);
}

#[test]
fn logs_in_a_subdirectory_are_found_and_missing_logs_are_reported() {
    let copy = copy_of("3.8.0-plain");
    let (logs, expected) = (copy.path().join("txlog/version-2"), load(copy.path()));
    fs::create_dir_all(&logs).expect("a writable directory");
    for log in ["log.1", "log.13", "log.23"] {
        fs::rename(copy.path().join(log), logs.join(log)).expect("the log exists");
    }
    assert_eq!(load(copy.path()).ok(), Some(expected.expect("intact")));

    fs::rename(logs.join("log.23"), logs.join("log.23.gz")).expect("the log exists");
    assert!(matches!(load(copy.path()), Err(Error::CompressedLog(_))));

    fs::remove_dir_all(&logs).expect("the directory exists");
    let ran = inspect(&[copy.path()], &[]);
    assert_eq!(ran.code, 1, "{ran:?}");
    assert!(ran.out.contains("no transaction log found"), "{}", ran.out);
}

#[test]
fn logs_without_a_snapshot_are_a_problem_only_in_a_data_dir() {
    let logs = tempfile::tempdir().expect("a temporary directory");
    let version = logs.path().join("version-2");
    fs::create_dir(&version).expect("a writable directory");
    for log in ["log.13", "log.23"] {
        let original = sample_dir("3.8.0-plain").join("version-2").join(log);
        fs::copy(original, version.join(log)).expect("the log exists");
    }
    let ran = inspect(&[logs.path()], &[]);
    assert!(ran.code == 0 && ran.out.contains("note: "), "{ran:?}");

    for file in ["currentEpoch", "acceptedEpoch"] {
        fs::write(version.join(file), "0").expect("a writable directory");
    }
    let ran = inspect(&[logs.path()], &[]);
    assert!(
        ran.code == 1 && ran.out.contains("no intact snapshot"),
        "{ran:?}"
    );
}

#[test]
fn the_expected_tree_includes_the_nodes_of_a_data_directory() {
    let work = tempfile::tempdir().expect("a temporary directory");
    let (file, tree) = (work.path().join("tree.toml"), sample_dir("3.9.5-gz"));
    for is_present in [true, false] {
        let scenario = format!(
            "name = 'tree'\ntree = {tree:?}\nduration = '3s'\nexpect.tree.'/app' = {is_present}"
        );
        fs::write(&file, scenario).expect("a writable directory");
        let ran = zabsim(["run", path_str(&file)]);
        assert_eq!(ran.code, u8::from(!is_present), "{ran:?}");
    }
}

#[test]
fn a_data_directory_in_place_of_a_history_gets_a_hint() {
    let snapshot = sample_dir("3.8.0-plain").join("version-2/snapshot.21");
    for command in ["check", "run"] {
        let ran = zabsim([command, path_str(&snapshot)]);
        assert_eq!(ran.code, 2, "{ran:?}");
        assert!(ran.err.contains("zabsim inspect"), "{}", ran.err);
    }
}

#[test]
fn a_run_from_a_tree_passes_under_faults_and_replays_without_the_directory() {
    let (copy, work) = (
        copy_of("3.9.5-gz"),
        tempfile::tempdir().expect("a directory"),
    );
    let (file, out) = (work.path().join("tree.toml"), work.path().join("run"));
    let scenario = format!(
        "name = 'tree'\ntree = '{}'\nduration = '60s'\nsnap_count = 20\n\
         [[workload]]\nkind = 'mixed'\n[random]\nprofile = 'standard'\n",
        path_str(copy.path())
    );
    fs::write(&file, scenario).expect("a writable directory");
    let ran = zabsim(["run", path_str(&file), "--seeds", "1..5"]);
    assert_eq!(ran.code, 0, "{ran:?}");
    let ran = zabsim(["run", path_str(&file), "--out", path_str(&out)]);
    assert_eq!(ran.code, 0, "{ran:?}");
    drop(copy);
    let history = out.join("history.jsonl");
    let lines = fs::read_to_string(&history).expect("the run has a history");
    assert!(lines.contains("\"node\":\"/app/item-0000000000\""));
    for arguments in [["replay", path_str(&out)], ["check", path_str(&history)]] {
        let ran = zabsim(arguments);
        assert_eq!(ran.code, 0, "{ran:?}");
    }
}

/// Parses a scenario that refers to a `zoo.cfg` with this content. `keys` is additional TOML.
fn scenario_with(zoo_cfg: &[u8], keys: &str) -> Result<Scenario, String> {
    let work = tempfile::tempdir().expect("a temporary directory");
    let file = work.path().join("zoo.cfg");
    fs::write(&file, zoo_cfg).expect("a writable directory");
    let scenario = format!("name = 'cfg'\nzoo_cfg = '{}'\n{keys}", path_str(&file));
    Scenario::parse("cfg", &scenario).map_err(|error| error.to_string())
}

#[test]
fn zoo_cfg_supplies_the_defaults_of_a_scenario() {
    let with_bom = format!("\u{feff}{}", ZOO_CFG.replace('\n', "\r\n\r\n"));
    for zoo_cfg in [ZOO_CFG, &with_bom] {
        let scenario = scenario_with(zoo_cfg.as_bytes(), "snap_count = 50").expect("a valid file");
        let ensemble = scenario.plan.ensemble;
        assert_eq!((ensemble.voters, ensemble.observers), (3, 1));
        assert_eq!(
            (ensemble.tick_ms, ensemble.init_limit, ensemble.sync_limit),
            (500, 7, 3)
        );
        assert_eq!(ensemble.snap_count, 50);
    }
}

#[test]
fn a_zoo_cfg_sets_the_bound_on_session_timeouts() {
    let bounded = format!("{ZOO_CFG}maxSessionTimeout=90000\n");
    let scenario = scenario_with(bounded.as_bytes(), "").expect("a valid scenario");
    assert_eq!(scenario.plan.ensemble.max_session_timeout_us, 90_000_000);
}

#[test]
fn an_invalid_zoo_cfg_value_is_reported_with_its_line() {
    let invalid = ZOO_CFG.replace("tickTime=500", "tickTime=2s");
    let error = scenario_with(invalid.as_bytes(), "").expect_err("2s is not a number");
    assert!(error.contains("line 2: invalid tickTime \"2s\""), "{error}");
}
