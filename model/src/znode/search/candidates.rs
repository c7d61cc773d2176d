//! Generates and ranks the candidate transactions for a *gap*: a zxid that appears in no update's
//! reply. A candidate is kept only if applying it to the model agrees with what clients observed.

use super::{Search, State};
use crate::reference::{AccessContext, Stamp, Trigger};
use crate::znode::constraints::ObservedChange;
use crate::znode::constraints::local_sessions::SessionLifetime;
use std::borrow::Cow;
use zabsim_collections::CompactSort;
use zabsim_guarantees::{TxnKind, life_of};
use zabsim_types::{CONFIG_NODE, ErrorCode, Op, OpResult, Reply, SessionId, Xid, ZPath, Zxid};

/// A possible transaction in a gap.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Candidate {
    /// The update with this index in `Constraints::unanswered` executes, with the result that the
    /// model gives it.
    UnansweredUpdate(u32),
    /// The leader rejects the update with this index in `Constraints::unanswered`, because its
    /// session had moved or expired.
    RejectedUpdate(u32),
    /// The creation of the next session in `Constraints::lifetimes`.
    SessionCreated,
    /// The expiry of the session with this index in `Constraints::lifetimes`.
    SessionExpired(u32),
    /// The removal of an empty container or expired TTL node.
    Swept(ZPath),
    /// A failed attempt to remove a container.
    FailedSweep,
    /// The creation or end of a session that no client learned of.
    UnobservedSession,
    /// A transaction outside the subtree being checked.
    Elsewhere,
}

/// The priority of a candidate. Lower is tried first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct Priority {
    /// Whether the same change is observed at a later gap, where the candidate more likely belongs.
    is_observed_later: bool,
    /// The latest zxid at which the candidate can still take effect, or `NO_STATE` for no deadline.
    by: Zxid,
}

impl Priority {
    /// The priority of a candidate with the deadline `by`, whose change is not observed later.
    fn by(by: Zxid) -> Priority {
        Priority {
            is_observed_later: false,
            by,
        }
    }
}

/// The maximum number of transactions that may commit after the leader finds a container empty and
/// before its attempt to remove the container fails because of a concurrent change.
pub(super) const SWEEP_RACE: u64 = 64;

