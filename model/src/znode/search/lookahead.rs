//! Look-ahead for the search for a transaction log: prunes the candidate transactions that later
//! responses rule out.
//!
//! A sequential node's number and a parent's `cversion` count child creations, and `version` counts
//! data updates. Subtracting the answered updates from such a count gives the exact number of
//! unanswered updates that took effect before the response. Responses also show whether a node
//! exists. These facts rule out many candidates, and give the others a *deadline*: the latest zxid
//! by which they must take effect.
//!
//! The pruning never discards a valid log, because of two restrictions. A count applies only to one
//! *incarnation* of a node, from its creation to its deletion. An observation of existence is
//! ignored if an update with unknown outcome could create or delete the node between the candidate
//! and that observation.

use crate::reference::{Life, Model, Trigger, WatchList};
use crate::znode::constraints::UnansweredUpdate;
use std::sync::Arc;
use zabsim_collections::{CompactSort, Lookup, LookupSet};
use zabsim_guarantees::history::{Call, History, Outcome};
use zabsim_guarantees::stat_of;
use zabsim_types::{ErrorCode, Op, Reply, SessionId, Stat, WatchKind, ZPath, Zxid, parent_of};

/// The observations of one path.
#[derive(Default)]
struct PathObservations {
    /// The zxid of each answered update that created a child.
    child_creates: Vec<Zxid>,
    /// The zxid of each answered update that set the data.
    data_updates: Vec<Zxid>,
    /// The observed numbers of children ever created, in zxid order.
    counts: Vec<Count>,
    /// The observed data versions.
    versions: Vec<Count>,
    /// Observations of whether the node exists in the state at a zxid, in zxid order.
    existence: Vec<(Zxid, bool)>,
    /// Whether any update may delete the node.
    may_be_deleted: bool,
    /// Whether an update with unknown outcome may create the node.
    may_be_created: bool,
}

/// The value of a counter in the state at `zxid`, as a response revealed it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct Count {
    zxid: Zxid,
    /// The node's `czxid`, if the response includes it.
    created_by: Option<Zxid>,
    count: i32,
}

/// An index of the responses' observations of each path: its existence, version and child count.
pub(crate) struct Lookahead {
    by_path: Lookup<ZPath, PathObservations>,
    /// The sequence number of a node's first sequential child.
    first_sequence: i32,
}

impl Lookahead {
    pub fn new(
        history: &History<'_>,
        unanswered: &[UnansweredUpdate],
        first_sequence: i32,
    ) -> Lookahead {
        let mut lookahead = Lookahead {
            by_path: Lookup::default(),
            first_sequence,
        };
        let ephemerals: LookupSet<&ZPath> = history
            .calls
            .iter()
            .filter_map(|call| match (call.op(), call.outcome()) {
                (Op::Create { mode, .. }, Outcome::Ok(Reply::Created { path, .. })) => {
                    mode.is_ephemeral().then_some(path)
                }
                _ => None,
            })
            .collect();
        // The latest listing of each node's children, with its zxid.
        let mut lists: Lookup<&str, (Zxid, &[Arc<str>])> = Lookup::default();
        let mut calls: Vec<&Call<'_>> = history
            .answered
            .iter()
            .map(|at| &history.calls[*at as usize])
            .collect();
        calls.compact_sort_by_key(|call| call.zxid);
        for call in calls {
            match call.outcome() {
                Outcome::Ok(reply) => {
                    lookahead.index_response(call.op(), reply, call.zxid, true);
                    if let (Op::GetChildren { path, .. }, Reply::Children { names, .. }) =
                        (call.op(), reply)
                        && let Some((zxid, before)) = lists.insert(path, (call.zxid, names))
                    {
                        lookahead.diff_listings(
                            path,
                            (zxid, before),
                            (call.zxid, names),
                            &ephemerals,
                        );
                    }
                }
                Outcome::Fail(ErrorCode::NoNode) => match call.op() {
                    Op::GetData { path, .. } | Op::Exists { path, .. } => {
                        lookahead
                            .observations(path)
                            .existence
                            .push((call.zxid, false));
                    }
                    _ => {}
                },
                _ => {}
            }
        }
        for unanswered in unanswered.iter().filter(|unanswered| !unanswered.refused) {
            lookahead.index_unanswered(history.calls[unanswered.call as usize].op());
        }
        for observations in lookahead.by_path.values_in_any_order() {
            observations.counts.compact_sort();
            observations.versions.compact_sort();
            observations.existence.compact_sort();
        }
        lookahead
    }

    /// The observations of `path`. Inserts an empty entry if there is none.
    fn observations(&mut self, path: &ZPath) -> &mut PathObservations {
        self.by_path.entry(path.clone()).or_default()
    }

