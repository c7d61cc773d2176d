//! A fast path that parses entries with Jepsen's field names without building a map.
//!
//! This parser gives up on any spelling that [`maps`](super::maps) treats specially, and the
//! general parser then reads the entry. A property test checks that both parsers agree.

use super::entry::{Entry, Kind};
use super::fast_values::{FastParser, Literal};
use super::fields::{self, operation};
use serde_json::Value;

/// The maximum number of cached operation names. Most histories have only a few.
const OPERATIONS_MAX: usize = 16;

/// A field of an entry. `End` stands for the closing brace.
#[derive(Clone, Copy)]
enum Field {
    Process,
    Type,
    Operation,
    Value,
    Index,
    Time,
    Key,
    Error,
    Other,
    End,
}

/// The fast entry parser. A test tool writes the fields of all entries in the same order. The
/// parser therefore caches the bytes between the values of one entry, and tries to match those
/// bytes first in the next entry.
#[derive(Default)]
pub(super) struct FastEntryParser {
    /// For each field of the previous entry, the bytes before its value and the field's meaning.
    layout: Vec<(Literal, Field)>,
    /// Operation names as written, each with its canonical name.
    operations: Vec<(Literal, String)>,
}

impl FastEntryParser {
    /// Parses an entry. `None` unless it has `process`, `type`, `f` and `value` under exactly these
    /// names.
    #[inline]
    pub fn entry(&mut self, cursor: &mut FastParser<'_>, line: u64) -> Option<Entry> {
        let (mut process, mut kind, mut f, mut value) = (None, None, None, None);
        let (mut key, mut error, mut index, mut time) = (None, None, None, None);
        let unless_nil = |value: Value| (!value.is_null()).then_some(value);
        if !cursor.consume_byte(b'{') {
            return None;
        }
        for at in 0.. {
            let field = match self.layout.get(at) {
                Some((before, field)) if cursor.consume_literal(before) => *field,
                _ => self.learn_field(cursor, at)?,
            };
            match field {
                Field::Process => process = Some(cursor.integer()?),
                Field::Type => kind = Some(Kind::from_exact_name(cursor.name()?)?),
                Field::Operation => f = Some(self.operation(cursor)?),
                Field::Value => value = Some(cursor.value()?),
                Field::Index => index = Some(cursor.integer()?),
                Field::Time => time = Some(cursor.integer()?),
                Field::Key => key = unless_nil(cursor.value()?),
                Field::Error => error = unless_nil(cursor.value()?),
                Field::Other => drop(cursor.value()?),
                Field::End => break,
            }
        }
        Some(Entry {
            line,
            process: process?.into(),
            kind: kind?,
            f: f?,
            key,
            value: value?,
            error,
            index,
            time,
            whole: None,
        })
    }

    /// Parses the name of the next field, or the closing brace. Caches the consumed bytes as
    /// element `at` of `layout`.
    #[inline(never)]
    fn learn_field(&mut self, cursor: &mut FastParser<'_>, at: usize) -> Option<Field> {
        let (before, field) = cursor.literal(|cursor| {
            if cursor.consume_byte(b'}') {
                return Some(Field::End);
            }
            let field = match cursor.name()? {
                b"process" => Field::Process,
                b"type" => Field::Type,
                b"f" => Field::Operation,
                b"value" => Field::Value,
                b"index" => Field::Index,
                b"time" => Field::Time,
                b"key" => Field::Key,
                b"error" => Field::Error,
                other if is_ignored_field(other) => Field::Other,
                _ => return None,
            };
            // Require whitespace, so that the cached `:f` cannot match `:foo`.
            cursor.skip_blanks().then_some(field)
        })?;
        match self.layout.get_mut(at) {
            Some(known) => *known = (before, field),
            None => self.layout.push((before, field)),
        }
        Some(field)
    }

    /// Parses an operation name and returns its canonical form.
    #[inline]
    fn operation(&mut self, cursor: &mut FastParser<'_>) -> Option<String> {
        let mut known = self.operations.iter();
        if let Some((_, f)) = known.find(|(written, _)| cursor.consume_word(written)) {
            return Some(f.clone());
        }
        let (written, f) =
            cursor.literal(|cursor| cursor.text().filter(|f| !f.starts_with(':')))?;
        let f = operation(f);
        if self.operations.len() < OPERATIONS_MAX {
            self.operations.push((written, f.clone()));
        }
        Some(f)
    }
}

