//! Sequential specification of Jepsen's bank workload.
//!
//! The state is the balance of each account. A transfer moves an amount between two accounts, so
//! the total is constant. A read must match every balance that it lists. Balances may be negative,
//! because the system under test decides whether to reject an overdraft.

mod bounds;
mod search;

use crate::states::States;
use crate::{Budget, Call, History, NEVER, Outcome, Spec};
use std::rc::Rc;

/// A bank with numbered accounts.
#[derive(Clone, Debug)]
pub struct Bank {
    /// The initial balance of each account.
    initial: Vec<i64>,
    /// The distinct sets of balances that the search has reached.
    states: States<Vec<i64>>,
}

/// An operation on a [`Bank`] with its result.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum BankAction {
    /// A read returned these accounts and balances.
    Read(Rc<[(u32, i64)]>),
    /// A transfer between two accounts.
    Transfer {
        /// The debited account.
        from: u32,
        /// The credited account.
        to: u32,
        /// The amount transferred.
        amount: i64,
    },
}

/// A transfer that changes two balances. Its amount is positive.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Transfer {
    from: usize,
    to: usize,
    amount: i128,
}

impl Transfer {
    /// The effect of `action`, or `None` if it changes no balance.
    fn of(action: &BankAction) -> Option<Transfer> {
        let BankAction::Transfer { from, to, amount } = *action else {
            return None;
        };
        let (from, to) = if amount < 0 { (to, from) } else { (from, to) };
        (from != to && amount != 0).then(|| Transfer {
            from: from as usize,
            to: to as usize,
            amount: i128::from(amount).abs(),
        })
    }

    /// The amount that the transfer adds to `account`, which is negative for a debit.
    fn change(self, account: usize) -> i128 {
        self.amount * (i128::from(account == self.to) - i128::from(account == self.from))
    }
}

impl Bank {
    /// Creates a bank with these initial balances.
    pub fn new(initial: Vec<i64>) -> Bank {
        Bank {
            initial,
            states: States::new(),
        }
    }

    /// Returns the state number that stands for `balances`.
    fn intern(&mut self, balances: Vec<i64>) -> u32 {
        let bytes = size_of_val(balances.as_slice());
        self.states.intern(balances, bytes)
    }
}

impl Spec for Bank {
    type State = u32;
    type Action = BankAction;

    fn initial(&mut self) -> u32 {
        self.intern(self.initial.clone())
    }

    fn step(&mut self, state: u32, action: &BankAction, known: bool) -> Option<u32> {
        let balances = self.states.get(state);
        match action {
            BankAction::Read(seen) => {
                let mut seen = seen.iter();
                let is_right = seen.all(|(at, balance)| balances[*at as usize] == *balance);
                (is_right && known).then_some(state)
            }
            BankAction::Transfer { from, to, amount } => {
                let mut balances = Vec::clone(balances);
                let debited = &mut balances[*from as usize];
                *debited = debited.wrapping_sub(*amount);
                let credited = &mut balances[*to as usize];
                *credited = credited.wrapping_add(*amount);
                let after = self.intern(balances);
                (known || after != state).then_some(after)
            }
        }
    }

    fn is_pure(&self, action: &BankAction, _known: bool) -> bool {
        matches!(action, BankAction::Read(_))
    }

    /// Rejects a read of all accounts whose total is wrong.
    fn foresee(&mut self, calls: &[Call<BankAction>]) -> Result<(), u32> {
        let sum = |balances: &mut dyn Iterator<Item = i64>| balances.fold(0, i64::wrapping_add);
        let total = sum(&mut self.initial.iter().copied());
        let is_wrong = |call: &Call<BankAction>| match &call.action {
            BankAction::Read(seen) if call.known && seen.len() == self.initial.len() => {
                sum(&mut seen.iter().map(|(_, balance)| *balance)) != total
            }
            _ => false,
        };
        let mut calls = (0u32..).zip(calls);
        let wrong = calls.find(|(_, call)| is_wrong(call));
        wrong.map_or(Ok(()), |(at, _)| Err(at))
    }

    /// Takes over if a transfer has an unknown outcome, because the general search would try every
    /// subset of those transfers. Declines if such a transfer has a deadline, because it cannot be
    /// postponed freely, or if a balance could wrap around, because a credit could then lower it.
    fn specialized_search(
        &self,
        history: &History<BankAction>,
        budget: &mut Budget,
    ) -> Option<Outcome> {
        let largest = self.initial.iter().map(|balance| balance.unsigned_abs());
        let mut largest = i128::from(largest.max().unwrap_or(0));
        let mut has_uncertain = false;
        for call in history.calls() {
            if let Some(transfer) = Transfer::of(&call.action) {
                if !call.known && call.ret != NEVER {
                    return None;
                }
                largest += transfer.amount;
                has_uncertain |= !call.known;
            }
        }
        (has_uncertain && largest <= i128::from(i64::MAX))
            .then(|| search::search(&self.initial, history, budget))
    }

    fn bytes(&self) -> usize {
        self.states.bytes()
    }
}
