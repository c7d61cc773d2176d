//! Removes secrets from everything that a run stores or prints.
//!
//! A [`Redactor`] finds a secret in two ways. It knows *values*: those of the declared secrets, and
//! those that it has learned from the run. It also recognizes *shapes*, such as `password = "…"`.
//! Learning matters because a message may quote a value without the text that gave it away, or cut
//! it short. Masking a text twice changes nothing more.

mod comparison;
mod encoded;
mod names;
mod shapes;
mod structures;
#[cfg(test)]
mod tests;

pub use comparison::{is_same_text, may_stand_for};
pub use names::{is_credential, is_setting};
pub use structures::edit_texts;

use crate::cause::normalization::{normalized, without_numbers};
use crate::text::quoted;
use encoded::{Encoded, encoded_data};
use shapes::Syntax;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::ops::{Bound, Range};

/// A match of at least this many bytes is unlikely to be a coincidence.
pub const DISTINCTIVE_BYTES: usize = 8;
/// The same limit for a value that is neither a word nor a number.
const MIXED_BYTES_MIN: usize = 6;
/// The same limit for an undeclared value that is a word, such as `postgres`.
const WORD_BYTES_MIN: usize = 12;
/// The shortest and the longest start of a value that is recognized before an ellipsis.
const CUT_BYTES: Range<usize> = 4..512;
/// Values that hide nothing, and that zabsim's own texts and ZooKeeper's own paths contain.
const RESERVED: [&str; 2] = ["password", "zookeeper"];
const ELLIPSIS: &[u8] = "…".as_bytes();

/// The position of a secret in a text, with the name that replaces it.
pub type Span<'a> = (Range<usize>, &'a str);

/// Finds and masks secrets. The default knows no values, and recognizes only shapes.
#[derive(Clone, Default)]
pub struct Redactor {
    /// The name of each known value, in each of its encodings.
    values: BTreeMap<Vec<u8>, String>,
    /// Has the [`bit_of`] each known value.
    starts: [u64; 32],
}

impl fmt::Debug for Redactor {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Redactor").finish_non_exhaustive()
    }
}

impl Redactor {
    /// Adds the value of the secret `name`, unless it could be part of ordinary text.
    pub fn declare(&mut self, name: &str, value: &str) {
        let is_mixed = !value.bytes().all(|byte| byte.is_ascii_alphabetic())
            && !value.bytes().all(|byte| byte.is_ascii_digit());
        let bytes_min = match is_mixed {
            true => MIXED_BYTES_MIN,
            false => DISTINCTIVE_BYTES,
        };
        if value.len() < bytes_min || RESERVED.contains(&value) {
            return;
        }
        // Fingerprints and behaviors replace the numbers in a value, and keep the rest.
        let mut forms = Vec::from(['0', '*', '#'].map(|digit| without_numbers(value, digit)));
        forms.push(normalized(value));
        forms.retain(|form| form.matches(char::is_alphabetic).count() >= DISTINCTIVE_BYTES);
        let escaped = quoted(value);
        forms.extend([value.into(), escaped[1..escaped.len() - 1].into()]);
        for form in forms.into_iter().map(String::into_bytes) {
            let (word, bit) = bit_of(&form);
            self.starts[word] |= bit;
            self.values.entry(form).or_insert_with(|| name.into());
        }
    }

    /// Adds the credentials in a line of output or in data. Returns whether it has any secret.
    pub fn learn(&mut self, text: &[u8]) -> bool {
        self.learn_as(text, Syntax::Text) || !self.find_values(text).is_empty()
    }

    /// Adds the credentials in a source file.
    pub fn learn_source(&mut self, code: &str) {
        self.learn_as(code.as_bytes(), Syntax::Code);
    }

    /// Adds the data of a znode if the node's name, as in `/db/password`, suggests a credential.
    pub fn learn_node(&mut self, path: &str, data: &[u8]) {
        let name = path.rsplit('/').next().unwrap_or_default().as_bytes();
        if let Some(kind) = names::kind_of(name)
            && let Ok(value) = str::from_utf8(data.trim_ascii())
            && !shapes::is_ordinary(name, kind, value)
        {
            self.declare(kind.name(), value);
        }
    }

