//! Identifies the bug that lost or repeated an item, by the requests that touched its node.

use super::Examination;
use super::examination::{Reply, describe_op, path_of, time_of};
use super::stable_text::{contains_word, stable_path};
use crate::evaluation::index::activity::Call;
use std::collections::BTreeSet;
use zabsim_types::behavior::Behavior;
use zabsim_types::run::Finding;
use zabsim_types::{CreateMode, Op, Time};

/// The number of an item's last operations that identify a bug.
const STEPS_MAX: usize = 2;

fn item_of(finding: &Finding) -> Option<&str> {
    Some(finding.diagnosis.cause.item.as_ref()?)
}

impl<'a> Examination<'a> {
    /// Iterates over the nodes that requests have created for `item`, each after its call.
    fn nodes_of<'b>(&'b self, item: &'b str) -> impl Iterator<Item = (&'b Call<'a>, &'a str)> {
        let has_item = |data: &[u8]| contains_word(&String::from_utf8_lossy(data), item);
        self.activity.calls.iter().filter_map(move |call| {
            let position = call.ops().iter().position(|op| match op {
                Op::Create { path, data, .. } => {
                    contains_word(path, item) || data.as_deref().is_some_and(has_item)
                }
                _ => false,
            })?;
            match call.effects().nth(position)? {
                (_, zabsim_model::TxnKind::Create { path, .. }) => Some((call, &**path)),
                _ => None,
            }
        })
    }

    fn node_of(&self, item: &str) -> Option<&'a str> {
        self.nodes_of(item).next().map(|(_, path)| path)
    }

    /// Recognizes an item that has got two lasting nodes in one queue.
    fn stored_twice(&self, item: &str, until: Time) -> Option<Behavior> {
        let is_lasting = |path: &str| {
            self.activity
                .latest_node(path)
                .is_some_and(|node| node.owner.is_none())
        };
        let nodes = self
            .nodes_of(item)
            .filter(|(call, path)| call.at <= until && is_lasting(path));
        let mut parents = BTreeSet::new();
        let mut nodes =
            nodes.map(|(call, path)| (call, path, path.rsplit_once('/').map(|(parent, _)| parent)));
        let (call, path, _) = nodes.find(|(_, _, parent)| !parents.insert(*parent))?;
        Some(Behavior {
            site: self.site_of_call(call),
            remedy: Some(
                "give an item's node a fixed name, or move the item in one transaction".into(),
            ),
            ..Behavior::new(format!(
                "{} stored an item twice in {}",
                self.program(self.owner(call.session)?),
                stable_path(path, &[item])
            ))
        })
    }

    /// Returns the node whose fate explains a lost item. An item may need several nodes, such as its
    /// payload and its entry in a queue, so one that is gone or was never created decides.
    fn decisive_node(&self, finding: &Finding) -> Option<&'a str> {
        let (item, submitted) = (item_of(finding)?, finding.diagnosis.cause.progress_at);
        let is_early = |call: &Call<'_>| Some(call.at) <= submitted;
        let is_missing = |op: &Op| {
            matches!(op, Op::Create { path, mode: CreateMode::Persistent, .. }
                if contains_word(path, item) && self.activity.latest_node(path).is_none())
        };
        let mut early = self.activity.calls.iter().filter(|call| is_early(call));
        if early.any(|call| call.ops().iter().any(is_missing)) {
            return None;
        }
        let is_removed = |path: &&str| {
            let node = self.activity.latest_node(path);
            node.is_some_and(|node| node.owner.is_none() && node.removal.is_some())
        };
        let stored = self.nodes_of(item).filter(|(call, _)| is_early(call));
        // The program has given up after a lost reply, so it may have omitted further nodes.
        let is_abandoned = || {
            let touches = |op: &Op| op.path().is_some_and(|path| contains_word(path, item));
            let mut early = self.activity.calls.iter().filter(|call| is_early(call));
            let last = early.rfind(|call| call.ops().iter().any(touches));
            last.is_some_and(|call| {
                matches!(call.request, Op::Create { .. }) && Reply::of(call) == Reply::Missing
            })
        };
        let removed = stored.map(|(_, path)| path).find(is_removed);
        removed.or_else(|| {
            self.node_of(item)
                .filter(|path| is_removed(path) || !is_abandoned())
        })
    }

    /// Whether the nodes of a lost item still exist, so that its processing has only stopped.
    pub(super) fn is_item_pending(&self, finding: &Finding) -> bool {
        let path = self.decisive_node(finding);
        let node = path.and_then(|path| self.activity.latest_node(path));
        node.is_some_and(|node| node.removal.is_none() && node.owner.is_none())
    }

    /// Returns the last operations of one process on an item, each with its call. Repetitions of one
    /// kind count once, with the last result.
    fn last_operations(
        &self,
        host: usize,
        until: Time,
        touches: impl Fn(&Op) -> bool,
    ) -> Vec<(&Call<'a>, &'a Op)> {
        let calls = self.calls_until(host, until).rev();
        let mut found = Vec::from_iter(
            calls.filter_map(|call| Some((call, call.ops().iter().find(|op| touches(op))?))),
        );
        found.dedup_by_key(|(_, op)| op.kind());
        found.truncate(STEPS_MAX);
        found
    }

    pub(super) fn lost_item(&self, finding: &Finding) -> Option<Behavior> {
        let (item, submitter) = (item_of(finding)?, *self.named_hosts(finding).first()?);
        let submitted = finding.diagnosis.cause.progress_at?;
        let Some(path) = self.decisive_node(finding) else {
            return Some(self.unstored_item(finding, item, submitter, submitted));
        };
        let removal = self.activity.latest_node(path)?.removal?;
        let is_removal = |call: &&Call<'_>| call.txn.is_some_and(|txn| txn.zxid == removal.zxid);
        let Some(deletion) = self.activity.calls.iter().find(is_removal) else {
            let text = format!(
                "{} kept an item in an ephemeral node, which ended with its session",
                self.program(submitter)
            );
            return Some(Behavior {
                site: self.last_step(submitter, submitted),
                ..Behavior::new(text)
            });
        };
        let host = self.owner(deletion.session)?;
        let steps = self.last_operations(host, deletion.at, |op| {
            op.path().is_some_and(|other| **other == *path)
        });
        let earlier = steps.get(1).map_or("without reading it".into(), |(_, op)| {
            format!("after {}", op.kind().name())
        });
        let request = describe_op(
            steps.first().map_or(deletion.request, |(_, op)| op),
            &[item],
        );
        Some(Behavior {
            site: self.site_of_call(deletion),
            remedy: Some("remove an item only after it has been processed".into()),
            ..Behavior::new(format!(
                "{} removed an unprocessed item with {request}, {earlier}",
                self.program(host)
            ))
        })
    }

    /// Describes the loss of an item that never had a node.
    fn unstored_item(
        &self,
        finding: &Finding,
        item: &str,
        host: usize,
        submitted: Time,
    ) -> Behavior {
        let program = self.program(host);
        let site = self.site_of_line(host, submitted, |line| contains_word(line, item));
        let is_create = |call: &&Call<'_>| {
            call.ops()
                .iter()
                .any(|op| matches!(op, Op::Create { mode, .. } if !mode.is_ephemeral()))
        };
        // The item is lost elsewhere unless the program keeps other items in nodes.
        let own = self.activity.calls.iter().filter(|call| {
            self.owner(call.session)
                .is_some_and(|other| self.program(other) == program)
        });
        let has_queue = own
            .filter(is_create)
            .filter(|call| call.txn.is_some())
            .any(|call| {
                path_of(call.request).is_some_and(|path| stable_path(path, &[]) != path)
                    || matches!(call.request, Op::Create { mode, .. } if mode.is_sequential())
            });
        if has_queue {
            return Behavior {
                site,
                remedy: Some("acknowledge an item only after its write has succeeded".into()),
                ..Behavior::new(format!(
                    "{program} acknowledged an item that it had not stored"
                ))
            };
        }
        let stops = self.hosts.iter().flat_map(|host| &host.stops);
        let next_stop = stops.filter(|stop| **stop >= submitted).min();
        Behavior {
            is_weak: true,
            duration_us: next_stop.map(|stop| stop.since(submitted)),
            site,
            ..Behavior::new(format!(
                "an item that {program} had submitted was lost ({})",
                finding.check
            ))
        }
    }

    pub(super) fn repeated_item(&self, finding: &Finding) -> Option<Behavior> {
        let (item, hosts) = (item_of(finding)?, self.named_hosts(finding));
        if let Some(behavior) = self.stored_twice(item, time_of(finding)) {
            return Some(behavior);
        }
        let (host, path) = (*hosts.last()?, self.node_of(item));
        let touches = |op: &Op| {
            op.path()
                .is_some_and(|other| Some(&**other) == path || contains_word(other, item))
        };
        let steps = self.last_operations(host, time_of(finding), touches);
        let describe = |(call, op): &(&Call<'_>, &Op)| {
            format!(
                "{} {}",
                describe_op(op, &[item]),
                Reply::of(call).describe()
            )
        };
        // A request that failed explains more than the read that every processing begins with.
        let failed = steps
            .iter()
            .find(|(call, _)| Reply::of(call) != Reply::Success);
        let step = failed.or(steps.first());
        let after = step.map(|step| format!(" after {}", describe(step)));
        let line = || self.site_of_line(host, finding.at, |line| contains_word(line, item));
        // An item without a node comes from state that the host has read and then written.
        let write = || {
            let mut calls = self
                .calls_until(host, time_of(finding))
                .filter(|_| steps.is_empty());
            self.site_of_call(
                calls.rfind(|call| call.txn.is_some() && Reply::of(call) == Reply::Success)?,
            )
        };
        Some(Behavior {
            is_weak: failed.is_none(),
            site: failed
                .and_then(|(call, _)| self.site_of_call(call))
                .or_else(write)
                .or_else(line),
            ..Behavior::new(format!(
                "{} processed an item again{}",
                self.program(host),
                after.unwrap_or_default()
            ))
        })
    }
}
