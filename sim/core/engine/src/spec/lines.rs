//! Normalizes the lines that programs print.

use std::borrow::Cow;
use std::ops::RangeInclusive;

const ESCAPE: u8 = 0x1b;
const BELL: u8 = 0x07;
/// Shift out and shift in, which select a character set.
const SHIFTS: [u8; 2] = [0x0e, 0x0f];
/// The UTF-8 encoding of U+009B, which starts a control sequence like `ESC [`.
const SINGLE_INTRODUCER: [u8; 2] = [0xc2, 0x9b];

/// Returns a printed line without colors, and with spaces for its tabs.
pub fn readable_line(line: &str) -> String {
    zabsim_types::visible::expand_tabs(&without_escapes(line))
}

/// Whether a line of stdout is a test framework's report to the driver, and not the program's own.
pub fn is_progress_report(line: &str) -> bool {
    matches!(line, "zabsim: test started" | "zabsim: test returned")
}

/// Returns a line as patterns see it: without escape sequences or a final carriage return.
pub fn plain_line(line: &str) -> Cow<'_, str> {
    match without_escapes(line) {
        Cow::Borrowed(line) => line.trim_end_matches('\r').into(),
        Cow::Owned(line) => line.trim_end_matches('\r').to_string().into(),
    }
}

/// Removes ANSI escape sequences (ECMA-48) from a line, and the byte order mark at its start.
pub fn without_escapes(line: &str) -> Cow<'_, str> {
    let bytes = line.as_bytes();
    if line.is_ascii() && memchr::memchr3(ESCAPE, SHIFTS[0], SHIFTS[1], bytes).is_none() {
        return Cow::Borrowed(line);
    }
    let mut plain = String::new();
    let mut kept_from = line.len() - line.strip_prefix('\u{feff}').unwrap_or(line).len();
    let mut position = kept_from;
    while position < line.len() {
        match after_sequence(&bytes[position..]) {
            Some(rest) => {
                plain += &line[kept_from..position];
                position = line.len() - rest.len();
                kept_from = position;
            }
            None => position += 1,
        }
    }
    match kept_from {
        0 => Cow::Borrowed(line),
        _ => Cow::Owned(plain + &line[kept_from..]),
    }
}

/// Returns what follows the escape sequence at the start of `bytes`, or `None` if there is none.
fn after_sequence(bytes: &[u8]) -> Option<&[u8]> {
    let (first, rest) = bytes.split_first()?;
    if *first != ESCAPE {
        let control = || after_control_sequence(bytes.strip_prefix(&SINGLE_INTRODUCER)?);
        return SHIFTS.contains(first).then_some(rest).or_else(control);
    }
    let long = match rest.split_first()? {
        (b'[', parameters) => after_control_sequence(parameters),
        (b']' | b'P' | b'X' | b'^' | b'_', text) => after_control_string(text),
        _ => None,
    };
    // Character set selection, which `tput sgr0` emits, and other short sequences.
    long.or_else(|| after_final_byte(rest, b'0'..=b'~'))
}

/// Skips the parameters and the end of a control sequence, such as a color.
fn after_control_sequence(bytes: &[u8]) -> Option<&[u8]> {
    after_final_byte(skip(bytes, b'0'..=b'?'), b'@'..=b'~')
}

/// Skips the text and the terminator of a control string, such as a hyperlink or a window title.
fn after_control_string(bytes: &[u8]) -> Option<&[u8]> {
    match &bytes[memchr::memchr2(BELL, ESCAPE, bytes)?..] {
        [BELL, rest @ ..] | [ESCAPE, b'\\', rest @ ..] => Some(rest),
        _ => None,
    }
}

/// Skips any intermediate bytes, and one byte that must be in `finals`.
fn after_final_byte(bytes: &[u8], finals: RangeInclusive<u8>) -> Option<&[u8]> {
    let (last, rest) = skip(bytes, b' '..=b'/').split_first()?;
    finals.contains(last).then_some(rest)
}

fn skip(bytes: &[u8], skipped: RangeInclusive<u8>) -> &[u8] {
    &bytes[bytes
        .iter()
        .take_while(|byte| skipped.contains(byte))
        .count()..]
}
