//! Reads TOML tables key by key, so that each error can give the line, the value found and the
//! values allowed.
//!
//! A [`Table`] tracks which keys were requested, and [`Table::finish`] rejects all others.

use super::did_you_mean;
use std::cell::{OnceCell, RefCell};
use std::collections::BTreeSet;
use std::fmt;
use std::ops::Range;
use toml::Spanned;
use toml::de::{DeTable, DeValue};
use zabsim_engine::spec::Date;
use zabsim_engine::spec::seed::parse_seed;
use zabsim_types::text::{duration as duration_text, parse_duration};
use zabsim_types::{Error, error};

/// An error in a scenario file, with its location.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FormatError {
    /// The file's name as the user gave it.
    pub file: String,
    /// The 1-based line number, or 0 if the error concerns no particular line.
    pub line: usize,
    /// A description of the problem and, where applicable, the allowed values.
    pub message: Error,
}

impl From<FormatError> for Error {
    fn from(error: FormatError) -> Error {
        error.message.at_line(&error.file, error.line as u64)
    }
}

impl fmt::Display for FormatError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Error::from(self.clone()).fmt(f)
    }
}

impl std::error::Error for FormatError {}

/// Parses a text that belongs to a Cargo test, and passes its top-level table to `read`. An error
/// names its line.
pub(crate) fn read_script<T>(
    text: &str,
    read: impl FnOnce(Table<'_>) -> Result<T, FormatError>,
) -> Result<T, Error> {
    let source = Source {
        is_script: true,
        ..Source::new("", text)
    };
    let document = source.parse(text);
    document
        .and_then(|document| read(Table::new(&source, &document, 0..0, "the text")))
        .map_err(|error| error.message.within(format!("line {}", error.line)))
}

/// A file that a scenario extends.
pub struct Base {
    /// The name to use in errors.
    pub file: String,
    /// The TOML text, after `offset` spaces. Its byte ranges then differ from all other files'.
    pub text: String,
    /// The number of those spaces.
    pub offset: usize,
    /// For a Compose project, the file and line from which each line of `text` was translated.
    pub origins: Vec<(String, usize)>,
    /// The warnings of the translation.
    pub warnings: Vec<String>,
}

/// A file's text, for turning byte offsets into lines.
pub struct Source<'a> {
    /// The name to use in errors.
    pub file: &'a str,
    /// The TOML text.
    pub text: &'a str,
    /// The files that this one extends, in the order in which they apply.
    pub bases: &'a [Base],
    /// Receives the name of each table and each key that is requested from it.
    pub on_request: fn(&'static str, &'static str),
    /// See [`Value::is_in_script`].
    is_script: bool,
    /// The names of the scenario's programs and their copies, which faults may use as targets.
    /// Unset until the programs have been read.
    hosts: OnceCell<BTreeSet<String>>,
    /// The entries of `[names]` that have one target. Faults may use those names too.
    aliases: OnceCell<Vec<(String, String)>>,
}

impl<'a> Source<'a> {
    /// Wraps the text of a scenario.
    pub fn new(file: &'a str, text: &'a str) -> Self {
        Source {
            file,
            text,
            bases: &[],
            on_request: |_, _| {},
            is_script: false,
            hosts: OnceCell::new(),
            aliases: OnceCell::new(),
        }
    }

