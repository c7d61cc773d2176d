//! Chooses a test's seeds: those in its code, unless environment variables override them.

use std::ops::RangeInclusive;
use std::time::Duration;
use zabsim_simulator::internal::{parse_seed, parse_seeds};
use zabsim_types::text::parse_duration;

/// The environment variable that selects a single seed.
pub(super) const SEED_VARIABLE: &str = "ZABSIM_SEED";
/// The environment variable with the choices of a guided search for the selected seed.
pub(super) const BRANCH_VARIABLE: &str = "ZABSIM_BRANCH";
/// The environment variable that selects a range of seeds to search.
const SEEDS_VARIABLE: &str = "ZABSIM_SEEDS";
/// The environment variable that limits the wall-clock duration of a search.
const DURATION_VARIABLE: &str = "ZABSIM_FOR";
/// The environment variable that selects the seed of a saved failure, to verify its fix.
pub(super) const VERIFY_VARIABLE: &str = "ZABSIM_VERIFY";

/// The seeds that a test runs.
#[derive(PartialEq, Eq, Debug)]
pub(super) enum Seeds {
    /// Run these seeds, and stop at the first failure.
    List(Vec<u64>),
    /// Run variations of the saved failure of this seed.
    Verify(u64),
    /// Run the range until it ends or `time` is up, and report each distinct failure once.
    Search {
        seeds: RangeInclusive<u64>,
        /// The limit on wall-clock time, or `None` for no limit.
        time: Option<Duration>,
    },
}

/// Returns the seeds that the environment selects. If it selects none, returns `own`, the seeds in
/// the test's code.
///
/// # Panics
/// If there are no seeds, or a variable has an invalid value.
pub(super) fn choose_seeds(own: impl IntoIterator<Item = u64>) -> Seeds {
    if let Some(text) = env_var(VERIFY_VARIABLE) {
        let seed = parse_seed(&text);
        return Seeds::Verify(seed.unwrap_or_else(|it| panic!("{VERIFY_VARIABLE}: {it}")));
    }
    match parse_overrides(
        env_var(SEED_VARIABLE),
        env_var(SEEDS_VARIABLE),
        env_var(DURATION_VARIABLE),
    ) {
        Ok(Some(seeds)) => seeds,
        Err(problem) => panic!("{problem}"),
        Ok(None) => {
            let own: Vec<u64> = own.into_iter().collect();
            assert!(
                !own.is_empty(),
                "no seeds: the test would pass without running\n\
                 hint: pass at least one seed, as in 1..=3"
            );
            Seeds::List(own)
        }
    }
}

/// Whether an environment variable replaces the seeds of a test.
pub(super) fn has_overrides() -> bool {
    let mut variables = [SEED_VARIABLE, SEEDS_VARIABLE, DURATION_VARIABLE].into_iter();
    variables.any(|name| env_var(name).is_some())
}

/// Parses the values of the three environment variables. Returns `None` if none is set.
fn parse_overrides(
    seed: Option<String>,
    seeds: Option<String>,
    time: Option<String>,
) -> Result<Option<Seeds>, String> {
    if let Some(text) = seed {
        let seed = parse_seed(&text).map_err(|problem| format!("{SEED_VARIABLE}: {problem}"))?;
        return Ok(Some(Seeds::List(vec![seed])));
    }
    if seeds.is_none() && time.is_none() {
        return Ok(None);
    }
    let seeds = match seeds {
        Some(text) => {
            parse_seeds(&text).map_err(|problem| format!("{SEEDS_VARIABLE}: {problem}"))?
        }
        None => 1..=u64::MAX,
    };
    let time = match time {
        Some(text) => match parse_duration(&text) {
            Some(us @ 1..) => Some(Duration::from_micros(us)),
            _ => {
                return Err(format!(
                    "{DURATION_VARIABLE}: invalid duration \"{text}\"\n\
                     hint: use a positive integer and a unit (ms, s, m or h), as in 8h"
                ));
            }
        },
        None => None,
    };
    Ok(Some(Seeds::Search { seeds, time }))
}

#[expect(
    clippy::disallowed_methods,
    reason = "the environment is read before a run, never during one"
)]
pub(super) fn env_var(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(seed: &str, seeds: &str, time: &str) -> Result<Option<Seeds>, String> {
        let some = |text: &str| Some(text.to_string()).filter(|text| !text.is_empty());
        parse_overrides(some(seed), some(seeds), some(time))
    }

    #[test]
    fn the_environment_selects_one_seed_or_a_search() {
        assert_eq!(parsed("", "", ""), Ok(None));
        assert_eq!(parsed("0x2a", "", ""), Ok(Some(Seeds::List(vec![42]))));
        let search = |seeds, time: Option<u64>| {
            let time = time.map(Duration::from_secs);
            Ok(Some(Seeds::Search { seeds, time }))
        };
        assert_eq!(parsed("", "1..1000", ""), search(1..=1000, None));
        assert_eq!(parsed("", "", "8h"), search(1..=u64::MAX, Some(28_800)));
        assert_eq!(parsed("", "5..=9", "1m"), search(5..=9, Some(60)));
    }

    #[test]
    fn invalid_values_are_rejected() {
        for (seed, seeds, time, part) in [
            ("+7", "", "", "ZABSIM_SEED: invalid seed \"+7\""),
            ("", "7", "", "ZABSIM_SEEDS: invalid seed range \"7\""),
            ("", "9..1", "", "ZABSIM_SEEDS: the seed range 9..1 is empty"),
            ("", "", "soon", "ZABSIM_FOR: invalid duration \"soon\""),
            ("", "", "0s", "ZABSIM_FOR: invalid duration \"0s\""),
        ] {
            let problem = parsed(seed, seeds, time).expect_err(part);
            assert!(problem.contains(part), "{problem}");
        }
    }
}
