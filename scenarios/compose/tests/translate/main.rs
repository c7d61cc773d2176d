//! Tests the translation through the public API, with files in a temporary directory.

mod errors;
mod programs;
mod resolution;
mod zookeeper;

use std::path::Path;
use toml::{Table, Value};
use zabsim_compose::{Context, Error, HealthCheck, ImageFacts, Translation, translate};
use zabsim_types::error;

struct Machine;

impl Context for Machine {
    fn read(&self, path: &Path) -> Result<String, zabsim_types::Error> {
        std::fs::read_to_string(path).map_err(|error| error!("{error}"))
    }

    fn variable(&self, name: &str) -> Option<String> {
        match name {
            "COMPOSE_PROJECT_NAME" => Some("demo".into()),
            "EXPORTED" => Some("shell".into()),
            _ => None,
        }
    }

    fn image(&self, reference: &str) -> Option<ImageFacts> {
        let mut facts = ImageFacts::default();
        match reference {
            "demo-built" => {
                facts.health_check = Some(HealthCheck {
                    command: vec!["probe".into()],
                    interval_us: Some(2_000_000),
                    ..HealthCheck::default()
                })
            }
            "coordinator" => facts.command = vec!["zkServer.sh".into(), "start-foreground".into()],
            "zookeeper:3.9" => panic!("a recognizable image was inspected"),
            _ => return None,
        }
        Some(facts)
    }
}

/// Translates `compose.yaml` in a directory with `others`. The scenario calls that directory `DIR`.
fn attempt(compose: &str, others: &[(&str, &str)]) -> Result<Translation, Error> {
    let directory = tempfile::tempdir().unwrap();
    for (name, text) in others.iter().chain([&("compose.yaml", compose)]) {
        let path = directory.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }
    let mut result = translate(&[directory.path().join("compose.yaml")], &Machine)?;
    result.toml = result
        .toml
        .replace(directory.path().to_str().unwrap(), "DIR");
    assert_eq!(result.toml.lines().count(), result.origins.len());
    result.toml.parse::<Table>().unwrap();
    Ok(result)
}

/// Asserts that the scenario has the values in `expected`, where `'absent'` stands for no value.
#[track_caller]
fn check(compose: &str, others: &[(&str, &str)], expected: &str) -> Translation {
    let result = attempt(compose, others).unwrap();
    let [found, wanted] = [&result.toml, expected].map(|it| Value::Table(it.parse().unwrap()));
    assert!(contains(Some(&found), &wanted), "{}", result.toml);
    result
}

fn contains(found: Option<&Value>, wanted: &Value) -> bool {
    match (found, wanted) {
        (None, _) => wanted.as_str() == Some("absent"),
        (Some(Value::Table(found)), Value::Table(wanted)) => {
            wanted.iter().all(|(key, it)| contains(found.get(key), it))
        }
        (Some(Value::Array(found)), Value::Array(wanted)) => {
            found.len() == wanted.len()
                && found
                    .iter()
                    .zip(wanted)
                    .all(|it| contains(Some(it.0), it.1))
        }
        _ => found == Some(wanted),
    }
}

/// Returns a file with the service `app`, whose further `keys` start on line 4.
fn app(keys: &str) -> String {
    format!(
        "services:\n  app:\n    image: app\n    {}",
        keys.replace('\n', "\n    ")
    )
}
