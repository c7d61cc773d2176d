//! Finds the ZooKeeper ensemble among the services.

mod configuration;
mod conflicts;
pub mod recognize;
pub mod settings;

use crate::Result;
use crate::node::Node;
use crate::program_name::valid_name;
use crate::project::{Project, Service};
use crate::running_server::RunningServer;
use zabsim_types::error;

pub const CLIENT_PORT: u32 = 2181;
pub const QUORUM_PORT: u32 = 2888;

/// The key with which the services that describe the replicas of one Kubernetes controller name it.
pub const CONTROLLER: &str = "x-controller";

pub struct Server<'a> {
    pub service: &'a Service,
    pub client_port: u32,
    pub quorum_port: u32,
    id: u32,
    is_observer: bool,
    /// Whether the settings are those of a running process.
    is_observed: bool,
    /// The host of each member that the server's configuration lists.
    peers: Vec<String>,
    /// The number of those members that are not observers.
    listed_voters: usize,
    settings: Node,
}

impl<'a> Server<'a> {
    fn new(service: &'a Service, settings: Node, is_observed: bool) -> Result<Self> {
        let members = Vec::from_iter(numbered(&settings, "server"));
        let host = |member: &str| member.split(':').next().unwrap_or_default().to_string();
        let is_own = |host: String| host == "0.0.0.0" || service.names.contains(&host);
        let id = match settings.get("myid") {
            Some(id) => id.number()?,
            // A replica that an upgrade adds is not among the running members.
            None => (members.iter().find(|(_, member)| is_own(host(member))))
                .map_or(if is_observed { u32::MAX } else { 1 }, |(id, _)| *id),
        };
        // The syntax is HOST:QUORUM_PORT:ELECTION_PORT[:ROLE][;[ADDRESS:]CLIENT_PORT].
        let own = members.iter().find(|(other, _)| *other == id);
        let own = own
            .or(members.first().filter(|_| is_observed))
            .map_or("", |(_, member)| member);
        let (quorum, client) = own.split_once(';').unwrap_or((own, ""));
        let port = |text: Option<&str>| text?.parse().ok();
        let client_port = settings
            .get("clientport")
            .map_or(Ok(CLIENT_PORT), Node::number)?;
        Ok(Server {
            service,
            client_port: port(client.rsplit(':').next()).unwrap_or(client_port),
            quorum_port: port(
                quorum
                    .rsplit(']')
                    .next()
                    .and_then(|it| it.split(':').nth(1)),
            )
            .unwrap_or(QUORUM_PORT),
            id,
            is_observed,
            is_observer: quorum.ends_with(":observer")
                || settings.text("peertype") == Some("observer"),
            peers: members.iter().map(|it| host(it.1)).collect(),
            listed_voters: members
                .iter()
                .filter(|(_, member)| !member.contains(":observer"))
                .count(),
            settings,
        })
    }

    /// Returns a setting that keeps zabsim from observing the committed log, and its position.
    pub fn setting_that_hides_log(&self) -> Option<(&'static str, &Node)> {
        let settings = ["forceSync=no", "sslQuorum=true", "portUnification=true"];
        settings.into_iter().find_map(|setting| {
            let (key, word) = setting.split_once('=')?;
            let value = self.settings.get(&key.to_lowercase())?;
            value
                .as_str()?
                .eq_ignore_ascii_case(word)
                .then_some((setting, value))
        })
    }

    /// Whether this server's configuration has `other` as a member.
    fn lists(&self, other: &Server) -> bool {
        let is_named = self.peers.iter().any(|it| other.service.names.contains(it));
        self.peers.len() > 1 && (is_named || self.peers == other.peers)
    }
}

/// Returns the numbers and values of settings such as `server.1`.
fn numbered<'a>(settings: &'a Node, prefix: &'a str) -> impl Iterator<Item = (u32, &'a str)> {
    settings
        .entries()
        .filter_map(move |(key, value)| key.strip_prefix(prefix)?.parse().ok().zip(value.as_str()))
}

