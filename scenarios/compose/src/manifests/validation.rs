//! Warns about the mistakes for which the API server rejects an object.
//!
//! They are not errors, because another version of Kubernetes may accept the object. An omission
//! that cannot affect a simulation, such as that of a controller's selector, gets no warning.

use super::fields::MAPPINGS;
use super::values::{is_in, is_sidecar, quantity};
use crate::Result;
use crate::node::{Node, Value};
use crate::project::Inputs;
use crate::project::fields::Schema;
use std::collections::BTreeSet;
use std::net::IpAddr;

pub const KUBERNETES: Schema = Schema {
    platform: "Kubernetes",
    mappings: MAPPINGS,
    removes_defaults: true,
    check_scalar,
    check_mapping,
    // A newer cluster may know the field, and Helm only warns about it.
    unknown: |_, value, inputs| {
        inputs.ignore(value, &format!("the unknown field {}", value.key));
        Ok(())
    },
};

/// For a kind of mapping, the fields of which it can have only one.
const EXCLUSIVE: [(&str, &str); 7] = [
    ("BudgetSpec", "maxUnavailable minAvailable"),
    ("Mount", "subPath subPathExpr"),
    ("PreStop", "exec httpGet sleep tcpSocket"),
    ("Probe", "exec grpc httpGet tcpSocket"),
    ("Variable", "value valueFrom"),
    ("Variables", "configMapRef secretRef"),
    (
        "Volume",
        "configMap downwardAPI emptyDir hostPath persistentVolumeClaim projected secret",
    ),
];

/// For a kind of mapping: its lists, and the fields that together identify an item in them.
const UNIQUE: [(&str, &str, &str); 6] = [
    ("Container", "ports", "name"),
    ("Container", "volumeMounts", "mountPath"),
    ("PodSpec", "containers initContainers", "name"),
    ("PodSpec", "volumes", "name"),
    ("ServiceSpec", "ports", "name"),
    ("ServiceSpec", "ports", "port protocol"),
];

/// Whether `text` has at most `length_max` letters, digits and `marks`, with no mark at an end.
fn is_name(text: &str, length_max: usize, marks: &str) -> bool {
    let is_mark = |letter: char| marks.contains(letter);
    text.len() <= length_max
        && text.trim_matches(is_mark) == text
        && (text.chars()).all(|letter| letter.is_ascii_alphanumeric() || is_mark(letter))
}

fn check_scalar(kind: &str, node: &Node) -> Option<&'static str> {
    let text = node.as_str().unwrap_or_default();
    let is_plain = matches!(node.value, Value::Plain(_));
    // Kubernetes reads YAML 1.1, where `yes` and `off` are Booleans.
    let is_flag = is_plain && node.as_flag().is_some();
    let is_text = node.as_str().is_some() && !is_flag && !node.is_number();
    let is_within = |first, last| {
        let number = text.parse::<i64>();
        is_plain && number.is_ok_and(|number| (first..=last).contains(&number))
    };
    let is_lowercase = is_text && !text.contains(char::is_uppercase);
    let is_port_name = is_lowercase && is_name(text, 15, "-") && text.contains(char::is_alphabetic);
    let (is_valid, expected) = match kind {
        "bool" => (is_flag, "true or false, without quotes"),
        "int" => (is_within(0, i64::MAX), "a whole number, without quotes"),
        "mode" => (
            is_within(0, 0o777),
            "an octal number such as 0755, without quotes",
        ),
        "port" => (
            is_within(1, 65_535),
            "a number from 1 to 65535, without quotes",
        ),
        "target" => (
            is_within(1, 65_535) || is_port_name,
            "a port's number without quotes, or its name",
        ),
        "count" => (
            is_within(0, i64::MAX) || text.ends_with('%'),
            "a whole number without quotes, or a percentage",
        ),
        "quantity" => (quantity(node).is_ok(), "a quantity such as 500m or 2Gi"),
        _ if !is_text => (
            false,
            "a string; quote a number or a word such as true or no",
        ),
        "name" => (
            is_lowercase && is_name(text, 63, "-"),
            "at most 63 lowercase letters, digits and `-`",
        ),
        "subdomain" => (
            is_lowercase && is_name(text, 253, "-."),
            "lowercase letters, digits, `-` and `.`",
        ),
        "port-name" => (is_port_name, "at most 15 lowercase letters, digits and `-`"),
        "label" => (
            is_name(text, 63, "-._"),
            "at most 63 letters, digits, `-`, `.` and `_`",
        ),
        "variable" => (
            !text.contains('='),
            "the name alone, and the rest in `value`",
        ),
        "path" => (
            !text.starts_with('/') && text.split('/').all(|part| part != ".."),
            "a relative path without `..`",
        ),
        "address" => (
            text == "None" || text.parse::<IpAddr>().is_ok(),
            "None or an IP address",
        ),
        "version" => (
            !text.contains("beta"),
            "the stable version, such as apps/v1 or policy/v1",
        ),
        _ => (true, ""),
    };
    (!is_valid).then_some(expected)
}

