//! Reads and writes `tests/results/bugs.json`, which has one entry per measured bug in catalog
//! order.
//!
//! A *hunt* measures an injected bug. It splits its seeds into nine ranges, and searches each range
//! for the first seed that detects the bug. A hunt replaces only the entries of its own bugs, and
//! rewrites the file atomically after each bug.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::Path;
use zabsim_bugs::{Bug, Kind};
use zabsim_campaign::{Catch, MAJORITY, RANGES};
use zabsim_runner::version::COMMIT;
use zabsim_store::read_bounded;
use zabsim_support::atomic_file::replace;
use zabsim_types::{Error, error};

/// The path of the results, relative to the repository root.
pub(crate) const FILE: &str = "tests/results/bugs.json";

/// The results that are built into the binary.
const EMBEDDED: &str = zabsim_reports::BUGS;

/// The maximum size of a results file.
const BYTES_MAX: u64 = 8 << 20;

/// The measurements of one bug.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Measurement {
    /// The bug's ID.
    pub(crate) id: String,
    /// The bug's descriptive name.
    pub(crate) alias: String,
    /// A one-line description of the bug.
    pub(crate) title: String,
    /// The bug's origin: `documented` (known from a real system), `feared` (invented for zabsim) or
    /// `slip` (a common programming error in a recipe or application).
    pub(crate) kind: String,
    /// Whether at least five of the nine seed ranges detected the bug.
    pub(crate) caught: bool,
    /// The median number of seeds to detection over the nine ranges. `None` if fewer than five
    /// detected the bug.
    pub(crate) seeds_median: Option<u64>,
    /// The check that the bug's script fails. A *script* is a small scenario that exposes the bug.
    /// If there is no script, this is the check that detected the bug most often.
    pub(crate) check: Option<String>,
    /// The path of the bug's script, if it has one. It is relative to the repository root, unless
    /// the script was written to an absolute path outside it.
    pub(crate) scenario: Option<String>,
    /// The total seed budget of all ranges. 0 means that the bug has not been measured.
    pub(crate) seeds: u64,
    /// Up to five detections, each from a different range. These are the detections that needed the
    /// fewest seeds.
    pub(crate) catches: Vec<Detection>,
    /// The commit at which the bug was measured.
    pub(crate) commit: String,
}

/// The first detection in one seed range.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Detection {
    /// The seed with which the hunted scenario fails.
    pub(crate) seed: u64,
    /// The 1-based position of the seed in its range.
    pub(crate) after: u64,
    /// The check that failed.
    pub(crate) check: String,
    /// The verdict of the run.
    pub(crate) verdict: String,
    /// The number of events in the run.
    pub(crate) events: u64,
}

impl Measurement {
    /// Returns the entry of a bug that has not been measured.
    pub(crate) fn unmeasured(bug: Bug) -> Measurement {
        let entry = bug.entry();
        Measurement {
            id: entry.id.to_string(),
            alias: entry.alias.to_string(),
            title: entry.title.to_string(),
            kind: kind(bug).to_string(),
            caught: false,
            seeds_median: None,
            check: None,
            scenario: None,
            seeds: 0,
            catches: Vec::new(),
            commit: String::new(),
        }
    }

    /// Returns the check that detects the bug in hunts. This is the script's check if that check
    /// failed in any range, and otherwise the check that failed most often.
    pub(crate) fn detected_by(&self) -> Option<String> {
        let checks = self.catches.iter().map(|catch| &*catch.check);
        match checks
            .clone()
            .any(|check| Some(check) == self.check.as_deref())
        {
            true => self.check.clone(),
            false => most_frequent(checks).or_else(|| self.check.clone()),
        }
    }

