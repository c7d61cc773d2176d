//! Adapts clap's output: groups the commands in `--help`, and gives usage errors a `hint:` line.

use clap::Command;
use clap::error::{ContextKind, ContextValue, ErrorKind};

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

/// Renders a usage error with clap's advice as `hint:` lines, like any other error.
pub(super) fn usage_error(error: &clap::Error) -> String {
    let mut text = error.render().to_string();
    if error.kind() == ErrorKind::UnknownArgument
        && let Some(ContextValue::String(word)) = error.get(ContextKind::InvalidArg)
        && !word.starts_with('-')
    {
        text += "hint: pass one path or name at a time\n";
        let usage = error.get(ContextKind::Usage).map(ToString::to_string);
        if usage.is_some_and(|usage| usage.contains("-- <")) {
            text += "hint: put a program's command line after `--`\n";
        }
    }
    text.replace("\n  tip: ", "\nhint: ")
        .replace("\nFor more information, ", "\nhint: for more information, ")
}
