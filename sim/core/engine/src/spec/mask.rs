//! Replaces secrets in text with their names, as in `***DB_PASSWORD***`.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt;
use std::ops::Range;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::Arc;
use zabsim_types::redaction::{DISTINCTIVE_BYTES, Redactor, with_names};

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
    /// The searcher's patterns, each with the name of its secret.
    forms: Vec<(String, String)>,
    /// The secrets without any encoding.
    values: Vec<String>,
}

impl fmt::Debug for Mask {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Mask").finish_non_exhaustive()
    }
}

impl Mask {
    /// Creates the mask for the secret `values`. `searcher` finds their encoded `forms`, each of
    /// which has the name of its secret.
    pub fn new(
        searcher: Box<dyn Searcher>,
        forms: Vec<(String, String)>,
        values: Vec<String>,
    ) -> Mask {
        Mask(Some(Arc::new(Patterns {
            searcher,
            forms,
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
            .flat_map(|patterns| &patterns.forms)
            .map(|(_, name)| name.as_str())
            .collect()
    }

    /// Returns a redactor that knows the secrets.
    pub fn redactor(&self) -> Redactor {
        let mut redactor = Redactor::default();
        for (form, name) in self.0.iter().flat_map(|patterns| &patterns.forms) {
            redactor.declare(name, form);
        }
        redactor
    }

    /// Iterates over the occurrences of secrets, which may overlap, each with the secret's name.
    fn find<'a>(&'a self, bytes: &'a [u8]) -> impl Iterator<Item = (Range<usize>, &'a str)> {
        self.0.iter().flat_map(move |all| {
            let found = all.searcher.find_all(bytes).into_iter();
            found.map(|(range, pattern)| (range, &*all.forms[pattern].1))
        })
    }

    /// Returns the name of a secret in `bytes`. Ignores short secrets, which may be there by chance.
    fn name_in<'a>(&'a self, bytes: &'a [u8]) -> Option<&'a str> {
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
        let found = self.find(text.as_bytes()).filter(|(at, _)| !is_keyword(at));
        with_names(text, found.collect())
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
