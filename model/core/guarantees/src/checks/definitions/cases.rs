//! Generates small runs and corrupts them, as input for comparing the checks with their brute-force
//! definitions. Most corruptions violate a guarantee, but some are harmless.

use crate::checks::Staleness;
use crate::checks::testing::*;
use crate::committed_log::TxnKind;
use proptest::prelude::*;
use zabsim_types::*;

/// A list of steps or corruptions. In each pair, the first byte selects the kind and the second
/// byte supplies its arguments.
pub(super) type Script = Vec<(u8, u8)>;

/// Generates random scripts with a length in `from..to`.
pub(super) fn script(from: usize, to: usize) -> impl Strategy<Value = Script> {
    prop::collection::vec(any::<(u8, u8)>(), from..to)
}

const CLIENTS: u32 = 3;
const REPLICAS: usize = 2;
const PATHS: [&str; 4] = ["/a", "/b", "/a/x", "/a/y"];

/// Selects one of `PATHS` with a script's argument byte.
fn path(arg: u8) -> &'static str {
    PATHS[usize::from(arg / 16) % PATHS.len()]
}

/// Decodes two script bytes into a request of any kind.
fn any_op(what: u8, arg: u8) -> Op {
    let path = path(arg);
    match what % 20 {
        0 | 1 => create(path),
        2 => delete(path),
        3 | 4 => set(path, ["1", "2"][usize::from(arg % 2)]),
        5 => get(path),
        6 => exists(path),
        7 => watch(path),
        8 => watch_exists(path),
        9 => watch_children(path),
        10 => list(path),
        11 => sequential("/a/n-"),
        12 => ephemeral(path),
        13 => ephemeral_sequential("/a/n-"),
        14 => sync(SyncMode::Leader),
        15 => sync(SyncMode::Quorum),
        16 => multi([set(path, "m"), create("/b"), delete("/a/x")]),
        17 => multi([create(path), set(path, "n")]),
        // Recreating the parent restarts its sequence numbers.
        18 => multi([delete("/a"), create("/a"), sequential("/a/n-")]),
        _ => Op::CloseSession,
    }
}

/// Decodes two script bytes into a request that manages watches or triggers them.
fn watching_op(what: u8, arg: u8) -> Op {
    let path = path(arg);
    let mode = match arg % 2 {
        0 => AddWatchMode::Persistent,
        _ => AddWatchMode::PersistentRecursive,
    };
    match what % 16 {
        0 => watch(path),
        1 => watch_exists(path),
        2 => watch_children(path),
        3 => Op::AddWatch {
            path: path.into(),
            mode,
        },
        4 => Op::RemoveWatches {
            path: path.into(),
            kind: match arg % 5 {
                0 => WatcherType::Any,
                1 => WatcherType::Data,
                2 => WatcherType::Children,
                3 => WatcherType::Persistent,
                _ => WatcherType::PersistentRecursive,
            },
        },
        5..=7 => create(path),
        8 | 9 => delete(path),
        10..=12 => set(path, "1"),
        13 => ephemeral(path),
        14 => multi([set(path, "m"), delete(path)]),
        _ => get(path),
    }
}

/// The kinds of requests that a run's clients make.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum RequestMix {
    /// Requests of all kinds.
    Everything,
    /// Mostly requests that manage or trigger watches.
    Watches,
}

