//! Inspects generated directories from which ZooKeeper does and does not start.

use crate::Directory;
use crate::inspect::inspect;
use std::io::Write;

/// A change to a directory: a path with its new contents, or with `None` to remove the file.
type Edit = (&'static str, Option<Vec<u8>>);

const SNAPSHOT: &str = "version-2/snapshot.0";
const LOG: &str = "version-2/log.100000001";
const CURRENT: &str = "version-2/currentEpoch";
const ACCEPTED: &str = "version-2/acceptedEpoch";
const TEMPORARY: &str = "version-2/currentEpoch.tmp";
const SEPARATE_LOG: &str = "logs/version-2/log.100000001";

fn put(path: &'static str, contents: impl Into<Vec<u8>>) -> Edit {
    (path, Some(contents.into()))
}

fn remove(path: &'static str) -> Edit {
    (path, None)
}

fn buffer(bytes: &[u8]) -> Vec<u8> {
    [&(bytes.len() as u32).to_be_bytes(), bytes].concat()
}

fn checksum(bytes: &[u8]) -> [u8; 8] {
    u64::from(adler2::adler32_slice(bytes)).to_be_bytes()
}

fn header(magic: &[u8]) -> Vec<u8> {
    [magic, &2_u32.to_be_bytes(), &[0; 8]].concat()
}

/// A snapshot with the root and `path`, and without sessions and ACLs.
fn snapshot(path: &str) -> Vec<u8> {
    let node = |path: &str| [&buffer(path.as_bytes()), &[0; 4][..], &[255; 8], &[0; 60]].concat();
    let end = buffer(b"/");
    let body = [
        header(b"ZKSN"),
        vec![0; 8],
        node(""),
        node(path),
        end.clone(),
    ]
    .concat();
    [&body[..], &checksum(&body), &end].concat()
}

/// A log with the transaction 0x100000001.
fn log(opcode: i32, fields: &[u8]) -> Vec<u8> {
    let (zxid, opcode) = (0x1_0000_0001_u64.to_be_bytes(), opcode.to_be_bytes());
    let txn = [&[1; 12][..], &zxid, &[0; 8], &opcode, fields].concat();
    [&header(b"ZKLG"), &checksum(&txn)[..], &buffer(&txn), b"B"].concat()
}

/// A log that sets `bytes` bytes of data.
fn set_data(bytes: usize) -> Vec<u8> {
    let fields = [buffer(b"/zookeeper"), buffer(&vec![7; bytes]), vec![0; 4]];
    log(5, &fields.concat())
}

/// A log that closes a session with 3 MB of ephemeral paths, as in ZOOKEEPER-4306.
fn large_close_session() -> Vec<u8> {
    let paths = (0..3_000).flat_map(|at| buffer(format!("/{at:01000}").as_bytes()));
    let fields = 3_000_u32.to_be_bytes().into_iter().chain(paths);
    log(-11, &Vec::from_iter(fields))
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), Default::default());
    encoder.write_all(bytes).expect("memory is writable");
    encoder.finish().expect("memory is writable")
}

/// Applies `edits` to an intact `dataDir`, and inspects `path` within it. Returns the problems.
fn problems_at(path: &str, edits: &[Edit]) -> Vec<String> {
    let root = tempfile::tempdir().expect("a temporary directory");
    let intact = [
        put("myid", "1\n"),
        put(CURRENT, "1"),
        put(ACCEPTED, "1"),
        put(SNAPSHOT, snapshot("/zookeeper")),
        put(LOG, set_data(1)),
    ];
    for (name, contents) in intact.iter().chain(edits) {
        let file = root.path().join(name);
        std::fs::create_dir_all(file.parent().expect("a parent")).expect("a writable directory");
        let done = match contents {
            Some(contents) => std::fs::write(file, contents),
            None => std::fs::remove_file(file),
        };
        done.expect("a writable directory");
    }
    let directory = Directory::open(&root.path().join(path)).expect("the directory has data");
    let report = inspect(&[directory], None).expect("the files are readable");
    let problems = report.findings.into_iter().filter(|it| it.is_problem);
    problems.map(|finding| finding.message).collect()
}

#[track_caller]
fn assert_refuses(reason: &str, edits: &[Edit]) {
    let problems = problems_at("", edits);
    assert!(problems.concat().contains(reason), "{problems:?}");
}

#[track_caller]
fn assert_starts(edits: &[Edit]) {
    assert_eq!(problems_at("", edits), [""; 0]);
}

