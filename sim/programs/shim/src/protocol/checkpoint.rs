//! The messages that turn a program into a *checkpoint*, a frozen program, and that start a
//! *branch*, a copy that continues from it.
//!
//! Most messages are length-prefixed *frames* on the program's *link*, its socket to the simulator.
//! Some messages instead carry an open file. Such a *handover* is a 64-bit tag with an `SCM_RIGHTS`
//! descriptor.
//!
//! **Freezing.** The simulator sends [`Freeze`](super::Request::Freeze), and the shim
//! responds with [`Freezing`]. Unless the shim refuses, it then hands over the file of each System
//! V shared memory segment. The tag is the file's *ticket*, its ID in the stash (see
//! [`Restore::Stash`]). Next the shim hands over a control socket for each process, tagged with the
//! process ID. It ends with a status of 0. A *status* is a frame with one `i32`, which is a negated
//! error number after a failure.
//!
//! **Branching.** The simulator restores one process after the other:
//!
//! 1. It hands the branch's link to the process's control socket. The tag is the branch's native
//!    process group, or 0 for the first process. The process forks.
//! 2. The child responds on the link with its native ID as a status.
//! 3. The simulator hands over the branch's heap, and sends [`Restore`] frames.
//! 4. The child responds to [`Restore::Finish`] with a status.

use super::codec::{Field, encode_enum, encode_struct};

/// The native device and inode numbers, which identify a file.
pub type InodeKey = (u64, u64);

/// The shim's response to a request to freeze.
#[derive(Clone, Debug)]
pub enum Freezing {
    /// The program is in a state that cannot be copied.
    Refused {
        /// A clause that describes the state.
        reason: String,
    },
    /// The program is being frozen.
    Started {
        /// The live processes, starting with the program's first process.
        processes: Vec<FrozenProcess>,
        /// The number of System V segments.
        segments: u32,
    },
}
encode_enum!(Freezing {
    0 Refused { reason }
    1 Started { processes segments }
});

/// A process of a frozen program.
#[derive(Clone, Debug)]
pub struct FrozenProcess {
    /// The ID that the program sees.
    pub pid: i32,
    /// The native ID of the thread that stays alive. Use it to find the process in `/proc`.
    pub native_thread: i32,
    /// The descriptors of native files, each with the ID of its open file description.
    pub descriptors: Vec<(i32, u64)>,
}
encode_struct!(FrozenProcess { pid native_thread descriptors });

/// The system call that takes a file lock.
#[derive(Clone, Debug)]
pub enum LockCall {
    /// `flock`.
    Flock {},
    /// `fcntl` on a range of bytes.
    Range {
        /// Whether the open file description owns the lock, instead of the process.
        is_of_description: bool,
        /// The offset of the first byte.
        start: u64,
        /// The number of bytes, or 0 for all that follow.
        length: u64,
    },
}
encode_enum!(LockCall {
    0 Flock {}
    1 Range { is_of_description start length }
});

/// An instruction that replaces a resource that a forked process would otherwise share with its
/// checkpoint.
#[derive(Clone, Debug)]
pub enum Restore {
    /// The file in the next handover replaces a descriptor.
    Descriptor {
        /// The descriptor.
        fd: i32,
        /// Whether `execve` closes it.
        close_on_exec: bool,
    },
    /// The directory in the next handover becomes the working directory.
    Directory {},
    /// The file in the next handover replaces a mapped file.
    Mapping {
        /// The address.
        start: u64,
        /// The size, in bytes.
        length: u64,
        /// The `PROT_` flags.
        protection: u32,
        /// The position in the file.
        offset: u64,
        /// Whether it is `MAP_SHARED`, instead of `MAP_PRIVATE`.
        is_shared: bool,
    },
    /// Takes a file lock. Locks come last, because closing any descriptor of a file releases the
    /// process's locks on it.
    Lock {
        /// The descriptor of the file.
        fd: i32,
        /// Whether it is a write lock.
        is_exclusive: bool,
        /// How to take it.
        call: LockCall,
    },
    /// The sockets in the next two handovers replace the stash, the store of open files that all
    /// processes share.
    Stash {},
    /// The file in the next handover backs a System V segment. It goes into the stash, with the
    /// handover's tag as its ticket.
    Segment {},
    /// Files have been replaced by copies. Each copy takes over the identity of its original.
    Inodes {
        /// The original and the copy of each file.
        moves: Vec<(InodeKey, InodeKey)>,
    },
    /// Recreates the threads. The next handover is the pipe whose closing kills the branch.
    Finish {
        /// Whether all other processes are restored, so that the program can continue.
        is_last: bool,
    },
}
encode_enum!(Restore {
    0 Descriptor { fd close_on_exec }
    1 Directory {}
    2 Mapping { start length protection offset is_shared }
    3 Lock { fd is_exclusive call }
    4 Stash {}
    5 Segment {}
    6 Inodes { moves }
    7 Finish { is_last }
});
