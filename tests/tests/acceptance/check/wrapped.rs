//! Tests histories with extra material: a title, an enclosing object, an archive, or EDN keywords
//! that kept their colons when converted to JSON.

use super::{assert_output, assert_rejected, check, stale_edn, stale_json};

/// Returns a stale read as JSON in which keywords kept their colons, as some libraries write them.
fn with_colons() -> String {
    let mut text = stale_json();
    for name in ["process", "type", "f", "value", "index", "time"] {
        text = text.replace(&format!("\"{name}\":"), &format!("\":{name}\":"));
    }
    for word in ["invoke", "ok", "write", "read"] {
        text = text.replace(&format!("\"{word}\""), &format!("\":{word}\""));
    }
    text.trim_end().to_owned()
}

#[test]
fn keywords_may_have_kept_their_colons() {
    let history = with_colons();
    let colons_in_values = history.replace("\":process\"", "\"process\"");
    let colons_in_values = colons_in_values.replace("\":type\"", "\"type\"");
    let colons_in_values = colons_in_values.replace("\":f\"", "\"f\"");
    let colons_in_values = colons_in_values.replace("\":value\"", "\"value\"");
    let vectors = "[0, \":invoke\", \":write\", 1]\n[0, \":ok\", \":write\", 1]\n\
        [1, \":invoke\", \":read\", null]\n[1, \":ok\", \":read\", null]\n";
    let transactions = "{\"process\": 0, \"type\": \":invoke\", \"f\": \":txn\", \"value\": [[\":w\", \"x\", 1]]}\n\
        {\"process\": 0, \"type\": \":ok\", \"f\": \":txn\", \"value\": [[\":w\", \"x\", 1]]}\n\
        {\"process\": 0, \"type\": \":invoke\", \"f\": \":txn\", \"value\": [[\":r\", \"x\", null]]}\n\
        {\"process\": 0, \"type\": \":ok\", \"f\": \":txn\", \"value\": [[\":r\", \"x\", 2]]}\n";
    for text in [&history, &colons_in_values, vectors, transactions] {
        assert_output(
            &check(text, &[]),
            1,
            &["JSON, checked as a ", "NOT LINEARIZABLE"],
        );
    }
}

#[test]
fn a_history_may_be_wrapped_in_a_map() {
    let list = format!("[{}]", with_colons().replace('\n', ",\n"));
    let edn = stale_edn();
    for text in [
        format!("{{\"history\": {list}}}"),
        format!(
            "{{\"name\": \"a\", \"valid?\": true, \"history\": {list}, \"results\": {{\"a\": [1]}}}}\n"
        ),
        format!("{{\n  \"operations\": {list}\n}}\n"),
        format!("{{:name \"a\" :history [{edn}] :results {{:valid? true}}}}"),
        format!("{{:history ({edn})}}"),
    ] {
        assert_output(&check(&text, &[]), 1, &["NOT LINEARIZABLE"]);
    }
    assert_rejected(format!("{{:history [{edn}"), &["closing `]`"]);
    assert_rejected(format!("{{:history [{edn}]"), &["before the `}`"]);
    assert_rejected("{\"history\": 3}", &["the entry has no `process`"]);
}

#[test]
fn a_title_may_precede_a_history() {
    let lines = "0\t:invoke\t:write\t1\n0\t:ok\t:write\t1\n\
        1\t:invoke\t:read\tnil\n1\t:ok\t:read\t7\n";
    let json = with_colons();
    let edn = stale_edn();
    for title in [
        "# Exported on Monday\n",
        "#Exported by hand\n# process type f value\n\n",
        "History of the third run\n========================\n",
        "process\ttype\tf\tvalue\n",
        "[run 3] exported\n",
        "; a comment\n",
        "// a comment\n",
    ] {
        for (history, format) in [(lines, "history.txt"), (&json, "JSON"), (&edn, "EDN")] {
            let ran = check(format!("{title}{history}"), &[]);
            assert_output(&ran, 1, &[format, "NOT LINEARIZABLE"]);
        }
    }
    assert_rejected(
        "# Exported on Monday\n",
        &["the file contains only comments"],
    );
}

