//! Parses and formats the dynamic configuration, and derives quorums from it.
//!
//! A configuration has one line per member: `server.N=host:port:port[:role][;client address]`. With
//! hierarchical quorums, it also has one line per group and one per weight. Its last line is the
//! version, which is the reconfig's zxid in hexadecimal.
//!
//! zabsim identifies members only by ID. It still parses addresses as ZooKeeper does, because
//! clients can read the configuration. As with ZooKeeper's default settings, a configuration needs
//! at least two voters, and each member has one quorum address.
//!
//! A *full* change replaces the whole configuration. An *incremental* change adds or removes
//! members. Only an incremental change requires each added member to have a client port and a
//! unique address.
//!
//! # Errors
//!
//! Invalid input gets the same error as in ZooKeeper. That is `BadArguments` if ZooKeeper checks
//! for the mistake, and `MarshallingError` if the mistake makes its parser throw an exception.
//!
//! Differs from ZooKeeper: 3.9.5 accepts the following input, but zabsim does not support it. The
//! request fails with `BadArguments`, or with `NoAuth` if the client may not reconfigure.
//!
//! - A member ID outside 1 to 127, or a weight outside 32 bits.
//! - Two keys for the same member, group or weight, such as `server.1` and `server.01`.
//! - An empty group, or a weighted group member that does not vote.
//! - A member without an address, an invalid host name, or a backslash anywhere.
//!
//! In a full configuration, the first error in key order is reported. ZooKeeper uses the order of
//! its hash table.
//!
//! Source: ZooKeeper 3.9.5 `PrepRequestProcessor` (reconfig),
//! `QuorumPeerConfig.parseDynamicConfig`, `QuorumPeer.QuorumServer`, `QuorumMaj`,
//! `QuorumHierarchical`, `ConfigUtils.getHostAndPort`; `java.util.Properties`.

mod member;
mod syntax;

use member::{Address, Member};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Write};
use syntax::{
    Parsed, Refused, bad_arguments, for_each_part, java_split, marshalling_error, member_id,
    parse_long, skip_whitespace, unsupported,
};
use zab::{PeerId, QuorumConfig, QuorumRule};
use zabsim_collections::{CompactCollect, SortedMap, SortedSet};
use zabsim_types::{ErrorCode, Zxid};

/// The value of `Change::from_config` that matches every configuration version.
const ANY_VERSION: i64 = -1;

/// The ensemble that a configuration's lines describe.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
struct Members {
    /// The members, by server ID.
    servers: SortedMap<u8, Member>,
    /// The members of each group, by group number. Empty for majority quorums.
    groups: SortedMap<i64, SortedSet<u8>>,
    /// The weight of each voter in a hierarchical quorum. Entries for non-voters are ignored.
    weights: SortedMap<u8, u32>,
}

/// The arguments of a reconfig request.
pub struct Change<'a> {
    /// Comma-separated members to add or update, if any.
    pub joining: Option<&'a str>,
    /// Comma-separated IDs of members to remove, if any.
    pub leaving: Option<&'a str>,
    /// A full configuration. If present, `joining` and `leaving` are ignored.
    pub new_members: Option<&'a str>,
    /// The expected configuration version, or −1 for any version.
    pub from_config: i64,
}

impl Change<'_> {
    /// Applies the change to `node`, which is the current text of `/zookeeper/config`. Returns the
    /// new text, stamped with `version`, and its quorum configuration.
    ///
    /// `acl_check` is the result of the client's ACL check. It matters only for input that
    /// ZooKeeper accepts and zabsim does not support. For such input, an ACL error takes precedence
    /// over `BadArguments`.
    pub fn make(
        &self,
        node: &str,
        version: Zxid,
        acl_check: Result<(), ErrorCode>,
    ) -> Result<(String, QuorumConfig), ErrorCode> {
        self.apply_to(node, version)
            .map_err(|refused| match refused {
                Refused::ZooKeeperError(code) => code,
                Refused::Unsupported => acl_check.err().unwrap_or(ErrorCode::BadArguments),
            })
    }

    /// Returns the changed text of `node` and its quorum configuration, without regard to ACLs.
    fn apply_to(&self, node: &str, version: Zxid) -> Parsed<(String, QuorumConfig)> {
        let (mut members, current_version) = Members::parse_node(node);
        if self.from_config != ANY_VERSION && self.from_config != current_version {
            return Err(Refused::ZooKeeperError(ErrorCode::BadVersion));
        }
        match self.new_members {
            Some(all) => members = Members::parse_full(all)?,
            None => members.apply_incremental(self.leaving, self.joining)?,
        }
        let quorum = members.quorum()?;
        Ok((members.to_node_text(version), quorum))
    }
}

