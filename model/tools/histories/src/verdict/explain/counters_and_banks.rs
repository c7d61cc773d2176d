//! Explains impossible reads of counters and of bank balances. A bank has accounts and transfers
//! between them, and a read returns all balances.
//!
//! The *core* is the set of conflicting calls that the linearizability search found. Each
//! explanation returns `None` if its pattern does not match.

use super::counter_sums::{Changes, KnownValue};
use super::{Explanation, Violation, caller, format_value, is_before};
use crate::intake::bind::Object;
use crate::intake::calls::CallOutcome;
use crate::intake::json::integer;
use crate::intake::{CallInput, name};
use crate::linear::models::{Bank, BankAction};
use crate::linear::{Call, Effort, History, NEVER, Outcome, check};
use serde_json::{Map, Value};
use std::collections::BTreeSet;
use zabsim_collections::CompactSort;

/// The number of earlier reads that a bank read is compared with.
const EARLIER_READS_MAX: usize = 8;
/// The maximum number of calls to display. If more are involved, only those that the reason names
/// are shown.
const SHOWN_CALLS_MAX: usize = 10;

impl<'a> Violation<'a> {
    /// Explains a counter read that is out of range, or that no subset of the updates produces.
    pub(super) fn explain_counter(&self) -> Option<Explanation<'a>> {
        let read = |call: &CallInput<'_>| integer(call.result).filter(|_| call.f == "read");
        for call in self.successful_core_calls() {
            let Some(amount) = read(&call) else { continue };
            let before = self
                .successful_core_calls()
                .filter(|by| is_before(by, &call));
            let before = before.filter_map(|by| {
                let amount = read(&by)?;
                Some(KnownValue {
                    by: Some(by),
                    amount,
                })
            });
            let first = KnownValue {
                by: None,
                amount: 0,
            };
            let bounds_violation = std::iter::once(first)
                .chain(before)
                .find_map(|baseline| self.out_of_bounds(&call, amount, &baseline));
            if bounds_violation.is_some() {
                return bounds_violation;
            }
        }
        let last = self
            .successful_core_calls()
            .find_map(|call| Some((call, read(&call)?)));
        last.and_then(|(call, amount)| self.impossible_sum(&call, amount))
    }

    /// Explains why `call` cannot have returned `read`, if that value is outside the range that the
    /// updates since `earlier` allow.
    fn out_of_bounds(
        &self,
        call: &CallInput<'a>,
        read: i64,
        earlier: &KnownValue<'a>,
    ) -> Option<Explanation<'a>> {
        let Changes {
            mut certain_updates,
            possible_updates,
        } = self.changes_since(earlier, call);
        let certain = (certain_updates.iter()).fold(earlier.amount, |sum, (_, amount)| {
            sum.saturating_add(*amount)
        });
        let bound = |clamp: fn(i64) -> i64| {
            (possible_updates.iter()).fold(certain, |sum, (_, amount)| {
                sum.saturating_add(clamp(*amount))
            })
        };
        let (least, most) = (bound(|amount| amount.min(0)), bound(|amount| amount.max(0)));
        if (least..=most).contains(&read) {
            return None;
        }
        let has = |predicate: fn(i64) -> bool| {
            certain_updates
                .iter()
                .chain(&possible_updates)
                .any(|(_, amount)| predicate(*amount))
        };
        let (has_increment, has_decrement) = (has(|amount| amount > 0), has(|amount| amount < 0));
        let by = caller(call);
        let since = match &earlier.by {
            Some(was_read) => format!("{} had already read {}", caller(was_read), earlier.amount),
            None => String::new(),
        };
        // Select the fewest updates that rule out the result, largest first. If `read` is too low,
        // `excess` is the counter's lower bound minus `read`. Otherwise it is `read` minus the
        // upper bound. The result is ruled out once `excess` is positive. `away_from_read` converts
        // an update's amount to its effect on `excess`.
        let is_low = read < least;
        let away_from_read = |amount: i64| {
            if is_low {
                amount
            } else {
                amount.saturating_neg()
            }
        };
        let opposing_amounts = certain_updates
            .iter()
            .chain(&possible_updates)
            .map(|(_, amount)| away_from_read(*amount).min(0));
        let mut excess = opposing_amounts.fold(
            away_from_read(earlier.amount.saturating_sub(read)),
            i64::saturating_add,
        );
        certain_updates.compact_sort_by_key(|(_, amount)| away_from_read(*amount));
        let mut calls = vec![*call];
        calls.extend(earlier.by);
        let reads_only = calls.clone();
        while excess <= 0 {
            let Some((by, amount)) = certain_updates.pop() else {
                break;
            };
            excess = excess.saturating_add(away_from_read(amount));
            calls.push(by);
        }
        // The bound that the selected updates imply.
        let bound = read.saturating_add(away_from_read(excess));
        let reason = match (&earlier.by, is_low) {
            (None, true) if !has_decrement => {
                let at_least = if bound < least { "at least " } else { "" };
                format!("{by} read {read}, but {at_least}{bound} had already been added")
            }
            (None, false) if !has_decrement => {
                format!("{by} read {read}, but at most {bound} had been added")
            }
            (None, true) => {
                format!("{by} read {read}, but the updates so far sum to at least {bound}")
            }
            (None, false) => {
                format!("{by} read {read}, but the updates so far sum to at most {bound}")
            }
            (Some(_), true) if !has_decrement && read < earlier.amount => {
                format!("{by} read {read}, but {since}, and the counter was not decremented since")
            }
            (Some(_), false) if !has_increment && read > earlier.amount => {
                format!("{by} read {read}, but {since}, and the counter was not incremented since")
            }
            (Some(_), true) => format!(
                "{by} read {read}, but {since}, and the updates since then make it at least {bound}"
            ),
            (Some(_), false) => format!(
                "{by} read {read}, but {since}, and the updates since then make it at most {bound}"
            ),
        };
        // The maximum number of calls to display. If more are involved, only the reads are shown.
        const SHOWN_UPDATES_MAX: usize = 12;
        let mut explanation = self.explanation_for(reason, &calls);
        if calls.len() > SHOWN_UPDATES_MAX {
            explanation.displayed_calls = reads_only;
        }
        Some(explanation)
    }

    /// Explains a read whose total has changed, or whose balances no subset of the transfers
    /// produces.
    pub(super) fn explain_bank(&self) -> Option<Explanation<'a>> {
        let total = |call: &CallInput<'_>| {
            let balances = call.result.as_object().filter(|_| call.f == "read")?;
            let balances: Option<Vec<i64>> = balances.values().map(integer).collect();
            balances?.into_iter().try_fold(0, i64::checked_add)
        };
        let mut successful = self
            .all()
            .filter(|call| call.fate == CallOutcome::Ok)
            .collect::<Vec<_>>();
        successful.compact_sort_by_key(|call| call.ret);
        let (before, first_total) = successful
            .iter()
            .find_map(|call| Some((*call, total(call)?)))?;
        // Transfers preserve the total in any order, so all reads of the same accounts must agree
        // on it.
        let accounts = |call: &CallInput<'a>| {
            let balances = call.result.as_object();
            balances.map(|balances| balances.keys().collect::<Vec<_>>())
        };
        let wrong_total = successful.iter().copied().find_map(|call| {
            let total = total(&call).filter(|total| *total != first_total)?;
            if accounts(&call) != accounts(&before) {
                return None;
            }
            let reason = format!(
                "{} read balances that total {total}, but {} a total of {first_total} earlier, and transfers preserve the total",
                caller(&call),
                match call.process == before.process {
                    true => "it read".to_owned(),
                    false => format!("{} read", caller(&before)),
                }
            );
            Some(self.explanation_for(reason, &[before, call]))
        });
        if wrong_total.is_some() {
            return wrong_total;
        }
        let fallback = match self.find_unreachable_read() {
            Some(read) if read.omits_transfer => return Some(read.explanation),
            other => other.map(|read| read.explanation),
        };
        // If the core has only two calls, citing them is clearer than listing the possible
        // balances.
        let last = self
            .successful_core_calls()
            .find(|call| call.result.is_object());
        let last = last.filter(|_| self.core.len() != 2);
        if let Some(explanation_with_balances) =
            last.and_then(|read| self.explain_with_possible_balances(&read))
        {
            return Some(explanation_with_balances);
        }
        let explanation = match self.core[..] {
            [read] if read.f == "read" => {
                let observation = format!("{} read {}", caller(&read), format_value(read.result));
                let mut reads = successful.iter().filter(|call| call.f == "read");
                let Some(other) = reads.next().filter(|other| other.call != read.call) else {
                    let reason = format!(
                        "{observation}, but the transfers so far cannot produce these balances"
                    );
                    return Some(reason.into());
                };
                return Some(Explanation {
                    cited_calls: vec![*other],
                    ..format!(
                        "{observation}, but the transfers cannot produce these balances after {} read {}",
                        caller(other),
                        format_value(other.result)
                    )
                    .into()
                });
            }
            [one, two] if one.f == "read" && two.f == "read" && is_before(&one, &two) => {
                Some(format!(
                    "{} read {} and then {} read {}, but the transfers cannot account for the difference",
                    caller(&one),
                    format_value(one.result),
                    caller(&two),
                    format_value(two.result)
                ))
            }
            [one, two] if one.f == "read" && two.f == "read" => Some(format!(
                "{} read {} and {} read {}, but no order of the transfers explains both",
                caller(&one),
                format_value(one.result),
                caller(&two),
                format_value(two.result)
            )),
            [transfer, read]
                if transfer.f == "transfer" && read.f == "read" && is_before(&transfer, &read) =>
            {
                Some(format!(
                    "{} read {}, which is impossible after the completed transfer of {}",
                    caller(&read),
                    format_value(read.result),
                    caller(&transfer)
                ))
            }
            _ => None,
        };
        explanation.map(Explanation::from).or(fallback)
    }
}

