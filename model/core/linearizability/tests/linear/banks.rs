//! Tests bank histories in which some transfers have an unknown outcome.

use super::*;
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use zabsim_linearizability::check_alternatives;

/// The parameters of a generated history. Every account starts at 0.
#[derive(Clone, Copy, Debug)]
struct Workload {
    operations: usize,
    clients: usize,
    accounts: u32,
    /// The amounts are the multiples of 5 up to 5 times this number.
    amounts: i64,
    /// The percentage of transfers with unknown outcome. Half of them take effect.
    unknown_percent: u32,
}

const SAMPLE: Workload = Workload {
    operations: 2_500,
    clients: 5,
    accounts: 5,
    amounts: 1,
    unknown_percent: 10,
};

const EFFORT: Effort = Effort(5_000_000);

impl Workload {
    fn bank(self) -> Bank {
        Bank::new(vec![0; self.accounts as usize])
    }

    /// Generates the calls of a linearizable history.
    fn calls(self, random: &mut ChaCha8Rng) -> Vec<Call<BankAction>> {
        let mut balances = vec![0; self.accounts as usize];
        let mut calls: Vec<Call<BankAction>> = Vec::new();
        // For each client, its in-flight call and whether the bank has executed it.
        let mut in_flight = vec![None; self.clients];
        let mut position = 0;
        while calls.len() < self.operations || in_flight.iter().any(Option::is_some) {
            position += 1;
            let client = &mut in_flight[random.random_range(0..self.clients)];
            match *client {
                None if calls.len() == self.operations => {}
                None => {
                    *client = Some((calls.len(), false));
                    let from = random.random_range(0..self.accounts);
                    let to = (from + random.random_range(1..self.accounts)) % self.accounts;
                    let amount = 5 * random.random_range(1..=self.amounts);
                    calls.push(match random.random() {
                        true => call(position, NEVER, BankAction::Read([].into())),
                        false => Call {
                            known: !random.random_ratio(self.unknown_percent, 100),
                            ..call(position, NEVER, BankAction::Transfer { from, to, amount })
                        },
                    });
                }
                Some((at, false)) => {
                    *client = Some((at, true));
                    let takes_effect = calls[at].known || random.random();
                    match &mut calls[at].action {
                        BankAction::Read(seen) => *seen = (0..).zip(balances.clone()).collect(),
                        BankAction::Transfer { from, to, amount } if takes_effect => {
                            balances[*from as usize] -= *amount;
                            balances[*to as usize] += *amount;
                        }
                        BankAction::Transfer { .. } => {}
                    }
                }
                Some((at, true)) if calls[at].known => (calls[at].ret, *client) = (position, None),
                Some((_, true)) => *client = None,
            }
        }
        calls
    }

    /// Generates a linearizable history.
    fn history(self, seed: u64) -> History<BankAction> {
        History::new(self.calls(&mut ChaCha8Rng::seed_from_u64(seed)))
    }

    /// Generates a history that may be illegal. It has partial reads and negative amounts.
    fn irregular_history(self, seed: u64) -> History<BankAction> {
        let random = &mut ChaCha8Rng::seed_from_u64(seed);
        let mut calls = self.calls(random);
        for call in &mut calls {
            if random.random_ratio(2, self.operations as u32) {
                misread(&mut call.action, 5 * random.random_range(-2..=2));
            }
            match &mut call.action {
                _ if random.random_ratio(4, 5) => {}
                BankAction::Read(seen) => *seen = seen[1..].into(),
                BankAction::Transfer { from, to, amount } => {
                    (*from, *to, *amount) = (*to, *from, -*amount);
                }
            }
        }
        History::new(calls)
    }
}

/// If `action` is a read, moves `amount` between its first two balances and returns true.
fn misread(action: &mut BankAction, amount: i64) -> bool {
    let BankAction::Read(seen) = action else {
        return false;
    };
    let mut balances = seen.to_vec();
    balances[0].1 += amount;
    balances[1].1 -= amount;
    *seen = balances.into();
    true
}

#[test]
fn long_histories_are_linearizable() {
    let workloads = [
        SAMPLE,
        Workload {
            operations: 20_000,
            ..SAMPLE
        },
        Workload {
            unknown_percent: 100,
            ..SAMPLE
        },
        Workload {
            accounts: 2,
            ..SAMPLE
        },
        Workload {
            accounts: 20,
            ..SAMPLE
        },
        Workload {
            clients: 10,
            ..SAMPLE
        },
        Workload {
            accounts: 8,
            amounts: 5,
            unknown_percent: 30,
            ..SAMPLE
        },
    ];
    for (seed, workload) in (0..).zip(workloads) {
        let outcome = check(&mut workload.bank(), &workload.history(seed), EFFORT);
        assert!(
            matches!(outcome, Outcome::Legal(_)),
            "{workload:?}: {outcome:?}"
        );
    }
}