impl Members {
    /// Parses the configuration node's data and version. Invalid data yields no members and version
    /// 0.
    fn parse_node(text: &str) -> (Members, i64) {
        Properties::parse(text)
            .and_then(|lines| Ok((lines.members()?, lines.version()?)))
            .unwrap_or_default()
    }

    /// Parses a full, comma-separated configuration.
    fn parse_full(text: &str) -> Parsed<Members> {
        let members = Properties::parse(&text.replace(',', "\n"))?.members()?;
        let observers = members.servers.values().filter(|server| server.observer);
        match (observers.count(), members.servers.len()) {
            // A configuration with observers needs at least two voters.
            (observers @ 1.., all) if all - observers < 2 => marshalling_error(),
            _ => Ok(members),
        }
    }

    /// Removes the leaving members, then adds the joining ones. Hierarchical quorums are rejected,
    /// because an incremental change cannot specify groups.
    fn apply_incremental(&mut self, leaving: Option<&str>, joining: Option<&str>) -> Parsed<()> {
        if !self.groups.is_empty() || !self.weights.is_empty() {
            return bad_arguments();
        }
        if let Some(text) = leaving {
            for_each_part(text, ',', |id| {
                let id = parse_long(id)?;
                self.servers.retain(|other, _| i64::from(*other) != id);
                Ok(())
            })?;
        }
        if let Some(text) = joining {
            for_each_part(text, ',', |member| self.join(member))?;
        }
        Ok(())
    }

    /// Parses one `server.N=…` entry, and adds or replaces that member.
    fn join(&mut self, member: &str) -> Parsed<()> {
        let mut sides = Vec::new();
        for_each_part(member, '=', |side| {
            sides.push(side);
            Ok(())
        })?;
        if sides.len() != 2 {
            return bad_arguments();
        }
        // ZooKeeper ignores everything before the last dot.
        let id = match sides[0].rfind('.') {
            Some(dot) => parse_long(&sides[0][dot + 1..])?,
            None => parse_long(sides[0])?,
        };
        let server = Member::parse(sides[1])?;
        if server.client_address.is_none() {
            return bad_arguments();
        }
        for (other, other_server) in &self.servers {
            if i64::from(*other) != id && server.shares_an_address_with(other_server) {
                return bad_arguments();
            }
        }
        self.servers.insert(member_id(id)?, server);
        Ok(())
    }

    /// Derives the voters, observers and quorum rule.
    fn quorum(&self) -> Parsed<QuorumConfig> {
        let mut voters = BTreeSet::new();
        let mut observers = BTreeSet::new();
        for (id, server) in &self.servers {
            match server.observer {
                true => observers.insert(PeerId(*id)),
                false => voters.insert(PeerId(*id)),
            };
        }
        if voters.len() < 2 {
            return bad_arguments();
        }
        let rule = match self.groups.is_empty() {
            true => QuorumRule::Majority,
            false => {
                let weights = self
                    .weights
                    .iter()
                    .map(|(id, weight)| (PeerId(*id), *weight));
                let weights: BTreeMap<_, _> = weights
                    .filter(|(id, _)| voters.contains(id))
                    .compact_collect();
                if weights.values().all(|weight| *weight == 0) {
                    return Err(Refused::ZooKeeperError(ErrorCode::NewConfigNoQuorum));
                }
                let group = |ids: &SortedSet<u8>| ids.iter().copied().map(PeerId).compact_collect();
                let groups = self.groups.values().map(group).collect();
                QuorumRule::Hierarchical { groups, weights }
            }
        };
        let quorum = QuorumConfig {
            voters,
            observers,
            rule,
        };
        quorum.validate().or_else(|_| unsupported())?;
        Ok(quorum)
    }

