//! Explains what a client is still waiting for at the end of a history, since when, and which
//! client could unblock it. The explanation is the first of these that applies: a recipe (such as a
//! lock), a repeatedly failing request, an in-flight request or a watch.

use crate::record::operation_text::describe_op;
use std::collections::BTreeSet;
use zabsim_collections::{Lookup, LookupSet};
use zabsim_types::facts::Facts;
use zabsim_types::{
    CallId, ErrorCode, HistoryEvent, HistoryKind, Op, ProcessId, RecipeEvent, RecipeStep, Reply,
    SessionChange, Time, ZPath,
};

/// A client whose request fails this many times in a row is considered to be polling.
const POLLING_FAILURES_MIN: u32 = 3;

/// Returns the name of a client.
type Name<'a> = &'a dyn Fn(ProcessId) -> String;

/// The event that a client is waiting for.
pub(crate) struct Wait {
    pub(crate) since: Time,
    /// A description such as `has waited for …`. The caller prepends the client's name.
    pub(crate) what: String,
    /// A description of the client that could end the wait, if one is known.
    blocker: Option<String>,
    /// Whether the client waits for a watch event, and so may simply be idle.
    pub(crate) is_watch: bool,
    /// Whether the client keeps trying to create a node that exists.
    pub(crate) is_polling: bool,
    /// The znodes that the description names.
    pub(crate) facts: Facts,
}

impl Wait {
    /// Describes the wait of the client `who`, and who could end it.
    pub(crate) fn describe(&self, who: &str) -> String {
        match &self.blocker {
            Some(blocker) => format!("{who} {}; {blocker}", self.what),
            None => format!("{who} {}", self.what),
        }
    }
}

/// Describes what `client` is waiting for, or returns `None` if the history shows no wait.
/// `crashed` lists the clients that have crashed, and `name` returns the name of a client.
pub(crate) fn describe_wait(
    history: &[HistoryEvent],
    client: ProcessId,
    crashed: &BTreeSet<ProcessId>,
    name: Name<'_>,
) -> Option<Wait> {
    let mut waits = WaitTracker::default();
    for event in history {
        waits.add_history_event(event, event.process == client);
    }
    waits.describe(crashed, name)
}

/// Consecutive requests for the same path that failed with the same error.
#[derive(Clone, Copy)]
struct FailureStreak<'a> {
    /// The latest request.
    op: &'a Op,
    error: ErrorCode,
    count: u32,
    /// The time of the first failure.
    since: Time,
}

/// Tracks one client's waits, and the clients that could end them, in one pass over the history.
#[derive(Default)]
struct WaitTracker<'a> {
    /// The client's in-flight requests, with their start times.
    pending: Lookup<CallId, (Time, &'a Op)>,
    /// The paths of the locks and elections that the client is waiting for, each with the start
    /// time of the wait and a phrase such as "for the lock".
    wanted: Lookup<&'a ZPath, (Time, &'a str)>,
    /// The client's latest failures, or `None` if its last response was not an error.
    failures: Option<FailureStreak<'a>>,
    /// The client's watches that have not fired, with the time each was set.
    watched: Lookup<&'a ZPath, Time>,
    /// The holder of each lock or election, with the time at which it acquired it.
    holders: Lookup<&'a ZPath, (ProcessId, Time)>,
    /// The creator of each node, with the time of creation.
    creators: Lookup<ZPath, (ProcessId, Time)>,
    /// In-flight creates of all clients.
    creating: LookupSet<CallId>,
}

impl<'a> WaitTracker<'a> {
    /// Processes one event. `is_own` is whether it belongs to the tracked client.
    fn add_history_event(&mut self, event: &'a HistoryEvent, is_own: bool) {
        match &event.kind {
            HistoryKind::Invoke { id, request } => {
                match request {
                    Op::Create { .. } => _ = self.creating.insert(*id),
                    // The next creator may never get a response.
                    Op::Delete { path, .. } => _ = self.creators.remove(path),
                    _ => {}
                }
                if is_own {
                    self.pending.insert(*id, (event.time, request));
                }
            }
            HistoryKind::Ok { id, result, .. } => {
                if self.creating.remove(id)
                    && let Reply::Created { path, .. } = result
                {
                    self.creators
                        .insert(path.clone(), (event.process, event.time));
                }
                self.on_response(*id, event.time, None);
            }
            HistoryKind::Fail { id, error, .. } => {
                self.creating.remove(id);
                self.on_response(*id, event.time, Some(*error));
            }
            HistoryKind::Info { id, .. } => {
                self.creating.remove(id);
                self.pending.remove(id);
            }
            HistoryKind::Watch { event, .. } if is_own => {
                self.watched.remove(&event.path);
            }
            HistoryKind::Session {
                change: SessionChange::Expired | SessionChange::Closed,
            } if is_own => self.watched.clear(),
            HistoryKind::Recipe(step) => self.on_recipe_step(event, step, is_own),
            _ => {}
        }
    }

