//! Selects one image of a layout or an archive, by tag and platform.

mod docker;
mod oci;

use std::collections::BTreeSet;

use serde::de::DeserializeOwned;

use crate::config::ConfigFile;
use crate::digest::Digest;
use crate::error::{Error, Result, quote};
use crate::limits::LAYERS;
use crate::source::Source;

/// The selected image. Its configuration is verified, but its layers are not yet.
pub(crate) struct Manifest {
    pub id: Digest,
    pub config_json: Vec<u8>,
    /// The layers from the bottom up, each with its diff ID: the digest after decompression.
    pub layers: Vec<(Blob, Digest)>,
}

/// A file of the source.
pub(crate) struct Blob {
    pub name: String,
    /// `None` if the format records no digest.
    pub digest: Option<Digest>,
}

impl Blob {
    fn read_json(&self, source: &Source) -> Result<Vec<u8>> {
        let json = source.read_json(&self.name)?;
        if let Some(digest) = &self.digest {
            digest.verify(&Digest::of(&json), "a JSON blob")?;
        }
        Ok(json)
    }
}

pub(crate) fn select(source: &Source, tag: Option<&str>) -> Result<Manifest> {
    match (source.contains(docker::FILE), source.contains(oci::FILE)) {
        (true, false) => docker::select(source, tag),
        (false, true) => oci::select(source, tag),
        // Newer versions of Docker write both files. Only the index can list several platforms.
        (true, true) => {
            docker::select(source, tag).or_else(|error| oci::select(source, tag).map_err(|_| error))
        }
        (false, false) => Err(Error::new(
            "it contains neither index.json nor manifest.json",
            "pass an OCI layout, an OCI archive or the complete output of `docker save`",
        )),
    }
}

fn parse<T: DeserializeOwned>(json: &[u8], name: &str) -> Result<T> {
    serde_json::from_slice(json)
        .map_err(|error| Error::invalid(format!("invalid JSON in {}: {error}", quote(name))))
}

/// The state of a search for the only linux/amd64 image that has a tag.
#[derive(Default)]
struct Search {
    found: Option<Manifest>,
    tags: BTreeSet<String>,
    other_platforms: BTreeSet<String>,
}

impl Search {
    /// Keeps the items that have `tag`. Unless a name matches exactly, `tag` may omit the registry,
    /// the repository or `:latest`.
    fn filter<T>(
        &mut self,
        items: &mut Vec<T>,
        tag: Option<&str>,
        names: fn(&T) -> Vec<String>,
    ) -> Result<()> {
        self.tags = items.iter().flat_map(names).collect();
        let Some(tag) = tag else { return Ok(()) };
        let is_exact = self.tags.contains(tag);
        let endings = [
            format!(":{tag}"),
            format!("/{tag}"),
            format!("/{tag}:latest"),
        ];
        let matches = |name: &String| {
            name == tag || !is_exact && endings.iter().any(|end| format!("/{name}").ends_with(end))
        };
        items.retain(|item| names(item).iter().any(matches));
        if items.is_empty() {
            return Err(self.tag_error(&format!("it has no tag {}", quote(tag))));
        }
        Ok(())
    }

    fn tag_error(&self, problem: &str) -> Error {
        if self.tags.is_empty() {
            return Error::new(
                problem,
                "export a single image, and pass its path without a tag",
            );
        }
        Error::new(
            problem,
            &format!("use PATH:TAG with one of {}", list(&self.tags)),
        )
    }

    /// Returns whether the platform is linux/amd64, which is also the default for missing parts.
    fn accepts(&mut self, os: Option<&str>, architecture: Option<&str>) -> bool {
        let os = os.filter(|name| !name.is_empty()).unwrap_or("linux");
        let architecture = architecture
            .filter(|name| !name.is_empty())
            .unwrap_or("amd64");
        let is_supported = (os, architecture) == ("linux", "amd64");
        // Attestations have the platform unknown/unknown.
        if !is_supported && os != "unknown" {
            self.other_platforms
                .insert(quote(format!("{os}/{architecture}")));
        }
        is_supported
    }

    fn consider(&mut self, source: &Source, config: &Blob, layers: Vec<Blob>) -> Result<()> {
        let config_json = config.read_json(source)?;
        let file = ConfigFile::parse(&config_json)?;
        if !self.accepts(file.os.as_deref(), file.architecture.as_deref()) {
            return Ok(());
        }
        let id = Digest::of(&config_json);
        if self.found.as_ref().is_some_and(|found| found.id != id) {
            return Err(self.tag_error("it contains several images"));
        }
        LAYERS.check(layers.len() as u64)?;
        let diff_ids = file
            .rootfs
            .and_then(|rootfs| rootfs.diff_ids)
            .unwrap_or_default();
        if diff_ids.len() != layers.len() {
            return Err(Error::invalid(
                "its manifest and configuration list different numbers of layers",
            ));
        }
        let diff_ids: Result<Vec<_>> = diff_ids.iter().map(|id| Digest::parse(id)).collect();
        let layers = layers.into_iter().zip(diff_ids?).collect();
        self.found = Some(Manifest {
            id,
            config_json,
            layers,
        });
        Ok(())
    }

    fn finish(self) -> Result<Manifest> {
        match self.found {
            Some(manifest) => Ok(manifest),
            None if self.other_platforms.is_empty() => Err(Error::invalid("it contains no image")),
            None => Err(Error::new(
                format!(
                    "it is for {}, not linux/amd64",
                    Vec::from_iter(self.other_platforms).join(", ")
                ),
                "build or pull the image with `--platform linux/amd64`",
            )),
        }
    }
}

fn list(names: &BTreeSet<String>) -> String {
    names.iter().map(quote).collect::<Vec<_>>().join(", ")
}
