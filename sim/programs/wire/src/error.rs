//! Encoding and decoding errors.

use std::fmt;

/// A record that could not be decoded.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DecodeError {
    /// The record's name, such as `create request`.
    pub record: &'static str,
    /// The name of the invalid field.
    pub field: &'static str,
    /// The field's byte offset in the frame, excluding the length prefix.
    pub at: usize,
    /// Why the field is invalid.
    pub cause: Cause,
}

/// Why a field could not be decoded.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Cause {
    /// The frame ends inside the field.
    Short {
        /// The size of the field in bytes.
        needed: usize,
        /// The number of bytes left in the frame.
        left: usize,
    },
    /// A length is negative and not −1 (null), or extends past the end of the frame.
    Length {
        /// The invalid length.
        found: i32,
        /// The greatest length that fits in the rest of the frame.
        most: usize,
    },
    /// A required value is null.
    Null,
    /// A number is not one of the defined values.
    Unknown {
        /// The invalid number.
        found: i32,
        /// A description of the valid values.
        allowed: &'static str,
    },
}

impl fmt::Display for DecodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let DecodeError {
            record, field, at, ..
        } = self;
        write!(f, "{record}, {field} at byte {at}: ")?;
        match self.cause {
            Cause::Short { needed, left } => {
                write!(f, "{needed} bytes expected, {left} left in the frame")
            }
            Cause::Length { found, most } => write!(
                f,
                "length {found}; allowed is -1 for null, or 0 to {most}, which the frame has room for"
            ),
            Cause::Null => write!(f, "null; a value is expected"),
            Cause::Unknown { found, allowed } => write!(f, "{found}; allowed is {allowed}"),
        }
    }
}

impl std::error::Error for DecodeError {}

/// A frame that ZooKeeper's protocol cannot represent.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum EncodeError {
    /// A quorum `sync` exists only in zabsim, and has no opcode.
    QuorumSync,
    /// An operation of this kind cannot be part of a multi.
    NotInMulti(zabsim_types::OpKind),
    /// The frame is too long for its 32-bit length prefix.
    TooLong {
        /// The frame's size in bytes, excluding the length prefix.
        bytes: usize,
    },
}

impl fmt::Display for EncodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            EncodeError::QuorumSync => write!(
                f,
                "ZooKeeper's protocol cannot express a quorum sync\nhint: use SyncMode::Leader"
            ),
            EncodeError::NotInMulti(kind) => write!(
                f,
                "{kind:?} cannot be part of a multi\n\
                 hint: a multi accepts create, delete, setData and check, and a multiRead accepts \
                 getData and getChildren"
            ),
            EncodeError::TooLong { bytes } => write!(
                f,
                "the frame has {bytes} bytes, and the limit is {}",
                i32::MAX
            ),
        }
    }
}

impl std::error::Error for EncodeError {}
