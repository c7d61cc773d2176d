//! Ends a campaign near its time limit, even if a run is slow or hangs.
//!
//! No run starts after the limit. The runs in flight get some overtime, and are then *abandoned*.
//! They are not journaled, so they have no verdict, and `--resume` executes them again. A campaign
//! abandons nothing until each scenario has a run, because it would otherwise test nothing.

use super::Campaign;
use super::guide::Guide;
use super::record::RunRecord;
use super::seeds::Item;
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Instant;
use zabsim_reports::typed;
use zabsim_types::Error;

/// The longest overtime, in milliseconds. The pool adds its own grace period of a few seconds.
const OVERTIME_MS_MAX: u64 = 5 * 60_000;

/// The number of abandoned runs that the warning lists.
const LISTED_MAX: usize = 4;

/// Returns the campaign time at which runs are abandoned, for the time limit `for_ms`.
pub(super) fn cutoff_ms(for_ms: u64) -> u64 {
    for_ms.saturating_add((for_ms / 10).min(OVERTIME_MS_MAX))
}

impl Campaign {
    /// Whether the campaign has all the runs that it must finish in spite of its time limit.
    pub(super) fn may_abandon(&self, runs_min: u64) -> bool {
        self.totals.scenarios() >= self.spec.scenarios.len() && self.totals.runs() >= runs_min
    }

    /// Returns the warning about the `abandoned` runs, or `None` if there are none. Each has its
    /// start time. The longest runs come first, because they are the most likely to hang.
    pub(super) fn describe_abandoned(
        &self,
        abandoned: &BTreeMap<Item, Instant>,
        guide: &Guide,
        dir: &Path,
    ) -> Result<Option<String>, Error> {
        let mut text = match abandoned.len() {
            0 => return Ok(None),
            1 => "abandoned 1 run at the time limit, and only --resume repeats it:".to_string(),
            count => {
                format!("abandoned {count} runs at the time limit, and only --resume repeats them:")
            }
        };
        let mut runs = Vec::from_iter(abandoned.iter().map(|(item, started)| (started, item)));
        runs.sort();
        for (started, &item @ Item { scenario, seed }) in runs.into_iter().take(LISTED_MAX) {
            let mut record = RunRecord {
                scenario,
                seed,
                ..RunRecord::default()
            };
            if let Some((derived, toml)) = guide.in_flight(item) {
                record.derived = Some(derived);
                derived.write(dir, &toml)?;
            }
            let command = self.header_index.command_of_kept(&record, dir);
            text += &format!(
                "\n  {}    # unfinished after {} s",
                typed(&command.unwrap_or_default()),
                started.elapsed().as_secs()
            );
        }
        Ok(Some(
            text + "\nhint: if other runs are much faster, run this command to see whether it hangs",
        ))
    }
}
