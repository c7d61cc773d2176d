//! Settings that isolate a program from the machine.

use std::path::PathBuf;

/// The stream of the first of [`Options::tapped_files`], which follows stdout and stderr.
pub const FIRST_TAPPED_STREAM: u32 = 3;

/// Isolation settings for [`Program::start_with`](crate::Program::start_with).
///
/// With the default, a program sees the caller's user ID and the machine's directories.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Options {
    /// The user and group ID that the program sees. Its real permissions remain the caller's.
    pub user: Option<u32>,
    /// The absolute path at which the program sees its working directory, such as `/host`. The
    /// parent of this path must exist. It replaces the real path in the command and environment.
    pub visible_directory: Option<PathBuf>,
    /// The directory that stores the program's private `/tmp`, `/var/tmp` and `/dev/shm`. It is
    /// created if necessary, and the caller removes it. An entry of the machine's `/tmp` stays
    /// visible if the command or the environment names it.
    pub scratch_directory: Option<PathBuf>,
    /// Directories of the machine that the program may write to without an
    /// [`Event::WroteOutside`](crate::Event::WroteOutside). They stay visible even under `/tmp`.
    pub shared_directories: Vec<PathBuf>,
    /// Further directories that belong to the run, as pairs of visible path and real path.
    pub volumes: Vec<(PathBuf, PathBuf)>,
    /// Whether to report [`Event::Read`](crate::Event::Read) and
    /// [`Event::Listed`](crate::Event::Listed).
    pub report_reads: bool,
    /// Whether to collect actions for [`Program::take_actions`](crate::Program::take_actions).
    pub report_actions: bool,
    /// The absolute, visible paths of files whose lines are also reported as
    /// [`Output::Text`](crate::Output::Text), in streams from [`FIRST_TAPPED_STREAM`] on.
    pub tapped_files: Vec<PathBuf>,
    /// Whether to report each part of a line when it is written, instead of assembling lines.
    pub unbuffered_text: bool,
}
