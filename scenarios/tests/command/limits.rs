//! Tests that large inputs and long runs use bounded memory, or fail with an error that names the
//! limit.

use serde_json::Value;
use std::fs;
use std::process::Command;
use tempfile::TempDir;
use zabsim_format::format::Scenario;
use zabsim_runner::run::{RunSettings, run_as};
use zabsim_simulator::spec::limits::Capture;
use zabsim_types::Time;
use zabsim_types::recording::{Step, StepInput};

/// Runs zabsim commands in a temporary directory that contains the scenario `s.toml`.
struct Shell {
    dir: TempDir,
    /// The value of `ZABSIM_HISTORY_LIMIT_MIB` for the commands.
    history_limit_mib: &'static str,
}

impl Shell {
    /// Creates the directory, and writes `scenario` to `s.toml` after a `name` key.
    fn with(scenario: &str) -> Shell {
        let dir = tempfile::tempdir().expect("a temporary directory");
        fs::write(dir.path().join("s.toml"), format!("name = 'x'\n{scenario}")).expect("a file");
        Shell {
            dir,
            history_limit_mib: "1024",
        }
    }

    /// Runs zabsim and asserts its exit code. Returns stdout followed by stderr.
    #[track_caller]
    fn zabsim(&self, arguments: &str, exit_code: i32) -> String {
        let mut command = Command::new(env!("CARGO_BIN_EXE_zabsim"));
        command.args(arguments.split(' ')).current_dir(&self.dir);
        command.env("ZABSIM_HISTORY_LIMIT_MIB", self.history_limit_mib);
        let output = command.output().expect("the process starts");
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert_eq!(output.status.code(), Some(exit_code), "{text}");
        text
    }

    /// Returns the `run.json` that was saved with `--out saved`.
    fn report(&self) -> Value {
        let text = fs::read(self.dir.path().join("saved/run.json")).expect("a saved run");
        serde_json::from_slice(&text).expect("the text is valid JSON")
    }
}

/// Asserts that parsing `scenario` fails with a short error that contains `reason`.
#[track_caller]
fn assert_refused(scenario: &str, reason: &str) {
    let parsed = Scenario::parse("s.toml", &format!("name = 'x'\n{scenario}"));
    let error = parsed
        .map(drop)
        .expect_err("the scenario exceeds a limit")
        .to_string();
    assert!(error.contains(reason) && error.len() < 300, "{error}");
}

/// Formats `key = [...]` with `count` entries, which `entry` makes from their indices.
fn toml_array(key: &str, count: usize, entry: impl Fn(usize) -> String) -> String {
    let entries: Vec<String> = (0..count).map(entry).collect();
    format!("{key} = [{}]\n", entries.join(",\n"))
}

#[test]
fn expensive_patterns_are_refused() {
    let program = |claims: &str| format!("[[program]]\nname = 'prog'\nrun = ['true']\n{claims}");
    for (pattern, reason) in [
        (
            format!("(?i){}", r"\p{Any}".repeat(100)),
            "limit of 20000000 code points",
        ),
        (
            format!("(?i){}", r"\pL".repeat(20_000)),
            "size limit of 2000000",
        ),
        (r"\w".repeat(1_500_000), "the limit is 100000"),
    ] {
        for keys in ["from = 'X'", "from = 'a', until = 'X'"] {
            let keys = keys.replace('X', &pattern);
            assert_refused(
                &program(&format!("claims = {{ what = 'o', {keys} }}")),
                reason,
            );
        }
    }
    let claims = toml_array("claims", 6_000, |n| {
        format!("{{ what = 'o', from = 'a{n}' }}")
    });
    assert_refused(&program(&claims), "size limit of 2000000");
}

#[test]
fn lists_with_superlinear_cost_are_refused() {
    let workloads = toml_array("workload", 101, |_| "{ kind = 'lock' }".into());
    assert_refused(&workloads, "limit of 100 workloads per client");
    let hold = |_| "{ client = 2, at = '1s', lock = '/l', for = '1ms' }".into();
    assert_refused(
        &toml_array("hold", 2_001, hold),
        "client 2 exceeds the limit of 2000 holds",
    );
    let op = |_| "{ client = 1, at = '1s', do = { create = '/a' }, claims = 'a' }".into();
    assert_refused(
        &toml_array("op", 2_001, op),
        "limit of 2000 operations with `claims`",
    );
    let delay = |_| "{ at = '1s', do = { delay = { between = 's1', extra = '1us' } } }".into();
    assert_refused(&toml_array("fault", 10_001, delay), "limit of 10000 faults");
    let program = |n| format!("{{ name = 'prog{n}', run = ['true'], copies = 50 }}");
    assert_refused(
        &toml_array("program", 21, program),
        "limit of 1000 processes",
    );
}

