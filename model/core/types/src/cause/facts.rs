//! The znodes, transactions, processes and sessions that a violation concerns, as typed values.

use crate::{Op, ProcessId, Reply, ServerId, SessionId, Zxid};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The values that a violation's message names. Reports use them to select related events. Each
/// list is free of duplicates.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Facts {
    /// The paths of znodes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub paths: Vec<String>,
    /// The names of claimed resources.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub claims: Vec<String>,
    /// The zxids, in the order of the message.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub zxids: Vec<Zxid>,
    /// The names of hosts and of the holders of claims.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub hosts: Vec<String>,
    /// The servers.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub servers: Vec<ServerId>,
    /// The clients.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub clients: Vec<ProcessId>,
    /// The sessions.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub sessions: Vec<SessionId>,
}

impl Facts {
    /// The facts of `subject`.
    pub fn of(subject: impl Subject) -> Facts {
        let mut facts = Facts::default();
        subject.add_to(&mut facts);
        facts
    }

    /// Whether the violation concerns the znode or claimed resource `name`, or a znode below it.
    /// `/lock-1/node` concerns `/lock-1`, but `/lock-10` does not.
    pub fn concerns(&self, name: &str) -> bool {
        let names = self.paths.iter().chain(&self.claims);
        let mut rests = names.filter_map(|known| known.strip_prefix(name));
        rests.any(|rest| rest.is_empty() || rest.starts_with('/'))
    }
}

/// A value that consists of facts. A string is the path of a znode, and a tuple or list contributes
/// its elements in order.
pub trait Subject {
    /// Appends the facts of this value that `facts` lacks.
    fn add_to(&self, facts: &mut Facts);
}

/// The name of a claimed resource.
pub struct ClaimName<'a>(pub &'a str);

/// The name of a host, or of the holder of a claim.
pub struct HostName<'a>(pub &'a str);

fn add<T: PartialEq>(list: &mut Vec<T>, value: T) {
    if !list.contains(&value) {
        list.push(value);
    }
}

impl Subject for str {
    fn add_to(&self, facts: &mut Facts) {
        add(&mut facts.paths, self.to_owned());
    }
}

impl Subject for String {
    fn add_to(&self, facts: &mut Facts) {
        self.as_str().add_to(facts);
    }
}

impl Subject for ClaimName<'_> {
    fn add_to(&self, facts: &mut Facts) {
        add(&mut facts.claims, self.0.to_owned());
    }
}

impl Subject for HostName<'_> {
    fn add_to(&self, facts: &mut Facts) {
        add(&mut facts.hosts, self.0.to_owned());
    }
}

impl Subject for Zxid {
    fn add_to(&self, facts: &mut Facts) {
        add(&mut facts.zxids, *self);
    }
}

impl Subject for ServerId {
    fn add_to(&self, facts: &mut Facts) {
        add(&mut facts.servers, *self);
    }
}

impl Subject for ProcessId {
    fn add_to(&self, facts: &mut Facts) {
        add(&mut facts.clients, *self);
    }
}

impl Subject for SessionId {
    fn add_to(&self, facts: &mut Facts) {
        add(&mut facts.sessions, *self);
    }
}

impl Subject for Op {
    fn add_to(&self, facts: &mut Facts) {
        match self {
            Op::Multi { ops } | Op::MultiRead { ops } => ops.add_to(facts),
            Op::Sync { path, .. } | Op::GetEphemerals { prefix: path } => path.add_to(facts),
            _ => self.path().add_to(facts),
        }
    }
}

/// The paths in a reply. Its `Stat` is omitted, as in [`text::reply`](crate::text::reply).
impl Subject for Reply {
    fn add_to(&self, facts: &mut Facts) {
        match self {
            Reply::Created { path, .. } => path.add_to(facts),
            Reply::Ephemerals { paths } => paths.add_to(facts),
            Reply::Multi { results } => results.add_to(facts),
            _ => {}
        }
    }
}

impl Subject for Facts {
    fn add_to(&self, facts: &mut Facts) {
        (&self.paths, &self.zxids).add_to(facts);
        (&self.servers, &self.clients, &self.sessions).add_to(facts);
        for claim in &self.claims {
            ClaimName(claim).add_to(facts);
        }
        for host in &self.hosts {
            HostName(host).add_to(facts);
        }
    }
}

impl<T: Subject + ?Sized> Subject for &T {
    fn add_to(&self, facts: &mut Facts) {
        T::add_to(self, facts);
    }
}

impl<T: Subject + ?Sized> Subject for Arc<T> {
    fn add_to(&self, facts: &mut Facts) {
        T::add_to(self, facts);
    }
}

impl<T: Subject> Subject for Option<T> {
    fn add_to(&self, facts: &mut Facts) {
        self.as_slice().add_to(facts);
    }
}

impl<T: Subject> Subject for Vec<T> {
    fn add_to(&self, facts: &mut Facts) {
        self.as_slice().add_to(facts);
    }
}

impl<T: Subject> Subject for [T] {
    fn add_to(&self, facts: &mut Facts) {
        for element in self {
            element.add_to(facts);
        }
    }
}

/// Implements [`Subject`] for the tuple of all given elements, and for each shorter one.
macro_rules! tuples {
    ($last:ident: $Last:ident) => {};
    ($first:ident: $First:ident, $($other:ident: $Other:ident),+) => {
        impl<$First: Subject, $($Other: Subject),+> Subject for ($First, $($Other),+) {
            fn add_to(&self, facts: &mut Facts) {
                let ($first, $($other),+) = self;
                $first.add_to(facts);
                $($other.add_to(facts);)+
            }
        }
        tuples!($($other: $Other),+);
    };
}

tuples!(a: A, b: B, c: C, d: D, e: E, f: F);

/// Text that has no typed form, such as a panic message or the message of a run that an earlier
/// release stored. Its facts are the zxids and the words that start with `/`.
pub struct Untyped<'a>(pub &'a str);

impl Subject for Untyped<'_> {
    fn add_to(&self, facts: &mut Facts) {
        let zxid = |text: &str| {
            let (epoch, counter) = text.split_once('⟩')?.0.split_once(',')?;
            Some(Zxid::new(epoch.parse().ok()?, counter.parse().ok()?))
        };
        for text in self.0.split('⟨').skip(1) {
            zxid(text).add_to(facts);
        }
        let words = self
            .0
            .split(|c: char| c.is_whitespace() || "\"`,;()[]".contains(c));
        for path in words.filter(|word| word.starts_with('/')) {
            path.trim_end_matches(['.', ':']).add_to(facts);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_does_not_match_a_part_of_another() {
        for path in ["/l-1", "/l-1/n-7"] {
            assert!(Facts::of(path).concerns("/l-1"), "{path}");
        }
        for path in ["/l-10", "/app/l-1", "/l-1-old", "/l-1.old", "/l-1 b", "/l"] {
            assert!(!Facts::of(path).concerns("/l-1"), "{path}");
        }
        assert!(Facts::of(ClaimName("the cache")).concerns("the cache"));
        assert!(!Facts::of(ClaimName("the cache")).concerns("cache"));
    }

    #[test]
    fn untyped_text_has_its_zxids_and_paths() {
        let text = "⟨2,1⟩ set \"/a\", /b.c: and/or ⟨no⟩ /a. ⟨1,7⟩ ⟨2,1⟩ ⟨";
        let expected = Facts::of((Zxid::new(2, 1), Zxid::new(1, 7), "/a", "/b.c"));
        assert_eq!(Facts::of(Untyped(text)), expected);
    }
}
