//! The cache directory, which concurrent processes share.
//!
//! | Name | Content |
//! | --- | --- |
//! | 16 hexadecimal digits | The image whose ID starts with them |
//! | `aliases` | The image IDs of compressed archives and exports, which are slow to compute |
//! | `lock` | Locked by the only process that may change the cache |
//! | `work` | That process's temporary files |
//!
//! An image appears and disappears by a rename, so a killed process leaves only `work` behind.
//! Opening a cached image does not wait for `lock`. Files are not synced to disk, but a damaged
//! image is unpacked again.

use std::cmp::Reverse;
use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use crate::digest::Digest;
use crate::error::{Error, Result};
use crate::image::{self, Image, USAGE};
use crate::limits::Limits;
use crate::manifest::Manifest;
use crate::source::Source;

const NAME_DIGITS: usize = 16;
const MAX_ALIASES: usize = 1024;

pub(crate) struct Cache {
    directory: PathBuf,
    pub limits: Limits,
}

impl Cache {
    pub fn new(directory: &Path, limits: Limits) -> Result<Self> {
        let directory = directory.canonicalize().map_err(Error::cache)?;
        Ok(Self { directory, limits })
    }

    pub fn get(&self, id: &Digest) -> Option<Image> {
        image::load(&self.image_path(id), id).ok()
    }

    pub fn get_by_alias(&self, alias: &str) -> Option<Image> {
        let id = fs::read_to_string(self.alias_path(alias)).ok()?;
        self.get(&Digest::parse(&id).ok()?)
    }

    /// Waits for the exclusive right to change the cache, and removes leftover temporary files.
    pub fn lock(&self) -> io::Result<Writer<'_>> {
        let lock = File::options()
            .append(true)
            .create(true)
            .open(self.directory.join("lock"))?;
        lock.lock()?;
        let work = self.directory.join("work");
        if work.exists() {
            remove_tree(&work)?;
        }
        fs::create_dir(&work)?;
        Ok(Writer {
            cache: self,
            work,
            lock,
        })
    }

    fn image_path(&self, id: &Digest) -> PathBuf {
        self.directory.join(&id.hex()[..NAME_DIGITS])
    }

    fn aliases(&self) -> PathBuf {
        self.directory.join("aliases")
    }

    fn alias_path(&self, alias: &str) -> PathBuf {
        self.aliases().join(Digest::of(alias).hex())
    }
}

pub(crate) struct Writer<'a> {
    cache: &'a Cache,
    /// A directory for temporary files, which is removed when the writer is dropped.
    pub work: PathBuf,
    lock: File,
}

impl Writer<'_> {
    /// Unpacks an image, unless another process has done so in the meantime.
    pub fn insert(&self, source: &Source, manifest: &Manifest) -> Result<Image> {
        if let Some(image) = self.cache.get(&manifest.id) {
            return Ok(image);
        }
        let unpacked = self.work.join("image");
        let relative = self.closest_relative(manifest);
        image::unpack(
            source,
            manifest,
            &unpacked,
            &self.cache.limits,
            relative.as_deref(),
        )?;
        self.publish(&unpacked, &manifest.id).map_err(Error::cache)
    }

    /// Returns the directory of the other image that has the most layers in common with `manifest`.
    fn closest_relative(&self, manifest: &Manifest) -> Option<PathBuf> {
        let paths = self
            .cache
            .directory
            .read_dir()
            .ok()?
            .flatten()
            .map(|it| it.path());
        let others = paths.filter(|it| *it != self.cache.image_path(&manifest.id));
        let (count, path) = others
            .map(|it| (image::common_layers(&it, manifest), it))
            .max()?;
        (count > 0).then_some(path)
    }

    fn publish(&self, unpacked: &Path, id: &Digest) -> io::Result<Image> {
        let path = self.cache.image_path(id);
        // A process that still uses the damaged image detects that with `Image::is_intact`.
        if path.exists() {
            fs::rename(&path, self.work.join("damaged"))?;
        }
        fs::rename(unpacked, &path)?;
        let image = image::load(&path, id)?;
        self.evict()?;
        Ok(image)
    }

    /// Records an alias. A partly written one is an invalid digest, which readers ignore.
    pub fn add_alias(&self, alias: &str, image: &Image) -> io::Result<()> {
        let aliases = self.cache.aliases();
        if aliases.read_dir().map_or(0, Iterator::count) >= MAX_ALIASES {
            remove_tree(&aliases)?;
        }
        fs::create_dir_all(aliases)?;
        fs::write(self.cache.alias_path(alias), &image.id)
    }

    /// Removes the least recently used images until the cache is within its limits.
    fn evict(&self) -> io::Result<()> {
        let mut images = Vec::new();
        for entry in self.cache.directory.read_dir()? {
            let path = entry?.path();
            let usage = path.join(USAGE);
            if is_image_path(&path)
                && let (Ok(metadata), Ok(bytes)) = (usage.metadata(), fs::read_to_string(&usage))
            {
                let last_use = (metadata.mtime(), metadata.mtime_nsec());
                images.push((Reverse(last_use), path, bytes.parse::<u64>().unwrap_or(0)));
            }
        }
        images.sort();
        let mut count = images.len();
        let mut total: u64 = images.iter().map(|(_, _, bytes)| bytes).sum();
        let limits = &self.cache.limits;
        while (count > limits.cache_images || total > limits.cache_bytes)
            && let Some((_, path, bytes)) = images.pop()
        {
            if self.remove_if_unused(&path)? {
                count -= 1;
                total -= bytes;
            }
        }
        Ok(())
    }

    /// Removes an image unless it is locked. Returns whether it was removed.
    fn remove_if_unused(&self, path: &Path) -> io::Result<bool> {
        let lock = File::options()
            .append(true)
            .create(true)
            .open(path.join(USAGE))?;
        if lock.try_lock().is_err() {
            return Ok(false);
        }
        let evicted = self.work.join("evicted");
        fs::rename(path, &evicted)?;
        lock.unlock()?;
        remove_tree(&evicted)?;
        Ok(true)
    }
}

impl Drop for Writer<'_> {
    fn drop(&mut self) {
        // If this fails, the next writer tries again and reports the error.
        let _ = remove_tree(&self.work);
        // Closing the file would not release the lock if another thread has forked.
        let _ = self.lock.unlock();
    }
}

/// Whether `path` is named after the digest of an image.
fn is_image_path(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().as_encoded_bytes();
    name.len() == NAME_DIGITS && name.iter().all(u8::is_ascii_hexdigit) && !path.is_symlink()
}

/// Removes a tree that may contain read-only directories. Does not follow links.
pub(crate) fn remove_tree(directory: &Path) -> io::Result<()> {
    fs::set_permissions(directory, Permissions::from_mode(0o700))?;
    for entry in directory.read_dir()? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            remove_tree(&entry.path())?;
        } else {
            fs::remove_file(entry.path())?;
        }
    }
    fs::remove_dir(directory)
}
