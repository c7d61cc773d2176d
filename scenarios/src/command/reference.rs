//! Generates the reference pages of the manual from the code, and tests that they are current.
//!
//! Each page in `docs/reference` has a hand-written introduction and a region between two marker
//! comments. With `INSTA_UPDATE=always`, the tests rewrite that region instead of comparing it.

use super::Arguments;
use super::list::lists;
use crate::bug_catalog::results::{FILE, Results};
use crate::bug_catalog::table;
use clap::{Arg, Command, CommandFactory};
use std::fs;
use std::path::Path;
use zabsim_format::format::spelling::EVERY_KEY;
use zabsim_simulator::spec::action_table::{Presence, Row};
use zabsim_simulator::spec::{Action, ProgramFault};

/// The root of the repository.
const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
/// The marker line before a page's generated region.
const BEGIN: &str = "<!-- BEGIN GENERATED: edit the code, not this text -->";
/// The marker line after a page's generated region.
const END: &str = "<!-- END GENERATED -->";

/// Fails if `regenerate` changes the page, or rewrites the page under `INSTA_UPDATE=always`.
fn assert_current(name: &str, regenerate: impl FnOnce(&str) -> String) {
    let path = Path::new(ROOT).join("docs/reference").join(name);
    let stored = fs::read_to_string(&path).expect("the page exists");
    let current = regenerate(&stored);
    if std::env::var_os("INSTA_UPDATE").is_some_and(|mode| mode == "always") {
        return fs::write(&path, current).expect("the page is writable");
    }
    assert!(
        stored == current,
        "docs/reference/{name} is outdated\n\
         hint: run `INSTA_UPDATE=always cargo test -p zabsim-scenarios --lib reference`"
    );
}

/// Returns `page` with `content` between its markers.
fn splice(page: &str, content: &str) -> String {
    let (before, rest) = page.split_once(BEGIN).expect("a begin marker");
    let (_, after) = rest.split_once(END).expect("an end marker");
    format!("{before}{BEGIN}\n\n{}\n\n{END}{after}", content.trim())
}

/// Joins the lines of `text` and escapes what Markdown would interpret outside code spans.
fn escape(text: &str) -> String {
    let mut escaped = String::new();
    let mut in_code = false;
    for character in text
        .split_whitespace()
        .collect::<Vec<_>>()
        .join(" ")
        .chars()
    {
        in_code ^= character == '`';
        // A pipe ends a table cell even inside a code span.
        if character == '|' || !in_code && "<[]*".contains(character) {
            escaped.push('\\');
        }
        escaped.push(character);
    }
    escaped
}

/// Renders a Markdown table, or nothing if there are no rows.
fn markdown_table<const N: usize>(
    header: [&str; N],
    rows: impl IntoIterator<Item = [String; N]>,
) -> String {
    let line = |cells: [String; N]| format!("| {} |\n", cells.map(|c| escape(&c)).join(" | "));
    let body: String = rows.into_iter().map(line).collect();
    if body.is_empty() {
        return body;
    }
    let rule = " --- |".repeat(N);
    format!("{}|{rule}\n{body}\n", line(header.map(String::from)))
}

/// Renders the output of `zabsim list NAME` as a section.
fn list_section(title: &str, name: &str) -> String {
    let lists = lists().expect("the library is valid");
    let (_, entries) = lists.iter().find(|list| list.0 == name).expect("a list");
    let rows = entries
        .iter()
        .map(|entry| [format!("`{}`", entry.name), entry.about.clone()]);
    let table = markdown_table(["Name", "Description"], rows);
    format!("## {title}\n\n{table}")
}

/// Returns the two table cells of a command-line argument: its syntax and its help text.
fn argument_row(argument: &Arg) -> [String; 2] {
    let mut name = argument.to_string();
    if let Some(short) = argument.get_short() {
        name = format!("-{short}, {name}");
    }
    let help = argument.get_long_help().or(argument.get_help());
    let mut help = help.map(ToString::to_string).unwrap_or_default();
    if argument.get_action().takes_values() {
        let defaults = argument.get_default_values().iter();
        let defaults: Vec<_> = defaults.map(|value| value.to_string_lossy()).collect();
        if !defaults.is_empty() {
            help += &format!(" [default: {}]", defaults.join(", "));
        }
        let values = argument.get_possible_values();
        let values = values.iter().filter(|value| !value.is_hide_set());
        let values: Vec<_> = values.map(|value| value.get_name()).collect();
        if !values.is_empty() {
            help += &format!(" [possible values: {}]", values.join(", "));
        }
    }
    [format!("`{name}`"), help]
}

