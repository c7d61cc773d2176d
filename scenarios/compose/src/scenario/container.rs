//! Translates the keys that programs and servers have in common.

use super::mounts::Mounts;
use super::values::{literal, literals};
use crate::Result;
use crate::node::Node;
use crate::project::{Inputs, Service};
use zabsim_types::error;

/// The keys that can differ between copies.
pub const KEYS: [&str; 11] = [
    "container",
    "image",
    "entrypoint",
    "run",
    "user",
    "working_directory",
    "stop_signal",
    "hostname",
    "environment",
    "files",
    "volumes",
];

pub fn table<'a>(
    service: &'a Service,
    is_server: bool,
    mounts: &Mounts<'a>,
    inputs: &Inputs,
) -> Result<Node> {
    let Service {
        name, keys, image, ..
    } = service;
    if let Some(build) = keys.get("build")
        && inputs.image(image).is_none()
    {
        return Err(build.error(
            error!("the image {image} is unavailable, and zabsim does not run `build`")
                .hint(format!("run `docker compose build {name}` first")),
        ));
    }
    let mut table = keys.new_map([("image", keys.get("image").unwrap_or(keys).new_text(image))]);
    if let Some(words) = keys.get("entrypoint") {
        // Docker treats `[""]` as no entrypoint.
        let is_blank = matches!(words.items(), [word] if word.as_str() == Some(""));
        table.set(
            "entrypoint",
            literals(if is_blank { &[] } else { words.items() }, words)?,
        );
    }
    if let Some(words) = keys.get("command").filter(|it| !it.items().is_empty()) {
        table.set("run", literals(words.items(), words)?);
    }
    for key in ["user", "working_dir", "stop_signal", "hostname"] {
        if let Some(value) = keys.get(key).filter(|it| it.as_str() != Some("")) {
            table.set(
                &key.replace("_dir", "_directory"),
                value.new_text(value.str()?),
            );
        }
    }
    // `hostname -f` prints only `hostname`, so that must already include the domain.
    if let Some(domain) = keys.get("domainname").filter(|it| it.as_str() != Some("")) {
        let hostname = keys.text("hostname").unwrap_or_default();
        if !hostname.ends_with(&format!(".{}", domain.str()?)) {
            inputs.ignore(domain, "domainname");
        }
    }
    for (name, value) in keys.entries_of("environment").filter(|it| !it.1.is_null()) {
        table.add("environment", value.new_map([(name, literal(value)?)]));
    }
    mounts.apply(service, is_server, &mut table)?;
    for (key, value) in runtime_options(keys)? {
        table.add("container", keys.new_map([(key, value)]));
    }
    Ok(table)
}

/// Returns the entries of `container` that differ from their defaults, apart from read-only mounts.
fn runtime_options(keys: &Node) -> Result<Vec<(&'static str, Node)>> {
    let mut options = Vec::new();
    if keys.flag("init")? == Some(true) {
        options.push(("init", keys.new_plain(true)));
    }
    if keys.flag("read_only")? == Some(true) {
        options.push(("read_only", keys.new_list([keys.new_text("/")])));
    }
    for group in keys.items_of("group_add") {
        options.push(("groups", group.new_list([group.new_text(group.str()?)])));
    }
    let limit = |newer: &str, older| {
        let newer = keys.find(&format!("deploy.resources.limits.{newer}"));
        newer
            .or(keys.get(older))
            .filter(|it| it.as_str() != Some(""))
    };
    // In Docker, zero means no limit.
    if let Some(memory) = limit("memory", "mem_limit")
        && let mib @ 1.. = memory.size_bytes()?.div_ceil(1 << 20)
    {
        options.push(("memory_mib", memory.new_plain(mib)));
    }
    if let Some(cpus) = limit("cpus", "cpus") {
        let count = cpus.str()?.parse::<f64>().ok().filter(|it| *it >= 0.0);
        let count = count.ok_or_else(|| cpus.expected("a number such as 0.5"))?;
        if let millicpus @ 1.. = (count * 1e3).round() as u64 {
            options.push(("millicpus", cpus.new_plain(millicpus)));
        }
    }
    for (name, value) in keys.entries_of("environment").filter(|it| it.1.is_null()) {
        options.push(("unset", value.new_list([value.new_text(name)])));
    }
    Ok(options)
}
