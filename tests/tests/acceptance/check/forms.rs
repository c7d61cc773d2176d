//! Tests real-world history formats and the encodings that editors produce.
//!
//! `zabsim check` exits with 0 for a legal history, 1 for an illegal one and 2 for invalid input.

use super::{assert_output, check, write_history};
use serde_json::Value;
use std::fs;
use std::path::Path;
use zabsim_tests::{Ran, zabsim};

/// The sample histories. `expected.tsv` lists the arguments, exit code, verdict and reason for
/// each.
const SAMPLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/data/histories");

/// One row of `expected.tsv`.
struct Sample {
    /// The history's file name in `SAMPLES`.
    file: String,
    /// Additional arguments for `zabsim check`.
    arguments: Vec<String>,
    /// The expected exit code.
    code: u8,
}

fn samples() -> Vec<Sample> {
    let expected = fs::read_to_string(Path::new(SAMPLES).join("expected.tsv"))
        .expect("expected.tsv is readable");
    let sample = |line: &str| {
        let [file, arguments, code, ..] = line.split('\t').collect::<Vec<_>>()[..] else {
            panic!("`{line}` has too few columns");
        };
        let arguments = arguments.split_whitespace().map(str::to_owned).collect();
        Sample {
            file: file.to_owned(),
            arguments,
            code: code.parse().expect("a code"),
        }
    };
    expected.lines().skip(1).map(sample).collect()
}

#[test]
fn every_sample_gets_its_expected_verdict() {
    let samples = samples();
    assert_eq!(samples.len(), 46);
    for Sample {
        file,
        arguments,
        code,
    } in samples
    {
        let path = format!("{SAMPLES}/{file}");
        let arguments = arguments.iter().map(String::as_str);
        let ran = zabsim(["check", &path].into_iter().chain(arguments));
        assert_eq!(ran.code, code, "{file}: {ran:?}");
    }
}

/// Encodings and line endings do not change a history's verdict.
#[test]
fn encodings_and_line_endings_do_not_change_the_verdict() {
    for Sample {
        file,
        arguments,
        code,
    } in samples()
    {
        let text = fs::read_to_string(format!("{SAMPLES}/{file}")).expect("a sample");
        let windows = text.replace('\n', "\r\n");
        let utf16 = |unit: fn(u16) -> [u8; 2], byte_order_mark: u16| -> Vec<u8> {
            let units = std::iter::once(byte_order_mark).chain(windows.encode_utf16());
            units.flat_map(unit).collect()
        };
        let encodings = [
            windows.clone().into_bytes(),
            format!("\u{feff}{text}").into_bytes(),
            format!("\n\n{text}\n\n").into_bytes(),
            text.trim_end().as_bytes().to_vec(),
            utf16(u16::to_le_bytes, 0xfeff),
            utf16(u16::to_be_bytes, 0xfeff),
        ];
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        for bytes in encodings {
            let ran = check(&bytes, &arguments);
            assert_eq!(ran.code, code, "{file}: {ran:?}");
        }
    }
}

/// Word processors and web pages substitute other spaces and quotes.
#[test]
fn typographic_spaces_and_quotes_do_not_change_the_verdict() {
    for Sample {
        file,
        arguments,
        code,
    } in samples()
    {
        let text = fs::read_to_string(format!("{SAMPLES}/{file}")).expect("a sample");
        let mut quotes = ['\u{201c}', '\u{201d}'].into_iter().cycle();
        let letters = text.chars().map(|letter| match letter {
            '"' => quotes.next().unwrap_or(letter),
            letter => letter,
        });
        let curly: String = letters.collect();
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        for variant in [
            text.replace(' ', "\u{a0}"),
            curly.replace(' ', "\u{a0}"),
            curly,
        ] {
            let ran = check(&variant, &arguments);
            assert_eq!(ran.code, code, "{file}: {variant}{ran:?}");
        }
    }
}

