//! The schema of a run's report, as in `run.json` and the output of `--json`. It is versioned, and
//! a reader rejects versions that it does not know.

pub mod behavior;
mod check_id;
pub mod circumstances;
mod decision;
pub mod downtime;
pub mod stack;
pub(crate) mod stored;
pub mod timeline;

pub use check_id::{CheckId, CheckKind};
pub use decision::{Class, Finding, ONLY_ACCEPTED, Role};

use crate::Time;
use crate::cause::Cause;
use crate::release::Release;
use behavior::Behavior;
use circumstances::{Accepted, Circumstances};
use downtime::Downtime;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use stored::{StoredEntry, StoredRefusal};
use timeline::{HoldKind, TimelineEvent};

/// The version of the `RunReport` schema that this build writes and reads.
pub const RUN_SCHEMA: u32 = 3;

/// The value of `Violation::check` if a limitation of zabsim left the run undecided.
pub const LIMITATION: &str = "limitation";

/// How a run ended.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    /// Every check held and everything finished.
    #[default]
    Pass,
    /// A safety or consistency check failed.
    Fail,
    /// The run did not finish, which is a liveness failure.
    Stuck,
    /// The same scenario and seed produced a different trace hash.
    Diverged,
    /// The system under test panicked.
    Crashed,
    /// A check reached its effort limit, or zabsim could not simulate the run further.
    Undecided,
}

impl Verdict {
    /// The process exit code for this verdict.
    pub const fn exit_code(self) -> u8 {
        match self {
            Verdict::Pass => 0,
            Verdict::Fail => 1,
            Verdict::Stuck => 3,
            Verdict::Diverged => 4,
            Verdict::Crashed => 5,
            Verdict::Undecided => 6,
        }
    }

    /// The verdict's name, as in JSON.
    pub const fn word(self) -> &'static str {
        match self {
            Verdict::Pass => "pass",
            Verdict::Fail => "fail",
            Verdict::Stuck => "stuck",
            Verdict::Diverged => "diverged",
            Verdict::Crashed => "crashed",
            Verdict::Undecided => "undecided",
        }
    }
}

/// The result of one run. Only [`RunReport::decide`] sets its verdict.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct RunReport {
    /// `RUN_SCHEMA` of the writer.
    pub schema: u32,
    /// The writer's version and source commit, as in `0.1.0+2759423…`. Version 0.1.0 wrote no
    /// commit.
    pub version: String,
    /// The scenario's name.
    pub scenario: String,
    /// A one-sentence description of the scenario.
    pub about: String,
    /// The seed, as `0x` and 16 hexadecimal digits.
    pub seed: String,
    /// The IDs of the injected bugs. Omitted from JSON if empty.
    #[serde(rename = "planted", default, skip_serializing_if = "Vec::is_empty")]
    pub injected_bugs: Vec<String>,
    /// The injected bugs whose code path the run reached. The others cannot have had any effect.
    #[serde(rename = "consulted", default, skip_serializing_if = "Vec::is_empty")]
    pub reached_bugs: Vec<String>,
    #[serde(rename = "verdict")]
    decided: Decided,
    as_expected: bool,
    /// Everything that the checks have found, except for accepted violations.
    #[serde(skip)]
    pub(crate) findings: Vec<Finding>,
    /// Descriptions of the scenario's expectations that the run did not meet.
    #[serde(default)]
    pub unmet: Vec<String>,
    /// The trace hash: 16 hexadecimal digits.
    pub trace_hash: String,
    /// The number of events in the trace.
    pub events: u64,
    /// Virtual time simulated, in milliseconds.
    pub virtual_ms: u64,
    /// Wall time from the start to the verdict, in milliseconds.
    pub wall_ms: f64,
    /// The fraction of the wall time spent in checks, from 0 to 1.
    pub checks_share: f64,
    /// The fraction of the wall time spent checking the client history. It is included in
    /// `checks_share`.
    #[serde(default)]
    pub history_share: f64,
    /// Number of servers: voters and observers.
    pub servers: u32,
    /// Number of clients.
    pub clients: u32,
    /// The number of client operations, by outcome.
    pub client_ops: ClientOps,
    /// The number of times that a leader was established.
    pub elections: u32,
    /// Faults applied, in order.
    pub faults: Vec<FaultRecord>,
    /// Disk faults that were skipped, because no correct system could survive them or there was
    /// nothing to damage.
    pub refused: Vec<RefusalRecord>,
    /// The triggers of scripted faults whose condition never occurred, as the scenario names them.
    pub untriggered: Vec<String>,
    /// The coverage marks that the run reached, with their counts.
    pub reached: Vec<Reached>,
    /// The notable events, in time order.
    pub timeline: Vec<TimelineEntry>,
    /// Each check's verdict.
    pub checks: Vec<CheckReport>,
    /// The first violation or the reason why the run is stuck, if any.
    pub violation: Option<Violation>,
    /// The command that reproduces this run.
    pub reproduce: String,
    /// The number of inputs from external clients, or `None` if the run accepted none. They are
    /// stored in `inputs.jsonl` next to the report, and are needed to reproduce the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub inputs: Option<u64>,
    /// The scenario as TOML, before any random values were generated. It lets the run be replayed
    /// from the report alone.
    pub scenario_toml: String,
    /// The latest ZooKeeper release that the writer knew. If it is `None`, the built-in servers
    /// followed [`Release::BASELINE`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latest_zookeeper: Option<Release>,
    /// The parts of `about`, if it lists injected bugs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub about_parts: Option<AboutParts>,
    /// The names of the passed checks whose detail is a finding, such as a hint's warning.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub noteworthy_checks: Vec<CheckId>,
    /// The time in which the ensemble, the claims and the services were unavailable.
    #[serde(default, skip_serializing_if = "Downtime::is_empty")]
    pub downtime: Downtime,
    /// The circumstances of the violation, if it is an application's.
    #[serde(default, skip_serializing_if = "Circumstances::is_empty")]
    pub circumstances: Circumstances,
    /// The behavior that led to the violation, if it is an application's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub behavior: Option<Behavior>,
    /// The behaviors that led to the application's other failures, by their symptoms.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub other_behaviors: BTreeMap<String, Behavior>,
    /// The scenario's `[[accept]]` entries, each with the violations that it covered.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub accepted: Vec<Accepted>,
    /// The name or path under which the user gave a failed scenario, if it has programs or a file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scenario_file: Option<String>,
    /// The files of the saved run that keep a credential, because a replay needs it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub credentials_in: Vec<String>,
    /// The cause that was inferred on loading, if the report was stored before violations had
    /// codes. It serves only for display: it is never stored, and fingerprints ignore it.
    #[serde(skip)]
    pub inferred_cause: Option<Cause>,
}

