//! Recognizes text that looks like a credential. The scanner is written by hand, because the core
//! depends on no regex crate.

use super::Span;
use super::names::{Kind, is_credential, is_setting, kind_of};
use crate::authentication::VERIFIED_DIGEST;
use std::ops::Range;

/// The longest value, and the longest part of a line before a name that is examined, in bytes.
/// They keep the time linear in the length of a text.
const VALUE_BYTES_MAX: usize = 4_096;
const CONTEXT_BYTES_MAX: usize = 200;

/// The starts of the tokens of well-known services, and of JSON Web Tokens.
const TOKEN_PREFIXES: [&str; 17] = [
    "AKIA",
    "ASIA",
    "AIza",
    "ghp_",
    "gho_",
    "ghs_",
    "ghu_",
    "github_pat_",
    "glpat-",
    "xoxb-",
    "xoxp-",
    "sk_live_",
    "sk_test_",
    "rk_live_",
    "sk-",
    "hvs.",
    "eyJ",
];
/// The calls that only convert a literal.
const CONVERSIONS: [&str; 9] = [
    "String::from(",
    "new String(",
    "[]byte(",
    "Some(",
    "SecretStr(",
    "Secret::new(",
    "SecretString::from(",
    "Arc::from(",
    "aws.String(",
];
/// The functions that take a user and a password, although their names do not show that.
const LOGINS: [&str; 4] = [
    "login",
    "getConnection",
    "UserPassword",
    "PasswordAuthentication",
];
/// The schemes of an `Authorization` header.
const SCHEMES: [&str; 4] = ["Bearer ", "bearer ", "Basic ", "Token "];
/// The words that describe a credential in a message.
const STATES: &str = "required missing invalid expired incorrect wrong empty unset hidden redacted \
    denied failed rejected accepted changed undefined unknown optional string";

/// The language of a text.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Syntax {
    /// Output or data.
    Text,
    /// A source file, in which a value without quotes is an expression.
    Code,
}

pub(super) fn is_name_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'.' | b'-')
}

/// Whether `value` could be a word of a sentence.
pub(super) fn is_word(value: &str) -> bool {
    let mut letters = value.bytes();
    letters
        .next()
        .is_some_and(|first| first.is_ascii_alphabetic())
        && (letters.clone().all(|letter| letter.is_ascii_lowercase())
            || letters.all(|letter| letter.is_ascii_uppercase()))
}

/// Returns the credentials in `text`. They may overlap.
pub(super) fn find(text: &[u8], syntax: Syntax) -> Vec<Span<'static>> {
    let scanner = Scanner { text, syntax };
    let names = runs(text, is_name_byte).filter_map(|name| scanner.credential_at(name));
    let is_base64 = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'/' | b'=');
    let keys = runs(text, is_base64).filter_map(|line| scanner.key_line(line));
    let spans = names.chain(keys).map(|(range, kind)| (range, kind.name()));
    spans.collect()
}

/// Iterates over the longest ranges of bytes that satisfy `belongs`.
fn runs(text: &[u8], belongs: impl Fn(u8) -> bool) -> impl Iterator<Item = Range<usize>> {
    let mut end = 0;
    std::iter::from_fn(move || {
        let start = end + text[end..].iter().position(|byte| belongs(*byte))?;
        end = start
            + text[start..]
                .iter()
                .take_while(|byte| belongs(**byte))
                .count();
        Some(start..end)
    })
}

/// Whether `value` is a mask, or a field such as `{password}` or `%s` that a program fills in.
fn is_template(value: &str) -> bool {
    match value.as_bytes() {
        [b'*', rest @ ..] => {
            rest.ends_with(b"*") || rest.starts_with(b"**") || rest.iter().all(u8::is_ascii_digit)
        }
        [b'{', rest @ ..] => rest.contains(&b'}'),
        [b'<', rest @ ..] => rest.contains(&b'>'),
        [b'[', rest @ ..] => rest.contains(&b']'),
        [b'%', b'(', ..] | [b'%', .., b'%'] => true,
        [b'%', b's' | b'q' | b'v', next, ..] => !next.is_ascii_alphanumeric(),
        _ => false,
    }
}

