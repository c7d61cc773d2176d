//! Lists the events of the programs in a run: faults, lost sessions, requests and output.

use crate::record::activity::path_shape;
use std::collections::BTreeMap;
use zabsim_engine::internal::environment::external::{ExternalInput, ProgramEvent, RecordedInputs};
use zabsim_engine::internal::environment::host_event::{HostEvent, HostOrder};
use zabsim_engine::internal::spec::Unsynced;
use zabsim_engine::internal::spec::lines::{is_progress_report, plain_line};
use zabsim_types::internal::normalized;
use zabsim_types::internal::run::{RunReport, Topic};
use zabsim_types::recording::ProgramLane;
use zabsim_types::text::short;
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{HistoryEvent, HistoryKind, Op, ProgramId, SessionChange, SessionId, Time};

/// The maximum number of characters of a line that identify it.
const LINE_CHARS_MAX: usize = 100;

/// The time after a reconnection in which a client may still be restoring its watches and
/// credentials, in microseconds.
const RECONNECTION_US: u64 = 500_000;

/// The kinds of events, the most telling first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Kind {
    DiskDamage,
    PowerLoss,
    Crash,
    Shutdown,
    Pause,
    Expiry,
    NoReply,
    Disconnection,
    ClockJump,
    Restart,
    OtherHostFault,
    /// A fault of some kind, whatever its target.
    Fault,
    ErrorReply,
    Line,
    Request,
}

/// The occurrences of one circumstance on one host.
#[derive(Clone, Debug)]
pub(super) struct Event {
    pub(super) kind: Kind,
    /// The shape of a request's path, or the normalized text of a line. Empty for other kinds.
    pub(super) subject: String,
    /// The start and the end of each occurrence.
    pub(super) periods: Vec<(Time, Time)>,
}

impl Event {
    /// Returns the time between `at` and the nearest occurrence, in microseconds.
    pub(super) fn distance_us(&self, at: Time) -> u64 {
        let distances = self
            .periods
            .iter()
            .map(|it| it.0.since(at).max(at.since(it.1)));
        distances.min().unwrap_or(u64::MAX)
    }
}

/// One copy of a program.
#[derive(Clone, Debug)]
pub(super) struct Host {
    pub(super) name: String,
    pub(super) program: String,
    /// The times at which its processes ended.
    stops: Vec<Time>,
}

/// The events of a run.
#[derive(Clone, Debug, Default)]
pub(super) struct Events {
    pub(super) hosts: Vec<Host>,
    /// The events, by the index of their host and their text. A fault's kind has no host.
    pub(super) all: BTreeMap<(Option<usize>, String), Event>,
    /// The time at which the programs were stopped.
    end: Time,
}

/// The recorded data of a run with programs.
pub(crate) struct RecordedRun<'a> {
    pub(crate) report: &'a RunReport,
    pub(crate) history: &'a [HistoryEvent],
    pub(crate) inputs: &'a RecordedInputs,
    pub(crate) lanes: &'a [ProgramLane],
    /// The instructions that faults gave to the hosts.
    pub(crate) orders: &'a [(Time, ProgramId, HostOrder)],
}

impl Events {
    pub(super) fn of(run: &RecordedRun<'_>) -> Events {
        let host = |lane: &ProgramLane| Host {
            name: lane.name.clone(),
            program: lane.name.clone(),
            stops: Vec::new(),
        };
        let mut events = Events {
            hosts: run.lanes.iter().map(host).collect(),
            all: BTreeMap::new(),
            end: run.inputs.end,
        };
        events.add_inputs(run.inputs);
        events.add_orders(run.orders);
        events.add_history(run);
        for fault in run.report.faults.iter().filter(|it| it.kind != "end") {
            // The kinds of crashes differ only in what the disk loses.
            let is_crash = fault.kind.starts_with("crash-");
            let kind = if is_crash { "crash" } else { &fault.kind };
            let at = Time::from_ms(fault.at_ms);
            let text = format!("the fault {kind} fired");
            events.insert((None, text), Kind::Fault, (at, at));
        }
        events
    }

