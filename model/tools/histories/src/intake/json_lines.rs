//! Restores JSON Lines that were saved as one array (`jq -s`) or pretty-printed (`jq .`).
//!
//! Each object is emitted on the line where it started, so error messages have the right line
//! number. Objects that shared a line are put on separate lines. A file that is already JSON Lines
//! passes through unchanged.
//!
//! A malformed object does not affect its neighbors, because two rules end an object even if its
//! closing brace is missing. An object with content on its first line ends with that line. A
//! pretty-printed object ends where another object starts at the same or a smaller indentation.

use std::borrow::Cow;
use std::io::{self, BufRead, Read};

/// A reader adapter that yields one JSON object per line.
pub struct JsonLines<R> {
    input: R,
    /// Whether the input needs reformatting. `None` before the first read.
    is_changed: Option<bool>,
    /// Reformatted output, of which the caller has read `consumed` bytes.
    lines: Vec<u8>,
    consumed: usize,
    /// The current nesting depth, not counting the outer array.
    depth: u32,
    /// Whether the opening bracket of the outer array has been read.
    in_outer_array: bool,
    in_string: bool,
    /// Whether the previous byte was a backslash that escapes the next byte of a string.
    is_escaped: bool,
    /// Whether the current object spans several lines. `None` until that is known.
    is_multiline: Option<bool>,
    /// The indentation of the current object, in bytes.
    object_indent: usize,
    /// The indentation of the current line so far, or `None` after its first non-blank byte.
    indent: Option<usize>,
    /// The number of line breaks inside the current object, which are emitted after it.
    deferred_newlines: usize,
    /// Whether the current output line already has an object.
    has_object: bool,
}

/// Whether a line is text that may surround the JSON: a blank line, a comment (`//` or `#`) or a
/// Markdown code fence.
pub fn is_surrounding_text(line: &[u8]) -> bool {
    let line = line.trim_ascii();
    line.is_empty()
        || [&b"//"[..], b"#", b"```"]
            .iter()
            .any(|mark| line.starts_with(mark))
}

/// Blanks out comments and code fences, preserving line numbers.
pub(super) fn blank_out_comments(text: &str) -> Cow<'_, str> {
    let is_kept = |line: &str| line.trim().is_empty() || !is_surrounding_text(line.as_bytes());
    if text.lines().all(is_kept) {
        return Cow::Borrowed(text);
    }
    let lines = text
        .lines()
        .map(|line| if is_kept(line) { line } else { "" });
    Cow::Owned(lines.collect::<Vec<_>>().join("\n"))
}

/// Whether a file that starts with these bytes is an array or pretty-printed.
fn needs_reformatting(start: &[u8]) -> bool {
    match start.trim_ascii_start() {
        [b'[', ..] => true,
        [b'{', rest @ ..] => {
            let mut rest = rest.iter().filter(|byte| !b" \t\r".contains(byte));
            rest.next() == Some(&b'\n')
        }
        _ => false,
    }
}

impl<R: BufRead> JsonLines<R> {
    /// Wraps `input`.
    pub fn new(input: R) -> JsonLines<R> {
        JsonLines {
            input,
            is_changed: None,
            lines: Vec::new(),
            consumed: 0,
            depth: 0,
            in_outer_array: false,
            in_string: false,
            is_escaped: false,
            is_multiline: None,
            object_indent: 0,
            indent: Some(0),
            deferred_newlines: 0,
            has_object: false,
        }
    }

    /// Whether the input needs reformatting.
    pub fn is_changed(&mut self) -> io::Result<bool> {
        if let Some(is_changed) = self.is_changed {
            return Ok(is_changed);
        }
        let is_changed = needs_reformatting(self.input.fill_buf()?);
        self.is_changed = Some(is_changed);
        Ok(is_changed)
    }

    /// The underlying reader.
    pub fn get_mut(&mut self) -> &mut R {
        &mut self.input
    }

    /// Ends the current object, and emits the line breaks that were deferred while it was open.
    fn end_object(&mut self) {
        self.depth = 0;
        self.in_string = false;
        self.is_escaped = false;
        self.has_object = self.deferred_newlines == 0;
        (self.lines).extend(std::iter::repeat_n(b'\n', self.deferred_newlines));
        self.deferred_newlines = 0;
    }

    /// Starts an object whose opening bracket is `byte`, on an output line that has no other
    /// object.
    fn begin_object(&mut self, byte: u8) {
        if self.has_object {
            self.lines.push(b'\n');
        }
        self.has_object = true;
        self.depth = 1;
        self.is_multiline = None;
        self.object_indent = self.indent.unwrap_or(0);
        self.lines.push(byte);
    }

    /// Handles a line break in the input. Inside an object, emits a space and defers the line
    /// break.
    fn end_line(&mut self) {
        self.indent = Some(0);
        if self.depth == 0 {
            self.lines.push(b'\n');
            self.has_object = false;
            return;
        }
        self.deferred_newlines += 1;
        self.lines.push(b' ');
        // A JSON string cannot span lines.
        self.in_string = false;
        match self.is_multiline {
            Some(true) => {}
            Some(false) => self.end_object(),
            None => self.is_multiline = Some(true),
        }
    }

