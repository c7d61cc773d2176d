//! Builds the mount table that gives a program its view of the file system, and removes a program's
//! directories afterward.

use crate::launch::Launch;
use crate::options::Options;
use std::ffi::OsStr;
use std::fs::{self, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};
use zabsim_shim::protocol::Mount;

/// The temporary directories, and their names in the scratch directory.
const TEMPORARY: [(&str, &str); 3] = [
    ("/tmp", "tmp"),
    ("/var/tmp", "var-tmp"),
    ("/dev/shm", "shm"),
];

/// Returns a mount of the real directory `native` at the path `visible`. `private` means that the
/// files belong to the simulated host.
fn mount(visible: &Path, native: &Path, private: bool) -> Mount {
    let bytes = |path: &Path| {
        let path: PathBuf = path.components().collect();
        path.as_os_str().as_bytes().to_vec()
    };
    Mount {
        visible: bytes(visible),
        native: bytes(native),
        private,
        volatile: false,
        reports_writes: false,
    }
}

/// Returns the mount table, most specific path first, and creates the scratch directory.
pub fn mounts(launch: &Launch, options: &Options, executable: &Path) -> io::Result<Vec<Mount>> {
    let working_directory = launch.folder.canonicalize()?;
    if options.image().is_some() {
        return Ok(image_mounts(&working_directory, options));
    }
    let mut mounts = Vec::new();
    mounts.extend(
        options
            .visible_directory
            .iter()
            .map(|visible| mount(visible, &working_directory, true)),
    );
    mounts.push(mount(&working_directory, &working_directory, true));
    for (visible, native) in &options.volumes {
        mounts.push(mount(visible, &native.canonicalize()?, true));
    }
    mounts.extend(
        options
            .shared_directories
            .iter()
            .map(|path| mount(path, path, false)),
    );
    mounts.extend(options.project_directory.iter().map(|path| Mount {
        reports_writes: options.protects_machine,
        ..mount(path, path, false)
    }));

    if let Some(scratch) = &options.scratch_directory {
        fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(scratch)?;
        let scratch = scratch.canonicalize()?;
        let paths = [
            executable.to_owned(),
            executable.canonicalize()?,
            working_directory,
        ];
        let paths =
            (paths.iter().chain(&options.shared_directories)).chain(&options.project_directory);
        // Collect the strings that may contain a path in a real temporary directory. Such a path
        // must stay visible to the program.
        let mut texts: Vec<&str> = paths.filter_map(|path| path.to_str()).collect();
        texts.extend(launch.command.iter().map(String::as_str));
        texts.extend(launch.environment.iter().map(|(_, value)| value.as_str()));
        for (visible, name) in TEMPORARY {
            let named = texts.iter().flat_map(|text| named_entries(text, visible));
            // A moved directory is visible at both of its paths, of which one may not exist.
            let moves = options.relocation.moves.iter();
            let moved = moves.flat_map(|(old, new)| [old, new]).filter_map(|path| {
                let mut parents = Path::new(OsStr::from_bytes(path)).ancestors();
                parents.find(|it| it.parent() == Some(Path::new(visible)))
            });
            let named = named.chain(moved.map(Path::to_owned));
            mounts.extend(named.map(|path| {
                Mount {
                    // Running zabsim in `/` or `/var` must not lift the protection.
                    reports_writes: options.changes_directory.is_some()
                        || !options
                            .shared_directories
                            .iter()
                            .any(|shared| path.starts_with(shared)),
                    ..mount(&path, &path, false)
                }
            }));
            let private = mount(Path::new(visible), &scratch.join(name), true);
            mounts.push(Mount {
                volatile: true,
                ..private
            });
        }
    }
    mounts.retain(|mount| mount.visible != b"/");
    mounts.sort_by_key(|mount| std::cmp::Reverse(mount.visible.len()));
    mounts.dedup_by(|a, b| a.visible == b.visible);
    Ok(mounts)
}

