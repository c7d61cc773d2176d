//! Tests how commands reject invalid input. A command must exit with 2, print nothing on stdout and
//! leave no partial files. Its error must state what was found and what is allowed.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use tempfile::TempDir;
use zabsim_format::format::Scenario;
use zabsim_format::library::LIBRARY;
use zabsim_scenarios::command::{Output, run_with};
use zabsim_tests::{Ran, zabsim};
use zabsim_types::run::RUN_SCHEMA;

/// The first two lines of most test scenarios. The text that a test adds starts on line 3.
const SCENARIO_HEADER: &str = "name = \"bad\"\nabout = \"Bad.\"\n";

fn temp_dir() -> TempDir {
    tempfile::tempdir().expect("a temporary directory")
}

fn path_str(path: &Path) -> &str {
    path.to_str().expect("a UTF-8 path")
}

/// Asserts exit code 2, empty stdout and an error that contains each of `expected`.
#[track_caller]
fn assert_rejected(ran: &Ran, expected: &[&str]) {
    assert_eq!(ran.code, 2, "{ran:?}");
    assert_eq!(ran.out, "", "an error must not write to stdout");
    for part in expected {
        assert!(ran.err.contains(part), "`{part}` is not in: {}", ran.err);
    }
    assert!(!ran.err.contains("panicked"), "{}", ran.err);
}

fn write_scenario(dir: &TempDir, bytes: impl AsRef<[u8]>) -> PathBuf {
    let path = dir.path().join("bad.toml");
    fs::write(&path, bytes).expect("the file is writable");
    path
}

/// Asserts that a scenario is rejected with its file name, and that nothing was written to `--out`.
#[track_caller]
fn assert_scenario_rejected(bytes: impl AsRef<[u8]>, expected: &[&str]) {
    let dir = temp_dir();
    let path = write_scenario(&dir, bytes);
    let out = dir.path().join("out");
    let ran = zabsim(["run", path_str(&path), "--out", path_str(&out)]);
    assert_rejected(&ran, expected);
    assert!(ran.err.contains("bad.toml"), "{}", ran.err);
    assert!(!out.exists(), "something was written");
}

#[test]
fn files_that_are_not_scenarios_are_rejected() {
    assert_scenario_rejected("", &["empty"]);
    assert_scenario_rejected(" \n\n", &["empty"]);
    assert_scenario_rejected("name = \"cut", &[":1", "invalid TOML"]);
    assert_scenario_rejected("[[fault]\n", &[":1", "invalid TOML"]);
    assert_scenario_rejected("= = =\n{{{", &["invalid TOML"]);
    assert_scenario_rejected(
        [b'a', 0xfe, 0x01, 0x80],
        &["cannot decode the text", "save the file as UTF-8"],
    );
    assert_scenario_rejected([0u8; 4096], &["invalid TOML"]);
    assert_scenario_rejected("about = \"No name.\"\n", &["name"]);
    // Nested deeply enough to overflow the stack of a recursive parser.
    assert_scenario_rejected(format!("a = {}", "[".repeat(1 << 20)), &["invalid TOML"]);
}

#[test]
fn a_scenario_of_100_mb_is_not_read() {
    let dir = temp_dir();
    let path = dir.path().join("bad.toml");
    let file = File::create(&path).expect("the path is created");
    file.set_len(100 << 20)
        .expect("the sparse file can be extended");
    assert_rejected(
        &zabsim(["run", path_str(&path)]),
        &["bad.toml", "larger than 4 MiB"],
    );
    let path = dir.path().join("run.json");
    let file = File::create(&path).expect("the path is created");
    file.set_len((256 << 20) + 1)
        .expect("the sparse file can be extended");
    assert_rejected(
        &zabsim(["replay", path_str(&path)]),
        &["run.json", "larger than 256 MiB, the limit for a saved run"],
    );
}

