//! Detects the moments at which a leader's session timer fires while the ensemble is *idle*, which
//! means that the leader and a quorum have no work in flight.
//!
//! At such an *idle tick*, those servers have read all frames, and everything that the leader
//! started at earlier timers is committed. A check can therefore distinguish omitted work from slow
//! work, without a time limit for disks, links or stages.

use super::observed_ensemble::ObservedEnsemble;
use zab::{PeerSet, Time};
use zabsim_types::ServerId;

/// A leader's session timer that fires while the ensemble is idle.
#[derive(Clone, Copy)]
pub(super) struct IdleTick {
    pub(super) leader: ServerId,
    /// The leader's clock. The leader has not handled this timer yet.
    pub(super) clock: Time,
    /// The leader's clock at its previous session timer, or `None` at the first idle tick of its
    /// epoch. Times that a check recorded in an earlier epoch are not comparable with `clock`.
    pub(super) last_timer: Option<Time>,
    /// The servers outside the idle quorum.
    pub(super) busy: PeerSet,
}

/// Tracks the leader's session timers to find the idle ticks.
#[derive(Clone, Default)]
pub(super) struct IdleLeader {
    /// The last server that ran while the ensemble was idle, and the number of that step.
    idle_step: Option<(ServerId, u64)>,
    /// The leader and epoch of the last idle tick, and that leader's clock at its latest session
    /// timer, whether idle or not. `None` before the first idle tick.
    last_timer: Option<((ServerId, zab::Epoch), Time)>,
    /// The servers that were outside the quorum when the ensemble was last idle.
    pub(super) busy: PeerSet,
}

impl IdleLeader {
    /// Records that the ensemble is idle at the start of the current step of `server`.
    pub(super) fn on_idle(&mut self, ensemble: &ObservedEnsemble, server: ServerId) {
        self.idle_step = Some((server, ensemble.server(server).steps));
    }

    /// Records that the session timer of `server` fired. Returns the idle tick, or `None` if the
    /// ensemble is not idle or `server` is not an established leader.
    pub(super) fn on_session_timer(
        &mut self,
        ensemble: &ObservedEnsemble,
        server: ServerId,
    ) -> Option<IdleTick> {
        let seen = ensemble.server(server);
        let term = (server, seen.established.filter(|_| seen.leads())?);
        let is_idle = self.idle_step == Some((server, seen.steps));
        let last_timer = self.last_timer.filter(|(other, _)| *other == term);
        if is_idle || last_timer.is_some() {
            self.last_timer = Some((term, seen.clock));
        }
        is_idle.then_some(IdleTick {
            leader: server,
            clock: seen.clock,
            last_timer: last_timer.map(|(_, clock)| clock),
            busy: self.busy,
        })
    }
}
