//! Tests that a command fails if it cannot evaluate an expectation, and that a run has the same
//! verdict in every output format.

use super::*;
use zabsim_types::run::{RunReport, Verdict};

/// One kind of expectation or claim, with the TOML fragments of a scenario that meets it.
struct ExpectationKind {
    name: &'static str,
    /// TOML that follows the scenario's `[[program]]` table. Any keys before the first table header
    /// therefore belong to that program.
    tables: &'static str,
    /// TOML keys for the scenario's `[expect]` table.
    expect: &'static str,
    /// A text replacement `(from, to)` that makes the scenario miss the expectation.
    breaking_edit: (&'static str, &'static str),
    /// Text that the output must contain if the expectation is unmet. Empty for `tree`, whose
    /// message depends on the test.
    expected_text: &'static str,
}

/// The command of each scenario's program. It prints `leads` after 3 s and then keeps running.
const LONG_RUNNING_PROGRAM: &str = "['sh', '-c', 'sleep 3; echo leads; sleep 99']";
/// A text replacement that crashes client 2, which does the work, instead of the idle client 3.
const CRASH_ACTIVE_CLIENT: (&str, &str) = ("client_crash = [3]", "client_crash = [2]");
/// A text replacement that keeps the program from printing the line that starts its claim.
const PROGRAM_NEVER_CLAIMS: (&str, &str) = ("echo leads", "echo follows");

