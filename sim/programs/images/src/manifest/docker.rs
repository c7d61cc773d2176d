//! The `manifest.json` that `docker save`, skopeo and Jib write.

use serde::Deserialize;

use super::{Blob, Manifest, Search, parse};
use crate::digest::Digest;
use crate::error::Result;
use crate::limits::MANIFESTS;
use crate::source::Source;

pub(super) const FILE: &str = "manifest.json";

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Item {
    config: String,
    repo_tags: Option<Vec<String>>,
    layers: Option<Vec<String>>,
}

pub(super) fn select(source: &Source, tag: Option<&str>) -> Result<Manifest> {
    let mut items: Vec<Item> = parse(&source.read_json(FILE)?, FILE)?;
    let mut search = Search::default();
    search.filter(&mut items, tag, |item| {
        item.repo_tags.clone().unwrap_or_default()
    })?;
    MANIFESTS.check(items.len() as u64)?;
    for item in items {
        let layers = item.layers.into_iter().flatten().map(blob).collect();
        search.consider(source, &blob(item.config), layers)?;
    }
    search.finish()
}

/// Takes the digest from a name such as `blobs/sha256/HEX`, `HEX.json` or `HEX.tar.gz`.
fn blob(name: String) -> Blob {
    let stem = name
        .rsplit('/')
        .next()
        .and_then(|file| file.split('.').next());
    let digest = stem.and_then(|stem| Digest::parse(stem).ok());
    Blob { name, digest }
}
