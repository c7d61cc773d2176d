//! Identifies the bug behind an application's violation, by the behavior of the host at fault.
//!
//! The result depends only on one run, and on what its programs do without faults. A text names what
//! the host did, and never the fault that made it do so, because one bug has many triggers. If in
//! doubt, a rule splits one bug instead of joining two.

pub(crate) mod departures;
mod examination;
mod exceptions;
mod exits;
mod former;
mod items;
mod lost_state;
mod overlaps;
mod skipped_changes;
mod stable_text;
mod stalls;
mod statements;

pub(crate) use examination::Examination;
pub use statements::SourceLines;

use examination::time_of;
use stable_text::stable_line;
use zabsim_engine::spec::Signal;
use zabsim_types::behavior::Behavior;
use zabsim_types::cause::Code;
use zabsim_types::run::{CheckKind, Finding};
use zabsim_types::symptom::essential;

/// The kinds of violations, by the evidence that identifies their bugs.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// A resource had too many holders.
    Overlap,
    /// A program ended.
    Exit,
    /// A program spun, or never blocked.
    Hang,
    /// A program printed a forbidden line.
    Line,
    LostItem,
    RepeatedItem,
    Vacancy,
    LostNode,
    SurplusNode,
    LostWatch,
    /// Other work stopped, or never finished.
    Stall,
    /// The fields of the violation identify the bug.
    Specific,
    Other,
}

impl Kind {
    fn of(finding: &Finding) -> Kind {
        match (&finding.diagnosis.cause.code, Signal::of(&finding.check)) {
            (
                Code::OverlappingClaims
                | Code::TooManyHolders
                | Code::SharedAndExclusive
                | Code::TokenNotIncreasing,
                _,
            ) => Kind::Overlap,
            (Code::Exited | Code::Killed | Code::Restarted | Code::NotRunning, _) => Kind::Exit,
            (Code::ForbiddenLine, _) => Kind::Line,
            (Code::NeverProcessed, _) => Kind::LostItem,
            (Code::ProcessedTwice, _) => Kind::RepeatedItem,
            (Code::Vacant, _) | (_, Some(Signal::Holder)) => Kind::Vacancy,
            (Code::TooManyChildren, _) => Kind::SurplusNode,
            (Code::MissingZnode | Code::TooFewChildren, _) | (_, Some(Signal::Ephemeral)) => {
                Kind::LostNode
            }
            (Code::NoView | Code::StaleView, _) | (_, Some(Signal::Watch)) => Kind::LostWatch,
            (
                Code::NoProgress
                | Code::MissingLine
                | Code::NotFinished
                | Code::NeverReady
                | Code::Deadlock
                | Code::Unhealthy,
                _,
            )
            | (_, Some(_)) => Kind::Stall,
            (Code::Hung, _) => Kind::Hang,
            (Code::Misuse | Code::NotRunnable, _) => Kind::Specific,
            _ if matches!(
                finding.check.kind,
                CheckKind::Assertions | CheckKind::Sanitizers
            ) =>
            {
                Kind::Specific
            }
            _ => Kind::Other,
        }
    }
}

impl Examination<'_> {
    /// Whether `finding` reports work that has stopped. Its behavior then needs the
    /// [departures](departures).
    pub(crate) fn is_stall(&self, finding: &Finding) -> bool {
        match Kind::of(finding) {
            Kind::Vacancy | Kind::LostNode | Kind::LostWatch | Kind::Stall => true,
            Kind::LostItem => self.is_item_pending(finding),
            _ => false,
        }
    }

    /// Returns the behavior that led to `finding`, or `None` if that is not an application's.
    pub(crate) fn behavior(&self, finding: &Finding) -> Option<Behavior> {
        let cause = &finding.diagnosis.cause;
        if self.hosts.is_empty() || !cause.is_applications(&finding.check) {
            return None;
        }
        let (kind, is_stall) = (Kind::of(finding), self.is_stall(finding));
        let found = match kind {
            _ if is_stall => self.stall(finding, kind),
            Kind::Overlap => self.overlap(finding),
            Kind::SurplusNode => self.surplus_node(finding),
            Kind::Exit => self.exit(finding),
            Kind::Hang => self.hang(finding),
            Kind::Line => self.forbidden_line(finding),
            Kind::LostItem => self.lost_item(finding),
            Kind::RepeatedItem => self.repeated_item(finding),
            _ => None,
        };
        let mut behavior = found.unwrap_or_else(|| self.symptom(finding, kind));
        behavior.text = self.without_replica_number(behavior.text);
        behavior.former_text = (behavior.former_text.take())
            .map(|text| self.without_replica_number(text))
            .filter(|text| *text != behavior.text);
        behavior.is_stall = is_stall;
        // Without a request that shows how, another host's fault is no reason to repeat an item.
        let is_alone = kind == Kind::RepeatedItem && behavior.is_weak;
        let site = behavior.site.as_ref().filter(|_| is_alone);
        let host = site.and_then(|site| self.host_named(&site.host));
        behavior.trigger = (self.circumstances).trigger(&finding.check, finding.at, cause, host);
        Some(behavior)
    }

    /// Gives numbered programs, such as the pods `web-0` and `web-1`, one name at the start of `text`.
    fn without_replica_number(&self, text: String) -> String {
        fn stem(program: &str) -> &str {
            program.trim_end_matches(|letter: char| letter.is_ascii_digit())
        }
        let (own, rest) = text.split_once(' ').unwrap_or_default();
        let mut others = self.hosts.iter().filter(|host| host.program != own);
        let is_numbered = |program: &str| stem(program) != program;
        match is_numbered(own)
            && others.any(|host| is_numbered(&host.program) && stem(&host.program) == stem(own))
        {
            true => format!("{}* {rest}", stem(own)),
            false => text,
        }
    }

    /// Describes a violation by its own fields.
    fn symptom(&self, finding: &Finding, kind: Kind) -> Behavior {
        let cause = essential(finding.diagnosis.cause.clone());
        let fields = cause.fields.iter().map(|(name, value)| match &**name {
            "claim" => format!(", {}", self.claim_label(value).0),
            "error" | "line" => format!(", {name} {}", stable_line(value)),
            _ => format!(", {name} {value}"),
        });
        let text = format!(
            "{} failed ({}{})",
            finding.check,
            cause.code,
            String::from_iter(fields)
        );
        let (at, paths) = (
            time_of(finding),
            finding.diagnosis.cause.presentation().paths,
        );
        let site = |host| match paths.first() {
            // A request for any other node would be a coincidence.
            Some(path) => self.last_request_below(host, path, at),
            None => self.last_step(host, at),
        };
        Behavior {
            is_weak: !matches!(kind, Kind::Specific | Kind::Hang),
            site: self.named_hosts(finding).first().copied().and_then(site),
            ..Behavior::new(text)
        }
    }
}
