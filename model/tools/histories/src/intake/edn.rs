//! A parser for the subset of EDN (github.com/edn-format/edn) that histories use, and for JSON.
//!
//! Both formats produce JSON values, so later stages do not depend on the format. Keywords,
//! symbols, map keys and integers beyond 64 bits become strings. Lists become arrays, and sets
//! become sorted arrays.

use super::error::InputError;
use super::fast_values::FastParser;
use super::json::whole_number;
use super::source::{ENTRY_BYTES_MAX, Source, too_long};
use super::text::NO_TEXT;
use super::typography;
use serde_json::{Map, Number, Value};

/// The maximum nesting depth of values.
const DEPTH_MAX: u32 = 64;

/// Parses a sequence of values.
pub struct Reader<'s, 'a> {
    source: &'s mut Source<'a>,
    /// The byte offset at which the current value started.
    value_start: u64,
    /// Whether the input is JSON, where a colon follows each key and `null` replaces `nil`.
    json: bool,
    /// Whether the text is a CSV cell, which may use the literals of other languages.
    is_cell: bool,
}

/// Parses the spellings of null, true and false that SQL, R, Python and spreadsheets use, such as
/// `NA` or `True`. Ignores letter case, and returns `None` for any other text.
pub(super) fn foreign_literal(text: &str) -> Option<Value> {
    const NULLS: [&str; 12] = [
        "null",
        "nil",
        "none",
        "na",
        "n/a",
        "nan",
        "<na>",
        "#n/a",
        "<nil>",
        "<null>",
        "(null)",
        "undefined",
    ];
    let equals = |word: &str| word.eq_ignore_ascii_case(text);
    match text {
        _ if text == "\\N" || NULLS.into_iter().any(equals) => Some(Value::Null),
        _ if equals("true") => Some(true.into()),
        _ if equals("false") => Some(false.into()),
        _ => None,
    }
}

/// Whether `byte` is whitespace in EDN, which includes commas.
fn is_blank(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t' | b'\n' | b'\r' | b',' | 0x0c)
}

/// The error message for a map without its closing brace.
const UNCLOSED_MAP: &str = "the file ends before the `}`";
const KEY_WITHOUT_VALUE: &str = "a map has a key without a value";

/// Converts a map key to a string.
fn key_to_string(key: Value) -> String {
    match key {
        Value::String(key) => key,
        other => other.to_string(),
    }
}

/// Starts an ANSI color sequence, which a log copied from a terminal may contain.
const ESCAPE: u8 = 0x1b;

impl<'s, 'a> Reader<'s, 'a> {
    /// Creates a reader at the current position of `source`. It parses JSON if `json` is set, and
    /// otherwise EDN.
    pub fn new(source: &'s mut Source<'a>, json: bool) -> Reader<'s, 'a> {
        let value_start = source.read();
        Reader {
            source,
            value_start,
            json,
            is_cell: false,
        }
    }

    /// A reader for the text of a CSV cell, such as `[None, 'a']`.
    pub(super) fn for_cell(source: &'s mut Source<'a>, json: bool) -> Reader<'s, 'a> {
        Reader {
            is_cell: true,
            ..Reader::new(source, json)
        }
    }

    /// The current line number.
    pub fn line(&self) -> u64 {
        self.source.line()
    }

    /// Consumes the next byte.
    pub(super) fn take(&mut self) -> Result<(), InputError> {
        self.source.take().map(drop)
    }

    /// Skips whitespace and comments, and returns the next byte without consuming it. `None` at the
    /// end of the input.
    pub fn skip(&mut self) -> Result<Option<u8>, InputError> {
        loop {
            match self.source.peek()? {
                Some(byte) if is_blank(byte) => self.source.skip_while(is_blank)?,
                Some(b':') if self.json => {
                    self.source.take()?;
                }
                Some(ESCAPE) => {
                    self.source.take()?;
                    if self.source.peek()? == Some(b'[') {
                        self.source.take()?;
                        self.source
                            .skip_while(|byte| !(0x40..0x7f).contains(&byte))?;
                        self.source.take()?;
                    }
                }
                Some(b';') if !self.json => self.source.skip_while(|byte| byte != b'\n')?,
                // No value starts with `/` or a backtick, so this is a `//` comment or a Markdown
                // code fence.
                Some(b'/' | b'`') => self.source.skip_while(|byte| byte != b'\n')?,
                other => match self
                    .source
                    .peek_non_ascii()?
                    .filter(|letter| typography::is_blank(*letter))
                {
                    Some(blank) => self.source.consume_char(blank),
                    None => return Ok(other),
                },
            }
        }
    }

