//! Replaces the values that came from the shell and from environment files with references, and
//! lists their sources in `[variables]`.
//!
//! Only the text that processes receive is replaced. Values that shape the simulation, such as
//! images, ports and replica counts, stay stored, so a saved run opens without its variables.

use crate::node::{Node, Value};
use crate::project::Project;
use crate::reference::{EnvFiles, Piece, Source, Variable, WORDS, join, placeholder};
use std::collections::BTreeSet;

/// Rewrites `scenario`. `is_credential` returns whether a name suggests a secret.
pub fn insert(scenario: &mut Node, project: &Project, is_credential: fn(&str) -> bool) {
    let secrets = declared_secrets(project);
    let mut rewriter = Rewriter {
        project,
        is_secret: &|key| secrets.contains(key) || key.split('#').next().is_some_and(is_credential),
        used: secrets.clone(),
    };
    rewriter.visit(scenario, &[]);
    let variables = project.inputs.sources.take();
    let mut nested = BTreeSet::new();
    for (variable, key) in variables.iter().rev() {
        let is_in = |text: &&String| text.contains(&placeholder(key));
        if rewriter.used.contains(key) || nested.iter().any(is_in) {
            nested.extend(variable.files.with.values());
            let entry = entry(
                variable,
                key,
                variable.is_secret || secrets.contains(key),
                scenario,
            );
            scenario.add("variables", scenario.new_map([(key, entry)]));
        }
    }
}

/// Returns the keys of the variables for the Compose secrets that services mount.
fn declared_secrets(project: &Project) -> BTreeSet<String> {
    let mut keys = BTreeSet::new();
    let mounts = project
        .services
        .iter()
        .flat_map(|it| it.keys.entries_of("secrets"));
    for name in mounts.filter_map(|(_, mount)| mount.text("source")) {
        let Some(definition) = project.root.get("secrets").and_then(|it| it.get(name)) else {
            continue;
        };
        if let Some(path) = definition.text("file") {
            keys.insert(project.inputs.sources.key(Variable {
                name: name.into(),
                source: Source::File,
                files: EnvFiles {
                    paths: vec![path.into()],
                    ..EnvFiles::default()
                },
                ..Variable::default()
            }));
        } else if let Some(content) = definition.get("content") {
            keys.extend(
                content
                    .pieces
                    .iter()
                    .filter_map(Piece::key)
                    .map(String::from),
            );
        }
    }
    keys
}

struct Rewriter<'a> {
    project: &'a Project<'a>,
    is_secret: &'a dyn Fn(&str) -> bool,
    /// The keys of the variables that the scenario needs.
    used: BTreeSet<String>,
}

impl Rewriter<'_> {
    /// Rewrites `node`, to which the keys in `path` lead.
    fn visit(&mut self, node: &mut Node, path: &[&str]) {
        if node.pieces.is_empty() {
            for (key, child) in node.children_mut() {
                let key = Some(key).filter(|it| !it.is_empty());
                self.visit(child, &[path, key.as_slice()].concat());
            }
            return;
        }
        let keys = || node.pieces.iter().filter_map(Piece::key);
        let secret = keys().find(|key| (self.is_secret)(key));
        let text = match (path, secret) {
            (
                [
                    "program" | "server",
                    ..,
                    "run" | "entrypoint" | "setup" | "poll",
                ]
                | ["program" | "server", .., "environment" | "files", _],
                _,
            )
            | (["server", "configuration", _] | ["program", .., "poll", _], Some(_)) => {
                join(&node.pieces, placeholder)
            }
            (["program", "expect", "prints" | "never_prints"], Some(_)) => {
                join(&node.pieces, |key| {
                    placeholder(key).replace('{', r"\{").replace('}', r"\}")
                })
            }
            (_, Some(key)) => {
                return self.project.inputs.warn(
                    node,
                    format!(
                        "saved runs store the value of {key}, because `{}` uses it\n\
                     hint: pass a secret only in variables, commands and files",
                        node.key
                    ),
                );
            }
            (_, None) => return,
        };
        self.used.extend(keys().map(String::from));
        node.value = match node.value {
            Value::List(_) => Value::List(vec![node.new_text(format!("{WORDS}{text}"))]),
            _ => Value::Text(text),
        };
    }
}

/// Builds an entry of `[variables]`.
fn entry(variable: &Variable, key: &str, is_secret: bool, at: &Node) -> Node {
    let mut entry = at.new_map([]);
    let EnvFiles { paths, raw, with } = &variable.files;
    if variable.name != key {
        entry.set("name", at.new_text(&variable.name));
    }
    for (key, paths) in [(variable.source.key(), paths), ("raw", raw)] {
        if !paths.is_empty() {
            entry.set(key, at.new_list(paths.iter().map(|it| at.new_text(it))));
        }
    }
    for (name, text) in with {
        entry.add("with", at.new_map([(name, at.new_text(text))]));
    }
    if is_secret {
        entry.set("secret", at.new_plain(true));
    }
    entry
}