/// Generates a run whose requests, transactions, deliveries and connection losses interleave
/// according to `script`.
pub(super) fn generate_run(script: &Script, mix: RequestMix) -> Run {
    let mut ensemble = TestEnsemble::new(CLIENTS as usize, REPLICAS);
    for path in &PATHS[..2] {
        ensemble.execute(1, create(path));
    }
    for (what, arg) in script {
        let client = u32::from(arg % CLIENTS as u8) + 1;
        let replica = usize::from(arg / 8) % REPLICAS;
        if !ensemble.is_connected(client) {
            ensemble.deliver_all(client);
            ensemble.reconnect(client, replica);
            continue;
        }
        match what % 32 {
            0..=14 if ensemble.outstanding(client) < 3 => {
                let byte = what.wrapping_mul(37) ^ arg;
                let op = match mix {
                    RequestMix::Everything => any_op(byte, *arg),
                    RequestMix::Watches => watching_op(byte, *arg),
                };
                // A close must wait for the session's other requests. A sync must wait until the
                // replica has caught up with the leader.
                if op == Op::CloseSession && ensemble.outstanding(client) > 0 {
                    ensemble.deliver_all(client);
                } else if matches!(op, Op::Sync { .. } | Op::CloseSession) {
                    ensemble.execute(client, op);
                } else {
                    ensemble.invoke(client, op);
                }
            }
            0..=20 => drop(ensemble.propose(client)),
            21..=24 => drop(ensemble.apply_one(replica)),
            25 => drop(ensemble.deliver(client)),
            26 => ensemble.new_epoch(),
            27 | 28 => ensemble.disconnect(client),
            29 if arg % 4 == 0 => {
                ensemble.disconnect(client);
                ensemble.expire(client);
            }
            _ => ensemble.deliver_all(client),
        }
    }
    ensemble.quiesce_and_finish()
}

/// Generates a run whose clients contend for locks and leadership, release them and make fenced
/// writes according to `script`. Most steps use the client's own token, so many runs are legal.
pub(super) fn generate_recipe_run(script: &Script) -> Run {
    let mut ensemble = TestEnsemble::new(CLIENTS as usize, 1);
    let objects = ["/a", "/b"];
    for object in objects {
        ensemble.execute(1, create(object));
    }
    // The client and the token (creation zxid) of each contender node created so far.
    let mut own: Vec<(u32, Zxid)> = Vec::new();
    for (what, arg) in script {
        let client = u32::from(arg % CLIENTS as u8) + 1;
        let object = objects[usize::from(arg / 64) % 2];
        if !ensemble.is_connected(client) {
            ensemble.reconnect(client, 0);
            continue;
        }
        // Usually the client's own last token, sometimes any client's.
        let own_last = own.iter().rev().find(|(owner, _)| *owner == client);
        let others = own.get(usize::from(arg / 8));
        let token = if arg % 32 < 24 {
            own_last
        } else {
            others.or(own_last)
        };
        let token = token.map_or(Zxid(3), |(_, token)| *token);
        let mut step = |step| ensemble.step(client, object, step);
        match what % 40 {
            0..=5 => {
                let token = ensemble.execute(client, ephemeral_sequential(&format!("{object}/n-")));
                own.push((client, token));
            }
            6..=8 => drop(ensemble.execute(client, list(object))),
            9..=13 => step(RecipeStep::LockAcquired { token }),
            14 | 15 => step(RecipeStep::LockReleased { token }),
            16 => step(RecipeStep::LockLost { token }),
            17 => step(RecipeStep::LockWanted),
            18 => step(RecipeStep::ElectionEntered),
            19..=22 => step(RecipeStep::LeaderElected { term: token }),
            23 => step(RecipeStep::LeaderResigned { term: token }),
            24 | 25 => {
                let accepted = arg % 16 > 2;
                step(RecipeStep::FencedWrite { token, accepted });
            }
            26 | 27 => {
                let path = format!("{object}/n-{:010}", arg % 4);
                ensemble.execute(client, delete(&path));
            }
            28 => ensemble.disconnect(client),
            29 | 30 => {
                ensemble.disconnect(client);
                ensemble.expire(client);
            }
            31..=36 => {
                let most = [Some(1), Some(2), None][usize::from(what / 40) % 3];
                step(RecipeStep::ShareHeld { token, most });
            }
            37 => step(RecipeStep::ShareEnded { token }),
            38 => step(RecipeStep::ShareWanted),
            _ => ensemble.deliver_all(client),
        }
    }
    let mut run = ensemble.finish();
    run.options.quiet_end = true;
    run
}

/// A copy of the run to corrupt.
pub(super) fn copy(run: &Run) -> Run {
    Run {
        history: run.history.clone(),
        witness: run.witness.clone(),
        options: run.options.clone(),
    }
}

