//! Resolves a path in a copy-on-write root, one component at a time.

use super::super::links::MAX_LINKS;
use super::super::path::{ENTRY, Node, Path, Storage, file_name, join, parent, strip_directory};
use crate::preload::kernel::fs::inodes::Area;
use crate::preload::kernel::fs::root::Place;
use crate::preload::prelude::*;
use crate::preload::sys::fs;
use crate::protocol::STUB_PREFIX;

/// The progress of one lookup.
#[derive(Default)]
struct Walk {
    links: usize,
    /// Whether a component is missing, or can change without a call by this host.
    is_unstable: bool,
}

impl Task {
    /// Locates an absolute visible path. `follows` applies to a link in its last component.
    pub fn locate(&mut self, path: &[u8], follows: bool) -> SysResult<Place> {
        self.walk(path, follows, &mut Walk::default())
    }

    /// Resolves `name` relative to the visible directory `base`, with the `flags` of `path_at`.
    pub fn resolve_in_root(&mut self, base: &[u8], name: &[u8], flags: usize) -> SysResult<Path> {
        if name.len() >= PATH_MAX {
            return Err(ENAMETOOLONG);
        }
        let trimmed = &name[..name
            .iter()
            .rposition(|it| *it != b'/')
            .map_or(0, |at| at + 1)];
        let has_slash = trimmed.len() < name.len();
        let follows = flags & AT_SYMLINK_NOFOLLOW == 0 || has_slash && flags & ENTRY != ENTRY;
        let mut place = self.locate(&[base, b"/", trimmed].concat(), follows)?;
        // Linux then requires a directory, and refuses to remove `.`.
        if matches!(file_name(trimmed), b"." | b"..") && place.area != Area::System {
            place.native.extend(b"/.");
            fs::stat_at(AT_FDCWD, &place.native, 0)?;
        } else if has_slash {
            place.native.push(b'/');
        }
        let mut path = self.path_of(place)?;
        if self.setup.root.is_none() && path.area.is_outside() {
            self.supply_saved_file(&mut path)?;
        }
        Ok(path)
    }

    pub(super) fn path_of(&mut self, place: Place) -> SysResult<Path> {
        let mut path = Path::new(place.visible, &place.native, place.area);
        if path.area == Area::System || self.generates_in_etc(&path.visible) {
            path.node = self.generated_node(&mut path)?;
        }
        Ok(path)
    }

    /// Returns the place of `/`.
    fn top(&mut self) -> Place {
        match self.image() {
            Some(root) => Place {
                visible: b"/".to_vec(),
                native: root.upper.clone(),
                area: Area::Private,
            },
            None => self.top_of_tree(b"/"),
        }
    }

    fn walk(&mut self, path: &[u8], follows: bool, walk: &mut Walk) -> SysResult<Place> {
        let name = file_name(path);
        let directory = &path[..path.len() - name.len()];
        let place = match self.fs.root.directories.get(directory) {
            Some(place) => place.clone(),
            None => {
                let mut place = self.top();
                for name in directory.split(|byte| *byte == b'/') {
                    place = self.step(place, name, true, walk)?;
                    if place.area == Area::System && file_name(parent(&place.visible)) == b"fd" {
                        place = self.follow_generated(place, walk)?;
                    }
                }
                if !walk.is_unstable {
                    self.fs
                        .root
                        .directories
                        .insert(directory.to_vec(), place.clone());
                }
                place
            }
        };
        self.step(place, name, follows, walk)
    }

    /// Locates the entry `name` of `directory`.
    fn step(
        &mut self,
        directory: Place,
        name: &[u8],
        follows: bool,
        walk: &mut Walk,
    ) -> SysResult<Place> {
        match name {
            b"" | b"." => return Ok(directory),
            b".." => {
                if directory.area != Area::System {
                    fs::stat_at(AT_FDCWD, &[&directory.native[..], b"/"].concat(), 0)?;
                }
                return self.walk(parent(&directory.visible), true, walk);
            }
            _ => {}
        }
        let mut place = Place {
            visible: join(&directory.visible, name),
            native: join(&directory.native, name),
            area: directory.area,
        };
        if let Some(mounted) = self.mounted_at(&place.visible) {
            walk.is_unstable |= matches!(self.storage_of(&mounted.native), Storage::Volume(_));
            place = mounted;
        }
        if place.area == Area::System || matches!(&place.visible[..], b"/dev" | b"/proc" | b"/sys")
        {
            (place.native, place.area) = (place.visible.clone(), Area::System);
            return match name {
                b"cwd" | b"root" if follows => self.follow_generated(place, walk),
                _ => Ok(place),
            };
        }
        if self.is_lower(place.area) {
            place.area = self.lower_area(&place.native);
        } else {
            self.report_lookup(&place.native);
        }
        match fs::read_link(AT_FDCWD, &place.native) {
            Ok(target) => match target.strip_prefix(STUB_PREFIX.as_bytes()) {
                Some(lower) if !self.is_lower(place.area) => {
                    (place.native, place.area) = (lower.to_vec(), self.lower_area(lower));
                    self.report_lookup(lower);
                }
                _ if follows && !self.generates_in_etc(&place.visible) => {
                    let target = self.visible_target(&place, target);
                    return self.follow(&directory.visible, &target, walk);
                }
                _ => {}
            },
            Err(EINVAL) => {}
            Err(_) => walk.is_unstable = true,
        }
        Ok(place)
    }

    /// Returns the place of the mount at exactly this visible path. It may be a stub.
    pub fn mounted_at(&mut self, visible: &[u8]) -> Option<Place> {
        match self.image() {
            Some(_) => self.mounted_in_image(visible),
            None => self.mounted_without_root(visible),
        }
    }

    /// Implements [`Task::mounted_at`] for a host with an image.
    pub fn mounted_in_image(&self, visible: &[u8]) -> Option<Place> {
        let mount = self
            .setup
            .mounts
            .iter()
            .find(|it| it.visible == visible && it.visible != it.native)?;
        Some(Place {
            visible: mount.visible.clone(),
            native: mount.native.clone(),
            area: if mount.volatile {
                Area::Temporary
            } else {
                Area::Private
            },
        })
    }

    /// Follows a link in the visible `directory`.
    fn follow(&mut self, directory: &[u8], target: &[u8], walk: &mut Walk) -> SysResult<Place> {
        walk.links += 1;
        match target {
            _ if walk.links > MAX_LINKS => Err(ELOOP),
            [b'/', ..] => self.walk(target, true, walk),
            _ => self.walk(&[directory, b"/", target].concat(), true, walk),
        }
    }

    /// Follows a link in `/proc` that leads back into the root.
    fn follow_generated(&mut self, link: Place, walk: &mut Walk) -> SysResult<Place> {
        walk.is_unstable = true;
        match self.path_of(link)?.node {
            Some(Node::Link(target)) => self.follow(b"/", &target, walk),
            _ => Err(ENOTDIR),
        }
    }

    /// Classifies a lower file. The user's own files count as shared.
    fn lower_area(&self, native: &[u8]) -> Area {
        match self.image() {
            Some(image) if strip_directory(native, &image.lower).is_some() => Area::Machine,
            Some(_) => Area::Shared,
            None => match self.lexical_area(&self.setup.relocation.saved_path(native)) {
                Area::Machine if self.setup.protects_machine => Area::Machine,
                _ => Area::Protected,
            },
        }
    }
}