#[test]
fn a_directory_and_a_missing_file_are_rejected() {
    let dir = temp_dir();
    assert_rejected(&zabsim(["run", path_str(dir.path())]), &["cannot read"]);
    let missing = dir.path().join("missing.toml");
    assert_rejected(
        &zabsim(["run", path_str(&missing)]),
        &["missing.toml", "cannot read"],
    );
    assert_rejected(
        &zabsim(["run", "leader-crsh"]),
        &["no such scenario", "did you mean leader-crash"],
    );
    assert_rejected(
        &zabsim(["run", "Leader_Crash"]),
        &["did you mean leader-crash"],
    );
    assert_rejected(&zabsim(["run", "4643"]), &["did you mean zookeeper-4643?"]);
    assert_rejected(
        &zabsim(["run", "xyzzy"]),
        &["no such scenario", "zabsim list"],
    );
    assert_rejected(&zabsim(["run", ""]), &["name is empty", "zabsim list"]);
}

/// Each unknown key or value is reported with its line and the allowed values.
#[test]
fn unknown_keys_and_values_are_rejected() {
    for (rest, expected) in [
        ("severs = 3\n", &[":3", "`severs`", "servers"][..]),
        (
            "duration = \"5 parsecs\"\n",
            &[":3", "5 parsecs", "us, ms, s, m, h"],
        ),
        ("duration = 5\n", &[":3", "unit"]),
        (
            "[[fault]]\nat = \"1s\"\ndo = { crash = \"boss\" }\n",
            &[":5", "\"boss\"", "leader", "follower"],
        ),
        (
            "[[fault]]\nat = \"1s\"\ndo = { explode = \"s1\" }\n",
            &[":5", "explode", "crash"],
        ),
        (
            "[[workload]]\nkind = \"mining\"\n",
            &[":4", "mining", "registers"],
        ),
        (
            "[random]\nprofile = \"mild\"\n",
            &[":4", "mild", "standard"],
        ),
        ("[expect]\nverdict = \"maybe\"\n", &[":4", "maybe", "pass"]),
        (
            "[expect]\nexamine = [\"luck\"]\n",
            &[":4", "luck", "agreement"],
        ),
        (
            "[expect]\nreach = [\"the-moon\"]\n",
            &[":4", "the-moon", "sync-snap"],
        ),
        (
            "[[fault]]\nwhen = { send = \"HELLO\" }\ndo = { crash = \"leader\" }\n",
            &[":4", "HELLO", "NEWLEADER"],
        ),
        (
            "[[fault]]\nwhen = { note = \"establish\" }\ndo = { crash = \"leader\" }\n",
            &[":4", "did you mean established", "snapshot-taken"],
        ),
        (
            "[[op]]\nclient = 1\nat = \"1s\"\ndo = { get = \"/a\" }\nexpect = \"nonode\"\n",
            &[":7", "did you mean NoNode", "unknown"],
        ),
        (
            "[[op]]\nclient = 1\nat = \"1s\"\ndo = { get = \"/a\" }\nexpect = []\n",
            &[":7", "empty list"],
        ),
    ] {
        assert_scenario_rejected(format!("{SCENARIO_HEADER}{rest}"), expected);
    }
    // Near misses of keys, actions, targets, checks and marks get a suggestion, regardless of case.
    for (rest, name) in [
        ("Servers = 3\n", "servers"),
        ("session_timeuot = \"5s\"\n", "session_timeout"),
        ("[expect]\nexamine = [\"Agreement\"]\n", "agreement"),
        ("[expect]\nreach = [\"sync_snap\"]\n", "sync-snap"),
        (
            "[[fault]]\nat = \"1s\"\ndo = { crash = \"Leader\" }\n",
            "leader",
        ),
        (
            "[[fault]]\nat = \"1s\"\ndo = { crash = \"follower2\" }\n",
            "follower-2",
        ),
        (
            "[[fault]]\nat = \"1s\"\ndo = { crahs = \"leader\" }\n",
            "crash",
        ),
    ] {
        let hint = format!("did you mean {name}");
        assert_scenario_rejected(format!("{SCENARIO_HEADER}{rest}"), &[&hint]);
    }
}

