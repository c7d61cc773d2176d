//! Places a process's files and volumes in the directory of its host (its simulated machine). A
//! *volume* is a directory that several hosts share.

use crate::hosts::directory;
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use zabsim_engine::spec::{FileSource, ProcessSettings};
use zabsim_types::text::quoted;
use zabsim_types::{Error, error};

/// Maximum size of a template.
const TEMPLATE_BYTES_MAX: u64 = 4 << 20;

/// Returns the real directory of a volume. `host` is the directory of any host in the run.
pub(crate) fn volume_directory(host: &Path, volume: &str) -> PathBuf {
    host.with_file_name(directory::VOLUMES).join(volume)
}

/// Returns the path of `executable` relative to the host's directory, if it names a file that
/// `settings` places there or a file inside a copied directory. As in a shell, a name without a
/// slash is not a path.
pub(crate) fn placed_executable<'a>(
    executable: &'a str,
    settings: &ProcessSettings,
) -> Option<&'a Path> {
    let path = Path::new(executable);
    let path = path.strip_prefix(".").unwrap_or(path);
    let is_placed = settings
        .files
        .iter()
        .any(|(file, _)| path.starts_with(file));
    (is_placed && executable.contains('/')).then_some(path)
}

/// Creates the volumes of a host without an image, and a link to each in `root`.
pub(crate) fn create_volumes(root: &Path, volumes: &[String]) -> io::Result<()> {
    for volume in volumes {
        let shared = volume_directory(root, volume);
        zabsim_machine::create_for_host(&shared)?;
        symlink(shared, create_parents(root, volume)?)?;
    }
    Ok(())
}

/// Returns the text of an inline file or a template, or `None` for a copy. `expand` replaces
/// placeholders.
pub(crate) fn template(
    source: &FileSource,
    expand: &dyn Fn(&str) -> String,
) -> io::Result<Option<String>> {
    match source {
        FileSource::Text(text) => Ok(Some(text.clone())),
        FileSource::Template(from) => read_template(&expand(from)).map(Some),
        _ => Ok(None),
    }
}

/// Places a file at `path` in `root`. Returns the path of its source, unless it is inline.
pub(crate) fn place(
    root: &Path,
    (path, source): &(String, FileSource),
    expand: &dyn Fn(&str) -> String,
) -> io::Result<Option<PathBuf>> {
    let path = create_parents(root, path)?;
    remove_old(&path)?;
    if let Some(text) = template(source, expand)? {
        write_text(&path, &expand(&text))?;
    }
    if let FileSource::Copy(from) = source {
        copy(&fs::canonicalize(expand(from))?, &path)?;
    }
    source
        .path()
        .map(|from| std::path::absolute(expand(from)))
        .transpose()
}

/// Replaces the files of the `old` settings that differ in the `new` ones.
pub(crate) fn replace(
    root: &Path,
    [old, new]: [&ProcessSettings; 2],
    expand: &dyn Fn(&str) -> String,
) -> io::Result<()> {
    for (path, _) in old.files.iter().filter(|it| !new.files.contains(it)) {
        let path = create_parents(root, path)?;
        remove_old(&path).and_then(|()| zabsim_programs::remove_directory(&path))?;
    }
    let mut changed = new.files.iter().filter(|it| !old.files.contains(it));
    changed.try_for_each(|file| place(root, file, expand).map(drop))
}

/// Removes a regular file, which may be read-only or have a hard link outside the host.
fn remove_old(path: &Path) -> io::Result<()> {
    if path.is_file() {
        fs::remove_file(path)
    } else {
        Ok(())
    }
}

/// Writes a file, which is executable if it is a script.
pub(super) fn write_text(path: &Path, text: &str) -> io::Result<()> {
    fs::write(path, text)?;
    let mode = if text.starts_with("#!") { 0o755 } else { 0o644 };
    fs::set_permissions(path, Permissions::from_mode(mode))
}

/// Creates the parents of `path` in `root` and returns the full path. Fails if the path leads
/// through a symbolic link, such as one in a copied directory, because writing there could
/// overwrite the user's own files.
pub(crate) fn create_parents(root: &Path, path: &str) -> io::Result<PathBuf> {
    let full = root.join(path);
    if full
        .ancestors()
        .take_while(|part| *part != root)
        .any(Path::is_symlink)
    {
        return Err(io::Error::other(format!(
            "{} is in a volume or behind a link",
            quoted(path)
        )));
    }
    zabsim_machine::create_for_host(full.parent().unwrap_or(root))?;
    Ok(full)
}

/// Copies a file or a directory tree. Symbolic links are copied as links and never followed.
fn copy(from: &Path, to: &Path) -> io::Result<()> {
    let metadata = fs::symlink_metadata(from)?;
    if metadata.is_symlink() {
        return symlink(fs::read_link(from)?, to);
    }
    if metadata.is_file() && !to.is_symlink() {
        return fs::copy(from, to).map(drop);
    }
    if !metadata.is_dir() || to.starts_with(from) || to.is_symlink() {
        return Err(io::Error::other(format!("cannot copy {}", from.display())));
    }
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        copy(&entry.path(), &to.join(entry.file_name()))?;
    }
    fs::set_permissions(to, metadata.permissions())
}

fn read_template(path: &str) -> io::Result<String> {
    let metadata = fs::metadata(path)?;
    if !metadata.is_file() || metadata.len() > TEMPLATE_BYTES_MAX {
        let mib = TEMPLATE_BYTES_MAX >> 20;
        return Err(io::Error::other(format!(
            "a template must be a file of at most {mib} MiB"
        )));
    }
    fs::read_to_string(path)
}

/// Checks that the sources of a host's files exist, and returns the texts that have placeholders.
/// `owner` names the host in the error.
pub(crate) fn check_sources(
    owner: &str,
    settings: &ProcessSettings,
    expand: &dyn Fn(&str) -> String,
) -> Result<Vec<String>, Error> {
    let mut texts = Vec::new();
    for (_, source) in &settings.files {
        let path = source.value();
        let text = match source {
            FileSource::Copy(path) => fs::metadata(expand(path)).and(Ok(None)),
            _ => template(source, expand),
        };
        texts.extend(text.map_err(|error| {
            error!("cannot read {} for {owner}: {error}", quoted(path))
                .hint("relative paths start in the directory where zabsim runs")
        })?);
    }
    Ok(texts)
}
