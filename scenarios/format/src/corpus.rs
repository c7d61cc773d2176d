//! A corpus: generated scenarios that reached rare coverage marks, kept for coverage-guided
//! mutation. A coverage mark names a rarely executed code path.
//!
//! A corpus is a directory of scenario files. Each file's name is a hash of its scenario, and the
//! file lists the marks that its scenario reached as expectations. A run must depend only on the
//! seed and the corpus's hash, which covers only the file names. A modified or truncated file is
//! therefore rejected.
//!
//! Half of the seeds generate a scenario from scratch, so that a corpus never confines a campaign
//! to known behavior. The others mutate a corpus entry. Either way, the result is a concrete
//! scenario before the run starts.
//!
//! A campaign is a series of runs with many seeds. It copies the corpus into its directory, and
//! records the corpus's hash in its journal. At the end, for each pair of marks that was newly
//! reached together, the campaign adds the run with the fewest events. That choice depends only on
//! the set of runs, so sharding, order and `--resume` do not affect it.

use super::format::key_names::KeyNames;
use super::format::{BYTES_MAX, Expect, Scenario};
use super::mutation;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use xxhash_rust::xxh3::xxh3_64;
use zabsim_driver::outputs;
use zabsim_simulator::Stream;
use zabsim_store::{has_extension, read_bounded};
use zabsim_support::streams;
use zabsim_types::{Error, error};

/// The number of seeds per 1,000 that generate a scenario from scratch.
const FROM_SCRATCH_PER_MILLE: u32 = 500;

/// A set of scenarios that reached rarely hit coverage marks.
#[derive(Clone, Debug)]
pub struct Corpus {
    /// The directory as the user gave it.
    dir: PathBuf,
    /// Sorted by file name.
    entries: Vec<Entry>,
}

/// One file of a corpus.
#[derive(Clone, Debug)]
struct Entry {
    /// The file name: the scenario's hash with [`KeyNames::Released`], followed by `.toml`.
    name: String,
    text: String,
    scenario: Scenario,
}

impl Corpus {
    /// Reads the `.toml` files in `dir` and ignores all other files.
    pub fn read(dir: &Path) -> Result<Corpus, Error> {
        let name = dir.display();
        let describe_error = |error| error!("{name}: cannot read the corpus: {error}");
        let mut files: Vec<PathBuf> = Vec::new();
        for entry in fs::read_dir(dir).map_err(describe_error)? {
            let path = entry.map_err(describe_error)?.path();
            if has_extension(&path, "toml") {
                files.push(path);
            }
        }
        files.sort();
        let entries = files.iter().map(|file| Entry::read(file));
        Ok(Corpus {
            dir: dir.to_path_buf(),
            entries: entries.collect::<Result<_, _>>()?,
        })
    }

    /// Like [`Corpus::read`], but returns an empty corpus if `dir` does not exist.
    pub fn read_or_begin(dir: &Path) -> Result<Corpus, Error> {
        match dir.exists() {
            true => Corpus::read(dir),
            false => Ok(Corpus {
                dir: dir.to_path_buf(),
                entries: Vec::new(),
            }),
        }
    }

    /// Creates the directory and verifies that it is writable, so that a long campaign does not
    /// fail only at its end.
    pub fn may_grow(&self) -> Result<(), Error> {
        create_directory(&self.dir)?;
        let probe = outputs::temporary_path(&self.dir.join("may-grow"));
        let written = fs::write(&probe, "").and_then(|()| fs::remove_file(&probe));
        written.map_err(|error| error!("cannot write into {}: {error}", self.dir.display()))
    }

    /// Returns the directory of the corpus.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Whether the corpus has no entries.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Returns a hash of the entries as 16 hexadecimal digits. It does not depend on the directory.
    pub fn hash(&self) -> String {
        let names: Vec<&str> = self
            .entries
            .iter()
            .map(|entry| entry.name.as_str())
            .collect();
        format!("{:016x}", xxh3_64(names.join("\n").as_bytes()))
    }

    /// Returns the coverage marks that each entry reached.
    pub fn reached(&self) -> impl Iterator<Item = &[String]> {
        let entries = self.entries.iter();
        entries.map(|entry| entry.scenario.expect.reach.as_slice())
    }

