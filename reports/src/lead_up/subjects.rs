//! Selects the programs that a violation concerns, and for each the time around which its events
//! matter. The selection starts with the hosts in [`Focus`], which the HTML report highlights, and
//! adds others, such as the hosts of a failed application property.

use super::run::{Run, distance, is_failure, program_lane};
use super::tree::creators_of_surplus;
use crate::hosts::focus::{AFTERMATH_US, Focus};
use crate::hosts::lanes::Claim;
use zabsim_types::Time;
use zabsim_types::cause::{Code, without_copy_number};
use zabsim_types::recording::FaultSpan;

/// The maximum number of programs whose events are listed.
const SUBJECTS_MAX: usize = 4;

/// How long before a claim a disruption of its holder is still listed, in microseconds.
const LEAD_US: u64 = 1_000_000;

/// A program that the violation concerns.
pub(super) struct Subject<'a> {
    /// The index in [`Run::hosts`].
    pub(super) host: usize,
    pub(super) name: &'a str,
    /// The time around which the program's events are selected. Usually this is the time of the
    /// violation. If the violation is a missed deadline, it is the last time at which the program
    /// made progress.
    pub(super) pivot: Time,
    /// The earliest time of a relevant fault, crash or lost connection: shortly before the
    /// program's claim began, or else `recent`.
    pub(super) since: Time,
    /// The earliest time of relevant output.
    pub(super) recent: Time,
    /// The program's claim at the violation, or the last claim on a vacant resource.
    pub(super) claim: Option<&'a Claim>,
}

impl Subject<'_> {
    /// The earliest time of a relevant change to a znode.
    pub(super) fn earliest(&self) -> Time {
        self.since.min(self.recent)
    }
}

/// Returns the programs that the violation concerns. The list is empty for a violation among
/// servers or built-in clients.
pub(super) fn subjects<'a>(run: &'a Run<'_>) -> Vec<Subject<'a>> {
    let focus = Focus::of(run.report, run.recording, &run.hosts);
    let subject = |host: usize| {
        let claim = focus.leads.iter().find(|(holder, _)| *holder == host);
        let claim = claim.map(|(_, index)| &run.hosts[host].claims[*index]);
        let last_call = || Some(run.calls_of(host).next_back()?.since);
        let progress = claim
            .map(|claim| claim.until.min(run.at))
            .or(run.last_change)
            .or(run.cause.progress_at)
            .or_else(last_call);
        // A program that reports a hang itself has stopped sending requests long before.
        let is_silent = run.cause.code == Code::ForbiddenLine
            && last_call().is_some_and(|it| run.at.since(it) > AFTERMATH_US);
        let pivot = progress
            .filter(|_| run.is_overdue() || is_silent)
            .unwrap_or(run.at);
        let recent = Time(pivot.0.saturating_sub(AFTERMATH_US));
        Subject {
            host,
            name: &run.hosts[host].name,
            pivot,
            since: claim.map_or(recent, |claim| Time(claim.since.0.saturating_sub(LEAD_US))),
            recent,
            claim,
        }
    };
    let hosts = involved_hosts(run, &focus);
    hosts.into_iter().take(SUBJECTS_MAX).map(subject).collect()
}

/// Returns the indexes of the programs that the violation concerns, the most certain first.
fn involved_hosts(run: &Run<'_>, focus: &Focus) -> Vec<usize> {
    let programs = &run.recording.programs;
    let shown = &run.shown;
    let is_cited = |host: &usize| {
        let program = &programs[*host];
        let operations = shown.operations.iter().map(|operation| &operation.host);
        let waiting = shown.waiting.iter().map(|client| &client.who);
        let mut names = shown.hosts.iter().chain(operations).chain(waiting);
        let mut evidence = run.recording.evidence.iter();
        names.any(|name| *name == program.name)
            || evidence.any(|evidence| program.clients.contains(&evidence.client))
    };
    let all = || 0..programs.len();
    let mut hosts = focus.hosts.clone();
    hosts.retain(|host| *host < programs.len());
    hosts.extend(all().filter(is_cited));
    let creators = creators_of_surplus(run);
    hosts.extend(all().filter(|host| creators.contains(&programs[*host].name)));
    if hosts.is_empty() {
        // The check of a program's property is named `property:program`.
        let program = run.violation.check.subject();
        let is_checked = |name: &str| match program {
            Some(program) => without_copy_number(name) == program,
            None => run.is_overdue(),
        };
        hosts.extend(all().filter(|host| is_checked(&programs[*host].name)));
    }
    if run.is_about_data() {
        let failures = run.report.timeline.iter().filter(|entry| is_failure(entry));
        let failed = failures.filter_map(|it| all().find(|host| programs[*host].name == it.who));
        // The first host reports the violation, and the others may only have received the data.
        hosts.splice(hosts.len().min(1)..hosts.len().min(1), failed);
    }
    if let Some(first) = hosts.first() {
        // A server's crash can show only in its client, as can any fault while it took a lost item.
        let has_met_item = |host: usize| {
            let is_then = |fault: &&FaultSpan| {
                let near = |at| distance(at, fault.since, fault.until) <= AFTERMATH_US;
                run.cause.submission().is_some_and(near)
            };
            let mut faults = run.recording.faults.iter().filter(is_then);
            faults.any(|it| run.targets(it, program_lane(host)))
        };
        let links = &run.hosts[*first].links;
        hosts.extend(all().filter(|host| {
            let peer = &run.hosts[*host];
            links
                .iter()
                .any(|it| it.peer == peer.name && it.since <= run.at)
                && (peer.down.iter().any(|it| it.since <= run.at) || has_met_item(*host))
        }));
        // Also add the programs whose session expired recently, because the program that notices a
        // failure may not be the one that lost its session.
        let is_recent = |at: Time| at <= run.at && run.at.since(at) <= AFTERMATH_US;
        hosts.extend(all().filter(|host| {
            let mut sessions = run.hosts[*host].sessions.iter();
            focus.claims.len() < 2 && sessions.any(|session| session.expired.is_some_and(is_recent))
        }));
    }
    let mut seen = std::collections::BTreeSet::new();
    hosts.retain(|host| seen.insert(*host));
    hosts
}