    /// Parses the text of this file, or of one of its bases.
    pub fn parse(&self, text: &'a str) -> Result<DeTable<'a>, FormatError> {
        let parsed = DeTable::parse(text).map(Spanned::into_inner);
        parsed.map_err(|error| self.error(error.span().unwrap_or(0..0), not_toml(text, &error)))
    }

    /// Builds an error located at the line on which the byte range `at` starts.
    pub fn error(&self, at: Range<usize>, message: impl Into<Error>) -> FormatError {
        if let Some(base) = self
            .bases
            .iter()
            .find(|it| (it.offset..=it.text.len()).contains(&at.start))
        {
            let mut error = Source::new(&base.file, &base.text).error(at, message);
            if let Some(origin) = base.origins.get(error.line - 1) {
                (error.file, error.line) = origin.clone();
            }
            return error;
        }
        let start = at.start.min(self.text.len());
        let line = self.text.as_bytes()[..start]
            .iter()
            .filter(|b| **b == b'\n')
            .count()
            + 1;
        FormatError {
            file: self.file.into(),
            line,
            message: message.into(),
        }
    }
}

/// Describes a TOML syntax error. Adds a hint for Markdown fences and look-alike characters, which
/// are common in text pasted from a web page.
pub fn not_toml(text: &str, error: &toml::de::Error) -> Error {
    let message: Vec<&str> = error.message().lines().collect();
    let problem = error!("invalid TOML: {}", message.join("; "));
    let at = error.span().map_or(0, |span| span.start.min(text.len()));
    let start = text[..at].rfind('\n').map_or(0, |end| end + 1);
    let line = text[start..].lines().next().unwrap_or_default();
    if line.trim_start().starts_with("```") {
        return problem.hint("remove this Markdown code fence");
    }
    let look_alike = |letter: &char| match letter {
        '\u{a0}' | '\u{2000}'..='\u{200a}' | '\u{202f}' | '\u{3000}' => Some("a space"),
        '“' | '”' | '„' | '‟' | '«' | '»' | '＂' => Some("the quote \""),
        '‘' | '’' | '‚' | '＇' => Some("the quote '"),
        '＝' => Some("an ="),
        _ => None,
    };
    match line
        .chars()
        .find_map(|letter| Some((letter, look_alike(&letter)?)))
    {
        Some((letter, what)) => problem.hint(format!(
            "U+{:04X} in this line only looks like {what}, so retype it",
            u32::from(letter)
        )),
        None => problem,
    }
}

/// A TOML value with its source location.
#[derive(Clone, Copy)]
pub struct Value<'a> {
    source: &'a Source<'a>,
    value: &'a Spanned<DeValue<'a>>,
    /// The value's key, for messages.
    key: &'a str,
}

/// A TOML table with its source location and the keys requested so far.
pub struct Table<'a> {
    source: &'a Source<'a>,
    table: &'a DeTable<'a>,
    span: Range<usize>,
    /// The table's name for messages, as in `[[fault]]`.
    what: &'static str,
    /// The keys that have been requested, which are the keys that the table may have.
    requested: RefCell<Vec<&'static str>>,
}

impl<'a> Table<'a> {
    /// Declares the names of the file's programs and their copies, and those in `[names]`.
    pub fn declare_hosts(&self, names: BTreeSet<String>) {
        self.source.hosts.get_or_init(|| names);
        let entries = self
            .get("names")
            .and_then(|it| it.entries().ok())
            .unwrap_or_default();
        let aliases = entries
            .iter()
            .filter_map(|(name, it)| Some((name.to_string(), it.str().ok()?.to_string())));
        self.source.aliases.get_or_init(|| aliases.collect());
    }

    /// Wraps a parsed table. `what` names it in messages, as in `[[fault]]`.
    pub fn new(
        source: &'a Source<'a>,
        table: &'a DeTable<'a>,
        span: Range<usize>,
        what: &'static str,
    ) -> Self {
        Table {
            source,
            table,
            span,
            what,
            requested: RefCell::new(Vec::new()),
        }
    }

