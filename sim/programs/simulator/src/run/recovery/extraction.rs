//! Extracts the signals from a run in progress. A *host* is one copy of a program.
//!
//! A node or watch counts only while its session is connected, so that the session of a crashed
//! process does not hide a loss until it expires.

use super::observation::{Connections, Observation, owned_nodes};
use super::subjects::{Subjects, directory};
use super::watches;
use crate::evaluation::checks::recovery::{CLAIM, EACH_NODE, READ};
use crate::evaluation::index::Index;
use crate::evaluation::index::activity::{Activity, Call, path_shape};
use crate::hosts::Hosts;
use std::collections::BTreeMap;
use zabsim_engine::environment::external::{CopyEvent, ExternalInput, ProgramEnd, ProgramEvent};
use zabsim_engine::simulator::Simulator;
use zabsim_engine::spec::lines::plain_line;
use zabsim_engine::spec::{Action, ProgramFault, Signal};
use zabsim_model::{TxnKind, holders};
use zabsim_types::text::short;
use zabsim_types::{ErrorCode, HistoryKind, Op, SessionChange, Time, normalized};

/// The only member of a line of output, because it does not matter which host prints it.
const ANY_HOST: usize = usize::MAX;

/// The lowest port that the system assigns dynamically. Such a port changes with each start.
const FIRST_DYNAMIC_PORT: u16 = 32_768;

/// The maximum number of characters of a line that identify it.
const LINE_CHARS_MAX: usize = 120;

impl Observation {
    /// Observes a run whose faults have ended.
    pub(super) fn of(simulator: &mut Simulator) -> Observation {
        let ports = Hosts::of_mut(&mut simulator.hosts).map(|hosts| hosts.listening_ports());
        let threads = Hosts::of_mut(&mut simulator.hosts).map(Hosts::threads);
        let has_fired = |is_wanted: fn(&Action) -> bool| {
            let mut faults = simulator.plan.faults.iter();
            faults.any(|fault| is_wanted(&fault.action) && simulator.faults.has_fired(&fault.label))
        };
        let (inputs, end) = (simulator.clients.inputs(), simulator.now);
        let index = Index::new(&simulator.clients.program_lanes(), inputs, end);
        let activity = Activity::new(
            &index,
            simulator.recorder.history(),
            simulator.servers.initial_tree().map(|tree| &**tree),
            simulator.servers.log().committed_so_far(),
        );
        let timeouts_us = activity.sessions.values().map(|it| it.timeout_us);
        let tick_us = u64::from(simulator.plan.ensemble.tick_ms) * 1_000;
        let mut seen = Observation {
            hosts: index.hosts.clone(),
            subjects: Subjects::new(activity.hosts.iter().map(|it| it.name.clone())),
            faults: simulator.faults.periods(end),
            expiry_us: timeouts_us.max().unwrap_or(0) + tick_us,
            origin: simulator.faults.origin().unwrap_or(end),
            healed: simulator.faults.healed_at(),
            end,
            has_clock_jump: has_fired(moves_clock),
            has_lost_nodes: has_fired(deletes_nodes),
            ..Observation::default()
        };
        let connections = seen.add_sessions(&activity);
        seen.add_processes(inputs);
        seen.add_threads(threads.unwrap_or_default(), inputs);
        seen.add_claims(&activity);
        seen.add_assignments(&activity, simulator.servers.log().committed_so_far());
        seen.add_ephemerals(&activity, &connections);
        watches::add_watches(&mut seen, &activity, &connections);
        for call in &activity.calls {
            seen.add_call(&activity, call);
        }
        for (host, ports) in ports.into_iter().flatten().enumerate() {
            for port in ports.into_iter().filter(|it| *it < FIRST_DYNAMIC_PORT) {
                // Only the current ports are known.
                let subject = (Signal::Port, port.to_string());
                seen.add(subject, (host, host), (Time::ZERO, end));
            }
        }
        seen
    }

