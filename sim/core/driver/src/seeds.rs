//! Chooses a test's seeds: those that it declares, unless environment variables override them.

use crate::SetError;
use crate::deadline::Deadline;
use std::ops::RangeInclusive;
use std::time::Duration;
use zabsim_engine::spec::seed::{parse_seed, parse_seeds};
use zabsim_types::text::parse_duration;
use zabsim_types::{Error, error};

/// The variable that selects a single seed.
pub const SEED_VARIABLE: &str = "ZABSIM_SEED";
/// The variable that selects the seed of a saved failure, to verify its fix.
pub const VERIFY_VARIABLE: &str = "ZABSIM_VERIFY";
const SEEDS_VARIABLE: &str = "ZABSIM_SEEDS";
const TIME_VARIABLE: &str = "ZABSIM_FOR";

/// A sequence of seeds.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Seeds(Vec<RangeInclusive<u64>>);

impl Seeds {
    /// Parses seeds and ranges that are separated by commas, as in `1..20,42`.
    pub fn parse(text: &str) -> Result<Seeds, Error> {
        let ranges = text
            .split_terminator(',')
            .map(|it| match it.contains("..") {
                true => parse_seeds(it),
                false => parse_seed(it).map(|seed| seed..=seed),
            });
        ranges.collect::<Result<_, _>>().map(Seeds)
    }

    /// Returns the seeds in order.
    pub fn iter(&self) -> impl Iterator<Item = u64> {
        self.0.iter().cloned().flatten()
    }
}

impl From<RangeInclusive<u64>> for Seeds {
    fn from(range: RangeInclusive<u64>) -> Seeds {
        Seeds(vec![range])
    }
}

impl FromIterator<u64> for Seeds {
    fn from_iter<I: IntoIterator<Item = u64>>(seeds: I) -> Seeds {
        Seeds(seeds.into_iter().map(|seed| seed..=seed).collect())
    }
}

/// Parses an inclusive range of seeds. A range without an end, as in `7..`, ends at `u64::MAX`.
pub fn parse_open_range(text: &str) -> Result<RangeInclusive<u64>, Error> {
    match text.strip_suffix("..") {
        Some(first) => Ok(parse_seed(first)?..=u64::MAX),
        None => parse_seeds(text),
    }
}

/// The runs of a set.
#[derive(Clone, Debug)]
pub struct Selection {
    /// The seeds, in the order in which their results count.
    pub seeds: Seeds,
    /// The time after which the remaining seeds are left out.
    pub deadline: Deadline,
    /// Whether these are all the seeds that the test declares. False if the user chose them.
    pub is_declared: bool,
}

impl Selection {
    /// Returns the selection of seeds that the user chose, without a deadline.
    pub fn chosen(seeds: impl Into<Seeds>) -> Selection {
        Selection {
            seeds: seeds.into(),
            deadline: Deadline::default(),
            is_declared: false,
        }
    }
}

/// The user's choices in the environment. A field is `None` if its variable is unset or blank.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Variables {
    /// `ZABSIM_SEED`, which disables `seeds` and `time_limit`.
    pub seed: Option<u64>,
    /// `ZABSIM_SEEDS`.
    pub seeds: Option<RangeInclusive<u64>>,
    /// `ZABSIM_FOR`.
    pub time_limit: Option<Duration>,
    /// `ZABSIM_VERIFY`.
    pub verify: Option<u64>,
}

impl Variables {
    /// Reads the environment of this process.
    pub fn read() -> Result<Variables, SetError> {
        Variables::parse(&|name| Some(std::env::var_os(name)?.to_string_lossy().into()))
    }

    fn parse(lookup: &dyn Fn(&str) -> Option<String>) -> Result<Variables, SetError> {
        let mut variables = Variables {
            seed: value(lookup, SEED_VARIABLE, parse_seed)?,
            verify: value(lookup, VERIFY_VARIABLE, parse_seed)?,
            ..Variables::default()
        };
        if variables.seed.is_none() {
            variables.time_limit = value(lookup, TIME_VARIABLE, positive_time_limit)?;
            let parse_range = match variables.time_limit {
                Some(_) => parse_open_range,
                None => closed_range,
            };
            variables.seeds = value(lookup, SEEDS_VARIABLE, parse_range)?;
        }
        Ok(variables)
    }

    /// Whether the user asks for a search, instead of the declared seeds or a single one.
    pub fn is_search(&self) -> bool {
        self.seeds.is_some() || self.time_limit.is_some()
    }