#[test]
fn invalid_ensembles_are_rejected() {
    for (rest, expected) in [
        ("servers = 0\n", &["0", "1 to 21"][..]),
        ("servers = 100\n", &["100", "1 to 21"]),
        ("servers = -3\n", &["-3", "1 to 21"]),
        ("servers = 99999999999999999999\n", &[":3"]),
        ("tick = \"0s\"\n", &[":3", "`tick`", "1ms to 1h"]),
        (
            "session_timeout = \"1500us\"\n",
            &[":3", "1500us", "1ms to 1h"],
        ),
        (
            "clients = 0\n[[workload]]\nkind = \"lock\"\n",
            &["bad.toml:5", "needs clients"],
        ),
        ("clients = 100000\n", &["100000", "0 to 500"]),
        (
            "[[fault]]\nat = \"1s\"\ndo = { crash = \"s9\" }\n",
            &["bad.toml:5", "s9", "s1 to s3"],
        ),
        (
            "[[fault]]\nat = \"1s\"\ndo = { crash = \"random-4\" }\n",
            &["bad.toml:5", "random-4", "has 3 servers"],
        ),
        (
            "[[fault]]\nat = \"1s\"\ndo = { partition = [[\"s1\"], [\"s2\", \"s7\"]] }\n",
            &["bad.toml:5", "s7", "s1 to s3"],
        ),
        (
            "clients = 1\n[[op]]\nclient = 5\nat = \"1s\"\ndo = { exists = \"/\" }\n",
            &["bad.toml:5:", "client 5"],
        ),
    ] {
        assert_scenario_rejected(format!("{SCENARIO_HEADER}{rest}"), expected);
    }
}

#[test]
fn an_even_number_of_servers_runs_with_a_remark() {
    let dir = temp_dir();
    let path = write_scenario(
        &dir,
        format!("{SCENARIO_HEADER}servers = 4\nduration = \"2s\"\n"),
    );
    let ran = zabsim(["run", path_str(&path), "--json"]);
    assert_eq!(ran.code, 0, "{ran:?}");
    assert!(
        ran.err.contains("4 voters") && ran.err.contains("note: "),
        "{}",
        ran.err
    );
    serde_json::from_str::<serde_json::Value>(&ran.out).expect("still exactly one object");
}

#[test]
fn invalid_seeds_are_rejected() {
    for seed in [
        "seven",
        "-1",
        "1.5",
        "0xg",
        "18446744073709551616",
        "",
        "0x",
    ] {
        let ran = zabsim(["run", "zookeeper-335", &format!("--seed={seed}")]);
        assert_rejected(&ran, &[&format!("\"{seed}\""), "0x", "40 digits"]);
    }
    for (seeds, expected) in [
        ("5..1", "smaller seed first"),
        ("5", "1..50"),
        ("a..b", "40 digits"),
        ("1..", "40 digits"),
    ] {
        assert_rejected(
            &zabsim(["run", "zookeeper-335", "--seeds", seeds]),
            &[expected],
        );
    }
}

#[test]
fn conflicting_arguments_are_rejected() {
    assert_rejected(&zabsim(["run"]), &["<NAME>"]);
    assert_rejected(&zabsim(["walk"]), &["walk", "--help"]);
    assert_rejected(
        &zabsim(["run", "standard", "--sed", "1"]),
        &["--sed", "--seed"],
    );
    assert_rejected(&zabsim(["run", "standard", "--trace"]), &["--out"]);
    assert_rejected(&zabsim(["list", "moods"]), &["moods", "scenarios"]);
    assert_rejected(&zabsim(["replay"]), &["<FILE>"]);
    assert_rejected(&zabsim(["replay", "no-such-run"]), &["cannot read"]);
    assert_rejected(
        &zabsim(["run", "standard", "--seed", "1", "--seeds", "1..2"]),
        &["--seed", "--seeds"],
    );
    assert_rejected(
        &zabsim(["run", "standard", "--seeds", "1..2", "--out", "x"]),
        &["--seeds", "--out"],
    );
}

