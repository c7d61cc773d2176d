//! Decompresses gzip transparently, and identifies other binary formats for error messages.

use flate2::bufread::MultiGzDecoder;
use std::io::{self, BufRead, BufReader, Read};

/// The gzip magic number.
pub const GZIP: [u8; 2] = [0x1f, 0x8b];

/// The magic numbers of unsupported formats, each with its description.
const BINARY_FORMATS: [(&[u8], &str); 8] = [
    (
        b"PK\x03\x04",
        "a zip archive\nhint: extract it first, or save the spreadsheet (.xlsx, .ods) as CSV",
    ),
    (
        b"\xfd7zXZ\0",
        "compressed with xz\nhint: decompress it with `xz -d FILE`",
    ),
    (
        b"\x28\xb5\x2f\xfd",
        "compressed with zstd\nhint: decompress it with `zstd -d FILE`",
    ),
    (
        b"\x04\x22\x4d\x18",
        "compressed with lz4\nhint: decompress it with `lz4 -d FILE`",
    ),
    (
        b"7z\xbc\xaf\x27\x1c",
        "a 7-Zip archive\nhint: extract it with `7z x FILE`",
    ),
    (
        b"BZh",
        "compressed with bzip2\nhint: decompress it with `bzip2 -d FILE`",
    ),
    (
        b"JEPSEN\0",
        "Jepsen's binary test format\nhint: use history.edn or history.txt from the same directory",
    ),
    (b"SQLite format 3\0", "a SQLite database, not a text file"),
];

/// The byte range of the magic number in a tar archive.
const TAR_MAGIC_RANGE: std::ops::Range<usize> = 257..262;

/// Fails if `start` is the beginning of a known binary format.
fn check(start: &[u8]) -> io::Result<()> {
    // Text may also start with "BZh", so check bzip2's block header as well.
    let is_bzip2 = || start.get(4..10) == Some(b"1AY&SY");
    let other = (BINARY_FORMATS.iter())
        .find(|(magic, _)| start.starts_with(magic) && (*magic != b"BZh" || is_bzip2()));
    let what = match other {
        Some((_, what)) => *what,
        None if start.get(TAR_MAGIC_RANGE) == Some(b"ustar") => {
            "a tar archive\nhint: extract it with `tar -xf FILE`"
        }
        None if matches!(start, [0xff, 0xfe, ..] | [0xfe, 0xff, ..]) => return Ok(()),
        None if matches!(start, [b'\t'..=b'~', 0, ..] | [0, b'\t'..=b'~', ..]) => {
            "UTF-16 without a byte order mark\nhint: save the file as UTF-8"
        }
        None if start.trim_ascii().contains(&b'\r') && !start.contains(&b'\n') => {
            "text in which only a carriage return ends each line\nhint: save it with LF line endings"
        }
        None => return Ok(()),
    };
    Err(io::Error::new(io::ErrorKind::Unsupported, what))
}

/// A reader that decompresses its input if that is gzip.
pub enum Decompressed<R: Read> {
    /// The input was not compressed.
    Plain(BufReader<R>),
    /// The input starts as gzip does.
    Gzip(Box<BufReader<MultiGzDecoder<BufReader<R>>>>),
}

const BUFFER_BYTES: usize = 1 << 16;

impl<R: Read> Decompressed<R> {
    pub(super) fn new(input: R) -> Decompressed<R> {
        let mut input = BufReader::with_capacity(BUFFER_BYTES, input);
        // A read error recurs on the next read and is reported there.
        match input.fill_buf().is_ok_and(|start| start.starts_with(&GZIP)) {
            true => {
                let decoder = MultiGzDecoder::new(input);
                Decompressed::Gzip(Box::new(BufReader::with_capacity(BUFFER_BYTES, decoder)))
            }
            false => Decompressed::Plain(input),
        }
    }

    /// Fails if the content is a known binary format.
    pub fn check(&mut self) -> io::Result<()> {
        check(self.fill_buf()?)
    }
}

impl<R: Read> Read for Decompressed<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        match self {
            Decompressed::Plain(input) => input.read(into),
            Decompressed::Gzip(input) => input.read(into),
        }
    }
}

impl<R: Read> BufRead for Decompressed<R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        match self {
            Decompressed::Plain(input) => input.fill_buf(),
            Decompressed::Gzip(input) => input.fill_buf(),
        }
    }

    fn consume(&mut self, count: usize) {
        match self {
            Decompressed::Plain(input) => input.consume(count),
            Decompressed::Gzip(input) => input.consume(count),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn binary_formats_are_detected() {
        let mut tar = vec![0; 512];
        tar[..8].copy_from_slice(b"history\0");
        tar[TAR_MAGIC_RANGE].copy_from_slice(b"ustar");
        for (start, named) in [
            (&b"PK\x03\x04\x14\0"[..], "zip"),
            (b"\xfd7zXZ\0\0\x04", "xz -d"),
            (b"\x28\xb5\x2f\xfd\x24", "zstd -d"),
            (b"BZh91AY&SY", "bzip2 -d"),
            (b"JEPSEN\0\0\0\x01", "history.edn"),
            (&tar, "tar -xf"),
        ] {
            let error = Decompressed::new(start).check().expect_err(named);
            assert_eq!(error.kind(), io::ErrorKind::Unsupported);
            assert!(error.to_string().contains(named), "{error}");
        }
        for start in [&b""[..], b"BZh is a name", b"{}", b"JEPSEN log", b"PK"] {
            Decompressed::new(start).check().expect("the input is text");
        }
    }
}
