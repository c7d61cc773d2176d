//! The journal, `campaign.jsonl`, from which all other results of a campaign are derived.
//!
//! The first line is the header (a [`Header`] under the key `charter`), followed by one line
//! per finished run. Each line is written with a single call, so a killed process leaves at most a
//! torn last line, which readers drop. A last line that parses but lacks its newline is kept,
//! because some editors remove a file's final newline.
//!
//! Readers skip and report any other damaged line. If that line is a header, they also skip the
//! runs that belong to that header. Readers ignore blank lines, and accept a journal that was
//! gzipped or converted to a JSON array.
//!
//! A merged journal has several headers, each of which applies to the runs up to the next one.

use super::files::{COVERAGE, WARNINGS, read_table};
use super::header::{Header, JOURNAL_SCHEMA};
use super::record::{HUNG, RunRecord, SKIPPED, SUSPECTED};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs::{File, OpenOptions};
use std::io::{self, BufRead, BufWriter, Write};
use std::path::{Path, PathBuf};
use zabsim_driver::outputs;
use zabsim_model::intake::json_lines::{JsonLines, is_surrounding_text};
use zabsim_model::intake::text::{Utf8, utf8};
use zabsim_model::intake::{json, json_error_message};
use zabsim_store::journal::{SubjectMarks, has_results_in_files};
use zabsim_types::run::Verdict;
use zabsim_types::write_error;
use zabsim_types::{Error, error};

/// The maximum line length. The longest line is a header with several large scenarios.
const LINE_BYTES_MAX: usize = 64 << 20;

/// The valid verdicts of a run line.
const VERDICTS: [&str; 9] = [
    Verdict::Pass.word(),
    Verdict::Fail.word(),
    Verdict::Stuck.word(),
    Verdict::Diverged.word(),
    Verdict::Crashed.word(),
    Verdict::Undecided.word(),
    HUNG,
    SKIPPED,
    SUSPECTED,
];

/// A line of the journal.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum Entry {
    /// A header, which describes the campaign of the runs that follow it.
    #[serde(rename = "charter")]
    Header(Box<Header>),
    /// A finished run.
    #[serde(rename = "run")]
    Run(Box<RunRecord>),
}

impl Entry {
    /// Converts a line of any schema.
    pub(super) fn from_json(mut line: Value) -> serde_json::Result<Entry> {
        zabsim_store::journal::move_extras(&mut line);
        serde_json::from_value(line)
    }
}

/// The size and condition of a journal that was read.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Extent {
    /// The total size of the complete lines, in bytes.
    pub bytes: u64,
    /// Whether an incomplete line follows the complete ones.
    pub torn: bool,
    /// A message for each line that was skipped as damaged.
    pub damaged: Vec<String>,
    /// Whether another tool changed the encoding or layout. If so, the journal must be normalized
    /// before anything is appended.
    pub is_edited: bool,
}

/// Opens a journal as UTF-8 JSON Lines, regardless of how it was saved.
fn open(path: &Path) -> io::Result<JsonLines<Utf8<File>>> {
    Ok(JsonLines::new(utf8(File::open(path)?)?))
}

/// Whether a journal is neither compressed nor has a byte order mark, so that lines can be appended.
fn is_plain_utf8(path: &Path) -> io::Result<bool> {
    // A pipe cannot be read twice.
    if !path.is_file() {
        return Ok(false);
    }
    let mut first = *b"{";
    let _ = io::Read::read(&mut File::open(path)?, &mut first)?;
    Ok(first[0] == b'{' || first[0].is_ascii_whitespace())
}

/// The header that applies to the next run line.
#[derive(Clone, Copy, PartialEq, Eq)]
enum HeaderState {
    /// No header or run has been read yet.
    Start,
    /// The header is damaged or missing, so its runs are skipped.
    Lost,
    /// The last header was valid, so its runs are accepted.
    Valid,
}

/// Reads a journal of any release, and passes each valid line to `take` in its current form. An
/// error from `take` ends the read and is reported with the line number.
pub fn read(
    path: &Path,
    mut take: impl FnMut(Entry) -> Result<(), Error>,
) -> Result<Extent, Error> {
    let (mut unread_dir, mut subjects) = (path.parent(), SubjectMarks::default());
    read_stored(path, |mut entry| {
        match &mut entry {
            Entry::Header(header) => {
                subjects = SubjectMarks::take(&mut header.probes);
                header.subjects = header.subjects.max(subjects.count());
                let has_files = has_results_in_files(header.schema);
                if let Some(dir) = unread_dir.take_if(|_| has_files) {
                    header.inherited.coverage = read_table(dir, COVERAGE)?;
                    header.inherited.notes = read_table::<Warnings>(dir, WARNINGS)?.runs;
                }
                if has_files || header.subjects > 0 {
                    header.schema = JOURNAL_SCHEMA;
                }
            }
            Entry::Run(run) => run.missed.extend(subjects.take_missed(&mut run.marks)),
        }
        take(entry)
    })
}