    fn add_sessions(&mut self, activity: &Activity<'_>) -> Connections {
        let mut connections = Connections::new();
        for event in activity.history {
            let HistoryKind::Session { change } = &event.kind else {
                continue;
            };
            let periods = connections.entry(event.session).or_default();
            match change {
                SessionChange::WatchesSet { .. } | SessionChange::WatchesNamed(_) => continue,
                _ => (periods.last_mut().into_iter()).for_each(|it| it.1 = it.1.min(event.time)),
            }
            if let SessionChange::Connected { .. } = change {
                periods.push((event.time, self.end));
            }
        }
        for (id, session) in &activity.sessions {
            let (host, periods) = (session.host, connections.entry(*id).or_default());
            (self.starts).extend(periods.first().map(|period| (period.0, host)));
            for period in periods {
                let subject = (Signal::Session, self.hosts[host].program.clone());
                self.add(subject, (host, host), *period);
            }
        }
        connections
    }

    /// Adds the lifetime and the output of each host.
    fn add_processes(&mut self, inputs: &[(Time, ExternalInput)]) {
        let mut lifetimes = BTreeMap::new();
        for CopyEvent {
            at,
            copy: host,
            event,
            ..
        } in CopyEvent::all(inputs)
        {
            match event {
                ProgramEvent::Starts(_) => {
                    self.starts.push((at, host));
                    lifetimes.entry(host).or_insert((at, self.end));
                }
                ProgramEvent::Stops(_) => self.exits.push((at, host)),
                ProgramEvent::Ends(end) => {
                    self.exits.push((at, host));
                    lifetimes.entry(host).and_modify(|it| it.1 = at);
                    if *end == ProgramEnd::Exited(0) {
                        let subject = (Signal::Completion, self.hosts[host].program.clone());
                        self.add(subject, (host, host), (at, self.end));
                    }
                }
                ProgramEvent::Prints(line) | ProgramEvent::PrintsError(line) => {
                    let line = short(normalized(&plain_line(line)), LINE_CHARS_MAX);
                    // A test framework reports its claims with the prefix.
                    if line.contains(char::is_alphabetic) && !line.contains("zabsim: ") {
                        self.add((Signal::Output, line), (ANY_HOST, host), (at, at));
                    }
                }
                _ => {}
            }
        }
        for (host, period) in lifetimes {
            let subject = (Signal::Process, self.hosts[host].program.clone());
            self.add(subject, (host, host), period);
        }
    }

    /// Adds the periods in which claims were held, and their starts as requests.
    fn add_claims(&mut self, activity: &Activity<'_>) {
        let mut claims = BTreeMap::<&str, Vec<_>>::new();
        for event in activity.history {
            if let HistoryKind::Claim(claim) = &event.kind {
                claims.entry(&claim.what).or_default().push(event.clone());
            }
        }
        for (what, events) in claims {
            let (shape, member) = (self.subjects.of_claim(what), self.member(what.into()));
            for term in holders::terms(&events, what) {
                let Some(host) = self.hosts.iter().position(|host| host.name == term.who) else {
                    continue;
                };
                let until = term.until.map_or(self.end, |it| it.min(self.end));
                let held = (Signal::Holder, shape.clone());
                self.add(held, (member, host), (term.from, until));
                let started = (Signal::Requests, format!("{CLAIM}{shape}"));
                self.add(started, (member, host), (term.from, term.from));
            }
        }
    }

    fn add_ephemerals(&mut self, activity: &Activity<'_>, connections: &Connections) {
        for (path, host, period) in owned_nodes(activity, connections) {
            let (shape, member) = (self.subjects.of_path(path), self.member(path.into()));
            self.add((Signal::Ephemeral, shape), (member, host), period);
        }
    }