    /// Reformats one byte of input.
    fn push(&mut self, byte: u8) {
        match byte {
            b'\n' => return self.end_line(),
            b' ' | b'\t' | b'\r' => {
                self.indent = self.indent.map(|indent| indent + 1);
                self.lines.push(byte);
                return;
            }
            _ => {}
        }
        if self.depth == 0 {
            match byte {
                b'[' if !self.in_outer_array => {
                    self.in_outer_array = true;
                    self.lines.push(b' ');
                }
                b'{' | b'[' => self.begin_object(byte),
                b',' | b']' => self.lines.push(b' '),
                other => self.lines.push(other),
            }
            self.indent = None;
            return;
        }
        let starts_next_object = |indent: usize| byte == b'{' && indent <= self.object_indent;
        if self.indent.is_some_and(starts_next_object) && self.is_multiline == Some(true) {
            self.end_object();
            self.begin_object(byte);
            self.indent = None;
            return;
        }
        self.indent = None;
        self.is_multiline.get_or_insert(false);
        self.lines.push(byte);
        match byte {
            _ if self.is_escaped => self.is_escaped = false,
            b'\\' if self.in_string => self.is_escaped = true,
            b'"' => self.in_string = !self.in_string,
            b'{' | b'[' if !self.in_string => self.depth += 1,
            b'}' | b']' if !self.in_string => {
                self.depth -= 1;
                if self.depth == 0 {
                    self.end_object();
                }
            }
            _ => {}
        }
    }

    /// Refills the output buffer, which stays empty at the end of the input.
    fn refill(&mut self) -> io::Result<()> {
        self.lines.clear();
        self.consumed = 0;
        while self.lines.is_empty() {
            let bytes = self.input.fill_buf()?.to_vec();
            if bytes.is_empty() {
                return Ok(());
            }
            self.input.consume(bytes.len());
            bytes.into_iter().for_each(|byte| self.push(byte));
        }
        Ok(())
    }
}

impl<R: BufRead> Read for JsonLines<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let count = self.fill_buf()?.read(into)?;
        self.consume(count);
        Ok(count)
    }
}

impl<R: BufRead> BufRead for JsonLines<R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if !self.is_changed()? {
            return self.input.fill_buf();
        }
        if self.consumed == self.lines.len() {
            self.refill()?;
        }
        Ok(&self.lines[self.consumed..])
    }

    fn consume(&mut self, count: usize) {
        match self.is_changed {
            Some(true) => self.consumed += count,
            _ => self.input.consume(count),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Value;

    /// The non-empty output lines with their numbers.
    fn lines(text: &str) -> Vec<(usize, String)> {
        let lines = JsonLines::new(text.as_bytes()).lines();
        let lines = (1..).zip(lines.map(|line| line.expect("the input is text").trim().to_owned()));
        lines.filter(|(_, line)| !line.is_empty()).collect()
    }

    /// The numbers of the non-empty output lines.
    fn numbers(text: &str) -> Vec<usize> {
        lines(text).into_iter().map(|(number, _)| number).collect()
    }

    #[test]
    fn every_form_has_the_same_objects() {
        let objects = [
            serde_json::json!({"run": {"a": [1, [2], {}], "text": "}\\\" ] {\n"}}),
            serde_json::json!({"run": {}}),
            serde_json::json!({"b": null}),
        ];
        let [a, b, c] = &objects;
        let pretty =
            |value: &Value| serde_json::to_string_pretty(value).expect("JSON conversion succeeds");
        let list = serde_json::to_string_pretty(&objects).expect("JSON conversion succeeds");
        for text in [
            format!("{a}\n{b}\n{c}\n"),
            format!("[{a},{b},{c}]"),
            format!("[\n{a},\n{b},\n{c}\n]\n"),
            format!("\n[{a}\n,{b}\n,{c}]\r\n"),
            format!("{}\n{}\n{}\n", pretty(a), pretty(b), pretty(c)),
            list.clone(),
            list.replace('\n', "\r\n"),
        ] {
            let found = lines(&text).into_iter();
            let found = found
                .map(|(_, line)| serde_json::from_str(&line).expect("JSON conversion succeeds"));
            assert_eq!(found.collect::<Vec<Value>>(), objects, "{text}");
        }
    }

    #[test]
    fn an_object_keeps_its_line() {
        assert_eq!(numbers("[\n{\"a\":1},\n\n{\"b\":2}\n]"), [2, 4]);
        assert_eq!(
            numbers("[\n  {\n    \"a\": 1\n  },\n  {\n    \"b\": 2\n  }\n]"),
            [2, 5]
        );
        assert_eq!(numbers("{\n \"a\": 1\n}\n{\n \"b\": 2\n}\n"), [1, 4]);
        let nested = "[{\n  \"a\": [\n    {\n    }\n  ]\n}, {\n  \"b\": 2\n}]";
        assert_eq!(numbers(nested), [1, 6]);
        assert_eq!(numbers("[{\"a\":1},{\"b\":2}]"), [1, 2]);
    }

    #[test]
    fn a_malformed_object_leaves_the_others_intact() {
        let compact = "[\n{\"a\":[1]},\n{\"b\":[2]},\n{\"c\":[3]}\n]";
        let spread = "[\n  {\n    \"a\": [{}]\n  },\n  {\n    \"b\": \"2\"\n  },\n  {\n    \"c\": [\n      {\n      }\n    ]\n  }\n]";
        for (text, damaged) in [
            (compact.replace("2]}", "2]"), 3),
            (compact.replace("\"b\"", "\"b"), 3),
            (spread.replace("\"2\"\n  }", "\"2\"\n"), 5),
            (spread.replace("\"2\"", "\"2"), 5),
            (spread.replace("\"2\"", "[2"), 5),
        ] {
            let found = lines(&text);
            let bad = found
                .iter()
                .filter(|(_, line)| serde_json::from_str::<Value>(line).is_err());
            let bad: Vec<usize> = bad.map(|(number, _)| *number).collect();
            assert_eq!((found.len(), bad), (3, vec![damaged]), "{text}");
        }
    }
}
