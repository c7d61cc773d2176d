//! The HTTP layer of the control API: one request per connection, with a JSON response.
//!
//! **Requests from web pages are rejected.** A page can make a browser send a request to this port
//! (CSRF), and with DNS rebinding it could also read the response. A request must therefore have a
//! `Host` that is an IP address or `localhost`, no `Origin`, the content type `application/toml`
//! and a `Zabsim-Control` header. Both the content type and the custom header make a browser send a
//! CORS preflight request, which is refused.

use httparse::{EMPTY_HEADER, Request as Head, Status};
use std::io::{Read, Write};
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::time::Duration;

/// The required `Content-Type` of a request.
pub(crate) const CONTENT_TYPE: &str = "application/toml";

/// The header that every request must have, with any value.
pub(crate) const HEADER: &str = "Zabsim-Control";

/// The size limit for the head and for the body of a request. A command is only a few lines.
const BYTES_MAX: usize = 64 * 1024;

/// The maximum number of headers in a request.
const HEADERS_MAX: usize = 64;

/// A rejected request: the HTTP status and the reason.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Rejection(pub u16, pub String);

/// Parses and validates a request. Returns its body, or `None` if more bytes are needed.
pub fn read(bytes: &[u8]) -> Result<Option<String>, Rejection> {
    let mut headers = [EMPTY_HEADER; HEADERS_MAX];
    let mut head = Head::new(&mut headers);
    let bad_request = |reason: String| Rejection(400, reason);
    let start = match head.parse(bytes) {
        Ok(Status::Complete(start)) => start,
        Ok(Status::Partial) if bytes.len() <= BYTES_MAX => return Ok(None),
        Ok(Status::Partial) => return Err(too_long()),
        Err(error) => return Err(bad_request(format!("not an HTTP request: {error}"))),
    };
    check_headers(&head)?;
    let length = match header(&head, "Content-Length") {
        Some(text) => text
            .parse::<usize>()
            .map_err(|_| bad_request(format!("invalid Content-Length \"{text}\"")))?,
        None => return Err(Rejection(411, "Content-Length is missing".to_string())),
    };
    if length > BYTES_MAX {
        return Err(too_long());
    }
    let Some(body) = bytes[start..].get(..length) else {
        return Ok(None);
    };
    let body = String::from_utf8(body.to_vec());
    body.map(Some)
        .map_err(|_| bad_request("the body is not UTF-8".to_string()))
}

fn too_long() -> Rejection {
    Rejection(
        413,
        format!("the request exceeds the limit of {BYTES_MAX} bytes"),
    )
}

/// Rejects a request that is not a `POST`, or that a web page could have sent. The module
/// documentation lists the required headers.
fn check_headers(head: &Head<'_, '_>) -> Result<(), Rejection> {
    let refused = |reason: &str| Err(Rejection(403, reason.to_string()));
    if head.method != Some("POST") {
        return Err(Rejection(405, "the method must be POST".to_string()));
    }
    if !header(head, "Host").is_some_and(is_ip_or_localhost) {
        return refused("Host must be an IP address or localhost");
    }
    if header(head, "Origin").is_some() {
        return refused("requests from web pages (with an Origin header) are not allowed");
    }
    let kind = header(head, "Content-Type").unwrap_or_default();
    let kind = kind.split(';').next().unwrap_or_default().trim();
    if !kind.eq_ignore_ascii_case(CONTENT_TYPE) {
        return refused(&format!("Content-Type must be {CONTENT_TYPE}"));
    }
    match header(head, HEADER) {
        Some(_) => Ok(()),
        None => refused(&format!(
            "the header {HEADER} is missing\nhint: send it with any value"
        )),
    }
}

fn header<'a>(head: &'a Head<'_, '_>, name: &str) -> Option<&'a str> {
    let mut headers = head.headers.iter();
    let found = headers.find(|header| header.name.eq_ignore_ascii_case(name))?;
    // Replace a value that is not valid UTF-8 with a placeholder. The header must still count as
    // present, so that such an `Origin` is rejected.
    Some(std::str::from_utf8(found.value).unwrap_or("?").trim())
}

/// Whether `host` is an IP address or `localhost`, with an optional port. A request made through
/// DNS rebinding has the attacker's domain as its host instead.
fn is_ip_or_localhost(host: &str) -> bool {
    let name = match host.strip_prefix('[') {
        Some(rest) => rest.split(']').next().unwrap_or_default(),
        None => host.split(':').next().unwrap_or_default(),
    };
    name.eq_ignore_ascii_case("localhost") || name.parse::<IpAddr>().is_ok()
}

