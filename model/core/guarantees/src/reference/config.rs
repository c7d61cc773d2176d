//! The model of dynamic reconfiguration.
//!
//! The configuration node has one line per member, group and weight, and one for the version. This
//! module computes a reconfig's full result, except for whether the new members have a quorum.
//!
//! Requests use Java's properties format. ZooKeeper returns `BadArguments` where it validates the
//! input, and `MarshallingError` where its parser throws unexpectedly, as for an invalid number, a
//! port out of range or observers without voters.
//!
//! Differs from ZooKeeper: 3.9.5 accepts the following input, but the model rejects it with
//! `BadArguments` after the permission check.
//!
//! - A member ID outside 1 to 127, or a weight outside 0 to 2³²−1.
//! - Two keys that denote the same member, group or weight, such as `server.1` and `server.01`.
//! - An empty group, or a weighted group member that does not vote.
//! - A missing address, a backslash, or a host name with characters other than ASCII letters,
//!   digits and `.-_:`.
//!
//! If a full configuration has several errors, the model reports the first in key order. ZooKeeper
//! uses the order of its hash table.
//!
//! Source: ZooKeeper 3.9.5 `PrepRequestProcessor` (reconfig),
//! `QuorumPeerConfig.parseDynamicConfig`, `QuorumPeer.QuorumServer`, `QuorumMaj`,
//! `QuorumHierarchical`, with the defaults (`standaloneEnabled`, one address per member).

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;
use zabsim_collections::{SortedMap, SortedSet};
use zabsim_types::{Data, ErrorCode, ServerId, Zxid};

/// Why a reconfig request is invalid.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ConfigError {
    /// The request fails with this code before the permission check.
    BeforeAclCheck(ErrorCode),
    /// ZooKeeper accepts the request, but the model does not support it. The request fails with
    /// `BadArguments` after the permission check.
    AfterAclCheck,
}

/// The error for input that ZooKeeper's validation rejects.
const BAD_ARGUMENTS: ConfigError = ConfigError::BeforeAclCheck(ErrorCode::BadArguments);
/// The error for input on which ZooKeeper's parser throws an unexpected exception.
const MARSHALLING_ERROR: ConfigError = ConfigError::BeforeAclCheck(ErrorCode::MarshallingError);

/// The members of an ensemble, with their groups and weights.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub(super) struct Configuration {
    members: SortedMap<u8, Member>,
    /// The members of each group. Empty for majority quorums.
    groups: SortedMap<i64, SortedSet<u8>>,
    /// The voting weight of each member. Empty for majority quorums.
    weights: SortedMap<u8, u32>,
    version: i64,
}

/// The value of a `server.N` line.
#[derive(Clone, PartialEq, Eq, Debug)]
struct Member {
    host: String,
    /// The quorum port and the election port.
    ports: (u16, u16),
    /// True for a participant, and false for an observer.
    votes: bool,
    /// The host and port on which the member serves clients, if specified.
    client: Option<(String, u16)>,
}

/// The arguments of a reconfig request.
pub(super) struct Change<'a> {
    /// The comma-separated `server.N=…` entries to add or replace.
    pub(super) joining: Option<&'a str>,
    /// The comma-separated IDs of the members to remove.
    pub(super) leaving: Option<&'a str>,
    /// A full, comma-separated configuration. If present, the other two fields are ignored.
    pub(super) new_members: Option<&'a str>,
}

impl Configuration {
    /// Parses the configuration node's data. Invalid data yields no members and version 0.
    pub(super) fn from_node_data(data: &Data) -> Configuration {
        let text = String::from_utf8_lossy(data.as_deref().unwrap_or_default());
        parse_properties(&text)
            .and_then(parse_configuration)
            .unwrap_or_default()
    }

    /// The zxid of the reconfig that produced this configuration.
    pub fn version(&self) -> i64 {
        self.version
    }

    /// Applies a reconfig request.
    pub(super) fn apply(self, change: &Change<'_>) -> Result<Configuration, ConfigError> {
        let next = match change.new_members {
            Some(all) => parse_configuration(parse_properties(&all.replace(',', "\n"))?)?,
            None => self.apply_incremental(change)?,
        };
        let voters = next.voters().count();
        if change.new_members.is_some() && voters < 2 && voters < next.members.len() {
            return Err(MARSHALLING_ERROR);
        }
        if voters < 2 {
            return Err(BAD_ARGUMENTS);
        }
        // No quorum exists if all weights are zero.
        if !next.groups.is_empty() && next.voters().all(|id| next.weights[&id] == 0) {
            return Err(ConfigError::BeforeAclCheck(ErrorCode::NewConfigNoQuorum));
        }
        Ok(next)
    }

