//! Reads text files as UTF-8. They may be compressed with gzip, and a byte order mark may declare
//! UTF-16. Any other encoding causes an error where the text is parsed.

use super::compression::Decompressed;
use super::error::InputError;
use encoding_rs_io::{DecodeReaderBytes, DecodeReaderBytesBuilder};
use std::io::{self, BufReader, Chain, Cursor, Read};

/// The reader that [`utf8`] returns.
pub type Utf8<R> = BufReader<Chain<Cursor<Vec<u8>>, DecodeReaderBytes<Decompressed<R>, Vec<u8>>>>;

const BUFFER_BYTES: usize = 1 << 16;

/// Opens `input` as UTF-8 without a byte order mark. Fails with [`io::ErrorKind::Unsupported`] and
/// the name of the format if it is not text.
pub fn utf8<R: Read>(input: R) -> io::Result<Utf8<R>> {
    let mut input = Decompressed::new(input);
    input.check()?;
    let mut decoder = DecodeReaderBytesBuilder::new();
    let mut decoded = decoder.utf8_passthru(true).strip_bom(true).build(input);
    // Callers recognize a format by the first buffer, but the decoder returns three bytes at first.
    let mut start = vec![0; BUFFER_BYTES];
    let first = decoded.read(&mut start)?;
    let second = decoded.read(&mut start[first..])?;
    start.truncate(first + second);
    Ok(BufReader::with_capacity(
        BUFFER_BYTES,
        Cursor::new(start).chain(decoded),
    ))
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
    let read = utf8(bytes).and_then(|text| text.take(limit + 1).read_to_end(&mut decoded));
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

/// Implements [`Read::read`] for a buffered reader.
pub(super) fn read_buffered(from: &mut impl io::BufRead, into: &mut [u8]) -> io::Result<usize> {
    let bytes = from.fill_buf()?;
    let count = bytes.len().min(into.len());
    into[..count].copy_from_slice(&bytes[..count]);
    from.consume(count);
    Ok(count)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_byte_order_mark_selects_the_encoding_and_other_forms_are_named() {
        let text = "{:value \"é 😀\"}\r\n".repeat(5_000);
        let units = || text.encode_utf16();
        let little: Vec<u8> = units().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = units().flat_map(u16::to_be_bytes).collect();
        for (mark, bytes) in [
            (&b""[..], text.as_bytes()),
            (b"\xef\xbb\xbf", text.as_bytes()),
            (b"\xff\xfe", &little),
            (b"\xfe\xff", &big),
        ] {
            let decoded = decode(&[mark, bytes].concat(), 1 << 20);
            assert_eq!(decoded, Ok(text.replace("\r\n", "\n")), "{mark:?}");
        }
        assert_eq!(decode(b"\xff\xfea\0\x0d\x01b\0", 9), Ok("ačb".into()));
        assert_eq!(decode(b"", 1), Ok(String::new()));
        for (saved, cause) in [
            (&little[..], "UTF-16 without a byte order mark"),
            (&big, "UTF-16 without a byte order mark"),
            (b"a = 1\rb = 2\r", "only a carriage return"),
            (b"a\nb = \"\xe9\"\n", "line 2: cannot decode the text"),
        ] {
            let error = decode(saved, 1 << 20).expect_err(cause).to_string();
            assert!(error.contains(cause) && error.contains("hint: "), "{error}");
        }
    }
}
