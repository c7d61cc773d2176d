//! Corrupts legal histories in order to test the checks.
//!
//! Each corruption changes one thing, and the checks must reject the result. The exception is a
//! corruption marked as possibly legal, for example because no client observed the change or
//! because either order is allowed. The same history, kind and seed always produce the same
//! corruption.
//!
//! The submodules have one method per kind of corruption, named after that kind. Each method picks
//! a random target, and returns `None` if the target is unsuitable.

mod replies;
pub(crate) mod rng;
mod updates;
mod watches;

use rng::Rng;
use std::collections::BTreeMap;
use zabsim_collections::{CompactSort, Lookup};
use zabsim_guarantees::history::{Call, History, Outcome};
use zabsim_guarantees::stat_of;
use zabsim_types::{HistoryEvent, HistoryKind, Op, Reply, Stat, Zxid, parent_of};

/// A kind of corruption.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Corruption {
    /// A read returns an earlier state's result, with its zxid unchanged.
    StaleRead,
    /// A read carries a lower zxid than its session has seen.
    BackInTime,
    /// A completed update is removed from the history, so its transaction has no request.
    LostWrite,
    /// Two completed updates swap their zxids.
    SwappedOrder,
    /// Two completed updates get the same zxid.
    SharedTransaction,
    /// A sequential node gets an earlier node's number.
    DuplicateSequence,
    /// A version in a `Stat` is one too high or too low.
    WrongVersion,
    /// The creation time in a `Stat` changes.
    WrongTime,
    /// A read returns different data.
    WrongData,
    /// A request fails with a different error.
    WrongError,
    /// A list of children lacks a name or has an extra one.
    WrongChildren,
    /// A node has a different ephemeral owner.
    WrongOwner,
    /// A watch event is dropped.
    WatchMissing,
    /// A watch event arrives after a reply that shows its change.
    WatchLate,
    /// A watch event is duplicated.
    WatchTwice,
    /// A watch event has the wrong type or path.
    WatchWrong,
    /// A read carries the zxid of an update that is invoked only later.
    FutureRead,
    /// A read returns an ephemeral whose session has ended.
    ResurrectedEphemeral,
    /// One operation is removed from a successful multi.
    HalfMulti,
    /// A failed multi reports its error for the wrong operation.
    WrongCulprit,
}

impl Corruption {
    /// Every kind of corruption.
    pub const ALL: [Corruption; 20] = [
        Corruption::StaleRead,
        Corruption::BackInTime,
        Corruption::LostWrite,
        Corruption::SwappedOrder,
        Corruption::SharedTransaction,
        Corruption::DuplicateSequence,
        Corruption::WrongVersion,
        Corruption::WrongTime,
        Corruption::WrongData,
        Corruption::WrongError,
        Corruption::WrongChildren,
        Corruption::WrongOwner,
        Corruption::WatchMissing,
        Corruption::WatchLate,
        Corruption::WatchTwice,
        Corruption::WatchWrong,
        Corruption::FutureRead,
        Corruption::ResurrectedEphemeral,
        Corruption::HalfMulti,
        Corruption::WrongCulprit,
    ];
}

/// A history in which one thing was changed.
#[derive(Clone, PartialEq, Debug)]
pub struct Corrupted {
    /// The corrupted history.
    pub events: Vec<HistoryEvent>,
    /// A description of the change.
    pub what: String,
    /// Why the result may still be legal, or `None` if it is certainly illegal.
    pub may_be_legal: Option<&'static str>,
}

/// Generates corruptions of one history.
pub struct Mutator<'a> {
    events: &'a [HistoryEvent],
    history: History<'a>,
    /// The indexes of the completed calls, in response order.
    completed_calls: Vec<u32>,
    /// The call indexes of the successful reads in zxid order, keyed by the result of `read_key`.
    reads: BTreeMap<(u8, &'a str), Vec<u32>>,
    /// The zxid and call index of each completed update, sorted.
    updates: Vec<(Zxid, u32)>,
    /// The highest zxid in any response, by epoch.
    newest_by_epoch: Lookup<u32, Zxid>,
    /// The nodes that updates with unknown outcomes may have changed, including parents.
    uncertain_paths: Vec<&'a str>,
}

/// The reason in [`Corrupted::may_be_legal`] if a request without a response may have changed the
/// node.
const UNKNOWN_WRITER: &str = "an update with an unknown outcome may explain the difference";
/// The reason in [`Corrupted::may_be_legal`] if no other response contradicts the corruption.
const UNSEEN: &str = "no client observed the change";

