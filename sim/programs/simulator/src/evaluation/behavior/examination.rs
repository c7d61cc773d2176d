//! Answers questions about what the hosts of a finished run did.

use super::SourceLines;
use super::stable_text::stable_path;
use crate::evaluation::Evaluation;
use crate::evaluation::circumstances::RunCircumstances;
use crate::evaluation::index::activity::{Activity, Call};
use crate::evaluation::index::{Host, Index};
use crate::spec::programs::{ClaimSpec, regex};
use std::sync::LazyLock;
use zabsim_engine::environment::external::{CopyEvent, ExternalInput, ProgramEnd, ProgramEvent};
use zabsim_engine::environment::host_event::HostEvent;
use zabsim_engine::run::RunOutcome;
use zabsim_engine::run::overlaps::zxid_at;
use zabsim_engine::spec::Departure;
use zabsim_engine::spec::lines::{is_progress_report, plain_line};
use zabsim_model::{CommittedLog, TxnKind};
use zabsim_types::behavior::{Site, Step};
use zabsim_types::facts::facts_of;
use zabsim_types::run::Finding;
use zabsim_types::symptom::without_numbers;
use zabsim_types::text::short;
use zabsim_types::{ErrorCode, HistoryKind, Op, SessionChange, SessionId, Time, Zxid};

/// The maximum number of characters of a line that a site quotes.
const LINE_CHARS_MAX: usize = 200;

/// The recorded data from which behaviors are derived. A *host* is an index into `hosts`.
pub(crate) struct Examination<'a> {
    pub(super) hosts: &'a [Host],
    pub(super) activity: Activity<'a>,
    pub(super) circumstances: &'a RunCircumstances,
    pub(crate) departures: &'a [Departure],
    pub(super) index: &'a Index,
    inputs: &'a [(Time, ExternalInput)],
    claims: &'a [ClaimSpec],
    pub(super) source_lines: Option<&'a SourceLines>,
}

/// The result of a request, as its host has seen it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reply {
    Success,
    Error(ErrorCode),
    Missing,
}

impl Reply {
    pub(super) fn of(call: &Call<'_>) -> Reply {
        match (
            call.end.map(|event| &event.kind),
            call.txn.map(|txn| &txn.what),
        ) {
            // A multi that fails has a list of errors as its result.
            (Some(HistoryKind::Ok { .. }), Some(TxnKind::Error { code })) => Reply::Error(*code),
            (Some(HistoryKind::Ok { .. }), _) => Reply::Success,
            (Some(HistoryKind::Fail { error, .. }), _) => Reply::Error(*error),
            _ => Reply::Missing,
        }
    }

    /// Describes the result as the predicate of a request.
    pub(super) fn describe(self) -> String {
        match self {
            Reply::Success => "succeeded".into(),
            Reply::Error(error) => format!("got {}", error.name()),
            Reply::Missing => "got no reply".into(),
        }
    }
}

/// Returns the end of the millisecond of a finding, because some checks keep only that.
pub(super) fn time_of(finding: &Finding) -> Time {
    Time::from_ms(finding.at.as_ms()).plus(999)
}

/// Describes a request as in `setData /jobs/*`. Its path hides `names`.
pub(super) fn describe_op(op: &Op, names: &[&str]) -> String {
    let path = path_of(op).map(|path| format!(" {}", stable_path(path, names)));
    format!("{}{}", op.kind().name(), path.unwrap_or_default())
}

/// Returns the path of a request, or of the first part of a multi.
pub(super) fn path_of(op: &Op) -> Option<&str> {
    match op {
        Op::Multi { ops } | Op::MultiRead { ops } => path_of(ops.first()?),
        op => Some(op.path()?),
    }
}

