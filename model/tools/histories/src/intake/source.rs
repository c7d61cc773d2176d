//! A decompressed and decoded byte stream that tracks line numbers.

use super::error::InputError;
use super::json_lines::JsonLines;
use super::text::{NO_TEXT, utf8};
use super::typography::{CharAligned, is_quote};
use std::io::{BufRead, Read};

/// The maximum size of one entry in bytes.
pub const ENTRY_BYTES_MAX: usize = 16 << 20;

/// A UTF-8 byte stream with its current line number.
pub struct Source<'a> {
    input: CharAligned<Box<dyn BufRead + 'a>>,
    line: u64,
    /// The number of decompressed bytes consumed.
    read: u64,
}

impl<'a> Source<'a> {
    /// Wraps `input`, decompressing it if it starts with the gzip magic number.
    pub fn new(input: impl Read + 'a) -> Result<Source<'a>, InputError> {
        Source::of(Box::new(input), false)
    }

    /// Like [`new`](Source::new), and restores JSON Lines that were saved as an array or
    /// pretty-printed.
    pub fn of_json_lines(input: impl Read + 'a) -> Result<Source<'a>, InputError> {
        Source::of(Box::new(input), true)
    }

    /// Creates the source. This function is not generic, so that decompression and decoding are
    /// compiled only once.
    fn of(input: Box<dyn Read + 'a>, is_json_lines: bool) -> Result<Source<'a>, InputError> {
        let refused = |error: std::io::Error| match error.kind() {
            std::io::ErrorKind::Unsupported => InputError::new(0, format!("this is {error}")),
            _ => read_error(1, &error),
        };
        let text = utf8(input).map_err(refused)?;
        let mut input: Box<dyn BufRead + 'a> = match is_json_lines {
            true => Box::new(JsonLines::new(text)),
            false => Box::new(text),
        };
        input.fill_buf().map_err(refused)?;
        Ok(Source {
            input: CharAligned::new(input),
            line: 1,
            read: 0,
        })
    }

    /// The current line, counted from 1.
    pub fn line(&self) -> u64 {
        self.line
    }

    /// The number of decompressed bytes consumed.
    pub fn read(&self) -> u64 {
        self.read
    }

    /// The next byte, without consuming it. `None` at the end of the input.
    pub fn peek(&mut self) -> Result<Option<u8>, InputError> {
        let line = self.line;
        match self.input.fill_buf() {
            Ok(bytes) => Ok(bytes.first().copied()),
            Err(error) => Err(read_error(line, &error)),
        }
    }

    /// Consumes the next byte. `None` at the end of the input.
    pub fn take(&mut self) -> Result<Option<u8>, InputError> {
        let byte = self.peek()?;
        if let Some(byte) = byte {
            self.input.consume(1);
            self.read += 1;
            self.line += u64::from(byte == b'\n');
        }
        Ok(byte)
    }

    /// Skips bytes that satisfy the predicate. Fails after [`ENTRY_BYTES_MAX`] bytes, so that a
    /// huge blank file is rejected quickly.
    pub fn skip_while(&mut self, predicate: impl Fn(u8) -> bool) -> Result<(), InputError> {
        let start_offset = self.read;
        loop {
            let line = self.line;
            let bytes = self.input.fill_buf();
            let bytes = bytes.map_err(|error| read_error(line, &error))?;
            let buffered_count = bytes.len();
            let count = (bytes.iter().position(|byte| !predicate(*byte))).unwrap_or(buffered_count);
            let lines = bytes[..count].iter().filter(|byte| **byte == b'\n').count();
            self.input.consume(count);
            self.read += count as u64;
            self.line += lines as u64;
            if self.read - start_offset > ENTRY_BYTES_MAX as u64 {
                return Err(InputError::new(
                    self.line,
                    format!(
                        "no entry found within the limit of {} MiB",
                        ENTRY_BYTES_MAX >> 20
                    ),
                ));
            }
            if count < buffered_count || buffered_count == 0 {
                return Ok(());
            }
        }
    }

    /// The buffered input, typically several kilobytes. Empty only at the end.
    pub(super) fn lookahead(&mut self) -> Result<&[u8], InputError> {
        let line = self.line;
        let bytes = self.input.fill_buf();
        bytes.map_err(|error| read_error(line, &error))
    }

    /// Consumes `length` buffered bytes without counting lines.
    pub(super) fn consume_within_line(&mut self, length: usize) {
        self.input.consume(length);
        self.read += length as u64;
    }

    /// Consumes a line ending if it is next and `byte` follows it.
    #[inline]
    pub(super) fn consume_line_end_before(&mut self, byte: u8) -> bool {
        let length = match self.input.buffered() {
            [b'\n', next, ..] if *next == byte => 1,
            [b'\r', b'\n', next, ..] if *next == byte => 2,
            _ => return false,
        };
        self.consume_within_line(length);
        self.line += 1;
        true
    }

    /// Whether the first key is quoted, as in JSON.
    pub fn looks_like_json(&mut self) -> Result<bool, InputError> {
        // Skip digits as well as brackets, because an entry in vector form starts with its process
        // number.
        let lookahead = String::from_utf8_lossy(self.lookahead()?);
        let precedes_first_key =
            |letter: char| letter.is_whitespace() || "{[-0123456789,".contains(letter);
        let rest = lookahead.trim_start_matches(precedes_first_key);
        Ok(rest.starts_with(|letter| letter == '"' || is_quote(letter)))
    }

    /// The next character, without consuming it. `None` if it is ASCII or invalid.
    pub(super) fn peek_non_ascii(&mut self) -> Result<Option<char>, InputError> {
        const CHAR_BYTES_MAX: usize = 4;
        let lookahead = self.lookahead()?;
        if lookahead.first().is_none_or(u8::is_ascii) {
            return Ok(None);
        }
        let start = &lookahead[..lookahead.len().min(CHAR_BYTES_MAX)];
        let text = match std::str::from_utf8(start) {
            Ok(text) => text,
            Err(error) => std::str::from_utf8(&start[..error.valid_up_to()]).unwrap_or_default(),
        };
        Ok(text.chars().next())
    }

    /// Consumes `letter`, which `peek_non_ascii` has just returned.
    pub(super) fn consume_char(&mut self, letter: char) {
        self.consume_within_line(letter.len_utf8());
    }

    /// Whether a tagged EDN map (`#jepsen.history.Op{…`) or a set follows.
    pub(super) fn has_tag(&mut self) -> Result<bool, InputError> {
        let is_in_name = |byte: &&u8| byte.is_ascii_alphanumeric() || b"._-/".contains(byte);
        let bytes = self.lookahead()?.strip_prefix(b"#").unwrap_or_default();
        Ok(bytes.iter().find(|byte| !is_in_name(byte)) == Some(&b'{'))
    }

    /// Whether maps or vectors follow, as opposed to lines of text.
    pub(super) fn has_maps(&mut self) -> Result<bool, InputError> {
        Ok(match self.lookahead()? {
            [b'{' | b'#', ..] => true,
            [b'[' | b'(', rest @ ..] => match rest.trim_ascii_start() {
                [] => true,
                [next, ..] => !next.is_ascii_alphabetic(),
            },
            _ => false,
        })
    }

    /// Whether the next non-blank line satisfies the predicate.
    pub(super) fn has_line(
        &mut self,
        predicate: impl Fn(&str) -> bool,
    ) -> Result<bool, InputError> {
        self.skip_while(|byte| b" \r\n".contains(&byte))?;
        let lookahead = self.lookahead()?;
        let end = lookahead.iter().position(|byte| *byte == b'\n');
        let line = &lookahead[..end.unwrap_or(lookahead.len())];
        Ok(predicate(&String::from_utf8_lossy(line)))
    }

    /// Whether the next line starts with an entry map, possibly inside a vector.
    pub(super) fn has_entry_map(&mut self) -> Result<bool, InputError> {
        let lookahead = self.lookahead()?;
        let end = lookahead.iter().position(|byte| *byte == b'\n');
        let line = lookahead[..end.unwrap_or(lookahead.len())].trim_ascii();
        let has = |name: &[u8]| line.windows(name.len()).any(|part| part == name);
        let is_map = line.starts_with(b"{") || line.starts_with(b"[{");
        Ok(is_map && has(b"process") && has(b"type"))
    }

    /// Consumes the rest of the line and returns it without its ending. `None` at the end of the
    /// input.
    pub fn take_line(&mut self) -> Result<Option<String>, InputError> {
        let line = self.line;
        let Some(bytes) = self.take_raw_line()? else {
            return Ok(None);
        };
        let text = String::from_utf8(bytes);
        text.map(Some).map_err(|_| InputError::new(line, NO_TEXT))
    }

    /// Consumes and returns the rest of the line including its ending, which may be LF, CRLF or CR.
    /// `None` at the end of the input.
    pub(super) fn take_csv_line(&mut self) -> Result<Option<Vec<u8>>, InputError> {
        let mut bytes = Vec::new();
        loop {
            let lookahead = self.lookahead()?;
            let end = lookahead
                .iter()
                .position(|byte| matches!(byte, b'\n' | b'\r'));
            let length = end.map_or(lookahead.len(), |end| end + 1);
            bytes.extend_from_slice(&lookahead[..length]);
            self.consume_within_line(length);
            if bytes.len() > ENTRY_BYTES_MAX {
                return Err(too_long(self.line));
            }
            if end.is_some() || length == 0 {
                break;
            }
        }
        if bytes.is_empty() {
            return Ok(None);
        }
        if bytes.ends_with(b"\r") && self.peek()? == Some(b'\n') {
            bytes.push(b'\n');
            self.consume_within_line(1);
        }
        self.line += 1;
        Ok(Some(bytes))
    }

    /// Like [`take_line`](Source::take_line), without validating UTF-8.
    pub fn take_raw_line(&mut self) -> Result<Option<Vec<u8>>, InputError> {
        let line = self.line;
        let mut bytes = Vec::new();
        let limit = ENTRY_BYTES_MAX as u64 + 1;
        let read = (&mut self.input).take(limit).read_until(b'\n', &mut bytes);
        let read = read.map_err(|error| read_error(line, &error))?;
        if read == 0 {
            return Ok(None);
        }
        self.read += read as u64;
        if bytes.len() > ENTRY_BYTES_MAX {
            return Err(too_long(line));
        }
        self.line += 1;
        while bytes
            .last()
            .is_some_and(|byte| matches!(byte, b'\n' | b'\r'))
        {
            bytes.pop();
        }
        Ok(Some(bytes))
    }
}

/// Converts an I/O error on `line` to an error message for the user.
fn read_error(line: u64, error: &std::io::Error) -> InputError {
    let what = match error.kind() {
        std::io::ErrorKind::UnexpectedEof => "the file is truncated".to_owned(),
        _ => error.to_string(),
    };
    InputError::new(line, format!("cannot read further: {what}"))
}

/// The error for an entry that exceeds [`ENTRY_BYTES_MAX`].
pub(crate) fn too_long(line: u64) -> InputError {
    InputError::new(
        line,
        format!(
            "the entry exceeds the limit of {} MiB",
            ENTRY_BYTES_MAX >> 20
        ),
    )
}
