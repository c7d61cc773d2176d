//! Extracts and verifies the claims of lock holders and leaders, for the lock and election checks.
//!
//! Each client competes for an *object* (the path of a lock or election) by creating an ephemeral
//! sequential child, called a *contender*. The oldest contender, which has the lowest number, wins.
//! Its creation zxid is the fencing token or term. A *claim* is a client's report that it has won.
//! Each claim is checked against the newest zxid that the claimant's session has seen.

use crate::checks::replay::Replay;
use crate::checks::replay::contenders::Contender;
use crate::checks::replay::history::{At, BySession, History};
use crate::checks::{Evidence, Finding};
use crate::committed_log::{CommittedLog, TxnKind};
use std::collections::BTreeMap;
use zabsim_collections::{CompactSort, Lookup};
use zabsim_types::{
    HistoryKind, ProcessId, RecipeStep, SessionChange, SessionId, Time, Zxid, diagnosis,
};

/// Selects the recipe steps that start and end a claim.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Recipe {
    Lock,
    Election,
    /// A resource that several clients may hold concurrently, such as a semaphore.
    Share,
    /// The time between entering a barrier and finishing the work.
    Barrier,
    /// Leaving a barrier. The leaving client claims that all clients have finished.
    BarrierExit,
}

impl Recipe {
    /// The verb with which messages describe a claim, as in "client 1 holds /lock".
    pub fn verb(self) -> &'static str {
        match self {
            Recipe::Lock | Recipe::Share => "holds",
            Recipe::Election => "leads",
            Recipe::Barrier | Recipe::BarrierExit => "is inside",
        }
    }

    /// The value of a violation's `recipe` field.
    pub fn code(self) -> &'static str {
        match self {
            Recipe::Lock | Recipe::Share => "lock",
            Recipe::Election => "election",
            Recipe::Barrier | Recipe::BarrierExit => "barrier",
        }
    }

    /// The token of the claim that `step` starts, or `None` if it starts no claim of this recipe.
    fn acquired_token(self, step: &RecipeStep) -> Option<Zxid> {
        match (self, step) {
            (Recipe::Lock, RecipeStep::LockAcquired { token }) => Some(*token),
            (Recipe::Election, RecipeStep::LeaderElected { term }) => Some(*term),
            (Recipe::Share, RecipeStep::ShareHeld { token, .. })
            | (Recipe::Barrier, RecipeStep::BarrierEntered { token, .. })
            | (Recipe::BarrierExit, RecipeStep::BarrierLeft { token }) => Some(*token),
            _ => None,
        }
    }

    /// The token of the claim that `step` ends, or `None` if it ends no claim of this recipe.
    fn released_token(self, step: &RecipeStep) -> Option<Zxid> {
        match (self, step) {
            (Recipe::Lock, RecipeStep::LockReleased { token } | RecipeStep::LockLost { token }) => {
                Some(*token)
            }
            (Recipe::Election, RecipeStep::LeaderResigned { term }) => Some(*term),
            (Recipe::Share, RecipeStep::ShareEnded { token })
            | (Recipe::Barrier, RecipeStep::BarrierDone { token }) => Some(*token),
            _ => None,
        }
    }
}

/// One claim of a client: to hold a lock or shared resource, to lead, or to have passed a barrier.
#[derive(Clone, Debug)]
pub(crate) struct Hold<'a> {
    /// The path of the lock, election or barrier.
    pub object: &'a str,
    /// The object's index in [`History::objects`].
    pub object_index: u32,
    /// The fencing token or term: the zxid that created the claimant's node.
    pub token: Zxid,
    pub process: ProcessId,
    pub session: SessionId,
    /// The time of the claim.
    pub time: Time,
    /// The history position of the claim.
    pub claimed_at: usize,
    /// The history position of the release, or `None` if there is none.
    pub released_at: Option<usize>,
    /// The newest zxid that the session had seen when it made the claim.
    pub newest_seen: Zxid,
    /// The history position of a disconnect notification after which the client kept the claim for
    /// some time. `None` if there was no such notification.
    pub outlasted_disconnect: Option<At>,
}

impl Hold<'_> {
    /// Whether the client had not yet released the claim at the history position `position`.
    pub fn is_unreleased_at(&self, position: usize) -> bool {
        self.released_at
            .is_none_or(|released_at| released_at > position)
    }
}

