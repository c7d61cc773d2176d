//! Znode paths and their validation (`org.apache.zookeeper.common.PathUtils`).

use std::sync::Arc;

/// A shared path string. It is *not* necessarily valid, because servers must also handle invalid
/// paths in requests.
pub type ZPath = Arc<str>;

/// The node that holds the ensemble's configuration. `getConfig` is a `getData` of this path.
pub const CONFIG_NODE: &str = "/zookeeper/config";

/// The reason why a path is invalid.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PathError {
    /// The path is empty.
    Empty,
    /// The path does not start with `/`.
    NotAbsolute,
    /// The path ends with `/` and is not the root.
    TrailingSlash,
    /// The path contains `//`.
    EmptyPart,
    /// The path has a component `.` or `..`.
    Relative,
    /// The path contains this forbidden character.
    BadCharacter(char),
}

impl std::fmt::Display for PathError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            PathError::Empty => write!(f, "a path must not be empty"),
            PathError::NotAbsolute => write!(f, "a path must begin with '/'"),
            PathError::TrailingSlash => write!(f, "a path must not end with '/'"),
            PathError::EmptyPart => write!(f, "a path must not contain an empty component ('//')"),
            PathError::Relative => write!(f, "a path must not contain a '.' or '..' component"),
            PathError::BadCharacter(c) => {
                write!(
                    f,
                    "a path must not contain the character U+{:04X}",
                    *c as u32
                )
            }
        }
    }
}

impl std::error::Error for PathError {}

/// Checks that `path` is a valid znode path.
///
/// ZooKeeper validates UTF-16 units and rejects U+D800–F8FF. A character above U+FFFF is encoded as
/// surrogates from that range, so all such characters are invalid.
pub fn validate(path: &str) -> Result<(), PathError> {
    if is_plain(path) {
        return Ok(());
    }
    validate_slow_path(path)
}

fn validate_slow_path(path: &str) -> Result<(), PathError> {
    if path.is_empty() {
        return Err(PathError::Empty);
    }
    if !path.starts_with('/') {
        return Err(PathError::NotAbsolute);
    }
    if path == "/" {
        return Ok(());
    }
    if path.ends_with('/') {
        return Err(PathError::TrailingSlash);
    }
    for part in path[1..].split('/') {
        match part {
            "" => return Err(PathError::EmptyPart),
            "." | ".." => return Err(PathError::Relative),
            _ => {}
        }
    }
    match path.chars().find(|c| is_forbidden(*c)) {
        Some(c) => Err(PathError::BadCharacter(c)),
        None => Ok(()),
    }
}

/// The fast path of `validate`: whether `path` is absolute, consists of printable ASCII, and has no
/// component that is empty or starts with a dot.
fn is_plain(path: &str) -> bool {
    // Avoid early exits, so that the compiler can vectorize the loops.
    let bytes = path.as_bytes();
    let is_printable = |all, byte: &u8| all & matches!(byte, b' '..=b'~');
    let is_empty_or_dotted =
        |(before, byte): (&u8, &u8)| *before == b'/' && matches!(byte, b'/' | b'.');
    bytes.first() == Some(&b'/')
        && bytes.last() != Some(&b'/')
        && bytes.iter().fold(true, is_printable)
        && !bytes
            .iter()
            .zip(&bytes[1..])
            .fold(false, |any, pair| any | is_empty_or_dotted(pair))
}

fn is_forbidden(c: char) -> bool {
    matches!(c, '\u{0}'..='\u{1f}' | '\u{7f}'..='\u{9f}' | '\u{e000}'..='\u{f8ff}' | '\u{fff0}'..)
}

/// The path of a node's parent. `None` for the root and for a string without a slash.
pub fn parent_of(path: &str) -> Option<&str> {
    match path.bytes().rposition(|byte| byte == b'/') {
        Some(0) if path.len() > 1 => Some("/"),
        Some(0) | None => None,
        Some(at) => Some(&path[..at]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Tries every path of up to five characters from a small alphabet.
    #[test]
    fn the_fast_path_accepts_only_valid_paths() {
        let letters = ['/', '.', 'a', ' ', '\u{0}', '\u{7f}', 'é'];
        let mut paths = vec![String::new()];
        for _ in 0..5 {
            let longer = paths
                .iter()
                .flat_map(|path| letters.map(|c| format!("{path}{c}")));
            paths.extend(longer.collect::<Vec<String>>());
        }
        let mut plain = 0;
        for path in &paths {
            assert!(
                !is_plain(path) || validate_slow_path(path).is_ok(),
                "{path:?}"
            );
            plain += u64::from(is_plain(path));
        }
        assert!(plain > 100 && is_plain("/a/b.c") && !is_plain("/"));
    }

    #[test]
    fn paths_are_validated_as_in_zookeeper() {
        for good in ["/", "/a", "/a/b.c", "/a/...", "/zookeeper", "/ü"] {
            assert_eq!(validate(good), Ok(()), "{good}");
        }
        for (bad, why) in [
            ("", PathError::Empty),
            ("a", PathError::NotAbsolute),
            ("/a/", PathError::TrailingSlash),
            ("/a//b", PathError::EmptyPart),
            ("/a/./b", PathError::Relative),
            ("/..", PathError::Relative),
            ("/a\u{1}", PathError::BadCharacter('\u{1}')),
            ("/\u{e000}", PathError::BadCharacter('\u{e000}')),
            ("/\u{1f600}", PathError::BadCharacter('\u{1f600}')),
        ] {
            assert_eq!(validate(bad), Err(why), "{bad:?}");
        }
    }

    #[test]
    fn a_parent_is_the_path_up_to_the_last_slash() {
        assert_eq!(parent_of("/a/b"), Some("/a"));
        assert_eq!(parent_of("/a"), Some("/"));
        assert_eq!(parent_of("/"), None);
        assert_eq!(parent_of("a"), None);
    }
}
