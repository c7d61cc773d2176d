//! Identifies the bug that lost a session, a node or a watch, or that left a node behind, by the last
//! request that touched it.

use super::Examination;
use super::examination::{Reply, time_of};
use super::overlaps::Lock;
use super::stable_text::stable_path;
use crate::evaluation::index::activity::{Call, Node, path_shape};
use crate::evaluation::index::watches::WatchChange;
use std::collections::BTreeSet;
use zabsim_types::behavior::Behavior;
use zabsim_types::run::Finding;
use zabsim_types::{ErrorCode, HistoryKind, Op, SessionChange, SessionId, Time};

/// The time after a notification in which a disconnection can fail the next read, in microseconds.
const REREAD_US: u64 = 10_000_000;

/// The time without a connection after which a client counts as not reconnecting, in microseconds.
const RECONNECT_US: u64 = 8_000_000;

/// Whether `path` is `wanted`, has that shape, or is a numbered node below it.
fn is_at(path: &str, wanted: &str) -> bool {
    let shape = path_shape(path);
    let parts = |text: &'_ str| text.split('/').map(String::from).collect::<Vec<_>>();
    let (own, wanted_parts) = (parts(&shape), parts(wanted));
    let matches = own.len() == wanted_parts.len()
        && own
            .iter()
            .zip(&wanted_parts)
            .all(|(own, other)| own == other || other.contains("{host}"));
    path == wanted || matches || shape.trim_end_matches("/*") == wanted
}

impl<'a> Examination<'a> {
    /// Returns the session that the last process of `host` has opened last.
    fn last_session(&self, host: usize) -> Option<SessionId> {
        let start = self.start_of_process(host, self.index.end);
        let mut changes = self.session_changes(host);
        let (_, session, _) = changes.rfind(|(at, _, change)| {
            *at >= start && matches!(change, SessionChange::Connected { .. })
        })?;
        Some(session)
    }

    pub(super) fn omission(&self, host: usize, text: String, call: Option<&Call<'_>>) -> Behavior {
        Behavior {
            site: call.and_then(|call| self.site_of_call(call)),
            ..Behavior::new(format!("{} {text}", self.program(host)))
        }
    }

    /// Recognizes a running host that has had no connection for long.
    pub(super) fn lost_session(&self, host: usize) -> Option<Behavior> {
        let (end, start) = (self.index.end, self.start_of_process(host, self.index.end));
        let is_connected =
            |change: &SessionChange| matches!(change, SessionChange::Connected { .. });
        // The end of the run closes every connection.
        let changes = Vec::from_iter(self.session_changes(host).filter(|(at, ..)| *at < end));
        let (connected, session, _) = *changes
            .iter()
            .rfind(|(_, _, change)| is_connected(change))?;
        let mut later = changes
            .iter()
            .filter(|(at, other, _)| *at >= connected && *other == session);
        let (lost, ..) = later.clone().find(|(_, _, change)| {
            matches!(change, SessionChange::Disconnected | SessionChange::Closed)
        })?;
        let calm = self.index.healed?.max(*lost).max(start);
        (self.hosts[host].is_running && end.since(calm) >= RECONNECT_US).then_some(())?;
        let when = match () {
            () if connected < start => "after a restart",
            () if later.any(|(_, _, change)| **change == SessionChange::Expired) => {
                "after its session expired"
            }
            () if self.activity.sessions[&session].is_closed => "after it had closed its session",
            () => "after it had lost its connection",
        };
        Some(Behavior {
            site: self.last_step(host, *lost),
            ..self.omission(host, format!("did not connect again {when}"), None)
        })
    }

