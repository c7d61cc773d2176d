//! The plan of a run: its ensemble, clients and faults. Random faults are generated into this form
//! before the run, or converted to it from an [`Aim`]. Every run can therefore be explained, saved
//! and shrunk as a script. `zabsim-format` parses plans from TOML.
//!
//! Times are in microseconds of virtual time since the start of the run, unless a name says
//! otherwise. If faults wait for a [`WarmUp`] or for programs to become ready, their times count
//! from the end of that wait.

pub mod action_table;
mod actions;
mod aim;
mod branching;
mod claims;
mod client_options;
mod date;
pub mod lines;
pub mod mask;
mod outline;
mod warning_kind;

mod deployment;
pub mod fields;
pub mod hints;
pub mod host_target;
mod inference;
pub mod limits;
pub mod process;
mod relocation;
pub mod renaming;
pub mod seed;
pub mod service;
pub mod settings;
pub mod streams;

pub use actions::{Action, ProgramFault, STAGES};
pub(crate) use actions::{DNS_MODES, is_deletable};
pub(crate) use aim::SiteOccurrence;
pub use aim::{
    AIMED_PROFILE, ALL_SERVERS, Aim, FaultGoal, FaultSelection, NameFilter, aims_faults,
};
pub use branching::{BranchPoint, Branching, SEEDS_PER_WARM_UP, WarmUp};
pub use claims::{Lapse, RequiredHolder};
pub use client_options::ClientOptions;
pub use date::Date;
pub use deployment::{CLIENT_PORT, Deployment, IpVersions, Platform};
pub(crate) use hints::is_hint;
pub use hints::{HINTS, Hint, HintLevel, SuspectedLeak, reference};
pub use host_target::HostTarget;
pub use inference::{
    AcceptedLoss, Blocker, Continuation, CopyShare, Departure, DepartureKind, ExceptionalRole,
    Inference, InferredProperty, Loss, Omission, Signal,
};
pub use outline::ProgramOutline;
pub use process::{
    ContainerSettings, DEFAULT_NAMESPACE, FileSource, Layers, PodChange, PodProbe, PodSettings,
    ProcessSettings,
};
pub use relocation::Relocation;
pub use service::{KubernetesService, ServicePort};
pub use settings::{Ensemble, Environment};
pub use warning_kind::WarningKind;
pub use zabsim_types::machine::{FileSystem, Unsynced};
pub use zabsim_types::seed_cycles::SEEDS_PER_COLD_RUN;

use std::collections::{BTreeMap, BTreeSet};
use zab::{QuorumConfig, QuorumRule};
use zabsim_collections::CompactCollect;
use zabsim_types::{CallId, Op, ServerId, Time};

/// The version of the initial configuration of real servers. ZooKeeper's first leader replaces
/// version 0 with the first zxid of its epoch, which is this value.
pub const FIRST_REAL_VERSION: i64 = 1 << 32;

/// The digest of an operator, unless the scenario has a superuser. No password has this digest.
const OPERATOR_DIGEST: &str = "operator:-";

/// The kubelet's shortest and longest backoff, in microseconds. Source: Kubernetes' "Pod
/// Lifecycle", under "Container restart policy".
pub const KUBELET_BACKOFF_US: (u64, u64) = (10_000_000, 300_000_000);

/// The time in which the kubelet notices an exit, in microseconds. The first restart has no further
/// delay.
pub const KUBELET_FIRST_RESTART_US: u64 = 1_000_000;

/// The default time from SIGTERM to SIGKILL, in microseconds.
pub const STOP_TIMEOUT_US: u64 = 10_000_000;

/// The longest timeout of a program that a run waits out, in microseconds.
pub const TIMEOUT_US_MAX: u64 = 120_000_000;

