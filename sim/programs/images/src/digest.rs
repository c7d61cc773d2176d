//! SHA-256 digests.

use std::fmt;
use std::io::{self, Read};

use sha2::{Digest as _, Sha256};

use crate::error::{Error, Result, quote};

/// Exactly 64 lowercase hexadecimal digits, so a digest is safe as a file name or an argument.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Digest(String);

impl Digest {
    pub fn of(bytes: impl AsRef<[u8]>) -> Self {
        Self::finish(Sha256::new_with_prefix(bytes))
    }

    fn finish(hasher: Sha256) -> Self {
        Self(
            hasher
                .finalize()
                .iter()
                .map(|byte| format!("{byte:02x}"))
                .collect(),
        )
    }

    /// Parses a digest, with or without the prefix `sha256:`.
    pub fn parse(text: &str) -> Result<Self> {
        let hex = text.strip_prefix("sha256:").unwrap_or(text);
        if hex.len() != 64
            || !hex
                .bytes()
                .all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
        {
            return Err(Error::invalid(format!(
                "invalid SHA-256 digest {}",
                quote(text)
            )));
        }
        Ok(Self(hex.to_string()))
    }

    pub fn hex(&self) -> &str {
        &self.0
    }

    /// Checks that the `actual` digest of `subject` is this one.
    pub fn verify(&self, actual: &Self, subject: &str) -> Result<()> {
        if self == actual {
            return Ok(());
        }
        Err(Error::invalid(format!(
            "{subject} has digest {actual}; expected {self}"
        )))
    }
}

impl fmt::Display for Digest {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "sha256:{}", self.0)
    }
}

/// A reader that hashes the bytes that it returns.
pub(crate) struct Hashing<R>(R, Sha256);

impl<R: Read> Hashing<R> {
    pub fn new(reader: R) -> Self {
        Self(reader, Sha256::new())
    }

    /// Reads to the end, and returns the digest of the whole stream.
    pub fn finish(mut self) -> Result<Digest> {
        io::copy(&mut self, &mut io::sink()).map_err(Error::reading)?;
        Ok(Digest::finish(self.1))
    }
}

impl<R: Read> Read for Hashing<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.0.read(buffer)?;
        self.1.update(&buffer[..length]);
        Ok(length)
    }
}