/// Saves a run in `dir` and returns the path of its `run.json`.
fn saved_run(dir: &Path) -> PathBuf {
    let ran = zabsim(["run", "zookeeper-335", "--out", path_str(dir)]);
    assert_eq!(ran.code, 0, "{ran:?}");
    dir.join("run.json")
}

#[test]
fn invalid_saved_runs_are_rejected() {
    let dir = temp_dir();
    let file = saved_run(dir.path());
    let valid = fs::read_to_string(&file).expect("the file is readable");
    let replay = |content: &[u8]| {
        fs::write(&file, content).expect("the file is writable");
        zabsim(["replay", path_str(&file)])
    };
    assert_rejected(
        &replay(&valid.as_bytes()[..valid.len() / 2]),
        &["run.json", "truncated"],
    );
    assert_rejected(&replay(b""), &["run.json", "truncated"]);
    assert_rejected(
        &replay(b"name = \"toml\""),
        &["run.json", "not a saved run"],
    );
    assert_rejected(&replay(b"{}"), &["run.json", "no `schema`"]);
    assert_rejected(&replay(b"[1, 2]"), &["run.json", "no `schema`"]);
    assert_rejected(
        &replay(&[0xff, 0x00]),
        &["run.json", "cannot decode the text"],
    );
    let schema = |number: u32| format!("\"schema\": {number}");
    let current = schema(RUN_SCHEMA);
    assert_rejected(
        &replay(format!("{{{current}}}").as_bytes()),
        &["run.json", "missing field"],
    );

    let version = valid.replace(&current, &schema(RUN_SCHEMA + 1));
    assert_ne!(version, valid);
    let (newer_schema, reads) = (RUN_SCHEMA + 1, format!("reads schema {RUN_SCHEMA}"));
    assert_rejected(
        &replay(version.as_bytes()),
        &[&format!("schema {newer_schema}"), &reads],
    );

    // For a scenario key from a later version, the error names the versions involved.
    let current = format!("\"version\": \"{}", env!("CARGO_PKG_VERSION"));
    let version = valid.replace(&current, "\"version\": \"99.0.0");
    assert_ne!(version, valid);
    let newer = version.replace("servers = 3", "servers = 3\\nunheard_of = 1");
    assert_ne!(newer, version);
    assert_rejected(
        &replay(newer.as_bytes()),
        &["run.json", "unheard_of", "saved by zabsim 99.0.0"],
    );

    let seed = valid.replace("\"seed\": \"0x", "\"seed\": \"x");
    assert_ne!(seed, valid);
    assert_rejected(&replay(seed.as_bytes()), &["run.json", "invalid seed"]);

    let scenario = valid.replace("servers = 3", "servers = 0");
    assert_ne!(scenario, valid);
    assert_rejected(
        &replay(scenario.as_bytes()),
        &["run.json", "its scenario", "1 to 21"],
    );

    let empty = temp_dir();
    assert_rejected(
        &zabsim(["replay", path_str(empty.path())]),
        &["run.json", "cannot read"],
    );
}

/// Returns the sorted names in a directory, including hidden ones.
fn entries(dir: &Path) -> Vec<String> {
    let entries = fs::read_dir(dir).expect("a directory");
    let name = |entry: fs::DirEntry| entry.file_name().to_string_lossy().into_owned();
    let mut names: Vec<String> = entries
        .map(|entry| name(entry.expect("an entry")))
        .collect();
    names.sort();
    names
}

/// Asserts that a run with `--out` set to `out` is rejected, with and without `--json`.
fn assert_out_rejected(out: &Path, expected: &[&str]) {
    for json in [&[][..], &["--json"]] {
        let mut arguments = vec!["run", "zookeeper-335", "--trace", "--out", path_str(out)];
        arguments.extend(json);
        assert_rejected(&zabsim(arguments), expected);
    }
}

