//! Tests the output of `run` and `list`. `--json` must print exactly one object with every
//! documented key.

use serde_json::Value;
use zabsim_format::format::Scenario;
use zabsim_runner::run::run_scenario;
use zabsim_tests::zabsim;
use zabsim_types::run::Verdict;

fn run_for_json(arguments: &[&str]) -> Value {
    let ran = zabsim(arguments.iter().copied());
    assert_eq!((ran.code, ran.err.as_str()), (0, ""), "{ran:?}");
    assert!(ran.out.ends_with("}\n"), "{}", ran.out);
    assert_eq!(ran.out.lines().count(), 1, "one object on one line");
    serde_json::from_str(&ran.out).expect("exactly one JSON object")
}

#[test]
fn json_is_one_object_with_every_documented_key() {
    let run = run_for_json(&["run", "bit-rot", "--seed", "0x2a", "--json"]);
    let assert_field = |key: &str, kind: fn(&Value) -> bool| {
        assert!(kind(&run[key]), "{key}: {}", run[key]);
    };
    assert_eq!(run["scenario"], "bit-rot");
    assert_eq!(run["seed"], "0x000000000000002a");
    assert_eq!(run["verdict"], "pass");
    assert_eq!(run["violation"], Value::Null);
    let hash = run["trace_hash"].as_str().expect("a string");
    assert!(hash.len() == 16 && hash.bytes().all(|b| b.is_ascii_hexdigit()));
    assert_field("events", |v| v.as_u64() > Some(1_000));
    assert_field("virtual_ms", |v| v.as_u64() > Some(1_000));
    assert_field("wall_ms", Value::is_f64);
    assert_field("elections", |v| v.as_u64() > Some(0));
    assert_field("untriggered", Value::is_array);
    for key in ["ok", "failed", "unknown"] {
        assert!(run["client_ops"][key].is_u64(), "client_ops.{key}");
    }
    let faults = run["faults"].as_array().expect("a list");
    assert!(!faults.is_empty());
    for fault in faults {
        assert!(fault["at_ms"].is_u64() && fault["kind"].is_string() && fault["what"].is_string());
    }
    let checks = run["checks"].as_array().expect("a list");
    assert!(!checks.is_empty());
    for check in checks {
        assert!(check["name"].is_string() && check["ok"] == true);
        assert!(check["examined"].is_u64() && check["detail"].is_string());
    }
    assert_eq!(
        run["reproduce"],
        "cargo run --release -- run bit-rot --seed 0x000000000000002a"
    );
}

/// The `reproduce` command gives the same trace hash.
#[test]
fn the_printed_command_reproduces_the_run() {
    let first = run_for_json(&["run", "zookeeper-335", "--json"]);
    let line = first["reproduce"].as_str().expect("a line");
    let arguments = line.strip_prefix("cargo run --release -- ").expect(line);
    let mut again: Vec<&str> = arguments.split(' ').collect();
    again.push("--json");
    assert_eq!(run_for_json(&again)["trace_hash"], first["trace_hash"]);
}

#[test]
fn several_seeds_print_one_object_per_line() {
    let ran = zabsim(["run", "zookeeper-335", "--seeds", "1..3", "--json"]);
    assert_eq!(ran.code, 0, "{ran:?}");
    let seeds = ran.out.lines().map(|line| {
        let run: Value = serde_json::from_str(line).expect("an object");
        run["seed"].as_str().expect("a seed").to_owned()
    });
    let expected = [1, 2, 3].map(|seed: u64| format!("{seed:#018x}"));
    assert_eq!(seeds.collect::<Vec<_>>(), expected);
}

#[test]
fn parallel_seeds_give_the_same_runs_in_the_same_order() {
    let hashes = |jobs| {
        let ran = zabsim([
            "run",
            "zookeeper-335",
            "--seeds",
            "1..5",
            "--json",
            "--jobs",
            jobs,
        ]);
        let runs = ran.out.lines().map(serde_json::from_str::<Value>);
        Vec::from_iter(runs.map(|run| run.expect("an object")["trace_hash"].take()))
    };
    let expected = hashes("1");
    assert_eq!(expected.len(), 5);
    assert_eq!(hashes("3"), expected);
    assert_eq!(hashes("8"), expected);
}

/// `-v` shows each check, the trace hash and the speed. `outputs.rs` covers the default output.
#[test]
fn verbose_output_has_each_check_and_the_trace_hash() {
    let ran = zabsim(["run", "leader-crash", "-v"]);
    assert_eq!(ran.code, 0, "{ran:?}");
    for part in [
        "linearizable-writes",
        "Trace      ",
        "events/s",
        "sync-diff",
    ] {
        assert!(ran.out.contains(part), "`{part}` is missing:\n{}", ran.out);
    }
}

#[test]
fn decimal_hexadecimal_and_commit_spellings_give_the_same_seed() {
    let commit = "000000000000002a0123456789abcdef01234567";
    let hash = |seed| {
        run_for_json(&["run", "zookeeper-335", "--json", "--seed", seed])["trace_hash"].clone()
    };
    assert_eq!(hash("42"), hash("0x2a"));
    assert_eq!(hash("42"), hash(commit));
    assert_ne!(hash("42"), hash("43"));
}

