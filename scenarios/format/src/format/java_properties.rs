//! Parses the syntax of Java's properties files, which a `zoo.cfg` uses.
//!
//! Source: the specification of `java.util.Properties.load`.

use std::collections::BTreeMap;
use zabsim_types::{Error, error};

/// Each key's line number and value.
pub(super) type Properties = BTreeMap<String, (usize, String)>;

/// The only characters that the syntax treats as white space.
const SPACES: [char; 3] = [' ', '\t', '\x0c'];

/// Returns the last value of each key. Like ZooKeeper, trims the keys and values.
pub(super) fn parse(text: &str) -> Result<Properties, Error> {
    let (mut found, text) = (Properties::new(), text.replace("\r\n", "\n"));
    let lines = text.split(['\n', '\r']);
    let mut lines = (1..).zip(lines.map(|line| line.trim_start_matches(SPACES)));
    while let Some((number, mut part)) = lines.next() {
        // A backslash alone continues an empty line, so the next line can still be a comment.
        if part.is_empty() || part == "\\" || part.starts_with(['#', '!']) {
            continue;
        }
        let mut line = String::new();
        while (part.len() - part.trim_end_matches('\\').len()) % 2 == 1 {
            line += &part[..part.len() - 1];
            part = lines.next().map_or("", |(_, next)| next);
        }
        line += part;
        let (key, value) = split(&line);
        let (key, value) = unescape(key).zip(unescape(value)).ok_or_else(|| {
            error!("line {number}: invalid \\u escape").hint("write a backslash as \\\\")
        })?;
        found.insert(key, (number, value));
    }
    Ok(found)
}

/// Splits a line at its first separator that is not escaped.
fn split(line: &str) -> (&str, &str) {
    let mut is_escaped = false;
    let end = line.find(|next: char| {
        let is_separator = !is_escaped && (matches!(next, '=' | ':') || SPACES.contains(&next));
        is_escaped = !is_escaped && next == '\\';
        is_separator
    });
    let (key, rest) = line.split_at(end.unwrap_or(line.len()));
    let rest = rest.trim_start_matches(SPACES);
    (key, rest.strip_prefix(['=', ':']).unwrap_or(rest))
}

/// Replaces the escapes, and trims the result. Returns `None` if a `\u` lacks four hex digits.
fn unescape(text: &str) -> Option<String> {
    let (mut units, mut rest) = (Vec::new(), text.chars());
    while let Some(next) = rest.next() {
        let plain = match (next == '\\').then(|| rest.next()).flatten() {
            None => next,
            Some('u') => {
                let mut digits = (0..4).map(|_| rest.next()?.to_digit(16));
                units.push(digits.try_fold(0, |unit, digit| Some(unit << 4 | digit? as u16))?);
                continue;
            }
            Some('t') => '\t',
            Some('n') => '\n',
            Some('r') => '\r',
            Some('f') => '\x0c',
            Some(other) => other,
        };
        units.extend_from_slice(plain.encode_utf16(&mut [0; 2]));
    }
    let text = String::from_utf16_lossy(&units);
    Some(text.trim_matches(|it| it <= ' ').to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_read_as_java_reads_them() {
        for (text, expected) in [
            ("a=1\ra : 2\r\nb\x0c3 \nc", "a=2|b=3|c="),
            ("a = = 1\nb 1 # one", "a== 1|b=1 # one"),
            ("# a\\\nb=1\n ! c=2", "b=1"),
            ("a=1\\\n  #2\\\n\nb=3\\", "a=1#2|b=3"),
            ("a=1\\ \nb=2", "a=1|b=2"),
            ("a=c:\\\\\nb=\\\\\\\nc=1", "a=c:\\|b=\\c=1"),
            ("\\\n#a=1\nb\\:c\\ d=\\u0032\\:\\t", "b:c d=2:"),
            ("\u{a0}a=1\u{a0}", "\u{a0}a=1\u{a0}"),
        ] {
            let found = parse(text).expect(text).into_iter();
            let found = Vec::from_iter(found.map(|(key, (_, value))| format!("{key}={value}")));
            assert_eq!(found.join("|"), expected, "{text:?}");
        }
        let error = parse("\ndataDir=c:\\users").expect_err("an invalid escape");
        assert!(
            error.to_string().starts_with("line 2: invalid \\u"),
            "{error}"
        );
    }
}
