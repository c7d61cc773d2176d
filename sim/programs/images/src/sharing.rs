//! Stores the files of common layers once, as hard links between the unpacked images.

use std::collections::BTreeSet;
use std::fs::{self, Metadata, Permissions};
use std::io::{self, BufRead, BufReader, Read};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;

/// Replaces each file below `new` with a link to the file at the same path below `old`, if the two
/// are equal. Follows no symbolic link, and keeps the metadata of every directory.
pub(crate) fn link_equal_files(old: &Path, new: &Path) -> io::Result<()> {
    link_directory(old, new, &mut BTreeSet::new())
}

/// `linked` has the old inodes that are used already. Two separate files must not become one.
fn link_directory(old: &Path, new: &Path, linked: &mut BTreeSet<u64>) -> io::Result<()> {
    let before = new.symlink_metadata()?;
    fs::set_permissions(new, Permissions::from_mode(0o700))?;
    for entry in new.read_dir()?.collect::<io::Result<Vec<_>>>()? {
        let (old, new) = (old.join(entry.file_name()), entry.path());
        let (Ok(theirs), ours) = (old.symlink_metadata(), entry.metadata()?) else {
            continue;
        };
        let facts = |it: &Metadata| (it.mode(), it.len(), it.mtime(), it.mtime_nsec());
        if ours.is_dir() && theirs.is_dir() {
            link_directory(&old, &new, linked)?;
        } else if ours.is_file()
            && ours.nlink() == 1
            && facts(&ours) == facts(&theirs)
            && have_equal_contents(&old, &new)?
            && linked.insert(theirs.ino())
        {
            // An image can have a file of any name, so the temporary one is the first that is free.
            let mut names = (0..).map(|number| new.with_file_name(format!(".link-{number}")));
            let temporary = names.find(|it| it.symlink_metadata().is_err());
            // The file stays separate if the file system refuses the link.
            if let Some(temporary) = temporary.filter(|it| fs::hard_link(&old, it).is_ok()) {
                fs::rename(temporary, &new)?;
            }
        }
    }
    fs::File::open(new)?.set_modified(before.modified()?)?;
    fs::set_permissions(new, before.permissions())
}

/// Compares two files of the same length.
fn have_equal_contents(one: &Path, other: &Path) -> io::Result<bool> {
    let (mut one, mut other) = (BufReader::new(fs::File::open(one)?), fs::File::open(other)?);
    let mut buffer = Vec::new();
    while let length @ 1.. = one.fill_buf()?.len() {
        buffer.resize(length, 0);
        other.read_exact(&mut buffer)?;
        if buffer != one.buffer() {
            return Ok(false);
        }
        one.consume(length);
    }
    Ok(true)
}
