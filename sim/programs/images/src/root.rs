//! Writes a merged tree to disk.
//!
//! Each entry is created exclusively, in a directory that this module created. No link is followed,
//! even if a case-insensitive file system treats two names as one.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use rustix::fs::{AtFlags, CWD, Timestamps, linkat, utimensat};

use crate::error::{Error, Result};
use crate::limits::{Budget, Limits, PATH_BYTES, PATH_DEPTH};
use crate::tree::{Kind, Node, ROOT, Tree};

/// The estimated disk usage of an entry, apart from its content.
const ENTRY_BYTES: u64 = 4096;

/// The value of `Image::owners`.
pub(crate) type Owners = Vec<(Vec<u8>, (u32, u32))>;

/// Creates the directory `root`. Returns the owners, and the estimated disk usage in bytes.
pub(crate) fn write(
    tree: &Tree,
    spool: &Path,
    root: &Path,
    limits: &Limits,
) -> Result<(Owners, u64)> {
    let mut writer = Writer {
        tree,
        spool,
        path_bytes: limits.path_bytes.budget(),
        written: BTreeMap::new(),
        owners: Vec::new(),
        bytes: 0,
    };
    writer.visit(ROOT, root, b"", 0)?;
    writer.owners.sort();
    Ok((writer.owners, writer.bytes))
}

struct Writer<'a> {
    tree: &'a Tree,
    spool: &'a Path,
    path_bytes: Budget,
    /// The first native path of each node, for hard links.
    written: BTreeMap<usize, PathBuf>,
    owners: Owners,
    bytes: u64,
}

impl Writer<'_> {
    fn visit(&mut self, index: usize, native: &Path, path: &[u8], depth: u64) -> Result<()> {
        // Symbolic links can make a path longer than it was in its layer.
        PATH_DEPTH.check(depth)?;
        PATH_BYTES.check(path.len() as u64)?;
        self.path_bytes.spend(path.len() as u64)?;
        self.create(index, native).map_err(Error::cache)?;
        let node = &self.tree.nodes[index];
        if let Kind::Directory(children) = &node.kind {
            let owner = if index == ROOT {
                (0, 0)
            } else {
                node.attributes.owner
            };
            for (name, &child) in children {
                let Node { kind, attributes } = &self.tree.nodes[child];
                if matches!(kind, Kind::Skipped) {
                    continue;
                }
                let path = [path, b"/", name].concat();
                self.visit(
                    child,
                    &native.join(OsStr::from_bytes(name)),
                    &path,
                    depth + 1,
                )?;
                if attributes.owner != owner {
                    self.owners.push((path, attributes.owner));
                }
            }
        }
        set_attributes(node, native).map_err(Error::cache)
    }

    fn create(&mut self, index: usize, native: &Path) -> io::Result<()> {
        if let Some(first) = self.written.get(&index) {
            return Ok(linkat(CWD, first, CWD, native, AtFlags::empty())?);
        }
        match &self.tree.nodes[index].kind {
            Kind::Directory(_) => fs::create_dir(native)?,
            Kind::Symlink(target) => symlink(OsStr::from_bytes(target), native)?,
            Kind::File(number) => {
                // Unlike a rename, a link never replaces an existing file.
                let content = self.spool.join(number.to_string());
                self.bytes += content.metadata()?.len();
                fs::hard_link(&content, native)?;
                fs::remove_file(content)?;
            }
            Kind::Skipped => {}
        }
        self.bytes += ENTRY_BYTES;
        self.written.insert(index, native.to_path_buf());
        Ok(())
    }
}

fn set_attributes(Node { kind, attributes }: &Node, native: &Path) -> io::Result<()> {
    let set_mode = |mode| fs::set_permissions(native, Permissions::from_mode(mode));
    match kind {
        Kind::Directory(_) => set_mode(attributes.mode | 0o500)?,
        Kind::File(_) => set_mode((attributes.mode | 0o400) & !0o6000)?,
        Kind::Symlink(_) | Kind::Skipped => {}
    }
    let times = Timestamps {
        last_access: attributes.mtime,
        last_modification: attributes.mtime,
    };
    Ok(utimensat(CWD, native, &times, AtFlags::SYMLINK_NOFOLLOW)?)
}
