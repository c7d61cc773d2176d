//! Primitives of the stable binary encodings: big-endian integers, length-prefixed strings, and
//! data that distinguishes null from empty.
//!
//! Transactions, forwarded requests and snapshots use these primitives. A decoding error reports
//! what was being read, the offset and what was found.

use std::fmt;
use zabsim_types::{Data, SessionId, ZPath, Zxid};

/// The error for malformed bytes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DecodeError {
    /// The kind of value being decoded, such as `transaction` or `snapshot`.
    pub reading: &'static str,
    /// The byte offset at which decoding failed.
    pub at: usize,
    /// A description of the value found at that offset, and of the allowed values.
    pub problem: String,
}

impl fmt::Display for DecodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at byte {}: {}", self.reading, self.at, self.problem)
    }
}

impl std::error::Error for DecodeError {}

/// Encodes values into a byte buffer.
#[derive(Default)]
pub(crate) struct Writer {
    pub(crate) bytes: Vec<u8>,
}

impl Writer {
    pub(crate) fn with_capacity(bytes: usize) -> Writer {
        Writer {
            bytes: Vec::with_capacity(bytes),
        }
    }

    pub(crate) fn u8(&mut self, v: u8) {
        self.bytes.push(v);
    }

    pub(crate) fn u32(&mut self, v: u32) {
        self.bytes.extend_from_slice(&v.to_be_bytes());
    }

    pub(crate) fn i32(&mut self, v: i32) {
        self.bytes.extend_from_slice(&v.to_be_bytes());
    }

    pub(crate) fn u64(&mut self, v: u64) {
        self.bytes.extend_from_slice(&v.to_be_bytes());
    }

    pub(crate) fn i64(&mut self, v: i64) {
        self.bytes.extend_from_slice(&v.to_be_bytes());
    }

    pub(crate) fn session(&mut self, v: SessionId) {
        self.i64(v.0);
    }

    pub(crate) fn zxid(&mut self, v: Zxid) {
        self.u64(v.0);
    }

    /// Writes a length.
    ///
    /// # Panics
    ///
    /// Panics if `n` exceeds 32 bits, which no request can cause.
    pub(crate) fn count(&mut self, n: usize) {
        self.u32(u32::try_from(n).expect("a length fits in 32 bits"));
    }

    /// Writes the number of items, then each item.
    pub(crate) fn list<T>(
        &mut self,
        items: impl ExactSizeIterator<Item = T>,
        mut write: impl FnMut(&mut Writer, T),
    ) {
        self.count(items.len());
        items.for_each(|item| write(self, item));
    }

    pub(crate) fn str(&mut self, v: &str) {
        self.count(v.len());
        self.bytes.extend_from_slice(v.as_bytes());
    }

    /// Writes node data. As in jute, ZooKeeper's serialization format, length −1 means null.
    pub(crate) fn data(&mut self, v: &Data) {
        match v {
            None => self.i32(-1),
            Some(bytes) => {
                self.i32(i32::try_from(bytes.len()).expect("data is shorter than 2 GiB"));
                self.bytes.extend_from_slice(bytes);
            }
        }
    }
}

/// Decodes values from a byte slice.
pub(crate) struct Reader<'a> {
    bytes: &'a [u8],
    /// The offset of the next byte to read.
    at: usize,
    /// The kind of value being decoded, for error messages.
    reading: &'static str,
}

