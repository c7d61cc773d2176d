//! Normalizes free text for a *fingerprint*, the seed-independent identity of a failure. Removes
//! the parts that vary between runs: numbers, zxids, paths, times, data, and the names of servers
//! and clients.
//!
//! The normalization applies to the text of panics and of lower-layer errors, and to the message of
//! a violation that has no `Cause`. Stored fingerprints depend on every rule here.

/// The part of a fingerprint that comes from the message of `check`: the first clause, with
/// placeholders for its variable parts. For a stuck run, the per-server details after the colon are
/// dropped too, because they differ in every run.
pub(crate) fn shape(check: &str, message: &str) -> String {
    let words = generalized(message);
    let end = match check {
        "liveness" => words.find([':', ';']),
        _ => words.find(';'),
    };
    mismatch_shape(words[..end.unwrap_or(words.len())].trim_end())
}

/// Reduces a message about a mismatch with the reference model to the kinds of the expected and
/// observed results. The differing fields are dropped, because they depend on the last write to the
/// node and thus on the seed.
fn mismatch_shape(words: &str) -> String {
    let (model, found) = ("the model says ", ", but it was ");
    let parts = words
        .split_once(model)
        .and_then(|(head, rest)| Some((head, rest.split_once(found)?)));
    match parts {
        Some((head, (expected, observed))) => {
            let (expected, observed) = (result_kind(expected), result_kind(observed));
            format!("{head}{model}{expected}{found}{observed}")
        }
        None => words.to_string(),
    }
}

/// The kind of a result: an error's name, children, or a node.
fn result_kind(answer: &str) -> &str {
    let first = answer.split([' ', ',']).next().unwrap_or(answer);
    match first {
        "children" => first,
        _ if first.starts_with(char::is_uppercase) => first,
        _ => "a node",
    }
}

/// Replaces each variable part of a message with a placeholder.
pub(crate) fn generalized(message: &str) -> String {
    let mut words: Vec<String> = Vec::new();
    let mut word = String::new();
    let mut rest = message;
    while let Some(c) = rest.chars().next() {
        let taken = match c {
            '"' => replace_quoted(rest, &mut word),
            '(' | '[' | '{' | '⟨' => replace_bracketed(rest, c, &mut word),
            '/' if word.chars().all(|c| !c.is_alphanumeric()) => {
                word.push_str("/…");
                rest.find(|c: char| c.is_whitespace() || ",;:'\")]}".contains(c))
                    .unwrap_or(rest.len())
            }
            c if c.is_whitespace() => {
                push_word(&mut words, &mut word);
                c.len_utf8()
            }
            c if c.is_alphanumeric() => {
                let end = rest.find(|c: char| !c.is_alphanumeric() && !"._-".contains(c));
                let name = rest[..end.unwrap_or(rest.len())].trim_end_matches(['.', '-']);
                word.push_str(&generalize_name(name));
                name.len()
            }
            c => {
                word.push(c);
                c.len_utf8()
            }
        };
        rest = &rest[taken..];
    }
    push_word(&mut words, &mut word);
    words.join(" ")
}

/// Appends a finished word. Collapses repeated placeholders, as in a list of servers, and merges a
/// number and its unit into a time.
fn push_word(words: &mut Vec<String>, word: &mut String) {
    if word.is_empty() {
        return;
    }
    let bare = |word: &str| word.trim_end_matches([',', ':', ';']).to_string();
    let unit = ["us", "µs", "ms", "s", "min", "h"].contains(&bare(word).as_str());
    match words.last_mut() {
        Some(number) if unit && number == NUMBER => *number = word.replacen(&bare(word), TIME, 1),
        Some(last) if is_placeholder(&bare(word)) && bare(last) == bare(word) => {
            last.clone_from(word)
        }
        _ => words.push(word.clone()),
    }
    word.clear();
}

/// The placeholder for a number. The constants below are the placeholders for other variable parts.
const NUMBER: &str = "#";
const TIME: &str = "TIME";
const ZXID: &str = "ZXID";
const SERVER: &str = "SERVER";
const CLIENT: &str = "CLIENT";

