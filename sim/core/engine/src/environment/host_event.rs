//! The interface between the hosts of programs and the rest of the simulator. A *host* is the
//! simulated machine on which one copy of an unmodified program runs.
//!
//! Hosts report [`HostEvent`]s, which are recorded, and receive [`HostOrder`]s. A program's host
//! must influence the simulator only through recorded inputs, so that a saved run can replay
//! without its programs.

use crate::spec::{Aim, Hint, HintLevel, Inference, Unsynced};
use serde::{Deserialize, Serialize};
pub(crate) use zabsim_types::machine::Impairment;
use zabsim_types::run::{TimelineEntry, Topic};
use zabsim_types::timeline::{ConnectionEnd, Preemption, TimelineEvent};
use zabsim_types::{ServerId, Time, Zxid};

/// The name of the only probe whose failure does not stop a container.
pub const READINESS_PROBE: &str = "readiness";

/// A recorded fact about a program's host.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum HostEvent {
    /// The host exists. Declarations precede all other events, in program ID order.
    Declared {
        /// The name of this copy of the program, which is also its hostname.
        name: String,
        /// The program's name, which all its copies share.
        program: String,
        /// Whether only network faults apply to this host.
        protected: bool,
        /// Whether faults must wait for this host to be ready. If so, they begin at
        /// [`HostEvent::AllReady`].
        delays_faults: bool,
    },
    /// The levels that the scenario sets for hints (reports of suspicious client behavior) about
    /// this host.
    HintLevels(Vec<(Hint, HintLevel)>),
    /// The program runs on the machine of the program with this zero-based index.
    SharesMachine(u32),
    /// The program starts with its `upgrade` settings, or without them again.
    Upgraded(bool),
    /// The host listened on this TCP port for the first time.
    Listening(u16),
    /// The program's setup command succeeded.
    SetUp,
    /// The program met its readiness condition.
    Ready,
    /// This was the last program to become ready, so faults begin.
    AllReady,
    /// The program was sent SIGTERM.
    Terminating,
    /// The program was sent this stop signal instead of SIGTERM.
    Stopping(i32),
    /// The host connected to this `host:port` for the first time.
    Connected(String),
    /// A period of this host's connections to another host (see `PeerPeriod`) began or ended. Only
    /// reports use this event, so it is not part of the trace.
    PeerConnections(PeerPeriod),
    /// The host accepted its first connection, or received its first datagram.
    Contacted,
    /// The machine crashed. The text describes the effect on its disk.
    PowerLost(String),
    /// A summary of what the host sent to other hosts. It is recorded so that the run's trace hash
    /// covers that traffic.
    Traffic {
        /// The number of payload bytes.
        bytes: u64,
        /// A hash of the payloads and their times.
        digest: u32,
    },
    /// A warning that the scenario probably does not test what its author intended.
    Warning(String),
    /// zabsim cannot simulate the host further, for this reason. The run ends as undecided.
    Limitation(String),
    /// The program did not become ready within its start timeout.
    NeverReady,
    /// The program is a service, but was not running and ready at the end of the run.
    NotRunning,
    /// The program is a job, but had not finished at the end of the run.
    NotFinished,
    /// A line that the program wrote through an assertion SDK.
    Assertion(String),
    /// The last line from an assertion SDK, which a crash or the end of the run may have cut short.
    CutAssertion(String),
    /// A write to the history of operations that the program records: a line with its newline, or
    /// part of a line.
    Operation(String),
    /// Output that had no newline yet when the program was stopped.
    UnfinishedLine {
        /// The text after the last newline.
        text: String,
        /// Whether the program may have been about to continue the line.
        is_cut: bool,
    },
    /// A fault changed the clock of a host that writes a history.
    ClockFault,
    /// A claim started, was renewed or ended. A claim is a program's statement that it holds a
    /// lock, lease or leadership. This event is recorded only for a claim that has a fencing token,
    /// or whose resource may have several holders.
    Claim(ClaimChange),
    /// ZooKeeper's last committed zxid. The scenario's expectations use it to find the state of the
    /// tree at the time of this event. It is recorded only for the first host, and only after the
    /// faults have ended.
    Committed(Zxid),
    /// An event of the program triggered the fault with this label.
    Triggered(String),
    /// A `bit_rot` or `bad_read` fault took effect, as the text describes.
    Damaged(String),
    /// The wall clock of a host that writes a history is this many microseconds ahead of virtual
    /// time, apart from faults.
    ClockOffset(u64),
    /// The host restarts like a new pod, at a new address.
    NewAddress,
    /// A thread stops for a while.
    Preempted(Preemption),
    /// A process's code has preemption sites. The text names the mechanism and its version.
    Instrumented(String),
    /// Threads have waited for each other until the program or the run ended.
    Deadlocked {
        /// When the deadlock was found.
        since: Time,
        /// A description of the threads and their locks.
        threads: String,
    },
    /// The run aims its random faults. Without this event, they are generated from the seed alone.
    AimsFaults,
    /// The program is not restarted again, because it cannot start without random faults either.
    Abandoned,
    /// The run has failed, and ends before its programs have had all of their time.
    EndedEarly,
    /// The run chose a fault. If it has a site, this program has just reached it.
    Aimed(Box<Aim>),
    /// The totals of the host's processes, at a ZooKeeper handshake, after a change or at the end.
    Resources {
        /// The number of threads.
        threads: u32,
        /// The number of open descriptors.
        descriptors: u32,
    },
    /// An instruction has caused a signal that ends a process. The text is the thread's native stack.
    Crashed(String),
    /// The run has secrets, which are masked in the other inputs.
    MasksSecrets,
    /// If the run passes, it is compared with a fault-free run.
    Infers,
    /// The result of that comparison. It is the run's last input.
    Inferred(Box<Inference>),
    /// The health check has failed as often in a row as the program allows. The text is the end of
    /// its last output.
    Unhealthy(String),
    /// The health check of an unhealthy program has succeeded.
    Healthy,
    /// The program was running at the end of the run, but had not become healthy again. The text is
    /// the end of its health check's last output.
    StaysUnhealthy(String),
    /// The program publishes this TCP port, but has quit without ever listening on any port.
    NeverListened(u16),
    /// A probe of the program's pod has failed as often as it may.
    ProbeFailed {
        /// `startup`, `readiness` or `liveness`.
        probe: String,
        /// The end of its last output.
        output: String,
    },
}