    /// Whether the search has no last seed, so that earlier runs may guide later ones.
    pub fn is_guided(&self) -> bool {
        self.is_search() && self.seeds.as_ref().is_none_or(|it| *it.end() == u64::MAX)
    }

    /// Selects the runs and starts the time limit. Calls `declared` unless a variable has seeds.
    pub fn select(&self, declared: impl FnOnce() -> Seeds) -> Selection {
        let chosen = self.seed.map(|it| it..=it).or(self.seeds.clone());
        Selection {
            is_declared: chosen.is_none() && self.time_limit.is_none(),
            seeds: chosen.map_or_else(declared, Seeds::from),
            deadline: Deadline::after(self.time_limit),
        }
    }

    /// Like [`Self::select`], for a front end whose guided search is a separate campaign. With
    /// `defers_deadline`, the time limit starts only after these seeds.
    pub fn select_before_search(&self, declared: Seeds, defers_deadline: bool) -> Selection {
        let mut selection = self.select(|| declared.clone());
        if let Some(range) = self
            .seeds
            .clone()
            .filter(|_| self.is_guided() && self.time_limit.is_some())
        {
            // The first seeds of an open range take the place of the declared ones.
            selection.seeds = range.zip(declared.iter()).map(|(seed, _)| seed).collect();
        }
        if defers_deadline {
            selection.deadline = Deadline::default();
            selection.is_declared = self.seed.is_none();
        }
        selection
    }
}

fn value<T>(
    lookup: &dyn Fn(&str) -> Option<String>,
    name: &'static str,
    parse: fn(&str) -> Result<T, Error>,
) -> Result<Option<T>, SetError> {
    match lookup(name).unwrap_or_default().trim() {
        "" => Ok(None),
        text => {
            (parse(text).map(Some)).map_err(|problem| SetError::InvalidVariable { name, problem })
        }
    }
}

fn closed_range(text: &str) -> Result<RangeInclusive<u64>, Error> {
    match text.ends_with("..") {
        true => Err(error!("the seed range {text} has no end")
            .hint(format!("add the last seed, or set {TIME_VARIABLE}"))),
        false => parse_seeds(text),
    }
}

fn positive_time_limit(text: &str) -> Result<Duration, Error> {
    parse_duration(text)
        .filter(|us| *us > 0)
        .map(Duration::from_micros)
        .ok_or_else(|| {
            error!("invalid duration \"{text}\"")
                .hint("use a positive number and a unit (ms, s, m or h), as in 90s")
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(values: [&str; 3]) -> Result<Variables, SetError> {
        let names = [SEED_VARIABLE, SEEDS_VARIABLE, TIME_VARIABLE];
        Variables::parse(&|name| Some(values[names.iter().position(|it| *it == name)?].into()))
    }

    #[test]
    fn variables_override_the_declared_seeds() {
        for (values, seeds, is_declared, is_guided) in [
            (["", " ", ""], &[1, 2, 9][..], true, false),
            (["0x2a\r\n", "1..3", "8h"], &[42], false, false),
            (["", "5..=6", "1m30s"], &[5, 6], false, false),
            (["", "5..", "8h"], &[5, 6, 7], false, true),
            (["", "", "8h"], &[1, 2, 9], false, true),
        ] {
            let variables = parsed(values).expect("valid values");
            let selection = variables.select(|| Seeds::parse("1..2,9").expect("valid seeds"));
            assert_eq!(Vec::from_iter(selection.seeds.iter().take(3)), seeds);
            assert_eq!(
                (selection.is_declared, variables.is_guided()),
                (is_declared, is_guided)
            );
        }
    }

    #[test]
    fn an_error_names_the_variable() {
        for (values, part) in [
            (["+7", "", ""], "ZABSIM_SEED: invalid seed \"+7\""),
            (["", "7", ""], "ZABSIM_SEEDS: invalid seed range \"7\""),
            (
                ["", "7..", ""],
                "ZABSIM_SEEDS: the seed range 7.. has no end",
            ),
            (
                ["", "9..1", ""],
                "ZABSIM_SEEDS: the seed range 9..1 is empty",
            ),
            (["", "", "soon"], "ZABSIM_FOR: invalid duration \"soon\""),
            (["", "", "0s"], "ZABSIM_FOR: invalid duration \"0s\""),
        ] {
            let problem = parsed(values).expect_err(part).to_string();
            assert!(problem.contains(part), "{problem}");
        }
    }
}