/// The part of a [`RunReport`] that callers can read, but not change.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Decided {
    /// How the run ended.
    pub verdict: Verdict,
}

/// Makes `report.verdict` a read-only field.
impl std::ops::Deref for RunReport {
    type Target = Decided;

    fn deref(&self) -> &Decided {
        &self.decided
    }
}

/// The parts of the description of a run with injected bugs.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct AboutParts {
    /// The scenario's own description.
    pub scenario: String,
    /// Each injected bug's ID and title, as in `fear#34, setData accepts any version`.
    pub bugs: Vec<String>,
}

impl RunReport {
    /// Whether the run's violation belongs to a check of this kind.
    pub fn violates(&self, kind: CheckKind) -> bool {
        (self.violation.as_ref()).is_some_and(|violation| violation.check.kind == kind)
    }

    /// Returns the text of the behavior, unless the evidence is too weak to identify the bug.
    pub fn bug(&self) -> Option<&str> {
        let strong = self.behavior.as_ref().filter(|behavior| !behavior.is_weak);
        strong.map(|behavior| &*behavior.text)
    }

    /// Returns the entry of the first check of this kind, if there is one.
    pub fn check(&self, kind: CheckKind) -> Option<&CheckReport> {
        self.checks.iter().find(|check| check.name.kind == kind)
    }

    /// Makes `detail` the noteworthy result of a check, unless that has failed or has one.
    pub fn note(&mut self, check: CheckId, detail: &str) {
        match self.checks.iter_mut().find(|known| known.name == check) {
            Some(known) if !known.ok || self.noteworthy_checks.contains(&check) => return,
            Some(known) => known.detail = detail.into(),
            None => self
                .checks
                .push(CheckReport::passed(check.clone(), 1, detail)),
        }
        self.noteworthy_checks.push(check);
    }

    /// Whether `check` has given a warning. Repeated deliveries of a queue are only a statistic.
    pub fn has_warned(&self, check: &CheckId) -> bool {
        self.noteworthy_checks.contains(check) && check.kind != CheckKind::AtLeastOnce
    }

