//! Settings that isolate a program from the real machine and select what the program reports.
//!
//! A *visible path* is a path as the program sees it. A *real path* is the location of the same
//! file on the machine that runs zabsim.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::PathBuf;
use zabsim_shim::protocol::{Container, IpFamily, Kubelet, Probe, Relocation, Root, Standby};

/// The output stream number of the first file in [`Options::tapped_files`]. Streams 1 and 2 are
/// stdout and stderr.
pub const FIRST_TAPPED_STREAM: u32 = 3;

/// Isolation and reporting settings for [`Program::start_with`](crate::Program::start_with).
///
/// By default, a program sees the caller's user ID and the real machine's directories.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Options {
    /// The number that the program sees as both its user ID and its group ID. With `None`, the
    /// program sees the caller's IDs. Opening a file always uses the caller's real permissions.
    pub user: Option<u32>,
    /// The absolute path at which the program sees its working directory, such as `/host`. The
    /// parent of this path must exist. Wherever the command or the environment contains the working
    /// directory's real path, zabsim substitutes this path. With `None`, the program sees the real
    /// path.
    pub visible_directory: Option<PathBuf>,
    /// The real directory that stores the program's private `/tmp`, `/var/tmp` and `/dev/shm`.
    /// zabsim creates this directory if necessary, and the caller must remove it. With `None`, the
    /// program uses the real machine's temporary directories.
    ///
    /// The private directories hide the real ones. As an exception, a file or subdirectory of a
    /// real temporary directory stays visible if its path appears in the command or the
    /// environment.
    pub scratch_directory: Option<PathBuf>,
    /// Directories of the real machine that the program is expected to write to. A write there does
    /// not cause an [`Event::WroteOutside`](crate::Event::WroteOutside). The program's private
    /// `/tmp` does not hide these directories.
    pub shared_directories: Vec<PathBuf>,
    /// Additional directories to mount in the program's file system, as (visible path, real path).
    /// As in the working directory, their files have virtual timestamps.
    pub volumes: Vec<(PathBuf, PathBuf)>,
    /// Whether to report when the program reads a file ([`Event::Read`](crate::Event::Read)) or
    /// lists a directory ([`Event::Listed`](crate::Event::Listed)) outside its own directories.
    pub report_reads: bool,
    /// Whether to collect a description of each effect that the program has on its console, the
    /// network or its disk. [`Program::take_actions`](crate::Program::take_actions) returns these
    /// descriptions.
    pub report_actions: bool,
    /// The files to tap, as absolute paths that the program sees. When the program writes to a
    /// tapped file, zabsim also reports the text as [`Output::Text`](crate::Output::Text), as it
    /// does for stdout. The file at index `i` has the stream number [`FIRST_TAPPED_STREAM`] plus
    /// `i`.
    pub tapped_files: Vec<PathBuf>,
    /// Whether to report text as soon as the program writes it. If false, zabsim buffers the text
    /// of each stream until a line is complete.
    pub unbuffered_text: bool,
    /// An absolute path that the program sees. The step ends with
    /// [`Event::Paused`](crate::Event::Paused) just before the program first uses that path or one
    /// below it. A checkpoint at that moment does not depend on the files there.
    pub pause_before: Option<PathBuf>,
    /// The IP versions that the program can use to reach other hosts.
    pub ip_family: IpFamily,
    /// The time of the files that exist at the start, in seconds since 1970. `None` means 2026.
    pub initial_time_s: Option<u64>,
    /// The DNS server in the program's `/etc/resolv.conf`. Queries reach the caller as
    /// [`Event::Datagram`](crate::Event::Datagram). With `None`, the shim responds to them from
    /// [`Launch::names`](crate::Launch::names).
    pub name_server: Option<Ipv4Addr>,
    /// The random bits of the program's `/etc/machine-id`.
    pub machine_id: (u64, u64),
    /// Whether to report file operations as `Event::File`, for zabsim's own disk model. A step then
    /// also ends before a change that the model cannot roll back.
    #[doc(hidden)]
    pub report_file_events: bool,
    /// Whether the program's code gets sites at which zabsim can preempt its threads.
    #[doc(hidden)]
    pub instruments: bool,
    /// The classes that a JVM loads before its main class, sorted by name. Unless `pause_before` is
    /// set, the program then pauses.
    #[doc(hidden)]
    pub preloaded_classes: Vec<(String, u32)>,
    /// The JVMs that load their classes before the command starts. The program then pauses.
    #[doc(hidden)]
    pub standbys: Vec<Standby>,
    /// Whether Python pauses before its first system call that depends on the start.
    #[doc(hidden)]
    pub pauses_python: bool,
    /// Whether to end the program before it changes a file outside its own directories.
    #[doc(hidden)]
    pub protects_outside_files: bool,
    /// The modeled CPU time for which a thread may repeat a call on a closed descriptor, in
    /// nanoseconds. Other failing calls get a multiple of it. `None` means no limit.
    #[doc(hidden)]
    pub spin_limit_ns: Option<u64>,
    /// How to show this machine's files to the replay of a saved run. The executable and `PATH`
    /// must have this machine's paths, and all other settings those of the saved run.
    #[doc(hidden)]
    pub relocation: Relocation,
    /// The copy-on-write root of the program's image. The command is then a visible path or a name.
    #[doc(hidden)]
    pub root: Option<Root>,
    /// The real directory for private copies of the machine's files. If it is set, the visible
    /// entries of the real temporary directories are copied on write, even without `root`. The
    /// first such copy creates the directory.
    #[doc(hidden)]
    pub changes_directory: Option<PathBuf>,
    /// Whether all files of the machine outside `shared_directories` are copied on write. Needs
    /// `changes_directory`.
    #[doc(hidden)]
    pub protects_machine: bool,
    /// A directory whose files the program owns, like those of `shared_directories`. With
    /// `protects_machine`, they are copied on write.
    #[doc(hidden)]
    pub project_directory: Option<PathBuf>,
    /// The stream of the first tapped file that a full disk affects. With `None`, it affects none.
    #[doc(hidden)]
    pub first_log_stream: Option<u32>,
    /// Whether a busy wait in Python lets the other threads run, instead of counting as hung.
    #[doc(hidden)]
    pub yields_busy_waits: bool,
    /// The visible paths of an image's further temporary directories.
    #[doc(hidden)]
    pub temporary_directories: Vec<PathBuf>,
    /// The commands that run alongside the program. Their streams must be those of tapped files.
    #[doc(hidden)]
    pub probes: Vec<Probe>,
    /// The pause between the health checks that follow the first success. With `None`, that success
    /// ends them.
    #[doc(hidden)]
    pub health_interval_ns: Option<u64>,
    /// The name that the program sees for its host, if that is not `Launch::host`.
    #[doc(hidden)]
    pub hostname: Option<String>,
    /// Whether other programs have the same address, and exchange local traffic with this one.
    #[doc(hidden)]
    pub has_neighbors: bool,
    /// The rules of the container runtime, or `None` if the host is not a container.
    #[doc(hidden)]
    pub container: Option<Container>,
    /// Whether `Launch::names` are in a DNS server at Docker's address, and not in `/etc/hosts`.
    #[doc(hidden)]
    pub has_embedded_dns: bool,
    /// The TCP destinations that lead elsewhere, as in `Control::Forwards`.
    #[doc(hidden)]
    pub forwards: Vec<(SocketAddrV4, SocketAddrV4)>,
    /// The Kubernetes namespace whose names the resolver searches, if any.
    #[doc(hidden)]
    pub namespace: Option<String>,
    /// The fully qualified name of the host, if it has one.
    #[doc(hidden)]
    pub full_name: Option<String>,
    /// The probes and the stop hook, or `None` if the host is not a pod's main container.
    #[doc(hidden)]
    pub kubelet: Option<Kubelet>,
    /// Whether to report the command and the configuration of each process that listens.
    #[doc(hidden)]
    pub reports_listeners: bool,
}

impl Options {
    /// Returns the root of the program's image, or `None` if it has no image.
    #[doc(hidden)]
    pub fn image(&self) -> Option<&Root> {
        self.root.as_ref()
    }
}