    /// Returns the value of `key` if it is present, and marks the key as allowed.
    pub fn get(&self, key: &'static str) -> Option<Value<'a>> {
        self.requested.borrow_mut().push(key);
        (self.source.on_request)(self.what, key);
        let (found, value) = self.table.iter().find(|(k, _)| k.get_ref() == key)?;
        Some(Value {
            source: self.source,
            value,
            key: found.get_ref(),
        })
    }

    /// Reads the value of `key` if it is present.
    pub fn optional<T>(
        &self,
        key: &'static str,
        read: impl FnOnce(&Value<'a>) -> Result<T, FormatError>,
    ) -> Result<Option<T>, FormatError> {
        self.get(key).as_ref().map(read).transpose()
    }

    /// Reads each item of the list `key`, which is empty if the key is absent.
    pub fn list<T>(
        &self,
        key: &'static str,
        read: fn(&Value<'a>) -> Result<T, FormatError>,
    ) -> Result<Vec<T>, FormatError> {
        let items = self.optional(key, Value::list)?;
        items.iter().flatten().map(read).collect()
    }

    /// Returns the value of `key` or of `former`, its name in an earlier release. Fails if both are
    /// present.
    pub fn get_with_alias(
        &self,
        key: &'static str,
        former: &'static str,
    ) -> Result<Option<Value<'a>>, FormatError> {
        // Errors list every requested key as allowed. Request the former name only if the table
        // uses it, so that errors do not suggest that name.
        let former_value = self.has(former).then(|| self.get(former)).flatten();
        match (self.get(key), former_value) {
            (Some(_), Some(second)) => Err(second.error(
                error!("`{former}` is the former name of `{key}`").hint("keep one of the two"),
            )),
            (value, former_value) => Ok(value.or(former_value)),
        }
    }

    /// Like `get`, but fails if the key is missing.
    pub fn require(&self, key: &'static str) -> Result<Value<'a>, FormatError> {
        self.get(key)
            .ok_or_else(|| self.error(format!("{} lacks the key `{key}`", self.what)))
    }

    /// Fails if the table has a key that was never requested.
    pub fn finish(self) -> Result<(), FormatError> {
        self.finish_except(|_| false)
    }

    /// Like `finish`, but also allows the keys for which `is_allowed` holds.
    pub fn finish_except(self, is_allowed: fn(&str) -> bool) -> Result<(), FormatError> {
        let requested = self.requested.borrow();
        match self
            .table
            .keys()
            .find(|k| !requested.contains(&k.get_ref().as_ref()) && !is_allowed(k.get_ref()))
        {
            None => Ok(()),
            Some(key) => {
                let mut allowed: Vec<_> = requested.clone();
                allowed.sort_unstable();
                allowed.dedup();
                let message = format!(
                    "unknown key `{}` in {}{}; allowed: {}",
                    key.get_ref(),
                    self.what,
                    did_you_mean(key.get_ref(), allowed.iter().copied()),
                    allowed.join(", ")
                );
                Err(self.source.error(key.span(), message))
            }
        }
    }

    /// Builds an error located at the table.
    pub fn error(&self, message: impl Into<Error>) -> FormatError {
        self.source.error(self.span.clone(), message)
    }

    /// Builds the error for a table that must have exactly one of the keys in `allowed`. The
    /// message lists the keys in `given`, or all of the table's keys if `given` is empty.
    /// `subject` names the table, and `what` is the kind of key, such as `action`.
    pub fn exactly_one_error(
        &self,
        subject: &str,
        given: &[&str],
        what: &str,
        allowed: &[&str],
    ) -> FormatError {
        let keys = self.table.keys().map(|key| format!("`{}`", key.get_ref()));
        let found: Vec<String> = match given {
            [] => keys.collect(),
            _ => given.iter().map(|name| format!("`{name}`")).collect(),
        };
        let found = match found.as_slice() {
            [] => "nothing".to_string(),
            found => found.join(" and "),
        };
        let mut keys = self.table.keys();
        let hint = keys
            .find_map(|key| {
                let hint = did_you_mean(key.get_ref(), allowed.iter().copied());
                (given.is_empty() && !hint.is_empty()).then_some(hint)
            })
            .unwrap_or_default();
        self.error(format!(
            "{subject} must name exactly one {what}, found {found}{hint}; allowed: {}",
            allowed.join(", ")
        ))
    }

    /// Returns the table's name for messages, as in `[[fault]]`.
    pub fn what(&self) -> &'static str {
        self.what
    }

    /// Whether the table has `key`. Unlike `get`, this does not mark the key as allowed.
    pub fn has(&self, key: &str) -> bool {
        self.table.iter().any(|(k, _)| k.get_ref() == key)
    }
}

impl<'a> Value<'a> {
    /// Builds an error located at the value.
    pub fn error(&self, message: impl Into<Error>) -> FormatError {
        self.source.error(self.value.span(), message)
    }

    /// Whether the value belongs to a Cargo test instead of a scenario. There, one item can stand
    /// for a list, and only the simulator knows the names of programs and marks.
    pub(super) fn is_in_script(&self) -> bool {
        self.source.is_script
    }

    /// Builds the error for a value of the wrong type. `what` describes the expected type.
    fn type_error(&self, what: &str) -> FormatError {
        self.error(format!(
            "`{}` must be {what}, not {}",
            self.key,
            self.value.get_ref().type_str()
        ))
    }

    /// Reads a string.
    pub fn str(&self) -> Result<&'a str, FormatError> {
        self.value
            .get_ref()
            .as_str()
            .ok_or_else(|| self.type_error("a string"))
    }

    /// Like [`Self::str`], but returns a copy.
    pub fn string(&self) -> Result<String, FormatError> {
        self.str().map(String::from)
    }

    /// Reads a seed, as a number or a string.
    pub fn seed(&self) -> Result<u64, FormatError> {
        match self.value.get_ref() {
            DeValue::String(text) => parse_seed(text).map_err(|reason| self.error(reason)),
            DeValue::Integer(number) if self.is_in_script() => {
                let seed = u64::from_str_radix(number.as_str(), number.radix());
                seed.map_err(|_| self.error(format!("invalid seed {number}")))
            }
            _ => self.int(0, i64::MAX),
        }
    }

    /// Reads a TOML date or date-time, or a string in the same format.
    pub fn date(&self) -> Result<Date, FormatError> {
        let date = match self.value.get_ref() {
            DeValue::Datetime(date) => date.to_string().parse(),
            DeValue::String(text) => text.parse(),
            _ => return Err(self.type_error("a date such as 2027-03-01")),
        };
        date.map_err(|reason: Error| self.error(reason))
    }

    /// Reads `true` or `false`.
    pub fn bool(&self) -> Result<bool, FormatError> {
        self.value
            .get_ref()
            .as_bool()
            .ok_or_else(|| self.type_error("true or false"))
    }

    /// Reads an integer in `min..=max`.
    pub fn int<T: TryFrom<i64>>(&self, min: i64, max: i64) -> Result<T, FormatError> {
        let integer = self
            .value
            .get_ref()
            .as_integer()
            .ok_or_else(|| self.type_error("a whole number"))?;
        let out_of_range = || {
            self.error(format!(
                "`{}` is {integer}; allowed: {min} to {max}",
                self.key
            ))
        };
        let number =
            i64::from_str_radix(integer.as_str(), integer.radix()).map_err(|_| out_of_range())?;
        if !(min..=max).contains(&number) {
            return Err(out_of_range());
        }
        T::try_from(number).map_err(|_| out_of_range())
    }

    /// Returns the items of a list.
    pub fn list(&self) -> Result<Vec<Value<'a>>, FormatError> {
        if self.is_in_script() && !self.is_list() {
            return Ok(vec![*self]);
        }
        let array = self
            .value
            .get_ref()
            .as_array()
            .ok_or_else(|| self.type_error("a list"))?;
        Ok(array
            .iter()
            .map(|value| Value {
                source: self.source,
                value,
                key: self.key,
            })
            .collect())
    }

