//! Reports the inferred properties that `run/recovery` has recorded, and their losses.

use crate::evaluation::check::{Check, Results, Run, Warning};
use crate::evaluation::index::Index;
use zabsim_engine::environment::external::RecordedInputs;
use zabsim_engine::spec::Blocker;
use zabsim_engine::spec::WarningKind;
use zabsim_engine::spec::lines::{is_progress_report, readable_line};
use zabsim_engine::spec::{
    Hint, HintLevel, Inference, InferredProperty, Loss, Omission, Signal, reference,
};
use zabsim_types::Time;
use zabsim_types::cause::{Code, Diagnosis};
use zabsim_types::facts::ClaimName;
use zabsim_types::run::{CheckReport, Class, Finding};
use zabsim_types::text::{quoted, rounded_duration, short};

/// The first words of the subjects of [`Signal::Requests`] that are not writes.
pub(crate) const CLAIM: &str = "claim ";
pub(crate) const READ: &str = "read ";
pub(crate) const ANY_REQUEST: &str = "any request of ";

/// The first words of the subject that counts the numbered nodes that are updated periodically.
pub(crate) const EACH_NODE: &str = "setData each ";

/// The check that reports a [`Blocker`].
const CONTROL_RUN: &str = "control-run";

/// The end of a message about a signal that is not a hint too.
const REFERENCE: &str = "(see docs/concepts/recovery.md)";

/// The maximum number of characters of a host's last line that a message quotes.
const LINE_CHARS_MAX: usize = 200;

/// The maximum number of properties that a message names.
const LISTED_MAX: usize = 5;

/// A gap in a lasting signal that is too short to mention, in microseconds.
const HANDOVER_US: u64 = 100_000;

/// Lists each property that has not failed, and gives a finding or a warning for the most telling loss. The
/// other losses usually follow from that one.
pub(crate) const CHECK: Check = Check {
    properties: &[],
    run,
};

fn run(run: &Run<'_>) -> Results {
    let (mut results, inputs) = (Results::default(), run.outcome.inputs.as_ref());
    let Some((inputs, found)) = inputs.zip(inputs.and_then(RecordedInputs::inference)) else {
        return results;
    };
    for property in &found.properties {
        let name = property.name();
        let loss = found
            .losses
            .iter()
            .find(|loss| loss.property.name() == name);
        let (examined, detail) = match (loss, found.unchecked.get(&name)) {
            _ if found.accepted.iter().any(|loss| loss.property == name) => continue,
            (Some(loss), _) if loss.property.level == HintLevel::Error => continue,
            (Some(loss), _) => (0, format!("not required: {}", absence(&loss.property))),
            (None, Some(omission)) => (0, format!("not checked, because {}", reason(*omission))),
            (None, None) => (1, evidence(property)),
        };
        results
            .entries
            .push(CheckReport::passed(name, examined, detail));
    }
    let warning = |summary| Warning::new(WarningKind::Allowed, inputs.end, "", summary);
    results.warnings.extend(found.obstacle.clone().map(warning));
    if let Some(Blocker {
        verdict,
        cause,
        message,
    }) = found.blocker.clone()
    {
        let mut diagnosis = Diagnosis::new(cause.code.clone(), message);
        diagnosis.cause = cause;
        let finding = Finding::new(CONTROL_RUN, Class::Recovery, inputs.end, diagnosis);
        results.findings.push(Finding { verdict, ..finding });
    } else if let Some(loss) = root_failure(&found.losses) {
        results
            .findings
            .push(finding_of(loss, found, inputs, run.index));
    } else if let Some(Loss { property, .. }) = found.losses.first() {
        let name = property.signal.name();
        let hint = Hint::ALL.iter().find(|hint| hint.name() == name);
        let summary = format!(
            "{} after the faults; without faults, {}. `hints` names this {} {}",
            absence(property),
            evidence(property),
            quoted(&property.name()),
            hint.map_or(REFERENCE.into(), |hint| reference(*hint))
        );
        results.warnings.push(Warning {
            check: Some(name.into()),
            kind: match property.signal {
                Signal::Watch => WarningKind::IdleWatch,
                _ => WarningKind::Allowed,
            },
            ..warning(summary)
        });
    }
    results
}

/// Explains why a property was not observed to hold, as a clause.
pub(crate) fn reason(omission: Omission) -> &'static str {
    match omission {
        Omission::NotDue => "the run ended before it was due",
        Omission::NotContinued => "the run could not be continued",
        Omission::NotLasting => "it does not last in a longer run without faults",
        Omission::Finite => "it ends within minutes even without faults",
        Omission::ClockJump => "a clock jump may have ended this finite work",
        Omission::Exit => "a program exited with code 0",
    }
}

