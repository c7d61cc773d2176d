//! Prepares a copy-on-write root before the program starts, as a container runtime would.

use super::super::directory::visible_names;
use super::super::inodes::{INITIAL_TIME, stamp};
use super::super::path::{Area, join, parent};
use super::copy_up::{create_stub, replace_entry};
use super::walk::Place;
use crate::preload::calls::process::credentials::Credentials;
use crate::preload::prelude::*;
use crate::preload::sys::fs::{self, nul_terminated};
use crate::protocol::{Mount, Root};

/// An error number, and a description of the step that failed.
type Failure = (Errno, String);

fn failed_to<'a>(action: &'a str, path: &'a [u8]) -> impl Fn(Errno) -> Failure + 'a {
    move |error| {
        (
            error,
            format!("cannot {action} {:?}", String::from_utf8_lossy(path)),
        )
    }
}

fn exists(native: &[u8]) -> bool {
    fs::stat_at(AT_FDCWD, native, AT_SYMLINK_NOFOLLOW).is_ok()
}

/// Creates an empty native directory.
fn create_directory(native: &[u8], owner: [u32; 2]) -> SysResult {
    let (path, times) = (nul_terminated(native), stamp(owner, INITIAL_TIME));
    native!(mkdir, path.as_ptr(), 0o755)?;
    native!(utimensat, AT_FDCWD, path.as_ptr(), times.as_ptr())
}

impl Task {
    /// Creates the missing parts of the root, and gives the first process its user and directory.
    pub fn enter_root(mut self) -> Result<(), Failure> {
        let Some(root) = self.setup.root.clone() else {
            return Ok(());
        };
        let is_new = !exists(&root.upper);
        if is_new {
            self.create_upper(&root)
                .map_err(failed_to("create", &root.upper))?;
        }
        self.create_temporary_directories();
        let new_volumes = self.setup.mounts.iter().map(|it| it.native.clone());
        let new_volumes = Vec::from_iter(new_volumes.filter(|it| !exists(it)));
        let mounts = self
            .setup
            .mounts
            .extract_if(.., |it| it.visible != it.native);
        let mounts = mounts.map(|it| (it.visible.clone(), Ok(it)));
        let binds = root
            .binds
            .iter()
            .map(|(visible, native)| (visible.clone(), Err(native)));
        // Parents come first. At the same path, a bind provides the contents of a volume.
        let mut steps = Vec::from_iter(binds.chain(mounts));
        steps.sort_by_key(|(visible, _)| visible.len());
        for (visible, step) in steps {
            let placed = match step {
                Ok(mount) => self.mount(mount),
                Err(native) => self.bind_file(&visible, native, is_new && !root.lower.is_empty()),
            };
            placed.map_err(failed_to("mount", &visible))?;
            self.fs.root.directories.clear();
        }
        if self.image().is_some() {
            self.create_system_directories(&root)
                .map_err(failed_to("create", &root.upper))?;
            // A volume outlives its image.
            for it in self
                .setup
                .mounts
                .iter()
                .filter(|it| new_volumes.contains(&it.native))
            {
                self.copy_up_tree(&it.visible)
                    .map_err(failed_to("fill", &it.visible))?;
            }
            self.log_in(&root.user)?;
        }
        let directory = self.create_directories(&root.directory);
        let directory = directory.map_err(failed_to("enter", &root.directory))?;
        self.fs.home.clone_from(&directory.visible);
        self.process().attributes.directory = directory.visible;
        // The first start must see the same metadata as the later ones.
        self.fs.inodes.clear();
        Ok(())
    }

    fn create_upper(self, root: &Root) -> SysResult {
        let lower = Place {
            visible: b"/".to_vec(),
            native: join(b"/", &root.lower),
            area: Area::Machine,
        };
        self.copy_to(&lower, &root.upper)
    }

    /// Creates the directories of the generated files, which an image need not have.
    fn create_system_directories(self, root: &Root) -> SysResult<()> {
        for name in ["dev", "etc", "proc", "sys"] {
            let native = join(&root.upper, name.as_bytes());
            if !exists(&native) {
                replace_entry(&native, || create_directory(&native, [0, 0]))?;
            }
        }
        Ok(())
    }

    /// Copies up all files of the image at or below a visible path.
    fn copy_up_tree(self, visible: &[u8]) -> SysResult<()> {
        if self.area_of(visible) != Area::Shared
            && let Ok(directory) =
                fs::open(&self.copy_up(visible)?.native, O_DIRECTORY | O_NOFOLLOW)
        {
            for (name, _) in visible_names(directory.0, Area::Private)? {
                self.copy_up_tree(&join(visible, &name))?;
            }
        }
        Ok(())
    }

