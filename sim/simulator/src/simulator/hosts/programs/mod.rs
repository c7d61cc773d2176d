//! The state of the scenario's unmodified programs: their provisioning, supervision and observed
//! behavior. Each copy of a program runs on its own simulated machine, a *host*.

mod claims;
mod connections;
mod launch;
mod line_buffers;
mod output_filter;
mod placeholders;
mod security;
mod taps;
mod traffic;

pub(crate) use launch::{configure, program_host, provision, update_address};
pub(crate) use placeholders::Placeholders;
pub(crate) use security::load_security;
pub(crate) use taps::{Tap, add_probes, log_streams, tap_files};

use super::zookeeper::EnsembleConnection;
use crate::environment::external::{ConnectionId, ProgramEnd};
use crate::spec::programs::{ProgramSpec, plain_line, regex};
use crate::spec::{HostOptions, ProcessSettings, ProgramKind, Readiness, RestartPolicy, streams};
use regex::Regex;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use zabsim_collections::Lookup;
use zabsim_machine::internal::HostId;
use zabsim_machine::internal::Stream;
use zabsim_types::Time;

/// The length of a start slot, in microseconds. Each copy gets its own slot and starts in the first
/// half of it. No two copies therefore start in the same millisecond, so random generators that are
/// seeded from the clock differ between copies.
const STAGGER_US: u64 = 2_000;

/// The default of `start_timeout`, in microseconds.
pub(crate) const START_TIMEOUT_US: u64 = 120_000_000;

/// The programs of a run.
#[derive(Default)]
pub(crate) struct Programs {
    pub(crate) specs: Vec<ProgramSpec>,
    /// The copies of all programs, in the order of their hosts.
    pub(crate) units: Vec<Unit>,
    /// For each program that is still starting, the number of copies that have never been ready.
    pub(crate) unready: Lookup<String, u32>,
    /// Whether a program has failed to become ready, so that the run cannot begin.
    pub(crate) has_failed_to_start: bool,
    /// The number of copies that have exited and will not restart.
    pub(crate) exited: usize,
    /// The rolling restarts in progress, by the ID of their fault injection.
    pub(crate) rolling_restarts: BTreeMap<u32, RollingRestart>,
    /// The host and socket number of each connection to the ensemble.
    pub(crate) sockets: Lookup<ConnectionId, (HostId, u32)>,
    /// The host and number of each socket on which a fault delays the response to a FIN or to one
    /// of ZooKeeper's four-letter admin commands.
    pub(crate) delayed_responses: BTreeSet<(HostId, u32)>,
    /// The connections that the programs have opened to other hosts.
    pub(crate) peer_connections: connections::PeerConnections,
    /// Whether the event queue holds an `Event::DeliverToPrograms`.
    pub(crate) is_delivery_scheduled: bool,
}

/// The progress of one `restart` fault.
#[derive(Default)]
pub(crate) struct RollingRestart {
    /// The host that is restarting, if any. It must be ready before the next host stops.
    pub(crate) current: Option<HostId>,
    /// The hosts that have yet to restart, in order.
    pub(crate) queue: VecDeque<HostId>,
    /// Whether the hosts restart with their `upgrade` settings. `None` keeps their current ones.
    pub(crate) upgrades: Option<bool>,
}

/// A stage in the life of one copy of a program.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Phase {
    /// The copy waits for the programs in its `after` option to be ready.
    Waiting,
    /// The copy's setup command is running.
    SettingUp,
    Running,
    /// The copy has received SIGTERM, and is killed at this time.
    Stopping(Time),
    /// The copy has exited, and restarts at this time.
    Backoff(Time),
    /// A fault has crashed the copy. It restarts when all such faults have ended.
    Crashed,
    /// The copy has exited and will not restart.
    Exited,
}

