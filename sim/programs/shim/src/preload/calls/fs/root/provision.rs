//! Prepares a copy-on-write root before the program starts, as a container runtime would.

use super::super::directory::visible_names;
use super::super::inodes::{is_stamped, stamp};
use super::super::path::{join, parent};
use super::copy_up::{create_stub, replace_entry};
use super::stat_of_stub;
use crate::preload::kernel::credentials::Credentials;
use crate::preload::kernel::fs::inodes::Area;
use crate::preload::kernel::fs::root::Place;
use crate::preload::prelude::*;
use crate::preload::sys::fs::{self, exists, nul_terminated};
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

fn is_directory(native: &[u8]) -> bool {
    exists(&[native, b"/"].concat())
}

/// Creates an empty native directory that belongs to root.
fn create_directory(native: &[u8], modified: [i64; 2]) -> SysResult {
    let (path, times) = (nul_terminated(native), stamp([0, 0], modified));
    native!(mkdir, path.as_ptr(), 0o755)?;
    native!(utimensat, AT_FDCWD, path.as_ptr(), times.as_ptr())
}

impl Task {
    /// Creates the missing parts of the root, and gives the first process its user and directory.
    pub fn enter_root(&mut self) -> Result<(), Failure> {
        let Some(root) = self.setup.root.clone() else {
            return Ok(());
        };
        let is_new = !exists(&root.upper);
        if is_new {
            self.create_upper(&root)
                .map_err(failed_to("create", &root.upper))?;
        }
        self.create_temporary_directories();
        let mounts = Vec::from_iter(
            self.setup
                .mounts
                .extract_if(.., |it| it.visible != it.native),
        );
        let mut binds = root.binds.clone();
        for mount in mounts.iter().filter(|it| !it.volatile) {
            let source = binds
                .extract_if(.., |(visible, _)| *visible == mount.visible)
                .last();
            let filled = self.fill(mount, source.map(|(_, native)| native), is_new);
            filled.map_err(failed_to("fill", &mount.visible))?;
        }
        // Parents come first.
        let binds = binds
            .into_iter()
            .map(|(visible, native)| (visible, Err(native)));
        let mut steps =
            Vec::from_iter(binds.chain(mounts.into_iter().map(|it| (it.visible.clone(), Ok(it)))));
        steps.sort_by_key(|(visible, _)| visible.len());
        for (visible, step) in steps {
            let placed = match step {
                Ok(mount) => self.mount(mount),
                Err(native) => self.bind_file(&visible, &native, is_new),
            };
            placed.map_err(failed_to("mount", &visible))?;
            self.fs.root.directories.clear();
        }
        self.create_system_directories(&root)
            .map_err(failed_to("create", &root.upper))?;
        self.log_in(&root.user)?;
        let directory = self.create_directories(&root.directory);
        let directory = directory.map_err(failed_to("enter", &root.directory))?;
        self.fs.home.clone_from(&directory.visible);
        self.process().attributes.directory = directory.visible;
        // The first start must see the same metadata as the later ones.
        self.fs.inodes.clear();
        Ok(())
    }

    fn create_upper(&mut self, root: &Root) -> SysResult {
        let lower = Place {
            visible: b"/".to_vec(),
            native: join(b"/", &root.lower),
            area: Area::Machine,
        };
        self.copy_to(&lower, &root.upper, false)
    }

    /// Creates the directories of the generated files, which an image need not have.
    fn create_system_directories(&self, root: &Root) -> SysResult<()> {
        for name in ["dev", "etc", "proc", "sys"] {
            let native = join(&root.upper, name.as_bytes());
            if !exists(&native) {
                replace_entry(&native, || create_directory(&native, self.initial_time()))?;
            }
        }
        Ok(())
    }

    /// Gives a new volume the contents of its bound `source`, or else the image's files at its
    /// path. The latter also applies to a volume that is still empty when the root `is_new`.
    fn fill(&mut self, mount: &Mount, source: Option<Vec<u8>>, is_new: bool) -> SysResult {
        if let Some(source) = source {
            let names = || visible_names(fs::open(&source, O_RDONLY)?.0, Area::Private);
            return match self.volume_group() {
                Some(group)
                    if is_directory(&source) && names().is_ok_and(|names| names.is_empty()) =>
                {
                    self.give_to_group(&mount.native, group)
                }
                _ if exists(&mount.native) => Ok(0),
                _ => create_stub(&source, &mount.native),
            };
        }
        // Outside a container, the directory belongs to the first user who changes it.
        let path = nul_terminated(&mount.native);
        let _ = match self.setup.container {
            Some(_) => create_directory(&mount.native, self.initial_time()),
            None => native!(mkdir, path.as_ptr(), 0o755),
        };
        let names = || visible_names(fs::open(&mount.native, O_RDONLY)?.0, Area::Private);
        if is_new && names().is_ok_and(|it| it.is_empty()) {
            let covered = self.locate(&mount.visible, true)?;
            if covered.area == Area::Machine && is_directory(&covered.native) {
                // A volume outlives its image, so it must have no stubs.
                self.copy_to(&covered, &mount.native, true)?;
            }
        }
        Ok(0)
    }