const KINDS: &[ExpectationKind] = &[
    ExpectationKind {
        name: "reach",
        tables: "[[op]]\nclient = 2\nat = '2s'\ndo = { create = '/a' }\n\
                 [[fault]]\nat = '3s'\ndo = { crash = 'leader' }\nfor = '1s'",
        expect: "reach = ['leader-link-broke']",
        breaking_edit: ("crash = 'leader' }\nfor = '1s'", "mark = true }"),
        expected_text: "leader-link-broke",
    },
    ExpectationKind {
        name: "examine",
        tables: "[[hold]]\nclient = 2\nat = '2s'\nlock = '/l'\nfor = '1s'",
        expect: "examine = ['mutual-exclusion']",
        breaking_edit: CRASH_ACTIVE_CLIENT,
        expected_text: "mutual-exclusion",
    },
    ExpectationKind {
        name: "every_trigger",
        tables: "[[fault]]\nlabel = 'late'\nat = '2s'\ndo = { client_pause = [2] }\nfor = '1s'",
        expect: "every_trigger = true",
        breaking_edit: CRASH_ACTIVE_CLIENT,
        expected_text: "never triggered: `",
    },
    ExpectationKind {
        name: "held by a client",
        tables: "[[op]]\nclient = 2\nat = '2s'\ndo = { create = '/a' }\nclaims = 'office'",
        expect: "held = { what = 'office', within = '3s' }",
        breaking_edit: CRASH_ACTIVE_CLIENT,
        expected_text: "\"office\"",
    },
    ExpectationKind {
        name: "held by a program",
        tables: "claims = { what = 'office', from = '^leads$' }",
        expect: "held = { what = 'office', within = '5s' }",
        breaking_edit: PROGRAM_NEVER_CLAIMS,
        expected_text: "\"office\"",
    },
    ExpectationKind {
        name: "tree with a node",
        tables: "[[op]]\nclient = 2\nat = '2s'\ndo = { create = '/a' }",
        expect: "tree = { '/a' = true, '/zookeeper' = true }",
        breaking_edit: CRASH_ACTIVE_CLIENT,
        expected_text: "",
    },
    ExpectationKind {
        name: "tree with data",
        tables: "[[op]]\nclient = 2\nat = '2s'\ndo = { create = '/a', data = 'x' }",
        expect: "tree = { '/a' = 'x' }",
        breaking_edit: CRASH_ACTIVE_CLIENT,
        expected_text: "",
    },
    ExpectationKind {
        name: "tree without a node",
        tables: "",
        expect: "tree = { '/a' = false }",
        breaking_edit: ("'/a'", "'/zookeeper'"),
        expected_text: "",
    },
    ExpectationKind {
        name: "worked_on_once",
        tables: "[[workload]]\nkind = 'locking-queue'\nclients = [2]",
        expect: "worked_on_once = true",
        breaking_edit: ("locking-queue", "registers"),
        expected_text: "`processed_once` was not evaluated",
    },
    ExpectationKind {
        name: "op",
        tables: "[[op]]\nclient = 2\nat = '2s'\ndo = { create = '/a' }",
        expect: "",
        breaking_edit: CRASH_ACTIVE_CLIENT,
        expected_text: "was never issued",
    },
    ExpectationKind {
        name: "op with expect",
        tables: "[[op]]\nclient = 2\nat = '2s'\ndo = { create = '/a' }\nexpect = ['ok', 'unsent']",
        expect: "",
        breaking_edit: CRASH_ACTIVE_CLIENT,
        expected_text: "ended as not invoked",
    },
    ExpectationKind {
        name: "op with claims",
        tables: "[[op]]\nclient = 2\nat = '2s'\ndo = { create = '/a' }\nclaims = 'office'",
        expect: "",
        breaking_edit: ("'/a'", "'/no/parent'"),
        expected_text: "no client ever claimed \"office\"",
    },
    ExpectationKind {
        name: "op with as_holder_of",
        tables: "[[op]]\nclient = 2\nat = '2s'\ndo = { create = '/a' }\nclaims = 'office'\n\
                 [[op]]\nclient = 2\nat = '3s'\ndo = { create = '/b' }\nas_holder_of = 'office'",
        expect: "",
        breaking_edit: ("'/a'", "'/no/parent'"),
        expected_text: "op-2",
    },
    ExpectationKind {
        name: "fault",
        tables: "[[fault]]\nlabel = 'late'\nat = '2s'\ndo = { client_pause = [2] }\nfor = '1s'",
        expect: "",
        breaking_edit: CRASH_ACTIVE_CLIENT,
        expected_text: "late",
    },
    ExpectationKind {
        name: "fault that is triggered",
        tables: "[[fault]]\nlabel = 'late'\nat = '2s'\ndo = { client_pause = [2] }\nfor = '1s'\n\
                 expect = 'triggered'",
        expect: "",
        breaking_edit: CRASH_ACTIVE_CLIENT,
        expected_text: "`late` was never triggered",
    },
    ExpectationKind {
        name: "fault that is never triggered",
        tables: "[[fault]]\nlabel = 'late'\nwhen = { send = 'SNAP', nth = 99 }\n\
                 do = { mark = true }\nexpect = 'never'",
        expect: "",
        breaking_edit: ("when = { send = 'SNAP', nth = 99 }", "at = '2s'"),
        expected_text: "`late` was ",
    },
    ExpectationKind {
        name: "hold",
        tables: "[[hold]]\nclient = 2\nat = '2s'\nelection = '/e'\nfor = '1s'",
        expect: "",
        breaking_edit: CRASH_ACTIVE_CLIENT,
        expected_text: "was never requested",
    },
    ExpectationKind {
        name: "hold of a claim",
        tables: "[[hold]]\nclient = 2\nat = '2s'\nclaim = 'office'\nfor = '1s'",
        expect: "",
        breaking_edit: CRASH_ACTIVE_CLIENT,
        expected_text: "was never requested",
    },
    ExpectationKind {
        name: "hold that is held",
        tables: "[[hold]]\nclient = 2\nat = '2s'\nlock = '/l'\nfor = '1s'\nexpect = 'held'",
        expect: "",
        breaking_edit: CRASH_ACTIVE_CLIENT,
        expected_text: "ended as never",
    },
    ExpectationKind {
        name: "hold that may never be held",
        tables: "[[hold]]\nclient = 2\nat = '2s'\nlock = '/l'\nfor = '1s'\n\
                 expect = ['held', 'never']",
        expect: "",
        breaking_edit: CRASH_ACTIVE_CLIENT,
        expected_text: "hold-1",
    },
    ExpectationKind {
        name: "claim",
        tables: "claims = { what = 'office', from = '^leads$' }",
        expect: "",
        breaking_edit: PROGRAM_NEVER_CLAIMS,
        expected_text: "no claim was held",
    },
    ExpectationKind {
        name: "claim named by its line",
        tables: "claims = { from = '^(?<what>leads)$', for = '1s' }",
        expect: "",
        breaking_edit: PROGRAM_NEVER_CLAIMS,
        expected_text: "no claim was held",
    },
    ExpectationKind {
        name: "claim with within",
        tables: "claims = { what = 'office', from = '^leads$', within = '5s' }",
        expect: "",
        breaking_edit: PROGRAM_NEVER_CLAIMS,
        expected_text: "\"office\"",
    },
];

