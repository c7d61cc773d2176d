//! Translates volumes, bind mounts, `tmpfs`, configs and secrets into `files` and `volumes`.

use super::values::literal;
use crate::Result;
use crate::node::Node;
use crate::project::{Project, Service};
use indexmap::IndexMap;
use std::path::Path;

/// Bind sources that expose the real machine's kernel, container engine or time zone.
const MACHINE_PATHS: [&str; 6] = [
    "/proc",
    "/sys",
    "/dev",
    "/var/lib/docker",
    "/etc/localtime",
    "/etc/timezone",
];

pub struct Mounts<'a> {
    project: &'a Project<'a>,
    /// For each source, the number of mounts in all containers, and whether one is writable.
    uses: IndexMap<Source<'a>, (u32, bool)>,
}

#[derive(PartialEq, Eq, Hash)]
enum Source<'a> {
    Anonymous,
    Tmpfs,
    Volume(&'a str),
    Bind(&'a str),
}

impl<'a> Mounts<'a> {
    pub fn new(project: &'a Project) -> Result<Self> {
        let mut uses = IndexMap::<_, (u32, bool)>::new();
        for service in &project.services {
            for (_, mount) in service.keys.entries_of("volumes") {
                let (count, has_writer) = uses.entry(source(mount, project)?).or_default();
                *count += service.copies;
                *has_writer |= is_writable(mount)?;
            }
        }
        Ok(Mounts { project, uses })
    }

    /// Adds the service's mounts to `table`.
    pub fn apply(&self, service: &'a Service, table: &mut Node) -> Result<()> {
        for (target, mount) in service.keys.entries_of("volumes") {
            self.mount(target, mount, table)?;
        }
        for mount in service.keys.items_of("tmpfs") {
            let target = mount.str()?.split(':').next().unwrap_or_default();
            add_volume(
                table,
                format!("tmpfs:{}", target.trim_end_matches('/')),
                mount,
            );
        }
        for section in ["configs", "secrets"] {
            for (target, mount) in service.keys.entries_of(section) {
                let definition =
                    self.project
                        .definition(section, mount.require("source")?.str()?, mount)?;
                self.project.inputs.admit_copy(definition, 0)?;
                table.add("files", mount.new_map([(target, contents(definition)?)]));
            }
        }
        Ok(())
    }

    fn mount(&self, target: &str, mount: &'a Node, table: &mut Node) -> Result<()> {
        let (inputs, source) = (&self.project.inputs, source(mount, self.project)?);
        let is_shared = matches!(self.uses[&source], (2.., true));
        if let Source::Bind(text) = source {
            let path = Path::new(text);
            let is_special =
                text.ends_with(".sock") || path.exists() && !path.is_file() && !path.is_dir();
            if is_special
                || ["/", "/run", "/var/run"].contains(&text)
                || MACHINE_PATHS.iter().any(|it| path.starts_with(it))
            {
                inputs.ignore(mount, &format!("the mount of {text}"));
                return Ok(());
            } else if path.exists() {
                let copy = mount.new_map([("copy", mount.new_text(text))]);
                table.add("files", mount.new_map([(target, copy)]));
                if path.is_file() || !is_shared && !is_writable(mount)? {
                    return Ok(());
                }
            } else if path.extension().is_some_and(|it| it != "d") {
                inputs.warn(
                    mount,
                    format!("{text} does not exist, so {target} is an empty directory"),
                );
            }
        }
        // The index makes a generated name unique.
        let index = self.uses.get_index_of(&source).unwrap_or_default();
        let volume = match source {
            Source::Tmpfs => format!("tmpfs:{target}"),
            Source::Bind(_) | Source::Volume("tmpfs") if is_shared => {
                format!("_shared-{index}:{target}")
            }
            Source::Volume(name) if is_shared => format!("{name}:{target}"),
            _ => target.into(),
        };
        add_volume(table, volume, mount);
        Ok(())
    }
}

fn source<'a>(mount: &'a Node, project: &Project) -> Result<Source<'a>> {
    match (mount.text("type").unwrap_or("volume"), mount.text("source")) {
        ("tmpfs", _) => Ok(Source::Tmpfs),
        ("bind", _) => mount.require("source")?.str().map(Source::Bind),
        ("volume", None | Some("")) => Ok(Source::Anonymous),
        ("volume", Some(name)) => project
            .definition("volumes", name, mount)
            .map(|_| Source::Volume(name)),
        _ => Err(mount
            .require("type")?
            .unsupported("use `volume`, `bind` or `tmpfs`")),
    }
}

fn is_writable(mount: &Node) -> Result<bool> {
    Ok(mount.flag("read_only")? != Some(true))
}

fn add_volume(table: &mut Node, volume: String, at: &Node) {
    if !table
        .items_of("volumes")
        .iter()
        .any(|it| it.as_str() == Some(&volume))
    {
        table.add("volumes", at.new_list([at.new_text(volume)]));
    }
}

/// Converts the definition of a config or secret to an entry of `files`.
fn contents(definition: &Node) -> Result<Node> {
    match ["file", "content", "environment", "external"].map(|key| definition.get(key)) {
        [Some(file), ..] => Ok(file.new_map([("copy", file.clone())])),
        [_, Some(content), ..] => literal(content),
        [_, _, Some(variable), _] => Err(variable.expected("a variable that is set")),
        [.., Some(external)] => Err(external.unsupported("specify a `file` in an override file")),
        _ => Err(definition.expected("`file`, `content` or `environment`")),
    }
}
