//! Parses and formats one member of a configuration: `host:port:port[:role][;client address]`.

use super::syntax::{Parsed, bad_arguments, java_split, java_trim, marshalling_error, unsupported};
use std::fmt;
use std::net::IpAddr;

/// A member's addresses and role.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Member {
    /// The address to which followers and observers connect when this member leads.
    pub(super) quorum_address: Address,
    pub(super) election_port: u16,
    pub(super) observer: bool,
    /// The address to which clients connect, or `None` if the configuration omits it.
    pub(super) client_address: Option<Address>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Address {
    pub(super) host: String,
    pub(super) port: u16,
}

impl Member {
    /// Parses the text after `server.N=`.
    pub(super) fn parse(text: &str) -> Parsed<Member> {
        let parts = java_split(text, ';');
        let client_address = match parts.len() {
            0 => return marshalling_error(),
            2 => Some(Address::parse_client(parts[1])?),
            _ => None,
        };
        let quorum_addresses = java_split(parts[0], '|');
        if quorum_addresses.len() > 1 || parts.len() > 2 {
            return bad_arguments();
        }
        if quorum_addresses.is_empty() {
            return unsupported();
        }
        let (host, ports) = split_address(quorum_addresses[0])?;
        if !(2..=3).contains(&ports.len()) {
            return bad_arguments();
        }
        let host = parse_host(host.unwrap_or_default())?;
        let (port, election_port) = (parse_port(ports[0])?, parse_port(ports[1])?);
        if port == election_port {
            return bad_arguments();
        }
        let role = ports.get(2).map(|role| java_trim(role));
        let has_role = |name: &str| role.is_some_and(|role| role.eq_ignore_ascii_case(name));
        if role.is_some() && !has_role("observer") && !has_role("participant") {
            return bad_arguments();
        }
        Ok(Member {
            quorum_address: Address { host, port },
            election_port,
            observer: has_role("observer"),
            client_address,
        })
    }

    /// The member's quorum, election and client addresses.
    fn addresses(&self) -> impl Iterator<Item = Address> {
        let election = Address {
            host: self.quorum_address.host.clone(),
            port: self.election_port,
        };
        [self.quorum_address.clone(), election]
            .into_iter()
            .chain(self.client_address.clone())
    }

    /// Whether both members use the same host and port. Loopback and wildcard addresses do not
    /// count.
    pub(super) fn shares_an_address_with(&self, other: &Member) -> bool {
        self.addresses()
            .filter(|address| !address.is_loopback_or_wildcard())
            .any(|address| {
                other.addresses().any(|other_address| {
                    address.port == other_address.port
                        && address.host.eq_ignore_ascii_case(&other_address.host)
                })
            })
    }
}

impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let role = match self.observer {
            true => "observer",
            false => "participant",
        };
        write!(f, "{}:{}:{role}", self.quorum_address, self.election_port)?;
        if let Some(client_address) = &self.client_address {
            write!(f, ";{client_address}")?;
        }
        Ok(())
    }
}

impl Address {
    /// Parses a client address, `[host:]port`. The host defaults to all interfaces.
    fn parse_client(text: &str) -> Parsed<Address> {
        let (host, ports) = split_address(text)?;
        let (host, port) = match (host, ports.as_slice()) {
            (None, _) => return marshalling_error(),
            (Some(port), []) => ("0.0.0.0".to_owned(), parse_port(port)?),
            (Some(host), [port]) => (parse_host(host)?, parse_port(port)?),
            _ => return bad_arguments(),
        };
        Ok(Address { host, port })
    }

    /// Whether this is a loopback or wildcard address, which several members may share.
    fn is_loopback_or_wildcard(&self) -> bool {
        match self.host.parse::<IpAddr>() {
            Ok(ip) => ip.is_loopback() || ip.is_unspecified(),
            Err(_) => self.host.eq_ignore_ascii_case("localhost"),
        }
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.host.contains(':') {
            true => write!(f, "[{}]:{}", self.host, self.port),
            false => write!(f, "{}:{}", self.host, self.port),
        }
    }
}

/// Splits an address at colons into the host and the remaining fields. The host may be in brackets.
/// As in ZooKeeper, the character after the closing bracket is skipped unchecked.
fn split_address(text: &str) -> Parsed<(Option<&str>, Vec<&str>)> {
    let Some(bracketed) = text.strip_prefix('[') else {
        let mut parts = java_split(text, ':').into_iter();
        return Ok((parts.next(), parts.collect()));
    };
    let Some((host, rest)) = bracketed.split_once(']') else {
        return bad_arguments();
    };
    let mut chars = rest.chars();
    let ports = match chars.next() {
        None => Vec::new(),
        Some(_) if chars.as_str().is_empty() => return bad_arguments(),
        Some(_) => java_split(chars.as_str(), ':'),
    };
    Ok((Some(host), ports))
}

/// Validates a host name. As in Java, an empty name means `localhost`.
fn parse_host(name: &str) -> Parsed<String> {
    for byte in name.bytes() {
        if !(byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-' | b'_' | b':')) {
            return unsupported();
        }
    }
    Ok(match name {
        "" => "localhost".to_owned(),
        name => name.to_owned(),
    })
}

/// Parses a port. A non-integer is `BadArguments`. An integer out of range is `MarshallingError`,
/// because Java's socket address throws.
fn parse_port(text: &str) -> Parsed<u16> {
    match text.parse::<i32>() {
        Err(_) => bad_arguments(),
        Ok(port) => port.try_into().or_else(|_| marshalling_error()),
    }
}
