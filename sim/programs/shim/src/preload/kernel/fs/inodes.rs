//! The identity and the virtual metadata of native files.

use crate::preload::sys::fs::InodeKey;
use crate::protocol::Setup;

/// The kind of directory that contains a file.
#[derive(Clone, Copy, PartialEq)]
pub enum Area {
    /// The host's own directory, or a volume.
    Private,
    /// A private directory that bypasses the simulated disk, or an anonymous file.
    Temporary,
    /// A directory of the machine that the program is expected to write to, or a bind in an image.
    Shared,
    /// The project's directory, or a visible entry of one of the machine's temporary directories.
    /// It looks like a shared directory, but is copied before a change.
    Protected,
    /// `/proc`, `/sys` and `/dev`.
    System,
    /// Any other directory of the real machine.
    Machine,
}

impl Area {
    /// Whether the files must be copied up before a change, on a host with this `setup`.
    pub fn is_lower(self, setup: &Setup) -> bool {
        match self {
            Area::Protected => true,
            Area::Machine => setup.root.is_some() || setup.protects_machine,
            Area::Shared => setup.root.is_some(),
            Area::Private | Area::Temporary | Area::System => false,
        }
    }

    /// Whether the files are the user's, such as those of a project.
    pub fn is_users(self) -> bool {
        matches!(self, Area::Shared | Area::Protected)
    }

    /// Whether the files are ordinary ones of the real machine or of an image.
    pub fn is_outside(self) -> bool {
        self.is_users() || self == Area::Machine
    }
}

/// Identifies a native file.
#[derive(Clone)]
pub struct Identity {
    pub key: InodeKey,
    /// The path at which the program sees the file.
    pub path: Vec<u8>,
    pub area: Area,
    /// The `S_IFMT` bits of the file's mode.
    pub file_type: u32,
}

/// The virtual metadata of a file. Times are seconds and nanoseconds, and the owner is a user and a
/// group ID. A time or owner is `None` until the program changes it.
#[derive(Clone, Copy, Default)]
pub struct Inode {
    pub number: u64,
    pub accessed: Option<[i64; 2]>,
    pub modified: Option<[i64; 2]>,
    pub changed: Option<[i64; 2]>,
    pub owner: Option<[u32; 2]>,
    /// The offset at which a temporary file's unsynced data starts, or `None` if it has none.
    pub unsynced_from: Option<u64>,
    /// Whether the file has ever been on the simulated disk. Writes to such a file are reported to
    /// the simulator even if a rename or hard link has put it in a temporary directory.
    pub is_tracked: bool,
    /// Whether the file has been truncated to zero bytes since it was last closed.
    pub was_emptied: bool,
    /// Whether a temporary file has had a shared mapping that may be writable.
    pub is_mapped: bool,
}
