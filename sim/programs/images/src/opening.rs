//! Finds an image's ID as cheaply as its reference allows, and unpacks it if it is not cached.

use std::fs::File;
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::Path;

use crate::archive::save;
use crate::cache::Cache;
use crate::error::{Error, Result, quote};
use crate::image::Image;
use crate::limits::{Limits, Metered};
use crate::source::Source;
use crate::{compression, manifest, reference, tools};

/// Opens the linux/amd64 image `reference`, and unpacks it unless it is already in `cache`.
///
/// `reference` is one of the following:
///
/// - `PATH` or `PATH:TAG`, for an OCI layout, an OCI archive or a `docker save` file. Archives may
///   be compressed with gzip or zstd. The prefixes `oci:`, `oci-archive:` and `docker-archive:` are
///   optional.
/// - The name of an image that Docker, Podman or skopeo has locally. Each call runs the tool to get
///   the image's current ID.
///
/// `cache` must be an existing private directory that only this crate uses. Processes can share it.
pub fn open(reference: &str, cache: &Path) -> std::result::Result<Image, Error> {
    open_with(reference, cache, Limits::default())
}

pub(crate) fn open_with(text: &str, cache: &Path, limits: Limits) -> Result<Image> {
    let image = Cache::new(cache, limits).and_then(|cache| match reference::parse_path(text) {
        Some((path, tag)) => open_path(Path::new(path), tag, &cache),
        None => open_name(text, &cache),
    });
    image.map_err(|error| Error {
        problem: format!("cannot open image {}: {}", quote(text), error.problem),
        ..error
    })
}

fn open_name(name: &str, cache: &Cache) -> Result<Image> {
    let stored = tools::find(name)?;
    match cache.get(&stored.id) {
        Some(image) => Ok(image),
        None => open_aliased(stored.id.hex(), None, cache, &|path| {
            stored.export(path, cache.limits.bytes)
        }),
    }
}

fn open_path(path: &Path, tag: Option<&str>, cache: &Cache) -> Result<Image> {
    let path = path.canonicalize().map_err(unreadable)?;
    let source = if path.is_dir() {
        Source::Directory(path)
    } else if path.is_file() {
        let file = File::open(path).map_err(unreadable)?;
        let mut start = [0; 4];
        file.read_at(&mut start, 0).map_err(unreadable)?;
        if compression::detect(&start).is_some() {
            return open_compressed(&file, tag, cache);
        }
        Source::archive(file)?
    } else {
        return Err(unreadable(io::Error::other(
            "it is not a regular file or a directory",
        )));
    };
    let manifest = manifest::select(&source, tag)?;
    match cache.get(&manifest.id) {
        Some(image) => Ok(image),
        None => cache
            .lock()
            .map_err(Error::cache)?
            .insert(&source, &manifest),
    }
}

fn open_compressed(file: &File, tag: Option<&str>, cache: &Cache) -> Result<Image> {
    let metadata = file.metadata().map_err(unreadable)?;
    // The ctime reveals a change even if a reproducible build restores the mtime.
    let times = [
        metadata.mtime(),
        metadata.mtime_nsec(),
        metadata.ctime(),
        metadata.ctime_nsec(),
    ];
    let identity = (metadata.dev(), metadata.ino(), metadata.len(), times, tag);
    open_aliased(&format!("{identity:?}"), tag, cache, &|path| {
        let bytes = cache.limits.bytes.budget();
        save(
            Metered(compression::decompress(file)?, |length| bytes.spend(length)),
            path,
        )
        .map(drop)
    })
}

/// Opens the image that is cached under `alias`, or else the one that `write_archive` produces.
fn open_aliased(
    alias: &str,
    tag: Option<&str>,
    cache: &Cache,
    write_archive: &dyn Fn(&Path) -> Result<()>,
) -> Result<Image> {
    if let Some(image) = cache.get_by_alias(alias) {
        return Ok(image);
    }
    let writer = cache.lock().map_err(Error::cache)?;
    // The previous holder of the lock may have unpacked the same image.
    if let Some(image) = cache.get_by_alias(alias) {
        return Ok(image);
    }
    let path = writer.work.join("image.tar");
    write_archive(&path)?;
    let source = Source::archive(File::open(path).map_err(Error::cache)?)?;
    let image = writer.insert(&source, &manifest::select(&source, tag)?)?;
    writer.add_alias(alias, &image).map_err(Error::cache)?;
    Ok(image)
}

fn unreadable(error: io::Error) -> Error {
    Error::new(
        error,
        "check the path, or create the file with `docker save --output FILE NAME`",
    )
}