    /// Creates a pod's volume, and gives it to root and to `group`, which its files then inherit. Leaves
    /// one alone that a container has changed or that another pod has created.
    fn give_to_group(&self, native: &[u8], group: u32) -> SysResult {
        let path = nul_terminated(native);
        _ = native!(mkdir, path.as_ptr(), 0o755);
        let stat = fs::stat_at(AT_FDCWD, native, 0);
        if !stat.is_ok_and(|stat| stat.is(S_IFDIR) && !is_stamped(&stat)) {
            return Ok(0);
        }
        let times = stamp([0, group], self.initial_time());
        native!(chmod, path.as_ptr(), 0o2777)?;
        native!(utimensat, AT_FDCWD, path.as_ptr(), times.as_ptr())
    }

    /// Creates a visible directory and its parents if they are missing, and returns its place.
    fn create_directories(&mut self, visible: &[u8]) -> SysResult<Place> {
        let place = self.locate(visible, true)?;
        match fs::stat_at(AT_FDCWD, &[&place.native[..], b"/"].concat(), 0) {
            _ if place.area == Area::System => return Ok(place),
            Err(ENOENT) => {}
            found => return found.and(Ok(place)),
        }
        self.create_directories(parent(&place.visible))?;
        let place = self.upper_entry(&place.visible)?;
        replace_entry(&place.native, || {
            create_directory(&place.native, self.initial_time())
        })?;
        Ok(place)
    }

    /// Makes the `native` file appear at a visible path, if nothing is there or if it `replaces`.
    fn bind_file(&mut self, visible: &[u8], native: &[u8], replaces: bool) -> SysResult {
        let place = self.locate(visible, true)?;
        if exists(&place.native) && !replaces || place.area == Area::System {
            return Ok(0);
        }
        self.create_directories(parent(&place.visible))?;
        let entry = self.upper_entry(&place.visible)?.native;
        replace_entry(&entry, || create_stub(native, &entry))
    }

    /// Adds `mount` to the mount table, and creates its mount point if that is missing.
    fn mount(&mut self, mut mount: Mount) -> SysResult {
        let stat = stat_of_stub(AT_FDCWD, &mount.native)
            .map_or_else(|| fs::stat_at(AT_FDCWD, &mount.native, 0), Ok)?;
        let point = self.locate(&mount.visible, true)?;
        if stat.is(S_IFDIR) {
            self.create_directories(&point.visible)?;
        } else if is_directory(&point.native) {
            return Err(EISDIR);
        } else if !exists(&point.native) && point.area != Area::System {
            self.create_directories(parent(&point.visible))?;
            let entry = self.upper_entry(&point.visible)?.native;
            let path = nul_terminated(&entry);
            replace_entry(&entry, || native!(mknod, path.as_ptr(), S_IFREG | 0o644))?;
        }
        mount.visible = point.visible;
        self.setup.mounts.insert(0, mount);
        Ok(0)
    }

    /// Looks up `USER[:GROUP]` in the image, and sets the credentials and the default `HOME`.
    fn log_in(&mut self, account: &str) -> Result<(), Failure> {
        let mut read = |file: &[u8]| {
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
        let group_id = |name: &str| number(find_account(&groups, name).get(2).unwrap_or(&name));
        let gid = match group {
            "" => number(entry.get(3).unwrap_or(&"0"))?,
            _ => group_id(group)?,
        };
        let joined = accounts(&groups).filter(|it| {
            group.is_empty()
                && it[3]
                    .split(',')
                    .any(|member| Some(&member) == entry.first())
        });
        let mut credentials = Credentials::new([uid, gid]);
        credentials.groups = joined.flat_map(|it| it[2].parse()).chain([gid]).collect();
        for name in self
            .setup
            .container
            .iter()
            .flat_map(|container| &container.groups)
        {
            credentials.groups.push(group_id(name)?);
        }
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