    fn learn_as(&mut self, text: &[u8], syntax: Syntax) -> bool {
        let found = shapes::find(text, syntax);
        for (range, name) in &found {
            let value = String::from_utf8_lossy(&text[range.clone()]);
            if value.len() >= WORD_BYTES_MIN || !shapes::is_word(&value) {
                self.declare(name, &value);
            }
            // A behavior omits the slashes of a URL, and a weak password is recognized only there.
            if text.get(range.end) == Some(&b'@') {
                self.declare(name, &format!(":{value}@"));
            }
        }
        !found.is_empty()
    }

    /// Returns `text` with each secret replaced by its name, as in `***DB_PASSWORD***`. The result
    /// is borrowed only if it is unchanged.
    pub fn text<'a>(&self, text: &'a str) -> Cow<'a, str> {
        let bytes = text.as_bytes();
        let mut spans = self.find_in_excerpt(bytes, None);
        for Encoded {
            data,
            offsets,
            is_cut,
        } in encoded_data(bytes)
        {
            let found = self
                .find_in_excerpt(&data, is_cut.then_some(data.len()))
                .into_iter();
            spans.extend(found.map(|(range, name)| {
                (offsets[range.start].start..offsets[range.end - 1].end, name)
            }));
        }
        with_names(text, spans)
    }

    /// Like [`Redactor::text`], in place.
    pub fn edit(&self, text: &mut String) {
        if let Cow::Owned(masked) = self.text(text) {
            *text = masked;
        }
    }

    /// Like [`Redactor::text`], for whole data that need not be text.
    pub fn data(&self, data: &[u8]) -> Vec<u8> {
        replaced(data, self.find(data), named)
    }

    /// Like [`Redactor::text`], for a whole source file. Only its literals and comments can be
    /// credentials, and its lines keep their numbers.
    pub fn source<'a>(&self, code: &'a str) -> Cow<'a, str> {
        let (mut own, bytes) = (self.clone(), code.as_bytes());
        own.learn_source(code);
        let mut spans = own.find_values(bytes);
        spans.extend(shapes::find(bytes, Syntax::Code));
        spans.retain(|(range, _)| !bytes[range.clone()].contains(&b'\n'));
        with_names(code, spans)
    }

    /// Returns the secrets in `data`, in order and without overlaps.
    pub fn find(&self, data: &[u8]) -> Vec<Span<'_>> {
        let mut spans = self.find_values(data);
        spans.extend(shapes::find(data, Syntax::Text));
        merged(spans)
    }

    /// Like [`Redactor::find`], for one component of a znode's path. A sequential node has the same
    /// secrets as the name that its client has requested.
    pub fn find_in_name(&self, name: &str) -> Vec<Span<'_>> {
        let mut spans = self.find_values(name.as_bytes());
        spans.extend(shapes::find(
            without_sequence(name).as_bytes(),
            Syntax::Text,
        ));
        merged(spans)
    }

    /// Like [`Redactor::learn`], for the path of a znode.
    pub fn learn_path(&mut self, path: &str) -> bool {
        // A value with slashes becomes the names of several nodes.
        let spans = self.find_values(path.as_bytes()).into_iter();
        let found = Vec::from_iter(spans.map(|(range, name)| (range, name.to_owned())));
        for (range, name) in &found {
            let value = path.get(range.clone()).unwrap_or_default();
            value.split('/').for_each(|part| self.declare(name, part));
        }
        let mut has_secret = !found.is_empty();
        for name in path.split('/') {
            has_secret |= self.learn_as(without_sequence(name).as_bytes(), Syntax::Text);
        }
        has_secret
    }

    /// Also finds the start of a value before each ellipsis, and before the position `cut`.
    fn find_in_excerpt(&self, text: &[u8], cut: Option<usize>) -> Vec<Span<'_>> {
        let mut spans = self.find(text);
        if self.values.is_empty() {
            return spans;
        }
        let ellipses = (0..text.len()).filter(|at| text[*at..].starts_with(ELLIPSIS));
        for end in ellipses.chain(cut) {
            let mut starts =
                end.saturating_sub(CUT_BYTES.end)..(end + 1).saturating_sub(CUT_BYTES.start);
            spans.extend(starts.find_map(|start| {
                let part = &text[start..end];
                let mut later =
                    (self.values).range::<[u8], _>((Bound::Included(part), Bound::Unbounded));
                let (_, name) = later.next().filter(|(value, _)| value.starts_with(part))?;
                Some((start..end, name.as_str()))
            }));
        }
        spans
    }

    /// Returns the longest known value at each position of `text`.
    fn find_values(&self, text: &[u8]) -> Vec<Span<'_>> {
        if self.values.is_empty() {
            return Vec::new();
        }
        let starts = (0..text.len().saturating_sub(1)).filter(|start| {
            let (word, bit) = bit_of(&text[*start..]);
            self.starts[word] & bit != 0
        });
        let spans = starts.filter_map(|start| {
            let (length, name) = self.value_at(&text[start..])?;
            let margin = usize::from(text[start] == b':' && text[start + length - 1] == b'@');
            Some((start + margin..start + length - margin, name))
        });
        Vec::from_iter(spans.filter(|(range, _)| !is_in_mask(text, range)))
    }

    /// Returns the length and the name of the longest value with which `text` starts.
    fn value_at(&self, mut text: &[u8]) -> Option<(usize, &str)> {
        loop {
            let mut earlier =
                (self.values).range::<[u8], _>((Bound::Unbounded, Bound::Included(text)));
            let (value, name) = earlier.next_back()?;
            let shared = value
                .iter()
                .zip(text)
                .take_while(|(one, other)| one == other);
            match shared.count() {
                length if length == value.len() => return Some((length, name)),
                length => text = &text[..length],
            }
        }
    }
}

