//! Brute-force definitions of the guarantees of locks, elections and semaphores, used as test
//! oracles for the recipe checks.
//!
//! Each public function returns whether the history satisfies its guarantee. It examines all pairs
//! of claims, or all times and states. An *object* is the path of a lock or election, and a *claim*
//! is a client's report that it holds the object.

use super::Input;
use super::responses::parent_or_root;
use crate::committed_log::TxnKind;
use zabsim_types::{
    HistoryEvent, HistoryKind, ProcessId, RecipeEvent, RecipeStep, SessionChange, SessionId, Zxid,
};

/// An ephemeral child of an object, which a client created to compete for that object.
struct Contender {
    path: String,
    owner: SessionId,
    created: Zxid,
    deleted: Option<Zxid>,
    /// Whether the node was deleted because its session ended.
    deleted_by_session_end: bool,
}

/// All contenders for `object` in the log, oldest first.
fn contenders(input: &Input<'_>, object: &str) -> Vec<Contender> {
    let mut all: Vec<Contender> = Vec::new();
    for (txn, part) in input.parts() {
        let active = all.iter_mut().filter(|node| node.deleted.is_none());
        match part {
            TxnKind::Create {
                path,
                ephemeral: true,
                ..
            } if parent_or_root(path) == object => all.push(Contender {
                path: path.to_string(),
                owner: txn.session,
                created: txn.zxid,
                deleted: None,
                deleted_by_session_end: false,
            }),
            TxnKind::Delete { path } => {
                for node in active.filter(|node| node.path == **path) {
                    node.deleted = Some(txn.zxid);
                }
            }
            TxnKind::CloseSession => {
                for node in active.filter(|node| node.owner == txn.session) {
                    (node.deleted, node.deleted_by_session_end) = (Some(txn.zxid), true);
                }
            }
            _ => {}
        }
    }
    all
}

/// A client's claim to hold a lock or to lead.
struct Claim<'a> {
    object: &'a str,
    /// The fencing token or term: the zxid that created the claimant's node.
    token: Zxid,
    process: ProcessId,
    session: SessionId,
    /// The history position of the claim.
    from: usize,
    /// The history position of the release, or `usize::MAX` if there is none.
    until: usize,
    /// The newest zxid that the session had seen when it made the claim.
    known: Zxid,
}

/// All recipe steps, each with its history position and its event.
fn steps<'a>(
    input: &Input<'a>,
) -> impl Iterator<Item = (usize, &'a HistoryEvent, &'a RecipeEvent)> {
    let events = input.history.events.iter().enumerate();
    events.filter_map(|(at, event)| match &event.kind {
        HistoryKind::Recipe(step) => Some((at, event, step)),
        _ => None,
    })
}

/// All claims. `began` and `ended` return the token of the claim that a step starts or ends.
fn claims<'a>(
    input: &Input<'a>,
    began: fn(&RecipeStep) -> Option<Zxid>,
    ended: fn(&RecipeStep) -> Option<Zxid>,
) -> Vec<Claim<'a>> {
    let claim = |(at, event, step): (usize, &'a HistoryEvent, &'a RecipeEvent)| {
        let token = began(&step.step)?;
        let ends = |(later, other, ending): &(usize, &HistoryEvent, &RecipeEvent)| {
            *later > at
                && other.process == event.process
                && ending.object == step.object
                && ended(&ending.step) == Some(token)
        };
        let observed_zxid = |before: &HistoryEvent| match &before.kind {
            _ if before.session != event.session => None,
            HistoryKind::Ok { zxid, .. }
            | HistoryKind::Watch {
                zxid: Some(zxid), ..
            }
            | HistoryKind::Session {
                change: SessionChange::WatchesSet { zxid, .. },
            } => Some(*zxid),
            _ => None,
        };
        let before = input.history.events[..at].iter();
        Some(Claim {
            object: &step.object,
            token,
            process: event.process,
            session: event.session,
            from: at,
            until: steps(input).find(ends).map_or(usize::MAX, |(at, ..)| at),
            known: before.filter_map(observed_zxid).max().unwrap_or_default(),
        })
    };
    steps(input).filter_map(claim).collect()
}