    fn insert(
        &mut self,
        key: (Option<usize>, String),
        kind: Kind,
        period: (Time, Time),
    ) -> &mut Event {
        let event = self.all.entry(key).or_insert(Event {
            kind,
            subject: String::new(),
            periods: Vec::new(),
        });
        event.periods.push(period);
        event
    }

    /// Adds an event. `predicate` follows the name of the host's program.
    fn add(
        &mut self,
        host: usize,
        kind: Kind,
        predicate: &str,
        period: (Time, Time),
    ) -> &mut Event {
        let text = format!("{} {predicate}", self.hosts[host].program);
        self.insert((Some(host), text), kind, period)
    }

    fn add_inputs(&mut self, inputs: &RecordedInputs) {
        let mut have_faults_ended = false;
        for (at, input) in &inputs.inputs {
            have_faults_ended |= matches!(input, ExternalInput::Heal);
            let ExternalInput::Program(id, event) = input else {
                continue;
            };
            let (index, now) = (id.0 as usize - 1, (*at, *at));
            let Some(host) = self.hosts.get_mut(index) else {
                continue;
            };
            match event {
                ProgramEvent::Host(HostEvent::Declared { program, .. }) => {
                    host.program.clone_from(program)
                }
                ProgramEvent::Stops(_) | ProgramEvent::Ends(_) => host.stops.push(*at),
                ProgramEvent::Starts(_) if !host.stops.is_empty() => {
                    self.add(index, Kind::Restart, "restarted", now);
                }
                // Later stops are the teardown, or follow a failed probe.
                ProgramEvent::Host(HostEvent::Terminating | HostEvent::Stopping(_))
                    if !have_faults_ended =>
                {
                    self.add(index, Kind::Shutdown, "was shut down", now);
                }
                ProgramEvent::Host(HostEvent::ProbeFailed { probe, .. }) => {
                    self.add(
                        index,
                        Kind::Shutdown,
                        &format!("failed its {probe} probe"),
                        now,
                    );
                }
                ProgramEvent::Host(HostEvent::Upgraded(true)) => {
                    self.add(index, Kind::Crash, "was upgraded", now);
                }
                ProgramEvent::Prints(line) | ProgramEvent::PrintsError(line) => {
                    let text = short(normalized(&plain_line(line)), LINE_CHARS_MAX);
                    if text.contains(char::is_alphabetic) && !is_progress_report(line) {
                        let predicate = format!("printed '{text}'");
                        self.add(index, Kind::Line, &predicate, now).subject = text;
                    }
                }
                _ => {}
            }
        }
    }

    fn add_orders(&mut self, orders: &[(Time, ProgramId, HostOrder)]) {
        for (position, (at, id, order)) in orders.iter().enumerate() {
            let (kind, predicate) = match order {
                HostOrder::Wipe => (Kind::DiskDamage, "lost its disk"),
                HostOrder::FillDisk { .. } => (Kind::DiskDamage, "had a full disk"),
                HostOrder::FailNextSync => (Kind::DiskDamage, "had an fsync error"),
                HostOrder::BitRot { .. } | HostOrder::BadRead => {
                    (Kind::DiskDamage, "had corrupted data")
                }
                HostOrder::Crash(Unsynced::Kept) => (Kind::Crash, "was killed"),
                HostOrder::Crash(_) => (Kind::PowerLoss, "lost power"),
                HostOrder::Pause => (Kind::Pause, "was paused"),
                HostOrder::MoveClock(_) => (Kind::ClockJump, "had a clock jump"),
                HostOrder::FailNextSend => (Kind::Disconnection, "had a failed send"),
                HostOrder::SlowDisk { .. } => (Kind::OtherHostFault, "had a slow disk"),
                HostOrder::NewAddress => (Kind::OtherHostFault, "got a new address"),
                _ => continue,
            };
            let mut later = orders[position..].iter().filter(|it| it.1 == *id);
            let until = match order {
                HostOrder::Pause => {
                    (later.find(|it| it.2 == HostOrder::Resume)).map_or(self.end, |it| it.0)
                }
                _ => *at,
            };
            self.add(id.0 as usize - 1, kind, predicate, (*at, until));
        }
    }