    /// Whether the check with this name examined anything, such as an output line or an operation.
    pub fn has_examined(&self, name: &str) -> bool {
        self.checks
            .iter()
            .any(|check| check.name == name && check.examined > 0)
    }
}

/// The number of client operations with each outcome.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct ClientOps {
    /// Operations that succeeded.
    pub ok: u64,
    /// Operations that failed with a definite error.
    pub failed: u64,
    /// Operations whose outcome is unknown.
    pub unknown: u64,
}

impl ClientOps {
    /// Returns the number of operations with a known outcome.
    pub fn answered(&self) -> u64 {
        self.ok + self.failed
    }
}

/// A fault that was applied.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct FaultRecord {
    /// When the fault fired, in milliseconds of virtual time.
    pub at_ms: u64,
    /// The fault's kind, such as `crash` or `partition`.
    pub kind: String,
    /// A description of the fault and its targets.
    pub what: String,
}

/// A disk fault that was skipped.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(from = "StoredRefusal", into = "StoredRefusal")]
pub struct RefusalRecord {
    /// When the fault was due, in milliseconds of virtual time.
    pub at_ms: u64,
    /// The fault's label.
    pub fault: String,
    /// The fault kind: `wipe`, `bit-rot`, `bad-read`.
    pub kind: String,
    /// Why the fault was skipped.
    pub reason: String,
    /// Whether zabsim generated the fault. Otherwise a scenario or test scripted it.
    pub generated: bool,
}

/// A coverage mark that the run reached, such as a synchronization case or recovery path.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Reached {
    /// The mark's name, such as `sync-trunc-diff`.
    pub mark: String,
    /// The number of times that the run reached it.
    pub count: u64,
}

/// A line of the timeline.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(from = "StoredEntry", into = "StoredEntry")]
pub struct TimelineEntry {
    /// The virtual time of the event.
    pub at: Time,
    /// The process, such as `s1` or `c2`, or empty for the simulator.
    pub who: String,
    /// The event's category.
    pub topic: Topic,
    pub(crate) event: TimelineEvent,
    /// The text of a display-only entry, or the text that an earlier release stored. `None` means
    /// the event's current wording.
    pub(crate) text: Option<String>,
}

impl TimelineEntry {
    /// Creates an entry for an event.
    pub fn new(at: Time, who: String, topic: Topic, event: &TimelineEvent) -> TimelineEntry {
        TimelineEntry {
            at,
            who,
            topic,
            event: event.clone(),
            text: None,
        }
    }

    /// Creates a display-only entry. Its event is [`TimelineEvent::Other`].
    pub fn note(at: Time, who: String, topic: Topic, text: String) -> TimelineEntry {
        TimelineEntry {
            at,
            who,
            topic,
            event: TimelineEvent::Other,
            text: Some(text),
        }
    }

    /// Creates an entry from the text of a release that stored no events.
    pub fn from_stored_text(at: Time, who: String, topic: Topic, what: String) -> TimelineEntry {
        StoredEntry {
            at_us: at,
            who,
            topic,
            what,
            event: None,
        }
        .into()
    }

    /// Returns a copy of the event that the entry reports.
    pub fn event(&self) -> TimelineEvent {
        self.event.clone()
    }

    /// The preemption that the entry reports, if any.
    pub fn preemption(&self) -> Option<&crate::timeline::Preemption> {
        match &self.event {
            TimelineEvent::Preempted(preemption) => Some(preemption),
            _ => None,
        }
    }

    /// The entry in English, in the current wording.
    pub fn text(&self) -> String {
        match (&self.event, &self.text) {
            (TimelineEvent::Other, Some(text)) => text.clone(),
            (event, _) => event.to_string(),
        }
    }

    /// Like [`TimelineEntry::text`], without session IDs and generated fault labels.
    pub fn short_text(&self) -> String {
        match &self.event {
            TimelineEvent::Other => self.text(),
            event => event.short_text(),
        }
    }

    /// Whether the entry records a claim: the application under test reported that it holds a
    /// resource. The topic `Turn` alone does not identify a claim, because built-in recipes also
    /// use that topic.
    pub fn is_claim(&self) -> bool {
        self.topic == Topic::Turn
            && matches!(
                self.event,
                TimelineEvent::Held {
                    kind: HoldKind::Claim,
                    ..
                }
            )
    }
}

