//! Parses the history file that each client process wrote.
//!
//! The simulator records every write to such a file with its virtual time. Each entry is paired
//! with the write that completed its text, which gives the entry its time.

use crate::evaluation::excerpt;
use crate::observed::{Line, Observed};
use regex::Regex;
use std::collections::BTreeMap;
use std::sync::LazyLock;
use zabsim_model::intake::entries::{Entries, Entry, Format};
use zabsim_model::intake::source::Source;
use zabsim_model::intake::{InputError, name};
use zabsim_types::cause::Diagnosis;
use zabsim_types::text::short;
use zabsim_types::{Time, diagnosis};

/// Maximum number of positions in unreadable text at which to look for a later entry.
const ENTRY_PROBES_MAX: usize = 100;

/// An entry, with the write that completed it.
pub(super) struct Record<'a> {
    pub(super) entry: Entry,
    pub(super) write: &'a Line,
}

/// The reason why a history cannot be checked.
pub(super) struct Unreadable<'a> {
    /// The write that contains the invalid text, or `None` if the problem concerns the whole
    /// history.
    pub(super) write: Option<&'a Line>,
    pub(super) reason: String,
}

impl Unreadable<'_> {
    /// Returns the time and the description of the failure to report.
    pub(super) fn describe(&self, run: &Observed<'_>) -> (Time, Diagnosis) {
        let place = self.write.map_or(String::new(), |write| {
            let (who, text) = (&run.author(write).name, excerpt(write.text.trim_end()));
            format!(" where {who} wrote {text}")
        });
        let reason = short(self.reason.replace('\n', "; "), 500);
        let found = diagnosis!(Unreadable, "the history is invalid{place}: {reason}");
        match self.write {
            Some(write) => (write.at, found.about_host(&run.author(write).name)),
            None => (run.end, found),
        }
    }
}

/// The history file of one process, reassembled from its writes.
#[derive(Default)]
struct File {
    text: String,
    /// For each write, its offset in `text` and its index in [`Observed::operations`].
    writes: Vec<(usize, usize)>,
}

impl File {
    /// Returns the index of the write that contains the byte at `offset`.
    fn write_at(&self, offset: usize) -> usize {
        self.writes[self.writes.partition_point(|(start, _)| *start <= offset) - 1].1
    }
}

/// Returns the client entries of all copies of `programs`, in the order of their writes.
pub(super) fn read_records<'a>(
    run: &'a Observed<'_>,
    programs: &[&str],
) -> Result<Vec<Record<'a>>, Unreadable<'a>> {
    let mut files: BTreeMap<_, File> = BTreeMap::new();
    for (index, write) in run.operations.iter().enumerate() {
        if programs.contains(&run.author(write).program.as_str()) {
            let file = files.entry((write.instance, write.start)).or_default();
            file.writes.push((file.text.len(), index));
            file.text += write.text.trim_start_matches('\u{feff}');
        }
    }
    let mut entries = Vec::new();
    for file in files.values() {
        let last_write = &run.operations[file.write_at(file.text.len())];
        let parsed =
            parse_file(&file.text, run.was_stopped_after(last_write)).map_err(|input_error| {
                let lines_before = (input_error.line as usize).saturating_sub(1);
                let offset = file
                    .text
                    .split_inclusive('\n')
                    .take(lines_before)
                    .map(str::len)
                    .sum();
                Unreadable {
                    write: Some(&run.operations[file.write_at(offset)]),
                    reason: input_error.what.to_string(),
                }
            })?;
        entries.extend(
            parsed
                .into_iter()
                .map(|(end, entry)| (file.write_at(end.saturating_sub(1)), entry)),
        );
    }
    entries.retain(|(_, entry)| name(&entry.process).trim_matches(':') != "nemesis");
    entries.sort_by_key(|(index, _)| *index);
    let records = entries.into_iter().map(|(index, entry)| Record {
        entry,
        write: &run.operations[index],
    });
    Ok(records.collect())
}

/// Entries, each with the offset at which its text ends.
type LocatedEntries = Vec<(usize, Entry)>;

