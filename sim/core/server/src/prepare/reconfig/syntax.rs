//! Errors and string helpers for parsing the ensemble's dynamic configuration. The helpers match
//! Java's, so that malformed input fails with the same error code as in ZooKeeper.

use zab::PeerSet;
use zabsim_types::ErrorCode;

/// Why a reconfig request is refused.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Refused {
    /// ZooKeeper also rejects the request, with this code.
    ZooKeeperError(ErrorCode),
    /// ZooKeeper would accept the request, but zabsim does not support it.
    Unsupported,
}

pub(super) type Parsed<T> = Result<T, Refused>;

/// Rejects input that ZooKeeper validates and refuses.
pub(super) fn bad_arguments<T>() -> Parsed<T> {
    Err(Refused::ZooKeeperError(ErrorCode::BadArguments))
}

/// Rejects input on which ZooKeeper's parser throws an unexpected exception.
pub(super) fn marshalling_error<T>() -> Parsed<T> {
    Err(Refused::ZooKeeperError(ErrorCode::MarshallingError))
}

/// Rejects input that ZooKeeper accepts but zabsim does not support.
pub(super) fn unsupported<T>() -> Parsed<T> {
    Err(Refused::Unsupported)
}

/// Parses an integer like Java's `Long.parseLong`.
pub(super) fn parse_long(text: &str) -> Parsed<i64> {
    text.parse().or_else(|_| marshalling_error())
}

/// Converts `number` to a server ID, which must be from 1 to 127.
pub(super) fn member_id(number: i64) -> Parsed<u8> {
    match number {
        1.. if number <= i64::from(PeerSet::ID_MAX) => Ok(number as u8),
        _ => unsupported(),
    }
}

/// Splits like Java's `split`: trailing empty fields are dropped, and an empty string yields one
/// empty field.
pub(super) fn java_split(text: &str, separator: char) -> Vec<&str> {
    match (text, text.trim_end_matches(separator)) {
        ("", _) => vec![""],
        (_, "") => Vec::new(),
        (_, kept) => kept.split(separator).collect(),
    }
}

/// Splits `text` at `separator` and calls `visit` with each trimmed, nonempty part. Stops at the
/// first error.
pub(super) fn for_each_part<'a>(
    text: &'a str,
    separator: char,
    mut visit: impl FnMut(&'a str) -> Parsed<()>,
) -> Parsed<()> {
    for part in text.split(separator) {
        match java_trim(part) {
            "" => {}
            part => visit(part)?,
        }
    }
    Ok(())
}

/// Trims the same characters as Java's `trim`.
pub(super) fn java_trim(text: &str) -> &str {
    text.trim_matches(|c: char| c <= '\u{20}')
}

/// Skips the leading whitespace that `java.util.Properties` ignores.
pub(super) fn skip_whitespace(text: &str) -> &str {
    text.trim_start_matches([' ', '\t', '\u{0c}'])
}
