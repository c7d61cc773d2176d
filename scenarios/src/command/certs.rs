//! `zabsim certs`: generates test certificates for TLS.

use super::Output;
use std::fs::{self, File};
use std::io::Write;
use std::path::PathBuf;
use zabsim_security::certificates;

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Write ca.pem, server.pem and the clients' files to this directory
    directory: PathBuf,
    /// Write NAME.pem for a client with the subject CN=NAME (repeatable)
    #[arg(long = "client", value_name = "NAME", default_value = "client")]
    clients: Vec<String>,
    /// Add this hostname or address to localhost and the simulated servers (repeatable)
    #[arg(long = "host", value_name = "HOST")]
    hosts: Vec<String>,
    /// Overwrite existing files
    #[arg(long)]
    force: bool,
}

pub(super) fn certs(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, String> {
    let files = certificates::generate(&arguments.clients, &arguments.hosts);
    let files = files.map_err(|error| error.to_string())?;
    let directory = &arguments.directory;
    let mut paths = files.iter().map(|(name, _)| directory.join(name));
    if let Some(path) = paths.find(|path| path.exists() && !arguments.force) {
        return Err(format!(
            "{} already exists\nhint: choose another directory, or pass --force",
            path.display()
        ));
    }
    let mut options = File::options();
    options.write(true).create_new(true);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    for (name, text) in &files {
        let path = directory.join(name);
        // Remove any existing file, because the restrictive mode is applied only when a file is
        // created. If the removal fails, the creation below reports an error.
        let _ = fs::remove_file(&path);
        fs::create_dir_all(directory)
            .and_then(|()| options.open(&path)?.write_all(text.as_bytes()))
            .map_err(|error| format!("cannot write {}: {error}", path.display()))?;
        output.print(&format!("Wrote {}\n", path.display()));
    }
    Ok(0)
}
