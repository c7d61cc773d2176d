//! Reads tar streams in bounded memory, for both image archives and layers.

use std::cell::Cell;
use std::fs::File;
use std::io::{Read, Write};
use std::path::Path;

use crate::error::{Error, Result, quote};
use crate::limits::{HEADER_BYTES, NAME_BYTES, PATH_BYTES, PATH_DEPTH};

/// Limits the header bytes of each entry. The archive's reader must call `count` for every read.
#[derive(Default)]
pub(crate) struct HeaderGuard {
    /// The bytes read in search of the next entry, or `None` while an entry's content is read.
    bytes: Cell<Option<u64>>,
    is_at_end: Cell<bool>,
}

impl HeaderGuard {
    pub fn count(&self, length: u64) -> Result<()> {
        let Some(bytes) = self.bytes.get() else {
            return Ok(());
        };
        self.is_at_end.set(bytes + length == 0);
        self.bytes.set(Some(bytes + length));
        HEADER_BYTES.check(bytes + length)
    }

    pub fn next<'a, R: Read>(
        &self,
        entries: &mut tar::Entries<'a, R>,
    ) -> Result<Option<tar::Entry<'a, R>>> {
        self.bytes.set(Some(0));
        let entry = entries.next().transpose();
        self.bytes.set(None);
        // `umoci insert` omits the padding after the last file, which the `tar` crate rejects.
        if self.is_at_end.get() {
            return Ok(None);
        }
        entry.map_err(Error::reading)
    }
}

/// Returns the components of `path`, other than empty ones and `.`.
pub(crate) fn components(path: &[u8]) -> impl DoubleEndedIterator<Item = &[u8]> {
    path.split(|&byte| byte == b'/')
        .filter(|name| !matches!(*name, b"" | b"."))
}

/// Splits a normalized path into its directory and its last component.
pub(crate) fn split(path: &[u8]) -> (&[u8], &[u8]) {
    match path.iter().rposition(|&byte| byte == b'/') {
        Some(slash) => (&path[..slash], &path[slash + 1..]),
        None => (b"", path),
    }
}

/// Validates an entry's path, and returns it as `a/b`, relative to the root. The root is empty.
pub(crate) fn normalize(path: &[u8]) -> Result<Vec<u8>> {
    PATH_BYTES.check(path.len() as u64)?;
    let names: Vec<&[u8]> = components(path).collect();
    PATH_DEPTH.check(names.len() as u64)?;
    for &name in &names {
        NAME_BYTES.check(name.strip_prefix(b".wh.").unwrap_or(name).len() as u64)?;
        if name == b".." || name.contains(&0) {
            return Err(Error::invalid(format!("invalid path {}", quote(path))));
        }
    }
    Ok(names.join(&b'/'))
}

/// Copies `reader` to a new file, and returns its length. Unlike `io::copy`, this distinguishes a
/// damaged image from a full disk.
pub(crate) fn save(mut reader: impl Read, path: &Path) -> Result<u64> {
    let mut file = File::create_new(path).map_err(Error::cache)?;
    let mut buffer = [0; 1 << 16];
    let mut total = 0;
    loop {
        let length = reader.read(&mut buffer).map_err(Error::reading)?;
        if length == 0 {
            return Ok(total);
        }
        file.write_all(&buffer[..length]).map_err(Error::cache)?;
        total += length as u64;
    }
}