    /// Parses the next value. `None` at the end of the input.
    pub fn value(&mut self) -> Result<Option<Value>, InputError> {
        self.value_start = self.source.read();
        if self.skip()?.is_none() {
            return Ok(None);
        }
        let mut fast = FastParser::new(self.source.lookahead()?, self.json);
        let Some(value) = fast.value() else {
            return self.parse_value(0).map(Some);
        };
        let length = fast.taken();
        self.source.consume_within_line(length);
        Ok(Some(value))
    }

    /// Returns an error with the message `what` at the current line.
    fn fail<T>(&self, what: impl Into<zabsim_types::Error>) -> Result<T, InputError> {
        Err(InputError::new(self.source.line(), what))
    }

    /// Fails if the current value exceeds [`ENTRY_BYTES_MAX`].
    fn check_size(&self) -> Result<(), InputError> {
        match self.source.read() - self.value_start > ENTRY_BYTES_MAX as u64 {
            true => Err(too_long(self.source.line())),
            false => Ok(()),
        }
    }

    /// Parses one value without the fast parser. `depth` is the number of values that enclose it.
    fn parse_value(&mut self, depth: u32) -> Result<Value, InputError> {
        if depth > DEPTH_MAX {
            return self.fail(format!(
                "values are nested more than {DEPTH_MAX} levels deep"
            ));
        }
        let Some(first) = self.skip()? else {
            return self.fail("the file ends in the middle of a value");
        };
        match first {
            b'{' => {
                self.source.take()?;
                self.parse_map(depth)
            }
            b'[' | b'(' => {
                self.source.take()?;
                let end = if first == b'[' { b']' } else { b')' };
                self.parse_items(end, depth).map(Value::Array)
            }
            b'"' => {
                self.source.take()?;
                self.parse_string(false).map(Value::String)
            }
            b'\\' => {
                self.source.take()?;
                self.token().map(Value::String)
            }
            b'#' => {
                self.source.take()?;
                self.parse_dispatch(depth)
            }
            b':' => {
                self.source.take()?;
                self.token().map(Value::String)
            }
            b'}' | b']' | b')' => self.fail(format!("unmatched `{}`", char::from(first))),
            _ => {
                let letter = self.source.peek_non_ascii()?;
                if let Some(quote) = letter.filter(|letter| typography::is_quote(*letter)) {
                    self.source.consume_char(quote);
                    return self.parse_string(true).map(Value::String);
                }
                let token = self.token()?;
                self.parse_atom(token)
            }
        }
    }

    /// Parses what follows `#`: a set, a discarded form, or a tagged value such as `#inst "…"`,
    /// whose tag is ignored.
    fn parse_dispatch(&mut self, depth: u32) -> Result<Value, InputError> {
        match self.source.peek()? {
            Some(b'{') => {
                self.source.take()?;
                let mut items = self.parse_items(b'}', depth)?;
                // Sort the elements so that equal sets compare equal.
                items.sort_by_cached_key(|item| (item.as_i64(), item.to_string()));
                Ok(Value::Array(items))
            }
            Some(b'_') => {
                self.source.take()?;
                self.parse_value(depth + 1)?;
                self.parse_value(depth + 1)
            }
            // A Clojure regular expression.
            Some(b'"') => {
                self.source.take()?;
                self.parse_string(false).map(Value::String)
            }
            // JSON cannot represent `##Inf`, `##-Inf` and `##NaN`, so they become strings.
            Some(b'#') => {
                self.source.take()?;
                let name = self.token()?;
                Ok(Value::String(format!("##{name}")))
            }
            _ => {
                self.token()?;
                self.parse_value(depth + 1)
            }
        }
    }

    /// Parses the rest of a vector whose opening bracket has been consumed.
    pub(super) fn rest_of_vector(&mut self) -> Result<Value, InputError> {
        self.value_start = self.source.read();
        self.parse_items(b']', 0).map(Value::Array)
    }