    /// Formats the configuration as `/zookeeper/config` stores it.
    fn to_node_text(&self, version: Zxid) -> String {
        let mut text = String::new();
        let write = |text: &mut String| -> fmt::Result {
            for (id, server) in &self.servers {
                writeln!(text, "server.{id}={server}")?;
            }
            for (group, ids) in &self.groups {
                write!(text, "group.{group}")?;
                for (at, id) in ids.iter().enumerate() {
                    write!(text, "{}{id}", if at == 0 { '=' } else { ':' })?;
                }
                writeln!(text)?;
            }
            for (id, weight) in &self.weights {
                writeln!(text, "weight.{id}={weight}")?;
            }
            write!(text, "version={:x}", version.0)
        };
        write(&mut text).expect("writing to a string cannot fail");
        text
    }
}

/// The content of `/zookeeper/config` before any reconfiguration. Server N has the host name `sN`.
pub fn first_configuration(quorum: &QuorumConfig) -> String {
    let mut members = Members::default();
    for id in quorum.members() {
        let host = format!("s{}", id.0);
        let server = Member {
            quorum_address: Address { host, port: 2888 },
            election_port: 3888,
            observer: quorum.is_observer(id),
            client_address: None,
        };
        members.servers.insert(id.0, server);
    }
    if let QuorumRule::Hierarchical { groups, .. } = &quorum.rule {
        for (number, group) in (1..).zip(groups) {
            let ids = group.iter().map(|id| id.0).compact_collect();
            members.groups.insert(number, ids);
        }
        let weights = quorum.voters.iter().map(|id| (id.0, quorum.weight(*id)));
        members.weights = weights.compact_collect();
    }
    members.to_node_text(Zxid::ZERO)
}

/// The keys and values of a full configuration. If a key occurs twice, its last value wins.
struct Properties<'a>(SortedMap<&'a str, &'a str>);