    /// Describes why `host` lacks its ephemeral node at `path`, which may be a shape or a parent.
    pub(super) fn lost_node(&self, host: usize, path: &str, names: &[&str]) -> Option<Behavior> {
        let created = |call: &Call<'a>| {
            call.ops().iter().find_map(|op| match op {
                Op::Create {
                    path: other, mode, ..
                } if mode.is_ephemeral() => {
                    let is_child = other
                        .rsplit_once('/')
                        .is_some_and(|(parent, _)| parent == path.trim_end_matches('/'));
                    let name = if mode.is_sequential() {
                        format!("{other}0")
                    } else {
                        other.to_string()
                    };
                    (is_child || is_at(other, path)).then_some(name)
                }
                _ => None,
            })
        };
        let mut calls = self
            .activity
            .calls
            .iter()
            .rev()
            .filter(|call| self.owner(call.session) == Some(host));
        let (call, name) = calls.find_map(|call| Some((call, created(call)?)))?;
        let node = self
            .activity
            .nodes()
            .find(|node| call.txn.is_some_and(|txn| txn.zxid == node.created));
        let when = match (Reply::of(call), node) {
            _ if call.at < self.start_of_process(host, self.index.end) => "after a restart".into(),
            (Reply::Success, _) if Some(call.session) != self.last_session(host) => {
                "in its new session".into()
            }
            (_, Some(node)) if node.removal.is_none() => return None,
            (_, Some(_)) if Some(call.session) != self.last_session(host) => {
                "in its new session".into()
            }
            (_, Some(node)) if node.is_released() => "after it had deleted the node".into(),
            (_, Some(_)) => "after another session had deleted the node".into(),
            (reply, None) => format!("after the request {}", reply.describe()),
        };
        let remedy = (Reply::of(call) == Reply::Error(ErrorCode::NodeExists))
            .then(|| "an existing node may belong to an earlier session, so check its owner, and watch it".into());
        let text = format!("did not create {} again {when}", stable_path(&name, names));
        Some(Behavior {
            remedy,
            ..self.omission(host, text, Some(call))
        })
    }

    /// Returns the paths with a fixed name on which `host` has been notified since the time `from`,
    /// and still has a watch.
    pub(super) fn active_watches(&self, host: usize, from: Time) -> BTreeSet<String> {
        let mut paths = BTreeSet::new();
        let events = (self.activity.history.iter()).filter(|event| event.time >= from);
        for event in events.filter(|event| self.index.clients.get(&event.process) == Some(&host)) {
            self.activity.watch_changes(&event.kind, |path, change| {
                paths.extend(matches!(change, WatchChange::Fired(_)).then_some(path));
            });
        }
        paths.retain(|path| {
            stable_path(path, &[]) == *path && self.lost_watch(host, path).is_none()
        });
        paths.into_iter().map(String::from).collect()
    }

    /// Describes why `host` lacks its watch on `path`, which may be a shape.
    pub(super) fn lost_watch(&self, host: usize, path: &str) -> Option<Behavior> {
        let (mut set, mut fired, mut is_listed) = (None, None, true);
        let own = self
            .activity
            .history
            .iter()
            .filter(|event| self.index.clients.get(&event.process) == Some(&host));
        for event in own {
            if let HistoryKind::Session {
                change: SessionChange::Connected { .. },
            } = event.kind
            {
                is_listed = false;
            }
            self.activity
                .watch_changes(&event.kind, |other, change| match (change, &event.kind) {
                    _ if other != path && !(is_at(other, path) && path.contains(['*', '{'])) => {}
                    (
                        WatchChange::Set(_),
                        HistoryKind::Ok { id, .. } | HistoryKind::Fail { id, .. },
                    ) => {
                        (set, fired, is_listed) = (self.activity.call(*id), None, true);
                    }
                    (WatchChange::Listed(_), _) => is_listed = true,
                    (WatchChange::Fired(_), _) => fired = Some(event.time),
                    _ => {}
                });
        }
        // The first read may already have failed.
        let end = self.index.end;
        let is_read = |call: &&Call<'_>| {
            matches!(
                call.request,
                Op::GetData { watch: true, .. }
                    | Op::GetChildren { watch: true, .. }
                    | Op::Exists { watch: true, .. }
            ) && call.request.path().is_some_and(|other| is_at(other, path))
        };
        let call = set.or_else(|| self.calls_until(host, end).rfind(is_read))?;
        let watched = call.ops().first()?.path()?;
        let is_reread = |other: &&Call<'_>| {
            (other.at > call.at || set.is_none())
                && other.request.kind() == call.request.kind()
                && other.request.path() == Some(watched)
        };
        let reread = self.calls_until(host, end).rfind(is_reread);
        let is_interrupted = |at: Time| {
            let mut changes = self.session_changes(host);
            changes.any(|(time, _, change)| {
                *change == SessionChange::Disconnected
                    && time < end
                    && (at..=at.plus(REREAD_US)).contains(&time)
            })
        };
        let is_new_session = Some(call.session) != self.last_session(host);
        let when = match (fired, reread.map(Reply::of)) {
            (_, Some(Reply::Error(error))) => format!("after the read got {}", error.name()),
            (_, Some(Reply::Missing)) => "after a read had failed".into(),
            _ if call.at < self.start_of_process(host, end) => "after a restart".into(),
            (Some(_), Some(Reply::Success)) => "when it read the node".into(),
            // The notification may have been lost with the session.
            (Some(at), None) if is_interrupted(at) && is_new_session => "in its new session".into(),
            (Some(at), None) if is_interrupted(at) => "after a read had failed".into(),
            (Some(_), None) => "after a notification".into(),
            (None, _) if is_new_session => "in its new session".into(),
            (None, _) if !is_listed => "on its new connection".into(),
            (None, _) => return None,
        };
        let text = format!("did not watch {} again {when}", stable_path(watched, &[]));
        Some(self.omission(host, text, reread.or(Some(call))))
    }

    fn creation(&self, node: &Node<'_>) -> Option<&Call<'a>> {
        let mut calls = self.activity.calls.iter();
        calls.find(|call| call.txn.is_some_and(|txn| txn.zxid == node.created))
    }

    fn forgotten_node(&self, node: &Node<'_>, names: &[&str]) -> Option<Behavior> {
        let text = format!(
            "forgot the node {} that it had created without a reply",
            stable_path(node.path, names)
        );
        Some(Behavior {
            remedy: Some("after a lost reply, look for the node of your own session before you create another".into()),
            ..self.omission(self.owner(node.owner?)?, text, self.creation(node))
        })
    }

    /// Recognizes a sequential node that its owner has created again, because the first reply was lost.
    /// It explains a stall only if it heads a queue in which one of `hosts` still waits, and if the
    /// work has not continued for long after it.
    pub(super) fn orphan(&self, hosts: &[usize], onset: Time) -> Option<Behavior> {
        let remaining = Vec::from_iter(
            self.activity
                .nodes()
                .filter(|node| node.owner.is_some() && self.remains(node)),
        );
        remaining.iter().find_map(|node| {
            let call = self
                .creation(node)
                .filter(|call| Reply::of(call) == Reply::Missing)?;
            let lock = Lock::of(call.request).filter(|lock| lock.is_queue)?;
            let mut queue = remaining.iter().filter(|other| lock.has(other));
            let is_first = queue.clone().all(|other| other.created >= node.created);
            // A client that has found the node again keeps no other one.
            let has_second = queue
                .clone()
                .any(|other| other.created > node.created && other.owner == node.owner);
            let has_waiter = queue.any(|other| {
                other.created > node.created && self.waits_in_queue(other, lock, hosts, call.at)
            });
            let settled = self
                .index
                .healed
                .unwrap_or(self.index.end)
                .max(call.at)
                .plus(REREAD_US);
            (is_first && has_second && has_waiter && onset <= settled)
                .then(|| self.forgotten_node(node, &[]))?
        })
    }

    /// Whether the owner of `node` is one of `hosts`, and has looked at the other nodes of `lock`
    /// since the time `from`. A registration watches only its own node.
    fn waits_in_queue(&self, node: &Node<'_>, lock: Lock<'_>, hosts: &[usize], from: Time) -> bool {
        let reads = self.activity.calls.iter().filter(|call| {
            Some(call.session) == node.owner
                && call.at > from
                && matches!(
                    call.request,
                    Op::Exists { .. } | Op::GetData { .. } | Op::GetChildren { .. }
                )
        });
        let mut paths = reads.filter_map(|read| read.request.path());
        let last = paths.rfind(|path| path.starts_with(lock.path.trim_end_matches('/')));
        let owner = node.owner.and_then(|session| self.owner(session));
        owner.is_some_and(|host| hosts.contains(&host))
            && last.is_some_and(|path| **path != *node.path)
    }

    /// Recognizes the host that has created several of the children that `finding` counts. It has
    /// forgotten the oldest.
    pub(super) fn surplus_node(&self, finding: &Finding) -> Option<Behavior> {
        let parent = finding
            .diagnosis
            .cause
            .presentation()
            .paths
            .into_iter()
            .next()?;
        let seen = self.zxid_at(time_of(finding));
        let children = self.activity.nodes().filter(|node| {
            node.path
                .rsplit_once('/')
                .is_some_and(|(own, _)| own == parent)
                && node.created <= seen
                && node.outlives(seen)
        });
        let created = children.filter_map(|node| {
            let call = self.creation(node)?;
            Some((self.owner(call.session)?, node, call))
        });
        let mut created = Vec::from_iter(created);
        created.sort_by_key(|(_, node, _)| node.created);
        let has_several =
            |host: usize| created.iter().filter(|(other, ..)| *other == host).count() > 1;
        let (host, node, call) = *created.iter().find(|(host, ..)| has_several(*host))?;
        let has_found = self.calls_until(host, time_of(finding)).any(|other| {
            other
                .request
                .path()
                .is_some_and(|path| **path == *node.path)
                && [Reply::Success, Reply::Error(ErrorCode::NodeExists)].contains(&Reply::of(other))
        });
        if Reply::of(call) == Reply::Missing && !has_found {
            return self.forgotten_node(node, &[]);
        }
        let is_sibling = |op: &Op| matches!(op, Op::Create { path, .. } if path.rsplit_once('/').is_some_and(|(own, _)| own == parent));
        let next = self.activity.calls.iter().find(|next| {
            next.txn.is_some_and(|txn| txn.zxid > node.created)
                && self.owner(next.session) == Some(host)
                && next.ops().iter().any(is_sibling)
        });
        let text = format!(
            "created another node while its node {} still existed",
            stable_path(node.path, &[])
        );
        Some(self.omission(host, text, next))
    }

    /// Whether a node exists until the programs are stopped.
    fn remains(&self, node: &Node<'_>) -> bool {
        let last = self
            .activity
            .calls
            .iter()
            .filter_map(|call| Some(call.txn?.zxid))
            .max();
        let session = node
            .owner
            .and_then(|owner| Some((owner, self.owner(owner)?)));
        node.removal
            .is_none_or(|removal| !removal.what.is_of_client() && Some(removal.zxid) > last)
            && session.is_some_and(|(owner, host)| {
                self.hosts[host].is_running && self.last_session(host) == Some(owner)
            })
    }

    /// Returns the host whose node is the first of `lock` at the end, and its behavior if the requests
    /// for that node show one. `claimed` is the start of each term, with its host.
    pub(super) fn blocker(
        &self,
        lock: Lock<'_>,
        claimed: &[(Time, usize)],
        names: &[&str],
    ) -> Option<(usize, Option<Behavior>)> {
        let nodes = self
            .activity
            .nodes()
            .filter(|node| lock.has(node) && self.remains(node));
        let node = nodes.min_by_key(|node| node.created)?;
        let (host, creation) = (self.owner(node.owner?)?, self.creation(node)?);
        let has_claimed = claimed
            .iter()
            .any(|(at, holder)| *holder == host && *at >= creation.at);
        let behavior = match Reply::of(creation) {
            _ if has_claimed => {
                let text = format!(
                    "kept its node {} after it had ended its claim",
                    stable_path(node.path, names)
                );
                let is_own = |call: &&Call<'_>| matches!(call.request, Op::Delete { .. });
                let deletion = self.activity.calls.iter().rfind(is_own);
                Some(self.omission(host, text, deletion.or(Some(creation))))
            }
            Reply::Missing => self.forgotten_node(node, names),
            _ => None,
        };
        Some((host, behavior))
    }
}
