//! Emulates user IDs, group IDs and capabilities.
//!
//! A program therefore behaves the same for every user who runs the simulator. Linux still checks
//! that real user's permissions when the program opens or changes a file.

use super::Kernel;
use crate::abi::{errno::*, *};
use crate::preload::sys::{SysResult, user};

/// The ID -1, which leaves a value unchanged.
pub const UNCHANGED: u32 = u32::MAX;

/// The set of all 41 of Linux's capabilities, one bit each.
const ALL_CAPABILITIES: u64 = (1 << 41) - 1;

/// Selects the user IDs or the group IDs of a process.
#[derive(Clone, Copy)]
pub enum Id {
    User,
    Group,
}

/// The user IDs, group IDs and capabilities of a process.
#[derive(Clone, Default)]
pub struct Credentials {
    /// The real, effective and saved ID, indexed by [`Id`].
    ids: [[u32; 3]; 2],
    /// The supplementary groups, sorted.
    pub groups: Vec<u32>,
    /// The effective capabilities, one bit each.
    effective: u64,
    /// The permitted capabilities, one bit each.
    permitted: u64,
    /// Whether the permitted capabilities survive a switch away from root (`PR_SET_KEEPCAPS`).
    pub keep_capabilities: bool,
}

impl Credentials {
    /// Returns the credentials of a process that starts with the user and group ID in `owner`.
    pub fn new(owner: [u32; 2]) -> Self {
        let mut credentials = Self {
            ids: owner.map(|id| [id; 3]),
            ..Self::default()
        };
        credentials.after_exec();
        credentials
    }

    /// Updates the saved IDs and the capabilities as `execve` does.
    pub fn after_exec(&mut self) {
        self.ids = self
            .ids
            .map(|[real, effective, _]| [real, effective, effective]);
        let users = self.get(Id::User);
        self.permitted = if users.contains(&0) {
            ALL_CAPABILITIES
        } else {
            0
        };
        self.effective = if users[1] == 0 { self.permitted } else { 0 };
        self.keep_capabilities = false;
    }

    /// Returns the effective user and group.
    pub fn owner(&self) -> [u32; 2] {
        [self.ids[0][1], self.ids[1][1]]
    }

    /// Whether `capability` is in the effective set.
    pub fn can(&self, capability: usize) -> bool {
        self.effective >> capability & 1 != 0
    }

    /// Whether a file's owner and permission bits allow `access`, which is `R_OK` or `W_OK`.
    pub fn may_access(&self, [user, group]: [u32; 2], mode: u32, access: usize) -> bool {
        let [own_user, own_group] = self.owner();
        // A file keeps only 16 bits of its owner across a restart.
        let is_same = |own: u32, of_file: u32| own == of_file || own & 0xffff == of_file;
        let shift = if is_same(own_user, user) {
            6
        } else if self
            .groups
            .iter()
            .chain([&own_group])
            .any(|own| is_same(*own, group))
        {
            3
        } else {
            0
        };
        mode as usize >> shift & access != 0 || self.can(CAP_DAC_OVERRIDE)
    }

    /// Whether the process may switch to any ID of this kind.
    fn can_set(&self, kind: Id) -> bool {
        self.can([CAP_SETUID, CAP_SETGID][kind as usize])
    }

    /// Returns the real, effective and saved ID.
    pub fn get(&self, kind: Id) -> [u32; 3] {
        self.ids[kind as usize]
    }

    /// Implements `getresuid` and `getresgid`.
    pub fn getres(&self, kind: Id, addresses: &[usize]) -> SysResult {
        addresses
            .iter()
            .zip(self.get(kind))
            .try_fold(0, |_, (to, id)| user::write(*to, id))
    }

    /// Implements `setresuid` and `setresgid`.
    pub fn setres(&mut self, kind: Id, new: [u32; 3]) -> SysResult {
        let old = self.get(kind);
        let new: [u32; 3] =
            std::array::from_fn(|i| if new[i] == UNCHANGED { old[i] } else { new[i] });
        if !self.can_set(kind) && !new.iter().all(|id| old.contains(id)) {
            return Err(EPERM);
        }
        self.ids[kind as usize] = new;
        if matches!(kind, Id::User) && old.contains(&0) {
            if !new.contains(&0) && !self.keep_capabilities {
                self.permitted = 0;
            }
            self.effective = if new[1] == 0 { self.permitted } else { 0 };
        }
        Ok(0)
    }