/// Returns the loss that fails the run, if any does. A client that never reconnects also loses its
/// claims and nodes, depending on what it and the other copies held. That is still one problem.
pub(crate) fn root_failure(losses: &[Loss]) -> Option<&Loss> {
    let mut failures = (losses.iter()).filter(|it| it.property.level == HintLevel::Error);
    let first = failures.next()?;
    let is_root = |it: &&Loss| {
        it.property.signal == Signal::Session
            && first.property.programs.contains(&it.property.subject)
    };
    failures.find(is_root).or(Some(first))
}

fn minutes(us: u64) -> String {
    match us / 60_000_000 {
        0 | 1 => rounded_duration(us),
        minutes => format!("{minutes} minutes"),
    }
}

/// Describes a loss of a run whose comparison with its control runs has the result `found`.
pub(crate) fn finding_of(
    loss: &Loss,
    found: &Inference,
    inputs: &RecordedInputs,
    index: &Index,
) -> Finding {
    let property = &loss.property;
    let since = loss
        .since
        .map_or(String::new(), |it| format!(" after {it}"));
    let killed = found
        .continuation
        .as_ref()
        .and_then(|continuation| continuation.killed);
    let waited = minutes(loss.waited_us);
    let wait = match killed.and_then(|copy| index.hosts.get(copy)) {
        Some(host) => format!(
            "because no other copy took over in the {waited} after {} was killed for good",
            host.name
        ),
        None if property.signal == Signal::Process => "as a result of the faults".into(),
        None => format!("even when the run continued for {waited} after the faults"),
    };
    let mut message = format!(
        "{}{since}, {wait}; without faults, {}",
        absence(property),
        evidence(property)
    );
    if let Some(host) = loss.hosts.first() {
        message += &format!("\nAffected: {}", loss.hosts.join(", "));
        if let Some((at, line)) = last_line(host, inputs, index) {
            message += &format!("; {host} last printed at {at}: {line}");
        }
    }
    if let Some(at) = (found.continuation.as_ref()).and_then(|it| it.skips_faults_from)
        && killed.is_none()
    {
        message += &format!("\nThe faults end at {at}, because a later one hid the damage");
    }
    let failed = found.losses.iter().map(|it| &it.property);
    let failed =
        failed.filter(|it| it.level == HintLevel::Error && it.programs == property.programs);
    let entries = failed
        .take(LISTED_MAX)
        .map(|it| format!("{} = \"off\"", quoted(&it.name())));
    message += &format!(
        "\nhint: if this is intended, set hints = {{ {} }} for {}",
        Vec::from_iter(entries).join(", "),
        property.programs.join(" or ")
    );
    let (program, subject) = (property.programs.join(","), &property.subject);
    let diagnosis = match property.signal {
        // These are the fingerprints of the released hints.
        Signal::Ephemeral | Signal::Watch => (Diagnosis::new(Code::Misuse, message))
            .with("path", subject)
            .about_path(subject.trim_end_matches("/*")),
        Signal::Holder => (Diagnosis::new(Code::NotRecovered, message))
            .with("subject", subject)
            .about(ClaimName(subject)),
        _ => Diagnosis::new(Code::NotRecovered, message).with("subject", subject),
    };
    let progress = loss.since.unwrap_or(loss.due);
    let diagnosis = diagnosis.with_progress(progress);
    let hosts = loss.hosts.iter();
    let diagnosis = hosts.fold(diagnosis.with("program", program), |found, host| {
        found.about_host(host)
    });
    Finding::new(property.signal.name(), Class::Recovery, loss.due, diagnosis)
}

/// Returns the last line that the host `name` printed, with its time.
fn last_line(name: &str, inputs: &RecordedInputs, index: &Index) -> Option<(Time, String)> {
    let own = index.hosts.iter().position(|host| host.name == name)?;
    inputs.events().rev().find_map(|event| {
        let line = event.line().filter(|_| event.copy == own)?;
        (!line.trim().is_empty() && !is_progress_report(line))
            .then(|| (event.at, short(readable_line(line), LINE_CHARS_MAX)))
    })
}

