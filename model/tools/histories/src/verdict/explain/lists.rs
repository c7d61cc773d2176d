//! Explains anomalies in reads of append-only lists. A string that is built by appends is treated
//! as a list of the appended pieces.

use super::{caller, is_before, times};
use crate::intake::CallInput;
use crate::intake::calls::CallOutcome;
use std::collections::BTreeSet;

/// The result of reading a list.
pub(super) struct ListRead<'a> {
    /// The reader.
    pub by: CallInput<'a>,
    /// The whole list, formatted for a message.
    pub list_text: String,
    /// The list's location as a suffix for messages, such as ` in x`. Empty if there is only one
    /// list.
    pub place: String,
    /// The formatted elements.
    pub elements: Vec<String>,
}

/// The description of an anomaly, and the calls that it involves.
pub(super) type Anomaly<'a> = (String, Vec<CallInput<'a>>);

/// The calls that appended `element`.
fn writers<'s, 'a>(
    appended: &'s [(CallInput<'a>, String)],
    element: &'s String,
) -> impl Iterator<Item = &'s CallInput<'a>> {
    let matching = appended.iter().filter(move |(_, other)| other == element);
    matching.map(|(by, _)| by)
}

/// Splits `text` into a sequence of pieces from `known`. Returns `Ok(None)` if there is more than
/// one way to do so.
///
/// # Errors
///
/// If `text` cannot be split, returns its longest prefix that can.
pub(super) fn pieces<'t>(
    text: &'t str,
    known: &BTreeSet<&str>,
) -> Result<Option<Vec<&'t str>>, &'t str> {
    let lengths: BTreeSet<usize> = known.iter().map(|piece| piece.len()).collect();
    // For each offset, the number of splits that reach it (capped at 2) and the length of the last
    // piece.
    let mut splits = vec![(0_u8, 0_usize); text.len() + 1];
    splits[0] = (1, 0);
    for at in 0..text.len() {
        let (here, _) = splits[at];
        for length in lengths.iter().filter(|length| here > 0 && **length > 0) {
            if text
                .get(at..at + length)
                .is_some_and(|piece| known.contains(piece))
            {
                let there = &mut splits[at + length];
                *there = (there.0.saturating_add(here).min(2), *length);
            }
        }
    }
    match splits[text.len()].0 {
        0 => {
            let reached = splits.iter().rposition(|(count, _)| *count > 0);
            return Err(&text[..reached.unwrap_or(0)]);
        }
        1 => {}
        _ => return Ok(None),
    }
    let (mut found, mut at) = (Vec::new(), text.len());
    while at > 0 {
        let begin = at - splits[at].1;
        found.push(&text[begin..at]);
        at = begin;
    }
    found.reverse();
    Ok(Some(found))
}

impl<'a> ListRead<'a> {
    /// Finds an element that was never appended, or is duplicated, missing or out of order.
    /// `appended` lists each call that may have appended to this list, with its formatted element.
    pub fn find_anomaly(&self, appended: &[(CallInput<'a>, String)]) -> Option<Anomaly<'a>> {
        let (by, list_text, place) = (caller(&self.by), &self.list_text, &self.place);
        let reader_only = |reason: String| Some((reason, vec![self.by]));
        let writers_of = |element| writers(appended, element);
        for element in &self.elements {
            let count = writers_of(element).count();
            if count == 0 {
                return reader_only(format!(
                    "{by} read {element}{place}, which no process appended"
                ));
            }
            if writers_of(element).all(|writer| writer.call > self.by.ret) {
                return reader_only(format!("{by} read {element}{place} before it was appended"));
            }
            let occurrences = (self.elements.iter())
                .filter(|other| *other == element)
                .count();
            if occurrences > count {
                return reader_only(format!(
                    "{by} read {element} {}{place}, but it was appended {}",
                    times(occurrences),
                    times(count)
                ));
            }
        }
        let is_missing = |(writer, element): &&(CallInput<'_>, String)| {
            writer.fate == CallOutcome::Ok
                && is_before(writer, &self.by)
                && !self.elements.contains(element)
        };
        if let Some((writer, element)) = appended.iter().find(is_missing) {
            let reason = format!(
                "{by} read {list_text}{place}, but process {} had already appended {element}",
                writer.process
            );
            return Some((reason, vec![*writer, self.by]));
        }
        if let Some(anomaly) = self.find_missing_predecessor(appended) {
            return Some(anomaly);
        }
        // The element whose append was invoked last, among those scanned so far, with that call.
        let mut latest: Option<(&CallInput<'_>, &String)> = None;
        for element in &self.elements {
            let mut writers = writers_of(element);
            let (Some(writer), None) = (writers.next(), writers.next()) else {
                continue;
            };
            match latest {
                Some((last, before)) if is_before(writer, last) => {
                    let reason = format!(
                        "{by} read {before} before {element}{place}, but process {} finished appending {element} before the append of {before} was invoked",
                        writer.process
                    );
                    return Some((reason, vec![*writer, self.by]));
                }
                Some((last, _)) if last.call > writer.call => {}
                _ => latest = Some((writer, element)),
            }
        }
        None
    }

    /// Finds a missing element that was appended before a present element, or in the same
    /// transaction as a present element.
    fn find_missing_predecessor(
        &self,
        appended: &[(CallInput<'a>, String)],
    ) -> Option<Anomaly<'a>> {
        let is_present = |element: &String| self.elements.contains(element);
        let last = (self.elements.iter()).filter_map(|element| {
            Some((
                writers(appended, element).map(|writer| writer.call).min()?,
                element,
            ))
        });
        let (last_invoked_at, last) = last.max()?;
        let by = caller(&self.by);
        let place = &self.place;
        (appended.iter()).filter(|(_, element)| !is_present(element)).find_map(|(writer, element)| {
            if writer.fate == CallOutcome::Ok && writer.ret < last_invoked_at {
                let reason = format!(
                    "{by} read {last}{place} without {element}, but process {} finished appending {element} before the append of {last} was invoked",
                    writer.process
                );
                return Some((reason, vec![*writer, self.by]));
            }
            let others = appended.iter().filter(|(by, other)| by.call == writer.call && other != element);
            let sibling = others.map(|(_, other)| other).find(|other| is_present(other) && writers(appended, other).count() == 1)?;
            let reason = format!(
                "{by} read {sibling}{place}, but not {element}, which process {} had appended in the same transaction",
                writer.process
            );
            (writer.call != self.by.call).then(|| (reason, vec![*writer, self.by]))
        })
    }

    /// Finds a conflict with another read of the same list. One result must be a prefix of the
    /// other, and if `other` completed first, its result must be the prefix.
    pub fn find_conflict_with(&self, other: &ListRead<'a>) -> Option<Anomaly<'a>> {
        let (one, two) = (&self.elements, &other.elements);
        let [by, other_reader] = [self, other].map(|listed| caller(&listed.by));
        let both = vec![other.by, self.by];
        if is_before(&other.by, &self.by) && !one.starts_with(two) {
            let reason = format!(
                "{by} read {}{}, but {other_reader} had already read {}, and appended elements are never removed",
                self.list_text, self.place, other.list_text
            );
            return Some((reason, both));
        }
        let reason = format!(
            "{by} read {}{} and {other_reader} read {}, and neither is a prefix of the other",
            self.list_text, self.place, other.list_text
        );
        (!one.starts_with(two) && !two.starts_with(one)).then_some((reason, both))
    }
}
