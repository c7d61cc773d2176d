//! Parses the lines of Jepsen's `history.txt` and `jepsen.log`.
//!
//! A line has a process, type, operation, value and optional error, separated by whitespace, as in
//! `4 :invoke :cas [1 3]`. In a log, these follow `jepsen.util` and a colon, a dash or nothing,
//! depending on the Jepsen version. Other log lines, such as stack traces, are skipped.

use super::edn::Reader;
use super::entry::{Entry, Format, Kind};
use super::error::InputError;
use super::source::Source;
use super::text::NO_TEXT;
use super::{json, maps};
use serde_json::{Map, Value};
use std::borrow::Cow;

/// The name of the logger that writes operations.
const LOGGER: &str = "jepsen.util";

/// Parses a line into an entry and the format that it indicates. `None` if the line has no entry.
pub(super) fn entry(bytes: &[u8], line: u64) -> Result<Option<(Entry, Format)>, InputError> {
    let lossy = String::from_utf8_lossy(bytes);
    let (text, format) = match lossy.split_once(LOGGER) {
        Some((_, text)) => {
            let text = text.strip_prefix(':').unwrap_or(text).trim_start();
            let rest = text.strip_prefix('-');
            let rest = rest.filter(|rest| rest.starts_with(char::is_whitespace));
            (without_time(rest.unwrap_or(text)), Format::Log)
        }
        None => (&*lossy, Format::Text),
    };
    let text = to_tab_separated(text).map_or(Cow::Borrowed(text), Cow::Owned);
    let mut rest = &*text;
    // Split off the first three words. The rest of the line is the value, which may contain spaces.
    let [process, kind, f] = [(); 3].map(|()| {
        rest = rest.trim_start();
        let end = rest.find(char::is_whitespace).unwrap_or(rest.len());
        let (word, after) = rest.split_at(end);
        rest = after;
        word
    });
    let Some(kind) = kind.strip_prefix(':').and_then(Kind::by_name) else {
        let looks_like_entry =
            process.parse::<i64>().is_ok() && (kind.is_empty() || kind.starts_with(':'));
        return match format == Format::Log && looks_like_entry {
            true => truncated_entry_error(line),
            false => Ok(None),
        };
    };
    if f.is_empty() {
        return truncated_entry_error(line);
    }
    if std::str::from_utf8(bytes).is_err() {
        return Err(InputError::new(line, NO_TEXT));
    }
    let (value, error) = match parse_value_and_error(rest, kind) {
        Ok(read) => read,
        // A failure may be followed by free text instead of a value. Keep that text as the error.
        Err(_) if matches!(kind, Kind::Info | Kind::Fail) => {
            (Value::Null, Some(rest.trim().into()))
        }
        Err(input_error) => return Err(InputError::new(line, input_error.what)),
    };
    let word = |text: &str| Value::String(text.trim_start_matches(':').to_owned());
    // A data frame may have written 3 as 3.0.
    let number = json::parse(process.as_bytes()).ok();
    let number = number.filter(Value::is_i64);
    let process = number.unwrap_or_else(|| word(process));
    let mut map = Map::new();
    map.insert("process".to_owned(), process);
    map.insert("type".to_owned(), word(kind.name()));
    map.insert("f".to_owned(), word(f));
    map.insert("value".to_owned(), value);
    map.extend(error.map(|error| ("error".to_owned(), error)));
    maps::entry(Value::Object(map), line).map(|(entry, _)| Some((entry, format)))
}

/// Skips the time in brackets that some versions of Jepsen log before the process.
fn without_time(text: &str) -> &str {
    let bracketed = text
        .trim_start()
        .strip_prefix('[')
        .and_then(|rest| rest.split_once(']'));
    let timed = bracketed.filter(|(time, _)| time.trim().parse::<f64>().is_ok());
    timed.map_or(text, |(_, rest)| rest)
}

/// Converts a line that a spreadsheet saved with commas, semicolons or quotes to tab-separated
/// form. `None` if it needs no conversion.
fn to_tab_separated(text: &str) -> Option<String> {
    let (mut cells, mut is_quoted, mut separator) = (vec![String::new()], false, None);
    let mut letters = text.trim().chars().peekable();
    while let Some(letter) = letters.next() {
        let is_first_cell = cells.len() == 1;
        let cell = cells.last_mut()?;
        match letter {
            '"' if is_quoted && letters.next_if_eq(&'"').is_some() => cell.push('"'),
            '"' if is_quoted || cell.is_empty() => is_quoted = !is_quoted,
            ',' | ';' | '\t' if !is_quoted && *separator.get_or_insert(letter) == letter => {
                cells.push(String::new());
            }
            // The first cell of a spreadsheet row is a process, which contains no spaces. This line
            // is therefore not such a row.
            letter if is_first_cell && letter.is_whitespace() => return None,
            letter => cell.push(letter),
        }
    }
    let is_entry = cells.get(1)?.strip_prefix(':').and_then(Kind::by_name);
    let is_changed = separator != Some('\t') || text.trim().starts_with('"');
    (is_entry.is_some() && is_changed).then(|| cells.join("\t"))
}

fn truncated_entry_error<T>(line: u64) -> Result<T, InputError> {
    let what = "truncated entry; expected a process, a type, an operation and a value";
    Err(InputError::new(line, what))
}

/// Parses the value and the optional error at the end of a line.
///
/// A tab separates the two. In a `fail` or `info` entry, spaces may separate them instead. A value
/// that is not a single EDN form is taken as a string, because spreadsheets drop the quotes of
/// `"node a"`.
fn parse_value_and_error(text: &str, kind: Kind) -> Result<(Value, Option<Value>), InputError> {
    let text = text.trim();
    let mut source = Source::new(text.as_bytes())?;
    let mut reader = Reader::new(&mut source, false);
    let value = reader.value()?.unwrap_or(Value::Null);
    let read = source.read() as usize;
    let following = text.get(read..).unwrap_or_default();
    let (extra_text, error) = following.split_once('\t').unwrap_or((following, ""));
    let error_text = |error: &str| (!error.trim().is_empty()).then(|| error.trim().into());
    if extra_text.trim().is_empty() {
        return Ok((value, error_text(error)));
    }
    if error.is_empty() && matches!(kind, Kind::Info | Kind::Fail) {
        return Ok((value, error_text(extra_text)));
    }
    let value_text = text[..read + extra_text.len()].trim_end();
    Ok((Value::String(value_text.to_owned()), error_text(error)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_without_quotes_is_read_to_its_end() {
        let read = |line: &str| {
            let (entry, _) = entry(line.as_bytes(), 1)
                .expect("the line parses")
                .expect("the input has a valid entry");
            entry.value
        };
        assert_eq!(read("0\t:ok\t:write\tnode a"), "node a");
        assert_eq!(read("0\t:ok\t:write\t\"node a\""), "node a");
        assert_eq!(read("0 :ok :read 2,75"), "2,75");
        assert_eq!(read("0;:ok;:write;1,500"), "1,500");
        assert_eq!(read("0\t:info\t:write\tnode a\t:timed-out"), "node a");
        assert_eq!(read("0 :info :write 3 :timed-out"), 3);
        assert_eq!(read("0\t:ok\t:cas\t[1 2]\t"), serde_json::json!([1, 2]));
    }
}
