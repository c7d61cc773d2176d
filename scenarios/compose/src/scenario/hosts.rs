//! Gives each service the name of a server, or a valid and unique program name.

use crate::program_name::valid_name;
use crate::project::{Project, Service};
use crate::zookeeper::Server;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub struct Hosts<'a> {
    /// The name of each service's server, as in `s1`.
    servers: BTreeMap<&'a str, String>,
    programs: BTreeMap<&'a str, String>,
}

impl<'a> Hosts<'a> {
    pub fn new(project: &'a Project, servers: &[Server<'a>]) -> Self {
        let mut hosts = Hosts::default();
        for (server, number) in servers.iter().zip(1..) {
            hosts
                .servers
                .insert(&server.service.name, format!("s{number}"));
        }
        // A host must not take a name that also resolves to another service.
        let mut owners = BTreeMap::<String, BTreeSet<&str>>::new();
        for service in &project.services {
            for name in &service.names {
                owners
                    .entry(name.to_lowercase())
                    .or_default()
                    .insert(&service.name);
            }
        }
        for service in project
            .services
            .iter()
            .filter(|it| !hosts.servers.contains_key(&*it.name))
        {
            let all = |name: &str| {
                copy_names(name, service)
                    .into_iter()
                    .chain([name.to_string()])
            };
            let is_taken = |name: String| {
                owners
                    .get(&name)
                    .is_some_and(|it| it.iter().any(|owner| *owner != service.name))
            };
            let base = valid_name(&service.name);
            let (mut name, mut number) = (base.clone(), 1);
            while all(&name).any(is_taken) {
                number += 1;
                name = format!("{base:.40}-app{number}");
            }
            let name = service
                .keys
                .text("x-zabsim.name")
                .map_or(name, String::from);
            for name in all(&name) {
                owners.entry(name).or_default().insert(&service.name);
            }
            hosts.programs.insert(&service.name, name);
        }
        hosts
    }

    /// Returns the name of a service's program, or `None` if it is a server or has no container.
    pub fn program(&self, service: &str) -> Option<&str> {
        self.programs.get(service).map(String::as_str)
    }

    /// Returns the host name of each of the service's containers.
    pub fn of(&self, service: &Service) -> Vec<String> {
        copy_names(
            self.program(&service.name)
                .unwrap_or_else(|| &self.servers[&*service.name]),
            service,
        )
    }

    /// Returns the target that selects all of the service's containers. A program gets a prefix,
    /// because a name such as `leader` would select a server.
    pub fn target(&self, service: &Service) -> String {
        match self.program(&service.name) {
            Some(name) => format!("program:{name}"),
            None => self.servers[&*service.name].clone(),
        }
    }
}

fn copy_names(name: &str, service: &Service) -> Vec<String> {
    match service.copies {
        1 => vec![name.into()],
        copies => (1..=copies).map(|copy| format!("{name}-{copy}")).collect(),
    }
}