impl ExpectationKind {
    /// Returns a complete scenario that meets this expectation.
    fn scenario(&self) -> String {
        let ExpectationKind { tables, expect, .. } = self;
        format!(
            "name = 'kind'\nclients = 3\nduration = '6s'\n\
             [[program]]\nname = 'app'\nrun = {LONG_RUNNING_PROGRAM}\n{tables}\n\
             [[fault]]\nat = '0s'\ndo = {{ client_crash = [3] }}\n\
             [expect]\n{expect}\n"
        )
    }

    /// Runs `command` on `scenario` with two seeds. Asserts that it succeeds exactly if `passes` is
    /// set, and that its output contains `expected_text`.
    fn assert(&self, command: &str, scenario: &str, passes: bool, expected_text: &str) {
        let test_dir = TestDir::new();
        fs::write(test_dir.path("kind.toml"), scenario).expect("the file is writable");
        let output = test_dir.run(&format!("{command} kind.toml --seeds 1..2"));
        let text = printed(&output);
        let case = format!("{}, {command}:\n{scenario}\n{text}", self.name);
        assert_eq!(output.status.success(), passes, "{case}");
        assert!(
            text.replace("\\\"", "\"").contains(expected_text),
            "{expected_text}: {case}"
        );
    }

    /// Calls [`ExpectationKind::assert`] for both `zabsim run` and `zabsim campaign`.
    fn assert_run_and_campaign(&self, scenario: &str, passes: bool, expected_text: &str) {
        for command in ["run --json", "campaign --no-shrink --jobs 1"] {
            self.assert(command, scenario, passes, expected_text);
        }
    }
}

/// Returns stdout followed by stderr.
fn printed(output: &Output) -> String {
    String::from_utf8_lossy(&[&output.stdout[..], &output.stderr].concat()).into_owned()
}

/// Replaces `from` with `to` in `text`. Panics if `from` does not occur.
fn replaced(text: &str, (from, to): (&str, &str)) -> String {
    assert!(text.contains(from), "{from} is not in {text}");
    text.replace(from, to)
}

/// The injected bug violates the check `calm`, which applies only while no fault is active. The bug
/// is therefore detected only if the fault `client_duplicate` ends when its connection closes.
#[test]
fn a_duplicate_connection_suspends_checks_only_until_it_closes() {
    let test_dir = TestDir::new();
    let scenario = include_str!("../../../bugs/fear-48.toml").to_string()
        + "[[fault]]\nat = '1s'\ndo = { client_duplicate = [1] }\n";
    fs::write(test_dir.path("idle.toml"), scenario).expect("the file is writable");
    test_dir.assert_exit(0, "run idle.toml --seed 1");
    let output = test_dir.run("run idle.toml --seed 1 --bug fear#48");
    let text = printed(&output);
    assert!(
        !output.status.success() && text.contains("calm at "),
        "{text}"
    );
}

#[test]
fn each_kind_of_expectation_passes_when_it_is_met() {
    for kind in KINDS {
        kind.assert_run_and_campaign(&kind.scenario(), true, "");
    }
}

#[test]
fn each_kind_of_expectation_fails_when_it_is_not_met() {
    for kind in KINDS {
        let expected_text = match kind.expected_text {
            "" => "in the final tree, /",
            expected_text => expected_text,
        };
        let scenario = replaced(&kind.scenario(), kind.breaking_edit);
        kind.assert_run_and_campaign(&scenario, false, expected_text);
    }
}

/// An injected bug stops the run in the first election. The scenario expects the verdict `fail`, so
/// the command can fail only because of the expectation under test.
#[test]
fn each_kind_of_expectation_fails_when_the_run_ends_early() {
    let halted = |kind: &ExpectationKind| {
        let scenario = kind.scenario();
        let scenario = replaced(
            &scenario,
            ("[[fault]]\nat = '0s'\ndo = { client_crash = [3] }", ""),
        );
        format!("bugs = ['epoch-promised-before-durable']\n{scenario}verdict = 'fail'\n")
    };
    VERDICT_ONLY.assert_run_and_campaign(&halted(&VERDICT_ONLY), true, "");
    for kind in KINDS {
        let expected_text = match kind.expected_text {
            "" => "`tree` was not evaluated",
            expected_text => expected_text,
        };
        kind.assert("run --json", &halted(kind), false, expected_text);
        kind.assert("campaign --no-shrink --jobs 1", &halted(kind), false, "");
    }
}