    /// Indexes a response. `is_top_level` is false inside a multi, whose intermediate states are
    /// not observable.
    fn index_response(&mut self, op: &Op, reply: &Reply, zxid: Zxid, is_top_level: bool) {
        let before = Zxid(zxid.0.saturating_sub(1));
        match (op, reply) {
            (Op::Multi { ops }, Reply::Multi { results }) => {
                for (op, reply) in ops.iter().zip(results) {
                    self.index_response(op, reply, zxid, false);
                }
                return;
            }
            (
                Op::Create {
                    path: requested,
                    mode,
                    ..
                },
                Reply::Created { path, .. },
            ) => {
                if let Some(parent) = parent_of(path) {
                    let number = zabsim_guarantees::sequence_of(path, requested);
                    let earlier_creates =
                        number.map(|number| number.wrapping_sub(self.first_sequence));
                    let observations = self.observations(&parent.into());
                    observations.child_creates.push(zxid);
                    if let Some(earlier_creates) =
                        earlier_creates.filter(|_| is_top_level && mode.is_sequential())
                    {
                        observations.counts.push(Count {
                            zxid,
                            created_by: None,
                            count: earlier_creates.wrapping_add(1),
                        });
                    }
                }
                let observations = self.observations(path);
                if is_top_level {
                    observations
                        .existence
                        .extend([(before, false), (zxid, true)]);
                }
            }
            (Op::Delete { path, .. } | Op::DeleteContainer { path }, Reply::Deleted) => {
                let observations = self.observations(path);
                observations.may_be_deleted = true;
                if is_top_level {
                    observations
                        .existence
                        .extend([(before, true), (zxid, false)]);
                }
            }
            (Op::SetData { path, .. }, Reply::Set { .. }) => {
                let observations = self.observations(path);
                observations.data_updates.push(zxid);
                if is_top_level {
                    observations.existence.push((before, true));
                }
            }
            _ => {}
        }
        if let (true, Some(stat), Some(path)) = (is_top_level, stat_of(reply), stat_path(op)) {
            self.index_stat(path, stat, zxid);
        }
    }

    /// Records the existence, version and child count that `stat` shows at `zxid`.
    fn index_stat(&mut self, path: &ZPath, stat: &Stat, zxid: Zxid) {
        let created_by = Some(stat.czxid);
        let observations = self.observations(path);
        observations.existence.push((zxid, true));
        observations.versions.push(Count {
            zxid,
            created_by,
            count: stat.version,
        });
        // `cversion` counts creates plus deletes, and `num_children` is creates minus deletes.
        // Their sum is twice the number of creates.
        let doubled = stat.cversion.wrapping_add(stat.num_children);
        observations.counts.push(Count {
            zxid,
            created_by,
            count: doubled / 2,
        });
    }

    /// Records the existence of the ephemeral children that appeared or disappeared between two
    /// sorted listings of `parent`. Each listing is given with its zxid.
    fn diff_listings(
        &mut self,
        parent: &str,
        (from, before): (Zxid, &[Arc<str>]),
        (to, after): (Zxid, &[Arc<str>]),
        ephemerals: &LookupSet<&ZPath>,
    ) {
        let base = if parent == "/" { "" } else { parent };
        let (mut old, mut new) = (before.iter().peekable(), after.iter().peekable());
        loop {
            let order = match (old.peek(), new.peek()) {
                (None, None) => return,
                (Some(_), None) => std::cmp::Ordering::Less,
                (None, Some(_)) => std::cmp::Ordering::Greater,
                (Some(one), Some(other)) => one.cmp(other),
            };
            let (name, was, is) = match order {
                std::cmp::Ordering::Less => (old.next(), true, false),
                std::cmp::Ordering::Greater => (new.next(), false, true),
                std::cmp::Ordering::Equal => {
                    old.next();
                    new.next();
                    continue;
                }
            };
            let name = name.expect("the child has a name");
            let path: ZPath = format!("{base}/{name}").into();
            if ephemerals.contains(&path) {
                self.observations(&path)
                    .existence
                    .extend([(from, was), (to, is)]);
            }
        }
    }

    /// Records which nodes the unanswered update `op` may create or delete.
    fn index_unanswered(&mut self, op: &Op) {
        match op {
            Op::Multi { ops } => ops.iter().for_each(|op| self.index_unanswered(op)),
            Op::Create { path, mode, .. } if !mode.is_sequential() => {
                self.observations(path).may_be_created = true;
            }
            Op::Delete { path, .. } | Op::DeleteContainer { path } => {
                self.observations(path).may_be_deleted = true;
            }
            _ => {}
        }
    }

