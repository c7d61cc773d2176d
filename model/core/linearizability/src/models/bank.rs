//! Sequential specification of Jepsen's bank workload.
//!
//! The state is the balance of each account. A transfer moves an amount between two accounts, so
//! the total is constant. A read must match every balance that it lists. Balances may be negative,
//! because the system under test decides whether to reject an overdraft.

use crate::states::States;
use crate::{Call, Spec};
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

    fn bytes(&self) -> usize {
        self.states.bytes()
    }
}