#[test]
fn an_output_directory_under_a_file_is_rejected() {
    let dir = temp_dir();
    let file = dir.path().join("file");
    fs::write(&file, "kept").expect("the file is writable");
    assert_out_rejected(&file, &["file already exists and is not a directory"]);
    assert_out_rejected(&file.join("below"), &["cannot write", "below"]);
    assert_eq!(entries(dir.path()), ["file"]);
    assert_eq!(
        fs::read_to_string(&file).expect("the file is readable"),
        "kept"
    );
}

#[test]
fn a_directory_in_place_of_a_file_is_rejected() {
    for blocked_name in ["run.json", "scenario.toml", "trace.txt"] {
        let dir = temp_dir();
        fs::create_dir_all(dir.path().join(blocked_name).join("x")).expect("the path is created");
        assert_out_rejected(dir.path(), &[blocked_name, "already exists"]);
        assert_eq!(entries(dir.path()), [blocked_name]);
    }
}

/// A refused save leaves the earlier run intact.
#[test]
fn a_refused_save_keeps_the_earlier_run() {
    let dir = temp_dir();
    let file = saved_run(dir.path());
    let before = fs::read_to_string(&file).expect("the file is readable");
    fs::create_dir_all(dir.path().join("trace.txt/x")).expect("the path is created");
    assert_out_rejected(dir.path(), &["trace.txt already exists"]);
    assert_eq!(
        fs::read_to_string(&file).expect("the earlier run is intact"),
        before
    );
    let names = [
        ".zabsim-files",
        "history.jsonl",
        "run.json",
        "scenario.toml",
        "trace.txt",
    ];
    assert_eq!(entries(dir.path()), names);
}

/// A new run replaces all files of the earlier run, so that the earlier trace is not mistaken for
/// the new run's.
#[test]
fn a_later_run_replaces_an_earlier_one() {
    let dir = temp_dir();
    let out = path_str(dir.path());
    let ran = zabsim(["run", "zookeeper-335", "--out", out, "--trace"]);
    assert_eq!(ran.code, 0, "{ran:?}");
    let ran = zabsim(["run", "zookeeper-335", "--out", out]);
    assert_eq!(ran.code, 0, "{ran:?}");
    let names = [
        ".zabsim-files",
        "history.jsonl",
        "run.json",
        "scenario.toml",
    ];
    assert_eq!(entries(dir.path()), names);
    assert_eq!(zabsim(["replay", out]).code, 0);
}

/// Overwriting another run needs `--force`, because it may be the only record of a failure.
#[test]
fn overwriting_another_run_requires_force() {
    let dir = temp_dir();
    let out = path_str(dir.path());
    let other = ["run", "zookeeper-335", "--out", out, "--seed", "2"];
    let saved = saved_run(dir.path());
    let before = fs::read(&saved).expect("the file is readable");
    assert_rejected(&zabsim(other), &["zookeeper-335, seed 1", "--force"]);
    assert_rejected(
        &zabsim(["run", "zookeeper-962", "--out", out]),
        &["a different run", "--force"],
    );
    assert_eq!(fs::read(&saved).expect("the file is readable"), before);
    let ran = zabsim(other.into_iter().chain(["--force"]));
    assert_eq!(ran.code, 0, "{ran:?}");
    assert_ne!(fs::read(&saved).expect("the file is readable"), before);

    for name in ["run.json", "scenario.toml", "history.jsonl", "trace.txt"] {
        let dir = temp_dir();
        let user_file = dir.path().join(name);
        fs::write(&user_file, "{\"mine\": 1}").expect("the file is writable");
        assert_out_rejected(dir.path(), &[name, "not a file that zabsim wrote"]);
        assert_eq!(entries(dir.path()), [name]);
        assert_eq!(
            fs::read_to_string(&user_file).expect("the file is readable"),
            "{\"mine\": 1}"
        );
    }
    assert_rejected(&zabsim(["run", "zookeeper-335", "--force"]), &["--out"]);
}

#[cfg(target_os = "linux")]
#[test]
fn an_output_directory_that_cannot_be_created_is_rejected() {
    assert_out_rejected(Path::new("/proc/zabsim"), &["cannot write", "/proc/zabsim"]);
}