/// The zxid that closed each closed session.
pub(crate) fn session_close_zxids(replay: &Replay<'_>) -> Lookup<SessionId, Zxid> {
    let mut close_zxids = Lookup::new();
    let txns = replay.witness.txns.iter();
    for close in txns.filter(|txn| txn.what == TxnKind::CloseSession) {
        close_zxids.entry(close.session).or_insert(close.zxid);
    }
    close_zxids
}

/// A claim that its client has not released.
#[derive(Default)]
struct OpenClaim {
    /// The indexes in the result of `collect_holds` of the claim and its repetitions.
    claims: Vec<usize>,
    /// The position of the first disconnect notification during the claim, if any.
    disconnected: Option<At>,
}

/// The newest zxid that a session has seen, up to the current position in the history.
#[derive(Clone, Copy, Default)]
struct SessionProgress {
    newest_seen: Zxid,
    /// The number of the session's responses that `newest_seen` accounts for.
    responses_examined: usize,
}

/// Returns all claims made with `recipe`, in history order.
pub(crate) fn collect_holds<'a>(evidence: &Evidence<'a>, recipe: Recipe) -> Vec<Hold<'a>> {
    let history = &evidence.history;
    let mut sessions: BySession<SessionProgress> = BySession::new(history);
    let mut pending_notifications = history.notifications().peekable();
    // Keyed by client, object and token.
    let mut open: BTreeMap<(u32, u32, Zxid), OpenClaim> = BTreeMap::new();
    let mut holds: Vec<Hold<'a>> = Vec::new();
    for record in &history.recipes {
        let at = record.at as usize;
        while let Some((position, event)) =
            pending_notifications.next_if(|(position, _)| *position < at)
        {
            match &event.kind {
                HistoryKind::Watch {
                    zxid: Some(zxid), ..
                }
                | HistoryKind::Session {
                    change: SessionChange::WatchesSet { zxid, .. },
                } => {
                    let progress = sessions.of(history, event.session);
                    progress.newest_seen = progress.newest_seen.max(*zxid);
                }
                HistoryKind::Session {
                    change: SessionChange::Disconnected,
                } => {
                    let client = history.client(event.process) as u32;
                    let claims_of_client = (client, 0, Zxid::ZERO)..(client + 1, 0, Zxid::ZERO);
                    for (_, open_claim) in open.range_mut(claims_of_client) {
                        open_claim.disconnected.get_or_insert(position as At);
                    }
                }
                _ => {}
            }
        }
        if let Some(token) = recipe.acquired_token(&record.step) {
            let event = &history.events[at];
            let progress = sessions.of(history, event.session);
            if let Some(session_index) = history.session_index(event.session) {
                let answered =
                    &history.sessions[session_index].answered[progress.responses_examined..];
                let calls = answered.iter().map(|call| &history.calls[*call as usize]);
                for call in calls.take_while(|call| call.done < record.at) {
                    progress.responses_examined += 1;
                    // For a barrier exit, the zxids of error responses count too. A failed read may
                    // be how the client learned that another participant's node is gone.
                    if call.is_ok() || recipe == Recipe::BarrierExit {
                        progress.newest_seen = progress.newest_seen.max(call.zxid);
                    }
                }
            }
            // Repeating an unreleased claim continues it.
            let open_claim = open
                .entry((record.client, record.object, token))
                .or_default();
            open_claim.claims.push(holds.len());
            holds.push(Hold {
                object: history.objects[record.object as usize],
                object_index: record.object,
                token,
                process: event.process,
                session: event.session,
                time: event.time,
                claimed_at: at,
                released_at: None,
                newest_seen: progress.newest_seen,
                outlasted_disconnect: None,
            });
        } else if let Some(token) = recipe.released_token(&record.step)
            && let Some(open_claim) = open.remove(&(record.client, record.object, token))
            && let Some(newest) = open_claim.claims.last()
        {
            let disconnected = open_claim.disconnected;
            holds[*newest].outlasted_disconnect = disconnected
                .filter(|disconnected| history.time(*disconnected) < history.time(record.at));
            for claim in open_claim.claims {
                holds[claim].released_at = Some(at);
            }
        }
    }
    // A crash also appears as a disconnect, so a claim that was never released outlasts a
    // disconnect only if its client acts again.
    for claim in open.values().filter_map(|claim| claim.claims.first()) {
        holds[*claim].outlasted_disconnect = survived_disconnect(history, &holds[*claim]);
    }
    holds
}