    /// Reads a table. `what` names the table in messages, as in `[[fault]]`.
    pub fn table(&self, what: &'static str) -> Result<Table<'a>, FormatError> {
        let table = self
            .value
            .get_ref()
            .as_table()
            .ok_or_else(|| self.type_error("a table"))?;
        Ok(Table::new(self.source, table, self.value.span(), what))
    }

    /// Returns the entries of a table with user-defined keys.
    pub fn entries(&self) -> Result<Vec<(&'a str, Value<'a>)>, FormatError> {
        let table = self
            .value
            .get_ref()
            .as_table()
            .ok_or_else(|| self.type_error("a table"))?;
        let entry = |(key, value): (&'a Spanned<_>, &'a Spanned<DeValue<'a>>)| {
            let key: &'a std::borrow::Cow<'a, str> = key.get_ref();
            let value = Value {
                source: self.source,
                value,
                key,
            };
            (key.as_ref(), value)
        };
        Ok(table.iter().map(entry).collect())
    }

    /// Reads a single value or a non-empty list of values.
    pub fn one_or_more<T>(
        &self,
        read: impl Fn(&Value<'a>) -> Result<T, FormatError>,
    ) -> Result<Vec<T>, FormatError> {
        if !self.is_list() {
            return Ok(vec![read(self)?]);
        }
        match self.list()?.as_slice() {
            [] => Err(self.error(format!("`{}` must not be an empty list", self.key))),
            list => list.iter().map(read).collect(),
        }
    }

    /// Iterates over the names from [`Table::declare_hosts`].
    pub fn hosts(&self) -> impl Iterator<Item = &'a String> {
        self.source.hosts.get().into_iter().flatten()
    }

    /// Returns the target that `[names]` gives to `name`, ignoring case.
    pub fn alias(&self, name: &str) -> Option<&'a str> {
        let mut aliases = self.source.aliases.get()?.iter();
        Some(&aliases.find(|(it, _)| it.eq_ignore_ascii_case(name))?.1)
    }

