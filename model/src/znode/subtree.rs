//! Projects a history onto one subtree. The projection has far fewer unknown outcomes, so the
//! search for a transaction log can be exhaustive and prove a violation.
//!
//! Linearizability is local (Herlihy and Wing, TOPLAS 1990, theorem 1). A subtree shares only
//! zxids, sessions and ancestors with the rest of the tree, so the projection keeps:
//!
//! - The requests on the subtree, including the matching operations of a successful multi. A failed
//!   request is dropped if its cause may lie outside.
//! - The creation and deletion of ancestors, but not their data or children.
//! - The sessions and their ends, because of ephemeral nodes.
//! - The zxid of every other response, as a `sync`.
//!
//! Any log of the whole history also explains the projection, because the search may treat an
//! unexplained zxid as an update outside the subtree (`Candidate::Elsewhere`). If the projection
//! has no log, the whole history therefore has none. See Horn and Kroening, "Faster linearizability
//! checking via P-compositionality", FORTE 2015.

use super::constraints::{Constraints, ObservedChange, UnansweredUpdate, sessions};
use super::search::{Failure, Search};
use crate::checks::Options;
use crate::reference::Settings;
use std::borrow::Cow;
use zabsim_collections::{CompactSort, Lookup};
use zabsim_guarantees::history::{Call, History, Outcome};
use zabsim_guarantees::{CommittedLog, accepts};
use zabsim_types::{
    Acl, AddWatchMode, CallId, CreateMode, ErrorCode, HistoryEvent, HistoryKind, Op, OpResult,
    Reply, SyncMode, ZPath, Zxid, parent_of,
};

/// The projection of a history onto a subtree.
pub(super) struct Subtree {
    root: ZPath,
    /// The projected events.
    pub events: Vec<HistoryEvent>,
    /// The sorted zxids of answered updates outside the subtree.
    pub outside_zxids: Vec<Zxid>,
}

/// The result of searching a subtree.
pub(super) enum SubtreeResult {
    /// No log explains the subtree.
    Contradicted(Box<Contradiction>),
    /// A log explains the subtree, which proves nothing about the whole history.
    Explained,
    /// The search reached its effort limit, or the subtree cannot be isolated from the rest.
    Unknown,
}

/// The evidence that a subtree has no log.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Contradiction {
    /// The root of the subtree.
    pub root: ZPath,
    /// The failure of the attempt that got furthest.
    pub failure: Failure,
    /// The call with the impossible response, if there is one.
    pub call: Option<CallId>,
}

/// A complete history whose subtrees can be searched.
#[derive(Clone, Copy)]
pub(super) struct WholeHistory<'w, 'a> {
    pub history: &'w History<'a>,
    pub constraints: &'w Constraints,
    /// The servers' configuration.
    pub settings: &'w Settings,
}

impl WholeHistory<'_, '_> {
    /// Searches for a log that explains the subtree at `root`, replaying at most `limit`
    /// transactions. Also returns the number of transactions replayed.
    pub fn explain(self, root: &ZPath, limit: u64) -> (SubtreeResult, u64) {
        self.search_subtree(root, limit, None)
    }

    /// Like `explain`, but the log must also pass `check`, given as a check's name and its options.
    pub fn explain_checked(
        self,
        root: &ZPath,
        limit: u64,
        check: (&str, &Options),
    ) -> (SubtreeResult, u64) {
        self.search_subtree(root, limit, Some(check))
    }

