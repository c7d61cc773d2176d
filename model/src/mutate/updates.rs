//! Corrupts one update in a legal history, for example by removing, reordering or partly applying
//! it. Each corruption picks a random target, and returns `None` if that target is unsuitable.

use super::{Corrupted, Mutator, Rng, UNSEEN, collect_paths, read_key, set_reply, set_zxid};
use zabsim_guarantees::history::{Call, Outcome};
use zabsim_guarantees::stat_of;
use zabsim_types::{
    CreateMode, ErrorCode, HistoryEvent, HistoryKind, Op, Reply, SessionChange, Zxid,
};

impl<'a> Mutator<'a> {
    /// Removes a completed update's invocation and response, so that its transaction has no
    /// request.
    pub(super) fn lost_write(&self, rng: &mut Rng) -> Option<Corrupted> {
        let (zxid, at) = self.updates[rng.below(self.updates.len())];
        let call = self.call(at);
        let last = self.newest_by_epoch.get(&zxid.epoch()) == Some(&zxid);
        let closes = *call.op() == Op::CloseSession;
        let may_be_legal = if last {
            Some("the update was the last of its epoch and no client observed it")
        } else if closes {
            Some("the servers may have expired the session")
        } else if self
            .history
            .calls
            .iter()
            .any(|call| call.outcome() == Outcome::Unknown && call.is_update())
        {
            Some("an update with an unknown outcome may explain the transaction")
        } else if self.may_have_new_session(call) {
            Some("the transaction may have created a session")
        } else {
            self.may_have_containers()
                .then_some("the transaction may have deleted a container")
        };
        let what = format!(
            "request removed: call {} of client {}, {:?}",
            call.id().0,
            call.process().0,
            call.op()
        );
        let (from, to) = (call.invoked as usize, call.done as usize);
        self.with_edit(what, may_be_legal, |events| {
            events.remove(to);
            events.remove(from);
        })
    }

    /// Whether any session expired before the call completed. That session's client may then have
    /// created a new session, which takes a zxid.
    fn may_have_new_session(&self, call: &Call<'_>) -> bool {
        let expired = |event: &HistoryEvent| {
            let change = SessionChange::Expired;
            event.kind == HistoryKind::Session { change }
        };
        self.events[..call.done as usize].iter().any(expired)
    }

    /// Whether any container may have been created.
    fn may_have_containers(&self) -> bool {
        let container = |op: &Op| {
            matches!(
                op,
                Op::Create {
                    mode: CreateMode::Container,
                    ..
                }
            )
        };
        let may_have_created =
            |call: &&Call<'_>| container(call.op()) && !matches!(call.outcome(), Outcome::Fail(_));
        self.history
            .calls
            .iter()
            .any(|call| may_have_created(&call))
    }

