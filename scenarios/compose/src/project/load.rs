//! Loads and merges Compose files, and follows `include` and `extends`.

use super::scope::{Scope, clean, directory_of};
use super::validation::COMPOSE;
use super::variables::interpolate;
use super::{env_file, normalize, yaml};
use crate::Result;
use crate::node::{Node, Value};
use crate::reference::Source;
use std::path::{Path, PathBuf};
use zabsim_types::error;

/// Returns the override file of `file`, if it has a default name and the override file exists.
pub fn override_of(file: &Path) -> Option<PathBuf> {
    let (stem, extension) = file.file_name()?.to_str()?.split_once('.')?;
    let (stems, extensions) = (["compose", "docker-compose"], ["yml", "yaml"]);
    let names = stems.map(|stem| extensions.map(|it| format!("{stem}.override.{it}")));
    let mut paths = names.iter().flatten().map(|name| file.with_file_name(name));
    paths.find(|path| stems.contains(&stem) && extensions.contains(&extension) && path.is_file())
}

/// Loads `files` as one project. `include` is the entry that lists them, if they are included.
pub fn project(
    files: &[PathBuf],
    include: Option<&Node>,
    outer: Scope,
    depth: usize,
) -> Result<Node> {
    let Some(first) = files.first() else {
        return Err(include
            .unwrap_or(&Node::default())
            .error("no Compose file is specified"));
    };
    let mut merged = Node::at(first, 0).new_map([]);
    let options = include.unwrap_or(&merged);
    outer.inputs.admit(options, 0, depth)?;
    let directory = &options
        .text("project_directory")
        .map_or(directory_of(first).into(), |it| outer.path(it));
    let variables = dotenv(options, directory, outer)?;
    let lookup = &|name: &str| (outer.lookup)(name).or_else(|| variables.get(name).cloned());
    let mut documents = Vec::new();
    for file in files {
        documents.extend(parse(file, include.unwrap_or(&Node::at(file, 0)), outer)?);
    }
    if documents.is_empty() && include.is_none() {
        return Err(merged.error(yaml::EMPTY));
    }
    let name = project_name(
        &documents,
        Scope {
            directory,
            lookup,
            ..outer
        },
    )?;
    let lookup = &|it: &str| {
        if it == "COMPOSE_PROJECT_NAME" {
            Some(Node::default().new_text(&name))
        } else {
            lookup(it)
        }
    };
    let scope = Scope {
        directory,
        lookup,
        ..outer
    };
    for mut document in documents {
        prepare(&mut document, scope)?;
        for entry in document.remove("include").unwrap_or_default().items() {
            let entry = normalize::long_syntax(entry, "path");
            let paths = entry
                .items_of("path")
                .iter()
                .map(|it| Ok(scope.path(it.str()?)));
            merged.merge(project(
                &paths.collect::<Result<Vec<_>>>()?,
                Some(&entry),
                scope,
                depth + 1,
            )?);
        }
        let mut services = document.new_map([]);
        for (name, service) in document.entries_of("services") {
            services.set(name, extend(service, &document, scope, depth)?);
        }
        if let Some(written) = document.get_mut("services") {
            written.value = services.value;
        }
        merged.merge(document);
        merged.apply_resets();
    }
    merged.set("name", merged.new_text(&name));
    let profiles = scope.setting("COMPOSE_PROFILES").unwrap_or_default();
    for (_, service) in merged
        .get_mut("services")
        .map(Node::children_mut)
        .unwrap_or_default()
    {
        let is_active = |profile: &Node| {
            profiles
                .split(',')
                .any(|it| it == "*" || Some(it.trim()) == profile.as_str())
        };
        // Afterwards, only disabled services have profiles.
        if service.items_of("profiles").iter().any(is_active) {
            service.remove("profiles");
        }
        if service.items_of("profiles").is_empty() {
            apply_env_files(service, scope)?;
        }
    }
    Ok(merged)
}

/// Reads the variables for interpolation, from the `env_file` in `options` or else from `.env`.
fn dotenv(options: &Node, directory: &Path, outer: Scope) -> Result<Node> {
    let at = Node::at(&directory.join(".env"), 0);
    let entries = match options.get("env_file") {
        Some(entries) => normalize::env_files(entries, outer)?,
        None => vec![at.new_map([
            ("path", at.new_text(&*at.file)),
            ("required", at.new_plain(false)),
        ])],
    };
    env_file::read(&entries, Source::Dotenv, outer.lookup, outer.inputs)
}

