//! Warns about the mistakes for which Compose rejects a file that zabsim can still translate.

use super::fields::{Field, Schema};
use super::inputs::Inputs;
use super::keys::MAPPINGS;
use crate::Result;
use crate::node::{Node, Value};
use std::collections::BTreeSet;
use zabsim_types::error;

pub const COMPOSE: Schema = Schema {
    platform: "Compose",
    mappings: MAPPINGS,
    removes_defaults: false,
    check_scalar,
    check_mapping,
    unknown: |mapping, value, _| {
        let hint = match mapping {
            _ if value.key.starts_with("x-") => return Ok(()),
            "File" => "services belong under `services`, and scenario keys under `x-zabsim`",
            _ => "check its spelling and indentation; zabsim's keys belong under `x-zabsim`",
        };
        Err(value.error(error!("unknown key `{}`", value.key).hint(hint)))
    },
};

/// Returns each key of the table with its path, such as `File.services.image`.
pub fn list_fields() -> Vec<(String, Field)> {
    COMPOSE.list("File", "File")
}

/// The older keys of a service, each with the newer key that must agree with it.
const SYNONYMS: [(&str, &str); 3] = [
    ("cpus", "deploy.resources.limits.cpus"),
    ("mem_limit", "deploy.resources.limits.memory"),
    ("scale", "deploy.replicas"),
];

fn is_text(node: &Node) -> bool {
    match &node.value {
        Value::Plain(text) => !node.is_number() && text != "true" && text != "false",
        value => matches!(value, Value::Text(_)),
    }
}

fn check_scalar(kind: &str, node: &Node) -> Option<&'static str> {
    let (is_valid, expected) = match kind {
        "bool" => (node.as_flag().is_some(), "true or false"),
        "scalar" => (node.as_str().is_some(), "a string"),
        "size" => (
            !node.as_str().unwrap_or_default().ends_with(['i', 'I']),
            "a size such as 512m or 2g",
        ),
        "test" => (node.items().iter().all(is_text), "strings; quote a number"),
        _ => (is_text(node), "a string; quote a number, true or false"),
    };
    (!is_valid).then_some(expected)
}

fn check_mapping(name: &str, node: &Node, inputs: &Inputs) -> Result<()> {
    match name {
        "File" => check_container_names(node, inputs),
        "Service" => return check_service(node, inputs),
        _ => {}
    }
    Ok(())
}

fn check_container_names(file: &Node, inputs: &Inputs) {
    let mut seen = BTreeSet::new();
    for (_, service) in file.entries_of("services") {
        let copies = service.get("scale").or(service.find("deploy.replicas"));
        let copies = copies.and_then(|count| count.number().ok()).unwrap_or(1);
        if let Some(name) = service.get("container_name")
            && (copies > 1 || !seen.insert(name.as_str()))
        {
            COMPOSE.reject(name, "only one container can have this name", inputs);
        }
    }
}

fn check_service(service: &Node, inputs: &Inputs) -> Result<()> {
    for (older, newer) in SYNONYMS {
        // Two spellings of one amount agree too.
        let amount = |key| size_or_number(service.find(key)?);
        if let (Some(own), Some(other)) = (amount(older), amount(newer))
            && own != other
        {
            let hint = format!("remove it, because `{newer}` has another value");
            COMPOSE.reject(service.require(older)?, &hint, inputs);
        }
    }
    if let Some(mode) = service.get("network_mode")
        && mode.as_str() != Some("")
        && service.entries_of("networks").next().is_some()
    {
        COMPOSE.reject(mode, "remove it or `networks`", inputs);
    }
    for entry in service.items_of("ports") {
        if entry.as_str().is_some_and(|text| !is_port_mapping(text)) {
            let hint = "specify [[ADDRESS:]OUTER:]INNER[/PROTOCOL], as in 8080:80";
            COMPOSE.reject(entry, hint, inputs);
        }
    }
    for mount in service.items_of("tmpfs") {
        let target = mount.str()?.split(':').next().unwrap_or_default();
        if service
            .entries_of("volumes")
            .any(|(other, _)| other == target)
        {
            COMPOSE.reject(mount, "`volumes` has the same target; remove one", inputs);
        }
    }
    let mut namespaces = ["pid", "ipc"].iter().filter_map(|key| service.get(key));
    match namespaces.find(|value| value.as_str().is_some_and(|text| text.contains(':'))) {
        Some(shared) => Err(shared.unsupported("run both processes in one container")),
        None => Ok(()),
    }
}

/// Returns a number, or a size in bytes.
fn size_or_number(node: &Node) -> Option<f64> {
    let size = || Some(node.size_bytes().ok()? as f64);
    node.as_str()?.parse().ok().or_else(size)
}

fn is_port_mapping(text: &str) -> bool {
    let (mapping, protocol) = text.split_once('/').unwrap_or((text, "tcp"));
    let width = |range: &str| {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        last.parse::<u16>().ok()?.checked_sub(first.parse().ok()?)
    };
    let mut ranges = mapping.rsplit(':');
    let inner = ranges.next().and_then(width);
    let outer = ranges.next().filter(|range| !range.is_empty());
    let outer = outer.map_or(inner, width);
    ["", "sctp", "tcp", "udp"].contains(&&*protocol.to_lowercase())
        && inner
            .zip(outer)
            .is_some_and(|(own, other)| own == 0 || own == other)
}