#[test]
fn each_kind_of_program_claim_fails_when_every_program_exits_early() {
    for kind in KINDS
        .iter()
        .filter(|kind| kind.tables.starts_with("claims"))
    {
        let exits = |command| replaced(&kind.scenario(), (LONG_RUNNING_PROGRAM, command));
        kind.assert_run_and_campaign(&exits("['true']"), false, kind.expected_text);
        let needs_holder = kind.scenario().contains("within");
        for command in ["['echo', 'leads']", "['sh', '-c', 'echo leads; sleep 7']"] {
            kind.assert_run_and_campaign(&exits(command), !needs_holder, "");
        }
    }
}

/// A missing program fails the command, even if the scenario expects a crash.
#[test]
fn each_kind_of_expectation_fails_when_no_program_starts() {
    for kind in KINDS.iter().chain([&VERDICT_ONLY]) {
        let scenario = replaced(
            &kind.scenario(),
            (LONG_RUNNING_PROGRAM, "['no-such-program']"),
        );
        for verdict in ["pass", "crashed"] {
            let scenario = format!("{scenario}verdict = '{verdict}'\n");
            kind.assert_run_and_campaign(&scenario, false, "no-such-program");
        }
    }
}

/// A scenario without explicit expectations. Only a wrong verdict or a failed program fails it.
const VERDICT_ONLY: ExpectationKind = ExpectationKind {
    name: "verdict",
    tables: "",
    expect: "",
    breaking_edit: ("", ""),
    expected_text: "",
};

#[test]
fn an_expected_verdict_fails_when_it_does_not_occur() {
    for verdict in ["fail", "stuck", "crashed"] {
        let scenario = format!("{}verdict = '{verdict}'\n", VERDICT_ONLY.scenario());
        VERDICT_ONLY.assert_run_and_campaign(&scenario, false, "no check was violated");
        let exits = replaced(&scenario, (LONG_RUNNING_PROGRAM, "['true']"));
        VERDICT_ONLY.assert_run_and_campaign(&exits, false, "no check was violated");
    }
    let crashes = replaced(
        &VERDICT_ONLY.scenario(),
        (LONG_RUNNING_PROGRAM, "['false']"),
    );
    VERDICT_ONLY.assert_run_and_campaign(&crashes, false, "exit code 1");
    VERDICT_ONLY.assert_run_and_campaign(&format!("{crashes}verdict = 'crashed'\n"), true, "");
}

/// Creates a directory that holds a case from `tests/data/verdicts` as `case.toml`.
fn dir_with_case(name: &str) -> TestDir {
    let test_dir = TestDir::new();
    let cases = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/data/verdicts");
    fs::copy(
        cases.join(format!("{name}.toml")),
        test_dir.path("case.toml"),
    )
    .expect("the file is copied");
    test_dir
}

#[test]
fn a_run_has_the_same_verdict_in_every_format() {
    for (name, verdict, reason) in [
        ("all-ended-early", Verdict::Fail, "every program had exited"),
        ("color", Verdict::Fail, "app-1 and app-2 both hold"),
        ("node-lost", Verdict::Fail, "/provider was deleted"),
        ("error-output-hidden", Verdict::Crashed, "exit code 1"),
    ] {
        let test_dir = dir_with_case(name);
        let (code, word) = (i32::from(verdict.exit_code()), verdict.word());
        let read = |file| fs::read_to_string(test_dir.path(file)).expect("the output exists");

        let text = printed(&test_dir.assert_exit(code, "run case.toml --out saved"));
        let line = format!("Verdict    {}", word.to_uppercase());
        assert!(text.contains(&line) && text.contains(reason), "{text}");
        let json = test_dir.assert_exit(code, "run case.toml --json").stdout;
        for json in [&json[..], read("saved/run.json").as_bytes()] {
            let report: RunReport = serde_json::from_slice(json).expect("a report");
            assert_eq!((report.verdict, report.as_expected()), (verdict, false));
        }
        let text = printed(&test_dir.assert_exit(0, "explain saved"));
        assert!(text.contains(reason), "{text}");

        let text = printed(&test_dir.assert_exit(code, "run case.toml --seeds 1..2"));
        assert!(text.contains(&format!("2 runs: 2 {word}")), "{text}");
        test_dir.assert_exit(
            code,
            "campaign case.toml --seeds 1..2 --no-shrink --out night",
        );
        let verdicts = test_dir.summary("night").verdicts;
        assert_eq!(Vec::from_iter(verdicts), [(word.to_string(), 2)], "{name}");
        let junit = read("night/junit.xml");
        assert!(junit.contains(&format!("type=\"{word}\"")), "{junit}");
        test_dir.assert_exit(0, "report night --out night.html");
        assert!(
            read("night.html").contains(&format!(">2 {word}<")),
            "{name}"
        );
    }
}

