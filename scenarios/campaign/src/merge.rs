//! Merges shards or separate campaigns into the result that a single campaign would have produced.
//!
//! A run is identified by its build, scenario and seed, and counts once however often it appears.
//! If two journals disagree about a run, the worse result wins. Merging is commutative and
//! associative, so neither the order of the inputs nor merging in stages changes the result.

mod shards;
pub(super) mod upgrade;

use super::extras::{DERIVED, Extras};
use super::files::{Directory, is_saved, journal_in, require_contained_campaign, write_summary};
use super::groups::ToSave;
use super::header_index::HeaderIndex;
use super::insights::write_insights;
use super::journal::{self, JOURNAL, Journal, Line, RunLine};
use super::seeds::Intervals;
use super::spec::CampaignSpec;
use super::totals::Totals;
use super::warnings::Warnings;
use super::worker::failure_of;
use super::{DISCOVERIES, corpus_snapshot};
use shards::Shards;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};
use upgrade::SavedRuns;
use xxhash_rust::xxh3::{Xxh3, xxh3_64};
use zabsim_format::internal::corpus::Corpus;
use zabsim_runner::internal::host_files;
use zabsim_runner::internal::run::fingerprint::{EnsemblePhase, Fingerprint};
use zabsim_simulator::internal::seed_text;
use zabsim_types::campaign::Summary;
use zabsim_types::cause::Cause;
use zabsim_types::internal::insights::Insights;
use zabsim_types::internal::run::Verdict;

/// The result of a merge.
#[derive(Clone, Debug)]
pub struct Merged {
    /// The summary of all runs.
    pub summary: Summary,
    /// Warnings about the input journals, such as damaged lines.
    pub remarks: Vec<String>,
}

/// Merges the campaigns with these directories or journals. If `out` is given, writes the result
/// there as a campaign that can be merged again. A failed merge leaves no campaign in `out`.
pub fn merge(inputs: &[PathBuf], out: Option<&Path>) -> Result<Merged, String> {
    merge_with_insights(inputs, out).map(|(merged, ..)| merged)
}