/// The part of `warnings.json` that cannot be computed from the journal.
#[derive(Default, Deserialize)]
struct Warnings {
    runs: BTreeSet<String>,
}

/// Like [`read`], but reads no other file, and leaves the marks of earlier releases as they are.
pub(super) fn read_stored(
    path: &Path,
    mut take: impl FnMut(Entry) -> Result<(), Error>,
) -> Result<Extent, Error> {
    let name = path.display();
    let describe_error = |error: io::Error| match error.kind() {
        io::ErrorKind::Unsupported => format!("{name}: this is {error}"),
        _ => format!("cannot read {name}: {error}"),
    };
    let mut reader = open(path).map_err(describe_error)?;
    let mut is_edited = reader.is_changed().map_err(describe_error)?
        || !is_plain_utf8(path).map_err(describe_error)?;
    let (mut bytes, mut number, mut text) = (0, 0_u64, Vec::new());
    let (mut damaged, mut state, mut has_header) = (Vec::new(), HeaderState::Start, false);
    let torn = loop {
        text.clear();
        let limit = LINE_BYTES_MAX as u64;
        let length = io::Read::take(&mut reader, limit)
            .read_until(b'\n', &mut text)
            .map_err(describe_error)?;
        if text.last() != Some(&b'\n') {
            let is_complete = length > 0 && length < LINE_BYTES_MAX && parse(&text).is_ok();
            if !is_complete {
                break !text.trim_ascii().is_empty();
            }
            is_edited = true;
        }
        number += 1;
        bytes += length as u64;
        let with_location = |reason: Error| error!("{name}:{number}: {reason}");
        let text = text.trim_ascii();
        if is_surrounding_text(text) {
            continue;
        }
        match parse(text) {
            Ok(line @ Entry::Header(_)) => {
                (state, has_header) = (HeaderState::Valid, true);
                take(line).map_err(with_location)?;
            }
            Ok(line) if state == HeaderState::Valid => take(line).map_err(with_location)?,
            Ok(_) if state == HeaderState::Lost => {}
            Ok(_) => {
                state = HeaderState::Lost;
                damaged.push(with_location(
                    "missing header; skipping the runs up to the next one".into(),
                ));
            }
            Err(ParseError::UnsupportedSchema(reason)) => return Err(with_location(reason)),
            Err(ParseError::Damaged(reason)) if begins_with(text, b"\"charter\"") => {
                state = HeaderState::Lost;
                damaged.push(with_location(error!(
                    "{reason}; skipping the runs of this header"
                )));
            }
            // A file that starts with neither a header nor a run is not a journal.
            Err(ParseError::Damaged(reason))
                if state == HeaderState::Start && !begins_with(text, b"\"run\"") =>
            {
                return Err(with_location(reason.into()));
            }
            Err(ParseError::Damaged(reason)) => {
                damaged.push(with_location(error!("{reason}; skipping this run")));
            }
        }
    };
    match damaged.first() {
        // Without any valid header, no run can be interpreted.
        Some(reason) if !has_header => Err(reason.clone()),
        _ => Ok(Extent {
            bytes,
            torn,
            damaged: damaged.iter().map(Error::to_string).collect(),
            is_edited,
        }),
    }
}

/// Formats the error for journals without runs: `reason`, followed by the skipped lines.
pub fn without_runs(reason: &str, skipped: &[String]) -> String {
    let skipped = skipped.iter().map(|line| format!("\n  {line}"));
    format!("{reason}{}", skipped.collect::<String>())
}

/// Whether `text` starts a JSON object whose first key is `key`.
fn begins_with(text: &[u8], key: &[u8]) -> bool {
    let rest = text.strip_prefix(b"{");
    rest.is_some_and(|rest| rest.trim_ascii_start().starts_with(key))
}

/// Why a line could not be parsed.
enum ParseError {
    /// The line is malformed.
    Damaged(String),
    /// The header has a schema that this build does not support.
    UnsupportedSchema(Error),
}

/// Parses one line, and validates a header's schema or a run's verdict.
fn parse(text: &[u8]) -> Result<Entry, ParseError> {
    let invalid_line = |error| {
        let what = json_error_message(&error);
        ParseError::Damaged(format!("invalid journal line: {what}"))
    };
    let value = json::parse(text).map_err(invalid_line)?;
    if let Some(spec) = value.get("charter") {
        let schema = spec.get("schema");
        let number = schema.and_then(Value::as_u64);
        if !number.is_some_and(|schema| (1..=u64::from(JOURNAL_SCHEMA)).contains(&schema)) {
            let schema = schema.map_or("no schema".to_string(), |found| format!("schema {found}"));
            return Err(ParseError::UnsupportedSchema(
                error!("written with {schema}; this build reads schemas 1 to {JOURNAL_SCHEMA}")
                    .hint("use the version of zabsim that wrote it"),
            ));
        }
    }
    let line = Entry::from_json(value).map_err(invalid_line)?;
    match &line {
        Entry::Run(run) if !VERDICTS.contains(&run.verdict.as_str()) => {
            Err(ParseError::Damaged(format!(
                "invalid journal line: unknown verdict `{}` (expected one of {})",
                run.verdict,
                VERDICTS.join(", ")
            )))
        }
        _ => Ok(line),
    }
}