impl<'a> Reader<'a> {
    pub(crate) fn new(bytes: &'a [u8], reading: &'static str) -> Reader<'a> {
        Reader {
            bytes,
            at: 0,
            reading,
        }
    }

    /// Returns an error that describes `problem` at the current offset.
    pub(crate) fn error(&self, problem: String) -> DecodeError {
        DecodeError {
            reading: self.reading,
            at: self.at,
            problem,
        }
    }

    #[cold]
    fn too_short(&self, n: usize) -> DecodeError {
        let left = self.rest().len();
        self.error(format!("{n} bytes expected, {left} left"))
    }

    /// The unread bytes.
    pub(crate) fn rest(&self) -> &'a [u8] {
        &self.bytes[self.at..]
    }

    /// Reads the next `n` bytes.
    #[inline]
    pub(crate) fn take(&mut self, n: usize) -> Result<&'a [u8], DecodeError> {
        let rest = self.rest();
        if rest.len() < n {
            return Err(self.too_short(n));
        }
        self.at += n;
        Ok(&rest[..n])
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        let mut out = [0; N];
        out.copy_from_slice(self.take(N)?);
        Ok(out)
    }

    pub(crate) fn u8(&mut self) -> Result<u8, DecodeError> {
        Ok(self.array::<1>()?[0])
    }

    /// Reads a boolean. Any byte other than 0 or 1 is an error.
    pub(crate) fn flag(&mut self) -> Result<bool, DecodeError> {
        match self.u8()? {
            0 => Ok(false),
            1 => Ok(true),
            other => Err(self.error(format!("{other}; 0 or 1 is allowed"))),
        }
    }

    pub(crate) fn u32(&mut self) -> Result<u32, DecodeError> {
        Ok(u32::from_be_bytes(self.array()?))
    }

    pub(crate) fn i32(&mut self) -> Result<i32, DecodeError> {
        Ok(i32::from_be_bytes(self.array()?))
    }

    pub(crate) fn u64(&mut self) -> Result<u64, DecodeError> {
        Ok(u64::from_be_bytes(self.array()?))
    }

    pub(crate) fn i64(&mut self) -> Result<i64, DecodeError> {
        Ok(i64::from_be_bytes(self.array()?))
    }

    pub(crate) fn session(&mut self) -> Result<SessionId, DecodeError> {
        Ok(SessionId(self.i64()?))
    }

    pub(crate) fn zxid(&mut self) -> Result<Zxid, DecodeError> {
        Ok(Zxid(self.u64()?))
    }

    /// Reads a count of elements that take at least `min_size` bytes each. Fails if they cannot
    /// fit in the remaining input, so a corrupt count cannot cause a huge allocation.
    pub(crate) fn count(&mut self, min_size: usize) -> Result<usize, DecodeError> {
        let n = self.u32()? as usize;
        let left = self.bytes.len() - self.at;
        if n.saturating_mul(min_size) > left {
            return Err(self.error(format!("{n} elements announced, {left} bytes left")));
        }
        Ok(n)
    }

    /// Reads a list written by [`Writer::list`]. Each element takes at least `min_size` bytes.
    pub(crate) fn list<T, C: FromIterator<T>>(
        &mut self,
        min_size: usize,
        mut read: impl FnMut(&mut Reader<'a>) -> Result<T, DecodeError>,
    ) -> Result<C, DecodeError> {
        let n = self.count(min_size)?;
        (0..n).map(|_| read(self)).collect()
    }

    pub(crate) fn str(&mut self) -> Result<&'a str, DecodeError> {
        let n = self.count(1)?;
        let bytes = self.take(n)?;
        std::str::from_utf8(bytes).map_err(|e| self.error(format!("not UTF-8: {e}")))
    }

    pub(crate) fn path(&mut self) -> Result<ZPath, DecodeError> {
        Ok(self.str()?.into())
    }

    pub(crate) fn data(&mut self) -> Result<Data, DecodeError> {
        match self.i32()? {
            -1 => Ok(None),
            n => {
                let n = usize::try_from(n)
                    .map_err(|_| self.error(format!("length {n}; −1 or more is allowed")))?;
                Ok(Some(self.take(n)?.into()))
            }
        }
    }

    /// Fails if unread bytes remain.
    pub(crate) fn end(&self) -> Result<(), DecodeError> {
        match self.bytes.len() - self.at {
            0 => Ok(()),
            n => Err(self.error(format!("{n} bytes follow the end"))),
        }
    }
}