/// Uses `arg` to select the index of an event that satisfies `predicate`, if there is one.
fn pick_event(run: &Run, arg: u8, predicate: impl Fn(&HistoryKind) -> bool) -> Option<usize> {
    let all = (0..run.history.len()).filter(|at| predicate(&run.history[*at].kind));
    let all: Vec<usize> = all.collect();
    all.get(usize::from(arg) * all.len() / 256).copied()
}

fn is_response(kind: &HistoryKind) -> bool {
    matches!(kind, HistoryKind::Ok { .. } | HistoryKind::Fail { .. })
}

fn is_watch(kind: &HistoryKind) -> bool {
    matches!(kind, HistoryKind::Watch { .. })
}

/// Moves `zxid` up or down by 1 or 2. `by` selects the direction and the distance.
fn shift_zxid(zxid: &mut Zxid, by: u8) {
    *zxid = match by % 4 {
        0 => Zxid(zxid.0 + 1),
        1 => Zxid(zxid.0.saturating_sub(1)),
        2 => Zxid(zxid.0.saturating_sub(2)),
        _ => Zxid(zxid.0 + 2),
    };
}

/// Applies one corruption to a run. `what` selects the kind, and `arg` the place and the amount.
/// Timestamps stay in order.
pub(super) fn corrupt_run(run: &mut Run, what: u8, arg: u8) {
    let by = arg.wrapping_mul(57);
    let txns = &mut run.witness.txns;
    let place = usize::from(arg) * txns.len() / 256;
    match what % 32 {
        // Change a response's zxid.
        0..=3 => {
            let Some(at) = pick_event(run, arg, is_response) else {
                return;
            };
            if let HistoryKind::Ok { zxid, .. } | HistoryKind::Fail { zxid, .. } =
                &mut run.history[at].kind
            {
                shift_zxid(zxid, by);
            }
        }
        // Change a response's content.
        4..=7 => {
            let Some(at) = pick_event(run, arg, is_response) else {
                return;
            };
            corrupt_response(&mut run.history[at].kind, by);
        }
        // Change a response's xid.
        8 => {
            let Some(at) = pick_event(run, arg, is_response) else {
                return;
            };
            if let HistoryKind::Ok { xid, .. } | HistoryKind::Fail { xid, .. } =
                &mut run.history[at].kind
            {
                xid.0 += [1, -1][usize::from(by % 2)];
            }
        }
        // Swap two responses or watch events.
        9..=12 => {
            let Some(at) = pick_event(run, arg, |kind| !matches!(kind, HistoryKind::Invoke { .. }))
            else {
                return;
            };
            let other = at + 1 + usize::from(by % 3);
            if other < run.history.len()
                && is_response_or_watch(run, at)
                && is_response_or_watch(run, other)
            {
                run.swap(at, other);
            }
        }
        // Move an invocation earlier, or a response later.
        13 => {
            let Some(at) = pick_event(run, arg, |kind| matches!(kind, HistoryKind::Invoke { .. }))
            else {
                return;
            };
            move_event(run, at, at.saturating_sub(usize::from(by % 16)));
        }
        14 => {
            let Some(at) = pick_event(run, arg, is_response) else {
                return;
            };
            move_event(run, at, at + usize::from(by % 16));
        }
        // Corrupt a watch event or a re-registration.
        15 | 16 => {
            let Some(at) = pick_event(run, arg, is_watch) else {
                return;
            };
            corrupt_watch_event(run, at, by);
        }
        17 => {
            let set = |kind: &HistoryKind| {
                matches!(
                    kind,
                    HistoryKind::Session {
                        change: SessionChange::WatchesSet { .. }
                    }
                )
            };
            let Some(at) = pick_event(run, arg, set) else {
                return;
            };
            if let HistoryKind::Session {
                change: SessionChange::WatchesSet { zxid, relative, .. },
            } = &mut run.history[at].kind
            {
                shift_zxid(if by % 8 < 4 { zxid } else { relative }, by);
            }
        }
        // Corrupt the log.
        18 => drop(txns.remove(place)),
        19 => {
            let mut duplicate = txns[place].clone();
            duplicate.zxid = Zxid(txns.last().expect("sessions were created").zxid.0 + 1);
            txns.push(duplicate);
        }
        20 | 21 => {
            let other = (place + 1 + usize::from(by % 3)).min(txns.len() - 1);
            txns.swap(place, other);
            let zxid = txns[place].zxid;
            txns[place].zxid = txns[other].zxid;
            txns[other].zxid = zxid;
        }
        22 => {
            let other = txns[usize::from(by) * txns.len() / 256].session;
            txns[place].session = other;
        }
        23 => txns[place].cxid.0 += 1,
        24 => {
            if let TxnKind::CreateSession { timeout_ms } = &mut txns[place].what {
                *timeout_ms += 1;
            } else if let TxnKind::Error { code } = &mut txns[place].what {
                *code = ErrorCode::BadVersion;
            } else {
                txns[place].what = TxnKind::Error {
                    code: ErrorCode::NoNode,
                };
            }
        }
        // Add a closeSession or move one earlier.
        25 => {
            let closes = |at: &usize| txns[*at].what == TxnKind::CloseSession;
            let Some(at) = (0..txns.len()).find(closes) else {
                let mut end = txns[place].clone();
                (end.what, end.cxid) = (TxnKind::CloseSession, Xid(0));
                end.zxid = Zxid(txns.last().expect("sessions were created").zxid.0 + 1);
                return txns.push(end);
            };
            let to = at.saturating_sub(usize::from(by % 6));
            for at in (to..at).rev() {
                txns.swap(at, at + 1);
                let zxid = txns[at].zxid;
                txns[at].zxid = txns[at + 1].zxid;
                txns[at + 1].zxid = zxid;
            }
        }
        26 => {
            let mut event = run.history[usize::from(arg) * run.history.len() / 256].clone();
            event.kind = HistoryKind::Session {
                change: SessionChange::Expired,
            };
            event.time = run.history.last().expect("the history is not empty").time;
            run.history.push(event);
            run.options.quiet_end = true;
        }
        27 => {
            let at = usize::from(arg) * run.history.len() / 256;
            let other = run.history[usize::from(by) * run.history.len() / 256].session;
            if is_response_or_watch(run, at) {
                run.history[at].session = other;
            }
        }
        // Mark a lost request as never sent.
        28 => {
            let Some(at) = pick_event(run, arg, |kind| matches!(kind, HistoryKind::Info { .. }))
            else {
                return;
            };
            if let HistoryKind::Info { sent, .. } = &mut run.history[at].kind {
                *sent = false;
            }
        }
        29 => {
            run.options.staleness = Some(Staleness {
                bound_ms: u64::from(by % 32) + 1,
                unrest: match by % 3 {
                    0 => vec![(
                        Time::from_ms(u64::from(arg / 4)),
                        Time::from_ms(u64::from(arg / 2)),
                    )],
                    _ => Vec::new(),
                },
            });
        }
        30 => run.options.quiet_end ^= true,
        _ => run.options.watches_survive_reconnect ^= by.is_multiple_of(4),
    }
}

