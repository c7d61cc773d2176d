//! Translates the keys that programs and servers have in common.

use super::mounts::Mounts;
use super::values::{literal, literals};
use crate::Result;
use crate::node::Node;
use crate::project::{Inputs, Service};

/// The keys that can differ between copies.
pub const KEYS: [&str; 10] = [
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
        return Err(build.error(format!(
            "the image {image} is unavailable, and zabsim does not run `build`\n\
             hint: run `docker compose build {name}` first"
        )));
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
    mounts.apply(service, is_server, &mut table).map(|()| table)
}
