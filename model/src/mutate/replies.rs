//! Corrupts the content or zxid of one reply in a legal history. Each corruption picks a random
//! target, and returns `None` if that target is unsuitable.

use super::{
    Corrupted, Mutator, Rng, UNKNOWN_WRITER, UNSEEN, collect_paths, each_stat, read_key, set_reply,
    stat_mut,
};
use std::sync::Arc;
use zabsim_collections::{CompactSort, Lookup};
use zabsim_guarantees::history::{Call, Outcome};
use zabsim_guarantees::stat_of;
use zabsim_types::{ErrorCode, HistoryKind, Op, Reply, SessionId, Stat, Zxid};

/// The reply to `call`, or `None` if the call failed or got no response.
fn reply_of<'a>(call: &Call<'a>) -> Option<&'a Reply> {
    match call.outcome() {
        Outcome::Ok(reply) => Some(reply),
        _ => None,
    }
}

impl<'a> Mutator<'a> {
    /// Replaces a read's result with a different result from an earlier read of the same node.
    pub(super) fn stale_read(&self, rng: &mut Rng) -> Option<Corrupted> {
        let (call, reads, place) = self.random_read(rng)?;
        let reply = reply_of(call)?;
        let older =
            |at: &&u32| matches!(self.call(**at).outcome(), Outcome::Ok(old) if old != reply);
        let older = reads[..place].iter().rev().find(older)?;
        let Outcome::Ok(old) = self.call(*older).outcome() else {
            return None;
        };
        let (_, path) = read_key(call.op())?;
        self.with_reply(
            call,
            "stale response",
            self.unknown_writer_caveat(path),
            old.clone(),
        )
    }

    /// Lowers a read's zxid below the zxid of its session's previous response.
    pub(super) fn back_in_time(&self, rng: &mut Rng) -> Option<Corrupted> {
        let call = self.random_call(rng);
        if call.is_update() {
            return None;
        }
        let session_index = self.history.session_index(call.session)?;
        let answered = &self.history.sessions[session_index].answered;
        let place = answered
            .iter()
            .position(|at| self.call(*at).id() == call.id())?;
        let before = self.call(answered[place.checked_sub(1)?]).zxid;
        let back = 1 + rng.below(3) as u64;
        let to = Zxid(before.0.checked_sub(back)?);
        if to.epoch() != before.epoch() {
            return None;
        }
        self.with_zxid(
            call,
            "older than the session's last observed state",
            None,
            to,
        )
    }

    /// Applies `change` to the `Stat` of a random reply. `change` returns the reason why the result
    /// may still be legal, if there is one.
    fn wrong_stat(
        &self,
        rng: &mut Rng,
        what: &str,
        change: impl FnOnce(&mut Stat, &mut Rng) -> Option<&'static str>,
    ) -> Option<Corrupted> {
        let call = self.random_call(rng);
        let mut reply = reply_of(call)?.clone();
        let stat = stat_mut(&mut reply)?;
        let may_be_legal = change(stat, rng);
        let may_be_legal = may_be_legal
            .or_else(|| read_key(call.op()).and_then(|(_, path)| self.unknown_writer_caveat(path)));
        self.with_reply(call, what, may_be_legal, reply)
    }

    pub(super) fn wrong_version(&self, rng: &mut Rng) -> Option<Corrupted> {
        self.wrong_stat(rng, "wrong version", |stat, rng| {
            let by = if rng.below(2) == 0 { 1 } else { -1 };
            match rng.below(3) {
                0 => stat.version += by,
                1 => stat.cversion += by,
                _ => stat.aversion += by,
            }
            None
        })
    }

    /// Changes a creation time. The checks accept any value of the leader's clock, so the result is
    /// certainly illegal only if another `Stat` field shows the same transaction's time.
    pub(super) fn wrong_time(&self, rng: &mut Rng) -> Option<Corrupted> {
        let call = self.random_call(rng);
        let reply = reply_of(call)?;
        let stat = *stat_of(reply)?;
        if stat.czxid == Zxid::ZERO {
            return None;
        }
        let others = self
            .completed_calls
            .iter()
            .filter(|at| self.call(**at).id() != call.id());
        let same = |at: &u32| {
            let Outcome::Ok(reply) = self.call(*at).outcome() else {
                return false;
            };
            let mut seen = false;
            each_stat(reply, &mut |other| {
                seen |= other.czxid == stat.czxid || other.mzxid == stat.czxid
            });
            seen
        };
        let is_time_seen_elsewhere =
            others.copied().any(|at| same(&at)) || stat.mzxid == stat.czxid;
        let mut reply = reply.clone();
        stat_mut(&mut reply)?.ctime += 1 + rng.below(1_000) as i64;
        self.with_reply(
            call,
            "wrong creation time",
            (!is_time_seen_elsewhere).then_some(UNSEEN),
            reply,
        )
    }

    pub(super) fn wrong_data(&self, rng: &mut Rng) -> Option<Corrupted> {
        let (call, _, _) = self.random_read(rng)?;
        let Outcome::Ok(Reply::Data { data, stat }) = call.outcome() else {
            return None;
        };
        let mut bytes = data.as_deref().unwrap_or_default().to_vec();
        *bytes.last_mut()? ^= 1;
        let written = self
            .updates
            .binary_search_by_key(&stat.mzxid, |(zxid, _)| *zxid)
            .is_ok();
        let reply = Reply::Data {
            data: Some(bytes.into()),
            stat: *stat,
        };
        // If no completed update wrote the data, an update with an unknown outcome may explain the
        // corrupted data.
        let caveat = (!written).then_some(UNKNOWN_WRITER);
        self.with_reply(call, "wrong data", caveat, reply)
    }

