//! Normalizes the curly quotes, non-breaking spaces and minus signs that word processors insert.
//!
//! These characters are normalized only between values, because inside a string they may be
//! intentional. The module also has a reader that never splits a character across two buffers.

use super::text::read_buffered;
use std::io::{self, BufRead, Read};

/// Whether a character is whitespace or has zero width.
pub(super) fn is_blank(letter: char) -> bool {
    letter.is_whitespace() || matches!(letter, '\u{200b}'..='\u{200d}' | '\u{2060}' | '\u{feff}')
}

/// Whether a character is a typographic double quote.
pub(super) fn is_quote(letter: char) -> bool {
    matches!(letter, '\u{201c}'..='\u{201f}' | '\u{2033}')
}

/// Whether a character is a typographic minus sign.
pub(super) fn is_minus(letter: char) -> bool {
    matches!(letter, '\u{2012}' | '\u{2013}' | '\u{2212}')
}

/// Replaces typographic characters between JSON values with ASCII. `None` if there are none.
pub(super) fn to_ascii_punctuation(json: &str) -> Option<String> {
    let (mut normalized, mut is_changed) = (String::with_capacity(json.len()), false);
    // The opening quote of the current string, and whether the next character is escaped.
    let (mut open_quote, mut is_escaped) = (None, false);
    for letter in json.chars() {
        let is_ascii = letter.is_ascii();
        let closes_string =
            |opening_quote: char| letter == '"' || !opening_quote.is_ascii() && is_quote(letter);
        let replacement = match open_quote {
            Some(_) if std::mem::take(&mut is_escaped) => letter,
            Some(_) if letter == '\\' => {
                is_escaped = true;
                letter
            }
            Some(opening_quote) if closes_string(opening_quote) => {
                open_quote = None;
                '"'
            }
            None if letter == '"' || is_quote(letter) => {
                open_quote = Some(letter);
                '"'
            }
            None if !is_ascii && is_blank(letter) => ' ',
            None if is_minus(letter) => '-',
            _ => letter,
        };
        is_changed |= replacement != letter;
        normalized.push(replacement);
    }
    is_changed.then_some(normalized)
}

/// A buffered reader whose buffer never ends inside a UTF-8 character.
pub(super) struct CharAligned<R> {
    input: R,
    /// The buffer, of which the caller has read `consumed` bytes.
    bytes: Vec<u8>,
    consumed: usize,
}

impl<R: BufRead> CharAligned<R> {
    pub fn new(input: R) -> CharAligned<R> {
        CharAligned {
            input,
            bytes: Vec::new(),
            consumed: 0,
        }
    }

    /// The buffered bytes, without refilling.
    #[inline]
    pub fn buffered(&self) -> &[u8] {
        &self.bytes[self.consumed..]
    }

    /// Refills the buffer, extending it to the next character boundary.
    #[cold]
    fn refill(&mut self) -> io::Result<()> {
        self.bytes.clear();
        self.consumed = 0;
        loop {
            let more = self.input.fill_buf()?;
            let count = match self.bytes.is_empty() {
                true => more.len(),
                false => more.len().min(1),
            };
            self.bytes.extend(&more[..count]);
            self.input.consume(count);
            if count == 0 || !ends_mid_char(&self.bytes) {
                return Ok(());
            }
        }
    }
}

/// Whether `bytes` ends with an incomplete UTF-8 character.
fn ends_mid_char(bytes: &[u8]) -> bool {
    const CHAR_BYTES_MAX: usize = 4;
    for (bytes_after, byte) in bytes.iter().rev().take(CHAR_BYTES_MAX - 1).enumerate() {
        let length = match byte {
            0x80..=0xbf => continue,
            0xc0..=0xdf => 2,
            0xe0..=0xef => 3,
            0xf0..=0xf7 => 4,
            _ => 1,
        };
        return length > bytes_after + 1;
    }
    false
}

impl<R: BufRead> Read for CharAligned<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        read_buffered(self, into)
    }
}

impl<R: BufRead> BufRead for CharAligned<R> {
    #[inline]
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if self.consumed == self.bytes.len() {
            self.refill()?;
        }
        Ok(self.buffered())
    }

    #[inline]
    fn consume(&mut self, count: usize) {
        self.consumed += count;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::BufReader;

    #[test]
    fn punctuation_is_normalized_only_outside_strings() {
        let json = "{\u{201c}f\u{201d}:\u{a0}\u{201c}a \\\u{201d} b\u{201d}, \"g\": \"\u{201c}c\u{201d}\u{a0}\", \"n\": \u{2212}1}";
        let normalized = to_ascii_punctuation(json).expect("the text was normalized");
        assert_eq!(
            normalized,
            "{\"f\": \"a \\\u{201d} b\", \"g\": \"\u{201c}c\u{201d}\u{a0}\", \"n\": -1}"
        );
        assert_eq!(to_ascii_punctuation("{\"f\": \"\u{201c}\"}"), None);
    }

    #[test]
    fn characters_are_never_split() {
        let text = "a\u{a0}\u{201c}\u{1f600}b\u{e9}";
        for size in 1..9 {
            let mut whole = CharAligned::new(BufReader::with_capacity(size, text.as_bytes()));
            let mut read = String::new();
            loop {
                let bytes = whole.fill_buf().expect("reading from memory succeeds");
                let Ok(part) = std::str::from_utf8(bytes) else {
                    panic!("{size}: {bytes:?}");
                };
                if part.is_empty() {
                    break;
                }
                read.push_str(part);
                let length = part.len();
                whole.consume(length);
            }
            assert_eq!(read, text, "{size}");
        }
        let mut cut = Vec::new();
        let truncated = b"a\xe2\x80";
        CharAligned::new(&truncated[..])
            .read_to_end(&mut cut)
            .expect("reading from memory succeeds");
        assert_eq!(cut, truncated, "invalid UTF-8 passes through unchanged");
    }
}
