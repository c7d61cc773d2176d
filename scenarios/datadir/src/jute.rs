//! Reads values in Jute, ZooKeeper's serialization format, and reports file offsets in errors.
//!
//! Numbers are big-endian. Strings, buffers and vectors have a four-byte length, where −1 is null.

use crate::Damage;
use std::sync::Arc;
use zabsim_types::{Acl, AclEntry, Id, Perms, Zxid};

/// A cursor over `bytes[at..]`. Each method's `field` argument names the value in errors.
pub(crate) struct Reader<'a> {
    bytes: &'a [u8],
    /// The offset of the next unread byte.
    pub at: usize,
}

impl<'a> Reader<'a> {
    pub fn new(bytes: &'a [u8], at: usize) -> Reader<'a> {
        Reader { bytes, at }
    }

    pub fn remaining(&self) -> usize {
        self.bytes.len() - self.at
    }

    fn array<const N: usize>(&mut self, field: &str) -> Result<[u8; N], Damage> {
        let Some(bytes) = self.bytes[self.at..].first_chunk() else {
            return Err(Damage::new(self.at, format!("truncated {field}")));
        };
        self.at += N;
        Ok(*bytes)
    }

    pub fn int(&mut self, field: &str) -> Result<i32, Damage> {
        self.array(field).map(i32::from_be_bytes)
    }

    pub fn long(&mut self, field: &str) -> Result<i64, Damage> {
        self.array(field).map(i64::from_be_bytes)
    }

    pub fn zxid(&mut self, field: &str) -> Result<Zxid, Damage> {
        self.array(field).map(u64::from_be_bytes).map(Zxid)
    }

    pub fn bool(&mut self, field: &str) -> Result<bool, Damage> {
        self.array(field).map(|[byte]| byte != 0)
    }

    /// Reads the number of items that follow, each of at least `item_bytes` bytes. Returns `None`
    /// for null.
    pub fn count(&mut self, field: &str, item_bytes: usize) -> Result<Option<usize>, Damage> {
        let (at, found) = (self.at, self.int(field)?);
        match usize::try_from(found) {
            Ok(count) if count <= self.remaining() / item_bytes => Ok(Some(count)),
            Ok(_) => Err(Damage::new(
                at,
                format!("truncated or corrupt {field} (length {found})"),
            )),
            Err(_) if found == -1 => Ok(None),
            Err(_) => Err(Damage::new(at, format!("corrupt {field} (length {found})"))),
        }
    }

    pub fn buffer(&mut self, field: &str) -> Result<Option<&'a [u8]>, Damage> {
        Ok(self.count(field, 1)?.map(|length| {
            self.at += length;
            &self.bytes[self.at - length..self.at]
        }))
    }

    /// Reads a string. Null becomes empty, and invalid UTF-8 is replaced as it is in Java.
    pub fn text(&mut self, field: &str) -> Result<Arc<str>, Damage> {
        let bytes = self.buffer(field)?.unwrap_or_default();
        Ok(match std::str::from_utf8(bytes) {
            Ok(text) => text.into(),
            Err(_) => String::from_utf8_lossy(bytes).into(),
        })
    }

    pub fn acl(&mut self) -> Result<Acl, Damage> {
        let Some(count) = self.count("ACL", 12)? else {
            return Ok(Acl::OPEN);
        };
        let mut entries = Vec::with_capacity(count);
        for _ in 0..count {
            let perms = Perms(self.int("ACL permissions")?);
            let (scheme, id) = (self.text("ACL scheme")?, self.text("ACL identity")?);
            let id = Id { scheme, id };
            entries.push(AclEntry { perms, id });
        }
        Ok(Acl::new(entries))
    }

    /// Reads a file's header, and verifies its magic number and version. `kind` names the file.
    pub fn header(&mut self, magic: [u8; 4], kind: &str) -> Result<(), Damage> {
        if self.array("file header")? != magic {
            return Err(Damage::new(0, format!("missing {kind} header")));
        }
        match self.int("file header")? {
            2 => self.long("file header").map(drop),
            other => Err(Damage::new(4, format!("unknown {kind} version {other}"))),
        }
    }
}