    pub(super) fn wrong_error(&self, rng: &mut Rng) -> Option<Corrupted> {
        let call = self.random_call(rng);
        let Outcome::Fail(code) = call.outcome() else {
            return None;
        };
        let other = match code {
            ErrorCode::NoNode => [
                ErrorCode::NodeExists,
                ErrorCode::BadVersion,
                ErrorCode::NotEmpty,
            ][rng.below(3)],
            ErrorCode::NoAuth => ErrorCode::NoNode,
            _ => ErrorCode::NoNode,
        };
        let mut paths = Vec::new();
        collect_paths(call.op(), &mut paths);
        let caveat = paths
            .iter()
            .find_map(|path| self.unknown_writer_caveat(path));
        let what = format!(
            "{other:?} instead of {code:?}: call {} of client {}, {:?}",
            call.id().0,
            call.process().0,
            call.op()
        );
        self.with_edit(what, caveat, |events| {
            if let HistoryKind::Fail { error, .. } = &mut events[call.done as usize].kind {
                *error = other;
            }
        })
    }

    pub(super) fn wrong_children(&self, rng: &mut Rng) -> Option<Corrupted> {
        let (call, _, _) = self.random_read(rng)?;
        let Outcome::Ok(Reply::Children { names, stat }) = call.outcome() else {
            return None;
        };
        let mut names = names.clone();
        if rng.below(2) == 0 && !names.is_empty() {
            names.remove(rng.below(names.len()));
        } else {
            let phantom: Arc<str> = format!("{}0", names.first().map_or("x", |name| name)).into();
            if names.contains(&phantom) {
                return None;
            }
            names.push(phantom);
            names.compact_sort();
        }
        let reply = Reply::Children { names, stat: *stat };
        self.with_reply(call, "wrong children", None, reply)
    }

    /// Gives a persistent node in a reply an ephemeral owner, or removes the owner of an ephemeral
    /// node.
    pub(super) fn wrong_owner(&self, rng: &mut Rng) -> Option<Corrupted> {
        let sessions = &self.history.sessions;
        let other = sessions.get(rng.below(sessions.len()))?.session;
        let call = self.random_call(rng);
        let mut reply = reply_of(call)?.clone();
        let stat = stat_mut(&mut reply)?;
        if stat.ephemeral_owner == other || stat.czxid == Zxid::ZERO {
            return None;
        }
        let written = self
            .updates
            .binary_search_by_key(&stat.czxid, |(zxid, _)| *zxid)
            .is_ok();
        stat.ephemeral_owner = if stat.ephemeral_owner == SessionId::NONE {
            other
        } else {
            SessionId::NONE
        };
        self.with_reply(
            call,
            "wrong owner",
            (!written).then_some(UNKNOWN_WRITER),
            reply,
        )
    }

    /// Raises a read's zxid to the zxid of an update that was invoked after the read completed.
    pub(super) fn future_read(&self, rng: &mut Rng) -> Option<Corrupted> {
        let call = self.random_call(rng);
        if call.is_update() {
            return None;
        }
        let later = |(_, at): &&(Zxid, u32)| self.call(*at).invoked > call.done;
        let from = self.updates.partition_point(|(zxid, _)| *zxid <= call.zxid);
        let (to, _) = self.updates[from..].iter().find(later)?;
        self.with_zxid(call, "future state", None, *to)
    }

    /// Replaces a read after a session's close with an earlier read of one of that session's
    /// ephemeral nodes.
    pub(super) fn resurrected_ephemeral(&self, rng: &mut Rng) -> Option<Corrupted> {
        let calls = || self.completed_calls.iter().map(|at| self.call(*at));
        let closed: Lookup<SessionId, Zxid> = calls()
            .filter(|call| *call.op() == Op::CloseSession)
            .map(|call| (call.session, call.zxid))
            .collect();
        let with_owners_close = |call: Call<'a>| {
            let reply = reply_of(&call)?;
            read_key(call.op())?;
            let owner = stat_of(reply)?.ephemeral_owner;
            Some((call, reply, *closed.get(&owner)?))
        };
        let ephemeral_reads: Vec<_> = calls().copied().filter_map(with_owners_close).collect();
        let (earlier_read, reply, end) = *ephemeral_reads.get(rng.below(ephemeral_reads.len()))?;
        let later_reads: Vec<_> = calls()
            .filter(|call| call.zxid >= end && read_key(call.op()).is_some())
            .filter(|call| matches!(call.outcome(), Outcome::Ok(_)))
            .collect();
        let call = *later_reads.get(rng.below(later_reads.len()))?;
        let what = format!(
            "observed at {} although its session ended at {end}: call {} of client {}, now {:?}",
            call.zxid,
            call.id().0,
            call.process().0,
            earlier_read.op()
        );
        let (earlier_request, earlier_reply) = (earlier_read.op().clone(), reply.clone());
        self.with_edit(what, None, |events| {
            if let HistoryKind::Invoke { request, .. } = &mut events[call.invoked as usize].kind {
                *request = earlier_request;
            }
            set_reply(&mut events[call.done as usize], earlier_reply);
        })
    }
}
