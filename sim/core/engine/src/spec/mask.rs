//! Replaces secrets in text with their names, as in `***DB_PASSWORD***`.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt;
use std::ops::Range;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::Arc;

/// A match of at least this many bytes is unlikely to be a coincidence.
pub const DISTINCTIVE_BYTES: usize = 8;
/// The length of the fragments that [`Mask::apply_to_excerpt`] removes, in characters.
const FRAGMENT_CHARS: usize = 4;
/// The start of the lines that the test frameworks parse, and the length of their keywords.
const FRONT_END_LINE: (&str, usize) = ("zabsim: ", "zabsim: uncaught exception".len());

/// Searches for a fixed list of byte strings.
pub trait Searcher: Send + Sync + RefUnwindSafe + UnwindSafe {
    /// Returns the occurrences, which may overlap, each with the index of its pattern.
    fn find_all(&self, bytes: &[u8]) -> Vec<(Range<usize>, usize)>;
}

/// Finds the secrets of a run, also in their common encodings. The default finds nothing.
#[derive(Clone, Default)]
pub struct Mask(Option<Arc<Patterns>>);

struct Patterns {
    searcher: Box<dyn Searcher>,
    /// The name of the secret for each of the searcher's patterns.
    names: Vec<String>,
    /// The secrets without any encoding.
    values: Vec<String>,
}

impl fmt::Debug for Mask {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Mask").finish_non_exhaustive()
    }
}

impl Mask {
    /// Creates the mask for the secret `values`. `searcher` finds their encoded forms, and `names`
    /// has the name of the secret for each form.
    pub fn new(searcher: Box<dyn Searcher>, names: Vec<String>, values: Vec<String>) -> Mask {
        Mask(Some(Arc::new(Patterns {
            searcher,
            names,
            values,
        })))
    }

    /// Whether there are no secrets.
    pub fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// Returns the names of the secrets.
    pub fn names(&self) -> BTreeSet<&str> {
        self.0
            .iter()
            .flat_map(|it| &it.names)
            .map(String::as_str)
            .collect()
    }

    /// Iterates over the occurrences of secrets, which may overlap, each with the secret's name.
    fn find<'a>(&'a self, bytes: &'a [u8]) -> impl Iterator<Item = (Range<usize>, &'a str)> {
        self.0.iter().flat_map(move |all| {
            let found = all.searcher.find_all(bytes).into_iter();
            found.map(|(range, pattern)| (range, &*all.names[pattern]))
        })
    }

    /// Returns the name of a secret in `bytes`. Ignores short secrets, which may be there by chance.
    pub(crate) fn name_in<'a>(&'a self, bytes: &'a [u8]) -> Option<&'a str> {
        self.find(bytes)
            .find(|(at, _)| at.len() >= DISTINCTIVE_BYTES)
            .map(|(_, name)| name)
    }

    /// Returns `text` without its secrets. The result is borrowed only if it is unchanged.
    pub fn apply<'a>(&self, text: &'a str) -> Cow<'a, str> {
        // The password `test` must not hide "zabsim: test failed" from a test framework.
        let is_keyword = |at: &Range<usize>| {
            text.starts_with(FRONT_END_LINE.0)
                && at.end <= FRONT_END_LINE.1
                && text[at.clone()].bytes().all(|it| it.is_ascii_lowercase())
        };
        let mut found = Vec::from_iter(self.find(text.as_bytes()).filter(|it| !is_keyword(&it.0)));
        if found.is_empty() {
            return text.into();
        }
        found.sort_by_key(|(at, _)| (at.start, usize::MAX - at.end));
        let (mut masked, mut end) = (String::new(), 0);
        for (at, name) in found {
            if at.start >= end {
                masked.extend([&text[end..at.start], "***", name, "***"]);
            }
            end = end.max(at.end);
        }
        (masked + &text[end..]).into()
    }

    /// Like [`Mask::apply`], for a name whose words may be parts of a secret, in any case. A short
    /// secret counts only as a whole word, because names are made of ordinary words.
    pub(crate) fn apply_to_name(&self, name: &str) -> String {
        const SEPARATORS: [char; 3] = [' ', '/', '.'];
        let name = match self.name_in(name.as_bytes()) {
            Some(_) => self.apply(name),
            None => name.into(),
        };
        let mut masked = String::new();
        for part in name.split_inclusive(SEPARATORS) {
            let word = part.trim_end_matches(SEPARATORS);
            let is_word = |value: &[u8]| value.eq_ignore_ascii_case(word.as_bytes());
            let mut values = self.0.iter().flat_map(|secret| &secret.values);
            let secret = values.find(|value| match word.len() {
                ..DISTINCTIVE_BYTES => is_word(value.as_bytes()),
                length => value.as_bytes().windows(length).any(is_word),
            });
            masked += &secret.map_or(word.into(), |value| self.apply(value));
            masked += &part[word.len()..];
        }
        masked
    }

    /// Like [`Mask::apply`], for a text that may have shortened or split a secret. Also hides the
    /// fragments of secrets, and therefore sometimes ordinary words.
    pub fn apply_to_excerpt(&self, text: &str) -> String {
        let values = self.0.iter().flat_map(|it| &it.values);
        let values = Vec::from_iter(values.map(|it| Vec::from_iter(it.chars())));
        let fragments =
            BTreeSet::from_iter(values.iter().flat_map(|it| it.windows(FRAGMENT_CHARS)));
        let letters = Vec::from_iter(self.apply(text).chars());
        let mut masked = letters.clone();
        for (at, window) in letters.windows(FRAGMENT_CHARS).enumerate() {
            if fragments.contains(window) {
                masked[at..][..FRAGMENT_CHARS].fill('*');
            }
        }
        String::from_iter(masked)
    }
}

