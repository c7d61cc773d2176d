//! Checks a history against alternative specifications, such as the possible initial states of an
//! object. The history is linearizable if it is so under at least one of them.

use super::{Budget, History, Limit, Outcome, Refutation, Spec, check_within};

/// The first round uses about the budget divided by this number, and the second uses the rest.
const FIRST_ROUND_DIVISOR: u64 = 8;

/// Checks the alternatives in two rounds, so that a hard one cannot hide one that is
/// linearizable, and a refuted one leaves its share of `budget` to the others.
///
/// Returns the index and outcome of a linearizable alternative, or else of an undecided one, or
/// else of an illegal one. Among those, it prefers the longest linearizable prefix.
///
/// # Panics
/// If there are no alternatives.
pub fn check_alternatives<S: Spec + Clone>(
    alternatives: &[(&S, &History<S::Action>)],
    budget: &mut Budget,
) -> (usize, Outcome) {
    let rank = |(_, outcome): &(usize, Outcome)| match outcome {
        Outcome::Unknown { reached, .. } => (true, *reached),
        Outcome::Illegal(Refutation::Exhausted { reached, .. }) => (false, *reached),
        Outcome::Illegal(Refutation::Certificate(_)) | Outcome::Legal(_) => (false, 0),
    };
    let mut undecided: Vec<usize> = (0..alternatives.len()).collect();
    let mut outcomes = Vec::new();
    for divisor in [FIRST_ROUND_DIVISOR, 1] {
        let round = std::mem::take(&mut undecided);
        let mut left = round.len() as u64;
        for at in round {
            let (spec, history) = alternatives[at];
            // The last alternative that may still be linearizable gets all remaining steps.
            let is_last_round = divisor == 1 || (left == 1 && undecided.is_empty());
            let share = budget.left() / left / if is_last_round { 1 } else { divisor };
            left -= 1;
            // A fresh copy releases the states that the search interns.
            let check = |budget: &mut Budget| check_within(&mut spec.clone(), history, budget);
            match budget.with_sub_budget(share, check) {
                legal @ Outcome::Legal(_) => return (at, legal),
                Outcome::Unknown {
                    limit: Limit::Effort,
                    ..
                } if !is_last_round => undecided.push(at),
                outcome => outcomes.push((at, outcome)),
            }
        }
    }
    let best = outcomes.into_iter().max_by_key(rank);
    best.expect("there is at least one alternative")
}