    /// Updates the failure count and the watches for a response to the tracked client. `error` is
    /// `None` on success.
    fn on_response(&mut self, id: CallId, at: Time, error: Option<ErrorCode>) {
        let Some((_, op)) = self.pending.remove(&id) else {
            return;
        };
        self.failures = error.map(|error| match self.failures {
            Some(streak) if streak.error == error && streak.op.path() == op.path() => {
                FailureStreak {
                    op,
                    count: streak.count + 1,
                    ..streak
                }
            }
            _ => FailureStreak {
                op,
                error,
                count: 1,
                since: at,
            },
        });
        let watched = match op {
            Op::GetData { path, watch: true }
            | Op::GetChildren {
                path, watch: true, ..
            } if error.is_none() => Some(path),
            // `exists` sets a watch even if the node is missing.
            Op::Exists { path, watch: true } => Some(path),
            _ => None,
        };
        if let Some(path) = watched {
            self.watched.entry(path).or_insert(at);
        }
    }

    /// Updates the holders, and the tracked client's waits, for a step of a lock or election.
    fn on_recipe_step(&mut self, event: &HistoryEvent, recipe: &'a RecipeEvent, is_own: bool) {
        let object = &recipe.object;
        let wanted = match recipe.step {
            RecipeStep::LockWanted => "for the lock",
            RecipeStep::ElectionEntered => "to be elected at",
            RecipeStep::ShareWanted => "to hold",
            RecipeStep::LockAcquired { .. }
            | RecipeStep::LeaderElected { .. }
            | RecipeStep::ShareHeld { .. } => {
                if is_own {
                    self.wanted.remove(object);
                }
                self.holders.insert(object, (event.process, event.time));
                return;
            }
            RecipeStep::LockReleased { .. }
            | RecipeStep::LockLost { .. }
            | RecipeStep::LeaderResigned { .. }
            | RecipeStep::ShareEnded { .. } => {
                let holder = self.holders.get(object).map(|(holder, _)| *holder);
                if holder == Some(event.process) {
                    self.holders.remove(object);
                }
                return;
            }
            _ => return,
        };
        if is_own {
            self.wanted.insert(object, (event.time, wanted));
        }
    }

    /// Returns the tracked client's wait, choosing in the order given in the module documentation.
    fn describe(&self, crashed: &BTreeSet<ProcessId>, name: Name<'_>) -> Option<Wait> {
        if let Some((object, (since, what))) =
            self.wanted.in_order().min_by_key(|(_, (since, _))| *since)
        {
            let holder = match self.holders.get(*object) {
                Some((holder, at)) if crashed.contains(holder) => format!(
                    "{} has held it since {at} and crashed without releasing it",
                    name(*holder)
                ),
                Some((holder, at)) => format!(
                    "{} has held it since {at} and has not released it",
                    name(*holder)
                ),
                None => format!("{object} has no known holder"),
            };
            return Some(Wait {
                since: *since,
                what: format!("has waited {what} {object} since {since}"),
                blocker: Some(holder),
                facts: Facts::of(object),
                is_watch: false,
                is_polling: false,
            });
        }
        if let Some(streak) = self.failures
            && streak.count >= POLLING_FAILURES_MIN
        {
            let FailureStreak {
                op,
                error,
                count,
                since,
            } = streak;
            return Some(Wait {
                since,
                what: format!(
                    "has retried \"{}\" since {since}, and failed {count} times with {error}",
                    describe_op(op)
                ),
                blocker: self.describe_creator(op.path(), crashed, name),
                facts: Facts::of(op),
                is_watch: false,
                is_polling: error == ErrorCode::NodeExists
                    && matches!(op, Op::Create { mode, .. } if mode.is_ephemeral()),
            });
        }
        if let Some((since, pending)) = self
            .pending
            .in_order()
            .map(|(_, pending)| pending)
            .min_by_key(|(since, _)| *since)
        {
            return Some(Wait {
                since: *since,
                what: format!(
                    "has waited for the response to \"{}\" since {since}",
                    describe_op(pending)
                ),
                blocker: None,
                facts: Facts::of(pending),
                is_watch: false,
                is_polling: false,
            });
        }
        let (path, since) = self.watched.in_order().max_by_key(|(_, since)| **since)?;
        Some(Wait {
            since: *since,
            what: format!("has waited for a watch event on {path} since {since}"),
            blocker: self.describe_creator(Some(path), crashed, name),
            facts: Facts::of(path),
            is_watch: true,
            is_polling: false,
        })
    }

