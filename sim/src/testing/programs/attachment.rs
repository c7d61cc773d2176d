//! Attaches a test's programs to the driver, which knows only their outlines.

use serde_json::{Value, json};
use zabsim_driver::RunResult;
use zabsim_driver::cargo::{ProgramsRun, TestPrograms};
use zabsim_simulator::account::{Account, Activity, TestSetup, missed_goals, warnings_of_programs};
use zabsim_simulator::spec::Fault;
use zabsim_simulator::{
    ProgramOutline, ProgramSpec, RunOutcome, divergence, pin_commands, resolve_commands,
    validate_fault_hosts,
};
use zabsim_types::{Error, error};

/// The programs of a test, of which there is at least one.
pub(super) struct Attachment {
    pub(super) programs: Vec<ProgramSpec>,
    /// Whether the test has called `strict`.
    pub(super) is_explicitly_strict: bool,
}

impl Attachment {
    /// Returns the parts of the test that determine its goals, and what `run` did.
    fn examine(&self, run: ProgramsRun<'_>) -> (TestSetup<'_>, Option<Activity>) {
        let setup = TestSetup {
            programs: &self.programs,
            has_built_in_clients: false,
            has_servers: run.plan.ensemble.servers() > 0,
            is_calm: run.is_calm,
            asks_for_faults: self.is_explicitly_strict
                || !run.is_calm
                    && (run.outcome.inputs.iter().any(|inputs| inputs.aims_faults())
                        || !run.plan.faults.is_empty()),
            asks_for_connection: self.is_explicitly_strict,
            has_requirements: run.has_requirements,
        };
        let RunOutcome {
            report,
            history,
            inputs,
            captured,
            ..
        } = run.outcome;
        (
            setup,
            setup.activity(run.plan, (report, history), inputs.as_ref(), captured),
        )
    }
}

impl TestPrograms for Attachment {
    fn outlines(&self) -> Vec<ProgramOutline> {
        ProgramSpec::outlines(&self.programs)
    }

    fn validate_fault(&self, fault: &Fault) -> Result<(), Error> {
        validate_fault_hosts(fault, &self.programs, false).map_err(|error| error!("{error}"))
    }

    fn assess(&self, run: ProgramsRun<'_>, result: &mut RunResult) {
        let RunOutcome {
            report,
            history,
            inputs,
            ..
        } = run.outcome;
        let (setup, activity) = self.examine(run);
        let goals = [setup.declared_goals(), setup.implied_goals()].concat();
        let missed = missed_goals(goals.iter(), (report, history), activity.as_ref());
        let gaps = missed.iter().map(|goal| goal.gap.clone()).collect();
        result.warnings = warnings_of_programs(&self.programs, report, history, inputs.as_ref());
        result.account = Account::of_run(report, activity.as_ref(), gaps)
            .with_coverage(&run.outcome.captured.fault_coverage);
    }

    fn has_met_declared_goals(&self, run: ProgramsRun<'_>) -> bool {
        let RunOutcome {
            report, history, ..
        } = run.outcome;
        let (setup, activity) = self.examine(run);
        missed_goals(
            setup.declared_goals().iter(),
            (report, history),
            activity.as_ref(),
        )
        .is_empty()
    }

    fn describe(&self) -> Result<Value, Error> {
        let mut programs = self.programs.clone();
        let commands = resolve_commands(&programs, None).map_err(|error| error.to_string())?;
        pin_commands(&commands, &mut programs, None);
        Ok(Value::from_iter(programs.iter().map(|program| {
            let claims = Value::from_iter(program.claims.iter().map(|claim| {
                json!([
                    claim.what,
                    claim.from,
                    claim.until,
                    claim.lapse,
                    claim.grace_us,
                    claim.within_us
                ])
            }));
            json!([
                program.name,
                program.run,
                program.copies,
                program.environment,
                program.restart_us,
                claims,
                program.host
            ])
        })))
    }

    fn activity_file(&self) -> &'static str {
        divergence::FILE
    }

    fn activity(&self, outcome: &RunOutcome) -> Option<Vec<u8>> {
        divergence::to_json(outcome.captured.host_activity.clone())
    }

    fn compare_activity(&self, saved: &str, outcome: &RunOutcome) -> Option<String> {
        divergence::compare(saved, &outcome.captured.host_activity).ok()
    }
}