#[test]
fn the_last_error_lines_are_shown_with_the_verdict() {
    let text = printed(&dir_with_case("error-output-hidden").assert_exit(5, "run case.toml"));
    let (verdict, _) = text.split_once("Timeline").expect("a timeline");
    assert!(verdict.contains("no module named kazoo"), "{text}");
    assert!(
        verdict.contains(": 30\n") && !verdict.contains(": 20\n"),
        "{text}"
    );
}

#[test]
fn an_unissued_operation_only_warns_with_one_seed_but_is_undecided_with_several() {
    let test_dir = dir_with_case("op-of-a-dead-client");
    let warning = "1, { create = \"/config\" }) was never issued";
    for (code, command) in [
        (0, "run case.toml"),
        (0, "run case.toml --seeds 1..1"),
        (6, "run case.toml --seeds 1..3"),
        (6, "campaign case.toml --seeds 1..3 --out night"),
        (6, "campaign --resume --out night"),
    ] {
        let text = printed(&test_dir.assert_exit(code, command));
        assert!(text.contains(warning), "{command}: {text}");
    }
    let junit = fs::read_to_string(test_dir.path("night/junit.xml")).expect("the output exists");
    assert!(junit.contains("was never issued"), "{junit}");
    // An operation that is never issued counts only if there are several runs. Each shard
    // has one run, so the shards pass and only the merged result is undecided.
    for shard in [1, 2] {
        let command = format!("campaign case.toml --seeds 1..2 --shard {shard}/2 --out {shard}");
        test_dir.assert_exit(0, &command);
    }
    test_dir.assert_exit(6, "merge 1 2");
    test_dir.assert_exit(0, "report night --format sqlite");
}

#[test]
fn several_seeds_pass_if_at_least_one_issues_the_operation() {
    let test_dir = dir_with_case("op-of-a-dead-client");
    let scenario = fs::read_to_string(test_dir.path("case.toml")).expect("the file exists");
    let scenario = replaced(&scenario, ("clients = 1", "clients = 2"));
    let scenario = replaced(&scenario, ("client_crash = [1]", "client_crash = 'any'"));
    fs::write(test_dir.path("case.toml"), scenario).expect("the file is writable");
    let text = printed(&test_dir.assert_exit(0, "run case.toml --seeds 1..8 --json"));
    assert!(
        (1..8).contains(&text.matches("was never issued").count()),
        "{text}"
    );
    test_dir.assert_exit(0, "campaign case.toml --seeds 1..8");
}

#[test]
fn a_missed_expectation_shrinks_to_a_scenario_that_misses_only_that_one() {
    let test_dir = dir_with_case("node-lost");
    test_dir.assert_exit(1, "run case.toml --out saved");
    test_dir.assert_exit(0, "shrink saved --budget 150");
    let minimal =
        fs::read_to_string(test_dir.path("saved/minimal.toml")).expect("the output exists");
    assert!(
        minimal.contains("tree = { \"/provider\" = true }"),
        "{minimal}"
    );
    assert!(
        !minimal.contains("/kept") && !minimal.contains("{ crash"),
        "{minimal}"
    );
    let text = printed(&test_dir.assert_exit(1, "run saved/minimal.toml"));
    assert!(text.contains("/provider was deleted"), "{text}");
}