fn are_replicas(one: &Service, other: &Service) -> bool {
    let controller = one.keys.text(CONTROLLER);
    controller.is_some() && controller == other.keys.text(CONTROLLER)
}

/// Returns the ZooKeeper server that a trial has found in `service`, if any.
fn running_server<'a>(service: &Service, project: &'a Project) -> Option<&'a RunningServer> {
    let servers = &project.inputs.servers;
    match service.keys.text("hostname") {
        Some(hostname) => servers.get(hostname),
        None => (servers.get(&service.name)).or(servers.get(&valid_name(&service.name))),
    }
}

/// Returns the settings of the running process of `service`, or else those of another replica's.
fn observed_settings(service: &Service, declared: &Node, project: &Project) -> Option<Node> {
    let running = |service: &Service| running_server(service, project);
    if let Some(own) = running(service) {
        return Some(own.settings(declared));
    }
    let mut replicas = project
        .services
        .iter()
        .filter(|other| are_replicas(service, other));
    let mut settings = replicas.find_map(running)?.settings(declared);
    settings.remove("myid");
    Some(settings)
}

/// Returns the servers of the first ensemble, ordered by ID with the voters first.
pub fn ensemble<'a>(project: &'a Project) -> Result<Vec<Server<'a>>> {
    let (inputs, mut others) = (&project.inputs, Vec::new());
    for service in &project.services {
        let runs_server = running_server(service, project).is_some_and(|server| server.is_alone);
        if let Some(flavor) = recognize::recognize(service, inputs, runs_server)? {
            let declared = configuration::read(service, flavor, project)?;
            let observed = observed_settings(service, &declared, project);
            let is_observed = observed.is_some();
            others.push(Server::new(
                service,
                observed.unwrap_or(declared),
                is_observed,
            )?);
        }
    }
    if others.is_empty() {
        let mut unmarked = project
            .services
            .iter()
            .filter(|it| it.keys.find("x-zabsim.zookeeper").is_none());
        if let Some(Service { name, keys, .. }) =
            unmarked.find(|it| recognize::resembles_server(it))
        {
            inputs.warn(
                keys,
                format!(
                    "`{name}` is not recognized as a ZooKeeper server, so it runs as a program\n\
                 hint: if it is one, add `x-zabsim: {{zookeeper: true}}` to the service"
                ),
            );
        }
        return Ok(others);
    }
    let first = others.remove(0);
    // A user can mark servers whose member list is not visible in the Compose file.
    let is_marked =
        |it: &Server| it.peers.is_empty() && it.service.keys.find("x-zabsim.zookeeper").is_some();
    let is_member = |other: &mut Server| {
        let is_unknown =
            is_marked(&first) && is_marked(other) && !(first.is_observed && other.is_observed);
        first.lists(other)
            || other.lists(&first)
            || are_replicas(first.service, other.service)
            || is_unknown
    };
    let mut servers = Vec::from_iter(others.extract_if(.., is_member));
    let (Service { name, keys, .. }, listed, found) =
        (first.service, first.peers.len(), servers.len() + 1);
    if listed > found {
        inputs.warn(
            keys,
            format!("`{name}` lists {listed} ZooKeeper servers, but its ensemble has {found} here"),
        );
    }
    if !others.is_empty() {
        let others = Vec::from_iter(others.iter().map(|it| &*it.service.name)).join(", ");
        inputs.warn(keys, format!(
            "only the ZooKeeper ensemble of `{name}` is checked; these run as programs: {others}\n\
             hint: mark each service with `x-zabsim: {{zookeeper: true}}` or `false`"
        ));
    }
    servers.insert(0, first);
    servers.sort_by_key(|it| (it.is_observer, it.id));
    conflicts::check(&servers, project)?;
    match servers.iter().find(|it| it.service.copies > 1) {
        Some(server) => Err(server.service.keys.error(
            error!("`replicas` and `scale` are not supported for ZooKeeper")
                .hint("define a service with its own ID for each server"),
        )),
        None => Ok(servers),
    }
}