/// Whether the claimant's node was the oldest existing contender in the newest state that the
/// claimant had seen.
fn is_first_in_line(input: &Input<'_>, claim: &Claim<'_>) -> bool {
    let exists = |node: &Contender| node.deleted.is_none_or(|deleted| deleted > claim.known);
    let all = contenders(input, claim.object);
    let mut own = all.iter().filter(|node| node.created == claim.token);
    let mut older = all.iter().filter(|node| node.created < claim.token);
    own.any(|node| node.owner == claim.session && exists(node)) && !older.any(exists)
}

/// Whether the claim ended as soon as its client was notified of a disconnect. Also true if there
/// was no disconnect, or if the client did nothing afterward.
fn ends_with_the_connection(input: &Input<'_>, claim: &Claim<'_>) -> bool {
    let events = input.history.events;
    let is_own = |event: &&HistoryEvent| {
        event.process == claim.process && !matches!(event.kind, HistoryKind::Claim(_))
    };
    let Some(end) = events.get(claim.until).or(events.iter().rfind(is_own)) else {
        return true;
    };
    let parts = |event: &HistoryEvent| {
        let change = SessionChange::Disconnected;
        event.process == claim.process
            && event.kind == HistoryKind::Session { change }
            && event.time < end.time
    };
    !events[claim.from..claim.until.min(events.len())]
        .iter()
        .any(parts)
}

/// Whether two claims on one object overlap in time, and a client explicitly deleted the older
/// claim's node.
fn overlap_illegally(input: &Input<'_>, one: &Claim<'_>, other: &Claim<'_>) -> bool {
    let overlap = one.token != other.token && one.from < other.until && other.from < one.until;
    let older = one.token.min(other.token);
    let all = contenders(input, one.object);
    let node = all.iter().find(|node| node.created == older);
    overlap && node.is_some_and(|node| node.deleted.is_some() && !node.deleted_by_session_end)
}

/// Whether each lock claim is first in line and ends with its connection, and no two claims
/// conflict. Claims conflict if two sessions use one token, or if they overlap in time and a client
/// explicitly deleted the older claim's node. An overlap is legal if that node was deleted because
/// its session ended.
pub(super) fn mutual_exclusion(input: &Input<'_>) -> bool {
    let claims = claims(
        input,
        |step| match step {
            RecipeStep::LockAcquired { token } => Some(*token),
            _ => None,
        },
        |step| match step {
            RecipeStep::LockReleased { token } | RecipeStep::LockLost { token } => Some(*token),
            _ => None,
        },
    );
    let are_compatible = |one: &Claim<'_>, other: &Claim<'_>| {
        if one.object != other.object {
            return true;
        }
        if one.token == other.token {
            return one.session == other.session;
        }
        !overlap_illegally(input, one, other)
    };
    claims
        .iter()
        .all(|claim| is_first_in_line(input, claim) && ends_with_the_connection(input, claim))
        && claims
            .iter()
            .all(|one| claims.iter().all(|other| are_compatible(one, other)))
}

/// Whether each leadership claim is first in line and ends with its connection, each term has one
/// leader, no client's terms decrease, and no claims overlap illegally.
pub(super) fn one_leader(input: &Input<'_>) -> bool {
    let claims = claims(
        input,
        |step| match step {
            RecipeStep::LeaderElected { term } => Some(*term),
            _ => None,
        },
        |step| match step {
            RecipeStep::LeaderResigned { term } => Some(*term),
            _ => None,
        },
    );
    let are_compatible = |one: &Claim<'_>, other: &Claim<'_>| {
        let has_one_leader = one.token != other.token || one.process == other.process;
        let terms_increase =
            one.process != other.process || one.from > other.from || one.token <= other.token;
        one.object != other.object
            || has_one_leader && terms_increase && !overlap_illegally(input, one, other)
    };
    claims
        .iter()
        .all(|claim| is_first_in_line(input, claim) && ends_with_the_connection(input, claim))
        && claims
            .iter()
            .all(|one| claims.iter().all(|other| are_compatible(one, other)))
}

/// Whether each fenced write was accepted if and only if no write with a greater token had been
/// accepted before.
pub(super) fn fencing(input: &Input<'_>) -> bool {
    let writes: Vec<(&str, Zxid, bool)> = steps(input)
        .filter_map(|(_, _, step)| match step.step {
            RecipeStep::FencedWrite { token, accepted } => Some((&*step.object, token, accepted)),
            _ => None,
        })
        .collect();
    writes
        .iter()
        .enumerate()
        .all(|(at, (object, token, accepted))| {
            let newer = |(other, greater, was_accepted): &(&str, Zxid, bool)| {
                other == object && *was_accepted && greater > token
            };
            *accepted != writes[..at].iter().any(newer)
        })
}