fn is_response_or_watch(run: &Run, at: usize) -> bool {
    let kind = &run.history[at].kind;
    is_response(kind) || is_watch(kind)
}

/// Moves the event at index `from` toward index `to`. An invocation never passes its own response,
/// or vice versa. An invocation also stops at its client's previous invocation or session event, to
/// preserve the send order.
fn move_event(run: &mut Run, from: usize, to: usize) {
    let to = to.min(run.history.len() - 1);
    let call_id_of = |kind: &HistoryKind| match kind {
        HistoryKind::Invoke { id, .. }
        | HistoryKind::Ok { id, .. }
        | HistoryKind::Fail { id, .. }
        | HistoryKind::Info { id, .. } => Some(*id),
        _ => None,
    };
    let mut at = from;
    while at != to {
        let next = if to > at { at + 1 } else { at - 1 };
        let (moved, other) = (&run.history[at], &run.history[next]);
        let fixes_send_order = |kind: &HistoryKind| {
            matches!(
                kind,
                HistoryKind::Invoke { .. } | HistoryKind::Session { .. }
            )
        };
        let in_order = matches!(moved.kind, HistoryKind::Invoke { .. })
            && moved.process == other.process
            && fixes_send_order(&other.kind);
        if in_order || call_id_of(&moved.kind) == call_id_of(&other.kind) {
            return;
        }
        run.swap(at, next);
        at = next;
    }
}