/// A full disk on stdout is an error, but a closed pipe is not.
#[test]
fn a_full_stdout_is_an_error_and_a_closed_pipe_is_not() {
    struct FailingWriter(std::io::ErrorKind);
    impl std::io::Write for FailingWriter {
        fn write(&mut self, _: &[u8]) -> std::io::Result<usize> {
            Err(self.0.into())
        }
        fn flush(&mut self) -> std::io::Result<()> {
            Ok(())
        }
    }
    for arguments in [
        &["zabsim", "list"][..],
        &["zabsim", "--help"],
        &["zabsim", "run", "zookeeper-335", "--json"],
        &[
            "zabsim",
            "run",
            "zookeeper-335",
            "--seeds",
            "1..3",
            "--json",
        ],
        &["zabsim"],
    ] {
        for (kind, code) in [
            (std::io::ErrorKind::StorageFull, 2),
            (std::io::ErrorKind::BrokenPipe, 0),
        ] {
            let (mut out, mut err) = (FailingWriter(kind), Vec::new());
            let arguments = arguments.iter().map(Into::into);
            let output = &mut Output::new(&mut out, &mut err);
            assert_eq!(run_with(arguments, output), code, "{kind}");
            let err = String::from_utf8_lossy(&err);
            assert_eq!(err.contains("cannot write"), code == 2, "{err}");
        }
    }
}

/// Simulates a full disk with a file size limit, because a really full disk would require mounting
/// a small file system.
#[cfg(unix)]
#[test]
fn a_save_to_a_full_disk_leaves_no_files() {
    let dir = temp_dir();
    let this = std::env::current_exe().expect("the test executable has a path");
    let limited = r#"trap "" XFSZ; ulimit -f 2048; exec "$0" "$@""#;
    let output = Command::new("sh")
        .args(["-c", limited])
        .arg(this)
        .args([
            "--exact",
            "bad_input::save_to_a_full_disk",
            "--ignored",
            "--nocapture",
        ])
        .env(OUT_DIR_VARIABLE, dir.path())
        .output()
        .expect("a shell");
    let out = String::from_utf8_lossy(&output.stdout);
    assert!(out.contains("exit code 2"), "{out}");
    assert!(
        out.contains("cannot write") && out.contains("history.jsonl"),
        "{out}"
    );
    assert!(entries(dir.path()).is_empty(), "{:?}", entries(dir.path()));
}

/// The environment variable that passes the output directory to the child process.
const OUT_DIR_VARIABLE: &str = "ZABSIM_TEST_ROOM";

#[test]
#[ignore = "the child process of `a_save_to_a_full_disk_leaves_no_files`"]
fn save_to_a_full_disk() {
    let Some(dir) = std::env::var_os(OUT_DIR_VARIABLE) else {
        return;
    };
    let out = Path::new(&dir).join("new/deep");
    let ran = zabsim(["run", "leader-crash", "--out", path_str(&out)]);
    println!("\nexit code {}: {}", ran.code, ran.err);
}

/// A failed save removes the directories that it created.
#[test]
fn a_failed_save_removes_the_directories_it_created() {
    let dir = temp_dir();
    // The last component is too long to create, but its parent is not.
    let out = dir.path().join("made").join("x".repeat(300));
    assert_out_rejected(&out, &["cannot write"]);
    assert!(entries(dir.path()).is_empty(), "{:?}", entries(dir.path()));
}

