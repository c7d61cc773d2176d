//! Placeholders such as `{servers}` in commands and environment variables.

use regex::Regex;
use std::sync::LazyLock;
use zabsim_engine::spec::Relocation;

/// The placeholder for a literal `{`.
const LEFT_BRACE: &str = "{lbrace}";

/// Replaces the placeholders in `text` by their values. `placeholders` lists (placeholder, value)
/// pairs. A shell variable such as `${name}` is not a placeholder.
pub(crate) fn expand(text: &str, placeholders: &[(&str, String)]) -> String {
    let fill =
        |text: String, (placeholder, value): &(&str, String)| text.replace(placeholder, value);
    let protect = |text: String, (placeholder, _): &(&str, String)| {
        let escaped = placeholder.replacen('{', LEFT_BRACE, 1);
        text.replace(&format!("${placeholder}"), &format!("${escaped}"))
    };
    let protected = placeholders.iter().fold(text.to_string(), protect);
    placeholders
        .iter()
        .fold(protected, fill)
        .replace(LEFT_BRACE, "{")
}

/// Gives `{here}` the value that it had in the saved run, if this run is a replay.
pub(crate) fn relocate(placeholders: &mut [(&str, String)], relocation: &Relocation) {
    if let Some((_, value)) = placeholders.iter_mut().find(|(name, _)| *name == "{here}") {
        *value = relocation.here().display().to_string();
    }
}

/// Returns the first `{word}` in `text` that is not one of `placeholders`.
///
/// Other languages use braces too, so `${x}`, `#{x}` and `{{x}}` are never reported. If `text`
/// looks like a script or format string, only a likely typo of a known placeholder is reported,
/// such as `{server}`.
pub(crate) fn find_unknown<'a>(text: &'a str, placeholders: &[(&str, String)]) -> Option<&'a str> {
    static BRACED: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"\{(?:host\.)?[A-Za-z][A-Za-z0-9_-]*\}").expect("the pattern is valid")
    });
    let is_script = text.contains(|c: char| c.is_whitespace() || "\"'(%\\".contains(c));
    let candidates = BRACED
        .find_iter(text)
        .filter(|found| !text[..found.start()].ends_with(['$', '#', '{']));
    candidates.map(|found| found.as_str()).find(|found| {
        *found != LEFT_BRACE
            && placeholders.iter().all(|(known, _)| known != found)
            && (!is_script || is_typo(found, placeholders))
    })
}

/// Escapes each `{word}` that [`find_unknown`] finds, so that it is passed on literally. Escaping
/// stops at the first likely typo of a known placeholder, which remains an error.
pub(crate) fn escape_unknown(text: &str, placeholders: &[(&str, String)]) -> String {
    let mut text = text.to_string();
    while let Some(found) = find_unknown(&text, placeholders)
        && !is_typo(found, placeholders)
    {
        text = text.replace(found, &found.replace('{', LEFT_BRACE));
    }
    text
}

/// Whether `word` is a likely typo of one of the `placeholders`, ignoring case.
fn is_typo(word: &str, placeholders: &[(&str, String)]) -> bool {
    let word = word.to_lowercase();
    placeholders
        .iter()
        .any(|(known, _)| is_near_miss(&word, known))
}

/// Whether two ASCII words are equal, or differ by one inserted character or one adjacent swap.
fn is_near_miss(one: &str, other: &str) -> bool {
    let same = one
        .bytes()
        .zip(other.bytes())
        .take_while(|(a, b)| a == b)
        .count();
    match (&one.as_bytes()[same..], &other.as_bytes()[same..]) {
        ([], []) => true,
        ([a, b, one @ ..], [c, d, other @ ..]) if (a, b) == (d, c) && one == other => true,
        (one, other) => one.get(1..) == Some(other) || other.get(1..) == Some(one),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn typos_are_reported_and_other_brace_syntax_is_ignored() {
        let placeholders = [("{servers}", "s1".to_string()), ("{name}", "a".to_string())];
        for (text, expected) in [
            ("{server}", Some("{server}")),
            ("--zk={hosts}/root", Some("{hosts}")),
            ("app --zk {server} --id {name}", Some("{server}")),
            ("app {Servers}", Some("{Servers}")),
            ("app {nmae}", Some("{nmae}")),
            ("{servers}/{name}", None),
            ("${server}", None),
            ("{{server}}", None),
            ("{lbrace}server}", None),
            ("print(f'{count} {game}')", None),
            ("awk '{print}' | xargs -I{} echo {a,b}", None),
            ("%d{yyyy}", None),
        ] {
            assert_eq!(find_unknown(text, &placeholders), expected, "{text}");
        }
        assert_eq!(expand("{lbrace}name} {name}", &placeholders), "{name} a");
        assert_eq!(expand("${name} {name}", &placeholders), "${name} a");
    }
}
