//! Translates volumes, bind mounts, `tmpfs`, configs and secrets into `files` and `volumes`.

use super::hosts::Hosts;
use super::order::Order;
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
    /// The mounts of each source, except for ignored binds.
    uses: IndexMap<Source<'a>, Vec<Use<'a>>>,
}

struct Use<'a> {
    service: &'a Service,
    mount: &'a Node,
    is_server: bool,
    is_writable: bool,
}

#[derive(PartialEq, Eq, Hash)]
enum Source<'a> {
    Anonymous,
    Tmpfs,
    Volume(&'a str),
    Bind(&'a str),
}

impl Source<'_> {
    /// Whether one of `uses` can write what another container, or another path in the same
    /// container, must see. Single files stay private, because services rarely write them.
    fn needs_sharing<'a>(&self, mut uses: impl Iterator<Item = &'a Use<'a>> + Clone) -> bool {
        let can_share = match self {
            Source::Anonymous | Source::Tmpfs => false,
            Source::Volume(_) => true,
            Source::Bind(path) => !Path::new(path).is_file(),
        };
        can_share
            && uses.clone().map(|it| it.service.copies).sum::<u32>() > 1
            && uses.any(|it| it.is_writable)
    }
}

impl<'a> Mounts<'a> {
    pub fn new(project: &'a Project, hosts: &Hosts, order: &Order) -> Result<Self> {
        let mut uses = IndexMap::<_, Vec<_>>::new();
        for service in &project.services {
            for (_, mount) in service.keys.entries_of("volumes") {
                match source(mount, project)? {
                    Source::Bind(path) if is_ignored(path) => {}
                    source => uses.entry(source).or_default().push(Use {
                        service,
                        mount,
                        is_server: hosts.program(&service.name).is_none(),
                        is_writable: mount.flag("read_only")? != Some(true),
                    }),
                }
            }
        }
        let mounts = Mounts { project, uses };
        mounts.warn_of_unsynced_writes(order);
        mounts.warn_of_nested_binds();
        Ok(mounts)
    }

    fn is_shared(&self, source: &Source<'a>) -> bool {
        source.needs_sharing(self.uses[source].iter().filter(|it| !it.is_server))
    }

    fn warn_of_unsynced_writes(&self, order: &Order) {
        let is_tested = |service: &Service| {
            service.keys.text("x-zabsim.protected") != Some("true")
                && service.keys.text("x-zabsim.kind") != Some("check")
                && !order.is_job(service)
        };
        let shared = self.uses.iter().filter(|it| self.is_shared(it.0));
        let writers = Vec::from_iter(shared.filter_map(|(_, uses)| {
            uses.iter()
                .find(|it| it.is_writable && !it.is_server && is_tested(it.service))
        }));
        if let Some(first) = writers.first() {
            let names =
                Vec::from_iter(writers.iter().filter_map(|it| it.mount.text("source"))).join(", ");
            self.project.inputs.warn(
                first.mount,
                format!(
                    "crashes never lose unsynced writes to these shared volumes: {names}\n\
                 hint: to test durability, mount a volume at one path in one container"
                ),
            );
        }
    }

    fn warn_of_nested_binds(&self) {
        for (source, uses) in &self.uses {
            let Source::Bind(inner) = *source else {
                continue;
            };
            let parents = Path::new(inner).ancestors().skip(1);
            let writers = parents
                .filter_map(|it| self.uses.get(&Source::Bind(it.to_str()?)))
                .flatten()
                .filter(|it| it.is_writable);
            for Use { service, mount, .. } in writers {
                if let Some(other) = uses.iter().find(|it| it.service.name != service.name) {
                    self.project.inputs.warn(
                        mount,
                        format!(
                            "a bind of `{}` contains one of `{}`, but they do not see each other's \
                         changes\nhint: mount the same directory in both, or add `:ro`",
                            service.name, other.service.name
                        ),
                    );
                    break;
                }
            }
        }
    }