impl<'a> Mutator<'a> {
    /// Indexes a history. Returns `None` if its completions do not match its invocations.
    pub fn new(events: &'a [HistoryEvent]) -> Option<Mutator<'a>> {
        let history = History::new(events, &[], None).ok()?;
        let mut mutator = Mutator {
            events,
            completed_calls: history.answered.clone(),
            history,
            reads: BTreeMap::new(),
            updates: Vec::new(),
            newest_by_epoch: Lookup::new(),
            uncertain_paths: Vec::new(),
        };
        for at in &mutator.completed_calls {
            let call = &mutator.history.calls[*at as usize];
            if call.is_update() {
                mutator.updates.push((call.zxid, *at));
            } else if let (Some((kind, path)), Outcome::Ok(_)) =
                (read_key(call.op()), call.outcome())
            {
                mutator.reads.entry((kind, path)).or_default().push(*at);
            }
            let last = mutator
                .newest_by_epoch
                .entry(call.zxid.epoch())
                .or_default();
            *last = call.zxid.max(*last);
        }
        mutator.updates.compact_sort();
        let calls = &mutator.history.calls;
        for reads in mutator.reads.values_mut() {
            reads.compact_sort_by_key(|at| calls[*at as usize].zxid);
        }
        for call in calls
            .iter()
            .filter(|call| call.outcome() == Outcome::Unknown)
        {
            collect_paths(call.op(), &mut mutator.uncertain_paths);
        }
        Some(mutator)
    }

    /// Applies one corruption of `kind`. Returns `None` if sampling finds no suitable target.
    pub fn corrupt(&self, kind: Corruption, seed: u64) -> Option<Corrupted> {
        if self.completed_calls.is_empty() {
            return None;
        }
        let mut rng = Rng(seed ^ (kind as u64) << 56);
        // Retry, because some targets are unsuitable, such as a node without an earlier state.
        (0..64).find_map(|_| self.attempt(kind, &mut rng))
    }

    /// Tries to corrupt one random target. Returns `None` if that target is unsuitable.
    fn attempt(&self, kind: Corruption, rng: &mut Rng) -> Option<Corrupted> {
        match kind {
            Corruption::StaleRead => self.stale_read(rng),
            Corruption::BackInTime => self.back_in_time(rng),
            Corruption::LostWrite => self.lost_write(rng),
            Corruption::SwappedOrder => self.swapped_order(rng),
            Corruption::SharedTransaction => self.shared_transaction(rng),
            Corruption::DuplicateSequence => self.duplicate_sequence(rng),
            Corruption::WrongVersion => self.wrong_version(rng),
            Corruption::WrongTime => self.wrong_time(rng),
            Corruption::WrongData => self.wrong_data(rng),
            Corruption::WrongError => self.wrong_error(rng),
            Corruption::WrongChildren => self.wrong_children(rng),
            Corruption::WrongOwner => self.wrong_owner(rng),
            Corruption::WatchMissing => self.watch_missing(rng),
            Corruption::WatchLate => self.watch_late(rng),
            Corruption::WatchTwice => self.watch_twice(rng),
            Corruption::WatchWrong => self.watch_wrong(rng),
            Corruption::FutureRead => self.future_read(rng),
            Corruption::ResurrectedEphemeral => self.resurrected_ephemeral(rng),
            Corruption::HalfMulti => self.half_multi(rng),
            Corruption::WrongCulprit => self.wrong_culprit(rng),
        }
    }

    fn call(&self, at: u32) -> &Call<'a> {
        &self.history.calls[at as usize]
    }