    fn search_subtree(
        self,
        root: &ZPath,
        limit: u64,
        check: Option<(&str, &Options)>,
    ) -> (SubtreeResult, u64) {
        // Two cases rule out a projection. With quotas, writes depend on nodes outside the subtree.
        // With an initial tree, some nodes exist before the history, but the projection assumes
        // that the history creates every node.
        let subtree = match self.settings.enforce_quota || self.history.initial.is_some() {
            true => None,
            false => Subtree::of(self.history, root),
        };
        let digest = self.settings.super_digest.as_deref();
        let Some(subtree) = subtree else {
            return (SubtreeResult::Unknown, 0);
        };
        let Ok(mut history) =
            History::new(&subtree.events, self.history.given_identities(), digest)
        else {
            return (SubtreeResult::Unknown, 0);
        };
        history.access = self.history.access;
        // A subtree search starts with all sessions open, so local sessions need no upgrades.
        let settings = Settings {
            local_sessions: false,
            ..self.settings.clone()
        };
        let mut constraints = Constraints::new(&history, &settings, false);
        constraints.narrow(self.constraints, self.history, &history, &subtree);
        let mut search = Search::new(&history, &constraints, &settings, limit);
        let failure = match check {
            None => search.exhaust(None),
            Some((name, options)) => {
                let options = Options {
                    settings: settings.clone(),
                    ..options.clone()
                };
                let sessions = sessions(&history, &constraints);
                search.exhaust(Some(&mut |txns| {
                    let txns = txns.to_vec();
                    accepts(
                        name,
                        &subtree.events,
                        &CommittedLog { txns },
                        &options,
                        &sessions,
                        history.access,
                    )
                }))
            }
        };
        let search_result = match failure {
            None => SubtreeResult::Explained,
            Some(_) if search.effort > limit => SubtreeResult::Unknown,
            Some(failure) => {
                let call = failure.call().map(|at| history.calls[at as usize].id());
                SubtreeResult::Contradicted(Box::new(Contradiction {
                    root: root.clone(),
                    failure,
                    call,
                }))
            }
        };
        (search_result, search.effort)
    }
}

/// The checks whose result for a subtree is the same as for the whole history.
pub(super) const LOCAL_CHECKS: [&str; 4] = [
    "watches",
    "mutual-exclusion",
    "one-leader-per-term",
    "no-lost-wakeup",
];

impl Subtree {
    /// Projects the history onto the subtree at `root`. Returns `None` if the subtree depends on
    /// outside nodes, or if a sequential create without a reply may have created `root` or an
    /// ancestor. Also returns `None` for `/` and under `/zookeeper`, which the servers modify.
    fn of(history: &History<'_>, root: &ZPath) -> Option<Subtree> {
        if &**root == "/" || is_within(root, "/zookeeper") {
            return None;
        }
        let mut subtree = Subtree {
            root: root.clone(),
            events: Vec::with_capacity(history.events.len()),
            outside_zxids: Vec::new(),
        };
        // The projected request and response of each call, by call index.
        let mut kept = Vec::with_capacity(history.calls.len());
        for call in &history.calls {
            if subtree.couples_to_siblings(call.op()) {
                return None;
            }
            let (op, reply) = subtree.project_call(call)?;
            if op.is_none() && call.is_definite() && call.is_update() && call.has_state_zxid() {
                subtree.outside_zxids.push(call.zxid);
            }
            kept.push((op, reply));
        }
        subtree.outside_zxids.compact_sort();
        subtree.outside_zxids.dedup();
        for event in history.events {
            let index = |id: &CallId| history.index(*id).expect("the call was examined");
            let kind = match &event.kind {
                HistoryKind::Invoke { id, .. } => HistoryKind::Invoke {
                    id: *id,
                    request: match &kept[index(id)].0 {
                        Some(op) => op.as_ref().clone(),
                        None => Op::Sync {
                            path: "/".into(),
                            mode: SyncMode::Leader,
                        },
                    },
                },
                HistoryKind::Ok {
                    id,
                    zxid,
                    xid,
                    conn,
                    ..
                } => HistoryKind::Ok {
                    id: *id,
                    zxid: *zxid,
                    xid: *xid,
                    conn: *conn,
                    result: match &kept[index(id)] {
                        (Some(_), Some(Ok(reply))) => reply.as_ref().clone(),
                        _ => Reply::Synced { path: "/".into() },
                    },
                },
                HistoryKind::Watch { event, .. } if !subtree.contains(&event.path) => continue,
                HistoryKind::Recipe(recipe) if !subtree.contains(&recipe.object) => continue,
                kind => kind.clone(),
            };
            subtree.events.push(HistoryEvent {
                kind,
                ..event.clone()
            });
        }
        Some(subtree)
    }

