//! Finds the credentials in the settings that a scenario gives to its processes.
//!
//! These values are masked before output enters the trace, so a change of the rules changes trace
//! hashes. They are wider than the shapes of a `Redactor`, because settings have no prose.

use regex::Regex;
use std::sync::LazyLock;
use zabsim_types::redaction::{is_credential, is_setting};

/// Iterates over the names and values of the credentials in `text`: the passwords of URLs, and
/// settings such as `password="x"`, `<password>x<` and `--password x`. If the whole text `is_secret`,
/// every setting counts.
pub(super) fn embedded(text: &str, is_secret: bool) -> impl Iterator<Item = (&str, &str)> {
    static PATTERNS: LazyLock<[Regex; 3]> = LazyLock::new(|| {
        [
            r"://[^ \n/:@]*:([^ \n/]+)@",
            r#"([A-Za-z][A-Za-z0-9_.-]*)["']?[ \t]*[=:>][ \t]*|--?([A-Za-z][A-Za-z0-9_.-]*) +"#,
            r#"^(?:"([^"\n]+)"|'([^'\n]+)'|([^ \t\r\n"',;&<]+))"#,
        ]
        .map(|it| Regex::new(it).expect("the pattern is valid"))
    });
    fn group<'a>(found: &regex::Captures<'a>) -> Option<&'a str> {
        found.iter().flatten().nth(1).map(|it| it.as_str())
    }
    /// Bounds the search for a value, so that the time stays linear in the text's length.
    const VALUE_CHARS_MAX: usize = 4_096;
    let is_jaas = text.contains("LoginModule");
    let [url, name, value] = &*PATTERNS;
    let in_urls = url
        .captures_iter(text)
        .filter_map(|it| Some(("password", group(&it)?)));
    let in_settings = name.captures_iter(text).filter_map(move |found| {
        // In scripts and configuration files, a bare `key` is rarely a credential.
        let name = group(&found).filter(|it| {
            is_secret
                || is_credential(it) && !["key", "keys"].contains(it)
                || is_jaas && it.starts_with("user_")
        })?;
        // `${secret:NAME}` is another system's reference.
        if text[..found.get(0)?.start()].ends_with('{') && found[0].ends_with(':') {
            return None;
        }
        let rest = &text[found.get(0)?.end()..];
        let end = rest
            .char_indices()
            .nth(VALUE_CHARS_MAX)
            .map_or(rest.len(), |it| it.0);
        Some((name, group(&value.captures(&rest[..end])?)?))
    });
    let is_code = |it: &str| it.starts_with(['$', '{', '-', '=']) || it.ends_with(['(', ')', '[']);
    in_urls
        .chain(in_settings)
        .filter(move |(_, it)| !is_setting(it) && !is_code(it))
}
