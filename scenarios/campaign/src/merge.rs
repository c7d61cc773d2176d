//! Merges shards or separate campaigns into the result that a single campaign would have produced.
//!
//! A run is identified by its build, scenario and seed, and counts once however often it appears.
//! If two journals disagree about a run, the worse result wins. Merging is commutative and
//! associative, so neither the order of the inputs nor merging in stages changes the result.

mod shards;
pub(super) mod upgrade;

use super::failed_runs::ToSave;
use super::files::{Directory, JOURNAL, is_saved, journal_in, require_contained_campaign};
use super::findings::{Findings, is_default};
use super::header::Header;
use super::header_index::HeaderIndex;
use super::journal::{self, Entry, Journal};
use super::record::{DERIVED, HUNG, RunRecord};
use super::results::Results;
use super::seeds::Intervals;
use super::totals::Totals;
use super::{DISCOVERIES, corpus_snapshot};
use shards::Shards;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};
use upgrade::SavedRuns;
use xxhash_rust::xxh3::{Xxh3, xxh3_64};
use zabsim_driver::outputs;
use zabsim_format::corpus::Corpus;
use zabsim_runner::host_files;
use zabsim_simulator::seed_text;
use zabsim_types::run::Verdict;
use zabsim_types::{Error, error};

/// Merges the campaigns with these directories or journals. If `out` is given, writes the result
/// there as a campaign that can be merged again. A failed merge leaves no campaign in `out`.
/// Also returns the warnings of the results and those about the inputs, such as damaged lines.
pub fn merge(inputs: &[PathBuf], out: Option<&Path>) -> Result<(Results, Vec<String>), Error> {
    let journals = in_canonical_order(inputs)?;
    let (resolved, mut remarks) = ResolvedConflicts::of(&journals)?;
    if let Some(out) = out
        && out.join(JOURNAL).exists()
    {
        return Err(error!("{} already contains a campaign", out.display())
            .hint("choose another directory with --out"));
    }
    let Some(out) = out else {
        let merger = Merger::read(&journals, &resolved, None)?;
        let results = merger.results(Path::new(""));
        remarks.extend(results.warnings.messages());
        return Ok((results, remarks));
    };
    let dir = Directory::open(out)?;
    let temporary_journal = outputs::temporary_path(&dir.journal());
    match write_campaign(&journals, &resolved, &dir, &temporary_journal, &mut remarks) {
        Ok(results) => Ok((results, remarks)),
        Err(reason) => {
            let _ = fs::remove_file(temporary_journal);
            dir.remove_if_new();
            Err(reason)
        }
    }
}

/// Writes the merged campaign to `dir`: its saved runs, corpora, summary and journal. Adds a
/// remark for each run whose host files cannot be copied.
fn write_campaign(
    journals: &[PathBuf],
    resolved: &ResolvedConflicts,
    dir: &Directory,
    temporary_journal: &Path,
    remarks: &mut Vec<String>,
) -> Result<Results, Error> {
    let merger = Merger::read(journals, resolved, Some(temporary_journal.into()))?;
    let campaign_dirs = || journals.iter().filter_map(|journal| journal.parent());
    let source = |saved: &str| {
        let mut candidates = campaign_dirs().map(|campaign_dir| campaign_dir.join(saved));
        // A run's directory is named after its fingerprint, and journals before schema 3 have other
        // fingerprints. Therefore also look the run up by its seed and identity.
        let renamed = || {
            merger
                .saved_runs
                .find_same_run(Path::new(saved))
                .map(Path::to_path_buf)
        };
        candidates.find(|dir| is_saved(dir)).or_else(renamed)
    };
    for ToSave { dir: saved, .. } in merger.totals.failed.to_save() {
        if let Some(from) = &source(&saved) {
            let to = dir.path.join(&saved);
            copy_files(from, &to)?;
            remarks.extend(
                host_files::copy_saved(from, &to)
                    .err()
                    .map(|error| error.to_string()),
            );
        }
    }
    for campaign_dir in campaign_dirs() {
        if campaign_dir.join(DERIVED).is_dir() {
            copy_files(&campaign_dir.join(DERIVED), &dir.path.join(DERIVED))?;
        }
        for corpus in directories(&campaign_dir.join("corpus")) {
            let name = corpus.file_name().unwrap_or_default().to_string_lossy();
            copy_files(&corpus, &corpus_snapshot(&dir.path, &name))?;
        }
    }
    let discoveries = merger.totals.discoveries();
    let found: BTreeSet<u64> = discoveries.iter().map(|found| found.seed).collect();
    for campaign_dir in campaign_dirs()
        .map(|campaign_dir| campaign_dir.join(DISCOVERIES))
        .filter(|campaign_dir| campaign_dir.is_dir())
    {
        Corpus::read(&campaign_dir)?.copy_entries(&dir.path.join(DISCOVERIES), &found)?;
    }
    let results = merger.results(&dir.path);
    remarks.extend(results.warnings.messages());
    results.write(&dir.path, "")?;
    // Rename the journal last, because its presence marks the directory as a campaign.
    if let Some(mut journal) = merger.output {
        journal.sync()?;
        journal.rename(&dir.journal())?;
    }
    Ok(results)
}

