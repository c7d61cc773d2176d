//! Removes the secrets from the outcome of a run, after all of its checks.

use super::outcome::RunOutcome;
use crate::environment::external::{ExternalInput, ProgramEvent, RecordedInputs};
use crate::environment::host_event::HostEvent;
use crate::record::redaction::{Learner, Tokens, Visitor, edit_recording};
use zabsim_types::redaction::Redactor;
use zabsim_types::{ProgramId, Time};

impl RunOutcome {
    /// Masks the secrets in everything that can be stored or printed. Call it after the last check.
    /// The trace hash and the verdict remain.
    ///
    /// The inputs of external clients remain too, because only they can reproduce the run. Programs
    /// can be executed again, so their inputs are masked.
    pub fn redact(&mut self) {
        self.redact_with_sources(&[]);
    }

    /// Like [`RunOutcome::redact`], but also masks the credentials that these source files contain.
    /// An exception can quote such a value without its name.
    pub fn redact_with_sources(&mut self, sources: &[String]) {
        let mut learner = Learner {
            redactor: self.redaction.mask().redactor(),
            has_found: false,
        };
        (sources.iter()).for_each(|code| learner.redactor.learn_source(code));
        for (_, input) in self.inputs.iter_mut().flat_map(|all| &mut all.inputs) {
            learner.input(input);
        }
        (self.history.iter_mut()).for_each(|event| learner.event(&mut event.kind));
        let Learner {
            mut redactor,
            has_found,
        } = learner;
        if let Some(violation) = &self.report.violation {
            redactor.learn(violation.message.as_bytes());
        }
        if has_found {
            self.replace_with_tokens(Tokens::new(redactor.clone()));
        }
        self.report.redact(&redactor);
        (self.recording.iter_mut()).for_each(|recording| edit_recording(&redactor, recording));
        for line in self.trace.iter_mut().flat_map(|trace| &mut trace.lines) {
            redactor.edit(&mut line.what);
        }
        for log in self.server_logs.values_mut() {
            *log = redactor.data(log);
        }
        self.redaction.has_found = has_found;
        self.redaction
            .apply_to_actions(&mut self.captured.host_activity);
        for action in &mut self.captured.host_activity.actions {
            redactor.edit(&mut action.what);
        }
        self.redact_feedback(redactor);
    }

    /// Masks only the parts that a campaign's journal takes from a run that passed: its warnings,
    /// and the names of its claims and sites. The run must not be printed or saved.
    pub fn redact_summary(&mut self) {
        let redactor = self.redaction.mask().redactor();
        self.report.redact_summary(&redactor);
        self.redact_feedback(redactor);
    }

    /// Masks the warnings, sites and inferred properties, none of which are in the trace.
    fn redact_feedback(&mut self, redactor: Redactor) {
        let sites = self.captured.fault_coverage.0.values_mut();
        sites.for_each(|sites| redactor.edit_keys(sites));
        for opportunity in &mut self.captured.opportunities {
            redactor.edit(&mut opportunity.site);
        }
        for (_, input) in self.inputs.iter_mut().flat_map(|all| &mut all.inputs) {
            let ExternalInput::Program(_, ProgramEvent::Host(event)) = input else {
                continue;
            };
            match event {
                HostEvent::Warning(text) => redactor.edit(text),
                HostEvent::Aimed(aim) => redactor.edit_all(aim),
                // The stored form lacks `is_suspected`.
                HostEvent::Inferred(inference) => {
                    let is_suspected = inference.is_suspected;
                    redactor.edit_all(inference);
                    inference.is_suspected = is_suspected;
                    redactor.edit_keys(&mut inference.unchecked);
                }
                _ => {}
            }
        }
        self.redaction.redactor = redactor;
    }

    fn replace_with_tokens(&mut self, mut tokens: Tokens) {
        if let Some(tree) = &self.starting_tree {
            tokens.keep(tree);
        }
        (self.history.iter_mut()).for_each(|event| tokens.event(&mut event.kind));
        self.log.iter_mut().for_each(|log| tokens.log(log));
        if let Some(inputs) = self
            .inputs
            .as_mut()
            .filter(|inputs| inputs.are_from_hosts())
        {
            mark_as_masked(inputs);
            (inputs.inputs.iter_mut()).for_each(|(_, input)| tokens.input(input));
            self.report.inputs = Some(inputs.inputs.len() as u64);
        }
    }
}

/// Records that a simulation of `inputs` may have another trace hash than their run.
fn mark_as_masked(inputs: &mut RecordedInputs) {
    let is_declaration = |input: &ExternalInput| {
        matches!(
            input,
            ExternalInput::Program(_, ProgramEvent::Host(HostEvent::Declared { .. }))
        )
    };
    if !inputs.masks_secrets() {
        let last = inputs
            .inputs
            .iter()
            .rposition(|(_, input)| is_declaration(input));
        let mark = ExternalInput::Program(ProgramId(1), HostEvent::MasksSecrets.into());
        (inputs.inputs).insert(last.map_or(0, |last| last + 1), (Time::ZERO, mark));
    }
}
