//! Detects that a run with programs can no longer pass, so that it ends early.
//!
//! The final checks still decide the verdict. This module may miss a failure, but it must never
//! report one that they would not.

use crate::hosts::Hosts;
use crate::spec::programs::{ProgramSpec, regex};
use crate::spec::{Expectation, ProgramKind};
use regex::Regex;
use zabsim_engine::environment::external::{ExternalInput, ProgramEnd, ProgramEvent};
use zabsim_engine::environment::host_event::HostEvent;
use zabsim_engine::simulator::Inspector;
use zabsim_engine::spec::lines::{is_progress_report, plain_line};
use zabsim_model::first_overlap;
use zabsim_properties::{Instance, Observed, assertions};
use zabsim_types::run::Verdict;
use zabsim_types::{HistoryEvent, HistoryKind, Time, seed_cycles};

/// How long a run continues after a program's failure, in microseconds. The report then shows its
/// consequences, and the other programs that fail for the same reason.
const AFTERMATH_US: u64 = 10_000_000;

/// How long a run waits for the end of an overlap of claims, in microseconds. The duration of an
/// overlap distinguishes a late release from a missing one.
const OVERLAP_US_MAX: u64 = 30_000_000;

/// The history is searched for overlaps at every claim until it has this many, and then less often.
const CLAIMS_PER_SEARCH: usize = 64;

/// The requirements on one copy of a program.
struct Requirements {
    is_service: bool,
    forbidden_lines: Vec<Regex>,
}

/// Follows a run's inputs and history.
pub(super) struct FailureWatch {
    copies: Vec<Requirements>,
    /// Whether a property applies to every fault-free period. Only a complete run checks it,
    /// although it may have failed first.
    has_periodic_property: bool,
    /// The numbers of inputs and history events that have been examined.
    examined: (usize, usize),
    claims: Vec<HistoryEvent>,
    /// The number of `claims` and the time at which the next search for an overlap is due.
    next_search: (usize, Option<Time>),
    /// The time of the first failed exit, crash loop or deadlock.
    program_failed_at: Option<Time>,
    /// The time of the first forbidden line or failed assertion.
    property_failed_at: Option<Time>,
}

impl FailureWatch {
    /// Returns `None` if the run with `seed` must be complete.
    pub(super) fn new(programs: &[ProgramSpec], seed: u64) -> Option<FailureWatch> {
        let copies = programs
            .iter()
            .flat_map(|it| (0..it.copies).map(|_| &it.host));
        let copies = copies.map(|host| Requirements {
            is_service: host.kind == Some(ProgramKind::Service) && !host.layers.common.is_scaled(),
            forbidden_lines: Vec::from_iter(host.expectations.iter().filter_map(|it| match it {
                Expectation::NeverPrints(pattern) => Some(regex(pattern)),
                _ => None,
            })),
        });
        seed_cycles::may_end_early(seed).then(|| FailureWatch {
            copies: copies.collect(),
            has_periodic_property: programs
                .iter()
                .flat_map(|it| &it.host.expectations)
                .any(|it| {
                    matches!(
                        it,
                        Expectation::View { .. }
                            | Expectation::Prints {
                                every_us: Some(_),
                                ..
                            }
                    )
                }),
            examined: (0, 0),
            claims: Vec::new(),
            next_search: (1, None),
            program_failed_at: None,
            property_failed_at: None,
        })
    }

    /// Whether the run has failed, and should end now.
    pub(super) fn should_end(&mut self, run: &Inspector<'_>) -> bool {
        let (inputs, history) = (run.clients.inputs(), run.recorder.history());
        let examined = std::mem::replace(&mut self.examined, (inputs.len(), history.len()));
        for (position, (at, input)) in inputs.iter().enumerate().skip(examined.0) {
            if let ExternalInput::Program(id, event) = input {
                let original = run.recorder.redaction.original(position);
                self.observe(*at, id.0 as usize - 1, original.unwrap_or(event));
            }
        }
        let is_claim = |it: &&HistoryEvent| matches!(it.kind, HistoryKind::Claim(_));
        self.claims
            .extend(history.iter().skip(examined.1).filter(is_claim).cloned());
        let supervisor = Hosts::of(run.hosts.as_deref())
            .expect("the run has hosts")
            .supervisor();
        if supervisor.has_crash_loop() {
            self.program_failed_at.get_or_insert(run.now);
        }
        // After the heal, the other properties would blame the programs for a short recovery.
        let property_failed_at = self
            .property_failed_at
            .filter(|_| !run.faults.are_healed() && !self.has_periodic_property);
        let mut failures = self.program_failed_at.into_iter().chain(property_failed_at);
        // A service that keeps failing may be the cause, so wait for the end of its probation.
        failures.any(|at| run.now >= at.plus(AFTERMATH_US))
            && supervisor.probation_end(run.now).is_none()
            || self.has_complete_overlap(run)
    }

    fn observe(&mut self, at: Time, copy: usize, event: &ProgramEvent) {
        let requirements = &self.copies[copy];
        let is_forbidden = |line: &str| {
            let mut patterns = requirements.forbidden_lines.iter();
            patterns.any(|it| it.is_match(&plain_line(line)))
        };
        let failed_at = match event {
            ProgramEvent::Ends(end) if requirements.is_service || *end != ProgramEnd::Exited(0) => {
                &mut self.program_failed_at
            }
            ProgramEvent::Host(HostEvent::Deadlocked { .. } | HostEvent::Abandoned) => {
                &mut self.program_failed_at
            }
            ProgramEvent::Prints(line) if is_progress_report(line) => return,
            ProgramEvent::Prints(line) | ProgramEvent::PrintsError(line) if is_forbidden(line) => {
                &mut self.property_failed_at
            }
            ProgramEvent::Host(HostEvent::Assertion(record)) if is_failed_assertion(record) => {
                &mut self.property_failed_at
            }
            _ => return,
        };
        failed_at.get_or_insert(at);
    }

    /// Whether an overlap of claims is a violation, and has ended or lasted for long enough.
    fn has_complete_overlap(&mut self, run: &Inspector<'_>) -> bool {
        let (count, now) = (self.claims.len(), run.now);
        if count < self.next_search.0 && self.next_search.1.is_none_or(|due| now < due) {
            return false;
        }
        // The final check needs one committed log for the whole run.
        let has_new_log = !run.servers.log().lost.is_empty();
        if run.plan.ensemble.is_opaque() || run.plan.data_loss_allowed || has_new_log {
            return false;
        }
        let overlap = first_overlap(&self.claims, &run.clients.unaware(run.now, run.recorder));
        let complete_at = overlap.map(|(at, until)| until.min(at.plus(OVERLAP_US_MAX)));
        self.next_search = (count + 1 + count / CLAIMS_PER_SEARCH, complete_at);
        complete_at.is_some_and(|at| at <= now)
    }
}

/// Whether a record of an assertion SDK fails the run.
fn is_failed_assertion(record: &str) -> bool {
    record.contains("false") && {
        let mut run = Observed::default();
        run.instances
            .push(Instance::new(String::new(), String::new()));
        run.assertions
            .push(run.line(Time::ZERO, 0, record.to_string()));
        (assertions::check(&run).0.failures.iter()).any(|it| it.verdict == Verdict::Fail)
    }
}
