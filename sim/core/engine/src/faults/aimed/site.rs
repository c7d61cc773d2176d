//! Names the *sites* of programs: the steps at which a fault can fire, such as `create /locks/*`.
//! Scenario files refer to these names, so a step must keep its name.

use super::commands::name_of_request;
use crate::spec::ALL_SERVERS;
pub(super) use crate::spec::limits::opportunity::Class;
use crate::spec::mask::Mask;
use serde::Deserialize;
use serde::de::value::{Error, StrDeserializer};
use std::hash::Hash;
use xxhash_rust::xxh3::Xxh3Builder;
use zabsim_types::redaction::may_stand_for;
use zabsim_types::text::quoted;
use zabsim_types::{ClientFrame, Op, OpKind, SessionId, error};

/// The first words of the sites that zabsim observes only when their step is complete, like
/// those of files.
const COMPLETED_STEPS: [&str; 5] = ["expiry", "lock", "unlock", "notification", "claim"];

const EXPIRY: &str = "expiry";
const CLAIM: &str = "claim";
const CONNECT: &str = "connect";

/// The start of the name of a connection attempt.
pub(super) const DIAL: &str = "dial ";

/// The number of a path's components that distinguish sites.
const DEPTH_MAX: usize = 6;

/// The first words of the sites of file operations.
const FILE_STEPS: [&str; 5] = ["write", "fsync", "rename", "truncate", "unlink"];

/// Returns the fixed start of the file name in the site `name`, or `None` if it is no file
/// operation.
pub fn file_of_site(name: &str) -> Option<&str> {
    let (verb, file) = name.split_once(' ').unwrap_or((name, ""));
    file.split('*')
        .next()
        .filter(|_| FILE_STEPS.contains(&verb))
}

impl Class {
    /// The relative probability that a fault fires at a site of this class.
    pub(super) fn weight(self) -> u64 {
        match self {
            Class::Timed => 0,
            Class::Update => 5,
            Class::Read | Class::Event | Class::Disk | Class::Send => 2,
        }
    }
}

/// A step of a program.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Site {
    /// The site's name, such as `create /locks/*`.
    pub name: String,
    pub(super) class: Class,
    /// The index of the copy that receives a send or a connection, if any.
    pub(super) peer: Option<usize>,
}

impl Site {
    fn new(class: Class, verb: &str, path: Option<&str>) -> Site {
        let name = path.map_or(verb.into(), |path| format!("{verb} {}", template(path)));
        let peer = None;
        Site { name, class, peer }
    }

    /// Returns the site of a frame for ZooKeeper, or `None` for a ping.
    pub fn of_request(frame: &ClientFrame) -> Option<Site> {
        let verb = match frame {
            ClientFrame::Ping => return None,
            ClientFrame::Request { op, .. } => return Some(Site::of_operation(op)),
            ClientFrame::Connect(request) if request.session == SessionId::NONE => CONNECT,
            ClientFrame::Connect(_) => "reconnect",
            ClientFrame::SetWatches { .. } => "setWatches",
        };
        Some(Site::new(Class::Read, verb, None))
    }

    fn of_operation(op: &Op) -> Site {
        let path = match op {
            Op::Multi { ops } | Op::MultiRead { ops } => ops.iter().rev().find_map(Op::path),
            op => op.path(),
        };
        let class = match op.is_update() {
            true => Class::Update,
            false => Class::Read,
        };
        Site::new(class, op.kind().name(), path.map(|path| &**path))
    }

    /// Returns the site at which a watch notification for `path` arrives.
    pub fn of_notification(path: &str) -> Site {
        Site::new(Class::Event, "notification", Some(path))
    }

    /// Returns the site at which the resource `what` is claimed.
    pub fn of_claim(what: &str) -> Site {
        Site::new(Class::Event, CLAIM, Some(what))
    }

    /// Returns the site of the operation `op`, one of `DISK_OPS`, on a file with this name.
    pub fn of_disk(op: &str, file: &str) -> Site {
        let verb = match op {
            "append" => "write",
            "sync" => "fsync",
            "delete" => "unlink",
            op => op,
        };
        Site::new(Class::Disk, verb, Some(file).filter(|it| !it.is_empty()))
    }

    /// Returns the site at which a lock on the file at `path` is acquired or released.
    pub fn of_lock(path: &[u8], is_acquired: bool) -> Site {
        let file = path.rsplit(|byte| *byte == b'/').next().unwrap_or_default();
        let verb = if is_acquired { "lock" } else { "unlock" };
        Site::new(Class::Event, verb, Some(&String::from_utf8_lossy(file)))
    }

    /// Returns the site at which the leader decides to expire a program's session.
    pub fn of_expiry() -> Site {
        Site::new(Class::Event, EXPIRY, None)
    }

    /// Returns the site of a connection attempt. `peer` has the index of the copy that is to accept
    /// it and its program, or is `None` for a server.
    pub fn of_dial(peer: Option<(usize, &str)>) -> Site {
        Site {
            name: format!("{DIAL}{}", peer.map_or(ALL_SERVERS, |it| it.1)),
            class: Class::Read,
            peer: peer.map(|it| it.0),
        }
    }