/// Renders a command and its visible subcommands. `path` is the command as a user types it.
fn command_sections(command: &Command, path: &str) -> String {
    let about = |command: &Command| command.get_about().expect("a description").to_string();
    let usage = command.clone().render_usage();
    let mut text = format!(
        "## {path}\n\n{}\n\n```text\n{usage}\n```\n\n",
        escape(&about(command))
    );
    let subcommands: Vec<(&Command, String)> = command
        .get_subcommands()
        .filter(|child| !child.is_hide_set() && child.get_name() != "help")
        .map(|child| (child, format!("{path} {}", child.get_name())))
        .collect();
    let rows = subcommands.iter().map(|(child, path)| {
        let link = format!("[`{path}`](#{})", path.replace(' ', "-"));
        format!("- {link}: {}\n", escape(&about(child)))
    });
    if !subcommands.is_empty() {
        text += &(rows.collect::<String>() + "\n");
    }
    let arguments = command
        .get_arguments()
        .filter(|argument| !argument.is_hide_set() && argument.get_id() != "help");
    text += &markdown_table(["Argument", "Description"], arguments.map(argument_row));
    if let Some(notes) = command.get_after_help() {
        text += &format!("```text\n{notes}\n```\n\n");
    }
    for (child, path) in &subcommands {
        text += &command_sections(child, path);
    }
    text
}

/// Renders the section about one kind of fault. `row` is that kind's entry in the simulator's table
/// of faults, and `action` is a fault of that kind.
fn fault_section<T>(row: &Row<T>, mut action: Action, heading_suffix: &str) -> String {
    let mut text = format!(
        "### `{}`{heading_suffix}\n\n{}",
        action.key(),
        escape(&row.about.concat())
    );
    if row.properties.lasts {
        text += " Accepts `for`.";
    }
    if row.properties.is_simulated_only {
        text += " Not available with real servers.";
    }
    text += "\n\n";
    let fields = action.fields().into_iter().map(|field| {
        let required = if field.presence == Presence::Required {
            "yes"
        } else {
            "no"
        };
        let key = format!("`{}`", field.key);
        [key, required.to_string(), field.about.to_string()]
    });
    text += &markdown_table(["Key", "Required", "Description"], fields);
    let examples = row.kinds.iter();
    let examples: Vec<String> = examples
        .map(|(kind, example)| format!("# {kind}\n{example}\n"))
        .collect();
    if !examples.is_empty() {
        text += &format!("```toml\n{}```\n\n", examples.join("\n"));
    }
    text
}

#[test]
fn the_cli_page_is_current() {
    let mut command = Arguments::command();
    command.build();
    let content = command_sections(&command, "zabsim");
    assert_current("cli.md", |page| splice(page, &content));
}

#[test]
fn the_scenario_format_page_is_current() {
    let content = [
        format!("## All keys\n\n```toml\n{EVERY_KEY}```\n\n"),
        list_section("Workloads", "workloads"),
        list_section("Operations", "operations"),
        list_section("Library scenarios", "scenarios"),
    ];
    assert_current("scenario-format.md", |page| splice(page, &content.concat()));
}

#[test]
fn the_fault_page_is_current() {
    let mut content = String::from("## Actions\n\n");
    for row in Action::ROWS {
        let action = (row.blank)();
        if !matches!(action, Action::Program { .. }) {
            content += &fault_section(row, action, "");
        }
    }
    content += "## Actions on programs\n\n";
    for row in ProgramFault::ROWS {
        let (programs, fault) = (Vec::new(), (row.blank)());
        content += &fault_section(row, Action::Program { programs, fault }, " on a program");
    }
    content += &list_section("Targets", "targets");
    content += &list_section("Triggers", "triggers");
    content += &list_section("Profiles", "profiles");
    assert_current("faults.md", |page| splice(page, &content));
}

#[test]
fn the_check_page_is_current() {
    let content = list_section("All checks", "checks") + &list_section("Coverage marks", "marks");
    assert_current("checks.md", |page| splice(page, &content));
}

#[test]
fn the_bug_catalog_page_is_current() {
    let results = Results::read(&Path::new(ROOT).join(FILE)).expect("the results are valid");
    assert_current("bugs.md", |page| {
        table::put_into(page, &results, "../../").expect("the page has its markers")
    });
}

#[test]
fn splicing_replaces_only_the_generated_region() {
    let page = format!("intro\n{BEGIN}\nold\n{END}\nfooter\n");
    let expected = format!("intro\n{BEGIN}\n\nnew\n\n{END}\nfooter\n");
    assert_eq!(splice(&page, "new\n"), expected);
    assert_eq!(splice(&expected, "new\n"), expected);
}

#[test]
fn table_cells_cannot_contain_markup() {
    assert_eq!(escape("a|b <i>\n`<N>|[x]`"), r"a\|b \<i> `<N>\|[x]`");
}