/// The details of a claim that are not in the run's history of client operations.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ClaimChange {
    /// The index of the matching rule in the program's list of claims.
    #[doc(hidden)]
    pub rule: usize,
    /// The claimed resource.
    #[doc(hidden)]
    pub what: String,
    /// True if the claim started or was renewed, and false if it ended.
    #[doc(hidden)]
    pub held: bool,
    /// The fencing token as the program printed it, if any. It is not necessarily a number.
    #[doc(hidden)]
    pub token: Option<String>,
}

/// A period in which a host had TCP connections to a port of another host, or was refused by it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct PeerPeriod {
    /// The position among the host's periods. A later event with the same index replaces this one.
    pub index: u32,
    /// The name of the other host.
    pub peer: String,
    /// The port on the other host.
    pub port: u16,
    /// The number of connections, or of refused attempts.
    pub count: u32,
    /// The start of the period.
    pub since: Time,
    /// When and how the last connection ended, or `None` if one is open.
    pub end: Option<(Time, ConnectionEnd)>,
}

impl PeerPeriod {
    /// Adds the period to its host's `periods`, or replaces its earlier version.
    pub fn store_in(self, periods: &mut Vec<PeerPeriod>) {
        match periods.get_mut(self.index as usize) {
            Some(earlier) => *earlier = self,
            None => periods.push(self),
        }
    }

    /// Returns the timeline entry of the period, which belongs to the host named `host`.
    pub(crate) fn entry(&self, host: &str, run_end: Time) -> TimelineEntry {
        let (until, end) = self.end.unwrap_or((run_end, ConnectionEnd::EndOfRun));
        let event = TimelineEvent::PeerConnections {
            peer: self.peer.clone(),
            port: self.port,
            count: self.count,
            duration_us: until.since(self.since),
            end,
        };
        TimelineEntry::new(self.since, host.to_owned(), Topic::Connection, &event)
    }
}

