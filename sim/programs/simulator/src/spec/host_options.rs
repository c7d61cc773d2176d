//! The settings of a program's host (its simulated machine): files, start order, supervision and
//! volumes.

use super::deliberate_exit::DeliberateExit;
use serde::{Deserialize, Serialize};
use std::sync::LazyLock;
use zabsim_engine::spec::hints::{Hint, HintLevel};
use zabsim_engine::spec::process::{FileSource, Layers};
use zabsim_engine::spec::{FileSystem, select_file_system};
use zabsim_properties::{ClaimOptions, Expectation, HistorySpec};

/// How each copy of a program is provisioned and supervised.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct HostOptions {
    /// Files to place in the host's directory before the first start, by relative path.
    pub files: Vec<(String, FileSource)>,
    /// A command that runs on the host before the first start, and again after a fault erases the
    /// disk.
    pub setup: Vec<String>,
    /// The programs whose copies must all be ready before this one starts.
    pub after: Vec<String>,
    /// The readiness condition. With `None`, the program is ready once it has started.
    pub ready: Option<Readiness>,
    /// The time allowed for setup and startup, in microseconds. `None` means 120 s.
    pub start_timeout_us: Option<u64>,
    /// The time from SIGTERM to SIGKILL, in microseconds. `None` means 10 s.
    pub stop_timeout_us: Option<u64>,
    /// The exits after which a program with a restart delay is restarted.
    pub restart_on: RestartPolicy,
    /// The required state of the program at the end of the run. `None` requires nothing.
    pub kind: Option<ProgramKind>,
    /// Directories that are shared with all hosts that name them. Crashes do not affect them.
    pub volumes: Vec<String>,
    /// Whether the host is exempt from all faults except those of the network.
    pub protected: bool,
    /// Whether the default file system is [`FileSystem::Posix`], on which a directory change is
    /// durable only after that directory is synced.
    pub directory_sync: bool,
    /// The file system of the host's disk. `None` means ext4, unless `directory_sync` is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file_system: Option<FileSystem>,
    /// The severity of each hint (a report of ZooKeeper misuse). The last entry for a hint applies,
    /// and a hint without an entry produces a warning.
    pub hints: Vec<(Hint, HintLevel)>,
    /// The severity of losing an inferred property, by its name or the name of its signal.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub inferred_levels: Vec<(String, HintLevel)>,
    /// The number of consecutive failures of a [`Readiness::Command`] that make a ready program
    /// unhealthy. A program that stays unhealthy fails the run. With 0, the command is not repeated
    /// after its first success.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub health_retries: u32,
    /// The pause between those repetitions, in microseconds. `None` means the command's `every_us`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub health_every_us: Option<u64>,
    /// The time after a start in which those failures do not count, in microseconds. With `None`,
    /// they do not count before the first success.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub health_start_us: Option<u64>,
    /// The TCP ports that the program publishes. If it has any and is not a job, it must not quit
    /// without ever listening.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ports: Vec<u16>,
    /// The exits that are not failures if a restart follows them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub deliberate_exits: Vec<DeliberateExit>,
    /// The user and group ID that the program sees. `None` means 1000.
    pub user: Option<u32>,
    /// The memory that one process may use, in MiB. `None` means 4,096.
    pub memory_mib: Option<u32>,
    /// The watchdog limit, in microseconds. It bounds both a thread's CPU time between two system
    /// calls and the virtual time that the program runs without blocking. `None` means 30 s,
    /// doubled until it covers the scenario's duration. It also replaces the limit of 2 s for
    /// spinning on a failing call.
    pub watchdog_us: Option<u64>,
    /// The number of CPUs that the program sees. `None` means 2.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cpus: Option<u32>,
    /// Files whose lines count as the program's output. Relative paths start in its directory.
    pub logs: Vec<String>,
    /// Requirements on the program's output and on ZooKeeper's tree.
    pub expectations: Vec<Expectation>,
    /// The model against which to check the program's own history of operations, or `None` if the
    /// program writes no history.
    pub history: Option<HistorySpec>,
    /// The options of the program's claims (its statements that it holds a resource), in the order
    /// of `ProgramSpec::claims`. A claim without an entry has the default options.
    pub claims: Vec<ClaimOptions>,
    /// The SASL accounts and TLS certificates that the servers use for this program's connections.
    #[serde(default)]
    pub security: super::SecuritySettings,
    /// The image, the settings of single copies, and the upgrade.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Layers::is_empty")]
    pub layers: Layers,
    /// Whether changes to the machine's files go to private copies, as they do by default. With
    /// `false`, the program changes real files, and a simulated crash can leave them damaged.
    #[serde(default = "yes", skip_serializing_if = "is_true")]
    pub copy_on_write: bool,
    /// Whether the program belongs to a run that 0.1 saved. A full disk then does not affect its
    /// `logs`, a late job gets no more time, and a busy wait in Python hangs.
    #[doc(hidden)]
    #[serde(skip)]
    pub has_former_rules: bool,
    /// The program whose machines this one shares, copy by copy. `None` gives each copy its own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shared_with: Option<String>,
}

