//! The settings that make a host resemble a container: its root file system, the rules of its
//! runtime, and its probes.

use super::codec::{Field, encode_struct};

/// The start of the target of a *stub*, a symbolic link that stands for an unchanged file of a
/// copy-on-write root. The file's native path follows. Linux cannot follow such a link.
pub const STUB_PREFIX: &str = "/dev/null/z";

/// The line that ends the result of a [`Probe`]: an ASCII record separator.
pub const END_OF_PROBE: &str = "\x1e";

/// The line that ends the output of a failed health check: an ASCII unit separator.
#[doc(hidden)]
pub const END_OF_FAILED_CHECK: &str = "\x1f";

/// The private copy-on-write root file system of an image. Paths have no trailing slash.
#[derive(Clone, Debug, Default)]
pub struct Root {
    /// The native directory with the host's changes. The shim creates it if it is missing.
    pub upper: Vec<u8>,
    /// The native directory of the image's files.
    pub lower: Vec<u8>,
    /// The user and group of each path in the image whose parent has another owner, sorted by path.
    pub owners: Vec<(Vec<u8>, (u32, u32))>,
    /// Further files and directories that are copied on write, as (visible path, native path).
    /// One at the path of a mount provides the initial contents of that mount.
    pub binds: Vec<(Vec<u8>, Vec<u8>)>,
    /// The visible path of the initial working directory.
    pub directory: Vec<u8>,
    /// The initial `USER[:GROUP]`, as names or numbers. Empty means root.
    pub user: String,
}
encode_struct!(Root { upper lower owners binds directory user });

/// The rules of a container runtime. They include file permissions, `ping` and a writable
/// `/etc/hosts`.
#[derive(Clone, Debug, Default)]
pub struct Container {
    /// The visible path of each mount, and whether it is read-only. The root's path is empty. The
    /// longest path that contains a file applies.
    pub mounts: Vec<(Vec<u8>, bool)>,
    /// Whether signals reach the first process as they reach any other, as behind an init process.
    pub has_init: bool,
    /// The memory limit in the control group's files, or `None` for no limit.
    pub memory_bytes: Option<u64>,
    /// The CPU limit in the control group's files, in thousandths of a CPU, or `None` for no limit.
    pub millicpus: Option<u32>,
    /// The name or number of each supplementary group that the image does not give the user.
    pub groups: Vec<String>,
    /// The group of a pod's volumes, which then belong to root. With `None`, they are the user's.
    pub volume_group: Option<u32>,
}
encode_struct!(Container { mounts has_init memory_bytes millicpus groups volume_group });

/// A command that runs on the host periodically, alongside the program.
#[derive(Clone, Debug)]
pub struct Probe {
    /// The executable, as a path or a name in `PATH`, followed by its arguments.
    pub command: Vec<Vec<u8>>,
    /// The output stream that receives the results.
    pub stream: u32,
    /// The pause after each execution.
    pub every_ns: u64,
    /// `Some` makes this a health check with that time limit. A health check reports the output of
    /// each failure with `END_OF_FAILED_CHECK`, and only [`END_OF_PROBE`] for a success. Any other
    /// probe reports its stdout if it succeeds, and then always [`END_OF_PROBE`].
    pub timeout_ns: Option<u64>,
}
encode_struct!(Probe { command stream every_ns timeout_ns });