    /// Creates a visible directory and its parents if they are missing, and returns its place.
    fn create_directories(self, visible: &[u8]) -> SysResult<Place> {
        let place = self.locate(visible, true)?;
        match fs::stat_at(AT_FDCWD, &[&place.native[..], b"/"].concat(), 0) {
            _ if place.area == Area::System => return Ok(place),
            Err(ENOENT) => {}
            found => return found.and(Ok(place)),
        }
        self.create_directories(parent(&place.visible))?;
        let place = self.upper_entry(&place.visible)?;
        replace_entry(&place.native, || create_directory(&place.native, [0, 0]))?;
        Ok(place)
    }

    /// Makes the `native` file appear at a visible path, if nothing is there or if it `replaces`.
    fn bind_file(self, visible: &[u8], native: &[u8], replaces: bool) -> SysResult {
        let place = self.locate(visible, true)?;
        // An upper directory is in a volume that already has the bind, and its later changes.
        let is_kept = match fs::stat_at(AT_FDCWD, &place.native, 0) {
            Ok(stat) => !replaces || stat.is(S_IFDIR) && !self.is_lower(place.area),
            Err(_) => false,
        };
        if is_kept || place.area == Area::System {
            return Ok(0);
        }
        self.create_directories(parent(&place.visible))?;
        let entry = self.upper_entry(&place.visible)?.native;
        replace_entry(&entry, || create_stub(native, &entry))
    }

    /// Adds `mount` to the mount table. A new volume starts with the files that it covers.
    fn mount(mut self, mut mount: Mount) -> SysResult {
        let covered = self.create_directories(&mount.visible)?;
        if !exists(&mount.native) {
            let path = nul_terminated(&mount.native);
            match self.is_lower(covered.area) {
                true => self.copy_to(&covered, &mount.native)?,
                // Without a stamp, the directory belongs to the first user who changes it.
                false => native!(mkdir, path.as_ptr(), 0o755)?,
            };
        }
        mount.visible = covered.visible;
        self.setup.mounts.insert(0, mount);
        Ok(0)
    }

    /// Looks up `USER[:GROUP]` in the image, and sets the credentials and the default `HOME`.
    fn log_in(mut self, account: &str) -> Result<(), Failure> {
        let read = |file: &[u8]| {
            let native = self.locate(file, true)?.native;
            fs::read_text(&String::from_utf8_lossy(&native))
        };
        let [users, groups] =
            [read(b"/etc/passwd"), read(b"/etc/group")].map(Result::unwrap_or_default);
        let (user, group) = account.split_once(':').unwrap_or((account, ""));
        let user = if user.is_empty() { "0" } else { user };
        let entry = find_account(&users, user);
        let number = |text: &str| {
            text.parse()
                .map_err(|_| failed_to("find the user or group", text.as_bytes())(EINVAL))
        };
        let uid = number(entry.get(2).unwrap_or(&user))?;
        let gid = match group {
            "" => number(entry.get(3).unwrap_or(&"0"))?,
            _ => number(find_account(&groups, group).get(2).unwrap_or(&group))?,
        };
        let joined = accounts(&groups).filter(|it| {
            group.is_empty()
                && it[3]
                    .split(',')
                    .any(|member| Some(&member) == entry.first())
        });
        let mut credentials = Credentials::new([uid, gid]);
        credentials.groups = joined.flat_map(|it| it[2].parse()).chain([gid]).collect();
        credentials.groups.sort_unstable();
        credentials.groups.dedup();
        *self.credentials() = credentials;
        self.setup.user = Some(uid);
        if !self
            .setup
            .environment
            .iter()
            .any(|it| it.starts_with(b"HOME="))
        {
            let home = format!("HOME={}", entry.get(5).unwrap_or(&"/"));
            self.setup.environment.push(home.into());
        }
        Ok(())
    }
}

/// Iterates over the fields of each line of `/etc/passwd` or `/etc/group`.
fn accounts(file: &str) -> impl Iterator<Item = Vec<&str>> {
    let lines = file.lines().map(|line| Vec::from_iter(line.split(':')));
    lines.filter(|fields| fields.len() >= 4)
}

/// Returns the fields of the account with this name or number, or no fields.
fn find_account<'a>(file: &'a str, name: &str) -> Vec<&'a str> {
    accounts(file)
        .find(|it| it[0] == name || it[2] == name)
        .unwrap_or_default()
}
