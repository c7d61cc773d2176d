//! Recognizes credentials by their names.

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

/// The words that can follow the noun in the name of a credential, as in `SECRET_KEY_BASE`.
const QUALIFIERS: &str =
    "value val str string text bytes base hash plain raw old new prod dev test";
/// A key with one of these words before it is a credential in any text.
const SECRET_KEYS: &str = "api access private secret signing encryption master license auth client";
/// A token with one of these words before it coordinates work.
const DATA_TOKENS: &str = "fencing fence lock lease page next continuation resume sync";
/// A pass with one of these words before it is a round of work.
const ROUNDS: &str = "first second third last next current single per";

/// The kinds of undeclared credentials.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Kind {
    Password,
    Secret,
    /// Its name also has harmless meanings, so its value must look like a secret too.
    Token,
    /// A constant such as `STRIPE_KEY`. More often, such a name belongs to the key of an entry.
    Key,
}

impl Kind {
    /// Returns the name that replaces a value.
    pub(super) fn name(self) -> &'static str {
        match self {
            Kind::Password => "password",
            Kind::Secret => "secret",
            Kind::Token | Kind::Key => "token",
        }
    }
}

fn is_in(list: &str, word: &str) -> bool {
    list.split(' ').any(|listed| listed == word)
}

/// Returns the words of a name in lowercase.
fn words_of(name: &str) -> Vec<String> {
    let (mut separated, mut previous) = (String::new(), ' ');
    for letter in name.chars() {
        if previous.is_ascii_lowercase() && letter.is_ascii_uppercase() {
            separated.push(' ');
        }
        separated.push(letter.to_ascii_lowercase());
        previous = letter;
    }
    let words = separated.split(|letter: char| !letter.is_ascii_alphabetic());
    Vec::from_iter(words.filter(|word| !word.is_empty()).map(String::from))
}

/// Whether the name of a variable, option or setting suggests that its value is a credential.
pub fn is_credential(name: &str) -> bool {
    let words = words_of(name);
    let words = Vec::from_iter(words.iter().map(String::as_str));
    let last = words.last().copied().unwrap_or_default();
    let suggests =
        |word: &&str| is_in(WORDS, word) || ANYWHERE.iter().any(|part| word.contains(part));
    name != "PWD"
        && !is_in(DESCRIPTIONS, last)
        && !matches!(words[..], [.., kind, "key" | "keys"] if is_in(DATA_KEYS, kind))
        && (is_in(LAST_WORDS, last) || words.iter().any(suggests))
}

/// Returns the kind of credential that a word of any text names. Unlike a variable, the word must
/// end with the noun, because `PasswordError` and `token_count` name no credential.
pub(super) fn kind_of(name: &[u8]) -> Option<Kind> {
    // This runs for each word of a program's output, so it rejects most without allocating.
    let has_hint = name.array_windows().any(|letters: &[u8; 2]| {
        matches!(
            &letters.map(|letter| letter.to_ascii_lowercase()),
            b"ss" | b"pw" | b"cr" | b"ok" | b"ey" | b"au" | b"be"
        )
    });
    let name = str::from_utf8(name).ok().filter(|_| has_hint)?;
    if name == "Bearer" {
        return Some(Kind::Token);
    }
    let words = words_of(name);
    let mut nouns = words
        .iter()
        .rev()
        .skip_while(|word| is_in(QUALIFIERS, word));
    let (noun, before) = (nouns.next()?.as_str(), nouns.next().map(String::as_str));
    let follows = |list| before.is_some_and(|word| is_in(list, word));
    let kind = match noun {
        _ if ANYWHERE[..3].iter().any(|end| noun.ends_with(end)) => Kind::Password,
        "pwd" | "pw" | "requirepass" | "storepass" | "keypass" | "masterauth" => Kind::Password,
        "pass" if follows(ROUNDS) => return None,
        "pass" if before.is_some() => Kind::Password,
        "authorization" => Kind::Secret,
        _ if noun.ends_with("secret") || noun.ends_with("apikey") => Kind::Secret,
        "key" if follows(SECRET_KEYS) => Kind::Secret,
        "key" if before.is_some() && !name.contains(char::is_lowercase) => Kind::Key,
        "token" if follows(DATA_TOKENS) => return None,
        // The words of Go's `APIToken` are not separated.
        _ if noun.ends_with("token") => return Some(Kind::Token),
        "pass" | "auth" | "cookie" | "credential" | "credentials" => Kind::Token,
        _ if name.starts_with("PASSWORD_") => Kind::Token,
        _ => return None,
    };
    is_credential(name).then_some(kind)
}

/// Whether a value is a switch or a small number, as in `ALLOW_EMPTY_PASSWORD=true`.
pub fn is_setting(value: &str) -> bool {
    let switches = [
        "true", "false", "none", "null", "enabled", "disabled", "need", "want",
    ];
    switches
        .iter()
        .any(|switch| value.eq_ignore_ascii_case(switch))
        || value.parse::<u16>().is_ok()
}