    /// Adds a call that a server has answered.
    fn add_call(&mut self, activity: &Activity<'_>, call: &Call<'_>) {
        let (at, error) = match call.end.map(|it| (it.time, &it.kind)) {
            Some((at, HistoryKind::Ok { .. })) => (at, None),
            Some((at, HistoryKind::Fail { error, .. })) => (at, Some(*error)),
            _ => return,
        };
        let (host, now) = (activity.sessions[&call.session].host, (at, at));
        if error == Some(ErrorCode::SessionExpired) {
            return;
        }
        // A failed multi has a response without an error.
        let is_error = |(_, effect): (_, &TxnKind)| matches!(effect, TxnKind::Error { .. });
        let has_succeeded = error.is_none() && !call.effects().any(is_error);
        let has_missed = !self.has_lost_nodes
            && error.is_some_and(|error| {
                use ErrorCode::{BadVersion, NodeExists, NotEmpty};
                !matches!(error, NodeExists | BadVersion | NotEmpty)
            });
        for (op, path) in call.ops().iter().filter_map(|op| Some((op, op.path()?))) {
            self.add(self.any_request(host), (host, host), now);
            let shape = self.subjects.of_path(path);
            if error == Some(ErrorCode::NodeExists)
                && (activity.latest_node(path)).is_some_and(|node| node.owner.is_some())
            {
                self.rivals.entry(shape.clone()).or_default().insert(host);
            }
            let write = match op {
                Op::Create { .. } => Some("create"),
                Op::Delete { .. } => Some("delete"),
                Op::SetData { .. } => Some("setData"),
                _ => None,
            };
            // Which reads a recipe needs depends on contention, so any request for a node or its
            // numbered children replaces them.
            let read = (Signal::Requests, format!("{READ}{}", directory(&shape)));
            let is_read = !op.is_update() && error.is_none_or(|it| it == ErrorCode::NoNode);
            // Paths with the names of different hosts are different members.
            let numbered = path_shape(path);
            let member = self.member(directory(&numbered).into());
            if !op.is_update() {
                self.add_attempt(&read.1, host, at, has_missed);
            }
            let sighting = self.add(read, (member, host), now);
            (sighting.is_substitute, sighting.has_missed) = (!is_read, has_missed);
            let Some(subject) = write.map(|write| format!("{write} {shape}")) else {
                continue;
            };
            self.add_attempt(&subject, host, at, has_missed);
            let is_update = matches!(op, Op::SetData { .. });
            // Each node that belongs to its writer has a heartbeat of its own.
            let is_own = || {
                path.ends_with(&format!("/{}", self.hosts[host].name))
                    || (activity.latest_node(path)).is_some_and(|node| node.owner.is_some())
            };
            let is_heartbeat = is_update && is_own();
            // A path that names its writer, possibly by a second number, is not updated after that
            // copy has handed over its work.
            let is_shared = || {
                let writer = &self.hosts[host];
                self.copies_of(std::slice::from_ref(&writer.program))
                    .count()
                    == 1
                    || shape.matches('*').count() == 1 && !path.contains(&writer.name)
            };
            if is_update
                && !is_heartbeat
                && shape.contains('*')
                && is_shared()
                && (has_succeeded || self.has_lost_nodes)
            {
                let member = self.member(path.to_string());
                self.add(
                    (Signal::Requests, format!("{EACH_NODE}{shape}")),
                    (member, host),
                    now,
                );
            }
            if has_succeeded {
                let member = self.member(if is_heartbeat {
                    path.to_string()
                } else {
                    numbered
                });
                self.add((Signal::Requests, subject), (member, host), now);
            }
        }
    }
}

fn moves_clock(action: &Action) -> bool {
    match action {
        Action::Program { fault, .. } => matches!(fault, ProgramFault::ClockJump { .. }),
        action => matches!(action, Action::ClockJump { .. }),
    }
}

fn deletes_nodes(action: &Action) -> bool {
    matches!(
        action,
        Action::DeleteNode { .. } | Action::Rebuild | Action::Restore
    )
}
