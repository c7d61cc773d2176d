//! Compares the translation with recordings of kube-apiserver and `docker-compose config`.
//! `tests/platforms/api/record.py` has the cases, and runs these tests on a new recording.

mod fields;
mod resolution;
mod warnings;

use serde_json::Value;
use std::path::{Path, PathBuf};
use zabsim_compose::{Context, ImageFacts, Options, translate_with_references};

/// The objects that precede each Kubernetes case, which can refer to them.
const OTHERS: &str = "
{apiVersion: v1, kind: ConfigMap, metadata: {name: other}, data: {k: map}}
---
{apiVersion: v1, kind: Secret, metadata: {name: other}, stringData: {k: secret}}
---
{apiVersion: v1, kind: Service, metadata: {name: other},
  spec: {selector: {app: other}, ports: [{port: 8080}]}}
---
{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: other}, spec: {replicas: 3, template: {
  metadata: {labels: {app: other}}, spec: {containers: [{name: a, image: VERSION,
    ports: [{name: web, containerPort: 8080}],
    envFrom: [{configMapRef: {name: other}}, {prefix: S, secretRef: {name: other}}]}]}}}}
---
";

#[derive(Clone, Copy, PartialEq)]
enum Platform {
    Compose,
    Kubernetes,
}

const PLATFORMS: [Platform; 2] = [Platform::Compose, Platform::Kubernetes];

/// A scenario, and the sorted parts of its warnings without their positions.
#[derive(Debug, PartialEq)]
struct Outcome {
    scenario: toml::Table,
    warnings: Vec<String>,
}

/// The texts of the file `first` and of any other.
struct Files([String; 2]);

impl Context for Files {
    fn read(&self, path: &Path) -> Result<String, zabsim_types::Error> {
        Ok(self.0[usize::from(!path.ends_with("first"))].clone())
    }

    fn variable(&self, name: &str) -> Option<String> {
        (name == "COMPOSE_PROJECT_NAME").then(|| "demo".into())
    }

    fn image(&self, _reference: &str) -> Option<ImageFacts> {
        Some(ImageFacts::default())
    }

    fn image_user(&self, _reference: &str) -> Option<String> {
        Some(String::new())
    }
}

impl Platform {
    /// Reads the recording `compose{suffix}` or `kubernetes{suffix}`.
    #[expect(clippy::disallowed_methods, reason = "record.py names its directory")]
    fn recording(self, suffix: &str) -> String {
        let samples = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/platforms/recorded");
        let directory = std::env::var("RECORDED").unwrap_or(samples.into());
        let path = match self {
            Platform::Compose => format!("{directory}/compose{suffix}"),
            Platform::Kubernetes => format!("{directory}/kubernetes{suffix}"),
        };
        std::fs::read_to_string(&path).expect(&path)
    }

    /// Returns the input of each case that has a result under `key`, with that result.
    fn cases(self, key: &str) -> Vec<(String, Value)> {
        let recording = self.recording(".jsonl");
        let cases = Vec::from_iter(recording.lines().filter_map(|line| {
            let case: Value = serde_json::from_str(line).unwrap();
            Some((case["input"].as_str()?.into(), case.get(key)?.clone()))
        }));
        assert!(!cases.is_empty());
        cases
    }

    /// Translates a case. Manifests get an upgrade, because some fields matter only then.
    fn translate(self, text: &str) -> Result<Outcome, String> {
        let (texts, next) = match self {
            Platform::Compose => ([text.into(), String::new()], Vec::new()),
            Platform::Kubernetes => (
                ["old", "new"].map(|image| OTHERS.replace("VERSION", image) + text),
                vec![PathBuf::from("next")],
            ),
        };
        let options = Options {
            next: &next,
            namespace: None,
            servers: &Default::default(),
            key_suffix: "",
            is_credential: |_| false,
        };
        let translation = translate_with_references(&["first".into()], &Files(texts), options)
            .map_err(|error| error.to_string())?;
        let mut warnings = Vec::from_iter(translation.warnings.iter().flat_map(|warning| {
            let (_, message) = warning.split_once(": ").unwrap();
            match message.strip_prefix("the simulation ignores ") {
                Some(fields) => Vec::from_iter(fields.split("), ").map(without_position)),
                None => vec![message.into()],
            }
        }));
        warnings.sort();
        warnings.dedup();
        Ok(Outcome {
            scenario: translation.toml.parse().unwrap(),
            warnings,
        })
    }
}

fn without_position(field: &str) -> String {
    field
        .rsplit_once(" (")
        .map_or(field, |parts| parts.0)
        .into()
}

#[track_caller]
fn assert_none(problems: &[String]) {
    let count = problems.len();
    assert!(count == 0, "{count} problems:\n{}", problems.join("\n"));
}