/// Changes the error code or the reply in a response. `by` selects the change.
fn corrupt_response(kind: &mut HistoryKind, by: u8) {
    if let HistoryKind::Fail { error, .. } = kind {
        *error = match error {
            ErrorCode::NoNode => ErrorCode::NodeExists,
            _ => ErrorCode::NoNode,
        };
        return;
    }
    let HistoryKind::Ok { result, .. } = kind else {
        return;
    };
    corrupt_reply(result, by);
}

/// Changes one detail of a successful reply. `by` selects the change.
fn corrupt_reply(reply: &mut Reply, by: u8) {
    match reply {
        Reply::Data { data, .. } if by.is_multiple_of(2) => *data = Some(b"2".as_slice().into()),
        Reply::Data { stat, .. } | Reply::Exists { stat } | Reply::Set { stat } => match by % 8 {
            0 => stat.version += 1,
            1 => stat.cversion += 1,
            2 => shift_zxid(&mut stat.mzxid, by / 8),
            3 => shift_zxid(&mut stat.pzxid, by / 8),
            4 => shift_zxid(&mut stat.czxid, by / 8),
            5 => stat.ephemeral_owner = SessionId(0x100 + i64::from(by % 5)),
            6 => stat.num_children += 1,
            _ => stat.mzxid = stat.czxid,
        },
        Reply::Children { names, .. } if names.is_empty() => names.push("ghost".into()),
        Reply::Children { names, .. } => drop(names.pop()),
        Reply::Created { path, .. } => {
            let number = path.rfind('-').map(|at| at + 1);
            if let Some(at) = number
                && let Ok(number) = path[at..].parse::<i32>()
            {
                let other = number + [1, -1, 2, 0][usize::from(by % 4)];
                *path = format!("{}{other:010}", &path[..at]).into();
            } else {
                *path = "/b".into();
            }
        }
        Reply::Multi { results } => match by % 3 {
            0 => drop(results.pop()),
            1 => results.reverse(),
            _ => {
                if let Some(last) = results.last_mut() {
                    corrupt_reply(last, by / 3);
                }
            }
        },
        Reply::MultiFailed { errors } => match by % 4 {
            0 => errors.reverse(),
            1 => errors.fill(ErrorCode::Ok),
            2 => drop(errors.pop()),
            _ => errors.rotate_left(1),
        },
        _ => {}
    }
}

/// Drops, duplicates, moves or alters the watch event at index `at`. `by` selects the change.
pub(super) fn corrupt_watch_event(run: &mut Run, at: usize, by: u8) {
    let process = run.history[at].process;
    let own = |event: &HistoryEvent| {
        event.process == process && !matches!(event.kind, HistoryKind::Invoke { .. })
    };
    match by % 10 {
        0 | 1 => drop(run.history.remove(at)),
        2 => run.history.insert(at, run.history[at].clone()),
        3 => {
            if let Some(next) = run.history[at + 1..].iter().position(own) {
                run.swap(at, at + 1 + next);
            }
        }
        4 => {
            if let Some(last) = run.history[..at].iter().rposition(own) {
                run.swap(last, at);
            }
        }
        what => {
            let HistoryKind::Watch { zxid, event, .. } = &mut run.history[at].kind else {
                return;
            };
            match what {
                5 => *zxid = zxid.map(|zxid| Zxid(zxid.0 + 1)),
                6 => *zxid = zxid.map(|zxid| Zxid(zxid.0 - 1)),
                7 => event.kind = WatchKind::NodeDeleted,
                8 => event.kind = WatchKind::NodeDataChanged,
                _ => event.path = "/a".into(),
            }
        }
    }
}
