//! Explains an impossible read of a counter by listing the values that the read could have
//! returned. Those values are sums of an earlier known value and the updates since then.

use super::{Explanation, Violation, caller, is_before, join_with_or};
use crate::intake::CallInput;
use crate::intake::bind::Object;
use crate::intake::calls::CallOutcome;
use crate::intake::json::integer;
use serde_json::Value;
use std::collections::BTreeSet;
use zabsim_collections::CompactSort;

/// The maximum number of possible values to list. If there are more, only the values nearest to the
/// actual result are named.
const LISTED_VALUES_MAX: usize = 4;
/// The maximum number of counter updates to sum in an explanation.
const SUMMED_UPDATES_MAX: usize = 8;

/// A known value of the counter.
#[derive(Clone, Copy)]
pub(super) struct KnownValue<'a> {
    /// The read that returned the value. `None` for the initial value 0.
    pub by: Option<CallInput<'a>>,
    /// The counter's value.
    pub amount: i64,
}

/// The updates between a known value and a later read, each with the amount that it adds.
pub(super) struct Changes<'a> {
    /// Updates that certainly took effect in that interval.
    pub certain_updates: Vec<(CallInput<'a>, i64)>,
    /// Updates that may have taken effect in that interval.
    pub possible_updates: Vec<(CallInput<'a>, i64)>,
}

/// All values that result from adding any subset of the amounts in `possible_updates` to the total
/// `certain_updates`. Returns `None` if there are too many values.
pub(super) fn sums(
    certain_updates: i64,
    possible_updates: impl Iterator<Item = i64>,
) -> Option<BTreeSet<i64>> {
    const SUMS_MAX: usize = 10_000;
    let mut sums = BTreeSet::from([certain_updates]);
    for amount in possible_updates {
        let more = sums.iter().map(|sum| sum.saturating_add(amount));
        let more: Vec<i64> = more.collect();
        sums.extend(more);
        if sums.len() > SUMS_MAX {
            return None;
        }
    }
    Some(sums)
}

/// Describes the possible values `sums`, as in `only 5 or 10`. If there are many, describes the
/// range of impossible values around the actual result `read`.
fn describe_possible(sums: &BTreeSet<i64>, read: i64) -> String {
    if sums.len() <= LISTED_VALUES_MAX {
        let names: Vec<String> = sums.iter().map(i64::to_string).collect();
        return format!("only {}", join_with_or(&names));
    }
    match (sums.range(..read).next_back(), sums.range(read..).next()) {
        (Some(below), Some(above)) => format!("nothing between {below} and {above}"),
        (Some(below), None) => format!("nothing above {below}"),
        (None, above) => format!("nothing below {}", above.unwrap_or(&0)),
    }
}

impl<'a> Violation<'a> {
    /// Collects the updates that certainly or possibly took effect between `earlier` and `read`.
    pub(super) fn changes_since(
        &self,
        earlier: &KnownValue<'a>,
        read: &CallInput<'a>,
    ) -> Changes<'a> {
        let (mut certain_updates, mut possible_updates) = (Vec::new(), Vec::new());
        for by in self.all().filter(|by| by.f != "read") {
            let amount = integer(by.argument).unwrap_or(1);
            let amount = if by.f == "dec" {
                amount.wrapping_neg()
            } else {
                amount
            };
            let (may_follow, must_follow) = match &earlier.by {
                None => (true, true),
                Some(earlier) => (by.ret > earlier.call, is_before(earlier, &by)),
            };
            if !may_follow || by.call > read.ret {
                continue;
            }
            match by.fate == CallOutcome::Ok && must_follow && is_before(&by, read) {
                true => certain_updates.push((by, amount)),
                false => possible_updates.push((by, amount)),
            }
        }
        Changes {
            certain_updates,
            possible_updates,
        }
    }

    /// Explains why `read` cannot have returned `amount`, if no subset of the updates produces that
    /// amount from an earlier known value.
    pub(super) fn impossible_sum(
        &self,
        read: &CallInput<'a>,
        amount: i64,
    ) -> Option<Explanation<'a>> {
        let first = KnownValue {
            by: None,
            amount: 0,
        };
        let reads = self
            .succeeded()
            .filter(|by| by.f == "read" && is_before(by, read));
        let known = reads.filter_map(|by| {
            Some(KnownValue {
                by: Some(by),
                amount: integer(by.result)?,
            })
        });
        let mut known_values: Vec<KnownValue<'a>> = known.chain([first]).collect();
        // Try the latest known values first, because they leave the fewest updates to sum.
        known_values
            .compact_sort_by_key(|baseline| std::cmp::Reverse(baseline.by.map_or(0, |by| by.ret)));
        let changes = |baseline: &KnownValue<'a>| {
            let Changes {
                certain_updates,
                possible_updates,
            } = self.changes_since(baseline, read);
            let added = certain_updates
                .iter()
                .fold(baseline.amount, |sum, (_, amount)| {
                    sum.saturating_add(*amount)
                });
            let sums = sums(added, possible_updates.iter().map(|(_, amount)| *amount))?;
            Some((*baseline, certain_updates, possible_updates, sums))
        };
        let by = caller(read);
        let explanation = known_values.iter().filter_map(changes).find(
            |(_, certain_updates, possible_updates, sums)| {
                !sums.contains(&amount)
                    && certain_updates.len() + possible_updates.len() <= SUMMED_UPDATES_MAX
            },
        );
        if let Some((baseline, certain_updates, possible_updates, sums)) = explanation {
            let possible = describe_possible(&sums, amount);
            let reason = match &baseline.by {
                None => format!("{by} read {amount}, but the updates so far allow {possible}"),
                Some(earlier) => format!(
                    "{by} read {amount}, but {} had already read {}, and the updates since then allow {possible}",
                    caller(earlier),
                    baseline.amount
                ),
            };
            let calls_of =
                |changes: Vec<(CallInput<'a>, i64)>| changes.into_iter().map(|(by, _)| by);
            let calls: Vec<CallInput<'a>> = baseline
                .by
                .into_iter()
                .chain(calls_of(certain_updates))
                .chain([*read])
                .collect();
            let mut explanation = self.explanation_for(reason, &calls);
            explanation.cited_calls.extend(calls_of(possible_updates));
            return Some(explanation);
        }
        // No single earlier read rules out the result, so test nearby values with the full search.
        let (.., sums) = known_values.iter().find_map(changes)?;
        let mut nearby_sums: Vec<i64> = sums.into_iter().filter(|sum| *sum != amount).collect();
        nearby_sums.compact_sort_by_key(|sum| sum.abs_diff(amount));
        let legal_results = self.legal_results(
            Object::Counter,
            read,
            nearby_sums.into_iter().map(Value::from),
        );
        let legal_results: BTreeSet<i64> = legal_results.iter().filter_map(integer).collect();
        (!legal_results.is_empty()).then(|| {
            let possible = describe_possible(&legal_results, amount);
            let reason =
                format!("{by} read {amount}, but the earlier reads and updates allow {possible}");
            // Show all conflicting calls (the core) only if they are few enough to sum by hand.
            // Otherwise show the incorrect read and the latest read before it.
            let before = known_values.iter().find_map(|baseline| baseline.by);
            let displayed_calls = match self.core.len() {
                ..=SUMMED_UPDATES_MAX => Vec::new(),
                _ => before.into_iter().chain([*read]).collect(),
            };
            Explanation {
                displayed_calls,
                ..reason.into()
            }
        })
    }
}
