//! Simplifies operations and violation messages for display. Unrecognized text passes through.

use crate::phrases::{CALL, OF_CLIENT};
use crate::text::by_name;

/// Formats an operation or recipe step. `{ set = "/a", data = "1" }` becomes `set /a, data = "1"`,
/// and `holds, with token ⟨1,2⟩, "/a"` becomes `holds /a, with token ⟨1,2⟩`.
pub fn format_operation(text: &str) -> String {
    let inner = text
        .strip_prefix("{ ")
        .and_then(|rest| rest.strip_suffix(" }"));
    if let Some((verb, rest)) = inner.and_then(|inner| inner.split_once(" = \""))
        && is_word(verb)
        && let Some((path, other_fields)) = rest.split_once('"')
    {
        return format!("{verb} {path}{other_fields}");
    }
    if let Some((verb, rest)) = text.split_once(", ")
        && is_word(verb)
        && let Some((mode, object)) = rest.split_once(", ")
        && let Some((what, path)) = object.split_once('"')
        && let Some(path) = path.strip_suffix('"')
    {
        // Remove the holder limit, which earlier releases included even for an exclusive lock.
        let mode = mode.trim_end_matches(" and as one of 1 at most");
        return format!("{verb} {what}{path}, {mode}");
    }
    text.to_string()
}

fn is_word(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|b| b.is_ascii_lowercase() || b == b'_')
}

/// Formats a violation's message with client names and without call IDs.
pub fn simplify(message: &str) -> String {
    by_name(&without_call_ids(message))
}

/// Removes call IDs, so that `call 7 of client 1 ({ get = "/a" })` becomes `client 1: get /a`.
pub fn without_call_ids(message: &str) -> String {
    let mut out = String::new();
    let mut rest = message;
    while let Some((before, call)) = rest.split_once(CALL) {
        out += before;
        rest = call;
        let digits = call.len() - call.trim_start_matches(|c: char| c.is_ascii_digit()).len();
        let Some(client) = call[digits..]
            .strip_prefix(OF_CLIENT)
            .filter(|_| digits > 0)
        else {
            out += CALL;
            continue;
        };
        out += "client ";
        rest = client;
        let number = client.len()
            - client
                .trim_start_matches(|c: char| c.is_ascii_digit())
                .len();
        if let Some(operation) = client[number..].strip_prefix(" (")
            && operation.starts_with("{ ")
            && let Some(end) = operation.find(" })")
        {
            out += &format!(
                "{}: {}",
                &client[..number],
                format_operation(&operation[..end + 2])
            );
            rest = &operation[end + 3..];
        }
    }
    out + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operations_and_steps_are_simplified() {
        for (input, simplified) in [
            ("{ set = \"/a\", data = \"1\" }", "set /a, data = \"1\""),
            ("{ delete = \"/a b\" }", "delete /a b"),
            (
                "holds, with token ⟨1,63⟩ and as one of 1 at most, \"/l\"",
                "holds /l, with token ⟨1,63⟩",
            ),
            (
                "acquired, with token ⟨1,6⟩, the lock \"/l\"",
                "acquired the lock /l, with token ⟨1,6⟩",
            ),
            (
                "{ multi = [{ delete = \"/a\" }] }",
                "{ multi = [{ delete = \"/a\" }] }",
            ),
            ("client 1 holds \"office\"", "client 1 holds \"office\""),
        ] {
            assert_eq!(format_operation(input), simplified);
        }
    }

    #[test]
    fn call_ids_are_removed_from_messages() {
        assert_eq!(
            simplify(
                "transaction ⟨1,68⟩ (call 1099511627795 of client 1 ({ set = \"/r\", version = 0 })): the model says so; one call too many"
            ),
            "transaction ⟨1,68⟩ (c1: set /r, version = 0): the model says so; one call too many"
        );
        assert_eq!(simplify("call 7 of client 12 hangs"), "c12 hangs");
    }
}
