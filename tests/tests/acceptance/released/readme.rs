//! Tests the commands, the scenario and the Rust tests in the README of the released commit
//! 2759423.

use std::path::{Path, PathBuf};
use zabsim_scenarios::command::parse;
use zabsim_scenarios::format::Scenario;
use zabsim_scenarios::library;
use zabsim_scenarios::runner::run_scenario;
use zabsim_tests::zabsim;

const COMMANDS: &str = include_str!("../../../data/released/readme-commands.txt");
const SCENARIO: &str = include_str!("../../../data/released/readme-scenario.toml");
const EVERY_KEY: &str = include_str!("../../../data/released/format.toml");

/// The README's tests, compiled and run unchanged.
mod tests_in_a_users_project {
    include!("../../../data/released/readme-tests.rs");
}

/// Returns the arguments of each `cargo run --release -- …` line.
fn commands() -> Vec<Vec<&'static str>> {
    let calls = COMMANDS.lines().filter_map(|line| {
        let call = line.strip_prefix("cargo run --release -- ")?;
        let call = call.split_once(" #").map_or(call, |(call, _)| call);
        let arguments = call.split_whitespace();
        Some(arguments.map(|word| word.trim_matches('\'')).collect())
    });
    calls.collect()
}

#[test]
fn every_command_parses() {
    let commands = commands();
    assert_eq!(commands.len(), 50);
    for command in commands {
        let arguments = ["zabsim"].iter().chain(&command);
        parse(arguments.map(Into::into)).unwrap_or_else(|error| panic!("{command:?}: {error}"));
        if let ["run", name, ..] = command[..]
            && !name.ends_with(".toml")
        {
            library::find(name).unwrap_or_else(|error| panic!("{error}"));
        }
    }
}

/// Runs those README commands that finish quickly, in order. Running a scenario by its name alone
/// is skipped, because `library.rs` covers that.
#[test]
fn the_quick_commands_exit_as_expected() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let (mut saved, other) = (dir.path().join("saved-0"), dir.path().join("other"));
    let other = other.to_str().expect("a UTF-8 path");
    assert_eq!(
        zabsim(["run", "standard", "--seed", "2", "--out", other]).code,
        0
    );
    let mut executed_count = 0;
    for (index, command) in commands().into_iter().enumerate() {
        let is_quick = match command[..] {
            ["run", _] | ["run", _, "--seeds", ..] => false,
            [
                "run" | "list" | "replay" | "explain" | "diff" | "report" | "conform",
                ..,
            ] => true,
            ["bugs"] => true,
            ["check", history, ..] => history.starts_with("saved/"),
            _ => false,
        };
        if !is_quick {
            continue;
        }
        if command.contains(&"--out") {
            saved = dir.path().join(format!("saved-{index}"));
        }
        let resolve = |word: &&str| -> PathBuf {
            match *word {
                "saved" => saved.clone(),
                "saved/history.jsonl" => saved.join("history.jsonl"),
                "other" => other.into(),
                "my-scenario.toml" => root.join("tests/data/released/readme-scenario.toml"),
                file if file.contains('/') => root.join(file),
                word => word.into(),
            }
        };
        let ran = zabsim(command.iter().map(resolve));
        // `diff`, a run with an injected bug and `check` of that run's history exit with 1.
        let exits_with_one =
            command[0] == "diff" || command[0] == "check" || command.contains(&"--bug");
        let expected = u8::from(exits_with_one);
        assert_eq!(ran.code, expected, "{command:?}: {}{}", ran.out, ran.err);
        executed_count += 1;
    }
    assert!(
        executed_count >= 15,
        "only {executed_count} commands were run"
    );
}

#[test]
fn the_scenario_runs_as_it_expects() {
    let scenario =
        Scenario::parse("readme-scenario.toml", SCENARIO).expect("the released scenario parses");
    let report = run_scenario(&scenario, "readme-scenario.toml", 1, false).report;
    assert_eq!(report.unmet, Vec::<String>::new());
}

/// The released `format.toml` has every key, fault, trigger and operation.
#[test]
fn every_key_of_a_scenario_parses() {
    let scenario = Scenario::parse("format.toml", EVERY_KEY).expect("the released scenario parses");
    let written = scenario.to_toml();
    let again = Scenario::parse("written", &written).expect("the serialized scenario parses");
    assert_eq!(scenario, again, "{written}");
}
