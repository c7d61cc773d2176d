//! **No disruption without a fault**: while the ensemble is quiet, no server leaves its role, drops
//! a learner, closes a client's connection or refuses a reconfiguration for lack of a quorum.
//!
//! A service that fails and recovers every few seconds satisfies all safety properties. This check
//! therefore requires that each disruption follows a cause within the failure detection timeout. A
//! cause is the start or end of a fault, a crash or restart, or a change of role or configuration.
//! If there was no recent cause and all servers are serving, the ensemble is *quiet*. The simulator
//! determines this in `simulator/checks/quiescence.rs`.
//!
//! A server may always close a client's connection if:
//!
//! - the session has ended or moved to another connection, even if the move results from an earlier
//!   reattach that reached the leader late;
//! - the client failed to authenticate, exceeded a limit or sent an unknown operation;
//! - the client has already disconnected.
//!
//! The reference model cannot verify a `NewConfigNoQuorum` error. This check treats that error as a
//! violation if all of the following hold:
//!
//! - All old and new voters are leading or following.
//! - When the request arrived, the ensemble was quiet and had no work in flight.
//! - None of the causes above has occurred since then.
//!
//! Nor can the model verify `ReconfigInProgress`. That error is a violation if the leader had
//! applied every proposed configuration when the request arrived, and none has been proposed since.
//! This rule does not apply if local sessions are enabled, because a leader also rejects its queued
//! reconfigs when a session moves while it is being upgraded to a global session.
//!
//! Source: ZOOKEEPER-4306, in which a whole ensemble fails without a fault.

use super::CheckId::Calm as ID;
use super::check_log::CheckLog;
use super::client_connections::Connection;
use super::observed_ensemble::ObservedEnsemble;
use zab::PeerState;
use zabsim_types::{ClientFrame, ErrorCode, Op, ServerFrame, ServerId, Xid, diagnosis};

pub(super) const NAME: &str = "calm";
pub(super) const ABOUT: &str =
    "without a fault, no server steps down, closes a connection or rejects a reconfiguration.";

/// A disruptive action, which is a violation unless a recent event justifies it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Restless {
    /// A server gives up its role.
    LeavesRole,
    /// A server closes its link to another.
    ClosesLink(ServerId),
    /// A server closes a client's connection.
    ClosesClient,
    /// A server refuses a reconfiguration for lack of a quorum.
    RefusesMembers,
}

/// Whether `op` is a reconfig whose new voters are all leading or following. Returns false if one
/// of its entries is not a plain `server.` or `group.` line.
pub(super) fn reconfig_has_quorum(ensemble: &ObservedEnsemble, op: &Op) -> bool {
    let Op::Reconfig {
        joining,
        new_members,
        ..
    } = op
    else {
        return false;
    };
    let is_leading_or_following = |id: &str| {
        let server = ensemble
            .servers()
            .find(|server| id.parse() == Ok(server.id.0));
        let state = server.and_then(|server| server.role).map(|role| role.state);
        matches!(state, Some(PeerState::Leading | PeerState::Following))
    };
    let keeps_quorum = |line: &str| {
        let member = line.strip_prefix("server.");
        match member.and_then(|member| member.split_once('=')) {
            Some((id, address)) => is_leading_or_following(id) || address.contains(":observer"),
            None => line.starts_with("group."),
        }
    };
    let texts = [joining, new_members].into_iter().flatten();
    let mut lines = texts.flat_map(|text| text.split(','));
    lines.all(|line| line.bytes().all(|byte| byte.is_ascii_graphic()) && keeps_quorum(line))
}

/// Returns the value for [`Connection::unopposed_reconfig`] if `frame` is a reconfig, and the
/// leader of `server` has applied every proposed configuration.
pub(super) fn unopposed_reconfig(
    ensemble: &ObservedEnsemble,
    server: ServerId,
    frame: &ClientFrame,
) -> Option<(Xid, usize)> {
    let ClientFrame::Request {
        xid,
        op: Op::Reconfig { .. },
    } = frame
    else {
        return None;
    };
    let leader = ensemble.server(ServerId(ensemble.server(server).role?.leader?.0));
    let configs = || ensemble.transactions.configs();
    let is_unopposed = leader.leads() && configs().all(|it| it.version() <= leader.applied);
    is_unopposed.then(|| (*xid, configs().count()))
}

/// If `frame` is a `ReconfigInProgress` error, checks that another reconfiguration may have been in
/// progress.
pub(super) fn on_server_frame(
    ensemble: &ObservedEnsemble,
    check_log: &mut CheckLog,
    (server, connection): (ServerId, &Connection),
    frame: &ServerFrame,
) {
    if let ServerFrame::Reply {
        xid,
        result: Err(ErrorCode::ReconfigInProgress),
        ..
    } = frame
    {
        let unchanged = (*xid, ensemble.transactions.configs().count());
        check_log.require(ID, connection.unopposed_reconfig != Some(unchanged), || {
            diagnosis!(
                NoReconfigInProgress,
                "{server} rejects a reconfiguration with ReconfigInProgress, although the leader \
                 had applied all earlier ones when the request arrived"
            )
            .about(server)
        });
    }
}

/// Checks a disruptive action. `quiet` means that no recent event justifies it.
pub(super) fn on_disruption(
    check_log: &mut CheckLog,
    server: ServerId,
    what: Restless,
    quiet: bool,
) {
    check_log.require(ID, !quiet, || {
        let peer = match what {
            Restless::ClosesLink(other) => Some(other),
            _ => None,
        };
        let (action, what) = match what {
            Restless::LeavesRole => ("leave-role", "steps down".to_owned()),
            Restless::ClosesLink(other) => ("close-link", format!("closes its link to {other}")),
            Restless::ClosesClient => ("close-client", "closes a client connection".to_owned()),
            Restless::RefusesMembers => (
                "refuse-reconfig",
                "rejects a reconfiguration for lack of a quorum".to_owned(),
            ),
        };
        diagnosis!(
            DisruptionWithoutFault,
            "{server} {what}, although no recent fault can explain it"
        )
        .about((server, peer))
        .with("action", action)
    });
}