    /// Swaps the zxids of two nearby updates in the same epoch.
    pub(super) fn swapped_order(&self, rng: &mut Rng) -> Option<Corrupted> {
        let place = rng.below(self.updates.len());
        let ahead = 1 + rng.below(4);
        let ((first, one), (second, two)) =
            (self.updates[place], *self.updates.get(place + ahead)?);
        let (one, two) = (self.call(one), self.call(two));
        if first.epoch() != second.epoch() {
            return None;
        }
        let has_succeeded = |call: &Call<'_>| {
            let Outcome::Ok(reply) = call.outcome() else {
                return false;
            };
            !matches!(reply, Reply::MultiFailed { .. })
        };
        let may_be_legal = if one.done < two.invoked || one.session == two.session {
            None
        } else if has_succeeded(one) || has_succeeded(two) {
            // The swap is detectable only if a client read a `Stat` that contains one of the zxids.
            Some("the updates were concurrent, and their effects may be unobserved")
        } else {
            Some("the updates were concurrent, and both could fail in either order")
        };
        let what = format!(
            "{first} and {second} swapped: {:?} and {:?}",
            one.op(),
            two.op()
        );
        self.with_edit(what, may_be_legal, |events| {
            set_zxid(&mut events[one.done as usize], second);
            set_zxid(&mut events[two.done as usize], first);
        })
    }

    /// Gives an update the zxid of the next update.
    pub(super) fn shared_transaction(&self, rng: &mut Rng) -> Option<Corrupted> {
        let place = rng.below(self.updates.len());
        let ((_, at), (other, _)) = (self.updates[place], *self.updates.get(place + 1)?);
        self.with_zxid(self.call(at), "duplicate zxid", None, other)
    }

    /// Lowers the sequence number in the reply to a sequential create.
    pub(super) fn duplicate_sequence(&self, rng: &mut Rng) -> Option<Corrupted> {
        let (_, at) = self.updates[rng.below(self.updates.len())];
        let call = self.call(at);
        let (
            Op::Create {
                path: asked, mode, ..
            },
            Outcome::Ok(Reply::Created { path, stat }),
        ) = (call.op(), call.outcome())
        else {
            return None;
        };
        if !mode.is_sequential() {
            return None;
        }
        let number: i32 = path.strip_prefix(&**asked)?.parse().ok()?;
        let back = 1 + rng.below(3) as i32;
        if number < back {
            return None;
        }
        let reply = Reply::Created {
            path: format!("{asked}{:010}", number - back).into(),
            stat: *stat,
        };
        self.with_reply(call, "duplicate sequence number", None, reply)
    }

    /// Removes one create or setData from the request and the reply of a successful multi.
    pub(super) fn half_multi(&self, rng: &mut Rng) -> Option<Corrupted> {
        let multi = |(_, at): &&(Zxid, u32)| {
            let call = self.call(*at);
            matches!(call.outcome(), Outcome::Ok(Reply::Multi { results }) if results.len() > 1)
        };
        let from = rng.below(self.updates.len());
        let (zxid, at) = self.updates[from..].iter().find(multi)?;
        let call = self.call(*at);
        let (Op::Multi { ops }, Outcome::Ok(Reply::Multi { results })) =
            (call.op(), call.outcome())
        else {
            return None;
        };
        let part = rng.below(ops.len());
        let path = match (&ops[part], &results[part]) {
            (_, Reply::Created { path, .. }) => path,
            (Op::SetData { path, .. }, _) => path,
            // A delete or check leaves no mzxid or czxid from which a read could prove that it
            // happened.
            _ => return None,
        };
        // The removal is certainly illegal only if a client read this part's effect.
        let seen = self
            .completed_calls
            .iter()
            .map(|at| self.call(*at))
            .any(|other| {
                let (Some((_, read)), Outcome::Ok(reply)) = (read_key(other.op()), other.outcome())
                else {
                    return false;
                };
                let stat = stat_of(reply);
                read == &**path
                    && stat.is_some_and(|stat| stat.mzxid == *zxid || stat.czxid == *zxid)
            });
        let what = format!(
            "operation {part} omitted: call {} of client {}, {:?}",
            call.id().0,
            call.process().0,
            call.op()
        );
        let (mut ops, mut results) = (ops.clone(), results.clone());
        ops.remove(part);
        results.remove(part);
        self.with_edit(what, (!seen).then_some(UNSEEN), |events| {
            if let HistoryKind::Invoke { request, .. } = &mut events[call.invoked as usize].kind {
                *request = Op::Multi { ops };
            }
            set_reply(&mut events[call.done as usize], Reply::Multi { results });
        })
    }

    /// Moves the error of a failed multi to another of its operations.
    pub(super) fn wrong_culprit(&self, rng: &mut Rng) -> Option<Corrupted> {
        let failed = |(_, at): &&(Zxid, u32)| match self.call(*at).outcome() {
            Outcome::Ok(Reply::MultiFailed { errors }) => errors.len() > 1,
            _ => false,
        };
        let from = rng.below(self.updates.len());
        let (_, at) = self.updates[from..].iter().find(failed)?;
        let call = self.call(*at);
        let (Op::Multi { ops }, Outcome::Ok(Reply::MultiFailed { errors })) =
            (call.op(), call.outcome())
        else {
            return None;
        };
        let culprit = errors.iter().position(|code| *code != ErrorCode::Ok)?;
        let other = (culprit + 1 + rng.below(errors.len() - 1)) % errors.len();
        let mut wrong = vec![ErrorCode::Ok; errors.len()];
        wrong[other..].fill(ErrorCode::RuntimeInconsistency);
        wrong[other] = errors[culprit];
        let mut paths = Vec::new();
        ops.iter().for_each(|op| collect_paths(op, &mut paths));
        let caveat = paths
            .iter()
            .find_map(|path| self.unknown_writer_caveat(path));
        let reply = Reply::MultiFailed { errors: wrong };
        self.with_reply(call, "error moved to another operation", caveat, reply)
    }
}
