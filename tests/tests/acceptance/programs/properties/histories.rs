//! Tests the histories that client programs write.
//!
//! An expected `Ok(count)` means that the check passes after examining `count` items. `Err(code)`
//! means that it fails with this violation code.

use super::support::{assert_check, fault, path_str, run, run_without_servers, shell};
use std::fs;
use zabsim_tests::zabsim;

/// The `printf` format of a JSON history entry. Its arguments are the type, operation and value.
const JSON: &str = r#"{"process": 0, "type": "%s", "f": "%s", "value": %s}"#;

/// Returns a `[[program]]` table whose history is checked against `model`. Its script can call two
/// shell functions:
///
/// - `log TYPE F VALUE` writes one entry for the operation `F`, using the `printf` format `format`.
/// - `op F ARGUMENT RESULT` writes an invocation, and its completion 100 ms later.
fn client(name: &str, model: &str, format: &str, script: &str) -> String {
    let script = format!(
        "log() {{ printf '{format}\\n' \"$@\" >>$ZABSIM_HISTORY; }}
         op() {{ log invoke $1 $2; sleep 0.1; log ok $1 $3; }}; {script}"
    );
    shell(name, &format!("history = {{ model = '{model}' }}"), &script)
}

#[test]
fn hosts_are_merged_in_virtual_time_in_every_format() {
    for (format, header) in [
        (JSON, ""),
        ("{:process 0, :type :%s, :f :%s, :value %s}", ""),
        ("INFO  jepsen.util - 0\\t:%s\\t:%s\\t%s", ""),
        ("0,%s,%s,%s", "echo process,type,f,value >$ZABSIM_HISTORY;"),
    ] {
        for (delay, expected) in [(1, Ok(3)), (3, Err("not-linearizable"))] {
            let programs = client(
                "writer",
                "register",
                format,
                &format!("{header} op write 1 1; sleep 2; op write 2 2"),
            ) + &client(
                "reader",
                "register",
                JSON,
                &format!("sleep {delay}; op read null 1"),
            );
            assert_check(
                &run_without_servers(&programs),
                "history:register",
                expected,
            );
        }
    }
}

#[test]
fn an_operation_of_a_crashed_client_is_indeterminate() {
    for (value, expected) in [
        ("null", Ok(1)),
        ("1", Ok(1)),
        ("2", Err("not-linearizable")),
    ] {
        let script = format!(
            "if [ $(date +%S) = 00 ]; then log invoke write 1; sleep 9; else op read null {value}; fi"
        );
        let programs =
            client("app", "register", JSON, &script) + &fault("1s", "crash = 'app'", Some("1s"));
        assert_check(
            &run_without_servers(&programs),
            "history:register",
            expected,
        );
    }
}

#[test]
fn each_model_accepts_a_legal_result_and_rejects_an_illegal_one() {
    let not_linearizable = "not-linearizable";
    for (model, script, [legal, illegal], code) in [
        (
            "set",
            "op add 1 1; op read null",
            ["[1]", "[]"],
            not_linearizable,
        ),
        (
            "queue",
            "op enqueue 1 1; op dequeue null",
            ["1", "2"],
            not_linearizable,
        ),
        (
            "queue",
            "op enqueue 1 1; op drain null",
            ["[1]", "[]"],
            "lost-elements",
        ),
        (
            "bank",
            r#"op read null '{"a":5}'; op read null"#,
            [r#"{"a":5}"#, r#"{"a":4}"#],
            not_linearizable,
        ),
        (
            "multi-register",
            r#"w='[["w","x",1]]'; op txn $w $w; op txn '[["r","x",null]]'"#,
            [r#"[["r","x",1]]"#, r#"[["r","x",2]]"#],
            not_linearizable,
        ),
    ] {
        for (result, expected) in [(legal, Ok(2)), (illegal, Err(code))] {
            let outcome = run_without_servers(&client(
                "app",
                model,
                JSON,
                &format!("{script} '{result}';"),
            ));
            assert_check(&outcome, &format!("history:{model}"), expected);
        }
    }
}

#[test]
fn an_invalid_or_uninformative_history_does_not_pass_silently() {
    for script in [
        "log ok read 1",
        "op fly 1 1",
        "echo { >$ZABSIM_HISTORY",
        "echo garbage >$ZABSIM_HISTORY",
        "printf garbage >$ZABSIM_HISTORY; sleep 99",
        "seq 3 >$ZABSIM_HISTORY",
    ] {
        assert_check(
            &run_without_servers(&client("app", "register", JSON, script)),
            "history:register",
            Err("unreadable"),
        );
    }
    let (only_writes, complaint) = (
        client("app", "register", JSON, "op write 1 1"),
        "history:register examined nothing",
    );
    assert!(run_without_servers(&only_writes).stdout.contains(complaint));
}

#[test]
fn the_report_has_the_diagram_and_keeps_values_inert() {
    let temp = tempfile::tempdir().unwrap();
    let saved = temp.path().join("saved");
    let programs = client(
        "app",
        "register",
        JSON,
        r#"op write 1 1; op read null '"<img>"';"#,
    );
    assert_eq!(
        run(temp.path(), &programs, &["--out", path_str(&saved)]).code,
        1
    );
    assert_eq!(zabsim(["report", path_str(&saved)]).code, 0);
    let page = fs::read_to_string(saved.join("report.html")).unwrap();
    assert!(page.contains("<svg") && page.contains("app/0") && page.contains("&lt;img&gt;"));
    assert!(!page.contains("<img>"));
}

#[test]
fn single_entry_operations_are_checked_unless_a_clock_is_faulty() {
    let format = "{:process 0, :f :%s, :value %s, :start %s, :end %s}";
    let timed = |name, delay, operation| {
        let script = format!("sleep {delay}; log {operation} $(date +%s%N; sleep 2; date +%s%N)");
        client(name, "register", format, &script)
    };
    let jump = fault("1s", "clock_jump = 'reader', by = '1h'", None);
    for (delay, faults, expected) in [
        (1, "", Ok(2)),
        (3, "", Err("not-linearizable")),
        (3, &jump, Err("unreliable-times")),
    ] {
        let programs = timed("writer", 0, "write 1") + &timed("reader", delay, "read nil");
        assert_check(
            &run_without_servers(&(programs + faults)),
            "history:register",
            expected,
        );
    }
}

#[test]
fn the_operations_of_etcd_robustness_tests_are_checked() {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/data/histories/etcdops-2.json");
    for (lines, expected) in [(2, Ok(2)), (3, Err("not-linearizable"))] {
        let script = format!("head -n {lines} '{file}' >$ZABSIM_HISTORY");
        assert_check(
            &run_without_servers(&client("app", "etcd", JSON, &script)),
            "history:etcd",
            expected,
        );
    }
}
