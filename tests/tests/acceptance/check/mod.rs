//! Tests `zabsim check` with legal, illegal and malformed histories, in every format and for every
//! model.
//!
//! `zabsim check` exits with 0 for a legal history, 1 for an illegal one, 2 for invalid input, and
//! 6 if its search reaches the effort limit. A *model* is the kind of object that a history is
//! checked as, such as a register or a queue.

mod csv;
mod evidence;
mod forms;
mod keys;
mod locks;
mod outcomes;
mod queues;
mod wrapped;

use flate2::Compression;
use flate2::write::GzEncoder;
use proptest::prelude::*;
use serde_json::Value;
use std::fs;
use std::io::Write;
use std::path::PathBuf;
use tempfile::TempDir;
use zabsim_scenarios::command::{Output, run_with};
use zabsim_tests::{Ran, zabsim};

/// A history file in a temporary directory.
struct HistoryFile {
    dir: TempDir,
    path: PathBuf,
}

fn write_history(bytes: impl AsRef<[u8]>) -> HistoryFile {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join("history");
    fs::write(&path, bytes).expect("the file is writable");
    HistoryFile { dir, path }
}

/// Runs `zabsim check` with `options` on a file that contains `bytes`.
fn check(bytes: impl AsRef<[u8]>, options: &[&str]) -> Ran {
    let history = write_history(bytes);
    let path = history.path.to_str().expect("a UTF-8 path");
    let ran = zabsim([&["check", path], options].concat());
    drop(history.dir);
    ran
}

/// Asserts the exit code, and that stdout contains each of `parts`.
#[track_caller]
fn assert_output(ran: &Ran, code: u8, parts: &[&str]) {
    assert_eq!(ran.code, code, "{ran:?}");
    for part in parts {
        assert!(ran.out.contains(part), "`{part}` is not in: {}", ran.out);
    }
}

/// Asserts that checking `bytes` exits with 2 and an error that contains each of `parts`.
#[track_caller]
fn assert_rejected(bytes: impl AsRef<[u8]>, parts: &[&str]) {
    let ran = check(bytes, &[]);
    assert_eq!(ran.code, 2, "{ran:?}");
    assert_eq!(ran.out, "");
    for part in parts {
        assert!(ran.err.contains(part), "`{part}` is not in: {}", ran.err);
    }
}

/// A legal register history: a write, a concurrent read of it, and a write of unknown outcome that
/// a later read observes.
const LEGAL: &str = "\
{:process 0, :type :invoke, :f :write, :value 1}
{:process 1, :type :invoke, :f :read, :value nil}
{:process 1, :type :ok, :f :read, :value 1}
{:process 0, :type :ok, :f :write, :value 1}
{:process :nemesis, :type :info, :f :start, :value nil}
{:process 2, :type :invoke, :f :write, :value 2}
{:process 2, :type :info, :f :write, :value 2, :error :timeout}
{:process 1, :type :invoke, :f :read, :value nil}
{:process 1, :type :ok, :f :read, :value 2}
";

/// Returns [`LEGAL`] followed by a stale read.
fn stale_edn() -> String {
    format!(
        "{LEGAL}{{:process 1, :type :invoke, :f :read, :value nil}}\n{{:process 1, :type :ok, :f :read, :value 1}}\n"
    )
}

/// A history entry with Jepsen's fields in Jepsen's order: `process`, `type`, `f` and `value`. The
/// field `f` is the operation's name.
type Entry<'a> = (i64, &'a str, &'a str, &'a str);

/// Formats entries as JSON Lines, adding indices and times.
fn json_lines(entries: &[Entry]) -> String {
    let line = |(index, (process, kind, f, value)): (usize, &Entry)| {
        format!(
            "{{\"index\":{index},\"time\":{},\"process\":{process},\"type\":\"{kind}\",\"f\":\"{f}\",\"value\":{value}}}\n",
            index * 1_000_000
        )
    };
    entries.iter().enumerate().map(line).collect()
}

/// Returns a JSON history with a stale read.
fn stale_json() -> String {
    json_lines(&[
        (0, "invoke", "write", "1"),
        (0, "ok", "write", "1"),
        (0, "invoke", "write", "2"),
        (0, "ok", "write", "2"),
        (1, "invoke", "read", "null"),
        (1, "ok", "read", "1"),
    ])
}