/// The position of the first disconnect after `hold` began, if its client has an event at a later
/// time.
fn survived_disconnect(history: &History<'_>, hold: &Hold<'_>) -> Option<At> {
    let later = (hold.claimed_at as At..).zip(&history.events[hold.claimed_at..]);
    let mut own = later.filter(|(_, event)| {
        event.process == hold.process && !matches!(event.kind, HistoryKind::Claim(_))
    });
    let change = SessionChange::Disconnected;
    let disconnect = HistoryKind::Session { change };
    let (position, first) = own.find(|(_, event)| event.kind == disconnect)?;
    own.any(|(_, event)| event.time > first.time)
        .then_some(position)
}

/// The zxid of the delete that removed the node created at `token`. Returns `None` if the log has
/// no such delete up to and including `through`.
pub(crate) fn deletion_zxid(witness: &CommittedLog, token: Zxid, through: Zxid) -> Option<Zxid> {
    let created = witness.position(token)?;
    let TxnKind::Create { path, .. } = &witness.txns[created].what else {
        return None;
    };
    let later = witness.txns[created..]
        .iter()
        .take_while(|txn| txn.zxid <= through);
    let mut deletes = later
        .filter(|txn| matches!(&txn.what, TxnKind::Delete { path: deleted } if deleted == path));
    deletes.next().map(|txn| txn.zxid)
}

/// The contenders for each object, oldest first, indexed for predecessor queries.
pub(crate) struct ContenderIndex<'a> {
    /// The contenders of each object, by the object's index in the history.
    by_object: Vec<Vec<Entry<'a>>>,
    history: &'a History<'a>,
    replay: &'a Replay<'a>,
}

/// A contender in the index.
struct Entry<'a> {
    contender: &'a Contender,
    /// The contender that is deleted last, among this one and all older ones.
    longest_lived: &'a Contender,
}

impl<'a> ContenderIndex<'a> {
    pub fn new(history: &'a History<'a>, replay: &'a Replay<'a>) -> ContenderIndex<'a> {
        let mut by_object: Vec<Vec<Entry<'a>>> = Vec::new();
        by_object.resize_with(history.objects.len(), Vec::new);
        for contender in &replay.contenders {
            let entries = &mut by_object[contender.object as usize];
            let longest_lived = match entries.last() {
                Some(last) if outlives(last.longest_lived, contender) => last.longest_lived,
                _ => contender,
            };
            entries.push(Entry {
                contender,
                longest_lived,
            });
        }
        ContenderIndex {
            by_object,
            history,
            replay,
        }
    }

    /// Returns the sorted history positions to cite for a violation by `hold`. They include the
    /// claim itself, and up to two events for each zxid in `relevant_zxids`. One is the request
    /// that caused that transaction. The other is the latest earlier claim whose token is that
    /// zxid.
    pub fn evidence_positions(
        &self,
        hold: &Hold<'_>,
        recipe: Recipe,
        relevant_zxids: &[Zxid],
    ) -> Vec<At> {
        let (claimed_at, recipes) = (hold.claimed_at as At, &self.history.recipes);
        let earlier = &recipes[..recipes.partition_point(|record| record.at < claimed_at)];
        let mut cited = vec![claimed_at];
        for zxid in relevant_zxids {
            let author = self.replay.author(self.history, *zxid);
            cited.extend(author.map(|call| call.invoked));
            let mut claims = earlier.iter().rev();
            let claim = claims.find(|record| {
                record.object == hold.object_index
                    && recipe.acquired_token(&record.step) == Some(*zxid)
            });
            cited.extend(claim.map(|record| record.at));
        }
        cited.compact_sort();
        cited
    }

    /// The contender created at `token`, if any.
    pub fn by_token(&self, object: u32, token: Zxid) -> Option<&'a Contender> {
        let entries = &self.by_object[object as usize];
        let at = entries.partition_point(|entry| entry.contender.created < token);
        let entry = entries.get(at)?;
        (entry.contender.created == token).then_some(entry.contender)
    }

    /// The contender that is deleted last among those older than `token`, if any.
    pub fn longest_lived_predecessor(&self, object: u32, token: Zxid) -> Option<&'a Contender> {
        let entries = &self.by_object[object as usize];
        let at = entries.partition_point(|entry| entry.contender.created < token);
        at.checked_sub(1).map(|last| entries[last].longest_lived)
    }

    /// The contenders that are older than `token` and exist at the zxid `state`, newest first.
    pub fn predecessors_at(
        &self,
        object: u32,
        token: Zxid,
        state: Zxid,
    ) -> impl Iterator<Item = &'a Contender> {
        let entries = &self.by_object[object as usize];
        let older = &entries[..entries.partition_point(|entry| entry.contender.created < token)];
        let candidates = older.iter().rev();
        let candidates = candidates.take_while(move |entry| entry.longest_lived.exists_at(state));
        let contenders = candidates.map(|entry| entry.contender);
        contenders.filter(move |contender| contender.exists_at(state))
    }

    /// The oldest contender that still exists at the end of the log, if any.
    pub fn oldest_remaining(&self, object: u32) -> Option<&'a Contender> {
        let entries = &self.by_object[object as usize];
        let mut contenders = entries.iter().map(|entry| entry.contender);
        contenders.find(|contender| contender.deleted.is_none())
    }
}