/// The balance of each account, or the change that a transfer makes to each.
type Balances = Vec<i64>;

/// A read whose balances no transfers can produce from an earlier read.
struct UnreachableRead<'a> {
    explanation: Explanation<'a>,
    /// Whether the explanation names a completed transfer that the read omits.
    omits_transfer: bool,
}

/// The transfers between two reads.
struct Transfers<'a> {
    /// The account names, in the order that each `Balances` uses.
    accounts: Vec<&'a String>,
    /// The balances of the earlier read, after applying the certain transfers.
    expected: Balances,
    /// The transfers that certainly took effect between the reads.
    certain_updates: Vec<(CallInput<'a>, Balances)>,
    /// The transfers that may have taken effect between the reads.
    possible_updates: Vec<Balances>,
}

/// The balances that result from applying any subset of `possible_updates` to `from`. Returns
/// `None` if there are too many.
fn reachable_balances(
    from: &Balances,
    possible_updates: &[Balances],
) -> Option<BTreeSet<Balances>> {
    const CANDIDATES_MAX: usize = 10_000;
    let mut candidates = BTreeSet::from([from.clone()]);
    for transfer in possible_updates {
        let more = candidates
            .iter()
            .map(|candidate| add_scaled(candidate, transfer, 1));
        let more: Vec<Balances> = more.collect();
        candidates.extend(more);
        if candidates.len() > CANDIDATES_MAX {
            return None;
        }
    }
    Some(candidates)
}