    /// Adds the requests, lost connections and expiries, except those of a process that had ended.
    fn add_history(&mut self, run: &RecordedRun<'_>) {
        let mut hosts = BTreeMap::new();
        for (host, lane) in run.lanes.iter().enumerate() {
            hosts.extend(lane.clients.iter().map(|client| (*client, host)));
        }
        // The host of each session, and the time at which its process ended or closed it.
        let mut sessions = BTreeMap::<SessionId, (usize, Time)>::new();
        let (mut requests, mut disconnected) = (BTreeMap::new(), BTreeMap::new());
        let mut reconnected = BTreeMap::new();
        let lost = |events: &mut Events, host, period| {
            events.add(host, Kind::Disconnection, "lost its connection", period);
        };
        for event in run
            .history
            .iter()
            .filter(|it| it.session != SessionId::NONE)
        {
            let (Some(&host), at) = (hosts.get(&event.process), event.time) else {
                continue;
            };
            let (_, ends) = sessions.entry(event.session).or_insert_with(|| {
                let stop = self.hosts[host].stops.iter().find(|it| **it >= at);
                (host, stop.copied().unwrap_or(self.end))
            });
            let (id, kind, outcome) = match &event.kind {
                _ if at >= *ends => continue,
                HistoryKind::Invoke { id, request } => {
                    if *request == Op::CloseSession {
                        *ends = at;
                    }
                    requests.insert(*id, request);
                    continue;
                }
                HistoryKind::Session { change } => {
                    match change {
                        SessionChange::Disconnected => {
                            disconnected.entry(host).or_insert(at);
                            let since = reconnected.remove(&event.session);
                            if since.is_some_and(|it| at.since(it) <= RECONNECTION_US) {
                                let predicate = "lost its connection just after reconnecting";
                                self.add(host, Kind::Disconnection, predicate, (at, at));
                            }
                        }
                        SessionChange::Expired => self.add_expiry(host, at),
                        SessionChange::Connected { .. } => {
                            if let Some(since) = disconnected.remove(&host) {
                                lost(self, host, (since, at));
                                reconnected.insert(event.session, at);
                            }
                        }
                        _ => {}
                    }
                    continue;
                }
                HistoryKind::Ok { id, .. } => (id, Kind::Request, "sent".to_string()),
                HistoryKind::Info { id, .. } => (id, Kind::NoReply, "got no reply to".into()),
                HistoryKind::Fail { id, error, .. } => {
                    (id, Kind::ErrorReply, format!("got {} for", error.name()))
                }
                _ => continue,
            };
            if let Some((name, path)) = requests.remove(id).and_then(describe_request) {
                let predicate = format!("{outcome} {name} {path}");
                self.add(host, kind, &predicate, (at, at)).subject = path;
            }
        }
        for (host, since) in disconnected {
            lost(self, host, (since, self.end));
        }
        for entry in &run.report.timeline {
            if entry.topic == Topic::Session
                && let TimelineEvent::LeaderExpiredSession { session, .. } = entry.event()
                && let Some((host, _)) = sessions.get(&session).filter(|it| entry.at < it.1)
            {
                self.add_expiry(*host, entry.at);
            }
        }
    }

    fn add_expiry(&mut self, host: usize, at: Time) {
        self.add(host, Kind::Expiry, "lost its session", (at, at));
    }
}

/// Returns the name of a request and the shape of its path, unless it has no path.
fn describe_request(request: &Op) -> Option<(String, String)> {
    let path = match request {
        Op::Multi { ops } | Op::MultiRead { ops } => ops.first()?.path()?,
        other => other.path()?,
    };
    let mut name = format!("{:?}", request.kind());
    name[..1].make_ascii_lowercase();
    Some((name, short(path_shape(path), LINE_CHARS_MAX)))
}