    /// Parses the rest of a map whose opening brace has been consumed.
    ///
    /// If a key listed in `names` holds a vector, that vector is the whole history. In that case,
    /// returns `None` and leaves the reader after the vector's opening bracket.
    pub(super) fn map_or_history(&mut self, names: &[&str]) -> Result<Option<Value>, InputError> {
        self.value_start = self.source.read();
        let mut map = Map::new();
        loop {
            self.check_size()?;
            match self.skip()? {
                None => return self.fail(UNCLOSED_MAP),
                Some(b'}') => {
                    self.source.take()?;
                    return Ok(Some(Value::Object(map)));
                }
                Some(_) => {}
            }
            let key = key_to_string(self.parse_value(1)?);
            let name = key.trim_start_matches(':');
            let next = self.skip()?;
            if names.iter().any(|known| name.eq_ignore_ascii_case(known))
                && matches!(next, Some(b'[' | b'('))
            {
                self.source.take()?;
                return Ok(None);
            }
            match next {
                None => return self.fail(UNCLOSED_MAP),
                Some(b'}') => return self.fail(KEY_WITHOUT_VALUE),
                Some(_) => map.insert(key, self.parse_value(1)?),
            };
        }
    }

    /// Skips the remainder of the map that wraps the history.
    pub(super) fn rest_of_map(&mut self) -> Result<(), InputError> {
        self.value_start = self.source.read();
        self.parse_items(b'}', 0).map(drop)
    }

    /// Parses values up to and including the closing bracket `end`.
    fn parse_items(&mut self, end: u8, depth: u32) -> Result<Vec<Value>, InputError> {
        let mut items = Vec::new();
        loop {
            self.check_size()?;
            match self.skip()? {
                None => {
                    return self.fail(format!("the file ends before the `{}`", char::from(end)));
                }
                Some(byte) if byte == end => {
                    self.source.take()?;
                    return Ok(items);
                }
                Some(_) => items.push(self.parse_value(depth + 1)?),
            }
        }
    }

    /// Parses a map after its opening brace.
    fn parse_map(&mut self, depth: u32) -> Result<Value, InputError> {
        let items = self.parse_items(b'}', depth)?;
        if items.len() % 2 == 1 {
            return self.fail(KEY_WITHOUT_VALUE);
        }
        let mut map = Map::new();
        let mut items = items.into_iter();
        while let (Some(key), Some(value)) = (items.next(), items.next()) {
            map.insert(key_to_string(key), value);
        }
        Ok(Value::Object(map))
    }

    /// Parses a string after its opening quote. A curly quote closes it only if `is_curly`.
    fn parse_string(&mut self, is_curly: bool) -> Result<String, InputError> {
        let mut bytes = Vec::new();
        loop {
            self.check_size()?;
            if is_curly
                && let Some(quote) = self
                    .source
                    .peek_non_ascii()?
                    .filter(|letter| typography::is_quote(*letter))
            {
                self.source.consume_char(quote);
                break;
            }
            match self.source.take()? {
                None => return self.fail("the file ends inside a string"),
                Some(b'"') => break,
                Some(b'\\') => match self.source.take()? {
                    Some(b'n') => bytes.push(b'\n'),
                    Some(b't') => bytes.push(b'\t'),
                    Some(b'r') => bytes.push(b'\r'),
                    Some(b'b') => bytes.push(8),
                    Some(b'f') => bytes.push(12),
                    Some(b'u') => {
                        let letter = self.parse_unicode_escape()?;
                        bytes.extend(letter.to_string().as_bytes());
                    }
                    Some(other) => bytes.push(other),
                    None => return self.fail("the file ends inside a string"),
                },
                Some(byte) => bytes.push(byte),
            }
        }
        String::from_utf8(bytes).or_else(|_| self.fail(NO_TEXT))
    }

    /// Parses the digits of a `\u` escape, and a second escape if they form a surrogate pair.
    fn parse_unicode_escape(&mut self) -> Result<char, InputError> {
        let mut units = vec![self.parse_utf16_unit()?];
        if (0xd800..0xdc00).contains(&units[0]) && self.source.peek()? == Some(b'\\') {
            self.source.take()?;
            if self.source.take()? != Some(b'u') {
                return self.fail("unpaired surrogate in a `\\u` escape");
            }
            units.push(self.parse_utf16_unit()?);
        }
        match char::decode_utf16(units).next() {
            Some(Ok(letter)) => Ok(letter),
            _ => self.fail("unpaired surrogate in a `\\u` escape"),
        }
    }

    /// Parses the four hexadecimal digits of one `\u` escape.
    fn parse_utf16_unit(&mut self) -> Result<u16, InputError> {
        let mut digits = String::new();
        for _ in 0..4 {
            digits.extend(self.source.take()?.map(char::from));
        }
        match u16::from_str_radix(&digits, 16) {
            Ok(unit) => Ok(unit),
            Err(_) => self.fail(format!("invalid escape `\\u{digits}`")),
        }
    }