/// Recorded histories, campaign journals and conformance cases may have Markdown fences or comments
/// around them.
#[test]
fn json_lines_may_have_fences_and_comments() {
    let page = include_str!("../../../../docs/reference/history-format.md");
    let recorded = page
        .split("```")
        .find_map(|part| part.strip_prefix("jsonl\n"));
    let data = concat!(env!("CARGO_MANIFEST_DIR"), "/data");
    let read = |file: &str| std::fs::read_to_string(format!("{data}/{file}")).expect("a file");
    let cases: Vec<String> = read("conformance/cases.jsonl")
        .lines()
        .take(3)
        .map(Into::into)
        .collect();
    for (command, text) in [
        ("check", recorded.expect("an example").to_owned()),
        ("merge", read("campaigns/two-runs.jsonl")),
        ("conform", cases.join("\n")),
    ] {
        let lines = text.trim_end();
        let assert_accepted = |text: &str| {
            let history = super::write_history(text);
            let path = history.path.to_str().expect("a valid string");
            let ran = zabsim_tests::zabsim([command, path]);
            assert_eq!((ran.code, &*ran.err), (0, ""), "{text}");
        };
        assert_accepted(lines);
        assert_accepted(&format!("```json\n{lines}\n```\n"));
        assert_accepted(&format!("// Of Monday\n# by hand\n{lines}\n"));
    }
}

/// The error names the archive format and how to unpack it.
#[test]
fn unsupported_archives_are_identified() {
    assert_rejected(
        b"PK\x03\x04\x14\0\0\0",
        &["history: this is a zip archive", "CSV"],
    );
    assert_rejected(
        b"\x28\xb5\x2f\xfd\x24\0",
        &["compressed with zstd", "zstd -d"],
    );
    assert_rejected(b"JEPSEN\0\0\0\x01\0", &["history.edn"]);
}

/// Releasing another process's lock is illegal unless the model is `ownerless-mutex`.
#[test]
fn a_lock_may_have_no_owner() {
    let history = |releaser: u8, more_entries: &str| {
        format!(
            "[0 :invoke :acquire nil]\n[0 :ok :acquire nil]\n\
             [{releaser} :invoke :release nil]\n[{releaser} :ok :release nil]\n\
             [2 :invoke :acquire nil]\n[2 :ok :acquire nil]\n{more_entries}"
        )
    };
    let ownerless = ["--model", "ownerless-mutex"];
    assert_output(&check(history(0, ""), &[]), 0, &["checked as a mutex"]);
    for options in [&[][..], &["--model", "mutex"]] {
        assert_output(
            &check(history(1, ""), options),
            1,
            &[
                "process 1 released the lock, but process 0 held it",
                "--model ownerless-mutex",
            ],
        );
    }
    let ran = check(history(1, ""), &ownerless);
    assert_output(
        &ran,
        0,
        &["checked as a mutex that any process may release"],
    );
    let second_acquire = "[1 :invoke :acquire nil]\n[1 :ok :acquire nil]\n";
    let ran = check(history(1, second_acquire), &ownerless);
    assert_output(&ran, 1, &["acquired twice, by process 2 and by process 1"]);
    let release_only = "[1 :invoke :release nil]\n[1 :ok :release nil]\n";
    let ran = check(release_only, &ownerless);
    assert_output(
        &ran,
        1,
        &["process 1 released the lock before any process acquired it"],
    );
    // Fencing tokens must increase, regardless of which process releases the lock.
    let with_last_token = |last: u8| {
        let history = history(1, "").replace(":ok :acquire nil", ":ok :acquire 5");
        let at = history.rfind('5').expect("a token");
        format!("{}{last}{}", &history[..at], &history[at + 1..])
    };
    assert_eq!(check(with_last_token(6), &ownerless).code, 0);
    assert_eq!(check(with_last_token(4), &ownerless).code, 1);
}
