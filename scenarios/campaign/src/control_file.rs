//! The file through which workers share the results of their fault-free control runs.

#[cfg(target_os = "linux")]
use std::{fs::File, os::unix::fs::OpenOptionsExt, sync::LazyLock};

/// The file has no name, so it disappears with this process.
#[cfg(target_os = "linux")]
static FILE: LazyLock<Option<File>> = LazyLock::new(|| {
    let path = std::env::temp_dir().join(format!("zabsim-controls-{}", std::process::id()));
    let mut options = File::options();
    options.write(true).create_new(true).mode(0o600);
    let file = options.open(&path).ok()?;
    std::fs::remove_file(path).ok().map(|()| file)
});

/// Returns the path at which a worker opens the file, or `None` if there is none.
#[cfg(target_os = "linux")]
pub(super) fn path() -> Option<String> {
    let descriptor = std::os::fd::AsRawFd::as_raw_fd(FILE.as_ref()?);
    let process = std::fs::read_link("/proc/self").ok()?;
    Some(format!("/proc/{}/fd/{descriptor}", process.display()))
}

/// Returns `None`, because programs run only on Linux.
#[cfg(not(target_os = "linux"))]
pub(super) fn path() -> Option<String> {
    None
}
