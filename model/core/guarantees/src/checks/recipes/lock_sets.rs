//! Lock sets: a client that claims a set of locks holds each one, and acquired them in path order.
//!
//! Each lock must have been acquired with the claimed fencing token, and not released or lost
//! since. Tokens are zxids and increase over time, so a lock whose path sorts later must have a
//! greater token. Acquiring locks in one global order prevents deadlock.
//!
//! Source: Havender, "Avoiding deadlock in multitasking systems" (IBM Systems Journal 1968).

use crate::checks::replay::history::RecipeRecord;
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_collections::Lookup;
use zabsim_types::{ProcessId, RecipeStep, Zxid, diagnosis};

pub(crate) const CHECK: Check = Check {
    name: "lock-sets",
    about: "A client that holds a lock set holds every lock in it, and acquired them in path \
            order.",
    run,
};

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let history = &evidence.history;
    let mut finding = evidence.finding();
    let in_set = |step| matches!(step, RecipeStep::HeldInSet { .. });
    if !history.recipes.iter().any(|record| in_set(record.step)) {
        return Err(Skipped::NoLockSet);
    }
    // The token of each held lock, by client index and path index.
    let mut held_tokens: Lookup<(u32, u32), Zxid> = Lookup::new();
    // The record and token of each set's last reported lock, by client index and set number.
    let mut last_in_set: Lookup<(u32, u64), (&RecipeRecord, Zxid)> = Lookup::new();
    for record in &history.recipes {
        let hold = (record.client, record.object);
        let (set, token) = match record.step {
            RecipeStep::LockAcquired { token } => {
                held_tokens.insert(hold, token);
                continue;
            }
            RecipeStep::LockReleased { .. } | RecipeStep::LockLost { .. } => {
                held_tokens.remove(&hold);
                continue;
            }
            RecipeStep::HeldInSet { set, token } => (set, token),
            _ => continue,
        };
        finding.examined += 1;
        let client = history.clients()[record.client as usize].0;
        let path = history.objects[record.object as usize];
        let at = history.time(record.at);
        if held_tokens.get(&hold) != Some(&token) {
            finding.fail_with_events(at, &[record.at], || {
                diagnosis!(
                    LockOfSetNotHeld,
                    "client {client} claims a lock set, but does not hold {path} with token \
                     {token}"
                )
                .about((ProcessId(client), path, token))
            });
        }
        let Some((earlier, earlier_token)) =
            last_in_set.insert((record.client, set), (record, token))
        else {
            continue;
        };
        let earlier_path = history.objects[earlier.object as usize];
        if (earlier_path < path) != (earlier_token < token) {
            finding.fail_with_events(at, &[earlier.at, record.at], || {
                diagnosis!(
                    LocksOutOfOrder,
                    "client {client} acquired {earlier_path} and {path} out of path order, which \
                     can deadlock"
                )
                .about((ProcessId(client), earlier_path, path))
            });
        }
    }
    Ok(finding.with_detail("locks held in sets".into()))
}

#[cfg(test)]
mod tests {
    use crate::checks::Report;
    use crate::checks::testing::{TestEnsemble, report};
    use zabsim_types::{RecipeStep, Zxid};

    /// Checks a client that takes two locks in the given order, performs the step `between` on the
    /// first lock, and then claims both.
    fn run_check(paths: [&str; 2], between: Option<RecipeStep>) -> Report {
        let mut ensemble = TestEnsemble::new(1, 1);
        let locks = [(paths[0], Zxid::new(1, 5)), (paths[1], Zxid::new(1, 6))];
        for (path, token) in locks {
            ensemble.step(1, path, RecipeStep::LockAcquired { token });
        }
        if let Some(step) = between {
            ensemble.step(1, paths[0], step);
        }
        for (path, token) in locks {
            ensemble.step(1, path, RecipeStep::HeldInSet { set: 1, token });
        }
        report(&ensemble.finish(), "lock-sets")
    }

    #[test]
    fn locks_that_are_all_held_and_were_taken_in_order_pass() {
        let legal = run_check(["/a", "/b"], None);
        assert!(legal.ok() && legal.examined == 2, "{}", legal.detail);
    }

    #[test]
    fn acquiring_locks_out_of_path_order_is_a_violation() {
        let detail = run_check(["/b", "/a"], None).detail;
        assert!(
            detail.contains("acquired /b and /a out of path order"),
            "{detail}"
        );
    }

    #[test]
    fn claiming_a_set_after_losing_one_of_its_locks_is_a_violation() {
        let token = Zxid::new(1, 5);
        let detail = run_check(["/a", "/b"], Some(RecipeStep::LockLost { token })).detail;
        assert!(detail.contains("does not hold /a"), "{detail}");
    }
}
