//! The released settings of servers and their environment.

use std::collections::BTreeMap;
use zabsim_engine::internal::spec as engine;
use zabsim_engine::internal::spec::ServerProgram;
use zabsim_server::Rules;
use zabsim_types::ServerId;
use zabsim_types::internal::released::Released;

/// Implements [`Released`] for a struct. The listed fields are copied, and the engine's other
/// fields come from `$defaults`.
macro_rules! released_struct {
    (
        $name:ident, |$this:pat_param| $defaults:expr;
        $($field:ident),+ $(; $released:ident => $renamed:ident)?
    ) => {
        impl Released for $name {
            type Engine = engine::$name;

            fn to_engine(&self) -> engine::$name {
                let $this = self;
                let mut engine = $defaults;
                $(engine.$field.clone_from(&self.$field);)+
                $(engine.$renamed = self.$released.to_engine();)?
                engine
            }

            fn from_engine(engine: &engine::$name) -> $name {
                $name {
                    $($field: engine.$field.clone(),)+
                    $($released: Released::from_engine(&engine.$renamed),)?
                }
            }
        }
    };
}

/// The servers and their settings. IDs start at 1: voters first, then observers, then joiners.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Ensemble {
    /// Number of voters.
    pub voters: u8,
    /// Number of observers.
    pub observers: u8,
    /// Number of servers that start outside the configuration, with empty disks. They follow
    /// without voting until a reconfiguration adds them.
    pub joiners: u8,
    /// The groups of a hierarchical quorum. Empty means a majority quorum.
    pub groups: Vec<Vec<ServerId>>,
    /// Voting weights, which default to 1. Without `groups`, all voters form one weighted group.
    pub weights: BTreeMap<ServerId, u32>,
    /// The tick length in milliseconds (`tickTime`).
    pub tick_ms: u32,
    /// Ticks allowed for a learner to connect and synchronize (`initLimit`).
    pub init_limit: u32,
    /// Ticks of silence before a leader or learner drops the connection (`syncLimit`).
    pub sync_limit: u32,
    /// Transactions between snapshots (`snapCount`). Each server samples its own value from the
    /// range `(snap_count / 2, snap_count]`.
    pub snap_count: u32,
    /// Number of snapshots to retain, along with the logs that follow the oldest.
    pub snap_retain: u32,
    /// Number of committed transactions kept in memory for a DIFF.
    pub commit_log_count: u32,
    /// Maximum number of log bytes that a DIFF may read from disk.
    pub disk_diff_bytes_max: u64,
    /// Maximum number of transactions in an epoch.
    pub counter_max: u32,
    /// The epoch of the first leader. New disks have accepted the preceding epoch.
    pub first_epoch: u32,
    /// The xid of the first request in each session of a simulated client.
    pub first_xid: i32,
    /// Number of nodes in one snapshot chunk.
    pub snapshot_chunk_nodes: u32,
    /// Interval between the leader's scans for expired container and TTL nodes, in milliseconds.
    pub sweep_interval_ms: u32,
    /// Server settings that affect the responses to clients.
    pub rules: Rules,
    /// Whether new sessions are local to their server.
    pub local_sessions: bool,
    /// Whether creating an ephemeral node upgrades a local session to a global one, instead of
    /// failing.
    pub upgrade_local_sessions: bool,
    /// Whether a server without a quorum serves reads.
    pub read_only_mode: bool,
    /// The real server program to run, or `None` for the built-in server.
    pub foreign: Option<RealServerSettings>,
}

released_struct! {
    Ensemble, |_| engine::Ensemble::of(0);
    voters, observers, joiners, groups, weights, tick_ms, init_limit, sync_limit, snap_count,
    snap_retain, commit_log_count, disk_diff_bytes_max, counter_max, first_epoch, first_xid,
    snapshot_chunk_nodes, sweep_interval_ms, rules, local_sessions, upgrade_local_sessions,
    read_only_mode;
    foreign => real_servers
}

impl Ensemble {
    /// Returns the number of servers, including observers and joiners.
    pub fn servers(&self) -> u32 {
        self.to_engine().servers()
    }

    /// Returns an ensemble of `voters` equal voters, with ZooKeeper's default limits and a 500 ms
    /// tick.
    pub fn of(voters: u8) -> Ensemble {
        Ensemble::from_engine(&engine::Ensemble::of(voters))
    }
}

/// Latencies and clock behavior in the absence of faults. Ranges are inclusive and in microseconds.
/// Each link, disk and pipeline stage samples from its own random stream.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Environment {
    /// One-way latency between two servers, in microseconds.
    pub link_us: (u64, u64),
    /// One-way latency between a client and a server, in microseconds. It must be at least 1,000.
    pub client_link_us: (u64, u64),
    /// Latency of an fsync, in microseconds.
    pub fsync_us: (u64, u64),
    /// Latency of reading a file at startup or for a DIFF, in microseconds.
    pub read_us: (u64, u64),
    /// Delay between a pipeline stage's `Schedule` effect and its execution, in microseconds.
    pub stage_us: (u64, u64),
    /// Delay before a crashed server restarts automatically, in microseconds. It applies unless the
    /// fault sets a duration.
    pub restart_us: (u64, u64),
    /// Maximum initial offset of a server's clock, in microseconds.
    pub clock_offset_us_max: u64,
    /// Maximum drift of a server's clock in either direction, in parts per million.
    pub clock_drift_ppm_max: u32,
}

impl Environment {
    /// Returns all latency ranges.
    pub fn ranges_mut(&mut self) -> [&mut (u64, u64); 6] {
        [
            &mut self.link_us,
            &mut self.client_link_us,
            &mut self.fsync_us,
            &mut self.read_us,
            &mut self.stage_us,
            &mut self.restart_us,
        ]
    }
}

released_struct! {
    Environment, |_| engine::Environment::default();
    link_us, client_link_us, fsync_us, read_us, stage_us, restart_us, clock_offset_us_max,
    clock_drift_ppm_max
}

/// Typical latencies within one rack.
impl Default for Environment {
    fn default() -> Environment {
        Environment::from_engine(&engine::Environment::default())
    }
}

/// The settings for real servers: unmodified ZooKeeper or compatible servers that replace the
/// built-in ones.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RealServerSettings {
    /// The server program to start.
    pub program: ServerProgram,
    /// Additional environment variables.
    pub environment: Vec<(String, String)>,
    /// Configuration entries that extend or override those derived from the ensemble.
    pub configuration: BTreeMap<String, String>,
    /// Whether the servers use ZAB. Otherwise zabsim cannot observe the leader or the committed
    /// log.
    pub speaks_zab: bool,
    /// Whether creating, renaming or removing a file is durable only after its directory is synced,
    /// which is all that POSIX guarantees. Otherwise any fsync makes the change durable.
    pub directory_sync: bool,
}

released_struct! {
    RealServerSettings, |this| engine::RealServerSettings::new(this.program.clone());
    program, environment, configuration, speaks_zab, directory_sync
}

impl RealServerSettings {
    /// Returns the default settings for `program`.
    pub fn new(program: ServerProgram) -> RealServerSettings {
        RealServerSettings::from_engine(&engine::RealServerSettings::new(program))
    }
}
