//! The data of a failed run, indexed for the modules that select facts from it.

use super::calls::{Call, ClientHistory};
use crate::hosts::lanes::{self, Host, client_name};
use crate::leader_terms::{Term, terms};
use crate::violation::{cause, failed_check_command};
use std::collections::{BTreeMap, BTreeSet};
use zabsim_types::cause::{Cause, Code};
use zabsim_types::committed_log::TxnKind;
use zabsim_types::presentation::Presentation;
use zabsim_types::recording::{FaultSpan, Lane, Operation, Recording};
use zabsim_types::run::{CheckKind, RunReport, TimelineEntry, Verdict, Violation};
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{ProcessId, ProgramId, SessionId, Time, Zxid};

/// The codes of violations in which something failed to happen. Their checks wait for a deadline,
/// so the cause can be long before the violation.
const OVERDUE_CODES: [Code; 8] = [
    Code::NeverProcessed,
    Code::Vacant,
    Code::MissingZnode,
    Code::TooFewChildren,
    Code::NoProgress,
    Code::MissingLine,
    Code::NoView,
    Code::StaleView,
];

/// A failed run up to its violation.
pub(super) struct Run<'a> {
    pub(super) report: &'a RunReport,
    pub(super) violation: &'a Violation,
    pub(super) recording: &'a Recording,
    pub(super) history: ClientHistory<'a>,
    /// The violation's code and fields.
    pub(super) cause: Cause,
    /// The hosts, znodes and operations that the violation concerns, derived from `cause`.
    pub(super) shown: Presentation,
    /// The end of the violation's millisecond.
    pub(super) at: Time,
    /// The programs, in the order of `recording.programs`, and then any other holders of claims.
    pub(super) hosts: Vec<Host>,
    /// The calls that began by `at`, in order of invocation.
    pub(super) calls: Vec<Call<'a>>,
    /// The last transaction that is known to have committed by `at`, if any is.
    pub(super) horizon: Option<Zxid>,
    /// The terms of ZooKeeper's leaders in the whole run.
    pub(super) terms: Vec<Term>,
    /// The time of the last request that changed the lost item, or `None` if there is none.
    /// [`super::lead_up`] sets it, because the search needs the rest of the index.
    pub(super) last_change: Option<Time>,
    /// The index in `calls` of each transaction's request.
    writes: BTreeMap<Zxid, usize>,
}

