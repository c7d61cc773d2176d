//! Lists the events of the programs in a run: faults, lost sessions, requests and output.

use super::happening::{Happening, Kind, Request};
use crate::evaluation::index::activity::path_shape;
use crate::evaluation::index::{Host, Index};
use std::collections::BTreeMap;
use zabsim_engine::environment::external::{
    CopyEvent, ExternalInput, ProgramEvent, RecordedInputs,
};
use zabsim_engine::environment::host_event::{HostEvent, HostOrder};
use zabsim_engine::run::RunOutcome;
use zabsim_engine::spec::Unsynced;
use zabsim_engine::spec::lines::{is_progress_report, plain_line};
use zabsim_types::run::Topic;
use zabsim_types::text::short;
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{HistoryKind, Op, ProgramId, SessionChange, SessionId, Time, normalized};

/// The maximum number of characters of a line that identify it.
const LINE_CHARS_MAX: usize = 100;

/// The time after a reconnection in which a client may still be restoring its watches and
/// credentials, in microseconds.
const RECONNECTION_US: u64 = 500_000;

/// An instruction that a fault gave to a host, with its time.
pub(crate) type Order = (Time, ProgramId, HostOrder);

/// The occurrences of one happening on one host.
#[derive(Clone, Debug)]
pub(super) struct Event {
    /// The index of the host, or `None` for a fault's kind.
    pub(super) host: Option<usize>,
    pub(super) happening: Happening,
    pub(super) kind: Kind,
    pub(super) text: String,
    /// The start and the end of each occurrence.
    pub(super) periods: Vec<(Time, Time)>,
}

impl Event {
    /// Returns the start of the first occurrence.
    pub(super) fn first(&self) -> Time {
        self.periods[0].0
    }

    /// Iterates over the occurrences that had begun by `at`.
    pub(super) fn until(&self, at: Time) -> impl DoubleEndedIterator<Item = (Time, Time)> {
        self.periods
            .iter()
            .copied()
            .filter(move |(start, _)| *start <= at)
    }

    /// Returns the time between `at` and the nearest occurrence, in microseconds.
    pub(super) fn distance_us(&self, at: Time) -> u64 {
        let distances =
            (self.periods.iter()).map(|(start, end)| start.since(at).max(at.since(*end)));
        distances.min().unwrap_or(u64::MAX)
    }
}

/// The events of a run.
#[derive(Clone, Debug, Default)]
pub(super) struct Events {
    pub(super) hosts: Vec<Host>,
    /// The events, by their host and their text.
    all: BTreeMap<(Option<usize>, String), Event>,
    /// The periods in which a disk was slow or full, each after the index of its host.
    disk_stalls: Vec<(usize, (Time, Time))>,
}

