//! Decodes the data of znodes that a text shows as numbers.

use std::ops::Range;

/// Shorter data cannot contain a secret that is recognized.
const BYTES_MIN: usize = 6;

/// Data that a text shows in hexadecimal, as in `0x6162`, or in a list, as in `[97, 98]`.
#[derive(Default)]
pub(super) struct Encoded {
    pub(super) data: Vec<u8>,
    /// The position in the text of the digits of each byte.
    pub(super) offsets: Vec<Range<usize>>,
    /// Whether the text may omit the end of the data.
    pub(super) is_cut: bool,
}

/// Iterates over the encoded data in `text`.
pub(super) fn encoded_data(text: &[u8]) -> impl Iterator<Item = Encoded> {
    let found = (0..text.len()).filter_map(|at| match text[at..] {
        [b'0', b'x', ..] => Some(decode(text, at + 2, 16)),
        [b'[', b'0'..=b'9', ..] => Some(decode(text, at + 1, 10)),
        _ => None,
    });
    found.filter(|encoded| encoded.data.len() >= BYTES_MIN)
}

/// Reads the bytes that start at the position `at`.
fn decode(text: &[u8], mut at: usize, radix: u32) -> Encoded {
    let mut encoded = Encoded::default();
    loop {
        let (length, separator) = match radix {
            16 => (2, ""),
            _ => (
                text[at..]
                    .iter()
                    .take_while(|byte| byte.is_ascii_digit())
                    .count(),
                ", ",
            ),
        };
        let digits = text
            .get(at..at + length)
            .and_then(|digits| str::from_utf8(digits).ok());
        let Some(byte) = digits.and_then(|digits| u8::from_str_radix(digits, radix).ok()) else {
            // An ellipsis can follow half of a byte.
            encoded.is_cut = !text[at..text.len().min(at + 2)].is_ascii();
            return encoded;
        };
        encoded.data.push(byte);
        encoded.offsets.push(at..at + length);
        at += length;
        if text[at..].starts_with(separator.as_bytes()) {
            at += separator.len();
        }
    }
}