    /// Returns this entry updated with the result of a hunt that had `seeds` seeds per range.
    /// `catches` has up to five detections, sorted by the number of seeds that each needed.
    pub(crate) fn measured(&self, seeds: u64, catches: Vec<Catch>) -> Measurement {
        let caught = catches.len() >= MAJORITY;
        // With five detections, the last one is the fifth fastest of the nine ranges, which is the
        // median.
        let median = catches.last().map(|catch| catch.after);
        let scripted = self.check.clone().filter(|_| self.scenario.is_some());
        let check = scripted.or_else(|| most_frequent(catches.iter().map(|catch| &*catch.check)));
        let catches = catches.into_iter().map(|catch| Detection {
            seed: catch.seed,
            after: catch.after,
            check: catch.check,
            verdict: catch.verdict,
            events: catch.events,
        });
        Measurement {
            caught,
            seeds_median: median.filter(|_| caught),
            check,
            seeds: seeds * RANGES,
            catches: catches.collect(),
            commit: COMMIT.to_string(),
            ..self.clone()
        }
    }
}

/// Returns the most frequent check, breaking ties alphabetically.
fn most_frequent<'a>(checks: impl Iterator<Item = &'a str>) -> Option<String> {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for check in checks {
        *counts.entry(check).or_default() += 1;
    }
    let max_count = counts.values().copied().max()?;
    let first = counts.into_iter().find(|(_, count)| *count == max_count);
    first.map(|(check, _)| check.to_string())
}

/// Returns the name of the bug's kind, as stored in the results.
pub(crate) fn kind(bug: Bug) -> &'static str {
    match bug.entry().kind {
        Kind::Documented => "documented",
        Kind::Feared => "feared",
        Kind::Slip => "slip",
    }
}

/// The measurements of all bugs, in catalog order.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Results(BTreeMap<Bug, Measurement>);

impl Results {
    /// Reads `file`, or returns the built-in results if it does not exist.
    pub(crate) fn read(file: &Path) -> Result<Results, Error> {
        match file.exists() {
            true => {
                let text = read_bounded(file, BYTES_MAX, "results file");
                let parsed = text.and_then(|text| Results::parse(&text));
                parsed.map_err(|reason| reason.within(file.display()))
            }
            false => Results::embedded(),
        }
    }

    /// Parses the results that are built into the binary.
    pub(crate) fn embedded() -> Result<Results, Error> {
        Results::parse(EMBEDDED).map_err(|reason| error!("{FILE} (built-in copy): {reason}"))
    }

    fn parse(text: &str) -> Result<Results, Error> {
        let list: Vec<Measurement> = serde_json::from_str(text).map_err(|error| {
            error!("invalid results file: {error}")
                .hint("pass a file that `zabsim bugs hunt` wrote")
        })?;
        let mut results = Results::default();
        for measurement in list {
            let bug = Bug::by_name(&measurement.id).ok_or_else(|| {
                error!("unknown bug `{}`", measurement.id)
                    .hint("`zabsim list bugs` prints the known IDs")
            })?;
            // An older file may describe the bug differently, so use the current catalog's text.
            let current = Measurement::unmeasured(bug);
            let measurement = Measurement {
                id: current.id,
                alias: current.alias,
                title: current.title,
                kind: current.kind,
                ..measurement
            };
            if results.0.insert(bug, measurement).is_some() {
                return Err(error!("duplicate entry for {}", bug.entry().id)
                    .hint("remove one of the entries"));
            }
        }
        Ok(results)
    }

    /// Returns the entry of `bug`, or an empty one if it has not been measured.
    pub(crate) fn of(&self, bug: Bug) -> Measurement {
        let known = self.0.get(&bug).cloned();
        known.unwrap_or_else(|| Measurement::unmeasured(bug))
    }

    /// Replaces the entry of `bug`.
    pub(crate) fn put(&mut self, bug: Bug, measurement: Measurement) {
        self.0.insert(bug, measurement);
    }

