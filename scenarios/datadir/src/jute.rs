//! Adapts the wire codec's reader for Jute, ZooKeeper's serialization format, to files. An error in
//! a file is reported as [`Damage`] with its offset.

use crate::Damage;
use std::sync::Arc;
use zabsim_types::Acl;
use zabsim_wire::jute::Reader;
use zabsim_wire::{Cause, DecodeError};

impl From<DecodeError> for Damage {
    fn from(error: DecodeError) -> Damage {
        let field = error.field;
        let reason = match error.cause {
            Cause::Short { .. } => format!("truncated {field}"),
            Cause::Length { found, .. } => format!("truncated or corrupt {field} (length {found})"),
            Cause::Null | Cause::Unknown { .. } => format!("corrupt {field}"),
        };
        Damage::new(error.at, reason)
    }
}

/// Returns a reader that starts `at` bytes into `bytes`.
pub(crate) fn reader(bytes: &[u8], at: usize) -> Reader<'_> {
    let mut reader = Reader::new(bytes, "file");
    reader.at = at;
    reader
}

/// The values that files encode differently from the client protocol.
pub(crate) trait FileFields {
    /// Reads a string. Null becomes empty.
    fn stored_text(&mut self, field: &'static str) -> Result<Arc<str>, Damage>;

    /// Reads an ACL. Null is the open ACL.
    fn stored_acl(&mut self) -> Result<Acl, Damage>;

    /// Reads a file's header, and verifies its magic number and version. `kind` names the file.
    fn header(&mut self, magic: [u8; 4], kind: &str) -> Result<(), Damage>;
}

impl FileFields for Reader<'_> {
    fn stored_text(&mut self, field: &'static str) -> Result<Arc<str>, Damage> {
        Ok(self.text_or_null(field)?.unwrap_or_default())
    }

    fn stored_acl(&mut self) -> Result<Acl, Damage> {
        Ok(self.acl_or_null()?.unwrap_or(Acl::OPEN))
    }

    fn header(&mut self, magic: [u8; 4], kind: &str) -> Result<(), Damage> {
        const FIELD: &str = "file header";
        if self.int(FIELD)?.to_be_bytes() != magic {
            return Err(Damage::new(0, format!("missing {kind} header")));
        }
        match self.int(FIELD)? {
            // Version 2 is the only known version. A database ID follows, which is not needed.
            2 => Ok(self.long(FIELD).map(drop)?),
            other => Err(Damage::new(4, format!("unknown {kind} version {other}"))),
        }
    }
}