/// Returns the journals sorted by content hash, so that the order of the arguments does not matter.
fn in_canonical_order(inputs: &[PathBuf]) -> Result<Vec<PathBuf>, Error> {
    let mut journals = Vec::new();
    for path in inputs {
        let path = match path.is_dir() {
            true => journal_in(path),
            false => path.clone(),
        };
        require_contained_campaign(path.parent().unwrap_or(Path::new("")))?;
        journals.push((hash_file(&path)?, path));
    }
    journals.sort();
    // Read identical journals only once.
    journals.dedup_by_key(|(hash, _)| *hash);
    Ok(journals.into_iter().map(|(_, path)| path).collect())
}

/// Hashes the contents of the file at `path`.
fn hash_file(path: &Path) -> Result<u128, Error> {
    let describe_error = |error| {
        error!("cannot read {}: {error}", path.display())
            .hint("pass a campaign's directory or its campaign.jsonl")
    };
    let mut file = File::open(path).map_err(describe_error)?;
    let (mut hash, mut bytes) = (Xxh3::new(), vec![0; 1 << 16]);
    loop {
        match file.read(&mut bytes).map_err(describe_error)? {
            0 => return Ok(hash.digest128()),
            length => hash.update(&bytes[..length]),
        }
    }
}

/// Identifies a run across campaigns.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct RunKey {
    /// The hash of the build, the scenario and the corpus. See [`Header::identity`].
    identity: u64,
    /// The seed, or for a derived run, the hash of its scenario, which includes the seed.
    seed: u64,
}

impl RunKey {
    fn of(spec: Option<&Header>, run: &RunRecord) -> Result<RunKey, Error> {
        let identity = spec.and_then(|spec| spec.identity(run.scenario));
        Ok(RunKey {
            identity: identity.ok_or("the run's scenario is not in the journal's header")?,
            seed: run.derived.map_or(run.seed, |derived| derived.id),
        })
    }
}

/// The resolved result of each run on which the journals disagree.
#[derive(Default)]
struct ResolvedConflicts(BTreeMap<RunKey, RunRecord>);

