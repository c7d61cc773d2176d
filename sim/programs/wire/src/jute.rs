//! Jute, ZooKeeper's serialization format.
//!
//! Numbers are big-endian. Strings, buffers and vectors have a four-byte length prefix, where −1
//! means null.
//!
//! Malformed UTF-8 is decoded lossily, because a real server also accepts it. Each length is
//! checked against the rest of the frame before allocating, so memory use is bounded by the bytes
//! received.
//!
//! Source: `BinaryInputArchive` and `BinaryOutputArchive` in ZooKeeper 3.9.

use crate::error::{Cause, DecodeError};
use std::sync::{Arc, LazyLock};
use zabsim_types::{Acl, AclEntry, Data, Id, Perms, SessionId, Stat, Zxid};

/// A shared empty string. It saves allocations, because a 1 MB frame can contain 250,000 empty
/// strings.
static EMPTY: LazyLock<Arc<str>> = LazyLock::new(|| Arc::from(""));

/// Decodes one record. Trailing bytes are ignored, because newer protocol versions append fields.
///
/// Each method that is named after a type reads one value of that type. The `field` argument is the
/// value's name for error messages.
pub struct Reader<'a> {
    bytes: &'a [u8],
    /// The offset of the next unread byte.
    pub at: usize,
    /// The record's name, for error messages.
    pub(crate) record: &'static str,
}

type DecodeResult<T> = Result<T, DecodeError>;

