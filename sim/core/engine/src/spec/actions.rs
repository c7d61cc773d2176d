//! The fault table: each fault's effect, fields and scenario syntax.
//!
//! Each row drives the fault's parsing, writing, validation and shrinking, its encoding in the
//! trace, and its help in `zabsim list faults` and `format.toml`. The doc comments in the rows are
//! that help text, so users see them. A row has this form:
//!
//! ```text
//! number Variant "key" (properties) {
//!     field: Type = Presence "key" FieldType(bounds), …
//! } [ "kind": "sentence" example; … ]
//! ```
//!
//! - The number is part of the trace hash and must never change.
//! - If the first field's key is the fault's own key, a scenario lists the other fields next to it:
//!   `{ slow_disk = "s1", extra = "5ms" }`. Otherwise all fields are in a nested table:
//!   `{ stall = { between = "s1" } }`.
//! - A field without a key is set only by aimed faults, and by [`super::Fault::restore_aim`].
//! - The kinds are the categories under which reports count the fault. A fault has the first kind
//!   in its row unless `faults/kinds.rs` selects a more specific one.
//!
//! `simulator/faults` performs the faults, and `faults/generate` generates random ones.

use super::action_table::{Blank, HAS_DURATION, KeyedField, ONCE, Presence, Row, table};
use super::fields::{Field, Unnamed};
use super::{Target, Unsynced};
use std::sync::Arc;

/// The stages of a server's request pipeline that [`Action::SlowStage`] can delay.
pub const STAGES: [&str; 3] = ["prepare", "apply", "snapshot"];

/// The ways in which [`Action::Dns`] can disturb lookups.
pub(crate) const DNS_MODES: [&str; 3] = ["unreachable", "slow", "stale"];