#[test]
fn the_input_is_summarized_before_the_verdict() {
    let ran = check(LEGAL, &[]);
    assert_output(
        &ran,
        0,
        &[
            "EDN, checked as a register",
            "3 processes, 4 operations: 3 ok, 0 failed, 1 with unknown outcome; 1 non-client entry ignored",
            "  linearizable: an order was found and replayed",
        ],
    );
}

#[test]
fn a_stale_read_is_shown_with_what_it_contradicts() {
    let ran = check(stale_edn(), &[]);
    assert_output(
        &ran,
        1,
        &[
            "NOT LINEARIZABLE: ",
            "    process 1: read → 2 (line 8)",
            "    process 1: read → 1 (line 10)",
            "This counterexample is minimal.",
            "linearizable through the first 3 operations to complete, up to [process 1: read → 2 (line 8)]",
            "but not with [process 1: read → 1 (line 10)].",
            "One linearization of that prefix ends with:\n    process 0: write 1 (line 1)\n    process 1: read → 1 (line 2)",
        ],
    );
}

/// If a read returns a stale value that was written many times, the counterexample shows only the
/// read and the write that it contradicts. With a low effort limit, the output does not claim that
/// the counterexample is minimal.
#[test]
fn counterexamples_are_small_and_report_the_effort_limit() {
    let mut entries = Vec::new();
    for value in ["1", "2", "3"].repeat(20) {
        entries.extend([(0, "invoke", "write", value), (0, "ok", "write", value)]);
    }
    entries.extend([(1, "invoke", "read", "null"), (1, "ok", "read", "2")]);
    let history = json_lines(&entries);
    assert_output(
        &check(&history, &[]),
        1,
        &[
            "    process 0: write 3 (line 119)\n    process 1: read → 2 (line 121)\n  This counterexample is minimal.",
            "linearizable through the first 60 operations to complete, up to [process 0: write 3 (line 119)]",
        ],
    );
    let ran = check(&history, &["--effort", "4", "--json"]);
    let value: Value = serde_json::from_str(&ran.out).expect("one JSON object");
    let file = &value["files"][0];
    assert_eq!(file["verdict"], "fail", "{file}");
    assert_eq!(file["is_longest"], false, "{file}");
    assert_eq!(file["is_minimal"], false, "{file}");
    assert!(file["longest_prefix"].as_u64() <= Some(60), "{file}");
}

#[test]
fn every_format_gives_the_same_verdict() {
    let vector = format!("[{}]", stale_edn());
    let json = stale_json();
    let json_array = format!("[{}]", json.trim_end().replace('\n', ",\n"));
    let log = "\
a line of another part of the log
INFO  jepsen.util - 0\t:invoke\t:write\t1
INFO  jepsen.util - 0\t:ok\t:write\t1
INFO  jepsen.util - 0   :invoke :cas    [1 2]
INFO  jepsen.util - 0   :ok     :cas    [1 2]
INFO  jepsen.util - 1\t:invoke\t:read\tnil
INFO  jepsen.util - :nemesis\t:info\t:start\tnil
INFO  jepsen.util - 1\t:ok\t:read\t1
";
    let mut compressed = GzEncoder::new(Vec::new(), Compression::default());
    compressed
        .write_all(json.as_bytes())
        .expect("writing to a Vec cannot fail");
    let compressed = compressed.finish().expect("writing to a Vec cannot fail");
    let formats = [
        (vector.into_bytes(), "EDN"),
        (json.into_bytes(), "JSON"),
        (json_array.into_bytes(), "JSON"),
        (log.as_bytes().to_vec(), "log lines of jepsen.util"),
        (compressed, "JSON"),
    ];
    for (bytes, format) in formats {
        assert_output(&check(bytes, &[]), 1, &[format, "NOT LINEARIZABLE"]);
    }
}

/// Asserts that the result of one call decides whether a history is legal for `model`. The last of
/// `entries` invokes that call.
#[track_caller]
fn assert_result_decides(model: &str, entries: &[Entry], legal_result: &str, illegal_result: &str) {
    let &(process, _, operation, _) = entries.last().expect("the history has entries");
    for (result, code) in [(legal_result, 0), (illegal_result, 1)] {
        let mut entries = entries.to_vec();
        entries.push((process, "ok", operation, result));
        let ran = check(json_lines(&entries), &["--model", model]);
        assert_eq!(ran.code, code, "{model}, {result}: {ran:?}");
    }
}