/// The complete description of a run, apart from its seed and client programs.
#[derive(Clone, PartialEq, Debug)]
pub struct Plan {
    /// The scenario's name.
    pub name: String,
    /// A one-sentence description of the scenario.
    pub about: String,
    /// The servers and their settings.
    pub ensemble: Ensemble,
    /// Latencies and clock behavior in the absence of faults.
    pub environment: Environment,
    /// Number of client processes.
    pub clients: u32,
    /// The session timeout that clients request, in milliseconds.
    pub session_timeout_ms: u32,
    /// Length of the safety phase (the workload under faults), in microseconds. All faults are
    /// healed afterward.
    pub safety_us: u64,
    /// The faults. Those that are due simultaneously fire in this order.
    pub faults: Vec<Fault>,
    /// Scripted operations, which run in addition to the clients' programs.
    pub ops: Vec<ScriptedOp>,
    /// Whether faults may destroy more data than any protocol can survive
    /// (`[expect] data_loss = true`).
    pub data_loss_allowed: bool,
    /// Whether servers stay down or paused after fault injection ends, provided that a quorum
    /// remains.
    pub leave_broken: bool,
    /// One-based numbers of the clients that accept a read-only server. Empty means all clients, if
    /// the ensemble has read-only mode.
    pub read_only_clients: Vec<u32>,
    /// The bugs to inject into servers and clients.
    pub bugs: zab::InjectedBugs,
    /// The warm-up and the branch points.
    pub branching: Branching,
    /// The options of the built-in clients.
    pub client_options: ClientOptions,
    /// How programs and real servers find and reach each other.
    pub deployment: Deployment,
    /// Whether the seed preempts the threads of programs and real servers.
    pub has_random_preemptions: bool,
    /// The date at which the wall clocks start, or `None` if the scenario specifies none.
    pub start_date: Option<Date>,
    /// How a replay sees this machine's files. It is not part of the scenario format.
    pub relocation: Relocation,
    /// The grace periods of built-in clients' claims in microseconds, by resource. Only tests set it.
    pub claim_grace_us: Vec<(String, u64)>,
    /// Whether a test's code creates clients and processes, so that validation cannot know them.
    pub has_test_clients: bool,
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
    /// Whether the default file system is [`FileSystem::Posix`].
    pub directory_sync: bool,
    /// The file system of the servers' disks. `None` means ext4, unless `directory_sync` is set.
    pub file_system: Option<FileSystem>,
    /// The number of CPUs that a server sees. `None` means 2.
    pub cpus: Option<u32>,
    /// The limit that `HostOptions::watchdog_us` describes.
    pub watchdog_us: Option<u64>,
    /// The image, the settings of single servers, and the upgrade.
    pub layers: Layers,
    /// The ports on which leaders accept learners, in addition to 2888.
    pub quorum_ports: Vec<u16>,
    /// The number of voters that the servers' own configuration lists, but that do not exist.
    pub missing_voters: u8,
}

impl RealServerSettings {
    /// Returns the settings of the server with this ID, followed by those after an upgrade.
    pub fn versions(&self, id: u32) -> Vec<ProcessSettings> {
        let mut base = ProcessSettings {
            environment: self.environment.clone(),
            ..ProcessSettings::default()
        };
        match self.program.clone() {
            ServerProgram::ZooKeeper(release) => base.zookeeper = Some(release),
            ServerProgram::Command(run) => base.run = Some(run),
        }
        self.layers.versions(base, id)
    }

    /// Returns what a rollout does to the pod of the server with this ID, apart from replacing it.
    pub(crate) fn pod_change(&self, id: ServerId) -> Option<&PodChange> {
        self.layers.copies.get(&id.0.into())?.pod_change()
    }

    /// Whether servers of different releases may run, at the same time or one after the other.
    pub(crate) fn mixes_versions(&self) -> bool {
        let differs =
            |it: &ProcessSettings| it.image.is_some() || it.zookeeper.is_some() || it.run.is_some();
        self.layers.upgrade.is_some() || self.layers.copies.values().any(differs)
    }

    /// Returns the versions of the first server, and of each server that has its own settings.
    pub fn all_versions(&self) -> Vec<ProcessSettings> {
        let others = self.layers.copies.keys().filter(|id| **id != 1);
        [&1].into_iter()
            .chain(others)
            .flat_map(|id| self.versions(*id))
            .collect()
    }

    /// Returns the file system of the servers' disks.
    pub fn selected_file_system(&self) -> FileSystem {
        select_file_system(self.file_system, self.directory_sync)
    }

    /// Returns the value of ZooKeeper's system property `zookeeper.NAME`. A line of `configuration`
    /// overrides a `-D` option of the command, which overrides one in the environment.
    pub fn property(&self, name: &str) -> Option<&str> {
        let prefix = format!("-Dzookeeper.{name}=");
        let arguments = match &self.program {
            ServerProgram::Command(arguments) => &arguments[..],
            ServerProgram::ZooKeeper(_) => &[],
        };
        let of_copies = self.layers.copies.values().flat_map(|it| &it.environment);
        let texts = self
            .environment
            .iter()
            .chain(of_copies)
            .map(|(_, it)| it)
            .chain(arguments);
        let mut options = texts.flat_map(|text| text.split_whitespace()).rev();
        let configured = self.configuration.get(name).map(|value| value.trim());
        configured.or_else(|| options.find_map(|option| option.strip_prefix(&prefix)))
    }

