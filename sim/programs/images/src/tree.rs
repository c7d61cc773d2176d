//! Merges layers in memory. This module performs no I/O, so no path can lead outside the image.

use std::collections::{BTreeMap, BTreeSet};

use rustix::fs::Timespec;

use crate::archive::{components, split};
use crate::error::{Error, Result, quote};
use crate::limits::{Budget, LINKS, Limit, Limits, NAME_BYTES};

/// The index of the root directory in `Tree::nodes`.
pub(crate) const ROOT: usize = 0;

/// The attributes of a directory that has no entry of its own.
const IMPLIED: Attributes = Attributes {
    mode: 0o755,
    owner: (0, 0),
    mtime: Timespec {
        tv_sec: 0,
        tv_nsec: 0,
    },
};

#[derive(Clone, Copy)]
pub(crate) struct Attributes {
    pub mode: u32,
    pub owner: (u32, u32),
    pub mtime: Timespec,
}

pub(crate) enum Kind {
    /// The index of each child, by name.
    Directory(BTreeMap<Vec<u8>, usize>),
    /// The number of the spool file that has the content.
    File(u64),
    Symlink(Vec<u8>),
    /// A device or FIFO. It hides a lower file, but is not created.
    Skipped,
}

impl Kind {
    pub fn directory() -> Self {
        Self::Directory(BTreeMap::new())
    }
}

/// An inode. Hard links share one.
pub(crate) struct Node {
    pub kind: Kind,
    pub attributes: Attributes,
}

/// The content of one layer. All paths are normalized.
#[derive(Default)]
pub(crate) struct Changes {
    pub whiteouts: Vec<Whiteout>,
    pub entries: Vec<(Vec<u8>, Change)>,
}

pub(crate) enum Change {
    Create(Kind, Attributes),
    HardLink(Vec<u8>),
}

pub(crate) struct Whiteout {
    pub directory: Vec<u8>,
    /// The child to remove. `None` removes all children, which makes the directory opaque.
    pub name: Option<Vec<u8>>,
}

/// The handling of a missing directory in `Tree::resolve`.
#[derive(Clone, Copy, PartialEq)]
enum Missing {
    Create,
    Stop,
}

pub(crate) struct Tree {
    pub nodes: Vec<Node>,
    max_nodes: Limit,
    lookups: Budget,
}

impl Tree {
    pub fn new(limits: &Limits) -> Self {
        Self {
            nodes: vec![Node {
                kind: Kind::directory(),
                attributes: IMPLIED,
            }],
            max_nodes: limits.entries,
            lookups: limits.lookups.budget(),
        }
    }

    pub fn apply(&mut self, mut changes: Changes) -> Result<()> {
        // Whiteouts affect only lower layers, so they come first, from the root down.
        changes
            .whiteouts
            .sort_by_key(|whiteout| whiteout.directory.len());
        let replaced = changes.entries.iter().map(|(path, _)| &path[..]).collect();
        for whiteout in &changes.whiteouts {
            self.remove(whiteout, &replaced)?;
        }
        changes
            .entries
            .into_iter()
            .try_for_each(|(path, change)| self.insert(&path, change))
    }

    fn remove(&mut self, whiteout: &Whiteout, replaced: &BTreeSet<&[u8]>) -> Result<()> {
        // If the layer replaces a link with an opaque directory, the link's target must remain.
        let path = &whiteout.directory;
        for end in (1..=path.len()).filter(|&end| matches!(path.get(end), None | Some(b'/'))) {
            let ancestor = &path[..end];
            if replaced.contains(ancestor)
                && !self
                    .find(ancestor)?
                    .is_some_and(|node| self.is_directory(node))
            {
                return Ok(());
            }
        }
        if let Some(directory) = self.resolve(path, Missing::Stop)? {
            match &whiteout.name {
                Some(name) => _ = self.children(directory).remove(name),
                None => self.children(directory).clear(),
            }
        }
        Ok(())
    }

    fn insert(&mut self, path: &[u8], change: Change) -> Result<()> {
        let invalid = |problem: &str| Error::invalid(format!("{} {problem}", quote(path)));
        let (directory, name) = split(path);
        let parent = self.resolve(directory, Missing::Create)?;
        let parent = parent.ok_or_else(|| invalid("has a parent that is not a directory"))?;
        let existing = match name {
            b"" => Some(ROOT),
            _ => self.children(parent).get(name).copied(),
        };
        let node = match (change, existing) {
            (Change::Create(Kind::Directory(_), attributes), Some(node))
                if self.is_directory(node) =>
            {
                self.nodes[node].attributes = attributes;
                return Ok(());
            }
            (_, Some(ROOT)) => return Err(Error::invalid("its root is not a directory")),
            (Change::Create(kind, attributes), _) => self.allocate(kind, attributes)?,
            (Change::HardLink(target), _) => {
                let file = self.find(&target)?.filter(|&node| !self.is_directory(node));
                file.ok_or_else(|| {
                    invalid(&format!(
                        "links to {}, which is not a file in the image",
                        quote(target)
                    ))
                })?
            }
        };
        self.children(parent).insert(name.to_vec(), node);
        Ok(())
    }

    /// Returns the node at `path`, without following a link in the last component.
    fn find(&mut self, path: &[u8]) -> Result<Option<usize>> {
        let (directory, name) = split(path);
        let parent = self.resolve(directory, Missing::Stop)?;
        Ok(parent.and_then(|parent| self.children(parent).get(name).copied()))
    }

    /// Returns the directory at `path`, if there is one. Follows links as after `chroot`.
    fn resolve(&mut self, path: &[u8], missing: Missing) -> Result<Option<usize>> {
        let mut pending: Vec<_> = components(path).rev().map(<[u8]>::to_vec).collect();
        let mut ancestors = Vec::new();
        let mut current = ROOT;
        let links = LINKS.budget();
        self.lookups.spend(pending.len() as u64)?;
        while let Some(name) = pending.pop() {
            if name == b".." {
                current = ancestors.pop().unwrap_or(ROOT);
                continue;
            }
            let node = match self.children(current).get(&name) {
                Some(&node) => node,
                None if missing == Missing::Stop => return Ok(None),
                None => {
                    NAME_BYTES.check(name.len() as u64)?;
                    let node = self.allocate(Kind::directory(), IMPLIED)?;
                    self.children(current).insert(name, node);
                    node
                }
            };
            match &self.nodes[node].kind {
                Kind::Directory(_) => ancestors.push(std::mem::replace(&mut current, node)),
                Kind::Symlink(target) => {
                    links.spend(1)?;
                    self.lookups
                        .spend(target.split(|&byte| byte == b'/').count() as u64)?;
                    if target.starts_with(b"/") {
                        ancestors.clear();
                        current = ROOT;
                    }
                    pending.extend(components(target).rev().map(<[u8]>::to_vec));
                }
                Kind::File(_) | Kind::Skipped => return Ok(None),
            }
        }
        Ok(Some(current))
    }

    fn allocate(&mut self, kind: Kind, attributes: Attributes) -> Result<usize> {
        self.max_nodes.check(self.nodes.len() as u64)?;
        self.nodes.push(Node { kind, attributes });
        Ok(self.nodes.len() - 1)
    }

    fn is_directory(&self, node: usize) -> bool {
        matches!(self.nodes[node].kind, Kind::Directory(_))
    }

    fn children(&mut self, directory: usize) -> &mut BTreeMap<Vec<u8>, usize> {
        match &mut self.nodes[directory].kind {
            Kind::Directory(children) => children,
            _ => unreachable!("paths resolve only to directories"),
        }
    }
}