#[test]
fn every_model_accepts_a_legal_and_rejects_an_illegal_history() {
    let entries = [
        (0, "invoke", "write", "7"),
        (0, "ok", "write", "7"),
        (0, "invoke", "read", "null"),
    ];
    assert_result_decides("register", &entries, "7", "8");

    let entries = [
        (0, "invoke", "cas", "[null, 7]"),
        (0, "ok", "cas", "[null, 7]"),
        (0, "invoke", "read", "null"),
    ];
    assert_result_decides("cas", &entries, "7", "null");

    let entries = [
        (0, "invoke", "add", "2"),
        (1, "invoke", "add", "3"),
        (1, "ok", "add", "3"),
        (0, "ok", "add", "2"),
        (0, "invoke", "read", "null"),
    ];
    assert_result_decides("counter", &entries, "5", "3");

    let entries = [
        (0, "invoke", "add", "2"),
        (0, "ok", "add", "2"),
        (1, "invoke", "add", "3"),
        (0, "invoke", "read", "null"),
    ];
    assert_result_decides("set", &entries, "[2, 3]", "[3]");

    let entries = [
        (0, "invoke", "enqueue", "1"),
        (0, "ok", "enqueue", "1"),
        (0, "invoke", "enqueue", "2"),
        (0, "ok", "enqueue", "2"),
        (1, "invoke", "dequeue", "null"),
    ];
    assert_result_decides("queue", &entries, "1", "2");

    let entries = [
        (0, "invoke", "acquire", "null"),
        (0, "ok", "acquire", "4"),
        (0, "invoke", "release", "null"),
        (0, "ok", "release", "null"),
        (1, "invoke", "acquire", "null"),
    ];
    assert_result_decides("mutex", &entries, "5", "4");
}

#[test]
fn a_mutex_must_be_released_before_another_process_acquires_it() {
    let with_release = [
        (0, "invoke", "acquire", "null"),
        (0, "ok", "acquire", "null"),
        (0, "invoke", "release", "null"),
        (1, "invoke", "acquire", "null"),
        (0, "ok", "release", "null"),
        (1, "ok", "acquire", "null"),
    ];
    let without_release = [
        (0, "invoke", "acquire", "null"),
        (0, "ok", "acquire", "null"),
        (1, "invoke", "acquire", "null"),
        (1, "ok", "acquire", "null"),
    ];
    let options = ["--model", "mutex"];
    assert_output(&check(json_lines(&with_release), &options), 0, &[]);
    assert_output(&check(json_lines(&without_release), &options), 1, &[]);
}

/// A write's result is ignored, and an empty result is shown as `nil`.
#[test]
fn an_empty_result_is_shown_as_nil() {
    let entries = [
        (0, "invoke", "enqueue", "1"),
        (0, "ok", "enqueue", "null"),
        (0, "invoke", "dequeue", "null"),
        (0, "ok", "dequeue", "null"),
    ];
    let parts = [
        "process 0: enqueue 1 (line 1)",
        "process 0: dequeue → nil (line 3)",
    ];
    assert_output(&check(json_lines(&entries), &[]), 1, &parts);
}

#[test]
fn numbers_beyond_64_bits_stay_distinct() {
    for (wrote, read, code) in [
        ("18446744073709551614", "18446744073709551615", 1),
        (
            "340282366920938463463374607431768211455",
            "340282366920938463463374607431768211456",
            1,
        ),
        ("18446744073709551615", "18446744073709551615", 0),
    ] {
        let entries = [
            (0, "invoke", "write", wrote),
            (0, "ok", "write", wrote),
            (0, "invoke", "read", "null"),
            (0, "ok", "read", read),
        ];
        assert_eq!(
            check(json_lines(&entries), &[]).code,
            code,
            "{wrote}, {read}"
        );
    }
}

#[test]
fn a_search_that_reaches_the_effort_limit_is_undecided() {
    // Eight concurrent writes, so that refuting the read requires trying all of their orders.
    let mut entries = Vec::new();
    let values: Vec<String> = (0..8).map(|value| (value % 4).to_string()).collect();
    for (process, value) in values.iter().enumerate() {
        entries.push((process as i64, "invoke", "write", value.as_str()));
    }
    for (process, value) in values.iter().enumerate() {
        entries.push((process as i64, "ok", "write", value.as_str()));
    }
    let history = json_lines(&entries);
    assert_output(
        &check(&history, &["--effort", "3"]),
        6,
        &["UNDECIDED", "events"],
    );
    assert_output(&check(&history, &[]), 0, &["linearizable"]);
}