table! {
    /// The effect of a fault. A lasting fault is reverted after `Fault::lasts_us`. Durations are in
    /// microseconds.
    Action:

    /// Crashes servers.
    0 Crash "crash" (HAS_DURATION) {
        /// The target servers.
        target: Target = Required "crash" Servers,
        /// The number of effects of the triggering step that run before the crash.
        after_effects: u32 = Rare "after_effects" Number(0..=u32::MAX as i64),
        /// The outcome for unsynced writes: random, lost, kept or torn.
        unsynced: Unsynced = Rare "unsynced" Unsynced,
    } [
        "crash": "A server's machine crashes. The seed decides whether unsynced writes are lost, \
             kept or torn."
            r#"do = { crash = "leader" }"#;
        "crash-at-effect": "A server crashes at a protocol event, between two effects of one step."
            r#"do = { crash = "leader", after_effects = 2 }"#;
        "crash-in-recovery": "A server crashes again while it recovers from disk."
            "when = { disk = \"read\", server = \"s1\" }\ndo = { crash = \"sender\" }";
        "crash-lost-tail": "A server's machine crashes and loses all unsynced writes."
            r#"do = { crash = "s1", unsynced = "lost" }"#;
        "crash-kept-tail": "A server process crashes but its machine stays up, so all unsynced writes survive."
            r#"do = { crash = "s1", unsynced = "kept" }"#;
        "crash-torn-tail": "A server's machine crashes, and the last write is torn at a sector boundary."
            r#"do = { crash = "s1", unsynced = "torn" }"#;
        "crash-quorum": "A quorum of servers, or all servers, crash at the same time."
            r#"do = { crash = "majority" }"#;
    ]
    /// Restarts hosts that are down. Running programs get SIGTERM and restart one at a time.
    1 Restart "restart" (ONCE) {
        /// The target servers.
        target: Target = Required "restart" Servers,
    } [
        "restart": "Servers that are down restart."
            r#"do = { restart = ["s1", "s2"] }"#;
    ]
    /// Restarts all servers, one at a time. Real ones get SIGTERM first.
    3 RollingRestart "rolling_restart" (ONCE) {
        /// The interval between two restarts.
        gap_us: u64 = Required "rolling_restart" Micros,
        /// Whether each restart also waits until all servers serve, which keeps the quorum.
        waits: bool,
    } [
        "rolling-restart": "All servers are stopped and restarted, one at a time."
            r#"do = { rolling_restart = "5s" }"#;
    ]
    /// Restarts hosts one at a time with their `upgrade` settings.
    38 Upgrade "upgrade" (ONCE) {
        /// The target hosts.
        target: Target = Required "upgrade" Servers,
    } [
        "upgrade": "Hosts restart with a new version, each once the previous one is ready."
            r#"do = { upgrade = "all" }"#;
    ]
    /// Restarts hosts one at a time without their `upgrade` settings.
    39 Rollback "rollback" (ONCE) {
        /// The target hosts.
        target: Target = Required "rollback" Servers,
    } [
        "rollback": "Hosts restart with their first version, each once the previous one is ready."
            r#"do = { rollback = "all" }"#;
    ]
    /// Replaces pods one at a time, starting with the last, and applies the scenario's `upgrade`.
    40 Rollout "rollout" (ONCE) {
        /// The target pods.
        target: Target = Required "rollout" Servers,
    } [
        "rollout": "Pods are replaced from the last to the first, each once the others are ready."
            r#"do = { rollout = "servers" }"#;
    ]
    /// Evicts pods, as many at a time as their disruption budget allows.
    41 Evict "evict" (ONCE) {
        /// The target pods.
        target: Target = Required "evict" Servers,
    } [
        "eviction": "Pods are replaced as fast as their disruption budget allows, as in a drain."
            r#"do = { evict = "servers" }"#;
    ]
    /// Suspends servers, as a long garbage collection pause does.
    2 Pause "pause" (HAS_DURATION) {
        /// The target servers.
        target: Target = Required "pause" Servers,
    } [
        "pause": "A server process is suspended, as in a long garbage collection pause."
            r#"do = { pause = "leader" }"#;
    ]
    /// Stops one thread of a program or real server once, while its other threads continue.
    37 Preempt "preempt" (ONCE) {
        /// The target hosts.
        target: Target = Required "preempt" Servers,
        /// How long the thread stops.
        by_us: u64 = Required "by" Micros,
        /// A line, as in "Cache.java:42", or a site from a report. Default: the next system call.
        site: Option<Arc<str>> = Rare "site" Text,
        /// The thread's name. If omitted, any thread can stop.
        thread: Option<Arc<str>> = Rare "thread" Text,
        /// The number of times that threads pass the site first.
        skip: u32 = Rare "skip" Number(0..=u32::MAX as i64),
        /// Whether to omit the warning that no thread reached the site.
        is_optional: bool,
    } [
        "preempt": "One thread stops, while the other threads of its process continue."
            r#"do = { preempt = "s1", thread = "SyncThread:1", by = "3s" }"#;
    ]
    /// Restarts servers with the same disks at a new address, like rescheduled pods. Only
    /// unmodified programs and real servers use addresses; otherwise this is a crash.
    32 NewAddress "new_address" (HAS_DURATION) {
        /// The target servers.
        target: Target = Required "new_address" Servers,
    } [
        "new-address": "A server is killed and restarts at a new address, so programs must \
             resolve its name again."
            r#"do = { new_address = "s1" }"#;
    ]
    /// Cuts the links between groups of servers.
    4 Partition "partition" (HAS_DURATION) {
        /// The groups of servers. A server in two groups is a bridge.
        groups: Vec<Vec<Target>> = Required "partition" Groups,
    } [
        "partition": "The links between groups of servers are cut."
            r#"do = { partition = [["leader"], ["rest"]] }"#;
        "bridge": "Two groups are partitioned from each other, but one server still reaches both."
            r#"do = { partition = [["s1", "s3"], ["s2", "s3"]] }"#;
    ]
    /// Cuts links in one direction.
    5 OneWay "one_way" (HAS_DURATION) {
        /// The senders.
        from: Target = Required "from" Servers,
        /// The receivers.
        to: Target = Required "to" OtherEnd,
    } [
        "one-way": "A link is cut in one direction only."
            r#"do = { one_way = { from = "leader", to = "follower" } }"#;
    ]
    /// Repeatedly cuts and restores links.
    6 Flap "flap" (HAS_DURATION) {
        /// The servers at one end.
        between: Target = Required "between" Servers,
        /// The servers at the other end.
        and: Target = Optional "and" OtherEnd,
        /// How long the links are down in each cycle.
        down_us: u64 = Required "down" Micros,
        /// How long the links are up in each cycle.
        up_us: u64 = Required "up" Micros,
    } [
        "flap": "A link repeatedly goes down and comes back up."
            r#"do = { flap = { between = "leader", and = "s1", down = "100ms", up = "400ms" } }"#;
    ]
    /// Resets connections. The servers can reconnect immediately.
    7 Reset "reset" (ONCE) {
        /// The servers at one end.
        between: Target = Required "between" Servers,
        /// The servers at the other end.
        and: Target = Optional "and" OtherEnd,
        /// Whether the `and` side notices the reset only when it times out.
        half_open: bool = Optional "half_open" Flag,
    } [
        "reset": "Connections are reset, and both ends notice."
            r#"do = { reset = { between = "leader", and = "s1" } }"#;
        "half-open": "Connections break, but one end notices only when it times out."
            r#"do = { reset = { between = "leader", and = "s1", half_open = true } }"#;
    ]
    /// Rejects the new connections of programs and real servers, as a firewall does.
    43 Reject "reject" (HAS_DURATION) {
        /// The hosts that connect.
        from: Target = Required "from" Servers,
        /// The hosts that they connect to.
        to: Target = Optional "to" OtherEnd,
        /// Whether the error is EHOSTUNREACH instead of ECONNREFUSED.
        unreachable: bool = Rare "unreachable" Flag,
    } [
        "reject": "New connections fail immediately, and the existing ones continue."
            r#"do = { reject = { from = "all", to = "s1" } }"#;
    ]
    /// Resets a connection just before a program sends on it, so that its next send fails.
    44 FailSend "fail_send" (ONCE) {
        /// The target programs.
        target: Target = Required "fail_send" Servers,
    } [
        "fail-send": "A program's next send to another host fails with ECONNRESET."
            r#"do = { fail_send = "all" }"#;
    ]
    /// Gives servers a service time, so that the requests of clients queue up.
    45 Overload "overload" (HAS_DURATION) {
        /// The target servers.
        target: Target = Required "overload" Servers,
        /// The time that each request, ping and handshake takes.
        request_us: u64 = Required "per_request" Micros,
        /// The bytes of requests and responses that a server handles per second. 0 is unlimited.
        bytes_per_s: u64 = Rare "bytes_per_s" Number(0..=i64::MAX),
    } [
        "overload": "Servers handle one request at a time, and throttle their busiest clients."
            r#"do = { overload = "all", per_request = "5ms" }"#;
    ]
    /// Removes servers from the ensemble with `reconfig`, and adds them again after `for`.
    46 Reconfig "reconfig" (HAS_DURATION.simulated_only()) {
        /// The target servers.
        target: Target = Required "reconfig" Servers,
    } [
        "reconfig": "An operator removes a server from the quorum, and later adds it again."
            r#"do = { reconfig = "follower" }"#;
    ]
    /// Deletes a node with its descendants, as an operator's `deleteall` does.
    47 DeleteNode "delete_node" (ONCE) {
        /// The path. As in a site, `*` stands for a name with a digit, and selects the oldest.
        path: Option<Arc<str>> = Required "delete_node" Text,
    } [
        "delete-node": "An operator deletes a node of the application."
            r#"do = { delete_node = "/locks/*" }"#;
    ]
    /// Replaces the ensemble with a new one, which has the initial tree and starts after `for`.
    48 Rebuild "rebuild" (HAS_DURATION.simulated_only()) [
        "rebuild": "An operator replaces all servers, which loses their data and sessions."
            "do = { rebuild = true }";
    ]
    /// Backs up the persistent nodes. When the fault ends, a new ensemble starts from that backup.
    49 Restore "restore" (HAS_DURATION.simulated_only()) [
        "restore": "An operator restores an older backup, which loses all sessions."
            "do = { restore = true }";
    ]
    /// Makes the servers reject the TLS handshakes of programs, until their certificate is renewed.
    50 ExpireCertificate "expire_certificate" (HAS_DURATION) {
        /// The target programs.
        target: Target = Required "expire_certificate" Servers,
    } [
        "expire-certificate": "A program's TLS handshakes fail with the alert certificate_expired."
            r#"do = { expire_certificate = "all" }"#;
    ]
    /// Delays each message on links.
    8 Delay "delay" (HAS_DURATION) {
        /// The servers at one end.
        between: Target = Required "between" Servers,
        /// The servers at the other end.
        and: Target = Optional "and" OtherEnd,
        /// The range from which each added delay is sampled.
        extra_us: (u64, u64) = Required "extra" Range,
    } [
        "delay": "Each message is delayed by a random amount."
            r#"do = { delay = { between = "leader", and = "all", extra = ["10ms", "50ms"] } }"#;
    ]
    /// Buffers all messages on links, and delivers them when the fault ends.
    9 Stall "stall" (HAS_DURATION) {
        /// The servers at one end.
        between: Target = Required "between" Servers,
        /// The servers at the other end.
        and: Target = Optional "and" OtherEnd,
    } [
        "stall": "Links buffer all messages and then deliver them in a burst."
            r#"do = { stall = { between = "leader", and = "s1" } }"#;
    ]
    /// Limits the bandwidth of links.
    10 Bandwidth "bandwidth" (HAS_DURATION) {
        /// The servers at one end.
        between: Target = Required "between" Servers,
        /// The servers at the other end.
        and: Target = Optional "and" OtherEnd,
        /// The limit in bytes per second. Use `stall` to block all traffic.
        bytes_per_s: u64 = Required "bytes_per_s" Number(1..=i64::MAX),
    } [
        "bandwidth": "Links are limited to a given number of bytes per second."
            r#"do = { bandwidth = { between = "leader", and = "s1", bytes_per_s = 100000 } }"#;
    ]
    /// Drops and duplicates election messages and UDP datagrams. Alias: `datagram_loss`.
    11 ElectionLoss "election_loss" "datagram_loss" (HAS_DURATION.simulated_only()) {
        /// The number of messages dropped per 1,000.
        lost_per_mille: u32 = Optional "lost_per_mille" Number(0..=1_000),
        /// The number of messages duplicated per 1,000.
        repeated_per_mille: u32 = Optional "repeated_per_mille" Number(0..=1_000),
    } [
        "election-loss": "Election messages are dropped or duplicated."
            r#"do = { election_loss = { lost_per_mille = 200, repeated_per_mille = 100 } }"#;
    ]
    /// Disturbs the DNS lookups of programs and real servers. Needs a `platform` with DNS.
    34 Dns "dns" (HAS_DURATION) {
        /// The hosts whose lookups are affected.
        target: Target = Required "dns" Servers,
        /// One of unreachable, slow and stale (the records as of the start of the fault).
        mode: String = Required "mode" Word(&DNS_MODES),
        /// For slow only: the range from which each added delay is sampled.
        extra_us: (u64, u64) = Rare "extra" Range,
    } [
        "dns-unreachable": "A host's DNS queries get no response."
            r#"do = { dns = "all", mode = "unreachable" }"#;
        "dns-slow": "A host's DNS queries take longer."
            r#"do = { dns = "all", mode = "slow", extra = ["1s", "4s"] }"#;
        "dns-stale": "A host's DNS queries return outdated addresses."
            r#"do = { dns = "all", mode = "stale" }"#;
    ]
    /// Removes hosts from DNS, under all their names. Needs a `platform` with DNS.
    35 DnsMissing "dns_missing" (HAS_DURATION) {
        /// The hosts whose records disappear.
        target: Target = Required "dns_missing" Servers,
    } [
        "dns-missing": "A host's name does not resolve."
            r#"do = { dns_missing = "s1" }"#;
    ]
    /// Puts programs or real servers behind a middlebox, such as a NAT gateway, that forgets idle
    /// TCP connections without notifying either end.
    36 DropIdle "drop_idle" (HAS_DURATION) {
        /// The hosts whose connections pass through the middlebox.
        target: Target = Required "drop_idle" Servers,
        /// The time without a packet after which a connection is forgotten.
        idle_us: u64 = Required "idle" Micros,
        /// Whether a later packet gets a reset, instead of being dropped.
        resets: bool = Optional "resets" Flag,
    } [
        "drop-idle": "A middlebox drops connections that have been idle."
            r#"do = { drop_idle = "all", idle = "5s" }"#;
    ]
    /// Makes fsyncs take longer.
    12 SlowDisk "slow_disk" (HAS_DURATION) {
        /// The target servers.
        target: Target = Required "slow_disk" Servers,
        /// The range from which each added delay is sampled.
        extra_us: (u64, u64) = Required "extra" Range,
    } [
        "slow-disk": "fsyncs take much longer."
            r#"do = { slow_disk = "leader", extra = ["5ms", "50ms"] }"#;
    ]
    /// Fails the next fsync and, on a built-in server, all later disk operations.
    13 FsyncError "fsync_error" (ONCE) {
        /// The target servers.
        target: Target = Required "fsync_error" Servers,
    } [
        "fsync-error": "An fsync fails and may lose the unsynced data. The server must stop."
            r#"do = { fsync_error = "follower" }"#;
    ]
    /// Fails only the next fsync, so a server that ignores the error can continue.
    31 DiskErrorOnce "disk_error_once" (ONCE) {
        /// The target servers.
        target: Target = Required "disk_error_once" Servers,
    } [
        "disk-error-once": "One disk write fails and later writes succeed. The server must still stop."
            r#"do = { disk_error_once = "follower" }"#;
    ]
    /// Fills disks, so that writes fail.
    14 DiskFull "disk_full" (HAS_DURATION) {
        /// The target servers.
        target: Target = Required "disk_full" Servers,
    } [
        "disk-full": "The disk runs out of space, possibly in the middle of a write."
            r#"do = { disk_full = "s1" }"#;
    ]
    /// Disk damage: crashes servers and erases their disks.
    15 Wipe "wipe" (HAS_DURATION) {
        /// The target servers.
        target: Target = Required "wipe" Servers,
    } [
        "wipe": "Disk damage: a server restarts with an empty disk."
            r#"do = { wipe = "follower" }"#;
    ]
    /// Disk damage: flips one bit of durable data, which the server reads at its next start.
    16 BitRot "bit_rot" (ONCE.simulated_only()) {
        /// The target servers.
        target: Target = Required "bit_rot" Servers,
        /// A prefix of the file name. If omitted, any file can be corrupted.
        file: Option<String> = Rare "file" File,
    } [
        "bit-rot": "Disk damage: one bit of durable data flips while the server is down."
            r#"do = { bit_rot = "s1", file = "log" }"#;
    ]
    /// Disk damage: one read at the next start is short or misdirected. A retry succeeds.
    17 BadRead "bad_read" (ONCE.simulated_only()) {
        /// The target servers.
        target: Target = Required "bad_read" Servers,
    } [
        "bad-read": "Disk damage: one read during the next startup is short or returns data from \
             the wrong offset."
            r#"do = { bad_read = "s1" }"#;
    ]
    /// Moves clocks forward.
    18 ClockJump "clock_jump" (ONCE) {
        /// The target servers.
        target: Target = Required "clock_jump" Servers,
        /// The size of the jump.
        by_us: u64 = Required "by" Micros,
    } [
        "clock-jump": "A server's clock jumps ahead."
            r#"do = { clock_jump = "s1", by = "10s" }"#;
    ]
    /// Makes clocks run fast or slow.
    19 ClockDrift "clock_drift" (HAS_DURATION) {
        /// The target servers.
        target: Target = Required "clock_drift" Servers,
        /// The drift in parts per million. A negative value slows the clock.
        ppm: i32 = Required "ppm" Number(-500_000..=500_000),
    } [
        "clock-drift": "A server's clock runs fast or slow."
            r#"do = { clock_drift = "s1", ppm = 500 }"#;
    ]
    /// Delays the scheduling of one stage of the request pipeline.
    20 SlowStage "slow_stage" (HAS_DURATION.simulated_only()) {
        /// The target servers.
        target: Target = Required "slow_stage" Servers,
        /// The stage: prepare, apply or snapshot.
        stage: String = Required "stage" Word(&STAGES),
        /// The range from which each added delay is sampled.
        extra_us: (u64, u64) = Required "extra" Range,
    } [
        "slow-stage": "One stage of a server's request pipeline is scheduled late."
            r#"do = { slow_stage = "leader", stage = "apply", extra = ["10ms", "100ms"] }"#;
    ]
    /// Crashes built-in clients permanently, regardless of the fault's duration.
    21 ClientCrash "client_crash" (HAS_DURATION) {
        /// Client numbers, from 1. `"any"` selects one client at random.
        clients: Vec<u32> = Required "client_crash" Clients(Unnamed::One),
    } [
        "client-crash": "A client process crashes without closing its session."
            r#"do = { client_crash = [1] }"#;
    ]
    /// Suspends clients. Their connections stay open but idle.
    22 ClientPause "client_pause" (HAS_DURATION) {
        /// Client numbers, from 1. `"any"` selects one client at random.
        clients: Vec<u32> = Required "client_pause" Clients(Unnamed::One),
    } [
        "client-pause": "A client process is suspended, and later resumes unaware of the pause."
            r#"do = { client_pause = "any" }"#;
    ]
    /// Makes clients reconnect to another server.
    23 ClientMove "client_move" (ONCE) {
        /// Client numbers, from 1. `"any"` selects all clients.
        clients: Vec<u32> = Required "client_move" Clients(Unnamed::All),
        /// The new server. If omitted, each client uses the next one in its list.
        to: Option<Target> = Rare "to" MaybeServers,
    } [
        "client-move": "A client reconnects to another server."
            r#"do = { client_move = [1], to = "s2" }"#;
        "reconnect-storm": "Many clients reconnect to other servers at the same time."
            r#"do = { client_move = [1, 2, 3] }"#;
    ]
    /// Partitions clients from all servers. Their sessions expire if the fault outlasts the session
    /// timeout.
    24 ClientCut "client_cut" (HAS_DURATION) {
        /// Client numbers, from 1. `"any"` selects all clients.
        clients: Vec<u32> = Required "client_cut" Clients(Unnamed::All),
    } [
        "client-cut": "Clients are partitioned from all servers, possibly until their sessions expire."
            r#"do = { client_cut = [1] }"#;
    ]
    /// Resumes a client's session on a second connection to another server while the first is still
    /// open.
    25 ClientDuplicate "client_duplicate" (ONCE) {
        /// Client numbers, from 1. `"any"` selects one client at random.
        clients: Vec<u32> = Required "client_duplicate" Clients(Unnamed::One),
    } [
        "client-duplicate": "A second connection resumes a session while the first is still open."
            r#"do = { client_duplicate = "any" }"#;
    ]
    /// Delays each message between clients and the servers.
    29 ClientDelay "client_delay" (HAS_DURATION) {
        /// Client numbers, from 1. `"any"` selects all clients.
        clients: Vec<u32> = Required "client_delay" Clients(Unnamed::All),
        /// The range from which each added delay is sampled.
        extra_us: (u64, u64) = Required "extra" Range,
    } [
        "client-delay": "Traffic between the servers and clients or programs is delayed."
            r#"do = { client_delay = [1], extra = ["10ms", "500ms"] }"#;
    ]
    /// Holds clients' requests until the fault ends. External clients still connect, and receive
    /// watch events and earlier responses. Built-in clients neither send nor receive.
    30 ClientStall "client_stall" (HAS_DURATION) {
        /// Client numbers, from 1. `"any"` selects all clients.
        clients: Vec<u32> = Required "client_stall" Clients(Unnamed::All),
    } [
        "client-stall": "Clients or programs can connect, but their requests are held."
            r#"do = { client_stall = [1] }"#;
    ]
    /// Expires the sessions of clients, which closes their connections.
    33 ClientExpire "client_expire" (ONCE) {
        /// Client numbers, from 1. `"any"` selects one client at random.
        clients: Vec<u32> = Required "client_expire" Clients(Unnamed::One),
    } [
        "client-expire": "The session of a client or program expires while it is still in use."
            r#"do = { client_expire = [1] }"#;
    ]
    /// Injects a fault into unmodified programs.
    28 Program "client_clock_jump" (HAS_DURATION) {
        /// Program names. Empty (`"any"`): all for a connection fault, otherwise one at random.
        programs: Vec<String>,
        /// The fault to inject.
        fault: ProgramFault,
    } [
        "client-clock-jump": "A program's wall clock jumps forward, and later back."
            r#"do = { client_clock_jump = ["worker"], by = "1h" }"#;
    ]
    /// A labeled step with no effect, which other faults and operations can wait for.
    26 Mark "mark" (ONCE) [
        "mark": "A labeled step with no effect, which other faults can wait for."
            "do = { mark = true }";
    ]
    /// Ends one fault early. A server that has crashed needs `restart` instead.
    42 End "end" (ONCE) {
        /// The label of that fault.
        label: Option<Arc<str>> = Required "end" Text,
    } [
        "end": "Another fault ends at an event, such as a step of the next leader."
            r#"do = { end = "label" }"#;
    ]
    /// Ends all active faults.
    27 Heal "heal" (ONCE) [
        "heal": "All active faults end."
            "do = { heal = true }";
    ]
}

