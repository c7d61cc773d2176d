//! The command, identity and limits of a program.

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::time::Duration;
use zabsim_shim::protocol::DiskSetup;

/// The command to run and the host that it sees.
#[derive(Clone, Debug)]
pub struct Launch {
    /// The executable, as a path or a name in `PATH`, followed by its arguments.
    pub command: Vec<String>,
    /// The complete environment. Its size affects memory addresses, and so can affect a run.
    pub environment: Vec<(String, String)>,
    /// The working directory. Its files persist across restarts.
    pub folder: PathBuf,
    /// Seed for thread scheduling and for all random bytes that the program requests.
    pub seed: u64,
    /// Preemptions per 1,000 system calls. Higher rates expose more race conditions.
    pub switches: u32,
    /// Lower bound on the network's round-trip time, in nanoseconds of virtual time. After a
    /// program sends data, it can run for this long before a response could arrive.
    pub answer_after_ns: u64,
    /// The host's IP address.
    pub address: Ipv4Addr,
    /// The host's name.
    pub host: String,
    /// Other host names that resolve. [`Input::Names`](crate::Input::Names) replaces them.
    pub names: Vec<(String, Ipv4Addr)>,
    /// Number of CPUs that the program sees.
    pub processors: u32,
    /// How the shim reports the program's file changes to the simulator. `None` disables the
    /// reports.
    pub disk: Option<DiskSetup>,
    /// Resource limits.
    pub limits: Limits,
}

impl Launch {
    /// Returns settings with seed 0 and a minimal environment. The environment sets `PATH`, `HOME`
    /// and `LANG`, makes Python's output unbuffered, and makes Python's hashes and OpenSSL
    /// deterministic.
    pub fn new<S: Into<String>>(
        command: impl IntoIterator<Item = S>,
        folder: impl Into<PathBuf>,
    ) -> Self {
        let folder = folder.into();
        let variable = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        Self {
            command: command.into_iter().map(Into::into).collect(),
            environment: vec![
                variable("PATH", "/usr/local/bin:/usr/bin:/bin"),
                variable("HOME", &folder.to_string_lossy()),
                variable("LANG", "C.UTF-8"),
                variable("PYTHONUNBUFFERED", "1"),
                variable("PYTHONHASHSEED", "0"),
                // Clears the CPU feature bits of `rdrand` and `rdseed`.
                variable("OPENSSL_ia32cap", "~0x4000000000000000:~0x40000"),
            ],
            folder,
            seed: 0,
            switches: 0,
            answer_after_ns: 0,
            address: Ipv4Addr::new(10, 0, 0, 100),
            host: "program".into(),
            names: Vec::new(),
            processors: 2,
            disk: None,
            limits: Limits::default(),
        }
    }
}

/// Resource limits of a program.
#[derive(Clone, Debug)]
pub struct Limits {
    /// Maximum number of live processes. Beyond it, `fork` fails with `EAGAIN`.
    pub processes: u32,
    /// Maximum number of threads in all processes.
    pub threads: u32,
    /// Maximum writable memory of one process, excluding stacks. The program also sees this value
    /// as the size of the host's memory.
    pub memory_bytes: u64,
    /// Maximum size of a file.
    pub file_bytes: u64,
    /// Maximum total size of stdout and stderr. Exceeding it ends the program.
    pub output_bytes: u64,
    /// Maximum CPU time of a thread between two system calls. Exceeding it ends the program.
    pub silence: Duration,
    /// Maximum virtual time for which the program may stay busy, with at least one thread runnable.
    /// Exceeding it ends the program.
    pub busy: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            processes: 256,
            threads: 4096,
            memory_bytes: 4 << 30,
            file_bytes: 1 << 30,
            output_bytes: 64 << 20,
            silence: Duration::from_secs(2),
            busy: Duration::from_secs(2),
        }
    }
}
