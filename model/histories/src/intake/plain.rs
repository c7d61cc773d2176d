//! Values as programs write them, read from a slice: on one line, with whole numbers, names and texts without escapes.
//!
//! Nearly every entry of a long history is such. At anything else, and at the end of the slice, it gives up, and [`edn`](super::edn) reads
//! the same bytes: so it refuses nothing and has no messages. What it does read, it reads as that does.

use serde_json::{Map, Value};

/// How deep values lie in each other here.
const DEPTH_MAX: u32 = 8;

/// For each byte, whether names are made of it.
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

/// What is left of the slice. After a `None` it is of no more use.
pub(super) struct Plain<'a> {
    rest: &'a [u8],
    /// Of the whole slice.
    length: usize,
    json: bool,
}

impl<'a> Plain<'a> {
    pub fn new(bytes: &'a [u8], json: bool) -> Plain<'a> {
        Plain {
            rest: bytes,
            length: bytes.len(),
            json,
        }
    }

    /// How many bytes were read.
    pub fn taken(&self) -> usize {
        self.length - self.rest.len()
    }

    /// The next byte that has a meaning, left in place.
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

    /// Takes that byte, if it is the next.
    #[inline]
    pub fn takes(&mut self, byte: u8) -> bool {
        let is_next = self.peek() == Some(byte);
        if is_next {
            self.rest = &self.rest[1..];
        }
        is_next
    }

    /// Takes so many bytes, if they are a whole word.
    #[inline]
    fn word_of(&mut self, length: usize) -> Option<&'a [u8]> {
        let word;
        (word, self.rest) = self.rest.split_at_checked(length)?;
        let ends = matches!(self.rest, [b' ' | b',' | b'}' | b']', ..]);
        (ends && length > 0).then_some(word)
    }

    #[inline]
    fn word(&mut self) -> Option<&'a [u8]> {
        let is_behind = |byte: &u8| !IS_IN_NAME[usize::from(*byte)];
        self.word_of(self.rest.iter().position(is_behind)?)
    }

    /// A keyword or a text. Whether it is UTF-8 is left to whoever keeps it.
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

    /// A keyword or a text.
    pub fn text(&mut self) -> Option<&'a str> {
        std::str::from_utf8(self.name()?).ok()
    }

    /// A whole number of 64 bits.
    #[inline]
    pub fn integer(&mut self) -> Option<i64> {
        let is_negative = self.takes(b'-');
        let (mut number, mut length) = (0i64, 0);
        for digit in self.rest.iter().take_while(|byte| byte.is_ascii_digit()) {
            number = (number.checked_mul(10)?).checked_add(i64::from(digit - b'0'))?;
            length += 1;
        }
        self.word_of(length)?;
        Some(if is_negative { -number } else { number })
    }

    /// Any value.
    pub fn value(&mut self) -> Option<Value> {
        self.nested(DEPTH_MAX)
    }

    fn nested(&mut self, depth_left: u32) -> Option<Value> {
        let within = depth_left.checked_sub(1)?;
        Some(match self.peek()? {
            b'0'..=b'9' | b'-' => self.integer()?.into(),
            b'"' | b':' => self.text()?.into(),
            b'[' => {
                self.rest = &self.rest[1..];
                // Most are pairs, and millions of them are kept.
                let mut items = Vec::with_capacity(2);
                while !self.takes(b']') {
                    items.push(self.nested(within)?);
                }
                Value::Array(items)
            }
            b'{' => {
                self.rest = &self.rest[1..];
                let mut map = Map::new();
                while !self.takes(b'}') {
                    map.insert(self.text()?.to_owned(), self.nested(within)?);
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