/// Whether some subset of `possible_updates` turns `from` into `to`. `None` if the search reached
/// its effort limit.
fn is_reachable(from: &Balances, to: &Balances, possible_updates: &[Balances]) -> Option<bool> {
    const EFFORT: Effort = Effort(50_000);
    // One more account stands for all those that the read does not list.
    let account = |index: Option<usize>| index.unwrap_or(from.len()) as u32;
    let transfers = possible_updates.iter().map(|changes| BankAction::Transfer {
        from: account(changes.iter().position(|change| *change < 0)),
        to: account(changes.iter().position(|change| *change > 0)),
        amount: (changes.iter().map(|change| change.saturating_abs()).max()).unwrap_or(0),
    });
    let read = BankAction::Read((0..).zip(to.iter().copied()).collect());
    let calls = (0..).zip(transfers.chain([read])).map(|(call, action)| {
        let known = matches!(action, BankAction::Read(_));
        let ret = if known { call + 1 } else { NEVER };
        Call {
            call,
            ret,
            known,
            action,
        }
    });
    let mut bank = Bank::new([from.as_slice(), &[0]].concat());
    match check(&mut bank, &History::new(calls.collect()), EFFORT) {
        Outcome::Legal(_) => Some(true),
        Outcome::Illegal(_) => Some(false),
        Outcome::Unknown { .. } => None,
    }
}