    /// Returns the default settings for `program`.
    pub fn new(program: ServerProgram) -> RealServerSettings {
        RealServerSettings {
            program,
            environment: Vec::new(),
            configuration: BTreeMap::new(),
            speaks_zab: true,
            layers: Layers::default(),
            quorum_ports: Vec::new(),
            missing_voters: 0,
            directory_sync: false,
            file_system: None,
            cpus: None,
            watchdog_us: None,
        }
    }
}

/// The program that a real server runs.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ServerProgram {
    /// Apache ZooKeeper, given as the directory of an unpacked release, a class path, or the
    /// version number of an installed release.
    ZooKeeper(String),
    /// A command and its arguments, with placeholders such as `{configuration}`.
    Command(Vec<String>),
}

/// The start of the label of a fault that a test's code injects.
pub(crate) const TEST_FAULT_PREFIX: &str = "test-";

/// Limit on the virtual time of a test's body, in microseconds. A body that exceeds it is stuck.
pub(crate) const TEST_US_MAX: u64 = 3_600_000_000;

/// Returns the address in madsim's network of the test's process with this index.
pub(crate) fn process_address(index: usize) -> std::net::Ipv4Addr {
    std::net::Ipv4Addr::new(10, 77, (index / 250) as u8, 1 + (index % 250) as u8)
}

/// A fault: an action, its trigger and its duration.
#[derive(Clone, PartialEq, Debug)]
pub struct Fault {
    /// The fault's name in reports, from the scenario or generated (`random-17`).
    pub label: String,
    /// The condition that fires the fault.
    pub trigger: Trigger,
    /// The effect of the fault.
    pub action: Action,
    /// The duration in microseconds. `None` means until the end of the safety phase, or permanently
    /// if the fault cannot be undone. After a crash with `None`, the server restarts automatically.
    pub lasts_us: Option<u64>,
    /// Whether zabsim generated the fault. A scripted fault that never fires is reported, but a
    /// generated one is not.
    pub generated: bool,
    /// The kind of aimed fault that this one is or belongs to, such as `lose-reply`, if any.
    pub aim: Option<&'static str>,
}

/// The condition that fires a fault.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Trigger {
    /// Fires at a fixed virtual time.
    At(Time),
    /// Fires at the `nth` matching protocol event.
    On {
        /// The events to count.
        event: EventPattern,
        /// The occurrence at which to fire, starting at 1.
        nth: u32,
        /// Events before this time are not counted.
        not_before: Time,
        /// The label of a fault that must fire before counting starts, or `None` for no dependency.
        after: Option<String>,
    },
    /// Fires a fixed time after another fault.
    After {
        /// The other fault's label.
        label: String,
        /// The delay after the other fault fires, in microseconds.
        delay_us: u64,
    },
}

impl Trigger {
    /// Returns the label of the fault that must fire first, or `None` if there is no such fault.
    pub fn predecessor(&self) -> Option<&str> {
        match self {
            Trigger::At(_) => None,
            Trigger::On { after, .. } => after.as_deref(),
            Trigger::After { label, .. } => Some(label),
        }
    }

    /// Returns a suffix for the fault's description that names the trigger's site, if it has one.
    pub(crate) fn describe_site(&self) -> Option<String> {
        let Trigger::On { event, .. } = self else {
            return None;
        };
        let EventPattern::Site { site, .. } = event else {
            return None;
        };
        let order = if event.is_before() { "before" } else { "after" };
        Some(format!(", {order} {site}"))
    }

    /// Returns the label of [`Self::predecessor`] for editing.
    pub fn predecessor_mut(&mut self) -> Option<&mut String> {
        match self {
            Trigger::At(_) => None,
            Trigger::On { after, .. } => after.as_mut(),
            Trigger::After { label, .. } => Some(label),
        }
    }

    /// Returns the time at which the trigger fires or starts to count events, disregarding its
    /// predecessor. Returns `None` for [`Trigger::After`], which has no time of its own.
    pub fn start_time(&self) -> Option<Time> {
        match self {
            Trigger::At(at) | Trigger::On { not_before: at, .. } => Some(*at),
            Trigger::After { .. } => None,
        }
    }
}