/// Whether `one` is never deleted, or is deleted no earlier than `other`.
fn outlives(one: &Contender, other: &Contender) -> bool {
    match (one.deleted, other.deleted) {
        (None, _) => true,
        (Some(_), None) => false,
        (Some(one), Some(other)) => one >= other,
    }
}

/// Verifies a claim and records any violation in `finding`. In the newest state that the claimant's
/// session had seen, the claimant's node must exist and no older contender may exist. The claim
/// must also end as soon as the client is notified of a disconnect, because the session may then
/// expire and the next contender may win.
pub(crate) fn verify_claim(
    hold: &Hold<'_>,
    contenders: &ContenderIndex<'_>,
    recipe: Recipe,
    finding: &mut Finding,
) {
    finding.examined += 1;
    let Hold {
        object,
        object_index,
        token,
        process,
        newest_seen,
        ..
    } = hold;
    let verb = recipe.verb();
    let claim = format_args!("client {} {verb} {object} with token {token}", process.0);
    let claimed = (process, object, token);
    let Some(own) = contenders.by_token(*object_index, *token) else {
        finding.fail_with_events(hold.time, &[hold.claimed_at as u32], || {
            diagnosis!(
                TokenWithoutNode,
                "{claim}, but that transaction did not create a contender node"
            )
            .about(claimed)
        });
        return;
    };
    if own.owner != hold.session {
        let cited = contenders.evidence_positions(hold, recipe, &[*token]);
        finding.fail_with_events(hold.time, &cited, || {
            let (owner, session) = (own.owner, hold.session);
            diagnosis!(
                NodeOfOtherSession,
                "{claim}, but {} belongs to session {owner}, not to the client's session {session}",
                own.path
            )
            .about((claimed, &own.path, owner, session))
        });
    }
    if let Some(disconnected) = hold.outlasted_disconnect {
        let mut cited = vec![hold.claimed_at as At, disconnected];
        cited.extend(hold.released_at.map(|at| at as At));
        let disconnected = contenders.history.time(disconnected);
        finding.fail_with_events(disconnected, &cited, || {
            diagnosis!(
                HeldAfterDisconnect,
                "{claim}, and continued after it was notified of a connection loss at \
                 {disconnected}"
            )
            .about(claimed)
        });
    }
    if let Some(deleted) = own.deleted.filter(|deleted| deleted <= newest_seen) {
        finding.fail_with_events(
            hold.time,
            &contenders.evidence_positions(hold, recipe, &[*token, deleted]),
            || {
                diagnosis!(
                    HeldAfterNodeDeleted,
                    "{claim}, but it had observed zxid {newest_seen}, at which {} was already \
                     deleted",
                    own.path
                )
                .about((claimed, newest_seen, &own.path))
            },
        );
    }
    if let Some(older) = contenders.longest_lived_predecessor(*object_index, *token)
        && older.deleted.is_none_or(|deleted| deleted > *newest_seen)
    {
        let cited = contenders.evidence_positions(hold, recipe, &[older.created, *token]);
        finding.fail_with_events(hold.time, &cited, || {
            let until = match older.deleted {
                Some(deleted) => format!("until {deleted}"),
                None => "until the end of the run".to_owned(),
            };
            diagnosis!(
                HeldOutOfTurn,
                "{claim} after observing zxid {newest_seen}, but {} (created at {}) was ahead \
                 of it {until}",
                older.path,
                older.created
            )
            .about((
                claimed,
                newest_seen,
                &older.path,
                older.created,
                older.deleted,
            ))
            .with(
                "predecessor",
                if older.deleted.is_some() {
                    "deleted"
                } else {
                    "present"
                },
            )
        });
    }
}
