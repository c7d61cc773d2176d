//! Finds the file on the real machine that a program's host saw at a path.

use crate::spec::programs::ProgramSpec;
use std::path::{Component, Path, PathBuf};
use zabsim_engine::spec::{FileSource, ProcessSettings};

/// The origin of a file of a host.
pub enum HostFile {
    /// The scenario has the file's text.
    Inline(String),
    /// The file at this path of the real machine.
    Real(PathBuf),
}

/// The files that one copy of a program had when it started.
pub struct HostView {
    settings: ProcessSettings,
}

impl HostView {
    /// Returns the view of the host named `host`, or `None` if it is no copy of `programs`.
    pub fn of(programs: &[ProgramSpec], host: &str, is_upgraded: bool) -> Option<HostView> {
        let mut versions = programs.iter().find_map(|program| {
            let index = program.names().iter().position(|name| name == host)?;
            Some(program.versions(index as u32 + 1))
        })?;
        versions.truncate(1 + usize::from(is_upgraded));
        versions.pop().map(|settings| HostView { settings })
    }

    /// Whether the host ran in an image, and therefore saw no other file of the real machine.
    pub fn has_image(&self) -> bool {
        self.settings.image.is_some()
    }

    /// Returns the file that the scenario has placed at `path`, or else the image's. Without an
    /// image, `path` is relative to the host's directory.
    pub fn file(&self, path: &Path) -> Option<HostFile> {
        if path.components().any(|part| part == Component::ParentDir) {
            return None;
        }
        let placed = self
            .settings
            .files
            .iter()
            .filter_map(|(target, source)| Some((path.strip_prefix(target).ok()?, source)));
        match placed.min_by_key(|(rest, _)| rest.components().count()) {
            Some((_, FileSource::Text(text))) => {
                Some(HostFile::Inline(text.replace("{lbrace}", "{")))
            }
            Some((rest, FileSource::Copy(from) | FileSource::Template(from))) => {
                let mut file = PathBuf::from(expand_here(from));
                file.extend(rest);
                Some(HostFile::Real(file))
            }
            _ => {
                let root = image_root(&expand_here(self.settings.image.as_ref()?))?;
                // A link must not lead to a file of the real machine.
                let file = root
                    .join(path.strip_prefix("/").ok()?)
                    .canonicalize()
                    .ok()?;
                file.starts_with(root).then_some(HostFile::Real(file))
            }
        }
    }
}

fn expand_here(path: &str) -> String {
    path.replace("{here}", ".").replace("{lbrace}", "{")
}

/// Returns the directory into which an image is unpacked, or `None` if it cannot be opened.
fn image_root(reference: &str) -> Option<PathBuf> {
    #[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
    if let Ok(image) = crate::hosts::launch::image_cache::open_image(reference) {
        return image.root.canonicalize().ok();
    }
    _ = reference;
    None
}
