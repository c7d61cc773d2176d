//! The parts of Compose's resolution that a scenario with references defers until a run executes.

use crate::node::Node;
use crate::project::{Inputs, Project, command, env_file};
use crate::reference::EnvFiles;
use crate::running_server::RunningServers;
use crate::{Context, Result, Translation, manifests, scenario};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use zabsim_types::error;

/// The inputs of a translation in addition to its files.
#[derive(Clone, Copy)]
pub struct Options<'a> {
    /// The manifests of an upgrade, or nothing.
    pub next: &'a [PathBuf],
    /// The namespace of the Kubernetes objects that name none, or `None` for `default`.
    pub namespace: Option<&'a str>,
    /// The ZooKeeper servers that a run of an earlier translation has shown.
    pub servers: &'a RunningServers,
    /// The end of each key of `[variables]`.
    pub key_suffix: &'a str,
    /// Returns whether a variable's name suggests a secret.
    pub is_credential: fn(&str) -> bool,
}

/// Like [`translate`](crate::translate), but also accepts Kubernetes manifests, and refers to the
/// values of variables instead of storing them.
pub fn translate_with_references(
    files: &[PathBuf],
    context: &dyn Context,
    options: Options<'_>,
) -> Result<Translation> {
    let Options {
        next,
        namespace,
        is_credential,
        ..
    } = options;
    let mut inputs = Inputs::new(context, options.key_suffix);
    inputs.servers.clone_from(options.servers);
    let (mut scenario, project) = if manifests::are_manifests(files, context) {
        manifests::translate([files, next], namespace, inputs)?
    } else if namespace.is_some() {
        return Err(Node::at(&files[0], 0).error(
            error!("`namespace` needs Kubernetes manifests, but this is a Compose file")
                .hint("remove the key"),
        ));
    } else if !next.is_empty() {
        return Err(Node::at(&files[0], 0).error(
            error!("`upgrade` needs Kubernetes manifests, but this is a Compose file")
                .hint("give each service `upgrade` under `x-zabsim`"),
        ));
    } else {
        let project = Project::load(files, inputs)?;
        (scenario::build(&project)?, project)
    };
    scenario::references::insert(&mut scenario, &project, is_credential);
    Ok(scenario::write(&scenario, &project))
}

/// Returns the variables in those of the files that exist. `files.with` must have no placeholders.
/// Omits a variable that requires another one that is not set.
pub fn read_env_files(files: &EnvFiles, context: &dyn Context) -> Result<BTreeMap<String, String>> {
    let (inputs, mut variables) = (Inputs::new(context, ""), Node::default().new_map([]));
    let lookup = |name: &str| {
        let value = files
            .with
            .get(name)
            .cloned()
            .or_else(|| context.variable(name));
        value.map(|it| Node::default().new_text(it))
    };
    for path in files.paths.iter().filter(|it| Path::new(it).is_file()) {
        let at = Node::at(path.as_ref(), 0);
        for definition in env_file::parse(path.as_ref(), files.raw.contains(path), &at, &inputs)? {
            // The scenario may not need this variable, and the caller reports it if it does.
            _ = env_file::define(definition, &mut variables, &lookup, &inputs);
        }
    }
    let entries = variables.entries();
    entries
        .map(|(name, value)| Ok((name.into(), value.str()?.into())))
        .collect()
}

/// Splits a command as Compose does. Returns `None` if its quotes are not balanced.
pub fn split_command(text: &str, context: &dyn Context) -> Option<Vec<String>> {
    let words = command::split(&Node::default().new_text(text), &Inputs::new(context, "")).ok()?;
    words
        .items()
        .iter()
        .map(|it| it.as_str().map(String::from))
        .collect()
}
