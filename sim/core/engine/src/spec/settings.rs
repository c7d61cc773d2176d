//! The settings of a run: their fields, defaults and scenario keys.
//!
//! Each table row drives a setting's parsing, writing, validation and shrinking, and its help in
//! `format.toml`. Do not reorder the rows. Scenarios are written in row order, and the names of the
//! scenario files in a campaign's corpus depend on that text.

use super::deployment::{IpVersions, Platform};
use super::fields::Field;
use super::{Plan, RealServerSettings};
use std::collections::BTreeMap;
use zabsim_server::Rules;
use zabsim_types::ServerId;
use zabsim_types::access::AccessControl;
use zabsim_types::authentication::{SASL, X509};

/// A row of a settings table.
pub struct Setting {
    /// The setting's key in a scenario.
    pub key: &'static str,
    /// Returns the setting's field in a plan.
    pub of: fn(&mut Plan) -> Field<'_>,
    /// The comment that follows the setting in `format.toml`.
    pub about: &'static str,
    /// One example value if the setting's default, such as "never", cannot be written in a
    /// scenario. Otherwise empty.
    pub example: &'static [&'static str],
}

/// Builds a list of [`Setting`]s. Each row has a key, a field accessor, a description and an
/// optional example after `like`.
macro_rules! settings {
    ($($key:literal |$plan:ident| $field:ident($($part:expr),+), $about:literal $(like $example:literal)?;)+) => {
        &[$(Setting {
            key: $key,
            of: |$plan| Field::$field($($part),+),
            about: $about,
            example: &[$($example)?],
        }),+]
    };
}

/// The upper bound of an otherwise unlimited count.
const COUNT_MAX: i64 = u32::MAX as i64;

/// The maximum of `init_limit` and `sync_limit`.
pub const LIMIT_TICKS_MAX: u32 = 1_000_000;

/// The values of `auth_providers`, starting with the default.
const AUTH_PROVIDERS: [&str; 5] = ["auto", "none", "sasl", "x509", "sasl,x509"];