    /// Adds the service's mounts to `table`. A ZooKeeper server gets only private volumes.
    pub fn apply(&self, service: &'a Service, is_server: bool, table: &mut Node) -> Result<()> {
        for (target, mount) in service.keys.entries_of("volumes") {
            self.mount(target, mount, is_server, table)?;
        }
        for mount in service.keys.items_of("tmpfs") {
            let (target, options) = mount.str()?.split_once(':').unwrap_or((mount.str()?, ""));
            if !options.is_empty() {
                self.project.inputs.ignore(mount, "the options of a tmpfs");
            }
            self.tmpfs(target.trim_end_matches('/'), mount, is_server, table);
        }
        for section in ["configs", "secrets"] {
            for (target, mount) in service.keys.entries_of(section) {
                let definition =
                    self.project
                        .definition(section, mount.require("source")?.str()?, mount)?;
                self.project.inputs.admit_copy(definition, 0)?;
                // Compose binds a file, but copies any other content into the container.
                if definition.get("file").is_some() {
                    add_read_only(table, target, mount);
                }
                table.add("files", mount.new_map([(target, contents(definition)?)]));
            }
        }
        Ok(())
    }

    fn tmpfs(&self, target: &str, mount: &Node, is_server: bool, table: &mut Node) {
        if is_server {
            self.warn_of_private_volume(target, "a tmpfs");
            add_empty_directory(table, target, mount);
            add_volume(table, target.into(), mount);
        } else {
            add_volume(table, format!("tmpfs:{target}"), mount);
        }
    }

    /// The warning has no line, so that it appears once for the whole ensemble.
    fn warn_of_private_volume(&self, target: &str, original: &str) {
        self.project.inputs.warn(
            &self.project.root,
            format!(
                "ZooKeeper's {target} is a private volume instead of {original}, because zabsim \
             reads a server's log from its simulated disk"
            ),
        );
    }

    fn mount(
        &self,
        target: &str,
        mount: &'a Node,
        is_server: bool,
        table: &mut Node,
    ) -> Result<()> {
        let (inputs, source) = (&self.project.inputs, source(mount, self.project)?);
        let Some((index, _, uses)) = self.uses.get_full(&source) else {
            let path = mount.require("source")?.str()?;
            inputs.ignore(mount, &format!("the mount of {path}"));
            return Ok(());
        };
        if mount.flag("read_only")? == Some(true) {
            add_read_only(table, target, mount);
        }
        if source == Source::Tmpfs {
            self.tmpfs(target, mount, is_server, table);
            return Ok(());
        }
        if is_server && source.needs_sharing(uses.iter()) {
            self.warn_of_private_volume(target, "a shared one");
        }
        let is_shared = !is_server && self.is_shared(&source);
        if let Source::Bind(text) = source {
            let path = Path::new(text);
            if path.exists() {
                let copy = mount.new_map([("copy", mount.new_text(text))]);
                table.add("files", mount.new_map([(target, copy)]));
                if !is_shared {
                    return Ok(());
                }
            } else {
                add_empty_directory(table, target, mount);
                if path.extension().is_some_and(|it| it != "d") {
                    inputs.warn(
                        mount,
                        format!("{text} does not exist, so {target} is an empty directory"),
                    );
                }
            }
        } else if mount.flag("volume.nocopy")? == Some(true) {
            add_empty_directory(table, target, mount);
        }
        let volume = match source {
            // The index makes a generated name unique.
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

fn source<'a>(mount: &'a Node, project: &'a Project) -> Result<Source<'a>> {
    match (mount.text("type").unwrap_or("volume"), mount.text("source")) {
        ("tmpfs", _) => Ok(Source::Tmpfs),
        ("bind", _) => mount.require("source")?.str().map(Source::Bind),
        ("volume", None | Some("")) => Ok(Source::Anonymous),
        ("volume", Some(name)) => project
            .definition("volumes", name, mount)
            .map(|_| Source::Volume(project.first_key("volumes", name))),
        _ => Err(mount
            .require("type")?
            .unsupported("use `volume`, `bind` or `tmpfs`")),
    }
}

/// Whether a bind's source is a socket, a device or another part of the real machine.
fn is_ignored(source: &str) -> bool {
    let path = Path::new(source);
    source.ends_with(".sock")
        || path.exists() && !path.is_file() && !path.is_dir()
        || ["/", "/run", "/var/run"].contains(&source)
        || MACHINE_PATHS.iter().any(|it| path.starts_with(it))
}

/// Hides the image's files at `target`, which would otherwise seed a volume there.
fn add_empty_directory(table: &mut Node, target: &str, at: &Node) {
    table.add(
        "files",
        at.new_map([(&format!("{target}/"), at.new_text(""))]),
    );
}

fn add_read_only(table: &mut Node, target: &str, at: &Node) {
    let paths = at.new_list([at.new_text(target)]);
    table.add("container", at.new_map([("read_only", paths)]));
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