fn parse(file: &Path, at: &Node, scope: Scope) -> Result<Vec<Node>> {
    let documents = yaml::parse(
        &scope.inputs.read(file, at)?,
        file,
        scope.inputs,
        yaml::Duplicates::Refuse,
    )?;
    match documents.iter().find(|document| !document.is_map()) {
        Some(other) => {
            Err(other.error(error!("this is not a Compose file").hint("start it with `services:`")))
        }
        None => Ok(documents),
    }
}

fn prepare(document: &mut Node, scope: Scope) -> Result<()> {
    quote_references(document);
    interpolate(document, scope.lookup, scope.inputs)?;
    normalize::document(document, scope)
}

/// Keeps `user: ${UID}` a string, as Compose does. Under `x-zabsim`, a variable can give a number.
fn quote_references(node: &mut Node) {
    if let Value::Plain(text) = &node.value
        && text.contains('$')
    {
        node.value = Value::Text(text.clone());
    }
    for (key, child) in node.children_mut() {
        if key != "x-zabsim" {
            quote_references(child);
        }
    }
}

fn project_name(documents: &[Node], scope: Scope) -> Result<String> {
    let mut written = documents
        .iter()
        .rev()
        .find_map(|it| it.get("name"))
        .cloned()
        .unwrap_or_default();
    interpolate(&mut written, scope.lookup, scope.inputs)?;
    let directory = clean(&std::path::absolute(scope.path(".")).unwrap_or_default());
    let candidates = [
        scope.setting("COMPOSE_PROJECT_NAME"),
        written.as_str().map(String::from),
        directory.file_name().map(|it| it.to_string_lossy().into()),
    ];
    let mut names = candidates.into_iter().flatten().map(|mut name| {
        name.retain(|it| it.is_ascii_alphanumeric() || "-_".contains(it));
        name.trim_start_matches(['-', '_']).to_lowercase()
    });
    Ok(names
        .find(|name| !name.is_empty())
        .unwrap_or("compose".into()))
}

/// Returns a service of `document`, merged over the services that it extends.
fn extend(service: &Node, document: &Node, scope: Scope, depth: usize) -> Result<Node> {
    scope.inputs.admit_copy(service, 0)?;
    let mut service = service.clone();
    let Some(extends) = service.remove("extends") else {
        return Ok(service);
    };
    scope.inputs.admit(&extends, 0, depth)?;
    let extends = normalize::long_syntax(&extends, "service");
    let file = extends.text("file").map(|it| scope.path(it));
    let scope = Scope {
        directory: file.as_deref().map_or(scope.directory, directory_of),
        ..scope
    };
    let mut other = Node::default();
    if let Some(file) = &file {
        for mut document in parse(file, &extends, scope)? {
            prepare(&mut document, scope)?;
            other.merge(document);
        }
    }
    let document = if file.is_some() { &other } else { document };
    let name = extends.require("service")?.str()?;
    let base = document.get("services").and_then(|it| it.get(name));
    let base =
        base.ok_or_else(|| extends.error(format!("`extends` names the unknown service `{name}`")))?;
    let mut base = extend(base, document, scope, depth + 1)?;
    base.merge(service.with(service.value.clone()));
    Ok(Node {
        value: base.value,
        ..service
    })
}

/// Replaces a service's `env_file` with defaults in its `environment`.
fn apply_env_files(service: &mut Node, scope: Scope) -> Result<()> {
    let explicit = service.remove("environment").unwrap_or_default();
    let lookup = |name: &str| (scope.lookup)(name).or_else(|| explicit.get(name).cloned());
    let mut entries = service.remove("env_file").unwrap_or_default();
    COMPOSE.check("[EnvFile]", &mut entries, scope.inputs)?;
    let defaults = env_file::read(entries.items(), Source::EnvFile, &lookup, scope.inputs)?;
    let mut variables = service.with(defaults.value);
    for (name, value) in explicit.entries() {
        variables.set(name, value.clone());
    }
    service.set("environment", variables);
    Ok(())
}