    /// Whether `path` is in the subtree.
    pub fn contains(&self, path: &str) -> bool {
        is_within(path, &self.root)
    }

    /// Whether `path` is a proper ancestor of the subtree's root.
    fn is_ancestor(&self, path: &str) -> bool {
        path != &*self.root && is_within(&self.root, path)
    }

    /// Whether `op` makes the subtree depend on nodes outside it, by creating an ancestor as a
    /// container or by setting a recursive watch on an ancestor.
    fn couples_to_siblings(&self, op: &Op) -> bool {
        match op {
            Op::Multi { ops } => ops.iter().any(|op| self.couples_to_siblings(op)),
            Op::Create {
                path,
                mode: CreateMode::Container | CreateMode::ContainerSequential,
                ..
            }
            | Op::AddWatch {
                path,
                mode: AddWatchMode::PersistentRecursive,
            } => self.is_ancestor(path),
            _ => false,
        }
    }

    /// Projects a call's request and response. Both are `None` if the call is dropped, and only the
    /// response is `None` if the outcome is unknown. The outer `None` means that the subtree cannot
    /// be isolated.
    #[expect(
        clippy::type_complexity,
        reason = "a multi is split into its operations first"
    )]
    fn project_call<'a>(
        &self,
        call: &Call<'a>,
    ) -> Option<(
        Option<Cow<'a, Op>>,
        Option<Result<Cow<'a, Reply>, ErrorCode>>,
    )> {
        let dropped = Some((None, None));
        match (call.op(), call.outcome()) {
            (Op::AddAuth { .. }, Outcome::Ok(reply)) => Some((
                Some(Cow::Borrowed(call.op())),
                Some(Ok(Cow::Borrowed(reply))),
            )),
            (Op::AddWatch { path, .. } | Op::RemoveWatches { path, .. }, Outcome::Ok(reply))
                if self.contains(path) =>
            {
                Some((
                    Some(Cow::Borrowed(call.op())),
                    Some(Ok(Cow::Borrowed(reply))),
                ))
            }
            (_, Outcome::Unsent | Outcome::Refused) => dropped,
            (op, Outcome::Unknown) if call.is_update() => {
                Some((self.project_unanswered(op)?, None))
            }
            (op, Outcome::Ok(Reply::MultiFailed { errors })) => {
                let outside = |error: &ErrorCode| may_have_outside_cause(*error);
                if self.is_all_inside(op) && !errors.iter().any(outside) {
                    let reply = call.observed()?.ok()?;
                    Some((Some(Cow::Borrowed(op)), Some(Ok(Cow::Borrowed(reply)))))
                } else {
                    dropped
                }
            }
            (op, Outcome::Ok(reply)) if call.is_update() => Some(
                self.project_update(op, reply)
                    .map_or((None, None), |(op, reply)| (Some(op), Some(Ok(reply)))),
            ),
            (op, Outcome::Fail(error)) => {
                let kept = self.is_all_inside(op) && !may_have_outside_cause(error);
                Some(match kept && (call.is_update() || call.is_read()) {
                    true => (Some(Cow::Borrowed(op)), Some(Err(error))),
                    false => (None, None),
                })
            }
            (op, Outcome::Ok(reply)) if call.is_read() => Some(
                self.project_read(op, reply)
                    .map_or((None, None), |(op, reply)| (Some(op), Some(Ok(reply)))),
            ),
            _ => dropped,
        }
    }

    /// Whether `op` depends only on nodes in the subtree.
    fn is_all_inside(&self, op: &Op) -> bool {
        match op {
            Op::Multi { ops } => ops.iter().all(|op| self.is_all_inside(op)),
            // A sequential name depends on the parent's counter, so the parent must be in the
            // subtree too.
            Op::Create { path, mode, .. } if mode.is_sequential() => {
                parent_of(path).is_some_and(|parent| self.contains(parent))
            }
            Op::MultiRead { .. } => false,
            _ => op.path().is_some_and(|path| self.contains(path)),
        }
    }

    /// Projects a successful update and its reply. Returns `None` if the update does not affect the
    /// subtree. The creation of the root or an ancestor becomes non-sequential, and an ancestor
    /// gets the open ACL.
    fn project_update<'a>(
        &self,
        op: &'a Op,
        reply: &'a Reply,
    ) -> Option<(Cow<'a, Op>, Cow<'a, Reply>)> {
        let whole = Some((Cow::Borrowed(op), Cow::Borrowed(reply)));
        match (op, reply) {
            (Op::CloseSession, _) => whole,
            (Op::Multi { ops }, Reply::Multi { results }) => {
                let parts = ops.iter().zip(results);
                let projected = parts.filter_map(|(op, reply)| self.project_update(op, reply));
                let (ops, results): (Vec<Op>, Vec<Reply>) = projected
                    .map(|(op, reply)| (op.into_owned(), reply.into_owned()))
                    .unzip();
                (!ops.is_empty()).then_some((
                    Cow::Owned(Op::Multi { ops }),
                    Cow::Owned(Reply::Multi { results }),
                ))
            }
            (
                Op::Create {
                    data,
                    mode,
                    with_stat,
                    acl,
                    ..
                },
                Reply::Created { path, .. },
            ) => {
                let above = self.is_ancestor(path);
                if !above && !self.contains(path) {
                    return None;
                }
                if !above && parent_of(path).is_some_and(|parent| self.contains(parent)) {
                    return whole;
                }
                let plain = Op::Create {
                    path: path.clone(),
                    data: data.clone(),
                    mode: non_sequential(*mode),
                    with_stat: *with_stat,
                    acl: if above { Acl::OPEN } else { acl.clone() },
                };
                Some((Cow::Owned(plain), Cow::Borrowed(reply)))
            }
            (Op::Delete { path, .. }, _) if self.is_ancestor(path) => Some((
                Cow::Owned(Op::Delete {
                    path: path.clone(),
                    version: -1,
                }),
                Cow::Borrowed(reply),
            )),
            (Op::DeleteContainer { path }, _) if self.is_ancestor(path) => whole,
            _ => whole.filter(|_| op.path().is_some_and(|path| self.contains(path))),
        }
    }

    /// Projects a successful read and its reply. Returns `None` if it reads nothing in the subtree.
    fn project_read<'a>(
        &self,
        op: &'a Op,
        reply: &'a Reply,
    ) -> Option<(Cow<'a, Op>, Cow<'a, Reply>)> {
        match (op, reply) {
            (Op::MultiRead { ops }, Reply::MultiRead { results }) => {
                let inside = |(op, result): &(&Op, &OpResult)| {
                    let has_outside_cause = result
                        .as_ref()
                        .is_err_and(|error| may_have_outside_cause(*error));
                    op.path().is_some_and(|path| self.contains(path)) && !has_outside_cause
                };
                let parts = ops.iter().zip(results).filter(inside);
                let (ops, results): (Vec<Op>, Vec<OpResult>) = parts
                    .map(|(op, result)| (op.clone(), result.clone()))
                    .unzip();
                (!ops.is_empty()).then_some((
                    Cow::Owned(Op::MultiRead { ops }),
                    Cow::Owned(Reply::MultiRead { results }),
                ))
            }
            _ => op
                .path()
                .is_some_and(|path| self.contains(path))
                .then_some((Cow::Borrowed(op), Cow::Borrowed(reply))),
        }
    }

    /// Projects an update with unknown outcome. Returns `Some(None)` if it does not affect the
    /// subtree, and `None` if the subtree cannot be isolated.
    fn project_unanswered<'a>(&self, op: &'a Op) -> Option<Option<Cow<'a, Op>>> {
        Some(match op {
            Op::CloseSession => Some(Cow::Borrowed(op)),
            Op::Multi { ops } => {
                let mut projected = Vec::new();
                for op in ops {
                    projected.extend(self.project_unanswered(op)?.map(Cow::into_owned));
                }
                (!projected.is_empty()).then_some(Cow::Owned(Op::Multi { ops: projected }))
            }
            Op::Create { path, mode, .. } if mode.is_sequential() => {
                let inside = parent_of(path).is_some_and(|parent| self.contains(parent));
                // If this create may have named the root or an ancestor, the subtree cannot be
                // isolated.
                let could_be = |made: &str| zabsim_guarantees::sequence_of(made, path).is_some();
                let mut above = Some(&*self.root);
                while let (Some(node), false) = (above, inside) {
                    if could_be(node) {
                        return None;
                    }
                    above = parent_of(node);
                }
                inside.then_some(Cow::Borrowed(op))
            }
            Op::Create {
                path,
                data,
                mode,
                with_stat,
                ..
            } if self.is_ancestor(path) => Some(Cow::Owned(Op::Create {
                path: path.clone(),
                data: data.clone(),
                mode: *mode,
                with_stat: *with_stat,
                acl: Acl::OPEN,
            })),
            Op::Delete { path, .. } if self.is_ancestor(path) => Some(Cow::Owned(Op::Delete {
                path: path.clone(),
                version: -1,
            })),
            Op::DeleteContainer { path } if self.is_ancestor(path) => Some(Cow::Borrowed(op)),
            _ => op
                .path()
                .is_some_and(|path| self.contains(path))
                .then_some(Cow::Borrowed(op)),
        })
    }
}

