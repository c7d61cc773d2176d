//! Masks the secrets in the report of a run that has its verdict.

use super::symptom::symptom_of;
use crate::redaction::Redactor;
use crate::run::timeline::TimelineEvent;
use crate::run::{CheckId, CheckKind, RunReport, TimelineEntry};
use std::borrow::Cow;

impl RunReport {
    /// Masks every text that can quote a program, a znode or a claim. The scenario remains, because
    /// a replay needs it.
    pub fn redact(&mut self, redactor: &Redactor) {
        self.redact_summary(redactor);
        (self.timeline.iter_mut()).for_each(|entry| entry.redact(redactor));
    }

    /// Like [`RunReport::redact`], but of the timeline, masks only the warnings.
    pub fn redact_summary(&mut self, redactor: &Redactor) {
        let mut renamed = Vec::new();
        for finding in &mut self.findings {
            let behavior =
                symptom_of(finding).and_then(|symptom| self.other_behaviors.remove(&symptom));
            finding.check.redact(redactor);
            redactor.edit(&mut finding.diagnosis.message);
            redactor.edit_all(&mut finding.diagnosis.cause);
            renamed.extend(symptom_of(finding).zip(behavior));
        }
        redactor.edit_keys(&mut self.other_behaviors);
        self.other_behaviors.extend(renamed);
        let behaviors = self
            .behavior
            .iter_mut()
            .chain(self.other_behaviors.values_mut());
        behaviors.for_each(|behavior| redactor.edit_all(behavior));
        for check in &mut self.checks {
            redactor.edit(&mut check.detail);
            check
                .cause
                .iter_mut()
                .for_each(|cause| redactor.edit_all(cause));
        }
        let names = (self.checks.iter_mut().map(|check| &mut check.name))
            .chain(&mut self.noteworthy_checks)
            .chain(
                self.violation
                    .iter_mut()
                    .map(|violation| &mut violation.check),
            );
        names.for_each(|name| name.redact(redactor));
        for accepted in &mut self.accepted {
            redactor.edit_all(&mut accepted.first);
            redactor.edit_all(&mut accepted.behaviors);
        }
        redactor.edit_keys(&mut self.downtime.claims);
        let texts = (self.unmet.iter_mut())
            .chain(&mut self.circumstances.texts)
            .chain(
                self.violation
                    .iter_mut()
                    .map(|violation| &mut violation.message),
            )
            .chain(self.faults.iter_mut().map(|fault| &mut fault.what))
            .chain(self.refused.iter_mut().map(|refusal| &mut refusal.reason))
            .chain(self.reached.iter_mut().map(|reached| &mut reached.mark));
        texts.for_each(|text| redactor.edit(text));
        let entries = self.timeline.iter_mut();
        let warnings = entries.filter(|entry| matches!(entry.event, TimelineEvent::Warning { .. }));
        warnings.for_each(|entry| entry.redact(redactor));
    }
}

impl CheckId {
    /// Masks the subject of an inferred property. Any other subject comes from the scenario.
    fn redact(&mut self, redactor: &Redactor) {
        if let Some((family, subject)) = self
            .split_once(':')
            .filter(|_| self.kind == CheckKind::Other)
            && let Cow::Owned(masked) = redactor.text(subject)
        {
            *self = CheckId::from(family).about(masked);
        }
    }
}

impl TimelineEntry {
    fn redact(&mut self, redactor: &Redactor) {
        self.text.iter_mut().for_each(|text| redactor.edit(text));
        // Editing the stored form is slow, and few events need it.
        if self.event != TimelineEvent::Other
            && matches!(redactor.text(&self.event.to_string()), Cow::Owned(_))
        {
            redactor.edit_all(&mut self.event);
        }
    }
}
