//! Tests that a campaign has one entry for each bug, and that accepting one is narrow.

use super::*;

/// Two copies of a program that take turns, unless a pause delays the first.
const LEADER: &str = r#"
name = "leader"
servers = 0
duration = "40s"

[[program]]
name = "app"
run = ["sh", "-c", "sleep $((5 * {host.index})); echo leads; sleep 3; sleep DELAY; echo resigns; sleep 99"]
copies = 2
claims = { what = "leader", from = "leads", until = "resigns" }

[[fault]]
at = "6s"
do = { pause = "app-1" }
for = "5s"
"#;

fn shell(script: &str, keys: &str) -> String {
    format!(
        "name = 'app'\nservers = 0\nduration = '10s'\n[[program]]\nname = 'app'\n\
         run = ['sh', '-c', '''{script}''']\n{keys}"
    )
}

/// Returns the `[[accept]]` entry in a command's output.
fn entry_in(output: &str) -> &str {
    let entry = &output[output.find("[[accept]]").expect("an entry")..];
    &entry[..entry.find("acceptable\"").expect("a reason") + "acceptable\"".len()]
}

#[test]
fn random_names_split_no_bug_and_other_words_do() {
    let test_dir = TestDir::new();
    let campaign = |code, message: &str, options: &str| {
        // A program that fails before it has done any work is never a known failure.
        let script = format!(
            "echo leads; sleep 3; d=$(mktemp -d); echo {message} $d/settings ${{d##*.}}x >&2; exit 1"
        );
        let claims = "claims = { what = 'leader', from = 'leads' }";
        test_dir.write_file("app.toml", &shell(&script, claims));
        test_dir.printed(
            code,
            &format!("campaign app.toml --jobs 1 --no-shrink {options}"),
        )
    };
    let text = campaign(5, "cannot read", "--seeds 1..8 --out first");
    assert!(
        text.contains("\n1. app exited with code 1: 'cannot read settings *'\n"),
        "{text}"
    );
    assert_eq!(test_dir.summary("first").failures.len(), 1, "{text}");
    let later = "--seeds 9..16 --after first --allow-known";
    campaign(0, "cannot read", later);
    campaign(5, "cannot parse", later);
}

#[test]
fn the_claims_of_one_declaration_are_one_bug() {
    let test_dir = TestDir::new();
    let script = "sleep {host.index}; for p in $(shuf -e orders emails); do echo got $p; sleep 1; done; sleep 99";
    test_dir.write_file(
        "app.toml",
        &shell(
            script,
            "copies = 2\nclaims = { from = 'got (?<what>\\w+)' }",
        ),
    );
    let text = test_dir.printed(1, "campaign app.toml --seeds 1..8 --cold --no-shrink");
    assert!(
        text.contains("1 failure in 8 runs") && text.contains("Claims    emails, orders\n"),
        "{text}"
    );
}

#[test]
fn a_suggested_entry_covers_no_longer_overlap_and_no_other_behavior() {
    let test_dir = TestDir::new();
    let run = |code, delay: &str, entry: &str| {
        test_dir.write_file("app.toml", &(LEADER.replace("DELAY", delay) + entry));
        test_dir.printed(code, "run app.toml --out saved")
    };
    run(1, "0.4", "");
    let explanation = test_dir.printed(0, "explain saved");
    let entry = entry_in(&explanation);
    assert!(
        entry.contains("briefly after a pause\"\nat_most = \"500ms\""),
        "{explanation}"
    );
    run(0, "0.3", entry);
    assert!(run(1, "0.9", entry).contains("briefly after a pause"));
    assert!(run(1, "20", &entry.replace("500ms", "1h")).contains("long after a pause"));
}

#[test]
fn a_passing_campaign_is_brief_and_states_promises() {
    let test_dir = TestDir::new();
    test_dir.write_file(
        "app.toml",
        &shell(
            "echo own; sleep 99",
            "claims = { what = 'lock', from = 'own' }",
        ),
    );
    let campaign =
        |options| test_dir.printed(0, &format!("campaign app.toml --seeds 1..2 {options}"));
    let text = campaign("");
    assert!(
        text.lines().count() <= 6 && text.contains("no claim has two holders"),
        "{text}"
    );
    assert!(campaign("-v").contains("Verdicts   2 pass"));
}

#[test]
fn a_known_bug_that_lasts_longer_is_new() {
    let test_dir = TestDir::new();
    let campaign = |code, delay: &str, options: &str| {
        test_dir.write_file("app.toml", &LEADER.replace("DELAY", delay));
        let options = format!("--seeds 1..1 --no-shrink {options}");
        test_dir.printed(code, &format!("campaign app.toml {options}"))
    };
    campaign(1, "0.3", "--out first");
    campaign(0, "0.4", "--after first --allow-known");
    let text = campaign(1, "0.9", "--after first --allow-known");
    assert!(text.contains("the earlier campaigns allow 500ms"), "{text}");
}

#[test]
fn a_known_overlap_that_outlasts_its_run_is_new() {
    let test_dir = TestDir::new();
    let campaign = |code, hold_s: u32, options: &str| {
        let text = format!(
            "name = 'leader'\nservers = 0\nduration = '300s'\n[[program]]\nname = 'app'\ncopies = 2\n\
             run = ['sh', '-c', 'sleep 1; echo leads; sleep {hold_s}; echo resigns; sleep 999']\n\
             claims = {{ what = 'leader', from = 'leads', until = 'resigns' }}"
        );
        test_dir.write_file("app.toml", &text);
        let options = format!("--seeds 2..2 --no-shrink {options}");
        test_dir.printed(code, &format!("campaign app.toml {options}"))
    };
    campaign(1, 26, "--out first");
    let text = campaign(1, 250, "--after first --allow-known");
    assert!(text.contains("the earlier campaigns allow 50s"), "{text}");
}

#[test]
fn a_suggested_entry_accepts_the_runs_with_each_trigger() {
    let test_dir = TestDir::new();
    let program = shell(
        "[ -e started ] && echo wrong; touch started; sync; sleep 4; [ $(od -An -N1 -tu1 /dev/urandom) -ge 128 ] || echo wrong; sleep 99",
        "restart = '1s'\nexpect = [{ never_prints = 'wrong' }]\n\
         [[fault]]\nat = '1s'\ndo = { pause = 'app' }\nfor = '1s'\n\
         [[fault]]\nat = '45s'\ndo = { crash = 'app' }\nfor = '1s'\n",
    );
    let program = program.replace("'10s'", "'50s'");
    test_dir.write_file("app.toml", &program);
    let campaign = "campaign app.toml --seeds 1..6 --no-shrink";
    let text = test_dir.printed(1, campaign);
    assert!(text.contains("app was paused ("), "{text}");
    test_dir.write_file("app.toml", &(program + entry_in(&text)));
    test_dir.assert_exit(0, campaign);
}

#[test]
fn two_bugs_with_one_fingerprint_have_their_own_ids() {
    let test_dir = TestDir::new();
    let [brief, long] = ["0.4", "20"].map(|delay| {
        test_dir.write_file("app.toml", &LEADER.replace("DELAY", delay));
        let text = test_dir.printed(
            1,
            &format!("campaign app.toml --seeds 1..1 --no-shrink --out {delay}"),
        );
        let summary = test_dir.summary(delay);
        let id = summary.bug_id(&summary.failures[0]);
        assert!(text.contains(&format!("; bug {id}\n")), "{text}");
        id
    });
    assert_ne!(brief, long);
}