    /// The latest zxid by which the changes `fired` must happen. Returns `Some(NO_STATE)` if there
    /// is no deadline, and `None` if later responses rule the changes out. `model` is the state
    /// after a candidate has made those changes at zxid `at`.
    pub fn deadline(&self, model: &Model, at: Zxid, fired: &[Trigger]) -> Option<Zxid> {
        let mut deadline = Zxid::NO_STATE;
        for trigger in fired {
            let by = match (trigger.list, trigger.kind) {
                (WatchList::Data, WatchKind::NodeCreated) => {
                    let parent = parent_of(&trigger.path);
                    let parent_deadline = parent.map_or(Some(Zxid::NO_STATE), |parent| {
                        self.child_count_deadline(model, parent, at)
                    });
                    parent_deadline?.min(self.existence_deadline(model, &trigger.path, at, true)?)
                }
                (WatchList::Data, WatchKind::NodeDeleted) => {
                    self.existence_deadline(model, &trigger.path, at, false)?
                }
                (WatchList::Data, WatchKind::NodeDataChanged) => {
                    self.version_deadline(model, &trigger.path, at)?
                }
                _ => Zxid::NO_STATE,
            };
            deadline = deadline.min(by);
        }
        Some(deadline)
    }

    /// Like `deadline`, for the creation of a child of `path`.
    fn child_count_deadline(&self, model: &Model, path: &str, at: Zxid) -> Option<Zxid> {
        let (Some(observations), Some((created_by, creates))) =
            (self.by_path.get(path), model.creates(path))
        else {
            return Some(Zxid::NO_STATE);
        };
        let is_never_recreated =
            !observations.may_be_deleted && model.life_of_node(path) == Some(Life::Unbound);
        let is_same_incarnation = |count: &Count| match count.created_by {
            Some(other) => other == created_by,
            None => is_never_recreated,
        };
        next_count_deadline(
            &observations.counts,
            &observations.child_creates,
            is_same_incarnation,
            creates,
            at,
        )
    }

    /// Like `deadline`, for a change of the data of `path`.
    fn version_deadline(&self, model: &Model, path: &str, at: Zxid) -> Option<Zxid> {
        let (Some(observations), Some((created_by, version))) =
            (self.by_path.get(path), model.version(path))
        else {
            return Some(Zxid::NO_STATE);
        };
        let is_same_incarnation = |count: &Count| count.created_by == Some(created_by);
        next_count_deadline(
            &observations.versions,
            &observations.data_updates,
            is_same_incarnation,
            version,
            at,
        )
    }

    /// Like `deadline`, for the creation (if `exists_now`) or deletion of `path`.
    fn existence_deadline(
        &self,
        model: &Model,
        path: &str,
        at: Zxid,
        exists_now: bool,
    ) -> Option<Zxid> {
        let Some(observations) = self.by_path.get(path) else {
            return Some(Zxid::NO_STATE);
        };
        let next = observations
            .existence
            .partition_point(|(zxid, _)| *zxid < at);
        let Some((zxid, existence)) = observations.existence.get(next) else {
            return Some(Zxid::NO_STATE);
        };
        if *existence == exists_now {
            return Some(*zxid);
        }
        let may_change_back = if exists_now {
            observations.may_be_deleted
                || model.owner_of(path) != Some(SessionId::NONE)
                || model.life_of_node(path) != Some(Life::Unbound)
        } else {
            observations.may_be_created
        };
        may_change_back.then_some(Zxid::NO_STATE)
    }
}

/// The zxid of the first observation in `counts` at or after `at`, or `NO_STATE` if no observation
/// applies. `so_far` is the counter's value at `at`, and `known` lists the answered updates that
/// increment the counter. Returns `None` if those increments would exceed the observed value.
fn next_count_deadline(
    counts: &[Count],
    known: &[Zxid],
    is_same_incarnation: impl Fn(&Count) -> bool,
    so_far: i32,
    at: Zxid,
) -> Option<Zxid> {
    let next = counts.partition_point(|count| count.zxid < at);
    let Some(count) = counts.get(next).filter(|count| is_same_incarnation(count)) else {
        return Some(Zxid::NO_STATE);
    };
    let upto = |zxid: Zxid| known.partition_point(|known| *known <= zxid);
    let between = upto(count.zxid) - upto(at);
    if so_far > i32::MAX / 2 {
        // The counter may overflow, so do not prune.
        return Some(Zxid::NO_STATE);
    }
    let unanswered_increments = i64::from(count.count) - i64::from(so_far) - between as i64;
    (unanswered_increments >= 0).then_some(count.zxid)
}

/// The node that the `Stat` in a reply describes, except for creates.
fn stat_path(op: &Op) -> Option<&ZPath> {
    match op {
        Op::SetData { path, .. }
        | Op::GetData { path, .. }
        | Op::Exists { path, .. }
        | Op::GetChildren { path, .. }
        | Op::GetAcl { path }
        | Op::SetAcl { path, .. } => Some(path),
        _ => None,
    }
}
