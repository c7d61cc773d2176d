//! Limits on the disk space, memory and time that an untrusted image can consume.

use std::cell::Cell;
use std::io::{self, Read, Seek, SeekFrom};

use crate::error::{Error, Result};

pub(crate) const LAYERS: Limit = Limit(256, "layers");
pub(crate) const MANIFESTS: Limit = Limit(256, "manifests");
pub(crate) const INDEX_DEPTH: Limit = Limit(8, "nested indexes");
pub(crate) const JSON_BYTES: Limit = Limit(4 << 20, "bytes in a JSON file");
pub(crate) const ARCHIVE_MEMBERS: Limit = Limit(10_000, "members in the image archive");
/// Covers long names, PAX records and sparse maps, which the `tar` crate reads into memory.
pub(crate) const HEADER_BYTES: Limit = Limit(1 << 20, "bytes in the headers of a tar entry");
/// Leaves room for the cache's path within Linux's `PATH_MAX`.
pub(crate) const PATH_BYTES: Limit = Limit(3072, "bytes in a path");
pub(crate) const NAME_BYTES: Limit = Limit(255, "bytes in a file name");
pub(crate) const PATH_DEPTH: Limit = Limit(128, "components in a path");
pub(crate) const LINKS: Limit = Limit(40, "symbolic links in a path");

/// The limits on totals, which are too large for tests to reach unless they lower them.
#[derive(Clone, Copy)]
pub(crate) struct Limits {
    /// Applies to the sum of the decompressed layers, and to a decompressed image archive.
    pub bytes: Limit,
    /// Applies to the sum of the layers' entries, with and without implied directories.
    pub entries: Limit,
    pub path_bytes: Limit,
    pub lookups: Limit,
    /// The disk usage above which the cache evicts images.
    pub cache_bytes: u64,
    /// The number of images above which the cache evicts images.
    pub cache_images: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            bytes: Limit(16 << 30, "bytes"),
            entries: Limit(1_000_000, "entries"),
            path_bytes: Limit(256 << 20, "bytes in all paths"),
            lookups: Limit(50_000_000, "path lookups"),
            cache_bytes: 20 << 30,
            cache_images: 64,
        }
    }
}

/// An inclusive maximum, and its unit for messages.
#[derive(Clone, Copy)]
pub(crate) struct Limit(pub u64, &'static str);

impl Limit {
    pub fn check(self, amount: u64) -> Result<()> {
        let Self(maximum, unit) = self;
        if amount <= maximum {
            return Ok(());
        }
        Err(Error::new(
            format!("it exceeds the limit of {maximum} {unit}"),
            "check that the image is intact, and remove the content that the test does not need",
        ))
    }

    pub fn budget(self) -> Budget {
        Budget {
            limit: self,
            spent: Cell::new(0),
        }
    }
}

/// A running total that must stay within a limit.
pub(crate) struct Budget {
    limit: Limit,
    spent: Cell<u64>,
}

impl Budget {
    /// Checks that `amount` remains, without spending it.
    pub fn check(&self, amount: u64) -> Result<()> {
        self.limit.check(self.spent.get().saturating_add(amount))
    }

    pub fn spend(&self, amount: u64) -> Result<()> {
        self.check(amount)?;
        self.spent.set(self.spent.get() + amount);
        Ok(())
    }

    pub fn spent(&self) -> u64 {
        self.spent.get()
    }
}

/// A reader that passes the length of each read to a function, which can fail the read.
pub(crate) struct Metered<R, F>(pub R, pub F);

impl<R: Read, F: Fn(u64) -> Result<()>> Read for Metered<R, F> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.0.read(buffer)?;
        self.1(length as u64).map_err(io::Error::other)?;
        Ok(length)
    }
}

impl<R: Seek, F> Seek for Metered<R, F> {
    fn seek(&mut self, position: SeekFrom) -> io::Result<u64> {
        self.0.seek(position)
    }
}
