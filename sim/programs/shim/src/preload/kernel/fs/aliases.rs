//! Keeps the identity of files across a checkpoint. A *branch*, a program that continues from a
//! checkpoint, gets copies of the files, and the copies have new inode numbers.
//!
//! The shim identifies a file by a *key*, which is normally its native device and inode numbers.
//! Keys are stored in many tables and on the stacks of blocked threads, so they cannot be updated.
//! A copy instead takes over the key of its original.

use super::FileSystem;
use crate::preload::sys::fs::{InodeKey, Stat};
use std::collections::BTreeMap;

/// A one-to-one mapping between native numbers and keys. Numbers that are not listed map to
/// themselves.
#[derive(Default)]
pub struct Aliases {
    /// Maps native device and inode numbers to a key.
    keys: BTreeMap<InodeKey, InodeKey>,
    /// The inverse of `keys`.
    natives: BTreeMap<InodeKey, InodeKey>,
}

impl Aliases {
    /// Returns the key of the file with the `native` numbers.
    pub fn key(&self, native: InodeKey) -> InodeKey {
        self.keys.get(&native).copied().unwrap_or(native)
    }

    /// Returns the native numbers of the file with `key`.
    pub fn native(&self, key: InodeKey) -> InodeKey {
        self.natives.get(&key).copied().unwrap_or(key)
    }

    /// Gives `key` to the file with the `native` numbers. To keep the mapping one-to-one, that file
    /// swaps keys with the previous owner of `key`.
    fn assign(&mut self, native: InodeKey, key: InodeKey) {
        for (native, key) in [(self.native(key), self.key(native)), (native, key)] {
            self.keys.insert(native, key);
            self.natives.insert(key, native);
        }
    }
}

impl FileSystem {
    /// Makes each copy take over the key of its original. `moves` lists the native device and inode
    /// numbers of each original and its copy.
    pub fn adopt_copies(&mut self, moves: &[(InodeKey, InodeKey)]) {
        // Look up all keys first, because an assignment can change the key of a later original.
        let keys = moves
            .iter()
            .map(|(original, _)| self.aliases.key(*original));
        for (key, (_, copy)) in keys.collect::<Vec<_>>().into_iter().zip(moves) {
            self.aliases.assign(*copy, key);
        }
    }

    /// Returns the key of the file that native metadata describes.
    pub fn key(&self, stat: &Stat) -> InodeKey {
        self.aliases.key((stat.device, stat.inode))
    }
}
