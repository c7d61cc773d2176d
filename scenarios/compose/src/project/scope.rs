//! The directory and the variables against which a Compose file is resolved.

use super::inputs::Inputs;
use crate::Result;
use crate::node::{Node, Value};
use std::path::{Component, Path, PathBuf};

#[derive(Clone, Copy)]
pub struct Scope<'a> {
    pub inputs: &'a Inputs<'a>,
    pub directory: &'a Path,
    pub lookup: super::variables::Lookup<'a>,
}

impl Scope<'_> {
    /// Returns the value of a variable that shapes the project, and so is stored.
    pub fn setting(&self, name: &str) -> Option<String> {
        (self.lookup)(name)?.as_str().map(String::from)
    }

    /// Converts a path in the file to one that is absolute or relative to the current directory.
    pub fn path(&self, path: &str) -> PathBuf {
        clean(&match path.strip_prefix('~').zip(self.setting("HOME")) {
            Some((rest, home)) => Path::new(&home).join(rest.trim_start_matches('/')),
            None => self.directory.join(path),
        })
    }

    /// Converts the path in `node`, if there is one.
    pub fn rebase(&self, node: Option<&mut Node>) -> Result<()> {
        if let Some(node) = node {
            node.value = Value::Text(self.path(node.str()?).display().to_string());
        }
        Ok(())
    }

    /// Converts an image reference if it is a path.
    pub fn rebase_image(&self, node: &mut Node) -> Result<()> {
        let (prefix, path) = match node.str()?.split_once(':') {
            Some((kind @ ("oci" | "oci-archive" | "docker-archive"), path)) => {
                (format!("{kind}:"), path)
            }
            _ if zabsim_images::parse_path(node.str()?)
                .is_some_and(|(it, _)| it.contains(['.', '/'])) =>
            {
                (String::new(), node.str()?)
            }
            _ => return Ok(()),
        };
        let (path, tag) = path.split_at(path.find(':').unwrap_or(path.len()));
        let path = Path::new(".").join(self.path(path));
        node.value = Value::Text(format!("{prefix}{}{tag}", path.display()));
        Ok(())
    }
}

/// Removes `.` and `..` without following symbolic links, as Compose does.
pub fn clean(path: &Path) -> PathBuf {
    let mut out = PathBuf::new();
    for part in path.components() {
        match part {
            Component::CurDir => {}
            Component::ParentDir if out.file_name().is_some() || out.has_root() => _ = out.pop(),
            _ => out.push(part),
        }
    }
    if out.as_os_str().is_empty() {
        ".".into()
    } else {
        out
    }
}

pub fn directory_of(file: &Path) -> &Path {
    file.parent().unwrap_or(file)
}
