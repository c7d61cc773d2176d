//! The catalog of checks, used by `zabsim list` and by scenario expectations.

use zabsim_invariants::STEP_CHECKS;

/// Returns the name and description of every check: step invariants, history checks, liveness and
/// application properties. In a report, a property's name can have a suffix, as in `prints:worker`.
pub fn checks() -> Vec<(&'static str, &'static str)> {
    let history = zabsim_model::checks::all(zabsim_model::applications::CHECKS)
        .map(|check| (check.name, check.about));
    let well_formed = (
        "well-formed",
        "Every outcome in the history matches a request.",
    );
    let liveness = (
        "liveness",
        "After all faults end, a leader is established and every client finishes.",
    );
    STEP_CHECKS
        .iter()
        .copied()
        .chain([well_formed])
        .chain(history)
        .chain([liveness])
        .chain(crate::evaluation::checks::properties())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::checks;
    use zabsim_engine::run::catalog::marks;

    #[test]
    fn names_are_unique() {
        for names in [checks(), marks()] {
            let mut seen = std::collections::BTreeSet::new();
            for (name, about) in names {
                assert!(seen.insert(name), "duplicate name {name}");
                assert!(
                    about.ends_with('.'),
                    "{name}: the description must end with a period"
                );
            }
        }
    }
}
