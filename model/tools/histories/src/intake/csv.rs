//! Splits CSV text into records and cells with `csv_core`, the parser of the `csv` crate.
//!
//! The `csv` crate's own reader does not report whether a cell was quoted, and it accepts an
//! unclosed quote. Both matter in a history: `NULL` differs from `"NULL"`, and an unclosed quote
//! would silently swallow the operations after it.

use super::error::InputError;
use super::source::{ENTRY_BYTES_MAX, Source, too_long};
use super::text::NO_TEXT;
use super::typography::{is_blank, is_quote};
use csv_core::{ReadFieldResult, Reader, ReaderBuilder};
use zabsim_types::error;

/// One field of a record.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Cell {
    /// The exact text between the quotes, or the trimmed text of an unquoted cell.
    pub text: String,
    pub is_quoted: bool,
}

impl Cell {
    /// The text without surrounding whitespace, even if that was inside the quotes.
    pub fn trimmed(&self) -> &str {
        self.text.trim_matches(is_blank)
    }
}

/// A parser for records with a given separator.
#[derive(Debug)]
pub(super) struct Parser {
    /// Boxed because its transition table takes several hundred bytes.
    reader: Box<Reader>,
    separator: u8,
}

impl Parser {
    pub fn new(separator: u8) -> Parser {
        let reader = Box::new(ReaderBuilder::new().delimiter(separator).build());
        Parser { reader, separator }
    }

    pub fn separator(&self) -> u8 {
        self.separator
    }

    /// Parses one record. `first_line` includes its line ending, and `line` is its line
    /// number. While a quoted cell is open, further lines are taken from `rest`.
    pub fn record(
        &mut self,
        first_line: &[u8],
        line: u64,
        mut rest: Option<&mut Source<'_>>,
    ) -> Result<Vec<Cell>, InputError> {
        let separator = char::from(self.separator);
        // A word processor replaces every straight quote with a curly one. If the line still has a
        // straight quote, its curly quotes are therefore data and not CSV quotes.
        let has_curly_quotes = !first_line.is_ascii()
            && !first_line.contains(&b'"')
            && (String::from_utf8_lossy(first_line).split(separator))
                .any(|cell| cell.trim_start().starts_with(is_quote));
        let mut text = String::new();
        let append = |text: &mut String, bytes: &[u8]| -> Result<(), InputError> {
            let more = std::str::from_utf8(bytes).map_err(|_| InputError::new(line, NO_TEXT))?;
            match has_curly_quotes {
                true => text.push_str(&more.replace(is_quote, "\"")),
                false => text.push_str(more),
            }
            if !text.ends_with(['\r', '\n']) {
                text.push('\n');
            }
            Ok(())
        };
        append(&mut text, first_line)?;
        let is_padding = |c: char| is_blank(c) && ![separator, '\r', '\n'].contains(&c);
        let mut cells = Vec::new();
        if text
            .trim_start_matches(is_padding)
            .starts_with(['\r', '\n'])
        {
            return Ok(cells);
        }
        self.reader.reset();
        let mut at = 0;
        loop {
            // People write `a, "b"`, although RFC 4180 allows no space before a quote.
            at = text.len() - text[at..].trim_start_matches(is_padding).len();
            let (start, mut content) = (at, Vec::new());
            let is_last = loop {
                // The text ends inside a quoted cell, so append the next line now. If the parser
                // were called with no input, it would assume that the file has ended.
                if at == text.len() {
                    let next = rest.as_mut().map(|rest| rest.take_csv_line());
                    let Some(next) = next.transpose()?.flatten() else {
                        return Err(bad_quote(line, "a quoted cell is never closed"));
                    };
                    append(&mut text, &next)?;
                    if text.len() > ENTRY_BYTES_MAX {
                        return Err(too_long(line));
                    }
                }
                let mut buffer = [0; 128];
                let input = &text.as_bytes()[at..];
                let (result, read, written) = self.reader.read_field(input, &mut buffer);
                at += read;
                content.extend_from_slice(&buffer[..written]);
                match result {
                    ReadFieldResult::Field { record_end } => break record_end,
                    ReadFieldResult::End => break true,
                    ReadFieldResult::InputEmpty | ReadFieldResult::OutputFull => {}
                }
            };
            // The last byte is the separator or the line ending.
            let raw = &text[start..at - 1];
            let unpadded = raw.trim_end_matches(is_padding);
            let is_quoted = raw.starts_with('"');
            if is_quoted && !is_well_quoted(unpadded) {
                return Err(bad_quote(line, "text follows the closing quote of a cell"));
            }
            content.truncate(content.len().saturating_sub(raw.len() - unpadded.len()));
            let text = String::from_utf8(content).map_err(|_| InputError::new(line, NO_TEXT))?;
            cells.push(Cell { text, is_quoted });
            if is_last {
                return Ok(cells);
            }
        }
    }
}

/// Whether a cell ends at its closing quote, and every quote inside it is doubled.
fn is_well_quoted(raw: &str) -> bool {
    let inside = raw.strip_prefix('"').and_then(|raw| raw.strip_suffix('"'));
    inside.is_some_and(|inside| inside.split("\"\"").all(|piece| !piece.contains('"')))
}

fn bad_quote(line: u64, problem: &str) -> InputError {
    let hint = "enclose the whole cell in quotes, and write a quote inside it as \"\"";
    InputError::new(line, error!("{problem}").hint(hint))
}
