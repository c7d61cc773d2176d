//! Tests the conventions that all commands share: help, error format and flag aliases.

use super::*;

/// Splits `line` at spaces, and prepends the program name.
fn arguments(line: &str) -> impl Iterator<Item = OsString> {
    ["zabsim"]
        .into_iter()
        .chain(line.split(' '))
        .map(Into::into)
}

/// Runs the command `line` in this process. Returns the exit code, stdout and stderr.
fn zabsim(line: &str) -> (u8, String, String) {
    let (mut out, mut err) = (Vec::new(), Vec::new());
    let code = run_with(arguments(line), &mut Output::new(&mut out, &mut err));
    let text = |bytes| String::from_utf8(bytes).expect("valid UTF-8");
    (code, text(out), text(err))
}

#[test]
fn the_help_lists_each_visible_command_once_with_maintainer_tools_last() {
    let (_, help, _) = zabsim("--help");
    let (groups, _) = help.split_once("\nOptions:").expect("an options section");
    for command in Arguments::command().get_subcommands() {
        let entry = format!("\n  {} ", command.get_name());
        let expected = usize::from(!command.is_hide_set());
        assert_eq!(groups.matches(&entry).count(), expected, "{entry}");
    }
    let last_heading = groups.lines().rfind(|line| line.ends_with(':'));
    assert_eq!(last_heading, Some("Maintainer tools:"));
}

#[test]
fn errors_state_the_problem_and_give_a_hint() {
    for line in [
        "rnu",
        "run",
        "run no-such-scenario",
        "run standard --seed x",
        "campaign --for 5",
        "check missing.edn",
        "replay missing.json",
        "bugs check no-such-bug",
        "explore --bug no-such-bug",
        "explore --crashes 10",
        "explore --replay missing.json",
        "explore --replay missing.json --crashes 1",
    ] {
        let (code, out, err) = zabsim(line);
        assert_eq!((code, out.as_str()), (USAGE, ""), "{line}");
        assert!(err.starts_with("error: "), "{line}: {err}");
        assert!(err.contains("\nhint: "), "{line}: {err}");
    }
}

#[test]
fn explore_saves_and_replays_a_counterexample() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let file = directory.path().join("counterexample.json");
    let file = file.display();
    let small = "explore --transactions 0 --crashes 0";
    assert_eq!(zabsim(small).0, 0);
    assert_eq!(zabsim(&format!("{small} --max-states 10")).0, 6);
    assert_eq!(zabsim(&format!("{small} --bug fear#6 --out {file}")).0, 1);
    let (code, out, _) = zabsim(&format!("explore --replay {file}"));
    assert_eq!(code, 1, "{out}");
    assert!(out.contains("\nreproduced: "), "{out}");
}
