//! Tests on images that are built in code. Tests that start processes are in `tests/processes.rs`,
//! because a child briefly inherits the locks of other threads' images.

mod builder;
mod cache;
mod formats;
mod layers;
mod malformed;

use std::fs;
use std::path::{Path, PathBuf};

use crate::error::Result;
use crate::limits::Limits;
use crate::{Image, opening};
use builder::*;

struct Fixture {
    directory: tempfile::TempDir,
    limits: Limits,
}

impl Fixture {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        fs::create_dir(directory.path().join("cache")).unwrap();
        Self {
            directory,
            limits: Limits::default(),
        }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn open(&self, name: &str) -> Result<Image> {
        opening::open_with(
            self.path(name).to_str().unwrap(),
            &self.path("cache"),
            self.limits,
        )
    }

    fn archive(&self, bytes: &[u8]) -> Result<Image> {
        fs::write(self.path("image"), bytes).unwrap();
        self.open("image")
    }

    fn layers(&self, layers: &[&[Vec<u8>]]) -> Result<Image> {
        self.archive(&image(
            &layers
                .iter()
                .map(|entries| entries.concat())
                .collect::<Vec<_>>(),
        ))
    }
}

impl Drop for Fixture {
    fn drop(&mut self) {
        let _ = crate::cache::remove_tree(self.directory.path());
    }
}

/// Describes a tree, as in `directory[file=content link>target]`.
fn list(directory: &Path) -> String {
    let describe = |entry: fs::DirEntry| {
        let (name, path) = (entry.file_name().into_string().unwrap(), entry.path());
        match path.read_link() {
            Ok(target) => format!("{name}>{}", target.display()),
            _ if path.is_dir() => format!("{name}[{}]", list(&path)),
            _ => format!("{name}={}", fs::read_to_string(path).unwrap()),
        }
    };
    let mut entries: Vec<_> = directory
        .read_dir()
        .unwrap()
        .flatten()
        .map(describe)
        .collect();
    entries.sort();
    entries.join(" ")
}

#[track_caller]
fn assert_refused(result: Result<Image>, text: &str) {
    let message = result.unwrap_err().to_string();
    assert!(message.contains(text), "{message}");
}