table! {
    /// A fault in unmodified programs. A scenario uses the key of the corresponding client fault,
    /// with program names instead of client numbers.
    ProgramFault:

    /// Kills programs. When the fault ends, they restart in the same directories.
    0 Crash "client_crash" (HAS_DURATION) []
    /// Suspends programs. Connections stay open.
    1 Pause "client_pause" (HAS_DURATION) []
    /// Resets the programs' connections. Some in-flight data is lost.
    2 Reset "client_move" (ONCE) []
    /// Partitions programs from the servers.
    3 Cut "client_cut" (HAS_DURATION) []
    /// Delays each message between programs and the servers.
    4 Delay "client_delay" (HAS_DURATION) {
        /// The range from which each added delay is sampled.
        extra_us: (u64, u64) = Required "extra" Range,
    } []
    /// Holds the programs' requests until the fault ends. They still connect, and receive watch
    /// events and earlier responses.
    5 Stall "client_stall" (HAS_DURATION) []
    /// Moves the programs' wall clocks forward, and back when the fault ends.
    6 ClockJump "client_clock_jump" (HAS_DURATION) {
        /// The size of the jump.
        by_us: u64 = Required "by" Micros,
    } []
    /// Expires the programs' sessions.
    7 Expire "client_expire" (ONCE) []
}

