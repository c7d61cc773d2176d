//! The top-level messages between the simulator and the shim. All times are in nanoseconds on the
//! program's own clock, which may drift from the simulator's.

use super::codec::{Field, encode_enum, encode_struct};
use super::container::{Container, Probe, Root};
use super::host::{Epoch, IpFamily};
use super::inspection;
use super::messages::{Control, Event, Input, Output};
use super::pod::Kubelet;
use super::preemption::Query;
use super::relocation::Relocation;
use super::standby::Standby;
use std::net::{Ipv4Addr, SocketAddrV4};

/// The configuration that the shim receives at startup.
#[derive(Clone, Debug)]
pub struct Setup {
    /// The path of the executable, followed by its arguments.
    pub command: Vec<Vec<u8>>,
    /// Environment variables in the form `NAME=value`.
    pub environment: Vec<Vec<u8>>,
    /// Seed for thread scheduling and random bytes.
    pub seed: u64,
    /// Preemptions per 1,000 system calls.
    pub switches: u32,
    /// Whether the program's code gets preemption sites.
    pub instruments: bool,
    /// Number of CPUs that the program sees.
    pub processors: u32,
    /// Maximum number of live processes.
    pub processes: u32,
    /// Maximum number of threads in all processes.
    pub threads: u32,
    /// The memory size that the program sees, which is also the limit for each process.
    pub memory_bytes: u64,
    /// Maximum size of a file.
    pub file_bytes: u64,
    /// Maximum virtual time that the program may run without blocking.
    pub busy: u64,
    /// The program's IP address.
    pub address: Ipv4Addr,
    /// The IP versions that the host uses to reach other hosts.
    pub ip_family: IpFamily,
    /// The DNS server in `/etc/resolv.conf`. With `None`, the shim responds to queries itself.
    pub name_server: Option<Ipv4Addr>,
    /// The random bits of `/etc/machine-id`.
    pub machine_id: (u64, u64),
    /// The program's host name.
    pub host: String,
    /// Other host names that the program can resolve.
    pub names: Vec<(String, Ipv4Addr)>,
    /// How the shim reports the program's file changes to the simulator. `None` disables the
    /// reports.
    pub disk: Option<DiskSetup>,
    /// The initial user and group ID. With `None`, the native IDs are used.
    pub user: Option<u32>,
    /// The mount table. The first mount that contains a path applies.
    pub mounts: Vec<Mount>,
    /// The differences between this machine's files and those of the saved run that is replayed.
    pub relocation: Relocation,
    /// Whether to report [`Event::Read`].
    pub report_reads: bool,
    /// Whether the caller is zabsim's simulator, and not a user of the library. A step then ends
    /// before a change that cannot be rolled back, and reports [`Event::Resources`].
    pub has_simulator: bool,
    /// The files whose writes are also reported as text, like writes to stdout. The paths are as
    /// the program sees them. The file at index `i` has the stream number `3 + i`.
    pub tapped_files: Vec<String>,
    /// The path, as the program sees it, whose first use causes [`Event::Paused`]. Paths below it
    /// count too.
    pub pause_before: Option<String>,
    /// The classes that a JVM loads before its main class, as in [`Event::ClassLoaded`].
    pub preloaded_classes: Vec<(String, u32)>,
    /// The JVMs that start before the command. If there are any, [`Event::Paused`] follows them.
    pub standbys: Vec<Standby>,
    /// Whether [`Event::Paused`] precedes the first system call that depends on the start.
    pub pauses_python: bool,
    /// Whether to end the program before it changes a file outside its own directories.
    pub protects_outside_files: bool,
    /// The modeled CPU time for which a thread may repeat a call on a closed descriptor, in
    /// nanoseconds. Other failing calls get a multiple of it. `None` means no limit.
    pub spin_limit_ns: Option<u64>,
    /// Whether changes outside all mounts go to copies in `changes`.
    pub protects_machine: bool,
    /// The stream of the first tapped file that a full disk affects. With `None`, it affects none.
    pub first_log_stream: Option<u32>,
    /// Whether a busy wait in Python lets the other threads run, instead of counting as hung.
    pub yields_busy_waits: bool,
    /// The root of the host's image. With `None`, the program sees the machine's files.
    pub root: Option<Root>,
    /// The native directory for the host's copies of the machine's files, which is part of its
    /// disk. With `None`, all changes to them are real.
    pub changes: Option<Vec<u8>>,
    /// The commands that run alongside the program.
    pub probes: Vec<Probe>,
    /// The pause between the health checks that follow the first success. With `None`, that success
    /// ends them.
    pub health_interval_ns: Option<u64>,
    /// Whether *neighbors*, which are separately started programs, have the same IP address. Local
    /// traffic without a receiver then goes to the simulator.
    pub has_neighbors: bool,
    /// The time of the files that exist at the start, in seconds since 1970. `None` means 2026.
    pub initial_time_s: Option<u64>,
    /// The rules of the container runtime, or `None` if the host is not a container.
    pub container: Option<Container>,
    /// Whether the shim's DNS server has Docker's address, and `/etc/hosts` omits `names`.
    pub has_embedded_dns: bool,
    /// The TCP destinations that lead elsewhere, as in `Control::Forwards`.
    pub forwards: Vec<(SocketAddrV4, SocketAddrV4)>,
    /// The Kubernetes namespace whose names the resolver searches, if any.
    pub namespace: Option<String>,
    /// The fully qualified name of the host, if it has one.
    pub full_name: Option<String>,
    /// The probes and the stop hook, or `None` if the host is not a pod's main container.
    pub kubelet: Option<Box<Kubelet>>,
    /// Whether to report the command and the configuration of each process that listens.
    pub reports_listeners: bool,
}
encode_struct!(Setup {
    command environment seed switches processors processes threads memory_bytes file_bytes busy
    address ip_family name_server machine_id host names disk user mounts report_reads has_simulator
    tapped_files pause_before preloaded_classes instruments relocation root changes probes
    health_interval_ns has_neighbors initial_time_s container has_embedded_dns forwards namespace
    full_name kubelet reports_listeners
    standbys pauses_python protects_outside_files spin_limit_ns protects_machine first_log_stream
    yields_busy_waits
});