impl Default for HostOptions {
    fn default() -> HostOptions {
        HostOptions {
            files: Vec::new(),
            setup: Vec::new(),
            after: Vec::new(),
            ready: None,
            start_timeout_us: None,
            stop_timeout_us: None,
            restart_on: Default::default(),
            kind: None,
            volumes: Vec::new(),
            protected: false,
            directory_sync: false,
            file_system: None,
            hints: Vec::new(),
            inferred_levels: Vec::new(),
            health_retries: 0,
            health_every_us: None,
            health_start_us: None,
            ports: Vec::new(),
            deliberate_exits: Vec::new(),
            user: None,
            memory_mib: None,
            watchdog_us: None,
            cpus: None,
            logs: Vec::new(),
            expectations: Vec::new(),
            history: None,
            claims: Vec::new(),
            security: Default::default(),
            layers: Default::default(),
            copy_on_write: true,
            has_former_rules: false,
            shared_with: None,
        }
    }
}

fn yes() -> bool {
    true
}

fn is_true(flag: &bool) -> bool {
    *flag
}

fn is_zero(number: &u32) -> bool {
    *number == 0
}

/// The condition that shows that a program has finished starting.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Readiness {
    /// The program listens on this TCP port.
    Port(u16),
    /// The program prints a line that matches this regular expression.
    Line(String),
    /// The program calls `setup_complete` of an Antithesis SDK.
    Sdk,
    /// A command succeeds on the program's host.
    Command {
        /// The executable and its arguments.
        run: Vec<String>,
        /// The pause between two attempts, in microseconds.
        every_us: u64,
        /// The time allowed for one attempt, in microseconds.
        timeout_us: u64,
    },
    /// The program exits with code 0, as a one-time setup does.
    Exit,
    /// The probes of the program's pod succeed.
    Pod,
}

/// The exits after which a program is restarted, like systemd's `Restart=`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub enum RestartPolicy {
    /// A nonzero exit code or a signal.
    #[default]
    Failure,
    /// Exit code 0.
    Success,
    /// A signal.
    Signal,
    /// Any exit.
    Always,
    /// A failure once a fault has fired, as if an operator started the program again. It gives a
    /// warning. A programming error or a crash loop still fails the run.
    Fault,
}

/// The required state of a program at the end of a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub enum ProgramKind {
    /// The program must be running and ready.
    Service,
    /// The program must have exited with code 0. Programs that start after it wait for that exit.
    Job,
    /// A protected job that verifies the final state. It starts after the faults have ended and the
    /// other programs have had time to recover.
    Check,
    /// The program generates load. It is stopped before the checks start.
    Workload,
}

impl HostOptions {
    /// Returns the options of the program's claim with this index.
    pub fn claim(&self, index: usize) -> &ClaimOptions {
        static EXCLUSIVE: LazyLock<ClaimOptions> = LazyLock::new(ClaimOptions::default);
        self.claims.get(index).unwrap_or(&EXCLUSIVE)
    }

    #[doc(hidden)]
    pub fn selected_file_system(&self) -> FileSystem {
        select_file_system(self.file_system, self.directory_sync)
    }

    /// Returns the command of each polled claim, and of the health check.
    pub(crate) fn poll_commands(&self) -> Vec<Vec<String>> {
        let polls = self.claims.iter().flat_map(|claim| &claim.poll);
        let health_check = match &self.ready {
            Some(Readiness::Command { run, .. }) => Some(run.clone()),
            _ => None,
        };
        polls
            .map(|poll| poll.command())
            .chain(health_check)
            .collect()
    }

    /// Returns the pause between the health checks of a ready program, in microseconds, or `None`
    /// if it has none.
    pub(crate) fn health_interval_us(&self) -> Option<u64> {
        match self.ready {
            Some(Readiness::Command { every_us, .. }) if self.health_retries > 0 => {
                Some(self.health_every_us.unwrap_or(every_us))
            }
            _ => None,
        }
    }

    /// Whether the host has a startup phase that faults must wait for.
    pub fn delays_faults(&self) -> bool {
        self.kind != Some(ProgramKind::Check)
            && (self.ready.is_some() || !self.setup.is_empty() || !self.after.is_empty())
    }
}
