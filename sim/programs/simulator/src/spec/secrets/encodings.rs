//! Builds the mask that finds secrets in their common encodings.

use aho_corasick::AhoCorasick;
use base64::Engine;
use base64::engine::general_purpose::{STANDARD_NO_PAD, URL_SAFE_NO_PAD};
use std::collections::BTreeMap;
use std::ops::Range;
use zabsim_engine::spec::mask::{Mask, Searcher};
use zabsim_types::redaction::DISTINCTIVE_BYTES;

struct Automaton(AhoCorasick);

impl Searcher for Automaton {
    fn find_all(&self, bytes: &[u8]) -> Vec<(Range<usize>, usize)> {
        let matches = self.0.find_overlapping_iter(bytes);
        Vec::from_iter(matches.map(|found| (found.range(), found.pattern().as_usize())))
    }
}

/// Creates the mask for these values, each with its name.
pub(super) fn mask_of(secrets: BTreeMap<String, String>) -> Mask {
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
    if forms.is_empty() {
        return Mask::default();
    }
    let searcher = AhoCorasick::new(forms.keys()).expect("the sizes of variables are limited");
    Mask::new(
        Box::new(Automaton(searcher)),
        forms.into_iter().collect(),
        secrets.into_keys().collect(),
    )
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