    /// Writes the results atomically to `file`, or to its target if it is a link.
    pub(crate) fn write(&self, file: &Path) -> Result<(), Error> {
        let list: Vec<&Measurement> = self.0.values().collect();
        let json = serde_json::to_string_pretty(&list).map_err(|error| error.to_string())?;
        replace(
            file.canonicalize().as_deref().unwrap_or(file),
            &(json + "\n"),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a detection by `check` with `seed`, which is at position `after` in its range.
    fn catch(seed: u64, after: u64, check: &str) -> Catch {
        Catch {
            seed,
            after,
            check: check.to_string(),
            verdict: "fail".to_string(),
            events: 9,
        }
    }

    #[test]
    fn a_median_requires_five_detections() {
        let before = Measurement {
            check: Some("by-script".to_string()),
            scenario: Some("scenarios/bugs/x.toml".to_string()),
            ..Measurement::unmeasured(Bug::VoteById)
        };
        let some = |count: u64| {
            let check = |n| if n % 2 == 0 { "b" } else { "a" };
            (1..=count).map(|n| catch(n, n * 3, check(n))).collect()
        };
        let measurement = before.measured(100, some(5));
        assert_eq!(
            (measurement.caught, measurement.seeds_median),
            (true, Some(15))
        );
        assert_eq!(measurement.detected_by().as_deref(), Some("a"));
        assert_eq!(
            measurement.check.as_deref(),
            Some("by-script"),
            "a hunt keeps the script's check"
        );
        assert_eq!(
            (measurement.seeds, &measurement.scenario),
            (900, &before.scenario)
        );
        let measurement = before.measured(100, some(4));
        assert_eq!(
            (measurement.caught, measurement.seeds_median),
            (false, None)
        );
        assert_eq!(
            measurement.detected_by().as_deref(),
            Some("a"),
            "ties are broken alphabetically"
        );
        let measurement = before.measured(100, Vec::new());
        assert_eq!(measurement.detected_by().as_deref(), Some("by-script"));
        // The script's check is preferred if it failed in any range.
        let catches = vec![catch(1, 1, "a"), catch(2, 2, "a"), catch(3, 3, "by-script")];
        let measurement = before.measured(100, catches);
        assert_eq!(measurement.detected_by().as_deref(), Some("by-script"));
    }

    #[test]
    fn results_round_trip_and_a_hunt_replaces_only_its_entries() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let file = dir.path().join("bugs.json");
        assert_eq!(
            Results::read(&file),
            Results::embedded(),
            "a missing file gives the built-in results"
        );
        let mut results = Results::default();
        for bug in [Bug::VoteById, Bug::NotifyOnce] {
            results.put(bug, Measurement::unmeasured(bug));
        }
        results.write(&file).expect("the file is writable");
        let mut again = Results::read(&file).expect("the file is readable");
        assert_eq!(again, results);
        let measured = again
            .of(Bug::NotifyOnce)
            .measured(1, vec![catch(1, 1, "c")]);
        again.put(Bug::NotifyOnce, measured.clone());
        again.write(&file).expect("the file is writable");
        let again = Results::read(&file).expect("the file is readable");
        assert_eq!(again.of(Bug::NotifyOnce), measured);
        assert_eq!(again.of(Bug::VoteById), results.of(Bug::VoteById));
        assert_eq!(
            again.of(Bug::SortByString),
            Measurement::unmeasured(Bug::SortByString)
        );
    }

    #[test]
    fn older_results_get_the_current_descriptions() {
        let mut current = Results::default();
        let measured = Measurement::unmeasured(Bug::VoteById).measured(1, vec![catch(1, 1, "c")]);
        current.put(Bug::VoteById, measured.clone());
        let json = serde_json::to_string(&[measured]).expect("the value serializes");
        let title = Bug::VoteById.entry().title;
        let older = json
            .replace(title, "ids first")
            .replace("vote-by-id-first", "by-id");
        assert_ne!(older, json);
        assert_eq!(Results::parse(&older), Ok(current));
    }

    #[test]
    fn invalid_results_are_rejected() {
        let one = serde_json::to_string(&Measurement::unmeasured(Bug::VoteById))
            .expect("the value serializes");
        for (text, reason) in [
            ("{}".to_string(), "invalid results file"),
            (format!("[{one},{one}]"), "duplicate entry for fear#1"),
            (
                format!("[{}]", one.replace("fear#1", "fear#999")),
                "unknown bug `fear#999`",
            ),
            (
                format!("[{}]", one.replace("seeds_median", "median")),
                "invalid results file",
            ),
        ] {
            let error = Results::parse(&text).expect_err(reason);
            assert!(error.to_string().contains(reason), "{error}");
        }
    }
}
