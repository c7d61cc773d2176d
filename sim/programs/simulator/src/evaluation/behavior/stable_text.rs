//! Removes everything that varies between runs from a line or a path.
//!
//! One run cannot show what varies, so only words remain. A token is no word if it has a digit, or if
//! its letters look random. The values of fields and quoted words are data.

use crate::spec::programs::regex;
use regex::{Captures, Regex};
use std::sync::LazyLock;
use zabsim_types::text::short;
use zabsim_types::without_list_items;

/// The maximum number of characters of a stable line.
const LINE_CHARS_MAX: usize = 160;

/// The shortest token whose letters can tell that it is random. Abbreviations are shorter.
const RANDOM_LETTERS_MIN: usize = 5;

/// How common each pair of letters is in the words of zabsim's manual and source. The row is the first
/// letter. A digit is [`UNIFORM`] plus the binary logarithm of the pair's share relative to 1/676.
#[rustfmt::skip]
const PAIRS: [&[u8; 26]; 26] = [
    b"27882562716979070989664461", b"72327100630730630563600140", b"80638328608732943748631240",
    b"63459240831541620573643141", b"85997664543879575998566843", b"60347720800600700555500040",
    b"60108056600436511663600011", b"72138000700141710645400030", b"66877770003789960788170506",
    b"40125000100000400021420000", b"40127102600304330062300000", b"83269411902832840366641070",
    b"86238020803463670063600002", b"84888693745546743589554143", b"56774561625779670977877430",
    b"80338245702700760867603040", b"00000000000200100000600000", b"95669461806576850687764060",
    b"71729347805643672489824060", b"83649437900643750887614460", b"66656450600768470777000302",
    b"70008220700030500010000000", b"70336005600405510540000000", b"53506303500023160025020130",
    b"32304000400245340054003002", b"40006000400003400020000323",
];

/// The digit in [`PAIRS`] of a pair that is as common in words as in random letters.
const UNIFORM: u8 = b'6';

/// The words of a timestamp.
const DATES: &str =
    "Mon Tue Wed Thu Fri Sat Sun Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec AM PM";

/// The words with which the names of exceptions and other types end. Such a name may have a digit.
const TYPE_SUFFIXES: [&str; 2] = ["Error", "Exception"];

/// The keys of the fields of a structured line that are no data.
const MESSAGE_KEYS: [&str; 7] = ["level", "msg", "message", "event", "error", "err", "reason"];

