//! Parses a connection string, such as `zk1:2181,zk2:2181/app`.

use std::fmt;
use zabsim_types::ZPath;

const DEFAULT_PORT: u16 = 2181;

/// A server's host name or IP address, and its client port.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Host {
    pub(crate) name: String,
    pub(crate) port: u16,
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.name, self.port)
    }
}

/// Returns the servers and the chroot, or the part of `text` that is invalid.
pub(crate) fn parse(text: &str) -> Result<(Vec<Host>, Option<ZPath>), &str> {
    let (hosts, root) = text
        .trim()
        .split_at(text.trim().find('/').unwrap_or(text.trim().len()));
    let hosts = hosts
        .split(',')
        .map(str::trim)
        .filter(|host| !host.is_empty());
    let hosts = hosts
        .map(|host| parse_host(host).ok_or(host))
        .collect::<Result<Vec<_>, _>>()?;
    let root = root.trim_end_matches('/');
    if hosts.is_empty() || hosts.len() > u8::MAX.into() {
        Err(text)
    } else if root
        .split('/')
        .skip(1)
        .any(|part| matches!(part, "" | "." | ".."))
    {
        Err(root)
    } else {
        Ok((hosts, (!root.is_empty()).then(|| root.into())))
    }
}

fn parse_host(text: &str) -> Option<Host> {
    let (name, port) = match text.rsplit_once(':').filter(|_| !text.ends_with(']')) {
        Some((name, port)) => (name, port.parse().ok()?),
        None => (text, DEFAULT_PORT),
    };
    let is_part = |letter: char| letter.is_alphanumeric() || "-._".contains(letter);
    let bracketed = name
        .strip_prefix('[')
        .and_then(|name| name.strip_suffix(']'));
    let name = bracketed.or(name.chars().all(is_part).then_some(name))?;
    (!name.is_empty()).then(|| Host {
        name: name.into(),
        port,
    })
}
