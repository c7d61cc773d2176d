//! Keeps the copy of a file that Git ignores out of version control too.

use std::path::Path;
use std::process::{Command, Stdio};
use std::{fs, io};
use zabsim_driver::outputs;

/// Whether Git ignores `path`, or the file that it links to. If Git cannot decide, as for a file
/// outside the repository, the result is whether the project uses Git.
pub(super) fn may_be_ignored(path: &Path) -> bool {
    let uses_git = |it: &Path| it.join(".git").exists() || it.join(".gitignore").exists();
    let target = path.canonicalize().unwrap_or_else(|_| path.into());
    [path, &target].into_iter().any(|path| {
        let mut git = Command::new("git");
        git.args(["check-ignore", "--quiet", "--"]).arg(path);
        let status = git.stdin(Stdio::null()).stderr(Stdio::null()).status();
        match status.map(|it| it.code()) {
            Ok(Some(0)) => true,
            Ok(Some(1)) => false,
            _ => {
                let here = std::env::current_dir().unwrap_or_default();
                here.ancestors().chain(target.ancestors()).any(uses_git)
            }
        }
    })
}

/// Creates a directory whose contents Git ignores, without changing the project's own rules.
pub(super) fn create_ignored_directory(path: &Path) -> io::Result<()> {
    fs::create_dir_all(path)?;
    outputs::write_if_missing(&path.join(".gitignore"), "*\n").map_err(io::Error::other)
}