/// One supervised copy of a program, like a unit in systemd.
pub(crate) struct Unit {
    /// The program's index in `Programs::specs`.
    pub(crate) spec: usize,
    /// The copy's one-based number.
    pub(crate) index: u32,
    pub(crate) options: Arc<HostOptions>,
    /// The copy's settings, followed by those after an upgrade if there is one.
    pub(crate) versions: Vec<ProcessSettings>,
    /// The last line that a failed health check printed.
    pub(crate) health_output: String,
    pub(crate) phase: Phase,
    /// Whether the copy's files are in place and its setup command has succeeded.
    pub(crate) is_set_up: bool,
    /// Whether the host has changed its address since its files were rendered.
    pub(crate) has_moved: bool,
    /// Whether the copy is ready now.
    pub(crate) is_ready: bool,
    /// Whether the copy has been ready at any time in the run.
    pub(crate) has_been_ready: bool,
    /// Whether the copy is a job that other programs wait for. Such a job is ready once it
    /// succeeds.
    pub(crate) is_awaited_job: bool,
    /// The time by which the copy must be ready for the first time, or `None` if no such deadline
    /// is pending.
    pub(crate) ready_by: Option<Time>,
    /// The delay between a start and the first instruction, in microseconds.
    pub(crate) stagger_us: u64,
    /// The number of times that the copy has failed since all faults ended, and after
    /// `excused_until`.
    pub(crate) late_failures: u32,
    /// The time by which the sessions that faults left behind have expired, or zero.
    pub(crate) excused_until: Time,
    /// The time of the copy's latest start.
    pub(crate) started_at: Time,
    /// The time until which the copy must keep running to show that its last failure does not
    /// recur.
    pub(crate) probation_until: Time,
    /// Whether the copy is a service that has not been ready since the recovery period ended. That
    /// period is the time allowed for recovery after all faults have ended.
    pub(crate) is_overdue: bool,
    /// The numbers of lines and of bytes of assertion SDK output, history and poll results so far,
    /// counted to enforce a limit.
    pub(crate) tapped: (usize, usize),
    pub(crate) output_filter: output_filter::OutputFilter,
    pub(crate) line_buffers: line_buffers::LineBuffers,
    pub(crate) claims: claims::ClaimReader,
    /// The copy's connections to the ensemble, by socket number.
    pub(crate) connections: BTreeMap<u32, EnsembleConnection>,
    /// The accounts and certificates for those connections.
    pub(crate) security: zabsim_security::Security,
    pub(crate) traffic: traffic::Traffic,
    /// The faults that the copy's file operations have triggered, by index in the plan, each with
    /// the number of effects that precede it.
    pub(crate) triggered: Vec<(usize, u32)>,
    /// Whether a fault has fired at a site, and must take effect before the copy's next effect.
    pub(crate) has_site_fault: bool,
    /// The `bit_rot` faults that take effect at the next start, by index in the plan.
    pub(crate) bit_rot: Vec<usize>,
    /// The warnings that were already reported.
    pub(crate) warnings: BTreeSet<String>,
    /// The start and the description of the processes' current deadlock, if they have one.
    pub(crate) deadlock: Option<(Time, String)>,
    /// The warnings to report at the end of the run.
    pub(crate) late_warnings: Vec<String>,
    /// The pattern of the output line that signals readiness, or `None` if no line does.
    ready_line: Option<Regex>,
    /// The delay before a restart in microseconds, or `None` if the copy does not restart after it
    /// exits.
    restart_us: Option<u64>,
}