/// A table's header determines its columns, in any order.
#[test]
fn a_table_header_determines_the_columns() {
    let orders: [(&str, [usize; 4]); 4] = [
        ("value,f,type,process", [3, 2, 1, 0]),
        ("Client,Op,Status,Val", [0, 2, 1, 3]),
        ("event,worker,argument,operation", [1, 0, 3, 2]),
        ("operation,type,process,value", [2, 1, 0, 3]),
    ];
    let files = samples()
        .into_iter()
        .filter(|sample| sample.file.starts_with("historytxt"));
    for Sample { file, code, .. } in files {
        let text = fs::read_to_string(format!("{SAMPLES}/{file}")).expect("a sample");
        for (heading, order) in orders {
            for delimiter in [",", ";", "\t"] {
                let row = |line: &str| {
                    let cells: Vec<&str> = line.split('\t').collect();
                    let cells =
                        order.map(|at| cells[at].trim_start_matches(':').replace('"', "\"\""));
                    format!("\"{}\"\r\n", cells.join(&format!("\"{delimiter}\"")))
                };
                let rows: String = text.lines().map(row).collect();
                let table = format!("{}\r\n{rows}", heading.replace(',', delimiter));
                let ran = check(&table, &[]);
                assert_output(&ran, code, &["a table with a heading"]);
            }
        }
    }
}

/// Spreadsheets use different delimiters, and quote the cells that contain them.
#[test]
fn spreadsheet_exports_do_not_change_the_verdict() {
    for Sample {
        file,
        arguments,
        code,
    } in samples()
    {
        let text = fs::read_to_string(format!("{SAMPLES}/{file}")).expect("a sample");
        if !file.starts_with("historytxt") {
            continue;
        }
        let row = |line: &str, delimiter: &str, quotes_all: bool| {
            let cells = line.split('\t').map(|cell| {
                match quotes_all || cell.contains(delimiter) || cell.contains('"') {
                    true => format!("\"{}\"", cell.replace('"', "\"\"")),
                    false => cell.to_owned(),
                }
            });
            cells.collect::<Vec<_>>().join(delimiter) + "\r\n"
        };
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        for (delimiter, quotes_all) in [(",", false), (";", false), (";", true), ("\t", true)] {
            let table: String = text
                .lines()
                .map(|line| row(line, delimiter, quotes_all))
                .collect();
            let ran = check(&table, &arguments);
            assert_eq!(ran.code, code, "{file}: {table}{ran:?}");
        }
    }
}

/// The explanation uses the object's own terms, such as holding a lock or dequeuing an element.
#[test]
fn the_explanation_uses_the_terms_of_the_model() {
    let sentences = [
        ("bank-2.json", "read balances that total 90, but"),
        ("capitals-2.edn", "dequeued 2, which no process enqueued"),
        ("counternil-2.edn", "read 1, but 2 had already been added"),
        (
            "etcdops-2.json",
            "observed revision 2, but process 1 had already observed revision 3",
        ),
        ("fail-5.edn", "read 2, which no process wrote"),
        (
            "historytxt-2.txt",
            "read 4, but process 1 had already written 6",
        ),
        (
            "lockunlock-2.json",
            "two processes hold the lock: process 0",
        ),
        (
            "multiregister-2.edn",
            "read 1 in y, but process 0 had already written 2",
        ),
        (
            "infnan-2.edn",
            "read ##Inf, but process 1 had already written ##-Inf",
        ),
    ];
    for (file, sentence) in sentences {
        let ran = zabsim(["check", &format!("{SAMPLES}/{file}")]);
        assert_output(&ran, 1, &["NOT LINEARIZABLE: ", sentence]);
    }
    let held = "\
{:process 0, :type :invoke, :f :acquire}
{:process 0, :type :ok, :f :acquire}
{:process 1, :type :invoke, :f :acquire}
{:process 1, :type :ok, :f :acquire}
";
    assert_output(
        &check(held, &[]),
        1,
        &["two processes hold the lock: process 0 never released it"],
    );
}

/// The output states which model was chosen and why. After a failure, it suggests another model
/// that would accept the history.
#[test]
fn the_chosen_model_is_reported() {
    let reported = [
        (
            "set-1.edn",
            "checked as a set (inferred because there are adds and no reads)",
        ),
        (
            "counternil-1.edn",
            "checked as a counter (inferred because reads do not return lists)",
        ),
        (
            "bank-3.edn",
            "checked as a bank (inferred because reads return balances and there are no writes)",
        ),
        (
            "multiregister-1.edn",
            "checked as a multi-register (inferred from the operations)",
        ),
    ];
    for (file, about) in reported {
        assert_output(
            &zabsim(["check", &format!("{SAMPLES}/{file}")]),
            0,
            &[about],
        );
    }
    let queue = format!("{SAMPLES}/unorderedqueue-1.edn");
    assert_output(&zabsim(["check", &queue]), 1, &["--model unordered-queue"]);
}

