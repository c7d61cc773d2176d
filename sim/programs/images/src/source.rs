//! Reads files by name from a layout directory or an uncompressed archive, and never outside it.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Take};
use std::path::{Path, PathBuf};

use tar::EntryType;

use crate::archive::{HeaderGuard, components, normalize, split};
use crate::error::{Error, Result, quote};
use crate::limits::{ARCHIVE_MEMBERS, JSON_BYTES, LINKS, Metered, PATH_BYTES};

pub(crate) enum Source {
    /// A canonical path.
    Directory(PathBuf),
    Archive(File, BTreeMap<Vec<u8>, Member>),
}

pub(crate) enum Member {
    File {
        offset: u64,
        length: u64,
    },
    /// Another member's name. `docker save` stores a repeated layer as a link.
    Link(Vec<u8>),
}

impl Source {
    /// Lists the members of an archive, seeking past their content.
    pub fn archive(file: File) -> Result<Self> {
        let guard = HeaderGuard::default();
        let mut archive = tar::Archive::new(Metered(&file, |length| guard.count(length)));
        let mut entries = archive.entries_with_seek().map_err(Error::reading)?;
        let mut members = BTreeMap::new();
        let count = ARCHIVE_MEMBERS.budget();
        while let Some(entry) = guard.next(&mut entries)? {
            count.spend(1)?;
            let name = normalize(&entry.path_bytes())?;
            let target = entry.link_name_bytes().unwrap_or_default();
            PATH_BYTES.check(target.len() as u64)?;
            let member = match entry.header().entry_type() {
                EntryType::Regular => Member::File {
                    offset: entry.raw_file_position(),
                    length: entry.size(),
                },
                EntryType::Symlink => Member::Link(join(split(&name).0, &target)),
                EntryType::Link => Member::Link(join(b"", &target)),
                _ => continue,
            };
            members.insert(name, member);
        }
        Ok(Self::Archive(file, members))
    }

    pub fn contains(&self, name: &str) -> bool {
        match self {
            Self::Directory(root) => root.join(name).symlink_metadata().is_ok(),
            Self::Archive(_, members) => members.contains_key(name.as_bytes()),
        }
    }

    /// Opens a file. An archive's readers share a position, so only the latest one is valid.
    pub fn open(&self, name: &str) -> Result<Take<File>> {
        let normalized = normalize(name.as_bytes())?;
        let file = match self {
            Self::Directory(root) => open_inside(root, name),
            Self::Archive(file, members) => open_member(file, members, &normalized),
        };
        file.map_err(|error| Error::invalid(format!("cannot read {}: {error}", quote(name))))
    }

    pub fn read_json(&self, name: &str) -> Result<Vec<u8>> {
        let mut file = self.open(name)?;
        JSON_BYTES.check(file.limit())?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes).map_err(Error::reading)?;
        Ok(bytes)
    }
}

fn open_inside(root: &Path, name: &str) -> io::Result<Take<File>> {
    let path = root.join(name).canonicalize()?;
    if !path.starts_with(root) {
        return Err(io::Error::other("it leads outside the image"));
    }
    let metadata = path.metadata()?;
    if !metadata.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    Ok(File::open(path)?.take(metadata.len()))
}

fn open_member<'a>(
    mut file: &File,
    members: &'a BTreeMap<Vec<u8>, Member>,
    mut name: &'a [u8],
) -> io::Result<Take<File>> {
    for _ in 0..=LINKS.0 {
        match members.get(name) {
            Some(Member::Link(target)) => name = target,
            Some(&Member::File { offset, length }) => {
                file.seek(SeekFrom::Start(offset))?;
                return Ok(file.try_clone()?.take(length));
            }
            None => break,
        }
    }
    Err(io::Error::other("it is not in the archive"))
}

/// Returns the member name that a link in `directory` refers to.
fn join(directory: &[u8], target: &[u8]) -> Vec<u8> {
    let mut names = Vec::new();
    for name in components(directory).chain(components(target)) {
        if name == b".." {
            names.pop();
        } else {
            names.push(name);
        }
    }
    names.join(&b'/')
}
