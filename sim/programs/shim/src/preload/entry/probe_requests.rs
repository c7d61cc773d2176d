//! Performs the TCP and HTTP probes of a pod, at the pod's own address.

use super::calls::call;
use crate::preload::prelude::*;
use crate::protocol::internal::PodProbe;

/// The number of requests after which the kubelet stops following redirects.
const REQUESTS_MAX: usize = 10;

/// The statuses whose `Location` Go's HTTP client follows.
const REDIRECTS: [u16; 5] = [301, 302, 303, 307, 308];

/// The maximum size of a response that is read.
const RESPONSE_BYTES_MAX: usize = 40 << 10;

/// Performs one attempt. An HTTP probe needs a final status from 200 to 399. It follows the
/// redirects that stay on the pod's address.
pub(super) fn request(task: &mut Task, probe: &PodProbe) -> Result<(), String> {
    let (deadline, own) = (task.now + probe.timeout_ns, task.setup.address.to_string());
    let (mut port, mut request) = (
        probe.port,
        String::from_utf8_lossy(&probe.request).into_owned(),
    );
    for _ in 0..REQUESTS_MAX {
        let response = exchange(task, port, &request, deadline)?;
        let mut words = request.splitn(3, ' ').skip(1);
        let Some((path, rest)) = words.next().zip(words.next()) else {
            return Ok(());
        };
        let mut head = response.lines().take_while(|line| !line.is_empty());
        let line = head.next().ok_or("no HTTP response")?;
        let status = match line.split(' ').nth(1).map(str::parse::<u16>) {
            Some(Ok(status @ 200..400)) if line.starts_with("HTTP/") => status,
            _ => return Err(line.into()),
        };
        let mut headers = head.filter_map(|line| line.split_once(':'));
        let location = headers.find(|(name, _)| name.eq_ignore_ascii_case("location"));
        let next = location.filter(|_| REDIRECTS.contains(&status));
        let Some(next) = next.and_then(|(_, url)| follow(url.trim(), &own, port, path)) else {
            return Ok(());
        };
        (port, request) = (next.0, format!("GET {} {rest}", next.1));
    }
    Err(format!("stopped after {REQUESTS_MAX} redirects"))
}

/// Returns the port and the path to which `url` leads from `port` and `path`. Returns `None` for
/// another scheme, or for another host than `own`.
fn follow(url: &str, own: &str, port: u16, path: &str) -> Option<(u16, String)> {
    let url = url.split('#').next()?;
    let Some(rest) = url.strip_prefix("http://").or(url.strip_prefix("//")) else {
        let base = path.split('?').next()?;
        let base = match url.as_bytes().first() {
            _ if url.split(['/', '?']).next()?.contains(':') => return None,
            Some(b'/') => "",
            Some(b'?') | None => base,
            Some(_) => &base[..=base.rfind('/')?],
        };
        return Some((port, format!("{base}{url}")));
    };
    let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
    let (host, port) = authority.split_once(':').unwrap_or((authority, "80"));
    (host == own).then_some((port.parse().ok()?, format!("/{path}")))
}

/// Connects to `port`, sends `request` unless it is empty, and returns the response.
fn exchange(task: &mut Task, port: u16, request: &str, deadline: u64) -> Result<String, String> {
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

fn read_response(task: &mut Task, fd: usize, request: &str, deadline: u64) -> String {
    if request.is_empty() {
        return String::new();
    }
    let (mut response, mut buffer) = (Vec::new(), [0u8; 4096]);
    _ = call(
        task,
        nr::write,
        [fd, request.as_ptr() as usize, request.len()],
    );
    // Reading to the end spares the server a reset.
    while await_event(task, fd, READABLE, deadline).is_ok() && response.len() < RESPONSE_BYTES_MAX {
        match call(task, nr::read, [fd, &raw mut buffer as usize, buffer.len()]) {
            Ok(length @ 1..) => response.extend(&buffer[..length]),
            _ => break,
        }
    }
    String::from_utf8_lossy(&response).into_owned()
}
