//! Resolves Compose files into a *project*: the enabled services, in long syntax.

pub mod command;
pub mod env_file;
pub mod fields;
mod inputs;
mod keys;
mod load;
mod normalize;
mod scope;
mod service;
mod sources;
pub mod validation;
mod variables;
pub mod yaml;

pub use inputs::Inputs;
pub use service::Service;

use crate::Result;
use crate::node::{Node, Tag};
use crate::reference::Variable;
use std::path::{Path, PathBuf};
use zabsim_types::error;

/// The maximum number of services, which is the number of processes that a scenario allows.
const SERVICES_MAX: usize = 1_000;

pub struct Project<'a> {
    pub inputs: Inputs<'a>,
    pub name: String,
    /// The merged files.
    pub root: Node,
    /// The services that have at least one container, in the order of the files.
    pub services: Vec<Service>,
}

impl<'a> Project<'a> {
    pub fn load(files: &[PathBuf], inputs: Inputs<'a>) -> Result<Self> {
        let mut files = files.to_vec();
        if let [file] = &files[..] {
            files.extend(load::override_of(file));
        }
        let from_shell = |name: &str| {
            let mut value = Node::default().new_text(inputs.context.variable(name)?);
            let mut variable = Variable {
                name: name.into(),
                ..Variable::default()
            };
            // A developer's `.env` may supply what the shell supplies in CI.
            let dotenv = files.first()?.with_file_name(".env");
            variable.files.paths.push(dotenv.display().to_string());
            inputs.sources.mark(&mut value, variable);
            Some(value)
        };
        let scope = scope::Scope {
            inputs: &inputs,
            directory: Path::new(""),
            lookup: &from_shell,
        };
        let mut root = load::project(&files, None, scope, 0)?;
        for (_, service) in root
            .get_mut("services")
            .map(Node::children_mut)
            .unwrap_or_default()
        {
            if !service.items_of("profiles").is_empty() {
                service.tag = Tag::Reset;
            }
        }
        root.apply_resets();
        validation::COMPOSE.check("File", &mut root, &inputs)?;
        if let Some((_, excess)) = root.entries_of("services").nth(SERVICES_MAX) {
            return Err(excess.error(format!(
                "`services` exceeds the limit of {SERVICES_MAX} entries"
            )));
        }
        let name = root.require("name")?.str()?.to_string();
        let services = root
            .entries_of("services")
            .map(|(key, node)| Service::read(key, node, &name));
        let mut services = services.collect::<Result<Vec<_>>>()?;
        services.retain(|service| service.copies > 0);
        if services.is_empty() {
            return Err(root.error(
                error!("no service is enabled")
                    .hint("add one under `services`, or set COMPOSE_PROFILES"),
            ));
        }
        Ok(Project {
            inputs,
            name,
            root,
            services,
        })
    }

    pub fn service(&self, name: &str) -> Option<&Service> {
        self.services.iter().find(|service| service.name == name)
    }

    /// Returns the first key in `section` that stands for the same volume or network as `key`. Keys with
    /// the same `name` do.
    pub fn first_key<'b>(&'b self, section: &'b str, key: &'b str) -> &'b str {
        let name = self
            .root
            .get(section)
            .and_then(|all| all.get(key)?.text("name"));
        let mut entries = self.root.entries_of(section);
        let first = entries.find(|(_, other)| name.is_some() && other.text("name") == name);
        first.map_or(key, |(key, _)| key)
    }

    /// Returns the entry of a top-level `section`, such as `volumes`, that the value `at` names.
    pub fn definition(&self, section: &str, name: &str, at: &Node) -> Result<&Node> {
        self.root
            .get(section)
            .and_then(|it| it.get(name))
            .ok_or_else(|| {
                let profiles = if section == "services" {
                    ", or enable it with COMPOSE_PROFILES"
                } else {
                    ""
                };
                at.error(
                    error!("`{name}` is not defined")
                        .hint(format!("add it to the top-level `{section}`{profiles}")),
                )
            })
    }
}