/// No transfers add up to 1, and too few have an unknown outcome to add up to 500.
#[test]
fn an_impossible_read_in_a_long_history_is_named() {
    for amount in [1, 500, -500] {
        let mut calls = SAMPLE.history(1).calls().to_vec();
        let read = (2_000..calls.len()).find(|at| misread(&mut calls[*at].action, amount));
        let read = read.expect("the history has a late read");
        let refutation = Refutation::Exhausted {
            reached: calls[read].ret,
            call: read as u32,
        };
        let outcome = check(&mut SAMPLE.bank(), &History::new(calls), EFFORT);
        assert_eq!(outcome, Outcome::Illegal(refutation));
    }
}

#[test]
fn short_histories_match_brute_force() {
    let mut legal = 0;
    for seed in 0..3_000 {
        let workload = Workload {
            operations: 8,
            clients: 1 + seed as usize % 4,
            accounts: 3,
            amounts: 2,
            unknown_percent: 50,
        };
        let history = workload.irregular_history(seed);
        let verdict = check_against_brute_force(&mut workload.bank(), &history);
        legal += u32::from(verdict.unwrap_or_else(|error| panic!("seed {seed}: {error}")));
    }
    assert!((500..2_500).contains(&legal), "{legal}");
}

/// A bank that leaves every history to the general search.
struct PlainBank(Bank);

impl Spec for PlainBank {
    type State = u32;
    type Action = BankAction;

    fn initial(&mut self) -> u32 {
        self.0.initial()
    }

    fn step(&mut self, state: u32, action: &BankAction, known: bool) -> Option<u32> {
        self.0.step(state, action, known)
    }

    fn is_pure(&self, action: &BankAction, known: bool) -> bool {
        self.0.is_pure(action, known)
    }
}

/// These histories are too long for brute force, and long enough that the beam must be widened.
#[test]
fn medium_histories_match_the_general_search() {
    let mut legal = 0;
    for seed in 0..600 {
        let workload = Workload {
            operations: 50,
            clients: 2 + seed as usize % 6,
            accounts: 3 + seed as u32 / 6 % 2,
            amounts: 1 + seed as i64 / 12 % 2,
            unknown_percent: 30,
        };
        let history = workload.irregular_history(seed);
        let expected = check(&mut PlainBank(workload.bank()), &history, Effort::default());
        match (check(&mut workload.bank(), &history, EFFORT), expected) {
            (Outcome::Legal(_), Outcome::Legal(_)) => legal += 1,
            (Outcome::Illegal(_), Outcome::Illegal(_)) => {}
            outcomes => panic!("seed {seed}: {outcomes:?}"),
        }
    }
    assert!((100..500).contains(&legal), "{legal}");
}

#[test]
fn the_limits_are_enforced() {
    let history = SAMPLE.history(1);
    for (mut budget, expected) in [
        (Budget::new(Effort(1_000)), Limit::Effort),
        (Budget::with_memory(EFFORT, 10_000), Limit::Memory),
    ] {
        let outcome = search::search(&mut SAMPLE.bank(), &history, &mut budget);
        let is_stopped = matches!(outcome, Outcome::Unknown { limit, .. } if limit == expected);
        assert!(is_stopped, "{outcome:?}");
    }
}

#[test]
fn a_balance_may_wrap_around() {
    let (from, to, amount) = (0, 1, 1);
    let transfer = Call {
        known: false,
        ..call(0, NEVER, BankAction::Transfer { from, to, amount })
    };
    let read = call(1, 2, BankAction::Read([(1, i64::MIN)].into()));
    let history = History::new(vec![transfer, read]);
    let outcome = check(&mut Bank::new(vec![0, i64::MAX]), &history, EFFORT);
    assert_eq!(outcome, Outcome::Legal(vec![0, 1]));
}

/// An equal share of the effort would be too small for the right initial balances.
#[test]
fn refuted_initial_balances_leave_their_effort_to_the_others() {
    let history = SAMPLE.history(1);
    let banks: Vec<Bank> = (0..200)
        .map(|moved| Bank::new(vec![1_000 * moved, -1_000 * moved, 0, 0, 0]))
        .collect();
    let alternatives: Vec<_> = banks.iter().map(|bank| (bank, &history)).collect();
    let (at, outcome) = check_alternatives(&alternatives, &mut Budget::new(EFFORT));
    assert!(at == 0 && matches!(outcome, Outcome::Legal(_)), "{at}");
    let (_, outcome) = check_alternatives(&alternatives, &mut Budget::new(Effort(10_000)));
    assert!(matches!(outcome, Outcome::Unknown { .. }), "{outcome:?}");
    let (_, outcome) = check_alternatives(&alternatives[1..], &mut Budget::new(EFFORT));
    assert!(matches!(outcome, Outcome::Illegal(_)), "{outcome:?}");
}