impl ResolvedConflicts {
    /// Validates the journals and resolves their disagreements. Also returns warnings.
    ///
    /// Separate passes find the duplicate runs and then the conflicting ones, so that full lines
    /// are kept in memory only for the few conflicts.
    fn of(journals: &[PathBuf]) -> Result<(ResolvedConflicts, Vec<String>), Error> {
        let mut seen: BTreeMap<u64, Intervals> = BTreeMap::new();
        let mut duplicates: BTreeMap<u64, Intervals> = BTreeMap::new();
        let (mut remarks, mut runs) = (Vec::new(), 0_u64);
        for path in journals {
            let extent = each_run(path, |RunKey { identity, seed }, _| {
                runs += 1;
                if !seen.entry(identity).or_default().insert(seed) {
                    duplicates.entry(identity).or_default().insert(seed);
                }
            })?;
            let name = path.display();
            remarks.extend(extent.damaged);
            match (extent.bytes, extent.torn) {
                (0, false) => {
                    return Err(error!("{name}: the journal is empty")
                        .hint("omit it, or run that campaign again"));
                }
                (0, true) => {
                    return Err(
                        error!("{name}: the journal is truncated within its first line")
                            .hint("omit it, or run that campaign again"),
                    );
                }
                (_, true) => remarks.push(format!(
                    "{name}: skipping the incomplete last line; the campaign is still running or \
                     was killed\n\
                     hint: continue a killed campaign with `zabsim campaign --resume`"
                )),
                (_, false) => {}
            }
        }
        if runs == 0 {
            let reason = "the journals contain no runs to merge";
            return Err(journal::without_runs(reason, &remarks).into());
        }
        let is_duplicate = |key: RunKey| {
            duplicates
                .get(&key.identity)
                .is_some_and(|seeds| seeds.has(key.seed))
        };
        let (mut hashes, mut conflicting) = (BTreeMap::new(), BTreeSet::new());
        let for_each_duplicate = |visit: &mut dyn FnMut(RunKey, RunRecord)| -> Result<(), Error> {
            for path in journals.iter().filter(|_| !duplicates.is_empty()) {
                each_run(path, |key, run| {
                    if is_duplicate(key) {
                        visit(key, run);
                    }
                })?;
            }
            Ok(())
        };
        for_each_duplicate(&mut |key, run| {
            let content_hash = hash_without_times(&run);
            if *hashes.entry(key).or_insert(content_hash) != content_hash {
                conflicting.insert(key);
            }
        })?;
        let mut resolved: BTreeMap<RunKey, RunRecord> = BTreeMap::new();
        if !conflicting.is_empty() {
            for_each_duplicate(&mut |key, run| {
                if conflicting.contains(&key) {
                    let winner = match resolved.remove(&key) {
                        Some(other) => worse_result(other, run),
                        None => run,
                    };
                    resolved.insert(key, winner);
                }
            })?;
        }
        Ok((ResolvedConflicts(resolved), remarks))
    }
}

/// Calls `visit` with each run in the journal at `path`.
fn each_run(
    path: &Path,
    mut visit: impl FnMut(RunKey, RunRecord),
) -> Result<journal::Extent, Error> {
    let mut spec: Option<Header> = None;
    journal::read(path, |line| {
        match line {
            Entry::Header(next) => spec = Some(*next),
            Entry::Run(run) => visit(RunKey::of(spec.as_ref(), &run)?, *run),
        }
        Ok(())
    })
}

/// Hashes a run line, ignoring its wall-clock times.
fn hash_without_times(run: &RunRecord) -> u64 {
    let findings = serde_json::to_vec(&run.new).expect("a line parsed from JSON serializes");
    xxh3_64(&[canonical_bytes(run), findings].concat()) ^ u64::from(run.rechecked)
}

/// Serializes the fields of a run line that depend only on the run itself.
fn canonical_bytes(run: &RunRecord) -> Vec<u8> {
    let untimed = RunRecord {
        scenario: 0,
        wall_ms: 0,
        at_ms: 0,
        rechecked: false,
        new: Findings::default(),
        ..run.clone()
    };
    serde_json::to_vec(&untimed).expect("a line parsed from JSON serializes")
}

/// Combines two results of the same run into the worse one. Different trace hashes make the run
/// `diverged`, whatever its verdicts. The result has the findings of both. The operation is
/// commutative and associative.
fn worse_result(one: RunRecord, other: RunRecord) -> RunRecord {
    let rechecked = one.rechecked || other.rechecked;
    // A continuation has its own trace hash, and decides what a suspected run left open.
    match (&one.suspected, &other.suspected) {
        (Some(_), None) => return with_findings_of(other, one),
        (None, Some(_)) => return with_findings_of(one, other),
        _ => {}
    }
    let hashes_differ = one.hash != other.hash && !one.hash.is_empty() && !other.hash.is_empty();
    let order = |run: &RunRecord| match hashes_differ {
        true => (0, canonical_bytes(run)),
        false => (severity(run), canonical_bytes(run)),
    };
    // If the hashes differ, keep the result with the lower hash, so that the choice does not depend
    // on the order of the arguments. Otherwise keep the more severe result.
    let (mut kept, discarded) = match (
        hashes_differ,
        one.hash < other.hash,
        order(&one) <= order(&other),
    ) {
        (true, true, _) | (false, _, true) => (one, other),
        _ => (other, one),
    };
    kept.rechecked = rechecked;
    kept.new.merge(discarded.new);
    if kept.hash.is_empty() {
        // The worse result has no report, because its run hung or crashed the worker. Take the
        // trace hash and the statistics from the other result.
        kept = RunRecord {
            hash: discarded.hash,
            events: discarded.events,
            virtual_ms: discarded.virtual_ms,
            marks: discarded.marks,
            measures: discarded.measures,
            missed: discarded.missed,
            downtime: discarded.downtime,
            ..kept
        };
    }
    if hashes_differ {
        let message = format!(
            "trace hash {} ({} events) differs from another execution of the same run",
            kept.hash, kept.events
        );
        kept.set_diverged(message);
    }
    kept
}