/// A field of JSON or logfmt.
static FIELD: LazyLock<Regex> = LazyLock::new(|| {
    regex(r#"(?:[{,]\s*"([\w.@-]+)"\s*:\s*|\b([\w.-]+)=)("(?:[^"\\]|\\.)*"|[^\s,;)}=]+)\}?"#)
});

/// One quoted word.
static QUOTATION: LazyLock<Regex> = LazyLock::new(|| regex(r#"\B('[^\s']+'|"[^\s"]+")\B"#));

/// Keeps only the message of a structured line, and replaces each quoted word with `#`. If no known
/// key holds a message, any field may.
fn without_data(line: &str) -> String {
    let with_fields = |is_kept: &dyn Fn(&str) -> bool| {
        FIELD.replace_all(line, |field: &Captures<'_>| {
            let key = field.get(1).or(field.get(2)).map_or("", |key| key.as_str());
            match is_kept(key) {
                true => format!(" {} ", field[3].trim_matches('"')),
                false => " ".into(),
            }
        })
    };
    let mut message = with_fields(&|key| MESSAGE_KEYS.contains(&key));
    let words = message
        .split_whitespace()
        .filter(|token| token.contains(char::is_alphabetic) && !varies(token));
    // One word is only the level.
    if words.count() < 2 {
        message = with_fields(&|_| true);
    }
    QUOTATION.replace_all(&message, "#").into_owned()
}

/// Whether a sequence of ASCII letters looks random.
fn is_random(letters: &str) -> bool {
    let bytes = letters.as_bytes();
    let pairs = || bytes.windows(2).map(|pair| (pair[0], pair[1]));
    let humps = pairs().filter(|(one, next)| one.is_ascii_lowercase() && next.is_ascii_uppercase());
    let index = |letter: u8| usize::from(letter.to_ascii_lowercase() - b'a');
    let score =
        pairs().map(|(one, next)| i32::from(PAIRS[index(one)][index(next)]) - i32::from(UNIFORM));
    bytes.len() >= RANDOM_LETTERS_MIN
        && (4 * humps.count() > bytes.len()
            || 5 * score.sum::<i32>() < -2 * (bytes.len() as i32 - 1))
}

fn varies(token: &str) -> bool {
    let is_type = token.starts_with(char::is_uppercase)
        && TYPE_SUFFIXES.iter().any(|end| token.ends_with(end));
    let letters = String::from_iter(token.chars().filter(char::is_ascii_alphabetic));
    let mut words = token.split(|c: char| !c.is_ascii_alphabetic());
    !is_type
        && (token.contains(|c: char| c.is_ascii_digit())
            || DATES.split(' ').any(|word| word == token)
            || words.any(is_random)
            // Base64 has separators at random places.
            || letters.len() >= 4 * RANDOM_LETTERS_MIN && is_random(&letters))
}

/// Returns `path` with `*` for each component that varies, or that contains one of `names`.
pub(super) fn stable_path(path: &str, names: &[&str]) -> String {
    let has_name = |part: &str| names.iter().any(|name| contains_word(part, name));
    let parts = path.split('/');
    let parts = parts.map(|part| {
        if varies(part) || has_name(part) {
            "*"
        } else {
            part
        }
    });
    Vec::from_iter(parts).join("/")
}

/// Whether `text` contains `word`, with no letter or digit next to it.
pub(super) fn contains_word(text: &str, word: &str) -> bool {
    !word.is_empty()
        && text.match_indices(word).any(|(at, _)| {
            !text[..at].ends_with(char::is_alphanumeric)
                && !text[at + word.len()..].starts_with(char::is_alphanumeric)
        })
}

/// Returns `line` with `*` for each sequence of tokens that vary, and for the items of each list. A
/// path keeps only its last component, and the line loses its timestamp.
pub(super) fn stable_line(line: &str) -> String {
    let mut out = String::new();
    let line = without_list_items(&without_data(line));
    let is_token = |c: char| c.is_alphanumeric() || "-_/+#".contains(c);
    let mut is_in_path = false;
    for piece in line.split_inclusive(|c| !is_token(c)) {
        let (mut token, mut delimiter) =
            piece.split_at(piece.trim_end_matches(|c| !is_token(c)).len());
        if token.starts_with('/') || is_in_path && token.contains('/') {
            // A period in a directory's name has divided the path.
            if is_in_path {
                out.truncate(out.rfind([' ', '\'', '"', '=', '(']).map_or(0, |at| at + 1));
            }
            (token, is_in_path) = (token.rsplit('/').next().unwrap_or(token), true);
        }
        is_in_path &= delimiter == ".";
        if token.contains('#') || varies(token) {
            let before = out.trim_end_matches(|c: char| !c.is_alphanumeric() && c != '*');
            out.truncate(before.strip_suffix('*').map_or(out.len(), str::len));
            token = "*";
        }
        // The padding of Base64 depends on the length.
        if delimiter == "=" && (token == "*" || token.is_empty() && out.ends_with('*')) {
            delimiter = "";
        }
        out.extend([token, delimiter]);
    }
    let start = out.trim_start_matches(|c: char| !c.is_alphanumeric());
    let text = Vec::from_iter(without_unmatched_brackets(start).split_whitespace()).join(" ");
    short(text, LINE_CHARS_MAX)
}

/// Removes each closing bracket whose opening one was removed with a varying token.
fn without_unmatched_brackets(text: &str) -> String {
    let mut depth = 0_usize;
    let kept = text.chars().filter(|letter| {
        let is_unmatched = ")]".contains(*letter) && depth == 0;
        depth = match letter {
            '(' | '[' => depth + 1,
            ')' | ']' => depth.saturating_sub(1),
            _ => depth,
        };
        !is_unmatched
    });
    kept.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_words_remain() {
        for (line, expected) in [
            (
                "2027-01-04 18:40:05,123 ERROR lost job 17",
                "ERROR lost job *",
            ),
            (
                "Mon Jan 4 3:00 PM error: damaged checkpoint",
                "error: damaged checkpoint",
            ),
            (
                "cat: /tmp/tmp.XkDjfhSwqA/settings: No such file",
                "cat: settings: No such file",
            ),
            (
                "request a-Zq_kWpXbvRtyUioPsdfG timed out",
                "request * timed out",
            ),
            (
                "request q+Zk/WpXbvRtyUioPsd== timed out",
                "request * timed out",
            ),
            ("took job yqwzcamy", "took job *"),
            ("lost 1, 2, 3 of ['a', 'b']", "lost * of [*]"),
            (
                "Utf8Error in getChildren of zookeeper",
                "Utf8Error in getChildren of zookeeper",
            ),
            (
                r#"{"time":"1","level":"ERROR","msg":"lost it","user":"ann"}"#,
                "ERROR lost it",
            ),
            (r#"level=error msg="lost it" user=ann"#, "error lost it"),
            (
                r#"{"severity":"FATAL","text":"cache is cold","id":"a7"}"#,
                "FATAL cache is cold *",
            ),
            ("can't bill 'ann', and won't", "can't bill *, and won't"),
            ("[Errno 2] No such file (a)", "Errno * No such file (a)"),
            ("état perdu", "état perdu"),
        ] {
            assert_eq!(stable_line(line), expected);
        }
    }

    #[test]
    fn a_path_hides_numbers_and_names() {
        assert_eq!(
            stable_path("/jobs/qzkxwv/part-1/state", &[]),
            "/jobs/*/*/state"
        );
        assert_eq!(stable_path("/orders/lock-order", &["order"]), "/orders/*");
    }
}
