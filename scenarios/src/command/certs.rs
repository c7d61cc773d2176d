//! `zabsim certs`: generates test certificates for TLS.

use super::Output;
use std::fs::{self, File};
use std::io::Write;
use std::path::PathBuf;
use zabsim_driver::outputs::{self, Kind};
use zabsim_security::certificates;
use zabsim_types::{Error, error};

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
    /// Replace the certificates of an earlier `zabsim certs`
    #[arg(long)]
    force: bool,
}

pub(super) fn certs(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    let files = certificates::generate(&arguments.clients, &arguments.hosts);
    let files = files.map_err(|error| error.to_string())?;
    let directory = &arguments.directory;
    for (name, _) in &files {
        outputs::require_new(
            &directory.join(name),
            Kind::Certificate,
            arguments.force,
            "directory",
        )?;
    }
    fs::create_dir_all(directory)
        .map_err(|error| error!("cannot create {}: {error}", directory.display()))?;
    let mut options = File::options();
    options.write(true).create_new(true);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    for (name, text) in &files {
        let path = directory.join(name);
        outputs::write_with(&path, Kind::Certificate, |temporary| {
            let written = options
                .open(temporary)
                .and_then(|mut file| file.write_all(text.as_bytes()));
            written.map_err(Error::from)
        })?;
        output.print(&format!("Wrote {}\n", path.display()));
    }
    Ok(0)
}
