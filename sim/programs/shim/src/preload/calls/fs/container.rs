//! The file rules of a container: mounts, permissions, and the files in `/etc` that its
//! runtime generates. Other hosts have none of them.
//!
//! Permissions apply to a file and to the directory of a changed entry, but not to the directories
//! above. Bind mounts are exempt, because their owners depend on the machine.

use super::inodes::DEVICE;
use super::path::{Node, Path, parent, strip_directory};
use crate::preload::kernel::fs::inodes::Area;
use crate::preload::prelude::*;
use crate::preload::sys::fs::{self, OwnedFd};
use crate::protocol::Mount;

/// The generated files that a container can edit, or hide with a mount.
const EDITABLE: [&[u8]; 3] = [b"/etc/hostname", b"/etc/hosts", b"/etc/resolv.conf"];

/// The device number of a container's first mount: major 254, minor 0.
const FIRST_VOLUME_DEVICE: u64 = 254 << 8;

/// The number of minor numbers of one major number.
const MINOR_NUMBERS: u64 = 256;

/// `S_ISGID`.
const SETGID: u32 = 0o2000;

/// The way in which a call uses an existing file.
#[derive(Clone, Copy, PartialEq)]
pub enum Use {
    Read,
    Write,
    /// A change that only the owner may make.
    ChangeMode,
    /// A change of the owner, the times or an attribute.
    ChangeMetadata,
}

impl Task {
    /// Returns the position among the container's mounts of the one that contains a visible path.
    fn mount_of(&self, visible: &[u8]) -> Option<usize> {
        let mounts = self
            .setup
            .container
            .iter()
            .flat_map(|container| &container.mounts)
            .enumerate();
        let around = mounts.filter(|(_, (path, _))| strip_directory(visible, path).is_some());
        Some(around.max_by_key(|(_, (path, _))| path.len())?.0)
    }

    fn is_read_only(&self, visible: &[u8]) -> bool {
        let mount = self.setup.container.as_ref().zip(self.mount_of(visible));
        mount.is_some_and(|(container, index)| container.mounts[index].1)
    }

    /// Returns the device number of the file at a visible path.
    pub(super) fn device_of(&self, visible: &[u8]) -> u64 {
        match self.setup.container.as_ref().zip(self.mount_of(visible)) {
            Some((container, index)) if !container.mounts[index].0.is_empty() => {
                FIRST_VOLUME_DEVICE + index as u64 % MINOR_NUMBERS
            }
            _ => DEVICE,
        }
    }

    /// Whether a rename or a link between these paths crosses a mount of the container.
    pub(super) fn crosses_mounts(&self, paths: [&Path; 2]) -> bool {
        let [from, to] = paths.map(|path| self.device_of(parent(&path.visible)));
        from != to && paths.iter().all(|path| self.is_subject_to_rules(path))
    }

    /// Returns the text of `/proc/self/mountinfo` if `is_detailed`, and otherwise of `/proc/mounts`.
    pub(super) fn mount_table(&mut self, is_detailed: bool) -> String {
        let mut rows = vec![
            (
                "/dev/sda1".into(),
                "/".into(),
                "ext4",
                DEVICE,
                self.is_read_only(b"/"),
            ),
            ("proc".into(), "/proc".into(), "proc", 2, false),
        ];
        if self.has_cgroup() {
            rows.push(("cgroup".into(), "/sys/fs/cgroup".into(), "cgroup2", 3, true));
        }
        let mounts = self
            .setup
            .container
            .as_ref()
            .map_or(Vec::new(), |container| container.mounts.clone());
        for (index, (path, is_read_only)) in mounts.iter().enumerate() {
            if path.is_empty() || self.mount_of(path) != Some(index) {
                continue;
            }
            let (source, kind) = match self.area_of(path) {
                Area::Temporary => ("tmpfs".into(), "tmpfs"),
                _ => (format!("/dev/dm-{index}"), "ext4"),
            };
            let point = String::from_utf8_lossy(path).replace(' ', "\\040");
            rows.push((source, point, kind, self.device_of(path), *is_read_only));
        }
        let lines = (1..)
            .zip(rows)
            .map(|(id, (source, point, kind, device, is_read_only))| {
                let (mode, major, minor) = (
                    if is_read_only { "ro" } else { "rw" },
                    device >> 8,
                    device & 0xff,
                );
                match is_detailed {
                    true => format!("{id} 1 {major}:{minor} / {point} {mode} - {kind} {source} rw"),
                    false => format!("{source} {point} {kind} {mode} 0 0"),
                }
            });
        Vec::from_iter(lines).join("\n")
    }