/// Describes what the fault-free run showed.
pub fn evidence(property: &InferredProperty) -> String {
    let (subject, count) = (&property.subject, property.count);
    let hosts = match count {
        1 => "a host".to_string(),
        _ => format!("{count} hosts"),
    };
    let s = if count == 1 { "s" } else { "" };
    let what = match (property.signal, count) {
        (Signal::Holder, 1) => format!("{} has a holder", quoted(subject)),
        (Signal::Holder, _) => format!("{count} claims {} have holders", quoted(subject)),
        (Signal::Ephemeral, 1) => format!("the ephemeral node {subject} exists"),
        (Signal::Ephemeral, _) => format!("{count} ephemeral nodes {subject} exist"),
        (Signal::Session, 1) => format!("{subject} is connected to ZooKeeper"),
        (Signal::Session, _) => {
            format!("{count} copies of {subject} are connected to ZooKeeper")
        }
        (Signal::Watch, 1) => format!("{subject} has a watcher"),
        (Signal::Watch, _) => format!("{subject} has {count} watchers"),
        (Signal::Port, _) => format!("{hosts} listen{s} on port {subject}"),
        (Signal::Requests, _) if let Some(nodes) = subject.strip_prefix(EACH_NODE) => {
            format!("{count} nodes {nodes} are each updated")
        }
        (Signal::Requests, 1) => format!("a host {}", request(property, "s")),
        (Signal::Requests, _) if counts_claims(property) => {
            format!("hosts {} with {count} names", request(property, ""))
        }
        (Signal::Requests, _) => format!("{hosts} {}", request(property, "")),
        (Signal::Thread, 1) => format!("{subject} keeps its thread"),
        (Signal::Thread, _) => format!("{subject} keeps {count} threads"),
        (Signal::Completion, 1) => format!("{subject} finishes"),
        (Signal::Completion, _) => format!("{count} copies of {subject} finish"),
        (Signal::Output, _) => format!("{hosts} print{s} {}", quoted(subject)),
        (Signal::Process, 1) => format!("{subject} keeps running"),
        (Signal::Process, _) => format!("{count} copies of {subject} keep running"),
    };
    // Round up, so that the statement is true.
    let gap_us = property.gap_us.max(property.spread_us);
    let what = match gap_us.div_ceil(1_000_000) {
        _ if gap_us < HANDOVER_US
            && !matches!(property.signal, Signal::Requests | Signal::Output) =>
        {
            what
        }
        seconds if property.signal == Signal::Completion => format!("{what} within {seconds} s"),
        seconds => format!("{what} at least every {seconds} s"),
    };
    match property.until {
        Some(end) => format!("{what} until {end}"),
        None => what,
    }
}

/// Whether the `count` of a property of [`Signal::Requests`] is a number of claims.
fn counts_claims(property: &InferredProperty) -> bool {
    property.subject.starts_with(CLAIM) && !property.is_by_copy()
}

/// Describes the loss of the property, in the past tense.
fn absence(property: &InferredProperty) -> String {
    let (subject, count) = (&property.subject, property.count);
    let hosts = match count {
        1 => "no host".to_string(),
        _ => format!("fewer than {count} hosts"),
    };
    match (property.signal, count) {
        (Signal::Holder, 1) => format!("{} had no holder", quoted(subject)),
        (Signal::Holder, _) => format!("one of the claims {} had no holder", quoted(subject)),
        (Signal::Ephemeral, 1) => format!("the ephemeral node {subject} was missing"),
        (Signal::Ephemeral, _) => format!("an ephemeral node {subject} was missing"),
        (Signal::Session, 1) => format!("{subject} did not reconnect to ZooKeeper"),
        (Signal::Session, _) => format!("a copy of {subject} did not reconnect to ZooKeeper"),
        (Signal::Watch, _) => format!("a watch on {subject} was not set again"),
        (Signal::Port, _) => format!("{hosts} listened on port {subject}"),
        (Signal::Requests, _) if let Some(nodes) = subject.strip_prefix(EACH_NODE) => {
            format!("one of the nodes {nodes} was no longer updated")
        }
        (Signal::Requests, 2..) if counts_claims(property) => {
            format!(
                "one of the names of {} was not claimed",
                quoted(&subject[CLAIM.len()..])
            )
        }
        (Signal::Requests, _) => format!("{hosts} continued to {}", request(property, "")),
        (Signal::Thread, _) => {
            format!("{subject} lacked a thread that an uncaught exception had ended")
        }
        (Signal::Completion, 1) => format!("{subject} did not finish"),
        (Signal::Completion, _) => format!("a copy of {subject} did not finish"),
        (Signal::Output, _) => format!("{hosts} printed {}", quoted(subject)),
        (Signal::Process, 1) => format!("{subject} exited with code 0, and stayed down"),
        (Signal::Process, _) => {
            format!("a copy of {subject} exited with code 0, and stayed down")
        }
    }
}

/// Describes the subject of [`Signal::Requests`] as a verb phrase. `s` ends the verb.
fn request(property: &InferredProperty, s: &str) -> String {
    let subject = &property.subject;
    if let Some(program) = subject.strip_prefix(ANY_REQUEST) {
        format!("send{s} requests from {program}")
    } else if let Some(what) = subject.strip_prefix(CLAIM) {
        format!("claim{s} {}", quoted(what))
    } else if let Some(path) = subject.strip_prefix(READ) {
        let result = if property.needs_node {
            " successfully"
        } else {
            ""
        };
        format!("read{s} {path}{result}")
    } else {
        let (verb, path) = subject.split_once(' ').unwrap_or_default();
        format!("{}{s} {path}", verb.replace("setData", "update"))
    }
}
