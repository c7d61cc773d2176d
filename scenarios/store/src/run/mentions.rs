//! Finds the path of a znode or the name of a claim in a stored violation's message.

/// Whether `message` contains `name` as a whole, or a path below it. `/lock-1` is mentioned in
/// `/lock-1/node`, but not in `/lock-10` or `/app/lock-1`.
pub(super) fn mentions(message: &str, name: &str) -> bool {
    let is_name_part = |letter: char| letter.is_alphanumeric() || "-_".contains(letter);
    message.match_indices(name).any(|(at, _)| {
        let (before, after) = (&message[..at], &message[at + name.len()..]);
        // A period or colon either ends a clause or continues the name, as in `/db.primary`.
        let after = after.strip_prefix(['.', ':']).unwrap_or(after);
        !before.ends_with(is_name_part) && !after.starts_with(is_name_part)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_does_not_match_a_part_of_another() {
        for message in [
            "/l-1",
            "c1 holds \"/l-1\"",
            "/l-10 and /l-1.",
            "/l-1: gone",
            "/l-1/n-7",
        ] {
            assert!(mentions(message, "/l-1"), "{message}");
        }
        for message in ["/l-10", "/app/l-1", "/l-1-old", "/l-1.old", "/l-1é", ""] {
            assert!(!mentions(message, "/l-1"), "{message}");
        }
    }
}
