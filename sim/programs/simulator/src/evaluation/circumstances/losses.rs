//! Decides whether an event explains the loss of an item, for `explained_by` in `[[accept]]`.

use super::events::Event;
use super::happening::Happening;
use super::{RunCircumstances, follows_submission};
use zabsim_model::holders::calm;
use zabsim_types::Time;
use zabsim_types::cause::Cause;
use zabsim_types::circumstances::{ANY_FAULT, Acceptance};
use zabsim_types::redaction::is_same_text;

/// The time after a fault in which a replica may still lag, in microseconds.
const CATCH_UP_US: u64 = 60_000_000;

impl RunCircumstances {
    /// Whether the violation with this `cause` meets the `explained_by` of `entry`, within its bound.
    pub(crate) fn explains_loss(&self, entry: &Acceptance, cause: &Cause) -> bool {
        entry.explained_by.is_empty()
            || entry.at_most_us.is_none() && entry.explained_by.iter().any(|text| text == ANY_FAULT)
            || (self.age_of_loss(entry, cause))
                .is_some_and(|(age_us, _)| entry.at_most_us.is_none_or(|bound| age_us <= bound))
    }

    /// Returns the age of a lost item in microseconds, at the next event that `entry` names, and the
    /// text of that event. A text can name a program or one of its copies.
    pub(crate) fn age_of_loss<'a>(
        &self,
        entry: &'a Acceptance,
        cause: &Cause,
    ) -> Option<(u64, &'a str)> {
        let submitted = cause.submission()?;
        let ages = self.events.iter().filter_map(|event| {
            let of_copy =
                (event.host).map(|host| event.happening.describe(&self.events.hosts[host].name).1);
            let text = entry.explained_by.iter().find(|text| {
                is_same_text(text, &event.text)
                    || Some(*text) == of_copy.as_ref()
                    || *text == ANY_FAULT && event.host.is_none()
            })?;
            let mut periods = event.periods.iter();
            let (start, _) =
                periods.find(|(_, end)| follows_submission(*end, cause) == Some(true))?;
            Some(match event.happening {
                Happening::Printed(_) => (self.calm_us(submitted, *start), "the next fault began"),
                _ => (self.working_us(event, submitted, *start), &**text),
            })
        });
        ages.min()
    }

    /// Returns the time from `submitted` to the next fault, but at most to `until`. A line, such as that
    /// of a failover, loses only the items that a fault has kept from a replica.
    fn calm_us(&self, submitted: Time, until: Time) -> u64 {
        let faults = self.events.iter().filter(|event| {
            event.host.is_none()
                || matches!(event.happening, Happening::ShutDown | Happening::Restarted)
        });
        let periods = faults.flat_map(|event| &event.periods);
        let later = periods.filter(|(_, end)| end.plus(CATCH_UP_US) >= submitted);
        later
            .map(|(start, _)| *start)
            .fold(until, Time::min)
            .since(submitted)
    }

    /// Returns the part of a period in which the host of `event` could write to its disk.
    fn working_us(&self, event: &Event, from: Time, until: Time) -> u64 {
        let stalls = event
            .host
            .map_or(Vec::new(), |host| self.events.stalls(host));
        let working = calm(&stalls, until).into_iter();
        working.map(|(start, end)| end.since(start.max(from))).sum()
    }
}