/// The top-level settings of a scenario.
pub const SETTINGS: &[Setting] = settings! {
    "session_timeout" |plan| Millis(&mut plan.session_timeout_ms),
        "session timeout that clients request; at least two ticks";
    "tick" |plan| Millis(&mut plan.ensemble.tick_ms),
        "heartbeat interval, and the unit of `init_limit` and `sync_limit`";
    "sweep_interval" |plan| Millis(&mut plan.ensemble.sweep_interval_ms),
        "interval at which the leader removes empty containers and expired TTL nodes";
    "unused_container" |plan| MaybeMillis(&mut plan.ensemble.rules.unused_container_ms),
        "age at which a container that never had a child is removed, or 0s for never; default: 5m \
         since ZooKeeper 3.10" like r#""5m""#;
    "init_limit" |plan| Number(&mut plan.ensemble.init_limit, 1..=LIMIT_TICKS_MAX as i64),
        "ticks that a learner may take to connect and synchronize";
    "sync_limit" |plan| Number(&mut plan.ensemble.sync_limit, 1..=LIMIT_TICKS_MAX as i64),
        "ticks without a message before a leader or learner disconnects";
    "snap_count" |plan| Number(&mut plan.ensemble.snap_count, 2..=COUNT_MAX),
        "transactions between two snapshots";
    "snap_retain" |plan| Number(&mut plan.ensemble.snap_retain, 3..=1_000),
        "snapshots that a built-in server keeps with their logs (autopurge.snapRetainCount)";
    "commit_log_count" |plan| Number(&mut plan.ensemble.commit_log_count, 1..=1_000_000),
        "committed transactions kept in memory, for a DIFF";
    "disk_diff_bytes_max" |plan| Number(&mut plan.ensemble.disk_diff_bytes_max, 0..=1 << 40),
        "maximum bytes of log that a DIFF reads from disk; 0 disables such reads";
    "counter_max" |plan| Number(&mut plan.ensemble.counter_max, 2..=COUNT_MAX),
        "transactions per epoch before the zxid counter rolls over";
    "snapshot_chunk_nodes" |plan| Number(&mut plan.ensemble.snapshot_chunk_nodes, 1..=1_000_000),
        "nodes per snapshot chunk";
    "first_sequence" |plan| Number(&mut plan.ensemble.rules.first_sequence, 0..=i32::MAX as i64),
        "number of a node's first sequential child; wraps from 2147483647 to -2147483648";
    "first_version" |plan| Number(&mut plan.ensemble.rules.first_version, 1..=i32::MAX as i64),
        "version of a node's data or ACL after its first change; wraps from 2147483647 to \
         -2147483648";
    "first_xid" |plan| Number(&mut plan.ensemble.first_xid, 1..=i32::MAX as i64),
        "xid of a session's first request; wraps from 2147483647 to 1";
    "first_epoch" |plan| Number(&mut plan.ensemble.first_epoch, 1..=4_000_000_000),
        "epoch of the first leader; from 2147483648, zxids are negative as signed integers";
    "frame_bytes_max" |plan| Number(&mut plan.ensemble.rules.frame_bytes_max, 1_000..=1 << 30),
        "maximum bytes in a request or reply (jute.maxbuffer); a larger one closes the connection";
    "connections_max" |plan| Number(&mut plan.ensemble.rules.connections_max, 0..=COUNT_MAX),
        "maximum client connections per server; 0 means unlimited";
    "host_connections_max" |plan| Number(&mut plan.ensemble.host_connections_max, 0..=COUNT_MAX),
        "maximum connections from one host to one server (maxClientCnxns); 0 means unlimited";
    "outstanding_max" |plan| Number(&mut plan.ensemble.rules.outstanding_max, 1..=COUNT_MAX),
        "pending requests at which a server stops reading from their clients";
    "leave_broken" |plan| Flag(&mut plan.leave_broken),
        "whether servers stay down or paused after fault injection ends, provided that a quorum \
         remains. A crash needs a `for` that lasts until then";
    "extended_types" |plan| Flag(&mut plan.ensemble.rules.extended_types),
        "whether TTL nodes are enabled";
    "enforce_quota" |plan| Flag(&mut plan.ensemble.rules.enforce_quota),
        "whether hard quotas are enforced; usage is always tracked";
    "local_sessions" |plan| Flag(&mut plan.ensemble.local_sessions),
        "whether new sessions are local to their server";
    "upgrade_local_sessions" |plan| Flag(&mut plan.ensemble.upgrade_local_sessions),
        "whether creating an ephemeral node upgrades a local session; if not, the create fails";
    "read_only_mode" |plan| Flag(&mut plan.ensemble.read_only_mode),
        "whether a server without a quorum serves reads";
    "super_digest" |plan| Text(&mut plan.ensemble.rules.super_digest),
        "digest identity of the superuser, as written in an ACL; default: none" like r#""super:D/InIHSb7yEEbrWz8b9l71RjZJU=""#;
    "min_session_timeout" |plan| Micros(&mut plan.ensemble.min_session_timeout_us),
        "shortest session timeout that servers grant; default: 2 ticks" like r#""4s""#;
    "max_session_timeout" |plan| Micros(&mut plan.ensemble.max_session_timeout_us),
        "longest session timeout that servers grant; default: 20 ticks" like r#""2m""#;
    "skip_acl" |plan| Flag(&mut plan.ensemble.skip_acl),
        "whether every permission check passes (skipACL); ACLs are still validated";
    "reconfig_enabled" |plan| Flag(&mut plan.ensemble.reconfig_enabled),
        "whether built-in servers accept `reconfig`, which is then among the faults aimed at programs";
    "auth_providers" |plan| Word(&mut plan.ensemble.auth_providers, &AUTH_PROVIDERS),
        "optional ACL schemes: none, sasl, x509 or sasl,x509; auto gives built-in servers both";
    "platform" |plan| Word(&mut plan.deployment.platform, Platform::WORDS),
        "bare-metal (names in /etc/hosts), cloud (DNS), docker (containers) or kubernetes (pods)";
    "ip_family" |plan| Word(&mut plan.deployment.ip_family, IpVersions::WORDS),
        "IP versions between programs and real servers: ipv4, ipv6 or dual";
    "preemptions" |plan| Flag(&mut plan.has_random_preemptions),
        "whether seeds preempt the threads of programs and real servers";
    "start_date" |plan| Date(&mut plan.start_date),
        "date at which the wall clocks start, in UTC unless it has an offset; default: 2026-01-01" like r#""2027-03-01T12:00:00Z""#;
};

