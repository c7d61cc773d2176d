//! Explains violations of sets, such as an element that was never added or an element that is
//! missing.
//!
//! The *core* is the set of conflicting calls that the linearizability search found. Each
//! explanation returns `None` if its pattern does not match.

use super::{Explanation, Producer, Violation, caller, format_value, is_before};
use crate::intake::CallInput;
use serde_json::Value;

impl<'a> Violation<'a> {
    /// Tries each explanation for a set, simplest first.
    pub(super) fn explain_set(&self) -> Option<Explanation<'a>> {
        let impossible_membership = self.successful_core_calls().find_map(|call| {
            let elements = self.core_elements();
            elements
                .into_iter()
                .find_map(|element| self.explain_membership(&call, element))
        });
        impossible_membership
            .or_else(|| self.missing_earlier_add())
            .or_else(|| self.incomparable_reads().map(Explanation::from))
    }

    /// The elements that the core's calls read or modified.
    fn core_elements(&self) -> Vec<&'a Value> {
        let mut elements: Vec<&'a Value> = Vec::new();
        for call in &self.core {
            match (call.f.as_str(), call.result) {
                ("read", Value::Array(all)) => elements.extend(all),
                ("read", _) => {}
                _ => elements.push(call.argument),
            }
        }
        elements
    }

    /// The calls of operation `f` on `element` that may have taken effect.
    fn updates_of(
        &self,
        f: &'static str,
        element: &'a Value,
    ) -> impl Iterator<Item = CallInput<'a>> + '_ {
        let all = self.all();
        all.filter(move |call| call.f == f && call.argument == element)
    }

    /// Explains why `call` cannot have observed the presence or absence of `element`.
    fn explain_membership(
        &self,
        call: &CallInput<'a>,
        element: &'a Value,
    ) -> Option<Explanation<'a>> {
        let is_present = observed_membership(call, element)?;
        let (element_text, by) = (format_value(element), caller(call));
        let (required_update, reverting_verb) = if is_present {
            ("add", "added again")
        } else {
            ("remove", "removed afterward")
        };
        if is_present
            && self
                .updates_of("add", element)
                .all(|add| add.call > call.ret)
        {
            let observation = format!("{by} observed {element_text}");
            let producer = Producer {
                operations: &["add"],
                past_tense: "had added",
                infinitive: "to add it",
            };
            return Some(self.explain_unproduced_value(observation, element, &producer));
        }
        // Look for an earlier call that shows the opposite membership, where no update can have
        // changed the membership between the two calls.
        let shows_opposite = |other: &CallInput<'a>| {
            let cannot_intervene =
                |writer: CallInput<'a>| is_before(&writer, other) || writer.call > call.ret;
            let found = match other.f.as_str() {
                "add" if other.argument == element => Some(true),
                "remove" if other.argument == element => Some(false),
                _ => observed_membership(other, element),
            };
            is_before(other, call)
                && found == Some(!is_present)
                && self
                    .updates_of(required_update, element)
                    .all(cannot_intervene)
        };
        let other = self.succeeded().find(shows_opposite)?;
        let earlier_action = match (other.f.as_str(), is_present) {
            ("add", _) => "added it",
            ("remove", _) => "removed it",
            (_, false) => "observed it",
            (_, true) => "found it missing",
        };
        let observation = if is_present {
            "observed"
        } else {
            "did not observe"
        };
        // Do not mention removals if the element is never removed.
        let unchanged = match self.updates_of(required_update, element).next() {
            None if !is_present => String::new(),
            _ => format!(", and it was not {reverting_verb}"),
        };
        let subject = match other.process == call.process {
            true => "it".to_owned(),
            false => caller(&other),
        };
        let reason = format!(
            "{by} {observation} {element_text}, but {subject} had already {earlier_action}{unchanged}"
        );
        Some(self.explanation_for(reason, &[other, *call]))
    }

    /// Finds a read that contains element B but lacks element A, although A was added before B.
    fn missing_earlier_add(&self) -> Option<Explanation<'a>> {
        self.successful_core_calls().find_map(|call| {
            let seen = call.result.as_array().filter(|_| call.f == "read")?;
            let begun = |element: &'a Value| self.updates_of("add", element).map(|add| add.call).min();
            let (begun, last) = seen
                .iter()
                .filter_map(|element| Some((begun(element)?, element)))
                .max_by_key(|(begun, _)| *begun)?;
            let is_missing = |add: &CallInput<'a>| {
                add.f == "add"
                    && add.ret < begun
                    && !seen.contains(add.argument)
                    && self.updates_of("remove", add.argument).next().is_none()
            };
            let add = self.succeeded().find(is_missing)?;
            let latest: Vec<CallInput<'a>> = self.updates_of("add", last).collect();
            let (last, missing) = (format_value(last), format_value(add.argument));
            let reason = format!(
                "{} observed {last} without {missing}, but process {} finished adding {missing} before the add of {last} was invoked",
                caller(&call),
                add.process
            );
            Some(Explanation {
                cited_calls: latest,
                ..self.explanation_for(reason, &[add, call])
            })
        })
    }

    /// Finds two reads that each contain an element that the other lacks, with no removals.
    fn incomparable_reads(&self) -> Option<String> {
        let is_never_removed =
            |element: &'a Value| self.updates_of("remove", element).next().is_none();
        let exclusive_element = |one: &CallInput<'a>, two: &CallInput<'a>| {
            let mut elements = self.core_elements().into_iter();
            elements.find(|element| {
                observed_membership(one, element) == Some(true)
                    && observed_membership(two, element) == Some(false)
                    && is_never_removed(element)
            })
        };
        let pairs = (self.core.iter().enumerate())
            .flat_map(|(at, one)| self.core[at + 1..].iter().map(move |two| (one, two)));
        pairs.into_iter().find_map(|(one, two)| {
            let (first, second) = (exclusive_element(one, two)?, exclusive_element(two, one)?);
            Some(format!(
                "{} observed {} without {}, and {} observed {} without {}, but no order of the two adds allows both",
                caller(one),
                format_value(first),
                format_value(second),
                caller(two),
                format_value(second),
                format_value(first)
            ))
        })
    }
}

/// Whether `call` found `element` in the set. `None` if the call's result does not show that.
fn observed_membership(call: &CallInput<'_>, element: &Value) -> Option<bool> {
    match (call.f.as_str(), call.result) {
        ("read", Value::Array(all)) => Some(all.contains(element)),
        ("contains", Value::Bool(is_present)) if call.argument == element => Some(*is_present),
        _ => None,
    }
}