    /// Copies the corpus to `dir` as a snapshot, and returns the copy.
    pub fn freeze(&self, dir: &Path) -> Result<Corpus, Error> {
        create_directory(dir)?;
        for entry in &self.entries {
            outputs::write_if_missing(&dir.join(&entry.name), &entry.text)?;
        }
        Ok(Corpus {
            dir: dir.to_path_buf(),
            ..self.clone()
        })
    }

    /// Copies the entries that were generated with one of `seeds` to the corpus in `dir`.
    pub fn copy_entries(&self, dir: &Path, seeds: &BTreeSet<u64>) -> Result<(), Error> {
        for entry in &self.entries {
            if entry
                .scenario
                .seed
                .is_some_and(|seed| seeds.contains(&seed))
            {
                create_directory(dir)?;
                outputs::write_if_missing(&dir.join(&entry.name), &entry.text)?;
            }
        }
        Ok(())
    }
}

impl Scenario {
    /// Generates the concrete scenario for `seed`, either from scratch or by mutating an entry. The
    /// corpus is used only if this scenario is fully generated.
    pub fn generate_with_corpus(&self, corpus: &Corpus, seed: u64) -> Scenario {
        let mut stream = Stream::new(seed, streams::CORPUS, 0);
        if !self.generate_all || corpus.entries.is_empty() {
            return self.generate(seed);
        }
        // Never generate a focused scenario here. Focused scenarios were added after corpora were
        // released, and an existing corpus and seed must still produce the same run.
        if stream.per_mille(FROM_SCRATCH_PER_MILLE) {
            return self.generate_unfocused(seed);
        }
        let all: Vec<&Scenario> = corpus.entries.iter().map(|entry| &entry.scenario).collect();
        let base = *stream.pick(&all);
        let from = mutation::begin(base, self);
        let changes = mutation::sample_count(&mut stream);
        let mutated = mutation::mutate(from, &all, changes, &mut stream);
        mutation::finish(mutated, self, seed)
    }
}

impl Entry {
    /// Reads an entry. Fails if its text does not match the hash in its name, or if it has random
    /// parts.
    fn read(file: &Path) -> Result<Entry, Error> {
        let name = file
            .file_name()
            .map(|name| name.to_string_lossy().to_string());
        let name = name.unwrap_or_default();
        let shown = file.display();
        let mut text =
            read_bounded(file, BYTES_MAX, "scenario").map_err(|reason| reason.within(&shown))?;
        let mut is_intact = entry_file_name(&text) == name;
        if !is_intact && let Ok(scenario) = Scenario::parse_saved(&name, &text) {
            // The file uses current keys, or an editor has changed its whitespace or line endings.
            let released = scenario.to_toml_in(KeyNames::Released);
            // The first release also wrote `[environment]` as `[climate]`.
            let first = released.replacen("\n[environment]\n", "\n[climate]\n", 1);
            is_intact = entry_file_name(&released) == name || entry_file_name(&first) == name;
            text = scenario.to_toml();
        }
        if !is_intact {
            return Err(error!(
                "{shown}: not a corpus entry, or damaged: its hash differs from its name"
            )
            .hint("restore the file or remove it from the corpus"));
        }
        let scenario =
            Scenario::parse_saved(&shown.to_string(), &text).map_err(|error| error.to_string())?;
        if scenario.generate_all || scenario.random.is_some() {
            return Err(error!(
                "{shown}: a corpus entry must not have a [random] section"
            ));
        }
        Ok(Entry {
            name,
            text,
            scenario,
        })
    }
}

fn entry_file_name(text: &str) -> String {
    format!("{:016x}.toml", xxh3_64(text.as_bytes()))
}

fn create_directory(dir: &Path) -> Result<(), Error> {
    fs::create_dir_all(dir).map_err(|error| error!("cannot create {}: {error}", dir.display()))
}

/// Adds a generated scenario and the marks that it reached to the corpus in `dir`.
pub fn add(dir: &Path, generated: &Scenario, reached: Vec<String>) -> Result<(), Error> {
    create_directory(dir)?;
    let mut scenario = Scenario {
        expect: Expect {
            reach: reached,
            outcomes: vec![Vec::new(); generated.plan.ops.len()],
            ..Expect::default()
        },
        ..generated.clone()
    };
    // Clear the description. Entries are sampled in the order of their hashes, so rewording a
    // description would otherwise change which entry a seed selects.
    scenario.plan.about.clear();
    let name = entry_file_name(&scenario.to_toml_in(KeyNames::Released));
    outputs::write_if_missing(&dir.join(name), scenario.to_toml())
}

