//! Tests how campaigns group failures by fingerprint, recognize known failures and escape untrusted
//! text. A fingerprint identifies a failure independently of the seed. A *coarse* fingerprint comes
//! from an old campaign and could not be recomputed.

use crate::campaign::TestDir;
use std::collections::BTreeSet;
use std::fs;
use std::process::Output;

/// The directory of the campaigns that an earlier release (commit 4983420) saved.
const RELEASED: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../tests/data/released-4983420"
);

impl TestDir {
    /// Runs a campaign into `out`. Its scenario has one program, `app`, which runs `script`. `keys`
    /// is TOML to append to the program's table, and `options` has further command-line options.
    fn campaign_of(&self, script: &str, keys: &str, out: &str, options: &str) -> Output {
        let scenario = format!(
            "name = 'app'\nduration = '2s'\n[[program]]\nname = 'app'\n\
             run = ['sh', '-c', '''{script}''']\n{keys}"
        );
        fs::write(self.path("app.toml"), scenario).expect("the file is writable");
        self.run(&format!(
            "campaign app.toml --seeds 1..3 --jobs 1 --no-shrink --out {out} {options}"
        ))
    }

    /// Copies the files of a released campaign's directory, without its saved runs, to `old`.
    fn copy_released(&self, campaign: &str, files: &[&str]) {
        fs::create_dir_all(self.path("old")).expect("the directory is created");
        for file in files {
            let from = format!("{RELEASED}/{campaign}/{file}");
            fs::copy(from, self.path("old").join(file)).expect("the file is copied");
        }
    }

    /// Creates a link named `released` to the released data, which commands only read.
    fn link_released(&self) {
        std::os::unix::fs::symlink(RELEASED, self.path("released")).expect("the link is created");
    }
}

/// A script that crashes with a Python-style error.
const KEY_ERROR: &str = "echo 'KeyError: owner' >&2; exit 1";
/// Like [`KEY_ERROR`], after the script has met the expectation `WORKS`.
const LATE_KEY_ERROR: &str = "echo working; sleep 3; echo 'KeyError: owner' >&2; exit 1";
const WORKS: &str = "expect = [{ prints = 'working' }]";
/// TOML for two copies of a program, each of which claims NAME by printing `own NAME`.
const CLAIMS: &str = r"copies = 2
claims = { from = '^own (?<what>\w+)$', until = '^free$' }";