/// Whether `value` refers to a credential or describes one, instead of being one.
fn is_placeholder(value: &str) -> bool {
    let is_constant =
        |name: &str| (name.bytes()).all(|byte| byte.is_ascii_uppercase() || byte == b'_');
    value.len() < 4
        || !value.contains(char::is_alphanumeric)
        || is_template(value)
        || value
            .strip_prefix('$')
            .is_some_and(|name| name.starts_with(['{', '(']) || is_constant(name))
        || is_constant(value) && value.contains('_') && is_credential(value)
        || value.starts_with('/') && !value.contains(char::is_uppercase)
        || is_setting(value)
        || value == VERIFIED_DIGEST
        || STATES
            .split(' ')
            .any(|state| value.eq_ignore_ascii_case(state))
}

/// Whether `value` is too short or too regular for a secret token. Programs also call the number
/// of a lock or a word of a language a token.
fn is_ordinary_token(value: &str) -> bool {
    value.len() < 8
        || value.contains(' ')
        || value.starts_with("0x")
        || !value.contains(char::is_alphabetic)
        || is_word(value) && value.len() < 12
        || value.contains("00000")
        || value.contains('.') && value.split(['.', '-']).all(is_word)
        || value.len() < 12
            && value
                .rsplit_once(['-', '_', ':'])
                .is_some_and(|(_, end)| end.parse::<u32>().is_ok())
}

/// Whether `value` is harmless, although `name` suggests a credential of this kind.
pub(super) fn is_ordinary(name: &[u8], kind: Kind, value: &str) -> bool {
    // An identifier such as `last_offset` is the key of an entry, and unlocks nothing.
    let is_identifier = || value.split(['_', '-', '.', ':']).all(is_word);
    is_placeholder(value)
        || value.as_bytes().eq_ignore_ascii_case(name) && kind_of(name).is_some()
        || name.eq_ignore_ascii_case(b"pwd") && value.starts_with('/')
        || matches!(kind, Kind::Token | Kind::Key) && is_ordinary_token(value)
        || kind == Kind::Key && is_identifier()
}

type Found = (Range<usize>, Kind);

struct Scanner<'a> {
    text: &'a [u8],
    syntax: Syntax,
}

