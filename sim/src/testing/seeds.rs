//! Which seeds a test runs with: its own, or those that its caller names in the environment.

use std::ops::RangeInclusive;
use std::time::Duration;
use zabsim_simulator::{parse_seed, parse_seeds};
use zabsim_types::text::parse_duration;

/// One seed alone.
const SEED: &str = "ZABSIM_SEED";
/// A range of them.
const SEEDS: &str = "ZABSIM_SEEDS";
/// How long to go on.
const FOR: &str = "ZABSIM_FOR";

#[derive(PartialEq, Eq, Debug)]
pub(super) enum Wanted {
    /// These, up to the first that fails.
    These(Vec<u64>),
    /// All of them, or as many as there is time for; each kind of failure is told once.
    Search {
        seeds: RangeInclusive<u64>,
        time: Option<Duration>,
    },
}

/// The seeds of a test that names these itself.
///
/// # Panics
/// Where there are none, or the environment names what is none.
pub(super) fn wanted(own: impl IntoIterator<Item = u64>) -> Wanted {
    match named(variable(SEED), variable(SEEDS), variable(FOR)) {
        Ok(Some(wanted)) => wanted,
        Err(why) => panic!("{why}"),
        Ok(None) => {
            let own: Vec<u64> = own.into_iter().collect();
            assert!(
                !own.is_empty(),
                "no seeds: the test would not run, and could not fail"
            );
            Wanted::These(own)
        }
    }
}

fn named(
    seed: Option<String>,
    seeds: Option<String>,
    time: Option<String>,
) -> Result<Option<Wanted>, String> {
    if let Some(text) = seed {
        let seed = parse_seed(&text).map_err(|why| format!("{SEED}: {why}"))?;
        return Ok(Some(Wanted::These(vec![seed])));
    }
    if seeds.is_none() && time.is_none() {
        return Ok(None);
    }
    let seeds = match seeds {
        Some(text) => parse_seeds(&text).map_err(|why| format!("{SEEDS}: {why}"))?,
        None => 1..=u64::MAX,
    };
    let time = match time {
        Some(text) => match parse_duration(&text) {
            Some(us @ 1..) => Some(Duration::from_micros(us)),
            _ => {
                return Err(format!(
                    "{FOR}: \"{text}\" is no time; write a whole number and a unit, ms, s, m or h: 8h"
                ));
            }
        },
        None => None,
    };
    Ok(Some(Wanted::Search { seeds, time }))
}

#[expect(
    clippy::disallowed_methods,
    reason = "what the caller wants comes from the environment, before any run"
)]
pub(super) fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn said(seed: &str, seeds: &str, time: &str) -> Result<Option<Wanted>, String> {
        let some = |text: &str| Some(text.to_string()).filter(|text| !text.is_empty());
        named(some(seed), some(seeds), some(time))
    }

    #[test]
    fn the_environment_names_one_seed_or_many() {
        assert_eq!(said("", "", ""), Ok(None));
        assert_eq!(said("0x2a", "", ""), Ok(Some(Wanted::These(vec![42]))));
        let search = |seeds, time: Option<u64>| {
            let time = time.map(Duration::from_secs);
            Ok(Some(Wanted::Search { seeds, time }))
        };
        assert_eq!(said("", "1..1000", ""), search(1..=1000, None));
        assert_eq!(said("", "", "8h"), search(1..=u64::MAX, Some(28_800)));
        assert_eq!(said("", "5..=9", "1m"), search(5..=9, Some(60)));
    }

    #[test]
    fn what_is_none_is_refused_with_what_is_allowed() {
        for (seed, seeds, time, part) in [
            ("+7", "", "", "ZABSIM_SEED: \"+7\" is no seed"),
            ("", "7", "", "ZABSIM_SEEDS: \"7\" is no range of seeds"),
            ("", "9..1", "", "ZABSIM_SEEDS: the range 9..1 is empty"),
            ("", "", "soon", "ZABSIM_FOR: \"soon\" is no time"),
            ("", "", "0s", "ZABSIM_FOR: \"0s\" is no time"),
        ] {
            let why = said(seed, seeds, time).expect_err(part);
            assert!(why.contains(part), "{why}");
        }
    }
}
