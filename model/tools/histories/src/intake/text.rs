//! Converts text files to UTF-8, decompressing gzip first.
//!
//! Windows tools may add a byte order mark or write UTF-16. Both are detected from the first bytes.
//! Other encodings cannot be detected, and cause an error where the text is parsed. Classic Mac
//! line endings (CR) become LF.

use super::compression::Decompressed;
use super::error::InputError;
use encoding_rs::{Decoder, DecoderResult, UTF_16BE, UTF_16LE};
use std::io::{self, BufRead, Read};

/// A reader adapter that yields UTF-8.
pub struct Utf8<R: Read> {
    input: Decompressed<R>,
    /// The detected encoding. `None` before the first read.
    encoding: Option<Encoding>,
    /// Converted output, of which the caller has read `consumed` bytes.
    decoded: Vec<u8>,
    consumed: usize,
    /// Whether the input started with a byte order mark.
    has_bom: bool,
    /// The decoder for UTF-16 input, which holds a character that is split across reads.
    utf16: Option<Decoder>,
}

/// The error message for invalid UTF-8.
pub const NO_TEXT: &str = "cannot decode the text: invalid UTF-8\nhint: save the file as UTF-8";

/// Decodes a whole file and normalizes its line endings to LF. Fails if the result exceeds twice
/// `bytes_max`.
pub fn decode(bytes: &[u8], bytes_max: u64) -> Result<String, InputError> {
    let mut decoded = Vec::with_capacity(bytes.len());
    // The limit is twice `bytes_max`, because UTF-16 text can grow by half when it is converted to
    // UTF-8.
    let limit = bytes_max.saturating_mul(2);
    let read = Utf8::new(bytes).take(limit + 1).read_to_end(&mut decoded);
    read.map_err(|error| {
        let what = match error.kind() {
            io::ErrorKind::Unsupported => format!("this is {error}"),
            _ => format!("cannot decode the text: {error}\nhint: save the file as UTF-8"),
        };
        InputError::new(0, what)
    })?;
    if decoded.len() as u64 > limit {
        let what = format!(
            "the decompressed file exceeds the limit of {} MiB",
            limit >> 20
        );
        return Err(InputError::new(0, what));
    }
    let text = String::from_utf8(decoded).map_err(|error| {
        let valid_prefix = &error.as_bytes()[..error.utf8_error().valid_up_to()];
        let line_breaks = valid_prefix.iter().filter(|byte| **byte == b'\n').count();
        InputError::new(line_breaks as u64 + 1, NO_TEXT)
    })?;
    Ok(match text.contains("\r\n") {
        true => text.replace("\r\n", "\n"),
        false => text,
    })
}

/// The text encoding of the input.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Encoding {
    Utf8,
    /// UTF-8 with CR line endings.
    Utf8WithCr,
    Utf16 {
        is_big_endian: bool,
    },
}

/// Detects the encoding from the first bytes. Also returns the length of the byte order mark, or 0
/// if there is none.
fn encoding_of(start: &[u8]) -> (Encoding, usize) {
    match start {
        [0xef, 0xbb, 0xbf, ..] => (Encoding::Utf8, 3),
        [0xff, 0xfe, ..] => (
            Encoding::Utf16 {
                is_big_endian: false,
            },
            2,
        ),
        [0xfe, 0xff, ..] => (
            Encoding::Utf16 {
                is_big_endian: true,
            },
            2,
        ),
        // An ASCII character next to a zero byte indicates UTF-16 without a byte order mark.
        [b'\t'..=b'~', 0, ..] => (
            Encoding::Utf16 {
                is_big_endian: false,
            },
            0,
        ),
        [0, b'\t'..=b'~', ..] => (
            Encoding::Utf16 {
                is_big_endian: true,
            },
            0,
        ),
        _ => (Encoding::Utf8, 0),
    }
}

impl<R: Read> Utf8<R> {
    /// Wraps `input`.
    pub fn new(input: R) -> Utf8<R> {
        Utf8 {
            input: Decompressed::new(input),
            encoding: None,
            decoded: Vec::new(),
            consumed: 0,
            has_bom: false,
            utf16: None,
        }
    }

    /// Whether the output is byte for byte the same as the input.
    pub fn is_verbatim(&mut self) -> io::Result<bool> {
        let is_plain = matches!(self.input, Decompressed::Plain(_));
        Ok(self.encoding()? == Encoding::Utf8 && !self.has_bom && is_plain)
    }

