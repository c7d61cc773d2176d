//! Recognizes credentials by their names.

use regex::Regex;
use std::sync::LazyLock;

/// A name that contains one of these suggests a credential.
const ANYWHERE: [&str; 5] = ["password", "passwd", "passphrase", "secret", "credential"];
/// So does a name that has one of these words,
const WORDS: &str =
    "pass pw pwd token tokens apikey requirepass storepass keypass sshpass masterauth";
/// or that ends with one of these.
const LAST_WORDS: &str = "key keys auth authorization cookie dsn pat psk salt";
/// A name that ends with one of these words only describes a credential.
const DESCRIPTIONS: &str = "file path dir location url uri endpoint name type class provider \
    encryption algorithm policy enabled length ttl timeout ms seconds pattern regex";
/// A key with one of these words before it identifies data.
const DATA_KEYS: &str = "lock leader election partition shard routing cache sort public";

/// Whether the name of a variable, option or setting suggests that its value is a credential.
pub fn is_credential(name: &str) -> bool {
    let (mut separated, mut previous) = (String::new(), ' ');
    for letter in name.chars() {
        if previous.is_ascii_lowercase() && letter.is_ascii_uppercase() {
            separated.push(' ');
        }
        separated.push(letter.to_ascii_lowercase());
        previous = letter;
    }
    let words = separated.split(|it: char| !it.is_ascii_alphabetic());
    let words = Vec::from_iter(words.filter(|it| !it.is_empty()));
    let is_in = |list: &str, word: &str| list.split(' ').any(|it| it == word);
    let last = words.last().copied().unwrap_or_default();
    name != "PWD"
        && !is_in(DESCRIPTIONS, last)
        && !matches!(words[..], [.., kind, "key" | "keys"] if is_in(DATA_KEYS, kind))
        && (is_in(LAST_WORDS, last)
            || words.iter().any(|word| is_in(WORDS, word))
            || ANYWHERE.iter().any(|it| separated.contains(it)))
}

/// Whether a value is a switch or a small number, as in `ALLOW_EMPTY_PASSWORD=true`.
pub(super) fn is_setting(value: &str) -> bool {
    let switches = [
        "true", "false", "none", "null", "enabled", "disabled", "need", "want",
    ];
    switches.iter().any(|it| value.eq_ignore_ascii_case(it)) || value.parse::<u16>().is_ok()
}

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