/// The error for an unknown format shows an example history.
#[test]
fn an_unknown_format_gets_an_example() {
    for text in [
        "hello\nworld\n",
        "a,b,c\n1,2,3\n",
        "{\"ts\": 3, \"msg\": \"x\"}\n",
    ] {
        let ran = check(text, &[]);
        assert_eq!((ran.code, ran.out.as_str()), (2, ""), "{ran:?}");
        let lines = ran
            .err
            .lines()
            .filter(|line| line.starts_with("  {:process "));
        assert_eq!(lines.count(), 4, "{}", ran.err);
    }
}

/// An entry may have both a start and an end time. Operations whose times touch are concurrent.
#[test]
fn an_operation_may_be_one_entry() {
    let history = |read: u32, start: &str| {
        format!(
            "{{\"process\":0,\"f\":\"write\",\"value\":1,\"start\":1.5,\"end\":2}}\n\
             {{\"process\":1,\"f\":\"read\",\"value\":{read},\"start\":{start},\"end\":9}}\n\
             {{\"process\":0,\"f\":\"write\",\"value\":2,\"start\":3,\"end\":4}}\n\
             {{\"process\":2,\"f\":\"write\",\"value\":5,\"start\":8,\"end\":null}}\n"
        )
    };
    for (read, start, code) in [
        (1, "3.5", 0),
        (1, "4", 0),
        (1, "4.5", 1),
        (2, "4.5", 0),
        (5, "4.5", 0),
    ] {
        let ran = check(history(read, start), &[]);
        assert_eq!(ran.code, code, "{read} from {start}: {ran:?}");
    }
    let ends_before_start = history(1, "3.5").replace("\"end\":4", "\"end\":2");
    let ran = check(ends_before_start, &[]);
    assert!(
        ran.err
            .contains("history:3: an operation ends before it starts"),
        "{ran:?}"
    );
}

/// etcd's tests write one file per client, and those files form one history.
#[test]
fn the_operations_of_several_clients_are_one_history() {
    let all = fs::read_to_string(format!("{SAMPLES}/etcdops-1.json")).expect("a sample");
    let dir = tempfile::tempdir().expect("a temporary directory");
    let mut files = Vec::new();
    for client in 1..=2 {
        let client_dir = dir.path().join(format!("client-{client}"));
        fs::create_dir(&client_dir).expect("a directory");
        let lines = all
            .lines()
            .filter(|line| line.contains(&format!("\"ClientId\":{client},")));
        let file = client_dir.join("operations.json");
        fs::write(&file, lines.collect::<Vec<_>>().join("\n")).expect("the file is writable");
        files.push(file.to_str().expect("a valid string").to_owned());
    }
    let [one, two] = &files[..] else {
        panic!("expected two clients")
    };
    assert_output(
        &zabsim(["check", one, two]),
        0,
        &["2 processes, 5 operations"],
    );
    assert_eq!(
        zabsim(["check", two]).code,
        1,
        "one client's file lacks the other client's writes"
    );

    // Other formats are combined only with `--together`.
    let (first, second) = (
        write_history(
            "{\"process\":0,\"type\":\"invoke\",\"f\":\"write\",\"value\":1,\"time\":1}\n{\"process\":0,\"type\":\"ok\",\"f\":\"write\",\"value\":1,\"time\":4}\n",
        ),
        write_history(
            "{\"process\":1,\"type\":\"invoke\",\"f\":\"read\",\"time\":2}\n{\"process\":1,\"type\":\"ok\",\"f\":\"read\",\"value\":1,\"time\":3}\n",
        ),
    );
    let [first, second] =
        [&first, &second].map(|history| history.path.to_str().expect("a valid string"));
    assert_output(
        &zabsim(["check", "--together", first, second]),
        0,
        &["2 processes, 2 operations"],
    );
    assert_eq!(zabsim(["check", first, second]).code, 1);
}