/// Like [`merge`], and also returns the results that the summary lacks.
pub fn merge_with_insights(
    inputs: &[PathBuf],
    out: Option<&Path>,
) -> Result<(Merged, Insights, Warnings), String> {
    let journals = in_canonical_order(inputs)?;
    let (resolved, mut remarks) = ResolvedConflicts::of(&journals)?;
    if let Some(out) = out
        && out.join(JOURNAL).exists()
    {
        return Err(format!(
            "{} already contains a campaign\nhint: choose another directory with --out",
            out.display()
        ));
    }
    let Some(out) = out else {
        let merger = Merger::read(&journals, &resolved, None)?;
        let summary = merger.summary(Path::new(""));
        let dirs = journals.iter().filter_map(|journal| journal.parent());
        let insights = merger.totals.insights(dirs.clone())?;
        let warnings = Warnings::combine(merger.totals.warnings(), dirs)?;
        remarks.extend(warnings.messages());
        return Ok((Merged { summary, remarks }, insights, warnings));
    };
    let dir = Directory::open(out)?;
    match write_campaign(&journals, &resolved, &dir, &mut remarks) {
        Ok((summary, insights, warnings)) => Ok((Merged { summary, remarks }, insights, warnings)),
        Err(reason) => {
            let _ = fs::remove_file(temporary_journal(&dir));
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
    remarks: &mut Vec<String>,
) -> Result<(Summary, Insights, Warnings), String> {
    let merger = Merger::read(journals, resolved, Some(temporary_journal(dir)))?;
    for ToSave { dir: saved, .. } in merger.totals.to_save() {
        let campaign_dirs = journals.iter().filter_map(|journal| journal.parent());
        let source = campaign_dirs
            .map(|campaign_dir| campaign_dir.join(&saved))
            .find(|dir| is_saved(dir));
        // A run's directory is named after its fingerprint, and journals before schema 3 have other
        // fingerprints. Therefore also look the run up by its seed and identity.
        let renamed = || merger.saved_runs.find_same_run(Path::new(&saved));
        if let Some(from) = source.as_deref().or_else(renamed) {
            let to = dir.path.join(&saved);
            copy_files(from, &to)?;
            remarks.extend(host_files::copy_saved(from, &to).err());
        }
    }
    let campaign_dirs = || journals.iter().filter_map(|journal| journal.parent());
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
    let summary = merger.summary(&dir.path);
    let warnings = Warnings::combine(merger.totals.warnings(), campaign_dirs())?;
    remarks.extend(warnings.messages());
    warnings.write(&dir.path)?;
    let insights = merger.totals.insights(campaign_dirs())?;
    write_insights(&dir.path, &insights)?;
    write_summary(&dir.path, &summary)?;
    // Rename the journal last, because its presence marks the directory as a campaign.
    if let Some(mut journal) = merger.output {
        journal.sync()?;
        journal.rename(&dir.journal())?;
    }
    Ok((summary, insights, warnings))
}

/// Returns the temporary path of the merged journal.
fn temporary_journal(dir: &Directory) -> PathBuf {
    dir.path.join("merged.jsonl")
}

/// Returns the journals sorted by content hash, so that the order of the arguments does not matter.
fn in_canonical_order(inputs: &[PathBuf]) -> Result<Vec<PathBuf>, String> {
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
fn hash_file(path: &Path) -> Result<u128, String> {
    let describe_error = |error| {
        format!(
            "cannot read {}: {error}\nhint: pass a campaign's directory or its campaign.jsonl",
            path.display()
        )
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
    /// The hash of the build, the scenario and the corpus. See [`CampaignSpec::identity`].
    identity: u64,
    /// The seed, or for a derived run, the hash of its scenario, which includes the seed.
    seed: u64,
}

impl RunKey {
    fn of(spec: Option<&CampaignSpec>, run: &RunLine, extras: &Extras) -> Result<RunKey, String> {
        let identity = spec.and_then(|spec| spec.identity(run.scenario));
        Ok(RunKey {
            identity: identity.ok_or("the run's scenario is not in the journal's header")?,
            seed: extras.derived.map_or(run.seed, |derived| derived.id),
        })
    }
}

/// The resolved result of each run on which the journals disagree.
#[derive(Default)]
struct ResolvedConflicts(BTreeMap<RunKey, RunLine>);

impl ResolvedConflicts {
    /// Validates the journals and resolves their disagreements. Also returns warnings.
    ///
    /// Separate passes find the duplicate runs and then the conflicting ones, so that full lines
    /// are kept in memory only for the few conflicts.
    fn of(journals: &[PathBuf]) -> Result<(ResolvedConflicts, Vec<String>), String> {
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
                    return Err(format!(
                        "{name}: the journal is empty\nhint: omit it, or run that campaign again"
                    ));
                }
                (0, true) => {
                    return Err(format!(
                        "{name}: the journal is truncated within its first line\n\
                         hint: omit it, or run that campaign again"
                    ));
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
            return Err(journal::without_runs(reason, &remarks));
        }
        let is_duplicate = |key: RunKey| {
            duplicates
                .get(&key.identity)
                .is_some_and(|seeds| seeds.has(key.seed))
        };
        let (mut hashes, mut conflicting) = (BTreeMap::new(), BTreeSet::new());
        let for_each_duplicate = |visit: &mut dyn FnMut(RunKey, RunLine)| -> Result<(), String> {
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
        let mut resolved: BTreeMap<RunKey, RunLine> = BTreeMap::new();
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
    mut visit: impl FnMut(RunKey, RunLine),
) -> Result<journal::Extent, String> {
    let mut spec: Option<CampaignSpec> = None;
    journal::read_with_extras(path, |line, extras| {
        match line {
            Line::Charter(next) => spec = Some(next),
            Line::Run(run) => visit(RunKey::of(spec.as_ref(), &run, &extras)?, run),
        }
        Ok(())
    })
}

/// Hashes a run line, ignoring its wall-clock times.
fn hash_without_times(run: &RunLine) -> u64 {
    xxh3_64(&canonical_bytes(run)) ^ u64::from(run.rechecked)
}

/// Serializes the fields of a run line that depend only on the run itself.
fn canonical_bytes(run: &RunLine) -> Vec<u8> {
    let untimed = RunLine {
        scenario: 0,
        wall_ms: 0,
        at_ms: 0,
        rechecked: false,
        ..run.clone()
    };
    serde_json::to_vec(&untimed).expect("a line parsed from JSON serializes")
}

/// Combines two results of the same run into the worse one. Different trace hashes make the run
/// `diverged`, whatever its verdicts. The operation is commutative and associative.
fn worse_result(one: RunLine, other: RunLine) -> RunLine {
    let rechecked = one.rechecked || other.rechecked;
    let hashes_differ = one.hash != other.hash && !one.hash.is_empty() && !other.hash.is_empty();
    let order = |run: &RunLine| match hashes_differ {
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
    if kept.hash.is_empty() {
        // The worse result has no report, because its run hung or crashed the worker. Take the
        // trace hash and the statistics from the other result.
        kept = RunLine {
            hash: discarded.hash,
            events: discarded.events,
            virtual_ms: discarded.virtual_ms,
            marks: discarded.marks,
            measures: discarded.measures,
            ..kept
        };
    }
    if hashes_differ {
        let message = format!(
            "trace hash {} ({} events) differs from another execution of the same run",
            kept.hash, kept.events
        );
        kept.verdict = Verdict::Diverged.word().to_string();
        let cause = Cause::new("trace-hash-differs");
        let fingerprint = Fingerprint::of_cause("determinism", &cause, EnsemblePhase::Unknown);
        kept.failure = Some(failure_of(fingerprint, message));
    }
    kept
}

/// Ranks a result by severity, where 0 is the most severe.
fn severity(run: &RunLine) -> usize {
    let by_severity = ["diverged", "fail", "crashed", "stuck", "hung", "undecided"];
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
    /// The seeds merged so far, by [`CampaignSpec::identity`].
    seen: BTreeMap<u64, Intervals>,
    shards: Shards,
    /// The total duration of the sections merged so far.
    wall_ms: u64,
    /// The merged journal. `None` until its first run is written.
    output: Option<Journal>,
    /// The path of the merged journal. `None` if the result is not written.
    path: Option<PathBuf>,
}

/// The part of an input journal that consists of one header and the runs that follow it.
struct Section {
    spec: CampaignSpec,
    /// The extras of the header.
    extras: Extras,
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
    ) -> Result<Merger<'a>, String> {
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
            journal::read_with_extras(journal, |line, extras| {
                merger.add_line(line, extras, &mut section)
            })?;
            merger.end_section(section);
            merger.shards.end_journal(journal);
        }
        Ok(merger)
    }

    /// Builds the summary for a merged campaign in `dir`.
    fn summary(&self, dir: &Path) -> Summary {
        Summary {
            cut_short: self.shards.describe_gaps(&self.seen),
            ..self.totals.summary(self.wall_ms, dir)
        }
    }

    /// Handles one journal line. A header ends the current `section` and starts the next one.
    fn add_line(
        &mut self,
        line: Line,
        extras: Extras,
        section: &mut Option<Section>,
    ) -> Result<(), String> {
        match line {
            Line::Charter(spec) => {
                self.shards.add_header(&spec);
                let next = Section {
                    header_index: self.totals.begin(&spec),
                    spec,
                    extras,
                    last_ms: 0,
                    is_header_written: false,
                };
                self.end_section(section.replace(next));
                Ok(())
            }
            Line::Run(run) => match section {
                Some(section) => self.add_run(run, &extras, section),
                None => Err("a run precedes the journal's header".to_string()),
            },
        }
    }

    /// Counts a run and writes it to the merged journal, unless it is a duplicate. Uses the
    /// resolved result if the journals disagree about the run.
    fn add_run(
        &mut self,
        mut run: RunLine,
        extras: &Extras,
        section: &mut Section,
    ) -> Result<(), String> {
        let key @ RunKey { identity, seed } = RunKey::of(Some(&section.spec), &run, extras)?;
        self.shards.add_run(run.at_ms);
        if !self.seen.entry(identity).or_default().insert(seed) {
            return Ok(());
        }
        if let Some(resolved) = self.resolved.0.get(&key) {
            run = RunLine {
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
        }
        self.totals.add(&section.header_index, &run, extras)?;
        section.last_ms = section.last_ms.max(run.at_ms);
        self.append_run(run, extras, section)
    }

    /// Appends a run to the merged journal, if any. A section's first run also writes its header.
    fn append_run(
        &mut self,
        run: RunLine,
        extras: &Extras,
        section: &mut Section,
    ) -> Result<(), String> {
        let Some(path) = &self.path else {
            return Ok(());
        };
        let journal = match &mut self.output {
            None => {
                section.is_header_written = true;
                self.output
                    .insert(Journal::begin(path, &section.spec, &section.extras)?)
            }
            Some(journal) => journal,
        };
        if !section.is_header_written {
            journal.append(&Line::Charter(section.spec.clone()), &section.extras)?;
            section.is_header_written = true;
        }
        journal.append(&Line::Run(run), extras)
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
/// subdirectories.
fn copy_files(from: &Path, to: &Path) -> Result<(), String> {
    let describe_error = |error| {
        format!(
            "cannot copy {} to {}: {error}",
            from.display(),
            to.display()
        )
    };
    fs::create_dir_all(to).map_err(describe_error)?;
    for entry in fs::read_dir(from).map_err(describe_error)? {
        let entry = entry.map_err(describe_error)?;
        if entry.file_type().map_err(describe_error)?.is_file() {
            fs::copy(entry.path(), to.join(entry.file_name())).map_err(describe_error)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