/// Whether no client waits needlessly at the end of the run. If a client still waits for an object,
/// the owner of the oldest contender must hold the object or be disconnected.
pub(super) fn no_lost_wakeup(input: &Input<'_>) -> bool {
    if !input.options.quiet_end {
        return true;
    }
    let waits =
        |step: &RecipeStep| matches!(step, RecipeStep::LockWanted | RecipeStep::ElectionEntered);
    let holds = |step: &RecipeStep| {
        matches!(
            step,
            RecipeStep::LockAcquired { .. } | RecipeStep::LeaderElected { .. }
        )
    };
    let stops = |step: &RecipeStep| {
        matches!(
            step,
            RecipeStep::LockReleased { .. }
                | RecipeStep::LockLost { .. }
                | RecipeStep::LeaderResigned { .. }
        )
    };
    let last_report = |process: ProcessId, object: &str| {
        let own = steps(input).filter(|(_, event, step)| {
            event.process == process
                && &*step.object == object
                && (waits(&step.step) || holds(&step.step) || stops(&step.step))
        });
        own.last().map(|(_, _, step)| &step.step)
    };
    let is_disconnected = |process: ProcessId| {
        let own = input.history.events.iter().rev();
        let mut own = own.filter(|event| event.process == process);
        own.find_map(|event| match &event.kind {
            HistoryKind::Session {
                change: SessionChange::WatchesSet { .. },
            } => None,
            HistoryKind::Session { change } => {
                Some(!matches!(change, SessionChange::Connected { .. }))
            }
            _ => None,
        }) == Some(true)
    };
    steps(input).all(|(_, event, step)| {
        let object = &*step.object;
        if !last_report(event.process, object).is_some_and(waits) {
            return true;
        }
        let all = contenders(input, object);
        let Some(first) = all.iter().find(|node| node.deleted.is_none()) else {
            return true;
        };
        let mut events = input.history.events.iter().rev();
        let owner = events.find(|event| {
            let connected =
                |change: &SessionChange| matches!(change, SessionChange::Connected { .. });
            event.session == first.owner
                && matches!(&event.kind, HistoryKind::Session { change } if connected(change))
        });
        owner.is_some_and(|owner| {
            is_disconnected(owner.process) || last_report(owner.process, object).is_some_and(holds)
        })
    })
}

/// Whether, at every time and state, the number of active claims is within each claim's limit. A
/// repeated claim counts once.
pub(super) fn k_exclusion(input: &Input<'_>) -> bool {
    let claims = claims(
        input,
        |step| match step {
            RecipeStep::ShareHeld { token, .. } => Some(*token),
            _ => None,
        },
        |step| match step {
            RecipeStep::ShareEnded { token } => Some(*token),
            _ => None,
        },
    );
    let session_end = |claim: &Claim<'_>| {
        let mut ends = input.log.iter().filter(|txn| txn.session == claim.session);
        ends.find(|txn| txn.what == TxnKind::CloseSession)
            .map_or(Zxid(u64::MAX), |txn| txn.zxid)
    };
    let holder_limit = |claim: &Claim<'_>| match &input.history.events[claim.from].kind {
        HistoryKind::Recipe(RecipeEvent {
            step: RecipeStep::ShareHeld {
                most: Some(most), ..
            },
            ..
        }) => *most as usize,
        _ => usize::MAX,
    };
    let states = || {
        let known = claims.iter().map(|claim| claim.known);
        input.log.iter().map(|txn| txn.zxid).chain(known)
    };
    let claimed_again = |claim: &Claim<'_>, moment: &Claim<'_>| {
        claims.iter().any(|later| {
            (later.object, later.process, later.token) == (claim.object, claim.process, claim.token)
                && (claim.from + 1..=moment.from).contains(&later.from)
        })
    };
    claims.iter().all(|moment| {
        states().all(|state| {
            let active = claims.iter().filter(|claim| {
                claim.object == moment.object
                    && !claimed_again(claim, moment)
                    && (claim.from..claim.until).contains(&moment.from)
                    && (claim.known..session_end(claim)).contains(&state)
            });
            let count = active.clone().count();
            active.clone().all(|claim| count <= holder_limit(claim))
        })
    })
}