fn check_mapping(name: &str, node: &Node, inputs: &Inputs) -> Result<()> {
    let reject: Reject = &|at, hint| {
        if let Some(at) = at {
            KUBERNETES.reject(at, hint, inputs);
        }
    };
    for (_, fields) in EXCLUSIVE.iter().filter(|rule| rule.0 == name) {
        let mut present = fields.split(' ').filter_map(|field| node.get(field));
        if let Some(first) = present.next() {
            reject(present.next(), &format!("remove it or `{}`", first.key));
        }
    }
    for (_, lists, fields) in UNIQUE.iter().filter(|rule| rule.0 == name) {
        let mut seen = BTreeSet::new();
        for item in lists.split(' ').flat_map(|list| node.items_of(list)) {
            let identity = Vec::from_iter(fields.split(' ').map(|field| item.get(field)));
            if !seen.insert(Vec::from_iter(
                identity.iter().map(|part| (*part)?.as_str()),
            )) {
                reject(
                    identity[0],
                    "an earlier item has the same value; change one",
                );
            }
        }
    }
    match name {
        "ConfigMap" | "Secret" => check_keys(node, reject),
        "Container" => check_container(node, reject),
        "DaemonSetSpec" | "DeploymentSpec" | "JobSpec" | "ReplicaSetSpec" | "StatefulSetSpec" => {
            check_controller(name, node, reject)
        }
        "PodSpec" => check_init_containers(node, reject),
        "PreStop" if node.entries().next().is_none() => {
            reject(Some(node), "specify `exec`, `httpGet` or `sleep`")
        }
        "Resources" => check_resources(node, reject),
        "Service" => check_service(node, reject),
        _ => {}
    }
    Ok(())
}

/// Warns with a hint about a value, if there is one.
type Reject<'a> = &'a dyn Fn(Option<&Node>, &str);

fn check_keys(object: &Node, reject: Reject) {
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "-._".contains(letter);
    let sections = ["binaryData", "data", "stringData"].into_iter();
    for (key, value) in sections.flat_map(|section| object.entries_of(section)) {
        if !key.chars().all(is_allowed) {
            reject(Some(value), "use only letters, digits, `-`, `.` and `_`");
        }
    }
}

fn check_container(container: &Node, reject: Reject) {
    for probe in ["livenessProbe", "startupProbe"] {
        let threshold = container.find(&format!("{probe}.successThreshold"));
        reject(threshold, "only a readiness probe can exceed 1");
    }
    for variable in container.items_of("env") {
        let path = variable.find("valueFrom.fieldRef.fieldPath");
        if let Some("metadata.annotations" | "metadata.labels") = path.and_then(Node::as_str) {
            reject(path, "select one entry, as in metadata.labels['app']");
        }
    }
}

fn check_init_containers(spec: &Node, reject: Reject) {
    let containers = spec.items_of("initContainers").iter();
    for container in containers.filter(|container| !is_sidecar(container)) {
        for field in [
            "lifecycle",
            "livenessProbe",
            "readinessProbe",
            "startupProbe",
        ] {
            let hint = "an init container can have it only with `restartPolicy: Always`";
            reject(container.get(field), hint);
        }
    }
}

fn check_resources(resources: &Node, reject: Reject) {
    for (name, value) in (resources.entries_of("limits")).chain(resources.entries_of("requests")) {
        let is_standard = is_in("cpu ephemeral-storage memory", name);
        if !is_standard && !name.starts_with("hugepages-") && !name.contains('/') {
            reject(Some(value), "specify cpu, memory or ephemeral-storage");
        }
    }
    for (name, request) in resources.entries_of("requests") {
        let limit = resources.get("limits").and_then(|limits| limits.get(name));
        if let (Ok(amount), Some(Ok(most))) = (quantity(request), limit.map(quantity))
            && amount > most
        {
            reject(Some(request), "request at most the limit");
        }
    }
}

fn check_controller(name: &str, spec: &Node, reject: Reject) {
    let policy = spec.find("template.spec.restartPolicy");
    match (name, policy.and_then(Node::as_str)) {
        ("JobSpec", Some("Always")) => reject(policy, "specify Never or OnFailure in a Job"),
        ("JobSpec", _) | (_, Some("Always")) => {}
        _ => reject(policy, "only a Job or a Pod can finish; remove the field"),
    }
    let labels = spec.find("template.metadata.labels");
    for (key, value) in spec.entries_of("selector.matchLabels") {
        if labels.and_then(|labels| labels.get(key)?.as_str()) != value.as_str() {
            reject(Some(value), "give the template this label too");
        }
    }
    let rollout = spec.find("strategy.rollingUpdate");
    if spec.text("strategy.type") == Some("Recreate") {
        reject(rollout, "remove it, because the type is Recreate");
    }
    let is_zero = |field| matches!(rollout.and_then(|own| own.text(field)), Some("0" | "0%"));
    if is_zero("maxSurge") && is_zero("maxUnavailable") {
        reject(rollout, "raise `maxSurge` or `maxUnavailable`");
    }
}

fn check_service(service: &Node, reject: Reject) {
    let name = service.find("metadata.name");
    if !is_name(name.and_then(Node::as_str).unwrap_or_default(), 63, "-") {
        reject(name, "specify at most 63 lowercase letters, digits and `-`");
    }
    let (kind, ports) = (service.text("spec.type"), service.items_of("spec.ports"));
    let is_headless = service.text("spec.clusterIP") == Some("None");
    if ports.is_empty() && !is_headless && kind != Some("ExternalName") {
        reject(service.get("spec"), "specify `ports`");
    }
    if is_headless && matches!(kind, Some("LoadBalancer" | "NodePort")) {
        reject(service.find("spec.type"), "remove it or `clusterIP: None`");
    }
    for port in ports {
        if ports.len() > 1 && port.get("name").is_none() {
            reject(Some(port), "give each port a `name`");
        }
        if kind.is_none() {
            reject(port.get("nodePort"), "remove it, or set `type: NodePort`");
        }
    }
}