    /// Returns the site of a send to the copy at index `peer`, which runs `program`. `request` is
    /// the data, if the sender has opened the connection.
    pub fn of_send(peer: usize, program: &str, request: Option<&[u8]>) -> Site {
        let command = request.and_then(name_of_request);
        Site {
            name: format!(
                "send {program}{}",
                command.map_or(String::new(), |it| format!(" {it}"))
            ),
            class: Class::Send,
            peer: Some(peer),
        }
    }

    /// Returns the site without the secrets in its file name or command, or `None` if it has none.
    /// The names of znodes and claims are masked only after the run.
    pub fn masked(&self, mask: &Mask) -> Option<Site> {
        if mask.is_empty() {
            return None;
        }
        let (verb, rest) = self.name.split_once(' ')?;
        let name = match (self.class, verb) {
            (Class::Send, _) => {
                let (program, command) = rest.split_once(' ')?;
                format!("{verb} {program} {}", mask.apply_to_name(command))
            }
            // A secret's name may have a digit, which `check_site` would reject.
            (Class::Disk, _) | (_, "lock" | "unlock") => {
                format!("{verb} {}", template(&mask.apply_to_name(rest)))
            }
            _ => return None,
        };
        (name != self.name).then_some(Site { name, ..*self })
    }

    /// Iterates over the names that select the site. A send also has the name without its command.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        let end = (self.name.match_indices(' ').nth(1)).filter(|_| self.class == Class::Send);
        std::iter::once(&*self.name).chain(end.map(|(at, _)| &self.name[..at]))
    }

    /// Whether the step is a send to another program, or ends a transaction on a shared file.
    pub(super) fn uses_store(&self) -> bool {
        self.class == Class::Send || self.name.starts_with("unlock ")
    }

    pub(super) fn opens_session(&self) -> bool {
        self.name == CONNECT
    }

    /// Whether the step is a request to ZooKeeper that names a node.
    pub(super) fn is_operation(&self) -> bool {
        matches!(self.class, Class::Update | Class::Read) && self.name.contains(" /")
    }

    pub(super) fn is_claim(&self) -> bool {
        self.name.starts_with(CLAIM)
    }

    pub(super) fn is_expiry(&self) -> bool {
        self.name == EXPIRY
    }

    /// Whether random faults can end at the site, but not start there.
    pub(super) fn only_ends_faults(&self) -> bool {
        self.is_expiry() || self.name.starts_with(DIAL)
    }
}

/// Checks that a program can reach a site with this name, and that a fault can precede it if
/// `is_before` is set.
pub fn check_site(name: &str, is_before: bool) -> Result<(), zabsim_types::Error> {
    let (verb, path) = name.split_once(' ').unwrap_or((name, ""));
    let is_request = OpKind::deserialize(StrDeserializer::<Error>::new(verb)).is_ok()
        || ["connect", "reconnect", "setWatches", "send", "dial"].contains(&verb);
    if !is_request && !COMPLETED_STEPS.contains(&verb) && !FILE_STEPS.contains(&verb) {
        return Err(error!("unknown site {}", quoted(name)).hint(format!(
            "start with a request such as getData, or with connect, \
             reconnect, setWatches, dial, send, {}",
            [COMPLETED_STEPS, FILE_STEPS].concat().join(", ")
        )));
    }
    if is_before && !is_request {
        return Err(error!("a fault cannot fire before `{verb}`")
            .hint("remove `before`, and name the previous site"));
    }
    match template(path) {
        // The name of a secret may have a digit.
        _ if path.contains("***") => Ok(()),
        expected if expected != path && !["send", "dial"].contains(&verb) => {
            Err(
                error!("no site has the name {}", quoted(name)).hint(format!(
                    "sites omit numbered and deep names, so use {}",
                    quoted(&format!("{verb} {expected}"))
                )),
            )
        }
        _ => Ok(()),
    }
}

/// Whether the `name` of a node matches one component of a site's path.
pub(crate) fn matches_name(pattern: &str, name: &str) -> bool {
    let sequence = name.strip_prefix(pattern);
    let is_sequence =
        |it: &str| matches!(it.len(), 0 | 10) && it.bytes().all(|it| it.is_ascii_digit());
    sequence.is_some_and(is_sequence) || may_stand_for(pattern, &template(name))
}

/// Replaces each name that contains a digit with `*`, because it is usually generated. Slashes and
/// dots separate names, so a file keeps its extension.
fn template(path: &str) -> String {
    let mut template = String::new();
    let components = path.split_inclusive('/').take(1 + DEPTH_MAX);
    for part in components.flat_map(|component| component.split_inclusive('.')) {
        let name = part.trim_end_matches(['/', '.']);
        let is_generated = name.contains(|c: char| c.is_ascii_digit() || c.is_control());
        template += if is_generated { "*" } else { name };
        template += &part[name.len()..];
    }
    template
}

/// Identifies a site, or a combination with one. The result is the same in every process.
pub(super) fn hash(value: impl Hash) -> u64 {
    std::hash::BuildHasher::hash_one(&Xxh3Builder::new(), value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generated_names_share_a_site() {
        for (path, expected) in [
            ("/", "/"),
            ("/locks/_c_7f3a-lock-0000000012", "/locks/*"),
            ("/brokers/3/state", "/brokers/*/state"),
            ("/a/b/c/d/e/f/g/h", "/a/b/c/d/e/f/"),
            ("000017.log.tmp", "*.log.tmp"),
            ("état\u{1b}.db", "*.db"),
        ] {
            assert_eq!(template(path), expected);
        }
    }
}
