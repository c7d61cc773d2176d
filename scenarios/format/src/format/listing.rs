//! Generates sections of `format.toml` from the tables of settings and faults, and tests that those
//! sections are current. `format.toml` is an annotated example of every key.

use super::field;
use super::spelling::EVERY_KEY;
use zabsim_simulator::spec::action_table::{Presence, Row};
use zabsim_simulator::spec::settings::{ENVIRONMENT, SETTINGS, Setting};
use zabsim_simulator::spec::{Action, Plan, ProgramFault};

/// The column at which trailing comments start.
const COLUMN: usize = 35;

/// Returns one line per setting, with its default. A setting that has an example gets that example
/// instead, commented out.
fn document_settings(settings: &[Setting]) -> String {
    let mut defaults = Plan::of(3, 3);
    let line = |setting: &Setting| {
        let line = match setting.example {
            [] => {
                let default = field::write(&(setting.of)(&mut defaults));
                format!(
                    "{} = {}",
                    setting.key,
                    default.expect("a setting without an example has a default")
                )
            }
            [example, ..] => format!("# {} = {example}", setting.key),
        };
        format!("{line:<COLUMN$} # {}\n", setting.about)
    };
    settings.iter().map(line).collect()
}

/// Documents one row of a fault table. `action` is an instance of that row.
fn document_fault<T>(row: &Row<T>, mut action: Action) -> String {
    let duration = match row.properties.lasts {
        true => " Accepts `for`.",
        false => "",
    };
    let mut out = format!("#\n# {}:{}{duration}\n", action.key(), row.about.concat());
    for keyed in action.fields() {
        let default = field::write(&keyed.field).filter(|_| keyed.presence != Presence::Required);
        let default = default.map(|text| text.replace("\"drawn\"", "\"random\""));
        let default = default.map_or(String::new(), |text| format!(" Default: {text}."));
        out += &format!("#   {}: {}{default}\n", keyed.key, keyed.about.trim());
    }
    out
}

/// Returns the example of the row's first fault kind, as a comment line.
fn example(row: &Row<Action>) -> String {
    format!("# {}\n", row.kinds[0].1)
}

fn document_faults() -> String {
    let rows = Action::ROWS.iter().map(|row| (row, (row.blank)()));
    let rows = rows.filter(|(_, action)| !matches!(action, Action::Program { .. }));
    rows.map(|(row, action)| document_fault(row, action) + &example(row))
        .collect()
}

fn document_program_faults() -> String {
    let of_row = |row: &Row<ProgramFault>| {
        let (programs, fault) = (Vec::new(), (row.blank)());
        document_fault(row, Action::Program { programs, fault })
    };
    ProgramFault::ROWS.iter().map(of_row).collect()
}

/// With `INSTA_UPDATE=always`, this test updates the generated sections of `format.toml`.
#[test]
#[expect(clippy::disallowed_methods, reason = "this test runs no simulation")]
fn format_toml_matches_the_setting_and_fault_tables() {
    let mut text = EVERY_KEY.to_string();
    for (title, lines) in [
        ("settings", document_settings(SETTINGS)),
        ("environment", document_settings(ENVIRONMENT)),
        ("faults", document_faults()),
        ("faults of programs", document_program_faults()),
    ] {
        let (begin, end) = (format!("# ---- {title}\n"), "# ----\n");
        let from = text.find(&begin).expect(title) + begin.len();
        let to = from + text[from..].find(end).expect(title);
        text.replace_range(from..to, &lines);
    }
    if std::env::var("INSTA_UPDATE").is_ok_and(|update| update == "always") {
        let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../format.toml");
        return std::fs::write(file, text).expect("the sources can be written");
    }
    assert!(
        text == EVERY_KEY,
        "scenarios/format.toml is outdated\nhint: run `INSTA_UPDATE=always cargo test -p \
         zabsim-format --lib listing`"
    );
}
