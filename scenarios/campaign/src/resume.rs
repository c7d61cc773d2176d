//! Rebuilds a campaign from its journal, after verifying that the options, the build and the corpus
//! snapshot are the ones that it started with.

use super::files::{Directory, JOURNAL};
use super::header::Header;
use super::header_index::HeaderIndex;
use super::journal::{self, Entry, Journal};
use super::seeds::{Intervals, Item, Items};
use super::totals::Totals;
use super::{Campaign, CampaignOptions, CampaignScenario, corpus_snapshot};
use std::path::Path;
use zabsim_format::corpus::Corpus;
use zabsim_support::clock;
use zabsim_types::{Error, error};

/// Returns the scenarios of the campaign in `dir`, or none if its journal cannot be read.
pub fn stored_scenarios(dir: &Path) -> Vec<CampaignScenario> {
    let mut scenarios = Vec::new();
    // The error stops the reading after the header.
    let _ = journal::read_stored(&dir.join(JOURNAL), |line| {
        if let Entry::Header(spec) = line {
            scenarios = spec.scenarios;
        }
        Err(String::new().into())
    });
    scenarios
}

impl Campaign {
    /// Resumes the campaign in `dir`. Also returns a message for each damaged journal line.
    pub(super) fn resume(
        options: &CampaignOptions,
        dir: &Directory,
    ) -> Result<(Campaign, Vec<String>), Error> {
        let path = &dir.journal();
        let mut read = JournalState {
            totals: Totals::at(&dir.path),
            ..JournalState::default()
        };
        let extent = journal::read(path, |line| read.add_line(line))?;
        let JournalState {
            header: Some((spec, items, header_index)),
            mut totals,
            done,
            last_ms,
        } = read
        else {
            return Err(error!(
                "{}: the journal has no header, because the campaign was killed before it \
                 started",
                path.display()
            )
            .hint("delete the file and start the campaign again"));
        };
        let requested = Header::new(
            options.scenarios.clone().unwrap_or(spec.scenarios.clone()),
            options.seeds.unwrap_or(spec.seeds),
            options.shard.unwrap_or(spec.shard),
            options.recheck_per_mille.unwrap_or(spec.recheck_per_mille),
        );
        if let Some(difference) = spec.difference(&requested) {
            return Err(
                error!("{}: cannot resume: {difference}", path.display()).hint(
                    "use the original options and build, or start a new campaign with another \
                 --out",
                ),
            );
        }
        let corpus = match (&spec.corpus, &options.corpus) {
            (None, None) => None,
            (None, Some(_)) => {
                return Err(error!(
                    "{}: cannot resume: the campaign has no corpus",
                    path.display()
                )
                .hint("omit --corpus"));
            }
            (Some(stored), Some(other)) if !is_same_path(&stored.dir, other) => {
                return Err(error!(
                    "{}: cannot resume: its corpus is {}, not {}",
                    path.display(),
                    stored.dir.display(),
                    other.display()
                )
                .hint("omit --corpus"));
            }
            (Some(stored), _) => {
                let corpus = Corpus::read(&corpus_snapshot(&dir.path, &stored.hash))?;
                if corpus.hash() != stored.hash {
                    return Err(error!(
                        "{}: the corpus snapshot was modified: its hash is {}, expected {}",
                        corpus.dir().display(),
                        corpus.hash(),
                        stored.hash
                    )
                    .hint("restore the snapshot, or start a new campaign"));
                }
                Some(corpus)
            }
        };
        corpus
            .iter()
            .for_each(|corpus| totals.exclude_known(corpus));
        let damaged = extent.damaged.clone();
        let resumed = Campaign {
            warnings: Vec::new(),
            bases: Default::default(),
            sites: 0,
            corpus,
            journal: Journal::resume(path, extent)?,
            spec,
            items,
            done,
            totals,
            header_index,
            resumed_at_ms: last_ms,
            started: clock::now(),
        };
        Ok((resumed, damaged))
    }
}

/// Whether two paths refer to the same file or directory.
fn is_same_path(one: &Path, other: &Path) -> bool {
    let canonical = |path: &Path| path.canonicalize().ok();
    one == other || canonical(one).is_some_and(|one| canonical(other) == Some(one))
}

/// The state of a resumed campaign, as rebuilt from its journal.
#[derive(Default)]
struct JournalState {
    /// The journal's header and the tables derived from it. `None` until the header is read.
    header: Option<(Header, Items, HeaderIndex)>,
    totals: Totals,
    /// The numbers of the runs in the journal.
    done: Intervals,
    /// The campaign time at which the last run finished.
    last_ms: u64,
}

impl JournalState {
    fn add_line(&mut self, line: Entry) -> Result<(), Error> {
        match (line, &self.header) {
            (Entry::Header(spec), None) => {
                let header_index = self.totals.begin(&spec);
                let items = spec.items();
                self.header = Some((*spec, items, header_index));
                Ok(())
            }
            (Entry::Header(_), Some(_)) => Err(error!("cannot resume a merged campaign")
                .hint("resume its shards, then merge them again")),
            (Entry::Run(_), None) => Err("a run precedes the journal's header".into()),
            (Entry::Run(run), Some((_, items, header_index))) => {
                let item = Item {
                    scenario: run.scenario,
                    seed: run.seed,
                };
                let number = items.number(item);
                let number = number.ok_or("the run does not belong to this campaign")?;
                if !self.done.insert(number) {
                    return Err("duplicate run".into());
                }
                self.last_ms = self.last_ms.max(run.at_ms);
                self.totals.add(header_index, &run)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Shard;
    use crate::journal::tests::{passed, spec};

    #[test]
    fn a_journal_with_duplicate_or_unrelated_runs_is_not_resumed() {
        let journal = |runs: &[u64]| {
            let mut read = JournalState::default();
            read.add_line(Entry::Header(
                spec((1, 6), Shard { index: 1, of: 2 }).into(),
            ))?;
            runs.iter()
                .try_for_each(|seed| read.add_line(Entry::Run(passed(*seed).into())))
        };
        assert_eq!(journal(&[1, 5, 3]), Ok(()));
        assert!(
            journal(&[1, 1])
                .expect_err("seed 1 appears twice")
                .to_string()
                .contains("duplicate run")
        );
        assert!(
            journal(&[2])
                .expect_err("seed 2 belongs to the other shard")
                .to_string()
                .contains("does not belong")
        );
        assert!(
            journal(&[7])
                .expect_err("seed 7 is out of range")
                .to_string()
                .contains("does not belong")
        );
    }
}
