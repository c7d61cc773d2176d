//! Explains violations of reentrant mutexes and semaphores by counting acquisitions and releases.
//!
//! Each count is a bound that holds in every linearization, so each explanation is a fact about the
//! whole history.

use super::{Explanation, Violation, caller, format_value, is_before, times};
use crate::intake::CallInput;
use crate::intake::calls::CallOutcome;
use crate::intake::locks::CountingLock;
use crate::linear::Position;
use std::collections::BTreeMap;
use zabsim_collections::CompactSort;

/// The maximum number of operations that an explanation lists.
const SHOWN_MAX: usize = 12;

/// The acquisitions and releases of one owner so far. For a semaphore, the counts are permits.
#[derive(Default)]
struct Tally<'a> {
    acquired: u64,
    released: u64,
    acquisitions: Vec<CallInput<'a>>,
}

impl<'a> Tally<'a> {
    /// Counts an acquire or release.
    fn add(&mut self, call: CallInput<'a>, lock: CountingLock) {
        let count = u64::from(lock.count(&call));
        if call.f == "acquire" {
            self.acquired += count;
            self.acquisitions.push(call);
        } else {
            self.released += count;
        }
    }

    /// The owner's hold count, or its number of permits.
    fn held(&self) -> u64 {
        self.acquired.saturating_sub(self.released)
    }
}

fn format_permits(count: u64) -> String {
    format!("{count} permit{}", if count == 1 { "" } else { "s" })
}

impl<'a> Violation<'a> {
    /// Explains the violation as too many holders, too many releases or a decreasing fencing token.
    /// Returns `None` if none of these applies.
    pub(super) fn explain_counting_lock(&self, lock: CountingLock) -> Option<Explanation<'a>> {
        (self.too_many_holders(lock))
            .or_else(|| self.too_many_releases(lock))
            .or_else(|| self.decreasing_token().filter(|_| lock.permits().is_none()))
    }

    /// Orders the calls so that the operation named `early` takes effect as early as possible, and
    /// the other operation as late as possible. An `early` call is placed at its invocation, even
    /// if its outcome is unknown. Any other call is placed at its completion, and omitted unless it
    /// succeeded.
    fn biased_toward(&self, early: &str) -> Vec<CallInput<'a>> {
        let counted = |call: &CallInput<'a>| call.f == early || call.fate == CallOutcome::Ok;
        let mut calls: Vec<CallInput<'a>> = self.all().filter(counted).collect();
        let position = |call: &CallInput<'a>| -> Position {
            if call.f == early { call.call } else { call.ret }
        };
        calls.compact_sort_by_key(position);
        calls
    }

    /// Explains the first acquisition after which the lock is certainly held beyond its capacity.
    fn too_many_holders(&self, lock: CountingLock) -> Option<Explanation<'a>> {
        let capacity = u64::from(lock.permits().unwrap_or(1));
        // The holder of a reentrant mutex counts once, however often it acquired the lock.
        let used_by = |tally: &Tally<'_>| match lock.permits() {
            Some(_) => tally.held(),
            None => tally.held().min(1),
        };
        let mut owners: BTreeMap<Option<i64>, Tally<'a>> = BTreeMap::new();
        let mut used = 0;
        let last = self.biased_toward("release").into_iter().find(|call| {
            let tally = owners.entry(lock.owner(call)).or_default();
            used -= used_by(tally);
            tally.add(*call, lock);
            used += used_by(tally);
            used > capacity
        })?;
        owners.retain(|_, tally| tally.held() > 0);
        let mut displayed_calls = Vec::new();
        for tally in owners.values() {
            let mut unreleased = tally.held();
            displayed_calls.extend(tally.acquisitions.iter().rev().take_while(|call| {
                let is_held = unreleased > 0;
                unreleased = unreleased.saturating_sub(lock.count(call).into());
                is_held
            }));
        }
        displayed_calls.compact_sort_by_key(|call: &CallInput<'a>| call.ret);
        displayed_calls.drain(..displayed_calls.len().saturating_sub(SHOWN_MAX));
        let reason = match lock.permits() {
            Some(_) => format!(
                "at least {} were held once the acquire of {} returned, but the semaphore has only {capacity}",
                format_permits(used),
                caller(&last)
            ),
            None => {
                let (holder, tally) = owners
                    .iter()
                    .find(|(owner, _)| **owner != Some(last.process))?;
                format!(
                    "two processes hold the lock: {} acquired it while process {} had a hold count of {}",
                    caller(&last),
                    (*holder)?,
                    tally.held()
                )
            }
        };
        Some(Explanation {
            cited_calls: displayed_calls.clone(),
            displayed_calls,
            ..reason.into()
        })
    }

    /// Explains the first release after which an owner has released more than it can have acquired.
    fn too_many_releases(&self, lock: CountingLock) -> Option<Explanation<'a>> {
        let mut owners: BTreeMap<Option<i64>, Tally<'a>> = BTreeMap::new();
        let last = self.biased_toward("acquire").into_iter().find(|call| {
            let tally = owners.entry(lock.owner(call)).or_default();
            tally.add(*call, lock);
            tally.released > tally.acquired
        })?;
        let (by, tally) = (caller(&last), &owners[&lock.owner(&last)]);
        let (acquired, released) = (tally.acquired, tally.released);
        let reason = match (lock.permits(), lock.owner(&last)) {
            (None, _) if acquired == 0 => format!("{by} released the lock without acquiring it"),
            (None, _) => format!(
                "{by} released the lock {}, but acquired it at most {}",
                times(released as usize),
                times(acquired as usize)
            ),
            (Some(_), Some(_)) => format!(
                "{by} released {}, but acquired at most {acquired}",
                format_permits(released)
            ),
            (Some(_), None) => format!(
                "the release of {by} brings the total released to {}, but at most {acquired} had been acquired",
                format_permits(released)
            ),
        };
        Some(Explanation {
            displayed_calls: vec![last],
            cited_calls: vec![last],
            ..reason.into()
        })
    }

    /// Explains a fencing token that is smaller than an earlier token, or equal to an earlier token
    /// of another process.
    fn decreasing_token(&self) -> Option<Explanation<'a>> {
        let is_acquired =
            |call: &CallInput<'a>| call.f == "acquire" && call.fate == CallOutcome::Ok;
        let last = self.successful_core_calls().find(is_acquired)?;
        let token = last.token()?;
        let earlier = self.all().filter(is_acquired).find(|earlier| {
            let is_shared = earlier.token() == Some(token) && earlier.process != last.process;
            is_before(earlier, &last) && (earlier.token() > Some(token) || is_shared)
        })?;
        let reason = format!(
            "{} received fencing token {token}, but {} had already received {}",
            caller(&last),
            caller(&earlier),
            format_value(&earlier.token()?.into())
        );
        Some(Explanation {
            displayed_calls: vec![earlier, last],
            cited_calls: vec![earlier],
            ..reason.into()
        })
    }
}
