//! Exports an image from the local storage of Docker, Podman or skopeo. No command pulls.

use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};

use crate::archive::save;
use crate::digest::Digest;
use crate::error::{Error, Result, quote};
use crate::limits::{Limit, Metered};

const TOOLS: [&str; 3] = ["docker", "podman", "skopeo"];

/// An image in a tool's storage.
pub(crate) struct Stored {
    tool: &'static str,
    /// The tool's ID for the image. With Docker's containerd store, it differs from `Image::id`.
    pub id: Digest,
}

/// Finds the first tool that has the image `name`.
pub(crate) fn find(name: &str) -> Result<Stored> {
    // This also excludes options, and skopeo's `[driver@directory]` syntax.
    let is_valid = name.starts_with(|first: char| first.is_ascii_alphanumeric())
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"._-/:@".contains(&byte))
        && !name.contains("://");
    if !is_valid {
        return Err(Error::new(
            "invalid image name",
            "use a name such as zookeeper:3.9, or a path such as ./image.tar",
        ));
    }
    let mut failures = Vec::new();
    for tool in TOOLS {
        // Podman and Buildah store a local build below `localhost`, where skopeo does not look.
        let found = inspect(tool, name).or_else(|error| match tool {
            "skopeo" => inspect(tool, &format!("localhost/{name}")).or(Err(error)),
            _ => Err(error),
        });
        match found {
            Ok(id) => return Ok(Stored { tool, id }),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => failures.push(format!("{tool}: {error}")),
        }
    }
    if failures.is_empty() {
        return Err(Error::new(
            "it is not an image file, and none of Docker, Podman and skopeo is installed",
            "pass the path of an OCI layout, an OCI archive or a `docker save` file",
        ));
    }
    Err(Error::new(
        format!("it is not available locally ({})", failures.join("; ")),
        &format!("build or pull it first, as in `docker pull --platform linux/amd64 {name}`"),
    ))
}

fn inspect(tool: &str, name: &str) -> io::Result<Digest> {
    let mut command = Command::new(tool);
    match tool {
        "skopeo" => command.args([
            "inspect",
            "--config",
            "--raw",
            &format!("containers-storage:{name}"),
        ]),
        _ => command.args(["image", "inspect", "--format", "{{.Id}}", "--", name]),
    };
    let output = command.stdin(Stdio::null()).output()?;
    check_status(output.status, &output.stderr)?;
    match tool {
        "skopeo" => Ok(Digest::of(&output.stdout)),
        _ => Digest::parse(String::from_utf8_lossy(&output.stdout).trim())
            .map_err(|error| io::Error::other(error.problem)),
    }
}

impl Stored {
    /// Writes the image to the new archive `path`, and the tool's messages alongside it.
    ///
    /// The export uses the ID, because the name may have moved to another image. It goes through a
    /// pipe, so the tool cannot exceed `limit` or keep writing after this process is killed.
    pub fn export(&self, path: &Path, limit: Limit) -> Result<()> {
        let Self { tool, id } = self;
        let failed = |error: io::Error| {
            Error::new(
                format!("{tool} cannot export it: {error}"),
                "save the image to a file, and pass the file's path",
            )
        };
        let mut command = Command::new(tool);
        match *tool {
            "skopeo" => command.args([
                "copy",
                "--quiet",
                &format!("containers-storage:@{}", id.hex()),
                "docker-archive:/dev/stdout",
            ]),
            _ => command.args(["image", "save", &id.to_string()]),
        };
        let log = path.with_extension("log");
        command.stderr(File::create(&log).map_err(Error::cache)?);
        let mut child = command
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .spawn()
            .map_err(failed)?;
        let output = child.stdout.take().expect("stdout is piped");
        let bytes = limit.budget();
        let saved = save(Metered(output, |length| bytes.spend(length)), path);
        if saved.is_err() {
            let _ = child.kill();
        }
        let status = child.wait().map_err(failed)?;
        saved?;
        check_status(status, &fs::read(log).unwrap_or_default()).map_err(failed)
    }
}

/// Turns a tool's failure into an error with the last line that it printed.
fn check_status(status: ExitStatus, stderr: &[u8]) -> io::Result<()> {
    if status.success() {
        return Ok(());
    }
    let line = String::from_utf8_lossy(stderr)
        .trim()
        .lines()
        .last()
        .map(quote);
    Err(io::Error::other(line.unwrap_or_else(|| status.to_string())))
}