/// Whether the general parser would also ignore the field `name`, as it does `:node`.
fn is_ignored_field(name: &[u8]) -> bool {
    let is_normalized = |byte: &u8| byte.is_ascii() && !byte.is_ascii_uppercase() && *byte != b':';
    let mut known = fields::ALL.iter().copied().flatten();
    name.iter().all(is_normalized) && known.all(|known| known.as_bytes() != name)
}

#[cfg(test)]
mod tests {
    use crate::intake::entries::{Entries, Entry};
    use crate::intake::error::InputError;
    use crate::intake::fast_values::FastParser;
    use crate::intake::source::Source;
    use proptest::prelude::*;
    use proptest::sample::select;

    /// A sample entry in EDN that the fast path accepts.
    const EDN: &str = r#"{:type :ok, :f :read, :value [7 {:a "é"} nil], :process 3, :time -12, :index 5, :node "n1"}"#;
    /// A sample entry in JSON that the fast path accepts.
    const JSON: &str = r#"{"type": "invoke", "f": "W", "value": [7, null, true], "process": 3, "key": "k", "error": null}"#;

    /// Valid and invalid fragments to splice into an entry.
    const PIECES: &str = "| |,|:|\"|\\|\n|\t|;|#|#_|/|-|+|.5|N|e3|0|9223372036854775808|[|]|{|}|(|nil|null|X|é|\u{a0}|\u{201c}\
        | :value 1| :fo :w| :Value 1| :result 2| :err 3| :start 4| :key nil| :type :info| :process :nemesis| :status \":ok\"\
        |,\"val\":1|,\":f\":\"cas\"|,\"f\":\":read\"|,\"time\":\"7\"|,\"call\":1|,\"key\":null";

    fn read(text: &str) -> Result<Vec<Entry>, InputError> {
        let mut source = Source::new(text.as_bytes())?;
        let mut entries = Entries::new(&mut source)?;
        std::iter::from_fn(|| entries.read_next().transpose()).collect()
    }

    /// Parses an entry with `fields` twice: on the fast path, and with a tab that forces the
    /// general parser.
    ///
    /// Two copies of `template` precede the entry. The first entry of a file always goes to the
    /// general parser, so a second copy is needed to fill the fast parser's layout cache.
    fn parse_with_both(template: &str, fields: &str) -> [Result<Vec<Entry>, InputError>; 2] {
        [' ', '\t'].map(|blank| {
            let indented = template.replacen('{', "{ ", 1);
            read(&format!(
                "{template}\n{indented}\n{{{blank}{fields}}}\n{template}\n"
            ))
        })
    }

    #[test]
    fn tokens_with_a_common_prefix_are_distinct() {
        for fields in [
            ":type :ok, :f :read, :value7 :process 3",
            ":type :ok, :f :read:value 7, :process 3",
        ] {
            let [fast, general] = parse_with_both(EDN, fields);
            assert_eq!(fast, general, "{fields}");
        }
    }

    #[test]
    fn the_fast_path_reads_jepsen_output_without_tabs() {
        for (text, json) in [(EDN, false), (JSON, true)] {
            let length = |text: &str| {
                let mut cursor = FastParser::new(text.as_bytes(), json);
                let entry = super::FastEntryParser::default().entry(&mut cursor, 1);
                entry.map(|_| cursor.taken())
            };
            assert_eq!(length(text), Some(text.len()));
            assert_eq!(length(&text[..text.len() - 1]), None);
            let with_tab = text.replacen('{', "{\t", 1);
            assert_eq!(length(&with_tab), None);
            assert_eq!(FastParser::new(with_tab.as_bytes(), json).value(), None);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(10_000))]

        #[test]
        fn both_readers_agree(
            template in select(vec![EDN, JSON]),
            changes in prop::collection::vec((0..110usize, 0..3usize, select(PIECES.split('|').collect::<Vec<_>>())), 1..3),
        ) {
            let mut letters: Vec<char> = template[1..template.len() - 1].chars().collect();
            for (at, lost, piece) in changes {
                let [from, to] = [at, at + lost].map(|at| at.min(letters.len()));
                letters.splice(from..to, piece.chars());
            }
            let fields = String::from_iter(letters);
            let [fast, general] = parse_with_both(template, &fields);
            prop_assert_eq!(fast, general, "{}", fields);
        }
    }
}