/// The HTML report has the explanation and the conflicting operations, under a strict content
/// security policy.
#[test]
fn the_html_report_shows_the_contradiction() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let page = dir.path().join("page.html");
    let page = page.to_str().expect("a valid string");
    let render =
        |file: &str| -> Ran { zabsim(["check", &format!("{SAMPLES}/{file}"), "--html", page]) };
    assert_output(&render("lockunlock-2.json"), 1, &["Report written to "]);
    let html = fs::read_to_string(page).expect("a page");
    for part in [
        "Not linearizable",
        "two processes hold the lock",
        "1  acquire",
        "2  acquire",
        "default-src 'none'",
    ] {
        assert!(html.contains(part), "`{part}` is not in the page");
    }
    // An earlier report is overwritten, but no other file is.
    assert_eq!(render("fail-1.edn").code, 0);
    fs::write(page, "mine").expect("the file is writable");
    let ran = render("fail-1.edn");
    assert_eq!(ran.code, 2, "{ran:?}");
    assert_eq!(fs::read_to_string(page).expect("the file exists"), "mine");
}

/// A file name need not be valid UTF-8.
#[cfg(target_os = "linux")]
#[test]
fn a_file_name_need_not_be_utf8() {
    use std::ffi::OsString;
    use std::os::unix::ffi::OsStringExt;
    use zabsim_scenarios::command::{Output, run_with};

    let dir = tempfile::tempdir().expect("a temporary directory");
    let file = dir
        .path()
        .join(OsString::from_vec(b"h\xffstory.edn".to_vec()));
    fs::copy(format!("{SAMPLES}/fail-5.edn"), &file).expect("the file is copied");
    for json_flag in [None, Some("--json")] {
        let arguments = ["zabsim", "check"].map(OsString::from).into_iter();
        let arguments = arguments
            .chain([file.clone().into()])
            .chain(json_flag.map(OsString::from));
        let (mut out, mut err) = (Vec::new(), Vec::new());
        let code = run_with(arguments, &mut Output::new(&mut out, &mut err));
        assert_eq!(code, 1, "{}", String::from_utf8_lossy(&err));
        assert!(String::from_utf8_lossy(&out).contains("story.edn"));
    }
}

/// Formats `(process, type, operation, value)` entries as EDN, one per line.
fn edn(entries: &[(u8, &str, &str, &str)]) -> String {
    let line = |(process, kind, f, value): &(u8, &str, &str, &str)| {
        format!("[{process} :{kind} :{f} {value}]\n")
    };
    entries.iter().map(line).collect()
}

/// Any enqueued element may be dequeued, but nothing else. A dequeue may return nil only if all
/// elements may have been dequeued already.
#[test]
fn an_unordered_queue_returns_only_enqueued_elements() {
    let enqueues = [
        (0, "invoke", "enqueue", "1"),
        (0, "ok", "enqueue", "1"),
        (0, "invoke", "enqueue", "2"),
        (0, "ok", "enqueue", "2"),
    ];
    let dequeue = |kind, value| [(1, "invoke", "dequeue", "nil"), (1, kind, "dequeue", value)];
    for (dequeues, code) in [
        (vec![dequeue("ok", "2"), dequeue("ok", "1")], 0),
        (vec![dequeue("ok", "2"), dequeue("ok", "2")], 1),
        (vec![dequeue("ok", "2"), dequeue("ok", "nil")], 1),
        (
            vec![
                dequeue("ok", "2"),
                dequeue("info", "nil"),
                dequeue("ok", "nil"),
            ],
            0,
        ),
        (
            vec![
                dequeue("ok", "2"),
                dequeue("fail", "nil"),
                dequeue("ok", "nil"),
            ],
            1,
        ),
        (
            vec![[(1, "invoke", "drain", "nil"), (1, "ok", "drain", "[2 1]")]],
            0,
        ),
    ] {
        let history = edn(&[&enqueues[..], &dequeues.concat()].concat());
        let ran = check(&history, &["--model", "unordered-queue"]);
        assert_eq!(ran.code, code, "{history}{ran:?}");
    }
}