/// Mutates the library's scenarios by mixing, dropping and duplicating lines and swapping words.
/// Each result must be a usable scenario or an error that names the file.
#[test]
fn mangled_scenarios_never_cause_a_panic() {
    let texts: Vec<&str> = LIBRARY.iter().map(|entry| entry.text).collect();
    let lines: Vec<&str> = texts.iter().flat_map(|text| text.lines()).collect();
    let words: Vec<&str> = lines.iter().flat_map(|line| line.split(' ')).collect();
    let mut random = zabsim_simulator::Stream::new(1, "mangled scenarios", 0);
    let mut pick = |n: usize| random.below(n as u64) as usize;
    let (mut accepted, mut rejected) = (0, 0);
    for _ in 0..4_000 {
        let mut text: Vec<String> = texts[pick(texts.len())].lines().map(Into::into).collect();
        for _ in 0..=pick(3) {
            let at = pick(text.len());
            let line = text[at].clone();
            match pick(5) {
                0 => drop(text.remove(at)),
                1 => text.insert(at, line),
                2 => text.insert(at, lines[pick(lines.len())].into()),
                3 => {
                    let mut parts: Vec<&str> = line.split(' ').collect();
                    let word = pick(parts.len());
                    parts[word] = words[pick(words.len())];
                    text[at] = parts.join(" ");
                }
                _ => {
                    let edge_values =
                        ["0", "-1", "255", "256", "4294967296", "9223372036854775807"];
                    let digits = line.trim_end_matches(|c: char| !c.is_ascii_digit());
                    let start = digits.trim_end_matches(|c: char| c.is_ascii_digit()).len();
                    let number = edge_values[pick(edge_values.len())];
                    text[at] = format!("{}{number}{}", &line[..start], &line[digits.len()..]);
                }
            }
            if text.is_empty() {
                break;
            }
        }
        match Scenario::parse("mangled.toml", &text.join("\n")) {
            Ok(scenario) => {
                accepted += 1;
                let generated = scenario.generate(1);
                zabsim_simulator::validate(&generated.plan)
                    .expect("a parsed scenario generates a valid plan");
            }
            Err(error) => {
                rejected += 1;
                assert!(!error.message.message.is_empty() && error.file == "mangled.toml");
            }
        }
    }
    assert!(
        accepted > 200 && rejected > 200,
        "{accepted} accepted, {rejected} rejected"
    );
}

/// A campaign's journal (`campaign.jsonl`) has one line per run. A corrupt line is skipped and
/// reported, and the other runs are still read.
#[test]
fn a_corrupt_journal_line_is_skipped() {
    let released = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/data/released/night/campaign.jsonl"
    );
    let whole = fs::read_to_string(released).expect("a journal");
    let dir = temp_dir();
    let journal = dir.path().join("campaign.jsonl");
    let merged = |lines: &str| {
        fs::write(&journal, lines).expect("the file is writable");
        let ran = zabsim(["merge", path_str(&journal), "--json"]);
        let summary: serde_json::Value = serde_json::from_str(&ran.out).expect("a summary");
        (summary["runs"].as_u64().expect("a number"), ran.err)
    };
    let (runs, err) = merged(&whole);
    assert_eq!(err, "");
    let mut lines: Vec<&str> = whole.lines().collect();
    lines[2] = &lines[2][..lines[2].len() / 2];
    lines.insert(4, "");
    let (remaining_runs, err) = merged(&format!("\u{feff}{}\r\n", lines.join("\r\n")));
    assert_eq!(remaining_runs, runs - 1, "{err}");
    assert!(
        err.contains("campaign.jsonl:3: invalid journal line") && err.contains("skipping this run"),
        "{err}"
    );

    // A campaign without runs cannot be exported.
    fs::write(&journal, format!("{}\n", lines[0])).expect("the file is writable");
    let out = dir.path().join("tables.sqlite");
    let report = [
        "report",
        path_str(&journal),
        "--format",
        "sqlite",
        "--out",
        path_str(&out),
    ];
    assert_rejected(&zabsim(report), &["contains no runs to report"]);
    assert!(!out.exists(), "something was written");
}