impl<'h, 'a> Search<'h, 'a> {
    /// The candidates for the current zxid, most likely first. `is_optional` means that no
    /// observation shows that this zxid exists. A candidate must then either change the tree or
    /// allow a later update on its connection to execute.
    pub(super) fn candidates(&mut self, state: &State, is_optional: bool) -> Vec<Candidate> {
        let (constraints, at) = (self.constraints, state.at);
        let mut all = Vec::new();
        let mut rejections = Vec::new();
        let mut offered_for_ended_session = false;
        if constraints.is_subtree && !is_optional {
            all.push(Candidate::Elsewhere);
        }
        for (place, unanswered) in constraints.unanswered.iter().enumerate() {
            if unanswered.after_zxid >= at || !self.is_next(place as u32) {
                continue;
            }
            let session = self.history.calls[unanswered.call as usize].session;
            let local = self.model.settings().local_sessions;
            let may_be_rejected = match constraints.is_subtree {
                // In a subtree search, a rejected update matters only if it allows a later update
                // on its connection to execute.
                true => self.has_next(place as u32),
                false if unanswered.refused || unanswered.session_moved || local => true,
                // Rejections of updates from ended sessions are interchangeable, so offer only one.
                false if self.model.has_session(session) => false,
                false
                    if unanswered
                        .lifetime_index
                        .is_some_and(|index| (index as usize) < state.sessions_created) =>
                {
                    !std::mem::replace(&mut offered_for_ended_session, true)
                }
                false => true,
            };
            if may_be_rejected {
                rejections.push(Candidate::RejectedUpdate(place as u32));
            }
            if !unanswered.refused && at < unanswered.before_zxid {
                all.push(Candidate::UnansweredUpdate(place as u32));
            }
        }
        // The transactions after an epoch's last observed zxid may create sessions that are used in
        // a later epoch.
        let is_needed_in_later_epoch = |life: &SessionLifetime| {
            life.created_by != Zxid::NO_STATE && life.created_by.epoch() > at.epoch()
        };
        let may_be_created_here = |life: &SessionLifetime| {
            !is_optional || is_needed_in_later_epoch(life) && !constraints.is_subtree
        };
        if constraints
            .lifetimes
            .get(state.sessions_created)
            .is_some_and(may_be_created_here)
        {
            all.push(Candidate::SessionCreated);
        }
        // The leader's clock at this zxid is unknown, so assume that any TTL may have expired.
        let sweepable = self.model.swept_at(i64::MAX);
        // Changes to the initial tree are tried last, because few gaps contain one.
        let mut of_initial_tree = Vec::new();
        for path in sweepable {
            let created = self.model.created_by(&path);
            if self.history.initial.is_none() || created > Some(self.history.initial_zxid()) {
                all.push(Candidate::Swept(path));
            } else if constraints.reach.contains(&path) {
                of_initial_tree.push(Candidate::Swept(path));
            }
        }
        for (place, life) in constraints
            .lifetimes
            .iter()
            .enumerate()
            .take(state.sessions_created)
        {
            let cannot_expire = life.closed
                || life.last_response_zxid >= at
                || life.last_event_zxid > at
                || self.ended.contains(&(place as u32))
                || !self.model.has_session(life.session);
            if !cannot_expire && place < constraints.initial_sessions {
                of_initial_tree.push(Candidate::SessionExpired(place as u32));
            } else if !cannot_expire {
                all.push(Candidate::SessionExpired(place as u32));
            }
        }
        if !is_optional {
            if at.0 - state.sweepable.0 <= SWEEP_RACE && !constraints.is_subtree {
                all.push(Candidate::FailedSweep);
            }
            if !constraints.is_subtree && self.may_be_unobserved_session(at) {
                all.push(Candidate::UnobservedSession);
            }
            all.append(&mut rejections);
        }
        all.append(&mut of_initial_tree);
        self.model.keep_journal();
        let mut fitting = Vec::with_capacity(all.len());
        for candidate in all {
            if let Some(priority) = self.try_candidate(state, &candidate, is_optional) {
                fitting.push((priority, candidate));
            }
        }
        if !self.has_choices() {
            self.model.stop_journal();
        }
        if self.lookahead.is_some() {
            // The sort is stable, so candidates without a deadline keep their order.
            fitting.compact_sort_by_key(|(priority, _)| *priority);
        }
        fitting
            .into_iter()
            .map(|(_, candidate)| candidate)
            .collect()
    }

    /// Whether the current gap must create a session. Each session must be created by a deadline.
    /// If the sessions that are due by some deadline need all remaining gaps up to that deadline,
    /// no gap is left for any other candidate.
    fn is_session_creation_urgent(&self, state: &State) -> bool {
        let upto = |zxid: Zxid| {
            self.constraints
                .updates
                .partition_point(|(other, _)| *other <= zxid)
        };
        let due = self
            .constraints
            .lifetimes
            .iter()
            .skip(state.sessions_created)
            .zip(1u64..);
        // To bound the cost, examine only the next 64 sessions, and only deadlines in this epoch.
        let mut near = due
            .take(64)
            .take_while(|(life, _)| life.created_by.epoch() == state.at.epoch());
        near.any(|(life, count)| {
            let slots = (life.created_by.0 + 1).saturating_sub(state.at.0);
            let answered_updates = upto(life.created_by).saturating_sub(upto(state.at));
            slots.saturating_sub(answered_updates as u64) <= count
        })
    }

    /// Whether transaction `at` may have created a session that no client learned of. This requires
    /// that some client had no session when `at` could have been committed.
    fn may_be_unobserved_session(&self, at: Zxid) -> bool {
        let commit = self.constraints.commit_interval(at);
        let mut intervals = self.constraints.sessionless_intervals.iter();
        intervals
            .any(|interval| commit.start() <= interval.end() && interval.start() <= commit.end())
    }

