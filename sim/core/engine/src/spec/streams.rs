//! Names of the random streams of a run. **Changing a name changes every run.**
//!
//! A `Stream` is keyed by its name, so these strings are data and must not be
//! reworded. The names of random faults (`KINDS` in `faults/generate/templates.rs`) and fault
//! labels are hashed into stream indexes, so they are frozen too. `zabsim-machine` names two more
//! streams, `branch` and `host path`.

/// Message latencies. The index identifies the network path.
pub(crate) const LINK_LATENCY: &str = "link latency";
/// Loss and duplication of election messages.
pub(crate) const ELECTION_LOSS: &str = "election loss";
/// The number of in-flight items that a broken connection still delivers.
pub(crate) const LOST_TAIL: &str = "lost tail";
/// Latencies of a server's disk operations.
pub(crate) const DISK: &str = "disk";
/// The effect of a crash on a disk's unsynced writes. This stream's seed is sampled from the `DISK`
/// stream.
pub(crate) const DISK_CRASH: &str = "disk fate";
/// Offset and drift of a server's clock.
pub(crate) const CLOCK: &str = "clock";
/// Delay before a crashed server restarts.
pub(crate) const RESTART: &str = "restart";
/// Transactions between two snapshots of a server.
pub(crate) const SNAP_COUNT: &str = "snap count";
/// Salt for session passwords.
pub(crate) const PASSWORDS: &str = "passwords";
/// Order in which a client tries the servers.
pub(crate) const CLIENT_SERVERS: &str = "client servers";
/// Unique parts of the node names that a client's recipes create.
pub(crate) const CLIENT_GUID: &str = "client guid";
/// All random choices of a client's program.
pub(crate) const WORKLOAD: &str = "workload";
/// The random numbers of a test's own code. The index is the hash of the process's name, plus the
/// number of the generator.
pub(crate) const TEST_CODE: &str = "test code";
/// Thread scheduling and random numbers of an unmodified program. The index identifies the copy of
/// the program.
pub const PROGRAM: &str = "program";
/// Start delays of the programs.
pub const PROGRAM_START: &str = "program start";
/// The unsynced changes that survive the crash of a program's host. The index identifies the copy.
pub const PROGRAM_DISK: &str = "program disk";
/// The machine ID, boots and clock offset of a host. The index is the hash of the host's name.
pub const HOST_IDENTITY: &str = "host identity";
/// How closely the wall clocks of the programs' hosts agree.
pub const HOST_SYNCHRONIZATION: &str = "host synchronization";
/// The order of addresses in the DNS responses to a host, and their delays. The index identifies
/// the host.
pub const DNS: &str = "dns";
/// Thread scheduling and random numbers of a real server. The index identifies the server.
pub const REAL_SERVER: &str = "foreign server";
/// The unsynced changes that survive a real server's crash. The index identifies the server.
pub const REAL_SERVER_DISK: &str = "foreign disk";
/// The server and lifetime of the second connection that a `client_duplicate` fault opens. The
/// index is the hash of the fault's label.
pub(crate) const DUPLICATE_CONNECTION: &str = "ghost";

/// Delays of the prepare stage of a server's request pipeline. The three stage names are also used
/// in scenario files.
pub(crate) const PREPARE: &str = "prepare";
/// Delays of the apply stage.
pub(crate) const APPLY: &str = "apply";
/// Delays of the snapshot stage.
pub(crate) const SNAPSHOT: &str = "snapshot";

/// All choices of the faults that are aimed at programs.
pub(crate) const AIMED_FAULTS: &str = "aimed faults";
/// Fault rates of the random fault profile `any`.
pub(crate) const NEMESIS_RATES: &str = "nemesis weather";
/// Start and end times of fault bursts.
pub(crate) const NEMESIS_BURSTS: &str = "nemesis storms";
/// Whether a fault kind is enabled for a seed. The index is the hash of the kind's name.
pub(crate) const NEMESIS_SWARM: &str = "nemesis swarm";
/// The parameters of one random fault in one burst. The index is the hash of the kind's name plus
/// the burst number.
pub(crate) const NEMESIS_FAULTS: &str = "nemesis faults";
/// Servers for targets such as `random-2`. The index is the hash of the fault's label.
pub(crate) const NEMESIS_TARGETS: &str = "nemesis targets";
/// Servers for the `majority` target. The index is the hash of the fault's label.
pub(crate) const NEMESIS_MAJORITY: &str = "nemesis majority";
/// Servers for a random target in an event pattern. The index is the hash of the fault's label.
pub(crate) const NEMESIS_PATTERN: &str = "nemesis pattern";

/// Thread scheduling and random numbers of a host after a branch point. The index identifies the
/// host.
pub const BRANCH_HOST: &str = "branch host";
/// The strategy and the starting state of each run of a guided search.
pub(crate) const PLANNER: &str = "search planner";
/// How a variation of a failure differs from it.
pub(crate) const VERIFICATION: &str = "verification";