impl<'a> Examination<'a> {
    pub(crate) fn new(evaluation: &'a Evaluation, outcome: &'a RunOutcome) -> Examination<'a> {
        static NO_LOG: LazyLock<CommittedLog> = LazyLock::new(CommittedLog::default);
        let (index, log) = (&evaluation.index, outcome.log.as_ref().unwrap_or(&NO_LOG));
        let departures = outcome
            .inference()
            .and_then(|found| found.departures.as_deref());
        Examination {
            hosts: &index.hosts,
            activity: Activity::new(index, &outcome.history, None, log),
            circumstances: &evaluation.circumstances,
            departures: departures.unwrap_or_default(),
            index,
            inputs: outcome.inputs.as_ref().map_or(&[], |inputs| &inputs.inputs),
            claims: &evaluation.claims,
            source_lines: evaluation.source_lines.as_ref(),
        }
    }

    pub(super) fn program(&self, host: usize) -> &'a str {
        &self.hosts[host].program
    }

    pub(super) fn host_named(&self, name: &str) -> Option<usize> {
        self.hosts.iter().position(|host| host.name == name)
    }

    /// Returns the hosts that `finding` names, or else the copies of the programs that it names.
    pub(super) fn named_hosts(&self, finding: &Finding) -> Vec<usize> {
        let cause = &finding.diagnosis.cause;
        let shown = cause.presentation().hosts;
        let names = cause.process.as_ref().into_iter().chain(&shown);
        let named = Vec::from_iter(names.filter_map(|name| self.host_named(name)));
        if !named.is_empty() {
            return named;
        }
        let programs = cause
            .fields
            .get("program")
            .map(String::as_str)
            .or(finding.check.subject());
        let is_named = |host: &usize| {
            programs.is_some_and(|list| list.split(',').any(|name| name == self.program(*host)))
        };
        (0..self.hosts.len()).filter(is_named).collect()
    }

    /// Returns the name of the claim that `finding` is about.
    pub(super) fn claim_of(&self, finding: &Finding) -> Option<String> {
        let cause = &finding.diagnosis.cause;
        facts_of(cause)
            .claims
            .first()
            .or(cause.fields.get("claim"))
            .cloned()
    }

    /// Returns the words for a claim in a behavior, and whether they omit its name. All claims that one
    /// pattern captures have the same words.
    pub(super) fn claim_label(&self, what: &str) -> (String, bool) {
        let capturing = Vec::from_iter(self.claims.iter().filter(|claim| claim.what.is_none()));
        let is_fixed = self
            .claims
            .iter()
            .any(|claim| claim.what.as_deref() == Some(what));
        let line = self
            .activity
            .history
            .iter()
            .find_map(|event| match &event.kind {
                HistoryKind::Claim(claim) if claim.held && &*claim.what == what => {
                    claim.line.as_deref()
                }
                _ => None,
            });
        let matches =
            |claim: &&&ClaimSpec| line.is_some_and(|line| regex(&claim.from).is_match(line));
        match capturing.iter().find(matches).filter(|_| !is_fixed) {
            Some(claim) if capturing.iter().all(|other| other.from == claim.from) => {
                ("a claim".into(), true)
            }
            Some(claim) => (format!("a claim of the pattern {}", claim.from), true),
            None => {
                let name = without_numbers(what, '*');
                let is_numbered = name != what;
                (format!("the claim '{name}'"), is_numbered)
            }
        }
    }

    /// Returns the start of the process that `host` ran at the time `at`, or ran last before it.
    pub(super) fn start_of_process(&self, host: usize, at: Time) -> Time {
        let starts = self.hosts[host].starts.iter();
        starts
            .copied()
            .rfind(|start| *start <= at)
            .unwrap_or(Time::ZERO)
    }

    /// Returns the host that has opened a session.
    pub(super) fn owner(&self, session: SessionId) -> Option<usize> {
        Some(self.activity.sessions.get(&session)?.host)
    }

    /// Iterates over the calls of the process that `host` ran at the time `at`, up to that time.
    pub(super) fn calls_until(
        &self,
        host: usize,
        at: Time,
    ) -> impl DoubleEndedIterator<Item = &Call<'a>> {
        let period = self.start_of_process(host, at)..=at;
        self.activity.calls.iter().filter(move |call| {
            period.contains(&call.at)
                && path_of(call.request).is_some()
                && self.owner(call.session) == Some(host)
        })
    }

    /// Iterates over the changes of a host's sessions, in time order.
    pub(super) fn session_changes(
        &self,
        host: usize,
    ) -> impl DoubleEndedIterator<Item = (Time, SessionId, &'a SessionChange)> {
        self.activity
            .history
            .iter()
            .filter_map(move |event| match &event.kind {
                HistoryKind::Session { change }
                    if self.index.clients.get(&event.process) == Some(&host) =>
                {
                    Some((event.time, event.session, change))
                }
                _ => None,
            })
    }

    /// Returns the latest transaction that any client had seen by the time `at`.
    pub(super) fn zxid_at(&self, at: Time) -> Zxid {
        zxid_at(self.activity.history, at)
    }

    /// Iterates over the lines that a host has printed, in time order.
    pub(super) fn lines(&self, host: usize) -> impl DoubleEndedIterator<Item = (Time, &'a str)> {
        let own = CopyEvent::all(self.inputs).filter(move |event| event.copy == host);
        own.filter_map(|event| Some((event.at, event.line()?)))
    }

    /// Returns the native stack with which a process of `host` has crashed or hung in the
    /// millisecond of `at`.
    pub(super) fn crash_stack(&self, host: usize, at: Time) -> Option<&'a str> {
        let mut own = CopyEvent::all(self.inputs)
            .filter(|event| event.copy == host && event.at.as_ms().abs_diff(at.as_ms()) <= 1);
        own.find_map(|event| match event.event {
            ProgramEvent::Host(HostEvent::Crashed(stack)) => Some(&**stack),
            _ => None,
        })
    }

    /// Returns the exact time and the way in which a process of `host` has ended in the millisecond
    /// of `at`.
    pub(super) fn end_of_process(&self, host: usize, at: Time) -> Option<(Time, &'a ProgramEnd)> {
        let mut own = CopyEvent::all(self.inputs)
            .filter(|event| event.copy == host && event.at.as_ms() == at.as_ms());
        own.find_map(|event| match event.event {
            ProgramEvent::Stops(end) | ProgramEvent::Ends(end) => Some((event.at, end)),
            _ => None,
        })
    }

    /// Whether the run was cut short, because it had failed.
    pub(super) fn has_ended_early(&self) -> bool {
        let mut inputs = self.inputs.iter().rev();
        inputs.any(|(_, input)| {
            matches!(
                input,
                ExternalInput::Program(_, ProgramEvent::Host(HostEvent::EndedEarly))
            )
        })
    }

    pub(super) fn site_of_call(&self, call: &Call<'_>) -> Option<Site> {
        Some(Site {
            host: self.hosts[self.owner(call.session)?].name.clone(),
            at: call.at,
            step: Step::Request {
                operation: call.request.kind().name().into(),
                path: path_of(call.request)?.into(),
            },
        })
    }

    /// Returns the last line up to the millisecond of `at` that `is_wanted`.
    pub(super) fn site_of_line(
        &self,
        host: usize,
        at: Time,
        is_wanted: impl Fn(&str) -> bool,
    ) -> Option<Site> {
        let mut lines = self
            .lines(host)
            .rev()
            .skip_while(|(printed, _)| printed.as_ms() > at.as_ms());
        let (printed, line) =
            lines.find(|(_, line)| !is_progress_report(line) && is_wanted(&plain_line(line)))?;
        Some(Site {
            host: self.hosts[host].name.clone(),
            at: printed,
            step: Step::Line {
                text: short(plain_line(line).to_string(), LINE_CHARS_MAX),
                earlier: lines.take_while(|(other, _)| *other == printed).count() as u32,
            },
        })
    }

    /// Returns a host's last request for `path` or a node below it, up to the time `at`.
    pub(super) fn last_request_below(&self, host: usize, path: &str, at: Time) -> Option<Site> {
        let is_below = |call: &&Call<'_>| {
            let rest = path_of(call.request).and_then(|own| own.strip_prefix(path));
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/') || path == "/")
        };
        self.site_of_call(self.calls_until(host, at).rfind(is_below)?)
    }

    /// Returns a host's last request up to the time `at`, or else its last line.
    pub(super) fn last_step(&self, host: usize, at: Time) -> Option<Site> {
        let request = self.calls_until(host, at).next_back();
        (request.and_then(|call| self.site_of_call(call)))
            .or_else(|| self.site_of_line(host, at, |_| true))
    }
}
