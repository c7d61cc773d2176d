//! Recognizes the names of sequential znodes.

/// The number of digits that ZooKeeper appends to the name of a sequential znode.
pub const SEQUENCE_DIGITS: usize = 10;

/// Whether a name or path ends in a sequence number.
pub fn is_sequential(path: &str) -> bool {
    path.bytes().rev().take_while(u8::is_ascii_digit).count() >= SEQUENCE_DIGITS
}
