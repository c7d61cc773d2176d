//! Rejects an ensemble whose running servers share an ID or a directory. zabsim gives each server a
//! private disk, so a run could not show the damage of a shared directory.

use super::Server;
use crate::Result;
use crate::project::Project;
use std::path::{Path, PathBuf};
use zabsim_types::error;

/// Fails for the first two `servers` that conflict.
pub(super) fn check(servers: &[Server], project: &Project) -> Result<()> {
    let running = Vec::from_iter(servers.iter().filter(|server| server.is_observed));
    for (index, one) in running.iter().enumerate() {
        for other in &running[index + 1..] {
            let names = format!("`{}` and `{}`", one.service.name, other.service.name);
            let has_id = |server: &Server| server.settings.get("myid").is_some();
            let (own, others) = (directories(one, project), directories(other, project));
            if let Some((source, _)) = own.iter().find(|directory| others.contains(directory)) {
                return Err(other.service.keys.error(
                    error!("{names} have the same data directory, in the volume {source}")
                        .hint("give each ZooKeeper server its own volume"),
                ));
            }
            if one.id == other.id && has_id(one) && has_id(other) && one.lists(other) {
                return Err(other
                    .service
                    .keys
                    .error(error!("{names} have the same myid, {}", one.id).hint(
                        "give each ZooKeeper server the number of its own `server.N` line",
                    )));
            }
        }
    }
    Ok(())
}

/// Returns the server's directories that are in a named volume or a bind mount, each as that source
/// and the path within it.
fn directories<'a>(server: &Server<'a>, project: &'a Project) -> Vec<(&'a str, PathBuf)> {
    let locate = |key| {
        let directory = Path::new(server.settings.text(key)?);
        let mounts = server.service.keys.entries_of("volumes");
        let parents = mounts.filter(|(target, _)| directory.starts_with(target));
        let (target, mount) = parents.max_by_key(|(target, _)| target.len())?;
        let source = mount.text("source").filter(|source| !source.is_empty())?;
        let source = match mount.text("type") {
            Some("bind") => source,
            _ => project.first_key("volumes", source),
        };
        let subpath = Path::new(mount.text("volume.subpath").unwrap_or_default());
        Some((source, subpath.join(directory.strip_prefix(target).ok()?)))
    };
    ["datadir", "datalogdir"]
        .into_iter()
        .filter_map(locate)
        .collect()
}
