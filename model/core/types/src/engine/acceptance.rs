//! Compares `[[accept]]` entries with violations, by the fields that make up a symptom.

use super::symptom::essential;
use crate::cause::Cause;
use crate::report::circumstances::{ANY_FAULT, Acceptance, CODE, Circumstances, NO_FAULT};

impl Acceptance {
    /// Returns the entry to suggest for a violation of `check`.
    pub fn suggested(check: &str, cause: Cause, when: Option<&str>) -> Acceptance {
        let Cause {
            code, mut fields, ..
        } = essential(cause);
        fields.insert(CODE.into(), code);
        Acceptance {
            property: check.into(),
            violation: fields,
            when: when.map(String::from),
            explained_by: Vec::new(),
            reason: "TODO: explain why this is acceptable".into(),
        }
    }

    /// Whether the entry covers this violation of `check`. `circumstances` is called only if needed.
    pub fn covers<'a>(
        &self,
        check: &str,
        cause: &Cause,
        circumstances: impl FnOnce() -> &'a Circumstances,
    ) -> bool {
        self.property == check && {
            let found = Acceptance::suggested(check, cause.clone(), None).violation;
            (self.violation.iter()).all(|(key, value)| found.get(key) == Some(value))
                && self.applies_in(circumstances())
        }
    }

    /// Whether the entry applies to an application's violation with these circumstances.
    pub fn applies_in(&self, circumstances: &Circumstances) -> bool {
        let explains = |text: &String| match &**text {
            ANY_FAULT => !circumstances.contains(NO_FAULT),
            text => circumstances.contains(text),
        };
        !circumstances.is_empty()
            && (self.explained_by.is_empty() || self.explained_by.iter().any(explains))
            && self
                .when
                .as_ref()
                .is_none_or(|it| circumstances.contains(it))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_covers_only_violations_with_all_of_its_fields() {
        let exit = |error: &str| Cause::new("exited").with("error", error);
        let circumstances = Circumstances {
            texts: vec![NO_FAULT.into()],
            ..Circumstances::default()
        };
        let covers = |entry: &Acceptance, check, cause: &Cause| {
            entry.covers(check, cause, || &circumstances)
        };
        let mut entry = Acceptance::suggested("program", exit("A"), None);
        assert!(covers(&entry, "program", &exit("A").with("status", 1)));
        assert!(!covers(&entry, "program", &exit("B")));
        assert!(!covers(
            &entry,
            "program",
            &Cause::new("killed").with("error", "A")
        ));
        assert!(!covers(&entry, "holders", &exit("A")));
        entry.violation.remove("error");
        assert!(covers(&entry, "program", &exit("B")));
    }
}