    /// Whether the unanswered update with index `at` is the next to execute on its connection. The
    /// log must contain the previous update on that connection, and must contain neither this
    /// update nor a later one of its session.
    fn is_next(&self, at: u32) -> bool {
        let unanswered = &self.constraints.unanswered[at as usize];
        let is_used = |other| self.used.contains(&other);
        unanswered.previous.is_none_or(is_used)
            && !is_used(at)
            && self
                .used
                .range(at + 1..unanswered.session_end)
                .next()
                .is_none()
    }

    /// Whether the unanswered update with index `at` has a successor on its connection that may
    /// execute.
    fn has_next(&self, at: u32) -> bool {
        let (unanswered, after) = match &self.constraints.unanswered[at as usize..] {
            [unanswered, after @ ..] => (unanswered, after),
            [] => return false,
        };
        let mut own = after
            .iter()
            .take_while(|next| next.session_index == unanswered.session_index);
        own.any(|next| next.conn == unanswered.conn && !next.refused)
    }

    /// Applies a candidate, rolls it back and returns its priority. Returns `None` if the candidate
    /// cannot execute here or contradicts an observation. `is_optional` is as for `candidates`.
    fn try_candidate(
        &mut self,
        state: &State,
        candidate: &Candidate,
        is_optional: bool,
    ) -> Option<Priority> {
        let (stamp, _, op) = self.candidate_request(state, candidate);
        let mark = self.model.mark();
        let priority = match (candidate, op) {
            (_, Some(op)) => {
                if stamp.session != SessionId::NONE && !self.model.has_session(stamp.session) {
                    return None;
                }
                let rights = self.rights(candidate);
                let result = self.model.write_as(&op, stamp, rights);
                let is_optional = is_optional || self.constraints.is_subtree;
                self.priority_of_applied(
                    state.at,
                    candidate,
                    is_optional && !modifies_tree(&op, &result),
                )
            }
            (Candidate::SessionExpired(_), None) => {
                self.model.close_session(stamp);
                let is_optional = is_optional || self.constraints.is_subtree;
                self.priority_of_applied(
                    state.at,
                    candidate,
                    is_optional && self.model.triggers().is_empty(),
                )
            }
            (Candidate::SessionCreated, None) => {
                let has_no_observed_change = self.constraints.gap_changes_at(state.at).is_empty();
                let urgent = self.is_session_creation_urgent(state);
                return has_no_observed_change.then_some(Priority::by(if urgent {
                    state.at
                } else {
                    Zxid::NO_STATE
                }));
            }
            _ => {
                let has_no_observed_change = self.constraints.gap_changes_at(state.at).is_empty();
                return has_no_observed_change.then_some(Priority::by(Zxid::NO_STATE));
            }
        };
        self.model.roll_back_to(mark);
        priority
    }

    /// The priority of the candidate that was just applied to the model, or `None` if it
    /// contradicts an observation. `is_optional_no_op` means that the candidate changed nothing and
    /// no observation requires it.
    fn priority_of_applied(
        &self,
        at: Zxid,
        candidate: &Candidate,
        is_optional_no_op: bool,
    ) -> Option<Priority> {
        if is_optional_no_op {
            // An optional transaction without effect is useful only if it allows a later update on
            // its connection to execute.
            let Candidate::UnansweredUpdate(unanswered) = candidate else {
                return None;
            };
            if !self.constraints.gap_changes_at(at).is_empty() {
                return None;
            }
            return self
                .has_next(*unanswered)
                .then_some(Priority::by(Zxid::NO_STATE));
        }
        let triggers = self.model.triggers();
        let explains_observed_changes = self.constraints.gap_changes_at(at).iter().all(|change| {
            let same =
                |trigger: &Trigger| trigger.kind == change.kind && trigger.path == change.path;
            triggers.iter().any(same)
        });
        if !explains_observed_changes {
            return None;
        }
        let history = self.history;
        if let Some(unchanged) = self.unchanged.as_ref().filter(|_| !self.lenient)
            && let Some(trigger) = triggers
                .iter()
                .find(|trigger| unchanged.forbids(at, trigger, history))
        {
            self.pruned_by_watches.set(true);
            self.unnotified.set(Some(ObservedChange {
                zxid: at,
                kind: trigger.kind,
                path: trigger.path.clone(),
            }));
            return None;
        }
        let by = match &self.lookahead {
            Some(lookahead) if !self.lenient => lookahead.deadline(&self.model, at, triggers)?,
            _ => Zxid::NO_STATE,
        };
        let is_observed_later = self.constraints.has_gap_change_between(at, by, |change| {
            let same =
                |trigger: &Trigger| trigger.kind == change.kind && trigger.path == change.path;
            triggers.iter().any(same)
        });
        Some(Priority {
            is_observed_later,
            by,
        })
    }