fn with_findings_of(mut kept: RunRecord, discarded: RunRecord) -> RunRecord {
    kept.new.merge(discarded.new);
    kept
}

/// Ranks a result by severity, where 0 is the most severe.
fn severity(run: &RunRecord) -> usize {
    let by_severity = [
        Verdict::Diverged.word(),
        Verdict::Fail.word(),
        Verdict::Crashed.word(),
        Verdict::Stuck.word(),
        HUNG,
        Verdict::Undecided.word(),
    ];
    let index = by_severity
        .iter()
        .position(|verdict| *verdict == run.verdict);
    match (index, &run.failure) {
        (Some(index), Some(_)) => index,
        // An unexpected pass ranks after the other failures, and an expected result ranks last.
        (None, Some(_)) => by_severity.len(),
        (_, None) => by_severity.len() + 1,
    }
}

/// Adds up the runs of several journals, counting each run once.
struct Merger<'a> {
    totals: Totals,
    resolved: &'a ResolvedConflicts,
    /// The runs that the input campaigns saved, which help to recompute outdated fingerprints.
    saved_runs: SavedRuns,
    /// The seeds merged so far, by [`Header::identity`].
    seen: BTreeMap<u64, Intervals>,
    shards: Shards,
    /// The total duration of the sections merged so far.
    wall_ms: u64,
    /// The merged journal. `None` until its first header is written.
    output: Option<Journal>,
    /// The path of the merged journal. `None` if the result is not written.
    path: Option<PathBuf>,
}

/// The part of an input journal that consists of one header and the runs that follow it.
struct Section {
    spec: Header,
    header_index: HeaderIndex,
    /// The campaign time at which the section's last merged run finished.
    last_ms: u64,
    /// Whether the header has been written to the merged journal.
    is_header_written: bool,
}

