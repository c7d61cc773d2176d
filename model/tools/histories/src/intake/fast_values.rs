//! A fast parser for single-line values made of integers, keywords and strings without escapes.
//!
//! Nearly all entries of long histories have this form. If this parser meets anything else, or
//! reaches the end of the slice, it returns `None`, and [`edn`](super::edn) parses the same bytes.
//! This parser therefore reports no errors. It must produce the same values as the general parser.

use serde_json::{Map, Value};

/// The maximum nesting depth on the fast path.
const DEPTH_MAX: u32 = 8;

/// The maximum number of digits that always fit in a `u64`.
const DIGITS_MAX: usize = 19;

/// For each byte, whether it may occur in a keyword.
const IS_IN_NAME: [bool; 256] = {
    let mut table = [false; 256];
    let mut byte = 0u8;
    while byte < 128 {
        table[byte as usize] =
            byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.' | b'/' | b'?' | b'!');
        byte += 1;
    }
    table
};

/// A byte string that is matched with one 128-bit comparison. Strings longer than 16 bytes never
/// match.
#[derive(Clone, Copy)]
pub(super) struct Literal {
    /// The string in little-endian order, padded with zeros.
    bytes: u128,
    /// Selects the bytes of `bytes` that belong to the string.
    mask: u128,
    length: usize,
}

impl Literal {
    fn new(read: &[u8]) -> Literal {
        let (mut bytes, mut mask, length) = ([0; 16], [0; 16], read.len());
        match bytes.get_mut(..length) {
            Some(start) => {
                start.copy_from_slice(read);
                mask[..length].fill(u8::MAX);
            }
            // Set a bit outside the mask, so that the comparison always fails.
            None => bytes[0] = 1,
        }
        let [bytes, mask] = [bytes, mask].map(u128::from_le_bytes);
        Literal {
            bytes,
            mask,
            length,
        }
    }

    /// The rest of `slice` after this literal. `None` if it does not match.
    #[inline]
    fn strip_from<'a>(&self, slice: &'a [u8]) -> Option<&'a [u8]> {
        let start = u128::from_le_bytes(*slice.first_chunk()?);
        (start & self.mask == self.bytes).then(|| &slice[self.length..])
    }
}

/// Whether `rest` starts with a delimiter.
#[inline]
fn starts_with_delimiter(rest: &[u8]) -> bool {
    matches!(rest, [b' ' | b',' | b'}' | b']', ..])
}

/// A cursor over a slice. It must be discarded after a method returns `None`.
pub(super) struct FastParser<'a> {
    rest: &'a [u8],
    /// The length of the original slice.
    length: usize,
    /// Whether the input is JSON instead of EDN.
    json: bool,
}

impl<'a> FastParser<'a> {
    pub fn new(bytes: &'a [u8], json: bool) -> FastParser<'a> {
        FastParser {
            rest: bytes,
            length: bytes.len(),
            json,
        }
    }

    /// The number of bytes consumed.
    pub fn taken(&self) -> usize {
        self.length - self.rest.len()
    }

    /// Skips whitespace and returns the next byte without consuming it.
    #[inline]
    fn peek(&mut self) -> Option<u8> {
        loop {
            match self.rest {
                [b' ' | b',', rest @ ..] => self.rest = rest,
                [b':', rest @ ..] if self.json => self.rest = rest,
                rest => return rest.first().copied(),
            }
        }
    }

    /// Consumes `byte` if it is next.
    #[inline]
    pub fn consume_byte(&mut self, byte: u8) -> bool {
        let is_next = self.peek() == Some(byte);
        if is_next {
            self.rest = &self.rest[1..];
        }
        is_next
    }

    /// Skips whitespace, and returns whether there was any.
    pub fn skip_blanks(&mut self) -> bool {
        let before = self.rest.len();
        self.peek();
        self.rest.len() < before
    }

    /// Runs `read`, and returns the bytes that it consumed along with its result.
    pub fn literal<T>(
        &mut self,
        read: impl FnOnce(&mut Self) -> Option<T>,
    ) -> Option<(Literal, T)> {
        let start = self.rest;
        let found = read(self)?;
        Some((Literal::new(&start[..start.len() - self.rest.len()]), found))
    }

    /// Consumes `literal` if it is next.
    #[inline]
    pub fn consume_literal(&mut self, literal: &Literal) -> bool {
        let rest = literal.strip_from(self.rest);
        rest.map(|rest| self.rest = rest).is_some()
    }

    /// Consumes `literal` if it is next and a delimiter follows.
    #[inline]
    pub fn consume_word(&mut self, literal: &Literal) -> bool {
        let rest = literal
            .strip_from(self.rest)
            .filter(|rest| starts_with_delimiter(rest));
        rest.map(|rest| self.rest = rest).is_some()
    }

    /// Consumes and returns `length` bytes. Returns `None` if `length` is 0 or no delimiter
    /// follows.
    #[inline]
    fn consume_delimited(&mut self, length: usize) -> Option<&'a [u8]> {
        let word;
        (word, self.rest) = self.rest.split_at_checked(length)?;
        (starts_with_delimiter(self.rest) && length > 0).then_some(word)
    }

