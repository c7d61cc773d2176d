//! Adapts clap's output: groups the commands in `--help`, and gives usage errors a `hint:` line.

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Arg, Command};
use std::ffi::OsString;

/// The headings of `zabsim --help` with their commands, in display order.
const GROUPS: [(&str, &[&str]); 6] = [
    (
        "Run scenarios",
        &[
            "init", "run", "campaign", "search", "merge", "list", "complete",
        ],
    ),
    (
        "Debug a failure",
        &[
            "explain", "logs", "report", "shrink", "replay", "debug", "diff",
        ],
    ),
    ("Check a fix", &["verify", "adopt"]),
    (
        "Test external clients and live ensembles",
        &[
            "serve", "control", "load", "record", "check", "inspect", "certs",
        ],
    ),
    ("Test a server implementation", &["compare", "conform"]),
    ("Maintainer tools", &["bugs", "explore"]),
];

/// Lists the subcommands under [`GROUPS`]. clap itself supports only one heading for them.
pub(super) fn with_groups(command: Command) -> Command {
    let mut template = String::from("{about-with-newline}\n{usage-heading} {usage}\n");
    for (heading, names) in GROUPS {
        template += &format!("\n{heading}:\n");
        for name in names {
            let about = command.find_subcommand(name).and_then(Command::get_about);
            let about = about.expect("every grouped command has a description");
            template += &format!("  {name:<8}  {about}\n");
        }
    }
    command.help_template(template + "\nOptions:\n{options}{after-help}")
}

/// Renders the usage error of a command line with clap's advice as `hint:` lines, like any other
/// error.
pub(super) fn usage_error(error: &clap::Error, command: &Command, line: &[OsString]) -> String {
    let mut text = error.render().to_string();
    if error.kind() == ErrorKind::UnknownArgument
        && let Some(ContextValue::String(word)) = error.get(ContextKind::InvalidArg)
        && !word.starts_with('-')
    {
        text += "hint: pass one path or name at a time\n";
        let selected = line.iter().find_map(|word| command.find_subcommand(word));
        if selected.is_some_and(|it| it.get_arguments().any(Arg::is_last_set)) {
            text += "hint: put a program's command line after `--`\n";
        }
    }
    text.replace("\n  tip: ", "\nhint: ")
        .replace("\nFor more information, ", "\nhint: for more information, ")
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_a_command_that_takes_a_program_suggests_the_separator() {
        for (name, takes_program) in [("init", true), ("explain", false)] {
            let line = ["zabsim", name, "python3", "app.py"].map(std::ffi::OsString::from);
            let error = crate::command::parse(line).unwrap_err();
            assert!(error.to_string().contains("hint: pass one path"), "{error}");
            assert_eq!(
                error.to_string().contains("after `--`"),
                takes_program,
                "{error}"
            );
        }
    }
}
