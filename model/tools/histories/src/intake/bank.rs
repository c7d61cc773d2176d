//! Translates bank histories: transfers such as `{:f :transfer, :value {:from 0, :to 1, :amount
//! 5}}`, and reads of all balances.
//!
//! A history does not record the initial balances, so they are inferred from the first read and the
//! transfers before it. Transfers that overlap that read leave several candidates, and the history
//! is linearizable if at least one candidate has a linearization.

use super::calls::{CallOutcome, invalid_call};
use super::entry::{brief, name};
use super::error::InputError;
use super::interner::Interner;
use super::json::integer;
use super::keys::{CallInput, Group};
use super::parts::{Bound, Part, part, translate_each, update_action};
use crate::linear::models::{Bank, BankAction};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use zabsim_collections::{CompactCollect, CompactSort};
use zabsim_types::error;

/// The maximum number of candidates for the initial balances.
const CANDIDATES_MAX: usize = 4_096;

/// Translates the calls of each key as a separate bank. `initial` holds the initial balances. If it
/// is `None`, they are inferred.
pub(super) fn banks(
    groups: BTreeMap<String, Group<'_>>,
    initial: Option<&Value>,
) -> Result<Bound, InputError> {
    let banks = (groups.into_iter()).map(|(key, group)| translate_bank(key, &group, initial));
    banks.collect::<Result<_, _>>().map(Bound::Banks)
}

/// Parses a map of balances, or a list indexed by account, into pairs of account number and
/// balance. Nil balances are omitted. Returns `None` if the value has another shape.
fn parse_balances(value: &Value, accounts: &mut Interner) -> Option<Vec<(u32, i64)>> {
    let all: Vec<(String, &Value)> = match value {
        Value::Object(map) => map
            .iter()
            .map(|(name, balance)| (name.clone(), balance))
            .collect(),
        Value::Array(list) => (0..)
            .zip(list)
            .map(|(at, balance): (u32, _)| (at.to_string(), balance))
            .collect(),
        _ => return None,
    };
    let reported = all.into_iter().filter(|(_, balance)| !balance.is_null());
    reported
        .map(|(name, balance)| Some((accounts.of_text(&name), integer(balance)?)))
        .collect()
}

/// Translates one bank into one part for each candidate for its initial balances.
fn translate_bank(
    key: String,
    group: &Group<'_>,
    initial: Option<&Value>,
) -> Result<Vec<Part<Bank>>, InputError> {
    let mut accounts = Interner::empty();
    let actions = translate_each(group, |call| {
        Ok(match call.f.as_str() {
            "read" if call.fate != CallOutcome::Ok || call.result.is_null() => None,
            "read" => match parse_balances(call.result, &mut accounts) {
                Some(seen) => Some((BankAction::Read(seen.into()), true)),
                None => {
                    return invalid_call(
                        &call,
                        "must return a map from accounts to integers",
                        call.result,
                    );
                }
            },
            _ => {
                let [from, to, amount] =
                    ["from", "to", "amount"].map(|field| call.argument.get(field));
                let (Some(from), Some(to), Some(amount)) = (from, to, amount.and_then(integer))
                else {
                    return invalid_call(
                        &call,
                        "must have `from`, `to` and `amount` in its argument",
                        call.argument,
                    );
                };
                let (from, to) = (accounts.of_text(&name(from)), accounts.of_text(&name(to)));
                update_action(&call, BankAction::Transfer { from, to, amount })
            }
        })
    })?;
    let candidates = match initial {
        Some(initial) => {
            let Some(reported) = parse_balances(initial, &mut accounts) else {
                let message = error!("invalid initial value `{}` for a bank", brief(initial))
                    .hint("pass a map of balances, such as {0 100, 1 100}");
                return Err(InputError::new(0, message));
            };
            let mut balances = vec![0; accounts.count()];
            for (account, balance) in reported {
                balances[account as usize] = balance;
            }
            vec![balances]
        }
        None => initial_balance_candidates(&actions, accounts.count())?,
    };
    Ok(candidates
        .into_iter()
        .map(|balances| part(key.clone(), Bank::new(balances), actions.clone()))
        .collect())
}

/// A call's index in the whole history, the call, and its bank action.
type IndexedCall<'a> = super::parts::IndexedCall<'a, BankAction>;

/// Returns all initial balances that are consistent with the first read to complete. Starts from
/// the balances that the read returned, and undoes each transfer that may have preceded it.
fn initial_balance_candidates(
    actions: &[IndexedCall<'_>],
    accounts: usize,
) -> Result<Vec<Vec<i64>>, InputError> {
    let reads = actions
        .iter()
        .filter_map(|(_, call, (action, _))| match action {
            BankAction::Read(seen) => Some((call, seen)),
            BankAction::Transfer { .. } => None,
        });
    let mut reads: Vec<(&CallInput<'_>, _)> = reads.collect();
    reads.compact_sort_by_key(|(call, _)| call.ret);
    let Some((first_read, seen)) = reads.first() else {
        return Ok(vec![vec![0; accounts]]);
    };
    let mut balances = vec![0; accounts];
    for (account, balance) in seen.iter() {
        balances[*account as usize] = *balance;
    }
    let is_reported = |account: u32| seen.iter().any(|(reported, _)| *reported == account);
    let read_with_new_account = reads
        .iter()
        .find(|(_, seen)| !seen.iter().all(|(account, _)| is_reported(*account)));
    if let Some((call, _)) = read_with_new_account {
        let message = "lists accounts that the first read omitted, so the initial balances must be passed with --initial";
        return invalid_call(call, message, call.result);
    }
    let undo_transfer = |balances: &Vec<i64>, action: &BankAction| {
        let mut balances = balances.clone();
        if let BankAction::Transfer { from, to, amount } = action {
            balances[*from as usize] = balances[*from as usize].wrapping_add(*amount);
            balances[*to as usize] = balances[*to as usize].wrapping_sub(*amount);
        }
        balances
    };
    let mut candidates = BTreeSet::from([balances]);
    for (_, call, (action, known)) in actions
        .iter()
        .filter(|(_, call, _)| call.call < first_read.ret)
    {
        let undone: BTreeSet<Vec<i64>> = candidates
            .iter()
            .map(|balances| undo_transfer(balances, action))
            .compact_collect();
        match *known && call.ret < first_read.call {
            true => candidates = undone,
            false => candidates.extend(undone),
        }
        if candidates.len() > CANDIDATES_MAX {
            let message = "is the first read and overlaps too many transfers, so the initial balances must be passed with --initial";
            return invalid_call(first_read, message, first_read.result);
        }
    }
    Ok(candidates.into_iter().collect())
}