/// Rewrites an edited journal as plain UTF-8 JSON Lines. Keeps only the first `bytes` bytes of the
/// converted text, which drops a torn last line.
fn normalize(path: &Path, bytes: u64) -> Result<(), Error> {
    let describe_error = |error: io::Error| error!("cannot write {}: {error}", path.display());
    let new = outputs::temporary_path(path);
    let lines = io::Read::take(open(path).map_err(describe_error)?, bytes);
    let mut file = BufWriter::new(File::create_new(&new).map_err(describe_error)?);
    for line in lines.split(b'\n') {
        let line = line.map_err(describe_error)?;
        let line = line.trim_ascii();
        if !line.is_empty() {
            file.write_all(line).map_err(describe_error)?;
            file.write_all(b"\n").map_err(describe_error)?;
        }
    }
    let file = file
        .into_inner()
        .map_err(|error| describe_error(error.into_error()))?;
    file.sync_all().map_err(describe_error)?;
    std::fs::rename(&new, path).map_err(describe_error)
}

/// A journal that is open for appending.
#[derive(Debug)]
pub struct Journal {
    path: PathBuf,
    file: File,
    /// The size of the complete lines in the file. A failed append truncates the file to this size.
    bytes: u64,
}

impl Journal {
    /// Creates a journal. The file appears atomically, with its header already in it.
    pub fn begin(path: &Path, spec: &Header) -> Result<Journal, Error> {
        let new = outputs::temporary_path(path);
        let describe_error = |error: io::Error| error!("cannot write {}: {error}", path.display());
        File::create_new(&new).map_err(describe_error)?;
        // In append mode, every write goes to the end of the file, even after a failed `append` has
        // truncated the file.
        let file = OpenOptions::new()
            .append(true)
            .open(&new)
            .map_err(describe_error)?;
        let mut journal = Journal {
            path: path.to_path_buf(),
            file,
            bytes: 0,
        };
        journal.append(&Entry::Header(spec.clone().into()))?;
        journal.file.sync_all().map_err(describe_error)?;
        std::fs::rename(&new, path).map_err(describe_error)?;
        Ok(journal)
    }

    /// Reopens a journal for appending and truncates any torn last line. `extent` comes from
    /// [`read`].
    pub fn resume(path: &Path, extent: Extent) -> Result<Journal, Error> {
        if extent.is_edited {
            normalize(path, extent.bytes)?;
        }
        let describe_error = |error: io::Error| error!("cannot write {}: {error}", path.display());
        let file = OpenOptions::new()
            .append(true)
            .open(path)
            .map_err(describe_error)?;
        let bytes = match extent.is_edited {
            true => file.metadata().map_err(describe_error)?.len(),
            false => extent.bytes,
        };
        file.set_len(bytes).map_err(describe_error)?;
        Ok(Journal {
            path: path.to_path_buf(),
            file,
            bytes,
        })
    }

    /// Appends a line with a single write. On failure, truncates any partial line.
    pub fn append(&mut self, line: &Entry) -> Result<(), Error> {
        let mut text = serde_json::to_vec(line).map_err(|error| error.to_string())?;
        text.push(b'\n');
        if let Err(error) = self.file.write_all(&text) {
            // If the truncation fails too, a torn last line remains, which readers drop.
            let _ = self.file.set_len(self.bytes);
            let reason = write_error::describe(&error);
            return Err(error!("cannot write {}: {reason}", self.path.display()));
        }
        self.bytes += text.len() as u64;
        Ok(())
    }

    /// Removes the last line, which must be `line`.
    pub fn retract(&mut self, line: &Entry) -> Result<(), Error> {
        let text = serde_json::to_vec(line).map_err(|error| error.to_string())?;
        self.bytes -= text.len() as u64 + 1;
        let done = self.file.set_len(self.bytes);
        done.map_err(|error| error!("cannot write {}: {error}", self.path.display()))
    }

    /// Moves the journal to `path`.
    pub fn rename(&mut self, path: &Path) -> Result<(), Error> {
        std::fs::rename(&self.path, path)
            .map_err(|error| error!("cannot write {}: {error}", path.display()))?;
        self.path = path.to_path_buf();
        Ok(())
    }

    /// Flushes the journal to disk with `fdatasync`.
    pub fn sync(&mut self) -> Result<(), Error> {
        let done = self.file.sync_data();
        done.map_err(|error| error!("cannot write {}: {error}", self.path.display()))
    }
}

#[cfg(test)]
pub(super) mod tests;