#[test]
fn json_output_agrees_with_the_text() {
    let ran = check(stale_edn(), &["--json"]);
    assert_eq!(ran.code, 1);
    let value: Value = serde_json::from_str(&ran.out).expect("one JSON object");
    let file = &value["files"][0];
    assert_eq!(file["verdict"], "fail");
    assert_eq!(file["operations"]["unknown"], 1);
    assert_eq!(file["operations"]["all"], 5);
    let lines: Vec<u64> = (file["operations_in_conflict"]
        .as_array()
        .expect("a list")
        .iter())
    .filter_map(|operation| operation["line"].as_u64())
    .collect();
    assert_eq!(lines, [8, 10], "{file}");
}

#[test]
fn a_malformed_history_is_rejected_with_its_line() {
    assert_rejected("", &["history: ", "empty"]);
    assert_rejected(
        "{:process 0, :type :invoke, :f :read",
        &["history:1: ", "ends before the `}`"],
    );
    assert_rejected(
        LEGAL.split_at(LEGAL.len() - 3).0,
        &["history:9: ", "ends before"],
    );
    assert_rejected(
        "{:process 0, :type :ok, :f :read, :value 1}\n",
        &["history:1: ", "an operation that it did not invoke"],
    );
    let overlapping_calls =
        "{:process 0, :type :invoke, :f :read}\n{:process 0, :type :invoke, :f :read}\n";
    assert_rejected(
        overlapping_calls,
        &[
            "history:2: ",
            "process 0",
            "while its `read` from line 1 is still in flight",
        ],
    );
    assert_rejected(
        LEGAL.replace(":write", ":wrote"),
        &["operations read (line 2), wrote (line 1)", "--model"],
    );
    assert_rejected(
        "{:process 0, :type :done, :f :read}",
        &["invoke, ok, fail or info", "`done`"],
    );
    assert_rejected("{:type :ok, :f :read}", &["history:1: ", "`process`"]);
    assert_rejected(
        "hello\nworld\n",
        &["unrecognized history format; expected EDN, JSON, a Jepsen log"],
    );
    assert_rejected("[{} 2 3]", &["`process`"]);
    assert_rejected("[[1] 2 3]", &["expected a map", "`[1]`"]);
    assert_rejected(
        b"\x00\x01\x02\x03\xff\xfe".as_slice(),
        &["history: ", "unrecognized history format"],
    );
    assert_rejected(
        b"\x1f\x8b\x08\x00\x00\x00\x00".as_slice(),
        &["cannot read further"],
    );
    let one_read = json_lines(&[(0, "invoke", "read", "null"), (0, "ok", "read", "null")]);
    assert_rejected(
        one_read.replace("\"index\":0", "\"index\":1"),
        &["history:2: ", "index 1 follows index 1"],
    );
    let no_number = json_lines(&[(0, "invoke", "add", "\"x\""), (0, "ok", "add", "\"x\"")]);
    let ran = check(no_number, &["--model", "counter"]);
    assert_eq!(ran.code, 2);
    assert!(
        ran.err
            .contains("must have an integer argument; found `\"x\"`"),
        "{}",
        ran.err
    );

    let mut compressed = GzEncoder::new(Vec::new(), Compression::default());
    compressed
        .write_all(LEGAL.repeat(50).as_bytes())
        .expect("writing to a Vec cannot fail");
    let compressed = compressed.finish().expect("writing to a Vec cannot fail");
    assert_rejected(
        &compressed[..compressed.len() / 2],
        &["cannot read further"],
    );

    let directory = tempfile::tempdir().expect("a temporary directory");
    let ran = zabsim(["check", directory.path().to_str().expect("a valid string")]);
    assert_eq!(ran.code, 2);
    assert!(ran.err.contains("is a directory"), "{}", ran.err);
}

/// A file of only whitespace is rejected without being read to its end.
#[test]
fn a_file_of_whitespace_is_rejected_early() {
    let blanks = "  \n".repeat(6 << 20);
    let expected_error = "no entry found within the limit of 16 MiB";
    assert_rejected(&blanks, &[expected_error]);
    let ran = check(&blanks, &["--model", "znode"]);
    assert_eq!(ran.code, 2);
    assert!(ran.err.contains(expected_error), "{}", ran.err);
    assert_rejected(
        format!("{LEGAL}; {}", "a ".repeat(9 << 20)),
        &["history:10: ", expected_error],
    );
}