    /// Reads a name or number, up to the next delimiter.
    fn token(&mut self) -> Result<String, InputError> {
        let mut bytes = Vec::new();
        while let Some(byte) = self.source.peek()? {
            if byte.is_ascii_whitespace()
                || byte == ESCAPE
                || b",;\"{}[]()".contains(&byte)
                || (self.json && byte == b':')
            {
                break;
            }
            let letter = if byte.is_ascii() {
                None
            } else {
                self.source.peek_non_ascii()?
            };
            match letter {
                Some(letter) if typography::is_blank(letter) || typography::is_quote(letter) => {
                    break;
                }
                // Treat a typographic minus as the sign of a number.
                Some(letter) if bytes.is_empty() && typography::is_minus(letter) => {
                    self.source.consume_char(letter);
                    bytes.push(b'-');
                    continue;
                }
                _ => {}
            }
            bytes.push(byte);
            self.source.take()?;
            self.check_size()?;
        }
        if bytes.is_empty() {
            return self.fail("expected a name or a number");
        }
        String::from_utf8(bytes).or_else(|_| self.fail(NO_TEXT))
    }

    /// Converts an unquoted token to null, a Boolean, a number or a string.
    fn parse_atom(&self, token: String) -> Result<Value, InputError> {
        if self.is_cell {
            let unquoted = || Some(token.strip_prefix('\'')?.strip_suffix('\'')?.into());
            if let Some(value) = foreign_literal(&token).or_else(unquoted) {
                return Ok(value);
            }
        }
        match token.as_str() {
            "nil" if !self.json => return Ok(Value::Null),
            "null" if self.json => return Ok(Value::Null),
            "true" => return Ok(Value::Bool(true)),
            "false" => return Ok(Value::Bool(false)),
            _ => {}
        }
        let unsigned = token.trim_start_matches(['+', '-']);
        if !unsigned.starts_with(|letter: char| letter.is_ascii_digit()) {
            return match self.json {
                // Python's `json` module writes `NaN` and `Infinity`, although JSON forbids them.
                true if unsigned == "NaN" || unsigned == "Infinity" => {
                    let name = token.replace("Infinity", "Inf");
                    Ok(Value::String(format!("##{name}")))
                }
                true => self.fail(format!("invalid JSON value `{token}`")),
                false => Ok(Value::String(token)),
            };
        }
        // Neither format has leading zeros, so `007` is an identifier and differs from `7`.
        if matches!(unsigned.as_bytes(), [b'0', b'0'..=b'9', ..]) {
            return Ok(Value::String(token));
        }
        let digits = token.trim_start_matches('+').trim_end_matches(['N', 'M']);
        if let Ok(number) = digits.parse::<i64>() {
            return Ok(number.into());
        }
        if let Ok(number) = digits.parse::<u64>() {
            return Ok(number.into());
        }
        // Keep a big integer as a string, because rounding could make two of them equal.
        if digits.bytes().skip(1).all(|byte| byte.is_ascii_digit()) {
            return Ok(Value::String(digits.to_owned()));
        }
        // Keep an object address (`#object[java.net.Socket 0x3f2a "…"]`) or a ratio as a string.
        let is_hexadecimal = |digits: &str| digits.bytes().all(|byte| byte.is_ascii_hexdigit());
        let is_ratio = || {
            let halves = digits.trim_start_matches('-').split_once('/');
            halves.is_some_and(|(numerator, denominator)| {
                let mut all = numerator.bytes().chain(denominator.bytes());
                !denominator.is_empty() && all.all(|byte| byte.is_ascii_digit())
            })
        };
        if !self.json && (digits.strip_prefix("0x").is_some_and(is_hexadecimal) || is_ratio()) {
            return Ok(Value::String(digits.to_owned()));
        }
        let number = digits.parse::<f64>().ok();
        // `2.0` and `2e0` equal `2`, within the range where floats represent integers exactly.
        if let Some(whole) = number.and_then(whole_number) {
            return Ok(whole.into());
        }
        match number.and_then(Number::from_f64) {
            Some(number) => Ok(Value::Number(number)),
            None => self.fail(format!("invalid number `{token}`")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn parse_all(text: &str, json: bool) -> Result<Vec<Value>, InputError> {
        let mut source = Source::new(text.as_bytes()).expect("reading from memory succeeds");
        let mut reader = Reader::new(&mut source, json);
        let mut values = Vec::new();
        while let Some(value) = reader.value()? {
            values.push(value);
        }
        Ok(values)
    }

    #[test]
    fn the_edn_forms_of_histories_are_parsed() {
        let text = r#"{:process 3, :type :ok, :f :cas, :value [1 nil], :time 12N, :error "a \"b\" \u00e9"} ; a note
            #jepsen.history.Op{:process :nemesis, :f :start #_ignored, :value #{1 2}, :time -1.5, :final? true}
            (a b/c) \x"#;
        let values = parse_all(text, false).expect("the input is valid");
        assert_eq!(
            values,
            [
                json!({"process": 3, "type": "ok", "f": "cas", "value": [1, null], "time": 12, "error": "a \"b\" é"}),
                json!({"process": "nemesis", "f": "start", "value": [1, 2], "time": -1.5, "final?": true}),
                json!(["a", "b/c"]),
                json!("x"),
            ]
        );
    }

    #[test]
    fn clojure_output_and_ansi_colors_are_parsed() {
        let text = "{:process :nemesis, :value #object[java.net.Socket 0x3f2a \"a\"], :error #\"a.b\", :part 1/2}\n\
            \u{1b}[32m{:value nil\u{1b}[0m}\u{1b}[0m 7\u{1b}[m";
        let values = parse_all(text, false).expect("the input is valid");
        assert_eq!(
            values,
            [
                json!({"process": "nemesis", "value": ["java.net.Socket", "0x3f2a", "a"], "error": "a.b", "part": "1/2"}),
                json!({"value": null}),
                json!(7),
            ]
        );
    }

    #[test]
    fn big_integers_stay_distinct_and_set_order_is_ignored() {
        let text = "18446744073709551614 18446744073709551615 -9223372036854775808 \
            123456789012345678901234567890 123456789012345678901234567891N -123456789012345678901";
        let mut values = parse_all(text, false).expect("the numbers parse");
        assert_eq!(values[0], json!(18_446_744_073_709_551_614_u64));
        assert_eq!(values[2], json!(i64::MIN));
        values.dedup();
        assert_eq!(values.len(), 6, "{values:?}");
        let sets = parse_all("#{1 2 10} #{10 2 1}", false).expect("the sets parse");
        assert_eq!(sets[0], sets[1]);
    }

    #[test]
    fn json_values_are_parsed() {
        let text = "[{\"process\":1,\"value\" : null, \"f\":\"\\ud83d\\ude00\"},\n{}]";
        let values = parse_all(text, true).expect("the input is valid");
        assert_eq!(
            values,
            [json!([{"process": 1, "value": null, "f": "😀"}, {}])]
        );
        assert!(parse_all("[nope]", true).is_err());
        assert!(parse_all(r#""\ud83d""#, true).is_err());
    }

    /// Typographic characters are normalized between values and preserved inside strings.
    #[test]
    fn typographic_quotes_and_spaces_are_normalized() {
        let edn = "{:f\u{a0}:write,\u{2009}:value\u{a0}\u{201c}a\u{a0}b\u{201d}\u{200b}, :key \"\u{201c}c\u{201d}\", :by \u{2013}3}\u{a0}";
        let json = "{\u{201c}f\u{201d}\u{a0}: \u{201c}write\u{201d}, \"value\":\u{a0}\u{201e}a\u{a0}b\u{201c}, \
            \u{201c}key\u{201d}: \"\u{201c}c\u{201d}\", \u{201c}by\u{201d}: \u{2212}3}";
        let value =
            json!({"f": "write", "value": "a\u{a0}b", "key": "\u{201c}c\u{201d}", "by": -3});
        assert_eq!(parse_all(edn, false), Ok(vec![value.clone()]));
        assert_eq!(parse_all(json, true), Ok(vec![value]));
    }

    #[test]
    fn errors_report_their_line() {
        let cases = [
            ("{:a 1}\n{:b", 2, "ends before the `}`"),
            ("{:a}", 1, "key without a value"),
            ("\n\n]", 3, "unmatched `]`"),
            ("\"abc", 1, "inside a string"),
            ("1x", 1, "invalid number"),
            ("#", 1, "expected a name or a number"),
        ];
        for (text, line, what) in cases {
            let input_error = parse_all(text, false).expect_err(text);
            assert_eq!(input_error.line, line, "{text}");
            assert!(
                input_error.what.to_string().contains(what),
                "{text}: {input_error}"
            );
        }
        let deep = "[".repeat(1_000);
        assert!(
            parse_all(&deep, false)
                .expect_err("excessive nesting is rejected")
                .what
                .to_string()
                .contains("deep")
        );
    }
}