/// The settings in a scenario's `[environment]`.
pub const ENVIRONMENT: &[Setting] = settings! {
    "link" |plan| Range(&mut plan.environment.link_us),
        "one-way latency between two servers";
    "client_link" |plan| Range(&mut plan.environment.client_link_us),
        "one-way latency between a client and a server; at least 1ms";
    "fsync" |plan| Range(&mut plan.environment.fsync_us),
        "latency of an fsync";
    "read" |plan| Range(&mut plan.environment.read_us),
        "latency of a file read, at startup or for a DIFF";
    "stage" |plan| Range(&mut plan.environment.stage_us),
        "scheduling delay of a stage in a server's request pipeline";
    "restart" |plan| Range(&mut plan.environment.restart_us),
        "downtime after a crash that has no `for`";
    "clock_offset" |plan| Micros(&mut plan.environment.clock_offset_us_max),
        "maximum initial clock offset; programs get 1% of it in three seeds of four";
    "clock_drift_ppm" |plan| Number(&mut plan.environment.clock_drift_ppm_max, 0..=500_000),
        "maximum clock drift, in parts per million";
};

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
    /// The shortest session timeout that servers grant, in microseconds. 0 means the default.
    pub min_session_timeout_us: u64,
    /// The longest session timeout that servers grant, in microseconds. 0 means the default.
    pub max_session_timeout_us: u64,
    /// Maximum number of connections from one host to one server, or 0 for no limit
    /// (`maxClientCnxns`). Each built-in client and each process of a test is its own host.
    pub host_connections_max: u32,
    /// Whether every permission check passes. See [`Self::access_control`].
    pub skip_acl: bool,
    /// Whether built-in servers accept reconfigurations even if the plan scripts none.
    pub reconfig_enabled: bool,
    /// The schemes of the optional authentication providers, separated by commas, or `none`. With
    /// `auto`, built-in servers have all providers, and real servers only their configured ones.
    pub auth_providers: String,
    /// Whether a reset spares the message at which it fires, and splits no write of a real server.
    /// Only runs that 0.1 saved have this rule.
    pub has_whole_writes: bool,
    /// The real server program to run, or `None` for the built-in server.
    pub real_servers: Option<RealServerSettings>,
}

impl Ensemble {
    /// Whether the servers are real, and run in pods.
    pub fn has_pods(&self) -> bool {
        self.real_servers
            .as_ref()
            .is_some_and(|it| it.layers.has_pod())
    }

    /// Returns the number of servers, including observers and joiners.
    pub fn servers(&self) -> u32 {
        u32::from(self.voters) + u32::from(self.observers) + u32::from(self.joiners)
    }

    /// Returns the shortest and the longest session timeout that servers grant, in milliseconds.
    pub fn session_timeouts_ms(&self) -> (u32, u32) {
        self.session_timeouts_or((
            self.tick_ms.saturating_mul(2),
            self.tick_ms.saturating_mul(20),
        ))
    }

    /// Like [`Self::session_timeouts_ms`], with other defaults in milliseconds.
    pub fn session_timeouts_or(&self, defaults_ms: (u32, u32)) -> (u32, u32) {
        let bound = |us: u64, default_ms| match us {
            0 => default_ms,
            _ => us.div_ceil(1_000).min(i32::MAX as u64) as u32,
        };
        (
            bound(self.min_session_timeout_us, defaults_ms.0),
            bound(self.max_session_timeout_us, defaults_ms.1),
        )
    }

    /// Returns the value of a numeric `zoo.cfg` key that overrides a setting of real servers.
    pub(crate) fn configured_number(&self, key: &str) -> Option<u32> {
        let configuration = &self.real_servers.as_ref()?.configuration;
        configuration.get(key)?.trim().parse().ok()
    }

