//! Compares `[[accept]]` entries with violations, and suggests entries.

use super::symptom::essential;
use crate::cause::Cause;
use crate::redaction::is_same_text;
use crate::run::behavior::Behavior;
use crate::run::circumstances::{Acceptance, CODE, Circumstances, NO_FAULT};
use std::collections::BTreeMap;

/// Returns the code and the fields of `cause` that the key `violation` can name.
pub fn fields_of(cause: &Cause) -> BTreeMap<String, String> {
    let Cause {
        code, mut fields, ..
    } = essential(cause.clone());
    fields.insert(CODE.into(), code.to_string());
    fields
}

impl Acceptance {
    /// Returns the narrowest entry that accepts a violation of `check` with this behavior. Weak
    /// evidence needs the trigger too, unless the behavior also occurs without it.
    pub fn suggested(check: &str, behavior: &Behavior) -> Acceptance {
        Acceptance {
            property: check.into(),
            violation: BTreeMap::new(),
            behavior: Some(behavior.text.clone()),
            at_most_us: behavior.bound_us(),
            when: behavior
                .trigger
                .clone()
                .filter(|_| behavior.is_weak && !behavior.has_other_triggers),
            explained_by: Vec::new(),
            reason: "TODO: explain why this is acceptable".into(),
        }
    }

    /// Whether the entry covers this violation of `check`. The functions are called only if needed.
    pub fn covers<'a>(
        &self,
        (check, cause): (&str, &Cause),
        circumstances: impl FnOnce() -> &'a Circumstances,
        behavior: impl FnOnce() -> Option<&'a Behavior>,
    ) -> bool {
        let has_fields = || {
            let found = fields_of(cause);
            (self.violation.iter())
                .all(|(key, value)| found.get(key).is_some_and(|own| is_same_text(own, value)))
        };
        let is_own = self.property == check;
        // With `explained_by`, the bound applies to the age of an item at that event.
        let bound = self.at_most_us.filter(|_| self.explained_by.is_empty());
        let has_behavior = || match (&self.behavior, bound) {
            // A run can lose thousands of items, so their behaviors are too expensive to compute.
            (None, None) => {
                is_own
                    && (cause.item.is_some() || behavior().is_none_or(|found| self.allows(found)))
            }
            (text, bound) => behavior().is_some_and(|found| {
                // One bug stops different work in different runs.
                let is_consequence = text.is_some() && found.is_stall && !found.is_weak;
                (is_own || is_consequence)
                    && self.allows(found)
                    && bound.is_none_or(|bound| found.duration_us.is_some_and(|us| us <= bound))
            }),
        };
        has_fields() && has_behavior() && self.applies_in(circumstances())
    }

    /// Whether the entry can mean the bug with this behavior. No design relies on a programming
    /// error, so the entry must name one: by its behavior, its `error` or its circumstance.
    pub fn allows(&self, behavior: &Behavior) -> bool {
        match (&self.behavior, &behavior.programming_error) {
            (Some(text), _) => behavior.is_named(text),
            (None, Some(name)) => {
                self.violation.contains_key("error")
                    || self.when.as_ref().is_some_and(|when| when.contains(name))
            }
            (None, None) => true,
        }
    }

    /// Whether the entry applies to an application's violation with these circumstances.
    pub fn applies_in(&self, circumstances: &Circumstances) -> bool {
        let needs_fault = !self.explained_by.is_empty();
        let lacks_fault = needs_fault && circumstances.contains(NO_FAULT);
        !circumstances.is_empty()
            && !lacks_fault
            && self
                .when
                .as_ref()
                .is_none_or(|it| circumstances.contains(it))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn covers(entry: &Acceptance, check: &str, cause: &Cause, behavior: &Behavior) -> bool {
        let circumstances = Circumstances {
            texts: vec![NO_FAULT.into()],
            ..Circumstances::default()
        };
        entry.covers((check, cause), || &circumstances, || Some(behavior))
    }

    #[test]
    fn an_entry_covers_only_violations_with_all_of_its_fields() {
        let (exit, any) = (
            |error: &str| Cause::new("exited".into()).with("error", error),
            &Behavior::default(),
        );
        let mut entry = Acceptance {
            violation: fields_of(&exit("A")),
            behavior: None,
            ..Acceptance::suggested("program", any)
        };
        assert!(covers(&entry, "program", &exit("A").with("status", 1), any));
        assert!(!covers(&entry, "program", &exit("B"), any));
        assert!(!covers(
            &entry,
            "program",
            &Cause::new("killed".into()).with("error", "A"),
            any
        ));
        assert!(!covers(&entry, "holders", &exit("A"), any));
        entry.violation.remove("error");
        assert!(covers(&entry, "program", &exit("B"), any));
    }

    #[test]
    fn a_suggested_entry_covers_no_other_behavior_and_no_longer_one() {
        let lasting = |text: &str, ms: u64| Behavior {
            duration_us: Some(ms * 1_000),
            ..Behavior::new(text.into())
        };
        let entry = Acceptance::suggested("one-holder", &lasting("late", 44));
        let covers = |behavior| covers(&entry, "one-holder", &Cause::new("any".into()), &behavior);
        assert!(covers(lasting("late", 50)));
        assert!(!covers(lasting("late", 51)));
        assert!(!covers(lasting("never", 1)));
    }

    #[test]
    fn a_programming_error_needs_an_entry_that_names_it() {
        let (cause, text) = (Cause::new("exited".into()), "app failed with KeyError");
        let behavior = Behavior {
            programming_error: Some("KeyError".into()),
            ..Behavior::new(text.into())
        };
        let mut entry = Acceptance::suggested("program", &behavior);
        assert!(covers(&entry, "program", &cause, &behavior));
        entry.behavior = None;
        assert!(!covers(&entry, "program", &cause, &behavior));
        assert!(covers(&entry, "program", &cause, &Behavior::default()));
    }

    #[test]
    fn only_a_stall_with_strong_evidence_is_covered_for_another_property() {
        for (is_stall, is_weak, expected) in [
            (true, false, true),
            (true, true, false),
            (false, false, false),
        ] {
            let behavior = Behavior {
                is_stall,
                is_weak,
                ..Behavior::new("blocked".into())
            };
            let entry = Acceptance::suggested("lost-holder", &behavior);
            assert_eq!(
                covers(&entry, "lost-watch", &Cause::new("any".into()), &behavior),
                expected
            );
        }
    }
}
