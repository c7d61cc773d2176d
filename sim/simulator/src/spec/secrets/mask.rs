//! Replaces secrets in text with their names, as in `***DB_PASSWORD***`.

use aho_corasick::AhoCorasick;
use base64::Engine;
use base64::engine::general_purpose::{STANDARD_NO_PAD, URL_SAFE_NO_PAD};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

/// A match of at least this many bytes is unlikely to be a coincidence.
const DISTINCTIVE_BYTES: usize = 8;
/// The length of the fragments that [`Mask::apply_to_excerpt`] removes, in characters.
const FRAGMENT_CHARS: usize = 4;
/// The start of the lines that the test frameworks parse, and the length of their keywords.
const FRONT_END_LINE: (&str, usize) = ("zabsim: ", "zabsim: uncaught exception".len());

/// Finds the secrets of a run, also in their common encodings. The default finds nothing.
#[derive(Clone, Default)]
pub struct Mask(Option<Arc<Patterns>>);

struct Patterns {
    searcher: AhoCorasick,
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
    /// Creates the mask for these values, each with its name.
    pub(super) fn new(secrets: BTreeMap<String, String>) -> Mask {
        let mut forms = BTreeMap::new();
        for (value, name) in &secrets {
            // The replacement must not end a JSON string.
            let name = name.replace(
                |it: char| !it.is_ascii_alphanumeric() && !".-".contains(it),
                "_",
            );
            forms.extend(
                encodings(value)
                    .into_iter()
                    .map(|form| (form, name.clone())),
            );
        }
        Mask((!forms.is_empty()).then(|| {
            Arc::new(Patterns {
                searcher: AhoCorasick::new(forms.keys())
                    .expect("the sizes of variables are limited"),
                names: forms.into_values().collect(),
                values: secrets.into_keys().collect(),
            })
        }))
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
            let found = all.searcher.find_overlapping_iter(bytes);
            found.map(|it| (it.range(), &*all.names[it.pattern()]))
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
    pub(crate) fn apply_to_excerpt(&self, text: &str) -> String {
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
    let visible = Vec::from_iter(pieces.iter().step_by(2).map(|it| regex::escape(it)));
    let pattern = || regex::Regex::new(&format!("^{}$", visible.join(".+")));
    // Text such as "*** fatal error ***" is not the name of a secret.
    let has_names = pieces.len() % 2 == 1
        && pieces
            .iter()
            .skip(1)
            .step_by(2)
            .all(|it| !it.is_empty() && !it.contains(' '));
    masked == original
        || has_names && !original.contains("***") && pattern().is_ok_and(|it| it.is_match(original))
}

/// Returns `value` as it is, and as it appears in quotes, URLs, XML, hexadecimal and Base64.
fn encodings(value: &str) -> Vec<String> {
    let json = serde_json::Value::from(value).to_string();
    let json = &json[1..json.len() - 1];
    let json_escaping = |escapes: fn(u16) -> bool| {
        String::from_iter(json.encode_utf16().map(|it| match u8::try_from(it) {
            Ok(byte) if byte.is_ascii() && !escapes(it) => char::from(byte).to_string(),
            _ => format!("\\u{it:04x}"),
        }))
    };
    let url = String::from_iter(value.bytes().map(|it| {
        match it.is_ascii_alphanumeric() || b"-._~".contains(&it) {
            true => char::from(it).to_string(),
            false => format!("%{it:02X}"),
        }
    }));
    let mut forms = vec![
        value.into(),
        json.into(),
        // As a scenario stores it.
        zabsim_types::text::quoted(&value.replace('{', "{lbrace}"))
            .trim_matches('"')
            .into(),
        // Python's and Go's JSON.
        json_escaping(|_| false),
        json_escaping(|it| b"<>&".map(u16::from).contains(&it)),
        // Python's strings and a shell's trace.
        value.replace('\\', r"\\").replace('\'', r"\'"),
        value.replace('\'', r"'\''"),
        value.replace('\'', r#"'"'"'"#),
        value
            .replace('&', "&amp;")
            .replace('<', "&lt;")
            .replace('>', "&gt;")
            .replace('"', "&quot;"),
        url.replace("%20", "+"),
        url.replace("%2F", "/"),
        url,
        String::from_iter(value.bytes().map(|it| format!("{it:02x}"))),
    ];
    // Within longer data, the encoding depends on the offset, and its ends on the adjacent bytes.
    for offset in 0..3_usize {
        let bytes = [&vec![0; offset], value.as_bytes()].concat();
        let own = (offset * 8).div_ceil(6)..bytes.len() * 8 / 6;
        if own.len() >= DISTINCTIVE_BYTES {
            forms.extend(
                [STANDARD_NO_PAD, URL_SAFE_NO_PAD].map(|it| it.encode(&bytes)[own.clone()].into()),
            );
        }
    }
    forms
}