/// Returns `one + times * other` for each account, saturating on overflow.
fn add_scaled(one: &Balances, other: &Balances, times: i64) -> Balances {
    let each = one.iter().zip(other);
    each.map(|(one, other)| one.saturating_add(other.saturating_mul(times)))
        .collect()
}

impl<'a> Violation<'a> {
    /// Explains a read whose balances no transfers can produce from an earlier read. Prefers a
    /// read that omits a completed transfer.
    fn find_unreachable_read(&self) -> Option<UnreachableRead<'a>> {
        let is_read = |call: &CallInput<'a>| call.f == "read" && call.result.is_object();
        let mut reads: Vec<CallInput<'a>> = self.succeeded().filter(is_read).collect();
        // Report the earliest incorrect read.
        reads.compact_sort_by_key(|read| read.ret);
        let mut found = None;
        for read in &reads {
            // Compare with the latest earlier read first, because that leaves the fewest transfers
            // to consider. Also try older reads, because the latest earlier read may omit the same
            // transfer as `read`.
            let before = reads.iter().rev().filter(|other| is_before(other, read));
            for before in before.take(EARLIER_READS_MAX) {
                match self.explain_unreachable_balances(before, read) {
                    Some(unreachable) if unreachable.omits_transfer => return Some(unreachable),
                    other => found = found.or(other),
                }
            }
        }
        found
    }

    /// Explains a read by listing the balances that it could have returned.
    fn explain_with_possible_balances(&self, read: &CallInput<'a>) -> Option<Explanation<'a>> {
        /// The maximum number of possible results to list. If there are more, only the closest is
        /// named.
        const LISTED_MAX: usize = 2;
        let reads = self
            .succeeded()
            .filter(|call| call.f == "read" && call.result.is_object());
        let before = reads
            .filter(|other| is_before(other, read))
            .max_by_key(|other| other.ret)?;
        let Transfers {
            accounts,
            expected,
            possible_updates,
            ..
        } = self.transfers_between(&before, read)?;
        let observed = accounts
            .iter()
            .map(|account| integer(&read.result[account.as_str()]));
        let observed: Balances = observed.collect::<Option<_>>()?;
        let mut candidates: Vec<Balances> = reachable_balances(&expected, &possible_updates)?
            .into_iter()
            .collect();
        candidates.compact_sort_by_key(|candidate| {
            candidate
                .iter()
                .zip(&observed)
                .map(|(one, other)| one.abs_diff(*other))
                .fold(0, u64::saturating_add)
        });
        let as_read = |candidate: Balances| -> Value {
            let account_names = accounts.iter().map(|account| (*account).clone());
            account_names
                .zip(candidate.into_iter().map(Value::from))
                .collect::<Map<_, _>>()
                .into()
        };
        let legal = self.legal_results(Object::Bank, read, candidates.into_iter().map(as_read));
        let nearest: Vec<String> = legal.iter().take(LISTED_MAX).map(format_value).collect();
        let held = match legal.len() {
            0 => return None,
            1..=LISTED_MAX => format!("the balances were {}", nearest.join(" or ")),
            _ => format!("the closest possible balances are {}", nearest[0]),
        };
        let reason = format!(
            "{} read {}, but {held}",
            caller(read),
            format_value(read.result)
        );
        Some(self.explanation_for(reason, &[before, *read]))
    }

    /// The transfers that certainly or possibly took effect between two reads, and the balances
    /// after the certain transfers. Returns `None` if a read or transfer is malformed.
    fn transfers_between(
        &self,
        before: &CallInput<'a>,
        read: &CallInput<'a>,
    ) -> Option<Transfers<'a>> {
        let accounts: Vec<&String> = read.result.as_object()?.keys().collect();
        let changes = |by: &CallInput<'_>| -> Option<Balances> {
            let [from, to] = ["from", "to"].map(|side| name(&by.argument[side]));
            let amount = integer(&by.argument["amount"])?;
            let each = accounts.iter().map(|account| {
                amount.saturating_mul(i64::from(**account == to) - i64::from(**account == from))
            });
            Some(each.collect())
        };
        let (mut certain_updates, mut possible_updates) = (Vec::new(), Vec::new());
        for by in self.all().filter(|by| by.f == "transfer") {
            if is_before(&by, before) || by.call > read.ret {
                continue;
            }
            let changes = changes(&by)?;
            match by.fate == CallOutcome::Ok && is_before(before, &by) && is_before(&by, read) {
                true => certain_updates.push((by, changes)),
                false => possible_updates.push(changes),
            }
        }
        let earlier = (accounts.iter()).map(|account| integer(&before.result[account.as_str()]));
        let expected = (certain_updates.iter())
            .fold(earlier.collect::<Option<_>>()?, |expected, (_, changes)| {
                add_scaled(&expected, changes, 1)
            });
        Some(Transfers {
            accounts,
            expected,
            certain_updates,
            possible_updates,
        })
    }

    /// Explains why no transfers lead from the balances of `before` to those of `read`, or returns
    /// `None` if some do or the search reached its effort limit.
    fn explain_unreachable_balances(
        &self,
        before: &CallInput<'a>,
        read: &CallInput<'a>,
    ) -> Option<UnreachableRead<'a>> {
        let Transfers {
            accounts,
            expected,
            certain_updates,
            possible_updates,
        } = self.transfers_between(before, read)?;
        let observed = accounts
            .iter()
            .map(|account| integer(&read.result[account.as_str()]));
        let observed: Balances = observed.collect::<Option<_>>()?;
        if is_reachable(&expected, &observed, &possible_updates)? {
            return None;
        }
        let is_missing = |(_, changes): &&(CallInput<'a>, Balances)| {
            is_reachable(
                &add_scaled(&expected, changes, -1),
                &observed,
                &possible_updates,
            ) == Some(true)
        };
        let observation = format!("{} read {}", caller(read), format_value(read.result));
        let missing = certain_updates.iter().find(is_missing);
        let reason = match missing {
            Some((by, _)) => format!(
                "{observation}, which omits the completed transfer by process {} of {} from {} to {}",
                by.process,
                by.argument["amount"],
                name(&by.argument["from"]),
                name(&by.argument["to"])
            ),
            None => format!(
                "{observation}, but the transfers since {} read {} cannot produce these balances",
                caller(before),
                format_value(before.result)
            ),
        };
        // Include the transfers in between, so that the reader can verify the sum.
        let transfers = certain_updates.iter().map(|(by, _)| *by);
        let calls: Vec<CallInput<'a>> = std::iter::once(*before)
            .chain(transfers)
            .chain([*read])
            .collect();
        let explanation = Explanation {
            displayed_calls: match calls.len() {
                ..=SHOWN_CALLS_MAX => calls.clone(),
                _ => std::iter::once(*before)
                    .chain(missing.map(|(by, _)| *by))
                    .chain([*read])
                    .collect(),
            },
            ..self.explanation_for(reason, &calls)
        };
        Some(UnreachableRead {
            explanation,
            omits_transfer: missing.is_some(),
        })
    }
}