fn is_placeholder(word: &str) -> bool {
    [NUMBER, TIME, ZXID, SERVER, CLIENT, "/…", "\"…\""].contains(&word)
}

/// Appends a placeholder to `word` for the quoted text at the start of `rest`. Returns the length
/// of the quoted text in bytes.
fn replace_quoted(rest: &str, word: &mut String) -> usize {
    word.push_str("\"…\"");
    rest[1..].find('"').map_or(rest.len(), |end| end + 2)
}

/// Appends a placeholder to `word` for the bracketed text at the start of `rest`, including nested
/// brackets. Returns the length of that text in bytes.
///
/// Two kinds of parenthesized text are kept as they are. One is a single word, as in
/// `Err(BadVersion)`. The other is a source location, which may be the only difference between two
/// panics.
fn replace_bracketed(rest: &str, open: char, word: &mut String) -> usize {
    let close = match open {
        '(' => ')',
        '[' => ']',
        '{' => '}',
        _ => '⟩',
    };
    let mut depth = 0;
    let mut length = rest.len();
    for (at, c) in rest.char_indices() {
        depth += i32::from(c == open);
        depth -= i32::from(c == close);
        if depth == 0 {
            length = at + c.len_utf8();
            break;
        }
    }
    let inside = &rest[..length];
    match open {
        '⟨' => word.push_str(ZXID),
        '(' if inside.contains(".rs:") || is_word(inside) => word.push_str(inside),
        _ => word.extend([open, '…', close]),
    }
    length
}

/// Whether the parentheses contain a single word, such as the name of a message or error.
fn is_word(bracketed: &str) -> bool {
    let inside = bracketed
        .strip_prefix('(')
        .and_then(|text| text.strip_suffix(')'));
    inside.is_some_and(|word| !word.is_empty() && word.bytes().all(|b| b.is_ascii_alphabetic()))
}

/// Replaces a server, client, number or time with a placeholder, and removes the digits from other
/// names.
fn generalize_name(name: &str) -> String {
    let digits = |text: &str| !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
    let number = |text: &str| text.starts_with(|c: char| c.is_ascii_digit());
    if name.strip_prefix('s').is_some_and(digits) {
        return SERVER.into();
    }
    if name.strip_prefix('c').is_some_and(digits) {
        return CLIENT.into();
    }
    if is_hexadecimal(name) {
        return NUMBER.into();
    }
    if number(name) {
        let figures = name.trim_end_matches(['m', 'µ', 'u', 's', 'h', 'i', 'n']);
        let is_time = figures.len() < name.len() && !name.starts_with("0x");
        return if is_time { TIME } else { NUMBER }.into();
    }
    if let Some((first, rest)) = name.split_once('.')
        && rest.contains(|c: char| c.is_ascii_digit())
    {
        return format!("{first}.{NUMBER}");
    }
    let mut common = String::new();
    for c in name.chars() {
        match c.is_ascii_digit() {
            true if common.ends_with(NUMBER) => {}
            true => common.push_str(NUMBER),
            false => common.push(c),
        }
    }
    common
}

