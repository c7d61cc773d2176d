//! Derives the start order from the dependencies between services.

use super::hosts::Hosts;
use crate::Result;
use crate::node::Node;
use crate::project::{Project, Service};
use std::collections::{BTreeMap, BTreeSet};
use zabsim_types::error;

#[derive(Default)]
pub struct Order<'a> {
    /// For each service, the services that must be ready or have succeeded before it starts.
    pub after: BTreeMap<&'a str, BTreeSet<&'a str>>,
    /// The services whose completion another service waits for.
    jobs: BTreeSet<&'a str>,
    /// The services whose health another service waits for, each with such a condition.
    pub healthy: BTreeMap<&'a str, &'a Node>,
    visited: BTreeSet<&'a str>,
}

impl<'a> Order<'a> {
    pub fn new(project: &'a Project, hosts: &Hosts) -> Result<Self> {
        let mut order = Order::default();
        for service in &project.services {
            order.visit(service, project, hosts)?;
        }
        Ok(order)
    }

    pub fn is_job(&self, service: &Service) -> bool {
        let kind = service.keys.text("x-zabsim.kind");
        kind.map_or(self.jobs.contains(&*service.name), |it| it == "job")
    }

    fn visit(&mut self, service: &'a Service, project: &'a Project, hosts: &Hosts) -> Result<()> {
        if !self.visited.insert(&service.name) {
            return Ok(());
        }
        let mut after = BTreeSet::new();
        for (name, entry) in &service.dependencies {
            if entry.flag("required")? != Some(false) {
                project.definition("services", name, entry)?;
            }
            let Some(dependency) = project.service(name) else {
                continue;
            };
            self.visit(dependency, project, hosts)?;
            let Some(inherited) = self.after.get(name.as_str()) else {
                return Err(entry.error(
                    error!("`depends_on` has a cycle through `{name}`")
                        .hint("remove one dependency"),
                ));
            };
            let waits = match entry.text("condition") {
                None | Some("service_started") => false,
                Some("service_healthy") => {
                    if entry.flag("required")? != Some(false) {
                        self.healthy.insert(name, entry);
                    }
                    true
                }
                Some("service_completed_successfully") => {
                    self.jobs.insert(name);
                    true
                }
                Some(_) => {
                    return Err(entry.require("condition")?.expected(
                        "service_started, service_healthy or service_completed_successfully",
                    ));
                }
            };
            match waits && hosts.program(name).is_some() {
                true => after.extend([name.as_str()]),
                false => after.extend(inherited),
            }
        }
        if !after.is_empty() && hosts.program(&service.name).is_none() {
            project
                .inputs
                .ignore(&service.keys, "ZooKeeper's depends_on");
        }
        self.after.insert(&service.name, after);
        Ok(())
    }
}