impl Setup {
    /// Returns the names that the host resolves itself, starting with its own.
    pub fn local_names(&self) -> Vec<(String, Ipv4Addr)> {
        let own = (self.host.clone(), self.address);
        // A repeated entry would make `getaddrinfo` return the address twice.
        let mut names = self.names.clone();
        names.retain(|entry| *entry != own);
        names.insert(0, own);
        names
    }
}

/// Maps a directory of the machine into the program's file system. Paths have no trailing slash.
#[derive(Clone, Debug)]
pub struct Mount {
    /// The path that the program uses.
    pub visible: Vec<u8>,
    /// The path on the machine.
    pub native: Vec<u8>,
    /// Whether the files belong to the simulated host. The program then sees virtual timestamps
    /// instead of the native ones.
    pub private: bool,
    /// Whether changes bypass the simulated disk, as on a `tmpfs`.
    pub volatile: bool,
    /// Whether a change is unexpected. It then goes to a copy in [`Setup::changes`], or else causes
    /// an [`Event::WroteOutside`].
    pub reports_writes: bool,
}
encode_struct!(Mount { visible native private volatile reports_writes });

/// Enables reports of file changes, which let the caller undo unsynced writes after a crash.
#[derive(Clone, Debug)]
pub struct DiskSetup {
    /// The directory in which removed and replaced files are preserved, with numbers as names.
    pub kept: String,
    /// Minimum and maximum duration of `fsync`, in nanoseconds. The real disk is never synced.
    pub sync: (u64, u64),
}
encode_struct!(DiskSetup { kept sync });

/// A message from the simulator to a program that is between two steps.
#[derive(Clone, Debug)]
pub enum Request {
    /// Run a step.
    Step {
        /// The step's times and inputs.
        resume: Resume,
    },
    /// Become a checkpoint.
    Freeze {},
    /// Serve a debugger.
    Inspect {
        /// The debugger's request.
        request: inspection::Request,
    },
    /// Send the state of each thread. That does not change the program.
    Threads {},
}
encode_enum!(Request {
    0 Step { resume }
    1 Freeze {}
    2 Inspect { request }
    3 Threads {}
});

/// Starts a step, during which the program runs until it needs the simulator.
#[derive(Clone, Debug)]
pub struct Resume {
    /// The current time.
    pub now: u64,
    /// The earliest time at which an input can arrive, other than a response to this step's
    /// outputs.
    pub until: u64,
    /// Lower bound on the network's round-trip time. After the program sends data, it can run for
    /// this long before a response could arrive.
    pub round_trip: u64,
    /// The origins of the program's clocks.
    pub epoch: Epoch,
    /// The simulator's commands to the shim, which take effect before the inputs.
    pub controls: Vec<Control>,
    /// The inputs that have arrived since the last step.
    pub inputs: Vec<Input>,
}
encode_struct!(Resume { now until round_trip epoch controls inputs });

/// The activity of a program since its last report.
#[derive(Clone, Debug, Default)]
pub struct Report {
    /// Whether this report ends the step.
    pub last: bool,
    /// The current time.
    pub now: u64,
    /// The program's next deadline, or `u64::MAX` if it only waits for input.
    pub wake: u64,
    /// Whether the program has created a process, which the simulator must eventually reap.
    pub forked: bool,
    /// Outputs with their times.
    pub outputs: Vec<(u64, Output)>,
    /// Events with their times.
    pub events: Vec<(u64, Event)>,
    /// The number of the system call that caused each output, or `None` if no call did.
    pub output_calls: Vec<Option<u32>>,
    /// The number of the system call that caused each event, or `None` if no call did.
    pub event_calls: Vec<Option<u32>>,
    /// A question whose response the shim is waiting for.
    pub query: Option<Query>,
}
encode_struct!(Report { last now wake forked outputs events output_calls event_calls query });
