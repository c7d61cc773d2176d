//! Manages the keys, IDs and permissions that all kinds of System V object have in common.

use crate::abi::errno::*;
use crate::preload::sys::plain::plain;
use crate::preload::sys::{SysResult, user};
use std::collections::BTreeMap;

// From `linux/ipc.h`, which `linux-raw-sys` does not cover.
pub const IPC_PRIVATE: i32 = 0;

const IPC_CREAT: usize = 0o1000;

const IPC_EXCL: usize = 0o2000;

pub const IPC_NOWAIT: usize = 0o4000;

pub const IPC_RMID: usize = 0;

pub const IPC_SET: usize = 1;

pub const IPC_STAT: usize = 2;

/// The maximum number of objects of each kind.
const MAX_OBJECTS: usize = 4096;

plain! {
    /// `struct ipc64_perm`.
    #[repr(C)]
    #[derive(Clone, Copy)]
    pub struct Permissions {
        pub key: i32,
        /// The owner's user and group ID.
        owner: [u32; 2],
        /// The creator's user and group ID.
        creator: [u32; 2],
        mode: u32,
        unused: [u32; 6],
    }
}

/// A semaphore set, message queue or shared memory segment, with its common metadata.
pub struct Object<T> {
    pub permissions: Permissions,
    /// The wall clock at the last `semop`, in seconds. It stays 0 for other kinds of object.
    pub used: u64,
    pub value: T,
}

impl<T> Object<T> {
    /// Implements `IPC_STAT`: writes the permissions, followed by `details`, to the address `to`.
    pub fn stat(&self, to: usize, details: &[u64]) -> SysResult {
        user::write_slice(to + size_of::<Permissions>(), details)?;
        user::write(to, self.permissions)
    }

    /// Implements `IPC_SET`: copies the owner and mode from the permissions at the address `at`.
    pub fn set(&mut self, at: usize) -> SysResult {
        let new: Permissions = user::read(at)?;
        (self.permissions.owner, self.permissions.mode) = (new.owner, new.mode & 0o777);
        Ok(0)
    }
}

/// The System V objects of one kind, by ID.
#[derive(Default)]
pub struct Table<T> {
    pub objects: BTreeMap<i32, Object<T>>,
    last_id: i32,
}

impl<T> Table<T> {
    pub fn get(&mut self, id: i32) -> SysResult<&mut Object<T>> {
        self.objects.get_mut(&id).ok_or(EINVAL)
    }

    /// Finds or creates the object with `key`, and returns its ID. `fits` checks that an existing
    /// object is large enough.
    pub fn open(
        &mut self,
        key: i32,
        flags: usize,
        owner: [u32; 2],
        fits: impl FnOnce(&T) -> bool,
        create: impl FnOnce() -> SysResult<T>,
    ) -> SysResult {
        match self
            .objects
            .iter()
            .find(|(_, object)| object.permissions.key == key)
        {
            _ if key == IPC_PRIVATE => {}
            Some(_) if flags & IPC_CREAT != 0 && flags & IPC_EXCL != 0 => return Err(EEXIST),
            Some((id, object)) => return fits(&object.value).then_some(*id as usize).ok_or(EINVAL),
            None if flags & IPC_CREAT == 0 => return Err(ENOENT),
            None => {}
        }
        if self.objects.len() == MAX_OBJECTS {
            return Err(ENOSPC);
        }
        let permissions = Permissions {
            key,
            owner,
            creator: owner,
            mode: flags as u32 & 0o777,
            unused: [0; 6],
        };
        self.last_id += 1;
        self.objects.insert(
            self.last_id,
            Object {
                permissions,
                used: 0,
                value: create()?,
            },
        );
        Ok(self.last_id as usize)
    }
}