impl<'a> Reader<'a> {
    pub fn new(bytes: &'a [u8], record: &'static str) -> Reader<'a> {
        let at = 0;
        Reader { bytes, at, record }
    }

    /// Returns the number of unread bytes.
    pub fn remaining(&self) -> usize {
        self.bytes.len() - self.at
    }

    /// Returns an error for the field that starts `back` bytes before the current offset.
    fn error(&self, field: &'static str, back: usize, cause: Cause) -> DecodeError {
        DecodeError {
            record: self.record,
            field,
            at: self.at - back,
            cause,
        }
    }

    /// Returns the error for an `int` that was just read and is not a defined value.
    pub(crate) fn unknown_value_error(
        &self,
        field: &'static str,
        found: i32,
        allowed: &'static str,
    ) -> DecodeError {
        self.error(field, 4, Cause::Unknown { found, allowed })
    }

    /// Reads exactly `N` bytes, without a length prefix.
    fn array<const N: usize>(&mut self, field: &'static str) -> DecodeResult<[u8; N]> {
        match self.bytes[self.at..].first_chunk() {
            Some(bytes) => {
                self.at += N;
                Ok(*bytes)
            }
            None => {
                let left = self.remaining();
                Err(self.error(field, 0, Cause::Short { needed: N, left }))
            }
        }
    }

    pub fn int(&mut self, field: &'static str) -> DecodeResult<i32> {
        self.array(field).map(i32::from_be_bytes)
    }

    pub fn long(&mut self, field: &'static str) -> DecodeResult<i64> {
        self.array(field).map(i64::from_be_bytes)
    }

    pub fn zxid(&mut self, field: &'static str) -> DecodeResult<Zxid> {
        self.array(field)
            .map(|bytes| Zxid(u64::from_be_bytes(bytes)))
    }

    pub fn bool(&mut self, field: &'static str) -> DecodeResult<bool> {
        self.array(field).map(|[byte]| byte != 0)
    }

    /// Reads an item count, and checks that the items can fit in the frame at `item_bytes_min`
    /// bytes each. Returns `None` for null.
    pub fn length(
        &mut self,
        field: &'static str,
        item_bytes_min: usize,
    ) -> DecodeResult<Option<usize>> {
        let found = self.int(field)?;
        if found == -1 {
            return Ok(None);
        }
        let most = self.remaining() / item_bytes_min;
        match usize::try_from(found) {
            Ok(length) if length <= most => Ok(Some(length)),
            _ => Err(self.error(field, 4, Cause::Length { found, most })),
        }
    }

    pub fn buffer(&mut self, field: &'static str) -> DecodeResult<Option<&'a [u8]>> {
        let Some(length) = self.length(field, 1)? else {
            return Ok(None);
        };
        let bytes = &self.bytes[self.at..self.at + length];
        self.at += length;
        Ok(Some(bytes))
    }

    pub(crate) fn data(&mut self, field: &'static str) -> DecodeResult<Data> {
        Ok(self.buffer(field)?.map(Arc::from))
    }

    pub fn text_or_null(&mut self, field: &'static str) -> DecodeResult<Option<Arc<str>>> {
        Ok(self.buffer(field)?.map(decode_text))
    }

    pub(crate) fn text(&mut self, field: &'static str) -> DecodeResult<Arc<str>> {
        let text = self.text_or_null(field)?;
        self.not_null(field, text)
    }

    /// Fails if the value that was just read is null.
    fn not_null<T>(&self, field: &'static str, value: Option<T>) -> DecodeResult<T> {
        value.ok_or_else(|| self.error(field, 4, Cause::Null))
    }

    /// Reads a vector whose items take at least `item_bytes_min` bytes. Returns `None` for null.
    pub(crate) fn vector_or_null<T>(
        &mut self,
        field: &'static str,
        item_bytes_min: usize,
        mut read: impl FnMut(&mut Reader<'a>) -> DecodeResult<T>,
    ) -> DecodeResult<Option<Vec<T>>> {
        let Some(length) = self.length(field, item_bytes_min)? else {
            return Ok(None);
        };
        // Preallocating is safe because the length is validated. Growing the vector could use twice
        // the memory.
        let mut items = Vec::with_capacity(length);
        for _ in 0..length {
            items.push(read(self)?);
        }
        Ok(Some(items))
    }

    pub(crate) fn vector<T>(
        &mut self,
        field: &'static str,
        item_bytes_min: usize,
        read: impl FnMut(&mut Reader<'a>) -> DecodeResult<T>,
    ) -> DecodeResult<Vec<T>> {
        let items = self.vector_or_null(field, item_bytes_min, read)?;
        self.not_null(field, items)
    }

    pub(crate) fn texts(&mut self, field: &'static str) -> DecodeResult<Vec<Arc<str>>> {
        self.vector(field, 4, |r| r.text(field))
    }

    /// Reads an ACL. Returns `None` for null.
    pub fn acl_or_null(&mut self) -> DecodeResult<Option<Acl>> {
        // An entry takes at least 12 bytes: the permissions and two length prefixes.
        let entries = self.vector_or_null("acl", 12, |r| {
            let perms = Perms(r.int("acl permissions")?);
            // A real server parses an entry without a scheme, and rejects it only later.
            let scheme = r.text_or_null("acl scheme")?.unwrap_or_default();
            let id = r.text_or_null("acl id")?;
            let id = match &*scheme {
                // The `auth` scheme refers to the caller and ignores the ID. kazoo sends null.
                "" | "auth" => id.unwrap_or_default(),
                _ => r.not_null("acl id", id)?,
            };
            let id = Id { scheme, id };
            Ok(AclEntry { perms, id })
        })?;
        Ok(entries.map(Acl::new))
    }

    pub(crate) fn acl(&mut self) -> DecodeResult<Acl> {
        let acl = self.acl_or_null()?;
        self.not_null("acl", acl)
    }

    pub(crate) fn stat(&mut self) -> DecodeResult<Stat> {
        Ok(Stat {
            czxid: self.zxid("stat czxid")?,
            mzxid: self.zxid("stat mzxid")?,
            ctime: self.long("stat ctime")?,
            mtime: self.long("stat mtime")?,
            version: self.int("stat version")?,
            cversion: self.int("stat cversion")?,
            aversion: self.int("stat aversion")?,
            ephemeral_owner: SessionId(self.long("stat ephemeralOwner")?),
            data_length: self.int("stat dataLength")?,
            num_children: self.int("stat numChildren")?,
            pzxid: self.zxid("stat pzxid")?,
        })
    }
}

fn decode_text(bytes: &[u8]) -> Arc<str> {
    match std::str::from_utf8(bytes) {
        Ok("") => EMPTY.clone(),
        Ok(text) => text.into(),
        Err(_) => decode_lossy(bytes).into(),
    }
}

/// Decodes invalid UTF-8. Java encodes a supplementary character as two three-byte surrogates,
/// which are recombined. All other malformed bytes become U+FFFD.
fn decode_lossy(bytes: &[u8]) -> String {
    let mut out = String::with_capacity(bytes.len());
    let mut rest = bytes;
    loop {
        let pair = rest
            .windows(6)
            .position(|window| decode_surrogate_pair(window).is_some());
        let (before, from) = rest.split_at(pair.unwrap_or(rest.len()));
        out.push_str(&String::from_utf8_lossy(before));
        match decode_surrogate_pair(from) {
            Some(c) => out.push(c),
            None => return out,
        }
        rest = &from[6..];
    }
}

/// Decodes a surrogate pair of the form `ED A0…AF xx ED B0…BF xx` at the start of `bytes`.
fn decode_surrogate_pair(bytes: &[u8]) -> Option<char> {
    let [
        0xed,
        a @ 0xa0..=0xaf,
        b @ 0x80..=0xbf,
        0xed,
        c @ 0xb0..=0xbf,
        d @ 0x80..=0xbf,
        ..,
    ] = *bytes
    else {
        return None;
    };
    let bits = |byte: u8, mask: u8| u32::from(byte & mask);
    let high = bits(a, 0x0f) << 6 | bits(b, 0x3f);
    let low = bits(c, 0x0f) << 6 | bits(d, 0x3f);
    char::from_u32(0x1_0000 + (high << 10 | low))
}

/// Appends one frame to a buffer. [`Writer::end`] fills in its length prefix. Each method that is
/// named after a type writes one value of that type.
pub(crate) struct Writer<'a> {
    bytes: &'a mut Vec<u8>,
    /// The offset of the frame's length prefix in `bytes`.
    start: usize,
}

impl Writer<'_> {
    pub(crate) fn begin(bytes: &mut Vec<u8>) -> Writer<'_> {
        let start = bytes.len();
        bytes.extend_from_slice(&[0; 4]);
        Writer { bytes, start }
    }

    /// Finishes the frame. If the frame is too long for its length prefix, discards the frame and
    /// returns its length as the error.
    pub(crate) fn end(self) -> Result<(), usize> {
        let length = self.bytes.len() - self.start - 4;
        match i32::try_from(length) {
            Ok(prefix) => {
                self.bytes[self.start..self.start + 4].copy_from_slice(&prefix.to_be_bytes());
                Ok(())
            }
            Err(_) => {
                self.bytes.truncate(self.start);
                Err(length)
            }
        }
    }

    /// Discards the frame.
    pub(crate) fn abandon(self) {
        self.bytes.truncate(self.start);
    }

    pub(crate) fn int(&mut self, v: i32) {
        self.bytes.extend_from_slice(&v.to_be_bytes());
    }

    pub(crate) fn long(&mut self, v: i64) {
        self.bytes.extend_from_slice(&v.to_be_bytes());
    }

    pub(crate) fn zxid(&mut self, v: Zxid) {
        self.bytes.extend_from_slice(&v.0.to_be_bytes());
    }

    pub(crate) fn bool(&mut self, v: bool) {
        self.bytes.push(u8::from(v));
    }

    /// Writes a length prefix. A length above `i32::MAX` also makes the frame too long, so
    /// [`Writer::end`] reports the error.
    fn length(&mut self, length: usize) {
        self.int(i32::try_from(length).unwrap_or(i32::MAX));
    }

    pub(crate) fn buffer(&mut self, v: Option<&[u8]>) {
        match v {
            None => self.int(-1),
            Some(bytes) => {
                self.length(bytes.len());
                self.bytes.extend_from_slice(bytes);
            }
        }
    }

    pub(crate) fn text(&mut self, v: &str) {
        self.buffer(Some(v.as_bytes()));
    }

    pub(crate) fn text_or_null(&mut self, v: Option<&str>) {
        self.buffer(v.map(str::as_bytes));
    }

    pub(crate) fn vector<T>(&mut self, items: &[T], mut write: impl FnMut(&mut Self, &T)) {
        self.length(items.len());
        items.iter().for_each(|item| write(self, item));
    }

    pub(crate) fn texts(&mut self, items: &[Arc<str>]) {
        self.vector(items, |w, item| w.text(item));
    }

    pub(crate) fn acl(&mut self, acl: &Acl) {
        self.vector(acl.entries(), |w, entry| {
            w.int(entry.perms.0);
            w.text(&entry.id.scheme);
            w.text(&entry.id.id);
        });
    }

    pub(crate) fn stat(&mut self, stat: &Stat) {
        self.zxid(stat.czxid);
        self.zxid(stat.mzxid);
        self.long(stat.ctime);
        self.long(stat.mtime);
        self.int(stat.version);
        self.int(stat.cversion);
        self.int(stat.aversion);
        self.long(stat.ephemeral_owner.0);
        self.int(stat.data_length);
        self.int(stat.num_children);
        self.zxid(stat.pzxid);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_decoding_accepts_surrogates_and_invalid_utf8() {
        for (bytes, read) in [
            (&b"/a"[..], "/a"),
            ("/ü😀".as_bytes(), "/ü😀"),
            // Java's encoding of the same character.
            (b"<\xed\xa0\xbd\xed\xb8\x80>", "<😀>"),
            (b"<\xff>", "<\u{fffd}>"),
            (b"\xed\xa0\xbd", "\u{fffd}\u{fffd}\u{fffd}"),
        ] {
            assert_eq!(&*decode_text(bytes), read, "{bytes:x?}");
        }
    }

    #[test]
    fn a_length_beyond_the_frame_is_rejected_with_its_offset() {
        let bytes = [0, 0, 0, 9, 0x7f, 0xff, 0xff, 0xff, 1, 2];
        let mut reader = Reader::new(&bytes, "test record");
        assert_eq!(reader.int("number"), Ok(9));
        let refused = reader
            .data("data")
            .expect_err("the length exceeds the frame");
        assert_eq!(
            refused.to_string(),
            "test record, data at byte 4: length 2147483647; allowed is -1 for null, or 0 to 2, which the frame has room for"
        );
    }
}