impl Scanner<'_> {
    /// Returns the position after `expected`, if the text has that at `at`.
    fn after(&self, at: usize, expected: &str) -> Option<usize> {
        (self.text[at..].starts_with(expected.as_bytes())).then_some(at + expected.len())
    }

    fn after_any(&self, at: usize, choices: &[&str]) -> Option<usize> {
        choices.iter().find_map(|choice| self.after(at, choice))
    }

    /// Returns the position after the bytes at `at` that satisfy `belongs`.
    fn skip(&self, at: usize, belongs: impl Fn(u8) -> bool) -> usize {
        let rest = self.text[at..].iter().take(VALUE_BYTES_MAX);
        at + rest.take_while(|byte| belongs(**byte)).count()
    }

    fn skip_spaces(&self, at: usize) -> usize {
        self.skip(at, |byte| matches!(byte, b' ' | b'\t'))
    }

    /// Returns the end of the word at `at`. Each of `delimiters` ends it too.
    fn word_end(&self, at: usize, delimiters: &[u8]) -> usize {
        self.skip(at, |byte| {
            byte > b' ' && !b"\"'`\\".contains(&byte) && !delimiters.contains(&byte)
        })
    }

    /// Returns the part of the line before `at`.
    fn line_before(&self, at: usize) -> &[u8] {
        let before = &self.text[at.saturating_sub(CONTEXT_BYTES_MAX)..at];
        before
            .rsplit(|byte| *byte == b'\n')
            .next()
            .unwrap_or_default()
    }

    fn string(&self, range: &Range<usize>) -> std::borrow::Cow<'_, str> {
        String::from_utf8_lossy(&self.text[range.clone()])
    }

    /// Returns the credential that the word at `name` is or introduces.
    fn credential_at(&self, name: Range<usize>) -> Option<Found> {
        let word = &self.text[name.clone()];
        let is_token = word.len() >= 20
            && self.after_any(name.start, &TOKEN_PREFIXES).is_some()
            && word[4..].iter().any(u8::is_ascii_uppercase)
            && (!word.starts_with(b"eyJ") || word.contains(&b'.'))
            && (word[0] != b'A' || !word.contains(&b'_') || word.starts_with(b"AIza"));
        if is_token {
            return Some((name, Kind::Token));
        }
        let (value, kind) = if let Some(authority) = self.after(name.end, "://") {
            (
                self.user_password(authority..self.word_end(authority, b"/<>"))?,
                Kind::Password,
            )
        } else if word == b"tcp" && self.text[..name.start].ends_with(b"@") {
            // Go's MySQL driver takes `user:password@tcp(host)/database`.
            let before = self.line_before(name.start).iter().rev();
            let length = before.take_while(|byte| !b" \"'`=/".contains(byte)).count();
            (
                self.user_password(name.start - length..name.start)?,
                Kind::Password,
            )
        } else if let Some(arguments) = self.after(name.end, "(")
            && LOGINS
                .iter()
                .any(|function| word.ends_with(function.as_bytes()))
        {
            // JDBC takes a URL first.
            let skipped = word
                .ends_with(b"Connection")
                .then(|| self.next_argument(arguments));
            (
                self.second_argument(skipped.unwrap_or(Some(arguments))?)?,
                Kind::Password,
            )
        } else if word == b"digest" {
            // ZooKeeper's clients take the scheme, and then `user:password`.
            let login = self.literal(
                self.skip_spaces(self.after(name.end, "\",").or(self.after(name.end, "',"))?),
            )?;
            let colon = self.text[login.clone()]
                .iter()
                .position(|byte| *byte == b':')?;
            (login.start + colon + 1..login.end, Kind::Password)
        } else {
            let kind = kind_of(word)?;
            (self.setting(&name, kind)?, kind)
        };
        (!is_ordinary(word, kind, &self.string(&value))).then_some((value, kind))
    }

    /// Returns the password of `user:password@host`.
    fn user_password(&self, authority: Range<usize>) -> Option<Range<usize>> {
        let text = &self.text[authority.clone()];
        let end = text.iter().rposition(|byte| *byte == b'@')?;
        let colon = text[..end].iter().position(|byte| *byte == b':')?;
        // In `host:8080?to=a@b`, the colon precedes a port.
        let mut after_port = text[colon + 1..end]
            .iter()
            .skip_while(|byte| byte.is_ascii_digit());
        if text[colon + 1].is_ascii_digit() && after_port.next() == Some(&b'?') {
            return None;
        }
        Some(authority.start + colon + 1..authority.start + end)
    }

    /// Returns the value of the variable, key, option, element or function at `name`.
    fn setting(&self, name: &Range<usize>, kind: Kind) -> Option<Range<usize>> {
        let before = self.line_before(name.start);
        let is_quoted = before.ends_with(b"\"") || before.ends_with(b"'");
        let key_end = self
            .after_any(name.end, &["\"]", "']", "\"", "'", "\\\""])
            .filter(|_| is_quoted);
        let end = key_end.unwrap_or(name.end);
        let (at, is_option) = (
            self.skip_spaces(end),
            self.after(name.start, "--").is_some(),
        );
        let literal_after = |at| self.literal(self.skip_spaces(at));
        if let Some(operand) = self.after_any(at, &["===", "==", "!=", ".equals("]) {
            literal_after(operand)
        } else if let Some(value) = self
            .after_any(at, &[":=", "=>", "="])
            .map(|at| self.skip_spaces(at))
        {
            (self.literal(value))
                .or_else(|| self.literal_on_next_line(value))
                .or_else(|| self.second_argument(self.after(value, "(")?))
                .or_else(|| self.fallback(value))
                .or_else(|| self.assigned(name, value))
        } else if let Some(value) = self.after(at, ":").map(|at| self.skip_spaces(at)) {
            (self.literal(value))
                .or_else(|| self.literal_after_type(value))
                .or_else(|| self.labeled(name, value))
        } else if let Some(arguments) = self.after(end, "(") {
            // Other functions, such as `get_secret`, take the name of a credential.
            let function = self.string(name).to_ascii_lowercase();
            let function = function.rsplit('.').next().unwrap_or_default();
            let is_setter = ["set", "with", "pass"]
                .iter()
                .any(|verb| function.starts_with(verb));
            let takes_login = function.ends_with("auth") || function.ends_with("credentials");
            (self.second_argument(arguments).filter(|_| takes_login))
                .or_else(|| literal_after(arguments).filter(|_| is_setter))
        } else if let Some(next) = self.after(at, ",").filter(|_| key_end.is_some()) {
            // In a list, the next item is another name.
            let is_argument = before[..before.len() - 1].ends_with(b"(");
            literal_after(next).filter(|_| is_argument || is_option)
        } else if let Some(content) = self.after(end, ">").filter(|_| before.ends_with(b"<")) {
            let value = content..self.word_end(content, b"<");
            self.after(value.end, "</").map(|_| value)
        } else if at == end {
            None
        } else if is_option || self.text[name.clone()] == *b"Bearer" {
            let value = self.literal(at).or_else(|| self.bare(at, b",;)"))?;
            self.after(value.start, "-").is_none().then_some(value)
        } else {
            // As in SQL, and in messages such as `wrong password hunter2`.
            let is_mixed = |value: &Range<usize>| {
                let bytes = &self.text[value.clone()];
                bytes.len() > 6
                    && bytes.iter().any(u8::is_ascii_digit)
                    && bytes[0].is_ascii_alphabetic()
            };
            let in_sentence = || {
                self.literal(at)
                    .or_else(|| self.bare(at, b",;)=").filter(is_mixed))
            };
            let is_noun = self.text[name.clone()].eq_ignore_ascii_case(b"password");
            (self.literal_after_type(at))
                .or_else(|| in_sentence().filter(|_| is_noun && kind == Kind::Password))
        }
    }

    /// Returns the contents of the string literal at `at`, without the scheme of a header.
    fn literal(&self, mut at: usize) -> Option<Range<usize>> {
        while let Some(argument) = self.after_any(at, &CONVERSIONS) {
            at = argument;
        }
        at = self
            .after_any(at, &["r#", "b", "r", "u", "f"])
            .unwrap_or(at);
        let quotes = ["\\\"", "\"\"\"", "'''", "\"", "'", "`"];
        let quote = quotes
            .into_iter()
            .find(|quote| self.after(at, quote).is_some())?;
        let start = at + quote.len();
        // In `"password=" + value`, the quote ends a literal.
        let earlier = self.line_before(at).iter();
        let is_open = earlier
            .filter(|byte| **byte == self.text[start - 1])
            .count()
            % 2
            == 1;
        if b" ,;.+)]}".contains(self.text.get(start)?) && is_open {
            return None;
        }
        let (mut end, line_end) = (start, self.skip(start, |byte| byte >= b' '));
        while end < line_end && self.after(end, quote).is_none() {
            end += 1 + usize::from(self.text[end] == b'\\');
        }
        // A line that was cut short has no closing quote.
        let end = if end < line_end {
            end
        } else {
            self.word_end(start, b"")
        };
        Some(self.after_any(start, &SCHEMES).unwrap_or(start).min(end)..end)
    }

    /// Returns the literal of a declaration such as `password: &str = "…"`. Its type is at `at`.
    fn literal_after_type(&self, at: usize) -> Option<Range<usize>> {
        let end = self.skip(at, |byte| {
            byte.is_ascii_alphabetic() || b"&'[]<>|? ".contains(&byte)
        });
        let name = self.string(&(at..end)).to_ascii_lowercase();
        let is_type = ["str", "byte", "char", "final"]
            .iter()
            .any(|part| name.contains(part));
        self.literal(self.skip_spaces(self.after(end, "=").filter(|_| is_type)?))
    }

    /// Returns the literal of an assignment that a formatter has wrapped at `at`.
    fn literal_on_next_line(&self, at: usize) -> Option<Range<usize>> {
        let next = self
            .after_any(at, &["\n", "(\n"])
            .filter(|_| self.syntax == Syntax::Code)?;
        self.literal(self.skip_spaces(next))
    }

    /// Returns the literal of an expression at `at` such as `getenv("X") or "…"`.
    fn fallback(&self, at: usize) -> Option<Range<usize>> {
        let end = self.skip(at, |byte| byte > b' ');
        self.literal(self.after_any(end, &[" or ", " || ", " ?? "])?)
    }

    /// Returns the position of the argument after the one at `at`.
    fn next_argument(&self, at: usize) -> Option<usize> {
        let comma = self.skip(at, |byte| byte >= b' ' && !b",()".contains(&byte));
        self.after(comma, ",").map(|next| self.skip_spaces(next))
    }

    /// Returns the password of the arguments `"user", "password"`.
    fn second_argument(&self, at: usize) -> Option<Range<usize>> {
        let second = self.next_argument(at)?;
        let is_scheme = self.string(&(at..second)).contains("digest");
        self.literal(second).filter(|_| !is_scheme)
    }

    /// Returns the value without quotes at `at`, unless it is a call or a structure.
    fn bare(&self, at: usize, delimiters: &[u8]) -> Option<Range<usize>> {
        let start = self.after_any(at, &SCHEMES).unwrap_or(at);
        let word = &self.text[start..self.word_end(start, delimiters)];
        let length = word.iter().rposition(|byte| !b".:,;".contains(byte))? + 1;
        let is_expression = word.starts_with(b":") || word.iter().any(|byte| b"([{".contains(byte));
        (!is_expression).then_some(start..start + length)
    }

    /// Like [`Self::bare`]. A setting on a line of its own can contain delimiters.
    fn bare_value(&self, name: &Range<usize>, at: usize) -> Option<Range<usize>> {
        let rest = &self.text[at..self.word_end(at, b"")];
        let is_alone =
            self.line_before(name.start).trim_ascii().is_empty() && !rest[..].contains(&b'=');
        self.bare(at, if is_alone { b"" } else { b",;&<>)]}" })
    }

    /// Whether a value without quotes at `at` would be an expression of a source file.
    fn is_in_code(&self, at: usize) -> bool {
        let before = self.line_before(at);
        let is_open = |quote: &u8| before.iter().filter(|byte| *byte == quote).count() % 2 == 1;
        let is_comment = before.contains(&b'#') || before.windows(2).any(|pair| pair == b"//");
        !is_comment && !b"\"'`".iter().any(is_open)
    }

    /// Returns the value without quotes of `name=value`.
    fn assigned(&self, name: &Range<usize>, at: usize) -> Option<Range<usize>> {
        // In `password= user=ann`, the password is empty.
        let has_gap = |at: usize| self.text.get(at) == Some(&b' ');
        let value = self
            .bare_value(name, at)
            .filter(|_| has_gap(name.end) || !has_gap(at - 1))?;
        let text = self.string(&value);
        let is_variable = !text.starts_with(|first: char| first.is_ascii_digit())
            && (text.trim_end_matches(')').bytes()).all(|byte| is_name_byte(byte) && byte != b'-');
        let is_expression = match self.syntax {
            Syntax::Code => self.is_in_code(name.start) && (is_variable || !self.is_last(&value)),
            // A Python traceback indents the statements that it quotes.
            Syntax::Text => {
                let is_indented = self
                    .line_before(name.start)
                    .windows(4)
                    .any(|run| run == b"    ");
                let is_argument = self.after_any(value.end, &[",", ")"]).is_some();
                is_variable
                    && self.text[name.clone()].iter().any(u8::is_ascii_lowercase)
                    && !text.contains(|letter: char| letter.is_ascii_digit())
                    && (is_indented && self.is_in_code(name.start)
                        || is_argument && kind_of(text.as_bytes()).is_some())
            }
        };
        (!is_expression).then_some(value)
    }

    /// Returns the value without quotes of `name: value`, as in YAML or a header.
    fn labeled(&self, name: &Range<usize>, at: usize) -> Option<Range<usize>> {
        let value = self.bare_value(name, at)?;
        let (text, before) = (
            self.string(&value),
            self.line_before(name.start).trim_ascii(),
        );
        let is_first =
            before.last().is_none_or(|byte| b":-\"'{,".contains(byte)) || before.ends_with(b"\\n");
        let is_entry = is_first && self.is_last(&value);
        let is_expression = self.syntax == Syntax::Code
            && self.is_in_code(name.start)
            && !(is_entry && text.contains('-'));
        let is_sentence = is_word(&text) && !is_entry && self.after_any(at, &SCHEMES).is_none();
        (!is_expression && !is_sentence).then_some(value)
    }

    /// Whether `value` ends its line, its literal or its entry.
    fn is_last(&self, value: &Range<usize>) -> bool {
        (self.text.get(value.end)).is_none_or(|byte| *byte < b' ' || b"\"'\\,}".contains(byte))
    }

    /// Recognizes a line of a PEM file. Output is masked line by line, so it has no header.
    fn key_line(&self, mut line: Range<usize>) -> Option<Found> {
        line.start += usize::from(self.text[..line.start].ends_with(b"\\"));
        if line.len() < 8 {
            return None;
        }
        let count = |is_kind: fn(&u8) -> bool| {
            self.text[line.clone()]
                .iter()
                .filter(|byte| is_kind(byte))
                .count()
        };
        let is_whole = [64, 70].contains(&line.len())
            && count(u8::is_ascii_uppercase) >= 12
            && count(u8::is_ascii_lowercase) >= 4
            && count(u8::is_ascii_digit) > 0;
        let is_last = self
            .after_any(line.end, &["\n-----END", "\\n-----END"])
            .is_some();
        (is_whole || is_last).then_some((line, Kind::Secret))
    }
}