    /// Implements `setreuid` and `setregid`.
    pub fn setre(&mut self, kind: Id, real: u32, effective: u32) -> SysResult {
        let old = self.get(kind);
        let updates_saved_id = real != UNCHANGED || ![UNCHANGED, old[0]].contains(&effective);
        let effective = if effective == UNCHANGED {
            old[1]
        } else {
            effective
        };
        self.setres(
            kind,
            [
                real,
                effective,
                if updates_saved_id {
                    effective
                } else {
                    UNCHANGED
                },
            ],
        )
    }

    /// Implements `setuid` and `setgid`.
    pub fn set(&mut self, kind: Id, id: u32) -> SysResult {
        match id {
            UNCHANGED => Err(EINVAL),
            _ if self.can_set(kind) => self.setres(kind, [id; 3]),
            _ => self.setres(kind, [UNCHANGED, id, UNCHANGED]),
        }
    }

    pub fn getgroups(&self, capacity: i32, to: usize) -> SysResult {
        match capacity {
            0 => Ok(self.groups.len()),
            _ if capacity < self.groups.len() as i32 => Err(EINVAL),
            _ => user::write_slice(to, &self.groups),
        }
    }

    pub fn setgroups(&mut self, count: usize, at: usize) -> SysResult {
        if !self.can_set(Id::Group) {
            return Err(EPERM);
        }
        if count > NGROUPS_MAX {
            return Err(EINVAL);
        }
        self.groups = user::read_slice(at, count)?;
        self.groups.sort_unstable();
        Ok(0)
    }

    pub fn capget(&self, header: usize, to: usize) -> SysResult {
        let words = capability_words(header);
        if to != 0 {
            // Each entry holds 32 bits of the effective, permitted and inheritable set.
            let sets = [0, 32].map(|shift| {
                [
                    (self.effective >> shift) as u32,
                    (self.permitted >> shift) as u32,
                    0,
                ]
            });
            user::write_slice(to, &sets[..words?])?;
        }
        Ok(0)
    }

    pub fn capset(&mut self, header: usize, at: usize) -> SysResult {
        let words: Vec<[u32; 3]> = user::read_slice(at, capability_words(header)?)?;
        let [effective, permitted] = [0, 1].map(|set| {
            ALL_CAPABILITIES
                & words
                    .iter()
                    .rfold(0, |all, word| all << 32 | u64::from(word[set]))
        });
        if permitted & !self.permitted != 0 || effective & !permitted != 0 {
            return Err(EPERM);
        }
        (self.effective, self.permitted) = (effective, permitted);
        Ok(0)
    }
}

/// Returns the number of 32-bit words per capability set for the version at address `header`. For
/// an unknown version, writes the current version there and fails, as Linux does.
fn capability_words(header: usize) -> SysResult {
    match user::read(header)? {
        _LINUX_CAPABILITY_VERSION_1 => Ok(1),
        _LINUX_CAPABILITY_VERSION_2 | _LINUX_CAPABILITY_VERSION_3 => Ok(2),
        _ => user::write(header, _LINUX_CAPABILITY_VERSION_3).and(Err(EINVAL)),
    }
}

impl Kernel {
    pub fn credentials(&mut self) -> &mut Credentials {
        &mut self.process().attributes.credentials
    }

    /// Returns the effective user and group of the running process.
    pub fn owner(&self) -> [u32; 2] {
        self.processes[&self.pid].attributes.credentials.owner()
    }

    /// Returns the user and group with which the host's first process starts.
    pub fn initial_owner(&self) -> [u32; 2] {
        let real = (self.setup.relocation.owner).map_or(self.fs.native_owner, Into::into);
        self.setup.user.map_or(real, |id| [id; 2])
    }
}