impl Action {
    /// Returns the key that names the action in a scenario.
    pub fn key(&self) -> &'static str {
        match self {
            Action::Program { fault, .. } => fault.row().keys[0],
            action => action.row().keys[0],
        }
    }

    /// Whether `Fault::lasts_us` applies to the action.
    pub fn lasts(&self) -> bool {
        match self {
            Action::Program { fault, .. } => fault.row().properties.lasts,
            action => action.row().properties.lasts,
        }
    }

    /// Returns the label of the fault that the action ends, if it ends one.
    pub fn ended_label(&self) -> Option<&str> {
        match self {
            Action::End { label } => label.as_deref(),
            _ => None,
        }
    }

    /// Returns the action's fields as they appear in a scenario.
    pub fn fields(&mut self) -> Vec<KeyedField<'_>> {
        let key = self.key();
        match self {
            Action::Program { programs, fault } => {
                let programs = KeyedField {
                    key,
                    about: "Program names. \"any\" selects all programs for a connection fault, \
                         and one at random otherwise.",
                    presence: Presence::Required,
                    field: Field::Programs(programs),
                };
                [programs].into_iter().chain(fault.own_fields()).collect()
            }
            action => action.own_fields(),
        }
    }

    /// Returns the same action with each field at its default, or at zero if it has none.
    pub fn blank(&self) -> Action {
        match self {
            Action::Program { fault, .. } => Action::Program {
                programs: Vec::new(),
                fault: (fault.row().blank)(),
            },
            action => (action.row().blank)(),
        }
    }
}