    /// Whether the value is `true` or `false`.
    pub fn is_bool(&self) -> bool {
        self.value.get_ref().is_bool()
    }

    /// Whether the value is a table.
    pub fn is_table(&self) -> bool {
        self.value.get_ref().is_table()
    }

    /// Whether the value is a list.
    pub fn is_list(&self) -> bool {
        self.value.get_ref().is_array()
    }

    /// Whether the value is a string.
    pub fn is_str(&self) -> bool {
        self.value.get_ref().is_str()
    }

    /// Reads a duration of up to a year, such as `250us`, `40ms`, `5s`, `2m` or `1h`, in
    /// microseconds.
    pub fn duration_us(&self) -> Result<u64, FormatError> {
        let (text, us) = self.time()?;
        match us {
            0..=YEAR_US => Ok(us),
            _ => Err(self.error(format!(
                "`{}` is \"{text}\"; at most a year is allowed, \"{}\"",
                self.key,
                duration_text(YEAR_US)
            ))),
        }
    }

    /// Reads an unbounded duration. Returns its text and its value in microseconds.
    fn time(&self) -> Result<(&'a str, u64), FormatError> {
        let text = self
            .str()
            .map_err(|_| self.type_error("a duration with a unit, such as \"5s\""))?;
        let us = parse_duration(text).ok_or_else(|| {
            self.error(
                error!("invalid duration \"{text}\" for `{}`", self.key).hint(
                    "use a number and a unit \
                 (us, ms, s, m, h), as in \"250ms\"",
                ),
            )
        })?;
        Ok((text, us))
    }

    /// Reads a duration in whole milliseconds from 1 ms to an hour, as server settings require.
    pub fn duration_ms(&self) -> Result<u32, FormatError> {
        let (text, us) = self.time()?;
        let (ms, rest) = (us / 1_000, us % 1_000);
        let is_valid = match self.is_in_script() {
            true => u32::try_from(ms).is_ok(),
            false => rest == 0 && (1..=HOUR_MS).contains(&ms),
        };
        if !is_valid {
            return Err(self.error(format!(
                "`{}` is \"{text}\"; it must be whole milliseconds, from 1ms to 1h",
                self.key
            )));
        }
        Ok(ms as u32)
    }

