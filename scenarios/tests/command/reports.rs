//! Tests the output of `zabsim report` against the formats of the tools that read it, and tests the
//! predefined SQL queries. `cargo xtask reports` validates the JSON against its schemas.

use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::sync::LazyLock;

const PROGRAM: &str = env!("CARGO_BIN_EXE_zabsim");

/// A scenario in which the leader crashes under load.
const SCENARIO: &str = "\
name = \"small\"
servers = 3
clients = 3
duration = \"8s\"

[[workload]]
kind = \"mixed\"
think = [\"5ms\", \"30ms\"]

[[fault]]
at = \"4s\"
do = { crash = \"leader\" }
for = \"2s\"
";

/// An injected bug that makes `setData` ignore versions. Under load, every run then fails its final
/// history check.
const BUG: &str = "fear#34";

/// Two consecutive campaigns, the second of which fails, an unrelated one, and a failing run.
static CAMPAIGNS: LazyLock<Campaigns> = LazyLock::new(|| {
    let temp_dir = tempfile::tempdir().expect("a temporary directory");
    fs::write(temp_dir.path().join("small.toml"), SCENARIO).expect("the file is writable");
    let campaigns = Campaigns { temp_dir };
    campaigns.assert_exit(0, "campaign small.toml --seeds 1..6 --out nights/9");
    campaigns.assert_exit(
        0,
        "campaign small.toml --seeds 1..1 --out nights/1-unrelated",
    );
    let second = format!(
        "campaign small.toml --seeds 1..4 --bug {BUG} --no-shrink --after nights/9 --out nights/10"
    );
    campaigns.assert_exit(1, &second);
    let run = format!("run small.toml --seed 1 --bug {BUG} --out run");
    campaigns.assert_exit(1, &run);
    campaigns
});

/// The temporary directory that holds the results of `CAMPAIGNS`.
struct Campaigns {
    temp_dir: tempfile::TempDir,
}

impl Campaigns {
    fn path(&self, name: &str) -> PathBuf {
        self.temp_dir.path().join(name)
    }

    /// Runs `zabsim` with these arguments in the directory and asserts its exit code.
    fn assert_exit(&self, code: i32, arguments: &str) -> Output {
        let mut command = Command::new(PROGRAM);
        command
            .current_dir(self.temp_dir.path())
            .args(arguments.split_whitespace())
            .stdin(Stdio::null());
        let output = command.output().expect("the program starts");
        assert_eq!(output.status.code(), Some(code), "{arguments}: {output:?}");
        output
    }

    /// Writes a report of `source` to a new file and returns its path.
    fn report(&self, source: &str, format: &str) -> PathBuf {
        let out = format!("{}.{format}", source.replace('/', "-"));
        self.assert_exit(0, &format!("report {source} --format {format} --out {out}"));
        self.path(&out)
    }
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).expect("readable text")
}

fn json(text: &str) -> Value {
    serde_json::from_str(text).expect("the text is valid JSON")
}

#[test]
fn a_campaign_report_has_its_failure_and_earlier_campaigns() {
    let page = read(&CAMPAIGNS.report("nights/10", "html"));
    assert!(page.starts_with("<!DOCTYPE html>"));
    let summary = json(&read(&CAMPAIGNS.path("nights/10/summary.json")));
    let failure = &summary["failures"][0];
    for printed_text in [
        &failure["check"],
        &failure["fingerprint"],
        &failure["seeds"][0]["seed"],
    ] {
        let printed_text = printed_text.as_str().expect("a valid string");
        assert!(page.contains(printed_text), "{printed_text}");
    }
    assert!(
        page.contains("Comparison with earlier campaigns"),
        "--after names campaign 9"
    );
    assert!(!page.contains("1-unrelated"));
    assert!(
        !read(&CAMPAIGNS.report("nights/9", "html")).contains("Comparison with earlier campaigns")
    );
}

/// Each view in the database comes from a file in `reports/queries` and can be queried.
#[test]
fn every_predefined_query_works() {
    let files = fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../reports/queries"));
    let files = files
        .expect("a directory")
        .map(|entry| entry.expect("an entry").path());
    let named: BTreeSet<String> = files
        .map(|path| {
            path.file_stem()
                .expect("a name")
                .to_string_lossy()
                .into_owned()
        })
        .collect();
    for source in ["run", "nights/10"] {
        let file = CAMPAIGNS.report(source, "sqlite");
        let db = rusqlite::Connection::open(&file).expect("a database");
        let names = |kind: &str| -> BTreeSet<String> {
            let sql = "SELECT name FROM sqlite_master WHERE type = ?";
            let mut found = db.prepare(sql).expect("a statement");
            let names = found
                .query_map([kind], |row| row.get(0))
                .expect("the query succeeds");
            names
                .collect::<Result<_, _>>()
                .expect("every row has a name")
        };
        assert_eq!(names("view"), named);
        for name in names("view").union(&names("table")) {
            let sql = format!("SELECT COUNT(*) FROM {name}");
            let rows: i64 = db.query_row(&sql, [], |row| row.get(0)).expect(name);
            // These runs are short, so they are exported in full.
            assert_eq!(rows == 0, name == "partial_runs", "{source}: {name}");
        }
        let runs: i64 = db
            .query_row("SELECT COUNT(*) FROM runs", [], |row| row.get(0))
            .expect("a number");
        assert_eq!(runs, if source == "run" { 1 } else { 4 });
    }
}

/// Checks the trace event format and Perfetto's rules: the slices of a track are nested or
/// disjoint, and each flow arrow starts and ends inside a slice.
#[test]
fn a_chrome_trace_follows_its_format() {
    let trace = json(&read(&CAMPAIGNS.report("run", "chrome")));
    let events = trace["traceEvents"].as_array().expect("a list");
    let number = |event: &Value, key: &str| {
        event[key]
            .as_u64()
            .unwrap_or_else(|| panic!("{key}: {event}"))
    };
    let track_of = |event: &Value| (number(event, "pid"), number(event, "tid"));
    let mut slices: BTreeMap<(u64, u64), Vec<(u64, u64)>> = BTreeMap::new();
    let mut named = BTreeSet::new();
    let mut arrows: BTreeMap<u64, Vec<&Value>> = BTreeMap::new();
    for event in events {
        assert!(event["name"].is_string(), "{event}");
        match event["ph"].as_str().expect("a phase") {
            "X" => {
                let (from, length) = (number(event, "ts"), number(event, "dur"));
                slices
                    .entry(track_of(event))
                    .or_default()
                    .push((from, from + length));
            }
            "M" => {
                let name = event["name"].as_str().expect("a valid string");
                let key = if name.ends_with("_name") {
                    "name"
                } else {
                    "sort_index"
                };
                assert!(!event["args"][key].is_null(), "{event}");
                if name == "thread_name" {
                    named.insert(track_of(event));
                }
            }
            "i" => assert!(["g", "p", "t"].contains(&event["s"].as_str().expect("a scope"))),
            "s" | "f" => arrows.entry(number(event, "id")).or_default().push(event),
            other => panic!("unexpected event phase {other}"),
        }
    }
    assert!(events.len() > 1_000 && arrows.len() > 100);
    for (track, slices) in &mut slices {
        assert!(named.contains(track), "{track:?} has no name");
        slices.sort_by_key(|(from, to)| (*from, u64::MAX - to));
        let mut open: Vec<u64> = Vec::new();
        for (from, to) in slices.iter() {
            open.retain(|end| *end > *from);
            assert!(
                open.last().is_none_or(|end| to <= end),
                "{track:?}: two slices overlap at {from}"
            );
            open.push(*to);
        }
    }
    for ends in arrows.values() {
        let [start, finish] = ends[..] else {
            panic!("an arrow has two ends: {ends:?}");
        };
        assert_eq!((&start["ph"], &finish["ph"]), (&"s".into(), &"f".into()));
        assert!(
            number(start, "ts") <= number(finish, "ts"),
            "{start} {finish}"
        );
        for end in [start, finish] {
            let at = number(end, "ts");
            let around = slices[&track_of(end)]
                .iter()
                .any(|(from, to)| (*from..*to).contains(&at));
            assert!(around, "no slice around {end}");
        }
    }
}

/// Checks ShiViz's rules: each host's clock starts at 1 and increases by 1, and a vector clock
/// merges the previous clock with the received one.
#[test]
fn a_shiviz_log_has_valid_vector_clocks() {
    let log = read(&CAMPAIGNS.report("run", "shiviz"));
    // The file starts with its parser expression and an empty run delimiter. Each event is a line
    // of text followed by a line with the host and its clock.
    let lines: Vec<&str> = log.lines().collect();
    assert_eq!(lines[..2], [zabsim_reports::SHIVIZ_PARSER, ""]);
    let mut events = Vec::new();
    let mut at = 2;
    while at + 1 < lines.len() {
        match lines[at + 1].split_once(' ') {
            Some((host, clock)) if clock.starts_with('{') && clock.ends_with('}') => {
                let clock: BTreeMap<String, usize> = serde_json::from_str(clock).expect("a clock");
                events.push((host, clock));
                at += 2;
            }
            _ => at += 1,
        }
    }
    assert_eq!(
        events.len() * 2 + 2,
        lines.len(),
        "every line after the header belongs to an event"
    );
    let mut known: BTreeMap<&str, Vec<&BTreeMap<String, usize>>> = BTreeMap::new();
    for (host, clock) in &events {
        let before = known.entry(host).or_default();
        assert_eq!(clock[*host], before.len() + 1, "{host} {clock:?}");
        before.push(clock);
    }
    assert_eq!(known.len(), 3, "three servers");
    let mut merges = 0;
    for (host, clock) in &events {
        let mut expected = match clock[*host] {
            1 => BTreeMap::new(),
            time => known[*host][time - 2].clone(),
        };
        for (other, time) in clock.iter().filter(|(other, _)| other != host) {
            let is_newer = expected.get(other).is_none_or(|known| known < time);
            merges += usize::from(is_newer);
            for (lane, time) in known[other.as_str()][*time - 1] {
                let counter = expected.entry(lane.clone()).or_default();
                *counter = (*counter).max(*time);
            }
        }
        expected.insert(host.to_string(), clock[*host]);
        assert_eq!(*clock, expected, "{host}");
    }
    assert!(merges > 20, "the servers exchange messages");
}

#[test]
fn invalid_report_input_is_rejected_and_leaves_no_file() {
    let campaigns = &*CAMPAIGNS;
    fs::create_dir_all(campaigns.path("empty")).expect("the directory is created");
    fs::write(campaigns.path("notes.html"), "mine").expect("the file is writable");
    let torn = read(&campaigns.path("run/run.json"));
    fs::create_dir_all(campaigns.path("torn")).expect("the directory is created");
    fs::write(campaigns.path("torn/run.json"), &torn[..torn.len() / 2])
        .expect("the file is writable");
    for (arguments, reason) in [
        ("report empty", "neither a saved run"),
        ("report nowhere", "nowhere"),
        ("report torn --format chrome", "truncated"),
        ("report nights/9 --format chrome", "requires a single run"),
        (
            "report nights/9 --out notes.html",
            "is not an HTML report that zabsim wrote",
        ),
        (
            "report nights/9 --out nights/9/summary.json",
            "is not an HTML report that zabsim wrote",
        ),
        ("report nights/9 --out no/where.html", "no/where.html"),
    ] {
        let output = campaigns.assert_exit(2, arguments);
        let printed_text = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(printed_text.contains(reason), "{arguments}: {printed_text}");
    }
    assert_eq!(read(&campaigns.path("notes.html")), "mine");
    for (dir, files) in [("empty", 0), ("torn", 1)] {
        let left = fs::read_dir(campaigns.path(dir))
            .expect("a directory")
            .count();
        assert_eq!(left, files, "{dir}");
    }
}

#[test]
fn a_failure_is_explained_and_two_runs_are_compared() {
    let campaigns = &*CAMPAIGNS;
    let run = json(&read(&campaigns.path("run/run.json")));
    let printed_text =
        String::from_utf8(campaigns.assert_exit(0, "explain run").stdout).expect("a valid string");
    let violation = &run["violation"];
    let check = violation["check"].as_str().expect("a valid string");
    let again = zabsim_reports::typed(run["reproduce"].as_str().expect("a valid string"));
    for part in [check, &again] {
        assert!(printed_text.contains(part), "{part}: {printed_text}");
    }
    assert!(printed_text.contains("led epoch"), "{printed_text}");

    let same = String::from_utf8(campaigns.assert_exit(0, "diff run run/run.json").stdout)
        .expect("a valid string");
    assert!(same.starts_with("The runs are identical"), "{same}");
    campaigns.assert_exit(0, "run small.toml --seed 1 --out sound");
    let other = String::from_utf8(campaigns.assert_exit(1, "diff sound run").stdout)
        .expect("a valid string");
    for part in [
        "First difference",
        "Consequences",
        "  one    pass",
        "  other  fail",
    ] {
        assert!(other.contains(part), "{part}: {other}");
    }
}