impl Events {
    pub(super) fn of(outcome: &RunOutcome, index: &Index, orders: &[Order]) -> Events {
        let mut events = Events {
            hosts: index.hosts.clone(),
            ..Events::default()
        };
        (outcome.inputs.iter()).for_each(|inputs| events.add_inputs(inputs));
        events.add_orders(orders, index.end);
        events.add_history(outcome, index);
        for fault in outcome
            .report
            .faults
            .iter()
            .filter(|fault| fault.kind != "end")
        {
            // The kinds of crashes differ only in what the disk loses.
            let is_crash = fault.kind.starts_with("crash-");
            let kind = if is_crash { "crash" } else { &fault.kind };
            let at = Time::from_ms(fault.at_ms);
            events.add(None, Happening::Fault(kind.into()), (at, at));
        }
        events
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Event> {
        self.all.values()
    }

    /// Iterates over the events of one host.
    pub(super) fn of_host(&self, host: usize) -> impl Iterator<Item = &Event> {
        let range = (Some(host), String::new())..(Some(host + 1), String::new());
        self.all.range(range).map(|(_, event)| event)
    }

    fn add(&mut self, host: impl Into<Option<usize>>, happening: Happening, period: (Time, Time)) {
        let host = host.into();
        let (kind, text) = happening.describe(host.map_or("", |host| &self.hosts[host].program));
        let event = self
            .all
            .entry((host, text))
            .or_insert_with_key(|(_, text)| Event {
                host,
                happening,
                kind,
                text: text.clone(),
                periods: Vec::new(),
            });
        event.periods.push(period);
    }

    fn add_inputs(&mut self, inputs: &RecordedInputs) {
        let heal =
            (inputs.inputs.iter()).position(|(_, input)| matches!(input, ExternalInput::Heal));
        let mut has_stopped = vec![false; self.hosts.len()];
        for CopyEvent {
            at,
            position,
            copy,
            event,
        } in inputs.events()
        {
            let happening = match event {
                _ if copy >= self.hosts.len() => continue,
                ProgramEvent::Stops(_) | ProgramEvent::Ends(_) => {
                    has_stopped[copy] = true;
                    continue;
                }
                ProgramEvent::Starts(_) if has_stopped[copy] => Happening::Restarted,
                // Later stops are the teardown, or follow a failed probe.
                ProgramEvent::Host(HostEvent::Terminating | HostEvent::Stopping(_))
                    if heal.is_none_or(|heal| position < heal) =>
                {
                    Happening::ShutDown
                }
                ProgramEvent::Host(HostEvent::ProbeFailed { probe, .. }) => {
                    Happening::ProbeFailed(probe.to_string())
                }
                ProgramEvent::Host(HostEvent::Upgraded(true)) => Happening::Upgraded,
                ProgramEvent::Prints(line) | ProgramEvent::PrintsError(line) => {
                    let text = short(normalized(&plain_line(line)), LINE_CHARS_MAX);
                    if !text.contains(char::is_alphabetic) || is_progress_report(line) {
                        continue;
                    }
                    Happening::Printed(text)
                }
                _ => continue,
            };
            self.add(copy, happening, (at, at));
        }
    }

    /// Returns the periods in which `host` was down or paused, or its disk was slow or full.
    pub(super) fn stalls(&self, host: usize) -> Vec<(Time, Time)> {
        let Host { starts, stops, .. } = &self.hosts[host];
        let down = stops
            .iter()
            .filter_map(|stop| Some((*stop, *starts.iter().find(|at| *at >= stop)?)));
        let paused = self
            .of_host(host)
            .filter(|event| event.happening == Happening::Paused);
        let disk = self.disk_stalls.iter().filter(|(other, _)| *other == host);
        let periods = paused
            .flat_map(|event| &event.periods)
            .chain(disk.map(|(_, period)| period));
        periods.copied().chain(down).collect()
    }

    fn add_orders(&mut self, orders: &[Order], end: Time) {
        for (position, (at, id, order)) in orders.iter().enumerate() {
            if let HostOrder::SlowDisk { injection, .. } | HostOrder::FillDisk { injection } =
                *order
            {
                let restore = HostOrder::Restore { injection };
                let mut later = orders[position..].iter();
                let until = later.find(|(_, host, order)| host == id && *order == restore);
                let period = (*at, until.map_or(end, |(at, ..)| *at));
                self.disk_stalls.push((id.0 as usize - 1, period));
            }
            let happening = match order {
                HostOrder::Wipe => Happening::DiskLost,
                HostOrder::FillDisk { .. } => Happening::DiskFull,
                HostOrder::FailNextSync => Happening::SyncFailed,
                HostOrder::BitRot { .. } | HostOrder::BadRead => Happening::DataCorrupted,
                HostOrder::Crash(Unsynced::Kept) => Happening::Killed,
                HostOrder::Crash(_) => Happening::PowerLost,
                HostOrder::Pause => Happening::Paused,
                HostOrder::MoveClock(_) => Happening::ClockJumped,
                HostOrder::FailNextSend => Happening::SendFailed,
                HostOrder::SlowDisk { .. } => Happening::DiskSlowed,
                HostOrder::NewAddress => Happening::AddressChanged,
                _ => continue,
            };
            let resumes = |(_, host, order): &&Order| host == id && *order == HostOrder::Resume;
            let until = match order {
                HostOrder::Pause => {
                    (orders[position..].iter().find(resumes)).map_or(end, |(at, ..)| *at)
                }
                _ => *at,
            };
            self.add(id.0 as usize - 1, happening, (*at, until));
        }
    }

    /// Adds the requests, lost connections and expiries, except those of a process that had ended.
    fn add_history(&mut self, outcome: &RunOutcome, index: &Index) {
        // The host of each session, and the time at which its process ended or closed it.
        let mut sessions = BTreeMap::<SessionId, (usize, Time)>::new();
        let (mut requests, mut disconnected) = (BTreeMap::new(), BTreeMap::new());
        let mut reconnected = BTreeMap::new();
        for event in outcome
            .history
            .iter()
            .filter(|event| event.session != SessionId::NONE)
        {
            let (Some(&host), at) = (index.clients.get(&event.process), event.time) else {
                continue;
            };
            let (_, ends) = sessions.entry(event.session).or_insert_with(|| {
                let stop = self.hosts[host].stops.iter().find(|stop| **stop >= at);
                (host, stop.copied().unwrap_or(index.end))
            });
            let mut request = |id| requests.remove(id).and_then(describe_request);
            let happening = match &event.kind {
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
                            if since.is_some_and(|since| at.since(since) <= RECONNECTION_US) {
                                self.add(host, Happening::ConnectionLostAgain, (at, at));
                            }
                        }
                        SessionChange::Expired => self.add(host, Happening::SessionLost, (at, at)),
                        SessionChange::Connected { .. } => {
                            if let Some(since) = disconnected.remove(&host) {
                                self.add(host, Happening::ConnectionLost, (since, at));
                                reconnected.insert(event.session, at);
                            }
                        }
                        _ => {}
                    }
                    continue;
                }
                HistoryKind::Ok { id, .. } => request(id).map(Happening::Sent),
                HistoryKind::Info { id, .. } => request(id).map(Happening::Unanswered),
                HistoryKind::Fail { id, error, .. } => {
                    request(id).map(|request| Happening::Refused(request, *error))
                }
                _ => None,
            };
            if let Some(happening) = happening {
                self.add(host, happening, (at, at));
            }
        }
        for (host, since) in disconnected {
            self.add(host, Happening::ConnectionLost, (since, index.end));
        }
        for entry in &outcome.report.timeline {
            if entry.topic == Topic::Session
                && let TimelineEvent::LeaderExpiredSession { session, .. } = entry.event()
                && let Some((host, _)) = sessions.get(&session).filter(|(_, ends)| entry.at < *ends)
            {
                self.add(*host, Happening::SessionLost, (entry.at, entry.at));
            }
        }
    }
}

/// Returns `None` for a request without a path.
fn describe_request(request: &Op) -> Option<Request> {
    let path = match request {
        Op::Multi { ops } | Op::MultiRead { ops } => ops.first()?.path()?,
        other => other.path()?,
    };
    Some((request.kind(), short(path_shape(path), LINE_CHARS_MAX)))
}
