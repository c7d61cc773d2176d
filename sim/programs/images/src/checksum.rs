//! Detects damage to an unpacked image.
//!
//! The *checksum* covers everything that a program can see. Reading a whole image is slow, so that
//! happens only if its *stamp* has changed. The stamp covers each inode's change time, and the boot
//! ID, because a power loss can discard contents without changing any metadata.

use std::fs::{self, File};
use std::hash::Hash;
use std::io::{self, BufRead, BufReader};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use xxhash_rust::xxh3::Xxh3;

const CHECKSUM: &str = "checksum";
const STAMP: &str = "stamp";

/// The entries `names` of `directory`, and everything below them.
pub(crate) struct Contents<'a> {
    pub directory: &'a Path,
    pub names: &'a [&'a str],
}

impl Contents<'_> {
    /// Records the current contents as the correct ones.
    pub fn seal(&self) -> io::Result<()> {
        fs::write(self.directory.join(STAMP), self.stamp()?)?;
        fs::write(self.directory.join(CHECKSUM), self.checksum()?)
    }

    /// Fails unless the contents are the sealed ones.
    pub fn verify(&self) -> io::Result<()> {
        let (stamp, stored) = (self.stamp()?, |name| {
            fs::read_to_string(self.directory.join(name))
        });
        if !stored(STAMP).is_ok_and(|it| it == stamp) {
            if stored(CHECKSUM)? != self.checksum()? {
                return Err(io::ErrorKind::InvalidData.into());
            }
            // A read-only cache is still usable.
            let _ = fs::write(self.directory.join(STAMP), &stamp);
        }
        Ok(())
    }

    fn stamp(&self) -> io::Result<String> {
        let boot = fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
        let inodes = self.digest(|_, found, hash| {
            (found.ino(), found.len(), found.ctime(), found.ctime_nsec()).hash(hash);
            Ok(())
        })?;
        Ok(boot + &inodes)
    }

    fn checksum(&self) -> io::Result<String> {
        self.digest(|path, found, hash| {
            found.mtime().hash(hash);
            if found.is_symlink() {
                path.read_link()?.as_os_str().hash(hash);
            } else if found.is_file() {
                let mut file = BufReader::with_capacity(1 << 16, File::open(path)?);
                while let length @ 1.. = file.fill_buf()?.len() {
                    hash.update(file.buffer());
                    file.consume(length);
                }
            }
            Ok(())
        })
    }

    /// Hashes each entry's path and mode, and whatever `add` adds. Follows no link.
    fn digest(
        &self,
        add: fn(&Path, &fs::Metadata, &mut Xxh3) -> io::Result<()>,
    ) -> io::Result<String> {
        let mut hash = Xxh3::new();
        let mut pending = Vec::from_iter(self.names.iter().map(PathBuf::from));
        while let Some(relative) = pending.pop() {
            let path = self.directory.join(&relative);
            let found = path.symlink_metadata()?;
            (relative.as_os_str(), found.mode()).hash(&mut hash);
            add(&path, &found, &mut hash)?;
            if found.is_dir() {
                let names = path.read_dir()?.map(|it| Ok(it?.file_name()));
                let mut names = names.collect::<io::Result<Vec<_>>>()?;
                names.sort_unstable();
                pending.extend(names.iter().map(|name| relative.join(name)));
            }
        }
        Ok(format!("{:032x}", hash.digest128()))
    }
}