    /// Reads a range such as `["1ms", "5ms"]`, or one duration for both ends, in microseconds.
    pub fn range_us(&self) -> Result<(u64, u64), FormatError> {
        if self.is_str() {
            return self.duration_us().map(|d| (d, d));
        }
        match self.list()?.as_slice() {
            [both] if self.is_in_script() => both.range_us(),
            [low, high] => {
                let (low, high) = (low.duration_us()?, high.duration_us()?);
                if low > high {
                    return Err(self.error(format!(
                        "invalid range for `{}`: the minimum exceeds the maximum",
                        self.key
                    )));
                }
                Ok((low, high))
            }
            other => Err(self.error(
                error!(
                    "invalid range for `{}`: found {} values",
                    self.key,
                    other.len()
                )
                .hint(
                    "use one duration or two, as \
                 in [\"1ms\", \"5ms\"]",
                ),
            )),
        }
    }

    /// Reads one of `words`.
    pub fn keyword(&self, words: &[&'static str]) -> Result<&'static str, FormatError> {
        self.word(&Vec::from_iter(words.iter().map(|word| (*word, *word))))
    }

    /// Reads one of the keywords in `words` and returns its value.
    pub fn word<T: Copy>(&self, words: &[(&'static str, T)]) -> Result<T, FormatError> {
        let found = self.str()?;
        match words.iter().find(|(word, _)| *word == found) {
            Some((_, value)) => Ok(*value),
            None => {
                let allowed: Vec<_> = words.iter().map(|(word, _)| *word).collect();
                Err(self.error(format!(
                    "`{}` is \"{found}\"{}; allowed: {}",
                    self.key,
                    did_you_mean(found, allowed.iter().copied()),
                    allowed.join(", ")
                )))
            }
        }
    }
}

const HOUR_MS: u64 = 3_600_000;
/// The longest accepted duration: a leap year.
const YEAR_US: u64 = 366 * 24 * 3_600_000_000;

/// Parses a duration of up to a year from a command or option, and returns it in microseconds. The
/// error is the text of a `hint:` line.
pub fn time_span_us(text: &str) -> Result<u64, Error> {
    match parse_duration(text) {
        Some(us @ 0..=YEAR_US) => Ok(us),
        Some(_) => Err(error!("use at most a year ({})", duration_text(YEAR_US))),
        None => Err(Error::from(
            "use a number with a unit (ms, s, m or h), as in 90s".to_string(),
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_requires_a_unit() {
        assert_eq!(parse_duration("250ms"), Some(250_000));
        assert_eq!(parse_duration("7us"), Some(7));
        assert_eq!(parse_duration("2m"), Some(120_000_000));
        assert_eq!(parse_duration("8784h"), Some(YEAR_US));
        assert_eq!(parse_duration("99999999999999999999s"), Some(u64::MAX));
        assert_eq!(time_span_us("8784h"), Ok(YEAR_US));
        let too_long = time_span_us("8785h").expect_err("longer than a year");
        assert!(
            too_long.to_string().contains("at most a year"),
            "{too_long}"
        );
        for bad in ["", "5", "s", "5 s", "-5s", "5sec", "9000h0"] {
            assert_eq!(parse_duration(bad), None, "{bad}");
        }
    }

    #[test]
    fn durations_round_trip() {
        for us in [
            0,
            1,
            999,
            1_000,
            1_500,
            30_000_000,
            60_000_000,
            90_000_000,
            3_600_000_000,
        ] {
            assert_eq!(parse_duration(&duration_text(us)), Some(us), "{us}");
        }
        assert_eq!(duration_text(90_000_000), "90s");
        assert_eq!(duration_text(1_500), "1500us");
    }
}
