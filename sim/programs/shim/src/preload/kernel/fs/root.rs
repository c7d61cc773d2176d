//! The caches of a copy-on-write root, which `calls/fs/root` implements.

use super::inodes::Area;
use crate::preload::sys::fs::InodeKey;
use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

/// The location of a file, which need not exist.
#[derive(Clone)]
pub struct Place {
    /// The visible path, without symbolic links.
    pub visible: Vec<u8>,
    pub native: Vec<u8>,
    pub area: Area,
}

/// The state of the root that is not stored in its files.
#[derive(Default)]
pub struct RootState {
    /// The directories that were resolved since an entry was last removed, renamed or copied up.
    pub directories: BTreeMap<Vec<u8>, Place>,
    /// The files that were copied up since the program started.
    pub copied: BTreeSet<InodeKey>,
    /// The cached result of `Kernel::has_copies` for a host without a root.
    pub has_copies: OnceCell<bool>,
}