/// A pattern for protocol events. Optional fields restrict the match, and `None` matches anything.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum EventPattern {
    /// A server sends a message. Names are ZooKeeper's packet types (`zab::Message::name`).
    Send {
        /// The packet type.
        message: String,
        /// The sender, or `None` for any.
        from: Option<Target>,
        /// The receiver, or `None` for any.
        to: Option<Target>,
    },
    /// A server is about to receive a message.
    Receive {
        /// The packet type.
        message: String,
        /// The sender, or `None` for any.
        from: Option<Target>,
        /// The receiver, or `None` for any.
        to: Option<Target>,
    },
    /// A server submits a disk operation.
    Disk {
        /// The operation: `append`, `sync`, `replace`, `rename`, `truncate`, `delete`, `list` or
        /// `read`.
        op: String,
        /// A prefix of the file name, or `None` for any file.
        file: Option<String>,
        /// The server that submits the operation, or `None` for any.
        at: Option<Target>,
    },
    /// A server emits a note (a named event) or reaches a coverage mark (a named, rarely executed
    /// code path).
    Note {
        /// The name of a mark, or of a variant of `zab::Note` or `zabsim_server::Note` in
        /// kebab-case, such as `sync-chosen`.
        note: String,
        /// The server that emits the note, or `None` for any.
        at: Option<Target>,
    },
    /// A client receives a response.
    Reply {
        /// The one-based client number, or `None` for any.
        client: Option<u32>,
    },
    /// A client receives a watch notification.
    Notified {
        /// The one-based client number, or `None` for any.
        client: Option<u32>,
    },
    /// A program reaches a site: a request, a notification, a claim, a file operation or a send.
    Site {
        /// The site's name, such as `create /locks/*`.
        site: String,
        /// Whether the fault fires before a request or data is sent, instead of afterward.
        is_before: bool,
        /// The programs, or `None` for any.
        at: Option<Target>,
    },
}

impl EventPattern {
    /// Whether the pattern is a site at which the fault precedes the step.
    pub fn is_before(&self) -> bool {
        matches!(self, EventPattern::Site { is_before, .. } if *is_before)
    }
}

/// The servers that a fault affects. Targets are resolved when the fault fires.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Target {
    /// The server with this ID.
    Server(ServerId),
    /// The established leader with the highest epoch, or else the prospective leader.
    Leader,
    /// An established leader that has not stepped down although a higher epoch has a leader.
    Deposed,
    /// The nth follower in ID order, starting at 1.
    Follower(u8),
    /// A random server other than the leader.
    AnyFollower,
    /// The nth observer in ID order, starting at 1.
    Observer(u8),
    /// A learner that is being synchronized.
    Learner,
    /// The sender of the triggering event, or the server where it occurred.
    Sender,
    /// The receiver of the triggering event.
    Receiver,
    /// A quorum of voters that includes the leader.
    Majority,
    /// The voters that are not in `Majority`.
    Minority,
    /// All servers.
    All,
    /// All servers that the other groups of a partition do not name.
    Rest,
    /// This many servers, chosen with the fault's own random stream.
    Random(u8),
    /// The union of several targets.
    Several(Vec<Target>),
    /// The hosts of programs, or all servers without the programs.
    Hosts(HostTarget),
}

/// A client operation that the plan schedules explicitly.
#[derive(Clone, PartialEq, Debug)]
pub struct ScriptedOp {
    /// The one-based number of the client that submits the operation.
    pub client: u32,
    /// When the client submits the operation.
    pub at: Trigger,
    /// The operation to submit.
    pub op: Op,
}

/// The first call ID of scripted operations. It is far above the IDs of a client program's own
/// calls.
pub(crate) const FIRST_SCRIPTED_CALL: u64 = 1 << 32;

/// Returns the client-local call ID of the operation at index `op` of [`Plan::ops`].
pub fn scripted_call(op: usize) -> CallId {
    CallId(FIRST_SCRIPTED_CALL + op as u64)
}

/// Returns the ID of a client's call in the history, which is unique across clients. The low 40
/// bits hold the client-local ID, and the higher bits hold the client's number.
pub fn history_id(client: u32, call: CallId) -> CallId {
    CallId(u64::from(client) << 40 | call.0)
}

impl Plan {
    /// Whether the servers and their data are intact once the faults have ended.
    pub fn heals_completely(&self) -> bool {
        !self.leave_broken && !self.data_loss_allowed
    }

    /// Returns the history call ID of the scripted operation at the zero-based index `op`. Use it
    /// to look up the operation's outcome.
    ///
    /// # Panics
    /// Panics if `op` is out of range.
    pub fn op_call(&self, op: usize) -> CallId {
        history_id(self.ops[op].client, scripted_call(op))
    }

    /// Returns the default plan for `voters` servers and `clients` clients: 30 s without faults.
    pub fn of(voters: u8, clients: u32) -> Plan {
        Plan {
            name: "plain".to_string(),
            about: String::new(),
            ensemble: Ensemble::of(voters),
            environment: Environment::default(),
            clients,
            session_timeout_ms: 6_000,
            safety_us: 30_000_000,
            faults: Vec::new(),
            ops: Vec::new(),
            data_loss_allowed: false,
            leave_broken: false,
            read_only_clients: Vec::new(),
            bugs: zab::InjectedBugs::NONE,
            branching: Branching::default(),
            client_options: ClientOptions::default(),
            deployment: Deployment::default(),
            has_random_preemptions: true,
            start_date: None,
            relocation: Default::default(),
            claim_grace_us: Vec::new(),
            has_test_clients: false,
        }
    }