/// Undoes a campaign's additions to the corpus in `dir`. The directory `added` holds a copy of each
/// added entry, and `frozen` is the snapshot from before the campaign. Each entry is deleted from
/// `added`, and from `dir` unless `frozen` already had it.
pub fn undo_additions(dir: &Path, added: &Path, frozen: &Path) -> Result<(), Error> {
    for entry in &Corpus::read(added)?.entries {
        // The hash in an entry's name is its mark, and reading the entry verifies that hash.
        let file = dir.join(&entry.name);
        if !frozen.join(&entry.name).exists() && Entry::read(&file).is_ok() {
            remove(&file)?;
        }
        remove(&added.join(&entry.name))?;
    }
    Ok(())
}

/// Removes a file, and succeeds if it does not exist.
fn remove(path: &Path) -> Result<(), Error> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(error!("cannot remove {}: {error}", path.display()))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::library;

    fn swarm() -> Scenario {
        library::find("swarm").expect("a library scenario")
    }

    fn corpus(temp_dir: &Path, seeds: std::ops::Range<u64>) -> Corpus {
        for seed in seeds {
            add(
                temp_dir,
                &swarm().generate(seed),
                vec!["sync-diff".to_string()],
            )
            .expect("the write succeeds");
        }
        Corpus::read(temp_dir).expect("the read succeeds")
    }

    #[test]
    fn corpus_scenarios_are_valid_deterministic_and_round_trip() {
        let temp_dir = tempfile::tempdir().expect("a temporary directory");
        let corpus = corpus(temp_dir.path(), 1..9);
        let other_dir = tempfile::tempdir().expect("a temporary directory");
        let copy = corpus
            .freeze(other_dir.path())
            .expect("the corpus is copied");
        assert_eq!(copy.hash(), corpus.hash());
        let copy = Corpus::read(other_dir.path()).expect("the read succeeds");
        let mut changed = 0;
        for seed in 0..300 {
            let generated = swarm().generate_with_corpus(&corpus, seed);
            assert_eq!(generated, swarm().generate_with_corpus(&copy, seed));
            zabsim_simulator::validate(&generated.plan)
                .unwrap_or_else(|reason| panic!("{seed}: {reason}"));
            let text = generated.to_toml();
            let again = Scenario::parse("drawn", &text);
            assert_eq!(
                again.unwrap_or_else(|reason| panic!("{reason}\n{text}")),
                generated
            );
            changed += u32::from(generated != swarm().generate(seed));
        }
        assert!((100..200).contains(&changed), "{changed} of 300");
        let standard = library::find("standard").expect("a library scenario");
        assert_eq!(
            standard.generate_with_corpus(&corpus, 3),
            standard.generate(3)
        );
    }

    /// A mutated scenario must round-trip even if it has different programs than the entry, or
    /// none.
    #[test]
    fn program_faults_target_the_scenarios_own_programs() {
        let with = |program: &str| {
            let text = swarm().to_toml() + program;
            Scenario::parse("swarm", &text).expect("valid input")
        };
        let master = with("[[program]]\nname = \"master\"\nrun = [\"a\"]\ncopies = 3\n");
        let worker = with("[[program]]\nname = \"worker\"\nrun = [\"b\"]\n");
        let temp_dir = tempfile::tempdir().expect("a temporary directory");
        for seed in 1..9 {
            add(temp_dir.path(), &master.generate(seed), Vec::new()).expect("the write succeeds");
        }
        let corpus = Corpus::read(temp_dir.path()).expect("the read succeeds");
        for scenario in [worker, swarm()] {
            for seed in 0..60 {
                let generated = scenario.generate_with_corpus(&corpus, seed);
                let again = Scenario::parse("drawn", &generated.to_toml());
                assert_eq!(
                    again.unwrap_or_else(|reason| panic!("{seed}: {reason}")),
                    generated
                );
            }
        }
    }

    /// Injected bugs come from the campaign's scenario, not from the corpus entry.
    #[test]
    fn injected_bugs_come_from_the_scenario_not_the_corpus() {
        let temp_dir = tempfile::tempdir().expect("a temporary directory");
        let corpus = corpus(temp_dir.path(), 1..9);
        let bugs = zab::InjectedBugs::from_bugs(&[zabsim_bugs::Bug::VoteById]);
        let mut with_bug = swarm();
        with_bug.plan.bugs = bugs;
        assert!((0..40).all(|seed| with_bug.generate_with_corpus(&corpus, seed).plan.bugs == bugs));
        add(
            temp_dir.path(),
            &with_bug.generate(3),
            vec!["sync-trunc".to_string()],
        )
        .expect("the write succeeds");
        let corpus = Corpus::read(temp_dir.path()).expect("the read succeeds");
        assert!((0..40).all(|seed| {
            swarm()
                .generate_with_corpus(&corpus, seed)
                .plan
                .bugs
                .is_empty()
        }));
    }

    /// Git on Windows changes line endings, and some editors remove the final newline.
    #[test]
    fn line_endings_do_not_change_a_corpus() {
        let temp_dir = tempfile::tempdir().expect("a temporary directory");
        let before = corpus(temp_dir.path(), 1..3);
        for entry in &before.entries {
            let saved = format!("\u{feff}{}", entry.text.trim_end().replace('\n', "\r\n"));
            fs::write(temp_dir.path().join(&entry.name), saved).expect("the write succeeds");
        }
        let again = Corpus::read(temp_dir.path()).expect("the read succeeds");
        let text = |corpus: &Corpus| {
            corpus
                .entries
                .iter()
                .map(|entry| entry.text.clone())
                .collect::<Vec<_>>()
        };
        assert_eq!(text(&again), text(&before));
    }

    #[test]
    fn a_damaged_entry_is_rejected_with_its_name() {
        let temp_dir = tempfile::tempdir().expect("a temporary directory");
        let found = corpus(temp_dir.path(), 1..2);
        let file = temp_dir.path().join(&found.entries[0].name);
        let text = found.entries[0].text.clone();
        fs::write(&file, &text[..text.len() / 2]).expect("the write succeeds");
        let error = Corpus::read(temp_dir.path()).expect_err("a truncated file");
        assert!(
            error.to_string().contains(&found.entries[0].name),
            "{error}"
        );
        assert!(
            error.to_string().contains("damaged: its hash differs"),
            "{error}"
        );
        fs::remove_file(&file).expect("the file exists");
        for (text, reason) in [
            ("servers = 0\n", "name"),
            (&swarm().to_toml(), "must not have a [random]"),
        ] {
            let file = temp_dir.path().join(entry_file_name(text));
            fs::write(&file, text).expect("the write succeeds");
            let error = Corpus::read(temp_dir.path()).expect_err(reason);
            assert!(error.to_string().contains(reason), "{error}");
            fs::remove_file(&file).expect("the file exists");
        }
        fs::write(temp_dir.path().join("README"), "what this is").expect("the write succeeds");
        assert!(
            Corpus::read(temp_dir.path())
                .expect("the read succeeds")
                .is_empty()
        );
        let error = Corpus::read(&temp_dir.path().join("none")).expect_err("a missing directory");
        assert!(
            error.to_string().contains("cannot read the corpus"),
            "{error}"
        );
    }

    #[test]
    fn an_entry_has_current_keys_and_the_name_of_its_released_spelling() {
        let script = "name = 'x'\n[[op]]\nclient = 1\nwhen.told = 1\n\
            do = { create = '/n-', mode = 'ephemeral_sequential' }\n\
            claims = { what = 'lock', in_turn = true }\n";
        let scenario = Scenario::parse("x", script).expect("the scenario is valid");
        let dir = tempfile::tempdir().expect("a temporary directory");
        add(dir.path(), &scenario, Vec::new()).expect("the directory is writable");
        let corpus = Corpus::read(dir.path()).expect("the entry is intact");
        let Entry { name, text, .. } = &corpus.entries[0];
        assert!(text.contains("notification") && text.contains("when_first"));
        let released = (text.replace("notification", "told")).replace("when_first", "in_turn");
        assert_eq!(*name, entry_file_name(&released));
    }
}