fn stdout(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

#[test]
fn each_error_exit_status_and_claim_has_its_own_fingerprint() {
    let test_dir = TestDir::new();
    let cases = [
        (KEY_ERROR, ""),
        ("echo 'KeyError: owner' >&2; exit 2", ""),
        ("echo 'KeyError: lease' >&2; exit 1", ""),
        ("echo 'FATAL: no owner'; exit 1", ""),
        ("echo warning >&2; echo FATAL disk; exit 1", ""),
        ("echo warning >&2; echo FATAL owner; exit 1", ""),
        ("echo ' ERROR disk' >&2; exit 1", ""),
        ("echo ' ERROR owner' >&2; exit 1", ""),
        ("echo ERROR disk >&2; sleep 2; echo bye >&2; exit 1", ""),
        ("echo ERROR owner >&2; sleep 2; echo bye >&2; exit 1", ""),
        ("echo AssertionError; echo ' at A.elect()'; exit 1", ""),
        ("echo AssertionError; echo ' at A.resign()'; exit 1", ""),
        // A known failure must not hide another one in the same run.
        (
            KEY_ERROR,
            "[[program]]\nname = 'other'\nrun = ['sh', '-c', 'sleep 1; exit 3']",
        ),
        ("true", "[expect]\ntree = { '/a' = true }"),
        ("true", "[expect]\ntree = { '/a' = true, '/b' = true }"),
        ("echo timeout at $(date +%N) >&2; exit 1", ""),
        (
            "echo bad lock $(date +%N)",
            "expect = [{ never_prints = 'bad' }]",
        ),
        ("echo bad queue", "expect = [{ never_prints = 'bad' }]"),
        ("echo own cache; sleep 1", CLAIMS),
        ("echo own shard1; sleep 1", CLAIMS),
        ("echo own shard2; sleep 1", CLAIMS),
    ];
    let mut fingerprints = BTreeSet::new();
    for (index, (script, keys)) in cases.into_iter().enumerate() {
        let out = format!("night-{index}");
        test_dir.campaign_of(script, keys, &out, "");
        let failures = test_dir.summary(&out).failures;
        let runs: Vec<u64> = failures.iter().map(|failure| failure.runs).collect();
        assert_eq!(runs, [3], "every seed fails in the same way: {failures:?}");
        assert!(
            fingerprints.insert(failures[0].fingerprint.clone()),
            "{script}"
        );
    }
}

#[test]
fn only_new_failures_fail_a_campaign_that_allows_known_ones() {
    let test_dir = TestDir::new();
    let code = |script, out, options| {
        test_dir
            .campaign_of(script, WORKS, out, options)
            .status
            .code()
    };
    assert_eq!(code(LATE_KEY_ERROR, "first", ""), Some(5));
    assert_eq!(code(LATE_KEY_ERROR, "marked", "--after first"), Some(5));
    assert_eq!(
        code(LATE_KEY_ERROR, "same", "--after first --allow-known"),
        Some(0)
    );
    assert_eq!(
        code(
            "echo working; sleep 3; exit 1",
            "other",
            "--after first --allow-known"
        ),
        Some(5)
    );
    test_dir.assert_exit(0, "merge same --after first --allow-known");
    test_dir.assert_exit(5, "merge same other --after first --allow-known");
    test_dir.assert_rejected("merge same --allow-known", "--after");
}

#[test]
fn later_failures_neither_split_a_group_nor_hide_in_it() {
    let test_dir = TestDir::new();
    let keys = "expect = [{ never_prints = 'lock' }, { never_prints = 'queue' }]";
    let after = |earlier| format!("--after {earlier} --allow-known");
    let code = |script, out, options: &str| {
        test_dir
            .campaign_of(script, keys, out, options)
            .status
            .code()
    };
    assert_eq!(code("echo lock", "one", ""), Some(1));
    assert_eq!(
        code("echo lock; sleep 1; echo queue", "both", &after("one")),
        Some(1)
    );
    let text = test_dir.printed(1, &format!("merge one both {}", after("one")));
    assert!(
        text.contains("One failure:") && text.contains("in 6 runs"),
        "{text}"
    );
    assert!(text.contains("With      app printed \"queue\""), "{text}");
    test_dir.assert_exit(1, "merge one both --out all");
    assert_eq!(
        code("echo queue; sleep 1; echo lock", "swapped", &after("all")),
        Some(0)
    );
    let text = test_dir.printed(1, "merge all swapped");
    assert!(
        text.contains("2 distinct failures") && !text.contains("With "),
        "{text}"
    );
}

#[test]
fn an_overlap_is_one_failure_whoever_came_first_and_however_it_ended() {
    let test_dir = TestDir::new();
    let claims = "claims = { what = 'lock', from = '^own', until = '^free' }";
    let keys = format!(
        "{claims}\n[[program]]\nname = 'other'\nrun = ['sh', '-c', 'sleep 0.5; echo own; sleep 999']\n{claims}"
    );
    test_dir.campaign_of("echo own; sleep 999", &keys, "first", "");
    test_dir.campaign_of(
        "sleep 1; echo own; sleep 0.5; echo free",
        &keys,
        "second",
        "",
    );
    let text = test_dir.printed(1, "merge first second");
    assert!(text.contains("one-holder (fail), in 6 runs"), "{text}");
}

#[test]
fn failures_of_a_released_campaign_are_recognized() {
    let test_dir = TestDir::new();
    test_dir.link_released();
    let after = "--after released/programs --allow-known";
    for (script, keys, out, code) in [
        (LATE_KEY_ERROR, WORKS, "crash", 0),
        (
            &LATE_KEY_ERROR.replace("Key", "Value"),
            WORKS,
            "other-crash",
            5,
        ),
        ("echo own cache; sleep 1", CLAIMS, "claim", 0),
        ("echo own lease; sleep 1", CLAIMS, "other-claim", 1),
    ] {
        let output = test_dir.campaign_of(script, keys, out, after);
        assert_eq!(output.status.code(), Some(code), "{out}: {output:?}");
    }
    // The released campaign has three crashed runs. Recomputing a crash's fingerprint needs the
    // program's error output, which only a saved run has. Only one of the three runs was saved, so
    // the other two keep a coarse fingerprint.
    for (merged, inputs) in [("all", "released/programs crash claim"), ("again", "all")] {
        let output = test_dir.assert_exit(1, &format!("merge {inputs} --out {merged}"));
        let failures = test_dir.summary(merged).failures;
        let found = failures
            .iter()
            .map(|one| (&*one.check, one.runs, one.is_coarse()));
        assert_eq!(
            found.collect::<Vec<_>>(),
            [
                ("one-holder", 6, false),
                ("program", 4, false),
                ("program", 2, true)
            ]
        );
        assert_eq!(stdout(&output).matches("Coarse fingerprint").count(), 1);
    }
}

#[test]
fn a_coarse_match_is_labeled_and_stays_new() {
    let test_dir = TestDir::new();
    test_dir.copy_released("programs", &["summary.json", "campaign.jsonl"]);
    let output = test_dir.campaign_of(LATE_KEY_ERROR, WORKS, "night", "--after old --allow-known");
    assert_eq!(output.status.code(), Some(5), "{output:?}");
    let text = fs::read_to_string(test_dir.path("night/summary.txt")).expect("a summary");
    for text in [text, stdout(&output)] {
        assert!(text.contains("coarse match"), "{text}");
    }
    test_dir.assert_exit(5, "merge old --after old --allow-known");
}

#[test]
fn a_released_summary_alone_identifies_a_violated_invariant() {
    let test_dir = TestDir::new();
    test_dir.link_released();
    test_dir.copy_released("campaign", &["summary.json"]);
    let campaign = "campaign released/small.toml --seeds 42..42 --bug ZOOKEEPER-962 --no-shrink";
    test_dir.assert_exit(
        0,
        &format!("{campaign} --out night --after old --allow-known"),
    );
    assert_eq!(test_dir.summary("night").failures.len(), 1);
}

#[test]
fn text_from_scenarios_and_programs_is_escaped_in_every_output() {
    let test_dir = TestDir::new();
    let label = r#"name = "l\uFFFE"
        [[fault]]
        label = "a\u001b[31m\u009b\n::error::x ##[error]y ##vso[z]\uFFFF"
        at = "2s"
        do = { crash = "leader" }
        expect = "never""#;
    fs::write(test_dir.path("label\u{fffe}\u{1b}.toml"), label).expect("the file is writable");
    let script = r#"printf "lead \357\277\277 \033[31m ##[error]\n"; sleep 2"#;
    let claims = "copies = 2\nclaims = { what = 'office', from = '^lead' }";
    let outputs = [
        test_dir.campaign_of(script, claims, "program", ""),
        test_dir.assert_exit(
            1,
            "campaign label\u{fffe}\u{1b}.toml --seeds 1..1 --no-shrink --out label",
        ),
        test_dir.assert_exit(1, "merge program label --out merged"),
        test_dir.assert_exit(1, "merge merged --json"),
        test_dir.assert_exit(0, "report merged"),
    ];
    let streams = outputs
        .into_iter()
        .flat_map(|output| [output.stdout, output.stderr]);
    let mut texts: Vec<String> = streams
        .map(|bytes| String::from_utf8(bytes).expect("a valid string"))
        .collect();
    for dir in ["program", "label", "merged"] {
        assert!(!test_dir.summary(dir).failures.is_empty(), "{dir}");
        for file in ["summary.txt", "summary.json", "junit.xml"] {
            let text =
                fs::read_to_string(test_dir.path(dir).join(file)).expect("the output exists");
            assert!(
                file == "summary.json" || !text.contains("cargo run"),
                "{text}"
            );
            texts.push(text);
        }
    }
    for text in texts {
        let is_unsafe = |c: char| (c.is_control() && c != '\n') || "\u{fffe}\u{ffff}".contains(c);
        assert!(!text.contains(is_unsafe), "{text:?}");
        assert!(!text.contains("##[") && !text.contains("##vso["), "{text}");
        assert!(
            !text.lines().any(|line| line.trim_start().starts_with("::")),
            "{text}"
        );
    }
}