    /// Describes the client that created a node and could remove it.
    fn describe_creator(
        &self,
        path: Option<&ZPath>,
        crashed: &BTreeSet<ProcessId>,
        name: Name<'_>,
    ) -> Option<String> {
        let (creator, at) = self.creators.get(path?)?;
        let suffix = match crashed.contains(creator) {
            true => " and has crashed",
            false => "",
        };
        Some(format!(
            "{} created that node at {at}{suffix}",
            name(*creator)
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_types::{CreateMode, SessionId, Xid, Zxid};

    fn event(ms: u64, client: u32, kind: HistoryKind) -> HistoryEvent {
        HistoryEvent {
            time: Time::from_ms(ms),
            process: ProcessId(client),
            session: SessionId(7),
            kind,
        }
    }

    fn step(ms: u64, client: u32, step: RecipeStep) -> HistoryEvent {
        let object = "/locks/ledger".into();
        event(
            ms,
            client,
            HistoryKind::Recipe(RecipeEvent { object, step }),
        )
    }

    fn invocation(ms: u64, client: u32, id: u64, request: Op) -> HistoryEvent {
        let id = CallId(id);
        event(ms, client, HistoryKind::Invoke { id, request })
    }

    /// Returns a request that creates `/office`.
    fn create() -> Op {
        Op::Create {
            path: "/office".into(),
            data: None,
            mode: CreateMode::Persistent,
            with_stat: false,
            acl: Default::default(),
        }
    }

    fn ok(ms: u64, client: u32, id: u64, result: Reply) -> HistoryEvent {
        let kind = HistoryKind::Ok {
            id: CallId(id),
            zxid: Zxid::new(1, 1),
            xid: Xid(1),
            conn: 1,
            result,
        };
        event(ms, client, kind)
    }

    fn wait_text(history: &[HistoryEvent], client: u32, crashed: &[u32]) -> Option<String> {
        let crashed = crashed.iter().map(|client| ProcessId(*client)).collect();
        describe_wait(history, ProcessId(client), &crashed, &|id| {
            format!("c{}", id.0)
        })
        .map(|wait| wait.describe("it"))
    }

    #[test]
    fn a_lock_wait_names_the_lock_and_its_holder() {
        let token = Zxid::new(1, 1);
        let mut history = vec![
            step(30, 1, RecipeStep::LockWanted),
            step(31, 1, RecipeStep::LockAcquired { token }),
            step(40, 2, RecipeStep::LockWanted),
        ];
        assert_eq!(wait_text(&history, 1, &[]), None);
        let waits =
            "it has waited for the lock /locks/ledger since 0.040s; c1 has held it since 0.031s";
        assert_eq!(
            wait_text(&history, 2, &[]),
            Some(format!("{waits} and has not released it"))
        );
        assert_eq!(
            wait_text(&history, 2, &[1]),
            Some(format!("{waits} and crashed without releasing it"))
        );
        let request = Op::Delete {
            path: "/a".into(),
            version: -1,
        };
        history.push(invocation(50, 1, 9, request));
        assert_eq!(
            wait_text(&history, 1, &[]).as_deref(),
            Some("it has waited for the response to \"delete /a\" since 0.050s")
        );
    }

    /// Covers clients without a recipe: one that polls and one that waits for a watch.
    #[test]
    fn a_wait_for_a_node_names_its_creator() {
        let path: ZPath = "/office".into();
        let mut history = vec![
            invocation(10, 1, 1, create()),
            ok(
                11,
                1,
                1,
                Reply::Created {
                    path: path.clone(),
                    stat: None,
                },
            ),
        ];
        for id in 2..5 {
            history.push(invocation(id * 10, 2, id, create()));
            let kind = HistoryKind::Fail {
                id: CallId(id),
                zxid: Zxid::new(1, 1),
                xid: Xid(1),
                conn: 1,
                error: ErrorCode::NodeExists,
            };
            history.push(event(id * 10 + 1, 2, kind));
        }
        assert_eq!(
            wait_text(&history, 2, &[]).as_deref(),
            Some(
                "it has retried \"create /office\" since 0.021s, and failed 3 times with \
                 NodeExists (-110); c1 created that node at 0.011s"
            )
        );
        history.push(invocation(70, 3, 7, Op::GetData { path, watch: true }));
        let data = Reply::Data {
            data: None,
            stat: Default::default(),
        };
        history.push(ok(71, 3, 7, data));
        assert_eq!(
            wait_text(&history, 3, &[1]).as_deref(),
            Some(
                "it has waited for a watch event on /office since 0.071s; c1 created that node at \
                 0.011s and has crashed"
            )
        );
    }
}