#[test]
fn logs_need_a_snapshot_that_the_server_can_load() {
    let (plain, none) = (snapshot("/zookeeper"), || remove(SNAPSHOT));
    assert_starts(&[]);
    assert_refuses("snapshot.trust.empty", &[none()]);
    assert_refuses("no intact snapshot", &[none(), put(LOG, header(b"ZKLG"))]);
    assert_refuses("no intact snapshot", &[put(SNAPSHOT, &plain[..50])]);
    assert_refuses("without a parent", &[put(SNAPSHOT, snapshot("/a/b"))]);
    assert_refuses("extension", &[put(SNAPSHOT, gzip(&plain))]);
    let compressed = "version-2/snapshot.0.gz";
    assert_refuses("extension", &[none(), put(compressed, &*plain)]);
    assert_starts(&[none(), put(compressed, gzip(&plain))]);
    assert_starts(&[none(), put("version-2/snapshot.0.bak", plain)]);
}

#[test]
fn a_new_server_needs_no_log() {
    assert_starts(&[remove(LOG), put(CURRENT, "0"), put(ACCEPTED, "0")]);
}

#[test]
fn a_part_of_a_directory_needs_no_other_files() {
    let data_log_dir = [SNAPSHOT, "myid", CURRENT, ACCEPTED].map(remove);
    assert_eq!(problems_at("", &data_log_dir), [""; 0]);
    assert_eq!(problems_at("", &[remove("myid")]), [""; 0]);
    assert_eq!(problems_at(LOG, &[remove(SNAPSHOT)]), [""; 0]);
    assert_eq!(problems_at("version-2", &[remove("myid")]), [""; 0]);
}

#[test]
fn any_file_with_the_name_of_a_log_is_read() {
    let stray = "version-2/log.100000002.txt";
    assert_refuses("name of one", &[put(stray, "notes about an outage")]);
    assert_refuses("name of one", &[put("version-2/log.100000002/a", "")]);
    assert_starts(&[put("version-2/log.100000001.bak", set_data(1))]);
    assert_starts(&[put("version-2/log.txt", "notes about an outage")]);
    assert_starts(&[
        put("version-2/log.5.gz", gzip(b"older than the snapshot")),
        put("version-2/log.5", header(b"ZKLG")),
        put("version-2/snapshot.100000001", snapshot("/zookeeper")),
    ]);
}

#[test]
fn a_separate_log_directory_shares_no_kind_of_file() {
    let moved = || put(SEPARATE_LOG, set_data(1));
    assert_starts(&[remove(LOG), moved()]);
    assert_refuses("dataDir must not contain logs", &[moved()]);
    for (reason, stray) in [
        ("dataDir must not", "version-2/log.txt"),
        ("dataLogDir must not", "logs/version-2/snapshot.txt"),
    ] {
        assert_refuses(reason, &[remove(LOG), moved(), put(stray, "")]);
    }
    assert_starts(&[
        put("backup/version-2/log.100000001", set_data(1)),
        put("backup/version-2/snapshot.0", snapshot("/zookeeper")),
    ]);
}

#[test]
fn the_epochs_follow_the_last_zxid() {
    let stale = || put(CURRENT, "0");
    assert_refuses("older than the last zxid", &[stale()]);
    let unfinished = put("version-2/snapshot.200000009.tmp", snapshot("/zookeeper"));
    assert_refuses("older than the last zxid", &[unfinished]);
    assert_refuses("acceptedEpoch 0 is older", &[put(ACCEPTED, "0")]);
    assert_refuses("is older", &[remove(CURRENT), put(ACCEPTED, "0")]);
    assert_refuses("is older", &[remove(ACCEPTED), put(CURRENT, "2")]);
    assert_starts(&[remove(CURRENT), remove(ACCEPTED)]);
    assert_starts(&[put(ACCEPTED, "5")]);
    assert_starts(&[stale(), put(TEMPORARY, "1")]);
    assert_refuses("not a number", &[stale(), put(TEMPORARY, "")]);
    assert_refuses("is older", &[stale(), put(TEMPORARY, "2")]);
    assert_starts(&[put(TEMPORARY, "")]);
    assert_starts(&[stale(), put("version-2/updatingEpoch", "")]);
}

#[test]
fn numbers_are_parsed_as_the_server_does() {
    for file in ["myid", CURRENT, ACCEPTED] {
        for invalid in ["", "1 \n", " 1", "\n1", "\u{feff}1", "9223372036854775808"] {
            assert_refuses("not a number", &[put(file, invalid)]);
        }
        for valid in ["1\r\n", "+1", "01", "1\n# a comment"] {
            assert_starts(&[put(file, valid)]);
        }
    }
}

#[test]
fn only_a_member_of_an_ensemble_needs_an_id() {
    assert_refuses("no ID", &[put("myid", "-1")]);
    assert_starts(&[remove("myid"), remove(CURRENT), remove(ACCEPTED)]);
}

#[test]
fn a_record_must_fit_the_buffer_unless_the_limit_was_evidently_raised() {
    assert_refuses("jute.maxbuffer", &[put(LOG, large_close_session())]);
    assert_starts(&[put(LOG, set_data(1_000_000))]);
    assert_starts(&[put(LOG, set_data(3_000_000))]);
}
