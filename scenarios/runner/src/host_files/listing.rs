//! Lists the regular files of directory trees, without following symbolic links.

use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// A regular file.
pub(super) struct Found {
    /// The path relative to the root of the listing.
    pub(super) path: PathBuf,
    pub(super) bytes: u64,
}

/// An entry that cannot be copied.
pub(super) struct Skipped {
    /// The path relative to the root of the listing.
    pub(super) path: PathBuf,
    /// The explanation for the user.
    pub(super) reason: String,
}

/// The files and other entries of some directory trees, in no particular order. A directory itself
/// is listed only if it cannot be read.
#[derive(Default)]
pub(super) struct Listing {
    pub(super) files: Vec<Found>,
    /// The symbolic links, special files and unreadable directories.
    pub(super) skipped: Vec<Skipped>,
}

impl Listing {
    /// Lists the trees at `names` in `root`. The empty name lists all of `root`.
    pub(super) fn of(root: &Path, names: &[impl AsRef<Path>]) -> Listing {
        let mut listing = Listing::default();
        let mut pending: Vec<PathBuf> = Vec::new();
        pending.extend(names.iter().map(|name| name.as_ref().to_path_buf()));
        while let Some(path) = pending.pop() {
            if let Err(error) = listing.visit(root, &path, &mut pending) {
                listing.skip(&path, error);
            }
        }
        listing
    }

    /// Records the entry at `path`. If it is a directory, adds its entries to `pending` instead.
    fn visit(&mut self, root: &Path, path: &Path, pending: &mut Vec<PathBuf>) -> io::Result<()> {
        let full = root.join(path);
        let metadata = fs::symlink_metadata(&full)?;
        if metadata.is_dir() {
            for entry in fs::read_dir(&full)? {
                pending.push(path.join(entry?.file_name()));
            }
        } else if metadata.is_file() {
            self.files.push(Found {
                path: path.to_path_buf(),
                bytes: metadata.len(),
            });
        } else if metadata.is_symlink() {
            let link = fs::read_link(&full)?;
            // In a copy-on-write root, such a link stands for an unchanged file.
            if link.parent().is_some_and(|it| it.starts_with("/dev/null")) {
                return Ok(());
            }
            // Report the target relative to `root`. A link to a volume has an absolute path, which
            // no longer exists after the run.
            let link = link.strip_prefix(root).unwrap_or(&link);
            self.skip(path, format!("symbolic link to {}", link.display()));
        } else {
            self.skip(path, "special file");
        }
        Ok(())
    }

    fn skip(&mut self, path: &Path, reason: impl Display) {
        self.skipped.push(Skipped {
            path: path.to_path_buf(),
            reason: reason.to_string(),
        });
    }
}
