//! The released [`Target`], which encodes a host target as a list of servers.

use crate::spec::{self as engine, HostTarget};
use zabsim_types::ServerId;
use zabsim_types::internal::released::Released;

/// The servers that a fault affects. Targets are resolved when the fault fires.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Target {
    /// The server with this ID.
    Server(ServerId),
    /// The established leader with the highest epoch, or else the prospective leader.
    Leader,
    /// An established leader that has not stepped down although a higher epoch has a leader.
    Deposed,
    /// The nth follower in ID order, starting at 1.
    Follower(u8),
    /// A random server other than the leader.
    AnyFollower,
    /// The nth observer in ID order, starting at 1.
    Observer(u8),
    /// A learner that is being synchronized.
    Learner,
    /// The sender of the triggering event, or the server where it occurred.
    Sender,
    /// The receiver of the triggering event.
    Receiver,
    /// A quorum of voters that includes the leader.
    Majority,
    /// The voters that are not in `Majority`.
    Minority,
    /// All servers.
    All,
    /// All servers that the other groups of a partition do not name.
    Rest,
    /// This many servers, chosen with the fault's own random stream.
    Random(u8),
    /// The union of several targets.
    Several(Vec<Target>),
}

/// An otherwise invalid target that marks an encoded [`HostTarget`].
///
/// `Target` was released as an exhaustive enum and cannot gain a variant. A host target is
/// therefore stored as a `Several` list: this marker, followed by one `Server` entry for each byte
/// of the host target's text. Only `from` and `as_hosts` use this encoding.
const MARKER: Target = Target::Random(0);

impl From<HostTarget> for Target {
    fn from(hosts: HostTarget) -> Target {
        let text = hosts.to_string();
        let bytes = text.bytes().map(|byte| Target::Server(ServerId(byte)));
        Target::Several([MARKER].into_iter().chain(bytes).collect())
    }
}

impl Target {
    /// Returns the [`HostTarget`] that this target was converted from, if any.
    pub fn as_hosts(&self) -> Option<HostTarget> {
        let Target::Several(parts) = self else {
            return None;
        };
        let bytes = parts
            .strip_prefix(&[MARKER])?
            .iter()
            .map(|part| match part {
                Target::Server(id) => Some(id.0),
                _ => None,
            });
        HostTarget::parse(str::from_utf8(&bytes.collect::<Option<Vec<u8>>>()?).ok()?)
    }

    /// Returns the members of a list, with nested lists flattened, or else the target itself.
    pub fn members(&self) -> Vec<&Target> {
        match self {
            Target::Several(members) if self.as_hosts().is_none() => {
                members.iter().flat_map(Target::members).collect()
            }
            single => vec![single],
        }
    }
}

impl Released for Target {
    type Engine = engine::Target;

    fn to_engine(&self) -> engine::Target {
        match self {
            Target::Leader => engine::Target::Leader,
            Target::Deposed => engine::Target::Deposed,
            Target::AnyFollower => engine::Target::AnyFollower,
            Target::Learner => engine::Target::Learner,
            Target::Sender => engine::Target::Sender,
            Target::Receiver => engine::Target::Receiver,
            Target::Majority => engine::Target::Majority,
            Target::Minority => engine::Target::Minority,
            Target::All => engine::Target::All,
            Target::Rest => engine::Target::Rest,
            Target::Server(value) => engine::Target::Server(*value),
            Target::Follower(value) => engine::Target::Follower(*value),
            Target::Observer(value) => engine::Target::Observer(*value),
            Target::Random(value) => engine::Target::Random(*value),
            Target::Several(members) => match self.as_hosts() {
                Some(hosts) => hosts.into(),
                None => engine::Target::Several(members.to_engine()),
            },
        }
    }

    fn from_engine(target: &engine::Target) -> Target {
        match target {
            engine::Target::Leader => Target::Leader,
            engine::Target::Deposed => Target::Deposed,
            engine::Target::AnyFollower => Target::AnyFollower,
            engine::Target::Learner => Target::Learner,
            engine::Target::Sender => Target::Sender,
            engine::Target::Receiver => Target::Receiver,
            engine::Target::Majority => Target::Majority,
            engine::Target::Minority => Target::Minority,
            engine::Target::All => Target::All,
            engine::Target::Rest => Target::Rest,
            engine::Target::Server(value) => Target::Server(*value),
            engine::Target::Follower(value) => Target::Follower(*value),
            engine::Target::Observer(value) => Target::Observer(*value),
            engine::Target::Random(value) => Target::Random(*value),
            engine::Target::Several(members) => Target::Several(Released::from_engine(members)),
            engine::Target::Hosts(hosts) => hosts.clone().into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_target_survives_conversion_and_is_one_member_of_a_list() {
        for text in [
            "program:db-1",
            "any:db",
            "holder:shard: ü",
            "programs",
            "servers",
        ] {
            let target = Target::from(HostTarget::parse(text).unwrap());
            assert_eq!(target.as_hosts().unwrap().to_string(), text);
            let list = Target::Several(vec![target.clone(), Target::Leader]);
            assert_eq!(list.as_hosts(), None);
            assert_eq!(Target::from_engine(&list.to_engine()), list);
            assert_eq!(list.members(), [&target, &Target::Leader]);
        }
    }
}