    /// Returns the session timeout that a client gets for `requested_ms`, in milliseconds.
    pub(crate) fn granted_timeout_ms(&self, requested_ms: u32) -> u32 {
        let (min_ms, max_ms) = self.session_timeouts_ms();
        let [configured_min_ms, configured_max_ms] = self.configured_bounds_ms();
        (requested_ms.max(configured_min_ms.unwrap_or(min_ms)))
            .min(configured_max_ms.unwrap_or(max_ms))
    }

    /// Returns the session timeout that random faults aim at, in microseconds. It is the requested
    /// one unless a bound is set, because `serve` and real servers can have other default bounds.
    pub fn targeted_timeout_us(&self, requested_ms: u32) -> u64 {
        let has_bound = self.min_session_timeout_us > 0
            || self.max_session_timeout_us > 0
            || self.configured_bounds_ms() != [None; 2];
        let timeout_ms = match has_bound {
            true => self.granted_timeout_ms(requested_ms),
            false => requested_ms,
        };
        u64::from(timeout_ms) * 1_000
    }

    fn configured_bounds_ms(&self) -> [Option<u32>; 2] {
        ["minSessionTimeout", "maxSessionTimeout"].map(|key| self.configured_number(key))
    }

    /// Returns the access control settings that the checks assume. Real servers may load providers
    /// in ways that zabsim cannot see, so the checks infer the missing ones from their responses.
    pub fn access_control(&self) -> AccessControl {
        let real = self.real_servers.as_ref();
        let configured = real.and_then(|real| real.property("skipACL"));
        let has = |scheme| {
            real.is_some() || self.auth_providers == AUTH_PROVIDERS[0] || self.has_provider(scheme)
        };
        AccessControl {
            skip_acl: configured.map_or(self.skip_acl, |value| value == "yes"),
            sasl: has(SASL),
            x509: has(X509),
        }
    }

    /// Whether `auth_providers` lists `scheme`.
    pub fn has_provider(&self, scheme: &str) -> bool {
        self.auth_providers.split(',').any(|it| it == scheme)
    }

    /// Sets `auth_providers` to exactly the providers of `access`.
    pub fn set_providers(&mut self, access: AccessControl) {
        let index = 1 + usize::from(access.sasl) + 2 * usize::from(access.x509);
        self.auth_providers = AUTH_PROVIDERS[index].to_string();
    }

    /// Whether the servers can be observed only through their responses to clients. This is the
    /// case for real servers that do not use ZAB.
    pub fn is_opaque(&self) -> bool {
        self.real_servers
            .as_ref()
            .is_some_and(|real| !real.speaks_zab)
    }

    /// Returns an ensemble of `voters` equal voters, with ZooKeeper's default limits and a 500 ms
    /// tick.
    pub fn of(voters: u8) -> Ensemble {
        Ensemble {
            voters,
            observers: 0,
            joiners: 0,
            groups: Vec::new(),
            weights: BTreeMap::new(),
            tick_ms: 500,
            init_limit: 10,
            sync_limit: 5,
            snap_count: 100_000,
            snap_retain: 3,
            commit_log_count: 500,
            disk_diff_bytes_max: 1 << 20,
            counter_max: u32::MAX,
            first_epoch: 1,
            first_xid: 1,
            snapshot_chunk_nodes: 64,
            sweep_interval_ms: 60_000,
            rules: Rules::default(),
            local_sessions: false,
            upgrade_local_sessions: true,
            read_only_mode: false,
            min_session_timeout_us: 0,
            max_session_timeout_us: 0,
            host_connections_max: 0,
            skip_acl: false,
            reconfig_enabled: false,
            auth_providers: AUTH_PROVIDERS[0].to_string(),
            has_whole_writes: false,
            real_servers: None,
        }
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
    /// Maximum initial offset of a server's or host's clock, in microseconds.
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

/// Typical latencies within one rack.
impl Default for Environment {
    fn default() -> Environment {
        Environment {
            link_us: (200, 1_000),
            client_link_us: (1_000, 3_000),
            fsync_us: (500, 3_000),
            read_us: (200, 2_000),
            stage_us: (0, 200),
            restart_us: (500_000, 3_000_000),
            clock_offset_us_max: 500_000,
            clock_drift_ppm_max: 200,
        }
    }
}