    /// Consumes an unquoted name. Returns `None` unless a delimiter follows it.
    #[inline]
    fn word(&mut self) -> Option<&'a [u8]> {
        let ends_name = |byte: &u8| !IS_IN_NAME[usize::from(*byte)];
        self.consume_delimited(self.rest.iter().position(ends_name)?)
    }

    /// Parses a keyword or string without validating UTF-8.
    #[inline]
    pub fn name(&mut self) -> Option<&'a [u8]> {
        let first = self.peek()?;
        self.rest = &self.rest[1..];
        match first {
            b':' => self.word(),
            b'"' => {
                let is_special = |byte: &u8| matches!(byte, b'"' | b'\\' | b'\n');
                let (text, rest) = self.rest.split_at(self.rest.iter().position(is_special)?);
                self.rest = rest.strip_prefix(b"\"")?;
                Some(text)
            }
            _ => None,
        }
    }

    /// Parses a keyword or string.
    pub fn text(&mut self) -> Option<&'a str> {
        std::str::from_utf8(self.name()?).ok()
    }

    /// Parses a 64-bit integer.
    #[inline(always)]
    pub fn integer(&mut self) -> Option<i64> {
        let is_negative = self.consume_byte(b'-');
        let (mut number, mut length) = (0u64, 0);
        for digit in self.rest.iter().map(|byte| byte.wrapping_sub(b'0')) {
            if digit > 9 {
                break;
            }
            number = number.wrapping_mul(10).wrapping_add(digit.into());
            length += 1;
        }
        // The general reader keeps a number with leading zeros as a string.
        (self.consume_delimited(length))
            .filter(|word| length <= DIGITS_MAX && !matches!(word, [b'0', _, ..]))?;
        let number = i64::try_from(number).ok()?;
        Some(if is_negative { -number } else { number })
    }

    /// Parses any supported value.
    #[inline]
    pub fn value(&mut self) -> Option<Value> {
        self.parse_nested(DEPTH_MAX)
    }

    #[inline(always)]
    fn parse_nested(&mut self, depth_left: u32) -> Option<Value> {
        match self.peek()? {
            b'0'..=b'9' | b'-' => self.integer().map(Value::from),
            first => self.parse_non_number(first, depth_left.checked_sub(1)?),
        }
    }

    fn parse_non_number(&mut self, first: u8, depth_left: u32) -> Option<Value> {
        Some(match first {
            b'"' | b':' => self.text()?.into(),
            b'[' => {
                self.rest = &self.rest[1..];
                // Reserve only two elements, because most vectors are pairs and millions may be
                // kept in memory.
                let mut items = Vec::with_capacity(2);
                while !self.consume_byte(b']') {
                    items.push(self.parse_nested(depth_left)?);
                }
                Value::Array(items)
            }
            b'{' => {
                self.rest = &self.rest[1..];
                let mut map = Map::new();
                while !self.consume_byte(b'}') {
                    map.insert(self.text()?.to_owned(), self.parse_nested(depth_left)?);
                }
                Value::Object(map)
            }
            _ => match (self.word()?, self.json) {
                (b"nil", false) | (b"null", true) => Value::Null,
                (b"true", _) => true.into(),
                (b"false", _) => false.into(),
                _ => return None,
            },
        })
    }
}
