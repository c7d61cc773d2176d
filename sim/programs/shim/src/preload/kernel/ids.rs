//! The IDs by which the parts of the kernel refer to each other.

/// A simulated process or thread ID.
pub type Pid = i32;

/// The ID of the first process, as in a container.
pub const INIT: Pid = 1;

/// Identifies an open file description. IDs are never reused.
pub type FileId = u64;