/// Whether `name` looks like a digest: at least eight hexadecimal digits. No ordinary word matches
/// that.
fn is_hexadecimal(name: &str) -> bool {
    let digit = |b: u8| b.is_ascii_digit() || (b'a'..=b'f').contains(&b);
    name.len() >= 8 && name.bytes().all(digit)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_shape_omits_what_varies_between_runs() {
        for (one, other, common) in [
            (
                "s2 acknowledges ⟨1,4⟩ while its log is durable up to ⟨1,3⟩ only",
                "s5 acknowledges ⟨12,407⟩ while its log is durable up to ⟨11,1⟩ only",
                "SERVER acknowledges ZXID while its log is durable up to ZXID only",
            ),
            (
                "s1 has established epoch 3, with ACK(NEWLEADER) of s1, s2, which is no quorum",
                "s3 has established epoch 4, with ACK(NEWLEADER) of s3, which is no quorum",
                "SERVER has established epoch #, with ACK(NEWLEADER) of SERVER, which is no quorum",
            ),
            (
                "s1's log.0.1000000cf holds ⟨1,2⟩ in other bytes than were appended, or cut off before",
                "s4's log.2.300000001 holds ⟨3,9⟩ in other bytes than were appended, or cut off before",
                "SERVER's log.# holds ZXID in other bytes than were appended, or cut off before",
            ),
            (
                "client 4 read /mixed/k1 = \"3.12\" at 12.345s, 900 ms after [1, 2]",
                "client 11 read /a = \"\" at 0.345s, 1.5 s after [1]",
                "client # read /… = \"…\" at TIME, TIME after […]",
            ),
            (
                "session 0x100000000000001 reads Some(Stat { czxid: ⟨1,2⟩, version: 3 }); it had seen s1",
                "session 0x200000000000004 reads Some(Stat { czxid: ⟨2,2⟩ }); nothing",
                "session # reads Some(…)",
            ),
            (
                "s2's state at ⟨1,2⟩ has the digest bb3b14cc51e20b7d, s1's had 03ab14cc51e20b7d",
                "s3's state at ⟨4,7⟩ has the digest 11e5a4cc51e20b7d, s2's had deadbeefdeadbeef",
                "SERVER's state at ZXID has the digest #, SERVER's had #",
            ),
            (
                "call 7 of client 1 ({ get = \"/a\" }) at ⟨1,2⟩: the model says data 0x73, mzxid ⟨1,2⟩, mtime 7, but it was data 0x74, mzxid ⟨1,1⟩, mtime 6",
                "call 9 of client 4 ({ get = \"/b\" }) at ⟨1,5⟩: the model says data \"2.16\", version 26, but it was data \"2.15\", version 25",
                "call # of client # (…) at ZXID: the model says a node, but it was a node",
            ),
        ] {
            assert_eq!(shape("a-check", one), common);
            assert_eq!(shape("a-check", other), common);
        }
    }

    #[test]
    fn the_shape_keeps_what_was_violated() {
        let one = shape("a-check", "s2 acknowledges ⟨1,4⟩, which is not in its log");
        let other = shape(
            "a-check",
            "s2 acknowledges ⟨1,4⟩ while its log is durable up to ⟨1,3⟩ only",
        );
        assert_ne!(one, other);
        let (one, other) = ("is Err(NoNode), not Ok(…)", "is Err(BadVersion), not Ok(…)");
        assert_ne!(shape("a-check", one), shape("a-check", other));
        let mismatch_shape =
            |answers| shape("a-check", &format!("call 7: the model says {answers}"));
        let gone = mismatch_shape("NoNode, but it was \"x\", version 0");
        assert_eq!(gone, "call #: the model says NoNode, but it was a node");
        let children = mismatch_shape("children [\"a\"], but it was children []");
        assert_ne!(
            children,
            mismatch_shape("\"x\", version 1, but it was \"y\", version 0")
        );
        let here = shape("panic", "index 3 of 3 (sim/core/zab/src/log.rs:71)");
        let there = shape("panic", "index 4 of 4 (sim/core/zab/src/log.rs:90)");
        assert_eq!(here, "index # of # (sim/core/zab/src/log.rs:71)");
        assert_ne!(here, there);
    }

    #[test]
    fn the_shape_of_a_stuck_run_omits_per_server_details() {
        let stuck = |rest: &str| {
            let prefix = "no leader is established, 33.0 s after the world healed, although a quorum of the voters is up";
            shape("liveness", &format!("{prefix} {rest}"))
        };
        let one = stuck("(3 of 3: s1 s2 s3); s1 waits for votes; s2 waits for votes");
        let other = stuck("(2 of 3: s1 s2); s3 is down");
        assert_eq!(one, other);
        assert!(one.ends_with("of the voters is up (…)"), "{one}");
    }

    #[test]
    fn truncated_messages_do_not_panic() {
        for message in [
            "", "\"open", "(open", "⟨1,", "/", "s", "[(]", "é 5", "a – b",
        ] {
            let _ = shape("a-check", message);
        }
    }
}
