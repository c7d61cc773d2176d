//! Finds uses of the phrases in `tests/data/retired-phrases.txt`, which the project has replaced
//! with standard terms.

use super::texts::{HELP, MANUAL, Text, load};
use std::collections::BTreeMap;

/// Texts to check in addition to the manual. See [`load`] for the syntax.
const OTHER_TEXTS: &[&str] = &[
    "model/**.md",
    "sim/**.md",
    "tests/**.md",
    HELP,
    "**.rs",
    "**.snap",
    "**.toml",
];

/// A file is not checked if its path contains one of these. Such files contain or parse the text of
/// earlier releases.
const EXEMPT_PATHS: &[&str] = &["tests/data/released", "/stored", "scenarios/store/"];

/// String literals that may keep a retired phrase: a fault label and a random stream's name.
/// Changing either would change recorded runs.
const FROZEN_LITERALS: [&str; 2] = ["anew", "foreign server"];

const RETIRED_PHRASES: &str = include_str!("../../../data/retired-phrases.txt");

/// Splits text into lowercase words. Punctuation is a word of its own, so that a phrase does not
/// match across sentences. Identifiers such as `client_cut` and `on-call` stay whole.
fn words(text: &str) -> Vec<String> {
    let mut spaced = String::new();
    for character in text.to_lowercase().chars() {
        if character.is_alphanumeric() || "-_'".contains(character) {
            spaced.push(character);
        } else {
            spaced.extend([' ', character, ' ']);
        }
    }
    spaced.split_whitespace().map(String::from).collect()
}

/// Returns each retired phrase with its replacement.
fn retired() -> Vec<(&'static str, &'static str)> {
    let entries = RETIRED_PHRASES.lines();
    let entries = entries.filter(|line| !line.is_empty() && !line.starts_with('#'));
    entries
        .map(|line| line.split_once(" => ").expect("PHRASE => REPLACEMENT"))
        .collect()
}

/// Returns a message for each retired phrase in `text`, including phrases that span two lines.
fn findings(text: &Text) -> Vec<String> {
    let frozen = FROZEN_LITERALS.map(|literal| format!("{literal:?}"));
    let (mut all_words, mut line_numbers) = (Vec::new(), Vec::new());
    for line in text.lines() {
        // Comment markers and string continuations do not interrupt a phrase.
        let content = line.text.trim_start_matches([' ', '/', '!', '#']);
        if !frozen.iter().any(|literal| content.contains(literal)) {
            all_words.extend(words(content.trim_end_matches('\\')));
            line_numbers.resize(all_words.len(), line.number);
        }
    }
    let mut by_first_word: BTreeMap<String, Vec<_>> = BTreeMap::new();
    for (phrase, replacement) in retired() {
        let wanted = words(phrase);
        let entries = by_first_word.entry(wanted[0].clone()).or_default();
        entries.push((wanted, phrase, replacement));
    }
    let mut found = Vec::new();
    for (at, word) in all_words.iter().enumerate() {
        for (wanted, phrase, replacement) in by_first_word.get(word).into_iter().flatten() {
            if all_words[at..].starts_with(wanted) {
                let (name, line) = (&text.name, line_numbers[at]);
                found.push(format!("{name}:{line}: \"{phrase}\"; use: {replacement}"));
            }
        }
    }
    found
}

#[test]
fn retired_phrases_are_not_used() {
    let mut texts = load(&[MANUAL, OTHER_TEXTS].concat());
    texts.retain(|text| !EXEMPT_PATHS.iter().any(|part| text.name.contains(part)));
    let found: Vec<String> = texts.iter().flat_map(findings).collect();
    assert!(found.is_empty(), "{}", found.join("\n"));
}

#[test]
fn every_listed_phrase_is_found() {
    assert!(retired().len() > 40);
    for (phrase, _) in retired() {
        let text = Text::new(
            "page.md",
            &format!("First line.\n{}.", phrase.to_uppercase()),
        );
        let expected = format!("page.md:2: \"{phrase}\"");
        let found = findings(&text);
        assert!(
            found.iter().any(|one| one.starts_with(&expected)),
            "{phrase}"
        );
    }
}

#[test]
fn a_phrase_is_found_across_comment_lines() {
    let (phrase, _) = retired()[0];
    let wrapped = format!("/// {}", phrase.replace(' ', "\n    /// "));
    assert!(wrapped.contains('\n'));
    assert_eq!(findings(&Text::new("lib.rs", &wrapped)).len(), 1);
}

#[test]
fn ordinary_technical_english_passes() {
    let text = Text::new(
        "page.md",
        "Clients around the world read stale data from a follower that is behind. Repeat the \
         test, then draw a diagram. Send both requests at once. The answer depends on the \
         threshold. Check the world. Heals are logged. A foreign key is on the page. Runs take \
         a night. Use `client_cut`, `--profile night` and the `calm` profile.",
    );
    assert_eq!(findings(&text), Vec::<String>::new());
}
