//! Builds the scenario for a project, and merges `x-zabsim` over it.

mod container;
pub mod hosts;
mod mounts;
mod network;
mod order;
mod ports;
pub mod references;
mod supervision;
pub mod toml;
pub mod values;

pub use values::escape_braces;

use crate::node::Node;
use crate::project::{Project, Service};
use crate::zookeeper::{self, Server};
use crate::{Result, Translation, all_or_errors};
use hosts::Hosts;
use mounts::Mounts;
use order::Order;

pub fn build(project: &Project) -> Result<Node> {
    let root = &project.root;
    let mut extension = root
        .get("x-zabsim")
        .map(|it| it.with(it.value.clone()))
        .unwrap_or_default();
    let is_built_in = match extension.remove("zookeeper") {
        Some(value) if value.as_str() != Some("built-in") => {
            return Err(value.expected("`built-in`, or remove the key to run the images"));
        }
        value => value.is_some(),
    };
    network::check(project)?;
    let servers = zookeeper::ensemble(project)?;
    let hosts = Hosts::new(project, &servers);
    let order = Order::new(project, &hosts)?;
    let builder = Builder {
        project,
        mounts: Mounts::new(project, &hosts, &order)?,
        order,
        hosts,
    };
    let mut scenario = root.new_map([
        ("name", root.new_text(&project.name)),
        ("duration", root.new_text("60s")),
        ("platform", root.new_text("docker")),
    ]);
    zookeeper::settings::apply(&servers, &mut scenario)?;
    if extension.get("fault").is_none() {
        scenario.set(
            "random",
            root.new_map([("profile", root.new_text("standard"))]),
        );
    }
    network::add_names(project, &builder.hosts, &mut scenario)?;
    network::add_networks(project, &builder.hosts, &mut scenario);
    network::add_published_ports(project, &builder.hosts, &mut scenario);
    if !is_built_in && !servers.is_empty() {
        scenario.set("server", builder.server(&servers)?);
    }
    let programs = project.services.iter().map(|service| {
        let (host, name) = (
            builder.shared_host(service)?,
            builder.hosts.program(&service.name),
        );
        name.map(|name| builder.program(name, host, service))
            .transpose()
    });
    let mut programs = Vec::from_iter(all_or_errors(programs)?.into_iter().flatten());
    programs.extend_from_slice(extension.remove("program").unwrap_or_default().items());
    match programs.is_empty() {
        true => scenario.set("workload", root.new_list([default_workload(root)])),
        false => scenario.set("program", root.new_list(programs)),
    }
    scenario.merge(extension);
    Ok(scenario)
}

pub fn write(scenario: &Node, project: &Project) -> Translation {
    toml::write(scenario, project.inputs.take_warnings(&project.root.file))
}

/// Returns the text of ZooKeeper's default `[[workload]]`.
pub fn zookeeper_workload() -> String {
    let at = Node::default();
    let scenario = at.new_map([("workload", at.new_list([default_workload(&at)]))]);
    toml::write(&scenario, Vec::new()).toml
}

/// Returns ZooKeeper's default workload, which is slow enough for real servers.
pub fn default_workload(at: &Node) -> Node {
    // Older servers fail on `check` (ZOOKEEPER-2623) and `add_watch` (ZOOKEEPER-4466).
    const OPS: &str = "create delete set get exists children sync multi get_acl set_acl who_am_i \
        remove_watches check_watches multi_read ephemerals all_children_number add_auth";
    let list = |words: &str| at.new_list(words.split(' ').map(|it| at.new_text(it)));
    at.new_map([
        ("kind", at.new_text("mixed")),
        ("ops", list(OPS)),
        ("think", list("100ms 900ms")),
    ])
}

struct Builder<'a> {
    project: &'a Project<'a>,
    hosts: Hosts<'a>,
    order: Order<'a>,
    mounts: Mounts<'a>,
}

impl<'a> Builder<'a> {
    /// Builds `[server]` for at least one server.
    fn server(&self, servers: &[Server<'a>]) -> Result<Node> {
        let Service { keys, image, .. } = servers[0].service;
        let mut table = zookeeper::settings::server_table(servers, &self.project.inputs);
        for (Server { service, .. }, number) in servers.iter().zip(1..) {
            let mut copy = service
                .keys
                .new_map([("hostname", service.keys.new_text(&service.name))]);
            copy.merge(container::table(
                service,
                true,
                &self.mounts,
                &self.project.inputs,
            )?);
            for (key, value) in service.extension().entries() {
                let owner = if container::KEYS.contains(&key) {
                    &mut copy
                } else {
                    &mut table
                };
                owner.add(key, value.clone());
            }
            if service.image == *image {
                copy.remove("image");
            }
            if let Some(period) = service.keys.get("stop_grace_period") {
                self.project
                    .inputs
                    .ignore(period, "ZooKeeper's stop_grace_period");
            }
            table.add("copy", keys.new_map([(&number.to_string(), copy)]));
        }
        Ok(table)
    }

    /// Returns the value of `host`, which is null unless the service shares another's network.
    fn shared_host(&self, service: &Service) -> Result<Node> {
        let Some(mut owner) = service.host.as_ref() else {
            return Ok(Node::default());
        };
        // `Order` has rejected cycles.
        while let Some(next) = self.project.service(owner).and_then(|it| it.host.as_ref()) {
            owner = next;
        }
        let mode = service.keys.require("network_mode")?;
        match self
            .hosts
            .program(&service.name)
            .and(self.hosts.program(owner))
        {
            Some(name) => Ok(mode.new_text(name)),
            None => {
                Err(mode
                    .unsupported("both services must run, and neither can be a ZooKeeper server"))
            }
        }
    }

    fn program(&self, name: &str, host: Node, service: &'a Service) -> Result<Node> {
        let (keys, inputs) = (&service.keys, &self.project.inputs);
        let mut program = keys.new_map([("name", keys.new_text(name)), ("host", host)]);
        if service.copies > 1 {
            program.set("copies", keys.new_plain(service.copies));
        }
        program.merge(container::table(service, false, &self.mounts, inputs)?);
        if let Some(period) = keys.get("stop_grace_period") {
            program.set(
                "stop_timeout",
                values::timeout(values::duration_us(period)?, period),
            );
        }
        if keys.text("x-zabsim.kind") != Some("check") {
            let at = keys.get("depends_on").unwrap_or(keys);
            for name in self.order.after[&*service.name]
                .iter()
                .filter_map(|it| self.hosts.program(it))
            {
                program.add("after", at.new_list([at.new_text(name)]));
            }
            let is_job = self.order.is_job(service);
            match is_job {
                true => program.set("kind", keys.new_text("job")),
                false => {
                    let condition = self.order.healthy.get(&*service.name).copied();
                    supervision::health_check(service, condition, inputs, &mut program)?
                }
            }
            supervision::ports(service, &mut program);
            supervision::restart(service, is_job, inputs, &mut program)?;
        }
        program.merge(service.extension());
        Ok(program)
    }
}
