//! An unpacked image, and the files in its directory.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::fs::{Timespec, Timestamps, UTIME_NOW, futimens};

use crate::checksum::Contents;
use crate::config::{Config, ConfigFile};
use crate::digest::Digest;
use crate::error::{Error, Result};
use crate::layer::LayerReader;
use crate::limits::Limits;
use crate::manifest::Manifest;
use crate::root::{self, Owners};
use crate::sharing::link_equal_files;
use crate::source::Source;
use crate::tree::Tree;

/// Contains the disk usage in bytes. Each `Image` locks it, and its mtime is the time of last use.
pub(crate) const USAGE: &str = "usage";
const CONFIG: &str = "config.json";
/// Contains the UID, the GID (four bytes each) and the NUL-terminated path of each owner.
const OWNERS: &str = "owners";
const ROOT: &str = "root";
/// Contains the diff ID of each layer on a line, from the bottom up.
const LAYERS: &str = "layers";

/// An unpacked image. The cache does not evict it while this value exists.
#[derive(Debug)]
pub struct Image {
    /// `sha256:` followed by the digest of the configuration.
    pub id: String,
    /// The canonical path of the merged layers, which the caller must not modify.
    ///
    /// The caller owns all entries. Modes are the image's, plus `u+r` (`u+rx` for directories)
    /// and minus setuid and setgid on files. Modification times and hard links are preserved.
    /// Devices, FIFOs and extended attributes are omitted. Symbolic links are stored verbatim, so
    /// the caller must resolve them inside this directory.
    pub root: PathBuf,
    /// The absolute path, UID and GID of each entry whose owner differs from its parent's, sorted
    /// bytewise by path. The owner of `/` is 0:0.
    pub owners: Vec<(Vec<u8>, (u32, u32))>,
    /// The defaults for running a container.
    pub config: Config,
    /// The inode of `root`, which differs if the image has been unpacked again.
    inode: u64,
    _lock: File,
}

impl Image {
    /// Whether the image still has the files with which it was opened. Visits every inode.
    pub fn is_intact(&self) -> bool {
        // Another image changes the stamp when it shares a file, so the contents must decide.
        self.root.metadata().is_ok_and(|it| it.ino() == self.inode)
            && (self.root.parent()).is_some_and(|it| contents(it).verify().is_ok())
    }
}

fn contents(directory: &Path) -> Contents<'_> {
    Contents {
        directory,
        names: &[OWNERS, ROOT],
    }
}

/// Unpacks an image into the new directory `directory`. It shares its files with the unpacked image
/// in `relative`, where they are equal.
pub(crate) fn unpack(
    source: &Source,
    manifest: &Manifest,
    directory: &Path,
    limits: &Limits,
    relative: Option<&Path>,
) -> Result<()> {
    ConfigFile::parse(&manifest.config_json)?.into_config()?;
    let spool = directory.join("spool");
    fs::create_dir_all(&spool).map_err(Error::cache)?;
    let reader = LayerReader::new(&spool, limits);
    let mut tree = Tree::new(limits);
    for (blob, diff_id) in &manifest.layers {
        tree.apply(reader.read(source, blob, diff_id)?)?;
    }
    let (owners, bytes) = root::write(&tree, &spool, &directory.join(ROOT), limits)?;
    fs::remove_dir_all(spool)
        .and_then(|()| match relative {
            Some(relative) => link_equal_files(&relative.join(ROOT), &directory.join(ROOT)),
            None => Ok(()),
        })
        .and_then(|()| fs::write(directory.join(LAYERS), layer_ids(manifest).join("\n")))
        .and_then(|()| fs::write(directory.join(OWNERS), encode_owners(&owners)))
        .and_then(|()| fs::write(directory.join(CONFIG), &manifest.config_json))
        .and_then(|()| fs::write(directory.join(USAGE), bytes.to_string()))
        .and_then(|()| contents(directory).seal())
        .map_err(Error::cache)
}

fn layer_ids(manifest: &Manifest) -> Vec<String> {
    Vec::from_iter(manifest.layers.iter().map(|(_, id)| id.to_string()))
}

/// Returns the number of bottom layers that the image in `directory` shares with `manifest`.
pub(crate) fn common_layers(directory: &Path, manifest: &Manifest) -> usize {
    let theirs = fs::read_to_string(directory.join(LAYERS)).unwrap_or_default();
    let pairs = theirs.lines().zip(layer_ids(manifest));
    pairs.take_while(|(theirs, ours)| theirs == ours).count()
}

/// Locks and loads the image `id`. Fails if `directory` is missing, damaged or has another image.
pub(crate) fn load(directory: &Path, id: &Digest) -> io::Result<Image> {
    let lock = File::open(directory.join(USAGE))?;
    lock.lock_shared()?;
    // Another process may have evicted the image and unpacked it again before the lock was granted.
    let is_current = lock.metadata()?.ino() == directory.join(USAGE).metadata()?.ino();
    let json = fs::read(directory.join(CONFIG))?;
    let root = directory.join(ROOT);
    if !is_current || Digest::of(&json) != *id || !root.is_dir() {
        return Err(io::ErrorKind::InvalidData.into());
    }
    let now = Timespec {
        tv_sec: 0,
        tv_nsec: UTIME_NOW,
    };
    // A read-only cache is still usable.
    let _ = futimens(
        &lock,
        &Timestamps {
            last_access: now,
            last_modification: now,
        },
    );
    contents(directory).verify()?;
    Ok(Image {
        id: id.to_string(),
        inode: root.metadata()?.ino(),
        root,
        owners: decode_owners(&fs::read(directory.join(OWNERS))?)
            .ok_or(io::ErrorKind::InvalidData)?,
        config: ConfigFile::parse(&json)
            .and_then(ConfigFile::into_config)
            .map_err(io::Error::other)?,
        _lock: lock,
    })
}

fn encode_owners(owners: &Owners) -> Vec<u8> {
    owners
        .iter()
        .flat_map(|(path, (uid, gid))| {
            [&uid.to_le_bytes()[..], &gid.to_le_bytes(), path, b"\0"].concat()
        })
        .collect()
}

fn decode_owners(mut bytes: &[u8]) -> Option<Owners> {
    let mut owners = Vec::new();
    while !bytes.is_empty() {
        let (&uid, rest) = bytes.split_first_chunk()?;
        let (&gid, rest) = rest.split_first_chunk()?;
        let end = rest.iter().position(|&byte| byte == 0)?;
        owners.push((
            rest[..end].to_vec(),
            (u32::from_le_bytes(uid), u32::from_le_bytes(gid)),
        ));
        bytes = &rest[end + 1..];
    }
    Some(owners)
}