/// Returns the mounts of an image, whose `/tmp` is on its disk. The shim creates their directories.
fn image_mounts(disk: &Path, options: &Options) -> Vec<Mount> {
    let volumes = options
        .volumes
        .iter()
        .map(|(visible, native)| mount(visible, native, true));
    let temporary = options.temporary_directories.iter().map(PathBuf::as_path);
    let temporary = temporary.chain([Path::new("/dev/shm")]).enumerate();
    let temporary = temporary.filter_map(|(index, visible)| {
        let native = options.scratch_directory.as_ref()?.join(index.to_string());
        Some(Mount {
            volatile: true,
            ..mount(visible, &native, true)
        })
    });
    volumes
        .chain(temporary)
        .chain([mount(disk, disk, true)])
        .collect()
}

/// Makes a shared directory copy-on-write if it is a whole temporary directory, as it is when
/// zabsim runs in `/tmp`. Its named entries then need no mounts of their own.
pub fn protect_whole_directories(mounts: &mut Vec<Mount>) {
    for (directory, _) in TEMPORARY {
        let is_shared = |it: &&mut Mount| !it.private && it.visible == directory.as_bytes();
        if let Some(whole) = mounts.iter_mut().find(is_shared) {
            whole.reports_writes = true;
            let prefix = format!("{directory}/");
            mounts.retain(|mount| {
                !mount.reports_writes || !mount.visible.starts_with(prefix.as_bytes())
            });
        }
    }
}

/// Finds the existing entries of `directory` whose paths appear in `text`. Such entries stay
/// visible when a private temporary directory hides the real one.
fn named_entries(text: &str, directory: &str) -> Vec<PathBuf> {
    let prefix = format!("{directory}/");
    let mut entries = Vec::new();
    for rest in text.split(&prefix).skip(1) {
        // The text may be a plain path, a list of paths or a script. Try the whole path component
        // first, and then its part before the first separator or quote.
        let component = rest.split('/').next().unwrap_or_default();
        let word = component
            .split(|c: char| c.is_whitespace() || ":;,'\")".contains(c))
            .next();
        let names = [component, word.unwrap_or_default()].into_iter();
        let names = names.filter(|name| !matches!(*name, "" | "." | ".."));
        entries.extend(
            names
                .map(|name| Path::new(directory).join(name))
                .find(|path| path.exists()),
        );
    }
    entries
}

/// Replaces the real path of the working directory in `text` with its visible path.
pub fn with_visible_paths(text: &str, launch: &Launch, options: &Options) -> String {
    let (Some(visible), Some(native)) = (&options.visible_directory, launch.folder.to_str()) else {
        return text.to_owned();
    };
    if !launch.folder.is_absolute() || native.ends_with('/') {
        return text.to_owned();
    }
    let visible = visible.to_string_lossy();
    let mut parts = text.split(native);
    let mut result = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let is_longer_name = part.starts_with(|c: char| c.is_alphanumeric() || "-_.".contains(c));
        result += if is_longer_name { native } else { &visible };
        result += part;
    }
    result
}

/// Removes a directory tree, even if a program has made parts of it read-only.
///
/// A missing directory is not an error. Symbolic links are not followed.
pub fn remove_directory(path: &Path) -> io::Result<()> {
    match fs::remove_dir_all(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        Err(error) if error.kind() == ErrorKind::PermissionDenied => {}
        result => return result,
    }
    let mut pending = vec![path.to_owned()];
    while let Some(next) = pending.pop() {
        if next.symlink_metadata()?.is_dir() {
            fs::set_permissions(&next, Permissions::from_mode(0o700))?;
            for entry in fs::read_dir(next)? {
                pending.push(entry?.path());
            }
        }
    }
    fs::remove_dir_all(path)
}

/// Removes everything in a directory, including read-only trees.
pub fn empty_directory(directory: &Path) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        match entry.file_type()?.is_dir() {
            true => remove_directory(&entry.path())?,
            false => fs::remove_file(entry.path())?,
        }
    }
    Ok(())
}