    /// The header, xid and request of a candidate. The request is `None` if the candidate executes
    /// no operation on the tree.
    fn candidate_request(
        &self,
        state: &State,
        candidate: &Candidate,
    ) -> (Stamp, Xid, Option<Cow<'a, Op>>) {
        let zxid = state.at;
        match candidate {
            Candidate::UnansweredUpdate(at) | Candidate::RejectedUpdate(at) => {
                let call =
                    &self.history.calls[self.constraints.unanswered[*at as usize].call as usize];
                let op = matches!(candidate, Candidate::UnansweredUpdate(_))
                    .then_some(Cow::Borrowed(call.op()));
                (self.stamp(call.session, zxid), call.xid, op)
            }
            Candidate::SessionCreated => (
                self.stamp(
                    self.constraints.lifetimes[state.sessions_created].session,
                    zxid,
                ),
                Xid(0),
                None,
            ),
            Candidate::SessionExpired(at) => (
                self.stamp(self.constraints.lifetimes[*at as usize].session, zxid),
                Xid(0),
                None,
            ),
            Candidate::Swept(path) => {
                let op = Op::DeleteContainer { path: path.clone() };
                let stamp = Stamp {
                    time_ms: self.model.earliest_sweep_ms(path),
                    ..self.stamp(SessionId::NONE, zxid)
                };
                (stamp, Xid(0), Some(Cow::Owned(op)))
            }
            Candidate::FailedSweep | Candidate::Elsewhere => {
                (self.stamp(SessionId::NONE, zxid), Xid(0), None)
            }
            Candidate::UnobservedSession => {
                (self.stamp(unobserved_session_id(zxid), zxid), Xid(0), None)
            }
        }
    }

    /// Applies a candidate to the model and appends its transaction to the log.
    pub(super) fn apply_candidate(&mut self, state: &mut State, candidate: &Candidate) {
        self.chosen.push((self.txns.len(), candidate.clone()));
        let (stamp, xid, op) = self.candidate_request(state, candidate);
        let what = match candidate {
            Candidate::UnansweredUpdate(_) | Candidate::Swept(_) => {
                if let Candidate::UnansweredUpdate(at) = candidate {
                    self.used.insert(*at);
                }
                let op = op.expect("the candidate has a request");
                let rights = self.rights(candidate);
                let result = self.model.write_as(&op, stamp, rights);
                effect(&op, result.as_ref().map_err(|code| *code))
            }
            Candidate::RejectedUpdate(at) => {
                self.used.insert(*at);
                self.model.skip(stamp);
                let code = match self.model.has_session(stamp.session) {
                    true => ErrorCode::SessionMoved,
                    false => ErrorCode::SessionExpired,
                };
                TxnKind::Error { code }
            }
            Candidate::SessionCreated => {
                let timeout_ms = self.constraints.lifetimes[state.sessions_created].timeout_ms;
                state.sessions_created += 1;
                self.model.create_session(stamp);
                TxnKind::CreateSession { timeout_ms }
            }
            Candidate::SessionExpired(at) => {
                self.ended.insert(*at);
                self.model.close_session(stamp);
                TxnKind::CloseSession
            }
            Candidate::FailedSweep | Candidate::Elsewhere => {
                self.model.skip(stamp);
                TxnKind::Error {
                    code: ErrorCode::NotEmpty,
                }
            }
            Candidate::UnobservedSession => {
                self.model.create_session(stamp);
                TxnKind::CreateSession { timeout_ms: 0 }
            }
        };
        self.push(stamp, xid, what);
    }

