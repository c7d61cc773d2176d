//! Finds one server's snapshots, logs and epoch files.

use crate::{Error, FILE_BYTES_MAX, compression, log, snapshot};
use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};
use zabsim_types::Zxid;

/// The subdirectory of `dataDir` and `dataLogDir` that holds the files.
pub(crate) const VERSION_DIRECTORY: &str = "version-2";

/// A snapshot or a log.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct DataFile {
    /// The zxid in the name: a snapshot's starting point, or a log's first transaction.
    pub zxid: Zxid,
    pub path: PathBuf,
}

/// The files of one server.
#[derive(Clone, Debug)]
pub struct Directory {
    /// The path that the user gave.
    pub(crate) path: PathBuf,
    /// The snapshots, oldest first.
    pub(crate) snapshots: Vec<DataFile>,
    /// The logs, oldest first.
    pub(crate) logs: Vec<DataFile>,
    /// The directory that holds `currentEpoch` and `acceptedEpoch`. `None` if the user gave a
    /// single file instead of a directory.
    pub(crate) home: Option<PathBuf>,
}

impl Directory {
    /// Lists the files at `path`. That may be a `dataDir`, its `version-2`, a directory that
    /// contains both `dataDir` and `dataLogDir`, or a single snapshot or log.
    pub fn open(path: &Path) -> Result<Directory, Error> {
        let mut found = Directory {
            path: path.to_owned(),
            snapshots: Vec::new(),
            logs: Vec::new(),
            home: None,
        };
        if fs::metadata(path).map_err(io_error(path))?.is_dir() {
            found.add_directory(path)?;
            found.add_directory(&path.join(VERSION_DIRECTORY))?;
            // dataLogDir can be next to dataDir or inside it.
            if found.logs.is_empty() {
                for child in children(path)? {
                    found.add_directory(&child.join(VERSION_DIRECTORY))?;
                }
            }
        } else {
            found.add_single_file(path);
        }
        match found.is_empty() {
            true => Err(Error::NoData(path.to_owned())),
            false => Ok(found),
        }
    }

    fn is_empty(&self) -> bool {
        self.snapshots.is_empty() && self.logs.is_empty()
    }

    /// Adds the logs and snapshots that are directly in `directory`, if it exists. Fails if a log
    /// is compressed, or if another directory has already supplied files of the same kind.
    fn add_directory(&mut self, directory: &Path) -> Result<(), Error> {
        if !directory.is_dir() {
            return Ok(());
        }
        let paths = children(directory)?;
        let is_compressed_log = |path: &&PathBuf| {
            let plain = path.with_extension("");
            path.extension().is_some_and(|it| it == "gz")
                && parse_file_name(&plain, "log").is_some()
                && !paths.contains(&plain)
        };
        if let Some(path) = paths.iter().find(is_compressed_log) {
            return Err(Error::CompressedLog(path.clone()));
        }
        for (prefix, known) in [("log", &mut self.logs), ("snapshot", &mut self.snapshots)] {
            let files = paths.iter().filter(|path| path.is_file());
            let mut files: Vec<_> = files
                .filter_map(|path| parse_file_name(path, prefix))
                .collect();
            if files.is_empty() {
                continue;
            }
            if let Some(other) = known.first().and_then(|file| file.path.parent()) {
                return Err(Error::SeveralServers(other.into(), directory.into()));
            }
            if prefix == "snapshot" || self.home.is_none() {
                self.home = Some(directory.to_owned());
            }
            files.sort();
            *known = files;
        }
        Ok(())
    }

    /// Adds a file by its name or, if it was renamed, by its contents.
    fn add_single_file(&mut self, path: &Path) {
        let (head, zxid) = (head(path), Zxid::ZERO);
        let renamed = || DataFile {
            zxid,
            path: path.to_owned(),
        };
        if let Some(file) = parse_file_name(path, "snapshot") {
            self.snapshots.push(file);
        } else if let Some(file) = parse_file_name(path, "log") {
            self.logs.push(file);
        } else if head.starts_with(&log::MAGIC) {
            self.logs.push(renamed());
        } else if is_snapshot(&head) {
            self.snapshots.push(renamed());
        }
    }
}

/// Whether `path` is a data directory, a snapshot or a transaction log.
pub fn is_server_data(path: &Path) -> bool {
    match Directory::open(path) {
        // Verify the magic number, because a text file can also have a name such as `log.1`.
        Ok(found) if found.snapshots.is_empty() => {
            let mut logs = found.logs.iter();
            logs.any(|file| head(&file.path).starts_with(&log::MAGIC))
        }
        Ok(_) | Err(Error::SeveralServers(..)) => true,
        Err(_) => false,
    }
}

/// Whether `head`, the first bytes of a file, starts a plain or compressed snapshot.
fn is_snapshot(head: &[u8]) -> bool {
    let mut magic = [0; 4];
    head.starts_with(&snapshot::MAGIC)
        || head.starts_with(compression::SNAPPY)
        || head.starts_with(compression::GZIP)
            && (flate2::bufread::GzDecoder::new(head).read_exact(&mut magic)).is_ok()
            && magic == snapshot::MAGIC
}

/// The first bytes of a regular file. A pipe is not read, because that would consume its data.
fn head(path: &Path) -> Vec<u8> {
    let mut head = Vec::new();
    if path.is_file() {
        // The caller's own read of the file reports any error.
        let _ = File::open(path).and_then(|file| file.take(4096).read_to_end(&mut head));
    }
    head
}

/// Parses a name such as `log.100000001` or `snapshot.1f.gz`.
fn parse_file_name(path: &Path, prefix: &str) -> Option<DataFile> {
    let name = path.file_name()?.to_str()?.strip_prefix(prefix)?;
    let mut number = name.strip_prefix('.')?;
    if prefix == "snapshot" {
        // ZooKeeper also loads a snapshot that a crash has left under its temporary name.
        number = number.strip_suffix(".tmp").unwrap_or(number);
        let compressed = number.strip_suffix(".gz");
        number = compressed
            .or(number.strip_suffix(".snappy"))
            .unwrap_or(number);
    }
    let zxid = Zxid(u64::from_str_radix(number, 16).ok()?);
    let path = path.to_owned();
    Some(DataFile { zxid, path })
}

/// Returns the paths of the entries of `directory`, sorted.
pub(crate) fn children(directory: &Path) -> Result<Vec<PathBuf>, Error> {
    let entries = fs::read_dir(directory).map_err(io_error(directory))?;
    let paths = entries.map(|entry| entry.map(|entry| entry.path()));
    let mut paths = (paths.collect::<Result<Vec<_>, _>>()).map_err(io_error(directory))?;
    paths.sort();
    Ok(paths)
}

fn io_error(path: &Path) -> impl Fn(std::io::Error) -> Error {
    move |error| Error::Io {
        path: path.to_owned(),
        error,
    }
}

impl DataFile {
    /// Reads the whole file, unless it exceeds [`FILE_BYTES_MAX`].
    pub fn read(&self) -> Result<Vec<u8>, Error> {
        let failed = io_error(&self.path);
        let file = File::open(&self.path).map_err(&failed)?;
        let size = file.metadata().map_err(&failed)?.len();
        if size > FILE_BYTES_MAX {
            return Err(Error::TooLarge(self.path.clone()));
        }
        let mut bytes = Vec::with_capacity(size as usize);
        let read = file.take(FILE_BYTES_MAX).read_to_end(&mut bytes);
        read.map_err(failed)?;
        Ok(bytes)
    }
}