#[test]
fn faults_that_repeat_too_often_are_refused() {
    let random = "[random]\nprofile = 'standard'";
    assert_refused(&format!("duration = '8760h'\n{random}"), "500000 ticks");
    assert_refused(
        &format!("duration = '1h'\ntick = '1ms'\n{random}"),
        "500000 ticks",
    );
    let flap = "{ flap = { between = 's1', and = 's2', down = '1us', up = '1us' } }";
    let flap = format!("duration = '1h'\nfault = [{{ at = '1s', do = {flap} }}]");
    assert_refused(&flap, "the limit is 100000000");
}

#[test]
fn all_of_thirty_thousand_chained_faults_fire() {
    let fault = |n| match n % 3 {
        0 => format!("{{ label = 'f{n}', at = '1s', do = {{ mark = true }} }}"),
        _ => format!(
            "{{ label = 'f{n}', after = 'f{}', do = {{ mark = true }} }}",
            n - 1
        ),
    };
    let shell = Shell::with(&format!(
        "duration = '2s'\n{}",
        toml_array("fault", 30_000, fault)
    ));
    shell.zabsim("run s.toml --out saved", 0);
    let report = shell.report();
    let timeline = report["timeline"].as_array().expect("a list").iter();
    assert_eq!(
        timeline.filter(|entry| entry["topic"] == "mark").count(),
        30_000
    );
}

#[test]
fn a_year_long_run_ends_at_the_history_limit() {
    let late = "hold = [{ client = 1, at = '8000h', lock = '/l', for = '1s' }]\n";
    for (script, kind) in [("", "registers"), (late, "lock")] {
        let scenario = format!("duration = '8760h'\n{script}[[workload]]\nkind = '{kind}'");
        let mut shell = Shell::with(&scenario);
        shell.history_limit_mib = "1";
        let text = shell.zabsim("run s.toml --out saved", 6);
        assert!(text.contains("limit of 1 MiB"), "{text}");
        let report = shell.report();
        assert_eq!(report["violation"]["check"], "history-limit");
        assert!(report["client_ops"]["ok"].as_u64() > Some(500));
        shell.zabsim("replay saved", 0);
        shell.history_limit_mib = "2";
        let text = shell.zabsim("explain saved", 0);
        assert!(
            text.contains("to the value that it was saved with"),
            "{text}"
        );
        shell.history_limit_mib = "0";
        shell.zabsim("run s.toml", 2);
    }
}

#[test]
fn a_partial_report_is_labeled_and_includes_the_violation() {
    // The checks find this violation only at the end of the run, long after it happened.
    let shell =
        Shell::with("duration = '8s'\nbugs = ['fear#34']\n[[workload]]\nkind = 'registers'");
    shell.zabsim("run s.toml --out saved", 1);
    let at_us = shell.report()["violation"]["at_ms"]
        .as_i64()
        .expect("a time")
        * 1_000;
    assert!(at_us < 4_000_000);
    let window = |options: &str| -> (i64, i64, i64) {
        let text = shell.zabsim(&format!("report saved --format sqlite {options}"), 0);
        assert!(text.contains("Partial report"), "{text}");
        let db = rusqlite::Connection::open(shell.dir.path().join("saved/report.sqlite"));
        let sql = "SELECT from_us, until_us, (SELECT count(step) FROM events) FROM partial_runs";
        let row = db.and_then(|db| db.query_row(sql, [], |row| row.try_into()));
        row.expect("one row")
    };
    let (from, until, steps) = window("--max-events 400");
    assert!(from < at_us && at_us < until && steps == 400);
    let (from, until, _) = window("--max-events 400 --around 6s");
    assert!(at_us < from && from < 6_000_000 && 6_000_000 < until);
    for format in ["html", "chrome", "shiviz"] {
        let command = format!("report saved --format {format}");
        assert!(!shell.zabsim(&command, 0).contains("Partial report"));
        let text = shell.zabsim(&format!("{command} --max-events 400"), 0);
        assert!(text.contains("Partial report"), "{text}");
    }
}

