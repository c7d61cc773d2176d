//! The shared mappings and the used addresses of an address space.

use super::ids::Pid;
use crate::preload::sys::fs::InodeKey;

/// The object that backs a range of memory.
#[derive(Clone, Copy, PartialEq)]
pub enum Backing {
    /// The address space of this process.
    Private(Pid),
    /// A mapped file.
    File(InodeKey),
    /// A shared anonymous mapping, identified by a serial number.
    Anonymous(u64),
    /// A System V segment.
    Segment(i32),
}

/// Identifies a byte of memory by its backing object and its offset in that object. Unlike an
/// address, a location is the same in all processes that map the memory.
pub type Location = (Backing, usize);

/// A range of addresses that maps `backing`, starting at `offset`.
#[derive(Clone, Copy)]
pub struct SharedMapping {
    pub start: usize,
    pub end: usize,
    pub backing: Backing,
    pub offset: usize,
}

/// The used parts of an address space.
#[derive(Clone, Default)]
pub struct Layout {
    /// The distance from the end of `MAPPINGS` to the latest mapping.
    pub used_bytes: usize,
    /// The end of the `brk` heap, or `None` until the program asks for it.
    pub program_break: Option<usize>,
}