/// Serializes a response with a JSON body.
pub fn response(status: u16, body: &serde_json::Value) -> Vec<u8> {
    let reason = match status {
        200 => "OK",
        _ => "Refused",
    };
    let body = format!("{body}\n");
    let length = body.len();
    format!(
        "HTTP/1.1 {status} {reason}\r\n\
         Content-Type: application/json\r\n\
         Content-Length: {length}\r\n\
         Connection: close\r\n\
         \r\n\
         {body}"
    )
    .into_bytes()
}

/// The read timeout of `send_command`, which exceeds the default timeout of every command.
const READ_TIMEOUT: Duration = Duration::from_secs(3_600);

/// Sends a command to the control address `at` and returns the body of the response.
pub fn send_command(at: SocketAddr, text: &str) -> std::io::Result<String> {
    let mut socket = TcpStream::connect_timeout(&at, Duration::from_secs(5))?;
    socket.set_read_timeout(Some(READ_TIMEOUT))?;
    let length = text.len();
    write!(
        socket,
        "POST / HTTP/1.1\r\n\
         Host: {at}\r\n\
         Content-Type: {CONTENT_TYPE}\r\n\
         {HEADER}: zabsim\r\n\
         Content-Length: {length}\r\n\
         \r\n\
         {text}"
    )?;
    let mut response = String::new();
    socket.read_to_string(&mut response)?;
    Ok(response
        .split_once("\r\n\r\n")
        .map_or(String::new(), |(_, body)| body.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    const VALID_REQUEST: &str = "POST / HTTP/1.1\r\n\
        Host: 127.0.0.1:2180\r\n\
        Content-Type: application/toml\r\n\
        Zabsim-Control: 1\r\n\
        Content-Length: 5\r\n\
        \r\n\
        reset";

    #[test]
    fn a_request_is_parsed_once_it_is_complete() {
        for length in 0..VALID_REQUEST.len() {
            assert_eq!(
                read(&VALID_REQUEST.as_bytes()[..length]),
                Ok(None),
                "{length}"
            );
        }
        assert_eq!(
            read(VALID_REQUEST.as_bytes()),
            Ok(Some("reset".to_string()))
        );
        let mut other = VALID_REQUEST
            .replace("127.0.0.1", "[::1]")
            .replace("toml", "toml; charset=utf-8");
        assert!(read(other.as_bytes()).is_ok_and(|body| body.is_some()));
        other = VALID_REQUEST.replace("127.0.0.1:2180", "localhost");
        assert!(read(other.as_bytes()).is_ok_and(|body| body.is_some()));
    }

    /// Simulates the requests that a browser sends for a third-party page.
    #[test]
    fn requests_from_web_pages_are_rejected() {
        let refused = |from: &str, to: &str| {
            let text = VALID_REQUEST.replace(from, to);
            assert_ne!(text, VALID_REQUEST);
            read(text.as_bytes()).expect_err(to).0
        };
        assert_eq!(refused("127.0.0.1:2180", "evil.example:2180"), 403);
        assert_eq!(refused("Host: 127.0.0.1:2180\r\n", ""), 403);
        assert_eq!(refused("Zabsim-Control: 1\r\n", ""), 403);
        assert_eq!(
            refused("Zabsim-Control", "Origin: null\r\nZabsim-Control"),
            403
        );
        assert_eq!(refused("application/toml", "text/plain"), 403);
        assert_eq!(refused("POST", "GET"), 405);
        assert_eq!(refused("POST", "OPTIONS"), 405);
    }

    #[test]
    fn malformed_and_oversized_requests_are_rejected() {
        assert_eq!(
            read(b"\x00\x01\x02").expect_err("the bytes are not HTTP").0,
            400
        );
        let endless = format!("POST / HTTP/1.1\r\nA: {}", "a".repeat(BYTES_MAX));
        assert_eq!(read(endless.as_bytes()).expect_err("too long").0, 413);
        let text = VALID_REQUEST.replace("Length: 5", "Length: 99999999");
        assert_eq!(read(text.as_bytes()).expect_err("too long").0, 413);
        let text = VALID_REQUEST.replace("Length: 5", "Length: -5");
        assert_eq!(
            read(text.as_bytes()).expect_err("the length is negative").0,
            400
        );
    }
}
