//! A resolved service, with its image, names and dependencies.

use crate::Result;
use crate::node::Node;
use indexmap::IndexMap;
use zabsim_types::error;

/// The maximum number of copies that a scenario allows for a program.
const COPIES_MAX: u32 = 50;

pub struct Service {
    pub name: String,
    /// The service's keys, in long syntax.
    pub keys: Node,
    pub image: String,
    pub copies: u32,
    /// The DNS names that the service's own keys give to all of its containers.
    pub names: Vec<String>,
    /// The entries of `depends_on`, including those that `links` and `network_mode` imply.
    pub dependencies: IndexMap<String, Node>,
    /// The service whose network stack this one shares.
    pub host: Option<String>,
}

impl Service {
    pub fn read(name: &str, keys: &Node, project: &str) -> Result<Service> {
        if name.is_empty()
            || !name
                .chars()
                .all(|it| it.is_ascii_alphanumeric() || "._-".contains(it))
        {
            return Err(keys.error(
                error!("invalid service name {name:?}")
                    .hint("use letters, digits, `.`, `_` and `-`"),
            ));
        }
        let image = keys.text("x-zabsim.image").or(keys.text("image"));
        let image = match (image.filter(|it| !it.is_empty()), keys.get("build")) {
            (Some(image), _) => image.into(),
            (None, Some(_)) => format!("{project}-{name}"),
            (None, None) => return Err(keys.expected("`image` or `build`")),
        };
        let copies = match ["x-zabsim.copies", "scale", "deploy.replicas"]
            .iter()
            .find_map(|it| keys.find(it))
        {
            Some(count) if count.number()? > COPIES_MAX => {
                return Err(count.expected(&format!("at most {COPIES_MAX}")));
            }
            count => count.map_or(Ok(1), Node::number)?,
        };
        let (mut dependencies, mut host) = (IndexMap::new(), None);
        if let Some(mode) = keys.get("network_mode") {
            host = mode.str()?.strip_prefix("service:").map(String::from);
            dependencies.extend(host.clone().map(|it| (it, mode.clone())));
            if host.is_none() && !["", "bridge", "default"].contains(&mode.str()?) {
                return Err(mode.unsupported("remove it, and address each service by its name"));
            }
        }
        for link in keys.items_of("links") {
            dependencies.extend(
                link.str()?
                    .split(':')
                    .next()
                    .map(|it| (it.into(), link.clone())),
            );
        }
        dependencies.extend(
            keys.entries_of("depends_on")
                .map(|(name, it)| (name.into(), it.clone())),
        );
        Ok(Service {
            name: name.into(),
            keys: keys.clone(),
            image,
            copies,
            names: names(name, keys, copies)?,
            dependencies,
            host,
        })
    }

    /// Returns `entrypoint` and `command` as one string, which is empty if neither is set.
    pub fn command_line(&self) -> String {
        let words = ["entrypoint", "command"]
            .iter()
            .flat_map(|it| self.keys.items_of(it));
        Vec::from_iter(words.filter_map(Node::as_str)).join(" ")
    }

    pub fn variable(&self, name: &str) -> Option<&Node> {
        self.keys.get("environment")?.get(name)
    }

    /// Returns the scenario keys in `x-zabsim`.
    pub fn extension(&self) -> Node {
        let mut keys = self
            .keys
            .get("x-zabsim")
            .map(|it| it.with(it.value.clone()))
            .unwrap_or_default();
        keys.remove("zookeeper");
        keys
    }
}

fn names(service: &str, keys: &Node, copies: u32) -> Result<Vec<String>> {
    // A replica must resolve its host name to its own address only.
    let hostname = keys.get("hostname").filter(|_| copies == 1);
    let own = keys.get("container_name").into_iter().chain(hostname);
    let aliases = keys
        .entries_of("networks")
        .flat_map(|it| it.1.items_of("aliases"));
    let mut names = vec![service.to_string()];
    for name in own.chain(aliases) {
        names.push(name.str()?.into());
    }
    if let Some(domain) = keys.get("domainname").filter(|_| copies == 1) {
        names.push(format!(
            "{}.{}",
            keys.text("hostname").unwrap_or(service),
            domain.str()?
        ));
    }
    Ok(names)
}