/// If no run is left, `merge` and `report` still explain why each line was skipped.
#[test]
fn a_journal_without_a_valid_run_reports_each_line() {
    let released = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/data/released/night/campaign.jsonl"
    );
    let whole = fs::read_to_string(released).expect("a journal");
    let dir = temp_dir();
    let journal = dir.path().join("campaign.jsonl");
    let out = dir.path().join("made");
    let (journal, out) = (path_str(&journal), path_str(&out));
    let assert_commands = |lines: &[String], must_succeed: bool| {
        fs::write(journal, lines.join("\n") + "\n").expect("the file is writable");
        for command in [
            vec!["merge", journal],
            vec!["report", journal, "--out", out],
            vec!["report", journal, "--out", out, "--format", "sqlite"],
        ] {
            let ran = zabsim(&command);
            assert_eq!(ran.code == 0, must_succeed, "{command:?}: {}", ran.err);
            for (at, line) in lines.iter().enumerate() {
                let is_reported = ran
                    .err
                    .contains(&format!("campaign.jsonl:{}: invalid journal line", at + 1));
                let is_valid = serde_json::from_str::<serde_json::Value>(line).is_ok();
                assert_eq!(is_reported, !is_valid, "{command:?}: {}", ran.err);
            }
            let _ = fs::remove_file(out);
        }
    };
    let mut lines: Vec<String> = whole.lines().take(4).map(Into::into).collect();
    let half = lines[2].len() / 2;
    lines[2].truncate(half);
    assert_commands(&lines, true);
    for line in &mut lines[1..] {
        line.truncate(line.len() - 1);
    }
    assert_commands(&lines, false);
}

/// Windows encodings and line endings do not change a scenario, and neither does its file name.
#[cfg(target_os = "linux")]
#[test]
fn a_scenario_may_have_a_windows_encoding() {
    use std::ffi::OsString;
    use std::os::unix::ffi::OsStringExt;
    let small = concat!(env!("CARGO_MANIFEST_DIR"), "/data/released/small.toml");
    let small = fs::read_to_string(small).expect("a scenario");
    let windows = small.replace('\n', "\r\n");
    let with_bom = format!("\u{feff}{windows}");
    let utf16 = with_bom.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let encodings = [with_bom.clone().into_bytes(), utf16];
    let dir = temp_dir();
    let file = dir
        .path()
        .join(OsString::from_vec(b"sm\xffall.toml".to_vec()));
    for bytes in encodings {
        fs::write(&file, bytes).expect("the file is writable");
        let arguments = [OsString::from("zabsim"), "run".into(), file.clone().into()];
        let (mut out, mut err) = (Vec::new(), Vec::new());
        let code = run_with(arguments, &mut Output::new(&mut out, &mut err));
        assert_eq!(code, 0, "{}", String::from_utf8_lossy(&err));
    }
}

/// User-supplied text cannot inject terminal escapes or CI workflow commands.
#[test]
fn user_text_cannot_inject_terminal_or_ci_commands() {
    let dir = temp_dir();
    let file = write_scenario(
        &dir,
        "name = \"a\\u001b[31m\\n::error::b\"\nabout = \"Bad.\"\nnope = 1\n",
    );
    let ran = zabsim(["run", path_str(&file)]);
    assert_eq!(ran.code, 2);
    let name = "\u{1b}[31m\n::error::x";
    let unknown = zabsim(["run", name]);
    for ran in [ran, unknown] {
        assert!(
            !ran.err.contains('\u{1b}') && !ran.err.contains("\n::"),
            "{}",
            ran.err
        );
    }
}

#[test]
fn user_text_is_escaped_in_a_saved_trace() {
    let dir = temp_dir();
    let file = write_scenario(
        &dir,
        "name = 'x'\nduration = '2s'\n[[fault]]\nlabel = \"a\\u001b[31m\\n::error::b\"\n\
         at = '1s'\ndo = { crash = 'leader' }\n",
    );
    let saved = dir.path().join("saved");
    let ran = zabsim(["run", path_str(&file), "--trace", "--out", path_str(&saved)]);
    assert_eq!(ran.code, 0, "{ran:?}");
    let trace = std::fs::read_to_string(saved.join("trace.txt")).expect("a trace");
    assert!(trace.contains("error::b"));
    assert!(!trace.contains('\u{1b}') && !trace.contains("\n::"));
}
