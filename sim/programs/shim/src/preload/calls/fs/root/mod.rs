//! A private copy-on-write root file system, which needs no mount namespace.
//!
//! The *lower* files belong to an image or to the machine, and never change. The *upper* directory
//! has the host's changes. Each upper directory is complete: it has a *stub* for each entry that is
//! still a lower file or tree (see [`STUB_PREFIX`]). Removing or renaming a lower file is therefore
//! an ordinary change to a directory, which crashes and checkpoints already handle.
//!
//! The shim follows all symbolic links itself, so a native path never contains one.
//!
//! A host with an image has such a root from its start. Any other host builds one at its first
//! change to a real file (`protected.rs`).

mod changes;
mod copy_up;
mod descriptors;
mod protected;
mod provision;
mod walk;

use super::path::{parent, strip_directory};
use crate::preload::kernel::Kernel;
use crate::preload::kernel::fs::inodes::Area;
use crate::preload::kernel::fs::root::Place;
use crate::preload::prelude::*;
use crate::preload::sys::fs::{self, Stat};
use crate::protocol::{Root, STUB_PREFIX};

/// Returns the metadata of the lower file for which the entry `name` of `directory` is a stub.
pub(super) fn stat_of_stub(directory: i32, name: &[u8]) -> Option<Stat> {
    let target = fs::read_link(directory, name).ok()?;
    fs::stat_at(AT_FDCWD, target.strip_prefix(STUB_PREFIX.as_bytes())?, 0).ok()
}

impl Kernel {
    /// Returns the root of the host's image, or `None` if it has no image.
    pub fn image(&self) -> Option<&Root> {
        self.setup.root.as_ref()
    }

    /// Whether the files of `area` must be copied up before a change.
    pub fn is_lower(&self, area: Area) -> bool {
        area.is_lower(&self.setup)
    }

    /// Whether the host may have copies and stubs, so that the shim must resolve paths itself.
    pub fn has_copies(&self) -> bool {
        let has_changes = || self.setup.changes.as_deref().is_some_and(fs::exists);
        self.setup.root.is_some() || *self.fs.root.has_copies.get_or_init(has_changes)
    }

    /// Whether a native path is among the host's copies of the machine's files.
    pub(super) fn is_copy(&self, native: &[u8]) -> bool {
        (self.setup.changes.iter()).any(|changes| strip_directory(native, changes).is_some())
    }

    /// Returns the owner that the image gives to a file, or `None` if the file is not in an image.
    pub(super) fn lower_owner(&self, place: &Place) -> Option<[u32; 2]> {
        let image = self.image()?;
        let mut path = strip_directory(&place.native, &image.lower)?;
        while path.len() > 1 {
            match image.owners.binary_search_by(|(it, _)| it[..].cmp(path)) {
                Ok(index) => return Some(image.owners[index].1.into()),
                Err(_) => path = parent(path),
            }
        }
        Some([0, 0])
    }
}
