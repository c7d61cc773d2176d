//! Places a program's files and volumes in the directory of its host (its simulated machine). A
//! *volume* is a directory that several hosts share.

use super::placeholders::{HOST_ADDRESS, Placeholders};
use crate::environment::setup_error::SetupError;
use crate::simulator::hosts::directory;
use crate::spec::{FileSource, HostOptions};
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use zabsim_types::text::quoted;

/// Maximum size of a template.
const TEMPLATE_BYTES_MAX: u64 = 4 << 20;

/// Returns the real directory of a volume. `host` is the directory of any host in the run.
pub(super) fn volume_directory(host: &Path, volume: &str) -> PathBuf {
    host.with_file_name(directory::VOLUMES).join(volume)
}

/// Returns the path of `executable` relative to the host's directory, if it names a file that
/// `options` places there or a file inside a copied directory. As in a shell, a name without a
/// slash is not a path.
pub(crate) fn placed_executable<'a>(
    executable: &'a str,
    options: &HostOptions,
) -> Option<&'a Path> {
    let path = Path::new(executable);
    let path = path.strip_prefix(".").unwrap_or(path);
    let is_placed = options.files.iter().any(|(file, _)| path.starts_with(file));
    (is_placed && executable.contains('/')).then_some(path)
}

/// Empties `root` and fills it with the host's files and links to its volumes. Returns the paths of
/// the templates and copied sources.
pub(crate) fn provision(
    root: &Path,
    options: &HostOptions,
    placeholders: &Placeholders<'_>,
) -> io::Result<Vec<PathBuf>> {
    zabsim_programs::empty_directory(root)?;
    for volume in &options.volumes {
        let shared = volume_directory(root, volume);
        directory::create_for_host(&shared)?;
        symlink(shared, create_parents(root, volume)?)?;
    }
    let mut sources = Vec::new();
    for (path, source) in &options.files {
        if let FileSource::Template(from) | FileSource::Copy(from) = source {
            sources.push(std::path::absolute(placeholders.expand(from))?);
        }
        let path = create_parents(root, path)?;
        match source {
            FileSource::Text(text) => write_text(&path, &placeholders.expand(text))?,
            FileSource::Template(from) => {
                let template = read_template(&placeholders.expand(from))?;
                write_text(&path, &placeholders.expand(&template))?;
            }
            FileSource::Copy(from) => copy(&fs::canonicalize(placeholders.expand(from))?, &path)?,
        }
    }
    Ok(sources)
}

/// Renders the files in `root` again whose templates contain the host's address, as an init
/// container would after a move. Skips a file that the program has put behind a link.
pub(crate) fn update_address(
    root: &Path,
    options: &HostOptions,
    placeholders: &Placeholders<'_>,
) -> io::Result<()> {
    for (path, source) in &options.files {
        let template = match source {
            FileSource::Text(text) => text.clone(),
            FileSource::Template(from) => read_template(&placeholders.expand(from))?,
            FileSource::Copy(_) => continue,
        };
        if template.contains(HOST_ADDRESS)
            && let Ok(path) = create_parents(root, path)
        {
            // The old file may be read-only, or have a hard link outside the host.
            if path.exists() {
                fs::remove_file(&path)?;
            }
            write_text(&path, &placeholders.expand(&template))?;
        }
    }
    Ok(())
}

/// Writes a file, which is executable if it is a script.
fn write_text(path: &Path, text: &str) -> io::Result<()> {
    fs::write(path, text)?;
    let mode = if text.starts_with("#!") { 0o755 } else { 0o644 };
    fs::set_permissions(path, Permissions::from_mode(mode))
}

/// Creates the parents of `path` in `root` and returns the full path. Fails if the path leads
/// through a symbolic link, such as one in a copied directory, because writing there could
/// overwrite the user's own files.
fn create_parents(root: &Path, path: &str) -> io::Result<PathBuf> {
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
    directory::create_for_host(full.parent().unwrap_or(root))?;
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

/// Checks that the sources of a host's files exist and that their placeholders are known. `owner`
/// names the program in the error.
pub(crate) fn check_files(
    owner: &str,
    options: &HostOptions,
    placeholders: &Placeholders<'_>,
) -> Result<(), SetupError> {
    let unreadable = |path: &str, error: io::Error| {
        SetupError::new(
            format!("cannot read {} for {owner}: {error}", quoted(path)),
            "relative paths start in the directory where zabsim runs",
        )
    };
    options
        .files
        .iter()
        .try_for_each(|(_, source)| match source {
            FileSource::Text(text) => placeholders.check(owner, text),
            FileSource::Template(path) => {
                let text = read_template(&placeholders.expand(path));
                placeholders.check(owner, &text.map_err(|error| unreadable(path, error))?)
            }
            FileSource::Copy(path) => fs::metadata(placeholders.expand(path))
                .map(drop)
                .map_err(|error| unreadable(path, error)),
        })
}