    /// Removes the leaving members, then adds the joining ones. Hierarchical quorums are rejected,
    /// because an incremental change cannot specify groups.
    fn apply_incremental(mut self, change: &Change<'_>) -> Result<Configuration, ConfigError> {
        if !(self.groups.is_empty() && self.weights.is_empty()) {
            return Err(BAD_ARGUMENTS);
        }
        for id in nonempty_fields(change.leaving, ',') {
            let id = parse_number(id)?;
            self.members.retain(|member, _| i64::from(*member) != id);
        }
        for joiner in nonempty_fields(change.joining, ',') {
            let halves: Vec<&str> = nonempty_fields(Some(joiner), '=').collect();
            let [name, address] = halves[..] else {
                return Err(BAD_ARGUMENTS);
            };
            let id = parse_number(name.rsplit('.').next().unwrap_or(name))?;
            let member = Member::read(address)?;
            let others = self
                .members
                .iter()
                .filter(|(other, _)| i64::from(**other) != id);
            let used_addresses: SortedSet<_> = others
                .flat_map(|(_, other)| other.exclusive_addresses())
                .collect();
            if member.client.is_none()
                || member
                    .exclusive_addresses()
                    .any(|place| used_addresses.contains(&place))
            {
                return Err(BAD_ARGUMENTS);
            }
            self.members.insert(validate_member_id(id)?, member);
        }
        Ok(self)
    }

    fn voters(&self) -> impl Iterator<Item = u8> {
        let voting = self.members.iter().filter(|(_, member)| member.votes);
        voting.map(|(id, _)| *id)
    }

    /// Formats the configuration as node data, with the given version.
    pub(super) fn to_node(&self, version: Zxid) -> Arc<[u8]> {
        let mut text = String::new();
        for (id, member) in &self.members {
            text.push_str(&format!("server.{id}={member}\n"));
        }
        for (group, ids) in &self.groups {
            let ids: Vec<String> = ids.iter().map(u8::to_string).collect();
            text.push_str(&format!("group.{group}={}\n", ids.join(":")));
        }
        for (id, weight) in &self.weights {
            text.push_str(&format!("weight.{id}={weight}\n"));
        }
        text.push_str(&format!("version={:x}", version.0));
        text.into_bytes().into()
    }
}

/// Whether two texts of the configuration node differ at most in the order of their lines.
/// ZooKeeper prints a hash table, whose order depends on the version of Java and on how a server
/// obtained the configuration.
pub(crate) fn is_same_configuration(one: &Data, other: &Data) -> bool {
    let [one, other] = [one, other].map(|data| {
        let mut lines = Vec::from_iter(data.as_deref()?.split(|byte| *byte == b'\n'));
        lines.sort_unstable();
        Some(lines)
    });
    one == other
}

/// Parses a full configuration from its properties.
fn parse_configuration(lines: SortedMap<&str, &str>) -> Result<Configuration, ConfigError> {
    let is_hierarchy_key = |key: &str| key.starts_with("group") || key.starts_with("weight");
    let known = |key: &str| is_hierarchy_key(key) || key.starts_with("server.") || key == "version";
    if !lines.keys().all(|key| known(key)) {
        return Err(BAD_ARGUMENTS);
    }
    let hierarchy = lines.keys().any(|key| is_hierarchy_key(key));
    let mut configuration = Configuration::default();
    for (key, value) in lines {
        let key_number = || parse_number(key.split_once('.').map_or(key, |(_, after)| after));
        let is_new_key = if key == "version" {
            configuration.version = i64::from_str_radix(value, 16).or(Err(MARSHALLING_ERROR))?;
            true
        } else if key.starts_with("group") {
            let id = key_number()?;
            let members = configuration.parse_group(value)?;
            configuration.groups.insert(id, members).is_none()
        } else if key.starts_with("weight") {
            let id = key_number()?;
            let weight = u32::try_from(parse_number(value)?).or(Err(ConfigError::AfterAclCheck))?;
            configuration
                .weights
                .insert(validate_member_id(id)?, weight)
                .is_none()
        } else {
            let id = key_number()?;
            let member = Member::read(value)?;
            configuration
                .members
                .insert(validate_member_id(id)?, member)
                .is_none()
        };
        if !is_new_key {
            return Err(ConfigError::AfterAclCheck);
        }
    }
    if hierarchy {
        configuration.validate_groups()?;
    }
    Ok(configuration)
}