#[test]
fn missed_expectations_of_operations_and_holds_survive_shrinking() {
    let noise = "[[op]]\n\
        client = 1\n\
        at = '1s'\n\
        do = { create = '/noise' }\n\
        expect = 'ok'\n\
        [[hold]]\n\
        client = 1\n\
        at = '1s'\n\
        lock = '/noise-lock'\n\
        for = '1s'\n\
        expect = 'held'";
    for (tables, unmet) in [
        (
            "[[op]]\nclient = 2\nat = '2s'\ndo = { create = '/a' }\nexpect = 'NodeExists'",
            "ended as ok, expected NodeExists",
        ),
        (
            "[[hold]]\nclient = 2\nat = '2s'\nlock = '/l'\nfor = '1s'\nexpect = 'never'",
            "ended as held",
        ),
    ] {
        let test_dir = TestDir::new();
        let scenario = format!("name = 'x'\nclients = 2\nduration = '5s'\n{noise}\n{tables}\n");
        fs::write(test_dir.path("x.toml"), scenario).expect("the file is writable");
        test_dir.assert_exit(0, "shrink x.toml --budget 200 --out minimal.toml");
        let minimal = fs::read_to_string(test_dir.path("minimal.toml")).expect("the output exists");
        assert!(!minimal.contains("noise"), "{minimal}");
        let text = printed(&test_dir.assert_exit(1, "run minimal.toml"));
        assert!(text.contains(unmet), "{text}");
    }
}

#[test]
fn a_run_that_only_misses_coverage_is_not_shrunk() {
    let test_dir = TestDir::new();
    for expect in ["examine = ['mutual-exclusion']", "verdict = 'fail'"] {
        let scenario = format!("name = 'x'\nduration = '2s'\n[expect]\n{expect}\n");
        fs::write(test_dir.path("x.toml"), scenario).expect("the file is writable");
        test_dir.assert_rejected("shrink x.toml", "something did not happen");
    }
}

#[test]
fn a_program_that_restarts_counts_as_one_client() {
    let test_dir = TestDir::new();
    // A ConnectRequest for a new session with a timeout of 4 s.
    let connect = format!(
        "\\0\\0\\0\\x2c{}\\x0f\\xa0{}\\x10{}",
        "\\0".repeat(14),
        "\\0".repeat(11),
        "\\0".repeat(16)
    );
    let script = format!("exec 3<>/dev/tcp/s1/2181; printf \"{connect}\" >&3; sleep 99");
    let scenario = format!(
        "name = 'x'\nclients = 0\nduration = '8s'\n\
         [[program]]\nname = 'app'\nrun = ['bash', '-c', '{script}']\n\
         [[fault]]\nat = '3s'\ndo = {{ client_crash = 'app' }}\nfor = '1s'\n"
    );
    fs::write(test_dir.path("x.toml"), scenario).expect("the file is writable");
    let json = test_dir
        .assert_exit(0, "run x.toml --json --out saved")
        .stdout;
    let report: RunReport = serde_json::from_slice(&json).expect("a report");
    let history =
        fs::read_to_string(test_dir.path("saved/history.jsonl")).expect("the output exists");
    assert_eq!(history.matches("\"connected\"").count(), 2, "{history}");
    assert_eq!(report.clients, 1);
}

#[test]
fn a_campaign_runs_one_seed_however_short_its_time_limit() {
    let test_dir = dir_with_case("color");
    test_dir.assert_exit(1, "campaign case.toml --for 1ms --no-shrink --out night");
    assert!(test_dir.summary("night").runs > 0);
}

/// The command fails if a program's `claims.from` pattern never matches, or matches only as the
/// program exits. Another program's claim does not make up for that.
#[test]
fn each_program_must_hold_its_own_claim() {
    let test_dir = TestDir::new();
    let program = |name: &str, script: &str| {
        format!(
            "[[program]]\nname = '{name}'\nrun = ['sh', '-c', '{script}']\n\
             claims = {{ what = '{name}', from = '^lead$' }}\n"
        )
    };
    let leader = program("first", "echo lead; sleep 1");
    for (code, copies, script) in [
        (0, 1, "echo lead; sleep 1"),
        (6, 1, "echo LEAD; sleep 1"),
        // Like buffered output, this line arrives only when the program exits.
        (6, 2, "printf lead; sleep 1"),
    ] {
        let second = program("second", script);
        let scenario = format!("name = 'x'\nduration = '2s'\n{leader}{second}copies = {copies}");
        fs::write(test_dir.path("case.toml"), scenario).expect("the file is writable");
        let text = printed(&test_dir.assert_exit(code, "run case.toml --seeds 1..2"));
        assert_eq!(text.contains("no claim was held"), code == 6, "{text}");
    }
}