/// Whether `masked` equals `original`, or could have resulted from masking it.
pub(crate) fn may_stand_for(masked: &str, original: &str) -> bool {
    let pieces = Vec::from_iter(masked.split("***"));
    let visible = Vec::from_iter(pieces.iter().step_by(2).copied());
    let mut names = pieces.iter().skip(1).step_by(2);
    // Text such as "*** fatal error ***" is not the name of a secret.
    let has_names =
        pieces.len() % 2 == 1 && names.all(|name| !name.is_empty() && !name.contains(' '));
    masked == original
        || has_names && !original.contains("***") && match_with_gaps(original, &visible).is_some()
}

/// Succeeds if `text` consists of two or more `pieces`, with a nonempty part of a line between
/// each two.
fn match_with_gaps(text: &str, pieces: &[&str]) -> Option<()> {
    let [first, middle @ .., last] = pieces else {
        return None;
    };
    let is_gap = |gap: &str| !gap.is_empty() && !gap.contains('\n');
    let mut rest = text.strip_prefix(first)?.strip_suffix(last)?;
    for piece in middle {
        let shortest = rest.chars().next()?.len_utf8();
        let (gap, after) = rest.split_at(shortest + rest[shortest..].find(piece)?);
        rest = is_gap(gap).then_some(&after[piece.len()..])?;
    }
    is_gap(rest).then_some(())
}

#[cfg(test)]
mod tests {
    use super::may_stand_for;

    #[test]
    fn a_masked_text_stands_only_for_texts_with_the_same_rest() {
        for (masked, original, expected) in [
            ("bad ***PW*** (1)", "bad horse (1)", true),
            ("bad ***PW*** (1)", "bad horse (2)", false),
            ("bad ***PW*** (1)", "bad  (1)", false),
            ("bad ***PW*** (1)", "bad two\nlines (1)", false),
            ("***A***:***B***", ":é:x:y", true),
            ("***A***:***B***", "x:", false),
            ("*** fatal error ***", "timeout", false),
        ] {
            assert_eq!(
                may_stand_for(masked, original),
                expected,
                "{masked} {original}"
            );
        }
    }
}