/// Returns the [short text](TimelineEntry::short_text) of a fault's entry. Older saved runs record
/// the end of a fault without its action. The action is then taken from the entry in `timeline`
/// that injected the fault with the same label.
pub fn fault_description(line: &TimelineEntry, timeline: &[TimelineEntry]) -> String {
    let TimelineEvent::FaultEnded {
        label,
        action: None,
    } = line.event()
    else {
        return line.short_text();
    };
    let mut faults = timeline
        .iter()
        .rev()
        .filter(|entry| entry.topic == Topic::Fault);
    let action = faults.find_map(|entry| match entry.event() {
        TimelineEvent::FaultInjected {
            label: other,
            action,
            ..
        } if other == label => Some(action),
        _ => None,
    });
    TimelineEvent::FaultEnded { label, action }.short_text()
}

/// The stored text of [`TimelineEvent::Elected`].
pub const ELECTED: &str = "is elected";

/// The stored text of [`TimelineEvent::Restarted`].
pub const STARTS_AGAIN: &str = "starts again";

/// The reason in the text of a [`TimelineEvent::ConnectionLost`] that has `lone_check` set.
pub const LONE_CHECK: &str = " because ZooKeeper allows a check only inside a multi";

/// The category of a timeline entry.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Topic {
    /// The run enters a new phase, as when all faults end.
    Phase,
    /// A check is violated.
    Violation,
    /// A fault is injected, or cannot be injected.
    Fault,
    /// The script reaches a named point.
    Mark,
    /// A disk fault is skipped.
    Refused,
    /// A lasting fault ends.
    FaultOver,
    /// A leader is established.
    Leader,
    /// A server begins or ends a role.
    Role,
    /// A server stops itself, gets a new disk or restarts.
    Process,
    /// A process crashes, possibly losing unsynced data.
    Death,
    /// A client learns that its session has expired.
    Expiry,
    /// A server recovers from its disk or is synchronized.
    Recovery,
    /// A session starts or ends.
    Session,
    /// A client disconnects or reconnects.
    Connection,
    /// A scripted operation completes.
    Operation,
    /// A recipe notices that it has lost a lock or a leadership term, or acts after losing it.
    RecipeLoss,
    /// A client or program starts to hold a lock, a leadership term or a claim.
    Turn,
    /// A program prints a line to standard output.
    Output,
    /// A program prints a line to standard error, where many programs log.
    ErrorOutput,
}

/// A check's verdict.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct CheckReport {
    /// The check.
    pub name: CheckId,
    /// Whether the check found no violation.
    pub ok: bool,
    /// The number of items that the check examined. A pass with 0 proves nothing.
    pub examined: u64,
    /// Describes the violation or, if the check passed, the items that `examined` counts.
    pub detail: String,
    /// The cause of the run's violation, if this check reported it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<Cause>,
}

impl CheckReport {
    /// Returns the entry of a check that has examined `items`, with its first finding if any.
    pub fn of(
        name: impl Into<CheckId>,
        examined: u64,
        items: &str,
        found: Option<&Finding>,
    ) -> Self {
        let detail = found.map_or(items, |finding| &finding.diagnosis.message);
        let ok = found.is_none_or(|finding| finding.verdict == Verdict::Undecided);
        CheckReport {
            ok,
            ..CheckReport::passed(name, examined, detail)
        }
    }

    /// Returns the entry of a check that has found nothing so far.
    pub fn passed(name: impl Into<CheckId>, examined: u64, detail: impl Into<String>) -> Self {
        CheckReport {
            name: name.into(),
            ok: true,
            examined,
            detail: detail.into(),
            cause: None,
        }
    }
}

/// Whether any check verified who held a lock or leadership. Each item is a check's name and its
/// [`CheckReport::examined`] count. False if the run had no claims and used no built-in recipe.
pub fn checks_holders<'a>(checks: impl IntoIterator<Item = (&'a str, u64)>) -> bool {
    const EXCLUSION_CHECKS: [&str; 4] = [
        "mutual-exclusion",
        "one-leader-per-term",
        "one-holder",
        "k-exclusion",
    ];
    let mut checks = checks.into_iter();
    checks.any(|(name, examined)| examined > 0 && EXCLUSION_CHECKS.contains(&name))
}

/// The message to show if [`checks_holders`] is false.
pub const HOLDERS_NOT_JUDGED: &str = "mutual exclusion was not checked: no client reported a claim";

/// A violation of a check.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Violation {
    /// The check.
    pub check: CheckId,
    /// When the violation was detected, in milliseconds of virtual time.
    pub at_ms: u64,
    /// A description of the observed and the allowed behavior.
    pub message: String,
}
