//! Refutes a bank history in one pass, by considering each account separately.
//!
//! A read bounds the net amount that uncertain transfers (those with unknown outcome) have added to
//! an account. Their total credits and total debits never decrease, so each read raises a lower
//! bound on both. The history is not linearizable if a bound exceeds what the uncertain transfers
//! invoked so far can supply. Passing this check does not imply that it is linearizable.

use super::{BankAction, Transfer};
use crate::History;
use zabsim_collections::Lookup;

/// The total amounts that a set of transfers moves into and out of one account.
#[derive(Clone, Copy, Default)]
struct Flow {
    credits: i128,
    debits: i128,
}

/// The transfers of one account up to one event.
#[derive(Clone, Copy, Default)]
struct Account {
    /// The successful transfers that have been invoked.
    invoked: Flow,
    /// The successful transfers that have completed.
    completed: Flow,
    /// The uncertain transfers that have been invoked.
    uncertain: Flow,
    /// A lower bound on the uncertain transfers that have taken effect.
    required: Flow,
    /// The greatest common divisor of the invoked transfers' amounts, or 0 if there are none.
    divisor: i128,
}

/// Returns the index of the first read to complete whose result the transfers cannot produce, or
/// `None` if this check finds no such read. No balance may wrap around.
pub(super) fn impossible_read(initial: &[i64], history: &History<BankAction>) -> Option<u32> {
    let mut accounts = vec![Account::default(); initial.len()];
    // For each in-flight read, the accounts that it lists, as they were at its invocation.
    let mut at_invocation: Lookup<u32, Vec<Account>> = Lookup::new();
    for event in history.events() {
        let (at, is_completion) = (event >> 1, event & 1 == 1);
        let call = &history.calls()[at as usize];
        if let Some(transfer) = Transfer::of(&call.action) {
            for index in [transfer.from, transfer.to] {
                let account = &mut accounts[index];
                account.divisor = greatest_common_divisor(account.divisor, transfer.amount);
                let flow = match (call.known, is_completion) {
                    (true, false) => &mut account.invoked,
                    (true, true) => &mut account.completed,
                    (false, false) => &mut account.uncertain,
                    (false, true) => continue,
                };
                match index == transfer.to {
                    true => flow.credits += transfer.amount,
                    false => flow.debits += transfer.amount,
                }
            }
        } else if let (BankAction::Read(seen), true) = (&call.action, call.known) {
            let Some(before) = at_invocation.remove(&at) else {
                let listed = seen.iter().map(|(index, _)| accounts[*index as usize]);
                at_invocation.insert(at, listed.collect());
                continue;
            };
            for ((index, balance), before) in seen.iter().zip(before) {
                let change = i128::from(*balance) - i128::from(initial[*index as usize]);
                if !accounts[*index as usize].observe(&before, change) {
                    return Some(at);
                }
            }
        }
    }
    None
}

impl Account {
    /// Records a read that completes now, and returns whether its result is possible. The read saw
    /// the initial balance plus `change`, and `before` is this account at the read's invocation.
    fn observe(&mut self, before: &Account, change: i128) -> bool {
        // The range of the net amount that uncertain transfers had added when the read took effect.
        let lowest = change - (self.invoked.credits - before.completed.debits);
        let highest = change - (before.completed.credits - self.invoked.debits);
        let required = &mut self.required;
        required.credits = required.credits.max(before.required.debits + lowest);
        required.debits = required.debits.max(before.required.credits - highest);
        required.credits <= self.uncertain.credits
            && required.debits <= self.uncertain.debits
            && change.checked_rem(self.divisor).unwrap_or(change) == 0
    }
}

fn greatest_common_divisor(one: i128, other: i128) -> i128 {
    match other {
        0 => one,
        _ => greatest_common_divisor(other, one % other),
    }
}