impl Configuration {
    /// Checks that the groups contain exactly the voters, and defaults their weights to 1.
    fn validate_groups(&mut self) -> Result<(), ConfigError> {
        let grouped: SortedSet<u8> = self.groups.values().flatten().copied().collect();
        let voters: SortedSet<u8> = self.voters().collect();
        if !voters.is_subset(&grouped) {
            return Err(BAD_ARGUMENTS);
        }
        for id in &voters {
            self.weights.entry(*id).or_insert(1);
        }
        if grouped.iter().any(|id| !self.weights.contains_key(id)) {
            return Err(MARSHALLING_ERROR);
        }
        if grouped != voters {
            return Err(ConfigError::AfterAclCheck);
        }
        Ok(())
    }

    /// Parses a group, which must not overlap an existing one.
    fn parse_group(&self, value: &str) -> Result<SortedSet<u8>, ConfigError> {
        let mut members = SortedSet::new();
        for id in split(value, ':') {
            let id = validate_member_id(parse_number(id)?)?;
            let elsewhere = self.groups.values().any(|other| other.contains(&id));
            if elsewhere || !members.insert(id) {
                return Err(BAD_ARGUMENTS);
            }
        }
        match members.is_empty() {
            true => Err(ConfigError::AfterAclCheck),
            false => Ok(members),
        }
    }
}

impl Member {
    /// Parses `host:port:port[:role][;[client host:]client port]`.
    fn read(address: &str) -> Result<Member, ConfigError> {
        let sections = split(address, ';');
        let Some(servers) = sections.first() else {
            return Err(MARSHALLING_ERROR);
        };
        let client = match sections[..] {
            [_, client] => Some(client_address(client)?),
            _ => None,
        };
        let addresses = split(servers, '|');
        if addresses.len() > 1 || sections.len() > 2 {
            return Err(BAD_ARGUMENTS);
        }
        let server = addresses.first().ok_or(ConfigError::AfterAclCheck)?;
        let fields = host_and_ports(server)?;
        let (host, one, two, role) = match fields[..] {
            [host, one, two] => (host, one, two, None),
            [host, one, two, role] => (host, one, two, Some(role)),
            _ => return Err(BAD_ARGUMENTS),
        };
        let host = host_name(host)?;
        let ports = (parse_port(one)?, parse_port(two)?);
        if ports.0 == ports.1 {
            return Err(BAD_ARGUMENTS);
        }
        let votes = match role
            .map(|role| trimmed(role).to_ascii_lowercase())
            .as_deref()
        {
            None | Some("participant") => true,
            Some("observer") => false,
            Some(_) => return Err(BAD_ARGUMENTS),
        };
        Ok(Member {
            host,
            ports,
            votes,
            client,
        })
    }

    /// The member's addresses that no other member may share. Loopback and wildcard addresses are
    /// exempt.
    fn exclusive_addresses(&self) -> impl Iterator<Item = (String, u16)> {
        let own = [self.ports.0, self.ports.1].map(|port| (self.host.clone(), port));
        let all = own.into_iter().chain(self.client.clone());
        all.map(|(host, port)| (host.to_ascii_lowercase(), port))
            .filter(|(host, _)| {
                let is_local = |ip: IpAddr| ip.is_loopback() || ip.is_unspecified();
                host != "localhost" && !host.parse().is_ok_and(is_local)
            })
    }
}

impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let bracketed = |host: &str| match host.contains(':') {
            true => format!("[{host}]"),
            false => host.to_owned(),
        };
        let (one, two) = self.ports;
        let role = if self.votes {
            "participant"
        } else {
            "observer"
        };
        write!(f, "{}:{one}:{two}:{role}", bracketed(&self.host))?;
        match &self.client {
            Some((host, port)) => write!(f, ";{}:{port}", bracketed(host)),
            None => Ok(()),
        }
    }
}