/// Every entry of Jepsen's nemesis (its fault injector) counts as a non-client entry, whatever its
/// type.
#[test]
fn nemesis_entries_are_ignored() {
    for nemesis_entry in [
        "{:process :nemesis, :type :meteor, :f :start}",
        "{:process :nemesis, :type :invoke}",
        "{:process -1, :type :invoke, :f :kill, :value [\"n1\"]}",
        "{:process :nemesis}",
    ] {
        let ran = check(format!("{nemesis_entry}\n{LEGAL}"), &[]);
        assert_output(&ran, 0, &["; 2 non-client entries ignored"]);
    }
    assert_rejected(
        format!("{{:process 1, :type :meteor, :f :start}}\n{LEGAL}"),
        &["history:1: ", "`meteor`"],
    );
}

/// The summary of the input precedes the verdict. If the format has no end marker, the summary
/// reports a call that is still in flight at the end, because the file may be truncated.
#[test]
fn a_call_that_is_open_at_the_end_is_pointed_out() {
    let open = format!("{LEGAL}{{:process 0, :type :invoke, :f :read, :value nil}}\n");
    let reported = "  1 still in flight at the last line; the format has no end marker";
    let ran = check(&open, &[]);
    assert_output(&ran, 0, &[reported]);
    let offset_of = |text: &str| ran.out.find(text).expect(text);
    assert!(
        offset_of("3 processes") < offset_of(reported)
            && offset_of(reported) < offset_of("linearizable")
    );
    for complete in [LEGAL.to_owned(), format!("[{open}]")] {
        let ran = check(complete, &[]);
        assert_eq!(ran.code, 0);
        assert!(!ran.out.contains("in flight"), "{}", ran.out);
    }
}

/// Records each write and flush separately.
#[derive(Default)]
struct WriteLog(Vec<String>);

impl Write for WriteLog {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.push(String::from_utf8_lossy(bytes).into_owned());
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        self.0.push("flushed".to_owned());
        Ok(())
    }
}

/// The summary of the input is flushed before the search, which may take long.
#[test]
fn the_summary_is_flushed_before_the_search() {
    let znodes = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../model/tests/data/histories/r01-seq-1c-1n.jsonl.gz"
    );
    let register = write_history(LEGAL);
    for file in [znodes, register.path.to_str().expect("a valid string")] {
        let (mut out, mut err) = (WriteLog::default(), WriteLog::default());
        let arguments = ["zabsim", "check", file].map(Into::into);
        let code = run_with(arguments, &mut Output::new(&mut out, &mut err));
        assert_eq!(code, 0);
        let [summary, flushed, verdict, _] = &out.0[..] else {
            panic!("{:?}", out.0);
        };
        assert!(summary.contains(" operations") && !summary.contains("legal:"));
        assert_eq!(flushed, "flushed");
        assert!(
            verdict.starts_with("  l") && verdict.ends_with(" ms)\n"),
            "{verdict}"
        );
    }
}

/// `--initial` sets the value of a register before the first write.
#[test]
fn the_initial_value_of_a_register_can_be_specified() {
    let starting_with = |value: &str| {
        json_lines(&[
            (0, "invoke", "read", "null"),
            (0, "ok", "read", value),
            (0, "invoke", "cas", &format!("[{value}, 5]")),
            (0, "ok", "cas", &format!("[{value}, 5]")),
            (0, "invoke", "read", "null"),
            (0, "ok", "read", "5"),
        ])
    };
    assert_output(
        &check(starting_with("0"), &[]),
        1,
        &["which no process wrote", "--initial 0"],
    );
    assert_output(
        &check(starting_with("0"), &["--initial", "0"]),
        0,
        &["linearizable"],
    );
    assert_output(&check(starting_with("-3"), &["--initial", "-3"]), 0, &[]);
    assert_output(
        &check(starting_with("\"a\""), &["--initial", "\"a\""]),
        0,
        &[],
    );
    assert_output(&check(starting_with("null"), &["--initial", "nil"]), 0, &[]);
    assert_output(&check(starting_with("null"), &["--initial", "0"]), 1, &[]);
    let add = json_lines(&[(0, "invoke", "add", "1"), (0, "ok", "add", "1")]);
    for (history, options, expected_error) in [
        (
            add,
            ["--initial", "0"],
            "only the register, cas, multi-register and bank models",
        ),
        (
            starting_with("0"),
            ["--initial", "0 1"],
            "`0 1` for --initial: expected exactly one",
        ),
        (starting_with("0"), ["--initial", "]"], "unmatched `]`"),
    ] {
        let ran = check(history, &[&options[..], &["--model", "counter"]].concat());
        assert_eq!(ran.code, 2, "{ran:?}");
        assert!(ran.err.contains(expected_error), "{}", ran.err);
    }
}

