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

    /// Whether the entry is about this violation of `check`, apart from its circumstances.
    pub fn describes(&self, check: &str, cause: &Cause) -> bool {
        self.property == check && {
            let found = Acceptance::suggested(check, cause.clone(), None).violation;
            (self.violation.iter()).all(|(key, value)| found.get(key) == Some(value))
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
    fn an_entry_describes_only_violations_with_all_of_its_fields() {
        let exit = |error: &str| Cause::new("exited").with("error", error);
        let mut entry = Acceptance::suggested("program", exit("A"), None);
        assert!(entry.describes("program", &exit("A").with("status", 1)));
        assert!(!entry.describes("program", &exit("B")));
        assert!(!entry.describes("program", &Cause::new("killed").with("error", "A")));
        assert!(!entry.describes("holders", &exit("A")));
        entry.violation.remove("error");
        assert!(entry.describes("program", &exit("B")));
    }
}