#[test]
fn every_list_entry_has_a_description() {
    let ran = zabsim(["list"]);
    assert_eq!((ran.code, ran.err.as_str()), (0, ""));
    for title in [
        "scenarios",
        "workloads",
        "faults",
        "targets",
        "triggers",
        "operations",
        "profiles",
        "checks",
        "marks",
    ] {
        assert!(ran.out.lines().any(|line| line == title), "{title}");
        let alone = zabsim(["list", title]);
        assert!(alone.code == 0 && ran.out.contains(&alone.out), "{title}");
    }
    // Lines with deeper indentation show the syntax of the entry above them.
    let is_entry = |line: &&str| line.starts_with("  ") && !line.starts_with("   ");
    for line in ran.out.lines().filter(is_entry) {
        let (name, description) = line.trim().split_once("  ").expect(line);
        assert!(
            !name.is_empty() && description.trim().contains(' '),
            "{line}"
        );
    }
}

#[test]
fn list_format_prints_a_scenario_that_passes() {
    let ran = zabsim(["list", "format"]);
    assert_eq!((ran.code, ran.err.as_str()), (0, ""));
    let scenario = Scenario::parse("format.toml", &ran.out).expect("the scenario is valid");
    let report = run_scenario(&scenario, "format.toml", 1, false).report;
    assert_eq!(report.verdict, Verdict::Pass, "{:?}", report.violation);
}

/// An unexpected operation outcome is reported even if no check is violated, and so is a trigger
/// that never fires. In both cases the script missed its intended schedule.
#[test]
fn a_script_that_misses_its_schedule_is_reported() {
    let text = r#"
name = "unmet"
clients = 1
duration = "6s"

[[op]]
client = 1
at = "2s"
do = { create = "/a", data = "x" }
expect = ["ok", "unknown"]

[[op]]
client = 1
at = "3s"
do = { create = "/a", data = "x" }
expect = "ok"

[[op]]
client = 1
at = "3s"
do = { get = "/b" }
expect = "refused"

[[op]]
client = 1
after = "never"
do = { get = "/a" }
expect = "ok"

[[op]]
client = 1
at = "4s"
do = { multi = [{ check = "/a", version = 0 }, { delete = "/b" }] }
expect = "NodeExists"

[[fault]]
label = "never"
when = { send = "SNAP", nth = 99 }
do = { mark = true }
"#;
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join("my scenario.toml");
    let run = |text: String| {
        std::fs::write(&path, text).expect("the file is writable");
        zabsim(["run", path.to_str().expect("a valid string")])
    };
    let ran = run(text.into());
    assert_eq!(ran.code, 1, "{ran:?}");
    for reported in [
        "op-2 (client 1, { create = \"/a\", data = \"x\" }) ended as NodeExists, expected ok",
        "op-4 (client 1, { get = \"/a\" }) ended as not invoked",
        "ended as NoNode, expected NodeExists",
        "never triggered: never; that part of the scenario was not tested",
        "not what this scenario expects",
        // A path with a space must be quoted.
        "my scenario.toml' --seed",
    ] {
        assert!(
            ran.out.contains(reported),
            "`{reported}` is not in: {}",
            ran.out
        );
    }
    assert!(
        !ran.out.contains("op-1 ") && !ran.out.contains("op-3 "),
        "{}",
        ran.out
    );

    let quiet = "name = \"quiet\"\nduration = \"2s\"\n[[fault]]\nlabel = \"never\"\nwhen = { send = \"SNAP\" }\ndo = { mark = true }\n";
    assert_eq!(run(quiet.into()).code, 0);
    let strict = run(format!("{quiet}[expect]\nevery_trigger = true\n"));
    assert_eq!(strict.code, 1, "{strict:?}");
    assert!(
        strict.out.contains("never triggered: `never`"),
        "{}",
        strict.out
    );
}

/// An explicit operation may wait for a protocol event, and is reported if the event never occurs.
#[test]
fn an_operation_waits_for_an_event() {
    let text = r#"
name = "on-events"
about = "Operations on events."
clients = 1
duration = "10s"

[[op]]
client = 1
when = { note = "established", not_before = "1ms" }
do = { create = "/on-event", data = "x" }

[[op]]
client = 1
when = { send = "SNAP", nth = 99 }
do = { delete = "/on-event" }
"#;
    let scenario = Scenario::parse("on-events.toml", text).expect("the scenario is valid");
    let finished = run_scenario(&scenario, "on-events", 1, false);
    assert_eq!(finished.report.verdict, Verdict::Pass);
    assert_eq!(finished.report.client_ops.ok, 1);
    assert_eq!(finished.report.untriggered, ["op-2"]);
}

/// `--seeds 1..1` has the same exit code as `--seed 1`.
#[test]
fn a_single_seed_and_a_range_of_one_have_the_same_exit_code() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join("quiet.toml");
    let text = "name = \"quiet\"\nduration = \"2s\"\n[[fault]]\nlabel = \"never\"\nwhen = { send = \"SNAP\" }\ndo = { mark = true }\n";
    std::fs::write(&path, text).expect("the file is writable");
    let code = |flag, seeds| {
        let path = path.to_str().expect("a UTF-8 path");
        zabsim(["run", path, flag, seeds]).code
    };
    assert_eq!(code("--seed", "1"), code("--seeds", "1..1"));
    // A trigger that fires in none of several runs leaves them undecided.
    assert_eq!(code("--seeds", "1..2"), 6);
}
