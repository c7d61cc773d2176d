//! Translates Kubernetes manifests, such as the output of `helm template`, into a scenario.
//!
//! Each container of each pod becomes a program, except that a ZooKeeper ensemble's pods become
//! real servers. There is no API server, so only the objects in the manifests exist.

mod containers;
mod ensemble;
mod environment;
mod fields;
mod hooks;
mod live;
mod object;
mod objects;
mod pods;
mod probes;
mod security;
mod selectors;
mod services;
mod translator;
mod upgrade;
mod validation;
mod values;
mod volumes;

pub use objects::{are_manifests, list_fields, read_secrets};

use crate::node::Node;
use crate::project::{Inputs, Project};
use crate::scenario::default_workload;
use crate::zookeeper;
use crate::{Result, all_or_errors};
use objects::Objects;
use pods::Pod;
use services::Services;
use std::path::PathBuf;
use translator::Translator;

/// Returns the scenario, and the project that has its warnings and variables. `next` has the
/// manifests of an upgrade, or is empty.
pub fn translate<'a>(
    [files, next]: [&[PathBuf]; 2],
    namespace: Option<&str>,
    inputs: Inputs<'a>,
) -> Result<(Node, Project<'a>)> {
    let mut sets = vec![Objects::load(files, namespace, false, &inputs)?];
    if !next.is_empty() {
        sets.push(Objects::load(next, namespace, true, &inputs)?);
    }
    all_or_errors(sets.iter_mut().map(|objects| objects.check(&inputs)))?;
    let services = Services::read(&sets, &inputs)?;
    let mut pods = Vec::new();
    for objects in &sets {
        let mut own = pods::all(objects, &inputs)?;
        selectors::apply_budgets(objects, &mut own)?;
        pods.extend(own);
    }
    upgrade::align(&mut pods);
    let translator = Translator {
        pods: &pods,
        services: &services,
        inputs: &inputs,
    };
    let programs = pods.iter().map(|pod| translator.pod(pod));
    let mut programs = all_or_errors(programs)?;
    hooks::order(&pods, &mut programs)?;
    if !next.is_empty() {
        (pods, programs) = upgrade::merge(pods, programs, &services, &inputs)?;
    }
    let (root, servers) = ensemble::describe(&sets[0], &pods, &programs, &inputs)?;
    let project = Project {
        inputs,
        name: sets[0].name.clone(),
        root,
        services: servers,
    };
    Ok((build(&project, &pods, programs, &services)?, project))
}

/// Builds the scenario. `translated` has the program tables of each of the `pods`.
fn build(
    project: &Project,
    pods: &[Pod],
    translated: Vec<Vec<Node>>,
    services: &Services,
) -> Result<Node> {
    let (root, inputs) = (&project.root, &project.inputs);
    let servers = zookeeper::ensemble(project)?;
    let mut scenario = root.new_map([
        ("name", root.new_text(&project.name)),
        ("platform", root.new_text("kubernetes")),
        (
            "random",
            root.new_map([("profile", root.new_text("standard"))]),
        ),
    ]);
    zookeeper::settings::apply(&servers, &mut scenario)?;
    if !servers.is_empty() {
        scenario.set(
            "server",
            zookeeper::settings::server_table(&servers, inputs),
        );
    }
    let (mut programs, mut targets) = (Vec::new(), Vec::new());
    for (pod, tables) in pods.iter().zip(translated) {
        let Some(index) = servers
            .iter()
            .position(|it| it.service.name == pod.program())
        else {
            targets.push(format!("program:{}", pod.program()));
            programs.extend(tables);
            continue;
        };
        targets.push(format!("s{}", index + 1));
        let copy = ensemble::server_settings(tables, inputs);
        let copies = root.new_map([(&(index + 1).to_string(), copy)]);
        scenario.add("server", root.new_map([("copy", copies)]));
    }
    // Without programs, the faults do not wait for the servers, which may start one after another.
    let duration = if programs.is_empty() { "180s" } else { "60s" };
    scenario.set("duration", root.new_text(duration));
    for fault in upgrade::rollouts(pods, &targets) {
        scenario.add("fault", root.new_list([fault]));
    }
    match programs.is_empty() {
        true => scenario.set("workload", root.new_list([default_workload(root)])),
        false => scenario.set("program", root.new_list(programs)),
    }
    if !services.0.is_empty() {
        let tables = services.0.iter().map(|it| it.table(pods, &targets, inputs));
        scenario.set(
            "service",
            root.new_list(tables.collect::<Result<Vec<_>>>()?),
        );
    }
    Ok(scenario)
}
