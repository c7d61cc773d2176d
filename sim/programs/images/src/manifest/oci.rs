//! The indexes and manifests of an OCI layout.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::{Blob, Manifest, Search, parse};
use crate::digest::Digest;
use crate::error::Result;
use crate::limits::{Budget, INDEX_DEPTH, MANIFESTS};
use crate::source::Source;

pub(super) const FILE: &str = "index.json";

const NAME_ANNOTATIONS: [&str; 2] = [
    "org.opencontainers.image.ref.name",
    "io.containerd.image.name",
];
const CONFIG_TYPES: [&str; 2] = [
    "application/vnd.oci.image.config.v1+json",
    "application/vnd.docker.container.image.v1+json",
];

/// An index, which has `manifests`, or a manifest, which has the other fields.
#[derive(Deserialize)]
struct Document {
    manifests: Option<Vec<Descriptor>>,
    config: Option<Descriptor>,
    layers: Option<Vec<Descriptor>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Descriptor {
    digest: String,
    media_type: Option<String>,
    platform: Option<Platform>,
    annotations: Option<BTreeMap<String, String>>,
}

#[derive(Deserialize)]
struct Platform {
    os: Option<String>,
    architecture: Option<String>,
    variant: Option<String>,
}

impl Descriptor {
    fn blob(&self) -> Result<Blob> {
        let digest = Digest::parse(&self.digest)?;
        Ok(Blob {
            name: format!("blobs/sha256/{}", digest.hex()),
            digest: Some(digest),
        })
    }

    fn annotation(&self, key: &str) -> Option<&str> {
        Some(self.annotations.as_ref()?.get(key)?)
    }

    fn names(&self) -> Vec<String> {
        NAME_ANNOTATIONS
            .iter()
            .filter_map(|key| self.annotation(key))
            .map(String::from)
            .collect()
    }

    /// Returns the x86-64 microarchitecture level.
    fn variant(&self) -> &str {
        self.platform
            .as_ref()
            .and_then(|platform| platform.variant.as_deref())
            .unwrap_or("v1")
    }

    fn is_attestation(&self) -> bool {
        self.annotation("vnd.docker.reference.type") == Some("attestation-manifest")
    }

    fn is_image_config(&self) -> bool {
        self.media_type
            .as_deref()
            .is_none_or(|name| CONFIG_TYPES.contains(&name))
    }
}

pub(super) fn select(source: &Source, tag: Option<&str>) -> Result<Manifest> {
    let index: Document = parse(&source.read_json(FILE)?, FILE)?;
    let mut items = index.manifests.unwrap_or_default();
    let mut search = Search::default();
    search.filter(&mut items, tag, Descriptor::names)?;
    visit(source, &mut search, items, &MANIFESTS.budget(), 0)?;
    search.finish()
}

fn visit(
    source: &Source,
    search: &mut Search,
    mut items: Vec<Descriptor>,
    manifests: &Budget,
    depth: u64,
) -> Result<()> {
    INDEX_DEPTH.check(depth)?;
    manifests.spend(items.len() as u64)?;
    // An export may lack the blobs of other platforms, so they must not be read.
    items.retain(|item| match &item.platform {
        _ if item.is_attestation() => false,
        Some(platform) => search.accepts(platform.os.as_deref(), platform.architecture.as_deref()),
        None => true,
    });
    // The lowest variant runs on the most CPUs.
    let lowest = items.iter().map(Descriptor::variant).min();
    for item in items.iter().filter(|item| Some(item.variant()) == lowest) {
        let blob = item.blob()?;
        let document: Document = parse(&blob.read_json(source)?, &blob.name)?;
        if let Some(nested) = document.manifests {
            visit(source, search, nested, manifests, depth + 1)?;
        } else if let Some(config) = document.config.filter(Descriptor::is_image_config) {
            let layers = document.layers.iter().flatten().map(Descriptor::blob);
            search.consider(source, &config.blob()?, layers.collect::<Result<_>>()?)?;
        }
    }
    Ok(())
}
