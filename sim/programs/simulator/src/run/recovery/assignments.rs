//! Finds the roles that persistent nodes assign to hosts, such as the owners of shards.
//!
//! A node assigns a role each time that its data or a directory above it names a host. A host is
//! known by its own name, and by the names and the data of its ephemeral nodes.

use super::observation::Observation;
use crate::evaluation::index::activity::Activity;
use std::collections::BTreeMap;
use zabsim_model::{CommittedLog, TxnKind};

/// Splits a text into the words that can be the name or the address of a host.
fn words(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|letter: char| !letter.is_alphanumeric() && !"-_.".contains(letter));
    words.filter(|word| word.len() > 1)
}

impl Observation {
    /// Records the roles as of the end of `log`.
    pub(super) fn add_assignments(&mut self, activity: &Activity<'_>, log: &CommittedLog) {
        let mut contents = BTreeMap::new();
        for part in log.txns.iter().flat_map(|txn| txn.parts()) {
            if let TxnKind::Create { path, data, .. } | TxnKind::SetData { path, data, .. } = part {
                contents.insert(&**path, data);
            }
        }
        let text_of = |path: &str| {
            contents
                .get(path)
                .and_then(|data| str::from_utf8(data.as_deref()?).ok())
                .unwrap_or_default()
        };
        let nodes = activity.nodes().filter(|node| node.removal.is_none());
        // A word that several hosts use names none of them.
        let mut hosts = BTreeMap::<&str, Option<usize>>::new();
        for node in nodes.clone() {
            if let Some(session) = node.owner.and_then(|owner| activity.sessions.get(&owner)) {
                let name = node.path.rsplit('/').next().unwrap_or_default();
                for word in words(name).chain(words(text_of(node.path))) {
                    let known = hosts.entry(word).or_insert(Some(session.host));
                    *known = known.filter(|host| *host == session.host);
                }
            }
        }
        hosts.extend(
            (activity.hosts.iter().enumerate()).map(|(index, host)| (&*host.name, Some(index))),
        );
        for node in nodes.filter(|node| node.owner.is_none()) {
            let parent = node.path.rsplit_once('/').unwrap_or_default().0;
            for word in words(parent).chain(words(text_of(node.path))) {
                if let Some(Some(host)) = hosts.get(word) {
                    // The top directory is the kind, because the others may name the host.
                    let kind = words(node.path).next().unwrap_or_default();
                    self.assignments.entry(kind.into()).or_default().push(*host);
                }
            }
        }
    }
}