/// Whether the cause of an error may lie outside the subtree.
fn may_have_outside_cause(error: ErrorCode) -> bool {
    matches!(error, ErrorCode::NoAuth | ErrorCode::QuotaExceeded)
}

/// The non-sequential equivalent of `mode`.
fn non_sequential(mode: CreateMode) -> CreateMode {
    match mode {
        CreateMode::PersistentSequential => CreateMode::Persistent,
        CreateMode::EphemeralSequential => CreateMode::Ephemeral,
        CreateMode::PersistentSequentialWithTtl { ttl_ms } => {
            CreateMode::PersistentWithTtl { ttl_ms }
        }
        CreateMode::ContainerSequential => CreateMode::Container,
        other => other,
    }
}

/// Whether `path` is `above` or one of its descendants.
pub(super) fn is_within(path: &str, above: &str) -> bool {
    above == "/"
        || path
            .strip_prefix(above)
            .is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

impl Constraints {
    /// Tightens the constraints of `subtree` with the bounds from the whole history. `self` was
    /// derived from the projected `history`, and `whole` from `history_of_whole`.
    fn narrow(
        &mut self,
        whole: &Constraints,
        history_of_whole: &History<'_>,
        history: &History<'_>,
        subtree: &Subtree,
    ) {
        self.is_subtree = true;
        self.epochs = whole.epochs.clone();
        self.lifetimes = whole.lifetimes.clone();
        self.outside_zxids = subtree.outside_zxids.clone();
        let inside = |change: &&ObservedChange| subtree.contains(&change.path);
        self.gap_changes = whole.gap_changes.iter().filter(inside).cloned().collect();
        self.notified_changes = whole
            .notified_changes
            .iter()
            .filter(inside)
            .cloned()
            .collect();
        let updates_by_call_id: Lookup<u64, &UnansweredUpdate> = whole
            .unanswered
            .iter()
            .map(|unanswered| {
                (
                    history_of_whole.calls[unanswered.call as usize].id().0,
                    unanswered,
                )
            })
            .collect();
        for unanswered in &mut self.unanswered {
            let id = history.calls[unanswered.call as usize].id();
            if let Some(in_whole) = updates_by_call_id.get(&id.0) {
                unanswered.after_zxid = in_whole.after_zxid;
                unanswered.before_zxid = in_whole.before_zxid;
                unanswered.conn = in_whole.conn;
                unanswered.session_moved = in_whole.session_moved;
            }
        }
        self.link_unanswered(history);
    }
}
