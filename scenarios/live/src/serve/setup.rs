//! Builds the scenario for `zabsim serve` by filling in defaults for unset keys.
//!
//! The defaults remove simulated delays, which would only slow down users' tests, and enable
//! optional server features that real clients use. The defaults are written into the scenario that
//! is saved with the run.

use crate::serve::admin::SUPER_DIGEST;
use std::ffi::OsStr;
use toml::{Table, Value};
use zabsim_format::format::Scenario;
use zabsim_format::library;
use zabsim_types::{Error, error};

/// The scenario to use if the user names none.
const DEFAULT_SCENARIO: &str = "name = \"serve\"\nabout = \"An ensemble for external clients.\"\n";

/// The defaults for unset keys. Each entry has a table name (`None` for the top level), a key and a
/// value.
const DEFAULTS: &[(Option<&str>, &str, &str)] = &[
    (Some("environment"), "link", "0ms"),
    (Some("environment"), "fsync", "0ms"),
    (Some("environment"), "read", "0ms"),
    (Some("environment"), "stage", "0ms"),
    (Some("environment"), "clock_offset", "0ms"),
    (Some("environment"), "clock_drift_ppm", "0"),
    (None, "read_only_mode", "true"),
    // The identity of the control API's internal client.
    (None, "super_digest", SUPER_DIGEST),
];

/// Command-line options that adjust the scenario.
#[derive(Clone, Copy, Default)]
pub struct Overrides {
    /// Number of servers, or `None` for the number in the scenario.
    pub servers: Option<u8>,
    /// The serving time in microseconds, if limited. It is the default for the scenario's
    /// `duration`.
    pub for_us: Option<u64>,
}

/// The configuration of a served run.
pub struct Setup {
    /// The scenario, with the command-line options applied.
    pub scenario: Scenario,
    /// The range of the one-way delay between an external client and a server, in microseconds.
    pub link_us: (u64, u64),
}

/// Loads the named scenario, or the default one if `name` is `None`, and fills in the defaults.
pub fn read(name: Option<&OsStr>, overrides: Overrides) -> Result<Setup, Error> {
    let (file, text) = match name {
        Some(name) => library::text(name).map_err(|error| error.to_string())?,
        None => ("serve".to_string(), DEFAULT_SCENARIO.to_string()),
    };
    // Parse the unmodified text first, so that errors have the user's line numbers.
    let original = Scenario::parse(&file, &text).map_err(|error| error.to_string())?;
    if original.generate_all {
        return Err(error!("{file}: cannot serve a fully generated scenario")
            .hint("use a scenario with a fixed ensemble"));
    }
    if original.plan.ensemble.real_servers.is_some() {
        return Err(error!(
            "{file}: real servers need virtual time, but `zabsim serve` follows the wall clock"
        )
        .hint("use `zabsim run`, or connect your clients to the real servers directly"));
    }
    if original.plan.branching.warm_up.is_some() {
        return Err(error!("{file}: `zabsim serve` has no warm-up").hint("remove [warm_up]"));
    }
    if let Some(program) = original.programs.first() {
        return Err(error!(
            "{file}: the program `{}` needs virtual time, but `zabsim serve` follows the wall \
             clock",
            program.name
        )
        .hint("use `zabsim run`, or start the program yourself with the connect string"));
    }
    let mut table: Table = text.parse().map_err(|error| error!("{file}: {error}"))?;
    // `climate` is an alias of `environment`. Rename the table so that the defaults are added to
    // it.
    if let Some(former) = table.remove("climate") {
        table.insert("environment".into(), former);
    }
    let client_link = table
        .get("environment")
        .and_then(|it| it.get("client_link"));
    let link_us = match client_link {
        Some(_) => original.plan.environment.client_link_us,
        None => (0, 0),
    };
    apply_defaults(&mut table, &original, overrides);
    let text = toml::to_string(&table).map_err(|error| error!("{file}: {error}"))?;
    let scenario = Scenario::parse(&file, &text).map_err(|error| {
        error!("{error}\nnote: with the defaults of `zabsim serve`, the scenario is:\n{text}")
    })?;
    Ok(Setup { scenario, link_us })
}

/// Adds the defaults for unset keys and the `overrides` to `table`, which is the scenario's TOML.
/// `original` is the parsed scenario without those changes.
fn apply_defaults(table: &mut Table, original: &Scenario, overrides: Overrides) {
    for (section, key, value) in DEFAULTS {
        let value = match *value {
            "true" => Value::Boolean(true),
            number if number.parse::<i64>().is_ok() => {
                Value::Integer(number.parse().expect("the match guard parsed this number"))
            }
            text => Value::String(text.to_string()),
        };
        if *key == "read_only_mode" && table.contains_key("zoo_cfg") {
            continue;
        }
        let table = match section {
            None => &mut *table,
            Some(section) => {
                let inner = table
                    .entry(*section)
                    .or_insert_with(|| Value::Table(Table::new()));
                inner.as_table_mut().expect("the scenario was read before")
            }
        };
        table.entry(*key).or_insert(value);
    }
    let has_own_clients = !original.workloads.is_empty()
        || !original.holds.is_empty()
        || !original.plan.ops.is_empty();
    if !has_own_clients && !table.contains_key("clients") {
        table.insert("clients".to_string(), Value::Integer(0));
    }
    if let Some(servers) = overrides.servers {
        table.insert("servers".to_string(), Value::Integer(servers.into()));
    }
    if let Some(us) = overrides.for_us
        && !table.contains_key("duration")
    {
        let text = zabsim_types::text::duration(us);
        table.insert("duration".to_string(), Value::String(text));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_defaults_have_no_delays_and_no_built_in_clients() {
        let overrides = Overrides {
            servers: Some(5),
            for_us: Some(90_000_000),
        };
        let setup = read(None, overrides).expect("the input is valid");
        let plan = &setup.scenario.plan;
        assert_eq!((plan.ensemble.voters, plan.clients), (5, 0));
        assert_eq!(plan.safety_us, 90_000_000);
        assert_eq!(setup.link_us, (0, 0));
        assert_eq!(
            (plan.environment.link_us, plan.environment.fsync_us),
            ((0, 0), (0, 0))
        );
        assert!(plan.ensemble.read_only_mode);
        let again = setup.scenario.to_toml();
        Scenario::parse("again", &again).expect("the serialized scenario parses");
    }

    #[test]
    fn explicit_settings_override_the_defaults() {
        let setup =
            read(Some("leader-crash".as_ref()), Overrides::default()).expect("the input is valid");
        let original = library::find("leader-crash").expect("the scenario is in the library");
        assert_eq!(setup.scenario.plan.faults, original.plan.faults);
        assert_eq!(setup.scenario.workloads, original.workloads);
        assert_eq!(setup.scenario.plan.clients, original.plan.clients);
    }

    #[test]
    fn a_program_in_virtual_time_is_refused() {
        let temp_dir = tempfile::tempdir().expect("a temporary directory");
        let file = temp_dir.path().join("mine.toml");
        let text = "name = \"mine\"\n[[program]]\nname = \"worker\"\nrun = [\"true\"]\n";
        std::fs::write(&file, text).expect("the file is writable");
        let refused = read(Some(file.as_os_str()), Overrides::default())
            .err()
            .expect("a scenario with a program is rejected");
        assert!(
            refused.to_string().contains("`worker` needs virtual time"),
            "{refused}"
        );
    }
}