impl<'a> Merger<'a> {
    /// Merges `journals`, and writes the merged journal to `path` if one is given.
    fn read(
        journals: &[PathBuf],
        resolved: &'a ResolvedConflicts,
        path: Option<PathBuf>,
    ) -> Result<Merger<'a>, Error> {
        let campaign_dir = path.as_deref().and_then(Path::parent);
        let mut totals = Totals::at(campaign_dir.unwrap_or(Path::new("")));
        for campaign_dir in journals.iter().filter_map(|journal| journal.parent()) {
            for corpus in directories(&campaign_dir.join("corpus")) {
                totals.exclude_known(&Corpus::read(&corpus)?);
            }
        }
        let mut merger = Merger {
            totals,
            resolved,
            saved_runs: SavedRuns::of(journals.iter().filter_map(|journal| journal.parent())),
            seen: BTreeMap::new(),
            shards: Shards::default(),
            wall_ms: 0,
            output: None,
            path,
        };
        for journal in journals {
            let mut section = None;
            // The summary prints commands that refer to the campaign's copy of its corpus. Without
            // an output directory, the only copy is in the input campaign, so refer to that one.
            if merger.path.is_none()
                && let Some(campaign_dir) = journal.parent()
            {
                merger.totals.move_to(campaign_dir);
            }
            journal::read(journal, |line| merger.add_line(line, &mut section))?;
            merger.end_section(section);
            merger.shards.end_journal(journal);
        }
        Ok(merger)
    }

    /// Returns the results of a merged campaign in `dir`.
    fn results(&self, dir: &Path) -> Results {
        self.totals
            .results(self.wall_ms, self.shards.describe_gaps(&self.seen), dir)
    }

    /// Handles one journal line. A header ends the current `section` and starts the next one.
    fn add_line(&mut self, line: Entry, section: &mut Option<Section>) -> Result<(), Error> {
        match line {
            Entry::Header(spec) => {
                self.shards.add_header(&spec);
                let mut next = Section {
                    header_index: self.totals.begin(&spec),
                    spec: *spec,
                    last_ms: 0,
                    is_header_written: false,
                };
                // The header's findings count even if all of its runs are duplicates.
                if !is_default(&next.spec.inherited) {
                    self.write_header(&mut next)?;
                }
                self.end_section(section.replace(next));
                Ok(())
            }
            Entry::Run(run) => match section {
                Some(section) => self.add_run(*run, section),
                None => Err("a run precedes the journal's header".into()),
            },
        }
    }

    /// Counts a run and writes it to the merged journal, unless it is a duplicate. Uses the
    /// resolved result if the journals disagree about the run.
    fn add_run(&mut self, mut run: RunRecord, section: &mut Section) -> Result<(), Error> {
        let key @ RunKey { identity, seed } = RunKey::of(Some(&section.spec), &run)?;
        self.shards.add_run(run.at_ms);
        if !self.seen.entry(identity).or_default().insert(seed) {
            return Ok(());
        }
        if let Some(resolved) = self.resolved.0.get(&key) {
            run = RunRecord {
                scenario: run.scenario,
                at_ms: run.at_ms,
                ..resolved.clone()
            };
        }
        if let Some(failure) = &run.failure {
            let (seed, identity) = (seed_text(run.seed), format!("{identity:016x}"));
            run.failure = self
                .saved_runs
                .upgrade(failure, &seed, &identity)
                .or(run.failure);
            if let Some(failure) = &mut run.failure {
                self.saved_runs.add_released_cause(failure, &seed);
            }
        }
        self.totals.add(&section.header_index, &run)?;
        section.last_ms = section.last_ms.max(run.at_ms);
        self.write_header(section)?;
        let journal = self.output.as_mut();
        journal.map_or(Ok(()), |it| it.append(&Entry::Run(run.into())))
    }

    /// Writes the section's header to the merged journal, if there is one and it lacks the header.
    fn write_header(&mut self, section: &mut Section) -> Result<(), Error> {
        let Some(path) = self.path.as_ref().filter(|_| !section.is_header_written) else {
            return Ok(());
        };
        match &mut self.output {
            None => self.output = Some(Journal::begin(path, &section.spec)?),
            Some(journal) => journal.append(&Entry::Header(section.spec.clone().into()))?,
        }
        section.is_header_written = true;
        Ok(())
    }

    /// Adds the section's duration to the total. The duration is the end time of the section's last
    /// new run, or 0 if all of its runs were duplicates.
    fn end_section(&mut self, section: Option<Section>) {
        self.wall_ms += section.map_or(0, |section| section.last_ms);
    }
}

/// Returns the sorted subdirectories of `parent_dir`, or nothing if it cannot be read.
fn directories(parent_dir: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(parent_dir).into_iter().flatten().flatten();
    let mut paths: Vec<PathBuf> = entries.map(|entry| entry.path()).collect();
    paths.retain(|path| path.is_dir());
    paths.sort();
    paths
}

/// Copies the regular files in the directory `from` to the directory `to`, which it creates. Skips
/// subdirectories, and the files that `to` has. The name of a run or a scenario identifies it.
fn copy_files(from: &Path, to: &Path) -> Result<(), Error> {
    let describe_error = |error| {
        error!(
            "cannot copy {} to {}: {error}",
            from.display(),
            to.display()
        )
    };
    fs::create_dir_all(to).map_err(describe_error)?;
    for entry in fs::read_dir(from).map_err(describe_error)? {
        let entry = entry.map_err(describe_error)?;
        let copy = to.join(entry.file_name());
        if entry.file_type().map_err(describe_error)?.is_file() && !outputs::exists(&copy) {
            outputs::replace_atomically(&copy, |temporary| {
                let copied = fs::copy(entry.path(), temporary);
                copied.map(drop).map_err(describe_error)
            })?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
