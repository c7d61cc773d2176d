//! The parts of an operation's encoding that are the same in requests and in transactions.
//!
//! This module encodes the operation tags and the common fields. The fields that differ are encoded
//! elsewhere: `request` has what the client asked for, such as the expected version and create
//! mode, and `txn` has the leader's decision, such as the new version and owner.

use crate::encoding::codec::{DecodeError, Reader, Writer};
use std::sync::Arc;
use zabsim_types::{Acl, AclEntry, Data, Id, Perms, ZPath};

/// Operation tags. Their values must never change.
pub(crate) mod kind {
    pub(crate) const CREATE_SESSION: u8 = 1;
    pub(crate) const CLOSE_SESSION: u8 = 2;
    pub(crate) const CREATE: u8 = 3;
    pub(crate) const DELETE: u8 = 4;
    pub(crate) const SET_DATA: u8 = 5;
    pub(crate) const CHECK: u8 = 6;
    /// Transactions only: the request failed.
    pub(crate) const ERROR: u8 = 7;
    pub(crate) const MULTI: u8 = 8;
    /// Requests only: a placeholder for an operation that is invalid in a multi. The leader rejects
    /// it.
    pub(crate) const INVALID_IN_MULTI: u8 = 9;
    pub(crate) const SET_ACL: u8 = 10;
    /// Requests only. The resulting transaction is a `DELETE`.
    pub(crate) const DELETE_CONTAINER: u8 = 11;
    pub(crate) const RECONFIG: u8 = 12;
}

impl Writer {
    /// Writes the tag and path that start an operation on a node.
    pub(crate) fn tag_and_path(&mut self, kind: u8, path: &str) {
        self.u8(kind);
        self.str(path);
    }

    /// Writes the fields of a create that requests and transactions share.
    pub(crate) fn create(&mut self, path: &str, data: &Data, acl: &Acl) {
        self.tag_and_path(kind::CREATE, path);
        self.data(data);
        self.acl(acl);
    }

    pub(crate) fn set_data(&mut self, path: &str, data: &Data, version: i32) {
        self.tag_and_path(kind::SET_DATA, path);
        self.data(data);
        self.i32(version);
    }

    pub(crate) fn set_acl(&mut self, path: &str, acl: &Acl, version: i32) {
        self.tag_and_path(kind::SET_ACL, path);
        self.acl(acl);
        self.i32(version);
    }

    /// Writes an ACL. The open ACL, which almost every node has, takes one byte.
    pub(crate) fn acl(&mut self, acl: &Acl) {
        self.u8(u8::from(!acl.is_open()));
        if !acl.is_open() {
            self.list(acl.entries().iter(), |w, entry| {
                w.i32(entry.perms.0);
                w.id(&entry.id);
            });
        }
    }

    pub(crate) fn id(&mut self, id: &Id) {
        self.str(&id.scheme);
        self.str(&id.id);
    }

    /// Writes an optional string.
    pub(crate) fn optional_str(&mut self, text: Option<&str>) {
        self.u8(u8::from(text.is_some()));
        text.into_iter().for_each(|text| self.str(text));
    }

    /// Writes a multi, using `write` for each of its operations.
    pub(crate) fn multi<T>(&mut self, parts: &[T], write: impl Fn(&mut Writer, &T)) {
        self.u8(kind::MULTI);
        self.list(parts.iter(), write);
    }
}

/// Whether an operation is a whole request or transaction, or part of a multi.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Place {
    Whole,
    /// Part of a multi. Multis cannot nest.
    Part,
}

impl<'a> Reader<'a> {
    pub(crate) fn path_and_data(&mut self) -> Result<(ZPath, Data), DecodeError> {
        Ok((self.path()?, self.data()?))
    }

    pub(crate) fn acl(&mut self) -> Result<Acl, DecodeError> {
        if !self.flag()? {
            return Ok(Acl::OPEN);
        }
        // An entry takes at least 12 bytes: the permissions and two string lengths.
        let entries = self.list(12, |r| {
            let (perms, id) = (Perms(r.i32()?), r.id()?);
            Ok(AclEntry { perms, id })
        })?;
        // Reject the long form of the open ACL, so that each ACL has exactly one valid encoding.
        match Acl::new(entries) {
            acl if acl.is_open() => Err(self.error("the open list, spelled out".to_owned())),
            acl => Ok(acl),
        }
    }

    pub(crate) fn id(&mut self) -> Result<Id, DecodeError> {
        let (scheme, id) = (self.str()?, self.str()?);
        Ok(Id::new(scheme, id))
    }

    pub(crate) fn optional_str(&mut self) -> Result<Option<Arc<str>>, DecodeError> {
        Ok(match self.flag()? {
            true => Some(self.str()?.into()),
            false => None,
        })
    }

    /// Reads the operations of a multi, each with `read`.
    pub(crate) fn parts<T>(
        &mut self,
        read: impl Fn(&mut Reader<'a>, Place) -> Result<T, DecodeError>,
    ) -> Result<Vec<T>, DecodeError> {
        self.list(1, |r| read(r, Place::Part))
    }

    /// Returns the error for the invalid tag `kind`. Outside a multi, the message names the value
    /// being decoded as `whole`, such as "transaction".
    pub(crate) fn unknown_kind_error(&self, kind: u8, place: Place, whole: &str) -> DecodeError {
        let what = match place {
            Place::Whole => whole,
            Place::Part => "part of a multi",
        };
        self.error(format!("{kind} is no kind of {what}"))
    }
}
