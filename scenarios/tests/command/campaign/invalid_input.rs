//! Tests the errors for invalid campaign options and directories.

use super::*;

#[test]
fn resuming_requires_the_original_scenario_options_and_build() {
    let test_dir = TestDir::new();
    let campaign = "campaign small.toml --seeds 1..4 --out one";
    test_dir.assert_exit(0, campaign);
    test_dir.assert_rejected(
        campaign,
        "already contains a campaign\nhint: continue it with --resume",
    );
    let resume = "campaign --resume --out one";
    let output = test_dir.assert_exit(0, resume);
    let printed_text = String::from_utf8_lossy(&output.stderr).to_string();
    assert!(
        printed_text.contains("has already finished all 4 runs"),
        "{printed_text}"
    );
    assert_eq!(
        test_dir.seeds("one").len(),
        4,
        "there was nothing left to do"
    );
    test_dir.assert_rejected(
        "campaign --resume --out oen",
        "oen has no campaign to resume (No such file",
    );
    assert!(!test_dir.path("oen").exists());
    fs::create_dir(test_dir.path("other")).expect("the directory is created");
    fs::write(test_dir.path("other/notes.txt"), "").expect("the file is writable");
    test_dir.assert_rejected(
        "campaign small.toml --resume --out other",
        "(it contains notes.txt)",
    );
    fs::write(test_dir.path("other/campaign.lock"), "").expect("the file is writable");
    test_dir.assert_rejected(
        "campaign --resume --out other",
        "killed before it started\nhint: repeat the original command",
    );
    test_dir.assert_exit(0, "campaign small.toml --seeds 1..2 --resume --out other");
    test_dir.assert_exit(0, "campaign small.toml --for 1s --out timed");
    let output = test_dir.assert_exit(0, "campaign --resume --out timed");
    let printed_text = String::from_utf8_lossy(&output.stderr).to_string();
    assert!(
        printed_text.contains("its time limit was 1s"),
        "{printed_text}"
    );
    let other_seeds = "its seed range is 1..4, not 1..5";
    test_dir.assert_rejected(
        "campaign small.toml --seeds 1..5 --out one --resume",
        other_seeds,
    );
    test_dir.assert_rejected(
        "campaign standard --out one --resume",
        "it runs small.toml, not standard",
    );
    fs::write(
        test_dir.path("small.toml"),
        SMALL.replace("servers = 3", "servers = 5"),
    )
    .expect("the file is writable");
    let other_servers = "was `servers = 3` and is now `servers = 5`";
    test_dir.assert_rejected("campaign small.toml --out one --resume", other_servers);
    let journal = test_dir.path("one/campaign.jsonl");
    let text = fs::read_to_string(&journal).expect("a journal");
    let commit = text.split("\"commit\":\"").nth(1).expect("a commit");
    let commit = &commit[..commit.find('"').expect("a closing quote")];
    fs::write(&journal, text.replace(commit, "f00")).expect("the file is writable");
    test_dir.assert_rejected(resume, "its commit is f00, not");
    fs::write(&journal, "{}\n").expect("the file is writable");
    test_dir.assert_rejected(resume, "campaign.jsonl:1: invalid journal line");
}

#[test]
fn a_directory_in_use_is_refused() {
    let test_dir = TestDir::new();
    let mut first = test_dir.start("campaign small.toml --for 1h --out one");
    let journal = test_dir.path("one").join("campaign.jsonl");
    wait_until(|| journal.exists());
    test_dir.assert_rejected(
        "campaign small.toml --out one --resume",
        "in use by another campaign",
    );
    first.kill().expect("the child process exists");
    first.wait().expect("the process exits");
}

#[test]
fn invalid_options_are_rejected_with_the_allowed_values() {
    let test_dir = TestDir::new();
    fs::write(test_dir.path("file"), "no directory").expect("the file is writable");
    for (arguments, reason) in [
        (
            "campaign small.toml --seeds 9..1",
            "the seed range 9..1 is empty",
        ),
        ("campaign small.toml --seeds 1", "invalid seed range"),
        (
            "campaign small.toml --for never",
            "invalid duration \"never\" for --for",
        ),
        ("campaign small.toml --for 0s", "longer than zero"),
        ("campaign small.toml --shard 5/4", "invalid shard \"5/4\""),
        ("campaign small.toml --jobs 0", "0"),
        ("campaign small.toml --recheck 101%", "from 0% to 100%"),
        (
            "campaign small.toml small.toml",
            "duplicate scenario small.toml",
        ),
        ("campaign no-such-scenario", "no such scenario or file"),
        (
            "campaign small.toml --out file/below",
            "cannot create file/below",
        ),
        ("campaign --resume", "there is no campaign in campaigns/"),
        (
            "campaign small.toml --keep-going --fail-fast",
            "cannot be used with",
        ),
        ("merge nowhere", "cannot read nowhere"),
        ("merge file", "file:1: "),
    ] {
        if arguments == "merge file" {
            fs::write(test_dir.path("file"), "no journal\n").expect("the file is writable");
        }
        test_dir.assert_rejected(arguments, reason);
    }
}

/// These problems must be reported at startup, because finding them at the end would waste the
/// campaign's runs.
#[test]
fn an_unusable_corpus_or_directory_is_rejected_at_startup() {
    let test_dir = TestDir::new();
    fs::write(test_dir.path("file"), "precious").expect("the file is writable");
    test_dir.assert_rejected(
        "campaign swarm --seeds 1..2 --corpus file/x --out a",
        "file/x",
    );
    fs::create_dir(test_dir.path("b")).expect("the directory is created");
    fs::write(test_dir.path("b").join("summary.json"), "precious").expect("the file is writable");
    test_dir.assert_rejected(
        "campaign small.toml --seeds 1..2 --out b",
        "summary.json already exists and is not a file that zabsim wrote",
    );
    let existing =
        fs::read_to_string(test_dir.path("b").join("summary.json")).expect("the file exists");
    assert_eq!(existing, "precious");
    test_dir.assert_rejected(
        "campaign small.toml --seeds 1..3 --shard 4/4 --out c",
        "nothing to run",
    );
    assert!(!test_dir.path("c").exists());
}
