//! The list of the files that zabsim wrote into the directory of a saved run or a campaign.
//!
//! The manifest has a header, and then a line with a hash and a name for each version of a file.
//! Lines are only appended. A saved run's `hosts/` has its index instead, which lists sizes.

use super::signatures::read_head;
use super::{exists, parent};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use xxhash_rust::xxh3::Xxh3;
use zabsim_types::{Error, write_error};

/// The name of a directory's manifest.
pub const MANIFEST: &str = ".zabsim-files";

const HEADER: &str =
    "# zabsim wrote these files. It replaces them only while their hashes match.\n";

/// The name of the index of a saved run's host files.
const HOST_INDEX: &str = "_index.json";

/// The maximum size of a manifest or an index.
const BYTES_MAX: u64 = 64 << 20;

/// Identifies one version of a file.
enum Stamp {
    Hash(String),
    Bytes(u64),
    /// Any version, for the manifest itself.
    Any,
}

/// What a manifest records about a file.
pub(super) enum Listing {
    Unlisted,
    Unchanged,
    Changed,
}

/// The files that zabsim wrote into one directory.
#[derive(Default)]
pub(super) struct Manifest {
    files: BTreeMap<PathBuf, Vec<Stamp>>,
    /// Whether the list comes from the index of host files.
    is_host_index: bool,
    /// The path of a file that has the manifest's name, but is no manifest.
    pub(super) impostor: Option<PathBuf>,
}

#[derive(Deserialize)]
struct HostIndex {
    #[serde(rename = "omitted")]
    _omitted: Vec<serde::de::IgnoredAny>,
    files: Vec<HostFile>,
}

#[derive(Deserialize)]
struct HostFile {
    path: String,
    bytes: u64,
    #[serde(rename = "skipped_bytes")]
    _skipped_bytes: u64,
}

impl Manifest {
    /// Reads the manifest of `directory`. The result lists nothing if there is none.
    pub(super) fn read(directory: &Path) -> Manifest {
        let (mut manifest, file) = (Manifest::default(), directory.join(MANIFEST));
        match read_head(&file, BYTES_MAX) {
            // A full disk can leave the manifest without its header.
            Some(text) if text.starts_with(HEADER) || HEADER.starts_with(&text) => {
                for (hash, name) in text.lines().skip(1).filter_map(|line| line.split_once(' ')) {
                    manifest.insert(directory.join(name), Stamp::Hash(hash.into()));
                }
                manifest.insert(file, Stamp::Any);
            }
            _ => manifest.impostor = exists(&file).then_some(file),
        }
        let file = directory.join(HOST_INDEX);
        let text = read_head(&file, BYTES_MAX).unwrap_or_default();
        if let Ok(index) = serde_json::from_str::<HostIndex>(&text) {
            for host_file in index.files {
                let stamp = Stamp::Bytes(host_file.bytes);
                manifest.insert(directory.join(host_file.path), stamp);
            }
            manifest.insert(file, Stamp::Any);
            manifest.is_host_index = true;
        }
        manifest
    }

    fn insert(&mut self, file: PathBuf, stamp: Stamp) {
        self.files.entry(file).or_default().push(stamp);
    }

    pub(super) fn covers_subdirectories(&self) -> bool {
        self.is_host_index
    }

    /// Compares the regular file `file`, which has the size `bytes`, with its listed versions.
    pub(super) fn look_up(&self, file: &Path, bytes: u64) -> Listing {
        // The index stores a name that is not UTF-8 with replacement characters.
        let lossy = || self.files.get(Path::new(&*file.to_string_lossy()));
        let Some(stamps) = self.files.get(file).or_else(lossy) else {
            return Listing::Unlisted;
        };
        let mut actual = None;
        let matches = stamps.iter().any(|stamp| match stamp {
            Stamp::Hash(listed) => {
                actual.get_or_insert_with(|| hash(file).ok()).as_ref() == Some(listed)
            }
            Stamp::Bytes(listed) => *listed == bytes,
            Stamp::Any => true,
        });
        match matches {
            true => Listing::Unchanged,
            false => Listing::Changed,
        }
    }
}

/// Lists `file` in the manifest of its directory, with the contents that the file `source` has.
pub(super) fn add(file: &Path, source: &Path) -> Result<(), Error> {
    let append = || {
        let name = file.file_name().unwrap_or_default().display();
        let mut text = format!("{} {name}\n", hash(source)?);
        let path = parent(file).join(MANIFEST);
        let mut manifest = File::options().append(true).create(true).open(path)?;
        let bytes = manifest.metadata()?.len();
        text.insert_str(0, HEADER.get(bytes as usize..).unwrap_or_default());
        manifest.write_all(text.as_bytes()).inspect_err(|_| {
            // A torn line would also invalidate the next one.
            let _ = manifest.set_len(bytes);
        })?;
        manifest.sync_data()
    };
    append().map_err(|error| write_error::describe(&error))
}

fn hash(file: &Path) -> io::Result<String> {
    let (mut reader, mut hasher) = (BufReader::new(File::open(file)?), Xxh3::new());
    loop {
        let chunk = reader.fill_buf()?;
        if chunk.is_empty() {
            return Ok(format!("{:016x}", hasher.digest()));
        }
        hasher.update(chunk);
        let bytes = chunk.len();
        reader.consume(bytes);
    }
}