/// An instruction that applies a fault to a program's host. `injection` is the ID of the fault
/// injection, by which `Restore` later ends a lasting effect.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[expect(
    missing_docs,
    reason = "each variant's documentation covers its fields"
)]
pub enum HostOrder {
    /// Kills the host's processes. The machine crashes too, unless the value is `Unsynced::Kept`.
    Crash(Unsynced),
    /// Starts the program after a crash.
    Start,
    /// Stops the program with SIGTERM and starts it again. Hosts that get this order with the same
    /// `injection` restart one at a time.
    Restart {
        injection: u32,
        /// Whether to use the `upgrade` settings from then on. `None` keeps the current ones.
        upgrades: Option<bool>,
        /// Whether several may restart at a time, within their disruption budget.
        is_eviction: bool,
    },
    /// Pauses the host's processes.
    Pause,
    /// Resumes the host's processes.
    Resume,
    /// Selects whether later starts use the `upgrade` settings.
    SelectVersion { is_upgraded: bool },
    /// Empties the disk of the crashed host.
    Wipe,
    /// Moves the crashed host to its next address.
    NewAddress,
    /// Reports that a server has a new address.
    ServerMoved(ServerId),
    /// Moves the wall clock by this many microseconds.
    MoveClock(i64),
    /// Makes the host's clock drift by `ppm` parts per million.
    Drift { injection: u32, ppm: i32 },
    /// Adds disk latency in the range `extra_us`.
    SlowDisk {
        injection: u32,
        extra_us: (u64, u64),
    },
    /// Makes the disk full.
    FillDisk { injection: u32 },
    /// Makes the next fsync fail.
    FailNextSync,
    /// Makes the next send to another host fail.
    FailNextSend,
    /// Flips a bit at the next start, for the fault with this index in the plan.
    BitRot { fault: usize },
    /// Makes one read after the next start return wrong data.
    BadRead,
    /// Ends a drift, a slow disk or a full disk.
    Restore { injection: u32 },
}

/// A fault's effect on a host in a cloud network.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[expect(
    missing_docs,
    reason = "each variant's documentation covers its fields"
)]
pub enum CloudFault {
    /// The host's DNS queries get no response.
    DnsUnreachable,
    /// Each DNS response to the host is delayed by a duration in this range, in microseconds.
    DnsSlow((u64, u64)),
    /// The host's DNS queries return the records as of the start of the fault.
    DnsStale,
    /// DNS has no records for the host.
    DnsMissing,
    /// A middlebox forgets the host's connections after `idle_us` without a packet. It responds to
    /// later packets with a reset if `resets` is set, and otherwise drops them.
    DropIdle { idle_us: u64, resets: bool },
}

/// An instruction to start or end a fault of the hosts' network. Hosts are given by index. An
/// `injection` ID identifies one firing of a fault.
#[derive(Clone, Copy)]
#[expect(
    missing_docs,
    reason = "each variant's documentation covers its fields"
)]
pub enum NetworkOrder<'a> {
    /// Impairs the path from one host to another.
    Impair {
        injection: u32,
        path: (usize, usize),
        impairment: Impairment,
    },
    /// Drops and duplicates datagrams. Both rates are per 1,000.
    DisturbDatagrams {
        injection: u32,
        lost: u32,
        duplicated: u32,
    },
    /// Applies a fault of a cloud network to hosts.
    Cloud {
        injection: u32,
        hosts: &'a [usize],
        fault: CloudFault,
    },
    /// Ends the effects of the orders above.
    Restore { injection: u32 },
    /// Resets the TCP connections between two hosts.
    Reset {
        host: usize,
        peer: usize,
        half_open: bool,
    },
    /// Gives a host a new address.
    Move(usize),
    /// Sets whether a built-in server's machine has power, and so responds to programs.
    Power(usize, bool),
    /// Makes half-open connections respond with resets.
    ClearBlackholes,
}