    /// Forgets the candidates chosen after the first `txns` transactions. The caller rolls back the
    /// model and the log.
    pub(super) fn undo_choices(&mut self, txns: usize) {
        while let Some((_, candidate)) = self.chosen.pop_if(|(at, _)| *at >= txns) {
            match candidate {
                Candidate::UnansweredUpdate(at) | Candidate::RejectedUpdate(at) => {
                    self.used.remove(&at);
                }
                Candidate::SessionExpired(at) => {
                    self.ended.remove(&at);
                }
                _ => {}
            }
        }
    }

    /// The identities under which a candidate runs.
    fn rights(&self, candidate: &Candidate) -> AccessContext<'h> {
        let history = self.history;
        let ids = match candidate {
            Candidate::UnansweredUpdate(at) => {
                let call = self.constraints.unanswered[*at as usize].call;
                history.identities_of_unanswered(&history.calls[call as usize])
            }
            _ => history.common(),
        };
        AccessContext { ids, as_of: None }
    }
}

/// Whether an update with this result modified anything.
fn modifies_tree(op: &Op, result: &OpResult) -> bool {
    match result {
        Err(_) | Ok(Reply::MultiFailed { .. } | Reply::Checked) => false,
        Ok(Reply::Multi { .. }) => match op {
            Op::Multi { ops } => ops.iter().any(|op| !matches!(op, Op::Check { .. })),
            _ => false,
        },
        Ok(_) => true,
    }
}

/// A synthetic session ID that no client has.
fn unobserved_session_id(zxid: Zxid) -> SessionId {
    SessionId(i64::MIN | zxid.0 as i64)
}

/// The transaction that corresponds to a request and its result.
pub(super) fn effect(op: &Op, result: Result<&Reply, ErrorCode>) -> TxnKind {
    match (op, result) {
        (_, Err(code)) => TxnKind::Error { code },
        (_, Ok(Reply::MultiFailed { errors })) => TxnKind::Error {
            code: errors
                .iter()
                .copied()
                .find(|code| *code != ErrorCode::Ok)
                .unwrap_or(ErrorCode::RuntimeInconsistency),
        },
        (Op::Multi { ops }, Ok(Reply::Multi { results })) => TxnKind::Multi {
            parts: ops
                .iter()
                .zip(results)
                .map(|(op, reply)| effect(op, Ok(reply)))
                .collect(),
        },
        (Op::Create { data, mode, .. }, Ok(Reply::Created { path, .. })) => TxnKind::Create {
            path: path.clone(),
            data: data.clone(),
            ephemeral: mode.is_ephemeral(),
            life: life_of(*mode),
        },
        (Op::Delete { path, .. }, _) => TxnKind::Delete { path: path.clone() },
        (Op::SetData { path, data, .. }, _) => TxnKind::SetData {
            path: path.clone(),
            data: data.clone(),
        },
        (Op::Reconfig { .. }, Ok(Reply::Reconfigured { data, .. })) => TxnKind::SetData {
            path: CONFIG_NODE.into(),
            data: data.clone(),
        },
        (Op::DeleteContainer { path }, _) => TxnKind::Delete { path: path.clone() },
        (Op::SetAcl { path, acl, .. }, _) => TxnKind::SetAcl {
            path: path.clone(),
            acl: acl.clone(),
        },
        (Op::Check { path, .. }, _) => TxnKind::Check { path: path.clone() },
        (Op::CloseSession, _) => TxnKind::CloseSession,
        _ => TxnKind::Error {
            code: ErrorCode::Unimplemented,
        },
    }
}