/// Entries of a non-numeric process, such as Jepsen's nemesis, are ignored. If no client entries
/// remain, the error explains this rule.
#[test]
fn client_ids_must_be_non_negative_integers() {
    let history = |name: &str| {
        let line = |kind: &str| {
            format!("{{\"process\":{name},\"type\":\"{kind}\",\"f\":\"write\",\"value\":1}}\n")
        };
        [line("invoke"), line("ok")].concat()
    };
    // A numeric string is accepted as a client ID, because some tools store all numbers as strings.
    assert_output(&check(history("\"0\""), &[]), 0, &["1 operation: 1 ok"]);
    for name in ["\"alice\"", "-1"] {
        let named = history(name);
        let expected_error =
            format!("history:1: the process {name} of an operation is not a client");
        assert_rejected(named, &[&expected_error]);
    }
}

/// A history without client operations is valid. Jepsen accepts such histories, and some of its
/// sample histories have no client operations.
#[test]
fn a_history_with_only_nemesis_entries_is_undecided() {
    let nemesis_entry = "{:process :nemesis, :type :info, :f :start, :value nil}\n";
    let ran = check(nemesis_entry, &[]);
    assert_output(&ran, 6, &["there are no client operations", "0 operations"]);
}

#[test]
fn several_files_give_the_most_severe_exit_code() {
    let (good, bad) = (write_history(LEGAL), write_history(stale_edn()));
    let path_of = |history: &HistoryFile| history.path.to_str().expect("a valid string").to_owned();
    let ran = zabsim(["check", &path_of(&good), &path_of(&bad)]);
    assert_output(&ran, 1, &["linearizable: an order", "NOT LINEARIZABLE"]);
    let ran = zabsim(["check", "no-such-file", &path_of(&bad)]);
    assert_output(&ran, 2, &["NOT LINEARIZABLE"]);
    assert!(
        ran.err.contains("no-such-file: cannot read the file"),
        "{}",
        ran.err
    );
}

proptest! {
    /// Any corruption of a file gives a verdict or an error, never a panic.
    #[test]
    fn corrupted_input_never_panics(
        overwrites in proptest::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..6),
        end in any::<prop::sample::Index>(),
        format_index in 0usize..3,
    ) {
        let json = json_lines(&[(0, "invoke", "write", "\"é\\u00e9\""), (0, "ok", "write", "[1, {\"a\": 2.5e3}]")]);
        let log = "INFO  jepsen.util - 0\t:invoke\t:cas\t[1 2]\nINFO  jepsen.util - 0\t:info\t:cas\t:timed-out\n";
        let mut bytes = [LEGAL, &json, log][format_index].as_bytes().to_vec();
        for (at, byte) in overwrites {
            let at = at.index(bytes.len());
            bytes[at] = byte;
        }
        bytes.truncate(end.index(bytes.len()) + 1);
        let ran = check(bytes, &[]);
        prop_assert!([0, 1, 2, 6].contains(&ran.code), "{ran:?}");
        prop_assert!(!ran.err.contains("panicked"), "{}", ran.err);
    }
}

#[test]
fn a_stale_read_after_many_concurrent_transactions_needs_no_search() {
    let entry = |process: u32, kind: &str, value: &str| {
        format!("{{:process {process}, :type :{kind}, :f :txn, :value [{value}]}}\n")
    };
    let first = "[:append 0 1] [:append 1 1]";
    let mut history = entry(0, "invoke", first) + &entry(0, "ok", first);
    for kind in ["invoke", "ok"] {
        for process in 1..=28 {
            let value = format!("[:append 1 {0}] [:append 2 {0}]", process + 1);
            history += &entry(process, kind, &value);
        }
    }
    history += &(entry(0, "invoke", "[:r 0 nil]") + &entry(0, "ok", "[:r 0 []]"));
    assert_output(
        &check(history, &["--effort", "2000000"]),
        1,
        &["had already appended 1"],
    );
}
