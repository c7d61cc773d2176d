//! Names the request in a program's TCP send, so that each command of another service is a site. A
//! name has only the command, because the rest may be generated or secret.

const HTTP_METHODS: [&str; 6] = ["GET", "PUT", "POST", "DELETE", "PATCH", "HEAD"];

/// The number of leading bytes in which a command must end.
const HEAD_BYTES: usize = 96;

/// The maximum length of a command.
const COMMAND_BYTES_MAX: usize = 16;

/// Returns the command of a Redis, HTTP, PostgreSQL or MySQL request. Returns `None` for other
/// data, such as an encrypted request.
pub(super) fn name_of_request(bytes: &[u8]) -> Option<String> {
    let head = &bytes[..bytes.len().min(HEAD_BYTES)];
    match head {
        // An array of bulk strings: `*3`, `$3` and `SET` are each on a line.
        [b'*', b'1'..=b'9', ..] => first_word(head.split(|it| *it == b'\n').nth(2)?),
        // A simple query, and the parse step of an extended one, which first has a name.
        [b'Q', 0, _, _, _, query @ ..] => first_word(query),
        [b'P', 0, _, _, _, rest @ ..] => first_word(rest.split(|it| *it == 0).nth(1)?),
        // `COM_QUERY`, in the first packet of a command. Version 8 may insert two bytes.
        [_, _, 0, 0, 3, 0, 1, query @ ..] | [_, _, 0, 0, 3, query @ ..] => first_word(query),
        _ => name_of_http_request(head),
    }
}

fn first_word(text: &[u8]) -> Option<String> {
    let text = text.trim_ascii_start();
    let length = text
        .iter()
        .take_while(|it| it.is_ascii_alphabetic())
        .count();
    let word = str::from_utf8(&text[..length]).ok()?;
    (1..=COMMAND_BYTES_MAX)
        .contains(&length)
        .then(|| word.to_ascii_uppercase())
}

/// Returns the method, and the first component of the path.
fn name_of_http_request(head: &[u8]) -> Option<String> {
    let method = HTTP_METHODS
        .iter()
        .find(|it| head.starts_with(it.as_bytes()))?;
    let path = head[method.len()..].strip_prefix(b" /")?;
    let is_plain = |byte: &&u8| byte.is_ascii_alphanumeric() || b"-_.".contains(byte);
    let first = &path[..path.iter().take_while(is_plain).count()];
    let first = str::from_utf8(first)
        .ok()
        .filter(|it| it.len() <= COMMAND_BYTES_MAX);
    let is_generated = |it: &&str| it.contains(|c: char| c.is_ascii_digit());
    Some(format!(
        "{method} /{}",
        first.filter(|it| !is_generated(it)).unwrap_or("*")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_named_by_its_command() {
        for (bytes, expected) in [
            (&b"*3\r\n$3\r\nset\r\n$1\r\nk\r\n"[..], Some("SET")),
            (b"Q\0\0\0\x0b COMMIT\0", Some("COMMIT")),
            (b"P\0\0\0\x20s1\0update t set a = $1\0", Some("UPDATE")),
            (b"\x09\0\0\0\x03SELECT 1", Some("SELECT")),
            (b"\x0b\0\0\0\x03\0\x01SELECT 1", Some("SELECT")),
            (b"POST /orders/7?token=x HTTP/1.1\r\n", Some("POST /orders")),
            (b"PUT /item7 HTTP/1.1\r\n", Some("PUT /*")),
            (b"GET /?key=secret HTTP/1.1\r\n", Some("GET /")),
            (b"password\n", None),
            (b"\x17\x03\x03\0\x13", None),
            (b"*1", None),
            (b"", None),
        ] {
            assert_eq!(name_of_request(bytes).as_deref(), expected, "{bytes:?}");
        }
    }
}