impl<'a> Run<'a> {
    /// Indexes the run of `report`, which failed with `violation`.
    pub(super) fn new(
        report: &'a RunReport,
        violation: &'a Violation,
        recording: &'a Recording,
        history: ClientHistory<'a>,
    ) -> Run<'a> {
        let at = Time::from_ms(violation.at_ms).plus(999);
        let calls = history.calls(at);
        // Compare the sessions too. If a server rejects a write without forwarding it to the
        // leader, the response carries the zxid of another client's transaction.
        let is_request_of = |call: &Call<'_>, zxid| {
            let txn = history.txn(zxid);
            call.request.is_update() && txn.is_some_and(|txn| txn.session == call.session)
        };
        let mut writes = BTreeMap::new();
        for (index, call) in calls.iter().enumerate() {
            if let Some(zxid) = call.zxid.filter(|zxid| is_request_of(call, *zxid)) {
                writes.entry(zxid).or_insert(index);
            }
        }
        let states = recording.states.iter().filter(|change| change.at <= at);
        let committed = states.map(|change| change.state.committed);
        let seen = calls.iter().filter(|call| call.answered().is_some());
        let horizon = committed.chain(seen.filter_map(|call| call.zxid)).max();
        let mut hosts = lanes::hosts(report, recording);
        // A deposed leader can expire a session that stays alive.
        let closes = history
            .txns()
            .iter()
            .filter(|it| it.what == TxnKind::CloseSession);
        let closed = BTreeSet::from_iter(closes.map(|it| it.session.to_string()));
        for session in hosts.iter_mut().flat_map(|it| &mut it.sessions) {
            let is_alive = !history.txns().is_empty() && !closed.contains(&session.id);
            session
                .expired
                .take_if(|_| is_alive && session.noticed.is_none());
        }
        let cause = cause(report);
        Run {
            report,
            violation,
            recording,
            history,
            shown: cause.presentation(),
            cause,
            at,
            hosts,
            calls,
            horizon,
            terms: terms(recording),
            last_change: None,
            writes,
        }
    }

    /// Whether the violation is that something did not happen in time.
    pub(super) fn is_overdue(&self) -> bool {
        self.report.verdict == Verdict::Stuck
            || self.cause.progress_at.is_some()
            || OVERDUE_CODES.contains(&self.cause.code)
    }

    /// The time at which the programs were stopped, if the violation was found only then. Otherwise a
    /// time after the violation, unless the recording ends with it.
    pub(super) fn programs_end(&self) -> Time {
        let end = match self.is_about_data() {
            true => Time::from_ms(self.violation.at_ms),
            false => self.at.plus(1),
        };
        end.min(self.recording.end)
    }

    /// Whether the violation is that a submitted item was never processed.
    pub(super) fn has_lost_item(&self) -> bool {
        self.cause.code == Code::NeverProcessed
    }

    /// Whether the violation is about data, which any host may have lost long before.
    pub(super) fn is_about_data(&self) -> bool {
        self.has_lost_item()
            || self.violation.check.kind == CheckKind::History
            || failed_check_command(self.report).is_some()
    }

    /// The call that committed as `zxid`. `None` if no client requested it before the violation.
    pub(super) fn write(&self, zxid: Zxid) -> Option<&Call<'a>> {
        self.writes.get(&zxid).map(|index| &self.calls[*index])
    }

    /// The name of a client's program, or of the client itself if it is built in.
    pub(super) fn name(&self, client: ProcessId) -> String {
        client_name(self.recording, client)
    }

    /// The lane of a client's program, or of the client itself if it is built in.
    pub(super) fn lane(&self, client: ProcessId) -> Lane {
        let mut programs = self.recording.programs.iter();
        let host = programs.position(|program| program.clients.contains(&client));
        host.map_or(Lane::Client(client), program_lane)
    }

    /// Whether `fault` targets the process `lane`. A fault on a client also targets its program.
    pub(super) fn targets(&self, fault: &FaultSpan, lane: Lane) -> bool {
        fault.lanes.iter().any(|target| match *target {
            Lane::Client(client) => self.lane(client) == lane,
            target => target == lane,
        })
    }

    /// The client that had `session`, if it ever connected.
    pub(super) fn session_client(&self, session: SessionId) -> Option<ProcessId> {
        let mut connections = self.recording.connections.iter();
        Some(connections.find(|open| open.session == session)?.client)
    }

    /// The name of the program or client that had `session`, if it ever connected.
    pub(super) fn session_owner(&self, session: SessionId) -> Option<String> {
        Some(self.name(self.session_client(session)?))
    }

    /// The operations that the violation cites as evidence.
    pub(super) fn cited_operations(&self) -> impl Iterator<Item = &'a Operation> {
        let recording = self.recording;
        let evidence = recording.evidence.iter();
        evidence.filter_map(|evidence| recording.operations.get(evidence.operation? as usize))
    }

    /// The time at which a leader expired a program's session, if it did so by the violation.
    pub(super) fn expiry(&self, session: SessionId) -> Option<Time> {
        let mut sessions = self.hosts.iter().flat_map(|host| &host.sessions);
        let id = session.to_string();
        let expired = sessions.find(|session| session.id == id)?.expired;
        expired.filter(|expired| *expired <= self.at)
    }

    /// The calls of the program with the index `host`, in order. Omits calls on ZooKeeper's
    /// configuration znode, which client libraries read by themselves.
    pub(super) fn calls_of(&self, host: usize) -> impl DoubleEndedIterator<Item = &Call<'a>> {
        let program = self.recording.programs.get(host);
        self.calls.iter().filter(move |call| {
            program.is_some_and(|program| program.clients.contains(&call.client))
                && call.path() != Some(zabsim_types::CONFIG_NODE)
        })
    }
}

/// Whether a timeline entry reports the failure of a program.
pub(super) fn is_failure(entry: &TimelineEntry) -> bool {
    matches!(entry.event(), TimelineEvent::ProgramFailed { .. })
}

/// The [`Lane`] that identifies the program with the index `host` in a recording.
pub(super) fn program_lane(host: usize) -> Lane {
    Lane::Program(ProgramId(host as u32 + 1))
}

/// The distance in microseconds between `time` and the period `since..=until`. It is 0 if the
/// period contains `time`.
pub(super) fn distance(time: Time, since: Time, until: Time) -> u64 {
    since.since(time).max(time.since(until))
}