/// Returns the word and the bit of [`Redactor::starts`] for the first two bytes of `text`.
fn bit_of(text: &[u8]) -> (usize, u64) {
    (usize::from(text[0] % 32), 1 << (text[1] % 64))
}

/// Returns the name of a znode without the ten digits that a server appends to a sequential one.
fn without_sequence(name: &str) -> &str {
    let digits = name.bytes().rev().take_while(u8::is_ascii_digit).count();
    &name[..name.len() - digits / 10 * 10]
}

/// Whether `range` is part of the name in a mask.
fn is_in_mask(text: &[u8], range: &Range<usize>) -> bool {
    let is_name = |byte: &&u8| shapes::is_name_byte(**byte);
    let before = text[..range.start]
        .iter()
        .rev()
        .take(64)
        .take_while(is_name);
    let after = text[range.end..].iter().take(64).take_while(is_name);
    text[..range.start - before.count()].ends_with(b"***")
        && text[range.end + after.count()..].starts_with(b"***")
}

/// Sorts `spans`, and joins those that overlap.
fn merged(mut spans: Vec<Span<'_>>) -> Vec<Span<'_>> {
    spans.sort_by_key(|(range, _)| (range.start, usize::MAX - range.end));
    spans.dedup_by(|(next, _), (earlier, _)| {
        let overlaps = next.start < earlier.end;
        if overlaps {
            earlier.end = earlier.end.max(next.end);
        }
        overlaps
    });
    spans
}

/// Returns `text` with the result of `replacement` for the value and the name of each of `spans`.
pub fn replaced(
    text: &[u8],
    spans: Vec<Span<'_>>,
    mut replacement: impl FnMut(&[u8], &str) -> Vec<u8>,
) -> Vec<u8> {
    let (mut masked, mut end) = (Vec::new(), 0);
    for (range, name) in merged(spans) {
        masked.extend(&text[end..range.start]);
        end = range.end;
        masked.extend(replacement(&text[range], name));
    }
    masked.extend(&text[end..]);
    masked
}

fn named(_: &[u8], name: &str) -> Vec<u8> {
    format!("***{name}***").into()
}

/// Returns `text` with `***NAME***` for each of `spans`. The result is borrowed if there are none.
pub fn with_names<'a>(text: &'a str, spans: Vec<Span<'_>>) -> Cow<'a, str> {
    if spans.is_empty() {
        return text.into();
    }
    let masked = replaced(text.as_bytes(), spans, named);
    String::from_utf8_lossy(&masked).into_owned().into()
}
