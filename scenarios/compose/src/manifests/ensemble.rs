//! Describes ZooKeeper's pods as Compose services, so that one module reads the configuration of
//! both.

use super::objects::Objects;
use super::pods::Pod;
use super::values::is_in;
use crate::Result;
use crate::node::Node;
use crate::project::{Inputs, Service};
use crate::zookeeper::CONTROLLER;
use crate::zookeeper::recognize::{has_server_image, starts_server};

fn describe_container(name: &str, container: &Node) -> Result<Service> {
    let mut keys = container.new_map([("image", container.require("image")?.clone())]);
    for (field, key) in [("command", "entrypoint"), ("args", "command")] {
        keys.set(key, container.get(field).cloned().unwrap_or_default());
    }
    Service::read(name, &keys, "")
}

/// Returns the position of a ZooKeeper server among the pod's containers, if it has one. Charts
/// start it with their own scripts, so its ports are the best evidence.
pub fn server_container(pod: &Pod) -> Option<usize> {
    let is_service = !["Job", "DaemonSet"].contains(&&*pod.owner.kind)
        && pod
            .spec
            .get("restartPolicy")
            .is_none_or(|it| it.as_str() == Some("Always"));
    let is_server = |container: &&Node| {
        let has_port = |port| {
            container
                .items_of("ports")
                .iter()
                .any(|it| it.text("containerPort") == Some(port))
        };
        describe_container("server", container).is_ok_and(|it| {
            let command = it.command_line();
            has_port("2888") && has_port("3888")
                || starts_server(&command)
                || has_server_image(&it)
                    && (command.is_empty() || pod.is_stateful() || has_port("2181"))
        })
    };
    pod.containers()
        .iter()
        .position(is_server)
        .filter(|_| is_service)
}

/// Returns the top-level keys and the services of a Compose project with the servers among `pods`.
/// `translated` has each pod's programs.
pub fn describe(
    objects: &Objects,
    pods: &[Pod],
    translated: &[Vec<Node>],
    inputs: &Inputs,
) -> Result<(Node, Vec<Service>)> {
    let (mut root, mut services) = (objects.root.new_map([]), Vec::new());
    let first = pods.iter().find(|it| server_container(it).is_some());
    for (pod, programs) in pods.iter().zip(translated) {
        let Some(index) = server_container(pod) else {
            continue;
        };
        let (container, program) = (pod.containers()[index], &programs[0]);
        let mut service = describe_container(&pod.program(), container)?;
        let mut add =
            |key, name: &str, value| service.keys.add(key, container.new_map([(name, value)]));
        // The pods of another StatefulSet are members only if their running configuration says so.
        let is_own = first.is_some_and(|it| {
            it.owner.is_same(pod.owner) || it.ordinal.is_none() || !it.is_stateful()
        });
        add("x-zabsim", "zookeeper", container.new_plain(true));
        // The variables for Services, such as ZOOKEEPER_PORT, have no line. A field, such as the
        // name of the pod, is only the input of a script.
        for (name, value) in program
            .entries_of("environment")
            .filter(|it| it.1.line > 0 && &*it.1.key != "fieldPath")
        {
            add("environment", name, value.clone());
        }
        for (path, text) in program
            .entries_of("files")
            .filter(|it| !it.0.ends_with('/'))
        {
            let source = format!("{}{path}", pod.name);
            add(
                "configs",
                path,
                text.new_map([("source", text.new_text(&source))]),
            );
            root.add(
                "configs",
                text.new_map([(&source, text.new_map([("content", text.clone())]))]),
            );
        }
        let domain = pod.subdomain().map(|it| {
            format!(
                "{}.{it}.{}.svc.cluster.local",
                pod.hostname(),
                pod.owner.namespace
            )
        });
        let full = domain.unwrap_or(pod.hostname().into());
        let prefixes = full.match_indices('.').map(|it| full[..it.0].to_string());
        service.names.extend(prefixes.chain([full.clone()]));
        let controller = format!(
            "{}/{}/{}",
            pod.owner.kind, pod.owner.namespace, pod.owner.name
        );
        service.keys.set(CONTROLLER, container.new_text(controller));
        service
            .keys
            .set("hostname", program.require("hostname")?.clone());
        let has_run = |other: &Pod| inputs.servers.contains_key(&other.visible_hostname());
        let is_observed = pods
            .iter()
            .any(|other| other.owner.is_same(pod.owner) && has_run(other));
        services.extend((is_own || is_observed).then_some(service));
    }
    Ok((root, services))
}

/// Returns the table of a real server, given the programs of its pod.
pub fn server_settings(programs: Vec<Node>, inputs: &Inputs) -> Node {
    for sidecar in &programs[1..] {
        inputs.ignore(sidecar, "the other containers of ZooKeeper's pods");
    }
    process_settings(&programs[0])
}

/// Returns the keys of a program that a real server and a later version have too.
pub fn process_settings(program: &Node) -> Node {
    const KEYS: &str = "container entrypoint environment files hostname image pod run user \
        volumes working_directory";
    let mut table = program.new_map([]);
    for (key, value) in program.entries().filter(|it| is_in(KEYS, it.0)) {
        table.set(key, value.clone());
    }
    table
}