    /// Returns the hosts' wall clock at time zero, in microseconds since the Unix epoch.
    pub fn start_date_us(&self) -> u64 {
        self.start_date.unwrap_or(Date::DEFAULT).0
    }

    /// Whether the client with this one-based number accepts a read-only server.
    pub(crate) fn is_read_only(&self, client: u32) -> bool {
        let named = &self.read_only_clients;
        self.ensemble.read_only_mode && (named.is_empty() || named.contains(&client))
    }

    /// Enables reconfiguration if the plan asks for that, has a reconfig operation or fault, or has
    /// servers that start outside the configuration (`Ensemble::joiners`).
    pub(crate) fn with_first_configuration(mut self) -> Plan {
        let reconfigures = |it: &Fault| matches!(it.action, Action::Reconfig { .. });
        let has_operator = self.ensemble.real_servers.is_none()
            && (self.ensemble.reconfig_enabled || self.faults.iter().any(reconfigures));
        if has_operator {
            (self.ensemble.rules.super_digest).get_or_insert_with(|| OPERATOR_DIGEST.into());
        }
        let has_reconfig_op = self
            .ops
            .iter()
            .any(|op| matches!(op.op, Op::Reconfig { .. }));
        match has_operator || has_reconfig_op || self.ensemble.joiners > 0 {
            true => self.reconfigurable(),
            false => self,
        }
    }

    /// Enables reconfiguration for clients that have write access to the configuration node.
    pub fn reconfigurable(mut self) -> Plan {
        if self.ensemble.rules.first_configuration.is_none() {
            let mut text = self.first_members();
            if self.ensemble.real_servers.is_some() {
                text = text.replace("version=0", &format!("version={FIRST_REAL_VERSION:x}"));
            }
            self.ensemble.rules.first_configuration = Some(text.into());
        }
        self
    }

    /// Returns the initial membership in the format of the configuration node.
    pub fn first_members(&self) -> String {
        zabsim_server::first_configuration(&quorum_config(self))
    }

    /// Moves each operation's event trigger to a new `Mark` fault, which has no effect, and makes
    /// the operation wait for that fault. The fault injector then counts the events, and reports a
    /// trigger that never fires.
    pub(crate) fn with_ops_marked(mut self) -> Plan {
        for (index, op) in self.ops.iter_mut().enumerate() {
            if let Trigger::On { .. } = op.at {
                let label = format!("op-{}", index + 1);
                let after = Trigger::After {
                    label: label.clone(),
                    delay_us: 0,
                };
                self.faults.push(Fault {
                    label,
                    trigger: std::mem::replace(&mut op.at, after),
                    action: Action::Mark,
                    lasts_us: None,
                    generated: false,
                    aim: None,
                });
            }
        }
        self
    }
}

/// Returns the plan's initial quorum configuration.
pub(crate) fn quorum_config(plan: &Plan) -> QuorumConfig {
    let ensemble = &plan.ensemble;
    let peer = |id: ServerId| zab::PeerId(id.0);
    let voters: BTreeSet<zab::PeerId> = (1..=ensemble.voters).map(zab::PeerId).compact_collect();
    let observers = (ensemble.voters + 1..=ensemble.voters + ensemble.observers)
        .map(zab::PeerId)
        .compact_collect();
    let rule = if ensemble.groups.is_empty() && ensemble.weights.is_empty() {
        QuorumRule::Majority
    } else {
        let groups = match ensemble.groups.is_empty() {
            true => vec![voters.clone()],
            false => ensemble
                .groups
                .iter()
                .map(|group| group.iter().copied().map(peer).compact_collect())
                .collect(),
        };
        let weights = ensemble
            .weights
            .iter()
            .map(|(&id, &weight)| (peer(id), weight))
            .compact_collect();
        QuorumRule::Hierarchical { groups, weights }
    };
    QuorumConfig {
        voters,
        observers,
        rule,
    }
}

/// Returns the file system that a host's settings select. `directory_sync` is the older way to
/// select [`FileSystem::Posix`].
pub fn select_file_system(named: Option<FileSystem>, directory_sync: bool) -> FileSystem {
    named.unwrap_or(match directory_sync {
        true => FileSystem::Posix,
        false => FileSystem::Ext4,
    })
}