    /// Returns the group of the volumes of the container's pod, if it has one.
    pub(super) fn volume_group(&self) -> Option<u32> {
        self.setup.container.as_ref()?.volume_group
    }

    fn is_subject_to_rules(&self, path: &Path) -> bool {
        self.setup.container.is_some()
            && path.node.is_none()
            && path.area != Area::System
            && !path.visible.starts_with(b"/memfd:")
    }

    /// Fails if the container may not use the file at `path` in this way. A missing file passes.
    pub fn authorize(&mut self, path: &Path, how: Use) -> SysResult<()> {
        if !self.is_subject_to_rules(path) {
            return Ok(());
        }
        if how != Use::Read && self.is_read_only(&path.visible) && path.stat(0).is_ok() {
            return Err(EROFS);
        }
        let access = match how {
            Use::Read => Some(R_OK),
            Use::Write => Some(W_OK),
            Use::ChangeMode => None,
            Use::ChangeMetadata => return Ok(()),
        };
        let mut binds = self.setup.root.iter().flat_map(|it| &it.binds);
        let has_known_owner = access.is_none() && self.volume_group().is_some();
        if !has_known_owner
            && binds.any(|(bound, _)| strip_directory(&path.visible, bound).is_some())
            || self.credentials().can(CAP_DAC_OVERRIDE)
        {
            return Ok(());
        }
        let Ok(stat) = self.stat(path, 0) else {
            return Ok(());
        };
        match (access, self.credentials()) {
            (Some(access), user) if !user.may_access(stat.owner, stat.mode, access) => Err(EACCES),
            // The owner's permission bits apply exactly if the user is the owner.
            (None, user) if !user.may_access(stat.owner, 0o200, W_OK) => Err(EPERM),
            _ => Ok(()),
        }
    }

    /// Returns the owner of a new file at a visible path. In a container, a setgid directory passes
    /// on its group.
    pub(super) fn owner_of_new(&mut self, visible: &[u8]) -> [u32; 2] {
        let [user, group] = self.owner();
        if self.setup.container.is_none() {
            return [user, group];
        }
        let directory = self.resolve(AT_FDCWD, parent(visible));
        match directory.and_then(|directory| self.stat(&directory, 0)) {
            Ok(stat) if stat.mode & SETGID != 0 => [user, stat.owner[1]],
            _ => [user, group],
        }
    }

    /// Fails if the container may not add, remove or replace the entry at `path`.
    pub fn authorize_entry(&mut self, path: &Path) -> SysResult<()> {
        if !self.is_subject_to_rules(path) {
            return Ok(());
        }
        let directory = self.resolve(AT_FDCWD, parent(&path.visible))?;
        self.authorize(&directory, Use::Write)
    }

    /// Whether a mount hides the generated file at a visible path.
    pub(super) fn hides_generated(&self, visible: &[u8]) -> bool {
        self.setup.container.is_some() && self.mounted_in_image(visible).is_some()
    }

    /// Whether the process may edit the generated file at a visible path.
    pub(super) fn may_edit_generated(&self, visible: &[u8]) -> bool {
        self.setup.container.is_some()
            && EDITABLE.contains(&visible)
            && self.owner()[0] == 0
            && !self.is_read_only(visible)
    }

    /// Mounts a copy over the generated file at `path`, and returns the path of that copy. The next
    /// start of the container generates the file again.
    pub(super) fn edit_generated(&mut self, path: &Path) -> SysResult<Path> {
        let temporary = self.setup.mounts.iter().find(|it| it.volatile);
        let (Some(Node::Contents(bytes)), Some(temporary)) = (&path.node, temporary) else {
            return Err(EACCES);
        };
        let directory = [parent(&temporary.native), b"/etc"].concat();
        let native = [parent(&temporary.native), &path.visible].concat();
        let (directory, file) = (fs::nul_terminated(&directory), fs::nul_terminated(&native));
        let _ = native!(mkdir, directory.as_ptr(), 0o755);
        let flags = O_WRONLY | O_CREAT | O_TRUNC;
        let copy = OwnedFd::new(native!(open, file.as_ptr(), flags, 0o644))?;
        native!(fchmod, copy.0, 0o644)?;
        native!(write, copy.0, bytes.as_ptr(), bytes.len())?;
        let mount = Mount {
            visible: path.visible.clone(),
            native,
            private: true,
            volatile: true,
            reports_writes: false,
        };
        self.setup.mounts.push(mount);
        self.resolve(AT_FDCWD, &path.visible)
    }
}