/// Parses a history file, even if the list around its entries has no closing bracket. `may_be_cut`
/// means that the writer may have been stopped mid-entry, and an incomplete last entry is then
/// ignored.
fn parse_file(text: &str, may_be_cut: bool) -> Result<LocatedEntries, InputError> {
    // Reject UTF-16. The reader would decode it, and the reader's offsets would then not match the
    // writes.
    if text.contains('\0') {
        return Err(InputError::new(1, "expected uncompressed UTF-8 text"));
    }
    let parsed = Parsed::new(text);
    if parsed.is_line_based && may_be_cut && !text.ends_with('\n') {
        // Drop the unfinished line, because a truncated row can look valid, as when 12 becomes 1.
        let complete_lines = &text[..text.rfind('\n').map_or(0, |newline| newline + 1)];
        return Parsed::new(complete_lines).into_result();
    }
    let Some(error) = parsed.error else {
        return Ok(parsed.entries);
    };
    let last_entry_end = parsed.entries.last().map_or(0, |(end, _)| *end);
    let complete = match text.split_at_checked(last_entry_end) {
        _ if parsed.is_line_based => return Err(error),
        Some((entries, rest)) if may_be_cut && is_cut_entry(rest) => entries,
        _ => text,
    };
    // Try each bracket that could close the enclosing list. Reject a bracket that changes the
    // number of entries, because it must have completed an entry that the client left unfinished.
    ["", "]", ")", "}", "]}"]
        .into_iter()
        .filter_map(|closing| {
            Parsed::new(&format!("{complete}{closing}"))
                .into_result()
                .ok()
        })
        .find(|entries| entries.len() == parsed.entries.len())
        .ok_or(error)
}

/// Whether `text` is a single JSON or EDN entry whose end is missing. An unclosed entry that is
/// followed by other entries is malformed instead.
fn is_cut_entry(text: &str) -> bool {
    // Matches text whose brackets must not be counted: strings, and the bracket that opens a list
    // of maps.
    static IGNORED: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r#"^\s*[\[(]\s*(\{)|"(?:[^"\\\n]|\\.)*"?"#).expect("the pattern is valid")
    });
    let structure = IGNORED.replace_all(text, "$1");
    let is_unfinished = match structure.matches(['{', '[', '(']).count() {
        0 => !text.trim_start().contains('\n'),
        opened => opened > structure.matches(['}', ']', ')']).count(),
    };
    let starts_with_entry = |offset: usize| {
        let mut entries = Parsed::new(&text[offset..]).entries.into_iter();
        entries.any(|(_, entry)| entry.process.is_u64())
    };
    let mut openings = text.match_indices(['{', '[']).take(ENTRY_PROBES_MAX);
    is_unfinished && !openings.any(|(offset, _)| starts_with_entry(offset))
}

/// The entries of a text, up to its first error.
#[derive(Default)]
struct Parsed {
    entries: LocatedEntries,
    /// Whether a newline ends each entry, as in CSV and Jepsen's logs.
    is_line_based: bool,
    error: Option<InputError>,
}

impl Parsed {
    fn new(text: &str) -> Parsed {
        let mut parsed = Parsed::default();
        if !text.trim().is_empty() {
            parsed.error = parsed.read_entries(text).err();
        }
        parsed
    }

    /// Appends the entries of `text` to `entries`, and sets `is_line_based`. Stops at the first
    /// error.
    fn read_entries(&mut self, text: &str) -> Result<(), InputError> {
        let mut source = Source::new(text.as_bytes())?;
        let mut reader = Entries::new(&mut source)?;
        loop {
            let next = reader.read_next();
            self.is_line_based =
                matches!(reader.format(), Format::Log | Format::Text | Format::Table);
            let Some(entry) = next? else { break };
            let consumed = &text.as_bytes()[..text.len().min(reader.read() as usize)];
            self.entries.push((consumed.trim_ascii_end().len(), entry));
        }
        // The log reader skips unrelated lines, so it accepts any text as an empty history.
        if self.is_line_based && self.entries.is_empty() && !reader.has_csv_header() {
            return Err(InputError::new(
                1,
                "expected JSON, EDN, CSV or a Jepsen log",
            ));
        }
        Ok(())
    }

    fn into_result(self) -> Result<LocatedEntries, InputError> {
        self.error.map_or(Ok(self.entries), Err)
    }
}