impl Programs {
    /// Creates the state of every copy. The `seed` determines the order in which they start.
    pub(crate) fn new(specs: Vec<ProgramSpec>, seed: u64) -> Programs {
        let options: Vec<_> = specs
            .iter()
            .map(|spec| Arc::new(spec.host.clone()))
            .collect();
        let awaited: BTreeSet<&String> = options.iter().flat_map(|host| &host.after).collect();
        let claims = specs
            .iter()
            .zip(&options)
            .flat_map(|(spec, host)| spec.claims.iter().zip(&host.claims));
        let overlapping = claims
            .filter(|(_, options)| options.allows_overlap())
            .map(|(claim, _)| claim.what.as_deref())
            .collect();
        let mut units = Vec::new();
        let mut stream = Stream::new(seed, streams::PROGRAM_START, 0);
        let mut slots: Vec<u64> =
            (0..specs.iter().map(|spec| u64::from(spec.copies)).sum()).collect();
        stream.shuffle(&mut slots);
        let mut slots = slots.into_iter();
        for (number, (spec, options)) in specs.iter().zip(&options).enumerate() {
            let ready_line = match &options.ready {
                Some(Readiness::Line(pattern)) => Some(regex(pattern)),
                _ => None,
            };
            let output_filter = output_filter::OutputFilter::new(spec, &specs, ready_line.as_ref());
            units.extend((1..=spec.copies).zip(&mut slots).map(|(index, slot)| Unit {
                spec: number,
                index,
                options: options.clone(),
                versions: spec.versions(index),
                health_output: String::new(),
                phase: Phase::Waiting,
                is_set_up: false,
                has_moved: false,
                is_ready: false,
                has_been_ready: false,
                is_awaited_job: options.kind == Some(ProgramKind::Job)
                    && options.ready.is_none()
                    && awaited.contains(&spec.name),
                ready_by: None,
                stagger_us: slot * STAGGER_US + stream.below(STAGGER_US / 2),
                late_failures: 0,
                excused_until: Time::ZERO,
                triggered: Vec::new(),
                has_site_fault: false,
                bit_rot: Vec::new(),
                started_at: Time::ZERO,
                probation_until: Time::ZERO,
                is_overdue: false,
                tapped: (0, 0),
                output_filter: output_filter.clone(),
                line_buffers: line_buffers::LineBuffers::default(),
                claims: claims::ClaimReader::new(&spec.claims, options, &overlapping),
                connections: BTreeMap::new(),
                security: zabsim_security::Security::default(),
                traffic: traffic::Traffic::default(),
                warnings: BTreeSet::new(),
                deadlock: None,
                late_warnings: Vec::new(),
                ready_line: ready_line.clone(),
                restart_us: spec.restart_us,
            }));
        }
        let unready = specs
            .iter()
            .zip(&options)
            .filter(|(_, host)| host.kind != Some(ProgramKind::Check))
            .map(|(spec, _)| (spec.name.clone(), spec.copies))
            .collect();
        Programs {
            specs,
            units,
            unready,
            ..Programs::default()
        }
    }
}

impl Unit {
    /// Returns the copy's next deadline: a kill, a restart or the start timeout. Returns `None` if
    /// there is none.
    pub(crate) fn next_at(&self) -> Option<Time> {
        let timer = match self.phase {
            Phase::Stopping(at) | Phase::Backoff(at) => Some(at),
            _ => None,
        };
        timer.into_iter().chain(self.ready_by).min()
    }

    pub(crate) fn has_process(&self) -> bool {
        matches!(
            self.phase,
            Phase::SettingUp | Phase::Running | Phase::Stopping(_)
        )
    }

    /// Whether the program is starting, and `line` shows that it is ready.
    pub(crate) fn is_ready_line(&self, line: &str) -> bool {
        let pattern = self
            .ready_line
            .as_ref()
            .filter(|_| !self.is_ready && self.phase == Phase::Running);
        pattern.is_some_and(|pattern| pattern.is_match(&plain_line(line)))
    }

    /// Returns the delay before the restart that follows `end`, or `None` if there is no restart.
    pub(crate) fn restart_delay_us(&self, end: &ProgramEnd) -> Option<u64> {
        use RestartPolicy::{Always, Failure, Success};
        let restarts = match (end, self.options.restart_on) {
            (ProgramEnd::Failed(_) | ProgramEnd::Hung(_), _) => false,
            // A `restart` fault stopped the copy, so it restarts immediately.
            _ if matches!(self.phase, Phase::Stopping(_)) => return Some(0),
            (ProgramEnd::Exited(0), policy) => matches!(policy, Always | Success),
            (ProgramEnd::Exited(_), policy) => matches!(policy, Always | Failure),
            (ProgramEnd::Killed(_), policy) => policy != Success,
        };
        self.restart_us.filter(|_| restarts)
    }
}