/// Transactions are atomic: lists grow only at the end, and no read sees half of a transaction.
#[test]
fn transactions_are_atomic() {
    let history = |seen: &str| {
        edn(&[
            (0, "invoke", "txn", "[[:append :x 1] [:append :y 1]]"),
            (0, "ok", "txn", "[[:append :x 1] [:append :y 1]]"),
            (0, "invoke", "txn", "[[:append :x 2] [:append :y 2]]"),
            (1, "invoke", "txn", "[[:r :x nil] [:r :y nil]]"),
            (1, "ok", "txn", seen),
            (0, "ok", "txn", "[[:append :x 2] [:append :y 2]]"),
        ])
    };
    for (x, y, code) in [
        ("[1]", "[1]", 0),
        ("[1 2]", "[1 2]", 0),
        ("[1 2]", "[1]", 1),
        ("[2 1]", "[2 1]", 1),
    ] {
        let ran = check(history(&format!("[[:r :x {x}] [:r :y {y}]]")), &[]);
        assert_eq!(ran.code, code, "{x} {y}: {ran:?}");
    }
}

/// The initial balances are inferred from the first read, even if a transfer is concurrent with it.
#[test]
fn initial_balances_are_inferred() {
    let history = |first: &str, last: &str| {
        let moved = "{:from :a :to :b :amount 5}";
        edn(&[
            (0, "invoke", "transfer", moved),
            (1, "invoke", "read", "nil"),
            (1, "ok", "read", first),
            (0, "ok", "transfer", moved),
            (1, "invoke", "read", "nil"),
            (1, "ok", "read", last),
        ])
    };
    for (first, last, code) in [
        ("{:a 10 :b 10}", "{:a 5 :b 15}", 0),
        ("{:a 10 :b 10}", "{:a 10 :b 10}", 0),
        ("{:a 10 :b 10}", "{:a 15 :b 5}", 1),
    ] {
        let ran = check(history(first, last), &[]);
        assert_eq!(ran.code, code, "{first} {last}: {ran:?}");
    }
    let ran = check(
        history("{:a 10 :b 10}", "{:a 10 :b 10}"),
        &["--initial", "{:a 10 :b 10}"],
    );
    assert_eq!(ran.code, 1, "{ran:?}");
}

/// Data frame tools turn 3 into 3.0 in columns with missing values, and other tools convert JSON
/// Lines to one array. Neither change affects the verdict.
#[test]
fn a_reformatted_recording_has_the_same_verdict() {
    let recorded = "\
{\"type\":\"meta\",\"nodes\":1.0,\"time_ns\":1.0}
{\"type\":\"session\",\"event\":\"connected\",\"process\":0,\"session\":\"0x1\",\"conn\":1,\"rseq\":1,\"time_ns\":2}
{\"type\":\"invoke\",\"process\":0.0,\"session\":\"0x1\",\"id\":1.0,\"op\":\"delete\",\"path\":\"/a\",\"version\":-1.0,\"time_ns\":3}
{\"type\":\"fail\",\"process\":0,\"session\":\"0x1\",\"id\":1,\"result\":{\"error\":\"NoNode\",\"code\":-101.0},\"zxid\":2.0,\"xid\":1,\"rseq\":2.0,\"time_ns\":4}
{\"type\":\"meta\",\"event\":\"end\",\"time_ns\":5}
";
    let objects = recorded.lines().map(serde_json::from_str);
    let objects: Vec<Value> = objects
        .collect::<Result<_, _>>()
        .expect("the text is valid JSON");
    let pretty_printed = objects.iter().map(|object| format!("{object:#}\n"));
    for variant in [
        recorded.to_owned(),
        format!("[{}]", recorded.trim_end().replace('\n', ",")),
        format!("[\n{}\n]\n", recorded.trim_end().replace('\n', ",\n")),
        format!("{:#}", Value::from(objects.clone())),
        pretty_printed.collect(),
    ] {
        let ran = check(&variant, &[]);
        assert_output(&ran, 0, &["znodes, recorded from one server"]);
    }
    // An error names the line of the original file.
    let list = format!("{:#}", Value::from(objects)).replace("\"delete\"", "\"demolish\"");
    let line = list.lines().position(|line| line.contains("demolish"));
    let lines_up_to_error = list.lines().take(line.expect("a line") + 1);
    let lines_up_to_error: Vec<&str> = lines_up_to_error.collect();
    let object = lines_up_to_error.iter().rposition(|line| *line == "  {");
    let ran = check(&list, &[]);
    let location = format!("history:{}: ", object.expect("an object") + 1);
    assert!(
        ran.code == 2 && ran.err.contains(&location),
        "{location}{ran:?}"
    );
}
