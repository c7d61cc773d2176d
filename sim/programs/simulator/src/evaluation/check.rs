//! The interface of a check of programs: what it can read, and what it returns.
//!
//! To add a check:
//!
//! 1. Create a file in `evaluation/checks` with a `pub(super) const CHECK: Check`, which names and
//!    describes its property. This file documents what it can read and return.
//! 2. Identify the property with `CheckId::from(NAME).about(program)`. Return a
//!    `CheckReport::passed` with the number of examined items, and for each violation a
//!    `Finding::new(id, Class::Property, at, diagnosis!(NewCode, "message"))`. Add its code to
//!    `model/core/types/src/cause/code.rs`. The code and the fields (`with`) form the fingerprint,
//!    so they must not vary with the seed. `about_host` lets `explain` select events.
//! 3. Add the module to `evaluation/checks/mod.rs`, and its `CHECK` to `OF_TESTS`. Test it in
//!    `tests/tests/acceptance/programs`, and update the generated files.

use super::index::Index;
use super::index::activity::Activity;
use super::index::programs::ProgramEvents;
use crate::spec::programs::ProgramSpec;
use std::collections::BTreeSet;
use zabsim_engine::environment::external::{CopyEvent, RecordedInputs};
use zabsim_engine::run::RunOutcome;
use zabsim_engine::spec::WarningKind;
use zabsim_engine::spec::{Plan, RequiredHolder, SuspectedLeak};
use zabsim_types::Time;
use zabsim_types::run::{CheckId, CheckReport, Finding, Reached, Verdict};

/// A check of programs.
pub(crate) struct Check {
    /// The name and the description of each property that the check reports. `zabsim list` shows
    /// them, `expect.examine` accepts them, and each has a status in the summary of a set of runs.
    pub(crate) properties: &'static [(&'static str, &'static str)],
    pub(crate) run: fn(&Run<'_>) -> Results,
}

/// What a scenario or a Cargo test requires of its programs.
#[derive(Default)]
pub struct Requirements<'a> {
    /// The programs, with their declared properties.
    pub programs: &'a [ProgramSpec],
    /// The plan with its generated faults, or `None` if it is unknown.
    pub plan: Option<&'a Plan>,
    /// The resources that must have a holder, in addition to those of the programs' claims.
    pub held: &'a [RequiredHolder],
    /// False if the test allows hidden failures, and a recovery that cannot be checked.
    pub is_strict: bool,
    /// Whether the test sets `strict = true`. Only a service with a restart policy may then exit
    /// after a fault.
    pub is_explicitly_strict: bool,
    /// The expected verdict.
    pub verdict: Verdict,
    /// Further claims, locks, elections and programs whose downtime is measured.
    pub measured: Vec<&'a str>,
}

/// A finished run, as a check sees it.
pub(crate) struct Run<'a> {
    pub(crate) required: &'a Requirements<'a>,
    /// The history, the committed log, and the report of the earlier checks.
    pub(crate) outcome: &'a RunOutcome,
    /// The copies of the programs, with their names, starts and stops.
    pub(crate) index: &'a Index,
}

impl<'a> Run<'a> {
    /// Whether the earlier checks have found nothing. A failed run may end early, so a check of
    /// something that must eventually happen needs this.
    pub(crate) fn has_passed(&self) -> bool {
        self.outcome.report.verdict == Verdict::Pass
    }

    /// Iterates over the programs' starts, exits, lines and other events, in time order. Secrets
    /// are masked. `index.hosts[event.copy]` names the copy and its program.
    pub(crate) fn events(&self) -> impl Iterator<Item = CopyEvent<'a>> {
        self.outcome.inputs.iter().flat_map(RecordedInputs::events)
    }

    /// Returns the programs' sessions, requests and nodes, or `None` without a committed log.
    pub(crate) fn activity(&self) -> Option<Activity<'a>> {
        let tree = self.outcome.starting_tree.as_deref();
        let (history, log) = (&self.outcome.history, self.outcome.log.as_ref()?);
        Some(Activity::new(self.index, history, tree, log))
    }

    /// Returns the events together with the programs' settings, and the periods of faults. Returns
    /// `None` without a plan or recorded inputs.
    pub(crate) fn program_events(&self) -> Option<ProgramEvents<'a>> {
        let (programs, plan) = (self.required.programs, self.required.plan?);
        let (report, inputs) = (&self.outcome.report, self.outcome.inputs.as_ref()?);
        Some(ProgramEvents::of(programs, plan, report, inputs))
    }
}

/// The results of a check.
#[derive(Default)]
pub(crate) struct Results {
    /// The lines for the report's table of checks. A finding marks its line as failed.
    pub(crate) entries: Vec<CheckReport>,
    pub(crate) findings: Vec<Finding>,
    pub(crate) warnings: Vec<Warning>,
    /// The coverage marks that the programs reported.
    pub(crate) reached: Vec<Reached>,
    /// The leaks that only a run with more reconnections can confirm.
    pub(crate) suspected_leaks: BTreeSet<SuspectedLeak>,
}

/// A problem that does not fail the run.
pub(crate) struct Warning {
    pub(crate) kind: WarningKind,
    pub(crate) at: Time,
    /// The name of a copy, or empty.
    pub(crate) who: String,
    /// The text. A set of runs reports equal ones once, so it should have no time or host.
    pub(crate) summary: String,
    /// The check whose line in the report shows the warning, if any.
    pub(crate) check: Option<CheckId>,
    /// The violation that a stricter test would report. Accepting it removes the warning.
    pub(crate) finding: Option<Finding>,
}

impl Warning {
    pub(crate) fn new(kind: WarningKind, at: Time, who: &str, summary: String) -> Warning {
        Warning {
            at,
            who: who.into(),
            summary,
            kind,
            check: None,
            finding: None,
        }
    }
}