/// Parses `[host:]port`.
fn client_address(text: &str) -> Result<(String, u16), ConfigError> {
    match host_and_ports(text)?[..] {
        [] => Err(MARSHALLING_ERROR),
        [port_only] => Ok(("0.0.0.0".to_owned(), parse_port(port_only)?)),
        [host, after] => Ok((host_name(host)?, parse_port(after)?)),
        _ => Err(BAD_ARGUMENTS),
    }
}

/// Splits an address at colons. The host may be an IPv6 address in brackets.
fn host_and_ports(text: &str) -> Result<Vec<&str>, ConfigError> {
    if !text.starts_with('[') {
        return Ok(split(text, ':'));
    }
    let end = text.find(']').ok_or(BAD_ARGUMENTS)?;
    let mut after = text[end + 1..].chars();
    // As in ZooKeeper, the character after the bracket is skipped unchecked.
    match (after.next(), after.as_str()) {
        (None, _) => Ok(vec![&text[1..end]]),
        (Some(_), "") => Err(BAD_ARGUMENTS),
        (Some(_), ports) => {
            let mut fields = vec![&text[1..end]];
            fields.extend(split(ports, ':'));
            Ok(fields)
        }
    }
}

/// Validates a host name. As in Java, an empty name means `localhost`.
fn host_name(host: &str) -> Result<String, ConfigError> {
    let is_supported = |c: char| c.is_ascii_alphanumeric() || ".-_:".contains(c);
    match host {
        "" => Ok("localhost".to_owned()),
        host if host.chars().all(is_supported) => Ok(host.to_owned()),
        _ => Err(ConfigError::AfterAclCheck),
    }
}

/// Parses a port. ZooKeeper rejects a non-numeric port as a bad argument, but throws an exception
/// for a number that is out of range.
fn parse_port(text: &str) -> Result<u16, ConfigError> {
    let number: i32 = text.parse().or(Err(BAD_ARGUMENTS))?;
    u16::try_from(number).or(Err(MARSHALLING_ERROR))
}

/// Parses a number in a field for which ZooKeeper throws an exception on invalid input.
fn parse_number(text: &str) -> Result<i64, ConfigError> {
    text.parse().or(Err(MARSHALLING_ERROR))
}

fn validate_member_id(id: i64) -> Result<u8, ConfigError> {
    let id = u8::try_from(id).or(Err(ConfigError::AfterAclCheck))?;
    match (1..=ServerId::MAX).contains(&id) {
        true => Ok(id),
        false => Err(ConfigError::AfterAclCheck),
    }
}

/// Splits like Java's `split`: trailing empty fields are dropped, and an empty string yields one
/// field.
fn split(text: &str, separator: char) -> Vec<&str> {
    let mut parts: Vec<&str> = text.split(separator).collect();
    while !text.is_empty() && parts.last() == Some(&"") {
        parts.pop();
    }
    parts
}

/// The trimmed, nonempty fields of `text`.
fn nonempty_fields(text: Option<&str>, separator: char) -> impl Iterator<Item = &str> {
    let parts = text.into_iter().flat_map(move |text| text.split(separator));
    parts.map(trimmed).filter(|part| !part.is_empty())
}

/// Removes leading and trailing spaces and control characters, like Java's `trim`.
fn trimmed(text: &str) -> &str {
    text.trim_matches(|c| c <= ' ')
}

/// Parses Java's properties format, without backslash escapes. The last line with a given key wins.
fn parse_properties(text: &str) -> Result<SortedMap<&str, &str>, ConfigError> {
    let blank = [' ', '\t', '\u{c}'];
    let mut found = SortedMap::new();
    for line in text.split(['\n', '\r']) {
        let line = line.trim_start_matches(blank);
        if line.is_empty() || line.starts_with(['#', '!']) {
            continue;
        }
        if line.contains('\\') {
            return Err(ConfigError::AfterAclCheck);
        }
        let ends_key = |c: char| c == '=' || c == ':' || blank.contains(&c);
        let (key, rest) = line.split_at(line.find(ends_key).unwrap_or(line.len()));
        let rest = rest.trim_start_matches(blank);
        let value = rest.strip_prefix(['=', ':']).unwrap_or(rest);
        found.insert(key, value.trim_start_matches(blank));
    }
    Ok(found)
}