impl<'a> Properties<'a> {
    /// Splits `text` into keys and values as `java.util.Properties` does, but without escapes.
    fn parse(text: &'a str) -> Parsed<Properties<'a>> {
        let mut lines = SortedMap::new();
        for line in text.split(['\n', '\r']) {
            let line = skip_whitespace(line);
            if matches!(line.bytes().next(), None | Some(b'#' | b'!')) {
                continue;
            }
            if line.bytes().any(|byte| byte == b'\\') {
                return unsupported();
            }
            let is_separator = |byte: &u8| matches!(byte, b'=' | b':' | b' ' | b'\t' | 0x0c);
            let end = line.bytes().position(|byte| is_separator(&byte));
            let end = end.unwrap_or(line.len());
            let mut value = skip_whitespace(&line[end..]);
            if matches!(value.bytes().next(), Some(b'=' | b':')) {
                value = skip_whitespace(&value[1..]);
            }
            lines.insert(&line[..end], value);
        }
        Ok(Properties(lines))
    }

    /// Parses the `version` line. Returns 0 if there is none.
    fn version(&self) -> Parsed<i64> {
        match self.0.get("version") {
            None => Ok(0),
            Some(hex) => i64::from_str_radix(hex, 16).or_else(|_| marshalling_error()),
        }
    }

    /// Parses the `server`, `group` and `weight` lines.
    fn members(&self) -> Parsed<Members> {
        let is_hierarchy_key = |key: &&str| key.starts_with("group") || key.starts_with("weight");
        for key in self.0.keys() {
            if !(is_hierarchy_key(key) || key.starts_with("server.") || *key == "version") {
                return bad_arguments();
            }
        }
        let mut members = Members::default();
        let mut grouped = SortedSet::new();
        for (key, value) in &self.0 {
            if *key == "version" {
                self.version()?;
                continue;
            }
            let after_dot = key.find('.').map_or(0, |dot| dot + 1);
            let number = parse_long(&key[after_dot..])?;
            // A duplicate entry or an empty group is unsupported.
            let is_unsupported = if key.starts_with("group") {
                let mut group = SortedSet::new();
                for id in java_split(value, ':') {
                    let id = member_id(parse_long(id)?)?;
                    group.insert(id);
                    if !grouped.insert(id) {
                        return bad_arguments();
                    }
                }
                group.is_empty() || members.groups.insert(number, group).is_some()
            } else if key.starts_with("weight") {
                let Ok(weight) = u32::try_from(parse_long(value)?) else {
                    return unsupported();
                };
                let id = member_id(number)?;
                members.weights.insert(id, weight).is_some()
            } else {
                let server = Member::parse(value)?;
                let id = member_id(number)?;
                members.servers.insert(id, server).is_some()
            };
            if is_unsupported {
                return unsupported();
            }
        }
        if self.0.keys().any(is_hierarchy_key) {
            members.assign_weights(&grouped)?;
        }
        Ok(members)
    }
}

impl Members {
    /// Checks that the IDs in `grouped` are exactly the voters, and gives each voter without a
    /// weight the weight 1.
    fn assign_weights(&mut self, grouped: &SortedSet<u8>) -> Parsed<()> {
        let mut non_voters = grouped.clone();
        for (id, _) in self.servers.iter().filter(|(_, server)| !server.observer) {
            if !non_voters.remove(id) {
                return bad_arguments();
            }
            self.weights.entry(*id).or_insert(1);
        }
        if non_voters.is_empty() {
            return Ok(());
        }
        // Some group members do not vote. If one of them has no weight, ZooKeeper throws an
        // exception while summing the group's weights.
        match non_voters.iter().all(|id| self.weights.contains_key(id)) {
            true => unsupported(),
            false => marshalling_error(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use zab::PeerSet;

    const TWO_VOTERS_AND_OBSERVER: &str = "server.1=a:1:2,server.2=b:1:2:observer;3,server.3=c:1:2";

    fn parse_members(text: &str) -> Members {
        Members::parse_full(text).expect("the configuration is valid")
    }

    #[test]
    fn members_join_and_leave_and_are_sorted_by_id() {
        let mut members = parse_members("server.2=b:1:2:participant;9,server.1=a:1:2");
        members
            .apply_incremental(
                Some("1, 7"),
                Some(" server.4=d:1:2;3 ,x.3=c:1:2:observer;h:4"),
            )
            .unwrap();
        let text = "server.2=b:1:2:participant;0.0.0.0:9\nserver.3=c:1:2:observer;h:4\n\
            server.4=d:1:2:participant;0.0.0.0:3\nversion=100000002";
        assert_eq!(members.to_node_text(Zxid::new(1, 2)), text);
        assert_eq!(Members::parse_node(text), (members.clone(), 0x1_0000_0002));
        let quorum = members.quorum().unwrap();
        assert_eq!(quorum.voters, [2, 4].map(PeerId).into());
        assert_eq!(quorum.observers, [PeerId(3)].into());
    }

    #[test]
    fn hierarchical_configuration_round_trips_and_rejects_incremental_changes() {
        let mut members = parse_members(
            "server.1=a:1:2,server.2=b:1:2,server.3=c:1:2,group.7=1:2,group.9=3,weight.1=5",
        );
        let text = "server.1=a:1:2:participant\nserver.2=b:1:2:participant\nserver.3=c:1:2:participant\n\
            group.7=1:2\ngroup.9=3\nweight.1=5\nweight.2=1\nweight.3=1\nversion=5";
        assert_eq!(members.to_node_text(Zxid::new(0, 5)), text);
        assert_eq!(Members::parse_node(text), (members.clone(), 5));
        let quorum = members.quorum().unwrap();
        let set = |ids: &[u8]| ids.iter().map(|id| PeerId(*id)).collect::<PeerSet>();
        assert!(quorum.is_quorum(set(&[1, 3])) && !quorum.is_quorum(set(&[2, 3])));
        assert_eq!(
            first_configuration(&quorum).lines().nth(3),
            Some("group.1=1:2")
        );
        assert_eq!(members.apply_incremental(Some("3"), None), bad_arguments());
    }

    #[test]
    fn each_invalid_full_configuration_gets_its_error() {
        let invalid = Refused::ZooKeeperError(ErrorCode::BadArguments);
        let malformed = Refused::ZooKeeperError(ErrorCode::MarshallingError);
        let not_supported = Refused::Unsupported;
        for (line, error) in [
            ("server.1=a", invalid),
            ("server.1=a:1", invalid),
            ("server.1=a:1:x", invalid),
            ("server.1=a:1:1", invalid),
            ("server.1=a:1:2:leader", invalid),
            ("server.1=a:1:2:observer:3", invalid),
            ("server.1=a:1:70000", malformed),
            ("server.1=a:1:2;-3", malformed),
            ("server.1=a:1:2;:", malformed),
            ("server.1=;", malformed),
            ("server.1=|", not_supported),
            ("server.1=a:1:2|b:1:2", invalid),
            ("server.1=a:1:2;3;4", invalid),
            ("server.1=[::1:1:2", invalid),
            ("server.1=a b:1:2", not_supported),
            ("server.0=a:1:2", not_supported),
            ("server.128=a:1:2", not_supported),
            ("server.one=a:1:2", malformed),
            ("server.1=a:1:2,server.01=b:1:2", not_supported),
            ("1=a:1:2", invalid),
            ("version=g", malformed),
            ("group.1=9", malformed),
            ("group.1=9,weight.9=1", not_supported),
            ("group.1=", malformed),
            ("group.1=:", not_supported),
            ("group=1", malformed),
            ("weight.1=-1", not_supported),
            ("weight.1=much", malformed),
            ("server.9=a:1:2:observer", malformed),
            ("server.8=a:1:2,server.9=a:1:2:observer", malformed),
            ("a\\=b", not_supported),
        ] {
            assert_eq!(Members::parse_full(line), Err(error), "{line}");
        }
    }

    #[test]
    fn unusual_member_lines_are_normalized() {
        for (line, written) in [
            ("server.1=:1:2", "server.1=localhost:1:2:participant"),
            (
                "server.1=[::1]:1:2;[::]:3",
                "server.1=[::1]:1:2:participant;[::]:3",
            ),
            (
                "# none\n server.1 : a:+1:2: Participant ;",
                "server.1=a:1:2:participant",
            ),
            (
                "server.1=b:1:2\nserver.1=a:1:2",
                "server.1=a:1:2:participant",
            ),
        ] {
            let members =
                Members::parse_full(line).unwrap_or_else(|code| panic!("{line}: {code:?}"));
            assert_eq!(
                members.to_node_text(Zxid::ZERO),
                format!("{written}\nversion=0")
            );
            assert_eq!(members.quorum(), bad_arguments(), "a single voter");
        }
    }

    #[test]
    fn a_configuration_whose_weights_are_all_zero_has_no_quorum() {
        let weightless =
            parse_members("server.1=a:1:2,server.2=b:1:2,group.1=1:2,weight.1=0,weight.2=0");
        let no_quorum = Refused::ZooKeeperError(ErrorCode::NewConfigNoQuorum);
        assert_eq!(weightless.quorum(), Err(no_quorum));
    }

    #[test]
    fn a_joiner_needs_a_client_port_and_a_unique_address() {
        for (leaving, joining, expected) in [
            ("3", "", bad_arguments()),
            ("9,-1", "", Ok(())),
            ("one", "", marshalling_error()),
            ("", "server.4=d:1:2", bad_arguments()),
            ("", "server.4=d:1:2;3=4", bad_arguments()),
            ("", "server.4=d:1:2;3\nserver.5=e:1:2;3", bad_arguments()),
            ("", "server.four=d:1:2;3", marshalling_error()),
            ("", "server.4=b:4:1;5", bad_arguments()),
            ("", "server.999=b:4:1;5", bad_arguments()),
            ("", "server.999=d:1:2;3", unsupported()),
            ("", "server.4=d:1:2;B:1", bad_arguments()),
            ("", "server.2=b:1:2;3", Ok(())),
            ("2", "server.4=b:1:2;3", Ok(())),
            ("2", "server.2=b:1:2;3", Ok(())),
            ("", "4=localhost:1:2;3,5=localhost:1:2;3", Ok(())),
        ] {
            let mut members = parse_members(TWO_VOTERS_AND_OBSERVER);
            let applied = members.apply_incremental(Some(leaving), Some(joining));
            let result = applied.and_then(|()| members.quorum()).map(drop);
            assert_eq!(result, expected, "- {leaving} + {joining}");
        }
    }

    #[test]
    fn the_first_configuration_round_trips() {
        let mut quorum = QuorumConfig::majority([1, 2].map(PeerId));
        quorum.observers.insert(PeerId(3));
        let text = first_configuration(&quorum);
        assert!(
            text.starts_with("server.1=s1:2888:3888:participant\n"),
            "{text}"
        );
        let (members, version) = Members::parse_node(&text);
        assert_eq!((members.quorum(), version), (Ok(quorum), 0));
        let garbage = Members::parse_node("server.1=a:1:2\nx");
        assert_eq!(
            garbage,
            (Members::default(), 0),
            "partial configurations are rejected"
        );
    }
}
