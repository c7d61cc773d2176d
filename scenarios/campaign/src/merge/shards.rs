//! Finds the shards that a merge lacks, and those that ended early.
//!
//! Shards belong together if they have the same scenario names, seeds and number of shards. A shard
//! is finished if the inputs have all its runs, or if it reached its time limit.

use crate::files::{SUMMARY, read_summary};
use crate::header::Header;
use crate::seeds::{Intervals, Seeds, Shard};
use std::collections::BTreeMap;
use std::path::Path;

/// The maximum number of shards that are named for one campaign.
const LISTED_MAX: usize = 64;

/// One header of an input journal.
struct Input {
    spec: Header,
    runs: u64,
    is_finished: bool,
}

/// The headers of a merge's inputs.
#[derive(Default)]
pub(super) struct Shards {
    inputs: Vec<Input>,
    /// The index of the current journal's first header.
    journal_start: usize,
}

impl Shards {
    pub(super) fn add_header(&mut self, spec: &Header) {
        self.inputs.push(Input {
            spec: spec.clone(),
            runs: 0,
            is_finished: false,
        });
    }

    /// Counts a run of the latest header that finished at `at_ms` of campaign time.
    pub(super) fn add_run(&mut self, at_ms: u64) {
        if let Some(input) = self.inputs.last_mut() {
            input.runs += 1;
            // The last run can be journaled just before its worker notices the time limit.
            input.is_finished |= input.spec.for_ms.is_some_and(|ms| at_ms >= ms - ms / 100);
        }
    }

    /// Consults the summary alongside `journal`, because `--resume` can change the time limit
    /// without recording that in the header. A killed campaign has no summary or an outdated one.
    pub(super) fn end_journal(&mut self, journal: &Path) {
        let start = std::mem::replace(&mut self.journal_start, self.inputs.len());
        let inputs = &mut self.inputs[start..];
        let runs: u64 = inputs.iter().map(|it| it.runs).sum();
        if read_summary(&journal.with_file_name(SUMMARY))
            .is_ok_and(|it| it.runs == runs && it.cut_short.is_none())
        {
            inputs.iter_mut().for_each(|it| it.is_finished = true);
        }
    }

    /// Names the missing and unfinished shards, or returns `None` if there are none. `seen` has the
    /// merged seeds, by [`Header::identity`].
    pub(super) fn describe_gaps(&self, seen: &BTreeMap<u64, Intervals>) -> Option<String> {
        let mut campaigns: BTreeMap<(String, Seeds, u32), Vec<&Input>> = BTreeMap::new();
        for input @ Input { spec, .. } in &self.inputs {
            let mut names = Vec::from_iter(spec.scenarios.iter().map(|it| &*it.name));
            names.sort_unstable();
            let key = (names.join(", "), spec.seeds, spec.shard.of);
            campaigns.entry(key).or_default().push(input);
        }
        let gaps = campaigns.iter().filter_map(|((names, seeds, _), inputs)| {
            Some(format!(
                "{} ({names} with seeds {seeds})",
                gaps_of(inputs, seen)?
            ))
        });
        Some(Vec::from_iter(gaps).join("; ")).filter(|it| !it.is_empty())
    }
}

/// Names the gaps of the campaign to which all `inputs` belong.
fn gaps_of(inputs: &[&Input], seen: &BTreeMap<u64, Intervals>) -> Option<String> {
    let first = &inputs.first()?.spec;
    let (of, last_offset) = (
        first.shard.of,
        first.seeds.last.checked_sub(first.seeds.first)?,
    );
    // With more shards than seeds, the last shards are empty.
    let indices = (1..=of).take_while(|index| u64::from(index - 1) <= last_offset);
    let mut gaps = indices.filter_map(|index| {
        let shard = Shard { index, of };
        let own = || inputs.iter().filter(|it| it.spec.shard == shard);
        if own().any(|it| it.is_finished)
            || inputs.iter().any(|it| has_all_runs(&it.spec, shard, seen))
        {
            return None;
        }
        Some(match own().next() {
            None => format!("shard {shard} is missing"),
            Some(_) if shard == Shard::WHOLE => "a campaign is unfinished".to_string(),
            Some(_) => format!("shard {shard} is unfinished"),
        })
    });
    let mut listed = Vec::from_iter(gaps.by_ref().take(LISTED_MAX));
    listed.extend(gaps.next().map(|_| "and more".to_string()));
    (!listed.is_empty()).then(|| listed.join(", "))
}

/// Whether `seen` has every run that `spec` would have as `shard`.
fn has_all_runs(spec: &Header, shard: Shard, seen: &BTreeMap<u64, Intervals>) -> bool {
    (0..spec.scenarios.len()).all(|scenario| {
        let merged = spec.identity(scenario).and_then(|it| seen.get(&it));
        let seeds = (spec.seeds.first..=spec.seeds.last).skip(shard.index as usize - 1);
        seeds
            .step_by(shard.of as usize)
            .all(|seed| merged.is_some_and(|it| it.has(seed)))
    })
}