    /// Returns the encoding. The first call detects it and consumes the byte order mark.
    fn encoding(&mut self) -> io::Result<Encoding> {
        if let Some(encoding) = self.encoding {
            return Ok(encoding);
        }
        self.input.check()?;
        let (mut encoding, bom_length) = encoding_of(self.input.fill_buf()?);
        self.input.consume(bom_length);
        self.has_bom = bom_length > 0;
        if encoding == Encoding::Utf8 {
            let start = self.input.fill_buf()?;
            // A single CR at the end of the buffer may be the first half of a CRLF.
            let has = |end: u8| start.contains(&end);
            if has(b'\r') && !has(b'\n') && start.last() != Some(&b'\r')
                || start.iter().filter(|byte| **byte == b'\r').count() > 1 && !has(b'\n')
            {
                encoding = Encoding::Utf8WithCr;
            }
        }
        self.encoding = Some(encoding);
        Ok(encoding)
    }

    /// Refills the output buffer from UTF-16 input. It stays empty at the end of the input.
    fn decode_utf16(&mut self, is_big_endian: bool) -> io::Result<()> {
        let encoding = if is_big_endian { UTF_16BE } else { UTF_16LE };
        self.decoded.clear();
        self.consumed = 0;
        while self.decoded.is_empty() {
            let bytes = self.input.fill_buf()?;
            let is_last = bytes.is_empty();
            // A decoder must not be used after its last input.
            let decoder = self.utf16.take();
            let mut decoder =
                decoder.unwrap_or_else(|| encoding.new_decoder_without_bom_handling());
            let capacity = decoder.max_utf8_buffer_length_without_replacement(bytes.len());
            self.decoded
                .resize(capacity.expect("the input buffer is small"), 0);
            let (result, read, written) =
                decoder.decode_to_utf8_without_replacement(bytes, &mut self.decoded, is_last);
            self.decoded.truncate(written);
            self.input.consume(read);
            if let DecoderResult::Malformed(..) = result {
                return Err(io::Error::new(io::ErrorKind::InvalidData, "invalid UTF-16"));
            }
            if is_last {
                break;
            }
            self.utf16 = Some(decoder);
        }
        Ok(())
    }
}

/// Implements [`Read::read`] for a buffered reader.
pub(super) fn read_buffered(from: &mut impl BufRead, into: &mut [u8]) -> io::Result<usize> {
    let bytes = from.fill_buf()?;
    let count = bytes.len().min(into.len());
    into[..count].copy_from_slice(&bytes[..count]);
    from.consume(count);
    Ok(count)
}

impl<R: Read> Read for Utf8<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        read_buffered(self, into)
    }
}

impl<R: Read> BufRead for Utf8<R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        match self.encoding()? {
            Encoding::Utf8 => self.input.fill_buf(),
            Encoding::Utf8WithCr => {
                if self.consumed == self.decoded.len() {
                    let bytes = self.input.fill_buf()?;
                    let cr_to_lf = |byte: &u8| if *byte == b'\r' { b'\n' } else { *byte };
                    self.decoded = bytes.iter().map(cr_to_lf).collect();
                    self.consumed = 0;
                    let count = self.decoded.len();
                    self.input.consume(count);
                }
                Ok(&self.decoded[self.consumed..])
            }
            Encoding::Utf16 { is_big_endian } => {
                if self.consumed == self.decoded.len() {
                    self.decode_utf16(is_big_endian)?;
                }
                Ok(&self.decoded[self.consumed..])
            }
        }
    }

    fn consume(&mut self, count: usize) {
        match self.encoding {
            Some(Encoding::Utf16 { .. } | Encoding::Utf8WithCr) => self.consumed += count,
            _ => self.input.consume(count),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(bytes: &[u8]) -> io::Result<String> {
        let mut text = String::new();
        Utf8::new(bytes).read_to_string(&mut text)?;
        Ok(text)
    }

    #[test]
    fn encodings_are_detected_and_the_bom_is_removed() {
        let text = "{:value \"é 😀\"}\r\n".repeat(5_000);
        let units = || text.encode_utf16();
        let little: Vec<u8> = units().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = units().flat_map(u16::to_be_bytes).collect();
        for (bom, bytes) in [
            (&b""[..], text.as_bytes()),
            (b"\xef\xbb\xbf", text.as_bytes()),
            (b"\xff\xfe", &little),
            (b"\xfe\xff", &big),
            (b"", &little),
            (b"", &big),
        ] {
            let saved = [bom, bytes].concat();
            assert_eq!(read(&saved).expect("the text decodes"), text, "{bom:?}");
        }
        let returns = text.replace("\r\n", "\r");
        let ends = text.replace("\r\n", "\n");
        assert_eq!(read(returns.as_bytes()).expect("the text decodes"), ends);
        assert_eq!(read(b"").expect("empty input decodes"), "");
        for saved in [text.as_bytes(), returns.as_bytes(), &little] {
            assert_eq!(decode(saved, 1 << 20).expect("the text decodes"), ends);
        }
        let input_error =
            decode(b"a\nb = \"\xe9\"\n", 1 << 20).expect_err("a legacy code page is rejected");
        assert_eq!(input_error, InputError::new(2, NO_TEXT));
        assert!(read(b"\xff\xfe{").is_err() && read(b"\xff\xfe\x00\xd8").is_err());
    }
}
