//! Performs the TCP and HTTP probes of a pod, at the pod's own address.

use super::calls::call;
use crate::preload::prelude::*;
use crate::protocol::PodProbe;

/// The number of requests after which the kubelet stops following redirects.
const REQUESTS_MAX: usize = 10;

/// The statuses whose `Location` Go's HTTP client follows.
const REDIRECTS: [u16; 5] = [301, 302, 303, 307, 308];

/// The size of a body after which the kubelet stops reading.
const BODY_BYTES_MAX: usize = 10 << 10;

/// The size of a response whose head has not ended, after which it counts as invalid.
const HEAD_BYTES_MAX: usize = 1 << 20;

/// The head of an HTTP response.
struct Head<'a> {
    line: &'a str,
    status: u16,
    /// The header lines.
    headers: &'a str,
    /// The part of the body that has arrived.
    body: &'a str,
}

impl<'a> Head<'a> {
    /// Parses the first head that is not informational. Returns `None` if that is incomplete or
    /// invalid.
    fn parse(response: &'a str) -> Option<Head<'a>> {
        let ends = ["\n\r\n", "\n\n"]
            .into_iter()
            .filter_map(|end| response.split_once(end));
        let (head, body) = ends.min_by_key(|(head, _)| head.len())?;
        let (line, headers) = head.split_once('\n').unwrap_or((head, ""));
        let line = line.trim_end();
        match line
            .strip_prefix("HTTP/")?
            .split(' ')
            .nth(1)?
            .parse()
            .ok()?
        {
            100 | 102..200 => Head::parse(body),
            status => Some(Head {
                line,
                status,
                headers,
                body,
            }),
        }
    }

    fn header(&self, name: &str) -> Option<&'a str> {
        let mut headers = self.headers.lines().filter_map(|line| line.split_once(':'));
        Some(
            headers
                .find(|(other, _)| other.eq_ignore_ascii_case(name))?
                .1
                .trim(),
        )
    }

    /// Whether the body has arrived. One without a length ends only if the connection `has_ended`.
    fn is_complete(&self, has_ended: bool) -> bool {
        let length = self
            .header("content-length")
            .and_then(|text| text.parse().ok());
        match (self.header("transfer-encoding"), length) {
            _ if [204, 304].contains(&self.status) || self.body.len() >= BODY_BYTES_MAX => true,
            (Some(_), _) => self.body.ends_with("0\r\n\r\n"),
            (None, Some(length)) => self.body.len() >= length,
            (None, None) => has_ended,
        }
    }
}

/// Performs one attempt. An HTTP probe needs a final status from 200 to 399. It follows the
/// redirects that stay on the pod's address.
pub(super) fn request(task: &mut Task, probe: &PodProbe) -> Result<(), String> {
    let (deadline, own) = (task.now + probe.timeout_ns, task.setup.address.to_string());
    let (mut port, mut request) = (
        probe.port,
        String::from_utf8_lossy(&probe.request).into_owned(),
    );
    for _ in 0..REQUESTS_MAX {
        let (response, has_ended) = exchange(task, port, &request, deadline)?;
        let mut words = request.splitn(3, ' ').skip(1);
        let Some((path, rest)) = words.next().zip(words.next()) else {
            return Ok(());
        };
        let head = Head::parse(&response).ok_or("no HTTP response")?;
        let location = head
            .header("location")
            .filter(|url| REDIRECTS.contains(&head.status) && !url.is_empty());
        match location.and_then(|url| follow(url, &own, port, path)) {
            Some(next) => (port, request) = (next.0, format!("GET {} {rest}", next.1)),
            None if !(200..400).contains(&head.status) => return Err(head.line.into()),
            None if head.is_complete(has_ended) => return Ok(()),
            None => return Err("an incomplete HTTP response".into()),
        }
    }
    Err(format!("stopped after {REQUESTS_MAX} redirects"))
}

/// Returns the port and the path to which `url` leads from `port` and `path`. Returns `None` for
/// another scheme, or for another host than `own`.
fn follow(url: &str, own: &str, port: u16, path: &str) -> Option<(u16, String)> {
    let mut url = url.split('#').next()?;
    let Some(rest) = url.strip_prefix("http://").or(url.strip_prefix("//")) else {
        let mut base = path.split('?').next()?;
        match url.as_bytes().first() {
            _ if url.split(['/', '?']).next()?.contains(':') => return None,
            Some(b'/') => base = "",
            Some(b'?') | None => {}
            Some(_) => base = &base[..=base.rfind('/')?],
        }
        while let Some(rest) = url.strip_prefix("../") {
            let parent = base.trim_end_matches('/').rfind('/');
            (url, base) = (rest, parent.map_or("/", |at| &base[..=at]));
        }
        return Some((port, format!("{base}{url}").replace(' ', "%20")));
    };
    let (authority, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    let (host, port) = authority.split_once(':').unwrap_or((authority, "80"));
    let path = path.strip_prefix('/').unwrap_or(path).replace(' ', "%20");
    (host == own).then_some((port.parse().ok()?, format!("/{path}")))
}

/// Connects to `port`, sends `request` unless it is empty, and returns the response with whether
/// the server has closed the connection.
fn exchange(
    task: &mut Task,
    port: u16,
    request: &str,
    deadline: u64,
) -> Result<(String, bool), String> {
    let refused = |_| format!("connection refused on port {port}");
    let fd = call(task, nr::socket, [AF_INET, SOCK_STREAM | O_NONBLOCK, 0]).map_err(refused)?;
    let (family, ip) = ((AF_INET as u16).to_ne_bytes(), task.setup.address.octets());
    let address = [&family[..], &port.to_be_bytes(), &ip, &[0; 8]].concat();
    let arguments = [fd, address.as_ptr() as usize, address.len()];
    _ = call(task, nr::connect, arguments);
    let result = await_event(task, fd, WRITABLE, deadline)
        .and_then(|()| call(task, nr::connect, arguments).map_err(refused))
        .map(|_| read_response(task, fd, request, deadline));
    _ = call(task, nr::close, [fd, 0, 0]);
    result
}

fn await_event(task: &mut Task, fd: usize, event: u32, deadline: u64) -> Result<(), String> {
    let mut entry = [fd as u32, event];
    let timeout_ms = (deadline.saturating_sub(task.now) / MILLISECOND) as usize;
    match call(task, nr::poll, [&raw mut entry as usize, 1, timeout_ms]) {
        Ok(1) => Ok(()),
        _ => Err("timed out".into()),
    }
}

fn read_response(task: &mut Task, fd: usize, request: &str, deadline: u64) -> (String, bool) {
    let (mut response, mut buffer) = (String::new(), [0u8; 4096]);
    if request.is_empty() {
        return (response, false);
    }
    _ = call(
        task,
        nr::write,
        [fd, request.as_ptr() as usize, request.len()],
    );
    while response.len() < HEAD_BYTES_MAX
        && !Head::parse(&response).is_some_and(|head| head.is_complete(false))
        && await_event(task, fd, READABLE, deadline).is_ok()
    {
        match call(task, nr::read, [fd, &raw mut buffer as usize, buffer.len()]) {
            // One character for each byte keeps the length of the body.
            Ok(length @ 1..) => {
                response.extend(buffer[..length].iter().map(|byte| char::from(byte & 0x7f)))
            }
            end => return (response, end.is_ok()),
        }
    }
    (response, false)
}