impl Blank for ProgramFault {
    fn blank() -> ProgramFault {
        ProgramFault::Crash
    }
}

impl ProgramFault {
    /// Returns the same fault for the built-in clients with these numbers, or `None` if they have
    /// no such fault.
    #[doc(hidden)]
    pub fn on_clients(&self, clients: Vec<u32>) -> Option<Action> {
        Some(match *self {
            ProgramFault::Crash => Action::ClientCrash { clients },
            ProgramFault::Pause => Action::ClientPause { clients },
            ProgramFault::Reset => Action::ClientMove { clients, to: None },
            ProgramFault::Cut => Action::ClientCut { clients },
            ProgramFault::Delay { extra_us } => Action::ClientDelay { clients, extra_us },
            ProgramFault::Stall => Action::ClientStall { clients },
            ProgramFault::Expire => Action::ClientExpire { clients },
            ProgramFault::ClockJump { .. } => return None,
        })
    }

    /// Whether the fault affects a program's processes or clock.
    #[doc(hidden)]
    pub fn affects_machine(&self) -> bool {
        matches!(
            self,
            ProgramFault::Crash | ProgramFault::Pause | ProgramFault::ClockJump { .. }
        )
    }

    /// Whether the fault affects only a program's connections.
    pub(crate) fn affects_only_connections(&self) -> bool {
        match self {
            ProgramFault::Reset
            | ProgramFault::Cut
            | ProgramFault::Delay { .. }
            | ProgramFault::Stall => true,
            ProgramFault::Crash
            | ProgramFault::Pause
            | ProgramFault::ClockJump { .. }
            | ProgramFault::Expire => false,
        }
    }
}

/// Whether `path` is valid, and names neither the root nor one of ZooKeeper's own nodes.
pub(crate) fn is_deletable(path: &str) -> bool {
    let mut names = path.split('/').skip(1);
    path.starts_with('/')
        && names.clone().all(|it| !it.is_empty())
        && names.next() != Some("zookeeper")
}
