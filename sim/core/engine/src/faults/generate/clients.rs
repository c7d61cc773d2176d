//! Generators for the random faults of simulated clients. A *millitick* is a thousandth of
//! ZooKeeper's `tickTime`. For a move or a cut, an empty list of clients selects all of them.

use super::generator::{Generator, random_client};
use crate::spec::{Action, Target};

pub(super) fn client_crash(g: &mut Generator<'_>) {
    if let Some(clients) = random_client(g) {
        let lasts = g.duration_from_milliticks(500, 6_000);
        g.inject(Action::ClientCrash { clients }, Some(lasts));
    }
}

/// Samples a duration that is long enough for a silent client's session to expire.
pub(super) fn beyond_session_timeout(g: &mut Generator<'_>) -> u64 {
    let session = g
        .plan
        .ensemble
        .targeted_timeout_us(g.plan.session_timeout_ms);
    session + g.duration_from_milliticks(1_000, 4_000)
}

/// Samples a duration close to the session timeout, so that the next request races with the expiry.
pub(super) fn near_session_timeout(g: &mut Generator<'_>) -> u64 {
    let session = g
        .plan
        .ensemble
        .targeted_timeout_us(g.plan.session_timeout_ms);
    (session + g.duration_from_milliticks(0, 2_500)).saturating_sub(g.tick_us() * 3 / 2)
}

pub(super) fn client_pause(g: &mut Generator<'_>) {
    if let Some(clients) = random_client(g) {
        let lasts = match g.stream.below(4) {
            0 => g.short_duration(),
            1 => near_session_timeout(g),
            _ => beyond_session_timeout(g),
        };
        g.inject(Action::ClientPause { clients }, Some(lasts));
    }
}

/// Makes one client reconnect. Half of the faults also choose the new server.
pub(super) fn client_move(g: &mut Generator<'_>) {
    if let Some(clients) = random_client(g) {
        let to = g.stream.per_mille(500).then_some(Target::Random(1));
        g.inject(Action::ClientMove { clients, to }, None);
    }
}

/// Makes all clients reconnect at the same time, sometimes to the same server.
pub(super) fn reconnect_storm(g: &mut Generator<'_>) {
    if g.plan.clients > 0 {
        let to = g.stream.per_mille(300).then_some(Target::Random(1));
        let clients = Vec::new();
        g.inject(Action::ClientMove { clients, to }, None);
    }
}

/// Cuts off one client from the servers, or all clients briefly.
pub(super) fn client_cut(g: &mut Generator<'_>) {
    let Some(one) = random_client(g) else { return };
    let (clients, lasts) = match g.stream.below(5) {
        0 => (Vec::new(), g.short_duration()),
        1 => (one, g.short_duration()),
        2 => (one, near_session_timeout(g)),
        _ => (one, beyond_session_timeout(g)),
    };
    g.inject(Action::ClientCut { clients }, Some(lasts));
}

/// Opens a second connection for one client's session.
pub(super) fn client_duplicate(g: &mut Generator<'_>) {
    if let Some(clients) = random_client(g) {
        g.inject(Action::ClientDuplicate { clients }, None);
    }
}
