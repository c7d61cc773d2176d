//! Reconstructs each server's role, liveness and log position at a given time of a run.

use std::collections::BTreeMap;
use zabsim_types::recording::{
    Lane, Life, Liveness, Recording, RoleChange, ServerState, StateChange,
};
use zabsim_types::{ServerId, Time};

/// A cursor that moves forward through a recording. Its slices hold the changes that it has not
/// applied yet.
pub(crate) struct StateCursor<'a> {
    roles: &'a [RoleChange],
    liveness_changes: &'a [Life],
    states: &'a [StateChange],
    /// The status of each server at the cursor's time.
    pub(crate) servers: BTreeMap<ServerId, ServerStatus<'a>>,
}

/// A server's status at one time.
#[derive(Clone, Copy, Default)]
pub(crate) struct ServerStatus<'a> {
    /// The latest role change, or `None` before the first.
    pub(crate) role: Option<&'a RoleChange>,
    /// The latest start, pause or crash, or `None` before the first.
    pub(crate) liveness_change: Option<&'a Life>,
    /// The server's epochs and log positions.
    pub(crate) state: ServerState,
}

impl<'a> StateCursor<'a> {
    /// Returns a cursor at the start of the run.
    pub(crate) fn new(recording: &'a Recording) -> StateCursor<'a> {
        StateCursor {
            roles: &recording.roles,
            liveness_changes: &recording.lives,
            states: &recording.states,
            servers: BTreeMap::new(),
        }
    }

    /// Applies all changes up to and including `at`. The cursor cannot move backward.
    pub(crate) fn advance_to(&mut self, at: Time) {
        while let Some((change, rest)) = self.roles.split_first().filter(|(next, _)| next.at <= at)
        {
            self.servers.entry(change.server).or_default().role = Some(change);
            self.roles = rest;
        }
        while let Some((liveness, rest)) = self
            .liveness_changes
            .split_first()
            .filter(|(next, _)| next.at <= at)
        {
            if let Lane::Server(id) = liveness.lane {
                self.servers.entry(id).or_default().liveness_change = Some(liveness);
            }
            self.liveness_changes = rest;
        }
        while let Some((change, rest)) = self.states.split_first().filter(|(next, _)| next.at <= at)
        {
            self.servers.entry(change.server).or_default().state = change.state;
            self.states = rest;
        }
    }
}

impl ServerStatus<'_> {
    /// Returns the name of the state. A leader is `elected` until a quorum acknowledges it, and a
    /// learner is `joining` until it is synchronized.
    pub(crate) fn state_name(&self) -> &str {
        match (
            self.liveness_change.map(|liveness| liveness.state),
            self.role,
        ) {
            (Some(Liveness::Down), _) => "down",
            (Some(Liveness::Paused), _) => "paused",
            (_, None) => "starting",
            (_, Some(role)) => match role.state.as_ref() {
                "leading" if !role.established && role.phase != "broadcast" => "elected",
                "following" | "observing" if role.phase != "broadcast" => "joining",
                state => state,
            },
        }
    }

    /// Whether the server is an established, running leader.
    pub(crate) fn leads(&self) -> bool {
        self.state_name() == "leading"
    }
}