/// A *window* is the part of a long run that is recorded in detail.
#[test]
fn a_window_is_a_slice_of_the_full_recording() {
    let text = "name = 'x'\nduration = '8s'\nworkload = [{ kind = 'lock' }]\n\
                fault = [{ at = '2s', do = { pause = 'leader' }, for = '4s' }]";
    let scenario = Scenario::parse("s.toml", text).expect("the scenario is valid");
    let run = |capture| {
        let mut settings = RunSettings {
            record: true,
            ..RunSettings::default()
        };
        settings.context.capture = capture;
        run_as(&scenario, "x", 1, settings)
    };
    let whole = run(Capture::default());
    let full = whole.recording.expect("the run was recorded");
    for (max, focus_ms) in [
        (1, 3_000),
        (50, 6_001),
        (500, 0),
        (500, 5_000),
        (500, 99_000),
    ] {
        let part = run(Capture::default().steps(max, Time::from_ms(focus_ms)));
        assert_eq!(part.report.trace_hash, whole.report.trace_hash);
        let (part, window) = (
            part.recording.expect("the run was recorded"),
            part.captured
                .window
                .expect("only part of the run was recorded"),
        );
        assert_eq!((part.steps.len(), part.steps[0].at), (max, window.from));
        assert!(part.messages.len() + part.disk.len() < 3 * max + 20);
        assert_eq!((&part.roles, &part.lives), (&full.roles, &full.lives));
        let matches = |slice: &[_]| {
            let same = |(a, b): (&Step, &Step)| (a.at, a.lane) == (b.at, b.lane);
            part.steps.iter().zip(slice).all(same)
        };
        let offset = full.steps.windows(max).position(matches).expect("a slice");
        for (index, (step, original)) in part.steps.iter().zip(&full.steps[offset..]).enumerate() {
            assert_eq!(
                step.cause,
                original
                    .cause
                    .and_then(|cause| cause.checked_sub(offset as u32))
            );
            if let (StepInput::Message(left), StepInput::Message(right)) =
                (&step.input, &original.input)
            {
                let message = &part.messages[*left as usize];
                assert_eq!(message.received, Some(index as u32));
                assert_eq!(message.text, full.messages[*right as usize].text);
            }
        }
    }
}

#[test]
fn diff_finds_a_difference_beyond_its_first_trace_window() {
    let shell = Shell::with("");
    for (name, at) in [("one", "3000s"), ("other", "3001s")] {
        let text = format!(
            "name = 'x'\nduration = '3002s'\nfault = [{{ at = '{at}', do = {{ mark = true }} }}]"
        );
        fs::write(shell.dir.path().join("s.toml"), text).expect("a file");
        shell.zabsim(&format!("run s.toml --out {name}"), 0);
    }
    let text = shell.zabsim("diff one other", 1);
    let same: u64 = text
        .split(' ')
        .next()
        .and_then(|n| n.parse().ok())
        .expect(&text);
    assert!(same > 200_000, "{text}");
    let mut lines = text.lines();
    let first = lines.find(|line| line.starts_with("  one ")).expect(&text);
    assert!(
        first.contains("3000.000") && first.contains("fault-1"),
        "{text}"
    );
}

/// The program prints all its output without sleeping, and `ulimit` bounds zabsim to 500 MB.
#[test]
#[ignore = "takes 20 s; the nightly script runs it"]
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
fn half_a_gigabyte_of_output_is_matched_in_bounded_memory() {
    let half = "yes DEBUG $(seq -s x 70) | head -c 250000000";
    for (middle, exit_code) in [("harmless", 0), ("secret", 1)] {
        let shell = Shell::with(&format!(
            "servers = 0\n[[program]]\nname = 'app'\nexpect = {{ never_prints = 'secret' }}\n\
             run = ['sh', '-c', '{half}; echo {middle}; {half}']\n"
        ));
        let mut command = Command::new("sh");
        let script = "ulimit -Sd 500000 && exec \"$0\" run s.toml --out saved";
        command.args(["-c", script, env!("CARGO_BIN_EXE_zabsim")]);
        let output = command.current_dir(&shell.dir).output().expect("sh starts");
        assert_eq!(output.status.code(), Some(exit_code), "{output:?}");
        shell.zabsim("replay saved", 0);
    }
}
