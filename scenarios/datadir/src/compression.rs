//! Decompresses snapshots (`zookeeper.snapshot.compression.method`), recognized by their contents.

use crate::{Damage, FILE_BYTES_MAX};
use std::io::Read;
use std::path::Path;

/// The magic number at the start of a gzip stream.
pub(crate) const GZIP: &[u8] = b"\x1f\x8b";

/// The start of a snappy-java stream. Two four-byte version numbers follow, and then blocks of raw
/// Snappy data, each after its four-byte length.
pub(crate) const SNAPPY: &[u8] = b"\x82SNAPPY\0";

const TOO_LARGE: &str = "decompressed data exceeds the limit of 1 GiB";

/// Returns the decompressed contents, or `None` if `bytes` are not compressed.
pub(crate) fn decompress(bytes: &[u8]) -> Result<Option<Vec<u8>>, Damage> {
    if bytes.starts_with(GZIP) {
        gunzip(bytes).map(Some)
    } else if bytes.starts_with(SNAPPY) {
        unsnap(bytes).map(Some)
    } else {
        Ok(None)
    }
}

/// Fails if the extension of the snapshot at `path` does not match the compression of its `bytes`.
/// A server chooses the decoder by the extension, so it cannot load such a snapshot.
pub(crate) fn check_name(path: &Path, bytes: &[u8]) -> Result<(), Damage> {
    let has_extension = |extension| path.extension().is_some_and(|it| it == extension);
    for (extension, magic) in [("gz", GZIP), ("snappy", SNAPPY)] {
        if has_extension(extension) != bytes.starts_with(magic) {
            let reason = "compression that does not match the file's extension";
            return Err(Damage::new(0, reason));
        }
    }
    Ok(())
}

fn gunzip(bytes: &[u8]) -> Result<Vec<u8>, Damage> {
    let (mut decoder, mut out) = (flate2::bufread::GzDecoder::new(bytes), Vec::new());
    let result = (&mut decoder)
        .take(FILE_BYTES_MAX + 1)
        .read_to_end(&mut out);
    let offset = bytes.len() - decoder.get_ref().len();
    match result {
        Ok(length) if length as u64 > FILE_BYTES_MAX => Err(Damage::new(offset, TOO_LARGE)),
        Ok(_) => Ok(out),
        Err(_) if offset == bytes.len() => {
            Err(Damage::new(offset, "truncated or corrupt gzip data"))
        }
        Err(_) => Err(Damage::new(offset, "corrupt gzip data")),
    }
}

/// Decompresses a snappy-java stream. See [`SNAPPY`] for its layout.
fn unsnap(bytes: &[u8]) -> Result<Vec<u8>, Damage> {
    /// No Snappy element expands by more than this factor.
    const EXPANSION_MAX: usize = 22;
    let mut reader = crate::jute::reader(bytes, SNAPPY.len());
    reader.long("Snappy header")?;
    let (mut decoder, mut out) = (snap::raw::Decoder::new(), Vec::new());
    while reader.remaining() > 0 {
        let at = reader.at;
        let corrupt = || Damage::new(at, "corrupt Snappy block");
        let block = reader.buffer("Snappy block")?.ok_or_else(corrupt)?;
        let length = snap::raw::decompress_len(block).map_err(|_| corrupt())?;
        if length / EXPANSION_MAX > block.len() {
            return Err(corrupt());
        }
        let start = out.len();
        if (start + length) as u64 > FILE_BYTES_MAX {
            return Err(Damage::new(at, TOO_LARGE));
        }
        out.resize(start + length, 0);
        let written = decoder.decompress(block, &mut out[start..]);
        written.map_err(|_| corrupt())?;
    }
    Ok(out)
}
