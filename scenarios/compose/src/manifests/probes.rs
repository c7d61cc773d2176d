//! Translates a container's probes and its `preStop` hook into keys of `pod`.

use super::environment::{Environment, expand};
use super::values::port_number;
use crate::Result;
use crate::node::Node;
use crate::project::Inputs;
use crate::scenario::values::{literal, literals};
use std::net::IpAddr;

/// Formats a number of seconds as a duration.
pub fn seconds(value: &Node) -> Result<Node> {
    Ok(value.new_text(format!("{}s", value.number()?)))
}

/// Adds the container's keys to `table`.
pub fn apply(container: &Node, inputs: &Inputs, table: &mut Node) -> Result<()> {
    let environment = &static_environment(container)?;
    for key in ["startup", "readiness", "liveness"] {
        if let Some(probe) = container.get(&format!("{key}Probe")) {
            let mut keys = action(probe, container, environment, inputs)?;
            let times = [
                ("initialDelaySeconds", "delay"),
                ("periodSeconds", "every"),
                ("timeoutSeconds", "timeout"),
            ];
            for (value, key) in times
                .iter()
                .filter_map(|(name, key)| Some((probe.get(name)?, key)))
            {
                keys.set(key, seconds(value)?);
            }
            let counts = [
                ("failureThreshold", "failures"),
                ("successThreshold", "successes"),
            ];
            for (value, key) in counts
                .iter()
                .filter_map(|(name, key)| Some((probe.get(name)?, key)))
            {
                keys.set(key, value.new_plain(value.number()?));
            }
            table.set(key, keys);
        }
    }
    if let Some(hook) = container.find("lifecycle.preStop") {
        match (hook.find("exec.command"), hook.find("sleep.seconds")) {
            (Some(command), _) => table.set("pre_stop", literals(command.items(), command)?),
            (_, Some(pause)) => table.set("pre_stop_delay", seconds(pause)?),
            _ => {}
        }
    }
    Ok(())
}

/// Returns the variables that the kubelet expands in a probe: those in `env` as they are written,
/// and an empty text for those with `valueFrom`.
fn static_environment(container: &Node) -> Result<Environment> {
    let entries = container.items_of("env").iter().map(|entry| {
        let value = literal(entry.get("value").unwrap_or(&entry.new_text("")))?;
        Ok((entry.require("name")?.str()?.into(), value))
    });
    entries.collect()
}

fn action(
    probe: &Node,
    container: &Node,
    environment: &Environment,
    inputs: &Inputs,
) -> Result<Node> {
    if let Some(command) = probe.find("exec.command") {
        let words = command.items().iter().map(|it| expand(it, environment));
        return Ok(probe.new_map([("run", command.new_list(words.collect::<Result<Vec<_>>>()?))]));
    }
    let request = ["httpGet", "tcpSocket", "grpc"]
        .iter()
        .find_map(|it| probe.get(it));
    let request =
        request.ok_or_else(|| probe.expected("`exec`, `httpGet`, `tcpSocket` or `grpc`"))?;
    if let Some(host) = request.get("host") {
        let address = host.str()?.parse::<IpAddr>();
        if host.str()? == "localhost"
            || address.is_ok_and(|address| address.is_loopback() || address.is_unspecified())
        {
            return Err(host
                .unsupported("the kubelet would probe its own node, not the pod; remove `host`"));
        }
        inputs.ignore(host, "the host of a probe");
    }
    let port = request.require("port")?;
    let number = port_number([container], port)
        .ok_or_else(|| port.expected("a number, or the name of one of this container's ports"))?;
    let mut keys = probe.new_map([("port", port.new_plain(number))]);
    if &*request.key == "grpc" || request.text("scheme") == Some("HTTPS") {
        inputs.ignore(request, "the response to an HTTPS or gRPC probe");
    } else if &*request.key == "httpGet" {
        let path = request
            .text("path")
            .unwrap_or_default()
            .trim_start_matches('/');
        keys.set("path", request.new_text(format!("/{path}")));
        for header in request.items_of("httpHeaders") {
            let line = format!(
                "{}: {}",
                header.require("name")?.str()?,
                header.text("value").unwrap_or_default()
            );
            keys.add("headers", header.new_list([header.new_text(line)]));
        }
    }
    Ok(keys)
}