    fn random_call(&self, rng: &mut Rng) -> &Call<'a> {
        self.call(self.completed_calls[rng.below(self.completed_calls.len())])
    }

    /// Returns a random successful read, the call indexes of all reads of the same kind and path,
    /// and the read's index in that list.
    fn random_read(&self, rng: &mut Rng) -> Option<(&Call<'a>, &[u32], usize)> {
        let lists = self.reads.len();
        let reads = self.reads.values().nth(rng.below(lists))?;
        let place = rng.below(reads.len());
        Some((self.call(reads[place]), reads, place))
    }

    /// Whether an update with an unknown outcome may have affected the node.
    fn is_uncertain(&self, path: &str) -> bool {
        let parent = parent_of(path).unwrap_or("/");
        self.uncertain_paths
            .iter()
            .any(|other| *other == path || *other == parent)
    }

    /// The reason why a corruption at `path` may be legal, if an update with an unknown outcome may
    /// have affected the node.
    fn unknown_writer_caveat(&self, path: &str) -> Option<&'static str> {
        self.is_uncertain(path).then_some(UNKNOWN_WRITER)
    }

    /// Applies `change` to a copy of the history. `what` describes the change. Always returns
    /// `Some`, so that corruption methods can return the result directly.
    fn with_edit(
        &self,
        what: String,
        may_be_legal: Option<&'static str>,
        change: impl FnOnce(&mut Vec<HistoryEvent>),
    ) -> Option<Corrupted> {
        let mut events = self.events.to_vec();
        change(&mut events);
        Some(Corrupted {
            events,
            what,
            may_be_legal,
        })
    }

    /// Returns a copy of the history in which `call` has `reply`.
    fn with_reply(
        &self,
        call: &Call<'a>,
        what: &str,
        may_be_legal: Option<&'static str>,
        reply: Reply,
    ) -> Option<Corrupted> {
        let what = format!(
            "{what}: call {} of client {}, {:?}",
            call.id().0,
            call.process().0,
            call.op()
        );
        self.with_edit(what, may_be_legal, |events| {
            set_reply(&mut events[call.done as usize], reply)
        })
    }

    /// Returns a copy of the history in which the reply to `call` has the zxid `to`.
    fn with_zxid(
        &self,
        call: &Call<'a>,
        what: &str,
        may_be_legal: Option<&'static str>,
        to: Zxid,
    ) -> Option<Corrupted> {
        let what = format!(
            "{what}: call {} of client {}, {:?}, moved from {} to {to}",
            call.id().0,
            call.process().0,
            call.op(),
            call.zxid
        );
        self.with_edit(what, may_be_legal, |events| {
            set_zxid(&mut events[call.done as usize], to)
        })
    }
}

/// The kind and path of a read, or `None` for other operations. The kind is an arbitrary number
/// that is equal for reads whose replies have the same form.
fn read_key(op: &Op) -> Option<(u8, &str)> {
    match op {
        Op::GetData { path, .. } => Some((0, path)),
        Op::Exists { path, .. } => Some((1, path)),
        Op::GetChildren {
            path,
            with_stat: false,
            ..
        } => Some((2, path)),
        Op::GetChildren { path, .. } => Some((3, path)),
        Op::GetAcl { path } => Some((4, path)),
        _ => None,
    }
}

/// Appends the paths that an operation involves, including the parent for a create or delete.
fn collect_paths<'a>(op: &'a Op, into: &mut Vec<&'a str>) {
    match op {
        Op::Create { path, .. } | Op::Delete { path, .. } | Op::DeleteContainer { path } => {
            into.push(path);
            into.extend(parent_of(path));
        }
        Op::SetData { path, .. } | Op::SetAcl { path, .. } | Op::Check { path, .. } => {
            into.push(path)
        }
        Op::GetData { path, .. }
        | Op::Exists { path, .. }
        | Op::GetChildren { path, .. }
        | Op::GetAcl { path } => {
            into.push(path);
        }
        Op::Multi { ops } => ops.iter().for_each(|op| collect_paths(op, into)),
        _ => {}
    }
}

fn stat_mut(reply: &mut Reply) -> Option<&mut Stat> {
    match reply {
        Reply::Created { stat, .. } | Reply::Children { stat, .. } => stat.as_mut(),
        Reply::Set { stat }
        | Reply::Exists { stat }
        | Reply::Data { stat, .. }
        | Reply::Acl { stat, .. }
        | Reply::AclSet { stat } => Some(stat),
        _ => None,
    }
}

/// Calls `visit` with each `Stat` in `reply`, including those in the results of a multi.
fn each_stat(reply: &Reply, visit: &mut impl FnMut(&Stat)) {
    match reply {
        Reply::Multi { results } => results.iter().for_each(|reply| each_stat(reply, visit)),
        reply => {
            if let Some(stat) = stat_of(reply) {
                visit(stat);
            }
        }
    }
}

fn set_reply(event: &mut HistoryEvent, reply: Reply) {
    if let HistoryKind::Ok { result, .. } = &mut event.kind {
        *result = reply;
    }
}

fn set_zxid(event: &mut HistoryEvent, to: Zxid) {
    if let HistoryKind::Ok { zxid, .. } | HistoryKind::Fail { zxid, .. } = &mut event.kind {
        *zxid = to;
    }
}
