//! Reads and writes a fault that is injected into a live run. The syntax is that of a `[[fault]]`'s
//! `do` and `for`.

use super::reader::{FormatError, Source, Table, Value, not_toml};
use super::{action, duration_text};
use toml::de::DeTable;
use zabsim_simulator::spec::Action;

/// An action and its optional duration in microseconds.
pub(crate) type Command = (Action, Option<u64>);

/// Parses a control command, such as `crash = "leader"` with an optional line `for = "5s"`.
pub fn read_command(text: &str) -> Result<Command, FormatError> {
    with_table(text, |table| {
        let duration_us = table.optional("for", Value::duration_us)?;
        Ok((action::read(table)?, duration_us))
    })
}

/// Parses the output of [`write_fault`].
pub fn read_fault(text: &str) -> Result<Command, FormatError> {
    with_table(text, |table| {
        let action = action::read(table.require("do")?.table("`do`")?)?;
        let duration_us = table.optional("for", Value::duration_us)?;
        table.finish()?;
        Ok((action, duration_us))
    })
}

/// Formats the `do` and `for` lines of a `[[fault]]`.
pub fn write_fault(action: &Action, lasts_us: Option<u64>) -> String {
    let duration_us = lasts_us.map(|us| format!("\nfor = \"{}\"", duration_text(us)));
    format!(
        "do = {}{}",
        action::write(action),
        duration_us.unwrap_or_default()
    )
}

/// Parses `text` as TOML and passes its top-level table to `read`.
fn with_table<T>(
    text: &str,
    read: impl FnOnce(Table<'_>) -> Result<T, FormatError>,
) -> Result<T, FormatError> {
    let file = "the command";
    let source = Source::new(file, text);
    let document = DeTable::parse(text).map_err(|error| {
        let at = error.span().unwrap_or(0..0);
        let reason =
            not_toml(text, &error).hint("use the scenario syntax, as in crash = \"leader\"");
        source.error(at, reason)
    })?;
    read(Table::new(&source, document.get_ref(), 0..0, file))
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_simulator::spec::Target;

    #[test]
    fn commands_use_the_fault_syntax_of_scenarios() {
        let (action, duration_us) =
            read_command("pause = \"leader\"\nfor = \"5s\"").expect("valid input");
        let target = Target::Leader;
        assert_eq!(action, Action::Pause { target });
        assert_eq!(duration_us, Some(5_000_000));
        let written = write_fault(&action, duration_us);
        assert_eq!(written, "do = { pause = \"leader\" }\nfor = \"5s\"");
        assert_eq!(read_fault(&written), Ok((action, duration_us)));
    }

    #[test]
    fn an_invalid_command_lists_the_allowed_values() {
        let error_for = |text| read_command(text).expect_err("invalid input").to_string();
        assert!(
            error_for("crsh = \"leader\"").contains("did you mean"),
            "a typo gets a suggestion"
        );
        assert!(
            error_for("crash = \"boss\"").contains("the command:1"),
            "the error names the line"
        );
        assert!(
            error_for("crash leader").contains("crash = \"leader\""),
            "a syntax error shows an example"
        );
        assert!(
            error_for("client_duplicate = \"x\"").contains("[1, 3]"),
            "an invalid client shows an example"
        );
        assert!(
            error_for("").contains("allowed: crash"),
            "an empty command lists the actions"
        );
    }
}
